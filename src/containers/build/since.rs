//! A build context as it was at an earlier revision of its Git repository.

use std::io::Read;
use std::os::unix::fs::MetadataExt;

use clustersim_base::{Digest, SortedMap, SortedSet};
use clustersim_git::{Listing, Mode};

use super::context::{Context, Sum, altered, with_sum};
use super::disk::{OnDisk, digests};
use super::files::{Entry, Node, folders_above, join};
use super::limits::MAX_PATH;

/// The bytes of earlier files that are kept in memory, for `ADD` to unpack.
const MAX_KEPT: u64 = 64 << 20;

type Files = SortedMap<String, (Entry, Sum)>;

/// Why Git can't tell whether a file has changed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Doubt {
    /// Git ignores it, or it is an empty folder.
    Untracked,
    /// It is a part of `.git`.
    Repository,
    /// It has a mode that no checkout gave it.
    Mode,
}

/// The paths that count as unchanged without proof, each with the file or folder to name.
pub type Doubts = SortedMap<String, (Doubt, String)>;

/// The earlier context.
pub struct Earlier {
    pub context: Context,
    /// The contents of files that differ from today's.
    pub contents: SortedMap<Digest, Vec<u8>>,
    pub doubts: Doubts,
}

/// Turns the files on disk back into those of the revision. `disk` was read with the rules of the
/// earlier `.dockerignore`.
pub fn earlier(disk: &OnDisk, listing: &Listing) -> Result<Earlier, String> {
    let mut files = disk.context.entries();
    let mut doubts = SortedMap::new();
    let old_folders: SortedSet<&str> = listing.tracked.keys().flat_map(|path| folders_above(path)).collect();
    let new: SortedSet<&str> =
        listing.suspects.iter().filter(|path| !listing.tracked.contains_key(*path)).map(String::as_str).collect();
    let new_folders: SortedSet<&str> = new.iter().flat_map(|path| folders_above(path)).collect();
    files.retain(|path, (entry, _)| {
        if listing.tracked.contains_key(path) || (entry.is_folder() && old_folders.contains(path.as_str())) {
            return true;
        }
        let chain = || [path.as_str()].into_iter().chain(folders_above(path));
        if new_folders.contains(path.as_str()) || chain().any(|part| new.contains(part)) {
            return false;
        }
        let is_untracked = |part: &&str| !old_folders.contains(*part) && !new_folders.contains(*part);
        let named = chain().take_while(is_untracked).last().unwrap_or(path);
        let doubt = if named.rsplit('/').next() == Some(".git") { Doubt::Repository } else { Doubt::Untracked };
        // The file `.git` of a submodule or worktree only names the repository.
        if doubt == Doubt::Untracked || named != path || entry.is_folder() {
            doubts.insert(path.clone(), (doubt, named.to_owned()));
        }
        true
    });

    let usual = usual_mode(&files, listing, std::fs::metadata(&disk.root).map_or(0, |root| root.mode()));
    for folder in &old_folders {
        if files.get(*folder).is_some_and(|(it, _)| it.is_folder() && it.mode & 0o077 != executable(usual) & 0o077) {
            doubts.insert((*folder).to_owned(), (Doubt::Mode, (*folder).to_owned()));
        }
    }
    let mut differing = Vec::new();
    for (path, blob) in &listing.tracked {
        let is_suspect = listing.suspects.contains(path);
        let Some((entry, _)) = files.get(path) else {
            if !is_suspect || listing.sparse.contains(path) {
                continue;
            } else if disk.ignore.rule_for(path).is_none() {
                differing.push(path);
                continue;
            }
            // The folders of a file that is left out may have been sent.
            for folder in folders_above(path) {
                files.entry(folder.to_owned()).or_insert_with(|| with_sum(folder, Entry::FOLDER, b""));
            }
            continue;
        };
        let is_file = matches!(entry.node, Node::File { .. });
        let has_other_mode =
            is_file && blob.mode != Mode::Link && is_executable(entry) != (blob.mode == Mode::Executable);
        if is_suspect || (has_other_mode && !listing.ignores_modes) {
            differing.push(path);
        } else if has_other_mode || (is_file && entry.mode != old_mode(None, is_executable(entry), usual)) {
            doubts.insert(path.clone(), (Doubt::Mode, path.clone()));
        }
    }
    let (mut contents, mut room) = (SortedMap::new(), MAX_KEPT);
    listing.read(&differing, &mut |path, size, content| {
        let mut bytes = Vec::new();
        let file = match listing.tracked[path].mode {
            Mode::Link => {
                content.take(MAX_PATH as u64).read_to_end(&mut bytes)?;
                with_sum(path, Entry::link(String::from_utf8_lossy(&bytes).into_owned()), b"")
            }
            mode @ (Mode::Plain | Mode::Executable) => {
                let mode = old_mode(files.get(path).map(|(entry, _)| entry), mode == Mode::Executable, usual);
                let entry = Entry { mode, ..Entry::file(size, Digest::default()) };
                if size <= room {
                    room -= size;
                    content.read_to_end(&mut bytes)?;
                }
                let (digest, sum) = digests(&mut bytes.as_slice().chain(content), path, &entry)?;
                if bytes.len() as u64 == size {
                    contents.insert(digest, bytes);
                }
                (Entry { node: Node::File { size, content: digest }, ..entry }, sum)
            }
        };
        files.insert(path.to_owned(), file);
        Ok(())
    })?;
    for path in &listing.bookkeeping {
        let Some((entry, _)) = files.get(path).cloned() else { continue };
        let path = if entry.is_folder() { join(path, "earlier") } else { path.clone() };
        let file = altered(&path, &entry);
        files.insert(path, file);
    }
    Ok(Earlier { context: Context::sent(files, &disk.ignore), contents, doubts })
}

fn is_executable(entry: &Entry) -> bool {
    entry.mode & 0o100 != 0
}

/// The permissions that the user's umask gives to a checkout: those of most tracked files. The
/// umask does not hide a file from those who may read the folder with the mode `root`.
fn usual_mode(files: &Files, listing: &Listing, root: u32) -> u32 {
    let mut counts: SortedMap<u32, usize> = SortedMap::new();
    for (entry, _) in listing.tracked.keys().filter_map(|path| files.get(path)) {
        if matches!(entry.node, Node::File { .. }) && root & !entry.mode & 0o044 == 0 {
            *counts.entry(entry.mode & !0o111).or_default() += 1;
        }
    }
    counts.into_iter().max_by_key(|(mode, count)| (*count, *mode == 0o644)).map_or(0o644, |(mode, _)| mode)
}

/// The mode of a program or folder in a checkout whose other files have the mode `usual`.
fn executable(usual: u32) -> u32 {
    usual | 0o100 | (usual & 0o444) >> 2
}

/// The earlier mode of a file. Git only records whether it was executable.
fn old_mode(today: Option<&Entry>, was_executable: bool, usual: u32) -> u32 {
    match today.filter(|entry| matches!(entry.node, Node::File { .. })) {
        Some(entry) if is_executable(entry) == was_executable => entry.mode,
        _ if was_executable => executable(usual),
        _ => usual,
    }
}
