//! The file `.sim-files`, which lists the files that `sim` wrote into a folder. After its header,
//! each line has the digest of a file's content, and its path below the folder.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader};
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};

use clustersim_base::SortedSet;
use clustersim_base::digest::Digester;

use super::{Clash, signatures};
use crate::files::{self, ReportError};

pub const FILE: &str = ".sim-files";
const HEADER: &str = "# sim wrote these files, and replaces no others. Format 1.";

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Entry {
    name: String,
    digest: String,
}

/// The ledger of a folder. No other command can open it while this value lives.
pub struct Ledger<'a> {
    dir: &'a Path,
    /// While a file is being replaced, it has two entries.
    entries: SortedSet<Entry>,
    _lock: Option<File>,
    _turn: Option<MutexGuard<'static, ()>>,
}

impl<'a> Ledger<'a> {
    /// Reads the ledger. If the folder has none, its files are identified by their signatures.
    pub fn open(dir: &'a Path) -> Result<Ledger<'a>, ReportError> {
        // Some network file systems have no locks. Our own threads then still take turns.
        static TURN: Mutex<()> = Mutex::new(());
        let lock = File::open(dir.join(".")).ok().filter(|folder| folder.lock().is_ok());
        let turn = lock.is_none().then(|| TURN.lock().unwrap_or_else(PoisonError::into_inner));
        let mut ledger = Ledger { dir, entries: SortedSet::new(), _lock: lock, _turn: turn };
        let path = dir.join(FILE);
        let text = match path.symlink_metadata() {
            Ok(found) if found.is_file() => fs::read(&path),
            Ok(_) => return Err(Clash::Foreign.error(&path)),
            Err(_) => {
                ledger.adopt();
                return Ok(ledger);
            }
        };
        let text = text.map_err(|source| ReportError::Read { path: path.clone(), source })?;
        let text = String::from_utf8_lossy(&text);
        let mut lines = text.lines();
        if lines.next() != Some(HEADER) {
            return Err(Clash::Foreign.error(&path));
        }
        for (digest, name) in lines.filter_map(|line| line.split_once(' ')) {
            // A folder may come from elsewhere, and must not name files outside itself.
            if name.split('/').all(|part| !["", ".."].contains(&part)) {
                ledger.add(name, digest);
            }
        }
        Ok(ledger)
    }

    /// Whether a version that keeps no ledger has written a result here since the last update.
    pub fn is_outdated(&self) -> bool {
        signatures::results(self.dir).into_iter().any(|name| !self.matches(name))
    }

    /// Adds the files that have our signatures.
    pub fn adopt(&mut self) {
        for name in signatures::recognised(self.dir) {
            if let Ok(digest) = digest_of(&self.dir.join(&name)) {
                self.forget(&name);
                self.add(&name, &digest);
            }
        }
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.entries.iter().map(|entry| entry.name.as_str())
    }

    /// Whether the file has the content that `sim` gave it.
    pub fn matches(&self, name: &str) -> bool {
        let is_listed = |digest| self.entries.contains(&Entry { name: name.to_owned(), digest });
        self.names().any(|listed| listed == name) && digest_of(&self.dir.join(name)).is_ok_and(is_listed)
    }

    pub fn add(&mut self, name: &str, digest: &str) {
        self.entries.insert(Entry { name: name.to_owned(), digest: digest.to_owned() });
    }

    pub fn forget(&mut self, name: &str) {
        self.entries.retain(|entry| entry.name != name);
    }

    /// Writes the ledger, or removes an empty one.
    pub fn save(&self) -> Result<(), ReportError> {
        if self.entries.is_empty() {
            return files::remove(self.dir, FILE);
        }
        let mut text = format!("{HEADER}\n");
        for Entry { name, digest } in &self.entries {
            text += &format!("{digest} {name}\n");
        }
        files::write_whole(self.dir, FILE, |path| fs::write(path, text))
    }
}

pub fn digest_of(path: &Path) -> io::Result<String> {
    let mut file = BufReader::with_capacity(1 << 16, File::open(path)?);
    let mut digester = Digester::default();
    while !file.fill_buf()?.is_empty() {
        digester.bytes(file.buffer());
        file.consume(file.buffer().len());
    }
    Ok(digester.digest().to_string())
}
