//! Dot product: compares the pod's requests with the node's free resources, both as shares of the
//! largest node. The node with the lowest product is the best (Grandl et al., "Multi-resource
//! packing", 2014, in the study's version).

use super::{BEST, Demand, FreeResources, Largest, Policy};

pub struct DotProduct(pub Largest);

impl Policy for DotProduct {
    fn score(&self, pod: &Demand, node: &FreeResources) -> i64 {
        let (left, asked) = (self.0.left(node), self.0.asked(pod));
        let product = |at: usize| (left[at].0 as f64 / left[at].1) * (asked[at].0 as f64 / asked[at].1);
        (BEST as f64 * (1.0 - (product(0) + product(1)) / 2.0)) as i64
    }
}
