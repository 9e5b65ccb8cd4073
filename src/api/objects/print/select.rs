//! Label selectors (`-l`), field selectors (`--field-selector`) and the paths of `--sort-by`.

use std::cmp::Ordering;

use serde_json::Value;

use super::look::{Look, plain};
use crate::Quantity;

/// Requirements for objects. An object must meet all of them.
#[derive(Default, Debug)]
pub struct Selector(Vec<Term>);

#[derive(Debug)]
enum Term {
    Equals(String, String),
    Differs(String, String),
    In(String, Vec<String>),
    NotIn(String, Vec<String>),
    Exists(String),
    Lacks(String),
}

impl Selector {
    /// Parses a label selector, for example `app=web,tier!=x,zone in (a,b),!gone,kept`.
    pub fn labels(text: &str) -> Result<Selector, String> {
        let mut terms = Vec::new();
        for part in split_outside_brackets(text) {
            let part = part.trim();
            if part.is_empty() {
                continue;
            }
            let wrong = || format!("unable to parse requirement: \"{part}\"");
            let set = |values: &str| -> Result<Vec<String>, String> {
                let inner =
                    values.trim().strip_prefix('(').and_then(|rest| rest.strip_suffix(')')).ok_or_else(wrong)?;
                Ok(inner.split(',').map(|value| value.trim().to_owned()).collect())
            };
            let word = |text: &str| text.trim().to_owned();
            terms.push(if let Some((key, values)) = part.split_once(" notin ") {
                Term::NotIn(word(key), set(values)?)
            } else if let Some((key, values)) = part.split_once(" in ") {
                Term::In(word(key), set(values)?)
            } else if let Some((key, value)) = part.split_once("!=") {
                Term::Differs(word(key), word(value))
            } else if let Some((key, value)) = part.split_once("==").or_else(|| part.split_once('=')) {
                Term::Equals(word(key), word(value))
            } else if let Some(key) = part.strip_prefix('!') {
                Term::Lacks(word(key))
            } else if part.contains([' ', '(', ')']) {
                return Err(wrong());
            } else {
                Term::Exists(word(part))
            });
        }
        Ok(Selector(terms))
    }

    /// Parses a field selector, for example `status.phase!=Running,spec.nodeName=node-1`.
    pub fn fields(text: &str) -> Result<Selector, String> {
        let mut terms = Vec::new();
        for part in text.split(',').map(str::trim).filter(|part| !part.is_empty()) {
            terms.push(if let Some((key, value)) = part.split_once("!=") {
                Term::Differs(key.to_owned(), value.to_owned())
            } else if let Some((key, value)) = part.split_once("==").or_else(|| part.split_once('=')) {
                Term::Equals(key.to_owned(), value.to_owned())
            } else {
                return Err(format!("invalid selector: '{part}'; can't understand '{part}'"));
            });
        }
        Ok(Selector(terms))
    }

    pub fn matches_labels(&self, object: &Value) -> bool {
        let labels = object.at("metadata.labels");
        self.matches(|key| labels.get(key).map(plain))
    }

    /// Whether an object matches a field selector. As in the API server, a missing field counts as
    /// an empty one.
    pub fn matches_fields(&self, object: &Value) -> bool {
        self.matches(|key| Some(field(object, key)))
    }

    /// Whether an object matches. `value` returns its label or field with a key.
    pub fn matches(&self, value: impl Fn(&str) -> Option<String>) -> bool {
        self.0.iter().all(|term| match term {
            Term::Equals(key, wanted) => value(key).as_ref() == Some(wanted),
            Term::Differs(key, unwanted) => value(key).as_ref() != Some(unwanted),
            Term::In(key, values) => value(key).is_some_and(|value| values.contains(&value)),
            Term::NotIn(key, values) => value(key).is_none_or(|value| !values.contains(&value)),
            Term::Exists(key) => value(key).is_some(),
            Term::Lacks(key) => value(key).is_none(),
        })
    }
}

fn field(object: &Value, key: &str) -> String {
    match key {
        // The field selector `source` refers to the component of an Event's source.
        "source" => object.plain("source.component"),
        _ => object.plain(key),
    }
}

/// Splits a text at the commas that are outside of brackets.
fn split_outside_brackets(text: &str) -> Vec<&str> {
    let (mut parts, mut depth, mut start) = (Vec::new(), 0, 0);
    for (at, letter) in text.char_indices() {
        match letter {
            '(' => depth += 1,
            ')' => depth -= 1,
            ',' if depth == 0 => {
                parts.push(&text[start..at]);
                start = at + 1;
            }
            _ => {}
        }
    }
    parts.push(&text[start..]);
    parts
}

/// The order of `--sort-by`: missing values first, numbers by value, quantities by amount, and
/// other strings by their bytes.
pub fn compare(left: &Value, right: &Value) -> Ordering {
    match (left, right) {
        (Value::Null, Value::Null) => Ordering::Equal,
        (Value::Null, _) => Ordering::Less,
        (_, Value::Null) => Ordering::Greater,
        (Value::Number(left), Value::Number(right)) => match (left.as_i64(), right.as_i64()) {
            (Some(left), Some(right)) => left.cmp(&right),
            _ => left.as_f64().partial_cmp(&right.as_f64()).unwrap_or(Ordering::Equal),
        },
        (Value::String(left), Value::String(right)) => match (Quantity::parse(left), Quantity::parse(right)) {
            (Some(left), Some(right)) => left.cmp(&right),
            _ => left.cmp(right),
        },
        _ => plain(left).cmp(&plain(right)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_ordered_by_their_bytes() {
        let mut names = ["web-2", "web-10", "a0", "a-b", "10", "9"].map(Value::from);
        names.sort_by(compare);
        assert_eq!(names, ["9", "10", "a-b", "a0", "web-10", "web-2"], "quantities are sorted by amount");
    }

    #[test]
    fn selectors_read_what_kubectl_reads() {
        let pod =
            serde_json::json!({"metadata": {"labels": {"app": "web", "tier": "x"}}, "status": {"phase": "Running"}});
        for (selector, matches) in [
            ("app=web", true),
            ("app==web,tier=x", true),
            ("app!=web", false),
            ("other!=web", true),
            ("app in (api,web)", true),
            ("app notin (api, web)", false),
            ("tier", true),
            ("!tier", false),
            ("", true),
        ] {
            assert_eq!(Selector::labels(selector).unwrap().matches_labels(&pod), matches, "{selector}");
        }
        assert!(Selector::labels("a b c").is_err());
        assert!(!Selector::fields("status.phase!=Running").unwrap().matches_fields(&pod));
        assert!(Selector::fields("status.phase").is_err());
    }
}
