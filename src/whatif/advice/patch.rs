//! Shows a remedy as a few lines of YAML, which kubectl and Kustomize take as a strategic merge
//! patch.

use clustersim_manifest::kubectl_yaml;
use serde_json::{Value, json};

/// The lists whose items a patch finds by their names.
const NAMED: [&str; 4] = ["containers", "initContainers", "volumes", "webhooks"];
/// The other lists that a patch would merge, and so has to replace explicitly.
const MERGED: [&str; 2] = ["ports", "topologySpreadConstraints"];

/// One document for each manifest before and after a change. A new manifest was `null`.
pub fn yaml(versions: &[(Value, Value)]) -> String {
    let mut documents = Vec::new();
    for (old, new) in versions.iter().filter(|(old, new)| old != new) {
        let mut patch = difference("", old, new);
        patch["apiVersion"] = new["apiVersion"].clone();
        patch["kind"] = new["kind"].clone();
        for field in ["name", "namespace"].into_iter().filter(|field| new["metadata"][field].is_string()) {
            patch["metadata"][field] = new["metadata"][field].clone();
        }
        patch.as_object_mut().expect("the patch has fields").remove("status");
        documents.push(kubectl_yaml::document(&patch));
    }
    documents.join("---\n")
}

fn difference(field: &str, old: &Value, new: &Value) -> Value {
    match (old, new) {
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
}
