//! Applies committed entries to the store, in log order and with the same result on every member.
//! Also handles the consequences on this member: it notifies watchers, answers the requests of its
//! own clients, starts the expiry of leases if it is the leader, and truncates the log.

use std::sync::Arc;

use clustersim_base::planted::Bug;
use clustersim_base::{Cause, Duration, Index, Revision, Time};
use clustersim_protocol::wire::etcd::{Alarm, Answer, Applied, Command, EtcdError, LeaseRecord, Mutation, Txn};
use clustersim_protocol::wire::raft::{Entry, Snapshot};
use clustersim_protocol::wire::{Address, Fact, Outbox, What, Work, fact::Subject};

use super::leases::LeaseExpiries;
use super::{LATENCIES_MAX, Running};
use crate::raft::RaftRole;
use crate::store::{self, Store};

/// The size of a lease for the space quota (etcd `server/storage/quota.go`, `leaseOverhead`).
const LEASE_BYTES: u64 = 64;
/// The CPU time for deleting an old version (our choice).
const COMPACTION_PER_REVISION: Duration = Duration::from_micros(10);

impl Running {
    /// Applies the entries that were read from disk after a start. They are not reported, because
    /// the observer and the clients received them before the restart.
    pub(super) fn replay(&mut self) {
        let mut ready = self.ready.take().unwrap_or_default();
        if let Some(snapshot) = ready.restore.take() {
            self.restore(&snapshot);
        }
        for entry in ready.committed.iter().flat_map(|run| &**run) {
            drop(self.apply_entry(entry, false));
        }
        assert!(
            ready.messages.is_empty() && ready.persist.is_none(),
            "a member that has just started has nothing to send or to write"
        );
        self.ready = Some(ready);
    }

    /// Replaces the state by a snapshot's. Watchers continue from the snapshot's history if it goes
    /// back far enough.
    #[cold]
    pub(super) fn restore(&mut self, snapshot: &Snapshot) {
        let last_reported = self.store.revision();
        self.store =
            Store::from_snapshot(&snapshot.state).with(self.config.planted).weighing(self.config.counted.bytes);
        self.applied = snapshot.index;
        self.revision_entries.clear();
        self.configurations = vec![(snapshot.index, snapshot.configuration.clone())];
        self.leases = LeaseExpiries::new(self.config.clone());
        self.watchers.fall_behind(last_reported);
    }

    /// Applies committed entries.
    #[inline(never)]
    pub(super) fn apply(&mut self, entries: &[Entry], out: &mut Outbox) {
        for entry in entries {
            // The latency of a heartbeat says nothing about that of other writes.
            self.applied_heartbeat = entry.is_heartbeat();
            if !self.applied_heartbeat {
                self.measure(entry.index);
            }
            let (before, compacted) = (self.store.revision(), self.store.compacted());
            let client = entry.command.as_ref().and_then(|command| {
                let mine = command.origin == self.me;
                if mine { self.proposals.answered(command.number) } else { None }
            });
            let result = self.apply_entry(entry, client.is_some());
            let Some(command) = &entry.command else { continue };
            out.because(command.cause);
            if self.store.revision() > before {
                self.report_revision(entry, command, out);
            }
            if let Some((conn, id)) = client {
                self.respond(conn, id, result, out);
            }
            if self.config.has_costs && self.store.compacted() > compacted {
                out.compute(Work::Shared { cpu: COMPACTION_PER_REVISION * (self.store.compacted().0 - compacted.0) });
            }
            if let (Mutation::Compact { revision }, RaftRole::Leader) = (&command.mutation, self.raft.role())
                && *revision == self.store.compacted()
            {
                let subject = Subject::Actor(Address::Etcd(self.me));
                out.record(Fact::new(subject, What::Compacted { revision: *revision }));
            }
        }
    }

    /// Reports the revision that an entry created to the watchers and the observer. Its changes are
    /// collected only if one of them needs them.
    fn report_revision(&mut self, entry: &Entry, command: &Command, out: &mut Outbox) {
        let revision = self.store.revision();
        let capped = self.store.is_raised(Alarm::NoSpace);
        let needs_changes = out.needs_changes(revision) || capped;
        let mut events = Vec::with_capacity(usize::from(needs_changes));
        if needs_changes || !self.watchers.is_empty() {
            for change in self.store.changes_since(revision) {
                self.watchers.notify(&change);
                if needs_changes {
                    events.push(change.event());
                }
            }
        }
        let (hash, cause) = (self.store.hash(), command.cause);
        out.applied(Applied { index: entry.index, revision, term: entry.term, cause, hash, capped, events });
    }

    /// Applies one entry. `wants_answer` is true if a client of this member waits for the
    /// result.
    fn apply_entry(&mut self, entry: &Entry, wants_answer: bool) -> Result<Answer, EtcdError> {
        assert_eq!(entry.index, self.applied.next(), "entries must be applied in log order");
        self.applied = entry.index;
        if self.config.snapshot_bytes.is_some() {
            self.unreleased_bytes += entry.size();
        }
        let changed = entry.change.as_ref().is_some_and(|change| self.change_membership(change));
        let Some(command) = &entry.command else { return Err(EtcdError::Unavailable) };
        let before = self.store.revision();
        let result = match &command.mutation {
            Mutation::Counted { bytes } => {
                self.store.count_rewrites(1, *bytes);
                Err(EtcdError::Unavailable)
            }
            Mutation::Txn(txn) => self.apply_txn(txn, command.cause, wants_answer),
            // With corrupt data, leases must not end and the history must not be compacted, as
            // neither would repair anything (etcd `applierV3Corrupt`).
            Mutation::LeaseGrant { .. } | Mutation::LeaseRevoke { .. } | Mutation::Compact { .. }
                if self.store.is_raised(Alarm::Corrupt) =>
            {
                Err(EtcdError::Corrupt)
            }
            Mutation::LeaseGrant { .. } if self.is_capped() => Err(EtcdError::NoSpace),
            Mutation::LeaseGrant { id, ttl } => self.store.grant(*id, *ttl).map(|()| {
                let lease = LeaseRecord { id: *id, ttl: *ttl, remaining: Default::default() };
                self.leases.granted(entry.index, &lease, self.now);
                Answer::LeaseGranted { ttl: *ttl }
            }),
            Mutation::LeaseRevoke { id } => {
                let lease = self.store.lease(*id);
                self.store.revoke(*id, command.cause).map(|()| {
                    self.leases.revoked(entry.index, lease.expect("a revoked lease existed before"));
                    Answer::LeaseRevoked
                })
            }
            Mutation::LeaseCheckpoint(remaining) => {
                for &(id, remaining) in &**remaining {
                    self.store.checkpoint(id, remaining);
                    if let Some(lease) = self.store.lease(id) {
                        self.leases.checkpointed(&lease, self.now);
                    }
                }
                Err(EtcdError::Unavailable)
            }
            Mutation::Alarm { member, alarm } => {
                self.leases.alarms_changed(entry.index, self.store.alarms().collect());
                self.store.raise(*member, *alarm);
                if *member == self.me {
                    self.alarm_proposed = None;
                }
                Ok(Answer::Alarms(self.store.alarms().collect()))
            }
            Mutation::AlarmDisarm => {
                let alarms: Vec<_> = self.store.alarms().collect();
                self.leases.alarms_changed(entry.index, alarms.clone());
                self.store.disarm();
                Ok(Answer::Alarms(alarms))
            }
            Mutation::Membership(_) if changed => Ok(Answer::Members(self.raft.configuration().clone())),
            Mutation::Membership(_) => Err(EtcdError::UnhealthyCluster),
            Mutation::Compact { revision } => self.compact(*revision).map(|()| Answer::Compacted),
        };
        if self.store.revision() > before && !self.keeps_database {
            self.revision_entries.push_back(entry.index);
        }
        result
    }

    /// Applies a transaction. Under a NOSPACE alarm, all members reject puts. A member whose own
    /// database is full still applies the put, because the others do, but returns `NoSpace` to its
    /// client (etcd `server/etcdserver/apply`, `applierV3Capped` and `quotaApplierV3`).
    fn apply_txn(&mut self, txn: &Txn, cause: Cause, wants_answer: bool) -> Result<Answer, EtcdError> {
        if self.store.alarms().next().is_some() {
            if self.store.is_raised(Alarm::Corrupt) {
                return Err(EtcdError::Corrupt);
            }
            if self.is_capped() && store::put_bytes(txn) > 0 {
                return Err(EtcdError::NoSpace);
            }
        }
        let has_space = self.has_space(|| store::put_bytes(txn));
        let (succeeded, answers) = self.store.txn(txn, cause, wants_answer)?;
        if has_space { Ok(Answer::Txn { succeeded, answers }) } else { Err(EtcdError::NoSpace) }
    }

    fn is_capped(&self) -> bool {
        self.store.is_raised(Alarm::NoSpace) && !self.config.planted.has(Bug::NoSpaceIgnored)
    }

    /// Whether any request fits into the member's quota, also after `more` bytes.
    pub(super) fn is_far_from_quota(&self, more: u64) -> bool {
        let coming = self.config.counted.history_bytes.saturating_sub(self.store.counted_history());
        self.store.db_bytes() + coming + more + 2 * (self.config.max_request_bytes as u64)
            < self.config.quota_backend_bytes
    }

    /// Whether this many bytes fit into the member's quota. If not, proposes an alarm.
    fn has_space(&mut self, bytes: impl FnOnce() -> u64) -> bool {
        if self.config.counted.history_bytes > 0 {
            self.store.grow_counted_history(self.config.counted.history_at(self.now));
        }
        let (used, quota) = (self.store.db_bytes(), self.config.quota_backend_bytes);
        // Skip the computation for databases that are far from full.
        if self.is_far_from_quota(0) {
            return true;
        }
        let bytes = bytes();
        let fits = bytes == 0 || used + bytes < quota;
        if !fits {
            self.raise_no_space();
        }
        fits
    }

    /// Whether the mutation fits into this member's quota. If not, it is rejected before it is
    /// proposed (etcd `server/etcdserver/api/v3rpc/quota.go`).
    pub(super) fn fits(&mut self, mutation: &Mutation) -> bool {
        let fits = match mutation {
            Mutation::Txn(txn) => self.has_space(|| store::put_bytes(txn)),
            Mutation::LeaseGrant { .. } => self.has_space(|| LEASE_BYTES),
            _ => true,
        };
        fits || self.config.planted.has(Bug::NoSpaceIgnored)
    }

    /// Proposes a NOSPACE alarm, unless one is already proposed or raised.
    fn raise_no_space(&mut self) {
        let alarm = (self.me, Alarm::NoSpace);
        let is_proposed = self.alarm_proposed.is_some_and(|proposed| self.now < proposed + self.proposals.timeout());
        if is_proposed || self.store.alarms().any(|raised| raised == alarm) {
            return;
        }
        self.alarm_proposed = Some(self.now);
        self.propose_internal(Mutation::Alarm { member: self.me, alarm: Alarm::NoSpace });
    }

    /// Compacts the store.
    ///
    /// Without a database, this also truncates the log up to the entry that created the compacted
    /// revision, and stores a snapshot of the state at that point. All members do this at the same
    /// entry. A member that restarts from the snapshot reads all later history from the log, while
    /// a real etcd finds it in its database file.
    fn compact(&mut self, revision: Revision) -> Result<(), EtcdError> {
        self.store.compact(revision)?;
        if self.keeps_database {
            self.leases.forget_history();
            return Ok(());
        }
        let older = (self.store.revision().0 - revision.0) as usize;
        // No entry created revision 1.
        let Some(dropped) = self.revision_entries.len().checked_sub(older).filter(|&dropped| dropped > 0) else {
            return Ok(());
        };
        let index = self.revision_entries[dropped - 1];
        self.revision_entries.drain(..dropped);
        let (leases, alarms) = self.leases.at(index, &self.store);
        let state = Arc::new(self.store.snapshot_at_compaction(leases, alarms));
        let term = self.raft.entry_term(index).expect("the log has all entries since the last compaction");
        let configuration = self.configuration_at(index);
        self.raft.compact(Arc::new(Snapshot { index, term, configuration, state }));
        Ok(())
    }

    /// Measures the time from the leader's append of an entry to its commit.
    fn measure(&mut self, index: Index) {
        while self.appended.pop_front_if(|(_, last, _)| *last < index).is_some() {}
        if let Some(&(first, _, at)) = self.appended.front()
            && first <= index
            && self.latencies.len() < LATENCIES_MAX
        {
            self.latencies.push(self.now - at);
        }
    }

    /// When leases have to be checked next. A member that has stepped down must not revoke leases,
    /// because only its successor knows when they expire (etcd issue 15247). It may still have
    /// their expiry times while its log is being written.
    pub(super) fn lease_deadline(&self) -> Time {
        if self.raft.role() == RaftRole::Leader || self.config.planted.has(Bug::FollowerExpiresLeases) {
            self.leases.deadline(self.booted)
        } else {
            Time::NEVER
        }
    }

    /// Proposes to revoke expired leases, and proposes checkpoints for long ones.
    pub(super) fn expire_leases(&mut self) {
        if self.lease_deadline() > self.now {
            return;
        }
        for id in self.leases.expired(self.now) {
            self.propose_internal(Mutation::LeaseRevoke { id });
        }
        loop {
            let due = self.leases.due_checkpoints(&self.store, self.now);
            if due.is_empty() {
                break;
            }
            self.propose_internal(Mutation::LeaseCheckpoint(due.into()));
        }
    }

    /// Proposes a mutation for which no client waits. It is lost if there is no leader; the caller
    /// proposes it again later.
    pub(super) fn propose_internal(&mut self, mutation: Mutation) {
        let command = self.proposals.command(mutation, Cause::NONE);
        let _ = self.raft.propose(self.now, Cause::NONE, Arc::new(command));
    }
}
