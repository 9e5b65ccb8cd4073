//! The values that templates read, and how Go prints them.

use std::fmt;

use clustersim_base::{Duration, SortedMap};
use serde_json::Value;

/// A value of Go.
#[derive(Clone, Debug, PartialEq)]
pub enum Data {
    /// A nil pointer.
    Nil,
    /// The result of a key that a map lacks.
    Missing,
    Bool(bool),
    Int(i64),
    Float(f64),
    Text(String),
    /// A `time.Duration`: `1m0s` as text, nanoseconds in JSON.
    Span(Duration),
    List(Vec<Data>),
    /// A nil slice: `[]` as text, `null` in JSON.
    NoList,
    /// A nil map: `map[]` as text, `null` in JSON.
    NoMap,
    Map(SortedMap<String, Data>),
    /// The name of the type, for errors, and the fields in their order.
    Struct(&'static str, Vec<Field>),
    /// A method that looks up its argument, such as `.Label "name"`.
    Lookup(SortedMap<String, Data>),
}

#[derive(Clone, Debug, PartialEq)]
pub struct Field {
    pub name: &'static str,
    pub value: Data,
    json_name: &'static str,
    omits_empty: bool,
}

impl Data {
    /// A struct. A field is written as `Name`, `Name:JsonName` if JSON has another name, and with
    /// `?` at the end if JSON omits an empty value.
    pub fn fields(kind: &'static str, fields: impl IntoIterator<Item = (&'static str, Data)>) -> Data {
        let field = |(tag, value): (&'static str, Data)| {
            let names = tag.trim_end_matches('?');
            let (name, json_name) = names.split_once(':').unwrap_or((names, names));
            Field { name, value, json_name, omits_empty: tag.ends_with('?') }
        };
        Data::Struct(kind, fields.into_iter().map(field).collect())
    }

    /// A list of texts. An empty one is nil.
    pub fn texts(texts: impl IntoIterator<Item = impl AsRef<str>>) -> Data {
        let list: Vec<Data> = texts.into_iter().map(|text| text.as_ref().into()).collect();
        if list.is_empty() { Data::NoList } else { Data::List(list) }
    }

    /// Whether `if` takes it as true.
    pub fn is_true(&self) -> bool {
        match self {
            Data::Nil | Data::Missing | Data::NoList | Data::NoMap => false,
            Data::Bool(value) => *value,
            Data::Int(number) => *number != 0,
            Data::Float(number) => *number != 0.0,
            Data::Text(text) => !text.is_empty(),
            Data::Span(span) => *span != Duration::ZERO,
            Data::List(list) => !list.is_empty(),
            Data::Map(map) => !map.is_empty(),
            Data::Struct(..) | Data::Lookup(_) => true,
        }
    }

    /// Go's name of its type.
    pub(super) fn kind(&self) -> &'static str {
        match self {
            Data::Nil | Data::Missing => "interface {}",
            Data::Bool(_) => "bool",
            Data::Int(_) => "int",
            Data::Float(_) => "float64",
            Data::Text(_) => "string",
            Data::Span(_) => "time.Duration",
            Data::List(_) | Data::NoList => "[]interface {}",
            Data::Map(_) | Data::NoMap | Data::Lookup(_) => "map[string]interface {}",
            Data::Struct(kind, _) => kind,
        }
    }

    /// The value as Go reads it from JSON without types: structs are maps.
    pub fn as_maps(&self) -> Data {
        match self {
            Data::NoList | Data::NoMap | Data::Lookup(_) => Data::Nil,
            Data::Span(span) => Data::from(span.nanos()),
            Data::List(list) => Data::List(list.iter().map(Data::as_maps).collect()),
            Data::Map(map) => Data::Map(map.iter().map(|(key, value)| (key.clone(), value.as_maps())).collect()),
            Data::Struct(_, fields) => {
                Data::Map(in_json(fields).map(|(name, value)| (name.to_owned(), value.as_maps())).collect())
            }
            Data::Nil | Data::Missing | Data::Bool(_) | Data::Int(_) | Data::Float(_) | Data::Text(_) => self.clone(),
        }
    }

    /// The value as a function prints it. A missing value arrives there as nil.
    pub(super) fn argument(&self) -> String {
        if matches!(self, Data::Missing) { Data::Nil.to_string() } else { self.to_string() }
    }

    /// JSON in one line.
    pub fn json(&self) -> String {
        self.indented_json(None)
    }

    /// JSON as `docker inspect` prints it without a template.
    pub fn pretty_json(&self) -> String {
        self.indented_json(Some(0))
    }

    fn indented_json(&self, depth: Option<usize>) -> String {
        let inner = depth.map(|depth| depth + 1);
        let line = |depth: Option<usize>| depth.map(|depth| format!("\n{}", "    ".repeat(depth))).unwrap_or_default();
        let group = |open: char, items: Vec<String>, close: char| match items.is_empty() {
            true => format!("{open}{close}"),
            false => format!("{open}{}{}{}{close}", line(inner), items.join(&format!(",{}", line(inner))), line(depth)),
        };
        let entry = |(key, value): (&str, &Data)| {
            format!("{}:{}{}", Value::from(key), if depth.is_some() { " " } else { "" }, value.indented_json(inner))
        };
        match self {
            Data::Nil | Data::Missing | Data::NoList | Data::NoMap | Data::Lookup(_) => "null".to_owned(),
            Data::Bool(_) | Data::Int(_) => self.to_string(),
            Data::Float(number) => number.to_string(),
            Data::Text(text) => Value::from(text.as_str()).to_string(),
            Data::Span(span) => span.nanos().to_string(),
            Data::List(list) => group('[', list.iter().map(|item| item.indented_json(inner)).collect(), ']'),
            Data::Map(map) => group('{', map.iter().map(|(key, value)| entry((key, value))).collect(), '}'),
            Data::Struct(_, fields) => group('{', in_json(fields).map(entry).collect(), '}'),
        }
    }
}

fn in_json(fields: &[Field]) -> impl Iterator<Item = (&str, &Data)> {
    let is_kept =
        |field: &&Field| !matches!(field.value, Data::Lookup(_)) && (!field.omits_empty || field.value.is_true());
    fields.iter().filter(is_kept).map(|field| (field.json_name, &field.value))
}

/// Prints as Go's `%v`.
impl fmt::Display for Data {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let spaced = |items: &mut dyn Iterator<Item = String>| items.collect::<Vec<_>>().join(" ");
        match self {
            Data::Nil => f.write_str("<nil>"),
            Data::Missing => f.write_str("<no value>"),
            Data::Bool(value) => write!(f, "{value}"),
            Data::Int(number) => write!(f, "{number}"),
            Data::Float(number) => f.write_str(&shortest(*number)),
            Data::Text(text) => f.write_str(text),
            Data::Span(span) => f.write_str(&span.to_go()),
            Data::List(list) => write!(f, "[{}]", spaced(&mut list.iter().map(Data::to_string))),
            Data::NoList => f.write_str("[]"),
            Data::NoMap => f.write_str("map[]"),
            Data::Map(map) | Data::Lookup(map) => {
                write!(f, "map[{}]", spaced(&mut map.iter().map(|(key, value)| format!("{key}:{value}"))))
            }
            Data::Struct(_, fields) => write!(f, "{{{}}}", spaced(&mut fields.iter().map(|it| it.value.to_string()))),
        }
    }
}

/// `%g` with the shortest text that gives the same number: `0.5`, `3`, `1e+06`.
fn shortest(number: f64) -> String {
    let scientific = format!("{number:e}");
    let (digits, exponent) = scientific.split_once('e').unwrap_or((&scientific, "0"));
    let exponent: i32 = exponent.parse().unwrap_or(0);
    if (-4..6).contains(&exponent) { number.to_string() } else { format!("{digits}e{exponent:+03}") }
}

impl From<&str> for Data {
    fn from(text: &str) -> Data {
        Data::Text(text.to_owned())
    }
}

impl From<String> for Data {
    fn from(text: String) -> Data {
        Data::Text(text)
    }
}

impl From<bool> for Data {
    fn from(value: bool) -> Data {
        Data::Bool(value)
    }
}

impl From<u64> for Data {
    fn from(number: u64) -> Data {
        Data::Int(i64::try_from(number).unwrap_or(i64::MAX))
    }
}

/// Objects become maps.
impl From<&Value> for Data {
    fn from(value: &Value) -> Data {
        match value {
            Value::Null => Data::Nil,
            Value::Bool(value) => Data::Bool(*value),
            Value::Number(number) => {
                number.as_i64().map_or_else(|| Data::Float(number.as_f64().unwrap_or_default()), Data::Int)
            }
            Value::String(text) => text.as_str().into(),
            Value::Array(list) => Data::List(list.iter().map(Data::from).collect()),
            Value::Object(map) => Data::Map(map.iter().map(|(key, value)| (key.clone(), value.into())).collect()),
        }
    }
}
