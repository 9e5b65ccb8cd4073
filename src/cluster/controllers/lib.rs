//! The controller manager and its controllers.
//!
//! A controller is one file in this module and one line in [`registry`]. It is level-triggered: it
//! reads the cache and requests the changes that are missing. The [`manager`] does the rest. It
//! owns the API session with its informers, the work queues, the back-off, the workers, the
//! clients' rate limits and the leader election.
//!
//! A sync is a pure function of the cache, the item and the time. Some syncs must wait for answers
//! of the API server, for example between the batches of a slow start, after a live read, or
//! between two writes. They return [`SyncResult::Await`] and continue in [`Controller::resume`].
//! Until then the item counts as being processed, as if it blocked a worker.
//!
//! The scheduler and the kubelet are separate processes with their own modules. The actions of
//! kubectl are in `operator`.

pub mod adapter;
pub mod autoscaler;
pub mod cron_job;
mod custom_scale;
pub mod daemonset;
pub mod deployment;
pub mod disruption;
pub mod endpoint_slice;
mod endpoints;
pub mod expectations;
pub mod garbage_collector;
pub mod history;
pub mod job;
mod job_set;
mod kueue;
mod leader_worker_set;
mod load_balancer;
pub mod manager;
pub mod namespace;
pub mod node_lifecycle;
pub mod ownership;
mod pod_events;
pub mod pod_gc;
mod recount;
mod rehearsal;
pub mod replicaset;
pub mod resource_quota;
mod role_aggregation;
mod root_ca;
mod service_account;
pub mod statefulset;
pub mod taint_eviction;
pub mod ttl_after_finished;
pub mod volumes;

#[cfg(test)]
mod testing;

use std::fmt::Debug;
use std::hash::Hash;
use std::sync::Arc;

use adapter::{Adapter, ErasedController};
use autoscaler::metrics::MetricSources;
use clustersim_base::planted::Planted;
use clustersim_base::random::Seed;
use clustersim_base::{Cause, Duration, KubernetesVersion, Name, Stream, Time};
use clustersim_kueue::jobs::Installation;
use clustersim_objects::{Edition, Key, Kind, Node, Object, Pod, ServedKinds, Stored};
use clustersim_protocol::client::{Cache, Change, LeaderTimings, Reply};
use clustersim_protocol::wire::api::{Reason, Verb};
use clustersim_protocol::wire::fact::{Fact, What};
use clustersim_protocol::wire::{ApiError, ObjectEvent, Work};
pub use manager::{Heartbeats, Manager};
pub use recount::Recounts;
pub use rehearsal::LostWakeUp;

/// Settings of the controller manager. The defaults are those of kube-controller-manager.
#[derive(Clone, Debug, PartialEq)]
pub struct Config {
    /// Rate limit of each controller's client, in thousandths of a request per second. Default 20
    /// per second (k/k `pkg/controller/apis/config/v1alpha1/defaults.go`).
    pub client_qps_milli: u64,
    /// Requests that each controller's client may send in a burst. Default 30.
    pub client_burst: u64,
    pub leader: LeaderTimings,
    /// How often the node lifecycle controller checks all nodes. Default 5 s.
    pub node_monitor_period: Duration,
    /// A node becomes unhealthy if its kubelet has not renewed its Lease or status for this time.
    /// Default 50 s since v1.32 (k/k PR 126287).
    pub node_monitor_grace_period: Duration,
    /// Like `node_monitor_grace_period`, but for a node that has just started. Default 60 s.
    pub node_startup_grace_period: Duration,
    /// Rate of evictions from unhealthy nodes in a healthy zone, in thousandths of a node per
    /// second. Default 0.1 per second.
    pub node_eviction_rate_milli: u64,
    /// Rate of evictions in a zone that is partially disrupted, in thousandths of a node per
    /// second. Default 0.01 per second.
    pub secondary_node_eviction_rate_milli: u64,
    /// A partially disrupted zone with at most this many nodes has no evictions. Default 50.
    pub large_cluster_size_threshold: usize,
    /// A zone is partially disrupted if at least this share of its nodes is not ready, in
    /// thousandths. Default 0.55.
    pub unhealthy_zone_threshold_per_mille: u64,
    /// How often the pod garbage collector runs. Default 20 s.
    pub pod_gc_period: Duration,
    /// The pod garbage collector deletes the oldest terminated pods if there are more than this.
    /// Default 12,500.
    pub terminated_pod_gc_threshold: usize,
    /// Number of workers of the deployment, replicaset, statefulset, endpointslice, job, cronjob,
    /// ttl-after-finished and resourcequota controllers, each. Default 5.
    pub workers: usize,
    /// Number of workers of the garbage collector. Default 20.
    pub gc_workers: usize,
    /// The kinds that the API server serves. A controller runs if it can watch all its kinds.
    /// kube-controller-manager has no such setting.
    pub kinds: ServedKinds,
    /// The [`names`] of the controllers that don't run. Default: none.
    pub without: Vec<Name>,
    pub version: KubernetesVersion,
    /// The time of the dump, if the cluster is imported. The tolerations of earlier taints have
    /// been running since these were added.
    pub imported_at: Option<Time>,
    /// Where the metrics of autoscalers come from. Default: there are none.
    pub metrics: Arc<MetricSources>,
    /// Time that a driver takes to create a volume. Default 3 s. This and the next three defaults
    /// are round figures for what clouds take.
    pub volume_provision_time: Duration,
    /// Time that a driver takes to delete a volume. Default 1 s.
    pub volume_delete_time: Duration,
    /// Time that a driver takes to attach a volume to a node. Default 3 s.
    pub volume_attach_time: Duration,
    /// Time that a driver takes to detach a volume from a node. Default 3 s.
    pub volume_detach_time: Duration,
    /// Set if the cluster has Kueue.
    pub kueue: Option<Arc<Installation>>,
    /// A bug, for tests of the checks.
    pub planted: Planted,
}

impl Default for Config {
    fn default() -> Config {
        Config {
            client_qps_milli: 20_000,
            client_burst: 30,
            leader: LeaderTimings::default(),
            node_monitor_period: Duration::from_secs(5),
            node_monitor_grace_period: Duration::from_secs(50),
            node_startup_grace_period: Duration::from_secs(60),
            node_eviction_rate_milli: 100,
            secondary_node_eviction_rate_milli: 10,
            large_cluster_size_threshold: 50,
            unhealthy_zone_threshold_per_mille: 550,
            pod_gc_period: Duration::from_secs(20),
            terminated_pod_gc_threshold: 12_500,
            workers: 5,
            gc_workers: 20,
            kinds: ServedKinds::default(),
            without: Vec::new(),
            version: KubernetesVersion::default(),
            imported_at: None,
            metrics: Arc::default(),
            volume_provision_time: Duration::from_secs(3),
            volume_delete_time: Duration::from_secs(1),
            volume_attach_time: Duration::from_secs(3),
            volume_detach_time: Duration::from_secs(3),
            kueue: None,
            planted: Planted::default(),
        }
    }
}

/// The controllers of a cluster, one line each. They start and receive changes in this order. Their
/// random draws depend on `seed`.
fn registry(config: &Config, seed: Seed) -> Vec<Box<dyn ErasedController>> {
    let shared = Arc::new(config.clone());
    let mut all = vec![
        Adapter::boxed(deployment::DeploymentController::new(config.workers)),
        Adapter::boxed(replicaset::ReplicaSetController::new(config.workers, config.version)),
        Adapter::boxed(statefulset::StatefulSetController::new(config.workers, config.version)),
        Adapter::boxed(daemonset::DaemonSetController::new(config.kinds.is_open())),
        Adapter::boxed(endpoint_slice::EndpointSliceController::new(config.workers)),
        Adapter::boxed(node_lifecycle::NodeLifecycleController::new(shared, seed.stream("eviction loop"))),
        Adapter::boxed(node_lifecycle::NodeTaintController::default()),
        Adapter::boxed(taint_eviction::TaintEvictionController::new(config.imported_at)),
        Adapter::boxed(pod_gc::PodGarbageCollector::new(config.pod_gc_period, config.terminated_pod_gc_threshold)),
        Adapter::boxed(disruption::DisruptionController::new(&config.kinds)),
        Adapter::boxed(garbage_collector::GarbageCollector::new(config.gc_workers, config.kinds.clone())),
    ];
    all.extend(volumes::registry(config));
    all.push(Adapter::boxed(job::JobController::new(config.workers, config.version)));
    all.push(Adapter::boxed(cron_job::CronJobController::new(config.workers)));
    all.push(Adapter::boxed(ttl_after_finished::TtlAfterFinishedController::new(config.workers)));
    all.push(Adapter::boxed(replicaset::ReplicaSetController::for_replication_controllers(config.workers)));
    all.push(Adapter::boxed(autoscaler::AutoscalerController::new(config.metrics.clone(), config.version)));
    all.push(Adapter::boxed(namespace::NamespaceController::new(&config.kinds)));
    all.push(Adapter::boxed(resource_quota::ResourceQuotaController::new(config.workers, &config.kinds)));
    if config.kinds.is_open() {
        all.push(Adapter::boxed(service_account::ServiceAccountController));
        all.push(Adapter::boxed(load_balancer::LoadBalancerController));
    }
    if config.kinds.is_open_since(Edition::Second) {
        all.push(Adapter::boxed(root_ca::RootCaPublisher));
        all.push(Adapter::boxed(endpoints::EndpointsController::default()));
        all.push(Adapter::boxed(endpoints::MirroringController));
        all.push(Adapter::boxed(volumes::Resizer::new(config.volume_provision_time)));
        all.push(Adapter::boxed(role_aggregation::RoleAggregationController));
    }
    // The real controllers of these kinds may connect to an open cluster.
    if let Some(kind) = config.kinds.iter().find(|kind| kind.is_job_set() && !config.kinds.is_open()) {
        all.push(Adapter::boxed(job_set::JobSetController::new(*kind)));
    }
    if let Some(kind) = config.kinds.iter().find(|kind| kind.is_leader_worker_set() && !config.kinds.is_open()) {
        all.push(Adapter::boxed(leader_worker_set::LeaderWorkerSetController::new(*kind)));
    }
    if let Some(installation) = &config.kueue {
        all.push(Adapter::boxed(kueue::KueueController::new(installation.clone(), &config.kinds)));
    }
    all.retain(|controller| controller.watches().iter().all(|kind| config.kinds.contains(kind)));
    all.retain(|controller| config.without.iter().all(|name| name != controller.name()));
    all.iter_mut().for_each(|controller| controller.plant(config.planted));
    all
}

/// The names of the controllers that run.
pub fn names(config: &Config) -> Vec<&'static str> {
    registry(config, Seed(0)).iter().map(|controller| controller.name()).collect()
}

/// The steady states of all controllers that have one.
pub fn steady_states(config: &Config) -> Vec<SteadyState> {
    // A steady state does not depend on random draws.
    registry(config, Seed(0)).iter().filter_map(|controller| controller.steady_state()).collect()
}

/// How a controller leaves a workload and its dependents when it has nothing more to do. Clusters
/// with `"initial": "running"` begin in this state.
#[derive(Clone, Copy)]
pub struct SteadyState {
    /// The kind of the workload.
    pub kind: Kind,
    /// The objects that the controller creates for a new workload in a cluster with these nodes:
    /// pods, workloads of another kind, claims and others.
    pub dependents: fn(&Stored, &[Node]) -> Vec<Object>,
    /// The workload with the status that the controller writes when these dependents exist.
    pub finished: fn(&Stored, &Dependents, Time) -> Object,
}

/// The objects that a controller has created for a workload, in order of creation.
pub struct Dependents<'a> {
    pub pods: &'a [(&'a Key, &'a Pod)],
    pub workloads: &'a [Stored],
}

/// An entry of a work queue. For most controllers it is the key of an object.
pub trait WorkItem: Clone + Ord + Hash + Debug {
    /// The object that a sync of this item is about, if there is one. The sync does not resume if
    /// another object has taken its name.
    fn object(&self) -> Option<&Key>;
}

impl WorkItem for Key {
    fn object(&self) -> Option<&Key> {
        Some(self)
    }
}

/// A controller.
pub trait Controller: Clone {
    type Item: WorkItem;
    /// The state that a sync keeps while it waits for answers.
    type Progress: Clone;

    /// For controllers of workloads.
    const STEADY_STATE: Option<SteadyState> = None;

    /// Whether the controller gets the heartbeats of nodes: changes of Leases and Nodes in which
    /// only the times are new. It must then implement `heartbeats_changed`.
    const JUDGES_HEARTBEATS: bool = false;

    /// Whether the controller also gets the changes of the kinds that definitions add at run time.
    /// It must then watch the definitions.
    const WATCHES_DEFINED_KINDS: bool = false;

    /// Factors for the manager's rate limit and burst, which give those of this controller's
    /// client.
    const RATE_FACTORS: (u64, u64) = (1, 1);

    /// The longest back-off of an item that fails again and again.
    const LONGEST_BACK_OFF: Duration = clustersim_protocol::client::LONGEST_BACK_OFF;

    /// The name that upstream uses in client names and docs, for example `replicaset-controller`.
    fn name(&self) -> &'static str;

    /// The client whose rate limit applies to the requests. Controllers that share a client
    /// upstream return the same name.
    fn client(&self) -> &'static str {
        self.name()
    }

    /// The component that Event objects name as their source. Upstream sets it where it creates the
    /// controller's event recorder.
    fn event_source(&self) -> &'static str {
        self.name()
    }

    /// Number of items that are processed at the same time.
    fn workers(&self) -> usize {
        1
    }

    /// The kinds whose changes the controller receives. The controller runs only in clusters that
    /// serve all of them.
    fn watches(&self) -> &[Kind];

    /// Called once after the manager has become leader and the cache is complete. Periodic loops
    /// start here.
    fn start(&mut self, _now: Time, _cache: &Cache, _items: &mut Items<Self::Item>) {}

    /// Adds the items that must be processed because of a change. The cache already contains the
    /// change. In the first list, every object arrives as a change without an old version. An
    /// object that another one of its name has replaced arrives as a deletion and a creation.
    fn items_for(&mut self, now: Time, change: &Change, cache: &Cache, items: &mut Items<Self::Item>);

    /// Takes the place of `items_for` for the renewals of a node's Lease while they sleep. The
    /// cache keeps the old `renewTime`.
    fn heartbeats_changed(&mut self, _now: Time, _node: &Name, _heartbeats: Heartbeats) {}

    /// Whether it is right that the item is not queued although a sync would write: a periodic
    /// pass will find it, or nothing wakes upstream's controller either. Otherwise that is a
    /// [lost wake-up](LostWakeUp).
    fn may_leave(&self, _now: Time, _item: &Self::Item, _cache: &Cache) -> bool {
        false
    }

    /// Processes an item from the beginning.
    fn reconcile(
        &mut self,
        now: Time,
        item: &Self::Item,
        cache: &Cache,
        out: &mut Requests<Self::Item>,
    ) -> SyncResult<Self::Progress>;

    /// Continues a sync after all requests since the last [`SyncResult::Await`] have been answered.
    /// By default the sync ends, and is retried if a request has failed.
    fn resume(
        &mut self,
        _now: Time,
        _item: &Self::Item,
        _progress: Self::Progress,
        answers: &Answers,
        _cache: &Cache,
        _out: &mut Requests<Self::Item>,
    ) -> SyncResult<Self::Progress> {
        answers.last()
    }
}

/// The result of a sync, or of one step of it.
#[derive(Debug, PartialEq)]
pub enum SyncResult<P> {
    /// The item is done. Its back-off is reset.
    Done,
    /// The item failed. It is queued again with back-off.
    Retry,
    /// The sync waits for the answers to its requests and for its `work`. Then it continues in
    /// [`Controller::resume`].
    Await(P),
}

/// Items to put into the work queue, each with a delay and a cause.
#[derive(Clone)]
pub struct Items<I> {
    /// (item, delay, cause). `None`: the cause of the change or of the sync that adds the item.
    pub due: Vec<(I, Duration, Option<Cause>)>,
    /// For [`Items::add_loop`]. `None` if loops begin at once.
    phases: Option<Stream>,
}

impl<I> Default for Items<I> {
    fn default() -> Items<I> {
        Items { due: Vec::new(), phases: None }
    }
}

impl<I> Items<I> {
    /// Queues an item now. Its cause is the current change.
    pub fn add(&mut self, item: I) {
        self.due.push((item, Duration::ZERO, None));
    }

    /// Queues an item after `delay`. Its cause is the current change.
    pub fn add_after(&mut self, item: I, delay: Duration) {
        self.due.push((item, delay, None));
    }

    /// Queues the first turn of a periodic loop. It comes at once, as upstream. Only the first
    /// leader of a run has been leading for a while, so its loops are somewhere in their periods.
    pub fn add_loop(&mut self, item: I, period: Duration) {
        let phase = |phases: &mut Stream| phases.duration_between(Duration::ZERO, period);
        let delay = self.phases.as_mut().map_or(Duration::ZERO, phase);
        self.add_after(item, delay);
    }

    /// Queues an item after `delay`, with another cause than the current change.
    pub fn add_because(&mut self, item: I, delay: Duration, cause: Cause) {
        self.due.push((item, delay, Some(cause)));
    }
}

/// A request or a fact of a sync. [`Requests`] explains which cause applies if it is `None`.
#[derive(Debug)]
pub enum SyncAction {
    Request(Verb, Option<Cause>),
    Record(Fact, Option<Cause>),
}

/// The requests and facts of one step of a sync. Requests are sent in order through the
/// controller's client, without waiting for each other's answers.
///
/// A request or fact without its own cause gets the last fact of this step as its cause, or else
/// the item's cause.
pub struct Requests<I> {
    pub asks: Vec<SyncAction>,
    /// See [`Requests::event`].
    pub events: Vec<ObjectEvent>,
    sent: usize,
    /// Work for the manager's machine. See [`Requests::work`].
    pub work: Option<Work>,
    /// Items that the sync puts into the queue.
    pub items: Items<I>,
    /// See [`Requests::repeat`].
    idle_loop: Option<(I, Duration)>,
    /// Whether the run is a long one, in which idle loops rest.
    pub may_loops_rest: bool,
    pub recounts: Recounts,
    /// A bug, for tests of the checks.
    pub planted: Planted,
}

impl<I> Default for Requests<I> {
    fn default() -> Requests<I> {
        Requests {
            asks: Vec::new(),
            events: Vec::new(),
            sent: 0,
            work: None,
            items: Items::default(),
            idle_loop: None,
            may_loops_rest: false,
            recounts: Recounts::default(),
            planted: Planted::default(),
        }
    }
}

impl<I> Requests<I> {
    /// Sends a request. Returns its index in [`Answers`].
    pub fn send(&mut self, verb: Verb) -> usize {
        self.push(verb, None)
    }

    /// Sends a request with another cause than the item's. Returns its index in [`Answers`].
    pub fn send_because(&mut self, verb: Verb, cause: Cause) -> usize {
        self.push(verb, Some(cause))
    }

    fn push(&mut self, verb: Verb, cause: Option<Cause>) -> usize {
        self.asks.push(SyncAction::Request(verb, cause));
        self.sent += 1;
        self.sent - 1
    }

    /// The number of requests in this step.
    pub fn sent(&self) -> usize {
        self.sent
    }

    /// Records a fact. It becomes the cause of the later requests and facts of this step that have
    /// no cause of their own.
    pub fn record(&mut self, fact: Fact) {
        self.asks.push(SyncAction::Record(fact, None));
    }

    /// Records a fact with another cause than the item's.
    pub fn record_because(&mut self, fact: Fact, cause: Cause) {
        self.asks.push(SyncAction::Record(fact, Some(cause)));
    }

    /// Reports an event about an object, for `kubectl get events` and `kubectl describe`. Its
    /// source is [`Controller::event_source`]. This has no effect on the run.
    pub fn event(&mut self, event: ObjectEvent) {
        self.events.push(event);
    }

    /// Uses time on the manager's machine. The sync continues only after this work is done. At most
    /// one per step.
    pub fn work(&mut self, work: Work) {
        self.work = Some(work);
    }

    /// Queues this item or another one after `delay`.
    pub fn enqueue_after(&mut self, item: I, delay: Duration) {
        self.items.add_after(item, delay);
    }

    /// Queues the next turn of a periodic loop. `is_idle` promises that no turn does anything until
    /// an object of a watched kind changes. A long run then leaves those turns out.
    pub fn repeat(&mut self, item: I, period: Duration, is_idle: bool) {
        if is_idle {
            self.idle_loop = Some((item, period));
        } else {
            self.enqueue_after(item, period);
        }
    }
}

/// The answers to the requests of one step, by the index that [`Requests::send`] returned.
pub struct Answers {
    pub results: Vec<Result<Reply, ApiError>>,
}

impl Answers {
    pub fn get(&self, number: usize) -> &Result<Reply, ApiError> {
        &self.results[number]
    }

    /// The object in the answer, if the request succeeded and returned one.
    pub fn object(&self, number: usize) -> Option<&Stored> {
        match self.get(number) {
            Ok(Reply::Object(stored)) => Some(stored),
            _ => None,
        }
    }

    /// Whether the request failed for this reason.
    pub fn failed_with(&self, number: usize, reason: Reason) -> bool {
        self.get(number).as_ref().is_err_and(|error| error.reason == reason)
    }

    pub fn all_ok(&self) -> bool {
        self.results.iter().all(Result::is_ok)
    }

    /// Whether each request succeeded or failed for one of these reasons.
    pub fn all_ok_or(&self, accepted: &[Reason]) -> bool {
        self.results.iter().all(|result| result.as_ref().err().is_none_or(|error| accepted.contains(&error.reason)))
    }

    /// Whether each request succeeded or failed because its object does not exist.
    pub fn all_ok_or_gone(&self) -> bool {
        self.all_ok_or(&[Reason::NotFound])
    }

    /// Like [`Answers::last`], for a sync that creates objects: their namespace may be going away.
    pub fn last_in_namespace<P>(&self) -> SyncResult<P> {
        if self.all_ok_or(&[Reason::NotFound, Reason::NamespaceTerminating]) {
            SyncResult::Done
        } else {
            SyncResult::Retry
        }
    }

    /// The result of a sync that ends with these answers.
    pub fn last<P>(&self) -> SyncResult<P> {
        if self.all_ok_or_gone() { SyncResult::Done } else { SyncResult::Retry }
    }

    /// The result of a sync that leaves its work to the next one, which its writes will queue. A
    /// write to an object that is gone queues nothing.
    pub fn hand_over<P>(&self) -> SyncResult<P> {
        if self.all_ok() && !self.results.is_empty() { SyncResult::Done } else { SyncResult::Retry }
    }
}

/// A fact about a decision that a controller made.
pub fn decided(subject: clustersim_protocol::wire::fact::Subject, text: impl Into<Name>) -> Fact {
    Fact::new(subject, What::decided(text))
}

#[cfg(test)]
mod accounts {
    use clustersim_objects::{Edition, ServedKinds};
    use clustersim_protocol::wire::user::ControllerAccount;

    use super::*;

    #[test]
    fn each_controller_has_an_account() {
        let config = Config {
            kinds: ServedKinds::open(std::iter::empty(), Edition::default(), Default::default()),
            ..Config::default()
        };
        for controller in registry(&config, Seed(0)) {
            assert!(ControllerAccount::of_client(controller.client()).is_some(), "{}", controller.client());
        }
    }
}
