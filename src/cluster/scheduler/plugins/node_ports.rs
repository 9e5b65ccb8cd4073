//! Rejects nodes on which another pod uses a host port of the pod (upstream `plugins/nodeports`).

use clustersim_objects::pod::HostPort;

use super::{Cycle, Filter, FitResult, Plugin, PluginId, PreFilter};
use crate::Unfit;
use crate::nodes::NodeInfo;
use crate::queue::ClusterEvent;

pub struct NodePorts;

struct State<'a>(&'a [HostPort]);

impl Plugin for NodePorts {
    fn id(&self) -> PluginId {
        PluginId::NodePorts
    }

    fn is_of_node(&self) -> bool {
        true
    }

    fn pre_filter<'a>(&self, cycle: Cycle<'a>) -> PreFilter<'a> {
        if cycle.pod.shape.ports.is_empty() {
            return PreFilter::Skip;
        }
        PreFilter::Run(Box::new(State(&cycle.pod.shape.ports)))
    }

    fn hint(&self, event: &ClusterEvent, cycle: Cycle<'_>) -> bool {
        match event {
            ClusterEvent::NodeAdded(_) => true,
            ClusterEvent::PodRemoved(gone) => {
                gone.shape.ports.iter().any(|freed| cycle.pod.shape.ports.iter().any(|wanted| wanted.conflicts(freed)))
            }
            _ => false,
        }
    }
}

impl Filter for State<'_> {
    fn verdict(&self, node: &NodeInfo) -> FitResult {
        if self.fits(node) { FitResult::Fits } else { FitResult::unschedulable(Unfit::HostPort) }
    }

    fn fits(&self, node: &NodeInfo) -> bool {
        !HostPort::any_conflict(self.0, &node.ports)
    }
}
