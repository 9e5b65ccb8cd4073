//! Limits the memory and the work that the texts of a script cost the simulator.
//!
//! Each copy of a text is charged to a [`Meter`]. After enough copies, the sandbox measures what
//! its processes hold. A shell beyond the limit of its container is killed, as by the kernel. A
//! script beyond the limits here is ended with a [gap](super::interior).

use std::cell::Cell;

use clustersim_base::Time;
use clustersim_objects::images::Files;

use super::expand::Trouble;
use crate::docker::images::written::{placeholder, size_of};

/// The most bytes that the processes of a container may hold, with the files that they have added.
pub const MOST_HELD: u64 = 128 << 20;
/// A container that holds more bytes may exceed its limit, which only its host knows.
pub const LARGE: u64 = 4 << 20;
/// The bytes that a script may copy at once.
const MOST_COPIED: u64 = 512 << 20;
/// The bytes that it may copy in each further second.
const COPIED_PER_SECOND: u64 = 1 << 20;
/// Reading a text character by character costs as much as this many copies.
const COPIES_PER_SCAN: u64 = 16;
/// The most lines that a command reads or prints at once. Each one needs an allocation.
pub const MOST_LINES: usize = 1 << 20;
/// The reason of the gap.
pub const TOO_LARGE: &str = "the command needs more memory than can be simulated";

/// Counts the bytes that a process and its descendants copy.
#[derive(Debug, Default)]
pub struct Meter {
    in_turn: Cell<u64>,
    unmeasured: Cell<u64>,
    /// The bytes of all turns that copied much, and the time of the first.
    in_large_turns: Cell<Option<(u64, Time)>>,
    /// The size of a text that was too long to make.
    pub(super) refused: Cell<Option<u64>>,
    /// Whether the container has ever held more than [`LARGE`].
    pub was_large: Cell<bool>,
}

impl Meter {
    /// Fails if a single command has copied too much.
    pub(super) fn copy(&self, bytes: u64) -> Result<(), Trouble> {
        self.in_turn.set(self.in_turn.get().saturating_add(bytes));
        if self.in_turn.get() > MOST_COPIED { Err(self.refuse(0)) } else { Ok(()) }
    }

    pub(super) fn scan(&self, text: &str) -> Result<(), Trouble> {
        self.copy(text.len() as u64 * COPIES_PER_SCAN)
    }

    /// Ends the script, which wanted a text of this size.
    pub(super) fn refuse(&self, bytes: usize) -> Trouble {
        self.refused.set(self.refused.get().max(Some(bytes as u64)));
        Trouble::TooLarge
    }

    /// Whether the shell must let the sandbox look at its memory.
    pub(super) fn ends_turn(&self) -> bool {
        self.in_turn.get() > LARGE || self.refused.get().is_some()
    }

    /// Returns whether it is time to measure the memory.
    pub(super) fn end_turn(&self, now: Time) -> bool {
        let copied = self.in_turn.take();
        if copied > LARGE {
            let (before, since) = self.in_large_turns.get().unwrap_or((0, now));
            self.in_large_turns.set(Some((before + copied, since)));
            if before + copied > MOST_COPIED + now.since(since).as_secs() * COPIED_PER_SECOND {
                self.refuse(0);
            }
        }
        let unmeasured = self.unmeasured.get() + copied;
        self.unmeasured.set(unmeasured % LARGE);
        unmeasured >= LARGE || self.refused.get().is_some()
    }
}

pub(super) fn has_too_many_lines(text: &str) -> bool {
    text.len() > MOST_LINES && text.split('\n').nth(MOST_LINES).is_some()
}

pub(super) fn size_of_files(files: &Files) -> u64 {
    files.iter().map(|(path, file)| (path.len() + file.text.len()) as u64).sum()
}

/// Keeps only the sizes of the files that don't fit into [`LARGE`].
pub fn forget_large_files(files: &mut Files) {
    let mut room = LARGE;
    for file in files.values_mut() {
        match room.checked_sub(file.text.len() as u64) {
            Some(left) => room = left,
            None => file.text = placeholder(size_of(&file.text)),
        }
    }
}
