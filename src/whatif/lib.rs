//! Answers "what does this change do to my cluster?": simulates the same seeds with and without the
//! change, and judges the difference.
//!
//! | module | job |
//! | --- | --- |
//! | [`change`] | the changes become steps and faults without a time |
//! | `run` | simulates and measures both runs |
//! | [`judge`] | finds the harm and the unknowns in one seed |
//! | [`mod@answer`], [`advice`], [`each`] | the verdict over all seeds, what helps, and many questions at once |
//! | [`output`] | text, Markdown, picture and page |
//!
//! Invariant: both runs of a seed are equal until the first change begins.

pub mod advice;
pub mod answer;
pub mod change;
pub mod each;
pub mod judge;
pub mod output;
pub mod room;
mod run;

use std::cell::OnceCell;

use change::experiment::Experiment;
use clustersim_base::SortedSet;
use clustersim_base::words::span_rounded_up as span;
use clustersim_objects::Key;
use clustersim_report::model::path_name;
use clustersim_simulator::engine::plan::Behaviour;
use clustersim_simulator::engine::record::Ending;
use clustersim_simulator::engine::record::steps::pods_left;
use clustersim_simulator::engine::run::observer::Observer;
use judge::coverage::Coverage;
pub use run::simulation::NoAnswer;
use run::simulation::{Measured, Simulation};
pub use run::{STACK, answer, answers, threads};

/// Both runs of a seed, at their end.
struct Comparison<'c> {
    experiment: &'c Experiment,
    seed: u64,
    /// The run with the change.
    with: &'c Simulation<'c>,
    /// Its objects, and the pods that are not available.
    end: &'c Observer,
    ending: Ending,
    without: &'c Measured,
    alone: Option<&'c run::alone::Alone>,
    coverage: Coverage<'c>,
    /// Computed when the first Pending pod needs it.
    growth: OnceCell<SortedSet<Key>>,
}

impl Comparison<'_> {
    fn findings(&self) -> Vec<answer::Finding> {
        let mut blocked = self.blocked();
        blocked.iter_mut().for_each(|finding| finding.gauges.extend(self.holding_a_drain(&finding.subject)));
        let mut found = [blocked, self.harm(), self.blocking_budgets(), self.later_pods(), self.unknowns()].concat();
        found.extend(self.gaps_in_manifests());
        found.extend(self.changed_autoscalers());
        self.explain_bad_images(&mut found);
        if !self.experiment.is_trial && found.iter().all(|it| it.class.verdict() > answer::Verdict::Harm) {
            found.extend(self.without_next_pod());
            found.extend(self.hidden_roll_outs());
        }
        found
    }

    /// How the containers of a workload behave, if the scenario says so.
    fn behaviour(&self, key: &Key) -> Option<&Behaviour> {
        let all = &self.experiment.plan.behaviours;
        all.get(path_name(key).as_str()).or_else(|| all.get(key.name()))
    }

    /// The node that the change with this description has not finished to drain, and the budgets
    /// that hold its pods.
    fn holding_a_drain(&self, description: &str) -> Vec<Key> {
        let unfinished = self.with.steps.iter().filter(|(_, result)| result.is_none());
        let steps = unfinished.map(|(step, _)| &self.experiment.plan.steps[*step as usize]);
        let drains =
            steps.filter(|step| step.description == *description).flat_map(|step| run::gauges::drains(&step.action));
        let is_cordoned = |name: &str| run::state::node(self.end, name).is_some_and(|node| node.spec.unschedulable);
        let keys = |drain| pods_left(drain, self.end).0.into_keys();
        let begun = drains.filter(|drain| is_cordoned(&drain.node));
        begun.flat_map(|drain| std::iter::once(Key::node(&drain.node)).chain(keys(drain))).collect()
    }
}
