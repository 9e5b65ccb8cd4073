//! Finds what would have helped against the harm of a run, by trying it (`sim run --advise`).
//!
//! The answer of a run has its harms, and [`compare`] weighs them. The table of settings, their
//! choice and the search are those of [`clustersim_whatif::advice`].
//!
//! Undoing a harmful step is tried first ([`undo`]). A remedy must pass each of its [`trials`]:
//! several seeds, and a longer run. It may create no new harm, and may not add replicas of
//! something that a fault has hit completely.
//!
//! Invariants: each trial is loaded with the same `--set` that is printed. The budget is a number
//! of runs that depends only on the record, so neither a clock nor threads change the result.

mod compare;
mod trials;
mod undo;

pub use clustersim_analysis::harms::Measures;
use clustersim_base::SortedSet;
use clustersim_report::Report;
use clustersim_scenario::Loaded;
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::engine::record::advice::{Advice, Difference, Harm, Helpful};
use clustersim_whatif::advice::search::{self, Helper};
use clustersim_whatif::advice::site::{Change, Place, Site};
use clustersim_whatif::advice::suspects::Suspects;
use clustersim_whatif::advice::table;
use compare::Differences;
use trials::{Runner, Trials};

/// The least budget that `--advise-runs` takes.
pub const LEAST_RUNS: usize = 12;
/// The most remedies.
const SHOWN: usize = 6;

/// Loads the input of the run with further values of `--set`. `None` if they are not valid.
pub type Load<'l> = dyn Fn(&[String]) -> Option<Loaded> + Sync + 'l;

/// Gets the numbers of finished and of allowed runs, and each change that helps with the first
/// seed.
pub type Watch<'w> = dyn Fn(usize, usize, Option<&str>) + Sync + 'w;

/// The default number of runs: as many as take about 13 s of CPU. A scenario whose runs are too
/// slow for that gets 48 of them, or as many as take two minutes, but at least 20.
fn budget(record: &Record, loaded: &Loaded) -> usize {
    let cost = search::cost(record, loaded.resolved.len());
    (13_000_000 / cost).clamp((120_000_000 / cost).clamp(20, 48), 300) as usize
}

/// Searches for remedies against the harm in `record`, which is the run of `loaded`.
pub fn advise(
    loaded: &Loaded,
    record: &Record,
    load: &Load,
    most_runs: Option<usize>,
    jobs: usize,
    watch: &Watch,
) -> Advice {
    let (report, seed) = (Report::new(record), loaded.plan.seed);
    let own = Measures::new(&report, None);
    let budget = most_runs.unwrap_or_else(|| budget(record, loaded));
    let all = || report.answer().all();
    let harms = whole_harms(&report, &own);
    if harms.is_empty() {
        return Advice { seeds: vec![seed], budget, ..Advice::default() };
    }
    let harmed = Vec::from_iter(all().filter_map(|harm| harm.measure.object.clone()));
    let signs = Vec::from_iter(all().filter_map(|it| it.kind.weighing().sign));
    let sites = Site::of_scenario(&loaded.resolved);
    let knobs = table::knobs(&sites, &Suspects::new(&report.model, &loaded.plan, &harmed, &signs));
    let undos = undo::candidates(&report, loaded, &sites);

    let runner = Runner::new(&report, loaded, load, watch, budget);
    let mut trials = Trials::new(&runner, &sites, own);
    clustersim_whatif::threads(jobs).install(|| {
        if !(knobs.is_empty() && undos.is_empty()) {
            trials.prepare(&knobs);
        }
        let (trial, setups) = (|change: &Change, number| trials.try_change(change, number), trials.bases.len());
        let (mut first, mut last, mut tried) = (Vec::new(), Vec::new(), 0);
        for undo in undos.into_iter().take_while(|_| runner.runs_left() >= 2 * setups) {
            tried += 1;
            let helper = search::confirmed(undo.change, setups, &trial);
            if undo.is_urgent { &mut first } else { &mut last }.extend(helper);
        }
        let found = search::search(&knobs, setups, runner.runs_left(), (budget / 14).clamp(2, SHOWN), &trial);
        let helpers = first.into_iter().chain(found.helpers).chain(last);
        let seeds = || trials.bases.iter().filter(|(setup, _)| !setup.is_longer);
        Advice {
            harms,
            remedies: helpers.map(|helper| helpful(helper, &sites)).collect(),
            seeds: seeds().map(|(setup, _)| setup.seed).collect(),
            harmless_seeds: seeds().filter(|(_, base)| !base.has_harm()).map(|(setup, _)| setup.seed).collect(),
            tried: tried + found.tried,
            untried: found.untried,
            runs: runner.runs(),
            budget,
        }
    })
}

/// The harms and dips of a run, each with the sum of its episodes.
fn whole_harms(report: &Report, measures: &Measures) -> Vec<Harm> {
    let mut seen = SortedSet::new();
    let mut harms = Vec::new();
    for harm in report.answer().all().filter(|harm| seen.insert((harm.kind, &harm.subject))) {
        let amount = measures.all[&(harm.kind, harm.subject.clone())].amount;
        harms.push(Harm { kind: harm.kind.name(), subject: harm.subject.clone(), amount });
    }
    harms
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
