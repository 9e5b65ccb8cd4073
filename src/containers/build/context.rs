//! The build context: the files that `COPY` and `ADD` can use.

use clustersim_base::{Digest, Order, SortedMap};
use sha2::{Digest as _, Sha256};

use super::files::{Contents, Entry, Found, Node, Snapshot, Tree};

/// The SHA-256 by which the classic builder recognises a file.
pub type Sum = [u8; 32];

/// Files that get another content, by path. `None`: the file is removed.
pub type Changes = SortedMap<String, Option<(Entry, Sum)>>;

/// The files that are sent to the builder, without those that `.dockerignore` leaves out.
#[derive(Clone, Default, Debug)]
pub struct Context {
    pub files: Snapshot,
    /// The sums of the classic builder, by path.
    pub sums: SortedMap<String, Sum>,
}

impl Context {
    pub fn new(files: SortedMap<String, (Entry, Sum)>) -> Context {
        let sums = files.iter().map(|(path, (_, sum))| (path.clone(), *sum)).collect();
        let tree: Tree = files.into_iter().map(|(path, (entry, _))| (path, entry)).collect();
        Context { files: Snapshot::of(tree), sums }
    }

    /// The same context with other files at some paths. `None`: there is no such file.
    pub fn with(&self, changes: Changes) -> Context {
        let tree = self.tree().into_iter();
        let sum = |path: &String| self.sums.get(path).copied().unwrap_or_default();
        let mut files: SortedMap<String, (Entry, Sum)> =
            tree.map(|(path, entry)| (path.clone(), (entry, sum(&path)))).collect();
        for (path, change) in changes {
            match change {
                Some(file) => drop(files.insert(path, file)),
                None => drop(files.remove(&path)),
            }
        }
        Context::new(files)
    }

    /// All files with their paths.
    pub fn tree(&self) -> Tree {
        self.files.below("").unwrap_or_default()
    }
}

/// Begins the sum of a file: the fields of its tar header without the time, then the content. This
/// is version 1 of moby's `pkg/tarsum`. `owner` is the name of user and group in the header: empty
/// for files of the context, `root` for those of images.
pub fn begin_sum(path: &str, entry: &Entry, owner: &str) -> Sha256 {
    let (kind, letter, link) = match &entry.node {
        Node::File { .. } | Node::Unknown(_) => (0o100_000, '0', ""),
        Node::Folder => (0o040_000, '5', ""),
        Node::Link(target) => (0o120_000, '2', target.as_str()),
    };
    let slash = if entry.is_folder() { "/" } else { "" };
    let (mode, size) = (kind | entry.mode, entry.size().unwrap_or(0));
    let (uid, gid) = (entry.uid, entry.gid);
    let header = format!(
        "name{path}{slash}mode{mode}uid{uid}gid{gid}size{size}typeflag{letter}linkname{link}\
         uname{owner}gname{owner}devmajor0devminor0"
    );
    Sha256::new().chain_update(header)
}

/// Hex digits of a sum.
pub fn hex(sum: &[u8]) -> String {
    sum.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Computes the sums of sources as the classic builder writes them into an image's history.
pub struct Summer<'a> {
    pub files: &'a Snapshot,
    /// The sums of a context. `None`: the files are those of an image.
    pub sums: Option<&'a SortedMap<String, Sum>>,
    pub contents: &'a dyn Contents,
}

impl Summer<'_> {
    /// `file:HASH`, or `dir:HASH` for a folder with everything in it.
    pub fn of(&self, path: &str, files: &Result<Tree, Digest>) -> String {
        let tree = match files {
            Ok(tree) => tree,
            Err(unknown) => return format!("unknown:{unknown}"),
        };
        if tree.get("").is_some_and(|entry| !entry.is_folder()) {
            return format!("file:{}", self.entry(path));
        }
        let inside = tree.keys().map(|name| super::files::join(path, name)).filter(|path| !path.is_empty());
        let mut sums: Vec<String> = inside.map(|path| self.entry(&path)).collect();
        sums.order();
        join_sums("dir", &sums)
    }

    /// The sum of one file. That of a link is the sum of its target, which is copied.
    fn entry(&self, path: &str) -> String {
        let target = self.files.resolve(path);
        if let Some(sums) = self.sums {
            return sums.get(&target).map_or_else(|| path.to_owned(), |sum| hex(sum));
        }
        let Found::Entry(entry) = self.files.find(&target) else { return path.to_owned() };
        let owner = if entry.uid == 0 { "root" } else { "" };
        let mut sum = begin_sum(&target, &entry, owner);
        if let Node::File { content, .. } = entry.node {
            match self.contents.bytes(content) {
                Some(bytes) => sum.update(&bytes),
                None => return format!("unknown:{content}"),
            }
        }
        hex(&sum.finalize())
    }
}

/// The sum of several sums: `dir:HASH`, `multi:HASH`.
pub fn join_sums(prefix: &str, sums: &[String]) -> String {
    format!("{prefix}:{}", hex(&Sha256::digest(sums.join(","))))
}
