//! Checks manifests against the types of the Kubernetes API, which `upstream.txt` lists.

use std::sync::LazyLock;

use clustersim_base::SortedMap;
use serde::Deserialize;
use serde::de::{Error, Unexpected};

use super::check::{NodeDeserializer, ReadError};
use super::scalar;
use super::tree::{Entry, Node, Value};

/// A struct of the API.
pub struct Type {
    /// Without group and version.
    name: &'static str,
    fields: Vec<&'static str>,
    shapes: Vec<Shape>,
}

/// The values that a field accepts.
enum Shape {
    Any,
    Bool,
    Int32,
    Int64,
    String,
    Base64,
    Constant(&'static str),
    IntOrString,
    Quantity,
    Time,
    List(Box<Shape>),
    Map(Box<Shape>),
    /// An index in [`TYPES`].
    Struct(usize),
}

/// The lines of the table: the full name of a type, and its fields.
fn lines() -> impl Iterator<Item = (&'static str, &'static str)> {
    let lines = include_str!("upstream.txt").lines().filter(|line| !line.starts_with('#'));
    lines.map(|line| line.split_once(' ').expect("a type has fields"))
}

static NUMBERS: LazyLock<SortedMap<&str, usize>> = LazyLock::new(|| lines().map(|(name, _)| name).zip(0..).collect());

static TYPES: LazyLock<Vec<Type>> = LazyLock::new(|| {
    let parse = |(name, fields): (&'static str, &'static str)| {
        let fields = fields.split(' ').map(|field| field.split_once(':').expect("a field has a type"));
        let (fields, shapes) = fields.map(|(field, shape)| (field, Shape::parse(shape))).unzip();
        Type { name: name.rsplit('.').next().unwrap_or(name), fields, shapes }
    };
    lines().map(parse).collect()
});

impl Type {
    /// The type with this name in an API version such as `v1` or `storage.k8s.io/v1`.
    ///
    /// # Panics
    ///
    /// If the table lacks the type. `tests/upstream-types` adds it.
    pub fn named(api_version: &str, name: &str) -> &'static Type {
        Type::find(api_version, name).unwrap_or_else(|| panic!("upstream.txt lacks {name} of {api_version}"))
    }

    /// Like [`Type::named`], but `None` if the table lacks the type.
    pub fn find(api_version: &str, name: &str) -> Option<&'static Type> {
        let (group, version) = api_version.split_once('/').unwrap_or(("core", api_version));
        let name = format!("{}.{version}.{name}", group.trim_end_matches(".k8s.io"));
        NUMBERS.get(name.as_str()).map(|number| &TYPES[*number])
    }

    pub fn name(&self) -> &'static str {
        self.name
    }

    /// Each field, with its struct if it has one or a list of them.
    pub fn fields(&self) -> impl Iterator<Item = (&'static str, Option<&'static Type>)> {
        let inner = |shape: &Shape| {
            let shape = if let Shape::List(element) = shape { &**element } else { shape };
            if let Shape::Struct(number) = shape { Some(&TYPES[*number]) } else { None }
        };
        self.fields.iter().copied().zip(self.shapes.iter().map(inner))
    }

    /// The value as the API server reads it after `kubectl apply`. Fields that are null are absent,
    /// except for the object's own annotations, which are empty. A null in a list is Go's zero
    /// value.
    pub(crate) fn as_applied(&self, node: &Node) -> Node {
        let mut applied = self.read(node);
        if let Some(Node { value: Value::Map(annotations), .. }) = node.at("metadata.annotations") {
            for Entry { key, node, .. } in annotations.iter().filter(|entry| entry.node.value == Value::Null) {
                let path = ["metadata", "annotations", key].map(|key| super::Step::Key(key.to_owned()));
                let empty = Node { value: Value::String(String::new()), place: node.place };
                super::set(&mut applied, &path, empty).expect("the annotations are a map");
            }
        }
        applied
    }

    fn read(&self, node: &Node) -> Node {
        let shape = |key: &str| self.fields.iter().position(|field| *field == key).map(|number| &self.shapes[number]);
        with_entries(node, &|entry| shape(&entry.key).unwrap_or(&Shape::Any).read(&entry.node))
    }

    /// Returns the first wrong value, and notes the unknown fields up to there.
    pub(crate) fn check(&'static self, at: NodeDeserializer<'_>) -> Result<(), ReadError> {
        let Value::Map(entries) = &at.node.value else { return at.wrong_type(self.name) };
        at.note_unknown(&self.fields);
        for entry in entries {
            let Some(number) = self.fields.iter().position(|field| *field == entry.key) else { continue };
            at.at_entry(entry, |inner| self.shapes[number].check(inner))?;
        }
        Ok(())
    }
}

impl Shape {
    fn parse(text: &'static str) -> Shape {
        let inner = || Box::new(Shape::parse(&text[1..text.len() - 1]));
        match text {
            "FieldsV1" | "RawExtension" => Shape::Any,
            "bool" => Shape::Bool,
            "int32" => Shape::Int32,
            "int64" => Shape::Int64,
            "string" => Shape::String,
            "Base64" => Shape::Base64,
            "IntOrString" => Shape::IntOrString,
            "Quantity" => Shape::Quantity,
            "Time" | "MicroTime" => Shape::Time,
            _ if text.starts_with('=') => Shape::Constant(&text[1..]),
            _ if text.starts_with('[') => Shape::List(inner()),
            _ if text.starts_with('{') => Shape::Map(inner()),
            _ => Shape::Struct(NUMBERS[text]),
        }
    }

    /// See [`Type::as_applied`].
    fn read(&self, node: &Node) -> Node {
        let value = match (self, &node.value) {
            (Shape::String, Value::Null) => Value::String(String::new()),
            (Shape::Int32 | Shape::Int64, Value::Null) => Value::Number(0.into()),
            (Shape::Struct(_), Value::Null) => Value::Map(Vec::new()),
            (Shape::Int32 | Shape::Int64 | Shape::IntOrString, Value::Number(number)) => {
                Value::Number(scalar::whole(number.clone()))
            }
            (Shape::Struct(number), _) => return TYPES[*number].read(node),
            (Shape::Map(shape), _) => return with_entries(node, &|entry| shape.read(&entry.node)),
            (Shape::List(shape), Value::List(items)) => Value::List(items.iter().map(|it| shape.read(it)).collect()),
            (_, Value::List(items)) => Value::List(items.iter().map(without_nulls).collect()),
            _ => return with_entries(node, &|entry| without_nulls(&entry.node)),
        };
        Node { value, place: node.place }
    }

    fn check(&self, at: NodeDeserializer<'_>) -> Result<(), ReadError> {
        match (self, &at.node.value) {
            (Shape::Any, _)
            | (Shape::Bool, Value::Bool(_))
            | (Shape::String | Shape::IntOrString | Shape::Quantity, Value::String(_))
            | (Shape::Quantity, Value::Number(_)) => Ok(()),
            (Shape::Base64, Value::String(text)) if scalar::is_base64(text) => Ok(()),
            (Shape::Int32, _) => i32::deserialize(at).map(drop),
            (Shape::Int64, _) => i64::deserialize(at).map(drop),
            (Shape::Struct(number), _) => TYPES[*number].check(at),
            (Shape::Constant(constant), Value::String(text)) if text == constant => Ok(()),
            (Shape::Constant(constant), Value::String(text)) => {
                Err(at.locate(ReadError::invalid_value(Unexpected::Str(text), constant)))
            }
            (Shape::IntOrString, Value::Number(number)) if !number.is_f64() => {
                if number.as_i64().is_some_and(|number| i32::try_from(number).is_ok()) {
                    return Ok(());
                }
                Err(at.locate(ReadError::invalid_value(at.unexpected(), &"a 32-bit integer")))
            }
            (Shape::Time, Value::String(text)) => {
                text.parse::<jiff::Timestamp>().map(drop).map_err(|error| at.locate(ReadError::custom(error)))
            }
            (Shape::List(shape), Value::List(items)) => {
                (0..items.len()).try_for_each(|index| at.at_item(items, index, |inner| shape.check(inner)))
            }
            (Shape::Map(shape), Value::Map(entries)) => {
                entries.iter().try_for_each(|entry| at.at_entry(entry, |inner| shape.check(inner)))
            }
            (Shape::Bool, _) => at.wrong_type("a boolean"),
            (Shape::String | Shape::Constant(_), _) => at.wrong_type("a string"),
            (Shape::Base64, _) => at.wrong_type("base64"),
            (Shape::IntOrString, _) => at.wrong_type("IntOrString"),
            (Shape::Quantity, _) => at.wrong_type("Quantity"),
            (Shape::Time, _) => at.wrong_type("a timestamp string"),
            (Shape::List(_), _) => at.wrong_type("a sequence"),
            (Shape::Map(_), _) => at.wrong_type("a map"),
        }
    }
}

/// Removes the fields that are null from a value whose type is not known.
pub(crate) fn without_nulls(node: &Node) -> Node {
    Shape::Any.read(node)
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
            assert!(Type::named(kind.api_version(), kind.name()).fields.contains(&"metadata"), "{kind}");
        }
    }
}
