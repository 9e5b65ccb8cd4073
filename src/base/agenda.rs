//! A small timer list for one actor: which timer ids are due, and when.
//!
//! The timers are kept sorted in a ring buffer. Most timers are later than all others when they are
//! added and are near the front when they are removed, so both operations cost a few instructions
//! and one cache line. A tree would allocate and free a node each time. An insertion moves all
//! later timers, so a tree would be better for many timers in random order.

use std::collections::VecDeque;

use super::time::Time;

/// A set of (time, timer id) pairs, sorted by time.
#[derive(Clone, Debug, Default)]
pub struct Agenda {
    entries: VecDeque<(Time, u64)>,
}

impl Agenda {
    pub fn insert(&mut self, at: Time, id: u64) {
        let entry = (at, id);
        let place = match self.entries.back() {
            Some(last) if *last >= entry => self.entries.partition_point(|earlier| *earlier < entry),
            _ => self.entries.len(),
        };
        if self.entries.get(place) != Some(&entry) {
            self.entries.insert(place, entry);
        }
    }

    /// Removes a timer. Does nothing if there is no such timer.
    pub fn remove(&mut self, at: Time, id: u64) {
        if self.entries.pop_front_if(|first| *first == (at, id)).is_none()
            && let Ok(place) = self.entries.binary_search(&(at, id))
        {
            self.entries.remove(place);
        }
        self.rewind();
    }

    /// The time of the earliest timer; `NEVER` if there is none.
    pub fn next(&self) -> Time {
        self.entries.front().map_or(Time::NEVER, |(at, _)| *at)
    }

    /// Removes and returns the earliest timer if it is due at `now`.
    pub fn pop_due(&mut self, now: Time) -> Option<(Time, u64)> {
        let due = self.entries.pop_front_if(|(at, _)| *at <= now);
        self.rewind();
        due
    }

    /// Resets an empty ring buffer to its start, so that timers that follow one another use the
    /// same memory.
    fn rewind(&mut self) {
        if self.entries.is_empty() {
            self.entries.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::random::Seed;

    #[test]
    fn behaves_like_a_sorted_set() {
        let mut stream = Seed(1).stream("agenda");
        let (mut agenda, mut reference) = (Agenda::default(), BTreeSet::new());
        for step in 0..10_000 {
            let entry = (Time::from_nanos(step / 4 + stream.below(20)), stream.below(5));
            match stream.below(5) {
                0 | 1 => {
                    agenda.insert(entry.0, entry.1);
                    reference.insert(entry);
                }
                2 => {
                    agenda.remove(entry.0, entry.1);
                    reference.remove(&entry);
                }
                _ => {
                    let now = Time::from_nanos(step / 4);
                    let due = reference.first().copied().filter(|(at, _)| *at <= now);
                    due.iter().for_each(|first| assert!(reference.remove(first)));
                    assert_eq!(agenda.pop_due(now), due);
                }
            }
            assert_eq!(agenda.next(), reference.first().map_or(Time::NEVER, |(at, _)| *at));
        }
    }
}
