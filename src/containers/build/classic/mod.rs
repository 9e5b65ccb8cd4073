//! The classic builder (moby's `builder/dockerfile`): each instruction makes an image. An
//! instruction is taken from the cache if an image with the same parent and command exists.
//!
//! This includes an identical step of the same build. A `WORKDIR` that doesn't exist yet adds a
//! layer.

mod steps;

use std::sync::Arc;

use clustersim_base::{Digest, Order};

use crate::build::Builder;
use crate::build::config::{Config, DEFAULT_PATH, History};
use crate::build::dockerfile::{Fault, Instruction, Lexer, Quotes, Step as Line, Variable, parse_trigger};
use crate::build::evaluate::Metadata;
use crate::build::files::{Entry, Layer, Snapshot, digest_texts};
use crate::build::limits::{Budget, check_layers, check_path, check_variables, weight};
use crate::build::outcome::{Built, Failure, Image, Input, Kind, Step};
use crate::build::runner::{Runner, Sources};
use crate::build::stages::{Base, Plan};
use crate::build::store::{Store, Stored};

/// Builds with the images of a host as the cache.
pub fn build(sources: &Sources, store: &mut Store, runner: &mut dyn Runner) -> Result<Built, Failure> {
    let failure = |fault: Fault| Failure { fault, status: 1, steps: Vec::new() };
    let plan = Plan::new(sources.file, sources.options).map_err(failure)?;
    let stages = &sources.file.stages[..=plan.target];
    let labels = usize::from(!sources.options.labels.is_empty());
    let before = sources.file.arguments.len();
    let total = before + stages.iter().map(|stage| 1 + stage.steps.len()).sum::<usize>() + labels;
    let mut builder = Classic {
        sources,
        store,
        runner,
        plan: &plan,
        total,
        steps: Vec::new(),
        results: Vec::new(),
        state: State::default(),
        used_arguments: Vec::new(),
        budget: Budget::default(),
    };
    builder.budget.admit_layers(Digest::default(), &sources.context.files);
    match builder.stages() {
        Ok(()) => {}
        Err((fault, status)) => return Err(Failure { fault, status, steps: builder.steps }),
    }
    let warnings = builder.warnings();
    let Classic { steps, state, store, .. } = builder;
    let Some(id) = state.image else {
        let fault = Fault::new(0, "No image was generated. Is your Dockerfile empty?");
        return Err(Failure { fault, status: 1, steps });
    };
    let stored = &store.images[&id];
    let image = Image {
        id,
        config: stored.metadata.config.clone(),
        author: stored.metadata.author.clone(),
        history: stored.history.clone(),
        files: stored.files.clone(),
        unknown_base: stored.unknown_base.clone(),
        results: Vec::new(),
    };
    Ok(Built { steps, image: Some(image), warnings })
}

/// What an exposed port counts against the limit for expanded text.
const PORT_BYTES: usize = 16;

/// An error, and the exit status.
type Wrong = (Fault, i32);

/// The state of a stage.
#[derive(Clone, Default)]
struct State {
    image: Option<Digest>,
    metadata: Metadata,
    files: Snapshot,
    history: Vec<History>,
    /// The variables of `ARG`, with their defaults.
    arguments: Vec<(String, Option<String>)>,
    unknown_base: Option<String>,
    /// The index of the last step.
    last: Option<usize>,
}

struct Classic<'a> {
    sources: &'a Sources<'a>,
    store: &'a mut Store,
    runner: &'a mut dyn Runner,
    plan: &'a Plan,
    total: usize,
    steps: Vec<Step>,
    /// The finished stages.
    results: Vec<State>,
    state: State,
    used_arguments: Vec<String>,
    budget: Budget,
}

/// Build arguments that need no `ARG`, and are not part of the cache's key (moby's
/// `builtinAllowedBuildArgs`).
pub const PROXIES: [&str; 8] =
    ["HTTP_PROXY", "http_proxy", "HTTPS_PROXY", "https_proxy", "FTP_PROXY", "ftp_proxy", "NO_PROXY", "no_proxy"];

impl Classic<'_> {
    fn stages(&mut self) -> Result<(), Wrong> {
        let sources = self.sources;
        let stages = &sources.file.stages[..=self.plan.target];
        for line in &sources.file.arguments {
            self.record(0, line.line, &line.text, Kind::Metadata, vec![Input::Text(line.text.clone())]);
        }
        for (index, stage) in stages.iter().enumerate() {
            self.from(index)?;
            self.check_limits(stage.line)?;
            for line in &stage.steps {
                self.step(index, line)?;
            }
            if index == self.plan.target && !sources.options.labels.is_empty() {
                let mut labels = sources.options.labels.clone();
                labels.order();
                let text = labels.iter().map(|(name, value)| format!(" {name}={value}")).collect::<String>();
                let line = Line { line: 0, text: format!("LABEL{text}"), instruction: Instruction::Label(labels) };
                self.step(index, &line)?;
            }
            let finished = std::mem::take(&mut self.state);
            if index == self.plan.target {
                self.state = finished.clone();
            }
            self.results.push(finished);
        }
        Ok(())
    }

    fn from(&mut self, index: usize) -> Result<(), Wrong> {
        let stage = &self.sources.file.stages[index];
        let scratch = || {
            let config = Config { env: vec![DEFAULT_PATH.to_owned()], ..Config::default() };
            State { metadata: Metadata { config, ..Metadata::default() }, ..State::default() }
        };
        let mut input = Input::Text(String::new());
        self.state = match &self.plan.bases[index] {
            Base::Scratch => scratch(),
            Base::Stage(earlier) => {
                let base = self.results[*earlier].clone();
                input = Input::Below(base.last);
                let metadata = Metadata { has_command: false, ..base.metadata };
                State { arguments: Vec::new(), metadata, ..base }
            }
            Base::Image(name) => {
                let id = self.base_image(name, &self.plan.platforms[index]);
                let stored = &self.store.images[&id];
                input = Input::Source(name.clone(), id);
                State {
                    image: Some(id),
                    metadata: Metadata { has_command: false, ..stored.metadata.clone() },
                    files: stored.files.clone(),
                    history: stored.history.clone(),
                    unknown_base: stored.unknown_base.clone(),
                    ..State::default()
                }
            }
        };
        if self.state.unknown_base.is_none() && self.state.metadata.config.variable("PATH").is_none() {
            self.state.metadata.config.env.push(DEFAULT_PATH.to_owned());
        }
        let at = self.steps.len();
        self.record(index, stage.line, &stage.text, Kind::Base, vec![input]);
        let triggers = std::mem::take(&mut self.state.metadata.config.on_build);
        for trigger in &triggers {
            let dialect = (Builder::Classic, self.sources.options.release);
            let line = parse_trigger(trigger, stage.line, dialect).map_err(|fault| (fault, 1))?;
            self.step(index, &line)?;
        }
        // The triggers are part of `FROM`: it comes from the cache if all of them do.
        let inner = self.steps.split_off(at + 1);
        let from = &mut self.steps[at];
        from.cached = !inner.is_empty() && inner.iter().all(|step| step.cached);
        from.ran = inner.iter().any(|step| step.ran);
        from.result = self.state.image.unwrap_or_default();
        let inputs = inner.into_iter().flat_map(|step| step.inputs);
        from.inputs.extend(inputs.filter(|input| !matches!(input, Input::Below(_))));
        self.state.last = Some(at);
        Ok(())
    }

    /// The id of a base image. An unknown image gets an entry without configuration.
    fn base_image(&mut self, name: &str, platform: &str) -> Digest {
        if let Some(id) = self.store.names.get(name).or_else(|| self.store.names.get(&format!("{name}:latest"))) {
            return *id;
        }
        let stored = self.sources.bases.image_for(name, platform);
        let id = self.store.add(stored);
        self.store.names.insert(name.to_owned(), id);
        id
    }

    /// Begins a step that is not cached.
    fn record(&mut self, stage: usize, line: u32, text: &str, kind: Kind, inputs: Vec<Input>) {
        let number = self.steps.len() + 1;
        self.steps.push(Step {
            kind,
            stage,
            line,
            number,
            total: self.total,
            text: text.to_owned(),
            cached: false,
            ran: false,
            result: self.state.image.unwrap_or_default(),
            layer: None,
            inputs,
            linked: false,
        });
    }

    /// The variables that a `RUN` sees besides those of the configuration.
    fn build_variables(&self) -> Vec<(String, String)> {
        let config = &self.state.metadata.config;
        let declared = self.state.arguments.iter().map(|(name, default)| (name.as_str(), default.as_deref()));
        let mut found: Vec<(String, String)> = Vec::new();
        for (name, default) in declared.chain(PROXIES.map(|name| (name, None))) {
            if let Some(value) = self.plan.argument(self.sources.options, name, default)
                && config.variable(name).is_none()
                && !found.iter().any(|(known, _)| known == name)
            {
                found.push((name.to_owned(), value));
            }
        }
        found
    }

    fn expand(&self, text: &str) -> Result<String, String> {
        self.expand_with(text, self.state.unknown_base.is_some())
    }

    /// With `keep_unknown`, variables that the Dockerfile doesn't declare stay in the text.
    fn expand_with(&self, text: &str, keep_unknown: bool) -> Result<String, String> {
        let lexer = Lexer { escape: self.sources.file.escape, quotes: Quotes::Remove };
        let State { metadata, arguments, .. } = &self.state;
        let look_up = |name: &str| {
            // The search counts as work. The lexer reports the limit.
            let _ = self.budget.expand(metadata.config.env.len() + arguments.len());
            let declared = arguments.iter().find(|(key, _)| key == name);
            let default = declared.and_then(|(_, default)| default.as_deref());
            let is_visible = declared.is_some() || PROXIES.contains(&name);
            let argument = || self.plan.argument(self.sources.options, name, default).filter(|_| is_visible);
            match metadata.config.variable(name).map(str::to_owned).or_else(argument) {
                Some(value) => Variable::Set(value),
                None if keep_unknown && declared.is_none() => Variable::Unknown,
                None => Variable::Unset,
            }
        };
        lexer.text_within(text, &look_up, &self.budget)
    }

    /// Each step makes an image with its own copy of the configuration and history.
    fn check_limits(&self, line: u32) -> Result<(), Wrong> {
        let State { metadata, arguments, files, history, .. } = &self.state;
        let variables = metadata.config.env.len() + arguments.len();
        let searched = 2 * arguments.len() * (variables + self.plan.variables.len());
        let inherited = weight(&metadata.config, history) + metadata.author.len() + searched + self.steps.len();
        check_variables(variables)
            .and_then(|()| check_layers(files.layers.len()))
            .and_then(|()| self.budget.inherit(inherited))
            .map_err(|message| (Fault::new(line, message), 1))
    }

    fn step(&mut self, stage: usize, line: &Line) -> Result<(), Wrong> {
        self.instruction(stage, line)?;
        self.check_limits(line.line)
    }

    fn instruction(&mut self, stage: usize, line: &Line) -> Result<(), Wrong> {
        let wrong = |message: String| (Fault::new(line.line, message), 1);
        let mut metadata = self.state.metadata.clone();
        let rules = (Builder::Classic, self.sources.options.release);
        let applied = metadata.apply(&line.instruction, &|text| self.expand(text), rules).map_err(wrong)?;
        let below = Input::Below(self.state.last);
        if let Some(text) = applied {
            if let Instruction::Expose(_) = line.instruction {
                // The text has ranges of ports, but the configuration has each port.
                self.budget.expand(PORT_BYTES * metadata.config.exposed_ports.len()).map_err(wrong)?;
            }
            self.state.metadata = metadata;
            self.record(stage, line.line, &line.text, Kind::Metadata, vec![Input::Text(text.clone()), below]);
            self.commit(&format!("#(nop)  {text}"), None);
            return Ok(());
        }
        match &line.instruction {
            Instruction::Arg(pairs) => {
                let mut text = "ARG".to_owned();
                for (name, default) in pairs {
                    let known = self.state.arguments.len();
                    check_variables(known).and_then(|()| self.budget.expand(known)).map_err(wrong)?;
                    let default = default.as_ref().map(|value| self.expand(value)).transpose().map_err(wrong)?;
                    text.push_str(&format!(" {name}"));
                    if let Some(value) = &default {
                        text.push_str(&format!("={value}"));
                    }
                    self.used_arguments.push(name.clone());
                    self.state.arguments.retain(|(key, _)| key != name);
                    self.state.arguments.push((name.clone(), default));
                }
                self.record(stage, line.line, &line.text, Kind::Metadata, vec![Input::Text(text.clone()), below]);
                self.commit(&format!("#(nop)  {text}"), None);
            }
            Instruction::Workdir(path) => {
                let path = self.expand(path).map_err(wrong)?;
                self.state.metadata.config.enter(&path);
                let folder = self.state.metadata.config.working_dir.clone();
                check_path(&folder).map_err(wrong)?;
                let text = format!("WORKDIR {folder}");
                self.record(stage, line.line, &line.text, Kind::Workdir, vec![Input::Text(text.clone()), below]);
                let path = self.state.files.resolve(&folder);
                // A folder that exists needs no layer. In an unknown base image it may exist.
                let layer = self.state.files.lacks_folder(&path).then(|| {
                    let mut layer = Layer { written: self.store.created + 1, ..Layer::default() };
                    layer.add(&path, Entry::FOLDER, &self.state.files);
                    layer
                });
                self.commit(&format!("#(nop) {text}"), layer);
            }
            Instruction::Copy(copy) => self.copy(stage, line, copy, "COPY")?,
            Instruction::Add(copy) => self.copy(stage, line, copy, "ADD")?,
            Instruction::Run(run) => self.run(stage, line, run)?,
            other => unreachable!("{other:?} only changes the configuration"),
        }
        Ok(())
    }

    /// Takes the image of the last step from the cache, or makes it. `layer` has the files that it
    /// adds. The shell of the image is part of the command.
    fn commit(&mut self, command: &str, layer: Option<Layer>) {
        let command = format!("{} {command}", self.state.metadata.config.shell().join(" "));
        if !self.take_cached(&command) {
            self.create(command, layer, false);
        }
    }

    /// Whether the cache has the image that this command makes. Then it becomes the state.
    fn take_cached(&mut self, command: &str) -> bool {
        if self.sources.options.no_cache {
            return false;
        }
        let from = &self.sources.options.cache_from;
        let found = self.store.child(self.state.image, command);
        let found = if from.is_empty() { found } else { self.restore(found, command) };
        let Some(id) = found else { return false };
        let at = self.steps.len() - 1;
        let stored = &self.store.images[&id];
        let is_new = stored.files.layers.len() > self.state.files.layers.len();
        let step = &mut self.steps[at];
        step.cached = true;
        step.result = id;
        step.layer = stored.files.layers.last().filter(|_| is_new).cloned();
        self.state.image = Some(id);
        self.state.files = stored.files.clone();
        self.state.history = stored.history.clone();
        self.state.last = Some(at);
        true
    }

    /// With `--cache-from`, only images in the history of the named ones count. Those that are not
    /// stored, because the image was loaded, are restored from it (moby's `image/cache`).
    fn restore(&mut self, local: Option<Digest>, command: &str) -> Option<Digest> {
        let sources: Vec<Digest> =
            self.sources.options.cache_from.iter().filter_map(|name| self.store.names.get(name).copied()).collect();
        let is_parent = |source: &Digest, image: Digest| {
            let chain = std::iter::successors(Some(*source), |id| self.store.images.get(id)?.parent);
            chain.into_iter().any(|id| id == image)
        };
        if let Some(local) = local.filter(|local| sources.iter().any(|source| is_parent(source, *local))) {
            return Some(local);
        }
        let known = self.state.history.len();
        for source in sources {
            let image = self.store.images[&source].clone();
            let fits = image.history.len() > known
                && image.history[..known] == self.state.history[..]
                && image.history[known].created_by == command
                && image.files.layers.starts_with(&self.state.files.layers);
            if !fits {
                continue;
            }
            if image.history.len() == known + 1 {
                self.store.images.entry(source).and_modify(|image| image.parent = self.state.image);
                return Some(source);
            }
            let mut files = self.state.files.clone();
            if !image.history[known].empty_layer {
                files.layers.push(image.files.layers[files.layers.len()].clone());
            }
            let restored = Stored {
                parent: self.state.image,
                // A build without `--cache-from` does not find it.
                command: String::new(),
                metadata: self.state.metadata.clone(),
                history: image.history[..=known].to_vec(),
                files,
                created: image.created,
                unknown_base: image.unknown_base.clone(),
            };
            // The same image is restored with the same id each time.
            let id = digest_texts([format!("{source} {known}").as_str()]);
            self.store.images.insert(id, restored);
            return Some(id);
        }
        None
    }

    /// Makes a new image on top of the state.
    fn create(&mut self, command: String, layer: Option<Layer>, is_run: bool) {
        let at = self.steps.len() - 1;
        let layer = layer.filter(|layer| !layer.is_empty()).map(Arc::new);
        if let Some(layer) = &layer {
            self.state.files = self.state.files.with(layer);
        }
        self.state.history.push(History { created_by: command.clone(), empty_layer: layer.is_none() });
        let id = self.store.add(Stored {
            parent: self.state.image,
            command,
            metadata: self.state.metadata.clone(),
            history: self.state.history.clone(),
            files: self.state.files.clone(),
            created: 0,
            unknown_base: self.state.unknown_base.clone(),
        });
        let step = &mut self.steps[at];
        // All but `COPY` and `ADD` create a container, even if nothing runs in it.
        step.ran = is_run || step.kind != Kind::Copy;
        step.result = id;
        step.layer = layer;
        self.state.image = Some(id);
        self.state.last = Some(at);
    }

    fn warnings(&self) -> Vec<String> {
        let is_unused = |name: &&String| {
            !PROXIES.contains(&name.as_str())
                && !self.used_arguments.contains(name)
                && !self.plan.variables.iter().any(|(key, _)| key == *name)
        };
        let mut unused: Vec<&str> =
            self.sources.options.arguments.iter().map(|(name, _)| name).filter(is_unused).map(String::as_str).collect();
        unused.order();
        if unused.is_empty() {
            return Vec::new();
        }
        vec![format!("[Warning] One or more build-args [{}] were not consumed", unused.join(" "))]
    }
}
