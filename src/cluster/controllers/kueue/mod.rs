//! Hosts Kueue in a whole cluster. The real one is a Deployment of its own; this one runs in the
//! controller manager.
//!
//! The item [`Item::Cycle`] reports all changes to Kueue and takes its decisions. The item of each
//! job then records those about the job, and writes what they require. A new leader finds the
//! admissions in the annotations of the jobs.

mod nodes;
mod parts;
mod writes;

use std::sync::Arc;

use clustersim_base::{Cause, Duration, Map, Order, Revision, SortedMap, SortedSet, Time};
use clustersim_kueue::jobs::{self, AdmissionNote, Framework, Installation};
use clustersim_kueue::setup::Setup;
use clustersim_kueue::{Demand, Kueue, WorkloadId};
use clustersim_objects::{Key, Kind, Labels, ServedKinds, Stored, Uid};
use clustersim_protocol::client::{Cache, Change};
use clustersim_protocol::wire::fact::{Fact, Subject, What};
use clustersim_protocol::wire::queueing::Queueing;
use parts::Parts;

use super::{Answers, Controller, Items, Requests, SyncResult, WorkItem};

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Item {
    Cycle,
    /// Like `Cycle`, at Kueue's deadline. A queue holds an item only once.
    Deadline,
    Job(Key),
}

impl WorkItem for Item {
    fn object(&self) -> Option<&Key> {
        if let Item::Job(key) = self { Some(key) } else { None }
    }
}

/// An object that is a workload of Kueue.
#[derive(Clone)]
struct Managed {
    id: WorkloadId,
    uid: Uid,
    framework: Framework,
    /// The demand of all its pods, also of those that are done.
    demand: Demand,
    /// The decisions that are not recorded yet.
    news: Vec<Queueing>,
    /// The revision of the controller's last write to the object.
    written: Revision,
    /// The domain of each pod whose gates the controller has removed. The cache may not show that.
    ungated: Map<Uid, Labels>,
}

#[derive(Clone)]
pub struct KueueController {
    installation: Arc<Installation>,
    kinds: Vec<Kind>,
    kueue: Kueue,
    jobs: SortedMap<Key, Managed>,
    /// By [`WorkloadId`].
    keys: Map<WorkloadId, Key>,
    /// The jobs that have changed since the last cycle, each with the cause.
    changed: SortedMap<Key, Cause>,
    has_new_setup: bool,
    /// For the topologies: whether nodes, or the pods on them, have changed since the last cycle.
    has_new_nodes: bool,
    has_new_pods: bool,
}

impl KueueController {
    pub fn new(installation: Arc<Installation>, served: &ServedKinds) -> KueueController {
        let is_watched = |kind: &Kind| {
            let is_job = [Kind::Job, Kind::StatefulSet, Kind::Pod].contains(kind) || kind.is_job_set();
            is_job || *kind == Kind::Node || Setup::reads(*kind)
        };
        KueueController {
            kueue: Kueue::new(Setup::read(installation.setup.configuration.clone(), &mut std::iter::empty())),
            kinds: served.iter().copied().filter(is_watched).collect(),
            installation,
            jobs: SortedMap::new(),
            keys: Map::default(),
            changed: SortedMap::new(),
            has_new_setup: false,
            has_new_nodes: false,
            has_new_pods: false,
        }
    }

    /// The job that an object is, or is a part of.
    fn job_of(&self, change: &Change) -> Option<Key> {
        let object = change.object();
        if self.jobs.contains_key(&change.key) || self.installation.framework_of(object).is_some() {
            return Some(change.key.clone());
        }
        parts::owner(object, &self.kinds).filter(|owner| self.jobs.contains_key(owner))
    }

    fn cycle(&mut self, now: Time, cache: &Cache, out: &mut Requests<Item>) {
        if std::mem::take(&mut self.has_new_setup) {
            let kinds = self.kinds.iter().filter(|kind| Setup::reads(**kind));
            let mut objects = kinds.flat_map(|kind| cache.list(*kind)).map(|(_, stored)| &*stored.object);
            self.kueue.configure(Setup::read(self.installation.setup.configuration.clone(), &mut objects));
        }
        let mut changed = Vec::from_iter(std::mem::take(&mut self.changed));
        changed.order_by_key(|(key, _)| cache.get(key).map(|stored| (parts::since(&stored.object), stored.revision)));
        for (key, _) in &changed {
            self.report(now, key, cache);
        }
        self.report_nodes(now, cache);
        let mut decided = SortedSet::new();
        for notice in self.kueue.run(now) {
            let key = &self.keys[&notice.workload];
            self.jobs.get_mut(key).expect("a workload has a job").news.push(notice.queueing);
            if decided.insert(key) {
                out.items.add(Item::Job(key.clone()));
            }
        }
        for (key, cause) in changed.into_iter().filter(|(key, _)| self.jobs.contains_key(key) && !decided.contains(key))
        {
            out.items.add_because(Item::Job(key), Duration::ZERO, cause);
        }
        if self.kueue.deadline() != Time::NEVER {
            out.enqueue_after(Item::Deadline, self.kueue.deadline().since(now));
        }
    }

    /// Tells Kueue the state of one job.
    fn report(&mut self, now: Time, key: &Key, cache: &Cache) {
        let live = cache.get(key).filter(|stored| !parts::has_ended(&stored.object));
        let live = live.and_then(|stored| Some((stored, self.installation.framework_of(&stored.object)?)));
        let Some((stored, framework)) = live else { return self.forget(now, key) };
        let parts = Parts::of(stored, framework, cache);
        let demand = jobs::demand(&stored.object, &[]);
        match self.jobs.get(key) {
            Some(known) if known.uid != stored.object.meta().uid => {
                self.forget(now, key);
                self.add(now, stored, &parts, demand, true);
            }
            // An admitted job that asks for something else must wait again. A pod can't do that.
            Some(known) if known.demand != demand && framework != Framework::Pod => {
                self.forget(now, key);
                self.add(now, stored, &parts, demand, false);
            }
            Some(_) => {}
            None => self.add(now, stored, &parts, demand, true),
        }
        let job = &self.jobs[key];
        let done = parts.done();
        if done.iter().any(|pods| *pods > 0) {
            self.kueue.update(now, job.id, jobs::demand(&stored.object, &done));
        }
        if stored.revision >= job.written {
            self.kueue.set_pods_ready(now, job.id, parts.is_running() && parts.are_ready(&job.demand));
        }
        if let Some(admission) = self.kueue.admission(job.id) {
            for node in nodes::failed(admission, &parts, cache, self.kueue.setup()) {
                self.kueue.node_failed(job.id, &node);
            }
        }
    }

    /// `may_run`: a job that runs was admitted before this controller began.
    fn add(&mut self, now: Time, stored: &Stored, parts: &Parts, demand: Demand, may_run: bool) {
        let object = &stored.object;
        let key = stored.key.clone();
        let created = object.meta().creation_timestamp.unwrap_or(now);
        let earlier =
            || AdmissionNote::of(object).admission.or_else(|| AdmissionNote::guess(object, self.kueue.setup()));
        let id = match (may_run && parts.is_running()).then(earlier).flatten() {
            Some(admission) => self.kueue.adopt(now, key.clone(), created, demand.clone(), admission),
            None => self.kueue.submit(key.clone(), created, demand.clone()),
        };
        let job = Managed {
            id,
            uid: object.meta().uid.clone(),
            framework: parts.framework,
            demand,
            news: Vec::new(),
            written: Revision::ZERO,
            ungated: Map::default(),
        };
        self.keys.insert(id, key.clone());
        self.jobs.insert(key, job);
    }

    fn forget(&mut self, now: Time, key: &Key) {
        if let Some(job) = self.jobs.remove(key) {
            self.keys.remove(&job.id);
            self.kueue.finish(now, job.id);
        }
    }

    fn sync_job(&mut self, now: Time, key: &Key, cache: &Cache, out: &mut Requests<Item>) -> SyncResult<()> {
        let Some(job) = self.jobs.get_mut(key) else { return SyncResult::Done };
        for queueing in job.news.drain(..) {
            out.record(Fact::new(Subject::Object(key.clone()), What::Queueing(Box::new(queueing))));
        }
        let is_current = |stored: &&Stored| stored.object.meta().uid == job.uid && stored.revision >= job.written;
        let Some(stored) = cache.get(key).filter(is_current) else { return SyncResult::Done };
        let parts = Parts::of(stored, job.framework, cache);
        let writes = match self.kueue.admission(job.id) {
            Some(admission) => writes::to_run(&parts, admission, self.kueue.setup(), &mut job.ungated),
            None => writes::to_stop(&parts),
        };
        if writes.is_empty() {
            if self.kueue.is_stopping(job.id) && !parts.is_active() {
                job.ungated.clear();
                self.kueue.stopped(now, job.id);
                out.items.add(Item::Cycle);
            }
            return SyncResult::Done;
        }
        for write in writes {
            out.send(write);
        }
        SyncResult::Await(())
    }
}

impl Controller for KueueController {
    type Item = Item;
    type Progress = ();

    /// Kueue's manifests allow 50 requests per second to each of its controllers.
    const RATE_FACTORS: (u64, u64) = (5, 7);

    fn name(&self) -> &'static str {
        "kueue-controller-manager"
    }

    fn workers(&self) -> usize {
        10
    }

    fn watches(&self) -> &[Kind] {
        &self.kinds
    }

    fn items_for(&mut self, _now: Time, change: &Change, _cache: &Cache, items: &mut Items<Item>) {
        self.has_new_pods |= change.kind() == Kind::Pod;
        if Setup::reads(change.kind()) {
            self.has_new_setup = true;
            self.has_new_nodes = true;
        } else if change.kind() == Kind::Node {
            if !self.installation.setup.has_topologies() || !nodes::matters(change) {
                return;
            }
            self.has_new_nodes = true;
            let placed = self.jobs.iter().filter(|(_, job)| self.kueue.admission(job.id).is_some_and(nodes::is_placed));
            self.changed.extend(placed.map(|(key, _)| (key.clone(), change.cause)));
        } else if let Some(job) = self.job_of(change) {
            self.changed.insert(job, change.cause);
        } else {
            return;
        }
        items.add(Item::Cycle);
    }

    /// A new Kueue would try at once what this one has set aside.
    fn may_leave(&self, _now: Time, item: &Item, _cache: &Cache) -> bool {
        *item == Item::Cycle
    }

    fn reconcile(&mut self, now: Time, item: &Item, cache: &Cache, out: &mut Requests<Item>) -> SyncResult<()> {
        match item {
            Item::Cycle | Item::Deadline => {
                self.cycle(now, cache, out);
                SyncResult::Done
            }
            Item::Job(key) => self.sync_job(now, key, cache, out),
        }
    }

    fn resume(
        &mut self,
        _now: Time,
        item: &Item,
        (): (),
        answers: &Answers,
        _cache: &Cache,
        _out: &mut Requests<Item>,
    ) -> SyncResult<()> {
        if let Some((key, job)) = item.object().and_then(|key| Some((key, self.jobs.get_mut(key)?))) {
            let written = (0..answers.results.len()).filter_map(|number| answers.object(number));
            job.written =
                written.filter(|stored| stored.key == *key).fold(job.written, |last, it| last.max(it.revision));
        }
        answers.last()
    }
}
