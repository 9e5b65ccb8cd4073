//! Writes that the engine counts instead of simulating them (`engine/run/heartbeats.rs`).

use std::sync::Arc;

use clustersim_base::{Cause, Index, Revision, Term, Time};
use clustersim_protocol::wire::Member;
use clustersim_protocol::wire::etcd::{Command, Mutation};

use super::EtcdMember;
use super::peers::PeerLink;
use crate::raft::RaftRole;
use crate::store::Rewrites;

/// How much a busy database may grow before it has applied an entry. Our choice.
const GROWTH_MAX: u64 = 64 << 20;

impl EtcdMember {
    /// The end of the log and the member's role, if the member has nothing to do, and these
    /// writes would not come near the quota.
    pub fn idle_at(&self, rewrites: Rewrites) -> Option<((Term, Index), RaftRole)> {
        let running = self.running.as_ref()?;
        let is_idle = running.raft.is_idle()
            && running.keeps_database
            && running.is_far_from_quota(rewrites.stored_bytes())
            && running.store.alarms().next().is_none()
            && running.proposals.deadline().min(running.reads.deadline()) == Time::NEVER
            && running.watchers.are_synced()
            && running.links.iter().all(PeerLink::is_writable);
        is_idle.then(|| ((running.raft.term(), running.applied), running.raft.role()))
    }

    /// The term and the leader, if the member would pass these writes on and apply them as usual.
    pub fn steady_under(&self, rewrites: Rewrites) -> Option<(Term, Member)> {
        let running = self.running.as_ref()?;
        let is_steady = !running.raft.is_transferring()
            && running.is_far_from_quota(rewrites.stored_bytes() + GROWTH_MAX)
            && running.store.alarms().next().is_none()
            && running.links.iter().all(PeerLink::is_writable);
        Some((running.raft.term(), running.raft.leader().filter(|_| is_steady)?))
    }

    /// Whether the member has applied an entry, and has not come near its quota.
    pub fn has_applied(&self, index: Index) -> bool {
        self.running.as_ref().is_some_and(|running| running.applied >= index && running.is_far_from_quota(0))
    }

    /// Lets a steady leader append entries that stand for heartbeats of nodes. They are replicated
    /// exactly as the heartbeats would be. Returns the last index. The deadline changes.
    pub fn append_rewrites(&mut self, now: Time, rewrites: Rewrites) -> Index {
        let running = self.running.as_mut().expect("a steady member has booted");
        let cause = Cause::HEARTBEAT;
        // No member has the number 0, so none answers a client.
        let command =
            |bytes| Arc::new(Command { origin: Member(0), number: 0, cause, mutation: Mutation::Counted { bytes } });
        let commands = std::iter::repeat_n(command(0), rewrites.count as usize - 1);
        for command in commands.chain([command(rewrites.stored_bytes())]) {
            running.raft.propose(now, cause, command).expect("a steady leader accepts proposals");
        }
        running.gather_heartbeats(now);
        running.raft.last_index()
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
        running.store.count_rewrites(rewrites.count, rewrites.stored_bytes())
    }
}
