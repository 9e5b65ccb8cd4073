//! The plan of a run: a checked scenario in which all names are resolved and all defaults are
//! filled in. `scenario` creates it, and later stages only read it.

pub(crate) mod calls;
mod capacity;
mod client_trouble;
pub(crate) mod faults;
#[doc(hidden)]
pub mod hindsight;
mod impact;
#[doc(hidden)]
pub mod imported;
#[doc(hidden)]
pub mod memory;
pub(crate) mod metrics;
pub(crate) mod node_needs;
#[doc(hidden)]
pub mod profile;
pub mod reach;
#[doc(hidden)]
pub mod record_condition;
pub(crate) mod served;
#[doc(hidden)]
pub mod symptom;
mod way;

use std::collections::BTreeMap;
use std::sync::Arc;

use clustersim_base::KubernetesVersion;
use clustersim_base::random::Seed;
use clustersim_base::{Duration, Name, Time};
pub use clustersim_clients::operator::{APPLY_WORKLOAD, Action, Drain, Step, etcdctl};
pub use clustersim_clients::pod_client::ApiUse;
use clustersim_clients::proxy;
pub use clustersim_clients::traffic::Retries;
pub use clustersim_clients::traffic::etcd::{Mix, Pace};
use clustersim_containers::docker::results::Claim;
pub use clustersim_controllers::autoscaler::metrics::NamedSource;
use clustersim_objects::{Key, Object, Phase, RolloutState, ServedKinds};
use clustersim_protocol::wire::{Address, MachineId, Member, NodeId, Replica, Server};
pub use clustersim_scheduler::study::Study;

pub use super::cloud::plan::*;
pub use super::plan::calls::*;
pub use super::plan::client_trouble::*;
pub use super::plan::faults::*;
#[doc(hidden)]
pub use super::plan::impact::Impact;
use super::plan::imported::Imported;
pub use super::plan::node_needs::{PodNetwork, Starvation, SystemPart};
pub use super::plan::served::{OutsideInput, Served, Touch};
pub use super::plan::way::{Balancer, Dns, Networking, Url};
pub use super::record::service_level::quantile_name;
pub use crate::docker::DockerPlan;
pub use crate::models::container_engine::RuntimeTimes as Runtime;
use crate::models::disk::{StallPattern, Stalls};
use crate::models::distribution::Distribution;
pub use crate::models::images::ImageCatalog as Images;
pub use crate::models::network::{Network, Unreliable};
pub use crate::models::server::Serving;
pub use crate::models::workload::{Behaviour, Failures, behaviour_of};

/// Everything that defines a run.
#[derive(Clone, Debug)]
pub struct Plan {
    pub name: Name,
    pub description: Name,
    pub seed: u64,
    pub start: Time,
    pub duration: Duration,
    /// If set, the run stops this long after its start, or at its end if that is earlier.
    /// Expectations that are due later are not evaluated.
    pub stop_after: Option<Duration>,
    /// Turns on [`Options::exact`](super::Options::exact) in each run of this plan.
    pub is_exact: bool,
    /// All machines, beginning with those of the control plane. A [`MachineId`] is an index into
    /// this list.
    pub machines: Vec<Machine>,
    /// The machine of each etcd member: the first entry is that of `etcd-1`. The next three lists
    /// have the same form.
    pub etcd: Vec<MachineId>,
    /// The number of initial etcd members, which are the first entries of `etcd`. Steps can add the
    /// others.
    pub etcd_initial: usize,
    pub api_servers: Vec<MachineId>,
    pub managers: Vec<MachineId>,
    pub schedulers: Vec<MachineId>,
    /// Worker nodes. A [`NodeId`] is an index into this list, or into the nodes that the cloud adds
    /// after it.
    pub nodes: Vec<NodePlan>,
    pub network: Network,
    pub heartbeats: Heartbeats,
    pub images: Images,
    pub runtime: Runtime,
    pub starts: Starts,
    /// `None`: the kernel kills a container as soon as a node has no memory left.
    pub starvation: Option<Starvation>,
    pub pod_network: PodNetwork,
    pub timings: Timings,
    /// The manifests, in the order in which they are applied.
    pub workload: Vec<Arc<Object>>,
    pub initial: Initial,
    /// The state of a real cluster at the start. The workload is applied on top of it.
    pub imported: Option<Imported>,
    /// The behaviour of containers, by the name of their workload or bare pod: `NAME` in all
    /// namespaces, or `NAMESPACE/NAME`. Others use `Behaviour::default()`.
    pub behaviours: BTreeMap<Name, Behaviour>,
    pub traffic: Vec<Traffic>,
    /// The hosts outside the cluster that pods call, each with the time that it takes to answer.
    pub external: BTreeMap<Name, Distribution>,
    pub networking: Networking,
    /// Metrics for autoscalers, by name. CPU and memory are part of the behaviours.
    pub metrics: BTreeMap<Name, NamedSource>,
    /// Clients of etcd.
    pub etcd_load: Vec<EtcdLoad>,
    pub steps: Vec<Step>,
    /// Steps that run `etcdctl`. They are numbered after those in `steps`.
    pub etcd_steps: Vec<etcdctl::Step>,
    pub faults: Vec<FaultPlan>,
    pub expectations: Vec<Expectation>,
    /// A trace whose pods the scheduler places without a cluster. If set, the plan has no machines,
    /// workload or steps.
    pub study: Option<Arc<Study>>,
    /// The pods of a trace with times. In a whole cluster, `steps` apply them.
    #[doc(hidden)]
    pub trace: Option<Arc<clustersim_scheduler::trace::TracePods>>,
    /// Set if the run ends with the last pod of `trace`: a guess of how long that takes. `duration`
    /// is then only a limit.
    #[doc(hidden)]
    pub expected_length: Option<Duration>,
    #[doc(hidden)]
    pub external_policy: Option<super::external_policy::ExternalPolicy>,
    /// If set, the scheduler alone places the pods of the trace, with these delays.
    pub scheduler_alone: Option<clustersim_scheduler::study::timed::FixedDelays>,
    /// A Docker host instead of a cluster. If set, the plan has no machines, workload or steps.
    pub docker: Option<Arc<DockerPlan>>,
    /// If set, the API is open to outside clients.
    pub served: Option<Served>,
    /// If set, machines have prices, and autoscalers can order more than `nodes`.
    pub cloud: Option<Arc<CloudPlan>>,
    #[doc(hidden)]
    pub unknowns: Unknowns,
}

/// The parts of the input that a run can't represent. They change no event. Each record names them.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Unknowns {
    /// Sentences about the workloads that are not simulated.
    pub unsimulated: Vec<Name>,
    /// The workloads whose pods are admitted or placed by something that is not simulated.
    pub undecided: Vec<clustersim_objects::Key>,
    /// Sentences about the settings of node autoscalers that a dump does not show.
    pub assumptions: Vec<Name>,
}

/// A machine: cores, a disk, and a position in the network.
#[derive(Clone, Debug, PartialEq)]
pub struct Machine {
    pub name: Name,
    pub region: Name,
    pub zone: Name,
    pub rack: Name,
    pub cores: u32,
    /// The latency of one fsync. Concurrent requests are queued.
    pub fsync: Distribution,
    /// The pattern of the disk's temporary stalls. `None` if it never stalls.
    pub stalls: Option<StallPattern>,
    /// The bandwidth of the network interface, in bytes per second.
    pub bandwidth: u64,
}

impl Machine {
    /// The stalls of its disk in a run. They don't depend on what happens in it.
    pub fn disk_stalls(&self, start: Time, seed: Seed) -> Option<Stalls> {
        Some(Stalls::new(self.stalls.clone()?, start, seed.stream(&format!("disk stalls {}", self.name))))
    }
}

/// Whether the heartbeats of nodes take the time of others. Heartbeats are renewals of node Leases,
/// and node statuses in which only the times are new.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Heartbeats {
    /// Nothing ever waits for a heartbeat. It leaves its node at the next turn
    /// (`engine/run/gate.rs`), and messages and disk syncs that carry nothing else take no time,
    /// except on a slow link. Another Lease duration therefore changes nothing in a run but
    /// revisions. Kubelets don't renew their watches.
    #[default]
    Light,
    /// Heartbeats use links, disks and random draws as all other writes do. Followers still forward
    /// them at once, and Raft's limits on messages don't count them.
    Heavy,
}

/// When processes start. By default, all of them start at the beginning of the run, and restart
/// immediately after a fault.
#[derive(Clone, Debug, PartialEq)]
pub struct Starts {
    /// Each process first starts at its own random instant within this time after the start of the
    /// run.
    pub within: Duration,
    /// How long a restart of a process takes.
    pub again: Distribution,
}

impl Default for Starts {
    fn default() -> Starts {
        Starts { within: Duration::ZERO, again: Distribution::Constant(Duration::ZERO) }
    }
}

impl Starts {
    /// The value of `within` for real runs, and for simulated runs that are compared with them.
    ///
    /// The periodic tasks of real machines are not in phase, and the phase matters: a kill just
    /// before a heartbeat is noticed one heartbeat interval (100 ms) earlier than one just after
    /// it. Within one second, all phases of the shorter intervals are equally likely. A simulated
    /// and a real run with the same seed have the same phases.
    pub const APART: Duration = Duration::from_secs(1);
}

/// What a plan simulates: a view of its optional fields, of which at most one is set.
pub enum PlanKind<'p> {
    Cluster,
    /// The scheduler of a cluster in time, without the other components.
    SchedulerAlone(clustersim_scheduler::study::timed::FixedDelays),
    /// The decisions of the scheduler, without time.
    Study(&'p Study),
    Docker(&'p DockerPlan),
}

impl Plan {
    /// The release of Kubernetes with which the cluster starts.
    pub fn release(&self) -> KubernetesVersion {
        self.timings.kubelet.version
    }

    /// Whether a journal or saved decisions need the times of a run in which nothing sleeps.
    pub fn must_stay_awake(&self) -> bool {
        let timing = self.external_policy.as_ref().map(|policy| policy.timing());
        self.served.is_some() || timing == Some(super::external_policy::Timing::Awake)
    }

    pub fn kind(&self) -> PlanKind<'_> {
        if let Some(study) = &self.study {
            PlanKind::Study(study)
        } else if let Some(hosts) = &self.docker
            && self.etcd.is_empty()
        {
            PlanKind::Docker(hosts)
        } else {
            self.scheduler_alone.map_or(PlanKind::Cluster, PlanKind::SchedulerAlone)
        }
    }

    /// When a process starts for the first time. Clients start at the beginning of the run, and so
    /// do all processes of a cluster that is initially running.
    pub fn begins(&self, process: Address) -> Time {
        let is_client = matches!(
            process,
            Address::Operator | Address::Traffic(_) | Address::EtcdClient(_) | Address::Etcdctl | Address::Outside
        );
        let is_running = self.initial == Initial::Running || self.imported.is_some();
        if is_client || is_running || self.starts.within == Duration::ZERO {
            return self.start;
        }
        self.start
            + Seed(self.seed)
                .stream(&format!("first start of {process}"))
                .duration_between(Duration::ZERO, self.starts.within)
    }

    /// All manifests: imported objects, those of the workload and those that steps apply.
    pub fn manifests(&self) -> impl Iterator<Item = &Object> {
        let applied = self.steps.iter().filter_map(|step| match &step.action {
            Action::Apply(objects) => Some(objects),
            _ => None,
        });
        let imported = self.imported.iter().flat_map(|imported| &imported.objects);
        imported.chain(&self.workload).chain(applied.flatten()).map(|object| &**object)
    }

    /// An empty plan: no cluster, and a duration of zero.
    pub fn nothing(name: Name, description: Name, seed: u64, start: Time) -> Plan {
        Plan {
            name,
            description,
            seed,
            start,
            duration: Duration::ZERO,
            stop_after: None,
            is_exact: false,
            machines: Vec::new(),
            etcd: Vec::new(),
            etcd_initial: 0,
            api_servers: Vec::new(),
            managers: Vec::new(),
            schedulers: Vec::new(),
            nodes: Vec::new(),
            network: Network::default(),
            heartbeats: Heartbeats::default(),
            images: Images::default(),
            runtime: Runtime::default(),
            starts: Starts::default(),
            starvation: None,
            pod_network: PodNetwork::default(),
            timings: Timings::default(),
            workload: Vec::new(),
            initial: Initial::Empty,
            imported: None,
            behaviours: BTreeMap::new(),
            traffic: Vec::new(),
            external: BTreeMap::new(),
            networking: Networking::default(),
            metrics: BTreeMap::new(),
            etcd_load: Vec::new(),
            steps: Vec::new(),
            etcd_steps: Vec::new(),
            faults: Vec::new(),
            expectations: Vec::new(),
            trace: None,
            expected_length: None,
            external_policy: None,
            scheduler_alone: None,
            study: None,
            docker: None,
            served: None,
            cloud: None,
            unknowns: Unknowns::default(),
        }
    }

    /// Whether the cluster consists of etcd without Kubernetes.
    pub fn is_etcd_only(&self) -> bool {
        self.api_servers.is_empty()
    }

    /// Whether a node autoscaler is simulated that has something to scale.
    pub fn is_autoscaled(&self) -> bool {
        let mut groups = self.cloud.iter().flat_map(|cloud| &cloud.autoscalers.groups);
        self.has_karpenter() || groups.any(|config| !config.groups.is_empty())
    }

    pub fn has_karpenter(&self) -> bool {
        self.cloud.as_ref().is_some_and(|cloud| cloud.autoscalers.pools.is_some())
    }

    /// The nodes that exist at the start.
    pub fn first_nodes(&self) -> impl Iterator<Item = &NodePlan> {
        self.nodes.iter().filter(|node| !node.joins_later)
    }

    /// The initial etcd members.
    pub fn first_members(&self) -> Vec<Member> {
        (1..=self.etcd_initial as u16).map(Member).collect()
    }

    /// The machine on which a component of the cluster runs. `None` for clients, and for the
    /// addresses of services and pods.
    pub fn machine_of(&self, component: Address) -> Option<MachineId> {
        let numbered = |machines: &[MachineId], number: u16| machines.get(usize::from(number).checked_sub(1)?).copied();
        match component {
            Address::Etcd(Member(number)) => numbered(&self.etcd, number),
            Address::Api(Server(number)) => numbered(&self.api_servers, number),
            Address::Manager(Replica(number)) => numbered(&self.managers, number),
            Address::Scheduler(Replica(number)) => numbered(&self.schedulers, number),
            Address::Kubelet(NodeId(number)) => self.nodes.get(number as usize).map(|node| node.machine),
            Address::Operator
            | Address::Proxy
            | Address::Traffic(_)
            | Address::EtcdClient(_)
            | Address::Etcdctl
            | Address::Outside
            | Address::Autoscaler
            | Address::ApiBalancer
            | Address::ApiClient(_)
            | Address::Service(_)
            | Address::Pod(_) => None,
        }
    }

    /// The length of the run.
    pub fn length(&self) -> Duration {
        let end = self.served.as_ref().and_then(|served| served.end);
        let whole = end.map_or(self.duration, |end| end.since(self.start));
        self.stop_after.map_or(whole, |stop| stop.min(whole))
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct NodePlan {
    pub machine: MachineId,
    pub shape: clustersim_kubelet::NodeShape,
    /// The name of the node's group in the scenario.
    pub group: Name,
    /// Whether the node's machine is off until a step or an autoscaler orders it.
    pub joins_later: bool,
}

/// The settings of all components.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Timings {
    pub etcd: clustersim_etcd::Config,
    pub apiserver: clustersim_apiserver::Config,
    pub controllers: clustersim_controllers::Config,
    pub scheduler: clustersim_scheduler::Config,
    pub kubelet: clustersim_kubelet::Config,
    pub proxy: proxy::Config,
}

impl Timings {
    /// Sets the release of every component.
    pub fn set_release(&mut self, release: KubernetesVersion) {
        self.apiserver.release = release;
        Arc::make_mut(&mut self.apiserver.admission).release = release;
        self.controllers.version = release;
        self.scheduler.version = release;
        self.kubelet.version = release;
    }

    /// Sets the kinds that the API server serves, for every component that watches them.
    pub fn set_kinds(&mut self, kinds: ServedKinds) {
        self.scheduler.kinds = kinds.clone();
        self.controllers.kinds = kinds.clone();
        self.apiserver.kinds = kinds;
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Initial {
    /// The cluster starts without a workload. The manifests are applied at the start.
    #[default]
    Empty,
    /// At the start, all workloads are already bound to nodes and ready. Their creation is not
    /// simulated.
    Running,
}

/// Load on a service.
#[derive(Clone, Debug, PartialEq)]
pub struct Traffic {
    /// The Service's key.
    pub service: Key,
    /// The port of the Service. `None`: its main one.
    pub port: Option<u16>,
    /// Set if the requests follow an Ingress or HTTPRoute.
    pub url: Option<Url>,
    /// Requests per second, in thousandths. For `users`, the rate at which they would send requests
    /// if no request had to wait. With a `curve`, its highest rate.
    pub rate_milli: u64,
    /// Rates in order of time, each of which holds until the next one. Empty if the rate is
    /// constant.
    pub curve: Vec<(Time, u64)>,
    /// The rises and falls that the steps of `curve` follow, in order of time.
    pub ramps: Vec<clustersim_protocol::wire::reasons::Ramp>,
    pub timeout: Duration,
    /// When the load begins, and when it ends.
    pub start: Time,
    pub end: Time,
    /// The machines that send the requests. They take turns.
    pub from: Vec<MachineId>,
    /// Users who wait for each answer. `None`: requests are sent as a Poisson process, without
    /// waiting for earlier responses.
    pub users: Option<Users>,
    /// The number of connections that each machine keeps open. With 0, each request has its own.
    pub keep_alive: u32,
    pub retries: Option<Retries>,
    /// Whether the scenario says how many requests the service's pods can answer.
    pub has_capacity: bool,
    /// Whether the times of all requests are recorded.
    pub has_times: bool,
    pub outliers: Option<OutlierDetection>,
    /// Whether each request has random draws of its own, so that others can be counted without an
    /// effect on it.
    pub is_countable: bool,
}

impl Traffic {
    /// Requests at a constant rate until the end of the run, each with a connection of its own and
    /// a timeout of a second.
    pub fn new(service: Key, rate_milli: u64, start: Time, from: Vec<MachineId>) -> Traffic {
        Traffic {
            service,
            port: None,
            url: None,
            rate_milli,
            curve: Vec::new(),
            ramps: Vec::new(),
            timeout: Duration::from_secs(1),
            start,
            end: Time::NEVER,
            from,
            users: None,
            keep_alive: 0,
            retries: None,
            has_capacity: false,
            has_times: false,
            outliers: None,
            is_countable: false,
        }
    }
}

/// Users who each send a request, wait for its end, and think before the next one.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Users {
    pub count: u32,
    /// The mean time between the end of a request and the next one. It is exponentially
    /// distributed.
    pub think: Duration,
}

/// A group of etcd clients with the same settings.
#[derive(Clone, Debug, PartialEq)]
pub struct EtcdLoad {
    pub count: u32,
    pub pace: Pace,
    pub mix: Mix,
    /// The number of keys. All groups use the same keys.
    pub keys: u32,
    pub value_size: u32,
    pub timeout: Duration,
    pub start: Time,
    pub until: Time,
    pub lease: Option<Duration>,
    pub watch: bool,
    /// Whether the history of the clients' operations is kept in the record.
    pub records: bool,
    /// Whether each client knows only one member instead of all. The members are assigned in turn.
    pub one_endpoint: bool,
    /// The machines on which the clients run, assigned in turn.
    pub from: Vec<MachineId>,
}

/// A condition that a run must meet.
#[derive(Clone, Debug, PartialEq)]
pub struct Expectation {
    /// For people. By default, it is generated from the fields of the scenario.
    pub description: Name,
    /// [`Verdict::formerly`](super::record::Verdict::formerly)
    pub formerly: Name,
    pub when: When,
    pub predicate: Predicate,
}

/// When a predicate must hold. A predicate describes the state at one instant, which includes
/// totals since the start of the run.
#[derive(Clone, Debug, PartialEq)]
pub enum When {
    /// At this instant.
    By(Time),
    /// At one instant: `limit` after the fault with this number began. It does not matter whether
    /// the predicate held earlier.
    Within { fault: usize, limit: Duration },
    /// At every instant of the interval.
    Always { from: Time, until: Time },
    /// At no instant of the interval.
    Never { from: Time, until: Time },
    /// At some instant.
    Eventually,
    /// At the end of the run.
    AtEnd,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Predicate {
    /// The workload has all its replicas, and no roll-out is going on.
    Available { workload: Key },
    /// The number of a workload's pods in a state. This includes the pods of a Deployment's
    /// ReplicaSets.
    Pods { workload: Key, state: PodState, at_least: Option<u64>, at_most: Option<u64> },
    /// The number of a workload's pods in a phase that wait for a reason with this text.
    WaitingPods { workload: Key, phase: Phase, reason: Name, at_least: Option<u64>, at_most: Option<u64> },
    /// The restarts of containers in a workload's pods since the start.
    Restarts { workload: Key, at_least: Option<u64>, at_most: Option<u64> },
    /// The number of Jobs in a state since the start: the Job itself, or the runs of a CronJob.
    Jobs { workload: Key, state: JobState, at_least: Option<u64>, at_most: Option<u64> },
    /// The roll-out of the workload's current template.
    Rollout { workload: Key, state: RolloutState },
    /// The difference between the numbers of the workload's available or bound pods in the topology
    /// domains with the most and the fewest of them.
    Spread { workload: Key, topology_key: Name, max_skew: u64 },
    /// The integral of max(0, wanted - available) pods since the start, in pod-milliseconds.
    UnavailablePodMillis { workload: Key, at_most: u64 },
    /// The Ready condition of a node.
    NodeReady { node: NodeId, ready: bool },
    /// The number of changes of the etcd leader since the start, without the first election.
    EtcdLeaderChanges { at_least: Option<u64>, at_most: Option<u64> },
    /// The failed requests of a traffic source since the start, per mille of those sent.
    FailedRequestsPerMille { traffic: usize, at_least: u64, at_most: u64 },
    /// The availability and response times of the requests of these traffic sources.
    ServiceLevel { traffic: Vec<usize>, level: ServiceLevel },
    /// Whether etcd has a leader, checked once per second.
    EtcdLeader { present: bool },
    /// The etcd members according to the latest leader, checked once per second.
    EtcdMembers { voters: Vec<Member>, learners: Vec<Member> },
    /// The operations of etcd clients that have ended since the start: the number that succeeded,
    /// and the share that failed or have an unknown outcome, per mille.
    ClientOperations { at_most_failed: Option<u64>, at_least_ok: Option<u64> },
    /// The longest time between two successive acknowledged writes, over all clients whose history
    /// is recorded.
    LongestWriteGap { at_most: Option<Duration>, at_least: Option<Duration> },
    /// In a trace without a cluster: the share of GPUs in use, in thousandths, at the point at
    /// which the pods have requested `arrived` per cent of all GPUs. `None` is the end of the
    /// trace.
    GpuAllocation { arrived: Option<usize>, at_least: Option<u64>, at_most: Option<u64> },
    /// A figure about machines, their cost, and the pods that they disturb.
    Fleet { figure: FleetFigure, at_least: Option<f64>, at_most: Option<f64> },
    /// On a Docker host: a claim about a container or its requests.
    Docker(Claim),
    /// A condition on the finished record. Its time is the end of the run.
    #[doc(hidden)]
    OfRecord(record_condition::SharedCondition),
}

/// Limits for the requests to a service.
#[derive(Clone, Debug, PartialEq)]
pub struct ServiceLevel {
    /// The smallest share of requests that get an answer, in millionths.
    pub availability: Option<u64>,
    /// (share of the requests in thousandths, the time within which they get an answer).
    pub quantiles: Vec<(u64, Duration)>,
}

/// The state of a Job, or of a run of a CronJob.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobState {
    Complete,
    Failed,
    /// There was no Job for the scheduled time.
    Missed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PodState {
    Exists,
    Ready,
    Available,
    Phase(Phase),
}
