//! What a setting did: its field, and the words.

use clustersim_base::words::tenths;
use clustersim_base::{Duration, Name, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::Address;
use clustersim_simulator::engine::obstacle::Refusal;
use clustersim_simulator::engine::record::Record;

use crate::story::name_of;

/// The effect of one field. [`Effect::words`] describes each.
#[derive(Clone, PartialEq, Debug)]
pub enum Effect {
    /// `gave_up` is when the drain failed, if it did.
    RefusesEviction {
        is_minimum: bool,
        pod: Key,
        gave_up: Option<Time>,
    },
    OutranksOlderPods {
        priority: i64,
    },
    Preempts(Key),
    FailsClosed(Refusal),
    CapsReplicas,
    Throttles(Address, Duration),
    EndsRetries,
    EndsJob,
    ForbidsOverlap,
    DropsLateRuns,
    /// `by` describes the step or request that changed the template.
    DefersTemplate {
        changed: Time,
        by: String,
        until: Time,
    },
    Recreates,
    EndsOldPodsFirst,
    Tolerates {
        node: Name,
        waited: Duration,
    },
    WaitsForExit,
    KillsAfterGrace,
    /// The startup or liveness probe of a container, which had run for this long.
    Restarts {
        is_startup: bool,
        container: Name,
        after: Option<Duration>,
    },
    EndsEarly,
    GetsRequestsEarly,
    HasOnePod,
    LacksBudget,
    SharesNode(Name),
}

impl Effect {
    pub fn field(&self) -> &'static str {
        use Effect::*;
        match self {
            RefusesEviction { is_minimum: true, .. } => "minAvailable",
            RefusesEviction { is_minimum: false, .. } | EndsOldPodsFirst => "maxUnavailable",
            OutranksOlderPods { .. } => "globalDefault",
            Preempts(_) => "priorityClassName",
            FailsClosed(_) => "failurePolicy",
            CapsReplicas => "maxReplicas",
            Throttles(..) => "clientQps",
            EndsRetries => "backoffLimit",
            EndsJob => "activeDeadlineSeconds",
            ForbidsOverlap => "concurrencyPolicy",
            DropsLateRuns => "startingDeadlineSeconds",
            DefersTemplate { .. } => "updateStrategy",
            Recreates => "strategy",
            Tolerates { .. } => "tolerationSeconds",
            WaitsForExit | KillsAfterGrace => "terminationGracePeriodSeconds",
            Restarts { is_startup: true, .. } => "startupProbe",
            Restarts { is_startup: false, .. } => "livenessProbe",
            EndsEarly => "preStop",
            GetsRequestsEarly => "readinessProbe",
            HasOnePod => "replicas",
            LacksBudget => "PodDisruptionBudget",
            SharesNode(_) => "topologySpreadConstraints",
        }
    }

    /// A clause that follows "so".
    pub fn words(&self, record: &Record) -> String {
        use Effect::*;
        let time = |at: &Time| format!("{} s", tenths(at.since(record.scenario.start)));
        match self {
            RefusesEviction { pod, gave_up, .. } => {
                let end = gave_up.map(|at| format!(", and gave up at {}", time(&at))).unwrap_or_default();
                format!("a drain could not evict {}{end}", name_of(pod))
            }
            OutranksOlderPods { priority } => {
                format!("new pods got the priority {priority} by default, and preempted older pods without it")
            }
            Preempts(victim) => format!("its pods preempted those of {}", name_of(victim)),
            FailsClosed(refusal) => format!("the API server refused writes while {}", refusal.cause()),
            CapsReplicas => "it added no more pods, although its metrics asked for them".to_owned(),
            Throttles(process, waited) => {
                let what =
                    if matches!(process, Address::Kubelet(_)) { "the statuses of its pods" } else { "its requests" };
                format!("{what} waited up to {} s for this rate limit", tenths(*waited))
            }
            EndsRetries => "failed pods were not tried again".to_owned(),
            EndsJob => "its pods were ended before they had finished".to_owned(),
            ForbidsOverlap => "no run started while an earlier one was active".to_owned(),
            DropsLateRuns => "runs that were later than that never started".to_owned(),
            DefersTemplate { changed, by, until } => {
                format!(
                    "the change at {} ({by}) had no effect until an old pod was deleted at {}",
                    time(changed),
                    time(until)
                )
            }
            Recreates => "all its pods ended before new ones started".to_owned(),
            EndsOldPodsFirst => "old pods ended before new ones were ready".to_owned(),
            Tolerates { node, waited } => {
                format!("its pods stayed on {node} for {} s after it was tainted", tenths(*waited))
            }
            WaitsForExit => "the replacement of a pod that did not exit had to wait that long".to_owned(),
            KillsAfterGrace => "pods were killed before they had finished their shutdown".to_owned(),
            Restarts { container, after, .. } => {
                let after = after.map(|it| format!(" {} s after its start", tenths(it))).unwrap_or_default();
                format!("the kubelet ended the container {container}{after}")
            }
            EndsEarly => "old pods ended before clients stopped sending to them".to_owned(),
            GetsRequestsEarly => "new pods got requests before they served".to_owned(),
            HasOnePod => "the loss of one pod left it without any".to_owned(),
            LacksBudget => "a drain evicted all its pods at once".to_owned(),
            SharesNode(node) => format!("all its pods were lost with {node}"),
        }
    }

    /// Whether it explains no missing pod.
    pub(crate) fn only_fails_requests(&self) -> bool {
        matches!(self, Effect::EndsEarly | Effect::GetsRequestsEarly)
    }

    /// Whether it would apply to many harms, and so says the least about this one.
    pub(super) fn is_general(&self) -> bool {
        matches!(self, Effect::HasOnePod | Effect::LacksBudget | Effect::SharesNode(_))
    }

    /// Whether the conclusions of `sim explain` have a sentence of their own for it.
    pub(crate) fn is_told_in_stories(&self) -> bool {
        matches!(self, Effect::CapsReplicas | Effect::ForbidsOverlap | Effect::RefusesEviction { gave_up: None, .. })
    }

    /// Whether the summary has a line of its own for it.
    pub(crate) fn is_told_in_summary(&self) -> bool {
        self.is_told_in_stories() || matches!(self, Effect::RefusesEviction { .. })
    }
}
