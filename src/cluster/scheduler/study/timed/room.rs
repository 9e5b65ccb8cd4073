//! The free resources of the nodes as plain numbers, for the first fit of whole jobs.

use std::sync::Arc;

use clustersim_objects::{Object, TaintEffect};

use crate::{Amounts, NodeInfo, Slot};

/// CPU, memory, GPUs and pods.
#[derive(Clone, Copy, Default, PartialEq, Debug)]
pub struct Resources(pub [i64; 4]);

impl Resources {
    pub fn new(amounts: &Amounts, gpu_resource: &str, pods: i64) -> Resources {
        Resources([amounts.cpu, amounts.memory, amounts.scalar(gpu_resource), pods])
    }

    pub fn holds(&self, other: &Resources) -> bool {
        self.0.iter().zip(other.0).all(|(own, other)| *own >= other)
    }

    pub fn add(&mut self, other: &Resources, sign: i64) {
        for (own, other) in self.0.iter_mut().zip(other.0) {
            *own = own.saturating_add(sign * other);
        }
    }

    pub fn least(self, other: Resources) -> Resources {
        Resources(std::array::from_fn(|at| self.0[at].min(other.0[at])))
    }
}

/// What the pods of a template need.
#[derive(Clone)]
pub struct Needs {
    pub resources: Resources,
    /// By slot: whether the pod selects the node and tolerates its taints. `None` if all do.
    allowed: Option<Arc<[bool]>>,
}

impl Needs {
    /// `nodes` are by slot, and Ready.
    pub fn new(template: &Object, resources: Resources, nodes: &[Arc<Object>]) -> Needs {
        let spec = template.pod_spec().expect("a template is a pod");
        let allows = |node: &Arc<Object>| {
            let node = node.as_node().expect("it is a node");
            let mut taints = node.spec.taints.iter().filter(|taint| taint.effect != TaintEffect::PreferNoSchedule);
            !node.spec.unschedulable
                && spec.selects_node(&node.meta.name, &node.meta.labels)
                && taints.all(|it| spec.tolerates(it))
        };
        Needs { resources, allowed: (!nodes.iter().all(allows)).then(|| nodes.iter().map(allows).collect()) }
    }
}

#[derive(Clone, Default)]
pub struct Room {
    /// By slot.
    free: Vec<Resources>,
    /// The sum over all nodes, also over those that are down.
    total: Resources,
}

impl Room {
    pub fn add_node(&mut self, node: &NodeInfo, gpu_resource: &str) {
        self.free.push(Resources::default());
        self.add(node.slot, &Resources::new(&node.allocatable, gpu_resource, node.allowed_pods), 1);
    }

    pub fn free_on(&self, slot: Slot) -> &Resources {
        &self.free[slot.index()]
    }

    pub fn add(&mut self, slot: Slot, resources: &Resources, sign: i64) {
        self.free[slot.index()].add(resources, sign);
        self.total.add(resources, sign);
    }

    /// False if a job with this sum of requests can't fit.
    pub fn may_hold(&self, sum: &Resources) -> bool {
        self.total.holds(sum)
    }

    /// For each pod, the first of `nodes` that has room for it, here and in `also`. `None` unless
    /// all pods fit.
    pub fn first_fit(&self, also: Option<&Room>, nodes: &[Slot], pods: &[&Needs]) -> Option<Vec<Slot>> {
        let mut chosen: Vec<Slot> = Vec::with_capacity(pods.len());
        // By position in `nodes`.
        let mut taken: Vec<Resources> = Vec::new();
        let mut position = 0;
        for (number, pod) in pods.iter().enumerate() {
            // An equal pod does not fit where the one before did not.
            if number > 0 && !std::ptr::eq(pods[number - 1], *pod) {
                position = 0;
            }
            let fits = |position: &usize| {
                let slot = nodes[*position];
                let mut needed = taken.get(*position).copied().unwrap_or_default();
                needed.add(&pod.resources, 1);
                self.free_on(slot).holds(&needed)
                    && also.is_none_or(|room| room.free_on(slot).holds(&needed))
                    && pod.allowed.as_ref().is_none_or(|allowed| allowed[slot.index()])
            };
            position = (position..nodes.len()).find(fits)?;
            chosen.push(nodes[position]);
            if number + 1 < pods.len() {
                taken.resize(taken.len().max(position + 1), Resources::default());
                taken[position].add(&pod.resources, 1);
            }
        }
        Some(chosen)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_job_gets_the_first_nodes_with_room_or_none() {
        let cores = |count| Resources([count, 0, 0, 0]);
        let room = |free: [i64; 3]| Room { free: free.map(cores).into(), total: cores(free.iter().sum()) };
        let [one, two] = [1, 2].map(|count| Needs { resources: cores(count), allowed: None });
        let nodes = [0, 1, 2].map(Slot);
        let fit = |also: Option<&Room>, pods: &[&Needs]| room([1, 4, 2]).first_fit(also, &nodes, pods);
        assert_eq!(fit(None, &[&two, &two, &two, &one]), Some([1, 1, 2, 0].map(Slot).into()));
        assert_eq!(fit(None, &[&two, &two, &two, &two]), None);
        assert_eq!(fit(Some(&room([0, 2, 9])), &[&one, &two]), Some([1, 2].map(Slot).into()));
    }
}
