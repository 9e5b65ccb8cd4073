//! The trial of a remedy: its runs, and the runs without it that they are compared with.

use std::sync::atomic::{AtomicUsize, Ordering};

use clustersim_analysis::Analysis;
use clustersim_analysis::causes::total_loss::{Part, lost_parts};
use clustersim_analysis::harms::Measures;
use clustersim_base::{Duration, SortedSet};
use clustersim_manifest::Concern;
use clustersim_scenario::Loaded;
use clustersim_scenario::units::format_duration;
use clustersim_whatif::advice::search::Outcome;
use clustersim_whatif::advice::site::{Change, Site};
use clustersim_whatif::advice::table::Knob;
use rayon::prelude::*;

use super::compare::{Differences, Setup, compare};
use super::{Load, Watch};
use crate::sweep;

/// The longer run is twice as long as the scenario's, and at least this much longer.
const LONGER: Duration = Duration::from_secs(600);

/// Loads and simulates the input with further settings, and counts the runs.
pub struct Runner<'r> {
    pub loaded: &'r Loaded,
    pub load: &'r Load<'r>,
    pub watch: &'r Watch<'r>,
    pub budget: usize,
    runs: AtomicUsize,
    lost_parts: Vec<Part>,
    longer: Duration,
}

impl<'r> Runner<'r> {
    pub fn new(run: &Analysis, loaded: &'r Loaded, load: &'r Load<'r>, watch: &'r Watch<'r>, budget: usize) -> Self {
        let longer = run.duration() + run.duration().max(LONGER);
        Runner { loaded, load, watch, budget, runs: AtomicUsize::new(0), lost_parts: lost_parts(&run.model), longer }
    }

    pub fn runs(&self) -> usize {
        self.runs.load(Ordering::Relaxed)
    }

    pub fn runs_left(&self) -> usize {
        self.budget.saturating_sub(self.runs())
    }

    /// `None` if the settings are no valid remedy, or their run breaks an invariant.
    fn measure(&self, sets: &[String], setup: Setup, base: Option<&Measures>) -> Option<Measures> {
        let mut sets = [sets, &[format!("seed={}", setup.seed)]].concat();
        if setup.is_longer {
            sets.push(format!("duration={}", format_duration(self.longer.max(self.loaded.plan.duration))));
        }
        let mut trial = (self.load)(&sets)?;
        if base.is_some() && (self.may_be_refused(&trial) || self.dodges_a_fault(&trial)) {
            return None;
        }
        if setup.is_longer {
            trial.plan.stop_after = Some(self.longer);
            // Expectations are about the scenario's own time.
            trial.plan.expectations.clear();
        }
        let record = sweep::simulate(trial.plan).ok().filter(|record| record.violations.is_empty());
        (self.watch)(self.runs.fetch_add(1, Ordering::Relaxed) + 1, self.budget, None);
        Some(Measures::new(&Analysis::new(&record?), base))
    }

    /// Whether a real API server might refuse the change.
    fn may_be_refused(&self, trial: &Loaded) -> bool {
        let mistakes = |it: &Loaded| it.warnings.iter().filter(|warning| warning.concern == Concern::Mistake).count();
        mistakes(trial) > mistakes(self.loaded)
    }

    fn dodges_a_fault(&self, trial: &Loaded) -> bool {
        self.lost_parts.iter().any(|part| part.replicas_in(&trial.plan) > part.replicas_in(&self.loaded.plan))
    }
}

pub struct Trials<'t> {
    runner: &'t Runner<'t>,
    sites: &'t [Site],
    /// The runs without a change. The first is the user's own, and the longer one comes last.
    pub bases: Vec<(Setup, Measures)>,
    /// The runs with a mere restart of one site (see [`Change::restarts`]).
    controls: Vec<(usize, Measures)>,
}

impl<'t> Trials<'t> {
    /// Has only the user's `own` run, until [`Trials::prepare`] adds the others.
    pub fn new(runner: &'t Runner<'t>, sites: &'t [Site], own: Measures) -> Trials<'t> {
        let setup = Setup { seed: runner.loaded.plan.seed, is_longer: false };
        Trials { runner, sites, bases: vec![(setup, own)], controls: Vec::new() }
    }

    pub fn prepare(&mut self, knobs: &[Knob]) {
        let (runner, first) = (self.runner, self.bases[0].0);
        let seeds = if runner.budget < 40 { 3 } else { 5 };
        self.add_seeds(seeds);
        // If some seeds have no harm, a change may avoid it by luck. More seeds make that unlikely.
        if runner.budget >= 64 && self.bases.iter().any(|(_, base)| !base.has_harm()) {
            self.add_seeds(2 * seeds);
        }
        let longer = Setup { is_longer: true, ..first };
        self.bases.extend(runner.measure(&[], longer, None).map(|measures| (longer, measures)));

        // Templates beyond the budget for controls are kept.
        let mut seen = SortedSet::new();
        let restarted = knobs.iter().flat_map(|knob| knob.changes[0].restarts(self.sites));
        let restarted = Vec::from_iter(restarted.filter(|site| seen.insert(*site)).take(runner.budget / 10));
        let control = |site: usize| {
            let sets = Vec::from_iter(self.sites[site].restart(site).map(|edit| edit.setting(self.sites)));
            Some((site, runner.measure(&sets, first, Some(&self.bases[0].1))?))
        };
        self.controls = restarted.into_par_iter().filter_map(control).collect();
    }

    fn add_seeds(&mut self, count: u64) {
        let (runner, first) = (self.runner, self.bases[0].0);
        let unchanged = |offset: u64| {
            let setup = Setup { seed: first.seed.wrapping_add(offset), ..first };
            Some((setup, runner.measure(&[], setup, None)?))
        };
        let more: Vec<_> = (self.bases.len() as u64..count).into_par_iter().filter_map(unchanged).collect();
        self.bases.extend(more);
    }

    /// Compares a change with the base of this number. `None` if it can't be tried.
    pub fn try_change(&self, change: &Change, number: usize) -> Option<Outcome<Differences>> {
        let restarted = change.restarts(self.sites).filter(|_| number == 0);
        let controls = restarted.map(|site| self.controls.iter().find(|control| control.0 == site));
        let controls = controls.collect::<Option<Vec<_>>>()?;
        let (setup, base) = &self.bases[number];
        let changed = self.runner.measure(&change.settings(self.sites), *setup, Some(base))?;
        let mut outcome = compare(base, &changed, change.may_hide, *setup);
        let beats =
            |control: &Measures| control.has_harm() && compare(control, &changed, change.may_hide, *setup).helps;
        outcome.helps &= controls.iter().all(|(_, control)| beats(control));
        if setup.is_longer {
            // The user could not repeat its figures with the printed settings.
            outcome.detail = Differences::default();
        }
        let helpful = (outcome.helps && number == 0).then_some(change.what.as_str());
        (self.runner.watch)(self.runner.runs(), self.runner.budget, helpful);
        Some(outcome)
    }
}
