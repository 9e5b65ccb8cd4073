//! Builds the images of services as `sim build` does, and writes the outcome into the services:
//! the error of the build, or the settings that containers inherit from the image. A saved scenario
//! then needs neither the Dockerfile nor the context.

use std::path::{Path as FilePath, PathBuf};

use clustersim_base::SortedMap;
use clustersim_manifest::{Entry, Node, Path, Value};
use clustersim_objects::image_reference::{is_official, repository};
use serde_json::json;

use super::load::Loader;
use super::merge::{as_map, build_as_map};
use super::paths::is_remote;
use super::sources::join;
use super::stand_ins;
use super::template::Filled;
use super::tree::{entries, entries_at, entries_mut, get_mut, items, put, put_below, remove, scalar, text};
use super::variables::Scope;
use crate::build::config::{Config, HealthConfig};
use crate::build::dockerfile::Fault;
use crate::build::outcome::Image;
use crate::build::stages::SCRATCH;
use crate::build::{Builder, DEFAULT_PLATFORM, Options, disk, question};
use crate::docker::images::runner::HostRunner;
use crate::docker::signal::Signal;

/// The contexts that were listed, by their folder and their file of ignore rules. `None` if a
/// context cannot be read.
type Contexts = SortedMap<(String, Option<PathBuf>), Option<disk::OnDisk>>;

/// The error of a build in the words of Docker Compose.
enum Failure {
    /// The context or the Dockerfile is not there.
    Missing(String),
    Broken(String),
}

/// Builds the image of each service that has `build`. See [`super::Request::no_build`].
pub fn build_all(model: &mut Node, loader: &mut Loader, scope: &Scope, no_build: Option<bool>) {
    share_builds(model);
    let mut contexts = Contexts::new();
    for Entry { key: name, node: service, .. } in entries_mut(model, "services") {
        let Some(written) = get_mut(service, "build") else { continue };
        build_as_map(written);
        let mut build = written.clone();
        for key in ["additional_contexts", "args", "dockerfile", "dockerfile_inline", "target"] {
            remove(written, key);
        }
        if no_build == Some(true) || service.at("x-sim.buildError").is_some() {
            continue;
        }
        let (path, values) = (Path::new("services").key(name).key("build"), complete(&mut build, loader, scope));
        let platform = service.get("platform").map_or_else(|| DEFAULT_PLATFORM.to_owned(), scalar);
        // An image with a name of its own is pulled first, so its Dockerfile need not be there.
        let policy = service.get("pull_policy").and_then(Node::as_str);
        let must_build = service.get("image").is_none() || matches!(policy, Some("build" | "never"));
        match image(&build, &path, platform, loader, &mut contexts) {
            Ok(None) => {}
            Ok(Some(image)) => inherit(service, &image, &values),
            Err(Failure::Missing(error)) if !must_build => {
                let error =
                    stand_ins::messages(error, &values) + "; up fails unless the image is on the host or is pulled";
                loader.warn(build.place, path.as_str(), error);
            }
            Err(Failure::Missing(error) | Failure::Broken(error)) => {
                let way_on = if no_build.is_some() { " (--no-build assumes the images)" } else { "" };
                put_below(service, "x-sim", "buildError", text(&(stand_ins::messages(error, &values) + way_on)));
            }
        }
    }
}

/// Gives the `build` of an image to the services that only name that image.
fn share_builds(model: &mut Node) {
    let name = |service: &Node| service.get("image").map(|it| scalar(it).trim_end_matches(":latest").to_owned());
    let services = entries_at(model, "services").iter();
    let builds: SortedMap<String, Node> =
        services.filter_map(|it| Some((name(&it.node)?, it.node.get("build")?.clone()))).collect();
    for entry in entries_mut(model, "services").iter_mut().filter(|it| it.node.get("build").is_none()) {
        if let Some(build) = name(&entry.node).filter(|image| !image.is_empty()).and_then(|image| builds.get(&image)) {
            put(&mut entry.node, "build", build.clone());
        }
    }
}

/// Turns the lists of a build into maps, and gives arguments without a value that of the variable.
/// Returns the texts with values of variables that can get into the image or into an error.
fn complete(build: &mut Node, loader: &mut Loader, scope: &Scope) -> Vec<Filled> {
    let keys = ["args", "dockerfile_inline", "additional_contexts"];
    let mut values: Vec<Filled> =
        keys.iter().flat_map(|key| build.get(key)).flat_map(|it| loader.origins.all(it)).collect();
    for key in ["args", "additional_contexts"] {
        get_mut(build, key).into_iter().for_each(|pairs| as_map(pairs, &['=']));
    }
    for Entry { key, node, .. } in entries_mut(build, "args").iter_mut().filter(|it| it.node.value == Value::Null) {
        if let Some(value) = loader.environments.take(key, scope) {
            values.extend((!value.is_empty()).then(|| Filled::of_variable(key, &value)));
            *node = text(&value);
        }
    }
    values
}

/// The image of a build. `None` if the Dockerfile is out of reach, or is in another language.
fn image(
    build: &Node,
    path: &Path,
    platform: String,
    loader: &mut Loader,
    contexts: &mut Contexts,
) -> Result<Option<Image>, Failure> {
    let given = |key: &str| build.get(key).map(scalar).filter(|text| !text.is_empty());
    let folder = given("context").unwrap_or_else(|| ".".to_owned());
    let is_local = !is_remote(&folder) && !folder.starts_with('~') && loader.sources.has_disk();
    if is_local && (loader.sources.is_missing(&folder) || loader.sources.read(&folder).is_ok()) {
        return Err(Failure::Missing(format!("unable to prepare context: path \"{folder}\" not found")));
    }
    let mut name = join(&folder, &given("dockerfile").unwrap_or_else(|| "Dockerfile".to_owned()));
    // BuildKit also accepts the usual name in lower case.
    if let Some(lower) = name.strip_suffix("Dockerfile").map(|folder| format!("{folder}dockerfile"))
        && is_local
        && loader.sources.is_missing(&name)
        && !loader.sources.is_missing(&lower)
    {
        name = lower;
    }
    let (shown, bytes) = match given("dockerfile_inline") {
        // A saved scenario may have stand-ins for the values of variables.
        Some(inline) if !loader.sources.has_disk() && inline.contains('%') => return Ok(None),
        Some(inline) => ("dockerfile_inline", inline.into_bytes()),
        None if !is_local => return Ok(None),
        None => match loader.sources.read(&name) {
            Ok(bytes) => (name.as_str(), bytes),
            Err(error) => {
                let why = super::io_message(&error);
                return Err(Failure::Missing(format!(
                    "failed to solve: failed to read dockerfile: open {name}: {why}"
                )));
            }
        },
    };
    let first = String::from_utf8_lossy(&bytes).lines().next().unwrap_or_default().replace(' ', "");
    if first.starts_with("#syntax=") && !first.contains("docker/dockerfile") {
        let message = "the Dockerfile has a frontend of its own, so its image is assumed".to_owned();
        loader.warn(build.place, path.as_str(), message);
        return Ok(None);
    }
    let (root, dockerfile) = (FilePath::new(&folder), FilePath::new(&name));
    let key =
        (folder.clone(), disk::ignore_files(root, dockerfile, Builder::BuildKit).into_iter().find(|it| it.exists()));
    if is_local && !contexts.contains_key(&key) {
        let listed = disk::list(root, dockerfile);
        match listed.as_ref().err().and_then(|errors| errors.first()) {
            Some(rule) if rule.place.is_some() => return Err(Failure::Broken(format!("failed to solve: {rule}"))),
            Some(error) => {
                loader.warn(build.place, path.as_str(), format!("{error}; the context is assumed to have all files"))
            }
            None => {}
        }
        contexts.insert(key.clone(), listed.ok());
    }
    let pairs = |key: &str| {
        let set = entries_at(build, key).iter().filter(|entry| entry.node.value != Value::Null);
        set.map(|entry| (entry.key.clone(), scalar(&entry.node))).collect::<Vec<_>>()
    };
    let options = Options {
        target: given("target").unwrap_or_default(),
        arguments: pairs("args"),
        platform,
        ..Options::default()
    };
    let context = contexts.get(&key).and_then(Option::as_ref);
    let built = question::image(&bytes, options, context, &pairs("additional_contexts"), &mut HostRunner::default());
    built.map_err(|fault: Fault| Failure::Broken(format!("failed to solve: {}", fault.at(shown))))
}

/// Gives a service the settings of its image that it lacks (moby `daemon/commit.go`, `merge`).
fn inherit(service: &mut Node, image: &Image, values: &[Filled]) {
    let Config { entrypoint, cmd, env, working_dir, stop_signal, healthcheck, .. } = &image.config;
    let words = |words: &[String]| {
        let filled: Vec<Filled> = words.iter().map(|word| Filled::traced(word, values)).collect();
        json!(stand_ins::command("", &filled))
    };
    let is_known =
        |text: &&String| !text.is_empty() && !text.contains('$') && Filled::traced(text, values).uses.is_empty();
    let has_words =
        |key: &str| service.get(key).is_some_and(|node| !items(node).is_empty() || !scalar(node).is_empty());
    let (has_entrypoint, has_command) = (has_words("entrypoint"), has_words("command"));
    if !has_entrypoint && !has_command && !cmd.is_empty() {
        put(service, "command", Node::from_json(&words(cmd)));
    } else if !has_entrypoint && !has_command && entrypoint.is_empty() && image.unknown_base.is_none() {
        put_below(service, "x-sim", "createError", text("Error response from daemon: no command specified"));
    }
    let inherited = [
        ("entrypoint", (!entrypoint.is_empty()).then(|| words(entrypoint))),
        ("working_dir", Some(working_dir).filter(|folder| is_known(folder) && *folder != "/").map(|it| json!(it))),
        (
            "stop_signal",
            Some(stop_signal).filter(|name| is_known(name) && Signal::parse(name).is_some()).map(|it| json!(it)),
        ),
    ];
    for (key, value) in inherited {
        if let Some(value) = value.filter(|_| service.get(key).is_none_or(|own| own.value == Value::Null)) {
            put(service, key, Node::from_json(&value));
        }
    }
    // A command may write to the volumes of the image.
    if !image.config.volumes.is_empty() {
        remove(service, "read_only");
    }
    // The variables of `env_file` have precedence, and are not kept.
    let has_files = service.get("env_file").is_some();
    for (name, value) in env.iter().filter(|pair| !has_files && is_known(pair)).filter_map(|pair| pair.split_once('='))
    {
        get_mut(service, "environment").into_iter().for_each(|own| as_map(own, &['=']));
        if name != "PATH" && entries_at(service, "environment").iter().all(|own| own.key != name) {
            put_below(service, "environment", name, text(value));
        }
    }
    // The command and the health check of other images are unknown.
    let base =
        image.unknown_base.as_deref().map_or(Some(SCRATCH.to_owned()), |it| is_official(it).then(|| repository(it)));
    let none = base.as_ref().map(|_| HealthConfig { test: vec!["NONE".to_owned()], ..HealthConfig::default() });
    if let Some(check) = healthcheck.as_ref().or(none.as_ref()) {
        inherit_health(service, check, words(&check.test));
    }
    base.into_iter().for_each(|base| put_below(service, "build", "dockerfile_inline", text(&format!("FROM {base}"))));
}

/// Each field of a health check that a service leaves out is that of its image.
fn inherit_health(service: &mut Node, check: &HealthConfig, test: serde_json::Value) {
    let nanos = |nanos: u64| (nanos > 0).then(|| json!(format!("{nanos}ns")));
    let fields = [
        ("test", Some(test)),
        ("interval", nanos(check.interval)),
        ("timeout", nanos(check.timeout)),
        ("start_period", nanos(check.start_period)),
        ("start_interval", nanos(check.start_interval)),
        ("retries", (check.retries > 0).then(|| json!(check.retries))),
    ];
    for (key, value) in fields {
        let mut own = service.get("healthcheck").map(entries).unwrap_or_default().iter();
        let is_set = own.any(|entry| entry.key == key && entry.node.value != Value::List(Vec::new()));
        value
            .filter(|_| !is_set)
            .into_iter()
            .for_each(|value| put_below(service, "healthcheck", key, Node::from_json(&value)));
    }
}
