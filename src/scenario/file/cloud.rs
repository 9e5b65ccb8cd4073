//! The fields `cloud` and `autoscaling` of a scenario file, and their faults and expectations.

use clustersim_base::SortedMap;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{ClusterAutoscaler, Distribution, Karpenter};
use crate::units::{Amount, Probability, Span};

/// The provider from which machines are ordered, and its prices.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Cloud {
    /// Selects the shipped instance types, and the presets of `joinDelay` and `spotNotice`.
    /// Default: the provider of the NodePools' node classes or of the nodes' types, or else eks.
    pub provider: Provider,
    /// The zones in which machines can be ordered. Default: the zones of the nodes.
    pub zones: Vec<String>,
    /// The region whose shipped prices count, such as eu-west-1. Default: the region of the nodes.
    /// If that has no prices: us-east-1 (eks), us-central1 (gke) or eastus (aks).
    pub price_region: Option<String>,
    /// With false, only the types in `instanceTypes` and `prices` can be ordered. Default true.
    pub shipped_types: Option<bool>,
    /// Further instance types. An entry with the name of a shipped type changes that type.
    pub instance_types: Vec<InstanceType>,
    /// A CSV file with further entries for `instanceTypes`. Its columns have the names of their
    /// fields. The path is relative to the scenario, or to the working directory if `--set` gives
    /// it.
    pub prices: Option<String>,
    /// The price of a spot machine as a share of the on-demand price, for types without
    /// a `spotPrice` of your own. Default: the shipped spot price, or else 35%.
    pub spot_share: Option<Probability>,
    /// The time from an autoscaler's order until the node registers as Ready. Default: lognormal
    /// with a median of 90s (eks; 40s with Karpenter), 100s (gke) or 180s (aks).
    pub join_delay: Option<Distribution>,
    /// The time from the notice of a spot interruption until the machine is off. Default 2m (eks)
    /// or 30s.
    pub spot_notice: Option<Span>,
    /// The most worker machines that the account may have at one time. Default: no limit.
    pub max_machines: Option<u64>,
    /// The most cores that all worker machines of the account may have together. Default: no limit.
    pub max_cores: Option<u64>,
}

/// A managed Kubernetes service.
#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum Provider {
    /// Amazon EKS.
    #[default]
    Eks,
    /// Google Kubernetes Engine.
    Gke,
    /// Azure Kubernetes Service.
    Aks,
}

/// A size of machine with its price. A new type needs `price`, and also `cpu` and `memory` unless a
/// node of the cluster has this type.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct InstanceType {
    /// The provider's name, such as "m5.large".
    pub name: String,
    /// CPU cores.
    pub cpu: Option<Amount>,
    /// Memory as the provider advertises it, such as "8Gi".
    pub memory: Option<Amount>,
    /// The maximum number of pods. Default 110, or 250 in a NodePool on AKS.
    pub pods: Option<u64>,
    /// The number of GPUs (nvidia.com/gpu). Default 0.
    pub gpus: Option<u64>,
    /// The value of the label kubernetes.io/arch. Default: arm64 if the name has one of the
    /// provider's Arm families, otherwise amd64.
    pub arch: Option<String>,
    /// The cores that pods can use. Default: by the provider's formula.
    pub allocatable_cpu: Option<Amount>,
    /// The memory that pods can use, such as "7Gi". Default: by the provider's formula.
    pub allocatable_memory: Option<Amount>,
    /// Further resources that pods can use, such as ephemeral-storage or vpc.amazonaws.com/pod-eni.
    #[serde(default)]
    pub resources: SortedMap<String, Amount>,
    /// Dollars per hour on demand.
    #[schemars(range(min = 0.0, max = 100_000.0))]
    pub price: Option<f64>,
    /// Dollars per hour for a spot machine. Default: `cloud.spotShare` of the price.
    #[schemars(range(min = 0.0, max = 100_000.0))]
    pub spot_price: Option<f64>,
    /// The zones that offer the type. Default: all.
    #[serde(default)]
    pub zones: Vec<String>,
}

/// The programs that add and remove nodes.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Autoscaling {
    /// Which of the scenario's node autoscalers run. A sweep over this field compares them. Default
    /// all.
    #[serde(rename = "use")]
    pub used: UsedAutoscalers,
    /// The Cluster Autoscaler, with its node groups and flags.
    pub cluster_autoscaler: Option<ClusterAutoscaler>,
    /// Karpenter. Its NodePools are manifests.
    pub karpenter: Option<Karpenter>,
}

/// A choice among the node autoscalers of a scenario.
#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum UsedAutoscalers {
    /// All that the scenario has.
    #[default]
    All,
    /// Only the Cluster Autoscaler.
    ClusterAutoscaler,
    /// Only Karpenter.
    Karpenter,
    /// The nodes stay as they are.
    None,
}

/// Selects orders or machines. Each list that is not empty must match.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Offerings {
    /// Zones by name.
    pub zones: Vec<String>,
    /// Instance types by name.
    pub instance_types: Vec<String>,
    /// Node groups or NodePools by name.
    pub groups: Vec<String>,
    /// Only spot machines (true), or only on-demand machines (false). Default: both.
    pub spot: Option<bool>,
}

/// Selects spot machines among those that exist when the fault begins.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct SpotMachines {
    /// Only these nodes.
    pub nodes: Vec<String>,
    /// Only machines in these zones.
    pub zones: Vec<String>,
    /// Only machines of these instance types.
    pub instance_types: Vec<String>,
    /// Only machines of these node groups or NodePools.
    pub groups: Vec<String>,
    /// Only this many of the matching spot machines, chosen by the seed. Default: all.
    pub random_nodes: Option<u64>,
    /// Only this share of the matching spot machines, rounded up.
    pub random_share: Option<Probability>,
    /// The time until the machines are off. Default: `cloud.spotNotice`.
    pub notice: Option<Span>,
}

/// Limits for a number of nodes.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct NodeCount {
    /// Only the nodes of this node group or NodePool.
    pub group: Option<String>,
    /// Only the nodes of this instance type.
    pub instance_type: Option<String>,
    /// Only the nodes in this zone.
    pub zone: Option<String>,
    /// Only spot nodes (true), or only on-demand nodes (false).
    pub spot: Option<bool>,
    /// The smallest number.
    pub at_least: Option<u64>,
    /// The largest number.
    pub at_most: Option<u64>,
}

/// Limits for a figure.
#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Limits {
    /// The smallest value.
    #[schemars(range(min = 0.0))]
    pub at_least: Option<f64>,
    /// The largest value.
    #[schemars(range(min = 0.0))]
    pub at_most: Option<f64>,
}
