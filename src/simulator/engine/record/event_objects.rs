//! The Event objects of a run.
//!
//! Large clusters keep Event objects in an etcd of their own, so that their many writes don't delay
//! others. This store works in the same way. It is outside of the simulated etcd and API servers:
//! what it contains has no effect on the run, and is no part of its digest.
//!
//! Components report events with [`Outbox::event`](clustersim_protocol::wire::Outbox::event). They pass through
//! what client-go does in the component's process ([`event_correlator`]) and arrive here at once.
//!
//! A served run also writes them through the API, so that clients can list and watch them
//! ([`EventWriter`](clustersim_clients::event_writer::EventWriter)).
//!
//! [`event_correlator`]: clustersim_protocol::client::event_correlator

mod json;

use std::sync::Arc;

use clustersim_base::{Duration, Map, Name, Set, SortedMap, Time};
pub use clustersim_clients::event_writer::TIME_TO_LIVE;
use clustersim_objects::List;
use clustersim_protocol::client::event_correlator::{Correlator, EventWrite, SeriesCounter};
use clustersim_protocol::wire::{Address, InvolvedObject, ObjectEvent};
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

/// The most places that [`EventObjects::search`] remembers.
const FOUND_MAX: usize = 100;

/// An Event object with everything that was written to it.
///
/// A run keeps about five per pod. The component, reason and action have few different values, and
/// a pointer to a shared [`Name`] is half as large as the name.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EventObject {
    /// When the first event was reported. No two Event objects have the same time, and the object's
    /// name ends with it.
    pub first: Time,
    /// The process that reported the event.
    pub reporter: Address,
    /// The component that the object names as its source.
    pub component: Arc<Name>,
    pub about: InvolvedObject,
    /// Whether the type is `Warning` instead of `Normal`.
    pub warning: bool,
    pub reason: Arc<Name>,
    /// See [`ObjectEvent::action`].
    #[serde(default)]
    pub action: Arc<Name>,
    pub created: EventVersion,
    /// The later versions, in order.
    #[serde(default)]
    pub updates: List<EventVersion>,
}

/// A version of an Event object: what changes when further events are counted.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EventVersion {
    /// When it was written.
    pub at: Time,
    /// When the last event was reported.
    pub last: Time,
    /// The number of events.
    pub count: u32,
    pub message: Name,
}

impl EventObject {
    pub fn versions(&self) -> impl Iterator<Item = &EventVersion> {
        std::iter::once(&self.created).chain(&self.updates)
    }

    /// The version that a client sees at `at`. `None` if the object doesn't exist then.
    pub fn version(&self, at: Time) -> Option<&EventVersion> {
        let written = self.updates.partition_point(|update| update.at <= at);
        let version = written.checked_sub(1).map_or(&self.created, |last| &self.updates[last]);
        (version.at <= at && at.since(version.at) < TIME_TO_LIVE).then_some(version)
    }
}

/// The correlators of a process, by the component's name.
type Correlators = SmallVec<(Name, Correlator), 1>;

/// Receives the events that components report, and keeps the Event objects.
#[derive(Clone, Default)]
pub struct EventObjects {
    /// Sorted by [`EventObject::first`].
    objects: Vec<EventObject>,
    newest: Time,
    /// Where objects were found recently. Several events in a row update the same object, and
    /// a search among millions waits for memory a dozen times.
    found: Map<Time, usize>,
    /// The state of the components' processes: the kubelets by node, and the others.
    kubelets: Vec<Correlators>,
    others: Map<Address, Correlators>,
    series: SortedMap<Address, SeriesCounter>,
    /// Texts that many events share.
    texts: Set<Name>,
    /// The components, reasons and actions of all Event objects.
    words: Set<Arc<Name>>,
    /// The objects that have changed since [`EventObjects::take_changed`], if they are collected.
    changed: Option<Vec<Time>>,
}

impl EventObjects {
    /// Makes room for more Event objects, if the memory is available.
    pub fn reserve(&mut self, objects: usize) {
        _ = self.objects.try_reserve(objects);
    }

    /// Collects the changed objects from now on.
    pub fn collect_changed(&mut self) {
        self.changed.get_or_insert_default();
    }

    pub fn has_changed(&self) -> bool {
        self.changed.as_ref().is_some_and(|changed| !changed.is_empty())
    }

    /// The objects that have changed since the last call.
    pub fn take_changed(&mut self) -> impl Iterator<Item = &EventObject> {
        let changed = self.changed.as_mut().map(std::mem::take).unwrap_or_default();
        let objects = &self.objects;
        changed.into_iter().flat_map(|id| objects.binary_search_by_key(&id, |it| it.first)).map(|place| &objects[place])
    }

    /// A process has started. It knows nothing of its earlier events.
    pub fn started(&mut self, now: Time, process: Address) {
        self.correlators(process).clear();
        if matches!(process, Address::Scheduler(_)) {
            self.series.insert(process, SeriesCounter::new(now));
        }
    }

    /// A process has ended.
    pub fn stopped(&mut self, process: Address) {
        self.correlators(process).clear();
        self.series.remove(&process);
    }

    fn correlators(&mut self, process: Address) -> &mut Correlators {
        let Address::Kubelet(node) = process else { return self.others.entry(process).or_default() };
        let node = node.0 as usize;
        if self.kubelets.len() <= node {
            self.kubelets.resize_with(node + 1, Correlators::new);
        }
        &mut self.kubelets[node]
    }

    /// Handles an event that a component has reported.
    pub fn report(&mut self, now: Time, reporter: Address, component: Name, event: ObjectEvent) {
        self.advance(now);
        let first = now.max(self.newest + Duration::from_nanos(1));
        self.newest = first;
        let write = if event.action.is_empty() {
            let components = self.correlators(reporter);
            let known = components.iter().position(|(known, _)| *known == component).unwrap_or_else(|| {
                components.push((component.clone(), Correlator::default()));
                components.len() - 1
            });
            components[known].1.report(now, first, &event)
        } else {
            self.series.entry(reporter).or_insert_with(|| SeriesCounter::new(now)).report(now, first, &event)
        };
        let Some(EventWrite { id, at, last, count, message }) = write else { return };
        // Messages about containers are the same for all pods of a workload.
        let message = if event.about.field_path.is_empty() { message } else { self.shared(message) };
        let version = EventVersion { at, last, count, message };
        self.changed.iter_mut().for_each(|changed| changed.push(id));
        match self.search(id) {
            Ok(place) => self.objects[place].updates.push(version),
            Err(place) => {
                let ObjectEvent { mut about, warning, reason, action, .. } = event;
                about.field_path = self.shared(about.field_path);
                let (component, reason, action) = (self.word(component), self.word(reason), self.word(action));
                let updates = List::default();
                let object = EventObject {
                    first: id,
                    reporter,
                    component,
                    about,
                    warning,
                    reason,
                    action,
                    created: version,
                    updates,
                };
                self.objects.insert(place, object);
            }
        }
    }

    /// The place of an Event object, or else the place at which it belongs.
    fn search(&mut self, id: Time) -> Result<usize, usize> {
        if self.objects.last().is_none_or(|last| last.first < id) {
            return Err(self.objects.len());
        }
        // An insertion may have moved the object.
        if let Some(&place) = self.found.get(&id).filter(|place| self.objects[**place].first == id) {
            return Ok(place);
        }
        if self.found.len() == FOUND_MAX {
            self.found.clear();
        }
        self.objects.binary_search_by_key(&id, |object| object.first).inspect(|place| _ = self.found.insert(id, *place))
    }

    /// Writes the counts that components write from time to time. Call this regularly.
    pub fn advance(&mut self, now: Time) {
        for counter in self.series.values_mut().filter(|counter| counter.deadline() <= now) {
            for EventWrite { id, at, last, count, message } in counter.advance(now) {
                let written = self.objects.binary_search_by_key(&id, |object| object.first);
                let place = written.expect("the first event of a series is always written");
                self.objects[place].updates.push(EventVersion { at, last, count, message });
                self.changed.iter_mut().for_each(|changed| changed.push(id));
            }
        }
    }

    /// When [`Self::advance`] has something to write next.
    pub fn deadline(&self) -> Time {
        self.series.values().map(|counter| counter.deadline()).min().unwrap_or(Time::NEVER)
    }

    /// All Event objects that have ever existed, in the order of their first events.
    pub fn all(&self) -> &[EventObject] {
        &self.objects
    }

    pub fn into_all(self) -> Vec<EventObject> {
        self.objects
    }

    /// Returns the shared copy of a component, reason or action.
    fn word(&mut self, word: Name) -> Arc<Name> {
        self.words.get(&word).cloned().unwrap_or_else(|| {
            let word = Arc::new(word);
            self.words.insert(word.clone());
            word
        })
    }

    /// Returns the first equal text, so that equal ones share their memory.
    fn shared(&mut self, text: Name) -> Name {
        if text.is_short() {
            return text;
        }
        match self.texts.get(&text) {
            Some(known) => known.clone(),
            None => {
                self.texts.insert(text.clone());
                text
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use clustersim_objects::Key;
    use clustersim_protocol::wire::{NodeId, Replica};

    use super::*;

    const KUBELET: Address = Address::Kubelet(NodeId(0));

    fn event(reason: &str, message: &str) -> ObjectEvent {
        ObjectEvent::normal(InvolvedObject::new(Key::pod("default", "web-0"), "uid".into()), reason, message)
    }

    fn report(objects: &mut EventObjects, second: u64, reporter: Address, event: ObjectEvent) {
        objects.report(Time::from_secs(second), reporter, "component".into(), event);
    }

    #[test]
    fn an_event_object_expires_an_hour_after_its_last_event() {
        let mut objects = EventObjects::default();
        for second in [10, 1000] {
            report(&mut objects, second, KUBELET, event("BackOff", "waiting"));
        }
        let [object] = objects.all() else { panic!("equal events share an object: {:?}", objects.all()) };
        let count = |second| object.version(Time::from_secs(second)).map(|version| version.count);
        assert_eq!([9, 10, 999, 1000, 4599, 4600].map(count), [None, Some(1), Some(1), Some(2), Some(2), None]);
    }

    #[test]
    fn events_of_one_instant_have_objects_of_their_own_in_the_order_of_their_reports() {
        let mut objects = EventObjects::default();
        for reason in ["Pulled", "Created", "Started"] {
            report(&mut objects, 10, KUBELET, event(reason, ""));
        }
        let reasons: Vec<&str> = objects.all().iter().map(|object| object.reason.as_str()).collect();
        assert_eq!(reasons, ["Pulled", "Created", "Started"]);
        assert!(objects.all().is_sorted_by(|earlier, later| earlier.first < later.first));
    }

    #[test]
    fn an_object_is_found_after_another_was_inserted_before_it() {
        let mut objects = EventObjects::default();
        for _ in 0..2 {
            report(&mut objects, 10, KUBELET, event("BackOff", "waiting"));
        }
        objects.objects.insert(0, EventObject { first: Time::from_secs(5), ..objects.objects[0].clone() });
        assert_eq!(objects.search(Time::from_secs(10)), Ok(1));
    }

    #[test]
    fn a_process_that_starts_again_does_not_continue_its_counts() {
        let mut objects = EventObjects::default();
        report(&mut objects, 10, KUBELET, event("BackOff", "waiting"));
        objects.stopped(KUBELET);
        objects.started(Time::from_secs(20), KUBELET);
        report(&mut objects, 30, KUBELET, event("BackOff", "waiting"));
        assert_eq!(objects.all().iter().map(|object| object.created.count).collect::<Vec<_>>(), [1, 1]);
    }

    #[test]
    fn the_count_of_a_series_is_written_after_it_has_ended() {
        let mut objects = EventObjects::default();
        let scheduler = Address::Scheduler(Replica(1));
        objects.started(Time::ZERO, scheduler);
        for second in 10..15 {
            let failed = event("FailedScheduling", "0/1 nodes are available").with_action("Scheduling");
            report(&mut objects, second, scheduler, failed);
        }
        objects.advance(Time::from_secs(1000));
        let [object] = objects.all() else { panic!("a series has one object: {:?}", objects.all()) };
        let written: Vec<(Time, u32)> = object.updates.iter().map(|update| (update.at, update.count)).collect();
        assert_eq!(written, [(Time::from_secs(11), 2), (Time::from_secs(720), 5)]);
    }
}
