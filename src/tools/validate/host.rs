//! Predicts a scenario for this host, and runs it there until the milestones are decided.
//!
//! A real run is *disturbed*, and is repeated, if the host was busy before or after it, or if its
//! components were often woken late. This tells a host that is too slow from a model that is wrong.

use std::collections::BTreeMap;

use clustersim_base::{Duration, Time};
use clustersim_protocol::wire::Address;
use clustersim_real::clock::monotonic;
use clustersim_real::control::Lag;
use clustersim_real::supervisor::RealOutcome;
use clustersim_real::{busy, interrupt, supervisor};
use clustersim_report::Report;
use clustersim_scenario::{Loaded, Source};
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::host::sim;

use super::milestones::{self, Milestone, MilestoneRank};
use super::{
    MilestoneResults, Profile, Sides, Timeline, Validation, ValidationError, ValidationOptions, chance, picture,
};
use crate::two_samples::{self, Ruling, mostly};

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
        progress: &mut dyn FnMut(ValidationProgress),
    ) -> Result<Prediction, ValidationError> {
        let first = subject.load(1)?.plan;
        let unsupported = supervisor::unsupported(&first);
        if !unsupported.is_empty() {
            return Err(ValidationError::Unsupported(unsupported));
        }
        let mut validation = Validation {
            scenario: first.name.to_string(),
            seeds: wanted.seeds,
            options: wanted.clone(),
            length: first.length(),
            noise: profile.noise(),
            ..Validation::default()
        };
        let mut seen: BTreeMap<Milestone, Sides> = BTreeMap::new();
        for seed in 1..=wanted.seeds {
            not_interrupted()?;
            let mut plan = subject.load(seed)?.plan;
            profile.apply(&mut plan);
            let record = sim::run(plan, Options::default(), &mut |_| {});
            for (milestone, value) in milestones::reached_in(&record).0 {
                seen.entry(milestone).or_default().0.push((seed, value));
            }
            if seed <= picture::MOST_LINES {
                validation.timelines.0.push(timeline(&record));
            }
            progress(ValidationProgress::Predicted { seed });
        }
        Ok(Prediction { seen, validation, has_busy_profile: profile.provenance.was_busy })
    }

    /// `None` if the wanted number of real runs is enough for the scenario's question.
    pub fn need(&self) -> Option<Need> {
        let Validation { seeds, options, length, .. } = &self.validation;
        let is_asked = |row: &MilestoneResults| {
            row.milestone.rank == MilestoneRank::Question && mostly(row.predicted.len(), *seeds)
        };
        let row = self.rows().into_iter().filter(is_asked).max_by_key(chance::runs_needed)?;
        let runs = Some(chance::runs_needed(&row)).filter(|runs| *runs > options.repeat)?;
        Some(Need { milestone: row.milestone.name, runs, takes: (*length + AROUND_A_RUN) * runs as u64 })
    }

    /// The most valid real runs that will be made.
    pub fn most_runs(&self) -> usize {
        let Validation { options, length, .. } = &self.validation;
        let affordable = (PATIENCE.nanos() / (*length + AROUND_A_RUN).nanos()) as usize;
        let needed = self.need().map_or(options.repeat, |need| need.runs);
        if options.may_add_runs && needed <= affordable { affordable.min(3 * needed) } else { options.repeat }
    }

    /// Runs a scenario for real, and compares.
    pub fn check(
        mut self,
        subject: Subject,
        options: &supervisor::Options,
        progress: &mut dyn FnMut(ValidationProgress),
    ) -> Result<Validation, ValidationError> {
        self.validation.runtime = options.runtime.name();
        let (least, most) = (self.validation.options.repeat, self.most_runs());
        let mut takes = self.validation.length + AROUND_A_RUN;
        let (mut was_busy, mut disturbed) = (busy::is_busy(), Vec::new());
        for seed in 1.. {
            let (repeat, began) = (self.validation.repeats + 1, monotonic());
            let all_left = takes * (least.saturating_sub(repeat) + 1) as u64;
            let outcome = run_for_real(subject.load(seed)?, options, &mut |elapsed| {
                progress(ValidationProgress::Measured { repeat, elapsed, left: all_left.saturating_sub(elapsed) });
            })?;
            takes = Duration::from_nanos(monotonic() - began);
            let is_busy = busy::is_busy();
            self.note_host(&outcome);
            if let Some(trouble) = outcome.troubles.first() {
                self.validation.invalid.push(trouble.clone());
            } else if let Some(why) = self.disturbance(&outcome, was_busy || is_busy) {
                self.validation.invalid.push(why);
                disturbed.push((seed, outcome));
            } else {
                self.add_run(seed, outcome);
                if repeat >= least && (self.judge() || repeat == most) {
                    break;
                }
            }
            if self.validation.invalid.len() > self.validation.repeats + least.min(2) {
                return self.give_up(disturbed);
            }
            was_busy = is_busy;
        }
        Ok(self.validation)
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
    }

    fn rows(&self) -> Vec<MilestoneResults> {
        let Validation { seeds, repeats, options, .. } = &self.validation;
        let row = |(milestone, sides)| MilestoneResults::new(milestone, sides, (*seeds, *repeats), options);
        self.seen.clone().into_iter().map(row).collect()
    }

    /// Gives the milestones their verdicts. Returns whether further runs are needless.
    fn judge(&mut self) -> bool {
        let mut rows = self.rows();
        let validation = &mut self.validation;
        for row in &mut rows {
            chance::revise(row, (validation.seeds, validation.repeats), validation.noise.unwrap_or_default());
        }
        two_samples::correct(&mut Vec::from_iter(rows.iter_mut().map(|row| &mut row.comparison.p)));
        validation.rows = rows;
        validation.count(Ruling::Refuted) > 0 || validation.count(Ruling::Inconclusive) == 0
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
        }
        Ok(Validation { is_busy: true, ..self.validation })
    }
}

fn run_for_real(
    loaded: Loaded,
    options: &supervisor::Options,
    progress: &mut dyn FnMut(Duration),
) -> Result<RealOutcome, ValidationError> {
    not_interrupted()?;
    let outcome = supervisor::run(&loaded.resolved, loaded.plan, options, progress);
    not_interrupted()?;
    outcome.map_err(|error| ValidationError::Host(error.to_string()))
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
