//! The watches that clients hold on one member.
//!
//! A watcher that has received everything is *synced*: it gets the changes of each entry as soon as
//! the entry is applied. A watcher that starts in the past, or whose connection was blocked, is
//! *lagging*. It is served from the history in regular passes (etcd
//! `server/storage/mvcc/watchable_store.go`), or cancelled if that history has been compacted.
//!
//! Invariant: a watcher gets every change of its keys from its start revision on, once and in
//! order. The changes of one revision are never split, except into fragments.

use clustersim_base::digest::BuildStable;
use clustersim_base::planted::{Bug, Planted};
use clustersim_base::{Cause, Map, Order, Revision, SortedMap, SortedSet};
use clustersim_protocol::wire::Conn;
use clustersim_protocol::wire::etcd::{Answer, KeyRange, KeyValue, StoreKey, Watch, WatchEvent};
use indexmap::IndexMap;

use super::store::{KeyChange, Store};

/// Maximum number of lagging watchers that are served in one pass (`maxWatchersPerSync`).
const WATCHERS_PER_PASS: usize = 512;
/// Maximum number of revisions that a lagging watcher gets in one pass (`watcher_group.go`,
/// `watchBatchMaxRevs`).
const REVISIONS_PER_PASS: usize = 1000;
/// The size of an event in bytes, without keys and values.
const EVENT_OVERHEAD: usize = 64;

/// Identifies a watch: its connection, and the id of its request on that connection.
pub type WatcherId = (Conn, u64);

/// All watchers of a member. `notify` and `catch_up` produce events; the member sends them to the
/// clients as [`Notice`]s.
#[derive(Clone, Default)]
pub struct Watchers {
    /// Larger responses are split into fragments for watches that have requested this.
    max_bytes: usize,
    planted: Planted,
    watchers: SortedMap<WatcherId, Watcher>,
    /// Watchers of a single key, by that key.
    by_key: Map<StoreKey, SortedSet<WatcherId>>,
    /// Watchers of more than one key. There are few, so checking each is cheaper than an interval
    /// tree. Their order has no effect, because `flush` sorts the watchers.
    ranges: IndexMap<WatcherId, KeyRange, BuildStable>,
    lagging: SortedSet<WatcherId>,
    blocked: SortedSet<Conn>,
    /// Synced watchers with events that the next `flush` will send.
    dirty: Vec<WatcherId>,
}

#[derive(Clone)]
struct Watcher {
    watch: Watch,
    /// The first revision that has not been sent.
    next: Revision,
    pending: Vec<WatchEvent>,
    /// Whether anything was sent since the last periodic progress notification.
    notified: bool,
}

impl Watcher {
    fn wants(&self, change: &KeyChange<'_>) -> bool {
        let is_filtered = if change.is_deletion() { self.watch.no_delete } else { self.watch.no_put };
        change.revision() >= self.next && !is_filtered
    }

    fn take(&mut self, change: &KeyChange<'_>) {
        // Most responses have one event, and a growing vector would begin with room for four.
        if self.pending.capacity() == 0 {
            self.pending = Vec::with_capacity(1);
        }
        self.pending.push(if self.watch.previous_value { change.event() } else { change.event_without_previous() });
    }

    /// Moves the pending events into notices. Splits them into fragments if requested and necessary
    /// (etcd `server/etcdserver/api/v3rpc/watch.go`, `sendFragments`).
    fn push(&mut self, to: WatcherId, max_bytes: usize, notices: &mut Vec<Notice>) {
        self.notified = true;
        let mut events = std::mem::take(&mut self.pending);
        let Some(last) = events.last() else { return };
        // Only events without any other change are a heartbeat.
        let other = events.iter().rfind(|event| !event.kv.cause.is_heartbeat());
        let cause = other.unwrap_or(last).kv.cause;
        loop {
            let mut bytes = 0;
            let fit = events.iter().take_while(|event| {
                bytes += event_bytes(event);
                bytes <= max_bytes
            });
            // A single event is never split.
            let fit = if self.watch.fragment { fit.count().max(1) } else { events.len() };
            if fit >= events.len() {
                break;
            }
            let rest = events.split_off(fit);
            notices.push(Notice { to, answer: Answer::WatchFragment(std::mem::replace(&mut events, rest)), cause });
        }
        notices.push(Notice { to, answer: Answer::WatchEvents(events), cause });
    }
}

/// A response that has to be sent to a watcher.
#[derive(Clone)]
pub struct Notice {
    pub to: WatcherId,
    pub answer: Answer,
    pub cause: Cause,
}

impl Watchers {
    pub fn new(max_bytes: usize, planted: Planted) -> Watchers {
        Watchers { max_bytes, planted, ..Watchers::default() }
    }

    /// Adds a watch. The caller sends the confirmation. A watch that starts in the past is served
    /// in the next pass.
    pub fn add(&mut self, id: WatcherId, mut watch: Watch, now_at: Revision) {
        self.remove(id);
        if watch.start == Revision::ZERO {
            watch.start = now_at.next();
        }
        match &watch.keys {
            KeyRange::One(key) => {
                self.by_key.entry(key.clone()).or_default().insert(id);
            }
            keys => {
                self.ranges.insert(id, keys.clone());
            }
        }
        if watch.start <= now_at {
            self.lagging.insert(id);
        }
        self.watchers.insert(id, Watcher { next: watch.start, watch, pending: Vec::new(), notified: false });
    }

    /// Ends a watch. Returns `false` if it doesn't exist.
    pub fn remove(&mut self, id: WatcherId) -> bool {
        let Some(watcher) = self.watchers.remove(&id) else { return false };
        self.lagging.remove(&id);
        if let KeyRange::One(key) = &watcher.watch.keys {
            let ids = self.by_key.get_mut(key).expect("by_key lists every watcher of a single key");
            ids.remove(&id);
            if ids.is_empty() {
                self.by_key.remove(key);
            }
        } else {
            self.ranges.swap_remove(&id);
        }
        true
    }

    /// Ends all watches of a connection.
    pub fn remove_connection(&mut self, conn: Conn) {
        self.blocked.remove(&conn);
        let gone: Vec<WatcherId> = self.watchers.range((conn, 0)..=(conn, u64::MAX)).map(|(&id, _)| id).collect();
        for id in gone {
            self.remove(id);
        }
    }

    /// Ends all watches and returns their ids.
    pub fn remove_all(&mut self) -> Vec<WatcherId> {
        let gone: Vec<WatcherId> = self.watchers.keys().copied().collect();
        for &id in &gone {
            self.remove(id);
        }
        gone
    }

    pub fn is_empty(&self) -> bool {
        self.watchers.is_empty()
    }

    /// Sets whether a connection is blocked. Its watchers then start to lag, and catch up from the
    /// history when it is writable again.
    pub fn set_blocked(&mut self, conn: Conn, blocked: bool) {
        if blocked {
            self.blocked.insert(conn);
        } else {
            self.blocked.remove(&conn);
        }
    }

    /// The store was replaced by a newer one. All watchers have to catch up from the revision after
    /// `last_reported`.
    pub fn fall_behind(&mut self, last_reported: Revision) {
        for (&id, watcher) in &mut self.watchers {
            if self.lagging.insert(id) {
                watcher.next = watcher.next.max(last_reported.next());
            }
        }
    }

    /// Whether this watcher has received everything.
    pub fn is_synced(&self, id: WatcherId) -> bool {
        self.watchers.contains_key(&id) && !self.lagging.contains(&id)
    }

    /// Whether there is a lagging watcher that the next pass can serve.
    pub fn has_lagging(&self) -> bool {
        !self.lagging.is_empty() && self.lagging.iter().any(|(conn, _)| !self.blocked.contains(conn))
    }

    /// Whether `flush` has something to send.
    pub fn has_pending(&self) -> bool {
        !self.dirty.is_empty()
    }

    /// Queues a change of the newest revision for the synced watchers. `flush` sends it.
    pub fn notify(&mut self, change: &KeyChange<'_>) {
        let Watchers { watchers, by_key, ranges, lagging, blocked, dirty, planted, .. } = self;
        if change.is_deletion() && planted.has(Bug::DeletionNotWatched) {
            return;
        }
        let mut queue = |id: &WatcherId| {
            let watcher = watchers.get_mut(id).expect("the indexes list only existing watchers");
            if lagging.contains(id) || !watcher.wants(change) {
                return;
            }
            if blocked.contains(&id.0) {
                // The watcher has received everything before this revision.
                watcher.next = change.revision();
                watcher.pending.clear();
                lagging.insert(*id);
                return;
            }
            if watcher.pending.is_empty() {
                dirty.push(*id);
            }
            watcher.take(change);
        };
        let key = change.key();
        by_key.get(key).into_iter().flatten().for_each(&mut queue);
        ranges.iter().filter(|(_, keys)| keys.contains(key)).for_each(|(id, _)| queue(id));
    }

    /// Moves the events that `notify` has queued into one notice per watcher.
    pub fn flush(&mut self, notices: &mut Vec<Notice>) {
        self.dirty.order();
        for id in self.dirty.drain(..) {
            let Some(watcher) = self.watchers.get_mut(&id) else { continue };
            watcher.push(id, self.max_bytes, notices);
        }
    }

    /// Serves lagging watchers from the history, with limits on the number of watchers and of
    /// revisions per watcher.
    pub fn catch_up(&mut self, store: &Store, notices: &mut Vec<Notice>) {
        let served = self.lagging.iter().filter(|(conn, _)| !self.blocked.contains(conn));
        let served: Vec<WatcherId> = served.take(WATCHERS_PER_PASS).copied().collect();
        for id in served {
            let watcher = self.watchers.get_mut(&id).expect("every lagging watcher exists");
            if self.planted.has(Bug::WatchSkipsCompaction) {
                watcher.next = watcher.next.max(store.compacted().next());
            }
            if watcher.next <= store.compacted() {
                self.remove(id);
                let answer = Answer::WatchCanceled { compact_revision: store.compacted() };
                notices.push(Notice { to: id, answer, cause: Cause::NONE });
                continue;
            }
            let (mut last, mut revisions) = (Revision::ZERO, 0);
            let mut rest = None;
            let keys = watcher.watch.keys.clone();
            for change in store.changes_since(watcher.next).filter(|change| keys.contains(change.key())) {
                if !watcher.wants(&change) || (change.is_deletion() && self.planted.has(Bug::DeletionNotWatched)) {
                    continue;
                }
                if change.revision() > last {
                    (last, revisions) = (change.revision(), revisions + 1);
                    if revisions > REVISIONS_PER_PASS {
                        rest = Some(last);
                        break;
                    }
                }
                watcher.take(&change);
            }
            watcher.next = rest.unwrap_or(store.revision().next());
            watcher.push(id, self.max_bytes, notices);
            if rest.is_none() {
                self.lagging.remove(&id);
            }
        }
    }

    /// Creates progress notifications for the watchers that requested them and have received
    /// nothing since the last ones.
    pub fn progress(&mut self, notices: &mut Vec<Notice>) {
        for (&id, watcher) in &mut self.watchers {
            let notified = std::mem::replace(&mut watcher.notified, false);
            if watcher.watch.progress_notify && !notified && !self.lagging.contains(&id) {
                notices.push(Notice { to: id, answer: Answer::WatchProgress, cause: Cause::NONE });
            }
        }
    }
}

fn event_bytes(event: &WatchEvent) -> usize {
    let pair = |kv: &KeyValue| kv.key.len() + kv.value.size() as usize + EVENT_OVERHEAD;
    pair(&event.kv) + event.previous.as_ref().map_or(0, pair)
}
