//! The admission plugin PodTopologyLabels: a pod gets the zone and the region of its node as
//! labels, at its binding, or at its creation if it names a node.

use clustersim_base::{KubernetesVersion, Map, Name, ReleaseRule};
use clustersim_objects::{Key, Kind, Labels, Object, Pod, Shared};

use super::ApiServer;
use super::admission::MEMO_LIMIT;

type Topology = [Option<Name>; 2];

/// Remembers its results, so that the pods of a workload in one zone share their labels.
#[derive(Clone, Default)]
pub struct TopologyLabels {
    known: Map<(Shared<Labels>, Topology), Shared<Labels>>,
}

impl TopologyLabels {
    pub const KEYS: [&str; 2] = ["topology.kubernetes.io/zone", "topology.kubernetes.io/region"];

    /// Copies the labels from those of the pod's node. They replace the pod's own values.
    pub fn give(&mut self, release: KubernetesVersion, pod: &mut Pod, of_node: &Labels) {
        let topology = TopologyLabels::KEYS.map(|key| of_node.get(key).cloned());
        if !release.has(ReleaseRule::PodTopologyLabels) || topology == [None, None] {
            return;
        }
        if self.known.len() >= MEMO_LIMIT {
            self.known.clear();
        }
        let labels = self.known.entry((pod.meta.labels.clone(), topology)).or_insert_with_key(|(own, topology)| {
            let mut labels = Labels::clone(own);
            for (key, value) in TopologyLabels::KEYS.into_iter().zip(topology) {
                labels.extend(value.clone().map(|value| (Name::new(key), value)));
            }
            Shared::new(labels)
        });
        pod.meta.labels = labels.clone();
    }
}

impl ApiServer {
    /// A node that the server has not seen gives no labels.
    pub(super) fn give_topology_labels(&mut self, object: &mut Object) {
        let Object::Pod(pod) = object else { return };
        let Some(node) = pod.node.as_ref().and_then(|name| self.cached(&Key::new(Kind::Node, "", name))) else {
            return;
        };
        let of_node = node.object.meta().labels.clone();
        self.topology_labels.give(self.config.release, pod, &of_node);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labels(pairs: &[(&str, &str)]) -> Labels {
        pairs.iter().map(|(key, value)| (Name::new(key), Name::new(value))).collect()
    }

    #[test]
    fn the_zone_of_the_node_replaces_that_of_the_pod_since_1_35() {
        let [zone, _] = TopologyLabels::KEYS;
        let mut plugin = TopologyLabels::default();
        let mut given = |release| {
            let mut pod = Pod::default();
            pod.meta.labels = Shared::new(labels(&[("app", "web"), (zone, "own")]));
            plugin.give(release, &mut pod, &labels(&[(zone, "a"), ("kubernetes.io/hostname", "n")]));
            pod.meta.labels
        };
        assert_eq!(*given(KubernetesVersion::V1_34), labels(&[("app", "web"), (zone, "own")]));
        let first = given(KubernetesVersion::V1_35);
        assert_eq!(*first, labels(&[("app", "web"), (zone, "a")]));
        assert!(first.ptr_eq(&given(KubernetesVersion::V1_35)));
    }
}
