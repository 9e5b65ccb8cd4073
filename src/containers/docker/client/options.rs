//! The values of options that describe a container or a process in it (docker/cli
//! `cli/command/container/opts.go`). Errors that the engine would find on every host are reported
//! here too, so that a scenario is refused before it runs.

use std::fmt;

use clustersim_base::{Duration, Name, SortedMap};

use super::command::{Options, Reader, Refusal, is_set, last};
use super::publishing::PortConfig;
use super::{numbers, values};
use crate::docker::engine::checks;
use crate::docker::engine::exec::Process;
use crate::docker::engine::resources::Resources;
use crate::docker::images::usage::{self, ImageUse};
use crate::docker::launch::{Context, Mounts};
use crate::docker::program::Program;
use crate::docker::signal::Signal;
use crate::docker::spec::{ContainerSpec, DockerVersion, Grace, HealthCheck, RestartPolicy};

/// The options of a container that only its start and `docker inspect` read.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Config {
    /// The number of words at the beginning of the command that are its entry point.
    pub entrypoint: usize,
    /// `NAME=VALUE`.
    pub environment: Vec<String>,
    pub labels: SortedMap<String, String>,
    pub workdir: String,
    pub groups: Vec<String>,
    pub hostname: Option<String>,
    pub tty: bool,
    pub interactive: bool,
    /// The engine keeps standard input open with no client attached, so a read from it blocks.
    pub awaits_input: bool,
    pub mounts: Mounts,
    pub privileged: bool,
    pub dropped_capabilities: Vec<String>,
    pub added_capabilities: Vec<String>,
    pub shm_size: Option<i64>,
    pub oom_score: i64,
    pub log_driver: Option<String>,
    pub ports: PortConfig,
    /// Only shown. The kernel of a cgroup v2 host ignores it too.
    pub oom_kill_disabled: bool,
    /// The stop signal and the seconds of the time-out, as they were written.
    pub stop_signal: Option<String>,
    pub stop_timeout: Option<i64>,
    pub resources: Resources,
}

impl Config {
    /// The surroundings of the container's first process.
    pub fn context(&self) -> Context {
        Context::new(&self.workdir, &self.mounts, &self.environment)
    }
}

/// The value of an option that takes a number. The reader of options has checked it.
pub(in crate::docker) fn number(options: &Options, name: &str) -> Option<i64> {
    numbers::of_option(name, last(options, name)?)?.ok()
}

/// The values of an option that may be repeated.
pub(in crate::docker) fn all(options: &Options, name: &str) -> Vec<String> {
    options.iter().filter(|(given, _)| *given == name).map(|(_, value)| value.clone()).collect()
}

/// The process of `docker exec`.
pub(in crate::docker) fn process(options: &Options, words: &[String]) -> Process {
    let value = |name| last(options, name).map(str::to_owned);
    Process { words: words.to_vec(), user: value("user"), workdir: value("workdir"), environment: all(options, "env") }
}

/// All values of an option, each as `NAME=VALUE`.
pub(in crate::docker) fn pairs(options: &Options, name: &str) -> Vec<(String, String)> {
    let split = |pair: String| match pair.split_once('=') {
        Some((name, value)) => (name.to_owned(), value.to_owned()),
        None => (pair, String::new()),
    };
    all(options, name).into_iter().map(split).collect()
}

/// Whether labels have `KEY` or `KEY=VALUE`.
pub(in crate::docker) fn has_label(labels: &SortedMap<String, String>, wanted: &str) -> bool {
    match wanted.split_once('=') {
        Some((key, value)) => labels.get(key).is_some_and(|own| own == value),
        None => labels.contains_key(wanted),
    }
}

/// A time-out in seconds. A negative one never ends.
pub(in crate::docker) fn grace(options: &Options, name: &str) -> Option<Grace> {
    let span = |seconds| Grace::For(Duration::from_secs(1) * seconds);
    number(options, name).map(|seconds| u64::try_from(seconds).map_or(Grace::Forever, span))
}

/// Why the container of a Compose service cannot be created. `options` are those of `docker
/// create` that say the same as the service.
pub(crate) fn refusal_of_service(options: &Options) -> Option<String> {
    let reader = Reader { verb: "compose", version: DockerVersion::Current, names_container: false };
    let invalid = options.iter().find_map(|(name, value)| values::check(name, value).err());
    invalid.or_else(|| Some(reader.health(options).and_then(|_| reader.config(options)).err()?.text))
}

impl Reader<'_> {
    /// An error that the engine returns.
    pub(in crate::docker) fn rejected(&self, text: impl fmt::Display) -> Refusal {
        let text = format!("Error response from daemon: {text}");
        if self.verb == "run" { self.conflict(&format!("{text}.")) } else { Refusal { code: 1, text } }
    }

    pub(in crate::docker) fn signal(&self, text: &str) -> Result<Signal, Refusal> {
        Signal::parse(text).ok_or_else(|| self.rejected(format!("Invalid signal: {text}")))
    }

    /// The signal of `docker kill`. The engine reads any number, and then looks whether Linux has
    /// such a signal.
    pub(in crate::docker) fn kill_signal(&self, options: &Options, container: &str) -> Result<Signal, Refusal> {
        let Some(text) = last(options, "signal").filter(|text| !text.is_empty()) else { return Ok(Signal::KILL) };
        match text.parse::<i64>() {
            Ok(number @ (..0 | 32 | 33 | 65..)) => Err(self.rejected(format!(
                "Cannot kill container: {container}: The linux daemon does not support signal {}",
                number.cast_unsigned()
            ))),
            _ => self.signal(text),
        }
    }

    pub(in crate::docker) fn policy(&self, text: &str) -> Result<RestartPolicy, Refusal> {
        let (name, count) = text.split_once(':').unwrap_or((text, "0"));
        if count.contains(':') {
            return Err(self.conflict("invalid restart policy format."));
        }
        let count: i64 = count.parse().map_err(|_| self.conflict("maximum retry count must be an integer."))?;
        match (name, u64::try_from(count)) {
            ("", _) | ("no", Ok(0)) => Ok(RestartPolicy::No),
            ("always", Ok(0)) => Ok(RestartPolicy::Always),
            ("unless-stopped", Ok(0)) => Ok(RestartPolicy::UnlessStopped),
            ("on-failure", Ok(count)) => {
                Ok(RestartPolicy::OnFailure { max_retries: u32::try_from(count).unwrap_or(u32::MAX) })
            }
            ("on-failure", Err(_)) => Err(self.rejected("maximum retry count cannot be negative")),
            ("no" | "always" | "unless-stopped", _) => {
                Err(self.rejected(format!("maximum retry count cannot be used with restart policy '{name}'")))
            }
            _ => Err(self.rejected(format!("invalid restart policy '{name}'"))),
        }
    }

    fn health(&self, options: &Options) -> Result<Option<HealthCheck>, Refusal> {
        if is_set(options, "no-healthcheck") && options.iter().any(|(name, _)| name.starts_with("health-")) {
            return Err(self.conflict("--no-healthcheck conflicts with --health-* options."));
        }
        // Zero means the default, as in the API.
        let value = |name: &str| match u64::try_from(number(options, name).unwrap_or(0)) {
            Ok(value) => Ok(Some(value).filter(|value| *value > 0)),
            Err(_) => Err(self.conflict(&format!("--{name} cannot be negative."))),
        };
        let command = last(options, "health-cmd").unwrap_or_default();
        let mut check = HealthCheck::new(["/bin/sh", "-c", command].map(str::to_owned).to_vec());
        for (name, field, span) in [
            ("health-interval", "Interval", &mut check.interval),
            ("health-timeout", "Timeout", &mut check.timeout),
            ("health-start-period", "StartPeriod", &mut check.start_period),
            ("health-start-interval", "StartInterval", &mut check.start_interval),
        ] {
            match value(name)? {
                Some(..1_000_000) => {
                    return Err(self.rejected(format!("{field} in Healthcheck cannot be less than 1ms")));
                }
                given => *span = given.map_or(*span, Duration::from_nanos),
            }
        }
        check.retries =
            value("health-retries")?.map_or(check.retries, |count| u32::try_from(count).unwrap_or(u32::MAX));
        Ok((!command.is_empty()).then_some(check))
    }

    fn config(&self, options: &Options) -> Result<Config, Refusal> {
        if let Some(value) = number(options, "memory-swappiness").filter(|value| !(-1..=100).contains(value)) {
            return Err(self.conflict(&format!("invalid value: {value}. Valid memory swappiness range is 0-100.")));
        }
        if let Some(text) = last(options, "mac-address").filter(|it| !it.is_empty() && !values::is_mac_address(it)) {
            return Err(self.conflict(&format!("{text} is not a valid mac address.")));
        }
        let is_shared = |mode: &str| mode.strip_prefix("container:").is_some_and(|name| !name.is_empty());
        if last(options, "pid").is_some_and(|mode| !matches!(mode, "" | "host") && !is_shared(mode)) {
            return Err(self.conflict("--pid: invalid PID mode."));
        }
        if let Some(text) = checks::refusal(options) {
            return Err(self.rejected(text));
        }
        let (tty, interactive) = (is_set(options, "tty"), is_set(options, "interactive"));
        Ok(Config {
            entrypoint: usize::from(last(options, "entrypoint").is_some_and(|path| !path.is_empty())),
            environment: all(options, "env"),
            labels: pairs(options, "label").into_iter().collect(),
            workdir: last(options, "workdir").unwrap_or_default().to_owned(),
            groups: all(options, "group-add"),
            dropped_capabilities: all(options, "cap-drop"),
            added_capabilities: all(options, "cap-add"),
            hostname: last(options, "hostname").map(str::to_owned),
            tty,
            interactive,
            awaits_input: (tty || interactive) && (self.verb == "create" || is_set(options, "detach")),
            mounts: usage::mounts(options),
            privileged: is_set(options, "privileged"),
            shm_size: number(options, "shm-size").filter(|size| *size > 0),
            oom_score: number(options, "oom-score-adj").unwrap_or(0),
            log_driver: last(options, "log-driver").map(str::to_owned),
            ports: self.ports(options)?,
            oom_kill_disabled: is_set(options, "oom-kill-disable"),
            stop_signal: last(options, "stop-signal").map(str::to_owned),
            stop_timeout: number(options, "stop-timeout"),
            resources: Resources::of_options(options),
        })
    }

    pub(in crate::docker) fn container(
        &self,
        options: &Options,
        arguments: &[String],
    ) -> Result<ContainerSpec, Refusal> {
        let mut words = arguments[1..].to_vec();
        if let Some(entrypoint) = last(options, "entrypoint").filter(|path| !path.is_empty()) {
            words.insert(0, entrypoint.to_owned());
        }
        if is_set(options, "detach") && last(options, "attach").is_some() {
            return Err(Refusal { code: 1, text: "Conflicting options: -a and -d".to_owned() });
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
        spec.stop_timeout = grace(options, "stop-timeout");
        spec.init = is_set(options, "init");
        spec.user = last(options, "user").map(str::to_owned);
        let networks = options.iter().filter(|(name, _)| matches!(*name, "network" | "net"));
        spec.networks = networks.map(|(_, name)| Name::new(name)).collect();
        let aliases = options.iter().filter(|(name, _)| *name == "network-alias");
        spec.aliases = aliases.map(|(_, name)| Name::new(name)).collect();
        spec.config = self.config(options)?;
        spec.image_use = ImageUse::read(options, &arguments[1..]).map_err(|text| self.conflict(&text))?;
        spec.limits = spec.config.resources.limits();
        Ok(spec)
    }
}
