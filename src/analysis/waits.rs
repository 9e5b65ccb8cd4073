//! The settings and timers behind the long waits in a chain of causes.

use clustersim_base::Duration;
use clustersim_objects::{Change, Kind};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::scaling::{Removal, Scaling};
use clustersim_simulator::engine::record::{Entry, Record};

use crate::causes::cause;

/// A shorter wait needs no explanation.
const LONG: Duration = Duration::from_secs(10);
/// A timer explains a wait that is at most this much longer than the timer.
const SLACK: Duration = Duration::from_secs(10);
/// `MaxContainerBackOff` and `MaxImageBackOff` of the kubelet.
const LONGEST_BACK_OFF: Duration = Duration::from_secs(300);
/// The exit code after SIGKILL.
const KILLED: i32 = 137;

/// The time between a fact and its cause, and what has decided its length.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Wait {
    pub length: Duration,
    pub timer: Timer,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Timer {
    NodeMonitorGracePeriod,
    Toleration,
    /// The container has used all of its grace period.
    GracePeriod,
    /// The container has ended within its grace period.
    Shutdown,
    RestartBackOff,
    PullBackOff,
    Pull,
    Readiness,
    MinReadySeconds,
    ProgressDeadline,
    Schedule,
    ScaleDownStabilization,
    MetricsDelay,
    LeaseDuration,
    Provisioning,
    Consolidation,
    LengthOfFault,
}

impl Wait {
    /// `None` if a fact follows its cause soon, or if no timer explains the time between them.
    pub fn before(record: &Record, effect: &Entry) -> Option<Wait> {
        let cause = cause(record, effect)?;
        let length = effect.at.since(cause.at);
        if length < LONG {
            return None;
        }
        let timer = of_pod(cause, effect, length).or_else(|| of_cluster(record, cause, effect, length))?;
        Some(Wait { length, timer })
    }
}

fn of_pod(cause: &Entry, effect: &Entry, length: Duration) -> Option<Timer> {
    use What::*;
    let is_same_pod = cause.fact.subject == effect.fact.subject;
    let fits_back_off = length <= LONGEST_BACK_OFF + SLACK;
    Some(match (&cause.fact.what, &effect.fact.what) {
        (Tainted { .. }, DeletionMarked { .. }) => Timer::Toleration,
        _ if !is_same_pod => return None,
        (DeletionMarked { grace_seconds, .. }, ContainerExited { code, .. })
            if length <= Duration::from_secs(*grace_seconds) + SLACK =>
        {
            if *code == KILLED {
                Timer::GracePeriod
            } else {
                Timer::Shutdown
            }
        }
        (ContainerExited { .. }, ContainerStarted { attempt: 1.., .. }) if fits_back_off => Timer::RestartBackOff,
        (PullFailed { .. }, PullFailed { .. } | Pulled { .. }) => Timer::PullBackOff,
        (PodBound { .. }, Pulled { .. }) => Timer::Pull,
        (ContainerStarted { .. }, PodReady { ready: true, .. }) => Timer::Readiness,
        _ => return None,
    })
}

fn of_cluster(record: &Record, cause: &Entry, effect: &Entry, length: Duration) -> Option<Timer> {
    use What::*;
    let is_of = |entry: &Entry, kind: Kind| matches!(&entry.fact.subject, Subject::Object(key) if key.kind() == kind);
    Some(match (&cause.fact.what, &effect.fact.what) {
        (FaultInjected { .. }, FaultEnded { .. }) => Timer::LengthOfFault,
        (_, Silent { since, .. }) if is_of(effect, Kind::Node) && length <= *since + SLACK => {
            Timer::NodeMonitorGracePeriod
        }
        (_, Changed { .. }) if is_past_deadline(effect.fact.change()) => Timer::ProgressDeadline,
        (PodReady { ready: true, .. }, Replicas { .. }) if waits_for_availability(record, effect) => {
            Timer::MinReadySeconds
        }
        (Created { .. }, Created { .. }) if is_of(cause, Kind::CronJob) => Timer::Schedule,
        (LoadChanged { .. }, Autoscaled { replicas, wanted, .. }) if wanted < replicas => Timer::ScaleDownStabilization,
        (LoadChanged { .. }, Autoscaled { replicas, wanted, .. }) if wanted > replicas => Timer::MetricsDelay,
        (Stopped | StoppedLeading | FaultInjected { .. }, Leading) => Timer::LeaseDuration,
        (_, Created { .. }) if is_of(effect, Kind::Node) && is_order(&cause.fact.what) => Timer::Provisioning,
        (before, after) if is_consolidation(after) && !is_order(before) => Timer::Consolidation,
        _ => return None,
    })
}

fn is_past_deadline(change: &Change) -> bool {
    matches!(change, Change::Progress(reason) if *reason == "ProgressDeadlineExceeded")
}

fn is_order(what: &What) -> bool {
    matches!(what.scaling(), Some(Scaling::Ordered { .. }))
}

fn is_consolidation(what: &What) -> bool {
    matches!(what.scaling(), Some(Scaling::Removing { why: Removal::Empty | Removal::Underutilized, .. }))
}

/// Whether a fact is about a workload that has `minReadySeconds`.
fn waits_for_availability(record: &Record, entry: &Entry) -> bool {
    let Subject::Object(key) = &entry.fact.subject else { return false };
    record.object(key).and_then(|object| object.workload()).is_some_and(|workload| workload.min_ready_seconds > 0)
}
