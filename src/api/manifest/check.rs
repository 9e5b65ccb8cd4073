//! A serde deserializer that reads types from a [`Node`] tree. Unlike plain serde, it reports the
//! path and position of each error, and it collects unknown fields instead of skipping them
//! silently.

use std::cell::RefCell;
use std::fmt;

use serde::de::{self, DeserializeOwned, IntoDeserializer};

use super::error::{InputError, MAX_ERRORS};
use super::path::{Path, parse_path};
use super::prune::Pruned;
use super::tree::{Entry, Node, Place, Value};

/// A field of the input that the type doesn't have.
#[derive(Clone, Debug)]
pub struct Unknown {
    pub path: Path,
    pub place: Option<Place>,
    pub name: String,
    /// The fields that the type has at this place.
    pub known: &'static [&'static str],
}

impl Unknown {
    /// The error about a field that Kubernetes' own type lacks.
    pub fn error(self, file: &str) -> InputError {
        let message = format!("Kubernetes has no field \"{}\" here", super::short(&self.name));
        InputError::new(file, self.place, self.path.as_str(), message)
            .suggesting(&self.name, self.known.iter().copied())
    }
}

/// Checks a value, and returns its first error.
pub type Check<'a> = &'a dyn Fn(NodeDeserializer<'_>) -> Result<(), ReadError>;

/// Checks that a value can be read as a `T`.
pub fn is_a<T: DeserializeOwned>(value: NodeDeserializer<'_>) -> Result<(), ReadError> {
    T::deserialize(value).map(drop)
}

/// Checks the tree, or only its field `inside`, and finds all errors: after each error,
/// the wrong value is removed from the tree and the rest is read again. `path` is the path of the
/// tree in its file.
///
/// Returns the errors and the unknown fields. Unknown fields stay in the tree.
pub fn read(
    check: Check<'_>,
    file: &str,
    tree: &mut Pruned,
    inside: Option<&'static str>,
    path: &Path,
) -> (Vec<InputError>, Vec<Unknown>) {
    let mut errors = Vec::new();
    let mut unknown: Vec<Unknown> = Vec::new();
    loop {
        let noted = RefCell::new(Vec::new());
        let (node, inner) = match inside {
            None => (Some(&tree.root), Path::default()),
            Some(key) => (tree.root.get(key), Path::default().key(key)),
        };
        let Some(node) = node else { break };
        let result = check(NodeDeserializer { node, trail: &Trail::Root(&inner), unknown: &noted });
        for field in noted.into_inner() {
            let field = Unknown { path: path.join(&tree.original(field.path.as_str())), ..field };
            if !unknown.iter().any(|known| known.path == field.path) {
                unknown.push(field);
            }
        }
        let Err(error) = result else { break };
        let error = *error.0;
        let (at, place) = error.at.unwrap_or((inner.clone(), node.place));
        let original = tree.original(at.as_str());
        // After a removal, further errors about the same value may only be consequences.
        if !tree.has_removed(&original) {
            errors.push(InputError {
                expected: error.expected.map(Into::into),
                suggestion: error.suggestion.map(Into::into),
                ..InputError::new(file, place, path.join(&original).as_str(), error.message)
            });
        }
        let gone = parse_path(at.as_str()).is_ok_and(|steps| tree.remove(&[steps]));
        if !gone || errors.len() > MAX_ERRORS {
            break;
        }
    }
    (errors, unknown)
}

/// An error of the deserializer. The innermost value that contains it sets `at`.
#[derive(Debug)]
pub struct ReadError(Box<Details>);

#[derive(Debug)]
struct Details {
    message: String,
    expected: Option<String>,
    suggestion: Option<String>,
    at: Option<(Path, Option<Place>)>,
}

impl ReadError {
    fn new(message: String) -> ReadError {
        ReadError(Box::new(Details { message, expected: None, suggestion: None, at: None }))
    }

    fn expecting(mut self, expected: String) -> ReadError {
        self.0.expected = Some(expected);
        self
    }
}

impl fmt::Display for ReadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.message)
    }
}

impl std::error::Error for ReadError {}

impl de::Error for ReadError {
    fn custom<T: fmt::Display>(message: T) -> ReadError {
        ReadError::new(message.to_string())
    }

    fn invalid_type(found: de::Unexpected<'_>, expected: &dyn de::Expected) -> ReadError {
        let expected = match expected.to_string().as_str() {
            "i8" | "i16" | "i32" | "i64" => "an integer".to_owned(),
            other => plainly(other),
        };
        ReadError::new(format!("{} has the wrong type", shown(found))).expecting(expected)
    }

    fn invalid_value(found: de::Unexpected<'_>, expected: &dyn de::Expected) -> ReadError {
        ReadError::new(format!("{} is not valid here", shown(found))).expecting(plainly(&expected.to_string()))
    }

    fn unknown_variant(variant: &str, expected: &'static [&'static str]) -> ReadError {
        let list = expected.iter().map(|name| format!("\"{name}\"")).collect::<Vec<_>>().join(", ");
        let expected_text = if expected.len() == 1 { list } else { format!("one of {list}") };
        let mut error = ReadError::new(format!("\"{variant}\" is not valid here")).expecting(expected_text);
        error.0.suggestion = super::nearest(variant, expected.iter().copied());
        error
    }

    fn missing_field(field: &'static str) -> ReadError {
        ReadError::new(format!("the field \"{field}\" is missing"))
    }
}

/// A value as a message shows it.
fn shown(found: de::Unexpected<'_>) -> String {
    match found {
        de::Unexpected::Str(text) => format!("the string \"{}\"", super::short(text)),
        de::Unexpected::Unsigned(number) => format!("the number {number}"),
        de::Unexpected::Signed(number) => format!("the number {number}"),
        de::Unexpected::Float(number) => format!("the number {number}"),
        de::Unexpected::Bool(value) => value.to_string(),
        de::Unexpected::Seq => "a list".to_owned(),
        de::Unexpected::Map => "an object".to_owned(),
        de::Unexpected::Unit => "an empty value (null)".to_owned(),
        other => other.to_string(),
    }
}

/// Translates serde's descriptions of Rust types into descriptions for users.
fn plainly(expected: &str) -> String {
    match expected {
        "u8" => "an integer from 0 to 255".to_owned(),
        "u16" => "an integer from 0 to 65535".to_owned(),
        "u32" | "u64" | "usize" => "an integer, 0 or more".to_owned(),
        "i32" => "an integer from -2147483648 to 2147483647".to_owned(),
        "i8" | "i16" | "i64" => "an integer".to_owned(),
        "a map" => "an object".to_owned(),
        "a sequence" => "a list".to_owned(),
        "a boolean" => "true or false".to_owned(),
        other => other.to_owned(),
    }
}

/// The way from the root to a value. It becomes a [`Path`] only if there is something to report.
enum Trail<'a> {
    Root(&'a Path),
    Key(&'a Trail<'a>, &'a str),
    Index(&'a Trail<'a>, usize),
}

impl Trail<'_> {
    fn path(&self) -> Path {
        match self {
            Trail::Root(path) => (*path).clone(),
            Trail::Key(above, key) => above.path().key(key),
            Trail::Index(above, index) => above.path().index(*index),
        }
    }
}

/// Deserializes a value of the tree.
#[derive(Clone, Copy)]
pub struct NodeDeserializer<'a> {
    pub node: &'a Node,
    trail: &'a Trail<'a>,
    unknown: &'a RefCell<Vec<Unknown>>,
}

impl<'a> NodeDeserializer<'a> {
    /// Reads an entry of this object.
    pub fn at_entry<T>(self, entry: &Entry, read: impl FnOnce(NodeDeserializer<'_>) -> T) -> T {
        read(NodeDeserializer { node: &entry.node, trail: &Trail::Key(self.trail, &entry.key), unknown: self.unknown })
    }

    /// Reads an item of this list.
    pub fn at_item<T>(self, items: &[Node], index: usize, read: impl FnOnce(NodeDeserializer<'_>) -> T) -> T {
        read(NodeDeserializer { node: &items[index], trail: &Trail::Index(self.trail, index), unknown: self.unknown })
    }

    /// Gives an error the path and position of this value, unless it has those of an inner one.
    pub fn locate(self, mut error: ReadError) -> ReadError {
        error.0.at.get_or_insert_with(|| (self.trail.path(), self.node.place));
        error
    }

    pub fn wrong_type(self, expected: &str) -> Result<(), ReadError> {
        Err(self.locate(de::Error::invalid_type(self.unexpected(), &expected)))
    }

    /// This value as serde's errors describe it.
    pub fn unexpected(self) -> de::Unexpected<'a> {
        match &self.node.value {
            Value::Null => de::Unexpected::Unit,
            Value::Bool(value) => de::Unexpected::Bool(*value),
            Value::Number(number) => match (number.as_u64(), number.as_i64()) {
                (Some(value), _) => de::Unexpected::Unsigned(value),
                (_, Some(value)) => de::Unexpected::Signed(value),
                _ => de::Unexpected::Float(number.as_f64().unwrap_or(f64::NAN)),
            },
            Value::String(text) => de::Unexpected::Str(text),
            Value::List(_) => de::Unexpected::Seq,
            Value::Map(_) => de::Unexpected::Map,
        }
    }

    /// Notes the fields of this object that are not `known`.
    pub fn note_unknown(self, known: &'static [&'static str]) {
        let Value::Map(entries) = &self.node.value else { return };
        for entry in entries.iter().filter(|entry| !known.contains(&entry.key.as_str())) {
            let (path, name) = (self.trail.path().key(&entry.key), entry.key.clone());
            self.unknown.borrow_mut().push(Unknown { path, place: entry.key_place, name, known });
        }
    }

    fn located<T>(self, result: Result<T, ReadError>) -> Result<T, ReadError> {
        match result {
            Ok(value) => Ok(value),
            Err(error) => Err(self.locate(error)),
        }
    }

    fn visit<'de, V: de::Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        self.located(match (&self.node.value, self.unexpected()) {
            (Value::Null, _) => visitor.visit_unit(),
            (Value::Bool(value), _) => visitor.visit_bool(*value),
            (Value::Number(_), de::Unexpected::Unsigned(value)) => visitor.visit_u64(value),
            (Value::Number(_), de::Unexpected::Signed(value)) => visitor.visit_i64(value),
            (Value::Number(number), _) => visitor.visit_f64(number.as_f64().unwrap_or(f64::NAN)),
            (Value::String(text), _) => visitor.visit_str(text),
            (Value::List(items), _) => visitor.visit_seq(Items { at: self, items, next: 0 }),
            (Value::Map(entries), _) => visitor.visit_map(Fields { at: self, entries, next: 0 }),
        })
    }
}

macro_rules! as_it_is {
    ($($method:ident)*) => { $(
        fn $method<V: de::Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> { self.visit(visitor) }
    )* };
}

impl<'de> de::Deserializer<'de> for NodeDeserializer<'_> {
    type Error = ReadError;

    as_it_is! {
        deserialize_any deserialize_bool deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64 deserialize_u8 deserialize_u16
        deserialize_u32 deserialize_u64 deserialize_f32 deserialize_f64 deserialize_char deserialize_str deserialize_string
        deserialize_bytes deserialize_byte_buf deserialize_unit deserialize_seq deserialize_map deserialize_identifier
    }

    fn deserialize_ignored_any<V: de::Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        visitor.visit_unit()
    }

    fn deserialize_option<V: de::Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        if self.node.value == Value::Null { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_unit_struct<V: de::Visitor<'de>>(
        self,
        _name: &'static str,
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        self.visit(visitor)
    }

    fn deserialize_newtype_struct<V: de::Visitor<'de>>(
        self,
        _name: &'static str,
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_tuple<V: de::Visitor<'de>>(self, _len: usize, visitor: V) -> Result<V::Value, ReadError> {
        self.visit(visitor)
    }

    fn deserialize_tuple_struct<V: de::Visitor<'de>>(
        self,
        _name: &'static str,
        _len: usize,
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        self.visit(visitor)
    }

    fn deserialize_struct<V: de::Visitor<'de>>(
        self,
        _name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        self.note_unknown(fields);
        self.visit(visitor)
    }

    fn deserialize_enum<V: de::Visitor<'de>>(
        self,
        _name: &'static str,
        _variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        let result =
            match &self.node.value {
                Value::String(text) => visitor.visit_enum(text.as_str().into_deserializer()),
                Value::Map(entries) if entries.len() == 1 => {
                    visitor.visit_enum(de::value::MapAccessDeserializer::new(Fields { at: self, entries, next: 0 }))
                }
                _ => Err(ReadError::new(format!("{} has the wrong type", self.node.type_name()))
                    .expecting("a name".to_owned())),
            };
        self.located(result)
    }
}

struct Items<'a> {
    at: NodeDeserializer<'a>,
    items: &'a [Node],
    next: usize,
}

impl<'de> de::SeqAccess<'de> for Items<'_> {
    type Error = ReadError;

    fn next_element_seed<T: de::DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, ReadError> {
        if self.next == self.items.len() {
            return Ok(None);
        }
        self.next += 1;
        self.at.at_item(self.items, self.next - 1, |item| seed.deserialize(item)).map(Some)
    }
}

struct Fields<'a> {
    at: NodeDeserializer<'a>,
    entries: &'a [Entry],
    next: usize,
}

impl<'de> de::MapAccess<'de> for Fields<'_> {
    type Error = ReadError;

    fn next_key_seed<K: de::DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, ReadError> {
        let Some(entry) = self.entries.get(self.next) else { return Ok(None) };
        self.next += 1;
        seed.deserialize(entry.key.as_str().into_deserializer()).map(Some)
    }

    fn next_value_seed<V: de::DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, ReadError> {
        self.at.at_entry(&self.entries[self.next - 1], |value| seed.deserialize(value))
    }
}
