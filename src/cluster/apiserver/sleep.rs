//! The part of a server in the routines that sleep (`engine/run/quiet/` of the simulator). The
//! watches of a sleeping client get their events, but no bookmarks.

use clustersim_base::{Cause, Duration, Map, Time};
use clustersim_protocol::wire::{Address, Outbox};

use super::ApiServer;
use super::server::Timer;
use super::watchers::WatcherId;

/// After this many turns without a write, the history is compacted up to the last write.
const IDLE_TURNS: u32 = 3;

#[derive(Clone, Default)]
pub(super) struct Sleepers {
    clients: Map<Address, Sleeper>,
    /// Whether the compaction stops while nothing is written.
    may_compaction_rest: bool,
    /// The turns of the compaction since the last write.
    idle_turns: u32,
    /// The turn that the compaction has left out first.
    compaction_stopped: Option<Time>,
}

#[derive(Clone, Default)]
struct Sleeper {
    /// Whether its watches also outlast their timeouts.
    keeps_watches: bool,
    /// The watches whose timeouts have passed.
    overdue: Vec<WatcherId>,
    /// The first bookmark that each watch has not got.
    bookmarks: Vec<(WatcherId, Time)>,
}

impl ApiServer {
    /// Sends no bookmarks to a client until [`ApiServer::wake_watches`]. With `keeps_watches`, its
    /// watches don't time out either.
    pub fn let_watches_sleep(&mut self, client: Address, keeps_watches: bool) {
        self.sleepers.clients.entry(client).or_default().keeps_watches = keeps_watches;
    }

    /// Goes on with the bookmarks and timeouts of a client. The deadline changes.
    pub fn wake_watches(&mut self, now: Time, client: Address, out: &mut Outbox) {
        let Some(Sleeper { overdue, bookmarks, .. }) = self.sleepers.clients.remove(&client) else { return };
        out.because(Cause::NONE);
        for id in overdue {
            let Some(watcher) = self.watchers.get_mut(id) else { continue };
            // A watch lasts for 5 to 10 min, and this one is somewhere in that time.
            let until = self.stream.instant(now, Duration::from_secs(450));
            watcher.until = until;
            self.arm(until, Timer::WatchEnds(id));
        }
        for (id, missed) in bookmarks {
            let Some(watcher) = self.watchers.get(id) else { continue };
            let (next, until) = (now.max(missed).next_tick(missed, self.config.bookmark_period), watcher.until);
            // With its bookmarks, the client could have resumed this watch.
            if self.cache(watcher.kind).ring.since(watcher.sent).is_err() {
                self.send_bookmark(id, out);
            }
            if next < until {
                self.arm(next, Timer::Bookmark(id));
            }
        }
    }

    /// Whether the compaction may stop while nothing is written. The deadline changes.
    pub fn let_compaction_rest(&mut self, now: Time, may_rest: bool) {
        self.sleepers.may_compaction_rest = may_rest;
        self.resume_compaction(now);
    }

    /// Something was written, which later turns must compact.
    pub(super) fn resume_compaction(&mut self, now: Time) {
        self.sleepers.idle_turns = 0;
        if let Some(missed) = self.sleepers.compaction_stopped.take() {
            self.arm(now.next_tick(missed, self.config.compaction_interval), Timer::Compaction);
        }
    }

    /// Keeps a timer for `at` until its routine wakes, if that sleeps.
    pub(super) fn holds_back(&mut self, at: Time, timer: Timer) -> bool {
        if let Timer::Bookmark(id) = timer
            && let Some(sleeper) = self.sleeper_of(id)
        {
            sleeper.bookmarks.push((id, at));
            return true;
        }
        if let Timer::WatchEnds(id) = timer
            && let Some(sleeper) = self.sleeper_of(id).filter(|sleeper| sleeper.keeps_watches)
        {
            sleeper.overdue.push(id);
            return true;
        }
        if timer == Timer::Compaction && self.sleepers.may_compaction_rest {
            self.sleepers.idle_turns += 1;
            self.sleepers.compaction_stopped = (self.sleepers.idle_turns > IDLE_TURNS).then_some(at);
            return self.sleepers.compaction_stopped.is_some();
        }
        false
    }

    fn sleeper_of(&mut self, watch: WatcherId) -> Option<&mut Sleeper> {
        let client = self.peers.get(&self.watchers.get(watch)?.conn)?;
        self.sleepers.clients.get_mut(client)
    }
}
