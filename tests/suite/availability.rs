//! Long runs agree with the formulas of reliability theory, and their reports stay small.

use clustersim_analysis::Analysis;
use clustersim_analysis::metrics::{Readings, figures};
use clustersim_base::SortedMap;
use clustersim_scenario::Source;
use clustersim_simulator::engine::record::Record;
use serde_json::{Value, json};

use crate::runs::{load_source, simulate_plan};

const DAYS: f64 = 200.0;
const SECONDS: f64 = DAYS * 86_400.0;

/// Three nodes that fail independently. Each has one pod, which is never replaced elsewhere. A
/// PodDisruptionBudget requires two of them.
fn three_replicas(every: Value, traffic: Value) -> Record {
    let labels = json!({ "app": "web" });
    let object = |api_version: &str, kind: &str, spec: Value| json!({ "manifest": { "apiVersion": api_version, "kind": kind, "metadata": { "name": "web" }, "spec": spec } });
    let template =
        json!({ "metadata": { "labels": labels }, "spec": { "containers": [{ "name": "main", "image": "web:1" }] } });
    let scenario = json!({
        "version": 1, "name": "replicas", "duration": format!("{DAYS}d"), "initial": "running",
        "cluster": { "nodes": [{ "name": "worker", "count": 3 }] },
        "workload": [
            object("apps/v1", "DaemonSet", json!({ "selector": { "matchLabels": labels }, "template": template })),
            object("v1", "Service", json!({ "selector": labels, "ports": [{ "port": 80 }] })),
            object("policy/v1", "PodDisruptionBudget", json!({ "selector": { "matchLabels": labels }, "minAvailable": 2 })),
        ],
        "traffic": traffic,
        "faults": [{ "at": "5m", "every": every, "powerLoss": { "groups": ["worker"] } }],
    });
    let source = Source { file: "replicas.json".to_owned(), text: scenario.to_string().into_bytes(), folder: None };
    simulate_plan(load_source(&source, &[]).plan)
}

/// The figures of a run, by the names of their metrics.
fn metrics(record: &Record) -> SortedMap<String, f64> {
    let readings = Readings::new(&Analysis::new(record));
    let mut all = SortedMap::new();
    for figure in figures(&[&readings]) {
        if let (Some(name), Some(value)) = (figure.name().strip_prefix("all.default/web."), figure.value_in(&readings))
        {
            all.insert(name.to_owned(), value as f64 / 1e6);
        }
    }
    all
}

#[track_caller]
fn assert_near(measured: f64, expected: f64, share: f64) {
    assert!((measured - expected).abs() <= share * expected, "{measured} is not within {share} of {expected}");
}

#[test]
fn a_dead_replica_fails_its_share_of_the_requests_until_it_is_detected() {
    let every = json!({ "mtbf": "10d", "repair": { "constant": "10m" } });
    let record = three_replicas(every, json!([{ "service": "web", "rate": "30/s" }]));
    let metrics = metrics(&record);
    let faults = record.scenario.faults.len() as f64;
    // The grace period of 50 s counts from the last Lease, which is 5 s old on average. The next
    // pass of the monitor comes 2.5 s later.
    let detection = 50.0 - 5.0 + 2.5;
    assert_near(metrics["failed_requests"], faults * detection * 30.0 / 3.0, 0.04);
    assert_eq!(metrics["incidents"], faults);
    // An incident counts whole seconds, which adds one on average.
    assert_near((1.0 - metrics["availability"] / 100.0) * SECONDS, faults * (detection + 1.0), 0.04);
    assert_eq!(metrics["workload_availability"], 100.0);

    let analysis = Analysis::new(&record);
    assert_near(analysis.model.traffic[0].sum(|bucket| bucket.sent) as f64, 30.0 * SECONDS, 0.001);
    assert!((analysis.model.traffic[0].buckets.len() as f64) < 300.0 * faults);
    let summary = clustersim_report::summary::summary(&analysis, false);
    assert!(summary.lines().nth(2).unwrap().starts_with("default/web was available 99.98"), "{summary}");
    assert!(summary.lines().count() < 30, "{summary}");
}

#[test]
fn k_of_n_independent_replicas_with_repair_follow_the_binomial_distribution() {
    let metrics = metrics(&three_replicas(json!({ "mtbf": "12h", "repair": { "exponential": "12h" } }), json!([])));
    // Each replica is down half of the time. The tolerances are three standard deviations.
    let down = 0.5;
    let none = down * down * down;
    let fewer_than_two = none + 3.0 * down * down * (1.0 - down);
    assert_near(1.0 - metrics["workload_availability"] / 100.0, none, 0.35);
    assert_near(metrics["below_budget_seconds"] / SECONDS, fewer_than_two, 0.15);
    // An incident ends with the first of three repairs, after 4 hours on average.
    assert_near(metrics["workload_incidents"], none * DAYS * 24.0 / 4.0, 0.3);
    assert_near(metrics["availability"], metrics["workload_availability"], 0.001);
}
