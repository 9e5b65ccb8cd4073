//! Reads manifests that the command line names, as `kubectl apply -f` does: a file, the files of a
//! folder, or standard input.

use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use clustersim_base::{KubernetesVersion, Order, SortedSet};
use clustersim_manifest::{Concern, InputError, Node, Stream, Value, Warning};

use super::peek_file;
pub use crate::file::timeline::Refused;
use crate::manifests::Strictness;

/// The name of standard input in messages.
pub const STANDARD_INPUT: &str = "standard input";

/// The documents of a file of manifests.
#[derive(Clone, Debug)]
pub struct ManifestFile {
    /// The name by which a scenario refers to it: `{ "file": NAME }`.
    pub name: String,
    /// The name in errors.
    pub shown: String,
    pub documents: Vec<Node>,
    /// The parts of the file that have no effect.
    pub warnings: Vec<Warning>,
    /// What happens to an object that a real API server refuses.
    pub strictness: Strictness,
    /// Whether the live objects are deleted first, so that immutable fields may change.
    pub replaces: bool,
}

impl ManifestFile {
    pub(super) fn parse(name: &str, shown: String, bytes: &[u8]) -> Result<ManifestFile, InputError> {
        let Stream { documents, warnings } = clustersim_manifest::parse_manifests(&shown, bytes)?;
        Ok(ManifestFile { name: name.to_owned(), warnings, ..ManifestFile::of(shown, documents) })
    }

    /// A file or folder that the command line names. No path begins like its name, so it hides no
    /// file beside a scenario.
    pub fn given(shown: &str, bytes: &[u8]) -> Result<ManifestFile, InputError> {
        let file = ManifestFile::parse(&format!("\0{shown}"), shown.to_owned(), bytes)?;
        Ok(ManifestFile { strictness: Strictness::Refuse, ..file })
    }

    /// Documents to which no scenario refers by a name.
    pub(crate) fn of(shown: String, documents: Vec<Node>) -> ManifestFile {
        let strictness = Strictness::LeaveOut;
        ManifestFile { name: String::new(), shown, documents, warnings: Vec::new(), strictness, replaces: false }
    }

    /// Removes the objects that kubectl refuses, and adds a warning with the place of each reason.
    pub fn take_refused(&mut self, release: KubernetesVersion) -> Vec<Refused> {
        let mut refused = Vec::new();
        let mut is_accepted = |manifest: &Node| {
            let Some(error) = crate::beyond::refusal(&self.shown, manifest, release) else {
                return true;
            };
            let text = |path: &str| manifest.at(path).and_then(Node::as_str).unwrap_or_default();
            let object = format!("{}/{}", text("kind").to_lowercase(), text("metadata.name"));
            let (concern, file, place, path) = (Concern::Mistake, error.file.clone(), error.place, error.path.clone());
            let message = format!("{object} is not applied: {}", error.description());
            self.warnings.push(Warning { concern, file, place, path, message });
            refused.push(Refused { object, reason: format!("{}: {}", error.path, error.description()) });
            false
        };
        self.documents.retain_mut(|document| match items_mut(document) {
            Some(items) => {
                items.retain(&mut is_accepted);
                true
            }
            None => is_accepted(document),
        });
        refused
    }

    /// The manifests of all objects, including the items of lists.
    pub fn objects(&self) -> impl Iterator<Item = &Node> {
        self.documents.iter().flat_map(objects_in)
    }

    pub fn objects_mut(&mut self) -> impl Iterator<Item = &mut Node> {
        self.documents.iter_mut().flat_map(|document| match items_mut(document).is_some() {
            true => items_mut(document).map_or(&mut [][..], Vec::as_mut_slice),
            false => std::slice::from_mut(document),
        })
    }
}

/// The items of a document that is a list, or else the document.
pub(crate) fn objects_in(document: &Node) -> &[Node] {
    match document.get("items") {
        Some(Node { value: Value::List(items), .. }) => items,
        _ => std::slice::from_ref(document),
    }
}

/// The items of a document that is a list.
fn items_mut(document: &mut Node) -> Option<&mut Vec<Node>> {
    let Value::Map(entries) = &mut document.value else { return None };
    let Value::List(items) = &mut entries.iter_mut().find(|entry| entry.key == "items")?.node.value else {
        return None;
    };
    Some(items)
}

/// The bytes of standard input, up to the size limit of a file. They are read once, so that several
/// readers can look at them.
pub fn standard_input() -> Result<&'static [u8], InputError> {
    static INPUT: LazyLock<std::io::Result<Vec<u8>>> = LazyLock::new(|| {
        let mut bytes = Vec::new();
        std::io::stdin().lock().take(clustersim_manifest::MAX_BYTES as u64 + 1).read_to_end(&mut bytes).map(|_| bytes)
    });
    INPUT.as_deref().map_err(|error| InputError::new(STANDARD_INPUT, None, "", format!("cannot be read: {error}")))
}

/// Reads a file, a folder, or standard input for `-`. Files without documents are left out, and
/// subfolders are read only if `recursive`. [`super::load_with`] loads a scenario that refers to
/// the results.
pub fn read(named: &str, recursive: bool) -> Result<Vec<ManifestFile>, Vec<InputError>> {
    let from_disk = |path: &PathBuf| {
        let shown = path.display().to_string();
        let file = ManifestFile::given(&shown, &peek_file(&shown, path)?)?;
        if path == Path::new(named) || file.documents.iter().any(super::is_manifest) {
            clustersim_manifest::inputs::note(path);
        }
        Ok(file)
    };
    let is_folder = Path::new(named).is_dir();
    let results = match named {
        "-" => vec![standard_input().and_then(|bytes| ManifestFile::given(STANDARD_INPUT, bytes))],
        _ if is_folder => {
            in_folder(Path::new(named), recursive).map_err(|error| vec![error])?.iter().map(from_disk).collect()
        }
        _ => vec![from_disk(&named.into())],
    };
    let errors: Vec<InputError> = results.iter().filter_map(|result| result.as_ref().err().cloned()).collect();
    if !errors.is_empty() {
        return Err(errors);
    }
    let files: Vec<ManifestFile> = results.into_iter().flatten().filter(|file| !file.documents.is_empty()).collect();
    if files.is_empty() {
        let shown = if named == "-" { STANDARD_INPUT } else { named };
        let error = InputError::new(shown, None, "", "has no manifests".to_owned());
        let expected = "files that end in .yaml, .yml or .json, directly in the folder";
        return Err(vec![if is_folder && !recursive { error.expecting(expected) } else { error }]);
    }
    Ok(files)
}

/// Why a part of a folder is not read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Skip {
    Subfolder,
    Link,
    Empty,
    ErrorMessage,
    /// Manifests in a file that does not end in `.yaml`, `.yml` or `.json`.
    Extension,
    Archive,
    /// A note, a hidden file, or another file or folder without manifests.
    Unrelated,
}

impl Skip {
    /// Whether the part was probably meant as manifests.
    pub fn may_hide_objects(self) -> bool {
        self != Skip::Unrelated
    }
}

impl std::fmt::Display for Skip {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Skip::Subfolder => "only -R reads subfolders",
            Skip::Link => "links to folders are not followed",
            Skip::Empty => "it has no objects",
            Skip::ErrorMessage => "it has an error message",
            Skip::Extension => "its name does not end in .yaml, .yml or .json",
            Skip::Archive => "it is an archive",
            Skip::Unrelated => "it is hidden, a note, or has no manifests",
        })
    }
}

/// Whether a line is an error message of kubectl, oc, Helm or Kustomize.
pub fn is_error_message(line: &str) -> bool {
    const STARTS: [&str; 5] =
        ["error: ", "Error: ", "Error from server", "The connection to the server", "Unable to connect to the server"];
    STARTS.iter().any(|start| line.starts_with(start))
}

/// Whether a file begins like one of zip, gzip, xz, zstd, bzip2, 7z or rar, or like a tar archive.
pub fn is_packed(bytes: &[u8]) -> bool {
    const STARTS: [&[u8]; 7] =
        [b"PK\x03\x04", b"\x1f\x8b", b"\xfd7zXZ", b"\x28\xb5\x2f\xfd", b"BZh", b"7z\xbc\xaf", b"Rar!\x1a"];
    STARTS.iter().any(|start| bytes.starts_with(start)) || bytes.get(256..262) == Some(b"\0ustar")
}

/// Whether a file has the name of a note, its picture or a script. These may quote manifests.
pub fn is_prose(name: &str) -> bool {
    let endings = [".md", ".rst", ".adoc", ".html", ".sh", ".png", ".jpg", ".jpeg", ".gif", ".svg"];
    endings.iter().any(|ending| name.ends_with(ending))
}

/// Files and folders, each with the reason why it is not read.
pub type Skipped = Vec<(String, Skip)>;

/// Like [`read`]. Also returns all files and folders that are left out.
pub fn read_and_skip(named: &str, recursive: bool) -> Result<(Vec<ManifestFile>, Skipped), Vec<InputError>> {
    let (files, mut skipped) = (read(named, recursive)?, Vec::new());
    let with_objects = files.iter().filter(|file| file.objects().next().is_some()).map(|file| &*file.shown).collect();
    if Path::new(named).is_dir() {
        skip(Path::new(named), recursive, &with_objects, &mut skipped);
    } else if with_objects.is_empty() {
        skipped.extend(files.iter().map(|file| (file.shown.clone(), Skip::Empty)));
    }
    Ok((files, skipped))
}

fn skip(folder: &Path, recursive: bool, read: &SortedSet<&str>, skipped: &mut Skipped) {
    let mut paths: Vec<PathBuf> =
        std::fs::read_dir(folder).into_iter().flatten().flatten().map(|it| it.path()).collect();
    paths.order();
    for path in paths {
        let shown = path.display().to_string();
        let is_hidden = path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."));
        let why = if read.contains(shown.as_str()) {
            continue;
        } else if path.is_dir() && recursive && !path.is_symlink() && !path.ends_with(".git") {
            skip(&path, true, read, skipped);
            continue;
        } else if is_hidden || is_prose(&shown) {
            Skip::Unrelated
        } else if path.is_dir() && recursive {
            if in_folder(&path, true).is_ok_and(|files| files.is_empty()) { Skip::Unrelated } else { Skip::Link }
        } else if path.is_dir() {
            let mut inner = Vec::new();
            skip(&path, true, read, &mut inner);
            if inner.iter().any(|(_, why)| why.may_hide_objects()) { Skip::Subfolder } else { Skip::Unrelated }
        } else if is_manifest(&path) {
            Skip::Empty
        } else {
            of_other_file(&shown, &peek_file(&shown, &path).unwrap_or_default())
        };
        skipped.push((shown, why));
    }
}

/// Why a file with another ending than those of manifests is left out.
fn of_other_file(shown: &str, bytes: &[u8]) -> Skip {
    let text = clustersim_manifest::text(shown, bytes).unwrap_or_default();
    if is_packed(bytes) {
        Skip::Archive
    } else if text.contains("apiVersion") && text.contains("kind") {
        Skip::Extension
    } else if text.lines().any(is_error_message) {
        Skip::ErrorMessage
    } else {
        Skip::Unrelated
    }
}

fn is_manifest(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "yaml" || extension == "yml" || extension == "json")
}

/// The number of manifest files in the subfolders of a folder.
pub fn in_subfolders(folder: &str) -> usize {
    let count = |recursive| in_folder(Path::new(folder), recursive).map_or(0, |files| files.len());
    count(true).saturating_sub(count(false))
}

/// The files that make a folder a kustomization.
pub const KUSTOMIZATIONS: [&str; 3] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];
/// The file that makes a folder a Helm chart.
pub const CHART: &str = "Chart.yaml";

/// Refuses a Helm chart or a kustomization. `reader` is the command that would read its output.
pub fn check_rendered(folder: &Path, reader: &str) -> Result<(), InputError> {
    let shown = folder.display().to_string();
    for (markers, what, command) in
        [(&[CHART][..], "a Helm chart", "helm template"), (&KUSTOMIZATIONS, "a kustomization", "kubectl kustomize")]
    {
        if markers.iter().any(|marker| folder.join(marker).is_file()) {
            let message = format!("this is {what}: render it first, as in `{command} {shown} | {reader}`");
            return Err(InputError::new(&shown, None, "", message));
        }
    }
    Ok(())
}

/// The manifest files of a folder, sorted by name.
fn in_folder(folder: &Path, recursive: bool) -> Result<Vec<PathBuf>, InputError> {
    check_rendered(folder, "sim run -")?;
    let shown = folder.display().to_string();
    let entries = std::fs::read_dir(folder).and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
    let mut entries: Vec<PathBuf> =
        entries.map_err(|error| InputError::new(&shown, None, "", format!("cannot be read: {error}")))?;
    entries.order();
    let mut files = Vec::new();
    for path in entries {
        if !path.is_dir() {
            files.extend(is_manifest(&path).then_some(path));
        } else if recursive && !path.is_symlink() {
            files.extend(in_folder(&path, true)?);
        }
    }
    Ok(files)
}
