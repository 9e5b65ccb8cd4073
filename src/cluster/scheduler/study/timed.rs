//! The scheduler alone, with time: pods arrive, wait for room, run and leave. All plugins of the
//! scheduler profile decide. Fixed delays stand for the control plane and the kubelets.
//!
//! A pod that fits nowhere is tried again when a node gets room for it: the highest priority first,
//! and then the longest wait. That is enough because the pods of a trace have no constraints about
//! each other, and never preempt. There is no back-off and no limit on the rate of bindings. With
//! an external policy, that program decides instead, after all happenings of an instant.

use std::sync::Arc;

use clustersim_base::queue::Queue;
use clustersim_base::{Duration, Map, Name, Stream, Time, stable_hash};
use clustersim_objects::{Key, Object};

use super::backlog::Backlog;
use crate::external::{Dialogue, EndReason, Order, Peer, Workbench};
use crate::trace::TracePods;
use crate::{Config, Decision, PodInfo, Profiles, Sampling, Slot, Snapshot, decide};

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
    /// The pod is gone before its work is done.
    Removed,
}

/// A pod that has arrived.
struct Arrival {
    key: Key,
    slot: Option<Slot>,
    /// Each interruption raises this, which cancels the happenings that were planned before.
    attempt: u32,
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
    /// The templates of the trace after admission, and their properties.
    templates: &'p [Arc<Object>],
    infos: Vec<PodInfo>,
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
    backlog: Backlog,
    dialogue: Option<Dialogue>,
}

impl<'p> Timed<'p> {
    /// Each node gets its position in `nodes` as its slot.
    pub fn new(
        nodes: &[Arc<Object>],
        trace: &'p TracePods,
        templates: &'p [Arc<Object>],
        config: &Config,
        delays: FixedDelays,
        ties: Stream,
    ) -> Timed<'p> {
        let mut snapshot = Snapshot::from_objects(nodes, &[], &[]);
        Timed {
            trace,
            templates,
            infos: templates.iter().map(|template| snapshot.pod_info(template)).collect(),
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
            backlog: Backlog::new(&config.profiles),
        }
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

    /// When the external policy gets its next turn.
    pub fn next_turn(&self) -> Time {
        match &self.dialogue {
            None => Time::NEVER,
            Some(dialogue) if dialogue.is_due(self.now) => self.now,
            Some(dialogue) => dialogue.deadline(),
        }
    }

    /// Simulates the happening at `now`, which is [`Timed::next_happening`]. Returns it with its
    /// pod, unless it was cancelled.
    pub fn happen(&mut self, now: Time) -> Option<(usize, Happening)> {
        self.now = now;
        let (pod, happening) = if self.next_arrival() == now {
            let key = Key::pod("default", &self.trace.pods[self.arrivals.len()].name);
            self.arrivals.push(Arrival { key, slot: None, attempt: 0 });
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
            Happening::Ended => self.leave(pod, EndReason::Succeeded),
            Happening::Removed => {
                self.leave(pod, EndReason::Deleted);
                if self.trace.resubmits {
                    self.plan(Duration::ZERO, pod, Happening::Arrived);
                }
            }
            // A user's filter may want another pod on the node.
            Happening::Bound(slot) if self.has_extensions => self.retry(slot),
            Happening::Unschedulable(_) | Happening::Bound(_) | Happening::Started | Happening::Preempted(..) => {}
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
                    self.arrivals[victim].attempt += 1;
                    self.plan(Duration::ZERO, victim, Happening::Preempted(preemptor, slot));
                    self.plan(self.delays.stop, victim, Happening::Removed);
                }
            }
        }
        Ok(())
    }

    /// Replaces a node. If it is not Ready, it loses its pods, whose numbers are returned.
    pub fn set_node(&mut self, now: Time, slot: Slot, node: &Arc<Object>) -> Vec<usize> {
        self.now = now;
        self.snapshot.set(node);
        let node = self.snapshot.nodes().info(slot);
        if let Some(dialogue) = &mut self.dialogue {
            dialogue.node_changed(&node.name, &self.snapshot);
        }
        if node.node().is_ready() {
            self.retry(slot);
            return Vec::new();
        }
        let mut lost = Vec::new();
        for info in node.pods.clone() {
            let pod = self.number_of(&info.key);
            self.arrivals[pod].attempt += 1;
            self.plan(Duration::ZERO, pod, Happening::Removed);
            lost.push(pod);
        }
        lost
    }

    /// The scheduler's message if a waiting pod fits on no node.
    pub fn obstacle(&mut self, pod: usize) -> Option<Name> {
        if self.arrivals[pod].slot.is_some() { None } else { self.choose(&self.info(pod)).err() }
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
        let template = &self.infos[row.template as usize];
        let needs_object = row.hints.is_some() && (self.has_extensions || self.dialogue.is_some());
        let object = if needs_object { Arc::new(row.object(self.templates)) } else { template.object.clone() };
        let key = self.arrivals[pod].key.clone();
        PodInfo { hash: stable_hash(&key), key, object, shape: template.shape.clone() }
    }

    fn arrive(&mut self, pod: usize) {
        let info = self.info(pod);
        if let Some(dialogue) = &mut self.dialogue
            && self.profiles.profile_for(info.spec()).is_some()
        {
            return dialogue.pod_pending(self.now, &info, &self.snapshot);
        }
        let template = self.trace.pods[pod].template as usize;
        // A user's filter may tell the pods of one template apart.
        let line = if self.has_extensions { pod } else { template };
        let Some(why) = self.backlog.obstacle(line).cloned().or_else(|| self.schedule(pod, info).err()) else { return };
        self.backlog.push(line, pod, &self.infos[template].shape, &why);
        self.plan(Duration::ZERO, pod, Happening::Unschedulable(why));
    }

    fn leave(&mut self, pod: usize, reason: EndReason) {
        let Arrival { key, slot, .. } = &mut self.arrivals[pod];
        let slot = slot.take().expect("a pod that leaves has a node");
        self.snapshot.remove_pod(key);
        if let Some(dialogue) = &mut self.dialogue {
            dialogue.pod_ended(self.now, key, reason, &self.snapshot);
        }
        self.retry(slot);
    }

    /// Tries the waiting pods for which this node has room.
    fn retry(&mut self, slot: Slot) {
        let mut after = None;
        while let Some((rank, pod)) = self.backlog.next_fitting(after, self.snapshot.nodes().info(slot)) {
            after = Some(rank);
            if self.schedule(pod, self.info(pod)).is_ok() {
                self.backlog.remove(rank);
            }
        }
    }

    /// Runs one scheduling cycle. The error is the scheduler's message.
    fn choose(&mut self, info: &PodInfo) -> Result<Slot, Name> {
        let profile =
            self.profiles.profile_for(info.spec()).ok_or_else(|| Name::new("no scheduler profile has its name"))?;
        self.sampling.percentage = profile.percentage_of_nodes_to_score().unwrap_or(self.percentage);
        match decide(profile, info, &self.snapshot, &mut self.sampling, &mut self.ties) {
            Decision::Node(slot) => Ok(slot),
            Decision::Unschedulable(failure) => Err(failure.message.detailed),
        }
    }

    fn schedule(&mut self, pod: usize, info: PodInfo) -> Result<(), Name> {
        let slot = self.choose(&info)?;
        let node = self.snapshot.nodes().info(slot).name.clone();
        self.snapshot.place(info, &node);
        self.start(pod, slot);
        Ok(())
    }

    fn start(&mut self, pod: usize, slot: Slot) {
        self.arrivals[pod].slot = Some(slot);
        let FixedDelays { bind, start, stop } = self.delays;
        self.plan(bind, pod, Happening::Bound(slot));
        self.plan(bind + start, pod, Happening::Started);
        if let Some(lasts) = self.trace.pods[pod].lasts {
            self.plan(bind + start + lasts + stop, pod, Happening::Ended);
        }
    }
}
