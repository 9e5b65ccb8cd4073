//! Asks the scheduler's filters where pods would fit in a cluster with more or fewer nodes.
//!
//! A trial changes the one snapshot of the cluster, and [`Fit::undo`] takes the changes back. So
//! its cost depends on the number of changes, not on the size of the cluster.

use std::sync::Arc;

use clustersim_base::{KubernetesVersion, Name, SortedMap};
use clustersim_controllers::daemonset::eligibility::{self, Eligibility};
use clustersim_objects::node::labels::HOSTNAME;
use clustersim_objects::{ConditionStatus, Conditions, Key, Kind, Node, Object, Pod};
use clustersim_protocol::client::{Cache, Change};
use clustersim_scheduler::plugins::{Cycle, PluginId};
use clustersim_scheduler::{Filters, NodeInfo, PodInfo, Profile, ProfileConfig, Rejection, Snapshot};

pub fn is_of_daemon_set(pod: &Pod) -> bool {
    pod.meta.controller().is_some_and(|owner| owner.kind == "DaemonSet")
}

/// Whether a pod would need room elsewhere if its node were removed.
pub fn is_movable(pod: &Pod) -> bool {
    pod.is_active() && !is_of_daemon_set(pod) && !pod.is_mirror()
}

/// Whether the scheduler has found no node for a pod.
pub fn is_unschedulable(pod: &Pod) -> bool {
    let condition = || pod.status.conditions.get("PodScheduled");
    pod.node.is_none()
        && pod.is_active()
        && condition().is_some_and(|it| it.status == ConditionStatus::False && &*it.reason == "Unschedulable")
}

/// The cluster as the scheduler sees it, with the changes of the current trial.
#[derive(Clone)]
pub struct Fit {
    snapshot: Snapshot,
    profile: Profile,
    changes: Vec<Undo>,
}

/// A state to which [`Fit::undo`] returns.
#[derive(Clone, Copy)]
pub struct UndoMark(usize);

/// How to take one change back.
#[derive(Clone)]
enum Undo {
    RemoveNode(Arc<Object>),
    SetNode(Arc<Object>),
    RemovePod(Key),
    Place(PodInfo, Name),
}

impl Default for Fit {
    fn default() -> Fit {
        Fit::new(KubernetesVersion::default())
    }
}

impl Fit {
    /// An empty cluster. As upstream, the filters are those of the default profile.
    pub fn new(release: KubernetesVersion) -> Fit {
        let mut config = ProfileConfig::default();
        // A bound pod stands for its successor, which names no node.
        config.filters.retain(|plugin| *plugin != PluginId::NodeName);
        Fit { snapshot: Snapshot::default(), profile: Profile::new(&config, 0, release), changes: Vec::new() }
    }

    pub(crate) fn follow(&mut self, change: &Change) {
        assert!(self.changes.is_empty(), "a trial was not undone");
        match &change.new {
            Some(stored) => self.snapshot.set(&stored.object),
            None => self.snapshot.remove(change.object()),
        }
    }

    pub fn snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    /// A node with its pods and their requests. Take the annotations, conditions and deletion of
    /// these pods from the cache: the snapshot follows only what matters to the scheduler.
    pub fn node(&self, name: &str) -> Option<&NodeInfo> {
        Some(self.snapshot.nodes().info(self.snapshot.nodes().slot(name)?))
    }

    pub fn pod_info(&mut self, pod: &Arc<Object>) -> PodInfo {
        self.snapshot.pod_info(pod)
    }

    pub fn mark(&self) -> UndoMark {
        UndoMark(self.changes.len())
    }

    /// Takes back all changes since the mark.
    pub fn undo(&mut self, mark: UndoMark) {
        for change in self.changes.drain(mark.0..).rev() {
            match change {
                Undo::RemoveNode(node) => self.snapshot.remove(&node),
                Undo::SetNode(node) => self.snapshot.set(&node),
                Undo::RemovePod(key) => _ = self.snapshot.remove_pod(&key),
                Undo::Place(pod, node) => self.snapshot.place(pod, &node),
            }
        }
    }

    /// Adds a node like the template, or replaces the Node of this name and keeps its pods.
    pub fn set_node(&mut self, name: &Name, template: &Node) {
        let mut node = template.clone();
        if node.meta.name != *name {
            node.meta.name = name.clone();
            node.meta.labels.update(|labels| drop(labels.insert(HOSTNAME.into(), name.clone())));
        }
        let node = Arc::new(Object::Node(node));
        let old = self.node(name).and_then(|old| old.object.clone());
        self.snapshot.set(&node);
        self.changes.push(old.map_or(Undo::RemoveNode(node), Undo::SetNode));
    }

    /// Removes a node with its pods.
    pub fn remove_node(&mut self, name: &str) {
        let Some(node) = self.node(name) else { return };
        let (object, pods) = (node.object.clone(), node.pods.iter().map(|pod| pod.key.clone()).collect::<Vec<_>>());
        pods.iter().rev().for_each(|pod| self.remove_pod(pod));
        if let Some(object) = object {
            self.snapshot.remove(&object);
            self.changes.push(Undo::SetNode(object));
        }
    }

    /// Takes a pod off its node, if it has one.
    pub fn remove_pod(&mut self, key: &Key) {
        self.changes.extend(self.snapshot.take_pod(key).map(|(pod, node)| Undo::Place(pod, node)));
    }

    /// Puts a pod on a node, or moves it there, without asking the filters.
    pub fn place(&mut self, pod: &PodInfo, node: &Name) {
        self.remove_pod(&pod.key);
        self.snapshot.place(pod.clone(), node);
        self.changes.push(Undo::RemovePod(pod.key.clone()));
    }

    /// Gives a node the pods of DaemonSets that it should have and lacks.
    pub fn add_daemons(&mut self, name: &Name, cache: &Cache) {
        for set in cache.list(Kind::DaemonSet).filter_map(|(_, stored)| stored.object.as_daemon_set()) {
            let Some(node) = self.node(name) else { return };
            let is_own = |pod: &PodInfo| pod.pod().meta.controller().is_some_and(|owner| owner.uid == set.meta.uid);
            let spec = &set.spec.template.spec;
            if !node.pods.iter().any(is_own)
                && eligibility::eligibility(spec, &eligibility::tolerations(spec), node.node()) == Eligibility::Runs
            {
                let mut pod = eligibility::new_pod(set, name, &Name::default());
                (pod.meta.name, pod.spec) = (format!("{}:{name}", set.meta.name).into(), spec.clone());
                let pod = self.pod_info(&Arc::new(Object::Pod(pod)));
                self.place(&pod, name);
            }
        }
    }

    /// The filters for a pod, which must not be on a node. An error if they reject all nodes.
    pub fn filters<'a>(&'a self, pod: &'a PodInfo) -> Result<Filters<'a>, Rejection> {
        Filters::prepare(&self.profile, Cycle { pod, snapshot: &self.snapshot })
    }

    /// Why a pod does not fit on a node, which must exist. `None` if it fits.
    pub fn rejects(&self, pod: &PodInfo, node: &str) -> Option<Rejection> {
        let node = self.node(node).expect("the trial has the node");
        self.filters(pod).map_or_else(Some, |mut filters| filters.rejects(node))
    }

    /// The first of these nodes on which a pod fits.
    pub fn first_fit<'a>(&'a self, pod: &PodInfo, nodes: &mut dyn Iterator<Item = &'a NodeInfo>) -> Option<Name> {
        let wanted = &pod.shape.requests;
        let has_room = |node: &&NodeInfo| {
            (wanted.cpu == 0 || node.requested.cpu + wanted.cpu <= node.allocatable.cpu)
                && (wanted.memory == 0 || node.requested.memory + wanted.memory <= node.allocatable.memory)
        };
        // In a full cluster, this test alone rejects most nodes.
        let mut nodes = nodes.filter(has_room).peekable();
        nodes.peek()?;
        let filters = self.filters(pod).ok()?;
        nodes.find(|node| filters.accept(node)).map(|node| node.name.clone())
    }

    /// All nodes, in an order that trials don't change.
    pub fn nodes(&self) -> impl Iterator<Item = &NodeInfo> + Clone {
        self.snapshot.nodes().infos().iter().filter(|node| node.object.is_some())
    }

    /// Why a pod fits on none of these nodes: `Insufficient cpu, node(s) had untolerated taint`.
    /// The most frequent reason comes first.
    pub fn reasons<'a>(&'a self, pod: &PodInfo, nodes: &mut dyn Iterator<Item = &'a NodeInfo>) -> Name {
        let rejections: Vec<Rejection> = match self.filters(pod) {
            Ok(mut filters) => nodes.filter_map(|node| filters.rejects(node)).collect(),
            Err(rejection) => vec![rejection],
        };
        let mut counts: SortedMap<&str, i64> = SortedMap::new();
        rejections.iter().flat_map(|it| &it.reasons).for_each(|reason| *counts.entry(reason).or_default() += 1);
        let mut reasons: Vec<&str> = counts.keys().copied().collect();
        clustersim_base::Order::order_by_key(&mut reasons[..], |reason| -counts[reason]);
        reasons.join(", ").into()
    }
}

/// Pods with the label `app: web` and these CPU requests. `rule` is a part of their spec, as JSON.
#[cfg(test)]
pub(crate) fn test_pods(cores: &[&str], rule: &str) -> Vec<Arc<Object>> {
    let pod = |(number, cpu)| {
        let mut spec: serde_json::Value = serde_json::from_str(&format!("{{{rule}}}")).unwrap();
        spec["containers"] = serde_json::json!([{"name": "main", "resources": {"requests": {"cpu": cpu}}}]);
        let meta = serde_json::json!({"namespace": "a", "name": format!("web-{number}"), "labels": {"app": "web"}});
        Arc::new(Object::Pod(serde_json::from_value(serde_json::json!({"metadata": meta, "spec": spec})).unwrap()))
    };
    cores.iter().enumerate().map(pod).collect()
}

/// A rule for [`test_pods`]: at most one pod per node.
#[cfg(test)]
pub(crate) const ONE_PER_NODE: &str = r#""affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution":
    [{"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": "web"}}}]}}"#;
