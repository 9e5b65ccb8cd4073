//! Turns the schema of a custom resource into the [`Schema`] that server-side apply uses.

use serde_json::Value;

use super::{EMBEDDED, INT_OR_STRING, LIST_KEYS, LIST_TYPE, MAP_TYPE, META_FIELDS, PRESERVE, elements, properties};
use crate::{Field, List, ListType, PatchStrategy, Schema, Struct};

/// The structure of a resource with this `openAPIV3Schema`.
pub fn structure(schema: &Value) -> Schema {
    object(schema, true)
}

fn convert(schema: &Value) -> Schema {
    match schema["type"].as_str() {
        _ if schema[INT_OR_STRING] == true => Schema::IntOrString,
        Some("object") => object(schema, schema[EMBEDDED] == true),
        Some("array") => {
            let keys = elements(&schema[LIST_KEYS]).iter().filter_map(Value::as_str).map(str::to_owned);
            let kind = match schema[LIST_TYPE].as_str() {
                Some("set") => ListType::Set,
                Some("map") => ListType::Map(keys.collect()),
                _ => ListType::Atomic,
            };
            Schema::List(Box::new(List { items: convert(&schema["items"]), kind }))
        }
        Some("boolean") => Schema::Bool,
        Some("integer") => Schema::Int64,
        Some("number") => Schema::Number,
        Some("string") => Schema::String,
        _ => Schema::Any,
    }
}

fn object(schema: &Value, is_resource: bool) -> Schema {
    let own = properties(schema).filter(|(name, _)| !is_resource || !META_FIELDS.contains(&name.as_str()));
    let field = |(name, field): (&String, &Value)| Field {
        name: name.clone(),
        schema: convert(field),
        default: field.get("default").cloned(),
        is_required: elements(&schema["required"]).iter().any(|required| required == name),
        go: crate::GoField::default(),
        patch: PatchStrategy::default(),
    };
    let mut fields: Vec<Field> = own.map(field).collect();
    if is_resource {
        fields.extend(meta_fields().cloned());
    }
    let others = match &schema["additionalProperties"] {
        others @ Value::Object(_) => Some(convert(others)),
        others => (others == true || schema[PRESERVE] == true || fields.is_empty()).then_some(Schema::Any),
    };
    Schema::Object(Box::new(Struct { fields, others, is_atomic: schema[MAP_TYPE] == "atomic" }))
}

/// `apiVersion`, `kind` and `metadata`, as a built-in kind has them.
pub(super) fn meta_fields() -> impl Iterator<Item = &'static Field> {
    let Some(Schema::Object(any)) = Schema::of_kind("v1", "ConfigMap").map(Schema::resolved) else {
        unreachable!("the table has ConfigMap")
    };
    any.fields.iter().filter(|field| META_FIELDS.contains(&field.name.as_str()))
}
