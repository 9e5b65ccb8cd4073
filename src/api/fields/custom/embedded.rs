//! The `metadata` of a custom object, and of the resources that it embeds.

use serde_json::Value;

use super::structure::meta_fields;
use super::{EMBEDDED, child, of_key};
use crate::{Violation, check};

/// Calls `visit` with the path and the value of each embedded resource in a value. `path` is that
/// of the value.
pub fn for_each_embedded(schema: &Value, path: &str, value: &mut Value, visit: &mut dyn FnMut(&str, &mut Value)) {
    if schema[EMBEDDED] == true && value.is_object() {
        visit(path, value);
    }
    let has_parts = |value: &Value| value.is_object() || value.is_array();
    match value {
        Value::Object(fields) => {
            for (key, value) in fields.iter_mut().filter(|(_, value)| has_parts(value)) {
                of_key(schema, key).into_iter().for_each(|own| for_each_embedded(own, &child(path, key), value, visit));
            }
        }
        Value::Array(items) => {
            for (nth, item) in items.iter_mut().enumerate().filter(|(_, item)| has_parts(item)) {
                for_each_embedded(&schema["items"], &format!("{path}[{nth}]"), item, visit);
            }
        }
        _ => {}
    }
}

/// Does what the API server does when it reads a custom object: prunes it and adds the defaults.
/// Returns the paths of the unknown fields, or the reason why the document can't be read.
pub fn decode(schema: &Value, document: &mut Value) -> Result<Vec<String>, String> {
    let mut unknown = metadata("", document)?;
    unknown.extend(super::prune(schema, document));
    let mut failure = None;
    for_each_embedded(schema, "", document, &mut |path, resource| {
        let is_wrong = |key: &&str| resource.get(key).is_some_and(|it| !it.is_string());
        let read = match ["apiVersion", "kind"].into_iter().find(is_wrong) {
            Some(key) => Err((key, "must be a string".to_owned())),
            None => metadata(path, resource).map_err(|why| ("metadata", why)),
        };
        match read {
            Ok(found) => unknown.extend(found),
            Err((key, why)) => {
                _ = failure.get_or_insert(Violation::invalid(child(path, key), resource[key].clone(), &why))
            }
        }
    });
    super::set_defaults(schema, document);
    failure.map_or(Ok(unknown), |violation| Err(violation.to_string()))
}

fn metadata(path: &str, resource: &mut Value) -> Result<Vec<String>, String> {
    let Some(meta) = resource.get_mut("metadata") else { return Ok(Vec::new()) };
    let field = meta_fields().find(|field| field.name == "metadata").expect("every kind has metadata");
    let unknown = check::prune(&field.schema, meta).map_err(|wrong| wrong.message)?;
    Ok(unknown.iter().map(|rest| child(path, &format!("metadata.{rest}"))).collect())
}
