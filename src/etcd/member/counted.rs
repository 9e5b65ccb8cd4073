//! Writes that the engine counts instead of playing them (`engine/run/renewals.rs`).

use super::EtcdMember;
use super::peers::Link;
use crate::base::{Index, Revision, Term, Time};
use crate::etcd::raft::Role;
use crate::wire::etcd::StoreKey;

impl EtcdMember {
    /// The end of the log and the member's role, if the member has nothing to do, and one more
    /// write would neither truncate the log nor come near the quota.
    pub fn idle_at(&self) -> Option<((Term, Index), Role)> {
        let running = self.running.as_ref()?;
        let is_idle = running.raft.is_idle()
            && running.keeps_database
            && running.applied.next().0 < running.released.0 + running.config.snapshot_count
            && running.is_far_from_quota()
            && running.store.alarms().next().is_none()
            && running.proposals.deadline().min(running.reads.deadline()) == Time::NEVER
            && running.watchers.are_synced()
            && running.links.iter().all(Link::is_writable);
        is_idle.then(|| ((running.raft.term(), running.applied), running.raft.role()))
    }

    /// Accounts for a put that replaces a value of `size` bytes by one of the same size. Returns
    /// its revision. All members must be idle, and all must count the put.
    pub fn count_rewrite(&mut self, now: Time, key: &StoreKey, size: u32) -> Revision {
        let running = self.running.as_mut().expect("an idle member has booted");
        running.applied = running.raft.skip_entry(now);
        running.appended_to = running.applied;
        running.watchers.count_event(key);
        running.store.count_rewrite(key, size)
    }
}
