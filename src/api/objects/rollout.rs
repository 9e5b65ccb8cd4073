//! How far the roll-out of a workload has come, by the rules of `kubectl rollout status`
//! (kubernetes/kubectl `pkg/polymorphichelpers/rollout_status.go`).

/// The state of a roll-out.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RolloutState {
    /// All pods have the current template and are available.
    Complete,
    Progressing,
    /// A Deployment made no progress for `progressDeadlineSeconds`.
    Failed,
}

/// The roll-out of the current version of a workload.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Rollout {
    pub state: RolloutState,
    /// How far it has come, if it is not complete: `1 of 3 pods updated`.
    pub progress: String,
    /// Whether it replaces the pods of an earlier template. False for a new workload, and for one
    /// that only changes its size.
    pub is_update: bool,
}

impl Rollout {
    pub fn complete() -> Rollout {
        Rollout { state: RolloutState::Complete, progress: String::new(), is_update: false }
    }

    pub fn progressing(progress: impl Into<String>, is_update: bool) -> Rollout {
        Rollout { state: RolloutState::Progressing, progress: progress.into(), is_update }
    }

    /// The controller has not seen the latest change of the workload yet.
    pub fn not_observed() -> Rollout {
        Rollout::progressing("the controller has not seen the change", true)
    }
}
