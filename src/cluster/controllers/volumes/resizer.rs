//! Lets the volume of a bound claim grow to its request, if its class allows that
//! (kubernetes-csi/external-resizer). The file system grows with it, also while a pod uses it.

use std::sync::Arc;

use clustersim_base::{Duration, Time};
use clustersim_objects::{Key, Kind, PersistentVolumeClaim};
use clustersim_protocol::client::{Cache, Change};
use clustersim_protocol::wire::ObjectEvent;
use clustersim_protocol::wire::api::{Part, Verb};

use super::super::{Controller, Items, Requests, SyncResult};
use super::DriverOperations;

/// The items are the keys of the claims.
#[derive(Clone)]
pub struct Resizer {
    takes: Duration,
    growing: DriverOperations<Key>,
}

impl Resizer {
    pub fn new(takes: Duration) -> Resizer {
        Resizer { takes, growing: DriverOperations::default() }
    }
}

fn is_too_small(claim: &PersistentVolumeClaim) -> bool {
    claim.is_fully_bound() && claim.status.capacity.get("storage").is_some_and(|size| *size < claim.request())
}

impl Controller for Resizer {
    type Item = Key;
    type Progress = ();

    fn name(&self) -> &'static str {
        "external-resizer"
    }

    fn watches(&self) -> &[Kind] {
        &[Kind::PersistentVolumeClaim, Kind::PersistentVolume, Kind::StorageClass]
    }

    fn items_for(&mut self, _now: Time, change: &Change, cache: &Cache, items: &mut Items<Key>) {
        let object = change.object();
        if change.kind() == Kind::StorageClass {
            cache.list(Kind::PersistentVolumeClaim).for_each(|(key, _)| items.add(key.clone()));
        } else if let Some(claim) = object.as_persistent_volume().and_then(|volume| volume.spec.claim_ref.as_ref()) {
            items.add(Key::new(Kind::PersistentVolumeClaim, &claim.namespace, &claim.name));
        } else if object.as_persistent_volume_claim().is_some_and(is_too_small) {
            items.add(change.key.clone());
        }
    }

    fn reconcile(&mut self, now: Time, key: &Key, cache: &Cache, out: &mut Requests<Key>) -> SyncResult<()> {
        let found = || {
            let stored = cache.get(key)?;
            let claim = stored.object.as_persistent_volume_claim().filter(|claim| is_too_small(claim))?;
            let class = cache.find(Kind::StorageClass, "", &claim.class())?;
            let volume = cache.find(Kind::PersistentVolume, "", &claim.spec.volume_name)?;
            let allows = class.object.to_json()["allowVolumeExpansion"] == true;
            allows.then_some((stored, claim, volume.revision, volume.object.as_persistent_volume()?))
        };
        let Some((stored, claim, revision, volume)) = found() else {
            self.growing.forget(key);
            return SyncResult::Done;
        };
        if volume.capacity() >= claim.request() {
            let mut grown = claim.clone();
            grown.status.capacity.clone_from(&volume.spec.capacity);
            let object = Arc::new(grown.into());
            out.send(Verb::Update { object, part: Part::Status, revision: Some(stored.revision) });
        } else if self.growing.is_done(now, key, self.takes, key.clone(), out) {
            let mut grown = volume.clone();
            grown.spec.capacity.insert("storage".into(), claim.request());
            out.send(Verb::Update { object: Arc::new(grown.into()), part: Part::Main, revision: Some(revision) });
            out.event(ObjectEvent::normal(stored, "VolumeResizeSuccessful", "Resize volume succeeded"));
        } else {
            return SyncResult::Done;
        }
        SyncResult::Await(())
    }
}
