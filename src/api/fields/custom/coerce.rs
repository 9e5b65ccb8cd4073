//! Makes a document fit its schema: removes unknown fields and adds defaults.

use serde_json::Value;

use super::{EMBEDDED, META_FIELDS, PRESERVE, child, of_key, properties};

/// Removes the unknown fields of a resource, and returns their paths. Also removes each null that
/// is not allowed and that no default replaces. `metadata` stays as it is.
pub fn prune(schema: &Value, document: &mut Value) -> Vec<String> {
    prune_at(schema, document, true, false)
}

/// Returns paths that are relative to `value`, so that a document without unknown fields needs no
/// text. `keeps` is true for the elements of a list that preserves unknown fields.
pub(super) fn prune_at(schema: &Value, value: &mut Value, is_resource: bool, keeps: bool) -> Vec<String> {
    let keeps = keeps || schema[PRESERVE] == true;
    let below =
        |head: &str, rest: String| if rest.starts_with('[') { format!("{head}{rest}") } else { child(head, &rest) };
    let mut unknown = Vec::new();
    match value {
        Value::Object(fields) => {
            let is_resource = is_resource || schema[EMBEDDED] == true;
            fields.retain(|key, value| match of_key(schema, key) {
                _ if is_resource && META_FIELDS.contains(&key.as_str()) => true,
                Some(field) => {
                    unknown.extend(prune_at(field, value, false, false).into_iter().map(|rest| below(key, rest)));
                    !field.is_object() || !is_forbidden_null(field, value) || !field["default"].is_null()
                }
                None => {
                    unknown.extend((!keeps).then(|| key.clone()));
                    keeps
                }
            });
        }
        Value::Array(items) => {
            for (nth, item) in items.iter_mut().enumerate() {
                let found = prune_at(&schema["items"], item, false, keeps);
                unknown.extend(found.into_iter().map(|rest| below(&format!("[{nth}]"), rest)));
            }
        }
        _ => {}
    }
    unknown
}

/// Gives each absent field its default. A null counts as absent unless the field is nullable.
pub fn set_defaults(schema: &Value, value: &mut Value) {
    if is_forbidden_null(schema, value) {
        value.clone_from(&schema["default"]);
    }
    match value {
        Value::Object(fields) => {
            for (key, field) in properties(schema) {
                if !field["default"].is_null() && !fields.contains_key(key) {
                    fields.insert(key.clone(), field["default"].clone());
                }
            }
            for (key, value) in fields {
                of_key(schema, key).into_iter().for_each(|field| set_defaults(field, value));
            }
        }
        Value::Array(items) => items.iter_mut().for_each(|item| set_defaults(&schema["items"], item)),
        _ => {}
    }
}

fn is_forbidden_null(schema: &Value, value: &Value) -> bool {
    value.is_null() && schema["nullable"] != true
}
