//! Garbage collection by owner references (k/k `pkg/controller/garbagecollector`).
//! - An object whose owners are all gone is deleted.
//! - An owner that is deleted in the foreground stays until its blocking dependents are gone.
//! - If an owner is deleted with `orphan`, its dependents lose their reference to it.
//!
//! Upstream changes references and finalizers with patches. This controller uses updates with the
//! revision that it has read. It watches all kinds that the API server serves, including those
//! that definitions add at run time.
//!
//! Invariant: an object is never deleted based on the cache alone. The object and its owners are
//! read live first.

use clustersim_base::Order;
use clustersim_base::planted::Bug;
use clustersim_base::{Map, SortedMap, SortedSet, Time};
use clustersim_objects::print::look::Look;
use clustersim_objects::{Definition, Key, Kind, Meta, Object, OwnerReference, ServedKinds, Stored, Uid};
use clustersim_protocol::client::{Cache, Change};
use clustersim_protocol::wire::ObjectEvent;
use clustersim_protocol::wire::api::{DeleteOptions, Propagation, Reason, Verb};

use super::ownership::{release, rewrite};
use super::{Answers, Controller, Items, Requests, SyncResult};

pub const FOREGROUND: &str = "foregroundDeletion";
pub const ORPHAN: &str = "orphan";

/// Deletes dependents after their owners.
#[derive(Clone)]
pub struct GarbageCollector {
    workers: usize,
    /// The kinds that the API server serves. A kind stays when its definition is deleted, because
    /// its objects may have left dependents.
    kinds: ServedKinds,
    /// The API versions that the definition of each custom kind has last served.
    versions: SortedMap<Kind, Vec<String>>,
    /// The dependents that name an owner in another namespace, and have no event about that yet.
    misplaced: SortedMap<Key, OwnerReference>,
    /// The dependents of each owner, by the owner's UID.
    dependents: Map<Uid, SortedSet<Key>>,
    /// For each owner that is deleted in the foreground: the dependents that are not being deleted
    /// yet. Otherwise each dependent that goes would cost a look at all others.
    remaining: Map<Uid, SortedSet<Key>>,
    started: bool,
}

/// The request that the sync of an object is waiting for.
#[derive(Clone, Debug)]
pub enum GcWait {
    /// The live read of the object itself.
    Object,
    /// The live reads of the object's owners, and the kinds that were known then.
    Owners(Stored, ServedKinds),
    /// The removal of references from the dependents of an owner that is deleted with `orphan`.
    Releasing,
    /// The change of the object's references to ones that don't block its owners.
    Unblocking,
    /// The last request of the sync.
    Last,
}

/// The decision about an object, given the state of its owners.
#[derive(Debug, PartialEq, Eq)]
pub enum CollectionDecision {
    Keep,
    /// Remove the references to these owners.
    Release(Vec<Uid>),
    Delete(Propagation),
}

/// The state of an owner.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OwnerState {
    /// The owner exists and is not waiting for its dependents.
    Solid,
    /// The owner is being deleted in the foreground and waits for its dependents.
    Waiting,
    Absent,
}

/// Decides what to do with an object (`attemptToDeleteItem`). `has_dependents`: the object itself
/// owns other objects.
pub fn decide(object: &Meta, owners: &[(Uid, OwnerState)], has_dependents: bool) -> CollectionDecision {
    let is = |wanted: OwnerState| owners.iter().filter(move |(_, owner)| *owner == wanted);
    if owners.is_empty() {
        return CollectionDecision::Keep;
    }
    if is(OwnerState::Solid).next().is_some() {
        let gone: Vec<Uid> =
            owners.iter().filter(|(_, owner)| *owner != OwnerState::Solid).map(|(uid, _)| uid.clone()).collect();
        return if gone.is_empty() { CollectionDecision::Keep } else { CollectionDecision::Release(gone) };
    }
    let has = |finalizer: &str| object.finalizers.iter().any(|present| *present == *finalizer);
    CollectionDecision::Delete(match () {
        () if is(OwnerState::Waiting).next().is_some() && has_dependents => Propagation::Foreground,
        () if has(ORPHAN) => Propagation::Orphan,
        () if has(FOREGROUND) => Propagation::Foreground,
        () => Propagation::Background,
    })
}

impl GarbageCollector {
    /// `kinds` are the kinds that the API server serves.
    pub fn new(workers: usize, kinds: ServedKinds) -> GarbageCollector {
        GarbageCollector {
            workers,
            kinds,
            versions: SortedMap::new(),
            misplaced: SortedMap::new(),
            dependents: Map::default(),
            remaining: Map::default(),
            started: false,
        }
    }

    /// Whether a reference names a version that is not served. Its owner can't be read, so the
    /// dependent stays.
    fn is_unserved(&self, owner: &OwnerReference, key: &Key) -> bool {
        self.versions.get(&key.kind()).is_some_and(|served| served.iter().all(|version| *version != *owner.api_version))
    }

    /// Notes a reference to an object that exists, but not in the namespace of the dependent.
    fn note_misplaced(&mut self, dependent: &Stored, cache: &Cache, items: &mut Items<Key>) {
        let meta = dependent.object.meta();
        for owner in &meta.owner_references {
            let Some(key) = self.kinds.owner(owner, &meta.namespace).filter(|key| key.kind().namespaced()) else {
                continue;
            };
            let is_owner = |stored: &Stored| stored.object.meta().uid == owner.uid;
            if !cache.get(&key).is_some_and(is_owner) && cache.list(key.kind()).any(|(_, stored)| is_owner(stored)) {
                self.misplaced.insert(dependent.key.clone(), owner.clone());
                items.add(dependent.key.clone());
            }
        }
    }

    fn index(&mut self, stored: &Stored, key: &Key, present: bool) {
        for owner in &stored.object.meta().owner_references {
            if present {
                self.dependents.entry(owner.uid.clone()).or_default().insert(key.clone());
            } else if let Some(keys) = self.dependents.get_mut(&owner.uid) {
                keys.remove(key);
                if keys.is_empty() {
                    self.dependents.remove(&owner.uid);
                }
            }
        }
    }

    /// Updates `remaining` after a change of an object.
    fn count_remaining(&mut self, change: &Change) {
        if self.remaining.is_empty() {
            return;
        }
        for (version, present) in [(&change.old, false), (&change.new, true)] {
            let Some(meta) = version.as_ref().map(|stored| stored.object.meta()) else { continue };
            for owner in &meta.owner_references {
                let Some(keys) = self.remaining.get_mut(&owner.uid) else { continue };
                if present && !meta.is_deleting() {
                    keys.insert(change.key.clone());
                } else {
                    keys.remove(&change.key);
                }
            }
        }
        if change.new.is_none() {
            self.remaining.remove(&change.object().meta().uid);
        }
    }

    /// Whether the owner of a dependent exists and is not waiting for its dependents. If the
    /// cluster doesn't serve the owner's kind, the owner can't be read and is assumed to exist.
    fn is_solid(&self, cache: &Cache, owner: &OwnerReference, dependent: &Meta) -> bool {
        let Some(key) = owner_key(&self.kinds, owner, &dependent.namespace) else { return true };
        self.is_unserved(owner, &key)
            || cache.get(&key).is_some_and(|stored| {
                let meta = stored.object.meta();
                meta.uid == owner.uid && !waits_in_foreground(meta)
            })
    }

    /// Whether the cache lacks a custom owner. If that is deleted before its kind has been listed,
    /// no event tells of it (`attemptToDeleteWorker`, "not yet observed via informer event").
    fn has_unobserved_owner(&self, dependent: &Meta, cache: &Cache) -> bool {
        dependent.owner_references.iter().any(|owner| {
            let key = owner_key(&self.kinds, owner, &dependent.namespace);
            self.kinds.is_open()
                && key.is_some_and(|key| key.kind().is_custom())
                && !self.is_solid(cache, owner, dependent)
        })
    }

    /// Learns the kind and versions of a definition, and checks the objects with such an owner.
    fn learn_kind(&mut self, definition: Definition, cache: &Cache, items: &mut Items<Key>) {
        let Some(kind) = definition.established_kind() else { return };
        let served = definition.versions().iter().filter(|version| version["served"] == true);
        let served = Vec::from_iter(served.map(|version| format!("{}/{}", kind.group(), version.text("name"))));
        let old = self.versions.insert(kind, served.clone());
        if self.kinds.contains(&kind) && old.is_none_or(|old| old == served) {
            return;
        }
        self.kinds.define(kind);
        let names_it = |key: &&Key| {
            cache.get(key).is_some_and(|it| it.object.meta().owner_references.iter().any(|it| it.kind == *kind.name()))
        };
        let waiting: SortedSet<&Key> = self.dependents.values().flatten().filter(names_it).collect();
        waiting.into_iter().for_each(|key| items.add(key.clone()));
    }

    fn dependents_of<'a>(&'a self, owner: &Uid) -> impl Iterator<Item = &'a Key> {
        self.dependents.get(owner).into_iter().flatten()
    }

    /// Handles an owner that is being deleted and has one of this controller's finalizers.
    fn deleting_owner(&mut self, stored: &Stored, cache: &Cache, out: &mut Requests<Key>) -> SyncResult<GcWait> {
        let meta = stored.object.meta();
        if has_finalizer(meta, ORPHAN) {
            let dependents: Vec<&Stored> = self.dependents_of(&meta.uid).filter_map(|key| cache.get(key)).collect();
            for dependent in &dependents {
                out.send_because(release(dependent, &meta.uid), stored.because());
            }
            if dependents.is_empty() {
                out.send(without_finalizer(stored, ORPHAN));
                return SyncResult::Await(GcWait::Last);
            }
            return SyncResult::Await(GcWait::Releasing);
        }
        let blocks = |dependent: &Stored| {
            let references = &dependent.object.meta().owner_references;
            references.iter().any(|owner| owner.uid == meta.uid && owner.block_owner_deletion)
        };
        if !self.dependents_of(&meta.uid).filter_map(|key| cache.get(key)).any(blocks) {
            out.send(without_finalizer(stored, FOREGROUND));
            return SyncResult::Await(GcWait::Last);
        }
        if !self.remaining.contains_key(&meta.uid) {
            let is_there = |key: &&Key| cache.get(key).is_some_and(|stored| !stored.object.meta().is_deleting());
            let keys = self.dependents_of(&meta.uid).filter(is_there).cloned().collect();
            self.remaining.insert(meta.uid.clone(), keys);
        }
        for key in &self.remaining[&meta.uid] {
            out.items.add_because(key.clone(), clustersim_base::Duration::ZERO, stored.because());
        }
        SyncResult::Done
    }
}

/// The key of the owner of an object in `namespace`. `None` if the owner can't be looked up: its
/// kind is not served, or a client has given an object without a namespace an owner that has one.
fn owner_key(kinds: &ServedKinds, owner: &OwnerReference, namespace: &str) -> Option<Key> {
    kinds.owner(owner, namespace).filter(|key| !(kinds.is_open() && namespace.is_empty() && key.kind().namespaced()))
}

pub fn has_finalizer(meta: &Meta, finalizer: &str) -> bool {
    meta.finalizers.iter().any(|present| *present == *finalizer)
}

/// The request that removes a finalizer from an object.
pub fn without_finalizer(stored: &Stored, finalizer: &str) -> Verb {
    rewrite(stored, |meta| meta.finalizers.retain(|present| *present != *finalizer))
}

/// Whether an object is being deleted and waits for its dependents.
fn waits_in_foreground(meta: &Meta) -> bool {
    meta.is_deleting() && has_finalizer(meta, FOREGROUND)
}

fn waits_for_this_controller(object: &Object) -> bool {
    let meta = object.meta();
    meta.is_deleting() && (has_finalizer(meta, ORPHAN) || has_finalizer(meta, FOREGROUND))
}

impl Controller for GarbageCollector {
    type Item = Key;
    type Progress = GcWait;

    /// A deletion takes two requests (k/k `cmd/kube-controller-manager/app/core.go`,
    /// `startGarbageCollectorController`).
    const RATE_FACTORS: (u64, u64) = (2, 1);

    const WATCHES_DEFINED_KINDS: bool = true;

    fn name(&self) -> &'static str {
        "garbage-collector-controller"
    }

    fn client(&self) -> &'static str {
        "generic-garbage-collector"
    }

    fn workers(&self) -> usize {
        self.workers
    }

    fn watches(&self) -> &[Kind] {
        &self.kinds
    }

    fn start(&mut self, _now: Time, cache: &Cache, items: &mut Items<Key>) {
        self.started = true;
        // The dependents of an owner are usually neighbours, and then one lookup serves them all.
        let mut last_kept: Option<&Meta> = None;
        let mut due: Vec<&Stored> = Vec::new();
        for stored in cache.unordered().filter(|stored| self.kinds.contains(&stored.key.kind())) {
            let meta = stored.object.meta();
            let is_sibling =
                |last: &Meta| last.owner_references == meta.owner_references && last.namespace == meta.namespace;
            let is_solid = |owner: &OwnerReference| self.is_solid(cache, owner, meta);
            if !waits_for_this_controller(&stored.object)
                && (last_kept.is_some_and(is_sibling) || meta.owner_references.iter().all(is_solid))
            {
                last_kept = Some(meta);
            } else {
                due.push(stored);
            }
        }
        due.order_by(|one, other| (one.key.kind(), &one.key).cmp(&(other.key.kind(), &other.key)));
        for stored in due {
            // An owner that waits for its dependents is the cause of their deletion.
            let meta = stored.object.meta();
            let mut owners = meta
                .owner_references
                .iter()
                .filter_map(|owner| cache.get(&owner_key(&self.kinds, owner, &meta.namespace)?));
            let origin = owners.find(|owner| waits_in_foreground(owner.object.meta())).unwrap_or(stored);
            items.add_because(stored.key.clone(), clustersim_base::Duration::ZERO, origin.because());
        }
    }

    fn items_for(&mut self, _now: Time, change: &Change, cache: &Cache, items: &mut Items<Key>) {
        let [old, new] = [&change.old, &change.new].map(|version| version.as_ref().map(|stored| &*stored.object));
        let same = match (old, new) {
            (Some(old), Some(new)) => old.meta().owner_references == new.meta().owner_references,
            _ => false,
        };
        if !same {
            for (version, present) in [(&change.old, false), (&change.new, true)] {
                if let Some(stored) = version {
                    self.index(stored, &change.key, present);
                }
            }
        }
        self.count_remaining(change);
        if let Some(definition) = new.filter(|_| self.kinds.is_open()).and_then(Definition::of) {
            self.learn_kind(definition, cache, items);
        }
        if !self.started {
            return;
        }
        // An owner that waits for its dependents must be checked again when there is one less, or
        // one that no longer blocks it (`addUnblockedOwnersToDeleteQueue`).
        if let Some(old) = old.map(Object::meta).filter(|_| !same) {
            for owner in old.owner_references.iter().filter_map(|owner| owner_key(&self.kinds, owner, &old.namespace)) {
                if cache.get(&owner).is_some_and(|stored| waits_for_this_controller(&stored.object)) {
                    items.add(owner);
                }
            }
        }
        if let Some(new) = change.new.as_ref().filter(|_| !same && self.kinds.is_open()) {
            self.note_misplaced(new, cache, items);
        }
        match new {
            None => {
                let gone = change.object().meta();
                items.due.extend(
                    self.dependents_of(&gone.uid).map(|key| (key.clone(), clustersim_base::Duration::ZERO, None)),
                );
            }
            Some(new) => {
                let meta = new.meta();
                let orphaned = !same && meta.owner_references.iter().any(|owner| !self.is_solid(cache, owner, meta));
                if orphaned || waits_for_this_controller(new) {
                    items.add(change.key.clone());
                }
            }
        }
    }

    fn reconcile(&mut self, _now: Time, key: &Key, cache: &Cache, out: &mut Requests<Key>) -> SyncResult<GcWait> {
        let misplaced = self.misplaced.remove(key);
        let Some(stored) = cache.get(key) else { return SyncResult::Done };
        if let Some(OwnerReference { api_version, kind, name, uid, .. }) = misplaced {
            let namespace = key.namespace();
            let owner = format!("[{api_version}/{kind}, namespace: {namespace}, name: {name}, uid: {uid}]");
            let message = format!("ownerRef {owner} does not exist in namespace {namespace:?}");
            out.event(ObjectEvent::warning(stored, "OwnerRefInvalidNamespace", message));
        }
        if waits_for_this_controller(&stored.object) {
            return self.deleting_owner(stored, cache, out);
        }
        let meta = stored.object.meta();
        if meta.is_deleting() || meta.owner_references.iter().all(|owner| self.is_solid(cache, owner, meta)) {
            return SyncResult::Done;
        }
        out.send(Verb::Get { key: key.clone(), fresh: true });
        SyncResult::Await(GcWait::Object)
    }

    fn resume(
        &mut self,
        _now: Time,
        key: &Key,
        progress: GcWait,
        answers: &Answers,
        cache: &Cache,
        out: &mut Requests<Key>,
    ) -> SyncResult<GcWait> {
        match progress {
            GcWait::Object => match answers.object(0) {
                Some(live) => {
                    let meta = live.object.meta();
                    let owners: Vec<Key> = meta
                        .owner_references
                        .iter()
                        .filter_map(|owner| owner_key(&self.kinds, owner, &meta.namespace))
                        .collect();
                    if meta.is_deleting() || owners.is_empty() {
                        return SyncResult::Done;
                    }
                    for owner in owners {
                        out.send(Verb::Get { key: owner, fresh: true });
                    }
                    SyncResult::Await(GcWait::Owners(live.clone(), self.kinds.clone()))
                }
                None if answers.failed_with(0, Reason::NotFound) => SyncResult::Done,
                None => SyncResult::Retry,
            },
            GcWait::Owners(live, kinds) => {
                let meta = live.object.meta();
                let (mut owners, mut number) = (SortedMap::new(), 0);
                for reference in &meta.owner_references {
                    let found = match owner_key(&kinds, reference, &meta.namespace) {
                        None => OwnerState::Solid,
                        Some(owner) => {
                            number += 1;
                            match (answers.object(number - 1), answers.failed_with(number - 1, Reason::NotFound)) {
                                _ if self.is_unserved(reference, &owner) => OwnerState::Solid,
                                (None, false) => return SyncResult::Retry,
                                (None, true) => OwnerState::Absent,
                                (Some(owner), _) if owner.object.meta().uid != reference.uid => OwnerState::Absent,
                                (Some(owner), _) if waits_in_foreground(owner.object.meta()) => OwnerState::Waiting,
                                (Some(_), _) => OwnerState::Solid,
                            }
                        }
                    };
                    owners.insert(reference.uid.clone(), found);
                }
                let owners: Vec<(Uid, OwnerState)> = owners.into_iter().collect();
                let dependents: Vec<&Stored> = self.dependents_of(&meta.uid).filter_map(|key| cache.get(key)).collect();
                let waits = |owner: &OwnerState| *owner == OwnerState::Waiting;
                let blocks = meta.owner_references.iter().any(|owner| owner.block_owner_deletion);
                // Owners and dependents may form a circle, in which each waits for the others.
                if blocks
                    && owners.iter().all(|(_, owner)| *owner != OwnerState::Solid)
                    && owners.iter().any(|(_, owner)| waits(owner))
                    && dependents.iter().any(|dependent| waits_in_foreground(dependent.object.meta()))
                {
                    out.send(rewrite(&live, |meta| {
                        meta.owner_references.iter_mut().for_each(|owner| owner.block_owner_deletion = false)
                    }));
                    return SyncResult::Await(GcWait::Unblocking);
                }
                let decision = match decide(meta, &owners, !dependents.is_empty()) {
                    CollectionDecision::Release(_) if out.planted.has(Bug::LivingOwnerIgnored) => {
                        CollectionDecision::Delete(Propagation::Background)
                    }
                    decision => decision,
                };
                match decision {
                    CollectionDecision::Keep if self.has_unobserved_owner(meta, cache) => return SyncResult::Retry,
                    CollectionDecision::Keep => return SyncResult::Done,
                    CollectionDecision::Release(gone) => {
                        out.send(rewrite(&live, |meta| {
                            meta.owner_references.retain(|owner| !gone.contains(&owner.uid))
                        }));
                    }
                    CollectionDecision::Delete(propagation) => {
                        let uid = Some(meta.uid.clone());
                        let options = DeleteOptions {
                            uid,
                            revision: Some(live.revision),
                            propagation,
                            ..DeleteOptions::default()
                        };
                        out.send(Verb::Delete { key: key.clone(), options });
                    }
                }
                SyncResult::Await(GcWait::Last)
            }
            GcWait::Releasing => match (answers.all_ok_or_gone(), cache.get(key)) {
                (true, Some(stored)) => {
                    out.send(without_finalizer(stored, ORPHAN));
                    SyncResult::Await(GcWait::Last)
                }
                (true, None) => SyncResult::Done,
                (false, _) => SyncResult::Retry,
            },
            // Decide again with the new version of the object.
            GcWait::Unblocking => SyncResult::Retry,
            GcWait::Last => answers.last(),
        }
    }
}

#[cfg(test)]
mod tests {
    use clustersim_objects::{Pod, ReplicaSet};

    use super::*;
    use crate::adapter::Adapter;
    use crate::testing::World;

    #[test]
    fn dependents_are_deleted_after_their_owner_or_before_it_in_the_foreground() {
        for foreground in [false, true] {
            let mut world = World::new(vec![Adapter::boxed(GarbageCollector::new(20, ServedKinds::default()))]);
            let set = ReplicaSet { meta: Meta::named("default", "web"), ..ReplicaSet::default() };
            let owner = world.create(Object::ReplicaSet(set)).unwrap().object;
            let mut pod = Pod { meta: Meta::named("default", "web-1"), ..Pod::default() };
            pod.meta.owner_references = vec![OwnerReference::controller(Kind::ReplicaSet, owner.meta())].into();
            let pod = world.create(Object::Pod(pod)).unwrap().object.key();
            world.run_until_idle();
            assert!(world.requests.is_empty());
            let (key, now) = (owner.key(), world.now);
            if foreground {
                world.change(&key, |object| {
                    object.meta_mut().finalizers.push(FOREGROUND.into());
                    object.meta_mut().deletion_timestamp = Some(now);
                });
            } else {
                world.store(&key, None);
            }
            world.run_until_idle();
            assert!(world.cache.get(&pod).is_none() && world.cache.get(&key).is_none());
        }
    }

    #[test]
    fn a_circle_of_owners_is_deleted_in_the_foreground() {
        let mut world = World::new(vec![Adapter::boxed(GarbageCollector::new(20, ServedKinds::default()))]);
        let set =
            |name: &str| Object::ReplicaSet(ReplicaSet { meta: Meta::named("default", name), ..Default::default() });
        let (a, b) = (world.create(set("a")).unwrap(), world.create(set("b")).unwrap());
        let now = world.now;
        for (owned, owner) in [(&a, &b), (&b, &a)] {
            let owner = OwnerReference::controller(Kind::ReplicaSet, owner.object.meta());
            world.change(&owned.key, |object| object.meta_mut().owner_references = vec![owner].into());
        }
        world.change(&a.key, |object| {
            object.meta_mut().finalizers.push(FOREGROUND.into());
            object.meta_mut().deletion_timestamp = Some(now);
        });
        world.run_for(clustersim_base::Duration::from_secs(1));
        assert!(world.cache.get(&a.key).is_none() && world.cache.get(&b.key).is_none());
    }
}
