//! Reads a service of the merged files.

use clustersim_base::{Duration, Order, SortedMap, SortedSet};
use clustersim_manifest::{Entry, Errors, Node, Path, Value};

use super::check::undefined;
use super::fields::Fields;
use super::merge::{as_map, names_as_map};
use super::ports::{self, Port};
use super::project::{Dependency, Health, Service};
use super::tree::{entries, items, scalar, wrong};
use super::{settings, volumes, words};
use crate::docker::host::Condition;
use crate::docker::launch::Context;
use crate::docker::signal::Signal;
use crate::docker::spec::{HealthCheck, Limits, RestartPolicy};
use crate::shell::survey::Survey;

/// Reads a service. `network_names` has the name on the host for each network of the project.
pub fn read(entry: &Entry, network_names: &SortedMap<String, String>, errors: &mut Errors) -> Service {
    let path = Path::new("services").key(&entry.key);
    let node = &entry.node;
    let place = entry.key_place.or(node.place);
    let mut fields = Fields { node, path: &path, errors };
    let build = node.get("build").map(|build| match build.value {
        Value::Map(_) => build.get("context").map_or_else(|| ".".to_owned(), scalar),
        _ => scalar(build),
    });
    let image = fields.text("image");
    let container_name = node.get("container_name").map(scalar);
    let init = fields.flag("init").unwrap_or(false);
    let stop_grace_period = stop_grace_period(&mut fields);
    let stop_signal = stop_signal(&mut fields);
    if image.is_none() && build.is_none() && node.get("provider").is_none() {
        let message = format!("service \"{}\" has neither an image nor a build context specified", entry.key);
        errors.push(wrong(place, &path, message));
    }
    let (health, command) = (health(node, &path, errors), command(node, &path, errors));
    Service {
        environment: environment(node, command.as_deref(), &health),
        working_dir: node.get("working_dir").map(scalar).unwrap_or_default(),
        name: entry.key.clone(),
        place,
        image,
        build,
        base_image: node
            .at("build.dockerfile_inline")
            .and_then(|it| Some(it.as_str()?.strip_prefix("FROM ")?.to_owned())),
        container_name,
        // A provider is a program on the host, and not a container.
        replicas: if node.get("provider").is_some() { 0 } else { replicas(node, &path, errors) },
        depends_on: dependencies(node),
        health,
        restart: restart(node, &path, errors),
        stop_signal,
        stop_grace_period,
        init,
        limits: limits(node, &path, errors),
        ports: published(node, &path, errors),
        networks: networks(entry, &path, network_names, errors),
        command,
        mounts: volumes::mounts(node),
        startup: Default::default(),
        conduct: node.get("x-sim").map(|given| settings::conduct(given, &path.key("x-sim"), errors)),
    }
}

/// The words of `entrypoint` and `command`. `None` if neither is given, so that those of the image
/// count.
fn command(node: &Node, path: &Path, errors: &mut Errors) -> Option<Vec<String>> {
    let mut found = None;
    for key in ["entrypoint", "command"] {
        let words = match node.get(key) {
            None | Some(Node { value: Value::Null, .. }) => continue,
            Some(Node { value: Value::List(words), .. }) => words.iter().map(scalar).collect(),
            Some(line) => words::split(&scalar(line)).unwrap_or_else(|message| {
                errors.push(wrong(line.place, &path.key(key), message));
                Vec::new()
            }),
        };
        found.get_or_insert_with(Vec::new).extend(words);
    }
    found.filter(|words| !words.is_empty())
}

/// The variables that make a command or a health check predictable. Others may be passwords, and
/// stay out of the run.
fn environment(node: &Node, command: Option<&[String]>, health: &Health) -> Vec<String> {
    let Some(mut given) = node.get("environment").cloned() else { return Vec::new() };
    as_map(&mut given, &['=']);
    let set = || entries(&given).iter().filter(|entry| entry.node.value != Value::Null);
    let environment = set().map(|entry| (entry.key.clone(), String::new())).collect();
    let context = Context { environment, ..Context::default() };
    let test = if let Health::Check(check) = health { Some(check.test.as_slice()) } else { None };
    let needs_them =
        |words: &&[String]| !Survey::of(words).is_predictable() && Survey::within(words, &context).is_predictable();
    let words = command.into_iter().chain(test).filter(needs_them).flatten();
    let names: SortedSet<&str> =
        words.flat_map(|word| word.split(|it: char| !it.is_alphanumeric() && it != '_')).collect();
    set()
        .filter(|entry| names.contains(entry.key.as_str()))
        .map(|entry| format!("{}={}", entry.key, scalar(&entry.node)))
        .collect()
}

/// With a negative period the engine never sends KILL. A year stands for that.
fn stop_grace_period(fields: &mut Fields) -> Option<Duration> {
    match fields.text("stop_grace_period") {
        Some(text) if text.starts_with('-') => Some(Duration::from_secs(365 * 86_400)),
        _ => fields.duration("stop_grace_period"),
    }
}

fn stop_signal(fields: &mut Fields) -> Option<Signal> {
    let name = fields.text("stop_signal")?;
    let signal = Signal::parse(&name);
    if signal.is_none() {
        let place = fields.node.get("stop_signal").and_then(|node| node.place);
        fields.errors.push(wrong(place, &fields.path.key("stop_signal"), format!("invalid signal: {name}")));
    }
    signal
}

/// Reads a number or limit that can stand at two places. They must agree.
fn agreed<T: PartialEq>(
    first: (Option<T>, &str),
    second: (Option<T>, &str),
    (node, path): (&Node, &Path),
    errors: &mut Errors,
) -> Option<T> {
    if let (Some(a), Some(b)) = (&first.0, &second.0)
        && a != b
    {
        let message = format!("can't set distinct values on '{}' and '{}'", first.1, second.1);
        errors.push(wrong(node.place_of(first.1), path, message));
    }
    first.0.or(second.0)
}

fn replicas(node: &Node, path: &Path, errors: &mut Errors) -> u32 {
    let scale = Fields { node, path, errors }.whole("scale");
    let below = path.key("deploy");
    let replicas =
        node.get("deploy").and_then(|deploy| Fields { node: deploy, path: &below, errors }.whole("replicas"));
    agreed((scale, "scale"), (replicas, "deploy.replicas"), (node, path), errors).unwrap_or(1)
}

/// A limit that stands beside `deploy.resources` must be the same there. If only the other limits
/// are there, Docker Compose takes this one for 0.
fn limits(node: &Node, path: &Path, errors: &mut Errors) -> Limits {
    let mut agree = |key: &str, group: &str, name: &str, read: fn(&mut Fields, &str) -> Option<u64>| {
        let own = read(&mut Fields { node, path, errors }, key).filter(|limit| *limit > 0);
        let below = path.join(&format!("deploy.resources.{group}"));
        let deployed = node.at("deploy.resources").and_then(|resources| resources.get(group));
        let other = deployed.map(|node| read(&mut Fields { node, path: &below, errors }, name).unwrap_or(0));
        // Zero means no limit.
        agreed((own, key), (other, &format!("deploy.resources.{group}.{name}")), (node, path), errors)
            .filter(|limit| *limit > 0)
    };
    let milli_cpus = agree("cpus", "limits", "cpus", |fields, key| fields.thousandths(key));
    let memory = agree("mem_limit", "limits", "memory", |fields, key| fields.bytes(key));
    agree("pids_limit", "limits", "pids", |fields, key| {
        // -1 means no limit, too.
        fields.whole::<i64>(key).map(|limit| u64::try_from(limit).unwrap_or(0))
    });
    agree("mem_reservation", "reservations", "memory", |fields, key| fields.bytes(key));
    let cpu_shares = Fields { node, path, errors }.whole("cpu_shares").filter(|shares| *shares > 0);
    Limits { milli_cpus, cpu_shares, memory }
}

/// The conditions that `depends_on` gives, and the services that other keys refer to. Docker
/// Compose starts those first, too (compose-go, `loader/normalize.go`).
fn dependencies(node: &Node) -> Vec<Dependency> {
    let mut found: SortedMap<String, Dependency> = SortedMap::new();
    if let Some(depends_on) = node.get("depends_on") {
        let mut depends_on = depends_on.clone();
        names_as_map(&mut depends_on, true);
        for entry in entries(&depends_on) {
            let condition = match entry.node.get("condition").map(scalar).as_deref() {
                Some("service_healthy") => Condition::Healthy,
                Some("service_completed_successfully") => Condition::CompletedSuccessfully,
                _ => Condition::Started,
            };
            let required = entry.node.get("required").is_none_or(|node| node.value != Value::Bool(false));
            let service = entry.key.clone();
            let restart = entry.node.get("restart").is_some_and(|node| super::units::flag(&scalar(node)) == Ok(true));
            found.insert(
                entry.key.clone(),
                Dependency { service, condition, required, restart, place: entry.key_place },
            );
        }
    }
    let mut implied = |name: &str, place, restart| {
        let service = name.to_owned();
        let dependency = Dependency { service, condition: Condition::Started, required: true, restart, place };
        found.entry(name.to_owned()).or_insert(dependency);
    };
    for link in node.get("links").map(items).unwrap_or_default() {
        let text = scalar(link);
        let aliased = text.split_once(':').filter(|(_, alias)| !alias.contains(':'));
        implied(aliased.map_or(&text, |(name, _)| name), link.place, true);
    }
    for key in ["network_mode", "ipc", "pid", "uts", "cgroup"] {
        if let Some(mode) = node.get(key)
            && let Some(service) = scalar(mode).strip_prefix("service:")
        {
            implied(service, mode.place, true);
        }
    }
    for volumes in node.get("volumes_from").map(items).unwrap_or_default() {
        let text = scalar(volumes);
        if !text.starts_with("container:") {
            implied(text.split(':').next().unwrap_or_default(), volumes.place, false);
        }
    }
    found.into_values().collect()
}

fn health(node: &Node, path: &Path, errors: &mut Errors) -> Health {
    let defaults = HealthCheck::new(Vec::new());
    let Some(check) = node.get("healthcheck") else { return Health::OfImage(defaults) };
    let path = path.key("healthcheck");
    let test = match check.get("test") {
        None => None,
        Some(test) => match &test.value {
            Value::List(words) => Some((test, words.iter().map(scalar).collect::<Vec<String>>())),
            _ => Some((test, vec!["CMD-SHELL".to_owned(), scalar(test)])),
        },
    };
    let mut fields = Fields { node: check, path: &path, errors };
    let is_off = fields.flag("disable").unwrap_or(false);
    // The engine replaces a duration of zero by its default.
    let is_set = |span: &Duration| *span != Duration::ZERO;
    let mut health = HealthCheck {
        interval: fields.duration("interval").filter(is_set).unwrap_or(defaults.interval),
        timeout: fields.duration("timeout").filter(is_set).unwrap_or(defaults.timeout),
        retries: fields.whole("retries").filter(|retries| *retries > 0).unwrap_or(defaults.retries),
        start_period: fields.duration("start_period").unwrap_or(defaults.start_period),
        start_interval: fields.duration("start_interval").filter(is_set).unwrap_or(defaults.start_interval),
        ..defaults
    };
    if is_off {
        return Health::Off;
    }
    let Some((test, words)) = test else { return Health::OfImage(health) };
    if words.is_empty() {
        // An empty list keeps the test of the image.
        return Health::OfImage(health);
    }
    match probe(&words) {
        Ok(Some(test)) => {
            health.test = test;
            return Health::Check(health);
        }
        Ok(None) => {}
        Err(message) => errors.push(wrong(test.place, &path.key("test"), message)),
    }
    Health::Off
}

/// The command of a health check, from the form with `CMD` or `CMD-SHELL`. `None` for `NONE`.
pub fn probe(words: &[String]) -> Result<Option<Vec<String>>, String> {
    match words.split_first().map(|(kind, command)| (kind.as_str(), command)) {
        Some(("NONE", _)) => Ok(None),
        Some(("CMD", command)) => Ok(Some(command.to_vec())),
        Some(("CMD-SHELL", command)) => Ok(Some(vec!["/bin/sh".to_owned(), "-c".to_owned(), command.join(" ")])),
        _ => Err("healthcheck.test must start either by \"CMD\", \"CMD-SHELL\" or \"NONE\"".to_owned()),
    }
}

/// `deploy.restart_policy` has precedence over `restart` (Docker Compose, `pkg/compose/create.go`).
fn restart(node: &Node, path: &Path, errors: &mut Errors) -> RestartPolicy {
    let deployed = node.at("deploy.restart_policy");
    let (name, count, place, path) = match (deployed, node.get("restart")) {
        (Some(policy), _) => {
            let path = path.key("deploy").key("restart_policy");
            let mut fields = Fields { node: policy, path: &path, errors };
            let count = fields.whole("max_attempts").unwrap_or(0);
            (fields.text("condition").unwrap_or_default(), count, policy.place, path)
        }
        (None, Some(restart)) => {
            let text = scalar(restart);
            let (name, count) = text.split_once(':').unwrap_or((&text, "0"));
            (name.to_owned(), count.parse().unwrap_or(0), restart.place, path.key("restart"))
        }
        (None, None) => return RestartPolicy::No,
    };
    match name.as_str() {
        "" | "no" | "none" => RestartPolicy::No,
        "always" | "any" => RestartPolicy::Always,
        "unless-stopped" => RestartPolicy::UnlessStopped,
        "on-failure" => RestartPolicy::OnFailure { max_retries: count },
        _ => {
            let message = format!("invalid restart policy: unknown policy '{name}'");
            let error = wrong(place, &path, message);
            errors.push(error.expecting("one of 'no', 'always', 'on-failure', or 'unless-stopped'"));
            RestartPolicy::No
        }
    }
}

fn published(node: &Node, path: &Path, errors: &mut Errors) -> Vec<Port> {
    let (mut found, mut known) = (Vec::new(), SortedSet::new());
    for (index, entry) in node.get("ports").map(items).unwrap_or_default().iter().enumerate() {
        match ports::read(entry) {
            Ok(ports) => found.extend(ports.into_iter().filter(|port| known.insert(port.clone()))),
            Err(message) => errors.push(wrong(entry.place, &path.key("ports").index(index), message)),
        }
    }
    found
}

/// The names of the networks on the host: by priority, then by name. Docker Compose attaches the
/// container to the first one when it creates it.
fn networks(service: &Entry, path: &Path, names: &SortedMap<String, String>, errors: &mut Errors) -> Vec<String> {
    let (service, node) = (&service.key, &service.node);
    let given = node.get("networks").map(|networks| {
        let mut networks = networks.clone();
        names_as_map(&mut networks, false);
        networks
    });
    if let Some(mode) = node.get("network_mode").filter(|mode| !scalar(mode).is_empty()) {
        if given.is_some_and(|networks| !entries(&networks).is_empty()) {
            let message = format!("service {service} declares mutually exclusive `network_mode` and `networks`");
            errors.push(wrong(mode.place, path, message));
        }
        return vec![scalar(mode)];
    }
    let mut found: Vec<(i64, String)> = Vec::new();
    for entry in given.as_ref().map(entries).unwrap_or_default() {
        let priority = entry.node.get("priority").map(scalar).and_then(|text| text.parse().ok()).unwrap_or(0i64);
        if names.contains_key(&entry.key) {
            found.push((-priority, entry.key.clone()));
        } else {
            let message = format!("service \"{service}\" refers to undefined network {}", entry.key);
            let error = wrong(entry.key_place, &path.key("networks"), message);
            undefined(error, &entry.key, &mut names.keys().map(String::as_str), errors);
        }
    }
    if found.is_empty() {
        found.push((0, "default".to_owned()));
    }
    found.order();
    found.iter().filter_map(|(_, key)| names.get(key).cloned()).collect()
}
