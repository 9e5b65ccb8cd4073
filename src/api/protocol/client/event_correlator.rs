//! Decides how the reports of a component become Event objects, like client-go.
//!
//! Most components use the core API group ([`Correlator`], client-go `tools/record/events_cache.go`
//! v1.36). It counts equal events in one Event object, combines similar ones, and limits the events
//! about one object. The scheduler uses the group `events.k8s.io` ([`SeriesCounter`], client-go
//! `tools/events/event_broadcaster.go`). It writes the second event of a series at once, and later
//! ones only from time to time.
//!
//! Both are state of a process and are lost when it ends.
//!
//! A component reports with `out.event`, and a controller with `Requests::event`. Event objects
//! have a store of their own, as in large clusters. They take no time, use no revision, delay no
//! write and are no part of the digest.

use clustersim_base::{Duration, Map, Name, Order, Time, stable_hash};

use crate::wire::ObjectEvent;

/// Entries of each cache. The oldest one is forgotten first (`maxLruCacheEntries`).
const CACHE_MAX: usize = 4096;
/// With more notes than this, a search takes longer than the caches do. Our choice.
const NOTES_MAX: usize = 512;
/// Events about one object from one component that may follow each other at once
/// (`defaultSpamBurst`).
const SPAM_BURST: u64 = 25;
/// Time after which the component may write one more event about an object (`defaultSpamQPS`).
const SPAM_INTERVAL: Duration = Duration::from_secs(300);
/// From this number of different messages, events with equal reasons are combined
/// (`defaultAggregateMaxEvents`).
const SIMILAR_MAX: usize = 10;
/// Similar events are combined only if the time between two of them is not longer
/// (`defaultAggregateIntervalInSeconds`).
const SIMILAR_INTERVAL: Duration = Duration::from_secs(600);
/// How often the counts of series are written (`refreshTime`).
const REFRESH_INTERVAL: Duration = Duration::from_secs(30 * 60);
/// How often ended series are looked for, and how long a series must have been quiet
/// (`finishTime`).
const FINISH_INTERVAL: Duration = Duration::from_secs(6 * 60);

/// A write to an Event object, which creates the object if it doesn't exist.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct EventWrite {
    /// When the first event of this object was reported. No two Event objects have the same time.
    pub id: Time,
    pub at: Time,
    /// When the last event was reported.
    pub last: Time,
    /// The number of events.
    pub count: u32,
    pub message: Name,
}

/// Counts, combines and limits the events of one component.
///
/// A kubelet usually reports each reason once for each pod. Such events are neither counted nor
/// combined, so they are only noted. The caches are built from the notes when first needed.
#[derive(Clone, Default)]
pub struct Correlator {
    /// All events so far, while there are no caches.
    notes: Vec<Report>,
    /// The [`Report::tag`] of each note. A search reads only these.
    tags: Vec<(u16, u16)>,
    caches: Option<Box<Caches>>,
}

/// What the caches need to know about an event.
#[derive(Clone)]
struct Report {
    at: Time,
    id: Time,
    /// The hash of the object.
    object: u64,
    is_warning: bool,
    /// The hash of the object, the type and the reason.
    group: u64,
    message: u64,
    /// The hash of everything that equal events have in common.
    key: u64,
}

impl Report {
    fn new(at: Time, id: Time, event: &ObjectEvent) -> Report {
        let object = stable_hash(&(&event.about.key, &event.about.uid));
        let group = stable_hash(&(object, event.warning, &event.reason));
        let message = stable_hash(&event.message);
        Report {
            is_warning: event.warning,
            at,
            id,
            object,
            group,
            message,
            key: stable_hash(&(group, &event.about.field_path, message)),
        }
    }

    /// Short hashes of the object and the group. A collision only builds the caches early.
    fn tag(&self) -> (u16, u16) {
        (self.object as u16, self.group as u16)
    }
}

#[derive(Clone, Default)]
struct Caches {
    /// For each object and type of event: when the component may again write a full burst of
    /// events.
    full_bursts: Latest<Time>,
    similar: Latest<Similar>,
    counted: Latest<Counted>,
}

/// The events about one object with the same reason.
#[derive(Clone, Default)]
struct Similar {
    last: Option<Time>,
    /// The hashes of their messages, the oldest first.
    messages: smallvec::SmallVec<u64, 2>,
}

/// The Event object that counts equal or combined events.
#[derive(Clone, Copy, Default)]
struct Counted {
    id: Time,
    count: u32,
}

impl Correlator {
    /// Handles an event that was reported at `now`. `id` must be new. `None` if the event is not
    /// written because there have been too many about its object.
    pub fn report(&mut self, now: Time, id: Time, event: &ObjectEvent) -> Option<EventWrite> {
        let report = Report::new(now, id, event);
        if self.caches.is_none() && self.is_surely_new(&report) {
            self.tags.push(report.tag());
            self.notes.push(report);
            return Some(EventWrite { id, at: now, last: now, count: 1, message: event.message.clone() });
        }
        let (Counted { id, count }, combined) = self.caches().add(&report)?;
        let message = match combined {
            true => format!("(combined from similar events): {}", event.message).into(),
            false => event.message.clone(),
        };
        Some(EventWrite { id, at: now, last: now, count, message })
    }

    /// Whether the notes show that this is the first event of its group, and within the burst of
    /// its object.
    fn is_surely_new(&self, report: &Report) -> bool {
        let tag = report.tag();
        self.tags.len() < NOTES_MAX
            && !self.tags.contains(&tag)
            && self.tags.iter().filter(|(object, _)| *object == tag.0).count() < SPAM_BURST as usize
    }

    fn caches(&mut self) -> &mut Caches {
        self.caches.get_or_insert_with(|| {
            let mut caches = Box::<Caches>::default();
            self.tags = Vec::new();
            for report in std::mem::take(&mut self.notes) {
                caches.add(&report);
            }
            caches
        })
    }
}

impl Caches {
    /// Returns the Event object that counts the event, and whether it combines similar events.
    /// `None` if the event is not written.
    fn add(&mut self, report: &Report) -> Option<(Counted, bool)> {
        let now = report.at;
        let combined = self.similar.get(report.group).add(now, report.message);
        let counted = self.counted.get(if combined { report.group } else { report.key });
        if counted.count == 0 {
            counted.id = report.id;
        }
        // The count includes events that are not written.
        counted.count += 1;
        let full = self.full_bursts.get(report.object ^ u64::from(report.is_warning));
        let next = (*full).max(now) + SPAM_INTERVAL;
        if next > now + SPAM_INTERVAL * SPAM_BURST {
            return None;
        }
        *full = next;
        Some((*counted, combined))
    }
}

impl Similar {
    /// Adds an event. Returns whether it is combined with the others.
    fn add(&mut self, now: Time, message: u64) -> bool {
        if self.last.is_none_or(|last| now.since(last) > SIMILAR_INTERVAL) {
            self.messages.clear();
        }
        self.last = Some(now);
        if !self.messages.contains(&message) {
            self.messages.push(message);
        }
        let combined = self.messages.len() >= SIMILAR_MAX;
        if combined {
            // client-go removes an arbitrary message.
            self.messages.remove(0);
        }
        combined
    }
}

/// Counts the events of a process that uses the API group `events.k8s.io`.
#[derive(Clone)]
pub struct SeriesCounter {
    series: Map<u64, EventWrite>,
    next_refresh: Time,
    next_finish: Time,
}

impl SeriesCounter {
    /// `started` is the start of the process, from which its periods count.
    pub fn new(started: Time) -> SeriesCounter {
        SeriesCounter {
            series: Map::default(),
            next_refresh: started + REFRESH_INTERVAL,
            next_finish: started + FINISH_INTERVAL,
        }
    }

    /// Handles an event that was reported at `now`. `id` must be new. `None` if the event only
    /// increases a count that will be written later. As upstream, the message of the first event
    /// stays.
    pub fn report(&mut self, now: Time, id: Time, event: &ObjectEvent) -> Option<EventWrite> {
        let ObjectEvent { about, warning, reason, action, message } = event;
        let key = stable_hash(&(&about.key, &about.uid, about.revision, &about.field_path, warning, reason, action));
        let new = || EventWrite { id, at: now, last: now, count: 0, message: message.clone() };
        let series = self.series.entry(key).or_insert_with(new);
        series.count += 1;
        (series.at, series.last) = (now, now);
        (series.count <= 2).then(|| series.clone())
    }

    /// When counts may be written next.
    pub fn deadline(&self) -> Time {
        self.next_refresh.min(self.next_finish)
    }

    /// Returns the counts that are written periodically up to `now`, in order.
    pub fn advance(&mut self, now: Time) -> Vec<EventWrite> {
        let mut writes = Vec::new();
        while self.deadline() <= now {
            let at = self.deadline();
            let first = writes.len();
            let mut write = |series: &EventWrite| {
                if series.count > 1 {
                    writes.push(EventWrite { at, ..series.clone() });
                }
            };
            if at == self.next_refresh {
                self.next_refresh = at + REFRESH_INTERVAL;
                self.series.values().for_each(write);
            } else {
                self.next_finish = at + FINISH_INTERVAL;
                self.series.retain(|_, series| {
                    let ended = at.since(series.last) > FINISH_INTERVAL;
                    if ended {
                        write(series);
                    }
                    !ended
                });
            }
            writes[first..].order_by_key(|write| write.id);
        }
        writes
    }
}

/// A map from hashes to values that forgets the entry that was not used for the longest time.
#[derive(Clone)]
struct Latest<V> {
    /// Each value with the number of its last use.
    entries: Map<u64, (u64, V)>,
    /// The last uses when the map was found full, newest first. Most maps never are.
    uses: Vec<(u64, u64)>,
    newest: u64,
}

impl<V> Default for Latest<V> {
    fn default() -> Latest<V> {
        Latest { entries: Map::default(), uses: Vec::new(), newest: 0 }
    }
}

impl<V: Default> Latest<V> {
    /// Returns a value, which is created if there is none.
    fn get(&mut self, key: u64) -> &mut V {
        if self.entries.len() == CACHE_MAX && !self.entries.contains_key(&key) {
            self.forget_oldest();
        }
        self.newest += 1;
        let entry = self.entries.entry(key).or_default();
        entry.0 = self.newest;
        &mut entry.1
    }

    fn forget_oldest(&mut self) {
        loop {
            let Some((number, key)) = self.uses.pop() else {
                self.uses.extend(self.entries.iter().map(|(key, (number, _))| (*number, *key)));
                self.uses.order_by(|one, other| other.cmp(one));
                continue;
            };
            if self.entries.get(&key).is_some_and(|(last, _)| *last == number) {
                self.entries.remove(&key);
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use clustersim_objects::Key;

    use super::*;
    use crate::wire::InvolvedObject;

    fn event(pod: &str, message: &str) -> ObjectEvent {
        let about = InvolvedObject::new(Key::pod("default", pod), Name::new(pod));
        ObjectEvent::normal(about, "BackOff", message)
    }

    /// Reports an event at each second. Returns (second of the first event, count) of each write.
    fn counts(events: impl Iterator<Item = ObjectEvent>) -> Vec<Option<(u64, u32)>> {
        let mut correlator = Correlator::default();
        let report = |(second, event): (usize, ObjectEvent)| {
            let now = Time::from_secs(second as u64);
            correlator.report(now, now, &event).map(|write| (write.id.nanos() / 1_000_000_000, write.count))
        };
        events.enumerate().map(report).collect()
    }

    #[test]
    fn equal_events_are_counted_in_one_object() {
        let events = ["a", "b", "a", "a"].iter().map(|message| event("web-0", message));
        assert_eq!(counts(events), [Some((0, 1)), Some((1, 1)), Some((0, 2)), Some((0, 3))]);
    }

    #[test]
    fn notes_give_the_same_writes_as_caches() {
        let mut stream = clustersim_base::random::Seed(1).stream("events");
        for (pods, reasons) in [(1, 3), (1, 100_000), (30, 30), (100_000, 3)] {
            let (mut noting, mut caching) = (Correlator::default(), Correlator::default());
            caching.caches();
            for now in (0..1000).map(Time::from_secs) {
                let reason = stream.below(reasons).to_string().into();
                let event = ObjectEvent { reason, ..event(&stream.below(pods).to_string(), "message") };
                assert_eq!(noting.report(now, now, &event), caching.report(now, now, &event));
            }
        }
    }

    #[test]
    fn the_tenth_similar_event_and_later_ones_are_combined() {
        let mut correlator = Correlator::default();
        let mut report = |number: u64| {
            let now = Time::from_secs(number);
            correlator.report(now, now, &event("web-0", &format!("message {number}"))).expect("there are few events")
        };
        assert!((1..10).map(&mut report).all(|write| write.count == 1));
        assert_eq!(report(10).message, "(combined from similar events): message 10");
        let eleventh = report(11);
        assert_eq!((eleventh.id, eleventh.count), (Time::from_secs(10), 2));
        assert_eq!(eleventh.message, "(combined from similar events): message 11");
        // After 10 quiet minutes, events are separate again.
        assert_eq!(report(1000).message, "message 1000");
    }

    #[test]
    fn after_25_events_about_an_object_one_is_written_every_5_minutes() {
        let written = counts((0..700).map(|_| event("web-0", "again")));
        let seconds: Vec<usize> = (0..700).filter(|at| written[*at].is_some()).collect();
        assert_eq!(seconds, (0..25).chain([300, 600]).collect::<Vec<_>>());
        assert_eq!(written[300], Some((0, 301)), "the count includes the events that were not written");
        let others = counts((0..60).map(|number| event(&format!("web-{number}"), "again")));
        assert!(others.iter().all(Option::is_some), "the limit applies to each object");
    }

    #[test]
    fn a_series_writes_its_second_event_at_once_and_its_count_when_it_has_ended() {
        let mut counter = SeriesCounter::new(Time::ZERO);
        let mut report = |second: u64, message: &str| {
            let now = Time::from_secs(second);
            counter.report(now, now, &event("web-0", message))
        };
        assert_eq!(report(10, "first").map(|write| write.count), Some(1));
        let second = report(20, "second").expect("the second event is written");
        assert_eq!((second.id, second.count, &*second.message), (Time::from_secs(10), 2, "first"));
        assert_eq!(report(30, "third"), None);
        assert_eq!(counter.advance(Time::from_secs(360)), []);
        let ended = EventWrite { at: Time::from_secs(720), last: Time::from_secs(30), count: 3, ..second };
        assert_eq!(counter.advance(Time::from_secs(800)), [ended]);
    }

    #[test]
    fn the_entry_that_was_not_used_for_the_longest_time_is_forgotten() {
        let mut latest: Latest<u64> = Latest::default();
        for key in 0..CACHE_MAX as u64 {
            *latest.get(key) = key + 1;
        }
        latest.get(0);
        latest.get(5000);
        assert_eq!((*latest.get(0), *latest.get(2)), (1, 3));
        assert_eq!(*latest.get(1), 0);
    }
}
