//! Restricts volumes that only one pod can use: disks that are specified in the pod itself, and
//! claims with the access mode ReadWriteOncePod (upstream `plugins/volumerestrictions`).

use clustersim_base::{Name, SortedSet};
use clustersim_objects::pod::Volume;
use clustersim_objects::volume::AccessMode;
use clustersim_objects::{Object, PodSpec};
use serde_json::Value;

use super::{Cycle, Filter, FitResult, Plugin, PluginId, PreFilter};
use crate::Unfit;
use crate::nodes::NodeInfo;
use crate::pods::PodInfo;
use crate::queue::ClusterEvent;

pub struct VolumeRestrictions;

struct State<'a> {
    spec: &'a PodSpec,
    /// The pod's claims with ReadWriteOncePod.
    exclusive: SortedSet<Name>,
    /// The number of times that other pods use these claims.
    conflicts: i64,
}

const DISKS: [&str; 4] = ["gcePersistentDisk", "awsElasticBlockStore", "iscsi", "rbd"];

fn names_disk(spec: &PodSpec) -> bool {
    spec.volumes.iter().any(|volume| DISKS.iter().any(|disk| volume.rest.get(disk).is_some()))
}

/// Whether two volumes are the same disk and can't be used together (`isVolumeConflict`).
fn is_same_disk(one: &Volume, other: &Volume) -> bool {
    let both = |disk: &str| one.rest.get(disk).zip(other.rest.get(disk));
    let same = |(one, other): (&Value, &Value), field: &str| one[field] == other[field];
    let read_only = |(one, other): (&Value, &Value)| one["readOnly"] == true && other["readOnly"] == true;
    let or = |value: &Value, default: &str| value.as_str().unwrap_or(default).to_owned();
    both("gcePersistentDisk").is_some_and(|disks| same(disks, "pdName") && !read_only(disks))
        || both("awsElasticBlockStore").is_some_and(|disks| same(disks, "volumeID"))
        || both("iscsi").is_some_and(|disks| same(disks, "iqn") && !read_only(disks))
        || both("rbd").is_some_and(|disks| {
            let monitors = |disk: &Value| disk["monitors"].as_array().cloned().unwrap_or_default();
            let (one, other) = disks;
            monitors(one).iter().any(|monitor| monitors(other).contains(monitor))
                && or(&one["pool"], "rbd") == or(&other["pool"], "rbd")
                && same(disks, "image")
                && !read_only(disks)
        })
}

fn share_disk(one: &PodSpec, other: &PodSpec) -> bool {
    one.volumes.iter().any(|volume| other.volumes.iter().any(|theirs| is_same_disk(volume, theirs)))
}

impl Plugin for VolumeRestrictions {
    fn id(&self) -> PluginId {
        PluginId::VolumeRestrictions
    }

    fn pre_filter<'a>(&self, cycle: Cycle<'a>) -> PreFilter<'a> {
        let spec = cycle.pod.spec();
        if spec.volumes.is_empty() {
            return PreFilter::Skip;
        }
        let volumes = cycle.snapshot.volumes();
        let mut exclusive = SortedSet::new();
        for used in cycle.pod.claims().filter(|used| !used.ephemeral) {
            let Some(claim) = volumes.claim(cycle.pod.namespace(), &used.name) else {
                return PreFilter::Reject(Unfit::NoClaim(used.name.clone()).into());
            };
            if claim.spec.access_modes.contains(&AccessMode::ReadWriteOncePod) {
                exclusive.insert(used.name);
            }
        }
        let conflicts =
            exclusive.iter().filter(|claim| volumes.is_used(&cycle.pod.pod().claim_key(claim))).count() as i64;
        if conflicts == 0 && !names_disk(spec) {
            return PreFilter::Skip;
        }
        PreFilter::Run(Box::new(State { spec, exclusive, conflicts }))
    }

    fn hint(&self, event: &ClusterEvent, cycle: Cycle<'_>) -> bool {
        match event {
            ClusterEvent::NodeAdded(_) => true,
            ClusterEvent::PodRemoved(gone) => {
                let claims: SortedSet<Name> =
                    gone.claims().filter(|used| !used.ephemeral).map(|used| used.name).collect();
                gone.namespace() == cycle.pod.namespace()
                    && (share_disk(cycle.pod.spec(), gone.spec())
                        || cycle.pod.claims().any(|used| claims.contains(&used.name)))
            }
            ClusterEvent::StorageAdded(Object::PersistentVolumeClaim(claim)) => cycle.pod.uses_claim(claim),
            _ => false,
        }
    }
}

impl Filter for State<'_> {
    fn verdict(&self, node: &NodeInfo) -> FitResult {
        if names_disk(self.spec) && node.pods.iter().any(|pod| share_disk(self.spec, pod.spec())) {
            return FitResult::unschedulable(Unfit::DiskInUse);
        }
        if self.conflicts > 0 {
            // The text of v1.34 (k/k PR 129145).
            let why = Unfit::ClaimInUse;
            return FitResult::unschedulable(why);
        }
        FitResult::Fits
    }

    /// As upstream, this does not compare the pods' namespaces.
    fn change(&mut self, pod: &PodInfo, _node: &NodeInfo, times: i64) {
        let shared = pod.claims().filter(|used| !used.ephemeral && self.exclusive.contains(&used.name)).count();
        self.conflicts += times * shared as i64;
    }
}
