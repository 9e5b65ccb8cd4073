//! `COPY` and `ADD`: finds the sources, and places them in the image.

use std::sync::Arc;

use clustersim_base::Digest;

use super::archive::Unpacked;
use super::files::{
    Contents, Entry, Found, Layer, Node, Snapshot, Tree, clean, combine, digest_texts, digest_tree, join,
};
use super::glob::{Pattern, has_wildcards, literal};
use super::ignore::Ignore;
use super::limits::{Budget, check_path};
use super::outcome::Input;

/// A source of a `COPY`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Picked {
    /// Its path, with links followed.
    pub path: String,
    /// The last name of the path that was asked for.
    pub name: String,
    /// The file or folder. The error stands for unknown files.
    pub files: Result<Tree, Digest>,
}

impl Picked {
    /// The number of files and folders. Unknown ones count as one.
    pub fn count(&self) -> usize {
        self.files.as_ref().map_or(1, Tree::len)
    }

    /// Stands for the files.
    pub fn content(&self) -> Digest {
        match &self.files {
            Ok(tree) => digest_tree(tree),
            Err(unknown) => *unknown,
        }
    }
}

/// The files of the context that a step uses.
pub fn file_input(picked: &[Picked]) -> Input {
    let mut files = Vec::new();
    for source in picked {
        for (name, entry) in source.files.iter().flatten() {
            files.push((join(&source.path, name), digest_tree(&[(String::new(), entry.clone())].into())));
        }
    }
    Input::Files(Arc::new(files))
}

/// The files of a stage or image that a step uses. `last` is the last step of the stage.
pub fn stage_input(last: Option<usize>, picked: &Picked) -> Input {
    Input::Stage { step: last, path: picked.path.clone(), content: picked.content() }
}

/// Why a source can't be copied.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PickError {
    /// No file has this path.
    Missing(String),
    Invalid(String),
}

/// Finds the files that a source names. A pattern can name several, or none. With `deep`, as
/// for `COPY --parents`, `**` matches any number of folders.
pub fn pick(
    files: &Snapshot,
    source: &str,
    exclude: &Ignore,
    deep: bool,
    budget: &Budget,
) -> Result<Vec<Picked>, PickError> {
    check_path(source).and_then(|()| budget.copy(1)).map_err(PickError::Invalid)?;
    let paths = if has_wildcards(source) {
        let cleaned = clean(source);
        let pattern = if deep { Pattern::ignore(&cleaned) } else { Pattern::new(&cleaned) };
        let pattern = pattern.map_err(PickError::Invalid)?;
        // Only the folder before the first wildcard matters.
        let plain = cleaned.split('/').take_while(|name| !has_wildcards(name));
        let folder = plain.map(literal).collect::<Vec<_>>().join("/");
        let resolved = files.resolve(&folder);
        match files.below(&resolved) {
            Ok(tree) => {
                let all = tree.keys().filter(|name| !name.is_empty()).map(|name| join(&folder, name));
                all.filter(|path| pattern.matches(path)).collect()
            }
            Err(unknown) => {
                let files = Err(combine([unknown, digest_texts([source])]));
                return Ok(vec![Picked { path: folder, name: String::new(), files }]);
            }
        }
    } else {
        vec![clean(&literal(source))]
    };
    let mut picked = Vec::new();
    for path in paths {
        let resolved = files.resolve(&path);
        let mut found = files.below(&resolved);
        if found.as_ref().is_ok_and(Tree::is_empty) && !resolved.is_empty() {
            return Err(PickError::Missing(path));
        }
        if let Ok(tree) = &mut found {
            budget.copy(tree.len()).map_err(PickError::Invalid)?;
            tree.retain(|name, _| name.is_empty() || exclude.rule_for(name).is_none());
        }
        let name = path.rsplit('/').next().unwrap_or_default().to_owned();
        picked.push(Picked { path: resolved, name, files: found });
    }
    Ok(picked)
}

/// Where files go, and who owns them.
pub struct Target<'a> {
    /// The path in the instruction. A slash at the end makes it a folder.
    pub path: &'a str,
    pub working_dir: &'a str,
    /// The new owner. `None`: as in the source.
    pub owner: Option<(u32, u32)>,
    /// New permission bits.
    pub mode: Option<u32>,
    /// Keeps the folders of the source.
    pub parents: bool,
    /// Unpacks archives.
    pub unpack: bool,
    pub budget: &'a Budget,
}

impl Target<'_> {
    /// Whether the path in the image is known: it may begin with a variable or the working
    /// directory of an unknown base image.
    pub fn is_known(&self, unknown_base: Option<&str>) -> bool {
        let is_absolute = self.path.starts_with('/') || !self.working_dir.is_empty();
        unknown_base.is_none() || (is_absolute && !self.path.contains('$') && !self.working_dir.contains('$'))
    }

    fn resolve(&self) -> (String, bool) {
        let path = self.path;
        let absolute = if path.starts_with('/') { path.to_owned() } else { format!("{}/{path}", self.working_dir) };
        (clean(&absolute), path.is_empty() || path.ends_with('/') || path == "." || path.ends_with("/."))
    }

    fn own(&self, entry: &Entry) -> Entry {
        let (uid, gid) = self.owner.unwrap_or((entry.uid, entry.gid));
        let is_link = matches!(entry.node, Node::Link(_));
        let mode = self.mode.filter(|_| !is_link).unwrap_or(entry.mode);
        Entry { node: entry.node.clone(), mode, uid, gid }
    }

    /// Adds the source to the layer on top of `below`.
    pub fn place(
        &self,
        source: &Picked,
        layer: &mut Layer,
        below: &Snapshot,
        contents: &dyn Contents,
    ) -> Result<(), String> {
        let (mut target, is_folder) = self.resolve();
        check_path(&target)?;
        if self.parents {
            let above = source.path.rsplit_once('/').map_or("", |(above, _)| above);
            target = join(&target, above);
        }
        let tree = match &source.files {
            Ok(tree) => tree,
            Err(unknown) => {
                add_unknown(layer, &target, *unknown, below);
                return Ok(());
            }
        };
        match tree.get("") {
            Some(file) if !file.is_folder() => {
                if self.unpack(source, file, &target, layer, below, contents)? {
                    return Ok(());
                }
                let inside = is_folder || self.parents || has_folder(layer, below, &target);
                let path = if inside { join(&target, &source.name) } else { target };
                layer.add(&path, self.own(file), below);
            }
            _ => {
                let target = if self.parents { join(&target, &source.name) } else { target };
                if !has_folder(layer, below, &target) {
                    layer.add(&target, self.own(&Entry::FOLDER), below);
                }
                for (name, entry) in tree.iter().filter(|(name, _)| !name.is_empty()) {
                    let path = join(&target, name);
                    check_path(&path)?;
                    layer.add(&path, self.own(entry), below);
                }
            }
        }
        Ok(())
    }

    /// Adds the files of an archive, if the file is one and the instruction unpacks it.
    fn unpack(
        &self,
        source: &Picked,
        file: &Entry,
        target: &str,
        layer: &mut Layer,
        below: &Snapshot,
        contents: &dyn Contents,
    ) -> Result<bool, String> {
        let (Node::File { content, .. }, true) = (&file.node, self.unpack) else { return Ok(false) };
        match contents.unpacked(*content) {
            Unpacked::NoArchive => return Ok(false),
            Unpacked::Files(tree) => {
                self.budget.admit(*content, tree.len());
                self.budget.copy(tree.len())?;
                layer.add(target, Entry::FOLDER, below);
                tree.iter().for_each(|(name, entry)| layer.add(&join(target, name), entry.clone(), below));
            }
            Unpacked::Unknown => add_unknown(layer, target, *content, below),
            Unpacked::TooLarge(message) => return Err(format!("{} {message}", source.path)),
        }
        Ok(true)
    }
}

/// Adds unknown files. They may be a file or a folder, and so may the target.
fn add_unknown(layer: &mut Layer, target: &str, unknown: Digest, below: &Snapshot) {
    let before = match layer.changes.get(target) {
        Some(Some(Entry { node: Node::Unknown(before), .. })) => Some(*before),
        _ => None,
    };
    let node = Node::Unknown(combine(before.into_iter().chain([unknown])));
    layer.add(target, Entry { node, ..Entry::FOLDER }, below);
    if target.is_empty() {
        layer.unknown = Some(combine(layer.unknown.into_iter().chain([unknown])));
    }
}

fn has_folder(layer: &Layer, below: &Snapshot, path: &str) -> bool {
    match layer.changes.get(path) {
        Some(change) => change.as_ref().is_some_and(Entry::is_folder),
        None => matches!(below.find(path), Found::Entry(entry) if entry.is_folder()),
    }
}

/// Reads `--chown`: `1000`, `1000:1000`, `app`, `app:staff`. Names are looked up in the image. A
/// name that is not known there stands for itself as a number above all others.
pub fn owner(text: &str, files: &Snapshot, contents: &dyn Contents) -> Option<(u32, u32)> {
    if text.is_empty() {
        return None;
    }
    let (user, group) = text.split_once(':').map_or((text, None), |(user, group)| (user, Some(group)));
    let read = |path: &str| match files.find(path) {
        Found::Entry(Entry { node: Node::File { content, .. }, .. }) => contents.bytes(content),
        _ => None,
    };
    let line = |path: &str, name: &str| -> Option<Vec<String>> {
        let text = String::from_utf8(read(path)?).ok()?;
        let found = text.lines().find(|line| line.split(':').next() == Some(name))?;
        Some(found.split(':').map(str::to_owned).collect())
    };
    let stand_in = |name: &str| (digest_texts([name]).0 as u32) | 1 << 31;
    let number = |fields: &Option<Vec<String>>, at: usize| fields.as_ref()?.get(at)?.parse().ok();
    let account = if user.parse::<u32>().is_ok() { None } else { line("etc/passwd", user) };
    let uid = user.parse().ok().or_else(|| number(&account, 2)).unwrap_or_else(|| stand_in(user));
    let gid = match group {
        Some(group) => group.parse().ok().or_else(|| number(&line("etc/group", group), 2)),
        None => number(&account, 3).or(Some(uid)),
    };
    Some((uid, gid.unwrap_or_else(|| stand_in(group.unwrap_or_default()))))
}
