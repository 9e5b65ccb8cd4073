//! Ordinary inputs on the edges of assertions. `convergence::instants` draws more of them.

use std::process::{Command, Stdio};

use clustersim_objects::Kind;
use clustersim_simulator::engine::Options;
use clustersim_simulator::host::sim::Run;
use serde_json::{Value, json};

use crate::program::{SIM, complaints, printed, sim, status};
use crate::runs::load;

const SHUTDOWN: &str = "tests/panics/hook-as-long-as-shutdown.json";

/// The ready pods and the failed steps at the end of a run. All invariants must hold.
fn outcome(sets: &[&str]) -> (usize, usize) {
    let mut run = Run::new(load(SHUTDOWN, sets).plan, Options::default());
    run.run_until(run.end());
    let pods = run.engine.actors.observer().truth().select(|stored| stored.key.kind() == Kind::Pod);
    let ready = pods.iter().filter(|stored| stored.object.as_pod().unwrap().is_ready()).count();
    let record = run.finish();
    assert!(record.violations.is_empty(), "{sets:?}: {:?}", record.violations);
    (ready, record.failed_steps.len())
}

#[test]
fn a_node_reboots_if_a_hook_ends_with_the_grace_period_of_its_shutdown() {
    for seed in ["seed=1", "seed=2", "seed=3"] {
        assert_eq!(outcome(&[seed, "duration=4m"]), (8, 0), "{seed}");
    }
}

#[test]
fn advice_does_not_raise_the_minimum_of_an_autoscaler_above_its_maximum() {
    let file = "tests/panics/autoscaler-near-its-maximum.json";
    let output = sim(".", &["whatif", file, "--restart", "deployment/web", "--seed", "1", "--no-output"]);
    assert!(status(&output) == 1 && printed(&output).starts_with("HARM"), "{}", complaints(&output));
}

#[test]
fn a_running_start_ends_like_an_empty_one_if_admission_refuses_an_object() {
    let object = |version: &str, kind: &str, name: &str, spec: Value| {
        let manifest = json!({ "apiVersion": version, "kind": kind, "metadata": { "name": name }, "spec": spec });
        format!("workload[+].manifest={manifest}")
    };
    let limit = |kind: &str, max: Value| {
        object("v1", "LimitRange", "small", json!({ "limits": [{ "type": kind, "max": max }] }))
    };
    let workload = |kind: &str, name: &str, pod: &Value, mut spec: Value| {
        spec["selector"] = json!({ "matchLabels": { "app": "other" } });
        spec["template"] = json!({ "metadata": { "labels": { "app": "other" } }, "spec": pod });
        object("apps/v1", kind, name, spec)
    };
    let pod = json!({ "containers": [{ "name": "main", "image": "app:1" }] });
    let classless = json!({ "priorityClassName": "missing", "containers": pod["containers"] });
    let claim = json!({ "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "9Gi" } } });
    let claims = json!({ "volumeClaimTemplates": [{ "metadata": { "name": "data" }, "spec": claim }] });
    for additions in [
        vec![limit("Container", json!({ "cpu": "50m" }))],
        vec![object("v1", "Pod", "other", classless.clone())],
        vec![workload("Deployment", "other", &classless, json!({}))],
        vec![workload("StatefulSet", "other", &classless, json!({}))],
        vec![workload("DaemonSet", "other", &classless, json!({}))],
        vec![workload("StatefulSet", &"long".repeat(15), &pod, json!({}))],
        vec![
            limit("PersistentVolumeClaim", json!({ "storage": "1Gi" })),
            workload("StatefulSet", "other", &pod, claims),
        ],
    ] {
        let [empty, running] = ["initial=empty", "initial=running"].map(|start| {
            let mut sets = vec![start, "faults=[]"];
            sets.extend(additions.iter().map(String::as_str));
            outcome(&sets)
        });
        assert_eq!(running, empty, "{additions:?}");
        assert!(running.0 <= 8, "the refused pod does not run: {additions:?}");
    }
}

#[test]
fn an_error_keeps_its_status_if_nothing_reads_it() {
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let ended = Command::new(SIM).args(["run", "missing.json"]).stdin(Stdio::null()).stderr(writer).status().unwrap();
    assert_eq!(ended.code(), Some(2));
}
