//! Sums up why no node is feasible for a pod (upstream `FitError`).

use clustersim_base::{Order, SortedMap};
use clustersim_objects::Text;

use super::filters::Rejection;
use super::nodes::Slot;
use super::plugins::{Code, PluginSet};

/// The rejections of all nodes.
#[derive(Clone)]
pub struct NodeRejections {
    pub plugins: PluginSet,
    /// How many nodes were rejected for each reason.
    pub message: String,
    /// The nodes on which evictions might help, in the order of the table.
    pub may_help: Vec<Slot>,
}

impl NodeRejections {
    /// `rejections` are in the order of the table, which has this number of `nodes`.
    pub fn new(nodes: usize, rejections: &[(Slot, Rejection)]) -> NodeRejections {
        let mut plugins = PluginSet::default();
        rejections.iter().for_each(|(_, rejection)| plugins.insert(rejection.plugin));
        let mut reasons: SortedMap<Text, u64> = SortedMap::new();
        for alike in rejections.chunk_by(|(_, one), (_, other)| one.reasons == other.reasons) {
            for reason in &alike[0].1.reasons {
                *reasons.entry(reason.clone()).or_insert(0) += alike.len() as u64;
            }
        }
        let resolvable = rejections.iter().filter(|(_, rejection)| rejection.code == Code::Unschedulable);
        NodeRejections {
            plugins,
            message: failure_message(nodes, &reasons),
            may_help: resolvable.map(|(slot, _)| *slot).collect(),
        }
    }
}

/// Each reason with the number of nodes. The entries are sorted as text including the number, so
/// `10 x` comes before `2 y`.
pub(super) fn failure_message(nodes: usize, reasons: &SortedMap<Text, u64>) -> String {
    let mut items: Vec<String> = reasons.iter().map(|(reason, count)| format!("{count} {reason}")).collect();
    items.order();
    format!("0/{nodes} nodes are available: {}.", items.join(", "))
}
