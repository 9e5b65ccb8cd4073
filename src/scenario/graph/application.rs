//! The calls and entries that the objects of a cluster show.

use clustersim_base::SortedMap;
use clustersim_clients::network::routes::{has_routes, routes_of};
use clustersim_objects::print::look::Look;
use clustersim_objects::service::selects;
use clustersim_objects::{Key, Kind, LabelIndex, Object, Service};

use super::gates::INGRESS_CLASS;
use super::hosts::{Host, Sign, hosts};
use super::settings::CONFIG_MAP;
use super::{Call, Mention, Necessity};

/// The objects of a cluster at one instant, as far as they say who calls whom.
pub struct Application<'o> {
    objects: SortedMap<Key, &'o Object>,
    /// The workloads that keep pods running, by the labels of those.
    by_label: LabelIndex<Key>,
}

/// Whether objects of this group and kind lead requests from outside to Services.
pub fn has_entries(group: &str, kind: &str) -> bool {
    matches!(
        (group, kind),
        ("networking.k8s.io", "Ingress")
            | ("gateway.networking.k8s.io", "HTTPRoute" | "GRPCRoute" | "TLSRoute" | "TCPRoute")
            | ("networking.istio.io", "VirtualService")
            | ("route.openshift.io", "Route")
    )
}

/// Whether an object is a workload or pod that no other workload controls.
fn is_caller(object: &Object) -> bool {
    let is_built_in = |kind: &str| Kind::from_name(kind).is_some();
    object.pod_spec().is_some() && object.meta().controller().is_none_or(|owner| !is_built_in(&owner.kind))
}

/// Whether clients outside the cluster can reach the Service without a proxy.
pub fn is_exposed(service: &Service) -> bool {
    ["LoadBalancer", "NodePort"].contains(&&*service.spec.kind)
}

impl<'o> Application<'o> {
    /// The last version of each object counts.
    pub fn new(all: &mut dyn Iterator<Item = &'o Object>) -> Application<'o> {
        let is_read = |object: &&Object| {
            let kind = object.kind();
            is_caller(object)
                || [Kind::Service, CONFIG_MAP, INGRESS_CLASS].contains(&kind)
                || has_entries(kind.group(), kind.name())
        };
        let (mut objects, mut by_label) = (SortedMap::new(), LabelIndex::default());
        all.filter(is_read).for_each(|object| _ = objects.insert(object.key(), object));
        for (key, object) in objects.iter().filter(|(key, _)| !key.kind().is_finite()) {
            object.pod_labels().into_iter().for_each(|labels| by_label.insert(key.namespace(), labels, key));
        }
        Application { objects, by_label }
    }

    pub fn get(&self, key: &Key) -> Option<&'o Object> {
        self.objects.get(key).copied()
    }

    pub fn service(&self, key: &Key) -> Option<&'o Service> {
        self.get(key)?.as_service()
    }

    pub(super) fn has_port(&self, service: &Key, port: u16) -> bool {
        self.service(service).is_some_and(|it| it.spec.ports.iter().any(|it| it.port == port))
    }

    pub fn callers(&self) -> impl Iterator<Item = &Key> {
        self.objects.iter().filter(|(_, object)| object.pod_spec().is_some()).map(|(key, _)| key)
    }

    pub(super) fn services(&self) -> impl Iterator<Item = (&Key, &Service)> {
        self.objects.iter().filter_map(|(key, object)| Some((key, object.as_service()?)))
    }

    fn selects(&self, service: &Key, workload: &Key) -> bool {
        let labels =
            self.get(workload).and_then(Object::pod_labels).filter(|_| service.namespace() == workload.namespace());
        labels.zip(self.service(service)).is_some_and(|(labels, service)| selects(&service.spec.selector, labels))
    }

    /// The workloads behind a Service.
    pub fn behind(&self, key: &Key) -> Vec<&Key> {
        let Some(service) = self.service(key) else { return Vec::new() };
        let candidates = self.by_label.candidates(key.namespace(), &service.spec.selector);
        candidates.filter(|workload| self.selects(key, workload)).collect()
    }

    /// The workloads behind each Service that has a selector.
    pub fn servers(&self) -> SortedMap<Key, Vec<Key>> {
        let selecting = self.services().filter(|(_, service)| !service.spec.selector.is_empty());
        selecting.map(|(key, _)| (key.clone(), self.behind(key).into_iter().cloned().collect())).collect()
    }

    /// The Service that a pod of this namespace reaches under a name, also through an alias.
    pub fn resolve(&self, namespace: &str, host: &Host) -> Option<Key> {
        let find = |host: &Host| {
            let exists = |(key, pod): &(Key, Option<&str>)| {
                self.service(key).is_some_and(|it| pod.is_none() || Service::is_headless(it))
            };
            host.readings(namespace).into_iter().find(exists).map(|(key, _)| key)
        };
        let key = find(host)?;
        let alias = self.service(&key)?.spec.rest.get("externalName").map(|name| hosts("", name.text("")));
        Some(alias.and_then(|alias| find(alias.first()?)).unwrap_or(key))
    }

    /// The call that a mention of a Service stands for. `None` if it is the caller's own Service.
    fn call(&self, caller: &Key, service: &Key, mention: &Mention) -> Option<Call> {
        // The name of a Service with an address resolves even while it has no pod.
        let needs_pods = mention.host.sign != Sign::LookUp || self.service(service).is_some_and(Service::is_headless);
        (!self.selects(service, caller)).then(|| Call {
            port: mention.host.port,
            need: Necessity::Unknown,
            for_requests: mention.for_requests || !needs_pods,
            for_start: mention.for_start && needs_pods,
            per_request: None,
            found_in: Some(mention.found_in.clone()),
        })
    }

    /// The calls in the settings of a workload, by Service.
    pub fn calls_of(&self, caller: &Key) -> SortedMap<Key, Call> {
        let mut calls: SortedMap<Key, Call> = SortedMap::new();
        for mention in self.mentions(caller) {
            let Some(key) = self.resolve(caller.namespace(), &mention.host) else { continue };
            let Some(mut found) = self.call(caller, &key, &mention) else { continue };
            // Any other number may be a version, or a part of a password.
            found.port = found.port.filter(|port| self.has_port(&key, *port));
            let call = calls.entry(key).or_insert_with(|| found.clone());
            call.port = call.port.or(found.port);
            call.for_requests |= found.for_requests;
            call.for_start |= found.for_start;
        }
        calls
    }

    /// The Services that users reach, each with one way in words.
    pub fn entries(&self) -> Vec<(Key, String)> {
        let exposed = self.services().filter(|(_, it)| is_exposed(it));
        let mut all: Vec<(Key, String)> = exposed.map(|(key, it)| (key.clone(), it.spec.kind.to_string())).collect();
        for object in self.routes() {
            all.extend(self.backends(object).into_iter().filter(|(service, _)| self.service(service).is_some()));
        }
        all
    }

    pub(super) fn of_kind(&self, kind: Kind) -> impl Iterator<Item = &'o Object> {
        self.objects.values().copied().filter(move |it| it.kind() == kind)
    }

    pub(super) fn routes(&self) -> impl Iterator<Item = &'o Object> {
        self.objects.values().copied().filter(|it| has_entries(it.kind().group(), it.kind().name()))
    }

    /// The Services to which an Ingress or a route leads from outside, each with an address.
    pub(super) fn backends(&self, object: &Object) -> Vec<(Key, String)> {
        let (spec, namespace) = (object.field("spec"), &*object.meta().namespace);
        let service = |to: &serde_json::Value| {
            Key::new(Kind::Service, to.at("namespace").as_str().unwrap_or(namespace), to.text("name"))
        };
        let host = [spec.list("hostnames"), spec.list("hosts")].concat().first().map(|host| host.plain(""));
        let with_host =
            |key| (key, host.clone().or(spec["host"].as_str().map(str::to_owned)).unwrap_or("*".to_owned()));
        let parents = spec.list("parentRefs");
        // A route whose parents are Services, or that has no gateway, acts only within a mesh.
        if !parents.is_empty() && parents.iter().all(|parent| parent.text("kind") == "Service") {
            Vec::new()
        } else if has_routes(object.kind()) {
            let of_route = |route: clustersim_clients::network::routes::Route| {
                let address = route.address();
                route.backends.into_iter().map(move |backend| (backend.service, address.clone()))
            };
            routes_of(object).into_iter().flat_map(of_route).collect()
        } else if spec.list("gateways").iter().any(|gateway| gateway != "mesh") {
            let routes =
                ["http", "tcp", "tls"].into_iter().flat_map(|it| spec.list(it)).flat_map(|it| it.list("route"));
            let hosts = routes.flat_map(|route| hosts("host", route.text("destination.host")));
            hosts.filter_map(|host| self.resolve(namespace, &host)).map(with_host).collect()
        } else {
            let backends = spec.list("rules").iter().flat_map(|rule| rule.list("backendRefs"));
            backends.chain(spec.get("to")).chain(spec.list("alternateBackends")).map(service).map(with_host).collect()
        }
    }
}
