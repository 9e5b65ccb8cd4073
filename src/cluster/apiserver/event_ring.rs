//! The latest events of one kind in the watch cache (upstream `storage/cacher/watch_cache.go`).
//!
//! Invariant: the ring has a place for every event after `floor`, in the order of the revisions.

use std::collections::VecDeque;

use clustersim_base::{Cause, Duration, Revision, Time};
use clustersim_objects::{Key, Stored};

/// The smallest capacity of a ring (`defaultLowerBoundCapacity`).
const RING_MIN: usize = 100;
/// The largest capacity of a ring (`defaultUpperBoundCapacity`).
const RING_MAX: usize = 100 * 1024;
/// A ring grows rather than drop an event that is younger than this (`eventFreshDuration`).
const RING_FRESH: Duration = Duration::from_secs(75);

/// A change of an object. It has at least one of the versions.
#[derive(Clone, Debug)]
pub struct CacheEvent {
    pub revision: Revision,
    /// The new version; `None` for a delete.
    pub new: Option<Stored>,
    /// The previous version; `None` for a create.
    pub old: Option<Stored>,
    /// The cause of the write.
    pub cause: Cause,
}

impl CacheEvent {
    pub fn key(&self) -> &Key {
        &self.new.as_ref().or(self.old.as_ref()).expect("an event has a version").key
    }

    /// The cause of the messages about the change.
    pub fn because(&self) -> Cause {
        if self.cause.is_heartbeat() { self.cause } else { Cause::revision(self.revision) }
    }
}

/// A full ring drops its oldest event for a new one.
#[derive(Clone)]
pub struct EventRing {
    /// The revision of each event, and when it arrived.
    places: VecDeque<(Revision, Time)>,
    /// The number of events for which the ring has room. It follows the rate of events.
    capacity: usize,
    floor: Revision,
    /// The events after `floor`.
    events: VecDeque<CacheEvent>,
    /// The size of each event, if the ring is limited by bytes, and their sum.
    sizes: VecDeque<(Revision, usize)>,
    bytes: usize,
}

impl Default for EventRing {
    fn default() -> EventRing {
        let (places, events, sizes) = Default::default();
        EventRing { places, capacity: RING_MIN, floor: Revision::ZERO, events, sizes, bytes: 0 }
    }
}

impl EventRing {
    /// Drops all events. The next one will be later than `revision`.
    pub fn restart(&mut self, revision: Revision) {
        *self = EventRing { capacity: self.capacity, floor: revision, ..EventRing::default() };
    }

    pub fn push(&mut self, now: Time, event: CacheEvent) {
        self.take_place(now, event.revision);
        self.events.push_back(event);
    }

    /// Notes the size of the newest event, and drops the oldest ones that exceed `limit` bytes.
    pub fn weigh(&mut self, revision: Revision, size: usize, limit: usize) {
        self.sizes.push_back((revision, size));
        self.bytes += size;
        while let Some((gone, size)) =
            self.sizes.pop_front_if(|(oldest, _)| *oldest <= self.floor || self.bytes > limit)
        {
            (self.floor, self.bytes) = (self.floor.max(gone), self.bytes - size);
        }
        while self.places.pop_front_if(|(oldest, _)| *oldest <= self.floor).is_some() {}
        while self.events.pop_front_if(|event| event.revision <= self.floor).is_some() {}
    }

    fn take_place(&mut self, now: Time, revision: Revision) {
        if self.places.len() >= self.capacity {
            self.make_room(now);
        }
        self.places.push_back((revision, now));
    }

    /// Makes room in a full ring (`resizeCacheLocked`). It grows if its oldest event is fresh, and
    /// shrinks if a quarter of its capacity has room for all fresh events.
    fn make_room(&mut self, now: Time) {
        let age = |place: usize| now.since(self.places[place].1);
        if age(0) < RING_FRESH {
            self.capacity = (self.capacity * 2).min(RING_MAX);
        } else if age(self.places.len() - self.capacity / 4) > RING_FRESH {
            self.capacity = (self.capacity / 2).max(RING_MIN);
        }
        while self.places.len() >= self.capacity {
            let (gone, _) = self.places.pop_front().expect("a full ring is not empty");
            // A watch must start at the oldest event that is left, even if the revisions before it
            // belong to other kinds (`getAllEventsSinceLocked`).
            let oldest = self.places.front().map_or(Revision::ZERO, |(revision, _)| *revision);
            self.floor = gone.max(Revision(oldest.0.saturating_sub(1)));
        }
        while self.events.pop_front_if(|event| event.revision <= self.floor).is_some() {}
    }

    /// The events after `from`, in order. If the ring has dropped some of them, the error is the
    /// revision from which a watch may start.
    pub fn since(&self, from: Revision) -> Result<impl Iterator<Item = &CacheEvent>, Revision> {
        if from < self.floor {
            Err(self.floor)
        } else {
            Ok(self.events.range(self.events.partition_point(|event| event.revision <= from)..))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ring_after(revision: u64) -> EventRing {
        let mut ring = EventRing::default();
        ring.restart(Revision(revision));
        ring
    }

    fn event(revision: u64) -> CacheEvent {
        CacheEvent { revision: Revision(revision), new: None, old: None, cause: Cause::NONE }
    }

    fn push(ring: &mut EventRing, second: u64, revisions: impl IntoIterator<Item = u64>) {
        revisions.into_iter().for_each(|revision| ring.push(Time::from_secs(second), event(revision)));
    }

    fn since(ring: &EventRing, from: u64) -> Result<Vec<u64>, Revision> {
        ring.since(Revision(from)).map(|events| events.map(|event| event.revision.0).collect())
    }

    #[test]
    fn a_watch_may_start_from_the_restart_and_not_before() {
        let mut ring = ring_after(10);
        push(&mut ring, 0, [11]);
        let expired = Err(Revision(10));
        assert_eq!([9, 10, 11].map(|from| since(&ring, from)), [expired, Ok(vec![11]), Ok(vec![])]);
    }

    #[test]
    fn the_ring_keeps_fresh_events_and_older_ones_while_it_has_room() {
        let mut ring = ring_after(10);
        push(&mut ring, 1, 11..=310);
        assert_eq!(ring.floor, Revision(10), "a full ring grows while its events are fresh");
        push(&mut ring, 77, 311..=410);
        assert_eq!(ring.floor, Revision(10), "a ring with room keeps old events");
        push(&mut ring, 78, [411]);
        assert_eq!(ring.floor, Revision(11), "a full ring drops its oldest event");
        push(&mut ring, 200, [412]);
        assert_eq!(ring.floor, Revision(212), "a full ring with few fresh events shrinks to half its capacity");
        assert_eq!(since(&ring, 212), Ok((213..=412).collect()));
        assert_eq!(ring.events.len(), 200, "dropped events are freed");
    }
}
