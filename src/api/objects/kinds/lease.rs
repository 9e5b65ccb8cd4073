//! Leases of the coordination API, used for the heartbeats of nodes and for leader election. They
//! have nothing to do with etcd's leases.

use clustersim_base::{Name, Time};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::intake::Strategy;
use crate::meta::Meta;
use crate::print::look::Look;
use crate::print::{Printer, World, age, generic, name};
use crate::resource::{Names, Resource, Served};
use crate::shared::Rest;
use crate::without_effect::WithoutEffect;

/// The namespace of the nodes' leases.
pub const NODE_LEASES: &str = "kube-node-lease";

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Lease {
    #[serde(rename = "metadata")]
    pub meta: Meta,
    pub spec: LeaseSpec,
}

/// The times have a precision of one microsecond.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LeaseSpec {
    pub holder_identity: Name,
    pub lease_duration_seconds: u64,
    pub acquire_time: Option<Time>,
    pub renew_time: Option<Time>,
    pub lease_transitions: u64,
    #[serde(flatten)]
    pub rest: Rest,
}

impl Resource for Lease {
    const NAMES: Names = Names {
        kind: "Lease",
        plural: "leases",
        short: &[],
        api_version: "coordination.k8s.io/v1",
        namespaced: true,
        subresources: &[],
        in_all: false,
    };
    const STRATEGY: Strategy = Strategy {
        check: |lease| lease.range("spec.leaseDurationSeconds", 1..=i64::MAX, "must be greater than 0"),
        ..Strategy::PLAIN
    };
    const SERVED: Served = Served::Always;
    const PRINTER: Printer = Printer { columns: &["Name", "Holder", "Age"], cells, describe: generic::any };

    fn without_effect(&self, found: &mut WithoutEffect) {
        found.rest(&self.spec.rest, "spec");
    }

    fn size(&self) -> usize {
        200
    }
}

fn cells(lease: &Value, world: &World) -> Vec<String> {
    vec![name(lease), lease.plain("spec.holderIdentity"), age(lease, world)]
}
