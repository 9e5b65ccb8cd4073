//! The rules of CustomResourceDefinitions, `x-kubernetes-validations` (apiextensions-apiserver
//! `pkg/apiserver/schema/cel`).

use std::cell::Cell;

use clustersim_base::SortedMap;
use clustersim_fields::custom::{has_rules, of_key, set_defaults};
use serde_json::{Value, json};

use super::syntax::{self, Expr};
use super::types::{BOOL, STRING, Type};
use super::{Evaluated, Fault, Machine, NO_OVERLOAD, Val, compile, estimate};
use crate::intake::Reading;
use crate::intake::paths::{each_mut, join, part, put};
use crate::print::look::Look;
use crate::validation::{Flaw, Violation, Violations};

const RULES: &str = "x-kubernetes-validations";
const REASONS: [Flaw; 4] = [Flaw::Duplicate, Flaw::Forbidden, Flaw::Invalid, Flaw::Required];
/// The path of a violation of the whole object.
const ROOT: &str = "<nil>";
/// No more rules are evaluated when so many have failed.
const FAILURES_MAX: usize = 1000;
const WARNINGS_MAX: usize = 20;

/// Checks the rules in the `spec` of a definition whose schemas are structural.
pub(crate) fn review(spec: &Value) -> Vec<Violation> {
    let (mut found, versions) = (Vec::new(), spec.list("versions"));
    let is_shared = versions.windows(2).all(|pair| pair[0]["schema"] == pair[1]["schema"]);

    for (nth, version) in versions.iter().enumerate().take(if is_shared { 1 } else { versions.len() }) {
        let path = if is_shared { "spec.validation".to_owned() } else { format!("spec.versions[{nth}].schema") };
        let path = format!("{path}.openAPIV3Schema");
        let total = Cell::new(0);
        review_part(
            version.at("schema.openAPIV3Schema"),
            &path,
            Around { unkeyed: None, count: Some(1), total: &total },
            &mut found,
        );
        let what = "x-kubernetes-validations estimated rule cost total for entire OpenAPIv3 schema";
        if let Some(why) = estimate::excess(what, total.get(), estimate::SCHEMA_MAX) {
            found.forbidden(path, why);
        }
    }
    found
}

/// The lists and maps around a part of a schema.
#[derive(Clone, Copy)]
struct Around<'a> {
    /// The path of the outermost list whose elements have no keys.
    unkeyed: Option<&'a str>,
    /// The most values of this part in one object. `None` if there is no limit.
    count: Option<u64>,
    /// The cost of the schema's expressions so far.
    total: &'a Cell<u64>,
}

impl Around<'_> {
    /// Adds the cost of the expression in a field of the rule at `path`.
    fn charge(self, cost: u64, path: &str, field: &str, found: &mut Vec<Violation>) {
        self.total.set(self.total.get().saturating_add(cost));
        if let Some(why) = estimate::excess(&format!("estimated {field} cost"), cost, estimate::EXPRESSION_MAX) {
            found.forbidden(join(path, field), why);
        }
    }
}

/// Adds the fields that rules can read in the root and in each embedded resource.
fn add_implied_fields(schema: &mut Value, is_root: bool) {
    each_mut(schema, "items|additionalProperties", &mut |inner| add_implied_fields(inner, false));
    for field in
        schema.get_mut("properties").and_then(Value::as_object_mut).into_iter().flat_map(|all| all.values_mut())
    {
        add_implied_fields(field, false);
    }
    let names = ["apiVersion", "kind", "metadata.properties.name", "metadata.properties.generateName"];
    // The server keeps the limits of these fields only if the schema has them all.
    if (is_root || schema.flag("x-kubernetes-embedded-resource"))
        && !names.iter().all(|name| schema["properties"].has(name))
    {
        let text = json!({ "type": "string" });
        let fields = part(schema, "properties");
        put(fields, "metadata", json!({ "type": "object", "properties": { "name": text, "generateName": text } }));
        put(fields, "apiVersion", text.clone());
        put(fields, "kind", text);
    }
}

fn review_part(schema: &Value, path: &str, around: Around, found: &mut Vec<Violation>) {
    if !schema.is_object() {
        return;
    }
    for keyword in ["allOf", "anyOf", "oneOf"] {
        for (nth, _) in schema.list(keyword).iter().enumerate().filter(|(_, branch)| has_rules(branch)) {
            found.forbidden(format!("{path}.{keyword}[{nth}].{RULES}"), "must be empty to be structural");
        }
    }
    let (before, is_root) = (found.len(), path.ends_with(".openAPIV3Schema"));
    if !schema.list(RULES).is_empty() {
        let mut completed = schema.clone();
        add_implied_fields(&mut completed, is_root);
        match Type::of_schema(schema, is_root) {
            Some(own) => (0..).zip(schema.list(RULES)).for_each(|(nth, rule): (usize, _)| {
                review_rule(&completed, &own, rule, &format!("{path}.{RULES}[{nth}]"), around, found);
            }),
            None => {
                found.forbidden(format!("{path}.{RULES}"), "unable to convert structural schema to CEL declarations")
            }
        }
    }
    for (name, field) in schema.pairs("properties") {
        review_part(field, &format!("{path}.properties[{name}]"), around, found);
    }
    let count = |limit: &str| Some(around.count?.saturating_mul(schema[limit].as_u64()?));
    let in_map = Around { count: count("maxProperties"), ..around };
    review_part(&schema["additionalProperties"], &format!("{path}.additionalProperties"), in_map, found);
    let unkeyed = around.unkeyed.or((schema["x-kubernetes-list-type"] != "map").then_some(path));
    review_part(
        &schema["items"],
        &format!("{path}.items"),
        Around { unkeyed, count: count("maxItems"), ..around },
        found,
    );
    if found.len() == before && schema.has("default") {
        let (mut default, mut reading) = (schema["default"].clone(), Reading::default());
        set_defaults(schema, &mut default);
        validate(schema, &default, None, &mut reading);
        if reading.violations.is_empty() {
            validate(schema, &default, Some(&default), &mut reading);
        }
        found.extend(reading.violations.into_iter().map(|violation| violation.below(&format!("{path}.default"))));
    }
}

fn review_rule(schema: &Value, own: &Type, rule: &Value, path: &str, around: Around, found: &mut Vec<Violation>) {
    let (source, message, at) = (rule.text("rule"), rule.text("message"), |field: &str| join(path, field));
    if source.trim().is_empty() {
        return found.required(at("rule"), "rule is not specified");
    } else if !message.is_empty() && message.trim().is_empty() {
        found.invalid(at("message"), message, "must be non-empty if specified");
    } else if message.trim().contains(['\n', '\r']) {
        found.invalid(at("message"), message, "must not contain line breaks");
    } else if message.is_empty() && source.trim().contains(['\n', '\r']) {
        found.required(at("message"), "message must be specified if rule contains line breaks");
    }
    let reasons = REASONS.map(|flaw| flaw.names().0);
    if rule.has("reason") && !reasons.contains(&rule.text("reason")) {
        found.unsupported(at("reason"), rule.text("reason"), &reasons);
    }
    if field_path(schema, "", rule.text("fieldPath")).is_none() {
        found.invalid(at("fieldPath"), rule.text("fieldPath"), "must be a valid path");
    }
    let old = if rule.flag("optionalOldSelf") { Type::Of("optional", own.clone().into()) } else { own.clone() };
    let variables = [("self", own.clone()), ("oldSelf", old)];
    match (compile(source, &variables), around.unkeyed) {
        (Err(why), _) => return found.invalid(at("rule"), source, &why),
        (Ok((_, of)), _) if !of.is(&BOOL) => {
            return found.invalid(at("rule"), source, "cel expression must evaluate to a bool");
        }
        (Ok((expr, _)), Some(list)) if expr.uses("oldSelf") => {
            let why = format!("oldSelf cannot be used on the uncorrelatable portion of the schema within {list}");
            found.invalid(at("rule"), source, &why);
        }
        (Ok((expr, _)), _) if rule.has("optionalOldSelf") && !expr.uses("oldSelf") => {
            let why = "may not be set if oldSelf is not used in rule";
            found.invalid(at("optionalOldSelf"), rule.flag("optionalOldSelf"), why);
        }
        (Ok((expr, _)), _) => {
            let count = around.count.unwrap_or_else(|| estimate::most_values(schema));
            around.charge(estimate::cost(&expr, &variables, schema).saturating_mul(count), path, "rule", found);
        }
    }
    let (source, at) = (rule.text("messageExpression"), at("messageExpression"));
    match compile(source, &variables) {
        _ if source.is_empty() => {}
        _ if source.trim().is_empty() => found.required(at, "messageExpression must be non-empty if specified"),
        Err(why) => found.invalid(at, source, &format!("messageExpression {why}")),
        Ok((_, of)) if !of.is(&STRING) => found.invalid(at, source, "messageExpression must evaluate to a string"),
        Ok((expr, _)) => around.charge(estimate::cost(&expr, &variables, schema), path, "messageExpression", found),
    }
}

/// The path of the field that a `fieldPath` such as `.limits['a.b']` names below `path`.
fn field_path(mut schema: &Value, path: &str, mut relative: &str) -> Option<String> {
    let mut path = path.to_owned();
    while !relative.is_empty() {
        let name;
        (name, relative) = match relative.strip_prefix('.') {
            Some(rest) => rest.split_at(rest.find(['.', '[']).unwrap_or(rest.len())),
            None => relative.strip_prefix("['")?.split_once("']")?,
        };
        (path, schema) = (child(schema, &path, name), of_key(schema, name)?);
    }
    Some(path)
}

fn child(schema: &Value, path: &str, key: &str) -> String {
    if schema["properties"].get(key).is_some() { join(path, key) } else { format!("{path}[{key}]") }
}

/// Applies the rules to a custom object. `reading` has the violations of its schema.
pub(crate) fn validate(schema: &Value, value: &Value, old: Option<&Value>, reading: &mut Reading) {
    if !has_rules(schema) {
        return;
    }
    let hindering = [Flaw::NotSupported, Flaw::Required, Flaw::TooLong, Flaw::TooMany, Flaw::TypeInvalid];
    if reading.violations.iter().any(|violation| hindering.contains(&violation.flaw)) {
        let why = "some validation rules were not checked because the object was invalid; correct the existing errors \
                   to complete validation";
        return reading.violations.invalid(ROOT, Value::Null, why);
    }
    let mut walk = Walk { machine: Machine::default(), parsed: SortedMap::new(), reading, has_ended: false };
    walk.value(schema, "", value, old, false);
}

struct Walk<'a> {
    machine: Machine<'static>,
    parsed: SortedMap<&'a str, Option<Expr>>,
    reading: &'a mut Reading,
    has_ended: bool,
}

impl<'a> Walk<'a> {
    /// `is_unchanged`: an update has not changed an object or list around the value.
    fn value(&mut self, schema: &'a Value, path: &str, value: &Value, old: Option<&Value>, is_unchanged: bool) {
        if value.is_null() || self.has_ended || !has_rules(schema) {
            return;
        }
        let (old, is_unchanged) = (old.filter(|old| !old.is_null()), is_unchanged || old == Some(value));
        if !schema.list(RULES).is_empty() {
            self.machine.set("self", Val::with_schema(value, schema));
            let old = old.map(|old| Val::with_schema(old, schema));
            schema.list(RULES).iter().for_each(|rule| self.rule(schema, path, rule, old.as_ref(), is_unchanged));
        }
        for (key, inner) in value.pairs("") {
            if let Some(own) = of_key(schema, key) {
                self.value(own, &child(schema, path, key), inner, old.and_then(|old| old.get(key)), is_unchanged);
            }
        }
        let keys = schema.list("x-kubernetes-list-map-keys");
        let identity = |item: &Value| keys.iter().map(|key| item[key.text("")].to_string()).collect::<Vec<_>>();
        let earlier = old.filter(|_| !keys.is_empty()).map_or(&[][..], |old| old.list(""));
        let earlier: SortedMap<Vec<String>, &Value> = earlier.iter().map(|item| (identity(item), item)).collect();
        for (nth, item) in value.list("").iter().enumerate() {
            let old = earlier.get(&identity(item)).copied();
            self.value(&schema["items"], &format!("{path}[{nth}]"), item, old, is_unchanged);
        }
    }

    fn parse(&mut self, source: &'a str) -> Option<&Expr> {
        self.parsed.entry(source).or_insert_with(|| syntax::parse(source).ok()).as_ref()
    }

    fn run(&mut self, source: &'a str) -> Evaluated {
        self.parse(source);
        match self.parsed.get(source) {
            Some(Some(expr)) => self.machine.run(expr),
            _ => Err(Fault::Unknown("it does not compile".to_owned())),
        }
    }

    fn rule(&mut self, schema: &Value, path: &str, rule: &'a Value, old: Option<&Val>, is_unchanged: bool) {
        let (source, message) = (rule.text("rule"), rule.text("message").trim());
        let is_transition = source.contains("oldSelf") && self.parse(source).is_some_and(|it| it.uses("oldSelf"));
        match old {
            _ if self.has_ended => return,
            _ if rule.flag("optionalOldSelf") => self.machine.set("oldSelf", Val::optional(old.cloned())),
            Some(old) => self.machine.set("oldSelf", old.clone()),
            None if is_transition => return,
            None => self.machine.set("oldSelf", Val::Null),
        }
        let (name, kind) = (if message.is_empty() { source.trim() } else { message }, schema.text("type"));
        let or_root = |path: &str| if path.is_empty() { ROOT.to_owned() } else { path.to_owned() };
        let fault = match self.run(source) {
            Ok(Val::Bool(true)) => return,
            Err(fault) => fault,
            Ok(_) => {
                let own = self.run(rule.text("messageExpression")).ok().and_then(|it| super::admission::message(&it));
                let why = own.unwrap_or_else(|| {
                    if message.is_empty() { format!("failed rule: {name}") } else { name.to_owned() }
                });
                let path =
                    or_root(&field_path(schema, path, rule.text("fieldPath")).unwrap_or_else(|| path.to_owned()));
                let violation = match REASONS.into_iter().find(|flaw| flaw.names().0 == rule.text("reason")) {
                    Some(Flaw::Duplicate) => Violation::new(Flaw::Duplicate, path, format!("\"{kind}\"")),
                    Some(flaw @ (Flaw::Forbidden | Flaw::Required)) => Violation::new(flaw, path, why),
                    _ => Violation::invalid(path, kind, &why),
                };
                // A part that an update leaves as it is may stay invalid (KEP-4008).
                match is_unchanged && !is_transition {
                    true if self.reading.warnings.len() >= WARNINGS_MAX => {}
                    true => self.reading.warnings.push(violation.to_string()),
                    false => self.reading.violations.push(violation),
                }
                self.has_ended = self.reading.violations.len() >= FAILURES_MAX;
                return;
            }
        };
        let why = match &fault {
            Fault::Unknown(why) => {
                let text = format!("the rule {:?} is not evaluated: {why}", format!("{:.100}", source.trim()));
                self.reading.unevaluated.extend(Some(text).filter(|it| !self.reading.unevaluated.contains(it)));
                self.has_ended = self.machine.is_exhausted();
                return;
            }
            Fault::Error(why) if why == NO_OVERLOAD => format!(
                "'{why}': call arguments did not match a supported operator, function or macro signature for rule: {name}"
            ),
            Fault::Error(why) => format!("{why} evaluating rule: {name}"),
            Fault::TooCostly => {
                format!(
                    "'{fault}': no further validation rules will be run due to call cost exceeds limit for rule: {name}"
                )
            }
            Fault::OverBudget => fault.to_string(),
        };
        self.reading.violations.invalid(or_root(path), kind, &why);
        self.has_ended = !matches!(fault, Fault::Error(_)) || self.reading.violations.len() >= FAILURES_MAX;
    }
}
