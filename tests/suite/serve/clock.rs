//! The clock of a served run, `sim ctl`, the user's command, and the replay of the journal.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use serde_json::{Value, json};

use super::{SIM, Server, Stopped};
use crate::program::{sim, text};

const DEPLOYMENTS: &str = "/apis/apps/v1/namespaces/default/deployments";
const PODS: &str = "/api/v1/namespaces/default/pods";
const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";
const SECRETS: &str = "/api/v1/namespaces/default/secrets";

fn start(arguments: &[&str]) -> Server {
    Server::start(&[&["--no-plots"], arguments].concat())
}

fn deployment(replicas: u32, seconds_until_ready: u32) -> Value {
    let probe = json!({ "tcpSocket": { "port": 80 }, "initialDelaySeconds": seconds_until_ready });
    let pod = json!({ "containers": [{ "name": "web", "image": "nginx:1", "readinessProbe": probe }] });
    let (labels, metadata) = (json!({ "app": "web" }), json!({ "name": "web" }));
    let template = json!({ "metadata": { "labels": labels }, "spec": pod });
    let spec = json!({ "replicas": replicas, "selector": { "matchLabels": labels }, "template": template });
    json!({ "apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec })
}

fn named(name: &str) -> Value {
    json!({ "metadata": { "name": name } })
}

fn create(server: &Server, path: &str, object: &Value) -> Value {
    server.send(&format!("POST {path}"), object)
}

fn seconds(server: &Server) -> f64 {
    server.get("/sim/v1/status")["elapsedSeconds"].as_f64().unwrap()
}

fn version(object: &Value) -> u64 {
    object["metadata"]["resourceVersion"].as_str().unwrap().parse().unwrap()
}

/// Requires that `sim run` gives the digest of the served run.
pub(super) fn assert_replays(stopped: &Stopped, options: &[&str]) {
    assert_eq!(stopped.status, Some(0), "{}", stopped.stderr);
    let summary: Value = fs::read_to_string(stopped.file("summary.json")).unwrap().parse().unwrap();
    let replay = sim(stopped.file(""), &[&["run", "scenario.json", "-q", "--no-output"], options].concat());
    let expected = format!("digest {}\n", summary["digest"].as_str().unwrap());
    assert_eq!(text(&replay.stdout), expected, "{}", text(&replay.stderr));
}

#[test]
fn a_replay_warns_of_a_journal_that_is_cut_or_edited() {
    let server = start(&["--paused"]);
    create(&server, CONFIG_MAPS, &named("forgotten"));
    server.ctl(&["reset"]);
    create(&server, CONFIG_MAPS, &named("one"));
    let stopped = server.stop();
    let saved = fs::read_to_string(stopped.file("journal.jsonl")).unwrap();
    let warnings = |journal: &str| {
        fs::write(stopped.file("journal.jsonl"), journal).unwrap();
        text(&sim(stopped.file(""), &["run", "scenario.json", "--no-output"]).stderr).to_owned()
    };
    assert!(!warnings(&saved).contains("journal"));
    assert!(warnings(&saved.replace("\"one\"", "\"two\"")).contains("the journal was edited"));
    assert!(warnings(saved.trim_end()).contains("the journal has no end"));
}

#[test]
fn a_run_with_faults_custom_resources_and_a_rewind_is_replayed_with_its_digest() {
    let server = start(&["--paused"]);
    assert_eq!(fs::metadata(&server.kubeconfig).unwrap().permissions().mode() & 0o777, 0o600);
    let schema = json!({ "openAPIV3Schema": { "type": "object", "x-kubernetes-preserve-unknown-fields": true } });
    let definition = json!({ "metadata": { "name": "widgets.example.com" }, "spec": {
        "group": "example.com", "scope": "Namespaced", "names": { "plural": "widgets", "kind": "Widget" },
        "versions": [{ "name": "v1", "served": true, "storage": true, "schema": schema }] } });
    create(&server, "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", &definition);
    create(&server, DEPLOYMENTS, &deployment(3, 0));
    assert!(server.ctl(&["steady"]).contains("steady"));
    let widget = json!({ "apiVersion": "example.com/v1", "kind": "Widget", "metadata": { "name": "one" } });
    create(&server, "/apis/example.com/v1/namespaces/default/widgets", &widget);
    let watch =
        server.watch(&format!("{PODS}?watch=true&labelSelector=app%3Dweb&fieldSelector=status.phase%3DRunning"));

    server.ctl(&["inject", "{ containerCrash: { workload: web, count: 1 } }"]);
    server.ctl(&["advance", "10s"]);
    let kept = server.get("/sim/v1/status");
    let forgotten = create(&server, CONFIG_MAPS, &named("forgotten"));
    server.ctl(&["lose", "zone/b"]);
    server.ctl(&["advance", "5s"]);
    server.ctl(&["rewind", "--to", kept["elapsed"].as_str().unwrap()]);
    assert_eq!(server.get("/sim/v1/status")["digest"], kept["digest"]);
    assert_eq!(watch.last().unwrap()["object"]["code"], 410);
    assert!(server.get(PODS)["items"].as_array().unwrap().iter().all(|pod| version(pod) > version(&forgotten)));
    assert_eq!(server.request(&format!("GET {CONFIG_MAPS}/forgotten"), &[], &Value::Null).code, 404);

    assert!(server.ctl(&["lose", "node/worker-3"]).starts_with("fault 2 (active"));
    server.ctl(&["inject", "{ at: 1h, kill: [etcd-leader] }"]);
    server.ctl(&["advance", "6m"]);
    let pods = server.get(&format!("{PODS}?fieldSelector=spec.nodeName!%3Dworker-3"));
    assert_eq!(pods["items"].as_array().unwrap().len(), 3, "the lost pod is replaced");
    let ended = server.ctl(&["end", "all"]);
    assert!(ended.contains("fault 2 (ended") && ended.contains("fault 3 (cancelled"), "{ended}");
    server.ctl(&["advance", "20s"]);
    assert_eq!(server.get(PODS)["items"].as_array().unwrap().len(), 3, "the node is back and has removed its pod");

    server.ctl(&["stop"]);
    assert!(server.kubeconfig.with_file_name("summary.json").exists() && !server.kubeconfig.exists());
    let stopped = server.wait();
    assert_replays(&stopped, &["--codec"]);
    let pod = format!("pod/{}", pods["items"][0]["metadata"]["name"].as_str().unwrap());
    let story = sim(stopped.file(""), &["explain", ".", "deployment/web"]);
    assert!(text(&story.stdout).contains("asked to create Deployment default/web"), "{pod}: {story:?}");
}

#[test]
fn the_same_seed_and_requests_give_the_same_bytes_also_after_a_reset() {
    let script = |server: &Server| {
        create(server, DEPLOYMENTS, &deployment(2, 0));
        server.ctl(&["steady"]);
        (server.get(PODS), server.get("/sim/v1/status")["digest"].clone())
    };
    let with_seed = |seed| start(&["--paused", "--seed", seed, "--set", "startTime=2030-01-01T00:00:00Z"]);
    let (one, same, other) = (with_seed("7"), with_seed("7"), with_seed("8"));
    let (pods, digest) = script(&one);
    assert_eq!(script(&same), (pods, digest.clone()));
    assert_ne!(script(&other).1, digest);
    let (first, second) = (one.stop(), same.stop());
    for file in ["journal.jsonl", "scenario.json", "record.bin.zst", "events.csv"] {
        assert!(fs::read(first.file(file)).unwrap() == fs::read(second.file(file)).unwrap(), "{file} differs");
    }
    let before = other.get("/sim/v1/status")["digest"].clone();
    other.ctl(&["reset"]);
    assert_eq!(other.get("/sim/v1/status")["activeFaults"], 0);
    assert_eq!(script(&other).1, before);
}

#[test]
fn a_write_times_out_while_etcd_has_no_leader() {
    let server = start(&["--paused", "--set", "cluster.controlPlane={\"etcd\":3}"]);
    server.ctl(&["inject", "{ kill: [etcd-1, etcd-2] }"]);
    let before = seconds(&server);
    let answer = server.request(&format!("POST {CONFIG_MAPS}"), &[], &named("late"));
    assert!(answer.code >= 500 && answer.text().contains("time"), "{}", answer.text());
    assert!(seconds(&server) > before + 5.0, "the request has advanced the paused clock");
    server.ctl(&["end", "1"]);
    server.ctl(&["advance", "30s"]);
    create(&server, CONFIG_MAPS, &named("in-time"));
    assert_replays(&server.stop(), &[]);
}

#[test]
fn waits_are_skipped_and_a_fast_clock_answers() {
    let server = start(&["--skip-waits"]);
    let mut watch = server.watch(&format!("{DEPLOYMENTS}?watch=true"));
    create(&server, DEPLOYMENTS, &deployment(1, 120));
    // The watch would give up after a minute of wall time.
    assert!(watch.any(|event| event["object"]["status"]["readyReplicas"] == 1));
    server.ctl(&["speed", "max", "--skip-waits", "false"]);
    let before = seconds(&server);
    while seconds(&server) < before + 120.0 {
        server.get(PODS);
    }
    server.ctl(&["pause"]);
    assert_eq!(seconds(&server), seconds(&server));
    assert_replays(&server.stop(), &[]);
}

#[test]
fn the_folder_has_neither_values_of_secrets_nor_the_token() {
    let server = start(&["--paused"]);
    let token = server.client().token().to_owned();
    let applied = json!({ "kind": "Secret", "stringData": { "a": "hunter2-1" } }).to_string() + "\n";
    let metadata =
        json!({ "name": "s", "annotations": { "kubectl.kubernetes.io/last-applied-configuration": applied } });
    let secret = create(&server, SECRETS, &json!({ "metadata": metadata, "stringData": { "a": "hunter2-1" } }));
    let unchanged = server.send(&format!("PUT {SECRETS}/s"), &secret);
    assert_eq!(version(&unchanged), version(&secret));
    let patch = |kind: &str, body: Value| {
        server
            .request(&format!("PATCH {SECRETS}/s"), &[("Content-Type", &format!("application/{kind}+json"))], &body)
            .code
    };
    assert_eq!(patch("merge-patch", json!({ "data": { "b": "hunter2 is no Base64" } })), 422);
    let test = json!({ "op": "test", "path": "/data/a", "value": "aHVudGVyMi0x" });
    assert_eq!(patch("json-patch", json!([test, { "op": "add", "path": "/data/b", "value": "aHVudGVyMi0y" }])), 200);
    server.ctl(&["advance", "2s"]);
    server.ctl(&["rewind", "1s"]);
    assert_eq!(server.get(&format!("{SECRETS}/s"))["data"]["b"], "aHVudGVyMi0y", "a rewind keeps the real values");
    create(&server, CONFIG_MAPS, &named("later"));
    let stopped = server.stop();
    for file in fs::read_dir(stopped.file("")).unwrap().map(|file| file.unwrap().path()) {
        let text = String::from_utf8_lossy(&fs::read(&file).unwrap()).into_owned();
        assert!(["hunter2", "aHVudGVyMi", &token].iter().all(|it| !text.contains(it)), "{}", file.display());
    }
    assert_replays(&stopped, &[]);
}

#[test]
fn a_command_gives_the_status_unless_an_expectation_fails() {
    let folder = tempfile::tempdir().unwrap();
    let scenario = json!({ "version": 1, "name": "ci", "duration": "70s", "cluster": { "nodes": [{ "name": "n" , "count": 1 }] },
        "expectations": [{ "by": "70s", "nodeReady": { "node": "n-1" } }] });
    fs::write(folder.path().join("ci.json"), scenario.to_string()).unwrap();
    let lose = format!("cd / && '{SIM}' ctl lose node/n-1");
    let hide = format!("{lose} && '{SIM}' ctl advance 70s && '{SIM}' ctl reset");
    for (command, status) in [
        (&["sh", "-c", &hide][..], 1),
        (&["sh", "-c", "cd / && test -r \"$KUBECONFIG\""], 0),
        (&["sh", "-c", &lose], 1),
        (&["sh", "-c", "exit 42"], 42),
        (&["sh", "-c", "kill -TERM $$"], 143),
        (&["./no-such-program"], 127),
        (&["./ci.json"], 126),
    ] {
        let output = sim(folder.path(), &[&["serve", "ci.json", "--no-plots", "--"], command].concat());
        assert_eq!(output.status.code(), Some(status), "{command:?}: {}", text(&output.stderr));
        assert!(!folder.path().join("output/ci-serve/kubeconfig").exists());
    }
}

#[test]
fn components_that_are_off_leave_their_job() {
    let server = start(&["--paused", "--without", "scheduler", "--without", "disruption"]);
    create(&server, DEPLOYMENTS, &deployment(1, 0));
    server.ctl(&["advance", "20s"]);
    assert_eq!(server.get(PODS)["items"][0]["status"]["phase"], "Pending");
    let lease = "GET /apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-scheduler";
    assert_eq!(server.request(lease, &[], &Value::Null).code, 404);
    assert_eq!(server.try_ctl(&["inject", "{ kill: [scheduler-1] }"]).status.code(), Some(2));

    let server = start(&["--paused", "--without", "deployment"]);
    create(&server, DEPLOYMENTS, &deployment(1, 0));
    assert_eq!(server.try_ctl(&["steady", "--limit", "10s"]).status.code(), Some(1));
    assert_eq!(server.get(PODS)["items"], json!([]));
}

#[test]
fn wrong_input_is_refused_and_changes_nothing() {
    let server = start(&["--paused"]);
    let before = server.get("/sim/v1/status");
    for (arguments, expected) in [
        (&["lose", "node/worker-9"][..], "worker-9"),
        (&["inject", "{ powerLos: { nodes: [worker-1] } }"], "did you mean \"powerLoss\"?"),
        (&["inject", "{ containerCrash: { workload: deployment/web } }"], "there is no Deployment"),
        (&["inject", "[]"], "one JSON or YAML object"),
        (&["advance", "soon"], "not a duration"),
        (&["advance", "400d"], "366d"),
        (&["speed", "0"], "a speed is"),
        (&["rewind", "--to", "1h"], "future"),
        (&["end", "1"], "there is no fault 1"),
    ] {
        let output = server.try_ctl(arguments);
        assert!(
            output.status.code() == Some(2) && text(&output.stderr).contains(expected),
            "{arguments:?}: {output:?}"
        );
    }
    assert_eq!(server.get("/sim/v1/status"), before);

    let folder = server.kubeconfig.parent().unwrap();
    for (arguments, status, expected) in [
        (&["serve", "--out", "."][..], 3, "another command is writing"),
        (&["serve", "--without", "sheduler"], 2, "did you mean \"scheduler\"?"),
        (&["serve", "etcd-quorum-loss"], 2, "nothing to serve"),
        (&["ctl", "status"], 2, "no server is named"),
    ] {
        let output = sim(folder, arguments);
        assert!(output.status.code() == Some(status) && text(&output.stderr).contains(expected), "{output:?}");
    }
    server.ctl(&["status"]);
}
