//! The instance types that a cloud offers, and the labels by which its nodes show them.

use std::collections::BTreeMap;

use clustersim_base::Name;
use clustersim_objects::node::labels::{REGION, ZONE};
use clustersim_objects::{Labels, Quantity, Shared};
use clustersim_protocol::wire::scaling::{CapacityType, Offering, Price};

pub const INSTANCE_TYPE: &str = "node.kubernetes.io/instance-type";
pub const OLD_INSTANCE_TYPE: &str = "beta.kubernetes.io/instance-type";
pub const CAPACITY_TYPE: &str = "karpenter.sh/capacity-type";
pub const NODE_POOL: &str = "karpenter.sh/nodepool";
pub const DISK: &str = "ephemeral-storage";
pub const GPU: &str = "nvidia.com/gpu";

/// A managed Kubernetes service.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Provider {
    #[default]
    Eks,
    Gke,
    Aks,
}

impl Provider {
    /// The label of the spot nodes in the provider's node groups, and its value.
    pub const fn spot_label(self) -> (&'static str, &'static str) {
        match self {
            Provider::Eks => ("eks.amazonaws.com/capacityType", "SPOT"),
            Provider::Gke => ("cloud.google.com/gke-spot", "true"),
            Provider::Aks => ("kubernetes.azure.com/scalesetpriority", "spot"),
        }
    }
}

/// The labels that mark a spot node, with their values.
pub const SPOT_LABELS: [(&str, &str); 7] = [
    Provider::Eks.spot_label(),
    Provider::Gke.spot_label(),
    Provider::Aks.spot_label(),
    (CAPACITY_TYPE, "spot"),
    ("cloud.google.com/gke-preemptible", "true"),
    ("node-lifecycle", "spot"),
    ("node.kubernetes.io/lifecycle", "spot"),
];

/// Whether a label has the same value on all nodes of a zone.
pub fn is_of_zone(label: &str) -> bool {
    ["/zone", "/zone-id", "/region"].iter().any(|end| label.ends_with(end))
}

/// The instance types and zones in which machines can be ordered.
#[derive(Clone, Debug, Default)]
pub struct Catalog {
    pub provider: Provider,
    pub region: Name,
    /// Sorted; at least one.
    pub zones: Vec<Name>,
    /// Sorted by name.
    pub types: Vec<InstanceType>,
    /// Further labels that have the same value on all nodes of a zone, by zone. Drivers of volumes
    /// set such labels.
    pub zone_labels: Vec<(Name, Labels)>,
}

/// A size of machine.
#[derive(Clone, Debug)]
pub struct InstanceType {
    pub name: Name,
    pub capacity: Shared<BTreeMap<Name, Quantity>>,
    pub allocatable: Shared<BTreeMap<Name, Quantity>>,
    /// The labels of all its nodes: type, architecture, system, and those of Karpenter's provider,
    /// such as `karpenter.k8s.aws/instance-family`.
    pub labels: Labels,
    /// The zones that offer it. Sorted.
    pub zones: Vec<Name>,
    pub on_demand: Price,
    pub spot: Price,
}

impl InstanceType {
    pub fn price(&self, capacity_type: CapacityType) -> Price {
        match capacity_type {
            CapacityType::OnDemand => self.on_demand,
            CapacityType::Spot => self.spot,
        }
    }
}

impl Catalog {
    pub fn find(&self, name: &str) -> Option<&InstanceType> {
        self.types.binary_search_by(|it| it.name.as_str().cmp(name)).ok().map(|at| &self.types[at])
    }

    pub fn price(&self, offering: &Offering) -> Option<Price> {
        Some(self.find(&offering.instance_type)?.price(offering.capacity_type))
    }

    /// The labels that every node in a zone has.
    pub fn labels_in(&self, zone: &Name) -> Labels {
        let mut labels = self.zone_labels.iter().find(|(it, _)| it == zone).map(|it| it.1.clone()).unwrap_or_default();
        labels.extend([(ZONE.into(), zone.clone()), (REGION.into(), self.region.clone())]);
        labels
    }
}

/// Whether a node uses a capacity reservation, which is paid for whether it is used or not.
pub fn is_reserved(labels: &Labels) -> bool {
    labels.get(CAPACITY_TYPE).is_some_and(|it| it == "reserved")
}

/// The instance type, zone and capacity type in the labels of a node.
pub fn offering_of(labels: &Labels) -> Offering {
    let label = |key: &str| labels.get(key).cloned();
    let is_spot = SPOT_LABELS.into_iter().any(|(key, value)| label(key).is_some_and(|it| it == *value));
    Offering {
        instance_type: label(INSTANCE_TYPE).or_else(|| label(OLD_INSTANCE_TYPE)).unwrap_or_default(),
        zone: label(ZONE).unwrap_or_default(),
        capacity_type: if is_spot { CapacityType::Spot } else { CapacityType::OnDemand },
    }
}
