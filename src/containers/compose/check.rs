//! Checks that a project makes sense as a whole: references to what is not there, settings that
//! exclude each other, cycles, and names that two containers can't share. The errors have Docker
//! Compose's words.

use clustersim_base::{SortedMap, SortedSet};
use clustersim_manifest::{Entry, Errors, InputError, Node, Path, Value};

use super::limits::MAX_CONTAINERS;
use super::merge::{as_map, names_as_map};
use super::project::{Disabled, Service};
use super::tree::{entries, entries_at, items_at, scalar, wrong};
use super::units;
use super::volumes::{self, Source};

/// The sections whose names have a limited set of characters.
const NAMED: [&str; 4] = ["services", "volumes", "secrets", "configs"];

/// Checks names and the settings of volumes, secrets and configs.
pub fn resources(model: &Node, errors: &mut Errors) {
    for section in NAMED {
        for entry in entries_at(model, section) {
            let is_plain = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '.' | '_' | '-');
            if entry.key.is_empty() || !entry.key.chars().all(is_plain) {
                let message = format!("additional properties '{}' not allowed", entry.key);
                let error = wrong(entry.key_place, &Path::new(section), message);
                errors.push(error.expecting("a name of letters, digits, '.', '_' and '-'"));
            }
        }
    }
    for section in ["networks", "volumes", "secrets", "configs"] {
        for entry in entries_at(model, section) {
            if let Some(message) = contradiction(section, &entry.node) {
                errors.push(wrong(entry.key_place, &Path::new(section).key(&entry.key), message));
            }
        }
    }
}

/// What is wrong with a network, a volume, a secret or a config.
fn contradiction(section: &str, node: &Node) -> Option<String> {
    if node.get("name").zip(node.at("external.name")).is_some_and(|(own, other)| own.value != other.value) {
        return Some("name and external.name conflict; only use name".to_owned());
    }
    let sources: &[&str] = match section {
        "secrets" => &["file", "environment"],
        "configs" => &["file", "environment", "content"],
        "volumes" if is_external(node) => {
            let other = ["driver", "driver_opts", "labels"].into_iter().find(|key| node.get(key).is_some())?;
            return Some(format!("conflicting parameters \"external\" and \"{other}\" specified"));
        }
        _ => return None,
    };
    match sources.iter().filter(|source| node.get(source).is_some()).count() {
        0 if !is_external(node) => Some(format!("one of {} must be set", sources.join("|"))),
        0 | 1 => None,
        _ => Some(format!("{} attributes are mutually exclusive", sources.join("|"))),
    }
}

/// Whether `up` expects that a network, volume, secret or config exists.
pub fn is_external(node: &Node) -> bool {
    node.get("external").is_some_and(|external| units::flag(&scalar(external)) != Ok(false))
}

/// Reports a name that is not defined, with the nearest one that is.
pub fn undefined(error: InputError, name: &str, known: &mut dyn Iterator<Item = &str>, errors: &mut Errors) {
    /// Comparing two names takes quadratic time.
    const MOST_COMPARED: usize = 500;
    let known = known.take(if errors.is_full() { 0 } else { MOST_COMPARED }).filter(|known| known.len() <= 100);
    errors.push(error.suggesting(name, known));
}

/// Checks what the services refer to in other sections, and their settings against each other.
pub fn references(model: &Node, disabled: &[Disabled], errors: &mut Errors) {
    let names = |section: &str| entries_at(model, section).iter().map(|entry| entry.key.as_str()).collect();
    let [secrets, configs, models, volumes]: [SortedSet<&str>; 4] =
        ["secrets", "configs", "models", "volumes"].map(names);
    let is_active = |service: &&Entry| disabled.iter().all(|off| off.name != service.key);
    for service in entries_at(model, "services").iter().filter(is_active) {
        let path = Path::new("services").key(&service.key);
        let mut refer = |known: &SortedSet<&str>, kind: &str, name: &str, node: &Node| {
            if !known.contains(name) {
                let message = format!("service \"{}\" refers to undefined {kind} {name}", service.key);
                let error = wrong(node.get("source").unwrap_or(node).place, &path, message);
                undefined(error, name, &mut known.iter().copied(), errors);
            }
        };
        let of_build = service.node.get("build").map_or(&[][..], |build| items_at(build, "secrets"));
        for (items, known, kind) in [
            (items_at(&service.node, "secrets"), &secrets, "secret"),
            (items_at(&service.node, "configs"), &configs, "config"),
            (of_build, &secrets, "build secret"),
        ] {
            items.iter().for_each(|item| refer(known, kind, &scalar(item.get("source").unwrap_or(item)), item));
        }
        if let Some(mut used) = service.node.get("models").cloned() {
            names_as_map(&mut used, false);
            entries(&used).iter().for_each(|entry| refer(&models, "model", &entry.key, &entry.node));
        }
        for item in items_at(&service.node, "volumes") {
            if let Ok(Source::Named(name)) = volumes::source(item) {
                refer(&volumes, "volume", &name, item);
            }
        }
        mounts(&service.node, &path, errors);
        build(model, service, &path, errors);
        for rule in service.node.get("develop").map_or(&[][..], |develop| items_at(develop, "watch")) {
            let syncs = rule.get("action").is_some_and(|action| scalar(action).starts_with("sync"));
            if syncs && rule.get("target").is_none_or(|target| scalar(target).is_empty()) {
                let message = "target is required for non-rebuild actions".to_owned();
                errors.push(wrong(rule.place, &path.join("develop.watch"), message));
            }
        }
    }
}

/// A path in a container has one mount.
fn mounts(service: &Node, path: &Path, errors: &mut Errors) {
    let mut targets = SortedMap::new();
    for key in ["tmpfs", "volumes"] {
        for (index, item) in items_at(service, key).iter().enumerate() {
            let target = match key {
                "tmpfs" => scalar(item).split(':').next().unwrap_or_default().to_owned(),
                _ => volumes::target(item),
            };
            let at = path.key(key).index(index);
            if let Some(first) = targets.insert(target.clone(), at.clone()) {
                let message = format!("target {target} already mounted as {}", first.as_str());
                errors.push(wrong(item.get("target").unwrap_or(item).place, &at, message));
            }
        }
    }
}

fn build(model: &Node, service: &Entry, path: &Path, errors: &mut Errors) {
    let Some(build) = service.node.get("build").filter(|build| matches!(build.value, Value::Map(_))) else { return };
    let (name, path) = (&service.key, path.key("build"));
    let is_given = |key: &str| build.get(key).is_some_and(|node| !scalar(node).is_empty());
    if is_given("dockerfile") && is_given("dockerfile_inline") {
        let message = format!("service \"{name}\" declares mutually exclusive dockerfile and dockerfile_inline");
        errors.push(wrong(build.place, &path, message));
    }
    let platforms = items_at(build, "platforms");
    if let Some(platform) = service.node.get("platform").filter(|platform| !scalar(platform).is_empty())
        && !platforms.is_empty()
        && platforms.iter().all(|built| built.value != platform.value)
    {
        let message = format!("service.build.platforms MUST include service.platform \"{}\"", scalar(platform));
        errors.push(wrong(platform.place, &path, message));
    }
    let Some(mut contexts) = build.get("additional_contexts").cloned() else { return };
    as_map(&mut contexts, &['=']);
    for Entry { key, node, .. } in entries(&contexts) {
        let Some(other) = node.as_str().and_then(|context| context.strip_prefix("service:")) else { continue };
        let kind = match model.get("services").and_then(|services| services.get(other)) {
            None => "unknown",
            Some(other) if other.get("build").is_none() => "non-buildable",
            Some(_) => continue,
        };
        let message = format!("service \"{name}\" declares {kind} service \"{other}\" as additional contexts {key}");
        errors.push(wrong(node.place, &path, message));
    }
}

/// Checks the services that `up` starts, against each other.
pub fn services(services: &[Service], disabled: &[Disabled], errors: &mut Errors) {
    let containers: u64 = services.iter().map(|service| u64::from(service.replicas)).sum();
    if containers > MAX_CONTAINERS {
        let message = format!("{containers} containers are more than the limit of {MAX_CONTAINERS}");
        let largest = services.iter().max_by_key(|service| service.replicas).and_then(|service| service.place);
        return errors.push(wrong(largest, &Path::new("services"), message));
    }
    let index: Index = services.iter().map(|service| (service.name.as_str(), service)).collect();
    dependencies(&index, disabled, errors);
    let path = |service: &Service| Path::new("services").key(&service.name);
    for service in services {
        for need in service.conduct.iter().flat_map(|conduct| &conduct.needs) {
            if !index.contains_key(need.container.as_str()) {
                let message = format!("service \"{}\" needs undefined service \"{}\"", service.name, need.container);
                let error = wrong(service.place, &path(service).key("x-sim"), message);
                undefined(error, &need.container, &mut index.keys().copied(), errors);
            }
        }
    }
    let mut names: SortedMap<&str, &Service> = SortedMap::new();
    for service in services {
        let Some(name) = &service.container_name else { continue };
        let at = path(service).key("container_name");
        if !is_container_name(name) {
            let message = format!("'{name}' does not match pattern '[a-zA-Z0-9][a-zA-Z0-9_.-]+'");
            errors.push(wrong(service.place, &at, message));
        }
        if service.replicas > 1 {
            let message =
                format!("can't set container_name and scale to {}, as container name must be unique", service.replicas);
            errors.push(wrong(service.place, &at, message));
        }
        if let Some(other) = names.insert(name, service) {
            let message = format!("container name \"{name}\" is already in use by service {}", other.name);
            errors.push(wrong(service.place, &at, message));
        }
    }
}

fn is_container_name(name: &str) -> bool {
    let is_part = |byte: &u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'.' | b'-');
    name.as_bytes().windows(2).any(|pair| pair[0].is_ascii_alphanumeric() && is_part(&pair[1]))
}

/// The services by name.
type Index<'a> = SortedMap<&'a str, &'a Service>;

fn dependencies(services: &Index, disabled: &[Disabled], errors: &mut Errors) {
    let before = errors.count();
    let disabled: SortedMap<&str, &Disabled> = disabled.iter().map(|off| (off.name.as_str(), off)).collect();
    for service in services.values() {
        for dependency in &service.depends_on {
            let name = dependency.service.as_str();
            let off = disabled.get(name);
            if services.contains_key(name) || off.is_some() && !dependency.required {
                continue;
            }
            let message = format!("service \"{}\" depends on undefined service \"{name}\"", service.name);
            let path = Path::new("services").key(&service.name).key("depends_on");
            let error = wrong(dependency.place, &path, message);
            match off {
                Some(off) => errors.push(error.expecting(format!("--profile {}", off.profiles.join(" or --profile ")))),
                None => undefined(error, name, &mut services.keys().copied(), errors),
            }
        }
    }
    if errors.count() > before {
        return;
    }
    let mut is_done = SortedMap::new();
    if let Some(cycle) = services.keys().find_map(|name| follow(services, name, &mut Vec::new(), &mut is_done)) {
        let message = format!("dependency cycle detected: {}", cycle.join(" -> "));
        errors.push(wrong(services[cycle[0]].place, &Path::new("services").key(cycle[0]).key("depends_on"), message));
    }
}

/// Finds services that wait for each other. `is_done` is false for those of the `chain`.
fn follow<'a>(
    services: &Index<'a>,
    name: &'a str,
    chain: &mut Vec<&'a str>,
    is_done: &mut SortedMap<&'a str, bool>,
) -> Option<Vec<&'a str>> {
    match is_done.get(name) {
        Some(true) => return None,
        Some(false) => return Some(chain.iter().copied().skip_while(|link| *link != name).chain([name]).collect()),
        None => is_done.insert(name, false),
    };
    chain.push(name);
    let mut needed = services.get(name).into_iter().flat_map(|service| &service.depends_on);
    let cycle = needed.find_map(|dependency| follow(services, &dependency.service, chain, is_done));
    chain.pop();
    is_done.insert(name, true);
    cycle
}
