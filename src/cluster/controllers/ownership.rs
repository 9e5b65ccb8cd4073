//! Controller references: finds the controller of an object, and adopts objects that have none (k/k
//! `pkg/controller/controller_ref_manager.go`).

use std::sync::Arc;

use clustersim_base::{Duration, LazyOrder, Name, Set};
use clustersim_objects::{Key, Kind, LabelSelector, Meta, Object, OwnerReference, Pod, Stored, Uid};
use clustersim_protocol::client::{Cache, Change};
use clustersim_protocol::wire::api::{Part, Verb};

use super::{Answers, Items, Requests, SyncResult};

/// The key and UID of the object's controller, if it is of this kind.
pub fn owner_of(meta: &Meta, kind: Kind) -> Option<(Key, &Uid)> {
    let owner = meta.controller().filter(|owner| owner.kind == *kind.name())?;
    Some((Key::new(kind, &meta.namespace, &owner.name), &owner.uid))
}

/// The key of the object's controller, if it is of this kind and exists in the cache with the same
/// UID.
pub fn living_owner(meta: &Meta, kind: Kind, cache: &Cache) -> Option<Key> {
    stored_owner(meta, kind, cache).map(|owner| owner.key.clone())
}

pub(crate) fn stored_owner<'a>(meta: &Meta, kind: Kind, cache: &'a Cache) -> Option<&'a Stored> {
    let owner = meta.controller().filter(|owner| owner.kind == *kind.name())?;
    cache.find(kind, &meta.namespace, &owner.name).filter(|stored| stored.object.meta().uid == owner.uid)
}

/// The objects that have no controller. There are usually few, so looking them up here is faster
/// than scanning a namespace.
#[derive(Clone, Default)]
pub struct Orphans {
    keys: Set<Key>,
    /// The replay of a trace has many pods without a controller, and no workload that reads them.
    order: LazyOrder<Key, ()>,
}

impl Orphans {
    /// Updates the list after a change of an object.
    pub fn observe(&mut self, change: &Change) {
        let is_orphan =
            |version: &Option<Stored>| version.as_ref().is_some_and(|it| it.object.meta().controller().is_none());
        match (is_orphan(&change.old), is_orphan(&change.new)) {
            (false, true) => {
                self.keys.insert(change.key.clone());
                self.order.set(&change.key, Some(&()));
            }
            (true, false) => {
                self.keys.remove(&change.key);
                self.order.set(&change.key, None);
            }
            (true, true) | (false, false) => {}
        }
    }

    /// The objects of this kind in this namespace that have no controller.
    pub fn in_namespace<'a>(&'a self, kind: Kind, namespace: &'a str) -> impl Iterator<Item = &'a Key> {
        self.order
            .get(self.keys.iter().map(|key| (key.clone(), ())))
            .range(Key::new(kind, namespace, "")..)
            .map(|(key, ())| key)
            .take_while(move |key| key.namespace() == namespace && key.kind() == kind)
    }
}

/// Queues the workloads of `kind` that a change of a pod affects: its owner and its former owner.
/// For a pod without an owner, these are the workloads that may adopt it.
pub fn queue_owners(kind: Kind, change: &Change, cache: &Cache, items: &mut Items<Key>) {
    let [old, new] = [&change.old, &change.new].map(|version| version.as_ref().map(|stored| &*stored.object));
    let meta = change.object().meta();
    if let Some(old) = old
        && old.meta().owner_references != meta.owner_references
        && old.meta().controller() != meta.controller()
        && let Some(owner) = living_owner(old.meta(), kind, cache)
    {
        items.add(owner);
    }
    if meta.controller().is_none() {
        let relevant = new.is_some()
            && old.is_none_or(|old| old.meta().labels != meta.labels || old.meta().controller().is_some());
        if relevant && cache.count(kind) > 0 {
            for (key, stored) in cache.list_in(kind, &meta.namespace) {
                let selector = stored.object.workload().and_then(|workload| workload.selector);
                if selector.is_some_and(|selector| selector.matches(&meta.labels)) {
                    items.add(key.clone());
                }
            }
        }
        return;
    }
    let Some(owner) = stored_owner(meta, kind, cache) else { return };
    let min_ready = owner.object.workload().map_or(0, |workload| workload.min_ready_seconds);
    let ready = |object: Option<&Object>| object.and_then(Object::as_pod).is_some_and(Pod::is_ready);
    if min_ready > 0 && !ready(old) && ready(new) {
        // One second more, because the timestamp of the condition has a precision of 1 s
        // (`enqueueRSAfter`).
        items.add_after(owner.key.clone(), Duration::from_secs(min_ready + 1));
    }
    items.add(owner.key.clone());
}

/// Queues the workloads of `kind` that have gained or lost a ControllerRevision, or may adopt it. A
/// sync that writes a revision itself goes on with the answer.
pub fn queue_owners_of_revision(kind: Kind, change: &Change, cache: &Cache, items: &mut Items<Key>) {
    let [old, new] = [&change.old, &change.new].map(|version| version.as_ref().map(|it| it.object.meta().controller()));
    let is_own_write = matches!(new, Some(Some(_))) && old.is_none_or(|old| Some(old) == new);
    if !is_own_write {
        queue_owners(kind, change, cache, items);
    }
}

/// The pods of a workload, and the pods that it must adopt or release.
pub struct Claim<'a> {
    pub pods: Vec<(&'a Key, &'a Pod)>,
    pub adopt: Vec<Key>,
    pub release: Vec<&'a Stored>,
    /// The number of controlled pods that don't count.
    pub ignored: usize,
    /// The number of those that are terminating and have the labels of the selector.
    pub terminating: usize,
}

/// Whether a pod is being deleted and has not ended yet.
pub fn is_terminating(pod: &Pod) -> bool {
    pod.meta.is_deleting() && !pod.status.phase.is_terminal()
}

/// Finds the pods of a workload. Pods that `counts` rejects are ignored.
pub fn claim<'a>(owner: &Object, cache: &'a Cache, orphans: &Orphans, counts: impl Fn(&Pod) -> bool) -> Claim<'a> {
    let mut claim = Claim { pods: Vec::new(), adopt: Vec::new(), release: Vec::new(), ignored: 0, terminating: 0 };
    let meta = owner.meta();
    let Some(selector) = owner.workload().and_then(|workload| workload.selector) else { return claim };
    // The pods of a template share their labels.
    let mut matching = None;
    for (key, stored) in cache.controlled_by(&meta.uid, Kind::Pod) {
        let pod = stored.object.as_pod().expect("the list contains only this kind");
        if !counts(pod) {
            claim.ignored += 1;
            claim.terminating += usize::from(is_terminating(pod) && selector.matches(&pod.meta.labels));
            continue;
        }
        if matching == Some(&pod.meta.labels) || selector.matches(&pod.meta.labels) {
            matching = Some(&pod.meta.labels);
            claim.pods.push((key, pod));
        } else if !meta.is_deleting() {
            claim.release.push(stored);
        }
    }
    claim.adopt = adoptable(meta, selector, cache, orphans, counts);
    claim
}

/// The pods without a controller that a workload must adopt.
pub fn adoptable(
    owner: &Meta,
    selector: &LabelSelector,
    cache: &Cache,
    orphans: &Orphans,
    counts: impl Fn(&Pod) -> bool,
) -> Vec<Key> {
    if owner.is_deleting() || orphans.keys.is_empty() {
        return Vec::new();
    }
    let fits = |pod: &Pod| counts(pod) && pod.meta.controller().is_none() && selector.matches(&pod.meta.labels);
    orphans.in_namespace(Kind::Pod, &owner.namespace).filter(|key| cache.pod(key).is_some_and(fits)).cloned().collect()
}

/// The ControllerRevisions without a controller that a workload with this selector must adopt.
pub fn orphaned_revisions<'a>(
    namespace: &'a str,
    selector: &'a LabelSelector,
    cache: &'a Cache,
    orphans: &'a Orphans,
) -> impl Iterator<Item = Key> {
    let is_selected = |key: &&Key| cache.get(key).is_some_and(|stored| selector.matches(&stored.object.meta().labels));
    orphans.in_namespace(Kind::ControllerRevision, namespace).filter(is_selected).cloned()
}

/// Adopts `orphans` after the live read of the owner has been answered. That read must be the only
/// request of the previous step. Returns `claiming` as the progress to wait with.
pub fn adopt_all<P>(
    owner: &Key,
    orphans: &[Key],
    claiming: P,
    answers: &Answers,
    cache: &Cache,
    out: &mut Requests<Key>,
) -> SyncResult<P> {
    let Some(live) = answers.object(0) else { return SyncResult::Retry };
    let meta = live.object.meta();
    if meta.is_deleting() || cache.get(owner).is_none_or(|stored| stored.object.meta().uid != meta.uid) {
        return SyncResult::Done;
    }
    // The cache may have caught up with an earlier adoption since the orphans were listed.
    for orphan in
        orphans.iter().filter_map(|orphan| cache.get(orphan)).filter(|it| it.object.meta().controller().is_none())
    {
        out.send(adopt(orphan, owner.kind(), meta));
    }
    if out.sent() == 0 {
        return SyncResult::Retry;
    }
    SyncResult::Await(claiming)
}

/// The request that makes `owner` the object's controller.
fn adopt(stored: &Stored, kind: Kind, owner: &Meta) -> Verb {
    rewrite(stored, |meta| {
        meta.owner_references.retain(|reference| reference.uid != owner.uid);
        meta.owner_references.push(OwnerReference::controller(kind, owner));
    })
}

/// The request that removes the references to `owner` from the object.
pub fn release(stored: &Stored, owner: &Uid) -> Verb {
    rewrite(stored, |meta| meta.owner_references.retain(|reference| reference.uid != *owner))
}

/// The request that changes an object's metadata. It fails with a conflict if the object has
/// changed in the meantime.
pub fn rewrite(stored: &Stored, change: impl FnOnce(&mut Meta)) -> Verb {
    let mut object = Object::clone(&stored.object);
    change(object.meta_mut());
    Verb::Update { object: Arc::new(object), part: Part::Main, revision: Some(stored.revision) }
}

/// The number in this annotation, if there is one.
pub fn annotation_number(meta: &Meta, name: &str) -> Option<u64> {
    meta.annotation(name).and_then(|value: &Name| value.parse().ok())
}
