//! Command lines of Docker Compose, with the options of release 5.5.

use clustersim_base::{Duration, Name};
use clustersim_manifest::suggestion;

use super::stack::{Stack, Towards};
use crate::docker::client::flags::{Flag, Flags};
use crate::docker::signal::Signal;
use crate::docker::spec::Grace;
use crate::shell::syntax;

/// The most replicas that `--scale` can ask for.
const MAX_REPLICAS: u32 = 1000;

/// A command of Docker Compose.
#[derive(Clone, Debug, PartialEq)]
pub struct ComposeCommand {
    pub line: String,
    pub verb: ComposeVerb,
    /// The services that it names. None means all.
    pub services: Vec<Name>,
    /// `--no-deps`: only the named services.
    pub alone: bool,
    /// `--timeout`.
    pub grace: Option<Grace>,
    /// `--wait`, with its time-out.
    pub wait: Option<Grace>,
    /// `--scale`.
    pub scale: Vec<(Name, u32)>,
    /// The values of `--file`, `--project-name` and `--profile`, by the name of the option.
    pub project: Vec<(&'static str, String)>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum ComposeVerb {
    /// `up`, or `create` if it doesn't start.
    Up {
        starts: bool,
        recreates: Recreates,
    },
    Start,
    Restart,
    Stop,
    Down,
    Kill(Signal),
    Pause,
    Unpause,
    Remove {
        stops: bool,
    },
    List {
        all: bool,
        only: Option<Column>,
    },
    Exec {
        words: Vec<String>,
        index: usize,
        detached: bool,
    },
}

/// The containers that `up` replaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recreates {
    Never,
    /// Those whose network belonged to a container that is gone.
    Outdated,
    Named,
    All,
}

/// The only column that `ps` prints.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Column {
    Id,
    Service,
}

const TIMEOUT: &[Flag] = &[("timeout", Some('t'), true)];
const WAIT: &[Flag] = &[("wait", None, false), ("wait-timeout", None, true)];
const ORPHANS: &[Flag] = &[("remove-orphans", None, false)];
const NO_DEPS: &[Flag] = &[("no-deps", None, false)];
const GLOBAL: &[Flag] = &[
    ("all-resources", None, false),
    ("ansi", None, true),
    ("compatibility", None, false),
    ("dry-run", None, false),
    ("env-file", None, true),
    ("file", Some('f'), true),
    ("parallel", None, true),
    ("profile", None, true),
    ("progress", None, true),
    ("project-directory", None, true),
    ("project-name", Some('p'), true),
];
const CREATE: &[Flag] = &[
    ("build", None, false),
    ("force-recreate", None, false),
    ("no-build", None, false),
    ("no-recreate", None, false),
    ("pull", None, true),
    ("quiet-pull", None, false),
    ("scale", None, true),
    ("yes", Some('y'), false),
];
const UP: &[Flag] = &[
    ("abort-on-container-exit", None, false),
    ("abort-on-container-failure", None, false),
    ("always-recreate-deps", None, false),
    ("attach", None, true),
    ("attach-dependencies", None, false),
    ("detach", Some('d'), false),
    ("exit-code-from", None, true),
    ("menu", None, false),
    ("no-attach", None, true),
    ("no-color", None, false),
    ("no-log-prefix", None, false),
    ("no-start", None, false),
    ("quiet-build", None, false),
    ("renew-anon-volumes", Some('V'), false),
    ("timestamps", None, false),
    ("watch", Some('w'), false),
];
const PS: &[Flag] = &[
    ("all", Some('a'), false),
    ("filter", None, true),
    ("format", None, true),
    ("no-trunc", None, false),
    ("orphans", None, false),
    ("quiet", Some('q'), false),
    ("services", None, false),
    ("status", None, true),
];
const EXEC: &[Flag] = &[("index", None, true), ("no-tty", Some('T'), false)];
const VOLUMES: &[Flag] = &[("volumes", Some('v'), false)];

/// Each verb with its options.
const VERBS: [(&str, &[&[Flag]]); 12] = [
    ("create", &[CREATE, ORPHANS]),
    ("down", &[TIMEOUT, ORPHANS, VOLUMES, &[("rmi", None, true)]]),
    ("exec", &[crate::docker::client::flags::EXEC, EXEC]),
    ("kill", &[ORPHANS, &[("signal", Some('s'), true)]]),
    ("pause", &[]),
    ("ps", &[PS]),
    ("restart", &[TIMEOUT, NO_DEPS]),
    ("rm", &[VOLUMES, &[("force", Some('f'), false), ("stop", Some('s'), false)]]),
    ("start", &[WAIT]),
    ("stop", &[TIMEOUT]),
    ("unpause", &[]),
    ("up", &[CREATE, UP, TIMEOUT, WAIT, ORPHANS, NO_DEPS]),
];

/// Options that would change the result in a way that is not simulated.
const NOT_SIMULATED: [&str; 11] = [
    "abort-on-container-exit",
    "abort-on-container-failure",
    "dry-run",
    "env-file",
    "exit-code-from",
    "filter",
    "format",
    "project-directory",
    "rmi",
    "status",
    "watch",
];

impl ComposeCommand {
    /// The command that begins every run.
    pub(super) fn first() -> ComposeCommand {
        ComposeCommand {
            line: "docker compose up".to_owned(),
            verb: ComposeVerb::Up { starts: true, recreates: Recreates::Never },
            services: Vec::new(),
            alone: false,
            grace: None,
            wait: None,
            scale: Vec::new(),
            project: Vec::new(),
        }
    }

    /// Reads a command line. `None` if it doesn't call `docker compose` or `docker-compose`.
    pub fn parse(line: &str) -> Option<Result<ComposeCommand, String>> {
        let words = syntax::words(line).ok()?;
        match words.as_slice() {
            [first, second, rest @ ..] if first == "docker" && second == "compose" => Some(read(line, rest)),
            [first, rest @ ..] if first == "docker-compose" => Some(read(line, rest)),
            _ => None,
        }
    }

    /// Fails if the command names a service that the stack doesn't have, or can't scale.
    pub fn check(&self, stack: &Stack) -> Result<(), String> {
        if stack.services.is_empty() {
            return Err("no configuration file provided: not found".to_owned());
        }
        let find = |name: &Name| {
            let names = stack.services.iter().map(|service| service.name.as_str());
            stack.find(name).ok_or_else(|| format!("no such service: {name}{}", suggestion(name, names)))
        };
        self.services.iter().try_for_each(|name| find(name).map(drop))?;
        for (name, replicas) in &self.scale {
            if stack.services[find(name)?].replica.is_none() && *replicas > 1 {
                return Err(format!(
                    "The \"{name}\" service is using a custom container name. Docker requires each container to have \
                     a unique name. Remove the custom name to scale the service"
                ));
            }
        }
        Ok(())
    }

    /// Marks the services that the command acts on.
    pub fn selection(&self, stack: &Stack) -> Vec<bool> {
        let towards = match self.verb {
            ComposeVerb::Up { .. } | ComposeVerb::Start => Towards::Dependencies,
            ComposeVerb::Restart => Towards::Restarted,
            ComposeVerb::Down => Towards::Dependents,
            ComposeVerb::Stop
            | ComposeVerb::Kill(_)
            | ComposeVerb::Pause
            | ComposeVerb::Unpause
            | ComposeVerb::Remove { .. }
            | ComposeVerb::List { .. }
            | ComposeVerb::Exec { .. } => Towards::Nothing,
        };
        stack.select(&self.services, if self.alone { Towards::Nothing } else { towards })
    }

    /// The number of replicas that `--scale` gives a service.
    pub fn replicas(&self, service: &Name) -> Option<u32> {
        self.scale.iter().rev().find(|(name, _)| name == service).map(|(_, replicas)| *replicas)
    }
}

fn read(line: &str, words: &[String]) -> Result<ComposeCommand, String> {
    let (global, words) = Flags { known: vec![GLOBAL], anywhere: false }.read(words)?;
    let names = VERBS.map(|(name, _)| name);
    let expected = || format!("expected one of {}", names.join(", "));
    let (verb, rest) = words.split_first().ok_or_else(|| format!("the command is missing: {}", expected()))?;
    let Some((_, known)) = VERBS.iter().find(|(name, _)| name == verb) else {
        return Err(format!("docker compose: '{verb}' is not simulated{}: {}", suggestion(verb, names), expected()));
    };
    let known = known.iter().copied().chain([&[("dry-run", None, false)][..]]).collect();
    let (options, mut arguments) = Flags { known, anywhere: verb != "exec" }.read(rest)?;
    if let Some((name, _)) = global.iter().chain(&options).find(|(name, _)| NOT_SIMULATED.contains(name)) {
        return Err(format!("docker compose: --{name} is not simulated"));
    }
    let last = |name: &str| options.iter().rev().find(|(given, _)| *given == name).map(|(_, value)| value.as_str());
    let is_set = |name: &str| last(name).is_some_and(|value| value != "false");
    let number = |name: &str| {
        let invalid = |text: &str| format!("invalid argument \"{text}\" for \"--{name}\" flag");
        last(name).map(|text| text.parse::<i32>().map_err(|_| invalid(text))).transpose()
    };
    let span = |seconds: i32| u64::try_from(seconds).map_or(Grace::Forever, |it| Grace::For(Duration::from_secs(it)));
    let verb = match verb.as_str() {
        "up" | "create" => {
            let forces = is_set("force-recreate") || is_set("renew-anon-volumes");
            let recreates = match (forces, is_set("no-recreate")) {
                (true, true) => return Err("--force-recreate and --no-recreate are incompatible".to_owned()),
                (true, false) if is_set("always-recreate-deps") => Recreates::All,
                (true, false) => Recreates::Named,
                (false, true) => Recreates::Never,
                (false, false) => Recreates::Outdated,
            };
            ComposeVerb::Up { starts: verb == "up" && !is_set("no-start"), recreates }
        }
        "start" => ComposeVerb::Start,
        "restart" => ComposeVerb::Restart,
        "stop" => ComposeVerb::Stop,
        "down" => ComposeVerb::Down,
        "kill" => {
            let name = last("signal").unwrap_or("KILL");
            ComposeVerb::Kill(Signal::parse(name).ok_or_else(|| format!("invalid signal: {name}"))?)
        }
        "pause" => ComposeVerb::Pause,
        "unpause" => ComposeVerb::Unpause,
        "rm" => ComposeVerb::Remove { stops: is_set("stop") },
        "ps" => {
            let only = is_set("quiet").then_some(Column::Id).or(is_set("services").then_some(Column::Service));
            ComposeVerb::List { all: is_set("all"), only }
        }
        "exec" if arguments.len() < 2 => {
            return Err(format!("requires at least 2 arg(s), only received {}", arguments.len()));
        }
        "exec" => {
            let index = number("index")?.unwrap_or(1).max(1) as usize - 1;
            ComposeVerb::Exec { words: arguments.split_off(1), index, detached: is_set("detach") }
        }
        other => unreachable!("{other} is in the table of verbs, but is not read"),
    };
    let limit = number("wait-timeout")?.filter(|seconds| *seconds > 0).map_or(Grace::Forever, span);
    let scales = options.iter().filter(|(name, _)| *name == "scale");
    Ok(ComposeCommand {
        line: line.to_owned(),
        verb,
        services: arguments.iter().map(|name| Name::new(name)).collect(),
        alone: is_set("no-deps"),
        grace: number("timeout")?.map(span),
        wait: is_set("wait").then_some(limit),
        scale: scales.map(|(_, text)| scale(text)).collect::<Result<_, _>>()?,
        project: global.into_iter().filter(|(name, _)| matches!(*name, "file" | "project-name" | "profile")).collect(),
    })
}

/// Reads `web=3`.
fn scale(text: &str) -> Result<(Name, u32), String> {
    match text.split_once('=').map(|(name, replicas)| (name, replicas.parse::<u32>())) {
        Some((name, Ok(replicas @ ..=MAX_REPLICAS))) => Ok((Name::new(name), replicas)),
        Some((_, Ok(replicas))) => Err(format!("{replicas} replicas are more than the limit of {MAX_REPLICAS}")),
        Some((_, Err(_))) | None => Err(format!("invalid --scale option \"{text}\". Should be SERVICE=NUM")),
    }
}
