//! The effects of each fault on a real cluster.

mod runtime_pause;

use clustersim_base::Cause;
use clustersim_simulator::engine::plan::{
    ContainerCrash, DiskStall, Fault, Freeze, Kill, KubeletDown, Partition, Pause, PowerLoss, Reboot, SlowDisk,
    SlowLink,
};

use super::payload;
use super::runtime::Specs;
use super::supervisor::Supervisor;

/// The effect of a fault on a real cluster. `None` if the fault can only be simulated.
pub(super) fn effect(fault: &Fault) -> Option<&dyn RealEffect> {
    match fault {
        Fault::ContainerCrash(fault) => Some(fault),
        Fault::DiskStall(fault) => Some(fault),
        Fault::Freeze(fault) => Some(fault),
        Fault::Kill(fault) => Some(fault),
        Fault::KubeletDown(fault) => Some(fault),
        Fault::Partition(fault) => {
            if fault.flap.is_none() && !fault.registries {
                Some(fault)
            } else {
                None
            }
        }
        Fault::Pause(fault) => Some(fault),
        Fault::PowerLoss(fault) => Some(fault),
        Fault::Reboot(fault) => Some(fault),
        Fault::RuntimePause(fault) => Some(fault),
        Fault::SlowDisk(fault) => Some(fault),
        Fault::SlowLink(fault) => Some(fault),
        Fault::CertificateExpired(_)
        | Fault::ClientTrouble(_)
        | Fault::ClockDrift(_)
        | Fault::KubeProxyStall(_)
        | Fault::MetricsDown(_)
        | Fault::MountFailure(_)
        | Fault::RouteLoss(_)
        | Fault::DiskCorrupt(_)
        | Fault::DiskFull(_)
        | Fault::ExternalTrouble(_)
        | Fault::ImageMissing(_)
        | Fault::NewBehaviour(_)
        | Fault::Unready(_)
        | Fault::NeverJoins(_)
        | Fault::NoCapacity(_)
        | Fault::SpotInterruption(_)
        | Fault::RegistryDown(_)
        | Fault::RegistrySlow(_)
        | Fault::RegistryUnauthorized(_)
        | Fault::SlowMachine(_)
        | Fault::UnreliableLink(_) => None,
    }
}

/// The effect of a fault on a real cluster.
pub(super) trait RealEffect {
    /// `fault` is the fault's number in the plan. `cause` is the fact that records the beginning.
    fn begin(&self, cluster: &mut Supervisor, fault: usize, cause: Cause);

    /// Undoes effects that [`Supervisor::end_fault`] does not undo itself. That function handles
    /// signals, cut and slow links, disks and paused container runtimes for all faults.
    fn end(&self, _cluster: &mut Supervisor) {}

    /// The reason why a plan with these containers cannot have this fault, if there is one.
    fn refused(&self, _containers: &Specs) -> Option<&'static str> {
        None
    }
}

impl RealEffect for ContainerCrash {
    fn begin(&self, cluster: &mut Supervisor, _fault: usize, cause: Cause) {
        let order = if self.oom_killed { payload::EXHAUST.to_owned() } else { payload::exit_order(self.exit_code) };
        cluster.runtime.crash(&self.on.namespace, &self.on.workload, self.on.count, &order, cause);
    }

    fn refused(&self, containers: &Specs) -> Option<&'static str> {
        let has_limits = containers.all_limit_memory(&self.on.namespace, &self.on.workload);
        (self.oom_killed && !has_limits).then_some("its containers need memory limits to run out of memory")
    }
}

impl RealEffect for DiskStall {
    fn begin(&self, cluster: &mut Supervisor, fault: usize, _cause: Cause) {
        cluster.slow_disks(fault, &self.on, None);
    }
}

impl RealEffect for Freeze {
    fn begin(&self, cluster: &mut Supervisor, fault: usize, _cause: Cause) {
        cluster.freeze(fault, &self.on);
    }

    fn end(&self, cluster: &mut Supervisor) {
        cluster.thaw_containers(&self.on);
    }
}

impl RealEffect for Kill {
    fn begin(&self, cluster: &mut Supervisor, fault: usize, cause: Cause) {
        self.on.named().iter().for_each(|process| cluster.hold_down(fault, *process, cause));
    }
}

impl RealEffect for KubeletDown {
    fn begin(&self, cluster: &mut Supervisor, fault: usize, cause: Cause) {
        self.on.named().iter().for_each(|kubelet| cluster.hold_down(fault, *kubelet, cause));
    }
}

impl RealEffect for Partition {
    fn begin(&self, cluster: &mut Supervisor, fault: usize, _cause: Cause) {
        cluster.cut_link(fault, &self.on, self.one_way);
    }
}

impl RealEffect for Pause {
    fn begin(&self, cluster: &mut Supervisor, fault: usize, _cause: Cause) {
        self.on.named().iter().for_each(|process| cluster.hold_still(fault, *process));
    }
}

impl RealEffect for PowerLoss {
    fn begin(&self, cluster: &mut Supervisor, fault: usize, cause: Cause) {
        self.on.iter().for_each(|machine| cluster.isolate(fault, *machine));
        cluster.power_off(fault, &self.on, cause);
    }
}

impl RealEffect for Reboot {
    fn begin(&self, cluster: &mut Supervisor, fault: usize, cause: Cause) {
        cluster.power_off(fault, &self.on, cause);
    }
}

impl RealEffect for SlowDisk {
    fn begin(&self, cluster: &mut Supervisor, fault: usize, _cause: Cause) {
        cluster.slow_disks(fault, &self.on, Some(&self.latency));
    }
}

impl RealEffect for SlowLink {
    fn begin(&self, cluster: &mut Supervisor, fault: usize, _cause: Cause) {
        cluster.slow_link(fault, &self.on, &self.latency, self.loss);
    }
}
