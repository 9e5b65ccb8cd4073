//! The entry point for Ingresses and HTTPRoutes: an ingress controller of the cluster, or else an
//! assumed one outside it.

use clustersim_clients::network::controllers::default_class;
use clustersim_clients::network::routes::{INGRESS, Route, choose};
use clustersim_containers::shell::network::{Reply, Request};
use clustersim_objects::pod::PodIp;
use clustersim_objects::{Key, Object};

use crate::host::sim::Run;
use crate::host::sim::way::Sender;
use crate::host::sim::way::responses::Inquiry;

/// The controller that takes the requests of a route.
#[derive(Clone, Debug, PartialEq)]
pub enum IngressController {
    Assumed {
        has_class: bool,
    },
    /// A workload with the image of a well-known controller.
    Installed(Key),
    /// The cluster has IngressClasses, but not that of the route.
    Missing,
}

/// The default class of the ingress controller that a workload or pod runs.
fn class_of(object: &Object) -> Option<&'static str> {
    object.pod_spec()?.containers.iter().find_map(|container| default_class(&container.image))
}

impl Run {
    /// The routes of all Ingresses and HTTPRoutes.
    pub fn routes(&self) -> &[Route] {
        &self.engine.host.way.objects.routes
    }

    /// Among several installed controllers, one whose default class is that of the route wins.
    pub fn controller_of(&self, route: &Route) -> IngressController {
        let objects = &self.engine.host.way.objects;
        if !objects.accepts(&route.class) {
            return IngressController::Missing;
        }
        let mut installed = Vec::new();
        for stored in self.engine.actors.observer().objects().values() {
            let is_lasting = !stored.key.kind().is_finite() && stored.object.meta().controller().is_none();
            if is_lasting && let Some(class) = class_of(&stored.object) {
                installed.push((class, &stored.key));
            }
        }
        match installed.iter().find(|(class, _)| *class == route.class).or(installed.first()) {
            Some((_, key)) if route.object.kind() == INGRESS => IngressController::Installed(Key::clone(key)),
            Some(_) | None => IngressController::Assumed { has_class: objects.ingress_classes.contains(&route.class) },
        }
    }

    /// Like [`Run::visit`], for a request that is routed by its host and path.
    pub fn visit_routes(&self, request: &Request, number: u64) -> (Reply, Vec<PodIp>) {
        self.engine.host.inquire((self.engine.now(), number), Some(self), &|inquiry| self.route(inquiry, request))
    }

    fn route(&self, inquiry: &mut Inquiry, request: &Request) -> Reply {
        let outside = Sender { machine: self.engine.host.way.outside, pod: None, is_external: true };
        let controller = choose(self.routes(), &request.host, &request.path).map(|(it, _)| self.controller_of(it));
        let Some(IngressController::Installed(workload)) = controller else { return inquiry.routed(outside, request) };
        let pods = self.ready_controllers(&workload);
        let Some(&pod) = pods.get(inquiry.walk.memory.stream.index(pods.len().max(1))) else {
            return Reply::Refused(format!("the ingress controller {} has no ready pod", workload.name()));
        };
        match inquiry.walk.reach_machine(outside.machine, pod.machine, None) {
            Ok(()) => inquiry.routed(pod, request),
            Err(stop) => inquiry.walk.failure(&stop, workload.name()),
        }
    }

    /// The ready pods in the namespace of a controller that run the same product.
    fn ready_controllers(&self, workload: &Key) -> Vec<Sender> {
        let observer = self.engine.actors.observer();
        let class = observer.get(workload).and_then(|stored| class_of(&stored.object));
        let mut ready = Vec::new();
        for stored in observer.objects().values().filter(|it| it.key.namespace() == workload.namespace()) {
            if let Some(pod) = stored.object.as_pod().filter(|pod| pod.is_active() && pod.is_ready())
                && class_of(&stored.object) == class
                && let Some((_, machine)) = pod.status.pod_ip.and_then(|address| self.engine.host.pod(address))
            {
                ready.push(Sender { machine, pod: pod.status.pod_ip, is_external: false });
            }
        }
        ready
    }
}
