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
    /// They count as requirements, and are dropped one by one if the pod does not fit.
    #[default]
    Respect,
    /// They have no effect on Karpenter.
    Ignore,
}
