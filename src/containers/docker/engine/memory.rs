//! How the engine learns that the kernel killed a process for memory. The kernel's message races
//! with the end of the container, so the `oom` event and the flag `OOMKilled` can be missing.
//!
//! For a container's main process, they are missing in one case out of six. The recorded real
//! engine loses them too.

use clustersim_base::{Duration, Time};

use super::{Engine, Timer};
use crate::shell::sandbox::FIRST;

/// How long after the end of a run its shim still forwards the message.
const SHIM: Duration = Duration::from_millis(500);

impl Engine {
    pub(in crate::docker) fn out_of_memory(&mut self, now: Time, at: usize, process: u32) {
        let container = &mut self.containers[at];
        container.trail.out_of_memory |= process == FIRST;
        let (run, exits) = (container.runs, container.exits);
        match self.timing.out_of_memory(&container.spec.name, run, process == FIRST) {
            Some(Duration::ZERO) => self.learn_out_of_memory(now, at, exits),
            Some(delay) => self.at(now + delay, Timer::OutOfMemory { at, exits }),
            None => {}
        }
    }

    /// A message that comes after the exit still gives an event, but no longer sets the flag.
    pub(in crate::docker) fn learn_out_of_memory(&mut self, now: Time, at: usize, exits: u32) {
        let container = &mut self.containers[at];
        let is_in_time = container.exits == exits;
        container.out_of_memory |= is_in_time;
        if is_in_time || container.state.finished_at.is_some_and(|ended| now < ended + SHIM) {
            self.event(now, at, "oom", &[]);
        }
    }
}
