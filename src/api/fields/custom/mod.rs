//! The schemas of custom resources (Kubernetes documentation, "Extend the Kubernetes API with
//! CustomResourceDefinitions").
//!
//! The functions read an `openAPIV3Schema` as it is stored, as JSON. They accept any JSON as a
//! schema, and ignore a keyword whose value has the wrong type.

mod coerce;
mod embedded;
mod formats;
pub mod pattern;
mod structural;
mod structure;
mod validate;

pub use coerce::{prune, set_defaults};
pub use embedded::{decode, for_each_embedded};
pub use formats::accepts as has_format;
use serde_json::Value;
pub use structural::{Review, has_rules, review};
pub use structure::structure;
pub use validate::validate;

const PRESERVE: &str = "x-kubernetes-preserve-unknown-fields";
const EMBEDDED: &str = "x-kubernetes-embedded-resource";
const INT_OR_STRING: &str = "x-kubernetes-int-or-string";
const LIST_TYPE: &str = "x-kubernetes-list-type";
const LIST_KEYS: &str = "x-kubernetes-list-map-keys";
const MAP_TYPE: &str = "x-kubernetes-map-type";

/// The fields that every resource has, whatever its schema says.
const META_FIELDS: [&str; 3] = ["apiVersion", "kind", "metadata"];

/// The schema of the value with this key in an object. `None` if the key is unknown.
pub fn of_key<'a>(schema: &'a Value, key: &str) -> Option<&'a Value> {
    schema["properties"].get(key).or_else(|| schema.get("additionalProperties").filter(|others| !others.is_null()))
}

fn elements(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

fn properties(schema: &Value) -> impl Iterator<Item = (&String, &Value)> {
    schema["properties"].as_object().into_iter().flatten()
}

/// The path of a field in the object at `path`.
fn child(path: &str, key: &str) -> String {
    if path.is_empty() { key.to_owned() } else { format!("{path}.{key}") }
}
