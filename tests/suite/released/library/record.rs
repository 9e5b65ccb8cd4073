//! The record and the types of its fields, except for objects of Kubernetes.

use std::collections::BTreeMap;
use std::sync::Arc;

use clustersim::base::{Cause, Digest, Duration, FactId, Histogram, Index, Name, Revision, Term, Time};
use clustersim::docker::host::{Condition, HostFact, HostRecord, UpResult};
use clustersim::docker::results::{HostResults, Served};
use clustersim::docker::state::{ContainerState, EngineEvent, EventKind, Health, Status};
use clustersim::docker::story::{Note, NoteId, Story};
use clustersim::engine::record::{
    Checkpoint, Counts, Ending, Entry, EtcdSample, EventObject, EventVersion, FaultInfo, FinalObject, MissedRuns,
    NodeInfo, Overload, Record, Role, Sample, ScenarioInfo, UnfinishedRollout, UnfinishedStep, Verdict, WaitingPods,
};
use clustersim::models::registry::log::{ImageBuild, ImageLog, ImageRemoval, ImageTransfer};
use clustersim::objects::pod::PodIp;
use clustersim::objects::{Key, List, Object, Phase, Uid};
use clustersim::scheduler::study::{Column, Curve, Placement, Results, Unplaced};
use clustersim::wire::container::RuntimeError;
use clustersim::wire::etcd::{KeyValue, LeaseId, StoreKey, Value, WatchEvent};
use clustersim::wire::fact::{Fact, Subject};
use clustersim::wire::history::{HistoryEvent, Operation, OperationId, Outcome, Step, Steps, Written};
use clustersim::wire::{Address, InvolvedObject, Member, NodeId, Replica, Server};
use clustersim::{docker, wire};

structs! {
    Digest { 0: u128 }
    FactId { 0: u64 }
    Index { 0: u64 }
    Revision { 0: u64 }
    Term { 0: u64 }
    HostFact { at: Time, subject: Name, what: docker::host::What }
    HostRecord { facts: Vec<HostFact>, containers: Vec<(Name, ContainerState)>, up: UpResult, story: Story }
    HostResults { record: HostRecord, requests: Vec<Served>, acts: Vec<(Time, String)> }
    Served { container: Name, start: Time, end: Time, sent: u64, failed: Vec<(Time, u64)>, longest_gap: Duration }
    ContainerState {
        status: Status, running: bool, paused: bool, restarting: bool, oom_killed: bool, dead: bool, exit_code: i32,
        error: String, restart_count: u32, health: Option<Health>, failing_streak: u32, started_at: Option<Time>,
        finished_at: Option<Time>,
    }
    EngineEvent { kind: EventKind, action: String, attributes: Vec<(Name, String)> }
    Note { at: Time, container: Name, text: String, cause: Option<NoteId> }
    Story { notes: Vec<Note>, services: BTreeMap<Name, Name> }
    Checkpoint { at: Time, outcome: Digest, trace: Digest }
    Counts { events: u64, messages: u64, revisions: u64, counted_renewals: u64 }
    Ending {
        rollouts: Vec<UnfinishedRollout>, waiting: Vec<WaitingPods>, missed_runs: Vec<MissedRuns>,
        overloads: Vec<Overload>,
    }
    Entry { id: FactId, at: Time, cause: Option<FactId>, fact: Fact }
    EtcdSample {
        role: Role, term: u64, commit: u64, applied: u64, revision: u64, db_bytes: u64,
        commit_latency_p99: Option<Duration>, no_space: bool,
    }
    EventObject {
        first: Time, reporter: Address, component: Arc<Name>, about: InvolvedObject, warning: bool, reason: Arc<Name>,
        action: Arc<Name>, created: EventVersion, updates: List<EventVersion>,
    }
    EventVersion { at: Time, last: Time, count: u32, message: Name }
    FaultInfo { description: Name, kind: Name, targets: Vec<Name>, at: Time, until: Option<Time>, drawn: Option<Name> }
    FinalObject { 0: Arc<Object> }
    MissedRuns { cron_job: Key, runs: u64, first: Vec<Time> }
    NodeInfo { name: Name, zone: Name, cpu_milli: i64, memory_bytes: i64 }
    Overload { service: Key, first: Time, last: Time, refused: u64, timed_out: u64 }
    Record {
        scenario: ScenarioInfo, facts: Vec<Entry>, history: Vec<(Time, HistoryEvent)>, events: Vec<EventObject>,
        samples: Vec<Sample>, expectations: Vec<Verdict>, checkpoints: Vec<Checkpoint>, digest: Digest,
        trace_digest: Digest, counts: Counts, violations: Vec<Name>, study: Option<Results>,
        docker: Option<HostResults>, unfinished: Vec<UnfinishedStep>, failed_steps: Vec<UnfinishedStep>,
        assumptions: Vec<Name>, ending: Ending, objects: Vec<FinalObject>, images: ImageLog,
    }
    Sample { at: Time, nodes: Arc<[(u32, i64, i64)]>, etcd: Vec<EtcdSample> }
    ScenarioInfo {
        name: Name, description: Name, seed: u64, start: Time, end: Time, nodes: Vec<NodeInfo>, etcd_members: u16,
        faults: Vec<FaultInfo>, traffic: Vec<Key>,
    }
    UnfinishedRollout { workload: Key, progress: Name }
    UnfinishedStep { at: Time, description: Name, reason: Name, may_fail: bool }
    Verdict { description: Name, held: bool, reached: bool, seen: Name, formerly: Name }
    WaitingPods {
        workload: Option<Key>, pods: u64, first: Option<Key>, state: Name, reason: Name, since: Option<Time>,
    }
    ImageBuild { image: Name, begun: Time, takes: Duration, summary: Name, may_fail: bool }
    ImageLog { transfers: Vec<ImageTransfer>, builds: Vec<ImageBuild>, removals: Vec<ImageRemoval>, detailed: bool }
    ImageRemoval { at: Time, node: Name, image: Name, freed: u64 }
    ImageTransfer {
        image: Name, node: Option<Name>, pods: Vec<Key>, server: Name, waited: Duration, begun: Time,
        resolved: Option<Time>, transferred: Option<Time>, ended: Option<Time>, error: Option<RuntimeError>,
        fault: Option<FactId>, layers: usize, present: usize, mounted: usize, bytes: u64, retries: u64,
    }
    Column { allocation: Option<u32>, fragment: Option<u32>, fragment_ratio: Option<u32> }
    Curve { columns: Vec<Column> }
    Placement { pod: Name, node: Option<Name>, devices: u16 }
    Results {
        workload: Name, policy: Name, label: Name, load_per_mille: u64, gpus: u64, nodes: u64, curve: Curve,
        placements: Vec<Placement>, unplaced: Vec<Unplaced>, arrived_milli: u64, used_milli: u64, drawn: bool,
    }
    Unplaced { cpu_milli: u64, gpus: u64, gpu_milli: u64, pods: u64 }
    InvolvedObject { key: Key, uid: Uid, revision: Revision, field_path: Name }
    Member { 0: u16 }
    NodeId { 0: u32 }
    Replica { 0: u16 }
    Server { 0: u16 }
    KeyValue {
        key: StoreKey, value: Value, create_revision: Revision, mod_revision: Revision, version: u64, lease: LeaseId,
        cause: Cause,
    }
    LeaseId { 0: u64 }
    WatchEvent { kv: KeyValue, deleted: bool, previous: Option<KeyValue> }
    Fact { subject: Subject, what: wire::fact::What }
    wire::history::Key { 0: u32 }
    Operation {
        compares: Vec<(wire::history::Key, Option<Written>)>, then: Steps, otherwise: Steps, serializable: bool,
    }
    OperationId { client: u32, number: u32 }
    Written { 0: u64 }
}

enums! {
    Condition { Started, Healthy, CompletedSuccessfully }
    UpResult { Started(Time), Failed { at: Time, message: String }, Waiting { service: Name, dependency: Name } }
    docker::host::What {
        Event(EngineEvent), State(Option<ContainerState>), Output(String), Serves(bool),
        RestartPlanned { after: Duration },
        Waits { dependency: Name, condition: Condition },
        Skips { dependency: Name, reason: String },
        Answer { command: String, code: i32, stdout: String, stderr: String },
        EngineEnded, EngineReady,
    }
    EventKind { Container, Network }
    Health { Starting, Healthy, Unhealthy }
    Status { Created, Running, Paused, Restarting, Removing, Exited, Dead }
    Role { Down, Follower, Candidate, Leader }
    Address {
        Etcd(Member), Api(Server), Manager(Replica), Scheduler(Replica), Kubelet(NodeId), Proxy, Operator, Traffic(u32),
        ApiBalancer, Service(PodIp), Pod(PodIp), EtcdClient(u32), Etcdctl,
    }
    RuntimeError { ImageNotFound, RegistryUnavailable, Engine, TooManyRequests, Unauthorized, NoPlatform, NoSpace }
    Subject { Object(Key), Actor(Address), Place(Name), Run }
    wire::fact::What {
        FaultInjected { fault: u32, description: Name },
        FaultEnded { fault: u32, description: Name },
        StepBegan { step: u32, description: Name },
        StepDone { step: u32, description: Name },
        StepFailed { step: u32, error: Name },
        Started, Stopped,
        Silent { of: Subject, since: Duration },
        RefusedToStart { reason: Name },
        BecameFollower { term: Term },
        BecameCandidate { term: Term },
        BecameLeader { term: Term },
        Committed { revision: Revision, index: Index, by: Member },
        Compacted { revision: Revision },
        Leading, StoppedLeading,
        Created { revision: Revision, uid: Name, owner: Option<Key> },
        Changed { revision: Revision, text: Name },
        DeletionMarked { revision: Revision, grace_seconds: u64 },
        Removed { revision: Revision },
        PodBound { revision: Revision, node: Name },
        PodPhase { revision: Revision, phase: Phase, reason: Name },
        PodReady { revision: Revision, ready: bool, reason: Name },
        NodeReady { revision: Revision, status: Name, reason: Name },
        Tainted { revision: Revision, taint: Name },
        Untainted { revision: Revision, taint: Name },
        Endpoints { revision: Revision, ready: u32, total: u32 },
        Replicas { revision: Revision, wanted: u64, current: u64, ready: u64, available: u64 },
        JobFinished { revision: Revision, succeeded: bool, reason: Name },
        Unschedulable { message: Name },
        Pulled { image: Name },
        PullFailed { image: Name, error: Name },
        ContainerStarted { container: Name, attempt: u32 },
        ContainerExited { container: Name, code: i32, out_of_memory: Option<Name> },
        ProbeFailed { container: Name, probe: Name },
        Decided { text: Name },
        Autoscaled { metric: Name, current: Name, target: Name, replicas: u64, wanted: u64, limited_by: Name },
        Traffic {
            until: Time, sent: u32, ok: u32, refused: u32, reset: u32, timeout: u32, p50: Duration, p99: Duration,
        },
        ResponseTimes { until: Time, sent: u32, retries: u32, times: Histogram },
        Membership { voters: Vec<Member>, outgoing: Vec<Member>, learners: Vec<Member> },
        LeftCluster,
        EtcdOperations { until: Time, sent: u32, ok: u32, failed: u32, unknown: u32, p50: Duration, p99: Duration },
        Nominated { node: Name, victims: Vec<Key> },
        Considered {
            nodes: u32, feasible: u32, rejected: Vec<(Name, Name, u32)>, plugins: Vec<Name>,
            best: Vec<(Name, Vec<i64>)>,
        },
    }
    HistoryEvent {
        Called(OperationId, Operation), Returned(OperationId, Outcome),
        Watching { client: u32, watch: u32, from: Revision },
        Watched { client: u32, watch: u32, events: Vec<WatchEvent> },
        Bookmark { client: u32, watch: u32, revision: Revision },
        WatchCompacted { client: u32, watch: u32, compact_revision: Revision },
        LeaseAlive { client: u32, lease: LeaseId, ttl: Duration, asked: Duration },
        LeaseRevoking { client: u32, lease: LeaseId },
    }
    Outcome {
        Done { succeeded: bool, reads: Vec<Option<Written>>, revision: Revision, member: Member },
        Failed, Unknown,
    }
    Step { Read(wire::history::Key), Write(wire::history::Key, Written), Delete(wire::history::Key) }
}

aliases! {
    NoteId = usize;
    StoreKey = Arc<str>;
}
