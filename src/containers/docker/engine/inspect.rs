//! A container as `docker inspect` shows it (moby `api/types/types.go`, `ContainerJSON`). Fields
//! that the simulation knows nothing about are left out, so a template that names one fails.

use clustersim_base::{Duration, Time};
use clustersim_objects::images::STAND_IN;

use super::container::Container;
use crate::docker::client::status_word;
use crate::docker::client::template::Data;
use crate::docker::program::Program;
use crate::docker::spec::{Grace, HealthCheck, RestartPolicy};
use crate::docker::state::{ContainerState, Health};

/// The lowest process id on the host that a container gets.
const FIRST_PID: i64 = 1000;
/// Go's zero time.
pub(in crate::docker) const NO_DATE: &str = "0001-01-01T00:00:00Z";

pub(in crate::docker) fn health_word(health: Health) -> &'static str {
    match health {
        Health::Starting => "starting",
        Health::Healthy => "healthy",
        Health::Unhealthy => "unhealthy",
    }
}

/// A date. `shift` is added to the times of a served run.
fn stamp(time: Option<Time>, shift: Duration) -> Data {
    time.map_or(NO_DATE.to_owned(), |time| (time + shift).to_rfc3339()).into()
}

impl Container {
    /// The state that clients see. It does not change while an operation holds the lock.
    pub(in crate::docker) fn visible(&self) -> &ContainerState {
        self.shown.as_ref().unwrap_or(&self.state)
    }

    /// The command line. Empty for a described behaviour, unless a client gave one.
    pub(in crate::docker) fn words(&self) -> &[String] {
        match &self.spec.program {
            Program::Command(words) if words.first().is_some_and(|word| word == STAND_IN) => &self.spec.words,
            Program::Command(words) => words,
            Program::Behaviour(_) => self.spec.asked.as_ref().map_or(&[], |asked| &asked.words),
        }
    }

    /// The id of process 1 on the host. Each run of each container has another number.
    pub(in crate::docker) fn pid(&self) -> i64 {
        FIRST_PID + i64::from_str_radix(&self.id[..5], 16).unwrap_or(0) + i64::from(self.runs)
    }

    pub(in crate::docker) fn inspected(&self, image: String, ports: Data, shift: Duration) -> Data {
        let networks =
            self.networks.iter().map(|name| (name.to_string(), Data::fields("network.EndpointSettings", [])));
        let networks = [("Ports", ports), ("Networks", Data::Map(networks.collect()))];
        Data::fields(
            "types.ContainerJSON",
            [
                ("ID:Id", self.id.as_str().into()),
                ("Created", stamp(Some(self.created), shift)),
                ("Path", self.words().first().map_or("", String::as_str).into()),
                ("Args", Data::List(self.words().iter().skip(1).map(|word| word.as_str().into()).collect())),
                ("State", self.inspected_state(shift)),
                ("Image", image.into()),
                ("Name", format!("/{}", self.spec.name).into()),
                ("RestartCount", Data::Int(self.visible().restart_count.into())),
                ("Driver", "overlay2".into()),
                ("Platform", "linux".into()),
                ("HostConfig", self.host_config()),
                ("Config", self.config()),
                ("NetworkSettings", Data::fields("*types.NetworkSettings", networks)),
            ],
        )
    }

    fn inspected_state(&self, shift: Duration) -> Data {
        let state = self.visible();
        let health = state.health.map_or(Data::Nil, |health| {
            let probes = self.health.log.iter().map(|probe| {
                let code = Data::Int(probe.code.into());
                let fields = [
                    ("Start", stamp(Some(probe.start), shift)),
                    ("End", stamp(Some(probe.end), shift)),
                    ("ExitCode", code),
                    ("Output", probe.output.as_str().into()),
                ];
                Data::fields("*types.HealthcheckResult", fields)
            });
            let (streak, log) = (Data::Int(state.failing_streak.into()), Data::List(probes.collect()));
            Data::fields(
                "*types.Health",
                [("Status", health_word(health).into()), ("FailingStreak", streak), ("Log", log)],
            )
        });
        Data::fields(
            "*types.ContainerState",
            [
                ("Status", status_word(state.status).into()),
                ("Running", state.running.into()),
                ("Paused", state.paused.into()),
                ("Restarting", state.restarting.into()),
                ("OOMKilled", state.oom_killed.into()),
                ("Dead", state.dead.into()),
                ("Pid", Data::Int(if state.running && !state.restarting { self.pid() } else { 0 })),
                ("ExitCode", Data::Int(state.exit_code.into())),
                ("Error", state.error.as_str().into()),
                ("StartedAt", stamp(state.started_at, shift)),
                ("FinishedAt", stamp(state.finished_at, shift)),
                ("Health?", health),
            ],
        )
    }

    fn host_config(&self) -> Data {
        let (spec, resources) = (&self.spec, &self.spec.config.resources);
        let (policy, retries) = match spec.restart {
            RestartPolicy::No => ("no", 0),
            RestartPolicy::OnFailure { max_retries } => ("on-failure", max_retries),
            RestartPolicy::Always => ("always", 0),
            RestartPolicy::UnlessStopped => ("unless-stopped", 0),
        };
        let driver = spec.config.log_driver.as_deref().unwrap_or("json-file");
        let policy = [("Name", policy.into()), ("MaximumRetryCount", Data::Int(retries.into()))];
        Data::fields(
            "*container.HostConfig",
            [
                ("LogConfig", Data::fields("container.LogConfig", [("Type", driver.into())])),
                ("NetworkMode", spec.networks.first().map_or("default", |name| name.as_str()).into()),
                ("PortBindings", spec.config.ports.asked()),
                ("RestartPolicy", Data::fields("container.RestartPolicy", policy)),
                ("AutoRemove", spec.auto_remove.into()),
                ("GroupAdd", Data::texts(&spec.config.groups)),
                ("OomScoreAdj", Data::Int(spec.config.oom_score)),
                ("Privileged", spec.config.privileged.into()),
                ("ReadonlyRootfs", (spec.config.mounts.0.get("/") == Some(&false)).into()),
                ("ShmSize", Data::Int(spec.config.shm_size.unwrap_or(64 << 20))),
                ("Runtime", "runc".into()),
                ("CPUShares:CpuShares", Data::Int(resources.cpu_shares)),
                ("Memory", Data::Int(resources.memory)),
                ("NanoCPUs:NanoCpus", Data::Int(resources.nano_cpus)),
                ("CPUPeriod:CpuPeriod", Data::Int(resources.cpu_period)),
                ("CPUQuota:CpuQuota", Data::Int(resources.cpu_quota)),
                ("CpusetCpus", resources.cpuset.as_str().into()),
                ("MemoryReservation", Data::Int(resources.memory_reservation)),
                ("MemorySwap", Data::Int(resources.memory_swap)),
                ("OomKillDisable", spec.config.oom_kill_disabled.into()),
                ("PidsLimit", if resources.pids > 0 { Data::Int(resources.pids) } else { Data::Nil }),
                ("Init?", if spec.init { true.into() } else { Data::Nil }),
            ],
        )
    }

    fn config(&self) -> Data {
        let (spec, config) = (&self.spec, &self.spec.config);
        let (entrypoint, command) = self.words().split_at(config.entrypoint.min(self.words().len()));
        let labels = config.labels.iter().map(|(key, value)| (key.clone(), value.as_str().into()));
        let signal = config.stop_signal.clone().or(spec.stop_signal.map(|signal| format!("SIG{signal}")));
        let timeout = spec.stop_timeout.map_or(Data::Nil, |grace| match grace {
            Grace::For(span) => span.as_secs().into(),
            Grace::Forever => Data::Int(-1),
        });
        Data::fields(
            "*container.Config",
            [
                ("Hostname", config.hostname.as_deref().unwrap_or(&self.id[..12]).into()),
                ("User", spec.user.as_deref().unwrap_or_default().into()),
                ("ExposedPorts?", config.ports.exposed()),
                ("Tty", config.tty.into()),
                ("OpenStdin", config.interactive.into()),
                ("Env", Data::texts(&config.environment)),
                ("Cmd", Data::texts(command)),
                ("Healthcheck?", spec.health.as_ref().map_or(Data::Nil, health_check)),
                ("Image", spec.image.as_str().into()),
                ("WorkingDir", config.workdir.as_str().into()),
                ("Entrypoint", Data::texts(entrypoint)),
                ("Labels", Data::Map(labels.collect())),
                ("StopSignal?", signal.unwrap_or_default().into()),
                ("StopTimeout?", config.stop_timeout.map_or(timeout, Data::Int)),
            ],
        )
    }
}

/// The engine keeps 0 for a value that was not given. A default that was given shows as 0 too.
fn health_check(check: &HealthCheck) -> Data {
    let usual = HealthCheck::new(Vec::new());
    let span = |span: Duration, usual: Duration| Data::Span(if span == usual { Duration::ZERO } else { span });
    let test = match check.test.as_slice() {
        [shell, flag, script] if shell == "/bin/sh" && flag == "-c" => Data::texts(["CMD-SHELL", script]),
        words => Data::texts(["CMD"].into_iter().chain(words.iter().map(String::as_str))),
    };
    Data::fields(
        "*container.HealthConfig",
        [
            ("Test", test),
            ("Interval?", span(check.interval, usual.interval)),
            ("Timeout?", span(check.timeout, usual.timeout)),
            ("StartPeriod?", Data::Span(check.start_period)),
            ("Retries?", Data::Int(if check.retries == usual.retries { 0 } else { check.retries.into() })),
        ],
    )
}
