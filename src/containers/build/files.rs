//! Files of a build context and of images, without their contents: a digest stands for them.

use std::io::Read;
use std::ops::Bound;
use std::sync::Arc;

use clustersim_base::digest::Digester;
pub use clustersim_base::text::join_path as join;
use clustersim_base::{Digest, SortedMap};

use super::archive::{self, Unpacked};

/// A file, folder or symbolic link.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Entry {
    pub node: Node,
    /// Permission bits.
    pub mode: u32,
    pub uid: u32,
    pub gid: u32,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Node {
    File {
        size: u64,
        content: Digest,
    },
    Folder,
    /// The target of the link.
    Link(String),
    /// Stands for a file or folder that the simulation can't know, and for everything below it.
    /// Equal digests stand for equal files.
    Unknown(Digest),
}

impl Entry {
    pub const FOLDER: Entry = Entry { node: Node::Folder, mode: 0o755, uid: 0, gid: 0 };

    pub fn file(size: u64, content: Digest) -> Entry {
        Entry { node: Node::File { size, content }, mode: 0o644, uid: 0, gid: 0 }
    }

    pub fn link(target: String) -> Entry {
        Entry { node: Node::Link(target), mode: 0o777, uid: 0, gid: 0 }
    }

    pub fn is_folder(&self) -> bool {
        self.node == Node::Folder
    }

    /// The size of a file in bytes. Folders and links have none. `None` if it is unknown.
    pub fn size(&self) -> Option<u64> {
        match self.node {
            Node::File { size, .. } => Some(size),
            Node::Folder | Node::Link(_) => Some(0),
            Node::Unknown(_) => None,
        }
    }

    /// Whether lower layers still show below this entry.
    fn is_open(&self) -> bool {
        matches!(self.node, Node::Folder | Node::Unknown(_))
    }

    fn add_to(&self, digester: &mut Digester) {
        for number in [self.mode, self.uid, self.gid] {
            digester.number(u64::from(number));
        }
        match &self.node {
            Node::File { size, content } => {
                digester.number(*size);
                digester.bytes(&content.0.to_le_bytes());
            }
            Node::Folder => digester.bytes(b"folder"),
            Node::Link(target) => add_text(digester, target),
            Node::Unknown(identity) => digester.bytes(&identity.0.to_le_bytes()),
        }
    }
}

/// Adds a text and its length, so that two texts in a row are not mistaken for others.
fn add_text(digester: &mut Digester, text: &str) {
    digester.number(text.len() as u64);
    digester.bytes(text.as_bytes());
}

/// The digest of a content.
pub fn digest_of(bytes: &[u8]) -> Digest {
    let mut digester = Digester::default();
    digester.bytes(bytes);
    digester.digest()
}

/// The digest of several texts.
pub fn digest_texts<'a>(texts: impl IntoIterator<Item = &'a str>) -> Digest {
    let mut digester = Digester::default();
    texts.into_iter().for_each(|text| add_text(&mut digester, text));
    digester.digest()
}

/// The digest of other digests.
pub fn combine(digests: impl IntoIterator<Item = Digest>) -> Digest {
    let mut digester = Digester::default();
    digests.into_iter().for_each(|digest| digester.bytes(&digest.0.to_le_bytes()));
    digester.digest()
}

/// Files by their paths, with `/` between names and none at the beginning. The root is "".
pub type Tree = SortedMap<String, Entry>;

/// New entries by their paths. `None`: removed, with everything below it.
pub type Changes = SortedMap<String, Option<Entry>>;

/// The digest of files with their names and modes, but not their times.
pub fn digest_tree(tree: &Tree) -> Digest {
    let mut digester = Digester::default();
    for (path, entry) in tree {
        add_text(&mut digester, path);
        entry.add_to(&mut digester);
    }
    digester.digest()
}

/// Reads the contents behind digests.
pub trait Contents {
    /// `None` if the content is not at hand.
    fn bytes(&self, content: Digest) -> Option<Vec<u8>>;

    /// The content as a stream, for files that may not fit in memory.
    fn open(&self, content: Digest) -> Option<Box<dyn Read>> {
        Some(Box::new(std::io::Cursor::new(self.bytes(content)?)))
    }

    /// The files that `ADD` finds in the content.
    fn unpacked(&self, content: Digest) -> Unpacked {
        self.open(content).map_or(Unpacked::NoArchive, archive::unpack)
    }
}

/// For contexts whose files are known only by their digests.
pub struct NoContents;

impl Contents for NoContents {
    fn bytes(&self, _: Digest) -> Option<Vec<u8>> {
        None
    }
}

/// Passes a stream to `part` piece by piece, and returns its length.
pub fn read_parts(stream: &mut dyn Read, part: &mut dyn FnMut(&[u8])) -> std::io::Result<u64> {
    let (mut buffer, mut length) = (vec![0; 1 << 12], 0);
    loop {
        let count = stream.read(&mut buffer)?;
        if count == 0 {
            return Ok(length);
        }
        part(&buffer[..count]);
        length += count as u64;
        // Most files are small, and don't need a large buffer.
        if count == buffer.len() && count < 1 << 18 {
            buffer = vec![0; 4 * count];
        }
    }
}

/// What a step changed in the file system.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Layer {
    pub changes: Changes,
    /// Stands for files that the simulation can't know, such as those that a `RUN` writes. Equal
    /// digests stand for equal files.
    pub unknown: Option<Digest>,
    /// The folders and links among these files, if the layer was read from an image file.
    pub outline: Option<Tree>,
    /// The size in bytes, if it is known although the files are not.
    pub size: Option<u64>,
    /// The number of the execution that wrote the files, if they have its time: a `RUN` that runs
    /// again makes another layer of equal files. 0: the times are those of the sources.
    pub written: u64,
}

impl Layer {
    /// A layer whose files are unknown.
    pub fn unknown(identity: Digest) -> Layer {
        Layer { unknown: Some(identity), ..Layer::default() }
    }

    /// The bytes of all files. `None` if they are unknown.
    pub fn size(&self) -> Option<u64> {
        let known = || self.changes.values().flatten().map(Entry::size).sum();
        self.size.or_else(|| self.unknown.is_none().then(known).flatten())
    }

    pub fn is_empty(&self) -> bool {
        self.changes.is_empty() && self.unknown.is_none() && self.size.is_none()
    }

    /// Stands for the layer's files.
    pub fn digest(&self) -> Digest {
        let mut digester = Digester::default();
        for (path, change) in &self.changes {
            add_text(&mut digester, path);
            match change {
                Some(entry) => entry.add_to(&mut digester),
                None => digester.bytes(b"removed"),
            }
        }
        combine([digester.digest()].into_iter().chain(self.unknown))
    }

    /// Stands for the layer as it is stored: its files with their times.
    pub fn identity(&self) -> Digest {
        combine([self.digest(), Digest(u128::from(self.written))])
    }

    /// Adds an entry, and the folders above it that `below` does not have.
    pub fn add(&mut self, path: &str, entry: Entry, below: &Snapshot) {
        let mut parent = path;
        while let Some((above, _)) = parent.rsplit_once('/') {
            let exists = self.changes.get(above).is_some_and(Option::is_some);
            if exists || matches!(below.find(above), Found::Entry(entry) if entry.is_folder()) {
                break;
            }
            self.changes.insert(above.to_owned(), Some(Entry::FOLDER));
            parent = above;
        }
        if !path.is_empty() {
            self.changes.insert(path.to_owned(), Some(entry));
        }
    }
}

/// The file system of an image: layers, the lowest first.
#[derive(Clone, Default, Debug)]
pub struct Snapshot {
    pub layers: Vec<Arc<Layer>>,
}

/// What is at a path.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Found {
    Missing,
    Entry(Entry),
    /// A layer with unknown files may have written or removed it.
    Unknown,
}

impl Snapshot {
    pub fn of(tree: Tree) -> Snapshot {
        let changes = tree.into_iter().map(|(path, entry)| (path, Some(entry))).collect();
        Snapshot { layers: vec![Arc::new(Layer { changes, ..Layer::default() })] }
    }

    /// The same file system with one more layer.
    pub fn with(&self, layer: &Arc<Layer>) -> Snapshot {
        Snapshot { layers: self.layers.iter().chain([layer]).cloned().collect() }
    }

    /// What is at the path. Links on the way are not followed: see [`Snapshot::resolve`].
    pub fn find(&self, path: &str) -> Found {
        if path.is_empty() {
            return Found::Entry(Entry::FOLDER);
        }
        for layer in self.layers.iter().rev() {
            match layer.changes.get(path) {
                Some(Some(Entry { node: Node::Unknown(_), .. })) => return Found::Unknown,
                Some(Some(entry)) => return Found::Entry(entry.clone()),
                Some(None) => return Found::Missing,
                None => match above(&layer.changes, path) {
                    Above::Hidden => return Found::Missing,
                    Above::Unknown(_) => return Found::Unknown,
                    Above::Open if layer.unknown.is_some() => return Found::Unknown,
                    Above::Open => {}
                },
            }
        }
        Found::Missing
    }

    /// Whether it is certain that there is no such folder.
    pub fn lacks_folder(&self, path: &str) -> bool {
        let lacks = |layer: &Arc<Layer>| match &layer.outline {
            Some(outline) => {
                let mut above = path.match_indices('/').filter_map(|(end, _)| outline.get(&path[..end]));
                !outline.contains_key(path) && above.all(Entry::is_folder)
            }
            None => Snapshot { layers: vec![layer.clone()] }.find(path) == Found::Missing,
        };
        match self.find(path) {
            Found::Missing => true,
            Found::Entry(_) => false,
            Found::Unknown => self.layers.iter().all(lacks),
        }
    }

    /// The path with all symbolic links followed.
    pub fn resolve(&self, path: &str) -> String {
        let mut todo: Vec<String> = path.split('/').rev().map(str::to_owned).collect();
        let mut done = String::new();
        // Like Linux, give up after 40 links.
        let mut links = 0;
        while let Some(name) = todo.pop() {
            match name.as_str() {
                "" | "." => continue,
                ".." => {
                    done.truncate(done.rfind('/').unwrap_or(0));
                    continue;
                }
                _ => {}
            }
            let next = join(&done, &name);
            match self.find(&next) {
                Found::Entry(Entry { node: Node::Link(target), .. }) if links < 40 => {
                    links += 1;
                    if target.starts_with('/') {
                        done.clear();
                    }
                    todo.extend(target.split('/').rev().map(str::to_owned));
                }
                _ => done = next,
            }
        }
        done
    }

    /// All entries at and below a path, with paths relative to it. The error stands for files that
    /// are unknown.
    pub fn below(&self, path: &str) -> Result<Tree, Digest> {
        let prefix = if path.is_empty() { String::new() } else { format!("{path}/") };
        let mut changes = Changes::new();
        for layer in self.layers.iter().rev() {
            let here = layer.changes.get(path).map(|change| ("", change));
            let range = layer.changes.range::<str>((Bound::Excluded(prefix.as_str()), Bound::Unbounded));
            let inside = range.take_while(|(name, _)| name.starts_with(&prefix));
            let found = here.into_iter().chain(inside.map(|(name, change)| (&name[prefix.len()..], change)));
            let is_shown = |name: &str| changes.is_empty() || !matches!(above(&changes, name), Above::Hidden);
            let shown: Vec<_> = found.filter(|(name, _)| is_shown(name)).collect();
            for (name, change) in shown {
                changes.entry(name.to_owned()).or_insert_with(|| change.clone());
            }
            let unknown = match above(&layer.changes, path) {
                Above::Hidden => break,
                Above::Unknown(identity) => Some(identity),
                Above::Open => None,
            };
            match changes.get("") {
                Some(Some(Entry { node: Node::Unknown(identity), .. })) => return Err(combine([*identity])),
                Some(change) if change.as_ref().is_none_or(|entry| !entry.is_open()) => break,
                _ => {}
            }
            if let Some(unknown) = unknown.or(layer.unknown) {
                let known = Layer { changes, ..Layer::default() }.digest();
                return Err(combine([digest_texts([path]), unknown, known]));
            }
        }
        Ok(changes.into_iter().filter_map(|(name, change)| Some((name, change?))).collect())
    }

    /// The bytes of all layers that are known, and whether that is all.
    pub fn size(&self) -> (u64, bool) {
        let sizes = self.layers.iter().map(|layer| layer.size());
        sizes.fold((0, true), |(sum, all), size| (sum + size.unwrap_or(0), all && size.is_some()))
    }
}

/// How the entries above a path change what is there.
enum Above {
    Open,
    /// A folder above the path was removed or replaced.
    Hidden,
    Unknown(Digest),
}

fn above(changes: &Changes, path: &str) -> Above {
    let root = (!path.is_empty()).then_some("");
    for parent in folders_above(path).chain(root) {
        match changes.get(parent) {
            Some(Some(Entry { node: Node::Unknown(identity), .. })) => return Above::Unknown(*identity),
            Some(change) if change.as_ref().is_none_or(|entry| !entry.is_open()) => return Above::Hidden,
            _ => {}
        }
    }
    Above::Open
}

/// The folders above a path, the nearest first, without the root.
pub fn folders_above(path: &str) -> impl Iterator<Item = &str> {
    path.rmatch_indices('/').map(|(end, _)| &path[..end])
}

/// Whether a path is this folder or lies below it.
pub fn is_within(path: &str, folder: &str) -> bool {
    folder.is_empty() || path.strip_prefix(folder).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// A path without `.`, `..`, double slashes and a slash at either end. `..` stops at the root.
pub fn clean(path: &str) -> String {
    let mut parts: Vec<&str> = Vec::new();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop()),
            part => parts.push(part),
        }
    }
    parts.join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn layer(changes: &[(&str, Option<Entry>)]) -> Arc<Layer> {
        let changes = changes.iter().map(|(path, entry)| ((*path).to_owned(), entry.clone())).collect();
        Arc::new(Layer { changes, ..Layer::default() })
    }

    fn file(text: &str) -> Entry {
        Entry::file(text.len() as u64, digest_of(text.as_bytes()))
    }

    #[test]
    fn upper_layers_hide_lower_ones() {
        let folder = Some(Entry::FOLDER);
        let low = layer(&[("a", folder.clone()), ("a/x", Some(file("1"))), ("a/y", Some(file("2"))), ("b", folder)]);
        let high = layer(&[("a/x", None), ("b", Some(file("3")))]);
        let both = Snapshot { layers: vec![low.clone(), high] };
        assert_eq!(both.find("a/x"), Found::Missing);
        assert_eq!(both.find("a/y"), Found::Entry(file("2")));
        assert_eq!(both.below("a").expect("all is known").keys().collect::<Vec<_>>(), ["", "y"]);
        let hidden = Snapshot { layers: vec![low, layer(&[("a", None)])] };
        assert_eq!((hidden.find("a/y"), hidden.below("a")), (Found::Missing, Ok(Tree::new())));
    }

    #[test]
    fn unknown_files_are_equal_if_their_layers_are() {
        let after = |run: u128, file: &str| {
            let layers = vec![
                layer(&[("src", Some(Entry::FOLDER)), ("src/a", Some(self::file(file)))]),
                Arc::new(Layer::unknown(Digest(run))),
                layer(&[("late", Some(self::file("late")))]),
            ];
            Snapshot { layers }
        };
        assert_eq!(after(1, "x").below("src"), after(1, "y").below("src"));
        assert_ne!(after(1, "x").below("src"), after(2, "x").below("src"));
        assert_eq!(after(1, "x").below("late"), after(2, "x").below("late"));
        assert_eq!(after(1, "x").find("src/a"), Found::Unknown);
    }

    #[test]
    fn links_are_followed() {
        let link = |target: &str| Some(Entry { node: Node::Link(target.to_owned()), ..Entry::FOLDER });
        let files = Snapshot { layers: vec![layer(&[("lib", link("usr/lib")), ("a", link("/a"))])] };
        assert_eq!(files.resolve("/lib/../lib/x.so"), "usr/lib/x.so");
        assert_eq!(files.resolve("a"), "a");
    }
}
