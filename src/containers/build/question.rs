//! Answers `sim build`: reads everything from disk, and builds as often as the question needs.

use std::path::{Path, PathBuf};

use clustersim_base::{Digest, Duration, SortedMap};
use clustersim_manifest::{InputError, nearest};
use clustersim_objects::image_reference::normal;
use serde_json::Value;
use sha2::Digest as _;

use super::change::{self, Fate, Kept, Outlook};
use super::context::{Changes, Context, Sum, begin_sum};
use super::disk::{self, OnDisk};
use super::dockerfile::{Dockerfile, Fault, parse};
use super::files::{Contents, Entry, Found, Node, Tree, clean, combine, digest_of, digest_texts};
use super::image_file::{self, Images};
use super::outcome::{Built, Input, Kind};
use super::report::Report;
use super::runner::Sources;
use super::since::{self, Earlier};
use super::times::Times;
use super::{Builder, Options};

/// What the user asks.
pub struct Question {
    /// The folder that is sent to the builder.
    pub context: PathBuf,
    pub dockerfile: PathBuf,
    pub options: Options,
    pub change: Change,
    pub kept: Kept,
    /// Files with base images, as `FILE` or `NAME=FILE`.
    pub images: Vec<String>,
    /// The log of a real build.
    pub times: Option<PathBuf>,
    /// The time of a `RUN` that is in no log.
    pub assumed: Duration,
    /// The folder that keeps digests of files. `None`: all files are read each time.
    pub cache: Option<PathBuf>,
}

/// The change after which the image is built again.
pub enum Change {
    None,
    /// Files and folders of the context get another content.
    Files(Vec<String>),
    /// The files are those of this Git revision before, and those on disk after the change.
    Since(String),
}

/// The answer in both formats.
pub struct Answer {
    pub text: String,
    pub json: Value,
}

fn wrong(file: &str, message: impl Into<String>) -> Vec<InputError> {
    vec![InputError::new(file, None, "", message.into())]
}

/// The contents of the context's files, and of earlier ones.
struct AllContents<'a> {
    disk: &'a OnDisk,
    earlier: SortedMap<Digest, &'a [u8]>,
}

impl Contents for AllContents<'_> {
    fn bytes(&self, content: Digest) -> Option<Vec<u8>> {
        let earlier = self.earlier.get(&content).map(|bytes| bytes.to_vec());
        earlier.or_else(|| self.disk.bytes(content))
    }
}

impl Question {
    pub fn answer(&self) -> Result<Answer, Vec<InputError>> {
        let name = self.dockerfile.display().to_string();
        let dialect = (self.options.builder, self.options.release);
        let parse = |text: &str| parse(text, dialect).map_err(|fault| vec![fault.at(&name)]);
        let file = parse(&read_text(&self.dockerfile)?)?;
        let disk = disk::read(&self.context, &self.dockerfile, self.cache.as_deref())?;
        let times = self.times()?;
        let images = self.images()?;
        let earlier = match &self.change {
            Change::Since(revision) => since::read(&self.context, revision).map_err(|error| wrong("--since", error))?,
            Change::None | Change::Files(_) => Earlier::new(),
        };
        let old_contents = earlier.values().flatten().map(|bytes| (digest_of(bytes), bytes.as_slice()));
        let contents = AllContents { disk: &disk, earlier: old_contents.collect() };
        let fail = |fault: Fault| vec![explain(fault, &disk).at(&name)];
        let now = Sources {
            file: &file,
            options: &self.options,
            context: &disk.context,
            contents: &contents,
            bases: &images,
        };

        let mut notes = Vec::new();
        let mut sent = 0;
        let outlook = match &self.change {
            Change::None => {
                let built = change::plan(&now).map_err(|failure| fail(failure.fault))?;
                Outlook { built, fates: Vec::new() }
            }
            Change::Files(paths) => {
                let changed = self.changed(paths, &disk, &mut notes)?;
                let after = disk.context.with(changed);
                sent = self.sent(&disk.context, &after);
                let after = Sources { context: &after, ..now };
                change::compare(&now, &after, self.kept).map_err(|failure| fail(failure.fault))?
            }
            Change::Since(_) => {
                let own = self.path_in_context(&self.dockerfile);
                let old_file: Option<Dockerfile> = match own.and_then(|path| earlier.get(&path)) {
                    Some(Some(old)) => Some(parse(&String::from_utf8_lossy(old))?),
                    Some(None) | None => None,
                };
                if earlier.contains_key(".dockerignore") {
                    notes
                        .push("Note: .dockerignore changed, and its present rules are used for both builds".to_owned());
                }
                let sent_files = earlier.iter().filter(|(path, _)| disk.ignore.rule_for(path).is_none());
                let old =
                    sent_files.map(|(path, bytes)| (path.clone(), bytes.as_ref().map(|bytes| old(path, bytes, &disk))));
                let before = disk.context.with(old.collect());
                sent = self.sent(&before, &disk.context);
                let before = Sources { file: old_file.as_ref().unwrap_or(&file), context: &before, ..now };
                change::compare(&before, &now, self.kept).map_err(|failure| fail(failure.fault))?
            }
        };
        let Outlook { built, fates } = &outlook;
        let is_change = !matches!(self.change, Change::None);
        if is_change && notes.is_empty() && fates.iter().all(|fate| *fate == Fate::Cached) {
            notes.push("No step uses what changed".to_owned());
        }
        let unknown = unknown_bases(built, &images);
        notes.extend(unknown.iter().map(|name| format!("Base image {name}: size and config unknown (--image FILE)")));
        notes.extend(built.warnings.iter().cloned());
        let tree = disk.context.tree();
        let report = Report {
            stages: &file.stages,
            builder: self.options.builder,
            built,
            fates: is_change.then_some(fates),
            times: times.as_ref(),
            assumed: self.assumed,
            context: (tree.values().filter(|entry| !entry.is_folder()).count(), size(&tree)),
            sent,
            notes,
        };
        Ok(Answer { text: report.text(), json: report.json() })
    }

    fn times(&self) -> Result<Option<Times>, Vec<InputError>> {
        let Some(path) = &self.times else { return Ok(None) };
        let parsed = Times::parse(&read_text(path)?);
        parsed.map(Some).map_err(|message| wrong(&path.display().to_string(), message))
    }

    fn images(&self) -> Result<Images, Vec<InputError>> {
        let mut images = Images::default();
        for argument in &self.images {
            // A file may have a `=` in its name.
            let (name, path) = match argument.split_once('=') {
                Some((name, path)) if !Path::new(argument).exists() => (Some(name), path),
                _ => (None, argument.as_str()),
            };
            let mut loaded =
                image_file::read(Path::new(path), &self.options.platform).map_err(|message| wrong(path, message))?;
            if let Some(name) = name {
                loaded.iter_mut().for_each(|image| image.names = vec![normal(name)]);
            } else if loaded.iter().all(|image| image.names.is_empty()) {
                return Err(wrong(path, "has no image with a name (--image NAME=FILE gives it one)"));
            }
            images.0.extend(loaded);
        }
        Ok(images)
    }

    /// The path below the context. `None` if the file is elsewhere.
    fn path_in_context(&self, path: &Path) -> Option<String> {
        let root = std::fs::canonicalize(&self.context).ok()?;
        // The last name may be a link, which is not followed.
        let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let folder = std::fs::canonicalize(folder).ok()?;
        let inside = folder.join(path.file_name()?);
        Some(inside.strip_prefix(root).ok()?.to_str()?.to_owned())
    }

    /// The files that get another content.
    fn changed(&self, paths: &[String], disk: &OnDisk, notes: &mut Vec<String>) -> Result<Changes, Vec<InputError>> {
        let tree = disk.context.tree();
        let own = self.path_in_context(&self.dockerfile);
        let mut changed = SortedMap::new();
        for given in paths {
            let below = clean(given);
            // Paths may be relative to the context or to the present folder.
            let path = if tree.contains_key(&below) || self.context.join(&below).exists() {
                below
            } else {
                self.path_in_context(Path::new(given)).unwrap_or(below)
            };
            let prefix = if path.is_empty() { String::new() } else { format!("{path}/") };
            let is_inside = |name: &&String| **name == path || name.starts_with(&prefix);
            let files: Vec<&String> = tree.keys().filter(is_inside).collect();
            if let Some(rule) = disk.ignore.rule_for(&path).filter(|_| files.is_empty()) {
                notes.push(format!("{path} is left out by .dockerignore (\"{rule}\"): no step uses it"));
                continue;
            }
            if files.is_empty() {
                let error = InputError::new("--change", None, "", format!("{given} is not in the build context"));
                return Err(vec![error.suggesting(&path, tree.keys().map(String::as_str))]);
            }
            if own.as_ref() == Some(&path) {
                notes.push(format!("Note: {path} counts as a changed file, and its instructions as unchanged"));
            }
            for name in files {
                if let Node::File { size, content } = tree[name].node {
                    let content = combine([content, digest_texts(["changed"])]);
                    let entry = Entry { node: Node::File { size, content }, ..tree[name].clone() };
                    let sum = begin_sum(name, &entry, "").chain_update(content.to_string()).finalize().into();
                    changed.insert(name.clone(), Some((entry, sum)));
                }
            }
        }
        Ok(changed)
    }

    /// The bytes that the client sends for the second build.
    fn sent(&self, before: &Context, after: &Context) -> u64 {
        let (before, mut after) = (before.tree(), after.tree());
        if self.options.builder == Builder::BuildKit {
            after.retain(|path, entry| before.get(path) != Some(entry));
        }
        size(&after)
    }
}

fn size(tree: &Tree) -> u64 {
    tree.values().filter_map(Entry::size).sum()
}

/// A file as it was in an earlier revision. Git keeps no more of its mode than who may run it.
fn old(path: &str, bytes: &[u8], disk: &OnDisk) -> (Entry, Sum) {
    let mode = if let Found::Entry(entry) = disk.context.files.find(path) { entry.mode } else { 0o644 };
    let entry = Entry { mode, ..Entry::file(bytes.len() as u64, digest_of(bytes)) };
    let sum = begin_sum(path, &entry, "").chain_update(bytes).finalize().into();
    (entry, sum)
}

fn read_text(path: &Path) -> Result<String, Vec<InputError>> {
    let name = path.display().to_string();
    let bytes = std::fs::read(path).map_err(|error| wrong(&name, error.to_string()))?;
    String::from_utf8(bytes).map_err(|_| wrong(&name, "is not UTF-8 text"))
}

/// Says why a file of a `COPY` is missing.
fn explain(mut fault: Fault, disk: &OnDisk) -> Fault {
    let Some(path) = &fault.missing else { return fault };
    match disk.ignore.rule_for(path) {
        Some(rule) => fault.message.push_str(&format!(" (.dockerignore leaves it out: \"{rule}\")")),
        None => fault.suggestion = nearest(path, disk.context.tree().keys().map(String::as_str)),
    }
    fault
}

/// The base images that no file describes.
fn unknown_bases(built: &Built, images: &Images) -> Vec<String> {
    let mut names: Vec<String> = Vec::new();
    for step in built.steps.iter().filter(|step| step.kind == Kind::Base) {
        let Some(Input::Source(name, _)) = step.inputs.first() else { continue };
        let is_known = images.0.iter().any(|image| image.names.contains(&normal(name)));
        if !is_known && !names.contains(name) {
            names.push(name.clone());
        }
    }
    names
}
