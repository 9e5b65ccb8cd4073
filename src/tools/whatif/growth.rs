//! Whether a larger node pool would help a Pending pod. The scheduler's message does not show that:
//! it has only the first reason of each node, and a volume or an anti-affinity may exclude new
//! nodes, too. So the scheduler gets an empty copy of each node, as in the cluster autoscaler.

use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::{Name, SortedSet};
use clustersim_objects::node::labels::HOSTNAME;
use clustersim_objects::{Key, Kind, Node, Object};
use clustersim_scenario::loss::Domain;
use clustersim_scheduler::{PodVolumes, place_all};

use super::{Comparison, state};

impl Comparison<'_> {
    /// The workloads, and pods without one, with a Pending pod that would fit on a new node.
    pub(super) fn helped_by_growth(&self) -> &SortedSet<Key> {
        self.growth.get_or_init(|| {
            let (mut nodes, mut pods, mut others) = (Vec::new(), Vec::new(), Vec::new());
            for (key, stored) in self.end.objects() {
                if let Some(node) = stored.object.as_node() {
                    nodes.push(Arc::clone(&stored.object));
                    nodes.extend(self.empty_copy(node));
                } else if key.kind() != Kind::Pod {
                    others.push(Arc::clone(&stored.object));
                } else if stored.object.as_pod().is_some_and(|pod| pod.node.is_some() && pod.is_active()) {
                    pods.push(Arc::clone(&stored.object));
                }
            }
            let mut asked = SortedSet::new();
            let pending = state::pods(self.end).filter(|(_, pod)| pod.node.is_none());
            let pending = pending.map(|(key, _)| (self.end.workload_of_pod(key).unwrap_or(key), key));
            let mut fits = |pod: &Key| {
                pods.push(Arc::clone(&self.end.objects()[pod].object));
                let (config, mut ties) = (&self.experiment.plan.timings.scheduler, Seed(0).stream("growth"));
                let mut placed = place_all(&nodes, &pods, &others, config, &mut ties, &mut PodVolumes::default());
                pods.pop();
                placed.pop().flatten().is_some()
            };
            pending.filter(|(owner, pod)| asked.insert(*owner) && fits(pod)).map(|(owner, _)| owner.clone()).collect()
        })
    }

    /// `None` if the node's zone is lost.
    fn empty_copy(&self, node: &Node) -> Option<Arc<Object>> {
        let mut losses = self.experiment.changes.iter().filter_map(|change| change.loss.as_ref());
        if losses.any(|(loss, _)| loss.domain == Domain::Zone && loss.name == node.zone()) {
            return None;
        }
        let (mut copy, name) = (node.clone(), Name::from(format!("{}+", node.meta.name)));
        copy.meta.labels.update(|labels| {
            labels.values_mut().filter(|value| **value == node.meta.name).for_each(|value| *value = name.clone());
            labels.insert(HOSTNAME.into(), name.clone());
        });
        copy.meta.name = name;
        copy.spec.unschedulable = false;
        copy.spec.taints.retain(|taint| !taint.key.starts_with("node.kubernetes.io/"));
        Some(Arc::new(Object::Node(copy)))
    }
}
