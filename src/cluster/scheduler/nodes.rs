//! The nodes as the scheduler sees them: a table with one slot per node, and the order in which
//! nodes are checked. The table is updated with each change of a node or pod.
//!
//! Invariant: [`Columns`] has the same values as the [`NodeInfo`]s. Only `NodeTable::refresh`
//! copies them.

use std::cell::OnceCell;
use std::sync::Arc;

use clustersim_base::{Map, Name, SortedSet};
use clustersim_objects::node::labels::{HOSTNAME, ZONE};
use clustersim_objects::pod::HostPort;
use clustersim_objects::{Key, Labels, Node, Object, Taint};

use super::columns::{Columns, TopologyColumn};
use super::gpus::Gpus;
use super::pods::{Amounts, PodInfo, PodShape, normalized_image};
use super::tables::EpochChanges;

/// Index of a node in one table. It is reused after the node and its pods are gone.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Slot(pub u32);

impl Slot {
    pub fn index(self) -> usize {
        self.0 as usize
    }
}

/// A node and the resources that its pods use.
#[derive(Clone, Debug)]
pub struct NodeInfo {
    pub slot: Slot,
    pub name: Name,
    /// The Node. `None` if pods are bound to this name but the Node does not exist (yet or any
    /// more).
    pub object: Option<Arc<Object>>,
    /// `status.allocatable`. The scheduler never reads `status.capacity`.
    pub allocatable: Amounts,
    pub allowed_pods: i64,
    /// The sum of the pods' requests.
    pub requested: Amounts,
    /// Requested CPU (milli-CPU) and memory (bytes), with default values for containers without
    /// requests.
    pub nonzero: (i64, i64),
    pub pod_count: i64,
    /// Used host ports. As upstream, this is a set: if two pods use the same port, the first one
    /// that is removed frees it.
    pub ports: SortedSet<HostPort>,
    /// Normalised names of the images on the node.
    pub images: Vec<Name>,
    /// The pods on the node, in the order in which they were added.
    pub pods: Vec<PodInfo>,
    pub gpus: Gpus,
}

impl NodeInfo {
    fn new(slot: Slot, name: &Name) -> NodeInfo {
        NodeInfo {
            slot,
            name: name.clone(),
            object: None,
            allocatable: Amounts::default(),
            allowed_pods: 0,
            requested: Amounts::default(),
            nonzero: (0, 0),
            pod_count: 0,
            ports: SortedSet::new(),
            images: Vec::new(),
            pods: Vec::new(),
            gpus: Gpus::default(),
        }
    }

    /// The Node. Must only be called if the Node exists.
    pub fn node(&self) -> &Node {
        self.object.as_ref().and_then(|object| object.as_node()).expect("the slot has a Node object")
    }

    pub fn labels(&self) -> &Labels {
        &self.node().meta.labels
    }

    pub fn taints(&self) -> &[Taint] {
        &self.node().spec.taints
    }

    pub fn add_pod(&mut self, pod: PodInfo) {
        self.account(&pod.shape, 1);
        self.ports.extend(pod.shape.ports.iter().cloned());
        self.gpus.add(&pod.key, &pod.shape.requests);
        self.pods.push(pod);
    }

    /// The index of a pod in [`NodeInfo::pods`]. `hash` is its [`PodInfo::hash`].
    pub fn position(&self, key: &Key, hash: u64) -> Option<usize> {
        // Most updates concern a pod that was added recently.
        self.pods.iter().rposition(|pod| pod.hash == hash && pod.key == *key)
    }

    /// Removes a pod. Returns false if it is not on the node.
    pub fn remove_pod(&mut self, pod: &PodInfo) -> bool {
        self.position(&pod.key, pod.hash).map(|at| self.take_pod(at)).is_some()
    }

    fn take_pod(&mut self, at: usize) -> PodInfo {
        let gone = self.pods.remove(at);
        self.gpus.remove(&gone.key);
        self.account(&gone.shape, -1);
        for port in &gone.shape.ports {
            self.ports.remove(port);
        }
        gone
    }

    /// Adds the requests of `times` pods, without listing the pods. Use -1 to subtract.
    pub(super) fn account(&mut self, shape: &PodShape, times: i64) {
        self.requested.add(&shape.requests, times);
        self.nonzero.0 += times * shape.nonzero.0;
        self.nonzero.1 += times * shape.nonzero.1;
        self.pod_count += times;
    }
}

/// An image that at least one node has.
#[derive(Clone, Copy, Debug)]
pub struct ImageInfo {
    /// Size in bytes, as reported by the first node with this image.
    pub size: u64,
    /// Number of nodes that have the image.
    pub nodes: u32,
}

/// All nodes, with their columns.
#[derive(Clone)]
pub struct NodeTable {
    infos: Vec<NodeInfo>,
    by_name: Map<Name, Slot>,
    free: Vec<Slot>,
    /// The zones with their nodes, both in the order in which they were added (upstream
    /// `backend/cache/node_tree.go`).
    zones: Vec<(Name, Vec<Slot>)>,
    /// Computed on demand, because thousands of nodes are added one after the other at start-up.
    order: OnceCell<Vec<Slot>>,
    /// The index in `order` of each node, by slot.
    positions: OnceCell<Vec<u32>>,
    count: usize,
    images: Map<Name, ImageInfo>,
    topologies: Map<Name, TopologyColumn>,
    columns: Columns,
    changes: EpochChanges,
}

impl Default for NodeTable {
    fn default() -> NodeTable {
        let mut table = NodeTable {
            infos: Vec::new(),
            by_name: Map::default(),
            free: Vec::new(),
            zones: Vec::new(),
            order: OnceCell::new(),
            positions: OnceCell::new(),
            count: 0,
            images: Map::default(),
            topologies: Map::default(),
            columns: Columns::default(),
            changes: EpochChanges::default(),
        };
        // The topology keys of the default spreading constraints, which most pods use.
        table.keep_topology(&Name::new(HOSTNAME));
        table.keep_topology(&Name::new(ZONE));
        table
    }
}

impl NodeTable {
    /// The nodes in the order in which a cycle checks them: one node of each zone in turn.
    pub fn order(&self) -> &[Slot] {
        self.order.get_or_init(|| interleave(&self.zones))
    }

    /// The index of an existing node in [`NodeTable::order`].
    pub fn position(&self, slot: Slot) -> usize {
        let positions = self.positions.get_or_init(|| {
            let mut positions = vec![0; self.slots()];
            self.order().iter().zip(0..).for_each(|(slot, position)| positions[slot.index()] = position);
            positions
        });
        positions[slot.index()] as usize
    }

    fn reorder(&mut self) {
        self.order.take();
        self.positions.take();
        self.changes.orders += 1;
    }

    /// The column of the zone label.
    pub fn zones(&self) -> &TopologyColumn {
        self.topology(ZONE).expect("every table has a column for zones")
    }

    /// The number of nodes.
    pub fn len(&self) -> usize {
        self.count
    }

    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// The length of a column.
    pub fn slots(&self) -> usize {
        self.infos.len()
    }

    pub fn info(&self, slot: Slot) -> &NodeInfo {
        &self.infos[slot.index()]
    }

    /// All entries, by slot.
    pub fn infos(&self) -> &[NodeInfo] {
        &self.infos
    }

    /// The slot of a node, if the Node exists.
    pub fn slot(&self, name: &str) -> Option<Slot> {
        self.by_name.get(name).copied().filter(|slot| self.info(*slot).object.is_some())
    }

    pub fn columns(&self) -> &Columns {
        &self.columns
    }

    pub fn changes(&self) -> &EpochChanges {
        &self.changes
    }

    pub fn image(&self, name: &Name) -> Option<&ImageInfo> {
        self.images.get(name)
    }

    /// The value of an image for the score, and whether all nodes have it. `None` if no node has
    /// it.
    pub fn image_value(&self, name: &Name) -> Option<(i64, bool)> {
        let image = self.image(name)?;
        // An image that few nodes have counts less. Otherwise all pods would be placed on those
        // nodes ("node heating").
        let value = (image.size as f64 * (f64::from(image.nodes) / self.len() as f64)) as i64;
        Some((value, image.nodes as usize == self.len()))
    }

    /// The column of a topology key, if the table has one.
    pub fn topology(&self, key: &str) -> Option<&TopologyColumn> {
        self.topologies.get(key)
    }

    /// Adds a column for a topology key.
    pub fn keep_topology(&mut self, key: &Name) {
        if !self.topologies.contains_key(key) {
            let topology = self.build_topology(key);
            self.topologies.insert(key.clone(), topology);
        }
    }

    /// Computes the column of a topology key without adding it to the table.
    pub fn build_topology(&self, key: &Name) -> TopologyColumn {
        let mut topology = TopologyColumn::new(key);
        topology.resize(self.slots());
        for slot in self.order() {
            topology.set(*slot, Some(self.info(*slot).labels()));
        }
        topology
    }

    /// Adds or updates a node.
    pub fn set_node(&mut self, object: &Arc<Object>) {
        let node = object.as_node().expect("the argument of set_node is a Node");
        let slot = self.slot_for(&node.meta.name);
        if let Some(known) = &mut self.infos[slot.index()].object
            && known.as_node().is_some_and(|known| offers_the_same(known, node))
        {
            return known.clone_from(object);
        }
        let zone = zone_of(node);
        let old_zone = self.infos[slot.index()].object.as_ref().and_then(|old| old.as_node()).map(zone_of);
        self.count += usize::from(old_zone.is_none());
        if old_zone.as_ref() != Some(&zone) {
            if let Some(old_zone) = old_zone {
                self.leave_zone(&old_zone, slot);
            }
            match self.zones.iter_mut().find(|(name, _)| *name == zone) {
                Some((_, nodes)) => nodes.push(slot),
                None => self.zones.push((zone, vec![slot])),
            }
            self.reorder();
        }
        self.forget_images(slot);
        let images: Vec<Name> =
            node.status.images.iter().flat_map(|image| image.names.iter().map(normalized_image)).collect();
        for image in &node.status.images {
            for name in &image.names {
                let entry =
                    self.images.entry(normalized_image(name)).or_insert(ImageInfo { size: image.size_bytes, nodes: 0 });
                entry.nodes += 1;
            }
        }
        for topology in self.topologies.values_mut() {
            topology.set(slot, Some(&node.meta.labels));
        }
        let info = &mut self.infos[slot.index()];
        info.allocatable = Amounts::from_list(&node.status.allocatable);
        info.gpus.set_node(&info.allocatable);
        info.allowed_pods = node.allocatable("pods");
        info.images = images;
        info.object = Some(object.clone());
        self.columns.set_taints(slot, &node.spec.taints, node.spec.unschedulable);
        self.refresh(slot);
    }

    /// Removes a node. Its pods stay in the table until they are removed, too.
    pub fn remove_node(&mut self, name: &str) {
        let Some(slot) = self.slot(name) else { return };
        let zone = zone_of(self.info(slot).node());
        self.count -= 1;
        self.leave_zone(&zone, slot);
        self.reorder();
        self.changes.start_epoch();
        self.forget_images(slot);
        for topology in self.topologies.values_mut() {
            topology.set(slot, None);
        }
        let info = &mut self.infos[slot.index()];
        (info.object, info.allocatable, info.allowed_pods) = (None, Amounts::default(), 0);
        self.columns.set_taints(slot, &[], false);
        self.refresh(slot);
        self.free_if_unused(slot);
    }

    /// Adds a pod to a node. The Node does not have to exist.
    pub fn add_pod(&mut self, node: &Name, pod: PodInfo) -> Slot {
        let slot = self.slot_for(node);
        self.infos[slot.index()].add_pod(pod);
        self.refresh(slot);
        slot
    }

    /// Replaces the pod at this [`NodeInfo::position`] by a version with the same requests.
    pub fn renew_pod(&mut self, slot: Slot, at: usize, new: PodInfo) {
        self.infos[slot.index()].pods[at] = new;
    }

    /// Removes and returns the pod at this [`NodeInfo::position`].
    pub fn take_pod(&mut self, slot: Slot, at: usize) -> PodInfo {
        let gone = self.infos[slot.index()].take_pod(at);
        self.refresh(slot);
        self.free_if_unused(slot);
        gone
    }

    fn slot_for(&mut self, name: &Name) -> Slot {
        if let Some(slot) = self.by_name.get(name) {
            return *slot;
        }
        let slot = self.free.pop().unwrap_or(Slot(self.infos.len() as u32));
        let info = NodeInfo::new(slot, name);
        if slot.index() == self.infos.len() {
            self.infos.push(info);
            self.columns.resize(self.infos.len());
            for topology in self.topologies.values_mut() {
                topology.resize(self.infos.len());
            }
        } else {
            self.infos[slot.index()] = info;
        }
        self.by_name.insert(name.clone(), slot);
        slot
    }

    fn free_if_unused(&mut self, slot: Slot) {
        let info = &self.infos[slot.index()];
        if info.object.is_none() && info.pods.is_empty() {
            self.by_name.remove(&info.name);
            self.free.push(slot);
        }
    }

    fn forget_images(&mut self, slot: Slot) {
        for name in std::mem::take(&mut self.infos[slot.index()].images) {
            if let Some(image) = self.images.get_mut(&name) {
                image.nodes -= 1;
                if image.nodes == 0 {
                    self.images.remove(&name);
                }
            }
        }
    }

    fn leave_zone(&mut self, zone: &Name, slot: Slot) {
        if let Some(at) = self.zones.iter().position(|(name, _)| name == zone) {
            self.zones[at].1.retain(|other| *other != slot);
            if self.zones[at].1.is_empty() {
                self.zones.remove(at);
            }
        }
    }

    fn refresh(&mut self, slot: Slot) {
        self.columns.set(&self.infos[slot.index()]);
        self.changes.node(slot, self.infos.len());
    }
}

/// Whether two versions of a node are equal for every plugin.
fn offers_the_same(old: &Node, new: &Node) -> bool {
    old.meta == new.meta
        && old.spec == new.spec
        && old.status.allocatable == new.status.allocatable
        && old.status.images == new.status.images
}

/// The first node of each zone, then the second node of each zone, and so on.
fn interleave(zones: &[(Name, Vec<Slot>)]) -> Vec<Slot> {
    let deepest = zones.iter().map(|(_, nodes)| nodes.len()).max().unwrap_or(0);
    (0..deepest).flat_map(|depth| zones.iter().filter_map(move |(_, nodes)| nodes.get(depth).copied())).collect()
}

/// Region and zone of a node, like upstream's `GetZoneKey`.
fn zone_of(node: &Node) -> Name {
    Name::from(format!("{}\0{}", node.region(), node.zone()))
}
