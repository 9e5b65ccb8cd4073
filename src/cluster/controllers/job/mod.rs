//! The Job controller (k/k `pkg/controller/job/job_controller.go`). It creates pods until enough of
//! them have succeeded, or until too many have failed.
//!
//! [`decide`] makes all decisions. The controller carries them out in this order:
//! 1. Create or delete pods.
//! 2. Write the status. It lists newly finished pods as uncounted.
//! 3. Remove the finalizer of these pods.
//! 4. Write the status again. Now the pods are in its counters, and the Job may have ended.
//!
//! Therefore no pod is counted twice or lost, whenever the controller stops.
//!
//! Simplified: a Job doesn't adopt pods, because its selector contains its UID. With
//! `manualSelector`, upstream adopts other pods that match. After a failed deletion, the whole sync
//! starts again; upstream writes the status first.
//!
//! A Job has no steady state. With `"initial": "running"`, it starts together with the cluster.

mod backoff;
mod decision;
mod indexes;
mod pods;
mod policies;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod upstream_cases;

use std::sync::Arc;

use clustersim_base::planted::Bug;
use clustersim_base::{Duration, Map, Time};
use clustersim_base::{KubernetesVersion, ReleaseRule};
use clustersim_objects::job::JobStatus;
use clustersim_objects::{Condition, Conditions, Job, Key, Kind, Meta, Object, Pod, Stored, Uid};
use clustersim_protocol::client::{Cache, Change};
use clustersim_protocol::wire::ObjectEvent;
use clustersim_protocol::wire::api::{DeleteOptions, Part, Patch, Reason, Verb};
use serde_json::json;

use self::decision::{JobDecision, JobMemory, decide};
pub use self::pods::FINALIZER;
use self::pods::is_tracked;
use super::expectations::Expectations;
use super::ownership::{self, living_owner, owner_of};
use super::{Answers, Controller, Items, Requests, SyncResult, WorkItem};

/// Changes of pods and of the status are collected for this time before a sync
/// (`syncJobBatchPeriod`).
const BATCH_PERIOD: Duration = Duration::from_secs(1);
/// Size of the first batch of creations (k/k `pkg/controller/controller_utils.go`,
/// `SlowStartInitialBatchSize`).
const FIRST_BATCH: usize = 1;
/// The value of `managedBy` for this controller (`JobControllerName`).
const CONTROLLER: &str = "kubernetes.io/job-controller";

/// Runs the pods of Jobs.
#[derive(Clone)]
pub struct JobController {
    release: KubernetesVersion,
    workers: usize,
    expectations: Expectations,
    /// By the UID of the Job.
    memories: Map<Uid, JobMemory>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Item {
    Job(Key),
    /// A pod whose Job is gone or has finished. It must lose its finalizer.
    Orphan(Key),
}

impl WorkItem for Item {
    fn object(&self) -> Option<&Key> {
        let (Item::Job(key) | Item::Orphan(key)) = self;
        Some(key)
    }
}

/// A decision that is being carried out.
#[derive(Clone, Debug)]
pub struct Task {
    decision: JobDecision,
    /// The Job that the next status is based on.
    job: Stored,
    /// Whether a request has failed, so that the Job must be synced again.
    failed: bool,
}

/// The requests that a sync is waiting for.
#[derive(Clone, Debug)]
pub enum JobWait {
    /// Surplus pods lose their finalizer before they are deleted.
    Freeing(Box<Task>),
    Deleting(Box<Task>),
    /// A batch of creations, which are the first ones of `decision.create`.
    Creating {
        task: Box<Task>,
        batch: usize,
    },
    /// The first status update.
    Status(Box<Task>),
    /// The removal of finalizers.
    Releasing(Box<Task>),
    /// The second status update.
    LastStatus {
        /// Whether a request has failed before.
        failed: bool,
        /// The event that reports the end of the Job.
        end: Option<Box<ObjectEvent>>,
    },
    /// Pods lose their Job, or an orphan its finalizer.
    Orphan,
}

impl JobController {
    pub fn new(workers: usize, release: KubernetesVersion) -> JobController {
        JobController { workers, release, expectations: Expectations::default(), memories: Map::default() }
    }

    fn pod_changed(&mut self, change: &Change, cache: &Cache, items: &mut Items<Item>) {
        let meta = change.object().meta();
        let is_gone = change.new.is_none();
        let tracked = !is_gone && is_tracked(meta);
        let Some((owner, uid)) = owner_of(meta, Kind::Job) else {
            // A Job that has lost the pod must count again (`job_controller.go`, updatePod).
            if let Some(job) = change.old.as_ref().and_then(|old| living_owner(old.object.meta(), Kind::Job, cache)) {
                items.add_after(Item::Job(job), BATCH_PERIOD);
            }
            if tracked && meta.controller().is_none() {
                items.add(Item::Orphan(change.key.clone()));
            }
            return;
        };
        if change.old.is_none() && !meta.is_deleting() {
            self.expectations.lower_creations(&owner, 1);
        }
        if is_gone || meta.is_deleting() {
            self.expectations.lower_deletions(&owner, &change.key);
        }
        if let Some(memory) = self.memories.get_mut(uid).filter(|_| !tracked) {
            memory.released.remove(&meta.uid);
        }
        let job =
            living_owner(meta, Kind::Job, cache).filter(|job| cache.job(job).is_some_and(|it| it.finished().is_none()));
        match job {
            Some(job) => items.add_after(Item::Job(job), BATCH_PERIOD),
            None if tracked && meta.is_deleting() => items.add(Item::Orphan(change.key.clone())),
            None => {}
        }
    }

    fn job_changed(&mut self, change: &Change, cache: &Cache, items: &mut Items<Item>) {
        let job = |stored: &Option<Stored>| stored.as_ref().map(|stored| stored.object.meta().clone());
        let (old, new) = (job(&change.old), job(&change.new));
        if let Some(old) = old.as_ref().filter(|_| new.is_none()) {
            self.expectations.forget(&change.key);
            self.memories.remove(&old.uid);
        }
        let current = change.object();
        let is_finished = current.as_job().is_some_and(|job| job.finished().is_some());
        if new.is_none() || is_finished {
            let pods = cache.controlled_by(&current.meta().uid, Kind::Pod);
            let tracked = pods.filter(|(_, pod)| is_tracked(pod.object.meta()));
            tracked.for_each(|(key, _)| items.add(Item::Orphan(key.clone())));
            return;
        }
        let is_status_update = old.zip(new).is_some_and(|(old, new)| old.generation == new.generation);
        items.add_after(Item::Job(change.key.clone()), if is_status_update { BATCH_PERIOD } else { Duration::ZERO });
    }

    /// Sends the first requests of a decision.
    fn begin(
        &mut self,
        now: Time,
        key: &Key,
        task: Box<Task>,
        cache: &Cache,
        out: &mut Requests<Item>,
    ) -> SyncResult<JobWait> {
        let JobDecision { create, delete, is_surplus, .. } = &task.decision;
        if !create.is_empty() {
            self.expectations.expect_creations(key, create.len(), now);
            return send_batch(task, FIRST_BATCH, out);
        }
        if delete.is_empty() {
            return self.write_status(task, cache, out);
        }
        self.expectations.expect_deletions(key, delete.iter().cloned(), now);
        if !is_surplus {
            return send_deletions(task, out);
        }
        for pod in delete {
            out.send(without_finalizer(pod));
        }
        SyncResult::Await(JobWait::Freeing(task))
    }

    fn write_status(&mut self, mut task: Box<Task>, cache: &Cache, out: &mut Requests<Item>) -> SyncResult<JobWait> {
        if out.planted.has(Bug::FinishedPodCountedTwice) {
            task.decision.status.count_released(|_| true);
        }
        match send_status(&task.job, &task.decision.status, out) {
            true => SyncResult::Await(JobWait::Status(task)),
            false => self.release(task, cache, out),
        }
    }

    /// Removes the finalizers of the pods that are now in the status.
    fn release(&mut self, task: Box<Task>, cache: &Cache, out: &mut Requests<Item>) -> SyncResult<JobWait> {
        let memory = self.memories.entry(task.job.object.meta().uid.clone()).or_default();
        memory.backoff = task.decision.backoff;
        for (pod, uid) in &task.decision.release {
            if cache.pod(pod).is_some_and(|pod| pod.meta.uid == *uid && is_tracked(&pod.meta)) {
                memory.released.insert(uid.clone());
            }
            out.send(without_finalizer(pod));
        }
        match task.decision.release.is_empty() {
            true => finish(task, out),
            false => SyncResult::Await(JobWait::Releasing(task)),
        }
    }

    /// Stops expecting the deletions that have failed. Returns whether the sync can go on.
    fn deletions_answered(&mut self, key: &Key, task: &Task, answers: &Answers) -> bool {
        for (pod, result) in task.decision.delete.iter().zip(&answers.results) {
            if result.is_err() {
                self.expectations.lower_deletions(key, pod);
            }
        }
        answers.all_ok_or_gone()
    }
}

/// Gives up the pods that the selector no longer matches (`job_controller.go`, getPodsForJob).
fn release_strays(job: &Job, cache: &Cache, out: &mut Requests<Item>) {
    let Some(selector) = job.spec.selector.as_ref().filter(|_| !job.meta.is_deleting()) else { return };
    for (_, pod) in cache.controlled_by(&job.meta.uid, Kind::Pod) {
        if !selector.matches(&pod.object.meta().labels) {
            out.send(ownership::release(pod, &job.meta.uid));
        }
    }
}

impl Controller for JobController {
    type Item = Item;
    type Progress = JobWait;

    fn name(&self) -> &'static str {
        "job-controller"
    }

    fn workers(&self) -> usize {
        self.workers
    }

    fn watches(&self) -> &[Kind] {
        &[Kind::Job, Kind::Pod]
    }

    fn items_for(&mut self, _now: Time, change: &Change, cache: &Cache, items: &mut Items<Item>) {
        if change.kind() == Kind::Pod {
            self.pod_changed(change, cache, items);
        } else {
            self.job_changed(change, cache, items);
        }
    }

    /// See [`Expectations::are_open`]. The pods that a deposed manager has created for a finished
    /// Job stay, too (`job_controller.go`, addPod).
    fn may_leave(&self, _now: Time, item: &Item, cache: &Cache) -> bool {
        match item {
            Item::Job(key) => self.expectations.are_open(key),
            Item::Orphan(key) => cache
                .pod(key)
                .is_some_and(|pod| !pod.meta.is_deleting() && living_owner(&pod.meta, Kind::Job, cache).is_some()),
        }
    }

    fn reconcile(&mut self, now: Time, item: &Item, cache: &Cache, out: &mut Requests<Item>) -> SyncResult<JobWait> {
        let key = match item {
            Item::Job(key) => key,
            Item::Orphan(pod) => return release_orphan(pod, cache, out),
        };
        let Some(stored) = cache.get(key) else { return SyncResult::Done };
        let job = stored.object.as_job().expect("the key is that of a Job");
        let is_managed_elsewhere = job.spec.managed_by.as_ref().is_some_and(|manager| *manager != CONTROLLER);
        if job.finished().is_some() || is_managed_elsewhere {
            return SyncResult::Done;
        }
        let pods: Vec<(&Key, &Pod)> = cache
            .controlled_by(&job.meta.uid, Kind::Pod)
            .filter_map(|(key, stored)| Some((key, stored.object.as_pod()?)))
            .collect();
        release_strays(job, cache, out);
        if out.sent() > 0 {
            return SyncResult::Await(JobWait::Orphan);
        }
        let memory = self.memories.entry(job.meta.uid.clone()).or_default();
        let mut decision = decide(job, &pods, memory, self.expectations.satisfied(key, now), now);
        let is_suspended = |status: &JobStatus| status.conditions.is_true("Suspended");
        if self.release.has(ReleaseRule::MutableSuspendedJobs)
            && is_suspended(&decision.status)
            && !is_suspended(&job.status)
        {
            decision.status.start_time = None;
        }
        if let Some(delay) = decision.again {
            out.enqueue_after(item.clone(), delay);
        }
        match (job.status.conditions.is_true("Suspended"), decision.status.conditions.is_true("Suspended")) {
            (false, true) => out.event(ObjectEvent::normal(stored, "Suspended", "Job suspended")),
            (true, false) => out.event(ObjectEvent::normal(stored, "Resumed", "Job resumed")),
            _ => {}
        }
        let task = Box::new(Task { decision, job: stored.clone(), failed: false });
        self.begin(now, key, task, cache, out)
    }

    fn resume(
        &mut self,
        _now: Time,
        item: &Item,
        progress: JobWait,
        answers: &Answers,
        cache: &Cache,
        out: &mut Requests<Item>,
    ) -> SyncResult<JobWait> {
        let Item::Job(key) = item else { return answers.last() };
        match progress {
            JobWait::Freeing(task) => match answers.all_ok_or_gone() {
                true => send_deletions(task, out),
                false => {
                    task.decision.delete.iter().for_each(|pod| self.expectations.lower_deletions(key, pod));
                    SyncResult::Retry
                }
            },
            JobWait::Deleting(task) => {
                out.report_deleted(&task.job, &task.decision.delete, answers);
                match self.deletions_answered(key, &task, answers) {
                    true => self.write_status(task, cache, out),
                    false => SyncResult::Retry,
                }
            }
            JobWait::Creating { mut task, batch } => {
                out.report_created(&task.job, answers);
                task.decision.create.drain(..batch);
                let is_failure = |result: &&Result<_, clustersim_protocol::wire::ApiError>| {
                    result.as_ref().is_err_and(|error| error.reason != Reason::NamespaceTerminating)
                };
                let failures = answers.results.iter().filter(is_failure).count();
                if failures > 0 {
                    let missing = failures + task.decision.create.len();
                    self.expectations.lower_creations(key, missing);
                    task.decision.status.active -= missing as u64;
                    task.failed = true;
                    return self.write_status(task, cache, out);
                }
                match task.decision.create.is_empty() {
                    true => self.write_status(task, cache, out),
                    false => send_batch(task, 2 * batch, out),
                }
            }
            JobWait::Status(mut task) => match answers.object(0) {
                Some(updated) => {
                    task.job = updated.clone();
                    self.release(task, cache, out)
                }
                None => answers.last(),
            },
            JobWait::Releasing(mut task) => {
                let mut kept = Vec::new();
                for ((_, uid), result) in task.decision.release.iter().zip(&answers.results) {
                    let is_gone = |error: &clustersim_protocol::wire::ApiError| error.reason == Reason::NotFound;
                    if result.as_ref().err().is_some_and(|error| !is_gone(error)) {
                        kept.push(uid.clone());
                    }
                }
                if let Some(memory) = self.memories.get_mut(&task.job.object.meta().uid) {
                    memory.released.retain(|uid| !kept.contains(uid));
                }
                task.failed |= !kept.is_empty();
                task.decision.status.count_released(|uid| !kept.contains(uid));
                finish(task, out)
            }
            JobWait::LastStatus { failed, end } => {
                if let Some(end) = end.filter(|_| answers.all_ok()) {
                    out.event(*end);
                }
                if failed { SyncResult::Retry } else { answers.last() }
            }
            JobWait::Orphan => answers.last(),
        }
    }
}

/// Writes the second status if it differs from the first one. Ends the sync.
fn finish(mut task: Box<Task>, out: &mut Requests<Item>) -> SyncResult<JobWait> {
    task.decision.status.finish(task.decision.end.as_ref());
    match send_status(&task.job, &task.decision.status, out) {
        true => {
            let end = task.decision.status.finished().map(|end| Box::new(end_event(&task.job, end)));
            SyncResult::Await(JobWait::LastStatus { failed: task.failed, end })
        }
        false if task.failed => SyncResult::Retry,
        false => SyncResult::Done,
    }
}

/// The event that reports the end of a Job (`recordJobFinished`).
fn end_event(job: &Stored, condition: &Condition) -> ObjectEvent {
    match condition.kind == "Complete" {
        true => ObjectEvent::normal(job, "Completed", "Job completed"),
        false => ObjectEvent::warning(job, &condition.reason, &*condition.message),
    }
}

/// Sends a batch of creations. The next, larger batch follows after all of them have succeeded.
fn send_batch(task: Box<Task>, batch: usize, out: &mut Requests<Item>) -> SyncResult<JobWait> {
    let batch = batch.min(task.decision.create.len());
    for pod in &task.decision.create[..batch] {
        out.send(Verb::Create { object: Arc::new(Object::Pod(pod.clone())) });
    }
    SyncResult::Await(JobWait::Creating { task, batch })
}

fn send_deletions(task: Box<Task>, out: &mut Requests<Item>) -> SyncResult<JobWait> {
    for pod in &task.decision.delete {
        out.send(Verb::Delete { key: pod.clone(), options: DeleteOptions::default() });
    }
    SyncResult::Await(JobWait::Deleting(task))
}

/// Sends a status update. Returns false if the status has not changed.
fn send_status(stored: &Stored, status: &JobStatus, out: &mut Requests<Item>) -> bool {
    let Some(job) = stored.object.as_job().filter(|job| job.status != *status) else { return false };
    let job = Job { status: status.clone(), ..job.clone() };
    out.send(Verb::Update { object: Arc::new(job.into()), part: Part::Status, revision: Some(stored.revision) });
    true
}

/// The request that removes the finalizer of a pod. It can't conflict with other changes.
fn without_finalizer(pod: &Key) -> Verb {
    let change = json!({"metadata": {"$deleteFromPrimitiveList/finalizers": [FINALIZER]}});
    Verb::Patch { key: pod.clone(), patch: Patch::Strategic(change), part: Part::Main }
}

/// Removes the finalizer of a pod that no Job will count.
fn release_orphan(key: &Key, cache: &Cache, out: &mut Requests<Item>) -> SyncResult<JobWait> {
    let belongs_to_a_job = |pod: &Meta| match pod.controller() {
        Some(owner) if owner.kind != *Kind::Job.name() => true,
        _ => living_owner(pod, Kind::Job, cache)
            .and_then(|job| cache.job(&job))
            .is_some_and(|job| job.finished().is_none()),
    };
    match cache.pod(key).filter(|pod| is_tracked(&pod.meta) && !belongs_to_a_job(&pod.meta)) {
        Some(_) => {
            out.send(without_finalizer(key));
            SyncResult::Await(JobWait::Orphan)
        }
        None => SyncResult::Done,
    }
}
