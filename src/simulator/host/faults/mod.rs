//! The effects of each fault on a simulated cluster. Each fault has its own file.
//!
//! | fault | unsynced writes | connections | containers |
//! | --- | --- | --- | --- |
//! | kill | kept (page cache) | reset | continue |
//! | pause | kept | silent, then continue | continue |
//! | power loss | a prefix survives, and possibly a part of the next record | silent | gone |
//! | reboot | kept (files are synced) | reset | gone |
//! | freeze | kept | silent, then continue | stopped, then continue |
//! | full disk | the etcd member that writes exits | reset | continue; none can be created |
//! | disk stall | delayed | continue | continue; none can be created before the end |
//! | runtime pause | kept | continue | continue; the kubelet gets no responses and no reports of exits |
//!
//! Faults may overlap. Each process, machine, link and disk, and the registry, stores the numbers
//! of the faults that affect it. It recovers when the last of them ends.

mod certificate_expired;
mod client;
mod clock_drift;
mod cloud;
mod container_crash;
mod disk_corrupt;
mod disk_full;
mod disk_stall;
mod freeze;
mod kill;
mod kube_proxy_stall;
mod kubelet_down;
mod metrics_down;
mod mount_failure;
pub(super) mod partition;
mod pause;
mod power_loss;
mod reboot;
mod registry_down;
mod registry_slow;
mod registry_unauthorized;
mod route_loss;
mod runtime_pause;
mod slow_disk;
mod slow_link;
mod slow_machine;
mod unreliable_link;
mod workloads;

use clustersim_base::{Cause, Time};

use super::sim::SimHost;
use crate::engine::Queue;
use crate::engine::plan::{Fault, every_fault};

/// The effect of a fault on a simulated cluster.
pub(super) trait Effect {
    fn begin(&self, host: &mut SimHost, change: Change<'_>);

    /// Undoes the effect. Not called for faults that end at once or by themselves.
    fn end(&self, host: &mut SimHost, change: Change<'_>);
}

/// The beginning or the end of a fault in a simulated cluster.
pub(super) struct Change<'q> {
    pub now: Time,
    /// The fault's number in the plan.
    pub fault: u32,
    /// The fact that records this change.
    pub cause: Cause,
    pub queue: &'q mut Queue,
}

macro_rules! effect {
    ($($field:ident $name:tt $Fault:ident $kind:tt $end:ident $impacts:tt;)*) => {
        pub(super) fn effect(fault: &Fault) -> &dyn Effect {
            match fault {
                $(Fault::$Fault(fault) => fault,)*
            }
        }
    };
}

every_fault!(effect);
