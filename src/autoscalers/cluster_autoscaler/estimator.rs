//! How many new nodes of one group some pods need (upstream `estimator`).

use clustersim_base::{Map, Name, Order};
use clustersim_objects::Node;
use clustersim_objects::node::labels::HOSTNAME;
use clustersim_protocol::client::Cache;
use clustersim_scheduler::plugins::PluginId;
use clustersim_scheduler::{Amounts, PodInfo};

use crate::Fit;

/// Returns the pods of each needed node. The pods of a class are equal for the scheduler, and no
/// class is empty. Pods that fit on none of `most` nodes are left out. `cache` has the DaemonSets.
pub fn estimate(
    classes: &[&[PodInfo]],
    template: &Node,
    most: usize,
    fit: &mut Fit,
    cache: &Cache,
) -> Vec<Vec<PodInfo>> {
    let room = Amounts::from_list(&template.status.allocatable);
    let size = |class: &[PodInfo]| {
        let wanted = &class[0].shape.requests;
        wanted.cpu as f64 / room.cpu.max(1) as f64 + wanted.memory as f64 / room.memory.max(1) as f64
    };
    let mut classes = classes.to_vec();
    classes.order_by(|a, b| size(b).total_cmp(&size(a)));
    let mark = fit.mark();
    let mut packing = NewNodes { fit, added: Vec::new(), next: 0, positions: Map::default(), pods: Vec::new() };
    for class in classes {
        let mut pods = class.iter().peekable();
        while let Some(pod) = pods.peek()
            && let Some(node) = packing.used_node_for(pod)
        {
            packing.place(pod, node);
            pods.next();
        }
        for pod in pods {
            let node = packing.last_node_for(pod).or_else(|| packing.new_node_for(pod, template, most, cache));
            let Some(node) = node else { break };
            packing.place(pod, node);
        }
    }
    packing.fit.undo(mark);
    packing.pods
}

struct NewNodes<'a> {
    fit: &'a mut Fit,
    /// The new nodes. Only the last one can be empty.
    added: Vec<Name>,
    /// The position in `added` at which the next search begins.
    next: usize,
    /// The position in `pods` of each node that has got a pod.
    positions: Map<Name, usize>,
    pods: Vec<Vec<PodInfo>>,
}

impl NewNodes<'_> {
    fn place(&mut self, pod: &PodInfo, node: Name) {
        self.fit.place(pod, &node);
        let at = *self.positions.entry(node).or_insert(self.pods.len());
        match self.pods.get_mut(at) {
            Some(pods) => pods.push(pod.clone()),
            None => self.pods.push(vec![pod.clone()]),
        }
    }

    /// Tries the last new node unless it is empty, and then the others in turn.
    fn used_node_for(&mut self, pod: &PodInfo) -> Option<Name> {
        let (last, others) = self.added.split_last()?;
        if self.positions.contains_key(last) && self.fit.rejects(pod, last).is_none() {
            return Some(last.clone());
        }
        let mut turn = (self.next..others.len()).chain(0..self.next);
        let found = self.fit.first_fit(pod, &mut turn.clone().filter_map(|at| self.fit.node(&others[at])))?;
        self.next = turn.find(|&at| others[at] == found)? + 1;
        Some(found)
    }

    /// A new node can remove the skew that kept a pod off other nodes, so such a pod also tries all
    /// nodes. As upstream, an existing node that gets it counts as a needed one.
    fn last_node_for(&self, pod: &PodInfo) -> Option<Name> {
        let last = self.added.last()?;
        let Some(rejection) = self.fit.rejects(pod, last) else { return Some(last.clone()) };
        let is_skewed = rejection.plugin == PluginId::PodTopologySpread
            && pod.spec().topology_spread_constraints.iter().any(|it| it.topology_key == HOSTNAME);
        is_skewed.then(|| self.fit.first_fit(pod, &mut self.fit.nodes()))?
    }

    fn new_node_for(&mut self, pod: &PodInfo, template: &Node, most: usize, cache: &Cache) -> Option<Name> {
        if self.added.len() >= most || self.added.last().is_some_and(|last| !self.positions.contains_key(last)) {
            return None;
        }
        // No real node has a colon in its name.
        let name = Name::from(format!("new:{}", self.added.len()));
        self.fit.set_node(&name, template);
        self.fit.add_daemons(&name, cache);
        self.added.push(name.clone());
        self.fit.rejects(pod, &name).is_none().then_some(name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fit::{ONE_PER_NODE, test_pods};

    #[test]
    fn the_largest_pods_are_packed_first_onto_nodes_with_four_cores() {
        let node = serde_json::from_str(r#"{"metadata": {}, "status": {"allocatable": {"cpu": "4", "pods": "3"}}}"#);
        let node: Node = node.unwrap();
        for (cores, rule, most, expected) in [
            (&["1", "1", "3", "3"][..], "", 9, "[[3, 1], [3, 1]]"),
            (&["1", "1", "1", "1"], "", 9, "[[1, 1, 1], [1]]"),
            (&["3", "3", "3", "1"], "", 2, "[[3], [3, 1]]"),
            (&["5"], "", 9, "[]"),
            (&["1", "1"], ONE_PER_NODE, 9, "[[1], [1]]"),
            (&["1"], r#""nodeSelector": {"disk": "ssd"}"#, 9, "[]"),
        ] {
            let mut fit = Fit::default();
            let pods: Vec<PodInfo> = test_pods(cores, rule).iter().map(|pod| fit.pod_info(pod)).collect();
            let cpu = |pod: &PodInfo| pod.shape.requests.cpu / 1000;
            let classes: Vec<_> = pods.chunk_by(|one, other| cpu(one) == cpu(other)).collect();
            let nodes = estimate(&classes, &node, most, &mut fit, &Cache::default());
            let nodes: Vec<Vec<i64>> = nodes.iter().map(|pods| pods.iter().map(cpu).collect()).collect();
            assert_eq!((format!("{nodes:?}").as_str(), fit.nodes().count()), (expected, 0), "{cores:?} {rule}");
        }
    }
}
