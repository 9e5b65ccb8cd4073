//! Writes that the engine counts instead of playing them (`engine/run/heartbeats.rs`).

use super::EtcdMember;
use super::peers::Link;
use crate::base::{Index, Revision, Term, Time};
use crate::etcd::raft::Role;
use crate::etcd::store::Rewrites;

impl EtcdMember {
    /// The end of the log and the member's role, if the member has nothing to do, and these
    /// writes would not come near the quota.
    pub fn idle_at(&self, rewrites: Rewrites) -> Option<((Term, Index), Role)> {
        let running = self.running.as_ref()?;
        let is_idle = running.raft.is_idle()
            && running.keeps_database
            && running.is_far_from_quota(rewrites.stored_bytes())
            && running.store.alarms().next().is_none()
            && running.proposals.deadline().min(running.reads.deadline()) == Time::NEVER
            && running.watchers.are_synced()
            && running.links.iter().all(Link::is_writable);
        is_idle.then(|| ((running.raft.term(), running.applied), running.raft.role()))
    }

    /// Whether no watcher needs the history of the store.
    pub fn has_served_watchers(&self) -> bool {
        self.running.as_ref().is_some_and(|running| running.keeps_database && running.watchers.are_synced())
    }

    /// From now on, the store keeps only the newest version of each key. The member can then
    /// neither begin a watch nor send a snapshot.
    pub fn forget_history(&mut self) {
        if let Some(running) = &mut self.running {
            running.forgets_history = true;
            running.store.forget_history();
        }
    }

    /// Accounts for heartbeats of nodes whose keys begin with `prefix`. Returns their last
    /// revision. All members must be idle, and all must count them.
    pub fn count_rewrites(&mut self, now: Time, prefix: &str, rewrites: Rewrites) -> Revision {
        let running = self.running.as_mut().expect("an idle member has booted");
        running.applied = running.raft.skip_entries(now, rewrites.count);
        running.applied_heartbeat = true;
        running.appended_to = running.applied;
        running.watchers.count_events(prefix);
        running.store.count_rewrites(rewrites)
    }
}
