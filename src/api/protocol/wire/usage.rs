//! How much CPU, memory and local storage containers use: pure functions of the time since a
//! container's start, and of the requests that its pod receives.
//!
//! Nothing polls these functions. Who needs a value asks for that of any instant, or for the
//! instant at which it exceeds a limit.

use std::sync::Arc;

use clustersim_base::Duration;
use serde::{Deserialize, Serialize};

/// What the containers of a machine use up, so that its kubelet has to evict pods.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub enum Resource {
    Memory,
    /// The file system with the containers' writable layers, logs and emptyDir volumes.
    Storage,
    /// The number of files and folders on it.
    Inodes,
    /// Process numbers.
    Pids,
}

impl Resource {
    pub const ALL: [Resource; 4] = [Resource::Memory, Resource::Storage, Resource::Inodes, Resource::Pids];

    /// Its name in the message of an evicted pod, and in requests and limits.
    pub fn name(self) -> &'static str {
        match self {
            Resource::Memory => "memory",
            Resource::Storage => "ephemeral-storage",
            Resource::Inodes => "inodes",
            Resource::Pids => "pids",
        }
    }
}

/// What a container uses. `None`: the scenario doesn't say it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Usage {
    /// In billionths of a core, the unit of the metrics API.
    pub cpu: Option<Level>,
    /// In bytes.
    pub memory: Option<Level>,
    /// In bytes.
    pub storage: Option<Level>,
    pub inodes: Option<Level>,
    pub pids: Option<Level>,
}

impl Usage {
    pub fn of(&self, resource: Resource) -> Option<&Level> {
        match resource {
            Resource::Memory => self.memory.as_ref(),
            Resource::Storage => self.storage.as_ref(),
            Resource::Inodes => self.inodes.as_ref(),
            Resource::Pids => self.pids.as_ref(),
        }
    }
}

/// An amount that may change over time. All values are rounded down.
#[derive(Clone, Debug, PartialEq)]
pub enum Level {
    Constant(u64),
    /// Points in time since the container's start, in ascending order, at least one. Values in
    /// between are interpolated. The first value also counts before its time, and the last one
    /// after it.
    Curve(Arc<[(Duration, u64)]>),
    /// `idle` without requests, and `each` more for every request per second.
    PerRequest {
        idle: u64,
        each: u64,
    },
    /// `from` at the container's start, and `growth` more in every `per`, without an end.
    Leak {
        from: u64,
        growth: u64,
        per: Duration,
    },
}

impl Level {
    /// The amount at a time after the container's start. `requests_milli` is the number of requests
    /// that its pod receives, in thousandths per second.
    pub fn at(&self, after: Duration, requests_milli: u64) -> u64 {
        match self {
            Level::Constant(amount) => *amount,
            Level::Curve(points) => {
                let next = points.partition_point(|(at, _)| *at <= after);
                match (next.checked_sub(1).map(|last| points[last]), points.get(next)) {
                    (Some((from, low)), Some((to, high))) => {
                        let done = i128::from(after.saturating_sub(from).nanos());
                        let whole = i128::from(to.saturating_sub(from).nanos());
                        let risen = (i128::from(*high) - i128::from(low)) * done;
                        capped(i128::from(low) + risen.div_euclid(whole))
                    }
                    (Some((_, amount)), None) => amount,
                    (None, first) => first.map_or(0, |(_, amount)| *amount),
                }
            }
            Level::PerRequest { idle, each } => {
                capped(i128::from(*idle) + i128::from(*each) * i128::from(requests_milli) / 1000)
            }
            Level::Leak { from, growth, per } => {
                let grown = i128::from(*growth) * i128::from(after.nanos()) / i128::from(per.nanos().max(1));
                capped(i128::from(*from) + grown)
            }
        }
    }

    /// The average between two times after the container's start.
    pub fn mean(&self, from: Duration, to: Duration, requests_milli: u64) -> u64 {
        let inner = match self {
            Level::Curve(points) => points.as_ref(),
            // These are straight lines, so the value in the middle is the average.
            Level::Constant(_) | Level::PerRequest { .. } | Level::Leak { .. } => &[],
        };
        let inner = inner.iter().map(|(at, _)| *at).filter(|at| (from..to).contains(at));
        let (mut sum, mut start) = (0, from);
        for end in inner.chain([to]) {
            let piece = u128::from(end.saturating_sub(start).nanos());
            let middle = start + end.saturating_sub(start).scale(1, 2);
            sum += u128::from(self.at(middle, requests_milli)) * piece;
            start = end;
        }
        let mean = sum.checked_div(u128::from(to.saturating_sub(from).nanos()));
        mean.map_or_else(|| self.at(to, requests_milli), |mean| u64::try_from(mean).unwrap_or(u64::MAX))
    }

    /// The first time at or after `from` at which the amount is greater than `limit`, counted from
    /// the container's start, if the number of requests stays the same. `None`: it never is.
    pub fn exceeds(&self, limit: u64, from: Duration, requests_milli: u64) -> Option<Duration> {
        if self.at(from, requests_milli) > limit {
            return Some(from);
        }
        match self {
            Level::Constant(_) | Level::PerRequest { .. } => None,
            Level::Curve(points) => {
                // The amount is at most `limit` at `from` and at all points in between, so the line
                // to this point rises.
                let end = points.iter().position(|(at, amount)| *at > from && *amount > limit)?;
                let ((start, low), (to, high)) = (points[end.checked_sub(1)?], points[end]);
                let line = Line { low, rise: high - low, takes: to.saturating_sub(start) };
                line.exceeds(limit).map(|after| (start + after).max(from))
            }
            Level::Leak { from: low, growth, per } => {
                Line { low: *low, rise: *growth, takes: *per }.exceeds(limit).map(|after| after.max(from))
            }
        }
    }
}

/// A line that begins at `low` and rises by `rise` while `takes` passes.
struct Line {
    low: u64,
    rise: u64,
    takes: Duration,
}

impl Line {
    /// When its rounded value is greater than `limit`; `None` if that takes longer than 500 years.
    fn exceeds(&self, limit: u64) -> Option<Duration> {
        let missing = (u128::from(limit) + 1).saturating_sub(u128::from(self.low));
        let nanos = (missing * u128::from(self.takes.nanos())).checked_div(u128::from(self.rise))?;
        let is_exact = nanos * u128::from(self.rise) == missing * u128::from(self.takes.nanos());
        u64::try_from(nanos + u128::from(!is_exact)).ok().map(Duration::from_nanos)
    }
}

fn capped(amount: i128) -> u64 {
    u64::try_from(amount.max(0)).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn curve(points: &[(u64, u64)]) -> Level {
        Level::Curve(points.iter().map(|(at, amount)| (SECOND * *at, *amount)).collect())
    }

    #[test]
    fn a_curve_is_linear_between_its_points() {
        let level = curve(&[(10, 100), (20, 200), (40, 0)]);
        let amounts = [0, 10, 15, 20, 30, 40, 99].map(|second| level.at(SECOND * second, 0));
        assert_eq!(amounts, [100, 100, 150, 200, 100, 0, 0]);
    }

    #[test]
    fn the_average_of_a_curve_counts_each_piece_by_its_length() {
        let level = curve(&[(0, 0), (10, 100), (40, 100)]);
        let mean = |from: u64, to: u64| level.mean(SECOND * from, SECOND * to, 0);
        assert_eq!([mean(0, 10), mean(0, 20), mean(10, 30), mean(7, 7)], [50, 75, 100, 70]);
    }

    #[test]
    fn requests_and_leaks_add_to_the_amount() {
        let level = Level::PerRequest { idle: 50, each: 10 };
        assert_eq!([0, 500, 20_000].map(|milli| level.at(SECOND, milli)), [50, 55, 250]);
        let level = Level::Leak { from: 50, growth: 10, per: SECOND * 60 };
        assert_eq!([0, 60, 90].map(|second| level.at(SECOND * second, 0)), [50, 60, 65]);
    }

    #[test]
    fn the_instant_at_which_a_limit_is_exceeded_is_exact() {
        let levels = [
            curve(&[(0, 10), (7, 95), (20, 40), (33, 171)]),
            curve(&[(5, 300)]),
            Level::Leak { from: 3, growth: 7, per: SECOND * 3 },
            Level::Leak { from: 3, growth: 0, per: SECOND },
            Level::Constant(80),
        ];
        for level in &levels {
            for (limit, from) in [(0, 0), (80, 0), (80, 9), (94, 0), (95, 0), (120, 25), (170, 0), (171, 0)] {
                let from = SECOND * from;
                match level.exceeds(limit, from, 0) {
                    None => assert!((0..100).all(|later| level.at(from + SECOND * later, 0) <= limit)),
                    Some(at) => {
                        assert!(level.at(at, 0) > limit, "{level:?} {limit}");
                        let before = at.saturating_sub(Duration::from_nanos(1));
                        assert!(at == from || level.at(before, 0) <= limit, "{level:?} {limit}");
                    }
                }
            }
        }
    }
}
