//! Small changes to trees of values.

use clustersim_base::{SortedMap, SortedSet};
use clustersim_manifest::{Entry, InputError, Node, Path, Value};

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

/// Sets a key of the map at `outer`, which is made if it is missing.
pub fn put_below(node: &mut Node, outer: &str, key: &str, value: Node) {
    if node.get(outer).is_none_or(|map| map.value == Value::Null) {
        put(node, outer, empty_map());
    }
    get_mut(node, outer).into_iter().for_each(|map| put(map, key, value.clone()));
}

/// Removes the values whose paths are in a set. `path` is that of the node itself.
pub fn remove_all(node: &mut Node, path: &Path, paths: &SortedSet<&str>) {
    if paths.range::<&str>(path.as_str()..).next().is_none_or(|next| !next.starts_with(path.as_str())) {
        return;
    }
    let stays = |node: &mut Node, path: Path| {
        remove_all(node, &path, paths);
        !paths.contains(path.as_str())
    };
    match &mut node.value {
        Value::Map(entries) => entries.retain_mut(|entry| stays(&mut entry.node, path.key(&entry.key))),
        Value::List(items) => {
            let mut indexes = 0..;
            items.retain_mut(|item| stays(item, path.index(indexes.next().unwrap_or_default())));
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// The index of each key of a map.
pub fn index_of(entries: &[Entry]) -> SortedMap<String, usize> {
    entries.iter().enumerate().map(|(index, entry)| (entry.key.clone(), index)).collect()
}

/// The entries of the map at a key; none if there is no such map.
pub fn entries_at<'a>(node: &'a Node, key: &str) -> &'a [Entry] {
    node.get(key).map(entries).unwrap_or_default()
}

/// Like [`entries_at`], for changes.
pub fn entries_mut<'a>(node: &'a mut Node, key: &str) -> &'a mut [Entry] {
    if let Some(Node { value: Value::Map(entries), .. }) = get_mut(node, key) { entries } else { &mut [] }
}

/// The items of the list at a key, or the single value that stands for such a list.
pub fn items_at<'a>(node: &'a Node, key: &str) -> &'a [Node] {
    match node.get(key) {
        None | Some(Node { value: Value::Null, .. }) => &[],
        Some(Node { value: Value::List(items), .. }) => items,
        Some(single) => std::slice::from_ref(single),
    }
}

pub fn empty_map() -> Node {
    Node { value: Value::Map(Vec::new()), place: None }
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
