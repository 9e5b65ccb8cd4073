//! Uses a placement policy of the scenario ([`policies`](crate::policies)) as a score.
//! The filter in this module checks that a single GPU has room for a pod's share, not only all GPUs
//! together.

use std::sync::Arc;

use clustersim_base::Name;

use super::{Cycle, Filter, FitResult, Plugin, PluginId, PreFilter, Score};
use crate::Unfit;
use crate::gpus::demand_of;
use crate::nodes::{NodeInfo, Slot};
use crate::policies::{Demand, FreeResources, GPU_MODEL_LABEL, Policy};
use crate::queue::ClusterEvent;

/// Filter: the node has enough free capacity on single GPUs.
pub struct GpuDevices;

struct Room(Demand);

impl Plugin for GpuDevices {
    fn id(&self) -> PluginId {
        PluginId::GpuDevices
    }

    fn pre_filter<'a>(&self, cycle: Cycle<'a>) -> PreFilter<'a> {
        let demand = demand_of(&cycle.pod.shape.requests);
        if demand.gpus == 0 { PreFilter::Skip } else { PreFilter::Run(Box::new(Room(demand))) }
    }

    fn hint(&self, event: &ClusterEvent, _cycle: Cycle<'_>) -> bool {
        matches!(event, ClusterEvent::PodRemoved(_) | ClusterEvent::NodeAdded(_) | ClusterEvent::NodeChanged { .. })
    }
}

impl Filter for Room {
    fn verdict(&self, node: &NodeInfo) -> FitResult {
        if self.fits(node) { FitResult::Fits } else { FitResult::unschedulable(Unfit::Gpu) }
    }

    fn fits(&self, node: &NodeInfo) -> bool {
        node.gpus.fit(&self.0)
    }
}

/// Score: one placement policy.
pub struct PolicyScore {
    policy: Arc<dyn Policy>,
    /// The known GPU models, sorted. A model's number is its index. Nodes without a model label
    /// have the first one.
    models: Arc<[Name]>,
}

impl PolicyScore {
    pub fn new(policy: Arc<dyn Policy>, models: Arc<[Name]>) -> PolicyScore {
        PolicyScore { policy, models }
    }
}

struct Scored {
    policy: Arc<dyn Policy>,
    models: Arc<[Name]>,
    demand: Demand,
}

impl Plugin for PolicyScore {
    fn id(&self) -> PluginId {
        PluginId::Policy
    }

    fn pre_score<'a>(&self, cycle: Cycle<'a>, _feasible: &[Slot]) -> Option<Box<dyn Score + 'a>> {
        // NodeAffinity has already checked which GPU models the pod accepts.
        let demand = demand_of(&cycle.pod.shape.requests);
        Some(Box::new(Scored { policy: self.policy.clone(), models: self.models.clone(), demand }))
    }
}

impl Scored {
    fn machine(&self, node: &NodeInfo) -> FreeResources {
        // Model 0 has an empty name and stands for nodes without a model label.
        let model =
            node.labels().get(GPU_MODEL_LABEL).and_then(|model| self.models.binary_search(model).ok()).unwrap_or(0);
        let rest = |allocatable: i64, requested: i64| (allocatable, allocatable - requested);
        node.gpus.with(
            rest(node.allocatable.cpu, node.requested.cpu),
            rest(node.allocatable.memory, node.requested.memory),
            node.allowed_pods - node.pod_count,
            model as u8,
        )
    }
}

impl Score for Scored {
    fn score(&self, node: &NodeInfo) -> i64 {
        self.policy.score(&self.demand, &self.machine(node))
    }

    fn normalize(&self, _nodes: &[Slot], scores: &mut [i64]) {
        self.policy.normalize(scores);
    }
}
