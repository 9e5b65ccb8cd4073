//! The files of both copies, read and parsed at most once. All paths are below the root.

use std::cell::{OnceCell, RefCell};
use std::fs;
use std::path::{Component, Path, PathBuf};
use std::rc::Rc;

use clustersim_base::text::has_name;
use clustersim_base::{Order, SortedMap, SortedSet};
use clustersim_manifest::{Node, parse_manifests};
use serde_json::Value;

use super::copies::{Copies, Side};

pub use clustersim_scenario::manifest_files::{CHART, KUSTOMIZATIONS};

/// The beginning of a file that git-crypt has encrypted.
pub const GIT_CRYPT: &str = "\0GITCRYPT\0";

pub struct File {
    pub text: String,
    documents: OnceCell<Option<Vec<Value>>>,
}

impl File {
    pub fn has_name(&self, name: &str) -> bool {
        has_name(&self.text, name)
    }

    /// `None` if it is no YAML.
    pub fn parsed(&self) -> Option<&[Value]> {
        self.documents.get_or_init(|| parse(&self.text)).as_deref()
    }

    pub fn documents(&self) -> &[Value] {
        self.parsed().unwrap_or_default()
    }

    pub fn first(&self) -> &Value {
        self.documents().first().unwrap_or(&Value::Null)
    }
}

pub fn parse(text: &str) -> Option<Vec<Value>> {
    Some(parse_manifests("text.yaml", text.as_bytes()).ok()?.documents.iter().map(Node::to_json).collect())
}

pub fn has_ending(path: &Path, endings: &[&str]) -> bool {
    path.extension().is_some_and(|own| endings.iter().any(|ending| own == *ending))
}

pub fn is_data(path: &Path) -> bool {
    has_ending(path, &["yaml", "yml", "json"])
}

/// The path that is written relative to a folder. `None` if it leaves the repository.
pub fn joined(folder: &Path, written: &str) -> Option<PathBuf> {
    let mut path = folder.to_owned();
    for part in Path::new(written).components() {
        match part {
            Component::Normal(name) => path.push(name),
            Component::CurDir => {}
            Component::ParentDir => path.pop().then_some(())?,
            Component::RootDir | Component::Prefix(_) => return None,
        }
    }
    Some(path)
}

pub struct Files<'a> {
    pub copies: &'a Copies,
    /// The files and links of each side, before any renderer has run.
    listed: [SortedSet<PathBuf>; 2],
    /// The files `.sourceignore` of both sides, from the top down.
    pub ignore_files: Vec<PathBuf>,
    pub changed: SortedSet<PathBuf>,
    /// The files and folders of the applications that fail to render only on the old side.
    pub repaired: RefCell<SortedSet<PathBuf>>,
    /// The namespaces and names of the releases that have read the clock.
    pub timed: RefCell<SortedSet<(String, String)>>,
    read: RefCell<SortedMap<(Side, String), Rc<File>>>,
}

impl<'a> Files<'a> {
    pub fn new(copies: &'a Copies) -> Files<'a> {
        let listed = Side::BOTH.map(|side| {
            let mut all = SortedSet::new();
            list(&copies.root(side), Path::new(""), &mut all);
            all
        });
        let differs = |path: &&PathBuf| {
            let [old, new] = Side::BOTH.map(|side| copies.root(side).join(path));
            old.read_link().ok() != new.read_link().ok() || fs::read(old).ok() != fs::read(new).ok()
        };
        let [old, new] = &listed;
        let changed = old.iter().filter(differs).chain(new.difference(old)).cloned().collect();
        let mut ignore_files = Vec::from_iter(
            old.iter().chain(new.difference(old)).filter(|file| file.ends_with(".sourceignore")).cloned(),
        );
        ignore_files.order_by_key(|file| file.components().count());
        let (repaired, timed, read) = Default::default();
        Files { copies, listed, ignore_files, changed, repaired, timed, read }
    }

    pub fn note_repair(&self, paths: &SortedSet<PathBuf>) {
        for path in paths {
            // An earlier version of a kustomization may list other files of its folder.
            let folder = path.parent().filter(|_| KUSTOMIZATIONS.iter().any(|name| path.ends_with(name)));
            self.repaired.borrow_mut().insert(folder.unwrap_or(path).to_owned());
        }
    }

    pub fn of(&'a self, side: Side) -> Checkout<'a> {
        Checkout { files: self, side }
    }
}

fn list(root: &Path, folder: &Path, all: &mut SortedSet<PathBuf>) {
    for entry in fs::read_dir(root.join(folder)).into_iter().flatten().flatten() {
        let path = folder.join(entry.file_name());
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            list(root, &path, all);
        } else {
            all.insert(path);
        }
    }
}

/// The files of one side.
#[derive(Clone, Copy)]
pub struct Checkout<'a> {
    pub files: &'a Files<'a>,
    pub side: Side,
}

impl<'a> Checkout<'a> {
    pub fn full(self, path: &Path) -> PathBuf {
        self.files.copies.root(self.side).join(path)
    }

    pub fn shown(self, path: &Path) -> String {
        self.files.copies.shown(self.side, path)
    }

    /// The path without links.
    pub fn real(self, path: &Path) -> PathBuf {
        let real = self.full(path).canonicalize().unwrap_or_default();
        real.strip_prefix(self.files.copies.root(self.side)).unwrap_or(path).to_owned()
    }

    /// The files at or below a path.
    pub fn below(self, path: &Path) -> Vec<&'a PathBuf> {
        let later = self.files.listed[self.side as usize].range(path.to_owned()..);
        later.take_while(|file| file.starts_with(path)).collect()
    }

    /// The files and folders in a folder.
    pub fn children(self, folder: &Path) -> SortedSet<PathBuf> {
        let folder = self.real(folder);
        let child = |file: &PathBuf| Some(folder.join(file.strip_prefix(&folder).ok()?.components().next()?));
        self.below(&folder).into_iter().filter_map(child).collect()
    }

    /// A missing file is empty.
    pub fn file(self, path: &Path) -> Rc<File> {
        let path = &self.real(path);
        let side = if path.ancestors().any(|it| self.files.changed.contains(it)) { self.side } else { Side::New };
        let read = || {
            let bytes = fs::read(self.full(path)).unwrap_or_default();
            let decoded = clustersim_manifest::text("", &bytes).map(|text| text.to_string());
            let text = if !bytes.starts_with(GIT_CRYPT.as_bytes()) { decoded.ok() } else { None };
            let text = text.unwrap_or_else(|| String::from_utf8_lossy(&bytes).into_owned());
            Rc::new(File { text, documents: OnceCell::new() })
        };
        Rc::clone(self.files.read.borrow_mut().entry((side, path.display().to_string())).or_insert_with(read))
    }

    /// The kustomization file of a folder.
    pub fn kustomization(self, folder: &Path) -> Option<PathBuf> {
        KUSTOMIZATIONS.iter().map(|name| folder.join(name)).find(|file| self.full(file).is_file())
    }

    pub fn is_component(self, folder: &Path) -> bool {
        self.kustomization(folder).is_some_and(|file| self.file(&file).first()["kind"] == "Component")
    }

    pub fn is_chart(self, folder: &Path) -> bool {
        self.full(folder).join(CHART).is_file()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_joined_path_stays_in_the_repository() {
        for (written, expected) in [("./b/", Some("a/b")), ("../b", Some("b")), ("../../b", None), ("/etc", None)] {
            assert_eq!(joined(Path::new("a"), written), expected.map(PathBuf::from));
        }
    }
}
