//! The types of `cluster.scheduler`: the modelled part of a KubeSchedulerConfiguration
//! (`kubescheduler.config.k8s.io/v1`).

use schemars::JsonSchema;
use serde::Deserialize;

use crate::timings::PERIOD;
use crate::units::Span;

/// The configuration of the schedulers. Give `config` or `configFile`. Default: that of Kubernetes.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct SchedulerSettings {
    /// A KubeSchedulerConfiguration.
    pub config: Option<KubeSchedulerConfiguration>,
    /// A YAML or JSON file with a KubeSchedulerConfiguration, relative to the scenario.
    pub config_file: Option<String>,
}

/// A KubeSchedulerConfiguration, as kube-scheduler reads it with `--config`.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct KubeSchedulerConfiguration {
    /// The version of the format.
    pub api_version: Option<ApiVersion>,
    /// The kind of the object.
    pub kind: Option<ConfigKind>,
    /// Has no effect: the number of threads doesn't change decisions.
    #[schemars(range(min = 1))]
    pub parallelism: Option<u64>,
    /// The share of nodes to score, in percent: 0 to 100. 0 adapts it to the number of nodes.
    /// Default 0.
    #[schemars(range(min = 0, max = 100))]
    pub percentage_of_nodes_to_score: Option<u32>,
    /// How many seconds a pod waits after its first failed attempt: 1 to 86400. The wait doubles
    /// each time. Default 1.
    #[schemars(range(min = 1, max = 86_400))]
    pub pod_initial_backoff_seconds: Option<u64>,
    /// The longest wait between two attempts, in seconds: 1 to 86400. Default 10.
    #[schemars(range(min = 1, max = 86_400))]
    pub pod_max_backoff_seconds: Option<u64>,
    /// The timings of leader election.
    pub leader_election: Option<LeaderElection>,
    /// The limits of the scheduler's client.
    pub client_connection: Option<ClientConnection>,
    /// Has no effect: a standby's cache is not modelled.
    pub delay_cache_until_active: Option<bool>,
    /// Has no effect: `sim` calls no extenders, and warns about them.
    pub extenders: Vec<serde_json::Map<String, serde_json::Value>>,
    /// Has no effect.
    pub enable_profiling: Option<bool>,
    /// Has no effect.
    pub enable_contention_profiling: Option<bool>,
    /// Scheduler profiles. Each one places the pods that name it. Default: one profile,
    /// "default-scheduler".
    pub profiles: Vec<KubeSchedulerProfile>,
}

/// Leader election by a Lease.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct LeaderElection {
    /// Has no effect: schedulers always elect a leader.
    pub leader_elect: Option<bool>,
    /// How long other candidates wait after the leader's last renewal before they take over.
    /// Default 15s.
    #[schemars(transform = { PERIOD })]
    pub lease_duration: Option<Span>,
    /// How long the leader tries to renew its Lease before it exits. Default 10s.
    #[schemars(transform = { PERIOD })]
    pub renew_deadline: Option<Span>,
    /// How often a candidate tries to become the leader, and how often the leader renews its Lease.
    /// Default 2s.
    #[schemars(transform = { PERIOD })]
    pub retry_period: Option<Span>,
    /// Has no effect.
    pub resource_lock: Option<String>,
    /// Has no effect.
    pub resource_name: Option<String>,
    /// Has no effect.
    pub resource_namespace: Option<String>,
}

/// The limits of the scheduler's client.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct ClientConnection {
    /// Has no effect.
    pub kubeconfig: Option<String>,
    /// Has no effect.
    pub content_type: Option<String>,
    /// Has no effect.
    pub accept_content_types: Option<String>,
    /// The average number of requests per second. Default 50.
    #[schemars(range(min = 0, max = 1_000_000))]
    pub qps: Option<f64>,
    /// How many requests the client may send at once above the rate of `qps`. Default 100.
    #[schemars(range(min = 0, max = 1_000_000))]
    pub burst: Option<u64>,
}

/// The version of the format.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
pub enum ApiVersion {
    #[serde(rename = "kubescheduler.config.k8s.io/v1")]
    V1,
}

/// The kind of the object.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
pub enum ConfigKind {
    KubeSchedulerConfiguration,
}

/// A scheduler profile: which plugins filter and score the nodes for its pods.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct KubeSchedulerProfile {
    /// The name that pods give in `spec.schedulerName`. Default "default-scheduler".
    pub scheduler_name: Option<String>,
    /// The share of nodes to score for this profile's pods, in percent: 0 to 100. Default: that of
    /// the configuration.
    #[schemars(range(min = 0, max = 100))]
    pub percentage_of_nodes_to_score: Option<u32>,
    /// Plugins to add to the defaults, or to remove from them.
    pub plugins: Plugins,
    /// The arguments of plugins.
    pub plugin_config: Vec<PluginConfig>,
}

/// Changes to the plugins of each extension point.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Plugins {
    /// Changes at all extension points of a plugin.
    pub multi_point: PluginSet,
    /// Has no effect.
    pub pre_enqueue: PluginSet,
    /// Has no effect.
    pub queue_sort: PluginSet,
    /// Has no effect.
    pub pre_filter: PluginSet,
    /// Changes to the plugins that exclude nodes.
    pub filter: PluginSet,
    /// Changes to the plugins that run if no node fits: DefaultPreemption.
    pub post_filter: PluginSet,
    /// Has no effect.
    pub pre_score: PluginSet,
    /// Changes to the plugins that score nodes, with their weights.
    pub score: PluginSet,
    /// Has no effect.
    pub reserve: PluginSet,
    /// Has no effect.
    pub permit: PluginSet,
    /// Has no effect.
    pub pre_bind: PluginSet,
    /// Has no effect.
    pub bind: PluginSet,
    /// Has no effect.
    pub post_bind: PluginSet,
}

/// Changes to the plugins of one extension point.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct PluginSet {
    /// Plugins to add, or to give another weight.
    pub enabled: Vec<PluginReference>,
    /// Plugins to remove. `*` removes all defaults.
    pub disabled: Vec<PluginReference>,
}

impl PluginSet {
    pub fn disables(&self, name: &str) -> bool {
        self.disabled.iter().any(|plugin| plugin.name == name || plugin.name == "*")
    }

    pub fn enables(&self, name: &str) -> bool {
        self.enabled.iter().any(|plugin| plugin.name == name)
    }
}

/// A plugin and its weight.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct PluginReference {
    /// The plugin's name in Kubernetes.
    pub name: String,
    /// The weight of its score. Default 1.
    #[serde(default)]
    #[schemars(range(min = 0, max = 1_000_000))]
    pub weight: Option<i64>,
}

impl PluginReference {
    /// The weight, or the default of 1 if it is missing or 0, as upstream.
    pub fn weight(&self) -> i64 {
        self.weight.filter(|weight| *weight != 0).unwrap_or(1)
    }
}

/// The arguments of one plugin.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct PluginConfig {
    /// The plugin's name in Kubernetes.
    pub name: String,
    /// The plugin's arguments: NodeResourcesFitArgs, NodeResourcesBalancedAllocationArgs,
    /// NodeAffinityArgs, VolumeBindingArgs, PodTopologySpreadArgs, InterPodAffinityArgs or
    /// DefaultPreemptionArgs.
    pub args: serde_json::Map<String, serde_json::Value>,
}

/// The arguments of NodeResourcesFit. The fields `apiVersion` and `kind` of all arguments are
/// checked and removed before they are read.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct NodeResourcesFitArgs {
    pub scoring_strategy: Option<ScoringStrategy>,
    /// Extended resources that a node doesn't need to have.
    pub ignored_resources: Vec<String>,
    /// The same for all extended resources with these domains (the part before the slash).
    pub ignored_resource_groups: Vec<String>,
}

/// How nodes are scored by their resources.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ScoringStrategy {
    #[serde(rename = "type")]
    pub kind: ScoringStrategyType,
    #[serde(default)]
    pub resources: Vec<ResourceSpec>,
    #[serde(default)]
    pub requested_to_capacity_ratio: Option<RequestedToCapacityRatio>,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
pub enum ScoringStrategyType {
    LeastAllocated,
    MostAllocated,
    RequestedToCapacityRatio,
}

#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ResourceSpec {
    pub name: String,
    #[serde(default)]
    #[schemars(range(min = 0, max = 100))]
    pub weight: Option<i64>,
}

#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RequestedToCapacityRatio {
    pub shape: Vec<UtilizationShapePoint>,
}

#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct UtilizationShapePoint {
    #[schemars(range(min = 0, max = 100))]
    pub utilization: i64,
    #[schemars(range(min = 0, max = 10))]
    pub score: i64,
}

/// The arguments of NodeResourcesBalancedAllocation.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct NodeResourcesBalancedAllocationArgs {
    pub resources: Vec<ResourceSpec>,
}

/// The arguments of NodeAffinity.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct NodeAffinityArgs {
    /// A node affinity that is added to that of every pod. It is read like a part of a manifest.
    pub added_affinity: Option<serde_json::Map<String, serde_json::Value>>,
}

/// The arguments of VolumeBinding.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct VolumeBindingArgs {
    /// How many seconds the binding of a pod's volumes may take. Default 600.
    #[schemars(range(min = 0, max = 86_400))]
    pub bind_timeout_seconds: Option<u64>,
    /// The score of a node by the share of storage that a pod's claims would use there. It needs
    /// Kubernetes 1.37. Default: the less, the better.
    pub shape: Vec<UtilizationShapePoint>,
}

/// The arguments of PodTopologySpread.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct PodTopologySpreadArgs {
    pub default_constraints: Vec<DefaultConstraint>,
    pub defaulting_type: Option<DefaultingType>,
}

/// A constraint for pods that have none. It counts the pods of the same owner.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct DefaultConstraint {
    #[schemars(range(min = 1, max = 1_000_000))]
    pub max_skew: i64,
    pub topology_key: String,
    pub when_unsatisfiable: WhenUnsatisfiable,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
pub enum WhenUnsatisfiable {
    DoNotSchedule,
    ScheduleAnyway,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
pub enum DefaultingType {
    System,
    List,
}

/// The arguments of InterPodAffinity.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct InterPodAffinityArgs {
    #[schemars(range(min = 0, max = 100))]
    pub hard_pod_affinity_weight: Option<i64>,
    pub ignore_preferred_terms_of_existing_pods: Option<bool>,
}

/// The arguments of DefaultPreemption.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct DefaultPreemptionArgs {
    #[schemars(range(min = 0, max = 100))]
    pub min_candidate_nodes_percentage: Option<u32>,
    #[schemars(range(min = 0))]
    pub min_candidate_nodes_absolute: Option<u32>,
}
