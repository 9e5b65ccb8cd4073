//! Worst fit, the opposite of best fit: prefers the node with the most free resources after placing
//! the pod.

use super::best_fit::{left, scale_to_best};
use super::{BEST, Demand, FreeResources, Largest, Policy};

pub struct WorstFit(pub Largest);

impl Policy for WorstFit {
    fn score(&self, pod: &Demand, node: &FreeResources) -> i64 {
        (BEST as f64 * left(&self.0, pod, node)) as i64
    }

    fn normalize(&self, scores: &mut [i64]) {
        scale_to_best(scores);
    }
}
