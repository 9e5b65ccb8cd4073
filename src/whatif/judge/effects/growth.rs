//! Whether a larger node pool would help a Pending pod. The scheduler's message does not show that:
//! it has only the first reason of each node, and a volume or an anti-affinity may exclude new
//! nodes, too. So the scheduler gets an empty copy of each node, as in the cluster autoscaler.
//!
//! More nodes are advised only if the pod fits on such a copy. If a managed cluster shows no sign
//! of an autoscaler, the cause only gets the note "unless this node pool grows".

use std::sync::Arc;

use clustersim_base::SortedMap;
use clustersim_base::{Name, SortedSet};
use clustersim_objects::node::labels::HOSTNAME;
use clustersim_objects::{Key, Node, Object};
use clustersim_objects::{Kind, Quantity};
use clustersim_scenario::loss::Domain;
use clustersim_scenario::pools::marks_control_plane;
use clustersim_simulator::engine::remedy::Remedy;

use super::Explanation;
use crate::advice::instead::Instead;
use crate::change::experiment::Experiment;
use crate::room::Room;
use crate::run::ObservedRun;
use crate::state;

/// The workloads, and pods without one, with a Pending pod that would fit on a new node.
pub fn helped_by_growth<'r>(run: &'r ObservedRun) -> &'r SortedSet<Key> {
    run.helped_by_growth.get_or_init(|| fit_on_copies(run, &|_| true, &|_| true))
}

/// The workloads that are meant, and have a Pending pod that fits on a copy of a node that `grows`.
pub fn fit_on_copies(
    run: &ObservedRun,
    is_meant: &dyn Fn(&Key) -> bool,
    grows: &dyn Fn(&Name) -> bool,
) -> SortedSet<Key> {
    let room = Room::new(run.observer(), &run.experiment.plan.timings.scheduler);
    let with_copy = |node: &Arc<Object>| {
        let copy = node.as_node().filter(|it| grows(&it.meta.name)).and_then(|it| empty_copy(run.experiment, it, 0));
        [Some(Arc::clone(node)), copy]
    };
    let nodes: Vec<Arc<Object>> = room.nodes.iter().flat_map(with_copy).flatten().collect();
    let mut asked = SortedSet::new();
    let pending = state::pods(run.observer()).filter(|(_, pod)| pod.node.is_none());
    let pending = pending.map(|(key, pod)| (run.observer().workload_of_pod(key).unwrap_or(key), pod));
    let mut open = Vec::from_iter(pending.filter(|(owner, _)| is_meant(owner) && asked.insert(*owner)));
    // Each question to the scheduler reads the whole cluster, so the pods share one. A pod that
    // finds no room beside the others is tried again without them.
    let mut fitting = SortedSet::new();
    while !open.is_empty() {
        let unplaced = room.unplaced(&Vec::from_iter(open.iter().map(|(_, pod)| *pod)), &nodes);
        if unplaced.len() == open.len() {
            break;
        }
        let unplaced: SortedSet<&Name> = unplaced.iter().map(|pod| &pod.meta.uid).collect();
        fitting
            .extend(open.extract_if(.., |(_, pod)| !unplaced.contains(&pod.meta.uid)).map(|(owner, _)| owner.clone()));
    }
    fitting
}

/// The value of [`Explanation::nodes_to_add`] for a workload whose pods find the nodes full. `None`
/// if further nodes would not help, or if an autoscaler has another reason than its limits.
pub fn lacking_nodes(run: &ObservedRun, workload: &Key, why: &Explanation) -> Option<SortedMap<Name, usize>> {
    if run.experiment.plan.is_autoscaled() {
        let is_at_limit =
            matches!(why.instead, Some(Instead::Remedy(Remedy::RaiseMaximum { .. } | Remedy::RaiseLimits { .. })));
        return is_at_limit.then(SortedMap::new);
    }
    helped_by_growth(run).contains(workload).then(|| run.nodes_to_add.get_or_init(|| nodes_to_add(run)).clone())
}

/// The advice to add nodes. In a small cluster, it names those that the Pending pods need.
pub fn more_nodes(run: &ObservedRun) -> Remedy {
    let counts = run.nodes_to_add.get_or_init(|| nodes_to_add(run));
    if counts.is_empty() {
        return Remedy::AddNodes;
    }
    let flags = Vec::from_iter(counts.iter().map(|(like, count)| format!("--add-nodes {like}={count}")));
    format!("add nodes first, in the pool and zone of these: {}", flags.join(" ")).into()
}

/// Adds one copy of a node after another, as long as that places more pods.
fn nodes_to_add(run: &ObservedRun) -> SortedMap<Name, usize> {
    /// Each copy costs a question to the scheduler for each node.
    const MOST: usize = 20;
    let mut counts = SortedMap::new();
    let waiting = Vec::from_iter(state::pods(run.observer()).map(|(_, pod)| pod).filter(|pod| pod.node.is_none()));
    if waiting.len() > 2 * MOST || run.all(Kind::Node).count() > MOST {
        return counts;
    }
    let room = Room::new(run.observer(), &run.experiment.plan.timings.scheduler);
    let mut nodes = room.nodes.clone();
    let mut left = room.unplaced(&waiting, &nodes).len();
    for node in room
        .nodes
        .iter()
        .filter_map(|node| node.as_node())
        .filter(|node| run.old(&Key::node(&node.meta.name)).is_some())
    {
        while left > 0
            && let Some(copy) = empty_copy(run.experiment, node, nodes.len())
        {
            nodes.push(without_daemons(run, &node.meta.name, copy));
            let unplaced = room.unplaced(&waiting, &nodes).len();
            if unplaced >= left {
                nodes.pop();
                break;
            }
            left = unplaced;
            *counts.entry(node.meta.name.clone()).or_default() += 1;
        }
    }
    counts
}

/// The copy of a node, less the room that the DaemonSets take on the original.
fn without_daemons(run: &ObservedRun, original: &Name, mut copy: Arc<Object>) -> Arc<Object> {
    let Object::Node(node) = Arc::make_mut(&mut copy) else { return copy };
    let pods = state::pods(run.observer()).map(|(_, pod)| pod).filter(|pod| pod.node.as_ref() == Some(original));
    let daemons = pods.filter(|pod| pod.meta.controller().is_some_and(|owner| owner.kind == "DaemonSet"));
    for (resource, request) in
        daemons.flat_map(|pod| pod.spec.lasting_containers()).flat_map(|it| it.resources.requests.iter())
    {
        node.status.allocatable.update(|all| {
            if let Some(room) = all.get_mut(resource) {
                *room = Quantity::from_milli(room.milli_value().saturating_sub(request.milli_value()).max(0));
            }
        });
    }
    copy
}

/// A new node is a worker, as with `--add-nodes`. `None` if the node's zone is lost.
fn empty_copy(experiment: &Experiment, node: &Node, number: usize) -> Option<Arc<Object>> {
    let mut losses = experiment.changes.iter().filter_map(|change| change.loss.as_ref());
    if losses.any(|(loss, _)| loss.domain == Domain::Zone && loss.name == node.zone()) {
        return None;
    }
    let mut copy = node.clone();
    let name = Name::from(format!("{}+{number}", node.meta.name));
    copy.meta.labels.update(|labels| {
        labels.values_mut().filter(|value| **value == node.meta.name).for_each(|value| *value = name.clone());
        labels.insert(HOSTNAME.into(), name.clone());
        labels.retain(|key, _| !marks_control_plane(key));
    });
    copy.meta.name = name;
    copy.spec.unschedulable = false;
    copy.spec.taints.retain(|taint| !taint.key.starts_with("node.kubernetes.io/") && !marks_control_plane(&taint.key));
    Some(Arc::new(Object::Node(copy)))
}
