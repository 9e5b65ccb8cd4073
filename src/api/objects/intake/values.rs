//! Checks enumerations and the ranges of numbers in a document. The simulator's types exclude
//! invalid values, so each one is also replaced by a valid one.

use clustersim_fields::{Field, Schema};
use serde_json::Value;

use super::gates::is_disabled_value;
use crate::Quantity;
use crate::validation::{NOT_NEGATIVE, PORT_RANGE, Violation, Violations};

/// The integer fields that may be negative, or whose range is checked elsewhere.
const SIGNED: [&str; 10] =
    ["priority", "value", "tolerationSeconds", "exitCode", "signal", "weight", "maxSkew", "port", "nodePort", "count"];

/// The values of some enumerations in the order of upstream's messages. Other messages sort them.
const CHOICES: [(&str, &[&str]); 5] = [
    ("restartPolicy", &["Always", "OnFailure", "Never"]),
    ("dnsPolicy", &["ClusterFirstWithHostNet", "ClusterFirst", "Default", "None"]),
    ("terminationMessagePolicy", &["File", "FallbackToLogsOnError"]),
    ("concurrencyPolicy", &["Allow", "Forbid", "Replace"]),
    ("effect", &["NoSchedule", "PreferNoSchedule", "NoExecute"]),
];

/// Replaces the invalid values in a normalized document. Adds them to `found`, except those of
/// fields that it has already.
pub(super) fn repair(schema: &Schema, document: &mut Value, found: &mut Vec<Violation>) {
    let mut walk = Walk { path: String::new(), found: Vec::new() };
    walk.value(schema, None, document);
    walk.found.retain(|new| found.iter().all(|known| known.path != new.path));
    found.append(&mut walk.found);
}

/// The components add and multiply durations and amounts in 64 bits, so they get at most these
/// values: 100 years, which no run exceeds, a count, and a number of bytes. Views show the values
/// of the client.
pub const SECONDS_MAX: i64 = 100 * 365 * 86_400;
const COUNT_MAX: &str = "1G";
const BYTES_MAX: &str = "1Pi";

/// Whether a value may stand for a larger one.
pub fn is_limit(value: &Value) -> bool {
    *value == SECONDS_MAX || value == COUNT_MAX || value == BYTES_MAX
}

fn limit_amount(resource: &str, amount: &mut Value) {
    let limit = if matches!(resource, "cpu" | "pods") { COUNT_MAX } else { BYTES_MAX };
    if resource != "storage" && amount.as_str().and_then(Quantity::parse) > Quantity::parse(limit) {
        *amount = limit.into();
    }
}

struct Walk {
    path: String,
    found: Vec<Violation>,
}

impl Walk {
    /// `field` is the innermost field on the way to the value.
    fn value(&mut self, schema: &Schema, field: Option<&Field>, value: &mut Value) {
        let length = self.path.len();
        match (schema.resolved(), &mut *value, field) {
            (Schema::Object(shape), Value::Object(fields), _) => {
                for (name, value) in fields.iter_mut().filter(|(name, _)| *name != "metadata") {
                    let Some(field) = shape.field(name) else {
                        if shape.others == Some(Schema::Quantity) && self.is_of_pod_or_node() {
                            limit_amount(name, value);
                        }
                        continue;
                    };
                    self.path.extend([if length == 0 { "" } else { "." }, name]);
                    self.value(&field.schema, Some(field), value);
                    self.path.truncate(length);
                }
            }
            (Schema::List(list), Value::Array(items), _) => {
                for (number, item) in items.iter_mut().enumerate() {
                    if item.is_object() {
                        self.path.push_str(&format!("[{number}]"));
                    }
                    self.value(&list.items, field, item);
                    self.path.truncate(length);
                }
            }
            (Schema::String, Value::String(text), Some(field)) => self.text(field, text),
            (Schema::Int32 | Schema::Int64, Value::Number(number), Some(field)) => {
                if let Some(valid) = number.as_i64().and_then(|number| self.number(&field.name, number)) {
                    *value = valid.into();
                }
            }
            _ => {}
        }
    }

    fn text(&mut self, field: &Field, text: &mut String) {
        let is_operator =
            ["In", "NotIn", "Exists", "DoesNotExist"].iter().chain(&field.go.choices).any(|it| it == text);
        if field.name == "operator" && self.path.contains("matchExpressions") && !is_operator {
            self.found.invalid(&self.path, text.as_str(), "not a valid selector operator");
            "Exists".clone_into(text);
        }
        let listed = &field.go.choices;
        if listed.is_empty() || (listed.contains(&text.as_str()) && !is_disabled_value(listed, text)) {
            return;
        }
        let enabled = Vec::from_iter(listed.iter().copied().filter(|choice| !is_disabled_value(listed, choice)));
        let ordered = CHOICES.iter().find(|(name, all)| *name == field.name && all.len() == enabled.len());
        let choices = ordered.map_or(&enabled[..], |(_, choices)| choices);
        // A real server accepts any text in most fields of a status.
        match (self.path.starts_with("status."), text.is_empty()) {
            (true, _) => {}
            (false, true) => self.found.required(&self.path, ""),
            (false, false) => self.found.unsupported(&self.path, text.as_str(), choices),
        }
        let harmless = ["RollingUpdate", "TCP", "NoExecute"].into_iter().find(|choice| choices.contains(choice));
        harmless.unwrap_or(choices[0]).clone_into(text);
    }

    fn is_of_pod_or_node(&self) -> bool {
        ["status.capacity", "status.allocatable", "overhead"].iter().any(|end| self.path.ends_with(end))
            || self.path.contains("resources.")
    }

    /// The replacement for a number that is invalid or too large for the simulator.
    fn number(&mut self, name: &str, number: i64) -> Option<i64> {
        let is_port =
            matches!(name, "containerPort" | "hostPort") || (name == "port" && self.path.starts_with("spec.ports["));
        let why = match () {
            () if is_port && !(0..=65_535).contains(&number) => PORT_RANGE,
            // The server takes a negative grace period for one second.
            () if number < 0 && self.path.ends_with("spec.terminationGracePeriodSeconds") => return Some(1),
            () if number < 0 && name == "observedGeneration" => {
                "must be greater than or equal to 0 (unlike a real server, the simulator requires this of every kind)"
            }
            () if number < 0 && !SIGNED.contains(&name) && !self.path.ends_with("onExitCodes.values") => NOT_NEGATIVE,
            () if number > SECONDS_MAX && name.ends_with("econds") => return Some(SECONDS_MAX),
            () => return None,
        };
        self.found.invalid(&self.path, number, why);
        Some(1)
    }
}
