//! Sets of paths in a document, and their format `FieldsV1`.

use clustersim_base::{Order, SortedMap};
use serde_json::{Map, Value};

/// A tree of paths. A step is written as in `FieldsV1`: `f:NAME` for a field, `k:{KEYS}` for an
/// element of a keyed list, `v:VALUE` for an element of a set. No child is empty.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Set {
    /// Whether the path that ends here is in the set.
    pub is_member: bool,
    children: SortedMap<String, Set>,
}

/// The step to the field with this name.
pub fn field_step(name: &str) -> String {
    ["f:", name].concat()
}

impl Set {
    /// The set of only the empty path.
    pub fn member() -> Set {
        Set { is_member: true, children: SortedMap::new() }
    }

    /// The set of one path of fields.
    pub fn of_path(names: &[&str]) -> Set {
        names.iter().rev().fold(Set::member(), |child, name| {
            let mut parent = Set::default();
            parent.put(field_step(name), child);
            parent
        })
    }

    pub fn is_empty(&self) -> bool {
        !self.is_member && self.children.is_empty()
    }

    pub fn has_children(&self) -> bool {
        !self.children.is_empty()
    }

    pub fn child(&self, step: &str) -> Option<&Set> {
        self.children.get(step)
    }

    pub fn children_mut(&mut self) -> impl Iterator<Item = (&String, &mut Set)> {
        self.children.iter_mut()
    }

    /// Sets the paths below a step, if there are any.
    pub fn put(&mut self, step: String, child: Set) {
        if !child.is_empty() {
            self.children.insert(step, child);
        }
    }

    pub fn add(&mut self, other: &Set) {
        self.is_member |= other.is_member;
        for (step, child) in &other.children {
            self.children.entry(step.clone()).or_default().add(child);
        }
    }

    /// Removes the paths of `other`. Longer paths stay.
    pub fn subtract(&mut self, other: &Set) {
        self.is_member &= !other.is_member;
        self.children.retain(|step, child| {
            other.child(step).into_iter().for_each(|other| child.subtract(other));
            !child.is_empty()
        });
    }

    pub fn intersection(&self, other: &Set) -> Set {
        let mut both = Set { is_member: self.is_member && other.is_member, children: SortedMap::new() };
        for (step, child) in &self.children {
            if let Some(other) = other.child(step) {
                both.put(step.clone(), child.intersection(other));
            }
        }
        both
    }

    /// Removes a path of fields, and all paths below it.
    pub fn cut(&mut self, names: &[&str]) {
        let Some((first, rest)) = names.split_first() else {
            *self = Set::default();
            return;
        };
        if let Some((step, mut child)) = self.children.remove_entry(&field_step(first)) {
            child.cut(rest);
            self.put(step, child);
        }
    }

    /// Removes a field of this level, but not the paths below it.
    pub fn release(&mut self, name: &str) {
        if let Some((step, mut child)) = self.children.remove_entry(&field_step(name)) {
            child.is_member = false;
            self.put(step, child);
        }
    }

    /// Reads `FieldsV1`. Steps of unknown sorts are skipped. `None` if it is malformed.
    pub fn read(fields: &Value) -> Option<Set> {
        let mut set = Set::default();
        for (step, below) in fields.as_object()? {
            let step = match step.split_at_checked(2) {
                _ if step == "." => {
                    set.is_member = true;
                    continue;
                }
                Some(("f:", _)) => step.clone(),
                Some((sort @ ("k:" | "v:" | "i:"), json)) => {
                    let value: Value = serde_json::from_str(json).ok()?;
                    let fits = if sort == "k:" { value.is_object() } else { sort == "v:" || value.is_i64() };
                    fits.then(|| format!("{sort}{value}"))?
                }
                Some((sort, _)) if sort.ends_with(':') => continue,
                _ => return None,
            };
            let mut child = Set::read(below)?;
            child.is_member |= child.children.is_empty();
            set.put(step, child);
        }
        Some(set)
    }

    /// Writes `FieldsV1`.
    pub fn write(self) -> Value {
        let mut fields = Map::new();
        if self.is_member && !self.children.is_empty() {
            fields.insert(".".to_owned(), Value::Object(Map::new()));
        }
        for (step, child) in self.children {
            fields.insert(step, child.write());
        }
        Value::Object(fields)
    }

    /// The paths as conflicts show them, such as `.spec.ports[port=53,protocol="TCP"].name`.
    pub fn paths(&self) -> Vec<String> {
        let mut paths = Vec::new();
        self.list("", &mut paths);
        paths
    }

    fn list(&self, prefix: &str, paths: &mut Vec<String>) {
        let mut children: Vec<(&String, &Set)> = self.children.iter().collect();
        children.order_by_key(|(step, _)| leading_number(step));
        let members = children.iter().filter(|(_, child)| child.is_member);
        paths.extend(members.map(|(step, _)| format!("{prefix}{}", step_text(step))));
        for (step, child) in children.iter().filter(|(_, child)| child.has_children()) {
            child.list(&format!("{prefix}{}", step_text(step)), paths);
        }
    }
}

/// The first key of an element, if it is a number: port 80 comes before port 443.
fn leading_number(step: &str) -> Option<u64> {
    step.strip_prefix("k:")?.split([':', ',', '}']).nth(1)?.parse().ok()
}

/// A step as messages show it.
pub fn step_text(step: &str) -> String {
    match step.split_at_checked(2).unwrap_or_default() {
        ("f:", name) => format!(".{name}"),
        ("k:", keys) => {
            let keys: Value = serde_json::from_str(keys).unwrap_or_default();
            let pairs = keys.as_object().into_iter().flatten().map(|(name, value)| format!("{name}={value}"));
            format!("[{}]", pairs.collect::<Vec<_>>().join(","))
        }
        ("v:", value) => format!("[={value}]"),
        (_, index) => format!("[{index}]"),
    }
}
