//! Cuts the text of a dump into documents, and lists into their items, without parsing it.
//!
//! Each item is then parsed by itself. So the tree of a whole file is never in memory, and all
//! cores can work. Documents may follow each other without `---`, with logs between them.

use std::borrow::Cow;

use clustersim_base::words::grouped;
use clustersim_manifest::{InputError, Place, Syntax};
use clustersim_scenario::manifest_files::is_error_message;
use serde_json::Value;

/// What the redactors of support bundles write in place of a value.
pub const HIDDEN: &str = "***HIDDEN***";

/// The most documents and items of lists in a file. The largest clusters have half as many objects.
const MAX_OBJECTS: usize = 1_000_000;
/// A larger object goes to the parser that limits the number of values. etcd stores up to 1.5 MiB.
const LARGEST_QUICK: usize = 8 << 20;

/// A part of a file that can be parsed by itself.
pub struct FilePiece<'a> {
    pub text: Cow<'a, str>,
    /// The line on which it begins.
    pub line: u32,
    pub syntax: Syntax,
}

/// An object or a list.
pub struct Document<'a> {
    /// The document without its items. Their line breaks stay, so that errors have the right line.
    pub head: FilePiece<'a>,
    /// In YAML's block style, each is a list of one item.
    pub items: Vec<FilePiece<'a>>,
}

/// The parts of a file.
#[derive(Default)]
pub struct Split<'a> {
    pub documents: Vec<Document<'a>>,
    /// The line of a log in which the file ends.
    pub cut_log: Option<u32>,
    /// The first line that is no part of a document, such as a note or a shell's prompt.
    pub stray_line: Option<u32>,
}

pub fn split<'a>(file: &str, text: &'a str) -> Result<Split<'a>, InputError> {
    let mut reader = Reader { text, at: 0, line: 1, objects: 0, stray_line: None };
    let mut split = Split::default();
    while let Some(line) = reader.peek() {
        let start = reader.place();
        if line.starts_with("==== START logs") {
            // A log may lack its last line break.
            if !std::iter::from_fn(|| reader.take()).any(|line| line.contains("==== END logs")) {
                split.cut_log = Some(start.line);
            }
        } else if line.starts_with("---") {
            // A document may begin on the line of its marker.
            reader.at += line.len() - line.trim_start_matches('-').trim_start_matches([' ', '\t']).len();
        } else if is_blank(line) || is_separator(line) || reader.is_stray(line) {
            reader.skip(line);
        } else {
            let is_bracketed = line.trim_start().starts_with(['{', '[']);
            let document = if is_bracketed { reader.bracketed() } else { Some(reader.yaml()) };
            reader.objects += 1;
            if reader.objects > MAX_OBJECTS {
                let message = format!("the file has more than the limit of {} objects", grouped(MAX_OBJECTS as u64));
                return Err(InputError::new(file, Some(start), "", message).expecting("several smaller files"));
            }
            let document = document.ok_or_else(|| truncated(file, start, "the document that begins here has no end"));
            split.documents.push(document?);
        }
    }
    Ok(Split { stray_line: reader.stray_line, ..split })
}

/// The errors that kubectl has written into the file. The logs of containers don't count.
pub fn error_messages(text: &str) -> impl Iterator<Item = &str> {
    let mut in_log = false;
    text.lines().filter(move |line| {
        in_log = line.starts_with("==== START logs") || (in_log && !line.contains("==== END logs"));
        !in_log && is_error_message(line)
    })
}

/// Whether a text has a word of an object, so that it is more than a note.
pub fn has_field(text: &str) -> bool {
    ["apiVersion", "kind:", "\"kind\"", "metadata", "\"items\""].iter().any(|word| text.contains(word))
}

pub fn truncated(file: &str, place: Place, sign: &str) -> InputError {
    InputError::new(file, Some(place), "", format!("the dump is truncated: {sign}")).expecting("a complete export")
}

fn is_blank(line: &str) -> bool {
    line.trim_ascii_start().bytes().next().is_none_or(|first| first == b'#')
}

/// Includes what kubectl prints besides the objects.
fn is_separator(line: &str) -> bool {
    ["---", "...", "====", "Cluster info dumped", "Warning: ", "No resources found"]
        .iter()
        .any(|start| line.starts_with(start))
        || is_error_message(line)
}

fn indent(line: &str) -> usize {
    line.bytes().take_while(|byte| *byte == b' ').count()
}

struct Reader<'a> {
    text: &'a str,
    at: usize,
    line: u32,
    /// The documents and items so far. Reading stops above [`MAX_OBJECTS`].
    objects: usize,
    stray_line: Option<u32>,
}

impl<'a> Reader<'a> {
    fn place(&self) -> Place {
        Place { line: self.line, column: 1 }
    }

    fn peek(&self) -> Option<&'a str> {
        self.text[self.at..].split_inclusive('\n').next()
    }

    fn take(&mut self) -> Option<&'a str> {
        self.peek().inspect(|line| self.skip(line))
    }

    fn skip(&mut self, line: &str) {
        self.at += line.len();
        self.line += 1;
    }

    /// Whether the next line is a note, and remembers the first. The top-level keys of objects are
    /// single words that begin with a small letter.
    fn is_stray(&mut self, line: &str) -> bool {
        let is_key = |(key, value): (&str, &str)| {
            let key = key.trim_end().trim_matches(['"', '\'']);
            key.starts_with(|first: char| first.is_ascii_lowercase())
                && key.bytes().all(|byte| byte.is_ascii_alphanumeric())
                && value.chars().next().is_none_or(char::is_whitespace)
        };
        let has_parts = || {
            let mut later = self.text[self.at + line.len()..].split_inclusive('\n');
            later.find(|line| !is_blank(line)).is_some_and(|line| line.starts_with(' '))
        };
        // `[INFO] done` is no list of objects.
        let start = line.strip_prefix('[').filter(|rest| rest.starts_with(char::is_alphanumeric)).unwrap_or(line);
        let is_stray = !start.starts_with([' ', '-', '{', '[', '}', ']', '<', '?', ':', '&'])
            && !is_blank(line)
            && !line.split_once(':').is_some_and(is_key)
            && !has_field(line)
            // The beginning of a key, in a file that ends there.
            && (line.ends_with('\n') || !is_key((line, "")))
            && !has_parts();
        if is_stray {
            self.stray_line.get_or_insert(self.line);
        }
        is_stray
    }

    /// The text from an earlier offset and line up to here.
    fn since(&self, (at, line): (usize, u32), syntax: Syntax) -> FilePiece<'a> {
        FilePiece { text: self.text[at..self.at].into(), line, syntax }
    }

    /// Reads up to a separator, or to a top-level key that comes again.
    fn yaml(&mut self) -> Document<'a> {
        let start = (self.at, self.line);
        let (mut head, mut items, mut keys) = (String::new(), Vec::new(), clustersim_base::SortedSet::new());
        let (mut in_items, mut has_anchors) = (true, false);
        while let Some(line) = self.peek().filter(|line| !is_separator(line) && !line.starts_with('{')) {
            let depth = indent(line);
            if self.objects > MAX_OBJECTS {
                break;
            } else if depth == 0 && self.is_stray(line) {
                head.push('\n');
                self.skip(line);
                continue;
            } else if in_items && (line[depth..].starts_with("- ") || line.trim() == "-") {
                let item = (self.at, self.line);
                self.skip(line);
                while let Some(line) = self.peek().filter(|line| indent(line) > depth || is_blank(line)) {
                    self.skip(line);
                }
                head.extend((item.1..self.line).map(|_| '\n'));
                let item = self.since(item, Syntax::Yaml);
                has_anchors |= item.text.contains(": &") && item.text.lines().any(defines_anchor);
                items.push(item);
                self.objects += 1;
                continue;
            }
            if !is_blank(line) {
                let key = line.split_once(':').filter(|_| depth == 0 && !line.starts_with('-')).map(|(key, _)| key);
                if key.is_some_and(|key| !keys.insert(key)) {
                    break;
                }
                in_items = key == Some("items");
            }
            head.push_str(line);
            self.skip(line);
        }
        // An alias may refer to another item. kubectl writes none, so large dumps have none.
        if has_anchors && self.at - start.0 < clustersim_manifest::MAX_BYTES {
            return Document { head: self.since(start, Syntax::Yaml), items: Vec::new() };
        }
        Document { head: FilePiece { text: head.into(), line: start.1, syntax: Syntax::Yaml }, items }
    }

    /// Reads JSON or KYAML up to the closing bracket; `None` if there is none. Items become `0` in
    /// the head.
    fn bracketed(&mut self) -> Option<Document<'a>> {
        let first_key = self.text[self.at..].trim_start().strip_prefix('{').unwrap_or_default().trim_start();
        let is_kyaml = first_key.starts_with(|first: char| first.is_ascii_alphabetic() || first == '#');
        let syntax = if is_kyaml { Syntax::Yaml } else { Syntax::Json };
        let (bytes, line) = (self.text.as_bytes(), self.line);
        let (mut head, mut items, mut copied) = (String::new(), Vec::new(), self.at);
        let (mut depth, mut depth_of_items, mut item, mut last_string) = (0, None, None, &bytes[..0]);
        loop {
            let (byte, at) = (*bytes.get(self.at)?, self.at);
            self.at += 1;
            match byte {
                b'\n' => self.line += 1,
                b'"' => {
                    while *bytes.get(self.at)? != b'"' {
                        self.at += if bytes[self.at] == b'\\' { 2 } else { 1 };
                    }
                    last_string = &bytes[at + 1..self.at];
                    self.at += 1;
                    if is_kyaml {
                        self.line += last_string.iter().filter(|byte| **byte == b'\n').count() as u32;
                    }
                }
                b' ' => self.at += indent(&self.text[self.at..]),
                b'#' if is_kyaml => self.at += self.text[self.at..].find('\n')?,
                b'{' | b'[' => {
                    let follows_items = || last_string == b"items" || bytes[..at].ends_with(b" items: ");
                    if depth_of_items == Some(depth) {
                        item = Some((at, self.line));
                    } else if byte == b'[' && (depth == 0 || (depth == 1 && follows_items())) {
                        depth_of_items = Some(depth + 1);
                    }
                    depth += 1;
                }
                b'}' | b']' => {
                    depth_of_items.take_if(|of_items| *of_items == depth);
                    depth -= 1;
                    if let Some(item) = item.take_if(|_| depth_of_items == Some(depth)) {
                        head.extend([&self.text[copied..item.0], "0"]);
                        head.extend((item.1..self.line).map(|_| '\n'));
                        copied = self.at;
                        items.push(self.since(item, syntax));
                        self.objects += 1;
                        (self.objects <= MAX_OBJECTS).then_some(())?;
                    }
                    if depth == 0 {
                        head.push_str(&self.text[copied..self.at]);
                        return Some(Document { head: FilePiece { text: head.into(), line, syntax }, items });
                    }
                }
                _ => {}
            }
        }
    }
}

fn defines_anchor(line: &str) -> bool {
    line.split_once(": &").is_some_and(|(_, name)| name.starts_with(|first: char| first.is_ascii_lowercase()))
}

impl FilePiece<'_> {
    /// A redacted value is read as the text `hidden`, which is valid in names and labels.
    pub fn parse(&self, file: &str) -> Result<Value, InputError> {
        let mut text = Cow::Borrowed(&*self.text);
        if text.contains(HIDDEN) {
            if self.syntax == Syntax::Json && serde_json::from_str::<serde::de::IgnoredAny>(&text).is_err() {
                text = text.replace(&format!("\": {HIDDEN}"), "\": null").into();
            }
            text = text.replace(HIDDEN, "hidden").into();
        }
        // The head of a list has the line breaks of all its items.
        let is_large = text.len() > LARGEST_QUICK && text.split('\n').map(str::len).sum::<usize>() > LARGEST_QUICK;
        let quick = match self.syntax {
            _ if is_large => None,
            Syntax::Json => clustersim_objects::json_text::read(&text).ok(),
            Syntax::Yaml => clustersim_manifest::parse_quickly(&without_managed_fields(&text)),
        };
        quick.map_or_else(|| self.parse_with_places(file, &text), Ok)
    }

    fn parse_with_places(&self, file: &str, text: &str) -> Result<Value, InputError> {
        let documents = match self.syntax {
            Syntax::Json if text.trim_start().starts_with('[') => {
                clustersim_manifest::parse(file, text.as_bytes(), self.syntax)
            }
            Syntax::Json | Syntax::Yaml => {
                clustersim_manifest::parse_manifests(file, text.as_bytes()).map(|stream| stream.documents)
            }
        };
        match documents {
            Ok(documents) if documents.len() > 1 => {
                let place = Some(Place { line: self.line, column: 1 });
                let error = InputError::new(file, place, "", "these documents can't be told apart".to_owned());
                Err(error.expecting("lines that end in a line feed"))
            }
            Ok(documents) => Ok(documents.first().map_or(Value::Null, clustersim_manifest::Node::to_json)),
            Err(error) => {
                let place = error.place.unwrap_or(Place { line: 1, column: 1 });
                Err(InputError { place: Some(Place { line: place.line + self.line - 1, ..place }), ..error })
            }
        }
    }
}

/// `managedFields` can be half of a dump, and skipping lines is much cheaper than parsing them.
fn without_managed_fields(text: &str) -> Cow<'_, str> {
    const KEY: &str = "\n    managedFields:\n";
    let Some((before, rest)) = text.split_once(KEY) else { return text.into() };
    let belongs = |line: &&str| line.starts_with("     ") || line.starts_with("    - ");
    let length: usize = rest.split_inclusive('\n').take_while(belongs).map(str::len).sum();
    [before, "\n", &rest[length..]].concat().into()
}
