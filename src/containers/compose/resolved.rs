//! A project as one file, for the saved scenario of a run. It has everything that the run took
//! from other files and from the shell.

use clustersim_manifest::Node;
use serde_json::{Value, json};

use super::project::Project;

/// Keys that a run doesn't need once the files are read. Many of them may hold a password.
const UNSAVED: [&str; 11] = [
    "environment",
    "annotations",
    "driver_opts",
    "env_file",
    "label_file",
    "labels",
    "logging",
    "options",
    "profiles",
    "ssh",
    "x-*",
];

/// The merged files as JSON. Loading it without any other file gives the same project.
pub fn resolved(model: &Node, project: &Project) -> Value {
    let mut root = model.to_json();
    root["name"] = project.name.clone().into();
    remove(&mut root, &["x-*"]);
    for section in ["services", "networks", "volumes", "secrets", "configs"] {
        for entry in root.get_mut(section).and_then(Value::as_object_mut).into_iter().flat_map(|all| all.values_mut()) {
            // The `environment` of a secret or config is the name of a variable.
            remove(entry, &UNSAVED[usize::from(section != "services")..]);
            entry.get_mut("content").into_iter().for_each(|content| *content = "".into());
            for key in ["build", "deploy", "provider", "pre_start", "post_start", "pre_stop"] {
                entry.get_mut(key).into_iter().for_each(|part| remove(part, &UNSAVED));
            }
        }
    }
    for service in project.services.iter().filter(|service| !service.environment.is_empty()) {
        root["services"][&service.name]["environment"] = json!(service.environment);
    }
    // An optional dependency must still name a service.
    for off in &project.disabled {
        root["services"][&off.name] = json!({ "profiles": off.profiles });
    }
    escaped(root)
}

/// Removes keys from a map, or from each map of a list. `x-*` stands for the extensions of others.
fn remove(value: &mut Value, keys: &[&str]) {
    let is_removed = |key: &str| keys.contains(&if key.starts_with("x-") && key != "x-sim" { "x-*" } else { key });
    match value {
        Value::Object(fields) => fields.retain(|key, _| !is_removed(key)),
        Value::Array(items) => items.iter_mut().for_each(|item| remove(item, keys)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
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
