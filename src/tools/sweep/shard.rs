//! A sweep in parts, for several machines. Each shard simulates every Nth run in a folder of its
//! own, and [`merge`] joins their files to the results of the whole sweep.
//!
//! A shard writes its file twice: without outcomes when it begins, and with them when it ends. So
//! a shard that never began can be told from one that died.

use std::fmt;
use std::fs;
use std::path::{Path, PathBuf};

use clustersim_base::{Order, SortedMap};
use clustersim_manifest::InputError;
use clustersim_report::ReportError;
use clustersim_report::folder;
use serde::{Deserialize, Serialize};

use super::{Outcome, Sweep};

/// The file in the folder of a shard.
const FILE: &str = "shard.json";
const FORMAT: u32 = 1;
/// The most missing shards that an error lists.
const MOST_LISTED: usize = 50;

/// One of the parts of a sweep.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Shard {
    /// From 0 to `total`. Job arrays count from 0 or from 1, so `total` is the same shard as 0.
    index: u16,
    total: u16,
}

impl Shard {
    /// The only part of a sweep that is not divided.
    pub const WHOLE: Shard = Shard { index: 0, total: 1 };

    /// Parses `I/N`.
    pub fn parse(text: &str) -> Result<Shard, String> {
        match text.split_once('/').map(|(index, total)| (index.parse(), total.parse())) {
            Some((Ok(index), Ok(total @ 1..))) if index <= total => Ok(Shard { index, total }),
            _ => Err("expected I/N, as in 0/8: N is at most 65535, and I is 0 to N-1, or 1 to N".to_owned()),
        }
    }

    /// The numbers of this shard's runs, in a sweep of `runs`.
    pub fn runs(self, runs: usize) -> impl ExactSizeIterator<Item = usize> {
        (usize::from(self.index % self.total)..runs).step_by(self.total.into())
    }

    /// The name of its folder in the folder of the sweep.
    pub fn folder(self) -> String {
        format!("shard-{}-of-{}", self.index, self.total)
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.index, self.total)
    }
}

impl TryFrom<String> for Shard {
    type Error = String;

    fn try_from(text: String) -> Result<Shard, String> {
        Shard::parse(&text)
    }
}

impl From<Shard> for String {
    fn from(shard: Shard) -> String {
        shard.to_string()
    }
}

/// The fields of the file that every version can read.
#[derive(Serialize, Deserialize)]
struct Header {
    format: u32,
    build: String,
    shard: Shard,
}

#[derive(Serialize, Deserialize)]
struct Contents {
    header: Header,
    sweep: Sweep,
    /// `None` until the shard has ended.
    outcomes: Option<Vec<Outcome>>,
}

/// The names of the files in the folder of a shard.
pub fn output_files() -> Vec<String> {
    vec![FILE.to_owned(), super::resume::FILE.to_owned()]
}

/// Writes the file of a shard into its folder.
pub fn save(
    dir: &Path,
    shard: Shard,
    build: &str,
    sweep: &Sweep,
    outcomes: Option<Vec<Outcome>>,
) -> Result<(), ReportError> {
    let header = Header { format: FORMAT, build: build.to_owned(), shard };
    let contents = Contents { header, sweep: sweep.clone(), outcomes };
    folder::write(dir, FILE, |path| fs::write(path, serde_json::to_vec(&contents)?))
}

/// A sweep with the outcomes of all its shards.
pub struct Merged {
    /// It describes the runs, but has no scenario to simulate them.
    pub sweep: Sweep,
    pub build: String,
    pub outcomes: Vec<Outcome>,
}

/// Joins the shards in these folders and in the folders directly in them. The errors name every
/// shard that is missing, has not ended, or doesn't belong to the others.
pub fn merge(folders: &[PathBuf]) -> Result<Merged, Vec<InputError>> {
    let mut errors = Vec::new();
    let mut found = Vec::new();
    for folder in folders {
        let files = files(folder);
        if files.is_empty() {
            errors.push(error(folder, "has no shards".to_owned()).expecting("a folder of sim sweep --shard"));
        }
        for file in files {
            match read(&file) {
                Ok(contents) => found.push((file, contents)),
                Err(why) => errors.push(error(&file, why)),
            }
        }
    }
    // Most shards decide what the sweep is, so that the errors name the few others.
    let identity = |shard: &Contents| (shard.sweep.identity(), shard.header.shard.total, shard.header.build.clone());
    let mut votes: SortedMap<_, (usize, &Sweep)> = SortedMap::new();
    found.iter().for_each(|(_, shard)| votes.entry(identity(shard)).or_insert((0, &shard.sweep)).0 += 1);
    let Some(((same, total, build), (_, sweep))) = votes.into_iter().max_by_key(|(_, (votes, _))| *votes) else {
        return Err(errors);
    };
    let sweep = sweep.clone();
    let mut outcomes: Vec<Option<Outcome>> = vec![None; sweep.len()];
    let mut seen = vec![false; total.into()];
    let first = u16::from(found.iter().any(|(_, it)| it.header.shard.index == total));
    // A shard that has ended replaces an attempt that has not.
    found.order_by_key(|(_, it)| it.outcomes.is_none());
    for (file, contents) in found {
        let Header { shard, build: its_build, .. } = contents.header;
        seen[usize::from(shard.index % total)] |= shard.total == total;
        let problem = match contents.outcomes {
            _ if shard.total != total => format!("is not one of {total} shards, as the others are"),
            _ if its_build != build => format!("is from another build of sim: {its_build} instead of {build}"),
            _ if contents.sweep.identity() != same => "has another scenario, other seeds or other settings".to_owned(),
            None if shard.runs(sweep.len()).all(|number| outcomes[number].is_some()) => continue,
            None => "has failed or is still running: the same command continues it".to_owned(),
            Some(own) => {
                shard.runs(sweep.len()).zip(own).for_each(|(number, outcome)| outcomes[number] = Some(outcome));
                continue;
            }
        };
        errors.push(error(&file, format!("shard {shard} {problem}")));
    }
    let missing = (first..=total - 1 + first).filter(|index| !seen[usize::from(index % total)]);
    let name = |index| if index == 0 { format!("0/{total} (or {total}/{total})") } else { format!("{index}/{total}") };
    let missing: Vec<String> = missing.map(name).collect();
    if !missing.is_empty() {
        let listed = missing[..missing.len().min(MOST_LISTED)].join(", ");
        errors.push(error(&folders[0], format!("lacks {} of {total} shards: {listed}", missing.len())));
    }
    match outcomes.into_iter().collect() {
        Some(outcomes) if errors.is_empty() => Ok(Merged { sweep, build, outcomes }),
        _ => Err(errors),
    }
}

fn error(path: &Path, message: String) -> InputError {
    InputError::new(&path.display().to_string(), None, "", message)
}

fn files(folder: &Path) -> Vec<PathBuf> {
    let inner = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    let mut files: Vec<PathBuf> = inner.chain([folder.to_owned()]).map(|folder| folder.join(FILE)).collect();
    files.retain(|file| file.is_file());
    files.order();
    files
}

fn read(file: &Path) -> Result<Contents, String> {
    #[derive(Deserialize)]
    struct HeaderOnly {
        header: Header,
    }
    let bytes = fs::read(file).map_err(|error| format!("cannot be read: {error}"))?;
    let HeaderOnly { header } = serde_json::from_slice(&bytes).map_err(|error| format!("is not a shard: {error}"))?;
    let is_whole = |shard: &Contents| {
        let runs = || header.shard.runs(shard.sweep.len()).len();
        header.format == FORMAT
            && shard.sweep.is_valid()
            && shard.outcomes.as_ref().is_none_or(|own| own.len() == runs())
    };
    let contents = serde_json::from_slice(&bytes).ok().filter(is_whole);
    contents.ok_or_else(|| format!("shard {} is damaged, or from another build of sim: {}", header.shard, header.build))
}
