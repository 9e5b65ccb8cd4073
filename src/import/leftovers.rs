//! Removes marks of the real cluster's controllers that would have a wrong effect in a simulation.

use clustersim_base::Name;
use clustersim_controllers::{garbage_collector, job};
use clustersim_objects::node::taints::{NOT_READY, UNREACHABLE};
use clustersim_objects::volume::{CLAIM_PROTECTION, VOLUME_PROTECTION};
use clustersim_objects::{Kind, Object};
use clustersim_simulator::engine::plan::imported::ObjectName;

use super::state::ImportState;

/// The finalizers that simulated controllers remove. Others would block a deletion for ever.
const MODELLED: [&str; 5] =
    [job::FINALIZER, CLAIM_PROTECTION, VOLUME_PROTECTION, garbage_collector::FOREGROUND, garbage_collector::ORPHAN];

/// The simulated Karpenter gives its nodes this finalizer again.
const KARPENTER: &str = "karpenter.sh/termination";

pub fn remove(state: &mut ImportState) {
    let is_modelled = |name: &Name| MODELLED.contains(&name.as_str());
    let has_pools = state.of_kind(Kind::node_pool()).next().is_some();
    for (key, object) in &mut state.objects {
        // A deletion that waits in the dump keeps waiting.
        if !object.meta().is_deleting() && !object.meta().finalizers.iter().all(is_modelled) {
            let is_known = |name: &Name| is_modelled(name) || (has_pools && name == KARPENTER);
            let is_lost = !object.meta().finalizers.iter().all(is_known);
            state.knowledge.finalizers_removed.extend(is_lost.then(|| ObjectName::from_key(key)));
            object.meta_mut().finalizers.retain(is_modelled);
        }
        // A node that has just returned still has these taints, which would evict its pods.
        if let Object::Node(node) = object
            && node.is_ready()
        {
            node.spec.taints.retain(|taint| ![NOT_READY, UNREACHABLE].contains(&taint.key.as_str()));
        }
    }
}
