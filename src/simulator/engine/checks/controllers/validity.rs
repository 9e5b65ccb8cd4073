//! Full check: the writes of controllers pass the validation that outside clients get.
//!
//! The simulated API server applies only the last step of an [`Intake`] to typed writes, and none
//! to a status. A controller could therefore store what a real API server refuses.

use clustersim_apiserver::{key_of, version_after};
use clustersim_base::KubernetesVersion;
use clustersim_objects::intake::Intake;
use clustersim_objects::validation::{Violation, Violations};
use clustersim_objects::{Kind, Object};
use clustersim_protocol::wire::api::{Part, Verb};

use super::Sent;
use crate::engine::checks::{Breach, breach};

pub(super) fn invalid_write(sent: &Sent) -> Option<Breach> {
    let verb = &sent.request.verb;
    let key = key_of(verb).filter(|key| key.kind() != Kind::Lease)?;
    let violations = if let Verb::Create { object } = verb {
        of_creation(sent, object)
    } else if let Verb::Update { part, .. } | Verb::Patch { part, .. } = verb {
        let current = sent.truth.get(&key)?;
        // A write that the simulated server refuses, as for a conflict, stores nothing.
        let new = version_after(sent.release, sent.now, verb, current)?;
        of_update(sent.release, &current.object, &new, *part)
    } else {
        return None;
    };
    let first = violations.first()?;
    Some(breach!("{} writes a version of {key} that a real API server would not store: {first}", sent.from))
}

fn of_document(release: KubernetesVersion, object: &Object) -> Vec<Violation> {
    Intake::new(object.kind(), None, release).read(&mut object.to_json()).violations
}

/// A scenario or a dump may have an invalid template. Its controller is not to blame for the copy.
fn of_creation(sent: &Sent, object: &Object) -> Vec<Violation> {
    let mut found = of_document(sent.release, object);
    // The model takes each provisioner for a CSI driver, also one such as `rancher.io/local-path`,
    // whose name no driver can have.
    found.retain(|violation| !["spec.csi.driver", "spec.attacher"].contains(&&*violation.path));
    if object.as_volume_attachment().is_some_and(|attachment| attachment.spec.attacher.contains('/')) {
        found.retain(|violation| !violation.path.starts_with("metadata.finalizers"));
    }
    let meta = object.meta();
    let may_be_copied = || match meta.controller() {
        Some(owner) => {
            sent.owner(owner, &meta.namespace).is_none_or(|owner| !of_document(sent.release, &owner.object).is_empty())
        }
        // The claims of a StatefulSet have no owner.
        None => object.kind() == Kind::PersistentVolumeClaim,
    };
    if found.is_empty() || may_be_copied() { Vec::new() } else { found }
}

/// The violations that the old version did not have.
fn of_update(release: KubernetesVersion, old: &Object, new: &Object, part: Part) -> Vec<Violation> {
    let mut intake = Intake::new(new.kind(), None, release);
    intake.is_of_status = part == Part::Status;
    let mut found = intake.update(old, new).violations;
    // An intake drops a repeated owner silently, but a typed write would keep it.
    let owners = &new.meta().owner_references;
    for (number, owner) in owners.iter().enumerate() {
        if owners[..number].contains(owner) && *owners != old.meta().owner_references {
            found.duplicate("metadata.ownerReferences", owner.name.as_str());
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn set(owners: &[&str], ready: u64) -> Object {
        let owner = |it| json!({ "apiVersion": "v1", "kind": "Pod", "name": it, "uid": it, "controller": true });
        let owners = Vec::from_iter(owners.iter().map(owner));
        let set = json!({
            "metadata": { "name": "web", "namespace": "shop", "ownerReferences": owners },
            "status": { "replicas": 2, "readyReplicas": ready },
        });
        Object::from_json_as(Kind::ReplicaSet, set).unwrap()
    }

    #[test]
    fn an_update_may_add_no_violation() {
        for (old, new, part, path) in [
            (set(&[], 0), set(&[], 2), Part::Status, None),
            (set(&[], 0), set(&[], 3), Part::Status, Some("status.readyReplicas")),
            (set(&[], 3), set(&["a"], 3), Part::Main, None),
            (set(&["a"], 0), set(&["a", "a"], 0), Part::Main, Some("metadata.ownerReferences")),
            (set(&["a"], 0), set(&["a", "b"], 0), Part::Main, Some("metadata.ownerReferences")),
        ] {
            assert_eq!(
                of_update(KubernetesVersion::default(), &old, &new, part).first().map(|violation| &*violation.path),
                path
            );
        }
    }
}
