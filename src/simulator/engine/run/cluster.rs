//! The cluster: creates the plan's actors, passes them their inputs, and reads their state.
//!
//! This is the only place that knows every kind of actor. It also owns the observer, the
//! expectations and the invariant checks, because they read what the etcd members applied and
//! compare members with each other.

mod calls;
mod etcd_clients;
mod lifecycle;
mod places;
pub(crate) mod samples;
mod scaling;
mod served;
mod stalls;
mod throttles;
mod whereabouts;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use clustersim_apiserver::ApiServer;
use clustersim_apiserver::webhooks::outside::Registered;
use clustersim_autoscalers::Autoscaler;
use clustersim_base::random::Seed;
use clustersim_base::{Cause, Duration, Incarnation, Name, Revision, Set, SortedMap, SortedSet, Time};
use clustersim_clients::event_writer::{EVENT, EventWriter};
use clustersim_clients::operator::Operator;
use clustersim_clients::operator::etcdctl::Etcdctl;
use clustersim_clients::outside::Outside;
use clustersim_clients::proxy::ServiceWatcher;
use clustersim_clients::traffic;
use clustersim_controllers::Manager;
use clustersim_etcd::EtcdMember;
use clustersim_kubelet::Kubelet;
use clustersim_objects::kinds::lease::NODE_LEASES;
use clustersim_objects::pod::PodIp;
use clustersim_objects::{Key, Kind, Uid};
use clustersim_protocol::wire::etcd::{Applied, StoreSnapshot};
use clustersim_protocol::wire::load::{ApiSample, RequestClass, RequestTally};
use clustersim_protocol::wire::{
    Actor, Address, Conn, DiskRecord, Input, MachineId, Member, Message, NodeId, Outbox, Provision, Replica,
};
use clustersim_scheduler::Scheduler;

use self::etcd_clients::{EtcdClientPlan, etcd_clients};
use super::Actors;
use super::event::Event;
use super::expectations::Expectations;
use super::observer::Observer;
use crate::engine::checks::history::StoreHistory;
use crate::engine::checks::{self, Checks, breach};
use crate::engine::cloud::SimCloud;
use crate::engine::external_policy::{PolicyLink, STOPPED};
use crate::engine::plan::{Fault, FaultPlan, Plan, Timings, Users};
use crate::engine::record::Verdict;
use crate::engine::record::recorder::Recorder;

/// A traffic client of the plan. Each traffic source has one client per machine that it sends from.
#[derive(Clone)]
struct ClientPlan {
    machine: MachineId,
    config: traffic::Config,
}

/// All actors of a run, with the observer, expectations and checks that read their state. The
/// engine runs it through the [`Actors`] trait.
#[derive(Clone)]
pub struct Cluster {
    pub(crate) given_usage: clustersim_controllers::autoscaler::metrics::GivenUsage,
    annotations: served::Annotations,
    plan: Arc<Plan>,
    seed: Seed,
    pub(super) etcd: Vec<Option<Box<EtcdMember>>>,
    /// The databases of stopped members. `None` if this process does not keep databases.
    databases: Option<Vec<Option<Box<clustersim_etcd::Database>>>>,
    /// Members that will start with a new disk, and therefore without their old database.
    provisioned: SortedSet<Member>,
    /// Whether any etcd client reports a history of its operations.
    has_histories: bool,
    has_objects: bool,
    /// The snapshot from which the etcd cluster was last restored.
    restored: Option<Arc<clustersim_protocol::wire::raft::Snapshot>>,
    /// Its contents, until the observer has them.
    unrecorded_restore: Option<Box<StoreSnapshot>>,
    pub(super) servers: Vec<Option<Box<ApiServer>>>,
    /// The requests to the servers that have ended.
    tallies: SortedMap<RequestClass, RequestTally>,
    /// The figures of those that have ended since the last sample, by their numbers.
    last_figures: SortedMap<u16, ApiSample>,
    pub(super) managers: Vec<Option<Box<Manager>>>,
    pub(super) schedulers: Vec<Option<Box<Scheduler>>>,
    /// A process can't be copied, so a run with one is never forked.
    policy: Option<Arc<Mutex<PolicyLink>>>,
    kubelets: Vec<Option<Kubelet>>,
    /// The settings with which processes start after an upgrade has begun.
    upgraded: Option<Arc<Timings>>,
    /// One copy for all kubelets.
    kubelet_config: Arc<clustersim_kubelet::Config>,
    proxy: Option<ServiceWatcher>,
    /// The address of each service that gets traffic.
    service_ips: SortedMap<Key, PodIp>,
    operator: Option<Operator>,
    autoscaler: Option<Box<Autoscaler>>,
    pub cloud: SimCloud,
    /// Runs only in a served run. No fault stops it.
    pub(crate) outside: Outside,
    /// Shares the process of `outside`.
    event_writer: Option<Box<EventWriter>>,
    /// The URLs of webhooks that outside clients have registered.
    pub registered: Registered,
    imported_uids: Arc<Set<Uid>>,
    /// The sum of all clock drifts, in ppm.
    drift: u64,
    pub(super) clients: Vec<Option<traffic::ServiceClient>>,
    client_plans: Vec<ClientPlan>,
    etcd_clients: Vec<Option<Box<traffic::etcd::Client>>>,
    etcd_client_plans: Vec<EtcdClientPlan>,
    etcdctl: Option<Box<Etcdctl>>,
    pub observer: Observer,
    /// Requested resources per node, as of the last sample.
    requested: Arc<[(u32, i64, i64)]>,
    pub expectations: Expectations,
    pub checks: Checks,
    /// The interval between samples: 1 s, or more for long runs of large clusters, so that the
    /// record stays small.
    sample_every: Duration,
    next_sample: Time,
    /// See [`Sleepers::is_long`](super::Sleepers::is_long).
    pub(super) is_long: bool,
    /// What the samples add for the writes of sleeping routines.
    pub(super) skipped: super::quiet::Totals,
    /// The nodes that were deleted since the last second, or whose Leases were changed other than
    /// by a renewal.
    pub(super) changed_nodes: Vec<Name>,
    /// See [`Manager::report_recounts`].
    pub(crate) reports_recounts: bool,
    /// The objects that a running start lacks, because admission has refused them.
    pub(crate) refused_at_start: clustersim_base::Set<Key>,
}

fn locked(policy: &Mutex<PolicyLink>) -> MutexGuard<'_, PolicyLink> {
    policy.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Maximum number of node samples in a record. Longer or larger runs are sampled less often.
const NODE_SAMPLES_MAX: u64 = 2_000_000;

impl Cluster {
    /// Creates a cluster without running processes. `service_ips` has the cluster IP of each
    /// traffic source's service, in the plan's order.
    pub fn new(plan: Arc<Plan>, service_ips: &[PodIp]) -> Cluster {
        let imported = plan.imported.iter().flat_map(|imported| &imported.objects);
        let imported_uids = Arc::new(imported.map(|object| object.meta().uid.clone()).collect());
        let mut client_plans = Vec::new();
        let mut ranges = Vec::new();
        for (source, service) in plan.traffic.iter().zip(service_ips) {
            let first = client_plans.len() as u32;
            let machines = source.from.len().max(1) as u64;
            for (number, machine) in source.from.iter().enumerate() {
                // Divide the load so that the clients' shares add up to exactly the source's load.
                let share = |all: u64| all / machines + u64::from((number as u64) < all % machines);
                let pace = match source.users {
                    None if source.curve.is_empty() => traffic::Pace::Open { rate_milli: share(source.rate_milli) },
                    None => traffic::Pace::Curve(source.curve.iter().map(|(at, rate)| (*at, share(*rate))).collect()),
                    Some(Users { count, think }) => {
                        traffic::Pace::Closed { users: share(u64::from(count)) as u32, think }
                    }
                };
                let config = traffic::Config {
                    service: *service,
                    pace,
                    timeout: source.timeout,
                    begin: source.start.max(plan.start),
                    end: source.end,
                    keep_alive: source.keep_alive,
                    retries: source.retries.clone(),
                    has_times: source.has_times,
                };
                client_plans.push(ClientPlan { machine: *machine, config });
            }
            ranges.push(first..client_plans.len() as u32);
        }
        let etcd_client_plans = etcd_clients(&plan);
        let mut observer = Observer::new(plan.served.is_some().then_some(EVENT));
        observer.statuses.release = plan.release();
        let mut checks = Checks::default();
        let drifts = plan
            .faults
            .iter()
            .map(|fault| if let Fault::ClockDrift(drift) = &fault.fault { drift.ppm.unsigned_abs() } else { 0 });
        let drift = drifts.sum();
        checks.clients.tolerate(drift);
        checks.clients.allow_unreported_writes(plan.etcd_load.iter().any(|load| !load.records));
        let none = |count: usize| (0..count).map(|_| None).collect::<Vec<_>>();
        Cluster {
            seed: Seed(plan.seed),
            etcd: (0..plan.etcd.len()).map(|_| None).collect(),
            databases: None,
            provisioned: SortedSet::new(),
            has_histories: plan.etcd_load.iter().any(|load| load.records),
            has_objects: !plan.api_servers.is_empty(),
            restored: None,
            unrecorded_restore: None,
            servers: (0..plan.api_servers.len()).map(|_| None).collect(),
            tallies: SortedMap::new(),
            last_figures: SortedMap::new(),
            managers: (0..plan.managers.len()).map(|_| None).collect(),
            schedulers: (0..plan.schedulers.len()).map(|_| None).collect(),
            upgraded: None,
            kubelet_config: Arc::new(plan.timings.kubelet.clone()),
            kubelets: (0..plan.nodes.len()).map(|_| None).collect(),
            proxy: None,
            service_ips: plan.traffic.iter().zip(service_ips).map(|(it, ip)| (it.service.clone(), *ip)).collect(),
            operator: None,
            autoscaler: None,
            cloud: SimCloud::new(plan.clone()),
            outside: Outside::default(),
            event_writer: None,
            registered: plan.served.as_ref().map(|_| plan.local_webhooks()).unwrap_or_default(),
            imported_uids,
            drift,
            clients: none(client_plans.len()),
            client_plans,
            etcd_clients: (0..etcd_client_plans.len()).map(|_| None).collect(),
            etcd_client_plans,
            etcdctl: None,
            given_usage: Default::default(),
            annotations: Default::default(),
            observer,
            requested: Arc::default(),
            expectations: Expectations::new(&plan, ranges),
            checks,
            sample_every: samples::interval(plan.nodes.len(), &plan),
            policy: plan.external_policy.clone().map(|policy| Arc::new(Mutex::new(PolicyLink::new(policy)))),
            next_sample: plan.start,
            is_long: false,
            skipped: Default::default(),
            changed_nodes: Vec::new(),
            reports_recounts: false,
            refused_at_start: Default::default(),
            plan,
        }
    }

    /// Keep the members' databases while the members are stopped. Use this if the members run in
    /// the same process as this cluster.
    pub fn keep_databases(&mut self) {
        self.databases = Some(self.plan.etcd.iter().map(|_| None).collect());
    }

    /// The service that each traffic client sends to, by client number.
    pub fn traffic_services(&self) -> Vec<clustersim_objects::Key> {
        let sources = self.plan.traffic.iter();
        sources.flat_map(|source| source.from.iter().map(|_| source.service.clone())).collect()
    }

    /// Tells the expectations how many requests are overdue at the end of the run. Returns the
    /// Services that have some, each with their number.
    pub fn note_overdue_requests(&mut self, now: Time) -> Vec<(Key, usize)> {
        let (mut of_clients, mut found) = (Vec::new(), Vec::new());
        for (service, client) in self.traffic_services().iter().zip(&self.clients) {
            let overdue = client.as_ref().map_or(0, |client| client.overdue_requests(now));
            of_clients.push(overdue);
            if overdue > 0 {
                found.push((service.clone(), overdue));
            }
        }
        self.expectations.overdue = of_clients;
        found
    }

    /// How long the answers to each client took, in the order of [`Cluster::traffic_services`].
    pub fn response_times(&self) -> Vec<clustersim_base::Histogram> {
        let clients = self.clients.iter().take(self.traffic_services().len());
        clients.map(|client| client.as_ref().map(|client| client.response_times.clone()).unwrap_or_default()).collect()
    }

    /// Runs the final consistency check and decides the remaining expectations.
    pub fn finish(&mut self, end: Time, recorder: &mut Recorder) -> Vec<Verdict> {
        if recorder.violations.is_empty() {
            let mut violations = Vec::new();
            self.checks.clients.linearizability(recorder.histories(), &mut violations);
            recorder.violations = violations;
        }
        let empty = Expectations::new(&self.plan, Vec::new());
        std::mem::replace(&mut self.expectations, empty).finish(end, &self.observer, recorder)
    }

    /// The link to the external policy, which the plan must have.
    pub(crate) fn policy(&self) -> MutexGuard<'_, PolicyLink> {
        locked(self.policy.as_ref().expect("the plan has an external policy"))
    }

    /// The kubelet of a node, if it runs.
    pub(super) fn kubelet(&mut self, node: NodeId) -> Option<&mut Kubelet> {
        self.kubelets[node.0 as usize].as_mut()
    }

    /// The operator, once it has started.
    pub fn operator(&mut self) -> Option<&mut Operator> {
        self.operator.as_mut()
    }

    /// The failure for which a step is still repeating its write.
    pub fn refusal_of_step(&self, step: u32) -> Option<&clustersim_protocol::wire::ApiError> {
        self.operator.as_ref()?.refusal(step)
    }

    /// The observer, which holds the newest committed version of every object.
    pub fn observer(&self) -> &Observer {
        &self.observer
    }

    pub(super) fn plan(&self) -> &Plan {
        &self.plan
    }

    pub fn revision(&self) -> Revision {
        self.observer.revision()
    }

    /// The running members, with their numbers.
    pub fn etcd_members(&self) -> Vec<(Member, &EtcdMember)> {
        self.etcd
            .iter()
            .enumerate()
            .filter_map(|(index, member)| {
                let member: &EtcdMember = member.as_deref()?;
                Some((Member(index as u16 + 1), member))
            })
            .collect()
    }

    pub(super) fn etcd_leader(&self) -> Option<Address> {
        let leads = |(member, actor): (Member, &EtcdMember)| {
            let status = actor.status()?;
            (status.role == clustersim_etcd::raft::RaftRole::Leader).then_some((status.term, member))
        };
        self.etcd_members().into_iter().filter_map(leads).max().map(|(_, member)| Address::Etcd(member))
    }
}

fn slot<T>(actors: &mut [Option<T>], number: u16) -> &mut Option<T> {
    &mut actors[usize::from(number) - 1]
}

impl Actors for Cluster {
    fn spawn(&mut self, address: Address, incarnation: Incarnation) {
        self.create_actor(address, incarnation);
    }

    fn retire(&mut self, address: Address) {
        self.drop_actor(address);
    }

    #[inline(always)]
    fn step(&mut self, now: Time, event: Event, out: &mut Outbox) {
        const RUNNING: &str = "only running processes get input";
        match event {
            Event::Etcd(member, input) => slot(&mut self.etcd, member.0).as_mut().expect(RUNNING).step(now, input, out),
            Event::Api(server, input) => {
                slot(&mut self.servers, server.0).as_mut().expect(RUNNING).step(now, input, out)
            }
            Event::Manager(replica, input) => {
                if let Input::Data(conn, response) = &input {
                    let truth = self.observer.truth();
                    self.checks.controllers.answered(Address::Manager(replica), *conn, response, truth);
                }
                slot(&mut self.managers, replica.0).as_mut().expect(RUNNING).step(now, input, out)
            }
            Event::Scheduler(replica, input) => {
                let scheduler = slot(&mut self.schedulers, replica.0).as_mut().expect(RUNNING);
                scheduler.step(now, input, out);
                if let Some(policy) = &self.policy {
                    locked(policy).lend(replica, |peer| scheduler.consult(now, peer, out));
                }
            }
            Event::Kubelet(node, input) => {
                self.kubelets[node.0 as usize].as_mut().expect(RUNNING).step(now, input, out)
            }
            Event::Autoscaler(input) => self.autoscaler.as_mut().expect(RUNNING).step(now, input, &mut self.cloud, out),
            Event::Proxy(input) => self.proxy.as_mut().expect(RUNNING).step(now, input, out),
            Event::Operator(input) => self.operator.as_mut().expect(RUNNING).step(now, input, out),
            Event::Outside(input) => {
                if let Some(input) = self.event_writer.as_mut().expect(RUNNING).handle(now, input, out) {
                    self.outside.step(now, input, out);
                }
            }
            Event::Traffic(client, input) => {
                self.clients[client as usize].as_mut().expect(RUNNING).step(now, input, out)
            }
            Event::EtcdClient(client, input) => {
                self.etcd_clients[client as usize].as_mut().expect(RUNNING).step(now, input, out)
            }
            Event::Etcdctl(input) => self.etcdctl.as_mut().expect(RUNNING).step(now, input, out),
            Event::Life(..)
            | Event::ApiClient(..)
            | Event::Host(_)
            | Event::Fault { .. }
            | Event::Heartbeats(_)
            | Event::Second
            | Event::Cloud => {
                unreachable!("{event:?} is not addressed to an actor")
            }
        }
    }

    #[inline(always)]
    fn deadline(&self, address: Address) -> Time {
        fn deadline_of<A: Actor>(actor: Option<&A>) -> Time {
            actor.map_or(Time::NEVER, Actor::deadline)
        }
        match address {
            Address::Etcd(member) => deadline_of(self.etcd[usize::from(member.0) - 1].as_deref()),
            Address::Api(server) => deadline_of(self.servers[usize::from(server.0) - 1].as_deref()),
            Address::Manager(replica) => deadline_of(self.managers[usize::from(replica.0) - 1].as_deref()),
            Address::Scheduler(replica) => deadline_of(self.schedulers[usize::from(replica.0) - 1].as_deref()),
            Address::Kubelet(node) => deadline_of(self.kubelets[node.0 as usize].as_ref()),
            Address::Autoscaler => self.autoscaler_deadline(),
            Address::Proxy => deadline_of(self.proxy.as_ref()),
            Address::Operator => deadline_of(self.operator.as_ref()),
            Address::Outside => {
                self.outside.deadline().min(self.event_writer.as_ref().map_or(Time::NEVER, |it| it.deadline()))
            }
            Address::Traffic(client) => deadline_of(self.clients[client as usize].as_ref()),
            Address::EtcdClient(client) => deadline_of(self.etcd_clients[client as usize].as_deref()),
            Address::Etcdctl => deadline_of(self.etcdctl.as_deref()),
            Address::ApiBalancer | Address::Service(_) | Address::Pod(_) | Address::ApiClient(_) => Time::NEVER,
        }
    }

    fn applied(&mut self, now: Time, from: Address, applied: Applied, recorder: &mut Recorder, out: &mut Outbox) {
        if self.checks.applied(from, &applied, &mut recorder.violations) {
            if self.has_histories {
                self.checks.clients.applied(now, &applied, &mut recorder.violations);
            }
            let has_managers = !self.managers.is_empty();
            for event in applied.events.iter().filter(|event| has_managers && !event.kv.cause.is_heartbeat()) {
                let Some(key) = Key::from_path(&event.kv.key) else { continue };
                if key.kind() == Kind::Lease {
                    if key.namespace() == NODE_LEASES && (event.deleted || event.kv.version > 1) {
                        self.changed_nodes.push(Name::new(key.name()));
                    }
                    continue;
                }
                if key.kind() == Kind::Node && event.deleted {
                    self.changed_nodes.push(Name::new(key.name()));
                }
                let old = self.observer.get(&key).map(|stored| &*stored.object);
                let new = event.kv.value.as_object().filter(|_| !event.deleted).map(|object| &**object);
                self.checks.controllers.changed(now, old, new, &mut recorder.violations);
            }
            self.expectations.advance(now, &self.observer, recorder);
            self.observer.committed(now, &applied, recorder, out);
            recorder.violations.append(&mut self.observer.take_violations());
            self.expectations.changed(now, &self.observer, recorder);
        }
    }

    fn cluster(&mut self) -> Option<&mut Cluster> {
        Some(self)
    }

    fn reads_changes(&self) -> bool {
        self.has_histories || self.has_objects
    }

    fn provisioned(&mut self, provision: &Provision, recorder: &mut Recorder) -> Option<Revision> {
        let Address::Etcd(member) = provision.process else { return None };
        if let Some(databases) = &mut self.databases {
            databases[usize::from(member.0) - 1] = None;
            if slot(&mut self.etcd, member.0).is_some() {
                self.provisioned.insert(member);
            }
        }
        let snapshot = provision.disk.iter().find_map(|record| match record {
            DiskRecord::Snapshot(snapshot) => Some(snapshot),
            _ => None,
        })?;
        // All members of a restored cluster get the same snapshot, so handle each snapshot once.
        if self.restored.as_ref().is_none_or(|last| !Arc::ptr_eq(last, snapshot)) {
            self.restored = Some(snapshot.clone());
            let contents = clustersim_etcd::store::Store::from_snapshot(&snapshot.state).newest();
            self.checks.restored(&contents, recorder.histories());
            recorder.etcd_restored();
            self.unrecorded_restore = Some(Box::new(contents));
        }
        Some(snapshot.state.revision)
    }

    fn record_restore(&mut self, now: Time, cause: Cause, recorder: &mut Recorder, out: &mut Outbox) {
        if let Some(contents) = self.unrecorded_restore.take() {
            self.expectations.advance(now, &self.observer, recorder);
            self.observer.restore(now, cause, &contents, recorder, out);
            self.expectations.changed(now, &self.observer, recorder);
        }
    }

    fn preload(&mut self, now: Time, stored: &[clustersim_objects::Stored], recorder: &mut Recorder, out: &mut Outbox) {
        self.checks.controllers.preload(stored);
        self.checks.clients.preload(stored.iter().map(|stored| stored.revision).max().unwrap_or_default());
        self.observer.preload(now, stored, recorder, out);
    }

    fn second(&mut self, now: Time, up: &dyn Fn(Address) -> bool, recorder: &mut Recorder) {
        recorder.etcd_leader = self.etcd_leader().filter(|leader| up(*leader));
        if let Some(Address::Etcd(leader)) = recorder.etcd_leader
            && let Some(configuration) = slot(&mut self.etcd, leader.0).as_deref().and_then(EtcdMember::configuration)
            && recorder.etcd_members != *configuration
        {
            recorder.etcd_members = configuration.clone();
        }
        self.expectations.advance(now, &self.observer, recorder);
        self.take_sample(now, up, recorder);
        self.changed_nodes.clear();
        self.check_orders(now, recorder);
        if self.policy.is_some() && self.policy().has_failed() {
            recorder.violations.push(crate::engine::checks::Breach { check: STOPPED, message: STOPPED.to_owned() });
        }
        self.checks.controllers.follow_faults(now, recorder.faults());
        let members = self.etcd_members();
        self.checks.members(&members, &mut recorder.violations);
    }

    fn late_clients(&self, now: Time) -> Vec<Address> {
        let clients = self.clients.iter().enumerate();
        let late = clients.filter(|(_, client)| client.as_ref().is_some_and(|client| client.has_late_requests(now)));
        late.map(|(number, _)| Address::Traffic(number as u32)).collect()
    }

    fn finish_client(&mut self, now: Time, client: Address, out: &mut Outbox) {
        if let Address::Traffic(client) = client
            && let Some(client) = &mut self.clients[client as usize]
        {
            client.finish(now, out);
        }
    }

    fn gives_up(&self, now: Time, client: Address) -> Option<Conn> {
        let Address::Traffic(client) = client else { return None };
        self.clients[client as usize].as_ref()?.gives_up(now)
    }

    fn history_added(&mut self, recorder: &mut Recorder) {
        let mut violations = std::mem::take(&mut recorder.violations);
        self.checks.clients.recorded(recorder.histories(), &mut violations);
        recorder.violations = violations;
    }

    fn resumed(&mut self, now: Time, address: Address) {
        self.checks.controllers.resumed(now, address);
    }

    #[inline(always)]
    fn message_sent(&mut self, now: Time, (from, conn): (Address, Conn), message: &Message, recorder: &mut Recorder) {
        if let Message::Raft(message) = message {
            self.checks.members.message_sent(message, &mut recorder.violations);
        } else if let (Address::Manager(replica), Message::ApiRequest(request)) = (from, message) {
            let manager = self.managers[usize::from(replica.0) - 1].as_deref();
            let sent = checks::controllers::Sent {
                release: self.upgraded.as_deref().unwrap_or(&self.plan.timings).apiserver.release,
                now,
                from,
                conn,
                request,
                has_stood_down: recorder.has_stood_down(from),
                cache: manager.and_then(Manager::cache),
                truth: self.observer.truth(),
            };
            self.checks.controllers.requested(&sent, &mut recorder.violations);
        } else if let (Address::Outside, Message::ApiRequest(request)) = (from, message) {
            self.checks.controllers.requested_outside(&request.verb);
        } else if let (Address::Autoscaler, Message::ApiRequest(request)) = (from, message) {
            self.check_request(now, &request.verb, recorder);
        }
    }

    fn step_done(&mut self, address: Address, recorder: &mut Recorder) {
        // Skip a member that is about to get a new disk: its current state belongs to the old
        // cluster.
        if let Address::Etcd(number) = address
            && !self.provisioned.contains(&number)
            && let Some(member) = slot(&mut self.etcd, number.0)
        {
            self.checks.members.step_done(number, member, &mut recorder.violations);
        }
        if let Address::Manager(replica) = address
            && let Some(manager) = slot(&mut self.managers, replica.0)
        {
            recorder
                .violations
                .extend(manager.take_violations().iter().map(|of_controller| breach!("{of_controller}")));
        }
    }

    fn check_full(&mut self, history: &StoreHistory, recorder: &mut Recorder) {
        let violations = &mut recorder.violations;
        Checks::stores(&self.etcd_members(), violations);
        let mut check = |address, informers: &_| checks::caches::informers(address, informers, history, violations);
        for (number, manager) in self.managers.iter().enumerate() {
            if let Some(informers) = manager.as_deref().and_then(Manager::informers) {
                check(Address::Manager(Replica(number as u16 + 1)), &informers);
            }
        }
        for (number, scheduler) in self.schedulers.iter().enumerate() {
            if let Some(scheduler) = scheduler {
                check(Address::Scheduler(Replica(number as u16 + 1)), &scheduler.informers());
            }
        }
        if let Some(autoscaler) = &self.autoscaler {
            check(Address::Autoscaler, &autoscaler.informers());
        }
        if let Some(proxy) = &self.proxy {
            check(Address::Proxy, &proxy.informers());
        }
        for kubelet in self.kubelets.iter().flatten() {
            check(Address::Kubelet(kubelet.id()), &kubelet.informers());
        }
        for (kubelet, node) in self.kubelets.iter().zip(self.cloud.table.nodes()) {
            if let Some(kubelet) = kubelet {
                let address = Address::Kubelet(kubelet.id());
                checks::caches::admitted(address, kubelet.admitted(), &node.shape.allocatable, violations);
            }
        }
    }

    fn resolve(&self, fault: &FaultPlan) -> FaultPlan {
        let mut resolved = fault.resolved(&self.plan, self);
        self.cloud.resolve(&mut resolved);
        resolved
    }

    fn on_machines(&self, machines: &[MachineId]) -> Vec<Address> {
        let inside = self.places(MachineId(u32::MAX)).into_iter();
        inside.filter(|(_, machine)| machines.contains(machine)).map(|(address, _)| address).collect()
    }
}

impl Cluster {
    fn manager_leader(&self) -> Option<Address> {
        let leads =
            self.managers.iter().position(|manager| manager.as_ref().is_some_and(|manager| manager.is_leading()));
        leads.map(|index| Address::Manager(Replica(index as u16 + 1)))
    }

    fn scheduler_leader(&self) -> Option<Address> {
        let leads = self.schedulers.iter().position(|one| one.as_ref().is_some_and(|scheduler| scheduler.is_leading()));
        leads.map(|index| Address::Scheduler(Replica(index as u16 + 1)))
    }
}
