//! The revisions of a pod template, stored as ControllerRevisions (k/k
//! `pkg/controller/history/controller_history.go`). StatefulSets and DaemonSets use them.
//!
//! Not modelled: collisions of two templates with the same hash.

use std::sync::Arc;

use clustersim_base::digest::fnv32a;
use clustersim_base::{Name, Order};
use clustersim_objects::{ControllerRevision, Key, Kind, Meta, OwnerReference, PodTemplate, Stored, Uid};
use clustersim_protocol::client::Cache;
use clustersim_protocol::wire::api::{Part, Verb};

/// Label of a pod with its revision.
pub const REVISION_LABEL: &str = "controller-revision-hash";

/// The workload whose templates are recorded.
pub struct RevisionOwner<'a> {
    pub kind: Kind,
    pub meta: &'a Meta,
    pub template: &'a PodTemplate,
    /// The label of a revision with the hash of its template.
    pub hash_label: &'static str,
}

/// The revisions that a workload controls, lowest number first. `written` is a revision that the
/// cache may not show yet.
pub fn revisions(owner: &Uid, written: Option<&Stored>, cache: &Cache) -> Vec<ControllerRevision> {
    let is_written = |key: &Key| written.is_some_and(|written| written.key == *key);
    let cached = cache.controlled_by(owner, Kind::ControllerRevision).filter(|(key, _)| !is_written(key));
    let all = cached.map(|(_, stored)| stored).chain(written);
    let mut all: Vec<ControllerRevision> =
        all.filter_map(|stored| stored.object.as_controller_revision()).cloned().collect();
    all.order_by(|a, b| order(a).cmp(&order(b)));
    all
}

fn order(revision: &ControllerRevision) -> impl Ord + '_ {
    (revision.revision, revision.meta.creation_timestamp, &revision.meta.name)
}

/// Returns the revision to write so that the newest one has the workload's template, and whether it
/// already exists with a lower number. `None` if the newest revision has the template.
pub fn missing(owner: &RevisionOwner, revisions: &[ControllerRevision]) -> Option<(ControllerRevision, bool)> {
    let is_equal = |revision: &&ControllerRevision| revision.template() == owner.template;
    if revisions.last().filter(is_equal).is_some() {
        return None;
    }
    let number = revisions.last().map_or(0, |last| last.revision) + 1;
    Some(match revisions.iter().rfind(is_equal) {
        Some(old) => (ControllerRevision { revision: number, ..old.clone() }, true),
        None => (new(owner, number), false),
    })
}

/// The request that writes the result of [`missing`].
pub fn write((revision, exists): (ControllerRevision, bool)) -> Verb {
    let object = Arc::new(revision.into());
    match exists {
        true => Verb::Update { object, part: Part::Main, revision: None },
        false => Verb::Create { object },
    }
}

/// A new revision with the workload's template. Its name is `OWNER-HASH`.
pub fn new(owner: &RevisionOwner, number: u64) -> ControllerRevision {
    let text = serde_json::to_vec(owner.template).expect("a template has string keys and finite numbers");
    let hash = safe_encode(fnv32a(&text));
    let mut meta = Meta {
        labels: owner.template.meta.labels.clone(),
        owner_references: vec![OwnerReference::controller(owner.kind, owner.meta)].into(),
        ..Meta::named(&owner.meta.namespace, &format!("{}-{hash}", owner.meta.name))
    };
    meta.labels.update(|labels| drop(labels.insert(owner.hash_label.into(), hash.into())));
    ControllerRevision::new(meta, owner.template.clone(), number)
}

/// The revisions that exceed `limit`, lowest number first. Revisions that `is_live` accepts don't
/// count and stay.
pub fn excess(
    revisions: &[ControllerRevision],
    limit: Option<u64>,
    is_live: impl Fn(&ControllerRevision) -> bool,
) -> Vec<Key> {
    let old: Vec<&ControllerRevision> = revisions.iter().filter(|revision| !is_live(revision)).collect();
    let excess = old.len().saturating_sub(limit.unwrap_or(10) as usize);
    let key = |revision: &&ControllerRevision| {
        Key::new(Kind::ControllerRevision, &revision.meta.namespace, &revision.meta.name)
    };
    old.iter().take(excess).map(key).collect()
}

/// The revision of a pod.
pub fn of_pod(pod: &Meta) -> Option<&Name> {
    pod.label(REVISION_LABEL)
}

/// Encodes a hash in the alphabet of generated names: each decimal digit becomes a character
/// (apimachinery `util/rand`, `SafeEncodeString`).
pub fn safe_encode(hash: u32) -> String {
    const ALPHABET: &[u8] = b"bcdfghjklmnpqrstvwxz2456789";
    hash.to_string().bytes().map(|digit| char::from(ALPHABET[usize::from(digit) % ALPHABET.len()])).collect()
}
