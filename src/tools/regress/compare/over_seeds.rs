//! Compares two scenarios over the same seeds (`sim compare --seeds`).

use std::path::Path;

use clustersim_analysis::chance::{Stated, shifts};
use clustersim_base::Duration;
use clustersim_base::text::printable;
use clustersim_base::words::span;
use clustersim_canvas::Canvas;
use clustersim_manifest::InputError;
use clustersim_report::ReportError;
use clustersim_scenario::Source;
use clustersim_simulator::engine::plan::Plan;
use serde_json::{Value, json};

use crate::differences::text::distinct;
use crate::differences::{self, Differences, samples};
use crate::doubts;
use crate::options::{self, OptionTable, Options};
use crate::regress::{length, start_order};
use crate::sweep::plan::{Seeds, run_command};
use crate::sweep::slide::{self, LaneGroup, WantedFigure};
use crate::sweep::{self, Outcome};

pub struct SeedComparison {
    seeds: Seeds,
    outcomes: [Vec<Outcome>; 2],
    differences: Differences,
    /// The second scenario has run with its workloads in the order of the first.
    is_reordered: bool,
    table: OptionTable,
    /// The durations in the scenarios, if the shorter one has run as long as the other.
    durations: Option<[Duration; 2]>,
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
        let durations = length::of(&plans[0]).zip(length::of(&plans[1])).filter(|(first, second)| first != second);
        let durations = durations.map(<[Duration; 2]>::from);
        let longest = durations.map(|[first, second]| length::setting(first.max(second)));
        let sets = sets.each_ref().map(|own| Vec::from_iter(own.iter().cloned().chain(longest.clone())));
        let order = order_to_restore(plans);
        let outcomes = [simulate(a, &sets[0], &[])?, simulate(b, &sets[1], order.as_deref().unwrap_or_default())?];
        let [was, is] = outcomes.each_ref().map(|outcomes| samples(outcomes));
        let shifts = shifts(&was, &is, 1, &|_| Stated::Nothing);
        let options = Options {
            settings: Vec::new(),
            labels: labels.to_vec(),
            samples: vec![&was, &is],
            are_comparable: &|_, _| true,
        };
        let table = OptionTable::ranked(options, &Vec::from_iter(&shifts));
        let differences = Differences { labels, seeds: is.seeds, shifts };
        Ok(SeedComparison { seeds, outcomes, differences, is_reordered: order.is_some(), table, durations })
    }

    /// Whether all runs have ended, and no outcome differs.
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
        distinct(self.outcomes.iter().flatten().flat_map(|outcome| &outcome.doubts).cloned())
    }

    pub fn text(&self, is_verbose: bool) -> String {
        let mut text = self.table.text(is_verbose);
        if is_verbose {
            text += &format!("\n{}", differences::text::section(&self.differences));
        } else {
            text += &differences::text::explanation(std::slice::from_ref(&self.differences));
        }
        text += &doubts::lines(&self.doubts());
        if self.is_reordered {
            text += "compared in the first order of workloads: in the second, pods start on other nodes\n";
        }
        if let Some([first, second]) = self.durations {
            let [both, shorter] = [first.max(second), first.min(second)].map(span);
            text += &format!("both have run for {both}, although one scenario lasts {shorter}\n");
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
            "table": self.table,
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
        let about = format!("seeds {} to {}", self.seeds.first, self.seeds.last());
        let draw = || options::picture::draw(&self.table, &about, None);
        super::write(dir, &|| differences::csv(all), plots.then_some(&draw))
    }
}
