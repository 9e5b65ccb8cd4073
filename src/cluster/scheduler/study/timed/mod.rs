//! The scheduler alone, with time: pods arrive, wait for room, run and leave. All plugins of the
//! scheduler profile decide. Fixed delays stand for the control plane and the kubelets.
//!
//! There is no back-off and no limit on the rate of bindings. An external policy, a
//! [`Discipline`], and any policy of a trace with gangs decide after all happenings of an instant.

mod backlog;
mod disciplines;
mod gangs;
mod placing;
mod room;

use std::sync::Arc;

use clustersim_base::queue::Queue;
use clustersim_base::{Duration, Map, Name, Stream, Time, stable_hash};
use clustersim_objects::{Key, Object};

use backlog::Backlog;
pub use disciplines::Discipline;
use disciplines::JobQueue;
use room::{Needs, Resources, Room};
use smallvec::SmallVec;

use crate::external::{Dialogue, EndReason, Order, Peer, Workbench};
use crate::trace::TracePods;
use crate::{Config, PodInfo, Profiles, Sampling, Slot, Snapshot};

/// The times that the rest of the cluster takes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FixedDelays {
    /// From the scheduler's decision until the pod is bound.
    pub bind: Duration,
    /// From there until it runs.
    pub start: Duration,
    /// From the end of its work until its resources are free.
    pub stop: Duration,
}

impl Default for FixedDelays {
    fn default() -> FixedDelays {
        FixedDelays { bind: Duration::from_millis(10), start: Duration::from_secs(1), stop: Duration::from_secs(1) }
    }
}

/// What happens to a pod.
#[derive(Default)]
pub enum Happening {
    #[default]
    Arrived,
    /// No node has room. Holds the scheduler's message.
    Unschedulable(Name),
    Bound(Slot),
    Started,
    Ended,
    /// The pod begins to stop, to make room for the pod with this number.
    Preempted(usize, Slot),
    /// The pod begins to stop, because of what has happened to the pod with this number.
    Stopping(usize),
    /// The pod is gone before its work is done.
    Removed,
}

/// The numbers of a job's pods.
pub type Members = SmallVec<usize, 1>;

/// Tells apart the jobs that may fit on different nodes.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Line {
    Template(usize),
    Pod(usize),
    /// The hash of the templates of its pods.
    Gang(u64),
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// It waits for the other pods of its gang, or for its admission.
    Held,
    Waiting,
    Starting,
    Running,
    Stopping,
    /// It is removed at this instant.
    Lost,
    Done,
}

/// A pod that has arrived.
struct Arrival {
    key: Key,
    stage: Stage,
    template: usize,
    slot: Option<Slot>,
    /// Each interruption raises this, which cancels the happenings that were planned before.
    attempt: u32,
    /// The number of all arrivals before its latest one.
    number: u64,
    started: Time,
    /// The work that its checkpoints have saved, and whether its next start is a restart.
    saved: Duration,
    has_run: bool,
}

#[derive(Default)]
struct Planned {
    pod: u32,
    attempt: u32,
    happening: Happening,
}

/// A study in progress. A pod's number is its position in the trace.
pub struct Timed<'p> {
    trace: &'p TracePods,
    /// By template: those of the trace after admission, and the added ones.
    infos: Vec<PodInfo>,
    needs: Vec<Needs>,
    /// See [`TracePods::gangs`].
    gangs: Vec<Option<Arc<[usize]>>>,
    /// By slot, while they are Ready.
    nodes: Vec<Arc<Object>>,
    /// In the order in which they became Ready.
    ready_nodes: Vec<Slot>,
    room: Room,
    /// The resource of GPUs. Empty if a profile may ignore it.
    counted_gpus: &'p str,
    delays: FixedDelays,
    snapshot: Snapshot,
    profiles: Profiles,
    percentage: u32,
    has_extensions: bool,
    sampling: Sampling,
    ties: Stream,
    now: Time,
    queue: Queue<Planned>,
    arrivals: Vec<Arrival>,
    /// The numbers of the first `indexed` pods.
    numbers: Map<Key, usize>,
    indexed: usize,
    arrived: u64,
    backlog: Backlog,
    job_queue: Option<JobQueue>,
    dialogue: Option<Dialogue>,
    holds_arrivals: bool,
    decides_in_turns: bool,
    /// For the next turn: the nodes that have got room, and the jobs that begin to wait.
    freed: Vec<Slot>,
    offered: Vec<Members>,
}

impl<'p> Timed<'p> {
    /// Each node gets its position in `nodes` as its slot.
    pub fn new(
        nodes: &[Arc<Object>],
        trace: &'p TracePods,
        templates: &[Arc<Object>],
        config: &Config,
        delays: FixedDelays,
        ties: Stream,
    ) -> Timed<'p> {
        let snapshot = Snapshot::from_objects(nodes, &[], &[]);
        let may_ignore_gpus = config.profiles.iter().any(|it| it.arguments.ignored_resources != Default::default());
        let counted_gpus = if may_ignore_gpus { "" } else { &trace.gpu_resource };
        let mut room = Room::default();
        for slot in (0..nodes.len() as u32).map(Slot) {
            room.add_node(snapshot.nodes().info(slot), counted_gpus);
        }
        let gangs = trace.gangs();
        let mut timed = Timed {
            trace,
            infos: Vec::new(),
            needs: Vec::new(),
            decides_in_turns: !gangs.is_empty() || config.discipline.is_some(),
            gangs,
            nodes: nodes.to_vec(),
            ready_nodes: snapshot.nodes().infos().iter().map(|node| node.slot).collect(),
            room,
            counted_gpus,
            delays,
            dialogue: config.external.map(|start| Dialogue::new(start, start.at, &snapshot)),
            snapshot,
            profiles: Profiles::of(config).without_preemption(),
            percentage: config.percentage_of_nodes_to_score,
            has_extensions: !config.extensions.is_empty(),
            sampling: Sampling { percentage: 0, next: 0 },
            ties,
            now: Time::ZERO,
            queue: Queue::new(),
            arrivals: Vec::with_capacity(trace.pods.len()),
            numbers: Map::default(),
            indexed: 0,
            arrived: 0,
            backlog: Backlog::default(),
            job_queue: config.discipline.map(JobQueue::new),
            holds_arrivals: false,
            freed: Vec::new(),
            offered: Vec::new(),
        };
        for template in templates {
            timed.add_template(template.clone());
        }
        timed
    }

    /// The template of a pod that has arrived, with the changes of its admission.
    pub fn template(&self, pod: usize) -> &Object {
        &self.infos[self.arrivals[pod].template].object
    }

    /// The key of a pod that has arrived.
    pub fn key(&self, pod: usize) -> &Key {
        &self.arrivals[pod].key
    }

    /// Whether a built-in policy has let any pod wait.
    pub fn has_queued(&self) -> bool {
        self.backlog.was_used()
    }

    fn next_arrival(&self) -> Time {
        self.trace.pods.get(self.arrivals.len()).map_or(Time::NEVER, |pod| pod.arrives)
    }

    /// When something may next happen to a pod.
    pub fn next_happening(&mut self) -> Time {
        self.queue.next_time().unwrap_or(Time::NEVER).min(self.next_arrival())
    }

    /// When the policy gets its next turn: [`Timed::consult`] for an external one, and else
    /// [`Timed::take_turn`].
    pub fn next_turn(&self) -> Time {
        match &self.dialogue {
            None if self.freed.is_empty() && self.offered.is_empty() => Time::NEVER,
            None => self.now,
            Some(dialogue) if dialogue.is_due(self.now) => self.now,
            Some(dialogue) => dialogue.deadline(),
        }
    }

    /// Simulates the happening at `now`, which is [`Timed::next_happening`]. Returns it with its
    /// pod, unless it was cancelled.
    pub fn happen(&mut self, now: Time) -> Option<(usize, Happening)> {
        self.now = now;
        let (pod, happening) = if self.next_arrival() == now {
            let row = &self.trace.pods[self.arrivals.len()];
            let template = row.template as usize;
            self.arrivals.push(Arrival {
                key: Key::pod(self.infos[template].namespace(), &row.name),
                stage: Stage::Held,
                template,
                slot: None,
                attempt: 0,
                number: 0,
                started: now,
                saved: Duration::ZERO,
                has_run: false,
            });
            (self.arrivals.len() - 1, Happening::Arrived)
        } else {
            let (_, Planned { pod, attempt, happening }) = self.queue.pop()?;
            if attempt != self.arrivals[pod as usize].attempt {
                return None;
            }
            (pod as usize, happening)
        };
        match happening {
            Happening::Arrived => self.arrive(pod),
            Happening::Started => {
                self.arrivals[pod].stage = Stage::Running;
                self.arrivals[pod].started = now;
            }
            Happening::Ended => self.leave(pod, Stage::Done, EndReason::Succeeded),
            Happening::Removed if self.trace.resubmits => {
                self.leave(pod, Stage::Lost, EndReason::Deleted);
                self.plan(Duration::ZERO, pod, Happening::Arrived);
            }
            Happening::Removed => self.leave(pod, Stage::Done, EndReason::Deleted),
            // A user's filter may want another pod on the node.
            Happening::Bound(slot) if self.has_extensions => self.note_room(slot),
            Happening::Unschedulable(_) | Happening::Bound(_) | Happening::Preempted(..) | Happening::Stopping(_) => {}
        }
        Some((pod, happening))
    }

    /// Gives the external policy its turns at `now`, which is [`Timed::next_turn`].
    pub fn consult(&mut self, now: Time, peer: &mut dyn Peer) -> Result<(), String> {
        self.now = now;
        let Some(dialogue) = &mut self.dialogue else { return Ok(()) };
        let bench = Workbench { snapshot: &mut self.snapshot, profiles: &self.profiles, ties: &mut self.ties };
        for order in dialogue.consult(now, peer, bench)? {
            match order {
                Order::Bind { pod, slot, .. } => {
                    let pod = self.number_of(&pod);
                    self.start(pod, slot);
                }
                Order::Preempt { victim, preemptor, .. } => {
                    let [victim, preemptor] = [victim, preemptor].map(|pod| self.number_of(&pod.key));
                    let slot = self.arrivals[victim].slot.expect("a victim has a node");
                    if self.interrupt(victim) {
                        self.plan(Duration::ZERO, victim, Happening::Preempted(preemptor, slot));
                        self.plan(self.delays.stop, victim, Happening::Removed);
                        if self.stops_gangs() {
                            self.stop(now, victim);
                        }
                    }
                }
            }
        }
        Ok(())
    }

    /// Replaces a node. If it is not Ready, its pods and their gangs are lost. Returns the numbers
    /// of these pods.
    pub fn set_node(&mut self, now: Time, slot: Slot, node: &Arc<Object>) -> Vec<usize> {
        self.now = now;
        self.snapshot.set(node);
        let node = self.snapshot.nodes().info(slot);
        if let Some(dialogue) = &mut self.dialogue {
            dialogue.node_changed(&node.name, &self.snapshot);
        }
        self.ready_nodes.retain(|other| *other != slot);
        if node.node().is_ready() {
            self.ready_nodes.push(slot);
            self.note_room(slot);
            return Vec::new();
        }
        self.pods_on(slot).into_iter().flat_map(|pod| self.lose(pod)).collect()
    }

    /// Most runs never ask, so the index is only built on demand.
    fn number_of(&mut self, key: &Key) -> usize {
        if self.arrivals.last().is_some_and(|newest| newest.key == *key) {
            return self.arrivals.len() - 1;
        }
        for (number, arrival) in self.arrivals.iter().enumerate().skip(self.indexed) {
            self.numbers.insert(arrival.key.clone(), number);
        }
        self.indexed = self.arrivals.len();
        self.numbers[key]
    }

    fn plan(&mut self, delay: Duration, pod: usize, happening: Happening) {
        self.queue.push(self.now + delay, Planned { pod: pod as u32, attempt: self.arrivals[pod].attempt, happening });
    }

    /// The object is the template, unless a user's code may read the pod's annotations.
    fn info(&self, pod: usize) -> PodInfo {
        let row = &self.trace.pods[pod];
        let template = &self.infos[self.arrivals[pod].template];
        let needs_object = row.hints.is_some() && (self.has_extensions || self.dialogue.is_some());
        let object = if needs_object { Arc::new(row.object_like(&template.object)) } else { template.object.clone() };
        let key = self.arrivals[pod].key.clone();
        PodInfo { hash: stable_hash(&key), key, object, shape: template.shape.clone() }
    }

    fn arrive(&mut self, pod: usize) {
        self.arrived += 1;
        self.arrivals[pod].number = self.arrived;
        self.arrivals[pod].stage = Stage::Held;
        if self.holds_arrivals {
            return;
        }
        // An external policy keeps gangs together itself, or not at all.
        if self.dialogue.is_some() {
            self.offer(Members::from_iter([pod]));
        } else if self.is_held(pod) {
            self.offer(self.members_in(pod, Stage::Held));
        }
    }

    fn leave(&mut self, pod: usize, next: Stage, reason: EndReason) {
        let arrival = &mut self.arrivals[pod];
        arrival.stage = next;
        let slot = arrival.slot.take().expect("a pod that leaves has a node");
        self.snapshot.remove_pod(&arrival.key);
        self.room.add(slot, &self.needs[arrival.template].resources, 1);
        if let Some(dialogue) = &mut self.dialogue {
            dialogue.pod_ended(self.now, &arrival.key, reason, &self.snapshot);
        }
        if let Some(queue) = &mut self.job_queue {
            queue.pod_left(pod);
        }
        self.note_room(slot);
    }

    /// Starts a pod that the snapshot counts on this node.
    fn start(&mut self, pod: usize, slot: Slot) {
        let arrival = &mut self.arrivals[pod];
        arrival.stage = Stage::Starting;
        arrival.slot = Some(slot);
        self.room.add(slot, &self.needs[arrival.template].resources, -1);
        let checkpoints = self.trace.checkpoints.unwrap_or_default();
        let time_for = |work: Duration| checkpoints.time_for(work.saturating_sub(arrival.saved), arrival.has_run);
        let lasts = self.trace.pods[pod].lasts.map(time_for);
        let FixedDelays { bind, start, stop } = self.delays;
        self.plan(bind, pod, Happening::Bound(slot));
        self.plan(bind + start, pod, Happening::Started);
        if let Some(lasts) = lasts {
            self.plan(bind + start + lasts + stop, pod, Happening::Ended);
        }
    }
}
