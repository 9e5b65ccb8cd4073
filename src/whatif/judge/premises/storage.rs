//! What becomes of the data in volumes.

use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind, Object};
use clustersim_report::model::path_name;

use super::{altered, doubt, harm};
use crate::assumption::Premise;
use crate::judge::{Explanation, Finding, Risk};
use crate::run::{ObservedRun, state};

/// Contradicted by a volume that is deleted with its claim.
pub fn deleted_claims(run: &ObservedRun) -> Premise {
    let claims = state::of_kind(&run.before, Kind::PersistentVolumeClaim);
    let deleted = claims.filter(|(key, _)| run.get(key).is_none_or(|claim| claim.meta().is_deleting()));
    let cases = deleted.map(|(key, claim)| (path_name(key), Vec::from_iter(lost_data(run, key, claim))));
    Premise::checked("the data of the deleted claims {} is not needed", cases)
}

fn lost_data(run: &ObservedRun, key: &Key, claim: &Object) -> Option<Finding> {
    // The claim of an ephemeral volume is meant to end with its pod.
    let is_ephemeral = claim.meta().controller().is_some_and(|owner| owner.kind == "Pod");
    let volume = Key::new(Kind::PersistentVolume, "", &claim.as_persistent_volume_claim()?.spec.volume_name);
    let policy = run.object(&volume).filter(|_| !is_ephemeral && !claim.meta().is_deleting())?.to_json();
    let summary = format!("the data of the claim {} is lost", path_name(key));
    if run.experiment.knowledge.assumed.iter().any(|it| it.is(&volume)) {
        let why = Explanation::new("the claim is deleted").unsure("the dump lacks its volume, which may be retained");
        return Some(harm(Risk::LostData, key, summary, why));
    }
    let why = Explanation::new("the claim is deleted, and its volume has the reclaim policy Delete")
        .instead("keep the claim, or first set the policy of its volume to Retain");
    (policy.text("spec.persistentVolumeReclaimPolicy") != "Retain").then(|| harm(Risk::LostData, key, summary, why))
}

/// Contradicted by a policy that begins to delete data, and by the loss of the default class.
pub fn policies(run: &ObservedRun) -> Premise {
    const DELETING: [(Kind, &str); 3] = [
        (Kind::StatefulSet, "spec.persistentVolumeClaimRetentionPolicy.whenScaled"),
        (Kind::StatefulSet, "spec.persistentVolumeClaimRetentionPolicy.whenDeleted"),
        (Kind::PersistentVolume, "spec.persistentVolumeReclaimPolicy"),
    ];
    let is_default = |it: &Object| {
        it.meta().annotation("storageclass.kubernetes.io/is-default-class").is_some_and(|it| it == "true")
    };
    let cases = altered(run).filter_map(|(key, old, new)| {
        let old = old?;
        if key.kind() == Kind::StorageClass && is_default(old) && !is_default(new) {
            let (summary, cause) =
                (format!("{key} is no longer the default"), "new claims without a class stay Pending");
            let has_default = run.all(Kind::StorageClass).any(|(_, class)| is_default(class));
            return Some((
                key,
                Vec::from_iter((!has_default).then(|| doubt(Risk::BrokenReference, key, summary, cause))),
            ));
        }
        let mut fields = DELETING.iter().filter(|(kind, _)| *kind == key.kind()).map(|(_, field)| *field);
        let field =
            fields.find(|field| old.to_json().text(field) != "Delete" && new.to_json().text(field) == "Delete")?;
        let summary = format!("{key} no longer retains its data");
        Some((key, vec![doubt(Risk::Retention, key, summary, format!("{field} is now Delete"))]))
    });
    Premise::checked("new claims can do without the class of {}", cases)
}
