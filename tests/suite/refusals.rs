//! An object that a real API server refuses, or whose pods are not simulated, never gets a pass.

use std::fs;

use clustersim::base::random::Seed;
use serde_json::{Value, json};

use crate::program::sim;

const INVALID: &str = include_str!("../serve/invalid.yaml");
const NO_HARM: &str = "no harm found";

/// Runs `sim` beside these files. Returns its status and standard output.
fn answer(files: &[(&str, &Value)], arguments: &str) -> (i32, String) {
    let folder = tempfile::tempdir().unwrap();
    for (name, content) in files {
        fs::write(folder.path().join(name), content.to_string()).unwrap();
    }
    let output = sim(folder.path(), &arguments.split(' ').collect::<Vec<_>>());
    (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
}

fn web(pod: Value) -> Value {
    let mut spec = json!({ "containers": [{ "name": "web", "image": "web:1" }] });
    spec.as_object_mut().unwrap().extend(pod.as_object().unwrap().clone());
    let template = json!({ "metadata": { "labels": { "app": "web" } }, "spec": spec });
    json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": "web" },
        "spec": { "replicas": 2, "selector": { "matchLabels": { "app": "web" } }, "template": template },
    })
}

fn scenario(workload: &[&Value], steps: Value) -> Value {
    json!({
        "version": 1, "name": "small", "duration": "40s", "initial": "running",
        "cluster": { "nodes": [{ "name": "worker", "count": 2 }] },
        "workload": Vec::from_iter(workload.iter().map(|manifest| json!({ "manifest": manifest }))),
        "steps": steps,
    })
}

fn applying(manifests: &[&Value]) -> Value {
    json!([{ "at": "5s", "apply": Vec::from_iter(manifests.iter().map(|manifest| json!({ "manifest": manifest }))) }])
}

fn run(scenario: &Value) -> (i32, String) {
    answer(&[("s.json", scenario)], "run s.json --no-output")
}

#[test]
fn each_invalid_object_blocks_its_scenario_wherever_it_is() {
    let sound = web(json!({}));
    assert!(run(&scenario(&[&sound], json!([]))).1.contains(NO_HARM));
    for line in INVALID.lines().filter(|line| line.starts_with('{')) {
        let invalid: Value =
            clustersim_manifest::parse("", line.as_bytes(), clustersim_manifest::Syntax::Yaml).unwrap()[0].to_json();
        let mut all = vec![
            scenario(&[&sound, &invalid], json!([])),
            scenario(&[&sound], applying(&[&invalid])),
            scenario(&[], applying(&[&invalid, &sound])),
        ];
        let mut later = scenario(&[&invalid], json!([]));
        (later["initial"], later["workloadAt"]) = ("empty".into(), "10s".into());
        all.push(later);
        if invalid["kind"] == "Pod" {
            let mut on_nodes = scenario(&[&sound], json!([]));
            on_nodes["cluster"]["nodes"][0]["staticPods"] = json!([{ "manifest": invalid }]);
            all.push(on_nodes);
        }
        for scenario in all {
            let (status, text) = run(&scenario);
            assert!(status == 1 && text.contains("BLOCKED") && text.contains("refuses"), "{scenario}\n{text}");
        }
    }
}

#[test]
fn a_refused_object_has_no_pods_and_a_refused_change_leaves_the_old_version() {
    let (sound, invalid) = (web(json!({})), web(json!({ "dnsPolicy": "None" })));
    let mut larger = invalid.clone();
    larger["spec"]["replicas"] = 5.into();
    let patch = json!([{ "at": "5s", "patch": { "kind": "Deployment", "name": "web", "fields": larger } }]);
    for (mut scenario, pods) in [
        (scenario(&[&invalid], json!([])), 0),
        (scenario(&[&invalid], applying(&[&sound])), 2),
        (scenario(&[&sound], applying(&[&larger])), 2),
        (scenario(&[&sound], patch), 2),
    ] {
        let count = json!({ "workload": "web", "state": "ready", "atLeast": pods, "atMost": pods });
        scenario["expectations"] = json!([{ "atEnd": true, "pods": count }]);
        let (status, text) = run(&scenario);
        assert!(status == 1 && text.contains("dnsConfig") && text.contains("✓ at the end"), "{scenario}\n{text}");
    }
}

#[test]
fn no_subcommand_passes_a_scenario_with_a_refused_object() {
    let mut invalid = web(json!({ "dnsPolicy": "None" }));
    invalid["metadata"]["name"] = "other".into();
    let mut scenario = scenario(&[&web(json!({})), &invalid], json!([]));
    for (arguments, wanted, words) in [
        ("check s.json", 0, "the API server refuses"),
        ("sweep s.json --seeds 1..=2 --no-plots", 1, "deployment/other"),
        ("whatif s.json --cordon worker-1 --seed 1 --no-output", 4, "deployment/other"),
    ] {
        let (status, text) = answer(&[("s.json", &scenario)], arguments);
        assert!(status == wanted && text.contains(words), "{arguments}: {status}\n{text}");
    }
    scenario["workload"][1]["alreadyAccepted"] = true.into();
    assert!(run(&scenario).1.contains(NO_HARM));
}

#[test]
fn an_invalid_patch_of_a_node_is_refused() {
    for (finalizer, verdict) in [("example.com/hold", NO_HARM), ("a b", "BLOCKED")] {
        let fields = json!({ "metadata": { "finalizers": [finalizer] } });
        let patch = json!([{ "at": "5s", "patch": { "kind": "Node", "name": "worker-1", "fields": fields } }]);
        let text = run(&scenario(&[&web(json!({}))], patch)).1;
        assert!(text.contains(verdict), "{text}");
    }
}

#[test]
fn a_scenario_may_name_the_webhook_of_a_refused_configuration() {
    let mut scenario: Value = serde_json::from_str(include_str!("../../scenarios/expired-certificate.json")).unwrap();
    for entry in scenario["workload"].as_array_mut().unwrap() {
        entry["manifest"]["metadata"]["finalizers"] = json!(["a b"]);
    }
    assert_eq!(answer(&[("s.json", &scenario)], "check s.json").0, 0);
}

#[test]
fn manifests_are_unsure_on_a_scenario_whose_file_has_a_pod_template() {
    let custom = json!({ "apiVersion": "example.com/v1", "kind": "Trainer", "metadata": { "name": "a" }, "spec": web(json!({})) });
    let mut cluster = scenario(&[], json!([]));
    cluster["workload"] = json!([{ "file": "custom.json" }]);
    let files = [("s.json", &cluster), ("custom.json", &custom), ("web.json", &web(json!({})))];
    assert_eq!(answer(&files, "run web.json --cluster s.json --no-output").0, 4);
    assert!(answer(&files, "plan s.json").1.contains("as far as is known"));
}

#[test]
fn a_journal_is_replayed_with_the_objects_that_its_run_had() {
    let mut scenario = scenario(&[&web(json!({ "dnsPolicy": "None" }))], json!([]));
    scenario["served"] = json!({ "lines": [r#"{"format":2,"rules":4}"#] });
    assert!(run(&scenario).1.contains("UNSURE"));
    scenario["served"]["refusesInvalid"] = true.into();
    assert!(run(&scenario).1.contains("BLOCKED"));
}

#[test]
fn a_pod_template_at_any_depth_makes_each_verdict_unsure() {
    let sound = web(json!({}));
    let node = json!({
        "apiVersion": "v1", "kind": "Node", "metadata": { "name": "worker-1", "uid": "n" },
        "status": {
            "allocatable": { "cpu": "4", "memory": "8Gi", "pods": "110" },
            "capacity": { "cpu": "4", "memory": "8Gi", "pods": "110" },
            "conditions": [{ "type": "Ready", "status": "True" }],
        },
    });
    let list = |items: &[&Value]| json!({ "apiVersion": "v1", "kind": "List", "items": items });
    for seed in 0..6 {
        let mut random = Seed(seed).stream("templates");
        let mut spec = json!({ "spec": { "containers": [{ "name": "main", "image": "job:1" }] } });
        for level in 0..3 + random.below(8) {
            let inner = if random.below(2) == 0 { json!([{ "name": "first" }, spec]) } else { spec };
            spec = json!({ format!("field{level}"): inner });
        }
        let kind = format!("Trainer{seed}");
        let object = |name: &str, spec: &Value| json!({ "apiVersion": "example.com/v1", "kind": kind, "metadata": { "name": name }, "spec": spec });
        // Another object of the kind comes first, and has no template.
        let (idle, with_pods) = (object("idle", &json!({})), object("train", &spec));
        let patch = json!([{ "at": "5s", "patch": { "kind": kind, "name": "idle", "fields": { "spec": spec } } }]);
        let what_if = "whatif s.json --add-nodes 1 --seed 1 --no-output --complete";
        let run = "run s.json --no-output";
        for (input, control, arguments) in [
            (list(&[&idle, &with_pods]), list(&[&idle]), run),
            (scenario(&[&idle, &with_pods], json!([])), scenario(&[&idle], json!([])), run),
            (scenario(&[&idle], applying(&[&with_pods])), scenario(&[&sound], applying(&[&idle])), run),
            (scenario(&[&idle], patch), scenario(&[&idle], json!([])), run),
            (scenario(&[&sound, &with_pods], json!([])), scenario(&[&sound, &idle], json!([])), what_if),
            (list(&[&node, &with_pods]), list(&[&node, &idle]), what_if),
        ] {
            let text = answer(&[("s.json", &input)], arguments).1;
            assert!(text.contains("UNSURE") && text.contains(&kind), "{arguments}: {input}\n{text}");
            if seed == 0 {
                let text = answer(&[("s.json", &control)], arguments).1;
                assert!(text.contains(NO_HARM), "{arguments}: {control}\n{text}");
            }
        }
    }
}
