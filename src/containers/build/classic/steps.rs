//! `COPY`, `ADD` and `RUN` in the classic builder.

use clustersim_base::Order;

use super::{Classic, PROXIES, Wrong};
use crate::build::Builder;
use crate::build::context::{Summer, join_sums};
use crate::build::copy::{PickError, Picked, Target, file_input, owner, pick, stage_input};
use crate::build::dockerfile::{Copy, Fault, Run, Step as Line};
use crate::build::files::{Entry, Found, Layer, Snapshot, clean, digest_texts};
use crate::build::ignore::Ignore;
use crate::build::outcome::{Input, Kind};
use crate::build::runner::Execution;
use crate::build::stages::find;

impl Classic<'_> {
    pub(super) fn copy(&mut self, stage: usize, line: &Line, copy: &Copy, name: &str) -> Result<(), Wrong> {
        let sources = self.sources;
        let wrong = |message: String| (Fault::new(line.line, message), 1);
        let expand = |text: &str| self.expand(text).map_err(wrong);
        let expand_path = |path: &str| {
            if copy.from.is_empty() && !path.contains("://") {
                self.expand_with(path, false).map_err(wrong)
            } else {
                expand(path)
            }
        };
        let paths: Vec<String> = copy.sources.iter().map(|path| expand_path(path)).collect::<Result<_, _>>()?;
        let (target, chown) = (expand(&copy.target)?, expand(&copy.chown)?);
        let below = Input::Below(self.state.last);
        self.record(stage, line.line, &line.text, Kind::Copy, Vec::new());
        if !copy.chmod.is_empty() {
            return Err(wrong(needs_buildkit("chmod")));
        }
        let from = if copy.from.is_empty() { None } else { Some(self.stage_files(&copy.from)) };
        let files = from.as_ref().map_or(&sources.context.files, |(files, _)| files);
        let sums = from.is_none().then_some(&sources.context.sums);
        let summer = Summer { files, sums, contents: sources.contents };
        let mut picked: Vec<Picked> = Vec::new();
        let mut inputs = Vec::new();
        for path in &paths {
            if path.starts_with("http://") || path.starts_with("https://") {
                let unknown = self.runner.unknown(stage, digest_texts([path.as_str()]));
                let name = path.rsplit('/').next().unwrap_or_default().to_owned();
                inputs.push(Input::Source(path.clone(), unknown));
                picked.push(Picked { path: path.clone(), name, files: Err(unknown) });
                continue;
            }
            if from.is_none() && leaves(path) {
                return Err(wrong(format!("{name} failed: forbidden path outside the build context: {path} ()")));
            }
            let found = pick(files, path, &Ignore::default(), false, &self.budget).map_err(|error| match error {
                PickError::Missing(path) if from.is_none() => {
                    let rule = "file not found in build context or excluded by .dockerignore";
                    let (fault, status) = wrong(format!("{name} failed: {rule}: stat {path}: file does not exist"));
                    (Fault { missing: Some(path), ..fault }, status)
                }
                PickError::Missing(path) => wrong(format!("{name} failed: stat {path}: file does not exist")),
                PickError::Invalid(message) => wrong(format!("{name} failed: {message}")),
            })?;
            if let Some((_, last)) = &from {
                inputs.extend(found.iter().map(|picked| stage_input(*last, picked)));
            }
            picked.extend(found);
        }
        if from.is_none() {
            inputs.push(file_input(&picked));
        }
        if picked.is_empty() {
            return Err(wrong(format!("{name} failed: no source files were specified")));
        }
        if picked.len() > 1 && !target.ends_with('/') {
            let rule = "with more than one source file, the destination must be a directory and end with a /";
            return Err(wrong(format!("When using {name} {rule}")));
        }
        let hashes: Vec<String> = picked.iter().map(|picked| summer.of(&picked.path, &picked.files)).collect();
        let hash = if let [hash] = hashes.as_slice() { hash.clone() } else { join_sums("multi", &hashes) };
        let flag = if chown.is_empty() { String::new() } else { format!("--chown={chown}") };
        let text = format!("{name} {flag}{hash} in {target} ");
        let instruction = format!("{name} {flag}{} {target}", paths.join(" "));
        let at = self.steps.len() - 1;
        let own = [Input::Text(instruction), below];
        self.steps[at].inputs = own.into_iter().chain(inputs).collect();

        let owner = owner(&chown, &self.state.files, sources.contents);
        let place = Target {
            path: &target,
            working_dir: &self.state.metadata.config.working_dir,
            owner,
            mode: None,
            parents: false,
            unpack: name == "ADD",
            budget: &self.budget,
        };
        let mut layer = Layer::default();
        for picked in &picked {
            place.place(picked, &mut layer, &self.state.files, sources.contents).map_err(wrong)?;
        }
        if !place.is_known(self.state.unknown_base.as_deref()) {
            // The files may be anywhere in the image.
            let contents = digest_texts(hashes.iter().map(String::as_str));
            layer = Layer { size: layer.size(), ..Layer::unknown(self.runner.unknown(stage, contents)) };
        }
        self.commit(&format!("#(nop) {text}"), Some(layer));
        Ok(())
    }

    /// The files of a stage or an image, and the last step of the stage.
    fn stage_files(&mut self, name: &str) -> (Snapshot, Option<usize>) {
        match find(&self.sources.file.stages[..self.results.len()], name) {
            Some(stage) => (self.results[stage].files.clone(), self.results[stage].last),
            None => {
                let id = self.base_image(name, &self.sources.options.platform);
                (self.store.images[&id].files.clone(), None)
            }
        }
    }

    pub(super) fn run(&mut self, stage: usize, line: &Line, run: &Run) -> Result<(), Wrong> {
        let flags = [
            ("mount", !run.mounts.is_empty()),
            ("network", !run.network.is_empty()),
            ("security", !run.security.is_empty()),
        ];
        if let Some((flag, _)) = flags.iter().find(|(_, used)| *used) {
            self.record(stage, line.line, &line.text, Kind::Run, Vec::new());
            return Err((Fault::new(line.line, needs_buildkit(flag)), 1));
        }
        let config = &self.state.metadata.config;
        let words = config.command_line(&run.command);
        let arguments = self.build_variables();
        let mut shown: Vec<String> = arguments
            .iter()
            .filter(|(name, _)| self.is_shown(name))
            .map(|(name, value)| format!("{name}={value}"))
            .collect();
        shown.order();
        let prefix = if arguments.is_empty() { Vec::new() } else { vec![format!("|{}", shown.len())] };
        let command: Vec<String> = prefix.into_iter().chain(shown).chain(words.iter().cloned()).collect();
        let variables = arguments.iter().filter(|(name, _)| self.is_shown(name));
        let variables = variables.map(|(name, value)| Input::Variable(name.clone(), value.clone()));
        let own = [Input::Text(words.join(" ")), Input::Below(self.state.last)];
        self.record(stage, line.line, &line.text, Kind::Run, own.into_iter().chain(variables).collect());
        let command = command.join(" ");
        if self.take_cached(&command) {
            return Ok(());
        }
        let config = &self.state.metadata.config;
        let of_config = config.env.iter().filter_map(|pair| pair.split_once('='));
        let variables: Vec<(String, String)> =
            of_config.map(|(name, value)| (name.to_owned(), value.to_owned())).chain(arguments).collect();
        let execution = Execution {
            words: &words,
            variables: &variables,
            user: &config.user,
            working_dir: &config.working_dir,
            files: &self.state.files,
            mounts: &[],
            builder: Builder::Classic,
            stage,
            key: digest_texts([self.state.image.unwrap_or_default().to_string().as_str(), command.as_str()]),
        };
        let done = self.runner.run(&execution);
        if done.status != 0 {
            self.steps.last_mut().expect("the step has begun").ran = true;
            let message = format!("The command '{}' returned a non-zero code: {}", words.join(" "), done.status);
            return Err((Fault::new(line.line, message), done.status));
        }
        let mut layer = done.layer;
        // What a container writes below a volume is not part of the image, but the folder is.
        for volume in config.volumes.keys().map(|path| clean(path)) {
            layer.changes.retain(|path, _| !path.starts_with(&format!("{volume}/")));
            if self.state.files.find(&volume) == Found::Missing {
                layer.add(&volume, Entry::FOLDER, &self.state.files);
            }
        }
        if !layer.is_empty() {
            layer.written = self.store.created + 1;
        }
        self.create(command, Some(layer), true);
        Ok(())
    }

    /// Whether a build argument is part of the command in the history, and so of the cache's key.
    fn is_shown(&self, name: &str) -> bool {
        !PROXIES.contains(&name) || self.state.arguments.iter().any(|(key, _)| key == name)
    }
}

fn needs_buildkit(flag: &str) -> String {
    format!(
        "the --{flag} option requires BuildKit. Refer to https://docs.docker.com/go/buildkit/ to learn how to build \
         images with BuildKit enabled"
    )
}

/// Whether a path leaves the build context.
fn leaves(path: &str) -> bool {
    let mut depth = 0i32;
    path.split('/').any(|name| {
        depth += match name {
            "" | "." => 0,
            ".." => -1,
            _ => 1,
        };
        depth < 0
    })
}
