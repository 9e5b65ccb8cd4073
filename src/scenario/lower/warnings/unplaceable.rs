//! Finds pods that no node takes: they are too large, ask for labels that no node has, tolerate no
//! node's taints, or wait for a volume that nothing provides.

use std::cell::LazyCell;
use std::sync::Arc;

use clustersim_base::{Name, SortedSet};
use clustersim_kubelet::NodeShape;
use clustersim_manifest::suggestion;
use clustersim_objects::node::labels;
use clustersim_objects::selector::Operator;
use clustersim_objects::{
    Key, Kind, Object, PersistentVolumeClaim, Pod, PodSpec, Reference, StorageClass, Taint, TaintEffect,
};
use clustersim_scheduler::plugins::{Cycle, PluginId};
use clustersim_scheduler::{Config, Filters, PodInfo, ProfileConfig, Profiles, Snapshot};
use clustersim_simulator::engine::obstacle::Obstacle;
use clustersim_simulator::engine::plan::{Action, Step};

use super::doubts::{Doubt, containers};
use crate::lower::Lowering;

/// 100 cores. Whoever writes `cpu: 100` or more usually means thousandths.
const MANY_CORES_MILLI: i64 = 100_000;

/// The scheduler's filters that don't depend on other pods, in the order in which they are blamed.
const CHECKS: [PluginId; 3] = [PluginId::NodeAffinity, PluginId::TaintToleration, PluginId::NodeResourcesFit];

impl Lowering<'_> {
    /// Pods that fit on no node. If steps change the nodes, their labels and taints are unknown.
    pub(in crate::lower) fn unfit_pods(&self, steps: &[Step], scheduler: &Config) -> Vec<Doubt> {
        let changes_nodes = steps.iter().any(|step| match &step.action {
            Action::Patch { key, .. } => key.kind() == Kind::Node,
            Action::Apply(objects) => objects.iter().any(|object| object.as_node().is_some()),
            _ => false,
        });
        let all: Vec<&NodeShape> = self.topology.nodes.iter().map(|node| &node.shape).collect();
        if all.is_empty() || self.grows() {
            return Vec::new();
        }
        let (nodes, every_node) = (Nodes::new(distinct(&all)), LazyCell::new(|| Nodes::new(all.clone())));
        let [by_size, by_all] = [&CHECKS[2..], &CHECKS].map(|checks| {
            let only = |profile: &ProfileConfig| {
                let filters = checks.iter().copied().filter(|check| profile.filters.contains(check)).collect();
                ProfileConfig { filters, ..profile.clone() }
            };
            Profiles::new(&scheduler.profiles.iter().map(only).collect::<Vec<_>>(), scheduler.version)
        });
        let (mut found, mut pods) = (Vec::new(), Snapshot::default());
        for (key, object) in self.written_objects() {
            let Some(spec) = object.pod_spec() else { continue };
            let mut pod = Object::Pod(Pod { spec: spec.clone(), ..Pod::default() });
            pod.set_defaults();
            let pod = pods.pod_info(&Arc::new(pod));
            let message = match object.workload().and_then(|workload| workload.template.node()) {
                // Only the kubelet of that node sees these pods.
                Some(name) => match all.iter().find(|node| node.name == *name) {
                    Some(node) => Nodes::new(vec![*node]).refuse(&pod, &by_size, all.len()),
                    None => {
                        let near = suggestion(name, all.iter().map(|node| node.name.as_str()));
                        Some(format!("{}{near}", Obstacle::NoSuchNode(name.into())))
                    }
                },
                None if changes_nodes => nodes.refuse(&pod, &by_size, nodes.shapes.len()),
                // A pod may ask for a single node by its name.
                None => nodes
                    .refuse(&pod, &by_all, nodes.shapes.len())
                    .and_then(|_| every_node.refuse(&pod, &by_all, all.len())),
            };
            found.extend(message.map(|message| Doubt::mistake(key, format!("{}: {message}", Reference::to(key)))));
        }
        found
    }

    /// Claims that nothing provides a volume for, and pods that use a claim which doesn't exist.
    pub(in crate::lower) fn unbound_claims(&self) -> Vec<Doubt> {
        let classes: Vec<&StorageClass> =
            self.objects.values().filter_map(|object| object.as_storage_class()).collect();
        let has_default = StorageClass::default_of(classes.iter().copied()).is_some();
        let volumes = || self.objects.values().filter_map(|object| object.as_persistent_volume());
        // Why the claim stays Pending.
        let obstacle = |claim: &PersistentVolumeClaim| {
            let class = claim.class();
            let is_given = classes.iter().any(|known| known.meta.name == class)
                || class.is_empty() && claim.spec.storage_class_name.is_none() && has_default
                || !claim.spec.volume_name.is_empty()
                || volumes().any(|volume| *volume.class() == class);
            let near = suggestion(&class, classes.iter().map(|class| class.meta.name.as_str()));
            match (is_given, class.is_empty()) {
                (true, _) => None,
                (false, true) => Some("no StorageClass is the default, and no PersistentVolume fits".to_owned()),
                (false, false) => Some(format!("no manifest creates the StorageClass {class}{near}")),
            }
        };
        let mut found = Vec::new();
        for (key, object) in self.written_objects() {
            let name = Reference::to(key);
            let message = match &**object {
                Object::PersistentVolumeClaim(claim) => {
                    obstacle(claim).map(|why| format!("{name} stays Pending: {why}"))
                }
                Object::StatefulSet(set) => {
                    let mut templates = set.spec.volume_claim_templates.iter();
                    let claim = templates.find_map(|claim| Some((&claim.meta.name, obstacle(claim)?)));
                    claim.map(|(claim, why)| {
                        format!("the pods of {name} stay Pending: {why} (PersistentVolumeClaim {claim})")
                    })
                }
                _ => None,
            };
            found.extend(
                message.or_else(|| self.missing_claim(key, object)).map(|message| Doubt::mistake(key, message)),
            );
        }
        found
    }

    /// A claim that an object's pods use and that no manifest creates.
    fn missing_claim(&self, key: &Key, object: &Object) -> Option<String> {
        let spec = object.pod_spec()?;
        // A claim template replaces the volume of its name.
        let templates = object.as_stateful_set().map_or(&[][..], |set| &set.spec.volume_claim_templates);
        let volumes = spec.volumes.iter().filter(|volume| templates.iter().all(|it| it.meta.name != volume.name));
        let mut used = volumes.filter_map(|volume| Some(&volume.persistent_volume_claim.as_ref()?.claim_name));
        let is_missing = |name: &&Name| {
            !self.objects.contains_key(&Key::new(Kind::PersistentVolumeClaim, key.namespace(), name))
                && !self.may_be_rejected(name)
        };
        let claims = self.objects.keys().filter(|key| key.kind() == Kind::PersistentVolumeClaim).map(Key::name);
        let missing = used.find(is_missing)?;
        let near = suggestion(missing, claims);
        let name = Reference::to(key);
        Some(format!("the pods of {name} stay Pending: no manifest creates the PersistentVolumeClaim {missing}{near}"))
    }
}

/// One of several nodes that differ only in their names.
fn distinct<'n>(all: &[&'n NodeShape]) -> Vec<&'n NodeShape> {
    let labels = |node: &'n NodeShape| node.labels.iter().filter(|(key, _)| **key != *labels::HOSTNAME);
    let mut nodes: Vec<&NodeShape> = Vec::new();
    for &node in all {
        // The nodes of a group follow each other.
        let is_known = nodes.iter().rev().take(100).any(|other| {
            other.allocatable == node.allocatable && other.taints == node.taints && labels(other).eq(labels(node))
        });
        if !is_known {
            nodes.push(node);
        }
    }
    nodes
}

/// Empty nodes as the scheduler sees them.
struct Nodes<'n> {
    shapes: Vec<&'n NodeShape>,
    snapshot: Snapshot,
}

impl<'n> Nodes<'n> {
    fn new(shapes: Vec<&'n NodeShape>) -> Nodes<'n> {
        let nodes: Vec<_> = shapes.iter().map(|shape| Arc::new(Object::Node(shape.node()))).collect();
        Nodes { shapes, snapshot: Snapshot::from_objects(&nodes, [], []) }
    }

    /// Why none of the nodes takes a pod. `all` is the number of the cluster's nodes.
    fn refuse(&self, pod: &PodInfo, profiles: &Profiles, all: usize) -> Option<String> {
        let (spec, table) = (pod.spec(), self.snapshot.nodes());
        let profile = profiles.profile_for(spec).or_else(|| profiles.profile_for(&PodSpec::default()))?;
        let mut rejected: [Vec<&NodeShape>; 3] = Default::default();
        // Only a contradictory node affinity is rejected without a look at the nodes.
        if let Ok(mut filters) = Filters::prepare(profile, Cycle { pod, snapshot: &self.snapshot }) {
            for shape in &self.shapes {
                let plugin = filters.rejects(table.info(table.slot(&shape.name)?))?.plugin;
                rejected[CHECKS.iter().position(|check| *check == plugin)?].push(shape);
            }
        }
        let [_, tainted, small] = rejected;
        if !small.is_empty() {
            return Some(too_large(spec, &small, small.len() == all));
        }
        let Some(node) = tainted.first() else {
            let is_own = !self.shapes.iter().any(|node| spec.selects_node(&node.name, &node.labels));
            let added = "the addedAffinity of its scheduler profile".to_owned();
            return Some(format!("no node matches {}", if is_own { wanted(spec, &self.shapes) } else { added }));
        };
        let repels = |taint: &&Taint| taint.effect != TaintEffect::PreferNoSchedule && !spec.tolerates(taint);
        let Taint { key, value, effect, .. } = node.taints.iter().find(repels)?;
        let which = if tainted.len() == all { "every node" } else { "every node that matches" };
        let equals = if value.is_empty() { "" } else { "=" };
        Some(format!("it lacks a toleration: {which} has a taint such as {key}{equals}{value}:{effect:?}"))
    }
}

/// The labels that a pod's nodeSelector and node affinity ask for, with the nearest one that a node
/// has.
fn wanted(spec: &PodSpec, nodes: &[&NodeShape]) -> String {
    let mut pairs: Vec<String> = spec.node_selector.iter().map(|(key, value)| format!("{key}={value}")).collect();
    let affinity = spec.affinity.as_ref().and_then(|affinity| affinity.node_affinity.as_ref());
    let required = affinity.and_then(|affinity| affinity.required.as_ref());
    let terms = required.into_iter().flat_map(|required| &required.node_selector_terms);
    for requirement in terms.flat_map(|term| &term.match_expressions) {
        if requirement.operator == Operator::In {
            pairs.extend(requirement.values.iter().map(|value| format!("{}={value}", requirement.key)));
        } else {
            pairs.push(requirement.key.to_string());
        }
    }
    let labels = nodes.iter().flat_map(|node| &node.labels);
    let known: SortedSet<String> = labels.map(|(key, value)| format!("{key}={value}")).collect();
    let missing = pairs.iter().find(|pair| pair.contains('=') && !known.contains(*pair));
    let near = missing.map_or_else(String::new, |pair| suggestion(pair, known.iter().map(String::as_str)));
    let field = if spec.node_selector.is_empty() { "its node affinity" } else { "its nodeSelector" };
    format!("{field} {}{near}", pairs.join(","))
}

/// Why a pod is too large for the nodes that it may use. `of_all`: these are all nodes.
fn too_large(spec: &PodSpec, nodes: &[&NodeShape], of_all: bool) -> String {
    let too_much = spec.requests().into_iter().find_map(|(resource, request)| {
        let most = nodes.iter().filter_map(|node| node.allocatable.get(&resource)).max().copied().unwrap_or_default();
        let is_in_cores = resource == *"cpu" && request.milli_value() >= MANY_CORES_MILLI;
        let hint = if is_in_cores { format!(" (did you mean {request}m?)") } else { String::new() };
        (request > most).then(|| format!("{}{hint}", Obstacle::TooLarge { resource, request, most, of_all }))
    });
    too_much.unwrap_or_else(|| "a pod requests more than any single node has".to_owned())
}

/// Amounts of CPU that are too large to be meant, although a node may have them.
pub(in crate::lower) fn many_cores(spec: &PodSpec) -> Option<String> {
    containers(spec).find_map(|container| {
        // Without a request, the pod requests as much, and fits on no node.
        container.resources.requests.get("cpu")?;
        let limit = container.resources.limits.get("cpu").filter(|cpu| cpu.milli_value() >= MANY_CORES_MILLI)?;
        let name = &container.name;
        Some(format!("resources.limits.cpu of the container {name} is {limit} cores (did you mean {limit}m?)"))
    })
}
