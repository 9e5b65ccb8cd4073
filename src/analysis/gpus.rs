//! The GPUs that pods request of each node over time. The samples of a record have only their sum.

use clustersim_base::{SortedMap, Time};

use crate::model::Model;

/// For each node, the thousandths of GPUs from each time on.
pub struct RequestedGpus(Vec<Vec<(Time, i64)>>);

impl RequestedGpus {
    pub fn new(model: &Model) -> RequestedGpus {
        let mut changes: Vec<SortedMap<Time, i64>> = vec![SortedMap::new(); model.nodes.len()];
        for pod in &model.pods {
            let Some(((bound, node), requests)) = pod.bound.zip(pod.requests) else { continue };
            if requests.gpu_milli > 0 {
                let freed = pod.finished().or(pod.removed).unwrap_or(Time::NEVER);
                *changes[node].entry(bound).or_default() += requests.gpu_milli;
                *changes[node].entry(freed).or_default() -= requests.gpu_milli;
            }
        }
        let mut all = Vec::new();
        for of_node in changes {
            let mut sum = 0;
            let mut levels = Vec::new();
            for (at, change) in of_node {
                sum += change;
                levels.push((at, sum));
            }
            all.push(levels);
        }
        RequestedGpus(all)
    }

    pub fn is_empty(&self) -> bool {
        self.0.iter().all(Vec::is_empty)
    }

    /// In thousandths of a GPU.
    pub fn at(&self, node: usize, at: Time) -> i64 {
        let levels = &self.0[node];
        levels[..levels.partition_point(|(since, _)| *since <= at)].last().map_or(0, |(_, level)| *level)
    }
}
