//! Format 2 of saved records, which the first release wrote. It uses postcard, which stores no
//! names, so the meaning of a value depends on its position.
//!
//! These types are frozen: the order and types of their variants and fields must not change. Only
//! the conversion to the current record may change.

mod conversion;

use std::sync::Arc;

use clustersim_base::Name;
use clustersim_objects::Key;
use clustersim_simulator::engine::record;
use serde::Deserialize;

/// Reads a record of format 2. `body` is the data after the version byte.
pub fn read(body: &[u8]) -> Result<record::Record, postcard::Error> {
    postcard::from_bytes::<Record>(body).map(record::Record::from)
}

/// Nanoseconds since 2020-01-01T00:00:00Z.
type Instant = u64;
/// Nanoseconds.
type Span = u64;

#[derive(Deserialize)]
struct Record {
    scenario: ScenarioInfo,
    facts: Vec<Entry>,
    history: Vec<(Instant, HistoryEvent)>,
    samples: Vec<Sample>,
    expectations: Vec<Verdict>,
    checkpoints: Vec<Checkpoint>,
    digest: u128,
    trace_digest: u128,
    counts: Counts,
    violations: Vec<Name>,
    study: Option<Results>,
}

#[derive(Deserialize)]
struct ScenarioInfo {
    name: Name,
    description: Name,
    seed: u64,
    start: Instant,
    end: Instant,
    nodes: Vec<NodeInfo>,
    etcd_members: u16,
    faults: Vec<FaultInfo>,
    traffic: Vec<Key>,
}

#[derive(Deserialize)]
struct NodeInfo {
    name: Name,
    zone: Name,
    cpu_milli: i64,
    memory_bytes: i64,
}

#[derive(Deserialize)]
struct FaultInfo {
    description: Name,
    kind: Name,
    targets: Vec<Name>,
    at: Instant,
    until: Option<Instant>,
    drawn: Option<Name>,
}

#[derive(Deserialize)]
struct Sample {
    at: Instant,
    nodes: Arc<[(u32, i64, i64)]>,
    etcd: Vec<EtcdSample>,
}

#[derive(Deserialize)]
struct EtcdSample {
    role: Role,
    term: u64,
    commit: u64,
    applied: u64,
    revision: u64,
    db_bytes: u64,
    commit_latency_p99: Option<Span>,
}

#[derive(Deserialize)]
enum Role {
    Down,
    Follower,
    Candidate,
    Leader,
}

#[derive(Deserialize)]
struct Verdict {
    description: Name,
    held: bool,
    reached: bool,
    seen: Name,
}

#[derive(Deserialize)]
struct Checkpoint {
    at: Instant,
    outcome: u128,
    trace: u128,
}

#[derive(Deserialize)]
struct Counts {
    events: u64,
    messages: u64,
    revisions: u64,
}

#[derive(Deserialize)]
struct Entry {
    id: u64,
    at: Instant,
    cause: Option<u64>,
    fact: Fact,
}

#[derive(Deserialize)]
struct Fact {
    subject: Subject,
    what: What,
}

#[derive(Deserialize)]
enum Subject {
    Object(Key),
    Actor(Address),
    Place(Name),
    Run,
}

#[derive(Deserialize)]
enum Address {
    Etcd(u16),
    Api(u16),
    Manager(u16),
    Scheduler(u16),
    Kubelet(u32),
    Proxy,
    Operator,
    Traffic(u32),
    ApiBalancer,
    Service(u32),
    Pod(u32),
    EtcdClient(u32),
    Etcdctl,
}

#[derive(Deserialize)]
enum Phase {
    Pending,
    Running,
    Succeeded,
    Failed,
}

#[derive(Deserialize)]
enum What {
    FaultInjected {
        fault: u32,
        description: Name,
    },
    FaultEnded {
        fault: u32,
        description: Name,
    },
    StepDone {
        step: u32,
        description: Name,
    },
    StepFailed {
        step: u32,
        error: Name,
    },
    Started,
    Stopped,
    Silent {
        of: Subject,
        since: Span,
    },
    RefusedToStart {
        reason: Name,
    },
    BecameFollower {
        term: u64,
    },
    BecameCandidate {
        term: u64,
    },
    BecameLeader {
        term: u64,
    },
    Committed {
        revision: u64,
        index: u64,
        by: u16,
    },
    Compacted {
        revision: u64,
    },
    Leading,
    StoppedLeading,
    Created {
        revision: u64,
        uid: Name,
        owner: Option<Key>,
    },
    Changed {
        revision: u64,
        text: Name,
    },
    DeletionMarked {
        revision: u64,
        grace_seconds: u64,
    },
    Removed {
        revision: u64,
    },
    PodBound {
        revision: u64,
        node: Name,
    },
    PodPhase {
        revision: u64,
        phase: Phase,
        reason: Name,
    },
    PodReady {
        revision: u64,
        ready: bool,
        reason: Name,
    },
    NodeReady {
        revision: u64,
        status: Name,
        reason: Name,
    },
    Tainted {
        revision: u64,
        taint: Name,
    },
    Untainted {
        revision: u64,
        taint: Name,
    },
    Endpoints {
        revision: u64,
        ready: u32,
        total: u32,
    },
    Replicas {
        revision: u64,
        wanted: u64,
        current: u64,
        ready: u64,
        available: u64,
    },
    Unschedulable {
        message: Name,
    },
    Pulled {
        image: Name,
    },
    PullFailed {
        image: Name,
        error: Name,
    },
    ContainerStarted {
        container: Name,
        attempt: u32,
    },
    ContainerExited {
        container: Name,
        code: i32,
    },
    ProbeFailed {
        container: Name,
        probe: Name,
    },
    Decided {
        text: Name,
    },
    Traffic {
        until: Instant,
        sent: u32,
        ok: u32,
        refused: u32,
        reset: u32,
        timeout: u32,
        p50: Span,
        p99: Span,
    },
    Membership {
        voters: Vec<u16>,
        outgoing: Vec<u16>,
        learners: Vec<u16>,
    },
    LeftCluster,
    EtcdOperations {
        until: Instant,
        sent: u32,
        ok: u32,
        failed: u32,
        unknown: u32,
        p50: Span,
        p99: Span,
    },
    Nominated {
        node: Name,
        victims: Vec<Key>,
    },
    Considered {
        nodes: u32,
        feasible: u32,
        rejected: Vec<(Name, Name, u32)>,
        plugins: Vec<Name>,
        best: Vec<(Name, Vec<i64>)>,
    },
}

#[derive(Deserialize)]
struct OperationId {
    client: u32,
    number: u32,
}

#[derive(Deserialize)]
struct Operation {
    compares: Vec<(u32, Option<u64>)>,
    then: Vec<Step>,
    otherwise: Vec<Step>,
    serializable: bool,
}

#[derive(Deserialize)]
enum Step {
    Read(u32),
    Write(u32, u64),
    Delete(u32),
}

#[derive(Deserialize)]
enum Outcome {
    Done { succeeded: bool, reads: Vec<Option<u64>>, revision: u64, member: u16 },
    Failed,
    Unknown,
}

#[derive(Deserialize)]
enum HistoryEvent {
    Called(OperationId, Operation),
    Returned(OperationId, Outcome),
    Watching { client: u32, watch: u32, from: u64 },
    Watched { client: u32, watch: u32, events: Vec<WatchEvent> },
    Bookmark { client: u32, watch: u32, revision: u64 },
    WatchCompacted { client: u32, watch: u32, compact_revision: u64 },
    LeaseAlive { client: u32, lease: u64, ttl: Span, asked: Span },
    LeaseRevoking { client: u32, lease: u64 },
}

#[derive(Deserialize)]
struct WatchEvent {
    kv: KeyValue,
    deleted: bool,
    previous: Option<KeyValue>,
}

#[derive(Deserialize)]
struct KeyValue {
    key: Arc<str>,
    value: Value,
    create_revision: u64,
    mod_revision: u64,
    version: u64,
    lease: u64,
    cause: clustersim_base::Cause,
}

/// The values in a history. Only load generators write them. (Variant 1 was an API object.)
#[derive(Deserialize)]
enum Value {
    Bytes(Vec<u8>),
}

#[derive(Deserialize)]
struct Results {
    workload: Name,
    policy: Name,
    label: Name,
    load_per_mille: u64,
    gpus: u64,
    nodes: u64,
    curve: Vec<Column>,
    placements: Vec<Placement>,
    unplaced: Vec<Unplaced>,
    arrived_milli: u64,
    used_milli: u64,
    drawn: bool,
}

#[derive(Deserialize)]
struct Column {
    allocation: Option<u32>,
    fragment: Option<u32>,
    fragment_ratio: Option<u32>,
}

#[derive(Deserialize)]
struct Placement {
    pod: Name,
    node: Option<Name>,
    devices: u16,
}

#[derive(Deserialize)]
struct Unplaced {
    cpu_milli: u64,
    gpus: u64,
    gpu_milli: u64,
    pods: u64,
}
