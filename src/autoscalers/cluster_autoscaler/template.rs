//! What a new node has in common with another node of its group.
//!
//! The autoscaler assumes that the first node of an empty group starts in the zone whose name sorts
//! first.

use clustersim_base::Name;
use clustersim_objects::node::labels::{HOSTNAME, RACK};
use clustersim_objects::{Node, Taint};

use super::Group;
use super::removal::{DELETION_CANDIDATE, TO_BE_DELETED};
use crate::catalog::{Catalog, DISK, is_of_zone};

/// Whether a label depends on the machine or on its zone.
pub fn is_of_place(label: &str) -> bool {
    [HOSTNAME, RACK].contains(&label) || is_of_zone(label)
}

/// Whether a taint belongs to a node's group, and not to its state (upstream `utils/taints`).
pub fn is_lasting(taint: &Taint) -> bool {
    const OF_STATES: [&str; 9] = [
        TO_BE_DELETED,
        DELETION_CANDIDATE,
        "node.kubernetes.io/",
        "node.cloudprovider.kubernetes.io/",
        "cloud.google.com/impending-node-termination",
        "aws-node-termination-handler/",
        "ignore-taint.cluster-autoscaler.kubernetes.io/",
        "startup-taint.cluster-autoscaler.kubernetes.io/",
        "status-taint.cluster-autoscaler.kubernetes.io/",
    ];
    !OF_STATES.iter().any(|prefix| taint.key.starts_with(prefix))
}

/// A new Node in the same place, without a name.
pub fn like(sample: &Node) -> Node {
    let mut node = Node::default();
    node.meta.labels = sample.meta.labels.clone();
    node.spec.taints = sample.spec.taints.iter().filter(|taint| is_lasting(taint)).cloned().collect();
    node.status.capacity = sample.status.capacity.clone();
    node.status.allocatable = sample.status.allocatable.clone();
    node
}

/// The Node that the cloud starts for a group in a zone.
pub fn in_zone(group: &Group, zone: &Name, catalog: &Catalog) -> Node {
    let mut node = like(&group.node);
    node.meta.labels.update(|labels| labels.extend(catalog.labels_in(zone)));
    node
}

/// What the autoscaler expects of a group without a Ready node.
pub fn described(group: &Group, catalog: &Catalog) -> Node {
    let mut node = in_zone(group, &group.zones[0], catalog);
    if group.hides_disk {
        for amounts in [&mut node.status.capacity, &mut node.status.allocatable] {
            amounts.update(|amounts| _ = amounts.remove(DISK));
        }
    }
    node
}
