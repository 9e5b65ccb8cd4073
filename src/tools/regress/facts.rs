//! The facts of a run in a form that can be compared: those of a record, or those that a baseline
//! holds in `NAME.facts.zst`.
//!
//! Each fact has its time, its cause, a 32-bit hash of everything in it, and its sentences. A
//! baseline keeps the sentences as they were, so it can still be shown when sentences have changed.
//! They cost a few bytes per fact, since each word is stored once.
//!
//! The file is a zstd frame that holds a version byte and the facts: version 1 in postcard, version
//! 2 in MessagePack with the names of fields. Version 2 is written.

use std::borrow::Cow;
use std::io::Read;

use clustersim_base::digest::Digester;
use clustersim_base::{Duration, SortedMap};
use clustersim_protocol::wire::fact::What;
use clustersim_report::story;
use clustersim_saved::pack;
use clustersim_simulator::engine::record::digest;
use clustersim_simulator::engine::record::{Entry, Record};
use serde::{Deserialize, Serialize};

/// The maximum number of facts that a baseline keeps. A later difference is located by the
/// checkpoints, and only the run's side is shown.
pub const MOST_KEPT: usize = 5_000;
/// The version that is written.
const VERSION: u8 = 2;
/// A file that is larger than this when unpacked is not a file of facts.
const MOST_BYTES: u64 = 64 << 20;

/// The part of a fact that is compared.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Point {
    /// Since the start of the run.
    pub at: Duration,
    /// The index of the fact that caused it.
    pub cause: Option<u32>,
    /// A hash of everything in the fact.
    pub mark: u32,
    /// The revision of the store in which it was seen, if any.
    pub revision: Option<u64>,
}

/// The facts of a run, in order.
pub struct Facts<'r> {
    pub points: Vec<Point>,
    /// False if the last facts of the run are missing.
    pub complete: bool,
    sentences: Sentences<'r>,
}

enum Sentences<'r> {
    Record(&'r Record),
    Kept(Kept),
}

/// Sentences as indexes into a list of words.
#[derive(Default, Serialize, Deserialize)]
struct Kept {
    words: Vec<String>,
    sentences: Vec<Vec<u32>>,
    /// Empty for facts that caused nothing.
    reasons: Vec<Vec<u32>>,
}

/// The content of the file.
#[derive(Serialize, Deserialize)]
struct Saved<'f> {
    points: Cow<'f, [Point]>,
    complete: bool,
    kept: Kept,
}

impl<'r> Facts<'r> {
    pub fn from_record(record: &'r Record) -> Facts<'r> {
        let start = record.scenario.start;
        let mut bytes = Vec::new();
        let mut point = |entry: &Entry| {
            bytes.clear();
            digest::write(entry, &mut bytes);
            let mut digester = Digester::default();
            digester.bytes(&bytes);
            let cause = entry.cause.and_then(|id| record.facts.binary_search_by_key(&id, |entry| entry.id).ok());
            Point {
                at: entry.at.since(start),
                cause: cause.map(|index| u32::try_from(index).expect("fewer than 2^32 facts")),
                mark: digester.digest().0 as u32,
                revision: revision(&entry.fact.what),
            }
        };
        let points = record.facts.iter().map(&mut point).collect();
        Facts { points, complete: true, sentences: Sentences::Record(record) }
    }

    pub fn len(&self) -> usize {
        self.points.len()
    }

    pub fn is_empty(&self) -> bool {
        self.points.is_empty()
    }

    /// `worker-3 became Ready=Unknown`.
    pub fn sentence(&self, index: usize) -> String {
        match &self.sentences {
            Sentences::Record(record) => story::sentence(record, &record.facts[index]),
            Sentences::Kept(kept) => kept.text(&kept.sentences[index]),
        }
    }

    /// The fact as a reason, to follow "because".
    pub fn reason(&self, index: usize) -> String {
        match &self.sentences {
            Sentences::Record(record) => story::reason(record, &record.facts[index]),
            Sentences::Kept(kept) => kept.text(&kept.reasons[index]),
        }
    }

    /// The content of the file.
    pub fn pack(&self) -> Vec<u8> {
        let count = self.points.len().min(MOST_KEPT);
        let mut is_cause = vec![false; count];
        for cause in self.points[..count].iter().filter_map(|point| point.cause) {
            is_cause[cause as usize] = true;
        }
        let mut words = Dictionary::default();
        let mut sentences = Vec::with_capacity(count);
        let mut reasons = Vec::with_capacity(count);
        for (index, is_cause) in is_cause.into_iter().enumerate() {
            sentences.push(words.numbers(&self.sentence(index)));
            reasons.push(if is_cause { words.numbers(&self.reason(index)) } else { Vec::new() });
        }
        let saved = Saved {
            points: Cow::Borrowed(&self.points[..count]),
            complete: self.complete && count == self.points.len(),
            kept: Kept { words: words.words, sentences, reasons },
        };
        let mut file = Vec::new();
        pack(VERSION, &saved, &mut file).expect("facts can be written to memory");
        file
    }

    /// Reads the content of a file. The error says why it can't be used.
    pub fn unpack(file: &[u8]) -> Result<Facts<'static>, String> {
        let mut bytes = Vec::new();
        let decoder = zstd::Decoder::new(file).map_err(|error| error.to_string())?;
        decoder.take(MOST_BYTES).read_to_end(&mut bytes).map_err(|error| error.to_string())?;
        let Saved { points, complete, kept } = match bytes.split_first() {
            Some((2, body)) => rmp_serde::from_slice(body).map_err(|error| error.to_string())?,
            Some((1, body)) => format_1(body)?,
            Some((version, _)) => {
                return Err(format!("it has version {version}, this program reads versions 1 and 2"));
            }
            None => return Err("it is empty".to_owned()),
        };
        let known = |text: &Vec<u32>| text.iter().all(|&word| (word as usize) < kept.words.len());
        let fits = kept.sentences.len() == points.len()
            && kept.reasons.len() == points.len()
            && kept.sentences.iter().chain(&kept.reasons).all(known)
            && points.iter().enumerate().all(|(index, point)| point.cause.is_none_or(|cause| (cause as usize) < index));
        if !fits {
            return Err("its lists and indexes are inconsistent".to_owned());
        }
        Ok(Facts { points: points.into_owned(), complete, sentences: Sentences::Kept(kept) })
    }
}

/// Reads version 1, which holds no names: the order and the types of these values are frozen.
fn format_1(body: &[u8]) -> Result<Saved<'static>, String> {
    type Point1 = (u64, Option<u32>, u32, Option<u64>);
    type Kept1 = (Vec<String>, Vec<Vec<u32>>, Vec<Vec<u32>>);
    let (points, complete, (words, sentences, reasons)): (Vec<Point1>, bool, Kept1) =
        postcard::from_bytes(body).map_err(|_| "its data is cut off or malformed")?;
    let point = |(at, cause, mark, revision)| Point { at: Duration::from_nanos(at), cause, mark, revision };
    let points = points.into_iter().map(point).collect();
    Ok(Saved { points, complete, kept: Kept { words, sentences, reasons } })
}

impl Kept {
    fn text(&self, numbers: &[u32]) -> String {
        let words: Vec<&str> = numbers.iter().map(|&number| self.words[number as usize].as_str()).collect();
        words.join(" ")
    }
}

/// Numbers words in the order of their first use.
#[derive(Default)]
struct Dictionary {
    words: Vec<String>,
    numbers: SortedMap<String, u32>,
}

impl Dictionary {
    fn numbers(&mut self, text: &str) -> Vec<u32> {
        text.split(' ').map(|word| self.number(word)).collect()
    }

    fn number(&mut self, word: &str) -> u32 {
        if let Some(&number) = self.numbers.get(word) {
            return number;
        }
        let number = self.words.len() as u32;
        self.words.push(word.to_owned());
        self.numbers.insert(word.to_owned(), number);
        number
    }
}

fn revision(what: &What) -> Option<u64> {
    match what {
        What::Committed { revision, .. } | What::Compacted { revision } => Some(revision.get()),
        other => other.revision().map(|revision| revision.get()),
    }
}
