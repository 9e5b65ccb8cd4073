//! The step `resize`, and what the scheduler, quotas and kubelets make of it.

use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::fact::What;
use clustersim_scenario::Source;
use clustersim_simulator::engine::Options;
use clustersim_simulator::host::sim::Run;
use serde_json::{Value, json};

use crate::runs;

fn manifest(api_version: &str, kind: &str, name: &str, spec: &Value) -> Value {
    json!({ "manifest": { "apiVersion": api_version, "kind": kind, "metadata": { "name": name }, "spec": spec } })
}

fn pod_spec(cpu: &str) -> Value {
    json!({ "containers": [{ "name": "main", "image": "app:1", "resources": { "requests": { "cpu": cpu } } }] })
}

/// A node with 4 cores has two pods of the StatefulSet `db`, with one core each. The steps are 20 s
/// apart.
fn scenario(mut steps: Vec<Value>) -> Source {
    for (number, step) in steps.iter_mut().enumerate() {
        step["at"] = format!("{}s", 40 + 20 * number).into();
    }
    let template = json!({ "metadata": { "labels": { "app": "db" } }, "spec": pod_spec("1") });
    let set = json!({ "replicas": 2, "selector": { "matchLabels": { "app": "db" } }, "template": template });
    let scenario = json!({
        "version": 1, "name": "resize", "duration": "2m", "steps": steps,
        "cluster": { "nodes": [{ "count": 1, "capacity": { "cpu": 4 } }], "controlPlane": { "etcd": 1 } },
        "workload": [manifest("apps/v1", "StatefulSet", "db", &set)],
    });
    Source { file: "resize.json".into(), text: scenario.to_string().into_bytes(), folder: None }
}

fn simulate(steps: Vec<Value>, sets: &[&str]) -> Run {
    let plan = runs::load_source(&scenario(steps), sets).plan;
    let end = plan.start + plan.duration;
    let mut run = Run::new(plan, Options { check_full: true, ..Options::default() });
    run.run_until(end);
    assert_eq!(run.engine.recorder.violations, [""; 0]);
    run
}

fn resize(cpu: &str) -> Value {
    json!({ "resize": { "workload": "db", "requests": { "cpu": cpu } } })
}

fn apply(kind: &str, spec: &Value) -> Value {
    json!({ "apply": [manifest("v1", kind, "other", spec)] })
}

fn status(run: &Run, kind: Kind, name: &str) -> Value {
    run.engine.actors.observer.get(&Key::new(kind, "default", name)).unwrap().object.to_json()["status"].take()
}

/// The CPU requests with which the pods of `db` run. They must not have restarted.
fn granted(run: &Run) -> [String; 2] {
    ["db-0", "db-1"].map(|pod| {
        let container = &status(run, Kind::Pod, pod)["containerStatuses"][0];
        assert_eq!(container["restartCount"], 0);
        container.text("resources.requests.cpu").to_owned()
    })
}

fn failures(run: &Run) -> String {
    let mut text = String::new();
    for entry in run.engine.recorder.facts() {
        if let What::StepFailed { error, .. } = &entry.fact.what {
            text += error;
        }
    }
    text
}

#[test]
fn a_step_resizes_all_pods_of_a_workload_or_one() {
    for initial in ["initial=empty", "initial=running"] {
        assert_eq!(granted(&simulate(vec![resize("1500m")], &[initial])), ["1500m", "1500m"]);
    }
    assert_eq!(granted(&simulate(vec![resize("2")], &["steps[0].resize.pod=db-1"])), ["1", "2"]);
}

#[test]
fn the_scheduler_counts_what_the_kubelet_has_granted() {
    let pod = |cpu| apply("Pod", &pod_spec(cpu));
    for (steps, cpu, phase) in [
        (vec![resize("1800m"), pod("1")], "1800m", "Pending"),
        (vec![resize("9"), pod("1")], "1", "Running"),
        (vec![pod("3"), resize("900m")], "900m", "Pending"),
        (vec![pod("3"), resize("100m")], "100m", "Running"),
    ] {
        let run = simulate(steps, &[]);
        assert_eq!(granted(&run), [cpu; 2]);
        assert_eq!(status(&run, Kind::Pod, "other")["phase"], phase, "{cpu}");
    }
}

#[test]
fn a_quota_counts_and_refuses_resizes() {
    let quota = apply("ResourceQuota", &json!({ "hard": { "cpu": "3" } }));
    for (cpu, second, used) in [("1200m", "1200m", "2400m"), ("100m", "100m", "200m"), ("1800m", "1", "2800m")] {
        let run = simulate(vec![quota.clone(), resize(cpu)], &[]);
        assert_eq!(granted(&run), [cpu, second]);
        assert_eq!(status(&run, Kind::ResourceQuota, "other")["used"]["cpu"], used);
        assert_eq!(failures(&run).contains("exceeded quota: other, requested: cpu=800m"), second != cpu);
    }
}

#[test]
fn a_resize_that_the_api_forbids_fails_its_step() {
    let amounts = json!({ "cpu": 1, "memory": "1Gi" });
    let guaranteed = json!({ "resize": { "workload": "db", "requests": amounts, "limits": amounts } });
    let range = apply("LimitRange", &json!({ "limits": [{ "type": "Container", "min": { "cpu": "500m" } }] }));
    for (steps, words) in [
        (vec![guaranteed], "QOS Class may not change"),
        (vec![range, resize("100m")], "minimum cpu usage"),
        (vec![json!({ "scale": { "workload": "db", "replicas": 0 } }), resize("2")], "has no pods"),
    ] {
        let failures = failures(&simulate(steps, &[]));
        assert!(failures.contains(words), "{words}: {failures}");
    }
}

#[test]
fn a_resize_needs_an_amount() {
    let errors =
        clustersim_scenario::load(&scenario(vec![json!({ "resize": { "workload": "db" } })]), &[]).err().unwrap();
    assert!(errors[0].to_string().contains("the new resources are missing"));
}

#[test]
fn the_same_seed_resizes_in_the_same_way() {
    let digest = || simulate(vec![resize("3"), resize("500m")], &[]).finish().digest;
    assert_eq!(digest(), digest());
}

#[test]
fn a_resize_that_never_happens_is_named() {
    // From 1.36 on, the API server refuses a resize beyond the node.
    let release = ["cluster.kubernetesVersion=1.35"];
    let notes = |cpu| {
        runs::simulate_plan(runs::load_source(&scenario(vec![resize(cpu)]), &release).plan).assumptions.join("; ")
    };
    assert_eq!(notes("500m"), "");
    assert_eq!(notes("60"), "the resize of 2 pods, such as db-0, did not happen: it is Infeasible");
}
