//! The values of options that describe a container or a process in it (docker/cli
//! `cli/command/container/opts.go`).

use clustersim_base::{Duration, Name};
use clustersim_objects::schedule::duration;

use super::command::{Options, Reader, Refusal, is_set, last};
use super::exec::Process;
use super::program::Program;
use super::shell::tools;
use super::signal::Signal;
use super::spec::{ContainerSpec, Grace, HealthCheck, RestartPolicy};

/// The process of `docker exec`.
pub(super) fn process(options: &Options, words: &[String]) -> Process {
    let value = |name| last(options, name).map(str::to_owned);
    Process { words: words.to_vec(), user: value("user"), workdir: value("workdir") }
}

impl Reader<'_> {
    pub(super) fn signal(&self, text: &str) -> Result<Signal, Refusal> {
        let unknown = || Refusal { code: 1, text: format!("Error response from daemon: Invalid signal: {text}") };
        Signal::parse(text).ok_or_else(unknown)
    }

    pub(super) fn grace(&self, option: &str, text: &str) -> Result<Grace, Refusal> {
        match text.parse::<i64>().map_err(|_| self.invalid(option, text))? {
            seconds if seconds < 0 => Ok(Grace::Forever),
            seconds => Ok(Grace::For(Duration::from_secs(seconds.unsigned_abs()))),
        }
    }

    pub(super) fn policy(&self, text: &str) -> Result<RestartPolicy, Refusal> {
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

    pub(super) fn memory(&self, options: &Options) -> Result<Option<u64>, Refusal> {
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

    pub(super) fn container(&self, options: &Options, arguments: &[String]) -> Result<ContainerSpec, Refusal> {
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
