//! The options of `sim run` for plain Kubernetes manifests.

use clap::Args;
use clustersim_scenario::loss::Loss;
use clustersim_scenario::{InputError, Loaded};
use clustersim_simulation::input::{Input, InputOptions};
use serde_json::{Value, json};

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
    /// Apply the manifests to this cluster instead: a dump or a scenario. For a trace: a file or a
    /// folder with the queues of Kueue.
    #[arg(long, value_name = "CLUSTER")]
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
}

impl PlainOptions {
    pub fn lowered(&self) -> InputOptions {
        let PlainOptions { nodes, node_size, cluster, recursive, namespace, lose, graph, kinds } = self.clone();
        InputOptions {
            nodes,
            node_size,
            cluster,
            recursive,
            namespace,
            losses: lose,
            first_sets: graph.before(&[]),
            kind_files: kinds.kinds,
            has_controllers: false,
            files: Vec::new(),
            note: Some(|line| eprintln!("note: {}", clustersim_base::text::printable(line))),
        }
    }

    /// The same, for a cluster to which real controllers may connect.
    pub fn with_controllers(&self) -> InputOptions {
        InputOptions { has_controllers: true, ..self.lowered() }
    }

    /// Loads a scenario, manifests, a dump, or the scenario of a run's folder.
    pub fn load(&self, named: &str, sets: &[String]) -> Result<Loaded, Vec<InputError>> {
        Input::without_compose(named, self.lowered()).load(sets)
    }

    pub fn is_recursive(&self) -> bool {
        self.recursive
    }

    /// The options that the command line has.
    pub fn given(&self) -> impl Iterator<Item = &'static str> {
        self.lowered().given()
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
