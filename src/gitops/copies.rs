//! Temporary copies of a repository: at an earlier commit, and as its working tree would be
//! after a commit and a merge.
//!
//! A sparse checkout, `core.autocrlf` and `core.symlinks` don't change the copies.

use std::fs::Permissions;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Component, Path, PathBuf};

use clustersim_base::SortedSet;
use clustersim_git::{Ancestry, Revision};
use tempfile::TempDir;

use super::draft::Draft;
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
    /// The submodules with another commit whose files are not there.
    pub absent_submodules: Vec<String>,
    pub ancestry: Ancestry,
    /// The files that can't be merged. The new copy has those of the working tree.
    pub conflicts: Vec<String>,
    /// The links that were left out, since they lead out of the repository or to nothing.
    broken_links: Vec<(Side, PathBuf)>,
}

/// Takes some paths of the old side from an earlier commit.
pub struct Rewind<'a> {
    pub revision: &'a str,
    pub paths: &'a SortedSet<PathBuf>,
}

/// An absolute path without `..`. Links are not followed, since a change may redirect them.
fn normal(path: &str) -> io::Result<PathBuf> {
    let mut normal = PathBuf::new();
    for part in std::path::absolute(path)?.components() {
        if part == Component::ParentDir { _ = normal.pop() } else { normal.push(part) }
    }
    Ok(normal)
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
    pub fn new(
        &Request { revision, path, has_results, .. }: &Request,
        rewind: Option<Rewind>,
    ) -> Result<Copies, Failure> {
        super::render::output(std::process::Command::new("git").arg("--version"), "install Git")?;
        let full = normal(path).map_err(|error| wrong(path, error.to_string()))?;
        let is_top = |folder: &&Path| folder.join(".git").exists();
        let top = full.ancestors().find(is_top).ok_or_else(|| wrong(path, "is in no Git repository"))?;
        let commit = Revision::find(top, revision).map_err(|error| {
            wrong("--since", error).expecting("a commit that this clone has; a shallow one needs git fetch first")
        })?;
        let of_git = |error: String| wrong("--since", error);
        let tree = commit.tree().map_err(of_git)?;
        let [mut present, untracked, mut ignored] = commit.working_tree().map_err(of_git)?;
        let absent = commit.not_checked_out().map_err(of_git)?;
        let converted = commit.converted_files().map_err(of_git)?;
        let path = full.strip_prefix(top).unwrap_or(&full).to_owned();
        present.extend(untracked.into_iter().filter(|file| !is_own_result(&top.join(file), &full, has_results)));
        let is_hidden = |entry: &String| path.starts_with(entry) && !present.iter().any(|it| it.starts_with(entry));
        if ignored.iter().any(is_hidden) {
            let message = "Git ignores it, so its earlier state is not known";
            return Err(wrong(&path.display().to_string(), message).expecting("--base and --apply").into());
        }
        // Archives of charts depend on the side: see `Renderer::add_dependency`.
        ignored.retain(|file| !file.ends_with('/') && !file.ends_with(".tgz"));
        // The change deletes a file that the revision tracks, although it stays on the disk.
        ignored.retain(|file| !tree.tracked.contains_key(file));
        let absent_submodules = commit.changed_absent_submodules().map_err(of_git)?;
        let make = || {
            let guard = tempfile::Builder::new().prefix("sim").permissions(Permissions::from_mode(0o700)).tempdir()?;
            let (folder, top, revision) = (guard.path().canonicalize()?, top.to_owned(), revision.to_owned());
            let mut copies = Copies {
                _guard: guard,
                ancestry: commit.ancestry(&revision),
                conflicts: Vec::new(),
                folder,
                top,
                revision,
                remotes: commit.remotes(),
                path,
                ignored,
                absent_submodules,
                broken_links: Vec::new(),
            };
            let mut old = Draft::new(copies.root(Side::Old), &tree)?;
            let mut new = Draft::new(copies.root(Side::New), &absent)?;
            for file in present.iter().filter(|file| !absent.tracked.contains_key(*file)) {
                new.copy(&copies.top, file.as_ref())?;
            }
            converted.iter().try_for_each(|file| new.convert_line_ends(file))?;
            if let Ancestry::MovedOn(ancestor) = &copies.ancestry {
                let files = ancestor.tree().map_err(io::Error::other)?;
                let base = Draft::new(copies.folder.join("base"), &files)?;
                copies.conflicts = new.merge(&files.differences(&tree), &base, &old)?;
            }
            if let Some(Rewind { revision, paths }) = rewind {
                let files = Revision::find(&copies.top, revision).and_then(|it| it.tree()).map_err(io::Error::other)?;
                let mut changed = Vec::from_iter(files.differences(&tree));
                changed.retain(|file| Path::new(file).ancestors().any(|path| paths.contains(path)));
                old.take(&changed, &Draft::new(copies.folder.join("earlier"), &files)?)?;
            }
            copies.finish(Side::Old, old)?;
            copies.finish(Side::New, new).map(|()| copies)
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

    /// Adds the ignored files that a copy lacks, and makes its links.
    fn finish(&mut self, side: Side, mut draft: Draft) -> io::Result<()> {
        for file in &self.ignored {
            if !draft.has(file) {
                draft.copy(&self.top, file.as_ref())?;
            }
        }
        self.broken_links.extend(draft.make_links()?.into_iter().map(|link| (side, link)));
        Ok(())
    }
}
