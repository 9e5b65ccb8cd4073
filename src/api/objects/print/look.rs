//! Reads values from objects in JSON. Values that are absent, null or of another type read as
//! empty, like the zero values of a Go struct.

use clustersim_base::Order;
use serde::Deserialize;
use serde_json::Value;

use crate::LabelSelector;

static NULL: Value = Value::Null;

/// Access by path, such as `spec.template.spec.containers`. The field names in a path can't contain
/// dots.
pub trait Look {
    /// The value at the path, or null.
    fn at(&self, path: &str) -> &Value;

    /// The string at the path, or an empty one.
    fn text(&self, path: &str) -> &str;

    /// The list at the path, or an empty one.
    fn list(&self, path: &str) -> &[Value];

    /// The fields of the object at the path, by name, or an empty list.
    fn pairs(&self, path: &str) -> Vec<(&str, &Value)>;

    /// The integer at the path, or 0.
    fn int(&self, path: &str) -> i64;

    fn flag(&self, path: &str) -> bool;

    /// Whether the value is neither absent nor null.
    fn has(&self, path: &str) -> bool;

    /// The string or number at the path as it is printed, or an empty string.
    fn plain(&self, path: &str) -> String;
}

impl Look for Value {
    fn at(&self, path: &str) -> &Value {
        let mut value = self;
        for part in path.split('.').filter(|part| !part.is_empty()) {
            match value.get(part) {
                Some(inner) => value = inner,
                None => return &NULL,
            }
        }
        value
    }

    fn text(&self, path: &str) -> &str {
        self.at(path).as_str().unwrap_or_default()
    }

    fn list(&self, path: &str) -> &[Value] {
        self.at(path).as_array().map_or(&[], Vec::as_slice)
    }

    fn pairs(&self, path: &str) -> Vec<(&str, &Value)> {
        let fields = self.at(path).as_object().into_iter().flatten();
        fields.map(|(key, value)| (key.as_str(), value)).collect()
    }

    fn int(&self, path: &str) -> i64 {
        self.at(path).as_i64().unwrap_or_default()
    }

    fn flag(&self, path: &str) -> bool {
        self.at(path).as_bool().unwrap_or_default()
    }

    fn has(&self, path: &str) -> bool {
        !self.at(path).is_null()
    }

    fn plain(&self, path: &str) -> String {
        plain(self.at(path))
    }
}

/// Formats a scalar. Strings have no quotes.
pub fn plain(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// Returns `<none>` instead of an empty text.
pub fn or_none(text: &str) -> &str {
    if text.is_empty() { "<none>" } else { text }
}

/// Returns `<unset>` instead of an empty text.
pub fn or_unset(text: &str) -> &str {
    if text.is_empty() { "<unset>" } else { text }
}

/// Formats a label selector like kubectl: `app=web,tier in (w,x)`, or `<none>` if it is empty.
pub fn selector(selector: &Value) -> String {
    let labels = selector.pairs("matchLabels").into_iter().map(|(key, value)| format!("{key}={}", plain(value)));
    let mut terms: Vec<(String, String)> =
        labels.map(|term| (term.split('=').next().unwrap_or_default().to_owned(), term)).collect();
    for expression in selector.list("matchExpressions") {
        let key = expression.text("key");
        let mut values: Vec<String> = expression.list("values").iter().map(plain).collect();
        values.order();
        let values = values.join(",");
        let term = match expression.text("operator") {
            "In" => format!("{key} in ({values})"),
            "NotIn" => format!("{key} notin ({values})"),
            "Exists" => key.to_owned(),
            "DoesNotExist" => format!("!{key}"),
            other => format!("{key} {other} ({values})"),
        };
        terms.push((key.to_owned(), term));
    }
    terms.order_by(|left, right| left.0.cmp(&right.0));
    let terms: Vec<String> = terms.into_iter().map(|(_, term)| term).collect();
    or_none(&terms.join(",")).to_owned()
}

/// Formats a map of labels, which may be a simple selector: `app=web,tier=x`, or `<none>` if it is
/// empty.
pub fn label_set(labels: &Value) -> String {
    let terms: Vec<String> =
        labels.pairs("").into_iter().map(|(key, value)| format!("{key}={}", plain(value))).collect();
    or_none(&terms.join(",")).to_owned()
}

/// The names and the images of a pod template's containers, each joined by commas.
pub fn containers(spec: &Value) -> (String, String) {
    let all = |field: &str| {
        spec.list("containers").iter().map(|container| container.text(field)).collect::<Vec<_>>().join(",")
    };
    (all("name"), all("image"))
}

/// The short names of access modes: `RWO,ROX,RWX`.
pub fn access_modes(modes: &[Value]) -> String {
    let short =
        [("ReadWriteOnce", "RWO"), ("ReadOnlyMany", "ROX"), ("ReadWriteMany", "RWX"), ("ReadWriteOncePod", "RWOP")];
    let has = |long: &str| modes.iter().any(|mode| mode.as_str() == Some(long));
    short.iter().filter(|(long, _)| has(long)).map(|(_, short)| *short).collect::<Vec<_>>().join(",")
}

/// Whether the owner with this uid is the object's controller.
pub fn controlled_by(object: &Value, uid: &str) -> bool {
    object.list("metadata.ownerReferences").iter().any(|owner| owner.flag("controller") && owner.text("uid") == uid)
}

/// Whether a `LabelSelector` (`matchLabels`, `matchExpressions`) selects the object by its labels.
/// An empty selector selects everything.
pub fn selects(selector: &Value, object: &Value) -> bool {
    Option::<LabelSelector>::deserialize(selector).is_ok_and(|parsed| parsed.unwrap_or_default().matches_json(object))
}

/// Formats the items of a list.
pub fn strings(list: &[Value]) -> Vec<String> {
    list.iter().map(plain).collect()
}

/// Decodes base64 (RFC 4648). Skips all other characters.
pub fn from_base64(text: &str) -> Vec<u8> {
    const DIGITS: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    let (mut bytes, mut bits, mut held) = (Vec::with_capacity(text.len() * 3 / 4), 0u32, 0);
    for digit in text.bytes().filter_map(|byte| DIGITS.iter().position(|digit| *digit == byte)) {
        bits = (bits << 6 | digit as u32) & 0xffff;
        held += 6;
        if held >= 8 {
            held -= 8;
            bytes.push((bits >> held) as u8);
        }
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::from_base64;

    #[test]
    fn base_64_is_decoded() {
        for (text, bytes) in [("", ""), ("YQ==", "a"), ("aGVsbG8=", "hello"), ("aGVsbG8h", "hello!")] {
            assert_eq!(from_base64(text), bytes.as_bytes());
        }
    }
}
