//! CSIStorageCapacities: the capacity that a driver has left for new volumes of a class, for a
//! group of nodes (k8s.io/api `storage/v1`).

use clustersim_base::Name;
use serde::{Deserialize, Serialize};

use crate::intake::Strategy;
use crate::meta::Meta;
use crate::quantity::Quantity;
use crate::resource::{Names, Resource, Served};
use crate::selector::LabelSelector;
use crate::validation::dns_subdomain;
use crate::volume::KINDS;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct CsiStorageCapacity {
    #[serde(rename = "metadata")]
    pub meta: Meta,
    pub storage_class_name: Name,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub capacity: Option<Quantity>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub maximum_volume_size: Option<Quantity>,
    /// Selects the nodes that can access the storage. Absent means none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node_topology: Option<LabelSelector>,
}

impl Resource for CsiStorageCapacity {
    const NAMES: Names = Names {
        kind: "CSIStorageCapacity",
        plural: "csistoragecapacities",
        short: &[],
        api_version: "storage.k8s.io/v1",
        namespaced: true,
        subresources: &[],
        in_all: false,
    };
    const STRATEGY: Strategy =
        Strategy { check: |capacity| capacity.format("storageClassName", dns_subdomain), ..Strategy::PLAIN };
    const SERVED: Served = Served::WithManifests(&KINDS);
}

impl CsiStorageCapacity {
    /// The size of the largest volume that can be created (`volumeLimit`).
    pub fn limit(&self) -> Option<Quantity> {
        self.maximum_volume_size.or(self.capacity)
    }
}
