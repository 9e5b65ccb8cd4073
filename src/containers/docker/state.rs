//! What the engine shows of a container: the state of `docker inspect` and the entries of
//! `docker events`.

use clustersim_base::{Name, Time};
use serde::{Deserialize, Serialize};

/// `State.Status` of `docker inspect`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Status {
    Created,
    Running,
    Paused,
    /// Waits for the next run that its restart policy asks for.
    Restarting,
    Removing,
    Exited,
    /// A removal failed half-way.
    Dead,
}

/// `State.Health.Status`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Health {
    Starting,
    Healthy,
    Unhealthy,
}

/// `State` of `docker inspect`, and `RestartCount`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ContainerState {
    pub status: Status,
    /// True also while the container waits for a restart.
    pub running: bool,
    pub paused: bool,
    pub restarting: bool,
    /// The kernel ended a process of the container because memory ran out.
    pub oom_killed: bool,
    pub dead: bool,
    pub exit_code: i32,
    /// Why the last start failed. Empty if it did not.
    pub error: String,
    pub restart_count: u32,
    /// `None` without a health check, and before the first start.
    pub health: Option<Health>,
    pub failing_streak: u32,
    pub started_at: Option<Time>,
    pub finished_at: Option<Time>,
}

/// An entry of `docker events`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct EngineEvent {
    pub kind: EventKind,
    /// `start`, `die`, `health_status: healthy`, ...
    pub action: String,
    /// Attributes that tell more than the container's description: `exitCode`, `signal`, `network`.
    pub attributes: Vec<(Name, String)>,
}

impl EngineEvent {
    /// The value of an attribute.
    pub fn attribute(&self, name: &str) -> Option<&str> {
        self.attributes.iter().find(|(known, _)| *known == *name).map(|(_, value)| value.as_str())
    }
}

/// `Type` of an event.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum EventKind {
    Container,
    Network,
    Image,
}
