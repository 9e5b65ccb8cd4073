//! All pods of a workload run on one node, and are lost with it.

use clustersim_objects::node::labels::HOSTNAME;

use super::{Found, Loss};
use crate::origin::Origin;

pub fn find(loss: &Loss) -> Option<Found> {
    if !loss.takes_all() || !matches!(loss.origin, Origin::Fault(_)) {
        return None;
    }
    let node = loss.shared(|node| loss.model.nodes[node].name)?;
    let words = format!("all pods of {} run on {node}", loss.name());
    let spec = loss.object?.pod_spec()?;
    let found = if spec.node_selector.contains_key(HOSTNAME) {
        Found::new(format!("{words}, to which its nodeSelector pins them")).due_to("nodeSelector", Some(node))
    } else if spec.topology_spread_constraints.is_empty() && spec.affinity.is_none() && loss.model.nodes.len() > 1 {
        Found::new(format!("{words}, and nothing spreads them")).for_lack_of("topologySpreadConstraints")
    } else {
        Found::new(words)
    };
    Some(found.general())
}
