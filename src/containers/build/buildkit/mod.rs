//! BuildKit's rules (`frontend/dockerfile/dockerfile2llb` and `solver`): `RUN`, `COPY`, `ADD` and
//! `WORKDIR` are steps, and each has a key. Instructions that only change the configuration have
//! none: they rebuild nothing.
//!
//! The key of a `COPY` has the content of its sources. So a stage can be built anew, and the step
//! that copies from it still comes from the cache.

mod copy;
mod run;

use std::sync::Arc;

use clustersim_base::{Digest, SortedMap, SortedSet};

use crate::build::config::{Config, DEFAULT_PATH, History};
use crate::build::dockerfile::{Fault, Instruction, Lexer, Quotes, Step as Line, Variable, parse_trigger};
use crate::build::evaluate::Metadata;
use crate::build::files::{Entry, Layer, Snapshot, combine, digest_texts};
use crate::build::limits::{Budget, check_layers, check_path, check_variables, weight, weight_of_variables};
use crate::build::outcome::{Built, Failure, Image, Input, Kind, Step};
use crate::build::runner::{Runner, Sources};
use crate::build::stages::{Base, Plan, set};
use crate::build::{Builder, Release};

/// The results of steps, by their keys.
#[derive(Clone, Default, Debug)]
pub struct Cache {
    results: SortedMap<Digest, (Digest, Arc<Layer>)>,
    /// The number of steps that were run.
    executed: u64,
}

impl Cache {
    /// Forgets all results, as `docker builder prune --all` does.
    pub fn clear(&mut self) {
        self.results.clear();
    }

    /// The part of the cache that has these results. An image with an inline cache has those of its
    /// own layers, and not those of other stages.
    pub fn only(&self, results: &[Digest]) -> Cache {
        let kept = self.results.iter().filter(|(_, (result, _))| results.contains(result));
        Cache { results: kept.map(|(key, known)| (*key, known.clone())).collect(), executed: self.executed }
    }

    /// Adds the results of another cache (`--cache-from`).
    pub fn import(&mut self, other: &Cache) {
        for (key, known) in &other.results {
            self.results.entry(*key).or_insert_with(|| known.clone());
        }
        self.executed = self.executed.max(other.executed);
    }
}

/// The build argument that puts the cache into the image, for `--cache-from` in later builds.
pub const INLINE_CACHE: &str = "BUILDKIT_INLINE_CACHE";

/// The build argument with the time that `WORKDIR` gives to new folders.
pub const EPOCH: &str = "SOURCE_DATE_EPOCH";

/// Builds an image. Results are added to the cache.
pub fn build(sources: &Sources, cache: &mut Cache, runner: &mut dyn Runner) -> Result<Built, Failure> {
    let failure = |fault: Fault| Failure { fault, status: 1, steps: Vec::new() };
    let plan = Plan::new(sources.file, sources.options).map_err(failure)?;
    let mut builder = BuildKit {
        sources,
        cache,
        runner,
        plan: &plan,
        steps: Vec::new(),
        results: vec![None; sources.file.stages.len()],
        state: State::default(),
        images: SortedMap::new(),
        seen: SortedSet::new(),
        budget: Budget::default(),
    };
    builder.budget.admit_layers(Digest::default(), &sources.context.files);
    let built = builder.stages();
    let BuildKit { steps, mut results, .. } = builder;
    if let Err(fault) = built {
        return Err(Failure { fault, status: 1, steps });
    }
    let state = results[plan.target].take().expect("the target is built");
    let mut metadata = state.metadata;
    metadata.config.labels.extend(sources.options.labels.iter().cloned());
    let inline = sources.options.argument(INLINE_CACHE);
    let (platform, created) = (&sources.options.platform, state.base_created);
    let text = format!("{metadata:?} {:?} {created} {platform} {inline:?}", state.history);
    let image = Image {
        id: combine(state.layers.iter().copied().chain([digest_texts([text.as_str()])])),
        config: metadata.config,
        author: metadata.author,
        history: state.history,
        files: state.files,
        unknown_base: state.unknown_base,
        results: state.layers,
    };
    Ok(Built { steps, image: Some(image), warnings: Vec::new() })
}

/// The state of a stage.
#[derive(Clone, Default)]
struct State {
    /// Stands for the file system: what the next step's key begins with.
    result: Digest,
    metadata: Metadata,
    files: Snapshot,
    /// The results that made the layers.
    layers: Vec<Digest>,
    history: Vec<History>,
    /// What a `RUN` sees: the variables of `ENV` and `ARG`, in order.
    variables: Vec<(String, String)>,
    /// The variables of `ARG`, for the history.
    arguments: Vec<(String, Option<String>)>,
    unknown_base: Option<String>,
    /// When the base image was created. Its history, which has the time, is part of the new image.
    base_created: u64,
    last: Option<usize>,
    number: usize,
    total: usize,
}

struct BuildKit<'a> {
    sources: &'a Sources<'a>,
    cache: &'a mut Cache,
    runner: &'a mut dyn Runner,
    plan: &'a Plan,
    steps: Vec<Step>,
    results: Vec<Option<State>>,
    state: State,
    /// The files of images from which a step copies.
    images: SortedMap<String, Snapshot>,
    /// The keys of the steps of this build that may not use the cache.
    seen: SortedSet<Digest>,
    budget: Budget,
}

/// What is known of a step before it runs.
struct Task {
    kind: Kind,
    text: String,
    inputs: Vec<Input>,
    /// Any of these keys finds the result.
    keys: Vec<Digest>,
    /// Whether the keys leave out what is below the new layer.
    linked: bool,
}

fn is_step(instruction: &Instruction) -> bool {
    match instruction {
        Instruction::Add(_) | Instruction::Copy(_) | Instruction::Run(_) | Instruction::Workdir(_) => true,
        Instruction::Arg(_)
        | Instruction::Cmd(_)
        | Instruction::Entrypoint(_)
        | Instruction::Env(_)
        | Instruction::Expose(_)
        | Instruction::Healthcheck(_)
        | Instruction::Label(_)
        | Instruction::Maintainer(_)
        | Instruction::Onbuild(_)
        | Instruction::Shell(_)
        | Instruction::StopSignal(_)
        | Instruction::User(_)
        | Instruction::Volume(_) => false,
    }
}

impl BuildKit<'_> {
    fn stages(&mut self) -> Result<(), Fault> {
        let stages = &self.sources.file.stages;
        for (index, stage) in stages.iter().enumerate().filter(|(index, _)| self.plan.needed[*index]) {
            let triggers = self.from(index)?;
            let State { metadata, history, .. } = &self.state;
            self.budget
                .inherit(weight(&metadata.config, history))
                .map_err(|message| Fault::new(stage.line, message))?;
            for trigger in &triggers {
                let line = parse_trigger(trigger, stage.line, (Builder::BuildKit, self.sources.options.release))?;
                self.step(index, &line)?;
            }
            for line in &stage.steps {
                self.step(index, line)?;
            }
            self.results[index] = Some(std::mem::take(&mut self.state));
        }
        Ok(())
    }

    /// Begins a stage, and returns the `ONBUILD` triggers of its base.
    fn from(&mut self, index: usize) -> Result<Vec<String>, Fault> {
        let stage = &self.sources.file.stages[index];
        let mut total = stage.steps.iter().filter(|line| is_step(&line.instruction)).count();
        self.state = match &self.plan.bases[index] {
            Base::Scratch => {
                let config = Config { working_dir: "/".to_owned(), ..Config::default() };
                State { metadata: Metadata { config, ..Metadata::default() }, ..State::default() }
            }
            Base::Stage(earlier) => {
                let base = self.results[*earlier].clone().expect("the stage was needed, and comes before");
                State { metadata: Metadata { has_command: false, ..base.metadata }, number: 0, ..base }
            }
            Base::Image(name) => {
                total += 1;
                let platform = &self.plan.platforms[index];
                let stored = self.sources.bases.image_for(name, platform);
                self.budget.admit_layers(digest_texts([name.as_str()]), &stored.files);
                let layers: Vec<Digest> = stored.files.layers.iter().map(|layer| layer.identity()).collect();
                // Images with the same layers are the same to the cache. An unknown image is known
                // by its name alone.
                let other = if *platform == self.sources.options.platform { "" } else { platform };
                let named = stored.unknown_base.as_ref().map(|name| digest_texts([name.as_str(), other]));
                let result = combine(named.into_iter().chain(layers.iter().copied()));
                self.steps.push(Step {
                    kind: Kind::Base,
                    stage: index,
                    line: stage.line,
                    number: 1,
                    total,
                    text: format!("FROM {name}"),
                    cached: false,
                    ran: false,
                    result,
                    layer: None,
                    inputs: vec![Input::Source(name.clone(), result)],
                    linked: false,
                });
                State {
                    result,
                    metadata: Metadata { has_command: false, ..stored.metadata },
                    files: stored.files,
                    layers,
                    history: stored.history,
                    unknown_base: stored.unknown_base,
                    base_created: stored.created,
                    last: Some(self.steps.len() - 1),
                    number: 1,
                    ..State::default()
                }
            }
        };
        self.state.total = total;
        let config = &mut self.state.metadata.config;
        if self.state.unknown_base.is_none() && config.variable("PATH").is_none() {
            config.env.push(DEFAULT_PATH.to_owned());
        }
        let triggers = std::mem::take(&mut config.on_build);
        // Engine 20.10 forgets to count them.
        if self.sources.options.release == Release::Current {
            self.state.total += triggers.len();
        }
        let config = &self.state.metadata.config;
        for pair in &config.env {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            set(&mut self.state.variables, name, value.to_owned());
        }
        Ok(triggers)
    }

    fn expand_with(&self, text: &str, quotes: Quotes, keep_unset: bool) -> Result<String, String> {
        let lexer = Lexer { escape: self.sources.file.escape, quotes };
        let state = &self.state;
        let look_up = |name: &str| match self.variable(name) {
            Some(value) => Variable::Set(value),
            None if keep_unset => Variable::Unknown,
            // The base image may set it.
            None if state.unknown_base.is_some() && !state.arguments.iter().any(|(key, _)| key == name) => {
                Variable::Unknown
            }
            None => Variable::Unset,
        };
        lexer.text_within(text, &look_up, &self.budget)
    }

    fn variable(&self, name: &str) -> Option<String> {
        // The search counts as work. The lexer reports the limit.
        let _ = self.budget.expand(self.state.variables.len() + self.state.arguments.len());
        self.state.variables.iter().find(|(key, _)| key == name).map(|(_, value)| value.clone())
    }

    fn expand(&self, text: &str) -> Result<String, String> {
        self.expand_with(text, Quotes::Remove, false)
    }

    /// Expands a path in the context. An unknown base image is assumed to set none of its
    /// variables, because the files must be found.
    fn expand_source(&self, text: &str) -> Result<String, String> {
        let lexer = Lexer { escape: self.sources.file.escape, quotes: Quotes::Remove };
        lexer.text_within(text, &|name| self.variable(name).map_or(Variable::Unset, Variable::Set), &self.budget)
    }

    /// The instruction as BuildKit prints it.
    fn title(&self, line: &Line) -> String {
        let quotes = if matches!(line.instruction, Instruction::Run(_)) { Quotes::KeepQuotes } else { Quotes::Remove };
        let keep_unset = matches!(line.instruction, Instruction::Run(_));
        let text = self.expand_with(&line.text, quotes, keep_unset).unwrap_or_else(|_| line.text.clone());
        let (name, rest) = text.split_once(' ').unwrap_or((&text, ""));
        format!("{} {rest}", name.to_ascii_uppercase())
    }

    fn note(&mut self, text: String, empty_layer: bool) {
        self.state.history.push(History { created_by: text, empty_layer });
    }

    /// Performs an instruction within the limits.
    fn step(&mut self, stage: usize, line: &Line) -> Result<(), Fault> {
        self.instruction(stage, line)?;
        let State { variables, arguments, files, metadata, history, .. } = &self.state;
        let shell: usize = metadata.config.shell.iter().map(String::len).sum();
        let names: usize = arguments.iter().map(|(name, _)| name.len()).sum();
        let is_expose = matches!(line.instruction, Instruction::Expose(_));
        let ports = history.last().filter(|_| is_expose).map_or(0, |entry| entry.created_by.len());
        check_variables(variables.len().max(arguments.len()))
            .and_then(|()| check_layers(files.layers.len()))
            .and_then(|()| self.budget.expand(2 * ports))
            .and_then(|()| self.budget.inherit(weight_of_variables(variables) + shell + names))
            .map_err(|message| Fault::new(line.line, message))
    }

    fn instruction(&mut self, stage: usize, line: &Line) -> Result<(), Fault> {
        let wrong = |message: String| Fault::new(line.line, message);
        let mut metadata = std::mem::take(&mut self.state.metadata);
        let rules = (Builder::BuildKit, self.sources.options.release);
        let applied = metadata.apply(&line.instruction, &|text| self.expand(text), rules);
        self.state.metadata = metadata;
        if let Some(text) = applied.map_err(wrong)? {
            if let Instruction::Env(names) = &line.instruction {
                for (name, _) in names {
                    let name = self.expand(name).map_err(wrong)?;
                    self.budget.expand(self.state.variables.len()).map_err(wrong)?;
                    let value = self.state.metadata.config.variable(&name).unwrap_or_default().to_owned();
                    set(&mut self.state.variables, &name, value);
                }
            }
            if !matches!(line.instruction, Instruction::Onbuild(_)) {
                self.note(text, true);
            }
            return Ok(());
        }
        match &line.instruction {
            Instruction::Arg(pairs) => self.arguments(pairs).map_err(wrong),
            Instruction::Workdir(path) => {
                let path = self.expand(path).map_err(wrong)?;
                let text = self.title(line);
                self.state.metadata.config.enter(&path);
                // Engine 20.10 keeps a slash at the end.
                if self.sources.options.release == Release::Docker20 && path.starts_with('/') {
                    self.state.metadata.config.working_dir = path;
                }
                let folder = self.state.metadata.config.working_dir.clone();
                check_path(&folder).map_err(wrong)?;
                self.note(format!("WORKDIR {folder}"), folder == "/");
                if folder == "/" {
                    return Ok(());
                }
                let user = &self.state.metadata.config.user;
                let epoch = self.sources.options.argument(EPOCH).filter(|_| rules.1 == Release::Current);
                let key = combine([self.state.result, digest_texts(["mkdir", &folder, user].into_iter().chain(epoch))]);
                let mut inputs = vec![Input::Text(text.clone()), Input::Below(self.state.last)];
                inputs.extend(epoch.map(|epoch| Input::Variable(EPOCH.to_owned(), epoch.to_owned())));
                let task = Task { kind: Kind::Workdir, text, inputs, keys: vec![key], linked: false };
                self.perform(stage, line.line, task, |builder| {
                    let mut layer = Layer::default();
                    let path = builder.state.files.resolve(&folder);
                    layer.add(&path, Entry::FOLDER, &builder.state.files);
                    Ok(layer)
                })
            }
            Instruction::Copy(copy) => self.copy(stage, line, copy, "COPY"),
            Instruction::Add(copy) => self.copy(stage, line, copy, "ADD"),
            Instruction::Run(run) => self.run(stage, line, run),
            other => unreachable!("{other:?} only changes the configuration"),
        }
    }

    fn arguments(&mut self, pairs: &[(String, Option<String>)]) -> Result<(), String> {
        let mut text = "ARG".to_owned();
        for (name, default) in pairs {
            check_variables(self.state.arguments.len())?;
            self.budget.expand(self.state.arguments.len() + self.plan.variables.len())?;
            let default = default.as_ref().map(|value| self.expand(value)).transpose()?;
            let value = self.plan.argument(self.sources.options, name, default.as_deref());
            self.budget.expand(value.as_ref().map_or(0, String::len))?;
            // Engine 20.10 writes the default, newer ones the value.
            let shown = if self.sources.options.release == Release::Docker20 { &default } else { &value };
            text.push_str(&format!(" {name}"));
            if let Some(shown) = shown {
                text.push_str(&format!("={shown}"));
            }
            if let Some(value) = &value {
                set(&mut self.state.variables, name, value.clone());
            }
            self.state.arguments.retain(|(key, _)| key != name);
            self.state.arguments.push((name.clone(), value));
        }
        self.note(text, true);
        Ok(())
    }

    /// Takes a step from the cache, or runs it.
    fn perform(
        &mut self,
        stage: usize,
        line: u32,
        task: Task,
        execute: impl FnOnce(&mut Self) -> Result<Layer, Fault>,
    ) -> Result<(), Fault> {
        let Task { kind, text, inputs, keys, linked } = task;
        self.state.number += 1;
        let at = self.steps.len();
        self.steps.push(Step {
            kind,
            stage,
            line,
            number: self.state.number,
            total: self.state.total,
            text,
            cached: false,
            ran: false,
            result: keys[0],
            layer: None,
            inputs,
            linked,
        });
        let uses_cache = self.sources.options.uses_cache(&self.sources.file.stages[stage].name);
        // Equal steps of one build run once, even without the cache.
        let known = keys
            .iter()
            .filter(|key| uses_cache || self.seen.contains(*key))
            .find_map(|key| self.cache.results.get(key));
        let (result, layer) = match known.cloned() {
            Some(known) => {
                self.steps[at].cached = true;
                known
            }
            None => {
                self.steps[at].ran = kind == Kind::Run;
                let mut layer = execute(self)?;
                self.cache.executed += 1;
                if kind != Kind::Copy {
                    layer.written = self.cache.executed;
                }
                (combine([keys[0], Digest(self.cache.executed.into())]), Arc::new(layer))
            }
        };
        for key in keys {
            if !uses_cache {
                self.seen.insert(key);
            }
            self.cache.results.insert(key, (result, layer.clone()));
        }
        let step = &mut self.steps[at];
        step.result = result;
        step.layer = Some(layer.clone());
        self.state.result = if linked { combine([self.state.result, result]) } else { result };
        self.state.files = self.state.files.with(&layer);
        self.state.layers.push(result);
        self.state.last = Some(at);
        Ok(())
    }
}
