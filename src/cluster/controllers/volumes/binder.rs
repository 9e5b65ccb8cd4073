//! Binds claims to volumes (k/k `pkg/controller/volume/persistentvolume/{pv_controller,index}.go`).
//!
//! A binding consists of four writes: the volume's claim reference, the volume's phase, the claim's
//! volume name, the claim's phase. Each sync compares both objects with the final state and sends
//! the next missing write. It continues with the answer until nothing is missing. So an interrupted
//! binding is completed later. The binder remembers its own writes until the cache shows them.
//!
//! A claim without a matching volume is checked every 15 s. A new volume does not trigger a check,
//! as upstream (syncUnboundClaim).

use std::sync::Arc;

use clustersim_base::{Duration, Map, Name, SortedMap, SortedSet, Time};
use clustersim_objects::volume::annotations::{
    BIND_COMPLETED, BOUND_BY_CONTROLLER, PROVISIONED_BY, STORAGE_PROVISIONER,
};
use clustersim_objects::volume::{ClaimPhase, ReclaimPolicy, Seeker, VolumePhase, find_matching};
use clustersim_objects::{Key, Kind, PersistentVolume, PersistentVolumeClaim, StorageClass, Stored};
use clustersim_protocol::client::{Cache, Change};
use clustersim_protocol::wire::api::{Part, Verb};

use super::super::{Answers, Controller, Items, Requests, SyncResult, WorkItem};
use super::events;

/// How often unbound claims are checked (`PVClaimBinderSyncPeriod`).
const RESYNC: Duration = Duration::from_secs(15);

/// An entry of the work queue.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Item {
    Claim(Key),
    Volume(Key),
    /// All claims that are not bound, and all volumes that need a write.
    All,
}

impl WorkItem for Item {
    fn object(&self) -> Option<&Key> {
        match self {
            Item::Claim(key) | Item::Volume(key) => Some(key),
            Item::All => None,
        }
    }
}

/// Binds claims to volumes.
#[derive(Clone, Default)]
pub struct Binder {
    /// Objects that the binder has written and that the cache does not show yet.
    unobserved: Map<Key, Stored>,
}

impl Binder {
    /// The newer of the cached object and the one that the binder wrote.
    fn newest<'a>(&'a self, cache: &'a Cache, key: &Key) -> Option<&'a Stored> {
        let cached = cache.get(key)?;
        Some(self.unobserved.get(key).filter(|unobserved| unobserved.revision > cached.revision).unwrap_or(cached))
    }

    fn claim<'a>(&'a self, cache: &'a Cache, key: &Key) -> Option<(&'a Stored, &'a PersistentVolumeClaim)> {
        let stored = self.newest(cache, key)?;
        Some((stored, stored.object.as_persistent_volume_claim()?))
    }

    fn volume<'a>(&'a self, cache: &'a Cache, name: &str) -> Option<(&'a Stored, &'a PersistentVolume)> {
        let stored = self.newest(cache, &Key::new(Kind::PersistentVolume, "", name))?;
        Some((stored, stored.object.as_persistent_volume()?))
    }

    /// The next request for an item, or `None` if nothing is missing.
    fn next(&self, cache: &Cache, item: &Item) -> Option<Verb> {
        match item {
            Item::Claim(key) => {
                let (stored, claim) = self.claim(cache, key)?;
                if claim.meta.annotation(BIND_COMPLETED).is_some() {
                    self.sync_bound_claim(cache, stored, claim)
                } else {
                    self.sync_unbound_claim(cache, stored, claim)
                }
            }
            Item::Volume(key) => {
                let stored = self.newest(cache, key)?;
                self.sync_volume(cache, stored, stored.object.as_persistent_volume()?)
            }
            Item::All => None,
        }
    }

    /// Handles a claim that is not bound (`syncUnboundClaim`).
    fn sync_unbound_claim(&self, cache: &Cache, stored: &Stored, claim: &PersistentVolumeClaim) -> Option<Verb> {
        if !claim.spec.volume_name.is_empty() {
            // The user has named a volume. It may not exist yet, or may be bound to another claim.
            let Some((volume_stored, volume)) = self.volume(cache, &claim.spec.volume_name) else {
                return pending(stored, claim);
            };
            return if can_bind(volume, claim) {
                bind((volume_stored, volume), (stored, claim))
            } else {
                pending(stored, claim)
            };
        }
        let class = class_of(claim, cache);
        let delayed = is_delayed(claim, class);
        if claim.meta.is_deleting() {
            return None;
        }
        if let Some(volume) = self.best_match(cache, claim, delayed) {
            return bind(volume, (stored, claim));
        }
        let provisioner = class.filter(|class| !delayed && class.provisions()).map(|class| &class.provisioner);
        match provisioner {
            Some(provisioner) if claim.meta.annotation(STORAGE_PROVISIONER) != Some(provisioner) => {
                Some(update(stored, claim.with_provisioner(provisioner).into(), Part::Main))
            }
            _ => pending(stored, claim),
        }
    }

    /// The best matching volume. Volumes with fewer access modes are tried first (`findByClaim`),
    /// then in order of their names.
    pub(super) fn best_match<'a>(
        &'a self,
        cache: &'a Cache,
        claim: &PersistentVolumeClaim,
        delayed: bool,
    ) -> Option<(&'a Stored, &'a PersistentVolume)> {
        let mut by_modes: SortedMap<usize, Vec<&PersistentVolume>> = SortedMap::new();
        let claim_key = Key::new(Kind::PersistentVolumeClaim, &claim.meta.namespace, &claim.meta.name);
        // The binder may have freed a volume that the cache still shows as taken.
        let written = self.unobserved.keys().filter(|key| key.kind() == Kind::PersistentVolume);
        for key in cache.volumes_open_to(&claim_key).map(|(key, _)| key).chain(written).collect::<SortedSet<&Key>>() {
            if let Some((_, volume)) =
                self.volume(cache, key.name()).filter(|(_, volume)| volume.has_all_modes_of(claim))
            {
                by_modes.entry(volume.spec.access_modes.len()).or_default().push(volume);
            }
        }
        let none = SortedSet::new();
        let seeker = Seeker::Controller { delayed };
        let found = by_modes.into_values().find_map(|volumes| find_matching(claim, volumes, seeker, &none))?;
        self.volume(cache, &found.meta.name)
    }

    /// Handles a claim that is bound (`syncBoundClaim`).
    fn sync_bound_claim(&self, cache: &Cache, stored: &Stored, claim: &PersistentVolumeClaim) -> Option<Verb> {
        let volume = self.volume(cache, &claim.spec.volume_name).filter(|_| !claim.spec.volume_name.is_empty());
        match volume {
            Some((volume_stored, volume)) if volume.spec.claim_ref.is_none() || volume.is_for(claim) => {
                bind((volume_stored, volume), (stored, claim))
            }
            _ => phase(stored, claim, ClaimPhase::Lost),
        }
    }

    /// Handles a volume (`syncVolume`).
    fn sync_volume(&self, cache: &Cache, stored: &Stored, volume: &PersistentVolume) -> Option<Verb> {
        let Some(reference) = volume.spec.claim_ref.as_ref().filter(|reference| !reference.uid.is_empty()) else {
            return volume_phase(stored, volume, VolumePhase::Available);
        };
        let claim =
            self.claim(cache, &reference.key()).map(|(_, claim)| claim).filter(|claim| claim.meta.uid == reference.uid);
        match claim {
            // The claim is gone. The reclaim policy decides whether the volume is kept or its
            // provisioner deletes it.
            None if volume.status.phase == Some(VolumePhase::Failed) => None,
            None => volume_phase(stored, volume, VolumePhase::Released),
            Some(claim) if claim.spec.volume_name.is_empty() => None,
            Some(claim) if claim.spec.volume_name == volume.meta.name => {
                volume_phase(stored, volume, VolumePhase::Bound)
            }
            // The claim is bound to another volume.
            Some(_) if volume.meta.annotation(PROVISIONED_BY).is_some() && deletes(volume) => {
                volume_phase(stored, volume, VolumePhase::Released)
            }
            Some(_) => {
                let mut free = volume.clone();
                if volume.meta.annotation(BOUND_BY_CONTROLLER).is_some() {
                    free.spec.claim_ref = None;
                    free.meta.annotations.update(|annotations| drop(annotations.remove(BOUND_BY_CONTROLLER)));
                } else if let Some(reference) = &mut free.spec.claim_ref {
                    reference.uid = Name::default();
                }
                Some(update(stored, free.into(), Part::Main))
            }
        }
    }

    /// Sends the next request for an item.
    fn continue_sync(&mut self, cache: &Cache, item: &Item, out: &mut Requests<Item>) -> SyncResult<()> {
        self.unobserved
            .retain(|key, unobserved| cache.get(key).is_some_and(|cached| cached.revision < unobserved.revision));
        match self.next(cache, item) {
            None => {
                if let Item::Claim(key) = item
                    && let Some((stored, claim)) = self.claim(cache, key).filter(|(_, claim)| !claim.is_fully_bound())
                    && let Some(event) = events::waiting(stored, claim, cache)
                {
                    out.event(event);
                }
                SyncResult::Done
            }
            Some(verb) => {
                out.send(verb);
                SyncResult::Await(())
            }
        }
    }
}

pub(super) fn class_of<'a>(claim: &PersistentVolumeClaim, cache: &'a Cache) -> Option<&'a StorageClass> {
    cache.get(&Key::new(Kind::StorageClass, "", &claim.class()))?.object.as_storage_class()
}

/// Whether the binding waits until the scheduler has placed a pod that uses the claim
/// (`IsDelayBindingMode`, and no node is selected yet).
pub(super) fn is_delayed(claim: &PersistentVolumeClaim, class: Option<&StorageClass>) -> bool {
    claim.selected_node().is_none() && class.is_some_and(StorageClass::waits_for_consumer)
}

/// Whether a volume that the claim names can be bound to it. It may belong to another claim or be
/// too small.
pub(super) fn can_bind(volume: &PersistentVolume, claim: &PersistentVolumeClaim) -> bool {
    volume.is_for(claim) || (volume.spec.claim_ref.is_none() && satisfies(volume, claim))
}

/// Whether a volume meets the claim's requirements (`checkVolumeSatisfyClaim`).
fn satisfies(volume: &PersistentVolume, claim: &PersistentVolumeClaim) -> bool {
    volume.capacity() >= claim.request()
        && *volume.class() == claim.class()
        && volume.spec.volume_mode.unwrap_or_default() == claim.spec.volume_mode.unwrap_or_default()
        && volume.has_all_modes_of(claim)
}

/// Whether the volume is deleted when its claim is deleted.
pub(super) fn deletes(volume: &PersistentVolume) -> bool {
    volume.spec.persistent_volume_reclaim_policy == Some(ReclaimPolicy::Delete)
}

fn update(stored: &Stored, object: clustersim_objects::Object, part: Part) -> Verb {
    Verb::Update { object: Arc::new(object), part, revision: Some(stored.revision) }
}

/// The next missing write of a binding.
fn bind(
    (volume_stored, volume): (&Stored, &PersistentVolume),
    (stored, claim): (&Stored, &PersistentVolumeClaim),
) -> Option<Verb> {
    let (of_volume, of_claim) = (bound_volume(volume, claim), bound_claim(volume, claim));
    if of_volume.spec != volume.spec || of_volume.meta != volume.meta {
        return Some(update(volume_stored, of_volume.into(), Part::Main));
    }
    if of_volume != *volume {
        return Some(update(volume_stored, of_volume.into(), Part::Status));
    }
    if of_claim.spec != claim.spec || of_claim.meta != claim.meta {
        return Some(update(stored, of_claim.into(), Part::Main));
    }
    (of_claim != *claim).then(|| update(stored, of_claim.into(), Part::Status))
}

fn bound_volume(volume: &PersistentVolume, claim: &PersistentVolumeClaim) -> PersistentVolume {
    let mut bound = volume.bound_to(claim);
    bound.status.phase = Some(VolumePhase::Bound);
    bound
}

fn bound_claim(volume: &PersistentVolume, claim: &PersistentVolumeClaim) -> PersistentVolumeClaim {
    let mut bound = claim.clone();
    bound.meta.annotations.update(|annotations| {
        if claim.spec.volume_name.is_empty() {
            annotations.insert(BOUND_BY_CONTROLLER.into(), "yes".into());
        }
        annotations.insert(BIND_COMPLETED.into(), "yes".into());
    });
    bound.spec.volume_name.clone_from(&volume.meta.name);
    bound.status.phase = Some(ClaimPhase::Bound);
    bound.status.access_modes.clone_from(&volume.spec.access_modes);
    bound.status.capacity.clone_from(&volume.spec.capacity);
    bound
}

/// A volume and a claim after all four writes of their binding.
pub(super) fn bound(
    volume: &PersistentVolume,
    claim: &PersistentVolumeClaim,
) -> (PersistentVolume, PersistentVolumeClaim) {
    (bound_volume(volume, claim), bound_claim(volume, claim))
}

fn pending(stored: &Stored, claim: &PersistentVolumeClaim) -> Option<Verb> {
    phase(stored, claim, ClaimPhase::Pending)
}

fn phase(stored: &Stored, claim: &PersistentVolumeClaim, phase: ClaimPhase) -> Option<Verb> {
    let mut updated = claim.clone();
    updated.status.phase = Some(phase);
    (claim.status.phase != Some(phase)).then(|| update(stored, updated.into(), Part::Status))
}

fn volume_phase(stored: &Stored, volume: &PersistentVolume, phase: VolumePhase) -> Option<Verb> {
    let mut updated = volume.clone();
    updated.status.phase = Some(phase);
    (volume.status.phase != Some(phase)).then(|| update(stored, updated.into(), Part::Status))
}

impl Controller for Binder {
    type Item = Item;
    type Progress = ();

    fn name(&self) -> &'static str {
        "persistent-volume-binder"
    }

    fn event_source(&self) -> &'static str {
        "persistentvolume-controller"
    }

    /// Upstream has one worker for claims and one for volumes, which share a lock per pair. A
    /// single worker gives the same order of writes.
    fn workers(&self) -> usize {
        1
    }

    fn watches(&self) -> &'static [Kind] {
        &[Kind::PersistentVolume, Kind::PersistentVolumeClaim, Kind::StorageClass]
    }

    fn start(&mut self, _now: Time, _cache: &Cache, items: &mut Items<Item>) {
        items.add(Item::All);
    }

    fn items_for(&mut self, _now: Time, change: &Change, _cache: &Cache, items: &mut Items<Item>) {
        match change.object() {
            clustersim_objects::Object::PersistentVolumeClaim(claim) => {
                items.add(Item::Claim(change.key.clone()));
                // When a claim is deleted, its volume must be released.
                if change.new.is_none() && !claim.spec.volume_name.is_empty() {
                    items.add(Item::Volume(Key::new(Kind::PersistentVolume, "", &claim.spec.volume_name)));
                }
            }
            clustersim_objects::Object::PersistentVolume(volume) => {
                items.add(Item::Volume(change.key.clone()));
                // A volume that refers to a claim may complete or change that claim's binding.
                if let Some(reference) = &volume.spec.claim_ref {
                    items.add(Item::Claim(reference.key()));
                }
            }
            _ => {}
        }
    }

    /// [`Item::All`] finds them.
    fn may_leave(&self, _now: Time, item: &Item, cache: &Cache) -> bool {
        match item {
            Item::Claim(key) => self.claim(cache, key).is_some_and(|(_, claim)| !claim.is_fully_bound()),
            Item::Volume(_) | Item::All => true,
        }
    }

    fn reconcile(&mut self, _now: Time, item: &Item, cache: &Cache, out: &mut Requests<Item>) -> SyncResult<()> {
        if *item == Item::All {
            let waiting = |stored: &Stored| {
                stored.object.as_persistent_volume_claim().is_some_and(|claim| !claim.is_fully_bound())
            };
            for (key, stored) in cache.list(Kind::PersistentVolumeClaim).filter(|(_, stored)| waiting(stored)) {
                out.items.add_because(Item::Claim(key.clone()), Duration::ZERO, stored.because());
            }
            // No change wakes a volume whose claim was deleted before it named the volume.
            for (key, stored) in cache.list(Kind::PersistentVolume) {
                let volume = Item::Volume(key.clone());
                if self.next(cache, &volume).is_some() {
                    out.items.add_because(volume, Duration::ZERO, stored.because());
                }
            }
            out.repeat(Item::All, RESYNC, out.items.due.is_empty());
            return SyncResult::Done;
        }
        self.continue_sync(cache, item, out)
    }

    fn resume(
        &mut self,
        _now: Time,
        item: &Item,
        (): (),
        answers: &Answers,
        cache: &Cache,
        out: &mut Requests<Item>,
    ) -> SyncResult<()> {
        match answers.object(0) {
            Some(stored) => {
                self.unobserved.insert(stored.key.clone(), stored.clone());
                self.continue_sync(cache, item, out)
            }
            None => answers.last(),
        }
    }
}
