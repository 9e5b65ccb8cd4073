//! Rules that the kinds of volumes share: annotations, access modes, and the choice of a volume for
//! a claim.
//!
//! The scheduler and the volume controller both use [`find_matching`] (component-helpers
//! `storage/volume/{helpers,pv_helpers}.go`).

use clustersim_base::{Name, SortedSet};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::kinds::Kind;
pub use super::kinds::csi_driver::*;
pub use super::kinds::csi_node::*;
pub use super::kinds::csi_storage_capacity::*;
pub use super::kinds::persistent_volume::*;
pub use super::kinds::persistent_volume_claim::*;
pub use super::kinds::storage_class::*;
pub use super::kinds::volume_attachment::*;
use super::meta::{Labels, Meta};
use super::print::World;
use super::print::age::since;
use super::print::look::{Look, plain};
use super::quantity::Quantity;
use super::validation::{Violation, Violations};

/// The kinds that volumes need. A cluster serves all of them if a manifest has one of them or a pod
/// that uses a claim.
pub const KINDS: [Kind; 7] = [
    Kind::StorageClass,
    Kind::CsiNode,
    Kind::CsiDriver,
    Kind::CsiStorageCapacity,
    Kind::PersistentVolume,
    Kind::PersistentVolumeClaim,
    Kind::VolumeAttachment,
];

/// Annotations of claims and volumes (component-helpers `storage/volume/helpers.go`).
pub mod annotations {
    /// On a claim: the binding is complete.
    pub const BIND_COMPLETED: &str = "pv.kubernetes.io/bind-completed";
    /// On a claim or volume: a controller chose the other object of the binding, not a user.
    pub const BOUND_BY_CONTROLLER: &str = "pv.kubernetes.io/bound-by-controller";
    /// On a volume: the provisioner that created it.
    pub const PROVISIONED_BY: &str = "pv.kubernetes.io/provisioned-by";
    /// On a claim: the node that the scheduler chose for its first pod.
    pub const SELECTED_NODE: &str = "volume.kubernetes.io/selected-node";
    /// On a claim: the provisioner that must create its volume.
    pub const STORAGE_PROVISIONER: &str = "volume.kubernetes.io/storage-provisioner";
    /// On a claim or volume: its class. This is the predecessor of the field `storageClassName`.
    pub const OLD_CLASS: &str = "volume.beta.kubernetes.io/storage-class";
    /// On a class: it is the default for claims without a class.
    pub const DEFAULT_CLASS: &str = "storageclass.kubernetes.io/is-default-class";
}

/// The provisioner of classes whose volumes are not created automatically
/// (`volume.NotSupportedProvisioner`).
pub const NO_PROVISIONER: &str = "kubernetes.io/no-provisioner";
/// The finalizer of volumes, which delays their deletion while they are bound to a claim.
pub const VOLUME_PROTECTION: &str = "kubernetes.io/pv-protection";
/// The finalizer of claims, which delays their deletion while pods use them.
pub const CLAIM_PROTECTION: &str = "kubernetes.io/pvc-protection";

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum AccessMode {
    ReadWriteOnce,
    ReadOnlyMany,
    ReadWriteMany,
    ReadWriteOncePod,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub enum VolumeMode {
    #[default]
    Filesystem,
    Block,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum ReclaimPolicy {
    Retain,
    Delete,
    /// Deprecated. Upstream marks the volume as failed when it is released. Here it has the same
    /// effect as `Retain`.
    Recycle,
}

/// Adds a finalizer that delays the deletion of the object while it is in use (admission plugin
/// StorageObjectInUseProtection).
pub(super) fn protect(meta: &mut Meta, finalizer: &'static str) {
    if !meta.finalizers.iter().any(|present| *present == *finalizer) {
        meta.finalizers.push(finalizer.into());
    }
}

/// `ReadWriteOncePod` can't be combined with other access modes.
pub(super) fn check_access_modes(modes: &[AccessMode], at: &str, found: &mut Vec<Violation>) {
    let is_alone = |mode: &AccessMode| *mode == AccessMode::ReadWriteOncePod;
    if modes.iter().any(is_alone) && !modes.iter().all(is_alone) {
        let why = "may not use ReadWriteOncePod with other access modes";
        found.forbidden(format!("{at}.accessModes"), why);
    }
}

pub(super) fn check_positive(size: Quantity, at: &str, found: &mut Vec<Violation>) {
    if size <= Quantity::ZERO {
        found.invalid(at, size.to_string(), "must be greater than zero");
    }
}

/// The class of a claim or volume as kubectl shows it.
pub fn class_of(object: &Value) -> String {
    let old = object.at("metadata.annotations").get(annotations::OLD_CLASS).map(plain);
    old.unwrap_or_else(|| object.plain("spec.storageClassName"))
}

/// The phase, or `Terminating` if the object is being deleted.
pub(super) fn shown_phase(object: &Value) -> String {
    if object.has("metadata.deletionTimestamp") { "Terminating".to_owned() } else { object.plain("status.phase") }
}

/// The phase, or how long the object has been terminating.
pub(super) fn described_phase(object: &Value, world: &World) -> String {
    if !object.has("metadata.deletionTimestamp") {
        return object.plain("status.phase");
    }
    format!("Terminating (lasts {})", since(object.at("metadata.deletionTimestamp"), world.now, "<unknown>"))
}

/// The component that looks for a volume for a claim.
#[derive(Clone, Copy)]
pub enum Seeker<'a> {
    /// The scheduler, for a node with these labels.
    Node(&'a Labels),
    /// The volume controller. If the claim waits for the scheduler (`delayed`), only a volume that
    /// is reserved for the claim matches.
    Controller { delayed: bool },
}

/// Finds a volume for a claim: the one that is reserved for it, or else the smallest one that
/// matches (`FindMatchingVolume`). Among volumes of equal size, the first one is chosen. Ignores
/// the volumes in `taken`.
pub fn find_matching<'v>(
    claim: &PersistentVolumeClaim,
    volumes: impl IntoIterator<Item = &'v PersistentVolume>,
    seeker: Seeker<'_>,
    taken: &SortedSet<Name>,
) -> Option<&'v PersistentVolume> {
    let class = claim.class();
    let mut smallest: Option<&PersistentVolume> = None;
    for volume in volumes {
        let is_ours = volume.is_for(claim);
        if taken.contains(&volume.meta.name)
            || (volume.spec.claim_ref.is_some() && !is_ours)
            || volume.capacity() < claim.request()
            || volume.spec.volume_mode.unwrap_or_default() != claim.spec.volume_mode.unwrap_or_default()
            || volume.meta.is_deleting()
        {
            continue;
        }
        let reachable = match seeker {
            Seeker::Node(labels) => volume.is_reachable_from(labels),
            Seeker::Controller { .. } => true,
        };
        if is_ours {
            return reachable.then_some(volume);
        }
        if matches!(seeker, Seeker::Controller { delayed: true })
            || volume.status.phase != Some(VolumePhase::Available)
            || claim.spec.selector.as_ref().is_some_and(|selector| !selector.matches(&volume.meta.labels))
            || *volume.class() != class
            || !reachable
            || !volume.has_all_modes_of(claim)
        {
            continue;
        }
        if smallest.is_none_or(|smallest| smallest.capacity() > volume.capacity()) {
            smallest = Some(volume);
        }
    }
    smallest
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn volume(name: &str, size: &str, more: serde_json::Value) -> PersistentVolume {
        let mut json = json!({"metadata": {"name": name}, "status": {"phase": "Available"},
            "spec": {"capacity": {"storage": size}, "accessModes": ["ReadWriteOnce"], "storageClassName": "slow"}});
        for (key, value) in more.as_object().expect("fields of the spec") {
            json["spec"][key] = value.clone();
        }
        serde_json::from_value(json).expect("a volume")
    }

    #[test]
    fn a_claim_finds_the_smallest_volume_that_will_do_or_the_one_that_is_kept_for_it() {
        let claim: PersistentVolumeClaim = serde_json::from_value(json!({"metadata": {"name": "data", "namespace": "default", "uid": "1"},
            "spec": {"accessModes": ["ReadWriteOnce"], "storageClassName": "slow", "resources": {"requests": {"storage": "5Gi"}}}}))
        .expect("a claim");
        let mut volumes = vec![
            volume("large", "100Gi", json!({})),
            volume("small", "1Gi", json!({})),
            volume("fitting", "10Gi", json!({})),
            volume("of-another-class", "5Gi", json!({"storageClassName": "fast"})),
            volume("of-other-modes", "5Gi", json!({"accessModes": ["ReadOnlyMany"]})),
            volume("raw", "5Gi", json!({"volumeMode": "Block"})),
            volume("kept-for-another", "5Gi", json!({"claimRef": {"name": "other", "namespace": "default"}})),
        ];
        let none = SortedSet::new();
        let controller = Seeker::Controller { delayed: false };
        let name = |found: Option<&PersistentVolume>| found.map(|volume| volume.meta.name.to_string());
        assert_eq!(name(find_matching(&claim, &volumes, controller, &none)).as_deref(), Some("fitting"));
        assert_eq!(
            name(find_matching(&claim, &volumes, controller, &["fitting".into()].into())).as_deref(),
            Some("large")
        );
        assert_eq!(find_matching(&claim, &volumes, Seeker::Controller { delayed: true }, &none), None);
        volumes.push(volume(
            "kept",
            "50Gi",
            json!({"claimRef": {"name": "data", "namespace": "default"}, "nodeAffinity": {"required":
            {"nodeSelectorTerms": [{"matchExpressions": [{"key": "zone", "operator": "In", "values": ["a"]}]}]}}}),
        ));
        assert_eq!(
            name(find_matching(&claim, &volumes, Seeker::Controller { delayed: true }, &none)).as_deref(),
            Some("kept")
        );
        let zone = |name: &str| Labels::from([("zone".into(), name.into())]);
        assert_eq!(name(find_matching(&claim, &volumes, Seeker::Node(&zone("a")), &none)).as_deref(), Some("kept"));
        // If a volume is reserved for the claim, no other volume matches, even if the reserved one
        // is not reachable.
        assert_eq!(find_matching(&claim, &volumes, Seeker::Node(&zone("b")), &none), None);
    }

    #[test]
    fn a_class_allows_the_nodes_of_its_topologies() {
        let class: StorageClass = serde_json::from_value(json!({"provisioner": "p", "allowedTopologies": [
            {"matchLabelExpressions": [{"key": "zone", "values": ["a", "b"]}]}]}))
        .expect("a class");
        let zone = |name: &str| Labels::from([("zone".into(), name.into())]);
        assert!(class.allows(&zone("b")) && !class.allows(&zone("c")) && !class.allows(&Labels::new()));
        assert!(StorageClass::default().allows(&Labels::new()));
    }
}
