//! A hash table from keys to the numbers of the slots that hold them.
//!
//! The keys stay in the slots, so an entry takes eight bytes. A search reads one place of the table
//! and one slot.
//!
//! A large table also notes its recent results in a small one. Successive searches usually read
//! different pages of memory, and the processor forgets where a page is sooner than its contents.

use std::sync::atomic::{AtomicU64, Ordering};

/// The hash of a key. For texts as long as keys, it is faster than `stable_hash`. It must be
/// the same in every process, because the hash of an etcd store includes it.
pub fn key_hash(key: &str) -> u64 {
    xxhash_rust::xxh3::xxh3_64(key.as_bytes())
}

/// From this number of places, a table notes its recent results.
const LARGE: usize = 8192;
const RECENT: usize = 256;

/// Open addressing with linear probing, at most three quarters full. The caller hashes the keys.
#[derive(Default)]
pub struct SlotIndex {
    /// The length is 0 or a power of two.
    entries: Vec<Entry>,
    len: usize,
    recent: Option<Box<Recent>>,
}

#[derive(Clone, Copy)]
struct Entry {
    /// The lower half of the hash. With it, the table can grow without reading any key.
    tag: u32,
    slot: u32,
}

impl Entry {
    const FREE: Entry = Entry { tag: 0, slot: u32::MAX };

    fn is_free(self) -> bool {
        self.slot == Entry::FREE.slot
    }

    fn to_bits(self) -> u64 {
        u64::from(self.tag) << 32 | u64::from(self.slot)
    }

    fn from_bits(bits: u64) -> Entry {
        Entry { tag: (bits >> 32) as u32, slot: bits as u32 }
    }
}

/// Copies of some entries of a table, each at the place that its tag selects. They are atomic only
/// so that a search can note them.
struct Recent([AtomicU64; RECENT]);

impl Recent {
    fn new() -> Recent {
        Recent(std::array::from_fn(|_| AtomicU64::new(Entry::FREE.to_bits())))
    }

    #[inline]
    fn get(&self, tag: u32) -> Option<u32> {
        let entry = Entry::from_bits(self.0[tag as usize % RECENT].load(Ordering::Relaxed));
        (entry.tag == tag && !entry.is_free()).then_some(entry.slot)
    }

    #[inline]
    fn note(&self, entry: Entry) {
        self.0[entry.tag as usize % RECENT].store(entry.to_bits(), Ordering::Relaxed);
    }
}

impl SlotIndex {
    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The place to which a number wraps around.
    #[inline]
    fn wrap(&self, number: usize) -> usize {
        number & self.entries.len().wrapping_sub(1)
    }

    #[inline]
    fn place(&self, hash: u64, has_key: impl Fn(u32) -> bool) -> Option<usize> {
        let tag = hash as u32;
        let mut at = self.wrap(tag as usize);
        loop {
            let entry = self.entries.get(at).filter(|entry| !entry.is_free())?;
            if entry.tag == tag && has_key(entry.slot) {
                return Some(at);
            }
            at = self.wrap(at + 1);
        }
    }

    /// The slot of a key. `has_key` says whether a slot holds it.
    #[inline]
    pub fn get(&self, hash: u64, has_key: impl Fn(u32) -> bool) -> Option<u32> {
        if let Some(slot) = self.recent.as_ref().and_then(|recent| recent.get(hash as u32))
            && has_key(slot)
        {
            return Some(slot);
        }
        let entry = self.entries[self.place(hash, has_key)?];
        self.note(entry);
        Some(entry.slot)
    }

    #[inline]
    fn note(&self, entry: Entry) {
        if let Some(recent) = &self.recent {
            recent.note(entry);
        }
    }

    /// Adds a key, which must not be in the table yet.
    pub fn insert(&mut self, hash: u64, slot: u32) {
        assert!(slot != Entry::FREE.slot, "there are fewer than 2^32 slots");
        self.reserve(1);
        let entry = Entry { tag: hash as u32, slot };
        self.put(entry);
        self.note(entry);
        self.len += 1;
    }

    /// Makes room for so many more keys.
    pub fn reserve(&mut self, more: usize) {
        if (self.len + more) * 4 > self.entries.len() * 3 {
            let grown = ((self.len + more) * 4).div_ceil(3).next_power_of_two().max(8);
            let old = std::mem::replace(&mut self.entries, vec![Entry::FREE; grown]);
            old.into_iter().filter(|entry| !entry.is_free()).for_each(|entry| self.put(entry));
            self.recent = (grown >= LARGE).then(|| Box::new(Recent::new()));
        }
    }

    fn put(&mut self, entry: Entry) {
        let mut at = self.wrap(entry.tag as usize);
        while !self.entries[at].is_free() {
            at = self.wrap(at + 1);
        }
        self.entries[at] = entry;
    }

    /// Removes the key in this slot. Panics if it is not in the table.
    pub fn remove(&mut self, hash: u64, slot: u32) {
        let mut gap = self.place(hash, |other| other == slot).expect("a filled slot is in the index");
        self.len -= 1;
        self.note(Entry { tag: hash as u32, ..Entry::FREE });
        // Later entries move into the gap, so that searches still find them.
        let mut at = self.wrap(gap + 1);
        while !self.entries[at].is_free() {
            // An entry may move unless its search begins after the gap.
            if self.wrap(at.wrapping_sub(self.entries[at].tag as usize)) >= self.wrap(at.wrapping_sub(gap)) {
                self.entries[gap] = self.entries[at];
                gap = at;
            }
            at = self.wrap(at + 1);
        }
        self.entries[gap] = Entry::FREE;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Set;
    use crate::random::Seed;

    /// Each key is its own slot. The hashes collide often, also at the end of the table.
    #[test]
    fn finds_what_a_set_has_after_any_changes() {
        let hash = |key: u32| u64::from((key % 23 * 3).wrapping_sub(9));
        for (keys, room) in [(3, 0), (12, 0), (100, 0), (100, LARGE)] {
            let mut stream = Seed(keys).stream("index");
            let (mut index, mut expected) = (SlotIndex::default(), Set::default());
            index.reserve(room);
            for _ in 0..2000 {
                let key = stream.below(keys) as u32;
                if expected.remove(&key) {
                    index.remove(hash(key), key);
                } else {
                    expected.insert(key);
                    index.insert(hash(key), key);
                }
                assert_eq!(index.get(hash(key), |slot| slot == key), expected.get(&key).copied());
                assert_eq!(index.len(), expected.len());
                for key in 0..keys as u32 {
                    assert_eq!(index.get(hash(key), |slot| slot == key), expected.get(&key).copied());
                }
            }
        }
    }
}
