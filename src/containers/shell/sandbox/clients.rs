//! Processes that a client has started. They can have an input and two outputs.

use std::rc::Rc;

use clustersim_base::Time;

use super::{FIRST, Job, Notice, Sandbox};
use crate::docker::signal::Signal;
use crate::shell::streams::Streams;

/// The exit code of a command that is not simulated.
pub const NOT_SIMULATED: i32 = 127;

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

    pub(super) fn streams(&self, root: u32) -> Option<&Streams> {
        self.insides.get(&root)?.streams.as_deref()
    }

    /// Whether a client waits for the result of the process `root`, and has no prompt in it.
    pub(super) fn is_awaited_script(&self, root: u32) -> bool {
        let mut group = self.processes.values().filter(|process| process.root == root);
        let has_prompt = group.any(|process| matches!(&process.job, Job::Shell(shell) if shell.is_interactive()));
        !has_prompt && self.streams(root).is_some_and(|streams| streams.is_awaited.get())
    }

    /// Ends a script at a command that is not simulated. It could otherwise seem to succeed, or
    /// repeat that command without end.
    pub(super) fn abandon(&mut self, root: u32) {
        if let Some(streams) = self.streams(root) {
            streams.was_abandoned.set(true);
        }
        self.processes.retain(|number, process| process.root != root || *number == root);
        self.end(root, NOT_SIMULATED);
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
