//! The `spec` of Kueue's kinds, in `v1beta2`. The aliases are the names of `v1beta1`.

use clustersim_base::Name;
use clustersim_objects::{LabelSelector, Labels, Quantity, Taint, Toleration};
use serde::Deserialize;

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ClusterQueueSpec {
    #[serde(alias = "cohort")]
    pub cohort_name: Name,
    /// `None` selects no namespace.
    pub namespace_selector: Option<LabelSelector>,
    pub resource_groups: Vec<ResourceGroupSpec>,
    pub queueing_strategy: Strategy,
    pub flavor_fungibility: Fungibility,
    pub preemption: Preemption,
    pub stop_policy: StopPolicy,
    pub fair_sharing: FairWeight,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct CohortSpec {
    #[serde(alias = "parent")]
    pub parent_name: Name,
    pub resource_groups: Vec<ResourceGroupSpec>,
    pub fair_sharing: FairWeight,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LocalQueueSpec {
    pub cluster_queue: Name,
    pub stop_policy: StopPolicy,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct FlavorSpec {
    pub node_labels: Labels,
    pub node_taints: Vec<Taint>,
    pub tolerations: Vec<Toleration>,
    pub topology_name: Name,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct TopologySpec {
    pub levels: Vec<Level>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Level {
    pub node_label: Name,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ResourceGroupSpec {
    pub covered_resources: Vec<Name>,
    pub flavors: Vec<FlavorQuotas>,
}

#[derive(Clone, Debug, Deserialize)]
pub struct FlavorQuotas {
    pub name: Name,
    pub resources: Vec<ResourceQuota>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ResourceQuota {
    pub name: Name,
    pub nominal_quota: Quantity,
    #[serde(default)]
    pub borrowing_limit: Option<Quantity>,
    #[serde(default)]
    pub lending_limit: Option<Quantity>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize)]
pub enum Strategy {
    #[serde(rename = "StrictFIFO")]
    Strict,
    #[default]
    #[serde(rename = "BestEffortFIFO")]
    BestEffort,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Fungibility {
    pub when_can_borrow: Search,
    pub when_can_preempt: Search,
    pub preference: Preference,
}

impl Default for Fungibility {
    fn default() -> Fungibility {
        Fungibility {
            when_can_borrow: Search::MayStopSearch,
            when_can_preempt: Search::TryNextFlavor,
            preference: Preference::BorrowingOverPreemption,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize)]
pub enum Search {
    #[serde(alias = "Borrow", alias = "Preempt")]
    MayStopSearch,
    TryNextFlavor,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize)]
pub enum Preference {
    BorrowingOverPreemption,
    PreemptionOverBorrowing,
}

#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Preemption {
    pub within_cluster_queue: Victims,
    pub reclaim_within_cohort: Victims,
    pub borrow_within_cohort: BorrowWithinCohort,
}

#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct BorrowWithinCohort {
    pub policy: Victims,
    pub max_priority_threshold: Option<i64>,
}

/// The workloads that a preemption policy allows as victims.
#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize)]
pub enum Victims {
    #[default]
    Never,
    LowerPriority,
    LowerOrNewerEqualPriority,
    Any,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize)]
pub enum StopPolicy {
    #[default]
    None,
    Hold,
    HoldAndDrain,
}

#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(default)]
pub struct FairWeight {
    pub weight: Option<Quantity>,
}

impl FairWeight {
    pub fn value(self) -> f64 {
        self.weight.map_or(1.0, |weight| weight.nano_value() as f64 / 1e9)
    }
}
