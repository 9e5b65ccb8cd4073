//! What the inputs add to a finding: the file and line that it is about, and the doubt about its
//! cause if the cluster is only assumed.

use clustersim_analysis::model::path_name;
use clustersim_clients::operator::apply;
use clustersim_objects::{Key, Kind, Object, Pod};
use clustersim_scheduler::Unfit;
use clustersim_simulator::engine::obstacle::Obstacle;

use super::{About, Class, Finding};
use crate::run::ObservedRun;

pub const NO_DUMP: &str = "without a dump, it is not known whether the cluster has what the change adds";

/// Gives each finding the place of a manifest. Those of changed objects come first.
pub fn locate(run: &ObservedRun, found: &mut [Finding]) {
    let inputs = &run.experiment.inputs;
    for finding in found.iter_mut().filter(|_| !inputs.all.is_empty()) {
        let subject = if let About::Object(key) = &finding.subject { Some(key) } else { None };
        let own = || subject.into_iter().chain(&finding.gauges);
        let hit =
            run.written.iter().filter(|key| key.kind().is_workload() && finding.workloads.contains(&path_name(key)));
        let mut keys = own().filter(|key| run.written.contains(*key)).chain(hit).chain(own());
        finding.location = match finding.subject {
            About::Change(..) | About::Topic(_) if finding.location.is_some() => continue,
            About::Change(..) if finding.class == Class::Blocked => {
                inputs.first_refused().or_else(|| inputs.location(&run.applied().find(|it| is_refused(run, it))?.key()))
            }
            About::Change(..) | About::Object(_) | About::Topic(_) => keys.find_map(|key| inputs.location(key)),
        };
    }
}

/// Whether a manifest has had no effect, although it differs from the object.
pub fn is_refused(run: &ObservedRun, manifest: &Object) -> bool {
    let key = manifest.key();
    !run.written.contains(&key) && run.get(&key).is_none_or(|live| apply::merged(manifest, None, live) != *live)
}

/// Whether manifests meet a cluster that has only what the old ones need.
pub fn lacks_dump(run: &ObservedRun) -> bool {
    run.experiment.question.manifests.is_some() && run.applied().next().is_some()
}

/// Whether the real cluster may have what a Pending pod lacks in the assumed one.
pub fn may_exist(run: &ObservedRun, pod: &Pod, obstacle: &Obstacle) -> bool {
    let Some(manifests) = run.experiment.question.manifests.as_ref().filter(|_| lacks_dump(run)) else { return false };
    let is_absurd = crate::change::assumed::has_absurd_request(&pod.spec);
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
