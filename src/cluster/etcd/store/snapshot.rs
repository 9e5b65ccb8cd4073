//! Converts a store to a snapshot and back. The restored store is equal in everything that can be
//! observed, including its history. A real etcd also sends its whole database to a member that has
//! fallen behind.

use clustersim_base::{Cause, Revision, key_hash};
use clustersim_protocol::wire::Member;
use clustersim_protocol::wire::etcd::{Alarm, KeyValue, LeaseId, LeaseRecord, StoreSnapshot, Value};
use hashbrown::HashTable;

use super::keys::Version;
use super::leases::LeaseRef;
use super::{FIRST_REVISION, Store};

impl Store {
    /// Restores a store. If the snapshot has no history, its revision counts as compacted.
    pub fn from_snapshot(snapshot: &StoreSnapshot) -> Store {
        let mut store = Store::new();
        store.revision = snapshot.revision.max(FIRST_REVISION);
        store.compacted = match snapshot.revision {
            _ if !snapshot.history.is_empty() => snapshot.compacted,
            FIRST_REVISION | Revision::ZERO => Revision::ZERO,
            revision => revision,
        };
        store.hash = snapshot.hash;
        store.versions.reserve(snapshot.kvs.len());
        store.by_key = HashTable::with_capacity(snapshot.kvs.len());
        store.alarms = snapshot.alarms.iter().copied().collect();
        snapshot.leases.iter().for_each(|lease| store.leases.restore(lease));
        for kv in &snapshot.kvs {
            assert!(
                kv.mod_revision <= store.revision,
                "key {} in a snapshot at revision {} has the later revision {}",
                kv.key,
                store.revision,
                kv.mod_revision
            );
            let (slot, version) = store.restore(kv);
            store.versions.set_base(slot, version);
        }
        for kv in &snapshot.history {
            let (slot, version) = store.restore(kv);
            store.versions.change(slot, version);
        }
        for slot in &store.versions.slots {
            // Only the newest version of a key attaches it to a lease. Older versions may refer to
            // leases that no longer exist.
            let lease = if slot.is_live() { store.leases.id(slot.lease) } else { LeaseId::default() };
            store.leases.attach(lease, &slot.key);
        }
        store
    }

    /// The whole store, with its history.
    pub fn snapshot(&self) -> StoreSnapshot {
        let history = self.versions.since(Revision::ZERO).map(|(slot, version, _)| self.pair(slot, version));
        StoreSnapshot {
            revision: self.revision,
            history: history.collect(),
            alarms: self.alarms.iter().copied().collect(),
            hash: self.hash,
            ..self.snapshot_at_compaction(self.leases().collect(), Vec::new())
        }
    }

    /// The newest state of the store, without its history.
    pub fn newest(&self) -> StoreSnapshot {
        let state = self
            .ordered()
            .values()
            .filter_map(|&slot| self.versions.live(slot).map(|version| self.pair(self.versions.slot(slot), version)));
        StoreSnapshot {
            revision: self.revision,
            compacted: self.revision,
            kvs: state.collect(),
            leases: self.leases().collect(),
            ..StoreSnapshot::default()
        }
    }

    /// The store as it was at the last compaction. Leases and alarms have no revisions, so the
    /// caller provides them.
    pub fn snapshot_at_compaction(&self, leases: Vec<LeaseRecord>, alarms: Vec<(Member, Alarm)>) -> StoreSnapshot {
        let revision = self.compacted;
        let state = self.ordered().values().filter_map(|&slot| {
            self.versions.at(slot, revision).map(|version| self.pair(self.versions.slot(slot), version))
        });
        StoreSnapshot {
            revision,
            compacted: revision,
            kvs: state.collect(),
            history: Vec::new(),
            leases,
            alarms,
            hash: self.versions.since(Revision::ZERO).fold(self.hash, |hash, (slot, version, _)| {
                hash.wrapping_sub(self.hash_of_change(key_hash(&slot.key), version))
            }),
        }
    }

    /// Creates the slot and the version for a pair of a snapshot.
    fn restore(&mut self, kv: &KeyValue) -> (u32, Version) {
        let slot = self.slot_of(&kv.key, self.search(&kv.key));
        let lease = self.leases.add_reference(kv.lease);
        let version = Version {
            value: kv.value.clone(),
            modified: kv.mod_revision,
            created: kv.create_revision,
            cause: kv.cause,
            number: u32::try_from(kv.version).unwrap_or(u32::MAX),
            lease,
        };
        self.count_bytes(slot, &version);
        (slot, version)
    }
}

/// The version that marks a deletion. It has neither a value nor a lease.
pub(super) fn deletion(empty_value: Value, revision: Revision, cause: Cause) -> Version {
    Version { value: empty_value, modified: revision, created: Revision::ZERO, cause, number: 0, lease: LeaseRef::NONE }
}
