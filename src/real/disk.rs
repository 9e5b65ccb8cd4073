//! The write-ahead log of an actor, stored in a file. Each record is a frame with a checksum over
//! the record and the previous checksum. fdatasync makes records durable. A snapshot starts a new
//! file, which replaces the old one as soon as it is durable.
//!
//! A separate thread writes the file, so that a slow disk does not block the actor. If the process
//! is killed, records that the thread has not written yet are lost. This is allowed, because they
//! have not been synced.
//!
//! As in etcd (`server/storage/wal/decoder.go`, isTornEntry), the last record is torn if the file
//! ends within it, or if a whole sector of it is zero. A torn record has never been acknowledged
//! and is removed. Any other mismatch is corruption, and the process does not start. If a corrupted
//! length is too large, the record is taken for a torn one, as in etcd.

use std::fs::{File, OpenOptions};
use std::io::{self, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Condvar, Mutex};

use clustersim_base::digest::stable_hash;
use clustersim_base::{Cause, Stream};
use clustersim_protocol::wire::{DiskOp, DiskRecord};
use clustersim_simulator::host::prepare::compacted;

use super::arrival::{ActorInput, InboxSender};
use super::control::DiskTrouble;
use super::{frame, threads};

/// Disks write whole sectors of this many bytes (etcd `wal/decoder.go`, minSectorSize).
const SECTOR: usize = 512;

/// The write-ahead log of one actor.
pub struct Log {
    ops: Option<Sender<(Cause, DiskOp)>>,
    path: PathBuf,
    faults: DiskFaults,
    /// Random stream for the delays of a slow disk. The writing thread takes it when it starts.
    slow: Option<Stream>,
}

/// The current faults of the disk, shared between the thread that receives them and the thread that
/// syncs.
#[derive(Clone, Default)]
pub struct DiskFaults(Arc<(Mutex<DiskTrouble>, Condvar)>);

impl DiskFaults {
    pub fn set(&self, now: DiskTrouble) {
        *self.0.0.lock().expect("no thread panics while it holds this lock") = now;
        self.0.1.notify_all();
    }

    /// Delays the end of a sync by the additional duration of a slow disk. If the disk is stalled,
    /// waits until it continues.
    fn delay_sync(&self, stream: &mut Stream) {
        let (faults, changed) = &*self.0;
        let extra = faults.lock().expect("no thread panics while it holds this lock").extra.clone();
        let takes: u64 = extra.iter().map(|extra| extra.sample(stream).nanos()).sum();
        if takes > 0 {
            threads::pause(std::time::Duration::from_nanos(takes));
        }
        let faults = faults.lock().expect("no thread panics while it holds this lock");
        drop(changed.wait_while(faults, |faults| faults.stalled).expect("no thread panics while it holds this lock"));
    }
}

impl Log {
    /// Opens the log at `path` and returns its records. A torn last record is removed from the
    /// file. Fails if a record is corrupted. `slow` is the random stream for the delays of a slow
    /// disk.
    pub fn open(path: &Path, slow: Stream) -> io::Result<(Log, Vec<DiskRecord>)> {
        let found = read(path)?;
        if let Ok(file) = OpenOptions::new().write(true).open(path) {
            file.set_len(found.whole)?;
            file.sync_data()?;
        }
        Ok((Log { ops: None, path: path.to_owned(), faults: DiskFaults::default(), slow: Some(slow) }, found.records))
    }

    pub fn faults(&self) -> DiskFaults {
        self.faults.clone()
    }

    /// Queues an operation for the writing thread, which carries out operations in order. The end
    /// of each sync is reported to `inbox`.
    pub fn perform(&mut self, cause: Cause, op: DiskOp, inbox: &InboxSender) {
        if let Some(slow) = self.slow.take() {
            let (sender, ops) = channel();
            let (path, inbox, faults) = (self.path.clone(), inbox.clone(), self.faults.clone());
            threads::spawn(move || {
                if let Err(error) = serve(&path, &ops, &inbox, &faults, slow) {
                    // After a failed write, a store must not continue as if the write had
                    // succeeded. etcd panics, too.
                    eprintln!("error: {}: {error}", path.display());
                    std::process::exit(1);
                }
            });
            self.ops = Some(sender);
        }
        // The thread runs as long as the process, so sending can't fail.
        let _ = self.ops.as_ref().expect("the writing thread was started above").send((cause, op));
    }
}

fn serve(
    path: &Path,
    ops: &Receiver<(Cause, DiskOp)>,
    inbox: &InboxSender,
    faults: &DiskFaults,
    mut slow: Stream,
) -> io::Result<()> {
    let mut file = OpenOptions::new().create(true).append(true).open(path)?;
    let mut checksum = read(path)?.checksum;
    while let Ok((cause, op)) = ops.recv() {
        match op {
            DiskOp::Write(record @ DiskRecord::Snapshot(_)) => {
                let mut records = read(path)?.records;
                records.push(record);
                (file, checksum) = rewrite(path, compacted(records))?;
            }
            DiskOp::Write(record) => file.write_all(&framed(&record, &mut checksum))?,
            DiskOp::Sync(id) => {
                file.sync_data()?;
                faults.delay_sync(&mut slow);
                inbox.send(cause, ActorInput::Synced(id));
            }
            // A torn record was removed when the log was opened.
            DiskOp::Repair => {}
        }
    }
    Ok(())
}

/// Replaces the log by a new file with these records. Returns the file and the checksum of its last
/// record.
fn rewrite(path: &Path, records: Vec<DiskRecord>) -> io::Result<(File, u64)> {
    let new = path.with_extension("new");
    let mut file = File::create(&new)?;
    let mut checksum = 0;
    for record in &records {
        file.write_all(&framed(record, &mut checksum))?;
    }
    file.sync_data()?;
    std::fs::rename(&new, path)?;
    if let Some(folder) = path.parent() {
        File::open(folder)?.sync_all()?;
    }
    file.seek(SeekFrom::End(0))?;
    Ok((file, checksum))
}

/// Encodes a record with its checksum as a frame. `checksum` is the checksum of the previous
/// record, and is set to that of this record.
fn framed(record: &DiskRecord, checksum: &mut u64) -> Vec<u8> {
    let body = postcard::to_vec(record).expect("a record can be encoded");
    *checksum = stable_hash(&(*checksum, &body[..]));
    frame::encode(&(*checksum, frame::Bytes(body)))
}

/// The contents of a log file.
#[derive(Default)]
struct LogContents {
    records: Vec<DiskRecord>,
    /// Total length of the records in bytes.
    whole: u64,
    /// The checksum of the last record.
    checksum: u64,
}

fn read(path: &Path) -> io::Result<LogContents> {
    let file = match std::fs::read(path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(LogContents::default()),
        Err(error) => return Err(error),
    };
    let mut found = LogContents::default();
    let mut rest = &file[..];
    loop {
        let bytes = match frame::read(&mut rest) {
            Ok(Some(bytes)) => bytes,
            Ok(None) => return Ok(found),
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(found),
            Err(error) => return Err(error),
        };
        let checked = frame::value::<(u64, Vec<u8>)>(&bytes).ok().filter(|(checksum, body)| {
            let expected = stable_hash(&(found.checksum, &body[..]));
            *checksum == expected
        });
        let record = checked.and_then(|(checksum, body)| Some((checksum, postcard::from_bytes(&body).ok()?)));
        let Some((checksum, record)) = record else {
            let begun = &file[found.whole as usize..];
            return if is_torn(begun, found.whole, rest) { Ok(found) } else { Err(corrupted(path, &found)) };
        };
        found.records.push(record);
        found.whole += 4 + bytes.len() as u64;
        found.checksum = checksum;
    }
}

/// Whether a record with a wrong checksum is torn: one of its sectors was never written, and
/// neither was anything after it. `begun` is the file from the record's start, `at` is the offset
/// of that start, and `after` is the file from the record's end.
fn is_torn(begun: &[u8], at: u64, after: &[u8]) -> bool {
    let head = (SECTOR - at as usize % SECTOR).min(begun.len());
    let mut sectors = std::iter::once(&begun[..head]).chain(begun[head..].chunks(SECTOR));
    after.iter().all(|byte| *byte == 0) && sectors.any(|sector| sector.iter().all(|byte| *byte == 0))
}

fn corrupted(path: &Path, found: &LogContents) -> io::Error {
    let words = format!("{}: record {} does not match its checksum", path.display(), found.records.len() + 1);
    io::Error::new(io::ErrorKind::InvalidData, words)
}

#[cfg(test)]
mod tests {
    use clustersim_base::random::Seed;
    use clustersim_base::{Index, Term};
    use clustersim_protocol::wire::SyncId;
    use clustersim_protocol::wire::raft::{Entry, HardState, Snapshot};

    use super::super::arrival::InboxMessage;
    use super::*;

    fn entries(range: std::ops::RangeInclusive<u64>) -> DiskRecord {
        DiskRecord::Entries(
            range.map(|index| Entry { term: Term(1), index: Index(index), command: None, change: None }).collect(),
        )
    }

    fn state(term: u64) -> DiskRecord {
        DiskRecord::HardState(HardState { term: Term(term), vote: None, commit: Index(0) })
    }

    fn opened(path: &Path) -> io::Result<(Log, Vec<DiskRecord>)> {
        Log::open(path, Seed(1).stream("slow disk"))
    }

    /// Writes the records and waits until they are durable.
    fn write(path: &Path, records: Vec<DiskRecord>) {
        let (mut log, _) = opened(path).expect("the log can be opened");
        let (sender, inbox) = InboxSender::new();
        for record in records {
            log.perform(Cause::NONE, DiskOp::Write(record), &sender);
        }
        log.perform(Cause::NONE, DiskOp::Sync(SyncId(1)), &sender);
        assert!(matches!(inbox.recv(), Ok(InboxMessage::Arrival((_, ActorInput::Synced(SyncId(1)))))));
    }

    #[test]
    fn synced_records_survive_and_a_torn_record_is_removed() {
        let folder = tempfile::tempdir().expect("a temporary folder can be created");
        let path = folder.path().join("wal");
        write(&path, vec![state(1), entries(1..=2)]);
        let mut file = OpenOptions::new().append(true).open(&path).expect("the log can be opened");
        file.write_all(&framed(&state(2), &mut 0)[..9]).expect("a part of a record can be written");
        let (_, records) = opened(&path).expect("the log can be opened");
        assert_eq!(records, [state(1), entries(1..=2)]);
        write(&path, vec![state(3)]);
        let (_, records) = opened(&path).expect("the log can be opened");
        assert_eq!(records, [state(1), entries(1..=2), state(3)], "records written after the repair are read");
    }

    #[test]
    fn a_record_with_an_unwritten_sector_is_torn_and_one_with_changed_bits_is_corrupted() {
        let folder = tempfile::tempdir().expect("a temporary folder can be created");
        let path = folder.path().join("wal");
        write(&path, vec![state(1), entries(1..=200), entries(201..=400)]);
        let whole = std::fs::read(&path).expect("the log can be read");
        let opened_with = |bytes: &[u8]| {
            std::fs::write(&path, bytes).expect("the changed log can be written");
            opened(&path).map(|(_, records)| records.len()).map_err(|error| error.to_string())
        };
        assert_eq!(opened_with(&whole), Ok(3));
        let mut torn = whole.clone();
        let written = torn.len() - 700;
        torn[written..].fill(0);
        assert_eq!(opened_with(&torn), Ok(2), "the last record lacks a sector");
        assert_eq!(opened_with(&[&whole[..], &[0; 600]].concat()), Ok(3), "zeros after the last record are ignored");
        // These bytes are outside the length fields of the frames.
        for at in [4, 10, whole.len() / 3, whole.len() - 1] {
            let mut corrupted = whole.clone();
            corrupted[at] ^= 0x10;
            let error = opened_with(&corrupted).expect_err("a corrupted log is rejected");
            assert!(error.ends_with(" does not match its checksum"), "{at}: {error}");
        }
        let first = 4 + u32::from_le_bytes(whole[..4].try_into().expect("a length has four bytes")) as usize;
        let second = first
            + 4
            + u32::from_le_bytes(whole[first..first + 4].try_into().expect("a length has four bytes")) as usize;
        let lost = [&whole[..first], &whole[second..]].concat();
        assert!(
            opened_with(&lost).expect_err("a corrupted log is rejected").contains("record 2 does not"),
            "a missing record breaks the chain of checksums"
        );
    }

    #[test]
    fn no_sync_ends_on_a_stalled_disk() {
        let folder = tempfile::tempdir().expect("a temporary folder can be created");
        let (mut log, _) = opened(&folder.path().join("wal")).expect("the log can be opened");
        let (sender, inbox) = InboxSender::new();
        let faults = log.faults();
        faults.set(DiskTrouble { extra: Vec::new(), stalled: true });
        log.perform(Cause::NONE, DiskOp::Write(state(1)), &sender);
        log.perform(Cause::NONE, DiskOp::Sync(SyncId(1)), &sender);
        assert!(inbox.recv_timeout(std::time::Duration::from_millis(100)).is_err(), "a sync ended on a stalled disk");
        faults.set(DiskTrouble::default());
        assert!(matches!(inbox.recv(), Ok(InboxMessage::Arrival((_, ActorInput::Synced(SyncId(1)))))));
    }

    #[test]
    fn a_snapshot_replaces_the_records_before_it() {
        let folder = tempfile::tempdir().expect("a temporary folder can be created");
        let path = folder.path().join("wal");
        let configuration = clustersim_protocol::wire::raft::Configuration::default();
        let snapshot = DiskRecord::Snapshot(Arc::new(Snapshot {
            index: Index(3),
            term: Term(1),
            configuration,
            state: Arc::default(),
        }));
        write(&path, vec![state(1), entries(1..=5), snapshot.clone(), entries(6..=6)]);
        let (_, records) = opened(&path).expect("the log can be opened");
        assert_eq!(records, [snapshot, state(1), entries(4..=5), entries(6..=6)]);
    }
}
