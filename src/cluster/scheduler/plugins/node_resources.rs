//! Checks whether the pod's requests fit on a node, and scores nodes by their resources after
//! placing the pod (upstream `plugins/noderesources`).

use std::borrow::Cow;

use clustersim_base::{KubernetesVersion, Name, ReleaseRule, maths};
use clustersim_objects::Node;

use super::{Code, Cycle, Filter, FitResult, MAX_SCORE, Plugin, PluginId, PreFilter, Reasons, Score};
use crate::Unfit;
use crate::columns::NodeResource;
use crate::nodes::{NodeInfo, NodeTable, Slot};
use crate::pods::{Amounts, PodInfo};
use crate::queue::ClusterEvent;

/// How nodes are scored (`NodeResourcesFitArgs.scoringStrategy`).
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Strategy {
    LeastAllocated,
    MostAllocated,
    /// The score as a piecewise linear function of utilisation. Each point is (utilisation in
    /// percent, score from 0 to 10), in ascending order of utilisation.
    RequestedToCapacityRatio(Vec<(i64, i64)>),
}

/// A resource with its weight in a score.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct WeightedResource {
    pub name: Name,
    pub weight: i64,
}

/// Extended resources that the filter ignores (`NodeResourcesFitArgs.ignoredResources`,
/// `ignoredResourceGroups`).
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Ignored {
    pub resources: Vec<Name>,
    /// Prefixes of resource names, up to the slash.
    pub groups: Vec<Name>,
}

impl Ignored {
    fn has(&self, resource: &str) -> bool {
        let Some((group, _)) = resource.split_once('/').filter(|(group, _)| !group.ends_with("kubernetes.io")) else {
            return false;
        };
        self.resources.iter().any(|ignored| ignored == resource) || self.groups.iter().any(|ignored| ignored == group)
    }

    /// The requests that the filter checks.
    fn without<'a>(&self, requests: &'a Amounts) -> Cow<'a, Amounts> {
        if !requests.scalars.iter().any(|(name, _)| self.has(name)) {
            return Cow::Borrowed(requests);
        }
        let scalars = requests.scalars.iter().filter(|(name, _)| !self.has(name)).cloned().collect();
        Cow::Owned(Amounts { scalars, ..requests.clone() })
    }
}

/// Filters nodes by free resources, and scores them with the profile's strategy. Default:
/// LeastAllocated over CPU and memory with equal weights.
pub struct NodeResourcesFit {
    ignored: Ignored,
    strategy: Strategy,
    resources: Vec<WeightedResource>,
    /// The strategy is the default one, which has a fast version over columns.
    is_default: bool,
}

impl NodeResourcesFit {
    pub fn new(strategy: Strategy, resources: Vec<WeightedResource>, ignored: Ignored) -> NodeResourcesFit {
        let is_plain = |one: &[WeightedResource]| {
            one.len() == 2
                && one[0].name == *"cpu"
                && one[1].name == *"memory"
                && one[0].weight == 1
                && one[1].weight == 1
        };
        NodeResourcesFit {
            is_default: strategy == Strategy::LeastAllocated && is_plain(&resources),
            strategy,
            resources,
            ignored,
        }
    }
}

struct Fit<'a>(Cow<'a, Amounts>);

struct LeastAllocated {
    cpu: i64,
    memory: i64,
}

impl Plugin for NodeResourcesFit {
    fn id(&self) -> PluginId {
        PluginId::NodeResourcesFit
    }

    fn is_of_node(&self) -> bool {
        true
    }

    fn pre_filter<'a>(&self, cycle: Cycle<'a>) -> PreFilter<'a> {
        PreFilter::Run(Box::new(Fit(self.ignored.without(&cycle.pod.shape.requests))))
    }

    fn pre_score<'a>(&self, cycle: Cycle<'a>, _feasible: &[Slot]) -> Option<Box<dyn Score + 'a>> {
        let (cpu, memory) = cycle.pod.shape.nonzero_for_score;
        if self.is_default {
            return Some(Box::new(LeastAllocated { cpu, memory }));
        }
        let (strategy, resources) = (self.strategy.clone(), self.resources.clone());
        Some(Box::new(Allocation { strategy, resources, cpu, memory, requests: &cycle.pod.shape.requests }))
    }

    /// Events that may help a rejected pod: any removed pod, a new node that is large enough when
    /// empty, and a node whose allocatable amount of a requested resource has grown.
    fn hint(&self, event: &ClusterEvent, cycle: Cycle<'_>) -> bool {
        let wanted = &cycle.pod.shape.requests;
        let fits_empty = |node: &Node| {
            let allocatable = Amounts::from_list(&node.status.allocatable);
            let too_small =
                resources(wanted).any(|(name, request)| request > 0 && request > amount(&allocatable, name));
            node.allocatable("pods") > 0 && !too_small
        };
        match event {
            ClusterEvent::PodRemoved(_) => true,
            ClusterEvent::PodChanged { old, new } => resources(wanted).any(|(name, request)| {
                request > 0 && amount(&new.shape.requests, name) < amount(&old.shape.requests, name)
            }),
            ClusterEvent::NodeAdded(node) => fits_empty(node),
            ClusterEvent::NodeChanged { old, new } => {
                let (before, after) =
                    (Amounts::from_list(&old.status.allocatable), Amounts::from_list(&new.status.allocatable));
                let grew = new.allocatable("pods") > old.allocatable("pods")
                    || resources(wanted)
                        .any(|(name, request)| request > 0 && amount(&after, name) > amount(&before, name));
                grew && fits_empty(new)
            }
            _ => false,
        }
    }
}

/// All amounts with their names, in the order in which the filter checks them.
fn resources(amounts: &Amounts) -> impl Iterator<Item = (&str, i64)> {
    let fixed = [("cpu", amounts.cpu), ("memory", amounts.memory), ("ephemeral-storage", amounts.ephemeral)];
    fixed.into_iter().chain(amounts.scalars.iter().map(|(name, amount)| (name.as_str(), *amount)))
}

fn amount(amounts: &Amounts, name: &str) -> i64 {
    match name {
        "cpu" => amounts.cpu,
        "memory" => amounts.memory,
        "ephemeral-storage" => amounts.ephemeral,
        scalar => amounts.scalar(scalar),
    }
}

impl Filter for Fit<'_> {
    fn verdict(&self, node: &NodeInfo) -> FitResult {
        let mut reasons = Reasons::new();
        let mut code = Code::Unschedulable;
        if node.pod_count + 1 > node.allowed_pods {
            reasons.push(Unfit::TooManyPods.into());
        }
        if !self.0.is_nothing() {
            for (name, request) in resources(&self.0) {
                let allocatable = amount(&node.allocatable, name);
                if request > 0 && request > allocatable - amount(&node.requested, name) {
                    reasons.push(Unfit::insufficient(name));
                    if request > allocatable {
                        code = Code::UnschedulableAndUnresolvable;
                    }
                }
            }
        }
        if reasons.is_empty() { FitResult::Fits } else { FitResult::Rejected { code, reasons } }
    }

    fn fits(&self, node: &NodeInfo) -> bool {
        let lacks = |(name, request): (&str, i64)| {
            request > 0 && request > amount(&node.allocatable, name) - amount(&node.requested, name)
        };
        node.pod_count < node.allowed_pods && !resources(&self.0).any(lacks)
    }

    fn filter_all(&self, nodes: &[Slot], table: &NodeTable, fit: &mut [bool]) {
        let columns = table.columns();
        let has =
            |resource: NodeResource, request: i64| request <= 0 || request <= resource.allocatable - resource.requested;
        let rare = self.0.ephemeral > 0 || !self.0.scalars.is_empty();
        for (slot, fit) in nodes.iter().zip(fit) {
            let at = slot.index();
            *fit &=
                columns.free_pods[at] > 0 && has(columns.cpu[at], self.0.cpu) && has(columns.memory[at], self.0.memory);
            *fit = *fit && (!rare || self.fits(table.info(*slot)));
        }
    }
}

impl LeastAllocated {
    /// The mean of the scores for CPU and memory. Both the scores and the mean are truncated. A
    /// resource that the node does not have is left out.
    fn score_for(&self, cpu: NodeResource, memory: NodeResource) -> i64 {
        let share = |resource: NodeResource, more: i64| match resource.nonzero + more {
            wanted if wanted > resource.allocatable => 0,
            wanted => (resource.allocatable - wanted) * MAX_SCORE / resource.allocatable,
        };
        match (cpu.allocatable != 0, memory.allocatable != 0) {
            (true, true) => (share(cpu, self.cpu) + share(memory, self.memory)) / 2,
            (true, false) => share(cpu, self.cpu),
            (false, true) => share(memory, self.memory),
            (false, false) => 0,
        }
    }
}

fn cpu_of(node: &NodeInfo) -> NodeResource {
    NodeResource { allocatable: node.allocatable.cpu, requested: node.requested.cpu, nonzero: node.nonzero.0 }
}

fn memory_of(node: &NodeInfo) -> NodeResource {
    NodeResource { allocatable: node.allocatable.memory, requested: node.requested.memory, nonzero: node.nonzero.1 }
}

impl Score for LeastAllocated {
    fn score(&self, node: &NodeInfo) -> i64 {
        self.score_for(cpu_of(node), memory_of(node))
    }

    fn score_all(&self, nodes: &[Slot], table: &NodeTable, scores: &mut [i64]) {
        let columns = table.columns();
        for (slot, score) in nodes.iter().zip(scores) {
            *score = self.score_for(columns.cpu[slot.index()], columns.memory[slot.index()]);
        }
    }
}

/// The score for other strategies or resources (upstream `noderesources/resource_allocation.go`).
struct Allocation<'a> {
    strategy: Strategy,
    resources: Vec<WeightedResource>,
    cpu: i64,
    memory: i64,
    requests: &'a Amounts,
}

impl Allocation<'_> {
    /// The node's allocatable amount, and the requested amount including the pod. (0, 0) for an
    /// extended resource that the pod does not request.
    fn amounts_on(&self, node: &NodeInfo, name: &str) -> (i64, i64) {
        match name {
            "cpu" => (node.allocatable.cpu, node.nonzero.0 + self.cpu),
            "memory" => (node.allocatable.memory, node.nonzero.1 + self.memory),
            "ephemeral-storage" => (node.allocatable.ephemeral, node.requested.ephemeral + self.requests.ephemeral),
            scalar if self.requests.scalar(scalar) == 0 => (0, 0),
            scalar => (node.allocatable.scalar(scalar), node.requested.scalar(scalar) + self.requests.scalar(scalar)),
        }
    }

    fn resource_score(&self, allocatable: i64, wanted: i64) -> i64 {
        match &self.strategy {
            Strategy::LeastAllocated if wanted > allocatable => 0,
            Strategy::LeastAllocated => (allocatable - wanted) * MAX_SCORE / allocatable,
            // Containers without requests count with default values. So the requested amount can
            // exceed the node's capacity.
            Strategy::MostAllocated => wanted.min(allocatable) * MAX_SCORE / allocatable,
            Strategy::RequestedToCapacityRatio(shape) => {
                let utilisation = if wanted > allocatable { 100 } else { wanted * 100 / allocatable };
                interpolate(shape, utilisation)
            }
        }
    }
}

/// Interpolates the score at a utilisation (`helper.BuildBrokenLinearFunction`). Scores from 0 to
/// 10 are scaled to 0 to 100.
pub(super) fn interpolate(shape: &[(i64, i64)], at: i64) -> i64 {
    let score = |score: i64| score * MAX_SCORE / 10;
    let Some(next) = shape.iter().position(|(utilisation, _)| at <= *utilisation) else {
        return shape.last().map_or(0, |(_, last)| score(*last));
    };
    let (x, y) = shape[next];
    match next.checked_sub(1).map(|before| shape[before]) {
        None => score(y),
        Some((x_before, y_before)) => score(y_before) + (score(y) - score(y_before)) * (at - x_before) / (x - x_before),
    }
}

impl Score for Allocation<'_> {
    fn score(&self, node: &NodeInfo) -> i64 {
        let by_ratio = matches!(self.strategy, Strategy::RequestedToCapacityRatio(_));
        let (mut sum, mut weights) = (0, 0);
        for WeightedResource { name, weight } in &self.resources {
            let (allocatable, wanted) = self.amounts_on(node, name);
            if allocatable != 0 {
                let score = self.resource_score(allocatable, wanted);
                // For this strategy, the mean leaves out resources with score 0.
                if score > 0 || !by_ratio {
                    (sum, weights) = (sum + score * weight, weights + weight);
                }
            }
        }
        match weights {
            0 => 0,
            weights if by_ratio => (sum as f64 / weights as f64).round() as i64,
            weights => sum / weights,
        }
    }
}

/// Scores nodes by how equal the used shares of their resources are. Default: CPU and memory.
pub struct NodeResourcesBalancedAllocation {
    pub resources: Vec<Name>,
    pub release: KubernetesVersion,
}

struct Balanced {
    cpu: i64,
    memory: i64,
    by_improvement: bool,
}

impl Plugin for NodeResourcesBalancedAllocation {
    fn id(&self) -> PluginId {
        PluginId::NodeResourcesBalancedAllocation
    }

    fn is_of_node(&self) -> bool {
        true
    }

    fn pre_score<'a>(&self, cycle: Cycle<'a>, _feasible: &[Slot]) -> Option<Box<dyn Score + 'a>> {
        let PodInfo { shape, .. } = cycle.pod;
        let (cpu, memory) = (shape.requests.cpu, shape.requests.memory);
        let by_improvement = self.release.has(ReleaseRule::BalanceByImprovement);
        if self.resources.len() != 2 || self.resources[0] != *"cpu" || self.resources[1] != *"memory" {
            let asks = self.resources.iter().any(|name| amount(&shape.requests, name) != 0);
            let all = BalancedOver { resources: self.resources.clone(), requests: &shape.requests, by_improvement };
            return asks.then(|| Box::new(all) as Box<dyn Score>);
        }
        (cpu != 0 || memory != 0).then(|| Box::new(Balanced { cpu, memory, by_improvement }) as Box<dyn Score>)
    }
}

/// The balance of a node's CPU and memory: 100 if equal shares of them are requested, and at least
/// 50. Uses float64 and upstream's order of operations, so that truncation gives the same integers.
pub(crate) fn balance(cpu: NodeResource, memory: NodeResource) -> i64 {
    if cpu.allocatable == 0 || memory.allocatable == 0 {
        return MAX_SCORE;
    }
    let fraction = |resource: NodeResource| (resource.requested as f64 / resource.allocatable as f64).min(1.0);
    let deviation = (fraction(cpu) - fraction(memory)).abs() / 2.0;
    ((1.0 - deviation) * MAX_SCORE as f64) as i64
}

/// The score for a node's balance with and without the pod: from 50 to 100, and 75 if the pod does
/// not change the balance (`balancedResourceScorer`).
fn improvement(with_pod: i64, without_pod: i64) -> i64 {
    MAX_SCORE / 2 + (MAX_SCORE / 2 + with_pod - without_pod) / 2
}

impl Balanced {
    /// `present` is the node's balance without the pod.
    fn score_for(&self, mut cpu: NodeResource, mut memory: NodeResource, present: i64) -> i64 {
        cpu.requested += self.cpu;
        memory.requested += self.memory;
        let with_pod = balance(cpu, memory);
        if self.by_improvement { improvement(with_pod, present) } else { with_pod }
    }
}

impl Score for Balanced {
    fn score(&self, node: &NodeInfo) -> i64 {
        self.score_for(cpu_of(node), memory_of(node), balance(cpu_of(node), memory_of(node)))
    }

    fn score_all(&self, nodes: &[Slot], table: &NodeTable, scores: &mut [i64]) {
        let columns = table.columns();
        for (slot, score) in nodes.iter().zip(scores) {
            let at = slot.index();
            *score = self.score_for(columns.cpu[at], columns.memory[at], columns.balance[at].into());
        }
    }
}

/// The score for other resources than CPU and memory. It is based on the standard deviation of
/// their utilisation.
struct BalancedOver<'a> {
    resources: Vec<Name>,
    requests: &'a Amounts,
    by_improvement: bool,
}

impl BalancedOver<'_> {
    /// The balance after adding these requests to the node. An extended resource counts only if the
    /// pod requests it, also in the balance without the pod.
    fn balance(&self, node: &NodeInfo, added: &Amounts) -> i64 {
        let fraction = |name: &Name| {
            let allocatable = amount(&node.allocatable, name);
            let is_wanted =
                amount(self.requests, name) != 0 || matches!(name.as_str(), "cpu" | "memory" | "ephemeral-storage");
            let requested = amount(&node.requested, name) + amount(added, name);
            (allocatable != 0 && is_wanted).then(|| (requested as f64 / allocatable as f64).min(1.0))
        };
        let fractions: Vec<f64> = self.resources.iter().filter_map(fraction).collect();
        let deviation = match fractions.as_slice() {
            [] | [_] => 0.0,
            [one, other] => (one - other).abs() / 2.0,
            several => {
                let mean = several.iter().sum::<f64>() / several.len() as f64;
                let squares: f64 = several.iter().map(|fraction| (fraction - mean) * (fraction - mean)).sum();
                maths::sqrt(squares / several.len() as f64)
            }
        };
        ((1.0 - deviation) * MAX_SCORE as f64) as i64
    }
}

impl Score for BalancedOver<'_> {
    fn score(&self, node: &NodeInfo) -> i64 {
        let with_pod = self.balance(node, self.requests);
        if self.by_improvement { improvement(with_pod, self.balance(node, &Amounts::default())) } else { with_pod }
    }
}
