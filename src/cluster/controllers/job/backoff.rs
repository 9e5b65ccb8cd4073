//! The delay before failed pods are replaced (k/k `pkg/controller/job/backoff_utils.go`).

use clustersim_base::{Duration, Time};
use clustersim_objects::{ConditionStatus, Conditions, ContainerState, ContainerStatus, Pod};

use crate::ownership::annotation_number;

/// Delay after the first failure. It doubles with each further one
/// (`DefaultJobPodFailureBackOff`).
pub const BASE: Duration = Duration::from_secs(10);
/// Maximum delay (`MaxJobPodFailureBackOff`).
pub const MAX: Duration = Duration::from_secs(600);

/// How many earlier pods of the same index have failed. The controller writes it when it creates a
/// pod.
pub const INDEX_FAILURES: &str = "batch.kubernetes.io/job-index-failure-count";
/// The same for failures that the failure policy ignores.
pub const INDEX_IGNORED_FAILURES: &str = "batch.kubernetes.io/job-index-ignored-failure-count";

/// The failures since the last success.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct JobBackoff {
    pub failures: u64,
    pub last_failure: Option<Time>,
}

impl JobBackoff {
    /// The failures after more pods have ended at these times.
    pub fn after(self, succeeded: impl Iterator<Item = Time>, failed: impl Iterator<Item = Time>) -> JobBackoff {
        let last_success = succeeded.max();
        let failed: Vec<Time> = failed.filter(|at| last_success.is_none_or(|success| *at > success)).collect();
        let before = if last_success.is_some() { JobBackoff::default() } else { self };
        JobBackoff {
            failures: before.failures + failed.len() as u64,
            last_failure: failed.into_iter().max().or(before.last_failure),
        }
    }

    /// The failures of an index. `last` is the pod that failed last.
    pub fn of_index(last: &Pod) -> JobBackoff {
        let earlier = |name| annotation_number(&last.meta, name).unwrap_or(0);
        JobBackoff {
            failures: earlier(INDEX_FAILURES) + earlier(INDEX_IGNORED_FAILURES) + 1,
            last_failure: Some(finished_at(last)),
        }
    }

    /// The time until a pod may be created.
    pub fn remaining(self, base: Duration, max: Duration, now: Time) -> Duration {
        let (Some(last), 1..) = (self.last_failure, self.failures) else { return Duration::ZERO };
        let doubled = (self.failures - 1).min(32);
        (base * (1 << doubled)).min(max).saturating_sub(now.since(last))
    }
}

/// When a pod has ended, as precisely as its status tells: the end of its last container, the time
/// since it is not ready, the beginning of its deletion, or its creation.
pub fn finished_at(pod: &Pod) -> Time {
    let sidecars = pod.status.init_container_statuses.iter().filter(|status| {
        pod.spec.init_containers.iter().any(|container| container.name == status.name && container.is_sidecar())
    });
    // As upstream, the end of the sidecars counts even if another container has no end.
    let last = latest_end(latest_end(None, pod.status.container_statuses.iter()), sidecars);
    let not_ready = || {
        let ready = pod.status.conditions.get("Ready")?;
        ready.last_transition_time.filter(|_| ready.status == ConditionStatus::False)
    };
    let deletion = || {
        let grace = Duration::from_secs(pod.meta.deletion_grace_period_seconds.unwrap_or(0));
        pod.meta.deletion_timestamp.map(|at| at - grace)
    };
    last.or_else(not_ready).or_else(deletion).or(pod.meta.creation_timestamp).unwrap_or(Time::ZERO)
}

/// The latest of `since` and the ends of the containers. `None` if one of them has no end.
fn latest_end<'a>(since: Option<Time>, mut containers: impl Iterator<Item = &'a ContainerStatus>) -> Option<Time> {
    containers.try_fold(since, |latest, container| Some(latest.max(Some(end_of(container)?))))?
}

fn end_of(container: &ContainerStatus) -> Option<Time> {
    match container.state {
        ContainerState::Terminated { finished_at, .. } => finished_at,
        ContainerState::Waiting { .. } | ContainerState::Running { .. } => None,
    }
}
