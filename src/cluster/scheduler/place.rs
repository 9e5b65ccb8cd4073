//! Places whole workloads at once, for a cluster that starts with everything running.
//!
//! Pods are placed in the given order:
//! - A pod whose `schedulerName` matches no profile stays pending.
//! - A pod with constraints (node selector, affinity, spread constraints, host ports, extended
//!   resources, claims) or with a non-default profile is placed by [`decide`](super::decide()).
//! - Any other pod goes to the least loaded node that has room and whose taints it tolerates. The
//!   load is the mean of requested CPU and memory divided by allocatable, in millionths, with
//!   default values for containers without requests. Between equal loads, the node with fewer pods
//!   comes first, then the order of the node table.
//! - A pod that fits on no node stays pending.
//!
//! For a whole workload, this rule gives about the same result as the default scores
//! LeastAllocated, BalancedAllocation and default spreading. It only costs one heap operation per
//! pod.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::collections::binary_heap::PeekMut;
use std::sync::Arc;

use clustersim_base::{Name, Stream};
use clustersim_objects::{Object, Pod};

use super::Config;
use super::decide::{Decision, Sampling, decide};
use super::nodes::{NodeInfo, Slot};
use super::plugins::{Cycle, Filter, PluginId, PreFilter};
use super::pods::PodInfo;
use super::profile::{Profile, Profiles};
use super::snapshot::Snapshot;
use super::volumes::PodVolumes;

/// Returns the node of each pod, or `None` if it stays pending.
///
/// `others` contains the Namespaces, Services and ReplicaSets that the pods' constraints refer to,
/// and the objects for volumes. Pods that already name a node count there from the beginning.
/// Terminated and gated pods get no node. If the scenario has a placement policy,
/// [`decide`](super::decide()) places all pods. The writes that bind the pods' claims are added to
/// `reserved`.
pub fn place_all(
    nodes: &[Arc<Object>],
    pods: &[Arc<Object>],
    others: &[Arc<Object>],
    config: &Config,
    ties: &mut Stream,
    reserved: &mut PodVolumes,
) -> Vec<Option<Name>> {
    let bound = |object: &&Arc<Object>| object.as_pod().is_some_and(|pod| pod.node.is_some());
    let mut snapshot = Snapshot::from_objects(nodes, pods.iter().filter(bound), others);
    let mut heap: BinaryHeap<Candidate> = snapshot
        .nodes()
        .order()
        .iter()
        .enumerate()
        .map(|(order, slot)| Candidate::from_node(snapshot.nodes().info(*slot), order))
        .collect();
    // No pods are evicted, because the result is the initial state of a running cluster.
    let profiles = Profiles::of(config).without_preemption();
    let has_own_rules = config.policy.is_some() || !config.extensions.is_empty();
    let by_default =
        Vec::from_iter(config.profiles.iter().map(|profile| !has_own_rules && profile.chooses_as_default()));
    let mut sampling = Sampling { percentage: 0, next: 0 };
    let mut placements = Vec::with_capacity(pods.len());
    // Plain pods affect each other only through their requests. If no other pod follows them, they
    // need no entries in the snapshot.
    let mut plain: Vec<(PodInfo, &Profile, usize)> = Vec::new();
    for alike in pods.chunk_by(|one, other| are_alike(pod_of(one), pod_of(other))).rev() {
        let info = snapshot.pod_info(&alike[0]);
        let profile = profiles.profile_for(info.spec()).filter(|profile| by_default[profile.number() as usize]);
        let Some(profile) = profile.filter(|_| is_plain(&info)) else { break };
        plain.push((info, profile, alike.len()));
    }
    let plain_count: usize = plain.iter().map(|(.., count)| count).sum();
    for object in &pods[..pods.len() - plain_count] {
        let pod = pod_of(object);
        if !needs_node(pod) {
            placements.push(pod.node.clone());
            continue;
        }
        let Some(profile) = profiles.profile_for(&pod.spec) else {
            placements.push(None);
            continue;
        };
        let info = snapshot.pod_info(object);
        let chosen = if !by_default[profile.number() as usize] || is_constrained(&info) {
            sampling.percentage = profile.percentage_of_nodes_to_score().unwrap_or(config.percentage_of_nodes_to_score);
            match decide(profile, &info, &snapshot, &mut sampling, ties) {
                Decision::Node(slot) => Some(slot),
                Decision::Unschedulable(_) => None,
            }
        } else {
            least_allocated(&filters(profile, &info, &snapshot), snapshot.nodes().infos(), &mut heap)
        };
        let node = chosen.map(|slot| snapshot.nodes().info(slot).name.clone());
        if let (Some(name), Some(slot)) = (&node, chosen) {
            let volumes = snapshot.reserve(profile, &info, slot);
            reserved.bindings.extend(volumes.bindings);
            reserved.provisions.extend(volumes.provisions);
            snapshot.place(info, name);
        }
        placements.push(node);
    }
    let mut infos = snapshot.nodes().infos().to_vec();
    for (info, profile, count) in plain.iter().rev() {
        let filters = filters(profile, info, &snapshot);
        for _ in 0..*count {
            let chosen = least_allocated(&filters, &infos, &mut heap);
            if let Some(slot) = chosen {
                infos[slot.index()].account(&info.shape, 1);
            }
            placements.push(chosen.map(|slot| infos[slot.index()].name.clone()));
        }
    }
    placements
}

fn pod_of(object: &Object) -> &Pod {
    object.as_pod().expect("the argument `pods` contains only Pods")
}

fn needs_node(pod: &Pod) -> bool {
    pod.node.is_none() && !pod.status.phase.is_terminal() && pod.spec.scheduling_gates.is_empty()
}

/// Whether two pods are equal for [`is_plain`] and for the filters of plain pods.
fn are_alike(one: &Pod, other: &Pod) -> bool {
    one.spec == other.spec
        && one.meta.labels == other.meta.labels
        && one.meta.namespace == other.meta.namespace
        && needs_node(one) == needs_node(other)
}

/// Whether a pod needs a node and has neither constraints nor volumes.
fn is_plain(info: &PodInfo) -> bool {
    needs_node(info.pod()) && !is_constrained(info) && info.spec().volumes.is_empty()
}

fn is_constrained(info: &PodInfo) -> bool {
    info.has_constraints() || !info.shape.requests.scalars.is_empty() || !info.spec().resource_claims().is_empty()
}

/// A node in the heap with its load when it was inserted. If the load has grown since, the node is
/// inserted again with the current one. The greatest candidate is the best.
type Candidate = (Reverse<Load>, Slot);

/// Load in millionths, number of pods, position in the node table.
type Load = (i64, i64, usize);

trait Loaded {
    fn from_node(info: &NodeInfo, order: usize) -> Candidate;
}

impl Loaded for Candidate {
    fn from_node(info: &NodeInfo, order: usize) -> Candidate {
        let share = |used: i64, allocatable: i64| match allocatable {
            0 => 1_000_000,
            _ => (i128::from(used) * 1_000_000 / i128::from(allocatable)) as i64,
        };
        let mean = (share(info.nonzero.0, info.allocatable.cpu) + share(info.nonzero.1, info.allocatable.memory)) / 2;
        (Reverse((mean, info.pod_count, order)), info.slot)
    }
}

/// The filters that can reject a pod without constraints, for example because of the required
/// anti-affinity of existing pods.
fn filters<'a>(profile: &Profile, pod: &'a PodInfo, snapshot: &'a Snapshot) -> Vec<Box<dyn Filter + 'a>> {
    profile
        .filters()
        .iter()
        .filter(|plugin| plugin.id() != PluginId::PodTopologySpread)
        .filter_map(|plugin| match plugin.pre_filter(Cycle { pod, snapshot }) {
            PreFilter::Run(filter) => Some(filter),
            _ => None,
        })
        .collect()
}

/// The least loaded node in the heap that passes the filters. `infos` are the nodes by slot.
fn least_allocated(
    filters: &[Box<dyn Filter + '_>],
    infos: &[NodeInfo],
    heap: &mut BinaryHeap<Candidate>,
) -> Option<Slot> {
    let mut too_full = Vec::new();
    let mut chosen = None;
    while let Some(mut best) = heap.peek_mut() {
        let (Reverse((.., order)), slot) = *best;
        let node = &infos[slot.index()];
        let present = Candidate::from_node(node, order);
        if present != *best {
            *best = present;
        } else if filters.iter().all(|filter| filter.fits(node)) {
            // The node stays in the heap. The next search will find that its load is outdated.
            chosen = Some(slot);
            break;
        } else {
            too_full.push(PeekMut::pop(best));
        }
    }
    heap.extend(too_full);
    chosen
}
