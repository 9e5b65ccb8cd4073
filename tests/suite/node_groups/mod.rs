//! The Cluster Autoscaler. Unless a test says otherwise, nodes have 4 cores and join after 30 s.

mod scale_down;
mod scale_up;
mod settings;
mod upstream_cases;

use clustersim_protocol::wire::scaling::{NoNode, Scaling, Stay};
use clustersim_scenario::{Loaded, Source};
use clustersim_simulator::engine::record::{Entry, Record};
use serde_json::{Value, json};

use crate::runs::{self, object_name, simulate_plan};

/// Objects are merged, and other values are replaced.
fn merged(base: Value, patch: Value) -> Value {
    match (base, patch) {
        (Value::Object(mut base), Value::Object(patch)) => {
            for (key, value) in patch {
                let old = base.remove(&key).unwrap_or_default();
                base.insert(key, merged(old, value));
            }
            base.into()
        }
        (_, patch) => patch,
    }
}

/// A cluster whose group `worker` has this many nodes and may have 0 to 10.
fn load(nodes: u64, flags: Value, more: Value) -> Result<Loaded, String> {
    let scenario = json!({
        "version": 1, "name": "groups", "duration": "3m", "initial": "running",
        "cluster": { "controlPlane": { "etcd": 1 }, "nodes": [{ "count": nodes }] },
        "cloud": { "joinDelay": { "constant": "30s" } },
        "autoscaling": { "clusterAutoscaler": merged(json!({ "groups": { "worker": { "max": 10 } } }), flags) },
    });
    let source =
        Source { file: "groups.json".to_owned(), text: merged(scenario, more).to_string().into(), folder: None };
    clustersim_scenario::load(&source, &[]).map_err(|errors| errors[0].to_string())
}

fn with_autoscaler(nodes: u64, flags: Value, more: Value) -> Record {
    let record = simulate_plan(load(nodes, flags, more).unwrap().plan);
    assert!(record.held() && record.violations.is_empty(), "{:?} {:?}", record.violations, record.expectations);
    record
}

fn manifest(version: &str, kind: &str, name: &str, more: Value) -> Value {
    json!({ "manifest": merged(json!({ "apiVersion": version, "kind": kind, "metadata": { "name": name } }), more) })
}

fn template(name: &str, cpu: &str, more: Value) -> Value {
    let container = json!({ "name": "main", "image": "app:1", "resources": { "requests": { "cpu": cpu } } });
    merged(json!({ "metadata": { "labels": { "app": name } }, "spec": { "containers": [container] } }), more)
}

/// `pod` has further fields of the template.
fn deployment(name: &str, replicas: u64, cpu: &str, pod: Value) -> Value {
    let selector = json!({ "matchLabels": { "app": name } });
    let spec = json!({ "replicas": replicas, "selector": selector, "template": template(name, cpu, pod) });
    manifest("apps/v1", "Deployment", name, json!({ "spec": spec }))
}

fn web(replicas: u64, cpu: &str) -> Value {
    deployment("web", replicas, cpu, json!({}))
}

fn daemon_set(cpu: &str) -> Value {
    let spec =
        json!({ "selector": { "matchLabels": { "app": "agent" } }, "template": template("agent", cpu, json!({})) });
    manifest("apps/v1", "DaemonSet", "agent", json!({ "spec": spec }))
}

fn scale(at: &str, replicas: u64) -> Value {
    json!({ "at": at, "scale": { "workload": "web", "replicas": replicas } })
}

fn ready_at_end(pods: u64) -> Value {
    json!([{ "atEnd": true, "pods": { "workload": "web", "state": "ready", "atLeast": pods } }])
}

/// The facts of a kind in `events.csv`.
fn facts<'r>(record: &'r Record, kind: &str) -> Vec<&'r Entry> {
    record.facts.iter().filter(|entry| entry.fact.what.scaling().is_some_and(|it| it.kind() == kind)).collect()
}

fn seconds(record: &Record, kind: &str) -> Vec<u64> {
    facts(record, kind).iter().map(|entry| entry.at.since(record.scenario.start).as_secs()).collect()
}

#[track_caller]
fn assert_times(record: &Record, kind: &str, expected: &[(u64, u64)]) {
    let times = seconds(record, kind);
    let are_within = times.iter().zip(expected).all(|(at, (from, until))| (from..=until).contains(&at));
    assert!(times.len() == expected.len() && are_within, "{kind} at {times:?}, expected {expected:?}");
}

fn ordered(record: &Record) -> Vec<&str> {
    facts(record, "MachineOrdered").into_iter().map(object_name).collect()
}

/// All reasons for which the nodes with this prefix have stayed.
fn stays<'r>(record: &'r Record, node: &str) -> Vec<&'r Stay> {
    let facts = record.facts.iter().filter(|entry| object_name(entry).starts_with(node));
    facts.filter_map(|it| if let Scaling::Stays(why) = it.fact.what.scaling()? { Some(why) } else { None }).collect()
}

/// The last reasons for which a pod got no node.
fn no_node(record: &Record) -> Vec<NoNode> {
    match facts(record, "NoNodeOrdered").last().and_then(|entry| entry.fact.what.scaling()) {
        Some(Scaling::NoNode(reasons)) => reasons.iter().map(|(_, why)| why.clone()).collect(),
        _ => Vec::new(),
    }
}

fn event<'r>(record: &'r Record, reason: &str) -> &'r str {
    record.events.iter().find(|event| event.reason.as_str() == reason).map_or("", |event| &event.created.message)
}

#[track_caller]
fn assert_cause(record: &Record, kind: &str, words: &str) {
    let chain = runs::chain_text(record, facts(record, kind)[0].id);
    assert!(chain.contains(words), "{chain}");
}

#[test]
fn a_seed_gives_the_same_record_with_and_without_counted_heartbeats() {
    let flags = json!({ "expander": "random", "groups": { "other": { "max": 3, "like": "worker-1" } } });
    let small = json!({ "at": "8m", "apply": [deployment("small", 6, "500m", json!({}))] });
    let steps = [scale("6m", 6), small, scale("9m", 1)];
    let more = json!({ "duration": "30m", "workload": [web(2, "3")], "steps": steps });
    let record = with_autoscaler(2, flags.clone(), more.clone());
    assert!(!facts(&record, "PodMoved").is_empty());
    assert!(record == with_autoscaler(2, flags.clone(), more.clone()));
    assert!(crate::exact::counted(load(2, flags, more).unwrap().plan) > 0);
}

#[test]
fn no_pass_runs_while_nothing_changes() {
    // One node is busy, one has a pod without other room, and one pod fits on no new node.
    let workload = json!([web(1, "3"), deployment("small", 1, "2", json!({}))]);
    let steps = json!([{ "at": "1s", "apply": [deployment("huge", 1, "9", json!({}))] }]);
    let events = |interval: &str| {
        let flags = json!({ "scanInterval": interval, "unremovableNodeRecheckTimeout": interval });
        with_autoscaler(2, flags, json!({ "duration": "1h", "workload": workload, "steps": steps })).counts.events
    };
    assert!(events("1s").abs_diff(events("10m")) < 20);
}

#[test]
fn a_loop_that_sleeps_decides_like_one_that_polls() {
    let system = json!({ "manifest": { "metadata": { "namespace": "kube-system" } } });
    let flags = json!({
        "frequentLoopsEnabled": false, "maxNodeProvisionTime": "2m", "newPodScaleUpDelay": "25s",
        "blockingSystemPodDistruptionTimeout": "40m",
    });
    let more = json!({
        "duration": "1h", "workload": [web(3, "3"), merged(deployment("dns", 3, "100m", json!({})), system)],
        "steps": [scale("1m", 6), scale("20m", 1)],
        "faults": [
            { "at": "0s", "for": "2m", "neverJoins": {} },
            { "at": "3m", "powerLoss": { "nodes": ["worker-3"] } },
        ],
    });
    let [sleeping, polling] = [false, true].map(|polls| {
        let mut plan = load(3, flags.clone(), more.clone()).unwrap().plan;
        std::sync::Arc::make_mut(plan.cloud.as_mut().unwrap()).autoscalers.groups.as_mut().unwrap().polls = polls;
        simulate_plan(plan)
    });
    assert_eq!(sleeping.rentals, polling.rentals);
    assert!(facts(&sleeping, "MachineReturned").len() > 6 && sleeping.counts.events + 200 < polling.counts.events);
}
