//! The observer: turns committed revisions into facts about objects.
//!
//! Etcd members report every revision that they apply. The observer uses the first report of each
//! revision; [`crate::engine::checks`] requires the other members to apply exactly the same. It
//! records the changes that matter to a user: an object was created, bound, ready, evicted or
//! deleted. Other writes, such as heartbeats and lease renewals, produce no facts.
//!
//! The observer also keeps the newest version of each object (the *truth*). Expectations and
//! samples are evaluated on it.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::job_runs::{JobRuns, Runs};
use super::record::FinalObject;
use super::recorder::Recorder;
use crate::base::{Cause, Map, Name, Revision, Time};
use crate::objects::{Key, Kind, Object, ObjectsByKey, Pod, Stored, Transition};
use crate::wire::Outbox;
use crate::wire::etcd::{Applied, WatchEvent};
use crate::wire::fact::{Fact, Subject, What};

/// The numbers of a workload's pods, as the API shows them.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Tally {
    pub wanted: u64,
    /// Active pods: neither terminal nor marked for deletion.
    pub current: u64,
    pub ready: u64,
    /// Pods that have been ready for minReadySeconds. If that is not 0, the value comes from the
    /// workload's status.
    pub available: u64,
}

/// Maximum length of a chain of owners. Real chains are shorter.
const MAX_OWNERS: usize = 8;

/// Tracks the committed state of all objects and records facts about its changes.
#[derive(Default)]
pub struct Observer {
    truth: ObjectsByKey,
    /// The pods of each top-level workload.
    pods_of: Map<Key, BTreeMap<Key, ()>>,
    /// The workload that each pod counts towards. This does not change if the pod's owners are
    /// deleted before the pod.
    workload_of_pod: Map<Key, Key>,
    tallies: Map<Key, Tally>,
    /// (active, ready) pods of each workload, updated with each change of a pod.
    active: Map<Key, (u64, u64)>,
    runs: JobRuns,
    /// The restarts of containers since the start, by workload or pod without a controller.
    restarts: Map<Key, u64>,
    violations: Vec<String>,
    /// (pods, cpu in milli-CPU, memory in bytes) requested on each node, by node name.
    requested: Map<Name, (u32, i64, i64)>,
    /// Whether `requested` has changed since the last call of [`Observer::take_requests_changed`].
    requests_changed: bool,
    revision: Revision,
}

/// The workloads whose pods a revision has changed. Their expectations must be evaluated again.
pub type Touched = Vec<Key>;

impl Observer {
    /// Sets the store's contents at the start of an `"initial": "running"` run. `objects` has
    /// owners before the objects that they own. All of them are recorded as created at the start,
    /// except for Leases, which produce no facts.
    pub fn preload(&mut self, at: Time, objects: &[Stored], recorder: &mut Recorder, out: &mut Outbox) {
        self.truth.reserve(objects.len());
        for stored in objects {
            let key = stored.key.clone();
            if key.kind() == Kind::Lease {
                continue;
            }
            self.revision = self.revision.max(stored.revision);
            self.change(at, &key, None, Some(stored), stored.revision, Cause::NONE, recorder, out);
        }
        let workloads: Vec<Key> = self.pods_of.keys().cloned().chain(self.workload_keys()).collect();
        let mut workloads = workloads;
        workloads.sort();
        workloads.dedup();
        self.retally(at, &workloads, Cause::NONE, self.revision, recorder, out);
    }

    /// The workloads that belong to no other workload.
    fn workload_keys(&self) -> Vec<Key> {
        let is_top = |stored: &Stored| {
            let key = &stored.key;
            key.kind().template_path().is_some() && self.workload_of(key, Some(stored)).as_ref() == Some(key)
        };
        self.truth.select(is_top).into_iter().map(|stored| stored.key.clone()).collect()
    }

    /// Handles a revision that the first member has applied. Returns the workloads that it changed.
    pub fn committed(&mut self, at: Time, applied: &Applied, recorder: &mut Recorder, out: &mut Outbox) -> Touched {
        self.revision = applied.revision;
        let mut touched = Vec::new();
        for event in &applied.events {
            let Some(key) = Key::from_path(&event.kv.key) else { continue };
            if key.kind() == Kind::Lease {
                continue;
            }
            let new = stored(&key, event);
            let old = self.truth.get(&key).cloned();
            let (old, new) = (old.as_ref(), new.as_ref());
            let changed = self.change(at, &key, old, new, applied.revision, applied.cause, recorder, out);
            touched.extend(changed.into_iter().flatten());
        }
        touched.sort();
        touched.dedup();
        self.retally(at, &touched, Cause::revision(applied.revision), applied.revision, recorder, out);
        touched
    }

    /// Accounts for a revision that only renews a Lease, and returns it.
    pub fn count_revision(&mut self) -> Revision {
        self.revision = self.revision.next();
        self.revision
    }

    /// Handles a new version of a node or bare pod in a run without etcd.
    pub fn stored(&mut self, at: Time, new: &Stored, recorder: &mut Recorder, out: &mut Outbox) {
        self.revision = new.revision;
        let old = self.truth.get(&new.key).cloned();
        self.change(at, &new.key, old.as_ref(), Some(new), new.revision, new.cause, recorder, out);
    }

    pub fn revision(&self) -> Revision {
        self.revision
    }

    pub fn get(&self, key: &Key) -> Option<&Stored> {
        self.truth.get(key)
    }

    pub fn tally(&self, workload: &Key) -> Tally {
        match self.bare_pod(workload) {
            None => self.tallies.get(workload).copied().unwrap_or_default(),
            Some(pod) => {
                let (current, ready) = (u64::from(pod.is_active()), u64::from(pod.is_active() && pod.is_ready()));
                Tally { wanted: 0, current, ready, available: ready }
            }
        }
    }

    /// A pod without a controller. An expectation may name it like a workload.
    fn bare_pod(&self, workload: &Key) -> Option<&Pod> {
        (workload.kind() == Kind::Pod).then(|| self.truth.get(workload)?.object.as_pod()).flatten()
    }

    pub fn requested(&self, node: &Name) -> (u32, i64, i64) {
        self.requested.get(node).copied().unwrap_or_default()
    }

    /// Whether the requested resources of any node may have changed since the last call.
    pub fn take_requests_changed(&mut self) -> bool {
        std::mem::take(&mut self.requests_changed)
    }

    /// The pods of a top-level workload, in key order. For a pod without a controller, that is the
    /// pod itself.
    pub fn pods<'a>(&'a self, workload: &Key) -> impl Iterator<Item = &'a Pod> {
        let keys = self.pods_of.get(workload).into_iter().flat_map(|keys| keys.keys());
        keys.filter_map(|key| self.truth.get(key)?.object.as_pod()).chain(self.bare_pod(workload))
    }

    /// The restarts of a workload's containers since the start, also in pods that are gone.
    pub fn restarts(&self, workload: &Key) -> u64 {
        self.restarts.get(workload).copied().unwrap_or(0)
    }

    /// The runs of a Job or CronJob until `now`.
    pub fn runs(&self, now: Time, workload: &Key) -> Runs {
        self.runs.until(now, workload, self.get(workload).and_then(|stored| stored.object.as_cron_job()))
    }

    /// The top-level workload of a pod. `None` if it has no controller.
    pub fn workload_of_pod(&self, pod: &Key) -> Option<&Key> {
        self.workload_of_pod.get(pod)
    }

    /// All objects in key order. Large runs are faster if they use only [`Observer::truth`].
    pub fn objects(&self) -> &BTreeMap<Key, Stored> {
        self.truth.sorted()
    }

    pub fn truth(&self) -> &ObjectsByKey {
        &self.truth
    }

    /// The objects that decide what happens to pods, without those that controllers made:
    /// workloads, Services, disruption budgets, autoscalers and quotas. Also the pods without a
    /// controller, unless they are too many, as in the replay of a trace.
    pub fn settings(&self) -> Vec<FinalObject> {
        const MOST_PODS: usize = 1000;
        let unowned = self.truth.select(|stored| stored.object.meta().controller().is_none());
        let made_by_users = || unowned.iter().map(|stored| &stored.object);
        let pods = made_by_users().filter(|object| object.as_pod().is_some()).take(MOST_PODS + 1).count();
        let decides = |object: &&Arc<Object>| {
            object.workload().is_some()
                || object.as_service().is_some()
                || object.as_pod_disruption_budget().is_some()
                || object.as_horizontal_pod_autoscaler().is_some()
                || object.as_resource_quota().is_some()
                || object.as_pod().is_some() && pods <= MOST_PODS
        };
        made_by_users().filter(decides).map(|object| FinalObject(Arc::clone(object))).collect()
    }

    /// Handles the change of one object: records facts, then updates the indexes and the truth.
    /// Returns the affected workloads. There are two if the pod's owner has changed.
    #[expect(clippy::too_many_arguments, reason = "one call in two places; a struct would only rename them")]
    fn change(
        &mut self,
        at: Time,
        key: &Key,
        old: Option<&Stored>,
        new: Option<&Stored>,
        revision: Revision,
        cause: Cause,
        recorder: &mut Recorder,
        out: &mut Outbox,
    ) -> [Option<Key>; 2] {
        let owner = |stored: &Stored| stored.object.meta().controller().map(|owner| owner.uid.clone());
        let before = self.workload_of_pod.get(key).cloned();
        let workload = match (&before, old, new) {
            (Some(before), Some(old), new) if new.is_none_or(|new| owner(old) == owner(new)) => Some(before.clone()),
            _ => self.workload_of(key, new.or(old)),
        };
        let facts = describe(old.map(|old| &*old.object), new.map(|new| &*new.object), revision, workload.as_ref());
        let subject = Subject::Object(key.clone());
        for (number, what) in facts.into_iter().enumerate() {
            let id = out.next_fact_id();
            recorder.record(at, id, cause, Fact { subject: subject.clone(), what });
            if number == 0 {
                recorder.resolve_revision_to(revision, id);
            }
        }
        // A write without facts of its own resolves to the cause of the write.
        if recorder.resolve(Cause::revision(revision)).is_none()
            && let Some(behind) = recorder.resolve(cause)
        {
            recorder.resolve_revision_to(revision, behind);
        }
        if matches!(key.kind(), Kind::Job | Kind::CronJob) {
            let top = workload.as_ref().unwrap_or(key);
            let cron_job = self.truth.get(top).and_then(|stored| stored.object.as_cron_job());
            self.runs.change(at, top, old.map(|old| &*old.object), new.map(|new| &*new.object), cron_job);
        }
        if key.kind() == Kind::Pod {
            self.check_bound_once(key, old, new, revision);
            let restarts = |version: Option<&Stored>| Some(version?.object.as_pod()?.restarts());
            if let Some((before, now)) = restarts(old).zip(restarts(new)).filter(|(before, now)| now > before) {
                *self.restarts.entry(workload.as_ref().unwrap_or(key).clone()).or_default() += now - before;
            }
            let [was, is] = [old, new].map(|version| version.and_then(|stored| stored.object.as_pod()));
            if !was.zip(is).is_some_and(|(was, is)| was.occupies_the_same_as(is)) {
                was.into_iter().for_each(|pod| self.count(pod, -1));
                is.into_iter().for_each(|pod| self.count(pod, 1));
            }
            let counted = |version: Option<&Stored>| {
                let pod = version.and_then(|stored| stored.object.as_pod()).filter(|pod| pod.is_active());
                pod.map_or((0, 0), |pod| (1, u64::from(pod.is_ready())))
            };
            if let Some(before) = &before {
                let (active, ready) = counted(old);
                let counts = self.active.entry(before.clone()).or_default();
                *counts = (counts.0 - active, counts.1 - ready);
            }
            let after = workload.as_ref().filter(|_| new.is_some());
            if let Some(after) = after {
                let (active, ready) = counted(new);
                let counts = self.active.entry(after.clone()).or_default();
                *counts = (counts.0 + active, counts.1 + ready);
            }
            if before.as_ref() != after {
                if let Some(pods) = before.as_ref().and_then(|before| self.pods_of.get_mut(before)) {
                    pods.remove(key);
                    self.workload_of_pod.remove(key);
                }
                if let Some(after) = after {
                    self.pods_of.entry(after.clone()).or_default().insert(key.clone(), ());
                    self.workload_of_pod.insert(key.clone(), after.clone());
                }
            }
        }
        self.truth.set(key, new.cloned());
        [workload, before]
    }

    /// Checks the invariant that a pod is bound only once.
    fn check_bound_once(&mut self, key: &Key, old: Option<&Stored>, new: Option<&Stored>, revision: Revision) {
        if let (Some(old), Some(new)) =
            (old.and_then(|old| old.object.as_pod()), new.and_then(|new| new.object.as_pod()))
            && old.meta.uid == new.meta.uid
            && old.node.is_some()
            && old.node != new.node
        {
            self.violations
                .push(format!("{key} was bound to {:?} and at revision {revision} to {:?}", old.node, new.node));
        }
    }

    /// Returns and clears the violations found so far.
    pub fn take_violations(&mut self) -> Vec<String> {
        std::mem::take(&mut self.violations)
    }

    /// Adds a bound pod's requests to its node's total, or subtracts them (`sign` is -1).
    fn count(&mut self, pod: &Pod, sign: i64) {
        let Some(node) = pod.node.as_ref().filter(|_| !pod.status.phase.is_terminal()) else { return };
        let requests = pod.spec.borrow_requests();
        self.requests_changed = true;
        let entry = self.requested.entry(node.clone()).or_default();
        entry.0 = entry.0.wrapping_add_signed(sign as i32);
        entry.1 += sign * requests.get("cpu").map_or(0, |amount| amount.milli_value());
        entry.2 += sign * requests.get("memory").map_or(0, |amount| amount.value());
    }

    /// The top-level workload of an object: the last one in its chain of controllers. `None` if the
    /// object is not a workload and does not belong to one.
    fn workload_of(&self, key: &Key, stored: Option<&Stored>) -> Option<Key> {
        if key.kind().template_path().is_none() && key.kind() != Kind::Pod {
            return None;
        }
        let owner_of = |stored: &Stored| {
            let owner = stored.object.meta().controller()?.key(key.namespace())?;
            owner.kind().template_path().is_some().then_some(owner)
        };
        let mut top = key.clone();
        let mut above = owner_of(stored?);
        // Chains have two or three links. The limit also ends a cycle of references.
        for _ in 0..MAX_OWNERS {
            let Some(owner) = above else { break };
            let stored = self.truth.get(&owner);
            above = stored.and_then(owner_of);
            // The pods of a workload share the text of its key.
            top = stored.map_or(owner, |stored| stored.key.clone());
        }
        (top != *key || key.kind().template_path().is_some()).then_some(top)
    }

    /// Recounts the pods of these workloads and records a fact for each changed count.
    fn retally(
        &mut self,
        at: Time,
        workloads: &[Key],
        cause: Cause,
        revision: Revision,
        recorder: &mut Recorder,
        out: &mut Outbox,
    ) {
        for workload in workloads {
            let tally = self.count_workload(workload);
            if self.tallies.get(workload) == Some(&tally) {
                continue;
            }
            self.tallies.insert(workload.clone(), tally);
            let Tally { wanted, current, ready, available } = tally;
            let id = out.next_fact_id();
            let what = What::Replicas { revision, wanted, current, ready, available };
            recorder.record(at, id, cause, Fact { subject: Subject::Object(workload.clone()), what });
        }
    }

    fn count_workload(&self, workload: &Key) -> Tally {
        let parts = self.truth.get(workload).and_then(|stored| stored.object.workload());
        let (wanted, min_ready, status_available) =
            parts.map_or((0, 0, 0), |parts| (parts.replicas, parts.min_ready_seconds, parts.available));
        let (current, ready) = self.active.get(workload).copied().unwrap_or_default();
        let mut tally = Tally { wanted, current, ready, available: 0 };
        tally.available = if min_ready == 0 { tally.ready } else { status_available.min(tally.ready) };
        tally
    }
}

fn stored(key: &Key, event: &WatchEvent) -> Option<Stored> {
    let object = event.kv.value.as_object().filter(|_| !event.deleted)?;
    Some(Stored {
        key: key.clone(),
        revision: event.kv.mod_revision,
        cause: event.kv.cause,
        object: Arc::clone(object),
    })
}

/// The facts about a change of an object, beginning with the most important one.
fn describe(old: Option<&Object>, new: Option<&Object>, revision: Revision, workload: Option<&Key>) -> Vec<What> {
    let Some(new) = new else { return vec![What::Removed { revision }] };
    let mut facts = Vec::new();
    match old {
        None => {
            let owner = workload.filter(|workload| workload.kind() != new.kind() || **workload != new.key()).cloned();
            facts.push(What::Created { revision, uid: new.meta().uid.clone(), owner });
        }
        Some(old) if new.meta().is_deleting() && !old.meta().is_deleting() => {
            let grace_seconds = new.meta().deletion_grace_period_seconds.unwrap_or(0);
            facts.push(What::DeletionMarked { revision, grace_seconds });
        }
        Some(_) => {}
    }
    let mut transitions = Vec::new();
    new.transitions(old, &mut transitions);
    facts.extend(transitions.into_iter().map(|transition| fact_of(transition, revision)));
    facts
}

fn fact_of(transition: Transition, revision: Revision) -> What {
    match transition {
        Transition::PodBound { node } => What::PodBound { revision, node },
        Transition::PodPhase { phase, reason } => What::PodPhase { revision, phase, reason },
        Transition::PodReady { ready, reason } => What::PodReady { revision, ready, reason },
        Transition::NodeReady { status, reason } => What::NodeReady { revision, status, reason },
        Transition::Tainted { taint } => What::Tainted { revision, taint },
        Transition::Untainted { taint } => What::Untainted { revision, taint },
        Transition::Endpoints { ready, total } => What::Endpoints { revision, ready, total },
        Transition::JobFinished { succeeded, reason } => What::JobFinished { revision, succeeded, reason },
        Transition::Other(text) => What::Changed { revision, text: text.into() },
    }
}
