//! Messages between the supervisor and its child processes. They are sent over the standard input
//! and output of the children.

use clustersim_base::{Cause, Incarnation, Time};
use clustersim_protocol::wire::container::{ContainerEvent, ContainerOp};
use clustersim_protocol::wire::{Address, EndpointChange, MachineId};
use clustersim_simulator::engine::record::Entry;
use clustersim_simulator::models::distribution::Distribution;
use serde::{Deserialize, Serialize};

/// Everything that a process needs to run its actor. It is the first frame that the process reads,
/// and the first entry of its journal contains it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Setup {
    /// The resolved scenario, from which every process creates the same plan.
    pub scenario: String,
    pub actor: Address,
    /// How often the actor has been started, including this time.
    pub incarnation: Incarnation,
    pub machine_boot: Incarnation,
    /// The run's block of addresses.
    pub block: u8,
    /// A secret of the run. A process ignores connections that don't present it.
    pub token: u128,
    /// The folder for the actor's log and journals.
    pub folder: String,
    pub supervisor: u32,
    /// Path of the network namespace in which the actor runs. `None` if it uses loopback.
    pub namespace: Option<String>,
}

/// The links between machines that are cut or slow.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct FaultyLinks {
    pub cuts: Vec<Cut>,
    pub slow: Vec<SlowLink>,
}

/// A cut link: nothing passes from the machine `from` to the machine `to`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Cut {
    pub from: MachineId,
    pub to: MachineId,
    pub by: By,
}

/// How a link between actors is cut, and what happens to data that is sent during the cut.
/// Connections between clients and pods don't use the run's network, so the kernel can't cut them.
/// The transport does it instead, as with [`By::Loss`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum By {
    Kernel,
    /// The transport drops the data and delivers it when TCP would send it again.
    Loss,
    /// The transport keeps the data, because one of the machines is frozen.
    Standstill,
}

/// Messages from a machine in `from` to a machine in `to` are delayed by `latency`. With the
/// probability `loss`, a message is lost and sent again.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SlowLink {
    pub from: Vec<MachineId>,
    pub to: Vec<MachineId>,
    pub latency: Distribution,
    pub loss: f64,
    /// Whether the kernel delays messages between actors. If not, the transport does.
    pub by_kernel: bool,
}

/// The faults of a machine's disk.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct DiskTrouble {
    /// Additional durations of each sync. They are added up.
    pub extra: Vec<Distribution>,
    /// If true, no sync ends.
    pub stalled: bool,
}

/// A message from the supervisor to a process.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum ToChild {
    /// Starts the run. `anchor` is the value of CLOCK_MONOTONIC at the plan's start, in
    /// nanoseconds. The actor starts at `begins`, or at once if that time has passed.
    Go { anchor: u64, begins: Time },
    /// All links that are cut or slow from now on.
    Links(FaultyLinks),
    /// The current faults of the disk of the process's machine.
    Disk(DiskTrouble),
    /// An event from the container runtime.
    Container(Cause, Box<ContainerEvent>),
    /// The endpoints of a service have changed. Only clients of services receive this.
    Endpoints(Cause, EndpointChange),
    /// The run is over. The process sends its last messages and exits.
    End,
}

/// A message from a process to the supervisor.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum FromChild {
    /// The process has created its plan and waits for [`ToChild::Go`].
    Ready,
    Facts(Vec<Entry>),
    Container(Cause, ContainerOp),
    Endpoints(Cause, EndpointChange),
    /// The process has sent everything and exits.
    Ended(Lag, Effort),
}

/// The messages that a process has handled, and its CPU time for them.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Effort {
    pub messages: u64,
    pub cpu_nanos: u64,
}

/// How late the main loop of a process was woken when it waited for a point in time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Lag {
    pub wakes: u64,
    /// Number of wake-ups that were more than 20 ms late.
    pub late: u64,
    pub worst_nanos: u64,
    pub ended: Time,
}

impl Lag {
    /// A wake-up is counted as late if its delay exceeds this value: a fifth of etcd's heartbeat
    /// interval of 100 ms.
    pub const LATE_NANOS: u64 = 20_000_000;

    /// Adds the figures of another start of the same actor, or of another run.
    pub fn add(&mut self, other: &Lag) {
        self.wakes += other.wakes;
        self.late += other.late;
        self.worst_nanos = self.worst_nanos.max(other.worst_nanos);
    }

    pub fn note(&mut self, nanos: u64) {
        self.wakes += 1;
        self.late += u64::from(nanos > Lag::LATE_NANOS);
        self.worst_nanos = self.worst_nanos.max(nanos);
    }
}
