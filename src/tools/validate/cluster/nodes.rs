//! Chooses the real nodes of a run, and keeps it away from those that others need.

use std::io;

use clustersim_base::words::some_of;
use clustersim_base::{Name, SortedMap};
use clustersim_objects::print::look::Look;
use clustersim_real::kubectl::Kubectl;
use serde_json::Value;

use super::history::is_ready;
use super::play::Play;
use crate::validate::ValidationError;

/// Replaces the nodes of the scenario by real ones: by those of the same name, or else by free
/// workers. Returns a node for the client that no act touches.
pub fn assign(play: &mut Play, kubectl: &Kubectl, tell: &dyn Fn(&str)) -> Result<String, ValidationError> {
    let refuse = |why: String| ValidationError::Unsupported(vec![why]);
    let list = kubectl.json(&["get", "nodes"])?;
    let pods = kubectl.json(&["get", "pods", "--all-namespaces"])?;
    let mut spared: SortedMap<&str, &Value> =
        list.list("items").iter().map(|node| (node.text("metadata.name"), node)).collect();
    let wanted = play.nodes();
    let mut chosen = SortedMap::new();
    for name in &wanted {
        let others = spared.iter().filter(|(other, _)| !wanted.contains(**other)).map(|(_, node)| *node);
        let best = others.min_by_key(|node| (objection(node, &pods).is_some(), is_control_plane(node)));
        let Some(node) = spared.get(name.as_str()).copied().or(best) else {
            return Err(refuse(format!("the cluster has no node left that could stand for {name}")));
        };
        if let Some(why) = objection(node, &pods) {
            return Err(refuse(why));
        }
        let real = node.text("metadata.name");
        if **name != *real {
            tell(&format!("the node {real} stands for {name}"));
        }
        spared.remove(real);
        chosen.insert(name.clone(), Name::new(real));
    }
    for node in play.acts.iter_mut().filter_map(|(_, act)| act.node_mut()) {
        *node = chosen[&*node].clone();
    }
    let client =
        spared.iter().filter(|(_, node)| is_ready(node)).min_by_key(|(_, node)| node.list("spec.taints").len());
    client
        .map(|(name, _)| (*name).to_owned())
        .ok_or_else(|| refuse("the cluster needs one more Ready node, which sends the requests".to_owned()))
}

/// Fails if other people's pods have come to a node since it was chosen.
pub fn check_again(kubectl: &Kubectl, node: &str, own_namespace: &str) -> io::Result<()> {
    let pods = kubectl.json(&["get", "pods", "--all-namespaces", &format!("--field-selector=spec.nodeName={node}")])?;
    foreign_pods(node, &pods, own_namespace).map_or(Ok(()), |why| Err(io::Error::other(why)))
}

fn is_control_plane(node: &Value) -> bool {
    ["control-plane", "master", "etcd"]
        .iter()
        .any(|role| node["metadata"]["labels"].get(format!("node-role.kubernetes.io/{role}")).is_some())
}

/// Why a run may not drain or stop this node.
fn objection(node: &Value, pods: &Value) -> Option<String> {
    let name = node.text("metadata.name");
    if is_control_plane(node) {
        Some(format!("the node {name} belongs to the control plane, so it is not drained or stopped"))
    } else if !is_ready(node) || node["spec"]["unschedulable"] == true {
        Some(format!("the node {name} is cordoned or not Ready"))
    } else {
        foreign_pods(name, pods, "")
    }
}

fn foreign_pods(node: &str, pods: &Value, own_namespace: &str) -> Option<String> {
    let mut foreign = Vec::new();
    for pod in pods.list("items").iter().filter(|pod| pod.text("spec.nodeName") == node) {
        let namespace = pod.text("metadata.namespace");
        // The agents of the system, such as kube-proxy, serve only their own node.
        let is_agent = (namespace.starts_with("kube-") || namespace.ends_with("-system"))
            && pod.list("metadata.ownerReferences").iter().any(|owner| owner["kind"] == "DaemonSet");
        if namespace != own_namespace && !is_agent && !matches!(pod.text("status.phase"), "Succeeded" | "Failed") {
            foreign.push(format!("{namespace}/{}", pod.text("metadata.name")));
        }
    }
    (!foreign.is_empty()).then(|| {
        format!(
            "the node {node} has other workloads, so it is not drained or stopped: {}",
            some_of(foreign.into_iter())
        )
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn only_own_pods_ended_pods_and_agents_of_the_system_may_be_on_the_node() {
        for (namespace, owner, phase, is_foreign) in [
            ("own", "ReplicaSet", "Running", false),
            ("shop", "Job", "Succeeded", false),
            ("kube-system", "DaemonSet", "Running", false),
            ("kube-system", "ReplicaSet", "Running", true),
            ("kube-system", "Node", "Running", true),
            ("shop", "DaemonSet", "Running", true),
            ("shop", "Job", "Pending", true),
        ] {
            let metadata = json!({ "namespace": namespace, "ownerReferences": [{ "kind": owner }] });
            let pod = json!({ "metadata": metadata, "spec": { "nodeName": "a" }, "status": { "phase": phase } });
            assert_eq!(super::foreign_pods("a", &json!({ "items": [pod] }), "own").is_some(), is_foreign, "{pod}");
        }
    }
}
