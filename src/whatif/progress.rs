//! How far a question has got. Another thread may read this while the runs go on.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Mutex, PoisonError};

use clustersim_base::words::count;
use clustersim_base::{Duration, Order, SortedSet};

use crate::answer::{Answer, SeedResult, Verdict};
use crate::change::experiment::Experiment;
use crate::judge::Finding;
use crate::output::text::{some, word};

/// The usual number of runs that try the advice of a question.
const ADVICE_RUNS: u64 = 2;
/// The most findings that are listed.
const MOST_LISTED: usize = 20;

/// A run stands for both runs of one question and seed.
#[derive(Default)]
pub struct Progress {
    planned_runs: AtomicU64,
    ended_runs: AtomicU64,
    /// The virtual milliseconds of all runs and trials so far, and of the longest run that ended.
    simulated: AtomicU64,
    longest: AtomicU64,
    /// The findings of the ended runs that count for a verdict, each with its last change.
    found: Mutex<Vec<(String, Finding)>>,
    /// For `--savings`: the ended and the planned steps, and a line about each measure so far.
    steps: [AtomicU64; 2],
    savings: Mutex<Vec<String>>,
}

impl Progress {
    pub(crate) fn plan(&self, runs: usize) {
        self.planned_runs.fetch_add(runs as u64, Relaxed);
    }

    /// Notes the answer to a question that needs none of its planned runs any more.
    pub(crate) fn spare(&self, experiment: &Experiment, answer: &Answer) {
        self.planned_runs.fetch_sub(answer.seeds.len() as u64, Relaxed);
        if experiment.has_fixes {
            return;
        }
        let found = answer.judged_and_dips().0.iter().map(|finding| (answer.changes.concat(), finding.clone()));
        self.found.lock().unwrap_or_else(PoisonError::into_inner).extend(found);
    }

    pub(crate) fn advance(&self, time: Duration) {
        self.simulated.fetch_add(time.as_millis(), Relaxed);
    }

    /// Counts a run of the experiment. `is_asked`: its findings are part of the answer.
    pub(crate) fn end(&self, experiment: &Experiment, result: &SeedResult, is_asked: bool) {
        let is_open = |finding: &&Finding| {
            let is_accepted = experiment.question.accepted.iter().any(|entry| entry.covers(finding));
            is_asked && !experiment.has_fixes && finding.class.verdict() != Verdict::NoHarmFound && !is_accepted
        };
        let change = experiment.changes.last().map(|change| change.description.clone()).unwrap_or_default();
        let found = result.findings.iter().filter(is_open).map(|finding| (change.clone(), finding.clone()));
        self.found.lock().unwrap_or_else(PoisonError::into_inner).extend(found);
        self.longest.fetch_max(result.runs[1].end.since(experiment.plan.start).as_millis(), Relaxed);
        self.ended_runs.fetch_add(1, Relaxed);
    }

    /// A step of `--savings` is the run of a measure, or the search for its risks.
    pub(crate) fn plan_steps(&self, steps: usize) {
        self.steps[1].store(steps as u64, Relaxed);
    }

    pub(crate) fn end_step(&self, saving: Option<String>) {
        self.steps[0].fetch_add(1, Relaxed);
        self.savings.lock().unwrap_or_else(PoisonError::into_inner).extend(saving);
    }

    /// The number of the ended steps of `--savings`, and an estimate of all.
    pub fn steps(&self) -> (u64, u64) {
        let ended = self.steps[0].load(Relaxed);
        (ended, self.steps[1].load(Relaxed).max(ended + 1))
    }

    /// What the measures of `--savings` that were simulated so far save.
    pub fn savings_so_far(&self) -> String {
        let lines = self.savings.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let found = if lines.is_empty() { "" } else { ". Simulated so far, without the risks:" };
        let head = format!("before all measures were tried: there is no answer{found}\n");
        head + &String::from_iter(lines.iter().map(|line| format!("  {}\n", clustersim_base::text::printable(line))))
    }

    /// The numbers of the ended and of the planned runs. A survey may plan more on the way.
    pub fn runs(&self) -> (u64, u64) {
        (self.ended_runs.load(Relaxed), self.planned_runs.load(Relaxed))
    }

    /// What is still unknown, and the findings so far, the gravest first.
    pub fn so_far(&self) -> String {
        let mut found = self.found.lock().unwrap_or_else(PoisonError::into_inner).clone();
        found.order_by_key(|(_, finding)| finding.gravity());
        let mut seen = SortedSet::new();
        found.retain(|(change, finding)| seen.insert((change.clone(), finding.name.to_string())));
        let line = |(change, it): &(String, Finding)| format!("{change}: {}: {}", word(it.class.verdict()), it.summary);
        let lines = some(&Vec::from_iter(found.iter().map(line)), MOST_LISTED);
        let (ended, planned) = self.runs();
        let findings = if lines.is_empty() { "" } else { ". Found so far:" };
        let head = format!("after {ended} of {}: there is no verdict{findings}\n", count(planned as usize, "run"));
        head + &String::from_iter(lines.iter().map(|line| format!("  {}\n", clustersim_base::text::printable(line))))
    }
}

impl Experiment {
    /// The virtual milliseconds that are simulated so far, and an estimate of all, with the trials
    /// of the advice. Until a run has ended, each is expected to last until the limit.
    pub fn simulated(&self) -> (u64, u64) {
        let (done, longest) = (self.progress.simulated.load(Relaxed), self.progress.longest.load(Relaxed));
        let each = if longest == 0 { self.question.limit.as_millis() } else { longest };
        (done, each.saturating_mul(self.progress.runs().1 + ADVICE_RUNS).max(done + each / 4))
    }
}
