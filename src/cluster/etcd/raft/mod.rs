//! The Raft consensus algorithm (Ongaro and Ousterhout, "In search of an understandable consensus
//! algorithm", 2014), as etcd implements it.
//!
//! The module does no I/O. It knows members and opaque entries, and touches neither disk nor
//! network. Time is an argument.
//!
//! # Usage
//!
//! The owner calls [`Raft::tick`] when [`Raft::deadline`] is reached, [`Raft::step`] for each
//! message from another member, and [`Raft::propose`] and [`Raft::read_index`] for requests. After
//! these calls, [`Raft::ready`] returns everything that is to be done: messages to send, state to
//! persist, and committed entries to apply. When the persisted state is durable, the owner calls
//! [`Raft::synced`].
//!
//! As in etcd's own loop (`server/etcdserver/raft.go`), there is only one [`Ready`] at a time.
//! Until its write is durable, there is no further one, and no ticks are counted. A leader whose
//! disk stalls therefore sends no heartbeats and loses its leadership.
//!
//! # When messages are sent
//!
//! A leader sends appends while its own write is still in progress. Votes, acknowledgements and all
//! other messages of followers and candidates wait until the write is durable. A leader counts
//! itself as having an entry, and a candidate counts its own vote, only when the write is durable.
//! Committed entries are returned only when they are durable on this member, too.
//!
//! # Features
//!
//! Pre-vote (Raft thesis, section 9.6), quorum checks and leases on votes (sections 6.2 and 4.2.3),
//! linearizable reads by read index or by lease (section 6.4), learners, membership changes by
//! joint consensus (section 4.3), and leadership transfer (section 3.10).
//!
//! # Invariants
//!
//! A term has at most one leader. Logs are equal up to any entry that they have in common.
//! Committed entries are never lost. Tests check all three under random faults.

pub mod configuration;
mod election;
mod log;
mod membership;
mod progress;
mod replication;
mod ticks;

use std::sync::Arc;

use clustersim_base::planted::{Bug, Planted};
use clustersim_base::{Cause, Duration, Index, Stream, Term, Time};
use clustersim_protocol::wire::Member;
use clustersim_protocol::wire::actor::DiskRecord;
use clustersim_protocol::wire::etcd::Command;
use clustersim_protocol::wire::raft::{Body, Configuration, Entries, Entry, HardState, Message, Release, Snapshot};
use log::Log;
use progress::FollowerProgress;
use replication::Reads;
use ticks::Ticks;

/// The settings of a Raft member.
#[derive(Clone, Debug)]
pub struct Config {
    pub me: Member,
    /// The initial voters of the group. A process that joins later is not in this list.
    pub members: Vec<Member>,
    /// The period of ticks and of heartbeats.
    pub tick: Duration,
    /// The election timeout in ticks. Each member multiplies it by a random factor from 1 to 2.
    pub election_ticks: u64,
    /// Maximum number of unacknowledged appends to one follower.
    pub max_in_flight: usize,
    /// Maximum size of the entries in one append, in bytes.
    pub max_message_bytes: usize,
    /// Confirm reads by the lease from the last quorum check instead of a round of heartbeats
    /// (thesis, section 6.4.1). This is safe only if all clocks run at the same speed, so etcd does
    /// not use it.
    pub lease_reads: bool,
    pub planted: Planted,
}

/// The role of a member.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RaftRole {
    Follower,
    /// Asks the other members whether it could win an election, without starting a new term.
    PreCandidate,
    Candidate,
    Leader,
}

/// Everything that the owner has to do now. [`Raft::ready`] fills it. Reuse the same value to save
/// allocations.
#[derive(Clone, Default)]
pub struct Ready {
    /// Reset the state machine to this snapshot before applying `committed`.
    pub restore: Option<Arc<Snapshot>>,
    /// Changes of role, in order.
    pub changes: Vec<RoleChange>,
    /// Messages to send at once, each with the cause of the input that led to it.
    pub messages: Vec<(Cause, Message)>,
    /// State to write and make durable. Call [`Raft::synced`] afterwards.
    pub persist: Option<Persist>,
    /// Entries to apply, in order.
    pub committed: Vec<Entries>,
    /// Confirmed reads as (context, index). A read may be served once this index is applied.
    pub reads: Vec<(u64, Index)>,
    /// Members that need entries which are no longer in the log. Answer with
    /// [`Raft::send_snapshot`].
    pub snapshots_wanted: Vec<Member>,
}

/// State that has to become durable.
#[derive(Clone)]
pub struct Persist {
    /// Replaces everything written before. `entries` then contains all entries after the snapshot.
    pub snapshot: Option<Arc<Snapshot>>,
    /// Entries up to this one may be deleted, because the state machine's own file has them.
    pub release: Option<Release>,
    pub hard_state: Option<HardState>,
    pub entries: Entries,
    /// Whether there is nothing to write but entries with heartbeats of nodes.
    pub is_heartbeat: bool,
}

/// A change of a member's role.
#[derive(Clone, Debug)]
pub struct RoleChange {
    pub from: RaftRole,
    pub to: RaftRole,
    /// The term of the new role. For a pre-candidate, this is the term that it would like to start.
    pub term: Term,
    pub cause: Cause,
    /// The previous leader, as far as this member knows.
    pub leader_before: Option<Member>,
    /// If a leader steps down because it does not hear from a quorum: the members that it did not
    /// hear from.
    pub silent: Vec<Member>,
}

/// The error of a proposal or read that cannot be processed: there is no leader, or it is about to
/// transfer its leadership.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct NoLeader;

/// The state that the state machine has kept in its own file, for a restart.
#[derive(Clone, Debug)]
pub struct AppliedState {
    pub index: Index,
    pub term: Term,
    pub configuration: Configuration,
}

/// A member of a Raft group. See the [module documentation](self) for the order of calls.
#[derive(Clone)]
pub struct Raft {
    config: Config,
    configuration: Configuration,
    role: RaftRole,
    term: Term,
    vote: Option<Member>,
    leader: Option<Member>,
    log: Log,
    /// The latest snapshot. On disk, it precedes the log.
    snapshot: Option<Arc<Snapshot>>,
    /// The other members, including learners, sorted.
    peers: Vec<FollowerProgress>,
    /// Whether this member is a voter in the configuration.
    is_voter: bool,
    /// Whether this member's own vote counts in the current (pre-)election. A real vote counts only
    /// when it is durable.
    own_vote: bool,
    reads: Reads,
    /// The last entry that may change the configuration. No other change is appended until this one
    /// is applied.
    pending_change: Index,
    /// The member to which the leadership is being transferred, and the tick at which the transfer
    /// began.
    transfer: Option<(Member, u64)>,

    stream: Stream,
    ticks: Ticks,
    /// Tick counts: when the election timer was last reset, the randomised timeout, and the last
    /// tick that a leader processed.
    election_since: u64,
    election_timeout: u64,
    last_tick: u64,
    /// See [`Raft::sleep`].
    is_asleep: bool,
    now: Time,
    /// The cause of the current input.
    cause: Cause,

    /// The term and vote that were last returned for writing.
    durable: (Term, Option<Member>),
    /// Whether a write is in progress.
    persisting: bool,
    /// Whether the snapshot and the log after it have to be written again.
    rewrite: bool,
    /// A truncation that has to be written.
    release: Option<Release>,
    /// The last committed entry that was returned for applying.
    delivered: Index,
    /// Whether there may be entries or a new commit index to send to followers.
    append_due: bool,
    /// Messages since the last [`Ready`].
    messages: Vec<(Cause, Message)>,
    /// Messages that wait for the current write. They come first in the next [`Ready`].
    delayed_messages: Vec<(Cause, Message)>,
    changes: Vec<RoleChange>,
    confirmed_reads: Vec<(u64, Index)>,
    snapshots_wanted: Vec<Member>,
    restore: Option<Arc<Snapshot>>,
}

impl Raft {
    /// Starts a member from the records that survived on its disk. The first [`Ready`] restores and
    /// applies everything that is known to be committed.
    ///
    /// `applied` is set if the state machine has kept its own state up to that entry. Otherwise the
    /// log must still contain all entries that were released.
    pub fn new(config: Config, disk: &[DiskRecord], applied: Option<AppliedState>, now: Time, stream: Stream) -> Raft {
        let mut log = Log::default();
        let mut hard_state = HardState::default();
        let mut snapshot: Option<Arc<Snapshot>> = None;
        let mut configuration = Configuration::of(config.members.iter().copied());
        for record in disk {
            match record {
                DiskRecord::HardState(state) => hard_state = *state,
                DiskRecord::Entries(entries) => log::replay(&mut log, entries),
                DiskRecord::Snapshot(newer) => {
                    // The entries after the snapshot are written again behind it. Until that is
                    // durable, the old records are still there.
                    log.begin_after(newer.index, newer.term);
                    snapshot = Some(newer.clone());
                }
                DiskRecord::Release(release) if applied.is_some() => log.begin_after(release.index, release.term),
                DiskRecord::Release(_) => {}
            }
        }
        if let Some(snapshot) = &snapshot {
            configuration.clone_from(&snapshot.configuration);
        }
        let mut delivered = log.offset();
        if let Some(applied) = applied {
            // Applied entries were committed, even if the log no longer has them.
            if log.term(applied.index) == Some(applied.term) {
                log.commit_to(applied.index);
            } else if applied.index > log.offset() {
                log.begin_after(applied.index, applied.term);
            }
            (delivered, configuration) = (applied.index, applied.configuration);
            snapshot = None;
        }
        log.commit_to(hard_state.commit.min(log.last_index()));
        let term = hard_state.term.max(log.last_term());
        let vote = if term == hard_state.term { hard_state.vote } else { None };
        let mut raft = Raft {
            role: RaftRole::Follower,
            term,
            vote,
            leader: None,
            delivered,
            log,
            restore: snapshot.clone(),
            snapshot,
            peers: Vec::new(),
            is_voter: false,
            own_vote: false,
            reads: Reads::default(),
            pending_change: Index::ZERO,
            transfer: None,
            stream,
            ticks: Ticks::new(now, config.tick),
            election_since: 0,
            election_timeout: 0,
            last_tick: 0,
            is_asleep: false,
            now,
            cause: Cause::NONE,
            durable: (term, vote),
            persisting: false,
            rewrite: false,
            release: None,
            append_due: false,
            messages: Vec::new(),
            delayed_messages: Vec::new(),
            changes: Vec::new(),
            confirmed_reads: Vec::new(),
            snapshots_wanted: Vec::new(),
            configuration,
            config,
        };
        raft.update_peers();
        raft.draw_election_timeout();
        raft
    }

    pub fn me(&self) -> Member {
        self.config.me
    }

    pub fn role(&self) -> RaftRole {
        self.role
    }

    pub fn term(&self) -> Term {
        self.term
    }

    /// The leader of the current term, as far as this member knows.
    pub fn leader(&self) -> Option<Member> {
        self.leader
    }

    pub fn commit(&self) -> Index {
        self.log.committed()
    }

    pub fn last_index(&self) -> Index {
        self.log.last_index()
    }

    pub fn last_term(&self) -> Term {
        self.log.last_term()
    }

    /// Whether the leadership is being transferred. Proposals are rejected during this time.
    pub fn is_transferring(&self) -> bool {
        self.transfer.is_some()
    }

    /// The member for which this member has voted in the current term.
    pub fn vote(&self) -> Option<Member> {
        self.vote
    }

    /// The term of an entry; `None` if the entry is not in the log.
    pub fn entry_term(&self, index: Index) -> Option<Term> {
        self.log.term(index)
    }

    /// Returns `None` if the entry is not in the log.
    pub fn entry(&self, index: Index) -> Option<&Entry> {
        self.log.entry(index)
    }

    /// The index of the last entry that has been removed from the front of the log.
    pub fn log_offset(&self) -> Index {
        self.log.offset()
    }

    /// Stops the ticks: a leader sends no heartbeats, and a follower waits for none.
    pub fn sleep(&mut self) {
        self.is_asleep = true;
    }

    pub fn is_asleep(&self) -> bool {
        self.is_asleep
    }

    /// Goes on as if the last tick had brought a heartbeat and its answers.
    pub fn wake_up(&mut self, now: Time) {
        self.begin(now, Cause::NONE);
        self.is_asleep = false;
        self.last_tick = self.ticks.count(now);
        self.election_since = self.last_tick;
    }

    /// The last entry that is durable on this member.
    pub fn stable(&self) -> Index {
        self.log.stable()
    }

    /// When [`Raft::tick`] has to be called next.
    #[inline]
    pub fn deadline(&self) -> Time {
        match self.role {
            _ if self.is_asleep => Time::NEVER,
            RaftRole::Leader => self.ticks.time_of(self.last_tick + 1),
            _ if !self.is_voter => Time::NEVER,
            _ => self.ticks.time_of(self.election_since + self.election_timeout),
        }
    }

    /// Processes the passage of time: heartbeats, quorum checks and elections. Early calls are
    /// harmless.
    pub fn tick(&mut self, now: Time) {
        self.begin(now, Cause::NONE);
        self.process_ticks();
    }

    /// Processes a message from another member.
    pub fn step(&mut self, now: Time, cause: Cause, message: Message) {
        self.begin(now, cause);
        // Proposals and read requests don't depend on the term.
        match message.body {
            Body::Propose { command } => drop(self.propose_or_forward(command)),
            Body::ProposeChange { change, command } => drop(self.change_or_forward(change, command)),
            Body::ReadIndex { context } if self.role == RaftRole::Leader => self.lead_read(message.from, context),
            Body::ReadIndex { .. } => {}
            _ if message.term > self.term && !self.follow_newer_term(&message) => {}
            _ if message.term < self.term => self.answer_older_term(&message),
            _ => self.step_body(message),
        }
    }

    /// Appends a command to the leader's log, or forwards it to the leader.
    pub fn propose(&mut self, now: Time, cause: Cause, command: Arc<Command>) -> Result<(), NoLeader> {
        self.begin(now, cause);
        self.propose_or_forward(command)
    }

    /// Requests the index at which a linearizable read may be served. It is returned in
    /// [`Ready::reads`], unless a message is lost.
    pub fn read_index(&mut self, now: Time, cause: Cause, context: u64) -> Result<(), NoLeader> {
        self.begin(now, cause);
        match self.leader {
            Some(leader) if leader == self.config.me => self.lead_read(leader, context),
            Some(leader) => self.send(leader, Body::ReadIndex { context }),
            None => return Err(NoLeader),
        }
        Ok(())
    }

    /// The state in the last [`Persist`] is durable.
    pub fn synced(&mut self, now: Time, cause: Cause) {
        assert!(self.persisting, "synced was called although no write is in progress");
        (self.now, self.cause, self.persisting) = (now, cause, false);
        self.ticks.resume(now);
        self.log.written_is_stable();
        match self.role {
            RaftRole::Candidate if self.durable == (self.term, Some(self.config.me)) => {
                self.own_vote = true;
                self.tally();
            }
            RaftRole::Leader => self.advance_commit(),
            _ => {}
        }
        // Process the tick that came during the write.
        if self.deadline() <= now {
            self.process_ticks();
        }
    }

    /// Reports that messages to this member have been lost.
    pub fn report_unreachable(&mut self, member: Member) {
        if self.role == RaftRole::Leader
            && let Some(at) = self.peer(member)
        {
            self.peers[at].unreachable();
        }
    }

    /// The state machine's own file holds everything up to `index`, which must have been applied.
    /// The entries up to there are no longer needed on disk. The last `kept` of them stay in memory
    /// for slow followers.
    pub fn release(&mut self, index: Index, kept: u64) {
        assert!(index <= self.delivered, "cannot release entry {index}, which has not been applied");
        let Some(term) = self.log.term(index) else { return };
        self.log.compact(Index(index.0.saturating_sub(kept)));
        self.release = Some(Release { index, term });
    }

    /// Stores a snapshot of the applied state. The log up to it is no longer needed.
    pub fn compact(&mut self, snapshot: Arc<Snapshot>) {
        assert!(
            snapshot.index <= self.delivered,
            "cannot use a snapshot at {}, which has not been applied",
            snapshot.index
        );
        if snapshot.index > self.log.offset() {
            self.log.compact(snapshot.index);
            self.snapshot = Some(snapshot);
            self.rewrite = true;
        }
    }

    /// Returns `false` if [`Raft::ready`] surely would.
    #[inline]
    pub fn may_be_ready(&self) -> bool {
        !self.persisting
            && (self.append_due
                || !(self.messages.is_empty() && self.delayed_messages.is_empty())
                || self.log.committed().min(self.log.stable()) > self.delivered
                || self.must_persist()
                || self.has_rare_news()
                || self.configuration.is_joint())
    }

    /// Whether there is anything for a [`Ready`] but messages and entries.
    fn has_rare_news(&self) -> bool {
        self.restore.is_some()
            || !(self.changes.is_empty() && self.confirmed_reads.is_empty() && self.snapshots_wanted.is_empty())
    }

    fn must_persist(&self) -> bool {
        (self.term, self.vote) != self.durable || self.rewrite || self.log.has_unwritten() || self.release.is_some()
    }

    /// Fills `ready` with everything that is to be done. Returns `false` if there is nothing to do
    /// now.
    pub fn ready(&mut self, ready: &mut Ready) -> bool {
        if self.persisting {
            return false;
        }
        // By now, the entries of the previous `Ready` have been applied.
        self.leave_joint();
        if std::mem::take(&mut self.append_due) && self.role == RaftRole::Leader {
            let (next, commit) = (self.log.last_index().next(), self.log.committed());
            for at in 0..self.peers.len() {
                if self.peers[at].next != next || self.peers[at].sent_commit < commit {
                    self.replicate_to(at, false);
                }
            }
        }
        hand_over(&mut self.delayed_messages, &mut ready.messages);
        ready.restore = self.restore.take();
        hand_over(&mut self.changes, &mut ready.changes);
        hand_over(&mut self.confirmed_reads, &mut ready.reads);
        hand_over(&mut self.snapshots_wanted, &mut ready.snapshots_wanted);
        ready.committed.clear();
        let to = self.log.committed().min(self.log.stable());
        if to > self.delivered {
            self.log.runs(self.delivered.next(), to, &mut ready.committed);
            self.delivered = to;
        }
        ready.persist = self.must_persist().then(|| self.take_persist());
        match (&ready.persist, self.role) {
            _ if self.messages.is_empty() => {}
            (None, _) if ready.messages.is_empty() => std::mem::swap(&mut ready.messages, &mut self.messages),
            (None, _) => ready.messages.append(&mut self.messages),
            (Some(_), _) if self.config.planted.has(Bug::AcknowledgedBeforeFsync) => {
                ready.messages.append(&mut self.messages)
            }
            (Some(_), RaftRole::Leader) => {
                let waits = |body: &Body| {
                    matches!(
                        body,
                        Body::AppendResponse { .. } | Body::VoteResponse { .. } | Body::PreVoteResponse { .. }
                    )
                };
                for message in self.messages.drain(..) {
                    if waits(&message.1.body) {
                        self.delayed_messages.push(message)
                    } else {
                        ready.messages.push(message)
                    }
                }
            }
            (Some(_), _) => self.delayed_messages.append(&mut self.messages),
        }
        ready.restore.is_some()
            || ready.persist.is_some()
            || !(ready.messages.is_empty()
                && ready.committed.is_empty()
                && ready.changes.is_empty()
                && ready.reads.is_empty())
            || !ready.snapshots_wanted.is_empty()
    }

    /// A new commit index alone is not written at once but with the next write. Until then, a
    /// restarted member learns it from the leader.
    fn take_persist(&mut self) -> Persist {
        let voted = (self.term, self.vote) != self.durable;
        let snapshot = if std::mem::take(&mut self.rewrite) { self.snapshot.clone() } else { None };
        let mut entries = self.log.take_unwritten();
        if snapshot.is_some() {
            entries = self.log.range(self.log.offset().next(), self.log.last_index()).cloned().collect();
        }
        self.durable = (self.term, self.vote);
        self.persisting = true;
        self.ticks.pause(self.now);
        let mut hard_state = HardState { term: self.term, vote: self.vote, commit: self.log.committed() };
        if self.config.planted.has(Bug::VoteNotPersisted) {
            (hard_state.term, hard_state.vote) = (self.log.last_term(), None);
        }
        let release = self.release.take();
        let is_heartbeat = !voted
            && snapshot.is_none()
            && release.is_none()
            && !entries.is_empty()
            && entries.iter().all(Entry::is_heartbeat);
        Persist { snapshot, release, hard_state: Some(hard_state), entries, is_heartbeat }
    }

    #[inline]
    fn begin(&mut self, now: Time, cause: Cause) {
        (self.now, self.cause) = (now, cause);
        self.ticks.observe(now, self.deadline());
    }

    fn process_ticks(&mut self) {
        if self.is_asleep {
            return;
        }
        let count = self.ticks.count(self.now);
        if self.role == RaftRole::Leader {
            if count > self.last_tick {
                self.last_tick = count;
                if self.transfer.is_some_and(|(_, since)| count >= since + self.config.election_ticks) {
                    self.transfer = None;
                }
                self.check_quorum(count);
                if self.role == RaftRole::Leader {
                    self.broadcast_heartbeat();
                }
            }
        } else if count >= self.election_since + self.election_timeout {
            self.election_since = count;
            if self.is_promotable() {
                self.campaign();
            }
        }
    }

    fn step_body(&mut self, message: Message) {
        let Message { from, term, body, .. } = message;
        match body {
            Body::PreVote { last_index, last_term } => self.answer_vote(from, term, last_index, last_term, true),
            Body::Vote { last_index, last_term, .. } => self.answer_vote(from, term, last_index, last_term, false),
            Body::PreVoteResponse { granted } => self.count_vote(from, granted, RaftRole::PreCandidate),
            Body::VoteResponse { granted } => self.count_vote(from, granted, RaftRole::Candidate),
            Body::Append { previous_index, previous_term, entries, commit } => {
                // The leader's own heartbeats show that it is alive. Those of nodes don't count, so
                // that they have no influence on elections.
                if !self.cause.is_heartbeat() || self.leader != Some(from) {
                    self.hear_leader(from);
                }
                self.handle_append(from, previous_index, previous_term, &entries, commit);
            }
            Body::Heartbeat { commit, read_context } => {
                self.hear_leader(from);
                let beyond = self.config.planted.has(Bug::CommitBeyondMatch);
                self.log.commit_to(if beyond { commit.min(self.log.last_index()) } else { commit });
                self.send(from, Body::HeartbeatResponse { read_context });
            }
            Body::InstallSnapshot { snapshot } => {
                self.hear_leader(from);
                self.handle_snapshot(from, snapshot);
            }
            Body::AppendResponse { index, rejected } => self.handle_append_response(from, index, rejected),
            Body::HeartbeatResponse { read_context } => self.handle_heartbeat_response(from, read_context),
            Body::ReadIndexResponse { context, index } => self.confirmed_reads.push((context, index)),
            Body::TimeoutNow if self.role != RaftRole::Leader && self.is_promotable() => self.campaign_for_term(true),
            Body::TimeoutNow => {}
            Body::Propose { .. } | Body::ProposeChange { .. } | Body::ReadIndex { .. } => {
                unreachable!("step() handles these messages before it compares terms")
            }
            Body::Gone => {}
        }
    }

    fn peer(&self, member: Member) -> Option<usize> {
        self.peers.iter().position(|peer| peer.member == member)
    }

    #[inline]
    fn send(&mut self, to: Member, body: Body) {
        self.send_in(self.term, self.cause, to, body);
    }

    #[inline]
    fn send_in(&mut self, term: Term, cause: Cause, to: Member, body: Body) {
        self.messages.push((cause, Message { from: self.config.me, to, term, body }));
    }
}

/// Replaces the contents of `to` by those of `from`, which is then empty. Mostly both are empty.
#[inline]
fn hand_over<T>(from: &mut Vec<T>, to: &mut Vec<T>) {
    if !(from.is_empty() && to.is_empty()) {
        to.clear();
        std::mem::swap(from, to);
    }
}
