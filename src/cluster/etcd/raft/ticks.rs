//! Counts ticks without an event for each: the count is computed from the time.
//!
//! Ticks have a phase and a period, like those of a Go ticker. A Go ticker keeps at most one tick
//! that has not been processed and drops the others. All ticks but one are therefore lost while the
//! loop writes to its log or while the process is frozen.

use clustersim_base::{Duration, Time};

/// The tick counter of a Raft member.
#[derive(Clone)]
pub struct Ticks {
    phase: Time,
    period: Duration,
    /// Number of lost ticks.
    lost: u64,
    /// The count at which the counter is paused, if it is.
    paused_at: Option<u64>,
    /// The count at the last observation.
    last_count: u64,
}

impl Ticks {
    pub fn new(phase: Time, period: Duration) -> Ticks {
        Ticks { phase, period, lost: 0, paused_at: None, last_count: 0 }
    }

    /// Number of ticks so far.
    pub fn count(&self, now: Time) -> u64 {
        self.paused_at.unwrap_or_else(|| now.since(self.phase).nanos() / self.period.nanos() - self.lost)
    }

    /// When the count will be reached; `NEVER` while the counter is paused.
    pub fn time_of(&self, count: u64) -> Time {
        if self.paused_at.is_some() { Time::NEVER } else { self.phase + self.period * (count + self.lost) }
    }

    /// Call this on every input. `due` is the time at which the next call was expected. If the call
    /// is more than one tick late, the process was frozen, and all missed ticks but one are
    /// dropped.
    pub fn observe(&mut self, now: Time, due: Time) {
        if self.paused_at.is_none() && due < Time::NEVER && now > due + self.period {
            self.drop_beyond(now, self.last_count + 1);
        }
        self.last_count = self.count(now);
    }

    /// Pauses the counter, because the loop is busy.
    pub fn pause(&mut self, now: Time) {
        self.paused_at = Some(self.count(now));
    }

    /// Resumes the counter. At most one tick of the pause counts.
    pub fn resume(&mut self, now: Time) {
        if let Some(paused_at) = self.paused_at.take() {
            self.drop_beyond(now, paused_at + 1);
            self.last_count = self.count(now);
        }
    }

    fn drop_beyond(&mut self, now: Time, most: u64) {
        self.lost += self.count(now).saturating_sub(most);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PERIOD: Duration = Duration::from_millis(100);

    fn at(millis: u64) -> Time {
        Time::from_millis(millis)
    }

    #[test]
    fn ticks_keep_their_phase() {
        let ticks = Ticks::new(at(30), PERIOD);
        assert_eq!([at(30), at(129), at(130), at(530)].map(|now| ticks.count(now)), [0, 0, 1, 5]);
        assert_eq!(ticks.time_of(5), at(530));
    }

    #[test]
    fn all_but_one_tick_during_a_write_are_lost() {
        let mut ticks = Ticks::new(at(0), PERIOD);
        ticks.pause(at(250));
        assert_eq!((ticks.count(at(900)), ticks.time_of(3)), (2, Time::NEVER));
        ticks.resume(at(1_250));
        assert_eq!((ticks.count(at(1_250)), ticks.count(at(1_300)), ticks.time_of(4)), (3, 4, at(1_300)));
        // No tick is lost during a short write.
        ticks.pause(at(1_390));
        ticks.resume(at(1_410));
        assert_eq!(ticks.count(at(1_410)), 5);
    }

    #[test]
    fn one_tick_is_pending_after_a_freeze() {
        let mut ticks = Ticks::new(at(0), PERIOD);
        ticks.observe(at(510), at(1_500));
        ticks.observe(at(9_000), at(1_500));
        assert_eq!(ticks.count(at(9_000)), 6);
    }
}
