//! The types of a scenario file, as written: one type per JSON object, with nothing resolved. Their
//! doc comments are the descriptions in the JSON Schema.

pub mod api;
mod behaviours;
pub mod build;
mod calls;
mod cloud;
mod docker;
pub mod drain;
pub mod etcd;
pub mod faults;
mod graph;
mod images;
pub mod maintenance;
pub mod metric;
mod node_groups;
mod node_needs;
mod node_pools;
pub mod scheduler;
mod served;
pub mod timeline;
pub mod trace;
pub mod traffic;
mod way;
mod webhooks;

use std::borrow::Cow;

use clustersim_base::{KubernetesVersion, SortedMap};
use clustersim_simulator::engine::plan::imported::Knowledge;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::Error;
use serde::{Deserialize, Deserializer};

use super::timings::Timings;
use super::units::{Amount, Bandwidth, Bytes, Instant, Probability, Span};
pub use api::*;
pub use behaviours::*;
pub use build::*;
pub use calls::*;
pub use cloud::*;
pub use docker::*;
pub use drain::*;
pub use etcd::*;
pub use faults::*;
pub use graph::*;
pub use images::*;
pub use maintenance::*;
pub use node_groups::*;
pub use node_needs::*;
pub use node_pools::*;
use scheduler::SchedulerSettings;
pub use served::*;
pub use timeline::*;
pub use trace::*;
pub use traffic::*;
pub use way::*;
pub use webhooks::*;

/// A scenario: a cluster, its workload, what happens to it, and what is expected of it.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Scenario {
    /// The path or URL of this schema, for editors.
    #[serde(rename = "$schema", default)]
    pub schema: Option<String>,
    /// The version of the file format: 1.
    pub version: u64,
    /// A short name of at most 63 lower-case letters, digits and dashes. Output folders are named
    /// after it.
    pub name: String,
    /// What the scenario shows, as a text for readers.
    #[serde(default)]
    pub description: String,
    /// The seed of all random numbers. The same scenario and seed give the same run. Default 1.
    #[serde(default = "one")]
    pub seed: u64,
    /// The time of day at which the run begins, as seen in time stamps. Default
    /// 2020-01-01T00:00:00Z.
    #[serde(default)]
    pub start_time: Option<Instant>,
    /// How much time to simulate. Required with `cluster` or `docker`, unless there is a `trace`:
    /// the run then ends with its last pod. At most 100 years.
    #[serde(default)]
    pub duration: Option<Span>,
    /// Whether to simulate every heartbeat, request and second, even if its outcome is known.
    /// `--exact` sets it. Default false.
    #[serde(default)]
    pub exact: bool,
    /// The machines of the cluster and their settings. Required, unless there is a `docker` host or
    /// a `trace` is placed by the scheduler alone.
    #[serde(default)]
    pub cluster: Option<Cluster>,
    /// The nodes and objects of a real cluster, written by `sim import`. The run starts with them,
    /// and `workload` is applied on top.
    #[serde(default)]
    pub imported: Option<Imported>,
    /// Instance types, prices and delays. With it, a run reports its cost. Default: that of EKS if
    /// the scenario has an autoscaler or names an instance type, and else none.
    #[serde(default)]
    pub cloud: Option<Cloud>,
    /// The programs that add and remove nodes. Default: Karpenter if a manifest is a NodePool.
    #[serde(default)]
    pub autoscaling: Option<Autoscaling>,
    /// Docker hosts, instead of a cluster or beside one.
    #[serde(default)]
    pub docker: Option<DockerHost>,
    /// Pods, and optionally nodes, from files in CSV or in the Standard Workload Format (SWF).
    #[serde(default)]
    pub trace: Option<Trace>,
    /// The policy that chooses a node for each pod. Default: the score plugins of the Kubernetes
    /// scheduler.
    #[serde(default)]
    pub policy: Option<Policy>,
    /// Images that are built from Dockerfiles and pushed, before or during the run.
    #[serde(default)]
    pub build: Vec<Build>,
    /// Kubernetes manifests. They are applied in this order.
    #[serde(default)]
    pub workload: Vec<Workload>,
    /// When the workload is applied, counted from the start. Only with `"initial": "empty"`.
    /// Default: at once, but its pods are placed only when all nodes have joined.
    #[serde(default)]
    pub workload_at: Option<Span>,
    /// The state of the cluster at the start. Default empty.
    #[serde(default)]
    pub initial: Initial,
    /// Whether pods wait for the ConfigMaps and Secrets that they refer to and that no manifest
    /// creates. Default false: these are assumed to exist.
    #[serde(default)]
    pub strict_references: bool,
    /// How containers behave, by the name of their workload or bare Pod.
    #[serde(default)]
    pub behaviours: SortedMap<String, Behaviour>,
    /// Admission webhooks that are slow or deny requests. Others admit at once when reached.
    #[serde(default)]
    pub webhooks: Vec<WebhookBehaviour>,
    /// Clients that send requests to Services. Each entry needs exactly one of `rate`, `curve` and
    /// `clients`.
    #[serde(default)]
    pub traffic: Vec<Traffic>,
    /// Which workload calls which Service, and where users enter. `sim whatif` adds what the
    /// objects show, and follows harm along these calls.
    #[serde(default)]
    pub graph: Option<Graph>,
    /// Hosts outside the cluster that `calls` and `needs` may name, such as a managed database.
    #[serde(default)]
    pub external: SortedMap<String, External>,
    /// The network path of a request: DNS, load balancers, ingress controllers and NetworkPolicies.
    #[serde(default)]
    pub networking: Networking,
    /// Metrics that autoscalers read, by name. CPU and memory are part of `behaviours`.
    #[serde(default)]
    pub metrics: SortedMap<String, NamedMetric>,
    /// Clients that read and write etcd directly. Each entry needs exactly one of `rate`,
    /// `interval` and `pipeline`.
    #[serde(default)]
    pub etcd_clients: Vec<EtcdClients>,
    /// What operators do during the run, with kubectl or etcdctl.
    #[serde(default)]
    pub steps: Vec<Step>,
    /// What fails during the run, and for how long.
    #[serde(default)]
    pub faults: Vec<Fault>,
    /// What must hold. `sim run` exits with status 1 if an expectation fails.
    #[serde(default)]
    pub expectations: Vec<Expectation>,
    /// A file written by `sim calibrate`, with measured latencies of a host for network, disks and
    /// container runtime. The path is relative to the scenario, or to the working directory if
    /// `--set` gives it. Default: the latencies under `cluster`.
    #[serde(default)]
    pub profile: Option<String>,
    /// Opens the Kubernetes API to outside clients, and repeats what they did.
    #[serde(default)]
    pub served: Option<Served>,
}

/// The state of a real cluster.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Imported {
    /// What the dump shows besides the objects, and what it leaves unknown.
    #[serde(default)]
    pub knowledge: Knowledge,
    /// The custom kinds, as `KIND.GROUP`, of which the dump has an object with a pod template, but
    /// no pod or workload of that object. They make the verdict unsure.
    #[serde(default)]
    pub kinds_without_pods: Vec<String>,
    /// The objects with their UIDs and statuses, each as JSON text.
    pub objects: Vec<String>,
}

fn one() -> u64 {
    1
}

/// The state of the cluster at the start of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum Initial {
    /// The cluster is empty. Nodes register, and the workload is applied and started.
    #[default]
    Empty,
    /// The workload is already running and ready on its nodes.
    Running,
}

/// The machines of a cluster, and the settings of its components.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Cluster {
    /// Groups of identical worker nodes. Leave it out to simulate etcd alone, with `controlPlane`
    /// set to 0 API servers, controller managers and schedulers.
    #[serde(default)]
    pub nodes: Vec<NodeGroup>,
    /// How many instances of etcd and of each control-plane component run, and on which machines.
    #[serde(default)]
    pub control_plane: ControlPlane,
    /// Objects that only add weight to the control plane. Default: none.
    #[serde(default)]
    pub stored: Vec<StoredObjects>,
    /// Network latencies and packet loss between machines.
    #[serde(default)]
    pub network: Network,
    /// Whether the heartbeats of nodes slow down other requests: renewals of node Leases, and node
    /// statuses in which only the times are new. Default light.
    #[serde(default)]
    pub heartbeats: Heartbeats,
    /// How fast the disks of all machines are. Default ssd.
    #[serde(default)]
    pub disk: Disk,
    /// Makes each disk stall at random times. Default: no stalls.
    #[serde(default)]
    pub disk_stalls: Option<DiskStalls>,
    /// The bandwidth of each machine's network interface. Default 10Gbit/s.
    #[serde(default)]
    pub bandwidth: Option<Bandwidth>,
    /// The image registry and its images.
    #[serde(default)]
    pub images: Images,
    /// How long the operations of the container runtime take.
    #[serde(default)]
    pub runtime: Runtime,
    /// When the containers of a node leave its system too little memory or CPU, and what that does.
    #[serde(default)]
    pub starvation: Starvation,
    /// The addresses of pods, and the network agent that hands them out.
    #[serde(default)]
    pub pod_network: PodNetwork,
    /// Settings of the components, such as intervals, timeouts and rate limits.
    #[serde(default)]
    pub timings: Timings,
    /// The configuration of the schedulers: profiles, plugins and their arguments.
    #[serde(default)]
    pub scheduler: SchedulerSettings,
    /// The release of Kubernetes that all components follow. 1.38 stands for each later release,
    /// too. Default 1.36.
    #[serde(default)]
    pub kubernetes_version: Release,
    /// How long a `reboot` waits for the pods of a node, by their priority. Replaces
    /// `shutdownGracePeriod` in the kubelets' timings. Default: no groups.
    #[serde(default)]
    pub shutdown_grace_period_by_pod_priority: Vec<ShutdownGroup>,
}

/// A release of Kubernetes.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Release(pub KubernetesVersion);

impl<'de> Deserialize<'de> for Release {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Release, D::Error> {
        // YAML and `--set` read 1.36 as a number.
        let text = match serde_json::Value::deserialize(deserializer)? {
            serde_json::Value::String(text) => text,
            other => other.to_string(),
        };
        let found = KubernetesVersion::ALL.iter().find(|(name, _)| *name == text);
        found.map(|(_, version)| Release(*version)).ok_or_else(|| D::Error::custom("not a known release"))
    }
}

impl JsonSchema for Release {
    fn schema_name() -> Cow<'static, str> {
        "Release".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let names = KubernetesVersion::ALL.map(|(name, _)| name);
        let numbers = names.map(|name| name.parse::<f64>().expect("a release is a number"));
        let names: Vec<serde_json::Value> =
            names.into_iter().map(Into::into).chain(numbers.into_iter().map(Into::into)).collect();
        json_schema!({ "type": ["string", "number"], "enum": names, "description": "A release of Kubernetes." })
    }
}

/// Pods that end together when their node shuts down.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ShutdownGroup {
    /// The lowest priority in the group. The next group begins with the next higher one.
    pub priority: i64,
    /// How long the node waits for the pods of this group.
    pub shutdown_grace_period: Span,
}

/// A group of identical worker nodes, named `<name>-1`, `<name>-2` and so on.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NodeGroup {
    /// The prefix of the nodes' names: at most 50 lower-case letters, digits and dashes. Default
    /// worker.
    #[serde(default = "worker")]
    pub name: String,
    /// The number of nodes.
    pub count: u64,
    /// The zones of the nodes. Nodes are assigned in turn, starting with the first zone. Default:
    /// one zone, "zone-1".
    #[serde(default)]
    pub zones: Vec<String>,
    /// The number of racks in each zone, named `<zone>-rack-1` and so on. Nodes are assigned in
    /// turn. Default 1.
    #[serde(default)]
    pub racks: Option<u64>,
    /// The region of the nodes. Default "region-1".
    #[serde(default)]
    pub region: Option<String>,
    /// An instance type of the `cloud`, such as "m5.large". It gives the nodes their size, price
    /// and labels.
    #[serde(default)]
    pub instance_type: Option<String>,
    /// Whether the nodes are spot machines. Default false.
    #[serde(default)]
    pub spot: bool,
    /// The resources of each node. Default 4 CPUs, 16Gi of memory and 110 pods.
    #[serde(default)]
    pub capacity: Capacity,
    /// Resources of each node that pods can't use, by name. The rest is allocatable. Default:
    /// nothing.
    #[serde(default)]
    pub reserved: SortedMap<String, Amount>,
    /// Labels of each node. The labels for hostname, zone, region and rack are added automatically,
    /// and those for Linux on amd64 unless given here. In a group of one node,
    /// `kubernetes.io/hostname` sets its name.
    #[serde(default)]
    pub labels: SortedMap<String, String>,
    /// Taints of each node.
    #[serde(default)]
    pub taints: Vec<Taint>,
    /// Manifests of Pods on each node, which the kubelet runs even without an API server. The API
    /// has a copy of each, named `<pod>-<node>`. Default: none.
    #[serde(default)]
    pub static_pods: Vec<Workload>,
}

fn worker() -> String {
    "worker".to_owned()
}

/// The resources of a node.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Capacity {
    /// CPU cores. Default 4.
    pub cpu: Option<Amount>,
    /// Memory, such as "8Gi". Default 16Gi.
    pub memory: Option<Amount>,
    /// The maximum number of pods. Default 110.
    pub pods: Option<u64>,
    /// Local storage, such as "50Gi". Default 100Gi.
    pub ephemeral_storage: Option<Amount>,
    /// Extended resources by name, such as "example.com/gpu".
    pub extended: SortedMap<String, Amount>,
}

/// A taint of a node.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Taint {
    /// The taint's key, such as "dedicated" or "example.com/gpu".
    pub key: String,
    /// The taint's value. Default: empty.
    #[serde(default)]
    pub value: String,
    /// What happens to pods that don't tolerate the taint.
    pub effect: Effect,
}

/// The effect of a taint on pods that don't tolerate it.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
pub enum Effect {
    NoSchedule,
    PreferNoSchedule,
    NoExecute,
}

/// The components of the control plane. The n-th instance of each component runs on the machine
/// `control-plane-n`.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct ControlPlane {
    /// The number of etcd members: 1, 3 or 5, or 1 to 9 in a cluster of etcd alone. Default 3.
    pub etcd: u64,
    /// Extra etcd processes, each on its own machine with an empty disk. They become members when a
    /// step adds them. Default 0, at most 9.
    pub etcd_spares: u64,
    /// The number of API servers, behind a load balancer: 1 to 9. Default 2. For a cluster of etcd
    /// alone, set this, `controllerManagers` and `schedulers` to 0.
    pub api_servers: u64,
    /// The number of controller managers: 1 to 9, one of which leads. Default 2.
    pub controller_managers: u64,
    /// The number of schedulers: 1 to 9, one of which leads. Default 2.
    pub schedulers: u64,
    /// The zones of the machines, assigned in turn. Default: the zones of the first node group.
    pub zones: Vec<String>,
    /// CPU cores of each machine: 1 to 1024. With this or one of the next two fields, requests to
    /// the API cost CPU time, memory and seats. Default 4.
    pub cores: Option<u64>,
    /// The memory of each machine. An API server that needs more is killed. Default 4Gi for each
    /// core.
    pub memory: Option<Bytes>,
    /// The seats of each API server for Priority and Fairness, which are its
    /// `--max-requests-inflight` plus its `--max-mutating-requests-inflight`: 1 to 1000000. Default
    /// 600.
    #[schemars(range(min = 1, max = 1_000_000))]
    pub seats: Option<u64>,
}

impl Default for ControlPlane {
    fn default() -> ControlPlane {
        ControlPlane {
            etcd: 3,
            etcd_spares: 0,
            api_servers: 2,
            controller_managers: 2,
            schedulers: 2,
            zones: Vec::new(),
            cores: None,
            memory: None,
            seats: None,
        }
    }
}

/// One-way latencies of messages, by the distance between two machines.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Network {
    /// The latency within one machine. Default: lognormal with a median of 20us.
    pub same_machine: Option<Distribution>,
    /// The latency between machines of one rack. Default: lognormal with a median of 50us.
    pub same_rack: Option<Distribution>,
    /// The latency between racks of one zone. Default: lognormal with a median of 150us.
    pub same_zone: Option<Distribution>,
    /// The latency between zones of one region. Default: lognormal with a median of 500us.
    pub between_zones: Option<Distribution>,
    /// The latency between regions. Default: lognormal with a median of 30ms.
    pub between_regions: Option<Distribution>,
    /// The share of lost packets. TCP sends them again, so connections see loss as delay. Default
    /// 0.001%.
    pub loss: Option<Probability>,
}

/// A duration such as "5s", or a random one: one of several distributions.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub enum Distribution {
    /// Always this duration.
    Constant(Span),
    /// Any duration between two bounds, all equally likely.
    Uniform(Uniform),
    /// A normal distribution. Negative values become zero.
    Normal(Normal),
    /// A lognormal distribution, as latencies often have.
    LogNormal(LogNormal),
    /// An exponential distribution with this mean.
    Exponential(Span),
    /// Measured durations. Values between two neighbours are interpolated.
    Empirical(Vec<Span>),
    /// A file with measured durations, relative to the scenario: a JSON list such as ["1ms",
    /// "2ms"].
    EmpiricalFile(String),
    /// The short form of `constant`.
    #[serde(untagged)]
    Plain(Span),
}

/// The bounds of a uniform distribution.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Uniform {
    /// The shortest duration.
    pub low: Span,
    /// The longest duration.
    pub high: Span,
}

/// A normal distribution.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Normal {
    /// The mean.
    pub mean: Span,
    /// The standard deviation.
    pub deviation: Span,
}

/// A lognormal distribution: `median * exp(sigma * z)`, where z is normally distributed.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct LogNormal {
    /// The median.
    pub median: Span,
    /// The standard deviation of the logarithm: 0 to 5. With 0.5, two thirds of the values lie
    /// between 0.6 and 1.65 times the median.
    #[schemars(range(min = 0.0, max = 5.0))]
    pub sigma: f64,
}

/// How the heartbeats of nodes affect a cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum Heartbeats {
    /// Nothing ever waits for a heartbeat. Another duration of node Leases changes nothing else in
    /// a run. Heartbeats are sent in batches, four times per second. They have a latency only on
    /// links that a fault slows down, that lose more than 1 % of their segments, or that take more
    /// than 50 ms.
    #[default]
    Light,
    /// Heartbeats use networks and disks as all other requests do. In a cluster of 5,000 nodes they
    /// keep a disk of the preset ssd busy for half of the time. Kubelets also renew their watches
    /// every five to ten minutes.
    Heavy,
}

/// How long an fsync takes. A disk handles one at a time.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub enum Disk {
    /// The time of an fsync is lognormal with a median of 0.2ms.
    Nvme,
    /// An fsync takes a median of 0.8ms; one in a hundred takes about 10ms.
    #[default]
    Ssd,
    /// The time of an fsync is lognormal with a median of 10ms.
    Hdd,
    /// Your own distribution of the time of an fsync.
    Fsync(Distribution),
}

/// Random stalls of disks. A stall delays every fsync that is in progress or requested during it.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct DiskStalls {
    /// The mean time from the end of a disk's stall to its next one, exponentially distributed. At
    /// least 1ms. Default 24h.
    pub mean_interval: Option<Span>,
    /// How long a stall lasts. Default: uniform from 1s to 5s.
    pub lasts: Option<Distribution>,
}

/// How long the operations of the container runtime take.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Runtime {
    /// Setting up a pod's sandbox with its namespaces and network. Default: lognormal with a median
    /// of 500ms.
    pub sandbox: Option<Distribution>,
    /// Creating a container. Default: lognormal with a median of 15ms.
    pub create: Option<Distribution>,
    /// Starting a container. Default: lognormal with a median of 100ms.
    pub start: Option<Distribution>,
    /// Stopping a container, beyond the time that its process takes to exit. Default: lognormal
    /// with a median of 250ms.
    pub stop: Option<Distribution>,
    /// Removing a container. Default: lognormal with a median of 50ms.
    pub remove: Option<Distribution>,
    /// Running a probe. Default: lognormal with a median of 5ms.
    pub probe: Option<Distribution>,
}
