//! The watcher that all nodes' proxies share.

use std::sync::Arc;

use clustersim_base::{Duration, Stream, Time};
use clustersim_objects::pod::PodIp;
use clustersim_objects::{Kind, Object};
use clustersim_protocol::client::{Change, Informers, Session, SessionConfig, SessionOutput};
use clustersim_protocol::wire::api::Scope;
use clustersim_protocol::wire::{Actor, Address, ClientMessage, EndpointChange, Input, Outbox};

/// Watches services and endpoint slices, and reports each change to the host.
pub struct ServiceWatcher {
    session: Session<()>,
    outputs: Vec<SessionOutput<()>>,
}

impl ServiceWatcher {
    pub fn new(server: Address, stream: Stream) -> ServiceWatcher {
        let config = SessionConfig {
            server,
            limits: Vec::new(),
            timeout: Duration::from_secs(60),
            reflect: vec![(Kind::Service, Scope::all()), (Kind::EndpointSlice, Scope::all())],
        };
        ServiceWatcher { session: Session::new(config, stream), outputs: Vec::new() }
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
                if let Some(endpoint_change) = translate(&change) {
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
/// them.
fn translate(change: &Change) -> Option<EndpointChange> {
    let gone = change.new.is_none();
    match change.object() {
        Object::Service(_) if gone => Some(EndpointChange::ServiceGone { key: change.key.clone() }),
        Object::Service(service) => {
            let ip: std::net::Ipv4Addr = service.spec.cluster_ip.parse().ok()?;
            Some(EndpointChange::Service { key: change.key.clone(), cluster_ip: PodIp(ip.into()) })
        }
        Object::EndpointSlice(_) if gone => Some(EndpointChange::SliceGone { key: change.key.clone() }),
        Object::EndpointSlice(slice) => Some(EndpointChange::Slice(Arc::new(slice.clone()))),
        _ => None,
    }
}
