//! A project as one file, for the saved scenario of a run. It has everything that the run took
//! from other files and from the shell.

use clustersim_base::Duration;
use clustersim_manifest::Node;
use serde_json::{Value, json};

use super::project::{Health, Project};

/// The merged files as JSON. Loading it without any other file gives the same project.
pub fn resolved(model: &Node, project: &Project) -> Value {
    let mut root = model.to_json();
    root["name"] = project.name.clone().into();
    for service in &project.services {
        let Value::Object(keys) = &mut root["services"][&service.name] else { continue };
        // The profiles are chosen, and files of variables have no effect on the run.
        for key in ["profiles", "env_file", "label_file"] {
            keys.remove(key);
        }
        if let Some(error) = &service.startup.build_error {
            keys.entry("x-sim").or_insert(Value::Null)["buildError"] = error.clone().into();
        }
        if service.build.is_some() {
            keys.extend(health_check(&service.health).map(|check| ("healthcheck".to_owned(), check)));
        }
    }
    // An optional dependency must still name a service.
    for off in &project.disabled {
        root["services"][&off.name] = json!({ "profiles": off.profiles });
    }
    escaped(root)
}

/// The health check of a service that is built, which may come from its Dockerfile.
fn health_check(health: &Health) -> Option<Value> {
    let check = match health {
        Health::OfImage(_) => return None,
        Health::Off => return Some(json!({ "disable": true })),
        Health::Check(check) => check,
    };
    let written = |span: Duration| match span == Duration::from_secs(span.as_secs()) {
        true => format!("{}s", span.as_secs()),
        false => format!("{}ns", span.nanos()),
    };
    let test: Vec<&str> = ["CMD"].into_iter().chain(check.test.iter().map(String::as_str)).collect();
    Some(json!({
        "test": test,
        "interval": written(check.interval),
        "timeout": written(check.timeout),
        "retries": check.retries,
        "start_period": written(check.start_period),
        "start_interval": written(check.start_interval),
    }))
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
