//! Dynamic resource allocation: which claim has which devices.
//!
//! The scheduler keeps the allocations to itself, and writes no status of a ResourceClaim. A pod
//! gets its devices when it begins to count on a node, and a new leader allocates them again.
//!
//! Invariant: a device is in `used` if and only if exactly one allocation has it.

mod search;
mod specs;

use clustersim_base::{Map, Name, Set, SortedMap};
use clustersim_objects::cel::devices::DeviceSelector;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind, Object};
use search::Search;
pub use specs::gap;
use specs::{Claim, Device, Id, Slice};

use crate::PodInfo;

const CLASS: Kind = Kind::of_data("DeviceClass");
const CLAIM: Kind = Kind::of_data("ResourceClaim");
const TEMPLATE: Kind = Kind::of_data("ResourceClaimTemplate");
pub const SLICE: Kind = Kind::of_data("ResourceSlice");
pub const KINDS: [Kind; 4] = [CLASS, CLAIM, TEMPLATE, SLICE];

/// A ResourceClaim, or a pod with the name of the entry for which a template gives it a claim.
type ClaimId = (Key, Name);

#[derive(Clone, Default)]
pub struct Devices {
    classes: Map<Name, Vec<DeviceSelector>>,
    /// The ResourceClaims and their templates.
    claims: Map<Key, Claim>,
    /// By [`Slice::node`].
    slices: SortedMap<Name, SortedMap<Id, Slice>>,
    allocations: Map<ClaimId, Allocation>,
    used: Set<Id>,
    /// The claims of each pod that has its devices.
    holders: Map<Key, Vec<ClaimId>>,
    /// The pods that had a node before their claims or slices were known.
    early: SortedMap<Key, (PodInfo, Name)>,
}

#[derive(Clone)]
struct Allocation {
    devices: Vec<Id>,
    /// `None` if all nodes reach the devices.
    node: Option<Name>,
    pods: usize,
}

/// The claims of one pod.
pub struct PodClaims<'a>(Vec<(ClaimId, &'a Claim)>);

impl Devices {
    pub fn set(&mut self, object: &Object) {
        self.remove(object);
        match object.kind() {
            CLASS => _ = self.classes.insert(object.meta().name.clone(), specs::selectors(object.field("spec"))),
            SLICE => {
                let slice = Slice::of(object);
                self.slices.entry(slice.node.clone()).or_default().insert(slice.id.clone(), slice);
            }
            _ => _ = self.claims.insert(object.key(), Claim::of(object)),
        }
        for (pod, node) in std::mem::take(&mut self.early).into_values() {
            self.add_pod(&pod, &node);
        }
    }

    pub fn remove(&mut self, object: &Object) {
        match object.kind() {
            CLASS => _ = self.classes.remove(&object.meta().name),
            SLICE => {
                let of_node = self.slices.get_mut(object.field("spec").text("nodeName"));
                of_node.into_iter().for_each(|slices| slices.retain(|id, _| id[2] != object.meta().name));
            }
            _ => _ = self.claims.remove(&object.key()),
        }
    }

    /// False in the snapshots of those who don't read ResourceSlices.
    pub fn are_known(&self) -> bool {
        !self.slices.is_empty() || !self.classes.is_empty() || !self.claims.is_empty()
    }

    /// The error says why no node can have the pod.
    pub fn claims_of(&self, pod: &PodInfo) -> Result<PodClaims<'_>, String> {
        let mut all: Vec<(ClaimId, &Claim)> = Vec::new();
        for entry in pod.spec().resource_claims() {
            let key = |kind, field| Key::new(kind, pod.namespace(), entry.text(field));
            let (source, id) = if entry.has("resourceClaimName") {
                (key(CLAIM, "resourceClaimName"), (key(CLAIM, "resourceClaimName"), Name::default()))
            } else {
                (key(TEMPLATE, "resourceClaimTemplateName"), (pod.key.clone(), entry.text("name").into()))
            };
            let claim = self.claims.get(&source).ok_or_else(|| format!("could not find {source}"))?;
            if let Some(request) = claim.requests.iter().find(|request| !self.classes.contains_key(&request.class)) {
                return Err(format!("request {}: device class {} does not exist", request.name, request.class));
            }
            if all.iter().all(|(other, _)| *other != id) {
                all.push((id, claim));
            }
        }
        Ok(PodClaims(all))
    }

    /// The devices that a node reaches, in the order in which they are tried. Only the newest
    /// generation of a pool counts, and only if it is complete.
    fn reached_from(&self, node: &str) -> Vec<&Device> {
        let slices = SortedMap::from_iter([node, ""].into_iter().filter_map(|it| self.slices.get(it)).flatten());
        let slices = Vec::from_iter(slices.into_values());
        let mut devices = Vec::new();
        for pool in slices.chunk_by(|one, other| one.id[..2] == other.id[..2]) {
            let generation = pool.iter().map(|slice| slice.generation).max();
            let newest = Vec::from_iter(pool.iter().filter(|slice| Some(slice.generation) == generation));
            if newest.len() == newest[0].slices_of_pool {
                devices.extend(newest.into_iter().flat_map(|slice| &slice.devices));
            }
        }
        devices
    }

    /// Whether the claims that other pods have already are on this node.
    pub fn are_available(&self, claims: &PodClaims, node: &Name) -> bool {
        let mut allocated = claims.0.iter().filter_map(|(id, _)| self.allocations.get(id));
        allocated.all(|allocation| allocation.node.as_ref().is_none_or(|own| own == node))
    }

    pub fn can_allocate(&self, claims: &PodClaims, node: &Name) -> bool {
        self.allocate(claims, node).is_some()
    }

    /// The allocations for the claims that have none yet.
    fn allocate(&self, claims: &PodClaims, node: &Name) -> Option<Vec<(ClaimId, Allocation)>> {
        let open = claims.0.iter().filter(|(id, _)| !self.allocations.contains_key(id));
        let (ids, specs): (Vec<_>, Vec<_>) = open.cloned().unzip();
        let reached = self.reached_from(node);
        let allocation = |devices: Vec<&Device>| Allocation {
            node: devices.iter().any(|device| device.is_local).then(|| node.clone()),
            devices: devices.iter().map(|device| device.id.clone()).collect(),
            pods: 0,
        };
        let found = Search::run(&specs, &reached, &self.classes, &self.used)?;
        Some(ids.into_iter().zip(found.into_iter().map(allocation)).collect())
    }

    /// Does nothing for a pod that has its devices, or needs none.
    pub fn add_pod(&mut self, pod: &PodInfo, node: &Name) {
        if pod.spec().resource_claims().is_empty() || self.holders.contains_key(&pod.key) {
            return;
        }
        let found = self.claims_of(pod).ok().and_then(|claims| {
            let new = self.allocate(&claims, node)?;
            Some((Vec::from_iter(claims.0.into_iter().map(|(id, _)| id)), new))
        });
        let Some((ids, new)) = found else {
            self.early.insert(pod.key.clone(), (pod.clone(), node.clone()));
            return;
        };
        self.used.extend(new.iter().flat_map(|(_, allocation)| allocation.devices.iter().cloned()));
        self.allocations.extend(new);
        for id in &ids {
            self.allocations.get_mut(id).expect("all claims of the pod are allocated").pods += 1;
        }
        self.holders.insert(pod.key.clone(), ids);
    }

    /// Frees the devices of the claims that no other pod has.
    pub fn remove_pod(&mut self, pod: &Key) {
        if self.holders.is_empty() && self.early.is_empty() {
            return;
        }
        self.early.remove(pod);
        for id in self.holders.remove(pod).unwrap_or_default() {
            let allocation = self.allocations.get_mut(&id).expect("the claim of a holder is allocated");
            allocation.pods -= 1;
            if allocation.pods == 0 {
                for device in self.allocations.remove(&id).into_iter().flat_map(|it| it.devices) {
                    self.used.remove(&device);
                }
            }
        }
    }
}
