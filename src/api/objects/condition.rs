//! Conditions of pods, nodes and workloads.

use std::hash::{Hash, Hasher};

use clustersim_base::Time;
use serde::{Deserialize, Serialize};

use super::shared::List;
use super::text::Text;

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum ConditionStatus {
    True,
    False,
    Unknown,
}

impl From<bool> for ConditionStatus {
    fn from(holds: bool) -> ConditionStatus {
        if holds { ConditionStatus::True } else { ConditionStatus::False }
    }
}

/// A condition. Its timestamps have a precision of one second.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Condition {
    #[serde(rename = "type")]
    pub kind: Text,
    pub status: ConditionStatus,
    #[serde(default, skip_serializing_if = "str::is_empty")]
    pub reason: Text,
    #[serde(default, skip_serializing_if = "str::is_empty")]
    pub message: Text,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_transition_time: Option<Time>,
    /// Only for nodes: when the kubelet last reported the condition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_heartbeat_time: Option<Time>,
    /// Only for Deployments: when the condition was last updated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_update_time: Option<Time>,
}

/// Every write hashes all conditions, and most of their fields are empty. One word therefore states
/// which fields have a value, and only those follow.
impl Hash for Condition {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Condition { kind, status, reason, message, last_transition_time, last_heartbeat_time, last_update_time } =
            self;
        let texts = [kind, reason, message];
        let times = [last_transition_time, last_heartbeat_time, last_update_time];
        let lengths = texts.iter().fold(*status as u64, |word, text| (word << 16) ^ text.len() as u64);
        state.write_u64(times.iter().fold(lengths, |word, time| (word << 1) | u64::from(time.is_some())));
        texts.iter().filter(|text| !text.is_empty()).for_each(|text| state.write(text.as_bytes()));
        times.into_iter().flatten().for_each(|time| time.hash(state));
    }
}

impl Condition {
    /// A condition whose status changes at `now`.
    pub fn new(
        kind: &'static str,
        status: impl Into<ConditionStatus>,
        reason: impl Into<Text>,
        now: Time,
    ) -> Condition {
        Condition {
            kind: kind.into(),
            status: status.into(),
            reason: reason.into(),
            message: "".into(),
            last_transition_time: Some(now.truncate_to_second()),
            last_heartbeat_time: None,
            last_update_time: None,
        }
    }
}

/// Operations on lists of conditions.
pub trait Conditions {
    fn get(&self, kind: &str) -> Option<&Condition>;

    /// Adds the condition, or replaces the one with the same type. If the status stays the same, so
    /// does the transition time. Returns true if anything has changed.
    fn set(&mut self, condition: Condition) -> bool;

    /// Whether the condition exists and its status is `True`.
    fn is_true(&self, kind: &str) -> bool {
        self.get(kind).is_some_and(|condition| condition.status == ConditionStatus::True)
    }
}

impl Conditions for List<Condition> {
    fn get(&self, kind: &str) -> Option<&Condition> {
        self.iter().find(|condition| condition.kind == kind)
    }

    fn set(&mut self, mut condition: Condition) -> bool {
        let Some(at) = self.iter().position(|present| present.kind == condition.kind) else {
            self.push(condition);
            return true;
        };
        if self[at].status == condition.status {
            condition.last_transition_time = self[at].last_transition_time;
        }
        let changed = self[at] != condition;
        // Write only after a change, because writing copies the list if other objects share it.
        if changed {
            self[at] = condition;
        }
        changed
    }
}

/// Merges conditions by type. Conditions of `old` that were not sent are kept and come first. The
/// sent ones follow in the order in which they were sent (as `$setElementOrder` of a strategic
/// merge patch requires). If the old order were kept, a kubelet that lists its conditions in
/// another order would send patches forever.
pub fn keep_unsent(sent: &mut List<Condition>, old: &[Condition]) {
    if sent.len() == old.len() && sent.iter().zip(old).all(|(sent, old)| sent.kind == old.kind) {
        return;
    }
    let unsent = |condition: &&Condition| sent.iter().all(|other| other.kind != condition.kind);
    let kept: Vec<Condition> = old.iter().filter(unsent).cloned().collect();
    if !kept.is_empty() {
        sent.splice(0..0, kept);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sent_conditions_keep_their_order_and_follow_those_that_were_not_sent() {
        let conditions = |kinds: &[&'static str]| {
            kinds.iter().map(|kind| Condition::new(kind, true, "", Time::ZERO)).collect::<List<_>>()
        };
        let mut sent = conditions(&["Ready", "PodScheduled"]);
        keep_unsent(&mut sent, &conditions(&["PodScheduled", "DisruptionTarget", "Ready"]));
        assert_eq!(sent, conditions(&["DisruptionTarget", "Ready", "PodScheduled"]));
    }
}
