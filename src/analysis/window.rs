//! The part of a run that pictures and tables show.

use clustersim_base::Time;

/// An interval of a run, with both ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Window {
    pub start: Time,
    pub end: Time,
}

impl Window {
    pub fn contains(self, at: Time) -> bool {
        self.overlaps(at, at)
    }

    pub fn overlaps(self, from: Time, until: Time) -> bool {
        from <= self.end && until >= self.start
    }

    /// The items in the window, of a list that is sorted by time.
    pub fn slice<T>(self, items: &[T], at: impl Fn(&T) -> Time) -> &[T] {
        let items = &items[..items.partition_point(|item| at(item) <= self.end)];
        &items[items.partition_point(|item| at(item) < self.start)..]
    }
}
