//! Reads CustomResourceDefinitions. They are stored as data, so any field may be missing.

mod validation;

use std::sync::LazyLock;

use serde_json::{Value, json};
pub(super) use validation::DEFINITIONS;
pub use validation::{APPROVAL, default_names, is_protected, kind_name};

use super::{DataKind, guess_plural};
use crate::kinds::{Kind, Object};
use crate::meta::Meta;

/// A view of a CustomResourceDefinition.
#[derive(Clone, Copy, Debug)]
pub struct Definition<'a> {
    pub meta: &'a Meta,
    pub spec: &'a Value,
    pub status: &'a Value,
}

impl<'a> Definition<'a> {
    /// `None` for objects of other kinds.
    pub fn of(object: &'a Object) -> Option<Definition<'a>> {
        let Object::Data(data) = object else { return None };
        let part = |name| data.fields.get(name).unwrap_or(&Value::Null);
        (object.kind() == Kind::DEFINITION).then(|| Definition {
            meta: &data.meta,
            spec: part("spec"),
            status: part("status"),
        })
    }

    pub fn group(self) -> &'a str {
        self.spec["group"].as_str().unwrap_or_default()
    }

    pub fn versions(self) -> &'a [Value] {
        self.spec["versions"].as_array().map_or(&[], Vec::as_slice)
    }

    /// The element of `spec.versions` for an API version such as `example.com/v1`.
    pub fn version(self, api_version: &str) -> Option<&'a Value> {
        let (_, name) = api_version.split_once('/')?;
        self.versions().iter().find(|version| version["name"] == name)
    }

    pub fn serves(self, api_version: &str) -> bool {
        self.version(api_version).is_some_and(|version| version["served"] == true)
    }

    pub fn has_conversion_webhook(self) -> bool {
        self.spec["conversion"]["strategy"] == "Webhook"
    }

    /// The kind of the custom objects. `None` if the names can't be part of a key, or if the
    /// process has too many kinds.
    pub fn kind(self) -> Option<Kind> {
        let names = &self.spec["names"];
        let name = names["kind"].as_str()?;
        let plural = names["plural"].as_str().map_or_else(|| guess_plural(name), str::to_owned);
        let fits = |part: &str| (1..=253).contains(&part.len()) && !part.contains(['/', ':']);
        if !self.group().contains('.') || ![self.group(), name, &plural].into_iter().all(fits) {
            return None;
        }
        DataKind::custom(self.group(), name, &plural, self.spec["scope"] != "Cluster").map(Kind::Data)
    }

    /// The element of `status.conditions` with this type.
    pub fn condition(self, name: &str) -> Option<&'a Value> {
        self.status["conditions"].as_array()?.iter().find(|condition| condition["type"] == name)
    }

    /// Whether the condition with this type is true.
    pub fn is(self, name: &str) -> bool {
        self.condition(name).is_some_and(|condition| condition["status"] == "True")
    }

    /// The kind of the custom objects, if API servers serve them.
    pub fn established_kind(self) -> Option<Kind> {
        if self.is("Established") { self.kind() } else { None }
    }
}

/// The schema of an element of `spec.versions`. The definitions of a scenario may have none, and
/// then all fields are kept.
pub fn open_api(version: &Value) -> &Value {
    static ANYTHING: LazyLock<Value> =
        LazyLock::new(|| json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true}));
    Some(&version["schema"]["openAPIV3Schema"]).filter(|schema| schema.is_object()).unwrap_or(&ANYTHING)
}
