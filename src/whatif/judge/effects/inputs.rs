//! What the inputs say about a refusal, and about a Pending pod if the cluster is only assumed.

use clustersim_clients::operator::apply;
use clustersim_objects::{Key, Kind, Object, Pod};
use clustersim_scheduler::Unfit;
use clustersim_simulator::engine::obstacle::Obstacle;

use crate::run::ObservedRun;

pub const NO_DUMP: &str = "without a dump, it is not known whether the cluster has what the change adds";

/// Whether a manifest has had no effect, although it differs from the object.
pub fn is_refused(run: &ObservedRun, manifest: &Object) -> bool {
    let key = manifest.key();
    !run.written.contains(&key) && run.get(&key).is_none_or(|live| apply::merged(manifest, None, live) != *live)
}

/// Whether the real cluster may have what a Pending pod lacks in the assumed one.
pub fn may_exist(run: &ObservedRun, pod: &Pod, obstacle: &Obstacle) -> bool {
    let Some(manifests) = run.experiment.question.manifests.as_ref().filter(|_| run.edit().lacks_dump()) else {
        return false;
    };
    let is_absurd = clustersim_scenario::fitting::has_absurd_request(&pod.spec);
    let may_have_room = manifests.grows && !is_absurd;
    let is_unknown = |kind: Kind, namespace: &str, name: &str| run.old(&Key::new(kind, namespace, name)).is_none();
    let may_differ = |reason: &Unfit| match reason {
        Unfit::NoClaim(claim) => is_unknown(Kind::PersistentVolumeClaim, &pod.meta.namespace, claim),
        Unfit::NodeAffinity | Unfit::PodAffinity | Unfit::SpreadLabel | Unfit::UnboundClaim | Unfit::NoVolume => true,
        Unfit::ClaimInUse | Unfit::DiskInUse => false,
        _ => may_have_room,
    };
    match obstacle {
        Obstacle::NoStorageClass(class) => is_unknown(Kind::StorageClass, "", class),
        Obstacle::TooLarge { .. } => may_have_room,
        Obstacle::Unschedulable { why, .. } => !is_absurd && why.any(may_differ),
        _ => false,
    }
}
