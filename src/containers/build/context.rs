//! The build context: the files that `COPY` and `ADD` can use.

use clustersim_base::{Digest, Order, SortedMap};
use sha2::{Digest as _, Sha256};

use super::files::{Contents, Entry, Found, Node, Snapshot, Tree, clean, digest_of, folders_above, read_parts};
use super::ignore::{Ignore, Verdict};
use super::{Builder, Release};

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

/// A folder that the classic builder makes because a file in it was sent.
const IMPLIED: (Entry, Sum) = (Entry::FOLDER, [0; 32]);

impl Context {
    /// A folder with the default sum was not sent: the builder made it for the files in it.
    pub fn new(files: SortedMap<String, (Entry, Sum)>) -> Context {
        let sent = files.iter().filter(|(_, file)| **file != IMPLIED);
        let sums = sent.map(|(path, (_, sum))| (path.clone(), *sum)).collect();
        let tree: Tree = files.into_iter().map(|(path, (entry, _))| (path, entry)).collect();
        Context { files: Snapshot::of(tree), sums }
    }

    /// The part of a folder that the client sends. Folders that `files` lacks are added.
    pub fn sent(mut files: SortedMap<String, (Entry, Sum)>, ignore: &Ignore) -> Context {
        let lacking: Vec<String> = files
            .keys()
            .filter(|path| path.rsplit_once('/').is_some_and(|(folder, _)| !files.contains_key(folder)))
            .flat_map(|path| folders_above(path).map(str::to_owned))
            .collect();
        for folder in lacking {
            files.entry(folder).or_insert_with_key(|path| with_sum(path, Entry::FOLDER, b""));
        }
        let root = Verdict::default();
        let mut verdicts: SortedMap<&str, Verdict> = SortedMap::new();
        let mut sent = SortedMap::new();
        for (path, file) in &files {
            let above = path.rsplit_once('/').and_then(|(folder, _)| verdicts.get(folder));
            let verdict = ignore.decide(above.unwrap_or(&root), path);
            // BuildKit's client of 20.10 sends each folder that it enters, even if it stays empty.
            let is_entered = file.0.is_folder() && verdict.is_entered();
            if verdict.is_sent() || (is_entered && ignore.dialect() == (Builder::BuildKit, Release::Docker20)) {
                for folder in folders_above(path) {
                    if sent.contains_key(folder) {
                        break;
                    }
                    let is_classic = ignore.dialect().0 == Builder::Classic;
                    sent.insert(folder.to_owned(), if is_classic { IMPLIED } else { files[folder].clone() });
                }
                sent.insert(path.clone(), file.clone());
            }
            if file.0.is_folder() {
                verdicts.insert(path, verdict);
            }
        }
        Context::new(sent)
    }

    /// The context of files in memory, given by path and content.
    pub fn of_texts(files: &[(&str, &[u8])], ignore: &Ignore) -> Context {
        let file = |(path, bytes): &(&str, &[u8])| {
            let path = clean(path);
            let file = with_sum(&path, Entry::file(bytes.len() as u64, digest_of(bytes)), bytes);
            (path, file)
        };
        Context::sent(files.iter().map(file).filter(|(path, _)| !path.is_empty()).collect(), ignore)
    }

    /// All files with their sums.
    pub fn entries(&self) -> SortedMap<String, (Entry, Sum)> {
        let sum = |path: &String| self.sums.get(path).copied().unwrap_or_default();
        self.tree().into_iter().map(|(path, entry)| (path.clone(), (entry, sum(&path)))).collect()
    }

    /// The same context with other files at some paths. `None`: there is no such file.
    pub fn with(&self, changes: Changes) -> Context {
        let mut files = self.entries();
        for (path, change) in changes {
            match change {
                Some(file) => drop(files.insert(path, file)),
                None => drop(files.remove(&path)),
            }
        }
        Context::new(files)
    }

    /// The context that the classic builder gets with a Dockerfile from outside it. The client adds
    /// that file under a random name, and writes the name into `.dockerignore` (docker/cli#3921).
    /// `build` stands for the name. `None` if no step can see `.dockerignore`.
    pub fn with_outer_dockerfile(&self, build: u64) -> Option<Context> {
        let Found::Entry(mut rules) = self.files.find(".dockerignore") else { return None };
        rules.node = Node::File { size: rules.size()?, content: Digest(build.into()) };
        Some(self.with([(".dockerignore".to_owned(), Some(altered(".dockerignore", &rules)))].into()))
    }

    /// All files with their paths.
    pub fn tree(&self) -> Tree {
        self.files.below("").unwrap_or_default()
    }
}

/// An entry of the context with the sum of its content.
pub fn with_sum(path: &str, entry: Entry, content: &[u8]) -> (Entry, Sum) {
    let sum = begin_sum(path, &entry, "").chain_update(content).finalize().into();
    (entry, sum)
}

/// A file of the same size with another content.
pub fn altered(path: &str, entry: &Entry) -> (Entry, Sum) {
    let (size, content) =
        if let Node::File { size, content } = entry.node { (size, content) } else { Default::default() };
    let content = super::files::combine([content, digest_of(b"changed")]);
    with_sum(path, Entry { node: Node::File { size, content }, ..entry.clone() }, &content.0.to_le_bytes())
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
            let read = |mut file| read_parts(&mut file, &mut |part| sum.update(part)).ok();
            if self.contents.open(content).and_then(read).is_none() {
                return format!("unknown:{content}");
            }
        }
        hex(&sum.finalize())
    }
}

/// The sum of several sums: `dir:HASH`, `multi:HASH`.
pub fn join_sums(prefix: &str, sums: &[String]) -> String {
    format!("{prefix}:{}", hex(&Sha256::digest(sums.join(","))))
}
