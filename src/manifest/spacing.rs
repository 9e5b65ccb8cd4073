//! Adds white space that YAML 1.2 requires, but the parsers of kubectl and Docker Compose do not.
//! The usual case is a list in brackets whose `]` stands in the column of its key.

use saphyr_parser::Parser;

use super::{Errors, InputError};

/// The file is parsed again after each repair, so its size and the number of repairs are limited.
const MAX_BYTES: usize = 1 << 18;
const MAX_REPAIRS: usize = 500;

/// Parses a text, if necessary with added spaces. If they don't make it valid, the error is that of
/// the original text. Line numbers stay the same.
pub fn parse<T>(
    text: &str,
    errors: &mut Errors,
    strictly: impl Fn(&str, &mut Errors) -> Result<T, InputError>,
) -> Result<T, InputError> {
    let before = errors.clone();
    let error = match strictly(text, errors) {
        Err(error) if text.len() <= MAX_BYTES => error,
        result => return result,
    };
    let text = repaired(text).ok_or(error)?;
    *errors = before;
    strictly(&text, errors)
}

/// The text with spaces at the places that the parser rejects. `None` if it has another error.
fn repaired(text: &str) -> Option<String> {
    let mut lines: Vec<String> = text.split_inclusive('\n').map(str::to_owned).collect();
    let depth = lines.iter().map(|line| line.len() - line.trim_start_matches([' ', '-']).len()).max()?;
    let margin = " ".repeat(depth + 2);
    for _ in 0..MAX_REPAIRS {
        let whole = lines.concat();
        let failure = Parser::new_from_str(&whole).find_map(Result::err);
        let Some(error) = failure else { return Some(whole) };
        let (index, column) = (error.marker().line().checked_sub(1)?, error.marker().col());
        match error.info() {
            "invalid indentation" | "invalid indentation in flow construct" => {
                lines.get_mut(index)?.insert_str(0, &margin);
            }
            // The error points to the opening quote. Indentation is not part of a quoted text.
            "invalid indentation in quoted scalar" => {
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
            _ => return None,
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::manifest::{self, Syntax, parse_compose, yaml};

    #[test]
    fn lists_and_quoted_texts_continue_at_any_indentation() {
        let cases = [
            ("a:\n  b: [\n    \"x\",\n  ]\n", json!(["x"])),
            ("a:\n  b: [\n  x,\n\"y\"\n]\n", json!(["x", "y"])),
            ("a:\n  b: {\n    c: 1\n  }\n", json!({"c": 1})),
            ("a:\n  b: \"x\n    y\n  z\"\n", json!("x y z")),
            ("a:\n  b: [x]# why\n", json!(["x"])),
            ("a:\n  b:\tx\n", json!("x")),
        ];
        for (text, expected) in cases {
            let documents = parse_compose("compose.yaml", text.as_bytes(), &mut Errors::default()).unwrap();
            assert_eq!(documents[0].root.to_json(), json!({"a": {"b": expected}}), "{text}");
            let manifests = manifest::parse("pod.yaml", text.as_bytes(), Syntax::Yaml).unwrap();
            assert_eq!(manifests[0].to_json(), json!({"a": {"b": expected}}), "{text}");
        }
    }

    #[test]
    fn a_list_or_text_without_an_end_keeps_its_error() {
        for text in ["a:\n  b: [x\n  c: 1\n", "a:\n  b: \"x\n  c: 1\n"] {
            let original = yaml::parse("pod.yaml", text, &mut Errors::default()).unwrap_err();
            assert_eq!(manifest::parse("pod.yaml", text.as_bytes(), Syntax::Yaml).unwrap_err(), original);
        }
    }
}
