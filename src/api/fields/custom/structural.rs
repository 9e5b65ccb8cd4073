//! Checks the schema itself: the keywords that definitions may use, the rules of structural
//! schemas, and the defaults.

use clustersim_base::KubernetesVersion;
use clustersim_base::{Order, SortedSet};
use serde_json::Value;

use super::coerce::{prune_at, set_defaults};
use super::pattern::{self, Unusable};
use super::{
    EMBEDDED, INT_OR_STRING, LIST_KEYS, LIST_TYPE, MAP_TYPE, PRESERVE, elements, formats, properties, validate,
};
use crate::{Violation, Violations};

const TYPES: [&str; 6] = ["array", "boolean", "integer", "number", "object", "string"];
const RULES: &str = "x-kubernetes-validations";

/// The result of [`review`].
#[derive(Default, Debug)]
pub struct Review {
    pub violations: Vec<Violation>,
    /// The values of `format` that have no effect on a real API server either.
    pub unknown_formats: SortedSet<String>,
    /// The patterns that a real API server checks and this one doesn't.
    pub unchecked_patterns: SortedSet<String>,
}

/// Checks the `openAPIV3Schema` at `path` in a definition.
pub fn review(schema: &Value, path: &str) -> Review {
    let mut review = Review::default();
    if schema["nullable"] == true {
        review.forbid(path, "nullable", "nullable cannot be true at the root");
    }
    for (name, field) in properties(&schema["properties"]["metadata"]) {
        if !field["default"].is_null() {
            let at = format!("{path}.properties[metadata].properties[{name}]");
            review.forbid(&at, "default", "must not be set in top-level metadata");
        }
    }
    review.keywords(schema, path);
    // As upstream, each stage needs a schema that has passed the earlier ones.
    if review.violations.is_empty() {
        review.structure(schema, path, Level::Root);
        review.violations.order_by(|one, other| one.path.cmp(&other.path));
    }
    if review.violations.is_empty() {
        review.defaults(schema, path, true);
    }
    review
}

/// Whether any part of the schema has rules in CEL.
pub fn has_rules(schema: &Value) -> bool {
    let others = ["items", "additionalProperties"].into_iter().filter_map(|keyword| schema.get(keyword));
    !elements(&schema[RULES]).is_empty() || properties(schema).map(|(_, field)| field).chain(others).any(has_rules)
}

#[derive(Clone, Copy, PartialEq)]
enum Level {
    Root,
    Field,
    Item,
}

/// The schemas of the fields and items, with their paths.
fn parts<'a>(schema: &'a Value, path: &str) -> Vec<(&'a Value, String, Level)> {
    let mut parts: Vec<_> =
        properties(schema).map(|(name, field)| (field, format!("{path}.properties[{name}]"), Level::Field)).collect();
    for (keyword, level) in [("additionalProperties", Level::Field), ("items", Level::Item)] {
        parts
            .extend(schema.get(keyword).filter(|it| it.is_object()).map(|it| (it, format!("{path}.{keyword}"), level)));
    }
    parts
}

/// The schemas in `not`, `allOf`, `oneOf` and `anyOf`, with their paths.
fn branches<'a>(schema: &'a Value, path: &str) -> Vec<(&'a Value, String)> {
    let mut branches: Vec<_> = schema.get("not").map(|not| (not, format!("{path}.not"))).into_iter().collect();
    for keyword in ["allOf", "oneOf", "anyOf"] {
        let numbered = elements(&schema[keyword]).iter().enumerate();
        branches.extend(numbered.map(|(nth, branch)| (branch, format!("{path}.{keyword}[{nth}]"))));
    }
    branches
}

/// Whether a keyword has another value than Go's zero.
fn is_set(value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::Bool(flag) => *flag,
        Value::Number(_) => true,
        Value::String(text) => !text.is_empty(),
        Value::Array(items) => !items.is_empty(),
        Value::Object(fields) => !fields.is_empty(),
    }
}

impl Review {
    fn forbid(&mut self, path: &str, keyword: &str, why: &str) {
        self.violations.forbidden(format!("{path}.{keyword}"), why);
    }

    fn require(&mut self, path: &str, keyword: &str, why: &str) {
        self.violations.required(format!("{path}.{keyword}"), why);
    }

    fn reject(&mut self, schema: &Value, path: &str, keyword: &str, why: &str) {
        self.violations.invalid(format!("{path}.{keyword}"), schema[keyword].clone(), why);
    }

    /// The keyword must have this value.
    fn demand(&mut self, schema: &Value, path: &str, [keyword, wanted]: [&str; 2], why: &str) {
        if !is_set(&schema[keyword]) {
            self.require(path, keyword, why);
        } else if schema[keyword] != wanted {
            self.reject(schema, path, keyword, why);
        }
    }

    fn one_of(&mut self, schema: &Value, path: &str, keyword: &str, allowed: &[&str]) {
        if is_set(&schema[keyword]) && !allowed.iter().any(|it| schema[keyword] == *it) {
            self.violations.unsupported(format!("{path}.{keyword}"), schema[keyword].clone(), allowed);
        }
    }

    fn keywords(&mut self, schema: &Value, path: &str) {
        self.one_of(schema, path, "type", &TYPES);
        for keyword in ["id", "additionalItems", "patternProperties", "definitions", "dependencies", "$ref"] {
            if is_set(&schema[keyword]) {
                self.forbid(path, keyword, &format!("{keyword} is not supported"));
            }
        }
        let others = &schema["additionalProperties"];
        let mixes = is_set(&schema["properties"]) && !others.is_null() && *others != true;
        for (is_wrong, keyword, why) in [
            (schema["type"] == "null", "type", "type cannot be set to null, use nullable as an alternative"),
            (schema["items"].is_array(), "items", "items must be a schema object and not an array"),
            (
                schema["uniqueItems"] == true,
                "uniqueItems",
                "uniqueItems cannot be set to true since the runtime complexity becomes quadratic",
            ),
            (mixes, "additionalProperties", "additionalProperties and properties are mutual exclusive"),
        ] {
            if is_wrong {
                self.forbid(path, keyword, why);
            }
        }
        parts(schema, path).iter().for_each(|(part, at, _)| self.keywords(part, at));
        branches(schema, path).iter().for_each(|(branch, at)| self.keywords(branch, at));
        if schema[PRESERVE] == false {
            self.reject(schema, path, PRESERVE, "must be true or undefined");
        }
        for (keyword, kind, allowed) in
            [(MAP_TYPE, "object", &["atomic", "granular"][..]), (LIST_TYPE, "array", &["atomic", "set", "map"])]
        {
            if is_set(&schema[keyword]) {
                self.demand(schema, path, ["type", kind], &format!("must be {kind} if {keyword} is specified"));
                self.one_of(schema, path, keyword, allowed);
            }
        }
        self.list(schema, path);
        if let Some(format) = schema["format"].as_str() {
            let is_numeric = matches!(
                (schema["type"].as_str(), format),
                (Some("integer"), "int32" | "int64") | (Some("number"), "float" | "double")
            );
            let has_formats = ["string", "integer", "number"].iter().any(|it| schema["type"] == *it);
            if has_formats && !is_numeric && !formats::is_known(format) {
                self.unknown_formats.insert(format.to_owned());
            }
        }
    }

    fn list(&mut self, schema: &Value, path: &str) {
        let (items, at, keys) = (&schema["items"], format!("{path}.items"), elements(&schema[LIST_KEYS]));
        if schema[LIST_TYPE] == "set" {
            let why = "must be atomic as item of a list with x-kubernetes-list-type=set";
            if items["type"] == "object" && items[MAP_TYPE] != "atomic" {
                self.reject(items, &at, MAP_TYPE, why);
            } else if items["type"] == "array" && is_set(&items[LIST_TYPE]) && items[LIST_TYPE] != "atomic" {
                self.reject(items, &at, LIST_TYPE, why);
            }
        }
        if !keys.is_empty() {
            self.demand(schema, path, [LIST_TYPE, "map"], "must be map if x-kubernetes-list-map-keys is non-empty");
        }
        if schema[LIST_TYPE] != "map" {
            return;
        }
        if keys.is_empty() {
            self.require(path, LIST_KEYS, "must not be empty if x-kubernetes-list-type is map");
        }
        if !items.is_object() {
            return self.require(path, "items", "must have a schema if x-kubernetes-list-type is map");
        }
        if items["type"] != "object" {
            return self.reject(items, &at, "type", "must be object if parent array's x-kubernetes-list-type is map");
        }
        let fields = || {
            keys.iter()
                .filter_map(Value::as_str)
                .map(|key| (key, items["properties"].get(key), format!("{at}.properties[{key}]")))
        };
        for (_, field, at) in fields() {
            match field {
                None => self.reject(schema, path, LIST_KEYS, "entries must all be names of item properties"),
                Some(field) if field["type"] == "array" || field["type"] == "object" => {
                    let why = "must be a scalar type if parent array's x-kubernetes-list-type is map";
                    self.reject(field, &at, "type", why);
                }
                Some(_) => {}
            }
        }
        for (key, field, at) in fields() {
            let Some(field) = field else { continue };
            let subject = "this property is in x-kubernetes-list-map-keys, so it";
            if field["default"].is_null() && !elements(&items["required"]).iter().any(|it| it == key) {
                self.require(&at, "default", &format!("{subject} must have a default or be a required property"));
            }
            if field["nullable"] == true {
                self.forbid(&at, "nullable", &format!("{subject} cannot be nullable"));
            }
        }
    }

    fn structure(&mut self, schema: &Value, path: &str, level: Level) {
        parts(schema, path).iter().for_each(|(part, at, level)| self.structure(part, at, *level));
        let (is_embedded, preserves) = (schema[EMBEDDED] == true, schema[PRESERVE] == true);
        if schema["type"] == "array" && schema["items"].is_null() {
            self.require(path, "items", "must be specified");
        }
        if is_embedded {
            self.demand(schema, path, ["type", "object"], "must be object if x-kubernetes-embedded-resource is true");
            if !preserves && !is_set(&schema["properties"]) {
                self.require(
                    path,
                    "properties",
                    &format!("must not be empty if {EMBEDDED} is true without {PRESERVE}"),
                );
            }
        } else if !is_set(&schema["type"]) && !preserves && schema[INT_OR_STRING] != true {
            let place = match level {
                Level::Root => "at the root",
                Level::Field => "for specified object fields",
                Level::Item => "for specified array items",
            };
            self.require(path, "type", &format!("must not be empty {place}"));
        }
        if level == Level::Root {
            self.root(schema, path);
        }
        if level == Level::Root || is_embedded {
            for (name, kind) in [("apiVersion", "string"), ("kind", "string"), ("metadata", "object")] {
                if let Some(field) = schema["properties"].get(name).filter(|field| field["type"] != kind) {
                    self.reject(field, &format!("{path}.properties[{name}]"), "type", &format!("must be {kind}"));
                }
            }
        }
        self.constraints(schema, path);
    }

    fn root(&mut self, schema: &Value, path: &str) {
        if is_set(&schema["type"]) && schema["type"] != "object" {
            self.reject(schema, path, "type", "must be object at the root");
        }
        if !schema["additionalProperties"].is_null() {
            self.forbid(path, "additionalProperties", "must not be used at the root");
        }
        let meta = &schema["properties"]["metadata"];
        let is_foreign =
            |(keyword, value): (&String, &Value)| is_set(value) && keyword != "type" && keyword != "properties";
        if meta.as_object().into_iter().flatten().any(is_foreign)
            || properties(meta).any(|(name, _)| name != "name" && name != "generateName")
        {
            let why =
                "must not specify anything other than name and generateName, but metadata is implicitly specified";
            self.forbid(path, "properties[metadata]", why);
        }
        branches(schema, path).iter().for_each(|(branch, at)| self.completeness(schema, path, branch, at));
    }

    /// Each field that a branch names must also be described outside of it.
    fn completeness(&mut self, schema: &Value, path: &str, branch: &Value, branch_path: &str) {
        for (name, inner) in properties(branch) {
            let [at, inner_at] = [path, branch_path].map(|path| format!("{path}.properties[{name}]"));
            match schema["properties"].get(name) {
                Some(field) => self.completeness(field, &at, inner, &inner_at),
                None => self.violations.required(&at, &format!("because it is defined in {inner_at}")),
            }
        }
        branches(branch, branch_path).iter().for_each(|(inner, at)| self.completeness(schema, path, inner, at));
    }

    /// Checks the pattern, and that the branches only restrict values.
    fn constraints(&mut self, schema: &Value, path: &str) {
        if let Some(source) = schema["pattern"].as_str() {
            match pattern::compile(source) {
                Ok(_) => {}
                Err(Unusable::Unsupported) => _ = self.unchecked_patterns.insert(source.to_owned()),
                Err(Unusable::Invalid(why)) => {
                    let why = format!("must be a valid regular expression, but isn't: error parsing regexp: {why}");
                    self.reject(schema, path, "pattern", &why);
                }
            }
        }
        let pair = elements(&schema["anyOf"]);
        let is_int_or_string = matches!(pair, [one, other] if one["type"] == "integer" && other["type"] == "string");
        for (branch, at) in branches(schema, path) {
            if !(is_int_or_string && pair.iter().any(|it| std::ptr::eq(it, branch))) {
                self.branch(branch, &at);
            }
        }
    }

    fn branch(&mut self, branch: &Value, path: &str) {
        for (keywords, state) in [
            (&["type", "title", "description"][..], "empty"),
            (&["additionalProperties", "default", LIST_TYPE, MAP_TYPE], "undefined"),
            (&["nullable", PRESERVE, EMBEDDED, INT_OR_STRING], "false"),
        ] {
            for keyword in keywords {
                if if state == "undefined" { !branch[keyword].is_null() } else { is_set(&branch[keyword]) } {
                    self.forbid(path, keyword, &format!("must be {state} to be structural"));
                }
            }
        }
        parts(branch, path).iter().for_each(|(part, at, _)| self.branch(part, at));
        self.constraints(branch, path);
    }

    fn defaults(&mut self, schema: &Value, path: &str, is_root: bool) {
        if !schema["default"].is_null() {
            let mut value = schema["default"].clone();
            if !prune_at(schema, &mut value, is_root, false).is_empty() {
                self.reject(schema, path, "default", "must not have unknown fields");
            }
            set_defaults(schema, &mut value);
            let found = validate(schema, "", &value, None, KubernetesVersion::OLDEST).into_iter();
            self.violations.extend(found.map(|violation| violation.below(&format!("{path}.default"))));
        }
        parts(schema, path).iter().for_each(|(part, at, _)| self.defaults(part, at, false));
    }
}
