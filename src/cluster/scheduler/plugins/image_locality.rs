//! Scores nodes higher if they already have the pod's images (upstream `plugins/imagelocality`).

use clustersim_base::{KubernetesVersion, Name, ReleaseRule};

use super::{Cycle, MAX_SCORE, Plugin, PluginId, Score};
use crate::nodes::{NodeInfo, NodeTable, Slot};

pub struct ImageLocality {
    pub release: KubernetesVersion,
}

const MB: i64 = 1024 * 1024;
/// Image sizes up to this sum score 0.
const MIN_SIZE: i64 = 23 * MB;
/// Image sizes from this sum on, per image of the pod, give the highest score.
const MAX_SIZE_PER_IMAGE: i64 = 1000 * MB;

/// The pod's images that at least one node has, with the value of each.
struct State<'a> {
    images: Vec<(&'a Name, i64)>,
    /// The total value of images that every node has.
    everywhere: i64,
    most: i64,
}

impl Plugin for ImageLocality {
    fn id(&self) -> PluginId {
        PluginId::ImageLocality
    }

    fn is_of_node(&self) -> bool {
        true
    }

    fn pre_score<'a>(&self, cycle: Cycle<'a>, _feasible: &[Slot]) -> Option<Box<dyn Score + 'a>> {
        let nodes = cycle.snapshot.nodes();
        let shape = &*cycle.pod.shape;
        let of_containers = &shape.images[..shape.images.len() - shape.image_volumes];
        let images = if self.release.has(ReleaseRule::ImageVolumeLocality) { &shape.images } else { of_containers };
        let counted =
            if self.release.has(ReleaseRule::ImageVolumeThreshold) { images.len() } else { of_containers.len() };
        let value = |name: &'a Name| nodes.image_value(name).map(|(value, everywhere)| (name, value, everywhere));
        let known: Vec<_> = images.iter().filter_map(value).collect();
        let everywhere = known.iter().filter(|(.., everywhere)| *everywhere).map(|(_, value, _)| value).sum();
        let images_here =
            known.into_iter().filter(|(.., everywhere)| !everywhere).map(|(name, value, _)| (name, value)).collect();
        Some(Box::new(State { images: images_here, everywhere, most: MAX_SIZE_PER_IMAGE * counted as i64 }))
    }
}

impl Score for State<'_> {
    fn score(&self, node: &NodeInfo) -> i64 {
        let sum: i64 = self.everywhere
            + self.images.iter().filter(|(name, _)| node.images.contains(name)).map(|(_, value)| value).sum::<i64>();
        if self.most <= MIN_SIZE {
            0
        } else {
            MAX_SCORE * (sum.clamp(MIN_SIZE, self.most) - MIN_SIZE) / (self.most - MIN_SIZE)
        }
    }

    fn score_all(&self, nodes: &[Slot], table: &NodeTable, scores: &mut [i64]) {
        if self.images.is_empty() {
            // All nodes have the same score.
            scores.fill(nodes.first().map_or(0, |slot| self.score(table.info(*slot))));
            return;
        }
        for (slot, score) in nodes.iter().zip(scores) {
            *score = self.score(table.info(*slot));
        }
    }
}
