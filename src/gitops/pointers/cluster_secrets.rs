//! The clusters of Argo CD, as far as the repository declares them in Secrets.
//!
//! Argo CD may know further clusters, so a folder that none of these deploys is still judged.

use clustersim_base::SortedMap;
use clustersim_objects::LabelSelector;
use clustersim_objects::print::look::{Look, from_base64};
use serde_json::{Value, json};

use super::projects::{LOCAL_NAME, LOCAL_SERVER};
use super::sprig::normalized;

pub const LABEL: &str = "argocd.argoproj.io/secret-type";

/// The parameters that the generator `clusters` gives. `None` if no declared cluster matches, or
/// if one of them can't be read.
pub fn selected<'m>(manifests: impl Iterator<Item = &'m Value>, selector: &Value) -> Option<Vec<Value>> {
    let mut by_name: SortedMap<String, Value> = SortedMap::new();
    for manifest in manifests {
        // An ExternalSecret and a SealedSecret have the labels in their template.
        let candidates = [manifest, manifest.at("spec.target.template"), manifest.at("spec.template")];
        let Some(secret) = candidates.into_iter().find(|it| it["metadata"]["labels"][LABEL] == "cluster") else {
            continue;
        };
        let cluster = parameters(secret, manifest.text("kind") == "Secret")?;
        let earlier = by_name.insert(cluster.plain("name"), cluster.clone());
        if earlier.is_some_and(|earlier| earlier["metadata"] != cluster["metadata"]) {
            return None;
        }
    }
    let selector: Option<LabelSelector> = serde_json::from_value(selector.clone()).ok()?;
    let selector = selector.unwrap_or_default();
    let mut all = Vec::from_iter(by_name.into_values().filter(|cluster| selector.matches_json(cluster)));
    if all.is_empty() {
        return None;
    }
    // Without a Secret, Argo CD's own cluster has no labels.
    if selector == LabelSelector::default() && all.iter().all(|cluster| cluster["server"] != LOCAL_SERVER) {
        all.extend(parameters(&json!({ "stringData": { "name": LOCAL_NAME, "server": LOCAL_SERVER } }), false));
    }
    Some(all)
}

/// `None` if the name or the server is missing, encrypted or a template.
fn parameters(secret: &Value, is_encoded: bool) -> Option<Value> {
    let entry = |key: &str| match (secret["stringData"][key].as_str(), secret["data"][key].as_str()) {
        (None, Some(text)) if is_encoded => String::from_utf8(from_base64(text)).ok(),
        (plain, of_data) => plain.or(of_data).map(str::to_owned),
    };
    let known = |key: &str| entry(key).filter(|text| !secret.has("sops") && !text.contains(['{', '$']));
    let name = known("name")?;
    Some(json!({
        "nameNormalized": normalized(&name), "name": name, "server": known("server")?,
        "project": known("project").unwrap_or_default(),
        "metadata": { "labels": secret.at("metadata.labels"), "annotations": secret.at("metadata.annotations") },
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secret(name: &str, stage: &str) -> Value {
        let metadata = json!({ "labels": { LABEL: "cluster", "stage": stage } });
        json!({ "kind": "Secret", "metadata": metadata, "stringData": { "name": name, "server": "https://a.example" } })
    }

    fn names(manifests: &[Value], selector: Value) -> Option<String> {
        Some(Vec::from_iter(selected(manifests.iter(), &selector)?.iter().map(|it| it.plain("name"))).join(" "))
    }

    #[test]
    fn only_a_generator_without_a_selector_has_the_own_cluster() {
        let both = [secret("east", "prod"), secret("west", "test")];
        assert_eq!(names(&both, Value::Null).as_deref(), Some("east west in-cluster"));
        assert_eq!(names(&both, json!({ "matchLabels": { "stage": "prod" } })).as_deref(), Some("east"));
    }

    #[test]
    fn clusters_that_the_repository_does_not_show_are_unknown() {
        assert_eq!(names(&[], Value::Null), None);
        assert_eq!(names(&[secret("east", "prod")], json!({ "matchLabels": { "stage": "test" } })), None);
        assert_eq!(names(&[secret("east", "prod"), secret("{{ .name }}", "prod")], Value::Null), None);
        assert_eq!(names(&[secret("east", "prod"), secret("east", "test")], Value::Null), None);
    }
}
