//! What the pods of every kind of workload get from their template, and how a DaemonSet limits the
//! harm of bad templates.

use clustersim_base::Time;
use clustersim_objects::{Phase, Pod};
use clustersim_scenario::Source;
use clustersim_simulator::engine::Options;
use clustersim_simulator::host::sim::Run;
use serde_json::{Value, json};

use crate::runs;

const KINDS: [&str; 7] =
    ["Deployment", "ReplicaSet", "ReplicationController", "StatefulSet", "DaemonSet", "Job", "CronJob"];

/// A workload with three pods of 6Gi. A DaemonSet has one on each node.
fn workload(kind: &str, metadata: &Value, spec: &Value) -> Value {
    let mut template = json!({"metadata": metadata, "spec": spec});
    template["metadata"]["labels"] = json!({"app": "web"});
    template["spec"]["containers"] =
        json!([{"name": "main", "image": "app:1", "resources": {"requests": {"memory": "6Gi"}}}]);
    if kind.ends_with("Job") {
        template["spec"]["restartPolicy"] = json!("Never");
    }
    let selector = json!({"matchLabels": {"app": "web"}});
    let job = json!({"parallelism": 3, "template": template});
    let (version, spec) = match kind {
        "Job" => ("batch/v1", job),
        "CronJob" => {
            ("batch/v1", json!({"schedule": "@every 10s", "concurrencyPolicy": "Forbid", "jobTemplate": {"spec": job}}))
        }
        "ReplicationController" => ("v1", json!({"replicas": 3, "template": template})),
        "DaemonSet" => ("apps/v1", json!({"selector": selector, "template": template})),
        _ => ("apps/v1", json!({"replicas": 3, "selector": selector, "template": template})),
    };
    json!({"apiVersion": version, "kind": kind, "metadata": {"name": "web"}, "spec": spec})
}

/// Simulates a workload on three nodes of 16Gi, with all checks. The scenario must have no warning.
fn run(manifest: &Value, initial: &str, steps: &Value, seconds: u64) -> Run {
    let scenario = json!({
        "version": 1, "name": "templates", "duration": format!("{seconds}s"), "initial": initial,
        "cluster": {
            "nodes": [{"name": "worker", "count": 3, "capacity": {"cpu": 4, "memory": "16Gi"}}],
            "controlPlane": {"etcd": 1, "apiServers": 1, "controllerManagers": 1, "schedulers": 1},
            "images": {"list": {"app:x": {"missing": true}, "app:y": {"missing": true}}},
        },
        "behaviours": if manifest["apiVersion"] == "batch/v1" { json!({"web": {"exitsAfter": {"constant": "1h"}}}) } else { json!({}) },
        "workload": [{"manifest": manifest}],
        "steps": steps,
    });
    let source = Source { file: "templates.json".into(), text: scenario.to_string().into_bytes(), folder: None };
    let loaded = runs::load_source(&source, &[]);
    let warnings = clustersim_scenario::warnings::lines(&loaded, true).concat();
    assert!(!warnings.contains("not modelled"), "{warnings}");
    let mut run = Run::new(loaded.plan, Options { check_full: true, ..Options::default() });
    run.run_until(Time::from_secs(seconds));
    assert_eq!(run.engine.recorder.violations, [""; 0], "{manifest}");
    run
}

fn pods(run: &Run) -> Vec<Pod> {
    let objects = run.engine.actors.observer().objects().values();
    objects.filter_map(|stored| stored.object.as_pod().cloned()).collect()
}

#[test]
fn a_provisioner_that_is_no_csi_driver_breaks_no_invariant() {
    let class = json!({
        "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "local"},
        "provisioner": "example.com/local-path",
    });
    let resources = json!({"requests": {"storage": "1Gi"}});
    let claim = json!({"storageClassName": "local", "accessModes": ["ReadWriteOnce"], "resources": resources});
    let mut set = workload("StatefulSet", &json!({}), &json!({}));
    set["spec"]["volumeClaimTemplates"] = json!([{"metadata": {"name": "data"}, "spec": claim}]);
    let run = run(&set, "empty", &json!([{"at": "1s", "apply": [{"manifest": class}]}]), 90);
    assert!(run.engine.actors.observer.objects().keys().any(|key| key.kind().name() == "VolumeAttachment"));
}

#[test]
fn a_finalizer_of_the_template_keeps_deleted_pods_and_blocks_a_drain() {
    for kind in KINDS {
        let manifest = workload(kind, &json!({"finalizers": ["example.com/hold"]}), &json!({}));
        let run = run(&manifest, "running", &json!([{"at": "20s", "drain": "worker-1"}]), 60);
        let pods = pods(&run);
        assert!(pods.len() >= 3, "{kind}");
        assert!(pods.iter().all(|pod| pod.meta.finalizers[0] == "example.com/hold"), "{kind}");
        // A drain leaves the pods of a DaemonSet.
        let blocked = usize::from(kind != "DaemonSet");
        assert_eq!(pods.iter().filter(|pod| pod.meta.is_deleting()).count(), blocked, "{kind}");
        assert_eq!(run.finish().unfinished.len(), blocked, "{kind}");
    }
}

#[test]
fn pods_go_to_the_node_of_their_template_whose_kubelet_refuses_those_that_do_not_fit() {
    for (kind, initial) in KINDS.map(|kind| (kind, "running")).into_iter().chain([("Deployment", "empty")]) {
        let manifest = workload(kind, &json!({}), &json!({"nodeName": "worker-2"}));
        let run = run(&manifest, initial, &json!([]), 20);
        let pods = pods(&run);
        assert!(pods.iter().all(|pod| pod.node.as_deref() == Some("worker-2")), "{kind}");
        let ready = pods.iter().filter(|pod| pod.is_ready()).count();
        assert_eq!(ready, if kind == "DaemonSet" { 1 } else { 2 }, "{kind}");
        let refused = |pod: &&Pod| pod.status.phase == Phase::Failed && pod.status.reason == "OutOfmemory";
        // A StatefulSet deletes its failed pod, and a Job waits before it creates the next one.
        let expected = match kind {
            "DaemonSet" => 0..=0,
            "StatefulSet" => 0..=1,
            "Job" | "CronJob" => 1..=2,
            _ => 20..=600,
        };
        let refused = pods.iter().filter(refused).count();
        assert!(expected.contains(&refused), "{kind}: {refused}");
    }
}

#[test]
fn pods_for_a_node_that_does_not_exist_never_start_and_runs_repeat() {
    let manifest = workload("Deployment", &json!({}), &json!({"nodeName": "gone"}));
    let [one, other] = [(); 2].map(|()| run(&manifest, "running", &json!([]), 90));
    let pods = pods(&one);
    assert!(pods.len() == 3 && pods.iter().all(|pod| pod.status.phase == Phase::Pending));
    assert!(pods.iter().all(|pod| pod.meta.creation_timestamp > Some(Time::from_secs(40))), "they were collected");
    assert_eq!(one.finish().trace_digest, other.finish().trace_digest);
}

#[test]
fn a_second_bad_image_takes_no_further_pod_of_a_daemon_set() {
    let step = |at: &str, image: &str| json!({"at": at, "setImage": {"workload": "web", "image": image}});
    let steps = json!([step("10s", "app:x"), step("30s", "app:y")]);
    let pods = pods(&run(&workload("DaemonSet", &json!({}), &json!({})), "running", &steps, 60));
    let mut images: Vec<_> = pods.iter().map(|pod| (&*pod.spec.containers[0].image, pod.is_ready())).collect();
    images.sort_unstable();
    assert_eq!(images, [("app:1", true), ("app:1", true), ("app:y", false)]);
}
