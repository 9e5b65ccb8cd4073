//! JSON with expressions in it.
//!
//! - A text `${EXPRESSION}` is replaced by the value. A field or item is left out if that is an
//!   empty optional.
//! - An item `{ each: EXPRESSION, give: TEMPLATE }` of a list is repeated for the items of a list.
//!   They are `x`, and in nested repetitions `y` and `z`.
//! - An item `{ if: EXPRESSION, give: TEMPLATE }` is left out unless the condition holds.
//! - The field `...` inserts the fields of a map, apart from those that stand beside it.

use serde_json::Value;

use super::syntax::Expr;
use super::types::Type;
use super::{Machine, Val};

/// The variables, in the order in which they are bound.
const VARIABLES: [&str; 4] = ["object", "x", "y", "z"];

pub struct Template(Part);

enum Part {
    Constant(Value),
    Expression(Expr),
    Map(Vec<(String, Part)>),
    List(Vec<Part>),
    Each(Expr, Box<Part>),
    If(Expr, Box<Part>),
}

impl Template {
    /// `given` is the number of values that [`Template::fill`] gets: `object`, and perhaps `x`.
    pub fn new(written: &Value, given: usize) -> Result<Template, String> {
        Part::new(written, given).map(Template)
    }

    pub fn fill(&self, given: &[&Value]) -> Result<Value, String> {
        let mut machine = Machine::default();
        for (name, value) in VARIABLES.iter().zip(given) {
            machine.set(name, Val::from_json(value));
        }
        Ok(self.0.fill(&mut machine, given.len())?.pop().unwrap_or_default())
    }
}

impl Part {
    fn new(written: &Value, bound: usize) -> Result<Part, String> {
        let variables = VARIABLES.get(..bound).ok_or("more than three repetitions are nested")?;
        let variables = Vec::from_iter(variables.iter().map(|name| (*name, Type::Dyn)));
        let compile = |source: &str| super::compile(source, &variables).map(|(expression, _)| expression);
        if let Some(source) = written.as_str().and_then(|text| text.trim().strip_prefix("${")?.strip_suffix('}')) {
            return compile(source).map(Part::Expression);
        }
        if let Some(inner) = written.get("give") {
            return match (written["each"].as_str(), written["if"].as_str()) {
                (Some(list), None) => Ok(Part::Each(compile(list)?, Box::new(Part::new(inner, bound + 1)?))),
                (None, Some(condition)) => Ok(Part::If(compile(condition)?, Box::new(Part::new(inner, bound)?))),
                _ => Err("`give` needs either `each` or `if`".to_owned()),
            };
        }
        Ok(match written {
            Value::Array(items) => Part::List(items.iter().map(|it| Part::new(it, bound)).collect::<Result<_, _>>()?),
            Value::Object(fields) => {
                let mut parts = Vec::new();
                for (name, field) in fields {
                    parts.push((name.clone(), Part::new(field, bound)?));
                }
                Part::Map(parts)
            }
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => Part::Constant(written.clone()),
        })
    }

    /// The values that take the place of this part.
    fn fill(&self, machine: &mut Machine, bound: usize) -> Result<Vec<Value>, String> {
        let mut run = |expression| machine.run(expression).map_err(|fault| fault.to_string());
        let mut values = Vec::new();
        match self {
            Part::Constant(value) => values.push(value.clone()),
            Part::Expression(expression) => values.extend(run(expression)?.to_json().map_err(|it| it.to_string())?),
            Part::Map(parts) => {
                let mut fields = serde_json::Map::new();
                for (name, part) in parts {
                    match part.fill(machine, bound)?.pop() {
                        Some(Value::Object(inserted)) if name == "..." => {
                            for (name, value) in inserted {
                                fields.entry(name).or_insert(value);
                            }
                        }
                        value => fields.extend(value.map(|value| (name.clone(), value))),
                    }
                }
                values.push(fields.into());
            }
            Part::List(parts) => {
                let mut items = Vec::new();
                for part in parts {
                    items.extend(part.fill(machine, bound)?);
                }
                values.push(items.into());
            }
            Part::Each(list, inner) => {
                let Val::List(list) = run(list)? else { return Err("`each` needs a list".to_owned()) };
                for item in &list.items {
                    machine.set(VARIABLES[bound], item.clone());
                    values.extend(inner.fill(machine, bound + 1)?);
                }
            }
            Part::If(condition, inner) => {
                let Val::Bool(holds) = run(condition)? else { return Err("`if` needs a boolean".to_owned()) };
                if holds {
                    return inner.fill(machine, bound);
                }
            }
        }
        Ok(values)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn expressions_repetitions_and_conditions_are_filled_in() {
        let fill = |template: Value| Template::new(&template, 1)?.fill(&[&json!({ "rows": [[1, 2], [3]] })]);
        let odd = json!({ "each": "x", "give": { "if": "y % 2 == 1", "give": "${y * 10}" } });
        assert_eq!(fill(json!([0, { "each": "object.rows", "give": odd }])), Ok(json!([0, 10, 30])));
        assert_eq!(fill(json!({ "a": "${object.?none}", "b": "$x" })), Ok(json!({ "b": "$x" })));
        for wrong in [json!("${object.none}"), json!("${x}"), json!([{ "each": "1", "give": 1 }]), json!({ "give": 1 })]
        {
            assert!(fill(wrong.clone()).is_err(), "{wrong}");
        }
    }
}
