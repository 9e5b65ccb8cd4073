//! Loads an input, whatever its [kind](kinds).

pub mod compose;
pub mod kinds;
pub mod trace;

use std::path::Path;
use std::sync::{Arc, OnceLock};

use clustersim_manifest::{Concern, Warning};
use clustersim_objects::imported::REDACTED;
use clustersim_scenario::compose::ComposeFiles;
use clustersim_scenario::custom_kinds::CustomKinds;
use clustersim_scenario::fitting::{self, NodeDemands};
use clustersim_scenario::loss::Loss;
use clustersim_scenario::manifest_files::ManifestFile;
use clustersim_scenario::plain::{self, Plain, Target};
use clustersim_scenario::{InputError, Loaded, Source};
use compose::Project;
use kinds::InputKind;
use serde_json::{Value, json};

type Loads<T> = Result<T, Vec<InputError>>;

/// The options of `sim run` that say how to read a scenario or manifests.
#[derive(Clone, Default)]
pub struct InputOptions {
    pub nodes: Option<u64>,
    /// The `capacity` of each node.
    pub node_size: Option<Value>,
    /// A dump or a scenario to which the manifests are applied.
    pub cluster: Option<String>,
    pub recursive: bool,
    pub namespace: Option<String>,
    pub losses: Vec<Loss>,
    /// Values of `--set` that come before those of each load.
    pub first_sets: Vec<String>,
    /// The files with the user's rows of custom kinds.
    pub kind_files: Vec<String>,
    /// Whether the real controller of a custom kind may connect to the cluster.
    pub has_controllers: bool,
    /// Manifests that the caller has read. They take the place of an input that is manifests, and
    /// come before the workload of a scenario.
    pub files: Vec<ManifestFile>,
    /// Is called with each remark about the import of a dump.
    pub note: Option<fn(&str)>,
}

impl InputOptions {
    /// The options for manifests that are set, as they are written on the command line.
    pub fn given(&self) -> impl Iterator<Item = &'static str> + use<> {
        let options = [
            ("--nodes", self.nodes.is_some()),
            ("--node-size", self.node_size.is_some()),
            ("--cluster", self.cluster.is_some()),
            ("--recursive", self.recursive),
            ("--namespace", self.namespace.is_some()),
            ("--lose", !self.losses.is_empty()),
        ];
        options.into_iter().filter_map(|(option, is_given)| is_given.then_some(option))
    }

    /// Loads the cluster to serve. Without a name, it is the one of `--cluster`, or else empty.
    pub fn load_cluster(self, named: Option<&str>, sets: &[String]) -> Loads<Loaded> {
        let kinds = self.kinds()?;
        let Some(named) = named.or(self.cluster.as_deref()) else {
            let source = plain::empty_cluster(self.nodes.unwrap_or(3), &self.size());
            return plain::load_losing(&source, sets, &self.losses, &kinds);
        };
        let is_cluster = self.cluster.as_deref() == Some(named);
        if is_cluster {
            self.refuse_nodes_beside_cluster()?;
        }
        let may_be_dump = named != "-" && self.files.is_empty() && self.given().all(|option| option == "--lose");
        match (is_cluster || may_be_dump).then(|| self.import(named)) {
            Some(Ok(source)) => plain::load_losing(&source, &self.all_sets(sets), &self.losses, &kinds),
            Some(Err(errors)) if is_cluster => Err(errors),
            Some(Err(_)) | None => Input::without_compose(named, self.clone()).load(sets),
        }
    }

    /// Only the queues of a trace come without nodes.
    fn refuse_nodes_beside_cluster(&self) -> Loads<()> {
        let Some(option) = self.given().find(|option| ["--nodes", "--node-size"].contains(option)) else {
            return Ok(());
        };
        Err(vec![InputError::new(
            option,
            None,
            "",
            "cannot be used with --cluster, which has its own nodes".to_owned(),
        )])
    }

    fn kinds(&self) -> Loads<CustomKinds> {
        let kinds = CustomKinds::read(&self.kind_files)?;
        Ok(if self.has_controllers { kinds.for_real_controllers() } else { kinds })
    }

    fn size(&self) -> Value {
        self.node_size.clone().unwrap_or(json!({}))
    }

    fn all_sets(&self, sets: &[String]) -> Vec<String> {
        [&self.first_sets, sets].concat()
    }

    fn remark(&self, line: &str) {
        if let Some(note) = self.note {
            note(line);
        }
    }

    /// The scenario of a dump.
    fn import(&self, named: &str) -> Loads<Source> {
        let cluster = clustersim_import::cluster(named, &Default::default())?;
        cluster.summary.iter().chain(&cluster.warnings).for_each(|line| self.remark(line));
        Ok(cluster.source)
    }

    /// The same for a file that seems to be a dump. `None` for any other input, and after an error.
    fn import_if_dump(&self, named: &str) -> Option<Source> {
        let is_file = Path::new(named).is_file() && !clustersim_scenario::names_trace(named);
        if is_file && clustersim_import::looks_like_dump(named) { self.import(named).ok() } else { None }
    }

    fn plain<'a>(&'a self, named: &'a str, target: Target, kinds: &'a CustomKinds) -> Plain<'a> {
        let namespace = self.namespace.as_deref();
        Plain { named, recursive: self.recursive, namespace, target, losses: &self.losses, kinds }
    }

    fn load_plain(&self, plain: &Plain, sets: &[String]) -> Loads<Loaded> {
        if self.files.is_empty() { plain.load(sets) } else { plain.load_read(self.files.clone(), sets) }
    }

    /// Reads the input as a scenario or as manifests.
    fn read(&self, named: &str) -> Loads<Content> {
        let kinds = self.kinds()?;
        if !plain::names_manifests(named) {
            return Ok(Content::Scenario(find(named)?, kinds));
        }
        if let Some(cluster) = &self.cluster {
            self.refuse_nodes_beside_cluster()?;
            let source = self.import(cluster)?;
            if String::from_utf8_lossy(&source.text).contains(REDACTED) {
                self.remark(
                    "the import has masked values such as env and args, so a change of only these starts no rollout \
                     (sim whatif compares them with a dump)",
                );
            }
            return Ok(Content::Manifests { target: Target::Cluster(source), kinds, assumptions: Vec::new() });
        }
        let mut assumptions = Vec::new();
        let target = match self.fitting_nodes(named, &kinds, &mut assumptions) {
            Some(groups) => Target::Groups(groups),
            None => Target::Nodes { count: self.nodes.unwrap_or(3), size: self.size() },
        };
        Ok(Content::Manifests { target, kinds, assumptions })
    }

    /// The nodes that the manifests need, if the stated or the default ones won't do as they are.
    fn fitting_nodes(&self, named: &str, kinds: &CustomKinds, assumptions: &mut Vec<String>) -> Option<Value> {
        let trial = Plain { losses: &[], ..self.plain(named, Target::Nodes { count: 3, size: json!({}) }, kinds) };
        let objects =
            Vec::from_iter(self.load_plain(&trial, &self.first_sets).ok()?.plan.manifests().cloned().map(Arc::new));
        let demands = NodeDemands { nodes: self.nodes, node_size: self.node_size.as_ref(), grows: false };
        fitting::nodes_beyond_default(&objects, demands, !self.losses.is_empty(), assumptions)
    }
}

/// An input that has been recognised, for any number of loads with different settings.
pub struct Input {
    named: String,
    options: InputOptions,
    content: Loads<Content>,
    /// The scenario of a dump or of a run's folder. It is looked for once `content` has failed.
    converted: OnceLock<Option<Loads<Content>>>,
}

enum Content {
    Compose(ComposeFiles),
    Scenario(Source, CustomKinds),
    Manifests {
        target: Target,
        kinds: CustomKinds,
        /// What is assumed about the labels of the nodes.
        assumptions: Vec<String>,
    },
}

impl Input {
    /// Recognises any input. [`Input::load`] reports its errors.
    pub fn new(named: &str, options: InputOptions) -> Input {
        match Project::default().find(Some(named)) {
            Some(files) => Input::of(named, options, Ok(Content::Compose(files))),
            None => Input::without_compose(named, options),
        }
    }

    /// Like [`Input::new`], for a caller that has looked for a Compose project itself.
    pub fn without_compose(named: &str, options: InputOptions) -> Input {
        // A large dump would first be parsed several times as manifests.
        if let Some(source) = options.import_if_dump(named) {
            let content = options.kinds().map(|kinds| Content::Scenario(source, kinds));
            return Input { converted: OnceLock::from(None), ..Input::of(named, options, content) };
        }
        let content = options.read(named);
        Input::of(named, options, content)
    }

    fn of(named: &str, options: InputOptions, content: Loads<Content>) -> Input {
        Input { named: named.to_owned(), options, content, converted: OnceLock::new() }
    }

    /// Loads the input with these values of `--set`.
    pub fn load(&self, sets: &[String]) -> Loads<Loaded> {
        let load = |content: &Loads<Content>| self.load_content(content.as_ref().map_err(Clone::clone)?, sets);
        if let Some(Some(converted)) = self.converted.get() {
            return load(converted);
        }
        load(&self.content)
            .or_else(|errors| load(self.converted.get_or_init(|| self.convert()).as_ref().ok_or(errors)?))
    }

    fn load_content(&self, content: &Content, sets: &[String]) -> Loads<Loaded> {
        let sets = self.options.all_sets(sets);
        match content {
            Content::Compose(files) => files.load(&sets, &clustersim_base::environment::shell_variable),
            Content::Scenario(source, kinds) => self.load_scenario(source, kinds, sets),
            Content::Manifests { target, kinds, assumptions } => {
                let mut loaded =
                    self.options.load_plain(&self.options.plain(&self.named, target.clone(), kinds), &sets)?;
                if let Target::Groups(_) = target {
                    let of_room = fitting::assumed_nodes(&loaded.plan);
                    for message in std::iter::once(of_room).chain(assumptions.iter().cloned()) {
                        let file = self.named.clone();
                        let path = String::new();
                        loaded.assumptions.push(Warning { concern: Concern::Other, file, place: None, path, message });
                    }
                }
                Ok(loaded)
            }
        }
    }

    fn load_scenario(&self, source: &Source, kinds: &CustomKinds, mut sets: Vec<String>) -> Loads<Loaded> {
        let options = &self.options;
        let mut allowed = vec!["--lose"];
        if clustersim_scenario::names_trace(&source.file) {
            sets.splice(..0, trace::sets(&source.file, options.nodes, options.node_size.as_ref())?);
            if let Some(cluster) = &options.cluster {
                sets.insert(0, trace::queues(&source.file, cluster)?);
            }
            allowed.extend(["--nodes", "--node-size", "--cluster"]);
        }
        let loaded = if options.files.is_empty() {
            plain::load_losing(source, &sets, &options.losses, kinds)?
        } else {
            allowed.clear();
            plain::load_with_set_up(source, &sets, options.files.clone(), kinds)?
        };
        let Some(option) = options.given().find(|option| !allowed.contains(option)) else { return Ok(loaded) };
        let message = "is for plain manifests, and this is a scenario".to_owned();
        Err(vec![InputError::new(option, None, "", message).expecting("--set 'cluster.nodes[0].count=5'")])
    }

    /// The scenario for which an input stands that can't be read as a scenario or as manifests.
    fn convert(&self) -> Option<Loads<Content>> {
        if let Ok(Content::Compose(_)) = self.content {
            return None;
        }
        let source = match InputKind::of(&self.named)? {
            InputKind::Dump => self.options.import(&self.named),
            InputKind::RunFolder => scenario_of_run(&self.named),
            InputKind::WhatifFolder => Err(vec![kinds::misfit(&self.named, kinds::RUNNABLE)?]),
            InputKind::Scenario | InputKind::Manifests | InputKind::Compose => return None,
        };
        Some(source.and_then(|source| Ok(Content::Scenario(source, self.options.kinds()?))))
    }
}

/// Any input as a scenario, for subcommands that load it many times.
pub fn source(named: &str, options: InputOptions) -> Loads<Source> {
    let is_converted =
        Path::new(named).is_dir() || matches!(InputKind::of(named), Some(InputKind::Dump | InputKind::Manifests));
    if is_converted { Input::new(named, options).load(&[]).map(resolved) } else { find(named) }
}

/// The scenario with all its files and changes.
pub fn resolved(loaded: Loaded) -> Source {
    // The extension lets the parser choose JSON.
    Source { file: format!("{}.json", loaded.plan.name), text: loaded.resolved.into_bytes(), folder: Some(".".into()) }
}

/// The scenario that the folder of a run has.
pub fn scenario_of_run(folder: &str) -> Loads<Source> {
    find(&Path::new(folder).join(clustersim_report::SCENARIO_FILE).to_string_lossy())
}

fn find(named: &str) -> Loads<Source> {
    clustersim_scenario::find(named).map_err(|error| vec![error])
}
