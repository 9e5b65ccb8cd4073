//! The control plane takes healthy nodes for lost, because it does not get their heartbeats.

use clustersim_objects::Kind;
use clustersim_protocol::wire::fact::{Subject, What};

use super::{Found, Loss};

pub fn find(loss: &Loss) -> Option<Found> {
    let model = loss.model;
    let is_healthy = |node: usize| {
        model.nodes[node].status_at(model.end) == "True"
            && model.levels().stops.of_number(node).is_empty()
            && model.faults().iter().all(|fault| !model.nodes_hit(fault).contains(&node))
    };
    let node = loss.chain().find_map(|entry| {
        let What::Silent { of: Subject::Object(node), .. } = &entry.fact.what else { return None };
        (node.kind() == Kind::Node && is_healthy(model.node_number(node.name())?)).then(|| node.name())
    })?;
    let words =
        format!("the control plane does not hear healthy nodes such as {node}, and marks their pods as not ready");
    Some(Found::new(words).general())
}
