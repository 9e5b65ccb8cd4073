//! The extension `x-sim`: what a simulator must know and a Compose file doesn't say.

use clustersim_base::{Duration, Time};
use clustersim_manifest::{Errors, Node, Path, Value};

use super::fields::Fields;
use super::play::kill;
use super::project::Project;
use super::shape::Shape::{self, *};
use super::shape::{check, key, required};
use super::tree::{entries, items, scalar, wrong};
use crate::docker::host::Act;
use crate::docker::spec::DockerVersion;

/// The section `x-sim` of a file.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// How much time to simulate.
    pub duration: Option<Duration>,
    pub seed: Option<u64>,
    pub docker_version: DockerVersion,
    /// The cores and the memory in bytes of the host.
    pub cpus: Option<u32>,
    pub memory: Option<u64>,
    /// Commands that a person types, and containers that are killed.
    pub steps: Vec<(Time, Act)>,
}

/// The extension `x-sim` of a service: what its containers do.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Conduct {
    /// From the start until health checks succeed. Default 2 s.
    pub ready_after: Option<Duration>,
    /// Health checks never succeed.
    pub never_ready: bool,
    /// How long a container runs before it exits by itself. Default: it never does.
    pub exits_after: Option<Duration>,
    pub exit_code: i32,
    /// Only the first so many runs of a container exit by themselves.
    pub failing_runs: Option<u32>,
    /// From the stop signal to the exit. Default 0 s.
    pub stops_after: Duration,
    /// Only KILL ends it.
    pub ignores_stop: bool,
    /// In bytes.
    pub memory: u64,
    /// Whether the image has a health check of its own.
    pub image_health_check: Option<bool>,
    /// The services without which it does not work.
    pub needs: Vec<Need>,
}

/// What a container does while a service that it needs is not running and ready.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Need {
    pub service: String,
    /// It exits with this code after this time. `None`: it runs on, and its health checks fail.
    pub exits: Option<(Duration, i32)>,
}

const SETTINGS: Shape = Map(&[
    key("cpus", Whole),
    key("dockerVersion", Choice(&["20.10", "current"])),
    key("duration", Text),
    key("memory", Number),
    key("seed", Whole),
    key("steps", List(&Map(&[required("at", Text), key("kill", Text), key("run", Text)]))),
]);

const CONDUCT: Shape = Map(&[
    key("exitCode", Whole),
    key("exitsAfter", Text),
    key("failingRuns", Whole),
    key("ignoresStop", Flag),
    key("imageHealthCheck", Flag),
    key("memory", Number),
    key("needs", Either(&[Unique(&Text), Named(&NEED)])),
    key("neverReady", Flag),
    key("readyAfter", Text),
    key("stopsAfter", Text),
]);

const NEED: Shape = Either(&[Map(&[key("exitCode", Whole), key("exitsAfter", Text)]), Null]);

/// Reads the section `x-sim` of a file.
pub fn settings(node: Option<&Node>, project: &Project, errors: &mut Errors) -> Settings {
    let Some(node) = node else { return Settings::default() };
    let path = Path::new("x-sim");
    let before = errors.count();
    check(node, SETTINGS, &path, errors);
    if errors.count() > before {
        return Settings::default();
    }
    let mut fields = Fields { node, path: &path, errors };
    let mut found = Settings {
        duration: fields.duration("duration"),
        seed: fields.whole("seed"),
        docker_version: fields.text("dockerVersion").and_then(|name| DockerVersion::named(&name)).unwrap_or_default(),
        cpus: fields.whole("cpus"),
        memory: fields.bytes("memory"),
        steps: Vec::new(),
    };
    for (index, step) in node.get("steps").map(items).unwrap_or_default().iter().enumerate() {
        let path = path.key("steps").index(index);
        let mut fields = Fields { node: step, path: &path, errors };
        let Some(at) = fields.duration("at") else { continue };
        let acts = match (fields.text("kill"), fields.text("run")) {
            (Some(service), None) => kill(project, &service),
            (None, Some(line)) => {
                Act::parse(&line, found.docker_version).map(|act| vec![act]).map_err(|refusal| refusal.to_string())
            }
            _ => Err("give either `kill`, a service, or `run`, a docker command".to_owned()),
        };
        match acts {
            Ok(acts) => found.steps.extend(acts.into_iter().map(|act| (Time::ZERO + at, act))),
            Err(message) => errors.push(wrong(step.place, &path, message)),
        }
    }
    found
}

/// Reads the extension `x-sim` of a service.
pub fn conduct(node: &Node, path: &Path, errors: &mut Errors) -> Conduct {
    let before = errors.count();
    check(node, CONDUCT, path, errors);
    if errors.count() > before {
        return Conduct::default();
    }
    let mut fields = Fields { node, path, errors };
    let mut found = Conduct {
        ready_after: fields.duration("readyAfter"),
        never_ready: fields.flag("neverReady").unwrap_or(false),
        exits_after: fields.duration("exitsAfter"),
        exit_code: fields.whole("exitCode").unwrap_or(0),
        failing_runs: fields.whole("failingRuns"),
        stops_after: fields.duration("stopsAfter").unwrap_or(Duration::ZERO),
        ignores_stop: fields.flag("ignoresStop").unwrap_or(false),
        memory: fields.bytes("memory").unwrap_or(0),
        image_health_check: fields.flag("imageHealthCheck"),
        needs: Vec::new(),
    };
    let Some(needs) = node.get("needs") else { return found };
    let path = path.key("needs");
    if let Value::List(names) = &needs.value {
        found.needs = names.iter().map(|name| Need { service: scalar(name), exits: None }).collect();
    }
    for entry in entries(needs) {
        let path = path.key(&entry.key);
        let mut fields = Fields { node: &entry.node, path: &path, errors };
        let code = fields.whole("exitCode").unwrap_or(1);
        let exits = fields.duration("exitsAfter").map(|after| (after, code));
        found.needs.push(Need { service: entry.key.clone(), exits });
    }
    found
}
