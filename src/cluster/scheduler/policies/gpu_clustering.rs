//! GPU clustering: places pods with the same kind of GPU request (a share, one, two, ...) on the
//! same nodes (Xiao et al., "Gandiva", 2018, in the study's version).

use super::{Demand, FreeResources, Largest, Policy};

pub struct GpuClustering(pub Largest);

impl Policy for GpuClustering {
    fn score(&self, pod: &Demand, node: &FreeResources) -> i64 {
        if pod.gpus == 0 {
            return 0;
        }
        // Between otherwise equal nodes, prefer the fuller one.
        let largest = self.0.gpu.max(1);
        let used = 25 * (largest - node.free_gpu()) / largest;
        let own = node.classes[pod.class()] > 0;
        let others = node.classes.iter().enumerate().any(|(class, pods)| class != pod.class() && *pods > 0);
        used + match (own, others) {
            (true, false) => 75,
            (true, true) => 50,
            (false, false) => 25,
            (false, true) => 0,
        }
    }
}
