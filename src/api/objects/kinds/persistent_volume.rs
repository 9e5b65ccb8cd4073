//! Persistent volumes.
//!
//! Only volumes of CSI drivers (`csi`) are attached to nodes and counted. Other sources (`local`,
//! `nfs`, ...) have no effect and are kept in `rest`.

use std::collections::BTreeMap;

use clustersim_base::{KubernetesVersion, Name, Time};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Kind, PersistentVolumeClaim};
use crate::Object;
use crate::intake::paths::{each_mut, set_defaults};
use crate::intake::{Check, Strategy};
use crate::key::Key;
use crate::meta::{Labels, Meta, Uid};
use crate::pod::source;
use crate::pod::strategy::volumes;
use crate::print::look::{Look, access_modes, or_unset, plain};
use crate::print::page::{Page, go_list, line};
use crate::print::{Printer, World, age, name};
use crate::quantity::Quantity;
use crate::resource::{Names, Resource, Served, Transition};
use crate::scheduling::NodeSelector;
use crate::shared::Rest;
use crate::validation::dns_subdomain;
use crate::validation::{Flaw, Violation, Violations};
use crate::volume::{
    AccessMode, KINDS, ReclaimPolicy, VOLUME_PROTECTION, VolumeMode, annotations, check_access_modes, check_positive,
    protect,
};
use crate::volume::{class_of, described_phase, shown_phase};
use crate::without_effect::WithoutEffect;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PersistentVolume {
    #[serde(rename = "metadata")]
    pub meta: Meta,
    pub spec: PersistentVolumeSpec,
    pub status: PersistentVolumeStatus,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PersistentVolumeSpec {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub access_modes: Vec<AccessMode>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub capacity: BTreeMap<Name, Quantity>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub claim_ref: Option<Box<ClaimReference>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub csi: Option<CsiSource>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node_affinity: Option<VolumeNodeAffinity>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub persistent_volume_reclaim_policy: Option<ReclaimPolicy>,
    #[serde(skip_serializing_if = "crate::meta::empty")]
    pub storage_class_name: Name,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub volume_mode: Option<VolumeMode>,
    #[serde(flatten)]
    pub rest: Rest,
}

/// The claim that a volume is bound to or reserved for.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ClaimReference {
    #[serde(skip_serializing_if = "crate::meta::empty")]
    pub api_version: Name,
    #[serde(skip_serializing_if = "crate::meta::empty")]
    pub kind: Name,
    pub namespace: Name,
    pub name: Name,
    /// Empty if a user has reserved the volume for a claim that may not exist yet.
    #[serde(skip_serializing_if = "crate::meta::empty")]
    pub uid: Uid,
    #[serde(flatten)]
    pub rest: Rest,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct CsiSource {
    pub driver: Name,
    pub volume_handle: Name,
    #[serde(flatten)]
    pub rest: Rest,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct VolumeNodeAffinity {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub required: Option<NodeSelector>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PersistentVolumeStatus {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub phase: Option<VolumePhase>,
    #[serde(flatten)]
    pub rest: Rest,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum VolumePhase {
    Pending,
    Available,
    Bound,
    Released,
    Failed,
}

impl Resource for PersistentVolume {
    const NAMES: Names = Names {
        kind: "PersistentVolume",
        plural: "persistentvolumes",
        short: &["pv"],
        api_version: "v1",
        namespaced: false,
        subresources: &["status"],
        in_all: false,
    };
    const STRATEGY: Strategy = Strategy {
        strict,
        complete: |volume| each_mut(volume, "spec", &mut |spec| set_defaults(spec, volumes::DEFAULTS)),
        check: |volume| {
            volume.each("spec", volumes::check_source);
            volume.format("spec.storageClassName", dns_subdomain);
        },
        finish_create: |_, created| {
            if let Object::PersistentVolume(volume) = created {
                let now = volume.meta.creation_timestamp.map(Time::to_rfc3339);
                volume.status.rest.insert("lastPhaseTransitionTime", now.into());
            }
        },
        ..Strategy::PLAIN
    };
    const SERVED: Served = Served::WithManifests(&KINDS);
    const PRINTER: Printer = Printer {
        columns: &[
            "Name",
            "Capacity",
            "Access Modes",
            "Reclaim Policy",
            "Status",
            "Claim",
            "StorageClass",
            "VolumeAttributesClass",
            "Reason",
            "Age",
            "+VolumeMode",
        ],
        cells,
        describe,
    };
    const STATUS: Option<fn(&mut PersistentVolume, &PersistentVolume)> =
        Some(|volume, from| volume.status.clone_from(&from.status));

    fn without_effect(&self, found: &mut WithoutEffect) {
        // A field whose value is an object is the volume's source.
        let is_source = |field: &String| self.spec.rest.get(field).is_some_and(Value::is_object);
        let fields = self.spec.rest.keys().filter(|field| *field != "mountOptions" && !is_source(field));
        fields.for_each(|field| found.field("spec", field));
    }

    fn set_defaults(&mut self) {
        self.spec.persistent_volume_reclaim_policy.get_or_insert(ReclaimPolicy::Retain);
        self.spec.volume_mode.get_or_insert(VolumeMode::Filesystem);
        self.status.phase.get_or_insert(VolumePhase::Pending);
    }

    fn prepare_create(&mut self, _now: Time) {
        self.status = PersistentVolumeStatus { phase: Some(VolumePhase::Pending), ..PersistentVolumeStatus::default() };
        protect(&mut self.meta, VOLUME_PROTECTION);
    }

    fn validate(&self, found: &mut Vec<Violation>) {
        let spec = &self.spec;
        found.require_if(spec.access_modes.is_empty(), "spec.accessModes", "");
        check_access_modes(&spec.access_modes, "spec", found);
        if spec.capacity.is_empty() {
            found.required("spec.capacity", "");
        } else if !spec.capacity.contains_key("storage") {
            let given = spec.capacity.keys().next().map_or("", Name::as_str);
            found.unsupported("spec.capacity", given, &["storage"]);
        } else {
            check_positive(self.capacity(), "spec.capacity.storage", found);
        }
        match other_sources(self).count() + usize::from(spec.csi.is_some()) {
            0 => found.required("spec", "must specify a volume type"),
            1 => {}
            _ => found.forbidden("spec", "may not specify more than 1 volume type"),
        }
        if let Some(csi) = &spec.csi {
            found.require_if(csi.driver.is_empty(), "spec.csi.driver", "");
            found.require_if(csi.volume_handle.is_empty(), "spec.csi.volumeHandle", "");
        }
        let affinity = spec.node_affinity.as_ref().and_then(|affinity| affinity.required.as_ref());
        if spec.node_affinity.is_some() && affinity.is_none() {
            found.required("spec.nodeAffinity.required", "must specify required node constraints");
        }
        if affinity.is_some_and(|required| required.node_selector_terms.is_empty()) {
            let why = "must have at least one node selector term";
            found.required("spec.nodeAffinity.required.nodeSelectorTerms", why);
        }
        for (number, term) in affinity.into_iter().flat_map(|required| &required.node_selector_terms).enumerate() {
            for (index, requirement) in term.match_expressions.iter().enumerate() {
                let at = format!("spec.nodeAffinity.required.nodeSelectorTerms[{number}].matchExpressions[{index}]");
                requirement.validate(&at, found);
            }
        }
        if spec.rest.get("local").is_some() && spec.node_affinity.is_none() {
            found.required("spec.nodeAffinity", "Local volume requires node affinity");
        }
    }

    fn validate_update(&self, old: &PersistentVolume, _release: KubernetesVersion, found: &mut Vec<Violation>) {
        let sources = |volume: &PersistentVolume| -> Vec<Value> {
            other_sources(volume).filter_map(|source| volume.spec.rest.get(source).cloned()).collect()
        };
        if old.spec.csi != self.spec.csi || sources(old) != sources(self) {
            let why = "spec.persistentvolumesource is immutable after creation";
            found.forbidden("spec.persistentvolumesource", why);
        }
        if old.spec.volume_mode != self.spec.volume_mode {
            found.add(Flaw::Invalid, "spec.volumeMode", "field is immutable");
        }
        if old.spec.node_affinity.is_some() && old.spec.node_affinity != self.spec.node_affinity {
            found.add(
                Flaw::Invalid,
                "spec.nodeAffinity",
                "field is immutable, except for updating from beta label to GA",
            );
        }
    }

    fn transitions(&self, old: Option<&PersistentVolume>, found: &mut Vec<Transition>) {
        if let Some(phase) = self.status.phase.filter(|_| old.is_some_and(|old| old.status.phase != self.status.phase))
        {
            found.push(Transition::Other(format!("{phase:?}")));
        }
    }

    fn size(&self) -> usize {
        700
    }
}

impl PersistentVolume {
    pub fn capacity(&self) -> Quantity {
        self.spec.capacity.get("storage").copied().unwrap_or(Quantity::ZERO)
    }

    /// `GetPersistentVolumeClass`
    pub fn class(&self) -> &Name {
        self.meta.annotation(annotations::OLD_CLASS).unwrap_or(&self.spec.storage_class_name)
    }

    /// Whether the volume can be used on a node with these labels (`CheckNodeAffinity`).
    pub fn is_reachable_from(&self, node: &Labels) -> bool {
        let required = self.spec.node_affinity.as_ref().and_then(|affinity| affinity.required.as_ref());
        required.is_none_or(|required| required.matches(&Name::default(), node))
    }

    /// Whether the volume is bound to this claim, or reserved for a claim with its name
    /// (`IsVolumeBoundToClaim`).
    pub fn is_for(&self, claim: &PersistentVolumeClaim) -> bool {
        self.spec.claim_ref.as_ref().is_some_and(|reference| {
            reference.name == claim.meta.name
                && reference.namespace == claim.meta.namespace
                && (reference.uid.is_empty() || reference.uid == claim.meta.uid)
        })
    }

    /// A copy of the volume that is bound to the claim (`GetBindVolumeToClaim`).
    pub fn bound_to(&self, claim: &PersistentVolumeClaim) -> PersistentVolume {
        let mut bound = self.clone();
        if !self.is_for(claim) {
            bound
                .meta
                .annotations
                .update(|annotations| drop(annotations.insert(annotations::BOUND_BY_CONTROLLER.into(), "yes".into())));
        }
        if self.spec.claim_ref.as_ref().is_none_or(|reference| reference.uid != claim.meta.uid) {
            bound.spec.claim_ref = Some(Box::new(ClaimReference::to(claim)));
        }
        bound
    }

    pub fn has_all_modes_of(&self, claim: &PersistentVolumeClaim) -> bool {
        claim.spec.access_modes.iter().all(|mode| self.spec.access_modes.contains(mode))
    }
}

impl ClaimReference {
    pub fn to(claim: &PersistentVolumeClaim) -> ClaimReference {
        ClaimReference {
            api_version: "v1".into(),
            kind: "PersistentVolumeClaim".into(),
            namespace: claim.meta.namespace.clone(),
            name: claim.meta.name.clone(),
            uid: claim.meta.uid.clone(),
            rest: Rest::default(),
        }
    }

    /// The key of the claim. An object with this key may be a newer claim with the same name;
    /// compare the uid.
    pub fn key(&self) -> Key {
        Key::new(Kind::PersistentVolumeClaim, &self.namespace, &self.name)
    }
}

/// The possible sources of a volume besides `csi` (k8s.io/api `core/v1`, PersistentVolumeSource).
const SOURCES: [&str; 21] = [
    "awsElasticBlockStore",
    "azureDisk",
    "azureFile",
    "cephfs",
    "cinder",
    "fc",
    "flexVolume",
    "flocker",
    "gcePersistentDisk",
    "glusterfs",
    "hostPath",
    "iscsi",
    "local",
    "nfs",
    "photonPersistentDisk",
    "portworxVolume",
    "quobyte",
    "rbd",
    "scaleIO",
    "storageos",
    "vsphereVolume",
];

/// The sources of a volume besides `csi`.
fn other_sources(volume: &PersistentVolume) -> impl Iterator<Item = &'static str> {
    SOURCES.into_iter().filter(|source| volume.spec.rest.get(source).is_some())
}

fn cells(volume: &Value, world: &World) -> Vec<String> {
    let claim = volume.at("spec.claimRef");
    let claim =
        if claim.is_null() { String::new() } else { format!("{}/{}", claim.text("namespace"), claim.text("name")) };
    vec![
        name(volume),
        volume.plain("spec.capacity.storage"),
        access_modes(volume.list("spec.accessModes")),
        volume.plain("spec.persistentVolumeReclaimPolicy"),
        shown_phase(volume),
        claim,
        class_of(volume),
        or_unset(volume.text("spec.volumeAttributesClassName")).to_owned(),
        volume.plain("status.reason"),
        age(volume, world),
        or_unset(volume.text("spec.volumeMode")).to_owned(),
    ]
}

fn describe(object: &Value, world: &World, page: &mut Page) {
    let spec = object.at("spec");
    line!(page, 0, "Name:\t{}", object.text("metadata.name"));
    page.labels_and_annotations(object);
    line!(page, 0, "Finalizers:\t{}", go_list(object.list("metadata.finalizers")));
    line!(page, 0, "StorageClass:\t{}", class_of(object));
    line!(page, 0, "Status:\t{}", described_phase(object, world));
    let claim = spec.at("claimRef");
    let claim =
        if claim.is_null() { String::new() } else { format!("{}/{}", claim.text("namespace"), claim.text("name")) };
    line!(page, 0, "Claim:\t{claim}");
    line!(page, 0, "Reclaim Policy:\t{}", spec.text("persistentVolumeReclaimPolicy"));
    line!(page, 0, "Access Modes:\t{}", access_modes(spec.list("accessModes")));
    if spec.has("volumeMode") {
        line!(page, 0, "VolumeMode:\t{}", spec.text("volumeMode"));
    }
    line!(page, 0, "Capacity:\t{}", spec.plain("capacity.storage"));
    node_affinity(spec.at("nodeAffinity.required"), page);
    line!(page, 0, "Message:\t{}", object.text("status.message"));
    page.line(0, "Source:");
    source(page, spec);
    page.events(object, world);
}

fn node_affinity(required: &Value, page: &mut Page) {
    if required.is_null() {
        page.line(0, "Node Affinity:\t<none>");
        return;
    }
    page.line(0, "Node Affinity:\t");
    let terms = required.list("nodeSelectorTerms");
    page.line(1, if terms.is_empty() { "Required Terms:\t<none>" } else { "Required Terms:\t" });
    for (number, term) in terms.iter().enumerate() {
        let one = |expression: &Value| {
            let operator = expression.text("operator").to_lowercase();
            let values: Vec<String> = expression.list("values").iter().map(plain).collect();
            let values = if values.is_empty() { String::new() } else { format!(" [{}]", values.join(", ")) };
            format!("{} {operator}{values}", expression.text("key"))
        };
        let lines = term.list("matchExpressions").iter().map(one).collect();
        page.several(&format!("    Term {number}"), lines);
    }
}

fn strict(volume: &mut Check) {
    volume.require("spec.local.path");
    volume.require("spec.nodeAffinity.required.nodeSelectorTerms[].matchExpressions[].key");
    volume.format("spec.csi.driver", |name| dns_subdomain(&name.to_lowercase()).filter(|_| !name.is_empty()));
    volume.longest("spec.csi.driver", 63);
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn modes_that_exclude_each_other_and_terms_without_values_are_refused() {
        let term = json!({"matchExpressions": [{"key": "zone", "operator": "In", "values": []}, {"key": "zone", "operator": "Exists"}]});
        let given: PersistentVolume = serde_json::from_value(json!({"metadata": {"name": "pv"}, "spec": {
            "accessModes": ["ReadWriteOncePod", "ReadWriteMany"], "capacity": {"storage": "1Gi"}, "nfs": {"server": "s", "path": "/"},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}}))
        .expect("a volume");
        let mut found = Vec::new();
        given.validate(&mut found);
        let texts: Vec<String> = found.iter().map(ToString::to_string).collect();
        let values = "spec.nodeAffinity.required.nodeSelectorTerms[0].matchExpressions[0].values";
        assert_eq!(
            texts,
            [
                "spec.accessModes: Forbidden: may not use ReadWriteOncePod with other access modes".to_owned(),
                format!("{values}: Required value: must be specified when `operator` is 'In' or 'NotIn'"),
            ]
        );
    }
}
