//! The types of a scenario file for etcd: its clients, etcdctl's steps, and expectations.

use schemars::JsonSchema;
use serde::Deserialize;

use super::timeline::Places;
use crate::units::{Bytes, Percent, Rate, Span};

/// A group of identical clients of etcd. Give one of `rate`, `interval` and `pipeline`, which sets
/// how often each client starts an operation.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct EtcdClients {
    /// The number of clients. Default 1. All groups together have at most 10,000.
    #[serde(default = "one")]
    pub count: u64,
    /// The average number of operations per second of each client, at random times. The client
    /// doesn't wait for responses.
    #[serde(default)]
    pub rate: Option<Rate>,
    /// The time between two operations of a client. The client doesn't wait for responses. At least
    /// 1us.
    #[serde(default)]
    pub interval: Option<Span>,
    /// How many operations each client has in flight. Each response is followed by the next
    /// operation.
    #[serde(default)]
    pub pipeline: Option<u64>,
    /// The mean pause between a response and the next operation, exponentially distributed. Only
    /// with `pipeline`. Default 0s.
    #[serde(default)]
    pub think_time: Option<Span>,
    /// The number of keys that the clients use: `/load/0000000` and so on. Default 10.
    #[serde(default = "ten")]
    pub keys: u64,
    /// How often each kind of operation occurs, as weights. Default: get 30, range 10,
    /// serializableGet 10, put 25, delete 5, txn 20.
    #[serde(default)]
    pub mix: Option<EtcdMix>,
    /// How long a client waits for the response to an operation. Default 2s.
    #[serde(default)]
    pub timeout: Option<Span>,
    /// The size of each value in bytes. Default 32.
    #[serde(default)]
    pub value_size: Option<Bytes>,
    /// When the clients start, counted from the start of the run. Default 0s.
    #[serde(default)]
    pub start: Option<Span>,
    /// When the clients stop starting operations. Default: the end of the run.
    #[serde(default)]
    pub until: Option<Span>,
    /// The time to live of a lease that each client holds. The client renews it after a third of
    /// this time, and writes a key under it. At least 1s. Default: no leases.
    #[serde(default)]
    pub leases: Option<Span>,
    /// Each client watches all keys. Default false.
    #[serde(default)]
    pub watch: bool,
    /// Keep what each client did and saw in the record of the run. Without it, operations are only
    /// counted. Default true.
    #[serde(default = "yes")]
    pub record: bool,
    /// Which etcd members a client connects to. Default all.
    #[serde(default)]
    pub endpoints: EtcdEndpoints,
    /// The machines on which the clients run, in turn. Default: a separate machine, `client`.
    #[serde(default)]
    pub from: Option<Places>,
}

fn one() -> u64 {
    1
}

fn ten() -> u64 {
    10
}

fn yes() -> bool {
    true
}

/// How often each kind of operation occurs, as weights. Kinds that are not given don't occur.
#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct EtcdMix {
    /// Read one key.
    pub get: u32,
    /// Read up to four neighbouring keys.
    pub range: u32,
    /// Read one key from the member's local data, which may be stale.
    pub serializable_get: u32,
    /// Write one key.
    pub put: u32,
    /// Delete one key.
    pub delete: u32,
    /// Run a transaction: compare and set, or read or write two keys at once.
    pub txn: u32,
}

/// Which etcd members a client connects to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum EtcdEndpoints {
    /// All members, in turn.
    #[default]
    All,
    /// One member: the first client uses the first member, the second client the second one, and so
    /// on.
    One,
}

/// A member to add.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct EtcdMemberAdd {
    /// The member: a spare one (see `controlPlane.etcdSpares`), or one that was removed.
    pub member: String,
    /// Add it as a learner, which has no vote until it is promoted. Default false.
    #[serde(default)]
    pub learner: bool,
}

/// Replaces one member by another in a single change (joint consensus).
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct EtcdMemberReplace {
    /// The member to remove.
    pub leaves: String,
    /// The member to add.
    pub joins: String,
}

/// A compaction, which removes old revisions.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct EtcdCompact {
    /// How many of the newest revisions to keep. Default 0: only the current state.
    pub keep: u64,
    /// Repeat the compaction at this interval until the end of the run. Default: once.
    pub every: Option<Span>,
}

/// Starts a new cluster from the last saved snapshot.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct EtcdSnapshotRestore {
    /// The members of the new cluster. Their old data is deleted.
    pub members: Vec<String>,
    /// A number to add to the snapshot's revision. All earlier revisions are marked as compacted,
    /// so that clients that know newer revisions than the snapshot's have to list again. Default 0.
    #[serde(default)]
    pub bump_revision: u64,
}

/// Whether etcd has a leader.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct EtcdLeader {
    /// True if there must be a leader, false if there must be none. Default true.
    #[serde(default = "yes")]
    pub present: bool,
}

/// The members of etcd.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct EtcdMembers {
    /// The voting members.
    pub voters: Vec<String>,
    /// The learners. Default: none.
    #[serde(default)]
    pub learners: Vec<String>,
}

/// Limits for the operations of etcd's clients. Give one or both.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ClientOperations {
    /// The largest share of operations that failed or whose outcome is unknown.
    #[serde(default)]
    pub at_most_failed: Option<Percent>,
    /// The smallest number of successful operations.
    #[serde(default)]
    pub at_least_ok: Option<u64>,
}

/// Limits for the longest time between two successful writes. Give one or both.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct LongestWriteGap {
    /// The longest time allowed.
    #[serde(default)]
    pub at_most: Option<Span>,
    /// The gap must be at least this long, to show that a fault had an effect.
    #[serde(default)]
    pub at_least: Option<Span>,
}
