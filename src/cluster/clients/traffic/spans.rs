//! Counts the requests of a long time with a few draws, and not one by one.

use clustersim_base::ranks::lower_quantile;
use clustersim_base::{Cause, Duration, Histogram, Order, Time};
use clustersim_protocol::wire::fact::{Fact, Subject, TrafficSpan, What};
use clustersim_protocol::wire::{Address, Outbox};

use super::requester::Failure;
use super::{BUCKET, ServiceClient, bucket_start};

/// A shorter time keeps its seconds.
const SHORTEST: Duration = Duration::from_secs(10);
/// The most times of answers that are drawn for a span.
const SAMPLE: f64 = 1024.0;

impl ServiceClient {
    /// Whether the client is counted, and has recorded all requests that it has really sent.
    pub fn is_at_rest(&self) -> bool {
        self.is_counted && self.buckets.is_empty() && self.requester.open_count() == 0
    }

    /// Like [`ServiceClient::count`], for the whole seconds before `until`. Returns the time and
    /// the number of requests of each span.
    pub fn count_spans(
        &mut self,
        until: Time,
        takes: &mut dyn FnMut() -> Duration,
        out: &mut Outbox,
    ) -> Vec<(Time, Time, u64)> {
        let first = self.schedule.next();
        let until = bucket_start(until);
        if !self.is_counted || until.since(first.min(until)) <= SHORTEST {
            return Vec::new();
        }
        // The first second may also have requests that were sent.
        let from = bucket_start(first) + BUCKET;
        let mut spans = vec![(from - BUCKET, from, self.count(from - Duration::from_nanos(1), takes, out))];
        self.flush(until, out);

        let most: f64 = self.schedule.expected(from, until, takes()).iter().map(|(.., requests)| requests).sum();
        let sample = Vec::from_iter((0..most.clamp(1.0, SAMPLE) as usize).map(|_| takes()));
        let mean = sample.iter().fold(Duration::ZERO, |sum, time| sum + *time).scale(1, sample.len() as u64);
        let mut sorted = sample.clone();
        sorted.order();
        let mut all = 0;
        for (from, until, expected) in self.schedule.expected(from, until, mean) {
            let ok = self.schedule.draw_count(expected);
            let mut times = Histogram::default();
            if self.config.has_times {
                times.add_like(&sample, ok);
            }
            let (p50, p99) = (lower_quantile(&sorted, 500), lower_quantile(&sorted, 990));
            let what = What::TrafficSpan(Box::new(TrafficSpan { from, until, ok, p50, p99, times }));
            out.because(Cause::NONE);
            out.record(Fact::new(Subject::Actor(Address::Traffic(self.id)), what));
            spans.push((from, until, ok));
            all += ok;
        }
        self.response_times.add_like(&sample, all);
        self.slowest = self.slowest.max(sorted[sorted.len() - 1]);
        self.schedule.skip_to(until);
        spans
    }

    /// Adds a request of the last whole second that has timed out by chance. No span may have that
    /// second.
    pub fn count_timeout(&mut self, now: Time) {
        let bucket = self.bucket(now - BUCKET);
        bucket.sent += 1;
        bucket.failed(Cause::NONE, Failure::Timeout);
    }
}
