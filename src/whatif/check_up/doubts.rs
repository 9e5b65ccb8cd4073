//! What only the owner of a workload knows, so that a fix becomes a question.
//!
//! A trial can't show that two copies of a program split its data. So a fix is safe only for a
//! Deployment without claims that is known to run more than once. Leader election is no evidence:
//! some programs are not ready while they stand by, and a budget would then block each drain.

use clustersim_objects::image_reference::repository;
use clustersim_objects::{Container, Kind, Object};
use serde::Serialize;

use crate::advice::table::RowName;

/// The annotation of a workload with the user's word: any other value than `"true"` is a no.
pub const RUNS_TWICE: &str = "clustersim.io/can-run-twice";

/// Images whose copies don't share their data by themselves. Any other one may be like them.
const STORES: [&str; 18] = [
    "cassandra",
    "clickhouse-server",
    "cp-kafka",
    "elasticsearch",
    "etcd",
    "kafka",
    "mariadb",
    "memcached",
    "minio",
    "mongo",
    "mongodb",
    "mysql",
    "postgres",
    "postgresql",
    "rabbitmq",
    "redis",
    "valkey",
    "zookeeper",
];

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

/// The user's word on whether a workload can run twice.
fn declared(workload: &Object) -> Option<bool> {
    workload.meta().annotation(RUNS_TWICE).map(|word| word.eq_ignore_ascii_case("true"))
}

/// Whether a second copy is not even worth a question.
pub(super) fn must_run_alone(workload: &Object) -> bool {
    let is_store = |container: &Container| {
        repository(&container.image).rsplit('/').next().is_some_and(|name| STORES.contains(&name))
    };
    let has_store = workload.pod_spec().is_some_and(|spec| spec.containers.iter().any(is_store));
    declared(workload).map_or(has_store, |can_run_twice| !can_run_twice)
}

/// Whether an object of a workload's namespace is an autoscaler that may give it several pods.
pub(super) fn may_scale(neighbour: &Object, workload: &Object) -> bool {
    let Some(autoscaler) = neighbour.as_horizontal_pod_autoscaler() else { return false };
    let target = &autoscaler.spec.scale_target_ref;
    target.name == workload.meta().name && target.kind == workload.kind().name() && autoscaler.spec.max_replicas > 1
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
