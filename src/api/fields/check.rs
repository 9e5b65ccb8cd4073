//! Reads a document as Go's decoder reads it into the type of a built-in kind.

use std::fmt;

use base64::Engine;
use base64::engine::{GeneralPurpose, GeneralPurposeConfig};
use clustersim_base::time::unix_nanos;
use serde_json::{Map, Value};

use crate::schema::{Schema, Struct};
use crate::table::{self, Type};

/// A value that its field cannot hold. It prints as the end of the API server's message, after
/// `Deployment in version "v1" cannot be handled as a Deployment: `.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WrongType {
    /// For example `spec.containers[0].name`.
    pub path: String,
    pub message: String,
}

impl fmt::Display for WrongType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

/// Removes the fields that the schema lacks, and returns their paths.
///
/// A field that is null is removed too. A null in a list or a map becomes Go's zero value.
pub fn prune(schema: &Schema, document: &mut Value) -> Result<Vec<String>, WrongType> {
    let mut walk = Walk { root: schema, steps: Vec::new(), unknown: Vec::new() };
    walk.value(schema, None, document)?;
    Ok(walk.unknown)
}

enum Step<'a> {
    /// With the schema of the struct that has the field, as its parent names it.
    Field(&'a str, &'a Schema),
    Key(String),
    Index(usize),
}

struct Walk<'a> {
    root: &'a Schema,
    steps: Vec<Step<'a>>,
    unknown: Vec<String>,
}

impl<'a> Walk<'a> {
    fn value(&mut self, schema: &'a Schema, step: Option<Step<'a>>, value: &mut Value) -> Result<(), WrongType> {
        let depth = self.steps.len();
        self.steps.extend(step);
        match (schema.resolved(), &mut *value) {
            (Schema::Any, _)
            | (Schema::Bool, Value::Bool(_))
            | (Schema::Number, Value::Number(_))
            | (Schema::String | Schema::IntOrString, Value::String(_))
            | (Schema::Quantity, Value::Number(_)) => {}
            (resolved, Value::Null) => *value = zero(resolved),
            (resolved @ (Schema::Int32 | Schema::Int64 | Schema::IntOrString), Value::Number(number)) => {
                // Patches and YAML turn 1.0 into 1 before Go's decoder sees it.
                let whole = number.as_f64().filter(|it| it.fract() == 0.0 && it.abs() < 1e15).map(|it| it as i64);
                let fits = |it: &i64| matches!(resolved, Schema::Int64) || i32::try_from(*it).is_ok();
                match number.as_i64().or(whole).filter(fits) {
                    Some(integer) => *value = integer.into(),
                    None => return Err(self.mismatch(&format!("number {number}"), schema)),
                }
            }
            (Schema::Base64, Value::String(text)) => check_base64(text).map_err(|why| self.error(why))?,
            (Schema::Quantity, Value::String(text)) if is_quantity(text.trim()) => {}
            (Schema::Quantity, _) => return Err(self.error(NO_QUANTITY.to_owned())),
            (resolved @ (Schema::Time | Schema::MicroTime), Value::String(text)) => {
                check_time(text, matches!(resolved, Schema::MicroTime)).map_err(|why| self.error(why))?;
            }
            (Schema::List(list), Value::Array(items)) => {
                for (index, item) in items.iter_mut().enumerate() {
                    self.value(&list.items, Some(Step::Index(index)), item)?;
                }
            }
            (Schema::Object(own), Value::Object(entries)) => self.entries(schema, own, entries)?,
            (_, Value::Bool(_)) => return Err(self.mismatch("bool", schema)),
            (_, Value::Number(_)) => return Err(self.mismatch("number", schema)),
            (_, Value::String(_)) => return Err(self.mismatch("string", schema)),
            (_, Value::Array(_)) => return Err(self.mismatch("array", schema)),
            (_, Value::Object(_)) => return Err(self.mismatch("object", schema)),
        }
        self.steps.truncate(depth);
        Ok(())
    }

    fn entries(&mut self, of: &'a Schema, own: &'a Struct, entries: &mut Map<String, Value>) -> Result<(), WrongType> {
        let mut removed = Vec::new();
        for (key, value) in entries.iter_mut() {
            match (own.field(key), &own.others) {
                (Some(_), _) if value.is_null() => removed.push(key.clone()),
                (Some(field), _) => self.value(&field.schema, Some(Step::Field(&field.name, of)), value)?,
                (None, Some(others)) => self.value(others, Some(Step::Key(key.clone())), value)?,
                (None, None) => {
                    let path = self.path();
                    self.unknown.push(if path.is_empty() { key.clone() } else { format!("{path}.{key}") });
                    removed.push(key.clone());
                }
            }
        }
        for key in removed {
            entries.remove(&key);
        }
        Ok(())
    }

    fn path(&self) -> String {
        let mut path = String::new();
        for step in &self.steps {
            let dot = if path.is_empty() { "" } else { "." };
            path += &match step {
                Step::Field(name, _) => format!("{dot}{name}"),
                Step::Key(key) => format!("{dot}{key}"),
                Step::Index(index) => format!("[{index}]"),
            };
        }
        path
    }

    fn error(&self, message: String) -> WrongType {
        WrongType { path: self.path(), message }
    }

    /// Go names the innermost struct, and the fields on the way without indexes and keys.
    fn mismatch(&self, found: &str, expected: &Schema) -> WrongType {
        let (mut owner, mut names) = (self.root, Vec::new());
        for step in &self.steps {
            if let Step::Field(name, of) = step {
                owner = of;
                names.push(*name);
            }
        }
        let place = match names.is_empty() {
            true => "value".to_owned(),
            false => format!("struct field {}.{}", type_of(owner).map_or("", Type::name), names.join(".")),
        };
        self.error(format!("json: cannot unmarshal {found} into Go {place} of type {}", go_name(expected)))
    }
}

fn type_of(schema: &Schema) -> Option<&'static Type> {
    match schema {
        Schema::Named(id) => Some(id.get()),
        _ => table::all().find(|of| of.has_schema(schema)),
    }
}

fn go_name(schema: &Schema) -> String {
    let name = match schema {
        Schema::Any => "interface {}",
        Schema::Bool => "bool",
        Schema::Int32 | Schema::IntOrString => "int32",
        Schema::Int64 => "int64",
        Schema::Number => "float64",
        Schema::String | Schema::Time | Schema::MicroTime => "string",
        Schema::Base64 => "[]uint8",
        Schema::Quantity => "resource.Quantity",
        Schema::List(list) => return format!("[]{}", go_name(&list.items)),
        Schema::Object(own) if own.others.is_some() => {
            return own.others.iter().map(|values| format!("map[string]{}", go_name(values))).collect();
        }
        Schema::Object(_) | Schema::Named(_) => {
            type_of(schema).and_then(|of| of.full_name.split_once('.')).map_or("struct", |(_, name)| name)
        }
    };
    name.to_owned()
}

fn zero(schema: &Schema) -> Value {
    match schema {
        Schema::Any | Schema::Time | Schema::MicroTime => Value::Null,
        Schema::Bool => false.into(),
        Schema::Int32 | Schema::Int64 | Schema::Number | Schema::IntOrString => 0.into(),
        Schema::String | Schema::Base64 => "".into(),
        Schema::Quantity => "0".into(),
        Schema::List(_) => Value::Array(Vec::new()),
        Schema::Object(_) | Schema::Named(_) => Value::Object(Map::new()),
    }
}

const NO_QUANTITY: &str = "quantities must match the regular expression '^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$'";

fn is_quantity(text: &str) -> bool {
    let digits = |it: char| it.is_ascii_digit();
    let rest = text.strip_prefix(['+', '-']).unwrap_or(text).trim_start_matches(digits);
    let suffix = rest.strip_prefix('.').map_or(rest, |fraction| fraction.trim_start_matches(digits));
    let is_unit =
        ["", "n", "u", "m", "k", "M", "G", "T", "P", "E", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"].contains(&suffix);
    !text.is_empty() && (is_unit || suffix.strip_prefix(['e', 'E']).is_some_and(|power| power.parse::<i64>().is_ok()))
}

/// Go skips line breaks, and ignores the unused bits of the last character.
fn check_base64(text: &mut String) -> Result<(), String> {
    use base64::DecodeError::{InvalidByte, InvalidLastSymbol, InvalidLength, InvalidPadding};
    const GO: GeneralPurpose = GeneralPurpose::new(
        &base64::alphabet::STANDARD,
        GeneralPurposeConfig::new().with_decode_allow_trailing_bits(true),
    );
    text.retain(|it| it != '\n' && it != '\r');
    let at = match GO.decode(&text) {
        Ok(bytes) => {
            *text = GO.encode(bytes);
            return Ok(());
        }
        Err(InvalidByte(at, _) | InvalidLastSymbol { offset: at, .. }) => at,
        Err(InvalidLength(_) | InvalidPadding) => text.len() / 4 * 4,
    };
    Err(format!("illegal base64 data at input byte {at}"))
}

/// A `MicroTime` has exactly six decimals.
fn check_time(text: &str, is_micro: bool) -> Result<(), String> {
    let decimals = text.split_once('.').map_or(0, |(_, rest)| rest.bytes().take_while(u8::is_ascii_digit).count());
    if unix_nanos(text).is_some() && (!is_micro || decimals == 6) {
        return Ok(());
    }
    let layout = if is_micro { "2006-01-02T15:04:05.000000Z07:00" } else { "2006-01-02T15:04:05Z07:00" };
    let has_year = text.get(..4).is_some_and(|year| year.bytes().all(|it| it.is_ascii_digit()));
    let reason = if has_year { String::new() } else { format!(": cannot parse {text:?} as \"2006\"") };
    Err(format!("parsing time {text:?} as \"{layout}\"{reason}"))
}
