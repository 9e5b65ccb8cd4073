//! Predicts a scenario for this host, and runs it there until the milestones are decided.
//!
//! A real run is *disturbed*, and is repeated, if the host was busy before or after it, or if its
//! components were often woken late. This tells a host that is too slow from a model that is wrong.

use std::collections::BTreeMap;
use std::ops::Range;

use clustersim_base::{Duration, Time};
use clustersim_protocol::wire::Address;
use clustersim_real::clock::monotonic;
use clustersim_real::control::Lag;
use clustersim_real::supervisor::RealOutcome;
use clustersim_real::{busy, capacity, interrupt, supervisor, threads};
use clustersim_report::Report;
use clustersim_scenario::{Loaded, Source};
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::host::sim;

use super::milestones::{self, Milestone, MilestoneRank};
use super::overlap::{self, Overlap};
use super::table::amount;
use super::{
    MilestoneResults, Profile, Sides, Timeline, Validation, ValidationError, ValidationOptions, chance, picture,
    refutation,
};
use crate::two_samples::{self, Ruling, mostly};

/// The progress of a validation.
pub enum ValidationProgress {
    Predicted {
        seed: usize,
    },
    /// These real runs begin, counted from 1. `left`: the time for them and for all that are due.
    Begun {
        runs: Range<usize>,
        left: Duration,
        /// Why the runs so far are not enough, if that was not planned.
        reason: Option<String>,
    },
    /// `elapsed`: the time since the first real run began.
    Measured {
        elapsed: Duration,
        left: Duration,
    },
}

/// Several real runs report their progress at once.
pub type Progress<'p> = &'p (dyn Fn(ValidationProgress) + Sync);

/// This many seeds show when a run works.
const SEEDS_OF_OVERLAP: usize = 10;
/// A run that waits for its launch checks for an interrupt this often.
const WAIT_STEP: Duration = Duration::from_millis(200);

/// No runs are added beyond this time for all of them.
const PATIENCE: Duration = Duration::from_secs(20 * 60);

/// A scenario, with the values of `--set`.
#[derive(Clone, Copy)]
pub struct Subject<'s> {
    pub source: &'s Source,
    pub sets: &'s [String],
}

impl Subject<'_> {
    fn load(self, seed: usize) -> Result<Loaded, ValidationError> {
        let sets = [self.sets, &[format!("seed={seed}")]].concat();
        clustersim_scenario::load(self.source, &sets)
            .and_then(|loaded| clustersim_scenario::secrets::reloaded_without_values(self.source, loaded))
            .map_err(ValidationError::Input)
    }
}

/// The simulated runs, and the real ones so far.
pub struct Prediction {
    seen: BTreeMap<Milestone, Sides>,
    validation: Validation,
    has_busy_profile: bool,
    overlap: Overlap,
    /// The most real runs at the same time.
    at_once: usize,
    have_overlapped: bool,
    /// The seeds of the valid real runs.
    real_seeds: Vec<usize>,
}

/// The part of the scenario's question that depends the most on chance.
pub struct Need {
    pub milestone: String,
    /// The number of real runs that it may need, and their time.
    pub runs: usize,
    pub takes: Duration,
}

impl Prediction {
    pub fn simulate(
        subject: Subject,
        wanted: &ValidationOptions,
        profile: &Profile,
        options: &supervisor::Options,
        progress: Progress,
    ) -> Result<Prediction, ValidationError> {
        let first = subject.load(1)?.plan;
        let unsupported = supervisor::unsupported(&first);
        if !unsupported.is_empty() {
            return Err(ValidationError::Unsupported(unsupported));
        }
        let validation = Validation {
            scenario: first.name.to_string(),
            options: wanted.clone(),
            length: first.length(),
            noise: profile.noise(),
            runtime: options.runtime.name(),
            profile: Some(profile.clone()),
            ..Validation::default()
        };
        let mut prediction = Prediction {
            seen: BTreeMap::new(),
            validation,
            has_busy_profile: profile.provenance.was_busy,
            overlap: Overlap::new(&first, profile),
            at_once: 1,
            have_overlapped: false,
            real_seeds: Vec::new(),
        };

        // A few seeds show how many runs can share the host, which the prediction depends on.
        for seed in 1..=wanted.seeds.min(SEEDS_OF_OVERLAP) {
            let record = prediction.add_simulated(subject, seed, profile)?;
            prediction.overlap.add(&record);
        }
        let room = capacity::runs_at_once(&first, &options.runtime).map_err(failure_of_host)?;
        prediction.at_once = prediction.overlap.most_runs(&prediction.rows()).min(room as usize).max(1);
        prediction.seen.clear();

        let crowded = prediction.overlap.crowded(profile, prediction.size_of_group(wanted.repeat));
        for seed in 1..=wanted.seeds {
            let record = prediction.add_simulated(subject, seed, &crowded)?;
            if seed <= picture::MOST_LINES {
                prediction.validation.timelines.0.push(timeline(&record));
            }
            progress(ValidationProgress::Predicted { seed });
        }
        Ok(prediction)
    }

    fn add_simulated(&mut self, subject: Subject, seed: usize, profile: &Profile) -> Result<Record, ValidationError> {
        not_interrupted()?;
        let mut plan = subject.load(seed)?.plan;
        profile.apply(&mut plan);
        let record = sim::run(plan, Options::default(), &mut |_| {});
        for (milestone, value) in milestones::reached_in(&record).0 {
            self.seen.entry(milestone).or_default().0.push((seed, value));
        }
        self.validation.seeds = seed;
        Ok(record)
    }

    /// The number of real runs that begin together, if this many are due.
    fn size_of_group(&self, due: usize) -> usize {
        due.div_ceil(due.div_ceil(self.at_once).max(1))
    }

    /// `None` if the wanted number of real runs is enough for the scenario's question.
    pub fn need(&self) -> Option<Need> {
        let Validation { seeds, options, .. } = &self.validation;
        let is_asked = |row: &MilestoneResults| {
            row.milestone.rank == MilestoneRank::Question && mostly(row.predicted.len(), *seeds)
        };
        let row = self.rows().into_iter().filter(is_asked).max_by_key(chance::runs_needed)?;
        let runs = Some(chance::runs_needed(&row)).filter(|runs| *runs > options.repeat)?;
        Some(Need { milestone: row.milestone.name, runs, takes: self.time_for(runs) })
    }

    /// The time for this many real runs.
    fn time_for(&self, runs: usize) -> Duration {
        self.overlap.takes(self.size_of_group(runs)) * runs.div_ceil(self.at_once) as u64
    }

    /// The most valid real runs that will be made, as far as the runs so far tell.
    pub fn most_runs(&self) -> usize {
        let Validation { options, rows, seeds, .. } = &self.validation;
        let affordable = (PATIENCE.nanos() / self.time_for(self.at_once).nanos().max(1)) as usize * self.at_once;
        let needed = self.need().map_or(options.repeat, |need| need.runs);
        if !options.may_add_runs {
            return options.repeat;
        }
        let to_confirm = if needed > affordable { options.repeat } else { 3 * needed };
        let to_refute = if rows.iter().any(|row| row.is_suspect) { 2 * refutation::least_runs(rows.len()) } else { 0 };
        affordable.min(to_refute.min(*seeds).max(to_confirm)).max(options.repeat)
    }

    /// The number of further valid runs after which the milestones are judged.
    fn runs_due(&self) -> usize {
        let Validation { options, rows, repeats, .. } = &self.validation;
        if *repeats < options.repeat {
            return options.repeat - repeats;
        }
        let to_refute = refutation::least_runs(rows.len()).saturating_sub(*repeats);
        let due = if to_refute > 0 && rows.iter().any(|row| row.is_suspect) { to_refute } else { options.repeat };
        due.min(self.most_runs().saturating_sub(*repeats))
    }

    /// Runs a scenario for real, and compares.
    pub fn check(
        mut self,
        subject: Subject,
        options: &supervisor::Options,
        progress: Progress,
    ) -> Result<Validation, ValidationError> {
        let least = self.validation.options.repeat;
        let began = monotonic();
        let (mut was_busy, mut disturbed) = (busy::is_busy(), Vec::new());
        let (mut next_seed, mut useful_groups, mut lost_groups) = (1, 0, 0);
        let mut reason = None;
        loop {
            let before = self.validation.repeats;
            // After disturbed runs, fewer may be affordable than when the milestones were judged.
            let due = self.runs_due().max(1);
            let runs = self.size_of_group(due);
            let left = self.overlap.takes(runs) + self.time_for(due - runs);
            progress(ValidationProgress::Begun { runs: before + 1..before + 1 + runs, left, reason });
            let since_begin = || Duration::from_nanos(monotonic() - began);
            let end = since_begin() + left;
            let tick = || {
                let elapsed = since_begin();
                progress(ValidationProgress::Measured { elapsed, left: end.saturating_sub(elapsed) });
            };
            let outcomes = self.run_together(subject, next_seed..next_seed + runs, options, &tick)?;
            self.have_overlapped |= runs > 1;
            let is_busy = busy::is_busy();
            for (seed, outcome) in (next_seed..).zip(outcomes) {
                self.note_host(&outcome);
                if let Some(trouble) = outcome.troubles.first() {
                    self.validation.invalid.push(trouble.clone());
                } else if let Some(why) = self.disturbance(&outcome, was_busy || is_busy) {
                    self.validation.invalid.push(why);
                    disturbed.push((seed, outcome));
                } else {
                    self.add_run(seed, outcome);
                }
            }
            let valid = self.validation.repeats - before;
            if 2 * valid < runs && !was_busy && !is_busy {
                // The runs may have disturbed each other.
                self.at_once = (runs / 2).max(1);
            }
            if valid == 0 {
                lost_groups += 1;
            } else {
                useful_groups += 1;
            }
            if valid > 0 && self.validation.repeats >= least && self.judge() {
                return Ok(self.validation);
            }
            if lost_groups > useful_groups + least.min(2) {
                return self.give_up(disturbed);
            }
            reason = if valid < runs { self.validation.invalid.last().cloned() } else { self.open_milestone() };
            was_busy = is_busy;
            next_seed += runs;
        }
    }

    /// Describes the first milestone that needs further runs.
    fn open_milestone(&self) -> Option<String> {
        let row = self.validation.rows.iter().find(|row| row.comparison.verdict == Ruling::Inconclusive)?;
        let [predicted, measured] = [&row.predicted, &row.measured].map(|values| amount(row.milestone.unit, values));
        Some(format!("\"{}\" is open: predicted {predicted}, measured {measured}", row.milestone.name))
    }

    /// Makes a real run for each seed. The journals of the last one are kept, if any are.
    fn run_together(
        &self,
        subject: Subject,
        seeds: Range<usize>,
        options: &supervisor::Options,
        tick: &(dyn Fn() + Sync),
    ) -> Result<Vec<RealOutcome>, ValidationError> {
        let began = monotonic();
        let launches = Vec::from_iter(seeds.clone().zip(self.overlap.delays(seeds.len())));
        let outcomes = threads::for_all(&launches, |(seed, delay)| {
            let loaded = subject.load(*seed)?;
            wait_until(began + delay.nanos())?;
            let journals = if seed + 1 == seeds.end { options.journals.clone() } else { None };
            let options = supervisor::Options { journals, ..options.clone() };
            supervisor::run(&loaded.resolved, loaded.plan, &options, &mut |_| tick()).map_err(failure_of_host)
        });
        not_interrupted()?;
        outcomes.into_iter().collect()
    }

    fn disturbance(&self, outcome: &RealOutcome, is_busy: bool) -> Option<String> {
        if is_busy {
            Some("other programs used the cores".to_owned())
        } else if self.has_busy_profile {
            Some("other programs used the cores while the profile was measured".to_owned())
        } else {
            too_slow(&outcome.lags)
        }
    }

    fn note_host(&mut self, outcome: &RealOutcome) {
        self.validation.links.insert(outcome.links.clone());
        for shortcoming in &outcome.shortcomings {
            if !self.validation.notes.contains(shortcoming) {
                self.validation.notes.push(shortcoming.clone());
            }
        }
        for (address, lag) in outcome.lags.iter().filter(|(address, _)| is_control_plane(address)) {
            self.validation.lags.entry(address.to_string()).or_default().add(lag);
        }
    }

    fn add_run(&mut self, seed: usize, outcome: RealOutcome) {
        for (milestone, value) in milestones::reached_in(&outcome.record).0 {
            self.seen.entry(milestone).or_default().1.push((seed, value));
        }
        self.validation.stats.push(outcome.stats);
        self.validation.timelines.1.push(timeline(&outcome.record));
        self.validation.repeats += 1;
        self.real_seeds.push(seed);
    }

    fn rows(&self) -> Vec<MilestoneResults> {
        let Validation { seeds, repeats, options, .. } = &self.validation;
        let row = |(milestone, sides)| MilestoneResults::new(milestone, sides, (*seeds, *repeats), options);
        self.seen.clone().into_iter().map(row).collect()
    }

    /// Gives the milestones their verdicts. Returns whether no further runs follow.
    fn judge(&mut self) -> bool {
        let mut rows = self.rows();
        let counts = (self.validation.seeds, self.validation.repeats);
        let noise = self.validation.noise.unwrap_or_default();
        let paired_seeds = Vec::from_iter(self.real_seeds.iter().copied().filter(|seed| *seed <= counts.0));
        let all = rows.len();
        let have_overlapped = self.have_overlapped;
        let is_noise = |row: &MilestoneResults| {
            chance::differs_by_noise(row, counts, noise) || (have_overlapped && overlap::may_explain(row, counts.1))
        };
        for row in &mut rows {
            chance::revise(row, counts, noise);
            if row.comparison.verdict == Ruling::Refuted {
                let is_noise = is_noise(row);
                row.is_suspect = !is_noise && !refutation::is_certain(row, &paired_seeds, all);
                if is_noise || row.is_suspect {
                    row.comparison.verdict = Ruling::Inconclusive;
                }
            }
        }
        two_samples::correct(&mut Vec::from_iter(rows.iter_mut().map(|row| &mut row.comparison.p)));
        self.validation.rows = rows;
        let is_last = self.validation.count(Ruling::Refuted) > 0 || self.runs_due() == 0;
        for row in self.validation.rows.iter_mut().filter(|row| row.comparison.verdict == Ruling::Inconclusive) {
            // The scenario's question is worth further runs, which may still confirm it.
            if is_noise(row) && (is_last || row.milestone.rank == MilestoneRank::Detail) {
                row.comparison.verdict = Ruling::NotMeasurable;
            }
        }
        is_last || self.validation.count(Ruling::Inconclusive) == 0
    }

    /// Shows the times of the disturbed runs, without a verdict.
    fn give_up(mut self, disturbed: Vec<(usize, RealOutcome)>) -> Result<Validation, ValidationError> {
        if disturbed.is_empty() {
            let reasons = self.validation.invalid.join("; ");
            return Err(ValidationError::Host(format!("more runs were invalid than valid: {reasons}")));
        }
        for (seed, outcome) in disturbed {
            self.add_run(seed, outcome);
        }
        self.judge();
        for row in &mut self.validation.rows {
            row.comparison.verdict = Ruling::Inconclusive;
            row.is_suspect = false;
        }
        Ok(Validation { is_busy: true, ..self.validation })
    }
}

fn failure_of_host(error: std::io::Error) -> ValidationError {
    ValidationError::Host(error.to_string())
}

/// Waits until the monotonic clock has this value.
fn wait_until(nanos: u64) -> Result<(), ValidationError> {
    loop {
        not_interrupted()?;
        let left = nanos.saturating_sub(monotonic());
        if left == 0 {
            return Ok(());
        }
        threads::pause(std::time::Duration::from_nanos(left.min(WAIT_STEP.nanos())));
    }
}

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
