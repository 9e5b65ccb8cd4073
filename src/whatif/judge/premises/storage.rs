//! What becomes of the data in volumes.

use clustersim_analysis::model::path_name;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind, Object};

use super::{altered, doubt, harm};
use crate::assumption::Premise;
use crate::judge::{Explanation, Finding, Risk};
use crate::run::{ObservedRun, state};

/// Contradicted by a volume that is deleted with its claim.
pub fn deleted_claims(run: &ObservedRun) -> Premise {
    let claims = state::of_kind(&run.before, Kind::PersistentVolumeClaim);
    let deleted = claims.filter(|(key, old)| {
        run.get(key).is_none_or(|new| new.meta().is_deleting() || new.meta().uid != old.meta().uid)
    });
    let cases = deleted.map(|(key, claim)| (path_name(key), Vec::from_iter(lost_data(run, key, claim))));
    Premise::checked("the data of the deleted PersistentVolumeClaims {} is not needed", cases)
}

fn lost_data(run: &ObservedRun, key: &Key, claim: &Object) -> Option<Finding> {
    // The claim of an ephemeral volume is meant to end with its pod.
    let is_ephemeral = claim.meta().controller().is_some_and(|owner| owner.kind == "Pod");
    let volume = Key::new(Kind::PersistentVolume, "", &claim.as_persistent_volume_claim()?.spec.volume_name);
    let policy = run.object(&volume).filter(|_| !is_ephemeral && !claim.meta().is_deleting())?.to_json();
    let summary = format!("the data of the PersistentVolumeClaim {} is lost", path_name(key));
    if run.experiment.knowledge.assumed.iter().any(|it| it.is(&volume)) {
        let why = Explanation::new("the claim is deleted").unsure("the dump lacks its volume, which may be retained");
        return Some(harm(Risk::LostData, key, summary, why));
    }
    let why = Explanation::new("the claim is deleted, and its volume has the reclaim policy Delete")
        .instead("keep the claim, or first set the policy of its volume to Retain");
    (policy.text("spec.persistentVolumeReclaimPolicy") != "Retain").then(|| harm(Risk::LostData, key, summary, why))
}

/// Contradicted by a policy that begins to delete data, and by pods that begin to share a claim
/// which only one node can mount.
pub fn uses(run: &ObservedRun) -> Premise {
    let cases = altered(run).filter_map(|(key, old, new)| {
        let found = [deleting_policy(key, old?, new), shared_claim(run, key, old?, new)];
        Some((path_name(key), found.into_iter().flatten().collect::<Vec<_>>())).filter(|it| !it.1.is_empty())
    });
    Premise::checked("the volumes of {} keep their data", cases)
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

fn shared_claim(run: &ObservedRun, key: &Key, old: &Object, new: &Object) -> Option<Finding> {
    let has_several = |it: &Object| it.pods() > 1 || (!state::recreates(it) && state::max_unavailable(it, 1) == 0);
    (key.kind() == Kind::Deployment && has_several(new) && !has_several(old)).then_some(())?;
    let mut claims = run.pods(key).flat_map(|pod| pod.claims().map(|claim| pod.claim_key(&claim.name)));
    let is_exclusive = |claim: &Object| claim.to_json().list("spec.accessModes").iter().all(|it| it == "ReadWriteOnce");
    let claim = claims.find(|claim| run.get(claim).is_some_and(is_exclusive))?;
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
pub fn lucky_attachments(run: &ObservedRun) -> Vec<Finding> {
    let mut found = Vec::new();
    for (key, old, new) in altered(run).filter(|(key, ..)| key.kind() == Kind::Deployment) {
        let (Some(old), Some(spec)) = (old, new.pod_spec()) else { continue };
        let overlaps = old.pods() > 0
            && new.pods() > 0
            && !state::same_template(old, new)
            && state::max_unavailable(new, new.pods()) < new.pods();
        let is_near_itself = spec.affinity.iter().flat_map(|it| &it.pod_affinity).any(|it| !it.required.is_empty());
        let nodes = run.all(Kind::Node).filter(|(_, it)| spec.selects_node(&it.meta().name, &it.meta().labels));
        if run.experiment.question.manifests.is_none()
            || !overlaps
            || run.goals.contains(key)
            || is_near_itself
            || new.workload().is_some_and(|workload| workload.template.node().is_some())
            || nodes.count() < 2
        {
            continue;
        }
        let claims = spec.volumes.iter().filter_map(|volume| volume.persistent_volume_claim.as_ref());
        let mut claims = claims.map(|used| Key::new(Kind::PersistentVolumeClaim, key.namespace(), &used.claim_name));
        if let Some(claim) = claims.find(|claim| is_attached_once(run, claim)) {
            let summary = format!("the rollout of {} may not finish on a cluster with more nodes", path_name(key));
            let cause = format!(
                "a new pod on another node can't attach the ReadWriteOnce volume of {claim} while an old one runs"
            );
            found.push(doubt(Risk::SharedClaim, key, summary, cause).detailed("roll-out"));
        }
    }
    found
}

fn is_attached_once(run: &ObservedRun, key: &Key) -> bool {
    let Some(claim) = run.old(key).and_then(Object::as_persistent_volume_claim) else { return false };
    let volume = run.old(&Key::new(Kind::PersistentVolume, "", &claim.spec.volume_name));
    let spec = volume.map(|volume| volume.to_json()["spec"].take()).unwrap_or_default();
    let names = format!("{} {}", claim.class(), spec["csi"]["driver"]);
    spec["accessModes"] == serde_json::json!(["ReadWriteOnce"])
        && spec["csi"].is_object()
        && !NOT_ATTACHED.iter().any(|word| names.contains(word))
}
