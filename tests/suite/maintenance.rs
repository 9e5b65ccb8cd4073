//! The steps `replaceNodes`, `restart` and `taint`, and the expectations about restarts, reasons of
//! waiting pods and a minimum of failed requests.

use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::record::{Kind, Record, What};
use serde_json::{Value, json};

use crate::runs::{self, facts_after, is_about, object_name};

fn with_steps(steps: Value, more: &[&str]) -> Record {
    let steps = format!("steps={steps}");
    runs::simulate("tests/whatif/small.yaml", 1, &[&[steps.as_str()], more].concat(), Options::default())
}

/// `+NAME` for each object of the kind that was created in the run, and `-NAME` for each removal.
fn turnover(record: &Record, kind: Kind) -> Vec<String> {
    let facts = facts_after(record, record.scenario.start, move |entry| is_about(entry, kind));
    let changes = facts.filter_map(|entry| match entry.fact.what {
        What::Created { .. } => Some(format!("+{}", object_name(entry))),
        What::Removed { .. } => Some(format!("-{}", object_name(entry))),
        _ => None,
    });
    changes.collect()
}

fn held(record: &Record) -> Vec<bool> {
    record.expectations.iter().map(|verdict| verdict.held).collect()
}

fn replace(surge: u64) -> Value {
    json!([{ "at": "10s", "replaceNodes": { "selector": "pool=general", "surge": surge, "provisioningDelay": "5s" } }])
}

#[test]
fn the_surge_decides_how_many_nodes_join_before_one_is_removed() {
    for (surge, order) in [(0, "-+-+-+"), (1, "+-+-+-"), (3, "+++---")] {
        let record =
            with_steps(replace(surge), &[r#"expectations=[{"always":{},"pods":{"workload":"web","atLeast":2}}]"#]);
        assert!(record.held(), "{surge}: {:?} {:?}", record.unfinished, record.expectations);
        assert_eq!(turnover(&record, Kind::Node).iter().map(|change| &change[..1]).collect::<String>(), order);
        let zones: String = record.scenario.nodes.iter().map(|node| &*node.zone).collect();
        assert_eq!(zones, "abcabc");
    }
    assert_eq!(with_steps(replace(2), &[]), with_steps(replace(2), &[]));
}

#[test]
fn a_pause_stands_between_two_nodes_but_not_at_either_end() {
    for surge in [0, 1] {
        let takes = |pause: &str| {
            let mut steps = replace(surge);
            steps[0]["replaceNodes"]["pause"] = pause.into();
            let record = with_steps(steps, &["duration=15m"]);
            record.step_ends().next().unwrap().1.since(record.scenario.start).as_secs()
        };
        assert!((230..=250).contains(&(takes("2m") - takes("0s"))), "surge {surge}");
    }
}

#[test]
fn a_budget_stops_the_replacement_of_nodes() {
    let strict = "workload[2].manifest.spec.minAvailable=3";
    let record = with_steps(replace(1), &[strict]);
    assert_eq!(turnover(&record, Kind::Node), ["+worker-1-new"]);
    let reason = &record.unfinished[0].reason;
    assert!(
        reason.starts_with("0 of 3 nodes replaced") && reason.contains("PodDisruptionBudget default/web"),
        "{reason}"
    );
    let record = with_steps(replace(2), &[strict, "steps[0].replaceNodes.drainTimeout=20s"]);
    assert_eq!(record.failed_steps.len(), 1);
    assert!(record.failed_steps[0].reason.contains("global timeout"));
}

#[test]
fn a_restart_loses_requests_unless_a_command_sleeps_before_the_end() {
    let steps = || json!([{ "at": "10s", "restart": { "workload": "web" } }]);
    let traffic = r#"traffic=[{"service":"web","rate":"40/s","start":"8s","end":"30s"}]"#;
    let fails = r#"expectations=[{"atEnd":true,"failedRequests":{"atLeast":"0.1%"}}]"#;
    let record = with_steps(steps(), &[traffic, fails]);
    assert_eq!((turnover(&record, Kind::Pod).len(), held(&record)), (6, vec![false]));
    let no_hook = "workload[0].manifest.spec.template.spec.containers[0].lifecycle={}";
    assert_eq!(held(&with_steps(steps(), &[traffic, fails, no_hook])), [true]);
}

#[test]
fn a_taint_evicts_pods_and_keeps_them_pending_until_it_is_removed() {
    let taint = |at: &str, remove: bool| json!({ "at": at, "taint": { "node": "worker-1", "key": "repair", "effect": "NoExecute", "remove": remove } });
    let pending = |by: &str, reason: &str| json!({ "by": by, "pods": { "workload": "web", "state": "pending", "reason": reason, "atLeast": 1 } });
    let expectations = json!([pending("30s", "taint"), pending("30s", "memory"), pending("70s", "taint")]);
    let large = "workload[0].manifest.spec.template.spec.containers[0].resources.requests.cpu=1500m";
    let steps = json!([taint("10s", false), taint("40s", true), taint("80s", true)]);
    let record = with_steps(steps, &[large, &format!("expectations={expectations}")]);
    assert_eq!(held(&record), [true, false, false]);
    let failures: Vec<&str> = record.failed_steps.iter().map(|step| &*step.reason).collect();
    assert_eq!(failures, ["taint \"repair:NoExecute\" not found"]);
}

#[test]
fn restarts_still_count_when_their_pods_are_gone() {
    let restarts = |by: &str| json!({ "by": by, "restarts": { "workload": "web", "atLeast": 3, "atMost": 3 } });
    let expectations = format!("expectations={}", json!([restarts("20s"), restarts("2m")]));
    let crashes = r#"behaviours={"web":{"exitsAfter":{"constant":"40s"},"exitCode":1}}"#;
    let steps = json!([{ "at": "70s", "scale": { "workload": "web", "replicas": 0 } }]);
    assert_eq!(held(&with_steps(steps, &[crashes, &expectations])), [false, true]);
}
