//! What a loss or replacement of nodes does to the control plane.

use clustersim_base::SortedSet;
use clustersim_protocol::wire::MachineId;
use clustersim_simulator::engine::plan::Action;

use super::{Class, Explanation, Finding, Risk};
use crate::change::control_plane::{self, lacks_majority, share};
use crate::run::ObservedRun;

/// `None` if the control plane still works after the losses.
pub fn stopped(run: &ObservedRun) -> Option<Finding> {
    let plan = &run.experiment.plan;
    let lost = run.begun.iter().filter_map(|change| change.loss.as_ref()?.1.fault.target().machines());
    let lost: SortedSet<&MachineId> = lost.flatten().collect();
    let count = |machines: &[MachineId]| (machines.iter().filter(|it| lost.contains(it)).count(), machines.len());
    let nodes = control_plane::nodes(plan);
    let gone = nodes.iter().filter(|node| run.lost_nodes.contains(**node)).count();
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
    Some(Finding::new(Class::ControlPlane, "control plane", format!("the control plane stops: it loses {loses}"), why))
}

/// A replacement that takes the majority of a dump's control-plane nodes at the same time.
pub fn replaced(run: &ObservedRun) -> Option<Finding> {
    let nodes = control_plane::nodes(&run.experiment.plan);
    let at_once = |action: &Action| {
        let Action::ReplaceNodes(it) = action else { return 0 };
        it.pairs.iter().filter(|pair| nodes.contains(&pair.drain.node)).count().min(it.surge.max(1))
    };
    let replaced = run.actions().map(at_once).max().filter(|most| *most > 0)?;
    let lost = run.lost_nodes.iter().filter(|node| nodes.contains(node)).count();
    let (gone, all) = ((lost + replaced).min(nodes.len()), nodes.len());
    let why = "it stops unless etcd and the API server move to the new nodes first, which is not modelled";
    let summary = format!("the control plane loses {}", share(gone, all, "node"));
    lacks_majority(gone, all)
        .then(|| Finding::unknown(Risk::UNTESTED, "control-plane", summary, why).detailed("control-plane"))
}
