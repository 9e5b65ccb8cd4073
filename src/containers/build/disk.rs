//! Reads a build context from disk. Digests of files are kept between runs, so that a large context
//! is read only once.

use std::cell::RefCell;
use std::fs::{self, Metadata};
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use clustersim_base::digest::Digester;
use clustersim_base::{Digest, Order, SortedMap};
use clustersim_manifest::{InputError, Place};
use serde::{Deserialize, Serialize};
use sha2::Digest as _;

use super::Builder;
use super::archive::{self, Unpacked};
use super::context::{Context, Sum, begin_sum, with_sum};
use super::dockerfile::Dialect;
use super::files::{Contents, Entry, Node, join, read_parts};
use super::ignore::{Ignore, Verdict};
use super::limits::MAX_TEXT;

/// The maximum number of files in a context.
const MAX_FILES: usize = 5_000_000;

/// A build context, and what was left out.
#[derive(Default)]
pub struct OnDisk {
    pub context: Context,
    pub ignore: Ignore,
    pub root: PathBuf,
    /// A file for each content.
    paths: SortedMap<Digest, PathBuf>,
    known: Known,
    /// Archives are read once, although a question needs several builds.
    archives: RefCell<SortedMap<Digest, Unpacked>>,
}

impl Contents for OnDisk {
    /// Only for small files such as `/etc/passwd`: the rest of a large one is left out.
    fn bytes(&self, content: Digest) -> Option<Vec<u8>> {
        read_up_to(self.paths.get(&content)?, MAX_TEXT).ok()
    }

    fn open(&self, content: Digest) -> Option<Box<dyn Read>> {
        Some(Box::new(std::io::BufReader::new(fs::File::open(self.paths.get(&content)?).ok()?)))
    }

    fn unpacked(&self, content: Digest) -> Unpacked {
        let unpack = || self.open(content).map_or(Unpacked::NoArchive, archive::unpack);
        self.archives.borrow_mut().entry(content).or_insert_with(unpack).clone()
    }
}

impl OnDisk {
    /// The same folder with other rules. Only files that were left out are read.
    pub fn with_rules(&self, ignore: Ignore) -> Result<OnDisk, Vec<InputError>> {
        walk(&self.root, ignore, Some(&self.known))
    }
}

/// Reads a file up to one byte beyond a limit, so that the caller can refuse a larger one.
pub fn read_up_to(path: &Path, limit: usize) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    fs::File::open(path)?.take(limit as u64 + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// What identifies the state of a file. The system changes the time of the last status change
/// whenever the content changes, and no program can set it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct Stamp {
    size: u64,
    inode: u64,
    mode: u32,
    modified: (i64, i64),
    changed: (i64, i64),
}

impl Stamp {
    fn of(file: &Metadata) -> Stamp {
        Stamp {
            size: file.size(),
            inode: file.ino(),
            mode: file.mode(),
            modified: (file.mtime(), file.mtime_nsec()),
            changed: (file.ctime(), file.ctime_nsec()),
        }
    }
}

/// The digests of earlier runs, by path.
type Known = SortedMap<String, (Stamp, Digest, Sum)>;

/// The version of the cache's file. Other versions are ignored.
const VERSION: u32 = 1;

/// Files that changed less than this many seconds before the digests were written are read again:
/// they may have changed once more within the same tick of the file system's clock.
const UNSAFE_SECONDS: i64 = 2;

fn fail(path: &Path, message: impl ToString) -> Vec<InputError> {
    vec![InputError::new(&path.display().to_string(), None, "", message.to_string())]
}

/// Reads the folder `root` for BuildKit, with the `.dockerignore` that belongs to the Dockerfile.
/// `cache` is the folder for digests.
pub fn read(root: &Path, dockerfile: &Path, cache: Option<&Path>) -> Result<OnDisk, Vec<InputError>> {
    read_for(root, dockerfile, cache, Dialect::default())
}

/// Like [`read`], for any builder.
pub fn read_for(
    root: &Path,
    dockerfile: &Path,
    cache: Option<&Path>,
    dialect: Dialect,
) -> Result<OnDisk, Vec<InputError>> {
    if !fs::metadata(root).map_err(|error| fail(root, error))?.is_dir() {
        return Err(fail(root, "is not a folder"));
    }
    let ignore = rules_for(root, dockerfile, dialect)?;
    let absolute = fs::canonicalize(root).map_err(|error| fail(root, error))?;
    let cache = cache.map(|folder| {
        folder.join(format!("{}.context", super::files::digest_texts([absolute.to_string_lossy().as_ref()])))
    });
    let known = cache.as_deref().and_then(load).unwrap_or_default();
    let read = walk(root, ignore, Some(&known))?;
    if let Some(path) = cache.filter(|_| read.known != known) {
        // The digests only save time: without them, the next run reads the files again.
        let _ = save(&path, &read.known);
    }
    Ok(read)
}

/// Like [`read`], but opens no file: the digest of its path stands for its content.
pub fn list(root: &Path, dockerfile: &Path) -> Result<OnDisk, Vec<InputError>> {
    walk(root, rules_for(root, dockerfile, Dialect::default())?, None)
}

fn rules_for(root: &Path, dockerfile: &Path, dialect: Dialect) -> Result<Ignore, Vec<InputError>> {
    let Some(path) = ignore_files(root, dockerfile, dialect.0).into_iter().find(|path| path.is_file()) else {
        return Ok(Ignore::default().of(dialect));
    };
    rules(&path.display().to_string(), &read_up_to(&path, MAX_TEXT).map_err(|error| fail(&path, error))?, dialect)
}

fn walk(root: &Path, ignore: Ignore, known: Option<&Known>) -> Result<OnDisk, Vec<InputError>> {
    let (files, paths) = Default::default();
    let mut reader = Reader { ignore: &ignore, known, found: Known::new(), files, paths };
    reader.folder(root, "", &Verdict::default()).map_err(|(path, error)| fail(&path, error))?;
    let Reader { found, files, paths, .. } = reader;
    let context = Context::sent(files, &ignore);
    Ok(OnDisk { context, ignore, root: root.to_owned(), paths, known: found, archives: RefCell::default() })
}

/// The files that can have the rules. The first that exists counts: BuildKit prefers
/// `NAME.dockerignore` beside the Dockerfile.
pub fn ignore_files(root: &Path, dockerfile: &Path, builder: Builder) -> Vec<PathBuf> {
    let mut own = dockerfile.as_os_str().to_owned();
    own.push(".dockerignore");
    let own = (builder == Builder::BuildKit).then(|| PathBuf::from(own));
    own.into_iter().chain([root.join(".dockerignore")]).collect()
}

/// Reads the rules of the file with this name.
pub fn rules(name: &str, bytes: &[u8], dialect: Dialect) -> Result<Ignore, Vec<InputError>> {
    let wrong = |(line, message)| vec![InputError::new(name, Some(Place { line, column: 1 }), "", message)];
    Ok(Ignore::parse(&String::from_utf8_lossy(bytes)).map_err(wrong)?.of(dialect))
}

fn load(path: &Path) -> Option<Known> {
    let written = fs::metadata(path).ok()?.mtime();
    let (version, known): (u32, Known) = postcard::from_bytes(&fs::read(path).ok()?).ok()?;
    let is_safe = |stamp: &Stamp| stamp.changed.0 + UNSAFE_SECONDS < written;
    (version == VERSION).then(|| known.into_iter().filter(|(_, (stamp, ..))| is_safe(stamp)).collect())
}

/// Writes the file under another name first, so that two runs don't disturb each other.
fn save(path: &Path, found: &Known) -> std::io::Result<()> {
    fs::create_dir_all(path.parent().unwrap_or(path))?;
    let bytes = postcard::to_vec(&(VERSION, found)).map_err(std::io::Error::other)?;
    let temporary = path.with_extension(std::process::id().to_string());
    fs::write(&temporary, bytes)?;
    fs::rename(&temporary, path)
}

struct Reader<'a> {
    ignore: &'a Ignore,
    /// `None` if files are only listed.
    known: Option<&'a Known>,
    found: Known,
    /// The files that are sent, and all folders that are entered.
    files: SortedMap<String, (Entry, Sum)>,
    paths: SortedMap<Digest, PathBuf>,
}

/// An error, and the file.
type Wrong = (PathBuf, std::io::Error);

impl Reader<'_> {
    /// Reads the folder at `place`, whose path in the context is `folder`.
    fn folder(&mut self, place: &Path, folder: &str, above: &Verdict) -> Result<(), Wrong> {
        let fail = |error| (place.to_owned(), error);
        let mut names = Vec::new();
        for entry in fs::read_dir(place).map_err(fail)? {
            names.push(entry.map_err(fail)?.file_name());
        }
        names.order();
        for name in names {
            let (path, at) = (join(folder, &name.to_string_lossy()), place.join(name));
            let verdict = self.ignore.decide(above, &path);
            if !verdict.is_entered() {
                continue;
            }
            let fail = |error| (at.clone(), error);
            let file = fs::symlink_metadata(&at).map_err(fail)?;
            if file.is_dir() {
                self.add(&path, Entry { mode: file.mode() & 0o7777, ..Entry::FOLDER });
                match self.folder(&at, &path, &verdict) {
                    // The client skips a folder that is left out and can't be read.
                    Err((place, _)) if place == at && !verdict.is_sent() => {}
                    result => result?,
                }
            } else if verdict.is_sent() && file.is_symlink() {
                let target = fs::read_link(&at).map_err(fail)?.to_string_lossy().into_owned();
                self.add(&path, Entry::link(target));
            } else if verdict.is_sent() && file.is_file() {
                self.file(&at, path, &file).map_err(fail)?;
            }
            if self.files.len() > MAX_FILES {
                let message = format!("the context has more than {MAX_FILES} files; leave some out with .dockerignore");
                return Err((at, std::io::Error::other(message)));
            }
        }
        Ok(())
    }

    /// Adds a folder or link: its sum has no content.
    fn add(&mut self, path: &str, entry: Entry) {
        self.files.insert(path.to_owned(), with_sum(path, entry, b""));
    }

    fn file(&mut self, place: &Path, path: String, file: &Metadata) -> std::io::Result<()> {
        let stamp = Stamp::of(file);
        let mut entry = Entry::file(stamp.size, Digest::default());
        entry.mode = stamp.mode & 0o7777;
        let (content, sum) = match self.known.map(|known| known.get(&path).filter(|(known, ..)| *known == stamp)) {
            None => (super::files::digest_of(path.as_bytes()), Sum::default()),
            Some(Some((_, content, sum))) => (*content, *sum),
            Some(None) => digests(&mut fs::File::open(place)?, &path, &entry)?,
        };
        entry.node = Node::File { size: stamp.size, content };
        self.files.insert(path.clone(), (entry, sum));
        self.found.insert(path, (stamp, content, sum));
        self.paths.insert(content, place.to_owned());
        Ok(())
    }
}

/// The digest of a file's content, and the sum of the classic builder.
pub fn digests(file: &mut dyn Read, path: &str, entry: &Entry) -> std::io::Result<(Digest, Sum)> {
    let mut content = Digester::default();
    let mut sum = begin_sum(path, entry, "");
    read_parts(file, &mut |part| {
        content.bytes(part);
        sum.update(part);
    })?;
    Ok((content.digest(), sum.finalize().into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digests_are_kept_and_never_wrong() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let (root, cache) = (folder.path().join("context"), folder.path().join("cache"));
        fs::create_dir_all(root.join("d")).expect("the folder is writable");
        let write = |name: &str, text: &str| fs::write(root.join(name), text).expect("the folder is writable");
        write("d/a", "one");
        write("b.log", "left out");
        write(".dockerignore", "*.log\n");
        let read = || read(&root, &root.join("Dockerfile"), Some(&cache)).map_err(|errors| errors[0].to_string());
        let first = read().expect("the context is valid").context;
        assert_eq!(first.tree().keys().collect::<Vec<_>>(), [".dockerignore", "d", "d/a"]);
        assert_eq!(read().expect("the context is valid").context.tree(), first.tree());
        // The same size, and possibly the same time.
        write("d/a", "two");
        let changed = read().expect("the context is valid");
        assert_ne!(changed.context.tree(), first.tree());
        let Node::File { content, .. } = changed.context.tree()["d/a"].node else { panic!("a file") };
        assert_eq!(changed.bytes(content).as_deref(), Some(&b"two"[..]));
        write(".dockerignore", "x\n!");
        assert!(
            read().err().is_some_and(|error| error.ends_with(".dockerignore:2:1: illegal exclusion pattern: \"!\""))
        );
    }
}
