//! Whether a live object can take a patch, and then the next deployment of its unchanged manifest.
//!
//! A deployment writes the fields of the manifest back, and keeps the other fields of the patch. An
//! API server may refuse this mixture, such as a probe with two handlers.

use std::fmt;

use clustersim_base::KubernetesVersion;
use clustersim_clients::operator::apply::merged;
use clustersim_fields::Schema;
use clustersim_fields::apply::{Request, apply};
use clustersim_objects::Object;
use clustersim_objects::intake::Intake;
use clustersim_objects::validation::validate_update;
use serde_json::Value;

use crate::change::made;

/// Why a change belongs into the manifest, and not into a patch of the live object.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Hazard {
    Immutable,
    BreaksDeployment,
}

impl fmt::Display for Hazard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Hazard::Immutable => "an existing object can't be changed in this way",
            Hazard::BreaksDeployment => "the next deployment of the old manifest may fail",
        })
    }
}

/// `None` if the live object can be patched from the manifest `old` to `new`.
pub fn hazard(old: &Value, new: &Value) -> Option<Hazard> {
    let original = Object::from_json(old.clone()).ok()?;
    let before = with_defaults(old)?;
    let live = with_defaults(new)?;
    // Later releases allow more changes.
    let release = KubernetesVersion::OLDEST;
    let known = validate_update(&before, &before, release);
    let is_refused = validate_update(&before, &live, release).iter().any(|violation| !known.contains(violation));
    if is_refused || !Intake::new(live.kind(), None, release).forbidden_changes(&before, &live).is_empty() {
        return Some(Hazard::Immutable);
    }
    let is_valid = |result: Value| made::edited(&original, result).is_some();
    if !is_valid(merged(&original, Some(&original), &live).to_json()) {
        return Some(Hazard::BreaksDeployment);
    }
    // An object does not show which of its default values the user's manifest has.
    for manifest in [original.to_json(), without_defaults(&before, &live)] {
        if applied_on_the_server(&live, &manifest).is_some_and(|result| !is_valid(result)) {
            return Some(Hazard::BreaksDeployment);
        }
    }
    None
}

fn with_defaults(manifest: &Value) -> Option<Object> {
    let mut object = Object::from_json(manifest.clone()).ok()?;
    object.set_all_defaults();
    Some(object)
}

/// The result of server-side apply, which Helm 4 and Flux use.
fn applied_on_the_server(live: &Object, manifest: &Value) -> Option<Value> {
    let kind = live.kind();
    let request = Request {
        versions: None,
        schema: Schema::of_kind(kind.api_version(), kind.name())?,
        is_custom: false,
        api_version: kind.api_version(),
        subresource: "",
        ignored: &[],
        manager: "helm",
        now: "2000-01-01T00:00:00Z",
    };
    let mut result = apply(&request, Some(&live.to_json()), manifest, true).ok()?;
    result["metadata"].as_object_mut()?.remove("managedFields");
    Some(result)
}

/// The manifest of `before`, without the default values that differ in `after`.
fn without_defaults(before: &Object, after: &Object) -> Value {
    let mut manifest = before.to_json();
    let mut changed = Vec::new();
    collect_changed(&manifest["spec"], &after.to_json()["spec"], "/spec", &mut changed);
    for (parent, field) in changed {
        let mut shorter = manifest.clone();
        if let Some(Value::Object(fields)) = shorter.pointer_mut(&parent) {
            fields.remove(&field);
        }
        if with_defaults(&shorter).as_ref() == Some(before) {
            manifest = shorter;
        }
    }
    manifest
}

/// Adds each field of `old` that has another value in `new`, with the JSON pointer of its parent.
fn collect_changed(old: &Value, new: &Value, parent: &str, changed: &mut Vec<(String, String)>) {
    for (field, value) in old.as_object().into_iter().flatten() {
        if value.is_object() {
            collect_changed(value, &new[field], &format!("{parent}/{field}"), changed);
        } else if *value != new[field] {
            changed.push((parent.to_owned(), field.clone()));
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn workload(kind: &str, mut spec: Value, mut container: Value) -> Value {
        container["name"] = "main".into();
        container["image"] = "web:1".into();
        spec["selector"] = json!({ "matchLabels": { "app": "web" } });
        spec["template"] = json!({ "metadata": { "labels": { "app": "web" } }, "spec": { "containers": [container] } });
        json!({ "apiVersion": "apps/v1", "kind": kind, "metadata": { "name": "web", "namespace": "shop" }, "spec": spec })
    }

    #[test]
    fn a_patch_whose_mixture_with_the_manifest_is_invalid_breaks_the_deployment() {
        let rolling =
            |settings| workload("Deployment", json!({ "strategy": { "rollingUpdate": settings } }), json!({}));
        let recreate = || workload("Deployment", json!({ "strategy": { "type": "Recreate" } }), json!({}));
        let probe =
            |handler: &str| workload("Deployment", json!({}), json!({ "readinessProbe": { handler: { "port": 80 } } }));
        let surge = || rolling(json!({ "maxSurge": 1, "maxUnavailable": 0 }));
        let breaks = Some(Hazard::BreaksDeployment);
        for (old, new, expected) in [
            (rolling(json!({ "maxSurge": 0, "maxUnavailable": 1 })), surge(), None),
            (rolling(json!({})), surge(), None),
            // Its manifest may have the default `rollingUpdate` and no `type`.
            (workload("Deployment", json!({}), json!({})), recreate(), breaks),
            (surge(), recreate(), breaks),
            (rolling(json!({ "maxSurge": 0 })), surge(), breaks),
            (rolling(json!({ "maxSurge": 0, "maxUnavailable": "25%" })), surge(), breaks),
            (recreate(), surge(), breaks),
            (probe("httpGet"), probe("tcpSocket"), breaks),
        ] {
            assert_eq!(hazard(&old, &new), expected, "{old} -> {new}");
        }
    }

    #[test]
    fn most_fields_of_a_stateful_set_are_immutable() {
        let set = |spec| workload("StatefulSet", spec, json!({}));
        assert_eq!(
            hazard(&set(json!({})), &set(json!({ "podManagementPolicy": "Parallel" }))),
            Some(Hazard::Immutable)
        );
        assert_eq!(hazard(&set(json!({})), &set(json!({ "minReadySeconds": 30 }))), None);
    }
}
