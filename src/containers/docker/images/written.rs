//! The files that scripts see and write, and the layers that these become.
//!
//! A script keeps each file as a text. Bytes that are known only by their number, such as those of
//! `dd`, are a placeholder in that text: the number between two NUL characters.

use clustersim_base::{Digest, SortedMap};
use clustersim_objects::images::File;
use clustersim_objects::images::Files;

use crate::build::files::{Entry, Layer, Node, Snapshot, Tree, clean, digest_of, is_within};

/// The most files of an image that a script sees. Each container has a copy of the list.
pub(super) const MOST_FILES: usize = 10_000;

/// Stands for this many bytes.
pub fn placeholder(bytes: u64) -> String {
    format!("\0{bytes}\0")
}

/// A text without its placeholders.
pub fn visible(text: String) -> String {
    text.split('\0').step_by(2).collect::<String>().replace(crate::shell::interior::INVENTED, "")
}

/// At most 1 TiB, so that sums of files cannot overflow.
pub fn size_of(text: &str) -> u64 {
    let part = |(at, part): (usize, &str)| part.parse().ok().filter(|_| at % 2 == 1).unwrap_or(part.len() as u64);
    text.split('\0').enumerate().map(part).fold(0, u64::saturating_add).min(1 << 40)
}

/// The files of an image that are known, as they are in its highest layer.
pub(super) fn known_files(image: &Snapshot) -> Tree {
    let mut tree = Tree::new();
    for (path, change) in image.layers.iter().flat_map(|layer| &layer.changes) {
        match change {
            Some(entry) => drop(tree.insert(path.clone(), entry.clone())),
            None => drop(tree.remove(path)),
        }
    }
    tree
}

/// The files of an image for a script. `texts` has the contents that are known.
pub(super) fn files_of(image: &Snapshot, texts: &SortedMap<Digest, String>) -> Files {
    let file = |(path, entry): (String, Entry)| match entry.node {
        Node::File { size, content } => {
            let text = texts.get(&content).cloned().unwrap_or_else(|| placeholder(size));
            Some((
                format!("/{path}"),
                File { text, mode: entry.mode, owner: entry.uid.into(), group: entry.gid.into() },
            ))
        }
        Node::Folder => Some((
            format!("/{path}/"),
            File { mode: entry.mode, group: entry.gid.into(), ..File::folder(entry.uid.into()) },
        )),
        Node::Link(_) | Node::Unknown(_) => None,
    };
    known_files(image).into_iter().filter_map(file).take(MOST_FILES).collect()
}

/// What a script changed in the files of an image. `folder` is its working directory.
pub(super) fn changes(before: &Files, after: &Files, folder: &str, image: &Snapshot) -> Layer {
    let absolute =
        |path: &str| clean(&if path.starts_with('/') { path.to_owned() } else { format!("{folder}/{path}") });
    let mut layer = Layer::default();
    for (path, File { text, mode, owner, group }) in
        after.iter().filter(|(path, file)| before.get(*path) != Some(*file))
    {
        let entry =
            if path.ends_with('/') { Entry::FOLDER } else { Entry::file(size_of(text), digest_of(text.as_bytes())) };
        let path = absolute(path);
        if !["dev", "proc", "sys"].iter().any(|system| is_within(&path, system)) {
            layer.add(&path, Entry { mode: *mode, uid: *owner as u32, gid: *group as u32, ..entry }, image);
        }
    }
    layer.changes.extend(before.keys().filter(|path| !after.contains_key(*path)).map(|path| (absolute(path), None)));
    layer
}

/// The contents of the files that a script has written, by digest.
pub(super) fn new_texts(before: &Files, after: &Files) -> Vec<(Digest, String)> {
    let written = after.iter().filter(|(path, text)| before.get(*path) != Some(*text));
    written.map(|(_, File { text, .. })| (digest_of(text.as_bytes()), text.clone())).collect()
}
