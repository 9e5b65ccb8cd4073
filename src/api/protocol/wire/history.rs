//! The history of operations that load-generating clients of etcd report. The consistency checks in
//! `engine/checks` read it.
//!
//! A client reports each operation when it begins and when it ends. The engine stamps both reports
//! with true time and order. Keys and values are numbers, as the load generator creates them. Each
//! write has a unique value, so a read shows which write it saw.

use clustersim_base::{Duration, Revision};
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use super::address::Member;
use super::etcd::{KeyRange, LeaseId, StoreKey, Value, WatchEvent};

/// A key of the load generator, by its number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Key(pub u32);

/// A value. No value is written twice in a run.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Written(pub u64);

/// The common prefix of the load generator's keys.
const PREFIX: &str = "/load/";

impl Key {
    /// Keys from this number on are attached to the leases of clients. No operation of the history
    /// uses them.
    pub const LEASED: u32 = 9_000_000;

    /// The key's text in the store, for example `/load/0000007`.
    pub fn store_key(self) -> StoreKey {
        format!("{PREFIX}{:07}", self.0).into()
    }

    /// Parses a key's text. Returns `None` if the load generator did not create the key.
    pub fn of(text: &str) -> Option<Key> {
        text.strip_prefix(PREFIX)?.parse().ok().map(Key)
    }

    /// Whether a client attached this key to its lease.
    pub fn is_leased(self) -> bool {
        self.0 >= Key::LEASED
    }

    /// The range of all keys of the load generator.
    pub fn all() -> KeyRange {
        KeyRange::Prefix(PREFIX.into())
    }
}

impl Written {
    /// The value's bytes in the store: the number, padded with zeros to `size` bytes.
    pub fn value(self, size: u32) -> Value {
        let number = self.0.to_le_bytes();
        let size = (size as usize).max(number.len());
        // Stay on the stack for small values, because a run has millions of them.
        let mut bytes: SmallVec<u8, 64> = SmallVec::new();
        bytes.resize(size, 0);
        bytes[..number.len()].copy_from_slice(&number);
        Value::bytes(&bytes)
    }

    /// Reads the number from a stored value. Returns `None` if the load generator did not write it.
    pub fn of(value: &Value) -> Option<Written> {
        let number = value.as_bytes()?.first_chunk()?;
        Some(Written(u64::from_le_bytes(*number)))
    }
}

/// Identifies an operation. Unique in a run.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct OperationId {
    pub client: u32,
    pub number: u32,
}

/// A transaction. A plain read or write is a transaction without comparisons.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Operation {
    /// All comparisons must hold: the key has this value, or is absent (`None`). The client may in
    /// fact have compared the mod revision that it had read together with the value.
    pub compares: Vec<(Key, Option<Written>)>,
    pub then: Steps,
    pub otherwise: Steps,
    /// A read from the member's own state, which may be stale. It is not part of the linearizable
    /// history, but it must match the store's state at the revision in the response.
    pub serializable: bool,
}

impl Operation {
    /// The steps of the branch that was taken.
    pub fn branch(&self, succeeded: bool) -> &[Step] {
        if succeeded { &self.then } else { &self.otherwise }
    }

    /// Whether the operation may change a key.
    pub fn writes(&self) -> bool {
        self.steps().any(|step| !matches!(step, Step::Read(_)))
    }

    /// The steps of both branches.
    pub fn steps(&self) -> impl Iterator<Item = &Step> {
        self.then.iter().chain(&self.otherwise)
    }
}

/// The steps of a branch, usually one or two.
pub type Steps = SmallVec<Step, 2>;

/// One step of a branch.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Step {
    Read(Key),
    Write(Key, Written),
    Delete(Key),
}

/// How an operation ended, as far as its client knows.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Outcome {
    Done {
        /// Whether the comparisons held. True if there were none.
        succeeded: bool,
        /// The results of the reads in the branch that ran, in order.
        reads: Vec<Option<Written>>,
        /// From the header of the response.
        revision: Revision,
        member: Member,
    },
    /// The operation certainly had no effect.
    Failed,
    /// The operation may have taken effect, may still do so, or may never do so.
    Unknown,
}

/// An event that a client reports.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum HistoryEvent {
    Called(OperationId, Operation),
    Returned(OperationId, Outcome),
    /// The client watches all keys of the load generator from this revision on.
    Watching {
        client: u32,
        watch: u32,
        from: Revision,
    },
    /// Events as the client delivers them to its user: always whole revisions.
    Watched {
        client: u32,
        watch: u32,
        events: Vec<WatchEvent>,
    },
    /// The watch has seen everything up to this revision.
    Bookmark {
        client: u32,
        watch: u32,
        revision: Revision,
    },
    /// The watch ended, because the revisions that it needed were compacted.
    WatchCompacted {
        client: u32,
        watch: u32,
        compact_revision: Revision,
    },
    /// The lease was granted or renewed by a request that the client sent `asked` ago. The lease
    /// must not end within `ttl` of that request. The client's clock measured both spans.
    LeaseAlive {
        client: u32,
        lease: LeaseId,
        ttl: Duration,
        asked: Duration,
    },
    /// The client is about to revoke the lease, which may end at any time from now on.
    LeaseRevoking {
        client: u32,
        lease: LeaseId,
    },
}
