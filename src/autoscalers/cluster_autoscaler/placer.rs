//! Finds nodes for pods in a trial (upstream `simulator/scheduling`).

use clustersim_base::{Map, Name};
use clustersim_objects::Key;
use clustersim_scheduler::PodInfo;

use crate::Fit;

/// Gives a pod the node of the previous pass if it still fits there, so that results are stable.
#[derive(Clone, Default)]
pub struct Placer {
    previous: Map<Key, Name>,
    current: Map<Key, Name>,
    /// The slot at which the next search begins.
    next: usize,
}

impl Placer {
    pub fn begin_pass(&mut self) {
        self.previous = std::mem::take(&mut self.current);
    }

    /// The pod's node in the previous pass.
    pub fn hint(&self, pod: &Key) -> Option<&Name> {
        self.previous.get(pod)
    }

    /// The pod's last node in this pass.
    pub fn node_of(&self, pod: &Key) -> Option<&Name> {
        self.current.get(pod)
    }

    pub fn remember(&mut self, pod: &Key, node: &Name) {
        self.current.insert(pod.clone(), node.clone());
    }

    /// Puts a pod that is on no node on one that has room.
    pub fn place(&mut self, pod: &PodInfo, fit: &mut Fit) -> Option<Name> {
        let hinted = self.hint(&pod.key).and_then(|node| fit.node(node));
        let node = fit.first_fit(pod, &mut hinted.into_iter()).or_else(|| {
            let (before, after) = fit.snapshot().nodes().infos().split_at(self.next);
            let node = fit.first_fit(pod, &mut after.iter().chain(before).filter(|node| node.object.is_some()))?;
            self.next = fit.node(&node)?.slot.index() + 1;
            Some(node)
        })?;
        fit.place(pod, &node);
        self.remember(&pod.key, &node);
        Some(node)
    }
}
