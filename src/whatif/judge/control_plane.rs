//! What a loss or replacement of nodes does to the control plane.
//!
//! The control plane of a dump is simulated on machines of its own. They lose power together with
//! half of the dump's control-plane nodes, because etcd then has no majority.

use clustersim_base::{Name, SortedSet};
use clustersim_protocol::wire::MachineId;
use clustersim_simulator::engine::plan::{Action, Fault, FaultPlan, Plan, PowerLoss};

use super::causes::Explanation;
use crate::Comparison;
use crate::answer::{Class, Finding};

const ROLES: [&str; 3] =
    ["node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/controlplane", "node-role.kubernetes.io/master"];

/// The control-plane nodes of a dump.
fn nodes(plan: &Plan) -> SortedSet<&Name> {
    let nodes = plan.first_nodes().filter(|_| plan.imported.is_some());
    let nodes = nodes.filter(|node| ROLES.iter().any(|role| node.shape.labels.contains_key(*role)));
    nodes.map(|node| &node.shape.name).collect()
}

fn lacks_majority(gone: usize, all: usize) -> bool {
    gone > 0 && gone * 2 >= all
}

fn share(gone: usize, all: usize, what: &str) -> String {
    if all == 1 { format!("its only {what}") } else { format!("{gone} of its {all} {what}s") }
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

impl Comparison<'_> {
    /// `None` if the control plane still works after the losses.
    pub(crate) fn stopped_control_plane(&self) -> Option<Finding> {
        let plan = &self.experiment.plan;
        let has_begun = |description: &String| self.with.measured.marks.iter().any(|(_, it)| it == description);
        let losses = self.experiment.changes.iter().filter(|change| has_begun(&change.description));
        let lost = losses.filter_map(|change| change.loss.as_ref()?.1.fault.target().machines());
        let lost: SortedSet<&MachineId> = lost.flatten().collect();
        let count = |machines: &[MachineId]| (machines.iter().filter(|it| lost.contains(it)).count(), machines.len());
        let nodes = nodes(plan);
        let gone = nodes.iter().filter(|node| self.with.lost_nodes.contains(**node)).count();
        let (members, all) = count(&plan.etcd[..plan.etcd_initial]);
        let loses = if lacks_majority(gone, nodes.len()) {
            share(gone, nodes.len(), "node")
        } else if lacks_majority(members, all) {
            share(members, all, "etcd member")
        } else {
            let parts = [
                (&plan.api_servers, "API server"),
                (&plan.managers, "controller manager"),
                (&plan.schedulers, "scheduler"),
            ];
            let mut parts = parts.into_iter().map(|(machines, what)| (count(machines), what));
            let ((gone, all), what) = parts.find(|((gone, all), _)| *gone > 0 && gone == all)?;
            share(gone, all, what)
        };
        let unless = if gone > 0 && gone < nodes.len() { ", unless etcd runs on other machines" } else { "" };
        let why = Explanation::new(format!("running pods go on, but none is replaced or rolled out any more{unless}"))
            .instead("run the control plane on three machines in three zones");
        Some(Finding::new(
            Class::ControlPlane,
            "control plane",
            format!("the control plane stops: it loses {loses}"),
            why,
        ))
    }

    /// A replacement that takes the majority of a dump's control-plane nodes at the same time.
    pub(crate) fn replaced_control_plane(&self) -> Option<Finding> {
        let nodes = nodes(&self.experiment.plan);
        let at_once = |action: &Action| {
            let Action::ReplaceNodes(it) = action else { return 0 };
            it.pairs.iter().filter(|pair| nodes.contains(&pair.drain.node)).count().min(it.surge.max(1))
        };
        let replaced = self.with.actions().map(at_once).max().filter(|most| *most > 0)?;
        let lost = self.with.lost_nodes.iter().filter(|node| nodes.contains(node)).count();
        let (gone, all) = ((lost + replaced).min(nodes.len()), nodes.len());
        let why = "it stops unless etcd and the API server move to the new nodes first, which is not modelled";
        let summary = format!("the control plane loses {}", share(gone, all, "node"));
        lacks_majority(gone, all).then(|| Finding::new(Class::Unknown, "control-plane", summary, Explanation::new(why)))
    }
}
