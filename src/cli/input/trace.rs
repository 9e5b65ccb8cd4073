//! The nodes of a trace that is an input by itself.

use clap::Args;
use clustersim_scenario::{InputError, names_trace};
use serde_json::{Value, json};

#[derive(Args)]
#[command(next_help_heading = "Traces (.csv, .tsv or .swf, also with .gz)")]
pub struct TraceNodes {
    /// The number of nodes. Default: enough for a mean load of 80 %.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=100_000))]
    pub nodes: Option<u64>,
    /// The resources of each node: cpu=32,memory=128Gi,nvidia.com/gpu=8. Default: enough for the
    /// largest pod.
    #[arg(long, value_name = "RESOURCES", value_parser = crate::plain::node_size)]
    pub node_size: Option<Value>,
}

impl TraceNodes {
    /// The options as values of `--set` for this input.
    pub fn sets(&self, named: &str) -> Result<Vec<String>, Vec<InputError>> {
        let mut sets = Vec::from_iter(self.nodes.map(|count| format!("trace.nodeCount={count}")));
        if let Some(size) = &self.node_size {
            sets.push(format!("trace.nodeSize={}", of_trace(size).map_err(|error| vec![error])?));
        }
        if !sets.is_empty() && !names_trace(named) {
            let message = "--nodes and --node-size are for a trace, and this is none".to_owned();
            return Err(vec![
                InputError::new(named, None, "", message).expecting("a file ending in .csv, .tsv or .swf"),
            ]);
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
        words
    }
}

fn resources(size: &Value) -> impl Iterator<Item = (&String, &Value)> {
    [size, &size["extended"]].into_iter().filter_map(Value::as_object).flatten().filter(|(name, _)| *name != "extended")
}

/// The field `trace.nodeSize` for the `capacity` of a node group.
fn of_trace(size: &Value) -> Result<Value, InputError> {
    let mut of_trace = json!({});
    for (name, amount) in resources(size) {
        match (name.as_str(), amount.as_str().and_then(|text| text.parse::<u64>().ok())) {
            ("cpu" | "memory", _) => of_trace[name] = amount.clone(),
            (_, Some(gpus)) if name.ends_with("/gpu") => of_trace["gpus"] = gpus.into(),
            _ => {
                let error = InputError::new("--node-size", None, name, "this is not valid for a trace".to_owned());
                return Err(error.expecting("cpu, memory, or a whole number of nvidia.com/gpu"));
            }
        }
    }
    Ok(of_trace)
}
