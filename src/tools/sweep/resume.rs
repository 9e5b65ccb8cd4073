//! The resume file of a sweep, `finished-runs.jsonl` in the output folder: one line of JSON per
//! finished run, appended when the run ends.
//!
//! Each line names the scenario's content, the build and the seed of its run. A sweep uses only the
//! lines that match all three. Runs of another build could come from another model, so they are not
//! continued; their lines, and those of other scenarios and seeds, stay in the file. When a sweep
//! is complete, its own lines are removed, and with the last line the file.
//!
//! A last line without an end (`sim` was killed while writing it) is ignored, and cut off before
//! the next line is appended.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use clustersim_base::SortedMap;
use clustersim_report::ReportError;
use clustersim_report::files::{remove, write_whole};
use serde::{Deserialize, Serialize};

use super::{Outcome, Sweep};

/// The file's name in the output folder.
pub const FILE: &str = "finished-runs.jsonl";

#[derive(Serialize)]
struct Line<'a> {
    #[serde(flatten)]
    key: Key,
    values: &'a [String],
    outcome: &'a Outcome,
}

/// Identifies a run.
#[derive(Serialize, Deserialize)]
struct Key {
    scenario: String,
    build: String,
    seed: u64,
}

/// The outcome of a line, read only if the line belongs to the sweep: another build may write
/// outcomes that this one does not know.
#[derive(Deserialize)]
struct OutcomeOnly {
    outcome: Outcome,
}

/// The file, open for appending.
pub struct Resume {
    path: PathBuf,
    file: File,
    build: String,
}

impl Resume {
    /// Opens the file in `dir`, or creates it. Also returns the finished runs of this sweep, by
    /// their numbers.
    pub fn open(dir: &Path, sweep: &Sweep, build: &str) -> Result<(Resume, SortedMap<usize, Outcome>), ReportError> {
        let path = dir.join(FILE);
        let bytes = read(&path)?;
        let number_of = numbers(sweep, build);
        let finished = lines(&bytes)
            .filter_map(|(line, key)| {
                let number = number_of(&key?)?;
                let OutcomeOnly { outcome } = serde_json::from_slice(line).ok()?;
                Some((number, outcome))
            })
            .collect();
        let open = || {
            let file = OpenOptions::new().append(true).create(true).open(&path)?;
            file.set_len(complete(&bytes).len() as u64)?;
            Ok(file)
        };
        let file = open().map_err(|source| ReportError::Write { path: path.clone(), source })?;
        Ok((Resume { path, file, build: build.to_owned() }, finished))
    }

    /// Appends a finished run, in one write.
    pub fn append(&mut self, sweep: &Sweep, number: usize, outcome: &Outcome) -> Result<(), ReportError> {
        let (variation, seed) = sweep.run(number);
        let variation = &sweep.variations[variation];
        let key = Key { scenario: variation.content.to_string(), build: self.build.clone(), seed };
        let line = Line { key, values: &variation.values, outcome };
        let mut text = serde_json::to_vec(&line).expect("numbers and text can be serialized");
        text.push(b'\n');
        self.file.write_all(&text).map_err(|source| match source.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => ReportError::Full { path: self.path.clone() },
            _ => ReportError::Write { path: self.path.clone(), source },
        })
    }
}

/// How many finished runs of other builds the file in `dir` holds. `build` is a version and a
/// digest of the program; what follows them is not compared.
pub fn of_other_builds(dir: &Path, build: &str) -> Result<usize, ReportError> {
    let program = |build: &str| build.split(' ').take(2).map(str::to_owned).collect::<Vec<_>>();
    let bytes = read(&dir.join(FILE))?;
    let other = |(_, key): &(&[u8], Option<Key>)| key.as_ref().is_some_and(|key| program(&key.build) != program(build));
    Ok(lines(&bytes).filter(other).count())
}

/// Removes the lines of a complete sweep, and the file if no other line is left.
pub fn finish(dir: &Path, sweep: &Sweep, build: &str) -> Result<(), ReportError> {
    let bytes = read(&dir.join(FILE))?;
    let number_of = numbers(sweep, build);
    let is_other = |key: &Option<Key>| key.as_ref().and_then(&number_of).is_none();
    let others: Vec<&[u8]> = lines(&bytes).filter(|(_, key)| is_other(key)).map(|(line, _)| line).collect();
    if others.is_empty() { remove(dir, FILE) } else { write_whole(dir, FILE, |path| fs::write(path, others.concat())) }
}

/// Gives the number that a key's run has in the sweep; `None` if the run isn't part of it.
fn numbers<'s>(sweep: &'s Sweep, build: &'s str) -> impl Fn(&Key) -> Option<usize> + 's {
    let variations = sweep.variations.iter().enumerate();
    let variations: SortedMap<String, usize> =
        variations.map(|(number, variation)| (variation.content.to_string(), number)).collect();
    let seeds = sweep.seeds;
    move |key| {
        let variation = variations.get(&key.scenario).filter(|_| key.build == build)?;
        let seed = key.seed.checked_sub(seeds.first).filter(|seed| *seed < seeds.count)?;
        Some(variation * seeds.count as usize + seed as usize)
    }
}

/// The file's content; nothing if there is no file.
fn read(path: &Path) -> Result<Vec<u8>, ReportError> {
    match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        read => read.map_err(|source| ReportError::Read { path: path.to_owned(), source }),
    }
}

/// Everything up to the end of the last complete line.
fn complete(bytes: &[u8]) -> &[u8] {
    &bytes[..bytes.iter().rposition(|&byte| byte == b'\n').map_or(0, |end| end + 1)]
}

/// The complete lines, each with its end and its key. `None`: the line has no key that is known
/// here.
fn lines(bytes: &[u8]) -> impl Iterator<Item = (&[u8], Option<Key>)> {
    complete(bytes).split_inclusive(|&byte| byte == b'\n').map(|line| (line, serde_json::from_slice(line).ok()))
}
