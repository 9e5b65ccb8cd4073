//! CSIDrivers, which describe storage drivers (k8s.io/api `storage/v1`).

use clustersim_base::ReleaseRule;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::intake::Strategy;
use crate::intake::paths::set_defaults;
use crate::meta::Meta;
use crate::print::look::Look;
use crate::print::{Printer, World, age, generic, name};
use crate::resource::{Names, Resource, Served};
use crate::shared::Rest;
use crate::volume::KINDS;
use crate::without_effect::WithoutEffect;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct CsiDriver {
    #[serde(rename = "metadata")]
    pub meta: Meta,
    pub spec: CsiDriverSpec,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct CsiDriverSpec {
    /// Absent means true.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub attach_required: Option<bool>,
    /// Whether the scheduler uses the driver's CSIStorageCapacity objects.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub storage_capacity: Option<bool>,
    #[serde(flatten)]
    pub rest: Rest,
}

impl Resource for CsiDriver {
    const NAMES: Names = Names {
        kind: "CSIDriver",
        plural: "csidrivers",
        short: &[],
        api_version: "storage.k8s.io/v1",
        namespaced: false,
        subresources: &[],
        in_all: false,
    };
    const STRATEGY: Strategy = Strategy {
        defaults: &[
            ("spec.podInfoOnMount|requiresRepublish|seLinuxMount", "false"),
            ("spec.fsGroupPolicy", r#""ReadWriteOnceWithFSType""#),
            ("spec.volumeLifecycleModes", r#"["Persistent"]"#),
        ],
        complete_in: |release, driver| {
            if release.has(ReleaseRule::VolumeLimitScaling) {
                set_defaults(driver, &[("spec.preventPodSchedulingIfMissing", "false")]);
            }
        },
        ..Strategy::PLAIN
    };
    const SERVED: Served = Served::WithManifests(&KINDS);
    const PRINTER: Printer = Printer {
        columns: &[
            "Name",
            "AttachRequired",
            "PodInfoOnMount",
            "StorageCapacity",
            "TokenRequests",
            "RequiresRepublish",
            "Modes",
            "Age",
        ],
        cells,
        describe: generic::any,
    };

    fn without_effect(&self, found: &mut WithoutEffect) {
        let inert = [
            "podInfoOnMount",
            "fsGroupPolicy",
            "volumeLifecycleModes",
            "tokenRequests",
            "requiresRepublish",
            "seLinuxMount",
        ];
        found.rest_except(&self.spec.rest, "spec", &inert);
    }

    fn set_defaults(&mut self) {
        self.spec.attach_required.get_or_insert(true);
        self.spec.storage_capacity.get_or_insert(false);
    }
}

impl CsiDriver {
    /// Whether the driver's volumes are attached to a node before they are mounted. Default: true.
    pub fn attaches(&self) -> bool {
        self.spec.attach_required != Some(false)
    }

    /// Whether the scheduler uses the driver's CSIStorageCapacity objects.
    pub fn has_storage_capacity(&self) -> bool {
        self.spec.storage_capacity == Some(true)
    }
}

fn cells(driver: &Value, world: &World) -> Vec<String> {
    let requests: Vec<String> =
        driver.list("spec.tokenRequests").iter().map(|request| request.text("audience").to_owned()).collect();
    let modes: Vec<&str> = driver.list("spec.volumeLifecycleModes").iter().filter_map(Value::as_str).collect();
    vec![
        name(driver),
        (!driver.has("spec.attachRequired") || driver.flag("spec.attachRequired")).to_string(),
        driver.flag("spec.podInfoOnMount").to_string(),
        driver.flag("spec.storageCapacity").to_string(),
        if requests.is_empty() { "<unset>".to_owned() } else { requests.join(",") },
        driver.flag("spec.requiresRepublish").to_string(),
        if modes.is_empty() { "Persistent".to_owned() } else { modes.join(",") },
        age(driver, world),
    ]
}
