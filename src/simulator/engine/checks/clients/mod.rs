//! Compares the responses to etcd clients with the changes that the members applied. Each event is
//! checked only against the operations and keys that it concerns, so these checks are cheap and
//! always run.
//!
//! - Operations (this file). A read returns what the store held at the response's revision; this
//!   includes stale reads. A write appears in the store's history at that revision, completely and
//!   once. A failed write never appears, and one with an unknown outcome appears at most once. A
//!   linearizable response is at least as new as any revision that a member had applied when the
//!   operation began; a write is newer. (This is stronger than comparing with earlier responses. It
//!   also holds for reads by read index, because a quorum confirms the index after the request.)
//! - Versions and revisions in the store's own history of the load generator's keys: [`log`].
//! - Watches: [`watches`]. Leases: [`leases`].
//!
//! At the end of a run, `linearizability` also checks the responses without using revisions.
//!
//! When the etcd cluster is restored from a snapshot, a new *era* begins
//! ([`ClientChecks::restored`]). Everything after the snapshot is lost by design, so operations,
//! watches and leases that span two eras are not checked.

mod leases;
mod log;
#[cfg(test)]
mod tests;
mod watches;

use clustersim_base::{Map, Revision, SortedMap, SortedSet, Time};
use clustersim_protocol::wire::etcd::{Applied, StoreSnapshot};
use clustersim_protocol::wire::history::{HistoryEvent, Key, Operation, OperationId, Outcome, Step, Written};
use leases::ReportedLeases;
use log::Log;
use watches::Watches;

use super::linearizability::{self, InitialContents};
use crate::engine::checks::{Breach, breach};

/// The state of the checks of etcd clients in a run.
#[derive(Clone, Default)]
pub struct ClientChecks {
    log: Log,
    pending: Map<OperationId, Pending>,
    unreported_writes: bool,
    writes: Map<Written, Write>,
    /// Completed operations that deleted keys and wrote none, with their revisions.
    deletions: Map<OperationId, Revision>,
    /// For each key, the number of operations that may still delete it. If such a key disappears,
    /// its lease may still exist.
    deleters: Map<Key, u32>,
    watches: Watches,
    leases: ReportedLeases,
    /// The current era: the index of its first event in the record's history, and the store's
    /// contents at that time. `earlier_violations` holds the violations of previous eras.
    era_from: usize,
    initial: InitialContents,
    earlier_violations: Vec<Breach>,
}

#[derive(Clone)]
struct Pending {
    /// The index of the call in the record's history.
    called: usize,
    /// The newest revision that any member had applied when the operation was called.
    floor: Revision,
}

/// A write of a value: the operation, whether it failed, and the revision at which it was applied.
#[derive(Clone)]
struct Write {
    operation: OperationId,
    failed: bool,
    applied: Option<Revision>,
}

/// The reads and changes of a transaction.
#[derive(PartialEq, Eq, Debug)]
struct Effect {
    succeeded: bool,
    reads: Vec<Option<Written>>,
    /// The new value of each key that changes.
    changes: SortedMap<Key, Option<Written>>,
}

impl ClientChecks {
    /// Sets by how many parts per million clocks may be wrong. A lease expires by its leader's
    /// clock.
    pub fn tolerate(&mut self, ppm: u64) {
        self.leases.tolerate(ppm);
    }

    /// Accepts values that no reported operation wrote. Use this if some clients don't report their
    /// operations.
    pub fn allow_unreported_writes(&mut self, unreported_writes: bool) {
        self.unreported_writes = unreported_writes;
    }

    /// The run begins with a store that has objects up to this revision.
    pub fn preload(&mut self, revision: Revision) {
        self.log.preload(revision);
    }

    /// Checks a revision when the first member applies it.
    pub fn applied(&mut self, now: Time, applied: &Applied, violations: &mut Vec<Breach>) {
        let before = violations.len();
        self.log.applied(applied, violations);
        if violations.len() > before {
            return;
        }
        for event in &applied.events {
            let Some(key) = Key::of(&event.kv.key) else { continue };
            if event.deleted {
                let maybe_requested = self.deleters.get(&key).is_some_and(|count| *count > 0);
                self.leases.deleted(now, key, maybe_requested, applied.revision, violations);
                continue;
            }
            self.leases.put(key, event.kv.lease, applied.revision, violations);
            let Some(value) = Written::of(&event.kv.value) else {
                violations.push(breach!("revision {} holds a damaged value of key {}", applied.revision, key.0));
                continue;
            };
            match self.writes.get_mut(&value) {
                // Clients don't report the writes to their leased keys.
                None if key.is_leased() || self.unreported_writes => {}
                None => violations.push(breach!("no client wrote value {} of revision {}", value.0, applied.revision)),
                Some(Write { operation, applied: Some(first), .. }) if *first != applied.revision => {
                    let (name, second) = (name(*operation), applied.revision);
                    violations.push(breach!(
                        "{name} took effect twice: value {} is in revisions {first} and {second}",
                        value.0
                    ));
                }
                Some(Write { operation, failed: true, .. }) => {
                    let name = name(*operation);
                    violations.push(breach!(
                        "{name} certainly failed, but value {} is in revision {}",
                        value.0,
                        applied.revision
                    ));
                }
                Some(write) => write.applied = Some(applied.revision),
            }
        }
        self.leases.revision_complete(applied.revision, violations);
    }

    /// Checks the newest event of the record's history.
    pub fn recorded(&mut self, history: &[(Time, HistoryEvent)], violations: &mut Vec<Breach>) {
        let Some((now, event)) = history.last() else { return };
        match event {
            HistoryEvent::Called(id, operation) => {
                self.pending.insert(*id, Pending { called: history.len() - 1, floor: self.log.newest() });
                for step in operation.steps() {
                    match step {
                        Step::Write(_, value) => {
                            self.writes.entry(*value).or_insert(Write { operation: *id, failed: false, applied: None });
                        }
                        Step::Delete(key) => *self.deleters.entry(*key).or_default() += 1,
                        Step::Read(_) => {}
                    }
                }
            }
            HistoryEvent::Returned(id, outcome) => {
                let Some(Pending { called, floor }) = self.pending.remove(id) else { return };
                let Some((_, HistoryEvent::Called(_, operation))) = history.get(called) else { return };
                self.returned(*id, operation, floor, outcome, violations);
            }
            HistoryEvent::Watching { client, watch, from } => self.watches.begins((*client, *watch), *from, &self.log),
            HistoryEvent::Watched { client, watch, events } => {
                self.watches.saw((*client, *watch), events, &self.log, violations)
            }
            HistoryEvent::Bookmark { client, watch, revision } => {
                self.watches.complete((*client, *watch), *revision, &self.log, violations);
            }
            HistoryEvent::WatchCompacted { client, watch, compact_revision } => {
                self.watches.compacted((*client, *watch), *compact_revision, &self.log, violations);
            }
            HistoryEvent::LeaseAlive { lease, ttl, asked, .. } => {
                self.leases.alive(*now, *lease, *ttl, *asked, violations)
            }
            HistoryEvent::LeaseRevoking { lease, .. } => self.leases.revoking(*lease),
        }
    }

    fn returned(
        &mut self,
        id: OperationId,
        operation: &Operation,
        floor: Revision,
        outcome: &Outcome,
        violations: &mut Vec<Breach>,
    ) {
        let steps = || operation.steps();
        if !matches!(outcome, Outcome::Unknown) {
            for step in steps() {
                if let Step::Delete(key) = step
                    && let Some(count) = self.deleters.get_mut(key)
                {
                    *count -= 1;
                }
            }
        }
        match outcome {
            Outcome::Unknown => {}
            Outcome::Failed => {
                for step in steps() {
                    let Step::Write(_, value) = step else { continue };
                    let Some(write) = self.writes.get_mut(value) else { continue };
                    write.failed = true;
                    if let Some(revision) = write.applied {
                        violations.push(breach!(
                            "{} certainly failed, but value {} is in revision {revision}",
                            name(id),
                            value.0
                        ));
                    }
                }
            }
            Outcome::Done { succeeded, reads, revision, member } => {
                let answer = (*succeeded, &reads[..], *revision);
                match self.check_response(operation, floor, answer) {
                    Ok(true) if !steps().any(|step| matches!(step, Step::Write(..))) => {
                        self.deletions.insert(id, *revision);
                    }
                    Ok(_) => {}
                    Err(wrong) => violations
                        .push(breach!("{} was answered by {member} at revision {revision}: {wrong}", name(id))),
                }
            }
        }
    }

    /// Checks the response to an operation. Returns whether the operation created the response's
    /// revision, or an error that says what is wrong.
    fn check_response(
        &self,
        operation: &Operation,
        floor: Revision,
        answer: (bool, &[Option<Written>], Revision),
    ) -> Result<bool, String> {
        let (succeeded, reads, revision) = answer;
        let newest = self.log.newest();
        if revision > newest {
            return Err(format!("the newest applied revision is {newest}"));
        }
        if !operation.serializable && revision < floor {
            return Err(format!("revision {floor} had already been applied when the operation began"));
        }
        // A write takes effect at the response's revision. An operation that changes nothing reads
        // the state at that revision.
        let before = self.effect_at(operation, Revision(revision.0.saturating_sub(1)));
        let is = |effect: &Effect| effect.succeeded == succeeded && effect.reads == reads;
        let wrote = is(&before) && !before.changes.is_empty() && self.log.changes(revision) == before.changes;
        if wrote && revision > floor {
            return Ok(true);
        }
        // Another operation may just have deleted the keys that this one then did not find.
        let after = self.effect_at(operation, revision);
        if is(&after) && after.changes.is_empty() {
            return Ok(false);
        }
        if wrote {
            return Err(format!("revision {floor} had already been applied when the write began"));
        }
        let branch = operation.branch(succeeded);
        if branch.iter().any(|step| matches!(step, Step::Write(..))) && self.log.changes(revision) != before.changes {
            return Err(format!(
                "that revision changed {} and does not contain the write",
                show(&self.log.changes(revision))
            ));
        }
        let compared = if operation.compares.is_empty() {
            ""
        } else if succeeded {
            "its comparisons held and "
        } else {
            "its comparisons did not hold and "
        };
        let expected = if before.changes.is_empty() { after } else { before };
        Err(format!("{compared}it saw {}, but the store had {}", values(reads), values(&expected.reads)))
    }

    /// Computes what the operation would have read and changed in the store's state at a revision.
    fn effect_at(&self, operation: &Operation, at: Revision) -> Effect {
        let held = |key: &Key| self.log.value(*key, at);
        let succeeded = operation.compares.iter().all(|(key, wanted)| held(key) == *wanted);
        let (mut reads, mut changes): (Vec<_>, SortedMap<Key, Option<Written>>) = (Vec::new(), SortedMap::new());
        for step in operation.branch(succeeded) {
            match step {
                Step::Read(key) => reads.push(changes.get(key).copied().unwrap_or_else(|| held(key))),
                Step::Write(key, value) => drop(changes.insert(*key, Some(*value))),
                Step::Delete(key) => drop(changes.insert(*key, None)),
            }
        }
        // Drop deletions of keys that don't exist. Writes always count, because every value is new.
        changes.retain(|key, value| value.is_some() || held(key).is_some());
        Effect { succeeded, reads, changes }
    }

    /// The etcd cluster was restored from this snapshot. `history` is the record's history so far.
    pub fn restored(&mut self, snapshot: &StoreSnapshot, history: &[(Time, HistoryEvent)]) {
        let verdict = self.check_era(history);
        self.earlier_violations.extend(verdict);
        self.log = Log::from_snapshot(snapshot);
        self.pending.clear();
        self.watches = Watches::default();
        self.leases.restored(snapshot);
        for write in self.writes.values_mut() {
            write.applied = None;
        }
        self.deletions.clear();
        let held = |kv: &clustersim_protocol::wire::etcd::KeyValue| Some((Key::of(&kv.key)?, Written::of(&kv.value)?));
        (self.era_from, self.initial) = (history.len(), snapshot.kvs.iter().filter_map(held).collect());
    }

    /// Checks at the end of a run whether the responses to all clients are linearizable.
    pub fn linearizability(&self, history: &[(Time, HistoryEvent)], violations: &mut Vec<Breach>) {
        violations.extend(self.earlier_violations.iter().cloned());
        violations.extend(self.check_era(history));
    }

    /// Checks the current era.
    fn check_era(&self, history: &[(Time, HistoryEvent)]) -> Option<Breach> {
        let own = &history[self.era_from..];
        if self.era_from == 0 {
            return self.check_linearizability(own);
        }
        self.check_linearizability(&with_unknown(&unreturned(&history[..self.era_from]), own))
    }

    fn check_linearizability(&self, history: &[(Time, HistoryEvent)]) -> Option<Breach> {
        let deletions = self.unanswered_deletions(history);
        let revision_of = |id: OperationId, operation: &Operation| {
            let written = operation.steps().find_map(|step| match step {
                Step::Write(_, value) => self.writes.get(value)?.applied,
                _ => None,
            });
            written.or_else(|| deletions.get(&id).copied())
        };
        let deleted = |id| self.deletions.contains_key(&id);
        if linearizability::linearization(history, &self.initial, revision_of, deleted).is_some() {
            return None;
        }
        linearizability::check(history, &self.initial, linearizability::BUDGET).violation().map(|why| breach!("{why}"))
    }

    /// A deletion has no value that would identify its operation. Assigns the deletions that no
    /// completed operation made to unanswered operations that would have made them, in the order of
    /// their calls.
    fn unanswered_deletions(&self, history: &[(Time, HistoryEvent)]) -> Map<OperationId, Revision> {
        let deletes = |operation: &Operation| operation.steps().any(|step| matches!(step, Step::Delete(_)));
        let mut waiting = SortedMap::new();
        for (place, (_, event)) in history.iter().enumerate() {
            match event {
                HistoryEvent::Called(id, operation) if deletes(operation) => {
                    waiting.insert(*id, (place, operation));
                }
                HistoryEvent::Returned(id, Outcome::Done { .. } | Outcome::Failed) => drop(waiting.remove(id)),
                _ => {}
            }
        }
        let mut waiting: Vec<(usize, OperationId, &Operation)> =
            waiting.into_iter().map(|(id, (place, operation))| (place, id, operation)).collect();
        waiting.sort_unstable_by_key(|(place, ..)| *place);
        let claimed: SortedSet<Revision> = self.deletions.values().copied().collect();
        let mut given = Map::default();
        let mut place = 0;
        while let Some(revision) = self.log.revision(place) {
            let keys = self.log.keys_of(place);
            place += 1;
            if claimed.contains(&revision)
                || keys.iter().any(|key| key.is_leased() || self.log.value(*key, revision).is_some())
            {
                continue;
            }
            let changes = self.log.changes(revision);
            let before = Revision(revision.0 - 1);
            if let Some(index) =
                waiting.iter().position(|(_, _, operation)| self.effect_at(operation, before).changes == changes)
            {
                given.insert(waiting.remove(index).1, revision);
            }
        }
        given
    }
}

/// The calls without a return.
fn unreturned(history: &[(Time, HistoryEvent)]) -> Vec<(Time, HistoryEvent)> {
    let mut pending: SortedMap<OperationId, &(Time, HistoryEvent)> = SortedMap::new();
    for entry in history {
        match &entry.1 {
            HistoryEvent::Called(id, _) => drop(pending.insert(*id, entry)),
            HistoryEvent::Returned(id, _) => drop(pending.remove(id)),
            _ => {}
        }
    }
    pending.into_values().cloned().collect()
}

/// Adds the operations that were called in the previous era to the history of an era. Their
/// outcomes become unknown, because they may have taken effect in either era.
fn with_unknown(across: &[(Time, HistoryEvent)], own: &[(Time, HistoryEvent)]) -> Vec<(Time, HistoryEvent)> {
    let reaches =
        |id: &OperationId| across.iter().any(|(_, call)| matches!(call, HistoryEvent::Called(other, _) if other == id));
    let mut all = across.to_vec();
    all.extend(own.iter().map(|(at, event)| match event {
        HistoryEvent::Returned(id, _) if reaches(id) => (*at, HistoryEvent::Returned(*id, Outcome::Unknown)),
        event => (*at, event.clone()),
    }));
    all
}

fn name(id: OperationId) -> String {
    format!("operation {} of client {}", id.number, id.client)
}

fn values(values: &[Option<Written>]) -> String {
    let texts: Vec<String> =
        values.iter().map(|value| value.map_or_else(|| "nothing".to_owned(), |value| value.0.to_string())).collect();
    if texts.is_empty() { "no values".to_owned() } else { texts.join(", ") }
}

fn show(changes: &SortedMap<Key, Option<Written>>) -> String {
    let one = |(key, value): (&Key, &Option<Written>)| format!("key {} to {}", key.0, values(&[*value]));
    let texts: Vec<String> = changes.iter().map(one).collect();
    if texts.is_empty() { "no key".to_owned() } else { texts.join(", ") }
}
