//! Checks that the controllers of the controller managers keep their promises, whatever fails
//! around them.
//!
//! A controller decides by its cache, which is behind the store, and a write whose answer was lost
//! may have taken effect. A correct controller can therefore create a pod too many, or scale by
//! outdated numbers. The checks only report what a controller did although it must have known
//! better: it had the answer to its own request, or the change was older than [`VISIBLE`]. After a
//! pause, that time counts from when the process resumed.
//!
//! The checks look at the requests that managers send and at the changes of the store. In a run
//! with real processes, no process sees both, so only [`Controllers::requested`] for a manager that
//! doesn't lead has an effect there.

mod pods;
mod rollouts;
#[cfg(test)]
mod tests;
mod validity;

use std::collections::VecDeque;
use std::ops::Range;

use clustersim_apiserver::key_of;
use clustersim_base::KubernetesVersion;
use clustersim_base::{Duration, Map, Name, Set, Time};
use clustersim_objects::{
    EndpointSlice, Job, Key, Kind, Meta, Object, ObjectsByKey, OwnerReference, Phase, Pod, PodDisruptionBudget, Stored,
    Uid,
};
use clustersim_protocol::client::Cache;
use clustersim_protocol::wire::api::{ApiRequest, ApiResponse, DeleteOptions, Part, Verb};
use clustersim_protocol::wire::{Address, Conn};
use pods::KnownPods;
use rollouts::Rollouts;

use crate::engine::checks::{Breach, breach};
use crate::engine::plan::FaultKind;
use crate::engine::record::FaultInfo;

/// Every cache shows a change after this time. An API server gives up a silent member of etcd after
/// 40 s, and a client a silent API server after 45 s.
const VISIBLE: Duration = Duration::from_secs(90);
/// How long the removal of a pod is remembered.
const REMEMBERED: Duration = Duration::from_secs(600);

/// What the checks remember about controllers and their objects.
#[derive(Clone, Default)]
pub struct Controllers {
    /// Whether writes are validated, which only `--check full` does.
    pub validates_writes: bool,
    pods: KnownPods,
    rollouts: Rollouts,
    /// By the UID of the Job.
    jobs: Map<Uid, JobPods>,
    /// When each pod was removed, for [`REMEMBERED`].
    removed: Map<Uid, Time>,
    removals: VecDeque<(Time, Uid)>,
    /// The owners whose deletion in the foreground a later request has replaced. The garbage
    /// collector may have chosen their dependents already.
    no_longer_waiting: Set<Uid>,
    /// When each process last resumed after a pause.
    resumed: Map<Address, Time>,
    /// The end of the last fault that can hold up an etcd member without silencing it. Its API
    /// server keeps waiting for events then, so caches can be behind for any time.
    delayed: Option<Time>,
    /// The partitions that have an end.
    partitions: Vec<Range<Time>>,
    faults_read: usize,
    /// The store was restored from a snapshot. The controllers know of changes that it has lost, so
    /// nothing is checked from then on.
    is_restored: bool,
    /// The namespaces in which an outside client has done the work of a controller or a kubelet.
    /// Their numbers need not add up, so they are not checked.
    overridden: Set<Name>,
}

/// The number of pods that a Job has ever had, and how many of them have succeeded.
#[derive(Clone, Default)]
struct JobPods {
    created: u64,
    succeeded: u64,
}

/// A request that a controller manager sends.
pub struct Sent<'a> {
    pub release: KubernetesVersion,
    pub now: Time,
    pub from: Address,
    pub conn: Conn,
    pub request: &'a ApiRequest,
    /// Whether the manager has given up the lead and not won it again.
    pub has_stood_down: bool,
    /// The manager's cache. `None` if it doesn't lead.
    pub cache: Option<&'a Cache>,
    /// The newest version of each object in the store.
    pub truth: &'a ObjectsByKey,
}

impl Sent<'_> {
    /// The owner of an object, if the store has it.
    fn owner(&self, owner: &OwnerReference, namespace: &str) -> Option<&Stored> {
        let kind = Kind::find(&owner.api_version, &owner.kind)?;
        let namespace = if kind.namespaced() { namespace } else { "" };
        self.truth.get(&Key::new(kind, namespace, &owner.name)).filter(|stored| stored.object.meta().uid == owner.uid)
    }
}

impl Controllers {
    /// An object changes in the store.
    pub fn changed(&mut self, now: Time, old: Option<&Object>, new: Option<&Object>, violations: &mut Vec<Breach>) {
        if self.is_restored {
            return;
        }
        self.note_propagation(old, new);
        let (old_pod, new_pod) = (old.and_then(Object::as_pod), new.and_then(Object::as_pod));
        if old_pod.or(new_pod).is_some() {
            return self.pod_changed(now, old_pod, new_pod);
        }
        self.pods.workload_changed(old, new);
        self.rollouts.changed(now, old, new);
        if new.is_some_and(|new| self.overridden.contains(&new.meta().namespace)) {
            return;
        }
        if let Some(job) = new.and_then(Object::as_job) {
            violations.extend(self.miscounted(job));
        }
        if let (Some(old), Some(new)) =
            (old.and_then(Object::as_pod_disruption_budget), new.and_then(Object::as_pod_disruption_budget))
        {
            violations.extend(overdrawn(old, new));
        }
    }

    fn note_propagation(&mut self, old: Option<&Object>, new: Option<&Object>) {
        let Some(old) = old.map(Object::meta).filter(|old| old.is_deleting()) else { return };
        match new {
            Some(new) if waits_for_dependents(old) && !waits_for_dependents(new.meta()) => {
                self.no_longer_waiting.insert(old.uid.clone());
            }
            Some(_) => {}
            None => _ = self.no_longer_waiting.remove(&old.uid),
        }
    }

    /// Counts the pods that Jobs have had before the run. A finished pod may count twice, as itself
    /// and in its Job's status. That only makes the check more lenient.
    pub fn preload(&mut self, stored: &[Stored]) {
        for job in stored.iter().filter_map(|stored| stored.object.as_job()) {
            let uncounted = job.status.uncounted_terminated_pods.as_ref();
            let succeeded = job.status.succeeded + uncounted.map_or(0, |pods| pods.succeeded.len() as u64);
            let failed = job.status.failed + uncounted.map_or(0, |pods| pods.failed.len() as u64);
            let counts = self.jobs.entry(job.meta.uid.clone()).or_default();
            (counts.created, counts.succeeded) = (succeeded + failed, succeeded);
        }
        for pod in stored.iter().filter_map(|stored| stored.object.as_pod()) {
            if let Some(counts) = pod.meta.controller().and_then(|owner| self.jobs.get_mut(&owner.uid)) {
                counts.created += 1;
                counts.succeeded += u64::from(pod.status.phase == Phase::Succeeded);
            }
        }
    }

    fn pod_changed(&mut self, now: Time, old: Option<&Pod>, new: Option<&Pod>) {
        self.pods.pod_changed(old, new);
        let Some(pod) = new.or(old) else { return };
        if let Some(job) = pod.meta.controller().filter(|owner| *owner.kind == *Kind::Job.name()) {
            let has_succeeded = |pod: &Pod| pod.status.phase == Phase::Succeeded;
            let counts = self.jobs.entry(job.uid.clone()).or_default();
            // A pod that the Job has adopted counts too.
            let old = old.filter(|old| old.meta.controller().is_some_and(|owner| owner.uid == job.uid));
            counts.created += u64::from(old.is_none());
            let succeeds = new.is_some_and(has_succeeded) && !old.is_some_and(has_succeeded);
            counts.succeeded += u64::from(succeeds);
            // A pod that is being deleted counts as failed, and may still complete its index.
            let has_index = pod.meta.annotation("batch.kubernetes.io/job-completion-index").is_some();
            counts.created += u64::from(succeeds && has_index && pod.meta.is_deleting());
        }
        if new.is_none() {
            self.removed.insert(pod.meta.uid.clone(), now);
            self.removals.push_back((now, pod.meta.uid.clone()));
            while self.removals.front().is_some_and(|(at, _)| *at + REMEMBERED < now) {
                let (_, forgotten) = self.removals.pop_front().expect("the queue has a first element");
                self.removed.remove(&forgotten);
            }
        }
    }

    /// A Job's status must count each of its pods at most once.
    fn miscounted(&self, job: &Job) -> Option<Breach> {
        let pods = self.jobs.get(&job.meta.uid)?;
        let status = &job.status;
        let uncounted = status.uncounted_terminated_pods.as_ref();
        let (more_succeeded, more_failed) =
            uncounted.map_or((0, 0), |pods| (pods.succeeded.len() as u64, pods.failed.len() as u64));
        let (succeeded, failed) = (status.succeeded + more_succeeded, status.failed + more_failed);
        let name = name(&job.meta);
        if succeeded > pods.succeeded {
            let really = pods.succeeded;
            return Some(breach!("Job {name} counts {succeeded} succeeded pods, but only {really} have succeeded"));
        }
        (succeeded + failed > pods.created).then(|| {
            breach!("Job {name} counts {} finished pods, but has only had {}", succeeded + failed, pods.created)
        })
    }

    /// An outside client sends a request.
    pub fn requested_outside(&mut self, verb: &Verb) {
        let Verb::Submit(submission) = verb else { return };
        let kind = submission.key.kind();
        let is_counted = kind.is_workload() || matches!(kind, Kind::Pod | Kind::PodDisruptionBudget);
        let is_derived = matches!(kind, Kind::ReplicaSet | Kind::EndpointSlice);
        if !submission.is_dry_run && (is_derived || (is_counted && submission.part == Part::Status)) {
            self.overridden.insert(submission.key.namespace().into());
        }
    }

    /// A manager sends a request.
    pub fn requested(&mut self, sent: &Sent, violations: &mut Vec<Breach>) {
        let kind = match &sent.request.verb {
            Verb::Get { .. }
            | Verb::List { .. }
            | Verb::ListAt { .. }
            | Verb::Submit(_)
            | Verb::Watch { .. }
            | Verb::Counted(_)
            | Verb::CancelWatch { .. } => return,
            Verb::Create { object } | Verb::Update { object, .. } => object.kind(),
            Verb::Patch { key, .. } | Verb::Delete { key, .. } => key.kind(),
            Verb::Bind { .. } | Verb::Evict { .. } => Kind::Pod,
        };
        // Candidates write the Lease for which they compete.
        if sent.has_stood_down && kind != Kind::Lease {
            violations.push(breach!("{} writes a {} after it has lost the lead", sent.from, kind.name()));
        }
        if self.is_restored {
            return;
        }
        if self.validates_writes && key_of(&sent.request.verb).is_some_and(|key| !self.is_overridden(key.namespace())) {
            violations.extend(validity::invalid_write(sent));
        }
        match &sent.request.verb {
            Verb::Create { object } | Verb::Update { object, .. } => {
                if self.overridden.contains(&object.meta().namespace) {
                    return;
                }
                let creation = object.as_pod().filter(|_| matches!(sent.request.verb, Verb::Create { .. }));
                let surplus = creation.and_then(|pod| self.pods.created(sent, pod));
                let blind = self.resumed.get(&sent.from).copied().max(self.delayed);
                if blind.is_none_or(|at| at < sent.now && sent.now.since(at) > VISIBLE) {
                    violations.extend(object.as_endpoint_slice().and_then(|slice| self.outdated_endpoint(sent, slice)));
                    violations.extend(self.rollouts.scaled(sent));
                    violations.extend(surplus);
                }
            }
            Verb::Delete { key, options } => {
                violations.extend(
                    forced(sent, key, options).or_else(|| still_owned(sent, key, options, &self.no_longer_waiting)),
                );
            }
            Verb::Patch { .. }
            | Verb::Bind { .. }
            | Verb::Evict { .. }
            | Verb::Get { .. }
            | Verb::List { .. }
            | Verb::Watch { .. }
            | Verb::ListAt { .. }
            | Verb::Submit(_)
            | Verb::Counted(_)
            | Verb::CancelWatch { .. } => {}
        }
    }

    /// A process runs again after a pause. A manager then acts on old changes, until it has caught
    /// up or found that it no longer leads.
    pub fn resumed(&mut self, now: Time, process: Address) {
        self.resumed.insert(process, now);
    }

    /// Called once per second with the faults that have begun.
    pub fn follow_faults(&mut self, now: Time, faults: &[FaultInfo]) {
        for fault in &faults[std::mem::replace(&mut self.faults_read, faults.len())..] {
            if matches!(fault.variant, FaultKind::DiskStall | FaultKind::SlowDisk) {
                self.delayed = self.delayed.max(Some(fault.until.unwrap_or(Time::NEVER).max(now)));
            }
            if let (FaultKind::Partition, Some(until)) = (fault.variant, fault.until) {
                self.partitions.push(fault.at..until);
            }
        }
    }

    /// Whether clients or a restored snapshot may have changed what only controllers write.
    pub fn is_overridden(&self, namespace: &str) -> bool {
        self.is_restored || self.overridden.contains(namespace)
    }

    /// A manager receives a response.
    pub fn answered(&mut self, to: Address, conn: Conn, response: &ApiResponse, truth: &ObjectsByKey) {
        self.pods.answered(to, conn, response, truth);
    }

    /// The store was restored from a snapshot.
    pub fn restored(&mut self) {
        *self = Controllers { is_restored: true, ..Controllers::default() };
    }

    /// An API server that was cut off during a change catches up only after the partition, and a
    /// new leader may get its first list from that server.
    fn is_in_every_cache(&self, changed: Time, now: Time) -> bool {
        let healed = self.partitions.iter().filter(|partition| partition.contains(&changed) && partition.end <= now);
        let reachable = healed.map(|partition| partition.end).max().unwrap_or(changed);
        now.since(reachable) > VISIBLE
    }

    /// An EndpointSlice must not contain a pod that is long gone.
    fn outdated_endpoint(&self, sent: &Sent, slice: &EndpointSlice) -> Option<Breach> {
        let targets = slice.endpoints.iter().filter_map(|endpoint| endpoint.target_ref.as_ref());
        let mut gone = targets.filter_map(|target| Some((target, *self.removed.get(&target.uid)?)));
        let (pod, removed) = gone.find(|(_, removed)| self.is_in_every_cache(*removed, sent.now))?;
        let (from, slice) = (sent.from, name(&slice.meta));
        Some(breach!(
            "{from} writes EndpointSlice {slice} with the endpoint of Pod {}/{}, which was removed {} s ago",
            pod.namespace,
            pod.name,
            sent.now.since(removed).as_secs()
        ))
    }
}

/// An eviction needs a disruption that the budget allows.
fn overdrawn(old: &PodDisruptionBudget, new: &PodDisruptionBudget) -> Option<Breach> {
    let before = &old.status.disrupted_pods;
    let mut evicted = new.status.disrupted_pods.keys().filter(|pod| !before.contains_key(*pod));
    let allowed = old.status.disruptions_allowed;
    let last = evicted.nth(allowed as usize)?;
    let name = name(&new.meta);
    Some(breach!("Pod {last} was evicted although PodDisruptionBudget {name} allowed {allowed} disruptions"))
}

/// Only the kubelet knows when the containers of a pod have stopped. Until then, its object must
/// stay, because another pod may get its name and its volumes.
fn forced(sent: &Sent, key: &Key, options: &DeleteOptions) -> Option<Breach> {
    if options.grace_period_seconds != Some(0) {
        return None;
    }
    let pod = sent.truth.get(key)?.object.as_pod()?;
    let is_meant = options.uid.as_ref().is_none_or(|uid| *uid == pod.meta.uid);
    let node = pod.node.as_ref().filter(|_| is_meant && !pod.status.phase.is_terminal())?;
    // The pods of a missing node may be removed.
    let exists_since = sent.truth.get(&Key::node(node))?.object.meta().creation_timestamp?;
    (exists_since + VISIBLE < sent.now).then(|| {
        breach!("{} removes {key} with a grace period of 0 while its containers may still run on {node}", sent.from)
    })
}

/// The garbage collector must not delete an object while one of its owners exists. Only this
/// controller deletes with a revision as a precondition.
fn still_owned(sent: &Sent, key: &Key, options: &DeleteOptions, no_longer_waiting: &Set<Uid>) -> Option<Breach> {
    let stored = sent.truth.get(key).filter(|stored| options.revision == Some(stored.revision))?;
    let meta = stored.object.meta();
    let is_leaving = |owner: &Meta| waits_for_dependents(owner) || no_longer_waiting.contains(&owner.uid);
    let mut owners = meta.owner_references.iter().filter_map(|owner| sent.owner(owner, &meta.namespace));
    let owner = owners.find(|owner| !is_leaving(owner.object.meta()))?;
    Some(breach!("{} deletes {key} as a dependent, although its owner {} exists", sent.from, owner.key))
}

fn waits_for_dependents(owner: &Meta) -> bool {
    owner.is_deleting() && owner.finalizers.iter().any(|finalizer| **finalizer == *"foregroundDeletion")
}

/// `default/web`
fn name(meta: &Meta) -> String {
    format!("{}/{}", meta.namespace, meta.name)
}
