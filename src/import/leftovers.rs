//! Removes marks of the real cluster's controllers that would have a wrong effect in a simulation.

use clustersim_base::Name;
use clustersim_controllers::{garbage_collector, job};
use clustersim_objects::Object;
use clustersim_objects::node::taints::{NOT_READY, UNREACHABLE};
use clustersim_objects::volume::{CLAIM_PROTECTION, VOLUME_PROTECTION};
use clustersim_simulator::engine::imported::ObjectName;

use super::state::State;

/// The finalizers that simulated controllers remove. Others would block a deletion for ever.
const MODELLED: [&str; 5] =
    [job::FINALIZER, CLAIM_PROTECTION, VOLUME_PROTECTION, garbage_collector::FOREGROUND, garbage_collector::ORPHAN];

pub fn remove(state: &mut State) {
    let is_modelled = |name: &Name| MODELLED.contains(&name.as_str());
    for (key, object) in &mut state.objects {
        // A deletion that waits in the dump keeps waiting.
        if !object.meta().is_deleting() && !object.meta().finalizers.iter().all(is_modelled) {
            object.meta_mut().finalizers.retain(is_modelled);
            state.knowledge.finalizers_removed.push(ObjectName::of(key));
        }
        // A node that has just returned still has these taints, which would evict its pods.
        if let Object::Node(node) = object
            && node.is_ready()
        {
            node.spec.taints.retain(|taint| ![NOT_READY, UNREACHABLE].contains(&taint.key.as_str()));
        }
    }
}
