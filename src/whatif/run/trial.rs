//! Variants of an experiment, which test advice or what follows a change.

use clustersim_simulator::engine::plan::Action;

use super::simulation::NoAnswer;
use crate::answer::Answer;
use crate::change::experiment::{Experiment, PlannedChange, add_step};

impl Experiment {
    /// A copy whose findings lead to no further trials.
    pub(crate) fn trial(&self) -> Experiment {
        Experiment { is_trial: true, ..self.clone() }
    }

    /// Adds a change at this position among the others.
    pub(crate) fn insert(&mut self, position: usize, description: &str, actions: Vec<Action>) {
        let steps = actions.into_iter().map(|action| add_step(&mut self.plan, description, action)).collect();
        self.changes.insert(position, PlannedChange { description: description.to_owned(), steps, loss: None });
    }

    pub(crate) fn in_one_seed(&self, seed: u64) -> Result<Answer, NoAnswer> {
        crate::answer(self, &[seed], 1)
    }
}
