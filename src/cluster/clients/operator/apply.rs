//! `kubectl apply`: changes a live object to match a manifest (apimachinery `util/strategicpatch`,
//! `CreateThreeWayMergePatch`).
//!
//! - Values of the manifest replace the live ones.
//! - Fields that the last applied manifest had and the new one lacks are removed. The API server
//!   then sets their defaults.
//! - Lists are merged by the keys in the table of fields. Other lists are replaced, as are all
//!   lists of custom resources.
//! - All other fields stay, so that others can set them: defaults, the status, or the replicas that
//!   an autoscaler chooses.
//! - A value that an import has removed equals any value, unless the last applied manifest is known
//!   to have had another one.
//!
//! kubectl keeps the last applied manifest in an annotation of the object. The simulated operator
//! is the only user of kubectl and remembers it, so objects keep their size.

use std::sync::Arc;

use clustersim_fields::Schema;
use clustersim_fields::patch::Rule;
use clustersim_objects::imported::{INVENTED_ADDRESS, LAST_APPLIED, may_equal};
use clustersim_objects::meta::MANAGED_FIELDS;
use clustersim_objects::{Object, Stored};
use clustersim_protocol::wire::api::{Part, Verb};
use serde_json::{Map, Value};

/// The update that makes `live` match the manifest. `None` if it matches already. `last` is the
/// manifest that was applied before.
pub fn updated(manifest: &Object, last: Option<&Object>, live: &Stored) -> Option<Verb> {
    let object = merged(manifest, last, &live.object);
    let is_changed = object != *live.object;
    is_changed.then(|| Verb::Update { object: Arc::new(object), part: Part::Main, revision: Some(live.revision) })
}

/// The live object after the manifest was applied.
pub fn merged(manifest: &Object, last: Option<&Object>, live: &Object) -> Object {
    let noted = || live.meta().annotation(LAST_APPLIED).and_then(|text| serde_json::from_str(text).ok());
    let last = last.map(Object::to_json).or_else(noted).map(written);
    let mut json = live.to_json();
    let fields = json.as_object_mut().expect("an object is written as a JSON object");
    let schema = Schema::of_kind(live.kind().api_version(), live.kind().name()).unwrap_or(&Schema::Any);
    merge(schema, fields, &written(manifest.to_json()), last.as_ref());
    if let Some(service) = live.as_service().filter(|it| it.meta.annotation(INVENTED_ADDRESS).is_some())
        && json["spec"]["clusterIP"] != "None"
    {
        let ip = service.spec.cluster_ip.as_str();
        (json["spec"]["clusterIP"], json["spec"]["clusterIPs"]) = (ip.into(), vec![ip].into());
    }
    // If the result is no valid object, the API server says why.
    let mut object = Object::from_json_as(live.kind(), json).unwrap_or_else(|_| manifest.clone());
    if let Some(managers) = live.meta().rest.get(MANAGED_FIELDS) {
        object.meta_mut().rest.insert(MANAGED_FIELDS, managers.clone());
    }
    object
}

/// The fields of a manifest that apply to an existing object: all but those that the API server
/// sets.
fn written(manifest: Value) -> Map<String, Value> {
    let Value::Object(mut fields) = manifest else { return Map::new() };
    ["apiVersion", "kind", "status"].iter().for_each(|name| drop(fields.remove(*name)));
    if let Some(Value::Object(meta)) = fields.get_mut("metadata") {
        meta.retain(|name, _| name == "labels" || name == "annotations");
        // kubectl adds its own annotation to every manifest, so the annotations of others stay.
        let annotations = meta.entry("annotations").or_insert_with(|| Value::Object(Map::new()));
        if let Value::Object(annotations) = annotations {
            annotations.remove(LAST_APPLIED);
        }
    }
    fields
}

/// Whether a manifest sets a field. Fields that it lacks can be written as `null`.
fn sets(manifest: &Map<String, Value>, name: &str) -> bool {
    manifest.get(name).is_some_and(|value| !value.is_null())
}

/// Whether a real API server leaves out this value, so that a dump lacks it. Charts often write
/// such values.
fn is_omitted(rule: Rule, value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Bool(set) => rule.omits_zero && !set,
        Value::Number(_) => rule.omits_zero && *value == 0,
        Value::String(text) => rule.omits_zero && text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(_) => false,
    }
}

/// Lists without a merge key, in whose elements a real API server sets defaults.
const LISTS_WITH_DEFAULTS: [&str; 3] = ["volumeClaimTemplates", "sources", "items"];

/// Whether a part of such a list has the values of the manifest, and otherwise only defaults.
fn adds_only_defaults(live: &Value, manifest: &Value) -> bool {
    const DEFAULTED: [&str; 6] = ["apiVersion", "kind", "status", "volumeMode", "divisor", "expirationSeconds"];
    match (live, manifest) {
        (Value::Array(live), Value::Array(manifest)) => {
            live.len() == manifest.len() && live.iter().zip(manifest).all(|(live, new)| adds_only_defaults(live, new))
        }
        (Value::Object(known), Value::Object(new)) => {
            known.keys().filter(|name| !new.contains_key(*name)).chain(new.keys()).all(|name| {
                (DEFAULTED.contains(&name.as_str()) && !sets(new, name))
                    || adds_only_defaults(&live[name], &manifest[name])
            })
        }
        _ => may_equal(live, manifest),
    }
}

fn merge(
    schema: &Schema,
    live: &mut Map<String, Value>,
    manifest: &Map<String, Value>,
    last: Option<&Map<String, Value>>,
) {
    if let Some(last) = last {
        live.retain(|name, _| sets(manifest, name) || !sets(last, name));
    }
    for (name, value) in manifest.iter().filter(|(_, value)| !value.is_null()) {
        let (rule, last) = (Rule::of(schema, name), last.and_then(|last| last.get(name)));
        match (live.get_mut(name), value) {
            (Some(live), _) if may_equal(live, value) && last.is_none_or(|last| may_equal(last, value)) => {}
            (None, _) if is_omitted(rule, value) => {}
            (Some(live), Value::Array(_))
                if LISTS_WITH_DEFAULTS.contains(&name.as_str()) && adds_only_defaults(live, value) => {}
            (Some(Value::Object(live)), Value::Object(manifest)) if !rule.replaces => {
                merge_object(rule, live, manifest, last);
            }
            (Some(Value::Array(live)), Value::Array(manifest)) => {
                merge_list(name, rule, live, manifest, last.and_then(Value::as_array).map_or(&[], Vec::as_slice));
            }
            _ => drop(live.insert(name.clone(), value.clone())),
        }
    }
}

/// With `retains_keys`, a changed object keeps no fields that the manifest lacks. Otherwise the
/// fields of two variants would mix, such as `Recreate` and `rollingUpdate`.
fn merge_object(rule: Rule, live: &mut Map<String, Value>, manifest: &Map<String, Value>, last: Option<&Value>) {
    let before = rule.retains_keys.then(|| live.clone());
    merge(rule.schema, live, manifest, last.and_then(Value::as_object));
    if before.is_some_and(|before| before != *live) {
        live.retain(|name, _| sets(manifest, name));
    }
}

/// Identifies an element of a list: its key, and how many earlier elements have the same one. A
/// Service can have the same port for UDP and for TCP.
type Id = (Value, usize);

/// `None` if the elements have no keys.
fn ids(rule: Rule, list: &[Value]) -> Option<Vec<Id>> {
    let name = rule.key?;
    let mut ids: Vec<Id> = Vec::new();
    for element in list {
        let key = element.get(name)?;
        let earlier = ids.iter().filter(|(other, _)| other == key).count();
        ids.push((key.clone(), earlier));
    }
    Some(ids)
}

/// Lists whose elements have a key are merged by it. Others are replaced.
fn merge_list(name: &str, rule: Rule, live: &mut Vec<Value>, manifest: &[Value], last: &[Value]) {
    let (Some(in_manifest), Some(in_last), Some(in_live)) = (ids(rule, manifest), ids(rule, last), ids(rule, live))
    else {
        // Admission adds tolerations to each pod, also when it is updated.
        let is_added = |element: &Value| !manifest.contains(element) && !last.contains(element);
        live.retain(|element| name == "tolerations" && is_added(element));
        live.splice(0..0, manifest.iter().cloned());
        return;
    };
    let place = |ids: &[Id], id: &Id| ids.iter().position(|other| other == id);
    let mut before: Vec<Option<Value>> = live.drain(..).map(Some).collect();
    for (element, id) in manifest.iter().zip(&in_manifest) {
        let last = place(&in_last, id).map(|at| &last[at]);
        let merged = match (place(&in_live, id).and_then(|at| before[at].take()), element) {
            (Some(Value::Object(mut live)), Value::Object(element)) => {
                merge_object(rule, &mut live, element, last);
                Value::Object(live)
            }
            _ => element.clone(),
        };
        live.push(merged);
    }
    let others = before.into_iter().zip(&in_live).filter(|(_, id)| !in_last.contains(id));
    live.extend(others.filter_map(|(element, _)| element));
}

#[cfg(test)]
mod tests {
    use clustersim_base::{Cause, Revision};
    use clustersim_objects::Kind;
    use serde_json::json;

    use super::*;

    fn deployment(spec: Value, container: Value) -> Object {
        let mut spec = spec;
        spec["selector"] = json!({"matchLabels": {"app": "web"}});
        spec["template"] = json!({"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [container]}});
        let object = json!({"metadata": {"name": "web", "namespace": "default"}, "spec": spec});
        Object::from_json_as(Kind::Deployment, object).expect("a Deployment")
    }

    /// The object as the API server stores it, with defaults.
    fn stored(object: &Object) -> Stored {
        let mut object = object.clone();
        object.set_all_defaults();
        Stored::new(Revision(7), Cause::NONE, Arc::new(object))
    }

    /// The object after an update, in which the server has set defaults again.
    fn after(verb: Option<Verb>) -> Value {
        let Some(Verb::Update { object, .. }) = verb else { panic!("an update") };
        stored(&object).object.to_json()
    }

    #[test]
    fn a_manifest_that_was_applied_changes_nothing() {
        let manifest =
            deployment(json!({"replicas": 3}), json!({"name": "a", "image": "x:1", "ports": [{"containerPort": 80}]}));
        assert!(updated(&manifest, Some(&manifest), &stored(&manifest)).is_none());
        assert!(updated(&manifest, None, &stored(&manifest)).is_none());
    }

    #[test]
    fn fields_of_the_last_manifest_go_and_those_of_others_stay() {
        let mut first = deployment(
            json!({"replicas": 3, "minReadySeconds": 5, "strategy": {"rollingUpdate": {"maxSurge": 0}}}),
            json!({"name": "a", "image": "x:1", "command": ["run"], "env": [{"name": "A", "value": "1"}, {"name": "B", "value": "2"}]}),
        );
        let second = deployment(
            json!({"strategy": {"type": "Recreate"}}),
            json!({"name": "a", "image": "x:1", "env": [{"name": "B", "value": "2"}]}),
        );
        first.meta_mut().annotations.update(|all| drop(all.insert("note".into(), "gone".into())));
        let mut live = stored(&first);
        let object = Arc::make_mut(&mut live.object);
        object.meta_mut().annotations.update(|all| drop(all.insert("other".into(), "kept".into())));
        object
            .template_mut()
            .unwrap()
            .meta
            .annotations
            .update(|all| drop(all.insert("restartedAt".into(), "noon".into())));
        let changed = after(updated(&second, Some(&first), &live));
        let container = &changed["spec"]["template"]["spec"]["containers"][0];
        assert_eq!(changed["spec"]["replicas"], 1, "the default of the API server");
        assert!(changed["spec"].get("minReadySeconds").is_none_or(|seconds| *seconds == 0));
        assert_eq!(changed["spec"]["strategy"], json!({"type": "Recreate"}));
        assert_eq!((container.get("command"), &container["env"]), (None, &json!([{"name": "B", "value": "2"}])));
        assert_eq!(changed["metadata"]["annotations"], json!({"other": "kept"}));
        assert_eq!(changed["spec"]["template"]["metadata"]["annotations"], json!({"restartedAt": "noon"}));
    }

    #[test]
    fn an_autoscaler_keeps_its_replicas_if_no_manifest_sets_them() {
        let container = |image: &str| json!({"name": "a", "image": image});
        let (first, second) = (deployment(json!({}), container("x:1")), deployment(json!({}), container("x:2")));
        let mut scaled = stored(&first).object.to_json();
        scaled["spec"]["replicas"] = 5.into();
        let live = stored(&Object::from_json_as(Kind::Deployment, scaled).unwrap());
        let changed = after(updated(&second, Some(&first), &live));
        assert_eq!(changed["spec"]["replicas"], 5);
        assert_eq!(changed["spec"]["template"]["spec"]["containers"][0]["image"], "x:2");
    }
}
