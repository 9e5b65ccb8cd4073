//! The watcher that all nodes' proxies share.

use std::sync::Arc;

use clustersim_base::{Duration, SortedMap, Stream, Time};
use clustersim_objects::pod::PodIp;
use clustersim_objects::{Key, Kind, Object};
use clustersim_protocol::client::{Change, Informers, Session, SessionConfig, SessionOutput};
use clustersim_protocol::wire::api::Scope;
use clustersim_protocol::wire::{Actor, Address, ClientMessage, EndpointChange, Input, Outbox};

/// Watches services and endpoint slices, and reports each change to the host.
#[derive(Clone)]
pub struct ServiceWatcher {
    session: Session<()>,
    outputs: Vec<SessionOutput<()>>,
    /// The address that clients use for each service that gets traffic. It stands for the service's
    /// DNS name, so it also reaches a later service of that name.
    names: SortedMap<Key, PodIp>,
}

impl ServiceWatcher {
    pub fn new(server: Address, names: SortedMap<Key, PodIp>, stream: Stream) -> ServiceWatcher {
        let config = SessionConfig {
            server,
            limits: Vec::new(),
            timeout: Duration::from_secs(60),
            reflect: vec![(Kind::Service, Scope::all()), (Kind::EndpointSlice, Scope::all())],
        };
        ServiceWatcher { session: Session::new(config, stream), outputs: Vec::new(), names }
    }

    /// The cached objects, for invariant checks.
    pub fn informers(&self) -> Informers<'_> {
        self.session.informers()
    }
}

impl Actor for ServiceWatcher {
    type Message = ClientMessage;

    fn step(&mut self, now: Time, input: Input<ClientMessage>, out: &mut Outbox) {
        let mut outputs = std::mem::take(&mut self.outputs);
        self.session.step(now, input, out, &mut outputs);
        for output in outputs.drain(..) {
            if let SessionOutput::Change(change) = output {
                out.because(change.cause);
                if let Some(endpoint_change) = translate(&change, self.names.get(&change.key).copied()) {
                    out.endpoints(endpoint_change);
                }
            }
        }
        self.outputs = outputs;
    }

    fn deadline(&self) -> Time {
        self.session.deadline()
    }
}

/// Converts a change of an object to a change of the proxies' rules. `None` if it has no effect on
/// them. `name` is the address that stands for the name of a service.
fn translate(change: &Change, name: Option<PodIp>) -> Option<EndpointChange> {
    match change.object() {
        Object::Service(_) if change.new.is_none() => Some(EndpointChange::ServiceGone { key: change.key.clone() }),
        Object::EndpointSlice(_) if change.new.is_none() => Some(EndpointChange::SliceGone { key: change.key.clone() }),
        object => rule_of(&change.key, object, name),
    }
}

/// The same for an object that exists.
pub fn rule_of(key: &Key, object: &Object, name: Option<PodIp>) -> Option<EndpointChange> {
    match object {
        Object::Service(service) => {
            let own = || service.spec.cluster_ip.parse().ok().map(|ip: std::net::Ipv4Addr| PodIp(ip.into()));
            Some(EndpointChange::Service { key: key.clone(), cluster_ip: name.or_else(own)? })
        }
        Object::EndpointSlice(slice) => Some(EndpointChange::Slice(Arc::new(slice.clone()))),
        _ => None,
    }
}
