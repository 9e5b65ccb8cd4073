//! The types of a scenario file for a Docker host without Kubernetes.

use std::borrow::Cow;

use clustersim_base::SortedMap;
use clustersim_containers::docker::spec::DockerVersion;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::Error;
use serde::{Deserialize, Deserializer};

use super::{Images, StepCost};
use crate::units::{Bandwidth, Bytes, Span, Unit};

/// One or more machines with Docker Engine, and without Kubernetes. The scenario's `steps` are the
/// commands that people type there.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct DockerHost {
    /// The release of Docker Engine. Default current: Docker's current documentation.
    pub docker_version: DockerRelease,
    /// The number of cores: 1 to 1024. Default 4.
    #[schemars(range(min = 1, max = 1024))]
    pub cpus: Option<u32>,
    /// The memory of the machine. Default 16Gi.
    pub memory: Option<Bytes>,
    /// Whether containers keep running while Docker Engine is down, as with its option
    /// `live-restore`. Default false.
    pub live_restore: bool,
    /// A Compose file, whose services `docker compose up` starts when the run begins: its name,
    /// relative to the scenario's file, or its contents. Every service must run at the end, or
    /// have completed if another one waits for that.
    pub compose: Option<ComposeFile>,
    /// Whether the health checks of the Compose file are skipped while their result cannot change.
    /// This makes long runs cheap; the probes that are left out have no events. Default false.
    pub skip_probes: bool,
    /// How containers behave, by name. Without an entry, a simple command such as `sleep 5` or `sh
    /// -c '...'` is simulated, and other software runs on and is ready after 2 s.
    pub containers: SortedMap<String, DockerContainer>,
    /// The names of up to 100 hosts, which share the registries and all other settings. Each
    /// command then names its `host`, and containers and images are named `HOST/NAME`. `compose`
    /// runs on the first host. Default: one host without a name.
    pub hosts: Vec<String>,
    /// The registries and their images. With this field, with `hosts` or with a step that manages
    /// images, a host has only the images that it has pulled, built or loaded. Otherwise it is
    /// assumed to have all.
    pub images: Option<Images>,
    /// The bandwidth between each host and the registries. Default 1Gbit/s.
    pub bandwidth: Option<Bandwidth>,
    /// The files for `docker build` and `import`, by path. A path that ends with `/` is a folder.
    /// Default: the files in the scenario's folder.
    pub files: Option<SortedMap<String, DockerFile>>,
    /// The time and size of the steps of builds, by a part of their text such as "npm ci". The
    /// longest matching text applies.
    pub costs: SortedMap<String, StepCost>,
}

/// A file: its size, or its lines.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(untagged)]
pub enum DockerFile {
    Lines(Vec<String>),
    Size(Bytes),
}

impl JsonSchema for DockerFile {
    fn schema_name() -> Cow<'static, str> {
        "DockerFile".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "type": ["string", "integer", "array"],
            "format": Unit::Bytes.format(),
            "items": { "type": "string" },
            "description": "The size of a file, or its lines. A Dockerfile and `.dockerignore` need their lines."
        })
    }
}

/// An image on a Docker host. Without further fields, the host must have it.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct DockerImageClaim {
    /// The image's name and tag. With `docker.hosts`, `HOST/` comes first.
    pub name: String,
    /// The host has no image with this name. Default false.
    #[serde(default)]
    pub missing: bool,
    /// Another name, possibly on another host, that refers to the same image.
    #[serde(default)]
    pub same_as: Option<String>,
}

/// A Compose file: its name, or its contents as JSON.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(transparent)]
pub struct ComposeFile(pub serde_json::Value);

impl JsonSchema for ComposeFile {
    fn schema_name() -> Cow<'static, str> {
        "ComposeFile".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": ["string", "object"], "description": "The name of a Compose file, or its contents." })
    }
}

/// A release of Docker Engine.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct DockerRelease(pub DockerVersion);

impl<'de> Deserialize<'de> for DockerRelease {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<DockerRelease, D::Error> {
        // YAML and `--set` read 20.10 as the number 20.1.
        let text = match serde_json::Value::deserialize(deserializer)? {
            serde_json::Value::String(text) => text,
            other => format!("{other}0"),
        };
        DockerVersion::named(&text).map(DockerRelease).ok_or_else(|| D::Error::custom("not a known release"))
    }
}

impl JsonSchema for DockerRelease {
    fn schema_name() -> Cow<'static, str> {
        "DockerRelease".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let names = DockerVersion::ALL.map(|(name, _)| name);
        let numbers = names.into_iter().filter_map(|name| name.parse::<f64>().ok());
        let values: Vec<serde_json::Value> = names.into_iter().map(Into::into).chain(numbers.map(Into::into)).collect();
        json_schema!({ "type": ["string", "number"], "enum": values, "description": "A release of Docker Engine." })
    }
}

/// How the program of a container behaves. The fields mean the same as in `x-sim` of a Compose
/// service.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct DockerContainer {
    /// From the container's start until health checks and requests succeed. Default 2s.
    pub ready_after: Option<Span>,
    /// Whether health checks and requests never succeed. Default false.
    pub never_ready: bool,
    /// How long the container runs before it exits by itself. Default: as its command says, or
    /// never.
    pub exits_after: Option<Span>,
    /// The exit code with which the container exits by itself: 0 to 255. Default 0.
    #[schemars(range(min = 0, max = 255))]
    pub exit_code: Option<i32>,
    /// The number of runs, from the first one on, in which the container exits by itself. Default:
    /// all.
    pub failing_runs: Option<u32>,
    /// Makes the container a one-off task: it exits with code 0 once its `needs` have been met for
    /// this long.
    pub completes_after: Option<Span>,
    /// From the stop signal to the exit. Default 0s.
    pub stops_after: Option<Span>,
    /// Whether the container ignores the stop signal, so that only SIGKILL ends it. Default false.
    pub ignores_stop: bool,
    /// The memory that the container uses once it is ready. Default 0.
    pub memory: Option<Bytes>,
    /// The containers without which this one does not work, by name.
    pub needs: SortedMap<String, DockerNeed>,
}

/// What a container does while another one that it needs is not running and ready. Without
/// `exitsAfter`, it runs on, and its health checks and requests fail.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct DockerNeed {
    /// The container exits when the needed one has been missing for this long.
    pub exits_after: Option<Span>,
    /// The exit code after `exitsAfter`: 0 to 255. Default 1.
    #[schemars(range(min = 0, max = 255))]
    pub exit_code: Option<i32>,
}

/// The state of a container on a Docker host. Give at least one of `state`, `exitCode`,
/// `restartsAtLeast` and `restartsAtMost`.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct DockerClaim {
    /// The container's name. With `docker.hosts`, `HOST/` comes first.
    pub name: String,
    /// Its state.
    #[serde(default)]
    pub state: Option<DockerState>,
    /// The code with which it exited. It does not run.
    #[serde(default)]
    pub exit_code: Option<i32>,
    /// The smallest allowed `RestartCount` of `docker inspect`. A start by hand sets it to 0.
    #[serde(default)]
    pub restarts_at_least: Option<u64>,
    /// The largest allowed `RestartCount`.
    #[serde(default)]
    pub restarts_at_most: Option<u64>,
}

/// A state of a container.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum DockerState {
    /// Created, and never started.
    Created,
    /// Its program runs.
    Running,
    /// Running, and its health check succeeds.
    Healthy,
    /// Running, and its health check fails.
    Unhealthy,
    /// Paused.
    Paused,
    /// Waiting for its next run.
    Restarting,
    /// Its program has ended.
    Exited,
    /// There is no such container.
    Missing,
}
