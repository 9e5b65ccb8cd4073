//! The numbers of one object's pods over time, and the times in which they were too low.

use clustersim_base::{Duration, Time};

use crate::availability::{self, Shortage, Span};

/// A status follows its pods within this time, and no pod is replaced faster.
const STATUS_LAG: Duration = Duration::from_millis(250);

/// The number of ready pods below which an object has too few.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Floor {
    One,
    Needed,
    Wanted,
}

/// The numbers of an object's pods.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Level {
    pub ready: u64,
    pub wanted: u64,
    /// Fewer ready pods are harm.
    pub needed: u64,
    /// The most ready pods so far.
    pub peak: u64,
}

impl Level {
    pub fn missing(self) -> u64 {
        self.wanted.saturating_sub(self.ready)
    }
}

/// The levels of one object, each from its time on. It has at least one.
#[derive(Clone, Debug, Default)]
pub struct Gauge {
    pub levels: Vec<(Time, Level)>,
}

/// The times in which an object had too few pods.
#[derive(Clone, Copy, Debug)]
pub struct Dip {
    pub lowest: Level,
    /// The time at the lowest level.
    pub lowest_lasts: Duration,
    /// The time at all levels that are too low.
    pub lasts: Duration,
    /// The longest of the separate times, and their number.
    pub longest: Duration,
    pub times: usize,
    pub is_over: bool,
    /// Whether the run ends at the lowest level.
    pub ends_lowest: bool,
}

impl Gauge {
    pub fn last(&self) -> Level {
        self.levels.last().map(|(_, level)| *level).unwrap_or_default()
    }

    pub fn level_at(&self, at: Time) -> Option<Level> {
        self.levels[..self.levels.partition_point(|(from, _)| *from <= at)].last().map(|(_, level)| *level)
    }

    /// The gauge of a run that ends earlier. `None` if the object does not exist by then.
    pub fn until(&self, end: Time) -> Option<Gauge> {
        let levels: Vec<_> = self.levels.iter().copied().take_while(|(at, _)| *at <= end).collect();
        (!levels.is_empty()).then_some(Gauge { levels })
    }

    /// When the fewest pods were first ready from a time on, and their number.
    pub fn lowest_since(&self, from: Time) -> (Time, u64) {
        let spans = self.spans(Time::NEVER).filter(|(_, until, _)| *until > from);
        spans.map(|(at, _, level)| (at, level.ready)).min_by_key(|(_, ready)| *ready).unwrap_or((from, 0))
    }

    /// Forgets the levels after a time.
    pub fn level_out(&mut self, from: Time) {
        self.levels.truncate(self.levels.partition_point(|(at, _)| *at <= from).max(1));
    }

    /// Each level with its beginning and its end.
    pub fn spans(&self, end: Time) -> impl Iterator<Item = (Time, Time, Level)> {
        let ends = self.levels.iter().skip(1).map(|(at, _)| *at).chain([end]);
        self.levels.iter().zip(ends).map(|((from, level), until)| (*from, until, *level))
    }

    /// The part from a time on. It begins with the level just before, if the object had one.
    pub fn since(&self, begin: Time) -> Gauge {
        let first = self.levels.partition_point(|(at, _)| *at < begin).saturating_sub(1);
        let mut part = Gauge::default();
        for (at, level) in &self.levels[first..] {
            part.set(begin.max(*at), level.ready, level.wanted, level.needed);
        }
        part
    }

    /// The shortages in which the object has lost a pod. Their spans have indexes of `levels`.
    pub(crate) fn losses(&self, end: Time, floor: Floor) -> Vec<Shortage> {
        let least = |level: &Level| match floor {
            Floor::One => 1,
            Floor::Needed => level.needed,
            Floor::Wanted => level.wanted,
        };
        let counts = Vec::from_iter(self.levels.iter().map(|(at, level)| (*at, level.ready, least(level))));
        let is_lag = |loss: &[Span]| floor == Floor::Needed && availability::length(loss) < STATUS_LAG;
        let mut shortages = availability::shortages(&counts, end);
        shortages.retain(|shortage| !shortage.loss().is_empty() && !is_lag(shortage.loss()));
        shortages
    }

    /// All losses below a floor, together. `None` if there are none.
    pub fn dip(&self, end: Time, floor: Floor) -> Option<Dip> {
        let shortages = self.losses(end, floor);
        let spans = || shortages.iter().flat_map(Shortage::loss);
        let lowest = self.levels[spans().min_by_key(|span| span.has)?.index].1;
        let is_over = spans().all(|span| span.index + 1 < self.levels.len());
        Some(Dip {
            lowest,
            lowest_lasts: availability::length(spans().filter(|span| span.has == lowest.ready)),
            lasts: availability::length(spans()),
            longest: shortages.iter().map(|shortage| availability::length(shortage.loss())).max()?,
            times: shortages.len(),
            ends_lowest: !is_over && self.last().ready == lowest.ready,
            is_over,
        })
    }

    /// Adds a level, unless it is the present one.
    pub fn set(&mut self, now: Time, ready: u64, wanted: u64, needed: u64) {
        let level = Level { ready, wanted, needed, peak: self.last().peak.max(ready) };
        if self.levels.is_empty() || self.last() != level {
            self.levels.push((now, level));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Three pods are wanted, and two are needed.
    fn gauge(ready_from_millis: &[(u64, u64)]) -> Gauge {
        let mut gauge = Gauge::default();
        for (at, ready) in ready_from_millis {
            gauge.set(Time::ZERO + Duration::from_millis(*at), *ready, 3, 2);
        }
        gauge
    }

    #[test]
    fn a_start_and_a_late_status_are_no_dip() {
        let gauge = gauge(&[(0, 0), (5_000, 3), (9_000, 1), (9_010, 3)]);
        assert!(gauge.dip(Time::from_secs(60), Floor::Needed).is_none());
    }

    #[test]
    fn a_loss_in_the_first_instant_of_a_part_is_a_dip() {
        let part = gauge(&[(0, 3), (10_000, 0), (14_000, 3)]).since(Time::from_secs(10));
        assert_eq!(part.dip(Time::from_secs(60), Floor::One).unwrap().lasts, Duration::from_secs(4));
    }
}
