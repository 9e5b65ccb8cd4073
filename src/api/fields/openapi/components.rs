//! The schemas of an OpenAPI v3 document.

use clustersim_base::KubernetesVersion;
use serde_json::{Map, Value, json};

use super::{KIND, Served, group_and_version, kind_of};
use crate::schema::{ListType, Schema};
use crate::table::{Column, Shape, Type};

pub(super) const PREFIX: &str = "#/components/schemas/";

/// `kubectl explain` shows this for a built-in kind, and for each object within it.
const NO_DESCRIPTION: &str = "[simulated] The descriptions of built-in kinds and fields are left out.";

const HEADER: [&str; 3] = ["apiVersion", "kind", "metadata"];

/// Each method adds a schema with all that it refers to, and returns a reference to it.
#[derive(Default)]
pub(super) struct Components {
    pub release: KubernetesVersion,
    pub schemas: Map<String, Value>,
}

impl Components {
    /// `None` if the table lacks a built-in kind.
    pub fn kind(&mut self, api_version: &str, resource: &Served<'_>) -> Option<Value> {
        match resource.custom {
            Some(schema) => Some(self.custom(api_version, resource.kind, schema)),
            None => Type::of_kind_in(self.release, api_version, resource.kind).map(|of| self.of_type(of)),
        }
    }

    /// A custom kind with this `openAPIV3Schema`.
    pub fn custom(&mut self, api_version: &str, kind: &str, schema: &Value) -> Value {
        let mut schema = if schema.is_object() { schema.clone() } else { json!({"type": "object"}) };
        self.complete(&mut schema);
        self.add_header(&mut schema, "ObjectMeta");
        schema[KIND] = json!([kind_of(api_version, kind)]);
        let (group, version) = group_and_version(api_version);
        let reversed: Vec<&str> = group.rsplit('.').collect();
        self.add(format!("{}.{version}.{kind}", reversed.join(".")), schema)
    }

    /// `item` is a reference that this type has returned.
    pub fn list(&mut self, api_version: &str, list_kind: &str, item: &Value) -> Value {
        let name = item["$ref"].as_str().and_then(|it| it.strip_prefix(PREFIX)?.rsplit_once('.'));
        let mut schema = json!({"type": "object", "required": ["items"], KIND: [kind_of(api_version, list_kind)]});
        schema["properties"]["items"] = json!({"type": "array", "items": item});
        self.add_header(&mut schema, "ListMeta");
        self.add(format!("{}.{list_kind}", name.unwrap_or_default().0), schema)
    }

    /// A type of `meta/v1`.
    pub fn meta(&mut self, name: &'static str) -> Value {
        match Type::find_in(self.release, "meta/v1", name) {
            Some(of) => self.of_type(of),
            None => self.leaf(name),
        }
    }

    pub fn of_type(&mut self, of: &Type) -> Value {
        let package = match of.full_name.split('.').next() {
            Some("meta") => "apimachinery.pkg.apis",
            Some("apiextensions") => "apiextensions-apiserver.pkg.apis",
            Some("apiregistration") => "kube-aggregator.pkg.apis",
            _ => "api",
        };
        let name = format!("io.k8s.{package}.{}", of.full_name);
        if self.schemas.contains_key(&name) {
            return reference(&name);
        }
        // A type may contain itself.
        self.schemas.insert(name.clone(), Value::Null);
        let mut schema = json!({"type": "object"});
        for (column, field) in of.columns().iter().zip(of.fields()) {
            let mut property = self.property(column);
            if let Some(default) = &field.default {
                property["default"] = default.clone();
            }
            if let Schema::List(list) = &field.schema {
                property["x-kubernetes-list-type"] = match &list.kind {
                    ListType::Atomic => "atomic".into(),
                    ListType::Set => "set".into(),
                    ListType::Map(keys) => {
                        property["x-kubernetes-list-map-keys"] = keys.clone().into();
                        "map".into()
                    }
                };
            }
            if of.name() == "ObjectMeta" || (of.api_version().is_some() && HEADER.contains(&column.name)) {
                describe(&mut property, column.name);
            }
            schema["properties"][column.name] = property;
        }
        let required: Vec<&str> = of.fields().iter().filter(|it| it.is_required).map(|it| it.name.as_str()).collect();
        if !required.is_empty() {
            schema["required"] = required.into();
        }
        if let Some(api_version) = of.api_version() {
            schema[KIND] = json!([kind_of(api_version, of.name())]);
        }
        if of.name() != "ObjectMeta" {
            schema["description"] = NO_DESCRIPTION.into();
        }
        if of.is_atomic() {
            schema["x-kubernetes-map-type"] = "atomic".into();
        }
        self.add(name, schema)
    }

    fn property(&mut self, column: &Column) -> Value {
        let mut property = self.shape(column.shape, column.marks.value("enum"));
        // OpenAPI ignores whatever stands beside a reference.
        if property.get("$ref").is_some() {
            property = json!({"allOf": [property]});
        }
        for (mark, extension) in [("map", "map-type"), ("patch", "patch-strategy"), ("by", "patch-merge-key")] {
            if let Some(value) = column.marks.value(mark) {
                property[format!("x-kubernetes-{extension}")] = value.into();
            }
        }
        property
    }

    fn shape(&mut self, shape: Shape, allowed: Option<&str>) -> Value {
        match (shape, allowed) {
            (Shape::Struct(id), _) => self.of_type(id.get()),
            (Shape::List(inner), _) => json!({"type": "array", "items": self.shape(inner.shape(), allowed)}),
            (Shape::Map(inner), _) => {
                json!({"type": "object", "additionalProperties": self.shape(inner.shape(), allowed)})
            }
            (Shape::Leaf(name), None) => self.leaf(name),
            (Shape::Leaf(_), Some(allowed)) => {
                json!({"type": "string", "enum": allowed.split(',').collect::<Value>()})
            }
        }
    }

    fn leaf(&mut self, name: &str) -> Value {
        let formatted = |of: &str, format: &str| json!({"type": of, "format": format});
        let either = |one: &str, other: &str| json!({"oneOf": [{"type": one}, {"type": other}]});
        let (package, schema) = match name {
            "bool" => return json!({"type": "boolean"}),
            "string" => return json!({"type": "string"}),
            "byte" => return formatted("string", name),
            "double" => return formatted("number", name),
            "int32" | "int64" => return formatted("integer", name),
            "Quantity" => ("apimachinery.pkg.api.resource", either("string", "number")),
            "IntOrString" => {
                let mut schema = either("integer", "string");
                schema["format"] = "int-or-string".into();
                ("apimachinery.pkg.util.intstr", schema)
            }
            "Time" | "MicroTime" => ("apimachinery.pkg.apis.meta.v1", formatted("string", "date-time")),
            "FieldsV1" | "Patch" => ("apimachinery.pkg.apis.meta.v1", json!({"type": "object"})),
            "RawExtension" => ("apimachinery.pkg.runtime", json!({"type": "object"})),
            _ => ("apiextensions-apiserver.pkg.apis.apiextensions.v1", json!({})),
        };
        self.add(format!("io.k8s.{package}.{name}"), schema)
    }

    fn add(&mut self, name: String, schema: Value) -> Value {
        let reference = reference(&name);
        self.schemas.insert(name, schema);
        reference
    }

    /// Adds `apiVersion`, `kind` and `metadata` to a schema that is a JSON object.
    fn add_header(&mut self, schema: &mut Value, metadata: &'static str) {
        let properties = &mut schema["properties"];
        if !properties.is_object() {
            *properties = json!({});
        }
        properties["apiVersion"] = self.leaf("string");
        properties["kind"] = self.leaf("string");
        properties["metadata"] = json!({"allOf": [self.meta(metadata)]});
        HEADER.iter().for_each(|field| describe(&mut properties[*field], field));
    }

    /// Spells out what the extensions in the schema of a custom resource imply.
    fn complete(&mut self, schema: &mut Value) {
        let Value::Object(entries) = schema else { return };
        for (key, inner) in entries {
            match (key.as_str(), inner) {
                ("properties", Value::Object(all)) => all.values_mut().for_each(|it| self.complete(it)),
                ("items" | "additionalProperties", inner) => self.complete(inner),
                _ => {}
            }
        }
        if schema["x-kubernetes-int-or-string"] == true && schema.get("anyOf").is_none() {
            schema["anyOf"] = json!([{"type": "integer"}, {"type": "string"}]);
        }
        if schema["x-kubernetes-embedded-resource"] == true {
            self.add_header(schema, "ObjectMeta");
            let mut required = schema["required"].as_array().cloned().unwrap_or_default();
            required.retain(|name| name != "kind" && name != "apiVersion");
            required.extend(["kind".into(), "apiVersion".into()]);
            schema["required"] = required.into();
        }
    }
}

fn describe(property: &mut Value, field: &str) {
    let mut lines = include_str!("descriptions.txt").lines().filter_map(|line| line.split_once(": "));
    if let Some((_, text)) = lines.find(|(name, _)| *name == field) {
        property["description"] = text.into();
    }
}

fn reference(name: &str) -> Value {
    json!({"$ref": format!("{PREFIX}{name}")})
}
