//! The leases of a store: the part of their state that all members share. The leader decides when
//! they expire (`member::leases`).

use clustersim_base::{Cause, Duration, Map, SortedMap, SortedSet};
use clustersim_protocol::wire::etcd::{EtcdError, LeaseId, LeaseRecord, StoreKey};

use super::Store;

/// The maximum TTL: etcd `server/lease/lessor.go`, `MaxLeaseTTL`.
const TTL_MAX: Duration = Duration::from_secs(9_000_000_000);

#[derive(Clone, Default)]
pub(super) struct StoredLeases {
    by_id: SortedMap<LeaseId, Lease>,
    /// The ids of leases that versions refer to. A version can outlive its lease.
    references: References,
}

#[derive(Clone)]
struct Lease {
    ttl: Duration,
    /// The remaining time as of the last checkpoint; zero means the full TTL.
    remaining: Duration,
    keys: SortedSet<StoreKey>,
}

/// A reference to a lease's id that fits into four bytes, as stored in a version. 0 means no lease.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct LeaseRef(u32);

impl LeaseRef {
    pub const NONE: LeaseRef = LeaseRef(0);
}

#[derive(Clone, Default)]
struct References {
    /// (lease id, number of versions that refer to it)
    ids: Vec<(LeaseId, u32)>,
    by_id: Map<LeaseId, LeaseRef>,
    free: Vec<LeaseRef>,
}

impl StoredLeases {
    pub fn exists(&self, id: LeaseId) -> bool {
        self.by_id.contains_key(&id)
    }

    /// Returns a reference for a new version, and counts it.
    pub fn add_reference(&mut self, id: LeaseId) -> LeaseRef {
        if id == LeaseId::default() {
            return LeaseRef::NONE;
        }
        let References { ids, by_id, free } = &mut self.references;
        let name = *by_id.entry(id).or_insert_with(|| {
            free.pop().unwrap_or_else(|| {
                ids.push((id, 0));
                LeaseRef(ids.len() as u32)
            })
        });
        let (named, uses) = &mut ids[name.0 as usize - 1];
        *named = id;
        *uses += 1;
        name
    }

    /// Call this when a version with this reference has been removed.
    pub fn remove_reference(&mut self, name: LeaseRef) {
        if name == LeaseRef::NONE {
            return;
        }
        let (id, uses) = &mut self.references.ids[name.0 as usize - 1];
        *uses -= 1;
        if *uses == 0 {
            self.references.by_id.remove(id);
            self.references.free.push(name);
        }
    }

    pub fn id(&self, name: LeaseRef) -> LeaseId {
        if name == LeaseRef::NONE { LeaseId::default() } else { self.references.ids[name.0 as usize - 1].0 }
    }

    pub fn attach(&mut self, id: LeaseId, key: &StoreKey) {
        if id != LeaseId::default() {
            let lease = self.by_id.get_mut(&id).expect("check() has made sure that the lease exists");
            lease.keys.insert(key.clone());
        }
    }

    pub fn detach(&mut self, id: LeaseId, key: &StoreKey) {
        if id != LeaseId::default()
            && let Some(lease) = self.by_id.get_mut(&id)
        {
            lease.keys.remove(key);
        }
    }

    pub fn restore(&mut self, record: &LeaseRecord) {
        self.by_id.insert(record.id, Lease { ttl: record.ttl, remaining: record.remaining, keys: SortedSet::new() });
    }
}

impl Store {
    /// Creates a lease.
    pub fn grant(&mut self, id: LeaseId, ttl: Duration) -> Result<(), EtcdError> {
        if ttl > TTL_MAX {
            return Err(EtcdError::LeaseTooLong);
        }
        if id == LeaseId::default() || self.leases.exists(id) {
            return Err(EtcdError::LeaseExists);
        }
        self.leases.restore(&LeaseRecord { id, ttl, remaining: Duration::ZERO });
        Ok(())
    }

    /// Revokes a lease and deletes its keys. This creates one revision if the lease has keys.
    pub fn revoke(&mut self, id: LeaseId, cause: Cause) -> Result<(), EtcdError> {
        let lease = self.leases.by_id.remove(&id).ok_or(EtcdError::LeaseNotFound)?;
        let revision = self.revision.next();
        // Delete in key order, which is the same on all members.
        for key in &lease.keys {
            let slot = self.find(key).expect("every attached key exists");
            self.delete_slot(slot, revision, cause);
        }
        Ok(())
    }

    /// Stores the remaining time of a lease for the next leader.
    pub fn checkpoint(&mut self, id: LeaseId, remaining: Duration) {
        if let Some(lease) = self.leases.by_id.get_mut(&id) {
            lease.remaining = remaining;
        }
    }

    pub fn lease(&self, id: LeaseId) -> Option<LeaseRecord> {
        self.leases.by_id.get(&id).map(|lease| LeaseRecord { id, ttl: lease.ttl, remaining: lease.remaining })
    }

    /// All leases, ordered by id.
    pub fn leases(&self) -> impl Iterator<Item = LeaseRecord> {
        self.leases.by_id.iter().map(|(&id, lease)| LeaseRecord { id, ttl: lease.ttl, remaining: lease.remaining })
    }

    /// The keys that are attached to a lease, sorted.
    pub fn lease_keys(&self, id: LeaseId) -> impl Iterator<Item = &StoreKey> {
        self.leases.by_id.get(&id).into_iter().flat_map(|lease| &lease.keys)
    }
}
