//! What becomes of the data in volumes.

use clustersim_analysis::model::path_name;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind, Object};

use super::{doubt, harm};
use crate::judge::Edit;
use crate::judge::Ruling;
use crate::judge::{Class, Explanation, Finding, Risk};
use crate::state;

/// Contradicted by a volume that is deleted with its claim.
pub fn deleted_claims(edit: &Edit) -> Ruling {
    let claims = state::of_kind(edit.before, Kind::PersistentVolumeClaim);
    let deleted = claims.filter(|(key, old)| {
        edit.get(key).is_none_or(|new| new.meta().is_deleting() || new.meta().uid != old.meta().uid)
    });
    let cases = deleted.map(|(key, claim)| (path_name(key), Vec::from_iter(lost_data(edit, key, claim))));
    Ruling::checked("the data of the deleted PersistentVolumeClaims {} is not needed", cases)
}

fn lost_data(edit: &Edit, key: &Key, claim: &Object) -> Option<Finding> {
    // The claim of an ephemeral volume is meant to end with its pod.
    let is_ephemeral = claim.meta().controller().is_some_and(|owner| owner.kind == "Pod");
    let volume = Key::new(Kind::PersistentVolume, "", &claim.as_persistent_volume_claim()?.spec.volume_name);
    let policy = edit.object(&volume).filter(|_| !is_ephemeral && !claim.meta().is_deleting())?.to_json();
    let summary = format!("the data of the PersistentVolumeClaim {} is lost", path_name(key));
    if edit.experiment.knowledge.assumed.iter().any(|it| it.is(&volume)) {
        let why = Explanation::new("the claim is deleted").unsure("the dump lacks its volume, which may be retained");
        return Some(harm(Risk::LostData, key, summary, why));
    }
    let why = Explanation::new("the claim is deleted, and its volume has the reclaim policy Delete")
        .instead("keep the claim, or first set the policy of its volume to Retain");
    (policy.text("spec.persistentVolumeReclaimPolicy") != "Retain").then(|| harm(Risk::LostData, key, summary, why))
}

/// Contradicted by a policy that begins to delete data, and by pods that begin to share a claim
/// which only one node can mount.
pub fn uses(edit: &Edit) -> Ruling {
    let cases = edit.altered().filter_map(|(key, old, new)| {
        let found = [deleting_policy(key, old?, new), shared_claim(edit, key, old?, new)];
        Some((path_name(key), found.into_iter().flatten().collect::<Vec<_>>())).filter(|it| !it.1.is_empty())
    });
    Ruling::checked("the volumes of {} keep their data", cases)
}

fn deleting_policy(key: &Key, old: &Object, new: &Object) -> Option<Finding> {
    const POLICIES: [(Kind, &str); 3] = [
        (Kind::StatefulSet, "spec.persistentVolumeClaimRetentionPolicy.whenScaled"),
        (Kind::StatefulSet, "spec.persistentVolumeClaimRetentionPolicy.whenDeleted"),
        (Kind::PersistentVolume, "spec.persistentVolumeReclaimPolicy"),
    ];
    let deletes = |object: &Object, field: &str| object.to_json().text(field) == "Delete";
    let (_, field) = POLICIES.iter().find(|it| it.0 == key.kind() && !deletes(old, it.1) && deletes(new, it.1))?;
    Some(doubt(Risk::Retention, key, format!("{key} no longer retains its data"), format!("{field} is now Delete")))
}

fn shared_claim(edit: &Edit, key: &Key, old: &Object, new: &Object) -> Option<Finding> {
    let has_several = |it: &Object| it.pods() > 1 || (!state::recreates(it) && state::max_unavailable(it, 1) == 0);
    (key.kind() == Kind::Deployment && has_several(new) && !has_several(old)).then_some(())?;
    let mut claims = edit.pods(key).flat_map(|pod| pod.claims().map(|claim| pod.claim_key(&claim.name)));
    let is_exclusive = |claim: &Object| claim.to_json().list("spec.accessModes").iter().all(|it| it == "ReadWriteOnce");
    let claim = claims.find(|claim| edit.get(claim).is_some_and(is_exclusive))?;
    let summary = format!("several pods of {} now use the PersistentVolumeClaim {}", path_name(key), path_name(&claim));
    Some(doubt(
        Risk::SharedClaim,
        key,
        summary,
        "it is ReadWriteOnce, so they need the same node and write the same files",
    ))
}

/// Words in the names of classes whose volumes tie pods to one node, or need no attachment.
const NOT_ATTACHED: [&str; 8] = ["local", "hostpath", "lvm", "zfs", "nfs", "smb", "cephfs", "efs"];

/// The roll-outs that succeed only because the assumed cluster has one node in the zone of a disk.
pub fn lucky_attachments(edit: &Edit) -> Vec<Finding> {
    let mut found = Vec::new();
    for (key, old, new) in edit.altered().filter(|(key, ..)| key.kind() == Kind::Deployment) {
        let (Some(old), Some(spec)) = (old, new.pod_spec()) else { continue };
        let overlaps = old.pods() > 0
            && new.pods() > 0
            && !state::same_template(old, new)
            && state::max_unavailable(new, new.pods()) < new.pods();
        let is_near_itself = spec.affinity.iter().flat_map(|it| &it.pod_affinity).any(|it| !it.required.is_empty());
        let nodes = edit.all(Kind::Node).filter(|(_, it)| spec.selects_node(&it.meta().name, &it.meta().labels));
        if edit.experiment.question.manifests.is_none()
            || !overlaps
            || state::is_rolling(new)
            || is_near_itself
            || new.workload().is_some_and(|workload| workload.template.node().is_some())
            || nodes.count() < 2
        {
            continue;
        }
        let claims = spec.volumes.iter().filter_map(|volume| volume.persistent_volume_claim.as_ref());
        let mut claims = claims.map(|used| Key::new(Kind::PersistentVolumeClaim, key.namespace(), &used.claim_name));
        if let Some(claim) = claims.find(|claim| is_attached_once(edit, claim)) {
            let summary = format!("the rollout of {} may not finish on a cluster with more nodes", path_name(key));
            let cause = format!(
                "a new pod on another node can't attach the ReadWriteOnce volume of {claim} while an old one runs"
            );
            found.push(doubt(Risk::SharedClaim, key, summary, cause).detailed("roll-out"));
        }
    }
    found
}

fn is_attached_once(edit: &Edit, key: &Key) -> bool {
    let Some(claim) = edit.old(key).and_then(Object::as_persistent_volume_claim) else { return false };
    let volume = edit.old(&Key::new(Kind::PersistentVolume, "", &claim.spec.volume_name));
    let spec = volume.map(|volume| volume.to_json()["spec"].take()).unwrap_or_default();
    let names = format!("{} {}", claim.class(), spec["csi"]["driver"]);
    spec["accessModes"] == serde_json::json!(["ReadWriteOnce"])
        && spec["csi"].is_object()
        && !NOT_ATTACHED.iter().any(|word| names.contains(word))
}

/// The larger claims whose classes don't allow that (the admission plugin
/// PersistentVolumeClaimResize).
pub fn refused_growths(edit: &Edit) -> Vec<Finding> {
    edit.written.iter().filter_map(|key| refused_growth(edit, key)).collect()
}

fn refused_growth(edit: &Edit, key: &Key) -> Option<Finding> {
    let (old, new) = (edit.old(key)?.as_persistent_volume_claim()?, edit.get(key)?.as_persistent_volume_claim()?);
    let class = Key::new(Kind::StorageClass, "", &new.class());
    let stored = edit.get(&class).filter(|_| !edit.experiment.knowledge.assumed.iter().any(|it| it.is(&class)));
    if new.request() <= old.request() || stored.is_some_and(|class| class.to_json()["allowVolumeExpansion"] == true) {
        return None;
    }
    let why = Explanation::new("only a PersistentVolumeClaim whose StorageClass has allowVolumeExpansion can grow");
    let why =
        if stored.is_none() && !class.name().is_empty() { why.unsure(&format!("{class} is not known")) } else { why };
    Some(Finding::new(Class::Blocked, key, format!("the growth of {key} is refused"), why))
}
