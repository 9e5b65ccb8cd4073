//! Topology spread constraints, and default spreading for pods without constraints (upstream
//! `plugins/podtopologyspread`).
//!
//! Pods are counted by class. So a scheduling cycle takes one step per node with matching pods, not
//! one match per pod.

use std::borrow::Cow;
use std::rc::Rc;

use clustersim_base::{KubernetesVersion, Name, Order, ReleaseRule, maths};
use clustersim_objects::node::labels::{HOSTNAME, ZONE};
use clustersim_objects::scheduling::{InclusionPolicy, TopologySpreadConstraint, WhenUnsatisfiable};
use clustersim_objects::selector::Operator;
use clustersim_objects::{LabelSelector, Node, PodSpec, Requirement, TaintEffect};

use super::node_affinity::is_constrained;
use super::{Cycle, Filter, FitResult, MAX_SCORE, Plugin, PluginId, PreFilter, Score};
use crate::Unfit;
use crate::columns::TopologyColumn;
use crate::nodes::{NodeInfo, NodeTable, Slot};
use crate::pods::PodInfo;
use crate::queue::ClusterEvent;
use crate::snapshot::Snapshot;

/// The plugin with its arguments.
pub struct PodTopologySpread {
    /// Constraints for pods that have none. Their selector is that of the pod's Services and
    /// controller. `None`: the built-in defaults (`PodTopologySpreadArgs`).
    pub defaults: Option<Vec<TopologySpreadConstraint>>,
    pub release: KubernetesVersion,
}

/// A constraint as it applies to one pod.
struct Constraint<'a> {
    max_skew: i64,
    min_domains: i64,
    /// The default constraints of a pod share one selector.
    selector: Option<Rc<LabelSelector>>,
    /// Whether an empty selector counts all pods of the namespace, instead of none.
    empty_counts_all: bool,
    topology: Cow<'a, TopologyColumn>,
    inclusion: Inclusion<'a>,
}

/// Which nodes count for a constraint.
#[derive(Clone, Copy)]
struct Inclusion<'a> {
    spec: &'a PodSpec,
    affinity: bool,
    taints: bool,
}

impl Inclusion<'_> {
    fn of_all(&self) -> bool {
        !self.taints && (!self.affinity || !is_constrained(self.spec))
    }

    fn includes(&self, node: &NodeInfo) -> bool {
        let tolerated = |node: &NodeInfo| {
            node.taints()
                .iter()
                .all(|taint| taint.effect == TaintEffect::PreferNoSchedule || self.spec.tolerates(taint))
        };
        (!self.affinity || self.spec.selects_node(&node.name, node.labels())) && (!self.taints || tolerated(node))
    }
}

fn topology<'a>(snapshot: &'a Snapshot, key: &str) -> Cow<'a, TopologyColumn> {
    match snapshot.nodes().topology(key) {
        Some(topology) => Cow::Borrowed(topology),
        None => Cow::Owned(snapshot.nodes().build_topology(&Name::new(key))),
    }
}

/// The constraint's selector, extended by `matchLabelKeys`. Keys that the pod does not have are
/// ignored.
fn selector_of(constraint: &TopologySpreadConstraint, pod: &PodInfo) -> Option<LabelSelector> {
    let mut selector = constraint.label_selector.clone()?;
    selector.match_expressions.extend(constraint.match_label_keys.iter().filter_map(|key| {
        let value = pod.labels().get(key)?;
        Some(Requirement { key: key.clone(), operator: Operator::In, values: vec![value.clone()] })
    }));
    Some(selector)
}

impl PodTopologySpread {
    /// The constraints that apply to the pod: its own, or the defaults of the profile.
    fn constraints<'a>(&self, cycle: Cycle<'a>, when: WhenUnsatisfiable) -> Vec<Constraint<'a>> {
        let own = &cycle.pod.spec().topology_spread_constraints;
        match &self.defaults {
            _ if !own.is_empty() => constraints(cycle, own, when, None, self.release),
            None if when == WhenUnsatisfiable::ScheduleAnyway => system_defaults(cycle),
            None => Vec::new(),
            Some(defaults) => match cycle.snapshot.default_selector(cycle.pod) {
                None => Vec::new(),
                Some(selector) => constraints(cycle, defaults, when, Some(&Rc::new(selector)), self.release),
            },
        }
    }
}

fn constraints<'a>(
    cycle: Cycle<'a>,
    list: &[TopologySpreadConstraint],
    when: WhenUnsatisfiable,
    selector: Option<&Rc<LabelSelector>>,
    release: KubernetesVersion,
) -> Vec<Constraint<'a>> {
    let spec = cycle.pod.spec();
    list.iter()
        .filter(|constraint| constraint.when_unsatisfiable == when)
        .map(|constraint| Constraint {
            max_skew: constraint.max_skew,
            min_domains: constraint.min_domains.unwrap_or(1),
            selector: selector.cloned().or_else(|| selector_of(constraint, cycle.pod).map(Rc::new)),
            empty_counts_all: release.has(ReleaseRule::EmptySpreadSelector),
            topology: topology(cycle.snapshot, &constraint.topology_key),
            inclusion: Inclusion {
                spec,
                affinity: constraint.node_affinity_policy != Some(InclusionPolicy::Ignore),
                taints: constraint.node_taints_policy == Some(InclusionPolicy::Honor),
            },
        })
        .collect()
}

/// The built-in defaults, both `ScheduleAnyway`: hostname with skew 3, zone with skew 5 (upstream
/// `podtopologyspread/plugin.go`).
const SYSTEM_DEFAULTS: [(&str, i64); 2] = [(HOSTNAME, 3), (ZONE, 5)];

fn system_defaults(cycle: Cycle<'_>) -> Vec<Constraint<'_>> {
    let Some(selector) = cycle.snapshot.default_selector(cycle.pod).map(Rc::new) else { return Vec::new() };
    SYSTEM_DEFAULTS
        .into_iter()
        .map(|(key, max_skew)| Constraint {
            max_skew,
            min_domains: 1,
            selector: Some(selector.clone()),
            empty_counts_all: false,
            topology: topology(cycle.snapshot, key),
            inclusion: Inclusion { spec: cycle.pod.spec(), affinity: true, taints: false },
        })
        .collect()
}

impl Constraint<'_> {
    /// Calls `found` with each node that has matching pods, and their number.
    fn counted(&self, cycle: Cycle<'_>, mut found: impl FnMut(Slot, i64)) {
        let Some(selector) = &self.selector else { return };
        if selector.is_empty() && !self.empty_counts_all {
            return;
        }
        let exists = &cycle.snapshot.nodes().columns().exists;
        for class in cycle.snapshot.classes().merged_candidates(cycle.pod.namespace(), selector) {
            if !class.key.terminating && selector.matches(&class.key.labels) {
                for (slot, count) in &class.nodes {
                    // Pods may be bound to a node that no longer exists.
                    if exists[slot.index()] {
                        found(*slot, i64::from(*count));
                    }
                }
            }
        }
    }
}

/// The constraints with `DoNotSchedule`, which filter nodes.
struct Hard<'a> {
    namespace: &'a Name,
    constraints: Vec<HardConstraint<'a>>,
}

struct HardConstraint<'a> {
    constraint: Constraint<'a>,
    /// Number of matching pods by value of the topology key.
    counts: Vec<i64>,
    lowest: FewestPods,
    /// There are fewer domains than `minDomains`, so the smallest count is taken as 0.
    few_domains: bool,
    /// 1 if the pod matches its own constraint, otherwise 0.
    matches_itself: i64,
}

/// The two domains with the fewest pods (upstream `podtopologyspread/filtering.go`, criticalPaths).
///
/// After changes in several domains, the second entry may be wrong. The first one stays correct,
/// because a cycle changes only one domain at a time and then reverts the change.
#[derive(Clone, Copy)]
struct FewestPods([(usize, i64); 2]);

impl FewestPods {
    fn from_counts(counts: impl Iterator<Item = (usize, i64)>) -> FewestPods {
        let mut lowest = FewestPods([(0, i64::MAX); 2]);
        counts.for_each(|(value, count)| lowest.update(value, count));
        lowest
    }

    fn update(&mut self, value: usize, count: i64) {
        let FewestPods([first, second]) = self;
        if value == first.0 || value == second.0 {
            if value == first.0 {
                first.1 = count
            } else {
                second.1 = count
            }
            if first.1 > second.1 {
                std::mem::swap(first, second);
            }
        } else if count < first.1 {
            (*second, *first) = (*first, (value, count));
        } else if count < second.1 {
            *second = (value, count);
        }
    }
}

impl HardConstraint<'_> {
    /// The highest number of matching pods in a domain that still accepts this pod.
    fn max_pods(&self) -> i64 {
        let smallest = if self.few_domains { 0 } else { self.lowest.0[0].1 };
        (self.constraint.max_skew - self.matches_itself).saturating_add(smallest)
    }
}

impl<'a> Hard<'a> {
    fn prepare(cycle: Cycle<'a>, constraints: Vec<Constraint<'a>>) -> Hard<'a> {
        let nodes = cycle.snapshot.nodes();
        let everywhere = constraints.iter().all(|constraint| constraint.topology.labelled() == nodes.len());
        let has_all_keys =
            |slot: Slot| everywhere || constraints.iter().all(|constraint| constraint.topology.value(slot) != 0);
        let prepared: Vec<(Vec<i64>, FewestPods, bool, i64)> = constraints
            .iter()
            .map(|constraint| {
                let topology = &constraint.topology;
                let inclusion = constraint.inclusion;
                let included =
                    |slot: Slot| has_all_keys(slot) && (inclusion.of_all() || inclusion.includes(nodes.info(slot)));
                let is_domain: Vec<bool> = if everywhere && inclusion.of_all() {
                    (0..topology.len()).map(|value| value != 0 && topology.nodes_with(value) > 0).collect()
                } else {
                    let mut is_domain = vec![false; topology.len()];
                    for slot in nodes.order() {
                        if included(*slot) {
                            is_domain[topology.value(*slot)] = true;
                        }
                    }
                    is_domain
                };
                let mut counts = vec![0; topology.len()];
                constraint.counted(cycle, |slot, count| {
                    if included(slot) {
                        counts[topology.value(slot)] += count;
                    }
                });
                let domains = counts.iter().zip(&is_domain).enumerate().filter(|(_, (_, is_domain))| **is_domain);
                let domains = domains.map(|(value, (count, _))| (value, *count));
                let few_domains = (domains.clone().count() as i64) < constraint.min_domains;
                let lowest = FewestPods::from_counts(domains);
                let matches_itself =
                    constraint.selector.as_ref().is_some_and(|selector| selector.matches(cycle.pod.labels()));
                (counts, lowest, few_domains, i64::from(matches_itself))
            })
            .collect();
        let combine = |(constraint, (counts, lowest, few_domains, matches_itself))| HardConstraint {
            constraint,
            counts,
            lowest,
            few_domains,
            matches_itself,
        };
        Hard {
            namespace: cycle.pod.namespace(),
            constraints: constraints.into_iter().zip(prepared).map(combine).collect(),
        }
    }
}

/// The constraints with `ScheduleAnyway`, which score the feasible nodes.
struct Soft<'a> {
    constraints: Vec<SoftConstraint<'a>>,
    /// The constraints are not the built-in defaults. Nodes without a topology key then get the
    /// score 0.
    strict: bool,
}

struct SoftConstraint<'a> {
    constraint: Constraint<'a>,
    weight: f64,
    counts: Counts,
}

/// The number of matching pods.
enum Counts {
    /// For the hostname.
    ByNode(Rc<PodsByNode>),
    /// By value of the topology key.
    ByValue(Vec<i64>),
}

/// The number of matching pods on each node. Most nodes of a large cluster have none, so a cycle
/// clears only one bit per node.
struct PodsByNode {
    /// One bit per slot, set if the node has matching pods.
    occupied: Vec<u64>,
    /// Sorted. A node has one entry per class.
    counts: Vec<(Slot, i64)>,
}

impl PodsByNode {
    fn new(constraint: &Constraint<'_>, cycle: Cycle<'_>) -> PodsByNode {
        let mut occupied = vec![0; cycle.snapshot.nodes().slots().div_ceil(64)];
        // This capacity is enough for most workloads.
        let mut counts = Vec::with_capacity(32);
        constraint.counted(cycle, |slot, count| {
            occupied[slot.index() / 64] |= 1 << (slot.index() % 64);
            counts.push((slot, count));
        });
        counts.order();
        PodsByNode { occupied, counts }
    }

    fn has_any(&self, slot: Slot) -> bool {
        self.occupied[slot.index() / 64] & (1 << (slot.index() % 64)) != 0
    }

    fn count(&self, slot: Slot) -> i64 {
        if !self.has_any(slot) {
            return 0;
        }
        let first = self.counts.partition_point(|(other, _)| *other < slot);
        self.counts[first..].iter().take_while(|(other, _)| *other == slot).map(|(_, count)| count).sum()
    }
}

/// Which values of a topology key the nodes have, and how many different ones. Nodes without the
/// key form a domain of their own. This only increases the number of domains.
fn domains(topology: &TopologyColumn, nodes: &[Slot], table: &NodeTable) -> (Vec<bool>, usize) {
    let possible = topology.len() - usize::from(topology.labelled() == table.len());
    let (mut is_domain, mut size) = (vec![false; topology.len()], 0);
    for slot in nodes {
        size += usize::from(!std::mem::replace(&mut is_domain[topology.value(*slot)], true));
        // The first few nodes usually cover all zones.
        if size == possible {
            break;
        }
    }
    (is_domain, size)
}

impl<'a> Soft<'a> {
    fn prepare(cycle: Cycle<'a>, constraints: Vec<Constraint<'a>>, strict: bool, feasible: &[Slot]) -> Soft<'a> {
        let nodes = cycle.snapshot.nodes();
        let has_all_keys = |slot: Slot| constraints.iter().all(|constraint| constraint.topology.value(slot) != 0);
        let scored: Cow<'_, [Slot]> = if strict {
            Cow::Owned(feasible.iter().copied().filter(|slot| has_all_keys(*slot)).collect())
        } else {
            Cow::Borrowed(feasible)
        };
        let mut prepared: Vec<(Counts, f64)> = Vec::with_capacity(constraints.len());
        // The constraints of a pod usually have the same selector, so the pods are counted once.
        for alike in constraints.chunk_by(|one, other| one.selector == other.selector) {
            let pods = Rc::new(PodsByNode::new(&alike[0], cycle));
            for Constraint { topology, inclusion, .. } in alike {
                if *topology.key() == *HOSTNAME {
                    prepared.push((Counts::ByNode(pods.clone()), maths::ln((scored.len() + 2) as f64)));
                    continue;
                }
                let (is_domain, size) = domains(topology, &scored, nodes);
                let included = |slot: Slot| {
                    (!strict || has_all_keys(slot)) && (inclusion.of_all() || inclusion.includes(nodes.info(slot)))
                };
                let mut counts = vec![0; topology.len()];
                for &(slot, count) in &pods.counts {
                    let value = topology.value(slot);
                    if value != 0 && is_domain[value] && included(slot) {
                        counts[value] += count;
                    }
                }
                prepared.push((Counts::ByValue(counts), maths::ln((size + 2) as f64)));
            }
        }
        let combine = |(constraint, (counts, weight))| SoftConstraint { constraint, weight, counts };
        Soft { constraints: constraints.into_iter().zip(prepared).map(combine).collect(), strict }
    }

    fn is_ignored(&self, slot: Slot) -> bool {
        self.strict && self.constraints.iter().any(|soft| soft.constraint.topology.value(slot) == 0)
    }

    fn raw(&self, slot: Slot) -> i64 {
        if self.is_ignored(slot) {
            return 0;
        }
        let mut sum = 0.0;
        for soft in &self.constraints {
            let value = soft.constraint.topology.value(slot);
            if value != 0 {
                let count = match &soft.counts {
                    Counts::ByNode(pods) => pods.count(slot),
                    Counts::ByValue(counts) => counts[value],
                };
                sum += count as f64 * soft.weight + (soft.constraint.max_skew - 1) as f64;
            }
        }
        // Like `round`, which is a slow call. The sum is never negative.
        let whole = sum as i64;
        whole + i64::from(sum - whole as f64 >= 0.5)
    }
}

impl Plugin for PodTopologySpread {
    fn id(&self) -> PluginId {
        PluginId::PodTopologySpread
    }

    fn pre_filter<'a>(&self, cycle: Cycle<'a>) -> PreFilter<'a> {
        let constraints = self.constraints(cycle, WhenUnsatisfiable::DoNotSchedule);
        if constraints.is_empty() {
            PreFilter::Skip
        } else {
            PreFilter::Run(Box::new(Hard::prepare(cycle, constraints)))
        }
    }

    fn pre_score<'a>(&self, cycle: Cycle<'a>, feasible: &[Slot]) -> Option<Box<dyn Score + 'a>> {
        let strict = !cycle.pod.spec().topology_spread_constraints.is_empty() || self.defaults.is_some();
        let constraints = self.constraints(cycle, WhenUnsatisfiable::ScheduleAnyway);
        (!constraints.is_empty())
            .then(|| Box::new(Soft::prepare(cycle, constraints, strict, feasible)) as Box<dyn Score>)
    }

    /// Events that may help: a change of a pod that a `DoNotSchedule` constraint selects, and a
    /// change of a node that has all topology keys.
    fn hint(&self, event: &ClusterEvent, cycle: Cycle<'_>) -> bool {
        let of_pod = &cycle.pod.spec().topology_spread_constraints;
        let all = if of_pod.is_empty() { self.defaults.as_deref().unwrap_or(&[]) } else { of_pod };
        let own = || all.iter().filter(|constraint| constraint.when_unsatisfiable == WhenUnsatisfiable::DoNotSchedule);
        let default = if of_pod.is_empty() { cycle.snapshot.default_selector(cycle.pod) } else { None };
        let selector =
            |constraint: &TopologySpreadConstraint| default.clone().or_else(|| selector_of(constraint, cycle.pod));
        let selects = |constraint: &TopologySpreadConstraint, pod: &PodInfo| {
            pod.namespace() == cycle.pod.namespace()
                && selector(constraint).is_some_and(|selector| selector.matches(pod.labels()))
        };
        let has_all_keys =
            |node: &Node| own().all(|constraint| node.meta.labels.contains_key(&constraint.topology_key));
        match event {
            ClusterEvent::PodAdded(pod) | ClusterEvent::PodRemoved(pod) => {
                own().any(|constraint| selects(constraint, pod))
            }
            ClusterEvent::PodChanged { old, new } => {
                own().any(|constraint| selects(constraint, old) != selects(constraint, new))
            }
            ClusterEvent::NodeAdded(node) | ClusterEvent::NodeRemoved(node) => has_all_keys(node),
            ClusterEvent::NodeChanged { old, new } => {
                let value = |node: &Node, constraint: &TopologySpreadConstraint| {
                    node.meta.labels.get(&constraint.topology_key).cloned()
                };
                let moved = own().any(|constraint| value(old, constraint) != value(new, constraint));
                (has_all_keys(old) != has_all_keys(new))
                    || (has_all_keys(new) && (moved || old.spec.taints != new.spec.taints))
            }
            ClusterEvent::StorageAdded(_) | ClusterEvent::StorageChanged { .. } | ClusterEvent::StorageRemoved(_) => {
                false
            }
        }
    }
}

impl Filter for Hard<'_> {
    fn verdict(&self, node: &NodeInfo) -> FitResult {
        for hard in &self.constraints {
            let value = hard.constraint.topology.value(node.slot);
            if value == 0 {
                return FitResult::unresolvable(Unfit::SpreadLabel);
            }
            if hard.counts[value] > hard.max_pods() {
                return FitResult::unschedulable(Unfit::Spread);
            }
        }
        FitResult::Fits
    }

    /// Unlike the initial count, this includes terminating pods, and an empty selector matches all
    /// pods in every release.
    fn change(&mut self, pod: &PodInfo, node: &NodeInfo, times: i64) {
        if pod.namespace() != self.namespace
            || self.constraints.iter().any(|hard| hard.constraint.topology.value(node.slot) == 0)
        {
            return;
        }
        for HardConstraint { constraint, counts, lowest, .. } in &mut self.constraints {
            let selected = constraint.selector.as_ref().is_some_and(|selector| selector.matches(pod.labels()));
            if selected && constraint.inclusion.includes(node) {
                let value = constraint.topology.value(node.slot);
                counts[value] += times;
                lowest.update(value, counts[value]);
            }
        }
    }

    fn filter_all(&self, nodes: &[Slot], _table: &NodeTable, fit: &mut [bool]) {
        for hard in &self.constraints {
            let max_pods = hard.max_pods();
            for (slot, fit) in nodes.iter().zip(fit.iter_mut()) {
                let value = hard.constraint.topology.value(*slot);
                *fit &= value != 0 && hard.counts[value] <= max_pods;
            }
        }
    }
}

impl Score for Soft<'_> {
    fn score(&self, node: &NodeInfo) -> i64 {
        self.raw(node.slot)
    }

    fn score_all(&self, nodes: &[Slot], table: &NodeTable, scores: &mut [i64]) {
        // The usual constraints: by node and by zone. All nodes of a zone without a matching pod
        // have the same score.
        if let [by_node, by_zone] = &self.constraints[..]
            && let (Counts::ByNode(pods), Counts::ByValue(_)) = (&by_node.counts, &by_zone.counts)
            && by_node.constraint.topology.labelled() == table.len()
        {
            let zones = &*by_zone.constraint.topology;
            let mut of_zone = vec![None; zones.len()];
            for (slot, score) in nodes.iter().zip(scores) {
                *score = if pods.has_any(*slot) {
                    self.raw(*slot)
                } else {
                    *of_zone[zones.value(*slot)].get_or_insert_with(|| self.raw(*slot))
                };
            }
            return;
        }
        for (slot, score) in nodes.iter().zip(scores) {
            *score = self.raw(*slot);
        }
    }

    fn is_by_zone(&self, table: &NodeTable, exceptions: &mut Vec<Slot>) -> bool {
        self.constraints.iter().all(|soft| match &soft.counts {
            Counts::ByNode(pods) => {
                exceptions.extend(pods.counts.iter().map(|(slot, _)| *slot));
                soft.constraint.topology.labelled() == table.len()
            }
            Counts::ByValue(_) => *soft.constraint.topology.key() == *ZONE,
        })
    }

    fn is_normalized(&self) -> bool {
        true
    }

    /// A lower raw score is better. Nodes without a topology key get 0.
    fn normalize(&self, nodes: &[Slot], scores: &mut [i64]) {
        let (mut smallest, mut largest) = (i64::MAX, 0);
        for (_, score) in nodes.iter().zip(&*scores).filter(|(slot, _)| !self.is_ignored(**slot)) {
            (smallest, largest) = (smallest.min(*score), largest.max(*score));
        }
        let normalized =
            |raw: i64| if largest == 0 { MAX_SCORE } else { MAX_SCORE * (largest + smallest - raw) / largest };
        // A division is slow, and the raw scores of many nodes usually lie in a small range.
        let is_small_range = largest.saturating_sub(smallest) < scores.len() as i64;
        let known: Vec<i64> = if is_small_range { (smallest..=largest).map(normalized).collect() } else { Vec::new() };
        for (slot, score) in nodes.iter().zip(scores) {
            *score = if self.is_ignored(*slot) {
                0
            } else {
                known.get((*score - smallest) as usize).copied().unwrap_or_else(|| normalized(*score))
            };
        }
    }
}
