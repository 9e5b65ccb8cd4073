//! A schema as server-side apply reads it: which values have parts with owners of their own.

use serde_json::{Map, Value};

use super::set::{Set, step_text};
use crate::patch::go_text;
use crate::{ListType, Schema, Struct};

/// A message lists at most this many errors.
const MAX_ERRORS: usize = 100;

/// The schema of a value.
#[derive(Clone, Copy)]
pub struct Shape<'a> {
    schema: &'a Schema,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Form {
    /// A scalar, or an atomic object or list.
    Whole,
    Fields,
    Elements,
}

impl<'a> Shape<'a> {
    pub fn of(schema: &'a Schema) -> Shape<'a> {
        Shape { schema: schema.resolved() }
    }

    fn fields(self) -> Option<&'a Struct> {
        if let Schema::Object(fields) = self.schema { Some(fields) } else { None }
    }

    /// Without a schema, objects have parts and lists have none.
    pub fn form(self, value: &Value) -> Form {
        match self.schema {
            Schema::Object(fields) if !fields.is_atomic => Form::Fields,
            Schema::List(list) if list.kind != ListType::Atomic => Form::Elements,
            Schema::Any if value.is_object() => Form::Fields,
            _ => Form::Whole,
        }
    }

    /// The shape of a field that the schema names. The keys of a map are not named.
    pub fn named(self, name: &str) -> Option<Shape<'a>> {
        self.fields()?.field(name).map(|field| Shape::of(&field.schema))
    }

    /// `None` if the schema does not allow the field.
    fn known(self, name: &str) -> Option<Shape<'a>> {
        self.named(name).or_else(|| match self.schema {
            Schema::Any => Some(Shape::of(self.schema)),
            _ => self.fields()?.others.as_ref().map(Shape::of),
        })
    }

    pub fn field(self, name: &str) -> Shape<'a> {
        self.known(name).unwrap_or(Shape::of(&Schema::Any))
    }

    pub fn element(self) -> Shape<'a> {
        Shape::of(if let Schema::List(list) = self.schema { &list.items } else { &Schema::Any })
    }

    fn keys(self) -> Option<&'a [String]> {
        let Schema::List(list) = self.schema else { return None };
        if let ListType::Map(keys) = &list.kind { Some(keys) } else { None }
    }

    /// The keys that an element has, or that have a default.
    fn key_values(self, keys: &[String], element: &Value) -> Map<String, Value> {
        let default = |key: &str| self.element().fields()?.field(key)?.default.as_ref();
        keys.iter().filter_map(|key| Some((key.clone(), element.get(key).or_else(|| default(key))?.clone()))).collect()
    }

    /// The step to an element of this list.
    pub fn step(self, element: &Value) -> String {
        match self.keys() {
            Some(keys) => format!("k:{}", Value::Object(self.key_values(keys, element))),
            None => format!("v:{element}"),
        }
    }

    fn below(self, step: &str) -> Shape<'a> {
        step.strip_prefix("f:").map_or(self.element(), |name| self.field(name))
    }

    /// Adds each named field that a path passes through.
    pub fn with_parents(self, mut set: Set) -> Set {
        self.add_parents(&mut set);
        set
    }

    fn add_parents(self, set: &mut Set) {
        for (step, child) in set.children_mut().filter(|(_, child)| child.has_children()) {
            child.is_member |= step.strip_prefix("f:").is_some_and(|name| self.named(name).is_some());
            self.below(step).add_parents(child);
        }
    }

    /// Shortens the paths that lead into a value that a changed schema has made atomic.
    pub fn shorten(self, set: &mut Set) {
        for (step, child) in set.children_mut().filter(|(_, child)| child.has_children()) {
            let shape = self.below(step);
            match shape.schema {
                Schema::Object(_) | Schema::List(_) if shape.form(&Value::Null) == Form::Whole => {
                    *child = Set::member()
                }
                _ => shape.shorten(child),
            }
        }
    }

    /// The object with which a real server compares a new one: the zero value of its Go type, but
    /// only with the fields that `new` has.
    pub fn zero(self, new: &Value) -> Value {
        let mut zero = Map::new();
        for (name, value) in new.as_object().into_iter().flatten() {
            let Some(field) = self.fields().and_then(|fields| fields.field(name)) else { continue };
            let empty = match &field.default {
                Some(Value::Object(_)) => Shape::of(&field.schema).zero(value),
                Some(default) if field.go.is_kept => default.clone(),
                _ if field.go.is_kept || value.is_null() => Value::Null,
                _ => continue,
            };
            zero.insert(name.clone(), empty);
        }
        Value::Object(zero)
    }

    /// Finds unknown fields, wrong types, and missing or repeated keys in an applied configuration.
    pub fn check(self, value: &Value, path: &str, errors: &mut Vec<String>) {
        if errors.len() >= MAX_ERRORS {
            return;
        }
        let scalar = |sort: &str| {
            let shown = if value.is_string() { value.to_string() } else { go_text(value) };
            format!("expected {sort}, got &value.valueUnstructured{{Value:{shown}}}")
        };
        let error = match (self.schema, value) {
            (_, Value::Null) => return,
            (Schema::Any | Schema::Object(_), Value::Object(fields)) => {
                for (name, value) in fields {
                    let path = format!("{path}.{name}");
                    let Some(shape) = self.known(name) else {
                        return errors.push(format!("{path}: field not declared in schema"));
                    };
                    shape.check(value, &path, errors);
                }
                return;
            }
            (Schema::List(_), Value::Array(elements)) => return self.check_elements(elements, path, errors),
            (Schema::Object(_), _) => format!("expected map, got &{{{}}}", go_text(value)),
            (Schema::List(_), _) => format!("expected list, got &{{{}}}", go_text(value)),
            (Schema::Bool, _) if !value.is_boolean() => {
                format!("expected boolean, got &{{{}}}", go_text(value))
            }
            (Schema::Int32 | Schema::Int64 | Schema::Number, _) if !value.is_number() => {
                format!("expected numeric (int or float), got {}", go_type(value))
            }
            (Schema::String | Schema::Base64, _) if !value.is_string() => scalar("string"),
            _ => return,
        };
        errors.push(format!("{path}: {error}"));
    }

    fn check_elements(self, elements: &[Value], path: &str, errors: &mut Vec<String>) {
        let mut seen = Set::default();
        for (at, element) in elements.iter().enumerate() {
            if errors.len() >= MAX_ERRORS {
                return;
            }
            let mut step = format!("i:{at}");
            if self.form(&Value::Null) == Form::Elements {
                if let Some(why) = self.lacks_identity(element) {
                    return errors.push(format!("{path}: element {at}: associative list {why}"));
                }
                step = self.step(element);
                if seen.child(&step).is_some() {
                    errors.push(format!("{path}: duplicate entries for key {}", step_text(&step)));
                }
                seen.put(step.clone(), Set::member());
            }
            self.element().check(element, &format!("{path}{}", step_text(&step)), errors);
        }
    }

    fn lacks_identity(self, element: &Value) -> Option<String> {
        Some(match (self.keys(), element) {
            (Some(keys), Value::Object(_)) if self.key_values(keys, element).is_empty() => format!(
                "with keys has an element that omits all key fields [\"{}\"] (and doesn't have default values for any key fields)",
                keys.join("\" \"")
            ),
            (Some(_), Value::Object(_)) => return None,
            (Some(_), Value::Null) => "with keys may not have a null element".to_owned(),
            (Some(_), _) => "with keys may not have non-map elements".to_owned(),
            (None, Value::Object(_)) => "without keys has an element that's a map type".to_owned(),
            (None, Value::Null) => "without keys has an element that's an explicit null".to_owned(),
            (None, _) => return None,
        })
    }
}

fn go_type(value: &Value) -> &'static str {
    match value {
        Value::Bool(_) => "bool",
        Value::Array(_) => "[]interface {}",
        Value::Object(_) => "map[string]interface {}",
        Value::Null | Value::Number(_) | Value::String(_) => "string",
    }
}
