//! The observer: turns committed revisions into facts about objects.
//!
//! Etcd members report every revision that they apply. The observer uses the first report of each
//! revision; [`crate::engine::checks`] requires the other members to apply exactly the same. It
//! records the changes that matter to a user: an object was created, bound, ready, evicted or
//! deleted. Other writes, such as heartbeats and lease renewals, produce no facts.
//!
//! The observer also keeps the newest version of each object (the *truth*). Expectations and
//! samples are evaluated on it.

mod facts;
pub(crate) mod rejections;
mod replaced;
mod restore;

use std::sync::Arc;

use clustersim_base::{Cause, LazyOrder, Map, Name, Order, Revision, SortedMap, Time};
use clustersim_objects::{Key, Kind, List, Meta, Object, ObjectsByKey, OwnerReference, Pod, Stored, Transition};
use clustersim_protocol::wire::Outbox;
use clustersim_protocol::wire::etcd::{Applied, KeyValue};
use clustersim_protocol::wire::fact::{Fact, Subject, What};

use self::facts::{Commit, describe, record};
use crate::engine::checks::{Breach, breach};
use crate::engine::record::FinalObject;
use crate::engine::record::job_runs::{JobRuns, Runs};
use crate::engine::record::recorder::Recorder;
use crate::engine::record::statuses::{PodRequests, StatusLog, Write};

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

/// The pods of a top-level workload and their numbers.
#[derive(Clone)]
struct WorkloadPods {
    key: Key,
    /// The slots of the pods in the truth. They are in no particular order, so that a change
    /// compares no keys.
    pods: Vec<u32>,
    order: LazyOrder<Key, u32>,
    active: u64,
    ready: u64,
    declared: Declared,
    /// The numbers in the workload's last [`What::Replicas`].
    recorded: Option<Tally>,
}

/// The counts that a workload's object declares. With them, a pod's change needn't read the object.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
struct Declared {
    replicas: u64,
    min_ready_seconds: u64,
    available: u64,
}

impl Declared {
    fn from_stored(stored: Option<&Stored>) -> Declared {
        let Some(parts) = stored.and_then(|stored| stored.object.workload()) else { return Declared::default() };
        Declared { replicas: parts.replicas, min_ready_seconds: parts.min_ready_seconds, available: parts.available }
    }
}

impl WorkloadPods {
    fn count(&self) -> Tally {
        let Declared { replicas, min_ready_seconds, available } = self.declared;
        let available = if min_ready_seconds == 0 { self.ready } else { available.min(self.ready) };
        Tally { wanted: replicas, current: self.active, ready: self.ready, available }
    }
}

/// The position of a pod in [`Observer::workloads`] and in [`WorkloadPods::pods`].
#[derive(Clone, Copy)]
struct Place {
    workload: u32,
    index: u32,
}

/// The result of a search for the workload of a pod.
#[derive(Clone)]
struct Ancestry {
    namespace: Name,
    owners: List<OwnerReference>,
    workload: Option<u32>,
}

/// What has changed in a period. A key may occur more than once.
#[derive(Clone, Default)]
pub struct Changes {
    /// Each new version of an object, and the last version of each deleted one.
    pub objects: Vec<Stored>,
    /// The top-level workloads whose numbers of pods may have changed.
    pub workloads: Vec<Key>,
}

/// Tracks the committed state of all objects and records facts about its changes.
#[derive(Clone, Default)]
pub struct Observer {
    /// Only a served run has these.
    pub(crate) replaced_settings: replaced::ReplacedSettings,
    truth: ObjectsByKey,
    workloads: Vec<WorkloadPods>,
    /// The position of each top-level workload in `workloads`.
    numbers: Map<Key, u32>,
    /// The workload that each pod counts towards, by the pod's slot in the truth. This does not
    /// change if the pod's owners are deleted before the pod.
    places: Vec<Option<Place>>,
    /// The pods of a workload are created in batches, so the last search usually fits the next pod.
    /// It is valid until an object other than a pod changes.
    last_ancestry: Option<Ancestry>,
    /// The number of pods without a controller.
    bare_pods: usize,
    /// Empty between changes. It is kept to reuse its allocation.
    transitions: Vec<Transition>,
    runs: JobRuns,
    pub(crate) statuses: StatusLog,
    /// The restarts of containers since the start, by workload or pod without a controller.
    restarts: Map<Key, u64>,
    pub(crate) rejections: rejections::RejectionLog,
    violations: Vec<Breach>,
    /// (pods, cpu in milli-CPU, memory in bytes) requested on each node, by node name.
    requested: Map<Name, (u32, i64, i64)>,
    /// The thousandths of GPUs that all bound pods request.
    pub(crate) requested_gpus: i64,
    /// Whether `requested` has changed since the last call of [`Observer::take_requests_changed`].
    requests_changed: bool,
    revision: Revision,
    /// The numbers of the [`Observer::touched`] workloads.
    touched: Vec<u32>,
    /// `None` unless they are collected.
    changes: Option<Changes>,
    /// A kind whose objects are ignored, as Leases are: the Event objects of a served run.
    ignored: Option<Kind>,
}

impl Observer {
    pub fn new(ignored: Option<Kind>) -> Observer {
        Observer { ignored, ..Observer::default() }
    }

    /// Sets the store's contents at the start of an `"initial": "running"` run. `objects` has
    /// owners before the objects that they own. All of them are recorded as created at the start,
    /// except for Leases, which produce no facts.
    pub fn preload(&mut self, at: Time, objects: &[Stored], recorder: &mut Recorder, out: &mut Outbox) {
        self.truth.reserve(objects.len());
        for stored in objects {
            if !self.follows(stored.key.kind()) {
                continue;
            }
            self.revision = self.revision.max(stored.revision);
            let commit = Commit { at, revision: stored.revision, cause: Cause::NONE };
            self.change(commit, &stored.key, Some(stored.clone()), recorder, out);
        }
        let with_pods = self.workloads.iter().map(|workload| workload.key.clone());
        let mut workloads: Vec<Key> = with_pods.chain(self.workload_keys()).collect();
        workloads.order();
        workloads.dedup();
        for workload in workloads {
            let number = self.number_of(&workload);
            self.retally(at, number, Cause::NONE, recorder, out);
        }
    }

    /// The workloads that belong to no other workload.
    fn workload_keys(&self) -> Vec<Key> {
        let is_top = |stored: &Stored| {
            let key = &stored.key;
            key.kind().template_path().is_some() && self.workload_of(key, stored.object.meta()).as_ref() == Some(key)
        };
        self.truth.select(is_top).into_iter().map(|stored| stored.key.clone()).collect()
    }

    /// Handles a revision that the first member has applied.
    pub fn committed(&mut self, at: Time, applied: &Applied, recorder: &mut Recorder, out: &mut Outbox) {
        self.revision = applied.revision;
        let mut touched = std::mem::take(&mut self.touched);
        touched.clear();
        for event in &applied.events {
            let Some(key) = Key::from_path(&event.kv.key) else { continue };
            if !self.follows(key.kind()) {
                continue;
            }
            let commit = Commit { at, revision: applied.revision, cause: applied.cause };
            let new = if event.deleted { None } else { stored(&key, &event.kv) };
            if self.ignored.is_some()
                && ["ConfigMap", "Secret"].contains(&key.kind().name())
                && let Some(old) = self.truth.get(&key)
            {
                self.replaced_settings.add(at, applied.revision, old);
            }
            self.change_and_touch(commit, &key, new, &mut touched, recorder, out);
        }
        self.retally_touched(at, Cause::revision(applied.revision), touched, recorder, out);
    }

    fn follows(&self, kind: Kind) -> bool {
        kind != Kind::Lease && Some(kind) != self.ignored
    }

    /// Handles the change of one object, and adds the numbers of its workloads to `touched`.
    #[inline]
    fn change_and_touch(
        &mut self,
        commit: Commit,
        key: &Key,
        new: Option<Stored>,
        touched: &mut Vec<u32>,
        recorder: &mut Recorder,
        out: &mut Outbox,
    ) {
        if let Some(changes) = &mut self.changes {
            changes.objects.extend(new.as_ref().or_else(|| self.truth.get(key)).cloned());
        }
        if key.kind() == Kind::Pod {
            self.change_pod(commit, key, new, recorder, out).into_iter().flatten().for_each(|it| touched.push(it));
        } else if let Some(workload) = self.change_other(commit, key, new, recorder, out) {
            touched.push(self.number_of(&workload));
        }
    }

    #[inline]
    fn retally_touched(
        &mut self,
        at: Time,
        cause: Cause,
        mut touched: Vec<u32>,
        recorder: &mut Recorder,
        out: &mut Outbox,
    ) {
        touched.order_by_key(|number| &self.workloads[*number as usize].key);
        touched.dedup();
        for &number in &touched {
            self.retally(at, number, cause, recorder, out);
        }
        if let Some(changes) = &mut self.changes {
            changes.workloads.extend(touched.iter().map(|number| self.workloads[*number as usize].key.clone()));
        }
        self.touched = touched;
    }

    /// Collects changes from now on, apart from those of Leases.
    pub fn collect_changes(&mut self) {
        self.changes.get_or_insert_default();
    }

    /// Returns and clears the collected changes.
    pub fn take_changes(&mut self) -> Changes {
        self.changes.as_mut().map(std::mem::take).unwrap_or_default()
    }

    /// The workloads that the last [`Observer::committed`] has changed, in key order. Their
    /// expectations must be evaluated again.
    pub fn touched(&self) -> impl Iterator<Item = &Key> {
        self.touched.iter().map(|number| &self.workloads[*number as usize].key)
    }

    /// Takes revisions for writes in a run without etcd. Returns the last one.
    pub fn count_revisions(&mut self, count: u64) -> Revision {
        self.revision = Revision(self.revision.0 + count);
        self.revision
    }

    /// Handles a new version of a node in a run without etcd.
    pub fn stored(&mut self, at: Time, new: &Stored, recorder: &mut Recorder, out: &mut Outbox) {
        self.revision = new.revision;
        let commit = Commit { at, revision: new.revision, cause: new.cause };
        self.change(commit, &new.key, Some(new.clone()), recorder, out);
    }

    /// Sets or removes a pod without a controller. The caller has recorded its facts.
    pub(crate) fn set_bare_pod(&mut self, key: &Key, new: Option<Stored>) {
        self.bare_pods += usize::from(new.is_some());
        self.bare_pods -= usize::from(self.truth.get(key).is_some());
        self.truth.set(key, new);
    }

    pub fn revision(&self) -> Revision {
        self.revision
    }

    pub fn get(&self, key: &Key) -> Option<&Stored> {
        self.truth.get(key)
    }

    pub fn tally(&self, workload: &Key) -> Tally {
        match self.bare_pod(workload) {
            None => self.pods_of(workload).and_then(|pods| pods.recorded).unwrap_or_default(),
            Some(pod) => {
                let (current, ready) = (u64::from(pod.is_active()), u64::from(pod.is_active() && pod.is_ready()));
                Tally { wanted: 0, current, ready, available: ready }
            }
        }
    }

    /// Whether the pods of any workload must be ready for a while before they are available.
    pub fn has_min_ready_seconds(&self) -> bool {
        self.workloads.iter().any(|workload| workload.declared.min_ready_seconds > 0)
    }

    fn pods_of(&self, workload: &Key) -> Option<&WorkloadPods> {
        self.numbers.get(workload).map(|&number| &self.workloads[number as usize])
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
        let slots = self.truth.slots();
        let entry = |slot: &u32| (slots[*slot].key.clone(), *slot);
        let sorted = self.pods_of(workload).map(|of| of.order.get(of.pods.iter().map(entry)));
        let pods = sorted.into_iter().flat_map(SortedMap::values).filter_map(|slot| slots[*slot].object.as_pod());
        pods.chain(self.bare_pod(workload))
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
        let place = self.place(self.truth.slots().find(pod.path())?)?;
        Some(&self.workloads[place.workload as usize].key)
    }

    fn place(&self, slot: u32) -> Option<Place> {
        *self.places.get(slot as usize)?
    }

    /// All objects in key order. Large runs are faster if they use only [`Observer::truth`].
    pub fn objects(&self) -> &SortedMap<Key, Stored> {
        self.truth.sorted()
    }

    pub fn truth(&self) -> &ObjectsByKey {
        &self.truth
    }

    /// The objects that decide what happens to pods, without those that controllers made:
    /// workloads, Services, disruption budgets, autoscalers, quotas and PriorityClasses. Also the
    /// pods without a controller, unless they are too many, as in the replay of a trace.
    pub fn settings(&self) -> Vec<FinalObject> {
        const MOST_PODS: usize = 1000;
        let with_pods = (1..=MOST_PODS).contains(&self.bare_pods);
        let decides = |object: &Object| {
            object.workload().is_some()
                || object.as_service().is_some()
                || object.as_pod_disruption_budget().is_some()
                || object.as_horizontal_pod_autoscaler().is_some()
                || object.as_resource_quota().is_some()
                || object.as_priority_class().is_some()
        };
        let is_setting = |stored: &Stored| {
            let is_wanted = if stored.key.kind() == Kind::Pod { with_pods } else { decides(&stored.object) };
            // An operator's workloads and budgets count, but not the parts of a workload.
            let is_part = |owner: &OwnerReference| {
                stored.key.kind() == Kind::Pod
                    || owner.key(stored.key.namespace()).is_some_and(|it| it.kind().is_workload())
            };
            is_wanted && !stored.object.meta().controller().is_some_and(is_part)
        };
        self.truth.select(is_setting).into_iter().map(|stored| FinalObject(Arc::clone(&stored.object))).collect()
    }

    /// Handles the change of one object: records facts, and updates the indexes and the truth.
    fn change(&mut self, commit: Commit, key: &Key, new: Option<Stored>, recorder: &mut Recorder, out: &mut Outbox) {
        if key.kind() == Kind::Pod {
            self.change_pod(commit, key, new, recorder, out);
        } else {
            self.change_other(commit, key, new, recorder, out);
        }
    }

    /// Returns the affected workload.
    fn change_other(
        &mut self,
        commit: Commit,
        key: &Key,
        new: Option<Stored>,
        recorder: &mut Recorder,
        out: &mut Outbox,
    ) -> Option<Key> {
        self.last_ancestry = None;
        let old = self.truth.get(key).map(|stored| &*stored.object);
        let object = new.as_ref().map(|stored| &*stored.object);
        let workload = object.or(old).and_then(|object| self.workload_of(key, object.meta()));
        let facts = describe(old, object, commit.revision, workload.as_ref(), &mut self.transitions);
        record(commit, key, facts, recorder, out);
        let cause = recorder.resolve(Cause::revision(commit.revision));
        self.statuses.note(Write { at: commit.at, cause, key, old, new: object });
        if matches!(key.kind(), Kind::Job | Kind::CronJob) {
            let top = workload.as_ref().unwrap_or(key);
            let cron_job = self.truth.get(top).and_then(|stored| stored.object.as_cron_job());
            self.runs.change(commit.at, top, old, object, cron_job);
        }
        if let Some(&number) = workload.as_ref().and_then(|_| self.numbers.get(key)) {
            self.workloads[number as usize].declared = Declared::from_stored(new.as_ref());
        }
        self.truth.set(key, new);
        workload
    }

    /// Returns the numbers of the affected workloads. There are two if the owner has changed.
    fn change_pod(
        &mut self,
        commit: Commit,
        key: &Key,
        new: Option<Stored>,
        recorder: &mut Recorder,
        out: &mut Outbox,
    ) -> [Option<u32>; 2] {
        let object = new.as_ref().map(|stored| Arc::clone(&stored.object));
        // A pod is never the workload of another object, so the truth may be updated first.
        let (slot, replaced) = self.truth.set_in_slot(key, new).unzip();
        let replaced = replaced.flatten();
        let (old, new) = (replaced.as_ref().map(|stored| &*stored.object), object.as_deref());
        let [was, is] = [old, new].map(|version| version.and_then(Object::as_pod));
        if let Some(pod) = is
            && self.ignored.is_some()
        {
            self.replaced_settings.note_pod(commit.revision, was, pod);
        }
        let [old_owner, new_owner] = [was, is].map(|pod| pod.and_then(|pod| pod.meta.controller()).map(|it| &it.uid));
        self.bare_pods += usize::from(is.is_some() && new_owner.is_none());
        self.bare_pods -= usize::from(was.is_some() && old_owner.is_none());

        let place = old_owner.and_then(|_| self.place(slot?));
        let before = place.map(|place| place.workload);
        let number = match before {
            Some(_) if is.is_none() || old_owner == new_owner => before,
            _ => is.or(was).and_then(|pod| self.find_workload(key, &pod.meta)),
        };
        let workload = number.map(|number| &self.workloads[number as usize].key);
        let facts = describe(old, new, commit.revision, workload, &mut self.transitions);
        let first_fact = recorder.facts().len();
        record(commit, key, facts, recorder, out);
        if let (None, Some(pod)) = (was, is) {
            self.statuses.note_new_pod(recorder.facts()[first_fact].id, number, pod);
        }

        if let Some((was, is)) = was.zip(is) {
            // Most pods never restart, and then the old statuses needn't be read.
            let restarts =
                Some(is.restarts()).filter(|&now| now > 0).map_or(0, |now| now.saturating_sub(was.restarts()));
            if restarts > 0 {
                *self.restarts.entry(workload.unwrap_or(key).clone()).or_default() += restarts;
            }
            if let Some(workload) = workload {
                self.rejections.note(commit.at, workload, was, is);
            }
            self.check_bound_once(key, was, is, commit.revision);
        }
        if !was.zip(is).is_some_and(|(was, is)| was.occupies_the_same_as(is)) {
            was.into_iter().for_each(|pod| self.count(pod, -1));
            is.into_iter().for_each(|pod| self.count(pod, 1));
        }
        let after = number.filter(|_| is.is_some());
        if let Some((before, pod)) = before.zip(was.filter(|pod| pod.is_active())) {
            let counts = &mut self.workloads[before as usize];
            counts.active -= 1;
            counts.ready -= u64::from(pod.is_ready());
        }
        if let Some((after, pod)) = after.zip(is.filter(|pod| pod.is_active())) {
            let counts = &mut self.workloads[after as usize];
            counts.active += 1;
            counts.ready += u64::from(pod.is_ready());
        }
        if let Some(slot) = slot.filter(|_| before != after) {
            self.move_pod(key, slot, place, after);
        }
        [number, before.filter(|_| before != number)]
    }

    /// Removes a pod from the pods of one workload, and adds it to those of another.
    fn move_pod(&mut self, key: &Key, slot: u32, from: Option<Place>, to: Option<u32>) {
        if let Some(place) = from {
            let workload = &mut self.workloads[place.workload as usize];
            workload.pods.swap_remove(place.index as usize);
            workload.order.set(key, None);
            self.places[slot as usize] = None;
            if let Some(&moved) = workload.pods.get(place.index as usize) {
                self.places[moved as usize] = Some(place);
            }
        }
        if let Some(number) = to {
            let workload = &mut self.workloads[number as usize];
            self.places.resize(self.places.len().max(slot as usize + 1), None);
            self.places[slot as usize] = Some(Place { workload: number, index: workload.pods.len() as u32 });
            workload.pods.push(slot);
            workload.order.set(key, Some(&slot));
        }
    }

    /// The number of a pod's top-level workload, according to the current owners.
    fn find_workload(&mut self, key: &Key, pod: &Meta) -> Option<u32> {
        pod.controller()?;
        let fits = |last: &&Ancestry| last.owners == pod.owner_references && last.namespace == *key.namespace();
        if let Some(last) = self.last_ancestry.as_ref().filter(fits) {
            return last.workload;
        }
        let workload = self.workload_of(key, pod).map(|workload| self.number_of(&workload));
        let (namespace, owners) = (Name::new(key.namespace()), pod.owner_references.clone());
        self.last_ancestry = Some(Ancestry { namespace, owners, workload });
        workload
    }

    /// The position of a workload in `workloads`. Adds the workload if it is new.
    fn number_of(&mut self, workload: &Key) -> u32 {
        if let Some(&number) = self.numbers.get(workload) {
            return number;
        }
        let number = u32::try_from(self.workloads.len()).expect("a run has fewer than 2^32 workloads");
        self.numbers.insert(workload.clone(), number);
        let (key, order, declared) =
            (workload.clone(), LazyOrder::default(), Declared::from_stored(self.truth.get(workload)));
        self.workloads.push(WorkloadPods {
            key,
            pods: Vec::new(),
            order,
            active: 0,
            ready: 0,
            declared,
            recorded: None,
        });
        number
    }

    /// Checks the invariant that a pod is bound only once.
    fn check_bound_once(&mut self, key: &Key, old: &Pod, new: &Pod, revision: Revision) {
        if old.node.is_some() && old.node != new.node && old.meta.uid == new.meta.uid {
            self.violations.push(breach!(
                "{key} was bound to {:?} and at revision {revision} to {:?}",
                old.node,
                new.node
            ));
        }
    }

    /// Returns and clears the violations found so far.
    pub fn take_violations(&mut self) -> Vec<Breach> {
        std::mem::take(&mut self.violations)
    }

    /// Adds a bound pod's requests to its node's total, or subtracts them (`sign` is -1).
    fn count(&mut self, pod: &Pod, sign: i64) {
        let Some(node) = pod.node.as_ref().filter(|_| !pod.status.phase.is_terminal()) else { return };
        let requests = PodRequests::of(pod);
        self.requests_changed = true;
        let entry = self.requested.entry(node.clone()).or_default();
        entry.0 = entry.0.wrapping_add_signed(sign as i32);
        entry.1 += sign * requests.cpu_milli;
        entry.2 += sign * requests.memory_bytes;
        self.requested_gpus += sign * requests.gpu_milli;
    }

    /// The top-level workload of an object: the last one in its chain of controllers. `None` if the
    /// object is not a workload and does not belong to one.
    fn workload_of(&self, key: &Key, meta: &Meta) -> Option<Key> {
        if key.kind().template_path().is_none() && key.kind() != Kind::Pod {
            return None;
        }
        let owner_of = |meta: &Meta| {
            let owner = meta.controller()?.key(key.namespace())?;
            owner.kind().template_path().is_some().then_some(owner)
        };
        let mut top = key.clone();
        let mut above = owner_of(meta);
        // Chains have two or three links. The limit also ends a cycle of references.
        for _ in 0..MAX_OWNERS {
            let Some(owner) = above else { break };
            let stored = self.truth.get(&owner);
            above = stored.and_then(|stored| owner_of(stored.object.meta()));
            // The pods of a workload share the text of its key.
            top = stored.map_or(owner, |stored| stored.key.clone());
        }
        (top != *key || key.kind().template_path().is_some()).then_some(top)
    }

    /// Recounts the pods of a workload, and records a fact if the counts have changed.
    fn retally(&mut self, at: Time, number: u32, cause: Cause, recorder: &mut Recorder, out: &mut Outbox) {
        let workload = &mut self.workloads[number as usize];
        debug_assert_eq!(workload.declared, Declared::from_stored(self.truth.get(&workload.key)));
        let tally = workload.count();
        let previous = workload.recorded.replace(tally);
        if previous != Some(tally) {
            let Tally { wanted, current, ready, available } = tally;
            // The old pods of a rollout may be enough, while each new one is rejected.
            if ready >= wanted && ready > previous.map_or(0, |previous| previous.ready) {
                self.rejections.forget(&workload.key);
            }
            let what = What::Replicas { revision: self.revision, wanted, current, ready, available };
            recorder.record(at, out.next_fact_id(), cause, Fact::new(Subject::Object(workload.key.clone()), what));
        }
    }
}

fn stored(key: &Key, pair: &KeyValue) -> Option<Stored> {
    let object = Arc::clone(pair.value.as_object()?);
    Some(Stored { key: key.clone(), revision: pair.mod_revision, cause: pair.cause, object })
}
