//! The journal of an actor's process. It contains all inputs from outside, with their times and in
//! order. Each input is written before the actor sees it. The journal also contains a digest of
//! each effect of the actor, so that a replay can be compared with it.

use std::fs::File;
use std::io::{self, BufReader, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use clustersim_base::digest::Digester;
use clustersim_base::{Cause, Digest, Time};
use clustersim_protocol::wire::{DiskOp, DiskRecord, Effect, NetOp, codec};
use serde::{Deserialize, Serialize};

use super::arrival::Caused;
use super::control::Setup;
use super::frame;

/// An entry of a journal.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Line {
    /// The first entry: the actor, its start time and the contents of its log.
    Begin { setup: Box<Setup>, at: Time, disk: Vec<DiskRecord> },
    /// The actor was woken at `reached` with these arrivals. `effects` are the effects since the
    /// previous entry.
    Turn { effects: Vec<Digest>, reached: Time, arrivals: Vec<Caused> },
    /// The run was over. The journal of a killed process has no such entry.
    End { effects: Vec<Digest>, outcome: Digest },
}

/// Writes a journal. Each entry is handed to the kernel before the actor continues, so it is kept
/// even if the process is killed.
pub struct Journal {
    file: File,
    effects: Vec<Digest>,
}

impl Journal {
    pub fn create(path: &Path, begin: &Line) -> io::Result<Journal> {
        // The journal has the whole scenario, with the variables of its containers.
        let mut file = File::options().write(true).create(true).truncate(true).mode(0o600).open(path)?;
        frame::write(&mut file, begin)?;
        Ok(Journal { file, effects: Vec::new() })
    }

    pub fn effect(&mut self, digest: Digest) {
        self.effects.push(digest);
    }

    /// Writes an entry and returns its arrivals. The actor may see them only after this.
    pub fn turn(&mut self, reached: Time, arrivals: Vec<Caused>) -> io::Result<Vec<Caused>> {
        let line = Line::Turn { effects: std::mem::take(&mut self.effects), reached, arrivals };
        self.file.write_all(&frame::encode(&line))?;
        let Line::Turn { arrivals, .. } = line else { unreachable!("the entry was created above") };
        Ok(arrivals)
    }

    pub fn end(&mut self, outcome: Digest) -> io::Result<()> {
        frame::write(&mut self.file, &Line::End { effects: std::mem::take(&mut self.effects), outcome })
    }
}

/// Reads a journal. If the process was killed while it wrote the last entry, that entry is ignored.
pub struct JournalReader(BufReader<File>);

impl JournalReader {
    pub fn open(path: &Path) -> io::Result<JournalReader> {
        Ok(JournalReader(BufReader::new(File::open(path)?)))
    }

    pub fn read(&mut self) -> io::Result<Option<Line>> {
        match frame::next(&mut self.0) {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(None),
            other => other,
        }
    }
}

/// Encodes an effect and its cause. Equal bytes mean equal effects.
pub fn bytes_of(cause: Cause, effect: &Effect) -> Vec<u8> {
    let mut bytes = postcard::to_vec(&cause).expect("a cause can be encoded");
    match effect {
        Effect::Net(NetOp::Write(conn, message)) => {
            bytes.extend(conn.0.to_le_bytes());
            bytes.extend(codec::encode(message));
        }
        Effect::Disk(DiskOp::Write(record)) => bytes.extend(postcard::to_vec(record).expect("a record can be encoded")),
        Effect::Container(op) => bytes.extend(postcard::to_vec(op).expect("a request can be encoded")),
        Effect::Endpoints(change) => bytes.extend(postcard::to_vec(change).expect("a change can be encoded")),
        // These operations contain only numbers and addresses, so their debug text is complete.
        Effect::Net(op) => bytes.extend(format!("{op:?}").bytes()),
        Effect::Disk(op) => bytes.extend(format!("{op:?}").bytes()),
        Effect::Compute(id, work) => bytes.extend(format!("{id:?} {work:?}").bytes()),
        Effect::Exit => bytes.extend(b"exit"),
        Effect::Machine(_) => unreachable!("real runs replace no nodes"),
        Effect::History(_) | Effect::Provision(_) => unreachable!("real runs have no clients of etcd"),
        Effect::Record(..) => unreachable!("the engine does not pass these to the host"),
    }
    bytes
}

pub fn digest_of(bytes: &[u8]) -> Digest {
    let mut digester = Digester::default();
    digester.bytes(bytes);
    digester.digest()
}
