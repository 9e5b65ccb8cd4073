//! Sums up why no node is feasible for a pod (upstream `FitError`).

use clustersim_base::{KubernetesVersion, Name, Order, SortedMap};
use clustersim_objects::Text;

use super::filters::Rejection;
use super::nodes::Slot;
use super::plugins::{Code, PluginSet};
use super::unschedulable::reworded;

/// Why no node is feasible for a pod, in two wordings.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FailureMessage {
    /// The text of the FailedScheduling event and of the condition `PodScheduled`.
    pub reported: Name,
    /// The text for the record. It names each untolerated taint, which `reported` does only before
    /// 1.35. Otherwise the two are equal.
    pub detailed: Name,
}

impl FailureMessage {
    /// A message that is about no taint.
    pub(super) fn plain(text: impl Into<Name>) -> FailureMessage {
        let reported: Name = text.into();
        FailureMessage { detailed: reported.clone(), reported }
    }

    /// The message with a further sentence.
    pub(super) fn followed_by(&self, more: &str) -> FailureMessage {
        let reported = Name::from(format!("{} {more}", self.reported));
        if self.detailed == self.reported {
            return FailureMessage::plain(reported);
        }
        FailureMessage { reported, detailed: format!("{} {more}", self.detailed).into() }
    }
}

/// The rejections of all nodes.
#[derive(Clone)]
pub struct NodeRejections {
    pub plugins: PluginSet,
    /// How many nodes were rejected for each reason.
    pub message: FailureMessage,
    /// The nodes on which evictions might help, in the order of the table.
    pub may_help: Vec<Slot>,
}

impl NodeRejections {
    /// `rejections` are in the order of the table, which has this number of `nodes`.
    pub fn new(nodes: usize, rejections: &[(Slot, Rejection)], release: KubernetesVersion) -> NodeRejections {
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
            message: failure_message(nodes, &reasons, release),
            may_help: resolvable.map(|(slot, _)| *slot).collect(),
        }
    }
}

/// The message for the number of nodes that each reason has rejected.
pub(super) fn failure_message(
    nodes: usize,
    reasons: &SortedMap<Text, u64>,
    release: KubernetesVersion,
) -> FailureMessage {
    let detailed = Name::from(listed(nodes, reasons));
    if reasons.keys().all(|reason| reworded(reason, release).is_none()) {
        return FailureMessage::plain(detailed);
    }
    let mut reported: SortedMap<Text, u64> = SortedMap::new();
    for (reason, count) in reasons {
        *reported.entry(reworded(reason, release).map_or_else(|| reason.clone(), Text::from)).or_insert(0) += count;
    }
    FailureMessage { reported: listed(nodes, &reported).into(), detailed }
}

/// Each reason with the number of nodes. The entries are sorted as text including the number, so
/// `10 x` comes before `2 y`.
fn listed(nodes: usize, reasons: &SortedMap<Text, u64>) -> String {
    let mut items: Vec<String> = reasons.iter().map(|(reason, count)| format!("{count} {reason}")).collect();
    items.order();
    format!("0/{nodes} nodes are available: {}.", items.join(", "))
}
