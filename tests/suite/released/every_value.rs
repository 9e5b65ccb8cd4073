//! A record with every kind of value that 0.1.0 could write.

use clustersim::base::{Cause, Digest, Duration, FactId, Index, Name, Revision, Term, Time};
use clustersim::engine::record::{
    Checkpoint, Column, Counts, Curve, Entry, EtcdSample, FaultInfo, FaultKind, NodeInfo, Record, Results, Role,
    Sample, ScenarioInfo, Unplaced, Verdict,
};
use clustersim::objects::pod::PodIp;
use clustersim::objects::{Change, Key, Kind, Phase};
use clustersim::scheduler::study::Placement;
use clustersim::wire::etcd::{KeyValue, LeaseId, Value, WatchEvent};
use clustersim::wire::fact::{Fact, Subject, What};
use clustersim::wire::history::{self, HistoryEvent, Operation, OperationId, Outcome, Step, Written};
use clustersim::wire::reasons::{Detail, StepRole};
use clustersim::wire::{Address, Member, NodeId, Replica, Server};

/// A fact of each kind, with subjects and addresses of each kind.
pub fn every_fact() -> Vec<Entry> {
    let name = Name::new;
    let (revision, term, until) = (Revision(300), Term(7), Time::from_secs(61));
    let (p50, p99) = (Duration::from_micros(900), Duration::from_millis(250));
    let web = Key::new(Kind::Deployment, "default", "web");
    let pod = Key::pod("default", "web-1");
    let member = |number| Subject::Actor(Address::Etcd(Member(number)));
    let ip = PodIp(0x0a01_0203);
    let facts = vec![
        (Subject::Run, What::FaultInjected { fault: 0, description: name("power loss of worker-1") }),
        (Subject::Place(name("zone a")), What::FaultEnded { fault: 200, description: name("Übung") }),
        (Subject::Run, What::StepDone { step: 1, description: name("drain worker-1") }),
        (Subject::Run, What::StepFailed { step: 2, error: name("") }),
        (Subject::Actor(Address::Api(Server(1))), What::Started),
        (Subject::Actor(Address::Manager(Replica(2))), What::Stopped),
        (member(1), What::Silent { of: member(2), since: Duration::from_secs(40) }),
        (member(3), What::RefusedToStart { reason: name("checksum") }),
        (member(1), What::BecameFollower { term }),
        (member(1), What::BecameCandidate { term }),
        (member(1), What::BecameLeader { term }),
        (member(1), What::Committed { revision, index: Index(70_000), by: Member(300) }),
        (member(1), What::Compacted { revision }),
        (Subject::Actor(Address::Scheduler(Replica(1))), What::Leading),
        (Subject::Actor(Address::Scheduler(Replica(1))), What::StoppedLeading),
        (
            Subject::Object(pod.clone()),
            What::Created { revision, uid: name("00000000-0000-0000-0000-000000000001"), owner: Some(web.clone()) },
        ),
        (Subject::Object(web.clone()), What::Created { revision, uid: name("2"), owner: None }),
        (Subject::Object(web.clone()), What::Changed { revision, text: name("scaled to 5") }),
        (Subject::Object(pod.clone()), What::DeletionMarked { revision, grace_seconds: 30 }),
        (Subject::Object(pod.clone()), What::Removed { revision }),
        (Subject::Object(pod.clone()), What::PodBound { revision, node: name("worker-1") }),
        (Subject::Object(pod.clone()), What::PodPhase { revision, phase: Phase::Pending, reason: name("") }),
        (Subject::Object(pod.clone()), What::PodPhase { revision, phase: Phase::Running, reason: name("") }),
        (Subject::Object(pod.clone()), What::PodPhase { revision, phase: Phase::Succeeded, reason: name("") }),
        (Subject::Object(pod.clone()), What::PodPhase { revision, phase: Phase::Failed, reason: name("Evicted") }),
        (Subject::Object(pod.clone()), What::PodReady { revision, ready: true, reason: name("") }),
        (Subject::Object(pod.clone()), What::PodReady { revision, ready: false, reason: name("NotReady") }),
        (
            Subject::Object(Key::node("worker-1")),
            What::NodeReady { revision, status: name("Unknown"), reason: name("NodeStatusUnknown") },
        ),
        (Subject::Object(Key::node("worker-1")), What::Tainted { revision, taint: name("a=b:NoSchedule") }),
        (Subject::Object(Key::node("worker-1")), What::Untainted { revision, taint: name("a=b:NoSchedule") }),
        (
            Subject::Object(Key::new(Kind::Service, "default", "web")),
            What::Endpoints { revision, ready: 2, total: 300 },
        ),
        (
            Subject::Object(web.clone()),
            What::Replicas { revision, wanted: 5, current: 4, ready: 3, available: 1 << 40 },
        ),
        (Subject::Object(pod.clone()), What::Unschedulable { message: name("0/3 nodes are available") }),
        (Subject::Actor(Address::Kubelet(NodeId(70_000))), What::Pulled { image: name("nginx:1.29") }),
        (
            Subject::Actor(Address::Kubelet(NodeId(0))),
            What::PullFailed { image: name("nginx:1.29"), error: name("registry down") },
        ),
        (Subject::Object(pod.clone()), What::ContainerStarted { container: name("nginx"), attempt: 128 }),
        (
            Subject::Object(pod.clone()),
            What::ContainerExited { container: name("nginx"), code: 137, out_of_memory: None },
        ),
        (
            Subject::Object(pod.clone()),
            What::ContainerExited { container: name("nginx"), code: -1, out_of_memory: None },
        ),
        (Subject::Object(pod.clone()), What::ProbeFailed { container: name("nginx"), probe: name("readiness") }),
        (Subject::Actor(Address::Operator), What::Decided { text: name("waits") }),
        (
            Subject::Actor(Address::Traffic(1)),
            What::Traffic { until, sent: 200, ok: 100, refused: 50, reset: 30, timeout: 20, p50, p99 },
        ),
        (
            member(1),
            What::Membership { voters: vec![Member(1), Member(2)], outgoing: vec![Member(3)], learners: vec![] },
        ),
        (member(3), What::LeftCluster),
        (
            Subject::Actor(Address::EtcdClient(2)),
            What::EtcdOperations { until, sent: 10, ok: 7, failed: 2, unknown: 1, p50, p99 },
        ),
        (Subject::Object(pod.clone()), What::Nominated { node: name("worker-1"), victims: vec![pod.clone(), web] }),
        (
            Subject::Object(pod),
            What::Considered {
                nodes: 3,
                feasible: 2,
                rejected: vec![(name("NodeResourcesFit"), name("Insufficient cpu"), 1)],
                plugins: vec![name("NodeResourcesFit"), name("ImageLocality")],
                best: vec![(name("worker-2"), vec![50, -3, 47]), (name("worker-3"), vec![])],
            },
        ),
        (Subject::Actor(Address::Proxy), What::Started),
        (Subject::Actor(Address::ApiBalancer), What::Started),
        (Subject::Actor(Address::Service(ip)), What::Started),
        (Subject::Actor(Address::Pod(ip)), What::Started),
        (Subject::Actor(Address::Etcdctl), What::Started),
    ];
    let entry = |(number, (subject, what)): (usize, (Subject, What))| {
        let number = number as u64 + 1;
        let cause = number.checked_sub(3).filter(|cause| *cause > 0).map(FactId);
        // The reader derives these from the texts.
        let fact = match what {
            What::StepDone { .. } => Fact::new(subject, what).with(Detail::Step(StepRole::Drain)),
            What::Changed { .. } => Fact::new(subject, what).with(Detail::Change(Change::ScaledTo(5))),
            _ => Fact::new(subject, what),
        };
        Entry { id: FactId(number), at: Time::from_millis(number * 700), cause, fact }
    };
    facts.into_iter().enumerate().map(entry).collect()
}

fn history() -> Vec<(Time, HistoryEvent)> {
    let id = |number| OperationId { client: 200, number };
    let (key, value, revision) = (history::Key(7), Written(1 << 40), Revision(300));
    let operation = Operation {
        compares: vec![(key, Some(value)), (history::Key(8), None)],
        then: [Step::Read(key), Step::Write(key, value), Step::Delete(key)].into_iter().collect(),
        otherwise: [Step::Read(key)].into_iter().collect(),
        serializable: true,
    };
    let done = Outcome::Done { succeeded: true, reads: vec![Some(value), None], revision, member: Member(2) };
    let pair = |bytes: &[u8]| KeyValue {
        key: key.store_key(),
        value: Value::bytes(bytes),
        create_revision: Revision(1),
        mod_revision: revision,
        version: 3,
        lease: LeaseId(9),
        cause: Cause::revision(revision),
    };
    let events = vec![
        WatchEvent { kv: pair(b"1"), deleted: false, previous: None },
        WatchEvent { kv: pair(&[255; 64]), deleted: true, previous: Some(pair(b"")) },
    ];
    let (client, watch, lease) = (200, 1, LeaseId(9));
    let events = vec![
        HistoryEvent::Called(id(1), operation),
        HistoryEvent::Returned(id(1), done),
        HistoryEvent::Returned(id(2), Outcome::Failed),
        HistoryEvent::Returned(id(3), Outcome::Unknown),
        HistoryEvent::Watching { client, watch, from: revision },
        HistoryEvent::Watched { client, watch, events },
        HistoryEvent::Bookmark { client, watch, revision },
        HistoryEvent::WatchCompacted { client, watch, compact_revision: revision },
        HistoryEvent::LeaseAlive { client, lease, ttl: Duration::from_secs(5), asked: Duration::from_millis(3) },
        HistoryEvent::LeaseRevoking { client, lease },
    ];
    events.into_iter().enumerate().map(|(number, event)| (Time::from_millis(number as u64), event)).collect()
}

pub fn every_value() -> Record {
    let name = Name::new;
    let at = Time::from_secs;
    let fault = |until, drawn: Option<&str>| FaultInfo {
        delay: None,
        description: name("kill of etcd-1"),
        kind: name("kill"),
        variant: FaultKind::Kill,
        targets: vec![name("etcd-1")],
        at: at(3),
        until,
        drawn: drawn.map(name),
        entry: None,
    };
    let roles = [Role::Down, Role::Follower, Role::Candidate, Role::Leader];
    let etcd = roles.map(|role| EtcdSample {
        role,
        term: 1,
        commit: 2,
        applied: 3,
        revision: 4,
        db_bytes: 5 << 20,
        commit_latency_p99: (role == Role::Leader).then_some(Duration::from_micros(800)),
        no_space: false,
    });
    let verdict = |held, reached| {
        let (description, seen, formerly) = (name("three pods"), name("2 ready"), name(""));
        Verdict { description, held, reached, seen, formerly }
    };
    Record {
        decisions: String::new(),
        policy_failure: None,
        rentals: Vec::new(),
        has_reasons: false,
        links: Default::default(),
        failed_checks: Vec::new(),
        scenario: ScenarioInfo {
            name: name("every-value"),
            description: name("Für alle"),
            seed: u64::MAX,
            start: at(0),
            end: at(60),
            nodes: vec![NodeInfo {
                name: name("worker-1"),
                zone: name("a"),
                cpu_milli: 4000,
                memory_bytes: 16 << 30,
                gpus: 0,
            }],
            etcd_members: 5,
            faults: vec![fault(None, None), fault(Some(at(9)), Some("kills"))],
            traffic: vec![Key::new(Kind::Service, "default", "web")],
        },
        facts: every_fact(),
        inventory: Default::default(),
        advice: None,
        attributions: Vec::new(),
        history: history(),
        samples: vec![Sample {
            at: at(1),
            nodes: vec![(3, 1500, -1), (0, 0, 0)].into(),
            etcd: etcd.to_vec(),
            gpus: 0,
            api: Vec::new(),
        }],
        expectations: vec![verdict(true, true), verdict(false, true), verdict(false, false)],
        checkpoints: vec![Checkpoint { at: at(1), outcome: Digest(u128::MAX), trace: Digest(1) }],
        digest: Digest(0x0123_4567_89ab_cdef_0011_2233_4455_6677),
        trace_digest: Digest(0),
        counts: Counts { events: 1, messages: 200, revisions: 1 << 50, counted_renewals: 0 },
        violations: vec![name("two leaders in term 3")],
        events: Vec::new(),
        unfinished: Vec::new(),
        failed_steps: Vec::new(),
        assumptions: Vec::new(),
        objects: Vec::new(),
        ending: Default::default(),
        docker: None,
        images: Default::default(),
        study: Some(Results {
            workload: name("jobs"),
            policy: name("fgd"),
            label: name("06-FGD"),
            load_per_mille: 1300,
            gpus: 6212,
            nodes: 1213,
            curve: Curve {
                columns: vec![
                    Column::default(),
                    Column { allocation: Some(9255), fragment: Some(1), fragment_ratio: Some(u32::MAX) },
                ],
            },
            placements: vec![
                Placement { pod: name("job-1"), node: Some(name("gpu-1")), devices: 0b1010 },
                Placement { pod: name("job-2"), node: None, devices: 0 },
            ],
            unplaced: vec![Unplaced { cpu_milli: 2000, gpus: 1, gpu_milli: 701, pods: 2 }],
            arrived_milli: 1,
            used_milli: 2,
            drawn: true,
        }),
    }
}
