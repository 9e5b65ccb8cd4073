//! The types of reports, of loaded scenarios and of the options of a run.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use clustersim::base::{Duration, Name, Time};
use clustersim::controllers::autoscaler::metrics::NamedSource;
use clustersim::engine::Options;
use clustersim::engine::imported::Imported;
use clustersim::engine::plan::{
    DockerPlan, EtcdLoad, Expectation, FaultPlan, Heartbeats, Initial, Machine, NodePlan, Plan, Starts, Timings,
};
use clustersim::engine::record::Record;
use clustersim::host::sim::Progress;
use clustersim::manifest::{Concern, Place};
use clustersim::models::container_engine::RuntimeTimes;
use clustersim::models::images::ImageCatalog;
use clustersim::models::network::Network;
use clustersim::models::workload::Behaviour;
use clustersim::objects::{Key, Object, Phase};
use clustersim::report::clients::Ended;
use clustersim::report::failures::Failures;
use clustersim::report::jobs::{End, Job, JobResult};
use clustersim::report::model::{Bucket, Deleted, FailedRequests, Node, Pod, PodState, Replicas, Workload};
use clustersim::report::origin::Origin;
use clustersim::report::{Clients, Model, Recovery, Report, ReportError, Window};
use clustersim::scenario::{InputError, Loaded, Source, Warning};
use clustersim::scheduler::study::Study;
use clustersim::scheduler::study::timed::FixedDelays;
use clustersim::wire::MachineId;
use clustersim::wire::history::{Operation, OperationId, Outcome};
use clustersim::{engine, operator, report};

structs! {
    Options { codec: bool, shuffle_ties: Option<u64>, check_full: bool, exact: bool }
    Plan {
        name: Name, description: Name, seed: u64, start: Time, duration: Duration, stop_after: Option<Duration>,
        machines: Vec<Machine>, etcd: Vec<MachineId>, etcd_initial: usize, api_servers: Vec<MachineId>,
        managers: Vec<MachineId>, schedulers: Vec<MachineId>, nodes: Vec<NodePlan>, network: Network,
        heartbeats: Heartbeats, images: ImageCatalog, runtime: RuntimeTimes, starts: Starts, timings: Timings,
        workload: Vec<Arc<Object>>, initial: Initial, imported: Option<Imported>, behaviours: BTreeMap<Name, Behaviour>,
        traffic: Vec<engine::plan::Traffic>, metrics: BTreeMap<Name, NamedSource>, etcd_load: Vec<EtcdLoad>,
        steps: Vec<operator::Step>, etcd_steps: Vec<operator::etcdctl::Step>, faults: Vec<FaultPlan>,
        expectations: Vec<Expectation>, study: Option<Arc<Study>>, scheduler_alone: Option<FixedDelays>,
        docker: Option<Arc<DockerPlan>>,
    }
    Progress { elapsed: Duration, events: u64 }
    Place { line: u32, column: u32 }
    Clients<'static> {
        operations: Vec<Ended<'static>>, buckets: Vec<Bucket>, p50: Option<Duration>, p99: Option<Duration>,
        longest_write_gap: Option<(Time, Duration)>,
    }
    Model<'static> {
        record: &'static Record, start: Time, end: Time, pods: Vec<Pod<'static>>, nodes: Vec<Node<'static>>,
        workloads: Vec<Workload<'static>>, traffic: Vec<report::model::Traffic<'static>>, reactions: Vec<usize>,
        failed_requests: Vec<FailedRequests<'static>>, steps: Vec<report::origin::Step<'static>>,
    }
    Recovery {
        origin: Origin, workload: Option<usize>, at: Time, detected: Option<Time>, evicted: Option<Time>,
        evicted_last: Option<Time>, lost: usize, replaced: Option<Time>, ready_again: Option<Time>, unavailable: u128,
        down: Duration, requests: Option<Failures>,
    }
    Report<'static> {
        model: Model<'static>, window: Window, recovery: Vec<Recovery>, other_losses: Vec<Recovery>,
        jobs: Vec<Job<'static>>, clients: Clients<'static>,
    }
    Window { start: Time, end: Time }
    Ended<'static> {
        id: OperationId, called: Time, operation: &'static Operation, returned: Option<(Time, &'static Outcome)>,
    }
    Failures { service: usize, requests: u64, first: Time, last: Time, worst: Time, most: u64 }
    End<'static> { at: Time, result: JobResult, reason: &'static str }
    Job<'static> {
        key: &'static Key, cron_job: Option<&'static Key>, scheduled: Option<Time>, created: Time,
        started: Option<Time>, end: Option<End<'static>>, attempts: u64, exit_code: Option<i32>,
    }
    Bucket { at: Time, sent: u32, ok: u32, refused: u32, reset: u32, timeout: u32, p50: Duration, p99: Duration }
    Deleted { at: Time, fact: usize }
    FailedRequests<'static> { service: &'static Key, at: Time, requests: u32, fact: usize }
    Node<'static> {
        name: &'static str, zone: &'static str, cpu_milli: i64, memory_bytes: i64, ready: Vec<(Time, &'static str)>,
    }
    Pod<'static> {
        key: &'static Key, uid: &'static str, workload: Option<usize>, created: Time, bound: Option<(Time, usize)>,
        started: Option<Time>, ready: Option<Time>, deleted: Option<Deleted>, removed: Option<Time>, restarts: u32,
        phase: Phase, is_ready: bool, states: Vec<(Time, PodState)>, exits: Vec<usize>,
    }
    Replicas { at: Time, wanted: u64, ready: u64, available: u64, fact: usize }
    report::model::Traffic<'static> { service: &'static Key, buckets: Vec<Bucket> }
    Workload<'static> { key: &'static Key, steps: Vec<Replicas> }
    report::origin::Step<'static> { number: u32, description: &'static str, began: Time, ended: Option<Time> }
    InputError {
        file: String, place: Option<Place>, path: String, message: String, expected: Option<Box<str>>,
        suggestion: Option<Box<str>>,
    }
    Loaded {
        plan: Plan, warnings: Vec<Warning>, assumptions: Vec<Warning>, partly_modelled: usize, resolved: String,
        written_out: Option<String>,
    }
    Source { file: String, text: Vec<u8>, folder: Option<PathBuf> }
    Warning { concern: Concern, file: String, place: Option<Place>, path: String, message: String }
}

enums! {
    Concern { Workload(String), CustomKind(String), Selector(String), Mistake, Other, StoredKind(String), Field }
    ReportError {
        Folder { path: PathBuf, source: std::io::Error },
        Full { path: PathBuf },
        Write { path: PathBuf, source: std::io::Error },
        Read { path: PathBuf, source: std::io::Error },
        Malformed { path: PathBuf, why: String },
    }
    JobResult { Complete, Failed, Deleted }
    PodState { Pending, Starting, Ready, NotReady, Terminating, Finished }
    Origin { Start, Fault(usize), Step(u32), Unknown }
}
