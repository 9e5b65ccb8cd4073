//! Variants of an experiment, which test advice or what follows a change.

use clustersim_base::Duration;
use clustersim_simulator::engine::plan::Action;

use crate::NoAnswer;
use crate::answer::Answer;
use crate::change::experiment::{Experiment, PlannedChange, add_step};
use crate::judge::About;

impl Experiment {
    /// A copy whose findings lead to no further trials.
    pub(crate) fn trial(&self) -> Experiment {
        Experiment {
            is_trial: true,
            side_by_side: Default::default(),
            keeps_record_of: None,
            shared_plan: None,
            ..self.clone()
        }
    }

    /// A copy to which a remedy is applied. It keeps all judges, so the original is its control: a
    /// finding can't vanish because no judge has looked for it.
    pub(crate) fn asked_again(&self) -> Experiment {
        Experiment { keeps_record_of: None, shared_plan: None, ..self.clone() }
    }

    /// A copy whose runs last at least this long after the first change.
    pub(crate) fn lasting(&self, shortest: Duration) -> Experiment {
        let mut longer = Experiment { shortest, ..self.asked_again() };
        longer.question.limit = longer.question.limit.max(shortest);
        longer.plan.duration += shortest;
        longer.most_events = longer.most_events.saturating_mul(2);
        longer
    }

    /// Whether containers may fail, or use more, while the cluster looks steady.
    pub(crate) fn may_change_when_steady(&self) -> bool {
        self.plan.behaviours.values().any(super::ageing::may_worsen)
    }

    /// Adds a change at this position among the others. Returns the subject of findings about it.
    pub(crate) fn insert(&mut self, position: usize, description: &str, actions: Vec<Action>) -> About {
        self.shared_plan = None;
        let steps = actions.into_iter().map(|action| add_step(&mut self.plan, description, action)).collect();
        let (number, description) = (self.changes.len(), description.to_owned());
        self.changes.insert(position, PlannedChange { number, asked: None, description, steps, loss: None });
        self.changes[position].subject()
    }

    pub(crate) fn in_one_seed(&self, seed: u64) -> Result<Answer, NoAnswer> {
        super::answer(self, &[seed], 1)
    }
}
