//! Writes the journal of a served run, and reads it again for a rewind.
//!
//! The journal has stand-ins for the values of Secrets, and for the private values of Docker's
//! clients. A rewind needs the real ones, so the original lines go to a second file, which has no
//! name and ends with the process. Only the owner can read a journal.

use std::fs::{self, File, OpenOptions};
use std::io::{self, BufRead, BufReader, BufWriter, Read, Write};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration as WallDuration;

use clustersim_base::{Duration, SortedSet};
use clustersim_protocol::wire::api::Verb;
use clustersim_report::files::write_private;
use clustersim_scenario::journal::{self, Entry, HEADER, MASKED};
use clustersim_scenario::secrets::docker::Concealer;
use clustersim_scenario::secrets::{Masks, plain_credentials};

use crate::clock::{WallTime, wall_now};

/// A server that is killed loses the reads of about this time. All other lines are written at once.
const FLUSH_PERIOD: WallDuration = WallDuration::from_millis(100);

pub(crate) struct Journal {
    /// The journal, and the originals of its masked lines.
    files: [BufWriter<File>; 2],
    folder: PathBuf,
    masks: Masks,
    pub concealer: Concealer,
    next_flush: WallTime,
    /// The first write that failed. Nothing is written after it.
    pub error: Option<io::Error>,
}

impl Journal {
    pub fn create(folder: &Path, masks: Masks) -> io::Result<Journal> {
        let path = folder.join(journal::FILE);
        _ = fs::remove_file(&path);
        let shared = OpenOptions::new().read(true).append(true).create_new(true).mode(0o600).open(path)?;
        let originals = tempfile::Builder::new().append(true).tempfile_in(folder)?.into_file();
        let mut files = [shared, originals].map(BufWriter::new);
        writeln!(files[0], "{HEADER}")?;
        files[0].flush()?;
        Ok(Journal {
            files,
            folder: folder.to_owned(),
            masks,
            concealer: Concealer::default(),
            next_flush: wall_now(),
            error: None,
        })
    }

    /// Adds a line. Returns false if journals have no line for this entry.
    pub fn add(&mut self, at: Duration, entry: &Entry) -> bool {
        let Some(line) = entry.line(at) else { return false };
        let masked = match entry {
            Entry::Request(Verb::Submit(submission)) => {
                self.masks.of_request(submission, &line).map(|masked| Entry::Request(Verb::Submit(Box::new(masked))))
            }
            &Entry::Reply { call, reply: Ok(ref response), is_secret } => self
                .masks
                .of_response(response, is_secret, &line)
                .map(|it| Entry::Reply { call, reply: Ok(it), is_secret }),
            other => concealed(other, &mut self.concealer),
        };
        let masked = masked.and_then(|masked| masked_line(at, &masked));
        self.attempt(&|[shared, originals]| match &masked {
            Some(masked) => writeln!(shared, "{masked}").and_then(|()| writeln!(originals, "{line}")),
            None => writeln!(shared, "{line}"),
        });
        if !entry.is_read() {
            self.attempt(&|[shared, _]| shared.flush());
        }
        true
    }

    /// Adds the last line, with the checksum of the lines that rewinds have left.
    pub fn end(&mut self, at: Duration) {
        self.flush();
        let of_lines = |file: File| {
            let mut lines = BufReader::new(Cursor { end: u64::MAX, file, position: 0 }).lines();
            lines.try_fold(0, |sum, line| line.map(|line| journal::checksum(sum, &line)))
        };
        match self.files[0].get_ref().try_clone().and_then(of_lines) {
            Ok(checksum) => _ = self.add(at, &Entry::End { checksum }),
            Err(error) => _ = self.error.get_or_insert(error),
        }
        self.flush();
    }

    /// The lines that the journal would have if it ended at this time.
    pub fn lines_until(&mut self, at: Duration) -> io::Result<Vec<String>> {
        let [shared, _] = self.reader()?.files;
        Ok(completed(shared.lines().collect::<io::Result<_>>()?, at))
    }

    /// Ends the journal by replacing it with these complete lines.
    pub fn replace(&mut self, lines: &[String]) -> io::Result<()> {
        write_private(&self.folder, journal::FILE, &(lines.join("\n") + "\n")).map_err(io::Error::other)
    }

    /// The names of the credentials in the saved journal.
    pub fn credentials(&self) -> io::Result<SortedSet<String>> {
        let mut names = SortedSet::new();
        for line in BufReader::new(File::open(self.folder.join(journal::FILE))?).lines() {
            let line = line?;
            // Most lines are reads, which have no inner object.
            if line.rfind('{') > Some(0) {
                names.extend(plain_credentials(&line));
            }
        }
        Ok(names)
    }

    /// Writes the buffered lines, unless that was just done. Returns when to call this again.
    pub fn flush_if_due(&mut self) -> WallDuration {
        let left = self.next_flush.saturating_duration_since(wall_now());
        if self.error.is_some() || self.files[0].buffer().is_empty() {
            return WallDuration::from_secs(3600);
        } else if left.is_zero() {
            self.flush();
            self.next_flush = wall_now() + FLUSH_PERIOD;
        }
        left.max(WallDuration::from_millis(1))
    }

    fn flush(&mut self) {
        self.attempt(&|files| files.iter_mut().try_for_each(Write::flush));
    }

    /// Reads the lines so far, with the real values of Secrets.
    pub fn reader(&mut self) -> io::Result<Reader> {
        self.flush();
        if let Some(error) = &self.error {
            return Err(io::Error::new(error.kind(), error.to_string()));
        }
        let lengths = [HEADER.len() as u64 + 1, 0];
        let open = |which: usize| {
            let file = self.files[which].get_ref().try_clone()?;
            io::Result::Ok(BufReader::new(Cursor { end: file.metadata()?.len(), file, position: lengths[which] }))
        };
        Ok(Reader { files: [open(0)?, open(1)?], lengths })
    }

    /// Removes all lines that the reader has not returned.
    pub fn cut(&mut self, reader: &Reader) {
        self.flush();
        self.attempt(&|files| files.iter().zip(reader.lengths).try_for_each(|(file, at)| file.get_ref().set_len(at)));
    }

    fn attempt(&mut self, write: &dyn Fn(&mut [BufWriter<File>; 2]) -> io::Result<()>) {
        if self.error.is_none() {
            self.error = write(&mut self.files).err();
        }
    }
}

/// The input of a Docker client, or of `kubectl exec`, with stand-ins. `None` if the entry needs
/// none.
pub(crate) fn concealed(entry: &Entry, concealer: &mut Concealer) -> Option<Entry> {
    if let Entry::Touch(touch) = entry {
        return Some(concealer.conceal_files(touch)).filter(|concealed| concealed != touch).map(Entry::Touch);
    }
    let Entry::Docker(host, connection, input) = entry else { return None };
    let concealed = concealer.conceal(*connection, input);
    (concealed != **input).then(|| Entry::Docker(*host, *connection, Box::new(concealed)))
}

/// The line of an entry that has stand-ins.
pub(crate) fn masked_line(at: Duration, entry: &Entry) -> Option<String> {
    Some(format!("{MASKED}{}", &entry.line(at)?[1..]))
}

/// Puts the header before the lines of entries, and the end behind them.
pub(crate) fn completed(mut lines: Vec<String>, end: Duration) -> Vec<String> {
    lines.insert(0, HEADER.to_owned());
    let checksum = lines.iter().map(String::as_str).fold(0, journal::checksum);
    lines.extend(Entry::End { checksum }.line(end));
    lines
}

pub(crate) struct Reader {
    files: [BufReader<Cursor>; 2],
    /// The bytes of both files up to the last line that was returned.
    lengths: [u64; 2],
}

impl Reader {
    /// The next line, if its time is before `end`. Don't call this again after `None`.
    pub fn next_before(&mut self, end: Duration) -> io::Result<Option<(Duration, Entry)>> {
        let (mut line, mut read) = (String::new(), [0; 2]);
        read[0] = self.files[0].read_line(&mut line)?;
        if read[0] == 0 {
            return Ok(None);
        } else if line.starts_with(MASKED) {
            line.clear();
            read[1] = self.files[1].read_line(&mut line)?;
        }
        let (at, entry) = Entry::parse(line.trim_end()).map_err(io::Error::other)?;
        if at >= end {
            return Ok(None);
        }
        self.lengths = [0, 1].map(|which| self.lengths[which] + read[which] as u64);
        Ok(Some((at, entry)))
    }
}

/// Reads a part of a file without moving the position that it shares with the writer.
struct Cursor {
    file: File,
    position: u64,
    end: u64,
}

impl Read for Cursor {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let most = self.end.saturating_sub(self.position).min(buffer.len() as u64) as usize;
        let read = self.file.read_at(&mut buffer[..most], self.position)?;
        self.position += read as u64;
        Ok(read)
    }
}
