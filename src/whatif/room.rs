//! Asks the scheduler whether pods would find a node, without simulating a cluster.
//!
//! A DaemonSet that keeps some of its nodes after a cordon or a taint is listed, but not harmed.

use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::{Name, SortedSet};
use clustersim_objects::{Object, Pod};
use clustersim_scheduler::{Config, PodVolumes, place_all};
use clustersim_simulator::engine::run::observer::Observer;

/// The objects of a cluster at one instant.
pub struct Room<'o> {
    pub nodes: Vec<Arc<Object>>,
    /// The pods that have a node, and have not ended.
    pub pods: Vec<Arc<Object>>,
    others: Vec<Arc<Object>>,
    config: &'o Config,
}

impl<'o> Room<'o> {
    pub fn new(observer: &Observer, config: &'o Config) -> Room<'o> {
        Room::of(&mut observer.objects().values().map(|stored| &stored.object), config)
    }

    pub(crate) fn of(objects: &mut dyn Iterator<Item = &Arc<Object>>, config: &'o Config) -> Room<'o> {
        let mut room = Room { nodes: Vec::new(), pods: Vec::new(), others: Vec::new(), config };
        for object in objects {
            match object.as_pod() {
                Some(pod) => room.pods.extend((pod.node.is_some() && pod.is_active()).then(|| Arc::clone(object))),
                None if object.as_node().is_some() => room.nodes.push(Arc::clone(object)),
                None => room.others.push(Arc::clone(object)),
            }
        }
        room
    }

    /// The pods whose replacements don't fit on each half of the nodes that are not `closed`.
    pub(crate) fn unplaced_on_a_half<'p>(&self, replaced: &[&'p Pod], closed: &SortedSet<&str>) -> Vec<&'p Pod> {
        let others = || self.nodes.iter().filter(|node| !closed.contains(node.meta().name.as_str())).cloned();
        (0..2).flat_map(|half| self.unplaced(replaced, &Vec::from_iter(others().skip(half).step_by(2)))).collect()
    }

    /// The new pods that don't fit twice. Half of a few nodes says little about their room.
    pub(crate) fn unplaced_if_doubled<'p>(&self, new: &[&'p Pod]) -> Vec<&'p Pod> {
        let mut twins = Vec::new();
        for pod in new {
            let mut twin = (*pod).clone();
            twin.meta.name = format!("{}-twin", pod.meta.name).into();
            twins.push(twin);
        }
        let all = Vec::from_iter(new.iter().copied().chain(&twins));
        let unplaced = SortedSet::from_iter(self.unplaced(&all, &self.nodes).into_iter().map(|pod| &pod.meta.uid));
        new.iter().copied().filter(|pod| unplaced.contains(&pod.meta.uid)).collect()
    }

    /// Returns the pods whose successors fit on none of the `nodes`. No pod is preempted.
    pub fn unplaced<'p>(&self, replaced: &[&'p Pod], nodes: &[Arc<Object>]) -> Vec<&'p Pod> {
        let gone: SortedSet<&Name> = replaced.iter().map(|pod| &pod.meta.uid).collect();
        let names: SortedSet<&Name> = nodes.iter().map(|node| &node.meta().name).collect();
        let stays = |pod: &Pod| !gone.contains(&pod.meta.uid) && pod.node.as_ref().is_some_and(|it| names.contains(it));
        let mut pods: Vec<Arc<Object>> =
            self.pods.iter().filter(|it| it.as_pod().is_some_and(stays)).cloned().collect();
        pods.extend(replaced.iter().map(|pod| Arc::new(Object::Pod(Pod { node: None, ..(*pod).clone() }))));
        let (mut ties, mut volumes) = (Seed(0).stream("room"), PodVolumes::default());
        let placed = place_all(nodes, &pods, &self.others, self.config, &mut ties, &mut volumes);
        let placed = &placed[pods.len() - replaced.len()..];
        replaced.iter().zip(placed).filter(|(_, node)| node.is_none()).map(|(pod, _)| *pod).collect()
    }
}
