//! The values of expressions. Clones share their contents.

use std::cmp::Ordering;
use std::net::IpAddr;
use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use clustersim_base::{Name, Order};
use serde_json::Value;

use super::kubernetes::{Question, Semver, Url};
use super::{Evaluated, Fault, error, library};
use crate::imported::REDACTED;
use crate::print::look::Look;

#[derive(Clone, Debug)]
pub enum Val {
    Null,
    Bool(bool),
    Int(i64),
    Uint(u64),
    Double(f64),
    Str(Name),
    Bytes(Arc<[u8]>),
    /// In nanoseconds.
    Duration(i64),
    /// In nanoseconds since 1970.
    Timestamp(i128),
    List(Arc<List>),
    Map(Arc<Map>),
    Optional(Option<Arc<Val>>),
    Type(&'static str),
    Quantity(Arc<super::kubernetes::Amount>),
    Ip(IpAddr),
    Cidr(IpAddr, u8),
    Url(Arc<Url>),
    Semver(Arc<Semver>),
    Format(Name),
    /// `authorizer`, and the checks that are built from it.
    Authorizer(Arc<Question>),
    /// A value that the simulation lacks, with the reason. An expression that reads it is unknown.
    Unknown(&'static str),
}

#[derive(Debug)]
pub struct List {
    pub items: Vec<Val>,
    /// `None` if the order counts. Otherwise the fields that identify an element; a set has none.
    pub keys: Option<Vec<Val>>,
    depth: usize,
}

#[derive(Debug)]
pub struct Map {
    /// In the order of their keys.
    pub entries: Vec<(Val, Val)>,
    /// Whether the keys are the fields of a schema, whose names expressions escape.
    is_object: bool,
    depth: usize,
}

impl Val {
    pub fn text(text: &str) -> Val {
        Val::Str(text.into())
    }

    pub(super) fn list(items: Vec<Val>) -> Val {
        Val::keyed_list(items, None)
    }

    pub(super) fn keyed_list(items: Vec<Val>, keys: Option<Vec<Val>>) -> Val {
        let depth = items.iter().map(Val::depth).max().unwrap_or(0) + 1;
        Val::List(Arc::new(List { items, keys, depth }))
    }

    /// Of the entries with equal keys, the last one counts.
    pub(super) fn map(mut entries: Vec<(Val, Val)>, is_object: bool) -> Val {
        entries.reverse();
        entries.order_by(|one, other| key_order(&one.0, &other.0));
        entries.dedup_by(|one, other| key_order(&one.0, &other.0).is_eq());
        let depth = entries.iter().map(|(_, value)| value.depth()).max().unwrap_or(0) + 1;
        Val::Map(Arc::new(Map { entries, is_object, depth }))
    }

    pub(super) fn optional(value: Option<Val>) -> Val {
        Val::Optional(value.map(Arc::new))
    }

    /// The value as a part of a document, without the optionals that are empty. An error if JSON
    /// has no such value.
    pub fn to_json(&self) -> Evaluated<Option<Value>> {
        Ok(Some(match self.known()? {
            Val::Optional(inner) => return inner.as_deref().map_or(Ok(None), Val::to_json),
            Val::Null => Value::Null,
            Val::Bool(flag) => (*flag).into(),
            Val::Int(number) => (*number).into(),
            Val::Uint(number) => (*number).into(),
            Val::Double(number) => (*number).into(),
            Val::Str(text) => text.as_str().into(),
            Val::Bytes(bytes) => BASE64_STANDARD.encode(bytes).into(),
            Val::List(list) => list.items.iter().filter_map(|it| it.to_json().transpose()).collect::<Evaluated<_>>()?,
            Val::Map(map) => {
                let mut fields = serde_json::Map::new();
                for (key, value) in &map.entries {
                    let Val::Str(key) = key else { return error("the keys of a map in an object must be strings") };
                    fields.extend(value.to_json()?.map(|value| (key.to_string(), value)));
                }
                fields.into()
            }
            other => return error(format!("a value of the type {} cannot be in an object", other.type_name())),
        }))
    }

    pub fn from_json(value: &Value) -> Val {
        Val::with_schema(value, &Value::Null)
    }

    /// The value with the types that its schema names (apiserver `cel/common/values.go`).
    pub(super) fn with_schema(value: &Value, schema: &Value) -> Val {
        match value {
            Value::Null => Val::Null,
            Value::Bool(flag) => Val::Bool(*flag),
            Value::Number(number) => match (number.as_i64(), number.as_f64().unwrap_or_default()) {
                (Some(whole), _) if schema["type"] != "number" => Val::Int(whole),
                (_, number) if schema["type"] == "integer" => Val::Int(number as i64),
                (_, number) => Val::Double(number),
            },
            Value::String(text) if text.ends_with(REDACTED) => {
                Val::Unknown("the import has removed a value that it reads")
            }
            Value::String(text) => match schema["format"].as_str() {
                Some("byte") => BASE64_STANDARD.decode(text).ok().map(|bytes| Val::Bytes(bytes.into())),
                Some("duration") => library::duration(text),
                Some("date") => library::timestamp(&format!("{text}T00:00:00Z")),
                Some("date-time") => library::timestamp(text),
                _ => Some(Val::text(text)),
            }
            .unwrap_or(Val::Unknown("it reads a text in a format that the simulator cannot convert")),
            Value::Array(items) => {
                let keys = || schema.list("x-kubernetes-list-map-keys").iter().map(Val::from_json).collect();
                let keys = matches!(schema["x-kubernetes-list-type"].as_str(), Some("set" | "map")).then(keys);
                Val::keyed_list(items.iter().map(|item| Val::with_schema(item, &schema["items"])).collect(), keys)
            }
            Value::Object(fields) => {
                let (known, others) = (&schema["properties"], &schema["additionalProperties"]);
                let present = fields.iter().filter(|(_, value)| !known.is_object() || !value.is_null());
                let entry = |(name, value): (&String, &Value)| {
                    (Val::text(name), Val::with_schema(value, known.get(name).unwrap_or(others)))
                };
                Val::map(present.map(entry).collect(), known.is_object())
            }
        }
    }

    /// A map with one more field.
    pub fn with(&self, field: &str, value: Val) -> Val {
        let Val::Map(map) = self else { return self.clone() };
        Val::map(map.entries.iter().cloned().chain([(Val::text(field), value)]).collect(), false)
    }

    pub(super) fn depth(&self) -> usize {
        match self {
            Val::List(list) => list.depth,
            Val::Map(map) => map.depth,
            Val::Optional(Some(inner)) => inner.depth() + 1,
            _ => 0,
        }
    }

    pub(super) fn known(&self) -> Evaluated<&Val> {
        if let Val::Unknown(why) = self { Err(Fault::Unknown((*why).to_owned())) } else { Ok(self) }
    }

    pub(super) fn type_name(&self) -> &'static str {
        match self {
            Val::Null => "null_type",
            Val::Bool(_) => "bool",
            Val::Int(_) => "int",
            Val::Uint(_) => "uint",
            Val::Double(_) => "double",
            Val::Str(_) => "string",
            Val::Bytes(_) => "bytes",
            Val::Duration(_) => "google.protobuf.Duration",
            Val::Timestamp(_) => "google.protobuf.Timestamp",
            Val::List(_) => "list",
            Val::Map(_) => "map",
            Val::Optional(_) => "optional_type",
            Val::Type(_) => "type",
            Val::Quantity(_) => "kubernetes.Quantity",
            Val::Ip(_) => "net.IP",
            Val::Cidr(..) => "net.CIDR",
            Val::Url(_) => "kubernetes.URL",
            Val::Semver(_) => "kubernetes.Semver",
            Val::Format(_) => "kubernetes.NamedFormat",
            Val::Authorizer(_) => "kubernetes.authorization.Authorizer",
            Val::Unknown(_) => "unknown",
        }
    }

    pub(super) fn whole(&self) -> Option<i128> {
        match *self {
            Val::Int(number) => Some(number.into()),
            Val::Uint(number) => Some(number.into()),
            _ => None,
        }
    }

    pub(super) fn number(&self) -> Option<f64> {
        if let Val::Double(number) = self { Some(*number) } else { self.whole().map(|whole| whole as f64) }
    }

    /// `None` if the values have no order.
    pub(super) fn compare(&self, other: &Val) -> Option<Ordering> {
        match (self, other) {
            (Val::Str(one), Val::Str(two)) => Some(one.as_str().cmp(two)),
            (Val::Bool(one), Val::Bool(two)) => Some(one.cmp(two)),
            (Val::Bytes(one), Val::Bytes(two)) => Some(one.cmp(two)),
            (Val::Duration(one), Val::Duration(two)) => Some(one.cmp(two)),
            (Val::Timestamp(one), Val::Timestamp(two)) => Some(one.cmp(two)),
            (Val::Double(_), _) | (_, Val::Double(_)) => self.number()?.partial_cmp(&other.number()?),
            _ => Some(self.whole()?.cmp(&other.whole()?)),
        }
    }

    /// The element or the entry at an index or key. `None` if there is none.
    pub(super) fn get(&self, key: &Val) -> Evaluated<Option<&Val>> {
        match self {
            Val::Map(map) => {
                let find = |key: &Val| map.entries.binary_search_by(|(own, _)| key_order(own, key)).ok();
                let escaped = || match key {
                    Val::Str(name) if map.is_object => find(&Val::text(&unescaped(name))),
                    _ => None,
                };
                Ok(find(key).or_else(escaped).map(|place| &map.entries[place].1))
            }
            Val::List(list) => match key.number().filter(|index| index.fract() == 0.0) {
                Some(index) => Ok(list.items.get(index as usize).filter(|_| index >= 0.0)),
                None => error(format!("unsupported index type '{}' in list", key.type_name())),
            },
            _ => self.known().map(|_| None),
        }
    }
}

/// Keys of different types are in the order of booleans, numbers and strings.
fn key_order(one: &Val, other: &Val) -> Ordering {
    let rank = |key: &Val| match key {
        Val::Bool(_) => 0,
        Val::Int(_) | Val::Uint(_) => 1,
        Val::Str(_) => 2,
        _ => 3,
    };
    one.compare(other).unwrap_or_else(|| rank(one).cmp(&rank(other)))
}

/// The name of a field in a schema, from its name in an expression (apiserver `cel/escaping.go`).
pub(super) fn unescaped(name: &str) -> String {
    const SIGNS: [(&str, &str); 4] =
        [("__underscores__", "__"), ("__dot__", "."), ("__dash__", "-"), ("__slash__", "/")];
    let (mut plain, mut rest) = (String::new(), name);
    while let Some(first) = rest.chars().next() {
        let own = &rest[..first.len_utf8()];
        let (written, meant) = SIGNS.into_iter().find(|(written, _)| rest.starts_with(written)).unwrap_or((own, own));
        plain.push_str(meant);
        rest = &rest[written.len()..];
    }
    // A reserved word is written as `__namespace__`.
    let word = name.strip_prefix("__").and_then(|name| name.strip_suffix("__")).filter(|_| plain == name);
    word.map_or(plain, str::to_owned)
}
