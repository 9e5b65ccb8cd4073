//! Reads a file of manifests as kubectl does (apimachinery `util/yaml`, `YAMLOrJSONDecoder`).
//!
//! The name of the file plays no part. A text that begins with `{` is a stream of JSON values. If
//! its first or second value is no JSON, the text is YAML from there on.

use serde::de::IgnoredAny;

use super::entries::Findings;
use super::error::{Concern, Errors, InputError, Warning};
use super::scalar::Dialect;
use super::tree::{Node, Place, Value};
use super::{MAX_NODES, check_size, json, libyaml, short, spacing, text, yaml};

/// The documents of a file of manifests.
#[derive(Clone, Debug, Default)]
pub struct Stream {
    /// Without the empty ones.
    pub documents: Vec<Node>,
    /// The parts of the file that kubectl drops in silence.
    pub warnings: Vec<Warning>,
}

/// Parses a file of manifests, in YAML or JSON, as kubectl does.
pub fn parse_manifests(file: &str, bytes: &[u8]) -> Result<Stream, InputError> {
    check_size(file, bytes)?;
    let text = text(file, bytes)?;
    if !text.trim_start().starts_with('{') {
        return of_yaml(file, &text);
    }
    let mut values = serde_json::Deserializer::from_str(&text).into_iter::<IgnoredAny>();
    let ends = std::iter::from_fn(|| values.next()?.ok().map(|_| values.byte_offset()));
    let ends: Vec<usize> = ends.take(MAX_NODES).collect();
    let (read, rest) = text.split_at(ends.last().copied().unwrap_or(0));
    let mut stream = of_json(file, read, &ends)?;
    if rest.trim().is_empty() {
        return Ok(stream);
    }
    // Blanks in place of the JSON keep the lines and columns of the rest.
    let blanks: String = read.chars().map(|sign| if sign == '\n' { sign } else { ' ' }).collect();
    let more = (ends.len() <= 1).then(|| of_yaml(file, &(blanks + rest)));
    match more {
        Some(Ok(more)) => {
            stream.documents.extend(more.documents);
            stream.warnings.extend(more.warnings);
            Ok(stream)
        }
        Some(Err(error)) if !rest.trim_start().trim_start_matches(['{', ' ', '\n', '\r']).starts_with('"') => {
            Err(error)
        }
        _ => of_json(file, &text, &[&ends[..], &[text.len()]].concat()),
    }
}

fn of_json(file: &str, text: &str, ends: &[usize]) -> Result<Stream, InputError> {
    let mut errors = Errors::default();
    let mut findings = Findings::new(file, Dialect::Kubectl, &mut errors);
    let mut documents = json::parse_stream(text, ends, &mut findings)?;
    documents.retain(|document| document.value != Value::Null);
    Ok(Stream { documents, warnings: findings.warnings })
}

fn of_yaml(file: &str, text: &str) -> Result<Stream, InputError> {
    let (text, dropped) = separated(file, text)?;
    let mut stream = spacing::parse(&text, &mut Errors::default(), |text, errors| {
        let mut findings = Findings::new(file, Dialect::Kubectl, errors);
        let documents = yaml::parse(text, &mut findings)?.into_iter().map(|document| document.root).collect();
        libyaml::check(file, text)?;
        Ok(Stream { documents, warnings: findings.warnings })
    })?;
    stream.warnings.extend(dropped);
    Ok(stream)
}

/// kubectl cuts a text at each line that begins with `---`, and reads one document from each part.
/// Returns a text with the same lines in which a YAML parser finds these documents, and a warning
/// if there are others.
fn separated(file: &str, text: &str) -> Result<(String, Option<Warning>), InputError> {
    let (mut kept, mut dropped) = (String::with_capacity(text.len() + 1), None);
    let (mut is_first, mut has_ended) = (true, false);
    for (line, number) in text.lines().zip(1..) {
        let place = Some(Place { line: number, column: 1 });
        let is_blank = |text: &str| text.trim_start().chars().next().is_none_or(|first| first == '#');
        if let Some(rest) = line.strip_prefix("---") {
            if !is_blank(rest) {
                let message = format!("kubectl refuses \"{}\" after the separator \"---\"", short(rest.trim()));
                return Err(InputError::new(file, place, "", message).expecting("a line break or a comment"));
            }
            kept.push_str("---");
        } else if has_ended && !is_blank(line) {
            let message = "kubectl drops the text from here to the next \"---\", because it follows \"...\"".to_owned();
            let (concern, file, path) = (Concern::Mistake, file.to_owned(), String::new());
            dropped.get_or_insert(Warning { concern, file, place, path, message });
        } else if line.strip_prefix("...").is_some_and(is_blank) {
            has_ended = true;
        } else {
            kept.push_str(line.strip_prefix('\u{feff}').filter(|_| is_first).unwrap_or(line));
        }
        kept.push('\n');
        is_first = line.starts_with("---");
        has_ended &= !is_first;
    }
    Ok((kept, dropped))
}
