//! Temporary copies of a repository: at an earlier commit, and as its working tree is.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Component, Path, PathBuf};

use clustersim_git::{Listing, Mode, Revision};
use tempfile::TempDir;

use super::{Failure, Request, wrong};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Side {
    Old,
    New,
}

impl Side {
    pub const BOTH: [Side; 2] = [Side::Old, Side::New];
}

pub struct Copies {
    /// Removes the copies in the end.
    _guard: TempDir,
    /// The folder that has both copies.
    pub folder: PathBuf,
    /// The root of the working tree.
    pub top: PathBuf,
    pub revision: String,
    /// The addresses of the remotes.
    pub remotes: Vec<String>,
    /// The path to render, below the root.
    pub path: PathBuf,
    /// The files that Git ignores, such as `.env`. Both copies have today's.
    pub ignored: Vec<String>,
    /// The links that were left out, since they lead out of the repository or to nothing.
    broken_links: Vec<(Side, PathBuf)>,
}

/// The links of a copy with their targets. They are made last, so that nothing is written through
/// them.
type Links = Vec<(PathBuf, PathBuf)>;

/// An absolute path without `..`. Links are not followed, since a change may redirect them.
fn normal(path: &str) -> io::Result<PathBuf> {
    let mut normal = PathBuf::new();
    for part in std::path::absolute(path)?.components() {
        if part == Component::ParentDir { _ = normal.pop() } else { normal.push(part) }
    }
    Ok(normal)
}

/// The place of a file in a copy, with the folders above it.
fn place(root: &Path, file: &Path) -> io::Result<PathBuf> {
    if !file.components().all(|part| matches!(part, Component::Normal(name) if name != ".git")) {
        return Err(io::Error::other(format!("{} is no path in a repository", file.display())));
    }
    let place = root.join(file);
    fs::create_dir_all(place.parent().unwrap_or(root)).map(|()| place)
}

/// Whether a file is in a default folder of results below the path to render. Otherwise, each
/// answer would be a change for the next one.
fn is_own_result(file: &Path, rendered: &Path, has_results: fn(&Path) -> bool) -> bool {
    let mut folders = file.ancestors().take_while(|folder| folder.starts_with(rendered) && *folder != rendered);
    folders.any(|folder| {
        let is_in_output = folder.parent().is_some_and(|parent| parent.ends_with("output"));
        is_in_output && has_results(folder)
    })
}

impl Copies {
    pub fn new(&Request { revision, path, has_results, .. }: &Request) -> Result<Copies, Failure> {
        super::render::output(std::process::Command::new("git").arg("--version"), "install Git")?;
        let full = normal(path).map_err(|error| wrong(path, error.to_string()))?;
        let is_top = |folder: &&Path| folder.join(".git").exists();
        let top = full.ancestors().find(is_top).ok_or_else(|| wrong(path, "is in no Git repository"))?;
        let commit = Revision::find(top, revision).map_err(|error| {
            wrong("--since", error).expecting("a commit that this clone has; a shallow one needs git fetch first")
        })?;
        let of_git = |error: String| wrong("--since", error);
        let tree = commit.tree().map_err(of_git)?;
        let [mut present, untracked, ignored] = commit.working_tree().map_err(of_git)?;
        let path = full.strip_prefix(top).unwrap_or(&full).to_owned();
        present.extend(untracked.into_iter().filter(|file| !is_own_result(&top.join(file), &full, has_results)));
        let is_hidden = |entry: &String| path.starts_with(entry) && !present.iter().any(|it| it.starts_with(entry));
        if ignored.iter().any(is_hidden) {
            let message = "Git ignores it, so its earlier state is not known";
            return Err(wrong(&path.display().to_string(), message).expecting("--base and --apply").into());
        }
        // Archives of charts depend on the side: see `Renderer::add_dependency`.
        let ignored = ignored.into_iter().filter(|file| !file.ends_with('/') && !file.ends_with(".tgz")).collect();
        let make = || {
            let guard = tempfile::Builder::new().prefix("sim").permissions(Permissions::from_mode(0o700)).tempdir()?;
            let (folder, top, revision) = (guard.path().canonicalize()?, top.to_owned(), revision.to_owned());
            let mut copies = Copies {
                _guard: guard,
                folder,
                top,
                revision,
                remotes: commit.remotes(),
                path,
                ignored,
                broken_links: Vec::new(),
            };
            copies.fill(Side::Old, &tree, &[])?;
            copies.fill(Side::New, &Listing::default(), &present).map(|()| copies)
        };
        make().map_err(|error: io::Error| Failure::Lacking(format!("the repository can't be copied: {error}")))
    }

    pub fn root(&self, side: Side) -> PathBuf {
        self.folder.join(if side == Side::Old { "old" } else { "new" })
    }

    /// The name of a path below the root in messages, as Git takes it.
    pub fn shown(&self, side: Side, path: &Path) -> String {
        let path = if path.as_os_str().is_empty() { Path::new(".") } else { path }.display();
        if side == Side::Old { format!("{}:{path}", self.revision) } else { path.to_string() }
    }

    /// The path below the root of a file that the command line names. `None` if it is elsewhere.
    pub fn inner(&self, file: &str) -> Option<PathBuf> {
        Some(normal(file).ok()?.strip_prefix(&self.top).ok()?.to_owned())
    }

    /// The links at, below or above a path that a copy lacks.
    pub fn broken_links(&self, side: Side, path: &Path) -> impl Iterator<Item = &PathBuf> {
        let of_side = self.broken_links.iter().filter(move |(of, _)| *of == side).map(|(_, link)| link);
        of_side.filter(move |link| link.starts_with(path) || path.starts_with(link))
    }

    /// Writes the files of a commit, and copies those of the working tree.
    fn fill(&mut self, side: Side, tree: &Listing, present: &[String]) -> io::Result<()> {
        let (root, mut links) = (self.root(side), Links::new());
        fs::create_dir(&root)?;
        let written = tree.read(&Vec::from_iter(tree.tracked.keys()), &mut |file, _, content| {
            let (place, mode) = (place(&root, Path::new(file))?, tree.tracked[file].mode);
            if mode == Mode::Link {
                links.push((place, io::read_to_string(content)?.into()));
                return Ok(());
            }
            io::copy(content, &mut fs::File::create(&place)?)?;
            fs::set_permissions(place, Permissions::from_mode(if mode == Mode::Executable { 0o700 } else { 0o600 }))
        });
        written.map_err(io::Error::other)?;
        for file in present.iter().chain(self.ignored.iter().filter(|file| !tree.tracked.contains_key(*file))) {
            self.copy(Path::new(file), &root, &mut links)?;
        }
        // A file in a conflict of a merge is listed three times.
        links.dedup();
        links.iter().try_for_each(|(link, target)| symlink(target, link))?;
        links.retain(|(link, _)| !link.canonicalize().is_ok_and(|target| target.starts_with(&root)));
        for (link, _) in links {
            fs::remove_file(&link)?;
            self.broken_links.extend(link.strip_prefix(&root).map(|link| (side, link.to_owned())));
        }
        Ok(())
    }

    /// Copies a file of the working tree, or all files of a submodule.
    fn copy(&self, file: &Path, root: &Path, links: &mut Links) -> io::Result<()> {
        let source = self.top.join(file);
        let Ok(kind) = source.symlink_metadata() else { return Ok(()) };
        if file.ancestors().skip(1).any(|above| !above.as_os_str().is_empty() && self.top.join(above).is_symlink()) {
            return Ok(());
        } else if kind.is_symlink() {
            links.push((place(root, file)?, source.read_link()?));
        } else if kind.is_file() {
            fs::copy(&source, place(root, file)?)?;
        } else if kind.is_dir() {
            for entry in fs::read_dir(&source)? {
                let name = entry?.file_name();
                if name != ".git" {
                    self.copy(&file.join(name), root, links)?;
                }
            }
        }
        Ok(())
    }
}
