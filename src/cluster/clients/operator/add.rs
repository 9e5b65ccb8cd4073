//! The growth of a node pool: machines are ordered together, and their nodes join.

use clustersim_base::{Duration, Name};
use clustersim_protocol::wire::NodeId;

use super::Action;

/// The nodes to add. The step ends when all of them are Ready.
#[derive(Clone, Debug, PartialEq)]
pub struct Addition {
    /// At least one.
    pub nodes: Vec<(NodeId, Name)>,
    /// From the order of the machines until their kubelets start.
    pub provisioning: Duration,
}

impl Action {
    /// How long the action waits for a machine that it has ordered. Zero if it orders none.
    pub fn provisioning(&self) -> Duration {
        match self {
            Action::AddNodes(addition) => addition.provisioning,
            Action::ReplaceNodes(replacement) => replacement.provisioning,
            Action::Apply(_)
            | Action::Refused(_)
            | Action::Delete { .. }
            | Action::Scale { .. }
            | Action::SetImage { .. }
            | Action::Patch { .. }
            | Action::Cordon { .. }
            | Action::Uncordon { .. }
            | Action::Drain(_)
            | Action::Restart { .. }
            | Action::Taint(_) => Duration::ZERO,
        }
    }
}
