//! Repairs what YAML 1.2 forbids, but the parsers of kubectl and Docker Compose accept.
//! The usual case is a list in brackets whose `]` stands in the column of its key.

use saphyr_parser::Parser;

use super::{Errors, InputError};

/// The text is parsed again after each repair. This limits the sum of the parsed bytes.
const MAX_WORK: usize = 1 << 23;

/// Parses a text, if necessary after repairs. Line numbers stay the same, but the columns of
/// a repaired line grow.
pub fn parse<T>(
    text: &str,
    errors: &mut Errors,
    strictly: impl Fn(&str, &mut Errors) -> Result<T, InputError>,
) -> Result<T, InputError> {
    let before = errors.clone();
    let error = match strictly(text, errors) {
        Err(error) if text.len() <= MAX_WORK / 8 => error,
        result => return result,
    };
    let text = repaired(text).ok_or(error)?;
    *errors = before;
    strictly(&text, errors)
}

/// The text with a repair at each place that the parser rejects. `None` if none helps.
fn repaired(text: &str) -> Option<String> {
    let mut lines: Vec<String> = text.split_inclusive('\n').map(str::to_owned).collect();
    let depth = lines.iter().map(|line| line.len() - line.trim_start_matches([' ', '-']).len()).max()?;
    let margin = " ".repeat(depth + 2);
    let (mut work, mut has_repaired_quote) = (0, false);
    while work < MAX_WORK {
        let whole = lines.concat();
        // Short texts count more, which limits the number of repairs.
        work += whole.len().max(MAX_WORK / 512);
        let failure = Parser::new_from_str(&whole).find_map(Result::err);
        let Some(error) = failure else { return Some(whole) };
        let (index, column) = (error.marker().line().checked_sub(1)?, error.marker().col());
        match error.info() {
            "invalid indentation" | "invalid indentation in flow construct" => {
                lines.get_mut(index)?.insert_str(0, &margin);
            }
            // The error points to the opening quote. Indentation is not part of a quoted text.
            "invalid indentation in quoted scalar" => {
                has_repaired_quote = true;
                lines
                    .iter_mut()
                    .skip(index + 1)
                    .find(|line| !line.starts_with(margin.as_str()))?
                    .insert_str(0, &margin);
            }
            "comments must be separated from other tokens by whitespace"
            | "':' must be followed by a valid YAML whitespace" => {
                let line = lines.get_mut(index)?;
                let (at, _) = line.char_indices().nth(column)?;
                line.insert(at, ' ');
            }
            // Between brackets, a tab may indent a line.
            "tabs disallowed within this context (block indentation)"
            | "while scanning a plain scalar, found a tab"
                if is_in_brackets(&lines, index) =>
            {
                let line = lines.iter_mut().skip(index).find(|line| line.trim_start_matches(' ').starts_with('\t'))?;
                *line = margin.clone() + line.trim_start_matches([' ', '\t']);
            }
            // The error points to the opening quote of a text with the escape `\'`.
            "while parsing a quoted scalar, found unknown escape character" => {
                let line = lines.iter_mut().skip(index).find(|line| escaped_quote(line).is_some())?;
                line.remove(escaped_quote(line)?);
            }
            "plain scalar cannot start with '-' followed by ,[]{}" => {
                let line = lines.get_mut(index)?;
                let (at, _) = line.char_indices().nth(column)?;
                let is_alone = line[..at].trim_end().ends_with([',', '[', ':']) || line[..at].trim().is_empty();
                line.replace_range(at..=at, if is_alone { "'-'" } else { return None });
            }
            // A scenario keeps its Compose file as JSON, whose texts may have such characters.
            "found unprintable character" if serde_json::from_str::<serde_json::Value>(&whole).is_ok() => {
                return Some(with_escapes(&whole));
            }
            // These errors occur only outside brackets, so they are not those of a missing `]`.
            "mapping values are not allowed in this context"
            | "while parsing a block mapping, did not find expected key"
            | "while parsing a block collection, did not find expected '-' indicator"
                if !has_repaired_quote =>
            {
                return Some(whole);
            }
            _ => return None,
        }
    }
    None
}

/// JSON with an escape for each character that only JSON allows in a text.
fn with_escapes(json: &str) -> String {
    let mut escaped = String::new();
    for sign in json.chars() {
        match sign {
            '\u{7f}'..='\u{9f}' | '\u{fffe}' | '\u{ffff}' => escaped += &format!("\\u{:04x}", u32::from(sign)),
            _ => escaped.push(sign),
        }
    }
    escaped
}

/// Whether a bracket is open at the end of the line before this one, or opens in it.
fn is_in_brackets(lines: &[String], index: usize) -> bool {
    let before = &lines[..lines.len().min(index + 1)];
    let count = |signs: [char; 2]| before.iter().map(|line| line.matches(signs).count()).sum::<usize>();
    count(['[', '{']) > count([']', '}'])
}

/// The offset of the first backslash that escapes a single quote.
fn escaped_quote(line: &str) -> Option<usize> {
    let backslashes = |end: usize| line[..end].bytes().rev().take_while(|byte| *byte == b'\\').count();
    line.match_indices('\'').find(|(at, _)| backslashes(*at) % 2 == 1).map(|(at, _)| at - 1)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{Dialect, Findings, Syntax, parse_compose, yaml};

    #[test]
    fn lists_and_quoted_texts_continue_at_any_indentation() {
        let cases = [
            ("a:\n  b: [\n    \"x\",\n  ]\n", json!(["x"])),
            ("a:\n  b: [\n  x,\n\"y\"\n]\n", json!(["x", "y"])),
            ("a:\n  b: {\n    c: 1\n  }\n", json!({"c": 1})),
            ("a:\n  b: \"x\n    y\n  z\"\n", json!("x y z")),
            ("a:\n  b: [x]# why\n", json!(["x"])),
            ("a:\n  b:\tx\n", json!("x")),
            ("a:\n  b: [\n\tx,\n\ty\n\t]\n", json!(["x", "y"])),
            ("a:\n  b: [cat, -]\n", json!(["cat", "-"])),
            ("a:\n  b: \"it\\'s\"\n", json!("it's")),
        ];
        for (text, expected) in cases {
            let documents = parse_compose("compose.yaml", text.as_bytes(), &mut Errors::default()).unwrap();
            assert_eq!(documents[0].root.to_json(), json!({"a": {"b": expected}}), "{text}");
            let manifests = crate::parse("pod.yaml", text.as_bytes(), Syntax::Yaml).unwrap();
            assert_eq!(manifests[0].to_json(), json!({"a": {"b": expected}}), "{text}");
        }
    }

    #[test]
    fn a_compose_file_in_json_may_have_any_character() {
        let whole = json!({ "a": "\u{7f}\u{9b}\u{ffff}" });
        let documents = parse_compose("compose.yaml", whole.to_string().as_bytes(), &mut Errors::default()).unwrap();
        assert_eq!(documents[0].root.to_json(), whole);
    }

    #[test]
    fn an_error_after_a_loose_bracket_has_its_own_line() {
        let error = crate::parse("pod.yaml", b"a:\n  b: [\n    x\n  ]\n  c: d: e\n", Syntax::Yaml).unwrap_err();
        assert_eq!(error.place.map(|place| place.line), Some(5));
    }

    #[test]
    fn a_list_or_text_without_an_end_keeps_its_error() {
        for text in ["a:\n  b: [x\n  c: 1\n", "a:\n  b: \"x\n  c: 1\n"] {
            let mut errors = Errors::default();
            let original =
                yaml::parse(text, &mut Findings::new("pod.yaml", Dialect::Scenario, &mut errors)).unwrap_err();
            assert_eq!(crate::parse("pod.yaml", text.as_bytes(), Syntax::Yaml).unwrap_err(), original);
        }
    }
}
