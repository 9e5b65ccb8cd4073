//! The files of a project. All of them share one numbering of lines, so that a value that was
//! merged from several files still has the position that it came from.

use std::cell::RefCell;
use std::io;

use clustersim_base::SortedMap;
use clustersim_manifest::{Document, Errors, InputError, Node, Place, Value, parse_compose};

use super::limits::{Budget, MAX_FILE_BYTES};
use super::syntax;
use crate::build::disk::read_up_to;

/// Reads a file by its path. The command line passes [`read_disk`]; tests have their own.
pub type ReadFile<'a> = dyn Fn(&str) -> io::Result<Vec<u8>> + 'a;

/// Reads a file up to the first byte beyond the limit of its size.
pub fn read_disk(path: &str) -> io::Result<Vec<u8>> {
    clustersim_manifest::inputs::note(path.as_ref());
    read_up_to(path.as_ref(), MAX_FILE_BYTES)
}

/// The files that were read, and the way to read more. Each file is read and parsed once.
pub struct Sources<'a> {
    read: &'a ReadFile<'a>,
    pub budget: Budget,
    contents: RefCell<SortedMap<String, io::Result<Vec<u8>>>>,
    parsed: SortedMap<String, Vec<Document>>,
    /// The number of the line before the first one of each file, and the file's name.
    files: Vec<(u32, String)>,
    next: u32,
}

impl<'a> Sources<'a> {
    pub fn new(read: &'a ReadFile<'a>) -> Sources<'a> {
        let (budget, contents, parsed) = Default::default();
        Sources { read, budget, contents, parsed, files: Vec::new(), next: 0 }
    }

    pub fn read(&self, path: &str) -> io::Result<Vec<u8>> {
        let too_large = |message: String| io::Error::new(io::ErrorKind::FileTooLarge, message);
        // Opening a file takes about as long as copying 20 values.
        self.budget.spend(20, 0).map_err(too_large)?;
        match self.contents.borrow_mut().entry(path.to_owned()).or_insert_with(|| (self.read)(path)) {
            Ok(bytes) => {
                self.budget.spend(0, bytes.len()).map_err(too_large)?;
                if bytes.len() > MAX_FILE_BYTES {
                    return Err(too_large(format!(
                        "the file is larger than the limit of {} MiB",
                        MAX_FILE_BYTES >> 20
                    )));
                }
                Ok(bytes.clone())
            }
            Err(error) => Err(io::Error::new(error.kind(), error.to_string())),
        }
    }

    pub fn is_missing(&self, path: &str) -> bool {
        self.read(path).is_err_and(|error| super::variables::is_missing(&error))
    }

    /// False for a project inside a scenario, which has no other files.
    pub fn has_disk(&self) -> bool {
        !self.is_missing(".")
    }

    /// The names of all Compose files that were read, in the order of reading.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.files.iter().map(|(_, name)| name.as_str())
    }

    /// The documents of a Compose file. Their positions are those of the common numbering.
    pub fn documents(&mut self, name: &str) -> Result<&[Document], Vec<InputError>> {
        if !self.parsed.contains_key(name) {
            let unread = |error| vec![InputError::new(name, None, "", super::io_message(&error))];
            let bytes = self.read(name).map_err(unread)?;
            let documents = self.parse(name, &bytes)?;
            self.parsed.insert(name.to_owned(), documents);
        }
        Ok(&self.parsed[name])
    }

    /// Counts the documents of a file against the limits, and copies them.
    pub fn copy(&mut self, name: &str) -> Result<Vec<Document>, Vec<InputError>> {
        self.documents(name)?;
        for Document { root, tagged } in &self.parsed[name] {
            let tags = tagged.iter().map(|tagged| tagged.path.as_str().len()).sum();
            let spent = self.budget.spend_on(root).and_then(|()| self.budget.spend(tagged.len(), tags));
            spent.map_err(|message| vec![InputError::new("", root.place, "", message)])?;
        }
        Ok(self.parsed[name].clone())
    }

    fn parse(&mut self, name: &str, bytes: &[u8]) -> Result<Vec<Document>, Vec<InputError>> {
        let mut errors = Errors::default();
        let mut documents = parse_compose(name, bytes, &mut errors).map_err(|error| vec![error])?;
        let text = clustersim_manifest::text(name, bytes).map_err(|error| vec![error])?;
        syntax::check(name, &text, &documents, &mut errors);
        if !errors.is_empty() {
            return Err(errors.into_vec());
        }
        let before = self.next;
        let lines = text.bytes().filter(|byte| matches!(byte, b'\n' | b'\r')).count() as u32 + 1;
        self.next = before.saturating_add(lines);
        self.files.push((before, name.to_owned()));
        for document in &mut documents {
            shift(&mut document.root, before);
        }
        Ok(documents)
    }

    /// Replaces the position of the common numbering by the file and the position there.
    pub fn locate(&self, mut error: InputError) -> InputError {
        if !error.file.is_empty() {
            return error;
        }
        let line = error.place.map_or(1, |place| place.line);
        let index = self.files.partition_point(|(before, _)| *before < line).saturating_sub(1);
        if let Some((before, name)) = self.files.get(index) {
            error.file.clone_from(name);
            error.place = error.place.map(|place| Place { line: place.line - before, ..place });
        }
        error
    }
}

fn shift(node: &mut Node, by: u32) {
    let moved = |place: &mut Option<Place>| {
        if let Some(place) = place {
            place.line = place.line.saturating_add(by);
        }
    };
    moved(&mut node.place);
    match &mut node.value {
        Value::List(items) => items.iter_mut().for_each(|item| shift(item, by)),
        Value::Map(entries) => {
            for entry in entries {
                moved(&mut entry.key_place);
                shift(&mut entry.node, by);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Joins a relative path to a folder, and resolves `.` and `..` as far as possible.
pub fn join(folder: &str, path: &str) -> String {
    let whole = if path.starts_with('/') || folder.is_empty() { path.to_owned() } else { format!("{folder}/{path}") };
    let mut parts: Vec<&str> = Vec::new();
    for part in whole.split('/') {
        match part {
            "" | "." => {}
            ".." if parts.last().is_some_and(|last| *last != "..") => {
                parts.pop();
            }
            part => parts.push(part),
        }
    }
    let joined = parts.join("/");
    match (whole.starts_with('/'), joined.is_empty()) {
        (true, _) => format!("/{joined}"),
        (false, true) => ".".to_owned(),
        (false, false) => joined,
    }
}

/// The folder of a file: `a/b.yaml` is in `a`, and `b.yaml` in the current folder, `.`.
pub fn folder_of(path: &str) -> &str {
    match path.rfind('/') {
        Some(0) => "/",
        Some(end) => &path[..end],
        None => ".",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_joined_without_detours() {
        let cases = [
            (".", "a.env", "a.env"),
            ("x/y", "../a", "x/a"),
            ("x", "/a/./b", "/a/b"),
            ("..", "../a", "../../a"),
            ("x", "..", "."),
        ];
        for (folder, path, joined) in cases {
            assert_eq!(join(folder, path), joined);
        }
        assert_eq!((folder_of("a/b/c"), folder_of("c"), folder_of("/c")), ("a/b", ".", "/"));
    }
}
