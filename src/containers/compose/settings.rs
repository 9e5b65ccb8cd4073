//! The extension `x-sim`: what a simulator must know and a Compose file doesn't say.

use clustersim_base::{Duration, SortedSet, Time};
use clustersim_manifest::{Errors, Node, Path, Value};

use super::fields::Fields;
use super::project::Project;
use super::run::{self, kill};
use super::shape::Shape::{self, *};
use super::shape::{check, key, required};
use super::tree::{entries, items, scalar, wrong};
use crate::docker::host::Act;
use crate::docker::program::{Conduct, Need};
use crate::docker::spec::DockerVersion;
use crate::docker::up::Stack;

/// The most steps of a file. Each command of Docker Compose looks at every service.
const MAX_STEPS: usize = 1000;

/// The section `x-sim` of a file.
#[derive(Clone, Debug, Default, PartialEq)]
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
    /// The commands whose failure does not fail the run.
    pub may_fail: SortedSet<String>,
}

const SETTINGS: Shape = Map(&[
    key("cpus", Whole),
    key("dockerVersion", Choice(&["20.10", "current"])),
    key("duration", Text),
    key("memory", Number),
    key("seed", Whole),
    key("steps", List(&Map(&[required("at", Text), key("kill", Text), key("mayFail", Flag), key("run", Text)]))),
]);

const CONDUCT: Shape = Map(&[
    key("buildError", Text),
    key("completesAfter", Text),
    key("createError", Text),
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
        duration: fields.parsed("duration", run::span),
        seed: fields.whole("seed"),
        docker_version: fields.text("dockerVersion").and_then(|name| DockerVersion::named(&name)).unwrap_or_default(),
        cpus: fields.whole("cpus"),
        memory: fields.bytes("memory"),
        ..Settings::default()
    };
    let steps = node.get("steps").map(items).unwrap_or_default();
    if let Some(step) = steps.get(MAX_STEPS) {
        let message = format!("{} steps are more than the limit of {MAX_STEPS}", steps.len());
        errors.push(wrong(step.place, &path.key("steps"), message));
        return found;
    }
    let services = if steps.is_empty() { Vec::new() } else { run::services(project, false) };
    let stack = Stack::new(&services);
    for (index, step) in steps.iter().enumerate() {
        let path = path.key("steps").index(index);
        let mut fields = Fields { node: step, path: &path, errors };
        let Some(at) = fields.parsed("at", run::span) else { continue };
        let acts = match (fields.text("kill"), fields.text("run")) {
            (Some(service), None) => kill(project, &service),
            (None, Some(line)) => {
                found.may_fail.extend(fields.flag("mayFail").filter(|may| *may).map(|_| line.clone()));
                Act::parse(&line, found.docker_version).map_err(|refusal| refusal.to_string()).and_then(|act| {
                    if let Act::Compose(command) = &act {
                        run::check_command(project, &stack, command)?;
                    }
                    Ok(vec![act])
                })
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
        exit_code: fields.whole("exitCode"),
        completes_after: fields.duration("completesAfter"),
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
        found.needs = names.iter().map(|name| Need::new(&scalar(name), None, None)).collect();
    }
    for entry in entries(needs) {
        let path = path.key(&entry.key);
        let mut fields = Fields { node: &entry.node, path: &path, errors };
        let code = fields.whole("exitCode");
        found.needs.push(Need::new(&entry.key, fields.duration("exitsAfter"), code));
    }
    found
}
