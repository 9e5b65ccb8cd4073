//! The commands that people type: `docker run`, `stop`, `kill` and so on, as the client reads them.

use std::fmt;

use clustersim_base::words::plain_count;
use clustersim_base::{Duration, Name};
use clustersim_manifest::nearest;
use clustersim_objects::schedule::duration;

use super::flags::{self, Flags, Given};
use super::program::Program;
use super::shell::{syntax, tools};
use super::signal::Signal;
use super::spec::{ContainerSpec, DockerVersion, Grace, HealthCheck, RestartPolicy};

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
    },
    Rename {
        container: Name,
        to: Name,
    },
    /// Changes the restart policy and the memory limit. Other values are accepted without effect.
    Update {
        containers: Vec<Name>,
        restart: Option<RestartPolicy>,
        memory: Option<u64>,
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
        words: Vec<String>,
        detached: bool,
    },
    /// Prints a template with fields of `docker inspect`, such as `{{.State.ExitCode}}`.
    Inspect {
        containers: Vec<Name>,
        format: String,
    },
    /// Prints the last lines of a container.
    Logs {
        container: Name,
        tail: usize,
    },
    /// Prints the ids of containers whose names contain the text.
    List {
        name: String,
        all: bool,
    },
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

const VERBS: [&str; 17] = [
    "create", "exec", "inspect", "kill", "logs", "network", "pause", "ps", "rename", "restart", "rm", "run", "start",
    "stop", "unpause", "update", "wait",
];

impl Command {
    /// Reads a command line that begins with `docker`.
    pub fn parse(line: &str, version: DockerVersion) -> Result<Command, Refusal> {
        let wrong = |text: String| Refusal { code: 1, text };
        let words = syntax::words(line).map_err(wrong)?;
        let words = match words.split_first() {
            Some((first, rest)) if first == "docker" => rest,
            _ => return Err(wrong(format!("\"{line}\" does not begin with \"docker\""))),
        };
        let words = if words.first().is_some_and(|word| word == "container") { &words[1..] } else { words };
        let Some((verb, rest)) = words.split_first() else {
            return Err(wrong("expected a command of docker".to_owned()));
        };
        let verb = Reader { verb, version }.verb(rest)?;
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
            | Verb::Update { containers, .. }
            | Verb::Inspect { containers, .. } => containers,
            Verb::Network { container, .. }
            | Verb::Rename { container, .. }
            | Verb::Exec { container, .. }
            | Verb::Logs { container, .. } => std::slice::from_ref(container),
            Verb::List { .. } | Verb::CreateNetwork(_) => &[],
        }
    }

    /// The first of these containers. Empty if there is none.
    pub fn subject(&self) -> Name {
        self.containers().first().cloned().unwrap_or_default()
    }
}

struct Reader<'a> {
    verb: &'a str,
    version: DockerVersion,
}

type Options = [(&'static str, String)];

fn last<'a>(options: &'a Options, name: &str) -> Option<&'a str> {
    options.iter().rev().find(|(given, _)| *given == name).map(|(_, value)| value.as_str())
}

fn is_set(options: &Options, name: &str) -> bool {
    last(options, name).is_some_and(|value| value != "false")
}

fn names(arguments: &[String]) -> Vec<Name> {
    arguments.iter().map(|name| Name::new(name)).collect()
}

impl Reader<'_> {
    /// An error of the client. `docker run` ends with 125 before a container exists.
    fn refuse(&self, text: impl fmt::Display) -> Refusal {
        let (verb, is_run) = (self.verb, self.verb == "run");
        let text = match self.version {
            DockerVersion::V20_10 => format!("{text}\nSee 'docker {verb} --help'."),
            DockerVersion::Current => format!("{text}\n\nRun 'docker {verb} --help' for more information"),
        };
        Refusal { code: if is_run { 125 } else { 1 }, text }
    }

    /// An error that names the program, as the client does for `run` after it has read the options.
    fn conflict(&self, text: &str) -> Refusal {
        if self.verb == "run" { self.refuse(format!("docker: {text}")) } else { self.refuse(text) }
    }

    fn invalid(&self, option: &str, value: &str) -> Refusal {
        self.refuse(format!("invalid argument \"{value}\" for \"--{option}\" flag"))
    }

    /// Separates options from arguments. `at_least` arguments must be there.
    fn read(&self, words: &[String], at_least: usize) -> Result<Given, Refusal> {
        let (old, new): (&[_], &[_]) = match self.verb {
            "create" => (&[flags::CONTAINER], &[flags::CONTAINER_NEW]),
            "run" => (&[flags::CONTAINER, flags::RUN], &[flags::CONTAINER_NEW]),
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
            let arguments = plain_count(at_least, "argument");
            return Err(self.refuse(format!("\"docker {}\" requires at least {arguments}.", self.verb)));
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
                let seconds = last(&options, "time").or(last(&options, "timeout"));
                let grace = seconds.map(|text| self.grace("time", text)).transpose()?;
                let signal = last(&options, "signal").map(|text| self.signal(text)).transpose()?;
                match self.verb {
                    "stop" => Verb::Stop { containers, grace, signal },
                    _ => Verb::Restart { containers, grace },
                }
            }
            "kill" => {
                let (options, arguments) = self.read(words, 1)?;
                let signal = last(&options, "signal").map_or(Ok(Signal::KILL), |text| self.signal(text))?;
                Verb::Kill { containers: names(&arguments), signal }
            }
            "pause" => Verb::Pause(names(&self.read(words, 1)?.1)),
            "unpause" => Verb::Unpause(names(&self.read(words, 1)?.1)),
            "rm" => {
                let (options, arguments) = self.read(words, 1)?;
                Verb::Remove { containers: names(&arguments), force: is_set(&options, "force") }
            }
            "rename" => match self.read(words, 2)?.1.as_slice() {
                [from, to] => Verb::Rename { container: Name::new(from), to: Name::new(to) },
                _ => return Err(self.refuse("\"docker rename\" requires exactly 2 arguments.")),
            },
            "update" => {
                let (options, arguments) = self.read(words, 1)?;
                let restart = last(&options, "restart").map(|text| self.policy(text)).transpose()?;
                Verb::Update { containers: names(&arguments), restart, memory: self.memory(&options)? }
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
                let (container, words) = (Name::new(&arguments[0]), arguments[1..].to_vec());
                Verb::Exec { container, words, detached: is_set(&options, "detach") }
            }
            "inspect" => {
                let (options, arguments) = self.read(words, 1)?;
                let format = last(&options, "format").unwrap_or("{{.State.Status}}").to_owned();
                Verb::Inspect { containers: names(&arguments), format }
            }
            "logs" => {
                let (options, arguments) = self.read(words, 1)?;
                let tail = match last(&options, "tail") {
                    None | Some("all") => usize::MAX,
                    Some(text) => text.parse().map_err(|_| self.invalid("tail", text))?,
                };
                Verb::Logs { container: Name::new(&arguments[0]), tail }
            }
            "ps" => {
                let (options, _) = self.read(words, 0)?;
                let name = last(&options, "filter").and_then(|filter| filter.strip_prefix("name=")).unwrap_or_default();
                Verb::List { name: name.to_owned(), all: is_set(&options, "all") }
            }
            other => {
                let hint = nearest(other, VERBS).map(|name| format!(" (did you mean \"{name}\"?)")).unwrap_or_default();
                return Err(Refusal { code: 1, text: format!("docker: '{other}' is not simulated{hint}") });
            }
        })
    }

    fn signal(&self, text: &str) -> Result<Signal, Refusal> {
        let unknown = || Refusal { code: 1, text: format!("Error response from daemon: Invalid signal: {text}") };
        Signal::parse(text).ok_or_else(unknown)
    }

    fn grace(&self, option: &str, text: &str) -> Result<Grace, Refusal> {
        match text.parse::<i64>().map_err(|_| self.invalid(option, text))? {
            seconds if seconds < 0 => Ok(Grace::Forever),
            seconds => Ok(Grace::For(Duration::from_secs(seconds.unsigned_abs()))),
        }
    }

    fn policy(&self, text: &str) -> Result<RestartPolicy, Refusal> {
        let (name, count) = text.split_once(':').map_or((text, None), |(name, count)| (name, Some(count)));
        let max_retries = match count.map(str::parse::<u32>) {
            None => 0,
            Some(Ok(count)) => count,
            Some(Err(_)) => return Err(self.conflict("maximum retry count must be an integer.")),
        };
        Ok(match name {
            "no" | "" => RestartPolicy::No,
            "on-failure" => RestartPolicy::OnFailure { max_retries },
            "always" if count.is_none() => RestartPolicy::Always,
            "unless-stopped" if count.is_none() => RestartPolicy::UnlessStopped,
            "always" | "unless-stopped" => {
                let text = format!("maximum retry count cannot be used with restart policy '{name}'");
                return Err(self.conflict(&format!("Error response from daemon: {text}.")));
            }
            other => {
                return Err(self.conflict(&format!("Error response from daemon: invalid restart policy '{other}'.")));
            }
        })
    }

    fn memory(&self, options: &Options) -> Result<Option<u64>, Refusal> {
        last(options, "memory").map(|text| tools::bytes(text).ok_or_else(|| self.invalid("memory", text))).transpose()
    }

    fn health(&self, options: &Options) -> Result<Option<HealthCheck>, Refusal> {
        let Some(command) = last(options, "health-cmd") else { return Ok(None) };
        if is_set(options, "no-healthcheck") {
            return Err(self.conflict("--no-healthcheck conflicts with --health-* options."));
        }
        let mut check = HealthCheck::new(["/bin/sh", "-c", command].map(str::to_owned).to_vec());
        let span = |name: &str, default: Duration| match last(options, name) {
            // Zero means the default, as in the API.
            Some(text) => match duration(text).ok_or_else(|| self.invalid(name, text))? {
                Duration::ZERO => Ok(default),
                span => Ok(span),
            },
            None => Ok(default),
        };
        check.interval = span("health-interval", check.interval)?;
        check.timeout = span("health-timeout", check.timeout)?;
        check.start_period = span("health-start-period", check.start_period)?;
        check.start_interval = span("health-start-interval", check.start_interval)?;
        if let Some(text) = last(options, "health-retries") {
            let retries: u32 = text.parse().map_err(|_| self.invalid("health-retries", text))?;
            check.retries = if retries == 0 { check.retries } else { retries };
        }
        Ok(Some(check))
    }

    fn container(&self, options: &Options, arguments: &[String]) -> Result<ContainerSpec, Refusal> {
        let mut words = arguments[1..].to_vec();
        if let Some(entrypoint) = last(options, "entrypoint") {
            words.insert(0, entrypoint.to_owned());
        }
        let name = last(options, "name").unwrap_or_default();
        let mut spec = ContainerSpec::new(name, &arguments[0], Program::Command(words));
        spec.restart = last(options, "restart").map_or(Ok(RestartPolicy::No), |text| self.policy(text))?;
        spec.auto_remove = is_set(options, "rm");
        if spec.auto_remove && spec.restart != RestartPolicy::No {
            return Err(self.conflict("Conflicting options: --restart and --rm."));
        }
        spec.health = self.health(options)?;
        spec.stop_signal = last(options, "stop-signal").map(|text| self.signal(text)).transpose()?;
        spec.stop_timeout = last(options, "stop-timeout").map(|text| self.grace("stop-timeout", text)).transpose()?;
        spec.init = is_set(options, "init");
        spec.user = last(options, "user").map(str::to_owned);
        let networks = options.iter().filter(|(name, _)| matches!(*name, "network" | "net"));
        spec.networks = networks.map(|(_, name)| Name::new(name)).collect();
        let aliases = options.iter().filter(|(name, _)| *name == "network-alias");
        spec.aliases = aliases.map(|(_, name)| Name::new(name)).collect();
        if let Some(text) = last(options, "cpus") {
            let cpus = text.parse::<f64>().ok().filter(|cpus| cpus.is_finite() && *cpus >= 0.0);
            spec.limits.milli_cpus = Some((cpus.ok_or_else(|| self.invalid("cpus", text))? * 1000.0 + 0.5) as u64);
        }
        spec.limits.memory = self.memory(options)?;
        if let Some(text) = last(options, "cpu-shares") {
            spec.limits.cpu_shares = Some(text.parse().map_err(|_| self.invalid("cpu-shares", text))?);
        }
        Ok(spec)
    }
}
