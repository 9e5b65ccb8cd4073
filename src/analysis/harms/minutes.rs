//! Failed requests are harm if they are too many within one minute.

use std::ops::Range;

use clustersim_base::Time;

use crate::buckets::{self, Bucket};

/// The share of a minute's requests that may fail. `sim whatif --max-failed` sets another one.
pub const MAX_FAILED: f64 = 0.001;

/// With rare requests, a minute is stretched until it has about this many. Otherwise all could
/// fail, and never two in one minute.
const FEWEST: u64 = 10;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Requests {
    pub sent: u64,
    pub failed: u64,
}

impl Requests {
    pub fn sum(all: &[Requests]) -> Requests {
        Requests { sent: all.iter().map(|it| it.sent).sum(), failed: all.iter().map(|it| it.failed).sum() }
    }

    /// Returns true if more than one request has failed, and their share exceeds `max_failed`.
    pub fn are_too_many(self, max_failed: f64) -> bool {
        self.failed > 1 && self.failed as f64 > max_failed * self.sent as f64
    }
}

/// The requests to a Service from a time on. Seconds are numbered from 0.
#[derive(Clone, Debug, Default)]
pub struct RequestSeconds {
    /// The requests before each of these seconds, in ascending order. They are spread evenly
    /// between two of them. Failures are always between adjacent seconds.
    totals: Vec<(u64, Requests)>,
}

impl RequestSeconds {
    pub(crate) fn new(buckets: &[Bucket], begin: Time) -> RequestSeconds {
        let mut all = RequestSeconds::default();
        for bucket in buckets::within(buckets, begin, Time::NEVER) {
            let end = bucket.at.since(begin).as_secs().max(1);
            let first = end.saturating_sub(bucket.length.as_secs());
            all.push(first..end, Requests { sent: bucket.sent.into(), failed: bucket.failed().into() });
        }
        all
    }

    fn push(&mut self, seconds: Range<u64>, requests: Requests) {
        let earlier = self.total();
        if self.totals.is_empty() || self.seconds() < seconds.start {
            self.totals.push((seconds.start, earlier));
        }
        self.totals.pop_if(|(end, _)| *end == seconds.end);
        self.totals.push((seconds.end, Requests::sum(&[earlier, requests])));
    }

    /// The number of seconds, up to the last one with a request.
    pub fn seconds(&self) -> u64 {
        self.totals.last().map_or(0, |(end, _)| *end)
    }

    pub fn total(&self) -> Requests {
        self.totals.last().map(|(_, total)| *total).unwrap_or_default()
    }

    fn before(&self, second: u64) -> Requests {
        let next = self.totals.partition_point(|(at, _)| *at <= second);
        let Some(&(from, earlier)) = self.totals[..next].last() else { return Requests::default() };
        let Some(&(until, later)) = self.totals.get(next) else { return earlier };
        let more = u128::from(later.sent - earlier.sent) * u128::from(second - from) / u128::from(until - from);
        Requests { sent: earlier.sent + more as u64, failed: earlier.failed }
    }

    pub fn within(&self, seconds: Range<u64>) -> Requests {
        let [earlier, later] = [seconds.start, seconds.end].map(|second| self.before(second));
        Requests { sent: later.sent - earlier.sent, failed: later.failed - earlier.failed }
    }

    /// The seconds in which requests failed, in ascending order.
    pub fn failing(&self) -> impl Iterator<Item = u64> {
        self.totals.windows(2).filter(|pair| pair[1].1.failed > pair[0].1.failed).map(|pair| pair[0].0)
    }

    /// Keeps the first `seconds` seconds.
    pub fn truncate(&mut self, seconds: u64) {
        if seconds < self.seconds() {
            let total = self.before(seconds);
            self.totals.retain(|(at, _)| *at < seconds);
            self.totals.push((seconds, total));
        }
    }

    /// Lets all requests from this second on count as answered.
    pub(crate) fn forget_failures(&mut self, from: u64) {
        let kept = self.before(from).failed;
        for (_, total) in &mut self.totals {
            total.failed = total.failed.min(kept);
        }
    }

    /// The requests of the 60 seconds with the most failures beyond the `excused` ones. Minutes in
    /// which they are too many come first.
    pub(crate) fn worst_minute(&self, excused: &RequestSeconds, max_failed: f64) -> Requests {
        let stretched = FEWEST * self.seconds() / self.total().sent.max(1);
        let length = self.seconds().clamp(1, stretched.max(60));
        let last_start = self.seconds().saturating_sub(length);
        // The minutes without failures are all as good as the last one.
        let mut starts: Vec<u64> = Vec::new();
        for second in self.failing() {
            let untried = starts.last().map_or(0, |start| start + 1);
            starts.extend(untried.max((second + 1).saturating_sub(length))..=second.min(last_start));
        }
        starts.push(last_start);
        let minutes = starts.into_iter().map(|start| {
            let [own, anyway] = [self, excused].map(|all| all.within(start..start + length));
            Requests { sent: own.sent, failed: own.failed.saturating_sub(anyway.failed) }
        });
        minutes.max_by_key(|minute| (minute.are_too_many(max_failed), minute.failed)).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_seconds(each: impl Iterator<Item = Requests>) -> RequestSeconds {
        let mut all = RequestSeconds::default();
        for (requests, second) in each.zip(0..) {
            all.push(second..second + 1, requests);
        }
        all
    }

    #[test]
    fn rare_requests_that_all_fail_are_too_many() {
        let seconds =
            of_seconds((0..900).map(|at| u64::from(at % 120 == 0)).map(|sent| Requests { sent, failed: sent }));
        assert!(seconds.worst_minute(&RequestSeconds::default(), MAX_FAILED).are_too_many(MAX_FAILED));
    }

    #[test]
    fn only_failures_of_the_same_minute_add_up_or_excuse_each_other() {
        let failing = |at: &[u32]| of_seconds((0..200).map(|it| Requests { sent: 5, failed: at.contains(&it).into() }));
        for (failures, excused, expected) in
            [(&[10, 69][..], &[][..], 2), (&[10, 70], &[], 1), (&[10, 12], &[11], 1), (&[10, 12], &[150], 2)]
        {
            assert_eq!(failing(failures).worst_minute(&failing(excused), MAX_FAILED).failed, expected, "{failures:?}");
        }
    }

    #[test]
    fn a_minute_has_only_its_share_of_a_quiet_year() {
        let mut all = RequestSeconds::default();
        all.push(0..31_536_000, Requests { sent: 31_536_000_000, failed: 0 });
        all.push(31_536_000..31_536_001, Requests { sent: 1000, failed: 70 });
        assert_eq!(all.worst_minute(&RequestSeconds::default(), MAX_FAILED), Requests { sent: 60_000, failed: 70 });
        all.truncate(10);
        assert_eq!((all.seconds(), all.total()), (10, Requests { sent: 10_000, failed: 0 }));
    }
}
