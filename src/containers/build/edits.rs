//! `--change`: gives files of a context another content, or adds them.

use std::path::{Component, Path, PathBuf};

use clustersim_base::SortedSet;
use clustersim_manifest::nearest;

use super::context::{Context, altered, with_sum};
use super::disk::OnDisk;
use super::files::{Entry, Node, clean, folders_above, is_within, join};

/// The absolute path with the links of its folders followed. The file need not exist.
pub fn absolute(path: &Path) -> Option<PathBuf> {
    let path = std::path::absolute(path).ok()?;
    if path.is_dir() && !path.is_symlink() {
        return std::fs::canonicalize(path).ok();
    }
    let existing = path.ancestors().skip(1).find(|folder| folder.exists())?;
    Some(std::fs::canonicalize(existing).ok()?.join(path.strip_prefix(existing).ok()?))
}

/// The context that has the file, and the path in it. A path is relative to the first context, or
/// else to the present folder.
pub fn locate(given: &str, disks: &[&OnDisk]) -> Option<(usize, String)> {
    let within = |path: &Path| {
        let path = absolute(path).filter(|path| !path.components().any(|part| part == Component::ParentDir))?;
        disks.iter().enumerate().find_map(|(index, disk)| {
            let below = path.strip_prefix(std::fs::canonicalize(&disk.root).ok()?).ok()?;
            Some((index, below.to_str()?.to_owned()))
        })
    };
    let (inside, here) = (disks[0].root.join(given), Path::new(given));
    let exists = |path: &Path| path.symlink_metadata().is_ok();
    let in_a_folder = |path: &Path| path.parent().is_some_and(|folder| folder.is_dir());
    if exists(&inside) {
        return within(&inside).or_else(|| within(here));
    }
    // A new file. `app/new.js` with the context `app` is `new.js`, unless there is `app/app`.
    if in_a_folder(&inside) {
        within(&inside).or_else(|| within(here))
    } else {
        within(here).or_else(|| within(&inside))
    }
}

/// The context after the edits. `notes` gets what the user should know about them.
pub fn edited(disk: &OnDisk, paths: &[String], notes: &mut Vec<String>) -> Result<Context, String> {
    let mut files = disk.context.entries();
    // An edit of a link may mean the link or the file behind it.
    let targets = paths.iter().map(|path| disk.context.files.resolve(path)).filter(|path| files.contains_key(path));
    let paths: SortedSet<String> = paths.iter().map(|path| clean(path)).chain(targets).collect();
    for path in paths {
        let inside = files.iter().filter(|(name, (entry, _))| is_within(name, &path) && !entry.is_folder());
        let inside: Vec<(String, Entry)> = inside.map(|(name, (entry, _))| (name.clone(), entry.clone())).collect();
        if let Some(rule) = disk.ignore.rule_for(&path).filter(|_| inside.is_empty()) {
            notes.push(format!("{path} is left out by .dockerignore (\"{rule}\"): no step uses it"));
        } else if inside.is_empty() {
            let is_file = |folder: &&str| files.get(*folder).is_some_and(|(entry, _)| !entry.is_folder());
            if let Some(file) = folders_above(&path).find(is_file) {
                return Err(format!("{file} is not a folder"));
            }
            let is_folder = path.is_empty() || files.contains_key(&path);
            let similar = nearest(&path, files.keys().map(String::as_str)).filter(|_| !is_folder);
            let hint = similar.map(|name| format!(" (did you mean \"{name}\"?)")).unwrap_or_default();
            let new = if is_folder { join(&path, "new-file") } else { path };
            notes.push(format!("Note: {new} does not exist, and counts as a new file{hint}"));
            let file = altered(&new, &Entry::file(0, Default::default()));
            files.insert(new, file);
        }
        for (name, entry) in inside {
            let file = match &entry.node {
                Node::Link(target) => with_sum(&name, Entry::link(format!("./{target}")), b""),
                Node::File { .. } | Node::Folder | Node::Unknown(_) => altered(&name, &entry),
            };
            files.insert(name, file);
        }
    }
    Ok(Context::sent(files, &disk.ignore))
}
