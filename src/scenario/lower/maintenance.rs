//! Lowers the steps `addNodes`, `replaceNodes`, `restart` and `taint`.

use clustersim_base::words::count;
use clustersim_base::{Duration, Name, SortedMap};
use clustersim_clients::operator::{Addition, NodePair, Replacement, TaintChange};
use clustersim_manifest::InputError;
use clustersim_objects::node::labels;
use clustersim_objects::{Key, Kind, Quantity};
use clustersim_protocol::wire::{MachineId, NodeId};
use clustersim_simulator::engine::plan::{Action, Drain, Machine, NodePlan};

use super::workload::workloads;
use super::{Lowering, at, short};
use crate::{file, node_selection, pools};

/// From the order of a virtual machine until its kubelet starts (our choice).
const PROVISIONING: Duration = Duration::from_secs(60);
/// The most nodes that steps add. Each needs a block of pod addresses.
const MOST_ADDED: u64 = 20_000;

impl Lowering<'_> {
    pub fn replace_nodes(&mut self, written: &file::ReplaceNodes, path: &str) -> Option<(String, Action)> {
        let mut pairs = Vec::new();
        for old in self.selected_nodes(&written.selector, path)? {
            let drain = Drain::forced(old.shape.name.clone(), written.drain_timeout.map(|span| span.0));
            let (id, mut name) = (self.topology.node_by_name[&old.shape.name], old.shape.name.clone());
            self.topology.replaced.insert(name.clone());
            while self.topology.node_by_name.contains_key(&name) {
                name = format!("{name}-new").into();
            }
            let new = self.add_copy(old, &name);
            self.resize(new, written.capacity.as_ref(), path)?;
            pairs.push(NodePair { old: id, drain: Drain { force: written.force, ..drain }, new, new_name: name });
        }
        let replacement = Replacement {
            pairs,
            surge: usize::try_from(written.surge.unwrap_or(1)).unwrap_or(usize::MAX),
            provisioning: written.provisioning_delay.map_or(PROVISIONING, |span| span.0),
            pause: written.pause.map_or(Duration::ZERO, |span| span.0),
        };
        Some((format!("replace the nodes {}", written.selector), Action::ReplaceNodes(replacement)))
    }

    pub fn add_nodes(&mut self, written: &file::AddNodes, path: &str) -> Option<(String, Action)> {
        let most = MOST_ADDED.saturating_sub(self.topology.nodes.iter().filter(|node| node.joins_later).count() as u64);
        if !(1..=most).contains(&written.count) {
            self.error(&at(path, "count"), format!("{} new nodes", written.count), |error| {
                error.expecting(format!("1 to {most}"))
            });
            return None;
        }
        let left = self.nodes_left();
        let pools = pools::of(&left);
        let pool_of = |node: &&NodePlan| pools.iter().find(|it| it.nodes.iter().any(|it| it.machine == node.machine));
        let selected = match (&written.selector, pools.first()) {
            (Some(selector), _) => node_selection::select(&left, selector),
            (None, Some(pool)) => Ok(pool.nodes.clone()),
            (None, None) => Ok(left.clone()),
        };
        let mut selected = match selected {
            Ok(selected) => selected,
            Err(error) => return self.wrong_selector(error, path),
        };
        let zone = |node: &NodePlan| &self.topology.machines[node.machine.0 as usize].zone;
        selected.retain(|node| !written.except_zones.iter().any(|except| *zone(node) == **except));
        if selected.is_empty() {
            let message = match &written.except_zones[..] {
                [] => "there is no node to copy".to_owned(),
                zones => format!("there is no node to copy outside of the zone {}", zones.join(", ")),
            };
            self.error(path, message, |error| error);
            return None;
        }
        let copy = |model: &NodePlan| {
            let pool = pool_of(&model);
            let peers = pool.iter().flat_map(|pool| &pool.nodes);
            let peers = peers.filter(|peer| selected.iter().any(|it| it.machine == peer.machine));
            (pool.map_or("worker", |pool| &pool.name).to_owned(), as_worker(model, &peers.copied().collect::<Vec<_>>()))
        };
        let mut copies: SortedMap<&Name, (String, NodePlan)> = SortedMap::new();
        let is_open = |name: &Name| {
            let dumped = self.objects.get(&Key::node(name)).filter(|_| self.is_imported(&Key::node(name)));
            dumped.and_then(|object| object.as_node()).is_none_or(|node| node.is_ready() && !node.spec.unschedulable)
        };
        let models = pools::models(&selected, written.count as usize, &is_open).into_iter();
        let models: Vec<(String, NodePlan)> =
            models.map(|model| copies.entry(&model.shape.name).or_insert_with(|| copy(model)).clone()).collect();
        let like = written.selector.clone().unwrap_or_else(|| models[0].0.clone());
        let (mut nodes, mut numbers) = (Vec::new(), SortedMap::<String, u64>::new());
        for (pool, model) in models {
            // The value of a label may have letters that the name of a node must not have.
            let prefix = crate::name_from(&pool.replace('.', "-"), "worker");
            let number = numbers.entry(prefix.clone()).or_default();
            let name = loop {
                *number += 1;
                let name = Name::from(format!("{prefix}-new-{number}"));
                if !self.topology.node_by_name.contains_key(&name) {
                    break name;
                }
            };
            let id = self.add_copy(model, &name);
            self.resize(id, written.capacity.as_ref(), path)?;
            nodes.push((id, name));
        }
        let provisioning = written.provisioning_delay.map_or(PROVISIONING, |span| span.0);
        let description = format!("add {} like {like}", count(nodes.len(), "node"));
        Some((description, Action::AddNodes(Addition { nodes, provisioning })))
    }

    /// The nodes that no step has replaced so far.
    fn nodes_left(&self) -> Vec<&NodePlan> {
        self.topology.nodes.iter().filter(|node| !self.topology.replaced.contains(&node.shape.name)).collect()
    }

    fn selected_nodes(&mut self, selector: &str, path: &str) -> Option<Vec<NodePlan>> {
        match node_selection::select(&self.nodes_left(), selector) {
            Ok(nodes) => Some(nodes.into_iter().cloned().collect()),
            Err(error) => self.wrong_selector(error, path),
        }
    }

    fn wrong_selector<T>(&mut self, error: InputError, path: &str) -> Option<T> {
        let InputError { message, expected, suggestion, .. } = error;
        self.error(&at(path, "selector"), message, |error| InputError { expected, suggestion, ..error });
        None
    }

    /// Adds a node like this one, on a machine that is off until a step orders it.
    fn add_copy(&mut self, old: NodePlan, name: &Name) -> NodeId {
        let topology = &mut self.topology;
        let (id, machine) = (NodeId(topology.nodes.len() as u32), MachineId(topology.machines.len() as u32));
        topology.machines.push(Machine { name: name.clone(), ..topology.machines[old.machine.0 as usize].clone() });
        let mut node = NodePlan { machine, joins_later: true, ..old };
        let old_name = std::mem::replace(&mut node.shape.name, name.clone());
        // The value of a label has at most 63 characters.
        let hostname = if name.len() > 63 { format!("new-node-{}", id.0).into() } else { name.clone() };
        // Drivers of local volumes have labels of their own with the name of the node.
        node.shape.labels.values_mut().filter(|value| **value == old_name).for_each(|value| *value = hostname.clone());
        node.shape.labels.insert(labels::HOSTNAME.into(), hostname);
        topology.nodes.push(node);
        topology.node_by_name.insert(name.clone(), id);
        id
    }

    /// Gives a new node another capacity. `None` after an error.
    fn resize(&mut self, id: NodeId, written: Option<&file::Capacity>, path: &str) -> Option<()> {
        let Some(written) = written else { return Some(()) };
        let pods = written.pods.map(|pods| Quantity::from_units(i64::try_from(pods).unwrap_or(i64::MAX)));
        let amounts =
            [("cpu", written.cpu), ("memory", written.memory), ("ephemeral-storage", written.ephemeral_storage)];
        let amounts = amounts.into_iter().filter_map(|(name, amount)| Some((name, amount?.0)));
        let extended = written.extended.iter().map(|(name, amount)| (name.as_str(), amount.0));
        if let Some(name) = written.extended.keys().find(|name| !name.contains('/')) {
            let message = format!("\"{}\" is not a valid name for an extended resource", short(name));
            self.error(&at(path, "capacity"), message, |error| {
                error.expecting("a name with a domain, such as \"example.com/gpu\"")
            });
            return None;
        }
        for (name, amount) in amounts.chain(pods.map(|pods| ("pods", pods))).chain(extended) {
            let node = &mut self.topology.nodes[id.0 as usize];
            let number = if name == "cpu" { Quantity::milli_value } else { Quantity::value };
            let quantity = match name {
                "cpu" => Quantity::from_milli,
                "memory" | "ephemeral-storage" => Quantity::from_bytes,
                _ => Quantity::from_units,
            };
            let [all, usable] = [&node.shape.capacity, &node.shape.allocatable].map(|it| it.get(name).copied());
            let reserved = all.map_or(0, number).saturating_sub(usable.map_or(0, number)).max(0);
            let left = number(amount).saturating_sub(reserved);
            if left <= 0 && !name.contains('/') {
                let least = if reserved > 0 {
                    format!("{}, which the system reserves", quantity(reserved))
                } else {
                    "0".to_owned()
                };
                self.error(&at(path, "capacity"), format!("{name}={amount} leaves nothing for pods"), |error| {
                    error.expecting(format!("more than {least}"))
                });
                return None;
            }
            node.shape.capacity.update(|capacity| capacity.extend([(name.into(), amount)]));
            node.shape.allocatable.update(|usable| usable.extend([(name.into(), quantity(left.max(0)))]));
            if ["cpu", "memory"].contains(&name) && all.or(usable) != Some(amount) {
                node.shape.labels.retain(|key, _| !pools::INSTANCE_TYPES.contains(&key.as_str()));
            }
            if name == "cpu" {
                self.topology.machines[node.machine.0 as usize].cores = amount.value().clamp(1, 1 << 20) as u32;
            }
        }
        Some(())
    }

    pub fn restart(&mut self, written: &file::Restart, path: &str) -> Option<(String, Action)> {
        let kinds: Vec<Kind> = workloads().into_iter().filter(|kind| kind.has_rollouts()).collect();
        let key = self.workload_key(&written.workload, &written.namespace, &at(path, "workload"), &kinds)?;
        Some((format!("restart {key}"), Action::Restart { key }))
    }

    pub fn taint_node(&mut self, written: &file::TaintNode, path: &str) -> Option<(String, Action)> {
        let file::TaintNode { node, key, value, effect, remove } = written.clone();
        let description = match remove {
            true => format!("remove the taint {key}:{effect:?} from {node}"),
            false => format!("taint {node} with {key}:{effect:?}"),
        };
        let taint = self.taint(&file::Taint { key, value, effect }, path);
        self.node(&node, &at(path, "node"))?;
        Some((description, Action::Taint(TaintChange { node: node.into(), taint, remove })))
    }
}

/// A node without the roles of the control plane, and without the labels that some of its `peers`
/// lack: these were added later, and a new node would not have them.
fn as_worker(model: &NodePlan, peers: &[&NodePlan]) -> NodePlan {
    let mut node = model.clone();
    if pools::is_control_plane(model) {
        node.shape.static_pods.clear();
    }
    let is_common = |key: &Name| peers.iter().all(|peer| peer.shape.labels.contains_key(key));
    node.shape.labels.retain(|key, _| !pools::marks_control_plane(key) && (key.ends_with("zone") || is_common(key)));
    node.shape.taints.retain(|taint| !pools::marks_control_plane(&taint.key));
    node
}
