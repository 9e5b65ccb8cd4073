//! Finds what would have helped against the harm of a run, by trying it (`sim run --advise`).
//!
//! The answer of a run has its harms, and [`compare`] weighs them. The table of settings, their
//! choice and the search are those of [`clustersim_whatif::advice`].
//!
//! Undoing a harmful step is tried first ([`undo`]). A remedy must pass the [`Trial`], and may not
//! add replicas of something that a fault has hit completely.
//!
//! Invariants: each trial is loaded with the same `--set` that is printed. The budget is a number
//! of runs that depends only on the record, so neither a clock nor threads change the result.
//!
//! A remedy is confirmed with five seeds, or with three if the budget has fewer than 40 runs.

mod bench;
mod compare;
mod undo;

use bench::{Scenario, Settings};
use clustersim_analysis::Analysis;
pub use clustersim_analysis::harms::Measures;
use clustersim_analysis::metrics::HarmKind;
use clustersim_analysis::symptoms::of_lost_node;
use clustersim_base::{SortedMap, SortedSet};
use clustersim_objects::Key;
use clustersim_report::Report;
use clustersim_scenario::Loaded;
use clustersim_simulator::engine::plan::symptom::Symptom;
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::engine::record::advice::{Advice, Difference, Harm, Helpful};
use clustersim_whatif::advice::site::{Change, Edit, Place, Site};
use clustersim_whatif::advice::suspects::Suspects;
use clustersim_whatif::advice::table::{self, Knob};
use clustersim_whatif::advice::trial::{Outcome, Trial};
use clustersim_whatif::advice::{repairs, search};
use compare::Differences;
use rayon::prelude::*;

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
    let budget = most_runs.unwrap_or_else(|| budget(record, loaded));
    let all = || report.answer().all();
    let harms = whole_harms(&report);
    if harms.is_empty() {
        return Advice { seeds: vec![seed], budget, ..Advice::default() };
    }
    let harmed = Vec::from_iter(all().filter_map(|harm| harm.measure.object.clone()));
    let signs = Vec::from_iter(all().filter_map(|it| it.kind.weighing().sign));
    let sites = Site::of_scenario(&loaded.resolved);
    let knobs = table::knobs(&sites, &Suspects::new(&report, &loaded.plan, &harmed, &signs));
    let mut knobs = with_repairs(knobs, &sites, &record.inventory.symptoms);
    for stranded in harmed.iter().filter(|workload| of_lost_node(&report.model, workload).is_some()) {
        knobs.retain(|knob| !knob.changes[0].edits.iter().any(|edit| only_starts_a_pod(edit, &sites, stranded)));
    }
    let undos = undo::candidates(&report, loaded, &sites);

    if knobs.is_empty() && undos.is_empty() {
        return Advice { harms, seeds: vec![seed], budget, ..Advice::default() };
    }
    clustersim_simulation::threads(jobs).install(|| {
        let trial = prepared_trial(&report, loaded, load, budget);
        let restarts = restarts(&trial, &sites, &knobs, budget / 10);
        let setups = trial.setups();
        let runs_left = || budget.saturating_sub(trial.bench.runs());
        let settings =
            |change: &Change, restarts| Settings { sets: change.settings(&sites), may_hide: change.may_hide, restarts };
        let attempt = |change: &Change, setup: usize| {
            let restarted = if setup == 0 { Vec::from_iter(change.restarts(&sites)) } else { Vec::new() };
            let restarts = restarted.iter().map(|site| restarts.get(site).cloned()).collect::<Option<_>>()?;
            let outcome = trial.attempt(&settings(change, restarts), setup).ok()?;
            watch(trial.bench.runs(), budget, (outcome.passes() && setup == 0).then_some(change.what.as_str()));
            Some(outcome)
        };
        let (mut first, mut last, mut tried) = (Vec::new(), Vec::new(), 0);
        for undo in undos.into_iter().take_while(|_| runs_left() >= 2 * setups.len()) {
            tried += 1;
            let outcomes = trial.until_it_fails(&settings(&undo.change, Vec::new()));
            if let Some(outcomes) = outcomes.ok().filter(|all| all.iter().all(Outcome::passes)) {
                watch(trial.bench.runs(), budget, Some(&undo.change.what));
                let mut remedy = helpful(undo.change, &outcomes, &sites);
                // A step that no longer runs does not succeed.
                remedy.better.retain(|it| it.kind != HarmKind::FailedStep.name() || it.subject != undo.step);
                if undo.is_urgent { &mut first } else { &mut last }.push(remedy);
            }
        }
        let found = search::search(&knobs, setups.len(), runs_left(), (budget / 14).clamp(2, SHOWN), &attempt);
        let of_table = found.helpers.into_iter().map(|helper| helpful(helper.change, &helper.outcomes, &sites));
        Advice {
            harms,
            remedies: first.into_iter().chain(of_table).chain(last).collect(),
            seeds: setups.iter().filter(|setup| !setup.is_longer).map(|setup| setup.seed).collect(),
            harmless_seeds: harmless_seeds(&trial),
            tried: tried + found.tried,
            untried: found.untried,
            runs: trial.bench.runs(),
            budget,
        }
    })
}

/// Whether an edit of a workload whose node was down in a dump would only start the replacement
/// that its pod gets anyway.
fn only_starts_a_pod(edit: &Edit, sites: &[Site], workload: &Key) -> bool {
    let opens_nodes = ["nodeSelector", "affinity", "nodeName"].iter().any(|field| edit.path.as_str().contains(field));
    !opens_nodes && edit.site.is_some_and(|site| sites[site].is(workload))
}

/// Replaces the knobs of the workloads whose pods were broken in a dump by their repairs.
fn with_repairs(mut knobs: Vec<Knob>, sites: &[Site], symptoms: &[Symptom]) -> Vec<Knob> {
    let rank = knobs.first().map_or(0, |knob| knob.rank) + 1;
    let mut broken = SortedSet::new();
    let mut all = Vec::new();
    for symptom in symptoms.iter().filter(|symptom| symptom.is_of_unready_pod()) {
        if repairs::site_of(sites, symptom).is_some_and(|site| broken.insert(site)) {
            all.extend(repairs::changes(sites, symptom).into_iter().map(|change| Knob {
                changes: vec![change],
                rank,
                answers: None,
            }));
        }
    }
    knobs.retain(|knob| !knob.changes[0].edits.iter().any(|edit| edit.site.is_some_and(|site| broken.contains(&site))));
    all.extend(knobs);
    all
}

/// Whether further values of `--set` pass the trial against the harm in the run of `load`.
pub(crate) fn passes_trial(load: &Load, sets: Vec<String>) -> bool {
    let Some(loaded) = load(&[]) else { return false };
    let Ok(record) = clustersim_simulation::simulate(loaded.plan.clone()) else { return false };
    let trial = Scenario::trial(&Analysis::new(&record), &loaded, load, 1);
    let outcomes = trial.until_it_fails(&Settings { sets, may_hide: false, restarts: Vec::new() });
    outcomes.is_ok_and(|all| all.iter().all(Outcome::passes))
}

/// A trial whose runs without a remedy are simulated, so that the budget can count them.
fn prepared_trial<'t>(own: &Analysis, loaded: &'t Loaded, load: &'t Load<'t>, budget: usize) -> Trial<Scenario<'t>> {
    let simulate =
        |trial: &Trial<Scenario>| (0..trial.setups().len()).into_par_iter().for_each(|it| _ = trial.control(it));
    let seeds = if budget < 40 { 3 } else { 5 };
    let mut trial = Scenario::trial(own, loaded, load, seeds);
    simulate(&trial);
    // If some seeds have no harm, a change may avoid it by luck. More seeds make that unlikely.
    if budget >= 64 && !harmless_seeds(&trial).is_empty() {
        for offset in seeds..2 * seeds {
            trial.add_seed(loaded.plan.seed.wrapping_add(offset));
        }
        simulate(&trial);
    }
    trial.drop_failed_setups();
    trial
}

fn harmless_seeds(trial: &Trial<Scenario>) -> Vec<u64> {
    let usual = trial.setups().into_iter().enumerate().filter(|(_, setup)| !setup.is_longer);
    let harmless = usual.filter(|(number, _)| trial.control(*number).is_ok_and(|run| !run.has_harm()));
    harmless.map(|(_, setup)| setup.seed).collect()
}

/// The runs with a mere restart of one site (see [`Change::restarts`]). The templates beyond the
/// first `most` ones are kept as they are.
fn restarts(trial: &Trial<Scenario>, sites: &[Site], knobs: &[Knob], most: usize) -> SortedMap<usize, Measures> {
    let mut seen = SortedSet::new();
    let restarted = knobs.iter().flat_map(|knob| knob.changes[0].restarts(sites));
    let restarted = Vec::from_iter(restarted.filter(|site| seen.insert(*site)).take(most));
    let restart = |site: usize| {
        let sets = Vec::from_iter(sites[site].restart(site).map(|edit| edit.setting(sites)));
        Some((site, trial.bench.measure(&sets, trial.setups()[0], trial.control(0).ok()).ok()?))
    };
    SortedMap::from_iter(restarted.into_par_iter().filter_map(restart).collect::<Vec<_>>())
}

/// The harms and dips of a run, each with the sum of its episodes.
fn whole_harms(report: &Report) -> Vec<Harm> {
    let mut seen = SortedSet::new();
    let mut harms = Vec::new();
    for harm in report.answer().all().filter(|harm| seen.insert((harm.kind, &harm.subject))) {
        let amount = report.measures().all[&(harm.kind, harm.subject.clone())].amount;
        harms.push(Harm { kind: harm.kind.name(), subject: harm.subject.clone(), amount });
    }
    harms
}

/// What gets better in the first seed, and what gets worse in any.
fn helpful(change: Change, outcomes: &[Outcome<Differences>], sites: &[Site]) -> Helpful {
    let mut worse: Vec<Difference> = Vec::new();
    for difference in outcomes.iter().flat_map(|outcome| &outcome.benefit.detail[1]) {
        if !worse.iter().any(|it| it.kind == difference.kind && it.subject == difference.subject) {
            worse.push(difference.clone());
        }
    }
    let (set, better) = (change.settings(sites), outcomes[0].benefit.detail[0].clone());
    let patch = change.patch(sites);
    Helpful { change: change.what, patch, is_of_control_plane: change.place == Place::ControlPlane, set, better, worse }
}
