//! The values of YAML's scalars. Programs disagree about those without quotes: `no` is a text in a
//! scenario and a boolean for kubectl, and `0644` is 644 or 420.

use std::borrow::Cow;

use clustersim_objects::print::look::from_base64;
use saphyr_parser::Tag;
use serde_json::Number;

use super::short;
use super::tree::{Node, Value};

/// The program whose reading of YAML counts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Dialect {
    /// The core schema of YAML 1.2.2 (section 10.3.2).
    Scenario,
    /// go-yaml 2, and then a conversion to JSON.
    Kubectl,
    /// go-yaml 3 and later, which have the numbers of YAML 1.1, but not its booleans.
    Compose,
}

impl Dialect {
    /// The value of a scalar without quotes or tag. `None` if JSON has no such number.
    pub fn plain(self, text: &str) -> Option<Value> {
        self.typed(text).unwrap_or_else(|| Some(Value::String(text.to_owned())))
    }

    /// Like [`Dialect::plain`], but `None` for a text.
    fn typed(self, text: &str) -> Option<Option<Value>> {
        let value = match (self, text) {
            (_, "" | "~" | "null" | "Null" | "NULL") => Value::Null,
            (_, "true" | "True" | "TRUE") => Value::Bool(true),
            (_, "false" | "False" | "FALSE") => Value::Bool(false),
            (Dialect::Kubectl, "y" | "Y" | "yes" | "Yes" | "YES" | "on" | "On" | "ON") => Value::Bool(true),
            (Dialect::Kubectl, "n" | "N" | "no" | "No" | "NO" | "off" | "Off" | "OFF") => Value::Bool(false),
            _ if !text.starts_with(|first: char| first.is_ascii_digit() || matches!(first, '+' | '-' | '.')) => {
                return None;
            }
            (Dialect::Kubectl, _) if is_not_finite(text) => return Some(None),
            (Dialect::Kubectl, _) => Value::Number(whole(go_number(text)?)),
            (Dialect::Compose, _) => Value::Number(go_number(text)?),
            (Dialect::Scenario, _) => Value::Number(core_number(text)?),
        };
        Some(Some(value))
    }

    /// The value of a scalar with a tag, or what is wrong with it.
    pub fn tagged(self, text: &str, tag: &Tag) -> Result<Value, String> {
        let name = if tag.is_yaml_core_schema() { tag.suffix.as_str() } else { "" };
        let is_bare = tag.handle.is_empty() && tag.suffix == "!";
        let as_text = || Value::String(text.to_owned());
        match (self, name, self.plain(text)) {
            (Dialect::Kubectl, "int", Some(Value::Number(number))) if !number.is_f64() => Ok(Value::Number(number)),
            (Dialect::Kubectl, "float", Some(value @ Value::Number(_)))
            | (Dialect::Kubectl, "bool", Some(value @ Value::Bool(_)))
            | (Dialect::Kubectl, "null", Some(value @ Value::Null)) => Ok(value),
            (Dialect::Kubectl, "binary", _) if is_base64(text) => {
                Ok(Value::String(String::from_utf8_lossy(&from_base64(text)).into_owned()))
            }
            (Dialect::Kubectl, "int" | "float" | "bool" | "null" | "binary", _) => {
                Err(format!("\"{}\" does not fit its tag !!{name}", short(text)))
            }
            (_, "int" | "float" | "bool" | "null", Some(value)) => Ok(value),
            (Dialect::Kubectl, ..) | (_, "str", _) => Ok(as_text()),
            _ if is_bare => Ok(as_text()),
            _ => Err(format!("the tag {tag} is not known")),
        }
    }
}

/// The value that kubectl reads from a scalar without quotes. `None` if JSON has no such number.
pub fn plain_json(text: &str) -> Option<serde_json::Value> {
    match Dialect::Kubectl.typed(text) {
        None => Some(text.into()),
        Some(value) => Some(Node { value: value?, place: None }.to_json()),
    }
}

/// The key that kubectl reads from a scalar without quotes: `on` becomes `true`. `None` if it is
/// no ordinary key.
pub fn plain_key(text: &str) -> Option<Cow<'_, str>> {
    match Dialect::Kubectl.typed(text) {
        None => (text != "<<").then_some(text.into()),
        Some(value) => key(value?).map(Cow::Owned),
    }
}

/// A value as the key of a map. `None` if it can't be one.
pub fn key(value: Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text),
        Value::Number(number) => Some(number.to_string()),
        Value::Bool(value) => Some(value.to_string()),
        Value::Null | Value::List(_) | Value::Map(_) => None,
    }
}

/// A number without a fraction as an integer. Go writes it so, and Helm's `1.00068e+09` is
/// therefore a valid user id.
pub fn whole(number: Number) -> Number {
    match number.as_f64().filter(|_| number.is_f64()) {
        Some(value) if value.fract() == 0.0 && value.abs() < i64::MAX as f64 => (value as i64).into(),
        _ => number,
    }
}

/// Whether Go decodes a text as base64. It skips line breaks and requires padding.
pub fn is_base64(text: &str) -> bool {
    let signs: Vec<u8> = text.bytes().filter(|byte| !matches!(byte, b'\r' | b'\n')).collect();
    let digits = signs.strip_suffix(b"==").or(signs.strip_suffix(b"=")).unwrap_or(&signs);
    signs.len().is_multiple_of(4) && digits.iter().all(|it| it.is_ascii_alphanumeric() || matches!(it, b'+' | b'/'))
}

fn is_not_finite(text: &str) -> bool {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    matches!(text, ".nan" | ".NaN" | ".NAN") || matches!(unsigned, ".inf" | ".Inf" | ".INF")
}

fn unsigned(digits: &str, radix: u32) -> Option<u64> {
    u64::from_str_radix(digits, radix).ok().filter(|_| !digits.starts_with('+'))
}

fn fraction(text: &str) -> Option<Number> {
    let is_of_number = |byte: u8| byte.is_ascii_digit() || matches!(byte, b'+' | b'-' | b'.' | b'e' | b'E');
    text.bytes().all(is_of_number).then(|| Number::from_f64(text.parse().ok()?))?
}

fn core_number(text: &str) -> Option<Number> {
    let in_radix = |prefix: &str, radix: u32| unsigned(text.strip_prefix(prefix)?, radix).map(Number::from);
    let bare = text.strip_prefix('+').unwrap_or(text);
    in_radix("0o", 8)
        .or_else(|| in_radix("0x", 16))
        .or_else(|| bare.parse::<i64>().ok().map(Number::from))
        .or_else(|| bare.parse::<u64>().ok().map(Number::from))
        .or_else(|| fraction(bare))
}

/// An integer in the syntax of Go, or else a decimal fraction. Underscores are skipped.
fn go_number(text: &str) -> Option<Number> {
    if text.starts_with('.') {
        // Here Go's own rule holds: an underscore stands between two digits.
        let is_digit = |sign: Option<char>| sign.is_some_and(|it| it.is_ascii_digit());
        let separates = |(at, _)| is_digit(text[..at].chars().last()) && is_digit(text[at + 1..].chars().next());
        return text.match_indices('_').all(separates).then(|| fraction(&text.replace('_', "")))?;
    }
    let text: Cow<str> = if text.contains('_') { text.replace('_', "").into() } else { text.into() };
    // go-yaml also takes a sign after "0b".
    if let Some(number) = text.strip_prefix("0b").and_then(|digits| i64::from_str_radix(digits, 2).ok()) {
        return Some(number.into());
    }
    let digits = text.strip_prefix(['+', '-']).unwrap_or(&text);
    let size = match digits.as_bytes() {
        [b'0', b'x' | b'X', ..] => unsigned(&digits[2..], 16),
        [b'0', b'o' | b'O', ..] => unsigned(&digits[2..], 8),
        [b'0', b'b' | b'B', ..] => unsigned(&digits[2..], 2),
        [b'0', ..] => unsigned(digits, 8),
        _ => unsigned(digits, 10),
    };
    let integer = size.and_then(|size| match text.as_bytes()[0] {
        b'-' => 0i64.checked_sub_unsigned(size).map(Number::from),
        b'+' => i64::try_from(size).ok().map(Number::from),
        _ => Some(size.into()),
    });
    integer.or_else(|| fraction(&text))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_dialect_has_its_own_booleans_and_numbers() {
        for (text, expected) in [
            ("no", json!(["no", false, "no"])),
            ("0644", json!([644, 420, 420])),
            ("089", json!([89, 89, 89.0])),
            ("1_000", json!(["1_000", 1000, 1000])),
            ("-0b11", json!(["-0b11", -3, -3])),
            ("1.0e+3", json!([1000.0, 1000, 1000.0])),
            ("22:22", json!(["22:22", "22:22", "22:22"])),
        ] {
            let read = |dialect: Dialect| Node { value: dialect.plain(text).unwrap(), place: None }.to_json();
            assert_eq!(json!([Dialect::Scenario, Dialect::Kubectl, Dialect::Compose].map(read)), expected, "{text}");
        }
    }
}
