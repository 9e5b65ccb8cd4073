//! The watch cache (upstream `storage/cacher/watch_cache.go`). For each kind, it contains the
//! newest version of each object, the latest events, and the revision up to which both are
//! complete.
//!
//! Invariant: while a kind's cache is filled, the ring contains every event after `floor` up to
//! `revision`, in the order of the revisions. A watch can therefore start from any revision that is
//! not below `floor`.

use std::collections::VecDeque;

use crate::base::{Cause, Duration, LazyOrder, Name, Revision, Time, prefetch};
use crate::objects::{Key, Kind, ObjectSlots, ObjectsByKey, Stored};
use crate::wire::api::Scope;
use crate::wire::etcd::{KeyValue, WatchEvent};

/// The smallest capacity of a ring (`defaultLowerBoundCapacity`).
const RING_MIN: usize = 100;
/// The largest capacity of a ring (`defaultUpperBoundCapacity`).
const RING_MAX: usize = 100 * 1024;
/// A ring grows rather than drop an event that is younger than this (`eventFreshDuration`).
const RING_FRESH: Duration = Duration::from_secs(75);

/// A change of an object.
#[derive(Clone, Debug)]
pub struct CacheEvent {
    pub key: Key,
    pub revision: Revision,
    /// When the event arrived.
    at: Time,
    /// The new version; `None` for a delete.
    pub new: Option<Stored>,
    /// The previous version; `None` for a create.
    pub old: Option<Stored>,
    /// The cause of the write.
    pub cause: Cause,
}

impl CacheEvent {
    /// The cause of the messages about the change.
    pub fn because(&self) -> Cause {
        if self.cause.is_heartbeat() { self.cause } else { Cause::revision(self.revision) }
    }
}

/// The cache of one kind.
pub struct KindCache {
    objects: ObjectsByKey,
    /// The node and the slot of each bound pod. Each kubelet lists the pods of its node, usually
    /// only when it starts.
    by_node: LazyOrder<(Name, u32), ()>,
    /// The latest events. A full ring drops its oldest event for a new one.
    ring: VecDeque<CacheEvent>,
    /// The number of events for which the ring has room. It follows the rate of events.
    capacity: usize,
    /// The ring contains every event after this revision.
    floor: Revision,
    revision: Revision,
    filled: bool,
}

/// The object in a key-value pair of etcd. `None` if the pair doesn't contain an object.
pub fn stored(kv: &KeyValue) -> Option<Stored> {
    let object = kv.value.as_object()?;
    Some(Stored { key: Key::from_path(&kv.key)?, revision: kv.mod_revision, cause: kv.cause, object: object.clone() })
}

impl Default for KindCache {
    fn default() -> KindCache {
        KindCache {
            objects: ObjectsByKey::default(),
            by_node: LazyOrder::default(),
            ring: VecDeque::new(),
            capacity: RING_MIN,
            floor: Revision::ZERO,
            revision: Revision::ZERO,
            filled: false,
        }
    }
}

impl KindCache {
    /// Whether the cache is complete and can be used for answers.
    pub fn is_filled(&self) -> bool {
        self.filled
    }

    /// The cache contains all changes up to this revision.
    pub fn revision(&self) -> Revision {
        self.revision
    }

    pub fn get(&self, key: &Key) -> Option<&Stored> {
        self.objects.get(key)
    }

    pub fn slots(&self) -> &ObjectSlots {
        self.objects.slots()
    }

    pub fn objects(&self) -> impl Iterator<Item = &Stored> {
        self.objects.sorted().values()
    }

    /// Replaces the objects by the result of a range over the kind's prefix at `revision`. Also
    /// clears the ring, so older events are no longer available.
    pub fn fill(&mut self, kvs: &[KeyValue], revision: Revision) {
        let capacity = self.capacity;
        *self = KindCache { capacity, floor: revision, revision, filled: true, ..KindCache::default() };
        self.objects.reserve(kvs.len());
        for stored in kvs.iter().filter_map(stored) {
            self.objects.set(&stored.key.clone(), Some(stored));
        }
    }

    /// Marks the cache as incomplete after its etcd watch was lost. [`KindCache::fill`] completes
    /// it again.
    pub fn invalidate(&mut self) {
        self.filled = false;
    }

    /// Applies an event of the etcd watch and returns it as an event of this cache. Returns `None`
    /// if the event is not newer than the cached version.
    pub fn apply(&mut self, now: Time, event: &WatchEvent) -> Option<&CacheEvent> {
        let revision = event.kv.mod_revision;
        // A transaction can write several keys at one revision. An event with the cache's revision
        // is therefore new if it is about another key.
        if revision < self.revision {
            return None;
        }
        let new = if event.deleted { None } else { Some(stored(&event.kv)?) };
        let key = new.as_ref().map(|new| new.key.clone()).or_else(|| Key::from_path(&event.kv.key))?;
        if revision == self.revision && self.objects.get(&key).is_some_and(|present| present.revision == revision) {
            return None;
        }
        let old = self.put(&key, new.as_ref());
        if old.is_none() && new.is_none() {
            return None;
        }
        self.revision = revision;
        self.make_room(now);
        self.ring.push_back(CacheEvent { key, revision, at: now, new, old, cause: event.kv.cause });
        self.ring.back()
    }

    /// Accounts for a heartbeat that is not played. It takes a place in the ring, but has neither
    /// version, so that no watch receives it.
    pub fn count_event(&mut self, now: Time, key: &Key, revision: Revision) {
        self.revision = revision;
        self.make_room(now);
        let (key, cause) = (key.clone(), Cause::HEARTBEAT);
        self.ring.push_back(CacheEvent { key, revision, at: now, new: None, old: None, cause });
    }

    /// Makes room for an event in the ring (`resizeCacheLocked`). A full ring grows if its oldest
    /// event is fresh, and shrinks if a quarter of its capacity has room for all fresh events.
    fn make_room(&mut self, now: Time) {
        if self.ring.len() < self.capacity {
            return;
        }
        // The events that are read below are old. Load those that the next calls will read.
        let quarter = self.ring.len() - self.capacity / 4;
        [4, quarter + 4].into_iter().filter_map(|ahead| self.ring.get(ahead)).for_each(prefetch);
        let is_fresh = |event: &CacheEvent| now.since(event.at) < RING_FRESH;
        if is_fresh(&self.ring[0]) {
            self.capacity = (self.capacity * 2).min(RING_MAX);
        } else if now.since(self.ring[quarter].at) > RING_FRESH {
            self.capacity = (self.capacity / 2).max(RING_MIN);
        }
        while self.ring.len() >= self.capacity {
            let gone = self.ring.pop_front().expect("a full ring is not empty");
            // Dropping an event reads both of its versions. Load them a few events ahead.
            if let Some(event) = self.ring.get(2) {
                event.old.iter().chain(&event.new).for_each(Stored::prefetch);
            }
            // A watch must start at the oldest event that is left, even if the revisions before it
            // belong to other kinds (`getAllEventsSinceLocked`).
            let oldest = self.ring.front().map_or(Revision::ZERO, |event| event.revision);
            self.floor = gone.revision.max(Revision(oldest.0.saturating_sub(1)));
        }
    }

    /// Notes that all events up to `revision` have been applied.
    pub fn advance(&mut self, revision: Revision) {
        self.revision = self.revision.max(revision);
    }

    /// The events after `from`, in order. `None` if the ring no longer has all of them.
    pub fn since(&self, from: Revision) -> Option<impl Iterator<Item = &CacheEvent>> {
        (from >= self.floor).then(|| self.ring.range(self.ring.partition_point(|event| event.revision <= from)..))
    }

    /// The oldest revision from which a watch may start.
    pub fn floor(&self) -> Revision {
        self.floor
    }

    /// The objects in a scope, in key order.
    pub fn list(&self, kind: Kind, scope: &Scope) -> Vec<Stored> {
        let wanted = |stored: &&Stored| scope.matches(&stored.object);
        if let (Some(name), true) = (&scope.name, scope.namespace.is_some() || !kind.namespaced()) {
            let key = Key::new(kind, scope.namespace.as_deref().unwrap_or(""), name);
            return self.objects.get(&key).into_iter().filter(wanted).cloned().collect();
        }
        if let Some(node) = &scope.node {
            let slots = self.objects.slots();
            let bound = slots.unordered().filter_map(|(stored, slot)| Some(((node_of(stored)?.clone(), slot), ())));
            let on_node = self.by_node.get(bound).range((node.clone(), 0)..=(node.clone(), u32::MAX));
            let mut pods: Vec<Stored> = on_node.map(|((_, slot), ())| &slots[*slot]).filter(wanted).cloned().collect();
            pods.sort_unstable_by(|one, other| one.key.cmp(&other.key));
            return pods;
        }
        match &scope.namespace {
            Some(namespace) if kind.namespaced() => {
                let first = Key::new(kind, namespace, "");
                let range = self.objects.sorted().range(first..).take_while(|(key, _)| key.namespace() == &**namespace);
                range.map(|(_, stored)| stored).filter(wanted).cloned().collect()
            }
            _ => self.objects.select(|stored| wanted(&stored)).into_iter().cloned().collect(),
        }
    }

    /// Stores or removes an object and updates the index. Returns the previous version.
    fn put(&mut self, key: &Key, new: Option<&Stored>) -> Option<Stored> {
        let (slot, old) = self.objects.set_in_slot(key, new.cloned())?;
        let (from, to) = (old.as_ref().and_then(node_of), new.and_then(node_of));
        if from != to {
            from.into_iter().for_each(|node| self.by_node.set(&(node.clone(), slot), None));
            to.into_iter().for_each(|node| self.by_node.set(&(node.clone(), slot), Some(&())));
        }
        old
    }
}

/// The node to which a pod is bound. `None` for other objects.
pub fn node_of(stored: &Stored) -> Option<&Name> {
    stored.object.as_pod()?.node.as_ref()
}

/// A pod as etcd stores it, for tests.
#[cfg(test)]
pub(super) fn stored_pod(pod: crate::objects::Pod, revision: u64) -> KeyValue {
    let pod = crate::objects::Object::from(pod);
    KeyValue {
        key: pod.key().path().clone(),
        value: crate::wire::etcd::Value::object(std::sync::Arc::new(pod)),
        create_revision: Revision(1),
        mod_revision: Revision(revision),
        version: 1,
        lease: crate::wire::etcd::LeaseId(0),
        cause: Cause::NONE,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::objects::{Meta, Pod};

    fn event(name: &str, node: Option<&str>, revision: u64, deleted: bool) -> WatchEvent {
        let pod = Pod { meta: Meta::named("default", name), node: node.map(Name::new), ..Pod::default() };
        WatchEvent { kv: stored_pod(pod, revision), deleted, previous: None }
    }

    fn filled() -> KindCache {
        let mut cache = KindCache::default();
        cache.fill(&[event("a", None, 5, false).kv], Revision(10));
        cache
    }

    #[test]
    fn a_watch_may_start_from_the_fill_and_not_before() {
        let mut cache = filled();
        cache.apply(Time::ZERO, &event("b", None, 11, false));
        assert!(cache.since(Revision(9)).is_none());
        let revisions: Vec<u64> = cache.since(Revision(10)).unwrap().map(|event| event.revision.0).collect();
        assert_eq!(revisions, [11]);
        assert_eq!(cache.since(Revision(11)).unwrap().count(), 0);
    }

    #[test]
    fn the_ring_keeps_fresh_events_and_older_ones_while_it_has_room() {
        let mut cache = filled();
        for revision in 11..=310 {
            cache.apply(Time::from_secs(1), &event("b", None, revision, false));
        }
        assert_eq!(cache.floor(), Revision(10), "a full ring grows while its events are fresh");
        for revision in 311..=410 {
            cache.apply(Time::from_secs(77), &event("b", None, revision, false));
        }
        assert_eq!(cache.floor(), Revision(10), "a ring with room keeps old events");
        cache.apply(Time::from_secs(78), &event("b", None, 411, false));
        assert_eq!(cache.floor(), Revision(11), "a full ring drops its oldest event");
        cache.apply(Time::from_secs(200), &event("b", None, 412, false));
        assert_eq!(cache.floor(), Revision(212), "a full ring with few fresh events shrinks to half its capacity");
        assert_eq!(cache.since(Revision(212)).unwrap().count(), 200);
    }

    #[test]
    fn lists_use_the_index_by_node() {
        let mut cache = filled();
        cache.apply(Time::ZERO, &event("b", None, 11, false));
        cache.apply(Time::ZERO, &event("b", Some("n1"), 12, false));
        cache.apply(Time::ZERO, &event("c", Some("n2"), 13, false));
        let names = |cache: &KindCache, scope: &Scope| -> Vec<String> {
            cache.list(Kind::Pod, scope).iter().map(|stored| stored.object.meta().name.to_string()).collect()
        };
        assert_eq!(names(&cache, &Scope::on_node(&"n1".into())), ["b"]);
        assert_eq!(names(&cache, &Scope::all()), ["a", "b", "c"]);
        assert_eq!(names(&cache, &Scope::namespace(&"other".into())), [""; 0]);
        let deleted = cache.apply(Time::ZERO, &event("b", None, 14, true)).unwrap();
        assert_eq!(deleted.old.as_ref().unwrap().revision, Revision(12));
        assert_eq!(names(&cache, &Scope::on_node(&"n1".into())), [""; 0]);
        cache.apply(Time::ZERO, &event("a", Some("n2"), 15, false));
        assert_eq!(names(&cache, &Scope::on_node(&"n2".into())), ["a", "c"], "bound after the index was built");
    }

    /// Deletions free slots for other pods, and the index is dropped between the rare lists.
    #[test]
    fn a_list_by_node_equals_a_filtered_list_of_all_pods() {
        let (mut cache, mut stream) = (filled(), crate::base::random::Seed(1).stream("pods"));
        let nodes = [None, Some("n1"), Some("n2")];
        for revision in 11..8000 {
            let (name, node) = (format!("pod-{}", stream.below(30)), nodes[stream.index(3)]);
            cache.apply(Time::ZERO, &event(&name, node, revision, stream.chance(0.3)));
            if revision % 4000 < 200 {
                let scope = Scope::on_node(&"n1".into());
                let all = cache.list(Kind::Pod, &Scope::all());
                let expected = all.iter().filter(|pod| scope.matches(&pod.object)).map(|pod| pod.revision);
                assert!(cache.list(Kind::Pod, &scope).iter().map(|pod| pod.revision).eq(expected), "at {revision}");
            }
        }
    }

    #[test]
    fn an_event_comes_once() {
        let mut cache = filled();
        assert!(cache.apply(Time::ZERO, &event("b", None, 11, false)).is_some());
        assert!(cache.apply(Time::ZERO, &event("b", None, 11, false)).is_none());
        assert!(
            cache.apply(Time::ZERO, &event("c", None, 11, false)).is_some(),
            "a txn writes several keys at one revision"
        );
    }
}
