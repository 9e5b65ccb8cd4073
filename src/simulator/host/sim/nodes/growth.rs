//! Equips the machine of a node, at the start or when the cloud adds it.

use std::sync::Arc;

use clustersim_base::Time;
use clustersim_base::random::Seed;
use clustersim_protocol::wire::usage::Resource;
use clustersim_protocol::wire::{Address, NodeId};

use super::machines::SimMachine;
use crate::engine::cloud::MachineTable;
use crate::engine::plan::{self, Images, NodePlan, Plan, Runtime};
use crate::host::sim::{SimHost, SimProcess};
use crate::models::container_engine::ContainerEngine;
use crate::models::image_store::ImageStore;
use crate::models::memory::UsageLimits;
use crate::models::network::Place;

/// The settings that all container runtimes share.
#[derive(Clone)]
pub struct RuntimeMaker {
    pub images: Arc<Images>,
    times: Arc<Runtime>,
    /// Resources that no container uses need no limits.
    used: Vec<Resource>,
}

impl RuntimeMaker {
    pub fn new(plan: &Plan) -> RuntimeMaker {
        let changes = plan.faults.iter().filter_map(|planned| match &planned.fault {
            plan::Fault::NewBehaviour(change) => Some(&*change.behaviour),
            _ => None,
        });
        let behaviours: Vec<_> = plan.behaviours.values().chain(changes).collect();
        // Outside clients may give any behaviour.
        let is_open = plan.timings.kubelet.for_clients.is_some();
        let uses = |resource: &Resource| is_open || behaviours.iter().any(|behaviour| behaviour.uses(*resource));
        let used = Resource::ALL.into_iter().filter(uses).collect();
        RuntimeMaker { images: Arc::new(plan.images.clone()), times: Arc::new(plan.runtime.clone()), used }
    }

    /// `block` is the number of the node's block of pod addresses.
    pub fn make(&self, plan: &Plan, node: &NodePlan, block: u32) -> ContainerEngine {
        let stream = Seed(plan.seed).stream(&format!("container engine {}", node.shape.name));
        let disk = node.shape.disk().filter(|_| plan.timings.kubelet.has_image_disk);
        let store = ImageStore::new(&self.images, node.shape.platform()).or_disk(disk);
        let runtime = ContainerEngine::new(node.machine, block, self.times.clone(), store, stream);
        let limits = |resource: Resource| {
            let (most, alarm) = plan.timings.kubelet.eviction.limits(&node.shape, resource);
            (resource, UsageLimits { most: (resource == Resource::Memory).then_some(most), alarm })
        };
        let limits: Vec<_> = self.used.iter().copied().map(limits).collect();
        let cores = node.shape.capacity.get("cpu").map_or(u64::MAX, |cpu| cpu.milli_value().unsigned_abs());
        let mut runtime = runtime.with_limits(&limits).with_cores(cores);
        if let Some(starvation) = &plan.starvation {
            let memory = node.shape.capacity.get("memory").zip(limits.iter().find(|(it, _)| *it == Resource::Memory));
            let memory =
                memory.and_then(|(all, (_, it))| starvation.memory_level(all.value().unsigned_abs(), it.most?));
            let allocatable = node.shape.allocatable.get("cpu").map_or(cores, |cpu| cpu.milli_value().unsigned_abs());
            runtime.starves_above(memory, starvation.cpu_level(cores, allocatable));
        }
        runtime
    }
}

pub fn place_of(machine: &plan::Machine) -> Place {
    Place { region: machine.region.clone(), zone: machine.zone.clone(), rack: machine.rack.clone() }
}

impl SimHost {
    /// Adds the newest machine of the table. It is off.
    pub(in crate::host::sim) fn add_machine(&mut self, now: Time, table: &MachineTable, id: NodeId) {
        let node = table.node(id);
        let planned = table.machine(node.machine);
        assert_eq!(node.machine.0 as usize, self.machines.len(), "machines are added in the order of their ids");
        let mut machine = SimMachine::new(planned, now, Seed(self.plan.seed));
        machine.host_node(id, node);
        self.way.add_node(node);
        self.machines.push(machine);
        self.processes.push(Address::Kubelet(id), SimProcess::on(node.machine));
        self.links.add_machine(&place_of(planned));
        self.connections.add_machine();
        self.registry.add_machine(planned.name.clone(), &planned.zone, planned.bandwidth);
        let block = self.take_block(node);
        self.runtimes.push(self.maker.make(&self.plan, node, block));
    }

    /// Gives a node the next block of pod addresses that no imported pod uses.
    pub(in crate::host::sim) fn take_block(&mut self, node: &NodePlan) -> u32 {
        let free = (self.blocks.len() as u32..1 << 16).find(|block| !self.imported_blocks.contains(block));
        // Without a free one, the last block is shared.
        let block = free.unwrap_or(u16::MAX.into());
        self.blocks.resize(block as usize + 1, node.machine);
        block
    }
}
