//! Lowers `imported`: reads the objects of a real cluster, and adds a machine for each Node.

use std::sync::Arc;

use clustersim_base::{Name, SortedMap};
use clustersim_kubelet::eviction::Pressure;
use clustersim_objects::imported::{POOL_LABELS, REDACTED, SAME_SPEC, defect};
use clustersim_objects::node::{labels, taints};
use clustersim_objects::{Conditions, Key, Kind, Node, Object, Taint};
use clustersim_simulator::engine::plan::Timings;
use clustersim_simulator::engine::plan::imported::Imported;
use serde_json::Value;

use super::{DEFAULT_REGION, Parts, Spot};
use crate::file;
use crate::lower::warnings::doubts::{LITTLE_MEMORY, containers};
use crate::lower::{Lowering, short};

/// The most nodes: each needs a block of pod addresses beside those that the dump uses.
const MAX_NODES: usize = 20_000;

/// Taints that describe the state of one node. Its successor doesn't have them.
const STATE_TAINTS: [&str; 14] = [
    taints::NOT_READY,
    taints::UNREACHABLE,
    taints::UNSCHEDULABLE,
    taints::MEMORY_PRESSURE,
    taints::DISK_PRESSURE,
    taints::PID_PRESSURE,
    taints::NETWORK_UNAVAILABLE,
    taints::OUT_OF_SERVICE,
    "node.cloudprovider.kubernetes.io/shutdown",
    "node.cloudprovider.kubernetes.io/uninitialized",
    "ToBeDeletedByClusterAutoscaler",
    "DeletionCandidateOfClusterAutoscaler",
    "karpenter.sh/disrupted",
    "karpenter.sh/disruption",
];

impl Lowering<'_> {
    pub fn imported(&mut self, written: &file::Imported, parts: &Parts, timings: &mut Timings) -> Imported {
        let mut objects = Vec::with_capacity(written.objects.len());
        for (index, text) in written.objects.iter().enumerate() {
            match self.imported_object(text) {
                Ok(object) => objects.push(object),
                Err(message) => {
                    self.has_unknown_names = true;
                    self.error(&format!("imported.objects[{index}]"), message, |error| {
                        error.expecting("an object as sim import writes it")
                    });
                }
            }
        }
        self.take_over_admissions(&mut objects);
        let nodes: Vec<&Node> = objects.iter().filter_map(|object| object.as_node()).collect();
        if !(1..=MAX_NODES).contains(&nodes.len()) {
            self.error("imported.objects", format!("there are {} Nodes", nodes.len()), |error| {
                error.expecting(format!("1 to {MAX_NODES}"))
            });
        }
        // The control plane is near its nodes.
        let region = nodes.iter().map(|node| node.region()).find(|region| !region.is_empty()).unwrap_or(DEFAULT_REGION);
        for machine in self.topology.machines.iter_mut().filter(|machine| machine.region == DEFAULT_REGION) {
            machine.region = Name::new(region);
        }
        nodes.iter().for_each(|node| self.imported_node(node, region, parts));
        for pod in objects.iter().filter_map(|object| object.as_pod()).filter(|pod| pod.is_mirror()) {
            if let Some(id) = pod.node.as_ref().and_then(|node| self.topology.node_by_name.get(node)) {
                self.topology.nodes[id.0 as usize].shape.static_pods.push(Arc::new(pod.clone()));
            }
        }
        timings.kubelet.imported_nodes =
            Arc::new(nodes.iter().map(|node| (node.meta.name.clone(), pressure(node))).collect());
        // The container runtime of this cluster can start what runs in it.
        let ready = objects.iter().filter_map(|object| object.as_pod()).filter(|pod| pod.is_ready());
        let limits = ready.flat_map(|pod| containers(&pod.spec)).filter_map(|container| container.memory_limit());
        let least = &mut timings.kubelet.least_memory_limit;
        *least = limits.map(|limit| limit.value()).filter(|bytes| *bytes >= LITTLE_MEMORY).fold(*least, i64::min);
        // A dump does not show the settings of kubelets. `sim whatif` calls a new sysctl unknown.
        if timings.kubelet.allowed_unsafe_sysctls.is_empty() {
            timings.kubelet.allowed_unsafe_sysctls.push("*".into());
        }
        timings.controllers.imported_at = Some(self.start);
        self.first_node_pools(&objects);
        for kind in &written.kinds_without_pods {
            let message = format!("{} has no simulated behaviour: the pods of its template don't exist", short(kind));
            self.warn(clustersim_manifest::Concern::Workload(kind.clone()), "imported.kindsWithoutPods", message);
        }
        Imported { objects, knowledge: written.knowledge.clone(), dead_ends: Vec::new() }
    }

    /// Whether the object comes from the dump, and no manifest has changed it so far.
    pub fn is_imported(&self, key: &Key) -> bool {
        !self.places.contains_key(key) && self.objects.get(key).is_some_and(|object| !object.meta().uid.is_empty())
    }

    /// The objects of manifests. Only these are searched for mistakes.
    pub fn written_objects(&self) -> impl Iterator<Item = (&Key, &Arc<Object>)> {
        self.objects.iter().filter(|(key, object)| object.meta().uid.is_empty() || !self.is_imported(key))
    }

    fn imported_object(&mut self, text: &str) -> Result<Arc<Object>, String> {
        let value = serde_json::from_str(text).map_err(|error| format!("not valid JSON: {error}"))?;
        let mut object = Object::from_json(value)?;
        if let Object::Pod(pod) = &mut object
            && let Some(Value::String(name)) = pod.spec.rest.get(SAME_SPEC)
        {
            let earlier = self.objects.get(&Key::pod(&pod.meta.namespace, name)).and_then(|pod| pod.pod_spec());
            pod.spec = earlier
                .ok_or_else(|| format!("spec.{SAME_SPEC}: no earlier pod has the name \"{}\"", short(name)))?
                .clone();
        }
        let meta = object.meta();
        if meta.name.is_empty() || meta.uid.is_empty() || meta.namespace.is_empty() == object.kind().namespaced() {
            return Err("the name, namespace or uid of the object is missing or wrong".to_owned());
        }
        // An import may have masked parts of the schema.
        if object.kind() == Kind::DEFINITION && !text.contains(REDACTED) {
            self.used_kinds.learn_versions(&object.to_json());
        }
        object.set_defaults();
        // A template may have been edited since the import. Without its defaults, it would never
        // equal the copy that its controller creates.
        if let Some(template) = object.template_mut() {
            template.spec.update(|spec| spec.set_defaults(false));
        }
        if let Some(why) = defect(&object) {
            return Err(format!("{} cannot be simulated: {why}", object.key()));
        }
        let object = Arc::new(object);
        match self.objects.insert(object.key(), object.clone()) {
            Some(_) => Err(format!("{} is there twice", object.key())),
            None => Ok(object),
        }
    }

    fn imported_node(&mut self, node: &Node, region: &str, parts: &Parts) {
        let (name, label) = (&node.meta.name, |key: &str| node.meta.label(key).map(Name::as_str));
        let zone = label(labels::ZONE).unwrap_or("none");
        let rack = label(labels::RACK).or_else(|| label("topology.kubernetes.io/rack"));
        let rack = rack.map_or_else(|| format!("{zone}-rack-1"), str::to_owned);
        let spot = Spot { region: label(labels::REGION).unwrap_or(region), zone, rack: &rack };
        let group = Name::new(POOL_LABELS.into_iter().find_map(label).unwrap_or(crate::pools::UNLABELLED));
        let is_own = |taint: &&Taint| !STATE_TAINTS.contains(&taint.key.as_str());
        let taints = node.spec.taints.iter().filter(is_own).cloned().collect();
        let size = (&*node.status.capacity, &*node.status.allocatable);
        if !self.add_node(name, &spot, size, &SortedMap::new(), taints, &group, &parts.disk, parts.bandwidth) {
            self.error("cluster.nodes", format!("an imported node has the name \"{name}\""), |error| {
                error.expecting("another prefix")
            });
        }
        self.topology.nodes.last_mut().expect("a node was added").shape.labels = (*node.meta.labels).clone();
    }
}

fn pressure(node: &Node) -> Pressure {
    let [memory, disk, pid] =
        ["MemoryPressure", "DiskPressure", "PIDPressure"].map(|kind| node.status.conditions.is_true(kind));
    Pressure { memory, disk, pid }
}
