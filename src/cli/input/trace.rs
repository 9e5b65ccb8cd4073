//! The nodes and the queues of a trace that is an input by itself.

use clap::Args;
use clustersim_scenario::InputError;
use clustersim_simulation::input::trace::{self, resources};
use serde_json::Value;

#[derive(Args)]
#[command(next_help_heading = "Traces (.csv, .tsv or .swf, also with .gz)")]
pub struct TraceNodes {
    /// The number of nodes for a trace. Other inputs don't take this option. Default: enough for a
    /// mean load of 80 %.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=100_000))]
    pub nodes: Option<u64>,
    /// The resources of each node for a trace: cpu=32,memory=128Gi,nvidia.com/gpu=8. Default:
    /// enough for the largest pod.
    #[arg(long, value_name = "RESOURCES", value_parser = crate::plain::node_size)]
    pub node_size: Option<Value>,
    /// A file or a folder with the queues of Kueue, in which the jobs of a trace wait.
    #[arg(long, value_name = "MANIFESTS")]
    pub cluster: Option<String>,
}

impl TraceNodes {
    /// The options as values of `--set` for this input.
    pub fn sets(&self, named: &str) -> Result<Vec<String>, Vec<InputError>> {
        let mut sets = trace::sets(named, self.nodes, self.node_size.as_ref())?;
        if let Some(cluster) = &self.cluster {
            sets.push(trace::queues(named, cluster)?);
        }
        Ok(sets)
    }

    /// The options as they can be typed again, each after a blank.
    pub fn words(&self) -> String {
        let mut words = String::from_iter(self.nodes.map(|count| format!(" --nodes {count}")));
        if let Some(size) = &self.node_size {
            let parts = resources(size).map(|(name, amount)| format!("{name}={}", amount.as_str().unwrap_or_default()));
            words += &format!(" --node-size {}", Vec::from_iter(parts).join(","));
        }
        words.extend(
            self.cluster.iter().map(|cluster| format!(" --cluster {}", clustersim_base::text::quoted(cluster))),
        );
        words
    }
}
