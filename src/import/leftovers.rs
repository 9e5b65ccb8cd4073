//! Removes marks of the real cluster's controllers that would have a wrong effect in a simulation.

use super::state::State;
use crate::base::Name;
use crate::controllers::{garbage_collector, job};
use crate::engine::imported::ObjectName;
use crate::objects::Object;
use crate::objects::node::taints::{NOT_READY, UNREACHABLE};
use crate::objects::volume::{CLAIM_PROTECTION, VOLUME_PROTECTION};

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
