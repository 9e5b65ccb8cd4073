//! Finds valid YAML that Docker Compose refuses: empty documents, and keys that are not texts.

use clustersim_manifest::{Document, Errors, InputError, Node, Path, Place, Value};

use super::tree::{entries, items};

pub fn check(file: &str, text: &str, documents: &[Document], errors: &mut Errors) {
    if let Some(line) = empty_document(text) {
        let message = "top-level object must be a mapping".to_owned();
        errors.push(InputError::new(file, Some(Place { line, column: 1 }), "", message).expecting("no \"---\" here"));
    }
    let mut keys = clustersim_base::SortedMap::new();
    for document in documents {
        numeric_keys(&document.root, &Path::default(), &mut |place, path| _ = keys.insert(place, path.clone()));
    }
    // The tree has texts as keys, so only the file shows whether they have quotes.
    let mut place = Place { line: 1, column: 1 };
    for letter in text.chars().take_while(|_| !keys.is_empty()) {
        if letter.is_ascii_alphanumeric()
            && let Some(path) = keys.get(&place)
        {
            let error = InputError::new(file, Some(place), path.as_str(), "non-string key".to_owned());
            errors.push(error.expecting("quotes around it"));
        }
        place = match letter {
            '\n' => Place { line: place.line + 1, column: 1 },
            _ => Place { column: place.column + 1, ..place },
        };
    }
}

/// The line of the first `---` that has no content after it.
fn empty_document(text: &str) -> Option<u32> {
    let is_blank = |text: &str| text.trim_start().is_empty() || text.trim_start().starts_with('#');
    let mut open = None;
    for (line, number) in text.lines().zip(1..).filter(|(line, _)| !is_blank(line)) {
        let is_marker = line.strip_prefix("---").is_some_and(is_blank);
        if is_marker && open.is_some() {
            break;
        }
        open = is_marker.then_some(number);
    }
    open
}

/// Reports the keys that are numbers or booleans unless they have quotes.
fn numeric_keys(node: &Node, path: &Path, report: &mut dyn FnMut(Place, &Path)) {
    let is_inner = |node: &Node| matches!(node.value, Value::Map(_) | Value::List(_));
    for entry in entries(node) {
        let is_number = entry.key.starts_with(|first: char| first.is_ascii_digit()) && entry.key.parse::<f64>().is_ok();
        if let Some(place) = entry.key_place.filter(|_| is_number || matches!(entry.key.as_str(), "true" | "false")) {
            report(place, &path.key(&entry.key));
        }
        if is_inner(&entry.node) {
            numeric_keys(&entry.node, &path.key(&entry.key), report);
        }
    }
    for (index, item) in items(node).iter().enumerate().filter(|(_, item)| is_inner(item)) {
        numeric_keys(item, &path.index(index), report);
    }
}
