//! Estimates the writes that sleeping routines have left out, from their mean rates. A node
//! corrects its part when it wakes.

use std::ops::Add;

use clustersim_base::{Duration, Time};
use clustersim_etcd::store::Rewrites;

use crate::engine::plan::Plan;

/// Writes and bytes per second.
#[derive(Clone, Copy, Default, PartialEq)]
pub(super) struct Rate {
    writes: f64,
    bytes: f64,
}

impl Rate {
    /// One write of this size in each period.
    pub fn every(period: Duration, bytes: u64) -> Rate {
        Rate::per_second(1.0 / period.as_secs_f64(), bytes)
    }

    pub fn per_second(writes: f64, bytes: u64) -> Rate {
        Rate { writes, bytes: writes * bytes as f64 }
    }

    pub fn writes_in(self, time: Duration) -> f64 {
        self.writes * time.as_secs_f64()
    }
}

impl Add for Rate {
    type Output = Rate;

    fn add(self, other: Rate) -> Rate {
        Rate { writes: self.writes + other.writes, bytes: self.bytes + other.bytes }
    }
}

/// What the skipped writes would have added to each member of etcd.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Totals {
    pub writes: u64,
    pub db_bytes: u64,
}

#[derive(Clone, Copy, Default)]
pub(super) struct Skipped {
    /// The rate of all routines that sleep, and when it was last changed.
    rate: Rate,
    since: Time,
    /// The sums until `since`.
    writes: f64,
    bytes: f64,
    /// The size of the database that they have needed at most. Its file never shrinks.
    db_bytes: f64,
    /// The value of `writes` at the last call of [`Skipped::take_recent`].
    taken: f64,
    /// The seconds for which etcd keeps an old version at most.
    history: f64,
}

impl Skipped {
    pub fn new(plan: &Plan) -> Skipped {
        let history = plan.timings.apiserver.compaction_interval.min(plan.duration).as_secs_f64() * 2.0;
        Skipped { history, since: plan.start, ..Skipped::default() }
    }

    pub fn writes_per_second(&self) -> f64 {
        self.rate.writes
    }

    /// A routine with this rate falls asleep.
    pub fn begin(&mut self, now: Time, rate: Rate) {
        self.advance(now);
        self.rate = self.rate + rate;
    }

    pub fn end(&mut self, now: Time, rate: Rate) {
        self.advance(now);
        self.rate.writes = (self.rate.writes - rate.writes).max(0.0);
        self.rate.bytes = (self.rate.bytes - rate.bytes).max(0.0);
    }

    /// A routine has counted this many writes more than its rate gives.
    pub fn correct(&mut self, writes: f64) {
        self.writes += writes;
    }

    fn advance(&mut self, now: Time) {
        let seconds = now.since(std::mem::replace(&mut self.since, now)).as_secs_f64();
        self.writes += self.rate.writes * seconds;
        self.bytes += self.rate.bytes * seconds;
        self.db_bytes = self.db_bytes.max(self.bytes.min(self.rate.bytes * self.history));
    }

    pub fn totals(mut self, now: Time) -> Totals {
        self.advance(now);
        Totals { writes: self.writes.round() as u64, db_bytes: self.db_bytes as u64 }
    }

    /// The space that the writes will need at most, at their present rate.
    pub fn most_space(&self) -> u64 {
        self.db_bytes.max(self.rate.bytes * self.history) as u64
    }

    /// The number of writes since the last call.
    pub fn take_recent(&mut self, now: Time) -> u64 {
        self.advance(now);
        (self.writes - std::mem::replace(&mut self.taken, self.writes)) as u64
    }

    /// These writes are in the log now.
    pub fn appended(&mut self, now: Time, rewrites: Rewrites) {
        self.advance(now);
        self.writes = (self.writes - rewrites.count as f64).max(0.0);
        self.taken = self.writes;
        self.db_bytes = (self.db_bytes - rewrites.bytes as f64).max(0.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writes_add_up_while_a_routine_sleeps_and_their_space_is_compacted() {
        let mut skipped = Skipped { history: 600.0, ..Skipped::default() };
        let rate = Rate::every(Duration::from_secs(2), 100);
        skipped.begin(Time::from_secs(100), rate);
        assert_eq!(skipped.totals(Time::from_secs(300)), Totals { writes: 100, db_bytes: 10_000 });
        skipped.end(Time::from_secs(10_100), rate);
        assert_eq!(skipped.totals(Time::from_secs(20_000)), Totals { writes: 5_000, db_bytes: 30_000 });
        assert_eq!([0, 1].map(|_| skipped.take_recent(Time::from_secs(20_000))), [5_000, 0]);
    }
}
