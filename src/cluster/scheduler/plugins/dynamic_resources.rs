//! Checks that the device claims of a pod can be allocated on a node (upstream
//! `plugins/dynamicresources`). It prefers no node, and no pod is preempted for a device.

use clustersim_base::{KubernetesVersion, ReleaseRule};

use super::{Cycle, Filter, FitResult, Plugin, PluginId, PreFilter};
use crate::devices::{Devices, KINDS, PodClaims};
use crate::nodes::NodeInfo;
use crate::queue::ClusterEvent;

pub struct DynamicResources {
    pub release: KubernetesVersion,
}

struct State<'a> {
    devices: &'a Devices,
    claims: PodClaims<'a>,
}

impl Plugin for DynamicResources {
    fn id(&self) -> PluginId {
        PluginId::DynamicResources
    }

    fn pre_filter<'a>(&self, cycle: Cycle<'a>) -> PreFilter<'a> {
        let devices = cycle.snapshot.devices();
        if cycle.pod.spec().resource_claims().is_empty() || !devices.are_known() {
            return PreFilter::Skip;
        }
        match devices.claims_of(cycle.pod) {
            Ok(claims) => PreFilter::Run(Box::new(State { devices, claims })),
            Err(why) => PreFilter::Reject(why.into()),
        }
    }

    fn never_skips_score(&self) -> bool {
        self.release.has(ReleaseRule::DynamicResourcesScore)
    }

    fn hint(&self, event: &ClusterEvent, _cycle: Cycle<'_>) -> bool {
        match event {
            ClusterEvent::NodeAdded(_) => true,
            ClusterEvent::PodRemoved(pod) => !pod.spec().resource_claims().is_empty(),
            ClusterEvent::StorageAdded(object) | ClusterEvent::StorageChanged { new: object, .. } => {
                KINDS.contains(&object.kind())
            }
            ClusterEvent::NodeChanged { .. }
            | ClusterEvent::NodeRemoved(_)
            | ClusterEvent::PodAdded(_)
            | ClusterEvent::PodChanged { .. }
            | ClusterEvent::StorageRemoved(_) => false,
        }
    }
}

impl Filter for State<'_> {
    fn verdict(&self, node: &NodeInfo) -> FitResult {
        if !self.devices.are_available(&self.claims, &node.name) {
            FitResult::unresolvable("resourceclaim not available on the node")
        } else if self.devices.can_allocate(&self.claims, &node.name) {
            FitResult::Fits
        } else {
            FitResult::unresolvable("cannot allocate all claims")
        }
    }
}
