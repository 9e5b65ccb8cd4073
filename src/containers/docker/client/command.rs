//! The commands that people type: `docker run`, `stop`, `kill` and so on, as the client reads them.

use std::fmt;

use clustersim_base::Name;
use clustersim_base::words::plain_count;
use clustersim_manifest::nearest;

use super::flags::{self, Flags, Given};
use super::options;
use super::query::Query;
use crate::docker::engine::exec::Process;
use crate::docker::engine::resources::Resources;
use crate::docker::images::command::{self as images, ImageCommand};
use crate::docker::signal::Signal;
use crate::docker::spec::{ContainerSpec, DockerVersion, Grace, RestartPolicy};
use crate::shell::syntax;

/// A command line and what it asks for.
#[derive(Clone, Debug, PartialEq)]
pub struct Command {
    pub line: String,
    pub verb: Verb,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Verb {
    Create(Box<ContainerSpec>),
    /// `pull` is false for `--pull never`.
    Run {
        spec: Box<ContainerSpec>,
        detached: bool,
        pull: bool,
    },
    /// Waits for the end of a running container, and returns its exit code.
    Attach(Name),
    /// `attached` waits for the end and returns the exit code of the container.
    Start {
        containers: Vec<Name>,
        attached: bool,
    },
    Stop {
        containers: Vec<Name>,
        grace: Option<Grace>,
        signal: Option<Signal>,
    },
    Restart {
        containers: Vec<Name>,
        grace: Option<Grace>,
        signal: Option<Signal>,
    },
    Kill {
        containers: Vec<Name>,
        signal: Signal,
    },
    Pause(Vec<Name>),
    Unpause(Vec<Name>),
    Remove {
        containers: Vec<Name>,
        force: bool,
        /// Also removes their volumes that have no name.
        volumes: bool,
    },
    Rename {
        container: Name,
        to: Name,
    },
    /// Changes the restart policy and the resources that are set.
    Update {
        containers: Vec<Name>,
        restart: Option<RestartPolicy>,
        resources: Box<Resources>,
    },
    CreateNetwork(Name),
    /// `docker network connect`, or `disconnect`.
    Network {
        network: Name,
        container: Name,
        connects: bool,
    },
    Wait(Vec<Name>),
    Exec {
        container: Name,
        process: Process,
        detached: bool,
    },
    /// `docker inspect`, `logs` or `ps`.
    Query(Query),
    /// A command about images, volumes or disk space.
    Image(Box<ImageCommand>),
}

/// Why the client refuses a command before it asks the engine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The exit code of `docker`.
    pub code: i32,
    pub text: String,
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

const VERBS: [&str; 19] = [
    "attach", "create", "exec", "inspect", "kill", "logs", "network", "pause", "port", "ps", "rename", "restart", "rm",
    "run", "start", "stop", "unpause", "update", "wait",
];

impl Command {
    /// Reads a command line that begins with `docker`.
    pub fn parse(line: &str, version: DockerVersion) -> Result<Command, Refusal> {
        let wrong = |text: String| Refusal { code: 1, text };
        let words = syntax::words(line).map_err(wrong)?;
        let (builder, words) = images::chosen_builder(&words);
        let words = match words.split_first() {
            Some((first, rest)) if first == "docker" => rest,
            _ => return Err(wrong(format!("\"{line}\" does not begin with \"docker\""))),
        };
        if let Some(command) = images::read(words, version, builder) {
            return Ok(Command { line: line.to_owned(), verb: Verb::Image(Box::new(command?)) });
        }
        let names_container = words.first().is_some_and(|word| word == "container");
        let words = &words[usize::from(names_container)..];
        let Some((verb, rest)) = words.split_first() else {
            return Err(wrong("expected a command of docker".to_owned()));
        };
        let verb = if names_container && matches!(verb.as_str(), "ls" | "list") { "ps" } else { verb };
        let verb = Reader { verb, version, names_container }.verb(rest)?;
        Ok(Command { line: line.to_owned(), verb })
    }
}

impl Command {
    /// The containers that the command is about.
    pub fn containers(&self) -> &[Name] {
        match &self.verb {
            Verb::Create(spec) | Verb::Run { spec, .. } => std::slice::from_ref(&spec.name),
            Verb::Pause(containers)
            | Verb::Unpause(containers)
            | Verb::Wait(containers)
            | Verb::Start { containers, .. }
            | Verb::Stop { containers, .. }
            | Verb::Restart { containers, .. }
            | Verb::Kill { containers, .. }
            | Verb::Remove { containers, .. }
            | Verb::Update { containers, .. } => containers,
            Verb::Query(query) => query.containers(),
            Verb::Attach(container)
            | Verb::Network { container, .. }
            | Verb::Rename { container, .. }
            | Verb::Exec { container, .. } => std::slice::from_ref(container),
            Verb::CreateNetwork(_) | Verb::Image(_) => &[],
        }
    }

    /// The first of these containers. Empty if there is none.
    pub fn subject(&self) -> Name {
        self.containers().first().cloned().unwrap_or_default()
    }
}

pub(in crate::docker) struct Reader<'a> {
    pub verb: &'a str,
    pub version: DockerVersion,
    /// The command began with `docker container`.
    pub names_container: bool,
}

pub(crate) type Options = [(&'static str, String)];

pub(in crate::docker) fn last<'a>(options: &'a Options, name: &str) -> Option<&'a str> {
    options.iter().rev().find(|(given, _)| *given == name).map(|(_, value)| value.as_str())
}

pub(in crate::docker) fn is_set(options: &Options, name: &str) -> bool {
    last(options, name).is_some_and(|value| value != "false")
}

pub(in crate::docker) fn names(arguments: &[String]) -> Vec<Name> {
    arguments.iter().map(|name| Name::new(name)).collect()
}

impl Reader<'_> {
    /// An error in the options.
    pub(in crate::docker) fn refuse(&self, text: impl fmt::Display) -> Refusal {
        let verb = self.verb;
        let text = match self.version {
            DockerVersion::V20_10 => format!("{text}\nSee 'docker {verb} --help'."),
            DockerVersion::Current => format!("{text}\n\nRun 'docker {verb} --help' for more information"),
        };
        Refusal { code: 125, text }
    }

    /// An error in the number of arguments.
    pub(in crate::docker) fn miscounted(&self, bound: &str, count: usize) -> Refusal {
        let text = format!("\"docker {}\" requires {bound} {}.", self.verb, plain_count(count, "argument"));
        Refusal { code: 1, ..self.refuse(text) }
    }

    /// The container of a command that takes one.
    pub(in crate::docker) fn only(&self, arguments: &[String]) -> Result<Name, Refusal> {
        let [container] = arguments else { return Err(self.miscounted("exactly", 1)) };
        Ok(Name::new(container))
    }

    /// An error that names the program, as the client does for `run` after it has read the options.
    pub(in crate::docker) fn conflict(&self, text: &str) -> Refusal {
        match self.verb {
            "run" | "create" => self.refuse(format!("docker: {text}")),
            _ => Refusal { code: 1, text: text.trim_end_matches('.').to_owned() },
        }
    }

    /// Separates options from arguments. `at_least` arguments must be there.
    pub(in crate::docker) fn read(&self, words: &[String], at_least: usize) -> Result<Given, Refusal> {
        let (old, new): (&[_], &[_]) = match self.verb {
            "create" => (&[flags::CONTAINER], &[flags::CONTAINER_NEW]),
            "run" => (&[flags::CONTAINER, flags::RUN], &[flags::CONTAINER_NEW]),
            "attach" => (&[flags::ATTACH], &[]),
            "start" => (&[flags::START], &[]),
            "stop" | "restart" => (&[flags::STOP], &[flags::STOP_NEW]),
            "kill" => (&[flags::KILL], &[]),
            "rm" => (&[flags::REMOVE], &[]),
            "update" => (&[flags::UPDATE], &[]),
            "network" => (&[flags::NETWORK], &[]),
            "exec" => (&[flags::EXEC], &[]),
            "inspect" => (&[flags::INSPECT], &[]),
            "logs" => (&[flags::LOGS], &[]),
            "ps" => (&[flags::LIST], &[]),
            _ => (&[], &[]),
        };
        let new = if self.version == DockerVersion::V20_10 { &[] } else { new };
        let known = old.iter().chain(new).copied().collect();
        let anywhere = !matches!(self.verb, "run" | "create" | "exec");
        let given = Flags { known, anywhere }.read(words).map_err(|text| self.refuse(text))?;
        if given.1.len() < at_least {
            return Err(self.miscounted("at least", at_least));
        }
        Ok(given)
    }

    fn verb(&self, words: &[String]) -> Result<Verb, Refusal> {
        Ok(match self.verb {
            "create" => {
                let (options, arguments) = self.read(words, 1)?;
                Verb::Create(Box::new(self.container(&options, &arguments)?))
            }
            "run" => {
                let (options, arguments) = self.read(words, 1)?;
                let spec = Box::new(self.container(&options, &arguments)?);
                Verb::Run { spec, detached: is_set(&options, "detach"), pull: last(&options, "pull") != Some("never") }
            }
            "attach" => Verb::Attach(self.only(&self.read(words, 0)?.1)?),
            "start" => {
                let (options, arguments) = self.read(words, 1)?;
                let attached = is_set(&options, "attach") || is_set(&options, "interactive");
                if attached && arguments.len() > 1 {
                    let text = "you cannot start and attach multiple containers at once";
                    return Err(Refusal { code: 1, text: text.to_owned() });
                }
                Verb::Start { containers: names(&arguments), attached }
            }
            "stop" | "restart" => {
                let (options, arguments) = self.read(words, 1)?;
                let containers = names(&arguments);
                let grace = options::grace(&options, "time").or(options::grace(&options, "timeout"));
                let signal = last(&options, "signal").map(|text| self.signal(text)).transpose()?;
                match self.verb {
                    "stop" => Verb::Stop { containers, grace, signal },
                    _ => Verb::Restart { containers, grace, signal },
                }
            }
            "kill" => {
                let (options, arguments) = self.read(words, 1)?;
                let signal = self.kill_signal(&options, &arguments[0])?;
                Verb::Kill { containers: names(&arguments), signal }
            }
            "pause" => Verb::Pause(names(&self.read(words, 1)?.1)),
            "unpause" => Verb::Unpause(names(&self.read(words, 1)?.1)),
            "rm" => {
                let (options, arguments) = self.read(words, 1)?;
                Verb::Remove {
                    containers: names(&arguments),
                    force: is_set(&options, "force"),
                    volumes: is_set(&options, "volumes"),
                }
            }
            "rename" => match self.read(words, 0)?.1.as_slice() {
                [from, to] if from.trim().is_empty() || to.trim().is_empty() => {
                    return Err(Refusal { code: 1, text: "Error: Neither old nor new names may be empty".to_owned() });
                }
                [from, to] => {
                    Verb::Rename { container: Name::new(from), to: Name::new(to.strip_prefix('/').unwrap_or(to)) }
                }
                _ => return Err(self.miscounted("exactly", 2)),
            },
            "update" => {
                let (options, arguments) = self.read(words, 1)?;
                if options.is_empty() {
                    return Err(self.conflict("you must provide one or more flags when using this command"));
                }
                let restart = last(&options, "restart").map(|text| self.policy(text)).transpose()?;
                let resources = Box::new(Resources::of_options(&options));
                Verb::Update { containers: names(&arguments), restart, resources }
            }
            "network" => match self.read(words, 1)?.1.as_slice() {
                [verb, network] if verb == "create" => Verb::CreateNetwork(Name::new(network)),
                [verb, network, container] if verb == "connect" || verb == "disconnect" => Verb::Network {
                    network: Name::new(network),
                    container: Name::new(container),
                    connects: verb == "connect",
                },
                _ => return Err(self.refuse("expected create NETWORK, or connect or disconnect NETWORK CONTAINER")),
            },
            "wait" => Verb::Wait(names(&self.read(words, 1)?.1)),
            "exec" => {
                let (options, arguments) = self.read(words, 2)?;
                let (container, process) = (Name::new(&arguments[0]), options::process(&options, &arguments[1..]));
                Verb::Exec { container, process, detached: is_set(&options, "detach") }
            }
            "inspect" | "logs" | "port" | "ps" => Verb::Query(self.query(words)?),
            other => {
                let hint = nearest(other, VERBS.into_iter().chain(images::VERBS))
                    .map(|name| format!(" (did you mean \"{name}\"?)"))
                    .unwrap_or_default();
                return Err(Refusal { code: 1, text: format!("docker: '{other}' is not simulated{hint}") });
            }
        })
    }
}
