//! Checks manifests against the types of the Kubernetes API, which the crate `fields` lists.

use clustersim_base::KubernetesVersion;
use clustersim_fields::{self as fields, Schema};
use serde::Deserialize;
use serde::de::{Error, Unexpected};

use super::check::{NodeDeserializer, ReadError};
use super::scalar;
use super::tree::{Entry, Node, Value};

/// A struct of the API, with the fields of all releases.
#[derive(Clone, Copy)]
pub struct Type(&'static fields::Type);

/// The first release that serves a kind in this version with its default settings.
pub fn first_release_with(api_version: &str, kind: &str) -> Option<KubernetesVersion> {
    let mut releases = KubernetesVersion::ALL.into_iter().map(|(_, release)| release);
    releases.find(|release| fields::Type::of_kind_in(*release, api_version, kind).is_some())
}

impl Type {
    /// The type with this name in an API version such as `v1` or `storage.k8s.io/v1`.
    ///
    /// # Panics
    ///
    /// If the table lacks the type.
    pub fn named(api_version: &str, name: &str) -> Type {
        Type::find(api_version, name).unwrap_or_else(|| panic!("the table of fields lacks {name} of {api_version}"))
    }

    /// Like [`Type::named`], but `None` if the table lacks the type.
    pub fn find(api_version: &str, name: &str) -> Option<Type> {
        fields::Type::find(api_version, name).map(Type)
    }

    /// Without group and version.
    pub fn name(self) -> &'static str {
        self.0.name()
    }

    /// Each field, with its struct if it has one or a list of them.
    pub fn fields(self) -> impl Iterator<Item = (&'static str, Option<Type>)> {
        let names = self.0.field_names().iter().enumerate();
        names.map(move |(number, name)| (*name, self.0.struct_of_field(number).map(Type)))
    }

    /// The value as the API server reads it after `kubectl apply`. Fields that are null are absent,
    /// except for the object's own annotations, which are empty. A null in a list is Go's zero
    /// value.
    pub fn as_applied(self, node: &Node) -> Node {
        let mut applied = read(self.0.schema(), node);
        if let Some(Node { value: Value::Map(annotations), .. }) = node.at("metadata.annotations") {
            for Entry { key, node, .. } in annotations.iter().filter(|entry| entry.node.value == Value::Null) {
                let path = ["metadata", "annotations", key].map(|key| super::Step::Key(key.to_owned()));
                let empty = Node { value: Value::String(String::new()), place: node.place };
                super::set(&mut applied, &path, empty).expect("the annotations are a map");
            }
        }
        applied
    }

    /// Returns the first wrong value, and notes the unknown fields up to there.
    pub fn check(self, at: NodeDeserializer<'_>) -> Result<(), ReadError> {
        let Value::Map(entries) = &at.node.value else { return at.wrong_type(self.name()) };
        at.note_unknown(self.0.field_names());
        for entry in entries {
            let Some(number) = self.0.field_names().iter().position(|field| *field == entry.key) else { continue };
            let constant = self.0.api_version().and_then(|api_version| match entry.key.as_str() {
                "apiVersion" => Some(api_version),
                "kind" => Some(self.name()),
                _ => None,
            });
            at.at_entry(entry, |inner| match (constant, &inner.node.value, &self.0.fields()[number].schema) {
                (Some(constant), Value::String(text), _) if text != constant => {
                    Err(inner.locate(ReadError::invalid_value(Unexpected::Str(text), &constant)))
                }
                (_, _, schema @ Schema::Object(_)) => {
                    self.0.struct_of_field(number).map_or_else(|| check(schema, inner), |of| Type(of).check(inner))
                }
                (_, _, schema) => check(schema, inner),
            })?;
        }
        Ok(())
    }
}

/// See [`Type::as_applied`].
fn read(schema: &Schema, node: &Node) -> Node {
    let value = match (schema.resolved(), &node.value) {
        (Schema::String, Value::Null) => Value::String(String::new()),
        (Schema::Int32 | Schema::Int64, Value::Null) => Value::Number(0.into()),
        (Schema::Object(own), Value::Null) if own.others.is_none() => Value::Map(Vec::new()),
        (Schema::Int32 | Schema::Int64 | Schema::IntOrString, Value::Number(number)) => {
            Value::Number(scalar::whole(number.clone()))
        }
        (Schema::Object(own), _) => {
            return with_entries(node, &|entry| read(own.of_key(&entry.key).unwrap_or(&Schema::Any), &entry.node));
        }
        (Schema::List(list), Value::List(items)) => Value::List(items.iter().map(|it| read(&list.items, it)).collect()),
        (_, Value::List(items)) => Value::List(items.iter().map(without_nulls).collect()),
        _ => return with_entries(node, &|entry| without_nulls(&entry.node)),
    };
    Node { value, place: node.place }
}

fn check(schema: &Schema, at: NodeDeserializer<'_>) -> Result<(), ReadError> {
    match (schema, &at.node.value) {
        (Schema::Any, _)
        | (Schema::Bool, Value::Bool(_))
        | (Schema::String | Schema::IntOrString | Schema::Quantity, Value::String(_))
        | (Schema::Quantity | Schema::Number, Value::Number(_)) => Ok(()),
        (Schema::Base64, Value::String(text)) if scalar::is_base64(text) => Ok(()),
        (Schema::Int32, _) => i32::deserialize(at).map(drop),
        (Schema::Int64, _) => i64::deserialize(at).map(drop),
        (Schema::Named(id), _) => Type(id.get()).check(at),
        (Schema::IntOrString, Value::Number(number)) if !number.is_f64() => {
            if number.as_i64().is_some_and(|number| i32::try_from(number).is_ok()) {
                return Ok(());
            }
            Err(at.locate(ReadError::invalid_value(at.unexpected(), &"a 32-bit integer")))
        }
        (Schema::Time | Schema::MicroTime, Value::String(text)) => {
            text.parse::<jiff::Timestamp>().map(drop).map_err(|error| at.locate(ReadError::custom(error)))
        }
        (Schema::List(list), Value::List(items)) => {
            (0..items.len()).try_for_each(|index| at.at_item(items, index, |inner| check(&list.items, inner)))
        }
        (Schema::Object(map), Value::Map(entries)) => {
            let values = map.others.as_ref().unwrap_or(&Schema::Any);
            entries.iter().try_for_each(|entry| at.at_entry(entry, |inner| check(values, inner)))
        }
        (Schema::Bool, _) => at.wrong_type("a boolean"),
        (Schema::Number, _) => at.wrong_type("a number"),
        (Schema::String, _) => at.wrong_type("a string"),
        (Schema::Base64, _) => at.wrong_type("base64"),
        (Schema::IntOrString, _) => at.wrong_type("IntOrString"),
        (Schema::Quantity, _) => at.wrong_type("Quantity"),
        (Schema::Time | Schema::MicroTime, _) => at.wrong_type("a timestamp string"),
        (Schema::List(_), _) => at.wrong_type("a sequence"),
        (Schema::Object(_), _) => at.wrong_type("a map"),
    }
}

/// Removes the fields that are null from a value whose type is not known.
pub fn without_nulls(node: &Node) -> Node {
    read(&Schema::Any, node)
}

/// A map with new values for its entries that are not null, and without the others. Anything else
/// is copied.
fn with_entries(node: &Node, new: &dyn Fn(&Entry) -> Node) -> Node {
    let Value::Map(entries) = &node.value else { return node.clone() };
    let entries = entries.iter().filter(|entry| entry.node.value != Value::Null);
    let entries = entries.map(|entry| Entry { key: entry.key.clone(), key_place: entry.key_place, node: new(entry) });
    Node { value: Value::Map(entries.collect()), place: node.place }
}

#[cfg(test)]
mod tests {
    use clustersim_objects::Kind;

    use super::*;

    #[test]
    fn the_table_has_every_kind_with_behaviour() {
        for kind in Kind::MODELLED {
            assert!(Type::named(kind.api_version(), kind.name()).0.field_names().contains(&"metadata"), "{kind}");
        }
    }
}
