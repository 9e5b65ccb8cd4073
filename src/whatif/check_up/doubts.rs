//! What only the owner of a workload knows, so that a fix becomes a question.
//!
//! A trial can't show that two copies of a program split its data. So a fix is safe only for a
//! Deployment without claims that is known to run more than once. Leader election is no evidence:
//! some programs are not ready while they stand by, and a budget would then block each drain.

use clustersim_objects::{Kind, Object};
use serde::Serialize;

use crate::advice::safety::{declared, must_run_alone};
use crate::advice::table::RowName;
use crate::state;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Doubt {
    /// Whether two copies can run at a time.
    RunTwice,
    /// Whether it can do without any one of its pods.
    SparePod,
    /// Whether its pods can be replaced now. They may keep data in memory.
    Restart,
}

impl Doubt {
    pub(super) fn about(row: RowName) -> Doubt {
        match row {
            RowName::TwoReplicas | RowName::Scale | RowName::SurgeFirst | RowName::RollingUpdate => Doubt::RunTwice,
            RowName::RelaxBudget | RowName::AddBudget | RowName::OldPodFirst => Doubt::SparePod,
            RowName::Spread | RowName::PreStopSleep | RowName::NoLimits => Doubt::Restart,
        }
    }
}

/// Whether an object of a workload's namespace is an autoscaler that may give it several pods.
pub(super) fn may_scale(neighbour: &Object, workload: &Object) -> bool {
    neighbour.as_horizontal_pod_autoscaler().is_some_and(|it| it.spec.max_replicas > 1)
        && state::scales(neighbour, &workload.key())
}

/// Whether the pods of a workload are known to stand in for each other.
pub(super) fn is_replicable<'o>(workload: &Object, mut neighbours: impl Iterator<Item = &'o Object>) -> bool {
    workload.kind() == Kind::Deployment
        && workload.pod_spec().is_some_and(|spec| !spec.uses_claims())
        && !must_run_alone(workload)
        && declared(workload).unwrap_or_else(|| workload.pods() > 1 || neighbours.any(|it| may_scale(it, workload)))
}

/// Whether a budget allows no eviction at any number of replicas. Its author may have meant that.
pub(super) fn forbids_on_purpose(budget: &Object) -> bool {
    const MANY: u64 = 1_000_000;
    budget.as_pod_disruption_budget().is_some_and(|budget| {
        budget.spec.max_unavailable.as_ref().and_then(|most| most.of(MANY, true)) == Some(0)
            || budget.spec.min_available.as_ref().and_then(|least| least.of(MANY, true)) == Some(MANY)
    })
}
