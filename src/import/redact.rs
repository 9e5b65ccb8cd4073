//! Replaces the values that may be confidential, so that a scenario can be shared.

use serde_json::Value;

use super::clean::items;
use crate::objects::Kind;
use crate::objects::imported::{LAST_APPLIED, REDACTED};
use crate::objects::merge_key::merge_key;

/// Longer annotations are replaced. Many tools keep a whole encoded manifest in one.
const LONGEST_ANNOTATION: usize = 128;

pub fn object(kind: Kind, object: &mut Value) {
    for data in ["/data", "/binaryData", "/stringData"] {
        object.pointer_mut(data).into_iter().for_each(|data| field_paths("", data));
    }
    for webhook in items(object, "/webhooks") {
        ["/clientConfig/caBundle", "/clientConfig/url"].iter().for_each(|at| replace(webhook.pointer_mut(at)));
    }
    within(object, kind.name() == "Secret");
}

fn replace(value: Option<&mut Value>) {
    if let Some(value) = value {
        *value = REDACTED.into();
    }
}

fn within(value: &mut Value, is_secret: bool) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| within(item, is_secret)),
        Value::Object(fields) => {
            for (key, value) in fields {
                match (key.as_str(), value) {
                    ("env" | "httpHeaders", Value::Array(items)) => {
                        items.iter_mut().for_each(|item| replace(item.get_mut("value")))
                    }
                    ("annotations", Value::Object(all)) => {
                        all.iter_mut().for_each(|(key, value)| annotation(key, value, is_secret))
                    }
                    (_, value) => within(value, is_secret),
                }
            }
        }
        _ => {}
    }
}

fn annotation(key: &str, value: &mut Value, is_secret: bool) {
    let text = value.as_str().unwrap_or_default();
    if key == LAST_APPLIED
        && let Ok(mut manifest) = serde_json::from_str(text)
    {
        field_paths("", &mut manifest);
        *value = manifest.to_string().into();
    } else if is_secret || key == LAST_APPLIED || text.len() > LONGEST_ANNOTATION || text.contains(['{', '\n']) {
        replace(Some(value));
    }
}

/// Replaces all values below the field `name`, except those that identify the elements of lists. A
/// toleration has no key, so all its values identify it.
fn field_paths(name: &str, value: &mut Value) {
    match value {
        Value::Null => {}
        Value::Array(_) if name == "tolerations" => {}
        Value::Array(items) => {
            for item in items {
                let id = merge_key(name, item).and_then(|key| Some((key, item.get(key)?.clone())));
                field_paths("", item);
                if let Some((key, id)) = id {
                    item[key] = id;
                }
            }
        }
        Value::Object(fields) => fields.iter_mut().for_each(|(name, value)| field_paths(name, value)),
        _ => replace(Some(value)),
    }
}
