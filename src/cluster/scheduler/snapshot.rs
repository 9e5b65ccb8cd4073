//! The cluster as a scheduling cycle sees it: nodes with the resources that their pods use, pods by
//! class, and the objects that default spreading and namespace selectors need. It is updated with
//! each change of an object. Assumed pods (a node was chosen, but the binding is not confirmed)
//! count like bound pods.
//!
//! Upstream copies its cache into a snapshot at the start of each cycle. This is not necessary
//! here, because only one cycle runs at a time and makes its decision in a single step.

use std::cell::{RefCell, RefMut};
use std::sync::Arc;

use clustersim_base::{Map, Name, Order, SortedMap, stable_hash};
use clustersim_objects::selector::Operator;
use clustersim_objects::service::selects;
use clustersim_objects::{
    Key, Kind, LabelSelector, Labels, Object, PodDisruptionBudget, Requirement, SelectorIndex, Shared,
};
use hashbrown::HashTable;

use super::classes::{ClassId, ClassKey, Classes, Terms};
use super::devices::{self, Devices};
use super::nodes::{NodeTable, Slot};
use super::pods::{PodInfo, Shapes};
use super::profile::Profile;
use super::tables::ResultTables;
use super::volumes::{PodVolumes, Volumes};

/// The controllers whose pods are spread by default, even without a Service (upstream
/// `plugins/helper/spread.go`, DefaultSelector).
const SPREAD_BY_DEFAULT: [(&str, &str); 3] =
    [("v1", "ReplicationController"), ("apps/v1", "ReplicaSet"), ("apps/v1", "StatefulSet")];

/// Whether the pods of this kind's objects are spread by default.
pub(super) fn is_spread_by_default(kind: Kind) -> bool {
    SPREAD_BY_DEFAULT.contains(&(kind.api_version(), kind.name()))
}

/// Where a pod counts. The pod itself is stored only in its node, which keeps this index small.
#[derive(Clone, Copy, PartialEq)]
struct Placed {
    /// [`PodInfo::hash`]
    hash: u64,
    slot: Slot,
    class: ClassId,
}

/// The state of the cluster on which scheduling decisions are based.
#[derive(Clone, Default)]
pub struct Snapshot {
    nodes: NodeTable,
    /// By the hash of the pod's key.
    pods: HashTable<Placed>,
    classes: Classes,
    shapes: Shapes,
    namespaces: Map<Name, Shared<Labels>>,
    /// The selectors of Services, except for empty ones.
    services: Map<Key, Labels>,
    services_by_selector: SelectorIndex<Key>,
    /// Selectors of controllers by (kind, namespace, name).
    controllers: Map<(Name, Name, Name), LabelSelector>,
    budgets: SortedMap<Key, Arc<Object>>,
    /// Nominated pods by the name of their node, and the node of each of them (upstream
    /// `backend/queue/nominator.go`). Room is reserved for them.
    nominated: SortedMap<Name, Vec<PodInfo>>,
    nominations: Map<Key, Name>,
    /// Number of counted pods by priority.
    priorities: SortedMap<i64, u32>,
    volumes: Volumes,
    devices: Devices,
    /// Results of plugins that later cycles can reuse.
    tables: RefCell<ResultTables>,
}

impl Snapshot {
    /// The state of a cluster with these objects. `nodes` are in the order of their creation.
    /// `pods` without a node are ignored. `others` may contain Namespaces, Services,
    /// PodDisruptionBudgets, controllers of pods and the kinds for volumes; further kinds are
    /// ignored.
    pub fn from_objects<'a>(
        nodes: impl IntoIterator<Item = &'a Arc<Object>>,
        pods: impl IntoIterator<Item = &'a Arc<Object>>,
        others: impl IntoIterator<Item = &'a Arc<Object>>,
    ) -> Snapshot {
        let mut snapshot = Snapshot::default();
        for object in nodes.into_iter().chain(others).chain(pods) {
            snapshot.set(object);
        }
        snapshot
    }

    pub fn nodes(&self) -> &NodeTable {
        &self.nodes
    }

    pub(super) fn tables(&self) -> RefMut<'_, ResultTables> {
        self.tables.borrow_mut()
    }

    pub fn volumes(&self) -> &Volumes {
        &self.volumes
    }

    pub fn devices(&self) -> &Devices {
        &self.devices
    }

    pub fn classes(&self) -> &Classes {
        &self.classes
    }

    /// The labels of each Namespace.
    pub fn namespaces(&self) -> &Map<Name, Shared<Labels>> {
        &self.namespaces
    }

    /// The node on which a pod counts.
    pub fn node_of(&self, pod: &Key) -> Option<&Name> {
        let (placed, _) = self.find(pod, stable_hash(pod))?;
        Some(&self.nodes.info(placed.slot).name)
    }

    /// A counted pod, and its node.
    pub(crate) fn pod(&self, pod: &Key) -> Option<(&PodInfo, Slot)> {
        let (placed, at) = self.find(pod, stable_hash(pod))?;
        Some((&self.nodes.info(placed.slot).pods[at], placed.slot))
    }

    /// The entry of a counted pod, and its position among the pods of its node.
    fn find(&self, pod: &Key, hash: u64) -> Option<(Placed, usize)> {
        let mut candidates = self.pods.iter_hash(hash).filter(|placed| placed.hash == hash);
        candidates.find_map(|placed| Some((*placed, self.nodes.info(placed.slot).position(pod, hash)?)))
    }

    /// Computes the properties of a pod. Adds columns for the topology keys that it uses.
    pub fn pod_info(&mut self, object: &Arc<Object>) -> PodInfo {
        self.keyed_pod_info(object.key(), object)
    }

    /// The same for a pod whose key is at hand.
    pub fn keyed_pod_info(&mut self, key: Key, object: &Arc<Object>) -> PodInfo {
        let pod = object.as_pod().expect("the argument of pod_info is a Pod");
        let shape = self.shapes.shape_for(pod.spec_during_resize().as_ref().unwrap_or(&pod.spec));
        for constraint in &pod.spec.topology_spread_constraints {
            self.nodes.keep_topology(&constraint.topology_key);
        }
        if shape.has_pod_affinity {
            for key in Terms::resolve(pod.spec.affinity.as_ref(), &pod.meta.namespace).topology_keys() {
                self.nodes.keep_topology(key);
            }
        }
        PodInfo { hash: stable_hash(&key), key, object: object.clone(), shape }
    }

    /// Adds or updates an object. A pod counts while it is bound and has not terminated. A change
    /// that does not matter to the scheduler only costs two comparisons.
    pub fn set(&mut self, object: &Arc<Object>) {
        match &**object {
            Object::Node(_) => self.nodes.set_node(object),
            Object::Pod(pod) => match &pod.node {
                Some(node) if !pod.status.phase.is_terminal() => {
                    let info = self.pod_info(object);
                    self.place(info, node);
                }
                _ => {
                    self.remove_pod(&object.key());
                }
            },
            Object::Namespace(namespace) => {
                self.namespaces.insert(namespace.meta.name.clone(), namespace.meta.labels.clone());
            }
            Object::Service(service) => {
                let (key, selector) = (object.key(), &service.spec.selector);
                self.remove_service(&key);
                if !selector.is_empty() {
                    self.services_by_selector.insert(key.namespace(), selector, &key);
                    self.services.insert(key, selector.clone());
                }
            }
            Object::PodDisruptionBudget(_) => {
                self.budgets.insert(object.key(), object.clone());
            }
            _ if object.kind().is_of_volumes() => self.volumes.set(object),
            _ if devices::KINDS.contains(&object.kind()) => self.devices.set(object),
            _ if is_spread_by_default(object.kind()) => {
                let meta = object.meta();
                if let Some(selector) = object.workload().and_then(|workload| workload.selector) {
                    self.set_controller(object.kind().name(), &meta.namespace, &meta.name, selector.clone());
                }
            }
            _ => {}
        }
    }

    fn remove_service(&mut self, key: &Key) {
        if let Some(selector) = self.services.remove(key) {
            self.services_by_selector.remove(key.namespace(), &selector, key);
        }
    }

    /// Removes an object.
    pub fn remove(&mut self, object: &Object) {
        let meta = object.meta();
        match object {
            Object::Node(_) => self.nodes.remove_node(&meta.name),
            Object::Pod(_) => {
                self.remove_pod(&object.key());
            }
            Object::Namespace(_) => {
                self.namespaces.remove(&meta.name);
            }
            Object::Service(_) => self.remove_service(&object.key()),
            Object::PodDisruptionBudget(_) => {
                self.budgets.remove(&object.key());
            }
            _ if object.kind().is_of_volumes() => self.volumes.remove(object),
            _ if devices::KINDS.contains(&object.kind()) => self.devices.remove(object),
            _ if is_spread_by_default(object.kind()) => {
                let kind = Name::new(object.kind().name());
                self.controllers.remove(&(kind, meta.namespace.clone(), meta.name.clone()));
            }
            _ => {}
        }
    }

    /// Reserves room for a pod on a node until the pod is bound or [`Snapshot::withdraw`] is
    /// called. The node does not have to exist.
    pub fn nominate(&mut self, info: PodInfo, node: &Name) {
        self.withdraw(&info.key);
        self.nominations.insert(info.key.clone(), node.clone());
        self.nominated.entry(node.clone()).or_default().push(info);
    }

    /// Removes the nomination of a pod. Returns false if it had none.
    pub fn withdraw(&mut self, pod: &Key) -> bool {
        let Some(node) = self.nominations.remove(pod) else { return false };
        let pods = self.nominated.get_mut(&node).expect("a nominated pod is listed under its node");
        pods.retain(|other| other.key != *pod);
        if pods.is_empty() {
            self.nominated.remove(&node);
        }
        true
    }

    /// The node to which a pod is nominated.
    pub fn nomination(&self, pod: &Key) -> Option<&Name> {
        self.nominations.get(pod)
    }

    /// The pods that are nominated to a node.
    pub fn nominated_to(&self, node: &Name) -> &[PodInfo] {
        self.nominated.get(node).map_or(&[], Vec::as_slice)
    }

    /// The existing nodes with a nominated pod for which `counts` is true, sorted by slot.
    pub fn nominated_nodes(&self, counts: impl Fn(&PodInfo) -> bool) -> Vec<Slot> {
        let counted = self.nominated.iter().filter(|(_, pods)| pods.iter().any(&counts));
        let mut slots: Vec<Slot> = counted.filter_map(|(node, _)| self.nodes.slot(node)).collect();
        slots.order();
        slots
    }

    pub fn budgets(&self) -> impl Iterator<Item = &PodDisruptionBudget> {
        self.budgets.values().filter_map(|object| object.as_pod_disruption_budget())
    }

    /// The lowest priority of all pods on nodes.
    pub fn lowest_priority(&self) -> Option<i64> {
        self.priorities.first_key_value().map(|(priority, _)| *priority)
    }

    /// Sets the selector of a controller whose pods are spread by default.
    pub fn set_controller(&mut self, kind: &str, namespace: &Name, name: &Name, selector: LabelSelector) {
        self.controllers.insert((Name::new(kind), namespace.clone(), name.clone()), selector);
    }

    /// Counts a bound or assumed pod on `node`.
    pub fn place(&mut self, info: PodInfo, node: &Name) {
        self.withdraw(&info.key);
        let hash = info.hash;
        if let Some((placed, at)) = self.find(&info.key, hash) {
            let present = self.nodes.info(placed.slot);
            let known = &present.pods[at];
            let class = |info: &PodInfo| ClassKey::new(info.pod(), info.shape.has_pod_affinity);
            if Arc::ptr_eq(&known.shape, &info.shape) && present.name == *node && class(known) == class(&info) {
                if !super::preemption::ranks_the_same(known.pod(), info.pod()) {
                    self.nodes.renew_pod(placed.slot, at, info);
                }
                return;
            }
            self.remove_placed(placed, at);
        }
        *self.priorities.entry(info.shape.priority).or_insert(0) += 1;
        self.volumes.count(&info, true);
        self.devices.add_pod(&info, node);
        let slot = self.nodes.add_pod(node, info);
        let info = self.nodes.info(slot).pods.last().expect("a pod was just added to the node");
        let class = self.classes.add(info.pod(), info.shape.has_pod_affinity, slot);
        self.pods.insert_unique(hash, Placed { hash, slot, class }, |placed| placed.hash);
    }

    /// Reserves the volumes and claims that the pod needs on the chosen node (upstream Reserve).
    /// Returns the objects that must be written to bind them. Empty if all claims are bound or the
    /// profile does not bind volumes.
    pub fn reserve(&mut self, profile: &Profile, info: &PodInfo, slot: Slot) -> PodVolumes {
        if !info.shape.uses_claims || !profile.binds_volumes() {
            return PodVolumes::default();
        }
        let Ok(claims) = self.volumes.claims_of(info) else { return PodVolumes::default() };
        let (conflicts, volumes) = self.volumes.find(&claims, self.nodes.info(slot).node());
        debug_assert!(!conflicts.any(), "the volumes of {} can't be bound on the chosen node: {conflicts:?}", info.key);
        self.volumes.assume(&volumes);
        volumes
    }

    /// Releases reserved volumes and claims (upstream Unreserve).
    pub fn unreserve(&mut self, volumes: &PodVolumes) {
        self.volumes.revert(volumes);
    }

    /// Removes a pod from its node. Returns false if it did not count on any.
    pub fn remove_pod(&mut self, key: &Key) -> bool {
        let Some((placed, at)) = self.find(key, stable_hash(key)) else { return false };
        self.remove_placed(placed, at);
        self.devices.remove_pod(key);
        true
    }

    /// Removes a pod from its node, and returns both.
    pub fn take_pod(&mut self, key: &Key) -> Option<(PodInfo, Name)> {
        let (placed, at) = self.find(key, stable_hash(key))?;
        let node = self.nodes.info(placed.slot).name.clone();
        self.devices.remove_pod(key);
        Some((self.remove_placed(placed, at), node))
    }

    /// Removes a pod that [`Snapshot::find`] returned.
    fn remove_placed(&mut self, placed: Placed, at: usize) -> PodInfo {
        if let Ok(entry) = self.pods.find_entry(placed.hash, |other| *other == placed) {
            entry.remove();
        }
        let info = self.nodes.take_pod(placed.slot, at);
        let priority = info.shape.priority;
        let others = self.priorities.get_mut(&priority).expect("the priority of a counted pod is counted");
        *others -= 1;
        if *others == 0 {
            self.priorities.remove(&priority);
        }
        self.classes.remove(placed.class, placed.slot);
        self.volumes.count(&info, false);
        info
    }

    /// The selector for spreading a pod without its own constraints. It combines the selectors of
    /// the pod's Services and of its controller (upstream `plugins/helper/spread.go`,
    /// DefaultSelector). `None` if the pod has neither.
    pub fn default_selector(&self, info: &PodInfo) -> Option<LabelSelector> {
        let meta = &info.pod().meta;
        let mut selector = LabelSelector::default();
        if !self.services.is_empty() {
            let candidates = self.services_by_selector.candidates(&meta.namespace, &meta.labels);
            for labels in candidates.map(|key| &self.services[key]).filter(|labels| selects(labels, &meta.labels)) {
                selector.match_labels.extend(labels.iter().map(|(key, value)| (key.clone(), value.clone())));
            }
        }
        let controller =
            meta.controller().filter(|owner| SPREAD_BY_DEFAULT.contains(&(&owner.api_version, &owner.kind)));
        let owned_by = controller
            .and_then(|owner| self.controllers.get(&(owner.kind.clone(), meta.namespace.clone(), owner.name.clone())));
        if let Some(owner) = owned_by {
            // Use expressions, because a Service's selector may contain another value for the same
            // label.
            selector.match_expressions.extend(owner.match_labels.iter().map(|(key, value)| Requirement {
                key: key.clone(),
                operator: Operator::In,
                values: vec![value.clone()],
            }));
            selector.match_expressions.extend(owner.match_expressions.iter().cloned());
        }
        (!selector.is_empty()).then_some(selector)
    }
}
