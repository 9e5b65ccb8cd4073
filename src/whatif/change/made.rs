//! The objects that advice and savings make or edit. They pass the same [`Intake`] as a user's
//! manifests, so no trial simulates or recommends an object that an API server would refuse.

use clustersim_objects::intake::Intake;
use clustersim_objects::validation::Violation;
use clustersim_objects::{Kind, Object};
use serde_json::Value;

/// The object of a new manifest. `None` if it is not valid.
pub fn created(kind: Kind, manifest: Value) -> Option<Object> {
    let object = Object::from_json_as(kind, manifest).ok()?;
    violations(&object).is_empty().then_some(object)
}

/// The object of an edited manifest. `None` if the edit has made it invalid. The old object may
/// have violations of its own, for example where an import has removed values.
pub fn edited(old: &Object, manifest: Value) -> Option<Object> {
    let new = Object::from_json_as(old.kind(), manifest).ok()?;
    let mut added = violations(&new);
    if !added.is_empty() {
        let known = violations(old);
        added.retain(|violation| !known.contains(violation));
    }
    added.is_empty().then_some(new)
}

fn violations(object: &Object) -> Vec<Violation> {
    Intake::new(object.kind(), None, Default::default()).accept(object.to_json()).violations
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const KIND: Kind = Kind::HorizontalPodAutoscaler;

    fn autoscaler(name: &str, min_replicas: u32) -> Value {
        let target = json!({ "apiVersion": "apps/v1", "kind": "Deployment", "name": "web" });
        json!({
            "apiVersion": "autoscaling/v2",
            "metadata": { "name": name, "namespace": "default" },
            "spec": { "scaleTargetRef": target, "minReplicas": min_replicas, "maxReplicas": 5 },
        })
    }

    #[test]
    fn a_new_object_has_no_violation() {
        for (name, min_replicas, is_valid) in [("web", 5, true), ("web", 6, false), ("Not valid", 5, false)] {
            assert_eq!(created(KIND, autoscaler(name, min_replicas)).is_some(), is_valid, "{name} {min_replicas}");
        }
    }

    #[test]
    fn an_edit_may_keep_a_violation_but_adds_none() {
        for name in ["web", "Not valid"] {
            let old = Object::from_json_as(KIND, autoscaler(name, 3)).unwrap();
            assert!(edited(&old, autoscaler(name, 5)).is_some(), "{name}");
            assert!(edited(&old, autoscaler(name, 6)).is_none(), "{name}");
        }
    }
}
