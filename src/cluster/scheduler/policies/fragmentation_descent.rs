//! Fragmentation gradient descent (FGD), the policy of the study: prefers the node and the GPU
//! whose fragmentation increases the least.

use clustersim_base::{Stream, maths};

use super::{BEST, Demand, Devices, FreeResources, Policy, Typical, WHOLE_GPU};

pub struct FragmentationDescent {
    typical: Typical,
}

impl FragmentationDescent {
    pub fn new(typical: Typical) -> FragmentationDescent {
        FragmentationDescent { typical }
    }

    /// The score of the node if the pod gets these GPUs.
    fn score_with(&self, before: f64, pod: &Demand, node: &FreeResources, devices: Devices) -> i64 {
        let less = before - self.typical.fragment(&node.with(pod, devices));
        (BEST as f64 * sigmoid(less / WHOLE_GPU as f64)) as i64
    }

    /// For a pod that shares a GPU: the best score, and the first GPU with that score.
    fn best(&self, pod: &Demand, node: &FreeResources) -> (i64, usize) {
        let before = self.typical.fragment(node);
        let mut best: Option<(i64, usize)> = None;
        for device in node.fitting(pod) {
            // GPUs with equal free capacity have equal scores. Check only the first.
            if node.free[..device].contains(&node.free[device]) {
                continue;
            }
            let score = self.score_with(before, pod, node, Devices(1 << device));
            if best.is_none_or(|(most, _)| score > most) {
                best = Some((score, device));
            }
        }
        best.expect("the pod fits")
    }
}

impl Policy for FragmentationDescent {
    fn score(&self, pod: &Demand, node: &FreeResources) -> i64 {
        if pod.shares() {
            return self.best(pod, node).0;
        }
        let before = self.typical.fragment(node);
        self.score_with(before, pod, node, node.devices(pod, || unreachable!("the pod shares no GPU")))
    }

    fn device(&self, pod: &Demand, node: &FreeResources, _chance: &mut Stream) -> usize {
        self.best(pod, node).1
    }
}

fn sigmoid(x: f64) -> f64 {
    1.0 / (1.0 + maths::exp(-x))
}
