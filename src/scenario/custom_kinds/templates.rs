//! Finds pod templates in objects whose schemas are not known.

use clustersim_objects::print::look::Look;
use serde_json::Value;

use super::SHIPPED;

/// The fields of Kyverno's rules that match or change the pods of other objects.
const KYVERNO_PATTERNS: [&str; 3] = ["anyPattern", "patchStrategicMerge", "pattern"];

/// Whether an object describes the containers of a pod, at any depth. `kind` is `KIND.GROUP`.
pub fn has_pod_template(kind: &str, object: &Value) -> bool {
    // Only the rendered chart shows what the values of a release mean.
    if SHIPPED.get(kind).is_some_and(|row| row.is_pointer()) {
        return false;
    }
    let patterns: &[&str] = if kind.ends_with(".kyverno.io") { &KYVERNO_PATTERNS } else { &[] };
    let is_wanted_state = |field: &str| !["metadata", "status"].contains(&field);
    object.pairs("").into_iter().any(|(field, value)| is_wanted_state(field) && has_containers(field, value, patterns))
}

/// Searches the value of a field, apart from the fields in `skipped`.
fn has_containers(field: &str, value: &Value, skipped: &[&str]) -> bool {
    match value {
        _ if skipped.contains(&field) => false,
        Value::Array(items) => items.iter().any(|item| has_containers(field, item, skipped)),
        Value::Object(fields) => {
            let has_text = |name: &str| fields.get(name).is_some_and(Value::is_string);
            // A controller may fill in the image. Argo Workflows has a single `container`.
            (field == "containers" && (has_text("name") || has_text("image")))
                || (field == "container" && has_text("image"))
                || fields.iter().any(|(field, value)| has_containers(field, value, skipped))
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_descriptions_of_containers_are_templates() {
        const OWN: &str = "Trainer.example.com";
        const POLICY: &str = "ClusterPolicy.kyverno.io";
        for (kind, text, expected) in [
            (OWN, "spec: { jobs: [[{ template: { spec: { containers: [{ name: a }] } } }]] }", true),
            (OWN, "template: { spec: { containers: [{ image: a }] } }", true),
            (OWN, "spec: { templates: [{ container: { image: a } }] }", true),
            (OWN, "spec: { pattern: { containers: [{ name: a }] } }", true),
            (OWN, "spec: { containers: [a, b], container: { name: a } }", false),
            (OWN, "spec: { properties: { containers: { type: array } } }", false),
            (OWN, "status: { containers: [{ name: a }] }", false),
            (POLICY, "spec: { rules: [{ validate: { pattern: { spec: { containers: [{ name: a }] } } } }] }", false),
            (POLICY, "spec: { rules: [{ generate: { data: { spec: { containers: [{ name: a }] } } } }] }", true),
            ("HelmRelease.helm.toolkit.fluxcd.io", "spec: { values: { containers: [{ name: a }] } }", false),
        ] {
            let object = clustersim_manifest::parse("", text.as_bytes(), clustersim_manifest::Syntax::Yaml).unwrap();
            assert_eq!(has_pod_template(kind, &object[0].to_json()), expected, "{kind}: {text}");
        }
    }
}
