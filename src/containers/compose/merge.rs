//! Merges Compose files, and services with those that they extend, by the rules of the
//! specification (<https://github.com/compose-spec/compose-spec/blob/main/13-merge.md>): maps are
//! merged, lists are joined, other values are replaced.

use clustersim_manifest::{Entry, InputError, Node, Path, Value};

use super::ports;
use super::tree::{entries, items, put, scalar, text, wrong};
use super::volumes;

/// Merges a whole file into the files before it.
pub fn files(base: &mut Node, over: Node) -> Result<(), InputError> {
    merge(base, over, &Path::default(), &[])
}

/// Merges a service into the one that it extends, or into the same one of an earlier file.
pub fn services(base: &mut Node, over: Node, path: &Path) -> Result<(), InputError> {
    merge(base, over, path, &["services", "*"])
}

/// How the two values of a key are merged where the general rule does not apply.
enum Rule {
    /// Maps are merged, lists joined, other values replaced.
    General,
    Replace,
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
        | ["services", "*", "build", "additional_contexts" | "args" | "extra_hosts" | "labels"]
        | ["services", "*", "deploy", "labels"]
        | ["networks" | "volumes", "*", "labels"] => Rule::Map,
        ["services", "*", "dns" | "dns_search" | "env_file" | "label_file" | "tmpfs"] => Rule::List,
        ["services", "*", "depends_on" | "networks" | "models"] => Rule::Names,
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
            as_map(base);
            as_map(&mut over);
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
            for entry in added {
                let Some(old) = into.iter_mut().find(|old| old.key == entry.key) else {
                    into.push(entry);
                    continue;
                };
                if entry.key.starts_with("x-") {
                    *old = entry;
                    continue;
                }
                let chosen = matches!(pattern, ["services" | "networks" | "volumes" | "secrets" | "configs"]);
                let below: Vec<&str> =
                    pattern.iter().copied().chain([if chosen { "*" } else { entry.key.as_str() }]).collect();
                merge(&mut old.node, entry.node, &path.key(&entry.key), &below)?;
            }
        }
        (Value::List(into), Value::List(mut added)) => {
            into.append(&mut added);
            unify(into, pattern);
        }
        (Value::Map(_) | Value::List(_), _) => {
            return Err(wrong(over.place, path, format!("cannot override {}", path.as_str())));
        }
        (_, value) => *base = Node { value, place: over.place },
    }
    Ok(())
}

/// Drops repeated items of a list, such as two publications of one port. The last one counts, in
/// the place of the first.
pub fn unify(list: &mut Vec<Node>, pattern: &[&str]) {
    let identity: fn(&Node) -> String = match pattern {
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
        _ => return,
    };
    let mut known: Vec<String> = Vec::new();
    let mut kept: Vec<Node> = Vec::new();
    for node in std::mem::take(list) {
        let key = identity(&node);
        match known.iter().position(|known| *known == key) {
            Some(index) => kept[index] = node,
            None => {
                known.push(key);
                kept.push(node);
            }
        }
    }
    *list = kept;
}

/// Turns `[KEY=value, OTHER]` into `{KEY: value, OTHER: null}`.
pub fn as_map(node: &mut Node) {
    let Value::List(items) = &node.value else { return };
    let mut map = Node { value: Value::Map(Vec::new()), place: node.place };
    for item in items {
        let whole = scalar(item);
        let separator = if whole.contains('=') { '=' } else { ':' };
        let (key, value) = match whole.split_once(separator) {
            Some((key, value)) => (key, Value::String(value.to_owned())),
            None => (whole.as_str(), Value::Null),
        };
        put(&mut map, key, Node { value, place: item.place });
    }
    *node = map;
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
    node.value = Value::Map(map.collect());
}

fn build_as_map(node: &mut Node) {
    if let Value::String(_) = node.value {
        let place = node.place;
        let context = std::mem::replace(node, Node { value: Value::Map(Vec::new()), place });
        put(node, "context", context);
    }
}

/// Applies [`unify`] to the lists of all services.
pub fn unify_services(root: &mut Node) {
    let Some(services) = super::tree::get_mut(root, "services") else { return };
    let names: Vec<String> = entries(services).iter().map(|entry| entry.key.clone()).collect();
    for name in names {
        let Some(Value::Map(keys)) = super::tree::get_mut(services, &name).map(|service| &mut service.value) else {
            continue;
        };
        for entry in keys {
            if let Value::List(list) = &mut entry.node.value {
                unify(list, &["services", "*", &entry.key]);
            }
        }
    }
}
