//! Answers "what does this change do to my cluster?": simulates the same seeds with and without the
//! change, and judges the difference.
//!
//! | module | job |
//! | --- | --- |
//! | [`change`], [`experiment`] | the changes become steps and faults without a time |
//! | `play`, `motion` | begins each of them when the cluster is steady, and ends the run |
//! | `gauges`, `requests` | what is measured in both runs |
//! | `blocked`, `harm`, `unknown`, `webhooks` | the findings of one seed |
//! | `causes`, `growth` | why pods are missing, and whether more nodes would help |
//! | [`answer`], `assumptions` | the verdict over all seeds |
//! | [`text`], [`markdown`], [`picture`] | the outputs |
//!
//! Invariant: both runs of a seed are equal until the first change begins.

pub mod answer;
mod assumptions;
mod blocked;
mod causes;
pub mod change;
pub mod experiment;
mod gauges;
mod growth;
mod harm;
pub mod markdown;
mod motion;
pub mod picture;
mod play;
mod requests;
mod state;
pub mod text;
mod unknown;
mod webhooks;

use std::cell::OnceCell;

use answer::{Answer, SeedResult};
use clustersim_base::{Duration, SortedSet};
use clustersim_objects::{Key, Object};
use clustersim_simulator::engine::ending;
use clustersim_simulator::engine::observer::Observer;
use clustersim_simulator::engine::record::Ending;
use experiment::Experiment;
pub use play::Unplayable;
use play::{Measured, Player};
use rayon::prelude::*;

use crate::sweep::STACK;
use crate::sweep::plan::Seeds;

/// Both runs of a seed, at their end.
struct Comparison<'c> {
    experiment: &'c Experiment,
    /// The run with the change.
    with: &'c Player<'c>,
    /// Its objects, and the pods that are not available.
    end: &'c Observer,
    ending: Ending,
    without: &'c Measured,
    /// The workloads, each with a pod for each set of labels that its pods have or had.
    samples: Vec<(&'c Key, &'c Object)>,
    /// Computed when the first Pending pod needs it.
    growth: OnceCell<SortedSet<Key>>,
}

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
        Comparison { experiment, samples, with: &with, end, ending, without: &without, growth: OnceCell::new() };
    let findings = [comparison.blocked(), comparison.harm(), comparison.unknowns()].concat();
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

/// `45 s`, `6 min 10 s`, `30 min`. Rounded up.
fn span(time: Duration) -> String {
    match time.as_millis().div_ceil(1000) {
        seconds @ 0..120 => format!("{seconds} s"),
        seconds if seconds.is_multiple_of(60) => format!("{} min", seconds / 60),
        seconds => format!("{} min {} s", seconds / 60, seconds % 60),
    }
}
