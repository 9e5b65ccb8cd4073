//! Finds valid YAML 1.2 that kubectl refuses. Its scanner is a port of libyaml, for YAML 1.1.

use saphyr_parser::{Event, Parser, ScalarStyle, Span};

use super::error::InputError;
use super::tree::Place;

/// The first such place in a text without other errors.
pub fn check(file: &str, text: &str) -> Result<(), InputError> {
    let lines: Vec<&str> = text.lines().collect();
    let found = in_lines(&lines).or_else(|| {
        // Few files have one of these, so most are parsed only once.
        let is_suspect = text.contains(['\t', '?', '&']) || text.contains("\\/");
        is_suspect.then(|| in_tokens(text, &lines))?
    });
    let Some(Refused { line, column, what, expected }) = found else { return Ok(()) };
    let place = Place { line: line as u32, column: column as u32 + 1 };
    Err(InputError::new(file, Some(place), "", format!("kubectl refuses {what}")).expecting(expected))
}

struct Refused {
    /// From 1.
    line: usize,
    /// From 0.
    column: usize,
    what: &'static str,
    expected: &'static str,
}

fn in_lines(lines: &[&str]) -> Option<Refused> {
    lines.iter().zip(1..).find_map(|(text, line)| {
        if text.starts_with("%YAML") || text.starts_with("%TAG") {
            return Some(Refused { line, column: 0, what: "directives", expected: "a file without this line" });
        }
        let column = text.chars().position(|sign| sign.is_control() && !matches!(sign, '\t' | '\r' | '\u{85}'))?;
        Some(Refused { line, column, what: "control characters", expected: "an escape in double quotes" })
    })
}

fn in_tokens(text: &str, lines: &[&str]) -> Option<Refused> {
    let signs: Vec<char> = text.chars().collect();
    let source = |from: usize, to: usize| signs.get(from..to.min(signs.len())).unwrap_or_default();
    // For each open list or map, whether it has brackets.
    let mut open: Vec<bool> = Vec::new();
    // The last line that is checked for tabs, or that is inside a value.
    let mut checked = 0;
    for (event, Span { start, end, .. }) in Parser::new_from_str(text).map_while(Result::ok) {
        let is_in_brackets = open.last() == Some(&true);
        let mut between = (checked + 1..=start.line().min(lines.len())).filter(|_| !is_in_brackets);
        if let Some(refused) = between.find_map(|line| misplaced_tab(lines[line - 1], line)) {
            return Some(refused);
        }
        checked = checked.max(start.line());
        let written = source(start.index(), end.index());
        let refused = |what, expected| Some(Refused { line: start.line(), column: start.col(), what, expected });
        match event {
            Event::SequenceStart(..) | Event::MappingStart(..) => {
                open.push(is_in_brackets || matches!(written.first(), Some('[' | '{')));
            }
            Event::SequenceEnd | Event::MappingEnd => drop(open.pop()),
            Event::Alias(_) if written.iter().skip(1).any(|it| !it.is_ascii_alphanumeric() && !"-_".contains(*it)) => {
                return refused("this name of an anchor", "only letters, digits, \"-\" and \"_\"");
            }
            Event::Scalar(value, ScalarStyle::Plain, ..) if is_in_brackets && value.contains('?') => {
                return refused("\"?\" between brackets", "quotes around this text");
            }
            Event::Scalar(_, ScalarStyle::DoubleQuoted, ..) if escapes_slash(written) => {
                return refused("the escape \"\\/\" in YAML", "\"/\"");
            }
            Event::Scalar(value, ScalarStyle::Literal | ScalarStyle::Folded, ..)
                if value.starts_with('\t') && !has_indentation_indicator(written) =>
            {
                return refused("a tab at the beginning of a block of text", "spaces, or an indentation as in \"|2\"");
            }
            Event::Scalar(..) => checked = checked.max(end.line().saturating_sub(1)),
            _ => {}
        }
    }
    None
}

/// A tab at the beginning of a line, or after the dash of an item.
fn misplaced_tab(text: &str, line: usize) -> Option<Refused> {
    let is_after_dash = text.trim_start_matches(' ').starts_with("-\t");
    let column = text.find('\t').filter(|column| *column == 0 || is_after_dash)?;
    Some(Refused { line, column, what: "a tab here", expected: "spaces" })
}

fn escapes_slash(written: &[char]) -> bool {
    let mut signs = written.iter().skip(1);
    while let Some(sign) = signs.next().filter(|sign| **sign != '"') {
        if *sign == '\\' && signs.next() == Some(&'/') {
            return true;
        }
    }
    false
}

/// Whether the header of a block of text, such as `|-2`, has a digit.
fn has_indentation_indicator(written: &[char]) -> bool {
    written.iter().skip(1).find(|sign| !matches!(sign, '+' | '-')).is_some_and(char::is_ascii_digit)
}
