//! Persistent volume claims.

use std::collections::BTreeMap;

use clustersim_base::{KubernetesVersion, Name, Time};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::intake::paths::{each_mut, fill};
use crate::intake::{Check, Strategy};
use crate::meta::Meta;
use crate::pod::Resources;
use crate::print::look::{Look, access_modes, or_unset};
use crate::print::page::{Page, date, go_list, line};
use crate::print::{Printer, World, age, name};
use crate::quantity::Quantity;
use crate::resource::{Names, Resource, Served, Transition};
use crate::selector::LabelSelector;
use crate::shared::Rest;
use crate::validation::dns_subdomain;
use crate::validation::{Violation, Violations};
use crate::volume::{
    AccessMode, CLAIM_PROTECTION, KINDS, VolumeMode, annotations, check_access_modes, check_positive, protect,
};
use crate::volume::{class_of, described_phase, shown_phase};
use crate::without_effect::WithoutEffect;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PersistentVolumeClaim {
    #[serde(rename = "metadata")]
    pub meta: Meta,
    pub spec: PersistentVolumeClaimSpec,
    pub status: PersistentVolumeClaimStatus,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PersistentVolumeClaimSpec {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub access_modes: Vec<AccessMode>,
    pub resources: Resources,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub selector: Option<Box<LabelSelector>>,
    /// Absent means the default class, if there is one. Empty means no class.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub storage_class_name: Option<Name>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub volume_mode: Option<VolumeMode>,
    #[serde(skip_serializing_if = "crate::meta::empty")]
    pub volume_name: Name,
    #[serde(flatten)]
    pub rest: Rest,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PersistentVolumeClaimStatus {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub phase: Option<ClaimPhase>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub access_modes: Vec<AccessMode>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub capacity: BTreeMap<Name, Quantity>,
    #[serde(flatten)]
    pub rest: Rest,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum ClaimPhase {
    Pending,
    Bound,
    /// The claim's volume no longer exists.
    Lost,
}

const IMMUTABLE: &str =
    "spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims";

impl Resource for PersistentVolumeClaim {
    const NAMES: Names = Names {
        kind: "PersistentVolumeClaim",
        plural: "persistentvolumeclaims",
        short: &["pvc"],
        api_version: "v1",
        namespaced: true,
        subresources: &["status"],
        in_all: false,
    };
    const STRATEGY: Strategy =
        Strategy { strict, complete, check: |claim| claim.each("spec", check_spec), ..Strategy::PLAIN };
    const SERVED: Served = Served::WithManifests(&KINDS);
    const PRINTER: Printer = Printer {
        columns: &[
            "Name",
            "Status",
            "Volume",
            "Capacity",
            "Access Modes",
            "StorageClass",
            "VolumeAttributesClass",
            "Age",
            "+VolumeMode",
        ],
        cells,
        describe,
    };
    const STATUS: Option<fn(&mut PersistentVolumeClaim, &PersistentVolumeClaim)> =
        Some(|claim, from| claim.status.clone_from(&from.status));

    fn without_effect(&self, found: &mut WithoutEffect) {
        found.rest(&self.spec.rest, "spec");
    }

    fn set_defaults(&mut self) {
        self.spec.volume_mode.get_or_insert(VolumeMode::Filesystem);
        self.status.phase.get_or_insert(ClaimPhase::Pending);
    }

    fn prepare_create(&mut self, _now: Time) {
        let phase = Some(ClaimPhase::Pending);
        self.status = PersistentVolumeClaimStatus { phase, ..PersistentVolumeClaimStatus::default() };
        protect(&mut self.meta, CLAIM_PROTECTION);
    }

    fn validate(&self, found: &mut Vec<Violation>) {
        validate_spec(&self.spec, "spec", found);
    }

    /// Before the claim is bound, its volume name and a missing class can be set. Afterwards, its
    /// storage request can be increased.
    fn validate_update(&self, old: &PersistentVolumeClaim, _release: KubernetesVersion, found: &mut Vec<Violation>) {
        let (before, mut after) = (&old.spec, self.spec.clone());
        if before.volume_name.is_empty() {
            after.volume_name.clone_from(&before.volume_name);
            if before.storage_class_name.is_none() {
                after.storage_class_name = None;
            }
        }
        if after.resources.requests != before.resources.requests && !old.is_fully_bound() {
            found.forbidden("spec", IMMUTABLE);
            return;
        }
        if self.request() < old.request() {
            found.forbidden("spec.resources.requests.storage", "field can not be less than status.capacity");
        }
        after.resources.clone_from(&before.resources);
        if after != *before {
            found.forbidden("spec", IMMUTABLE);
        }
    }

    fn transitions(&self, old: Option<&PersistentVolumeClaim>, found: &mut Vec<Transition>) {
        if let Some(phase) = self.status.phase.filter(|_| old.is_some_and(|old| old.status.phase != self.status.phase))
        {
            let text = format!("{phase:?} {}", self.spec.volume_name);
            found.push(Transition::Other(text.trim_end().to_owned()));
        }
    }

    fn size(&self) -> usize {
        700
    }
}

impl PersistentVolumeClaim {
    /// A copy of the claim that names the provisioner of its volume.
    pub fn with_provisioner(&self, provisioner: &Name) -> PersistentVolumeClaim {
        let mut asked = self.clone();
        asked
            .meta
            .annotations
            .update(|all| drop(all.insert(annotations::STORAGE_PROVISIONER.into(), provisioner.clone())));
        asked
    }

    pub fn request(&self) -> Quantity {
        self.spec.resources.requests.get("storage").copied().unwrap_or(Quantity::ZERO)
    }

    /// The class, or an empty name if the claim has none (`GetPersistentVolumeClaimClass`).
    pub fn class(&self) -> Name {
        let named = self.meta.annotation(annotations::OLD_CLASS).or(self.spec.storage_class_name.as_ref());
        named.cloned().unwrap_or_default()
    }

    pub fn is_fully_bound(&self) -> bool {
        !self.spec.volume_name.is_empty() && self.meta.annotation(annotations::BIND_COMPLETED).is_some()
    }

    pub fn selected_node(&self) -> Option<&Name> {
        self.meta.annotation(annotations::SELECTED_NODE)
    }

    /// A copy of the claim that names the node selected for it.
    pub fn selected_for(&self, node: &Name) -> PersistentVolumeClaim {
        let mut selected = self.clone();
        selected
            .meta
            .annotations
            .update(|annotations| drop(annotations.insert(annotations::SELECTED_NODE.into(), node.clone())));
        selected
    }
}

/// Checks the spec of a claim, or of a claim template in a pod. `at` is the path of the spec.
pub(crate) fn validate_spec(spec: &PersistentVolumeClaimSpec, at: &str, found: &mut Vec<Violation>) {
    found.require_if(spec.access_modes.is_empty(), format!("{at}.accessModes"), "at least 1 access mode is required");
    check_access_modes(&spec.access_modes, at, found);
    let at = format!("{at}.resources.requests.storage");
    match spec.resources.requests.get("storage") {
        None => found.required(at, ""),
        Some(size) => check_positive(*size, &at, found),
    }
}

fn cells(claim: &Value, world: &World) -> Vec<String> {
    // Show the capacity and access modes of the bound volume.
    let bound = !claim.text("spec.volumeName").is_empty();
    vec![
        name(claim),
        shown_phase(claim),
        claim.plain("spec.volumeName"),
        if bound { claim.plain("status.capacity.storage") } else { String::new() },
        if bound { access_modes(claim.list("status.accessModes")) } else { String::new() },
        class_of(claim),
        or_unset(claim.text("spec.volumeAttributesClassName")).to_owned(),
        age(claim, world),
        or_unset(claim.text("spec.volumeMode")).to_owned(),
    ]
}

fn describe(claim: &Value, world: &World, page: &mut Page) {
    let namespace = claim.text("metadata.namespace");
    line!(page, 0, "Name:\t{}", claim.text("metadata.name"));
    line!(page, 0, "Namespace:\t{namespace}");
    line!(page, 0, "StorageClass:\t{}", class_of(claim));
    line!(page, 0, "Status:\t{}", described_phase(claim, world));
    line!(page, 0, "Volume:\t{}", claim.text("spec.volumeName"));
    page.labels_and_annotations(claim);
    line!(page, 0, "Finalizers:\t{}", go_list(claim.list("metadata.finalizers")));
    let bound = !claim.text("spec.volumeName").is_empty();
    let (capacity, modes) = (claim.plain("status.capacity.storage"), access_modes(claim.list("status.accessModes")));
    line!(page, 0, "Capacity:\t{}", if bound { capacity } else { String::new() });
    line!(page, 0, "Access Modes:\t{}", if bound { modes } else { String::new() });
    if claim.has("spec.volumeMode") {
        line!(page, 0, "VolumeMode:\t{}", claim.text("spec.volumeMode"));
    }
    let source = claim.at("spec.dataSource");
    if !source.is_null() {
        page.line(0, "DataSource:");
        if source.has("apiGroup") {
            line!(page, 1, "APIGroup:\t{}", source.text("apiGroup"));
        }
        line!(page, 1, "Kind:\t{}", source.text("kind"));
        line!(page, 1, "Name:\t{}", source.text("name"));
    }
    let uses = |pod: &&Value| {
        let volumes = pod.list("spec.volumes").iter();
        volumes.into_iter().any(|volume| volume.text("persistentVolumeClaim.claimName") == claim.text("metadata.name"))
    };
    let users = world.kind("Pod", namespace).filter(uses).map(|pod| pod.plain("metadata.name")).collect();
    page.several("Used By", users);
    conditions(claim, page);
    page.events(claim, world);
}

fn conditions(claim: &Value, page: &mut Page) {
    let conditions = claim.list("status.conditions");
    if conditions.is_empty() {
        return;
    }
    page.line(0, "Conditions:");
    page.line(1, "Type\tStatus\tLastProbeTime\tLastTransitionTime\tReason\tMessage");
    page.line(1, "----\t------\t-----------------\t------------------\t------\t-------");
    for condition in conditions {
        let (kind, status) = (condition.text("type"), condition.text("status"));
        let (probe, transition) = (date(condition.at("lastProbeTime")), date(condition.at("lastTransitionTime")));
        line!(
            page,
            1,
            "{kind} \t{status} \t{probe} \t{transition} \t{} \t{}",
            condition.text("reason"),
            condition.text("message")
        );
    }
}

/// `dataSource` is the older form of `dataSourceRef`.
fn complete(claim: &mut Value) {
    each_mut(claim, "spec", &mut |spec| {
        // Alone, the older field can only name a claim or a snapshot (`DropDisabledFields`).
        let source = [spec.text("dataSource.apiGroup"), spec.text("dataSource.kind")];
        let is_known = matches!(source, ["", "PersistentVolumeClaim"] | ["snapshot.storage.k8s.io", "VolumeSnapshot"]);
        if !is_known && !spec.has("dataSourceRef") {
            crate::intake::paths::take(spec, "dataSource");
        }
        if !spec.has("dataSourceRef.namespace") {
            fill(spec, "dataSourceRef", spec["dataSource"].clone());
            fill(spec, "dataSource", spec["dataSourceRef"].clone());
        }
    });
}

/// The fields that [`validate_spec`] leaves out.
pub(crate) fn check_spec(spec: &mut Check) {
    spec.format("storageClassName", |name| dns_subdomain(name).filter(|_| !name.is_empty()));
    spec.label_selector("selector");
}

fn strict(claim: &mut Check) {
    claim.each("spec.dataSource|dataSourceRef", |source| {
        // A server without the feature CrossNamespaceVolumeDataSource drops such a source.
        if !source.has("namespace") {
            source.require("kind|name");
            let is_unknown = source.text("apiGroup").is_empty() && source["kind"] != "PersistentVolumeClaim";
            source.refuse_if(is_unknown, "", "must be 'PersistentVolumeClaim' when referencing the default apiGroup");
        }
    });
    claim.amounts("status.capacity|allocatedResources");
    let states = [
        "ControllerResizeInProgress",
        "ControllerResizeInfeasible",
        "NodeResizeInProgress",
        "NodeResizeInfeasible",
        "NodeResizePending",
    ];
    claim.one_of("status.allocatedResourceStatuses.storage", &states);
}
