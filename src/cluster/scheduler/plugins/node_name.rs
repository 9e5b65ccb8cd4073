//! Restricts a pod that names its node to that node (upstream `plugins/nodename`). In a cluster,
//! such a pod never reaches the scheduler.

use clustersim_base::{KubernetesVersion, Name, ReleaseRule};

use super::{Cycle, Filter, FitResult, Plugin, PluginId, PreFilter};
use crate::nodes::NodeInfo;
use crate::queue::ClusterEvent;

pub struct NodeName {
    pub release: KubernetesVersion,
}

struct State<'a>(&'a Name);

impl Plugin for NodeName {
    fn id(&self) -> PluginId {
        PluginId::NodeName
    }

    fn pre_filter<'a>(&self, cycle: Cycle<'a>) -> PreFilter<'a> {
        match &cycle.pod.pod().node {
            Some(name) if self.release.has(ReleaseRule::NodeNamePreFilter) => {
                PreFilter::Narrow(vec![name], Box::new(State(name)))
            }
            Some(name) => PreFilter::Run(Box::new(State(name))),
            None => PreFilter::Skip,
        }
    }

    fn hint(&self, event: &ClusterEvent, _cycle: Cycle<'_>) -> bool {
        matches!(event, ClusterEvent::NodeAdded(_))
    }
}

impl Filter for State<'_> {
    fn verdict(&self, node: &NodeInfo) -> FitResult {
        if *self.0 != node.name {
            FitResult::unresolvable("node(s) didn't match the requested node name")
        } else {
            FitResult::Fits
        }
    }
}
