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
///
/// Defaults in lists can multiply the size of a document. The function stops when it has added far
/// more than etcd would store.
pub fn set_defaults(schema: &Value, value: &mut Value) {
    const BYTES_MAX: usize = 8 << 20;
    fill(schema, value, &mut { BYTES_MAX });
}

/// `room` is the number of bytes that may still be added. A look at a field counts as one.
fn fill(schema: &Value, value: &mut Value, room: &mut usize) {
    let default = |field: &Value, name: &str, room: &mut usize| {
        let default = field.get("default").filter(|default| *room > 0 && !default.is_null())?;
        *room = room.saturating_sub(name.len() + default.to_string().len());
        Some(default.clone())
    };
    if is_forbidden_null(schema, value) {
        *value = default(schema, "", room).unwrap_or_default();
    }
    match value {
        Value::Object(fields) if *room > 0 => {
            for (key, field) in properties(schema) {
                *room = room.saturating_sub(1);
                if !fields.contains_key(key) {
                    fields.extend(default(field, key, room).map(|default| (key.clone(), default)));
                }
            }
            for (key, value) in fields {
                of_key(schema, key).into_iter().for_each(|field| fill(field, value, room));
            }
        }
        Value::Array(items) => items.iter_mut().for_each(|item| fill(&schema["items"], item, room)),
        _ => {}
    }
}

fn is_forbidden_null(schema: &Value, value: &Value) -> bool {
    value.is_null() && schema["nullable"] != true
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_defaults_of_a_long_list_end_at_the_limit() {
        let schema = json!({"items": {"default": "x".repeat(1 << 20)}});
        let mut list = Value::Array(vec![Value::Null; 100]);
        set_defaults(&schema, &mut list);
        assert_eq!([list[7].is_string(), list[8].is_string()], [true, false]);
    }
}
