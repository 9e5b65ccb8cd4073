//! Relative paths in Compose files. They begin in the folder of the file that has them, also after
//! the file was included or one of its services extended.

use clustersim_manifest::{Node, Value};

use super::sources::join;
use super::tree::{entries_mut, get_mut, put, text};

/// Whether a path is a Git repository, an OCI artifact or an address, and not a local file.
pub fn is_remote(path: &str) -> bool {
    path.contains("://") || path.starts_with("git@") || path.starts_with("github.com/")
}

/// Makes the paths relative to where the program runs: files of variables, contexts of builds, the
/// sources of bind mounts in the long form, and the files of secrets and configs.
pub fn rebase(root: &mut Node, folder: &str) {
    for section in ["secrets", "configs"] {
        for_each(root, section, |node| at_key(node, "file", folder));
    }
    for_each(root, "services", |service| {
        at_key(service, "env_file", folder);
        at_key(service, "label_file", folder);
        if let Some(Value::List(mounts)) = get_mut(service, "volumes").map(|node| &mut node.value) {
            let binds = mounts.iter_mut().filter(|mount| mount.get("type").and_then(Node::as_str) == Some("bind"));
            binds
                .filter(|bind| bind.get("source").is_some_and(|it| it.as_str() != Some("")))
                .for_each(|bind| at_key(bind, "source", folder));
        }
        if let Some(build) = get_mut(service, "build") {
            match build.value {
                Value::Map(_) => at_key(build, "context", folder),
                _ => one(build, folder),
            }
        }
    });
}

/// Gives builds without a context the folder of the project, once all its files are merged.
pub fn default_contexts(root: &mut Node, folder: &str) {
    for_each(root, "services", |service| {
        if let Some(build) = get_mut(service, "build").filter(|build| build.get("context").is_none()) {
            put(build, "context", Node { place: build.place, ..text(folder) });
        }
    });
}

fn for_each(root: &mut Node, section: &str, mut change: impl FnMut(&mut Node)) {
    entries_mut(root, section).iter_mut().for_each(|entry| change(&mut entry.node));
}

/// Changes a path, a list of paths, or a list of objects with paths.
fn at_key(node: &mut Node, key: &str, folder: &str) {
    match get_mut(node, key) {
        Some(Node { value: Value::List(items), .. }) => {
            for item in items {
                match get_mut(item, "path") {
                    Some(path) => one(path, folder),
                    None => one(item, folder),
                }
            }
        }
        Some(node) => one(node, folder),
        None => {}
    }
}

fn one(node: &mut Node, folder: &str) {
    if let Value::String(path) = &mut node.value
        && !is_remote(path)
        && !path.starts_with('~')
    {
        *path = join(folder, path);
    }
}
