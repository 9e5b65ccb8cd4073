//! The scheduler's plugins. They filter the nodes for a pod and score them.
//!
//! Each plugin has a simple version that checks one node at a time ([`Filter::verdict`],
//! [`Score::score`]). It also provides the reasons of a rejection. Frequently used plugins have a
//! second, fast version that processes all nodes over [`Columns`](super::columns::Columns)
//! ([`Filter::filter_all`], [`Score::score_all`]). A test checks that both versions agree. Dynamic
//! dispatch costs one call per pod, not per node.
//!
//! Status codes are upstream's (`pkg/scheduler/framework/plugins`). A profile determines which
//! plugins run, in which order and with which weights ([`ProfileConfig`](super::ProfileConfig)).
//!
//! The plugin NodeDeclaredFeatures is left out. It only filters for pods that use features which
//! are not modelled, such as `RestartAllContainers`.

mod dynamic_resources;
mod image_locality;
mod inter_pod_affinity;
mod node_affinity;
mod node_name;
mod node_ports;
mod node_resources;
mod node_unschedulable;
mod node_volume_limits;
mod pod_topology_spread;
pub mod policy;
mod taint_toleration;
mod volume_binding;
mod volume_restrictions;
mod volume_zone;

use std::fmt;
use std::sync::Arc;

use clustersim_base::{KubernetesVersion, Name};
use clustersim_objects::Text;
pub(crate) use node_resources::balance;
pub use node_resources::{Ignored, Strategy, WeightedResource};
use smallvec::SmallVec;

use super::nodes::{NodeInfo, NodeTable, Slot};
use super::pods::PodInfo;
use super::profile::Arguments;
use super::queue::ClusterEvent;
use super::snapshot::Snapshot;

/// The highest normalised score of a plugin, before it is weighted (`framework.MaxNodeScore`).
pub const MAX_SCORE: i64 = 100;

/// The name of a plugin, in the order of the Filter phase.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[repr(u8)]
pub enum PluginId {
    NodeUnschedulable,
    NodeName,
    TaintToleration,
    NodeAffinity,
    NodePorts,
    NodeResourcesFit,
    VolumeRestrictions,
    NodeVolumeLimits,
    VolumeBinding,
    VolumeZone,
    PodTopologySpread,
    InterPodAffinity,
    DynamicResources,
    NodeResourcesBalancedAllocation,
    ImageLocality,
    GpuDevices,
    Policy,
    /// Any plugin that a user of the library has added.
    Extension,
}

impl fmt::Display for PluginId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// A set of plugins, for example those that rejected a pod.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct PluginSet(u32);

impl PluginSet {
    pub fn insert(&mut self, plugin: PluginId) {
        self.0 |= 1 << plugin as u8;
    }

    pub fn contains(self, plugin: PluginId) -> bool {
        self.0 & (1 << plugin as u8) != 0
    }

    pub fn is_empty(self) -> bool {
        self.0 == 0
    }
}

/// Whether a pod fits on a node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FitResult {
    Fits,
    Rejected { code: Code, reasons: Reasons },
}

/// Why a node is rejected. A pod that fits nowhere gets such a list for every node.
pub type Reasons = SmallVec<Text, 2>;

/// Whether evicting pods from the node might help (`Unschedulable`) or not
/// (`UnschedulableAndUnresolvable`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Code {
    Unschedulable,
    UnschedulableAndUnresolvable,
}

impl FitResult {
    pub fn fits(&self) -> bool {
        *self == FitResult::Fits
    }

    pub(super) fn unschedulable(reason: impl Into<Text>) -> FitResult {
        FitResult::Rejected { code: Code::Unschedulable, reasons: [reason.into()].into() }
    }

    pub(super) fn unresolvable(reason: impl Into<Text>) -> FitResult {
        FitResult::Rejected { code: Code::UnschedulableAndUnresolvable, reasons: [reason.into()].into() }
    }
}

/// The pod of a scheduling cycle, and the cluster's state.
#[derive(Clone, Copy)]
pub struct Cycle<'a> {
    pub pod: &'a PodInfo,
    pub snapshot: &'a Snapshot,
}

/// The result of the PreFilter phase.
pub enum PreFilter<'a> {
    /// The plugin does not apply to this pod.
    Skip,
    /// Check the nodes with this filter.
    Run(Box<dyn Filter + 'a>),
    /// Check only the nodes with these names. They don't have to exist.
    Narrow(Vec<&'a Name>, Box<dyn Filter + 'a>),
    /// Reject the pod for all nodes, for this reason.
    Reject(Text),
}

/// The filter of a plugin for one pod.
pub trait Filter {
    /// Checks a node and returns the reasons if it is rejected.
    fn verdict(&self, node: &NodeInfo) -> FitResult;

    /// Checks a node without collecting reasons.
    fn fits(&self, node: &NodeInfo) -> bool {
        self.verdict(node).fits()
    }

    /// Informs the filter that a pod was added to a node (`times` 1) or removed from it (-1) during
    /// the cycle. This happens for nominated pods and for the victims in the dry run of a
    /// preemption. The caller updates the [`NodeInfo`] itself (upstream PreFilterExtensions, AddPod
    /// and RemovePod).
    fn change(&mut self, _pod: &PodInfo, _node: &NodeInfo, _times: i64) {}

    /// Sets `fit[i]` to false if `nodes[i]` is rejected.
    fn filter_all(&self, nodes: &[Slot], table: &NodeTable, fit: &mut [bool]) {
        for (slot, fit) in nodes.iter().zip(fit) {
            *fit = *fit && self.fits(table.info(*slot));
        }
    }
}

/// The score of a plugin for one pod.
pub trait Score {
    /// The raw score of a node.
    fn score(&self, node: &NodeInfo) -> i64;

    /// Sets `scores[i]` to the raw score of `nodes[i]`.
    fn score_all(&self, nodes: &[Slot], table: &NodeTable, scores: &mut [i64]) {
        for (slot, score) in nodes.iter().zip(scores) {
            *score = self.score(table.info(*slot));
        }
    }

    /// Whether the score is equal for all nodes of a zone, except for the existing nodes that this
    /// function appends to `exceptions`. If so, [`Score::normalize`] must depend only on which raw
    /// scores occur, not on how often.
    fn is_by_zone(&self, _table: &NodeTable, _exceptions: &mut Vec<Slot>) -> bool {
        false
    }

    /// Whether [`Score::normalize`] changes the scores. If all raw scores are 0, it must give all
    /// nodes the same score.
    fn is_normalized(&self) -> bool {
        false
    }

    /// Maps the raw scores of the feasible nodes to `0..=MAX_SCORE`.
    fn normalize(&self, _nodes: &[Slot], _scores: &mut [i64]) {}
}

/// A plugin of the scheduler. It takes part in the filter phase, the score phase, or both.
pub trait Plugin: Send + Sync {
    fn id(&self) -> PluginId;

    /// Whether the plugin's results depend only on the node, on the images in the cluster, and on
    /// the pod's [`NodeRequirements`](super::pods::NodeRequirements). Such results are stored in a
    /// [`Table`](super::tables::Table) and reused until the node changes.
    fn is_of_node(&self) -> bool {
        false
    }

    /// Prepares the filter for a pod.
    fn pre_filter<'a>(&self, _cycle: Cycle<'a>) -> PreFilter<'a> {
        PreFilter::Skip
    }

    /// Prepares the score for a pod. `None` if the plugin does not score it.
    fn pre_score<'a>(&self, _cycle: Cycle<'a>, _feasible: &[Slot]) -> Option<Box<dyn Score + 'a>> {
        None
    }

    /// Whether upstream gives every node the score 0 if [`Plugin::pre_score`] returns `None`,
    /// instead of skipping the plugin. Only explanations show the difference.
    fn never_skips_score(&self) -> bool {
        false
    }

    /// The queueing hint: whether the event may make a pod schedulable that this plugin rejected
    /// (upstream `EventsToRegister`).
    fn hint(&self, _event: &ClusterEvent, _cycle: Cycle<'_>) -> bool {
        false
    }
}

/// Creates a plugin of a release with the arguments of a profile.
pub fn plugin(id: PluginId, arguments: &Arguments, release: KubernetesVersion) -> Arc<dyn Plugin> {
    match id {
        PluginId::NodeUnschedulable => Arc::new(node_unschedulable::NodeUnschedulable),
        PluginId::NodeName => Arc::new(node_name::NodeName { release }),
        PluginId::TaintToleration => Arc::new(taint_toleration::TaintToleration),
        PluginId::NodeAffinity => Arc::new(node_affinity::NodeAffinity { added: arguments.added_affinity.clone() }),
        PluginId::NodePorts => Arc::new(node_ports::NodePorts),
        PluginId::NodeResourcesFit => Arc::new(node_resources::NodeResourcesFit::new(
            arguments.scoring.clone(),
            arguments.scored_resources.clone(),
            arguments.ignored_resources.clone(),
        )),
        PluginId::VolumeRestrictions => Arc::new(volume_restrictions::VolumeRestrictions),
        PluginId::NodeVolumeLimits => Arc::new(node_volume_limits::NodeVolumeLimits),
        PluginId::VolumeBinding => {
            Arc::new(volume_binding::VolumeBinding { release, shape: arguments.volume_shape.clone() })
        }
        PluginId::VolumeZone => Arc::new(volume_zone::VolumeZone),
        PluginId::PodTopologySpread => Arc::new(pod_topology_spread::PodTopologySpread {
            defaults: arguments.default_constraints.clone(),
            release,
        }),
        PluginId::InterPodAffinity => Arc::new(inter_pod_affinity::InterPodAffinity {
            hard_weight: arguments.hard_pod_affinity_weight,
            ignore_preferred_of_existing: arguments.ignore_preferred_terms_of_existing_pods,
            release,
        }),
        PluginId::DynamicResources => Arc::new(dynamic_resources::DynamicResources { release }),
        PluginId::NodeResourcesBalancedAllocation => Arc::new(node_resources::NodeResourcesBalancedAllocation {
            resources: arguments.balanced_resources.clone(),
            release,
        }),
        PluginId::ImageLocality => Arc::new(image_locality::ImageLocality { release }),
        PluginId::GpuDevices => Arc::new(policy::GpuDevices),
        // Configurations can't name these plugins.
        PluginId::Policy | PluginId::Extension => unreachable!("the plugin {id} is not created from a profile"),
    }
}

/// Scales the scores so that the highest becomes 100. If `reverse`, lower raw scores are better
/// (`helper.DefaultNormalizeScore`).
fn normalize_to_largest(scores: &mut [i64], reverse: bool) {
    let largest = scores.iter().copied().max().unwrap_or(0).max(0);
    for score in scores {
        if largest != 0 {
            *score = MAX_SCORE * *score / largest;
        }
        if reverse {
            *score = MAX_SCORE - *score;
        }
    }
}
