//! A lower bound for the cost that a real server estimates for a rule, from the largest values of
//! its schema (cel-go `checker/cost.go`, apiserver `cel/common/schemas.go`). It counts loops, and
//! the comparisons and searches of strings. So a definition that it refuses is really refused.

use clustersim_fields::custom::of_key;
use serde_json::Value;

use super::Val;
use super::syntax::{Expr, Macro, Op};
use super::value::unescaped;
use crate::print::look::Look;

/// `StaticEstimatedCostLimit`, for all evaluations of one rule on one object.
const COST_MAX: u64 = 10_000_000;
/// A value without a limit may fill a whole request.
const REQUEST_BYTES: u64 = 3 << 20;

/// Why a rule is too expensive. `count` is the most values of its schema that an object may have.
pub(super) fn excess(rule: &Expr, schema: &Value, count: Option<u64>) -> Option<String> {
    let count = count.unwrap_or_else(|| REQUEST_BYTES / (least_bytes(schema) + 1));
    let cost = Schemas(vec![("self", schema), ("oldSelf", schema)]).cost(rule).saturating_mul(count);
    let tenths = (cost / (COST_MAX / 10)).min(1000);
    let factor = if tenths == 1000 { "100".to_owned() } else { format!("{}.{}", tenths / 10, tenths % 10) };
    let advice = "try simplifying the rule, or adding maxItems, maxProperties, and maxLength where arrays, maps, and \
                  strings are declared";
    (cost > COST_MAX).then(|| format!("estimated rule cost exceeds budget by factor of more than {factor}x ({advice})"))
}

/// The length of the shortest value as JSON.
fn least_bytes(schema: &Value) -> u64 {
    let is_needed =
        |(name, field): &(&str, &Value)| !field.has("default") && schema.list("required").iter().any(|it| it == name);
    match (schema.text("type"), schema.text("format")) {
        ("string", "duration") => 3,
        ("string", "date") => 12,
        ("string", "date-time") => 21,
        ("string" | "array", _) => 2,
        ("boolean", _) => 4,
        ("object", _) => {
            let fields = schema.pairs("properties").into_iter().filter(is_needed);
            2 + fields.map(|(name, field)| name.len() as u64 + least_bytes(field) + 4).sum::<u64>()
        }
        _ => 1,
    }
}

/// The most elements of a list or a map.
fn most_elements(schema: &Value) -> u64 {
    let (limit, element, overhead) = match schema.text("type") {
        "array" => ("maxItems", &schema["items"], 1),
        "object" if schema["additionalProperties"].is_object() => ("maxProperties", &schema["additionalProperties"], 6),
        _ => return 0,
    };
    schema[limit].as_u64().unwrap_or_else(|| (REQUEST_BYTES - 2) / (least_bytes(element) + overhead))
}

/// The schemas of the variables. A later one hides an earlier one.
struct Schemas<'a>(Vec<(&'a str, &'a Value)>);

impl<'a> Schemas<'a> {
    /// Null unless the expression is a path from a variable.
    fn of(&self, expr: &Expr) -> &'a Value {
        let found = match &expr.op {
            Op::Ident(name) => self.0.iter().rfind(|(own, _)| name == own).map(|(_, schema)| *schema),
            Op::Select(field) => of_key(self.of(&expr.args[0]), &unescaped(field)),
            _ => None,
        };
        found.unwrap_or(&Value::Null)
    }

    /// The most bytes of a string.
    fn length(&self, expr: &Expr) -> u64 {
        let schema = self.of(expr);
        match (&expr.op, schema["maxLength"].as_u64()) {
            (Op::Literal(Val::Str(text)), _) => text.chars().count() as u64,
            _ if schema["type"] != "string"
                || ["byte", "date", "date-time", "duration"].contains(&schema.text("format")) =>
            {
                0
            }
            (_, Some(characters)) => characters.saturating_mul(4),
            _ => schema.list("enum").iter().map(|it| it.text("").len() as u64).max().unwrap_or(REQUEST_BYTES - 2),
        }
    }

    fn cost(&mut self, expr: &'a Expr) -> u64 {
        let (args, outer) = (&expr.args, self.0.len());
        if let Op::Loop(kind, variables) = &expr.op {
            let (range, first) = (self.of(&args[0]), self.cost(&args[0]));
            let element = if variables.len() == 1 { &range["items"] } else { &Value::Null };
            self.0.extend(variables.iter().map(|name| (name.as_str(), element)));
            let overhead = if matches!(kind, Macro::All | Macro::Exists) { 3 } else { 1 };
            let step = args[1..].iter().map(|it| self.cost(it)).fold(overhead, u64::saturating_add);
            self.0.truncate(outer);
            return most_elements(range).saturating_mul(step).saturating_add(first);
        }
        let mut parts: Vec<u64> = args.iter().map(|it| self.cost(it)).collect();
        let own = match (&expr.op, &args[..]) {
            (Op::Ident(_), _) => 1,
            (Op::Select(_), _) => u64::from(!self.of(expr).is_null()),
            (Op::Choice, _) => parts.drain(1..).max().unwrap_or(0),
            (Op::Call(name), [one, two]) => match (name.as_str(), self.length(one) / 10, self.length(two)) {
                (".matches", tens, pattern) => tens.saturating_mul(pattern.div_ceil(4)),
                (".contains", tens, part) => tens.saturating_mul(part.div_ceil(10)),
                ("_==_" | "_!=_", tens, other) => tens.min(other / 10),
                _ => 0,
            },
            _ => 0,
        };
        parts.into_iter().fold(own, u64::saturating_add)
    }
}
