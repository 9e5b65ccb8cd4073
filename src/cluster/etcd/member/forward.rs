//! Questions about leases that only the leader can answer, because only the leader knows how much
//! time a lease has left. A follower forwards them and waits for the answer (etcd
//! `server/etcdserver/v3_server.go`, `LeaseRenew` and `LeaseTimeToLive`, by
//! `server/lease/leasehttp`). These messages use the connections between members but are not part
//! of Raft, and nothing is written to the log.

use clustersim_base::{Cause, Duration, SortedMap, Time};
use clustersim_protocol::wire::etcd::{Answer, EtcdError, LeaseId, LeaseQuestion, Mutation, PeerLease};
use clustersim_protocol::wire::{Conn, Member, Message, Outbox};

use super::Running;
use super::requests::{Question, Requester};
use crate::raft::RaftRole;

/// A question that could not be sent is retried after this time (`LeaseRenew`).
const RETRY: Duration = Duration::from_millis(50);
/// A question that was sent but not answered is retried after this time.
const LOST: Duration = Duration::from_millis(500);

/// Questions that were forwarded to the leader, by their numbers.
#[derive(Clone, Default)]
pub(super) struct Forwards {
    next: u64,
    waiting: SortedMap<u64, Forward>,
}

#[derive(Clone)]
struct Forward {
    conn: Conn,
    id: u64,
    question: LeaseQuestion,
    cause: Cause,
    retry_at: Time,
    deadline: Time,
}

impl Forwards {
    /// Numbers start above those from before the restart.
    pub fn new(incarnation: clustersim_base::Incarnation) -> Forwards {
        Forwards { next: u64::from(incarnation.get()) << 40, waiting: SortedMap::new() }
    }

    /// O(n), but there are only a few questions at a time.
    pub fn deadline(&self) -> Time {
        if self.waiting.is_empty() {
            return Time::NEVER;
        }
        self.waiting.values().map(|forward| forward.retry_at.min(forward.deadline)).min().unwrap_or(Time::NEVER)
    }
}

impl Running {
    /// Answers a client's question about a lease if this member is the leader. Otherwise forwards
    /// it to the leader.
    pub(super) fn handle_lease_question(&mut self, conn: Conn, id: u64, question: LeaseQuestion, out: &mut Outbox) {
        if self.raft.role() == RaftRole::Leader {
            return self.answer_lease_question(Requester::Client(conn, id), question, out);
        }
        self.forwards.next += 1;
        let number = self.forwards.next;
        let deadline = self.now + self.proposals.timeout();
        let forward = Forward { conn, id, question, cause: out.cause(), retry_at: self.now, deadline };
        self.forwards.waiting.insert(number, forward);
        self.forward(number, out);
    }

    fn forward(&mut self, number: u64, out: &mut Outbox) {
        let (me, leader) = (self.me, self.raft.leader());
        let Some(&Forward { conn, id, question, .. }) = self.forwards.waiting.get(&number) else { return };
        if self.raft.role() == RaftRole::Leader {
            self.forwards.waiting.remove(&number);
            return self.answer_lease_question(Requester::Client(conn, id), question, out);
        }
        let sent =
            leader.is_some_and(|leader| self.send_to_peer(leader, PeerLease::Ask { from: me, number, question }, out));
        let retry_at = self.now + if sent { LOST } else { RETRY };
        self.forwards.waiting.get_mut(&number).expect("the question was found above").retry_at = retry_at;
    }

    /// Retries questions that are due, and answers those whose deadline has passed.
    pub(super) fn forward_again(&mut self, out: &mut Outbox) {
        let before = out.cause();
        let now = self.now;
        let due: Vec<u64> = (self.forwards.waiting.iter())
            .filter(|(_, forward)| forward.retry_at.min(forward.deadline) <= now)
            .map(|(number, _)| *number)
            .collect();
        for number in due {
            let Forward { deadline, cause, conn, id, .. } = self.forwards.waiting[&number];
            out.because(cause);
            if deadline <= now {
                self.forwards.waiting.remove(&number);
                self.respond(conn, id, Err(EtcdError::Timeout), out);
            } else {
                self.forward(number, out);
            }
        }
        out.because(before);
    }

    /// Processes a message about a lease from another member.
    pub(super) fn peer_lease(&mut self, message: PeerLease, out: &mut Outbox) {
        match message {
            PeerLease::Ask { from, number, question } => {
                // A member that is no longer the leader does not answer. The follower then asks the
                // next leader.
                if self.raft.role() == RaftRole::Leader {
                    self.answer_lease_question(Requester::Peer(from, number), question, out);
                }
            }
            PeerLease::Answered { number, result } => {
                if let Some(forward) = self.forwards.waiting.remove(&number) {
                    self.respond(forward.conn, forward.id, result, out);
                }
            }
        }
    }

    pub(super) fn send_to_peer(&self, to: Member, message: PeerLease, out: &mut Outbox) -> bool {
        let conn = self.open_link(to);
        if let Some(conn) = conn {
            out.write(conn, Message::EtcdPeer(Box::new(message)));
        }
        conn.is_some()
    }

    /// Answers a question as the leader.
    fn answer_lease_question(&mut self, requester: Requester, question: LeaseQuestion, out: &mut Outbox) {
        match question {
            LeaseQuestion::KeepAlive(id) => self.queue_read(requester, Question::KeepAlive(id), out),
            LeaseQuestion::TimeToLive { id, keys } => {
                let answer = match self.store.lease(id) {
                    None => Answer::LeaseTimeToLive { granted: Duration::ZERO, remaining: None, keys: Vec::new() },
                    Some(lease) => Answer::LeaseTimeToLive {
                        granted: lease.ttl,
                        remaining: self.leases.remaining(id, self.now),
                        keys: if keys { self.store.lease_keys(id).cloned().collect() } else { Vec::new() },
                    },
                };
                self.respond_to(requester, Ok(answer), out);
            }
        }
    }

    /// Renews a lease after a quorum has confirmed this member's leadership. If the member has lost
    /// the leadership since, it forwards a client's question and ignores a follower's. A renewal by
    /// a deposed leader would be unknown to its successor.
    pub(super) fn confirmed_keep_alive(&mut self, requester: Requester, id: LeaseId, out: &mut Outbox) {
        if self.raft.role() == RaftRole::Leader {
            let ttl = self.keep_alive(id);
            self.respond_to(requester, Ok(Answer::LeaseKeptAlive { ttl }), out);
        } else if let Requester::Client(conn, request) = requester {
            self.handle_lease_question(conn, request, LeaseQuestion::KeepAlive(id), out);
        }
    }

    /// Renews a lease. Returns its new remaining time, or zero if it no longer exists.
    fn keep_alive(&mut self, id: LeaseId) -> Duration {
        let Some(lease) = self.store.lease(id).filter(|lease| self.leases.keep_alive(lease, self.now)) else {
            return Duration::ZERO;
        };
        if lease.remaining > Duration::ZERO {
            // A checkpoint has stored a shorter remaining time. Reset it; this happens at most once
            // per checkpoint interval.
            self.propose_internal(Mutation::LeaseCheckpoint([(id, Duration::ZERO)].into()));
        }
        lease.ttl
    }
}
