//! The life of a workload: its submission, its admission and its end.

use std::cmp::Reverse;

use clustersim_base::{Duration, Name, Time};
use clustersim_objects::{Key, PodSpec};
use clustersim_protocol::wire::queueing::{Hold, QueueEviction, QueueStep, Queueing};
use smallvec::SmallVec;

use crate::demand::{Admission, Class, ClassId, Demand, SetAdmission};
use crate::flavors::Assignment;
use crate::pending::Rank;
use crate::preemption::UsageByPriority;
use crate::quota::{Amounts, Member, Quotas, add_to};
use crate::setup::{Setup, times};
use crate::topology::{Domains, NodeRoom, Topologies};
use crate::{Due, Kueue, Notice, QueueState, WorkloadId};

/// The workloads that were set aside return this long after quota is freed (`requeueBatchPeriod`).
const RETRY_DELAY: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub struct Workload {
    pub key: Key,
    pub class: ClassId,
    /// In whole seconds, as the API has them.
    pub created: Time,
    /// The time by which it takes its place in the queue.
    pub queued_at: Time,
    pub stage: Stage,
    /// The reasons that were last reported.
    pub holds: Vec<Hold>,
    /// Whether a search has found no flavor for it, since it began to wait.
    pub has_failed: bool,
    /// Where its search for flavors goes on, while its queue has this `generation`.
    pub next_flavors: SmallVec<usize, 2>,
    pub generation: u64,
    pub has_resumed: bool,
    /// How often `waitForPodsReady` has evicted it.
    pub timeouts: u32,
    /// How often it was preempted while [`Kueue::outside_changes`] had this value.
    pub preemptions: (u32, u64),
}

#[derive(Clone)]
pub enum Stage {
    /// It is in no ClusterQueue. It enters one if the setup changes.
    Outside,
    Pending,
    Admitted(Box<Grant>),
    BackingOff(Time),
    Looping,
    Deactivated,
}

/// The admission of a workload, with what it uses.
#[derive(Clone)]
pub struct Grant {
    pub admission: Admission,
    /// `None` if its ClusterQueue is gone.
    pub queue: Option<Member>,
    pub quota: Amounts,
    pub domains: Vec<Domains>,
    pub number: u64,
    /// Set from its eviction until its pods have stopped.
    pub eviction: Option<QueueEviction>,
    pub was_ready: bool,
    pub timeout_at: Option<Time>,
    pub failed_nodes: Vec<Name>,
}

impl Workload {
    /// Must only be called for an admitted workload.
    pub fn grant(&self) -> &Grant {
        self.try_grant().expect("the workload is admitted")
    }

    pub fn try_grant(&self) -> Option<&Grant> {
        if let Stage::Admitted(grant) = &self.stage { Some(grant) } else { None }
    }

    pub fn grant_mut(&mut self) -> Option<&mut Grant> {
        if let Stage::Admitted(grant) = &mut self.stage { Some(grant) } else { None }
    }

    pub fn next_flavor(&self, request: usize, generation: u64) -> usize {
        if generation == self.generation { self.next_flavors.get(request).copied().unwrap_or(0) } else { 0 }
    }
}

impl Kueue {
    /// Puts a new job into its queue.
    pub fn submit(&mut self, key: Key, created: Time, demand: Demand) -> WorkloadId {
        let id = self.add_workload(key, created, demand);
        self.enqueue(id);
        id
    }

    /// Takes over a job that an earlier Kueue has admitted. Call this in the order of admission.
    pub fn adopt(&mut self, now: Time, key: Key, created: Time, demand: Demand, admission: Admission) -> WorkloadId {
        let id = self.add_workload(key, created, demand);
        self.grant(now, id, admission);
        id
    }

    fn add_workload(&mut self, key: Key, created: Time, demand: Demand) -> WorkloadId {
        let created = created.truncate_to_second();
        let workload = Workload {
            key,
            class: self.class_id(demand),
            created,
            queued_at: created,
            stage: Stage::Outside,
            holds: Vec::new(),
            has_failed: false,
            next_flavors: SmallVec::new(),
            generation: 0,
            has_resumed: false,
            timeouts: 0,
            preemptions: (0, 0),
        };
        self.workloads.push(Some(Box::new(workload)));
        self.note_outside_change();
        WorkloadId(self.workloads.len() as u32 - 1)
    }

    fn class_id(&mut self, demand: Demand) -> ClassId {
        *self.class_ids.entry(demand).or_insert_with_key(|demand| {
            self.classes.push(Class::new(demand.clone(), &self.setup));
            ClassId(self.classes.len() - 1)
        })
    }

    /// Forgets a job that has ended or is deleted.
    pub fn finish(&mut self, now: Time, id: WorkloadId) {
        self.withdraw(now, id);
        self.workloads[id.index()] = None;
        self.notices.retain(|notice| notice.workload != id);
        self.note_outside_change();
    }

    /// Replaces the demand of a job, for example because some of its pods are done. An admitted job
    /// keeps its flavors.
    pub fn update(&mut self, now: Time, id: WorkloadId, demand: Demand) {
        let class = self.class_id(demand);
        if class == self.workload(id).class {
            return;
        }
        match self.workload(id).stage {
            Stage::Admitted(_) => {
                self.book(id, -1);
                self.note_freed_quota(now, id);
                self.workload_mut(id).class = class;
                self.compute_usage(id);
                self.book(id, 1);
            }
            Stage::Outside | Stage::Pending => {
                self.withdraw(now, id);
                self.workload_mut(id).class = class;
                self.enqueue(id);
            }
            Stage::BackingOff(_) | Stage::Looping | Stage::Deactivated => self.workload_mut(id).class = class,
        }
    }

    /// The admission of a job that may run. `None` from its eviction on.
    pub fn admission(&self, id: WorkloadId) -> Option<&Admission> {
        let grant = self.workload(id).try_grant()?;
        grant.eviction.is_none().then_some(&grant.admission)
    }

    /// Whether a job is evicted, and Kueue waits for [`Kueue::stopped`].
    pub fn is_stopping(&self, id: WorkloadId) -> bool {
        self.workload(id).try_grant().is_some_and(|grant| grant.eviction.is_some())
    }

    /// Whether a topology has placed this pod of a job, now or under an earlier admission. `None`
    /// stands for a job that is gone.
    pub fn has_placed(&self, id: Option<WorkloadId>, pod: &PodSpec) -> bool {
        let is_placed = id.and_then(|id| self.workload(id).try_grant()).is_none_or(|grant| !grant.domains.is_empty());
        let mut leaves = self.setup.flavors.iter().filter_map(|flavor| flavor.levels.last());
        is_placed && leaves.any(|level| pod.node_selector.contains_key(level))
    }

    /// Whether [`Kueue::run`] may place a job now, and so needs to know the pods on the nodes.
    pub fn has_work(&self, now: Time) -> bool {
        self.deadline() <= now || !self.stirred.is_empty() || !self.damaged.is_empty()
    }

    /// Replaces the nodes. `may_help`: they have changed, and not only the pods on them.
    pub fn set_nodes(&mut self, now: Time, nodes: Vec<NodeRoom>, may_help: bool) {
        self.topologies.set_nodes(nodes);
        for queue in (0..self.queues.len()).map(Member) {
            self.stirred.insert(self.quotas.root(queue));
            if may_help {
                self.retry_soon(now, queue);
            }
        }
    }

    /// Replaces the queues and the flavors. Admitted jobs stay, even beyond a lower quota.
    pub fn configure(&mut self, setup: Setup) {
        let nodes = self.topologies.take_nodes();
        self.topologies = Topologies::new(&setup);
        self.topologies.set_nodes(nodes);
        self.quotas = Quotas::new(&setup);
        self.queues = vec![QueueState::default(); setup.queues.len()];
        self.by_priority = vec![UsageByPriority::default(); self.quotas.members()];
        for class in &mut self.classes {
            *class = Class::new(class.demand.clone(), &setup);
        }
        self.setup = setup;
        self.stirred.clear();
        self.blocked = None;
        self.agenda.retain(|(_, due)| !matches!(due, Due::Retry(_)));
        for id in (0..self.workloads.len() as u32).map(WorkloadId) {
            match self.workloads[id.index()].as_ref().map(|workload| &workload.stage) {
                Some(Stage::Outside | Stage::Pending) => self.enqueue(id),
                Some(Stage::Admitted(_)) => {
                    self.compute_usage(id);
                    self.book(id, 1);
                    self.evict_if_drained(id);
                }
                Some(Stage::BackingOff(_) | Stage::Looping | Stage::Deactivated) | None => {}
            }
        }
    }

    pub(crate) fn workload(&self, id: WorkloadId) -> &Workload {
        self.workloads[id.index()].as_ref().expect("the job has not finished")
    }

    pub(crate) fn workload_mut(&mut self, id: WorkloadId) -> &mut Workload {
        self.workloads[id.index()].as_mut().expect("the job has not finished")
    }

    pub(crate) fn class_of(&self, id: WorkloadId) -> &Class {
        &self.classes[self.workload(id).class.0]
    }

    pub(crate) fn rank(&self, id: WorkloadId) -> Rank {
        Rank { priority: Reverse(self.class_of(id).priority), queued_at: self.workload(id).queued_at, id }
    }

    /// Makes a workload active in its ClusterQueue, if it may enter that.
    pub(crate) fn enqueue(&mut self, id: WorkloadId) {
        let class = self.class_of(id);
        let (None, Some(queue)) = (&class.outside, class.queue) else {
            self.report_wait(id, Vec::from_iter(class.outside.clone()));
            return self.workload_mut(id).stage = Stage::Outside;
        };
        let rank = self.rank(id);
        let workload = self.workload_mut(id);
        workload.stage = Stage::Pending;
        workload.has_failed = false;
        workload.next_flavors.clear();
        self.queues[queue.0].pending.activate(rank);
        self.stirred.insert(self.quotas.root(queue));
        self.unexplained.push(id);
    }

    /// Takes a workload out of its queue, and frees its quota.
    pub(crate) fn withdraw(&mut self, now: Time, id: WorkloadId) {
        match self.workload(id).stage {
            Stage::Pending => {
                let (rank, class) = (self.rank(id), self.workload(id).class);
                let queue = self.class_of(id).queue.expect("a pending workload has a queue");
                self.queues[queue.0].pending.remove(rank, class);
                self.stirred.insert(self.quotas.root(queue));
                self.blocked.take_if(|blocked| *blocked == id);
            }
            Stage::Admitted(_) => {
                self.book(id, -1);
                self.note_freed_quota(now, id);
                self.set_timeout(id, None);
                self.not_ready.remove(&id);
                self.damaged.remove(&id);
            }
            Stage::BackingOff(until) => _ = self.agenda.remove(&(until, Due::EndOfBackOff(id))),
            Stage::Looping => self.looping.retain(|other| *other != id),
            Stage::Outside | Stage::Deactivated => {}
        }
        self.workload_mut(id).stage = Stage::Outside;
    }

    pub(crate) fn note_freed_quota(&mut self, now: Time, id: WorkloadId) {
        if let Some(queue) = self.workload(id).grant().queue {
            self.queues[queue.0].generation += 1;
            self.stirred.insert(self.quotas.root(queue));
            self.retry_soon(now, queue);
        }
    }

    fn retry_soon(&mut self, now: Time, queue: Member) {
        let retry = Due::Retry(self.quotas.root(queue));
        let mut soon = self.agenda.iter().take_while(|(at, _)| *at <= now + RETRY_DELAY);
        if !soon.any(|(_, due)| *due == retry) {
            self.agenda.insert((now + RETRY_DELAY, retry));
        }
    }

    pub(crate) fn admit(&mut self, now: Time, id: WorkloadId, queue: Member, assignment: Assignment) {
        self.withdraw(now, id);
        let class = self.class_of(id);
        let mut pod_sets = vec![SetAdmission::default(); class.demand.pod_sets.len()];
        for (request, flavor) in class.requests.iter().zip(&assignment.flavors) {
            for (resource, _) in &request.amounts {
                let flavor = self.setup.flavors[flavor.0].name.clone();
                pod_sets[request.set].flavors.insert(self.setup.resources[resource.0].clone(), flavor);
            }
        }
        for domains in &assignment.domains {
            pod_sets[domains.set].placement = Some(self.topologies.placement(domains));
        }
        let admission = Admission { cluster_queue: self.setup.queues[queue.0].name.clone(), pod_sets };
        self.notify(id, QueueStep::Admitted { flavors: admission.flavors(), borrows: assignment.borrowing > 0 });
        self.grant(now, id, admission);
    }

    fn grant(&mut self, now: Time, id: WorkloadId, admission: Admission) {
        self.admissions += 1;
        let grant = Grant {
            admission,
            queue: None,
            quota: Amounts::new(),
            domains: Vec::new(),
            number: self.admissions,
            eviction: None,
            was_ready: false,
            timeout_at: None,
            failed_nodes: Vec::new(),
        };
        let workload = self.workload_mut(id);
        workload.stage = Stage::Admitted(Box::new(grant));
        workload.queued_at = workload.created;
        workload.holds.clear();
        self.compute_usage(id);
        self.book(id, 1);
        self.set_pods_ready(now, id, false);
        self.evict_if_drained(id);
    }

    /// Translates the admission of a workload into the terms of the setup.
    fn compute_usage(&mut self, id: WorkloadId) {
        let workload = self.workloads[id.index()].as_mut().expect("the job has not finished");
        let pod_sets = &self.classes[workload.class.0].demand.pod_sets;
        let grant = workload.grant_mut().expect("the workload is admitted");
        grant.queue = self.setup.queue_id(&grant.admission.cluster_queue);
        grant.quota.clear();
        grant.domains.clear();
        for (set, (pods, admitted)) in pod_sets.iter().zip(&grant.admission.pod_sets).enumerate() {
            for (name, of_one) in pods.requests_of_one() {
                let flavor = admitted.flavors.get(&name).and_then(|flavor| self.setup.flavor_id(flavor));
                if let Some((flavor, resource)) = flavor.zip(self.setup.resource_id(&name)) {
                    add_to(&mut grant.quota, self.quotas.flavor_resource(flavor, resource), times(of_one, pods.count));
                }
            }
            if let Some(placement) = &admitted.placement
                && let Some(flavor) = self.setup.flavor_id(&placement.flavor)
            {
                grant.domains.push(self.topologies.domains(set, pods, flavor, placement));
            }
        }
    }

    /// Enters an admitted workload into its queue's lists and usage, or removes it (`sign` is -1).
    fn book(&mut self, id: WorkloadId, sign: i64) {
        self.count_usage(id, sign);
        let priority = self.class_of(id).priority;
        let grant = self.workloads[id.index()].as_ref().expect("the job has not finished").grant();
        let Some(queue) = grant.queue else { return };
        let admitted = &mut self.queues[queue.0].admitted;
        let entry = (priority, Reverse(grant.number), id);
        if sign > 0 {
            admitted.insert(entry)
        } else {
            admitted.remove(&entry)
        };
        self.by_priority[queue.0].count(priority, &grant.quota, sign);
        let root = self.quotas.root(queue);
        if root != queue {
            self.by_priority[root.0].count(priority, &grant.quota, sign);
        }
    }

    /// Adds the usage of an admitted workload, or subtracts it (`sign` is -1).
    pub(crate) fn count_usage(&mut self, id: WorkloadId, sign: i64) {
        let grant = self.workloads[id.index()].as_ref().expect("the job has not finished").grant();
        if let Some(queue) = grant.queue {
            self.quotas.count(queue, &grant.quota, sign);
        }
        self.topologies.count(&grant.domains, sign);
    }

    pub(crate) fn notify(&mut self, id: WorkloadId, step: QueueStep) {
        let class = self.class_of(id);
        let queueing = Queueing { queue: class.demand.queue.clone(), cluster_queue: class.cluster_queue.clone(), step };
        self.notices.push(Notice { workload: id, queueing });
    }

    /// Reports why a workload waits, unless only the amounts have changed.
    pub(crate) fn report_wait(&mut self, id: WorkloadId, holds: Vec<Hold>) {
        let known = &self.workload(id).holds;
        let is_known = known.len() == holds.len() && known.iter().zip(&holds).all(|(old, new)| old.is_like(new));
        if !is_known && !holds.is_empty() {
            self.notify(id, QueueStep::Waits(holds.clone()));
            self.workload_mut(id).holds = holds;
        }
    }

    /// Gives a reason to the new workloads that no cycle has reached.
    pub(crate) fn explain_newcomers(&mut self) {
        for id in std::mem::take(&mut self.unexplained) {
            let Some(workload) = &self.workloads[id.index()] else { continue };
            let (Stage::Pending, Some(queue)) = (&workload.stage, self.class_of(id).queue) else { continue };
            let head = self.queues[queue.0].pending.head().filter(|head| head.id != id);
            if workload.has_failed {
                continue;
            } else if self.blocked.is_some() {
                self.report_wait(id, vec![Hold::OthersNotReady]);
            } else if let Some(head) = head {
                self.report_wait(id, vec![Hold::Behind(self.workload(head.id).key.clone())]);
            }
        }
    }
}
