//! Reads a build context from disk. Digests of files are kept between runs, so that a large context
//! is read only once.

use std::fs::{self, Metadata};
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use clustersim_base::digest::Digester;
use clustersim_base::{Digest, Order, SortedMap};
use clustersim_manifest::{InputError, Place};
use serde::{Deserialize, Serialize};
use sha2::Digest as _;

use super::context::{Context, Sum, begin_sum};
use super::files::{Contents, Entry, Node, join};
use super::ignore::Ignore;

/// The maximum number of files in a context.
const MAX_FILES: usize = 5_000_000;

/// A build context, and what was left out.
#[derive(Default)]
pub struct OnDisk {
    pub context: Context,
    pub ignore: Ignore,
    root: PathBuf,
    /// A path for each content.
    paths: SortedMap<Digest, String>,
}

impl Contents for OnDisk {
    fn bytes(&self, content: Digest) -> Option<Vec<u8>> {
        fs::read(self.root.join(self.paths.get(&content)?)).ok()
    }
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

/// Reads the folder `root`, with the `.dockerignore` that belongs to the Dockerfile. `cache` is the
/// folder for digests.
pub fn read(root: &Path, dockerfile: &Path, cache: Option<&Path>) -> Result<OnDisk, Vec<InputError>> {
    let fail = |path: &Path, error: std::io::Error| {
        vec![InputError::new(&path.display().to_string(), None, "", error.to_string())]
    };
    if !fs::metadata(root).map_err(|error| fail(root, error))?.is_dir() {
        let message = "is not a folder".to_owned();
        return Err(vec![InputError::new(&root.display().to_string(), None, "", message)]);
    }
    let ignore = ignore(root, dockerfile).map_err(|error| vec![error])?;
    let absolute = fs::canonicalize(root).map_err(|error| fail(root, error))?;
    let cache = cache.map(|folder| {
        folder.join(format!("{}.context", super::files::digest_texts([absolute.to_string_lossy().as_ref()])))
    });
    let known = cache.as_deref().and_then(load).unwrap_or_default();
    let mut reader = Reader { root, ignore: &ignore, known: &known, found: Known::new(), files: SortedMap::new() };
    reader.folder("").map_err(|(path, error)| fail(&root.join(path), error))?;
    let Reader { found, files, .. } = reader;
    if let Some(path) = cache.filter(|_| found != known) {
        // The digests only save time: without them, the next run reads the files again.
        let _ = save(&path, &found);
    }
    let paths = found.iter().map(|(path, (_, content, _))| (*content, path.clone())).collect();
    Ok(OnDisk { context: Context::new(files), ignore, root: root.to_owned(), paths })
}

/// BuildKit prefers `NAME.dockerignore` beside the Dockerfile.
fn ignore(root: &Path, dockerfile: &Path) -> Result<Ignore, InputError> {
    let mut own = dockerfile.as_os_str().to_owned();
    own.push(".dockerignore");
    for path in [PathBuf::from(own), root.join(".dockerignore")] {
        let Ok(bytes) = fs::read(&path) else { continue };
        let name = path.display().to_string();
        let wrong = |(line, message)| InputError::new(&name, Some(Place { line, column: 1 }), "", message);
        return Ignore::parse(&String::from_utf8_lossy(&bytes)).map_err(wrong);
    }
    Ok(Ignore::default())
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
    let bytes = postcard::to_stdvec(&(VERSION, found)).map_err(std::io::Error::other)?;
    let temporary = path.with_extension(std::process::id().to_string());
    fs::write(&temporary, bytes)?;
    fs::rename(&temporary, path)
}

struct Reader<'a> {
    root: &'a Path,
    ignore: &'a Ignore,
    known: &'a Known,
    found: Known,
    files: SortedMap<String, (Entry, Sum)>,
}

/// An error, and the path below the root.
type Wrong = (String, std::io::Error);

impl Reader<'_> {
    fn folder(&mut self, folder: &str) -> Result<(), Wrong> {
        let fail = |error| (folder.to_owned(), error);
        let mut names = Vec::new();
        for entry in fs::read_dir(self.root.join(folder)).map_err(fail)? {
            let entry = entry.map_err(fail)?;
            // Only UTF-8 names can appear in a Dockerfile.
            names.extend(entry.file_name().into_string());
        }
        names.order();
        for name in names {
            let path = join(folder, &name);
            let at = self.root.join(&path);
            let fail = |error| (path.clone(), error);
            let file = fs::symlink_metadata(&at).map_err(fail)?;
            let is_sent = self.ignore.rule_for(&path).is_none();
            if file.is_dir() {
                if is_sent {
                    self.add(&path, Entry { mode: file.mode() & 0o7777, ..Entry::FOLDER });
                }
                if is_sent || self.ignore.has_exceptions() {
                    self.folder(&path)?;
                }
            } else if is_sent && file.is_symlink() {
                let target = fs::read_link(&at).map_err(fail)?.to_string_lossy().into_owned();
                self.add(&path, Entry { node: Node::Link(target), mode: 0o777, uid: 0, gid: 0 });
            } else if is_sent && file.is_file() {
                self.file(path, &file)?;
            }
            if self.files.len() > MAX_FILES {
                let message = format!("the context has more than {MAX_FILES} files; leave some out with .dockerignore");
                return Err((String::new(), std::io::Error::other(message)));
            }
        }
        Ok(())
    }

    /// Adds a folder or link: its sum has no content.
    fn add(&mut self, path: &str, entry: Entry) {
        let sum = begin_sum(path, &entry, "").finalize().into();
        self.insert(path, entry, sum);
    }

    fn insert(&mut self, path: &str, entry: Entry, sum: Sum) {
        // A file may be sent although the folder above it is left out.
        if let Some((folder, _)) = path.rsplit_once('/')
            && !self.files.contains_key(folder)
        {
            self.add(folder, Entry::FOLDER);
        }
        self.files.insert(path.to_owned(), (entry, sum));
    }

    fn file(&mut self, path: String, file: &Metadata) -> Result<(), Wrong> {
        let stamp = Stamp::of(file);
        let mut entry = Entry::file(stamp.size, Digest::default());
        entry.mode = stamp.mode & 0o7777;
        let known = self.known.get(&path).filter(|(known, ..)| *known == stamp);
        let (content, sum) = match known {
            Some((_, content, sum)) => (*content, *sum),
            None => digests(&self.root.join(&path), &path, &entry).map_err(|error| (path.clone(), error))?,
        };
        entry.node = Node::File { size: stamp.size, content };
        self.insert(&path, entry, sum);
        self.found.insert(path, (stamp, content, sum));
        Ok(())
    }
}

/// The digest of a file's content, and the sum of the classic builder.
fn digests(file: &Path, path: &str, entry: &Entry) -> std::io::Result<(Digest, Sum)> {
    let mut file = fs::File::open(file)?;
    let mut content = Digester::default();
    let mut sum = begin_sum(path, entry, "");
    let mut buffer = vec![0; 1 << 16];
    loop {
        match file.read(&mut buffer)? {
            0 => return Ok((content.digest(), sum.finalize().into())),
            count => {
                content.bytes(&buffer[..count]);
                sum.update(&buffer[..count]);
            }
        }
    }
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
