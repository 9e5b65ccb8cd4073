//! The faults of a plan: their targets and settings.
//!
//! [`every_fault`] lists all faults. The list generates [`Fault`], the fields of a fault in a
//! scenario file, and the code that handles each fault differently. Two folders have one file per
//! fault: `host/faults` implements its effect on a cluster, and `scenario/lower/faults` converts
//! the fields of a scenario file.

use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::{Duration, Name, Order, Time};
use clustersim_objects::{Key, Object};
use clustersim_protocol::wire::container::{PodIdentity, names};
use clustersim_protocol::wire::{Address, MachineId, NodeId};
use serde::{Deserialize, Serialize};

use super::{
    Area, Behaviour, ClientTrouble, ExternalTrouble, Impact, Machine, NeverJoins, NoCapacity, NodePlan, Plan,
    SpotInterruption,
};
use crate::engine::record::FaultInfo;
use crate::models::distribution::Distribution;
use crate::models::network::Unreliable;

/// Passes the list of all faults to the macro `$with`. The columns are
///
/// - the name of the fault's field in Rust, and in a scenario file,
/// - the type of the fault in the plan,
/// - its kind in records and reports,
/// - how it ends: `undone` when its time is over, `by_itself` after its field `takes`, or
///   `at_once`,
/// - each [`Impact`] that it has.
#[doc(hidden)]
#[macro_export]
macro_rules! every_fault {
    ($with:ident) => {
        $with! {
            kill             "kill"            Kill            "kill"             undone
                [StopsProcesses Silences];
            pause            "pause"           Pause           "pause"            undone
                [StopsProcesses Silences Suspends HoldsWrites];
            power_loss       "powerLoss"       PowerLoss       "power loss"       undone
                [StopsProcesses StopsMachine StopsPods HoldsPods DropsRequests];
            freeze           "freeze"          Freeze          "freeze"           undone
                [StopsProcesses StopsMachine StopsPods HoldsPods DropsRequests Suspends HoldsWrites DelaysProbes DelaysPackets];
            reboot           "reboot"          Reboot          "reboot"           by_itself
                [StopsProcesses StopsMachine StopsPods HoldsPods DropsRequests];
            partition        "partition"       Partition       "partition"        undone
                [StopsProcesses Silences HoldsPods DropsRequests HoldsWrites];
            slow_link        "slowLink"        SlowLink        "slow link"        undone
                [SlowsProcesses OnlyDelays DelaysRequests DelaysPackets];
            unreliable_link  "unreliableLink"  UnreliableLink  "unreliable link"  undone
                [SlowsEtcd OnlyDelays];
            registry_down    "registryDown"    RegistryDown    "registry down"    undone [];
            registry_slow    "registrySlow"    RegistrySlow    "registry slow"    undone [];
            registry_unauthorized "registryUnauthorized" RegistryUnauthorized "registry unauthorized" undone [];
            slow_disk        "slowDisk"        SlowDisk        "slow disk"        undone
                [SlowsEtcd OnlyDelays];
            disk_stall       "diskStall"       DiskStall       "disk stall"       undone
                [StopsDisk];
            disk_full        "diskFull"        DiskFull        "full disk"        undone
                [StopsDisk];
            disk_corrupt     "diskCorrupt"     DiskCorrupt     "corrupted disk"   at_once
                [StopsDisk Latent];
            slow_machine     "slowMachine"     SlowMachine     "slow machine"     undone
                [SlowsProcesses DelaysRequests DelaysProbes DelaysPackets];
            kubelet_down     "kubeletDown"     KubeletDown     "kill"             undone
                [StopsProcesses Silences HoldsPods];
            certificate_expired "certificateExpired" CertificateExpired "expired certificate" undone
                [StopsProcesses];
            runtime_pause    "runtimePause"    RuntimePause    "runtime pause"    undone
                [StopsProcesses HoldsPods Dormant DelaysProbes];
            clock_drift      "clockDrift"      ClockDrift      "clock drift"      undone
                [SlowsProcesses OnlyDelays];
            container_crash  "containerCrash"  ContainerCrash  "container crash"  at_once [];
            behaviour        "behaviour"       NewBehaviour    "new behaviour"    undone
                [DelaysRequests ChangesUsage];
            unready          "unready"         Unready         "unready pods"     undone
                [DelaysRequests];
            image_missing    "imageMissing"    ImageMissing    "missing image"    undone [];
            external         "external"        ExternalTrouble "external host"    undone
                [DelaysRequests];
            no_capacity      "noCapacity"      NoCapacity      "no capacity"      undone
                [WithholdsMachines];
            never_joins      "neverJoins"      NeverJoins      "never joins"      undone
                [WithholdsMachines];
            spot_interruption "spotInterruption" SpotInterruption "spot interruption" at_once [];
            mount_failure    "mountFailure"    MountFailure    "mount failure"    undone
                [HoldsPods HoldsUnmounts Dormant HiddenOnNode];
            kube_proxy_stall "kubeProxyStall"  KubeProxyStall  "kube-proxy stall" undone
                [Dormant HiddenOnNode];
            route_loss       "routeLoss"       RouteLoss       "route loss"       undone
                [StopsPods DropsRequests HiddenOnNode];
            client           "client"          ClientTrouble   "client trouble"   undone [];
            metrics_down     "metricsDown"     MetricsDown     "metrics down"     undone [];
        }
    };
}
pub use every_fault;

/// Sends SIGKILL to processes. They start again when the fault ends.
#[derive(Clone, Debug, PartialEq)]
pub struct Kill {
    pub on: Processes,
}

/// Sends SIGSTOP to processes, and SIGCONT when the fault ends.
#[derive(Clone, Debug, PartialEq)]
pub struct Pause {
    pub on: Processes,
}

/// Machines lose power. They boot when the fault ends.
#[derive(Clone, Debug, PartialEq)]
pub struct PowerLoss {
    pub on: Machines,
}

/// Machines stop executing, containers included, until the fault ends.
#[derive(Clone, Debug, PartialEq)]
pub struct Freeze {
    pub on: Machines,
}

/// An orderly restart of machines: files are synced and connections reset before processes and
/// containers end.
#[derive(Clone, Debug, PartialEq)]
pub struct Reboot {
    pub on: Machines,
    /// From the shutdown until the machine boots.
    pub takes: Duration,
}

/// Kubelets can't mount the volumes of new pods.
#[derive(Clone, Debug, PartialEq)]
pub struct MountFailure {
    pub on: Machines,
    /// Mounts and unmounts wait until the fault ends. Otherwise mounts fail at once.
    pub hangs: bool,
    pub only_claims: bool,
}

/// The rules of nodes for Services stay as they are.
#[derive(Clone, Debug, PartialEq)]
pub struct KubeProxyStall {
    pub on: Machines,
}

/// No packet passes to or from the pods that run on these nodes when the fault begins.
#[derive(Clone, Debug, PartialEq)]
pub struct RouteLoss {
    pub on: Machines,
}

/// No message passes between two groups of machines.
#[derive(Clone, Debug, PartialEq)]
pub struct Partition {
    pub on: Link,
    /// Whether only messages from `on.from` to `on.to` are lost.
    pub one_way: bool,
    /// Whether the machines of `on.from` also lose all image registries and mirrors.
    pub registries: bool,
    /// If set, the partition begins and ends repeatedly while the fault lasts.
    pub flap: Option<Flap>,
}

/// Messages between two groups of machines are delayed or lost, in both directions.
#[derive(Clone, Debug, PartialEq)]
pub struct SlowLink {
    pub on: Link,
    /// Added to the one-way latency of each message.
    pub latency: Distribution,
    /// The probability that a segment is lost, from 0 to 1. TCP sends it again.
    pub loss: f64,
}

/// Messages between etcd members in two groups of machines are lost, duplicated or reordered.
#[derive(Clone, Debug, PartialEq)]
pub struct UnreliableLink {
    pub on: Link,
    pub how: Unreliable,
}

/// The APIs for resource, custom and external metrics fail.
#[derive(Clone, Debug, PartialEq)]
pub struct MetricsDown {
    pub on: MetricsApis,
}

#[derive(Clone, Debug, PartialEq)]
pub struct MetricsApis;

impl Target for MetricsApis {
    fn names(&self, _machines: &[Name]) -> Vec<Name> {
        Vec::new()
    }
}

/// The image registry does not answer.
#[derive(Clone, Debug, PartialEq)]
pub struct RegistryDown {
    pub on: Registry,
}

/// The image registry rejects all clients.
#[derive(Clone, Debug, PartialEq)]
pub struct RegistryUnauthorized {
    pub on: Registry,
}

/// The image registry sends data more slowly.
#[derive(Clone, Debug, PartialEq)]
pub struct RegistrySlow {
    pub on: Registry,
    /// Bytes per second, for all pulls together.
    pub bandwidth: u64,
}

/// Each fsync takes longer.
#[derive(Clone, Debug, PartialEq)]
pub struct SlowDisk {
    pub on: Machines,
    /// Added to each fsync.
    pub latency: Distribution,
}

/// No fsync returns before the fault ends. The container runtime of a worker node is blocked, too.
/// Its running containers continue.
#[derive(Clone, Debug, PartialEq)]
pub struct DiskStall {
    pub on: Machines,
}

/// The disk is full: an etcd member exits at its next write, and a worker node can neither pull an
/// image nor create a container. Its kubelet reports `DiskPressure` and evicts pods.
#[derive(Clone, Debug, PartialEq)]
pub struct DiskFull {
    pub on: Machines,
}

/// Flips bits in one durable record in the log of each etcd member on these machines. The member
/// notices this at its next start.
#[derive(Clone, Debug, PartialEq)]
pub struct DiskCorrupt {
    pub on: Machines,
    pub record: WhichRecord,
}

/// Machines have less CPU speed and network bandwidth.
#[derive(Clone, Debug, PartialEq)]
pub struct SlowMachine {
    pub on: Machines,
    /// The remaining speed of the cores, in thousandths.
    pub cpu_milli: u64,
    /// The remaining bandwidth of the network interface, in thousandths.
    pub network_milli: u64,
}

/// Sends SIGKILL to the kubelets of worker nodes. Containers continue.
#[derive(Clone, Debug, PartialEq)]
pub struct KubeletDown {
    pub on: Processes,
}

/// New connections to and from processes, or to the pods of a Service, fail in their handshake.
/// Open connections go on.
#[derive(Clone, Debug, PartialEq)]
pub struct CertificateExpired {
    pub on: CertificateOf,
}

/// The owner of a certificate.
#[derive(Clone, Debug, PartialEq)]
pub enum CertificateOf {
    Processes(Processes),
    Service(Key),
}

impl Target for CertificateOf {
    fn names(&self, machines: &[Name]) -> Vec<Name> {
        match self {
            CertificateOf::Processes(processes) => processes.names(machines),
            CertificateOf::Service(key) => vec![key.name().into()],
        }
    }

    fn processes(&self) -> Option<&Processes> {
        if let CertificateOf::Processes(processes) = self { Some(processes) } else { None }
    }

    fn processes_mut(&mut self) -> Option<&mut Processes> {
        if let CertificateOf::Processes(processes) = self { Some(processes) } else { None }
    }
}

/// Sends SIGSTOP to the daemon of the container runtime, which then answers no requests and reports
/// no exits. Containers continue.
#[derive(Clone, Debug, PartialEq)]
pub struct RuntimePause {
    pub on: Machines,
}

/// The clocks of machines run fast or slow. When the fault ends, the clocks keep their accumulated
/// error.
#[derive(Clone, Debug, PartialEq)]
pub struct ClockDrift {
    pub on: Machines,
    /// Parts per million by which the clock runs fast; negative: slow.
    pub ppm: i64,
}

/// Containers of running pods exit.
#[derive(Clone, Debug, PartialEq)]
pub struct ContainerCrash {
    pub on: Containers,
    pub exit_code: i32,
    /// Whether the kernel killed the containers because they ran out of memory.
    pub oom_killed: bool,
}

/// A workload has another behaviour. Its running containers use CPU and memory and serve
/// accordingly; all else applies from their next start.
#[derive(Clone, Debug, PartialEq)]
pub struct NewBehaviour {
    pub on: Containers,
    pub behaviour: Arc<Behaviour>,
}

/// Pods fail their readiness probes and answer no requests.
#[derive(Clone, Debug, PartialEq)]
pub struct Unready {
    pub on: Containers,
}

/// The registry does not have an image. Nodes keep their copies, unless a served run has only
/// assumed that it exists.
#[derive(Clone, Debug, PartialEq)]
pub struct ImageMissing {
    pub on: Registry,
    pub image: Name,
}

/// How long a flapping partition is in force (`down`) and healed (`up`), alternately. It begins in
/// force.
#[derive(Clone, Debug, PartialEq)]
pub struct Flap {
    pub down: Distribution,
    pub up: Distribution,
}

/// Selects the record of a log that is corrupted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum WhichRecord {
    /// A random one, chosen by the seed.
    #[default]
    Random,
    Oldest,
    Newest,
}

/// How a fault ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ends {
    /// Its effect is undone at the end of its time, if it has an end.
    WhenUndone,
    /// It ends by itself after this duration.
    After(Duration),
    /// It happens at a single instant.
    AtOnce,
}

macro_rules! ends {
    (undone, $fault:ident) => {{
        let _ = $fault;
        Ends::WhenUndone
    }};
    (by_itself, $fault:ident) => {
        Ends::After($fault.takes)
    };
    (at_once, $fault:ident) => {{
        let _ = $fault;
        Ends::AtOnce
    }};
}

macro_rules! set_length {
    (by_itself, $fault:ident, $length:ident) => {
        $fault.takes = $length
    };
    ($end:ident, $fault:ident, $length:ident) => {{
        let _ = $fault;
    }};
}

macro_rules! fault {
    ($($field:ident $name:tt $Fault:ident $kind:tt $end:ident [$($impact:ident)*];)*) => {
        /// A fault of any kind.
        #[derive(Clone, Debug, PartialEq)]
        pub enum Fault {
            $($Fault($Fault),)*
        }

        impl Fault {
            pub fn kind(&self) -> FaultKind {
                match self {
                    $(Fault::$Fault(_) => FaultKind::$Fault,)*
                }
            }

            /// The machines, links, processes, containers or registry that the fault affects.
            pub fn target(&self) -> &dyn Target {
                match self {
                    $(Fault::$Fault(fault) => &fault.on,)*
                }
            }

            pub fn target_mut(&mut self) -> &mut dyn Target {
                match self {
                    $(Fault::$Fault(fault) => &mut fault.on,)*
                }
            }

            pub fn ends(&self) -> Ends {
                match self {
                    $(Fault::$Fault(fault) => ends!($end, fault),)*
                }
            }

            /// Sets the duration of a fault that ends by itself. Does nothing for other faults.
            pub fn set_length(&mut self, length: Duration) {
                match self {
                    $(Fault::$Fault(fault) => set_length!($end, fault, length),)*
                }
            }
        }

        /// A fault without its target and settings. Records save the names of the variants.
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
        pub enum FaultKind {
            // The first kind stands in while an old record is read.
            #[default]
            $($Fault,)*
        }

        impl FaultKind {
            pub const ALL: &[FaultKind] = &[$(FaultKind::$Fault,)*];

            /// The kind in reports, for example `power loss`.
            pub fn name(self) -> &'static str {
                match self {
                    $(FaultKind::$Fault => $kind,)*
                }
            }

            /// Whether such faults have this impact on their targets.
            #[doc(hidden)]
            pub fn has(self, impact: Impact) -> bool {
                let all: &[Impact] = match self {
                    $(FaultKind::$Fault => &[$(Impact::$impact),*],)*
                };
                all.contains(&impact)
            }

            /// Whether such faults happen at a single instant.
            pub fn is_instant(self) -> bool {
                match self {
                    $(FaultKind::$Fault => stringify!($end) == "at_once",)*
                }
            }
        }

        $(impl From<$Fault> for Fault {
            fn from(fault: $Fault) -> Fault {
                Fault::$Fault(fault)
            }
        })*
    };
}

every_fault!(fault);

/// The target of a fault: the type of its field `on`.
pub trait Target {
    /// The names of the targets, for records. `machines` has the names of all machines.
    fn names(&self, machines: &[Name]) -> Vec<Name>;

    /// The affected machines. For a link, these are the machines at its first end. `None` if the
    /// target is not a group of machines.
    fn machines(&self) -> Option<&Machines> {
        None
    }

    fn machines_mut(&mut self) -> Option<&mut Machines> {
        None
    }

    fn link_mut(&mut self) -> Option<&mut Link> {
        None
    }

    fn is_link(&self) -> bool {
        false
    }

    fn processes(&self) -> Option<&Processes> {
        None
    }

    fn processes_mut(&mut self) -> Option<&mut Processes> {
        None
    }
}

/// Machines, sorted and without duplicates.
pub type Machines = Vec<MachineId>;

impl Target for Machines {
    fn names(&self, machines: &[Name]) -> Vec<Name> {
        self.iter().filter_map(|id| machines.get(id.0 as usize).cloned()).collect()
    }

    fn machines(&self) -> Option<&Machines> {
        Some(self)
    }

    fn machines_mut(&mut self) -> Option<&mut Machines> {
        Some(self)
    }
}

/// All links between two groups of machines.
#[derive(Clone, Debug, PartialEq)]
pub struct Link {
    pub from: Machines,
    pub to: Machines,
}

impl Target for Link {
    fn names(&self, machines: &[Name]) -> Vec<Name> {
        self.from.names(machines)
    }

    fn machines(&self) -> Option<&Machines> {
        Some(&self.from)
    }

    fn machines_mut(&mut self) -> Option<&mut Machines> {
        Some(&mut self.from)
    }

    fn link_mut(&mut self) -> Option<&mut Link> {
        Some(self)
    }

    fn is_link(&self) -> bool {
        true
    }
}

/// The processes that a fault affects. They are resolved to [`Processes::Named`] when it begins.
#[derive(Clone, Debug, PartialEq)]
pub enum Processes {
    Named(Vec<Address>),
    /// The process that leads when the fault begins.
    Leader(Leader),
    KubeletsOn(Machines),
}

impl Processes {
    /// The processes of a fault that has begun.
    pub fn named(&self) -> &[Address] {
        match self {
            Processes::Named(addresses) => addresses,
            Processes::Leader(_) | Processes::KubeletsOn(_) => {
                unreachable!("{self:?} must be resolved when a fault begins")
            }
        }
    }
}

impl Target for Processes {
    fn names(&self, machines: &[Name]) -> Vec<Name> {
        match self {
            Processes::Named(addresses) => addresses.iter().map(|address| address.to_string().into()).collect(),
            Processes::Leader(leader) => vec![leader.name().into()],
            Processes::KubeletsOn(on) => on.names(machines),
        }
    }

    fn machines(&self) -> Option<&Machines> {
        match self {
            Processes::KubeletsOn(machines) => Some(machines),
            Processes::Named(_) | Processes::Leader(_) => None,
        }
    }

    fn machines_mut(&mut self) -> Option<&mut Machines> {
        match self {
            Processes::KubeletsOn(machines) => Some(machines),
            Processes::Named(_) | Processes::Leader(_) => None,
        }
    }

    fn processes(&self) -> Option<&Processes> {
        Some(self)
    }

    fn processes_mut(&mut self) -> Option<&mut Processes> {
        Some(self)
    }
}

/// A component with one leading process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Leader {
    Etcd,
    ControllerManager,
    Scheduler,
}

impl Leader {
    pub const ALL: [Leader; 3] = [Leader::Etcd, Leader::ControllerManager, Leader::Scheduler];

    /// The name in a scenario.
    pub fn name(self) -> &'static str {
        match self {
            Leader::Etcd => "etcd-leader",
            Leader::ControllerManager => "controller-manager-leader",
            Leader::Scheduler => "scheduler-leader",
        }
    }
}

/// A registry or mirror by its name. `None`: all registries, but no mirror.
#[derive(Clone, Debug, PartialEq)]
pub struct Registry(pub Option<Name>);

impl Target for Registry {
    fn names(&self, _machines: &[Name]) -> Vec<Name> {
        Vec::new()
    }
}

/// Containers of a workload.
#[derive(Clone, Debug, PartialEq)]
pub struct Containers {
    pub namespace: Name,
    pub workload: Name,
    /// The number of pods, in the order of their names. `None` means all pods.
    pub count: Option<u64>,
}

impl Containers {
    /// Why a fault that names this pod would do nothing. The pods of a controller are known only by
    /// their workload.
    pub fn refusal_of(pod: &Object) -> Option<String> {
        let (name, owner) = (&pod.meta().name, pod.meta().controller()?);
        Some(format!("a fault can't name the pod {name}, which belongs to a {}; name its workload", owner.kind))
    }

    /// Whether a pod belongs to the workload.
    pub fn has(&self, pod: &PodIdentity) -> bool {
        pod.namespace == self.namespace && names(&pod.workload).any(|name| *self.workload == *name)
    }
}

impl Target for Containers {
    fn names(&self, _machines: &[Name]) -> Vec<Name> {
        vec![self.workload.clone()]
    }
}

/// A fault with its start and end times.
#[derive(Clone, Debug, PartialEq)]
pub struct FaultPlan {
    pub at: Time,
    /// When the fault's effect is undone. `None` if it is never undone or ends by itself.
    pub until: Option<Time>,
    /// For people, for example `power loss of worker-3`.
    pub description: Name,
    pub fault: Fault,
    /// Machines that are looked up when the fault begins, in addition to those that the fault
    /// already names.
    pub lookup: Option<Lookup>,
    pub area: Area,
    /// The description of the scenario entry, if the fault's time or machines were drawn at random.
    /// All faults drawn for the same entry have the same description.
    pub drawn: Option<Name>,
    /// Its position in the `faults` of the scenario, if it is from there.
    pub entry: Option<u32>,
}

/// A way to find machines that are known only when a fault begins.
#[derive(Clone, Debug, PartialEq)]
pub struct Lookup {
    pub of: Vec<LookupOf>,
    /// If set, the fault affects only a random selection of the worker nodes among its machines.
    pub choose: Option<Choice>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum LookupOf {
    /// The machine of the leading process.
    Leader(Leader),
    /// The nodes of the pods of a workload, or the node of a single pod.
    Pods(Key),
}

/// How many of several machines are affected. The seed determines which ones.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Choice {
    Count(u64),
    /// A fraction from 0 to 1. The result is rounded up to whole machines.
    Share(f64),
}

impl Choice {
    /// The number of machines to choose from `all`.
    pub fn count_among(self, all: usize) -> usize {
        match self {
            Choice::Count(count) => usize::try_from(count).unwrap_or(usize::MAX).min(all),
            Choice::Share(share) => ((all as f64 * share).ceil() as usize).min(all),
        }
    }
}

/// The state of a running cluster that a fault needs when it begins.
pub trait Whereabouts {
    /// The processes that currently lead a component. There are usually one or none, and two while
    /// a replaced leader does not know yet that it was replaced.
    fn leaders(&self, of: Leader) -> Vec<Address>;

    /// The machines to which pods of this workload are bound. Pods that have ended don't count.
    fn machines_of_pods(&self, workload: &Key) -> Machines;

    /// The machines that the cloud has added to those of the plan, in the order of their ids.
    fn added_machines(&self) -> &[(Machine, NodePlan)] {
        &[]
    }

    /// False if the machine of this node has been returned, or not been ordered yet.
    fn exists(&self, _node: &str) -> bool {
        true
    }
}

impl FaultPlan {
    /// When the fault ends, by being undone or by itself. `None` if it never ends or happens at a
    /// single instant.
    pub fn ends(&self) -> Option<Time> {
        match self.fault.ends() {
            Ends::After(length) => Some(self.at + length),
            Ends::WhenUndone | Ends::AtOnce => self.until,
        }
    }

    /// Whether the fault was ended before it began.
    pub fn is_cancelled(&self) -> bool {
        self.until.is_some_and(|until| until < self.at)
    }

    /// Returns the fault as it is stored in the record. `began` is the time at which it actually
    /// began. `machines` has the names of all machines.
    pub fn info(&self, began: Time, machines: &[Name]) -> FaultInfo {
        FaultInfo {
            description: self.description.clone(),
            kind: self.fault.kind().name().into(),
            variant: self.fault.kind(),
            targets: self.fault.target().names(machines),
            at: began,
            until: self.ends(),
            drawn: self.drawn.clone(),
            entry: self.entry,
            delay: None,
        }
    }

    /// Resolves the targets at the fault's start: the result names all affected machines and
    /// processes. If machines had to be looked up, the description lists them.
    pub fn resolved(&self, plan: &Plan, cluster: &impl Whereabouts) -> FaultPlan {
        let mut resolved = self.clone();
        resolved.include_added_machines(plan, cluster);
        if let Some(lookup) = resolved.lookup.take() {
            let machines = resolved.look_up(&lookup, plan, cluster);
            if lookup.choose.is_some() {
                resolved.area = Area::default();
            }
            let all = || plan.machines.iter().chain(cluster.added_machines().iter().map(|(machine, _)| machine));
            let names: Vec<&str> =
                machines.iter().filter_map(|id| Some(all().nth(id.0 as usize)?.name.as_str())).collect();
            let names = if names.is_empty() { "no machine".to_owned() } else { names.join(", ") };
            resolved.description = Name::from(format!("{} ({names})", self.description));
            let target = resolved.fault.target_mut();
            if let Some(link) = target.link_mut() {
                link.to.retain(|machine| machines.binary_search(machine).is_err());
            }
            *target.machines_mut().expect("only faults of machines look machines up") = machines;
        }
        if let Some(processes) = resolved.fault.target_mut().processes_mut() {
            let addresses = match processes {
                Processes::Named(addresses) => std::mem::take(addresses),
                Processes::Leader(leader) => cluster.leaders(*leader),
                Processes::KubeletsOn(machines) => {
                    let nodes = all_nodes(plan, cluster).enumerate();
                    let hit = nodes.filter(|(_, node)| machines.contains(&node.machine));
                    hit.map(|(number, _)| Address::Kubelet(NodeId(number as u32))).collect()
                }
            };
            *processes = Processes::Named(addresses);
        }
        resolved
    }

    /// Adds the machines that the cloud has put into the fault's area. Other new machines are at
    /// the far end of a link if the rest of their zone is.
    fn include_added_machines(&mut self, plan: &Plan, cluster: &impl Whereabouts) {
        let (target, is_chosen) = (self.fault.target_mut(), self.lookup.is_some());
        for (machine, node) in cluster.added_machines().iter().filter(|(_, node)| cluster.exists(&node.shape.name)) {
            let is_inside = self.area.contains(machine, &node.group);
            if let Some(link) = target.link_mut().filter(|_| !is_inside || is_chosen) {
                let mut zone = (0..).map(MachineId).zip(&plan.machines).filter(|(_, it)| it.zone == machine.zone);
                if zone.all(|(id, _)| link.to.binary_search(&id).or(link.from.binary_search(&id)).is_ok()) {
                    link.to.push(node.machine);
                }
            }
            if let Some(machines) = target.machines_mut().filter(|_| is_inside) {
                machines.push(node.machine);
            }
        }
    }

    /// All machines that the fault affects, sorted and without duplicates.
    fn look_up(&self, lookup: &Lookup, plan: &Plan, cluster: &impl Whereabouts) -> Machines {
        let mut machines = self.fault.target().machines().cloned().unwrap_or_default();
        for of in &lookup.of {
            match of {
                LookupOf::Leader(leader) => {
                    machines.extend(cluster.leaders(*leader).into_iter().filter_map(|address| plan.machine_of(address)))
                }
                LookupOf::Pods(workload) => machines.extend(cluster.machines_of_pods(workload)),
            }
        }
        machines.order();
        machines.dedup();
        if let Some(choice) = lookup.choose {
            machines.retain(|machine| {
                all_nodes(plan, cluster).any(|node| node.machine == *machine && cluster.exists(&node.shape.name))
            });
            let mut stream = Seed(plan.seed).stream(&format!("machines of {} at {}", self.description, self.at));
            stream.shuffle(&mut machines);
            machines.truncate(choice.count_among(machines.len()));
            machines.order();
        }
        machines
    }
}

fn all_nodes<'a>(plan: &'a Plan, cluster: &'a impl Whereabouts) -> impl Iterator<Item = &'a NodePlan> {
    plan.nodes.iter().chain(cluster.added_machines().iter().map(|(_, node)| node))
}
