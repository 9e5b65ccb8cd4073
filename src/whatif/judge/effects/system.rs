//! Finds the loss of the workloads that all others depend on. A run shows only a part of what
//! happens without them.

use clustersim_analysis::model::path_name;
use clustersim_base::words::some_of;
use clustersim_objects::{Key, Object};
use clustersim_simulator::engine::plan::SystemPart;

use super::{Class, Explanation, Finding, Risk};
use crate::run::ObservedRun;
use crate::state;

fn is_of_system(key: &Key) -> bool {
    let namespace = key.namespace();
    namespace.ends_with("-system") || namespace.starts_with("kube-") || namespace.starts_with("openshift-")
}

pub fn removed_components(run: &ObservedRun) -> Vec<Finding> {
    state::workloads(&run.before).filter_map(|(key, old)| removed_component(run, key, old)).collect()
}

/// A workload that is deleted, or that leaves nodes which stay.
fn removed_component(run: &ObservedRun, key: &Key, old: &Object) -> Option<Finding> {
    let (new, name) = (run.get(key), path_name(key));
    let is_changed = new.is_none() || run.written.contains(key);
    if !key.kind().has_pod_per_node() && (old.pods() == 0 || !is_changed) {
        return None;
    }
    let ended = run.touched.get(key).map(|_| run.ended_pods(key))?;
    let runs_on = |node: &str| run.pods(key).any(|pod| pod.node.as_deref() == Some(node));
    let left = ended.filter_map(|pod| pod.node.as_ref()).filter(|node| run.node(node).is_some());
    // A taint may end the pods of an unchanged DaemonSet. That matters if others stay.
    let is_in_use = |node: &str| {
        let pods =
            || state::pods(run.observer()).filter(|(_, pod)| pod.node.as_deref() == Some(node) && pod.is_active());
        let is_daemon = |pod: &Key| run.observer().workload_of_pod(pod).is_some_and(|it| it.kind().has_pod_per_node());
        !run.lost_nodes.contains(node) && pods().any(|(key, pod)| !is_daemon(key) && !pod.spec.host_network)
    };
    let left = left.filter(|node| is_changed || (!runs_on(node) && is_in_use(node)));
    let fate = match new {
        None => "is deleted".to_owned(),
        Some(new) if !key.kind().has_pod_per_node() => (new.pods() == 0).then(|| "is scaled to 0".to_owned())?,
        Some(_) => {
            let nodes: Vec<String> = left.filter(|node| !runs_on(node)).map(ToString::to_string).collect();
            (!nodes.is_empty()).then(|| format!("leaves {}", some_of(nodes.into_iter())))?
        }
    };
    let Some(part) = SystemPart::of_workload(old) else {
        let why = Explanation::new("it is a part of the system, and what depends on it is not known");
        // A workload without any pod is harm anyway.
        return (is_changed && is_of_system(key) && run.tally(key).ready > 0)
            .then(|| Finding::unknown(Risk::SystemSettings, key, format!("{name} {fate}"), why));
    };
    let (what, effect) = part.words();
    let is_new =
        |other: &&Key| run.old(other).is_none() && run.get(other).and_then(SystemPart::of_workload) == Some(part);
    let why = match run.written.iter().find(is_new) {
        Some(other) => {
            Explanation::new(effect).unsure(&format!("whether {} takes over is not known", path_name(other)))
        }
        None if key.kind().has_pod_per_node() => {
            Explanation::new(effect).instead("keep it until its replacement runs on every node")
        }
        None => Explanation::new(effect).instead("keep it until its replacement runs"),
    };
    Some(Finding::of_workload(Class::SystemComponent, key, format!("{what}, {name}, {fate}"), why))
}
