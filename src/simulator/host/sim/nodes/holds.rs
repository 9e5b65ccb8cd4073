//! The faults that affect one process or machine. It recovers when the last of them ends.
//!
//! Some faults end with the incarnation that they affect: after a kill, a process is no longer
//! stopped by an earlier SIGSTOP, and after a power loss, a machine is no longer frozen.

use clustersim_base::{Cause, Duration, Time};

/// The effect of a fault on a process or machine while the fault lasts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Hold {
    /// The process is not restarted, or the machine has no power.
    Down,
    /// The process is stopped (SIGSTOP), or the machine is frozen.
    Still,
    /// The machine is cut off from some other machines.
    Cut,
}

/// The faults that affect one process or machine, by their numbers in the plan.
#[derive(Clone, Default)]
pub struct Holds {
    /// Sorted by the time at which they began.
    active: Vec<(u32, Hold, Cause)>,
    /// The fault that ended last, and when.
    ended: Option<(Cause, Time)>,
}

impl Holds {
    /// How long after its end a fault still counts as the cause of a silence. Other components
    /// notice a silence at most about a minute after its end.
    const NOTICED: Duration = Duration::from_secs(120);

    /// Adds a fault. Returns true if no other fault has the same effect on the target.
    pub fn begin(&mut self, fault: u32, hold: Hold, cause: Cause) -> bool {
        let first = !self.any(hold);
        self.active.push((fault, hold, cause));
        first
    }

    /// Removes a fault. Returns true if no other fault has the same effect on the target.
    pub fn end(&mut self, now: Time, fault: u32, hold: Hold) -> bool {
        self.release(now, |number, other| number == fault && other == hold) && !self.any(hold)
    }

    /// Removes all faults with this effect, because the target's incarnation has ended.
    pub fn end_all(&mut self, now: Time, hold: Hold) {
        self.release(now, |_, other| other == hold);
    }

    fn release(&mut self, now: Time, which: impl Fn(u32, Hold) -> bool) -> bool {
        let last = self.active.iter().rfind(|(number, hold, _)| which(*number, *hold)).map(|(.., cause)| *cause);
        self.active.retain(|(number, hold, _)| !which(*number, *hold));
        self.ended = last.map(|cause| (cause, now)).or(self.ended);
        last.is_some()
    }

    pub fn is_held_by(&self, fault: u32, hold: Hold) -> bool {
        self.active.iter().any(|(number, other, _)| *number == fault && *other == hold)
    }

    pub fn any(&self, hold: Hold) -> bool {
        self.active.iter().any(|(_, other, _)| *other == hold)
    }

    /// The fault that explains the target's silence: the earliest active one, or else one that has
    /// just ended.
    pub fn cause(&self, now: Time) -> Cause {
        let ended = || self.ended.filter(|(_, until)| now <= *until + Holds::NOTICED).map(|(cause, _)| cause);
        self.active.first().map(|(.., cause)| *cause).or_else(ended).unwrap_or_default()
    }

    /// The fault that stopped the target. Faults that only cut it off don't count.
    pub fn stopped_by(&self) -> Cause {
        self.active.iter().find(|(_, hold, _)| *hold != Hold::Cut).map(|(.., cause)| *cause).unwrap_or_default()
    }
}
