//! Whether a node is idle enough to be considered for removal (upstream
//! `core/scaledown/eligibility` and `simulator/utilization`).
//!
//! A node may be exactly at the threshold. Releases before 1.33.4 and 1.34.3 require less.

use clustersim_base::{Duration, Time};
use clustersim_objects::{Pod, TaintEffect};
use clustersim_protocol::wire::scaling::Stay;
use clustersim_scheduler::{Amounts, NodeInfo};

use super::blockers::is_daemon;
use super::removal::{PATIENCE, TO_BE_DELETED};
use super::{Config, GroupOptions, just_after};
use crate::catalog::GPU;

pub const SCALE_DOWN_DISABLED: &str = "cluster-autoscaler.kubernetes.io/scale-down-disabled";

/// The requested share of a node's scarcest resource.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Utilization {
    pub resource: &'static str,
    pub share: f64,
    /// The part of `share` that DaemonSets request.
    pub by_daemon_sets: f64,
}

/// Why a node is not considered for removal.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Ineligible {
    BeingDeleted,
    Annotated,
    Unready,
    Utilized { utilization: Utilization, threshold: f64 },
}

/// When a pod has been terminating for so long that its requests no longer count.
pub fn counts_until(pod: &Pod) -> Time {
    let grace = || Duration::from_secs(pod.spec.grace_period_seconds());
    pod.meta.deletion_timestamp.map_or(Time::NEVER, |at| just_after(at + grace() + PATIENCE))
}

/// The requests of ignored pods are subtracted from both the requested and the allocatable amount.
pub fn utilization(node: &NodeInfo, now: Time, options: &GroupOptions, config: &Config) -> Utilization {
    let (mut room, mut requested, mut daemons) = (node.allocatable.clone(), Amounts::default(), Amounts::default());
    for info in &node.pods {
        let (pod, requests) = (info.pod(), &info.shape.requests);
        let is_daemon = is_daemon(pod);
        if (options.ignore_daemonsets_utilization && is_daemon)
            || (config.ignore_mirror_pods_utilization && pod.is_mirror())
        {
            room.add(requests, -1);
        } else if now < counts_until(pod) {
            requested.add(requests, 1);
            daemons.add(requests, i64::from(is_daemon));
        }
    }
    let of = |resource, amount: fn(&Amounts) -> i64| {
        let share = |part| amount(part) as f64 / amount(&room).max(1) as f64;
        Utilization { resource, share: share(&requested), by_daemon_sets: share(&daemons) }
    };
    if node.allocatable.scalar(GPU) > 0 {
        return of(GPU, |it| it.scalar(GPU));
    }
    let (cpu, memory) = (of("cpu", |it| it.cpu), of("memory", |it| it.memory));
    if cpu.share >= memory.share { cpu } else { memory }
}

/// `None` if the autoscaler should try to move the node's pods.
pub fn ineligible(info: &NodeInfo, now: Time, options: &GroupOptions, config: &Config) -> Option<Ineligible> {
    let node = info.node();
    if node.taint(TO_BE_DELETED, TaintEffect::NoSchedule).is_some() {
        return Some(Ineligible::BeingDeleted);
    }
    if node.meta.annotation(SCALE_DOWN_DISABLED).is_some_and(|value| value == "true") {
        return Some(Ineligible::Annotated);
    }
    if !config.scale_down_unready_enabled && !node.is_ready() {
        return Some(Ineligible::Unready);
    }
    let utilization = utilization(info, now, options, config);
    let threshold = match utilization.resource {
        GPU => options.scale_down_gpu_utilization_threshold,
        _ => options.scale_down_utilization_threshold,
    };
    let is_idle = utilization.share < threshold || (config.removes_at_threshold && utilization.share == threshold);
    (!is_idle).then_some(Ineligible::Utilized { utilization, threshold })
}

impl From<Ineligible> for Stay {
    fn from(why: Ineligible) -> Stay {
        let per_cent = |share: f64| (share * 100.0).round() as u32;
        match why {
            Ineligible::BeingDeleted => Stay::Setting(format!("{TO_BE_DELETED}:NoSchedule").into()),
            Ineligible::Annotated => Stay::Setting(format!("{SCALE_DOWN_DISABLED}: \"true\"").into()),
            Ineligible::Unready => Stay::Setting("scale-down-unready-enabled=false".into()),
            Ineligible::Utilized { utilization: Utilization { resource, share, by_daemon_sets }, threshold } => {
                Stay::Utilized {
                    resource: resource.into(),
                    // 50.2 % must not look like a threshold of 50 %.
                    requested: per_cent(share).max(per_cent(threshold) + u32::from(share > threshold)),
                    by_daemon_sets: per_cent(by_daemon_sets),
                    threshold: per_cent(threshold),
                }
            }
        }
    }
}
