//! Nodes whose containers leave the system too little memory or CPU.
//!
//! Such a node suffers two faults at once: its kubelet is paused, and its machine is slow. That
//! lasts for a drawn time, or until the containers use less. Then the kernel kills a container for
//! lack of memory. Nothing is killed for lack of CPU: the kubelet only gets a [`RESPITE`].
//!
//! Starvation is no fault of the plan, so it wakes the heartbeats of its node without a warning.

use clustersim_base::random::Seed;
use clustersim_base::words::span;
use clustersim_base::{Cause, Duration, Map, Name, Time};
use clustersim_protocol::wire::{Lack, MachineId, What};

use crate::engine::Queue;
use crate::engine::plan::{Fault, Pause, Processes, SlowMachine};
use crate::engine::record::LargestPod;
use crate::engine::run::event::HostEvent;
use crate::host::faults::{Change, effect};
use crate::host::sim::SimHost;
use crate::host::sim::requests::counted::Disturbed;
use crate::models::container_engine::starvation::Culprit;

/// Stands for the number of a fault while a node is starved.
pub const STARVED: u32 = u32::MAX - 1;

/// How often a node is looked at that is starved, or whose CPU may run short.
const PERIOD: Duration = Duration::from_secs(5);
/// The time between two starvations for lack of CPU. It lets the kubelet catch up (our choice).
const RESPITE: Duration = Duration::from_secs(30);

#[derive(Clone, Default)]
pub(in crate::host::sim) struct Starvations {
    nodes: Map<MachineId, Node>,
    has_happened: bool,
    pub largest_pods: Vec<LargestPod>,
}

#[derive(Clone, Default)]
struct Node {
    /// What it lacks, and until when at most.
    starved: Option<(Lack, Time)>,
    /// The fact that records its latest starvation.
    cause: Cause,
    /// When its latest starvation for lack of CPU has ended.
    relieved_at: Option<Time>,
    /// When it is looked at next.
    check_at: Option<Time>,
}

impl SimHost {
    /// Queues a look at a node whose containers have changed, if it may starve.
    pub(in crate::host::sim) fn watch_starvation(&mut self, now: Time, id: MachineId, queue: &mut Queue) {
        let Some(runtime) = self.runtimes.get(&id) else { return };
        let is_starved = || self.starvations.nodes.get(&id).is_some_and(|node| node.starved.is_some());
        if runtime.lacks_memory(now).is_some() && !is_starved() {
            self.check_starvation_at(now, id, queue);
        } else if runtime.can_lack_cpu() {
            self.check_starvation_at(now + PERIOD, id, queue);
        }
    }

    /// The fact that records the starvation of a machine, while it lasts.
    pub(in crate::host::sim) fn starved_by(&self, id: MachineId) -> Option<Cause> {
        self.machines[id.0 as usize].slowed.iter().find(|it| it.fault == STARVED).map(|it| it.cause)
    }

    fn check_starvation_at(&mut self, at: Time, id: MachineId, queue: &mut Queue) {
        let node = self.starvations.nodes.entry(id).or_default();
        if node.check_at.is_none_or(|planned| at < planned) {
            node.check_at = Some(at);
            SimHost::push_host(queue, at, HostEvent::Starvation(id), Cause::NONE);
        }
    }

    fn culprit(&mut self, now: Time, id: MachineId, lack: Lack) -> Option<Culprit> {
        match lack {
            Lack::Memory => self.runtimes[&id].lacks_memory(now),
            Lack::Cpu => {
                let pods: Vec<_> = self.runtimes[&id].addresses().collect();
                let requests: Map<_, _> = pods.into_iter().map(|pod| (pod, self.requests_milli(pod, now))).collect();
                self.runtimes[&id].lacks_cpu(now, &self.workloads, &|pod| requests.get(&pod).copied().unwrap_or(0))
            }
        }
    }

    /// Decides whether a node begins or ceases to starve now.
    pub(in crate::host::sim) fn change_of_starvation(&mut self, now: Time, id: MachineId) -> Option<(What, Cause)> {
        let is_frozen = self.machine(id).frozen.is_some();
        let node = self.starvations.nodes.get(&id).filter(|node| node.check_at == Some(now) && !is_frozen)?;
        let (cause, rests) = (node.cause, node.relieved_at.is_some_and(|at| now < at + RESPITE));
        if let Some((lack, until)) = node.starved {
            if now < until && self.culprit(now, id, lack).is_some() {
                return None;
            }
            let node = self.starvations.nodes.get_mut(&id)?;
            (node.starved, node.relieved_at) = (None, (lack == Lack::Cpu).then_some(now));
            return Some((What::Relieved, cause));
        }
        let mut possible = [Lack::Memory, Lack::Cpu].into_iter().filter(|lack| *lack == Lack::Memory || !rests);
        let (lack, Culprit { pod, cause }) = possible.find_map(|lack| Some((lack, self.culprit(now, id, lack)?)))?;
        let mut stream = Seed(self.plan.seed).stream(&format!("starvation of machine {} at {now}", id.0));
        let until = now + self.plan.starvation.as_ref()?.lasts.sample(&mut stream);
        self.starvations.nodes.get_mut(&id)?.starved = Some((lack, until));
        self.starvations.has_happened = true;
        if lack == Lack::Memory
            && let Some((largest, bytes)) = self.runtimes[&id].largest_container(now)
        {
            self.starvations.largest_pods.push(LargestPod { at: now, beside: pod.clone(), pod: largest, bytes });
        }
        Some((What::Starved { lack, by: pod }, cause))
    }

    /// Carries out that decision, if `recorded` reports one, and plans the next look.
    pub(in crate::host::sim) fn follow_starvation(
        &mut self,
        now: Time,
        id: MachineId,
        recorded: Cause,
        queue: &mut Queue,
    ) {
        let Some(node) = self.starvations.nodes.get_mut(&id).filter(|node| node.check_at == Some(now)) else { return };
        (node.check_at, node.cause) = (None, recorded.or(node.cause));
        let starved = node.starved;
        if !recorded.is_none() {
            self.stop_counting(now, Disturbed::Everything, queue);
            let cpu_milli = self.plan.starvation.as_ref().map_or(1000, |it| it.speed_milli);
            let kubelet = Processes::Named(self.machine(id).kubelet.into_iter().collect());
            let faults: [Fault; 2] =
                [SlowMachine { on: vec![id], cpu_milli, network_milli: 1000 }.into(), Pause { on: kubelet }.into()];
            for fault in &faults {
                let change = Change { now, fault: STARVED, cause: recorded, queue };
                if starved.is_some() { effect(fault).begin(self, change) } else { effect(fault).end(self, change) }
            }
            if let Some(runtime) = self.runtimes.get_mut(&id).filter(|_| starved.is_none()) {
                runtime.relieve(now, recorded);
                self.arm_runtime(id, queue);
            }
        }
        match starved {
            Some((_, until)) if now < until => self.check_starvation_at(until.min(now + PERIOD), id, queue),
            _ if starved.is_some() || self.machine(id).frozen.is_some() => {
                self.check_starvation_at(now + PERIOD, id, queue)
            }
            _ if self.machine(id).powered => self.watch_starvation(now, id, queue),
            _ => {}
        }
    }

    /// What the run has assumed about starved nodes, if it had any.
    pub(in crate::host::sim) fn assumption_of_starvation(&self) -> Option<Name> {
        let settings = self.plan.starvation.as_ref().filter(|_| self.starvations.has_happened)?;
        let mean = span(Duration::from_secs(settings.lasts.mean().as_secs()));
        let speed = settings.speed_milli as f64 / 10.0;
        let text = format!(
            "a node is assumed to starve for {mean} on average, while its kubelet stalls and its pods have \
             {speed}% of their speed (cluster.starvation)"
        );
        Some(text.into())
    }
}
