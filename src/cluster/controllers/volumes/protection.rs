//! Protects claims that pods use and volumes that are bound to claims from deletion (k/k
//! `pkg/controller/volume/{pvc,pv}protection`). Both are created with a finalizer. It is removed
//! when the object is being deleted and no longer in use.
//!
//! Upstream lists the pods live before it removes a claim's finalizer. This controller uses the
//! cache.

use std::sync::Arc;

use clustersim_base::Time;
use clustersim_objects::print::look::Look;
use clustersim_objects::volume::{CLAIM_PROTECTION, ClaimPhase, VOLUME_PROTECTION, VolumePhase};
use clustersim_objects::{Key, Kind, Object, PersistentVolumeClaim, Pod};
use clustersim_protocol::client::{Cache, Change};
use clustersim_protocol::wire::api::{Part, Verb};
use serde_json::json;

use super::super::garbage_collector::{has_finalizer, without_finalizer};
use super::super::{Controller, Items, Requests, SyncResult};

/// Removes the finalizers of claims and volumes that are no longer in use.
#[derive(Clone)]
pub struct Protection {
    /// Whether bound claims get the condition `Unused`.
    pub reports_use: bool,
}

fn finalizer(object: &Object) -> &'static str {
    if object.kind() == Kind::PersistentVolume { VOLUME_PROTECTION } else { CLAIM_PROTECTION }
}

fn is_used(object: &Object, cache: &Cache) -> bool {
    match object {
        Object::PersistentVolume(volume) => volume.status.phase == Some(VolumePhase::Bound),
        // A pod that is not scheduled does not count, because no kubelet starts a pod whose claim
        // is being deleted.
        Object::PersistentVolumeClaim(claim) => cache.pods_using(&object.key()).any(|pod| {
            let is_own = claim.meta.controller().is_some_and(|owner| owner.uid == pod.meta.uid);
            let keeps_own = is_own && !is_shut_down(pod);
            pod.node.is_some()
                && pod.claims().any(|used| used.name == claim.meta.name && (keeps_own || !used.ephemeral))
        }),
        _ => false,
    }
}

/// Whether the kubelet is done with the pod (`podIsShutDown`). It no longer uses its ephemeral
/// claims then. Otherwise a pod that is deleted in the foreground and its claim would wait for each
/// other.
fn is_shut_down(pod: &Pod) -> bool {
    pod.meta.is_deleting() && pod.meta.deletion_grace_period_seconds == Some(0)
}

/// A bound claim with a new condition `Unused`. `None` if it has the right one.
fn with_use_condition(now: Time, claim: &PersistentVolumeClaim, cache: &Cache) -> Option<PersistentVolumeClaim> {
    if claim.status.phase != Some(ClaimPhase::Bound) {
        return None;
    }
    let key = Key::new(Kind::PersistentVolumeClaim, &claim.meta.namespace, &claim.meta.name);
    let (status, reason, message) = if cache.pods_using(&key).any(|pod| !pod.status.phase.is_terminal()) {
        ("False", "PodUsingPVC", "A pod is currently referencing this PVC")
    } else {
        ("True", "NoPodsUsingPVC", "No pods are currently referencing this PVC")
    };
    let mut conditions = claim.status.rest.get("conditions").map_or(&[][..], |all| all.list("")).to_vec();
    if conditions.iter().any(|it| it["type"] == "Unused" && it["status"] == status) {
        return None;
    }
    conditions.retain(|condition| condition["type"] != "Unused");
    let time = now.truncate_to_second().to_rfc3339();
    conditions.push(json!({
        "type": "Unused", "status": status, "reason": reason, "message": message, "lastTransitionTime": time,
    }));
    let mut new = claim.clone();
    new.status.rest.insert("conditions", conditions.into());
    Some(new)
}

impl Controller for Protection {
    type Item = Key;
    type Progress = ();

    fn name(&self) -> &'static str {
        "pvc-protection-controller"
    }

    fn watches(&self) -> &'static [Kind] {
        &[Kind::PersistentVolume, Kind::PersistentVolumeClaim, Kind::Pod]
    }

    fn items_for(&mut self, _now: Time, change: &Change, _cache: &Cache, items: &mut Items<Key>) {
        match change.object() {
            Object::Pod(pod) => {
                if (change.new.is_none() || is_shut_down(pod) || self.reports_use) && pod.spec.uses_claims() {
                    pod.claims().for_each(|used| items.add(pod.claim_key(&used.name)));
                }
            }
            other => {
                if change.new.is_some() && (other.meta().is_deleting() || self.reports_use) {
                    items.add(change.key.clone());
                }
            }
        }
    }

    fn reconcile(&mut self, now: Time, key: &Key, cache: &Cache, out: &mut Requests<Key>) -> SyncResult<()> {
        let Some(stored) = cache.get(key) else { return SyncResult::Done };
        if !stored.object.meta().is_deleting() {
            let claim = stored.object.as_persistent_volume_claim().filter(|_| self.reports_use);
            let Some(new) = claim.and_then(|claim| with_use_condition(now, claim, cache)) else {
                return SyncResult::Done;
            };
            out.send(Verb::Update {
                object: Arc::new(new.into()),
                part: Part::Status,
                revision: Some(stored.revision),
            });
            return SyncResult::Await(());
        }
        let finalizer = finalizer(&stored.object);
        if !has_finalizer(stored.object.meta(), finalizer) || is_used(&stored.object, cache) {
            return SyncResult::Done;
        }
        out.send(without_finalizer(stored, finalizer));
        SyncResult::Await(())
    }
}
