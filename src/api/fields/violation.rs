//! An invalid field, in the words of the API server (apimachinery `util/validation/field`).

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Upstream prints the empty path as Go prints a nil pointer.
pub(crate) const NO_FIELD: &str = "<nil>";

/// An invalid field of an object or a request: an element of `details.causes` in a `Status`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Violation {
    pub flaw: Flaw,
    /// For example `spec.containers[0].name`.
    pub path: String,
    /// For example `Required value`.
    pub message: String,
    /// The valid values, if they can be listed.
    pub allowed: Vec<String>,
}

/// The type of a violation (apimachinery `metav1.CauseType`).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Flaw {
    Required,
    Invalid,
    TypeInvalid,
    NotSupported,
    Forbidden,
    Duplicate,
    NotFound,
    TooLong,
    TooMany,
    ManagerConflict,
    NamespaceTerminating,
    DisruptionBudget,
    VersionTooLarge,
    Unclassified,
}

impl Flaw {
    /// The `reason` of a cause in a `Status`, and the first words of its message.
    pub const fn names(self) -> (&'static str, &'static str) {
        match self {
            Flaw::Required => ("FieldValueRequired", "Required value"),
            Flaw::Invalid => ("FieldValueInvalid", "Invalid value"),
            Flaw::TypeInvalid => ("FieldValueTypeInvalid", "Invalid value"),
            Flaw::NotSupported => ("FieldValueNotSupported", "Unsupported value"),
            Flaw::Forbidden => ("FieldValueForbidden", "Forbidden"),
            Flaw::Duplicate => ("FieldValueDuplicate", "Duplicate value"),
            Flaw::NotFound => ("FieldValueNotFound", "Not found"),
            Flaw::TooLong => ("FieldValueTooLong", "Too long"),
            Flaw::TooMany => ("FieldValueTooMany", "Too many"),
            Flaw::ManagerConflict => ("FieldManagerConflict", ""),
            Flaw::NamespaceTerminating => ("NamespaceTerminating", ""),
            Flaw::DisruptionBudget => ("DisruptionBudget", ""),
            Flaw::VersionTooLarge => ("ResourceVersionTooLarge", ""),
            Flaw::Unclassified => ("", ""),
        }
    }
}

impl Violation {
    /// `detail` follows the first words of the message. It may be empty.
    pub fn new(flaw: Flaw, path: impl Into<String>, detail: impl AsRef<str>) -> Violation {
        let (words, detail) = (flaw.names().1, detail.as_ref());
        let separator = if words.is_empty() || detail.is_empty() { "" } else { ": " };
        Violation { flaw, path: path.into(), message: [words, separator, detail].concat(), allowed: Vec::new() }
    }

    /// `value` is printed as JSON, so strings have quotes and numbers don't. Messages end up in
    /// logs and reports, so don't pass a value that may be confidential, such as a pod template.
    pub fn invalid(path: impl Into<String>, value: impl Into<Value>, why: &str) -> Violation {
        Violation::new(Flaw::Invalid, path, format!("{}: {why}", shown(&value.into())))
    }

    /// The violation of a value that was checked on its own, as one of the field at `path`.
    pub fn below(self, path: &str) -> Violation {
        let path = if self.path == NO_FIELD { path.to_owned() } else { format!("{path}.{}", self.path) };
        Violation { path, ..self }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.path, self.message)
    }
}

/// Adds violations to a list. `why` may be empty.
pub trait Violations: Extend<Violation> {
    fn add(&mut self, flaw: Flaw, path: impl Into<String>, why: impl AsRef<str>) {
        self.extend(Some(Violation::new(flaw, path, why)));
    }

    fn required(&mut self, path: impl Into<String>, why: &str) {
        self.add(Flaw::Required, path, why);
    }

    fn require_if(&mut self, is_missing: bool, path: impl Into<String>, why: &str) {
        if is_missing {
            self.required(path, why);
        }
    }

    fn forbidden(&mut self, path: impl Into<String>, why: impl AsRef<str>) {
        self.add(Flaw::Forbidden, path, why);
    }

    /// See [`Violation::invalid`].
    fn invalid(&mut self, path: impl Into<String>, value: impl Into<Value>, why: &str) {
        self.extend(Some(Violation::invalid(path, value, why)));
    }

    fn duplicate(&mut self, path: impl Into<String>, value: impl Into<Value>) {
        self.add(Flaw::Duplicate, path, shown(&value.into()));
    }

    fn unsupported(&mut self, path: impl Into<String>, value: impl Into<Value>, allowed: &[&str]) {
        let quoted: Vec<String> = allowed.iter().map(|choice| Value::from(*choice).to_string()).collect();
        let detail = format!("{}: supported values: {}", shown(&value.into()), quoted.join(", "));
        let allowed = allowed.iter().map(|choice| (*choice).to_owned()).collect();
        self.extend(Some(Violation { allowed, ..Violation::new(Flaw::NotSupported, path, detail) }));
    }

    fn too_many(&mut self, path: impl Into<String>, count: usize, most: u64) {
        self.add(
            Flaw::TooMany,
            path,
            format!("{count}: must have at most {most} item{}", if most == 1 { "" } else { "s" }),
        );
    }

    /// Adds a violation if `rule` returns the reason why the text is invalid.
    fn check_text(&mut self, path: impl Into<String>, text: &str, rule: impl Fn(&str) -> Option<String>) {
        self.extend(rule(text).map(|why| Violation::invalid(path, text, &why)));
    }
}

impl Violations for Vec<Violation> {}

fn shown(value: &Value) -> String {
    value.as_f64().filter(|_| value.is_f64()).map_or_else(|| value.to_string(), go_float)
}

/// A float as Go's `%v` prints it.
pub fn go_float(number: f64) -> String {
    let scientific = format!("{number:e}");
    match scientific.split_once('e').and_then(|(digits, power)| Some((digits, power.parse::<i32>().ok()?))) {
        Some((digits, power)) if !(-4..6).contains(&power) => format!("{digits}e{power:+03}"),
        _ => number.to_string(),
    }
}
