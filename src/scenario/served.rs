//! Turns a scenario into one that `sim serve` can serve.

use clustersim_base::Time;
use clustersim_manifest::InputError;
use serde_json::{Value, json};

use super::{Loaded, Source};

/// The name of the journal in the folder of a served run.
pub const JOURNAL: &str = "journal.jsonl";

/// The scenario with the field `served`. `without` names further components that don't run. `now`
/// is the time of day; it is reached when the cluster has warmed up, unless the scenario has a
/// start time.
pub fn open(loaded: &Loaded, without: &[String], now: Time) -> Result<Loaded, Vec<InputError>> {
    loaded.needs_cluster("serve").map_err(|error| vec![error])?;
    let plan = &loaded.plan;
    if plan.is_etcd_only() {
        let message = format!("\"{}\" has no API server: there is nothing to serve", plan.name);
        return Err(vec![InputError::new("scenario", None, "", message).expecting("a cluster with Kubernetes")]);
    }
    let mut scenario = parsed(&loaded.resolved);
    if scenario["startTime"].is_null() {
        let start = Time::from_nanos(now.nanos().saturating_sub(plan.warm_up().nanos())).truncate_to_second();
        scenario["startTime"] = start.to_rfc3339().into();
    }
    let mut off = scenario["served"]["without"].as_array().cloned().unwrap_or_default();
    off.extend(without.iter().map(|name| json!(name)));
    scenario["served"]["without"] = off.into();
    load(&scenario, "--without")
}

fn parsed(resolved: &str) -> Value {
    serde_json::from_str(resolved).expect("a resolved scenario is JSON")
}

/// Loads a valid scenario after a change. Errors are attributed to `changed_by`.
fn load(scenario: &Value, changed_by: &str) -> Result<Loaded, Vec<InputError>> {
    let source = Source { file: "served.json".to_owned(), text: scenario.to_string().into(), folder: None };
    let of_change = |error| InputError { file: changed_by.to_owned(), place: None, path: String::new(), ..error };
    super::load(&source, &[]).map_err(|errors| errors.into_iter().map(of_change).collect())
}
