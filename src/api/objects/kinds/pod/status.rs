//! The status of a pod as the kubelet reports it.

use clustersim_base::{Name, Time};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value};

use crate::condition::{Condition, keep_unsent};
use crate::shared::{List, Rest};
use crate::text::Text;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize)]
pub enum Phase {
    #[default]
    Pending,
    Running,
    Succeeded,
    Failed,
}

impl Phase {
    pub fn is_terminal(self) -> bool {
        matches!(self, Phase::Succeeded | Phase::Failed)
    }

    pub const fn name(self) -> &'static str {
        match self {
            Phase::Pending => "Pending",
            Phase::Running => "Running",
            Phase::Succeeded => "Succeeded",
            Phase::Failed => "Failed",
        }
    }
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PodStatus {
    pub phase: Phase,
    #[serde(skip_serializing_if = "str::is_empty")]
    pub reason: Text,
    #[serde(skip_serializing_if = "str::is_empty")]
    pub message: Text,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: List<Condition>,
    #[serde(rename = "podIP", skip_serializing_if = "Option::is_none")]
    pub pod_ip: Option<PodIp>,
    #[serde(rename = "hostIP", skip_serializing_if = "crate::meta::empty")]
    pub host_ip: Name,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub start_time: Option<Time>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub init_container_statuses: List<ContainerStatus>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub container_statuses: Vec<ContainerStatus>,
    #[serde(skip_serializing_if = "crate::meta::empty")]
    pub nominated_node_name: Name,
    #[serde(skip_serializing_if = "str::is_empty")]
    pub qos_class: Text,
    #[serde(flatten)]
    pub rest: Rest,
}

impl PodStatus {
    /// The status after a patch. Keeps the QoS class and the nominated node, because a kubelet
    /// doesn't send fields that other components set.
    pub fn patched(&self, sent: &PodStatus) -> PodStatus {
        let mut new = sent.clone();
        keep_unsent(&mut new.conditions, &self.conditions);
        // These are the only conditions that a kubelet removes.
        for kind in [super::Pod::RESIZE_PENDING, super::Pod::RESIZE_IN_PROGRESS] {
            let is_it = |condition: &Condition| condition.kind == kind;
            if self.conditions.iter().any(is_it) && !sent.conditions.iter().any(is_it) {
                new.conditions.retain(|condition| !is_it(condition));
            }
        }
        if new.qos_class.is_empty() {
            new.qos_class = self.qos_class.clone();
        }
        if new.nominated_node_name.is_empty() {
            new.nominated_node_name = self.nominated_node_name.clone();
        }
        new
    }

    /// A copy without the statuses of the app containers. It needs no allocation.
    pub fn without_container_statuses(&self) -> PodStatus {
        PodStatus {
            reason: self.reason.clone(),
            message: self.message.clone(),
            conditions: self.conditions.clone(),
            host_ip: self.host_ip.clone(),
            init_container_statuses: self.init_container_statuses.clone(),
            container_statuses: Vec::new(),
            nominated_node_name: self.nominated_node_name.clone(),
            qos_class: self.qos_class.clone(),
            rest: self.rest.clone(),
            ..*self
        }
    }
}

/// The IPv4 address of a pod as a number. Network traffic and endpoints identify pods by it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PodIp(pub u32);

impl std::fmt::Display for PodIp {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        std::net::Ipv4Addr::from(self.0).fmt(f)
    }
}

impl std::fmt::Debug for PodIp {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        std::fmt::Display::fmt(self, f)
    }
}

impl Serialize for PodIp {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() { serializer.collect_str(self) } else { serializer.serialize_u32(self.0) }
    }
}

impl<'de> Deserialize<'de> for PodIp {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<PodIp, D::Error> {
        if deserializer.is_human_readable() {
            let text = String::deserialize(deserializer)?;
            text.parse::<std::net::Ipv4Addr>().map(|ip| PodIp(ip.into())).map_err(serde::de::Error::custom)
        } else {
            u32::deserialize(deserializer).map(PodIp)
        }
    }
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ContainerStatus {
    pub name: Name,
    #[serde(deserialize_with = "state")]
    pub state: ContainerState,
    #[serde(deserialize_with = "state_if_any", skip_serializing_if = "Option::is_none")]
    pub last_state: Option<Box<ContainerState>>,
    pub ready: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub started: Option<bool>,
    pub restart_count: u32,
    pub image: Name,
    #[serde(rename = "imageID")]
    pub image_id: Name,
    #[serde(rename = "containerID", skip_serializing_if = "crate::meta::empty")]
    pub container_id: Name,
    #[serde(flatten)]
    pub rest: Rest,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum ContainerState {
    Waiting {
        #[serde(default)]
        reason: Text,
        #[serde(default, skip_serializing_if = "str::is_empty")]
        message: Text,
    },
    Running {
        started_at: Time,
    },
    Terminated {
        exit_code: i32,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        signal: Option<i32>,
        #[serde(default, skip_serializing_if = "str::is_empty")]
        reason: Text,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        started_at: Option<Time>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        finished_at: Option<Time>,
    },
}

impl Default for ContainerState {
    fn default() -> ContainerState {
        ContainerState::Waiting { reason: "ContainerCreating".into(), message: "".into() }
    }
}

/// An API server writes `{}` for a container that has no last state.
fn state_if_any<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Box<ContainerState>>, D::Error> {
    let state = Value::deserialize(deserializer)?;
    if state.is_null() || state.as_object().is_some_and(Map::is_empty) {
        return Ok(None);
    }
    serde_json::from_value(state).map(Some).map_err(D::Error::custom)
}

/// `{}` means waiting (`ContainerState` in `k8s.io/api/core/v1/types.go`).
fn state<'de, D: Deserializer<'de>>(deserializer: D) -> Result<ContainerState, D::Error> {
    let waiting = || ContainerState::Waiting { reason: "".into(), message: "".into() };
    state_if_any(deserializer).map(|state| state.map_or_else(waiting, |state| *state))
}

/// The keys in [`ContainerStatus::rest`] for the messages of `state` and `lastState`. The variant
/// [`ContainerState::Terminated`] is released, so it can't get a field.
pub(super) const MESSAGES: [(&str, &str); 2] =
    [("state", "terminationMessage"), ("lastState", "lastTerminationMessage")];

impl ContainerStatus {
    /// Sets the messages of the exits that the status shows: the latest, and the one before it.
    pub fn set_termination_messages(&mut self, latest: &str, earlier: &str) {
        let is_terminated = matches!(self.state, ContainerState::Terminated { .. });
        let messages = if is_terminated { [latest, earlier] } else { ["", latest] };
        for ((_, key), message) in MESSAGES.into_iter().zip(messages) {
            if !message.is_empty() {
                self.rest.insert(key, message.into());
            }
        }
    }
}
