//! The options of `sim run` for plain Kubernetes manifests.

use std::sync::OnceLock;

use clap::Args;
use clustersim_manifest::{Concern, Warning};
use clustersim_objects::imported::REDACTED;
use clustersim_scenario::loss::Loss;
use clustersim_scenario::plain::{self, Plain, Target};
use clustersim_scenario::{InputError, Loaded, Source};
use clustersim_whatif::change::assumed::{Demands, nodes_beyond_default};
use serde_json::{Value, json};

use crate::input::trace::TraceNodes;

/// The cluster on which manifests run, and what happens to it.
#[derive(Args, Clone, Default)]
#[command(next_help_heading = "Kubernetes manifests")]
pub struct PlainOptions {
    /// The number of nodes, which are spread over the zones a, b and c. Default 3, or as many as
    /// the manifests need. A trace gets one zone, and enough nodes for a mean load of 80 %.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=100_000))]
    nodes: Option<u64>,
    /// The resources of each node: cpu=8,memory=32Gi,nvidia.com/gpu=1. Default
    /// cpu=4,memory=16Gi,pods=110. Without this and --nodes, the nodes grow with the manifests.
    /// For a trace, the default suits its largest pod.
    #[arg(long, value_name = "RESOURCES", value_parser = node_size)]
    node_size: Option<Value>,
    /// Apply the manifests to this cluster instead: a dump or a scenario.
    #[arg(long, value_name = "CLUSTER", conflicts_with_all = ["nodes", "node_size"])]
    cluster: Option<String>,
    /// Also read the subfolders of a folder.
    #[arg(long, short = 'R')]
    recursive: bool,
    /// The namespace of manifests that name none.
    #[arg(long, short = 'n', value_name = "NAME", value_parser = super::whatif::namespace)]
    namespace: Option<String>,
    /// Let machines lose power permanently: node/worker-1@3m, zone/a or rack/a-rack-1. TIME counts
    /// from the start of the run. Default: 3m; with --cluster, 150s after the manifests are
    /// applied. Can be repeated, and works with scenarios, too.
    #[arg(long, value_name = "WHAT[@TIME]", value_parser = Loss::parse)]
    lose: Vec<Loss>,
    #[command(flatten)]
    graph: super::graph::GraphFiles,
    #[command(flatten)]
    kinds: super::input::custom_kinds::KindFiles,
    /// Set by `sim serve`, where the real controller of a custom kind may connect.
    #[arg(skip)]
    has_controllers: bool,
}

/// Loads an input with these values of `--set`.
pub type Loader<'a> = Box<dyn Fn(&[String]) -> Result<Loaded, Vec<InputError>> + Sync + 'a>;

impl PlainOptions {
    /// The defaults, for a cluster to which real controllers connect.
    pub fn with_controllers() -> PlainOptions {
        PlainOptions { has_controllers: true, ..PlainOptions::default() }
    }

    /// Loads a scenario, manifests, a dump, or the scenario of a run's folder.
    pub fn load(&self, named: &str, sets: &[String]) -> Result<Loaded, Vec<InputError>> {
        self.loader(named)(sets)
    }

    /// Reads a scenario or a cluster once, for any number of loads with different settings.
    pub fn loader<'a>(&'a self, named: &'a str) -> Loader<'a> {
        let direct = self.direct_loader(named);
        let converted = OnceLock::new();
        Box::new(move |sets| {
            let source = match converted.get() {
                Some(Some(source)) => source,
                Some(None) | None => match direct.as_ref().map_err(Clone::clone).and_then(|load| load(sets)) {
                    Ok(loaded) => return Ok(loaded),
                    Err(errors) => converted.get_or_init(|| super::input::converted(named)).as_ref().ok_or(errors)?,
                },
            };
            self.load_scenario(source.as_ref().map_err(Clone::clone)?, sets)
        })
    }

    fn load_scenario(&self, source: &Source, sets: &[String]) -> Result<Loaded, Vec<InputError>> {
        let mut sets = self.graph.before(sets);
        let mut allowed = vec!["--lose"];
        if clustersim_scenario::names_trace(&source.file) {
            sets.splice(..0, TraceNodes { nodes: self.nodes, node_size: self.node_size.clone() }.sets(&source.file)?);
            allowed.extend(["--nodes", "--node-size"]);
        }
        let loaded = plain::load_losing(source, &sets, &self.lose)?;
        let Some(option) = self.given().find(|option| !allowed.contains(option)) else { return Ok(loaded) };
        let message = "is for plain manifests, and this is a scenario".to_owned();
        Err(vec![InputError::new(option, None, "", message).expecting("--set 'cluster.nodes[0].count=5'")])
    }

    /// Reads the input as a scenario or as manifests.
    fn direct_loader<'a>(&'a self, named: &'a str) -> Result<Loader<'a>, Vec<InputError>> {
        let kinds = self.kinds.read()?;
        if !plain::names_manifests(named) {
            let source = clustersim_scenario::find(named).map_err(|error| vec![error])?;
            return Ok(Box::new(move |sets| self.load_scenario(&source, sets)));
        }
        let target = match &self.cluster {
            Some(cluster) => {
                let cluster = clustersim_import::cluster(cluster, &Default::default())?;
                for line in cluster.summary.iter().chain(&cluster.warnings) {
                    eprintln!("note: {}", clustersim_base::text::printable(line));
                }
                if String::from_utf8_lossy(&cluster.source.text).contains(REDACTED) {
                    eprintln!(
                        "note: the import has masked values such as env and args, so a change of only these starts \
                         no rollout (sim whatif compares them with a dump)"
                    );
                }
                Target::Cluster(cluster.source)
            }
            None => Target::Nodes { count: self.nodes.unwrap_or(3), size: self.node_size.clone().unwrap_or(json!({})) },
        };
        let plain = Plain {
            named,
            recursive: self.recursive,
            namespace: self.namespace.as_deref(),
            target,
            losses: &self.lose,
        };
        let load = move |plain: &Plain, sets: &[String]| {
            if self.has_controllers && !self.kinds.is_given() {
                plain.load(&self.graph.before(sets))
            } else {
                super::input::custom_kinds::load(plain, &kinds, &self.graph.before(sets))
            }
        };
        let mut of_labels = Vec::new();
        let Some(nodes) = self.fitting_cluster(&plain, &load, &mut of_labels) else {
            return Ok(Box::new(move |sets| load(&plain, sets)));
        };
        let plain = Plain { target: Target::Groups(nodes), ..plain };
        Ok(Box::new(move |sets| {
            let mut loaded = load(&plain, sets)?;
            let of_room = super::input::cluster::assumed_nodes(&loaded.plan);
            for message in std::iter::once(of_room).chain(of_labels.iter().cloned()) {
                let (file, path) = (named.to_owned(), String::new());
                loaded.assumptions.push(Warning { concern: Concern::Other, file, place: None, path, message });
            }
            Ok(loaded)
        }))
    }

    /// The nodes that the manifests need, if the stated or the default ones won't do as they are.
    fn fitting_cluster(
        &self,
        plain: &Plain,
        load: &impl Fn(&Plain, &[String]) -> Result<Loaded, Vec<InputError>>,
        assumptions: &mut Vec<String>,
    ) -> Option<Value> {
        if self.cluster.is_some() {
            return None;
        }
        let trial = Plain { target: Target::Nodes { count: 3, size: json!({}) }, losses: &[], ..*plain };
        let objects = Vec::from_iter(load(&trial, &[]).ok()?.plan.manifests().cloned().map(std::sync::Arc::new));
        let node_size = self.node_size.as_ref();
        let demands = Demands { applied: &[], namespace: plain.namespace, nodes: self.nodes, node_size, grows: false };
        nodes_beyond_default(&objects, demands, !self.lose.is_empty(), assumptions)
    }

    /// Like [`PlainOptions::load`], but also reads a dump. Without a name, the cluster is empty.
    pub fn load_cluster(&self, named: Option<&str>, sets: &[String]) -> Result<Loaded, Vec<InputError>> {
        let Some(named) = named.or(self.cluster.as_deref()) else {
            let size = self.node_size.clone().unwrap_or(json!({}));
            return plain::load_losing(&plain::empty_cluster(self.nodes.unwrap_or(3), &size), sets, &self.lose);
        };
        let is_cluster = self.cluster.as_deref() == Some(named);
        let may_be_dump = named != "-" && self.given().all(|option| option == "--lose");
        let cluster = (is_cluster || may_be_dump).then(|| clustersim_import::cluster(named, &Default::default()));
        match cluster {
            Some(Ok(cluster)) => {
                cluster.summary.iter().chain(&cluster.warnings).for_each(|line| eprintln!("note: {line}"));
                plain::load_losing(&cluster.source, &self.graph.before(sets), &self.lose)
            }
            Some(Err(errors)) if is_cluster => Err(errors),
            Some(Err(_)) | None => PlainOptions { has_controllers: true, ..self.clone() }.load(named, sets),
        }
    }

    /// The options that the command line has.
    pub fn given(&self) -> impl Iterator<Item = &'static str> {
        let options = [
            ("--nodes", self.nodes.is_some()),
            ("--node-size", self.node_size.is_some()),
            ("--cluster", self.cluster.is_some()),
            ("--recursive", self.recursive),
            ("--namespace", self.namespace.is_some()),
            ("--lose", !self.lose.is_empty()),
        ];
        options.into_iter().filter_map(|(option, is_given)| is_given.then_some(option))
    }
}

/// Parses `cpu=8,memory=32Gi` into the `capacity` of a group of nodes.
pub fn node_size(text: &str) -> Result<Value, String> {
    let mut size = json!({});
    for part in text.split(',') {
        let (name, amount) = part.trim().split_once('=').ok_or("expected NAME=AMOUNT, as in cpu=8,memory=32Gi")?;
        match name {
            "cpu" | "memory" => size[name] = amount.into(),
            "pods" => size[name] = amount.parse::<u64>().map_err(|_| "pods must be a whole number")?.into(),
            "ephemeral-storage" => size["ephemeralStorage"] = amount.into(),
            _ if name.contains('/') => size["extended"][name] = amount.into(),
            _ => {
                let known = ["cpu", "memory", "pods", "ephemeral-storage"];
                let near = clustersim_manifest::suggestion(name, known);
                return Err(format!("expected {}, or a name such as nvidia.com/gpu{near}", known.join(", ")));
            }
        }
    }
    Ok(size)
}
