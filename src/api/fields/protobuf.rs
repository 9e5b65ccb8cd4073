//! Reads request bodies of the type `application/vnd.kubernetes.protobuf`.

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use clustersim_base::time::rfc3339;
use serde_json::{Map, Value};

use crate::table::{Shape, Type};

const MAGIC: &[u8] = b"k8s\0";

/// The deepest nesting of lists, maps and structs. Only a CRD's schema can nest without end.
const MAX_DEPTH: usize = 64;

/// A struct of four bytes in a body can take hundreds of bytes as a JSON value.
const MAX_STRUCTS: usize = 200_000;

/// Why a body cannot be read. The answer is always 400.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Malformed(String);

impl fmt::Display for Malformed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

fn malformed<T>(message: impl Into<String>) -> Result<T, Malformed> {
    Err(Malformed(message.into()))
}

/// The document that a Go client would have sent as JSON, with `apiVersion` and `kind`.
pub fn decode(body: &[u8]) -> Result<Value, Malformed> {
    decode_as(body, "", "")
}

/// Like [`decode`], with the API version and the kind for an envelope that names none.
pub fn decode_as(body: &[u8], api_version: &str, kind: &str) -> Result<Value, Malformed> {
    let Some(envelope) = body.strip_prefix(MAGIC) else {
        return malformed("provided data does not appear to be a protobuf message, expected prefix [107 56 115 0]");
    };
    let envelope = Message::parse(envelope)?;
    let names = envelope.message(1)?;
    let name = |number, default: &str| {
        Ok(Some(text(names.bytes(number)?)).filter(|it| !it.is_empty()).unwrap_or_else(|| default.to_owned()))
    };
    let (api_version, kind) = (name(1, api_version)?, name(2, kind)?);
    let Some(of) = Type::of_kind(&api_version, &kind) else {
        return malformed(format!("no kind {kind:?} is registered for version {api_version:?}"));
    };
    let mut document = Reader { depth: 0, structs: 0 }.fields(of, &Message::parse(envelope.bytes(2)?)?)?;
    document["apiVersion"] = api_version.into();
    document["kind"] = kind.into();
    Ok(document)
}

#[derive(Clone, Copy)]
enum Wire<'a> {
    Varint(u64),
    Fixed64(u64),
    Bytes(&'a [u8]),
    Fixed32,
}

impl<'a> Wire<'a> {
    fn bytes(self) -> Result<&'a [u8], Malformed> {
        if let Wire::Bytes(bytes) = self { Ok(bytes) } else { self.wrong() }
    }

    fn varint(self) -> Result<u64, Malformed> {
        if let Wire::Varint(number) = self { Ok(number) } else { self.wrong() }
    }

    fn wrong<T>(self) -> Result<T, Malformed> {
        let number = match self {
            Wire::Varint(_) => 0,
            Wire::Fixed64(_) => 1,
            Wire::Bytes(_) => 2,
            Wire::Fixed32 => 5,
        };
        malformed(format!("proto: wrong wireType = {number}"))
    }
}

/// The fields of a message with their numbers, in the order of the body.
#[derive(Default)]
struct Message<'a>(Vec<(u64, Wire<'a>)>);

impl<'a> Message<'a> {
    fn parse(bytes: &'a [u8]) -> Result<Message<'a>, Malformed> {
        Message::merged(&[Wire::Bytes(bytes)])
    }

    /// The parts of a message that occurs several times add up.
    fn merged(parts: &[Wire<'a>]) -> Result<Message<'a>, Malformed> {
        let mut fields = Vec::new();
        for part in parts {
            let rest = &mut part.bytes()?;
            while !rest.is_empty() {
                let tag = varint(rest)?;
                let wire = match tag & 7 {
                    _ if tag >> 3 == 0 => return malformed("proto: illegal tag 0"),
                    0 => Wire::Varint(varint(rest)?),
                    1 => Wire::Fixed64(take(rest, 8)?.iter().rev().fold(0, |all, byte| all << 8 | u64::from(*byte))),
                    2 => Wire::Bytes(varint(rest).and_then(|length| take(rest, length))?),
                    5 => take(rest, 4).map(|_| Wire::Fixed32)?,
                    other => return malformed(format!("proto: illegal wireType {other}")),
                };
                fields.push((tag >> 3, wire));
            }
        }
        Ok(Message(fields))
    }

    fn all(&self, number: u64) -> Vec<Wire<'a>> {
        self.0.iter().filter(|field| field.0 == number).map(|field| field.1).collect()
    }

    fn message(&self, number: u64) -> Result<Message<'a>, Malformed> {
        Message::merged(&self.all(number))
    }

    fn bytes(&self, number: u64) -> Result<&'a [u8], Malformed> {
        self.all(number).last().map_or(Ok(&[]), |wire| wire.bytes())
    }

    fn varint(&self, number: u64) -> Result<u64, Malformed> {
        self.all(number).last().map_or(Ok(0), |wire| wire.varint())
    }

    /// All occurrences of a field. `1.3` is the field 3 of the embedded struct 1.
    fn at(&self, numbers: &str) -> Result<Vec<Wire<'a>>, Malformed> {
        let number = |text: &str| text.parse().expect("the table has protobuf numbers");
        match numbers.split_once('.') {
            Some((outer, inner)) => self.message(number(outer))?.at(inner),
            None => Ok(self.all(number(numbers))),
        }
    }
}

fn take<'a>(rest: &mut &'a [u8], length: u64) -> Result<&'a [u8], Malformed> {
    let parts = usize::try_from(length).ok().and_then(|length| rest.split_at_checked(length));
    let Some((taken, after)) = parts else { return malformed("unexpected EOF") };
    *rest = after;
    Ok(taken)
}

fn varint(rest: &mut &[u8]) -> Result<u64, Malformed> {
    let mut number = 0;
    for shift in (0..64).step_by(7) {
        let byte = take(rest, 1)?[0];
        number |= u64::from(byte & 127) << shift;
        if byte < 128 {
            return Ok(number);
        }
    }
    malformed("proto: integer overflow")
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

struct Reader {
    depth: usize,
    structs: usize,
}

impl Reader {
    /// Go sends a zero for each field that is not a pointer. Its JSON omits most of them.
    fn fields(&mut self, of: &Type, message: &Message<'_>) -> Result<Value, Malformed> {
        self.structs += 1;
        if self.structs > MAX_STRUCTS {
            return malformed(format!("the body has more than {MAX_STRUCTS} messages"));
        }
        let mut entries = Map::new();
        for (column, field) in of.columns().iter().zip(of.fields()) {
            let Some(numbers) = column.marks.value("n") else { continue };
            let wires = message.at(numbers)?;
            if wires.is_empty() {
                continue;
            }
            let value = self.value(column.shape, &wires)?;
            let is_zero =
                matches!(column.shape, Shape::Leaf("bool" | "byte" | "double" | "int32" | "int64" | "string"))
                    && (value == false || value == 0 || value == "");
            let is_omitted = value.is_null() || is_zero && !field.go.is_pointer && !field.go.is_kept;
            if !is_omitted {
                entries.insert(column.name.to_owned(), value);
            }
        }
        Ok(Value::Object(entries))
    }

    /// `wires` has all occurrences of the field. Of several scalars the last one counts.
    fn value(&mut self, shape: Shape, wires: &[Wire<'_>]) -> Result<Value, Malformed> {
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return malformed(format!("the body is nested more than {MAX_DEPTH} levels deep"));
        }
        let value = match shape {
            Shape::Struct(id) => self.fields(id.get(), &Message::merged(wires)?)?,
            Shape::List(inner) => self.list(inner.shape(), wires)?,
            Shape::Map(inner) => self.map(inner.shape(), wires)?,
            Shape::Leaf(name) => self.leaf(name, wires)?,
        };
        self.depth -= 1;
        Ok(value)
    }

    fn list(&mut self, inner: Shape, wires: &[Wire<'_>]) -> Result<Value, Malformed> {
        let mut items = Vec::new();
        for wire in wires {
            if let (Shape::Leaf("int32" | "int64"), Wire::Bytes(mut packed)) = (inner, *wire) {
                while !packed.is_empty() {
                    items.push(self.value(inner, &[Wire::Varint(varint(&mut packed)?)])?);
                }
            } else {
                items.push(self.value(inner, &[*wire])?);
            }
        }
        Ok(Value::Array(items))
    }

    fn map(&mut self, inner: Shape, wires: &[Wire<'_>]) -> Result<Value, Malformed> {
        let mut entries = Map::new();
        for wire in wires {
            let entry = Message::parse(wire.bytes()?)?;
            // A list as the value of a map is wrapped in a message.
            let value = if let Shape::List(_) = inner { entry.message(2)?.all(1) } else { entry.all(2) };
            entries.insert(text(entry.bytes(1)?), self.value(inner, &value)?);
        }
        Ok(Value::Object(entries))
    }

    fn leaf(&mut self, name: &str, wires: &[Wire<'_>]) -> Result<Value, Malformed> {
        let last = wires.last().copied().unwrap_or(Wire::Bytes(&[]));
        Ok(match name {
            "bool" => (last.varint()? != 0).into(),
            "int32" => (last.varint()? as i32).into(),
            "int64" => (last.varint()? as i64).into(),
            "double" => match last {
                Wire::Fixed64(bits) => number(f64::from_bits(bits)),
                other => return other.wrong(),
            },
            "string" => text(last.bytes()?).into(),
            "byte" => STANDARD.encode(last.bytes()?).into(),
            _ => self.special(name, &Message::merged(wires)?)?,
        })
    }

    /// A message that JSON does not show as a struct.
    fn special(&mut self, name: &str, message: &Message<'_>) -> Result<Value, Malformed> {
        Ok(match name {
            "Time" | "MicroTime" if message.0.is_empty() => Value::Null,
            "Time" => time(message.varint(1)? as i64, None)?,
            "MicroTime" => time(message.varint(1)? as i64, Some(message.varint(2)? as i32 / 1000))?,
            "Quantity" if message.0.is_empty() => "0".into(),
            "Quantity" => text(message.bytes(1)?).into(),
            "IntOrString" if message.varint(1)? == 0 => (message.varint(2)? as i32).into(),
            "IntOrString" => text(message.bytes(3)?).into(),
            "JSONSchemaPropsOrArray" if !message.all(2).is_empty() => {
                message.all(2).iter().map(|wire| self.schema(&[*wire])).collect::<Result<_, _>>()?
            }
            "JSONSchemaPropsOrStringArray" if !message.all(2).is_empty() => {
                self.list(Shape::Leaf("string"), &message.all(2))?
            }
            "JSONSchemaPropsOrArray" | "JSONSchemaPropsOrStringArray" => self.schema(&message.all(1))?,
            "JSONSchemaPropsOrBool" if message.all(2).is_empty() => (message.varint(1)? != 0).into(),
            "JSONSchemaPropsOrBool" => self.schema(&message.all(2))?,
            // FieldsV1, RawExtension and JSON hold JSON text.
            _ => match message.bytes(1)? {
                [] => Value::Null,
                json => serde_json::from_slice(json).or_else(|error| malformed(format!("invalid {name}: {error}")))?,
            },
        })
    }

    fn schema(&mut self, wires: &[Wire<'_>]) -> Result<Value, Malformed> {
        if wires.is_empty() {
            return Ok(Value::Null);
        }
        let of = Type::find("apiextensions/v1", "JSONSchemaProps").expect("the table has JSONSchemaProps");
        self.fields(of, &Message::merged(wires)?)
    }
}

/// Go writes a whole number without decimals.
fn number(value: f64) -> Value {
    if value.fract() == 0.0 && value.abs() < 1e15 { (value as i64).into() } else { value.into() }
}

fn time(seconds: i64, micros: Option<i32>) -> Result<Value, Malformed> {
    // The years 1 to 9999.
    if !(-62_135_596_800..=253_402_300_799).contains(&seconds) || !(0..1_000_000).contains(&micros.unwrap_or(0)) {
        return malformed("a time is out of range");
    }
    let nanos = i128::from(seconds) * 1_000_000_000 + i128::from(micros.unwrap_or(0)) * 1000;
    Ok(rfc3339(nanos, if micros.is_some() { 6 } else { 0 }).into())
}
