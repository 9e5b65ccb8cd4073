//! The metadata of all objects (apimachinery `pkg/apis/meta/v1/types.go`).

use std::collections::BTreeMap;

use clustersim_base::{Name, Time};
use serde::{Deserialize, Serialize};

use super::key::Key;
use super::kinds::Kind;
use super::shared::{List, Rest, Shared};

/// Labels or annotations, sorted by key.
pub type Labels = BTreeMap<Name, Name>;

/// The unique id of an object, assigned by the API server that creates it.
pub type Uid = Name;

/// The key of `managedFields` in [`Meta::rest`]. Only objects that a REST client has written have
/// it.
pub const MANAGED_FIELDS: &str = "managedFields";
/// The key in [`Meta::rest`] of the values that a REST client has sent and the object cannot hold.
pub const CORRECTIONS: &str = "$corrections";

/// `metadata` without `resourceVersion`, which is stored beside the object.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Meta {
    #[serde(skip_serializing_if = "empty")]
    pub name: Name,
    /// If `name` is empty, the API server appends five random characters to this.
    #[serde(skip_serializing_if = "empty")]
    pub generate_name: Name,
    #[serde(skip_serializing_if = "empty")]
    pub namespace: Name,
    #[serde(skip_serializing_if = "empty")]
    pub uid: Uid,
    /// Increases when the spec changes and when a graceful deletion starts.
    #[serde(skip_serializing_if = "zero")]
    pub generation: u64,
    /// Precision: one second.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub creation_timestamp: Option<Time>,
    /// When the grace period of the deletion ends. Precision: one second.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deletion_timestamp: Option<Time>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deletion_grace_period_seconds: Option<u64>,
    #[serde(skip_serializing_if = "no_labels")]
    pub labels: Shared<Labels>,
    #[serde(skip_serializing_if = "no_labels")]
    pub annotations: Shared<Labels>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub finalizers: List<Name>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub owner_references: List<OwnerReference>,
    #[serde(flatten)]
    pub rest: Rest,
}

/// An element of `metadata.ownerReferences`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct OwnerReference {
    pub api_version: Name,
    pub kind: Name,
    pub name: Name,
    pub uid: Uid,
    #[serde(default, skip_serializing_if = "is_false")]
    pub controller: bool,
    #[serde(default, skip_serializing_if = "is_false")]
    pub block_owner_deletion: bool,
}

impl Meta {
    pub fn named(namespace: &str, name: &str) -> Meta {
        Meta { name: Name::new(name), namespace: Name::new(namespace), ..Meta::default() }
    }

    pub fn label(&self, key: &str) -> Option<&Name> {
        self.labels.get(key)
    }

    pub fn annotation(&self, key: &str) -> Option<&Name> {
        self.annotations.get(key)
    }

    /// The owner that manages this object, if any.
    pub fn controller(&self) -> Option<&OwnerReference> {
        self.owner_references.iter().find(|owner| owner.controller)
    }

    pub fn is_deleting(&self) -> bool {
        self.deletion_timestamp.is_some()
    }

    /// Approximate size as JSON, in bytes.
    pub fn size(&self) -> usize {
        let pairs = |labels: &Labels| labels.iter().map(|(key, value)| key.len() + value.len() + 6).sum::<usize>();
        200 + self.name.len()
            + self.namespace.len()
            + pairs(&self.labels)
            + pairs(&self.annotations)
            + 160 * self.owner_references.len()
    }
}

impl OwnerReference {
    /// A reference to the managing controller (`metav1.NewControllerRef`).
    pub fn controller(kind: Kind, owner: &Meta) -> OwnerReference {
        OwnerReference {
            api_version: Name::new(kind.api_version()),
            kind: Name::new(kind.name()),
            name: owner.name.clone(),
            uid: owner.uid.clone(),
            controller: true,
            block_owner_deletion: true,
        }
    }

    /// The key of the owner of an object in `namespace`. `None` for a kind without behaviour.
    pub fn key(&self, namespace: &str) -> Option<Key> {
        let kind = Kind::find(&self.api_version, &self.kind).filter(|kind| kind.number().is_some())?;
        Some(Key::new(kind, namespace, &self.name))
    }
}

/// Sets the name to the default if it is empty.
pub(super) fn default_name(name: &mut Name, default: &str) {
    if name.is_empty() {
        *name = Name::new(default);
    }
}

pub(super) fn empty(name: &Name) -> bool {
    name.is_empty()
}

pub(super) fn zero(number: &u64) -> bool {
    *number == 0
}

pub(super) fn is_false(flag: &bool) -> bool {
    !flag
}

pub(super) fn no_labels(labels: &Shared<Labels>) -> bool {
    labels.is_empty()
}
