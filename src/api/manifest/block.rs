//! Reads YAML as kubectl prints it, line by line. That is several times faster than the general
//! parser, which gets only the entries with a long or escaped value.

use serde_json::{Map, Value};

use super::MAX_DEPTH;
use super::scalar::{plain_json, plain_key};
use super::yaml::parse_events;

/// Parses one document of manifests without positions. `None` if it has an error, an alias, a merge
/// key or a tag: [`super::parse_manifests`] deals with those.
pub fn parse_quickly(text: &str) -> Option<Value> {
    let mut lines = Lines { rest: text, indent: 0 };
    lines.skip(0);
    let is_simple = !text.contains('\r') && !text.contains('\t');
    let value = if is_simple { lines.collection(0) } else { None };
    value.filter(|_| lines.rest.is_empty()).or_else(|| parse_events(text))
}

/// Each method returns `None` for text that it doesn't know, which need not be an error.
struct Lines<'a> {
    /// The text from the next token on.
    rest: &'a str,
    /// The column of that token.
    indent: usize,
}

impl<'a> Lines<'a> {
    /// Skips a line of this length, then empty lines and the indentation.
    fn skip(&mut self, mut length: usize) {
        self.indent = 0;
        while let Some(byte @ (b' ' | b'\n')) = self.rest.as_bytes().get(length) {
            self.indent = if *byte == b' ' { self.indent + 1 } else { 0 };
            length += 1;
        }
        self.rest = &self.rest[length..];
    }

    fn line(&self) -> &'a str {
        self.rest.split_once('\n').map_or(self.rest, |(line, _)| line)
    }

    fn has_item_at(&self, indent: usize) -> bool {
        self.indent == indent && self.rest.starts_with("- ")
    }

    fn collection(&mut self, depth: usize) -> Option<Value> {
        let indent = self.indent;
        if depth >= MAX_DEPTH / 2 || self.rest.is_empty() {
            return None;
        }
        if self.has_item_at(indent) {
            let mut items = Vec::new();
            while self.has_item_at(indent) {
                let text = &self.line()[2..];
                items.push(if entry(text).is_some() {
                    (self.rest, self.indent) = (&self.rest[2..], indent + 2);
                    self.collection(depth + 1)?
                } else {
                    self.value(text.len() + 2, text, |list| list.get_mut(0))?
                });
            }
            return Some(items.into());
        }
        let mut fields = Map::new();
        while self.indent == indent && !self.rest.is_empty() {
            let line = self.line();
            let (key, text) = entry(line)?;
            let key = plain_key(key)?;
            let value = if text.is_empty() {
                self.skip(line.len());
                if self.indent > indent || self.has_item_at(indent) { self.collection(depth + 1)? } else { Value::Null }
            } else {
                self.value(line.len(), text, |map| map.get_mut(&*key))?
            };
            fields.insert(key.into_owned(), value);
        }
        Some(fields.into())
    }

    /// The value that begins with `text`, at the end of the current line of this length. `within`
    /// finds it in the general parser's result for the entry.
    fn value(&mut self, length: usize, text: &str, within: impl Fn(&mut Value) -> Option<&mut Value>) -> Option<Value> {
        let (start, indent) = (self.rest, self.indent);
        self.skip(length);
        if self.indent <= indent
            && let Some(value) = scalar(text)
        {
            return Some(value);
        }
        while self.indent > indent {
            self.skip(self.line().len());
        }
        let whole = " ".repeat(indent) + &start[..start.len() - self.rest.len() - self.indent];
        within(&mut parse_events(&whole)?).map(Value::take)
    }
}

/// The key and the rest of a line `key: value` or `key:`.
fn entry(line: &str) -> Option<(&str, &str)> {
    let is_of_key = |byte: &u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'/' | b'-' | b'_');
    let (key, rest) = line.split_at(line.bytes().take_while(is_of_key).count());
    let text = if rest == ":" { "" } else { rest.strip_prefix(": ")? };
    (!key.is_empty()).then_some((key, text))
}

fn scalar(text: &str) -> Option<Value> {
    match text.as_bytes() {
        b"{}" => Some(Map::new().into()),
        [first @ (b'"' | b'\''), inner @ .., last] if first == last => {
            inner.iter().all(|byte| byte != first && *byte != b'\\').then(|| text[1..text.len() - 1].into())
        }
        [b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'/', ..] | [b'-', b'-', ..] => {
            let has_syntax = text.as_bytes().windows(2).any(|two| matches!(two, b": " | b" #"));
            (!has_syntax && !text.ends_with([':', ' '])).then(|| plain_json(text))?
        }
        _ => None,
    }
}
