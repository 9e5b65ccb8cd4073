//! The expiry of leases. Only the leader knows when a lease expires, by its own clock, and only it
//! proposes to revoke the lease (etcd `server/lease/lessor.go`). Renewals are not replicated. When
//! the leader loses its leadership, the remaining times are lost unless they were stored in a
//! checkpoint.
//!
//! A lease never expires early, but it may live much longer than its TTL, because each new leader
//! restarts the TTL.

use std::collections::VecDeque;

use clustersim_base::planted::Bug;
use clustersim_base::{Duration, Index, SortedMap, SortedSet, Time};
use clustersim_protocol::wire::Member;
use clustersim_protocol::wire::etcd::{Alarm, LeaseId, LeaseRecord};

use super::super::Config;
use crate::store::Store;

/// The interval at which the leader checks for expired leases (`runLoop`).
const EXPIRY_CHECK: Duration = Duration::from_millis(500);
/// Maximum number of revocations per check. This gives 1000 per second (`leaseRevokeRate`).
const REVOKES_MAX: usize = 500;
/// If an expired lease still exists after this time, it is revoked again
/// (`defaultExpiredleaseRetryInterval`).
const REVOKE_RETRY: Duration = Duration::from_secs(3);
/// With at least this many leases, a new leader spreads those that would expire at the same time
/// (`Promote`: `leaseRevokeRate`).
const SPREAD_MIN: usize = 1000;
/// Maximum number of expiries per second after spreading: three quarters of the possible
/// revocations.
const EXPIRIES_PER_SECOND: u64 = 750;
/// Maximum number of leases in one checkpoint (`maxLeaseCheckpointBatchSize`).
const CHECKPOINTS_MAX: usize = 1000;

/// The expiry times of leases, used by the leader. On every member, also the changes of leases and
/// alarms since the last compaction.
#[derive(Clone)]
pub(super) struct LeaseExpiries {
    config: Config,
    leading: bool,
    expiry: SortedMap<LeaseId, Time>,
    by_expiry: SortedSet<(Time, LeaseId)>,
    checkpoints: SortedSet<(Time, LeaseId)>,
    /// Expired leases that are being revoked. They can no longer be renewed.
    ending: SortedSet<LeaseId>,
    /// When each lease was granted, by this member's clock. Used only for a planted bug.
    granted: SortedMap<LeaseId, Time>,
    /// Leases and alarms have no revisions. To get those of an older state, the changes since then
    /// are undone, starting from the current state.
    history: VecDeque<(Index, Undo)>,
}

#[derive(Clone)]
enum Undo {
    Granted(LeaseId),
    Revoked(LeaseRecord),
    /// The alarms before the change.
    Alarms(Vec<(Member, Alarm)>),
}

impl LeaseExpiries {
    /// Drops the history. Call this if no older state will be needed.
    pub fn forget_history(&mut self) {
        self.history.clear();
    }

    pub fn new(config: Config) -> LeaseExpiries {
        LeaseExpiries {
            config,
            leading: false,
            expiry: SortedMap::new(),
            by_expiry: SortedSet::new(),
            checkpoints: SortedSet::new(),
            ending: SortedSet::new(),
            granted: SortedMap::new(),
            history: VecDeque::new(),
        }
    }

    /// Starts the expiry of all leases on a new leader. It does not know when they were last
    /// renewed, so each gets its full TTL, or the remaining time from its last checkpoint, plus an
    /// election timeout.
    pub fn lead(&mut self, store: &Store, now: Time) {
        self.follow();
        self.leading = true;
        let extend = self.config.election_timeout;
        for lease in store.leases() {
            let mut at = now + initial_time(&lease) + extend;
            if self.config.planted.has(Bug::LeaseNotExtended) {
                at = self.granted.get(&lease.id).map_or(now, |&granted| granted) + lease.ttl;
            }
            self.set(lease.id, at);
            self.schedule_checkpoint(&lease, now);
        }
        if self.expiry.len() >= SPREAD_MIN {
            self.spread(now);
        }
    }

    /// Spreads leases that would expire within the same second, so that they expire one after the
    /// other. A lease that is n seconds behind the first of its group is delayed by n seconds less.
    fn spread(&mut self, now: Time) {
        let leases: Vec<(Time, LeaseId)> = self.by_expiry.iter().copied().collect();
        let second = Duration::from_secs(1);
        let mut first = leases[0].0;
        let (mut window, mut expiries) = (first + second, 0);
        for (at, id) in leases {
            if at > window {
                (first, window, expiries) = (at, at + second, 1);
                continue;
            }
            expiries += 1;
            if expiries <= EXPIRIES_PER_SECOND {
                continue;
            }
            let pile = Duration::from_nanos(second.nanos() * expiries / EXPIRIES_PER_SECOND);
            let delay = Duration::from_nanos(pile.nanos().saturating_sub(at.since(first).nanos()));
            window = first + delay;
            self.set(id, now + at.since(now) + delay);
        }
    }

    pub fn follow(&mut self) {
        self.leading = false;
        self.checkpoints.clear();
        self.ending.clear();
        if !self.config.planted.has(Bug::FollowerExpiresLeases) {
            self.expiry.clear();
            self.by_expiry.clear();
        }
    }

    /// The first check at which a lease will have expired or be due for a checkpoint.
    pub fn deadline(&self, phase: Time) -> Time {
        let first = |of: &SortedSet<(Time, LeaseId)>| of.first().map_or(Time::NEVER, |(at, _)| *at);
        match first(&self.by_expiry).min(first(&self.checkpoints)) {
            Time::NEVER => Time::NEVER,
            at => at.next_tick(phase, EXPIRY_CHECK),
        }
    }

    /// Restarts the lease's TTL. Returns false if the lease has expired.
    pub fn keep_alive(&mut self, lease: &LeaseRecord, now: Time) -> bool {
        let alive = self.expiry.get(&lease.id).is_some_and(|&at| at > now) && !self.ending.contains(&lease.id);
        if alive && !self.config.planted.has(Bug::KeepAliveForgotten) {
            self.set(lease.id, now + lease.ttl);
        }
        alive
    }

    /// The remaining time of a lease by the leader's clock; `None` if it has expired.
    pub fn remaining(&self, id: LeaseId, now: Time) -> Option<Duration> {
        self.expiry.get(&id).filter(|&&at| at > now && !self.ending.contains(&id)).map(|at| at.since(now))
    }

    fn set(&mut self, id: LeaseId, at: Time) {
        if let Some(old) = self.expiry.insert(id, at) {
            self.by_expiry.remove(&(old, id));
        }
        self.by_expiry.insert((at, id));
    }

    fn schedule_checkpoint(&mut self, lease: &LeaseRecord, now: Time) {
        let interval = self.config.lease_checkpoint_interval;
        if self.config.lease_checkpoint && initial_time(lease) > interval {
            self.checkpoints.insert((now + interval, lease.id));
        }
    }

    // Changes from applied entries.

    pub fn granted(&mut self, index: Index, lease: &LeaseRecord, now: Time) {
        self.history.push_back((index, Undo::Granted(lease.id)));
        if self.config.planted.has(Bug::LeaseNotExtended) {
            self.granted.insert(lease.id, now);
        }
        if self.leading || self.config.planted.has(Bug::FollowerExpiresLeases) {
            self.set(lease.id, now + lease.ttl);
            self.schedule_checkpoint(lease, now);
        }
    }

    pub fn revoked(&mut self, index: Index, lease: LeaseRecord) {
        if let Some(at) = self.expiry.remove(&lease.id) {
            self.by_expiry.remove(&(at, lease.id));
        }
        self.granted.remove(&lease.id);
        self.ending.remove(&lease.id);
        self.history.push_back((index, Undo::Revoked(lease)));
    }

    /// Plans the next checkpoint of a lease, if it has enough time left.
    pub fn checkpointed(&mut self, lease: &LeaseRecord, now: Time) {
        if self.leading {
            self.schedule_checkpoint(lease, now);
        }
    }

    pub fn alarms_changed(&mut self, index: Index, before: Vec<(Member, Alarm)>) {
        self.history.push_back((index, Undo::Alarms(before)));
    }

    /// Returns the leases and alarms as they were after entry `index`. Drops the history up to that
    /// entry.
    pub fn at(&mut self, index: Index, store: &Store) -> (Vec<LeaseRecord>, Vec<(Member, Alarm)>) {
        let mut leases: SortedMap<LeaseId, LeaseRecord> = store.leases().map(|lease| (lease.id, lease)).collect();
        let mut alarms: Vec<(Member, Alarm)> = store.alarms().collect();
        for (_, undo) in self.history.iter().rev().take_while(|(changed, _)| *changed > index) {
            match undo {
                Undo::Granted(id) => {
                    leases.remove(id);
                }
                Undo::Revoked(lease) => {
                    leases.insert(lease.id, *lease);
                }
                Undo::Alarms(before) => alarms.clone_from(before),
            }
        }
        while self.history.front().is_some_and(|(changed, _)| *changed <= index) {
            self.history.pop_front();
        }
        (leases.into_values().collect(), alarms)
    }

    // Work of the leader at each check.

    /// Returns the expired leases that have to be revoked.
    pub fn expired(&mut self, now: Time) -> Vec<LeaseId> {
        let due = self.by_expiry.iter().take_while(|(at, _)| *at <= now);
        let expired: Vec<LeaseId> = due.map(|&(_, id)| id).take(REVOKES_MAX).collect();
        for &id in &expired {
            self.set(id, now + REVOKE_RETRY);
            self.ending.insert(id);
        }
        expired
    }

    /// Returns the remaining times of leases that are due for a checkpoint, in whole seconds.
    pub fn due_checkpoints(&mut self, store: &Store, now: Time) -> Vec<(LeaseId, Duration)> {
        let mut due = Vec::new();
        while due.len() < CHECKPOINTS_MAX
            && let Some(&(at, id)) = self.checkpoints.first()
            && at <= now
        {
            self.checkpoints.pop_first();
            let (Some(lease), Some(remaining)) = (store.lease(id), self.remaining(id, now)) else { continue };
            let remaining = Duration::from_secs(remaining.nanos().div_ceil(1_000_000_000));
            if remaining < lease.ttl {
                due.push((id, remaining));
            }
        }
        due
    }
}

/// The time that a lease gets from a new leader.
fn initial_time(lease: &LeaseRecord) -> Duration {
    if lease.remaining == Duration::ZERO { lease.ttl } else { lease.remaining }
}
