//! Processes the requests of clients. Reads wait for a read index, mutations wait until their entry
//! is applied, and watches are registered.

use std::collections::VecDeque;
use std::sync::Arc;

use clustersim_base::planted::Bug;
use clustersim_base::{Cause, Duration, Incarnation, Index, Time};
use clustersim_protocol::wire::etcd::{
    Answer, Command, EtcdError, LeaseId, LeaseQuestion, Mutation, Operation, PeerLease, Range, Request, Response,
    Status, Txn, Watch,
};
use clustersim_protocol::wire::{Conn, Member, Message, Outbox, raft};

use super::Running;
use crate::store;
use crate::watch::Notice;

/// If a read index does not arrive, it is requested again after this time (etcd
/// `server/etcdserver/v3_server.go`, `readIndexRetryTime`).
const READ_RETRY: Duration = Duration::from_millis(500);

/// The proposals of this member's clients that have not been answered yet.
#[derive(Clone)]
pub(super) struct Proposals {
    me: Member,
    timeout: Duration,
    next: u64,
    /// Clients by proposal number, starting with number `first`. Most proposals are answered in
    /// order. `None` means that no client waits for the proposal, or no longer; the first element
    /// is never `None`.
    waiting: VecDeque<Option<Waiter>>,
    first: u64,
    /// Proposals that were made without a known leader. They wait for one.
    waiting_for_leader: VecDeque<Arc<Command>>,
}

/// A client that waits for the result of a proposal.
#[derive(Clone)]
struct Waiter {
    conn: Conn,
    id: u64,
    deadline: Time,
}

impl Proposals {
    pub fn new(me: Member, incarnation: Incarnation, timeout: Duration) -> Proposals {
        // Each start of the member has its own range of 2^40 numbers, so that none is used twice.
        let next = u64::from(incarnation.get()) << 40;
        Proposals { me, timeout, next, waiting: VecDeque::new(), first: next + 1, waiting_for_leader: VecDeque::new() }
    }

    pub fn command(&mut self, mutation: Mutation, cause: Cause) -> Command {
        self.next += 1;
        Command { origin: self.me, number: self.next, cause, mutation }
    }

    /// Registers a client that waits for the newest command.
    pub fn wait(&mut self, now: Time, conn: Conn, id: u64) {
        if self.waiting.is_empty() {
            self.first = self.next;
        }
        // No client waits for the commands that this member proposed on its own behalf.
        self.waiting.resize_with((self.next - self.first) as usize, || None);
        self.waiting.push_back(Some(Waiter { conn, id, deadline: now + self.timeout }));
    }

    fn waits(&self, number: u64) -> bool {
        let place = number.checked_sub(self.first);
        place.and_then(|place| self.waiting.get(place as usize)).is_some_and(Option::is_some)
    }

    /// Returns the client that waits for this proposal, which has been applied.
    pub fn answered(&mut self, number: u64) -> Option<(Conn, u64)> {
        let place = number.checked_sub(self.first)?;
        let Waiter { conn, id, .. } = self.waiting.get_mut(place as usize)?.take()?;
        while self.waiting.pop_front_if(|first| first.is_none()).is_some() {
            self.first += 1;
        }
        Some((conn, id))
    }

    /// Removes and returns the first client whose deadline has passed.
    fn pop_late(&mut self, now: Time) -> Option<(Conn, u64)> {
        if self.deadline() > now { None } else { self.answered(self.first) }
    }

    pub fn has_waiting_for_leader(&self) -> bool {
        !self.waiting_for_leader.is_empty()
    }

    pub fn timeout(&self) -> Duration {
        self.timeout
    }

    pub fn deadline(&self) -> Time {
        self.waiting.front().and_then(Option::as_ref).map_or(Time::NEVER, |first| first.deadline)
    }
}

/// A linearizable read: it must see every write that was acknowledged before it began.
#[derive(Clone)]
struct Read {
    requester: Requester,
    deadline: Time,
    cause: Cause,
    question: Question,
}

/// Where the answer has to be sent.
#[derive(Clone, Copy)]
pub(super) enum Requester {
    Client(Conn, u64),
    /// A follower that forwarded a question, and the question's number there.
    Peer(Member, u64),
}

#[derive(Clone)]
pub(super) enum Question {
    Range(Box<Range>),
    Txn(Arc<Txn>),
    Members,
    /// Not a read. The leader renews the lease only after it has confirmed that it still leads
    /// (`v3_server.go`, `LeaseRenew` and `ensureLeadership`).
    KeepAlive(LeaseId),
}

/// The linearizable reads that wait for a read index. Only one read index is requested at a time,
/// for all reads that arrived before the request.
#[derive(Clone, Default)]
pub(super) struct Reads {
    context: u64,
    /// The reads that share the current request for a read index.
    requested: Vec<Read>,
    /// The read index, once it is known.
    index: Option<Index>,
    retry_at: Option<Time>,
    /// Reads that arrived after the current request.
    waiting: Vec<Read>,
}

impl Reads {
    pub fn new(incarnation: Incarnation) -> Reads {
        // Separate ranges, so that a response to a request from before a restart is not mistaken
        // for a current one.
        Reads { context: u64::from(incarnation.get()) << 40, ..Reads::default() }
    }

    pub fn deadline(&self) -> Time {
        let first = self.requested.first().or(self.waiting.first()).map_or(Time::NEVER, |read| read.deadline);
        first.min(self.retry_at.unwrap_or(Time::NEVER))
    }

    /// Takes the read indexes that Raft has confirmed.
    pub fn confirmed(&mut self, reads: &[(u64, Index)]) {
        if let Some(&(_, index)) = reads.iter().find(|(context, _)| *context == self.context)
            && !self.requested.is_empty()
        {
            self.index.get_or_insert(index);
            self.retry_at = None;
        }
    }
}

impl Running {
    pub(super) fn request(&mut self, conn: Conn, request: Request, out: &mut Outbox) {
        let Request { id, operation } = request;
        if let Err(error) = self.admit(&operation) {
            return self.respond(conn, id, Err(error), out);
        }
        match operation {
            Operation::Range(range) if range.serializable => {
                let answer = self.store.range(&range).map(Answer::Range);
                self.respond(conn, id, answer, out);
            }
            Operation::Range(range) => self.read(conn, id, Question::Range(range), out),
            Operation::Txn(txn) if txn.is_read_only() => self.read(conn, id, Question::Txn(txn), out),
            Operation::Txn(txn) => {
                let too_early = self.config.planted.has(Bug::ComparedAtProposal);
                let txn = if too_early { Arc::new(self.store.evaluate_comparisons(&txn)) } else { txn };
                self.propose(conn, id, Mutation::Txn(txn), out);
            }
            Operation::LeaseGrant { id: lease, ttl } => {
                // The minimum TTL is one and a half election timeouts, rounded up to whole seconds
                // (etcd `server/etcdserver/server.go`, `minTTL`).
                let shortest = Duration::from_secs((self.config.election_timeout * 3).nanos().div_ceil(2_000_000_000));
                self.propose(conn, id, Mutation::LeaseGrant { id: lease, ttl: ttl.max(shortest) }, out);
            }
            Operation::LeaseRevoke { id: lease } => self.propose(conn, id, Mutation::LeaseRevoke { id: lease }, out),
            Operation::LeaseKeepAlive { id: lease } => {
                self.handle_lease_question(conn, id, LeaseQuestion::KeepAlive(lease), out)
            }
            Operation::LeaseTimeToLive { id: lease, keys } => {
                self.handle_lease_question(conn, id, LeaseQuestion::TimeToLive { id: lease, keys }, out);
            }
            Operation::LeaseList => {
                let leases = self.store.leases().map(|lease| lease.id).collect();
                self.respond(conn, id, Ok(Answer::Leases(leases)), out);
            }
            Operation::Compact { revision } => self.propose(conn, id, Mutation::Compact { revision }, out),
            Operation::Watch(watch) => self.watch(conn, id, watch, out),
            Operation::WatchCancel { watch } => {
                if self.watchers.remove((conn, watch)) {
                    self.respond(conn, watch, Ok(Answer::WatchCanceled { compact_revision: Default::default() }), out);
                }
            }
            // A lagging watcher gets its events first. Its client has to request the progress
            // again.
            Operation::WatchProgress { watch } => {
                if self.watchers.is_synced((conn, watch)) {
                    self.respond(conn, watch, Ok(Answer::WatchProgress), out);
                }
            }
            Operation::AlarmList => {
                let alarms = self.store.alarms().collect();
                self.respond(conn, id, Ok(Answer::Alarms(alarms)), out);
            }
            Operation::AlarmDisarm => self.propose(conn, id, Mutation::AlarmDisarm, out),
            Operation::Defragment => self.begin_defragmentation(conn, id, out),
            Operation::HashKv { revision } => {
                let compact_revision = self.store.compacted();
                let answer = self.store.hash_kv(revision).map(|hash| Answer::HashKv { hash, compact_revision });
                self.respond(conn, id, answer, out);
            }
            Operation::Status => {
                let status = Status {
                    leader: self.raft.leader(),
                    applied: self.applied,
                    db_bytes: self.store.db_bytes(),
                    db_bytes_in_use: self.store.db_bytes_in_use(),
                    alarms: self.store.alarms().collect(),
                };
                self.respond(conn, id, Ok(Answer::Status(status)), out);
            }
            operation => self.handle_maintenance(conn, id, &operation, out),
        }
    }

    /// Rejects requests that this member cannot accept now.
    fn admit(&self, operation: &Operation) -> Result<(), EtcdError> {
        match operation {
            Operation::Status => Ok(()),
            _ if !self.serving => Err(EtcdError::Unavailable),
            Operation::Range(range) if range.serializable => Ok(()),
            _ if self.raft.configuration().learns(self.me) => Err(EtcdError::Learner),
            Operation::Txn(txn) => {
                store::validate(txn)?;
                if txn.size() > self.config.max_request_bytes { Err(EtcdError::TooLarge) } else { Ok(()) }
            }
            // Kubernetes opens its watches with the option that a leader is required (etcd client
            // `WithRequireLeader`).
            Operation::Watch(_) if self.raft.leader().is_none() => Err(EtcdError::NoLeader),
            _ => Ok(()),
        }
    }

    /// Sends a response to a client if its connection is still open. It carries the outbox's
    /// current cause.
    pub(super) fn respond(&self, conn: Conn, id: u64, result: Result<Answer, EtcdError>, out: &mut Outbox) {
        if self.clients.contains(&conn) {
            let (revision, term) = (self.store.revision(), self.raft.term());
            out.write(conn, Message::EtcdResponse(Box::new(Response { id, member: self.me, revision, term, result })));
        }
    }

    fn propose(&mut self, conn: Conn, id: u64, mutation: Mutation, out: &mut Outbox) {
        if !self.fits(&mutation) {
            return self.respond(conn, id, Err(EtcdError::NoSpace), out);
        }
        let command = Arc::new(self.proposals.command(mutation, out.cause()));
        self.proposals.wait(self.now, conn, id);
        if let Some(to) = self.raft.leader().filter(|leader| out.cause().is_heartbeat() && *leader != self.me) {
            // A heartbeat of a node doesn't wait for this member's disk.
            let body = raft::Body::Propose { command };
            self.send(raft::Message { from: self.me, to, term: self.raft.term(), body }, out);
        } else if self.raft.propose(self.now, out.cause(), command.clone()).is_err() {
            self.proposals.waiting_for_leader.push_back(command);
        }
    }

    /// Proposes the commands that waited for a leader.
    #[cold]
    pub(super) fn propose_waiting(&mut self) {
        for command in std::mem::take(&mut self.proposals.waiting_for_leader) {
            // Skip commands that have timed out. They were never proposed.
            if self.proposals.waits(command.number)
                && self.raft.propose(self.now, command.cause, command.clone()).is_err()
            {
                self.proposals.waiting_for_leader.push_back(command);
            }
        }
    }

    /// There is a new leader. Reads that requested their index from the old one fail.
    pub(super) fn leader_changed(&mut self, out: &mut Outbox) {
        let cause = out.cause();
        if self.reads.index.is_none() {
            self.reads.retry_at = None;
            for read in std::mem::take(&mut self.reads.requested) {
                out.because(read.cause);
                self.respond_to(read.requester, Err(EtcdError::LeaderChanged), out);
            }
        }
        out.because(cause);
    }

    pub(super) fn read(&mut self, conn: Conn, id: u64, question: Question, out: &mut Outbox) {
        if self.config.planted.has(Bug::ReadBehindIndex) {
            let answer = self.read_applied(&question);
            return self.respond(conn, id, answer, out);
        }
        self.queue_read(Requester::Client(conn, id), question, out);
    }

    /// Answers a question after a read index has been confirmed.
    pub(super) fn queue_read(&mut self, requester: Requester, question: Question, out: &Outbox) {
        let deadline = self.now + self.proposals.timeout;
        self.reads.waiting.push(Read { requester, deadline, cause: out.cause(), question });
        self.start_read_index_request();
    }

    /// Answers a client or a follower. Errors are not sent to followers, which ask again if there
    /// is no answer.
    pub(super) fn respond_to(&mut self, requester: Requester, result: Result<Answer, EtcdError>, out: &mut Outbox) {
        match (requester, result) {
            (Requester::Client(conn, id), result) => self.respond(conn, id, result, out),
            (Requester::Peer(member, number), Ok(answer)) => {
                let _ = self.send_to_peer(member, PeerLease::Answered { number, result: Ok(answer) }, out);
            }
            (Requester::Peer(..), Err(_)) => {}
        }
    }

    /// Requests a read index for all waiting reads, unless a request is in progress.
    fn start_read_index_request(&mut self) {
        if self.reads.requested.is_empty() && !self.reads.waiting.is_empty() {
            self.reads.requested = std::mem::take(&mut self.reads.waiting);
            self.reads.context = self.reads.context.wrapping_add(1);
            self.reads.index = None;
            self.request_read_index();
        }
    }

    fn request_read_index(&mut self) {
        let cause = self.reads.requested.first().map_or(Cause::NONE, |read| read.cause);
        // Ignore a missing leader; the next attempt may find one.
        let _ = self.raft.read_index(self.now, cause, self.reads.context);
        self.reads.retry_at = Some(self.now + READ_RETRY);
    }

    /// Answers the reads whose index is known and applied, and requests the next index.
    pub(super) fn serve_reads(&mut self, out: &mut Outbox) {
        if self.reads.index.is_some_and(|index| index <= self.applied) {
            self.answer_reads(out);
        }
        if !self.reads.waiting.is_empty() {
            self.start_read_index_request();
        }
    }

    #[inline(never)]
    fn answer_reads(&mut self, out: &mut Outbox) {
        self.reads.index = None;
        for read in std::mem::take(&mut self.reads.requested) {
            out.because(read.cause);
            if let Question::KeepAlive(id) = read.question {
                self.confirmed_keep_alive(read.requester, id, out);
                continue;
            }
            let answer = self.read_applied(&read.question);
            self.respond_to(read.requester, answer, out);
        }
    }

    /// Reads from the applied state.
    fn read_applied(&self, question: &Question) -> Result<Answer, EtcdError> {
        match question {
            Question::Range(range) => self.store.range(range).map(Answer::Range),
            Question::Txn(txn) => {
                self.store.read_txn(txn).map(|(succeeded, answers)| Answer::Txn { succeeded, answers })
            }
            Question::Members => Ok(Answer::Members(self.raft.configuration().clone())),
            Question::KeepAlive(_) => unreachable!("serve_reads handles keep-alives"),
        }
    }

    pub(super) fn time_out_requests(&mut self, out: &mut Outbox) {
        while let Some((conn, id)) = self.proposals.pop_late(self.now) {
            self.respond(conn, id, Err(EtcdError::Timeout), out);
        }
        let late = |reads: &mut Vec<Read>, now| {
            let late = reads.partition_point(|read| read.deadline <= now);
            reads.drain(..late).collect::<Vec<Read>>()
        };
        let mut gone = late(&mut self.reads.requested, self.now);
        gone.extend(late(&mut self.reads.waiting, self.now));
        for read in gone {
            out.because(read.cause);
            self.respond_to(read.requester, Err(EtcdError::Timeout), out);
        }
        out.because(Cause::NONE);
        if self.reads.requested.is_empty() {
            self.reads.retry_at = None;
            self.reads.index = None;
        } else if self.reads.retry_at.is_some_and(|at| at <= self.now) {
            self.request_read_index();
        }
    }

    fn watch(&mut self, conn: Conn, id: u64, watch: Watch, out: &mut Outbox) {
        self.watchers.add((conn, id), watch, self.store.revision());
        self.respond(conn, id, Ok(Answer::WatchCreated), out);
    }

    /// Sends the pending events and notifications of watchers.
    pub(super) fn flush_watches(&mut self, out: &mut Outbox) {
        if (self.watchers.has_pending() || !self.notices.is_empty()) && self.defragmentation.is_none() {
            self.send_notices(out);
        }
    }

    #[inline(never)]
    fn send_notices(&mut self, out: &mut Outbox) {
        self.watchers.flush(&mut self.notices);
        let mut notices = std::mem::take(&mut self.notices);
        for Notice { to: (conn, id), answer, cause } in notices.drain(..) {
            out.because(cause);
            self.respond(conn, id, Ok(answer), out);
        }
        self.notices = notices;
    }

    /// Cancels all watches, because there has been no leader for too long.
    pub(super) fn cancel_watches(&mut self, out: &mut Outbox) {
        for (conn, id) in self.watchers.remove_all() {
            self.respond(conn, id, Err(EtcdError::NoLeader), out);
        }
    }
}
