//! Preemption: evicts pods with lower priority to make room (upstream
//! `framework/preemption/preemption.go`, `plugins/defaultpreemption`).
//!
//! For each node where evictions might help, a dry run removes all pods with lower priority. It
//! then adds them back one by one, highest priority first, as long as the preempting pod still
//! fits. The remaining pods are the victims. Among the nodes where this works, the one with the
//! lowest cost is chosen. Disruption budgets influence the cost but never prevent a preemption.
//!
//! Invariant: after a dry run the filters are in the same state as before.

use std::cmp::Reverse;

use clustersim_base::{KubernetesVersion, Name, Order, ReleaseRule, SortedMap, Stream, Time};
use clustersim_objects::condition::ConditionStatus;
use clustersim_objects::scheduling::PreemptionPolicy;
use clustersim_objects::{Condition, Conditions, LabelSelector, Pod, PodDisruptionBudget, Text};

use super::filters::Filters;
use super::nodes::{NodeInfo, Slot};
use super::plugins::Reasons;
use super::pods::PodInfo;
use super::refusal::failure_message;

/// How many candidate nodes the search must find before it stops (`DefaultPreemptionArgs`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CandidateLimits {
    /// Share of the nodes where preemption might help, in percent. Default 10.
    pub percentage: u32,
    /// Minimum number of candidates. Default 100.
    pub absolute: u32,
}

impl Default for CandidateLimits {
    fn default() -> CandidateLimits {
        CandidateLimits { percentage: 10, absolute: 100 }
    }
}

impl CandidateLimits {
    /// Checks every node where preemption might help.
    pub const ALL: CandidateLimits = CandidateLimits { percentage: 100, absolute: 100 };

    fn enough(self, nodes: usize) -> usize {
        (nodes * self.percentage as usize / 100).max(self.absolute as usize).min(nodes)
    }
}

/// A node that has room for the pod after the victims are evicted.
#[derive(Clone, Debug)]
pub struct PreemptionCandidate {
    pub slot: Slot,
    /// The victims, highest priority first.
    pub victims: Vec<PodInfo>,
    /// Number of victims whose eviction violates a disruption budget.
    pub violations: usize,
}

/// The result of the PostFilter phase.
#[derive(Clone, Debug, Default)]
pub struct Preemption {
    /// The pod is allowed to preempt others.
    pub eligible: bool,
    /// The candidates in the order in which their nodes were checked.
    pub candidates: Vec<PreemptionCandidate>,
    /// Indexes of the candidates with the lowest cost. The scheduler chooses one of them at random.
    pub best: Vec<usize>,
    /// The message for the event. Empty if there is a candidate.
    pub message: String,
}

/// The node that preemption chose, and the pods that must be evicted or lose their nomination.
#[derive(Clone, Debug)]
pub struct Nomination {
    pub node: Name,
    pub victims: Vec<PodInfo>,
    /// Pods with lower priority that lose their nomination to this node.
    pub cleared: Vec<PodInfo>,
}

impl Preemption {
    /// The nomination that results from choosing this candidate.
    pub fn nomination(&self, candidate: usize, filters: &Filters<'_>) -> Nomination {
        let PreemptionCandidate { slot, victims, .. } = &self.candidates[candidate];
        let snapshot = filters.cycle.snapshot;
        let node = snapshot.nodes().info(*slot).name.clone();
        let priority = filters.cycle.pod.shape.priority;
        let cleared =
            snapshot.nominated_to(&node).iter().filter(|pod| pod.shape.priority < priority).cloned().collect();
        Nomination { node, victims: victims.clone(), cleared }
    }
}

/// Tries preemption for a pod that fits on no node. `may_help` are the nodes on which evictions
/// might help. `offsets` determines where the search starts if it does not check all of them.
pub fn preempt(
    limits: CandidateLimits,
    filters: &mut Filters<'_>,
    may_help: &[Slot],
    offsets: &mut Stream,
) -> Preemption {
    if let Err(why) = eligible(filters, may_help) {
        return Preemption { message: why.to_owned(), ..Preemption::default() };
    }
    let enough = limits.enough(may_help.len());
    let start = if enough < may_help.len() { offsets.index(may_help.len()) } else { 0 };
    let snapshot = filters.cycle.snapshot;
    let mut reasons: SortedMap<Text, u64> = SortedMap::new();
    let mut candidates: Vec<PreemptionCandidate> = Vec::new();
    if snapshot.lowest_priority().is_some_and(|lowest| lowest < filters.cycle.pod.shape.priority) {
        for slot in may_help.iter().cycle().skip(start).take(may_help.len()) {
            if candidates.len() >= enough && candidates.iter().any(|candidate| candidate.violations == 0) {
                break;
            }
            match dry_run(filters, snapshot.nodes().info(*slot)) {
                Ok(candidate) => candidates.push(candidate),
                Err(why) => why.into_iter().for_each(|reason| *reasons.entry(reason).or_insert(0) += 1),
            }
        }
    } else if !may_help.is_empty() {
        reasons.insert(NO_VICTIMS.into(), may_help.len() as u64);
    }
    let nodes = snapshot.nodes().len();
    if candidates.is_empty() {
        if may_help.len() < nodes {
            reasons.insert("Preemption is not helpful for scheduling".into(), (nodes - may_help.len()) as u64);
        }
        let message = failure_message(nodes, &reasons, filters.release).reported.to_string();
        return Preemption { eligible: true, message, ..Preemption::default() };
    }
    let least = candidates.iter().map(cost).min().expect("the list of candidates is not empty");
    let best = (0..candidates.len()).filter(|at| cost(&candidates[*at]) == least).collect();
    Preemption { eligible: true, candidates, best, message: String::new() }
}

const NO_VICTIMS: &str = "No preemption victims found for incoming pod";

/// Whether the pod may preempt others. It may not if its policy forbids it, or if it has already
/// preempted pods that are still terminating.
fn eligible(filters: &Filters<'_>, may_help: &[Slot]) -> Result<(), &'static str> {
    let (pod, snapshot) = (filters.cycle.pod, filters.cycle.snapshot);
    if pod.spec().preemption_policy == Some(PreemptionPolicy::Never) {
        return Err(super::unschedulable::NEVER_PREEMPTS);
    }
    let Some(slot) = snapshot.nodes().slot(&pod.pod().status.nominated_node_name) else { return Ok(()) };
    if !may_help.contains(&slot) {
        return Ok(());
    }
    let is_evicted_for_it =
        |other: &PodInfo| other.shape.priority < pod.shape.priority && is_being_preempted(other.pod());
    match snapshot.nodes().info(slot).pods.iter().any(is_evicted_for_it) {
        true => Err("not eligible due to a terminating pod on the nominated node."),
        false => Ok(()),
    }
}

/// The reason of a victim's `DisruptionTarget` condition (`v1.PodReasonPreemptionByScheduler`).
pub const PREEMPTION_REASON: &str = "PreemptionByScheduler";

/// Whether two versions of a pod are equal in the parts of their status that preemption reads.
pub(super) fn ranks_the_same(old: &Pod, new: &Pod) -> bool {
    old.status.start_time == new.status.start_time && is_being_preempted(old) == is_being_preempted(new)
}

fn is_being_preempted(pod: &Pod) -> bool {
    let preempted =
        |condition: &Condition| condition.status == ConditionStatus::True && condition.reason == *PREEMPTION_REASON;
    pod.meta.is_deleting() && pod.status.conditions.get("DisruptionTarget").is_some_and(preempted)
}

/// Determines the victims on one node (`SelectVictimsOnNode`), or the reasons why evictions don't
/// help.
fn dry_run(filters: &mut Filters<'_>, node: &NodeInfo) -> Result<PreemptionCandidate, Reasons> {
    let cycle = filters.cycle;
    let mut lower_priority: Vec<PodInfo> =
        node.pods.iter().filter(|other| other.shape.priority < cycle.pod.shape.priority).cloned().collect();
    if lower_priority.is_empty() {
        return Err([NO_VICTIMS.into()].into());
    }
    let mut copy = node.clone();
    for pod in &lower_priority {
        remove_pod(filters, &mut copy, pod);
    }
    let outcome = match filters.rejects(&copy) {
        Some(rejection) => Err(rejection.reasons),
        None => {
            lower_priority.order_by_key(importance);
            let (violating, others) = split_by_budget(&lower_priority, cycle.snapshot.budgets(), filters.release);
            let mut reprieve = |pods: Vec<PodInfo>| -> Vec<PodInfo> {
                let victim = |pod: &PodInfo| {
                    add_pod(filters, &mut copy, pod);
                    let fits = filters.rejects(&copy).is_none();
                    if !fits {
                        remove_pod(filters, &mut copy, pod);
                    }
                    !fits
                };
                pods.into_iter().filter(victim).collect()
            };
            let mut victims = reprieve(violating);
            let violations = victims.len();
            victims.extend(reprieve(others));
            victims.order_by_key(importance);
            Ok(PreemptionCandidate { slot: node.slot, victims, violations })
        }
    };
    let not_restored: Vec<&PodInfo> = match &outcome {
        Ok(candidate) => candidate.victims.iter().collect(),
        Err(_) => lower_priority.iter().collect(),
    };
    for pod in not_restored {
        add_pod(filters, &mut copy, pod);
    }
    match outcome {
        // The pod fits without any eviction, so the node should not have been rejected. Upstream
        // reports an error and does not use the node.
        Ok(candidate) if candidate.victims.is_empty() => {
            Err([format!("expected at least one victim pod on node {:?}", node.name.as_str()).into()].into())
        }
        other => other,
    }
}

fn remove_pod(filters: &mut Filters<'_>, node: &mut NodeInfo, pod: &PodInfo) {
    let was_there = node.remove_pod(pod);
    assert!(was_there, "{} is not on node {}", pod.key, node.name);
    filters.change(pod, node, -1);
}

fn add_pod(filters: &mut Filters<'_>, node: &mut NodeInfo, pod: &PodInfo) {
    node.add_pod(pod.clone());
    filters.change(pod, node, 1);
}

/// Sort key for the most important pod first: higher priority, then earlier start
/// (`MoreImportantPod`). A pod that has not started comes last.
fn importance(pod: &PodInfo) -> (Reverse<i64>, Time) {
    (Reverse(pod.shape.priority), started(pod))
}

fn started(pod: &PodInfo) -> Time {
    pod.pod().status.start_time.unwrap_or(Time::NEVER)
}

/// Separates the pods whose eviction would violate a disruption budget from the others. The pods
/// are evicted in the given order, and each one counts against the budgets that select it
/// (`filterPodsWithPDBViolation`).
fn split_by_budget<'b>(
    pods: &[PodInfo],
    budgets: impl Iterator<Item = &'b PodDisruptionBudget>,
    release: KubernetesVersion,
) -> (Vec<PodInfo>, Vec<PodInfo>) {
    let mut budgets: Vec<(&PodDisruptionBudget, i64)> =
        budgets.map(|budget| (budget, budget.status.disruptions_allowed.try_into().unwrap_or(i64::MAX))).collect();
    let mut violates = |pod: &PodInfo| {
        let selects = |selector: &LabelSelector| {
            let is_overlooked = selector.is_empty() || pod.labels().is_empty();
            (!is_overlooked || release.has(ReleaseRule::EmptyBudgetSelector)) && selector.matches(pod.labels())
        };
        let mut violates = false;
        for (budget, left) in &mut budgets {
            let counts = *pod.namespace() == budget.meta.namespace
                && budget.spec.selector.as_deref().is_some_and(selects)
                && !budget.status.disrupted_pods.contains_key(pod.key.name());
            if counts {
                *left -= 1;
                violates |= *left < 0;
            }
            // Upstream's order of the budgets is arbitrary. Here they are sorted by name.
            if violates && release.has(ReleaseRule::FirstViolatedBudget) {
                break;
            }
        }
        violates
    };
    pods.iter().cloned().partition(|pod| violates(pod))
}

/// The cost of choosing a candidate, as a sort key (`pickOneNodeForPreemption`): number of budget
/// violations, priority of the first victim, sum of priorities, number of victims, and the start
/// time of the oldest victim with the highest priority. The sum raises each priority by 2^31, so
/// that more victims always cost more.
fn cost(candidate: &PreemptionCandidate) -> (usize, i64, i64, usize, Reverse<Time>) {
    let victims = &candidate.victims;
    let highest = victims[0].shape.priority;
    let sum = victims.iter().map(|victim| victim.shape.priority + (1 << 31)).sum();
    let oldest = victims
        .iter()
        .filter(|victim| victim.shape.priority == highest)
        .map(started)
        .min()
        .expect("the first victim has the highest priority");
    (candidate.violations, highest, sum, victims.len(), Reverse(oldest))
}
