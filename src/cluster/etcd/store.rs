//! The multi-version key-value store, built from applied log entries. It follows etcd's `mvcc` and
//! `lease` packages (etcd.io docs v3.6, `learning/data_model.md`). There is no disk: all retained
//! versions are in memory, and the log provides durability.
//!
//! A mutation that changes something creates one revision, which all its changes share. Each key
//! keeps its versions since the last compaction, oldest first. Version number 0 marks a deletion.
//!
//! Invariant: equal sequences of mutations give equal stores. Members that have applied the same
//! entries can therefore be compared by a single number, [`Store::hash`].

mod changes;
mod counted;
mod keys;
mod leases;
mod range;
mod snapshot;
#[cfg(test)]
mod tests;
mod txn;

use std::sync::Arc;

pub use changes::KeyChange;
use clustersim_base::planted::{Bug, Planted};
use clustersim_base::{Cause, LazyOrder, Revision, SortedMap, SortedSet, key_hash, stable_hash};
use clustersim_protocol::wire::Member;
use clustersim_protocol::wire::etcd::{Alarm, EtcdError, KeyValue, LeaseId, StoreKey, Value};
use counted::CountedRevisions;
pub use counted::Rewrites;
use hashbrown::HashTable;
use keys::{KeySlot, KeyVersions, Version};
use leases::StoredLeases;
pub use txn::{Answered, put_bytes, validate};

/// The revision of an empty store (etcd `server/storage/mvcc/kvstore.go`).
const FIRST_REVISION: Revision = Revision(1);
/// The estimated size of a stored version without its key and value: revisions, version, lease and
/// encoding, in bytes.
const VERSION_OVERHEAD: u64 = 64;

/// The key-value store of one member, with its leases and alarms.
#[derive(Clone)]
pub struct Store {
    revision: Revision,
    compacted: Revision,
    /// The versions of all keys. Each key has a slot there; `by_key` and `ordered` map keys to
    /// slots.
    versions: KeyVersions,
    free: Vec<u32>,
    by_key: HashTable<u32>,
    ordered: LazyOrder<StoreKey, u32>,
    leases: StoredLeases,
    alarms: SortedSet<(Member, Alarm)>,
    /// The sum of the hashes of all changes ever made. Because it is a sum, the hash of an earlier
    /// revision can be computed by subtraction.
    hash: u64,
    bytes_in_use: u64,
    /// The size of the database file. The file never shrinks without a defragmentation, so this is
    /// the maximum that was ever in use.
    bytes_allocated: u64,
    /// The space of [`Store::count_rewrites`] since the last compaction.
    counted: CountedRevisions,
    /// The space of the old versions of objects that are only counted.
    counted_history: u64,
    /// The empty value, shared by all deletions.
    empty_value: Value,
    /// The empty key, shared by all free slots.
    empty_key: StoreKey,
    /// The branches that the current transaction takes. Kept here to reuse the allocation.
    branches: Vec<bool>,
    planted: Planted,
}

/// The hash of a key, and its slot if it has one.
#[derive(Clone, Copy)]
struct Search {
    hash: u64,
    slot: Option<u32>,
}

impl Default for Store {
    fn default() -> Store {
        Store::new()
    }
}

impl Store {
    pub fn new() -> Store {
        Store {
            revision: FIRST_REVISION,
            compacted: Revision::ZERO,
            versions: KeyVersions::default(),
            free: Vec::new(),
            by_key: HashTable::new(),
            ordered: LazyOrder::default(),
            leases: StoredLeases::default(),
            alarms: SortedSet::new(),
            hash: 0,
            bytes_in_use: 0,
            bytes_allocated: 0,
            counted: CountedRevisions::default(),
            counted_history: 0,
            empty_value: Value::bytes(&[]),
            empty_key: "".into(),
            branches: Vec::new(),
            planted: Planted::default(),
        }
    }

    /// Plants a bug.
    pub fn with(mut self, planted: Planted) -> Store {
        self.planted = planted;
        self
    }

    /// Adds the space of objects that are only counted.
    pub fn weighing(mut self, bytes: u64) -> Store {
        self.use_bytes(bytes);
        self
    }

    pub fn counted_history(&self) -> u64 {
        self.counted_history
    }

    /// The old versions of those objects take at least this space from now on.
    pub fn grow_counted_history(&mut self, bytes: u64) {
        self.use_bytes(bytes.saturating_sub(self.counted_history));
        self.counted_history = self.counted_history.max(bytes);
    }

    pub fn revision(&self) -> Revision {
        self.revision
    }

    /// The revision of the last compaction; 0 if there was none.
    pub fn compacted(&self) -> Revision {
        self.compacted
    }

    /// A hash of all changes ever made, including compacted ones.
    pub fn hash(&self) -> u64 {
        self.hash
    }

    /// The estimated size of etcd's database file in bytes.
    pub fn db_bytes(&self) -> u64 {
        self.bytes_allocated
    }

    /// The part of the database file that is in use, in bytes.
    pub fn db_bytes_in_use(&self) -> u64 {
        self.bytes_in_use
    }

    /// Shrinks the database file to the part that is in use.
    pub fn defragment(&mut self) {
        self.bytes_allocated = self.bytes_in_use;
    }

    /// All raised alarms, ordered by member.
    pub fn alarms(&self) -> impl Iterator<Item = (Member, Alarm)> {
        self.alarms.iter().copied()
    }

    /// Whether any member has raised this alarm.
    pub fn is_raised(&self, alarm: Alarm) -> bool {
        self.alarms.iter().any(|(_, raised)| *raised == alarm)
    }

    pub fn raise(&mut self, member: Member, alarm: Alarm) {
        self.alarms.insert((member, alarm));
    }

    pub fn disarm(&mut self) {
        self.alarms.clear();
    }

    /// Accounts for puts that are not simulated: they take revisions, and `bytes` until the last of
    /// these is compacted. The keys keep their old versions. Returns the last revision.
    pub fn count_rewrites(&mut self, count: u64, bytes: u64) -> Revision {
        self.revision = Revision(self.revision.0 + count);
        self.counted.add(self.revision, bytes);
        self.use_bytes(bytes);
        self.revision
    }

    /// Removes all versions that were superseded at or before `revision`.
    pub fn compact(&mut self, revision: Revision) -> Result<(), EtcdError> {
        if revision <= self.compacted {
            return Err(EtcdError::Compacted);
        }
        if revision > self.revision {
            return Err(EtcdError::FutureRevision);
        }
        self.compacted = revision;
        // Only keys that changed since the last compaction can have superseded versions or be
        // deleted.
        while let Some(freed) = self.drop_oldest_change(revision) {
            self.bytes_in_use -= freed;
        }
        self.bytes_in_use -= self.counted.compact(revision);
        Ok(())
    }

    /// For a planted bug: continues counting from the newest revision of a living key.
    pub fn reuse_revisions(&mut self) {
        let living = (0..self.versions.slots.len() as u32)
            .filter_map(|slot| self.versions.live(slot))
            .map(|version| version.modified);
        self.revision = living.max().unwrap_or(FIRST_REVISION);
    }

    /// Converts a version to the pair that clients see.
    fn pair(&self, slot: &KeySlot, version: &Version) -> KeyValue {
        KeyValue {
            key: slot.key.clone(),
            value: version.value.clone(),
            create_revision: version.created,
            mod_revision: version.modified,
            version: u64::from(version.number),
            lease: self.leases.id(version.lease),
            cause: version.cause,
        }
    }

    /// The slots in use, by key.
    fn ordered(&self) -> &SortedMap<StoreKey, u32> {
        let used = self.versions.slots.iter().zip(0..).filter(|(slot, _)| !Arc::ptr_eq(&slot.key, &self.empty_key));
        self.ordered.get(used.map(|(slot, number)| (slot.key.clone(), number)))
    }

    fn find(&self, key: &str) -> Option<u32> {
        self.search(key).slot
    }

    #[inline]
    fn search(&self, key: &str) -> Search {
        let hash = key_hash(key);
        Search { hash, slot: self.by_key.find(hash, |slot| self.versions.slot(*slot).has_key(key)).copied() }
    }

    /// The slot that a search for this key has found, or else a new one.
    fn slot_of(&mut self, key: &StoreKey, Search { hash, slot }: Search) -> u32 {
        if let Some(slot) = slot {
            return slot;
        }
        let slots = &mut self.versions.slots;
        let slot = match self.free.pop() {
            Some(slot) => {
                slots[slot as usize].key = key.clone();
                slot
            }
            None => {
                slots.push(KeySlot::new(key.clone()));
                slots.len() as u32 - 1
            }
        };
        self.by_key.insert_unique(hash, slot, |slot| key_hash(&self.versions.slot(*slot).key));
        self.ordered.set(key, Some(&slot));
        slot
    }

    fn count_bytes(&mut self, slot: u32, version: &Version) {
        self.use_bytes(version_bytes(&self.versions.slot(slot).key, version));
    }

    fn use_bytes(&mut self, bytes: u64) {
        self.bytes_in_use += bytes;
        self.bytes_allocated = self.bytes_allocated.max(self.bytes_in_use);
    }

    /// Adds a new version of a key.
    fn change(&mut self, slot: u32, key_hash: u64, version: Version) {
        self.revision = version.modified;
        self.hash = self.hash.wrapping_add(self.hash_of_change(key_hash, &version));
        self.count_bytes(slot, &version);
        self.versions.change(slot, version);
    }

    fn hash_of_change(&self, key_hash: u64, version: &Version) -> u64 {
        stable_hash(&(
            key_hash,
            version.value.hash(),
            version.modified.0 << 1 | u64::from(version.number == 0),
            self.leases.id(version.lease),
        ))
    }

    /// Puts a key. `None` keeps the key's value or lease; the key must then exist.
    fn put_key(
        &mut self,
        key: &StoreKey,
        search: Search,
        value: Option<&Value>,
        lease: Option<LeaseId>,
        revision: Revision,
        cause: Cause,
    ) {
        let slot = self.slot_of(key, search);
        let live = Some(self.versions.slot(slot)).filter(|slot| slot.is_live());
        let (created, number) = live.map_or((revision, 1), |live| (live.created, live.number.saturating_add(1)));
        let old_lease = live.map_or(LeaseId::default(), |live| self.leases.id(live.lease));
        let kept = || self.versions.live(slot).expect("check() has made sure that the key exists").value.clone();
        let value = value.map_or_else(kept, Value::clone);
        let lease = lease.unwrap_or(old_lease);
        if old_lease != lease {
            let key = &self.versions.slot(slot).key;
            self.leases.detach(old_lease, key);
            self.leases.attach(lease, key);
        }
        let version =
            Version { value, modified: revision, created, cause, number, lease: self.leases.add_reference(lease) };
        self.change(slot, search.hash, version);
    }

    /// Deletes the key of a slot. Returns false if it doesn't exist.
    fn delete_slot(&mut self, slot: u32, revision: Revision, cause: Cause) -> bool {
        let at = self.versions.slot(slot);
        if !at.is_live() {
            return false;
        }
        self.leases.detach(self.leases.id(at.lease), &at.key);
        let hash = key_hash(&at.key);
        self.change(slot, hash, snapshot::deletion(self.empty_value.clone(), revision, cause));
        true
    }

    /// Removes the versions that the oldest change made unreachable, and the slot if it is then
    /// empty. Returns their space, or `None` if the oldest change is after `revision`.
    fn drop_oldest_change(&mut self, revision: Revision) -> Option<u64> {
        let Store { versions, leases, compacted, planted, .. } = self;
        let mut bytes = 0;
        let too_far = |version: &Version| planted.has(Bug::CompactionTooFar) && version.modified == *compacted;
        let (at, is_empty) = versions.drop_oldest(revision, too_far, |key, gone| {
            leases.remove_reference(gone.lease);
            bytes += version_bytes(key, gone);
        })?;
        if is_empty {
            let key = self.versions.slot(at).key.clone();
            self.by_key.find_entry(key_hash(&key), |slot| *slot == at).expect("a used slot is in the index").remove();
            self.ordered.set(&key, None);
            self.versions.slots[at as usize].key = self.empty_key.clone();
            self.free.push(at);
        }
        Some(bytes)
    }
}

fn version_bytes(key: &str, version: &Version) -> u64 {
    key.len() as u64 + u64::from(version.value.size()) + VERSION_OVERHEAD
}
