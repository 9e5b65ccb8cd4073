//! The index by which an informer cache finds the slot of an object.

use hashbrown::HashTable;

use crate::base::stable_hash;
use crate::objects::{Key, Stored};

/// Slots by the keys of their objects. The keys stay in the slots, so an entry takes eight bytes,
/// and the index of a large cluster fits the processor's cache.
#[derive(Default)]
pub(super) struct SlotsByKey(HashTable<Entry>);

#[derive(Clone, Copy)]
struct Entry {
    /// Part of the key's hash. With it, the table can grow without reading any key.
    tag: u32,
    slot: u32,
}

fn tag_of(key: &Key) -> u32 {
    stable_hash(key) as u32
}

/// The table uses both the lowest and the highest bits of a hash.
fn spread(tag: u32) -> u64 {
    u64::from(tag) << 32 | u64::from(tag)
}

impl SlotsByKey {
    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn reserve(&mut self, additional: usize) {
        self.0.reserve(additional, |entry| spread(entry.tag));
    }

    pub fn get(&self, key: &Key, slots: &[Option<Stored>]) -> Option<u32> {
        let tag = tag_of(key);
        let has_key = |slot: u32| slots[slot as usize].as_ref().is_some_and(|stored| stored.key == *key);
        self.0.find(spread(tag), |entry| entry.tag == tag && has_key(entry.slot)).map(|entry| entry.slot)
    }

    /// Like [`SlotsByKey::get`], for the text of a key. A key has the hash of its text.
    pub fn get_by_path(&self, path: &str, slots: &[Option<Stored>]) -> Option<u32> {
        let tag = stable_hash(path) as u32;
        let has_path = |slot: u32| slots[slot as usize].as_ref().is_some_and(|stored| **stored.key.path() == *path);
        self.0.find(spread(tag), |entry| entry.tag == tag && has_path(entry.slot)).map(|entry| entry.slot)
    }

    /// The key must not be in the index yet.
    pub fn insert(&mut self, key: &Key, slot: u32) {
        let tag = tag_of(key);
        self.0.insert_unique(spread(tag), Entry { tag, slot }, |entry| spread(entry.tag));
    }

    pub fn remove(&mut self, key: &Key, slot: u32) {
        let found = self.0.find_entry(spread(tag_of(key)), |entry| entry.slot == slot);
        found.ok().expect("a filled slot is in the index").remove();
    }
}
