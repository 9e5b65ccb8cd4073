//! What the API server deletes and admits, in whole clusters: propagation of deletions, the end of
//! namespaces (both as recorded in `p-gc` of the real control plane), quotas and limit ranges.

use clustersim_base::Time;
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_scenario::Source;
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::host::sim::Run;
use serde_json::{Value, json};

use crate::runs::{self, simulate_plan};

fn source(workload: &Value, steps: &Value) -> Source {
    let manifests: Vec<Value> =
        workload.as_array().expect("a list").iter().map(|manifest| json!({ "manifest": manifest })).collect();
    let scenario = json!({
        "version": 1, "name": "admission", "duration": "2m",
        "cluster": {
            "nodes": [{ "name": "worker", "count": 2, "capacity": { "cpu": 8, "memory": "16Gi" } }],
            "controlPlane": { "etcd": 1, "apiServers": 1, "controllerManagers": 1, "schedulers": 1 }
        },
        "workloadAt": "30s", "workload": manifests, "steps": steps
    });
    Source { file: "admission.json".into(), text: scenario.to_string().into_bytes(), folder: None }
}

fn with_workload(workload: &Value, steps: &Value) -> Record {
    simulate_plan(runs::load_source(&source(workload, steps), &[]).plan)
}

fn deployment(name: &str, replicas: u64) -> Value {
    let labels = json!({ "app": name });
    json!({ "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": name, "namespace": "old" }, "spec": {
        "replicas": replicas, "selector": { "matchLabels": labels }, "template": { "metadata": { "labels": labels },
            "spec": { "containers": [{ "name": "main", "image": "app:1" }] } } } })
}

fn namespace() -> Value {
    json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": "old" } })
}

/// When objects of this kind were removed, in order, in seconds since the start.
fn removed(record: &Record, kind: Kind) -> Vec<f64> {
    let is_removal = |what: &What| matches!(what, What::Removed { .. });
    times(record, kind, is_removal)
}

fn marked(record: &Record, kind: Kind) -> Vec<f64> {
    times(record, kind, |what| matches!(what, What::DeletionMarked { .. }))
}

fn times(record: &Record, kind: Kind, is_meant: impl Fn(&What) -> bool) -> Vec<f64> {
    let seconds = |at: Time| at.since(record.scenario.start).nanos() as f64 / 1e9;
    let facts = record.facts.iter().filter(|entry| {
        is_meant(&entry.fact.what) && matches!(&entry.fact.subject, Subject::Object(key) if key.kind() == kind)
    });
    facts.map(|entry| seconds(entry.at)).collect()
}

#[test]
fn a_deleted_namespace_loses_its_pods_first_and_then_everything_else() {
    let steps = json!([{ "at": "60s", "delete": { "kind": "Namespace", "name": "old" } }]);
    let record = with_workload(&json!([namespace(), deployment("web", 3)]), &steps);
    let (marks, pods) = (marked(&record, Kind::Pod), removed(&record, Kind::Pod));
    assert_eq!((marks.len(), pods.len()), (3, 3), "no pod is replaced");
    assert!(marks.iter().all(|at| (65.0..65.5).contains(at)), "{marks:?}");
    let (sets, deployments) = (removed(&record, Kind::ReplicaSet), removed(&record, Kind::Deployment));
    let last = removed(&record, Kind::Namespace);
    assert!(pods[2] < deployments[0] && deployments[0] <= last[0] && sets[0] <= last[0]);
    assert!(last[0] < 75.0, "{last:?}");
}

#[test]
fn dependents_go_before_or_after_their_owner_or_stay() {
    let steps = ["foreground", "background", "orphan"].iter().zip([50, 60, 70]).map(|(cascade, at)| {
        let object = json!({ "kind": "Deployment", "name": cascade, "namespace": "old", "cascade": cascade });
        json!({ "at": format!("{at}s"), "delete": object })
    });
    let workload =
        json!([namespace(), deployment("foreground", 1), deployment("background", 1), deployment("orphan", 1),]);
    let record = with_workload(&workload, &steps.collect());
    let (pods, sets, deployments) =
        (removed(&record, Kind::Pod), removed(&record, Kind::ReplicaSet), removed(&record, Kind::Deployment));
    assert_eq!((pods.len(), sets.len(), deployments.len()), (2, 2, 3), "the third ReplicaSet and its pod stay");
    assert!(pods[0] < sets[0] && sets[0] < deployments[0], "foreground: {pods:?} {sets:?} {deployments:?}");
    assert!(deployments[1] < sets[1] && sets[1] < pods[1], "background: {pods:?} {sets:?} {deployments:?}");
}

#[test]
fn several_servers_never_exceed_a_quota_and_the_usage_is_that_of_the_pods() {
    let quota = json!({ "apiVersion": "v1", "kind": "ResourceQuota", "metadata": { "name": "pods", "namespace": "old" },
        "spec": { "hard": { "pods": "7", "requests.cpu": "2" } } });
    let range = json!({ "apiVersion": "v1", "kind": "LimitRange", "metadata": { "name": "cpu", "namespace": "old" },
        "spec": { "limits": [{ "type": "Container", "defaultRequest": { "cpu": "100m" }, "default": { "cpu": "1" } }] } });
    let workload = json!([namespace(), quota, range, deployment("a", 6), deployment("b", 6)]);
    let sets = ["cluster.controlPlane.apiServers=3".to_owned()];
    let loaded =
        clustersim_scenario::load(&source(&workload, &json!([])), &sets).unwrap_or_else(|errors| panic!("{errors:?}"));
    let mut run = Run::new(loaded.plan, Options::default());
    run.run_until(run.end());
    let objects = run.engine.actors.observer().objects();
    let pods: Vec<_> = objects.values().filter_map(|stored| stored.object.as_pod()).collect();
    assert_eq!(pods.len(), 7);
    let quota = &objects[&Key::new(Kind::ResourceQuota, "old", "pods")];
    let quota = quota.object.as_resource_quota().expect("the key is that of a ResourceQuota");
    assert_eq!(json!(quota.status.used), json!({ "pods": "7", "requests.cpu": "700m" }));
    let failing = |stored: &&clustersim_objects::Stored| {
        stored.object.as_replica_set().is_some_and(|set| {
            set.status.conditions.iter().any(|condition| {
                condition.kind == "ReplicaFailure"
                    && condition.reason == "FailedCreate"
                    && condition.message.contains(
                        "is forbidden: exceeded quota: pods, requested: pods=1, used: pods=7, limited: pods=7",
                    )
            })
        })
    };
    assert!(objects.values().any(|stored| failing(&stored)));
}
