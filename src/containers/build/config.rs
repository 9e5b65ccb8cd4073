//! The configuration of an image, as `docker image inspect` shows it.

use clustersim_base::SortedMap;
use serde::{Deserialize, Serialize};

use super::dockerfile::{Command, Healthcheck};

/// How a container of the image runs. Fields that are not set are left out of the JSON.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Config {
    #[serde(skip_serializing_if = "String::is_empty")]
    pub user: String,
    #[serde(skip_serializing_if = "is_empty", deserialize_with = "or_default")]
    pub exposed_ports: SortedMap<String, Nothing>,
    #[serde(skip_serializing_if = "Vec::is_empty", deserialize_with = "or_default")]
    pub env: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty", deserialize_with = "or_default")]
    pub entrypoint: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty", deserialize_with = "or_default")]
    pub cmd: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub healthcheck: Option<HealthConfig>,
    /// BuildKit sets it with `CMD`. It has no effect on Linux.
    #[serde(skip_serializing_if = "is_false")]
    pub args_escaped: bool,
    #[serde(skip_serializing_if = "is_empty", deserialize_with = "or_default")]
    pub volumes: SortedMap<String, Nothing>,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub working_dir: String,
    #[serde(skip_serializing_if = "Vec::is_empty", deserialize_with = "or_default")]
    pub on_build: Vec<String>,
    #[serde(skip_serializing_if = "is_empty", deserialize_with = "or_default")]
    pub labels: SortedMap<String, String>,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub stop_signal: String,
    #[serde(skip_serializing_if = "Vec::is_empty", deserialize_with = "or_default")]
    pub shell: Vec<String>,
}

/// An empty object: sets are written as maps to it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Nothing {}

/// A health check. Times are in nanoseconds; 0 is the engine's default.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct HealthConfig {
    pub test: Vec<String>,
    #[serde(skip_serializing_if = "is_zero")]
    pub interval: u64,
    #[serde(skip_serializing_if = "is_zero")]
    pub timeout: u64,
    #[serde(skip_serializing_if = "is_zero")]
    pub start_period: u64,
    #[serde(skip_serializing_if = "is_zero")]
    pub start_interval: u64,
    #[serde(skip_serializing_if = "is_zero")]
    pub retries: u64,
}

impl From<&Healthcheck> for HealthConfig {
    fn from(check: &Healthcheck) -> HealthConfig {
        HealthConfig {
            test: check.test.clone(),
            interval: check.interval.nanos(),
            timeout: check.timeout.nanos(),
            start_period: check.start_period.nanos(),
            start_interval: check.start_interval.nanos(),
            retries: u64::from(check.retries),
        }
    }
}

fn is_empty<T>(map: &SortedMap<String, T>) -> bool {
    map.is_empty()
}

fn is_zero(number: &u64) -> bool {
    *number == 0
}

fn is_false(value: &bool) -> bool {
    !value
}

/// Engines write `null` for lists and maps that are not set.
fn or_default<'de, D: serde::Deserializer<'de>, T: Deserialize<'de> + Default>(value: D) -> Result<T, D::Error> {
    Ok(Option::deserialize(value)?.unwrap_or_default())
}

/// The `PATH` of images that set none (moby's `system.DefaultPathEnvUnix`).
pub const DEFAULT_PATH: &str = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

impl Config {
    /// The value of a variable.
    pub fn variable(&self, name: &str) -> Option<&str> {
        let value = |pair: &'_ String| pair.split_once('=').is_some_and(|(key, _)| key == name);
        self.env.iter().find(|pair| value(pair)).map(|pair| &pair[name.len() + 1..])
    }

    /// Sets a variable. An existing one keeps its place.
    pub fn set_variable(&mut self, name: &str, value: &str) {
        let pair = format!("{name}={value}");
        let same = |pair: &&mut String| pair.split_once('=').is_some_and(|(key, _)| key == name);
        match self.env.iter_mut().find(same) {
            Some(old) => *old = pair,
            None => self.env.push(pair),
        }
    }

    /// The words of a command, with the shell if it needs one.
    pub fn command_line(&self, command: &Command) -> Vec<String> {
        let shell = if command.shell { self.shell() } else { Vec::new() };
        shell.into_iter().chain(command.words.iter().cloned()).collect()
    }

    pub fn shell(&self) -> Vec<String> {
        if self.shell.is_empty() { vec!["/bin/sh".to_owned(), "-c".to_owned()] } else { self.shell.clone() }
    }

    /// Changes the working directory, relative to the present one.
    pub fn enter(&mut self, path: &str) {
        let path = if path.starts_with('/') { path.to_owned() } else { format!("{}/{path}", self.working_dir) };
        self.working_dir = format!("/{}", super::files::clean(&path));
    }
}

/// An entry of an image's history.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct History {
    pub created_by: String,
    #[serde(skip_serializing_if = "is_false")]
    pub empty_layer: bool,
}

/// The ports of `EXPOSE`: `80`, `53/udp`, `8000-8002`, each as `PORT/PROTOCOL`.
pub fn ports(specification: &str) -> Result<Vec<String>, String> {
    let (range, protocol) = specification.split_once('/').unwrap_or((specification, "tcp"));
    let protocol = protocol.to_ascii_lowercase();
    if !["tcp", "udp", "sctp"].contains(&protocol.as_str()) {
        return Err(format!("invalid proto: {protocol}"));
    }
    // The port of the host is allowed, and ignored.
    let range = range.rsplit(':').next().unwrap_or_default();
    let (first, last) = range.split_once('-').unwrap_or((range, range));
    let (Ok(first), Ok(last)) = (first.parse::<u16>(), last.parse::<u16>()) else {
        return Err(format!("invalid containerPort: {range}"));
    };
    if last < first {
        return Err(format!("invalid containerPort: {range}"));
    }
    Ok((first..=last).map(|port| format!("{port}/{protocol}")).collect())
}
