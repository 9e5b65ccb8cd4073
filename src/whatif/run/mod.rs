//! Simulates both runs of each seed, and passes them to the judges.
//!
//! | module | job |
//! | --- | --- |
//! | `simulation`, `motion`, `ageing` | begins each change when the cluster is steady, and ends the run |
//! | `warm_up` | the steady cluster that the questions of a survey share |
//! | `observed`, `causes`, `troubles` | the objects of a run, and the effects of the changes on them |
//! | `requests`, `drains` | test traffic, and the pods that drains have to evict |
//! | `unchanged`, `variants` | the run without the changes, and variants of an experiment |
//! | `watch`, `alone`, `fleet` | what node autoscalers do, with and without the changes |
//! | `measured` | which of several changes cause the gravest harm |
//! | `keepers` | the causes for which nodes stay |
//! | `after` | the cluster that a run leaves, as the start of further runs |

pub(crate) mod after;
mod ageing;
pub(crate) mod alone;
pub(crate) mod causes;
pub(crate) mod drains;
pub(crate) mod fleet;
pub(crate) mod keepers;
mod measured;
mod motion;
mod observed;
pub(crate) mod requests;
pub(crate) mod simulation;
pub(crate) mod sync;
pub(crate) mod troubles;
mod unchanged;
mod variants;
pub(crate) mod warm_up;
pub(crate) mod watch;

pub use measured::measure_cause;
pub(crate) use observed::ObservedRun;

use std::sync::Arc;

use alone::Alone;
use clustersim_analysis::difference::Course;
use clustersim_analysis::model::path_name;
use clustersim_base::Name;
use clustersim_objects::Key;
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::host::sim::Run;
use rayon::prelude::*;
use simulation::Simulation;
use unchanged::SharedRun;

use crate::answer::{Answer, SeedResult};
use crate::change::experiment::Experiment;
use crate::judge::{self, Ruling};

/// Why there is no answer.
#[derive(Clone, Debug)]
pub enum NoAnswer {
    /// An invariant of the simulator broke.
    Violation(String),
}

/// Simulates all seeds on `jobs` threads. The answer does not depend on their number.
pub fn answer(experiment: &Experiment, seeds: &[u64], jobs: usize) -> Result<Answer, NoAnswer> {
    // A trial within a comparison stays on its thread. While it waited for another pool, the thread
    // would begin further comparisons, and keep all their runs in memory.
    if jobs == 1 && rayon::current_thread_index().is_some() {
        let results = seeds.iter().map(|seed| compare(experiment, *seed, &SharedRun::new(1)));
        return Ok(Answer::new(experiment, results.collect::<Result<_, _>>()?));
    }
    experiment.progress.plan(seeds.len());
    clustersim_simulation::threads(jobs).install(|| SharedSeeds::new(seeds, 1).answer(experiment, true))
}

/// The seeds of several questions, each with its runs without changes. The experiments must have
/// the same cluster, base and limit, and differ only in their changes.
pub(crate) struct SharedSeeds(Vec<(u64, SharedRun)>);

impl SharedSeeds {
    pub fn new(seeds: &[u64], questions: usize) -> SharedSeeds {
        SharedSeeds(seeds.iter().map(|seed| (*seed, SharedRun::new(questions))).collect())
    }

    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// Answers a question on the current threads. `is_asked`: the user gets its findings.
    pub fn answer(&self, experiment: &Experiment, is_asked: bool) -> Result<Answer, NoAnswer> {
        let compare = |(seed, shared): &(u64, SharedRun)| {
            compare(experiment, *seed, shared).inspect(|result| experiment.progress.end(experiment, result, is_asked))
        };
        let results: Vec<_> = self.0.par_iter().map(compare).collect();
        Ok(Answer::new(experiment, results.into_iter().collect::<Result<_, _>>()?))
    }
}

/// The record of the run with the changes in one seed.
pub fn record(experiment: &Experiment, seed: u64) -> Result<Record, NoAnswer> {
    Ok(with_changes(experiment, seed)?.finish())
}

/// The run with the changes in one seed, at its end.
fn with_changes(experiment: &Experiment, seed: u64) -> Result<Run, NoAnswer> {
    let plan = Plan { seed, ..experiment.plan.clone() };
    let postpones = experiment.postpones_removals(Alone::simulate(experiment, &plan)?.as_ref());
    Ok(Simulation::run_seed(experiment, seed, &|simulation| simulation.make_changes(postpones))?.0.simulator)
}

fn compare(experiment: &Experiment, seed: u64, shared: &SharedRun) -> Result<SeedResult, NoAnswer> {
    let plan = Plan { seed, ..experiment.plan.clone() };
    let alone = shared.alone(experiment, &plan)?;
    let (mut with, start) = Simulation::run_seed(experiment, seed, &|simulation| {
        let start = unchanged::Start::new(&simulation.run);
        simulation.make_changes(experiment.postpones_removals(alone)).map(|()| start)
    })?;
    alone.iter().for_each(|alone| alone.excuse(&mut with));
    let without = start.measure(experiment, plan, &with.measured, shared)?;
    Ok(judged(with, without, alone))
}

fn judged(with: ObservedRun, without: Course, alone: Option<&Alone>) -> SeedResult {
    let Ruling { findings, assumptions } = judge::judge(&with, &without, alone);
    let mut unhealthy = with.unhealthy.clone();
    for (service, all) in judge::failing_anyway(&with, &without) {
        unhealthy.push(format!("the Service {} ({} of {} requests fail)", path_name(service), all.failed, all.sent));
    }
    SeedResult {
        seed: with.seed(),
        findings,
        effects: judge::describe(&with),
        nodes: fleet::due_to_changes(&with, alone),
        left_alone: alone.and_then(|alone| alone.change.clone()),
        upgrade: judge::Upgrade::of(&with),
        unhealthy,
        assumptions,
        took: with.last_effect.since(with.measured.begin),
        is_steady: with.is_steady,
        record: (with.experiment.keeps_record_of == Some(with.seed())).then(|| Arc::new(with.simulator.finish())),
        marks: with.marks,
        unsettled: with.unsettled,
        runs: [without, with.measured],
    }
}

/// Why a step has failed: the fields of the fact `StepFailed`.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct StepFailure {
    pub reason: Name,
    pub needs_force: Vec<Key>,
}
