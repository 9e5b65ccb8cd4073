//! Checks that a node can reach the pod's bound volumes, and that its other claims can be bound
//! there, to an existing volume or to a new one (upstream `plugins/volumebinding`). The scheduler
//! assumes the bindings for the chosen node and writes them before it binds the pod.
//!
//! Since 1.37, the plugin also prefers the nodes on which the claims leave the most storage free.

use clustersim_base::{KubernetesVersion, ReleaseRule};
use clustersim_objects::Object;

use super::node_resources::interpolate;
use super::{Cycle, Filter, FitResult, Plugin, PluginId, PreFilter, Score};
use crate::Unfit;
use crate::nodes::{NodeInfo, Slot};
use crate::pods::PodInfo;
use crate::queue::ClusterEvent;
use crate::volumes::{PodClaims, StorageUse, Volumes};

pub struct VolumeBinding {
    pub release: KubernetesVersion,
    pub shape: Vec<(i64, i64)>,
}

/// The storage that a pod's claims would use, with the scores for it.
struct Scorer<'a> {
    state: State<'a>,
    shape: Vec<(i64, i64)>,
}

struct State<'a> {
    volumes: &'a Volumes,
    claims: PodClaims<'a>,
}

impl Plugin for VolumeBinding {
    fn id(&self) -> PluginId {
        PluginId::VolumeBinding
    }

    fn pre_filter<'a>(&self, cycle: Cycle<'a>) -> PreFilter<'a> {
        if !cycle.pod.shape.uses_claims {
            return PreFilter::Skip;
        }
        let volumes = cycle.snapshot.volumes();
        match volumes.claims_of(cycle.pod) {
            Err(why) => PreFilter::Reject(why.into()),
            // The pod is tried again after the volume controller has bound these claims.
            Ok(claims) if !claims.immediate.is_empty() => PreFilter::Reject(Unfit::UnboundClaim.into()),
            Ok(claims) => PreFilter::Run(Box::new(State { volumes, claims })),
        }
    }

    fn pre_score<'a>(&self, cycle: Cycle<'a>, _feasible: &[Slot]) -> Option<Box<dyn Score + 'a>> {
        if !cycle.pod.shape.uses_claims || !self.release.has(ReleaseRule::StorageCapacityScoring) {
            return None;
        }
        let volumes = cycle.snapshot.volumes();
        let claims = volumes.claims_of(cycle.pod).ok().filter(|claims| !claims.delayed.is_empty())?;
        Some(Box::new(Scorer { state: State { volumes, claims }, shape: self.shape.clone() }))
    }

    fn never_skips_score(&self) -> bool {
        self.release.has(ReleaseRule::StorageCapacityScoring)
    }

    fn hint(&self, event: &ClusterEvent, cycle: Cycle<'_>) -> bool {
        match event {
            ClusterEvent::NodeAdded(_) => true,
            ClusterEvent::NodeChanged { old, new } => old.meta.labels != new.meta.labels,
            ClusterEvent::StorageAdded(object) => match object {
                Object::PersistentVolumeClaim(claim) => cycle.pod.uses_claim(claim),
                Object::PersistentVolume(_)
                | Object::StorageClass(_)
                | Object::CsiNode(_)
                | Object::CsiStorageCapacity(_) => true,
                _ => false,
            },
            ClusterEvent::StorageChanged { old, new } => match (old, new) {
                (_, Object::PersistentVolumeClaim(claim)) => cycle.pod.uses_claim(claim),
                (_, Object::PersistentVolume(_)) => true,
                (Object::StorageClass(old), Object::StorageClass(new)) => {
                    old.allowed_topologies != new.allowed_topologies
                }
                (Object::CsiStorageCapacity(old), Object::CsiStorageCapacity(new)) => {
                    new.limit().is_some_and(|new| old.limit().is_none_or(|old| new > old))
                }
                // Upstream only checks the drivers of the pod's inline volumes here, not those of
                // its claims (isSchedulableAfterCSIDriverChange). So a pod whose claim lacked
                // capacity must wait for another event.
                (Object::CsiDriver(old), Object::CsiDriver(new)) => {
                    old.has_storage_capacity()
                        && !new.has_storage_capacity()
                        && has_inline_volume_of(cycle.pod, &new.meta.name)
                }
                _ => false,
            },
            _ => false,
        }
    }
}

fn has_inline_volume_of(pod: &PodInfo, driver: &str) -> bool {
    let named = |volume: &clustersim_objects::pod::Volume| {
        volume.rest.get("csi").is_some_and(|csi| csi["driver"].as_str() == Some(driver))
    };
    pod.spec().volumes.iter().any(named)
}

impl Score for Scorer<'_> {
    /// The rounded mean over the storage classes (`volumebinding/scorer.go`).
    fn score(&self, node: &NodeInfo) -> i64 {
        let uses = self.state.volumes.use_on(&self.state.claims, node.node());
        if uses.is_empty() {
            return 0;
        }
        let mut sum = 0;
        for &StorageUse { requested, capacity } in uses.values() {
            let is_full = capacity == 0 || requested > capacity;
            let percent = if is_full { 100 } else { (i128::from(requested) * 100 / i128::from(capacity)) as i64 };
            sum += interpolate(&self.shape, percent);
        }
        (sum as f64 / uses.len() as f64).round() as i64
    }
}

impl Filter for State<'_> {
    fn verdict(&self, node: &NodeInfo) -> FitResult {
        let (conflicts, _) = self.volumes.find(&self.claims, node.node());
        let reasons: super::Reasons = [
            // The text of v1.34 (k/k PR 129887). Earlier versions reported "had volume node
            // affinity conflict".
            (conflicts.of_affinity, Unfit::VolumeAffinity.text()),
            (conflicts.nothing_to_bind, Unfit::NoVolume.text()),
            (conflicts.too_little_space, "node(s) did not have enough free storage".into()),
            (
                conflicts.no_such_volume,
                "node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)".into(),
            ),
        ]
        .into_iter()
        .filter(|(applies, _)| *applies)
        .map(|(_, reason)| reason)
        .collect();
        if conflicts.any() {
            FitResult::Rejected { code: super::Code::UnschedulableAndUnresolvable, reasons }
        } else {
            FitResult::Fits
        }
    }

    fn fits(&self, node: &NodeInfo) -> bool {
        !self.volumes.find(&self.claims, node.node()).0.any()
    }
}
