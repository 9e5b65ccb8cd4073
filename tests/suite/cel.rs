//! The rules of CustomResourceDefinitions, against the answers of a real API server.

use clustersim_objects::intake::{Intake, Reading};
use clustersim_objects::{Kind, Object};
use serde_json::{Value, json};

const RULES: &str = "x-kubernetes-validations";

/// A definition of the kind Pool, whose `spec` has this schema.
pub fn definition(spec: &Value) -> Value {
    let schema = json!({ "openAPIV3Schema": { "type": "object", "properties": { "spec": spec } } });
    json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": { "name": "pools.example.com" },
        "spec": {
            "group": "example.com", "scope": "Namespaced", "names": { "plural": "pools", "kind": "Pool" },
            "versions": [{ "name": "v1", "served": true, "storage": true, "schema": schema }],
        },
    })
}

pub fn pool(spec: &Value) -> Value {
    let metadata = json!({ "name": "x", "namespace": "default" });
    json!({ "apiVersion": "example.com/v1", "kind": "Pool", "metadata": metadata, "spec": spec })
}

fn texts(reading: &Reading) -> String {
    reading.violations.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ")
}

/// What is wrong with the definition.
fn review(spec: &Value) -> String {
    texts(&Intake::new(Kind::DEFINITION, None, Default::default()).accept(definition(spec)))
}

/// Creates a Pool, or updates one.
fn write(schema: &Value, old: Option<&Value>, new: &Value) -> Reading {
    let (definition, object) = (definition(schema), |spec| Object::from_json(pool(spec)).unwrap());
    let intake = Intake::new(object(new).kind(), Some(&definition["spec"]["versions"][0]), Default::default());
    old.map_or_else(|| intake.accept(pool(new)), |old| intake.update(&object(old), &object(new)))
}

/// `true`, `false`, `error`, `refused` or `unknown`, and the message.
fn answer(rule: &str) -> (&'static str, String) {
    let object: Value = include_str!("../cel/object.json").parse().unwrap();
    let rules = json!([{ "rule": rule, "message": "own words" }]);
    let schema = json!({ "type": "object", "properties": object["properties"], RULES: rules });
    let refusal = review(&schema);
    if !refusal.is_empty() {
        return ("refused", refusal);
    }
    let reading = write(&schema, None, &object["value"]);
    match texts(&reading) {
        _ if !reading.unevaluated.is_empty() => ("unknown", reading.unevaluated.concat()),
        text if text.is_empty() => ("true", text),
        text => (if text.ends_with("\"object\": own words") { "false" } else { "error" }, text),
    }
}

#[test]
fn expressions_have_the_results_and_errors_of_a_real_server() {
    let lines: Vec<_> =
        include_str!("../cel/expressions.txt").lines().filter_map(|it| it.split_once("  =>  ")).collect();
    assert!(lines.len() > 100);
    let difference = |(rule, real): (&str, &str)| {
        let ((class, words), (found, text)) = (real.split_once(": ").unwrap_or((real, "")), answer(rule));
        (found != class || !text.contains(words)).then(|| format!("{rule}: expected {real}, got {found}: {text}\n"))
    };
    let differences: String = lines.into_iter().filter_map(difference).collect();
    assert!(differences.is_empty(), "{differences}");
}

#[test]
fn no_expression_exhausts_the_stack_or_the_memory() {
    let nested = |before: &str, inner: &str, after: &str, count| before.repeat(count) + inner + &after.repeat(count);
    let wrapped = format!(".map(a, {})", nested("[", "a", "]", 100));
    for (rule, expected) in [
        (nested("(", "true", ")", 248), "true"),
        (nested("(", "true", ")", 30_000), "refused"),
        (nested("[1].all(x, ", "true", ")", 240), "true"),
        ("1 + ".repeat(20_000) + "1 > 0", "refused"),
        ("false || ".repeat(10_000) + "true", "true"),
        ("false ? false : ".repeat(5_000) + "true", "refused"),
        ("!".repeat(90_000) + "true", "true"),
        (format!("size([self.s]{}) > 0", ".map(a, a + a)".repeat(60)), "error"),
        (format!("size([self.l]{}) > 0", ".map(a, a + a)".repeat(60)), "unknown"),
        (format!("size([1]{}) > 0", wrapped.repeat(100)), "unknown"),
        ("quantity('1e2147483647').isInteger()".to_owned(), "error"),
        (r"self.s.matches('\\p{L}')".to_owned(), "unknown"),
        (r"self.s.matches('\\p{L}') || self.i == 3".to_owned(), "true"),
        ("{'b': 1, 'c': 2, 'a': 3}.map(key, key) == ['a', 'b', 'c']".to_owned(), "true"),
    ] {
        let (found, text) = answer(&rule);
        assert_eq!(found, expected, "{rule:.80}: {text:.300}");
    }
}

#[test]
fn rules_see_the_old_value_and_spare_what_is_unchanged() {
    let number = |rule: Value| json!({ "type": "integer", RULES: [rule] });
    let entry = json!({
        "type": "object", "required": ["k"], RULES: [{ "rule": "self.v >= oldSelf.v" }],
        "properties": { "k": { "type": "string" }, "v": { "type": "integer" } },
    });
    let own = json!({
        "rule": "!has(self.small) || self.small != 2", "messageExpression": "'it is %d'.format([self.small])",
        "reason": "FieldValueForbidden", "fieldPath": ".small",
    });
    let schema = json!({ "type": "object", RULES: [own], "properties": {
        "small": number(json!({ "rule": "self < 7" })),
        "rising": number(json!({ "rule": "self > oldSelf", "message": "must rise" })),
        "first": number(json!({ "rule": "oldSelf.hasValue() || self > 5", "optionalOldSelf": true })),
        "keyed": { "type": "array", "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["k"], "items": entry },
    }});
    assert_eq!(review(&schema), "");
    let keyed = |first: (&str, u8), second: (&str, u8)| json!({ "keyed": ([first, second].map(|(k, v)| json!({ "k": k, "v": v }))) });
    for (old, new, expected) in [
        (None, json!({ "small": 7 }), r#"spec.small: Invalid value: "integer": failed rule: self < 7"#),
        (None, json!({ "small": 2 }), "spec.small: Forbidden: it is 2"),
        (None, json!({ "small": "x" }), "some validation rules were not checked"),
        (None, json!({ "rising": 1 }), ""),
        (None, json!({ "first": 1 }), "spec.first"),
        (Some(json!({ "first": 6 })), json!({ "first": 1 }), ""),
        (Some(json!({ "rising": 2 })), json!({ "rising": 1 }), "must rise"),
        (Some(json!({ "small": 8 })), json!({ "small": 8, "rising": 1 }), ""),
        (Some(json!({ "small": 8 })), json!({ "small": 9 }), "spec.small"),
        (Some(keyed(("a", 2), ("b", 5))), keyed(("b", 5), ("a", 2)), ""),
        (Some(keyed(("a", 2), ("b", 5))), keyed(("b", 4), ("c", 0)), "spec.keyed[0]"),
    ] {
        let found = texts(&write(&schema, old.as_ref(), &new));
        assert!(found.contains(expected) && found.is_empty() == expected.is_empty(), "{old:?} to {new}: {found}");
    }
}

#[test]
fn the_cost_of_a_rule_is_limited() {
    let pairs = |most: Option<u32>| {
        let rules = json!([{ "rule": "self.all(a, self.all(b, a + b >= 0))" }]);
        json!({ "type": "array", "maxItems": most, "items": { "type": "integer" }, RULES: rules })
    };
    assert!(review(&pairs(None)).contains("estimated rule cost exceeds budget by factor of more than 100x"));
    let schema = pairs(Some(900));
    assert_eq!(review(&schema), "");
    assert_eq!(texts(&write(&schema, None, &Value::from_iter(0..300))), "");
    assert!(texts(&write(&schema, None, &Value::from_iter(0..400))).contains("actual cost limit exceeded"));
}
