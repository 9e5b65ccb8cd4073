//! Chooses the group that grows (upstream `expander`).

use clustersim_base::{Name, maths};
use clustersim_protocol::wire::scaling::Price;
use clustersim_scheduler::Amounts;
use regex_lite::Regex;

use crate::catalog::GPU;

/// A rule that keeps the best of several [`Expansion`]s.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expander {
    Random,
    LeastWaste,
    MostPods,
    LeastNodes,
    Price,
    Priority,
}

/// A possible scale-up of one group.
#[derive(Clone, Debug, Default)]
pub struct Expansion {
    pub group: Name,
    pub nodes: usize,
    /// The capacity and the price of one node.
    pub capacity: Amounts,
    pub price: Option<Price>,
    /// The number of pods that get room, and the sum of their requests.
    pub pods: usize,
    pub requests: Amounts,
}

/// Patterns for the names of groups, each with its priority.
#[derive(Clone, Debug, Default)]
pub struct Priorities(Vec<(i64, Regex)>);

impl Priorities {
    /// An error says why the pattern is no regular expression.
    pub fn add(&mut self, priority: i64, pattern: &str) -> Result<(), String> {
        self.0.push((priority, Regex::new(pattern).map_err(|error| error.to_string())?));
        Ok(())
    }

    /// The highest priority whose pattern matches a part of the name.
    pub fn highest_for(&self, group: &str) -> Option<i64> {
        self.0.iter().filter(|(_, pattern)| pattern.is_match(group)).map(|(priority, _)| *priority).max()
    }
}

/// The positions of the best options. Each expander chooses among the best of the previous one.
/// The caller breaks the remaining tie at random.
pub fn best(chain: &[Expander], options: &[Expansion], priorities: &Priorities, cluster_size: usize) -> Vec<usize> {
    let mut best: Vec<usize> = (0..options.len()).filter(|&at| options[at].nodes > 0).collect();
    for expander in chain.iter().take_while(|expander| **expander != Expander::Random) {
        let cost = |at: &usize| expander.cost(&options[*at], priorities, cluster_size).unwrap_or(f64::INFINITY);
        let least = best.iter().map(cost).fold(f64::INFINITY, f64::min);
        best.retain(|at| cost(at) <= least);
    }
    best
}

impl Expander {
    /// All expanders with their names in the flag.
    pub const ALL: [(&'static str, Expander); 6] = [
        ("random", Expander::Random),
        ("least-waste", Expander::LeastWaste),
        ("most-pods", Expander::MostPods),
        ("least-nodes", Expander::LeastNodes),
        ("price", Expander::Price),
        ("priority", Expander::Priority),
    ];

    /// Lower is better. `None` if the expander can't rate the option.
    fn cost(self, option: &Expansion, priorities: &Priorities, cluster_size: usize) -> Option<f64> {
        let Expansion { nodes, capacity, requests, .. } = option;
        let unused = |each: i64, requested: i64| 1.0 - requested as f64 / (each.max(1) as f64 * *nodes as f64);
        match self {
            Expander::Random => None,
            Expander::LeastWaste => Some(unused(capacity.cpu, requests.cpu) + unused(capacity.memory, requests.memory)),
            Expander::MostPods => Some(-(option.pods as f64)),
            Expander::LeastNodes => Some(*nodes as f64),
            Expander::Price => Some(overpayment(option)? * misfit(option, cluster_size)),
            Expander::Priority => priorities.highest_for(&option.group).map(|priority| -(priority as f64)),
        }
    }
}

/// The price of the nodes divided by the value of the pods. A small pod is added to both.
fn overpayment(option: &Expansion) -> Option<f64> {
    // Dollars per hour for a core, a GiB and a GPU (upstream `gce_price_info.go`).
    let value = |amounts: &Amounts| {
        amounts.cpu as f64 / 1e3 * 0.033174
            + amounts.memory as f64 / f64::from(1 << 30) * 0.004446
            + amounts.scalar(GPU) as f64 * 0.7
    };
    let small = value(&Amounts { cpu: 500, memory: 500 << 20, ..Amounts::default() });
    Some((option.price?.dollars() * option.nodes as f64 + small) / (value(&option.requests) + small))
}

/// The factor between a node's cores and those that suit a cluster of this size. It tends to 1 for
/// large scale-ups. Nodes with GPUs are the last resort.
fn misfit(option: &Expansion, cluster_size: usize) -> f64 {
    if option.capacity.scalar(GPU) > 0 {
        return 1000.0;
    }
    let doublings = [2, 6, 20, 60, 200].iter().filter(|size| cluster_size > **size).count();
    let ratio = option.capacity.cpu.max(1) as f64 / f64::from(1000 << doublings);
    // 1 - tanh((nodes - 1) / 15)
    let weight = 2.0 / (1.0 + maths::exp((option.nodes - 1) as f64 / 7.5));
    1.0 + (ratio.max(1.0 / ratio) - 1.0) * weight
}

#[cfg(test)]
mod tests {
    use super::Expander::{LeastNodes, LeastWaste, MostPods, Priority, Random};
    use super::*;

    #[test]
    fn each_expander_chooses_among_the_best_of_the_previous_one() {
        let cores = |cores: i64| Amounts { cpu: cores * 1000, memory: cores << 30, ..Amounts::default() };
        let option = |(group, nodes, each, dollars, pods): (&str, usize, i64, f64, usize)| {
            let (price, requests) = (Some(Price::from_dollars(dollars)), cores(pods as i64));
            Expansion { group: group.into(), nodes, capacity: cores(each), price, pods, requests }
        };
        let options =
            [("small", 3, 2, 0.2, 6), ("large", 1, 16, 0.8, 7), ("spot", 2, 4, 0.1, 7), ("none", 0, 4, 0.0, 0)];
        let mut priorities = Priorities::default();
        [(10, "^s"), (20, "mall"), (30, "none")].iter().for_each(|(rank, name)| priorities.add(*rank, name).unwrap());
        for (chain, expected) in [
            (&[LeastWaste][..], &[0][..]),
            (&[LeastNodes], &[1]),
            (&[Expander::Price], &[2]),
            (&[Priority], &[0]),
            (&[MostPods], &[1, 2]),
            (&[MostPods, Priority], &[2]),
            (&[Random, LeastNodes], &[0, 1, 2]),
        ] {
            assert_eq!(best(chain, &options.map(option), &priorities, 10), expected, "{chain:?}");
        }
    }
}
