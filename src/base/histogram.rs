//! Counts of durations by size, with a relative error below 0.4 %.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Duration;

/// Each power of two is divided into this many buckets.
const BUCKETS: u64 = 128;

/// How many durations of each size there were. Durations of nearly the same size share a bucket.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Histogram(BTreeMap<u16, u64>);

impl Histogram {
    pub fn add(&mut self, duration: Duration) {
        *self.0.entry(bucket(duration)).or_default() += 1;
    }

    /// Adds `count` durations that are distributed like `sample`.
    pub fn add_like(&mut self, sample: &[Duration], count: u64) {
        let size = sample.len() as u64;
        for (place, duration) in (0..).zip(sample) {
            let weight = count / size + u64::from(place < count % size);
            if weight > 0 {
                *self.0.entry(bucket(*duration)).or_default() += weight;
            }
        }
    }

    /// Adds the counts of another histogram.
    pub fn join(&mut self, other: &Histogram) {
        for (bucket, count) in &other.0 {
            *self.0.entry(*bucket).or_default() += count;
        }
    }

    /// The number of durations.
    pub fn count(&self) -> u64 {
        self.0.values().sum()
    }

    /// The duration at this place in ascending order, counted from 0. `None` if there are not that
    /// many.
    pub fn nth(&self, place: u64) -> Option<Duration> {
        let mut before = 0;
        let found = self.0.iter().find(|(_, count)| {
            before += **count;
            place < before
        });
        found.map(|(bucket, _)| middle(*bucket))
    }

    /// The sum of all durations in nanoseconds.
    pub fn total_nanos(&self) -> u128 {
        self.0.iter().map(|(bucket, count)| u128::from(middle(*bucket).nanos()) * u128::from(*count)).sum()
    }

    /// The number of each bucket and its count, in ascending order.
    pub fn buckets(&self) -> impl ExactSizeIterator<Item = (u16, u64)> {
        self.0.iter().map(|(bucket, count)| (*bucket, *count))
    }
}

fn bucket(duration: Duration) -> u16 {
    let nanos = duration.nanos();
    let shift = u64::from(nanos.max(BUCKETS).ilog2() - BUCKETS.ilog2());
    (shift * BUCKETS + (nanos >> shift)) as u16
}

/// The middle of a bucket.
fn middle(bucket: u16) -> Duration {
    let shift = (u64::from(bucket) / BUCKETS).saturating_sub(1);
    let low = (u64::from(bucket) - shift * BUCKETS) << shift;
    Duration::from_nanos(low + (1 << shift) / 2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_durations_are_spread_evenly_over_their_sample() {
        let (sample, mut histogram) = ([1, 10, 100].map(Duration::from_millis), Histogram::default());
        histogram.add_like(&sample, 30_000_000_001);
        let counts = Vec::from_iter(histogram.buckets().map(|(_, count)| count));
        assert_eq!(counts, [10_000_000_001, 10_000_000_000, 10_000_000_000]);
    }

    #[test]
    fn a_duration_is_known_to_less_than_half_a_per_cent() {
        let mut nanos = 1u64;
        while nanos < u64::MAX / 2 {
            let found = middle(bucket(Duration::from_nanos(nanos))).nanos();
            assert!(found.abs_diff(nanos) as f64 <= nanos as f64 * 0.004, "{nanos} is counted as {found}");
            nanos += nanos / 77 + 1;
        }
        assert!(bucket(Duration::MAX) < u16::MAX);
    }

    #[test]
    fn joined_histograms_have_all_durations_in_order() {
        let mut one = Histogram::default();
        [5, 90, 5].into_iter().for_each(|nanos| one.add(Duration::from_nanos(nanos)));
        let mut other = Histogram::default();
        other.add(Duration::from_nanos(7));
        one.join(&other);
        let all: Vec<u64> = (0..).map_while(|place| one.nth(place)).map(Duration::nanos).collect();
        assert_eq!((all, one.count(), one.total_nanos()), (vec![5, 5, 7, 90], 4, 107));
    }
}
