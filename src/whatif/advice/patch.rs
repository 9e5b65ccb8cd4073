//! Shows a remedy as a few lines of YAML, which kubectl and Kustomize take as a strategic merge
//! patch.
//!
//! Invariant: a patch has no `apiVersion`, so `kubectl apply` refuses it. As a manifest, it would
//! remove every field that it lacks. Only a new object is a whole manifest.
//!
//! A patch for a HorizontalPodAutoscaler always has the fields of `autoscaling/v2`.

use clustersim_base::text::{printable, quoted};
use clustersim_manifest::kubectl_yaml;
use clustersim_objects::Kind;
use clustersim_objects::imported::REDACTED;
use clustersim_objects::print::look::Look;
use serde_json::{Value, json};

use super::redeployment;

/// The lists whose items a patch finds by their names.
const NAMED: [&str; 4] = ["containers", "initContainers", "volumes", "webhooks"];
/// The other lists that a patch would merge, and so has to replace explicitly.
const MERGED: [&str; 2] = ["ports", "topologySpreadConstraints"];

/// One document for each manifest before and after a change, below the command that applies it. A
/// new manifest was `null`. Empty if a patch would write a value that an import has removed.
pub fn yaml(versions: &[(Value, Value)]) -> String {
    let mut documents = Vec::new();
    for (old, new) in versions.iter().filter(|(old, new)| old != new) {
        if fields(old, new).to_string().contains(REDACTED) {
            return String::new();
        }
        documents.push(document(&instructions(old, new), old, new));
    }
    documents.join("---\n")
}

/// The patch from `old` to `new`, below some lines of comment.
pub(crate) fn document(comment: &[String], old: &Value, new: &Value) -> String {
    let mut patch = fields(old, new);
    if old.is_null() {
        patch["apiVersion"] = new["apiVersion"].clone();
    }
    // Kustomize requires these.
    patch["kind"] = new["kind"].clone();
    for field in ["name", "namespace"].into_iter().filter(|field| new["metadata"][field].is_string()) {
        patch["metadata"][field] = new["metadata"][field].clone();
    }
    let comment: String = comment.iter().map(|line| format!("# {}\n", printable(line))).collect();
    comment + &kubectl_yaml::document(&patch)
}

/// The fields that change, as the value of kubectl's `--patch`.
pub(crate) fn fields(old: &Value, new: &Value) -> Value {
    let mut patch = difference("", old, new);
    let fields = patch.as_object_mut().expect("a manifest has fields");
    for field in ["apiVersion", "kind", "status"] {
        fields.remove(field);
    }
    patch
}

/// Names the object, and says how to make the change.
fn instructions(old: &Value, new: &Value) -> Vec<String> {
    let kind = new.text("kind");
    let known = Kind::from_name(kind);
    let mut name = new.text("metadata.name").to_owned();
    let mut target = quoted(&format!("{}/{name}", resource(new)));
    if known.is_some_and(Kind::namespaced) {
        let namespace = new["metadata"]["namespace"].as_str().filter(|it| !it.is_empty()).unwrap_or("default");
        name = format!("{namespace}/{name}");
        target = format!("-n {} {target}", quoted(namespace));
    }
    if old.is_null() {
        return vec![format!("The new {kind} {name}. Save it as FILE, and run:"), CREATE.to_owned()];
    }
    // Custom resources take no strategic merge patch.
    let is_custom = known.is_none_or(Kind::is_custom);
    let options =
        format!("{}--patch {}", if is_custom { "--type merge " } else { "" }, quoted(&fields(old, new).to_string()));
    match redeployment::hazard(old, new) {
        None => vec![
            format!("A patch for the {kind} {name}. Copy its fields into your manifest, or run:"),
            format!("kubectl patch --context NAME {target} {options}"),
        ],
        Some(hazard) => vec![
            format!("A patch for the manifest of the {kind} {name}, not for the cluster: {hazard}."),
            "Copy its fields into your manifest. If FILE has only that object, this prints the result:".to_owned(),
            format!("kubectl patch --local -f FILE -o yaml {options}"),
        ],
    }
}

/// Unlike `kubectl apply`, it never replaces an object of the same name.
const CREATE: &str = "kubectl create --context NAME -f FILE";

/// The kind for kubectl, with its version unless the manifest has the preferred one.
fn resource(manifest: &Value) -> String {
    let (kind, api_version) = (manifest.text("kind"), manifest.text("apiVersion"));
    let is_preferred = Kind::from_name(kind).is_some_and(|it| !it.is_custom() && it.api_version() == api_version);
    match api_version.split_once('/') {
        Some((group, version)) if !is_preferred => format!("{}.{version}.{group}", kind.to_lowercase()),
        Some(_) | None => kind.to_lowercase(),
    }
}

fn difference(field: &str, old: &Value, new: &Value) -> Value {
    match (old, new) {
        // The API server has set defaults for a rolling update, which the manifest may lack.
        (_, Value::Object(_)) if field == "strategy" && new["type"] == "Recreate" => {
            json!({ "type": "Recreate", "rollingUpdate": null })
        }
        (Value::Object(before), Value::Object(after)) => {
            let changed = before.keys().chain(after.keys()).filter(|key| old[key] != new[key]);
            changed.map(|key| (key.clone(), difference(key, &old[key], &new[key]))).collect()
        }
        (Value::Array(before), Value::Array(after)) if NAMED.contains(&field) => named_items(before, after),
        (Value::Array(_), Value::Array(after)) if MERGED.contains(&field) => {
            after.iter().cloned().chain([json!({ "$patch": "replace" })]).collect()
        }
        _ => new.clone(),
    }
}

fn named_items(before: &[Value], after: &[Value]) -> Value {
    let mut items = Vec::new();
    for new in after.iter().filter(|new| new.is_object() && !before.contains(new)) {
        let old = before.iter().find(|old| old["name"] == new["name"]).unwrap_or(&Value::Null);
        let mut item = difference("", old, new);
        item["name"] = new["name"].clone();
        items.push(item);
    }
    for old in before.iter().filter(|old| after.iter().all(|new| new["name"] != old["name"])) {
        items.push(json!({ "name": old["name"], "$patch": "delete" }));
    }
    items.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_patch_has_only_what_changes() {
        let old =
            json!({ "paused": true, "containers": [{ "name": "a", "image": "a" }, { "name": "b" }, { "name": "c" }] });
        let new = json!({ "containers": [{ "name": "a", "image": "a", "tty": true }, { "name": "b" }] });
        let containers = json!([{ "name": "a", "tty": true }, { "name": "c", "$patch": "delete" }]);
        assert_eq!(difference("", &old, &new), json!({ "paused": null, "containers": containers }));
    }

    fn budget(least: u64) -> Value {
        let spec = json!({ "minAvailable": least, "selector": { "matchLabels": { "app": "web" } } });
        json!({ "apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": { "name": "web" }, "spec": spec })
    }

    #[test]
    fn only_a_new_object_is_a_manifest() {
        let patch = yaml(&[(budget(3), budget(2))]);
        let command =
            r#"kubectl patch --context NAME -n default poddisruptionbudget/web --patch '{"spec":{"minAvailable":2}}'"#;
        assert!(patch.contains(command) && !patch.contains("apiVersion"), "{patch}");
        assert!(yaml(&[(Value::Null, budget(2))]).contains("\napiVersion: policy/v1\n"));
    }

    #[test]
    fn no_patch_writes_a_value_that_an_import_has_removed() {
        let mut new = budget(3);
        new["metadata"]["annotations"] = json!({ "token": REDACTED });
        assert_eq!(yaml(&[(budget(3), new)]), "");
    }
}
