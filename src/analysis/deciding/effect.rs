//! What a setting did: its field, and the figures of its effect.

use clustersim_base::{Duration, Name, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::Address;
use clustersim_simulator::engine::obstacle::Refusal;

use crate::metrics::HarmKind;

/// The effect of one field. `report/deciding.rs` has a sentence for each.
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

    /// Whether a harm of this kind can be among its consequences. A setting that only lets pods be
    /// lost together holds up no rollout.
    pub fn can_explain(&self, harm: HarmKind) -> bool {
        let only_fails_requests = matches!(self, Effect::EndsEarly | Effect::GetsRequestsEarly);
        if only_fails_requests {
            harm == HarmKind::FailedRequests
        } else {
            harm != HarmKind::UnfinishedRollout || !self.is_general()
        }
    }

    /// Whether it would apply to many harms, and so says the least about this one.
    pub(super) fn is_general(&self) -> bool {
        matches!(self, Effect::HasOnePod | Effect::LacksBudget | Effect::SharesNode(_))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_setting_explains_only_the_harms_that_it_can_do() {
        assert!(Effect::HasOnePod.can_explain(HarmKind::SecondsWithoutPods));
        assert!(!Effect::HasOnePod.can_explain(HarmKind::UnfinishedRollout));
        assert!(Effect::WaitsForExit.can_explain(HarmKind::UnfinishedRollout));
        assert!(Effect::EndsEarly.can_explain(HarmKind::FailedRequests));
        assert!(!Effect::EndsEarly.can_explain(HarmKind::MissingPodSeconds));
    }
}
