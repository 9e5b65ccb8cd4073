//! Chooses the domains for a pod set (`findTopologyAssignment`, without slices and leaders).

use std::cmp::Reverse;
use std::ops::Range;

use clustersim_base::{Name, Order};

use crate::demand::TopologyRequest;

/// The domains of a topology. Those of each level are in the order of their label values.
#[derive(Clone)]
pub struct Tree {
    /// The leaves in that order.
    leaves: Vec<usize>,
    /// For each level, the part of `leaves` that each of its domains has.
    levels: Vec<Vec<Range<usize>>>,
}

/// A domain, and the number of pods that fit into it.
#[derive(Clone)]
struct Room {
    leaves: Range<usize>,
    pods: u32,
}

#[derive(Clone, Copy, PartialEq)]
enum Algorithm {
    /// Takes the largest domains, and for the rest the smallest that holds it.
    BestFit,
    /// Fills the smallest gaps first.
    LeastFreeCapacity,
}

impl Tree {
    /// `paths` has the values of all levels for each leaf, and is sorted.
    pub fn new(paths: &[(Vec<Name>, usize)], depth: usize) -> Tree {
        let mut levels = Vec::new();
        for level in 0..depth {
            let mut domains: Vec<Range<usize>> = Vec::new();
            for together in paths.chunk_by(|(one, _), (other, _)| one[..=level] == other[..=level]) {
                let start = domains.last().map_or(0, |domain| domain.end);
                domains.push(start..start + together.len());
            }
            levels.push(domains);
        }
        Tree { leaves: paths.iter().map(|(_, leaf)| *leaf).collect(), levels }
    }

    /// Takes all room from the leaves that are not in the same domain of `level` as `leaf`.
    pub fn keep_only_neighbours(&self, rooms: &mut [u32], leaf: usize, level: usize) {
        for domain in self.levels[level].iter().filter(|domain| !self.leaves[(*domain).clone()].contains(&leaf)) {
            for other in &self.leaves[domain.clone()] {
                rooms[*other] = 0;
            }
        }
    }

    /// Returns the pods of each chosen leaf, or else how many would fit. `rooms` has the number of
    /// pods that fit on each leaf, and `labels` the names of the levels.
    pub fn place(
        &self,
        rooms: &[u32],
        pods: u32,
        request: &TopologyRequest,
        labels: &[Name],
    ) -> Result<Vec<(usize, u32)>, u32> {
        let position = |label| labels.iter().position(|known| known == label);
        let (level, algorithm) = match request {
            TopologyRequest::Required(label) | TopologyRequest::Preferred(label) => {
                (position(label), Algorithm::BestFit)
            }
            TopologyRequest::Unconstrained => (labels.len().checked_sub(1), Algorithm::LeastFreeCapacity),
        };
        let mut level = level.ok_or(0_u32)?;
        let everywhere = [Room { leaves: 0..self.leaves.len(), pods: 0 }];
        let mut chosen = loop {
            let domains = self.sorted_rooms(level, &everywhere, rooms, algorithm);
            if let Some(smallest) = smallest_that_holds(&domains, pods) {
                break vec![Room { pods, ..smallest.clone() }];
            }
            match request {
                TopologyRequest::Required(_) => return Err(domains.first().map_or(0, |largest| largest.pods)),
                TopologyRequest::Preferred(_) if level > 0 => level -= 1,
                TopologyRequest::Preferred(_) | TopologyRequest::Unconstrained => {
                    break spread(&domains, pods, algorithm)?;
                }
            }
        };
        for lower in level + 1..self.levels.len() {
            chosen = spread(&self.sorted_rooms(lower, &chosen, rooms, algorithm), pods, algorithm)?;
        }
        chosen.order_by_key(|room| room.leaves.start);
        Ok(chosen.iter().map(|room| (self.leaves[room.leaves.start], room.pods)).collect())
    }

    /// The domains of a level that are within the `wider` ones and have room (`sortedDomains`).
    fn sorted_rooms(&self, level: usize, wider: &[Room], rooms: &[u32], algorithm: Algorithm) -> Vec<Room> {
        let mut all = Vec::new();
        for domain in self.levels[level].iter().filter(|it| wider.iter().any(|wide| wide.leaves.contains(&it.start))) {
            let pods = self.leaves[domain.clone()].iter().map(|leaf| rooms[*leaf]).fold(0, u32::saturating_add);
            if pods > 0 {
                all.push(Room { leaves: domain.clone(), pods });
            }
        }
        match algorithm {
            Algorithm::BestFit => all.order_by_key(|room| Reverse(room.pods)),
            Algorithm::LeastFreeCapacity => all.order_by_key(|room| room.pods),
        }
        all
    }
}

fn smallest_that_holds(domains: &[Room], pods: u32) -> Option<&Room> {
    domains.iter().filter(|domain| domain.pods >= pods).min_by_key(|domain| domain.pods)
}

/// Fills the domains in their order (`updateCountsToMinimumGeneric`).
fn spread(domains: &[Room], pods: u32, algorithm: Algorithm) -> Result<Vec<Room>, u32> {
    let mut chosen = Vec::new();
    let mut rest = pods;
    for (position, domain) in domains.iter().enumerate() {
        if domain.pods >= rest {
            let last = match algorithm {
                Algorithm::BestFit => smallest_that_holds(&domains[position..], rest).unwrap_or(domain),
                Algorithm::LeastFreeCapacity => domain,
            };
            chosen.push(Room { pods: rest, ..last.clone() });
            return Ok(chosen);
        }
        chosen.push(domain.clone());
        rest -= domain.pods;
    }
    Err(pods - rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_request_has_its_own_way_to_fill_racks() {
        let racks = ["a", "a", "b", "b", "b"];
        let path = |(leaf, rack): (usize, &str)| (vec![rack.into(), leaf.to_string().into()], leaf);
        let tree = Tree::new(&Vec::from_iter(racks.into_iter().enumerate().map(path)), 2);
        let place = |pods, request| tree.place(&[3, 1, 2, 4, 1], pods, &request, &["rack".into(), "node".into()]);
        let required = || TopologyRequest::Required("rack".into());
        assert_eq!(place(4, required()), Ok(vec![(0, 3), (1, 1)]));
        assert_eq!(place(5, required()), Ok(vec![(3, 4), (4, 1)]));
        assert_eq!(place(8, required()), Err(7));
        assert_eq!(place(8, TopologyRequest::Preferred("node".into())), Ok(vec![(0, 3), (1, 1), (3, 4)]));
        assert_eq!(place(2, TopologyRequest::Unconstrained), Ok(vec![(2, 2)]));
        assert_eq!(place(5, TopologyRequest::Unconstrained), Ok(vec![(0, 1), (1, 1), (2, 2), (4, 1)]));
        assert_eq!(place(12, TopologyRequest::Unconstrained), Err(11));
    }
}
