//! The informer cache: the newest version of each object that the reflectors have seen, with the
//! indexes that controllers need.
//!
//! Invariant: the indexes equal those that a rebuild from the objects would give. Some are built on
//! first use. Debug builds rebuild them from time to time and compare ([`Cache::check`]).

use std::sync::OnceLock;

use clustersim_base::Order;
use clustersim_base::{Cause, LazyOrder, Map, Name, Revision, Set, SortedMap, SortedSet};
use clustersim_objects::service::SERVICE_NAME_LABEL;
use clustersim_objects::{
    Deployment, EndpointSlice, Job, Key, Kind, LabelIndex, Labels, Meta, Node, Object, ObjectSlots, Pairs, Pod,
    ReplicaSet, Service, Stored, Uid,
};

use crate::wire::api::Scope;

/// A change of an object in the cache. `old` is `None` if the object was added, and `new` is `None`
/// if it was removed.
#[derive(Clone, Debug)]
pub struct Change {
    pub key: Key,
    pub old: Option<Stored>,
    pub new: Option<Stored>,
    /// The write that caused the change: that of the new version or the deletion. The client may
    /// have missed a deletion and noticed it only in a relist. In this case, this is the cause of
    /// the relist.
    pub cause: Cause,
}

impl Change {
    /// The new version, or the last one if the object was removed.
    pub fn object(&self) -> &Object {
        let stored = self.new.as_ref().or(self.old.as_ref()).expect("a change has a version");
        &stored.object
    }

    pub fn kind(&self) -> Kind {
        self.key.kind()
    }

    /// The deletion and the creation, if the versions are different objects of the same name. A
    /// reflector that had no watch meanwhile sees only one change.
    pub fn as_replacement(&self) -> Option<[Change; 2]> {
        let (old, new) = self.old.as_ref().zip(self.new.as_ref())?;
        (old.object.meta().uid != new.object.meta().uid)
            .then(|| [Change { new: None, ..self.clone() }, Change { old: None, ..self.clone() }])
    }
}

/// Slots of objects, in the order of the objects' keys. An index entry contains few of them, for
/// example the pods of a ReplicaSet.
type Slots = Vec<u32>;

/// Objects by key, with indexes. Iteration is in key order.
///
/// Each object is in a slot, which is found by the hash of the key. The sorted indexes only change
/// when an object is added or removed, or when its owner, node or service changes.
#[derive(Clone, Default)]
pub struct Cache {
    slots: ObjectSlots,
    /// All kinds but pods, which are many and rarely listed. A map, because an array over all
    /// kinds would make each kubelet's two caches several times as large.
    by_kind: Map<Kind, SortedMap<Key, u32>>,
    pods: LazyOrder<Key, u32>,
    pod_count: usize,
    /// Built on first use. Kubelets and schedulers never need them.
    terms: OnceLock<Box<Terms>>,
    /// Number of changes since the last [`Cache::check`].
    unchecked: usize,
}

/// The indexes by node, controller, referent, label and claim.
#[derive(Clone, Default, PartialEq)]
struct Terms {
    /// Sorted by slot. These entries are rarely read, and to keep them in key order, each binding
    /// would have to read the keys of several old pods.
    pods_by_node: Map<Name, Vec<u32>>,
    /// Objects by the UID of their managing controller.
    by_controller: Map<Uid, Slots>,
    /// EndpointSlices, autoscalers and volumes by the key of their [`referent`].
    by_referent: Map<Key, Slots>,
    /// Built on first use. Only Services, budgets and autoscalers need it.
    pods_by_label: OnceLock<LabelIndex<u32>>,
    /// Built on first use. Only clusters with volumes need it.
    pods_by_claim: OnceLock<SortedSet<(Key, u32)>>,
}

impl Terms {
    fn update(&mut self, objects: &ObjectSlots, slot: u32, old: Option<&Object>, new: Option<&Object>) {
        update(objects, &mut self.by_controller, slot, old.and_then(controller), new.and_then(controller));
        self.update_node(slot, old.and_then(node), new.and_then(node));
        let referents = [old, new].map(|object| object.and_then(referent));
        update(objects, &mut self.by_referent, slot, referents[0].as_ref(), referents[1].as_ref());
        self.update_labels(slot, old.and_then(pod_meta), new.and_then(pod_meta));
        if let Some(index) = self.pods_by_claim.get_mut() {
            for claim in old.into_iter().flat_map(claims) {
                index.remove(&(claim, slot));
            }
            index.extend(new.into_iter().flat_map(claims).map(|claim| (claim, slot)));
        }
    }

    fn update_labels(&mut self, slot: u32, old: Option<&Meta>, new: Option<&Meta>) {
        let Some(index) = self.pods_by_label.get_mut() else { return };
        if old.map(|old| &old.labels) != new.map(|new| &new.labels) {
            old.into_iter().for_each(|old| index.remove(&old.namespace, &old.labels, &slot));
            new.into_iter().for_each(|new| index.insert(&new.namespace, &new.labels, &slot));
        }
    }

    fn update_node(&mut self, slot: u32, old: Option<&Name>, new: Option<&Name>) {
        if old == new {
            return;
        }
        if let Some(node) = old {
            let slots = self.pods_by_node.get_mut(node).expect("the node of a bound pod has an index entry");
            slots.remove(slots.binary_search(&slot).expect("a bound pod is in the index entry of its node"));
            if slots.is_empty() {
                self.pods_by_node.remove(node);
            }
        }
        if let Some(node) = new {
            let slots = self.pods_by_node.entry(node.clone()).or_default();
            slots.insert(slots.partition_point(|&other| other < slot), slot);
        }
    }
}

impl Cache {
    pub fn get(&self, key: &Key) -> Option<&Stored> {
        self.slots.find(key.path()).map(|slot| &self.slots[slot])
    }

    /// Like [`Cache::get`], but without the allocation of a key.
    pub fn find(&self, kind: Kind, namespace: &str, name: &str) -> Option<&Stored> {
        let slot = Key::with_path(kind, namespace, name, |path| self.slots.find(path))?;
        Some(&self.slots[slot])
    }

    pub fn pod(&self, key: &Key) -> Option<&Pod> {
        self.get(key)?.object.as_pod()
    }

    pub fn node(&self, name: &str) -> Option<&Node> {
        self.find(Kind::Node, "", name)?.object.as_node()
    }

    pub fn deployment(&self, key: &Key) -> Option<&Deployment> {
        self.get(key)?.object.as_deployment()
    }

    pub fn replica_set(&self, key: &Key) -> Option<&ReplicaSet> {
        self.get(key)?.object.as_replica_set()
    }

    pub fn job(&self, key: &Key) -> Option<&Job> {
        self.get(key)?.object.as_job()
    }

    pub fn service(&self, key: &Key) -> Option<&Service> {
        self.get(key)?.object.as_service()
    }

    pub fn endpoint_slice(&self, key: &Key) -> Option<&EndpointSlice> {
        self.get(key)?.object.as_endpoint_slice()
    }

    pub fn len(&self) -> usize {
        self.slots.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The number of objects of a kind.
    pub fn count(&self, kind: Kind) -> usize {
        if kind == Kind::Pod { self.pod_count } else { self.by_kind.get(&kind).map_or(0, SortedMap::len) }
    }

    fn sorted(&self, kind: Kind) -> Option<&SortedMap<Key, u32>> {
        if kind != Kind::Pod {
            return self.by_kind.get(&kind);
        }
        // A kubelet lists its pods once, usually before it has any. An index would outlive that.
        if self.pod_count == 0 {
            return None;
        }
        Some(self.pods.get(self.pod_slots()))
    }

    fn pod_slots(&self) -> impl Iterator<Item = (Key, u32)> {
        let pods = self.slots.unordered().filter(|(stored, _)| stored.key.kind() == Kind::Pod);
        pods.map(|(stored, slot)| (stored.key.clone(), slot))
    }

    /// All objects in an order that must not reach an output.
    pub fn unordered(&self) -> impl Iterator<Item = &Stored> {
        self.slots.unordered().map(|(stored, _)| stored)
    }

    /// All objects of a kind, in key order.
    pub fn list(&self, kind: Kind) -> impl Iterator<Item = (&Key, &Stored)> {
        self.resolve(self.sorted(kind).into_iter().flat_map(SortedMap::values))
    }

    /// All objects of a kind in a namespace, in key order.
    pub fn list_in<'a>(&'a self, kind: Kind, namespace: &'a str) -> impl Iterator<Item = (&'a Key, &'a Stored)> {
        let first = Key::new(kind, namespace, "");
        self.resolve(
            self.sorted(kind).into_iter().flat_map(move |keys| keys.range(first.clone()..)).map(|(_, slot)| slot),
        )
        .take_while(move |(key, _)| key.namespace() == namespace)
    }

    /// Pods bound to a node, in key order.
    pub fn pods_on<'a>(&'a self, node: &str) -> impl Iterator<Item = (&'a Key, &'a Stored)> {
        let mut pods: Vec<_> = self.resolve(self.terms().pods_by_node.get(node).into_iter().flatten()).collect();
        pods.order_by_key(|(key, _)| *key);
        pods.into_iter()
    }

    /// The pods of a namespace whose labels `selects` accepts, in key order. `selects` must reject
    /// all labels that lack one of the `required` pairs.
    pub fn pods_selected<'p>(
        &self,
        namespace: &str,
        required: impl Pairs<'p>,
        selects: impl Fn(&Labels) -> bool,
    ) -> Vec<(&Key, &Stored)> {
        let index = self.terms().pods_by_label.get_or_init(|| self.build_label_index());
        let candidates = self.resolve(index.candidates(namespace, required));
        let mut pods: Vec<_> = candidates.filter(|(_, stored)| selects(&stored.object.meta().labels)).collect();
        pods.order_by_key(|(key, _)| *key);
        pods
    }

    /// The pods whose volumes use a claim, in key order.
    pub fn pods_using(&self, claim: &Key) -> impl Iterator<Item = &Pod> {
        let index = self.terms().pods_by_claim.get_or_init(|| self.build_claim_index());
        let slots = index.range((claim.clone(), 0)..=(claim.clone(), u32::MAX)).map(|(_, slot)| slot);
        let mut pods: Vec<_> = self.resolve(slots).collect();
        pods.order_by_key(|(key, _)| *key);
        pods.into_iter().filter_map(|(_, stored)| stored.object.as_pod())
    }

    /// Objects of `kind` whose managing controller has this uid, in key order.
    pub fn controlled_by<'a>(&'a self, owner: &Uid, kind: Kind) -> impl Iterator<Item = (&'a Key, &'a Stored)> {
        self.resolve(self.terms().by_controller.get(owner).into_iter().flatten())
            .filter(move |(key, _)| key.kind() == kind)
    }

    /// The EndpointSlices of a service, in key order.
    pub fn slices_of<'a>(&'a self, service: &Key) -> impl Iterator<Item = (&'a Key, &'a Stored)> {
        self.referring_to(service)
    }

    /// The HorizontalPodAutoscalers of a workload, in key order.
    pub fn autoscalers_of<'a>(&'a self, workload: &Key) -> impl Iterator<Item = (&'a Key, &'a Stored)> {
        self.referring_to(workload)
    }

    /// The PersistentVolumes that refer to this claim, then those that refer to none.
    pub fn volumes_open_to<'a>(&'a self, claim: &Key) -> impl Iterator<Item = (&'a Key, &'a Stored)> {
        self.referring_to(claim).chain(self.referring_to(&no_claim()))
    }

    fn referring_to<'a>(&'a self, key: &Key) -> impl Iterator<Item = (&'a Key, &'a Stored)> + use<'a> {
        self.resolve(self.terms().by_referent.get(key).map_or(&[][..], Vec::as_slice).iter())
    }

    fn resolve<'a>(&'a self, slots: impl Iterator<Item = &'a u32>) -> impl Iterator<Item = (&'a Key, &'a Stored)> {
        slots.map(|&slot| {
            let stored = &self.slots[slot];
            (&stored.key, stored)
        })
    }

    /// Stores the new version of an object, or removes the object if `new` is `None`. `at` is the
    /// revision of the change. Returns the change, or `None` if the cache already has this revision
    /// or a newer one.
    pub fn apply(&mut self, key: &Key, new: Option<Stored>, at: Revision) -> Option<Change> {
        self.store(key.clone(), new, at)
    }

    /// Like [`Cache::apply`], but the key moves into the change. That saves two updates of its
    /// reference count.
    fn store(&mut self, key: Key, new: Option<Stored>, at: Revision) -> Option<Change> {
        debug_assert!(new.as_ref().is_none_or(|stored| stored.key == key));
        let slot = self.slots.find(key.path());
        let seen = slot.map(|slot| self.slots[slot].revision);
        if seen.is_some_and(|seen| seen > at || (seen == at && new.is_some())) {
            return None;
        }
        let (slot, old) = match (slot, &new) {
            (None, None) => return None,
            (None, Some(new)) => (self.slots.add(new.clone()), None),
            (Some(slot), Some(new)) => (slot, Some(self.slots.replace(slot, new.clone()))),
            // The object is removed from its slot below, because the indexes still need its key.
            (Some(slot), None) => (slot, Some(self.slots[slot].clone())),
        };
        self.reindex(&key, slot, old.as_ref(), new.as_ref());
        if new.is_none() {
            self.slots.remove(slot);
        }
        self.check_sometimes();
        Some(Change { key, old, new, cause: Cause::revision(at) })
    }

    /// Stores a version that was received from the server.
    pub fn put(&mut self, stored: Stored) -> Option<Change> {
        let (key, at) = (stored.key.clone(), stored.revision);
        self.store(key, Some(stored), at)
    }

    /// Removes an object. `last` is its last version, with the revision of the deletion.
    pub fn remove(&mut self, last: &Stored) -> Option<Change> {
        self.apply(&last.key, None, last.revision)
    }

    /// Replaces the objects of a kind in a scope by the result of a list at `revision`. Calls
    /// `changed` for each change: first for new and updated objects, then for removed ones. `cause`
    /// is the cause of the list.
    ///
    /// Upstream also reports unchanged objects, which its event handlers ignore.
    pub fn replace(
        &mut self,
        kind: Kind,
        scope: &Scope,
        items: Vec<Stored>,
        revision: Revision,
        cause: Cause,
        mut changed: impl FnMut(Change),
    ) {
        if self.count(kind) == 0 {
            return self.fill(kind, items, changed);
        }
        let mut listed = Set::default();
        for stored in items {
            let (key, at) = (stored.key.clone(), stored.revision);
            self.apply(&key, Some(stored), at).into_iter().for_each(&mut changed);
            listed.insert(key);
        }
        let is_gone = |(key, stored): &(&Key, &Stored)| {
            stored.revision <= revision && !listed.contains(*key) && scope.matches(&stored.object)
        };
        let gone: Vec<Key> = self.list(kind).filter(is_gone).map(|(key, _)| key.clone()).collect();
        for key in gone {
            let change = self.apply(&key, None, revision);
            changed(Change { cause, ..change.expect("a listed object is in the cache") });
        }
    }

    /// Stores the first list of a kind. This is faster than `replace`, because nothing is compared
    /// or sorted object by object.
    fn fill(&mut self, kind: Kind, items: Vec<Stored>, mut changed: impl FnMut(Change)) {
        let (mut order, count) = (Vec::new(), items.len());
        self.slots.reserve(count);
        for stored in items {
            let (key, cause) = (stored.key.clone(), stored.because());
            debug_assert!(stored.object.key() == key && key.kind() == kind, "{key} in a list of {kind}");
            assert!(self.get(&key).is_none(), "a list has {key} twice");
            let slot = self.slots.add(stored.clone());
            self.reindex_terms(slot, None, Some(&stored.object));
            order.extend((kind != Kind::Pod).then(|| (key.clone(), slot)));
            changed(Change { key, old: None, new: Some(stored), cause });
        }
        if kind == Kind::Pod {
            (self.pods, self.pod_count) = (LazyOrder::default(), count);
        } else {
            self.by_kind.insert(kind, order.into_iter().collect());
        }
        self.unchecked = usize::MAX / 2;
        self.check_sometimes();
    }

    /// Updates all indexes after a change of an object. No other function changes them.
    fn reindex(&mut self, key: &Key, slot: u32, old: Option<&Stored>, new: Option<&Stored>) {
        let (old, new) = (old.map(|stored| &*stored.object), new.map(|stored| &*stored.object));
        if old.is_some() != new.is_some() {
            if key.kind() == Kind::Pod {
                self.pods.set(key, new.map(|_| &slot));
                self.pod_count = self.pod_count + usize::from(new.is_some()) - usize::from(old.is_some());
            } else if new.is_some() {
                self.by_kind.entry(key.kind()).or_default().insert(key.clone(), slot);
            } else {
                self.by_kind.entry(key.kind()).or_default().remove(key);
            }
        }
        self.reindex_terms(slot, old, new);
    }

    fn reindex_terms(&mut self, slot: u32, old: Option<&Object>, new: Option<&Object>) {
        if let Some(terms) = self.terms.get_mut() {
            terms.update(&self.slots, slot, old, new);
        }
    }

    fn terms(&self) -> &Terms {
        self.terms.get_or_init(|| self.build_terms())
    }

    fn build_terms(&self) -> Box<Terms> {
        let mut terms = Box::<Terms>::default();
        self.slots.unordered().for_each(|(stored, slot)| terms.update(&self.slots, slot, None, Some(&stored.object)));
        terms
    }

    fn build_label_index(&self) -> LabelIndex<u32> {
        let mut index = LabelIndex::default();
        for (meta, slot) in self.slots.unordered().filter_map(|(it, slot)| Some((pod_meta(&it.object)?, slot))) {
            index.insert(&meta.namespace, &meta.labels, &slot);
        }
        index
    }

    fn build_claim_index(&self) -> SortedSet<(Key, u32)> {
        self.slots.unordered().flat_map(|(it, slot)| claims(&it.object).map(move |claim| (claim, slot))).collect()
    }

    /// Rebuilds the indexes and compares them. Panics if they differ.
    pub fn check(&self) {
        let mut rebuilt = Cache::default();
        // A kind keeps its index when its last object is gone.
        rebuilt.by_kind.extend(self.by_kind.keys().map(|kind| (*kind, SortedMap::new())));
        for (stored, slot) in self.slots.unordered() {
            assert_eq!(stored.object.key(), stored.key, "slot {slot}");
            rebuilt.reindex(&stored.key, slot, None, Some(stored));
        }
        let pods: SortedMap<Key, u32> = self.pod_slots().collect();
        assert!(
            self.pod_count == rebuilt.pod_count && self.sorted(Kind::Pod).is_none_or(|sorted| *sorted == pods),
            "pods"
        );
        self.slots.check();
        assert!(self.by_kind == rebuilt.by_kind, "by kind");
        if let Some(terms) = self.terms.get() {
            let mut rebuilt = self.build_terms();
            if terms.pods_by_label.get().is_some() {
                rebuilt.pods_by_label = self.build_label_index().into();
            }
            if terms.pods_by_claim.get().is_some() {
                rebuilt.pods_by_claim = self.build_claim_index().into();
            }
            assert!(*terms == rebuilt, "by node, controller, referent, label and claim");
        }
    }

    /// Calls [`Cache::check`] in debug builds, but only after as many changes as there are objects.
    /// The average cost per change is therefore constant.
    fn check_sometimes(&mut self) {
        self.unchecked += 1;
        // The extra 1,024 changes avoid frequent checks of small caches.
        if cfg!(debug_assertions) && self.unchecked > self.len() + 1_024 {
            self.unchecked = 0;
            self.check();
        }
    }
}

fn controller(object: &Object) -> Option<&Uid> {
    object.meta().controller().map(|owner| &owner.uid)
}

fn node(object: &Object) -> Option<&Name> {
    object.as_pod()?.node.as_ref()
}

/// The Service of an EndpointSlice, the workload of an autoscaler, or the claim of a volume.
fn referent(object: &Object) -> Option<Key> {
    if let Some(EndpointSlice { meta, .. }) = object.as_endpoint_slice() {
        Some(Key::new(Kind::Service, &meta.namespace, meta.label(SERVICE_NAME_LABEL)?))
    } else if let Some(volume) = object.as_persistent_volume() {
        Some(volume.spec.claim_ref.as_ref().map_or_else(no_claim, |claim| claim.key()))
    } else {
        object.as_horizontal_pod_autoscaler()?.target()
    }
}

/// Stands for the claim of a volume that has none.
fn no_claim() -> Key {
    Key::new(Kind::PersistentVolumeClaim, "", "")
}

/// The keys of the claims that a pod uses.
fn claims(object: &Object) -> impl Iterator<Item = Key> {
    object.as_pod().into_iter().flat_map(|pod| pod.claims().map(|used| pod.claim_key(&used.name)))
}

fn pod_meta(object: &Object) -> Option<&Meta> {
    Some(&object.as_pod()?.meta)
}

/// Moves an object from one index entry to another.
fn update<I: std::hash::Hash + Eq + Clone>(
    objects: &ObjectSlots,
    index: &mut Map<I, Slots>,
    slot: u32,
    old: Option<&I>,
    new: Option<&I>,
) {
    if old == new {
        return;
    }
    let key_of = |slot: u32| &objects[slot].key;
    let place = |slots: &Slots| slots.binary_search_by(|&other| key_of(other).cmp(key_of(slot)));
    if let Some(term) = old {
        let slots = index.get_mut(term).expect("every index entry has objects");
        slots.remove(place(slots).expect("an indexed object is in its index entry"));
        if slots.is_empty() {
            index.remove(term);
        }
    }
    if let Some(term) = new {
        let slots = index.entry(term.clone()).or_default();
        // Objects of a list arrive in key order, so the slot usually belongs at the end.
        if slots.last().is_none_or(|&last| key_of(last) < key_of(slot)) {
            slots.push(slot);
        } else if let Err(at) = place(slots) {
            slots.insert(at, slot);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use clustersim_objects::{HorizontalPodAutoscaler, OwnerReference, Shared};

    use super::*;

    fn stored(revision: u64, object: impl Into<Object>) -> Stored {
        Stored::new(Revision(revision), Cause::NONE, Arc::new(object.into()))
    }

    fn pod(name: &str, node: Option<&str>, owner: Option<&str>) -> Pod {
        let mut meta = Meta::named("default", name);
        let owner = owner.map(|uid| Meta { uid: Name::new(uid), ..Meta::named("default", uid) });
        meta.owner_references =
            owner.map(|owner| OwnerReference::controller(Kind::ReplicaSet, &owner)).into_iter().collect();
        Pod { meta, node: node.map(Name::new), ..Pod::default() }
    }

    fn names<'a>(objects: impl Iterator<Item = (&'a Key, &'a Stored)>) -> Vec<String> {
        objects.map(|(key, _)| key.name().to_owned()).collect()
    }

    #[test]
    fn indexes_follow_their_objects() {
        let mut cache = Cache::default();
        cache.put(stored(1, pod("b", None, Some("rs"))));
        cache.put(stored(2, pod("a", Some("n1"), Some("rs"))));
        cache.put(stored(3, Node { meta: Meta::named("", "n1"), ..Node::default() }));
        let rs = Name::new("rs");
        assert_eq!(names(cache.controlled_by(&rs, Kind::Pod)), ["a", "b"]);
        assert_eq!(names(cache.pods_on("n1")), ["a"]);
        let bound = cache.put(stored(4, pod("b", Some("n1"), Some("rs")))).unwrap();
        assert_eq!((bound.old.unwrap().revision, bound.cause), (Revision(1), Cause::revision(Revision(4))));
        assert_eq!(names(cache.pods_on("n1")), ["a", "b"]);
        let released = cache.put(stored(5, pod("a", Some("n1"), None))).unwrap();
        assert_eq!(released.key, Key::pod("default", "a"));
        assert_eq!(names(cache.controlled_by(&rs, Kind::Pod)), ["b"]);
        cache.remove(&stored(6, pod("b", Some("n1"), Some("rs")))).unwrap();
        assert_eq!((names(cache.pods_on("n1")), cache.len()), (vec!["a".to_owned()], 2));
        assert!(cache.node("n1").is_some());
        cache.check();
    }

    #[test]
    fn a_kind_without_behaviour_may_have_no_objects() {
        let mut cache = Cache::default();
        let kind = Kind::from_name("ConfigMap").expect("a built-in kind");
        cache.replace(kind, &Scope::all(), Vec::new(), Revision(1), Cause::NONE, |_| {});
        assert_eq!(cache.count(kind), 0);
        cache.check();
    }

    #[test]
    fn slices_are_found_by_their_service() {
        let slice = |name: &str, service: &str| {
            let labels = Labels::from([(Name::new(SERVICE_NAME_LABEL), Name::new(service))]);
            EndpointSlice {
                meta: Meta { labels: Shared::new(labels), ..Meta::named("shop", name) },
                ..EndpointSlice::default()
            }
        };
        let mut cache = Cache::default();
        cache.put(stored(1, slice("web-1", "web")));
        cache.put(stored(2, slice("web-2", "web")));
        cache.put(stored(3, slice("web-2", "other")));
        assert_eq!(names(cache.slices_of(&Key::new(Kind::Service, "shop", "web"))), ["web-1"]);
        assert_eq!(names(cache.slices_of(&Key::new(Kind::Service, "shop", "other"))), ["web-2"]);
        cache.check();
    }

    #[test]
    fn selected_pods_follow_their_labels_and_are_in_key_order() {
        let app = |app: &str| Labels::from([(Name::new("app"), Name::new(app))]);
        let pod = |name: &str, of: &str| {
            let meta = Meta { labels: Shared::new(app(of)), ..Meta::named("shop", name) };
            Pod { meta, ..Pod::default() }
        };
        let selected = |cache: &Cache, of: &str| names(cache.pods_selected("shop", &app(of), |_| true).into_iter());
        let mut cache = Cache::default();
        cache.put(stored(1, pod("c", "web")));
        cache.put(stored(2, pod("b", "web")));
        assert_eq!(selected(&cache, "web"), ["b", "c"]);
        cache.put(stored(3, pod("a", "web")));
        cache.put(stored(4, pod("b", "db")));
        cache.remove(&stored(5, pod("c", "web")));
        assert_eq!([selected(&cache, "web"), selected(&cache, "db")], [["a"], ["b"]]);
        assert_eq!(
            names(cache.pods_selected("shop", &Labels::new(), |labels| *labels != app("web")).into_iter()),
            ["b"]
        );
        cache.check();
    }

    #[test]
    fn autoscalers_are_found_by_their_target() {
        let autoscaler = |name: &str, workload: &str| {
            let mut autoscaler = HorizontalPodAutoscaler { meta: Meta::named("shop", name), ..Default::default() };
            let target = &mut autoscaler.spec.scale_target_ref;
            (target.api_version, target.kind, target.name) = ("apps/v1".into(), "Deployment".into(), workload.into());
            autoscaler
        };
        let of = |cache: &Cache, name: &str| names(cache.autoscalers_of(&Key::new(Kind::Deployment, "shop", name)));
        let mut cache = Cache::default();
        cache.put(stored(1, autoscaler("second", "web")));
        cache.put(stored(2, autoscaler("first", "web")));
        assert_eq!(of(&cache, "web"), ["first", "second"]);
        cache.put(stored(3, autoscaler("first", "db")));
        assert_eq!([of(&cache, "web"), of(&cache, "db")], [["second"], ["first"]]);
        cache.check();
    }

    #[test]
    fn what_is_not_newer_changes_nothing() {
        let mut cache = Cache::default();
        assert!(cache.put(stored(5, pod("a", None, None))).is_some());
        assert!(cache.put(stored(5, pod("a", Some("n1"), None))).is_none());
        assert!(cache.put(stored(4, pod("a", Some("n1"), None))).is_none());
        assert!(cache.remove(&stored(4, pod("a", None, None))).is_none());
        assert!(cache.remove(&stored(6, pod("b", None, None))).is_none());
        assert_eq!(names(cache.pods_on("n1")), [""; 0]);
    }

    #[test]
    fn namespaces_that_begin_alike_are_kept_apart() {
        let mut cache = Cache::default();
        for (revision, namespace) in ["a", "a-b", "a0", "b"].into_iter().enumerate() {
            cache.put(stored(revision as u64 + 1, Pod { meta: Meta::named(namespace, namespace), ..Pod::default() }));
        }
        assert_eq!(names(cache.list_in(Kind::Pod, "a")), ["a"]);
        assert_eq!(names(cache.list_in(Kind::Pod, "a-b")), ["a-b"]);
        assert_eq!(names(cache.list_in(Kind::Pod, "c")), [""; 0]);
        assert_eq!(names(cache.list(Kind::Pod)), ["a-b", "a", "a0", "b"], "as etcd orders the keys");
    }

    #[test]
    fn a_relist_tells_what_came_changed_and_went() {
        let mut cache = Cache::default();
        for (revision, name) in ["gone", "same", "changed", "newer"].into_iter().enumerate() {
            cache.put(stored(revision as u64 + 1, pod(name, Some("n1"), None)));
        }
        cache.put(stored(20, pod("newer", Some("n1"), None)));
        cache.put(stored(3, pod("elsewhere", Some("n2"), None)));
        let items = vec![
            stored(2, pod("same", Some("n1"), None)),
            stored(9, pod("changed", Some("n1"), None)),
            stored(8, pod("came", Some("n1"), None)),
        ];
        let mut changes = Vec::new();
        let why = Cause::revision(Revision(7));
        cache.replace(Kind::Pod, &Scope::on_node(&Name::new("n1")), items, Revision(10), why, |change| {
            changes.push((change.key.name().to_owned(), change.old.is_some(), change.new.is_some(), change.cause));
        });
        let wrote = |revision| Cause::revision(Revision(revision));
        assert_eq!(
            changes,
            [
                ("changed".to_owned(), true, true, wrote(9)),
                ("came".to_owned(), false, true, wrote(8)),
                ("gone".to_owned(), true, false, why),
            ]
        );
        cache.check();
    }
}
