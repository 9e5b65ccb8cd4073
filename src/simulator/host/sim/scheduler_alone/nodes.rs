//! The nodes, which lose their power and return. The scheduler knows of both at once.

use std::cmp::Reverse;
use std::sync::Arc;

use clustersim_base::{Cause, Map, Name, Order, Revision, Time};
use clustersim_objects::node::taints::UNREACHABLE;
use clustersim_objects::{Condition, ConditionStatus, Object, Stored, Taint, TaintEffect};
use clustersim_protocol::wire::MachineId;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_scheduler::Slot;

use super::Alone;
use crate::engine::Actors;
use crate::engine::plan::{Fault, FaultPlan, Plan};

pub struct Nodes {
    /// The nodes while they are Ready, by slot.
    pub objects: Vec<Arc<Object>>,
    slots: Map<MachineId, Slot>,
    /// The number of faults that keep each node off.
    outages: Vec<u32>,
    /// The beginning and the end of each fault, with its number. The next one is the last.
    agenda: Vec<(Time, usize)>,
    /// The faults that last, with their resolved targets.
    injected: Map<usize, FaultPlan>,
}

impl Nodes {
    pub fn new(plan: &Plan) -> Nodes {
        let mut agenda = Vec::new();
        for (number, fault) in plan.faults.iter().enumerate().filter(|(_, fault)| !fault.is_cancelled()) {
            agenda.extend([fault.at].into_iter().chain(fault.until).map(|at| (at, number)));
        }
        agenda.order_by_key(|entry| Reverse(*entry));
        let ready = |shape| Arc::new(clustersim_kubelet::ready_node(shape, plan.release(), plan.start).into());
        Nodes {
            objects: plan.nodes.iter().map(|node| ready(&node.shape)).collect(),
            slots: plan.nodes.iter().zip(0..).map(|(node, number)| (node.machine, Slot(number))).collect(),
            outages: vec![0; plan.nodes.len()],
            agenda,
            injected: Map::default(),
        }
    }

    pub fn next_fault(&self) -> Time {
        self.agenda.last().map_or(Time::NEVER, |(at, _)| *at)
    }

    fn hit_by(&self, fault: &FaultPlan) -> Vec<Slot> {
        let Fault::PowerLoss(loss) = &fault.fault else { unreachable!("the scheduler alone has only power losses") };
        loss.on.iter().filter_map(|machine| self.slots.get(machine).copied()).collect()
    }

    /// A node as the node lifecycle controller leaves it.
    fn unreachable(&self, slot: Slot, now: Time) -> Arc<Object> {
        let mut node = self.objects[slot.index()].as_node().expect("it is a node").clone();
        let unknown =
            Condition { status: ConditionStatus::Unknown, ..Condition::new("Ready", false, "NodeStatusUnknown", now) };
        node.status.conditions = vec![unknown].into();
        let effect = TaintEffect::NoSchedule;
        node.spec.taints.push(Taint { key: UNREACHABLE.into(), value: Name::default(), effect, time_added: None });
        Arc::new(node.into())
    }
}

impl Alone<'_> {
    pub(super) fn register_nodes(&mut self) {
        for node in self.nodes.objects.clone() {
            self.store_node(self.run.plan.start, node, Cause::NONE);
        }
    }

    /// Begins or ends the next fault.
    pub(super) fn change_power(&mut self, now: Time) {
        let Some((_, number)) = self.nodes.agenda.pop() else { return };
        match self.nodes.injected.remove(&number) {
            None => self.begin_fault(now, number),
            Some(fault) => self.end_fault(now, number, &fault),
        }
    }

    fn begin_fault(&mut self, now: Time, number: usize) {
        let fault = self.run.engine.actors.resolve(&self.run.plan.faults[number]);
        let what = What::FaultInjected { fault: number as u32, description: fault.description.clone() };
        let cause = self.record(now, Cause::NONE, Subject::Place(fault.description.clone()), what);
        self.run.engine.recorder.fault_began(number, &fault, cause);
        for slot in self.nodes.hit_by(&fault) {
            self.nodes.outages[slot.index()] += 1;
            if self.nodes.outages[slot.index()] == 1 {
                self.set_node(now, slot, self.nodes.unreachable(slot, now), cause);
            }
        }
        self.nodes.injected.insert(number, fault);
    }

    fn end_fault(&mut self, now: Time, number: usize, fault: &FaultPlan) {
        let what = What::FaultEnded { fault: number as u32, description: fault.description.clone() };
        let began = self.run.engine.recorder.fault_cause(number);
        let cause = self.record(now, began, Subject::Place(fault.description.clone()), what);
        for slot in self.nodes.hit_by(fault) {
            self.nodes.outages[slot.index()] -= 1;
            if self.nodes.outages[slot.index()] == 0 {
                self.set_node(now, slot, self.nodes.objects[slot.index()].clone(), cause);
            }
        }
    }

    fn set_node(&mut self, now: Time, slot: Slot, node: Arc<Object>, cause: Cause) {
        let cause = self.store_node(now, node.clone(), cause);
        if let Some(queues) = &mut self.queues {
            queues.set_node(slot, &node);
        }
        for pod in self.timed.set_node(now, slot, &node) {
            self.pods[pod].cause = cause;
        }
    }

    /// Shows a new version to the observer. Returns the cause of what follows from it.
    fn store_node(&mut self, now: Time, node: Arc<Object>, cause: Cause) -> Cause {
        let engine = &mut self.run.engine;
        let stored = Stored::new(Revision(engine.actors.observer.revision().0 + 1), cause, node);
        engine.actors.expectations.advance(now, &engine.actors.observer, &engine.recorder);
        engine.actors.observer.stored(now, &stored, &mut engine.recorder, &mut self.out);
        engine.actors.expectations.changed(now, &engine.actors.observer, &engine.recorder);
        Cause::revision(stored.revision)
    }
}
