//! Ties the control plane of a dump to its nodes.
//!
//! The control plane of a dump is simulated on machines of its own. They lose power together with
//! half of the dump's control-plane nodes, because etcd then has no majority.

use clustersim_base::{Name, SortedSet};
use clustersim_protocol::wire::MachineId;
use clustersim_simulator::engine::plan::{Fault, FaultPlan, Plan, PowerLoss};

pub(super) const ROLES: [&str; 3] =
    ["node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/controlplane", "node-role.kubernetes.io/master"];

/// The control-plane nodes of a dump.
pub fn nodes(plan: &Plan) -> SortedSet<&Name> {
    let nodes = plan.first_nodes().filter(|_| plan.imported.is_some());
    let nodes = nodes.filter(|node| ROLES.iter().any(|role| node.shape.labels.contains_key(*role)));
    nodes.map(|node| &node.shape.name).collect()
}

/// Whether etcd stops if it loses `gone` of `all` members.
pub fn lacks_majority(gone: usize, all: usize) -> bool {
    gone > 0 && gone * 2 >= all
}

/// The fault of a loss, after which the nodes `lost` have no power.
pub fn fault(plan: &Plan, loss: &FaultPlan, lost: &SortedSet<Name>) -> FaultPlan {
    let nodes = nodes(plan);
    if !lacks_majority(nodes.iter().filter(|node| lost.contains(**node)).count(), nodes.len()) {
        return loss.clone();
    }
    let own = [&plan.etcd, &plan.api_servers, &plan.managers, &plan.schedulers].into_iter().flatten();
    let on: SortedSet<MachineId> = loss.fault.target().machines().into_iter().flatten().chain(own).copied().collect();
    FaultPlan { fault: Fault::from(PowerLoss { on: on.into_iter().collect() }), ..loss.clone() }
}

/// `2 of its 3 nodes`
pub fn share(gone: usize, all: usize, what: &str) -> String {
    if all == 1 { format!("its only {what}") } else { format!("{gone} of its {all} {what}s") }
}
