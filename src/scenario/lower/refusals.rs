//! Turns the writes that a real API server refuses into steps that fail.

use clustersim_base::words::some_of;
use clustersim_base::{Duration, Time};
use clustersim_manifest::Concern;
use clustersim_simulator::engine::plan::{Action, Step};

use super::Lowering;
use crate::manifests::Refusal;

/// The most objects whose invalid fields the error of a step names.
const MOST_REASONS: usize = 3;

impl Lowering<'_> {
    /// Notes the refusals of a document or patch. Returns whether the run leaves their writes out.
    pub fn leave_out(&mut self, refusals: &[Refusal]) -> bool {
        if !self.replays_invalid {
            self.refusals.extend_from_slice(refusals);
        } else if let Some(Refusal { object, .. }) = refusals.first() {
            let message = format!("the recorded run has stored {object}, which a real API server refuses");
            self.warn(Concern::Undecided(object.clone()), "served", message);
        }
        !self.replays_invalid && !refusals.is_empty()
    }

    /// The description and action of a step that fails with all refusals since the last call.
    /// `verb` is the command of kubectl.
    pub fn take_refusals(&mut self, verb: &str) -> Option<(String, Action)> {
        let refusals = std::mem::take(&mut self.refusals);
        if refusals.is_empty() {
            return None;
        }
        let reason = |it: &Refusal| format!("the API server refuses {}: {} is not valid", it.object, it.field);
        let reasons = Vec::from_iter(refusals.iter().take(MOST_REASONS).map(reason));
        let description = format!("{verb} {}", some_of(refusals.into_iter().map(|it| it.object)));
        Some((description, Action::Refused(reasons.join("; ").into())))
    }

    /// Adds a step for the objects that were left out of the workload or of a step's `apply`.
    pub fn add_refused_step(&mut self, at: Time, may_fail: bool, is_workload: bool) {
        let Some((description, action)) = self.take_refusals("apply") else { return };
        // A what-if adds its steps at the end of the run, and they must stay the last ones.
        let at = at.min(self.start + self.duration.saturating_sub(Duration::from_nanos(1)));
        self.refused_steps.push(Step {
            at,
            description: description.into(),
            action,
            may_fail,
            is_workload,
            is_arrival: false,
        });
    }
}
