//! Checks that a project makes sense as a whole: references to what is not there, cycles, and names
//! or ports that two containers can't share. The errors have Docker Compose's words.

use clustersim_base::SortedMap;
use clustersim_manifest::{Entry, Errors, InputError, Node, Path};

use super::ports::Port;
use super::project::{Disabled, Service};
use super::tree::{entries, items, scalar, wrong};
use super::volumes::{self, Source};

/// The sections with names that the user chooses.
const NAMED: [&str; 5] = ["services", "networks", "volumes", "secrets", "configs"];

/// Checks names and the settings of volumes, secrets and configs.
pub fn resources(model: &Node, errors: &mut Errors) {
    for section in NAMED {
        for entry in model.get(section).map(entries).unwrap_or_default() {
            let is_plain = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '.' | '_' | '-');
            if entry.key.is_empty() || !entry.key.chars().all(is_plain) {
                let message = format!("additional properties '{}' not allowed", entry.key);
                let error = wrong(entry.key_place, &Path::new(section), message);
                errors.push(error.expecting("a name of letters, digits, '.', '_' and '-'"));
            }
        }
    }
    for (section, sources) in
        [("secrets", &["file", "environment"][..]), ("configs", &["file", "environment", "content"])]
    {
        for entry in model.get(section).map(entries).unwrap_or_default() {
            if !is_external(&entry.node) && sources.iter().all(|source| entry.node.get(source).is_none()) {
                let message = format!("one of {} must be set", sources.join("|"));
                errors.push(wrong(entry.key_place, &Path::new(section).key(&entry.key), message));
            }
        }
    }
    for section in ["networks", "volumes"] {
        for entry in model.get(section).map(entries).unwrap_or_default() {
            let other = ["driver", "driver_opts", "labels"].into_iter().find(|key| entry.node.get(key).is_some());
            if let Some(other) = other.filter(|_| is_external(&entry.node)) {
                let message = format!("conflicting parameters \"external\" and \"{other}\" specified");
                errors.push(wrong(entry.key_place, &Path::new(section).key(&entry.key), message));
            }
        }
    }
}

/// Whether `up` expects that a network, volume, secret or config exists.
pub fn is_external(node: &Node) -> bool {
    node.get("external").is_some_and(|external| scalar(external) != "false")
}

/// Checks what a service refers to in other sections.
pub fn references(model: &Node, service: &Entry, errors: &mut Errors) {
    let path = Path::new("services").key(&service.key);
    let mut refer = |section: &str, kind: &str, name: &str, node: &Node| {
        let known = model.get(section).map(entries).unwrap_or_default();
        if known.iter().all(|entry| entry.key != name) {
            let message = format!("service \"{}\" refers to undefined {kind} {name}", service.key);
            let error = wrong(node.place, &path, message);
            errors.push(error.suggesting(name, known.iter().map(|entry| entry.key.as_str())));
        }
    };
    for (section, kind) in [("secrets", "secret"), ("configs", "config")] {
        for item in service.node.get(section).map(items).unwrap_or_default() {
            refer(section, kind, &item.get("source").map_or_else(|| scalar(item), scalar), item);
        }
    }
    for (index, item) in service.node.get("volumes").map(items).unwrap_or_default().iter().enumerate() {
        match volumes::source(item) {
            Ok(Source::Named(name)) => refer("volumes", "volume", &name, item),
            Ok(Source::Other) => {}
            Err(message) => {
                return errors.push(wrong(item.place, &path.key("volumes").index(index), message));
            }
        }
    }
}

/// The maximum number of containers on a host.
const MAX_CONTAINERS: u64 = 1000;

/// Checks the services that `up` starts, against each other.
pub fn services(services: &[Service], disabled: &[Disabled], errors: &mut Errors) {
    let containers: u64 = services.iter().map(|service| u64::from(service.replicas)).sum();
    if containers > MAX_CONTAINERS {
        let message = format!("{containers} containers are more than the limit of {MAX_CONTAINERS}");
        return errors.push(wrong(services[0].place, &Path::new("services"), message));
    }
    dependencies(services, disabled, errors);
    let path = |service: &Service| Path::new("services").key(&service.name);
    for service in services {
        for need in service.conduct.iter().flat_map(|conduct| &conduct.needs) {
            if services.iter().all(|other| other.name != need.service) {
                let message = format!("service \"{}\" needs undefined service \"{}\"", service.name, need.service);
                let error = wrong(service.place, &path(service).key("x-sim"), message);
                errors.push(error.suggesting(&need.service, services.iter().map(|service| service.name.as_str())));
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
    let mut taken: Vec<(&Port, &Service)> = Vec::new();
    for service in services.iter().filter(|service| service.networks != ["host"] && service.replicas > 0) {
        for port in &service.ports {
            let again = taken.iter().find(|(other, _)| port.conflicts(other)).map(|(_, by)| by.name.as_str());
            let own = (service.replicas > 1 && port.conflicts(port)).then_some(service.name.as_str());
            if let Some(by) = again.or(own) {
                let address = if port.host_ip.is_empty() { "0.0.0.0" } else { &port.host_ip };
                let number = port.published.map_or(port.target, |(first, _)| first);
                let by =
                    if by == service.name { "another container of it".to_owned() } else { format!("service {by}") };
                let message = format!(
                    "Bind for {address}:{number} failed: port is already allocated, since {by} publishes it, too"
                );
                errors.push(wrong(service.place, &path(service).key("ports"), message));
            }
            taken.push((port, service));
        }
    }
}

fn is_container_name(name: &str) -> bool {
    let is_part = |byte: &u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'.' | b'-');
    name.as_bytes().windows(2).any(|pair| pair[0].is_ascii_alphanumeric() && is_part(&pair[1]))
}

fn dependencies(services: &[Service], disabled: &[Disabled], errors: &mut Errors) {
    let before = errors.count();
    for service in services {
        for dependency in &service.depends_on {
            let name = &dependency.service;
            let off = disabled.iter().find(|service| service.name == *name);
            if services.iter().any(|service| service.name == *name) || off.is_some() && !dependency.required {
                continue;
            }
            let message = format!("service \"{}\" depends on undefined service \"{name}\"", service.name);
            let path = Path::new("services").key(&service.name).key("depends_on");
            let error = wrong(dependency.place, &path, message);
            errors.push(match off {
                Some(off) => error.expecting(format!("--profile {}", off.profiles.join(" or --profile "))),
                None => error.suggesting(name, services.iter().map(|service| service.name.as_str())),
            });
        }
    }
    if errors.count() == before
        && let Some(error) = cycle(services)
    {
        errors.push(error);
    }
}

/// Finds services that wait for each other.
fn cycle(services: &[Service]) -> Option<InputError> {
    let mut done: Vec<&str> = Vec::new();
    for service in services {
        let mut chain = Vec::new();
        if let Some(cycle) = follow(services, service, &mut chain, &mut done) {
            let message = format!("dependency cycle detected: {}", cycle.join(" -> "));
            let first = services.iter().find(|service| service.name == cycle[0])?;
            return Some(wrong(first.place, &Path::new("services").key(cycle[0]).key("depends_on"), message));
        }
    }
    None
}

fn follow<'a>(
    services: &'a [Service],
    service: &'a Service,
    chain: &mut Vec<&'a str>,
    done: &mut Vec<&'a str>,
) -> Option<Vec<&'a str>> {
    if done.contains(&service.name.as_str()) {
        return None;
    }
    if let Some(index) = chain.iter().position(|name| *name == service.name) {
        return Some(chain[index..].iter().copied().chain([service.name.as_str()]).collect());
    }
    chain.push(&service.name);
    for dependency in &service.depends_on {
        let next = services.iter().find(|service| service.name == dependency.service);
        if let Some(cycle) = next.and_then(|next| follow(services, next, chain, done)) {
            return Some(cycle);
        }
    }
    chain.pop();
    done.push(&service.name);
    None
}
