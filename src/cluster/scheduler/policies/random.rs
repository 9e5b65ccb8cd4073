//! Chooses a random node. This is the baseline for the other policies.

use clustersim_base::Stream;

use super::{Demand, FreeResources, Policy};

pub struct Random;

impl Policy for Random {
    fn score(&self, _pod: &Demand, _node: &FreeResources) -> i64 {
        0
    }

    fn draws(&self) -> bool {
        true
    }

    fn device(&self, pod: &Demand, node: &FreeResources, chance: &mut Stream) -> usize {
        let fitting = node.fitting(pod).count();
        node.fitting(pod).nth(chance.index(fitting)).expect("the index is smaller than the number of fitting GPUs")
    }
}
