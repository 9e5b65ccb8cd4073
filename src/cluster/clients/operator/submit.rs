//! Applies a custom object as a document in the version of its manifest. The stored object may have
//! another version, with other fields, and only the API server can convert it.

use clustersim_objects::Object;
use clustersim_objects::intake::paths::{part, take};
use clustersim_objects::print::look::Look;
use clustersim_protocol::wire::api::{Part, Patch, Verb};
use clustersim_protocol::wire::submission::{Change, FieldValidation, Submission};
use clustersim_protocol::wire::user::UserInfo;
use serde_json::Value;

/// Whether the steps meet webhooks that run on the machine of `sim serve`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RealWebhooks {
    None,
    /// A client may register some. A step waits while one is down.
    Possible,
    /// The scenario has some. Steps also submit their custom objects as documents.
    Known,
}

/// The creation, or the merge patch, that `kubectl apply` sends. `last` is the manifest that was
/// applied before.
pub(super) fn applying(manifest: &Object, last: Option<&Object>, exists: bool) -> Verb {
    let mut document = manifest.to_json();
    let api_version = document.text("apiVersion").into();
    take(part(&mut document, "metadata"), "creationTimestamp");
    let mut key = manifest.key();
    let change = if exists {
        if let Some(last) = last {
            remove_dropped(&mut document, &last.to_json());
        }
        Change::Patch(Patch::Merge(document))
    } else {
        key = clustersim_objects::Key::new(key.kind(), key.namespace(), "");
        Change::Create(document)
    };
    Verb::Submit(Box::new(Submission {
        key,
        api_version,
        part: Part::Main,
        change,
        manager: "kubectl-client-side-apply".into(),
        is_dry_run: false,
        validation: FieldValidation::Ignore,
        user: UserInfo::administrator(),
    }))
}

/// Adds a null to the patch for each field that only the last manifest has.
fn remove_dropped(patch: &mut Value, last: &Value) {
    let Value::Object(fields) = patch else { return };
    for (name, old) in last.pairs("") {
        remove_dropped(fields.entry(name).or_insert(Value::Null), old);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_patch_removes_only_what_the_last_manifest_had() {
        let mut patch = json!({ "spec": { "size": 2, "tls": { "on": true } } });
        remove_dropped(&mut patch, &json!({ "spec": { "size": 1, "note": { "a": 1 }, "tls": { "key": "k" } } }));
        assert_eq!(patch, json!({ "spec": { "size": 2, "note": null, "tls": { "on": true, "key": null } } }));
    }
}
