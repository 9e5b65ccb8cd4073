//! When the next pass runs. Passes that could find nothing are skipped, and the others keep their
//! times.

use clustersim_base::{Duration, Time};

use super::Config;

/// The shortest time between two passes. It stands for the time that a pass takes (our choice).
const PASS: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub struct PassSchedule {
    interval: Duration,
    is_frequent: bool,
    /// The earliest time of any pass, and of a periodic one.
    earliest: Time,
    tick: Time,
    next: Time,
}

impl PassSchedule {
    pub fn new(first: Time, config: &Config) -> PassSchedule {
        let (interval, is_frequent) = (config.scan_interval, config.frequent_loops_enabled);
        PassSchedule { interval, is_frequent, earliest: Time::ZERO, tick: first, next: first }
    }

    pub fn next(&self) -> Time {
        self.next
    }

    /// Forgets all requests for a pass. This pass repeats those that still matter.
    pub fn begin_pass(&mut self, now: Time) {
        (self.earliest, self.tick, self.next) = (now + PASS, now + self.interval, Time::NEVER);
    }

    /// Requests the first periodic pass from this time on, which may be [`Time::NEVER`].
    pub fn look_at(&mut self, at: Time) {
        if at < self.next {
            self.next = self.next.min(at.next_tick(self.tick, self.interval));
        }
    }

    /// Requests a pass at once with `frequent-loops-enabled`, and else the next periodic one.
    pub fn hurry(&mut self, now: Time) {
        self.look_at(now);
        if self.is_frequent {
            self.next = self.next.min(now.max(self.earliest));
        }
    }
}
