//! Sets of completion indexes, in the format of a Job's status: `0,2-5` (k/k
//! `pkg/controller/job/indexed_job_utils.go`).

use std::fmt;

use clustersim_base::Order;

/// A set of indexes, as sorted ranges that neither overlap nor touch. Both ends are included.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Indexes(Vec<(u64, u64)>);

impl Indexes {
    /// Reads the format of the status. Ignores malformed ranges and indexes that are not below
    /// `completions`.
    pub fn parse(text: &str, completions: u64) -> Indexes {
        let range = |range: &str| {
            let (first, last) = range.split_once('-').unwrap_or((range, range));
            let (first, last): (u64, u64) = (first.parse().ok()?, last.parse().ok()?);
            (first <= last && first < completions).then_some((first, last.min(completions - 1)))
        };
        text.split(',').filter_map(range).collect()
    }

    pub fn len(&self) -> u64 {
        self.0.iter().map(|(first, last)| last - first + 1).sum()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn contains(&self, index: u64) -> bool {
        let at = self.0.partition_point(|(_, last)| *last < index);
        self.0.get(at).is_some_and(|(first, _)| *first <= index)
    }

    pub fn union(&self, other: &Indexes) -> Indexes {
        self.0.iter().chain(&other.0).copied().collect()
    }

    /// The number of indexes that both sets contain.
    pub fn overlap(&self, other: &Indexes) -> u64 {
        let common = |(a, b): (&(u64, u64), &(u64, u64))| (a.1.min(b.1) + 1).saturating_sub(a.0.max(b.0));
        self.0.iter().flat_map(|a| other.0.iter().map(move |b| (a, b))).map(common).sum()
    }

    /// The lowest `count` indexes below `completions` that are not in the set.
    pub fn missing(&self, count: usize, completions: u64) -> Vec<u64> {
        let starts = std::iter::once(0).chain(self.0.iter().map(|(_, last)| last + 1));
        let ends = self.0.iter().map(|(first, _)| *first).chain([completions]);
        starts.zip(ends).flat_map(|(start, end)| start..end.min(completions)).take(count).collect()
    }
}

impl FromIterator<(u64, u64)> for Indexes {
    fn from_iter<I: IntoIterator<Item = (u64, u64)>>(ranges: I) -> Indexes {
        let mut ranges: Vec<(u64, u64)> = ranges.into_iter().collect();
        ranges.order();
        let mut merged: Vec<(u64, u64)> = Vec::new();
        for (first, last) in ranges {
            match merged.last_mut() {
                Some(before) if first <= before.1 + 1 => before.1 = before.1.max(last),
                _ => merged.push((first, last)),
            }
        }
        Indexes(merged)
    }
}

impl FromIterator<u64> for Indexes {
    fn from_iter<I: IntoIterator<Item = u64>>(indexes: I) -> Indexes {
        indexes.into_iter().map(|index| (index, index)).collect()
    }
}

impl fmt::Display for Indexes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (number, (first, last)) in self.0.iter().enumerate() {
            let comma = if number > 0 { "," } else { "" };
            match last - first {
                0 => write!(f, "{comma}{first}")?,
                1 => write!(f, "{comma}{first},{last}")?,
                _ => write!(f, "{comma}{first}-{last}")?,
            }
        }
        Ok(())
    }
}
