//! `--scale`: other numbers of replicas, for which the search finds the nodes.

use clustersim_base::{Duration, SortedMap};
use clustersim_manifest::InputError;
use clustersim_objects::{Key, Kind, Object, Reference};
use clustersim_scenario::Loaded;
use clustersim_scenario::units::format_duration;
use serde_json::{Value, json};

use clustersim_whatif::change::{Change, find};

/// The time for a step to create the workload.
const PAUSE: Duration = Duration::from_secs(10);

/// The settings that scale the workloads after the scenario's own steps, and expect their pods. A
/// quota that refuses the pods must not make the nodes look sufficient.
pub fn settings(loaded: &Loaded, changes: &[Change]) -> Result<Vec<String>, InputError> {
    let scenario: Value = serde_json::from_str(&loaded.resolved).expect("a resolved scenario is JSON");
    let (plan, count) = (&loaded.plan, |field: &str| scenario[field].as_array().map_or(0, Vec::len));
    let objects: SortedMap<Key, &Object> = plan.manifests().map(|object| (object.key(), object)).collect();
    let last = plan.steps.last().map_or(Duration::ZERO, |step| step.at.since(plan.start));
    let at = format_duration((last + PAUSE).min(plan.duration));
    let mut sizes = SortedMap::new();
    for change in changes {
        let Change::Scale { object, replicas } = change else { continue };
        let key = find(&objects, object, Kind::is_scalable);
        sizes.insert(key.map_err(|error| InputError { file: change.flag().to_owned(), ..error })?, *replicas);
    }
    let mut sets = Vec::new();
    for (number, (key, replicas)) in sizes.iter().enumerate() {
        let (workload, description) = (Reference::to(key), format!("{key} has {replicas} pods"));
        let step = json!({ "at": at, "scale": { "workload": workload, "replicas": replicas } });
        let pods = json!({ "workload": workload, "state": "exists", "atLeast": replicas });
        let expectation = json!({ "atEnd": true, "description": description, "pods": pods });
        sets.push(format!("steps[{}]={step}", count("steps") + number));
        sets.push(format!("expectations[{}]={expectation}", count("expectations") + number));
    }
    Ok(sets)
}
