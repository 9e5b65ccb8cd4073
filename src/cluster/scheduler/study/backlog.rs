//! The pods that wait while the scheduler runs alone. Pods that the filters can't tell apart stand
//! in one line, and only the first of each line is tried.

use std::cmp::Reverse;
use std::collections::VecDeque;
use std::ops::Bound;

use clustersim_base::{Map, Name, SortedMap};

use crate::pods::PodShape;
use crate::policies::GPU_RESOURCE;
use crate::{NodeInfo, ProfileConfig};

/// A pod's priority, and the number of pods that began to wait before it.
pub type Rank = (Reverse<i64>, u64);

struct Line {
    pods: VecDeque<(Rank, usize)>,
    /// Why its first pod did not fit.
    obstacle: Name,
}

/// The requests of a line's pods.
struct Head {
    line: usize,
    cpu: i64,
    memory: i64,
    gpu: i64,
}

#[derive(Default)]
pub struct Backlog {
    lines: Map<usize, Line>,
    /// By the rank of each line's first pod.
    heads: SortedMap<Rank, Head>,
    count: u64,
    may_ignore_gpus: bool,
}

impl Backlog {
    pub fn new(profiles: &[ProfileConfig]) -> Backlog {
        let may_ignore_gpus = profiles.iter().any(|profile| profile.arguments.ignored_resources != Default::default());
        Backlog { may_ignore_gpus, ..Backlog::default() }
    }

    pub fn was_used(&self) -> bool {
        self.count > 0
    }

    /// `None` if the line is empty.
    pub fn obstacle(&self, line: usize) -> Option<&Name> {
        self.lines.get(&line).map(|line| &line.obstacle)
    }

    pub fn push(&mut self, line: usize, pod: usize, shape: &PodShape, obstacle: &Name) {
        let rank = (Reverse(shape.priority), self.count);
        self.count += 1;
        let new = || Line { pods: VecDeque::new(), obstacle: obstacle.clone() };
        let pods = &mut self.lines.entry(line).or_insert_with(new).pods;
        if pods.is_empty() {
            let asked = &shape.requests;
            self.heads
                .insert(rank, Head { line, cpu: asked.cpu, memory: asked.memory, gpu: asked.scalar(GPU_RESOURCE) });
        }
        pods.push_back((rank, pod));
    }

    /// The next first pod of a line for which a node has room. This spares most scheduling cycles.
    pub fn next_fitting(&self, after: Option<Rank>, node: &NodeInfo) -> Option<(Rank, usize)> {
        if self.heads.is_empty() || !node.node().is_ready() {
            return None;
        }
        let [cpu, memory, gpu] =
            ["cpu", "memory", GPU_RESOURCE].map(|it| node.allocatable.get(it) - node.requested.get(it));
        let mut later = self.heads.range((after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded));
        let (_, head) =
            later.find(|(_, it)| it.cpu <= cpu && it.memory <= memory && (it.gpu <= gpu || self.may_ignore_gpus))?;
        self.lines[&head.line].pods.front().copied()
    }

    /// Removes the first pod of a line.
    pub fn remove(&mut self, rank: Rank) {
        let head = self.heads.remove(&rank).expect("the pod is the first of its line");
        let pods = &mut self.lines.get_mut(&head.line).expect("a head has a line").pods;
        pods.pop_front();
        match pods.front() {
            Some((next, _)) => _ = self.heads.insert(*next, head),
            None => _ = self.lines.remove(&head.line),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use clustersim_objects::Object;
    use serde_json::json;

    use super::*;
    use crate::Snapshot;

    #[test]
    fn the_first_pods_of_the_lines_come_by_priority_and_age_if_they_fit() {
        let status = json!({ "allocatable": { "cpu": "2" }, "conditions": [{ "type": "Ready", "status": "True" }] });
        let object = |value| Arc::new(Object::from_json(value).unwrap());
        let node = object(json!({ "kind": "Node", "metadata": { "name": "n" }, "status": status }));
        let mut snapshot = Snapshot::from_objects(&[node], &[], &[]);
        let mut backlog = Backlog::default();
        for (pod, (line, cpu, priority)) in
            [(0, 3, 9), (1, 1, 0), (2, 2, 0), (1, 1, 0), (3, 1, 5)].into_iter().enumerate()
        {
            let container =
                json!({ "name": "c", "image": "a", "resources": { "requests": { "cpu": cpu.to_string() } } });
            let spec = json!({ "priority": priority, "containers": [container] });
            let info = snapshot.pod_info(&object(json!({ "kind": "Pod", "metadata": { "name": "p" }, "spec": spec })));
            backlog.push(line, pod, &info.shape, &Name::new("no room"));
        }
        let node = snapshot.nodes().info(snapshot.nodes().order()[0]);
        let (first, _) = backlog.next_fitting(None, node).unwrap();
        assert_eq!(backlog.next_fitting(Some(first), node).map(|(_, pod)| pod), Some(1));
        let mut order = Vec::new();
        while let Some((rank, pod)) = backlog.next_fitting(None, node) {
            backlog.remove(rank);
            order.push(pod);
        }
        assert_eq!(order, [4, 1, 2, 3]);
        assert!(backlog.obstacle(0).is_some() && backlog.obstacle(1).is_none());
    }
}
