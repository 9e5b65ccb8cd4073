//! Runs trials side by side. Most of them only wait, so there are many more than processors.

#![expect(clippy::disallowed_methods, reason = "each thread only waits for the process of a trial")]

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::ffi::OsString;
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::process::{ChildStdin, Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use clustersim_base::{Order as _, SortedMap};
use serde::Serialize;
use tempfile::TempDir;

use super::pattern::FaultPattern;
use super::state::Ignored;
use super::trial::Outcome;
use super::worker::{Message, Order, Setback};

/// No further trial starts if fewer bytes of memory are free.
const RESERVE: u64 = 1 << 30;

pub struct Settings {
    /// The controller's program and its arguments.
    pub command: Vec<OsString>,
    pub patience: Duration,
    /// The number of combinations to try.
    pub budget: usize,
    pub ignored: Vec<Ignored>,
    /// If it is not empty, only these faults are tried.
    pub only: Vec<FaultPattern>,
    pub skipped: Vec<FaultPattern>,
    pub time_limit: Option<Duration>,
    /// The most trials at once.
    pub jobs: usize,
    pub cores: usize,
    /// The command that calls [`work`](super::work), with the folder as a further argument.
    pub worker: fn() -> io::Result<Command>,
    pub free_memory: fn() -> Option<u64>,
}

/// Why a search has ended early.
#[derive(Clone, Copy, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Stop {
    TimeLimit,
    Signal,
}

pub struct Pool {
    pub(super) settings: Settings,
    /// Has a folder for each trial.
    folder: TempDir,
    load: Mutex<Load>,
    changed: Condvar,
}

#[derive(Default)]
struct Load {
    /// The running trials by their numbers.
    running: SortedMap<u64, Running>,
    /// The ranks of the trials that wait for room.
    waiting: BinaryHeap<Reverse<usize>>,
    started: u64,
    finished: u64,
    planned: u64,
    is_serial: bool,
    stop: Option<Stop>,
}

struct Running {
    is_active: bool,
    /// The trial ends when this is closed.
    input: Option<ChildStdin>,
}

/// A trial that has ended, and its files.
pub(super) struct Finished {
    pub outcome: Outcome,
    pub folder: TempDir,
}

impl Pool {
    pub fn new(settings: Settings) -> io::Result<Pool> {
        let folder = tempfile::Builder::new().prefix("sim").permissions(PermissionsExt::from_mode(0o700)).tempdir()?;
        Ok(Pool { settings, folder, load: Mutex::default(), changed: Condvar::new() })
    }

    fn load(&self) -> MutexGuard<'_, Load> {
        self.load.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The numbers of the trials that have ended, and of all that are planned so far.
    pub fn progress(&self) -> (u64, u64) {
        let load = self.load();
        (load.finished, load.planned)
    }

    /// Ends all trials with their controllers. They and all later ones return `Setback::Stopped`.
    pub fn stop(&self, why: Stop) {
        let mut load = self.load();
        load.stop.get_or_insert(why);
        for running in load.running.values_mut() {
            running.input = None;
        }
    }

    pub(super) fn stopped_by(&self) -> Option<Stop> {
        self.load().stop
    }

    /// Does the `work`, and stops its trials at the time limit.
    pub(super) fn within_time_limit<T>(&self, work: impl FnOnce() -> T) -> T {
        let Some(limit) = self.settings.time_limit else { return work() };
        let (is_working, ended) = channel::<()>();
        let wait = move || {
            if ended.recv_timeout(limit) == Err(RecvTimeoutError::Timeout) {
                self.stop(Stop::TimeLimit);
            }
        };
        let work_and_hang_up = || {
            let _is_working = is_working;
            work()
        };
        both(wait, work_and_hang_up).1
    }

    /// Removes the files of all trials. Dropping does so too, but a signal ends a program without.
    pub fn remove_files(&self) {
        _ = std::fs::remove_dir_all(self.folder.path());
    }

    pub(super) fn run_one_at_a_time(&self) {
        self.load().is_serial = true;
    }

    /// Announces trials, for the progress.
    pub(super) fn plan(&self, count: usize) {
        self.load().planned += count as u64;
    }

    /// Runs `count` trials before all others. `order` gets the position of each.
    pub(super) fn run_all(
        &self,
        count: usize,
        order: &(dyn Fn(usize) -> Order + Sync),
    ) -> Result<Vec<Finished>, Setback> {
        self.plan(count);
        side_by_side(count, self.settings.jobs, &|position| self.run_one(0, &|| order(position))).into_iter().collect()
    }

    /// Runs a trial when no other with a lower `rank` waits.
    pub(super) fn run_one(&self, rank: usize, order: &dyn Fn() -> Order) -> Result<Finished, Setback> {
        let number = self.admit(rank)?;
        let finished = self.run(number, &order());
        let mut load = self.load();
        load.running.remove(&number);
        self.changed.notify_all();
        if load.stop.is_some() {
            return Err(Setback::Stopped);
        }
        load.finished += 1;
        finished
    }

    /// Waits until there is room for another trial, and returns its number.
    fn admit(&self, rank: usize) -> Result<u64, Setback> {
        let is_full = |load: &Load| {
            load.is_serial
                || load.running.len() >= self.settings.jobs
                || load.running.values().filter(|it| it.is_active).count() >= 3 * self.settings.cores
                || (self.settings.free_memory)().is_some_and(|free| free < RESERVE)
        };
        let mut load = self.load();
        load.waiting.push(Reverse(rank));
        while load.waiting.peek() != Some(&Reverse(rank)) || (!load.running.is_empty() && is_full(&load)) {
            load = self.changed.wait(load).unwrap_or_else(PoisonError::into_inner);
        }
        load.waiting.pop();
        self.changed.notify_all();
        if load.stop.is_some() {
            return Err(Setback::Stopped);
        }
        load.started += 1;
        let number = load.started;
        load.running.insert(number, Running { is_active: true, input: None });
        Ok(number)
    }

    fn update(&self, number: u64, change: impl FnOnce(&mut Running)) {
        let mut load = self.load();
        if load.stop.is_none()
            && let Some(running) = load.running.get_mut(&number)
        {
            change(running);
        }
        self.changed.notify_all();
    }

    fn run(&self, number: u64, order: &Order) -> Result<Finished, Setback> {
        let folder = tempfile::tempdir_in(self.folder.path())?;
        let line = serde_json::to_string(order).map_err(io::Error::other)?;
        let mut command = (self.settings.worker)()?;
        // In a group of its own, the process gets no Ctrl-C from the terminal.
        let mut child =
            command.arg(folder.path()).stdin(Stdio::piped()).stdout(Stdio::piped()).process_group(0).spawn()?;
        let mut result = None;
        if let Some((mut input, output)) = child.stdin.take().zip(child.stdout.take())
            && writeln!(input, "{line}").is_ok()
        {
            drop(line);
            self.update(number, |running| running.input = Some(input));
            for line in BufReader::new(output).lines().map_while(Result::ok) {
                match serde_json::from_str(&line) {
                    Ok(Message::Active(is_active)) => self.update(number, |running| running.is_active = is_active),
                    Ok(Message::Ended(ended)) => result = Some(*ended),
                    Err(_) => {}
                }
            }
        }
        let status = child.wait()?;
        let outcome =
            result.ok_or_else(|| Setback::Environment(format!("the server of a run has ended with {status}")))??;
        Ok(Finished { outcome, folder })
    }
}

/// Calls `work` for each position below `count`, on at most `threads` threads. The calls block and
/// are nested, so a pool that steals work would hold up one call behind another.
pub(super) fn side_by_side<T: Send>(count: usize, threads: usize, work: &(dyn Fn(usize) -> T + Sync)) -> Vec<T> {
    let next = AtomicUsize::new(0);
    let (sender, results) = channel();
    std::thread::scope(|scope| {
        for _ in 0..threads.min(count) {
            scope.spawn(|| {
                while let position = next.fetch_add(1, Ordering::Relaxed)
                    && position < count
                {
                    _ = sender.send((position, work(position)));
                }
            });
        }
    });
    let mut results = Vec::from_iter(results.try_iter());
    results.order_by_key(|(position, _)| *position);
    results.into_iter().map(|(_, result)| result).collect()
}

/// Does two things at the same time.
pub(super) fn both<A: Send, B>(first: impl FnOnce() -> A + Send, second: impl FnOnce() -> B) -> (A, B) {
    std::thread::scope(|scope| {
        let first = scope.spawn(first);
        let second = second();
        (first.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)), second)
    })
}
