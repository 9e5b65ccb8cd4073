//! `COPY` and `ADD` in BuildKit.

use clustersim_base::Digest;

use super::{BuildKit, Task};
use crate::build::Release;
use crate::build::copy::{PickError, Picked, Target, file_input, owner, pick, stage_input};
use crate::build::dockerfile::{Copy, Fault, Heredoc, Quotes, Step as Line};
use crate::build::files::{Entry, Layer, Snapshot, clean, combine, digest_of, digest_texts};
use crate::build::glob::has_wildcards;
use crate::build::ignore::Ignore;
use crate::build::outcome::{Input, Kind};
use crate::build::stages::find;

impl BuildKit<'_> {
    /// The files of a stage or an image, what stands for them, and the stage's last step.
    pub(super) fn source(&mut self, name: &str) -> (Snapshot, Digest, Option<usize>) {
        let stage = find(&self.sources.file.stages, name).and_then(|stage| self.results[stage].as_ref());
        if let Some(state) = stage {
            return (state.files.clone(), state.result, state.last);
        }
        let files = self.images.entry(name.to_owned()).or_insert_with(|| self.sources.bases.image(name).files);
        self.budget.admit_layers(digest_texts([name]), files);
        let layers = files.layers.iter().map(|layer| layer.identity());
        (files.clone(), combine(layers.chain([digest_texts([name])])), None)
    }

    pub(super) fn copy(&mut self, stage: usize, line: &Line, copy: &Copy, name: &str) -> Result<(), Fault> {
        let sources = self.sources;
        let wrong = |message: String| Fault::new(line.line, message);
        let expand = |text: &str| self.expand(text).map_err(wrong);
        let expand_path = |path: &str| {
            if copy.from.is_empty() && !path.contains("://") {
                self.expand_source(path).map_err(wrong)
            } else {
                expand(path)
            }
        };
        let paths: Vec<String> = copy.sources.iter().map(|path| expand_path(path)).collect::<Result<_, _>>()?;
        let (target, chown, chmod) = (expand(&copy.target)?, expand(&copy.chown)?, expand(&copy.chmod)?);
        let exclude: Vec<String> = copy.exclude.iter().map(|pattern| expand(pattern)).collect::<Result<_, _>>()?;
        let exclude = Ignore::of_patterns(&exclude).map_err(wrong)?;
        let mode = mode(&chmod).map_err(wrong)?;
        let documents: Vec<(String, Vec<u8>)> = copy
            .documents
            .iter()
            .map(|heredoc| Ok((heredoc.name.clone(), self.document(heredoc)?.into_bytes())))
            .collect::<Result<_, String>>()
            .map_err(wrong)?;
        let text = self.title(line);
        let from = if copy.from.is_empty() { None } else { Some(self.source(&copy.from)) };
        let files = from.as_ref().map_or(&sources.context.files, |(files, ..)| files);

        let mut picked: Vec<Picked> = Vec::new();
        let mut names = Vec::new();
        let mut inputs = vec![Input::Below(self.state.last)];
        for path in &paths {
            if is_remote(path) {
                if name == "COPY" {
                    return Err(wrong("source can't be a URL for COPY".to_owned()));
                }
                let key = digest_texts([path.as_str(), &copy.checksum]);
                // With a checksum, a download can't change.
                let unknown = if copy.checksum.is_empty() { self.runner.unknown(stage, key) } else { key };
                let name =
                    path.split('?').next().and_then(|path| path.rsplit('/').next()).unwrap_or_default().to_owned();
                inputs.push(Input::Source(path.clone(), unknown));
                picked.push(Picked { path: path.clone(), name, files: Err(unknown) });
                continue;
            }
            let found = pick(files, path, &exclude, copy.parents, &self.budget).map_err(|error| match error {
                PickError::Missing(path) => {
                    let fault = wrong(self.missing(&path));
                    Fault { missing: from.is_none().then_some(path), ..fault }
                }
                PickError::Invalid(message) => wrong(message),
            })?;
            if let Some((_, _, last)) = &from {
                inputs.extend(found.iter().map(|picked| stage_input(*last, picked)));
            }
            // The names that a pattern finds are part of the key: a renamed file is a change.
            let matched = found.iter().filter(|_| has_wildcards(path));
            names.extend(
                matched.map(|picked| digest_texts([if copy.parents { &picked.path } else { &picked.name }.as_str()])),
            );
            picked.extend(found);
        }
        if from.is_none() {
            inputs.push(file_input(&picked));
        }
        if copy.parents {
            for source in &mut picked {
                source.path = below_pivot(&source.path, &paths);
            }
        }
        let flags = format!(
            "{name} {paths:?} {target} {chown} {chmod} {} {:?} {:?} {:?}",
            copy.parents, copy.unpack, copy.exclude, documents
        );
        inputs.insert(0, Input::Text(flags.clone()));
        // A linked layer does not depend on what is below it. BuildKit ignores `--link` together
        // with `--chmod` (`dockerfile2llb/convert_copy.go`).
        let linked = copy.link && chmod.is_empty();
        let below = if linked { Digest::default() } else { self.state.result };
        let working_dir = self.state.metadata.config.working_dir.clone();
        let own = combine([below, digest_texts([flags.as_str(), &working_dir])]);
        let contents = picked.iter().map(Picked::content);
        let by_content = combine([own].into_iter().chain(contents).chain(names));
        let keys = match &from {
            Some((_, result, _)) => vec![combine([own, *result]), by_content],
            None => vec![by_content],
        };
        let chown_text = if chown.is_empty() { String::new() } else { format!(" --chown={chown}") };
        let chmod_text = if chmod.is_empty() { String::new() } else { format!(" --chmod={chmod}") };
        let (chown_text, chmod_text) = match sources.options.release {
            Release::Docker20 => (String::new(), String::new()),
            Release::Current => (chown_text, chmod_text),
        };
        let names: String = copy.documents.iter().map(|heredoc| format!(" <<{}", heredoc.name)).collect();
        let listed: String = paths.iter().map(|path| format!(" {path}")).collect();
        self.note(format!("{name}{chown_text}{chmod_text}{listed}{names} {target} # buildkit"), false);
        let task = Task { kind: Kind::Copy, text, inputs, keys, linked };
        self.perform(stage, line.line, task, |builder| {
            let below = &builder.state.files;
            let place = Target {
                path: &target,
                working_dir: &working_dir,
                owner: owner(&chown, below, sources.contents),
                mode,
                parents: copy.parents,
                unpack: copy.unpack.unwrap_or(name == "ADD"),
                budget: &builder.budget,
            };
            let mut layer = Layer::default();
            for picked in &picked {
                place.place(picked, &mut layer, below, sources.contents).map_err(wrong)?;
            }
            for (name, text) in &documents {
                let file = Entry::file(text.len() as u64, digest_of(text));
                let files = Ok([(String::new(), file)].into());
                let document = Picked { path: name.clone(), name: name.clone(), files };
                place.place(&document, &mut layer, below, sources.contents).map_err(wrong)?;
            }
            if place.is_known(builder.state.unknown_base.as_deref()) {
                return Ok(layer);
            }
            // The files may be anywhere in the image.
            Ok(Layer { size: layer.size(), ..Layer::unknown(builder.runner.unknown(stage, by_content)) })
        })
    }

    pub(super) fn missing(&self, path: &str) -> String {
        match self.sources.options.release {
            Release::Docker20 => format!("failed to compute cache key: \"/{path}\" not found: not found"),
            Release::Current => format!("failed to compute cache key: \"/{path}\": not found"),
        }
    }

    fn document(&self, heredoc: &Heredoc) -> Result<String, String> {
        let text = heredoc.content();
        self.budget.inherit(16 * text.len())?;
        if heredoc.expand { self.expand_with(&text, Quotes::Ignore, false) } else { Ok(text) }
    }
}

/// The part of a path that `--parents` keeps: what follows `/./` in the source that names it.
fn below_pivot(path: &str, sources: &[String]) -> String {
    let mut pivots = sources.iter().filter_map(|source| source.split_once("/./"));
    let rest = pivots.find_map(|(above, _)| path.strip_prefix(clean(above).as_str())?.strip_prefix('/'));
    rest.unwrap_or(path).to_owned()
}

fn is_remote(path: &str) -> bool {
    ["http://", "https://", "git@", "git://", "ssh://"].iter().any(|scheme| path.starts_with(scheme))
}

/// Reads `--chmod`. `None`: unset, or a symbolic mode such as `u+x`, whose effect depends on the
/// file and is left out.
fn mode(text: &str) -> Result<Option<u32>, String> {
    let is_symbolic = text.contains(['+', '-', '=']) && text.chars().all(|letter| "ugoa+-=rwxXst,".contains(letter));
    if text.is_empty() || is_symbolic {
        return Ok(None);
    }
    let invalid = || format!("invalid chmod parameter: '{text}'. it should be octal string and between 0 and 07777");
    u32::from_str_radix(text, 8).ok().filter(|mode| *mode <= 0o7777).map(Some).ok_or_else(invalid)
}
