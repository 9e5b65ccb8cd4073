//! `POST /containers/create`: turns the body into the description of a container (moby
//! `daemon/create.go`). The checks are those of `docker run` in a scenario.

use clustersim_base::{Name, SortedMap, Time};
use serde_json::{Value, json};

use super::fields::{CONFIG, Fields, HOST_CONFIG, overlay};
use super::mounts::Mount;
use super::operations::{Pending, grace};
use super::reply::{ApiError, Routed};
use super::wire::{Connection, Request};
use crate::build::config::{self, HealthConfig};
use crate::compose::ports::{self, Port};
use crate::docker::client::options::Config;
use crate::docker::client::publishing::PortConfig;
use crate::docker::engine::resources::Resources;
use crate::docker::engine::{Api, Engine, checks};
use crate::docker::images::containers::health_check;
use crate::docker::images::usage::ImageUse;
use crate::docker::launch::Mounts;
use crate::docker::program::Program;
use crate::docker::signal::Signal;
use crate::docker::spec::{ContainerSpec, RestartPolicy};

/// The two parts of the names that the engine makes up.
const ADJECTIVES: [&str; 13] = [
    "bold", "brisk", "calm", "eager", "fair", "gentle", "keen", "lucid", "merry", "nimble", "quiet", "steady", "witty",
];
const NOUNS: [&str; 16] = [
    "albatross",
    "beluga",
    "cormorant",
    "dolphin",
    "gannet",
    "heron",
    "manatee",
    "marlin",
    "narwhal",
    "orca",
    "otter",
    "pelican",
    "petrel",
    "puffin",
    "tern",
    "walrus",
];

/// The options of `docker run` that [`checks::refusal`] reads, with their fields in `HostConfig`.
const CHECKED: [(&str, &str); 15] = [
    ("add-host", "ExtraHosts"),
    ("blkio-weight", "BlkioWeight"),
    ("cap-add", "CapAdd"),
    ("cap-drop", "CapDrop"),
    ("device-cgroup-rule", "DeviceCgroupRules"),
    ("dns", "Dns"),
    ("ipc", "IpcMode"),
    ("isolation", "Isolation"),
    ("network", "NetworkMode"),
    ("oom-score-adj", "OomScoreAdj"),
    ("security-opt", "SecurityOpt"),
    ("sysctl", "Sysctls"),
    ("tmpfs", "Tmpfs"),
    ("uts", "UTSMode"),
    ("volume", "Binds"),
];

/// The fields of `HostConfig` that inspect takes from the engine's own state.
pub(super) const SIMULATED: [&str; 10] = [
    "CpuPeriod",
    "CpuQuota",
    "CpuShares",
    "CpusetCpus",
    "Memory",
    "MemoryReservation",
    "MemorySwap",
    "NanoCpus",
    "PidsLimit",
    "RestartPolicy",
];

/// What a client has sent for a container. Inspect gives it back, even if it has no effect.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Asked {
    /// `Config`, with what the container inherits from its image.
    pub(super) config: Value,
    pub(in crate::docker) host: Value,
    /// The entry point and the command.
    pub words: Vec<String>,
    pub(super) mounts: Vec<Mount>,
    pub(super) endpoints: SortedMap<Name, Value>,
}

pub(super) fn signal(text: &str) -> Result<Option<Signal>, ApiError> {
    let parse = |text| Signal::parse(text).ok_or_else(|| ApiError::invalid(format!("invalid signal: {text}")));
    Some(text).filter(|text| !text.is_empty()).map(parse).transpose()
}

pub(super) fn resources(host: &Value) -> Resources {
    Resources {
        memory: host.number("Memory"),
        memory_swap: host.number("MemorySwap"),
        memory_reservation: host.number("MemoryReservation"),
        nano_cpus: host.number("NanoCpus"),
        cpu_period: host.number("CpuPeriod"),
        cpu_quota: host.number("CpuQuota"),
        cpu_shares: host.number("CpuShares"),
        cpuset: host.text("CpusetCpus").to_owned(),
        nodes: host.text("CpusetMems").to_owned(),
        pids: host.number("PidsLimit"),
    }
}

/// `None` if the request names no policy.
pub(super) fn restart_policy(host: &Value) -> Result<Option<RestartPolicy>, ApiError> {
    let wrong = |why: &str| Err(ApiError::invalid(format!("invalid restart policy: {why}")));
    Ok(Some(match (host["RestartPolicy"].text("Name"), host["RestartPolicy"].number("MaximumRetryCount")) {
        ("", _) => return Ok(None),
        ("no", 0) => RestartPolicy::No,
        ("always", 0) => RestartPolicy::Always,
        ("unless-stopped", 0) => RestartPolicy::UnlessStopped,
        ("on-failure", ..0) => return wrong("maximum retry count cannot be negative"),
        ("on-failure", count) => RestartPolicy::OnFailure { max_retries: u32::try_from(count).unwrap_or(u32::MAX) },
        ("no" | "always" | "unless-stopped", _) => {
            return wrong("maximum retry count can only be used with 'on-failure'");
        }
        (name, _) => {
            return wrong(&format!(
                "unknown policy '{name}'; use one of 'no', 'always', 'on-failure', or 'unless-stopped'"
            ));
        }
    }))
}

/// The options of `docker run` that say the same as a request, as far as the engine checks them.
fn options(config: &Value, host: &Value) -> Vec<(&'static str, String)> {
    let values = |value: &Value, between: char| match value {
        Value::String(text) => vec![text.clone()],
        Value::Array(items) => items.iter().filter_map(Value::as_str).map(str::to_owned).collect(),
        Value::Object(map) => {
            map.iter().map(|(key, it)| format!("{key}{between}{}", it.as_str().unwrap_or(""))).collect()
        }
        Value::Number(number) => vec![number.to_string()],
        Value::Null | Value::Bool(_) => Vec::new(),
    };
    let others = [
        ("hostname", &config["Hostname"]),
        ("workdir", &config["WorkingDir"]),
        ("expose", &config["ExposedPorts"]),
        ("publish", &host["PortBindings"]),
        ("log-driver", &host["LogConfig"]["Type"]),
        ("log-opt", &host["LogConfig"]["Config"]),
    ];
    let all = CHECKED.into_iter().map(|(option, field)| (option, &host[field])).chain(others);
    let between = |option| if option == "tmpfs" { ':' } else { '=' };
    all.flat_map(|(option, value)| values(value, between(option)).into_iter().map(move |it| (option, it))).collect()
}

/// The health check of a container: the image's, with the fields that the client has set.
fn health(asked: &Value, image: Option<HealthConfig>) -> Result<Option<HealthConfig>, ApiError> {
    let mut check = image.unwrap_or_default();
    for (name, least, value) in [
        ("Interval", 1_000_000, &mut check.interval),
        ("Timeout", 1_000_000, &mut check.timeout),
        ("StartPeriod", 1_000_000, &mut check.start_period),
        ("StartInterval", 1_000_000, &mut check.start_interval),
        ("Retries", 1, &mut check.retries),
    ] {
        match asked.number(name) {
            0 => {}
            number if number >= least => *value = number.unsigned_abs(),
            _ => {
                let limit = if least == 1 { "negative" } else { "less than 1ms" };
                return Err(ApiError::invalid(format!("{name} in Healthcheck cannot be {limit}")));
            }
        }
    }
    if !asked.list("Test").is_empty() {
        check.test = asked.texts("Test");
    }
    Ok(Some(check).filter(|check| *check != HealthConfig::default()))
}

/// The ports of a container. `exposed` are those of its image and of its own configuration.
fn port_config<'a>(host: &'a Value, exposed: impl Iterator<Item = &'a String>) -> Result<PortConfig, ApiError> {
    let wrong = |text: &str| ApiError::invalid(format!("invalid port specification: \"{text}\""));
    let read = |text: &str| ports::short(text).ok().filter(|ports| ports.count() == 1).and_then(|it| it.each().next());
    let mut published: Vec<Port> = Vec::new();
    for (key, places) in host.entries("PortBindings") {
        let port = read(key).ok_or_else(|| wrong(key))?;
        for place in places.as_array().into_iter().flatten() {
            let range = |text| read(&format!("{text}:1")).and_then(|port| port.published).ok_or_else(|| wrong(text));
            let range = place.given("HostPort").map(range).transpose()?;
            published.push(Port { host_ip: place.text("HostIp").to_owned(), published: range, ..port.clone() });
        }
    }
    let is_unbound = |port: &Port| host["PortBindings"].list(&format!("{}/{}", port.target, port.protocol)).is_empty();
    let mut exposed: Vec<Port> = exposed.filter_map(|key| read(key)).filter(is_unbound).collect();
    if host.flag("PublishAllPorts") {
        published.append(&mut exposed);
    }
    Ok(PortConfig::of(&published).exposing(exposed))
}

/// The description of a container, without what depends on the host and on its image.
fn described(name: &str, config: &Value, host: &Value) -> Result<ContainerSpec, ApiError> {
    let mut spec = ContainerSpec::new(name, config.text("Image"), Program::Command(Vec::new()));
    spec.restart = restart_policy(host)?.unwrap_or_default();
    (spec.auto_remove, spec.init) = (host.flag("AutoRemove"), host.flag("Init"));
    if spec.auto_remove && spec.restart != RestartPolicy::No {
        return Err(ApiError::invalid("can't create 'AutoRemove' container with restart policy"));
    } else if let Some(text) = checks::refusal(&options(config, host)) {
        return Err(ApiError::invalid(text));
    } else if let Some(entry) = config.texts("Env").iter().find(|entry| entry.is_empty() || entry.starts_with('=')) {
        return Err(ApiError::invalid(format!("invalid environment variable: {entry}")));
    } else if let Some(runtime) =
        host.given("Runtime").filter(|name| !matches!(*name, "runc" | "io.containerd.runc.v2"))
    {
        return Err(ApiError::invalid(format!("unknown or invalid runtime name: {runtime}")));
    }
    spec.stop_signal = signal(config.text("StopSignal"))?;
    spec.stop_timeout = config["StopTimeout"].as_i64().map(grace);
    spec.user = config.given("User").map(str::to_owned);
    spec.config = Config {
        environment: config.texts("Env"),
        labels: config.labels("Labels"),
        workdir: config.text("WorkingDir").to_owned(),
        groups: host.texts("GroupAdd"),
        dropped_capabilities: host.texts("CapDrop"),
        added_capabilities: host.texts("CapAdd"),
        hostname: config.given("Hostname").map(str::to_owned),
        tty: config.flag("Tty"),
        interactive: config.flag("OpenStdin"),
        log_driver: host["LogConfig"].given("Type").map(str::to_owned),
        stop_signal: config.given("StopSignal").map(str::to_owned),
        resources: resources(host),
        ..Config::default()
    };
    spec.limits = spec.config.resources.limits();
    Ok(spec)
}

/// Adds what a container inherits from its image to the `Config` that inspect shows.
fn show_inherited(config: &mut Value, inherited: &config::Config) {
    let mut all = json!(inherited);
    for field in ["ExposedPorts", "Volumes"] {
        if let Some(own) = config.get_mut(field) {
            overlay(own, all[field].take());
            all[field] = own.take();
        }
    }
    if let Some(signal) = config.given("StopSignal") {
        all["StopSignal"] = json!(signal);
    }
    all["Cmd"] = json!(Some(&inherited.cmd).filter(|words| !words.is_empty()));
    all["Entrypoint"] = json!(Some(&inherited.entrypoint).filter(|words| !words.is_empty()));
    all["Labels"] = json!(inherited.labels);
    overlay(config, all);
}

impl Engine {
    pub(super) fn create_for_client(&mut self, now: Time, connection: Connection, request: &Request) -> Routed {
        let mut body = request.fields()?;
        let (mut config, mut host) = (CONFIG.take(&mut body), HOST_CONFIG.take(&mut body["HostConfig"]));
        if config.given("Image").is_none() {
            return Err(ApiError::invalid("config cannot be empty in order to create a container"));
        }
        let name = request.value("name");
        let mut spec = described(name.strip_prefix('/').unwrap_or(name), &config, &host)?;
        let mounts = self.asked_mounts(&config, &host)?;
        spec.config.mounts = Mounts([("/".to_owned(), !host.flag("ReadonlyRootfs"))].into());
        spec.config.mounts.0.extend(mounts.iter().map(|mount| (mount.target.clone(), mount.is_writable)));
        spec.image_use = ImageUse::of_request(
            config.get("Entrypoint").map(|_| config.texts("Entrypoint")),
            config.texts("Cmd"),
            mounts.iter().map(Mount::used).collect(),
            config["Healthcheck"]["Test"][0] == "NONE",
        );
        let mut inherited = self.with_present_image(&mut spec)?;
        inherited.healthcheck = health(&config["Healthcheck"], inherited.healthcheck.take())?;
        spec.health = inherited.healthcheck.as_ref().and_then(health_check);
        show_inherited(&mut config, &inherited);
        spec.config.ports = port_config(&host, config.entries("ExposedPorts").map(|(key, _)| key))?;
        let endpoints = self.asked_endpoints(&mut spec, (&config, &mut host), &body["NetworkingConfig"], request)?;
        let mut warnings = Vec::new();
        if host["NetworkMode"] == "host" && host.entries("PortBindings").next().is_some() {
            warnings.push("Published ports are discarded when using host network mode");
        }
        if spec.name.is_empty() {
            spec.name = self.make_up_name();
        }
        let words = [inherited.entrypoint, inherited.cmd].concat();
        self.choose_program(&mut spec, &words, true);
        if let Some(fields) = host.as_object_mut() {
            fields.retain(|name, value| {
                !SIMULATED.contains(&name.as_str()) && (name != "MemorySwappiness" || *value != -1)
            });
        }
        spec.asked = Some(Box::new(Asked { config, host, words, mounts, endpoints }));
        self.note_act(now, format!("a client: create {}", spec.name));
        let name = spec.name.clone();
        self.ask(now, connection, &name, Api::Create(Box::new(spec)), Pending::Creation(warnings))
    }

    /// A free name such as `calm_otter`. No two calls give the same.
    fn make_up_name(&mut self) -> Name {
        loop {
            let number = self.served.names;
            self.served.names += 1;
            // The lengths of the two lists have no common divisor, so each pair comes once a round.
            let (adjective, noun) = (ADJECTIVES[number * 5 % ADJECTIVES.len()], NOUNS[number * 7 % NOUNS.len()]);
            let round = Some(number / (ADJECTIVES.len() * NOUNS.len())).filter(|round| *round > 0);
            let name = format!("{adjective}_{noun}{}", round.map(|round| round.to_string()).unwrap_or_default());
            if self.find(&name).is_none() {
                return name.into();
            }
        }
    }
}

impl Asked {
    /// The container for which `--link` has made this name.
    pub fn linked(&self, alias: &str) -> Option<String> {
        let link = self.host.texts("Links").into_iter().find(|link| link.rsplit([':', '/']).next() == Some(alias))?;
        link.trim_start_matches('/').split(':').next().map(str::to_owned)
    }
}
