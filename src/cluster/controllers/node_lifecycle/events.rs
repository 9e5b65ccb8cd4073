//! The events that the controller reports about nodes and their pods (k/k
//! `pkg/controller/util/node/controller_utils.go`).

use clustersim_objects::{ConditionStatus, Node, Stored};
use clustersim_protocol::wire::{InvolvedObject, ObjectEvent};

use super::Item;
use crate::Requests;

/// The controller has seen this node for the first time.
pub(super) fn registered(node: &Stored, out: &mut Requests<Item>) {
    let name = node.key.name();
    let message = format!("Node {name} event: Registered Node {name} in Controller");
    out.event(ObjectEvent::normal(node, "RegisteredNode", message));
}

/// The controller has judged a node. Reports a node that was ready and no longer is.
pub(super) fn judged(
    node: &Node,
    before: Option<ConditionStatus>,
    now: Option<ConditionStatus>,
    out: &mut Requests<Item>,
) {
    if before == Some(ConditionStatus::True) && now != Some(ConditionStatus::True) {
        let about = InvolvedObject::new(clustersim_objects::Key::node(&node.meta.name), node.meta.uid.clone());
        let message = format!("Node {} status is now: NodeNotReady", node.meta.name);
        out.event(ObjectEvent::normal(about, "NodeNotReady", message));
    }
}

/// The controller has marked a pod as not ready because of its node.
pub(super) fn marked(pod: &Stored, out: &mut Requests<Item>) {
    out.event(ObjectEvent::warning(pod, "NodeNotReady", "Node is not ready"));
}
