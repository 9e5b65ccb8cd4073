//! Machines: power, a disk and cores, and the faults that hit them.

use clustersim_base::random::Seed;
use clustersim_base::{Cause, Incarnation, Time};
use clustersim_protocol::wire::{Address, NodeId};

use super::holds::{Hold, Holds};
use super::shutdown::Shutdown;
use crate::engine::plan;
use crate::models::cores::{Cores, WorkTimes};
use crate::models::disk::Disk;
use crate::models::server::Servers;

#[derive(Clone)]
pub struct SimMachine {
    pub powered: bool,
    /// Whether the machine was shut down in order: files were synced, and the kernel closed
    /// connections.
    pub shut_down: bool,
    /// A shutdown that waits for the kubelet.
    pub shutdown: Option<Shutdown>,
    /// When the machine was frozen. `None` if it is not frozen.
    pub frozen: Option<Time>,
    /// The number of times that the machine has been booted.
    pub boot: Incarnation,
    /// Boxed, because it is large, and most machines never use it.
    pub disk: Box<Disk>,
    pub cores: Cores,
    /// The usual bandwidth of the network interface, in bytes per second.
    pub bandwidth: u64,
    /// The numbers and causes of syncs that wait for a stalled disk, in order.
    pub waiting: Vec<(u64, Cause)>,
    pub slowed: Vec<Slowdown>,
    /// The faults that pause the daemon of the machine's container runtime.
    pub runtime_pauses: Vec<(u32, Cause)>,
    pub name: clustersim_base::Name,
    pub zone: clustersim_base::Name,
    /// The kubelet, if the machine is a worker node.
    pub kubelet: Option<Address>,
    /// The faults that affect the machine itself.
    pub holds: Holds,
    /// When the machine lost its connection to all API servers. It has received no changes since
    /// then. `None` if it reaches an API server.
    pub lost_api_at: Option<Time>,
    /// When the container runtime will be woken. [`Time::NEVER`] if no wake-up is queued.
    pub runtime_armed: Time,
    /// The requests to pods whose capacity is limited.
    pub servers: Servers,
    /// When these will be woken. [`Time::NEVER`] if no wake-up is queued.
    pub servers_armed: Time,
}

impl SimMachine {
    /// Whether the machine has power and is not frozen.
    pub fn runs(&self) -> bool {
        self.powered && self.frozen.is_none()
    }

    /// Makes this the machine of a worker node.
    pub(in crate::host::sim) fn host_node(&mut self, id: NodeId, node: &plan::NodePlan) {
        self.kubelet = Some(Address::Kubelet(id));
        if node.joins_later {
            (self.powered, self.boot) = (false, Incarnation(0));
            self.holds.begin(NOT_PROVISIONED, Hold::Down, Cause::NONE);
        }
    }

    pub(in crate::host::sim) fn new(machine: &plan::Machine, start: Time, seed: Seed) -> SimMachine {
        let disk = Disk::new(machine.fsync.clone(), seed.stream(&format!("disk {}", machine.name)))
            .with_stalls(machine.disk_stalls(start, seed));
        SimMachine {
            powered: true,
            shut_down: false,
            shutdown: None,
            frozen: None,
            boot: Incarnation(1),
            disk: Box::new(disk),
            cores: Cores::new(machine.cores, WorkTimes::with_disk(machine.fsync.mean())),
            bandwidth: machine.bandwidth,
            waiting: Vec::new(),
            slowed: Vec::new(),
            runtime_pauses: Vec::new(),
            name: machine.name.clone(),
            zone: machine.zone.clone(),
            kubelet: None,
            holds: Holds::default(),
            lost_api_at: None,
            runtime_armed: Time::NEVER,
            servers: Servers::new(machine.cores),
            servers_armed: Time::NEVER,
        }
    }

    /// The speed of the cores in thousandths: the lowest value of the active faults.
    pub fn speed_milli(&self) -> u64 {
        self.slowed.iter().map(|slowdown| slowdown.cpu_milli).min().unwrap_or(1000)
    }

    /// The fault that slows the cores down most, if it takes a twentieth of their speed or more. A
    /// smaller loss is a negligible share of any delay.
    pub fn slowed_by(&self) -> Cause {
        let of_cores = self.slowed.iter().filter(|slowdown| slowdown.cpu_milli <= 950);
        of_cores.min_by_key(|slowdown| slowdown.cpu_milli).map_or(Cause::NONE, |slowdown| slowdown.cause)
    }
}

/// An active fault that slows a machine down.
#[derive(Clone)]
pub struct Slowdown {
    /// The fault's number in the plan.
    pub fault: u32,
    pub cause: Cause,
    /// The remaining speed of the cores, in thousandths.
    pub cpu_milli: u64,
    /// The remaining bandwidth of the network interface, in thousandths.
    pub network_milli: u64,
}

/// Stands for the number of a fault while the machine of a node does not exist yet, or any more.
pub const NOT_PROVISIONED: u32 = u32::MAX;

/// All machines of a plan.
pub fn all(plan: &plan::Plan, seed: Seed) -> Vec<SimMachine> {
    let mut machines: Vec<SimMachine> =
        plan.machines.iter().map(|machine| SimMachine::new(machine, plan.start, seed)).collect();
    for (number, node) in plan.nodes.iter().enumerate() {
        machines[node.machine.0 as usize].host_node(NodeId(number as u32), node);
    }
    machines
}
