//! `sim plan` for dumps, imported clusters and plain manifests.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::program::{complaints, printed, sim, status};

const SINCE: &str = "2026-01-01T00:00:00Z";

/// A node with 4 CPUs. The first letter of its name is its zone.
fn node(name: &str, pool: Option<&str>) -> Value {
    let mut labels = json!({ "kubernetes.io/hostname": name, "topology.kubernetes.io/zone": name[..1] });
    pool.iter().for_each(|pool| labels["eks.amazonaws.com/nodegroup"] = json!(pool));
    json!({
        "apiVersion": "v1", "kind": "Node",
        "metadata": { "name": name, "uid": name, "labels": labels, "creationTimestamp": SINCE },
        "status": {
            "allocatable": { "cpu": "4", "memory": "16Gi", "pods": "110" },
            "conditions": [{ "type": "Ready", "status": "True" }],
        },
    })
}

fn with(mut object: Value, path: &[&str], value: Value) -> Value {
    *path.iter().fold(&mut object, |object, key| &mut object[key]) = value;
    object
}

fn tainted(node: Value) -> Value {
    with(node, &["spec", "taints"], json!([{ "key": "special", "effect": "NoSchedule" }]))
}

/// A ReplicaSet or DaemonSet with a pod on each of these nodes. Without a name, the pod is Pending.
fn workload(kind: &str, name: &str, cpu: &str, nodes: &[&str], mut spec: Value) -> Vec<Value> {
    spec["containers"] = json!([{ "name": "app", "image": "app:1", "resources": { "requests": { "cpu": cpu } } }]);
    let labels = json!({ "app": name });
    let mut owner = json!({
        "apiVersion": "apps/v1", "kind": kind, "metadata": { "name": name, "namespace": "shop", "uid": name },
        "spec": { "selector": { "matchLabels": labels }, "template": { "metadata": { "labels": labels }, "spec": spec } },
    });
    if kind == "ReplicaSet" {
        owner["spec"]["replicas"] = json!(nodes.len());
    }
    let owners = json!([{ "apiVersion": "apps/v1", "kind": kind, "name": name, "uid": name, "controller": true }]);
    let pod = |(number, node): (usize, &&str)| {
        let name = format!("{name}-{number}");
        let meta =
            json!({ "name": name, "namespace": "shop", "uid": name, "labels": labels, "ownerReferences": owners });
        let pod = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": spec, "status": { "phase": "Pending" } });
        let running = json!({
            "phase": "Running", "conditions": [{ "type": "Ready", "status": "True" }],
            "containerStatuses": [{ "name": "app", "ready": true, "state": { "running": { "startedAt": SINCE } } }],
        });
        if node.is_empty() { pod } else { with(with(pod, &["spec", "nodeName"], json!(node)), &["status"], running) }
    };
    nodes.iter().enumerate().map(pod).chain([owner]).collect()
}

fn pods(name: &str, cpu: &str, nodes: &[&str], spec: Value) -> Vec<Value> {
    workload("ReplicaSet", name, cpu, nodes, spec)
}

/// Three nodes in the pool main, each with two pods that leave no room for a third.
fn full() -> Vec<Value> {
    let nodes = ["a1", "b1", "c1"].map(|name| node(name, Some("main")));
    [nodes.to_vec(), pods("web", "1500m", &["a1", "a1", "b1", "b1", "c1", "c1"], json!({}))].concat()
}

/// The exit status of `sim plan` for a dump, and its output or its errors.
fn plan(items: &[Vec<Value>], options: &str) -> (i32, String) {
    let folder = tempfile::tempdir().unwrap();
    let dump = json!({ "apiVersion": "v1", "kind": "List", "items": items.concat() });
    fs::write(folder.path().join("dump.json"), dump.to_string()).unwrap();
    let line = format!("plan dump.json --complete --seed 1 {options}");
    let output = sim(folder.path(), &line.split_whitespace().collect::<Vec<_>>());
    (status(&output), if status(&output) == 2 { complaints(&output) } else { printed(&output) }.to_owned())
}

#[track_caller]
fn assert_says((status, text): (i32, String), expected: i32, words: &[&str]) {
    assert!(status == expected && words.iter().all(|words| text.contains(words)), "{status}\n{text}");
}

#[test]
fn a_full_cluster_needs_one_more_node_to_lose_one() {
    assert_says(plan(&[full()], ""), 0, &["main: 3 nodes are enough\n"]);
    let answer = plan(&[full()], "--lose node");
    assert_eq!(answer, plan(&[full()], "--lose node"));
    assert_says(answer, 0, &["main: 1 more needed, 4 in all\n", "Assumed: new nodes have"]);
    assert_says(plan(&[full()], "--lose zone"), 0, &["main: 2 more needed, 5 in all\n", "zones a and b"]);
    assert_says(plan(&[full()], "--group mian"), 2, &["did you mean \"main\""]);
}

#[test]
fn new_nodes_run_the_daemon_sets_and_can_have_another_size() {
    let cluster = [full(), workload("DaemonSet", "agent", "1", &["a1", "b1", "c1"], json!({}))];
    let scale = "--scale rs/shop/web=10 --node-size";
    assert_says(plan(&cluster, &format!("{scale} cpu=7")), 0, &["1 more needed"]);
    assert_says(plan(&cluster, &format!("{scale} cpu=6")), 0, &["2 more needed"]);
}

#[test]
fn the_pools_that_help_grow() {
    let special =
        json!({ "nodeSelector": { "eks.amazonaws.com/nodegroup": "gpu" }, "tolerations": [{ "key": "special" }] });
    let cluster = [full(), vec![tainted(node("a2", Some("gpu")))], pods("train", "3", &["a2", ""], special)];
    let answer: Value = serde_json::from_str(&plan(&cluster, "--json").1).unwrap();
    assert_eq!((&answer["group"], &answer["more"]), (&json!("gpu"), &json!(1)), "{answer:#}");
    assert_says(
        plan(&cluster, "--scale rs/web=8"),
        0,
        &["main: 1 more needed, 4 in all\ngpu: 1 more needed, 2 in all"],
    );
    assert_says(plan(&cluster, "--group main"), 1, &["more nodes don't help shop/train"]);
}

#[test]
fn nodes_without_a_pool_label_form_pools_by_their_shape() {
    let head = with(node("a0", None), &["metadata", "labels", "node-role.kubernetes.io/control-plane"], json!(""));
    let nodes = vec![tainted(head), node("a1", None), node("b1", None), tainted(node("b2", None))];
    let answer = plan(&[nodes, pods("web", "3", &["a1", "b1", ""], json!({}))], "--json").1;
    let groups = json!([{ "name": "like-a1", "nodes": 2, "more": 1 }, { "name": "like-b2", "nodes": 1, "more": 0 }]);
    assert_eq!(serde_json::from_str::<Value>(&answer).unwrap()["groups"], groups);
}

#[test]
fn a_pod_that_fits_nowhere_does_not_hide_what_the_others_need() {
    let cluster = [full(), pods("huge", "9", &[""], json!({})), pods("late", "3", &[""], json!({}))];
    assert_says(plan(&cluster, ""), 1, &["don't help shop/huge;", "main: 1 more needed, 4 in all"]);
}

#[test]
fn the_loss_of_a_node_with_little_load_is_tried_if_its_pod_fits_nowhere_else() {
    let fast = with(node("a3", Some("main")), &["metadata", "labels", "disk"], json!("fast"));
    let nodes = vec![node("a1", Some("main")), node("a2", Some("main")), fast];
    let tied = pods("db", "100m", &["a3"], json!({ "nodeSelector": { "disk": "fast" } }));
    let cluster = [nodes, pods("web", "1", &["a1", "a1"], json!({})), tied];
    assert_says(plan(&cluster, "--lose node --most 1"), 1, &["after the loss of a3 1 pod waits"]);
    assert_says(plan(&cluster, "--lose node --group disk=fast"), 0, &["disk=fast: 1 more needed, 2 in all"]);
}

#[test]
fn no_number_of_nodes_brings_a_volume_out_of_a_lost_zone() {
    // Each node of this cluster has a static pod, so that more nodes always run more pods.
    let line = "plan ../dumps/get-all-yaml.yaml.gz --complete --seed 1 --lose zone --most 9 --group general";
    let output = sim(Path::new("tests/whatif"), &line.split(' ').collect::<Vec<_>>());
    assert_says((status(&output), printed(&output).to_owned()), 1, &["more nodes don't help", "data/orders-db"]);
}

#[test]
fn plain_manifests_start_with_three_nodes() {
    let output = sim(Path::new("tests/whatif"), &["plan", "plain.yaml", "--seed", "1", "--lose", "node"]);
    let told = (status(&output), printed(&output).to_owned());
    assert_says(told, 0, &["worker: 1 more needed, 4 in all\n", "an empty cluster of 3 nodes"]);
}
