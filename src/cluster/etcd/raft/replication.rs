//! Replication: appends and their responses, the commit index, heartbeats, snapshots for followers
//! that are too far behind, and the confirmation of reads.

use std::collections::VecDeque;
use std::sync::Arc;

use clustersim_base::planted::Bug;
use clustersim_base::{Cause, Index, Term};
use clustersim_protocol::wire::Member;
use clustersim_protocol::wire::etcd::Command;
use clustersim_protocol::wire::raft::{Body, ConfigurationChange, Entries, Entry, Rejection, Snapshot};

use super::log::Log;
use super::progress::{FollowerProgress, ReplicationFlow};
use super::{NoLeader, Raft, RaftRole};

/// Reads that wait until a quorum has confirmed that this member is still the leader (thesis,
/// section 6.4). Each read has a round number. A heartbeat carries the newest round and confirms
/// all reads up to it.
#[derive(Clone, Default)]
pub(super) struct Reads {
    round: u64,
    waiting: VecDeque<Read>,
    /// Reads that arrived before this leader committed an entry of its own term. Until then, it
    /// does not know the commit index.
    postponed: Vec<(Member, u64)>,
}

#[derive(Clone)]
struct Read {
    round: u64,
    from: Member,
    context: u64,
    index: Index,
    cause: Cause,
}

impl Reads {
    pub(super) fn clear(&mut self) {
        self.waiting.clear();
        self.postponed.clear();
    }
}

impl Raft {
    pub(super) fn propose_or_forward(&mut self, command: Arc<Command>) -> Result<(), NoLeader> {
        match self.leader {
            Some(leader) if leader == self.config.me && self.transfer.is_some() => return Err(NoLeader),
            Some(leader) if leader == self.config.me => self.append(Some(command), None),
            Some(leader) => self.send(leader, Body::Propose { command }),
            None => return Err(NoLeader),
        }
        Ok(())
    }

    /// Appends an entry as the leader. It is sent with the next `Ready`, together with all entries
    /// that arrive until then.
    pub(super) fn append(&mut self, command: Option<Arc<Command>>, change: Option<Arc<ConfigurationChange>>) {
        let index = self.log.last_index().next();
        self.log.append(Entry { term: self.term, index, command, change });
        self.append_due = true;
    }

    /// Sends a follower the entries that it lacks, as far as flow control allows. With
    /// `even_empty`, also sends an append without entries, to find out where the follower's log is.
    pub(super) fn replicate_to(&mut self, at: usize, mut even_empty: bool) {
        loop {
            let peer = &mut self.peers[at];
            if peer.is_paused(self.config.max_in_flight) {
                return;
            }
            let to = peer.member;
            let previous_index = peer.next.previous();
            let Some(previous_term) = self.log.term(previous_index) else { return self.request_snapshot(at) };
            let commit = self.log.committed();
            let entries = self.log.message(peer.next, self.config.max_message_bytes);
            if entries.is_empty() && peer.sent_commit >= commit && !even_empty {
                return;
            }
            let announced = std::mem::replace(&mut peer.sent_commit, commit);
            let last = Index(previous_index.0 + entries.len() as u64);
            if !entries.is_empty() && entries.iter().all(Entry::is_heartbeat) {
                peer.sent_heartbeats(last);
            } else {
                peer.sent(last, entries.len());
            }
            // An append that is sent in any case is not a heartbeat, whatever it carries.
            let is_heartbeat =
                !std::mem::take(&mut even_empty) && self.has_only_heartbeats(&entries, announced, commit);
            let cause = if is_heartbeat { Cause::HEARTBEAT } else { self.cause_of_append(&entries) };
            self.send_in(self.term, cause, to, Body::Append { previous_index, previous_term, entries, commit });
        }
    }

    /// Whether an append with these entries brings a follower nothing but heartbeats of nodes and
    /// their commit. `announced` is the commit index that the follower already knows.
    fn has_only_heartbeats(&self, entries: &[Entry], announced: Index, commit: Index) -> bool {
        entries.iter().all(Entry::is_heartbeat) && self.are_heartbeats(announced, commit)
    }

    /// Whether all entries after `from` up to `to` are heartbeats of nodes.
    fn are_heartbeats(&self, from: Index, to: Index) -> bool {
        (from.next().0..=to.0).all(|index| self.log.entry(Index(index)).is_some_and(Entry::is_heartbeat))
    }

    /// The cause of an append: that of its first command which is not a heartbeat of a node.
    fn cause_of_append(&self, entries: &[Entry]) -> Cause {
        let mut others = entries.iter().filter(|entry| !entry.is_heartbeat());
        let first = others.find_map(|entry| entry.command.as_ref());
        first.map_or(Cause::NONE, |command| command.cause).or(self.cause).without_heartbeat()
    }

    /// Requests a snapshot for a follower that needs entries which are no longer in the log. Skips
    /// followers that don't respond, because a snapshot is large (etcd-io/raft
    /// `maybeSendSnapshot`).
    #[cold]
    fn request_snapshot(&mut self, at: usize) {
        if self.peers[at].recently_active {
            self.peers[at].send_snapshot(self.log.committed());
            self.snapshots_wanted.push(self.peers[at].member);
        }
    }

    /// Sends a snapshot to a follower that was listed in [`super::Ready::snapshots_wanted`].
    pub fn send_snapshot(&mut self, to: Member, snapshot: Arc<Snapshot>) {
        if let Some(at) = self.peer(to).filter(|_| self.role == RaftRole::Leader) {
            self.peers[at].send_snapshot(snapshot.index);
            self.send(to, Body::InstallSnapshot { snapshot });
        }
    }

    pub(super) fn handle_append(
        &mut self,
        from: Member,
        previous_index: Index,
        previous_term: Term,
        entries: &Entries,
        commit: Index,
    ) {
        if previous_index < self.log.committed() {
            let index = self.log.committed();
            return self.send(from, Body::AppendResponse { index, rejected: None });
        }
        match self.log.try_append(previous_index, previous_term, entries, self.config.planted) {
            Ok(index) => {
                self.log.commit_to(commit.min(index));
                self.send(from, Body::AppendResponse { index, rejected: None });
            }
            Err(()) => {
                let (hint_index, hint_term) =
                    self.log.find_conflict(previous_index.min(self.log.last_index()), previous_term);
                let rejection =
                    Rejection { index: previous_index, hint_index, hint_term: hint_term.unwrap_or_default() };
                self.send(from, Body::AppendResponse { index: previous_index, rejected: Some(rejection) });
            }
        }
    }

    pub(super) fn handle_append_response(&mut self, from: Member, index: Index, rejected: Option<Rejection>) {
        let Some(at) = self.peer(from).filter(|_| self.role == RaftRole::Leader) else { return };
        // As in a follower, heartbeats of nodes have no influence on elections.
        self.peers[at].recently_active |= !self.cause.is_heartbeat();
        match rejected {
            Some(rejection) => {
                let mut next_probe = rejection.hint_index;
                if rejection.hint_term > Term(0) {
                    next_probe = self.log.find_conflict(rejection.hint_index, rejection.hint_term).0;
                }
                if self.peers[at].rejected(rejection, next_probe) {
                    self.replicate_to(at, true);
                }
            }
            None => {
                if self.peers[at].acknowledged(index) {
                    self.advance_commit();
                    self.transfer_if_complete(at);
                }
                // There may now be room for further appends. A new commit index is sent to all
                // followers with the next `Ready`.
                self.append_due = true;
            }
        }
    }

    /// Commits the entries that a quorum has, provided that the last one is of the current term
    /// (paper, section 5.4.2).
    pub(super) fn advance_commit(&mut self) {
        let candidate = self.quorum_index();
        let ours = self.log.term(candidate) == Some(self.term) || self.config.planted.has(Bug::OlderTermCommitted);
        if ours && self.log.commit_to(candidate) {
            self.append_due = true;
            if !self.reads.postponed.is_empty() {
                self.lead_postponed_reads();
            }
        }
    }

    #[cold]
    fn lead_postponed_reads(&mut self) {
        for (from, context) in std::mem::take(&mut self.reads.postponed) {
            self.lead_read(from, context);
        }
    }

    #[cold]
    pub(super) fn handle_snapshot(&mut self, from: Member, snapshot: Arc<Snapshot>) {
        if snapshot.index > self.log.committed() {
            if self.log.term(snapshot.index) == Some(snapshot.term) {
                // The log already contains all entries of the snapshot.
                self.log.commit_to(snapshot.index);
            } else {
                self.log = Log::after(snapshot.index, snapshot.term);
                self.delivered = snapshot.index;
                if !self.config.planted.has(Bug::SnapshotWithoutMembership) {
                    self.configuration.clone_from(&snapshot.configuration);
                    self.update_peers();
                }
                (self.snapshot, self.release) = (Some(snapshot.clone()), None);
                self.restore = Some(snapshot);
                self.rewrite = true;
            }
        }
        let index = self.log.committed();
        self.send(from, Body::AppendResponse { index, rejected: None });
    }

    /// Sends a heartbeat to every follower. Its commit index does not exceed what the follower is
    /// known to have.
    pub(super) fn broadcast_heartbeat(&mut self) {
        let read_context = self.reads.waiting.back().map_or(0, |read| read.round);
        for at in 0..self.peers.len() {
            let beyond = self.config.planted.has(Bug::CommitBeyondMatch);
            let commit = if beyond { self.log.committed() } else { self.peers[at].matched.min(self.log.committed()) };
            let (to, cause) = (self.peers[at].member, self.cause.without_heartbeat());
            self.send_in(self.term, cause, to, Body::Heartbeat { commit, read_context });
        }
    }

    pub(super) fn handle_heartbeat_response(&mut self, from: Member, read_context: u64) {
        let Some(at) = self.peer(from).filter(|_| self.role == RaftRole::Leader) else { return };
        let last = self.log.last_index();
        let peer = &mut self.peers[at];
        peer.recently_active = true;
        peer.answered_heartbeat(self.config.max_in_flight);
        let (matched, probes) = (peer.matched, matches!(peer.flow, ReplicationFlow::Probe { .. }));
        if probes || matched < last {
            // Heartbeats of nodes that the follower has not confirmed yet are no reason to ask it.
            self.replicate_to(at, probes || !self.are_heartbeats(matched, last));
        }
        if read_context > self.peers[at].read_round {
            self.peers[at].read_round = read_context;
            self.confirm_reads();
        }
    }

    /// Processes a read index request of a follower or of this leader itself.
    pub(super) fn lead_read(&mut self, from: Member, context: u64) {
        let index = self.log.committed();
        if self.log.term(index) != Some(self.term) {
            self.reads.postponed.push((from, context));
            return;
        }
        self.reads.round += 1;
        self.reads.waiting.push_back(Read { round: self.reads.round, from, context, index, cause: self.cause });
        let alone = self.is_quorum(|_| false, true);
        if alone || self.has_lease() || self.config.planted.has(Bug::ReadIndexWithoutQuorum) {
            while self.answer_read() {}
        } else {
            self.broadcast_heartbeat();
        }
    }

    /// Whether this leader can be sure that no other member leads. The other members don't vote
    /// within an election timeout after they have heard from this leader. The last successful
    /// quorum check covered the same length of time. All this assumes that the clocks run at the
    /// same speed.
    fn has_lease(&self) -> bool {
        let heard = |peer: &FollowerProgress| peer.recently_active && peer.matched > Index::ZERO;
        self.config.lease_reads && self.transfer.is_none() && self.is_quorum(heard, true)
    }

    fn confirm_reads(&mut self) {
        while let Some(read) = self.reads.waiting.front() {
            let round = read.round;
            if !self.is_quorum(|peer| peer.read_round >= round, true) {
                return;
            }
            self.answer_read();
        }
    }

    /// Answers the first waiting read. Returns `false` if there is none.
    fn answer_read(&mut self) -> bool {
        let Some(Read { from, context, index, cause, .. }) = self.reads.waiting.pop_front() else { return false };
        if from == self.config.me {
            self.confirmed_reads.push((context, index));
        } else {
            self.send_in(self.term, cause, from, Body::ReadIndexResponse { context, index });
        }
        true
    }

    /// For a planted bug: answers the reads in progress although this member no longer leads.
    pub(super) fn confirm_own_reads(&mut self) {
        while self.answer_read() {}
    }
}
