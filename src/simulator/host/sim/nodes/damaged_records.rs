//! The contents that a process reads from a damaged log record. Simulated records are not bytes, so
//! flipped bits and missing ends are modelled by their effect on the data. A process sees this data
//! only if it ignores the checksum.

use clustersim_base::Stream;
use clustersim_protocol::wire::DiskRecord;
use clustersim_protocol::wire::raft::{Entry, HardState};

/// Returns a record with flipped bits. In entries, a command is damaged, because most bytes of a
/// log are commands. In a hard state, the vote is damaged.
pub fn flipped(record: &DiskRecord, stream: &mut Stream) -> DiskRecord {
    match record {
        DiskRecord::Entries(entries) => {
            let with_commands: Vec<usize> = (0..entries.len()).filter(|&at| entries[at].command.is_some()).collect();
            let hit = if with_commands.is_empty() {
                entries.len() - 1
            } else {
                with_commands[stream.index(with_commands.len())]
            };
            let mut entries = entries.to_vec();
            entries[hit] = emptied(&entries[hit]);
            DiskRecord::Entries(entries.into())
        }
        DiskRecord::HardState(state) => DiskRecord::HardState(HardState { vote: None, ..*state }),
        other => other.clone(),
    }
}

/// Returns a record whose end is missing, or `None` if nothing of it can be read. Logs are
/// preallocated with zeros (etcd `server/storage/wal`, segments of 64 MB), so the missing part
/// reads as empty.
pub fn torn(record: &DiskRecord, stream: &mut Stream) -> Option<DiskRecord> {
    match record {
        DiskRecord::Entries(entries) => {
            let begun = stream.index(entries.len()) + 1;
            let mut entries = entries[..begun].to_vec();
            let last = entries.last_mut()?;
            *last = emptied(last);
            Some(DiskRecord::Entries(entries.into()))
        }
        DiskRecord::HardState(state) => Some(DiskRecord::HardState(HardState { vote: None, ..*state })),
        // A snapshot is a separate file. It gets its name only when it is complete.
        _ => None,
    }
}

fn emptied(entry: &Entry) -> Entry {
    Entry { command: None, change: None, ..*entry }
}
