//! Finds lost wake-ups: a controller has something to do, but no item for it in its queue.
//!
//! A *rehearsal* lets a new controller sync every object once, as after a change of the leader. Its
//! reads are answered from the cache, and its first write ends the sync and is not sent. So a
//! rehearsal changes nothing, and the run may go on afterwards.
//!
//! A write is a stall unless the running controller has queued its item, or is still busy with
//! others. A sync does not resume if another object has taken the name of its own.

use clustersim_base::{Duration, Revision, SortedMap, SortedSet, Time};
use clustersim_objects::{Key, Kind, Stored};
use clustersim_protocol::client::{Cache, Change, Reply};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::Verb;

use super::ownership::stored_owner;
use super::{Answers, Controller, Items, Requests, SyncAction, SyncResult, WorkItem};

/// A write that is due, and that its controller will never send.
#[derive(Debug)]
pub struct LostWakeUp {
    pub controller: &'static str,
    /// `create`, `update` or `delete`.
    pub verb: &'static str,
    /// The name of a new object may be only its prefix.
    pub object: Key,
}

impl LostWakeUp {
    /// `None` if the API server would refuse the write for good, or if it only tidies a history.
    pub(super) fn new(controller: &'static str, write: &Verb, cache: &Cache) -> Option<LostWakeUp> {
        let (verb, object) = match write {
            Verb::Create { object } => {
                let meta = object.meta();
                if cache.find(Kind::Namespace, "", &meta.namespace).is_some_and(|it| it.object.meta().is_deleting()) {
                    return None;
                }
                let name = if meta.name.is_empty() { &meta.generate_name } else { &meta.name };
                ("create", Key::new(object.kind(), &meta.namespace, name))
            }
            Verb::Update { object, .. } if is_overtaken_revision(&object.key(), cache) => return None,
            Verb::Update { object, .. } => ("update", object.key()),
            Verb::Patch { key, .. } | Verb::Bind { pod: key, .. } => ("update", key.clone()),
            Verb::Submit(submission) => ("update", submission.key.clone()),
            Verb::Delete { key, .. } if workload_of_revision(key, cache).is_some() => return None,
            Verb::Delete { key, .. } | Verb::Evict { pod: key, .. } => ("delete", key.clone()),
            Verb::Get { .. }
            | Verb::List { .. }
            | Verb::ListAt { .. }
            | Verb::Watch { .. }
            | Verb::Counted(_)
            | Verb::CancelWatch { .. } => return None,
        };
        Some(LostWakeUp { controller, verb, object })
    }
}

/// The workload of a ControllerRevision, if it exists. A revision that a delayed write creates
/// wakes no controller upstream either.
fn workload_of_revision<'c>(key: &Key, cache: &'c Cache) -> Option<&'c Stored> {
    let revision = cache.get(key).filter(|_| key.kind() == Kind::ControllerRevision)?;
    [Kind::StatefulSet, Kind::DaemonSet].into_iter().find_map(|kind| stored_owner(revision.object.meta(), kind, cache))
}

/// Whether it is a ControllerRevision whose workload has got another one since it last changed. The
/// next sync gives the right one the highest number again.
fn is_overtaken_revision(key: &Key, cache: &Cache) -> bool {
    let Some(workload) = workload_of_revision(key, cache) else { return false };
    let mut history = cache.controlled_by(&workload.object.meta().uid, Kind::ControllerRevision);
    history.any(|(other, stored)| other != key && stored.revision > workload.revision)
}

/// The first write of each sync of a new controller. Items that `is_settled` accepts are left out.
/// Syncs that only set a timer, as for a driver's work, are followed to its end.
pub(super) fn writes<C: Controller>(
    mut controller: C,
    is_settled: &dyn Fn(&C::Item) -> bool,
    now: Time,
    cache: &Cache,
) -> Vec<Verb> {
    let mut items = Items::default();
    let kinds = controller.watches().to_vec();
    list_as_changes(&kinds, cache, &mut |change| controller.items_for(now, change, cache, &mut items));
    controller.start(now, cache, &mut items);
    sync_all(items, is_settled, now, &mut |item, at, later| sync(&mut controller, item, at, cache, later))
}

/// Reports each object as a new one, as the first list of an informer does.
fn list_as_changes(kinds: &[Kind], cache: &Cache, observe: &mut dyn FnMut(&Change)) {
    for kind in kinds {
        for (key, stored) in cache.list(*kind) {
            observe(&Change { key: key.clone(), old: None, new: Some(stored.clone()), cause: stored.because() });
        }
    }
}

/// [`sync`] without the type of its controller.
type SyncItem<'a, I> = dyn FnMut(&I, Time, &mut Items<I>) -> Option<Verb> + 'a;

/// Syncs the items, and then those that these syncs have queued.
#[inline(never)]
fn sync_all<I: WorkItem>(
    items: Items<I>,
    is_settled: &dyn Fn(&I) -> bool,
    now: Time,
    sync: &mut SyncItem<I>,
) -> Vec<Verb> {
    let first: SortedSet<I> = items.due.into_iter().map(|(item, ..)| item).collect();
    let mut writes = Vec::new();
    let mut queued = Items::default();
    for item in first.iter().filter(|item| !is_settled(item)) {
        writes.extend(sync(item, now, &mut queued));
    }
    let mut later = SortedMap::<I, Duration>::new();
    later.extend(queued.due.into_iter().map(|(item, delay, _)| (item, delay)));
    for (item, delay) in later.iter().filter(|(item, _)| !is_settled(item)) {
        writes.extend(sync(item, now + *delay, &mut Items::default()));
    }
    writes
}

/// Syncs an item up to its first write. `later` gets the items that the sync queues.
fn sync<C: Controller>(
    controller: &mut C,
    item: &C::Item,
    now: Time,
    cache: &Cache,
    later: &mut Items<C::Item>,
) -> Option<Verb> {
    let mut out = Requests::default();
    let mut result = controller.reconcile(now, item, cache, &mut out);
    loop {
        let mut step = std::mem::take(&mut out);
        later.due.append(&mut step.items.due);
        let SyncResult::Await(progress) = result else { return None };
        match read(step.asks, cache) {
            Ok(answers) => result = controller.resume(now, item, progress, &answers, cache, &mut out),
            Err(write) => return Some(*write),
        }
    }
}

/// Answers requests from the cache. The error is the first one that is no read.
fn read(actions: Vec<SyncAction>, cache: &Cache) -> Result<Answers, Box<Verb>> {
    let mut results = Vec::new();
    for action in actions {
        let SyncAction::Request(verb, _) = action else { continue };
        results.push(if let Verb::Get { key, .. } = &verb {
            cache.get(key).cloned().map(Reply::Object).ok_or_else(|| ApiError::not_found(key))
        } else if let Verb::List { kind, scope, .. } = &verb {
            let items = cache.list(*kind).map(|(_, stored)| stored).filter(|stored| scope.matches(&stored.object));
            Ok(Reply::List { revision: Revision::ZERO, items: items.cloned().collect() })
        } else {
            return Err(Box::new(verb));
        });
    }
    Ok(Answers { results })
}
