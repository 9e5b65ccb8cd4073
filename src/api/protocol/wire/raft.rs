//! Raft's messages, entries and durable state. The commands in entries are opaque to `etcd/raft`.

use std::sync::Arc;

use clustersim_base::{Index, Order, Term};
use serde::{Deserialize, Serialize};

use super::address::Member;
use super::etcd::{Command, StoreSnapshot};

/// A log entry.
///
/// A new leader appends an entry with neither a command nor a change. A change that was rejected
/// leaves such an entry, too.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Entry {
    pub term: Term,
    pub index: Index,
    pub command: Option<Arc<Command>>,
    /// A membership change, which takes effect when the entry is applied. This is the only part of
    /// an entry that Raft reads.
    pub change: Option<Arc<ConfigurationChange>>,
}

/// Consecutive entries. The leader creates a batch once; messages, disks and all members share it.
pub type Entries = Arc<[Entry]>;

/// The members of a group and their roles.
///
/// While `outgoing` is not empty the configuration is *joint*: decisions need a quorum of `voters`
/// and a quorum of `outgoing` (Raft thesis, section 4.3). All lists are sorted.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Configuration {
    pub voters: Vec<Member>,
    /// In a joint configuration: the voters of the previous configuration.
    pub outgoing: Vec<Member>,
    /// Members that receive the log but don't vote.
    pub learners: Vec<Member>,
    /// Voters of `outgoing` that become learners when the joint configuration is left.
    pub learners_next: Vec<Member>,
    /// Former members. Messages from them are ignored.
    pub removed: Vec<Member>,
}

/// One step of a membership change.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum MemberChange {
    /// Adds a voter or promotes a learner.
    AddVoter(Member),
    /// Adds a learner or demotes a voter.
    AddLearner(Member),
    Remove(Member),
}

/// A change of the configuration (etcd-io/raft `ConfChangeV2`). A change with several steps goes
/// through a joint configuration. The leader leaves it with an empty change.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ConfigurationChange {
    /// Empty: leave the joint configuration.
    pub steps: Vec<MemberChange>,
}

impl Entry {
    /// Whether the entry has nothing but a node's heartbeat.
    pub fn is_heartbeat(&self) -> bool {
        self.command.as_ref().is_some_and(|command| command.cause.is_heartbeat())
    }

    /// The size in bytes, for messages and the write-ahead log.
    pub fn size(&self) -> usize {
        32 + self.command.as_ref().map_or(0, |command| command.size())
            + self.change.as_ref().map_or(0, |change| 8 * change.steps.len())
    }
}

/// The state that must be durable before a member sends a vote or an acknowledgement.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct HardState {
    pub term: Term,
    pub vote: Option<Member>,
    pub commit: Index,
}

/// The last entry that the state machine's own file holds (etcd `walpb.Snapshot`). The log may
/// begin after it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Release {
    pub index: Index,
    pub term: Term,
}

/// The whole state of the store at an index.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Snapshot {
    pub index: Index,
    pub term: Term,
    /// The membership at that index.
    pub configuration: Configuration,
    pub state: Arc<StoreSnapshot>,
}

impl Configuration {
    /// A configuration in which all these members vote.
    pub fn of(members: impl IntoIterator<Item = Member>) -> Configuration {
        let mut voters: Vec<Member> = members.into_iter().collect();
        voters.order();
        Configuration { voters, ..Configuration::default() }
    }

    pub fn is_joint(&self) -> bool {
        !self.outgoing.is_empty()
    }

    /// Whether the member votes in at least one half of the configuration.
    pub fn votes(&self, member: Member) -> bool {
        self.voters.contains(&member) || self.outgoing.contains(&member)
    }

    pub fn learns(&self, member: Member) -> bool {
        self.learners.binary_search(&member).is_ok()
    }

    pub fn contains(&self, member: Member) -> bool {
        self.votes(member) || self.learns(member)
    }

    /// All members, sorted, without duplicates.
    pub fn members(&self) -> Vec<Member> {
        let mut all: Vec<Member> = self.voters.iter().chain(&self.outgoing).chain(&self.learners).copied().collect();
        all.order();
        all.dedup();
        all
    }
}

/// A message between members. `term` is the sender's term.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Message {
    pub from: Member,
    pub to: Member,
    pub term: Term,
    pub body: Body,
}

/// The contents of a message, named as in the Raft paper and in etcd-io/raft.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Body {
    PreVote {
        last_index: Index,
        last_term: Term,
    },
    PreVoteResponse {
        granted: bool,
    },
    /// `transfer` is set if the leader requested this election. Members then vote even if they have
    /// heard from a leader recently.
    Vote {
        last_index: Index,
        last_term: Term,
        transfer: bool,
    },
    VoteResponse {
        granted: bool,
    },
    Append {
        previous_index: Index,
        previous_term: Term,
        entries: Entries,
        commit: Index,
    },
    /// `index` is the last index that matches. A rejection carries the follower's hint where to
    /// continue.
    AppendResponse {
        index: Index,
        rejected: Option<Rejection>,
    },
    Heartbeat {
        commit: Index,
        read_context: u64,
    },
    HeartbeatResponse {
        read_context: u64,
    },
    /// A follower forwards a client's proposal to the leader.
    Propose {
        command: Arc<Command>,
    },
    /// A follower forwards a membership change to the leader.
    ProposeChange {
        change: Arc<ConfigurationChange>,
        command: Arc<Command>,
    },
    /// A follower asks the leader for the index at which it may serve a linearizable read.
    ReadIndex {
        context: u64,
    },
    ReadIndexResponse {
        context: u64,
        index: Index,
    },
    TimeoutNow,
    /// Tells a member that it has been removed (rafthttp's status 410). This message is not part of
    /// Raft; the etcd members send and handle it.
    Gone,
    InstallSnapshot {
        snapshot: Arc<Snapshot>,
    },
}

/// Why an append was rejected: the rejected index, and the follower's hint as (index, term).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Rejection {
    pub index: Index,
    pub hint_index: Index,
    pub hint_term: Term,
}
