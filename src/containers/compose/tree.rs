//! Small changes to trees of values.

use clustersim_manifest::{Entry, InputError, Node, Path, Step, Value, parse_path};

/// An error about a value. Its place is one of the common numbering of `sources.rs`.
pub fn wrong(place: Option<clustersim_manifest::Place>, path: &Path, message: String) -> InputError {
    InputError::new("", place, path.as_str(), message)
}

/// The entries of a map; none for another value.
pub fn entries(node: &Node) -> &[Entry] {
    match &node.value {
        Value::Map(entries) => entries,
        _ => &[],
    }
}

/// The items of a list; none for another value.
pub fn items(node: &Node) -> &[Node] {
    match &node.value {
        Value::List(items) => items,
        _ => &[],
    }
}

pub fn get_mut<'a>(node: &'a mut Node, key: &str) -> Option<&'a mut Node> {
    match &mut node.value {
        Value::Map(entries) => entries.iter_mut().find(|entry| entry.key == key).map(|entry| &mut entry.node),
        _ => None,
    }
}

/// Removes a key and returns its value.
pub fn remove(node: &mut Node, key: &str) -> Option<Node> {
    match &mut node.value {
        Value::Map(entries) => {
            let index = entries.iter().position(|entry| entry.key == key)?;
            Some(entries.remove(index).node)
        }
        _ => None,
    }
}

/// Sets the value of a key. The key keeps its place among the others if it exists.
pub fn put(node: &mut Node, key: &str, value: Node) {
    if let Some(old) = get_mut(node, key) {
        *old = value;
    } else if let Value::Map(entries) = &mut node.value {
        entries.push(Entry { key: key.to_owned(), key_place: value.place, node: value });
    }
}

/// Removes the value at a path, if there is one.
pub fn remove_at(root: &mut Node, path: &Path) {
    let Ok(steps) = parse_path(path.as_str()) else { return };
    let Some((last, above)) = steps.split_last() else { return };
    let mut node = root;
    for step in above {
        let inner = match (step, &mut node.value) {
            (Step::Key(key), Value::Map(entries)) => {
                entries.iter_mut().find(|entry| entry.key == *key).map(|entry| &mut entry.node)
            }
            (Step::Index(index), Value::List(items)) => items.get_mut(*index),
            _ => None,
        };
        match inner {
            Some(inner) => node = inner,
            None => return,
        }
    }
    match last {
        Step::Key(key) => {
            remove(node, key);
        }
        Step::Index(index) => {
            if let Value::List(items) = &mut node.value
                && *index < items.len()
            {
                items.remove(*index);
            }
        }
        // The loader makes paths of keys and indexes only.
        Step::Name(_) => {}
    }
}

/// A text without a place in a file.
pub fn text(value: &str) -> Node {
    Node { value: Value::String(value.to_owned()), place: None }
}

/// A scalar as text; empty for null, lists and maps.
pub fn scalar(node: &Node) -> String {
    match &node.value {
        Value::Bool(value) => value.to_string(),
        Value::Number(value) => value.to_string(),
        Value::String(value) => value.clone(),
        Value::Null | Value::List(_) | Value::Map(_) => String::new(),
    }
}
