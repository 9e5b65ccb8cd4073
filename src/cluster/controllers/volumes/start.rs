//! The objects that the volume controllers leave when they have nothing more to do. The simulation
//! uses them for a cluster that has been running before the run begins.

use std::collections::VecDeque;

use clustersim_base::{Name, SortedMap, SortedSet};
use clustersim_objects::volume::VolumePhase;
use clustersim_objects::{Key, Kind, Object, PersistentVolume, PersistentVolumeClaim, Pod, VolumeAttachment};
use clustersim_protocol::client::Cache;

use super::attach::{is_attached_by, is_shared, new_attachment};
use super::binder::{Binder, bound, can_bind, class_of, is_delayed};
use super::provisioner::{class_to_provision, new_volume, topology};

/// The work that the volume controllers have left in a cache. No step helps an earlier claim, so
/// one pass over the claims is enough.
pub struct Backlog {
    /// New volumes without a claim, after they have become available.
    available: Vec<Object>,
    /// The claims that may need another step, in key order.
    claims: VecDeque<Key>,
}

impl Backlog {
    pub fn from_cache(cache: &Cache) -> Backlog {
        let volumes = cache.list(Kind::PersistentVolume).filter_map(|(_, stored)| stored.object.as_persistent_volume());
        let unclaimed = |volume: &&PersistentVolume| {
            volume.status.phase == Some(VolumePhase::Pending)
                && volume.spec.claim_ref.as_ref().is_none_or(|reference| reference.uid.is_empty())
        };
        Backlog {
            available: volumes.filter(unclaimed).map(|volume| available(volume).into()).collect(),
            claims: cache.list(Kind::PersistentVolumeClaim).map(|(key, _)| key.clone()).collect(),
        }
    }

    /// The next objects that the controllers would change or create, if there are any. The caller
    /// stores them in the cache before the next call.
    pub fn next_changes(&mut self, cache: &Cache) -> Option<Vec<Object>> {
        if !self.available.is_empty() {
            return Some(std::mem::take(&mut self.available));
        }
        loop {
            let claim = cache.get(self.claims.front()?).and_then(|stored| stored.object.as_persistent_volume_claim());
            match claim.filter(|claim| !claim.is_fully_bound()).and_then(|claim| bind(claim, cache)) {
                None => self.claims.pop_front(),
                changes => return changes,
            };
        }
    }
}

fn available(volume: &PersistentVolume) -> PersistentVolume {
    let mut available = volume.clone();
    available.status.phase = Some(VolumePhase::Available);
    available
}

fn bind(claim: &PersistentVolumeClaim, cache: &Cache) -> Option<Vec<Object>> {
    let class = class_of(claim, cache);
    let delayed = is_delayed(claim, class);
    let binder = Binder::default();
    let named =
        || cache.get(&Key::new(Kind::PersistentVolume, "", &claim.spec.volume_name))?.object.as_persistent_volume();
    let volume = if claim.spec.volume_name.is_empty() {
        binder.best_match(cache, claim, delayed).map(|(_, volume)| volume)
    } else {
        named().filter(|volume| can_bind(volume, claim))
    };
    if let Some(volume) = volume {
        let (volume, claim) = bound(volume, claim);
        return Some(vec![volume.into(), claim.into()]);
    }
    let class = class.filter(|class| class.provisions() && !delayed)?;
    let asked = claim.with_provisioner(&class.provisioner);
    class_to_provision(&asked, cache)?;
    let volume = new_volume(&asked, class, topology(&asked, class, cache)?);
    Some(vec![asked.into(), volume.into()])
}

/// The attachments for the volumes of running pods. A volume that can only be attached to one node
/// is attached where the first of its pods runs.
pub fn attachments<'a>(
    pods: impl Iterator<Item = &'a Pod>,
    cache: &'a Cache,
) -> impl Iterator<Item = VolumeAttachment> {
    let mut made: SortedSet<Name> = SortedSet::new();
    let mut taken: SortedMap<Name, Name> = SortedMap::new();
    let of_pod = move |pod: &'a Pod| -> Vec<VolumeAttachment> {
        let Some(node) = &pod.node else { return Vec::new() };
        let volume = |claim: &Name| -> Option<&PersistentVolume> {
            let claim = cache.get(&pod.claim_key(claim))?.object.as_persistent_volume_claim()?;
            cache.get(&Key::new(Kind::PersistentVolume, "", &claim.spec.volume_name))?.object.as_persistent_volume()
        };
        let attached = pod.claims().filter_map(|used| {
            let volume = volume(&used.name)?;
            let csi = volume.spec.csi.as_ref().filter(|csi| is_attached_by(csi, cache))?;
            if !is_shared(volume) && taken.entry(volume.meta.name.clone()).or_insert_with(|| node.clone()) != node {
                return None;
            }
            Some(new_attachment(&volume.meta.name, csi, node.clone()))
        });
        attached.filter(|attachment| made.insert(attachment.meta.name.clone())).collect()
    };
    pods.filter(|pod| pod.spec.uses_claims()).flat_map(of_pod)
}
