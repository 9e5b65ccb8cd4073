//! Combines several policies: the weighted sum of their scores. The scores are not normalised
//! first, so a policy with a small range of scores has less influence.

use clustersim_base::Stream;

use super::{Demand, FreeResources, Policy};

pub struct Weighted(pub Vec<(Box<dyn Policy>, i64)>);

impl Policy for Weighted {
    fn score(&self, pod: &Demand, node: &FreeResources) -> i64 {
        self.0.iter().map(|(part, weight)| weight * part.score(pod, node)).sum()
    }

    fn draws(&self) -> bool {
        self.0.iter().any(|(part, _)| part.draws())
    }

    /// Uses the policy with the highest weight, or the first of several.
    fn device(&self, pod: &Demand, node: &FreeResources, chance: &mut Stream) -> usize {
        let heaviest = self.0.iter().map(|(_, weight)| *weight).max().expect("there are at least two policies");
        let (part, _) =
            self.0.iter().find(|(_, weight)| *weight == heaviest).expect("one of the policies has the highest weight");
        part.device(pod, node, chance)
    }
}
