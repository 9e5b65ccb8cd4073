//! Format 2 of saved records, which the first release wrote. It uses postcard, which stores no
//! names, so the meaning of a value depends on its position.
//!
//! The layout below gives each value its name. That turns the record into one of format 3, whose
//! reader has the defaults of all later fields. The layout is frozen: the order and types of its
//! variants and fields must not change.

use std::convert::Infallible;

use postcard::{DeserializerError, UnexpectedEnd};
use serde::Serialize;
use serde::de::{DeserializeOwned, Error as _};

type Error = DeserializerError<UnexpectedEnd, Infallible>;

/// Converts the data after the version byte to format 3.
pub fn to_format_3(mut body: &[u8]) -> Result<Vec<u8>, Error> {
    let mut named = Vec::new();
    Record::convert(&mut body, &mut named).map(|()| named)
}

/// A type of the layout.
trait Layout {
    /// Takes one value in postcard from `from`, and appends it to `to` in MessagePack with names.
    fn convert(from: &mut &[u8], to: &mut Vec<u8>) -> Result<(), Error>;
}

fn take<T: DeserializeOwned>(from: &mut &[u8]) -> Result<T, Error> {
    let (value, rest) = postcard::take_from_bytes(from)?;
    *from = rest;
    Ok(value)
}

fn put(value: impl Serialize, to: &mut Vec<u8>) {
    rmp_serde::encode::write(to, &value).expect("a plain value can be written to memory");
}

/// MessagePack's markers of a list and of a map. The number of items follows in four bytes.
const LIST: u8 = 0xdd;
const MAP: u8 = 0xdf;

fn begin(marker: u8, items: u32, to: &mut Vec<u8>) {
    to.push(marker);
    to.extend(items.to_be_bytes());
}

/// Converts values in their order, as a list or as a map with these names.
macro_rules! convert {
    ($from:ident, $to:ident, ($only:ty)) => { <$only>::convert($from, $to)? };
    ($from:ident, $to:ident, ($($item:ty),*)) => {{
        begin(LIST, [$(stringify!($item)),*].len() as u32, $to);
        $(<$item>::convert($from, $to)?;)*
    }};
    ($from:ident, $to:ident, {$($field:ident: $type:ty),* $(,)?}) => {{
        begin(MAP, [$(stringify!($field)),*].len() as u32, $to);
        $(put(stringify!($field), $to); <$type>::convert($from, $to)?;)*
    }};
}

macro_rules! plain {
    ($($type:ty),*) => {
        $(impl Layout for $type {
            fn convert(from: &mut &[u8], to: &mut Vec<u8>) -> Result<(), Error> {
                take::<$type>(from).map(|value| put(value, to))
            }
        })*
    };
}

plain!(bool, u8, u16, u32, u64, u128, i32, i64, String);

impl<T: Layout> Layout for Option<T> {
    fn convert(from: &mut &[u8], to: &mut Vec<u8>) -> Result<(), Error> {
        if take(from)? {
            return T::convert(from, to);
        }
        put((), to);
        Ok(())
    }
}

impl<T: Layout> Layout for Vec<T> {
    fn convert(from: &mut &[u8], to: &mut Vec<u8>) -> Result<(), Error> {
        let items = take(from)?;
        begin(LIST, items, to);
        (0..items).try_for_each(|_| T::convert(from, to))
    }
}

macro_rules! tuples {
    ($(($($item:ident),*)),*) => {
        $(impl<$($item: Layout),*> Layout for ($($item),*) {
            fn convert(from: &mut &[u8], to: &mut Vec<u8>) -> Result<(), Error> {
                convert!(from, to, ($($item),*));
                Ok(())
            }
        })*
    };
}

tuples!((A, B), (A, B, C));

macro_rules! structs {
    ($($name:ident $fields:tt)*) => {
        $(enum $name {}

        impl Layout for $name {
            fn convert(from: &mut &[u8], to: &mut Vec<u8>) -> Result<(), Error> {
                convert!(from, to, $fields);
                Ok(())
            }
        })*
    };
}

/// A variant without fields is its name, and any other a map from its name to its fields.
macro_rules! enums {
    ($($name:ident { $($variant:ident $(= $fields:tt)?),* $(,)? })*) => {
        $(enum $name {}

        impl Layout for $name {
            fn convert(from: &mut &[u8], to: &mut Vec<u8>) -> Result<(), Error> {
                let variants = [$((stringify!($variant), stringify!($($fields)?).is_empty())),*];
                let &(name, is_unit) = variants.get(take::<u32>(from)? as usize).ok_or_else(|| Error::custom("unknown variant"))?;
                if !is_unit {
                    begin(MAP, 1, to);
                }
                put(name, to);
                $($(if name == stringify!($variant) {
                    convert!(from, to, $fields);
                })?)*
                Ok(())
            }
        })*
    };
}

/// Nanoseconds since 2020-01-01T00:00:00Z.
type Instant = u64;
/// Nanoseconds.
type Span = u64;
type Name = String;
/// The path of an object in the store.
type Key = String;

structs! {
    Record {
        scenario: ScenarioInfo, facts: Vec<Entry>, history: Vec<(Instant, HistoryEvent)>, samples: Vec<Sample>,
        expectations: Vec<Verdict>, checkpoints: Vec<Checkpoint>, digest: u128, trace_digest: u128, counts: Counts,
        violations: Vec<Name>, study: Option<Results>,
    }
    ScenarioInfo {
        name: Name, description: Name, seed: u64, start: Instant, end: Instant, nodes: Vec<NodeInfo>, etcd_members: u16,
        faults: Vec<FaultInfo>, traffic: Vec<Key>,
    }
    NodeInfo { name: Name, zone: Name, cpu_milli: i64, memory_bytes: i64 }
    FaultInfo {
        description: Name, kind: Name, targets: Vec<Name>, at: Instant, until: Option<Instant>, drawn: Option<Name>,
    }
    Sample { at: Instant, nodes: Vec<(u32, i64, i64)>, etcd: Vec<EtcdSample> }
    EtcdSample {
        role: Role, term: u64, commit: u64, applied: u64, revision: u64, db_bytes: u64,
        commit_latency_p99: Option<Span>,
    }
    Verdict { description: Name, held: bool, reached: bool, seen: Name }
    Checkpoint { at: Instant, outcome: u128, trace: u128 }
    Counts { events: u64, messages: u64, revisions: u64 }
    Entry { id: u64, at: Instant, cause: Option<u64>, fact: Fact }
    Fact { subject: Subject, what: What }
    OperationId { client: u32, number: u32 }
    Operation { compares: Vec<(u32, Option<u64>)>, then: Vec<Step>, otherwise: Vec<Step>, serializable: bool }
    WatchEvent { kv: KeyValue, deleted: bool, previous: Option<KeyValue> }
    KeyValue { key: String, value: Value, create_revision: u64, mod_revision: u64, version: u64, lease: u64, cause: u64 }
    Results {
        workload: Name, policy: Name, label: Name, load_per_mille: u64, gpus: u64, nodes: u64, curve: Curve,
        placements: Vec<Placement>, unplaced: Vec<Unplaced>, arrived_milli: u64, used_milli: u64, drawn: bool,
    }
    Curve { columns: Vec<Column> }
    Column { allocation: Option<u32>, fragment: Option<u32>, fragment_ratio: Option<u32> }
    Placement { pod: Name, node: Option<Name>, devices: u16 }
    Unplaced { cpu_milli: u64, gpus: u64, gpu_milli: u64, pods: u64 }
}

enums! {
    Role { Down, Follower, Candidate, Leader }
    Subject { Object = (Key), Actor = (Address), Place = (Name), Run }
    Address {
        Etcd = (u16), Api = (u16), Manager = (u16), Scheduler = (u16), Kubelet = (u32), Proxy, Operator,
        Traffic = (u32), ApiBalancer, Service = (u32), Pod = (u32), EtcdClient = (u32), Etcdctl,
    }
    Phase { Pending, Running, Succeeded, Failed }
    What {
        FaultInjected = { fault: u32, description: Name },
        FaultEnded = { fault: u32, description: Name },
        StepDone = { step: u32, description: Name },
        StepFailed = { step: u32, error: Name },
        Started,
        Stopped,
        Silent = { of: Subject, since: Span },
        RefusedToStart = { reason: Name },
        BecameFollower = { term: u64 },
        BecameCandidate = { term: u64 },
        BecameLeader = { term: u64 },
        Committed = { revision: u64, index: u64, by: u16 },
        Compacted = { revision: u64 },
        Leading,
        StoppedLeading,
        Created = { revision: u64, uid: Name, owner: Option<Key> },
        Changed = { revision: u64, text: Name },
        DeletionMarked = { revision: u64, grace_seconds: u64 },
        Removed = { revision: u64 },
        PodBound = { revision: u64, node: Name },
        PodPhase = { revision: u64, phase: Phase, reason: Name },
        PodReady = { revision: u64, ready: bool, reason: Name },
        NodeReady = { revision: u64, status: Name, reason: Name },
        Tainted = { revision: u64, taint: Name },
        Untainted = { revision: u64, taint: Name },
        Endpoints = { revision: u64, ready: u32, total: u32 },
        Replicas = { revision: u64, wanted: u64, current: u64, ready: u64, available: u64 },
        Unschedulable = { message: Name },
        Pulled = { image: Name },
        PullFailed = { image: Name, error: Name },
        ContainerStarted = { container: Name, attempt: u32 },
        ContainerExited = { container: Name, code: i32 },
        ProbeFailed = { container: Name, probe: Name },
        Decided = { text: Name },
        Traffic = { until: Instant, sent: u32, ok: u32, refused: u32, reset: u32, timeout: u32, p50: Span, p99: Span },
        Membership = { voters: Vec<u16>, outgoing: Vec<u16>, learners: Vec<u16> },
        LeftCluster,
        EtcdOperations = { until: Instant, sent: u32, ok: u32, failed: u32, unknown: u32, p50: Span, p99: Span },
        Nominated = { node: Name, victims: Vec<Key> },
        Considered = {
            nodes: u32, feasible: u32, rejected: Vec<(Name, Name, u32)>, plugins: Vec<Name>,
            best: Vec<(Name, Vec<i64>)>,
        },
    }
    Step { Read = (u32), Write = (u32, u64), Delete = (u32) }
    Outcome { Done = { succeeded: bool, reads: Vec<Option<u64>>, revision: u64, member: u16 }, Failed, Unknown }
    HistoryEvent {
        Called = (OperationId, Operation),
        Returned = (OperationId, Outcome),
        Watching = { client: u32, watch: u32, from: u64 },
        Watched = { client: u32, watch: u32, events: Vec<WatchEvent> },
        Bookmark = { client: u32, watch: u32, revision: u64 },
        WatchCompacted = { client: u32, watch: u32, compact_revision: u64 },
        LeaseAlive = { client: u32, lease: u64, ttl: Span, asked: Span },
        LeaseRevoking = { client: u32, lease: u64 },
    }
    // Only load generators write the values in a history. Variant 1 was an API object.
    Value { Bytes = (Vec<u8>) }
}
