//! Invariant 17: a lease does not end early, and its keys end with it.
//!
//! A lease that no client revokes must last at least its TTL, counted from when the client sent the
//! last successful keep-alive. It may last longer, because a new leader restarts the TTL. A key
//! with a lease is deleted when the lease ends and not before, unless a client deletes it.
//!
//! The end of a lease is recognised by its keys: a revision deletes one of them although no client
//! can have requested that. The same revision must then delete all keys of the lease.

use clustersim_base::{Duration, Map, Revision, SortedSet, Time};
use clustersim_protocol::wire::etcd::{LeaseId, StoreSnapshot};
use clustersim_protocol::wire::history::Key;

use crate::engine::checks::{Breach, breach};

const MILLION: u64 = 1_000_000;

/// The leases that clients reported, and their keys.
#[derive(Clone, Default)]
pub struct ReportedLeases {
    leases: Map<LeaseId, Lease>,
    lease_of: Map<Key, LeaseId>,
    /// Leases that ended in the revision that is being checked.
    ending: Vec<LeaseId>,
    clocks_ppm: u64,
}

#[derive(Clone, Default)]
struct Lease {
    /// The lease must not end before this time.
    until: Time,
    revoking: bool,
    ended: Option<(Time, Revision)>,
    keys: SortedSet<Key>,
}

impl ReportedLeases {
    /// Sets how much faster than true time the leader's clock may run, in parts per million.
    pub fn tolerate(&mut self, ppm: u64) {
        self.clocks_ppm = ppm;
    }

    pub fn alive(&mut self, now: Time, id: LeaseId, ttl: Duration, asked: Duration, violations: &mut Vec<Breach>) {
        // The client's clock measured `asked`, and the leader's clock measures the TTL. Both may be
        // wrong.
        let sent = now - asked.scale(MILLION + self.clocks_ppm, MILLION);
        let lease = self.leases.entry(id).or_default();
        lease.until = lease.until.max(sent + ttl.scale(MILLION, MILLION + self.clocks_ppm));
        if let Some((at, revision)) = lease.ended.filter(|(at, _)| *at < sent) {
            violations.push(breach!(
                "lease {} was kept alive at {sent}, but had ended at {at} with revision {revision}",
                id.0
            ));
        }
    }

    pub fn revoking(&mut self, id: LeaseId) {
        self.leases.entry(id).or_default().revoking = true;
    }

    pub fn put(&mut self, key: Key, id: LeaseId, revision: Revision, violations: &mut Vec<Breach>) {
        self.detach(key);
        if id == LeaseId::default() {
            return;
        }
        let lease = self.leases.entry(id).or_default();
        if let Some((_, ended)) = lease.ended {
            violations.push(breach!(
                "revision {revision} gives key {} lease {}, which ended with revision {ended}",
                key.0,
                id.0
            ));
        }
        lease.keys.insert(key);
        self.lease_of.insert(key, id);
    }

    /// Checks the deletion of a key. `maybe_requested`: a client may have deleted the key itself.
    pub fn deleted(
        &mut self,
        now: Time,
        key: Key,
        maybe_requested: bool,
        revision: Revision,
        violations: &mut Vec<Breach>,
    ) {
        let Some(id) = self.detach(key) else { return };
        let lease = self.leases.entry(id).or_default();
        if maybe_requested || lease.ended.is_some() {
            return;
        }
        lease.ended = Some((now, revision));
        self.ending.push(id);
        if now < lease.until && !lease.revoking {
            let until = lease.until;
            violations.push(breach!(
                "revision {revision} deletes key {} without a client's request; \
                 its lease {} must not end before {until}",
                key.0,
                id.0
            ));
        }
    }

    /// Call this after all changes of a revision. Every lease that ended must have lost all its
    /// keys.
    pub fn revision_complete(&mut self, revision: Revision, violations: &mut Vec<Breach>) {
        for id in self.ending.drain(..) {
            if let Some(key) = self.leases.get(&id).and_then(|lease| lease.keys.first()) {
                violations.push(breach!(
                    "lease {} ended with revision {revision}, but its key {} still exists",
                    id.0,
                    key.0
                ));
            }
        }
    }

    /// After a restore from a snapshot, a new leader gives all leases their full TTL again.
    pub fn restored(&mut self, snapshot: &StoreSnapshot) {
        *self = ReportedLeases { clocks_ppm: self.clocks_ppm, ..ReportedLeases::default() };
        for kv in &snapshot.kvs {
            if let Some(key) = Key::of(&kv.key) {
                self.put(key, kv.lease, snapshot.revision, &mut Vec::new());
            }
        }
    }

    fn detach(&mut self, key: Key) -> Option<LeaseId> {
        let id = self.lease_of.remove(&key)?;
        self.leases.entry(id).or_default().keys.remove(&key);
        Some(id)
    }
}
