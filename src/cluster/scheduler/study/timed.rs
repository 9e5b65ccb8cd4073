//! The scheduler alone, with time: pods arrive, wait for room, run and leave. All plugins of the
//! scheduler profile decide. Fixed delays stand for the control plane and the kubelets.
//!
//! A pod that fits nowhere is tried again when a pod leaves a node that then has room for it, the
//! longest waiting pod first. That is enough because the pods of a trace have equal priorities and
//! no constraints about each other. There is no back-off and no limit on the rate of bindings.

use std::collections::VecDeque;
use std::sync::Arc;

use clustersim_base::queue::Queue;
use clustersim_base::{Duration, Map, Name, SortedMap, Stream, Time};
use clustersim_objects::{Object, PodSpec, Shared};

use crate::{Config, Decision, PodInfo, ProfileConfig, Profiles, Sampling, Slot, Snapshot, decide};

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

/// A pod of the trace.
pub struct TimedPod {
    pub object: Arc<Object>,
    pub arrives: Time,
    /// `None`: until the end of the run.
    pub lasts: Option<Duration>,
}

/// What happens to a pod.
#[derive(Default)]
pub enum Happening {
    #[default]
    Arrived,
    /// No node has room. Holds the scheduler's message.
    Unschedulable(Name),
    Bound(Name),
    Started,
    Ended(Slot),
}

/// A study in progress.
pub struct Timed<'p> {
    pods: &'p [TimedPod],
    delays: FixedDelays,
    snapshot: Snapshot,
    profiles: Profiles,
    percentage: u32,
    sampling: Sampling,
    ties: Stream,
    queue: Queue<(usize, Happening)>,
    /// Waiting pods with equal specs, in the order of their arrival, and why the first did not fit.
    waiting: Map<Shared<PodSpec>, (VecDeque<usize>, Name)>,
    /// The first pod of each of these lines.
    first: SortedMap<usize, PodInfo>,
}

impl<'p> Timed<'p> {
    /// `pods` are in the order of their arrival.
    pub fn new(
        nodes: &[Arc<Object>],
        pods: &'p [TimedPod],
        config: &Config,
        delays: FixedDelays,
        ties: Stream,
    ) -> Timed<'p> {
        let configs: Vec<ProfileConfig> =
            config.profiles.iter().map(|profile| ProfileConfig { preemption: None, ..profile.clone() }).collect();
        let mut queue = Queue::new();
        pods.iter().enumerate().for_each(|(number, pod)| queue.push(pod.arrives, (number, Happening::Arrived)));
        Timed {
            pods,
            delays,
            snapshot: Snapshot::from_objects(nodes, &[], &[]),
            profiles: Profiles::new(&configs).with_policy(config.policy.as_deref()),
            percentage: config.percentage_of_nodes_to_score,
            sampling: Sampling { percentage: 0, next: 0 },
            ties,
            queue,
            waiting: Map::default(),
            first: SortedMap::new(),
        }
    }

    /// Simulates the next happening, unless it is after `until`. Returns it with its time and pod.
    pub fn next_until(&mut self, until: Time) -> Option<(Time, usize, Happening)> {
        self.queue.next_time().filter(|next| *next <= until)?;
        let (now, (pod, happening)) = self.queue.pop()?;
        match happening {
            Happening::Arrived => self.arrive(now, pod),
            Happening::Ended(slot) => self.leave(now, pod, slot),
            Happening::Unschedulable(_) | Happening::Bound(_) | Happening::Started => {}
        }
        Some((now, pod, happening))
    }

    fn arrive(&mut self, now: Time, pod: usize) {
        let info = self.snapshot.pod_info(&self.pods[pod].object);
        let spec = info.pod().spec.clone();
        if !self.waiting.contains_key(&spec) {
            let Err(why) = self.schedule(now, pod, &info) else { return };
            self.waiting.insert(spec.clone(), (VecDeque::new(), why));
            self.first.insert(pod, info);
        }
        let (line, why) = self.waiting.get_mut(&spec).expect("the line exists");
        line.push_back(pod);
        self.queue.push(now, (pod, Happening::Unschedulable(why.clone())));
    }

    fn leave(&mut self, now: Time, pod: usize, slot: Slot) {
        self.snapshot.remove_pod(&self.pods[pod].object.key());
        let mut from = 0;
        while let Some((&pod, info)) = self.first.range(from..).find(|(_, info)| self.may_fit(info, slot)) {
            let info = info.clone();
            from = pod + 1;
            if self.schedule(now, pod, &info).is_err() {
                continue;
            }
            self.first.remove(&pod);
            let (line, _) = self.waiting.get_mut(&info.pod().spec).expect("a first pod has a line");
            line.pop_front();
            match line.front() {
                Some(&next) => drop(self.first.insert(next, self.snapshot.pod_info(&self.pods[next].object))),
                None => drop(self.waiting.remove(&info.pod().spec)),
            }
        }
    }

    /// A quick test that spares most scheduling cycles.
    fn may_fit(&self, info: &PodInfo, slot: Slot) -> bool {
        let (node, asked) = (self.snapshot.nodes().info(slot), &info.shape.requests);
        node.requested.cpu + asked.cpu <= node.allocatable.cpu
            && node.requested.memory + asked.memory <= node.allocatable.memory
    }

    /// Runs one scheduling cycle. The error is the scheduler's message.
    fn schedule(&mut self, now: Time, pod: usize, info: &PodInfo) -> Result<(), Name> {
        let profile =
            self.profiles.profile_for(info.spec()).ok_or_else(|| Name::new("no scheduler profile has its name"))?;
        self.sampling.percentage = profile.percentage_of_nodes_to_score().unwrap_or(self.percentage);
        let slot = match decide(profile, info, &self.snapshot, &mut self.sampling, &mut self.ties) {
            Decision::Node(slot) => slot,
            Decision::Unschedulable(failure) => return Err(failure.message),
        };
        let node = self.snapshot.nodes().info(slot).name.clone();
        self.snapshot.place(info.clone(), &node);
        let FixedDelays { bind, start, stop } = self.delays;
        self.queue.push(now + bind, (pod, Happening::Bound(node)));
        self.queue.push(now + bind + start, (pod, Happening::Started));
        if let Some(lasts) = self.pods[pod].lasts {
            self.queue.push(now + bind + start + lasts + stop, (pod, Happening::Ended(slot)));
        }
        Ok(())
    }
}
