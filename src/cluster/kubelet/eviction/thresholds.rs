//! Eviction thresholds: when a node is short of a resource (k/k `pkg/kubelet/eviction/helpers.go`).

use std::fmt;

use clustersim_base::{Duration, Order, SortedMap, Time};
use clustersim_objects::Quantity;
pub use clustersim_protocol::wire::usage::Resource;

/// What a threshold observes on a node (`eviction/api/types.go`). The order is that in which
/// resources are reclaimed: memory first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Signal {
    /// Memory of the machine that nothing uses.
    MemoryAvailable,
    /// Memory that pods may use and don't.
    AllocatableMemoryAvailable,
    /// The file system of the kubelet, with volumes and logs.
    NodeFsAvailable,
    NodeFsInodesFree,
    /// The file system of the container runtime, with images and writable layers.
    ImageFsAvailable,
    ImageFsInodesFree,
    /// Process numbers.
    PidAvailable,
}

impl Signal {
    /// All signals with their names in the kubelet's configuration.
    pub const NAMES: [(Signal, &str); 7] = [
        (Signal::MemoryAvailable, "memory.available"),
        (Signal::AllocatableMemoryAvailable, "allocatableMemory.available"),
        (Signal::NodeFsAvailable, "nodefs.available"),
        (Signal::NodeFsInodesFree, "nodefs.inodesFree"),
        (Signal::ImageFsAvailable, "imagefs.available"),
        (Signal::ImageFsInodesFree, "imagefs.inodesFree"),
        (Signal::PidAvailable, "pid.available"),
    ];

    pub fn parse(name: &str) -> Option<Signal> {
        Signal::NAMES.iter().find(|(_, known)| *known == name).map(|(signal, _)| *signal)
    }

    pub fn resource(self) -> Resource {
        match self {
            Signal::MemoryAvailable | Signal::AllocatableMemoryAvailable => Resource::Memory,
            Signal::NodeFsAvailable | Signal::ImageFsAvailable => Resource::Storage,
            Signal::NodeFsInodesFree | Signal::ImageFsInodesFree => Resource::Inodes,
            Signal::PidAvailable => Resource::Pids,
        }
    }
}

/// An amount of a resource: absolute, or a share of the capacity.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Amount {
    Quantity(i64),
    /// In billionths of the capacity.
    Share(i64),
}

impl Amount {
    /// Parses `100Mi` or `10%`. `None` if the text is neither or negative.
    pub fn parse(text: &str) -> Option<Amount> {
        let (number, is_share) = text.strip_suffix('%').map_or((text, false), |number| (number, true));
        let quantity = Quantity::parse(number).filter(|quantity| !quantity.is_negative())?;
        if !is_share {
            return Some(Amount::Quantity(quantity.value()));
        }
        let is_number = number.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
        // One percent is 10^7 billionths.
        is_number.then(|| Amount::Share(quantity.milli_value().saturating_mul(10_000)))
    }

    fn of(self, capacity: i64) -> i64 {
        match self {
            Amount::Quantity(quantity) => quantity,
            Amount::Share(share) => {
                let product = i128::from(capacity) * i128::from(share) / 1_000_000_000;
                i64::try_from(product).unwrap_or(i64::MAX)
            }
        }
    }
}

/// The kubelet reclaims a resource while less than `below` is available.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Threshold {
    pub signal: Signal,
    pub below: Amount,
    /// How long the threshold must have been met before pods are evicted. `None` for a hard
    /// threshold, which acts at once.
    pub grace_period: Option<Duration>,
    /// How much more than `below` must be available before the kubelet stops to reclaim.
    pub min_reclaim: Amount,
}

impl Threshold {
    pub const fn hard(signal: Signal, below: Amount) -> Threshold {
        Threshold { signal, below, grace_period: None, min_reclaim: Amount::Quantity(0) }
    }

    /// Whether the threshold is a share of the capacity.
    pub fn is_share(&self) -> bool {
        matches!(self.below, Amount::Share(_))
    }

    /// The amount below which the resource is short.
    pub fn quantity(&self, capacity: i64) -> i64 {
        self.below.of(capacity)
    }
}

/// How much of a resource the node has.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Observation {
    pub available: i64,
    pub capacity: i64,
}

pub type Observations = SortedMap<Signal, Observation>;

/// The thresholds that are met. With `reclaiming`, a threshold only ends when its minimum reclaim
/// is available, too.
pub fn met(thresholds: &[Threshold], observed: &Observations, reclaiming: bool) -> Vec<Threshold> {
    let is_met = |threshold: &&Threshold| {
        observed.get(&threshold.signal).is_some_and(|observation| {
            let more = if reclaiming { threshold.min_reclaim.of(observation.capacity) } else { 0 };
            threshold.quantity(observation.capacity) + more > observation.available
        })
    };
    thresholds.iter().filter(is_met).copied().collect()
}

/// Whether a threshold that was first met at `since` causes evictions by now.
pub fn acts(threshold: &Threshold, since: Time, now: Time) -> bool {
    now.since(since) >= threshold.grace_period.unwrap_or_default()
}

/// Sorts thresholds by the order in which their resources are reclaimed.
pub fn sort(thresholds: &mut [Threshold]) {
    thresholds.order_by_key(|threshold| threshold.signal.resource() != Resource::Memory);
}

/// The resources that the node lacks, as in the conditions of its Node.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Pressure {
    pub memory: bool,
    pub disk: bool,
    pub pid: bool,
}

impl Pressure {
    pub fn of(thresholds: &[Threshold]) -> Pressure {
        let short_of = |resources: &[Resource]| {
            thresholds.iter().any(|threshold| resources.contains(&threshold.signal.resource()))
        };
        Pressure {
            memory: short_of(&[Resource::Memory]),
            disk: short_of(&[Resource::Storage, Resource::Inodes]),
            pid: short_of(&[Resource::Pids]),
        }
    }
}

impl fmt::Display for Pressure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = [(self.disk, "DiskPressure"), (self.memory, "MemoryPressure"), (self.pid, "PIDPressure")];
        let names: Vec<&str> = all.iter().filter(|(holds, _)| *holds).map(|(_, name)| *name).collect();
        f.write_str(&names.join(" "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_are_quantities_or_shares_of_the_capacity() {
        for (text, amount) in
            [("100Mi", Some(100 << 20)), ("10%", Some(100)), ("0.5%", Some(5)), ("1k%", None), ("-1", None)]
        {
            assert_eq!(Amount::parse(text).map(|parsed| parsed.of(1000)), amount, "{text}");
        }
    }
}
