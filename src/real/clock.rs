//! The clock of a real run. It follows CLOCK_MONOTONIC, which all processes of a machine share. The
//! supervisor chooses the instant at which the plan's time starts.

use clustersim_base::{Duration, Time};
use nix::time::{ClockId, clock_gettime};

/// Returns CLOCK_MONOTONIC in nanoseconds.
pub fn monotonic() -> u64 {
    nanos_of(ClockId::CLOCK_MONOTONIC)
}

/// The CPU time of this process in nanoseconds.
pub fn cpu_time() -> u64 {
    nanos_of(ClockId::CLOCK_PROCESS_CPUTIME_ID)
}

fn nanos_of(clock: ClockId) -> u64 {
    let now = clock_gettime(clock).expect("Linux has this clock");
    now.tv_sec() as u64 * 1_000_000_000 + now.tv_nsec() as u64
}

/// Returns the seconds since 1970-01-01 UTC. Profiles contain this value as their date.
pub fn unix_seconds() -> u64 {
    let now = clock_gettime(ClockId::CLOCK_REALTIME).expect("Linux has CLOCK_REALTIME");
    now.tv_sec().unsigned_abs()
}

/// Converts CLOCK_MONOTONIC to the plan's time.
#[derive(Clone, Copy, Debug)]
pub struct MonotonicClock {
    /// CLOCK_MONOTONIC at the plan's start, in nanoseconds.
    pub anchor: u64,
    pub start: Time,
}

impl MonotonicClock {
    /// Returns the plan's time. Before the anchor, this is the plan's start.
    pub fn now(self) -> Time {
        self.start + Duration::from_nanos(monotonic().saturating_sub(self.anchor))
    }

    /// Returns how long to wait until the plan's time is `at`. Zero if it has passed.
    pub fn until(self, at: Time) -> std::time::Duration {
        let due = self.anchor.saturating_add(at.since(self.start).nanos());
        std::time::Duration::from_nanos(due.saturating_sub(monotonic()))
    }
}
