//! Finds what would have helped against the harm of a run, by trying it (`sim run --advise`).
//!
//! The answer of a run has its harms, and [`compare`] weighs them. The table of settings, their
//! choice and the search are those of [`clustersim_whatif::advice`].
//!
//! Invariants: each trial is loaded with the same `--set` that is printed. The budget is a number
//! of runs that depends only on the record, so neither a clock nor threads change the result.

mod compare;

use std::sync::atomic::{AtomicUsize, Ordering};

pub use clustersim_analysis::harms::Measures;
use clustersim_manifest::Concern;
use clustersim_report::Report;
use clustersim_scenario::Loaded;
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::engine::record::advice::{Advice, Difference, Harm, Helpful};
use clustersim_whatif::advice::search::{self, Helper};
use clustersim_whatif::advice::site::Place;
use clustersim_whatif::advice::site::{Change, Site};
use clustersim_whatif::advice::suspects::Suspects;
use clustersim_whatif::advice::table;
use compare::Differences;
use rayon::prelude::*;

use crate::sweep;

/// The least budget that `--advise-runs` takes.
pub const LEAST_RUNS: usize = 12;
/// The most remedies.
const SHOWN: usize = 6;

/// Loads the input of the run with further values of `--set`. `None` if they are not valid.
pub type Load<'l> = dyn Fn(&[String]) -> Option<Loaded> + Sync + 'l;

/// The default number of runs: as many as take about 13 s of CPU. A scenario whose runs are too
/// slow for that gets 48 of them, or as many as take two minutes, but at least 20.
fn budget(record: &Record, loaded: &Loaded) -> usize {
    let cost = search::cost(record, loaded.resolved.len());
    (13_000_000 / cost).clamp((120_000_000 / cost).clamp(20, 48), 300) as usize
}

/// Searches for remedies against the harm in `record`, which is the run of `loaded`. `watch` gets
/// the numbers of finished and of allowed runs, and each change that helps with the first seed.
pub fn advise(
    loaded: &Loaded,
    record: &Record,
    load: &Load,
    most_runs: Option<usize>,
    jobs: usize,
    watch: &(dyn Fn(usize, usize, Option<&str>) + Sync),
) -> Advice {
    let (report, seed) = (Report::new(record), loaded.plan.seed);
    let own = Measures::new(&report, None);
    let budget = most_runs.unwrap_or_else(|| budget(record, loaded));
    let all = || report.answer().all();
    let harms =
        Vec::from_iter(all().map(|it| Harm { kind: it.kind, subject: it.subject.clone(), amount: it.measure.amount }));
    if harms.is_empty() {
        return Advice { seeds: vec![seed], budget, ..Advice::default() };
    }
    let harmed = Vec::from_iter(all().filter_map(|harm| harm.measure.object.clone()));
    let signs = Vec::from_iter(harms.iter().filter_map(|it| compare::sign(it.kind)));
    let sites = Site::of_scenario(&loaded.resolved);
    let knobs = table::knobs(&sites, &Suspects::new(&report.model, &loaded.plan, &harmed, &signs));

    let runs = AtomicUsize::new(0);
    let mistakes = |it: &Loaded| it.warnings.iter().filter(|warning| warning.concern == Concern::Mistake).count();
    let measure = |sets: &[String], seed: u64, base: Option<&Measures>| {
        let trial = load(&[sets, &[format!("seed={seed}")]].concat())?;
        // A real API server might refuse the change.
        if !sets.is_empty() && mistakes(&trial) > mistakes(loaded) {
            return None;
        }

        let record = sweep::simulate(trial.plan).ok().filter(|record| record.violations.is_empty());
        watch(runs.fetch_add(1, Ordering::Relaxed) + 1, budget, None);
        Some(Measures::new(&Report::new(&record?), base))
    };
    clustersim_whatif::threads(jobs).install(|| {
        // If some seeds have no harm, a change may avoid it by luck. More seeds make that unlikely.
        let (mut bases, wanted) = (vec![(seed, own)], if budget < 40 { 3 } else { 5 });
        for count in [wanted, 2 * wanted] {
            let is_enough = count > wanted && (budget < 64 || bases.iter().all(|(_, it)| it.has_harm()));
            let next = (bases.len() as u64..count).filter(|_| !is_enough && !knobs.is_empty());
            let next = Vec::from_iter(next.map(|offset| seed.wrapping_add(offset)));
            let more: Vec<_> = next.par_iter().filter_map(|seed| Some((*seed, measure(&[], *seed, None)?))).collect();
            bases.extend(more);
        }
        let controls = controls(&sites, &knobs, budget / 10);
        let control = |site: &usize| {
            let sets = Vec::from_iter(sites[*site].restart(*site).map(|edit| edit.setting(&sites)));
            Some((*site, measure(&sets, seed, Some(&bases[0].1))?))
        };
        let controls: Vec<(usize, Measures)> = controls.par_iter().filter_map(control).collect();
        let trial = |change: &Change, number: usize| {
            let restarted = Vec::from_iter(change.restarts(&sites).filter(|_| number == 0));
            let controls = restarted.iter().map(|site| controls.iter().find(|it| it.0 == *site));
            let controls = controls.collect::<Option<Vec<_>>>()?;
            let (seed, base) = &bases[number];
            let changed = measure(&change.settings(&sites), *seed, Some(base))?;
            let mut outcome = compare::compare(base, &changed, change.may_hide, *seed);
            let beats = |it: &Measures| it.has_harm() && compare::compare(it, &changed, change.may_hide, *seed).helps;
            outcome.helps &= controls.iter().all(|(_, control)| beats(control));
            watch(runs.load(Ordering::Relaxed), budget, (outcome.helps && number == 0).then_some(&change.what));
            Some(outcome)
        };
        let left = budget.saturating_sub(runs.load(Ordering::Relaxed));
        let found = search::search(&knobs, bases.len(), left, (budget / 14).clamp(2, SHOWN), &trial);
        Advice {
            harms,
            remedies: found.helpers.into_iter().map(|helper| helpful(helper, &sites)).collect(),
            seeds: bases.iter().map(|(seed, _)| *seed).collect(),
            harmless_seeds: bases.iter().filter(|(_, it)| !it.has_harm()).map(|(seed, _)| *seed).collect(),
            tried: found.tried,
            untried: found.untried,
            runs: runs.load(Ordering::Relaxed),
            budget,
        }
    })
}

/// The first sites that need a control (see [`Change::restarts`]). Other templates are kept.
fn controls(sites: &[Site], knobs: &[table::Knob], most: usize) -> Vec<usize> {
    let mut seen = clustersim_base::SortedSet::new();
    let all = knobs.iter().flat_map(|knob| knob.changes[0].restarts(sites));
    all.filter(|site| seen.insert(*site)).take(most).collect()
}

/// What gets better in the first seed, and what gets worse in any.
fn helpful(helper: Helper<Differences>, sites: &[Site]) -> Helpful {
    let mut worse: Vec<Difference> = Vec::new();
    for difference in helper.outcomes.iter().flat_map(|outcome| &outcome.detail[1]) {
        if !worse.iter().any(|it| it.kind == difference.kind && it.subject == difference.subject) {
            worse.push(difference.clone());
        }
    }
    let (set, better) = (helper.change.settings(sites), helper.outcomes[0].detail[0].clone());
    let patch = helper.change.patch(sites);
    Helpful {
        change: helper.change.what,
        patch,
        is_of_control_plane: helper.change.place == Place::ControlPlane,
        set,
        better,
        worse,
    }
}
