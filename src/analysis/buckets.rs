//! The requests to a Service over time. A bucket is one second, or in a long run many seconds in
//! which no request failed. The buckets of a Service are in order of time, and don't overlap.

use clustersim_base::{Duration, Order, Time};
use clustersim_protocol::wire::fact::TrafficSpan;

const SECOND: Duration = Duration::from_secs(1);

/// The requests that were sent in the time that ends at `at`, and their results. `p50` and `p99`
/// are the highest values of any client machine; with one machine, the default, they are exact.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Bucket {
    pub at: Time,
    /// One second, unless all its requests succeeded.
    pub length: Duration,
    pub sent: u32,
    pub ok: u32,
    pub refused: u32,
    pub reset: u32,
    pub timeout: u32,
    pub p50: Duration,
    pub p99: Duration,
}

impl Default for Bucket {
    fn default() -> Bucket {
        Bucket {
            at: Time::ZERO,
            length: SECOND,
            sent: 0,
            ok: 0,
            refused: 0,
            reset: 0,
            timeout: 0,
            p50: Duration::ZERO,
            p99: Duration::ZERO,
        }
    }
}

impl Bucket {
    /// The number of requests that were not answered in time.
    pub fn failed(&self) -> u32 {
        self.refused + self.reset + self.timeout
    }

    /// The beginning of its time.
    pub fn from(&self) -> Time {
        self.at - self.length
    }

    /// The end of its first second.
    pub fn first_second(&self) -> Time {
        if self.length > SECOND { self.from() + SECOND } else { self.at }
    }

    /// The most seconds in which it can have a response.
    pub fn answered_seconds(&self) -> u64 {
        self.length.as_secs().min(self.ok.into())
    }

    /// Adds the bucket of one second to a list in order of time. It usually belongs at the end.
    pub(crate) fn add_to(self, all: &mut Vec<Bucket>) {
        match all.iter().rposition(|other| other.at <= self.at) {
            Some(same) if all[same].at == self.at => all[same].join(&self),
            earlier => all.insert(earlier.map_or(0, |position| position + 1), self),
        }
    }

    /// Adds the requests of another client in the same time.
    pub fn join(&mut self, other: &Bucket) {
        self.sent += other.sent;
        self.ok += other.ok;
        self.refused += other.refused;
        self.reset += other.reset;
        self.timeout += other.timeout;
        self.p50 = self.p50.max(other.p50);
        self.p99 = self.p99.max(other.p99);
    }

    /// Its seconds that end after `after`, and not after `until`. At least one must.
    fn part(&self, after: Time, until: Time) -> Bucket {
        if self.length <= SECOND {
            return *self;
        }
        let [from, at] = [after, until].map(|at| self.from() + whole_seconds(at.min(self.at).since(self.from())));
        let ok = share(self.ok.into(), self.from(), self.at, from, at) as u32;
        Bucket { at, length: at.since(from), sent: ok, ok, ..*self }
    }
}

fn whole_seconds(time: Duration) -> Duration {
    Duration::from_secs(time.as_secs())
}

/// The part from `from` to `until` of a count that is spread evenly from `begin` to `end`. Adjacent
/// parts add up to exactly the count.
fn share(count: u64, begin: Time, end: Time, from: Time, until: Time) -> u64 {
    let whole = u128::from(end.since(begin).nanos());
    let before = |at: Time| (u128::from(count) * u128::from(at.since(begin).nanos()) / whole) as u64;
    before(until) - before(from)
}

/// The requests of the seconds that end after `after`, and not after `until`.
pub fn within(buckets: &[Bucket], after: Time, until: Time) -> Vec<Bucket> {
    let later = &buckets[buckets.partition_point(|bucket| bucket.at <= after)..];
    let touched = &later[..later.partition_point(|bucket| bucket.first_second() <= until)];
    let parts = touched.iter().map(|bucket| bucket.part(after, until));
    parts.filter(|part| part.length > Duration::ZERO).collect()
}

/// The sum of one result.
pub fn sum(buckets: &[Bucket], count: fn(&Bucket) -> u32) -> u64 {
    buckets.iter().map(|bucket| u64::from(count(bucket))).sum()
}

/// The requests of the last `seconds` seconds that have any, as sent and failed.
pub(crate) fn at_end(buckets: &[Bucket], mut seconds: u64) -> (u64, u64) {
    let mut sent = 0;
    let mut failed = 0;
    for bucket in buckets.iter().rev().filter(|bucket| bucket.sent > 0) {
        let own = bucket.answered_seconds().max(1);
        let taken = own.min(seconds);
        sent += u64::from(bucket.sent) * taken / own;
        failed += u64::from(bucket.failed());
        seconds -= taken;
        if seconds == 0 {
            break;
        }
    }
    (sent, failed)
}

/// Adds the spans of all clients of a Service to its single seconds. A span is cut wherever another
/// span or a second begins or ends.
pub(crate) fn with_spans(seconds: Vec<Bucket>, mut spans: Vec<&TrafficSpan>) -> Vec<Bucket> {
    if spans.is_empty() {
        return seconds;
    }
    spans.order_by_key(|span| span.from);
    let mut cuts = Vec::from_iter(spans.iter().flat_map(|span| [span.from, span.until]));
    cuts.extend(seconds.iter().flat_map(|second| [second.from(), second.at]));
    cuts.order();
    cuts.dedup();
    let mut coming = spans.into_iter().peekable();
    let mut seconds = seconds.into_iter().peekable();
    let mut open: Vec<&TrafficSpan> = Vec::new();
    let mut all = Vec::new();
    for pair in cuts.windows(2) {
        open.extend(std::iter::from_fn(|| coming.next_if(|span| span.from <= pair[0])));
        open.retain(|span| span.until > pair[0]);
        add_stretch(&open, pair[0], pair[1], &mut all);
        if let Some(second) = seconds.next_if(|second| second.at == pair[1]) {
            second.add_to(&mut all);
        }
    }
    all
}

/// Adds the requests that some spans have from `from` to `until`, in halves if they are too many
/// for one bucket.
fn add_stretch(spans: &[&TrafficSpan], from: Time, until: Time, all: &mut Vec<Bucket>) {
    let length = until.since(from);
    let count: u64 = spans.iter().map(|span| share(span.ok, span.from, span.until, from, until)).sum();
    if count > u64::from(u32::MAX) && length.as_secs() > 1 {
        let middle = from + Duration::from_secs(length.as_secs() / 2);
        add_stretch(spans, from, middle, all);
        add_stretch(spans, middle, until, all);
    } else if count > 0 {
        let ok = u32::try_from(count).unwrap_or(u32::MAX);
        let p50 = spans.iter().map(|span| span.p50).max().unwrap_or_default();
        let p99 = spans.iter().map(|span| span.p99).max().unwrap_or_default();
        all.push(Bucket { at: until, length, sent: ok, ok, p50, p99, ..Bucket::default() });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn span(from: u64, until: u64, ok: u64) -> TrafficSpan {
        let [from, until] = [from, until].map(Time::from_secs);
        TrafficSpan { from, until, ok, p50: SECOND, p99: SECOND, times: Default::default() }
    }

    fn rows(buckets: &[Bucket]) -> Vec<(u64, u64, u32, u32)> {
        let row = |it: &Bucket| (it.at.since(Time::ZERO).as_secs(), it.length.as_secs(), it.ok, it.failed());
        buckets.iter().map(row).collect()
    }

    #[test]
    fn a_failure_of_one_client_cuts_the_span_of_another() {
        let failing = Bucket { at: Time::from_secs(51), sent: 3, timeout: 3, ..Bucket::default() };
        let all = with_spans(vec![failing], vec![&span(80, 120, 40), &span(0, 100, 1000)]);
        assert_eq!(
            rows(&all),
            [(50, 50, 500, 0), (51, 1, 10, 3), (80, 29, 290, 0), (100, 20, 220, 0), (120, 20, 20, 0)]
        );
        let part = within(&all, Time::from_secs(40), Time::from_secs(53));
        assert_eq!(rows(&part), [(50, 10, 100, 0), (51, 1, 10, 3), (53, 2, 20, 0)]);
        assert_eq!(at_end(&all, 25), (75, 0));
    }

    #[test]
    fn a_year_of_many_requests_keeps_its_count() {
        let all = with_spans(Vec::new(), vec![&span(0, 31_536_000, 31_536_000_007)]);
        assert_eq!((all.len(), sum(&all, |it| it.sent)), (8, 31_536_000_007));
    }
}
