//! The answer to `/openapi/v2`: the definitions of the built-in kinds, without paths. kubectl and
//! Helm read it to validate a `List`, and an object whose kind OpenAPI v3 lacks.

use serde_json::{Map, Value, json};

use super::components::{Components, PREFIX};
use crate::table;

pub fn document() -> Value {
    let mut components = Components::default();
    for of in table::all().iter().filter(|of| of.api_version().is_some()) {
        components.of_type(of);
    }
    components.schemas.values_mut().for_each(convert);
    let mut document = json!({"swagger": "2.0", "info": super::info(), "paths": {}});
    document["definitions"] = components.schemas.into();
    document
}

fn convert(schema: &mut Value) {
    let Value::Object(entries) = schema else { return };
    entries.remove("default");
    entries.remove("enum");
    if entries.remove("oneOf").is_some() {
        entries.insert("type".to_owned(), "string".into());
    }
    if let Some(mut parts) = entries.remove("allOf") {
        entries.insert("$ref".to_owned(), parts[0]["$ref"].take());
    }
    for (key, inner) in entries {
        match (key.as_str(), inner) {
            ("$ref", Value::String(target)) => *target = target.replace(PREFIX, "#/definitions/"),
            ("properties", Value::Object(all)) => all.values_mut().for_each(convert),
            ("items" | "additionalProperties", inner) => convert(inner),
            _ => {}
        }
    }
}

/// A [`document`] as the message `openapi.v2.Document` of gnostic, which client-go asks for.
pub fn protobuf(document: &Value) -> Vec<u8> {
    let info = [text(1, &document["info"]["title"]), text(2, &document["info"]["version"])].concat();
    let definitions = document["definitions"].as_object().map(named_schemas).unwrap_or_default();
    [text(1, &document["swagger"]), field(2, &info), field(8, &[]), field(9, &definitions)].concat()
}

fn named_schemas(all: &Map<String, Value>) -> Vec<u8> {
    let named = |(name, it): (&String, &Value)| field(1, &[field(1, name.as_bytes()), field(2, &schema(it))].concat());
    all.iter().map(named).collect::<Vec<_>>().concat()
}

fn schema(of: &Value) -> Vec<u8> {
    let mut message = Vec::new();
    for (key, value) in of.as_object().into_iter().flatten() {
        message.extend(match (key.as_str(), value) {
            ("$ref", _) => text(1, value),
            ("format", _) => text(2, value),
            ("required", Value::Array(names)) => names.iter().flat_map(|name| text(19, name)).collect(),
            ("additionalProperties", _) => field(21, &field(1, &schema(value))),
            ("type", _) => field(22, &text(1, value)),
            ("items", _) => field(23, &field(1, &schema(value))),
            ("properties", Value::Object(all)) => field(25, &named_schemas(all)),
            // An extension, whose value is YAML text.
            _ => field(31, &[field(1, key.as_bytes()), field(2, &field(2, value.to_string().as_bytes()))].concat()),
        });
    }
    message
}

fn text(number: usize, value: &Value) -> Vec<u8> {
    field(number, value.as_str().unwrap_or_default().as_bytes())
}

fn field(number: usize, content: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(content.len() + 5);
    for mut varint in [number << 3 | 2, content.len()] {
        while varint >= 128 {
            bytes.push(varint as u8 | 128);
            varint >>= 7;
        }
        bytes.push(varint as u8);
    }
    bytes.extend(content);
    bytes
}
