//! Lowers the steps `replaceNodes`, `restart` and `taint`.

use clustersim_base::{Duration, Name};
use clustersim_clients::operator::{NodePair, Replacement, TaintChange};
use clustersim_manifest::InputError;
use clustersim_objects::Kind;
use clustersim_objects::node::labels;
use clustersim_protocol::wire::{MachineId, NodeId};
use clustersim_simulator::engine::plan::{Action, Drain, Machine, NodePlan};

use super::workload::workloads;
use super::{Lowering, at};
use crate::{file, node_selection};

/// From the order of a virtual machine until its kubelet starts (our choice).
const PROVISIONING: Duration = Duration::from_secs(60);

impl Lowering<'_> {
    pub fn replace_nodes(&mut self, written: &file::ReplaceNodes, path: &str) -> Option<(String, Action)> {
        let is_left = |node: &&NodePlan| !self.topology.replaced.contains(&node.shape.name);
        let nodes: Vec<&NodePlan> = self.topology.nodes.iter().filter(is_left).collect();
        let old: Vec<NodePlan> = match node_selection::select(&nodes, &written.selector) {
            Ok(nodes) => nodes.into_iter().cloned().collect(),
            Err(InputError { message, expected, suggestion, .. }) => {
                self.error(&at(path, "selector"), message, |error| InputError { expected, suggestion, ..error });
                return None;
            }
        };
        let pair = |node: NodePlan| {
            let old = self.topology.node_by_name[&node.shape.name];
            let drain = Drain::forced(node.shape.name.clone(), written.drain_timeout.map(|span| span.0));
            let (new, new_name) = self.add_successor(node);
            NodePair { old, drain: Drain { force: written.force, ..drain }, new, new_name }
        };
        let replacement = Replacement {
            pairs: old.into_iter().map(pair).collect(),
            surge: usize::try_from(written.surge.unwrap_or(1)).unwrap_or(usize::MAX),
            provisioning: written.provisioning_delay.map_or(PROVISIONING, |span| span.0),
        };
        Some((format!("replace the nodes {}", written.selector), Action::ReplaceNodes(replacement)))
    }

    /// Adds a node like this one, on a machine that is off until a step orders it.
    fn add_successor(&mut self, old: NodePlan) -> (NodeId, Name) {
        let topology = &mut self.topology;
        let mut name = old.shape.name.clone();
        topology.replaced.insert(name.clone());
        while topology.node_by_name.contains_key(&name) {
            name = format!("{name}-new").into();
        }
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
        (id, name)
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
