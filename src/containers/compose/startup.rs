//! Finds the errors that `docker compose config` accepts and `docker compose up` then meets: names
//! of images, options that the engine refuses, and hooks that fail. Each is kept with the moment at
//! which it ends the command, in Docker's words.

use clustersim_base::SortedMap;
use clustersim_manifest::{Node, Path, Value};
use clustersim_objects::image_reference;

use super::load::Loader;
use super::options::{self, options};
use super::project::Project;
use super::software::certain_failure;
use super::tree::{entries_at, entries_mut, items, items_at, put_below, scalar, text};
use super::variables::Scope;
use super::{addresses, stand_ins, units, words};
use crate::docker::client::options::refusal_of_service;
use crate::docker::engine::endpoints::Endpoint;
use crate::docker::engine::resources::Resources;
use crate::docker::up::Moment;

/// The beginning of an error that Docker Compose got from the engine.
pub const DAEMON: &str = "Error response from daemon";

/// The settings of a service that decide whether its containers can start.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Startup {
    pub failures: Vec<(Moment, String)>,
    /// The limits that the engine checks, besides those of memory and CPUs.
    pub resources: Resources,
    pub endpoints: Vec<Endpoint>,
    /// The file replaces the entrypoint of the image.
    pub has_entrypoint: bool,
    /// `tty` or `stdin_open`: a shell without a script waits for input.
    pub has_input: bool,
    pub has_hooks: bool,
}

/// Writes into each service why the engine refuses its containers. This needs all values, so it
/// comes before they are concealed.
pub fn check_options(model: &mut Node, loader: &Loader) {
    for service in entries_mut(model, "services").iter_mut().map(|entry| &mut entry.node) {
        if let Some(error) = refusal_of_service(&options(service)).filter(|_| service.at("x-sim.createError").is_none())
        {
            let values: Vec<_> = options::quoted(service).flat_map(|node| loader.origins.all(node)).collect();
            put_below(service, "x-sim", "createError", text(&stand_ins::messages(error, &values)));
        }
    }
}

/// Warns of files and variables that `up` needs and that are missing. A host that runs the project
/// often has them, although its repository doesn't.
pub fn warn_of_missing(model: &Node, loader: &mut Loader, scope: &Scope) {
    let mut files: SortedMap<String, &Node> = SortedMap::new();
    let mut variables: SortedMap<String, (&str, &Node)> = SortedMap::new();
    for service in entries_at(model, "services").iter().filter(|_| loader.sources.has_disk()) {
        let uses = [
            ("secrets", "secrets", "secret"),
            ("build.secrets", "secrets", "secret"),
            ("configs", "configs", "config"),
        ];
        for (key, section, kind) in uses {
            for name in
                service.node.at(key).into_iter().flat_map(items).map(|item| scalar(item.get("source").unwrap_or(item)))
            {
                let Some(source) = model.get(section).and_then(|all| all.get(&name)) else { continue };
                let path = || Path::new(section).key(&name).as_str().to_owned();
                files.extend(source.get("file").map(|file| (path(), file)));
                variables.extend(source.get("environment").map(|variable| (path(), (kind, variable))));
            }
        }
        for (index, mount) in items_at(&service.node, "volumes").iter().enumerate() {
            // The engine creates the folder of the short form.
            let is_created = mount
                .get("bind")
                .is_some_and(|bind| bind.get("create_host_path").map(scalar).as_deref() != Some("false"));
            let is_bind = mount.get("type").and_then(Node::as_str) == Some("bind");
            let source =
                mount.get("source").filter(|source| is_bind && !is_created && !scalar(source).starts_with('/'));
            files.extend(source.map(|it| {
                (Path::new("services").key(&service.key).key("volumes").index(index).as_str().to_owned(), it)
            }));
        }
    }
    let is_missing = |file: &Node| !scalar(file).starts_with('~') && !std::path::Path::new(&scalar(file)).exists();
    for (path, file) in files.into_iter().filter(|(_, file)| is_missing(file)) {
        let name = loader.origins.concealed(file);
        loader.warn(file.place, &path, format!("bind source path does not exist: {name}; up fails without it"));
    }
    for (path, (kind, variable)) in variables {
        if loader.environments.get(&scalar(variable), scope.environment).is_none() {
            let name = loader.origins.concealed(variable);
            let message = format!("environment variable \"{name}\" required by {kind} is not set; up fails without it");
            loader.warn(variable.place, &path, message);
        }
    }
}

/// Fills in [`super::Service::startup`].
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
            resources: Resources::of_options(&options(node)),
            ..Startup::default()
        };
        let noted = |key: &str| node.get("x-sim")?.get(key).map(scalar);
        let prepared = invalid_image(&service.image_in(&project.name), node).or(noted("buildError"));
        startup.failures.extend(prepared.map(|message| (Moment::Prepare, message)));
        networks.place(service, node, &mut startup, loader);
        startup.failures.extend(noted("createError").map(|message| (Moment::Create, message)));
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
