//! Timelines of pods, nodes, workloads, faults and requests. They are built in one pass over the
//! facts, and every report reads them. Conclusions are drawn elsewhere, as in [`super::recovery`].
//!
//! Invariant: every series is in order of time, because the facts are.

use clustersim_base::{Duration, FactId, Map, Name, Order, SortedMap, Time};
use clustersim_clients::operator::WORKLOAD;
use clustersim_objects::{Key, Kind, Labels, Phase};
use clustersim_protocol::wire::Address;
use clustersim_protocol::wire::fact::{Fact, Subject, TrafficSpan, What};
use clustersim_protocol::wire::reasons::StepRole;
use clustersim_protocol::wire::scaling::{Removal, Scaling};
use clustersim_simulator::engine::record::statuses::{PodJob, PodRequests};
use clustersim_simulator::engine::record::{Entry, FaultInfo, Record};

use crate::availability::{Shortage, shortages};
use crate::buckets;
pub use crate::buckets::Bucket;
use crate::causes::links;
use crate::origin::{loads, ramps};

/// Reports give the times of a longer run in days.
const DAY: Duration = Duration::from_secs(86_400);

/// Whether a run is longer than a day. Its reports are about availability, not about each fault.
pub fn spans_days(record: &Record) -> bool {
    record.scenario.end.since(record.scenario.start) > DAY
}

/// The timelines of a record.
pub struct Model<'r> {
    pub record: &'r Record,
    pub start: Time,
    pub end: Time,
    /// In order of creation.
    pub pods: Vec<Pod<'r>>,
    /// The nodes of the plan in its order, which is also that of the samples. Nodes that joined
    /// later follow.
    pub nodes: Vec<Node<'r>>,
    /// Top-level workloads in the order of their keys.
    pub workloads: Vec<Workload<'r>>,
    /// In the order of the services.
    pub traffic: Vec<Traffic<'r>>,
    /// Indexes of the facts that show that the control plane noticed something: a node or pod that
    /// is not ready, a process that is silent, a new leader.
    pub reactions: Vec<usize>,
    /// In order of time.
    pub failed_requests: Vec<FailedRequests<'r>>,
    /// In the order in which they began.
    pub steps: Vec<Step<'r>>,
    /// The description of each [`Origin::Load`](crate::origin::Origin::Load).
    pub(crate) loads: Map<usize, String>,
    /// For each change of the load within a ramp: the position of the first change of that ramp.
    pub(crate) ramps: Map<usize, usize>,
    /// When an autoscaler first chose to remove a node, or else the start.
    pub(crate) first_removal: Time,
    pub(crate) answer: std::sync::OnceLock<crate::harms::Answer>,
    pub(crate) batch: std::sync::OnceLock<crate::batch::BatchPods>,
    pub(crate) queued: std::sync::OnceLock<Vec<crate::queued::QueuedJob>>,
    pub(crate) blames: std::sync::OnceLock<crate::failures::Blames>,
    pub(crate) levels: std::sync::OnceLock<crate::levels::Levels>,
    pub(crate) measures: std::sync::OnceLock<crate::harms::Measures>,
    pub(crate) pulls: std::sync::OnceLock<crate::late_pulls::Pulls>,
    pub(crate) uptimes: std::sync::OnceLock<Vec<crate::incidents::Uptime>>,
    /// For each workload, the indexes of its pods.
    pods_by_workload: Vec<Vec<usize>>,
    /// For each workload, the times with fewer available pods than wanted.
    shortages: Vec<Vec<Shortage>>,
    /// The beginning and the number of each fault, sorted.
    fault_starts: Vec<(Time, usize)>,
    /// The position in [`Model::faults`] of each fault, by its number in the plan.
    fault_orders: Map<u32, usize>,
    /// The position of the fact that begins each fault, in the order of [`Model::faults`].
    pub(crate) fault_facts: Vec<usize>,
    node_index: Map<&'r str, usize>,
}

/// What happened to a pod. Another pod with the same name gets its own `Pod`.
pub struct Pod<'r> {
    pub key: &'r Key,
    pub uid: &'r str,
    pub workload: Option<usize>,
    pub created: Time,
    pub bound: Option<(Time, usize)>,
    pub started: Option<Time>,
    /// When the pod was ready for the first time.
    pub ready: Option<Time>,
    /// When it was marked for deletion, or removed without that.
    pub deleted: Option<Deleted>,
    pub removed: Option<Time>,
    pub restarts: u32,
    pub phase: Phase,
    pub is_ready: bool,
    /// The states that pictures show, each with its beginning.
    pub states: Vec<(Time, PodState)>,
    /// When a container started after the init containers, before the first of `exits`.
    pub app_started: Option<Time>,
    /// Indexes of the facts about containers that exited, without init containers that completed.
    pub exits: Vec<usize>,
    /// The requests with which it was created. `None` in real runs, and in records up to 0.5.0.
    pub requests: Option<&'r PodRequests>,
    /// Its gang and its recorded wait, if it has either.
    pub job: Option<&'r PodJob>,
    /// The position of its labels in the statuses of the record.
    pub(crate) labels: Option<usize>,
}

/// When a pod was deleted, and the index of the fact that says so.
#[derive(Clone, Copy)]
pub struct Deleted {
    pub at: Time,
    pub fact: usize,
}

/// The state of a pod in a picture.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PodState {
    Pending,
    Starting,
    Ready,
    NotReady,
    Terminating,
    Finished,
}

/// What happened to a node.
pub struct Node<'r> {
    pub name: &'r str,
    pub zone: &'r str,
    pub cpu_milli: i64,
    pub memory_bytes: i64,
    /// Each change of the status of its Ready condition.
    pub ready: Vec<(Time, &'r str)>,
    /// From its joining to the return of its machine. The whole time in a run without a cloud.
    pub lifetime: std::ops::Range<Time>,
}

/// The replica counts of a workload over time.
pub struct Workload<'r> {
    pub key: &'r Key,
    pub steps: Vec<Replicas>,
}

/// Replica counts that hold from `at` on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Replicas {
    pub at: Time,
    pub wanted: u64,
    pub ready: u64,
    pub available: u64,
    /// The index of the fact that reports them.
    pub fact: usize,
}

/// A step of the scenario, in order of its beginning.
pub struct Step<'r> {
    pub number: u32,
    /// `drain worker-1`
    pub description: &'r str,
    pub role: StepRole,
    pub began: Time,
    /// When it ended, successfully or not. `None` if it had not ended when the run ended.
    pub ended: Option<Time>,
    pub has_failed: bool,
}

/// The requests of all clients to one service.
pub struct Traffic<'r> {
    pub service: &'r Key,
    pub buckets: Vec<Bucket>,
}

/// The requests of one client in one second that failed for the same reason.
pub struct FailedRequests<'r> {
    pub service: &'r Key,
    /// The end of the second in which they were sent.
    pub at: Time,
    pub requests: u32,
    /// The index of the fact that reports them.
    pub fact: usize,
}

impl Traffic<'_> {
    /// The sum of one result over all seconds.
    pub fn sum(&self, count: fn(&Bucket) -> u32) -> u64 {
        buckets::sum(&self.buckets, count)
    }

    /// The end of the first second in which a request got a response.
    pub fn first_response(&self) -> Option<Time> {
        self.buckets.iter().find(|bucket| bucket.ok > 0).map(Bucket::first_second)
    }
}

impl Replicas {
    /// The number of missing replicas.
    pub fn shortfall(&self) -> u64 {
        self.wanted.saturating_sub(self.available)
    }
}

impl PodState {
    /// Whether a pod in this state should be ready, and is not.
    pub fn waits(self) -> bool {
        matches!(self, PodState::Pending | PodState::Starting | PodState::NotReady)
    }
}

impl Pod<'_> {
    /// Whether the pod existed at this time, had not finished and was not marked for deletion.
    pub fn alive_at(&self, at: Time) -> bool {
        self.created <= at
            && !self.states.iter().any(|&(since, state)| since <= at && state == PodState::Finished)
            && self.removed.is_none_or(|removed| removed > at)
            && self.deleted.is_none_or(|deleted| deleted.at > at)
    }

    /// The state at the end of the run, as in `kubectl get pod`: the phase, `Terminating`, or
    /// `Deleted`.
    pub fn end(&self) -> &'static str {
        match (self.removed, self.deleted) {
            (Some(_), _) => "Deleted",
            (None, Some(_)) => "Terminating",
            (None, None) => self.phase.name(),
        }
    }

    /// When its containers had all ended by themselves.
    pub fn finished(&self) -> Option<Time> {
        self.states.iter().find(|(_, state)| *state == PodState::Finished).map(|(at, _)| *at)
    }

    /// The times in which the pod has one of some states.
    pub fn times_in(&self, end: Time, is: fn(PodState) -> bool) -> impl Iterator<Item = (Time, Time)> {
        let ends = self.states.iter().skip(1).map(|(at, _)| *at).chain([end]);
        self.states.iter().zip(ends).filter(move |((_, state), _)| is(*state)).map(|((from, _), until)| (*from, until))
    }

    fn state(&self) -> PodState {
        if self.deleted.is_some() {
            PodState::Terminating
        } else if matches!(self.phase, Phase::Succeeded | Phase::Failed) {
            PodState::Finished
        } else if self.is_ready {
            PodState::Ready
        } else if self.ready.is_some() {
            PodState::NotReady
        } else if self.bound.is_some() {
            PodState::Starting
        } else {
            PodState::Pending
        }
    }

    fn note_state(&mut self, at: Time) {
        let state = self.state();
        if self.states.last().is_some_and(|&(_, last)| last == state) {
            return;
        }
        // Of several states at the same time, only the last one counts.
        self.states.retain(|&(since, _)| since < at);
        self.states.push((at, state));
    }
}

impl Node<'_> {
    /// The status of the Ready condition at this time; empty if it had none yet.
    pub fn status_at(&self, at: Time) -> &str {
        self.ready[..self.ready.partition_point(|&(since, _)| since <= at)].last().map_or("", |&(_, status)| status)
    }

    /// The intervals in which the node was not Ready. `end` is the end of the last one if it never
    /// recovered.
    pub fn not_ready(&self, end: Time) -> Vec<(Time, Time)> {
        let mut spans = Vec::new();
        for (at, &(since, status)) in self.ready.iter().enumerate() {
            let until = self.ready.get(at + 1).map_or(end, |&(next, _)| next).min(self.lifetime.end);
            if status != "True" && until > since {
                spans.push((since, until));
            }
        }
        spans
    }
}

impl<'r> Model<'r> {
    pub fn new(record: &'r Record) -> Model<'r> {
        let scenario = &record.scenario;
        let rentals: Map<&str, _> = record.rentals.iter().map(|rental| (&*rental.node, rental)).collect();
        let lifetime = |node: &str| match rentals.get(node) {
            Some(rental) => {
                let end = rental.returned.map_or(Time::NEVER, |(at, _)| at);
                rental.ordered.as_ref().map_or(Time::ZERO, |_| rental.joined.unwrap_or(end))..end
            }
            None if rentals.is_empty() => Time::ZERO..Time::NEVER,
            None => Time::NEVER..Time::NEVER,
        };
        let nodes: Vec<Node> = scenario
            .nodes
            .iter()
            .map(|node| Node {
                name: &node.name,
                zone: &node.zone,
                cpu_milli: node.cpu_milli,
                memory_bytes: node.memory_bytes,
                ready: Vec::new(),
                lifetime: lifetime(&node.name),
            })
            .collect();
        let node_index = nodes.iter().enumerate().map(|(at, node)| (node.name, at)).collect();
        let workloads = top_level_workloads(record);
        let mut fault_starts: Vec<_> = scenario.faults.iter().map(|fault| fault.at).zip(0..).collect();
        fault_starts.order();
        let mut model = Model {
            record,
            start: scenario.start,
            end: record.facts.last().map_or(scenario.end, |entry| entry.at.max(scenario.end)),
            pods: Vec::new(),
            nodes,
            pods_by_workload: vec![Vec::new(); workloads.len()],
            workloads,
            shortages: Vec::new(),
            traffic: Vec::new(),
            reactions: Vec::new(),
            failed_requests: Vec::new(),
            steps: steps(record),
            loads: loads(record),
            ramps: ramps(record),
            batch: Default::default(),
            queued: Default::default(),
            blames: Default::default(),
            answer: Default::default(),
            levels: Default::default(),
            measures: Default::default(),
            pulls: Default::default(),
            uptimes: Default::default(),
            first_removal: record
                .rentals
                .first()
                .and_then(|_| record.facts.iter().find(|entry| is_chosen_removal(&entry.fact.what)))
                .map_or(scenario.start, |entry| entry.at),
            fault_starts,
            fault_orders: Map::default(),
            fault_facts: Vec::new(),
            node_index,
        };
        model.read_facts();
        let counts =
            |workload: &Workload| Vec::from_iter(workload.steps.iter().map(|it| (it.at, it.available, it.wanted)));
        model.shortages = model.workloads.iter().map(|workload| shortages(&counts(workload), model.end)).collect();
        model
    }

    pub(crate) fn position(&self, id: FactId) -> Option<usize> {
        position_of(&self.record.facts, id)
    }

    /// The first fact in the chain of causes of a fact.
    pub fn root(&self, fact: usize) -> &'r Fact {
        &self.record.facts[self.root_position(fact)].fact
    }

    #[doc(hidden)]
    pub fn root_position(&self, fact: usize) -> usize {
        links(self.record)[fact].1 as usize
    }

    /// The number of the fault that caused a fact.
    pub fn fault_of(&self, fact: usize) -> Option<usize> {
        match &self.root(fact).what {
            What::FaultInjected { fault, .. } => Some(self.fault_order(*fault)),
            _ => None,
        }
    }

    /// The position in [`Model::faults`] of the fault with this number in the plan. They differ if
    /// a random or injected fault begins before one with a time of its own.
    pub fn fault_order(&self, number: u32) -> usize {
        self.fault_orders.get(&number).copied().unwrap_or(number as usize)
    }

    /// The numbers in the plan of the faults that have begun.
    pub(crate) fn fault_numbers(&self) -> impl Iterator<Item = u32> {
        self.fault_orders.keys().copied().filter(|number| self.fault_order(*number) < self.faults().len())
    }

    pub(crate) fn labels_of(&self, pod: &Pod) -> Option<&'r Labels> {
        Some(&self.record.inventory.statuses.pod_labels[pod.labels?].1)
    }

    /// The hash of the template from which a Deployment, StatefulSet or DaemonSet has made a pod.
    #[doc(hidden)]
    pub fn revision_of(&self, pod: &Pod) -> Option<&'r Name> {
        let labels = self.labels_of(pod)?;
        labels.get("pod-template-hash").or_else(|| labels.get("controller-revision-hash"))
    }

    #[doc(hidden)]
    pub fn node_number(&self, name: &str) -> Option<usize> {
        self.node_index.get(name).copied()
    }

    pub fn faults(&self) -> &'r [FaultInfo] {
        &self.record.scenario.faults
    }

    /// The number of the last fault that began at or before this time.
    pub fn last_fault_by(&self, at: Time) -> Option<usize> {
        let begun = self.fault_starts.partition_point(|&(start, _)| start <= at);
        self.fault_starts[..begun].last().map(|&(_, number)| number)
    }

    /// The pods of a workload, in order of creation.
    pub fn pods_of(&self, workload: usize) -> impl Iterator<Item = &Pod<'r>> + Clone {
        self.pods_by_workload[workload].iter().map(|&pod| &self.pods[pod])
    }

    /// The shortages of a workload, in order of time. Their spans have indexes of its `steps`.
    #[doc(hidden)]
    pub fn shortages(&self, workload: usize) -> &[Shortage] {
        &self.shortages[workload]
    }

    /// The nodes that a fault affects. Its targets are names of nodes, kubelets or zones.
    pub fn nodes_hit(&self, fault: &FaultInfo) -> Vec<usize> {
        let mut hit = Vec::new();
        for target in &fault.targets {
            if let Some(&node) = self.node_index.get(target.as_str()) {
                hit.push(node);
            } else if let Some(node) = node_of_kubelet(target) {
                hit.extend(Some(node).filter(|&node| node < self.nodes.len()));
            } else {
                hit.extend((0..self.nodes.len()).filter(|&node| self.nodes[node].zone == target.as_str()));
            }
        }
        hit.order();
        hit.dedup();
        hit
    }

    /// `default/web`.
    pub fn workload_name(&self, workload: usize) -> String {
        path_name(self.workloads[workload].key)
    }

    /// `default/web`.
    pub fn service_name(&self, service: usize) -> String {
        path_name(self.traffic[service].service)
    }

    fn read_facts(&mut self) {
        let record = self.record;
        // A pod has about seven facts or more. Unused room takes no physical memory.
        _ = self.pods.try_reserve(record.facts.len() / 7);
        let mut pod_of: Map<&'r Key, usize> = Map::default();
        // Successive facts are often about one pod.
        let mut last_pod: Option<(&Key, usize)> = None;
        let workload_of: Map<&'r Key, usize> =
            self.workloads.iter().enumerate().map(|(at, workload)| (workload.key, at)).collect();
        let mut traffic: Map<&'r Key, (Vec<Bucket>, Vec<&TrafficSpan>)> = Map::default();
        let mut new_labels = record.inventory.statuses.pod_labels.iter().enumerate().peekable();
        let mut new_requests = record.inventory.statuses.pod_requests.iter().peekable();
        let mut requests = None;
        let mut new_jobs = record.inventory.statuses.pod_jobs.iter().peekable();
        let mut labels_of: Map<Option<&'r Key>, usize> = Map::default();
        for (index, entry) in record.facts.iter().enumerate() {
            let at = entry.at;
            let what = &entry.fact.what;
            match what {
                What::Silent { .. } | What::BecameLeader { .. } | What::Leading => self.reactions.push(index),
                What::FaultInjected { fault, .. } => {
                    self.fault_orders.insert(*fault, self.fault_orders.len());
                    self.fault_facts.push(index);
                }
                What::Traffic { until, sent, ok, refused, reset, timeout, p50, p99 } => {
                    let at = *until;
                    let bucket = Bucket {
                        at,
                        sent: *sent,
                        ok: *ok,
                        refused: *refused,
                        reset: *reset,
                        timeout: *timeout,
                        p50: *p50,
                        p99: *p99,
                        ..Bucket::default()
                    };
                    if let Some(service) = service_of(record, entry) {
                        let requests = bucket.failed();
                        if requests > 0 {
                            self.failed_requests.push(FailedRequests { service, at, requests, fact: index });
                        }
                        bucket.add_to(&mut traffic.entry(service).or_default().0);
                    }
                }
                What::TrafficSpan(span) => {
                    if let Some(service) = service_of(record, entry) {
                        traffic.entry(service).or_default().1.push(span);
                    }
                }
                _ => {}
            }
            let Subject::Object(key) = &entry.fact.subject else { continue };
            match key.kind() {
                Kind::Node => {
                    if let What::NodeReady { status, .. } = what {
                        let node = self.node(key);
                        self.nodes[node].ready.push((at, status));
                        // A new node reports NotReady first.
                        if status != "True" && (status != "False" || self.nodes[node].ready.len() > 1) {
                            self.reactions.push(index);
                        }
                    }
                }
                Kind::Pod => {
                    if let What::Created { uid, owner, .. } = what {
                        let workload = owner.as_ref().and_then(|owner| workload_of.get(owner).copied());
                        pod_of.insert(key, self.pods.len());
                        last_pod = Some((key, self.pods.len()));
                        if let Some(workload) = workload {
                            self.pods_by_workload[workload].push(self.pods.len());
                        }
                        if let Some((position, _)) = new_labels.next_if(|(_, (created, _))| *created <= entry.id) {
                            labels_of.insert(owner.as_ref(), position);
                        }
                        let labels = labels_of.get(&owner.as_ref()).copied();
                        if let Some((_, own)) = new_requests.next_if(|(created, _)| *created <= entry.id) {
                            requests = Some(own);
                        }
                        let job = new_jobs.next_if(|(created, _)| *created <= entry.id).map(|(_, job)| job);
                        self.pods.push(Pod { labels, requests, job, ..Pod::new(key, uid, workload, at) });
                        continue;
                    }
                    if last_pod.is_none_or(|(last, _)| last != key) {
                        last_pod = pod_of.get(key).map(|pod| (key, *pod));
                    }
                    if let Some((_, pod)) = last_pod {
                        self.pod_fact(pod, index, at, what);
                    }
                }
                _ => {
                    if let (What::Replicas { wanted, ready, available, .. }, Some(&workload)) =
                        (what, workload_of.get(key))
                    {
                        let step = Replicas { at, wanted: *wanted, ready: *ready, available: *available, fact: index };
                        let steps = &mut self.workloads[workload].steps;
                        // Of several counts at the same time, only the last one counts.
                        steps.pop_if(|last| last.at == at);
                        steps.push(step);
                    }
                }
            }
        }
        for (service, (seconds, spans)) in traffic {
            self.traffic.push(Traffic { service, buckets: buckets::with_spans(seconds, spans) });
        }
        self.traffic.order_by_key(|traffic| traffic.service);
    }

    fn pod_fact(&mut self, pod: usize, index: usize, at: Time, what: &'r What) {
        let node = match what {
            What::PodBound { node, .. } => Some(self.node_named(node)),
            _ => None,
        };
        let pod = &mut self.pods[pod];
        match what {
            What::PodBound { .. } => pod.bound = node.map(|node| (at, node)),
            What::PodPhase { phase, .. } => {
                pod.phase = *phase;
                if *phase == Phase::Running {
                    pod.started.get_or_insert(at);
                    pod.app_started.get_or_insert(at);
                }
            }
            What::PodReady { ready, .. } => {
                if !ready && pod.is_ready {
                    self.reactions.push(index);
                }
                pod.is_ready = *ready;
                if *ready {
                    pod.ready.get_or_insert(at);
                }
            }
            What::ContainerStarted { attempt, .. } => {
                pod.started.get_or_insert(at);
                pod.app_started.get_or_insert(at);
                pod.restarts += u32::from(*attempt > 0);
            }
            What::ContainerExited { .. } if self.record.facts[index].fact.completes_init_container() => {
                // After a reboot, the init containers run again.
                pod.app_started = pod.app_started.filter(|_| !pod.exits.is_empty());
            }
            What::ContainerExited { .. } => pod.exits.push(index),
            What::DeletionMarked { .. } => pod.deleted = pod.deleted.or(Some(Deleted { at, fact: index })),
            What::Removed { .. } => {
                pod.deleted = pod.deleted.or(Some(Deleted { at, fact: index }));
                pod.removed = Some(at);
            }
            _ => return,
        }
        pod.note_state(at);
    }

    fn node(&mut self, key: &'r Key) -> usize {
        self.node_named(key.name())
    }

    fn node_named(&mut self, name: &'r str) -> usize {
        *self.node_index.entry(name).or_insert_with(|| {
            self.nodes.push(Node {
                name,
                zone: "",
                cpu_milli: 0,
                memory_bytes: 0,
                ready: Vec::new(),
                lifetime: Time::ZERO..Time::NEVER,
            });
            self.nodes.len() - 1
        })
    }
}

impl<'r> Pod<'r> {
    fn new(key: &'r Key, uid: &'r Name, workload: Option<usize>, created: Time) -> Pod<'r> {
        // Most pods also start, get ready and end.
        let mut states = Vec::with_capacity(4);
        states.push((created, PodState::Pending));
        Pod {
            key,
            uid,
            workload,
            created,
            bound: None,
            started: None,
            ready: None,
            deleted: None,
            removed: None,
            restarts: 0,
            phase: Phase::Pending,
            is_ready: false,
            states,
            app_started: None,
            exits: Vec::new(),
            requests: None,
            job: None,
            labels: None,
        }
    }
}

/// The number of a node in the plan, if the target of a fault is its kubelet, such as `kubelet-0`.
fn node_of_kubelet(target: &str) -> Option<usize> {
    target.strip_prefix("kubelet-")?.parse().ok()
}

/// Whether the process of a node's kubelet is a target of a fault.
pub fn targets_kubelet(record: &Record, fault: &FaultInfo, node: &str) -> bool {
    let mut nodes = fault.targets.iter().filter_map(|target| record.scenario.nodes.get(node_of_kubelet(target)?));
    nodes.any(|hit| *hit.name == *node)
}

/// The position of a fact among some successive ones. Mostly their ids have no gaps.
pub fn position_of(facts: &[Entry], id: FactId) -> Option<usize> {
    let first = facts.first()?.id.get();
    if facts.last()?.id.get().wrapping_sub(first) == facts.len() as u64 - 1 {
        return Some(id.get().checked_sub(first)? as usize).filter(|position| *position < facts.len());
    }
    facts.binary_search_by_key(&id, |entry| entry.id).ok()
}

/// `default/web`, or `web` for an object without a namespace.
pub fn path_name(key: &Key) -> String {
    if key.namespace().is_empty() { key.name().to_string() } else { format!("{}/{}", key.namespace(), key.name()) }
}

/// The workloads that no other workload controls, such as Deployments.
fn top_level_workloads(record: &Record) -> Vec<Workload<'_>> {
    let mut owned: SortedMap<&Key, bool> = SortedMap::new();
    for entry in record.notable_entries() {
        if let Subject::Object(key) = &entry.fact.subject
            && key.kind().template_path().is_some()
        {
            match &entry.fact.what {
                What::Created { owner, .. } => {
                    owned.insert(key, owner.is_some());
                }
                What::Replicas { .. } => {
                    owned.entry(key).or_insert(false);
                }
                _ => {}
            }
        }
    }
    owned.into_iter().filter(|&(_, owned)| !owned).map(|(key, _)| Workload { key, steps: Vec::new() }).collect()
}

/// The Service of a fact about requests.
pub fn service_of<'r>(record: &'r Record, entry: &'r Entry) -> Option<&'r Key> {
    match &entry.fact.subject {
        Subject::Actor(Address::Traffic(client)) => record.scenario.traffic.get(*client as usize),
        Subject::Object(service) => Some(service),
        _ => None,
    }
}

/// Whether an autoscaler begins to remove a healthy node. What follows is its doing, even if an
/// earlier fault or step has made the node unneeded.
pub fn is_chosen_removal(what: &What) -> bool {
    matches!(what.scaling(), Some(Scaling::Removing { why, .. }) if why.is_voluntary() || *why == Removal::Expired)
}

/// The steps that began. Records of the first release have only their ends.
fn steps(record: &Record) -> Vec<Step<'_>> {
    let mut steps: Vec<Step> = Vec::new();
    let mut places: SortedMap<u32, usize> = SortedMap::new();
    for entry in record.notable_entries() {
        let (number, description, ended) = match &entry.fact.what {
            What::StepBegan { step, description } => (*step, description, None),
            What::StepDone { step, description } => (*step, description, Some(entry.at)),
            What::StepFailed { step, error } if *step != WORKLOAD => (*step, error, Some(entry.at)),
            _ => continue,
        };
        let has_failed = matches!(entry.fact.what, What::StepFailed { .. });
        match places.get(&number) {
            Some(&place) => steps[place] = Step { ended: ended.or(steps[place].ended), has_failed, ..steps[place] },
            None => {
                places.insert(number, steps.len());
                let role = entry.fact.step_role();
                steps.push(Step { number, description, role, began: entry.at, ended, has_failed });
            }
        }
    }
    steps
}

/// Whether this is an EndpointSlice of the Service. Its name is that of the Service with five
/// generated characters: `web-98g2d`.
pub fn is_slice(slice: &Key, service: &Key) -> bool {
    let suffix = slice.name().strip_prefix(service.name()).and_then(|rest| rest.strip_prefix('-'));
    slice.kind() == Kind::EndpointSlice
        && slice.namespace() == service.namespace()
        && suffix.is_some_and(|letters| letters.len() == 5 && !letters.contains('-'))
}
