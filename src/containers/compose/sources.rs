//! The files of a project. All of them share one numbering of lines, so that a value that was
//! merged from several files still has the position that it came from.

use std::io;

use clustersim_manifest::{Document, Errors, InputError, Node, Place, Value, parse_compose};

/// Reads a file by its path. The command line passes one for the disk; tests have their own.
pub type ReadFile<'a> = dyn Fn(&str) -> io::Result<Vec<u8>> + 'a;

/// The files that were read, and the way to read more.
pub struct Sources<'a> {
    read: &'a ReadFile<'a>,
    /// The number of the line before the first one of each file, and the file's name.
    files: Vec<(u32, String)>,
    next: u32,
}

impl<'a> Sources<'a> {
    pub fn new(read: &'a ReadFile<'a>) -> Sources<'a> {
        Sources { read, files: Vec::new(), next: 0 }
    }

    pub fn read(&self, path: &str) -> io::Result<Vec<u8>> {
        (self.read)(path)
    }

    /// The names of all Compose files that were read, in the order of reading.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.files.iter().map(|(_, name)| name.as_str())
    }

    /// Parses a Compose file. The positions in the result are those of the common numbering.
    pub fn parse(&mut self, name: &str, bytes: &[u8]) -> Result<Vec<Document>, Vec<InputError>> {
        let mut errors = Errors::default();
        let mut documents = parse_compose(name, bytes, &mut errors).map_err(|error| vec![error])?;
        if !errors.is_empty() {
            return Err(errors.into_vec());
        }
        let before = self.next;
        let lines = bytes.iter().filter(|byte| **byte == b'\n').count() as u32 + 1;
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
