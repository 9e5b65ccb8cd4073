//! Simulates both runs of each seed, and collects their findings.

pub(crate) mod alone;
pub(crate) mod fleet;
pub(crate) mod gauges;
pub(crate) mod motion;
pub(crate) mod requests;
pub(crate) mod simulation;
pub(crate) mod state;
pub(crate) mod trial;
pub(crate) mod unchanged;
pub(crate) mod watch;

use std::cell::OnceCell;

use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::engine::record::ending;
use rayon::prelude::*;

use super::Comparison;
use super::answer::{Answer, SeedResult};
use crate::change::experiment::Experiment;
use crate::judge::coverage::Coverage;
use crate::run::simulation::{NoAnswer, Simulation};
use crate::run::unchanged::SharedRun;

/// The stack of a thread: as much as the main thread has on most systems, because the parsers
/// recurse up to their depth limit.
pub const STACK: usize = 8 << 20;

/// Threads that can each load and simulate a scenario.
pub fn threads(jobs: usize) -> rayon::ThreadPool {
    let pool = rayon::ThreadPoolBuilder::new().num_threads(jobs).stack_size(STACK).build();
    pool.expect("the system gives as many threads as it has cores")
}

/// Simulates all seeds on `jobs` threads. The answer does not depend on their number.
pub fn answer(experiment: &Experiment, seeds: &[u64], jobs: usize) -> Result<Answer, NoAnswer> {
    // A trial within a comparison stays on its thread. While it waited for another pool, the thread
    // would begin further comparisons, and keep all their runs in memory.
    if jobs == 1 && rayon::current_thread_index().is_some() {
        let results = seeds.iter().map(|seed| compare(experiment, *seed, &SharedRun::new(1)));
        return Ok(Answer::new(experiment, results.collect::<Result<_, _>>()?));
    }
    Ok(answers(std::slice::from_ref(experiment), seeds, jobs, &|| {})?.remove(0))
}

/// Answers several questions, in their order. The experiments must have the same plan, base and
/// limit, and differ only in their changes. `done` is called once per question and seed.
pub fn answers(
    experiments: &[Experiment],
    seeds: &[u64],
    jobs: usize,
    done: &(dyn Fn() + Sync),
) -> Result<Vec<Answer>, NoAnswer> {
    let seeds: Vec<(u64, SharedRun)> = seeds.iter().map(|seed| (*seed, SharedRun::new(experiments.len()))).collect();
    let answer = |experiment: &Experiment| {
        let compare = |(seed, shared): &(u64, SharedRun)| compare(experiment, *seed, shared).inspect(|_| done());
        let results: Vec<_> = seeds.par_iter().map(compare).collect();
        Ok(Answer::new(experiment, results.into_iter().collect::<Result<_, _>>()?))
    };
    threads(jobs).install(|| experiments.par_iter().map(answer).collect::<Vec<_>>()).into_iter().collect()
}

fn compare(experiment: &Experiment, seed: u64, shared: &SharedRun) -> Result<SeedResult, NoAnswer> {
    let plan = Plan { seed, ..experiment.plan.clone() };
    let alone = shared.alone(experiment, &plan)?;
    let (mut with, start) = Simulation::run(experiment, &plan, &|run| {
        let start = unchanged::Start::of(experiment, run);
        run.make_changes(experiment.postpones_removals(alone)).map(|()| start)
    })?;
    alone.iter().for_each(|alone| alone.excuse(&mut with));
    let without = start.measure(experiment, plan, &with.measured, shared)?;
    let (end, recorder) = (with.observer(), with.recorder());
    let ending = ending::of(with.now(), end, recorder.facts(), recorder.event_objects.all());
    let coverage = Coverage::of(&with);
    let comparison = Comparison {
        experiment,
        seed,
        coverage,
        with: &with,
        end,
        ending,
        without: &without,
        alone,
        growth: OnceCell::new(),
    };
    let findings = comparison.findings();
    Ok(SeedResult {
        seed,
        findings,
        effects: comparison.effects(),
        nodes: comparison.fleet_change(),
        left_alone: alone.and_then(|alone| alone.change.clone()),
        unhealthy: with.unhealthy.clone(),
        assumptions: comparison.assumptions(),
        took: with.last_effect.since(with.measured.begin),
        is_steady: with.is_steady,
        runs: [without, with.measured],
    })
}
