//! Collections of stored objects.

use clustersim_base::Order;
use clustersim_base::name::same_text;
use clustersim_base::{LazyOrder, SortedMap, key_hash};
use hashbrown::HashTable;

use super::{Key, Stored};

/// One version of each object, in numbered slots. An object keeps its slot until it is removed.
#[derive(Clone, Default)]
pub struct ObjectSlots {
    slots: Vec<Option<Stored>>,
    free: Vec<u32>,
    /// The filled slots, by the hashes of their keys.
    index: HashTable<u32>,
}

impl ObjectSlots {
    pub fn len(&self) -> usize {
        self.index.len()
    }

    pub fn is_empty(&self) -> bool {
        self.index.is_empty()
    }

    /// Makes room for so many objects, and for some that will follow.
    pub fn reserve(&mut self, more: usize) {
        self.slots.reserve_exact(more + more / 8 + 1);
        self.index.reserve(more, hash_in(&self.slots));
    }

    /// The slot of the object whose key has this text.
    pub fn find(&self, path: &str) -> Option<u32> {
        self.index.find(key_hash(path), |slot| same_text(self[*slot].key.path(), path)).copied()
    }

    /// Adds an object whose key has no slot yet. Returns its slot.
    pub fn add(&mut self, stored: Stored) -> u32 {
        let slot = self.free.pop().unwrap_or_else(|| {
            self.slots.push(None);
            u32::try_from(self.slots.len() - 1).expect("there are fewer than 2^32 objects")
        });
        self.index.insert_unique(key_hash(stored.key.path()), slot, hash_in(&self.slots));
        self.slots[slot as usize] = Some(stored);
        slot
    }

    /// Stores another version of the object in a slot. Returns the previous one.
    pub fn replace(&mut self, slot: u32, stored: Stored) -> Stored {
        self.slots[slot as usize].replace(stored).expect(FILLED)
    }

    pub fn remove(&mut self, slot: u32) -> Stored {
        let stored = self.slots[slot as usize].take().expect(FILLED);
        let entry = self.index.find_entry(key_hash(stored.key.path()), |other| *other == slot);
        entry.expect("a filled slot is in the index").remove();
        self.free.push(slot);
        stored
    }

    /// Panics if the index or the list of free slots doesn't match the slots.
    pub fn check(&self) {
        assert_eq!(self.unordered().count(), self.len(), "every key has an object");
        assert_eq!(self.free.len() + self.len(), self.slots.len(), "every slot is free or filled");
        assert!(self.unordered().all(|(stored, slot)| self.find(stored.key.path()) == Some(slot)), "by key");
    }

    /// All objects with their slots, in an order that must not reach an output.
    pub fn unordered(&self) -> impl Iterator<Item = (&Stored, u32)> {
        self.slots.iter().zip(0..).filter_map(|(stored, slot)| Some((stored.as_ref()?, slot)))
    }
}

const FILLED: &str = "the slot of an object is filled";

/// Hashes the key in a slot when the index grows.
fn hash_in(slots: &[Option<Stored>]) -> impl Fn(&u32) -> u64 {
    |slot| key_hash(slots[*slot as usize].as_ref().expect(FILLED).key.path())
}

impl std::ops::Index<u32> for ObjectSlots {
    type Output = Stored;

    fn index(&self, slot: u32) -> &Stored {
        self.slots[slot as usize].as_ref().expect(FILLED)
    }
}

/// One version of each object, found by its key.
#[derive(Clone, Default)]
pub struct ObjectsByKey {
    slots: ObjectSlots,
    order: LazyOrder<Key, Stored>,
}

impl ObjectsByKey {
    pub fn reserve(&mut self, more: usize) {
        self.slots.reserve(more);
    }

    pub fn get(&self, key: &Key) -> Option<&Stored> {
        self.slots.find(key.path()).map(|slot| &self.slots[slot])
    }

    pub fn slots(&self) -> &ObjectSlots {
        &self.slots
    }

    /// Stores a version, or removes the object. Returns the previous version.
    pub fn set(&mut self, key: &Key, new: Option<Stored>) -> Option<Stored> {
        self.set_in_slot(key, new)?.1
    }

    /// Like [`ObjectsByKey::set`], but also returns the slot that the object has or had. `None` if
    /// there is neither version.
    pub fn set_in_slot(&mut self, key: &Key, new: Option<Stored>) -> Option<(u32, Option<Stored>)> {
        self.order.set(key, new.as_ref());
        match (self.slots.find(key.path()), new) {
            (Some(slot), Some(new)) => Some((slot, Some(self.slots.replace(slot, new)))),
            (Some(slot), None) => Some((slot, Some(self.slots.remove(slot)))),
            (None, new) => Some((self.slots.add(new?), None)),
        }
    }

    /// All objects in an order that must not reach an output.
    pub fn unordered(&self) -> impl Iterator<Item = &Stored> {
        self.slots.unordered().map(|(stored, _)| stored)
    }

    /// Some objects, in key order. Unlike [`ObjectsByKey::sorted`], it leaves no index behind.
    pub fn select(&self, is_wanted: impl Fn(&Stored) -> bool) -> Vec<&Stored> {
        let wanted = self.unordered().filter(|stored| is_wanted(stored));
        let mut wanted: Vec<(&str, &Stored)> = wanted.map(|stored| (&**stored.key.path(), stored)).collect();
        wanted.order_by_key(|(path, _)| *path);
        wanted.into_iter().map(|(_, stored)| stored).collect()
    }

    /// All objects in key order. The first call sorts them, and later changes take longer.
    pub fn sorted(&self) -> &SortedMap<Key, Stored> {
        self.order.get(self.unordered().map(|stored| (stored.key.clone(), stored.clone())))
    }
}
