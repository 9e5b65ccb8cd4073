//! An expectation can bound any metric.

use clustersim_analysis::Analysis;
use clustersim_analysis::metrics::{Readings, figures};
use clustersim_simulator::engine::record::Record;
use serde_json::{Value, json};

use crate::program::{complaints, sim, status};
use crate::runs::{load_source, simulate_plan};

const CLUSTER: &str = "tests/answers/every-metric.yaml";

fn run(scenario: &str, bounds: &[Value], sets: &[&str]) -> Record {
    let expectations = Value::from_iter(bounds.iter().map(|metric| json!({ "atEnd": true, "metric": metric })));
    let source = clustersim_scenario::find(scenario).unwrap();
    simulate_plan(load_source(&source, &[&[&*format!("expectations={expectations}")], sets].concat()).plan)
}

#[test]
fn each_figure_of_each_kind_of_run_holds_at_its_value_and_fails_beside_it() {
    let released =
        ["host.yaml", "gpus.json", "store.json"].map(|file| format!("tests/released/0.2.0/scenarios/{file}"));
    for scenario in [CLUSTER, "tests/regress/cases/trace.yaml"].into_iter().chain(released.iter().map(String::as_str)) {
        let plain = run(scenario, &[], &[]);
        let readings = Readings::new(&Analysis::new(&plain));
        let mut bounds = Vec::new();
        for figure in figures(&[&readings]) {
            let Some(value) = figure.value_in(&readings).map(|value| value as f64 / 1e6) else { continue };
            bounds.push(json!({ "name": figure.name(), "atLeast": value, "atMost": value }));
            bounds.push(json!({ "name": figure.name(), "atLeast": value + 0.00001 }));
        }
        let record = run(scenario, &bounds, &[]);
        assert!(!bounds.is_empty() && record.digest == plain.digest, "{scenario}");
        for pair in record.expectations[..bounds.len()].chunks(2) {
            assert!(pair[0].held && pair[1].failed(), "{scenario}: {pair:?}");
        }
    }
}

#[test]
fn a_harm_that_did_not_happen_is_zero_and_a_wrong_name_fails() {
    let cases = [
        ("all.default/api.oom_kills", json!(0), true),
        ("all.default/apy.oom_kills", json!(0), false),
        ("all.default/train.slow_seconds", json!(0), false),
        ("all.restarts", json!(0), false),
        ("restarts", json!(0), false),
        ("default/train.restarts", json!(0), true),
        ("fault2.default/api.down_seconds", json!(999), false),
        ("cost", json!(999), false),
        ("latency_p99", json!("1s"), true),
        ("latency_p99", json!("1ms"), false),
        ("rollout_seconds", json!("2m"), true),
        ("gpu_utilisation", json!("9%"), false),
        ("gpu_utilisation", json!("13%"), true),
    ];
    let record = run(CLUSTER, &cases.each_ref().map(|(name, most, _)| json!({ "name": name, "atMost": most })), &[]);
    for (verdict, (_, _, expected)) in record.expectations.iter().zip(cases) {
        assert_eq!(verdict.held, expected, "{verdict:?}");
    }
    assert!(record.expectations[1].seen.contains("did you mean all.default/api.oom_kills"));
}

#[test]
fn a_rollout_that_never_ends_is_beyond_any_bound() {
    let stuck = r#"behaviours.api.images["acme/api:2"].readyAfter=1h"#;
    let record =
        run("tests/regress/cases/release.yaml", &[json!({ "name": "rollout_seconds", "atMost": "9h" })], &[stuck]);
    assert!(record.expectations[0].failed(), "{:?}", record.expectations);
}

#[test]
fn a_recovery_from_random_faults_is_not_taken_for_none() {
    let faults = r#"faults=[{"at":"1m","every":{"mtbf":"30m","repair":"2m"},"powerLoss":{"groups":["worker"]}}]"#;
    let record =
        run("node-failure", &[json!({ "name": "ready_again_after", "atMost": "9h" })], &[faults, "duration=1h"]);
    assert!(record.expectations[0].seen.contains("random faults"), "{:?}", record.expectations);
    assert!(record.expectations[0].failed());
}

#[test]
fn wrong_bounds_are_refused_before_the_run() {
    for (expectation, words) in [
        (json!({ "atEnd": true, "metric": { "name": "rolout_seconds", "atMost": 1 } }), "rollout_seconds"),
        (json!({ "by": "1m", "metric": { "name": "restarts", "atMost": 1 } }), "only at the end"),
        (json!({ "atEnd": true, "metric": { "name": "restarts" } }), "not a range"),
        (json!({ "atEnd": true, "metric": { "name": "restarts", "atMost": "5s" } }), "a number of restarts"),
    ] {
        let output = sim(".", &["run", CLUSTER, "--no-output", "--set", &format!("expectations=[{expectation}]")]);
        assert!(status(&output) == 2 && complaints(&output).contains(words), "{output:?}");
    }
}
