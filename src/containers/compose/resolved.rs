//! A project as one file, for the saved scenario of a run: everything that was read from other
//! files and from the shell is in it.

use clustersim_manifest::Node;
use serde_json::{Map, Value};

use super::project::Project;

/// The merged files as JSON. Loading it without any other file gives the same project.
pub fn resolved(model: &Node, project: &Project) -> Value {
    let Value::Object(mut root) = escaped(model.to_json()) else { return Value::Null };
    root.insert("name".to_owned(), project.name.clone().into());
    if let Some(Value::Object(services)) = root.get_mut("services") {
        services.retain(|name, _| project.service(name).is_some());
        services.values_mut().filter_map(Value::as_object_mut).for_each(|service: &mut Map<String, Value>| {
            // The profiles are chosen, and files of variables have no effect on the run.
            for key in ["profiles", "env_file", "label_file"] {
                service.remove(key);
            }
        });
    }
    Value::Object(root)
}

/// Doubles the dollar signs, so that no variable begins there.
fn escaped(value: Value) -> Value {
    match value {
        Value::String(text) => text.replace('$', "$$").into(),
        Value::Array(items) => items.into_iter().map(escaped).collect(),
        Value::Object(fields) => fields.into_iter().map(|(key, value)| (key, escaped(value))).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) => value,
    }
}
