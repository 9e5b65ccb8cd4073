//! Collects facts, resolves their causes, and keeps both digests and their checkpoints.
//!
//! A cause may be a revision of the store. It is resolved to the fact that the observer recorded
//! for that revision or, if there is none, to the cause of that write. A [`What::Silent`] fact gets
//! the fault behind the silence as its cause: no component can know that fault, but the host does.

use clustersim_base::digest::Digester;
use clustersim_base::{Cause, Digest, Duration, FactId, Map, Name, Revision, Term, Time};
use clustersim_protocol::wire::Address;
use clustersim_protocol::wire::fact::{Fact, Subject, What};
use clustersim_protocol::wire::history::HistoryEvent;
use clustersim_protocol::wire::raft::Configuration;

use super::clients::ClientCounts;
use super::event_objects::EventObjects;
use super::{Checkpoint, Entry, FaultInfo, Record, Sample, digest};
use crate::engine::checks::{Breach, breach};
use crate::engine::plan::FaultPlan;
use crate::engine::run::host::Host;

/// When there are more checkpoints, every second one is dropped.
const CHECKPOINTS_MAX: usize = 65_536;

/// A map for revisions that are mostly added in ascending order and read soon afterwards. In a hash
/// table of single revisions, each of these accesses would miss the processor's cache.
#[derive(Clone, Default)]
struct FactsByRevision {
    /// The facts of the revisions that were added in order.
    ascending: Vec<FactId>,
    /// These revisions, in order.
    runs: Vec<Run>,
    newest: Revision,
    /// The revisions that were added out of order: initial objects, and writes after a restore.
    others: Map<Revision, FactId>,
}

/// 64 successive revisions.
#[derive(Clone)]
struct Run {
    /// The first revision of the run, divided by 64.
    number: u64,
    /// A bit for each revision that has a fact.
    present: u64,
    /// The position of the first of these facts.
    first: usize,
}

impl FactsByRevision {
    fn insert(&mut self, revision: Revision, fact: FactId) {
        if self.newest < revision {
            let (number, bit) = (revision.0 / 64, 1 << (revision.0 % 64));
            match self.runs.last_mut().filter(|last| last.number == number) {
                Some(last) => last.present |= bit,
                None => self.runs.push(Run { number, present: bit, first: self.ascending.len() }),
            }
            self.ascending.push(fact);
            self.newest = revision;
        } else if let Some(at) = self.position(revision) {
            self.ascending[at] = fact;
        } else {
            self.others.insert(revision, fact);
        }
    }

    fn get(&self, revision: Revision) -> Option<FactId> {
        self.position(revision).map(|at| self.ascending[at]).or_else(|| self.others.get(&revision).copied())
    }

    fn position(&self, revision: Revision) -> Option<usize> {
        let (number, bit) = (revision.0 / 64, 1 << (revision.0 % 64));
        // The numbers differ, so the run is at most this far from the end.
        let distance = self.runs.last()?.number.checked_sub(number)?;
        let runs = &self.runs[(self.runs.len() as u64 - 1).saturating_sub(distance) as usize..];
        let run = &runs[runs.binary_search_by_key(&number, |run| run.number).ok()?];
        if run.present & bit == 0 {
            return None;
        }
        Some(run.first + (run.present & (bit - 1)).count_ones() as usize)
    }
}

/// The record of a run in progress.
#[derive(Clone, Default)]
pub struct Recorder {
    facts: Vec<Entry>,
    /// The fact that each revision resolves to.
    of_revision: FactsByRevision,
    /// The process that each subject name of a [`What::Silent`] fact refers to.
    parties: Map<Name, Address>,
    /// Processes that gave up leadership and have not led since, with the fact that reports it.
    stood_down: Map<Address, Cause>,
    /// The names of the machines, indexed by `MachineId`.
    machines: Vec<Name>,
    fault_facts: Vec<Cause>,
    history: Vec<(Time, HistoryEvent)>,
    faults: Vec<FaultInfo>,
    pub samples: Vec<Sample>,
    checkpoints: Vec<Checkpoint>,
    checkpoint_every: Duration,
    next_checkpoint: Time,
    /// Elections won in etcd.
    pub etcd_elections: u64,
    /// The leader of each term. A second one is a violation.
    etcd_leaders: Map<Term, Address>,
    /// (sent, failed) of each traffic client.
    pub traffic: Map<u32, (u64, u64)>,
    pub clients: ClientCounts,
    pub ledger: crate::engine::cloud::ledger::Ledger,
    pub event_objects: EventObjects,
    /// The leader of etcd at the last check.
    pub etcd_leader: Option<Address>,
    /// The membership of etcd according to its leader at the last check.
    pub etcd_members: Configuration,
    /// Broken invariants. The run stops at the first.
    pub violations: Vec<Breach>,
    outcome: Digester,
    keeps_unresolved: bool,
    buffer: Vec<u8>,
}

impl Recorder {
    pub fn new(start: Time) -> Recorder {
        Recorder { checkpoint_every: Duration::from_secs(1), next_checkpoint: start, ..Recorder::default() }
    }

    /// Makes room for what so many pods usually cause. Unused room takes no physical memory, but a
    /// list that grows needs its size twice.
    pub fn reserve(&mut self, running_pods: usize, new_pods: usize) {
        self.reserve_facts(5 * running_pods + 14 * new_pods);
        _ = self.of_revision.ascending.try_reserve(2 * running_pods + 8 * new_pods);
        self.event_objects.reserve(6 * new_pods);
    }

    pub(crate) fn reserve_facts(&mut self, facts: usize) {
        _ = self.facts.try_reserve(facts);
    }

    /// Sets the process that `name` refers to. The name is that of a node or an identity in a
    /// leader election.
    pub fn set_process_of_name(&mut self, name: Name, address: Address) {
        self.parties.insert(name, address);
    }

    /// Sets the names of all machines, indexed by `MachineId`.
    pub fn set_machine_names(&mut self, names: Vec<Name>) {
        self.machines = names;
    }

    pub fn add_machine_name(&mut self, name: Name) {
        self.machines.push(name);
    }

    /// Adds a fact. Ids must increase, and times must not decrease.
    pub fn record(&mut self, at: Time, id: FactId, cause: Cause, fact: Fact) {
        debug_assert!(self.facts.last().is_none_or(|last| last.id < id && last.at <= at), "fact {id} is out of order");
        self.count(&fact);
        match (&fact.what, &fact.subject) {
            (What::StoppedLeading, Subject::Actor(address)) => {
                self.stood_down.insert(*address, Cause::fact(id));
            }
            (What::Leading, Subject::Actor(address)) => {
                self.stood_down.remove(address);
            }
            _ => {}
        }
        let unresolved = cause.to_unresolved().filter(|_| self.keeps_unresolved);
        let cause = self.resolve(cause).or(unresolved);
        let entry = Entry { id, at, cause, fact };
        self.buffer.clear();
        digest::write(&entry, &mut self.buffer);
        self.outcome.bytes(&self.buffer);
        self.ledger.add(&entry);
        self.facts.push(entry);
    }

    /// Adds an event of an etcd client.
    pub fn history(&mut self, at: Time, event: HistoryEvent) {
        self.clients.add_event(at, &event);
        self.history.push((at, event));
    }

    /// Removes the newest event of the history if it contains changes that a watch delivered. Every
    /// watch receives every change, and only the checks need them. They have just seen this event.
    pub fn drop_delivered(&mut self) {
        self.history.pop_if(|(_, event)| matches!(event, HistoryEvent::Watched { .. }));
    }

    /// The etcd cluster was restored as a new cluster, whose terms start again.
    pub fn etcd_restored(&mut self) {
        self.etcd_leaders.clear();
    }

    /// The events of etcd clients so far.
    pub fn histories(&self) -> &[(Time, HistoryEvent)] {
        &self.history
    }

    fn count(&mut self, fact: &Fact) {
        match (&fact.what, &fact.subject) {
            (What::BecameLeader { term }, Subject::Actor(address)) => {
                self.etcd_elections += 1;
                let first = *self.etcd_leaders.entry(*term).or_insert(*address);
                if first != *address {
                    self.violations.push(breach!("two leaders in term {term}: {first} and {address}"));
                }
            }
            (What::Traffic { sent, ok, .. }, Subject::Actor(Address::Traffic(client))) => {
                let total = self.traffic.entry(*client).or_default();
                total.0 += u64::from(*sent);
                total.1 += u64::from(sent - ok);
            }
            (What::TrafficSpan(span), Subject::Actor(Address::Traffic(client))) => {
                self.traffic.entry(*client).or_default().0 += span.ok;
            }
            (what @ What::EtcdOperations { .. }, _) => self.clients.counted(what),
            _ => {}
        }
    }

    /// Resolves a cause to the id of a fact.
    pub fn resolve(&self, cause: Cause) -> Option<FactId> {
        cause.as_fact().or_else(|| self.of_revision.get(cause.as_revision()?))
    }

    /// Stores unresolved revisions in place of fact ids ([`Cause::to_unresolved`]), so that another
    /// process of a real run can resolve them.
    pub fn keep_unresolved(&mut self) {
        self.keeps_unresolved = true;
    }

    /// Makes `revision` resolve to `fact` when it is a cause.
    pub fn resolve_revision_to(&mut self, revision: Revision, fact: FactId) {
        self.of_revision.insert(revision, fact);
    }

    /// The cause of a subject's silence: the fact that it gave up leadership, if it did, or else a
    /// fault.
    pub fn cause_of_silence(&self, of: &Subject, now: Time, host: &impl Host) -> Cause {
        let address = match of {
            Subject::Actor(address) => Some(*address),
            Subject::Object(key) => self.parties.get(key.name()).copied(),
            Subject::Place(name) => self.parties.get(name).copied(),
            Subject::Run => None,
        };
        address.map_or(Cause::NONE, |address| {
            let stood_down = self.stood_down.get(&address).copied().unwrap_or_default();
            stood_down.or(host.silenced_by(now, address))
        })
    }

    /// Whether a process has given up leadership and has not led since.
    pub fn has_stood_down(&self, address: Address) -> bool {
        self.stood_down.contains_key(&address)
    }

    pub fn fault_began(&mut self, number: usize, plan: &FaultPlan, cause: Cause) {
        if self.fault_facts.len() <= number {
            self.fault_facts.resize(number + 1, Cause::NONE);
        }
        self.fault_facts[number] = cause;
        self.faults.push(plan.info(plan.at, &self.machines));
    }

    /// A fault that has begun ends now instead of at its planned time.
    pub fn fault_ends_early(&mut self, plan: &FaultPlan, now: Time) {
        let planned = plan.info(plan.at, &self.machines);
        if let Some(info) = self.faults.iter_mut().find(|info| **info == planned) {
            info.until = Some(now);
        }
    }

    /// The faults that have begun.
    pub fn faults(&self) -> &[FaultInfo] {
        &self.faults
    }

    pub fn fault_cause(&self, number: usize) -> Cause {
        self.fault_facts.get(number).copied().unwrap_or_default()
    }

    /// Stores both digests at the end of a second.
    pub fn checkpoint(&mut self, at: Time, trace: Digest) {
        if at < self.next_checkpoint {
            return;
        }
        self.next_checkpoint = at + self.checkpoint_every;
        self.checkpoints.push(Checkpoint { at, outcome: self.outcome.digest(), trace });
        if self.checkpoints.len() > CHECKPOINTS_MAX {
            let mut keep = false;
            self.checkpoints.retain(|_| {
                keep = !keep;
                keep
            });
            self.checkpoint_every = self.checkpoint_every * 2;
        }
    }

    pub fn outcome_digest(&self) -> Digest {
        self.outcome.digest()
    }

    pub fn facts(&self) -> &[Entry] {
        &self.facts
    }

    /// Moves everything that the recorder holds into the record.
    pub fn finish(self, record: &mut Record) {
        record.rentals = self.ledger.rentals.clone();
        record.digest = self.outcome.digest();
        (record.facts, record.has_reasons) = (self.facts, true);
        record.history = self.history;
        record.events = self.event_objects.into_all();
        record.samples = self.samples;
        record.checkpoints = self.checkpoints;
        record.scenario.faults = self.faults;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn revisions_resolve_to_their_newest_fact_in_any_order_of_insertion() {
        let (mut facts, mut expected) = (FactsByRevision::default(), Map::default());
        let revisions = (5..200).step_by(3).chain(1..50).chain(20..30).chain(190..210).chain([400, 700, 701]);
        for (revision, fact) in revisions.map(Revision).zip((1..).map(FactId)) {
            facts.insert(revision, fact);
            expected.insert(revision, fact);
            for revision in (0..800).map(Revision) {
                assert_eq!(facts.get(revision), expected.get(&revision).copied(), "revision {revision}");
            }
        }
    }
}
