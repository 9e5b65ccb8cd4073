//! Chooses the devices for the claims of one pod on one node, as the allocator of
//! `k8s.io/dynamic-resource-allocation/structured` does: the first that fit, with backtracking.

use clustersim_base::{Map, Name, Set};
use clustersim_objects::cel::devices::DeviceSelector;

use super::specs::{Claim, Device, Id, Request};

/// The most devices of one claim (`AllocationResultsMaxSize`).
const MOST_DEVICES: usize = 32;
/// The real search gives up after ten seconds.
const MOST_STEPS: usize = 1_000_000;

/// The place for one device.
struct Slot<'a> {
    claim: usize,
    request: &'a Request,
    /// Positions in [`Search::devices`].
    candidates: Vec<usize>,
    /// Whether it follows another slot of its request. Its device then follows that slot's.
    is_further: bool,
}

pub struct Search<'a> {
    claims: &'a [&'a Claim],
    devices: &'a [&'a Device],
    slots: Vec<Slot<'a>>,
    chosen: Vec<usize>,
    steps: usize,
}

impl<'a> Search<'a> {
    /// The devices of each claim. `None` if the claims can't all be allocated.
    pub fn run(
        claims: &'a [&'a Claim],
        devices: &'a [&'a Device],
        classes: &Map<Name, Vec<DeviceSelector>>,
        used: &Set<Id>,
    ) -> Option<Vec<Vec<&'a Device>>> {
        let mut search = Search { claims, devices, slots: Vec::new(), chosen: Vec::new(), steps: 0 };
        for (number, claim) in claims.iter().enumerate() {
            let first = search.slots.len();
            for request in &claim.requests {
                search.add_slots(number, request, classes.get(&request.class)?, used)?;
            }
            if search.slots.len() - first > MOST_DEVICES {
                return None;
            }
        }
        if !search.fill() {
            return None;
        }
        let mut found = vec![Vec::new(); claims.len()];
        for (slot, device) in search.slots.iter().zip(&search.chosen) {
            found[slot.claim].push(devices[*device]);
        }
        Some(found)
    }

    fn add_slots(
        &mut self,
        claim: usize,
        request: &'a Request,
        class: &[DeviceSelector],
        used: &Set<Id>,
    ) -> Option<()> {
        let mut candidates = Vec::new();
        for (position, device) in self.devices.iter().enumerate() {
            if device.matches(class, &request.selectors).ok()? {
                candidates.push(position);
            }
        }
        let count = request.count.unwrap_or(candidates.len().max(1));
        candidates.retain(|position| !used.contains(&self.devices[*position].id));
        if candidates.len() < count {
            return None;
        }
        for number in 0..count {
            let candidates = candidates[number..=candidates.len() - count + number].to_vec();
            self.slots.push(Slot { claim, request, candidates, is_further: number > 0 });
        }
        Some(())
    }

    /// Fills the slots after those that have a device.
    fn fill(&mut self) -> bool {
        let next = self.chosen.len();
        if next == self.slots.len() {
            return true;
        }
        for device in self.slots[next].candidates.clone() {
            self.steps += 1;
            let is_in_order = !self.slots[next].is_further || self.chosen[next - 1] < device;
            if self.steps <= MOST_STEPS && is_in_order && !self.chosen.contains(&device) && self.agrees(next, device) {
                self.chosen.push(device);
                if self.fill() {
                    return true;
                }
                self.chosen.pop();
            }
        }
        false
    }

    /// Whether a device has the attributes that the earlier ones of its claim demand.
    fn agrees(&self, slot: usize, device: usize) -> bool {
        let claim = self.slots[slot].claim;
        self.claims[claim].constraints.iter().all(|constraint| {
            let applies = |slot: &Slot| {
                slot.claim == claim
                    && (constraint.requests.is_empty() || constraint.requests.contains(&slot.request.name))
            };
            let value_of = |device: usize| self.devices[device].attributes.get(&constraint.attribute);
            let earlier = self.slots.iter().zip(&self.chosen).find(|(slot, _)| applies(slot));
            let own = value_of(device);
            !applies(&self.slots[slot]) || (own.is_some() && earlier.is_none_or(|(_, other)| value_of(*other) == own))
        })
    }
}
