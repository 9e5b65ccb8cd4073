//! The field `autoscaling.karpenter` of a scenario file.

use clustersim_base::SortedMap;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::units::Span;

/// The settings of Karpenter's controller. Its NodePools are manifests.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Karpenter {
    /// The Deployment that runs Karpenter, as NAMESPACE/NAME. Karpenter stops while it has no ready
    /// pod. Default: Karpenter runs outside of the cluster.
    pub deployment: Option<String>,
    /// A batch of Pending pods closes after this time without a new pod. Default 1s.
    pub batch_idle_duration: Option<Span>,
    /// A batch of Pending pods closes after this time at the latest. Default 10s.
    pub batch_max_duration: Option<Span>,
    /// Whether a spot node may be replaced by a cheaper spot node. Default false.
    pub spot_to_spot_consolidation: bool,
    /// Whether Karpenter receives the notices of spot interruptions, and drains those nodes.
    /// Default: true for the provider eks, otherwise false.
    pub interruption_queue: Option<bool>,
    /// Whether the preferences of pods count when Karpenter looks for a node. Default Respect.
    pub preference_policy: PreferencePolicy,
    /// Whether a new node may miss the `minValues` of its NodePool. Default Strict.
    pub min_values_policy: MinValuesPolicy,
    /// Whether NodeOverlays have an effect (the gate NodeOverlay). Default true.
    pub node_overlay: Option<bool>,
    /// Whether a node is replaced when it has not been Ready for 30m, or for 10m on aks (the gate
    /// NodeRepair). Default false.
    pub node_repair: bool,
    /// The network interfaces of a machine that get no pods, on eks. Default 0.
    #[schemars(range(max = 1000))]
    pub reserved_enis: u64,
    /// The share of a type's advertised memory that its nodes don't have. Default 0.075.
    #[schemars(range(min = 0.0, max = 1.0))]
    pub vm_memory_overhead_percent: Option<f64>,
    /// The pods of a node on aks whose class has no `maxPods`. Default 250, as with an overlay
    /// network.
    #[schemars(range(min = 1, max = 100_000))]
    pub default_max_pods: Option<u64>,
    /// The release of the real controller, such as "1.8". The rules are always those of 1.14, so
    /// another release is named as an assumption.
    pub version: Option<String>,
    /// The lifetimes of existing nodes by their names, counted from the creation of the Node.
    /// Default: `expireAfter` of the node's NodePool.
    pub expire_after: SortedMap<String, Span>,
    /// The existing nodes that have drifted for a reason outside of their NodePool, such as a new
    /// image.
    pub drifted: Vec<String>,
}

/// How Karpenter treats preferred affinities, and spread constraints with ScheduleAnyway.
#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
pub enum PreferencePolicy {
    /// Preferences count as requirements, and are dropped one by one if the pod does not fit.
    #[default]
    Respect,
    /// Preferences have no effect on Karpenter.
    Ignore,
}

/// What Karpenter does if too few instance types suit a new node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
pub enum MinValuesPolicy {
    /// Karpenter orders no node if `minValues` can't be met.
    #[default]
    Strict,
    /// Karpenter orders one of the suitable types, even if `minValues` can't be met.
    BestEffort,
}
