//! The backend that an Ingress or HTTPRoute gives a request. A controller sends to the addresses of
//! pods, so it needs neither DNS nor the Service's traffic policy.

use clustersim_clients::network::ports::Protocol;
use clustersim_clients::network::routes::{Backend, Route, choose};
use clustersim_objects::int_or_string::IntOrString;
use clustersim_objects::{Key, Service};
use clustersim_protocol::wire::blockage::Blockage;
use clustersim_protocol::wire::reasons::Setback;

use super::objects::latest;
use super::service::{Arrival, Entrance};
use super::{Progress, Sender, Stop, Walk};
use crate::engine::plan::Url;

/// The number of the Service's port that a backend names.
fn port_of(service: &Service, backend: &Backend) -> Option<u16> {
    let port = service.spec.ports.iter().find(|it| match &backend.port {
        Some(IntOrString::Int(number)) => i64::from(it.port) == *number,
        Some(IntOrString::String(name)) => it.name == *name,
        None => true,
    });
    port.map(|it| it.port)
}

impl Walk<'_> {
    /// The Service and its port, if all requests for a URL go there.
    pub(super) fn only_backend(&self, url: &Url) -> Option<(Key, u16)> {
        let objects = &self.host.way.objects;
        let (_, backends) = choose(&objects.routes, &url.host, &url.path)?;
        let [backend] = &backends[..] else { return None };
        Some((backend.service.clone(), port_of(objects.service(&backend.service)?, backend)?))
    }

    pub(super) fn follow_route(&mut self, from: Sender, url: &Url, progress: &mut Progress) -> Result<Arrival, Stop> {
        let host = self.host;
        self.follow_among(&host.way.objects.routes, from, url, progress)
    }

    /// Leaves out the Ingresses whose class has no controller.
    pub(super) fn follow_accepted_route(&mut self, from: Sender, url: &Url) -> Result<Arrival, Stop> {
        let objects = &self.host.way.objects;
        let routes = Vec::from_iter(objects.routes.iter().filter(|route| objects.accepts(&route.class)).cloned());
        self.follow_among(&routes, from, url, &mut Progress::default())
    }

    fn follow_among(
        &mut self,
        routes: &[Route],
        from: Sender,
        url: &Url,
        progress: &mut Progress,
    ) -> Result<Arrival, Stop> {
        let objects = &self.host.way.objects;
        let refused = |cause, blockage| Stop::refused(cause, Setback::Blocked(Box::new(blockage)));
        let Some((route, backends)) = choose(routes, &url.host, &url.path).filter(|it| !it.1.is_empty()) else {
            let url = format!("{}{}", url.host, url.path).into();
            return Err(refused(objects.route_change, Blockage::NoRoute { url }));
        };
        let mut draw = self.memory.stream.below(backends.iter().map(|it| it.weight).sum());
        let backend = backends.iter().find(|it| draw.checked_sub(it.weight).map(|rest| draw = rest).is_none());
        let backend = backend.expect("the draw is less than the sum of the weights");
        self.backend = Some(backend.service.clone());
        let service = objects.service(&backend.service);
        let Some(port) = service.and_then(|service| port_of(service, backend)) else {
            let cause = latest([&route.object, &backend.service].map(|key| objects.change_of(key)));
            let port = backend.port.as_ref().filter(|_| service.is_some()).map(|it| it.to_string().into());
            let (route, service) = (route.object.clone(), backend.service.clone());
            return Err(refused(cause, Blockage::NoBackend { route, service, port }));
        };
        self.backend_port = Some(port);
        if let Some(number) = self.balancer(from, &backend.service) {
            return self.balance(from, number, Some(port), progress);
        }
        let to = self.dialled(&backend.service, Some(port), Protocol::Tcp);
        self.enter(Sender { is_external: from.pod.is_none(), ..from }, from.machine, &to, Entrance::Direct)
    }
}
