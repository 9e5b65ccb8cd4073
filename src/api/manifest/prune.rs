//! Removes wrong values from a tree, so that the rest can be checked further. The remaining values
//! keep their positions. Removals from lists shift indexes; [`Pruned::original`] converts a path in
//! the tree to the path in the file.

use clustersim_base::Order;

use super::path::{Path, Step, parse_path};
use super::tree::{Node, Value};

/// A tree from which values have been removed.
#[derive(Clone)]
pub struct Pruned {
    pub root: Node,
    /// The removed list items: path of the list and index, both as in the file.
    items: Vec<(Vec<Step>, usize)>,
    /// The paths of all removed values, as in the file.
    removed: Vec<Vec<Step>>,
}

impl Pruned {
    pub fn new(root: Node) -> Pruned {
        Pruned { root, items: Vec::new(), removed: Vec::new() }
    }

    /// Removes the values at these paths of the current tree. Returns false if one of the paths is
    /// the root or if no path leads to a value.
    pub fn remove(&mut self, paths: &[Vec<Step>]) -> bool {
        if paths.iter().any(Vec::is_empty) {
            return false;
        }
        // Remove the last value first, so that the other indexes stay valid.
        let mut paths = paths.to_vec();
        paths.order();
        paths.dedup();
        let originals: Vec<Vec<Step>> = paths.iter().map(|path| self.original_steps(path)).collect();
        let mut any = false;
        for (path, original) in paths.into_iter().zip(originals).rev() {
            if take(&mut self.root, &path) {
                any = true;
                if let Some((Step::Index(index), list)) = original.split_last() {
                    self.items.push((list.to_vec(), *index));
                }
                self.removed.push(original);
            }
        }
        any
    }

    /// Converts a path in the current tree to the path in the file.
    pub fn original(&self, path: &str) -> String {
        match parse_path(path) {
            Ok(steps) if !self.items.is_empty() => Path::of(&self.original_steps(&steps)).as_str().to_owned(),
            _ => path.to_owned(),
        }
    }

    /// Whether the value at this path of the file, or a value inside it, was removed. Further
    /// errors about it may be consequences of the removal.
    pub fn has_removed(&self, original: &str) -> bool {
        let steps = parse_path(original).unwrap_or_default();
        self.removed.iter().any(|removed| removed.starts_with(&steps))
    }

    fn original_steps(&self, steps: &[Step]) -> Vec<Step> {
        let mut original: Vec<Step> = Vec::with_capacity(steps.len());
        for step in steps {
            let step = match step {
                Step::Key(_) | Step::Name(_) => step.clone(),
                Step::Index(index) => {
                    let mut gone: Vec<usize> =
                        self.items.iter().filter(|(list, _)| *list == original).map(|(_, index)| *index).collect();
                    gone.order();
                    Step::Index(
                        gone.into_iter().fold(*index, |index, gone| if gone <= index { index + 1 } else { index }),
                    )
                }
            };
            original.push(step);
        }
        original
    }
}

fn take(root: &mut Node, path: &[Step]) -> bool {
    let Some((last, before)) = path.split_last() else { return false };
    let mut node = root;
    for step in before {
        let inner = match (&mut node.value, step) {
            (Value::Map(entries), Step::Key(key)) => {
                entries.iter_mut().find(|entry| entry.key == *key).map(|entry| &mut entry.node)
            }
            (Value::List(items), Step::Index(index)) => items.get_mut(*index),
            _ => None,
        };
        match inner {
            Some(inner) => node = inner,
            None => return false,
        }
    }
    match (&mut node.value, last) {
        (Value::Map(entries), Step::Key(key)) => {
            let count = entries.len();
            entries.retain(|entry| entry.key != *key);
            entries.len() < count
        }
        (Value::List(items), Step::Index(index)) if *index < items.len() => {
            items.remove(*index);
            true
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_of_what_remains_are_those_of_the_file() {
        let tree = serde_json::json!({"a": [0, 1, 2, 3, {"b": 4, "c": 5}]});
        let mut pruned = Pruned::new(Node::from_json(&tree));
        let paths = |texts: &[&str]| texts.iter().map(|text| parse_path(text).unwrap()).collect::<Vec<_>>();
        assert!(pruned.remove(&paths(&["a[0]", "a[2]", "a[4].b"])));
        assert_eq!(pruned.root.to_json(), serde_json::json!({"a": [1, 3, {"c": 5}]}));
        assert_eq!(pruned.original("a[2].c"), "a[4].c");
        assert!(pruned.remove(&paths(&["a[0]"])));
        assert_eq!([0, 1].map(|index| pruned.original(&format!("a[{index}]"))), ["a[3]", "a[4]"]);
        assert!(pruned.has_removed("a[1]") && pruned.has_removed("a[4]") && pruned.has_removed("a"));
        assert!(!pruned.has_removed("a[3]") && !pruned.has_removed("a[4].c"));
        assert!(!pruned.remove(&paths(&["b"])), "the path leads to no value");
    }
}
