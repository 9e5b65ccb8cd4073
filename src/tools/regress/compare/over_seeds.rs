//! Compares two scenarios over the same seeds (`sim compare --seeds`).

use std::path::Path;

use clustersim_base::Duration;
use clustersim_base::text::printable;
use clustersim_base::words::span;
use clustersim_canvas::Canvas;
use clustersim_manifest::InputError;
use clustersim_report::ReportError;
use clustersim_scenario::Source;
use clustersim_simulator::engine::plan::Plan;
use serde_json::{Value, json};

use crate::differences::{self, Differences, samples};
use crate::doubts;
use crate::regress::start_order;
use crate::sweep::plan::{Seeds, run_command};
use crate::sweep::slide::{self, LaneGroup, WantedFigure};
use crate::sweep::{self, Outcome};

pub struct SeedComparison {
    seeds: Seeds,
    outcomes: [Vec<Outcome>; 2],
    differences: Differences,
    /// The second scenario has run with its workloads in the order of the first.
    is_reordered: bool,
    durations: [Duration; 2],
}

/// The order of the first scenario's workloads, if only chance makes the second have another.
fn order_to_restore(plans: [Plan; 2]) -> Option<Vec<String>> {
    let [was, is] = plans.each_ref().map(start_order::written);
    let counts_as_chance = |plan: Plan| {
        clustersim_simulation::simulate(plan.clone()).is_ok_and(|record| !start_order::of(&plan, &record).is_empty())
    };
    (start_order::differs(&was, &is) && plans.into_iter().all(counts_as_chance)).then_some(was)
}

impl SeedComparison {
    /// `labels` are the names that the user gave. `watch` is called after each run.
    pub fn simulate(
        labels: [String; 2],
        [a, b]: &[Source; 2],
        sets: &[Vec<String>; 2],
        seeds: Seeds,
        jobs: usize,
        watch: &(dyn Fn() + Sync),
    ) -> Result<SeedComparison, Vec<InputError>> {
        let threads = clustersim_simulation::threads(jobs);
        let all_seeds = Vec::from_iter(seeds.iter());
        let simulate = |source, sets: &[String], order: &[String]| {
            let restore = |plan: &mut Plan| start_order::restore(plan, order);
            threads.install(|| sweep::with_seeds(source, sets, &all_seeds, &restore, watch))
        };
        let plans = [clustersim_scenario::load(a, &sets[0])?.plan, clustersim_scenario::load(b, &sets[1])?.plan];
        let durations = plans.each_ref().map(|plan| plan.duration);
        let order = order_to_restore(plans);
        let outcomes = [simulate(a, &sets[0], &[])?, simulate(b, &sets[1], order.as_deref().unwrap_or_default())?];
        let differences = Differences::new(labels, [&samples(&outcomes[0]), &samples(&outcomes[1])], 1);
        Ok(SeedComparison { seeds, outcomes, differences, is_reordered: order.is_some(), durations })
    }

    /// Whether all runs have ended, and no metric differs.
    pub fn equal(&self) -> bool {
        self.differences.differing().next().is_none() && self.violations().is_empty()
    }

    /// The broken invariants and the panics, each with the command that repeats it.
    fn violations(&self) -> Vec<String> {
        let mut all = Vec::new();
        for (label, outcomes) in self.differences.labels.iter().zip(&self.outcomes) {
            for (seed, outcome) in self.seeds.iter().zip(outcomes) {
                all.extend(outcome.violations.iter().map(|it| format!("{}: {it}", run_command(label, seed, &[]))));
            }
        }
        all
    }

    fn doubts(&self) -> Vec<String> {
        doubts::distinct(self.outcomes.iter().flatten().flat_map(|outcome| &outcome.doubts))
    }

    pub fn text(&self) -> String {
        let mut text = differences::text::section(&self.differences) + &doubts::lines(&self.doubts());
        if self.is_reordered {
            text += "compared in the first order of workloads: in the second, pods start on other nodes\n";
        }
        if self.durations[0] != self.durations[1] {
            let [first, second] = self.durations.map(span);
            text +=
                &format!("the runs last {first} and {second}, so their sums and averages may differ for that reason\n");
        }
        for violation in self.violations() {
            text += &format!("✗ this run ended early, so its figures are wrong: {}\n", printable(&violation));
        }
        text
    }

    pub fn json(&self) -> Value {
        json!({
            "format": 1,
            "equal": self.equal(),
            "labels": self.differences.labels,
            "first_seed": self.seeds.first,
            "last_seed": self.seeds.last(),
            "differences": self.differences.json(),
            "violations": self.violations(),
            "doubts": self.doubts(),
        })
    }

    /// Draws one figure of both scenarios, for a slide.
    pub fn slide(&self, wanted: &WantedFigure) -> Result<Canvas, InputError> {
        let groups = [0, 1]
            .map(|side| LaneGroup { label: self.differences.labels[side].clone(), outcomes: &self.outcomes[side] });
        slide::draw(wanted, &format!("seeds {} to {}", self.seeds.first, self.seeds.last()), &groups)
    }

    /// Writes `compare.csv` and `compare.png`.
    pub fn write(&self, dir: &Path, plots: bool) -> Result<(), ReportError> {
        let all = std::slice::from_ref(&self.differences);
        let draw = || differences::picture::draw(&self.differences.labels[1], all);
        super::write(dir, &|| differences::csv(all), plots.then_some(&draw))
    }
}
