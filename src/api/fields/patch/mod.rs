//! Merge patches (RFC 7386), JSON patches (RFC 6902) and strategic merge patches.

mod operations;
mod strategic;

use std::fmt;

pub use operations::{json, operations};
use serde_json::{Map, Value};
pub use strategic::{Rule, strategic};

/// Why a patch was not applied. Each variant has its own HTTP status.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Error {
    /// 400: the document is no patch of this type.
    Malformed(String),
    /// 413: the patch has too many operations.
    TooLarge(String),
    /// 422: the patch does not fit the target.
    Failed(String),
    /// 500: a strategic merge patch breaks a rule for lists or directives.
    Unmergeable(String),
}

impl fmt::Display for Error {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Error::Malformed(why) | Error::TooLarge(why) | Error::Failed(why) | Error::Unmergeable(why)) = self;
        out.write_str(why)
    }
}

/// Applies a merge patch: objects are merged, `null` removes a field, and any other value replaces
/// the old one.
pub fn merge(target: &mut Value, patch: &Value) {
    let Value::Object(changes) = patch else {
        *target = patch.clone();
        return;
    };
    let mut fields = match target.take() {
        Value::Object(fields) => fields,
        _ => Map::new(),
    };
    for (name, change) in changes {
        if change.is_null() {
            fields.remove(name);
        } else {
            merge(fields.entry(name.as_str()).or_insert(Value::Null), change);
        }
    }
    *target = Value::Object(fields);
}

/// A value as the messages of a real server show it (`%v` in Go).
pub(crate) fn go_text(value: &Value) -> String {
    match value {
        Value::Null => "<nil>".to_owned(),
        Value::String(text) => text.clone(),
        Value::Array(items) => format!("[{}]", items.iter().map(go_text).collect::<Vec<_>>().join(" ")),
        Value::Object(fields) => {
            let pairs: Vec<String> = fields.iter().map(|(name, value)| format!("{name}:{}", go_text(value))).collect();
            format!("map[{}]", pairs.join(" "))
        }
        Value::Bool(_) | Value::Number(_) => value.to_string(),
    }
}

#[cfg(test)]
pub(crate) mod tests;
