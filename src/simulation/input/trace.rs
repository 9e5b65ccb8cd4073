//! The nodes and the queues of a trace that is an input by itself.

use clustersim_scenario::manifest_files::{self, ManifestFile};
use clustersim_scenario::{InputError, names_trace};
use serde_json::{Value, json};

/// `--nodes` and `--node-size` as values of `--set` for this input.
pub fn sets(named: &str, nodes: Option<u64>, node_size: Option<&Value>) -> Result<Vec<String>, Vec<InputError>> {
    let mut sets = Vec::from_iter(nodes.map(|count| format!("trace.nodeCount={count}")));
    if let Some(size) = node_size {
        sets.push(format!("trace.nodeSize={}", of_trace(size).map_err(|error| vec![error])?));
    }
    if !sets.is_empty() && !names_trace(named) {
        let message = "--nodes and --node-size are for a trace, and this is none".to_owned();
        return Err(vec![InputError::new(named, None, "", message).expecting("a file ending in .csv, .tsv or .swf")]);
    }
    Ok(sets)
}

/// `--cluster` as a value of `--set` for a trace: the manifests of its queues are its workload.
pub fn queues(named: &str, cluster: &str) -> Result<String, Vec<InputError>> {
    if !names_trace(named) {
        let message = "here, --cluster is for a trace, and this is none".to_owned();
        return Err(vec![InputError::new(named, None, "", message).expecting("a file ending in .csv, .tsv or .swf")]);
    }
    let files = manifest_files::read(cluster, true)?;
    let has_namespace = |file: &&ManifestFile| {
        file.objects().any(|it| it.get("kind").and_then(|kind| kind.as_str()) == Some("Namespace"))
    };
    let (first, others): (Vec<_>, Vec<_>) = files.iter().partition(has_namespace);
    let entries = first.into_iter().chain(others).map(|file| json!({ "file": file.shown }));
    Ok(format!("workload={}", Value::from_iter(entries)))
}

/// The amounts in the `capacity` of a node group, by the names of their resources.
pub fn resources(size: &Value) -> impl Iterator<Item = (&String, &Value)> {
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
