//! The nodes of the flavors that have a topology, and the room on them
//! (`cache/scheduler/tas_flavor_snapshot.go`).
//!
//! A *leaf* is a domain of the lowest level. As upstream, each flavor counts only the pods of its
//! own workloads, and those that use no topology.

mod placement;

use std::sync::Arc;

use clustersim_base::{Map, Name, Order};
use clustersim_objects::node::labels::HOSTNAME;
use clustersim_objects::pod::ResourceList;
use clustersim_objects::{Node, Object, PodSpec};
use clustersim_protocol::wire::queueing::Hold;
use placement::Tree;

use crate::demand::{Placement, PodSet, TopologyRequest, tolerates_all};
use crate::setup::{Flavor, FlavorId, Setup, amount};

/// A node, with the pods on it that no topology has placed.
#[derive(Clone)]
pub struct NodeRoom {
    node: Arc<Object>,
    other_pods: i64,
    other_requests: ResourceList,
}

impl NodeRoom {
    pub fn new(node: Arc<Object>) -> NodeRoom {
        NodeRoom { node, other_pods: 0, other_requests: ResourceList::new() }
    }

    pub fn add(&mut self, pod: &PodSpec) {
        self.other_pods += 1;
        for (name, amount) in pod.borrow_requests().iter() {
            let sum = self.other_requests.entry(name.clone()).or_default();
            *sum = sum.saturating_add(*amount);
        }
    }
}

/// A pod set that needs domains in a flavor.
#[derive(Clone)]
pub struct SetRequest {
    pub set: usize,
    pub flavor: FlavorId,
    pub pods: PodSet,
    pub request: TopologyRequest,
}

/// The leaves on which the pods of a set count.
#[derive(Clone)]
pub struct Domains {
    pub set: usize,
    flavor: FlavorId,
    /// The requests of one pod.
    requests: Requests,
    /// Positions in [`FlavorNodes::leaves`], each with a number of pods.
    leaves: Vec<(usize, u32)>,
}

/// Whether a search counts the admitted workloads.
#[derive(Clone, Copy, PartialEq)]
pub enum Occupancy {
    Present,
    Empty,
}

/// Amounts, each with a position in [`FlavorNodes::resources`].
type Requests = Vec<(usize, i64)>;

#[derive(Clone, Default)]
struct Leaf {
    /// The values of [`FlavorNodes::leaf_levels`].
    values: Vec<Name>,
    /// One of its nodes. `None` while it has no node that is ready.
    node: Option<Arc<Object>>,
    /// By resource: the allocatable amount less the other pods, and the usage of the workloads.
    capacity: Vec<i64>,
    usage: Vec<i64>,
}

/// The nodes of one flavor.
#[derive(Clone)]
struct FlavorNodes {
    flavor: Flavor,
    resources: Vec<Name>,
    /// A leaf keeps its position when its nodes go, since workloads may still count on it.
    leaves: Vec<Leaf>,
    positions: Map<Vec<Name>, usize>,
    tree: Tree,
}

#[derive(Clone)]
pub struct Topologies {
    /// By [`FlavorId`].
    flavors: Vec<FlavorNodes>,
    nodes: Vec<NodeRoom>,
}

fn add_at(amounts: &mut Vec<i64>, position: usize, amount: i64) {
    if amounts.len() <= position {
        amounts.resize(position + 1, 0);
    }
    amounts[position] += amount;
}

impl Leaf {
    /// The number of further pods with these requests that fit.
    fn room(&self, requests: &Requests, occupancy: Occupancy, assumed: &[i64]) -> u32 {
        let at = |amounts: &[i64], position: usize| amounts.get(position).copied().unwrap_or(0);
        let usage = if occupancy == Occupancy::Present { &self.usage[..] } else { &[] };
        let copies = |&(it, amount): &(usize, i64)| (at(&self.capacity, it) - at(usage, it) - at(assumed, it)) / amount;
        requests.iter().map(copies).min().unwrap_or(0).clamp(0, 1 << 20) as u32
    }
}

impl FlavorNodes {
    fn has_node_leaves(&self) -> bool {
        self.flavor.levels.last().is_some_and(|level| level == HOSTNAME)
    }

    /// The levels that tell the leaves apart.
    fn leaf_levels(&self) -> &[Name] {
        let levels = &self.flavor.levels;
        if self.has_node_leaves() { &levels[levels.len() - 1..] } else { levels }
    }

    fn resource(&mut self, name: &str) -> usize {
        self.resources.iter().position(|known| known == name).unwrap_or_else(|| {
            self.resources.push(name.into());
            self.resources.len() - 1
        })
    }

    fn leaf(&mut self, values: &[Name]) -> usize {
        *self.positions.entry(values.to_vec()).or_insert_with(|| {
            self.leaves.push(Leaf { values: values.to_vec(), ..Leaf::default() });
            self.leaves.len() - 1
        })
    }

    fn requests(&mut self, pods: &PodSet) -> Requests {
        let requests = pods.requests_of_one().into_iter().filter(|(_, amount)| *amount > 0);
        requests.map(|(name, amount)| (self.resource(&name), amount)).collect()
    }

    /// The values of a node for all levels. `None` if the flavor can't use the node now.
    fn path_of(&self, node: &Node) -> Option<Vec<Name>> {
        let labels = &node.meta.labels;
        let has_labels = self.flavor.spec.node_labels.iter().all(|(key, value)| labels.get(key) == Some(value));
        if !has_labels || !node.is_ready() || node.spec.unschedulable {
            return None;
        }
        self.flavor.levels.iter().map(|level| labels.get(level).cloned()).collect()
    }

    fn set_nodes(&mut self, nodes: &[NodeRoom]) {
        for leaf in &mut self.leaves {
            leaf.node = None;
            leaf.capacity.clear();
        }
        let mut paths = Vec::new();
        for room in nodes {
            let Some((node, path)) = room.node.as_node().and_then(|node| Some((node, self.path_of(node)?))) else {
                continue;
            };
            let leaf = self.leaf(&path[path.len() - self.leaf_levels().len()..]);
            let offered = node.status.allocatable.iter().map(|(name, it)| (name.as_str(), amount(name, *it)));
            let taken = room.other_requests.iter().map(|(name, it)| (name.as_str(), -amount(name, *it)));
            for (name, amount) in offered.chain(taken).chain([("pods", -room.other_pods)]) {
                let resource = self.resource(name);
                add_at(&mut self.leaves[leaf].capacity, resource, amount);
            }
            if self.leaves[leaf].node.replace(room.node.clone()).is_none() {
                paths.push((path, leaf));
            }
        }
        paths.order();
        self.tree = Tree::new(&paths, self.flavor.levels.len());
    }

    /// The number of pods that fit on each leaf, besides the `earlier` pod sets of the workload.
    fn rooms(&self, pods: &PodSet, requests: &Requests, occupancy: Occupancy, earlier: &[&Domains]) -> Vec<u32> {
        let mut assumed = vec![Vec::new(); self.leaves.len()];
        for domains in earlier {
            for (leaf, count) in &domains.leaves {
                for (resource, amount) in &domains.requests {
                    add_at(&mut assumed[*leaf], *resource, amount * i64::from(*count));
                }
            }
        }
        let accepts = |node: &Node| {
            tolerates_all(&pods.spec, &self.flavor.spec.tolerations, &node.spec.taints)
                && pods.spec.selects_node(&node.meta.name, &node.meta.labels)
        };
        let mut rooms = Vec::with_capacity(self.leaves.len());
        for (leaf, assumed) in self.leaves.iter().zip(&assumed) {
            let room = leaf.room(requests, occupancy, assumed);
            let node = leaf.node.as_ref().and_then(|node| node.as_node());
            let is_usable = room > 0 && node.is_some_and(|node| !self.has_node_leaves() || accepts(node));
            rooms.push(if is_usable { room } else { 0 });
        }
        rooms
    }
}

impl Topologies {
    pub fn new(setup: &Setup) -> Topologies {
        let without_nodes = |flavor: &Flavor| FlavorNodes {
            flavor: flavor.clone(),
            resources: Vec::new(),
            leaves: Vec::new(),
            positions: Map::default(),
            tree: Tree::new(&[], flavor.levels.len()),
        };
        Topologies { flavors: setup.flavors.iter().map(without_nodes).collect(), nodes: Vec::new() }
    }

    pub fn take_nodes(&mut self) -> Vec<NodeRoom> {
        std::mem::take(&mut self.nodes)
    }

    pub fn set_nodes(&mut self, nodes: Vec<NodeRoom>) {
        for flavor in self.flavors.iter_mut().filter(|it| !it.flavor.levels.is_empty()) {
            flavor.set_nodes(&nodes);
        }
        self.nodes = nodes;
    }

    /// Finds domains for the pod sets, one after the other.
    pub fn place_all(&mut self, sets: &[SetRequest], occupancy: Occupancy) -> Result<Vec<Domains>, Hold> {
        let mut all: Vec<Domains> = Vec::new();
        for SetRequest { set, flavor, pods, request } in sets {
            let nodes = &mut self.flavors[flavor.0];
            let requests = nodes.requests(pods);
            let earlier = Vec::from_iter(all.iter().filter(|domains| domains.flavor == *flavor));
            let rooms = nodes.rooms(pods, &requests, occupancy, &earlier);
            let leaves = nodes.tree.place(&rooms, pods.count, request, &nodes.flavor.levels);
            let leaves =
                leaves.map_err(|fit| Hold::NoRoom { flavor: nodes.flavor.name.clone(), fit, pods: pods.count })?;
            all.push(Domains { set: *set, flavor: *flavor, requests, leaves });
        }
        Ok(all)
    }

    /// Moves the pods of a failed node to others, within the domain that the set requires
    /// (`findReplacementAssignment`). Returns false if they don't fit.
    pub fn replace(&self, domains: &mut Domains, pods: &PodSet, request: &TopologyRequest, node: &Name) -> bool {
        let nodes = &self.flavors[domains.flavor.0];
        let is_failed = |(leaf, _): &(usize, u32)| nodes.leaves[*leaf].values == std::slice::from_ref(node);
        let Some(position) = domains.leaves.iter().position(is_failed) else { return true };
        let (failed, lost) = domains.leaves.remove(position);
        if domains.leaves.iter().any(|(leaf, _)| nodes.leaves[*leaf].node.is_none()) {
            return false;
        }
        let mut rooms = nodes.rooms(pods, &domains.requests, Occupancy::Present, &[]);
        rooms[failed] = 0;
        if let TopologyRequest::Required(level) = request
            && let Some(level) = nodes.flavor.levels.iter().position(|known| known == level)
            && let Some((survivor, _)) = domains.leaves.first()
        {
            nodes.tree.keep_only_neighbours(&mut rooms, *survivor, level);
        }
        let Ok(found) = nodes.tree.place(&rooms, lost, request, &nodes.flavor.levels) else { return false };
        for (leaf, count) in found {
            match domains.leaves.iter_mut().find(|(known, _)| *known == leaf) {
                Some((_, known)) => *known += count,
                None => domains.leaves.push((leaf, count)),
            }
        }
        true
    }

    pub fn fits(&self, domains: &Domains) -> bool {
        let leaves = &self.flavors[domains.flavor.0].leaves;
        domains
            .leaves
            .iter()
            .all(|(leaf, count)| leaves[*leaf].room(&domains.requests, Occupancy::Present, &[]) >= *count)
    }

    /// Adds the pods to the usage of their leaves, or subtracts them (`sign` is -1).
    pub fn count(&mut self, all: &[Domains], sign: i64) {
        for domains in all {
            let leaves = &mut self.flavors[domains.flavor.0].leaves;
            for (leaf, count) in &domains.leaves {
                for (resource, amount) in &domains.requests {
                    add_at(&mut leaves[*leaf].usage, *resource, sign * amount * i64::from(*count));
                }
            }
        }
    }

    pub fn placement(&self, domains: &Domains) -> Placement {
        let nodes = &self.flavors[domains.flavor.0];
        Placement {
            flavor: nodes.flavor.name.clone(),
            levels: nodes.leaf_levels().to_vec(),
            domains: domains.leaves.iter().map(|(leaf, count)| (nodes.leaves[*leaf].values.clone(), *count)).collect(),
        }
    }

    /// The inverse of [`Topologies::placement`].
    pub fn domains(&mut self, set: usize, pods: &PodSet, flavor: FlavorId, placement: &Placement) -> Domains {
        let nodes = &mut self.flavors[flavor.0];
        let leaves = placement.domains.iter().map(|(values, count)| (nodes.leaf(values), *count)).collect();
        Domains { set, flavor, requests: nodes.requests(pods), leaves }
    }
}
