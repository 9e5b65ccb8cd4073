//! Claims, volumes, storage classes and drivers as the scheduler sees them. It determines which
//! volumes a pod can use on a node and how to bind them (upstream
//! `plugins/volumebinding/binder.go`, `assume_cache.go`).
//!
//! After a decision, the scheduler assumes bindings: a volume for a claim, or a node for a claim
//! whose volume must be created. An assumed object replaces the one from the API until the API
//! sends a newer version.
//!
//! Not modelled: the translation of in-tree volumes to CSI.

use std::sync::Arc;

use clustersim_base::{Map, Name, Order, SortedMap, SortedSet};
use clustersim_objects::volume::{ClaimPhase, Seeker, find_matching};
use clustersim_objects::{
    CsiDriver, CsiNode, CsiStorageCapacity, Key, Kind, Labels, Node, Object, PersistentVolume, PersistentVolumeClaim,
    StorageClass, VolumeAttachment,
};

use super::pods::PodInfo;

/// The objects for volumes, with the scheduler's assumptions.
#[derive(Clone, Default)]
pub struct Volumes {
    objects: clustersim_base::SortedMap<Key, Arc<Object>>,
    assumed: Map<Key, Arc<Object>>,
    /// How many volumes of counted pods use each claim.
    users: Map<Key, u32>,
}

/// The claims of a pod, by the way in which they are bound (`PodVolumeClaims`).
#[derive(Default)]
pub struct PodClaims<'a> {
    /// The volumes of bound claims. `None` if the volume does not exist.
    pub bound: Vec<Option<&'a PersistentVolume>>,
    /// Claims that are bound when a node is chosen, with their storage classes.
    pub delayed: Vec<(&'a PersistentVolumeClaim, &'a StorageClass)>,
    /// The volumes with these storage classes, sorted by name. Upstream's order is that of a Go
    /// map, which is random.
    pub candidates: Vec<&'a PersistentVolume>,
    /// Unbound claims that the scheduler must not bind.
    pub immediate: Vec<&'a PersistentVolumeClaim>,
}

/// The objects to write in order to bind a pod's claims on a node (`PodVolumes`).
#[derive(Clone, Default, Debug)]
pub struct PodVolumes {
    /// Volumes, each with the key of its claim.
    pub bindings: Vec<(Arc<Object>, Key)>,
    /// Claims with the selected node, for which a volume must be created.
    pub provisions: Vec<Arc<Object>>,
}

impl PodVolumes {
    pub fn is_empty(&self) -> bool {
        self.bindings.is_empty() && self.provisions.is_empty()
    }

    /// All objects to write: first the volumes, then the claims.
    pub fn objects(&self) -> impl Iterator<Item = &Arc<Object>> {
        self.bindings.iter().map(|(volume, _)| volume).chain(&self.provisions)
    }
}

/// How many bytes a pod's claims request of a storage class, and how many are on offer.
#[derive(Clone, Copy, Default)]
pub struct StorageUse {
    pub requested: i64,
    pub capacity: i64,
}

/// Why a pod's volumes can't be used on a node. All that apply are reported, in this order.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Conflicts {
    pub of_affinity: bool,
    pub nothing_to_bind: bool,
    pub too_little_space: bool,
    pub no_such_volume: bool,
}

impl Conflicts {
    pub fn any(self) -> bool {
        self != Conflicts::default()
    }
}

impl Volumes {
    /// Adds or updates an object.
    pub fn set(&mut self, object: &Arc<Object>) {
        let key = object.key();
        self.assumed.remove(&key);
        self.objects.insert(key, object.clone());
    }

    pub fn remove(&mut self, object: &Object) {
        let key = object.key();
        self.assumed.remove(&key);
        self.objects.remove(&key);
    }

    /// Counts the claims of a pod that was placed on a node (`added`) or removed from it.
    pub fn count(&mut self, pod: &PodInfo, added: bool) {
        for used in pod.claims() {
            let key = pod.pod().claim_key(&used.name);
            let users = self.users.entry(key.clone()).or_insert(0);
            *users = if added { *users + 1 } else { *users - 1 };
            if *users == 0 {
                self.users.remove(&key);
            }
        }
    }

    /// Whether a counted pod uses the claim (`IsPVCUsedByPods`).
    pub fn is_used(&self, claim: &Key) -> bool {
        self.users.contains_key(claim)
    }

    pub fn claim(&self, namespace: &str, name: &str) -> Option<&PersistentVolumeClaim> {
        self.newest(&Key::new(Kind::PersistentVolumeClaim, namespace, name))?.as_persistent_volume_claim()
    }

    pub fn volume(&self, name: &str) -> Option<&PersistentVolume> {
        self.newest(&Key::new(Kind::PersistentVolume, "", name))?.as_persistent_volume()
    }

    pub fn class(&self, name: &str) -> Option<&StorageClass> {
        self.objects.get(&Key::new(Kind::StorageClass, "", name))?.as_storage_class()
    }

    pub fn csi_node(&self, node: &str) -> Option<&CsiNode> {
        self.objects.get(&Key::new(Kind::CsiNode, "", node))?.as_csi_node()
    }

    fn driver(&self, name: &str) -> Option<&CsiDriver> {
        self.objects.get(&Key::new(Kind::CsiDriver, "", name))?.as_csi_driver()
    }

    pub fn attachments(&self) -> impl Iterator<Item = &VolumeAttachment> {
        self.of_kind(Kind::VolumeAttachment).filter_map(|object| object.as_volume_attachment())
    }

    fn capacities(&self) -> impl Iterator<Item = &CsiStorageCapacity> {
        self.of_kind(Kind::CsiStorageCapacity).filter_map(|object| object.as_csi_storage_capacity())
    }

    /// All volumes, sorted by name.
    fn volumes(&self) -> impl Iterator<Item = &PersistentVolume> {
        self.of_kind(Kind::PersistentVolume).filter_map(|object| object.as_persistent_volume())
    }

    fn of_kind(&self, kind: Kind) -> impl Iterator<Item = &Arc<Object>> {
        let all = self.objects.range(Key::new(kind, "", "")..).take_while(move |(key, _)| key.kind() == kind);
        all.map(|(key, object)| self.assumed.get(key).unwrap_or(object))
    }

    fn newest(&self, key: &Key) -> Option<&Arc<Object>> {
        let known = self.objects.get(key)?;
        Some(self.assumed.get(key).unwrap_or(known))
    }

    /// The pod's claims, or why one of them can't be used (`podHasPVCs`, then
    /// `GetPodVolumeClaims`).
    pub fn claims_of(&self, pod: &PodInfo) -> Result<PodClaims<'_>, String> {
        let mut claims = PodClaims::default();
        for used in pod.claims() {
            let name = &used.name;
            let claim = match self.claim(pod.namespace(), name) {
                Some(claim) => claim,
                None if used.ephemeral => {
                    return Err(format!(
                        "waiting for ephemeral volume controller to create the persistentvolumeclaim \"{name}\""
                    ));
                }
                None => return Err(format!("persistentvolumeclaim \"{name}\" not found")),
            };
            if claim.status.phase == Some(ClaimPhase::Lost) {
                let volume = &claim.spec.volume_name;
                return Err(format!(
                    "persistentvolumeclaim \"{name}\" bound to non-existent persistentvolume \"{volume}\""
                ));
            }
            if claim.meta.is_deleting() {
                return Err(format!("persistentvolumeclaim \"{name}\" is being deleted"));
            }
            let meta = &pod.pod().meta;
            if used.ephemeral && claim.meta.controller().is_none_or(|owner| owner.uid != meta.uid) {
                let namespace = &meta.namespace;
                return Err(format!(
                    "PVC {namespace}/{name} was not created for pod {namespace}/{} (pod is not owner)",
                    meta.name
                ));
            }
            let class = self
                .class(&claim.class())
                .filter(|class| class.waits_for_consumer() && claim.spec.volume_name.is_empty());
            match class {
                _ if claim.is_fully_bound() => claims.bound.push(self.volume(&claim.spec.volume_name)),
                Some(class) => claims.delayed.push((claim, class)),
                None => claims.immediate.push(claim),
            }
        }
        if !claims.delayed.is_empty() {
            let of_class =
                |volume: &&PersistentVolume| claims.delayed.iter().any(|(_, class)| class.meta.name == *volume.class());
            claims.candidates = self.volumes().filter(of_class).collect();
        }
        Ok(claims)
    }

    /// Determines the conflicts on a node and the objects to write in order to bind the claims
    /// there (`FindPodVolumes`).
    pub fn find(&self, claims: &PodClaims<'_>, node: &Node) -> (Conflicts, PodVolumes) {
        let mut conflicts = Conflicts::default();
        let mut volumes = PodVolumes::default();
        check_bound(&claims.bound, &node.meta.labels, &mut conflicts);
        let (selected, mut to_match): (Vec<_>, Vec<_>) =
            claims.delayed.iter().copied().partition(|(claim, _)| claim.selected_node().is_some());
        if selected.iter().any(|(claim, _)| claim.selected_node() != Some(&node.meta.name)) {
            conflicts.nothing_to_bind = true;
            return (conflicts, volumes);
        }
        let mut to_provision = selected;
        // The smallest claim first, so that it does not take a volume that a larger one needs.
        to_match.order_by_key(|(claim, _)| claim.request());
        let mut taken = SortedSet::new();
        for (claim, class) in to_match {
            match find_matching(claim, claims.candidates.iter().copied(), Seeker::Node(&node.meta.labels), &taken) {
                None => to_provision.push((claim, class)),
                Some(volume) => {
                    taken.insert(volume.meta.name.clone());
                    let key = Key::new(Kind::PersistentVolumeClaim, &claim.meta.namespace, &claim.meta.name);
                    volumes.bindings.push((Arc::new(volume.bound_to(claim).into()), key));
                }
            }
        }
        for (claim, class) in to_provision {
            if !class.provisions() || !class.allows(&node.meta.labels) {
                conflicts.nothing_to_bind = true;
                break;
            }
            if !self.has_capacity(claim, class, &node.meta.labels) {
                conflicts.too_little_space = true;
                break;
            }
            volumes.provisions.push(Arc::new(claim.selected_for(&node.meta.name).into()));
        }
        (conflicts, volumes)
    }

    /// Whether the driver can create the claim's volume where the node can reach it
    /// (`hasEnoughCapacity`). Always true for drivers that don't report their capacity.
    fn has_capacity(&self, claim: &PersistentVolumeClaim, class: &StorageClass, node: &Labels) -> bool {
        !self.reports_capacity(class) || self.capacity_for(claim, class, node).is_some()
    }

    fn reports_capacity(&self, class: &StorageClass) -> bool {
        self.driver(&class.provisioner).is_some_and(CsiDriver::has_storage_capacity)
    }

    /// The first capacity by name that has room for the claim's volume where the node can reach it.
    /// Upstream takes an arbitrary one.
    fn capacity_for(
        &self,
        claim: &PersistentVolumeClaim,
        class: &StorageClass,
        node: &Labels,
    ) -> Option<&CsiStorageCapacity> {
        let suffices = |capacity: &&CsiStorageCapacity| {
            capacity.storage_class_name == class.meta.name
                && capacity.limit().is_some_and(|limit| limit.value() >= claim.request().value())
                && capacity.node_topology.as_ref().is_some_and(|selector| selector.matches(node))
        };
        self.capacities().find(suffices)
    }

    /// The storage that the pod's unbound claims would use on a feasible node, by class (upstream
    /// `VolumeBinding.Score`). Volumes that must be created count only if no claim gets an existing
    /// volume, and only if their driver reports its capacity.
    pub fn use_on(&self, claims: &PodClaims<'_>, node: &Node) -> SortedMap<Name, StorageUse> {
        let (_, volumes) = self.find(claims, node);
        let mut uses: SortedMap<Name, StorageUse> = SortedMap::new();
        for (claim, class) in &claims.delayed {
            let bound = volumes.bindings.iter().find(|(_, key)| claim.meta.name == *key.name());
            if let Some(volume) = bound.and_then(|(volume, _)| volume.as_persistent_volume()) {
                let of_class = uses.entry(class.meta.name.clone()).or_default();
                of_class.requested += claim.request().value();
                of_class.capacity += volume.capacity().value();
            } else if volumes.bindings.is_empty()
                && self.reports_capacity(class)
                && let Some(offered) = self.capacity_for(claim, class, &node.meta.labels)
            {
                let of_class = uses.entry(class.meta.name.clone()).or_default();
                of_class.requested += claim.request().value();
                // The new volumes of a class share one capacity.
                of_class.capacity = offered.capacity.map_or(0, |capacity| capacity.value());
            }
        }
        uses
    }

    /// Assumes these bindings.
    pub fn assume(&mut self, volumes: &PodVolumes) {
        for object in volumes.objects() {
            self.assumed.insert(object.key(), object.clone());
        }
    }

    /// Drops these assumptions.
    pub fn revert(&mut self, volumes: &PodVolumes) {
        for object in volumes.objects() {
            self.assumed.remove(&object.key());
        }
    }
}

/// Checks the bound volumes. Only the first conflict is reported.
fn check_bound(volumes: &[Option<&PersistentVolume>], node: &Labels, conflicts: &mut Conflicts) {
    for volume in volumes {
        match volume {
            None => conflicts.no_such_volume = true,
            Some(volume) if !volume.is_reachable_from(node) => conflicts.of_affinity = true,
            Some(_) => continue,
        }
        return;
    }
}

#[cfg(test)]
mod tests;
