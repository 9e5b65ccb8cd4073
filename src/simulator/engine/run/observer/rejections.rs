//! Counts the pods that kubelets reject. A controller creates the next one at once, and some delete
//! the failed one, so the objects don't show such a loop.

use clustersim_base::{Name, SortedMap, Time};
use clustersim_objects::{Key, Phase, Pod};

/// The rejected pods of a workload since it last had all its pods ready.
#[derive(Clone, Debug)]
pub struct Rejections {
    pub pods: usize,
    /// The other fields are those of the latest one.
    pub at: Time,
    pub node: Name,
    pub reason: Name,
    pub message: Name,
}

#[derive(Clone, Default)]
pub struct RejectionLog(SortedMap<Key, Rejections>);

impl RejectionLog {
    /// Notes an update of a pod.
    pub fn note(&mut self, at: Time, workload: &Key, old: &Pod, new: &Pod) {
        let status = &new.status;
        let has_failed_unstarted = status.phase == Phase::Failed && old.status.phase == Phase::Pending;
        if !has_failed_unstarted || status.pod_ip.is_some() || status.reason.is_empty() {
            return;
        }
        let pods = self.0.get(workload).map_or(0, |earlier| earlier.pods) + 1;
        let node = new.node.clone().unwrap_or_default();
        let latest =
            Rejections { pods, at, node, reason: Name::new(&status.reason), message: Name::new(&status.message) };
        self.0.insert(workload.clone(), latest);
    }

    pub fn forget(&mut self, workload: &Key) {
        self.0.remove(workload);
    }

    pub fn all(&self) -> impl Iterator<Item = (&Key, &Rejections)> {
        self.0.iter()
    }
}
