//! CSINodes, which list the storage drivers of a node. They have the node's name (k8s.io/api
//! `storage/v1`).

use clustersim_base::Name;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::meta::Meta;
use crate::print::look::Look;
use crate::print::{Printer, World, age, generic, name};
use crate::resource::{Names, Resource, Served};
use crate::volume::KINDS;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct CsiNode {
    #[serde(rename = "metadata")]
    pub meta: Meta,
    pub spec: CsiNodeSpec,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct CsiNodeSpec {
    pub drivers: Vec<CsiNodeDriver>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct CsiNodeDriver {
    pub name: Name,
    #[serde(rename = "nodeID")]
    pub node_id: Name,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub topology_keys: Vec<Name>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub allocatable: Option<VolumeNodeResources>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct VolumeNodeResources {
    /// Maximum number of the driver's volumes on the node. Absent means no limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub count: Option<u32>,
}

impl Resource for CsiNode {
    const NAMES: Names = Names {
        kind: "CSINode",
        plural: "csinodes",
        short: &[],
        api_version: "storage.k8s.io/v1",
        namespaced: false,
        subresources: &[],
        in_all: false,
    };
    const SERVED: Served = Served::WithManifests(&KINDS);
    const PRINTER: Printer = Printer { columns: &["Name", "Drivers", "Age"], cells, describe: generic::any };

    fn size(&self) -> usize {
        200 + 150 * self.spec.drivers.len()
    }
}

impl CsiNode {
    /// Maximum number of a driver's volumes on the node. `None` means no limit.
    pub fn limit(&self, driver: &str) -> Option<u32> {
        self.spec.drivers.iter().find(|known| known.name == *driver)?.allocatable?.count
    }
}

fn cells(node: &Value, world: &World) -> Vec<String> {
    vec![name(node), node.list("spec.drivers").len().to_string(), age(node, world)]
}
