//! Runs the scheduler alone on a trace. Pods arrive one after the other, never leave, and are
//! placed by one policy, as in a study of fragmentation in GPU clusters (Weng et al., "Beware of
//! Fragmentation", USENIX ATC 2023). There is no control plane and no time. The result is how much
//! GPU capacity a policy can allocate before pods no longer fit.
//!
//! [`Study`] is the input, [`Study::run`] places all pods, and [`Results`] contains the outcome as
//! a function of the arrived load in percent ([`curve`]). The order of pods and the ranks of nodes
//! are given, or drawn as in the study ([`order`]).
//!
//! A score depends only on the kind of pod and on the node's free resources. Therefore scores are
//! cached, and a node is scored again only after a pod was placed on it. Invariant: cached scores
//! equal newly computed ones (`tests.rs`).
//!
//! Not modelled: descheduling, pods that leave, memory in the measure of fragmentation (as in the
//! study). In a [`timed`] study, pods leave.

mod curve;
mod go_random;
mod order;
#[cfg(test)]
mod tests;
pub mod timed;

use std::sync::Arc;

use clustersim_base::Order as _;
use clustersim_base::digest::Digester;
use clustersim_base::random::Seed;
use clustersim_base::{Digest, Name};
pub use curve::{Column, Curve};
pub use order::{ArrivalOrder, PodArrival, draw};
use serde::{Deserialize, Serialize};

use super::policies::{Demand, Devices, FreeResources, Largest, Policy, PolicyMix, Prospect, Typical, WHOLE_GPU};

/// Maximum number of pods after copies were added.
const MOST_ARRIVALS: usize = 5_000_000;

/// The input of a study: pods, nodes and a policy.
#[derive(Clone)]
pub struct Study {
    /// Name of the list of pods in the result files.
    pub workload: Name,
    pub policy: PolicyMix,
    /// The nodes, sorted by name.
    pub nodes: Arc<[Node]>,
    /// The pods, sorted by name.
    pub pods: Arc<[Pod]>,
    /// The order of pods and nodes. `None`: drawn from the seed.
    pub order: Option<Arc<ArrivalOrder>>,
    /// Requested GPU capacity in thousandths of the total. Pods are removed or copied until their
    /// requests reach it.
    pub load_per_mille: u64,
    /// Digest of the lists. It represents them where a plan is printed.
    pub content: Digest,
}

#[derive(Clone, PartialEq, Debug)]
pub struct Node {
    pub name: Name,
    pub empty: FreeResources,
}

#[derive(Clone, PartialEq, Debug)]
pub struct Pod {
    pub name: Name,
    pub demand: Demand,
}

/// The results of a study.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Results {
    pub workload: Name,
    pub policy: Name,
    /// Name of the policy in the study's result files.
    pub label: Name,
    pub load_per_mille: u64,
    pub gpus: u64,
    pub nodes: u64,
    /// Allocation and fragmentation by arrived load.
    pub curve: Curve,
    pub placements: Vec<Placement>,
    /// Pods that did not fit, grouped by their requests. The most frequent group comes first.
    pub unplaced: Vec<Unplaced>,
    /// Total requested capacity in thousandths of GPUs.
    pub arrived_milli: u64,
    /// Allocated capacity at the end, in thousandths of GPUs.
    pub used_milli: u64,
    /// The order was drawn, not given.
    pub drawn: bool,
}

/// The node and the GPUs of a pod.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Placement {
    pub pod: Name,
    pub node: Option<Name>,
    /// Bit n stands for GPU n of the node.
    pub devices: u16,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Unplaced {
    pub cpu_milli: u64,
    pub gpus: u64,
    pub gpu_milli: u64,
    pub pods: u64,
}

impl std::fmt::Debug for Study {
    /// Prints the digest instead of the lists. Plans are compared by this output.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Study { workload, policy, content, load_per_mille, .. } = self;
        write!(f, "Study {{ {workload}, {}, {content}, {load_per_mille} }}", policy.name())
    }
}

impl Study {
    /// The capacity of all GPUs, in thousandths.
    pub fn capacity(&self) -> i64 {
        self.nodes.iter().map(|node| node.empty.free_gpu()).sum()
    }

    /// The study's largest node, or larger capacities if there are any here. Otherwise a larger
    /// node would get negative scores, which mean that a pod does not fit.
    fn largest(&self) -> Largest {
        self.nodes.iter().fold(Largest::STUDY, |largest, node| largest.or(&node.empty))
    }

    /// Places all pods. Also returns a digest of all decisions.
    pub fn run(&self, seed: u64) -> (Results, Digest) {
        let drawn = match &self.order {
            Some(_) => None,
            None => Some(order::draw(&self.pods, self.nodes.len(), self.capacity(), self.load_per_mille, seed)),
        };
        let order = drawn.as_ref().or(self.order.as_deref()).expect("the order was given or drawn");
        let demands: Vec<Demand> = self.pods.iter().map(|pod| pod.demand).collect();
        let policy = self.policy.make(&Prospect { pods: demands.clone(), largest: self.largest() });
        let mut world = World::new(self, order, &demands);
        let mut chance = Seed(seed).stream("study");
        let mut lines = curve::CurveBuilder::new(self.capacity(), self.load_per_mille);
        let (mut arrived, mut used) = (0i64, 0i64);
        let mut digester = Digester::default();
        digester.bytes(self.policy.name().as_bytes());
        digester.number(seed);
        let mut placements = Vec::with_capacity(order.pods.len());
        let mut unplaced = clustersim_base::SortedMap::new();
        for arrival in &order.pods {
            let pod = arrival.pod as usize;
            let demand = demands[pod];
            arrived += demand.gpu();
            let chosen = world.choose(pod, &*policy, &mut chance);
            if let Some(node) = chosen {
                let devices = world.place(node, &demand, &*policy, &mut chance);
                used += demand.gpu();
                digester.number(node as u64 + 1);
                digester.number(u64::from(devices.0));
                let node = Some(self.nodes[order.nodes[node] as usize].name.clone());
                placements.push(Placement { pod: arrival.name(&self.pods[pod].name), node, devices: devices.0 });
            } else {
                digester.number(0);
                *unplaced.entry((demand.cpu, demand.gpus, demand.gpu_milli)).or_insert(0u64) += 1;
                placements.push(Placement { pod: arrival.name(&self.pods[pod].name), node: None, devices: 0 });
            }
            lines.push(arrived, used, world.fragments());
        }
        let mut unplaced: Vec<Unplaced> = unplaced
            .into_iter()
            .map(|((cpu, gpus, gpu), pods)| Unplaced {
                cpu_milli: cpu as u64,
                gpus: gpus as u64,
                gpu_milli: gpu as u64,
                pods,
            })
            .collect();
        unplaced.order_by_key(|group| std::cmp::Reverse(group.pods));
        let results = Results {
            workload: self.workload.clone(),
            policy: self.policy.name().into(),
            label: self.policy.label().into(),
            load_per_mille: self.load_per_mille,
            gpus: (self.capacity() / WHOLE_GPU) as u64,
            nodes: self.nodes.len() as u64,
            curve: lines.curve(),
            placements,
            unplaced,
            arrived_milli: arrived as u64,
            used_milli: used as u64,
            drawn: self.order.is_none(),
        };
        (results, digester.digest())
    }
}

/// Index of a node in order of preference. All tables use this index.
type Rank = usize;

/// Score of a node on which the pod does not fit.
const UNFIT: i32 = -1;
/// Score that must be computed again, because the node has changed.
const STALE: i32 = -2;

/// The nodes during a study, with cached scores.
struct World {
    machines: Vec<FreeResources>,
    typical: Typical,
    /// Unusable free GPU capacity of each node.
    fragments: Vec<f64>,
    /// The kind of each pod, as an index into `demands`.
    kinds: Vec<usize>,
    demands: Vec<Demand>,
    /// Cached scores of each kind of pod.
    cached: Vec<CachedScores>,
    /// The nodes on which pods were placed, in that order. A node can occur several times.
    changes: Vec<u32>,
}

/// The cached scores of one kind of pod.
struct CachedScores {
    scores: Vec<i32>,
    /// Number of entries of `changes` that the scores include.
    seen: usize,
}

impl World {
    fn new(study: &Study, order: &ArrivalOrder, demands: &[Demand]) -> World {
        let machines: Vec<FreeResources> = order.nodes.iter().map(|node| study.nodes[*node as usize].empty).collect();
        let typical = Typical::from_demands(demands);
        let mut distinct = demands.to_vec();
        distinct.order();
        distinct.dedup();
        let kind = |demand: &Demand| distinct.binary_search(demand).expect("the list contains every demand");
        World {
            fragments: machines.iter().map(|machine| typical.fragment(machine)).collect(),
            kinds: demands.iter().map(kind).collect(),
            cached: distinct.iter().map(|_| CachedScores { scores: vec![STALE; machines.len()], seen: 0 }).collect(),
            demands: distinct,
            machines,
            typical,
            changes: Vec::new(),
        }
    }

    /// The node with the highest score, or the first of several. `None` if the pod fits on no node.
    /// The scores need not be normalised, because that does not change which one is the highest.
    fn choose(&mut self, pod: usize, policy: &dyn Policy, chance: &mut clustersim_base::Stream) -> Option<Rank> {
        let kind = self.kinds[pod];
        self.refresh(kind, policy);
        let scores = &self.cached[kind].scores;
        let best = scores.iter().copied().max().filter(|best| *best >= 0)?;
        let mut nodes = scores.iter().enumerate().filter(|(_, score)| **score == best).map(|(rank, _)| rank);
        if policy.draws() {
            let count = nodes.clone().count();
            return nodes.nth(if count > 1 { chance.index(count) } else { 0 });
        }
        nodes.next()
    }

    /// Updates the scores for a kind of pod on all nodes that have changed.
    fn refresh(&mut self, kind: usize, policy: &dyn Policy) {
        let World { machines, demands, cached, changes, .. } = self;
        let (demand, CachedScores { scores, seen }) = (&demands[kind], &mut cached[kind]);
        let score = |rank: Rank| match &machines[rank] {
            machine if machine.fits(demand) => {
                let score = policy.score(demand, machine) as i32;
                debug_assert!(
                    score >= 0,
                    "the policy returned the negative score {score}, which means that the pod does not fit"
                );
                score
            }
            _ => UNFIT,
        };
        if *seen == 0 {
            (0..machines.len()).for_each(|rank| scores[rank] = score(rank));
        } else {
            for rank in &changes[*seen..] {
                scores[*rank as usize] = STALE;
            }
            for rank in &changes[*seen..] {
                let rank = *rank as usize;
                if scores[rank] == STALE {
                    scores[rank] = score(rank);
                }
            }
        }
        *seen = changes.len();
    }

    fn place(
        &mut self,
        rank: Rank,
        demand: &Demand,
        policy: &dyn Policy,
        chance: &mut clustersim_base::Stream,
    ) -> Devices {
        let machine = &mut self.machines[rank];
        let devices = machine.devices(demand, || policy.device(demand, machine, chance));
        machine.place(demand, devices);
        self.fragments[rank] = self.typical.fragment(machine);
        self.changes.push(rank as u32);
        devices
    }

    /// Unusable free GPU capacity of all nodes.
    fn fragments(&self) -> f64 {
        self.fragments.iter().sum()
    }
}
