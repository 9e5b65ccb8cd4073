//! Best fit: prefers the node with the least free resources after placing the pod. Free CPU and GPU
//! are measured as shares of the largest node and have equal weights.

use super::{BEST, Demand, FreeResources, Largest, Policy};

/// The policy. The field is the node that shares refer to.
pub struct BestFit(pub Largest);

impl Policy for BestFit {
    fn score(&self, pod: &Demand, node: &FreeResources) -> i64 {
        (BEST as f64 * (1.0 - left(&self.0, pod, node))) as i64
    }

    fn normalize(&self, scores: &mut [i64]) {
        scale_to_best(scores);
    }
}

/// The free resources of a node after placing the pod, as a share of the largest node.
pub fn left(largest: &Largest, pod: &Demand, node: &FreeResources) -> f64 {
    let (left, asked) = (largest.left(node), largest.asked(pod));
    let half = |at: usize| 0.5 * (left[at].0 - asked[at].0) as f64 / left[at].1;
    half(0) + half(1)
}

/// Maps the scores linearly to 0 to [`BEST`]. All become 0 if they are equal. Only the highest
/// score becomes [`BEST`].
pub fn scale_to_best(scores: &mut [i64]) {
    let (Some(least), Some(most)) = (scores.iter().copied().min(), scores.iter().copied().max()) else { return };
    for score in scores {
        *score = if most == least { 0 } else { (*score - least) * BEST / (most - least) };
    }
}
