//! The clients of Services as the host knows them: those of `traffic`, and the calls of pods. Both
//! have an [`Address::Traffic`], and use the same connections.

use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::{Duration, Name, Stream, Time, stable_hash};
use clustersim_clients::traffic::Outliers;
use clustersim_objects::pod::PodIp;
use clustersim_protocol::wire::calls::Callee;
use clustersim_protocol::wire::{Address, MachineId};

use super::callers::Caller;
use crate::engine::plan::{Plan, Url};
use crate::host::sim::SimHost;

/// Where a client sends its requests.
#[derive(Clone, Debug)]
pub(in crate::host::sim) struct Destination {
    /// The name that the application uses.
    pub host: Name,
    pub port: Option<u16>,
    pub callee: Callee,
    /// Set if the name is that of one pod behind a headless Service.
    pub pod: Option<Name>,
    /// Set if a route chooses the Service of each connection.
    pub url: Option<Url>,
}

#[derive(Clone)]
pub(in crate::host::sim) struct Client {
    pub machine: MachineId,
    /// The pod that makes the calls.
    pub pod: Option<PodIp>,
    /// The entry of [`Plan::traffic`], if the client is no pod.
    pub source: Option<usize>,
    pub to: Arc<Destination>,
    pub timeout: Duration,
    pub keeps_connections: bool,
    pub outliers: Option<Outliers>,
    /// The draws of its latest connection, if they must not depend on other requests.
    pub own_draws: Option<Box<Stream>>,
    pub caller: Option<Box<Caller>>,
}

#[derive(Clone)]
pub(in crate::host::sim) struct Clients {
    pub of_traffic: Vec<Client>,
    /// `None` once the container has ended.
    pub of_pods: Vec<Option<Client>>,
}

impl Clients {
    pub fn new(plan: &Plan) -> Clients {
        let sources = plan.traffic.iter().enumerate().flat_map(|(number, source)| {
            let (host, callee) = (Name::new(source.service.name()), Callee::Service(source.service.clone()));
            let url = source.url.clone().filter(|url| !url.has_controller);
            let to = Arc::new(Destination { host, port: source.port, callee, pod: None, url });
            source.from.iter().map(move |machine| Client {
                machine: *machine,
                pod: None,
                source: Some(number),
                to: to.clone(),
                timeout: source.timeout,
                keeps_connections: source.keep_alive > 0,
                outliers: source.outliers.map(Outliers::new),
                own_draws: None,
                caller: None,
            })
        });
        Clients { of_traffic: sources.collect(), of_pods: Vec::new() }
    }

    pub fn get(&self, address: Address) -> Option<&Client> {
        let Address::Traffic(number) = address else { return None };
        match number.checked_sub(Address::FIRST_CALLER) {
            Some(caller) => self.of_pods.get(caller as usize)?.as_ref(),
            None => self.of_traffic.get(number as usize),
        }
    }

    pub fn get_mut(&mut self, address: Address) -> Option<&mut Client> {
        let Address::Traffic(number) = address else { return None };
        match number.checked_sub(Address::FIRST_CALLER) {
            Some(caller) => self.of_pods.get_mut(caller as usize)?.as_mut(),
            None => self.of_traffic.get_mut(number as usize),
        }
    }

    pub fn caller(&self, address: Address) -> Option<&Caller> {
        self.get(address)?.caller.as_deref()
    }

    pub fn caller_mut(&mut self, address: Address) -> Option<&mut Caller> {
        self.get_mut(address)?.caller.as_deref_mut()
    }

    /// The stream for the draws of a client's request: its own, or else `shared`.
    pub fn draws<'s>(&'s mut self, address: Address, shared: &'s mut Stream) -> &'s mut Stream {
        self.get_mut(address).and_then(|client| client.own_draws.as_deref_mut()).unwrap_or(shared)
    }
}

impl SimHost {
    /// The machine of a process that is up, or of a pod that makes calls.
    pub(in crate::host::sim) fn machine_of_dialler(&self, address: Address) -> Option<MachineId> {
        match self.processes.get(&address) {
            Some(process) => process.up.then_some(process.machine),
            None => (self.clients.get(address).map(|client| client.machine))
                .or_else(|| Some(self.api_clients.place_of(address)?.0)),
        }
    }

    /// Gives a countable client new draws that depend only on the time. Its request then meets the
    /// same pod whether or not earlier ones were counted.
    pub(in crate::host::sim) fn renew_draws(&mut self, now: Time, address: Address) {
        let (Address::Traffic(number), Some(client)) = (address, self.clients.get_mut(address)) else { return };
        if client.source.is_some_and(|source| self.plan.traffic[source].is_countable) {
            let seed = Seed(stable_hash(&(self.plan.seed, number, now.nanos())));
            client.own_draws = Some(Box::new(seed.stream("request")));
        }
    }

    /// Tells the outlier detection of a client how an attempt at a pod has ended. Returns whether
    /// the client avoids the pod now.
    pub(in crate::host::sim) fn judge_pod(&mut self, now: Time, address: Address, pod: PodIp, is_ok: bool) -> bool {
        if self.clients.get(address).is_none_or(|client| client.outliers.is_none()) {
            return false;
        }
        self.follow_endpoints();
        let Some(Client { outliers: Some(outliers), to, .. }) = self.clients.get_mut(address) else { return false };
        if is_ok {
            outliers.succeeded(pod);
        } else {
            // The client may still know a pod that is no longer an endpoint.
            let mut all = to.callee.service().map(|service| self.endpoints.usable(service)).unwrap_or_default();
            all.extend((!all.contains(&pod)).then_some(pod));
            outliers.failed(now, pod, &all);
        }
        outliers.is_ejected(now, pod)
    }
}
