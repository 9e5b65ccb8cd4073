//! The database file of a member, and the snapshots that it sends.
//!
//! The database survives the member's process. It holds the applied state, with the index and the
//! membership at that point (etcd `server/storage/backend` and `consistent_index`). Here it is
//! always as new as the last applied entry. A real file may lack the last 100 ms, which the log
//! then restores.

use std::sync::Arc;

use clustersim_base::planted::Bug;
use clustersim_base::{Index, Term};
use clustersim_protocol::wire::Member;
use clustersim_protocol::wire::raft::{Configuration, Snapshot};

use super::leases::LeaseExpiries;
use super::{Running, Store};
use crate::raft::{AppliedState, RaftRole};

/// The applied state of a member: the store, its leases and the membership.
#[derive(Clone)]
pub struct Database {
    store: Store,
    leases: LeaseExpiries,
    applied: Index,
    term: Term,
    configuration: Configuration,
    released: Index,
}

impl Database {
    pub(super) fn from_running(running: Running) -> Database {
        let Running { raft, store, mut leases, mut applied, released, config, .. } = running;
        leases.follow();
        if config.planted.has(Bug::AppliedTwice) {
            let before = Index(applied.0.saturating_sub(2).max(released.0));
            applied = if raft.entry_term(before).is_some() { before } else { applied };
        }
        let term = raft.entry_term(applied).expect("the log still has the last applied entry or its term");
        Database { store, leases, applied, term, configuration: raft.configuration().clone(), released }
    }

    /// The part of the log that the database contains.
    pub(super) fn applied(&self) -> AppliedState {
        AppliedState { index: self.applied, term: self.term, configuration: self.configuration.clone() }
    }

    /// Starts a member with this database.
    pub(super) fn open(self, running: &mut Running) {
        running.store = self.store;
        if running.config.planted.has(Bug::RevisionReused) {
            running.store.reuse_revisions();
        }
        (running.leases, running.applied, running.released) = (self.leases, self.applied, self.released);
    }
}

impl Running {
    /// A snapshot of everything that this member has applied.
    fn snapshot(&self) -> Snapshot {
        let index = self.applied;
        let term = self.raft.entry_term(index).expect("the log still has the last applied entry or its term");
        Snapshot {
            index,
            term,
            configuration: self.raft.configuration().clone(),
            state: Arc::new(self.store.snapshot()),
        }
    }

    /// Sends a snapshot to followers that need entries which are no longer in the log.
    #[cold]
    pub(super) fn send_snapshots(&mut self, wanted: &[Member]) {
        if self.raft.role() != RaftRole::Leader {
            return;
        }
        let snapshot = Arc::new(self.snapshot());
        for &member in wanted {
            self.raft.send_snapshot(member, snapshot.clone());
        }
    }

    /// Truncates the log after every `snapshot_count` applied entries. The database contains all
    /// removed entries. A heartbeat of a node leaves this to the next entry, since it takes time.
    pub(super) fn release_log(&mut self) {
        let is_due = self.applied.0 >= self.released.0 + self.config.snapshot_count;
        let is_large = self.config.snapshot_bytes.is_some_and(|most| self.unreleased_bytes > most);
        if (is_due || is_large) && self.keeps_database && !self.applied_heartbeat {
            let recent = if is_large { self.applied.0 - self.released.0 } else { u64::MAX };
            (self.released, self.unreleased_bytes) = (self.applied, 0);
            self.raft.release(self.applied, self.config.snapshot_catchup_entries.min(recent));
        }
    }
}
