//! Finds the fields of an object that its simulated controller does not read.

use serde_json::Value;

use crate::print::look::Look;

/// The paths in `spec` that have a value, and are neither `known` nor below a known one. Paths lack
/// the positions in lists.
pub fn beyond(spec: &Value, known: &[&str]) -> Vec<String> {
    let mut unknown = Vec::new();
    collect(spec, "", known, &mut unknown);
    unknown.dedup();
    unknown
}

fn collect(value: &Value, path: &str, known: &[&str], unknown: &mut Vec<String>) {
    for item in value.list("") {
        collect(item, path, known, unknown);
    }
    for (name, inner) in value.pairs("") {
        let path = format!("{path}{name}");
        let is_empty = inner.is_null() || inner.as_array().is_some_and(Vec::is_empty);
        if is_empty || known.contains(&path.as_str()) {
            continue;
        }
        let prefix = format!("{path}.");
        if known.iter().any(|known| known.starts_with(&prefix)) {
            collect(inner, &prefix, known, unknown);
        } else {
            unknown.push(path);
        }
    }
}
