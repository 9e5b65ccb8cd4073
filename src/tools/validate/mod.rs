//! Compares predictions with reality (`sim validate`): a scenario is simulated with many seeds and
//! run for real several times.
//!
//! [`milestones`] reads the same times from both kinds of records, `two_samples` compares their
//! distributions, and [`table`] writes the results. The simulated runs use the latencies of this
//! host ([`Profile`]); nothing else differs.
//!
//! [`cluster`] does the same with a real Kubernetes.
//!
//! A real run is invalid, and is repeated, if more than one in a hundred wake-ups of an etcd member
//! or a controller manager was late. This distinguishes a host that is too slow from a model that
//! is wrong.

pub mod cluster;
pub mod milestones;
mod picture;
pub mod table;

use std::collections::{BTreeMap, BTreeSet};

use clustersim_base::{Duration, Time};
use clustersim_protocol::wire::Address;
use clustersim_real::clock::monotonic;
use clustersim_real::control::Lag;
use clustersim_real::network::LinkMeans;
use clustersim_real::runtime::ContainerStats;
use clustersim_real::{interrupt, supervisor};
use clustersim_report::Report;
use clustersim_scenario::{InputError, Source};
use clustersim_simulator::engine::Options;
pub use clustersim_simulator::engine::plan::profile::Profile;
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::host::sim;
use milestones::{Milestone, MilestoneUnit, Reached};

use crate::two_samples::{self, SampleComparison};

/// The options of a validation.
#[derive(Clone, Debug)]
pub struct ValidationOptions {
    pub repeat: usize,
    /// The number of simulated runs.
    pub seeds: usize,
    /// How far medians may be apart: this part of the predicted median, in thousandths, or
    /// `tolerance`, whichever is more.
    pub tolerance_milli: u64,
    pub tolerance: Duration,
}

impl Default for ValidationOptions {
    /// 10 % or 50 ms.
    fn default() -> ValidationOptions {
        ValidationOptions { repeat: 5, seeds: 100, tolerance_milli: 100, tolerance: Duration::from_millis(50) }
    }
}

/// The results of one milestone over all runs.
#[derive(Clone, Debug)]
pub struct MilestoneResults {
    pub milestone: Milestone,
    /// The durations of its phase, or its amounts. Sorted.
    pub predicted: Vec<u64>,
    pub measured: Vec<u64>,
    /// The milestone in each run.
    pub runs: Sides,
    pub comparison: SampleComparison,
}

/// (predicted, measured), each a list of (seed, value).
pub type Sides = (Vec<(usize, Reached)>, Vec<(usize, Reached)>);

/// One figure of each run, sorted.
fn sorted(side: &[(usize, Reached)], figure: fn(&Reached) -> u64) -> Vec<u64> {
    let mut values: Vec<u64> = side.iter().map(|(_, reached)| figure(reached)).collect();
    values.sort_unstable();
    values
}

impl MilestoneResults {
    /// `counts` are the numbers of predicted and measured runs.
    fn new(milestone: Milestone, runs: Sides, counts: (usize, usize), wanted: &ValidationOptions) -> MilestoneResults {
        let [predicted, measured] = [&runs.0, &runs.1].map(|side| sorted(side, |reached| reached.phase));
        let least = match milestone.unit {
            MilestoneUnit::Time => wanted.tolerance.nanos() / 1000,
            // Counts are of pods or requests, so they may differ by one.
            MilestoneUnit::Count => 1,
        };
        let comparison =
            two_samples::compare(&milestone.name, &predicted, &measured, counts, wanted.tolerance_milli, least);
        MilestoneResults { milestone, predicted, measured, runs, comparison }
    }
}

#[derive(Clone, Debug, Default)]
pub struct Validation {
    pub scenario: String,
    pub options: ValidationOptions,
    /// The name and the version of the real cluster, if the runs were on one.
    pub cluster: Option<String>,
    pub rows: Vec<MilestoneResults>,
    pub repeats: usize,
    pub seeds: usize,
    /// Why each invalid real run is invalid.
    pub invalid: Vec<String>,
    /// The container runtime of the real runs.
    pub runtime: &'static str,
    /// The means by which links between machines were cut and delayed, over all real runs.
    pub links: BTreeSet<LinkMeans>,
    pub length: Duration,
    /// For each real run: the resources used by the containers that ran at its end.
    pub stats: Vec<Vec<ContainerStats>>,
    /// Late wake-ups of each process of the control plane, over all real runs.
    pub lags: BTreeMap<String, Lag>,
    /// Available replicas over time, (predicted, measured), one line per run.
    pub timelines: (Vec<Timeline>, Vec<Timeline>),
}

/// The number of available replicas of all workloads after each change.
pub type Timeline = Vec<(Time, u64)>;

fn timeline(record: &Record) -> Timeline {
    let report = Report::new(record);
    let mut changes: Vec<(Time, usize, u64)> = Vec::new();
    for (number, workload) in report.model.workloads.iter().enumerate() {
        changes.extend(workload.steps.iter().map(|step| (step.at, number, step.available)));
    }
    changes.sort();
    let mut now = vec![0; report.model.workloads.len()];
    let sum = |(at, number, available): (Time, usize, u64)| {
        now[number] = available;
        (Time::ZERO + at.since(report.model.start), now.iter().sum())
    };
    changes.into_iter().map(sum).collect()
}

impl Validation {
    /// Only the control plane counts: a kubelet may be late because a fault paused it.
    pub fn worst_lag_nanos(&self) -> u64 {
        self.lags.values().map(|lag| lag.worst_nanos).max().unwrap_or(0)
    }

    pub fn confirmed(&self) -> bool {
        !self.rows.is_empty() && self.rows.iter().all(|row| row.comparison.verdict == two_samples::Ruling::Confirmed)
    }
}

/// Why there is no result.
#[derive(Debug)]
pub enum ValidationError {
    Input(Vec<InputError>),
    /// The plan has parts that a real host can't do.
    Unsupported(Vec<String>),
    Host(String),
}

/// The progress of a validation.
pub enum ValidationProgress {
    Predicted {
        seed: usize,
    },
    /// `left`: the estimated time for all remaining real runs.
    Measured {
        repeat: usize,
        elapsed: Duration,
        left: Duration,
    },
}

/// The time that a real run needs besides its duration, to start and stop processes. Measured on an
/// idle machine; used until the first run is over.
const AROUND_A_RUN: Duration = Duration::from_secs(2);

/// Simulates, runs for real, and compares.
pub fn validate(
    source: &Source,
    sets: &[String],
    wanted: &ValidationOptions,
    profile: Option<&Profile>,
    options: &supervisor::Options,
    progress: &mut dyn FnMut(ValidationProgress),
) -> Result<Validation, ValidationError> {
    let load = |seed: usize| {
        let mut sets = sets.to_vec();
        sets.push(format!("seed={seed}"));
        clustersim_scenario::load(source, &sets)
            .and_then(|loaded| clustersim_scenario::secrets::reloaded_without_values(source, loaded))
            .map_err(ValidationError::Input)
    };
    let first = load(1)?;
    let unsupported = supervisor::unsupported(&first.plan);
    if !unsupported.is_empty() {
        return Err(ValidationError::Unsupported(unsupported));
    }
    let mut seen: BTreeMap<Milestone, Sides> = BTreeMap::new();
    let mut timelines = (Vec::new(), Vec::new());
    for seed in 1..=wanted.seeds {
        not_interrupted()?;
        let mut plan = load(seed)?.plan;
        if let Some(profile) = profile {
            profile.apply(&mut plan);
        }
        let record = sim::run(plan, Options::default(), &mut |_| {});
        for (milestone, value) in milestones::reached_in(&record).0 {
            seen.entry(milestone).or_default().0.push((seed, value));
        }
        if seed <= picture::MOST_LINES {
            timelines.0.push(timeline(&record));
        }
        progress(ValidationProgress::Predicted { seed });
    }
    let length = first.plan.length();
    let mut validation = Validation {
        scenario: first.plan.name.to_string(),
        seeds: wanted.seeds,
        runtime: options.runtime.name(),
        options: wanted.clone(),
        length,
        ..Validation::default()
    };
    let mut seed = 0;
    let mut takes = length + AROUND_A_RUN;
    while validation.repeats < wanted.repeat {
        not_interrupted()?;
        seed += 1;
        let loaded = load(seed)?;
        let repeat = validation.repeats + 1;
        let began = monotonic();
        let outcome = supervisor::run(&loaded.resolved, loaded.plan, options, &mut |elapsed| {
            let left = takes * (wanted.repeat - repeat + 1) as u64;
            progress(ValidationProgress::Measured {
                repeat,
                elapsed,
                left: Duration::from_nanos(left.nanos().saturating_sub(elapsed.nanos())),
            });
        });
        let outcome = outcome.map_err(|error| ValidationError::Host(error.to_string()))?;
        not_interrupted()?;
        takes = Duration::from_nanos(monotonic() - began);
        validation.links.insert(outcome.links.clone());
        for (address, lag) in outcome.lags.iter().filter(|(address, _)| is_control_plane(address)) {
            validation.lags.entry(address.to_string()).or_default().add(lag);
        }
        let trouble = outcome.troubles.first().cloned().or_else(|| too_slow(&outcome.lags));
        if let Some(trouble) = trouble {
            validation.invalid.push(trouble);
            if validation.invalid.len() > wanted.repeat {
                return Err(ValidationError::Host(format!(
                    "more runs were invalid than valid: {}",
                    validation.invalid.join("; ")
                )));
            }
            continue;
        }
        for (milestone, value) in milestones::reached_in(&outcome.record).0 {
            seen.entry(milestone).or_default().1.push((seed, value));
        }
        validation.stats.push(outcome.stats);
        timelines.1.push(timeline(&outcome.record));
        validation.repeats += 1;
    }
    let compare = |(milestone, sides)| MilestoneResults::new(milestone, sides, (wanted.seeds, wanted.repeat), wanted);
    validation.timelines = timelines;
    validation.rows = seen.into_iter().map(compare).collect();
    two_samples::correct(&mut validation.rows.iter_mut().map(|row| &mut row.comparison.p).collect::<Vec<_>>());
    Ok(validation)
}

/// Signals only set a flag ([`interrupt::watch`]), which must also be checked between two runs.
fn not_interrupted() -> Result<(), ValidationError> {
    if interrupt::asked() { Err(ValidationError::Host(supervisor::INTERRUPTED.to_owned())) } else { Ok(()) }
}

fn is_control_plane(address: &Address) -> bool {
    matches!(address, Address::Etcd(_) | Address::Api(_) | Address::Manager(_) | Address::Scheduler(_))
}

/// Checks whether more than one in a hundred wake-ups of an etcd member or a manager was late. A
/// single late wake-up is accepted, however short the run.
fn too_slow(lags: &BTreeMap<Address, Lag>) -> Option<String> {
    let slow = |(address, lag): (&Address, &Lag)| {
        let matters = matches!(address, Address::Etcd(_) | Address::Manager(_));
        (matters && lag.late * 100 > lag.wakes.max(100))
            .then(|| format!("{address} was woken late {} times of {}", lag.late, lag.wakes))
    };
    lags.iter().find_map(slow)
}
