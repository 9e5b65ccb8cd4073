//! Parses YAML and keeps the position of each value. Expands aliases within the limits for values
//! and bytes.

use clustersim_base::SortedMap;
use saphyr_parser::{Event, Marker, Parser, ScalarStyle, ScanError, Span, StrInput, Tag};

use super::entries::{Entries, Findings};
use super::error::InputError;
use super::path::Path;
use super::scalar::{self, Dialect};
use super::tree::{Entry, Node, Place, Value};
use super::{MAX_BYTES, MAX_DEPTH, MAX_NODES};

/// The documents that are not empty.
pub fn parse(text: &str, findings: &mut Findings) -> Result<Vec<Document>, InputError> {
    let parser = Parser::new_from_str(text);
    Reader { parser, findings, anchors: SortedMap::new(), nodes: 0, copied: 0, tagged: Vec::new() }.documents()
}

/// Parses one document of manifests without positions, which is several times faster. `None` if it
/// has an error, an alias, a merge key or a tag: [`parse`] deals with those.
pub fn parse_events(text: &str) -> Option<serde_json::Value> {
    use serde_json::Value as Json;
    // The open lists and maps, each with the key that waits for its value.
    let mut open: Vec<(Json, Option<String>)> = Vec::new();
    let mut root = Json::Null;
    for event in Parser::new_from_str(text) {
        let value = match event.ok()?.0 {
            Event::Scalar(text, style, _, None) => match open.last_mut() {
                Some((Json::Object(_), key @ None)) => {
                    let is_plain = style == ScalarStyle::Plain;
                    *key = Some(if is_plain { scalar::plain_key(&text)?.into_owned() } else { text.into_owned() });
                    continue;
                }
                _ if style != ScalarStyle::Plain => Json::String(text.into_owned()),
                _ => scalar::plain_json(&text)?,
            },
            Event::SequenceStart(..) if open.len() < MAX_DEPTH => {
                open.push((Json::Array(Vec::new()), None));
                continue;
            }
            Event::MappingStart(..) if open.len() < MAX_DEPTH => {
                open.push((Json::Object(serde_json::Map::new()), None));
                continue;
            }
            Event::SequenceEnd | Event::MappingEnd => open.pop()?.0,
            Event::Scalar(..) | Event::Alias(_) | Event::SequenceStart(..) | Event::MappingStart(..) => return None,
            Event::Nothing | Event::StreamStart | Event::StreamEnd | Event::DocumentStart(_) | Event::DocumentEnd => {
                continue;
            }
        };
        match open.last_mut() {
            Some((Json::Array(items), _)) => items.push(value),
            Some((Json::Object(fields), key)) => drop(fields.insert(key.take()?, value)),
            _ => root = value,
        }
    }
    Some(root)
}

/// A document of a YAML file. Only those of Compose files have tagged values.
#[derive(Clone, Debug)]
pub struct Document {
    pub root: Node,
    pub tagged: Vec<Tagged>,
}

/// A value of a Compose file that replaces the value of earlier files, instead of being merged.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Tagged {
    pub path: Path,
    /// True for `!reset`, which removes the earlier value; false for `!override`.
    pub removes: bool,
}

/// The parser's messages about common mistakes, in plain words: the message, what is wrong, and
/// what is expected.
const MISTAKES: [(&str, &str, &str); 11] = [
    ("simple key expect ':'", "the text before this is not a field", "\"key: value\", with a space after the colon"),
    (
        "mapping values are not allowed in this context",
        "there cannot be a field here",
        "quotes around a text that contains \": \", or the same indentation as the fields around it",
    ),
    (
        "while parsing a block mapping, did not find expected key",
        "this line belongs to no field above",
        "the same indentation as the fields around it",
    ),
    (
        "while parsing a block collection, did not find expected '-' indicator",
        "this line belongs to no item of the list above",
        "\"- \", or the same indentation as the item's other fields",
    ),
    (
        "invalid indentation",
        "this line does not continue what is open above",
        "\"]\", \"}\" or a quote before it, or more indentation",
    ),
    ("invalid indentation in quoted scalar", "this quoted text does not end on its line", "a closing quote"),
    (
        "while parsing a flow mapping, did not find expected ',' or '}'",
        "the object above is not closed",
        "\",\" or \"}\"",
    ),
    ("while parsing a flow sequence, expected ',' or ']'", "the list above is not closed", "\",\" or \"]\""),
    (
        "block sequence entries are not allowed in this context",
        "there cannot be an item here",
        "the list on a new line",
    ),
    ("tabs disallowed within this context (block indentation)", "a tab cannot indent a line", "spaces"),
    (
        "while parsing node, found unknown anchor",
        "there is no such anchor",
        "quotes around a text that begins with \"*\"",
    ),
];

struct Reader<'a, 'f> {
    parser: Parser<'a, StrInput<'a>>,
    findings: &'a mut Findings<'f>,
    anchors: SortedMap<usize, Anchored>,
    nodes: usize,
    /// Total length in bytes of the keys and strings that were copied for anchors and aliases.
    copied: usize,
    /// The tagged values of the document, if this is a Compose file.
    tagged: Vec<Tagged>,
}

/// A value with an anchor, and the size of a copy of it.
#[derive(Clone)]
struct Anchored {
    node: Node,
    nodes: usize,
    height: usize,
    bytes: usize,
}

fn place(marker: Marker) -> Place {
    Place { line: marker.line() as u32, column: marker.col() as u32 + 1 }
}

impl<'a> Reader<'a, '_> {
    fn documents(mut self) -> Result<Vec<Document>, InputError> {
        let mut documents = Vec::new();
        loop {
            match self.next()? {
                (Event::StreamEnd, _) => return Ok(documents),
                (Event::DocumentStart(_), _) => {
                    self.anchors.clear();
                    let (event, span) = self.next()?;
                    let root = self.node(event, span, 1, &Path::default())?;
                    let tagged = std::mem::take(&mut self.tagged);
                    if root.value != Value::Null {
                        documents.push(Document { root, tagged });
                    }
                }
                _ => {}
            }
        }
    }

    /// Remembers the tags of Compose files. Returns false if this is another tag.
    fn note(&mut self, tag: Option<&Tag>, path: &Path) -> bool {
        let (Dialect::Compose, Some(tag)) = (self.findings.dialect, tag) else { return false };
        let removes = tag.suffix == "reset";
        let is_known = tag.handle == "!" && (removes || tag.suffix == "override");
        if is_known {
            self.tagged.push(Tagged { path: path.clone(), removes });
        }
        is_known
    }

    fn error(&self, at: Place, path: &Path, message: String) -> InputError {
        InputError::new(self.findings.file, Some(at), path.as_str(), message)
    }

    fn next(&mut self) -> Result<(Event<'a>, Span), InputError> {
        let scan_error = |file: &str, error: &ScanError| {
            let wrong =
                |what: &str| InputError::new(file, Some(place(*error.marker())), "", format!("not valid YAML: {what}"));
            match MISTAKES.iter().find(|(info, ..)| *info == error.info()) {
                Some((_, what, expected)) => wrong(what).expecting(*expected),
                None => wrong(error.info()),
            }
        };
        match self.parser.next_event() {
            None => Ok((Event::StreamEnd, Span::default())),
            Some(Ok(event)) => Ok(event),
            Some(Err(error)) => Err(scan_error(self.findings.file, &error)),
        }
    }

    fn count(&mut self, more: usize, at: Place, path: &Path) -> Result<(), InputError> {
        self.nodes += more;
        if self.nodes > MAX_NODES {
            return Err(self.error(
                at,
                path,
                format!("the file has more values than the limit of {MAX_NODES}, aliases expanded"),
            ));
        }
        Ok(())
    }

    fn node(&mut self, event: Event<'a>, span: Span, depth: usize, path: &Path) -> Result<Node, InputError> {
        let at = place(span.start);
        let too_deep =
            |reader: &Self| reader.error(at, path, format!("values are nested deeper than the limit of {MAX_DEPTH}"));
        self.count(1, at, path)?;
        let before = self.nodes;
        let (value, anchor) = match event {
            Event::Scalar(text, style, anchor, tag) => {
                let tag = if self.note(tag.as_deref(), path) { None } else { tag.as_deref() };
                (self.scalar(&text, style, tag, at, path)?, anchor)
            }
            Event::Alias(anchor) => {
                let Some(Anchored { nodes, height, bytes, .. }) = self.anchors.get(&anchor) else {
                    return Err(self.error(
                        at,
                        path,
                        "the alias is inside its own anchor, or the anchor does not exist".to_owned(),
                    ));
                };
                let (nodes, height, bytes) = (*nodes, *height, *bytes);
                // Check the limits before the value is copied.
                self.count(nodes, at, path)?;
                self.copied += bytes;
                if self.copied > MAX_BYTES {
                    return Err(self.error(
                        at,
                        path,
                        format!("aliases expand to more than the limit of {MAX_BYTES} bytes"),
                    ));
                }
                if depth + height > MAX_DEPTH {
                    return Err(too_deep(self));
                }
                return Ok(Node { place: Some(at), ..self.anchors[&anchor].node.clone() });
            }
            Event::SequenceStart(anchor, tag) => {
                self.note(tag.as_deref(), path);
                if depth > MAX_DEPTH {
                    return Err(too_deep(self));
                }
                let mut items = Vec::new();
                loop {
                    match self.next()? {
                        (Event::SequenceEnd, _) => break,
                        (event, span) => items.push(self.node(event, span, depth + 1, &path.index(items.len()))?),
                    }
                }
                (Value::List(items), anchor)
            }
            Event::MappingStart(anchor, tag) => {
                self.note(tag.as_deref(), path);
                if depth > MAX_DEPTH {
                    return Err(too_deep(self));
                }
                (Value::Map(self.entries(depth, path)?), anchor)
            }
            Event::Nothing
            | Event::StreamStart
            | Event::StreamEnd
            | Event::DocumentStart(_)
            | Event::DocumentEnd
            | Event::SequenceEnd
            | Event::MappingEnd => return Err(self.error(at, path, "not valid YAML: a value is missing".to_owned())),
        };
        let node = Node { value, place: Some(at) };
        if anchor > 0 {
            let (nodes, height, bytes) = (self.nodes - before + 1, height(&node), bytes(&node));
            // The copy in `anchors` counts too. Otherwise nested anchors could multiply the memory
            // use.
            self.count(nodes, at, path)?;
            self.copied += bytes;
            self.anchors.insert(anchor, Anchored { node: node.clone(), nodes, height, bytes });
        }
        Ok(node)
    }

    fn entries(&mut self, depth: usize, path: &Path) -> Result<Vec<Entry>, InputError> {
        let (mut entries, mut has_merge_key) = (Entries::default(), false);
        let dialect = self.findings.dialect;
        loop {
            let (event, span) = self.next()?;
            if event == Event::MappingEnd {
                return Ok(entries.finish());
            }
            let at = place(span.start);
            let is_quoted = matches!(&event, Event::Scalar(_, style, _, None) if *style != ScalarStyle::Plain);
            let key_node = self.node(event, span, depth + 1, path)?;
            let type_name = key_node.type_name();
            let Some(key) = scalar::key(key_node.value) else {
                return Err(self.error(at, path, format!("a key is {type_name}")).expecting("a string"));
            };
            if let Some(message) = super::too_long(&key) {
                return Err(self.error(at, path, message));
            }
            let (inner, merges) = (path.key(&key), key == "<<" && !is_quoted);
            if merges && dialect == Dialect::Scenario {
                let error = self.error(at, &inner, "merge keys (\"<<\") are not part of YAML 1.2".to_owned());
                return Err(error.expecting("them only in files of manifests and in Compose files"));
            }
            let (event, span) = self.next()?;
            let node = self.node(event, span, depth + 1, &inner)?;
            if !merges {
                entries.add(Entry { key, key_place: Some(at), node }, path, self.findings);
            } else if std::mem::replace(&mut has_merge_key, true) && dialect == Dialect::Compose {
                let error = self.error(at, &inner, "the key \"<<\" is given twice".to_owned());
                self.findings.errors.push(error);
            } else {
                entries.merge(self.merged(node, at, &inner)?, path, self.findings);
            }
        }
    }

    /// The maps below a merge key.
    fn merged(&self, node: Node, at: Place, path: &Path) -> Result<Vec<Vec<Entry>>, InputError> {
        let entries = |map: Node| match map.value {
            Value::Map(entries) => Ok(entries),
            _ => Err(self
                .error(at, path, format!("a merge key has {}", map.type_name()))
                .expecting("an object or a list of objects, as in \"<<: *common\"")),
        };
        match node.value {
            Value::List(items) => items.into_iter().map(entries).collect(),
            _ => Ok(vec![entries(node)?]),
        }
    }

    fn scalar(
        &self,
        text: &str,
        style: ScalarStyle,
        tag: Option<&Tag>,
        at: Place,
        path: &Path,
    ) -> Result<Value, InputError> {
        let dialect = self.findings.dialect;
        match tag {
            Some(tag) => dialect.tagged(text, tag).map_err(|message| self.error(at, path, message)),
            None if style != ScalarStyle::Plain => Ok(Value::String(text.to_owned())),
            None => dialect.plain(text).ok_or_else(|| {
                self.error(at, path, format!("{text} is not a number that JSON can hold")).expecting("quotes around it")
            }),
        }
    }
}

fn height(node: &Node) -> usize {
    match &node.value {
        Value::List(items) => 1 + items.iter().map(height).max().unwrap_or(0),
        Value::Map(entries) => 1 + entries.iter().map(|entry| height(&entry.node)).max().unwrap_or(0),
        _ => 0,
    }
}

/// The total length of the keys and strings in a value.
fn bytes(node: &Node) -> usize {
    match &node.value {
        Value::String(text) => text.len(),
        Value::List(items) => items.iter().map(bytes).sum(),
        Value::Map(entries) => entries.iter().map(|entry| entry.key.len() + bytes(&entry.node)).sum(),
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Errors, Syntax, parse_compose};

    fn parse(file: &str, text: &str) -> Result<Vec<Node>, InputError> {
        crate::parse(file, text.as_bytes(), Syntax::Yaml)
    }

    #[test]
    fn yaml_and_json_become_the_same_tree() {
        let yaml = "# a comment\na: 1\nb: [x, 'y', \"1\"]\nc: {d: null, e: true, f: 1.5, g: 0x10}\n";
        let json = serde_json::json!({"a": 1, "b": ["x", "y", "1"], "c": {"d": null, "e": true, "f": 1.5, "g": 16}});
        let documents = parse("x.yaml", yaml).unwrap();
        assert_eq!(documents[0].to_json(), json);
        assert_eq!(documents[0].place_of("c.f"), Some(Place { line: 4, column: 26 }));
    }

    #[test]
    fn aliases_are_expanded_and_counted() {
        let documents = parse("x.yaml", "a: &x [1, 2]\nb: *x\n---\n---\nc: 1\n").unwrap();
        assert_eq!(documents.len(), 2);
        assert_eq!(documents[0].to_json(), serde_json::json!({"a": [1, 2], "b": [1, 2]}));
        let mut bomb = String::from("a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n");
        for level in 1..9 {
            bomb += &format!("a{level}: &a{level} [{}]\n", vec![format!("*a{}", level - 1); 10].join(", "));
        }
        assert!(parse("x.yaml", &bomb).unwrap_err().message.contains("more values than the limit"));
        let long = format!("a: &a {}\nb: [{}]\n", "x".repeat(1 << 20), vec!["*a"; 100].join(", "));
        assert!(parse("x.yaml", &long).unwrap_err().message.contains("aliases expand to more than"));
        assert!(parse("x.yaml", "a: &a [*a]").is_err());
        let nested = |depth: usize| format!("{}{}", "[".repeat(depth), "]".repeat(depth));
        assert!(parse("x.yaml", &nested(MAX_DEPTH)).is_ok());
        assert!(parse("x.yaml", &nested(MAX_DEPTH + 1)).unwrap_err().message.contains("deeper than the limit"));
        // The parser library has its own limit, which it checks while it looks ahead.
        assert!(parse("x.yaml", &"[".repeat(100_000)).is_err());
    }

    #[test]
    fn compose_files_have_merge_keys_and_tags() {
        let text = "x: &x {a: 1, b: 2}\ny: &y {b: 3, c: 4}\nz:\n  b: 5\n  <<: [*x, *y]\n\
                    u: !reset []\nv: {w: !override {a: 1}}\n";
        let mut errors = Errors::default();
        let documents = parse_compose("compose.yaml", text.as_bytes(), &mut errors).unwrap();
        assert!(errors.is_empty());
        assert_eq!(documents[0].root.get("z").unwrap().to_json(), serde_json::json!({"b": 5, "a": 1, "c": 4}));
        let tagged: Vec<(&str, bool)> =
            documents[0].tagged.iter().map(|tagged| (tagged.path.as_str(), tagged.removes)).collect();
        assert_eq!(tagged, [("u", true), ("v.w", false)]);
        assert!(parse("x.yaml", text).unwrap_err().message.contains("merge keys"));
        assert!(parse_compose("x.yaml", b"a: {<<: 1}", &mut errors).unwrap_err().message.contains("a merge key has"));
    }
}
