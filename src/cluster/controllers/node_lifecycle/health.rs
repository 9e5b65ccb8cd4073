//! Decides whether a node has been silent for too long, and computes the status that it gets then
//! (`tryUpdateNodeHealth`). The functions are pure.

use clustersim_base::{Duration, Time};
use clustersim_objects::{Condition, ConditionStatus, Conditions, Node, NodeStatus};

use super::super::Config;

/// The conditions that become Unknown when a node is silent. NetworkUnavailable doesn't change.
const JUDGED: [&str; 4] = ["Ready", "MemoryPressure", "DiskPressure", "PIDPressure"];

/// What the last pass knew about a node.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct NodeHealth {
    /// The time of the last pass that found a new heartbeat, not the time of the heartbeat.
    pub probe: Time,
    /// The newest renewal of its Lease that a pass has seen.
    renewed: Option<Time>,
    /// The heartbeat time of the Ready condition. The outer `None` means that the condition didn't
    /// exist.
    heartbeat: Option<Option<Time>>,
}

impl NodeHealth {
    /// Updates the health of a ready node whose object has not changed since the last pass, so that
    /// only its Lease can contain a new heartbeat. Returns false if the node may have been silent
    /// for too long. In this case, call [`examine`].
    pub fn update(&mut self, renewed: Option<Time>, now: Time, config: &Config) -> bool {
        if is_renewed(self.renewed, renewed) {
            (self.probe, self.renewed) = (now, renewed);
        }
        now <= self.probe + config.node_monitor_grace_period
    }

    /// Becomes what the passes up to `last_pass` would know if they had seen the renewals of a
    /// sleeping node. The last of these has `arrived` at this time.
    pub fn catch_up(&mut self, renewed: Time, arrived: Time, last_pass: Time, period: Duration) {
        if arrived <= last_pass {
            self.probe = last_pass - period * (last_pass.since(arrived).nanos() / period.nanos());
            self.renewed = Some(renewed);
        } else {
            self.probe = last_pass;
            self.renewed = None;
        }
    }
}

/// Whether the Lease was renewed after the renewal `seen`.
fn is_renewed(seen: Option<Time>, renewed: Option<Time>) -> bool {
    renewed.is_some_and(|renewed| seen.is_none_or(|seen| renewed > seen))
}

/// The result of examining a node.
#[derive(Debug, PartialEq)]
pub(super) struct HealthFinding {
    pub health: NodeHealth,
    /// The status to write: set if the node has been silent for too long and its conditions don't
    /// show it yet.
    pub write: Option<NodeStatus>,
}

/// Compares a node with what the last pass knew about it.
pub(super) fn examine(
    before: Option<&NodeHealth>,
    node: &Node,
    renewed: Option<Time>,
    now: Time,
    config: &Config,
) -> HealthFinding {
    let ready = node.status.conditions.get("Ready");
    let heartbeat = ready.map(|ready| ready.last_heartbeat_time);
    let created = node.meta.creation_timestamp.unwrap_or(now);
    let grace = if ready.is_some() { config.node_monitor_grace_period } else { config.node_startup_grace_period };
    let probe = match before {
        // The grace period of a node that never posted a status starts at its creation.
        None if ready.is_none() => created,
        None => now,
        Some(before) if ready.is_some() && before.heartbeat != heartbeat => now,
        Some(before) if is_renewed(before.renewed, renewed) => now,
        Some(before) => before.probe,
    };
    // A renewed Lease is a heartbeat too, even if the node has posted no status.
    let probe = if before.is_none() && renewed.is_some() { now } else { probe };
    let health = NodeHealth { probe, renewed: renewed.max(before.and_then(|before| before.renewed)), heartbeat };
    let write = (now > probe + grace).then(|| silenced(node, now)).flatten();
    HealthFinding { health, write }
}

/// The status of a silent node; `None` if its Ready condition is Unknown already.
fn silenced(node: &Node, now: Time) -> Option<NodeStatus> {
    if node.status.conditions.get("Ready").is_some_and(|ready| ready.status == ConditionStatus::Unknown) {
        return None;
    }
    let mut status = node.status.clone();
    for kind in JUDGED {
        let condition = match status.conditions.get(kind) {
            None => Condition {
                message: "Kubelet never posted node status.".into(),
                last_heartbeat_time: node.meta.creation_timestamp,
                ..Condition::new(kind, ConditionStatus::Unknown, "NodeStatusNeverUpdated", now)
            },
            Some(present) if present.status == ConditionStatus::Unknown => continue,
            Some(present) => Condition {
                message: "Kubelet stopped posting node status.".into(),
                last_heartbeat_time: present.last_heartbeat_time,
                ..Condition::new(kind, ConditionStatus::Unknown, "NodeStatusUnknown", now)
            },
        };
        status.conditions.set(condition);
    }
    Some(status)
}
