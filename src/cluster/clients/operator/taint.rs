//! `kubectl taint --overwrite`: adds a taint to a node, or removes it.

use std::sync::Arc;

use clustersim_base::Name;
use clustersim_objects::{Object, Stored, Taint};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::{Part, Reason, Verb};

/// A change of a node's taints. A node has at most one taint with the same key and effect.
#[derive(Clone, Debug, PartialEq)]
pub struct TaintChange {
    pub node: Name,
    pub taint: Taint,
    pub remove: bool,
}

impl TaintChange {
    /// The update of the live Node. The list of taints has no merge key, so a patch would drop the
    /// taints that a controller has added since the Node was read.
    pub(super) fn update(&self, live: &Stored) -> Result<Verb, ApiError> {
        let mut node = live.object.as_node().expect("the key is that of a Node").clone();
        let Taint { key, effect, .. } = &self.taint;
        if self.remove && node.taint(key, *effect).is_none() {
            return Err(ApiError::new(Reason::NotFound, format!("taint \"{key}:{effect:?}\" not found")));
        }
        node.spec.taints.retain(|other| other.key != *key || other.effect != *effect);
        node.spec.taints.extend((!self.remove).then(|| self.taint.clone()));
        Ok(Verb::Update { object: Arc::new(Object::Node(node)), part: Part::Main, revision: Some(live.revision) })
    }
}
