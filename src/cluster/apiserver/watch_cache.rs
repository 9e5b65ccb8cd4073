//! The watch cache (upstream `storage/cacher/watch_cache.go`). For each kind, it contains the
//! newest version of each object, the latest events, and the revision up to which both are
//! complete.

use clustersim_base::Order;
use clustersim_base::{LazyOrder, Name, Revision};
use clustersim_objects::{Key, Kind, ObjectsByKey, Stored};
use clustersim_protocol::wire::api::Scope;
use clustersim_protocol::wire::etcd::{KeyValue, WatchEvent};

use super::event_ring::{CacheEvent, EventRing};

/// The cache of one kind.
#[derive(Clone, Default)]
pub struct KindCache {
    objects: ObjectsByKey,
    /// The node and the slot of each bound pod. Each kubelet lists the pods of its node, usually
    /// only when it starts.
    by_node: LazyOrder<(Name, u32), ()>,
    pub ring: EventRing,
    revision: Revision,
    filled: bool,
}

/// The object in a key-value pair of etcd. `None` if the pair doesn't contain an object.
pub fn stored(kv: &KeyValue) -> Option<Stored> {
    let object = kv.value.as_object()?;
    Some(Stored { key: Key::from_path(&kv.key)?, revision: kv.mod_revision, cause: kv.cause, object: object.clone() })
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

    pub fn count(&self) -> usize {
        self.objects.slots().len()
    }

    pub fn unordered(&self) -> impl Iterator<Item = &Stored> {
        self.objects.slots().unordered().map(|(stored, _)| stored)
    }

    pub fn objects(&self) -> impl Iterator<Item = &Stored> {
        self.objects.sorted().values()
    }

    /// Replaces the objects by the result of a range over the kind's prefix at `revision`. Also
    /// clears the ring, so older events are no longer available.
    pub fn fill(&mut self, kvs: &[KeyValue], revision: Revision) {
        self.ring.restart(revision);
        *self = KindCache { ring: std::mem::take(&mut self.ring), revision, filled: true, ..KindCache::default() };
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

    /// Applies an event of the etcd watch and returns it as an event of this cache, which the
    /// caller must add to the ring. `None` if the event is not newer than the cached version.
    pub fn apply(&mut self, event: &WatchEvent) -> Option<CacheEvent> {
        let revision = event.kv.mod_revision;
        // A transaction can write several keys at one revision. An event with the cache's revision
        // is therefore new if it is about another key.
        if revision < self.revision {
            return None;
        }
        let key = Key::from_path(&event.kv.key)?;
        if revision == self.revision && self.objects.get(&key).is_some_and(|present| present.revision == revision) {
            return None;
        }
        let cause = event.kv.cause;
        let (old, new) = if event.deleted {
            (Some(self.put(&key, None)?), None)
        } else {
            let new = Stored { key, revision, cause, object: event.kv.value.as_object()?.clone() };
            (self.put(&new.key, Some(&new)), Some(new))
        };
        self.revision = revision;
        Some(CacheEvent { revision, new, old, cause })
    }

    /// Notes that all events up to `revision` have been applied.
    pub fn advance(&mut self, revision: Revision) {
        self.revision = self.revision.max(revision);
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
            pods.order_by(|one, other| one.key.cmp(&other.key));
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
pub(super) fn stored_pod(pod: clustersim_objects::Pod, revision: u64) -> KeyValue {
    let pod = clustersim_objects::Object::from(pod);
    KeyValue {
        key: pod.key().path().clone(),
        value: clustersim_protocol::wire::etcd::Value::object(std::sync::Arc::new(pod)),
        create_revision: Revision(1),
        mod_revision: Revision(revision),
        version: 1,
        lease: clustersim_protocol::wire::etcd::LeaseId(0),
        cause: clustersim_base::Cause::NONE,
    }
}

#[cfg(test)]
mod tests {
    use clustersim_objects::{Meta, Pod};

    use super::*;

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
    fn lists_use_the_index_by_node() {
        let mut cache = filled();
        cache.apply(&event("b", None, 11, false));
        cache.apply(&event("b", Some("n1"), 12, false));
        cache.apply(&event("c", Some("n2"), 13, false));
        let names = |cache: &KindCache, scope: &Scope| -> Vec<String> {
            cache.list(Kind::Pod, scope).iter().map(|stored| stored.object.meta().name.to_string()).collect()
        };
        assert_eq!(names(&cache, &Scope::on_node(&"n1".into())), ["b"]);
        assert_eq!(names(&cache, &Scope::all()), ["a", "b", "c"]);
        assert_eq!(names(&cache, &Scope::namespace(&"other".into())), [""; 0]);
        let deleted = cache.apply(&event("b", None, 14, true)).unwrap();
        assert_eq!(deleted.old.as_ref().unwrap().revision, Revision(12));
        assert_eq!(names(&cache, &Scope::on_node(&"n1".into())), [""; 0]);
        cache.apply(&event("a", Some("n2"), 15, false));
        assert_eq!(names(&cache, &Scope::on_node(&"n2".into())), ["a", "c"], "bound after the index was built");
    }

    /// Deletions free slots for other pods, and the index is dropped between the rare lists.
    #[test]
    fn a_list_by_node_equals_a_filtered_list_of_all_pods() {
        let (mut cache, mut stream) = (filled(), clustersim_base::random::Seed(1).stream("pods"));
        let nodes = [None, Some("n1"), Some("n2")];
        for revision in 11..8000 {
            let (name, node) = (format!("pod-{}", stream.below(30)), nodes[stream.index(3)]);
            cache.apply(&event(&name, node, revision, stream.chance(0.3)));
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
        assert!(cache.apply(&event("b", None, 11, false)).is_some());
        assert!(cache.apply(&event("b", None, 11, false)).is_none());
        assert!(cache.apply(&event("c", None, 11, false)).is_some(), "a txn writes several keys at one revision");
    }
}
