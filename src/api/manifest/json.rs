//! Parses JSON strictly (RFC 8259) and keeps the position of each value.

use std::cell::Cell;

use jsonc_parser::ast;
use jsonc_parser::common::Ranged;
use jsonc_parser::{CollectOptions, CommentCollectionStrategy, ParseOptions, parse_to_ast};

use super::entries::{Entries, Findings};
use super::error::InputError;
use super::path::Path;
use super::scalar::{self, Dialect};
use super::tree::{Entry, Node, Place, Value};
use super::{MAX_DEPTH, MAX_NODES};

/// Parses one value before each of the offsets `ends`.
pub fn parse_stream(text: &str, ends: &[usize], findings: &mut Findings) -> Result<Vec<Node>, InputError> {
    let mut reader = Reader { file: findings.file, lines: Lines::new(text), start: 0 };
    reader.limits(text)?;
    let mut values = Vec::new();
    for end in ends {
        values.push(parse(&reader, &text[reader.start..*end], findings)?);
        reader.start = *end;
    }
    Ok(values)
}

fn parse(reader: &Reader, text: &str, findings: &mut Findings) -> Result<Node, InputError> {
    let options = ParseOptions {
        allow_comments: false,
        allow_loose_object_property_names: false,
        allow_trailing_commas: false,
        allow_missing_commas: false,
        allow_single_quoted_strings: false,
        allow_hexadecimal_numbers: false,
        allow_unary_plus_numbers: false,
        allow_bare_decimal_point_numbers: false,
        allow_non_finite_numbers: false,
        allow_extended_string_escapes: false,
    };
    let collect = CollectOptions { comments: CommentCollectionStrategy::Off, tokens: false };
    let parsed = parse_to_ast(text, &collect, &options).map_err(|error| {
        let mut message = error.kind().to_string();
        message[..1].make_ascii_lowercase();
        if matches!(message.as_str(), "unexpected word" | "unexpected token") {
            return reader.unexpected(text, error.range().start);
        }
        if let Some(bracket) = unclosed(text, error.range().start, &message) {
            let Place { line, column } = reader.place(error.range().start);
            let message = format!(
                "not valid JSON: the file ends before the \"{bracket}\" of line {line}, column {column} is closed"
            );
            return reader.error(text.trim_ascii_end().len(), "", message);
        }
        reader.error(error.range().start, "", format!("not valid JSON: {message}"))
    })?;
    match parsed.value {
        None => Err(InputError::new(reader.file, None, "", "the file is empty".to_owned()).expecting("a JSON object")),
        Some(value) => reader.node(value, &Path::default(), findings),
    }
}

/// The bracket at `offset`, if the parser's message means that this bracket is never closed.
fn unclosed(text: &str, offset: usize, message: &str) -> Option<char> {
    let bracket = text.get(offset..)?.chars().next().filter(|first| matches!(first, '{' | '['))?;
    matches!(message, "unterminated object" | "unterminated array").then_some(bracket)
}

struct Reader<'a> {
    file: &'a str,
    lines: Lines<'a>,
    /// The offset of the current value, from which the other offsets count.
    start: usize,
}

impl Reader<'_> {
    fn place(&self, offset: usize) -> Place {
        self.lines.place(self.start + offset)
    }

    fn error(&self, offset: usize, path: &str, message: String) -> InputError {
        InputError::new(self.file, Some(self.place(offset)), path, message)
    }

    /// The error for a word or character that is not the beginning of a JSON value.
    fn unexpected(&self, text: &str, offset: usize) -> InputError {
        let rest = &text[offset..];
        let word: String = rest
            .chars()
            .take_while(|letter| letter.is_alphanumeric() || matches!(letter, '_' | '-'))
            .take(40)
            .collect();
        let shown = if word.is_empty() { rest.chars().take(1).collect() } else { word };
        let error =
            self.error(offset, "", format!("not valid JSON: unexpected {}", serde_json::Value::from(shown.as_str())));
        let nearest = super::nearest(&shown, ["true", "false", "null"]).filter(|_| shown.len() > 2);
        match (nearest, shown.as_str()) {
            (Some(name), _) => InputError { suggestion: Some(name.into()), ..error },
            (None, "None" | "nil" | "undefined") => InputError { suggestion: Some("null".into()), ..error },
            _ => error.expecting("a string in double quotes, a number, true, false, null, { or ["),
        }
    }

    /// Checks the limits for depth and number of values before the text is parsed, so that no input
    /// can use too much memory.
    fn limits(&self, text: &str) -> Result<(), InputError> {
        let (mut depth, mut nodes, mut in_string, mut escaped) = (0usize, 1usize, false, false);
        for (offset, byte) in text.bytes().enumerate() {
            if in_string {
                match byte {
                    32.. if escaped => escaped = false,
                    b'\\' => escaped = true,
                    b'"' => in_string = false,
                    // RFC 8259, section 7, forbids control characters in strings, but the parser
                    // library accepts them.
                    b'\n' => {
                        return Err(self
                            .error(offset, "", "not valid JSON: the line ends inside a string".to_owned())
                            .expecting("\""));
                    }
                    0..=0x1f => {
                        return Err(self.error(
                            offset,
                            "",
                            "not valid JSON: a control character in a string".to_owned(),
                        ));
                    }
                    _ => {}
                }
                continue;
            }
            match byte {
                b'"' => in_string = true,
                b'{' | b'[' => {
                    depth += 1;
                    nodes += 1;
                    if depth > MAX_DEPTH {
                        return Err(self.error(
                            offset,
                            "",
                            format!("values are nested deeper than the limit of {MAX_DEPTH}"),
                        ));
                    }
                }
                b'}' | b']' => depth = depth.saturating_sub(1),
                b',' => nodes += 1,
                _ => {}
            }
            if nodes > MAX_NODES {
                return Err(self.error(offset, "", format!("the file has more values than the limit of {MAX_NODES}")));
            }
        }
        Ok(())
    }

    fn node(&self, value: ast::Value<'_>, path: &Path, findings: &mut Findings) -> Result<Node, InputError> {
        let offset = value.range().start;
        let place = Some(self.place(offset));
        let value = match value {
            ast::Value::NullKeyword(_) => Value::Null,
            ast::Value::BooleanLit(literal) => Value::Bool(literal.value),
            ast::Value::NumberLit(literal) => match literal.value.parse() {
                Ok(number) if findings.dialect == Dialect::Kubectl => Value::Number(scalar::whole(number)),
                Ok(number) => Value::Number(number),
                Err(_) => {
                    return Err(self.error(
                        offset,
                        path.as_str(),
                        format!("{} is not a number that JSON can hold", literal.value),
                    ));
                }
            },
            ast::Value::StringLit(literal) => Value::String(literal.value.into_owned()),
            ast::Value::Array(array) => Value::List(
                array
                    .elements
                    .into_iter()
                    .enumerate()
                    .map(|(index, element)| self.node(element, &path.index(index), findings))
                    .collect::<Result<_, _>>()?,
            ),
            ast::Value::Object(object) => {
                let mut entries = Entries::default();
                for property in object.properties {
                    let key_offset = property.name.range().start;
                    let key = property.name.into_string();
                    if let Some(message) = super::too_long(&key) {
                        return Err(self.error(key_offset, path.as_str(), message));
                    }
                    let key_place = Some(self.place(key_offset));
                    let node = self.node(property.value, &path.key(&key), findings)?;
                    entries.add(Entry { key, key_place, node }, path, findings);
                }
                Value::Map(entries.finish())
            }
        };
        Ok(Node { value, place })
    }
}

/// Converts byte offsets to lines and columns.
pub struct Lines<'a> {
    text: &'a str,
    starts: Vec<usize>,
    /// Number of characters before each block of [`BLOCK`] bytes. With it, finding a column doesn't
    /// take a scan of the whole line, which may contain a million values.
    blocks: Vec<usize>,
    /// The line of the last place. A reader mostly asks for the same line next, or the one after.
    last_line: Cell<usize>,
}

/// The size of a block in bytes.
const BLOCK: usize = 64;

impl<'a> Lines<'a> {
    pub fn new(text: &'a str) -> Lines<'a> {
        let starts = std::iter::once(0)
            .chain(text.bytes().enumerate().filter(|(_, byte)| *byte == b'\n').map(|(at, _)| at + 1))
            .collect();
        let mut before = 0;
        let count = |block: &[u8]| {
            let this = before;
            before += characters(block);
            this
        };
        let blocks = text.as_bytes().chunks(BLOCK).map(count).collect();
        Lines { text, starts, blocks, last_line: Cell::new(1) }
    }

    pub fn place(&self, offset: usize) -> Place {
        let offset = offset.min(self.text.len());
        let line = self.line_of(offset);
        let start = self.starts[line - 1];
        let before = if offset - start < BLOCK {
            characters(&self.text.as_bytes()[start..offset])
        } else {
            self.characters_before(offset) - self.characters_before(start)
        };
        Place { line: line as u32, column: before as u32 + 1 }
    }

    fn line_of(&self, offset: usize) -> usize {
        let has_begun = |line: usize| self.starts.get(line - 1).is_some_and(|start| *start <= offset);
        let last = self.last_line.get();
        let near = (last..last + 4).find(|line| has_begun(*line) && !has_begun(line + 1));
        let line = near.unwrap_or_else(|| self.starts.partition_point(|start| *start <= offset));
        self.last_line.set(line);
        line
    }

    fn characters_before(&self, offset: usize) -> usize {
        let Some(before) = self.blocks.get(offset / BLOCK) else { return self.text.chars().count() };
        before + characters(&self.text.as_bytes()[offset / BLOCK * BLOCK..offset])
    }
}

/// The number of characters that begin in these bytes of UTF-8.
fn characters(bytes: &[u8]) -> usize {
    bytes.iter().filter(|byte| **byte & 0xc0 != 0x80).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_count_characters_on_lines_of_any_length() {
        let text = format!("{}x\n\u{e9}y", "\u{1f980}\u{e9}".repeat(3_000));
        let lines = Lines::new(&text);
        for (offset, letter) in
            [(text.find('x').unwrap(), (1, 6_001)), (text.find('y').unwrap(), (2, 2)), (6, (1, 3)), (0, (1, 1))]
        {
            assert_eq!(lines.place(offset), Place { line: letter.0, column: letter.1 });
        }
        assert_eq!(lines.place(text.len()), Place { line: 2, column: 3 });
        assert_eq!(Lines::new("").place(0), Place { line: 1, column: 1 });
    }

    #[test]
    fn a_line_does_not_depend_on_the_one_that_was_found_before() {
        let text = "a\n\n\nbc\nd\n\n\n\n\ne\n";
        let lines = Lines::new(text);
        for before in 0..=text.len() {
            for offset in 0..=text.len() {
                lines.line_of(before);
                assert_eq!(lines.line_of(offset), text[..offset].matches('\n').count() + 1, "{before}, {offset}");
            }
        }
    }
}
