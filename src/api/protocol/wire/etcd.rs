//! The etcd client protocol: range, txn, watch, lease, compaction and maintenance (etcd.io docs
//! v3.6, `learning/api.md`). Keys are strings. Values are opaque: the store uses only a value's
//! size and hash.

use std::fmt;
use std::sync::Arc;

use clustersim_base::{Cause, Duration, Index, Revision, Term, stable_hash};
use clustersim_objects::Object;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use super::address::Member;
use super::raft::{Configuration, ConfigurationChange};

/// A key of the store. Keys of Kubernetes objects share their text with the object's key
/// (`objects::Key::path`).
pub type StoreKey = Arc<str>;

/// A value in the store. Members, messages, caches and the record share its contents through one
/// pointer.
#[derive(Clone)]
pub struct Value(Arc<Content>);

/// The contents of a [`Value`]. Together with the reference counts they fill one cache line,
/// because a run has millions of revisions and every member reads each value.
enum Content {
    /// The first `size` bytes of `bytes` are the value. A short value needs no allocation of its
    /// own.
    Short {
        size: u8,
        hash: u64,
        bytes: [u8; SHORT],
    },
    Long {
        hash: u64,
        bytes: Box<[u8]>,
    },
    Object {
        size: u32,
        hash: u64,
        object: Arc<Object>,
    },
}

const SHORT: usize = 38;
const _: () = assert!(size_of::<Content>() == 48);

impl Value {
    pub fn object(object: Arc<Object>) -> Value {
        let (size, hash) = (object.size() as u32, stable_hash(&*object));
        Value(Arc::new(Content::Object { size, hash, object }))
    }

    pub fn bytes(bytes: &[u8]) -> Value {
        let hash = stable_hash(bytes);
        if bytes.len() > SHORT {
            return Value(Arc::new(Content::Long { hash, bytes: bytes.into() }));
        }
        let mut short = [0; SHORT];
        short[..bytes.len()].copy_from_slice(bytes);
        Value(Arc::new(Content::Short { size: bytes.len() as u8, hash, bytes: short }))
    }

    /// The size in bytes.
    pub fn size(&self) -> u32 {
        match &*self.0 {
            Content::Short { size, .. } => u32::from(*size),
            Content::Long { bytes, .. } => bytes.len() as u32,
            Content::Object { size, .. } => *size,
        }
    }

    pub fn hash(&self) -> u64 {
        match &*self.0 {
            Content::Short { hash, .. } | Content::Long { hash, .. } | Content::Object { hash, .. } => *hash,
        }
    }

    pub fn as_object(&self) -> Option<&Arc<Object>> {
        match &*self.0 {
            Content::Object { object, .. } => Some(object),
            Content::Short { .. } | Content::Long { .. } => None,
        }
    }

    pub fn as_bytes(&self) -> Option<&[u8]> {
        match &*self.0 {
            Content::Short { size, bytes, .. } => Some(&bytes[..usize::from(*size)]),
            Content::Long { bytes, .. } => Some(bytes),
            Content::Object { .. } => None,
        }
    }

    /// Compares byte by byte, as etcd sorts and compares values. Objects have no bytes here, so
    /// their order is arbitrary but stable; they come after all byte values.
    pub fn order(&self, other: &Value) -> std::cmp::Ordering {
        match (self.as_bytes(), other.as_bytes()) {
            (Some(mine), Some(others)) => mine.cmp(others),
            (None, None) => (self.size(), self.hash()).cmp(&(other.size(), other.hash())),
            (Some(_), None) => std::cmp::Ordering::Less,
            (None, Some(_)) => std::cmp::Ordering::Greater,
        }
    }
}

impl PartialEq for Value {
    fn eq(&self, other: &Value) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || (self.size() == other.size() && self.hash() == other.hash())
    }
}

impl Eq for Value {}

impl std::fmt::Debug for Value {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match (self.as_bytes(), self.as_object()) {
            (Some(bytes), _) => write!(f, "{:?}", String::from_utf8_lossy(bytes)),
            (_, object) => write!(f, "{:?}", object.map(|object| object.key())),
        }
    }
}

/// The encoding of a value that crosses a process boundary.
#[derive(Serialize, Deserialize)]
enum EncodedValue {
    Bytes(Vec<u8>),
    Object(#[serde(with = "super::codec::object")] Arc<Object>),
}

impl Serialize for Value {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match (self.as_bytes(), self.as_object()) {
            (_, Some(object)) => EncodedValue::Object(object.clone()),
            (bytes, None) => EncodedValue::Bytes(bytes.unwrap_or_default().to_vec()),
        }
        .serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Value {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Value, D::Error> {
        Ok(match EncodedValue::deserialize(deserializer)? {
            EncodedValue::Bytes(bytes) => Value::bytes(&bytes),
            EncodedValue::Object(object) => Value::object(object),
        })
    }
}

/// A client's request on its connection. Responses carry the request's id.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Request {
    pub id: u64,
    pub operation: Operation,
}

/// The operation of a [`Request`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Operation {
    /// Boxed because it is by far the largest variant and most of a run's millions of requests are
    /// writes.
    Range(Box<Range>),
    Txn(Arc<Txn>),
    /// Opens a watch stream. Its responses carry this request's id.
    Watch(Watch),
    /// Ends the watch stream that was opened by the request with this id.
    WatchCancel {
        watch: u64,
    },
    /// Requests a progress notification on a watch stream.
    WatchProgress {
        watch: u64,
    },
    LeaseGrant {
        id: LeaseId,
        ttl: Duration,
    },
    LeaseKeepAlive {
        id: LeaseId,
    },
    LeaseRevoke {
        id: LeaseId,
    },
    LeaseTimeToLive {
        id: LeaseId,
        /// Also return the keys that are attached to the lease.
        keys: bool,
    },
    LeaseList,
    Compact {
        revision: Revision,
    },
    Status,
    /// Returns a hash of all keys and retained versions up to a revision (0: the newest), for
    /// comparing members: `etcdctl endpoint hashkv`.
    HashKv {
        revision: Revision,
    },
    AlarmList,
    /// Clears all alarms of all members: `etcdctl alarm disarm`.
    AlarmDisarm,
    /// Returns the space that compactions freed in this member's database to the file system.
    Defragment,
    /// Adds a member. Its process must have been started with an empty data directory.
    MemberAdd {
        member: Member,
        learner: bool,
    },
    /// Makes a learner that has caught up a voter.
    MemberPromote {
        member: Member,
    },
    MemberRemove {
        member: Member,
    },
    /// Replaces one member by another in one change, through joint consensus. etcdctl has no such
    /// command; it changes one member at a time.
    MemberReplace {
        leaves: Member,
        joins: Member,
    },
    MemberList,
    /// Asks the leader to transfer its leadership to this member.
    MoveLeader {
        to: Member,
    },
    /// Returns the whole store as this member has applied it: `etcdctl snapshot save`.
    Snapshot,
}

/// The id of a lease, chosen by the client. 0 means "no lease".
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize)]
pub struct LeaseId(pub u64);

/// The keys that a request applies to.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum KeyRange {
    One(StoreKey),
    /// All keys with this prefix.
    Prefix(StoreKey),
    /// All keys in `[from, to)`.
    Between(StoreKey, StoreKey),
    /// All keys from this one to the end of the key space.
    From(StoreKey),
}

impl KeyRange {
    #[inline]
    pub fn contains(&self, key: &str) -> bool {
        match self {
            KeyRange::One(one) => **one == *key,
            // Compare the last bytes first, because most prefixes begin with `/registry/`.
            KeyRange::Prefix(prefix) => key.as_bytes().get(..prefix.len()).is_some_and(|start| {
                start.last_chunk::<8>() == prefix.as_bytes().last_chunk() && start == prefix.as_bytes()
            }),
            KeyRange::Between(from, to) => &**from <= key && key < &**to,
            KeyRange::From(from) => &**from <= key,
        }
    }
}

/// A range request: reads the pairs of some keys.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Range {
    pub keys: KeyRange,
    /// The revision to read at. 0 reads the newest state.
    pub revision: Revision,
    /// Maximum number of pairs to return. 0 means no limit.
    pub limit: u32,
    /// True: the member answers from its own state, which may be stale. False: the read is
    /// linearizable.
    pub serializable: bool,
    pub keys_only: bool,
    pub count_only: bool,
    pub sort: Sort,
    // Limits on the revisions of the returned pairs; 0 means no limit. As in etcd,
    // `RangeAnswer::count` ignores them.
    pub min_mod_revision: Revision,
    pub max_mod_revision: Revision,
    pub min_create_revision: Revision,
    pub max_create_revision: Revision,
}

/// The order of the pairs in a response. The default is ascending by key.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Sort {
    pub by: SortTarget,
    pub descending: bool,
}

/// The property by which a range request sorts its pairs.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub enum SortTarget {
    #[default]
    Key,
    Version,
    CreateRevision,
    ModRevision,
    Value,
}

/// The operations of one branch of a transaction, usually one.
pub type Ops = SmallVec<Op, 1>;
/// The results of a branch's operations, in the same order.
pub type Answers = SmallVec<OpAnswer, 1>;

/// A transaction: does `then` if all comparisons hold, and `otherwise` if not.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Txn {
    pub compares: SmallVec<Compare, 1>,
    pub then: Ops,
    pub otherwise: Ops,
}

/// A comparison of a transaction.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Compare {
    /// The comparison must hold for every key in this range.
    pub keys: KeyRange,
    pub target: CompareTarget,
    pub result: CompareResult,
}

/// The property of a key that a comparison checks. An absent key has version, create revision and
/// mod revision 0.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum CompareTarget {
    Version(u64),
    CreateRevision(Revision),
    ModRevision(Revision),
    Value(Value),
    Lease(LeaseId),
}

/// The relation that must hold between the key's property and the given value.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum CompareResult {
    Equal,
    NotEqual,
    Greater,
    Less,
}

/// An operation of a transaction.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Op {
    Range(Box<Range>),
    Put { key: StoreKey, value: Value, lease: LeaseId, options: PutOptions },
    Delete { keys: KeyRange, previous: bool },
    Txn(Box<Txn>),
}

/// The options of a put. All are off by default.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct PutOptions {
    /// Return the previous pair.
    pub previous: bool,
    /// Keep the key's value. The key must exist.
    pub ignore_value: bool,
    /// Keep the key's lease. The key must exist.
    pub ignore_lease: bool,
}

impl Op {
    pub fn put(key: StoreKey, value: Value, lease: LeaseId) -> Op {
        Op::Put { key, value, lease, options: PutOptions::default() }
    }

    pub fn delete(keys: KeyRange) -> Op {
        Op::Delete { keys, previous: false }
    }
}

impl Compare {
    pub fn one(key: StoreKey, target: CompareTarget, result: CompareResult) -> Compare {
        Compare { keys: KeyRange::One(key), target, result }
    }
}

impl Txn {
    /// A transaction that does `op` without a condition.
    pub fn unconditional(op: Op) -> Txn {
        Txn { compares: SmallVec::new(), then: [op].into(), otherwise: Ops::new() }
    }

    /// A transaction that creates the key if it is absent, and otherwise reads it.
    pub fn create(key: StoreKey, value: Value, lease: LeaseId) -> Txn {
        Txn::if_unchanged(key.clone(), Revision::ZERO, Op::put(key, value, lease))
    }

    /// A transaction that does `op` if the key was last written at `revision` (0: if the key is
    /// absent), and otherwise reads the key.
    pub fn if_unchanged(key: StoreKey, revision: Revision, op: Op) -> Txn {
        let compare = Compare::one(key.clone(), CompareTarget::ModRevision(revision), CompareResult::Equal);
        Txn { compares: [compare].into(), then: [op].into(), otherwise: [Op::Range(Range::one(key).into())].into() }
    }

    pub fn is_read_only(&self) -> bool {
        self.then.iter().chain(&self.otherwise).all(|op| match op {
            Op::Range(_) => true,
            Op::Put { .. } | Op::Delete { .. } => false,
            Op::Txn(txn) => txn.is_read_only(),
        })
    }

    pub fn size(&self) -> usize {
        let ops = self.then.iter().chain(&self.otherwise);
        64 * self.compares.len()
            + ops
                .map(|op| match op {
                    Op::Put { key, value, .. } => 24 + key.len() + value.size() as usize,
                    Op::Txn(txn) => txn.size(),
                    Op::Range(_) | Op::Delete { .. } => 64,
                })
                .sum::<usize>()
    }
}

impl Range {
    pub fn one(key: StoreKey) -> Range {
        Range::of(KeyRange::One(key))
    }

    pub fn of(keys: KeyRange) -> Range {
        Range {
            keys,
            revision: Revision::ZERO,
            limit: 0,
            serializable: false,
            keys_only: false,
            count_only: false,
            sort: Sort::default(),
            min_mod_revision: Revision::ZERO,
            max_mod_revision: Revision::ZERO,
            min_create_revision: Revision::ZERO,
            max_create_revision: Revision::ZERO,
        }
    }
}

/// A request to watch keys.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Watch {
    pub keys: KeyRange,
    /// The first revision to report. 0 reports only changes after the watch was created.
    pub start: Revision,
    pub previous_value: bool,
    pub progress_notify: bool,
    pub no_put: bool,
    pub no_delete: bool,
    /// Split events that are larger than the maximum request size into several responses.
    pub fragment: bool,
}

impl Watch {
    /// A watch of all puts and deletions of these keys from revision `start` on (0: from now on),
    /// with all options off.
    pub fn of(keys: KeyRange, start: Revision) -> Watch {
        Watch {
            keys,
            start,
            previous_value: false,
            progress_notify: false,
            no_put: false,
            no_delete: false,
            fragment: false,
        }
    }
}

/// A key and its value, as stored. `cause` is not part of etcd; it records why the pair was
/// written.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct KeyValue {
    pub key: StoreKey,
    pub value: Value,
    pub create_revision: Revision,
    pub mod_revision: Revision,
    pub version: u64,
    pub lease: LeaseId,
    pub cause: Cause,
}

/// A response of an etcd member.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Response {
    /// The id of the request.
    pub id: u64,
    pub member: Member,
    pub revision: Revision,
    pub term: Term,
    pub result: Result<Answer, EtcdError>,
}

/// The contents of a successful response.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Answer {
    Range(RangeAnswer),
    Txn {
        succeeded: bool,
        answers: Answers,
    },
    WatchCreated,
    WatchCanceled {
        compact_revision: Revision,
    },
    /// Events in order. The events of one revision are never split over two answers.
    WatchEvents(Vec<WatchEvent>),
    /// A part of the events, for a watch with `fragment`. More parts follow; the last one is sent
    /// as `WatchEvents`.
    WatchFragment(Vec<WatchEvent>),
    /// All events up to the response's revision have been sent.
    WatchProgress,
    LeaseGranted {
        ttl: Duration,
    },
    /// A `ttl` of zero means that the lease no longer exists.
    LeaseKeptAlive {
        ttl: Duration,
    },
    LeaseRevoked,
    /// `remaining` is `None` if the lease no longer exists.
    LeaseTimeToLive {
        granted: Duration,
        remaining: Option<Duration>,
        keys: Vec<StoreKey>,
    },
    Leases(Vec<LeaseId>),
    Compacted,
    Status(Status),
    /// Members with equal `compact_revision` must have equal hashes.
    HashKv {
        hash: u64,
        compact_revision: Revision,
    },
    Alarms(Vec<(Member, Alarm)>),
    Defragmented,
    /// The membership. Also the answer to a membership change.
    Members(Configuration),
    LeaderMoved,
    Snapshot(Arc<StoreSnapshot>),
}

/// The result of a range request.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct RangeAnswer {
    pub kvs: Vec<KeyValue>,
    /// Number of keys in the range, ignoring the limit.
    pub count: u64,
    pub more: bool,
}

/// The result of an operation in a transaction.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum OpAnswer {
    Range(RangeAnswer),
    Put { previous: Option<Box<KeyValue>> },
    Delete { deleted: u64, previous: Vec<KeyValue> },
    Txn { succeeded: bool, answers: Vec<OpAnswer> },
}

/// A change of a key.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct WatchEvent {
    /// After a put, the new pair. After a delete, the key with the deletion's revision as
    /// `mod_revision` and with `version` 0.
    pub kv: KeyValue,
    pub deleted: bool,
    pub previous: Option<KeyValue>,
}

/// The status of a member, as in `etcdctl endpoint status`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Status {
    pub leader: Option<Member>,
    pub applied: Index,
    /// The size of the database file in bytes, and how much of it is in use.
    pub db_bytes: u64,
    pub db_bytes_in_use: u64,
    pub alarms: Vec<(Member, Alarm)>,
}

/// An alarm that one member raises and all members obey (etcd `api/etcdserverpb/rpc.proto`,
/// `AlarmType`).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub enum Alarm {
    /// The member's database exceeds the quota. Members reject puts until the alarm is disarmed.
    NoSpace,
    /// The member's data is corrupt. Members reject reads and writes.
    Corrupt,
}

/// Errors as clients see them (etcd `api/v3rpc/rpctypes/error.go`).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum EtcdError {
    NoLeader,
    LeaderChanged,
    Timeout,
    TooManyRequests,
    NoSpace,
    Compacted,
    FutureRevision,
    LeaseNotFound,
    LeaseExists,
    /// The TTL exceeds 9,000,000,000 s.
    LeaseTooLong,
    /// A put that keeps the value or the lease was sent for a key that does not exist.
    KeyNotFound,
    /// A put that keeps the value also provides one; `LeaseProvided` is the same for the lease.
    ValueProvided,
    LeaseProvided,
    DuplicateKey,
    /// The transaction has more than 128 operations.
    TooManyOperations,
    TooLarge,
    /// The member has just started and is not ready.
    Unavailable,
    /// A learner serves only serializable reads and its status (`ErrNotSupportedForLearner`).
    Learner,
    MemberNotFound,
    MemberExists,
    MemberNotLearner,
    /// The learner has less than 90 % of the leader's log (`ErrLearnerNotReady`).
    LearnerNotReady,
    TooManyLearners,
    /// The change would leave fewer started members than a quorum (`StrictReconfigCheck`), or
    /// another change is in progress.
    UnhealthyCluster,
    /// Only the leader can do this.
    NotLeader,
    /// The member's data is corrupt (CORRUPT alarm).
    Corrupt,
}

impl fmt::Display for EtcdError {
    /// The texts of etcd `api/v3rpc/rpctypes/error.go`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            EtcdError::NoLeader => "etcdserver: no leader",
            EtcdError::LeaderChanged => "etcdserver: leader changed",
            EtcdError::Timeout => "etcdserver: request timed out",
            EtcdError::TooManyRequests => "etcdserver: too many requests",
            EtcdError::NoSpace => "etcdserver: mvcc: database space exceeded",
            EtcdError::Compacted => "etcdserver: mvcc: required revision has been compacted",
            EtcdError::FutureRevision => "etcdserver: mvcc: required revision is a future revision",
            EtcdError::LeaseNotFound => "etcdserver: requested lease not found",
            EtcdError::LeaseExists => "etcdserver: lease already exists",
            EtcdError::LeaseTooLong => "etcdserver: too large lease TTL",
            EtcdError::KeyNotFound => "etcdserver: key not found",
            EtcdError::ValueProvided => "etcdserver: value is provided",
            EtcdError::LeaseProvided => "etcdserver: lease is provided",
            EtcdError::DuplicateKey => "etcdserver: duplicate key given in txn request",
            EtcdError::TooManyOperations => "etcdserver: too many operations in txn request",
            EtcdError::TooLarge => "etcdserver: request is too large",
            EtcdError::Unavailable => "etcdserver: server is not ready",
            EtcdError::Learner => "etcdserver: rpc not supported for learner",
            EtcdError::MemberNotFound => "etcdserver: member not found",
            EtcdError::MemberExists => "etcdserver: member ID already exist",
            EtcdError::MemberNotLearner => "etcdserver: can only promote a learner member",
            EtcdError::LearnerNotReady => "etcdserver: can only promote a learner member which is in sync with leader",
            EtcdError::TooManyLearners => "etcdserver: too many learner members in cluster",
            EtcdError::UnhealthyCluster => "etcdserver: unhealthy cluster",
            EtcdError::NotLeader => "etcdserver: not leader",
            EtcdError::Corrupt => "etcdserver: corrupt cluster",
        })
    }
}

/// Questions about leases between members. Only the leader knows how much time a lease has left.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum PeerLease {
    Ask { from: Member, number: u64, question: LeaseQuestion },
    Answered { number: u64, result: Result<Answer, EtcdError> },
}

/// A question that a member asks the leader about a lease.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum LeaseQuestion {
    KeepAlive(LeaseId),
    TimeToLive { id: LeaseId, keys: bool },
}

/// The command in a Raft entry of etcd: a mutation, and the request that waits for its result.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Command {
    /// The member that proposed the command and will answer the client, and the number that it gave
    /// the command. Numbers are unique within one start of the member.
    pub origin: Member,
    pub number: u64,
    pub cause: Cause,
    pub mutation: Mutation,
}
// Together with the reference counts, a command fills one cache line.
const _: () = assert!(size_of::<Command>() == 48);

/// A replicated change of the store, its leases, its alarms or the membership.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Mutation {
    Txn(Arc<Txn>),
    LeaseGrant {
        id: LeaseId,
        ttl: Duration,
    },
    LeaseRevoke {
        id: LeaseId,
    },
    /// The time that leases have left by the leader's clock. 0 restores the full TTL.
    LeaseCheckpoint(Box<[(LeaseId, Duration)]>),
    /// A member raises an alarm.
    Alarm {
        member: Member,
        alarm: Alarm,
    },
    AlarmDisarm,
    Compact {
        revision: Revision,
    },
    /// The requested change, so that the member which proposed it can answer. Raft applies the
    /// change that the entry itself carries.
    Membership(Arc<ConfigurationChange>),
    /// Stands for a write that a sleeping routine has left out: it takes a revision and so much
    /// space, but changes no key.
    Counted {
        bytes: u64,
    },
}

impl Command {
    pub fn size(&self) -> usize {
        48 + match &self.mutation {
            Mutation::Txn(txn) => txn.size(),
            Mutation::LeaseCheckpoint(remaining) => 16 * remaining.len(),
            Mutation::LeaseGrant { .. }
            | Mutation::LeaseRevoke { .. }
            | Mutation::Alarm { .. }
            | Mutation::AlarmDisarm
            | Mutation::Compact { .. }
            | Mutation::Counted { .. }
            | Mutation::Membership(_) => 32,
        }
    }
}

/// The whole store as a value. Snapshots carry it, and a cluster with `"initial": "running"` boots
/// from it. It includes all history that the store retains, so that watches and reads of old
/// revisions still work afterwards.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct StoreSnapshot {
    pub revision: Revision,
    /// The compacted revision. It is ignored if `history` is empty; `revision` then counts as
    /// compacted.
    pub compacted: Revision,
    /// The pairs as of revision `compacted`, sorted by key.
    pub kvs: Vec<KeyValue>,
    /// All changes after `compacted`, in order. A deletion has version 0.
    pub history: Vec<KeyValue>,
    pub leases: Vec<LeaseRecord>,
    pub alarms: Vec<(Member, Alarm)>,
    /// The hash of everything that was ever applied: `etcd::store::Store::hash`.
    pub hash: u64,
}

/// A lease as every member stores it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct LeaseRecord {
    pub id: LeaseId,
    pub ttl: Duration,
    /// The remaining time as of the last checkpoint. Zero means the full TTL.
    pub remaining: Duration,
}

/// The effect of one log entry on the store. Each member reports it when it applies an entry that
/// creates a revision.
#[derive(Clone, PartialEq, Debug)]
pub struct Applied {
    pub index: Index,
    pub revision: Revision,
    /// The term of the entry.
    pub term: Term,
    pub cause: Cause,
    /// A hash of this change and all changes before it. Members that applied the same changes have
    /// the same hash.
    pub hash: u64,
    /// Whether the entry was applied under a NOSPACE alarm.
    pub capped: bool,
    /// All changes of the revision in order, with the previous versions. Only the first member that
    /// reports the revision fills this list ([`Outbox::needs_changes`]); under a NOSPACE alarm all
    /// members do.
    ///
    /// [`Outbox::needs_changes`]: super::Outbox::needs_changes
    pub events: Vec<WatchEvent>,
}
