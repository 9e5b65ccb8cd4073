//! The part of a scenario file about maintenance: new nodes, restarts of workloads, and taints.

use schemars::JsonSchema;
use serde::Deserialize;

use super::{Capacity, Effect};
use crate::units::Span;

/// Nodes to replace. The replacement of a node is called `NAME-new`. It has the old node's zone,
/// labels, taints and size.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ReplaceNodes {
    /// A label selector as for `kubectl get nodes -l`, or the name of a node or of a group.
    pub selector: String,
    /// How many nodes are replaced at the same time. With 0, each old node is removed before its
    /// replacement is ordered. Default 1.
    #[serde(default)]
    pub surge: Option<u64>,
    /// From the order of a machine until its kubelet starts. Default 1m.
    #[serde(default)]
    pub provisioning_delay: Option<Span>,
    /// How long to wait after a node is replaced, before the next one begins. Default 0s.
    #[serde(default)]
    pub pause: Option<Span>,
    /// Also deletes pods without a controller, which nothing creates again. Default false: the step
    /// fails at a node that has any.
    #[serde(default)]
    pub force: bool,
    /// How long the drain of each node may take before the step fails. Default: no limit.
    #[serde(default)]
    pub drain_timeout: Option<Span>,
    /// Another capacity for the new nodes. Resources that are not given stay as they are, and so
    /// does the part that is reserved for the system.
    #[serde(default)]
    pub capacity: Option<Capacity>,
}

/// Nodes to add. Each goes to the zone that has the fewest of the selected nodes, and has the
/// labels, taints and size of the most common one there. It is called `POOL-new-N`.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct AddNodes {
    /// The number of new nodes, 1 or more.
    pub count: u64,
    /// The nodes to copy: a label selector, or the name of a node or of a group. Default: the
    /// largest group without taints.
    #[serde(default)]
    pub selector: Option<String>,
    /// Zones that get no new node. Default: none.
    #[serde(default)]
    pub except_zones: Vec<String>,
    /// From the order of the machines until their kubelets start. Default 1m.
    #[serde(default)]
    pub provisioning_delay: Option<Span>,
    /// Another capacity for the new nodes. Resources that are not given stay as they are, and so
    /// does the part that is reserved for the system.
    #[serde(default)]
    pub capacity: Option<Capacity>,
}

/// A workload whose pods are to be replaced.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Restart {
    /// The Deployment, StatefulSet or DaemonSet.
    pub workload: String,
    /// The namespace. Default "default".
    #[serde(default)]
    pub namespace: Option<String>,
}

/// A taint to add to a node, or to remove.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct TaintNode {
    /// The node's name.
    pub node: String,
    /// The taint's key. It replaces a taint with the same key and effect.
    pub key: String,
    /// The taint's value. Default: empty.
    #[serde(default)]
    pub value: String,
    /// What happens to pods that don't tolerate the taint.
    pub effect: Effect,
    /// Removes the taint. The step fails if the node doesn't have it. Default false.
    #[serde(default)]
    pub remove: bool,
}
