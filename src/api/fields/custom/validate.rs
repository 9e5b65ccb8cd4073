//! Checks the values of a document against its schema.

use clustersim_base::{KubernetesVersion, ReleaseRule, SortedMap, SortedSet};
use regex_lite::Regex;
use serde_json::{Map, Value};

use super::{INT_OR_STRING, LIST_KEYS, LIST_TYPE, child, elements, formats, of_key, pattern};
use crate::violation::{Flaw, NO_FIELD, Violation, Violations, go_float};

/// The check ends when it has found this many violations.
const VIOLATIONS_MAX: usize = 1000;
/// The check refuses a value after this many steps. Long lists of alternatives or long patterns
/// could otherwise hold up the server for hours.
const STEPS_MAX: usize = 20_000_000;

/// The violations of a value that has its defaults. `path` is empty for a whole document.
///
/// `old` is the stored version of the value. As upstream, a part that an update doesn't change may
/// stay invalid (KEP-4008, validation ratcheting).
pub fn validate(
    schema: &Value,
    path: &str,
    value: &Value,
    old: Option<&Value>,
    release: KubernetesVersion,
) -> Vec<Violation> {
    let mut check = Check { release, found: Vec::new(), of_lists: Vec::new(), patterns: SortedMap::new(), steps: 0 };
    check.value(schema, path, value, old);
    check.found.append(&mut check.of_lists);
    if check.steps > STEPS_MAX {
        return vec![Violation::new(
            Flaw::Forbidden,
            field(path),
            "the schema is too expensive for the simulator to check this value",
        )];
    }
    check.found
}

struct Check<'s> {
    release: KubernetesVersion,
    found: Vec<Violation>,
    /// Violations of `x-kubernetes-list-type`, which come after all others.
    of_lists: Vec<Violation>,
    patterns: SortedMap<&'s str, Option<Regex>>,
    steps: usize,
}

impl<'s> Check<'s> {
    fn value(&mut self, schema: &'s Value, path: &str, value: &Value, old: Option<&Value>) {
        if !schema.is_object() || old == Some(value) || self.found.len() + self.of_lists.len() >= VIOLATIONS_MAX {
            return;
        }
        let lists = ["enum", "required", "anyOf", "oneOf", "allOf"].map(|keyword| elements(&schema[keyword]).len());
        let (pattern, text) = (schema["pattern"].as_str().map_or(0, str::len), value.as_str().map_or(0, str::len));
        self.steps += 1 + lists.iter().sum::<usize>() + (1 + pattern) * text / 64;
        if self.steps > STEPS_MAX {
            return;
        }
        self.kind(schema, path, value);
        if !value.is_null() {
            self.alternatives(schema, path, value);
        }
        match value {
            Value::String(text) => self.text(schema, path, value, text),
            Value::Number(_) => self.number(schema, path, value),
            Value::Array(items) => self.list(schema, path, items, old),
            Value::Null | Value::Bool(_) | Value::Object(_) => {}
        }
        let allowed = elements(&schema["enum"]);
        let is_same = |it: &Value| it == value || it.is_number() && it.as_f64() == value.as_f64();
        if !allowed.is_empty() && !allowed.iter().any(is_same) {
            let texts: Vec<String> =
                allowed.iter().map(|it| it.as_str().map_or_else(|| it.to_string(), str::to_owned)).collect();
            self.found.unsupported(field(path), value.clone(), &texts.iter().map(String::as_str).collect::<Vec<_>>());
        }
        if let Value::Object(fields) = value {
            self.object(schema, path, fields, old);
        }
    }

    fn invalid(&mut self, path: &str, value: &Value, why: &str) {
        self.found.invalid(field(path), value.clone(), &format!("{path} in body {why}"));
    }

    fn wrong_type(&mut self, path: &str, expected: &str, actual: &str) {
        let actual = Value::from(actual);
        let why = format!("{path} in body must be of type {expected}: {actual}");
        self.found.push(Violation { flaw: Flaw::TypeInvalid, ..Violation::invalid(field(path), actual, &why) });
    }

    fn kind(&mut self, schema: &Value, path: &str, value: &Value) {
        let expected = if schema[INT_OR_STRING] == true { Some("integer,string") } else { schema["type"].as_str() };
        let Some(expected) = expected.filter(|it| !it.is_empty()) else { return };
        let (actual, in_go) = match value {
            Value::Null if schema["nullable"] == true => return,
            Value::Null => ("null", None),
            Value::Bool(_) => ("boolean", None),
            Value::Number(number) if number.is_i64() => ("integer", Some("int64")),
            Value::Number(_) => ("number", Some("float64")),
            Value::String(_) => ("string", None),
            Value::Array(_) => ("array", None),
            Value::Object(_) => ("object", None),
        };
        let is_whole = value.as_f64().is_some_and(|it| value.is_i64() || it.fract() == 0.0 && it.abs() < 9.007e15);
        let fits = |it: &str| it == actual || it == "number" && value.is_number() || it == "integer" && is_whole;
        if !expected.split(',').any(fits) {
            let format =
                schema["format"].as_str().filter(|it| expected == "string" && formats::is_checked_in(self.release, it));
            let (expected, actual) = format.zip(in_go).unwrap_or((expected, actual));
            self.wrong_type(path, expected, actual);
        }
    }

    /// The violations of a value under each schema of `anyOf`, `oneOf`, `allOf` or `not`.
    fn branches(&mut self, schemas: &'s [Value], path: &str, value: &Value) -> Vec<Vec<Violation>> {
        let branch = |schema: &'s Value| {
            let before = std::mem::take(&mut self.found);
            self.value(schema, path, value, None);
            std::mem::replace(&mut self.found, before)
        };
        schemas.iter().map(branch).collect()
    }

    fn alternatives(&mut self, schema: &'s Value, path: &str, value: &Value) {
        let whole = |why: &str| Violation::invalid(field(""), "", &format!("\"{path}\" must {why}"));
        for keyword in ["anyOf", "oneOf", "allOf", "not"] {
            let Some(given) = schema.get(keyword) else { continue };
            let schemas = if given.is_object() { std::slice::from_ref(given) } else { elements(given) };
            let branches = self.branches(schemas, path, value);
            let valid = branches.iter().filter(|violations| violations.is_empty()).count();
            let why = match (keyword, valid) {
                _ if branches.is_empty() => continue,
                ("anyOf", 0) => "validate at least one schema (anyOf)".to_owned(),
                ("oneOf", 0) => "validate one and only one schema (oneOf). Found none valid".to_owned(),
                ("oneOf", 2..) => format!("validate one and only one schema (oneOf). Found {valid} valid alternatives"),
                ("allOf", 0) => "validate all the schemas (allOf). None validated".to_owned(),
                ("allOf", _) if valid < branches.len() => "validate all the schemas (allOf)".to_owned(),
                ("not", 1..) => "not validate the schema (not)".to_owned(),
                _ => continue,
            };
            if keyword == "allOf" {
                self.found.extend(branches.into_iter().flatten().chain([whole(&why)]));
            } else {
                self.found.push(whole(&why));
                self.found.extend(branches.into_iter().take(usize::from(valid == 0)).flatten());
            }
        }
    }

    /// Reports only the first of the violations with length and pattern, as upstream.
    fn text(&mut self, schema: &'s Value, path: &str, value: &Value, text: &str) {
        let length = text.chars().count() as u64;
        if let Some(most) = schema["maxLength"].as_u64().filter(|most| length > *most) {
            let why = format!("may not be more than {most} byte{}", if most == 1 { "" } else { "s" });
            self.found.add(Flaw::TooLong, field(path), why);
        } else if let Some(least) = schema["minLength"].as_u64().filter(|least| length < *least) {
            self.invalid(path, value, &format!("should be at least {least} chars long"));
        } else if let Some(source) = schema["pattern"].as_str()
            && let Some(regex) = self.patterns.entry(source).or_insert_with(|| pattern::compile(source).ok())
            && !regex.is_match(text)
        {
            self.invalid(path, value, &format!("should match '{source}'"));
        }
        if let Some(format) = schema["format"].as_str()
            && formats::accepts(format, text) == Some(false)
            && formats::is_checked_in(self.release, format)
        {
            self.wrong_type(path, format, text);
        }
    }

    fn number(&mut self, schema: &Value, path: &str, value: &Value) {
        let number = value.as_f64().unwrap_or_default();
        let format = schema["format"].as_str().unwrap_or_default();
        let exceeds_format = match (schema["type"].as_str(), format) {
            (Some("integer"), "int32") => !(f64::from(i32::MIN)..=f64::from(i32::MAX)).contains(&number),
            (Some("number"), "float") => (number as f32).is_infinite(),
            _ => false,
        };
        if exceeds_format && self.release.has(ReleaseRule::NumberFormatRanges) {
            let kind = schema["type"].as_str().unwrap_or_default();
            let why = format!("Checked value must be of type {kind} with format {format} in {path}");
            self.found.invalid(NO_FIELD, "", &why);
        }
        let shown = |bound: f64| if value.is_i64() { bound.to_string() } else { go_float(bound) };
        if let Some(factor) = schema["multipleOf"].as_f64().filter(|factor| *factor > 0.0) {
            let is_multiple = match value.as_i64() {
                Some(integer) if factor.fract() == 0.0 => integer % factor as i64 == 0,
                _ => (number / factor - (number / factor).round()).abs() < 1e-9 * (number / factor).abs().max(1.0),
            };
            if !is_multiple {
                self.invalid(path, value, &format!("should be a multiple of {}", shown(factor)));
            }
        }
        for (keyword, exclusive, side, sign) in
            [("minimum", "exclusiveMinimum", "greater", 1.0), ("maximum", "exclusiveMaximum", "less", -1.0)]
        {
            let Some(bound) = schema[keyword].as_f64() else { continue };
            let (room, is_exclusive) = (sign * (number - bound), schema[exclusive] == true);
            if room < 0.0 || is_exclusive && room == 0.0 {
                let equal = if is_exclusive { "" } else { " or equal to" };
                self.invalid(path, value, &format!("should be {side} than{equal} {}", shown(bound)));
            }
        }
    }

    fn list(&mut self, schema: &'s Value, path: &str, items: &[Value], old: Option<&Value>) {
        let (is_map, is_set) = (schema[LIST_TYPE] == "map", schema[LIST_TYPE] == "set");
        let identity = |item: &Value| -> Value {
            let keys = elements(&schema[LIST_KEYS]).iter().filter_map(Value::as_str);
            if is_map { keys.filter_map(|key| Some((key, item.get(key)?.clone()))).collect() } else { item.clone() }
        };
        let old_items = old.filter(|_| is_map).map_or(&[][..], elements);
        let old_items: SortedMap<String, &Value> = old_items.iter().map(|it| (identity(it).to_string(), it)).collect();
        let (mut seen, mut repeated) = (SortedSet::new(), SortedSet::new());
        for (nth, item) in items.iter().enumerate() {
            let (at, mut old) = (format!("{path}[{nth}]"), None);
            if is_map && !item.is_object() && !item.is_null() {
                self.of_lists.invalid(&at, item.clone(), "must be an object for an array of list-type map");
            } else if is_map || is_set {
                let identity = identity(item);
                let text = identity.to_string();
                old = old_items.get(&text).copied();
                if !seen.insert(text.clone()) && repeated.insert(text) {
                    self.of_lists.duplicate(&at, identity.clone());
                }
            }
            self.of_lists.truncate(VIOLATIONS_MAX);
            self.value(&schema["items"], &at, item, old);
        }
        self.count(schema, path, items.len(), ["minItems", "maxItems", "items"]);
    }

    fn count(&mut self, schema: &Value, path: &str, count: usize, [least, most, noun]: [&str; 3]) {
        if let Some(least) = schema[least].as_u64().filter(|least| (count as u64) < *least) {
            self.invalid(path, &count.into(), &format!("should have at least {least} {noun}"));
        }
        if let Some(most) = schema[most].as_u64().filter(|most| count as u64 > *most) {
            self.found.too_many(field(path), count, most);
        }
    }

    fn object(&mut self, schema: &'s Value, path: &str, fields: &Map<String, Value>, old: Option<&Value>) {
        self.count(schema, path, fields.len(), ["minProperties", "maxProperties", "properties"]);
        for (key, value) in fields {
            match of_key(schema, key) {
                Some(Value::Bool(false)) if self.found.len() < VIOLATIONS_MAX => {
                    let why = format!("{} in body is a forbidden property", child(path, key));
                    self.found.invalid(field(path), key.as_str(), &why);
                }
                Some(own) => self.value(own, &child(path, key), value, old.and_then(|old| old.get(key))),
                None => {}
            }
        }
        let required = elements(&schema["required"]).iter().filter_map(Value::as_str);
        let missing = required.filter(|key| !fields.contains_key(*key));
        missing.for_each(|key| self.found.required(child(path, key), ""));
    }
}

fn field(path: &str) -> &str {
    if path.is_empty() { NO_FIELD } else { path }
}
