//! The answer to `/openapi/v2`: the definitions of all kinds, without paths. kubectl and
//! Helm read it to validate a `List`, and an object whose kind OpenAPI v3 lacks.

use clustersim_base::KubernetesVersion;
use serde_json::{Map, Value, json};

use super::components::{Components, PREFIX};
use super::{KIND, Served};
use crate::table;

const PRESERVE: &str = "x-kubernetes-preserve-unknown-fields";

/// `custom` has the served versions of the custom resources, each with its `apiVersion`.
pub fn document(release: KubernetesVersion, custom: &[(&str, Served<'_>)]) -> Value {
    let mut components = Components { release, ..Components::default() };
    let mut free = Vec::new();
    for of in table::types(release).iter().filter(|of| of.api_version().is_some()) {
        components.of_type(of);
    }
    components.schemas.values_mut().for_each(without_choices);
    for (api_version, resource) in custom {
        let schema = resource.custom.unwrap_or(&Value::Null);
        let item = components.custom(api_version, resource.kind, &without_branches(schema));
        components.list(api_version, resource.list_kind, &item);
        free.extend(item["$ref"].as_str().filter(|_| schema[PRESERVE] == true).map(|name| name.replace(PREFIX, "")));
    }
    // kubectl would refuse the fields that such a kind keeps without knowing them.
    for name in free {
        components.schemas[&name] = json!({"type": "object", KIND: components.schemas[&name][KIND]});
    }
    components.schemas.values_mut().for_each(convert);
    let mut document = json!({"swagger": "2.0", "info": super::info(release), "paths": {}});
    document["definitions"] = components.schemas.into();
    document
}

/// Only the fields of custom resources list their values.
fn without_choices(schema: &mut Value) {
    let Value::Object(entries) = schema else { return };
    entries.retain(|key, inner| key != "enum" || !inner.is_array());
    entries.values_mut().for_each(without_choices);
}

/// The schema of a custom resource without what version 2 cannot express, so that clients accept
/// too much rather than too little (apiextensions-apiserver `controller/openapi/v2`).
fn without_branches(schema: &Value) -> Value {
    let Value::Object(mut entries) = schema.clone() else { return schema.clone() };
    let is_loose = schema["nullable"] == true || schema[PRESERVE] == true;
    entries.retain(|key, _| match key.as_str() {
        "allOf" | "anyOf" | "oneOf" | "not" | "nullable" | "example" | "externalDocs" => false,
        "type" | "properties" | "items" => !is_loose,
        _ => true,
    });
    for (key, inner) in &mut entries {
        match (key.as_str(), inner) {
            ("properties", Value::Object(all)) => all.values_mut().for_each(|it| *it = without_branches(it)),
            ("items" | "additionalProperties", inner) => *inner = without_branches(inner),
            ("required", Value::Array(names)) => {
                names.retain(|name| schema["properties"][name.as_str().unwrap_or_default()]["nullable"] != true);
            }
            _ => {}
        }
    }
    entries.into()
}

fn convert(schema: &mut Value) {
    let Value::Object(entries) = schema else { return };
    entries.remove("default");
    entries.remove("anyOf");
    if !entries.contains_key("type") {
        entries.retain(|key, _| key != "properties" && key != "required");
    }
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
            ("description", _) => text(4, value),
            ("required", Value::Array(names)) => names.iter().flat_map(|name| text(19, name)).collect(),
            ("additionalProperties", Value::Bool(allows)) => field(21, &[2 << 3, u8::from(*allows)]),
            ("additionalProperties", _) => field(21, &field(1, &schema(value))),
            ("type", _) => field(22, &text(1, value)),
            ("items", _) => field(23, &field(1, &schema(value))),
            ("properties", Value::Object(all)) => field(25, &named_schemas(all)),
            // Clients don't read the limits of values.
            _ if !key.starts_with("x-") => continue,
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
