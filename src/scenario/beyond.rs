//! Takes out of a manifest what its cluster may accept, although our types of the API refuse it:
//! the new values of old fields, and any unknown field if the release is newer than our tables.

use clustersim_base::{KubernetesVersion, ReleaseRule};
use clustersim_manifest::upstream::Type;
use clustersim_manifest::{Entry, InputError, Node, Place, Value, short, suggestion};

/// A field that was taken out. Its effect is not known.
pub struct Taken {
    pub field: String,
    pub place: Option<Place>,
    pub why: String,
}

/// Returns the rest of the manifest, and what was taken. `None` if the manifest stays as it is.
pub fn take(manifest: &Node, release: KubernetesVersion) -> Option<(Node, Vec<Taken>)> {
    let text = |field| manifest.get(field).and_then(Node::as_str).unwrap_or_default();
    let upstream = Type::find(text("apiVersion"), text("kind"))?;
    let (mut rest, mut taken) = (manifest.clone(), Vec::new());
    take_from(upstream, &mut rest, release, &mut taken);
    (!taken.is_empty()).then_some((rest, taken))
}

/// Why kubectl refuses a manifest for a cluster of this release.
pub fn refusal(file: &str, manifest: &Node, release: KubernetesVersion) -> Option<InputError> {
    let of = |manifest: &Node| clustersim_manifest::refusal(file, manifest, &Default::default());
    let error = of(manifest)?;
    let Some((rest, _)) = take(manifest, release) else { return Some(error) };
    of(&rest)
}

fn take_from(upstream: Type, node: &mut Node, release: KubernetesVersion, taken: &mut Vec<Taken>) {
    let new_value = field_with_new_value(upstream, node).filter(|(_, since)| release >= *since);
    let entries = match &mut node.value {
        Value::Map(entries) => entries,
        Value::List(items) => return items.iter_mut().for_each(|item| take_from(upstream, item, release, taken)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => return,
    };
    for mut entry in std::mem::take(entries) {
        let why = if new_value.is_some_and(|(field, _)| field == entry.key) {
            let gate = if entry.key == "minReplicas" { "" } else { ", and needs a feature gate" };
            Some(format!("the {} {} is not simulated{gate}", entry.key, entry.node.to_json()))
        } else if let Some((name, inner)) = upstream.fields().find(|(name, _)| *name == entry.key) {
            if let Some(inner) = inner.filter(|_| name != "status") {
                take_from(inner, &mut entry.node, release, taken);
            }
            None
        } else {
            unknown_field(upstream, &entry).filter(|_| !release.is_known())
        };
        match why {
            Some(why) => taken.push(Taken { field: entry.key, place: entry.key_place, why }),
            None => entries.push(entry),
        }
    }
}

/// The field of a struct whose value is not simulated, and the first release that may accept it.
fn field_with_new_value(upstream: Type, node: &Node) -> Option<(&'static str, KubernetesVersion)> {
    let is_one_of = |node: &Node, field, values: &[&str]| {
        node.get(field).and_then(Node::as_str).is_some_and(|it| values.contains(&it))
    };
    match upstream.name() {
        "Toleration" if is_one_of(node, "operator", &["Gt", "Lt"]) => Some(("operator", KubernetesVersion::V1_35)),
        "StatefulSetUpdateStrategy" if is_one_of(node, "type", &["Recreate"]) => {
            Some(("type", KubernetesVersion::V1_37))
        }
        "HorizontalPodAutoscalerSpec" if node.get("minReplicas")?.to_json() == 0 => {
            // Without pods, only these metrics have values.
            let Value::List(metrics) = &node.get("metrics")?.value else { return None };
            let can_wake = metrics.iter().any(|metric| is_one_of(metric, "type", &["Object", "External"]));
            can_wake.then_some(("minReplicas", ReleaseRule::ScaleToZero.since()))
        }
        _ => None,
    }
}

fn unknown_field(upstream: Type, entry: &Entry) -> Option<String> {
    // An unknown key of a variable is mostly the rest of a confidential value with a comma.
    if entry.node.value == Value::Null || upstream.name() == "EnvVar" {
        return None;
    }
    let hint = suggestion(&entry.key, upstream.fields().map(|(name, _)| name));
    Some(format!(
        "Kubernetes up to {} has no field {} in a {}{hint}",
        KubernetesVersion::NEWEST_JUDGED,
        short(&entry.key),
        upstream.name()
    ))
}
