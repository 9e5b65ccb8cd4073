//! The watches of clients. They are indexed by kind, and by the node or name that they select, so
//! that an event is only checked against the watches that may need it (upstream
//! `storage/cacher/cacher.go`, indexed triggers).

use clustersim_base::{Map, Name, Order, Revision, Time};
use clustersim_objects::{Kind, Stored};
use clustersim_protocol::wire::Conn;
use clustersim_protocol::wire::api::{Scope, WatchEvent};
use smallvec::SmallVec;

use super::event_ring::CacheEvent;
use super::watch_cache::node_of;

/// A client's watch.
#[derive(Clone, Debug)]
pub struct Watcher {
    pub conn: Conn,
    /// The id of the watch request. The events carry it too.
    pub id: u64,
    pub kind: Kind,
    pub scope: Scope,
    /// The watch only gets events after this revision.
    pub from: Revision,
    /// The newest revision that the client has received.
    pub sent: Revision,
    /// When the server ends the watch.
    pub until: Time,
}

/// The slot of a watcher and its unique number. The number shows whether the watcher still exists,
/// because slots are reused.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct WatcherId {
    slot: usize,
    number: u64,
}

/// A node, a name or a connection mostly has one or two watchers.
type Ids = SmallVec<WatcherId, 2>;

/// The watchers of one kind. Each watcher is in exactly one of the lists, which are in order of
/// arrival.
#[derive(Clone, Default)]
struct Interest {
    by_node: Map<Name, Ids>,
    by_name: Map<Name, Ids>,
    others: Ids,
}

/// All watchers of a server.
#[derive(Clone, Default)]
pub struct Watchers {
    slots: Vec<Option<(u64, Watcher)>>,
    free: Vec<usize>,
    next_number: u64,
    interests: Map<Kind, Interest>,
    by_conn: Map<Conn, Ids>,
}

impl Interest {
    fn list(&mut self, scope: &Scope) -> &mut Ids {
        match (&scope.node, &scope.name) {
            (Some(node), _) => self.by_node.entry(node.clone()).or_default(),
            (None, Some(name)) => self.by_name.entry(name.clone()).or_default(),
            (None, None) => &mut self.others,
        }
    }

    /// Also drops a name that no watcher selects any more: clients can ask for any number of names.
    fn remove(&mut self, id: WatcherId, scope: &Scope) {
        let ids = self.list(scope);
        ids.retain(|other| *other != id);
        match (ids.is_empty(), &scope.node, &scope.name) {
            (true, Some(node), _) => _ = self.by_node.remove(node),
            (true, None, Some(name)) => _ = self.by_name.remove(name),
            _ => {}
        }
    }
}

impl Watchers {
    pub fn add(&mut self, watcher: Watcher) -> WatcherId {
        self.next_number += 1;
        let slot = self.free.pop().unwrap_or_else(|| {
            self.slots.push(None);
            self.slots.len() - 1
        });
        let id = WatcherId { slot, number: self.next_number };
        self.interests.entry(watcher.kind).or_default().list(&watcher.scope).push(id);
        self.by_conn.entry(watcher.conn).or_default().push(id);
        self.slots[slot] = Some((id.number, watcher));
        id
    }

    pub fn get(&self, id: WatcherId) -> Option<&Watcher> {
        self.slots[id.slot].as_ref().filter(|(number, _)| *number == id.number).map(|(_, watcher)| watcher)
    }

    pub fn get_mut(&mut self, id: WatcherId) -> Option<&mut Watcher> {
        self.slots[id.slot].as_mut().filter(|(number, _)| *number == id.number).map(|(_, watcher)| watcher)
    }

    pub fn find(&self, conn: Conn, request: u64) -> Option<WatcherId> {
        self.by_conn.get(&conn)?.iter().copied().find(|id| self.get(*id).is_some_and(|watcher| watcher.id == request))
    }

    pub fn remove(&mut self, id: WatcherId) -> Option<Watcher> {
        self.get(id)?;
        let (_, watcher) = self.slots[id.slot].take().expect("the slot of an existing watcher is filled");
        self.free.push(id.slot);
        if let Some(ids) = self.by_conn.get_mut(&watcher.conn) {
            ids.retain(|other| *other != id);
        }
        if let Some(interest) = self.interests.get_mut(&watcher.kind) {
            interest.remove(id, &watcher.scope);
        }
        Some(watcher)
    }

    /// Removes all watchers of a closed connection.
    pub fn remove_conn(&mut self, conn: Conn) {
        for id in self.by_conn.remove(&conn).unwrap_or_default() {
            self.remove(id);
        }
    }

    /// The number of watchers of a kind that select neither a node nor a name.
    pub fn count_unindexed(&self, kind: Kind) -> usize {
        self.interests.get(&kind).map_or(0, |interest| interest.others.len())
    }

    /// All watchers of a kind, in order of arrival.
    pub fn of_kind(&self, kind: Kind) -> Vec<WatcherId> {
        let of_kind = |slot: &Option<(u64, Watcher)>| slot.as_ref().is_some_and(|(_, watcher)| watcher.kind == kind);
        let mut ids: Vec<WatcherId> = (0..self.slots.len())
            .filter(|slot| of_kind(&self.slots[*slot]))
            .map(|slot| WatcherId { slot, number: self.slots[slot].as_ref().expect("the slot was checked above").0 })
            .collect();
        ids.order_by_key(|id| id.number);
        ids
    }

    /// Collects the watchers that may need an event: those of the object's name, those of its old
    /// and new node, and those that select neither a name nor a node.
    pub fn concerned(&self, event: &CacheEvent, ids: &mut Vec<WatcherId>) {
        ids.clear();
        let Some(interest) = self.interests.get(&event.key().kind()) else { return };
        ids.extend_from_slice(&interest.others);
        if !interest.by_name.is_empty() {
            ids.extend(interest.by_name.get(event.key().name()).into_iter().flatten());
        }
        if !interest.by_node.is_empty() {
            let [old, new] = [&event.old, &event.new].map(|version| version.as_ref().and_then(node_of));
            for node in [new, old.filter(|_| old != new)].into_iter().flatten() {
                ids.extend_from_slice(interest.by_node.get(node).map_or(&[], SmallVec::as_slice));
            }
        }
    }
}

/// The event as a watcher with this scope receives it. If the object enters the scope, it is added;
/// if it leaves the scope, it is deleted. `None` if the watcher gets no event.
pub fn seen_by(event: &CacheEvent, scope: &Scope) -> Option<WatchEvent> {
    let matches = |stored: &Option<Stored>| stored.as_ref().is_some_and(|stored| scope.matches(&stored.object));
    match (matches(&event.old), matches(&event.new), &event.new, &event.old) {
        (false, true, Some(new), _) => Some(WatchEvent::Added(new.clone())),
        (true, true, Some(new), _) => Some(WatchEvent::Modified(new.clone())),
        (true, false, _, Some(old)) => {
            Some(WatchEvent::Deleted(Stored { revision: event.revision, cause: event.cause, ..old.clone() }))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use clustersim_base::Time;
    use clustersim_objects::{LabelSelector, Labels, Meta, Pod, Shared};
    use clustersim_protocol::wire::etcd::WatchEvent as StoreEvent;

    use super::super::watch_cache::{KindCache, stored_pod};
    use super::*;

    fn pod_event(cache: &mut KindCache, revision: u64, node: Option<&str>, app: &str, deleted: bool) -> CacheEvent {
        let labels = Labels::from([("app".into(), app.into())]);
        let meta = Meta { labels: Shared::new(labels), ..Meta::named("default", "web") };
        let kv = stored_pod(Pod { meta, node: node.map(Name::new), ..Pod::default() }, revision);
        cache.apply(&StoreEvent { kv, deleted, previous: None }).expect("a new event")
    }

    fn watcher(conn: u64, id: u64, scope: Scope) -> Watcher {
        Watcher {
            conn: Conn(conn),
            id,
            kind: Kind::Pod,
            scope,
            from: Revision::ZERO,
            sent: Revision::ZERO,
            until: Time::NEVER,
        }
    }

    #[test]
    fn an_event_of_a_pod_touches_its_nodes_watchers_and_the_unscoped() {
        let mut watchers = Watchers::default();
        let one = watchers.add(watcher(1, 1, Scope::on_node(&"n1".into())));
        let _two = watchers.add(watcher(2, 1, Scope::on_node(&"n2".into())));
        let all = watchers.add(watcher(3, 1, Scope::all()));
        let mut cache = KindCache::default();
        cache.fill(&[], Revision(1));
        let mut ids = Vec::new();
        watchers.concerned(&pod_event(&mut cache, 2, None, "web", false), &mut ids);
        assert_eq!(ids, [all]);
        watchers.concerned(&pod_event(&mut cache, 3, Some("n1"), "web", false), &mut ids);
        assert_eq!(ids, [all, one]);
        watchers.remove_conn(Conn(1));
        watchers.concerned(&pod_event(&mut cache, 4, Some("n1"), "web", true), &mut ids);
        assert_eq!(ids, [all]);
        assert!(watchers.get(one).is_none());
    }

    #[test]
    fn what_enters_a_selector_is_added_and_what_leaves_it_is_deleted() {
        let mut cache = KindCache::default();
        cache.fill(&[], Revision(1));
        let labels = Labels::from([("app".into(), "web".into())]);
        let scope = Scope { labels: Some(LabelSelector::of(labels)), ..Scope::all() };
        let mut seen = Vec::new();
        for (revision, app, deleted) in
            [(2, "db", false), (3, "web", false), (4, "web", false), (5, "db", false), (6, "db", true)]
        {
            seen.push(match seen_by(&pod_event(&mut cache, revision, None, app, deleted), &scope) {
                None => "-".to_owned(),
                Some(WatchEvent::Added(stored)) => format!("added {}", stored.revision),
                Some(WatchEvent::Modified(stored)) => format!("modified {}", stored.revision),
                Some(WatchEvent::Deleted(stored)) => {
                    format!("deleted {} {}", stored.revision, stored.object.meta().labels["app"])
                }
                Some(other) => format!("{other:?}"),
            });
        }
        assert_eq!(seen, ["-", "added 3", "modified 4", "deleted 5 web", "-"]);
    }
}
