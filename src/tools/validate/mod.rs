//! Compares predictions with reality (`sim validate`): a scenario is simulated with many seeds and
//! run for real several times.
//!
//! [`host`] makes the runs, and [`milestones`] reads the same times from both kinds of records.
//! `two_samples`, `chance` and `refutation` compare them, and [`table`] writes the results. The
//! simulated runs differ only in using the latencies of this host ([`Profile`]), which a
//! [`rehearsal`] completes. `overlap` lets several real runs share the host.
//!
//! [`cluster`] does the same with a real Kubernetes.

mod chance;
pub mod cluster;
pub mod host;
pub mod milestones;
mod overlap;
mod picture;
mod refutation;
pub mod rehearsal;
pub mod table;

use std::collections::{BTreeMap, BTreeSet};

use clustersim_base::{Duration, Time};
use clustersim_real::control::Lag;
use clustersim_real::network::LinkMeans;
use clustersim_real::runtime::ContainerStats;
use clustersim_scenario::InputError;
pub use clustersim_simulator::engine::plan::profile::Profile;
use milestones::{Milestone, MilestoneRank, MilestoneUnit, Reached};

use crate::two_samples::{self, Ruling, SampleComparison};

/// The options of a validation.
#[derive(Clone, Debug)]
pub struct ValidationOptions {
    pub repeat: usize,
    /// Whether further real runs follow while a milestone is inconclusive.
    pub may_add_runs: bool,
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
        ValidationOptions {
            repeat: 5,
            may_add_runs: true,
            seeds: 100,
            tolerance_milli: 100,
            tolerance: Duration::from_millis(50),
        }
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
    /// Whether each real run was compared with the simulated run of its seed.
    pub is_paired: bool,
    /// Whether it is inconclusive only because the runs are too few to refute it.
    pub is_suspect: bool,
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
        MilestoneResults { milestone, predicted, measured, runs, comparison, is_paired: false, is_suspect: false }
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
    /// What this host could not do. For a real cluster: how the copy differs from the scenario, and
    /// the verdicts of both.
    pub notes: Vec<String>,
    /// The container runtime of the real runs.
    pub runtime: &'static str,
    /// The means by which links between machines were cut and delayed, over all real runs.
    pub links: BTreeSet<LinkMeans>,
    pub length: Duration,
    /// The latencies of this host, from which the runs were predicted.
    pub profile: Option<Profile>,
    /// See [`Profile::noise`].
    pub noise: Option<Duration>,
    /// Whether other programs have disturbed most runs. The rows then include those runs.
    pub is_busy: bool,
    /// For each real run: the resources used by the containers that ran at its end.
    pub stats: Vec<Vec<ContainerStats>>,
    /// Late wake-ups of each process of the control plane, over all real runs.
    pub lags: BTreeMap<String, Lag>,
    /// Available replicas over time, (predicted, measured), one line per run.
    pub timelines: (Vec<Timeline>, Vec<Timeline>),
}

/// The number of available replicas of all workloads after each change.
pub type Timeline = Vec<(Time, u64)>;

impl Validation {
    /// Only the control plane counts: a kubelet may be late because a fault paused it.
    pub fn worst_lag_nanos(&self) -> u64 {
        self.lags.values().map(|lag| lag.worst_nanos).max().unwrap_or(0)
    }

    /// The number of milestones with this verdict.
    pub fn count(&self, verdict: Ruling) -> usize {
        self.rows.iter().filter(|row| row.comparison.verdict == verdict).count()
    }

    /// The milestones that the scenario asks for.
    fn questions(&self) -> impl Iterator<Item = &MilestoneResults> {
        self.rows.iter().filter(|row| row.milestone.rank == MilestoneRank::Question)
    }

    /// Whether the runs speak against the prediction, or say nothing about it.
    pub fn has_failed(&self) -> bool {
        self.count(Ruling::Confirmed) == 0 || self.count(Ruling::Inconclusive) + self.count(Ruling::Refuted) > 0
    }

    /// Confirmed details don't make up for a question that is not measurable.
    pub fn confirmed(&self) -> bool {
        let answers = Vec::from_iter(self.questions().map(|row| row.comparison.verdict));
        if !answers.is_empty() {
            return !self.has_failed() && answers.contains(&Ruling::Confirmed);
        }
        // On this host, "no request failed" alone says nothing about the simulation.
        let is_timed = |row: &MilestoneResults| {
            row.milestone.unit == MilestoneUnit::Time && row.comparison.verdict == Ruling::Confirmed
        };
        !self.has_failed() && (self.cluster.is_some() || self.rows.iter().any(is_timed))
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
