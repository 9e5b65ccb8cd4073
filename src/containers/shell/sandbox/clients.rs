//! Processes that a client has started. They can have an input and two outputs.

use std::rc::Rc;

use clustersim_base::Time;

use super::{FIRST, Job, Notice, Sandbox};
use crate::docker::signal::Signal;
use crate::shell::streams::Streams;

/// An output of a process, with its number in the frames of the Engine API.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stream {
    Output = 1,
    Errors = 2,
}

/// A process, for `docker top` and `docker stats`.
pub struct Listed<'a> {
    pub number: u32,
    pub parent: Option<u32>,
    /// Empty if it is the container's own command.
    pub command: &'a str,
    /// In bytes, as far as its program is known to need any.
    pub memory: u64,
}

impl Sandbox {
    /// Starts process 1.
    pub fn start_command(&mut self, now: Time, words: &[String], streams: Option<Rc<Streams>>, init: bool) {
        let job = self.command(FIRST, words, streams);
        self.begin(now, job, init);
    }

    /// Starts another process, and returns its number.
    pub fn exec_command(&mut self, now: Time, words: &[String], streams: Option<Rc<Streams>>) -> u32 {
        let job = self.command(self.next, words, streams);
        let process = self.add(now, None, job);
        self.name(process, words.join(" "));
        self.settle(now);
        process
    }

    pub(super) fn name(&mut self, number: u32, command: String) {
        if let Some(process) = self.processes.get_mut(&number).filter(|_| !command.is_empty()) {
            process.command = command;
        }
    }

    /// Adds a line that no program has printed to the errors of process 1.
    pub fn explain(&mut self, text: &str) {
        self.write(FIRST, "", &format!("[simulated] {text}\n"));
    }

    pub fn has_readers(&self) -> bool {
        self.processes.values().any(|process| process.reads)
    }

    /// Lets the processes go on that wait for input.
    pub fn wake_readers(&mut self, now: Time) {
        for process in self.processes.values_mut() {
            if std::mem::take(&mut process.reads) {
                process.due = process.due.min(now);
            }
        }
        self.wake(now);
    }

    /// Ctrl-C at the terminal of the process `root`.
    pub fn interrupt(&mut self, now: Time, root: u32) {
        let group = self.processes.iter().filter(|(_, process)| process.root == root);
        for number in group.map(|(number, _)| *number).collect::<Vec<_>>() {
            self.signal(now, number, Signal::INT);
        }
    }

    /// Reports the output of a process, and then the errors that have come since.
    pub(super) fn write(&mut self, root: u32, output: &str, errors: &str) {
        for (stream, text) in [(Stream::Output, output), (Stream::Errors, errors)] {
            if !text.is_empty() {
                self.notices.push(Notice::Wrote { process: root, stream, text: text.to_owned() });
                self.print_lines(root, text);
            }
        }
    }

    pub fn listed(&self) -> impl Iterator<Item = Listed<'_>> {
        self.processes.iter().map(|(number, process)| {
            let memory = match &process.job {
                Job::Shell(shell) => shell.memory(),
                Job::Tool { effect, .. } => effect.memory.min(self.memory),
                Job::Absent | Job::Init { .. } | Job::Behaviour(_) | Job::Answer { .. } => 0,
            };
            Listed { number: *number, parent: process.parent, command: &process.command, memory }
        })
    }
}
