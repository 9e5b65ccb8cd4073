//! The fields whose live values a sync keeps: `spec.ignore` of a Kustomization, and the
//! `ignoreDifferences` of an Application with `RespectIgnoreDifferences`.
//!
//! A jq expression is evaluated if it is a path, which may contain `select(.KEY == "VALUE")`. Other
//! expressions and `managedFieldsManagers` are assumed to cover no changed field.

use clustersim_manifest::Node;
use clustersim_objects::print::look::Look;
use clustersim_objects::selector;
use clustersim_whatif::change::input::Document;
use regex_lite::Regex;
use serde_json::{Value, json};

use super::glob;

/// An entry of such a list, as it is written.
#[derive(Clone, PartialEq)]
pub enum IgnoreRule {
    Flux(Value),
    ArgoCd(Value),
}

#[derive(PartialEq, Debug)]
enum Segment {
    /// A key, or a position in a list.
    Named(String),
    EachItem,
    /// jq's `select(.KEY == "VALUE")`.
    Select(String, String),
}

impl IgnoreRule {
    /// Returns `wanted` with the values that `live` has in the ignored fields.
    pub fn apply(
        rules: &[IgnoreRule],
        live: Option<&Document>,
        wanted: &Document,
        assumptions: &mut Vec<String>,
    ) -> Document {
        let mut result = wanted.clone();
        let mut new = wanted.node.to_json();
        let Some(old) = live.map(|live| live.node.to_json()).filter(|old| *old != new) else { return result };
        for path in rules.iter().filter(|rule| rule.selects(wanted)).flat_map(IgnoreRule::paths) {
            match path {
                Some(path) => restore(&path, &old, &mut new),
                None => assumptions.push(format!(
                    "the ignoreDifferences that can't be evaluated cover no change of {}",
                    wanted.title()
                )),
            }
        }
        if new != wanted.node.to_json() {
            result.origin = Some(wanted.place(wanted.node.place));
            result.node = Node::from_json(&new);
        }
        result
    }

    /// Whether it has the same target as another rule, and at least its paths.
    pub fn covers(&self, other: &IgnoreRule) -> bool {
        let [own, other] = [self, other].map(IgnoreRule::written);
        let has_paths =
            |(field, paths): &(&str, &Value)| paths.list("").iter().all(|path| own.list(field).contains(path));
        ["group", "kind", "name", "namespace", "target"].iter().all(|field| own[field] == other[field])
            && other.pairs("").iter().all(has_paths)
    }

    fn written(&self) -> &Value {
        let (IgnoreRule::Flux(rule) | IgnoreRule::ArgoCd(rule)) = self;
        rule
    }

    fn selects(&self, document: &Document) -> bool {
        let [group, kind, namespace, name] = document.id();
        match self {
            IgnoreRule::ArgoCd(rule) => {
                glob::matches(rule.text("group"), group)
                    && glob::matches(rule.text("kind"), kind)
                    && ["", namespace].contains(&rule.text("namespace"))
                    && ["", name].contains(&rule.text("name"))
            }
            IgnoreRule::Flux(rule) => {
                let target = &rule["target"];
                let version = document.text("apiVersion").rsplit('/').next().unwrap_or_default();
                let fits = |(field, own): (&str, &str)| {
                    let pattern = target.text(field);
                    pattern.is_empty() || Regex::new(&format!("^(?:{pattern})$")).is_ok_and(|it| it.is_match(own))
                };
                let is_selected = |field: &str, map: &str| {
                    let object = json!({ "metadata": { "labels": document.node.at(map).map(Node::to_json) } });
                    selector::parse(target.text(field)).is_ok_and(|it| it.matches_json(&object))
                };
                [("group", group), ("version", version), ("kind", kind), ("namespace", namespace), ("name", name)]
                    .into_iter()
                    .all(fits)
                    && is_selected("labelSelector", "metadata.labels")
                    && is_selected("annotationSelector", "metadata.annotations")
            }
        }
    }

    /// `None` stands for fields that only jq or the live object could name.
    fn paths(&self) -> Vec<Option<Vec<Segment>>> {
        let rule = self.written();
        let pointers = rule.list("paths").iter().chain(rule.list("jsonPointers")).map(|it| of_pointer(it.text("")));
        let expressions = rule.list("jqPathExpressions").iter().map(|it| of_jq(it.text("")));
        pointers.chain(expressions).chain(rule.list("managedFieldsManagers").first().map(|_| None)).collect()
    }
}

fn of_pointer(pointer: &str) -> Option<Vec<Segment>> {
    let segment = |token: &str| Segment::Named(token.replace("~1", "/").replace("~0", "~"));
    Some(pointer.strip_prefix('/')?.split('/').map(segment).collect())
}

fn of_jq(mut expression: &str) -> Option<Vec<Segment>> {
    const KEY: &str = r#"\.(\w+)|\."([^"]*)"|\.?\["([^"]*)"\]"#;
    const ITEMS: &str = r"\.?\[(\d+)\]|\.?\[\]";
    const SELECT: &str = r#"select\(\s*\.(\w+)\s*==\s*"([^"]*)"\s*\)"#;
    let segment = Regex::new(&format!(r"^[\s|]*(?:{KEY}|{ITEMS}|{SELECT})\??\s*")).expect("the pattern is valid");
    let mut path = Vec::new();
    while !expression.is_empty() || path.is_empty() {
        let found = segment.captures(expression)?;
        let mut parts = found.iter().skip(1).flatten().map(|part| part.as_str().to_owned());
        path.push(match (parts.next(), parts.next()) {
            (None, _) => Segment::EachItem,
            (Some(name), None) => Segment::Named(name),
            (Some(key), Some(value)) => Segment::Select(key, value),
        });
        expression = &expression[found[0].len()..];
    }
    Some(path)
}

/// A field that `old` lacks stays new. The live object may lack it too, and then gets it.
fn restore(path: &[Segment], old: &Value, new: &mut Value) {
    if old.is_null() {
        return;
    }
    let Some((first, rest)) = path.split_first() else { return new.clone_from(old) };
    match (first, new) {
        (Segment::Named(key), Value::Object(fields)) => {
            if fields.contains_key(key) || (rest.is_empty() && !old[key].is_null()) {
                restore(rest, &old[key], fields.entry(key).or_insert(Value::Null));
            }
        }
        (Segment::Named(position), Value::Array(items)) => {
            if let Some(position) = position.parse::<usize>().ok().filter(|position| *position < items.len()) {
                restore(rest, &old[position], &mut items[position]);
            }
        }
        (Segment::EachItem, Value::Array(items)) => {
            for (position, item) in items.iter_mut().enumerate() {
                let named = old.list("").iter().find(|other| other["name"] == item["name"]);
                let earlier = if item.has("name") { named } else { old.get(position) };
                restore(rest, earlier.unwrap_or(&Value::Null), item);
            }
        }
        (Segment::Select(key, value), new) if new[key] == *value => restore(rest, old, new),
        (Segment::Named(_) | Segment::EachItem | Segment::Select(..), _) => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_named_fields_keep_their_old_values() {
        let object =
            |[a, b, c]: [u8; 3]| json!({ "a/a": a, "list": [{ "name": "b", "v": b }, { "name": "c", "v": c }] });
        for (path, expected) in [
            (of_pointer("/a~1a"), [0, 1, 1]),
            (of_pointer("/list/1/v"), [1, 1, 0]),
            (of_pointer("/list/2/v"), [1, 1, 1]),
            (of_jq(r#".["a/a"]"#), [0, 1, 1]),
            (of_jq(".list[]?.v"), [1, 0, 0]),
            (of_jq(r#".list[] | select(.name == "b") | .v"#), [1, 0, 1]),
        ] {
            let mut new = object([1, 1, 1]);
            restore(path.as_ref().unwrap(), &object([0, 0, 0]), &mut new);
            assert_eq!(new, object(expected), "{path:?}");
        }
        assert_eq!([of_jq(""), of_jq(".list | map(.v)"), of_pointer("list")], [None, None, None]);
    }
}
