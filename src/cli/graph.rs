//! `sim graph`: the calls and entries of an application.

use std::path::PathBuf;

use clap::Args;
use clustersim_base::text::printable;
use clustersim_scenario::graph::{Application, short_name};
use clustersim_scenario::{InputError, Loaded};

use super::input::cluster::Wanted;
use super::{Outcome, print_data, print_errors, print_out};

/// Show which workload calls which Service, and where users enter.
///
/// Calls come from variables, commands, arguments and ConfigMaps, and from the results of
/// Prometheus queries. Entries come from Ingresses, routes and Services with an outside address.
/// The output never has the value of a setting.
#[derive(Args)]
#[command(after_help = "\
Exit status: 0 the graph was read; 2 the input is wrong; 3 the file can't be written.

Examples:
  sim graph k8s/
  sim graph dump.yaml --graph istio.json -o graph.yaml
  sim whatif k8s/ --graph graph.yaml --each node

The queries, for /api/v1/query or /api/v1/query_range:
  sum by (client, server) (rate(traces_service_graph_request_total[5m]))
  sum by (source_workload, source_workload_namespace, destination_service_name,
    destination_service_namespace) (rate(istio_requests_total{reporter=\"source\"}[5m]))
  sum by (deployment, namespace, dst_service, dst_namespace)
    (rate(response_total{direction=\"outbound\"}[5m]))")]
pub struct Graph {
    /// Plain manifests (a file, a folder or -), a dump, or a scenario.
    cluster: String,
    #[command(flatten)]
    files: GraphFiles,
    #[command(flatten)]
    kinds: super::input::custom_kinds::KindFiles,
    /// Write the graph to this file, to correct it and pass it to --graph. - is standard output.
    #[arg(long, short, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Print JSON instead of text.
    #[arg(long)]
    json: bool,
    /// Also read the subfolders of a folder with manifests.
    #[arg(long, short = 'R')]
    recursive: bool,
    /// The namespace of manifests that name none.
    #[arg(long, short = 'n', value_name = "NAME", value_parser = super::whatif::namespace)]
    namespace: Option<String>,
}

#[derive(Args, Clone, Default)]
pub struct GraphFiles {
    /// Read calls, entry points and load from a file of `sim graph -o`, or from the JSON result of
    /// a Prometheus query. Can be repeated.
    #[arg(long, value_name = "FILE")]
    graph: Vec<String>,
}

impl GraphFiles {
    /// The values of `--set` with which a scenario reads these files, and then these others.
    pub fn before(&self, sets: &[String]) -> Vec<String> {
        let set = |file: &String| format!("graph.files[+]={}", serde_json::Value::from(file.as_str()));
        self.graph.iter().map(set).chain(sets.iter().cloned()).collect()
    }
}

impl Graph {
    pub fn run(self) -> Outcome {
        let loaded = match self.load() {
            Ok(loaded) => loaded,
            Err(errors) => return print_errors(&errors),
        };
        let graph = loaded.graph.completed(&Application::new(&mut loaded.plan.manifests()));
        if let Some(path) = &self.out {
            if path.as_os_str() == "-" {
                print_data(&graph.to_file());
                return Outcome::Held;
            } else if let Err(outcome) = super::files::write_named(path, graph.to_file().as_bytes()) {
                return outcome;
            }
        }
        let graph = graph.with_assumed_needs();
        if self.json {
            print_out(&format!("{:#}\n", graph.to_report()));
            return Outcome::Held;
        }
        let entry = |(key, ways): (_, &Vec<String>)| {
            let gates = Vec::from_iter(graph.gates.get(key).into_iter().flatten().map(|it| short_name(it, "")));
            let behind = if gates.is_empty() { String::new() } else { format!(" (behind {})", gates.join(", ")) };
            format!("{} {}{behind}", short_name(key, ""), ways.join(", "))
        };
        let peak = |(key, curve): (_, &Vec<(_, u64)>)| {
            let most = curve.iter().map(|point| point.1).max().unwrap_or(0);
            format!("{} up to {}/s", short_name(key, ""), most as f64 / 1e3)
        };
        let mut lines = vec![graph.size()];
        for (title, items) in [
            ("Entry points", Vec::from_iter(graph.entries.iter().map(entry))),
            ("Calls", graph.call_lines()),
            ("Load", graph.load.iter().map(peak).collect()),
            ("Cycles that never start cold", graph.cycles().iter().map(|cycle| cycle.words()).collect()),
            ("Services without a known caller", graph.without_caller().iter().map(|it| short_name(it, "")).collect()),
        ] {
            lines.extend((!items.is_empty()).then(|| format!("{title}:")));
            lines.extend(items.iter().map(|item| format!("  {}", item.trim_end())));
        }
        print_out(&lines.iter().map(|line| format!("{}\n", printable(line))).collect::<String>());
        Outcome::Held
    }

    fn load(&self) -> Result<Loaded, Vec<InputError>> {
        let namespace = self.namespace.as_deref();
        let demands = clustersim_whatif::change::assumed::Demands {
            applied: &[],
            namespace,
            nodes: None,
            node_size: None,
            grows: true,
        };
        let wanted = Wanted {
            named: &self.cluster,
            kinds: &self.kinds.read()?,
            complete: false,
            verbose: false,
            recursive: self.recursive,
            namespace,
            nodes: None,
            node_size: None,
            release: None,
            demands: Some(demands),
        };
        let cluster = wanted.read()?;
        let loaded = clustersim_scenario::load(&cluster.source, &self.files.before(&[]))?;
        loaded.needs_cluster("show").map_err(|error| vec![error])?;
        let gaps = cluster.manifests.iter().flat_map(|it| &it.gaps).map(|gap| gap.summary.clone());
        let own = loaded.warnings.iter().filter(|it| it.path.starts_with("graph")).map(|it| it.message.clone());
        let of_dump = cluster.warnings.iter().filter(|_| cluster.manifests.is_none()).cloned();
        gaps.chain(of_dump).chain(own).for_each(|warning| eprintln!("warning: {}", printable(&warning)));
        Ok(loaded)
    }
}
