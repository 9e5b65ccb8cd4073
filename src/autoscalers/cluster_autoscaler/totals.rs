//! The limits of the whole cluster. They also count nodes that belong to no group.

use std::ops::RangeInclusive;

use clustersim_base::Name;
use clustersim_objects::Node;

/// The capacity of some nodes.
#[derive(Clone, Copy, Debug, Default)]
pub struct TotalCapacity {
    nodes: i64,
    cores: i64,
    bytes: i64,
}

impl TotalCapacity {
    pub fn of_node(node: &Node) -> TotalCapacity {
        let amount = |resource: &str| node.status.capacity.get(resource).map_or(0, |it| it.value());
        TotalCapacity { nodes: 1, cores: amount("cpu"), bytes: amount("memory") }
    }

    pub fn plus(self, other: TotalCapacity) -> TotalCapacity {
        let (cores, bytes) = (self.cores.saturating_add(other.cores), self.bytes.saturating_add(other.bytes));
        TotalCapacity { nodes: self.nodes + other.nodes, cores, bytes }
    }

    pub fn times(self, count: usize) -> TotalCapacity {
        let [nodes, cores, bytes] = [self.nodes, self.cores, self.bytes].map(|it| it.saturating_mul(count as i64));
        TotalCapacity { nodes, cores, bytes }
    }

    pub fn minus(self, other: TotalCapacity) -> TotalCapacity {
        self.plus(TotalCapacity { nodes: -other.nodes, cores: -other.cores, bytes: -other.bytes })
    }
}

/// The flags `max-nodes-total`, `cores-total` and `memory-total`.
#[derive(Clone, Debug)]
pub struct Totals {
    pub nodes: RangeInclusive<i64>,
    pub cores: RangeInclusive<i64>,
    pub gibibytes: RangeInclusive<i64>,
}

impl Totals {
    /// How many nodes of this capacity can be added, or the flag that forbids any.
    pub fn room(&self, cluster: TotalCapacity, node: TotalCapacity) -> Result<usize, Name> {
        let nodes = (self.nodes.end() - cluster.nodes) / node.nodes.max(1);
        let cores = (self.cores.end() - cluster.cores) / node.cores.max(1);
        let memory = (self.gibibytes.end().saturating_mul(1 << 30) - cluster.bytes) / node.bytes.max(1);
        match (nodes, cores, memory) {
            (..=0, ..) => Err(format!("max-nodes-total={}", self.nodes.end()).into()),
            (_, ..=0, _) => Err(flag("cores-total", &self.cores)),
            (.., ..=0) => Err(flag("memory-total", &self.gibibytes)),
            _ => Ok(nodes.min(cores).min(memory) as usize),
        }
    }

    /// The flag whose minimum a cluster does not reach.
    pub fn missed_by(&self, cluster: TotalCapacity) -> Option<Name> {
        if cluster.cores < *self.cores.start() {
            return Some(flag("cores-total", &self.cores));
        }
        (cluster.bytes >> 30 < *self.gibibytes.start()).then(|| flag("memory-total", &self.gibibytes))
    }
}

fn flag(name: &str, range: &RangeInclusive<i64>) -> Name {
    format!("{name}={}:{}", range.start(), range.end()).into()
}
