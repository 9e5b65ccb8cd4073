//! Columns of the node table: one array per property, indexed by slot. They make passes over the
//! whole cluster fast.

use clustersim_base::{Map, Name};
use clustersim_objects::{Labels, Taint};

use super::nodes::{NodeInfo, Slot};
use super::plugins::balance;

/// The node properties that the most frequent filters and scores read.
#[derive(Clone, Default)]
pub struct Columns {
    /// Whether the slot has a Node object.
    pub exists: Vec<bool>,
    pub cpu: Vec<NodeResource>,
    pub memory: Vec<NodeResource>,
    /// The [`balance`] of `cpu` and `memory`. It saves two divisions per node and pod.
    pub balance: Vec<u8>,
    /// How many more pods the node allows.
    pub free_pods: Vec<i64>,
    pub unschedulable: Vec<bool>,
    /// Index of the node's taints in [`Columns::taint_sets`]. 0 is the empty list.
    pub taints: Vec<u32>,
    taint_sets: Vec<Vec<Taint>>,
}

/// CPU or memory of a node, in milli-CPU or bytes.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct NodeResource {
    pub allocatable: i64,
    pub requested: i64,
    /// Like `requested`, but with default values for containers without requests.
    pub nonzero: i64,
}

impl Columns {
    pub fn resize(&mut self, slots: usize) {
        if self.taint_sets.is_empty() {
            self.taint_sets.push(Vec::new());
        }
        self.exists.resize(slots, false);
        self.cpu.resize(slots, NodeResource::default());
        self.memory.resize(slots, NodeResource::default());
        self.balance.resize(slots, 0);
        self.free_pods.resize(slots, 0);
        self.unschedulable.resize(slots, false);
        self.taints.resize(slots, 0);
    }

    /// All lists of taints that nodes have had so far. There are few, because taints come from
    /// roles and failures. They are kept, because the same list may occur again.
    pub fn taint_sets(&self) -> &[Vec<Taint>] {
        &self.taint_sets
    }

    pub(super) fn set(&mut self, info: &NodeInfo) {
        let at = info.slot.index();
        let (allocatable, requested) = (&info.allocatable, &info.requested);
        self.exists[at] = info.object.is_some();
        self.cpu[at] = NodeResource { allocatable: allocatable.cpu, requested: requested.cpu, nonzero: info.nonzero.0 };
        self.memory[at] =
            NodeResource { allocatable: allocatable.memory, requested: requested.memory, nonzero: info.nonzero.1 };
        self.balance[at] = balance(self.cpu[at], self.memory[at]) as u8;
        self.free_pods[at] = info.allowed_pods - info.pod_count;
    }

    pub(super) fn set_taints(&mut self, slot: Slot, taints: &[Taint], unschedulable: bool) {
        self.unschedulable[slot.index()] = unschedulable;
        // The time at which a taint was added does not matter.
        let same = |a: &[Taint]| {
            a.len() == taints.len()
                && a.iter().zip(taints).all(|(a, b)| (&a.key, &a.value, a.effect) == (&b.key, &b.value, b.effect))
        };
        let known = self.taint_sets.iter().position(|set| same(set));
        let number = known.unwrap_or_else(|| {
            self.taint_sets.push(taints.to_vec());
            self.taint_sets.len() - 1
        });
        self.taints[slot.index()] = number as u32;
    }
}

/// The values of one node label, encoded as small numbers.
#[derive(Clone)]
pub struct TopologyColumn {
    key: Name,
    /// The value of each node, by slot. 0 if the node does not have the label or does not exist.
    values: Vec<u32>,
    numbers: Map<Name, u32>,
    /// The number of nodes with each value. The entry for 0 is not used.
    nodes: Vec<u32>,
    /// The number of nodes that have the label.
    labelled: usize,
}

impl TopologyColumn {
    pub fn new(key: &Name) -> TopologyColumn {
        TopologyColumn { key: key.clone(), values: Vec::new(), numbers: Map::default(), nodes: vec![0], labelled: 0 }
    }

    pub fn key(&self) -> &Name {
        &self.key
    }

    /// The node's value. 0 if it does not have the label.
    pub fn value(&self, slot: Slot) -> usize {
        self.values[slot.index()] as usize
    }

    /// The highest number of a value plus one.
    pub fn len(&self) -> usize {
        self.nodes.len()
    }

    /// Whether no node has the label.
    pub fn is_empty(&self) -> bool {
        self.labelled == 0
    }

    /// The number of nodes with this value.
    pub fn nodes_with(&self, value: usize) -> u32 {
        self.nodes[value]
    }

    /// The number of nodes that have the label.
    pub fn labelled(&self) -> usize {
        self.labelled
    }

    pub(super) fn resize(&mut self, slots: usize) {
        self.values.resize(slots, 0);
    }

    /// Updates the value of a node. `labels` is `None` if the node was removed.
    pub(super) fn set(&mut self, slot: Slot, labels: Option<&Labels>) {
        let new = match labels.and_then(|labels| labels.get(&self.key)) {
            None => 0,
            Some(value) => match self.numbers.get(value) {
                Some(number) => *number,
                None => {
                    let number = self.nodes.len() as u32;
                    self.nodes.push(0);
                    self.numbers.insert(value.clone(), number);
                    number
                }
            },
        };
        let old = std::mem::replace(&mut self.values[slot.index()], new);
        for (value, change) in [(old, -1i32), (new, 1)] {
            if value != 0 {
                self.nodes[value as usize] = self.nodes[value as usize].wrapping_add_signed(change);
                self.labelled = self.labelled.wrapping_add_signed(change as isize);
            }
        }
    }
}
