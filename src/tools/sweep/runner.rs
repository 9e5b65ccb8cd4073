//! Runs the simulations of a sweep on several threads.

use std::fmt;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};

use clustersim_manifest::InputError;
use clustersim_report::{ReportError, files};
use clustersim_scenario::Source;
use clustersim_simulation::policy::check_policy;
use clustersim_simulation::{STACK, simulate_with};
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::plan::Plan;
use rayon::prelude::*;

use super::resume::Resume;
use super::shard::Shard;
use super::{Outcome, Sweep, SweepResults};

/// Why a sweep is not complete.
#[derive(Debug)]
pub enum SweepError {
    /// The scenario has errors with one of the seeds.
    Input(Vec<InputError>),
    /// The folder can't be written.
    Write(ReportError),
    /// No threads could be created.
    Threads(String),
    /// The caller stopped the sweep. Finished runs are kept.
    Stopped,
}

impl fmt::Display for SweepError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SweepError::Input(errors) => {
                let lines: Vec<String> = errors.iter().map(InputError::to_string).collect();
                f.write_str(&lines.join("\n"))
            }
            SweepError::Write(error) => error.fmt(f),
            SweepError::Threads(why) => write!(f, "cannot create threads: {why}"),
            SweepError::Stopped => f.write_str("stopped before the end"),
        }
    }
}

impl std::error::Error for SweepError {}

/// The progress of a sweep.
#[derive(Clone, Copy, Debug)]
pub struct Finished {
    pub runs: usize,
    /// Runs that were finished by an earlier call.
    pub before: usize,
    pub failed: usize,
}

/// State shared by the threads.
struct Shared<'w> {
    resume: Resume,
    outcomes: Vec<Option<Outcome>>,
    finished: Finished,
    watch: &'w mut (dyn FnMut(Finished) -> bool + Send),
    error: Option<SweepError>,
}

/// Simulates every run that the resume file of `dir` doesn't have, on `jobs` threads. `build`
/// identifies the build of the program. `watch` is called once before the first run and after each
/// run. If it returns `false`, the sweep stops, and a later call continues it.
pub fn run<'s>(
    sweep: &'s Sweep,
    dir: &Path,
    jobs: usize,
    build: &str,
    watch: &mut (dyn FnMut(Finished) -> bool + Send),
) -> Result<SweepResults<'s>, SweepError> {
    let outcomes = run_shard(sweep, Shard::WHOLE, dir, jobs, build, watch)?;
    Ok(SweepResults { sweep, build: build.to_owned(), outcomes })
}

/// As [`run`], for the runs of one shard. Returns their outcomes in order.
pub fn run_shard(
    sweep: &Sweep,
    shard: Shard,
    dir: &Path,
    jobs: usize,
    build: &str,
    watch: &mut (dyn FnMut(Finished) -> bool + Send),
) -> Result<Vec<Outcome>, SweepError> {
    files::make_folder(dir).map_err(SweepError::Write)?;
    let (resume, done) = Resume::open(dir, sweep, build).map_err(SweepError::Write)?;
    let finished = Finished {
        runs: done.len(),
        before: done.len(),
        failed: done.values().filter(|outcome| !outcome.held()).count(),
    };
    let mut outcomes: Vec<Option<Outcome>> = vec![None; sweep.len()];
    for (number, outcome) in done {
        outcomes[number] = Some(outcome);
    }
    let open: Vec<usize> = shard.runs(sweep.len()).filter(|&number| outcomes[number].is_none()).collect();
    let threads = jobs.min(open.len()).max(1);
    let pool = rayon::ThreadPoolBuilder::new().num_threads(threads).stack_size(STACK).build();
    let pool = pool.map_err(|error| SweepError::Threads(error.to_string()))?;

    let stop = AtomicBool::new(!watch(finished) && !open.is_empty());
    let next = AtomicUsize::new(0);
    let shared = Mutex::new(Shared { resume, outcomes, finished, watch, error: None });
    pool.broadcast(|_| {
        while !stop.load(Ordering::Relaxed)
            && let Some(&number) = open.get(next.fetch_add(1, Ordering::Relaxed))
        {
            let outcome = outcome(sweep, number);
            let mut shared = shared.lock().unwrap_or_else(PoisonError::into_inner);
            if !shared.keep(sweep, number, outcome) {
                stop.store(true, Ordering::Relaxed);
            }
        }
    });
    let mut shared = shared.into_inner().unwrap_or_else(PoisonError::into_inner);
    match (shared.error, shard.runs(sweep.len()).map(|number| shared.outcomes[number].take()).collect()) {
        (Some(error), _) => Err(error),
        (None, None) => Err(SweepError::Stopped),
        (None, Some(outcomes)) => Ok(outcomes),
    }
}

impl Shared<'_> {
    /// Stores a finished run. Returns whether to continue.
    fn keep(&mut self, sweep: &Sweep, number: usize, outcome: Result<Outcome, Vec<InputError>>) -> bool {
        let kept = outcome.map_err(SweepError::Input).and_then(|outcome| {
            self.resume.append(sweep, number, &outcome).map_err(SweepError::Write)?;
            Ok(outcome)
        });
        match kept {
            Ok(outcome) => {
                self.finished.runs += 1;
                self.finished.failed += usize::from(!outcome.held());
                self.outcomes[number] = Some(outcome);
                (self.watch)(self.finished)
            }
            Err(error) => {
                self.error.get_or_insert(error);
                false
            }
        }
    }
}

/// Simulates one run of the sweep.
fn outcome(sweep: &Sweep, number: usize) -> Result<Outcome, Vec<InputError>> {
    let (variation, seed) = sweep.run(number);
    let plan = sweep.variations[variation].plan(seed)?;
    outcome_of(plan, Options { check_full: sweep.check_full, ..Options::default() })
}

fn outcome_of(plan: Plan, options: Options) -> Result<Outcome, Vec<InputError>> {
    match simulate_with(plan, options) {
        Ok(record) => check_policy(&record).map(|()| Outcome::from_record(&record)),
        Err(words) => Ok(Outcome::panicked(&words)),
    }
}

/// Simulates a scenario with each seed, on the threads of the current pool. It saves nothing.
/// `edit` is called before each run, and `watch` after it.
pub fn with_seeds(
    source: &Source,
    sets: &[String],
    seeds: &[u64],
    edit: &(dyn Fn(&mut Plan) + Sync),
    watch: &(dyn Fn() + Sync),
) -> Result<Vec<Outcome>, Vec<InputError>> {
    let with_seed = |seed: &u64| {
        let mut loaded = clustersim_scenario::load(source, &[sets, &[format!("seed={seed}")]].concat())?;
        edit(&mut loaded.plan);
        let outcome = outcome_of(loaded.plan, Options::default())?;
        watch();
        Ok(outcome)
    };
    // A policy that hangs would do so in each run, so the seeds after an error are skipped.
    let first_error = AtomicUsize::new(usize::MAX);
    let unless_failed = |(position, seed): (usize, &u64)| {
        let note_error = |_: &_| _ = first_error.fetch_min(position, Ordering::Relaxed);
        (position < first_error.load(Ordering::Relaxed)).then(|| with_seed(seed).inspect_err(note_error))
    };
    seeds.par_iter().enumerate().with_max_len(1).filter_map(unless_failed).collect::<Vec<_>>().into_iter().collect()
}
