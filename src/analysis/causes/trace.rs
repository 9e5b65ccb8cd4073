//! Reads the facts once, and gives each the cause that the state before it bears out.
//!
//! | fact | its cause |
//! | --- | --- |
//! | a request fails | the loss of the last endpoint or what holds up the next one, the end or start of its pod, the load |
//! | a request or a probe waits too long | the trouble of its application (`waits`) |
//! | an endpoint is lost | the loss of its pod |
//! | a pod is no longer ready | its container, its node, a restart of its kubelet, a late write |
//! | a pod is deleted | a request, or a change of its workload, namespace or node (`deletions`) |
//! | a container ends by itself | the template that brought the trouble, or else nothing |
//! | an init container completes | the need that it has waited for, or else the cause of its start |
//! | a kubelet reports that its node is not ready | a fault of it or its machine, a restart, a starvation, a spot interruption (`nodes`) |
//! | a node or a leader is silent | a webhook that refuses Leases, a fault on the way (`nodes`) |
//! | an autoscaler sets a size | the load, a loss of pods, a size that a client has set (`sizes`) |
//! | a workload is scaled | the decision of its autoscaler |
//!
//! The recorded cause stays if it leads to the same origin. Facts are named by their positions.
//!
//! The record does not show why a container fails, so that cause is a guess. A crash is blamed on
//! the first rollout that showed it, which can be a restart right after the bad image. An OOM kill
//! or a failed probe is blamed on a new template if the workload had run for longer without one,
//! and its load has not changed. An overload is blamed on the last rise in load or loss of a pod
//! before it.

mod deletions;
mod nodes;
mod requests;
mod sizes;
mod waits;
mod way;

use std::cell::OnceCell;

use clustersim_apiserver::{CallFailure, Refusal};
use clustersim_base::{Duration, FactId, Map, Name, SortedMap, Time};
use clustersim_objects::{Change, Key, Kind, Object, Phase};
use clustersim_protocol::wire::blockage::Blockage;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::reasons::{Decision, Detail, PullError};
use clustersim_protocol::wire::{Address, Hindrance};
use clustersim_simulator::engine::plan::Impact;
use clustersim_simulator::engine::record::{Entry, Record};

use super::{faults, last_pull};
use crate::model::{is_chosen_removal, position_of};
use crate::origin::Source;

/// Within this time after its start, a container without a readiness probe is reported as ready.
const RELIST: Duration = Duration::from_secs(2);

/// The position of a fact, if there is one.
type Link = Option<usize>;

#[derive(Default)]
struct Pod<'r> {
    owner: Option<&'r Key>,
    node: &'r str,
    created: usize,
    /// The fact that gave it its template.
    template: Link,
    /// When it last became ready.
    ready: Link,
    serves: bool,
    /// Whether the scheduler has refused it. Each further attempt has only a trigger.
    was_refused: bool,
    /// The fact with which it, or the pod that had its name before, last stopped serving.
    lost: Link,
    deleted: Link,
    /// The deletion of the pod that had its name before, if the containers of that one still ran.
    /// Their exits are reported under this name.
    overlaps: Link,
    /// The latest exit, failed probe or eviction since it last became ready.
    trouble: Link,
    /// The latest exit since it first became ready.
    exit: Link,
    /// The latest liveness or startup probe that has failed, and its container.
    killed: Option<(&'r Name, usize)>,
    /// The latest start of each container.
    starts: Vec<(&'r Name, usize)>,
}

#[derive(Default)]
struct Workload {
    created: usize,
    /// The top-level workload that it was created for.
    owner: Option<Key>,
    template: Link,
    former_template: Link,
    /// The latest template whose program has failed by itself, and the first of such a row.
    failing: (Link, Link),
    gone: Link,
    /// Its latest removal from the API, even if it has been created again.
    removed: Link,
    /// Wanted, ready and available pods.
    counts: (u64, u64, u64),
    /// The latest change of its size, and the same while it has too many pods.
    resized: Link,
    shrunk: Link,
    /// For a ReplicaSet that wants no pods, the scaling to 0.
    emptied: Link,
    /// The latest loss of one of its pods.
    lost: Link,
    /// Whether the first trouble of its containers came with a new template.
    is_sensitive: Option<bool>,
}

impl Workload {
    /// A restart keeps a bad image, so the template before it stays the cause.
    fn first_failing(&mut self, template: usize) -> usize {
        let (latest, first) = self.failing;
        let first = first.filter(|_| latest >= Some(template) || latest == self.former_template).unwrap_or(template);
        self.failing = (latest.max(Some(template)), Some(first));
        first
    }
}

#[derive(Default)]
struct Node {
    is_ready: bool,
    /// When it last stopped being Ready.
    lost: Link,
    /// The latest restart of its kubelet.
    started: Link,
    /// The end of its latest starvation.
    relieved: Link,
    /// The notice that the cloud takes its machine back.
    interrupted: Link,
    /// Its taints that evict pods, the latest one last.
    evicts: Vec<usize>,
    /// Its `NoSchedule` taints that a DaemonSet need not tolerate, the latest one last.
    bars_daemons: Vec<usize>,
    /// The last of these that was removed, and when.
    barred_daemons: Option<(usize, Time)>,
    /// Its latest removal from the API.
    removed: Link,
    /// It has not registered again since then.
    is_gone: bool,
}

struct Tracer<'r> {
    record: &'r Record,
    links: Vec<(Option<u32>, u32)>,
    pods: Vec<Pod<'r>>,
    pod_of_key: Map<&'r Key, usize>,
    /// Only in a run with traffic.
    pod_of_uid: Map<&'r Name, usize>,
    workloads: Map<&'r Key, Workload>,
    nodes: Map<&'r str, Node>,
    services: Map<&'r Key, requests::Service<'r>>,
    /// The first overload without another cause, by the namespace and name of what had it.
    overloads: Map<(&'r str, &'r str), usize>,
    /// The latest need that each pod has lacked, by its position in `pods`.
    unmet_needs: Map<usize, usize>,
    /// The settings that have stopped connections lately: when each last did, and its cause.
    blockages: Vec<(&'r Blockage, Time, Link)>,
    waits: waits::Waits<'r>,
    /// The deletions of namespaces.
    namespaces: Map<&'r str, usize>,
    /// The latest size that each autoscaler has set.
    autoscalers: Map<&'r Key, usize>,
    /// By workload: the decision of its autoscaler that has not been written yet, and the size.
    decided_sizes: Map<Key, (usize, u64)>,
    /// The latest report about each webhook, with the namespaces whose Leases it blocks.
    webhooks: SortedMap<&'r Name, (usize, &'r [Name])>,
    /// The beginnings of the faults.
    faults: Vec<usize>,
    /// When a controller manager last took over.
    takeover: Link,
    objects: OnceCell<Map<Key, &'r Object>>,
}

pub(super) fn all(record: &Record) -> Vec<(Option<u32>, u32)> {
    let mut tracer = Tracer {
        record,
        links: Vec::with_capacity(record.facts.len()),
        pods: Vec::new(),
        pod_of_key: Map::default(),
        pod_of_uid: Map::default(),
        workloads: Map::default(),
        nodes: Map::default(),
        services: Map::default(),
        overloads: Map::default(),
        unmet_needs: Map::default(),

        blockages: Vec::new(),
        waits: waits::Waits::default(),
        namespaces: Map::default(),
        autoscalers: Map::default(),
        decided_sizes: Map::default(),
        webhooks: SortedMap::new(),
        faults: Vec::new(),
        takeover: None,
        objects: OnceCell::new(),
    };
    for (at, entry) in record.facts.iter().enumerate() {
        let recorded = entry.cause.and_then(|id| tracer.position(id));
        let cause = tracer.follow(at, entry, recorded);
        let cause = tracer.or_of_wait(entry, cause, recorded);
        let root = tracer.first_of_chain(at, entry, cause);
        tracer.links.push((cause.map(|cause| cause as u32), root as u32));
    }
    if !record.has_reasons {
        tracer.keep_recorded_origins();
    }
    tracer.links
}

impl<'r> Tracer<'r> {
    /// The position of an earlier fact.
    fn position(&self, id: FactId) -> Link {
        position_of(&self.record.facts[..self.links.len()], id)
    }

    /// The tables of a run before 0.4.0 keep their figures, so only its stories get other causes.
    fn keep_recorded_origins(&mut self) {
        for (at, entry) in self.record.facts.iter().enumerate() {
            let is_origin = matches!(Source::of(&entry.fact), Source::Fault | Source::Step | Source::Autoscaler);
            let cause = match entry.fact.what {
                What::Traffic { .. } => self.links[at].0.map(|cause| cause as usize),
                _ => entry.cause.filter(|_| !is_origin).and_then(|id| self.position(id)),
            };
            self.links[at].1 = cause.filter(|cause| *cause < at).map_or(at, |cause| self.root(cause)) as u32;
        }
    }

    fn entry(&self, fact: usize) -> &'r Entry {
        &self.record.facts[fact]
    }

    fn root(&self, fact: usize) -> usize {
        self.links[fact].1 as usize
    }

    fn source(&self, fact: Link) -> Source {
        fact.map_or(Source::Unknown, |fact| Source::of(&self.entry(self.root(fact)).fact))
    }

    /// A starvation and an overload of the API count as faults, because the host names them as
    /// causes in the same way.
    fn is_fault(&self, fact: Link) -> bool {
        use What::{FaultEnded, FaultInjected, Relieved, Starved, Strained};
        fact.is_some_and(|it| {
            matches!(
                self.entry(it).fact.what,
                FaultInjected { .. } | FaultEnded { .. } | Starved { .. } | Relieved | Strained(_)
            )
        })
    }

    fn fault(&self, number: Option<usize>) -> Link {
        self.faults.get(number?).copied()
    }

    fn object(&self, key: &Key) -> Option<&'r Object> {
        let all = || self.record.objects.iter().map(|object| (object.0.key(), &*object.0)).collect();
        self.objects.get_or_init(all).get(key).copied()
    }

    /// Faults, steps and chosen removals of nodes always begin a chain. So does the trouble of a
    /// pod that nothing else explains.
    fn first_of_chain(&mut self, at: usize, entry: &'r Entry, cause: Link) -> usize {
        let what = &entry.fact.what;
        let begins = match what {
            What::FaultInjected { .. } | What::StepBegan { .. } | What::StepDone { .. } | What::StepFailed { .. } => {
                true
            }
            What::Starved { .. } | What::Strained(_) => {
                matches!(self.source(cause), Source::Unknown | Source::Behaviour)
            }
            What::ProbeFailed { .. } | What::Hindered { .. } | What::Nominated { .. } | What::Decided { .. } => {
                self.source(cause) == Source::Unknown && Source::of(&entry.fact) != Source::Unknown
            }
            _ => is_chosen_removal(what),
        };
        match cause.filter(|_| !begins) {
            Some(cause) => self.root(cause),
            None => self.overloaded(entry).map_or(at, |name| *self.overloads.entry(name).or_insert(at)),
        }
    }

    /// The recorded cause if it has the same origin as one of the candidates, or if there is none.
    /// Otherwise the latest candidate.
    fn settle(&self, recorded: Link, candidates: &[Link]) -> Link {
        let mut all = candidates.iter().flatten();
        let latest = all.clone().max().copied();
        recorded.filter(|it| all.any(|candidate| self.root(*candidate) == self.root(*it))).or(latest).or(recorded)
    }

    /// Whether a step or a client has asked for it after `since`, and no pod came in between.
    fn is_requested(&self, fact: Link, since: Link) -> bool {
        let is_pod =
            |it: usize| matches!(&self.entry(it).fact.subject, Subject::Object(key) if key.kind() == Kind::Pod);
        let mut chain = std::iter::successors(fact, |it| self.links[*it].0.map(|cause| cause as usize));
        matches!(self.source(fact), Source::Step | Source::Client)
            && fact.map(|it| self.root(it)) > since
            && !chain.any(is_pod)
    }

    /// Returns the cause of a fact, and notes the state that the fact begins.
    fn follow(&mut self, at: usize, entry: &'r Entry, recorded: Link) -> Link {
        match (&entry.fact.subject, &entry.fact.what) {
            (_, What::FaultInjected { .. }) => self.faults.push(at),
            (_, What::Silent { of, since }) => return self.of_silence(entry, of, *since, recorded),
            (_, What::Traffic { .. } | What::Calls(_)) => return self.of_requests(at, entry, recorded),
            (Subject::Actor(Address::Manager(_)), What::Leading) => self.takeover = Some(at),
            (Subject::Actor(Address::Kubelet(node)), What::Started) => {
                if let Some(node) = self.record.scenario.nodes.get(node.0 as usize) {
                    self.nodes.entry(&node.name).or_default().started = Some(at);
                }
            }
            (Subject::Object(key), _) if key.kind() == Kind::Pod => return self.of_pod(at, key, entry, recorded),
            (Subject::Object(key), _) if key.kind() == Kind::Node => return self.of_node(at, key, entry, recorded),
            (Subject::Object(key), _) => return self.of_object(at, key, entry, recorded),
            _ => {}
        }
        recorded
    }

    fn of_object(&mut self, at: usize, key: &'r Key, entry: &'r Entry, recorded: Link) -> Link {
        match (&entry.fact.what, entry.fact.detail.as_deref()) {
            (_, Some(Detail::LostEndpoints { service, pods })) => {
                return self.of_endpoints(at, service, pods, recorded);
            }
            (_, Some(Detail::Decision(Decision::Webhook { name, blocks_leases_in, refusal }))) => {
                self.webhooks.insert(name, (at, blocks_leases_in));
                if let Some(
                    refusal @ Refusal::WebhookFailed {
                        failure: CallFailure::NoEndpoints | CallFailure::NoService, ..
                    },
                ) = Refusal::parse(refusal)
                {
                    return self.settle(recorded, &[refusal.service().and_then(|it| self.loss_behind(&it))]);
                }
            }
            (_, Some(Detail::Change(Change::Template))) => {
                let workload = self.workloads.entry(key).or_default();
                workload.former_template = workload.template.replace(at);
            }
            (What::LoadChanged { .. }, _) => self.services.entry(key).or_default().load = Some(at),
            (_, Some(Detail::Change(Change::ScaledTo(size)))) => {
                if key.kind() == Kind::ReplicaSet {
                    self.workloads.entry(key).or_default().emptied = (*size == 0).then_some(at);
                }
                return self.of_scale(key, *size, recorded);
            }
            (What::Autoscaled { replicas, wanted, .. }, _) if replicas != wanted => {
                self.note_decision(at, key, *wanted);
                return self.of_size(at, key, wanted > replicas, recorded);
            }
            (What::Autoscaled { .. }, _) if let Some(earlier) = self.of_same_decision(at, recorded) => {
                return self.links[earlier].0.map(|cause| cause as usize);
            }
            (&What::Replicas { wanted, current, ready, available, .. }, _) => {
                return self.of_counts(at, key, (wanted, ready, available), current, recorded);
            }
            (What::Created { owner, .. }, _) if key.kind().is_workload() => {
                let workload = self.workloads.entry(key).or_default();
                workload.owner.clone_from(owner);
                (workload.created, workload.template, workload.gone) = (at, Some(at), None);
            }
            (What::Created { .. }, _) if key.kind() == Kind::Namespace => _ = self.namespaces.remove(key.name()),
            (What::Created { .. }, _) if key.kind() == Kind::Service => {
                self.services.entry(key).or_default().is_gone = false
            }
            (What::DeletionMarked { .. } | What::Removed { .. }, _) => {
                if key.kind() == Kind::Namespace {
                    self.namespaces.entry(key.name()).or_insert(at);
                } else if key.kind().is_workload() {
                    let workload = self.workloads.entry(key).or_default();
                    workload.gone.get_or_insert(at);
                    if matches!(entry.fact.what, What::Removed { .. }) {
                        workload.removed = Some(at);
                    }
                } else if key.kind() == Kind::Service && matches!(entry.fact.what, What::Removed { .. }) {
                    self.services.entry(key).or_default().remove(at);
                }
                let namespace = self.namespaces.get(key.namespace()).copied();
                if namespace.is_some() && !self.is_requested(recorded, namespace) {
                    return self.settle(recorded, &[namespace]);
                }
                return self.unseen_end_of_owner(key, recorded).or(recorded);
            }
            _ => {}
        }
        recorded
    }

    fn of_pod(&mut self, at: usize, key: &'r Key, entry: &'r Entry, recorded: Link) -> Link {
        if let What::Created { uid, owner, .. } = &entry.fact.what {
            return self.of_new_pod(at, (key, uid), owner.as_ref(), recorded);
        }
        let Some(&number) = self.pod_of_key.get(key) else { return recorded };
        let pod = &self.pods[number];
        let cause = match &entry.fact.what {
            What::DeletionMarked { .. } | What::Removed { .. } if pod.deleted.is_none() => {
                self.of_deletion(entry.at, key, pod, recorded)
            }
            What::PodReady { ready: false, .. } => self.of_unready(pod, recorded),
            What::PodReady { .. } if pod.ready.is_some() && recorded <= pod.ready => pod.lost.or(recorded),
            What::PodPhase { phase, .. } if phase.is_terminal() && (pod.serves || recorded.is_none()) => {
                self.of_unready(pod, recorded)
            }
            What::ContainerExited { .. } if let Some(need) = self.need_behind(number, entry, recorded) => Some(need),
            What::ContainerExited { .. } if entry.fact.completes_init_container() => recorded,
            What::ContainerExited { .. } | What::ProbeFailed { .. } => self.of_container(number, entry, recorded),
            What::Hindered { by: Hindrance::ProbeTimedOut { .. } | Hindrance::ProbeRefused, .. } => {
                self.of_full_queue(pod.owner.unwrap_or(key), pod.created, recorded)
            }
            What::Hindered { by: Hindrance::Needs(call), .. } => {
                self.unmet_needs.insert(number, at);
                self.of_call(at, call, entry.at, recorded)
            }
            What::Hindered { by: Hindrance::LostLease { deadline }, .. } => {
                self.unmet_needs.insert(number, at);
                self.of_silence(entry, &Subject::Actor(Address::ApiBalancer), *deadline, recorded)
            }
            What::PullFailed { image, .. } if let Some(PullError::Runtime(error)) = entry.fact.pull_error() => {
                let pull = last_pull(self.record, key, image, entry.at).filter(|pull| pull.error == Some(error));
                pull.and_then(|pull| self.position(pull.fault?)).or(recorded)
            }
            _ => recorded,
        };
        let cause = self.of_late_status(&self.pods[number], entry, cause).or(cause);
        self.note(at, number, entry);
        let is_repeated = matches!(entry.fact.what, What::Unschedulable { .. })
            && std::mem::replace(&mut self.pods[number].was_refused, true);
        let holds_up = self.record.has_reasons && super::holds_up(&entry.fact.what) && !is_repeated;
        if let Some(owner) = self.pods[number].owner.filter(|_| holds_up && self.source(cause) != Source::Unknown) {
            self.stays_without_pods(at, owner, &|workload| workload.counts.1);
        }
        cause
    }

    /// The fault that has held up a status from before the pod was ready. When that status arrives
    /// at last, it replaces the newer one.
    fn of_late_status(&self, pod: &Pod, entry: &Entry, cause: Link) -> Link {
        let goes_back = matches!(
            entry.fact.what,
            What::PodReady { ready: false, .. } | What::PodPhase { phase: Phase::Pending, .. }
        );
        let sent = self.entry(cause.filter(|_| goes_back && cause < pod.ready)?);
        if sent.fact.subject != entry.fact.subject || self.source(cause) != Source::Unknown {
            return None;
        }
        let outdated = self.entry(pod.ready?).at;
        self.fault(faults::of_late_write(self.record, sent.at..=outdated, entry.at, Some(pod.node)))
    }

    /// The fault that has held up a controller between the `trigger` of its sync and the `write`.
    fn of_late_sync(&self, write: usize, trigger: Link) -> Link {
        let triggered = self.entry(trigger?).at;
        self.fault(faults::of_late_write(self.record, triggered..=triggered, self.entry(write).at, None))
    }

    fn of_new_pod(
        &mut self,
        at: usize,
        (key, uid): (&'r Key, &'r Name),
        owner: Option<&'r Key>,
        recorded: Link,
    ) -> Link {
        let earlier = self.pod_of_key.insert(key, self.pods.len());
        if !self.record.scenario.traffic.is_empty() {
            self.pod_of_uid.insert(uid, self.pods.len());
        }
        let workload = owner.and_then(|owner| self.workloads.get(owner));
        let (template, lost) = (workload.map_or(Some(at), |it| it.template), earlier.and_then(|it| self.pods[it].lost));
        let still_runs = |pod: &&Pod| !pod.starts.is_empty() && pod.trouble < pod.deleted;
        let overlaps = earlier.map(|it| &self.pods[it]).filter(still_runs).and_then(|it| it.deleted);
        self.pods.push(Pod { owner, created: at, template, lost, overlaps, ..Pod::default() });
        // A new leader knows only the last write to each object.
        let is_stale = recorded < self.takeover || self.source(recorded) == Source::Unknown;
        let reasons = workload.filter(|_| is_stale && owner.is_some_and(|owner| !owner.kind().is_finite()));
        let is_newer = |it: &usize| Some(*it) > recorded && self.source(Some(*it)) != Source::Unknown;
        reasons.map_or(recorded, |it| {
            self.settle(recorded, &[it.lost, it.template, it.resized].map(|it| it.filter(is_newer)))
        })
    }

    fn note(&mut self, at: usize, number: usize, entry: &'r Entry) {
        let pod = &mut self.pods[number];
        let is_lost = match &entry.fact.what {
            What::PodReady { ready, .. } => {
                if *ready {
                    (pod.ready, pod.trouble, pod.serves) = (Some(at), None, pod.deleted.is_none());
                }
                !ready && pod.serves
            }
            What::PodPhase { phase, .. } => phase.is_terminal() && pod.serves,
            What::DeletionMarked { .. } | What::Removed { .. } => *pod.deleted.get_or_insert(at) == at && pod.serves,
            what => {
                match what {
                    What::PodBound { node, .. } => pod.node = node,
                    What::ContainerStarted { container, .. } => {
                        pod.starts.retain(|(name, _)| *name != container);
                        pod.starts.push((container, at));
                    }
                    What::ContainerExited { .. } if entry.fact.completes_init_container() => {}
                    What::ContainerExited { .. } => (pod.trouble, pod.exit) = (Some(at), pod.ready.and(Some(at))),
                    What::ProbeFailed { container, probe } => {
                        pod.trouble = Some(at);
                        if *probe != "readiness" {
                            pod.killed = Some((container, at));
                        }
                    }
                    _ if matches!(entry.fact.decision(), Decision::Evicted(_) | Decision::Ended) => {
                        pod.trouble = Some(at)
                    }
                    _ => {}
                }
                false
            }
        };
        if is_lost {
            (pod.serves, pod.lost) = (false, Some(at));
        }
        if let Some(owner) = pod.owner.filter(|_| is_lost || pod.deleted == Some(at)) {
            self.workloads.entry(owner).or_default().lost = Some(at);
        }
    }

    fn of_unready(&self, pod: &Pod, recorded: Link) -> Link {
        let node = self.nodes.get(pod.node);
        let lost = node.and_then(|node| node.lost.filter(|it| !node.is_ready || Some(*it) > pod.ready));
        let started = node.and_then(|node| node.started).filter(|it| Some(*it) > pod.ready);
        let removed = node.and_then(|node| node.removed.filter(|it| node.is_gone || Some(*it) > pod.ready));
        let is_direct = self.is_fault(recorded) && recorded > pod.ready;
        if is_direct { recorded } else { self.settle(recorded, &[pod.trouble, lost, started, removed, pod.deleted]) }
    }

    /// Why a container has ended, or has failed a probe.
    fn of_container(&mut self, number: usize, entry: &Entry, recorded: Link) -> Link {
        let (What::ContainerExited { container, .. } | What::ProbeFailed { container, .. }) = &entry.fact.what else {
            return recorded;
        };
        let (pod, is_exit) = (&self.pods[number], matches!(entry.fact.what, What::ContainerExited { .. }));
        let start = pod.starts.iter().find(|(name, _)| *name == container).map(|(_, start)| *start);
        if self.is_fault(recorded) && (pod.deleted.is_none() || recorded > pod.deleted) && recorded > start {
            return recorded;
        } else if pod.deleted.is_some() {
            return self.settle(recorded, &[pod.deleted]);
        }
        if let Some((killed, probe)) = pod.killed
            && killed == container
            && Some(probe) > start
            && matches!(entry.fact.what, What::ContainerExited { out_of_memory: None, .. })
        {
            return Some(probe);
        }
        // The fact that stops a container, or hinders its probe, is newer than its start.
        let is_own = match start {
            Some(start) if is_exit => self.entry(start).cause == entry.cause,
            Some(start) => recorded <= Some(start) || recorded.is_some_and(|it| self.is_readiness(it)),
            None => pod.ready.is_some() && recorded <= pod.ready,
        };
        if !is_own {
            let overlaps = pod.overlaps.filter(|_| is_exit && self.source(recorded) == Source::Unknown);
            return overlaps.or(recorded);
        }
        let since = self.entry(start.unwrap_or(pod.created)).at.max(entry.at - Duration::from_secs(120));
        let slows = Some(Impact::DelaysProbes);
        let fault = (!is_exit).then(|| faults::of_machines(self.record, since..=entry.at, slows, &[pod.node]));
        let of_start = start.filter(|start| !is_exit && self.is_first_trouble_at_start(pod, *start));
        self.fault(fault.flatten()).or(of_start).or_else(|| self.of_template(number, entry))
    }

    /// Whether a fault or a step has started a container of an unchanged, healthy workload, and its
    /// pod has not become ready since.
    fn is_first_trouble_at_start(&self, pod: &Pod, start: usize) -> bool {
        let workload = pod.owner.and_then(|owner| self.workloads.get(owner));
        let was_healthy = workload.is_some_and(|workload| workload.is_sensitive.is_none());
        let is_forced =
            matches!(self.source(Some(start)), Source::Fault | Source::Step | Source::Client | Source::Autoscaler);
        let has_probe_passed = pod.ready.is_some_and(|ready| self.entry(ready).at > self.entry(start).at + RELIST);
        was_healthy && is_forced && !has_probe_passed && self.source(pod.template) == Source::Unknown
    }

    fn is_readiness(&self, fact: usize) -> bool {
        matches!(self.entry(fact).fact.what, What::PodReady { .. } | What::PodPhase { .. })
    }

    /// The change of the template, if it has brought a container's own trouble. That is certain for
    /// a bad image or command. It is likely for a limit or a probe, if the workload had run for
    /// longer without any trouble.
    fn of_template(&mut self, number: usize, entry: &Entry) -> Link {
        let pod = &self.pods[number];
        let template = pod.template.filter(|it| self.source(Some(*it)) != Source::Unknown);
        if entry.fact.detail.as_deref() == Some(&Detail::EndedByProgram) {
            let Some(owner) = pod.owner else { return template };
            if owner.kind().is_finite() {
                return None;
            }
            let template = template?;
            return Some(self.workloads.entry(owner).or_default().first_failing(template));
        }
        let is_of_setting = match &entry.fact.what {
            What::ContainerExited { out_of_memory, .. } => {
                out_of_memory.as_ref().is_some_and(|limit| !limit.is_empty())
            }
            _ => true,
        };
        // A load that has changed since the template explains the trouble at least as well.
        let has_new_load = pod.owner.and_then(|owner| self.load_of(owner)) > template;
        let time = |fact: usize| self.record.facts[fact].at;
        let workload = self.workloads.get_mut(pod.owner.filter(|_| is_of_setting)?)?;
        let is_new = |it: usize| entry.at.since(time(pod.created)) < time(it).since(time(workload.created));
        let is_new = template.is_some_and(is_new) && !has_new_load;
        let is_sensitive = *workload.is_sensitive.get_or_insert(is_new);
        template.filter(|_| is_sensitive)
    }
}
