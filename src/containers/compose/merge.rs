//! Merges Compose files, and services with those that they extend, by the rules of the
//! specification (<https://github.com/compose-spec/compose-spec/blob/main/13-merge.md>): maps are
//! merged, lists are joined, other values are replaced.

use clustersim_base::{SortedMap, SortedSet};
use clustersim_manifest::{Entry, InputError, Node, Path, Value};

use super::ports;
use super::tree::{get_mut, index_of, items, put, scalar, text, wrong};
use super::volumes;

/// Merges a whole file into the files before it.
pub fn files(base: &mut Node, over: Node) -> Result<(), InputError> {
    merge(base, over, &Path::default(), &[])
}

/// Merges a service, a network or the like into the one that it extends or that was included.
pub fn resource(base: &mut Node, over: Node, section: &str, name: &str) -> Result<(), InputError> {
    merge(base, over, &Path::new(section).key(name), &[section, "*"])
}

/// How the two values of a key are merged where the general rule does not apply.
enum Rule {
    /// Maps are merged, lists joined, other values replaced.
    General,
    Replace,
    /// A value that can be a map or a scalar: two maps are merged, other values replaced.
    MapOrScalar,
    /// Both become maps: `[KEY=value]` and `{KEY: value}` are the same.
    Map,
    /// Both become lists.
    List,
    /// `depends_on` and `networks`: a list of names is a map without settings.
    Names,
    /// A text is the context of a build.
    Build,
    /// Options belong to a driver, so another driver replaces them.
    Logging,
}

/// The rule for the value at a path, in which `*` stands for chosen names.
fn rule(path: &[&str]) -> Rule {
    match path {
        ["services", "*", "command" | "entrypoint"] | ["services", "*", "healthcheck", "test"] => Rule::Replace,
        ["services", "*", "annotations" | "environment" | "extra_hosts" | "labels" | "sysctls"]
        | ["services", "*", "build", "additional_contexts" | "args" | "extra_hosts" | "labels" | "ssh"]
        | ["services", "*", "deploy", "labels"]
        | ["networks" | "volumes", "*", "labels"] => Rule::Map,
        ["services", "*", "dns" | "dns_search" | "env_file" | "label_file" | "tmpfs"] => Rule::List,
        ["services", "*", "depends_on" | "networks" | "models"] => Rule::Names,
        ["services", "*", "ulimits", _] | ["services", "*", "gpus"] | [_, "*", "external"] => Rule::MapOrScalar,
        ["services", "*", "build"] => Rule::Build,
        ["services", "*", "logging"] => Rule::Logging,
        _ => Rule::General,
    }
}

fn merge(base: &mut Node, mut over: Node, path: &Path, pattern: &[&str]) -> Result<(), InputError> {
    // A key without a value leaves the earlier value as it is.
    if over.value == Value::Null && !matches!(rule(pattern), Rule::Replace) {
        return Ok(());
    }
    match rule(pattern) {
        Rule::General => {}
        Rule::Replace => {
            *base = over;
            return Ok(());
        }
        Rule::Map => {
            let separators: &[char] = if pattern.last() == Some(&"extra_hosts") { &['=', ':'] } else { &['='] };
            as_map(base, separators);
            as_map(&mut over, separators);
        }
        Rule::MapOrScalar if base.type_name() == over.type_name() => {}
        Rule::MapOrScalar => {
            *base = over;
            return Ok(());
        }
        Rule::List => {
            as_list(base);
            as_list(&mut over);
        }
        Rule::Names => {
            let is_dependency = pattern.last() == Some(&"depends_on");
            names_as_map(base, is_dependency);
            names_as_map(&mut over, is_dependency);
        }
        Rule::Build => {
            build_as_map(base);
            build_as_map(&mut over);
        }
        Rule::Logging => {
            let driver = |node: &Node| node.get("driver").map(Node::to_json);
            if driver(base).is_some() && driver(&over).is_some() && driver(base) != driver(&over) {
                *base = over;
                return Ok(());
            }
        }
    }
    match (&mut base.value, over.value) {
        (Value::Map(into), Value::Map(added)) => {
            let known = index_of(into);
            for entry in added {
                let Some(old) = known.get(&entry.key).map(|index| &mut into[*index]) else {
                    into.push(entry);
                    continue;
                };
                let chosen = matches!(pattern, ["services" | "networks" | "volumes" | "secrets" | "configs"]);
                if entry.key.starts_with("x-") && !chosen {
                    *old = entry;
                    continue;
                }
                let below: Vec<&str> =
                    pattern.iter().copied().chain([if chosen { "*" } else { entry.key.as_str() }]).collect();
                merge(&mut old.node, entry.node, &path.key(&entry.key), &below)?;
            }
        }
        (Value::List(into), Value::List(added)) => {
            let mut known: SortedSet<String> = into.iter().map(|item| item.to_json().to_string()).collect();
            let is_unified = identity(pattern).is_some();
            into.extend(added.into_iter().filter(|item| known.insert(item.to_json().to_string()) || is_unified));
            unify(into, pattern);
        }
        (Value::Map(_) | Value::List(_), _) => {
            return Err(wrong(over.place, path, format!("cannot override {}", path.as_str())));
        }
        (_, value) => *base = Node { value, place: over.place },
    }
    Ok(())
}

/// What makes two items of a list the same. `None` if only equal items are.
fn identity(pattern: &[&str]) -> Option<fn(&Node) -> String> {
    Some(match pattern {
        ["services", "*", "ports"] => ports::identity,
        ["services", "*", "volumes"] => volumes::target,
        ["services", "*", "secrets" | "configs"] => {
            |node: &Node| node.get("target").or(node.get("source")).map_or_else(|| scalar(node), scalar)
        }
        [
            "services",
            "*",
            "cap_add" | "cap_drop" | "devices" | "dns" | "dns_opt" | "dns_search" | "env_file" | "expose" | "links"
            | "profiles" | "tmpfs",
        ] => |node: &Node| node.get("path").map_or_else(|| node.to_json().to_string().replace('"', ""), scalar),
        _ => return None,
    })
}

/// Drops repeated items of a list, such as two publications of one port. The last one counts, in
/// the place of the first.
fn unify(list: &mut Vec<Node>, pattern: &[&str]) {
    if let Some(identity) = identity(pattern) {
        *list = last_of_each(std::mem::take(list), identity);
    }
}

fn last_of_each<T>(all: Vec<T>, identity: fn(&T) -> String) -> Vec<T> {
    let mut known = SortedMap::new();
    let mut kept = Vec::new();
    for item in all {
        match *known.entry(identity(&item)).or_insert(kept.len()) {
            index if index < kept.len() => kept[index] = item,
            _ => kept.push(item),
        }
    }
    kept
}

/// Turns `[KEY=value, OTHER]` into `{KEY: value, OTHER: null}`. The first of the `separators` that
/// an item has splits it.
pub fn as_map(node: &mut Node, separators: &[char]) {
    let items = match &node.value {
        Value::List(items) => items.as_slice(),
        Value::String(_) => std::slice::from_ref(&*node),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::Map(_) => return,
    };
    let entry = |item: &Node| {
        let whole = scalar(item);
        let (key, value) = match separators.iter().find_map(|separator| whole.split_once(*separator)) {
            Some((key, value)) => (key, Value::String(value.to_owned())),
            // The check of types refuses an item that is a map or a list.
            None if whole.is_empty() => ("", item.value.clone()),
            None => (whole.as_str(), Value::Null),
        };
        Entry { key: key.to_owned(), key_place: item.place, node: Node { value, place: item.place } }
    };
    node.value = Value::Map(last_of_each(items.iter().map(entry).collect(), |entry| entry.key.clone()));
}

/// Turns a single value into a list of one.
pub fn as_list(node: &mut Node) {
    if !matches!(node.value, Value::List(_) | Value::Null) {
        let place = node.place;
        let only = std::mem::replace(node, Node { value: Value::Null, place });
        node.value = Value::List(vec![only]);
    }
}

/// Turns `[db]` into `{db: null}`, or for dependencies into `{db: {condition: service_started}}`.
pub fn names_as_map(node: &mut Node, are_dependencies: bool) {
    let Value::List(_) = &node.value else { return };
    let map = items(node).iter().map(|item| {
        let mut value = Node { value: Value::Null, place: item.place };
        if are_dependencies {
            value.value = Value::Map(Vec::new());
            put(&mut value, "condition", text("service_started"));
        }
        Entry { key: scalar(item), key_place: item.place, node: value }
    });
    node.value = Value::Map(last_of_each(map.collect(), |entry| entry.key.clone()));
}

/// Turns `build: FOLDER` into `build: {context: FOLDER}`.
pub fn build_as_map(node: &mut Node) {
    if let Value::String(_) = node.value {
        let place = node.place;
        let context = std::mem::replace(node, Node { value: Value::Map(Vec::new()), place });
        put(node, "context", context);
    }
}

/// Applies [`unify`] to the lists of all services.
pub fn unify_services(root: &mut Node) {
    let Some(Value::Map(services)) = get_mut(root, "services").map(|node| &mut node.value) else { return };
    for service in services {
        let Value::Map(keys) = &mut service.node.value else { continue };
        for entry in keys {
            if let Value::List(list) = &mut entry.node.value {
                unify(list, &["services", "*", &entry.key]);
            }
        }
    }
}
