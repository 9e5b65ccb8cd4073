//! Converts the frozen types of format 2 to the current ones.

use clustersim_base::{Digest, Duration, FactId, Index, Revision, Term, Time};
use clustersim_protocol::wire::etcd::{self, LeaseId};
use clustersim_protocol::wire::{self, NodeId, Replica, Server, fact, history};
use clustersim_scheduler::study;

use super::*;

fn all<T, U: From<T>>(items: Vec<T>) -> Vec<U> {
    items.into_iter().map(U::from).collect()
}

fn members(numbers: Vec<u16>) -> Vec<wire::Member> {
    numbers.into_iter().map(wire::Member).collect()
}

impl From<Record> for record::Record {
    fn from(old: Record) -> record::Record {
        record::Record {
            rentals: Vec::new(),
            has_reasons: false,
            failed_checks: Vec::new(),
            images: Default::default(),
            scenario: old.scenario.into(),
            facts: all(old.facts),
            inventory: Default::default(),
            history: old.history.into_iter().map(|(at, event)| (Time::from_nanos(at), event.into())).collect(),
            samples: all(old.samples),
            expectations: all(old.expectations),
            checkpoints: all(old.checkpoints),
            digest: Digest(old.digest),
            trace_digest: Digest(old.trace_digest),
            counts: record::Counts {
                events: old.counts.events,
                messages: old.counts.messages,
                revisions: old.counts.revisions,
                counted_renewals: 0,
            },
            violations: old.violations,
            study: old.study.map(study::Results::from),
            docker: None,
            events: Vec::new(),
            unfinished: Vec::new(),
            failed_steps: Vec::new(),
            assumptions: Vec::new(),
            ending: record::Ending::default(),
            objects: Vec::new(),
        }
    }
}

impl From<ScenarioInfo> for record::ScenarioInfo {
    fn from(old: ScenarioInfo) -> record::ScenarioInfo {
        record::ScenarioInfo {
            name: old.name,
            description: old.description,
            seed: old.seed,
            start: Time::from_nanos(old.start),
            end: Time::from_nanos(old.end),
            nodes: all(old.nodes),
            etcd_members: old.etcd_members,
            faults: all(old.faults),
            traffic: old.traffic,
        }
    }
}

impl From<NodeInfo> for record::NodeInfo {
    fn from(NodeInfo { name, zone, cpu_milli, memory_bytes }: NodeInfo) -> record::NodeInfo {
        record::NodeInfo { name, zone, cpu_milli, memory_bytes }
    }
}

impl From<FaultInfo> for record::FaultInfo {
    fn from(FaultInfo { description, kind, targets, at, until, drawn }: FaultInfo) -> record::FaultInfo {
        let (at, until) = (Time::from_nanos(at), until.map(Time::from_nanos));
        record::FaultInfo { description, kind, variant: Default::default(), targets, at, until, drawn }
    }
}

impl From<Sample> for record::Sample {
    fn from(Sample { at, nodes, etcd }: Sample) -> record::Sample {
        record::Sample { at: Time::from_nanos(at), nodes, etcd: all(etcd) }
    }
}

impl From<EtcdSample> for record::EtcdSample {
    fn from(old: EtcdSample) -> record::EtcdSample {
        record::EtcdSample {
            role: match old.role {
                Role::Down => record::Role::Down,
                Role::Follower => record::Role::Follower,
                Role::Candidate => record::Role::Candidate,
                Role::Leader => record::Role::Leader,
            },
            term: old.term,
            commit: old.commit,
            applied: old.applied,
            revision: old.revision,
            db_bytes: old.db_bytes,
            commit_latency_p99: old.commit_latency_p99.map(Duration::from_nanos),
            no_space: false,
        }
    }
}

impl From<Verdict> for record::Verdict {
    fn from(Verdict { description, held, reached, seen }: Verdict) -> record::Verdict {
        record::Verdict { description, held, reached, seen, formerly: Name::default() }
    }
}

impl From<Checkpoint> for record::Checkpoint {
    fn from(Checkpoint { at, outcome, trace }: Checkpoint) -> record::Checkpoint {
        record::Checkpoint { at: Time::from_nanos(at), outcome: Digest(outcome), trace: Digest(trace) }
    }
}

impl From<Entry> for record::Entry {
    fn from(Entry { id, at, cause, fact: Fact { subject, what } }: Entry) -> record::Entry {
        record::Entry {
            id: FactId(id),
            at: Time::from_nanos(at),
            cause: cause.map(FactId),
            fact: fact::Fact { subject: subject.into(), what: what.into() },
        }
    }
}

impl From<Subject> for fact::Subject {
    fn from(old: Subject) -> fact::Subject {
        match old {
            Subject::Object(key) => fact::Subject::Object(key),
            Subject::Actor(address) => fact::Subject::Actor(address.into()),
            Subject::Place(name) => fact::Subject::Place(name),
            Subject::Run => fact::Subject::Run,
        }
    }
}

impl From<Address> for wire::Address {
    fn from(old: Address) -> wire::Address {
        match old {
            Address::Etcd(number) => wire::Address::Etcd(wire::Member(number)),
            Address::Api(number) => wire::Address::Api(Server(number)),
            Address::Manager(number) => wire::Address::Manager(Replica(number)),
            Address::Scheduler(number) => wire::Address::Scheduler(Replica(number)),
            Address::Kubelet(number) => wire::Address::Kubelet(NodeId(number)),
            Address::Proxy => wire::Address::Proxy,
            Address::Operator => wire::Address::Operator,
            Address::Traffic(number) => wire::Address::Traffic(number),
            Address::ApiBalancer => wire::Address::ApiBalancer,
            Address::Service(ip) => wire::Address::Service(clustersim_objects::pod::PodIp(ip)),
            Address::Pod(ip) => wire::Address::Pod(clustersim_objects::pod::PodIp(ip)),
            Address::EtcdClient(number) => wire::Address::EtcdClient(number),
            Address::Etcdctl => wire::Address::Etcdctl,
        }
    }
}

impl From<Phase> for clustersim_objects::Phase {
    fn from(old: Phase) -> clustersim_objects::Phase {
        match old {
            Phase::Pending => clustersim_objects::Phase::Pending,
            Phase::Running => clustersim_objects::Phase::Running,
            Phase::Succeeded => clustersim_objects::Phase::Succeeded,
            Phase::Failed => clustersim_objects::Phase::Failed,
        }
    }
}

impl From<What> for fact::What {
    fn from(old: What) -> fact::What {
        use fact::What as New;
        let seen = Revision;
        match old {
            What::FaultInjected { fault, description } => New::FaultInjected { fault, description },
            What::FaultEnded { fault, description } => New::FaultEnded { fault, description },
            What::StepDone { step, description } => New::StepDone { step, description, role: Default::default() },
            What::StepFailed { step, error } => {
                New::StepFailed { step, error, reason: Default::default(), needs_force: Vec::new() }
            }
            What::Started => New::Started,
            What::Stopped => New::Stopped,
            What::Silent { of, since } => New::Silent { of: of.into(), since: Duration::from_nanos(since) },
            What::RefusedToStart { reason } => New::RefusedToStart { reason },
            What::BecameFollower { term } => New::BecameFollower { term: Term(term) },
            What::BecameCandidate { term } => New::BecameCandidate { term: Term(term) },
            What::BecameLeader { term } => New::BecameLeader { term: Term(term) },
            What::Committed { revision, index, by } => {
                New::Committed { revision: seen(revision), index: Index(index), by: wire::Member(by) }
            }
            What::Compacted { revision } => New::Compacted { revision: seen(revision) },
            What::Leading => New::Leading,
            What::StoppedLeading => New::StoppedLeading,
            What::Created { revision, uid, owner } => New::Created { revision: seen(revision), uid, owner },
            What::Changed { revision, text } => {
                New::Changed { revision: seen(revision), text, change: Default::default() }
            }
            What::DeletionMarked { revision, grace_seconds } => {
                New::DeletionMarked { revision: seen(revision), grace_seconds }
            }
            What::Removed { revision } => New::Removed { revision: seen(revision) },
            What::PodBound { revision, node } => New::PodBound { revision: seen(revision), node },
            What::PodPhase { revision, phase, reason } => {
                New::PodPhase { revision: seen(revision), phase: phase.into(), reason }
            }
            What::PodReady { revision, ready, reason } => New::PodReady { revision: seen(revision), ready, reason },
            What::NodeReady { revision, status, reason } => New::NodeReady { revision: seen(revision), status, reason },
            What::Tainted { revision, taint } => New::Tainted { revision: seen(revision), taint },
            What::Untainted { revision, taint } => New::Untainted { revision: seen(revision), taint },
            What::Endpoints { revision, ready, total } => New::Endpoints { revision: seen(revision), ready, total },
            What::Replicas { revision, wanted, current, ready, available } => {
                New::Replicas { revision: seen(revision), wanted, current, ready, available }
            }
            What::Unschedulable { message } => New::Unschedulable { message },
            What::Pulled { image } => New::Pulled { image },
            What::PullFailed { image, error } => New::PullFailed { image, error, failure: None },
            What::ContainerStarted { container, attempt } => New::ContainerStarted { container, attempt },
            What::ContainerExited { container, code } => New::ContainerExited { container, code, out_of_memory: None },
            What::ProbeFailed { container, probe } => New::ProbeFailed { container, probe },
            What::Decided { text } => New::decided(text),
            What::Traffic { until, sent, ok, refused, reset, timeout, p50, p99 } => {
                let (p50, p99) = (Duration::from_nanos(p50), Duration::from_nanos(p99));
                New::Traffic { until: Time::from_nanos(until), sent, ok, refused, reset, timeout, p50, p99 }
            }
            What::Membership { voters, outgoing, learners } => {
                New::Membership { voters: members(voters), outgoing: members(outgoing), learners: members(learners) }
            }
            What::LeftCluster => New::LeftCluster,
            What::EtcdOperations { until, sent, ok, failed, unknown, p50, p99 } => {
                let (p50, p99) = (Duration::from_nanos(p50), Duration::from_nanos(p99));
                New::EtcdOperations { until: Time::from_nanos(until), sent, ok, failed, unknown, p50, p99 }
            }
            What::Nominated { node, victims } => New::Nominated { node, victims },
            What::Considered { nodes, feasible, rejected, plugins, best } => {
                New::Considered { nodes, feasible, rejected, plugins, best }
            }
        }
    }
}

impl From<OperationId> for history::OperationId {
    fn from(OperationId { client, number }: OperationId) -> history::OperationId {
        history::OperationId { client, number }
    }
}

impl From<Operation> for history::Operation {
    fn from(Operation { compares, then, otherwise, serializable }: Operation) -> history::Operation {
        let steps = |steps: Vec<Step>| steps.into_iter().map(history::Step::from).collect();
        history::Operation {
            compares: compares
                .into_iter()
                .map(|(key, value)| (history::Key(key), value.map(history::Written)))
                .collect(),
            then: steps(then),
            otherwise: steps(otherwise),
            serializable,
        }
    }
}

impl From<Step> for history::Step {
    fn from(old: Step) -> history::Step {
        match old {
            Step::Read(key) => history::Step::Read(history::Key(key)),
            Step::Write(key, value) => history::Step::Write(history::Key(key), history::Written(value)),
            Step::Delete(key) => history::Step::Delete(history::Key(key)),
        }
    }
}

impl From<Outcome> for history::Outcome {
    fn from(old: Outcome) -> history::Outcome {
        match old {
            Outcome::Done { succeeded, reads, revision, member } => history::Outcome::Done {
                succeeded,
                reads: reads.into_iter().map(|read| read.map(history::Written)).collect(),
                revision: Revision(revision),
                member: wire::Member(member),
            },
            Outcome::Failed => history::Outcome::Failed,
            Outcome::Unknown => history::Outcome::Unknown,
        }
    }
}

impl From<HistoryEvent> for history::HistoryEvent {
    fn from(old: HistoryEvent) -> history::HistoryEvent {
        use history::HistoryEvent as New;
        match old {
            HistoryEvent::Called(id, operation) => New::Called(id.into(), operation.into()),
            HistoryEvent::Returned(id, outcome) => New::Returned(id.into(), outcome.into()),
            HistoryEvent::Watching { client, watch, from } => New::Watching { client, watch, from: Revision(from) },
            HistoryEvent::Watched { client, watch, events } => New::Watched { client, watch, events: all(events) },
            HistoryEvent::Bookmark { client, watch, revision } => {
                New::Bookmark { client, watch, revision: Revision(revision) }
            }
            HistoryEvent::WatchCompacted { client, watch, compact_revision } => {
                New::WatchCompacted { client, watch, compact_revision: Revision(compact_revision) }
            }
            HistoryEvent::LeaseAlive { client, lease, ttl, asked } => {
                let (ttl, asked) = (Duration::from_nanos(ttl), Duration::from_nanos(asked));
                New::LeaseAlive { client, lease: LeaseId(lease), ttl, asked }
            }
            HistoryEvent::LeaseRevoking { client, lease } => New::LeaseRevoking { client, lease: LeaseId(lease) },
        }
    }
}

impl From<WatchEvent> for etcd::WatchEvent {
    fn from(WatchEvent { kv, deleted, previous }: WatchEvent) -> etcd::WatchEvent {
        etcd::WatchEvent { kv: kv.into(), deleted, previous: previous.map(etcd::KeyValue::from) }
    }
}

impl From<KeyValue> for etcd::KeyValue {
    fn from(old: KeyValue) -> etcd::KeyValue {
        let Value::Bytes(bytes) = old.value;
        etcd::KeyValue {
            key: old.key,
            value: etcd::Value::bytes(&bytes),
            create_revision: Revision(old.create_revision),
            mod_revision: Revision(old.mod_revision),
            version: old.version,
            lease: LeaseId(old.lease),
            cause: old.cause,
        }
    }
}

impl From<Results> for study::Results {
    fn from(old: Results) -> study::Results {
        study::Results {
            workload: old.workload,
            policy: old.policy,
            label: old.label,
            load_per_mille: old.load_per_mille,
            gpus: old.gpus,
            nodes: old.nodes,
            curve: study::Curve { columns: all(old.curve) },
            placements: all(old.placements),
            unplaced: all(old.unplaced),
            arrived_milli: old.arrived_milli,
            used_milli: old.used_milli,
            drawn: old.drawn,
        }
    }
}

impl From<Column> for study::Column {
    fn from(Column { allocation, fragment, fragment_ratio }: Column) -> study::Column {
        study::Column { allocation, fragment, fragment_ratio }
    }
}

impl From<Placement> for study::Placement {
    fn from(Placement { pod, node, devices }: Placement) -> study::Placement {
        study::Placement { pod, node, devices }
    }
}

impl From<Unplaced> for study::Unplaced {
    fn from(Unplaced { cpu_milli, gpus, gpu_milli, pods }: Unplaced) -> study::Unplaced {
        study::Unplaced { cpu_milli, gpus, gpu_milli, pods }
    }
}
