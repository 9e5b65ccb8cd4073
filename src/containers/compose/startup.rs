//! Finds the errors that `docker compose config` accepts and `docker compose up` then meets: names
//! of images, contexts of builds, options that the engine refuses, and hooks that fail. Each is
//! kept with the moment at which it ends the command, in Docker's words.

use std::io::ErrorKind;

use clustersim_base::SortedMap;
use clustersim_manifest::{Node, Path, Value};
use clustersim_objects::image_reference;

use super::addresses;
use super::load::Loader;
use super::paths::is_remote;
use super::project::{Health, Project, Service};
use super::software::certain_failure;
use super::sources::{Sources, join};
use super::tree::{entries_at, items, items_at, scalar};
use super::{units, words};
use crate::build::dockerfile::parse;
use crate::build::stages::find;
use crate::build::{Builder, Release};
use crate::docker::endpoints::Endpoint;
use crate::docker::up::Moment;

/// The beginning of an error that Docker Compose got from the engine.
pub const DAEMON: &str = "Error response from daemon";

/// The settings of a service that decide whether its containers can start.
#[derive(Clone, Debug, Default)]
pub struct Startup {
    pub failures: Vec<(Moment, String)>,
    /// The failure that depends on files on the disk, which a saved scenario doesn't have.
    pub build_error: Option<String>,
    pub endpoints: Vec<Endpoint>,
    /// The file replaces the entrypoint of the image.
    pub has_entrypoint: bool,
    /// `tty` or `stdin_open`: a shell without a script waits for input.
    pub has_input: bool,
    pub has_hooks: bool,
}

/// Fills in [`Service::startup`].
pub fn read(model: &Node, project: &mut Project, loader: &mut Loader) {
    let networks = addresses::Networks::read(model, &project.networks);
    let nodes: SortedMap<&str, &Node> =
        entries_at(model, "services").iter().map(|entry| (entry.key.as_str(), &entry.node)).collect();
    for service in &mut project.services {
        let node = nodes[service.name.as_str()];
        if node.get("provider").is_some() {
            continue;
        }
        let is_set = |key: &str| node.get(key).is_some_and(|flag| units::flag(&scalar(flag)) == Ok(true));
        let mut startup = Startup {
            has_entrypoint: node.get("entrypoint").is_some_and(|it| it.value != Value::Null),
            has_input: is_set("tty") || is_set("stdin_open"),
            build_error: build_error(service, node, loader),
            ..Startup::default()
        };
        let prepared = invalid_image(&service.image_in(&project.name), node).or(startup.build_error.clone());
        startup.failures.extend(prepared.map(|message| (Moment::Prepare, message)));
        networks.place(service, node, &mut startup, loader);
        let refused = conflict(service, node).or_else(|| short_timing(service));
        startup.failures.extend(refused.map(|text| (Moment::Create, format!("{DAEMON}: {text}"))));
        hooks(&service.name, node, &mut startup);
        service.startup = startup;
    }
    project.warnings.append(&mut loader.warnings);
}

/// Checks the image of a service, those of its hooks and mounts, and the tags of its build.
fn invalid_image(own: &str, node: &Node) -> Option<String> {
    let of_hooks = items_at(node, "pre_start").iter().filter_map(|hook| hook.get("image"));
    let is_image = |mount: &&Node| mount.get("type").and_then(Node::as_str) == Some("image");
    let mounted = items_at(node, "volumes").iter().filter(is_image).filter_map(|mount| mount.get("source"));
    let others = of_hooks.chain(mounted).map(scalar).filter(|name| !name.is_empty());
    let wrong = |name: String| {
        // A first part with capitals names a registry, which a build doesn't contact.
        let built = name.split_once('/').filter(|_| node.get("build").is_some());
        let checked = built.map_or_else(|| name.clone(), |(first, rest)| format!("{}/{rest}", first.to_lowercase()));
        image_reference::check(&checked).err().map(|why| (name, why))
    };
    if let Some((name, why)) = std::iter::once(own.to_owned()).chain(others).find_map(wrong) {
        return Some(format!("unable to get image '{name}': {DAEMON}: {why}"));
    }
    let (tag, why) = node.at("build.tags").map(items)?.iter().map(scalar).find_map(wrong)?;
    Some(format!("invalid tag \"{tag}\": {why}"))
}

/// Why the image of a service cannot be built, if `up` must build it. An image with a name of its
/// own is pulled first, so a fault of its build is only a warning.
fn build_error(service: &Service, node: &Node, loader: &mut Loader) -> Option<String> {
    if let Some(given) = node.at("x-sim.buildError") {
        return Some(scalar(given));
    }
    let build = node.get("build")?;
    let message = unbuildable(&loader.sources, service.build.as_deref()?, build)?;
    if service.image.is_none() || node.get("pull_policy").and_then(Node::as_str) == Some("build") {
        return Some(message);
    }
    let path = Path::new("services").key(&service.name).key("build");
    loader.warn(
        build.place,
        path.as_str(),
        format!("{message}; up fails unless the image is on the host or is pulled"),
    );
    None
}

fn unbuildable(sources: &Sources, context: &str, build: &Node) -> Option<String> {
    let is_missing = |path: &str| sources.read(path).is_err_and(|error| error.kind() == ErrorKind::NotFound);
    // A project inside a scenario has no files at all.
    if is_remote(context) || context.starts_with('~') || is_missing(".") {
        return None;
    }
    if is_missing(context) || sources.read(context).is_ok() {
        return Some(format!("unable to prepare context: path \"{context}\" not found"));
    }
    let given = |key: &str| build.get(key).map(scalar).filter(|text| !text.is_empty());
    if given("dockerfile_inline").is_some() {
        return None;
    }
    let name = given("dockerfile").unwrap_or_else(|| "Dockerfile".to_owned());
    let path = join(context, &name);
    // BuildKit also accepts the usual name in lower case.
    let other = path.strip_suffix("Dockerfile").map(|folder| format!("{folder}dockerfile"));
    if is_missing(&path) && other.is_none_or(|other| is_missing(&other)) {
        return Some(format!("failed to solve: failed to read dockerfile: open {path}: no such file or directory"));
    }
    let target = given("target")?;
    let text = String::from_utf8(sources.read(&path).ok()?).ok()?;
    let file = parse(&text, (Builder::BuildKit, Release::Current)).ok()?;
    find(&file.stages, &target)
        .is_none()
        .then(|| format!("failed to solve: target stage \"{target}\" could not be found"))
}

/// A container that uses the network of another has no settings of its own for it (moby
/// `runconfig/hostconfig.go`).
fn conflict(service: &Service, node: &Node) -> Option<String> {
    let mode = service.networks.first()?;
    if !mode.starts_with("service:") && !mode.starts_with("container:") {
        return None;
    }
    let is_given = |key: &str| {
        node.get(key).is_some_and(|it| !scalar(it).is_empty() || items(it).len() + entries_at(node, key).len() > 0)
    };
    let conflicts = [
        ("hostname", "hostname and the network mode"),
        ("dns", "dns and the network mode"),
        ("extra_hosts", "custom host-to-IP mapping and the network mode"),
        ("ports", "port publishing and the container type network mode"),
        ("expose", "port exposing and the container type network mode"),
    ];
    conflicts.iter().find(|(key, _)| is_given(key)).map(|(_, text)| format!("conflicting options: {text}"))
}

/// The engine refuses timings of health checks below a millisecond (moby `daemon/container.go`).
fn short_timing(service: &Service) -> Option<String> {
    let (Health::Check(check) | Health::OfImage(check)) = &service.health else { return None };
    let timings = [
        ("Interval", check.interval),
        ("Timeout", check.timeout),
        ("StartPeriod", check.start_period),
        ("StartInterval", check.start_interval),
    ];
    let (name, _) = timings.into_iter().find(|(_, span)| span.nanos() > 0 && span.as_millis() == 0)?;
    Some(format!("{name} in Healthcheck cannot be less than 1ms"))
}

/// Notes the hooks that cannot succeed. Others are assumed to succeed at once.
fn hooks(service: &str, node: &Node, startup: &mut Startup) {
    let kinds =
        [("pre_start", Moment::BeforeStart), ("post_start", Moment::AfterStart), ("pre_stop", Moment::BeforeStop)];
    for (key, moment) in kinds {
        for (index, hook) in items_at(node, key).iter().enumerate() {
            startup.has_hooks = true;
            let Some(command) = hook.get("command") else { continue };
            let listed = || items(command).iter().map(scalar).collect();
            let words: Vec<String> =
                command.as_str().map_or_else(listed, |line| words::split(line).unwrap_or_default());
            let Some(code) = certain_failure(&words) else { continue };
            let message = match moment == Moment::BeforeStart {
                true => format!("service \"{service}\" pre_start[{index}] exited with code {code}"),
                false => format!("{service} hook exited with status {code}"),
            };
            startup.failures.push((moment, message));
        }
    }
}
