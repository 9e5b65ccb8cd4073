//! Hosts Kueue while the scheduler runs alone. Each job of the trace is a workload, and its pods
//! are held until it is admitted. The facts about a job are those of its first pod.

use std::collections::VecDeque;
use std::sync::Arc;

use clustersim_base::{Cause, Duration, Map, Name, SortedSet, Time, stable_hash};
use clustersim_kueue::jobs::{self, Installation};
use clustersim_kueue::{Admission, Demand, Kueue, NodeRoom, Notice, PodSet, SetAdmission, WorkloadId};
use clustersim_objects::{Key, Kind, Labels, Object};
use clustersim_protocol::wire::fact::What;
use clustersim_protocol::wire::queueing::{Hold, QueueEviction, QueueStep};
use clustersim_scheduler::Slot;
use clustersim_scheduler::study::timed::{Happening, Timed};
use clustersim_scheduler::trace::{QUEUE_LABEL, TracePods};

use super::Alone;

/// An evicted job frees its quota after the delay of a binding, and at least after this one.
const SHORTEST_STOP: Duration = Duration::from_millis(1);

pub struct Queues<'p> {
    trace: &'p TracePods,
    templates: &'p [Arc<Object>],
    kueue: Kueue,
    /// The workload of each job that has one, by the number of the job's first pod.
    ids: Map<usize, WorkloadId>,
    /// The reverse, by [`WorkloadId`].
    first_pods: Vec<usize>,
    /// The jobs that may be both admitted and held.
    releasable: SortedSet<usize>,
    /// When the evicted jobs will have stopped.
    stopping: VecDeque<(Time, usize)>,
    /// The admitted jobs that have domains in a topology.
    placed: SortedSet<usize>,
    /// The templates with the flavors and the domain of an admission.
    variants: Map<(u32, u64), usize>,
    /// The nodes as they are, by slot.
    nodes: Vec<Arc<Object>>,
    has_new_nodes: bool,
    has_new_pods: bool,
    is_due: bool,
}

impl<'p> Queues<'p> {
    pub fn new(
        installation: &Installation,
        trace: &'p TracePods,
        templates: &'p [Arc<Object>],
        nodes: &[Arc<Object>],
    ) -> Queues<'p> {
        Queues {
            trace,
            templates,
            kueue: Kueue::new(installation.setup.clone()),
            ids: Map::default(),
            first_pods: Vec::new(),
            releasable: SortedSet::new(),
            stopping: VecDeque::new(),
            placed: SortedSet::new(),
            variants: Map::default(),
            nodes: nodes.to_vec(),
            has_new_nodes: true,
            has_new_pods: false,
            is_due: false,
        }
    }

    /// `now` is the time of the last happening.
    pub fn next_turn(&self, now: Time) -> Time {
        let stop = self.stopping.front().map_or(Time::NEVER, |(at, _)| *at);
        if self.is_due { now } else { self.kueue.deadline().min(stop) }
    }

    pub fn observe(&mut self, now: Time, pod: usize, happening: &Happening, timed: &Timed) {
        let job = timed.first_member(pod);
        match happening {
            Happening::Arrived if timed.is_held(job) => {
                if !self.ids.contains_key(&job) {
                    self.submit(now, job, timed);
                }
                self.releasable.insert(job);
                self.is_due = true;
            }
            Happening::Started | Happening::Ended | Happening::Removed => {
                self.has_new_pods |= !self.placed.contains(&job);
                let Some(id) = self.ids.get(&job).copied() else { return };
                if timed.is_done(job) {
                    self.ids.remove(&job);
                    self.placed.remove(&job);
                    self.kueue.finish(now, id);
                    self.is_due = true;
                } else if self.kueue.setup().configuration.wait_for_pods_ready.is_some() {
                    self.kueue.set_pods_ready(now, id, timed.is_running(job));
                    self.is_due = true;
                }
            }
            Happening::Bound(_) => self.has_new_pods |= !self.placed.contains(&job),
            Happening::Arrived | Happening::Unschedulable(_) | Happening::Preempted(..) | Happening::Stopping(_) => {}
        }
    }

    /// The templates of a job's pod sets, each with its number of pods.
    fn pod_sets(&self, job: usize, timed: &Timed) -> Vec<(u32, u32)> {
        let template = |pod: &usize| self.trace.pods[*pod].template;
        let members = timed.members(job);
        members
            .chunk_by(|one, other| template(one) == template(other))
            .map(|set| (template(&set[0]), set.len() as u32))
            .collect()
    }

    /// A job without a queue bypasses Kueue.
    fn submit(&mut self, now: Time, job: usize, timed: &Timed) {
        let row = &self.trace.pods[job];
        let template = |number: u32| self.templates[number as usize].as_pod().expect("a template is a pod");
        let meta = &template(row.template).meta;
        let Some(queue) = meta.label(QUEUE_LABEL) else { return };
        let pod_set = |(number, count)| PodSet::new(count, &template(number).spec, &template(number).meta.annotations);
        let demand = Demand {
            namespace: meta.namespace.clone(),
            queue: queue.clone(),
            priority_class: None,
            pod_sets: self.pod_sets(job, timed).into_iter().map(pod_set).collect(),
        };
        let id = self.kueue.submit(Key::new(Kind::Job, &meta.namespace, row.job_name()), now, demand);
        self.ids.insert(job, id);
        self.first_pods.push(job);
    }

    pub fn set_node(&mut self, slot: Slot, node: &Arc<Object>) {
        self.nodes[slot.index()] = node.clone();
        self.has_new_nodes = true;
        self.is_due = true;
        if node.as_node().is_some_and(|node| node.is_ready()) {
            return;
        }
        let name = &node.meta().name;
        for id in self.placed.iter().map(|job| self.ids[job]) {
            let sets = self.kueue.admission(id).into_iter().flat_map(|admission| &admission.pod_sets);
            let mut domains = sets.filter_map(|set| set.placement.as_ref()).flat_map(|placement| &placement.domains);
            if domains.any(|(values, _)| values == std::slice::from_ref(name)) {
                self.kueue.node_failed(id, name);
            }
        }
    }

    fn decide(&mut self, now: Time, timed: &mut Timed) -> Vec<Notice> {
        self.is_due = false;
        while let Some((_, job)) = self.stopping.pop_front_if(|(at, _)| *at <= now) {
            if let Some(id) = self.ids.get(&job) {
                self.placed.remove(&job);
                self.kueue.stopped(now, *id);
            }
        }
        if (self.has_new_nodes || self.has_new_pods) && self.kueue.setup().has_topologies() {
            let rooms = (0..self.nodes.len() as u32).map(|slot| self.room(Slot(slot), timed)).collect();
            self.kueue.set_nodes(now, rooms, self.has_new_nodes);
            self.has_new_nodes = false;
            self.has_new_pods = false;
        }
        self.kueue.run(now)
    }

    fn room(&self, slot: Slot, timed: &mut Timed) -> NodeRoom {
        let mut room = NodeRoom::new(self.nodes[slot.index()].clone());
        let levels = Vec::from_iter(self.kueue.setup().flavors.iter().filter_map(|flavor| flavor.levels.last()));
        for pod in timed.pods_on(slot) {
            let spec = timed.template(pod).pod_spec().expect("a template is a pod");
            if levels.iter().all(|level| !spec.node_selector.contains_key(*level)) {
                room.add(spec);
            }
        }
        room
    }

    fn release_admitted(&mut self, now: Time, timed: &mut Timed) {
        for job in
            std::mem::take(&mut self.releasable).into_iter().filter(|job| timed.is_held(*job)).collect::<Vec<_>>()
        {
            match self.ids.get(&job).map(|id| self.kueue.admission(*id).cloned()) {
                None => timed.release(now, job, &[]),
                Some(None) => {}
                Some(Some(admission)) => {
                    let templates = self.admitted_templates(job, &admission, timed);
                    timed.release(now, job, &templates);
                }
            }
        }
    }

    /// The template of each pod of an admitted job.
    fn admitted_templates(&mut self, job: usize, admission: &Admission, timed: &mut Timed) -> Vec<usize> {
        let mut all = Vec::new();
        for ((template, count), admitted) in self.pod_sets(job, timed).into_iter().zip(&admission.pod_sets) {
            let anywhere = || vec![(Labels::new(), count)];
            for (domain, count) in admitted.placement.as_ref().map_or_else(anywhere, |it| it.selectors().collect()) {
                all.extend(std::iter::repeat_n(self.variant(template, admitted, domain, timed), count as usize));
            }
        }
        all
    }

    fn variant(&mut self, template: u32, admitted: &SetAdmission, domain: Labels, timed: &mut Timed) -> usize {
        let flavors: Vec<&Name> = admitted.flavors.values().collect();
        *self.variants.entry((template, stable_hash(&(flavors, &domain)))).or_insert_with(|| {
            let pod = self.templates[template as usize].as_pod().expect("a template is a pod");
            timed.add_template(Arc::new(jobs::ungated(pod, admitted, domain, self.kueue.setup())))
        })
    }
}

impl Alone<'_> {
    /// Records the decisions of Kueue, and carries them out.
    pub(super) fn take_turn_of_queues(&mut self, now: Time) {
        let Some(mut queues) = self.queues.take() else { return };
        let mut preemption = Cause::NONE;
        for Notice { workload, queueing } in queues.decide(now, &mut self.timed) {
            let job = queues.first_pods[workload.index()];
            let step = queueing.step.clone();
            if matches!(step, QueueStep::Evicted(QueueEviction::Preempted { .. })) && preemption != Cause::NONE {
                self.pods[job].cause = preemption;
            }
            let cause = self.fact(now, job, What::Queueing(Box::new(queueing)));
            match step {
                QueueStep::Waits(holds) if matches!(holds[..], [Hold::Preempting(_)]) => preemption = cause,
                QueueStep::Waits(_) => {}
                QueueStep::Admitted { .. } | QueueStep::NodeReplaced(_) => {
                    self.timed.hold(job);
                    self.pods[job].cause = cause;
                    queues.releasable.insert(job);
                    let sets = queues.kueue.admission(workload).map_or(&[][..], |admission| &admission.pod_sets);
                    queues.placed.extend(sets.iter().any(|set| set.placement.is_some()).then_some(job));
                }
                QueueStep::Evicted(_) => {
                    self.pods[job].cause = cause;
                    self.timed.hold(job);
                    self.timed.stop(now, job);
                    let delay = self.run.plan.scheduler_alone.unwrap_or_default().bind.max(SHORTEST_STOP);
                    queues.stopping.push_back((now + delay, job));
                }
            }
        }
        queues.release_admitted(now, &mut self.timed);
        self.queues = Some(queues);
    }
}
