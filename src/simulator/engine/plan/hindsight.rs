//! What is known about a served run of another version, so that its journal can be replayed.
//! `scenario/hindsight.rs` collects it, and `host/sim/served/` uses it.

use clustersim_base::{Name, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::api::Patch;
use clustersim_protocol::wire::submission::Change;
use serde::{Deserialize, Serialize};
use serde_json::Value;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Hindsight {
    /// Whether the record of that run was read. Otherwise only its journal is known.
    pub has_record: bool,
    /// The objects whose UIDs or generated names the journal mentions.
    pub objects: Vec<OldObject>,
    /// One entry for each write of the journal.
    pub writes: Vec<OldWrite>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct OldObject {
    pub key: Key,
    pub uid: Name,
    /// The number of earlier objects in its [`family`].
    pub number: Option<usize>,
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct OldWrite {
    pub outcome: OldOutcome,
    /// The next write to the object makes the same change to a newer version.
    pub is_retried: bool,
    /// The revision that the store had at least when the write was sent.
    pub store_revision: u64,
    /// The last sample of the store's revision before the `resourceVersion` that the write names.
    pub sample_before: Option<(Time, u64)>,
    /// The time of the next sample.
    pub sample_after: Option<Time>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum OldOutcome {
    Accepted,
    Refused,
    /// The object existed. A record does not show every change of an object.
    Found,
    #[default]
    Unknown,
}

/// The key without the random part of a generated name. Other keys stay as they are.
pub fn family(key: &Key) -> Key {
    let name = key.name();
    let is_random = |suffix: &str| suffix.chars().all(|letter| "bcdfghjklmnpqrstvwxz2456789".contains(letter));
    let stem = match name.split_at_checked(name.len().saturating_sub(5)) {
        // A provisioned volume has the UID of its claim in its name.
        _ if name.starts_with("pvc-") && name.len() == 40 => "pvc-",
        // The names of these end in the hash of a template.
        _ if ["ReplicaSet", "ControllerRevision"].contains(&key.kind().name()) => name,
        Some((stem, suffix)) if !stem.is_empty() && is_random(suffix) => stem,
        Some(_) | None => name,
    };
    Key::new(key.kind(), key.namespace(), stem)
}

/// The document that a client has sent.
pub fn document(change: &mut Change) -> Option<&mut Value> {
    match change {
        Change::Create(body)
        | Change::Replace(body)
        | Change::Delete(body)
        | Change::Bind(body)
        | Change::Evict(body)
        | Change::Apply { config: body, .. }
        | Change::Patch(Patch::Merge(body) | Patch::Strategic(body) | Patch::Json(body)) => Some(body),
        Change::Patch(Patch::Status { .. } | Patch::Condition { .. }) => None,
    }
}

/// The `resourceVersion` on which a write depends, as a number and as its place in the document.
pub fn precondition(change: &mut Change) -> Option<(u64, &mut Value)> {
    const OWN: &str = "/metadata/resourceVersion";
    let body = document(change)?;
    let field = if let Value::Array(operations) = body {
        operations.iter_mut().find(|operation| operation["path"] == OWN)?.get_mut("value")?
    } else {
        let places = [OWN, "/preconditions/resourceVersion", "/deleteOptions/preconditions/resourceVersion"];
        let place = places.into_iter().find(|place| body.pointer(place).is_some())?;
        body.pointer_mut(place)?
    };
    let revision: u64 = field.as_str()?.parse().ok()?;
    (revision > 0).then_some((revision, field))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_generated_name_loses_its_end() {
        for (name, expected) in [
            ("web-6bd844c57-9b8fk", "web-6bd844c57-"),
            ("web-0", "web-0"),
            ("web-proxy", "web-proxy"),
            ("bcdfg", "bcdfg"),
        ] {
            assert_eq!(family(&Key::pod("shop", name)).name(), expected);
        }
    }
}
