//! What outlasts an outage of the control plane: the order of steps, the objects after a restore of
//! etcd, and the sizes of autoscalers without metrics.

use clustersim_analysis::Analysis;
use clustersim_analysis::harms::Verdict;
use clustersim_base::{Duration, SortedMap, SortedSet};
use clustersim_objects::Key;
use clustersim_protocol::wire::fact::Subject;
use clustersim_report::{Report, text};
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::record::{Kind, Record, What};
use serde_json::{Value, json};

use crate::convergence::generator::Dice;
use crate::runs::{self, effort, for_seeds};

fn simulate(seed: u64, fields: Value) -> Record {
    let sets = Vec::from_iter(fields.as_object().unwrap().iter().map(|(name, value)| format!("{name}={value}")));
    let sets = Vec::from_iter(sets.iter().map(String::as_str));
    runs::simulate(
        "tests/incidents/needs-api-server.yaml",
        seed,
        &[&["behaviours={}"], &sets[..]].concat(),
        Options::default(),
    )
}

fn seconds(number: u64) -> String {
    format!("{number}s")
}

/// The sizes that the Deployment has had.
fn sizes(record: &Record) -> Vec<u64> {
    let wanted = |what: &What| if let What::Replicas { wanted, .. } = what { Some(*wanted) } else { None };
    let mut all = Vec::from_iter(record.facts.iter().filter_map(|entry| wanted(&entry.fact.what)));
    all.dedup();
    all
}

#[test]
fn steps_keep_their_order_through_any_outage() {
    for_seeds(effort(8, 60), |seed| {
        let mut dice = Dice::new(seed, "outage");
        let lasts = dice.pick(&[5, 40, 70, 130]);
        let (is_refused, mut fault) = dice.pick(&[
            (true, json!({ "kill": ["apiserver-1", "apiserver-2"] })),
            (false, json!({ "pause": ["apiserver-1", "apiserver-2"] })),
            (false, json!({ "kill": ["etcd-1", "etcd-2"] })),
        ]);
        fault["at"] = "20s".into();
        fault["for"] = seconds(lasts).into();
        let mut at = 20;
        let mut steps = Vec::new();
        for replicas in 2..6 {
            at += dice.pick(&[1, 2, 17, 61]);
            steps.push(json!({ "at": seconds(at), "scale": { "workload": "web", "replicas": replicas } }));
        }
        let record = simulate(seed, json!({ "duration": "8m", "faults": [fault], "steps": steps }));
        let ends = Vec::from_iter(record.step_ends());
        assert_eq!(Vec::from_iter(ends.iter().map(|(step, _)| *step)), [0, 1, 2, 3], "seed {seed}");
        assert_eq!(sizes(&record).last(), Some(&5), "seed {seed}");
        let latest = Duration::from_secs(at.max(20 + lasts) + 10);
        assert!(!is_refused || ends[3].1.since(record.scenario.start) < latest, "seed {seed}: {ends:?}");
    });
}

#[test]
fn a_client_of_etcd_meets_no_harm_in_a_healthy_cluster() {
    for_seeds(effort(6, 60), |seed| {
        let mut dice = Dice::new(seed, "clients");
        let clients = json!([{ "rate": dice.pick(&["1/s", "5/s", "50/s"]) }]);
        let record = simulate(seed, json!({ "initial": dice.pick(&["running", "empty"]), "etcdClients": clients }));
        assert_eq!(Analysis::new(&record).answer().verdict, Verdict::NoHarmFound, "seed {seed}");
    });
}

fn with_restore(seed: u64, change: Value) -> Record {
    let restore = json!({ "members": ["etcd-1", "etcd-2", "etcd-3"], "bumpRevision": 1_000_000 });
    let mut steps =
        json!([{ "at": "20s", "etcdSnapshotSave": true }, change, { "at": "90s", "etcdSnapshotRestore": restore }]);
    steps[1]["at"] = "30s".into();
    let faults = json!([{ "at": "85s", "for": "15s", "kill": ["apiserver-1", "apiserver-2"] }]);
    simulate(seed, json!({ "duration": "8m", "steps": steps, "faults": faults }))
}

#[test]
fn after_a_restore_the_record_has_the_pods_of_the_snapshot() {
    let late = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "late" },
        "spec": { "containers": [{ "name": "main", "image": "late:1" }] } });
    for (change, words) in [
        (
            json!({ "setImage": { "workload": "web", "image": "web:2" } }),
            "it undoes the rollout of Deployment default/web",
        ),
        (json!({ "scale": { "workload": "web", "replicas": 3 } }), "the restore removes 2 pods"),
        (json!({ "scale": { "workload": "web", "replicas": 0 } }), "the restore brings back 1 pod"),
        (json!({ "apply": [{ "manifest": late }] }), "the restore removes 1 pod"),
    ] {
        let record = with_restore(1, change.clone());
        let mut pods: SortedMap<&Key, bool> = SortedMap::new();
        for entry in &record.facts {
            match (&entry.fact.subject, &entry.fact.what) {
                (Subject::Object(key), What::Created { .. }) if key.kind() == Kind::Pod => _ = pods.insert(key, true),
                (Subject::Object(key), What::Removed { .. }) if key.kind() == Kind::Pod => _ = pods.insert(key, false),
                _ => {}
            }
        }
        let left = SortedSet::from_iter(pods.iter().filter(|(_, exists)| **exists).map(|(key, _)| *key));
        assert_eq!((left.len(), sizes(&record).last()), (1, Some(&1)), "{change}: {left:?}");
        let summary = text::summary(&Report::new(&record), false);
        assert!(summary.contains(words), "{change}: {summary}");
        assert_eq!(record, with_restore(1, change));
    }
}

#[test]
fn an_autoscaler_keeps_its_size_while_the_metrics_are_down() {
    let autoscaler = json!({ "apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler", "metadata": { "name": "web" },
        "spec": { "scaleTargetRef": { "apiVersion": "apps/v1", "kind": "Deployment", "name": "web" }, "maxReplicas": 4,
            "metrics": [{ "type": "External",
                "external": { "metric": { "name": "queue" }, "target": { "type": "AverageValue", "averageValue": "10" } } }] } });
    let curve = json!([{ "at": "0s", "value": 10 }, { "at": "20m", "value": 10 }, { "at": "20m1s", "value": 40 }]);
    let run = |faults: Value| {
        let steps = json!([{ "at": "10s", "apply": [{ "manifest": autoscaler }] }]);
        simulate(
            1,
            json!({ "duration": "30m", "steps": steps, "metrics": { "queue": { "curve": curve } }, "faults": faults }),
        )
    };
    let scaled_after = |record: &Record| {
        let scaled =
            record.facts.iter().find(|it| matches!(it.fact.what, What::Autoscaled { wanted: 2.., .. })).unwrap();
        scaled.at.since(record.scenario.start).as_secs()
    };
    let outage = json!([{ "at": "19m", "for": "6m", "metricsDown": true }]);
    let (usual, blind) = (run(json!([])), run(outage.clone()));
    assert!((1200..1240).contains(&scaled_after(&usual)) && (1500..1520).contains(&scaled_after(&blind)));
    assert_eq!(blind, run(outage));
}
