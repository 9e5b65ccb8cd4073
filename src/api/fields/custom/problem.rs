//! An invalid field, in the words of the API server.

use serde_json::Value;

/// Upstream prints the empty path as Go prints a nil pointer.
pub(super) const NO_FIELD: &str = "<nil>";

/// An element of `details.causes` in a `Status`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Problem {
    /// For example `FieldValueRequired`.
    pub reason: &'static str,
    pub field: String,
    pub message: String,
}

impl Problem {
    /// Joins the two parts of the message. `why` may be empty.
    pub fn new(reason: &'static str, field: &str, what: &str, why: &str) -> Problem {
        let message = if why.is_empty() { what.to_owned() } else { format!("{what}: {why}") };
        Problem { reason, field: field.to_owned(), message }
    }

    pub fn required(field: &str, why: &str) -> Problem {
        Problem::new("FieldValueRequired", field, "Required value", why)
    }

    pub fn forbidden(field: &str, why: &str) -> Problem {
        Problem::new("FieldValueForbidden", field, "Forbidden", why)
    }

    pub fn invalid(field: &str, value: &Value, why: &str) -> Problem {
        Problem::new("FieldValueInvalid", field, &format!("Invalid value: {}", shown(value)), why)
    }

    pub fn duplicate(field: &str, value: &Value) -> Problem {
        Problem::new("FieldValueDuplicate", field, "Duplicate value", &shown(value))
    }

    pub fn unsupported(field: &str, value: &Value, supported: &[&str]) -> Problem {
        let supported: Vec<String> = supported.iter().map(|it| Value::from(*it).to_string()).collect();
        let why = format!("supported values: {}", supported.join(", "));
        Problem::new("FieldValueNotSupported", field, &format!("Unsupported value: {}", shown(value)), &why)
    }

    /// The problem of a value that was checked on its own, as one of the field at `path`.
    pub fn below(self, path: &str) -> Problem {
        let field = if self.field == NO_FIELD { path.to_owned() } else { format!("{path}.{}", self.field) };
        Problem { field, ..self }
    }

    pub fn too_many(field: &str, count: usize, most: u64) -> Problem {
        let why = format!("must have at most {most} item{}", if most == 1 { "" } else { "s" });
        Problem::new("FieldValueTooMany", field, &format!("Too many: {count}"), &why)
    }
}

fn shown(value: &Value) -> String {
    value.as_f64().filter(|_| value.is_f64()).map_or_else(|| value.to_string(), go_float)
}

/// A float as Go's `%v` prints it.
pub(super) fn go_float(number: f64) -> String {
    let scientific = format!("{number:e}");
    match scientific.split_once('e').and_then(|(digits, power)| Some((digits, power.parse::<i32>().ok()?))) {
        Some((digits, power)) if !(-4..6).contains(&power) => format!("{digits}e{power:+03}"),
        _ => number.to_string(),
    }
}
