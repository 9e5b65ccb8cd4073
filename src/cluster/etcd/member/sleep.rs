//! The part of a member in the routines that sleep (`engine/run/quiet/` of the simulator).

use std::sync::Arc;

use clustersim_base::{Cause, Time};
use clustersim_protocol::wire::Member;
use clustersim_protocol::wire::etcd::{Command, Mutation};

use super::EtcdMember;
use crate::store::Rewrites;

impl EtcdMember {
    /// Whether the member would accept writes of this size, and has no alarm.
    pub fn has_room_for(&self, bytes: u64) -> bool {
        self.running.as_ref().is_some_and(|it| it.is_far_from_quota(bytes) && it.store.alarms().next().is_none())
    }

    /// Stops Raft's ticks, and the progress notifications that repeat a revision. Reads and writes
    /// go on. All running members must sleep together, and follow one leader.
    pub fn sleep(&mut self) {
        if let Some(running) = &mut self.running {
            running.raft.sleep();
        }
    }

    /// Goes on as if the last tick had brought a heartbeat.
    pub fn wake_up(&mut self, now: Time) {
        if let Some(running) = &mut self.running {
            running.raft.wake_up(now);
            running.heard.0 = now;
            running.next_progress = running.next_progress.max(now.next_tick(running.booted, super::WATCH_PROGRESS));
        }
    }

    /// Lets the leader append entries that stand for skipped heartbeats. The deadline changes.
    /// Returns false if it takes no proposals.
    pub fn append_rewrites(&mut self, now: Time, rewrites: Rewrites) -> bool {
        let Some(running) = &mut self.running else { return false };
        let cause = Cause::HEARTBEAT;
        // No member has the number 0, so none answers a client.
        let command =
            |bytes| Arc::new(Command { origin: Member(0), number: 0, cause, mutation: Mutation::Counted { bytes } });
        let commands = std::iter::repeat_n(command(0), rewrites.count as usize - 1);
        for command in commands.chain([command(rewrites.bytes)]) {
            if running.raft.propose(now, cause, command).is_err() {
                return false;
            }
        }
        running.gather_heartbeats(now);
        true
    }
}
