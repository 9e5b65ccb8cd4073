//! The fields, kinds, feature gates and rules in which the releases of Kubernetes differ.

mod mutating_policies;
mod rules;
mod upgrade;

use std::fs;

use clustersim_scenario::Source;
use serde_json::{Value, json};

use crate::program::{complaints, printed, sim, status};
use crate::runs;

fn deployment(labels: Value, mut spec: Value) -> Value {
    spec["containers"] = json!([{ "name": "web", "image": "web:1" }]);
    let template = json!({ "metadata": { "labels": { "app": "web" } }, "spec": spec });
    json!({ "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": "web", "labels": labels },
        "spec": { "replicas": 2, "selector": { "matchLabels": { "app": "web" } }, "template": template } })
}

/// Runs `sim` beside `new.json`, and `old.json` with a plain Deployment. Returns all its output.
fn ask(new: &Value, arguments: &[&str]) -> (i32, String) {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("new.json"), new.to_string()).unwrap();
    fs::write(folder.path().join("old.json"), deployment(json!({}), json!({})).to_string()).unwrap();
    let output = sim(folder.path(), &[arguments, &["--no-output", "--seed", "1"]].concat());
    (status(&output), format!("{}{}", printed(&output), complaints(&output)))
}

fn ask_in(release: &str, new: &Value, arguments: &[&str]) -> (i32, String) {
    ask(new, &[arguments, &["--set", &format!("cluster.kubernetesVersion={release}")]].concat())
}

fn list(items: &[Value]) -> Value {
    json!({ "apiVersion": "v1", "kind": "List", "items": items })
}

const RUN: [&str; 4] = ["run", "new.json", "--check", "full"];
const APPLY: [&str; 4] = ["whatif", "old.json", "--apply", "new.json"];

#[test]
fn devices_queues_and_gangs_are_unsure_in_each_subcommand() {
    for (labels, spec, words) in [
        (json!({}), json!({ "resourceClaims": [{ "name": "gpu", "resourceClaimName": "gpu" }] }), "claim devices"),
        (json!({ "kueue.x-k8s.io/queue-name": "a" }), json!({ "hostname": "a" }), "queue of Kueue"),
        (json!({}), json!({ "schedulingGroup": { "podGroupName": "a" } }), "the field schedulingGroup"),
    ] {
        for arguments in [&RUN[..], &APPLY, &[&APPLY[..], &["--accept", "program:*"]].concat(), &["whatif", "new.json"]]
        {
            let (status, text) = ask(&deployment(labels.clone(), spec.clone()), arguments);
            assert!(status != 0 && text.contains("UNSURE") && text.contains(words), "{arguments:?}: {text}");
        }
    }
}

#[test]
fn a_gang_of_the_base_makes_more_replicas_unsure() {
    let mut gang = deployment(json!({}), json!({ "schedulingGroup": { "podGroupName": "a" } }));
    let folder = tempfile::tempdir().unwrap();
    let base = folder.path().join("base.json");
    fs::write(&base, gang.to_string()).unwrap();
    let arguments = [&APPLY[..], &["--base", base.to_str().unwrap()]].concat();
    for replicas in [2, 3] {
        gang["spec"]["replicas"] = replicas.into();
        let (_, text) = ask(&gang, &arguments);
        assert_eq!(text.contains("unknown-field.schedulingGroup"), replicas == 3, "{text}");
    }
}

#[test]
fn a_field_is_refused_before_its_release_and_named_while_its_gate_is_off() {
    let with = |field: &str| deployment(json!({}), json!({ "volumes": [{ "name": "a", "emptyDir": { field: 448 } }] }));
    let (status, text) = ask_in("1.37", &with("mode"), &RUN);
    assert!(status == 0 && text.contains("unless the feature gate EmptyDirVolumeMode is turned on"), "{text}");
    assert_eq!(ask_in("1.37", &with("mode"), &RUN).1, text);
    assert!(ask_in("1.37", &with("mode"), &APPLY).1.contains("unknown-field.mode:Deployment/default/web"));
    for arguments in [RUN, APPLY] {
        let (status, text) = ask(&with("mode"), &arguments);
        assert!(status != 0 && text.contains("Kubernetes 1.36 has no field \"mode\" here"), "{text}");
    }
    assert_eq!(ask(&with("mood"), &RUN).0, 2);
}

#[test]
fn unknown_fields_and_new_values_are_unsure_from_their_release_on_and_refused_before() {
    let metric = json!({ "metric": { "name": "queue" }, "target": { "type": "Value", "value": "1" } });
    let autoscaler = json!({ "apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler", "metadata": { "name": "web" },
        "spec": { "scaleTargetRef": { "apiVersion": "apps/v1", "kind": "Deployment", "name": "web" }, "minReplicas": 0,
            "maxReplicas": 3, "metrics": [{ "type": "External", "external": metric }] } });
    let role = json!({ "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role", "metadata": { "name": "a" }, "expiry": 1 });
    let with_pods =
        |object| json!({ "apiVersion": "v1", "kind": "List", "items": [deployment(json!({}), json!({})), object] });
    let tolerant = deployment(json!({}), json!({ "tolerations": [{ "key": "sla", "operator": "Gt", "value": "9" }] }));
    for (manifest, since, words) in [
        (deployment(json!({}), json!({ "nodeSelecter": { "a": "b" } })), 38, "did you mean nodeSelector?"),
        (with_pods(role), 38, "no field expiry"),
        (with_pods(autoscaler), 37, "minReplicas 0"),
        (tolerant, 35, "the operator"),
    ] {
        let in_release = |arguments: &[&str], minor: u32| {
            ask(&manifest, &[arguments, &["--set", &format!("cluster.kubernetesVersion=1.{minor}")]].concat())
        };
        for arguments in [RUN, APPLY] {
            let (status, text) = in_release(&arguments, since);
            assert!(status != 0 && text.contains("UNSURE") && text.contains(words), "{arguments:?}: {text}");
        }
        assert!(in_release(&APPLY, since - 1).1.contains("BLOCKED"), "{manifest}");
    }
}

#[test]
fn each_optional_kind_loads() {
    let table = fs::read_to_string("src/api/fields/optional_kinds.txt").unwrap();
    let mut items = vec![deployment(json!({}), json!({}))];
    for (number, line) in table.lines().skip(1).filter(|line| !line.ends_with(" 34")).enumerate() {
        let words = Vec::from_iter(line.split(' '));
        items.push(json!({ "apiVersion": words[0], "kind": words[1], "metadata": { "name": format!("a{number}") } }));
    }
    let (status, text) = ask(&list(&items), &RUN);
    assert!(status == 0 && items.len() > 10, "{text}");
    let (_, text) = ask(&list(&items), &[&APPLY[..], &["--json"]].concat());
    assert!(text.contains("unknown-field.apiVersion:CompositePodGroup"), "{text}");
}

fn scenario(release: &str, manifest: &Value, steps: Value, expectation: Value) -> Value {
    json!({ "version": 1, "name": "a", "duration": "5m", "workload": [{ "manifest": manifest }], "steps": steps,
        "cluster": { "kubernetesVersion": release, "nodes": [{ "count": 3 }] }, "expectations": [expectation] })
}

#[test]
fn a_stateful_set_updates_several_pods_at_once_only_since_1_37() {
    let mut set = deployment(json!({}), json!({}));
    set["kind"] = "StatefulSet".into();
    set["spec"]["podManagementPolicy"] = "Parallel".into();
    set["spec"]["updateStrategy"] = json!({ "rollingUpdate": { "maxUnavailable": 2 } });
    let step = |at: &str, image: &str| json!({ "at": at, "setImage": { "workload": "web", "image": image } });
    let ready = |pods: u8| json!({ "atEnd": true, "pods": { "workload": "web", "state": "ready", "atLeast": pods, "atMost": pods } });
    for (release, left) in [("1.34", 1), ("1.35", 1), ("1.36", 1), ("1.37", 0)] {
        let bad = step("1m", "NO:NAME");
        for (steps, pods) in [(json!([bad]), left), (json!([bad, step("2m", "web:1")]), 2)] {
            let (status, text) = ask(&scenario(release, &set, steps, ready(pods)), &RUN);
            assert!(status == 0 && text.contains("drops the field maxUnavailable") == (left == 1), "{release}: {text}");
        }
    }
}

#[test]
fn the_allowance_of_a_stateful_set_follows_the_feature_gate() {
    let mut set = deployment(json!({}), json!({}));
    set["kind"] = "StatefulSet".into();
    set["spec"]["updateStrategy"] = json!({ "rollingUpdate": { "maxUnavailable": 2 } });
    let steps = json!([{ "at": "1m", "setImage": { "workload": "web", "image": "web:2" } }]);
    for (release, allowed) in [("1.36", 1), ("1.37", 2)] {
        let mut scenario = scenario(release, &set, steps.clone(), Value::Null);
        scenario["expectations"] = json!([]);
        let source = Source { file: "set.json".into(), text: scenario.to_string().into_bytes(), folder: None };
        let record = runs::simulate_plan(runs::load_source(&source, &[]).plan);
        assert_eq!(record.inventory.statuses.allowances[0].value, Some(allowed), "{release}");
    }
}

#[test]
fn the_rules_and_the_policy_of_a_container_come_before_those_of_its_pod() {
    let rule = |operator: &str| json!([{ "action": "Restart", "exitCodes": { "operator": operator, "values": [42] } }]);
    for (of_pod, own, rules, code, restarts) in [
        ("Never", "Never", rule("In"), 42, true),
        ("Never", "Never", rule("In"), 1, false),
        ("Never", "Never", rule("NotIn"), 1, true),
        ("Never", "OnFailure", json!([]), 1, true),
        ("OnFailure", "Never", json!([]), 1, false),
        ("Always", "Never", rule("NotIn"), 42, false),
    ] {
        for list in ["containers", "initContainers"] {
            let mut spec = json!({ "restartPolicy": of_pod, "containers": [{ "name": "web", "image": "web:1" }] });
            spec[list] = json!([{ "name": "a", "image": "busybox", "command": ["sh", "-c", format!("sleep 5; exit {code}")],
                "restartPolicy": own, "restartPolicyRules": rules }]);
            let pod = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "a" }, "spec": spec });
            let failed = u8::from(!restarts);
            let expectation = json!({ "atEnd": true, "pods": { "workload": "pod/a", "state": "failed", "atLeast": failed, "atMost": failed } });
            let (status, text) = ask(&scenario("1.36", &pod, json!([]), expectation), &RUN);
            assert!(status == 0 && text.contains("CrashLoopBackOff") == restarts, "{pod}: {text}");
        }
    }
}
