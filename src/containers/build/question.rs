//! Answers `sim build`: reads everything from disk, and builds as often as the question needs.

use std::path::{Path, PathBuf};

use clustersim_base::{Duration, SortedMap, SortedSet};
use clustersim_git::{Past, Revision};
use clustersim_manifest::{InputError, nearest};
use clustersim_objects::image_reference::normal;
use serde_json::Value;

use super::change::{self, Fate, Kept, Outlook};
use super::clock::Clock;
use super::context::Context;
use super::disk::{self, OnDisk, read_up_to};
use super::dockerfile::{Dialect, Dockerfile, Fault, parse_named};
use super::files::{Entry, Tree};
use super::ignore::Ignore;
use super::image_file::{self, Images, Loaded};
use super::inputs::{AllContents, Inputs, Named, Names};
use super::limits::{MAX_TEXT, check_text};
use super::notes::Notes;
use super::outcome::Image;
use super::platform::Platform;
use super::report::Report;
use super::runner::{Bases, Runner};
use super::stages::Plan;
use super::times::Times;
use super::{Builder, Options, buildkit, edits, since};

/// The maximum size of the log for `--times`.
const MAX_LOG: usize = 64 << 20;

/// What the user asks.
pub struct Question {
    /// The folder that is sent to the builder.
    pub context: PathBuf,
    pub dockerfile: PathBuf,
    pub options: Options,
    /// The values of `--build-context`: a folder, `docker-image://NAME` or another address.
    pub named_contexts: Vec<(String, String)>,
    pub change: Change,
    /// Build arguments that have another value after the change. `None`: any other value.
    pub changed_arguments: Vec<(String, Option<String>)>,
    pub kept: Kept,
    /// Whether the builder asks the registry for newer base images (`--pull`).
    pub pulls: bool,
    /// Files with base images, as `FILE` or `NAME=FILE`.
    pub images: Vec<String>,
    /// The log of a real build.
    pub times: Option<PathBuf>,
    /// The time of a `RUN` that is in no log.
    pub assumed: Duration,
    /// The folder that keeps digests of files. `None`: all files are read each time.
    pub cache: Option<PathBuf>,
}

/// The change of files after which the image is built again.
pub enum Change {
    None,
    /// Files and folders of the context get another content, or are new.
    Files(Vec<String>),
    /// The files are those of this Git revision before, and those on disk after the change.
    Since(String),
}

/// The answer in both formats.
pub struct Answer {
    pub text: String,
    pub json: Value,
}

type Errors = Vec<InputError>;

fn wrong(file: &str, message: impl Into<String>) -> Errors {
    vec![InputError::new(file, None, "", message.into())]
}

impl Question {
    pub fn answer(&self) -> Result<Answer, Errors> {
        let name = self.dockerfile.display().to_string();
        let bytes = read_up_to(&self.dockerfile, MAX_TEXT).map_err(|error| wrong(&name, error.to_string()));
        let file = bytes.and_then(|bytes| self.parse(&bytes).map_err(|fault| vec![fault.at(&name)]));
        // A wrong context explains a missing Dockerfile in it.
        let file = if self.context.is_dir() { file? } else { return Err(not_a_folder(&self.context)) };
        let (names, mut contents, layouts) = self.contexts()?;
        let file = names.replace_stages(file);
        let times = self.times()?;
        let mut notes = Notes::default();
        let images = self.images(&file, &layouts, &mut notes)?;
        let contexts = contents.disks.iter().map(|disk| disk.context.clone()).collect();
        let mut after = Inputs { file, options: self.options.clone(), contexts, names: &names, images: &images };
        let mut before = after.clone();
        (before.options.no_cache, before.options.no_cache_stages) = Default::default();
        match &self.change {
            Change::None => {}
            Change::Files(paths) => self.edit(paths, &contents.disks, &mut after, &mut notes)?,
            Change::Since(revision) => self.turn_back(revision, &mut contents, &mut before, &mut notes)?,
        }
        for (name, value) in &self.changed_arguments {
            let other = || format!("{}new-value", self.options.argument(name).unwrap_or_default());
            after.options.arguments.push((name.clone(), value.clone().unwrap_or_else(other)));
            notes.argument(name, &after.file);
        }

        let is_change = !matches!(self.change, Change::None) || !self.changed_arguments.is_empty();
        if let Some(context) =
            after.contexts[0].with_outer_dockerfile(0).filter(|_| is_change && self.adds_dockerfile())
        {
            after.contexts[0] = context;
            notes.lines.push(
                "Note: the client changes .dockerignore in every classic build whose Dockerfile is outside the context \
                 (list .dockerignore in itself)"
                    .to_owned(),
            );
        }
        let outlook = match is_change {
            true => change::compare(&before.sources(&contents), &after.sources(&contents), self.kept),
            false => change::plan(&after.sources(&contents)).map(Outlook::of),
        };
        let outlook = outlook.map_err(|failure| vec![explain(failure.fault, &contents.disks[0]).at(&name)])?;
        if is_change {
            notes.of_change(&outlook, self.pulls);
        }
        if matches!(self.change, Change::Since(_)) && self.changed_arguments.is_empty() {
            notes.same_arguments(&self.options);
        }
        notes.of_bases(&outlook.built, &after);
        let Outlook { built, fates, .. } = &outlook;
        let tree = after.contexts[0].tree();
        let is_rebuilt = fates.iter().any(|fate| *fate != Fate::Cached);
        let builder = self.options.builder;
        let report = Report {
            stages: &after.file.stages,
            builder,
            built,
            fates: is_change.then_some(fates),
            clock: Clock::new(&built.steps, &after.file.stages, builder, times.as_ref(), self.assumed),
            context: (tree.values().filter(|entry| !entry.is_folder()).count(), size(&tree)),
            sent: before.contexts.iter().zip(&after.contexts).map(|(old, new)| self.sent(old, new)).sum(),
            is_sure: is_rebuilt || !notes.has_doubts,
            unknown_files: notes.unknown_files,
            notes: notes.lines.into_iter().chain(built.warnings.iter().cloned()).collect(),
        };
        Ok(Answer { text: report.text(), json: report.json() })
    }

    /// Whether the client has to add the Dockerfile to the context.
    fn adds_dockerfile(&self) -> bool {
        let paths = self.dockerfile.canonicalize().ok().zip(self.context.canonicalize().ok());
        self.options.builder == Builder::Classic && paths.is_none_or(|(file, context)| !file.starts_with(context))
    }

    fn dialect(&self) -> Dialect {
        (self.options.builder, self.options.release)
    }

    fn parse(&self, bytes: &[u8]) -> Result<Dockerfile, Fault> {
        let name = self.dockerfile.strip_prefix(&self.context).unwrap_or(&self.dockerfile);
        parse_bytes(bytes, &name.to_string_lossy(), self.dialect())
    }

    /// The Dockerfile whose own `.dockerignore` applies to the context with this index.
    fn owner(&self, index: usize, folder: &Path) -> PathBuf {
        if index == 0 { self.dockerfile.clone() } else { folder.join("") }
    }

    /// Reads all contexts. Also returns the OCI layouts among them, as arguments of `--image`.
    fn contexts(&self) -> Result<(Names, AllContents, Vec<String>), Errors> {
        let (mut names, mut folders, mut layouts) = (Names::default(), vec![self.context.as_path()], Vec::new());
        for (name, value) in &self.named_contexts {
            let named = match value.split_once("://") {
                Some(("docker-image", image)) => Named::Image(image.to_owned()),
                Some(("oci-layout", place)) => {
                    let place = place.split('@').next().unwrap_or(place);
                    let (folder, tag) = place.rsplit_once(':').unwrap_or((place, "latest"));
                    let image = format!("{}:{tag}", name.split(':').next().unwrap_or(name));
                    layouts.push(format!("{image}={folder}"));
                    Named::Image(image)
                }
                Some(_) => Named::Image(value.clone()),
                None if value.starts_with("git@") => Named::Image(value.clone()),
                None => {
                    folders.push(Path::new(value));
                    Named::Folder(folders.len() - 1)
                }
            };
            names.0.insert(normal(name), named);
        }
        let read = |(index, folder): (usize, &Path)| {
            disk::read_for(folder, &self.owner(index, folder), self.cache.as_deref(), self.dialect())
        };
        let disks = folders.into_iter().enumerate().map(read).collect::<Result<_, _>>()?;
        Ok((names, AllContents { disks, earlier: SortedMap::new() }, layouts))
    }

    fn times(&self) -> Result<Option<Times>, Errors> {
        let Some(path) = &self.times else { return Ok(None) };
        let name = path.display().to_string();
        let bytes = read_up_to(path, MAX_LOG).map_err(|error| wrong(&name, error.to_string()))?;
        if bytes.len() > MAX_LOG {
            return Err(wrong(&name, format!("the file is too large; the limit is {} MiB", MAX_LOG >> 20)));
        }
        Times::parse(&String::from_utf8_lossy(&bytes)).map(Some).map_err(|message| wrong(&name, message))
    }

    fn images(&self, file: &Dockerfile, layouts: &[String], notes: &mut Notes) -> Result<Images, Errors> {
        // The build reports the errors of the plan.
        let of_stages = Plan::new(file, &self.options).map(|plan| plan.platforms).unwrap_or_default();
        let platforms: SortedSet<&String> = of_stages.iter().chain([&self.options.platform]).collect();
        let platforms: Vec<Platform> = platforms.into_iter().filter_map(|text| Platform::parse(text).ok()).collect();
        let mut images = Images::default();
        for argument in self.images.iter().chain(layouts) {
            // A file may have a `=` in its name.
            let (name, path) = match argument.split_once('=') {
                Some((name, path)) if !Path::new(argument).exists() => (Some(normal(name)), path),
                _ => (None, argument.as_str()),
            };
            let mut loaded =
                image_file::read_for(Path::new(path), &platforms).map_err(|message| wrong(path, message))?;
            if let Some(name) = name {
                let is_meant = |it: &Loaded| it.names.contains(&name) || name.rsplit(':').next() == Some(&it.tag);
                if loaded.iter().any(is_meant) {
                    loaded.retain(is_meant);
                } else if loaded.iter().skip(1).any(|other| other.platform == loaded[0].platform) {
                    notes.lines.push(format!("Note: {path} has several images, and the first is used as {name}"));
                }
                loaded.iter_mut().for_each(|image| image.names = vec![name.clone()]);
            } else if loaded.iter().all(|image| image.names.is_empty()) {
                return Err(wrong(path, "has no image with a name (--image NAME=FILE gives it one)"));
            }
            images.0.extend(loaded);
        }
        Ok(images)
    }

    /// Applies `--change`.
    fn edit(&self, given: &[String], disks: &[OnDisk], after: &mut Inputs, notes: &mut Notes) -> Result<(), Errors> {
        let disks: Vec<&OnDisk> = disks.iter().collect();
        let rules = disk::ignore_files(&self.context, &self.dockerfile, self.options.builder);
        let special = rules.iter().map(|path| (path, "rules")).chain([(&self.dockerfile, "instructions")]);
        let special: Vec<(Option<PathBuf>, &str)> = special.map(|(path, kind)| (edits::absolute(path), kind)).collect();
        let mut paths = vec![Vec::new(); disks.len()];
        for given in given {
            let found = edits::locate(given, &disks);
            // The Dockerfile may be outside the context.
            let inside = found.as_ref().map(|(index, path)| disks[*index].root.join(path));
            let inside = inside.filter(|path| path.exists() || !Path::new(given).exists());
            let place = edits::absolute(inside.as_deref().unwrap_or(Path::new(given)));
            let kind = special.iter().find(|(path, _)| *path == place).map(|(_, kind)| kind);
            if let Some(kind) = kind {
                notes.doubt(format!(
                    "Note: {given} counts as a changed file, and its {kind} as unchanged (see --since)"
                ));
            }
            match found {
                Some((index, path)) if kind.is_none() || inside.is_some() => paths[index].push(path),
                None if kind.is_none() => {
                    return Err(wrong("--change", format!("{given} is not in the build context")));
                }
                Some(_) | None => {}
            }
        }
        for (index, paths) in paths.iter().enumerate().filter(|(_, paths)| !paths.is_empty()) {
            let edited = edits::edited(disks[index], paths, &mut notes.lines);
            after.contexts[index] = edited.map_err(|message| wrong("--change", message))?;
        }
        Ok(())
    }

    /// Applies `--since`: gives `before` the Dockerfile, the rules and the files of the revision.
    fn turn_back(
        &self,
        name: &str,
        contents: &mut AllContents,
        before: &mut Inputs,
        notes: &mut Notes,
    ) -> Result<(), Errors> {
        let failed = |message: String| wrong("--since", message);
        let revision = Revision::find(&self.context, name).map_err(failed)?;
        let shown = self.dockerfile.display();
        let old = match revision.file(&self.dockerfile, MAX_TEXT).map_err(failed)? {
            Past::Content(bytes) => {
                self.parse(&bytes).map_err(|fault| format!("was invalid in {name} ({})", fault.message))
            }
            Past::Absent => Err(format!("did not exist in {name}")),
            Past::Unknown => {
                notes.untracked(&self.dockerfile);
                Ok(before.file.clone())
            }
        };
        before.file = before.names.replace_stages(old.unwrap_or_else(|reason| {
            notes.lines.push(format!("Note: {shown} {reason}, so nothing is cached"));
            notes.has_no_earlier_build = true;
            self.parse(b"FROM scratch").expect("the Dockerfile is valid")
        }));
        for index in 0..before.contexts.len() {
            let disk = &contents.disks[index];
            let rules = self.earlier_rules(&revision, name, index, &disk.root, notes)?;
            let other = (rules != disk.ignore).then(|| disk.with_rules(rules)).transpose()?;
            let listing = revision.listing(&disk.root).map_err(failed)?;
            let earlier = since::earlier(other.as_ref().unwrap_or(disk), &listing).map_err(failed)?;
            notes.doubts.push((disk.root.clone(), earlier.doubts));
            before.contexts[index] = earlier.context;
            contents.earlier.extend(earlier.contents);
            contents.disks.extend(other);
        }
        Ok(())
    }

    fn earlier_rules(
        &self,
        revision: &Revision,
        name: &str,
        index: usize,
        root: &Path,
        notes: &mut Notes,
    ) -> Result<Ignore, Errors> {
        for path in disk::ignore_files(root, &self.owner(index, root), self.options.builder) {
            let bytes = match revision.file(&path, MAX_TEXT).map_err(|message| wrong("--since", message))? {
                Past::Content(bytes) => bytes,
                Past::Absent => continue,
                Past::Unknown => {
                    let Ok(bytes) = read_up_to(&path, MAX_TEXT) else { continue };
                    notes.untracked(&path);
                    bytes
                }
            };
            return disk::rules(&format!("{} in {name}", path.display()), &bytes, self.dialect());
        }
        Ok(Ignore::default().of(self.dialect()))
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

fn parse_bytes(bytes: &[u8], name: &str, dialect: Dialect) -> Result<Dockerfile, Fault> {
    check_text(bytes.len()).map_err(|message| Fault::new(0, message))?;
    // Docker accepts any bytes, for example in comments. Zeros indicate UTF-16.
    if bytes.contains(&0) && std::str::from_utf8(bytes).is_err() {
        return Err(Fault::new(0, "is not UTF-8 text"));
    }
    parse_named(&String::from_utf8_lossy(bytes), name, dialect)
}

/// The image that BuildKit makes of a Dockerfile. Without `disk`, the files of the context are
/// unknown, as are those of the `named` contexts and of base images.
pub fn image(
    dockerfile: &[u8],
    options: Options,
    disk: Option<&OnDisk>,
    named: &[(String, String)],
    runner: &mut dyn Runner,
) -> Result<Option<Image>, Fault> {
    let names = Names(named.iter().map(|(name, place)| (normal(name), Named::Image(place.clone()))).collect());
    let file = names.replace_stages(parse_bytes(dockerfile, "Dockerfile", Dialect::default())?);
    let (images, nothing) = (Images::default(), OnDisk::default());
    let unknown = || Context { files: images.image("context").files, ..Context::default() };
    let contexts = vec![disk.map_or_else(unknown, |disk| disk.context.clone())];
    let (inputs, disk) = (Inputs { file, options, contexts, names: &names, images: &images }, disk.unwrap_or(&nothing));
    let built = buildkit::build(&inputs.sources(disk), &mut buildkit::Cache::default(), runner);
    built.map(|built| built.image).map_err(|failure| explain(failure.fault, disk))
}

fn not_a_folder(path: &Path) -> Errors {
    let name = path.display().to_string();
    let is_remote = name == "-" || name.contains("://") || name.starts_with("git@");
    wrong(&name, if is_remote { "is not a folder (clone or unpack the context first)" } else { "is not a folder" })
}

fn size(tree: &Tree) -> u64 {
    tree.values().filter_map(Entry::size).sum()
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
