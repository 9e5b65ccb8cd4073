//! Rejects cordoned nodes unless the pod tolerates the unschedulable taint (upstream
//! `plugins/nodeunschedulable`). It checks the field `spec.unschedulable`, not the node's taints.

use clustersim_base::Name;
use clustersim_objects::node::taints::UNSCHEDULABLE;
use clustersim_objects::{PodSpec, Taint, TaintEffect};

use super::{Cycle, Filter, FitResult, Plugin, PluginId, PreFilter};
use crate::Unfit;
use crate::nodes::{NodeInfo, NodeTable, Slot};
use crate::queue::ClusterEvent;

pub struct NodeUnschedulable;

struct State {
    tolerated: bool,
}

fn tolerated(spec: &PodSpec) -> bool {
    !spec.tolerations.is_empty() && {
        let taint = Taint {
            key: Name::new(UNSCHEDULABLE),
            value: Name::default(),
            effect: TaintEffect::NoSchedule,
            time_added: None,
        };
        spec.tolerates(&taint)
    }
}

impl Plugin for NodeUnschedulable {
    fn id(&self) -> PluginId {
        PluginId::NodeUnschedulable
    }

    fn is_of_node(&self) -> bool {
        true
    }

    fn pre_filter<'a>(&self, cycle: Cycle<'a>) -> PreFilter<'a> {
        PreFilter::Run(Box::new(State { tolerated: tolerated(cycle.pod.spec()) }))
    }

    fn hint(&self, event: &ClusterEvent, cycle: Cycle<'_>) -> bool {
        let open = |node: &clustersim_objects::Node| !node.spec.unschedulable || tolerated(cycle.pod.spec());
        match event {
            ClusterEvent::NodeAdded(node) => open(node),
            ClusterEvent::NodeChanged { old, new } => open(new) && !open(old),
            _ => false,
        }
    }
}

impl Filter for State {
    fn verdict(&self, node: &NodeInfo) -> FitResult {
        if node.node().spec.unschedulable && !self.tolerated {
            return FitResult::unresolvable(Unfit::Cordoned);
        }
        FitResult::Fits
    }

    fn filter_all(&self, nodes: &[Slot], table: &NodeTable, fit: &mut [bool]) {
        if !self.tolerated {
            for (slot, fit) in nodes.iter().zip(fit) {
                *fit &= !table.columns().unschedulable[slot.index()];
            }
        }
    }
}
