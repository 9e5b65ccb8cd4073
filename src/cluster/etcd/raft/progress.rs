//! A leader's knowledge about a follower (etcd-io/raft `tracker/progress.go`): how far its log
//! matches, what to send next, and how much may be in flight.

use std::collections::VecDeque;

use clustersim_base::Index;
use clustersim_protocol::wire::Member;
use clustersim_protocol::wire::raft::Rejection;

/// The state of one follower, as its leader knows it.
#[derive(Clone)]
pub struct FollowerProgress {
    pub member: Member,
    /// The last entry that is durable on the follower and equal to the leader's.
    pub matched: Index,
    /// The next entry to send.
    pub next: Index,
    /// The commit index that was last sent.
    pub sent_commit: Index,
    pub flow: ReplicationFlow,
    /// Whether the follower has responded since the last quorum check.
    pub recently_active: bool,
    /// The newest round of read confirmations that the follower has answered.
    pub read_round: u64,
    /// The follower's answer in the current (pre-)election.
    pub vote: Option<bool>,
}

/// The flow control of appends to a follower.
#[derive(Clone)]
pub enum ReplicationFlow {
    /// The leader does not know where the logs match. It sends one append at a time and waits for a
    /// response to it or to a heartbeat.
    Probe { waiting: bool },
    /// Appends are pipelined. `in_flight` has the last index of each unacknowledged append.
    Replicate { in_flight: VecDeque<Index> },
    /// A snapshot at this index is being transferred; nothing else is sent. `heartbeats` counts the
    /// heartbeats that the follower has answered since.
    Snapshot { index: Index, heartbeats: u32 },
}

/// After this many answered heartbeats, a snapshot that has not arrived counts as lost.
const SNAPSHOT_HEARTBEATS_MAX: u32 = 100;

impl FollowerProgress {
    pub fn new(member: Member) -> FollowerProgress {
        FollowerProgress {
            member,
            matched: Index::ZERO,
            next: Index(1),
            sent_commit: Index::ZERO,
            flow: ReplicationFlow::Probe { waiting: false },
            recently_active: false,
            read_round: 0,
            vote: None,
        }
    }

    /// Resets the progress for a new role. `last_index` is the last index in the leader's log.
    pub fn reset(&mut self, last_index: Index) {
        *self = FollowerProgress { next: last_index.next(), ..FollowerProgress::new(self.member) };
    }

    /// Whether flow control forbids appends now.
    pub fn is_paused(&self, max_in_flight: usize) -> bool {
        match &self.flow {
            ReplicationFlow::Probe { waiting } => *waiting,
            ReplicationFlow::Replicate { in_flight } => in_flight.len() >= max_in_flight,
            ReplicationFlow::Snapshot { .. } => true,
        }
    }

    /// An append with `count` entries up to index `last` was sent.
    pub fn sent(&mut self, last: Index, count: usize) {
        match &mut self.flow {
            ReplicationFlow::Probe { waiting } => *waiting = true,
            ReplicationFlow::Replicate { in_flight } if count > 0 => {
                in_flight.push_back(last);
                self.next = last.next();
            }
            ReplicationFlow::Replicate { .. } => {}
            ReplicationFlow::Snapshot { .. } => unreachable!("an append was sent during the transfer of a snapshot"),
        }
    }

    /// The same for entries that are all heartbeats of nodes. They take no room among the appends
    /// in flight.
    pub fn sent_heartbeats(&mut self, last: Index) {
        self.sent(last, 0);
        if let ReplicationFlow::Replicate { .. } = self.flow {
            self.next = last.next();
        }
    }

    /// The follower acknowledged all entries up to `index`. Returns whether this is news.
    pub fn acknowledged(&mut self, index: Index) -> bool {
        let news = index > self.matched;
        self.matched = self.matched.max(index);
        self.next = self.next.max(index.next());
        match &mut self.flow {
            ReplicationFlow::Replicate { in_flight } => {
                while in_flight.front().is_some_and(|&first| first <= index) {
                    in_flight.pop_front();
                }
            }
            ReplicationFlow::Probe { .. } if index >= self.matched => self.replicate(),
            ReplicationFlow::Snapshot { index: pending, .. } if self.matched >= *pending => self.replicate(),
            // A late response, or one that was sent before the snapshot arrived.
            ReplicationFlow::Probe { .. } | ReplicationFlow::Snapshot { .. } => {}
        }
        news
    }

    /// The follower rejected an append. `next_probe` is the last index at which the logs may match.
    /// Returns `false` for a late response, which changes nothing.
    pub fn rejected(&mut self, rejection: Rejection, next_probe: Index) -> bool {
        match &mut self.flow {
            ReplicationFlow::Replicate { .. } if rejection.index <= self.matched => return false,
            ReplicationFlow::Replicate { .. } => self.next = self.matched.next(),
            ReplicationFlow::Probe { waiting } => {
                if self.next.previous() != rejection.index {
                    return false;
                }
                *waiting = false;
                self.next = Index(rejection.index.0.min(next_probe.0 + 1).max(self.matched.0 + 1).max(1));
            }
            ReplicationFlow::Snapshot { .. } => return false,
        }
        self.probe();
        true
    }

    /// Messages to the follower were lost. The leader has to find out again what the follower has.
    pub fn unreachable(&mut self) {
        if !matches!(self.flow, ReplicationFlow::Probe { .. }) {
            self.next = self.matched.next();
            self.probe();
        }
    }

    /// The follower answered a heartbeat, so it is reachable and appends may continue.
    pub fn answered_heartbeat(&mut self, max_in_flight: usize) {
        match &mut self.flow {
            ReplicationFlow::Probe { waiting } => *waiting = false,
            ReplicationFlow::Replicate { in_flight } if in_flight.len() >= max_in_flight => {
                in_flight.pop_front();
            }
            ReplicationFlow::Snapshot { heartbeats, .. } => {
                *heartbeats += 1;
                if *heartbeats > SNAPSHOT_HEARTBEATS_MAX {
                    self.unreachable();
                }
            }
            ReplicationFlow::Replicate { .. } => {}
        }
    }

    pub fn send_snapshot(&mut self, index: Index) {
        self.flow = ReplicationFlow::Snapshot { index, heartbeats: 0 };
        self.next = index.next();
    }

    fn probe(&mut self) {
        self.flow = ReplicationFlow::Probe { waiting: false };
    }

    fn replicate(&mut self) {
        self.flow = ReplicationFlow::Replicate { in_flight: VecDeque::new() };
        self.next = self.matched.next();
    }
}
