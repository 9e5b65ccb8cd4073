//! The machines of a run: those of the plan, and those that the cloud has added since.

use std::sync::Arc;

use clustersim_protocol::wire::{MachineId, NodeId};

use crate::engine::plan::{Machine, NodePlan, Plan};

/// It only grows, so the ids of returned machines stay valid.
#[derive(Clone)]
pub struct MachineTable {
    plan: Arc<Plan>,
    added: Vec<(Machine, NodePlan)>,
}

impl MachineTable {
    pub fn new(plan: Arc<Plan>) -> MachineTable {
        MachineTable { plan, added: Vec::new() }
    }

    pub fn added(&self) -> &[(Machine, NodePlan)] {
        &self.added
    }

    /// In the order of their ids.
    pub fn nodes(&self) -> impl Iterator<Item = &NodePlan> {
        self.plan.nodes.iter().chain(self.added.iter().map(|(_, node)| node))
    }

    pub fn node_count(&self) -> usize {
        self.plan.nodes.len() + self.added.len()
    }

    pub fn node(&self, id: NodeId) -> &NodePlan {
        let (index, planned) = (id.0 as usize, &self.plan.nodes);
        planned.get(index).unwrap_or_else(|| &self.added[index - planned.len()].1)
    }

    pub fn machine(&self, id: MachineId) -> &Machine {
        let (index, planned) = (id.0 as usize, &self.plan.machines);
        planned.get(index).unwrap_or_else(|| &self.added[index - planned.len()].0)
    }

    /// The id that the next machine gets.
    pub(super) fn next_machine(&self) -> MachineId {
        MachineId((self.plan.machines.len() + self.added.len()) as u32)
    }

    pub(super) fn add(&mut self, machine: Machine, node: NodePlan) -> NodeId {
        self.added.push((machine, node));
        NodeId(self.node_count() as u32 - 1)
    }
}
