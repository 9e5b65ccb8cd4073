//! Membership changes and leadership transfer.
//!
//! A change of the configuration is a log entry that takes effect when it is applied (as in
//! etcd-io/raft; in the paper it takes effect when it is appended). Only one change may be in
//! progress: the leader appends the next one only after it has applied the last one. The leader
//! leaves a joint configuration as soon as it has applied it.

use std::sync::Arc;

use clustersim_base::planted::Bug;
use clustersim_base::{Index, Order};
use clustersim_protocol::wire::Member;
use clustersim_protocol::wire::etcd::Command;
use clustersim_protocol::wire::raft::{Body, Configuration, ConfigurationChange};

use super::configuration::{self, VoteTally};
use super::progress::FollowerProgress;
use super::{NoLeader, Raft, RaftRole};

impl Raft {
    /// The current configuration, as of the last applied entry.
    pub fn configuration(&self) -> &Configuration {
        &self.configuration
    }

    /// Whether this member may stand for election. Learners and non-members may not. Neither may a
    /// member with a committed but unapplied membership change, because it does not know the
    /// current voters.
    pub(super) fn is_promotable(&self) -> bool {
        self.configuration.votes(self.config.me)
            && !self.log.range(self.delivered.next(), self.log.committed()).any(|entry| entry.change.is_some())
    }

    pub(super) fn is_quorum(&self, holds: impl Fn(&FollowerProgress) -> bool, own: bool) -> bool {
        configuration::is_quorum(&self.deciders(), self.config.planted, |member| {
            self.value_for(member, own, |peer| holds(peer), false)
        })
    }

    pub(super) fn tally_votes(&self) -> VoteTally {
        let own = self.own_vote.then_some(true);
        configuration::tally(&self.deciders(), self.config.planted, |member| {
            self.value_for(member, own, |peer| peer.vote, None)
        })
    }

    /// The highest entry that a quorum has. On this member, only durable entries count.
    pub(super) fn quorum_index(&self) -> Index {
        let own = self.log.stable();
        configuration::committed(&self.deciders(), self.config.planted, |member| {
            self.value_for(member, own, |peer| peer.matched, Index::ZERO)
        })
    }

    /// The configuration that decides. It differs from the current one only for a planted bug.
    fn deciders(&self) -> std::borrow::Cow<'_, Configuration> {
        if self.config.planted.has(Bug::LearnerCounted) {
            let mut wrong = self.configuration.clone();
            wrong.voters.append(&mut wrong.learners);
            wrong.voters.order();
            return std::borrow::Cow::Owned(wrong);
        }
        std::borrow::Cow::Borrowed(&self.configuration)
    }

    fn value_for<T>(&self, member: Member, own: T, known: impl Fn(&FollowerProgress) -> T, unknown: T) -> T {
        if member == self.config.me {
            return own;
        }
        self.peer(member).map_or(unknown, |at| known(&self.peers[at]))
    }

    /// Updates the list of peers after a change of the configuration. The state of remaining
    /// members is kept.
    pub(super) fn update_peers(&mut self) {
        self.is_voter = self.configuration.votes(self.config.me);
        let last = self.log.last_index();
        let mut before = std::mem::take(&mut self.peers);
        for member in self.configuration.members() {
            if member == self.config.me {
                continue;
            }
            let known = before.iter().position(|peer| peer.member == member).map(|at| before.swap_remove(at));
            self.peers.push(known.unwrap_or_else(|| {
                let mut peer = FollowerProgress::new(member);
                peer.reset(last);
                // Count a new member as active until the next check. Otherwise the larger quorum
                // could depose the leader that added it.
                peer.recently_active = true;
                peer
            }));
        }
    }

    /// Proposes a membership change; `command` identifies the request. If the change is not
    /// possible now, the leader appends the command without it.
    pub fn propose_change(
        &mut self,
        now: clustersim_base::Time,
        cause: clustersim_base::Cause,
        change: Arc<ConfigurationChange>,
        command: Arc<Command>,
    ) -> Result<(), NoLeader> {
        self.begin(now, cause);
        self.change_or_forward(change, command)
    }

    pub(super) fn change_or_forward(
        &mut self,
        change: Arc<ConfigurationChange>,
        command: Arc<Command>,
    ) -> Result<(), NoLeader> {
        match self.leader {
            Some(leader) if leader == self.config.me && self.transfer.is_some() => return Err(NoLeader),
            Some(leader) if leader == self.config.me => {
                let pending = self.pending_change > self.delivered;
                let possible = configuration::changed(&self.configuration, &change, self.config.planted).is_ok();
                let change = (!pending && possible).then_some(change);
                if change.is_some() {
                    self.pending_change = self.log.last_index().next();
                }
                self.append(Some(command), change);
            }
            Some(leader) => self.send(leader, Body::ProposeChange { change, command }),
            None => return Err(NoLeader),
        }
        Ok(())
    }

    /// Applies the membership change of an entry. All members arrive at the same configuration.
    pub fn apply_change(&mut self, change: &ConfigurationChange) -> &Configuration {
        match configuration::changed(&self.configuration, change, self.config.planted) {
            Ok(next) => self.configuration = next,
            // Leaders of different terms may have appended changes that conflict. All members then
            // ignore the second one.
            Err(_) => return &self.configuration,
        }
        self.update_peers();
        let me = self.config.me;
        if self.role == RaftRole::Leader {
            if self.transfer.is_some_and(|(to, _)| !self.configuration.votes(to)) {
                self.transfer = None;
            }
            if !self.configuration.votes(me) {
                self.become_follower(self.term, None, Vec::new());
                return &self.configuration;
            }
            // A smaller quorum may already have entries that the larger one lacked. New members
            // need the log.
            self.advance_commit();
            self.append_due = true;
        } else if self.role != RaftRole::Follower && !self.configuration.votes(me) {
            self.become_follower(self.term, None, Vec::new());
        }
        &self.configuration
    }

    /// Leaves a joint configuration that has been applied. The current leader does this, even if
    /// another leader entered it.
    pub(super) fn leave_joint(&mut self) {
        if self.role == RaftRole::Leader && self.configuration.is_joint() && self.pending_change <= self.delivered {
            self.pending_change = self.log.last_index().next();
            self.append(None, Some(Arc::new(ConfigurationChange::default())));
        }
    }

    /// The last entry at which a member's log is known to match. `None` if this member is not the
    /// leader.
    pub fn matched(&self, member: Member) -> Option<Index> {
        let at = self.peer(member).filter(|_| self.role == RaftRole::Leader)?;
        Some(self.peers[at].matched)
    }

    /// Transfers the leadership to a voter. When the voter's log is complete, this leader asks it
    /// to start an election at once. Until then, but at most for an election timeout, proposals are
    /// rejected (thesis, section 3.10). Returns `false` if this member is not the leader or `to` is
    /// not a voter.
    pub fn transfer_lead(&mut self, now: clustersim_base::Time, cause: clustersim_base::Cause, to: Member) -> bool {
        self.begin(now, cause);
        if self.role != RaftRole::Leader || !self.configuration.voters.contains(&to) {
            return false;
        }
        if to == self.config.me {
            return true;
        }
        let Some(at) = self.peer(to) else { return false };
        if self.transfer.is_none_or(|(already, _)| already != to) {
            self.transfer = Some((to, self.ticks.count(now)));
            self.election_since = self.ticks.count(now);
            if self.peers[at].matched == self.log.last_index() {
                self.send(to, Body::TimeoutNow);
            } else {
                self.replicate_to(at, true);
            }
        }
        true
    }

    /// Completes the leadership transfer if this follower is its target and its log is now
    /// complete.
    pub(super) fn transfer_if_complete(&mut self, at: usize) {
        let peer = &self.peers[at];
        if self.transfer.is_some_and(|(to, _)| to == peer.member) && peer.matched == self.log.last_index() {
            self.send(peer.member, Body::TimeoutNow);
        }
    }
}
