//! The syntax of paths to values, as in `--set`, `--vary` and error messages: `faults[0].at`,
//! `labels["example.com/role"]`, `containers[web].image`.

use super::tree::{Entry, Node, Place, Value};

/// A segment of a path.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Step {
    Key(String),
    Index(usize),
    /// The item of a list that has this name. [`indexed`] replaces it by the item's index; other
    /// functions find nothing there.
    Name(String),
}

/// The path of a value, as text.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Path(String);

impl Path {
    pub fn new(text: &str) -> Path {
        Path(text.to_owned())
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    pub fn key(&self, key: &str) -> Path {
        let plain = !key.is_empty()
            && key.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-' | b'$'));
        Path(match (plain, self.0.is_empty()) {
            (true, true) => key.to_owned(),
            (true, false) => [&self.0, ".", key].concat(),
            (false, _) => format!("{}[{}]", self.0, serde_json::Value::from(key)),
        })
    }

    /// Appends a relative path.
    pub fn join(&self, relative: &str) -> Path {
        Path(match (self.0.as_str(), relative) {
            ("", relative) => relative.to_owned(),
            (base, "") => base.to_owned(),
            (base, relative) if relative.starts_with('[') => format!("{base}{relative}"),
            (base, relative) => format!("{base}.{relative}"),
        })
    }

    pub fn index(&self, index: usize) -> Path {
        Path(format!("{}[{index}]", self.0))
    }

    pub fn of(steps: &[Step]) -> Path {
        steps.iter().fold(Path::default(), |path, step| match step {
            Step::Key(key) => path.key(key),
            Step::Index(index) => path.index(*index),
            Step::Name(name) => Path(format!("{}[{name}]", path.0)),
        })
    }
}

/// Parses a path. Returns an error message if it is malformed.
pub fn parse_path(text: &str) -> Result<Vec<Step>, String> {
    let mut steps = Vec::new();
    let mut rest = text;
    if text.is_empty() {
        return Err("the path is empty".to_owned());
    }
    loop {
        if let Some(inside) = rest.strip_prefix('[') {
            if inside.starts_with('"') {
                let mut stream = serde_json::Deserializer::from_str(inside).into_iter::<String>();
                let key = match stream.next() {
                    Some(Ok(key)) => key,
                    _ => return Err(format!("\"{text}\" has an unfinished quoted key")),
                };
                rest = inside[stream.byte_offset()..]
                    .strip_prefix(']')
                    .ok_or_else(|| format!("\"{text}\" lacks a ']'"))?;
                steps.push(Step::Key(key));
            } else {
                let (item, after) = inside.split_once(']').ok_or_else(|| format!("\"{text}\" lacks a ']'"))?;
                let wrong = || format!("\"{item}\" in \"{text}\" is not an index or a name");
                steps.push(match item.parse() {
                    Ok(index) => Step::Index(index),
                    Err(_) if item.starts_with(|first: char| first.is_ascii_alphanumeric()) && !item.contains('[') => {
                        // A number that is too large is no name.
                        let is_number = item.bytes().all(|byte| byte.is_ascii_digit());
                        Step::Name((!is_number).then(|| item.to_owned()).ok_or_else(wrong)?)
                    }
                    Err(_) => return Err(wrong()),
                });
                rest = after;
            }
        } else {
            let key = match steps.is_empty() {
                true => rest,
                false => rest.strip_prefix('.').ok_or_else(|| format!("\"{text}\" lacks a '.' before \"{rest}\""))?,
            };
            let end = key.find(['.', '[']).unwrap_or(key.len());
            if end == 0 {
                return Err(format!("\"{text}\" has an empty key"));
            }
            steps.push(Step::Key(key[..end].to_owned()));
            rest = &key[end..];
        }
        if rest.is_empty() {
            return Ok(steps);
        }
        if steps.len() > super::MAX_DEPTH {
            return Err(format!("the path is deeper than {} levels", super::MAX_DEPTH));
        }
    }
}

impl Node {
    /// The position of the value at a path. If the value doesn't exist, the position of the nearest
    /// existing value above it.
    pub fn place_of(&self, path: &str) -> Option<Place> {
        let mut node = self;
        let mut place = node.place;
        for step in parse_path(path).unwrap_or_default() {
            match node.child(&step) {
                None => break,
                Some(inner) => {
                    node = inner;
                    place = inner.place.or(place);
                }
            }
        }
        place
    }

    /// The value at a path.
    pub fn at(&self, path: &str) -> Option<&Node> {
        self.follow(&parse_path(path).ok()?)
    }

    /// The value at a parsed path.
    pub fn follow(&self, path: &[Step]) -> Option<&Node> {
        path.iter().try_fold(self, |node, step| node.child(step))
    }

    /// The value that a single path segment leads to.
    pub fn child(&self, step: &Step) -> Option<&Node> {
        match (&self.value, step) {
            (Value::Map(_), Step::Key(key)) => self.get(key),
            (Value::List(items), Step::Index(index)) => items.get(*index),
            _ => None,
        }
    }
}

/// Replaces the names of list items by their indexes. The name of an item is its field `name`, or
/// `metadata.name`. The error message has the nearest name, or all of them.
pub fn indexed(root: &Node, path: &[Step]) -> Result<Vec<Step>, String> {
    let mut node = Some(root);
    let mut walked = Vec::with_capacity(path.len());
    for step in path {
        let step = match step {
            Step::Name(name) => Step::Index(index_of(node, name, Path::of(&walked).as_str())?),
            Step::Key(_) | Step::Index(_) => step.clone(),
        };
        node = node.and_then(|node| node.child(&step));
        walked.push(step);
    }
    Ok(walked)
}

/// The index of the item with this name in the list at `path`.
fn index_of(list: Option<&Node>, name: &str, path: &str) -> Result<usize, String> {
    let items = match list.map(|list| (&list.value, list.type_name())) {
        Some((Value::List(items), _)) => items.as_slice(),
        None | Some((Value::Null, _)) => &[],
        Some((_, found)) => return Err(format!("\"{path}\" is {found}, it has no item \"{name}\"")),
    };
    let name_of = |item: &Node| item.at("name").or_else(|| item.at("metadata.name"))?.as_str().map(str::to_owned);
    let names: Vec<Option<String>> = items.iter().map(name_of).collect();
    if let Some(index) = names.iter().position(|known| known.as_deref() == Some(name)) {
        return Ok(index);
    }
    let known: Vec<&str> = names.iter().flatten().map(String::as_str).collect();
    let hint = match (super::nearest(name, known.iter().copied()), known.is_empty(), items.len()) {
        (Some(near), ..) => format!("did you mean \"{near}\"?"),
        (None, false, _) => format!("expected one of {}", known.join(", ")),
        (None, true, 0) => "the list is empty".to_owned(),
        (None, true, _) => format!("its items have no names, expected an index as in {path}[0]"),
    };
    Err(format!("\"{path}\" has no item \"{name}\" ({hint})"))
}

/// Sets the value at a path. Creates missing maps and lists. An index equal to the length of a list
/// appends to it. The error message names the segment that failed.
pub fn set(root: &mut Node, path: &[Step], value: Node) -> Result<(), String> {
    let mut node = root;
    let mut walked = Path::default();
    for step in path {
        if node.value == Value::Null {
            node.value = match step {
                Step::Key(_) => Value::Map(Vec::new()),
                Step::Index(_) | Step::Name(_) => Value::List(Vec::new()),
            };
        }
        let found = node.type_name();
        match (&mut node.value, step) {
            (Value::Map(entries), Step::Key(key)) => {
                let at = entries.iter().position(|entry| entry.key == *key).unwrap_or_else(|| {
                    entries.push(Entry {
                        key: key.clone(),
                        key_place: None,
                        node: Node { value: Value::Null, place: None },
                    });
                    entries.len() - 1
                });
                node = &mut entries[at].node;
                walked = walked.key(key);
            }
            (Value::List(items), Step::Index(index)) => {
                if *index > items.len() {
                    let walked = walked.as_str();
                    let last = match items.len() {
                        0 => "the list is empty".to_owned(),
                        count => format!("the last entry is {walked}[{}]", count - 1),
                    };
                    return Err(format!("{walked}[{index}] is beyond the list's end: {last}"));
                }
                if *index == items.len() {
                    items.push(Node { value: Value::Null, place: None });
                }
                node = &mut items[*index];
                walked = walked.index(*index);
            }
            (Value::List(_), Step::Key(key)) => {
                let walked = walked.as_str();
                return Err(format!("\"{walked}\" is a list (expected an index, as in {walked}[0].{key})"));
            }
            (_, Step::Key(key)) => {
                return Err(format!("\"{}\" is {found}, it has no field \"{key}\"", walked.as_str()));
            }
            (_, Step::Index(index)) => {
                return Err(format!("\"{}\" is {found}, it has no item [{index}]", walked.as_str()));
            }
            (_, Step::Name(name)) => {
                return Err(format!("\"{}\" has no item \"{name}\"", walked.as_str()));
            }
        }
    }
    *node = value;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_read_as_errors_write_them() {
        let path = Path::new("faults").index(0).key("at").key("example.com/role");
        assert_eq!(path.as_str(), "faults[0].at[\"example.com/role\"]");
        assert_eq!(
            parse_path(path.as_str()).unwrap(),
            [Step::Key("faults".into()), Step::Index(0), Step::Key("at".into()), Step::Key("example.com/role".into())]
        );
        let names = [Step::Key("a".into()), Step::Name("shop/deployment/web".into()), Step::Key("b".into())];
        assert_eq!(parse_path("a[shop/deployment/web].b").unwrap(), names);
        assert_eq!(Path::of(&names).as_str(), "a[shop/deployment/web].b");
        for bad in ["", ".", "a..b", "a[", "a[]", "a[x", "a[-1]", "a[99999999999999999999]", "a[\"x", "a[0]b", "a."] {
            assert!(parse_path(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn setting_makes_what_is_missing_and_refuses_what_cannot_be() {
        let mut root = Node::from_json(&serde_json::json!({"a": [1], "b": "text"}));
        let number = |n: i64| Node::from_json(&serde_json::json!(n));
        set(&mut root, &parse_path("a[1]").unwrap(), number(2)).unwrap();
        set(&mut root, &parse_path("c.d").unwrap(), number(3)).unwrap();
        assert_eq!(root.to_json(), serde_json::json!({"a": [1, 2], "b": "text", "c": {"d": 3}}));
        assert!(set(&mut root, &parse_path("a[9]").unwrap(), number(0)).unwrap_err().contains("beyond"));
        assert!(set(&mut root, &parse_path("b.x").unwrap(), number(0)).unwrap_err().contains("a string"));
        assert!(set(&mut root, &parse_path("a.x").unwrap(), number(0)).unwrap_err().contains("as in a[0].x"));
    }
}
