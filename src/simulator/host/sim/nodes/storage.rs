//! The logs of processes on their machines' disks: which records are durable, and which are
//! damaged.

use clustersim_base::{Incarnation, Map, Stream};
use clustersim_protocol::wire::actor::Damaged;
use clustersim_protocol::wire::{Address, DiskRecord, SyncId};

use super::damaged_records;
use crate::engine::plan::WhichRecord;
use crate::host::prepare;
use crate::models::disk::Unsynced;

#[derive(Clone, Default)]
struct Log {
    /// The records that survive a power loss, as they were written.
    durable: Vec<DiskRecord>,
    unsynced: Unsynced<DiskRecord>,
    /// The damaged records of `durable`, in order, each with the contents that a process reads
    /// instead.
    damaged: Vec<(Damaged, DiskRecord)>,
}

#[derive(Clone)]
struct Sync {
    address: Address,
    incarnation: Incarnation,
    id: SyncId,
    mark: u64,
}

/// The logs of all processes.
#[derive(Clone)]
pub struct Storage {
    logs: Map<Address, Log>,
    syncs: Map<u64, Sync>,
    /// New logs that replace those of processes at their next start.
    provisions: Map<Address, Vec<DiskRecord>>,
    next: u64,
    /// Determines how many unsynced records survive a power loss.
    stream: Stream,
    /// Determines how records are damaged.
    damage: Stream,
}

impl Storage {
    pub fn new(stream: Stream, damage: Stream) -> Storage {
        Storage { logs: Map::default(), syncs: Map::default(), provisions: Map::default(), next: 1, stream, damage }
    }

    pub fn preload(&mut self, address: Address, records: Vec<DiskRecord>) {
        self.logs.entry(address).or_default().durable = records;
    }

    pub fn write(&mut self, address: Address, record: DiskRecord) {
        self.logs.entry(address).or_default().unsynced.write(record);
    }

    /// Begins a sync of all records written so far. Returns the sync's number.
    pub fn sync(&mut self, address: Address, incarnation: Incarnation, id: SyncId) -> u64 {
        let mark = self.logs.entry(address).or_default().unsynced.mark();
        let number = self.next;
        self.next += 1;
        self.syncs.insert(number, Sync { address, incarnation, id, mark });
        number
    }

    /// The process that waits for a sync.
    pub fn syncing(&self, number: u64) -> Option<Address> {
        self.syncs.get(&number).map(|sync| sync.address)
    }

    /// Completes a sync. Returns the process that waits for it, or `None` if the process has ended.
    pub fn synced(&mut self, number: u64) -> Option<(Address, Incarnation, SyncId)> {
        let sync = self.syncs.remove(&number)?;
        let log = self.logs.get_mut(&sync.address)?;
        let first = log.durable.len();
        log.durable.extend(log.unsynced.synced(sync.mark));
        log.shorten(first);
        Some((sync.address, sync.incarnation, sync.id))
    }

    /// Called when a process has ended. If its machine has power, the page cache keeps all its
    /// writes. If not, a prefix of the unsynced records may survive, and possibly a part of the
    /// next record.
    pub fn stopped(&mut self, address: Address, powered: bool) {
        let Some(log) = self.logs.get_mut(&address) else { return };
        if powered {
            let survivors = log.unsynced.process_killed().collect();
            log.append(survivors);
        } else {
            let (survivors, begun) = log.unsynced.power_lost(&mut self.stream);
            log.append(survivors);
            // If the process has not started since an earlier power loss, the last record may still
            // be torn.
            let tail_is_whole = log.damaged.last().is_none_or(|(damaged, _)| !damaged.torn);
            // In half of all cases, the disk had begun to write the next record (our choice).
            if let Some(begun) = begun.filter(|_| tail_is_whole && self.damage.chance(0.5))
                && let Some(torn) = damaged_records::torn(&begun, &mut self.damage)
            {
                log.damaged.push((Damaged { at: log.durable.len(), torn: true }, torn));
                log.durable.push(begun);
            }
        }
        self.syncs.retain(|_, sync| sync.address != address);
    }

    /// Flips bits in one durable record. Returns false if there is none.
    pub fn corrupt(&mut self, address: Address, which: WhichRecord) -> bool {
        let Some(log) = self.logs.get_mut(&address) else { return false };
        let sound = |at: &usize| log.damaged.iter().all(|(damaged, _)| damaged.at != *at);
        let all: Vec<usize> = (0..log.durable.len()).filter(sound).collect();
        // Prefer records with commands. Most bytes of a log are commands, so most flipped bits are
        // there.
        let commands = |record: &DiskRecord| matches!(record, DiskRecord::Entries(entries) if entries.iter().any(|entry| entry.command.is_some()));
        let likely: Vec<usize> = all.iter().copied().filter(|&at| commands(&log.durable[at])).collect();
        let from = if likely.is_empty() { all } else { likely };
        let Some(&last) = from.last() else { return false };
        let at = match which {
            WhichRecord::Oldest => from[0],
            WhichRecord::Newest => last,
            WhichRecord::Random => from[self.damage.index(from.len())],
        };
        let reads = damaged_records::flipped(&log.durable[at], &mut self.damage);
        let place = log.damaged.partition_point(|(damaged, _)| damaged.at < at);
        log.damaged.insert(place, (Damaged { at, torn: false }, reads));
        true
    }

    /// Removes a torn last record.
    pub fn repair(&mut self, address: Address) {
        let Some(log) = self.logs.get_mut(&address) else { return };
        if let Some((last, _)) = log.damaged.pop_if(|(damaged, _)| damaged.torn) {
            log.durable.truncate(last.at);
        }
    }

    /// Replaces the log of a process at its next start.
    pub fn provision(&mut self, address: Address, records: Vec<DiskRecord>) {
        self.provisions.insert(address, records);
    }

    /// Returns the data that a process reads at its start: all records, and which of them are
    /// damaged.
    pub fn read(&mut self, address: Address) -> (Vec<DiskRecord>, Vec<Damaged>) {
        if let Some(durable) = self.provisions.remove(&address) {
            self.logs.insert(address, Log { durable, ..Log::default() });
        }
        let Some(log) = self.logs.get(&address) else { return Default::default() };
        let mut records = log.durable.clone();
        for (damaged, reads) in &log.damaged {
            records[damaged.at] = reads.clone();
        }
        (records, log.damaged.iter().map(|(damaged, _)| *damaged).collect())
    }
}

impl Log {
    /// Adds records that have become durable.
    fn append(&mut self, records: Vec<DiskRecord>) {
        let first = self.durable.len();
        self.durable.extend(records);
        self.shorten(first);
    }

    /// Removes the records that a snapshot or a release from position `first` on replaces.
    fn shorten(&mut self, first: usize) {
        if self.durable[first..].iter().any(|record| matches!(record, DiskRecord::Snapshot(_) | DiskRecord::Release(_)))
        {
            let damaged = std::mem::take(&mut self.damaged).into_iter();
            let damaged = damaged
                .map(|(damaged, reads)| (self.durable[damaged.at].clone(), damaged.torn, reads))
                .collect::<Vec<_>>();
            self.durable = prepare::compacted(std::mem::take(&mut self.durable));
            // Damaged records that a snapshot replaces are removed. If only a part of a damaged
            // record remains, that part stays damaged.
            for (was, torn, reads) in damaged {
                let Some(at) = self.durable.iter().position(|record| is_end_of(record, &was)) else {
                    continue;
                };
                let (DiskRecord::Entries(left), DiskRecord::Entries(reads)) = (&self.durable[at], reads) else {
                    continue;
                };
                let first = left[0].index;
                let reads = DiskRecord::Entries(reads.iter().filter(|entry| entry.index >= first).cloned().collect());
                self.damaged.push((Damaged { at, torn }, reads));
            }
        }
    }
}

/// Whether a record is the end of another one, which means that both have the same last entry.
fn is_end_of(record: &DiskRecord, was: &DiskRecord) -> bool {
    let (DiskRecord::Entries(left), DiskRecord::Entries(was)) = (record, was) else { return false };
    matches!((left.last(), was.last()), (Some(left), Some(was)) if left == was)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use clustersim_base::random::Seed;
    use clustersim_base::{Cause, Index, Revision, Term};
    use clustersim_protocol::wire::Member;
    use clustersim_protocol::wire::etcd::{Command, Mutation};
    use clustersim_protocol::wire::raft::{Configuration, Entry, HardState, Snapshot};

    use super::*;

    const WHO: Address = Address::Etcd(Member(1));

    fn entries(range: std::ops::RangeInclusive<u64>) -> DiskRecord {
        let mutation = Mutation::Compact { revision: Revision(1) };
        let command = Some(Arc::new(Command { origin: Member(1), number: 1, cause: Cause::NONE, mutation }));
        let entry = |index| Entry { term: Term(1), index: Index(index), command: command.clone(), change: None };
        DiskRecord::Entries(range.map(entry).collect())
    }

    fn state(term: u64) -> DiskRecord {
        DiskRecord::HardState(HardState { term: Term(term), vote: Some(Member(2)), commit: Index(0) })
    }

    fn snapshot(index: u64) -> DiskRecord {
        let configuration = Configuration::default();
        DiskRecord::Snapshot(Arc::new(Snapshot {
            index: Index(index),
            term: Term(1),
            configuration,
            state: Arc::default(),
        }))
    }

    fn storage(seed: u64) -> Storage {
        Storage::new(Seed(seed).stream("power loss"), Seed(seed).stream("damage"))
    }

    fn write_durably(storage: &mut Storage, records: impl IntoIterator<Item = DiskRecord>) {
        records.into_iter().for_each(|record| storage.write(WHO, record));
        let sync = storage.sync(WHO, Incarnation(1), SyncId(1));
        assert!(storage.synced(sync).is_some());
    }

    #[test]
    fn a_power_loss_tears_at_most_the_record_after_those_that_survive() {
        let mut torn = 0;
        for seed in 0..100 {
            let mut storage = storage(seed);
            write_durably(&mut storage, [state(1), entries(1..=2)]);
            for record in [entries(3..=5), state(2)] {
                storage.write(WHO, record);
            }
            storage.stopped(WHO, false);
            let (records, damaged) = storage.read(WHO);
            assert_eq!(records[..2], [state(1), entries(1..=2)], "synced records survive");
            let Some(tail) = damaged.first() else { continue };
            torn += 1;
            assert_eq!((damaged.len(), tail.at, tail.torn), (1, records.len() - 1, true));
            assert_ne!(
                records[tail.at],
                [entries(3..=5), state(2)][tail.at - 2],
                "the torn record is not read as it was written"
            );
            storage.repair(WHO);
            let (cut, damaged) = storage.read(WHO);
            assert_eq!((&cut[..], damaged.len()), (&records[..tail.at], 0));
        }
        // In two thirds of the power losses, not all records survive. The disk has then begun to
        // write the next record in half of the cases.
        assert!((20..=47).contains(&torn), "{torn}");
    }

    #[test]
    fn a_corrupted_record_reads_differently_until_a_snapshot_releases_it() {
        let sound = [state(1), entries(1..=2), entries(3..=5), state(2)];
        for (which, hit) in [(WhichRecord::Oldest, 1), (WhichRecord::Newest, 2)] {
            let mut storage = storage(1);
            assert!(!storage.corrupt(WHO, which), "there is no record to corrupt");
            write_durably(&mut storage, sound.clone());
            assert!(storage.corrupt(WHO, which));
            for _ in 0..2 {
                let (records, damaged) = storage.read(WHO);
                assert_eq!(damaged, [Damaged { at: hit, torn: false }]);
                let differs: Vec<usize> = (0..4).filter(|&at| records[at] != sound[at]).collect();
                assert_eq!(differs, [hit], "records with commands are preferred");
            }
            write_durably(&mut storage, [snapshot(3)]);
            let (records, damaged) = storage.read(WHO);
            assert_eq!(records.len(), 3, "the snapshot, the state and later entries: {records:?}");
            let left = if which == WhichRecord::Newest { vec![Damaged { at: 2, torn: false }] } else { Vec::new() };
            assert_eq!(damaged, left);
            storage.provision(WHO, vec![snapshot(9)]);
            assert_eq!(storage.read(WHO), (vec![snapshot(9)], Vec::new()), "a new disk has no damaged records");
        }
    }
}
