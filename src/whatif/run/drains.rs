//! The pods that each drain of the changes has still to evict, for pictures.

use clustersim_analysis::Model;
use clustersim_analysis::levels::Gauge;
use clustersim_base::{Map, SortedMap, Time};
use clustersim_objects::{Change, Key, Object};
use clustersim_protocol::wire::fact::Subject;
use clustersim_simulator::engine::plan::{Action, Drain};

use super::ObservedRun;

/// The drains that are part of an action.
pub fn drains(action: &Action) -> Vec<&Drain> {
    if let Action::ReplaceNodes(replacement) = action {
        return replacement.pairs.iter().map(|pair| &pair.drain).collect();
    }
    if let Action::Drain(drain) = action { vec![drain] } else { Vec::new() }
}

/// What changes on a node in one instant.
#[derive(Default)]
struct Delta {
    pods: i64,
    is_cordoned: Option<bool>,
}

/// The gauge of each drained node. A node wants its pods until it is cordoned.
pub(super) fn gauges(run: &ObservedRun, model: &Model) -> Vec<(Key, Gauge)> {
    let mut nodes: Map<&str, (&Drain, SortedMap<Time, Delta>)> = Map::default();
    for drain in run.experiment.actions().flat_map(drains) {
        let is_cordoned =
            run.old(&Key::node(&drain.node)).and_then(Object::as_node).map(|node| node.spec.unschedulable);
        nodes.insert(&drain.node, (drain, SortedMap::from_iter([(model.start, Delta { pods: 0, is_cordoned })])));
    }
    if nodes.is_empty() {
        return Vec::new();
    }
    for pod in &model.pods {
        let Some((bound, node)) = pod.bound else { continue };
        let Some((drain, deltas)) = nodes.get_mut(model.nodes[node].name) else { continue };
        if run.object(pod.key).and_then(Object::as_pod).is_none_or(|object| drain.deletes(object)) {
            deltas.entry(bound).or_default().pods += 1;
            deltas.entry(pod.finished().or(pod.removed).unwrap_or(Time::NEVER)).or_default().pods -= 1;
        }
    }
    let facts = &model.record.facts;
    for entry in &facts[facts.partition_point(|entry| entry.at < run.measured.begin)..] {
        if let Subject::Object(node) = &entry.fact.subject
            && let change @ (Change::Cordoned | Change::Uncordoned) = entry.fact.change()
            && let Some((_, deltas)) = nodes.get_mut(node.name())
        {
            deltas.entry(entry.at).or_default().is_cordoned = Some(*change == Change::Cordoned);
        }
    }
    nodes.into_iter().map(|(name, (_, deltas))| (Key::node(name), summed(deltas).since(run.measured.begin))).collect()
}

fn summed(deltas: SortedMap<Time, Delta>) -> Gauge {
    let mut gauge = Gauge::default();
    let mut pods: u64 = 0;
    let mut is_cordoned = false;
    for (at, delta) in deltas.into_iter().filter(|(at, _)| *at != Time::NEVER) {
        pods = pods.saturating_add_signed(delta.pods);
        is_cordoned = delta.is_cordoned.unwrap_or(is_cordoned);
        gauge.set(at, pods, if is_cordoned { 0 } else { pods }, 0);
    }
    gauge
}
