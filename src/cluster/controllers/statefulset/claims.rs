//! The persistent volume claims of a StatefulSet's pods. A pod keeps its claims when it is replaced
//! (k/k `pkg/controller/statefulset/stateful_set_utils.go`).

use clustersim_objects::workload::Retention;
use clustersim_objects::{Key, Kind, Meta, OwnerReference, PersistentVolumeClaim, Pod, StatefulSet};
use clustersim_protocol::client::Cache;

/// The object whose deletion also deletes a claim.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ClaimOwner {
    Set,
    Pod,
}

/// The keys of the claims of the pod with this ordinal, one for each template.
pub fn keys(set: &StatefulSet, ordinal: u64) -> impl Iterator<Item = Key> {
    let templates = set.spec.volume_claim_templates.iter();
    templates.map(move |template| {
        Key::new(Kind::PersistentVolumeClaim, &set.meta.namespace, &name(set, &template.meta, ordinal))
    })
}

fn name(set: &StatefulSet, template: &Meta, ordinal: u64) -> String {
    format!("{}-{}-{ordinal}", template.name, set.meta.name)
}

/// The claims of the pod with this ordinal, in the order of [`keys`].
pub fn claims(set: &StatefulSet, ordinal: u64) -> impl Iterator<Item = PersistentVolumeClaim> {
    set.spec.volume_claim_templates.iter().map(move |template| {
        let mut meta = template.meta.clone();
        meta.name = name(set, &template.meta, ordinal).into();
        meta.namespace = set.meta.namespace.clone();
        meta.labels.update(|labels| {
            let selector = &set.spec.selector.match_labels;
            labels.extend(selector.iter().map(|(key, value)| (key.clone(), value.clone())));
        });
        PersistentVolumeClaim { meta, spec: template.spec.clone(), ..PersistentVolumeClaim::default() }
    })
}

/// The name of the pod that a claim belongs to: `my-set-20` for the claim `data-my-set-20`. `None`
/// if the claim doesn't belong to this StatefulSet.
pub fn pod_of<'a>(set: &str, claim: &'a str) -> Option<&'a str> {
    let (template, ordinal) = claim.rsplit_once('-')?;
    let template = template.strip_suffix(set)?.strip_suffix('-')?;
    let is_number = !ordinal.is_empty() && ordinal.bytes().all(|digit| digit.is_ascii_digit());
    (is_number && !template.is_empty()).then(|| &claim[template.len() + 1..])
}

/// The owner that the claims of the pod with this ordinal must have, according to the retention
/// policy.
pub fn owner(set: &StatefulSet, ordinal: u64) -> Option<ClaimOwner> {
    let policy = set.spec.persistent_volume_claim_retention_policy;
    if policy.when_scaled == Retention::Delete && !set.ordinals().contains(&ordinal) {
        return Some(ClaimOwner::Pod);
    }
    (policy.when_deleted == Retention::Delete).then_some(ClaimOwner::Set)
}

/// The claim with the right owner. `None` if it already has the right owner.
pub fn with_owner(
    claim: &PersistentVolumeClaim,
    set: &StatefulSet,
    pod: &Meta,
    ordinal: u64,
) -> Option<PersistentVolumeClaim> {
    let reference = |kind: Kind, owner: &Meta| OwnerReference {
        controller: false,
        block_owner_deletion: false,
        ..OwnerReference::controller(kind, owner)
    };
    let wanted = owner(set, ordinal).map(|owner| match owner {
        ClaimOwner::Set => reference(Kind::StatefulSet, &set.meta),
        ClaimOwner::Pod => reference(Kind::Pod, pod),
    });
    let is_right = |uid: &str| wanted.as_ref().is_some_and(|wanted| *wanted.uid == *uid);
    let mut owners = claim.meta.owner_references.clone();
    owners.retain(|owner| is_right(&owner.uid) || (owner.uid != set.meta.uid && owner.uid != pod.uid));
    if !owners.iter().any(|owner| is_right(&owner.uid)) {
        owners.extend(wanted.clone());
    }
    (owners != claim.meta.owner_references).then(|| {
        let mut changed = claim.clone();
        changed.meta.owner_references = owners;
        changed
    })
}

/// Whether a pod can't be created yet, because an old claim from a template will be deleted.
pub fn is_blocked(set: &StatefulSet, pod: &Pod, cache: &Cache) -> bool {
    let policy = set.spec.persistent_volume_claim_retention_policy;
    let own = set.ordinal_of(&pod.meta.name).into_iter().flat_map(|ordinal| keys(set, ordinal));
    own.filter_map(|key| cache.get(&key)).any(|stored| {
        let meta = stored.object.meta();
        // The claim belongs to an earlier pod of this name.
        let is_stale = meta.owner_references.iter().any(|owner| owner.name == pod.meta.name);
        meta.is_deleting() || (policy.when_scaled == Retention::Delete && is_stale)
    })
}
