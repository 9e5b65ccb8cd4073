//! The validation of a custom object that a REST client writes, and its subresource `scale`.

use clustersim_fields::custom::{self, Problem};
use clustersim_objects::validation::{label_value, path_segment, qualified_name};
use serde_json::{Map, Value};

use super::definition::{Findings, kind_name, not_simulated};
use super::text;
use crate::catalog::{Custom, ScalePaths};

/// Checks a document that has its defaults. `old` is the stored version as clients see it. A write
/// of the subresource `status` is checked against that part of the schema only.
pub(crate) fn check(custom: &Custom, new: &mut Value, old: Option<&Value>, is_of_status: bool) -> Findings {
    let schema = custom.open_api();
    let mut problems = Vec::new();
    if !is_of_status {
        problems = custom::validate(schema, "", new, old);
        custom::for_each_embedded(schema, "", new, &mut |at, resource| embedded(at, resource, &mut problems));
    } else if let Some(status) = new.get("status") {
        let found =
            custom::validate(&schema["properties"]["status"], "", status, old.and_then(|old| old.get("status")));
        problems.extend(found.into_iter().map(|problem| problem.below("status")));
    }
    custom.scale.iter().for_each(|paths| replicas(paths, new, &mut problems));
    Findings { problems, warnings: not_simulated(custom.definition().spec, schema) }
}

fn embedded(at: &str, resource: &Value, found: &mut Vec<Problem>) {
    let too_deep =
        |name: &str| (name.matches('/').count() > 1).then(|| format!("unexpected GroupVersion string: {name}"));
    type Rule<'a> = &'a dyn Fn(&str) -> Option<String>;
    let rules: [(&str, Rule<'_>); 2] = [("apiVersion", &too_deep), ("kind", &kind_name)];
    for (field, rule) in rules {
        let (at, value) = (format!("{at}.{field}"), &resource[field]);
        found.extend(match value.as_str() {
            None => Some(Problem::required(&at, "")),
            Some("") => Some(Problem::invalid(&at, value, "must not be empty")),
            Some(name) => rule(name).map(|why| Problem::invalid(&at, value, &why)),
        });
    }
    let mut test = |field: &str, name: &str, rule: fn(&str) -> Option<String>| {
        found.extend(rule(name).map(|why| Problem::invalid(&format!("{at}.metadata.{field}"), &name.into(), &why)));
    };
    test("name", text(&resource["metadata"]["name"]), path_segment);
    for (key, value) in resource["metadata"]["labels"].as_object().into_iter().flatten() {
        test("labels", key, qualified_name);
        test("labels", text(value), label_value);
    }
}

fn replicas(paths: &ScalePaths, document: &Value, found: &mut Vec<Problem>) {
    for path in [&paths.spec_replicas, &paths.status_replicas] {
        let value = at_path(document, path);
        let why = match value.as_i64() {
            None if value.is_null() => continue,
            None => {
                let (shown, kind) =
                    value.as_str().map_or((value.to_string(), "float64"), |it| (it.to_owned(), "string"));
                format!("{path} accessor error: {shown} is of the type {kind}, expected int64")
            }
            Some(..0) => "should be a non-negative integer".to_owned(),
            Some(count) if count > i32::MAX.into() => format!("should be less than or equal to {}", i32::MAX),
            Some(_) => continue,
        };
        found.push(Problem::invalid(path, &value.as_i64().unwrap_or(0).into(), &why));
    }
}

/// The value at a path such as `.spec.size`. Null if there is none.
pub(crate) fn at_path<'a>(document: &'a Value, path: &str) -> &'a Value {
    path.split('.').skip(1).fold(document, |value, name| &value[name])
}

/// Sets the value at such a path, and makes objects of all values on the way.
pub(crate) fn set_at_path(document: &mut Value, path: &str, new: Value) {
    /// No document may be deeper.
    const DEPTH_MAX: usize = 64;
    let place = path.split('.').skip(1).take(DEPTH_MAX).fold(document, |value, name| {
        if !value.is_object() {
            *value = Value::Object(Map::new());
        }
        &mut value[name]
    });
    *place = new;
}
