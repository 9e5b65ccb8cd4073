//! Checks a tree against a JSON Schema, and reports all errors with their places.
//!
//! Supports the keywords that `schemars` generates for the types of the scenario, and their units,
//! which are named by `format`. Other keywords are ignored, such as `allOf` and `not`. `pattern` is
//! for editors: here the parsers of the units decide.

use clustersim_base::SortedSet;
use clustersim_manifest::{Errors, InputError, Node, Path, Value, short};
use serde_json::Value as Json;

use super::units::{MAXIMUM, MINIMUM, Range, Unit, ZERO};

/// The most fields of an object that an error lists if another type was found.
const FIELDS_SHOWN: usize = 12;

/// Checks a whole file, and adds its errors to `errors`.
pub fn validate(file: &str, root: &Node, schema: &Json, errors: &mut Errors) {
    validate_at(file, root, schema, &Path::default(), errors);
}

/// Checks the part of a file at `path`.
pub fn validate_at(file: &str, root: &Node, schema: &Json, path: &Path, errors: &mut Errors) {
    Walker { file, schema, errors }.node(root, schema, path);
}

/// The path of the only field with this name in a schema, without indexes: `faults.partition.flap`.
/// `None` if no field or several fields have the name.
pub fn path_of(root: &Json, name: &str) -> Option<String> {
    let mut found = SortedSet::new();
    search(root, root, name, &Path::default(), &mut found);
    found.pop_first().filter(|_| found.is_empty())
}

fn search(root: &Json, schema: &Json, name: &str, path: &Path, found: &mut SortedSet<String>) {
    let schema = resolved(root, schema);
    for part in ["items", "additionalProperties"] {
        schema.get(part).into_iter().for_each(|inner| search(root, inner, name, path, found));
    }
    for part in ["anyOf", "oneOf"] {
        let branches = schema.get(part).and_then(Json::as_array).into_iter().flatten();
        branches.for_each(|inner| search(root, inner, name, path, found));
    }
    for (key, inner) in schema.get("properties").and_then(Json::as_object).into_iter().flatten() {
        let path = path.key(key);
        search(root, inner, name, &path, found);
        if key == name {
            found.insert(path.as_str().to_owned());
        }
    }
}

/// Follows the references of a schema.
fn resolved<'a>(root: &'a Json, mut schema: &'a Json) -> &'a Json {
    while let Some(reference) = schema.get("$ref").and_then(Json::as_str) {
        let name = reference.rsplit('/').next().unwrap_or_default();
        schema = &root["$defs"][name];
    }
    schema
}

struct Walker<'a> {
    file: &'a str,
    schema: &'a Json,
    errors: &'a mut Errors,
}

impl<'a> Walker<'a> {
    fn push(&mut self, error: InputError) {
        self.errors.push(error);
    }

    fn error(&self, node: &Node, path: &Path, message: String) -> InputError {
        super::located(self.file, node.place, path.as_str(), message)
    }

    fn resolve(&self, schema: &'a Json) -> &'a Json {
        resolved(self.schema, schema)
    }

    fn node(&mut self, node: &Node, schema: &'a Json, path: &Path) {
        let schema = self.resolve(schema);
        if let Some(branches) = schema.get("oneOf").or(schema.get("anyOf")).and_then(Json::as_array) {
            return self.branches(node, branches, path);
        }
        if !self.has_type(node, schema, path) {
            return;
        }
        match &node.value {
            Value::Map(_) => self.map(node, schema, path),
            Value::List(items) => {
                if let Some(inner) = schema.get("items") {
                    for (index, item) in items.iter().enumerate() {
                        self.node(item, inner, &path.index(index));
                    }
                }
            }
            Value::String(text) => self.string(node, text, schema, path),
            Value::Number(number) => self.number(node, number, schema, path),
            Value::Null | Value::Bool(_) => {}
        }
    }

    fn has_type(&mut self, node: &Node, schema: &'a Json, path: &Path) -> bool {
        let allowed: Vec<&str> = match schema.get("type") {
            None => return true,
            Some(Json::Array(types)) => types.iter().filter_map(Json::as_str).collect(),
            Some(one) => one.as_str().into_iter().collect(),
        };
        let fits = |name: &&str| match (&node.value, *name) {
            (Value::Null, "null") | (Value::Bool(_), "boolean") | (Value::String(_), "string") => true,
            (Value::List(_), "array") | (Value::Map(_), "object") | (Value::Number(_), "number") => true,
            (Value::Number(number), "integer") => !number.is_f64(),
            _ => false,
        };
        if allowed.iter().any(fits) {
            return true;
        }
        let expected = match Unit::from_schema(schema) {
            Some(unit) => unit.examples().to_owned(),
            None => {
                let types = allowed.iter().filter(|name| **name != "null");
                types.map(|name| self.expected_type(node, name, schema)).collect::<Vec<_>>().join(" or ")
            }
        };
        // A value of `--set` has no place, and is a string if it is not JSON.
        let is_yaml = node.place.is_none() && node.as_str().is_some_and(|text| text.starts_with(['[', '{']));
        let expected =
            if is_yaml { format!("{expected}, in JSON: put keys and strings in double quotes") } else { expected };
        let error = self.error(node, path, format!("{} is not valid here", shown(node))).expecting(expected);
        self.push(error);
        false
    }

    /// Describes a type that was expected instead of a value: with an example, or with its fields.
    fn expected_type(&self, node: &Node, name: &str, schema: &'a Json) -> String {
        let items = schema.get("items").and_then(|items| self.resolve(items).get("type"));
        let fields = schema.get("properties").and_then(Json::as_object);
        match (name, &node.value, fields) {
            ("array", Value::String(text), _) if items.is_some_and(|kind| kind == "string") => {
                format!("a list such as [\"{}\"]", short(text))
            }
            ("object", _, Some(fields)) if fields.len() <= FIELDS_SHOWN => {
                format!("an object with some of the fields {}", fields.keys().cloned().collect::<Vec<_>>().join(", "))
            }
            _ => type_name(name).to_owned(),
        }
    }

    fn map(&mut self, node: &Node, schema: &'a Json, path: &Path) {
        let Value::Map(entries) = &node.value else { return };
        let properties = schema.get("properties").and_then(Json::as_object);
        let additional = schema.get("additionalProperties");
        for entry in entries {
            let inner = path.key(&entry.key);
            match (properties.and_then(|properties| properties.get(&entry.key)), additional) {
                (Some(property), _) => {
                    self.node(&entry.node, property, &inner);
                    self.range(&entry.node, property, &inner);
                }
                (None, Some(Json::Bool(false))) => {
                    let known = properties.into_iter().flatten().map(|(name, _)| name.as_str());
                    let error = super::located(self.file, entry.key_place, inner.as_str(), unknown_field(&entry.key));
                    // Errors beyond the limit are only counted, so they need no suggestion.
                    let mut error =
                        if self.errors.is_full() { error } else { error.suggesting(&entry.key, known.clone()) };
                    if error.suggestion.is_none() && !self.errors.is_full() {
                        // The field may belong to another object.
                        match path_of(self.schema, &entry.key) {
                            Some(path) if path == *entry.key => error.message += ": it belongs at the top level",
                            path => error.suggestion = path.map(Into::into),
                        }
                    }
                    if error.suggestion.is_none() && !self.errors.is_full() {
                        let names = known.filter(|name| !name.starts_with('$')).collect::<Vec<_>>();
                        error.expected = Some(format!("one of {}", names.join(", ")).into());
                    }
                    self.push(error);
                }
                (None, Some(values @ Json::Object(_))) => self.node(&entry.node, values, &inner),
                (None, _) => {}
            }
        }
        for name in schema.get("required").and_then(Json::as_array).into_iter().flatten().filter_map(Json::as_str) {
            if node.get(name).is_none() {
                let error = self.error(node, path, format!("the field \"{name}\" is missing"));
                let wanted = properties.and_then(|properties| properties.get(name)).map(|schema| self.resolve(schema));
                self.push(match wanted.and_then(example) {
                    Some(example) => error.expecting(format!("a field such as \"{name}\": {example}")),
                    None => error,
                });
            }
        }
    }

    fn string(&mut self, node: &Node, text: &str, schema: &Json, path: &Path) {
        let names: Vec<&str> = match (schema.get("enum"), schema.get("const")) {
            (Some(Json::Array(names)), _) => names.iter().filter_map(Json::as_str).collect(),
            (_, Some(name)) => name.as_str().into_iter().collect(),
            _ => Vec::new(),
        };
        if !names.is_empty() && !names.contains(&text) {
            let error = self.bad_name(node, text, &names, path);
            return self.push(error);
        }
        self.unit(node, text, schema, path);
    }

    fn unit(&mut self, node: &Node, text: &str, schema: &Json, path: &Path) {
        let Some(unit) = Unit::from_schema(schema) else { return };
        if let Err(message) = unit.check(text) {
            let error = self.error(node, path, message).expecting(unit.examples());
            self.push(error);
        }
    }

    /// Checks the range of a value with a unit, which its field's schema gives ([`Range`]).
    fn range(&mut self, node: &Node, schema: &'a Json, path: &Path) {
        let bound = |keyword: &str| schema.get(keyword).and_then(Json::as_str);
        let (Some(least), Some(most)) = (bound(MINIMUM), bound(MAXIMUM)) else { return };
        let branches = schema.get("anyOf").and_then(Json::as_array);
        let Some(unit) =
            Unit::from_schema(self.resolve(branches.and_then(|branches| branches.first()).unwrap_or(schema)))
        else {
            return;
        };
        let text = match &node.value {
            Value::String(text) => text.clone(),
            Value::Number(number) => number.to_string(),
            Value::Null | Value::Bool(_) | Value::List(_) | Value::Map(_) => return,
        };
        let Some(size) = unit.size(&text) else { return };
        let is_valid_zero = size == 0.0 && schema.get(ZERO).is_some();
        let below = unit.size(least).is_some_and(|least| size < least);
        let above = unit.size(most).is_some_and(|most| size > most);
        if (below || above) && !is_valid_zero {
            self.out_of_range(node, &text, schema, path);
        }
    }

    fn out_of_range(&mut self, node: &Node, value: &str, schema: &Json, path: &Path) {
        let error = self.error(node, path, format!("{} is out of range", short(value)));
        self.push(error.expecting(Range::words(schema).unwrap_or_default()));
    }

    fn number(&mut self, node: &Node, number: &serde_json::Number, schema: &Json, path: &Path) {
        let value = number.as_f64().unwrap_or(f64::NAN);
        let (least, most) =
            (schema.get("minimum").and_then(Json::as_f64), schema.get("maximum").and_then(Json::as_f64));
        let (low, high) = (least.is_some_and(|least| value < least), most.is_some_and(|most| value > most));
        let is_valid_zero = value == 0.0 && schema.get(ZERO).is_some();
        if (low || high) && !is_valid_zero {
            return self.out_of_range(node, &number.to_string(), schema, path);
        }
        // Names such as 1.36 may be written without quotes.
        if schema.get("enum").is_some() {
            return self.string(node, &number.to_string(), schema, path);
        }
        self.unit(node, &number.to_string(), schema, path);
    }

    /// Checks an enumeration, whose values are names, or objects with the name of a variant as
    /// their only key. Also checks an optional value, which may be null.
    fn branches(&mut self, node: &Node, branches: &'a [Json], path: &Path) {
        let branches: Vec<&Json> = branches.iter().map(|branch| self.resolve(branch)).collect();
        let is_null = |branch: &Json| branch.get("type").and_then(Json::as_str) == Some("null");
        let nullable = branches.iter().any(|branch| is_null(branch));
        let rest: Vec<&Json> = branches.into_iter().filter(|branch| !is_null(branch)).collect();
        if nullable && (node.value == Value::Null || rest.len() == 1) {
            if node.value != Value::Null {
                self.node(node, rest[0], path);
            }
            return;
        }
        let short_form = rest.iter().find(|branch| Unit::from_schema(branch).is_some());
        if let Some(branch) = short_form.filter(|_| !matches!(node.value, Value::Map(_))) {
            return self.node(node, branch, path);
        }
        let mut names = Vec::new();
        let mut variants = Vec::new();
        for branch in &rest {
            names.extend(branch.get("const").and_then(Json::as_str));
            names.extend(branch.get("enum").and_then(Json::as_array).into_iter().flatten().filter_map(Json::as_str));
            if let Some(Json::Object(properties)) = branch.get("properties") {
                variants.extend(properties.iter().map(|(name, _)| (name.as_str(), *branch)));
            }
        }
        let error = match &node.value {
            Value::String(text) if names.contains(&text.as_str()) => return,
            Value::String(text) if !names.is_empty() => self.bad_name(node, text, &names, path),
            Value::Map(entries) if !variants.is_empty() => {
                if let Some((_, branch)) =
                    entries.iter().find_map(|entry| variants.iter().find(|(name, _)| *name == entry.key))
                {
                    return self.map(node, branch, path);
                }
                let list = variants.iter().map(|(name, _)| *name).collect::<Vec<_>>();
                match entries.first() {
                    Some(entry) => {
                        let place = entry.key_place.or(node.place);
                        let message = unknown_field(&entry.key);
                        super::located(self.file, place, path.key(&entry.key).as_str(), message)
                            .expecting(format!("one of {}", list.join(", ")))
                            .suggesting(&entry.key, list)
                    }
                    None => self
                        .error(node, path, "the object is empty".to_owned())
                        .expecting(format!("one of {}", list.join(", "))),
                }
            }
            _ => {
                let mut expected = names.iter().map(|name| format!("\"{name}\"")).collect::<Vec<_>>();
                if !variants.is_empty() {
                    let list = variants.iter().map(|(name, _)| *name).collect::<Vec<_>>();
                    let example = node.as_str().and_then(|text| self.variant_for(text, &variants));
                    let example = example.map_or_else(String::new, |example| format!(", such as {example}"));
                    expected.push(format!("an object with one of {}{example}", list.join(", ")));
                }
                self.error(node, path, format!("{} is not valid here", shown(node))).expecting(expected.join(", "))
            }
        };
        self.push(error);
    }

    /// The object that was probably meant by a text: `{ "constant": "2s" }` for `2s`.
    fn variant_for(&self, text: &str, variants: &[(&str, &'a Json)]) -> Option<String> {
        let is_valid = |(name, branch): &&(&str, &'a Json)| {
            let field = branch.get("properties").and_then(|properties| properties.get(name));
            field.and_then(|field| Unit::from_schema(self.resolve(field))).is_some_and(|unit| unit.check(text).is_ok())
        };
        variants.iter().find(is_valid).map(|(name, _)| format!("{{ \"{name}\": \"{text}\" }}"))
    }

    fn bad_name(&self, node: &Node, text: &str, names: &[&str], path: &Path) -> InputError {
        let list = names.iter().map(|name| format!("\"{name}\"")).collect::<Vec<_>>().join(", ");
        let shown = short(text);
        self.error(node, path, format!("\"{shown}\" is not valid here"))
            .expecting(format!("one of {list}"))
            .suggesting(text, names.iter().copied())
    }
}

/// A value as a message shows it: `the string "5"`, `the number 5`, `a list`.
fn shown(node: &Node) -> String {
    match &node.value {
        Value::String(text) => format!("the string \"{}\"", short(text)),
        Value::Number(number) => format!("the number {number}"),
        Value::Null => "an empty value (null)".to_owned(),
        Value::Bool(_) | Value::List(_) | Value::Map(_) => node.type_name().to_owned(),
    }
}

/// A valid value of a schema, as an example for a missing field.
fn example(schema: &Json) -> Option<Json> {
    if let Some(example) = schema.get("examples").and_then(|examples| examples.get(0)) {
        return Some(example.clone());
    }
    match schema.get("type")?.as_str()? {
        "integer" => Some(1.into()),
        "string" => Some("web".into()),
        _ => None,
    }
}

/// A type of JSON Schema in plain words.
fn type_name(name: &str) -> &str {
    match name {
        "object" => "an object",
        "array" => "a list",
        "integer" => "a whole number",
        "number" => "a number",
        "boolean" => "true or false",
        "string" => "a string",
        other => other,
    }
}

const UNKNOWN_FIELD: &str = "unknown field";

fn unknown_field(name: &str) -> String {
    format!("{UNKNOWN_FIELD} \"{}\"", short(name))
}

/// Whether the validator has reported a field that the schema lacks.
pub(super) fn is_unknown_field(error: &InputError) -> bool {
    error.message.starts_with(UNKNOWN_FIELD)
}
