//! What clients read from a served cluster: Event objects, logs, metrics and Tables.

use serde_json::{Value, json};

use super::Server;

const PODS: &str = "/api/v1/namespaces/default/pods";
const EVENTS: &str = "/api/v1/namespaces/default/events";

const SCENARIO: &str = r#"
version: 1
name: views
duration: 1m
cluster:
  nodes: [{name: node, count: 1, capacity: {cpu: 4, memory: 8Gi}}]
workload:
- manifest: {apiVersion: v1, kind: Pod, metadata: {name: steady, labels: {app: a}}, spec: {containers: [{name: c, image: app}]}}
- manifest:
    apiVersion: v1
    kind: Pod
    metadata: {name: greedy}
    spec: {containers: [{name: c, image: app, resources: {limits: {memory: 64Mi}}}]}
behaviours:
  steady: {cpu: {constant: 250m}, memory: {constant: 100Mi}}
  greedy: {memory: {constant: 100Mi}}
"#;

fn start() -> Server {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("views.yaml");
    std::fs::write(&file, SCENARIO).unwrap();
    let server = Server::start(&[file.to_str().unwrap(), "--paused"]);
    server.ctl(&["advance", "1m"]);
    server
}

fn column<'v>(list: &'v Value, field: &str) -> Vec<&'v str> {
    list["items"].as_array().unwrap().iter().map(|item| item[field].as_str().unwrap()).collect()
}

#[test]
fn logs_and_metrics_tell_what_the_simulation_knows() {
    let server = start();
    let log = |query: &str| server.client().get(&format!("{PODS}/{query}")).unwrap();
    let killed = "[simulated] killed for lack of memory (OOMKilled, limit 64Mi), exit code 137\n";
    assert_eq!(log("greedy/log?previous=true&tailLines=1").text(), killed);
    assert_eq!(log("steady/log?limitBytes=31").text(), "[simulated] container c started");
    assert_eq!(log("steady/log?sinceSeconds=1").text(), "");
    assert_eq!(log("steady/log?previous=true").code, 400);

    let metrics = server.get("/apis/metrics.k8s.io/v1beta1/pods?labelSelector=app%3Da");
    let usage = json!([{"name": "c", "usage": {"cpu": "250000000n", "memory": "102400Ki"}}]);
    assert_eq!((&metrics["items"][0]["containers"], &metrics["items"][1]), (&usage, &Value::Null));

    let mut followed = server.client().stream(&format!("{PODS}/steady/log?follow=true&tailLines=0"), &[]).unwrap();
    server.send(&format!("DELETE {PODS}/steady"), &json!({}));
    server.ctl(&["advance", "40s"]);
    let lines: Vec<String> = std::iter::from_fn(|| followed.next_line().unwrap()).collect();
    assert!(lines[0].contains("stopping") && lines.iter().any(|line| line.contains("exited with code")), "{lines:?}");

    server.ctl(&["lose", "node/node-1"]);
    server.ctl(&["advance", "1s"]);
    assert!(log("greedy/log").json()["message"].as_str().unwrap().ends_with(":10250: i/o timeout"));
    assert_eq!(server.get("/apis/metrics.k8s.io/v1beta1/nodes")["items"], json!([]));
}

#[test]
fn events_are_counted_and_expire_after_an_hour() {
    let server = start();
    let steady = format!("{EVENTS}?fieldSelector=involvedObject.name%3Dsteady");
    assert_eq!(column(&server.get(&steady), "reason"), ["Scheduled", "Pulling", "Pulled", "Created", "Started"]);
    let started = server.get(&format!("{EVENTS}?fieldSelector=involvedObject.name%3Dgreedy,reason%3DStarted"));
    assert!(started["items"][0]["count"].as_u64() > Some(1), "{started}");

    let about = json!({"kind": "Pod", "namespace": "default", "name": "steady"});
    server.send(
        &format!("POST {EVENTS}"),
        &json!({"metadata": {"name": "own"}, "involvedObject": about, "reason": "Own"}),
    );
    server.send(&format!("DELETE {PODS}/greedy"), &json!({}));
    server.ctl(&["advance", "59m50s"]);
    assert_eq!(column(&server.get(&steady), "reason"), ["Own"]);
    server.ctl(&["advance", "20s"]);
    assert_eq!(server.get(&steady)["items"], json!([]));
}

#[test]
fn a_started_pod_has_the_address_of_its_node() {
    let server = start();
    let (nodes, pod) = (server.get("/api/v1/nodes"), server.get(&format!("{PODS}/steady")));
    let address = &pod["status"]["hostIP"];
    assert!(address.as_str().is_some_and(|text| text.starts_with("172.")), "{address}");
    assert_eq!(nodes["items"][0]["status"]["addresses"][0], json!({"type": "InternalIP", "address": address}));
}
