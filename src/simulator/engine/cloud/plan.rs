//! The part of a plan that describes the cloud, its faults, and expectations about its machines.

use std::sync::Arc;

use clustersim_autoscalers::catalog::Catalog;
use clustersim_base::{Duration, Name, SortedMap};
use clustersim_protocol::wire::scaling::{CapacityType, Offering, Owner};

use crate::engine::plan::{Choice, Machine, Target};
use crate::models::distribution::Distribution;

/// A provider of machines, and the autoscalers that use it.
#[derive(Clone, Debug)]
pub struct CloudPlan {
    pub catalog: Arc<Catalog>,
    /// From an order of a node group until the kubelet starts.
    pub group_delay: Distribution,
    /// The same for an order of a NodePool.
    pub pool_delay: Distribution,
    pub spot_notice: Duration,
    pub max_machines: Option<u64>,
    pub max_cores: Option<u64>,
    /// The owners of the plan's nodes, by the names of the nodes.
    pub owners: SortedMap<Name, Owner>,
    pub autoscalers: clustersim_autoscalers::Config,
    /// Sentences about what the scenario does not say, each with the results that rest on it.
    pub assumptions: Vec<(Assumed, Name)>,
}

/// The results that rest on an assumption.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Assumed {
    /// All results.
    Anything,
    /// The new machines of this group.
    Machines(Name),
    /// The cost of machines of these types.
    Prices(Vec<Name>),
    /// The cost of spot machines of these types.
    SpotPrices(Vec<Name>),
    /// The times at which ordered nodes join.
    JoinDelay,
}

/// The places that a fault names. It also hits the machines that the cloud has added there.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Area {
    pub everywhere: bool,
    pub regions: Vec<Name>,
    pub zones: Vec<Name>,
    pub racks: Vec<Name>,
    pub groups: Vec<Name>,
    /// Nodes that an autoscaler has added. Only the client of a served run knows their names.
    pub nodes: Vec<Name>,
}

impl Area {
    pub fn contains(&self, machine: &Machine, group: &Name) -> bool {
        self.everywhere
            || self.regions.contains(&machine.region)
            || self.zones.contains(&machine.zone)
            || self.racks.contains(&machine.rack)
            || self.groups.contains(group)
            || self.nodes.contains(&machine.name)
    }
}

/// Selects orders or machines. Each list that is not empty must match.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Offerings {
    pub zones: Vec<Name>,
    pub instance_types: Vec<Name>,
    pub groups: Vec<Name>,
    pub capacity_type: Option<CapacityType>,
}

impl Offerings {
    pub fn contain(&self, offering: &Offering, group: &Name) -> bool {
        let allows = |list: &[Name], name| list.is_empty() || list.contains(name);
        allows(&self.zones, &offering.zone)
            && allows(&self.instance_types, &offering.instance_type)
            && allows(&self.groups, group)
            && self.capacity_type.is_none_or(|it| it == offering.capacity_type)
    }
}

impl Target for Offerings {
    fn names(&self, _machines: &[Name]) -> Vec<Name> {
        Vec::new()
    }
}

/// The spot machines that a fault hits.
#[derive(Clone, Debug, PartialEq)]
pub struct SpotMachines {
    pub among: Offerings,
    /// `None` selects all nodes. Once the fault has begun, these are the nodes that it hits.
    pub nodes: Option<Vec<Name>>,
    pub choose: Option<Choice>,
}

impl Target for SpotMachines {
    fn names(&self, _machines: &[Name]) -> Vec<Name> {
        self.nodes.clone().unwrap_or_default()
    }
}

/// The cloud refuses orders.
#[derive(Clone, Debug, PartialEq)]
pub struct NoCapacity {
    pub on: Offerings,
}

/// The kubelets of machines that are ordered during the fault never start.
#[derive(Clone, Debug, PartialEq)]
pub struct NeverJoins {
    pub on: Offerings,
}

/// The cloud takes spot machines back.
#[derive(Clone, Debug, PartialEq)]
pub struct SpotInterruption {
    pub on: SpotMachines,
    pub notice: Duration,
}

/// A figure about the machines of a run that an expectation limits.
#[derive(Clone, Debug, PartialEq)]
pub enum FleetFigure {
    /// The machines that have joined and have not been returned.
    Nodes(Offerings),
    /// Dollars since the start.
    Cost,
    HourlyCost,
    NodeHours,
    PodsMoved,
    PendingPodSeconds,
}
