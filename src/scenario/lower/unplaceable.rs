//! Finds pods that no node takes: they are too large, ask for labels that no node has, tolerate no
//! node's taints, or wait for a volume that nothing provides.

use std::collections::BTreeMap;

use clustersim_base::{Name, SortedSet};
use clustersim_kubelet::NodeShape;
use clustersim_manifest::suggestion;
use clustersim_objects::node::labels;
use clustersim_objects::selector::Operator;
use clustersim_objects::{
    Key, Kind, Object, PersistentVolumeClaim, PodSpec, Quantity, Reference, StorageClass, Taint, TaintEffect,
};
use clustersim_simulator::engine::obstacle::Obstacle;
use clustersim_simulator::engine::plan::{Action, Step};

use super::Lowering;
use super::doubts::{Doubt, containers};

/// 100 cores. Whoever writes `cpu: 100` or more usually means thousandths.
const MANY_CORES_MILLI: i64 = 100_000;

type Amounts = BTreeMap<Name, Quantity>;

impl Lowering<'_> {
    /// Pods that fit on no node. If steps change the nodes, their labels and taints are unknown.
    pub(super) fn unfit_pods(&self, steps: &[Step]) -> Vec<Doubt> {
        let changes_nodes = steps.iter().any(|step| match &step.action {
            Action::Patch { key, .. } => key.kind() == Kind::Node,
            Action::Apply(objects) => objects.iter().any(|object| object.as_node().is_some()),
            _ => false,
        });
        let all: Vec<&NodeShape> = self.topology.nodes.iter().map(|node| &node.shape).collect();
        let nodes = distinct(&all);
        if nodes.is_empty() || self.grows() {
            return Vec::new();
        }
        let mut found = Vec::new();
        for (key, object) in self.written_objects() {
            let Some(spec) = object.pod_spec() else { continue };
            let named = object.workload().and_then(|it| it.template.node());
            let message = match changes_nodes {
                // The scheduler does not see these pods.
                _ if let Some(name) = named => match all.iter().find(|node| node.name == *name) {
                    Some(node) => too_large(spec, &[node], all.len()),
                    None => {
                        let near = suggestion(name, all.iter().map(|node| node.name.as_str()));
                        Some(format!("{}{near}", Obstacle::NoSuchNode(name.into())))
                    }
                },
                true => too_large(spec, &nodes, nodes.len()),
                // A pod may ask for a single node by its name.
                false => misplaced(spec, &nodes).and_then(|message| {
                    match spec.node_selector.is_empty() && spec.affinity.is_none() {
                        true => Some(message),
                        false => misplaced(spec, &all),
                    }
                }),
            };
            found.extend(message.map(|message| Doubt::mistake(key, format!("{}: {message}", Reference::to(key)))));
        }
        found
    }

    /// Claims that nothing provides a volume for, and pods that use a claim which doesn't exist.
    pub(super) fn unbound_claims(&self) -> Vec<Doubt> {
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
                    claim.map(|(claim, why)| format!("the pods of {name} stay Pending: {why} (claim {claim})"))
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

/// Why none of the nodes takes a pod.
fn misplaced(spec: &PodSpec, nodes: &[&NodeShape]) -> Option<String> {
    let matching: Vec<&NodeShape> =
        nodes.iter().copied().filter(|node| spec.selects_node(&node.name, &node.labels)).collect();
    if matching.is_empty() {
        return Some(format!("no node matches {}", wanted(spec, nodes)));
    }
    let tolerated = |taint: &Taint| taint.effect == TaintEffect::PreferNoSchedule || spec.tolerates(taint);
    let open: Vec<&NodeShape> = matching.iter().copied().filter(|node| node.taints.iter().all(tolerated)).collect();
    if open.is_empty() {
        let taint = matching[0].taints.iter().find(|taint| !tolerated(taint))?;
        let value = if taint.value.is_empty() { String::new() } else { format!("={}", taint.value) };
        let which = if matching.len() == nodes.len() { "every node" } else { "every node that matches" };
        return Some(format!(
            "it lacks a toleration: {which} has a taint such as {}{value}:{:?}",
            taint.key, taint.effect
        ));
    }
    too_large(spec, &open, nodes.len())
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

/// Why a pod is too large for all nodes that it may use. `all`: the number of the cluster's nodes.
fn too_large(spec: &PodSpec, nodes: &[&NodeShape], all: usize) -> Option<String> {
    // A container without a request gets its limit as the request.
    let requests = spec.requests_with(|container| {
        let mut amounts = container.resources.limits.clone();
        amounts.extend(container.resources.requests.iter().map(|(name, amount)| (name.clone(), *amount)));
        amounts
    });
    let fits = |node: &&NodeShape| {
        requests.iter().all(|(name, amount)| node.allocatable.get(name).copied().unwrap_or_default() >= *amount)
    };
    if nodes.iter().any(fits) {
        return None;
    }
    Some(why_unfit(&requests, nodes, nodes.len() == all))
}

fn why_unfit(requests: &Amounts, nodes: &[&NodeShape], of_all: bool) -> String {
    for (name, amount) in requests {
        let most = nodes.iter().filter_map(|node| node.allocatable.get(name)).max().copied().unwrap_or_default();
        if most >= *amount {
            continue;
        }
        let is_in_cores = &**name == "cpu" && amount.milli_value() >= MANY_CORES_MILLI;
        let hint = if is_in_cores { format!(" (did you mean {amount}m?)") } else { String::new() };
        return format!("{}{hint}", Obstacle::TooLarge { resource: name.clone(), request: *amount, most, of_all });
    }
    "a pod requests more than any single node has".to_owned()
}

/// Amounts of CPU that are too large to be meant, although a node may have them.
pub(super) fn many_cores(spec: &PodSpec) -> Option<String> {
    containers(spec).find_map(|container| {
        // Without a request, the pod requests as much, and fits on no node.
        container.resources.requests.get("cpu")?;
        let limit = container.resources.limits.get("cpu").filter(|cpu| cpu.milli_value() >= MANY_CORES_MILLI)?;
        let name = &container.name;
        Some(format!("resources.limits.cpu of the container {name} is {limit} cores (did you mean {limit}m?)"))
    })
}
