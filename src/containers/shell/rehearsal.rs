//! Reads a plain command line without a Docker host: for Compose's verdicts, and for pods.
//!
//! [`as_started`] gives the words that the first process runs. If their [`Survey`] is predictable,
//! a [`Rehearsal`] runs them in a [`Sandbox`] of its own, whose clock starts at zero.

use clustersim_base::{Duration, SortedSet, Time};

use super::interior::Software;
use super::network::Answer;
use super::sandbox::{FIRST, Notice, Sandbox};
use super::survey::{Survey, is_no_program};
use crate::docker::images::written::visible;
use crate::docker::launch::{Context, only_reads_input};
use crate::docker::program::Exit;
use crate::docker::signal::Signal;
use crate::docker::spec::Probe;
use clustersim_objects::images::Files;

/// The work of a short rehearsal, in commands: enough for about a thousand rounds of a loop.
pub const SHORT: u64 = 20_000;

/// The words that do the same as a command line. A shell without a script waits if it has an input,
/// and otherwise ends at once.
pub fn as_started(words: &[String], has_input: bool) -> Vec<String> {
    match (only_reads_input(words), has_input) {
        (true, true) => vec!["sleep".to_owned(), "infinity".to_owned()],
        (true, false) => vec!["true".to_owned()],
        (false, _) => words.to_vec(),
    }
}

/// Where the result of a probe comes from. `files` are those that the simulated program writes.
pub fn probe_source(test: &[String], files: &SortedSet<String>, context: &Context) -> Probe {
    let survey = Survey::within(test, context);
    if is_no_program(test) || !survey.may_succeed && !survey.is_predictable() {
        Probe::Fails
    } else if !survey.is_predictable_with(&files.iter().chain(&survey.writes).cloned().collect()) {
        Probe::Assumed
    } else if survey.reads.is_empty() {
        Probe::Simulated
    } else {
        Probe::WithFiles
    }
}

/// One run of a command line.
pub struct Rehearsal {
    pub sandbox: Sandbox,
    /// The time of the last step.
    pub age: Duration,
    pub end: Option<Exit>,
    /// The printed lines with their times.
    pub lines: Vec<(Duration, String)>,
    /// The number of commands after which it takes no further step.
    pub budget: u64,
    /// Whether it has asked about another host before any gap, and whether about its own.
    pub asks_others: bool,
    pub asks_itself: bool,
    has_gap: bool,
}

impl Rehearsal {
    /// Starts a command line as process 1, or below an init process, in a container with `files`.
    pub fn start(words: &[String], context: &Context, files: Files, has_init: bool) -> Rehearsal {
        let mut sandbox = Sandbox::new(u64::MAX - 1);
        (sandbox.context, sandbox.files) = (context.clone(), files);
        sandbox.start_command(Time::ZERO, words, None, has_init);
        let mut rehearsal = Rehearsal {
            sandbox,
            age: Duration::ZERO,
            end: None,
            lines: Vec::new(),
            budget: SHORT,
            asks_others: false,
            asks_itself: false,
            has_gap: false,
        };
        rehearsal.read_notices();
        rehearsal
    }

    /// Whether a command line meets nothing unknown in a new container.
    pub fn is_whole(words: &[String], context: &Context) -> bool {
        let mut rehearsal = Rehearsal::start(words, context, context.interior.image.files.clone(), false);
        rehearsal.run_alone();
        !rehearsal.has_gap
    }

    /// Whether a command line connects to its own container before it meets anything unknown.
    pub fn asks_itself(words: &[String], context: &Context) -> bool {
        let mut rehearsal = Rehearsal::start(words, context, context.interior.image.files.clone(), false);
        rehearsal.run_alone();
        rehearsal.asks_itself
    }

    /// Takes steps until one depends on something unknown, or on a host.
    pub fn run_alone(&mut self) {
        while !self.has_gap && !self.needs_host() && self.step(Duration::MAX) {}
    }

    /// Whether the command has used the network, a writable volume or much memory before any gap.
    pub fn needs_host(&self) -> bool {
        self.asks_others || self.sandbox.first().is_some_and(|inside| inside.needs_host.get())
    }

    /// Whether the command has used so much memory that the limit of its container matters.
    pub fn is_large(&self) -> bool {
        self.sandbox.first().is_some_and(|inside| inside.meter.was_large.get())
    }

    /// Runs a command line up to its first program that is not simulated.
    pub fn software(words: &[String], context: &Context, files: Files) -> Software {
        let mut rehearsal = Rehearsal::start(words, context, files, false);
        while rehearsal.sandbox.first().is_some_and(|inside| inside.software.borrow().is_none())
            && rehearsal.step(Duration::MAX)
        {}
        let found = rehearsal.sandbox.first().and_then(|inside| inside.software.take());
        found.unwrap_or_else(|| Software {
            words: words.to_vec(),
            workdir: context.interior.workdir.clone(),
            files: rehearsal.sandbox.files,
            variables: context.environment.clone(),
            follows_gap: rehearsal.has_gap,
            starts_after: Duration::ZERO,
        })
    }

    /// How a command line ends if it is left alone. `None` if it runs on after a short rehearsal.
    pub fn end_of(words: &[String], context: &Context) -> Option<Exit> {
        Rehearsal::start(words, context, Files::new(), false).run(Duration::MAX)
    }

    /// Takes the next step, unless it comes after `until`. Returns whether it did.
    pub fn step(&mut self, until: Duration) -> bool {
        let due = self.sandbox.deadline();
        let is_due = due < Time::NEVER && due <= Time::ZERO + until && !self.is_exhausted();
        if is_due {
            self.age = due.since(Time::ZERO);

            self.sandbox.wake(due);
            self.read_notices();
        }
        is_due
    }

    /// Takes all steps up to `until`. Returns the end, if it has come.
    pub fn run(&mut self, until: Duration) -> Option<Exit> {
        while self.step(until) {}
        self.end
    }

    /// Sends SIGTERM at the age `at`, or after the last step within the budget. The reaction gets a
    /// budget of its own.
    pub fn terminate(&mut self, at: Duration) {
        if self.run(at).is_none() && !self.is_exhausted() {
            self.age = self.age.max(at);
        }
        self.budget += SHORT;
        self.sandbox.signal(Time::ZERO + self.age, FIRST, Signal::TERM);
        self.read_notices();
    }

    pub fn is_exhausted(&self) -> bool {
        self.sandbox.work.commands + self.sandbox.work.computed >= self.budget
    }

    /// Whether the command has met something that its interior does not know.
    pub fn has_gap(&self) -> bool {
        self.has_gap
    }

    pub fn files(&self) -> &Files {
        &self.sandbox.files
    }

    fn read_notices(&mut self) {
        while !self.sandbox.notices.is_empty() {
            for notice in std::mem::take(&mut self.sandbox.notices) {
                match notice {
                    Notice::Ended { code, .. } => self.end = Some(Exit { after: self.age, code }),
                    Notice::Printed { line, .. } => self.lines.push((self.age, visible(line))),
                    Notice::Gap { .. } => self.has_gap = true,
                    Notice::Asks { asker, question } => {
                        if question.is_local() {
                            self.asks_itself |= !self.has_gap;
                        } else {
                            self.asks_others |= !self.has_gap;
                        }
                        self.sandbox.answer(Time::ZERO + self.age, asker, Answer::assumed(&question));
                    }
                    Notice::Wrote { .. } | Notice::OutOfMemory { .. } => {}
                }
            }
        }
    }
}
