//! What a setting did: its field, and the figures of its effect.

use clustersim_base::{Duration, Name, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::Address;
use clustersim_simulator::engine::obstacle::Refusal;

use crate::mechanisms::Mechanism;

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
    Tolerates {
        node: Name,
        waited: Duration,
    },
    WaitsForExit,
    /// The grace period has ended before the time that a container needs to stop. `None` if it
    /// ignores SIGTERM.
    Kills(Option<Duration>),
    /// The startup or liveness probe of a container, which had run for this long.
    Restarts {
        is_startup: bool,
        container: Name,
        after: Option<Duration>,
    },
    /// A mechanism that has a setting.
    Of(Mechanism),
}

impl Effect {
    pub fn field(&self) -> &'static str {
        use Effect::*;
        match self {
            RefusesEviction { is_minimum: true, .. } => "minAvailable",
            RefusesEviction { is_minimum: false, .. } => "maxUnavailable",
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
            Tolerates { .. } => "tolerationSeconds",
            WaitsForExit | Kills(_) => "terminationGracePeriodSeconds",
            Restarts { is_startup: true, .. } => "startupProbe",
            Restarts { is_startup: false, .. } => "livenessProbe",
            Of(mechanism) => mechanism.setting.as_ref().map_or("", |(field, _)| field),
        }
    }

    pub fn mechanism(&self) -> Option<&Mechanism> {
        if let Effect::Of(mechanism) = self { Some(mechanism) } else { None }
    }

    /// Whether it would apply to many harms, and so says the least about this one.
    pub(super) fn is_general(&self) -> bool {
        self.mechanism().is_some_and(|mechanism| mechanism.is_general)
    }
}
