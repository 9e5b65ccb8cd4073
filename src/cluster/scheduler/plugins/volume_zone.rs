//! Rejects nodes outside of the zone or region with which a volume is labelled (upstream
//! `plugins/volumezone`).

use clustersim_base::{Name, SortedSet};
use clustersim_objects::node::labels::{OLD_REGION, OLD_ZONE, REGION, ZONE};
use clustersim_objects::{Object, PersistentVolume};

use super::{Cycle, Filter, FitResult, Plugin, PluginId, PreFilter};
use crate::Unfit;
use crate::nodes::NodeInfo;
use crate::queue::ClusterEvent;

pub struct VolumeZone;

/// A node label and the values that are allowed for it.
type Topology = (&'static str, SortedSet<Name>);

struct State(Vec<Topology>);

const LABELS: [&str; 4] = [OLD_ZONE, OLD_REGION, ZONE, REGION];

/// The zones and regions of a volume. Several zones are separated by `__`
/// (`volumehelpers.LabelZonesToSet`). A label that contains an empty zone is ignored.
fn topologies(volume: &PersistentVolume) -> Vec<Topology> {
    let of = |label: &'static str| {
        let zones: SortedSet<Name> = volume.meta.label(label)?.split("__").map(|zone| Name::new(zone.trim())).collect();
        (!zones.iter().any(|zone| zone.is_empty())).then_some((label, zones))
    };
    LABELS.into_iter().filter_map(of).collect()
}

impl Plugin for VolumeZone {
    fn id(&self) -> PluginId {
        PluginId::VolumeZone
    }

    fn pre_filter<'a>(&self, cycle: Cycle<'a>) -> PreFilter<'a> {
        if !cycle.pod.shape.uses_claims {
            return PreFilter::Skip;
        }
        let volumes = cycle.snapshot.volumes();
        let mut found = Vec::new();
        // VolumeBinding runs before this plugin and rejects missing and unbound claims. These
        // messages only appear if the profile disables it.
        for used in cycle.pod.claims().filter(|used| !used.ephemeral) {
            let Some(claim) = volumes.claim(cycle.pod.namespace(), &used.name) else {
                return PreFilter::Reject(Unfit::NoClaim(used.name.clone()).into());
            };
            let volume = &claim.spec.volume_name;
            if volume.is_empty() {
                let class = claim.class();
                match volumes.class(&class) {
                    _ if class.is_empty() => {
                        return PreFilter::Reject("PersistentVolumeClaim had no pv name and storageClass name".into());
                    }
                    None => {
                        return PreFilter::Reject(format!("storageclass.storage.k8s.io \"{class}\" not found").into());
                    }
                    Some(class) if class.waits_for_consumer() => continue,
                    Some(_) => return PreFilter::Reject("PersistentVolume had no name".into()),
                }
            }
            match volumes.volume(volume) {
                None => return PreFilter::Reject(format!("persistentvolume \"{volume}\" not found").into()),
                Some(volume) => found.extend(topologies(volume)),
            }
        }
        if found.is_empty() { PreFilter::Skip } else { PreFilter::Run(Box::new(State(found))) }
    }

    fn hint(&self, event: &ClusterEvent, cycle: Cycle<'_>) -> bool {
        match event {
            ClusterEvent::NodeAdded(_) => true,
            ClusterEvent::NodeChanged { old, new } => old.meta.labels != new.meta.labels,
            ClusterEvent::StorageAdded(Object::StorageClass(class)) => class.waits_for_consumer(),
            ClusterEvent::StorageAdded(Object::PersistentVolume(_)) => true,
            ClusterEvent::StorageAdded(Object::PersistentVolumeClaim(claim))
            | ClusterEvent::StorageChanged { new: Object::PersistentVolumeClaim(claim), .. } => {
                cycle.pod.uses_claim(claim)
            }
            ClusterEvent::StorageChanged { old: Object::PersistentVolume(old), new: Object::PersistentVolume(new) } => {
                topologies(old) != topologies(new)
            }
            _ => false,
        }
    }
}

impl Filter for State {
    fn verdict(&self, node: &NodeInfo) -> FitResult {
        let labels = node.labels();
        // In a cluster with a single zone, nodes may have no zone labels.
        if !LABELS.iter().any(|label| labels.contains_key(*label)) {
            return FitResult::Fits;
        }
        let present = |label: &'static str| match label {
            OLD_ZONE => ZONE,
            OLD_REGION => REGION,
            other => other,
        };
        let holds = |(label, values): &Topology| {
            labels.get(*label).or_else(|| labels.get(present(label))).is_some_and(|value| values.contains(value))
        };
        if self.0.iter().all(holds) { FitResult::Fits } else { FitResult::unresolvable(Unfit::VolumeZone) }
    }
}
