//! Ends the shells that need too much [memory](crate::shell::memory).

use clustersim_base::Time;

use super::{Job, Notice, Sandbox};
use crate::docker::signal::Signal;
use crate::shell::interior::Inside;
use crate::shell::memory::{LARGE, MOST_HELD, TOO_LARGE, forget_large_files, size_of_files};

/// The exit code of busybox's shell when an allocation fails.
const NO_MEMORY: i32 = 2;

/// The limit that a shell has exceeded.
pub(super) enum Excess {
    OfContainer,
    OfSimulator,
}

impl Sandbox {
    /// Looks at the memory after the turn of a shell, whose variables have `own` bytes.
    pub(super) fn excess(&mut self, now: Time, own: u64, inside: &Inside) -> Option<Excess> {
        let is_measured = inside.meter.end_turn(now);
        let refused = inside.meter.refused.take();
        if is_measured {
            self.measure();
            if self.footprint > LARGE || refused.is_some() {
                inside.meter.was_large.set(true);
                inside.use_host();
            }
        }
        if own + refused.unwrap_or(0) > self.memory {
            Some(Excess::OfContainer)
        } else if refused.is_some() || is_measured && self.footprint > MOST_HELD {
            Some(Excess::OfSimulator)
        } else {
            None
        }
    }

    fn measure(&mut self) {
        self.footprint = size_of_files(&self.files).saturating_sub(size_of_files(&self.context.interior.image.files));
        for process in self.processes.values() {
            self.footprint += match &process.job {
                Job::Shell(shell) => shell.held(),
                Job::Tool { effect, .. } => effect.output.len() as u64,
                Job::Init { .. } | Job::Behaviour(_) | Job::Absent | Job::Answer { .. } => 0,
            };
        }
    }

    pub(super) fn end_for(&mut self, excess: Excess, number: u32, inside: &Inside) {
        match excess {
            Excess::OfContainer => {
                self.notices.push(Notice::OutOfMemory { process: number });
                self.end(number, Signal::KILL.exit_code());
            }
            Excess::OfSimulator => {
                let root = self.processes[&number].root;
                if inside.gap.replace(Some(TOO_LARGE.to_owned())).is_none() {
                    self.notices.push(Notice::Gap { process: root, why: TOO_LARGE.to_owned() });
                }
                inside.complain(&format!("[simulated] {TOO_LARGE}\n"));
                self.print(number, "");
                self.processes.retain(|other, process| process.root != root || *other == root);
                self.end(root, NO_MEMORY);
                forget_large_files(&mut self.files);
            }
        }
        self.measure();
    }
}
