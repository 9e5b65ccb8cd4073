//! What the pods and nodes did in a simulated or a real run, and the phases that follow each act.
//! Both sides give versions of objects as JSON. Times count from the start of the run.

use clustersim_base::{SortedMap, Time};
use clustersim_objects::print::look::Look;
use serde_json::Value;

use super::play::{Act, Play};
use super::stage::CLIENT;
use crate::validate::Timeline;
use crate::validate::milestones::{MilestoneUnit, Milestones};

/// The groups of the milestones that count over the whole run.
pub const PODS: usize = usize::MAX - 1;
const REQUESTS: usize = usize::MAX;

#[derive(Default)]
pub struct History {
    /// By their UIDs.
    pods: SortedMap<String, PodLife>,
    /// The changes of each node's Ready condition.
    pub nodes: SortedMap<String, Vec<(Time, bool)>>,
    /// The number of ready pods that are not terminating.
    pub ready: Timeline,
    /// When each act began.
    pub acts: Vec<Time>,
    /// The failed requests of each entry of `traffic`.
    pub failed: Vec<u64>,
    /// Whether each drain has finished.
    pub drained: Vec<bool>,
    pub last_change: Time,
}

#[derive(Clone, Default, PartialEq)]
struct PodLife {
    name: String,
    node: String,
    is_ready: bool,
    became_ready: Vec<Time>,
    deleted: Option<Time>,
    gone: Option<Time>,
}

pub fn is_ready(object: &Value) -> bool {
    object.list("status.conditions").iter().any(|it| it["type"] == "Ready" && it["status"] == "True")
}

impl History {
    /// Adds a version of a node, or of a pod of the run.
    pub fn see(&mut self, at: Time, object: &Value, is_gone: bool) {
        let name = object.text("metadata.name");
        if object["kind"] == "Node" {
            let changes = self.nodes.entry(name.to_owned()).or_default();
            if changes.last().is_none_or(|(_, was)| *was != is_ready(object)) {
                changes.push((at, is_ready(object)));
                self.last_change = self.last_change.max(at);
            }
        } else if object["kind"] == "Pod" && name != CLIENT {
            let pod = self.pods.entry(object.text("metadata.uid").to_owned()).or_default();
            let before = pod.clone();
            name.clone_into(&mut pod.name);
            object.text("spec.nodeName").clone_into(&mut pod.node);
            if is_gone || object["metadata"]["deletionTimestamp"].is_string() {
                pod.deleted.get_or_insert(at);
            }
            if is_gone {
                pod.gone.get_or_insert(at);
            }
            pod.is_ready = is_ready(object) && pod.deleted.is_none();
            if pod.is_ready && !before.is_ready {
                pod.became_ready.push(at);
            }
            if *pod != before {
                self.last_change = self.last_change.max(at);
                // The pods that exist at the start make one point.
                self.ready.pop_if(|(last, _)| *last == at);
                self.ready.push((at, self.pods.values().filter(|pod| pod.is_ready).count() as u64));
            }
        }
    }

    pub fn milestones(&self, play: &Play) -> Milestones {
        let mut all = Milestones::default();
        for (number, ((planned, act), began)) in play.acts.iter().zip(&self.acts).enumerate() {
            // The phases of an act end with the next one that moves pods.
            let is_next = |((at, other), _): &(&(_, Act), &Time)| at > planned && !matches!(other, Act::Cordon(_));
            let until = play.acts.iter().zip(&self.acts).find(is_next).map_or(Time::NEVER, |(_, began)| *began);
            let mut previous = None;
            for (order, (what, end)) in self.phases(act, *began..until).into_iter().enumerate() {
                all.time((number, order), format!("{}: {what}", act.description()), *began, previous, end);
                previous = end.or(previous);
            }
        }
        let counts = || self.ready.iter().map(|(_, count)| *count);
        all.amount((PODS, 0), "fewest ready pods".to_owned(), MilestoneUnit::Count, counts().min().unwrap_or(0));
        all.amount(
            (PODS, 1),
            "ready pods at the end".to_owned(),
            MilestoneUnit::Count,
            counts().next_back().unwrap_or(0),
        );
        let drains = play.acts.iter().filter(|(_, act)| matches!(act, Act::Drain(_)));
        for (number, ((_, drain), has_finished)) in drains.zip(&self.drained).enumerate() {
            let name = format!("{}: finished (1) or blocked (0)", drain.description());
            all.amount((PODS, 2 + number), name, MilestoneUnit::Count, u64::from(*has_finished));
        }
        for (number, (traffic, failed)) in play.traffic.iter().zip(&self.failed).enumerate() {
            all.amount(
                (REQUESTS, number),
                format!("{}: failed requests", traffic.service.name()),
                MilestoneUnit::Count,
                *failed,
            );
        }
        all
    }

    /// The ends of the phases of an act. Each phase begins where the one before it has ended.
    fn phases(&self, act: &Act, during: std::ops::Range<Time>) -> Vec<(&'static str, Option<Time>)> {
        let is_meant = |pod: &&PodLife| match act {
            Act::RollOut(key) | Act::Scale(key, _) => {
                pod.name.strip_prefix(key.name()).is_some_and(|rest| rest.starts_with('-'))
            }
            Act::DeletePod { .. }
            | Act::Cordon(_)
            | Act::Uncordon(_)
            | Act::Drain(_)
            | Act::Stop { .. }
            | Act::Resume { .. } => true,
        };
        let pods = || self.pods.values().filter(is_meant);
        let ready = || pods().flat_map(|pod| &pod.became_ready).copied().filter(|at| during.contains(at));
        let gone = pods().filter_map(|pod| pod.gone).filter(|at| during.contains(at)).max();
        let evicted = |node: &str| {
            pods().filter(|pod| pod.node == node).filter_map(|pod| pod.deleted).filter(|at| during.contains(at)).max()
        };
        let turns = |node: &str, to: bool| {
            Some(self.nodes.get(node)?.iter().find(|(at, is)| during.contains(at) && *is == to)?.0)
        };
        match act {
            Act::RollOut(_) | Act::Scale(..) | Act::DeletePod { .. } => vec![
                ("first new pod ready", ready().min()),
                ("then the last one", ready().max()),
                ("then the old pods gone", gone),
            ],
            Act::Drain(drain) => {
                vec![("last pod evicted", evicted(&drain.node)), ("then the last new pod ready", ready().max())]
            }
            Act::Stop { node, .. } => vec![
                ("node found NotReady", turns(node, false)),
                ("then its pods evicted", evicted(node)),
                ("then the last new pod ready", ready().max()),
            ],
            Act::Resume { node, .. } => {
                vec![("node Ready", turns(node, true)), ("then the last pod ready", ready().max())]
            }
            Act::Uncordon(_) => vec![("last pod ready", ready().max())],
            Act::Cordon(_) => Vec::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::play::Outage;
    use super::*;

    #[test]
    fn a_lost_node_has_three_phases() {
        let mut history = History::default();
        for (seconds, kind, name, status, is_gone) in [
            (0, "Node", "a", "True", false),
            (0, "Pod", "old", "True", false),
            (55, "Node", "a", "Unknown", false),
            (55, "Pod", "old", "False", false),
            (355, "Pod", "old", "False", true),
            (358, "Pod", "new", "True", false),
        ] {
            let mut object =
                json!({ "kind": kind, "metadata": { "name": name, "uid": name }, "spec": { "nodeName": "a" } });
            object["status"] = json!({ "conditions": [{ "type": "Ready", "status": status }] });
            history.see(Time::from_secs(seconds), &object, is_gone);
        }
        let loss = Act::Stop { node: "a".into(), by: Outage::PowerLoss, lasts: None };
        let ends = |until: u64| {
            Vec::from_iter(
                history.phases(&loss, Time::from_secs(10)..Time::from_secs(until)).iter().filter_map(|it| it.1),
            )
        };
        assert_eq!(ends(400), [55, 355, 358].map(Time::from_secs));
        assert_eq!(ends(100), [Time::from_secs(55)]);
        assert_eq!(Vec::from_iter(history.ready.iter().map(|(_, count)| *count)), [1, 0, 0, 1]);
    }
}
