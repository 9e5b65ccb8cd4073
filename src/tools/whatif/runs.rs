//! Simulates both runs of each seed, and collects their findings.

use std::cell::OnceCell;

use clustersim_simulator::engine::ending;
use rayon::prelude::*;

use super::answer::{Answer, SeedResult};
use super::experiment::Experiment;
use super::play::{Player, Unplayable};
use super::{Comparison, requests, state};
use crate::sweep::STACK;
use crate::sweep::plan::Seeds;

/// Simulates all seeds on `jobs` threads. The answer does not depend on their number.
pub fn answer(experiment: &Experiment, seeds: Seeds, jobs: usize) -> Result<Answer, Unplayable> {
    let pool = rayon::ThreadPoolBuilder::new().num_threads(jobs).stack_size(STACK).build();
    let pool = pool.expect("the system gives as many threads as it has cores");
    let seeds: Vec<u64> = seeds.iter().collect();
    let results: Vec<_> = pool.install(|| seeds.par_iter().map(|seed| compare(experiment, *seed)).collect());
    Ok(Answer::new(experiment, results.into_iter().collect::<Result<_, _>>()?))
}

fn compare(experiment: &Experiment, seed: u64) -> Result<SeedResult, Unplayable> {
    let mut plan = experiment.plan.clone();
    plan.seed = seed;
    let mut with = Player::steady(experiment, plan.clone())?;
    with.make_changes()?;
    if experiment.has_test_traffic && experiment.own_end.is_none() {
        requests::end_after_failures(&mut plan, &with.measured);
    }
    let without = Player::steady(experiment, plan)?.leave_alone(with.now())?;
    let (end, recorder) = (with.observer(), with.recorder());
    let ending = ending::of(with.now(), end, recorder.facts(), recorder.event_objects.all());
    let pods = with.owners.iter().filter_map(|(pod, owner)| Some((owner, state::get(end, pod).or(with.old(pod))?)));
    let mut samples: Vec<_> = pods.collect();
    samples.dedup_by_key(|(owner, pod)| (*owner, pod.pod_labels()));
    let comparison =
        Comparison { experiment, seed, samples, with: &with, end, ending, without: &without, growth: OnceCell::new() };
    let findings = comparison.findings();
    Ok(SeedResult {
        seed,
        findings,
        effects: comparison.effects(),
        unhealthy: with.unhealthy.clone(),
        assumptions: comparison.assumptions(),
        took: with.last_effect.since(with.measured.begin),
        is_steady: with.is_steady,
        runs: [without, with.measured],
    })
}
