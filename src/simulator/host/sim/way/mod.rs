//! The way of a new connection: the look-up of its name (`dns`), a load balancer (`balancer`) or a
//! route (`ingress`), the Service and the policies (`service`), and the tables of the kernel
//! (`limits`). An open connection is not checked again.
//!
//! A [`Walk`] reads the host, and changes only its [`Memory`]. So `questions` can take the same way
//! with a memory of its own, without an effect on the run.
//!
//! The way follows the committed objects, and caches its decisions until one of them changes. A
//! step that stops a connection names a `Blockage`.

mod api_server;
mod balancer;
mod denials;
mod dns;
mod ingress;
mod limits;
mod node_faults;
mod objects;
mod questions;
mod responses;
pub(super) mod route;
mod service;
pub(super) mod visits;

use std::sync::Arc;

use clustersim_base::{Cause, Duration, Map, Name, SortedMap, Stream, Time};
use clustersim_clients::network::names::{Meaning, Resolver};
use clustersim_clients::network::policy::Peer;
use clustersim_clients::network::ports::{Port, Protocol};
use clustersim_clients::proxy::{NodeTable, rule_of};
use clustersim_objects::Pod;
use clustersim_objects::Service;
use clustersim_objects::pod::PodIp;
use clustersim_objects::{Key, Kind, Object, Stored};
use clustersim_protocol::wire::blockage::Blockage;
use clustersim_protocol::wire::calls::Callee;
use clustersim_protocol::wire::container::PodIdentity;
use clustersim_protocol::wire::etcd::Applied;
use clustersim_protocol::wire::reasons::Setback;
use clustersim_protocol::wire::{Address, MachineId};
use objects::{Impact, Objects};
pub(super) use service::Arrival;
use service::{Dialled, Entrance};

use super::SimHost;
use super::requests::clients::{Client, Destination};
use crate::engine::plan::{NodePlan, Plan, Url};

/// The port of a call to a host outside the cluster, if the scenario names none.
const HTTPS: u16 = 443;

/// The state of the network that only objects and health checks change.
#[derive(Clone)]
pub(super) struct Network {
    /// Whether anything in the run opens connections to pods.
    pub is_used: bool,
    objects: Objects,
    /// Counts the changes of Services.
    service_changes: u64,
    faults: node_faults::NodeFaults,
    /// In the order of the plan's balancers.
    targets: Vec<balancer::Targets>,
    /// The name and the zone of each node, and the machine of each name.
    nodes: Map<MachineId, (Name, Name)>,
    machines: Map<Name, MachineId>,
    /// The machine from which balancers check their targets.
    outside: MachineId,
    /// The latest timeout after which a client may try again, and its cause.
    surge: (Time, Cause),
}

/// The version of the listeners on the machine of a pod, and what stops a connection to that pod.
type Verdict = (u64, Option<Box<Stop>>);

/// What connections leave behind.
#[derive(Clone)]
pub(super) struct Memory {
    stream: Stream,
    /// The Services as known to each machine's proxy, and the phase of the proxy's updates.
    /// The flag marks the view of clients that bypass a stalled proxy.
    tables: Map<(MachineId, bool), (NodeTable, Duration)>,
    /// These three follow from the objects, and are cleared when those change.
    dialled: Map<(Key, Option<u16>, Protocol), Arc<Dialled>>,
    verdicts: Map<(Sender, PodIp, u32), Verdict>,
    searches: Map<(Sender, Name), Option<Arc<dns::Search>>>,
    /// The pods that a sender without a pod has reached, each with that sender, the id of what it
    /// dialled, and the version of the pod's runtime. Changes of other pods leave these true.
    pub(super) reached: Map<PodIp, (Sender, u32, u64)>,
    /// The number of entries that `dialled` has had.
    ids: u32,
    /// Until when clients and the caches of nodes know a name.
    answers: Map<(Sender, Name), Time>,
    /// The latest query of each client that it has given up.
    failures: Map<Sender, Stop>,
    meters: Map<PodIp, dns::Meter>,
    tracked: limits::Tracked,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Sender {
    pub machine: MachineId,
    /// `None` for a client of `traffic`, which may stand for any pod.
    pub pod: Option<PodIp>,
    /// Whether it is known to be no pod.
    pub is_external: bool,
}

/// What a destination stands for.
#[derive(Clone, Copy)]
enum End<'a> {
    Service(&'a Key),
    /// The backend of the route for this URL.
    Route(&'a Url),
    Outside,
    /// No such name exists.
    Nothing,
}

/// How far a dial has come. It goes on from here after each wait.
#[derive(Clone, Copy, Default)]
pub(super) struct Progress {
    /// The name that its look-up tries, and the failed queries for that name.
    name: u8,
    attempt: u8,
    has_failed: bool,
    is_resolved: bool,
    target: Option<balancer::Target>,
}

/// Why a connection gets no further for now.
#[derive(Clone)]
pub(super) struct Stop {
    pub cause: Cause,
    pub setback: Setback,
    /// Whether the client hears nothing. Otherwise it is refused.
    pub is_silent: bool,
    /// When a silent look-up goes on. `None`: when TCP repeats its SYN.
    pub again: Option<Time>,
}

impl Stop {
    fn refused(cause: Cause, setback: Setback) -> Stop {
        Stop { cause, setback, is_silent: false, again: None }
    }

    fn dropped(cause: Cause, blockage: Blockage) -> Stop {
        Stop { cause, setback: Setback::Blocked(Box::new(blockage)), is_silent: true, again: None }
    }

    fn blockage(&self) -> Option<&Blockage> {
        if let Setback::Blocked(blockage) = &self.setback { Some(blockage) } else { None }
    }
}

impl Network {
    /// The committed object of a pod.
    pub(super) fn pod(&self, pod: &PodIdentity) -> Option<&Pod> {
        self.objects.pod(&Key::pod(&pod.namespace, &pod.pod))
    }

    pub(super) fn services(&self) -> impl Iterator<Item = &Service> {
        self.objects.services().map(|(_, service)| service)
    }

    pub(super) fn new(plan: &Plan, has_shells: bool) -> Network {
        let mut network = Network {
            is_used: has_shells || !plan.traffic.is_empty() || plan.served.is_some() || plan.has_calls(),
            objects: Objects::default(),
            service_changes: 0,
            faults: Default::default(),
            surge: (Time::ZERO, Cause::NONE),
            targets: plan.networking.balancers.values().map(|_| Default::default()).collect(),
            nodes: Map::default(),
            machines: Map::default(),
            outside: MachineId(plan.machines.len().saturating_sub(1) as u32),
        };
        plan.nodes.iter().for_each(|node| network.add_node(node));
        network
    }

    pub(super) fn add_node(&mut self, node: &NodePlan) {
        if self.is_used {
            let zone = node.shape.labels.get("topology.kubernetes.io/zone").cloned().unwrap_or_default();
            self.nodes.insert(node.machine, (node.shape.name.clone(), zone));
            self.machines.insert(node.shape.name.clone(), node.machine);
        }
    }
}

impl Memory {
    pub(super) fn new(stream: Stream) -> Box<Memory> {
        let (tables, dialled, verdicts, searches, answers, failures, meters, tracked) = Default::default();
        let reached = Map::default();
        Box::new(Memory {
            stream,
            tables,
            dialled,
            verdicts,
            searches,
            reached,
            ids: 0,
            answers,
            failures,
            meters,
            tracked,
        })
    }
}

/// The search for the way of one connection.
pub(super) struct Walk<'a> {
    host: &'a SimHost,
    memory: &'a mut Memory,
    now: Time,
    client: Option<&'a Client>,
    /// The client's own random draws.
    draws: Option<&'a mut Stream>,
    /// The Service that a route has chosen.
    pub(super) backend: Option<Key>,
    backend_port: Option<u16>,
}

impl SimHost {
    pub(super) fn walk<T>(&mut self, now: Time, client: Option<Address>, walk: impl FnOnce(&mut Walk<'_>) -> T) -> T {
        let mut memory = self.memory.take().expect("one walk does not begin another");
        let mut own = client.and_then(|it| self.clients.get_mut(it)?.own_draws.take());
        let (found, draws) = (client.and_then(|it| self.clients.get(it)), own.as_deref_mut());
        let result = walk(&mut Walk {
            host: self,
            memory: &mut memory,
            now,
            client: found,
            draws,
            backend: None,
            backend_port: None,
        });
        self.memory = Some(memory);
        if let Some(client) = client.and_then(|it| self.clients.get_mut(it)) {
            client.own_draws = own;
        }
        result
    }

    /// Takes note of a committed revision. Returns whether connections may now take another way.
    pub(super) fn follow_revision(&mut self, now: Time, applied: &Applied) -> bool {
        let mut has_changed = false;
        for event in applied.events.iter().filter(|event| !event.kv.cause.is_heartbeat()) {
            let Some(key) = Key::from_path(&event.kv.key) else { continue };
            let new = event.kv.value.as_object().filter(|_| !event.deleted);
            has_changed |= self.follow_object(now, &key, new, Cause::revision(applied.revision));
        }
        has_changed
    }

    fn follow_object(&mut self, now: Time, key: &Key, new: Option<&Arc<Object>>, cause: Cause) -> bool {
        self.way.service_changes += u64::from(key.kind() == Kind::Service);
        match new {
            None => self.shells.forget(key),
            Some(new) if self.plan.served.is_some() && key.kind() != Kind::Pod => self.follow_source(now, key, new),
            Some(_) => {}
        }
        let old_address = self.way.objects.pod(key).and_then(|pod| pod.status.pod_ip);
        let impact = self.way.objects.set(key, new, cause, &self.plan.networking);
        if matches!(key.kind(), Kind::Node | Kind::EndpointSlice) {
            self.follow_targets(now, key, new.map(|it| &**it), cause);
        }
        if let Some(memory) = self.memory.as_mut().filter(|_| impact != Impact::None) {
            memory.verdicts.clear();
            memory.searches.clear();
            if key.kind() != Kind::Pod {
                memory.reached.clear();
            } else if let Some(address) = old_address {
                memory.reached.remove(&address);
            }
            if key.kind() == Kind::Service {
                memory.dialled.clear();
            }
        }
        impact == Impact::Ways
    }

    /// Begins with the objects of a running cluster, whose proxies have their rules already. For
    /// each entry of `traffic`, `addresses` has the one that stands for the name of its Service.
    pub(super) fn preload_network(&mut self, stored: &[Stored], addresses: &[PodIp]) {
        let names = self.plan.traffic.iter().map(|it| it.service.clone()).zip(addresses.iter().copied());
        let names: SortedMap<Key, PodIp> = names.collect();
        for Stored { key, object, .. } in if self.way.is_used { stored } else { &[] } {
            self.follow_object(self.plan.start, key, Some(object), Cause::NONE);
            // Released journals were recorded without these rules.
            if let Some(rule) = rule_of(key, object, names.get(key).copied()).filter(|_| self.plan.served.is_none()) {
                self.log.append(self.plan.start, Cause::NONE, rule);
            }
        }
        if self.plan.imported.is_some() {
            self.way.objects.trust_ports();
        }
    }

    /// The Service of the cluster's DNS, if its pods are simulated.
    pub(super) fn dns(&self) -> Option<&Key> {
        let dns = &self.plan.networking.dns;
        (dns.has_pods || self.way.objects.has_dns).then_some(&dns.service)
    }

    /// The DNS queries per second that a pod gets, in thousandths.
    pub(super) fn queries_milli(&self, pod: PodIp, now: Time) -> u64 {
        self.memory.as_ref().and_then(|it| it.meters.get(&pod)).map_or(0, |meter| meter.rate(now) * 1000)
    }

    fn listens(&self, now: Time, pod: PodIp, machine: MachineId) -> bool {
        self.runtimes.get(&machine).is_some_and(|runtime| runtime.listens(pod, now, &self.workloads))
    }
}

impl Walk<'_> {
    fn draws(&mut self) -> &mut Stream {
        self.draws.as_deref_mut().unwrap_or(&mut self.memory.stream)
    }

    /// Where a new connection arrives. `None`: at a host outside the cluster.
    pub(super) fn go(
        &mut self,
        from: Sender,
        to: &Destination,
        progress: &mut Progress,
    ) -> Result<Option<Arrival>, Stop> {
        if let Some(search) = self.search_for(from, to).filter(|_| !progress.is_resolved) {
            let is_unknown = |stop: &Stop| matches!(stop.blockage(), Some(Blockage::UnknownName { .. }));
            match self.look_up(from, &search, progress) {
                Err(stop) if !is_unknown(&stop) || !matches!(self.end(from, to), End::Nothing) => return Err(stop),
                Ok(()) | Err(_) => {}
            }
        }
        let arrival = match self.end(from, to) {
            End::Service(service) => Ok(Some(match self.balancer(from, service) {
                Some(number) => self.balance(from, number, to.port, progress)?,
                None => {
                    let dialled = self.dialled(service, to.port, Protocol::Tcp);
                    self.enter(from, from.machine, &dialled, Entrance::ClusterIp)?
                }
            })),
            End::Route(url) => self.follow_route(from, url, progress).map(Some),
            End::Outside => self.denial_outside(from, to.port).map_or(Ok(None), Err),
            End::Nothing => Err(Stop::refused(Cause::NONE, Setback::UnknownHost)),
        }?;
        self.track(from, &to.host, arrival.map(|it| it.machine)).map(|()| arrival)
    }

    /// The pods that share all new connections equally, if nothing on the way can stop or delay
    /// one. The list is empty for a host outside the cluster.
    pub(super) fn clear_pods(&mut self, from: Sender, to: &Destination) -> Option<Vec<PodIp>> {
        if !self.host.way.faults.lost_routes.is_empty() || self.host.proxy_stall(from.machine).is_some() {
            return None;
        }
        if self.has_limits() || self.search_for(from, to).is_some_and(|search| !self.is_dns_clear(from, &search)) {
            return None;
        }
        match self.end(from, to) {
            End::Service(service) => self.clear_service(from, service, to.port, Entrance::ClusterIp),
            End::Route(url) if from.pod.is_none() && self.host.counter.is_long => {
                let (service, port) = self.only_backend(url).filter(|(it, _)| Some(it) == to.callee.service())?;
                self.clear_service(Sender { is_external: true, ..from }, &service, Some(port), Entrance::Direct)
            }
            End::Outside => self.denial_outside(from, to.port).is_none().then(Vec::new),
            End::Route(_) | End::Nothing => None,
        }
    }

    fn clear_service(&mut self, from: Sender, service: &Key, port: Option<u16>, by: Entrance) -> Option<Vec<PodIp>> {
        let dialled = self.dialled(service, port, Protocol::Tcp);
        if dialled.missing.is_some() {
            return None;
        }
        let (from, pods) = match self.balancer(from, service) {
            Some(number) => (Sender { is_external: true, ..from }, self.behind_balancer(from, number, &dialled)?),
            None => (from, self.endpoints(from.machine, &dialled, by).0.to_vec()),
        };
        let is_clear =
            !pods.is_empty() && pods.iter().all(|pod| self.arrive(from, &dialled, *pod, Cause::NONE).is_ok());
        is_clear.then_some(pods)
    }

    fn end<'d>(&self, from: Sender, to: &'d Destination) -> End<'d> {
        match (&to.url, &to.callee) {
            (Some(url), _) => End::Route(url),
            (_, Callee::Service(key)) if from.pod.is_none() || self.host.way.objects.has_had(key) => End::Service(key),
            (_, Callee::External(host)) if self.host.externals.address_of(host).is_some() => End::Outside,
            (_, Callee::Service(_) | Callee::External(_) | Callee::Container(_)) => End::Nothing,
        }
    }

    fn denial_outside(&self, from: Sender, port: Option<u16>) -> Option<Stop> {
        self.denial(from, None, Peer::Outside(None), Port::tcp(port.unwrap_or(HTTPS)))
    }

    /// `None` if the client needs no look-up.
    fn search_for(&mut self, from: Sender, to: &Destination) -> Option<Arc<dns::Search>> {
        let ip = from.pod.filter(|_| to.url.is_none())?;
        let key = (from, to.host.clone());
        if let Some(known) = self.memory.searches.get(&key) {
            return known.clone();
        }
        let is_alias = |key: &Key| self.host.way.objects.service(key).is_some_and(|it| it.spec.kind == "ExternalName");
        let exists = |name: &str, resolver: &Resolver| match (Meaning::of(name), self.end(from, to)) {
            (Meaning::Service(service) | Meaning::Member { service, .. }, end) => {
                let is_wanted = matches!(end, End::Service(wanted) if service == *wanted)
                    || (matches!(end, End::Outside) && api_server::is_behind(&service));
                resolver.asks_cluster && (is_wanted || is_alias(&service))
            }
            (Meaning::Outside, End::Outside) => name.eq_ignore_ascii_case(to.host.trim_end_matches('.')),
            (Meaning::Outside | Meaning::Nothing, _) => false,
        };
        let pod = self.pod_at(from.machine, ip).filter(|_| to.host.parse::<std::net::IpAddr>().is_err());
        let search = pod.map(|pod| Arc::new(self.search(from, pod, &to.host, &exists)));
        self.memory.searches.insert(key, search.clone());
        search
    }

    /// Whether packets get from one machine to another, on which `pod` may be.
    fn reach_machine(&self, here: MachineId, there: MachineId, pod: Option<PodIp>) -> Result<(), Stop> {
        let unrouted = || self.host.without_route(Address::Pod(pod?));
        let Some(cause) = self.host.machine_unreachable(here, there).or_else(unrouted) else { return Ok(()) };
        let pod = pod.map(|ip| self.host.pod_at(there, Address::Pod(ip))).unwrap_or_default();
        let setback = Setback::TimedOut { pod, from: Name::default(), is_busy: false };
        Err(Stop { is_silent: true, ..Stop::refused(cause, setback) })
    }

    /// Whether a pod on the machine `there` answers.
    fn reach(&self, here: MachineId, pod: PodIp, there: MachineId) -> Result<(), Stop> {
        self.reach_machine(here, there, Some(pod))?;
        if self.host.listens(self.now, pod, there) {
            return Ok(());
        }
        let setback = Setback::NotListening { pod: self.host.pod_at(there, Address::Pod(pod)) };
        Err(Stop::refused(self.host.stopped_serving_by(self.now, there, pod), setback))
    }
}
