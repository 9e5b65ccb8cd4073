//! What an operator needs of `sim serve`: an API server alone, and built-in controllers that know
//! its kinds.

use clustersim_objects::print::look::Look;
use serde_json::{Value, json};

use super::Server;
use crate::program::{complaints, printed, sim, status};

const DEFINITIONS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const POOLS: &str = "/apis/example.net/v1/namespaces/default/pools";
const CORE: &str = "/api/v1/namespaces/default";

fn define_pools(server: &Server) {
    let version = json!({
        "name": "v1",
        "served": true,
        "storage": true,
        "subresources": { "scale": { "specReplicasPath": ".spec.size", "statusReplicasPath": ".status.size" } },
        "schema": { "openAPIV3Schema": { "type": "object", "x-kubernetes-preserve-unknown-fields": true } },
    });
    let names = json!({ "kind": "Pool", "plural": "pools" });
    let spec = json!({ "group": "example.net", "scope": "Namespaced", "names": names, "versions": [version] });
    server.send(&format!("POST {DEFINITIONS}"), &json!({ "metadata": { "name": "pools.example.net" }, "spec": spec }));
}

/// Returns a reference to the new Pool, as its children have it.
fn create_pool(server: &Server, name: &str, size: u32) -> Value {
    let mut pool = json!({ "apiVersion": "example.net/v1", "kind": "Pool", "metadata": { "name": name } });
    pool["spec"] = json!({ "size": size });
    pool["status"] = json!({ "size": size });
    let uid = server.send(&format!("POST {POOLS}"), &pool)["metadata"]["uid"].take();
    json!({ "apiVersion": "example.net/v1", "kind": "Pool", "name": name, "uid": uid, "controller": true })
}

fn create_pod(server: &Server, owner: &Value) {
    let metadata = json!({ "name": "a", "labels": { "pool": "a" }, "ownerReferences": [owner] });
    let spec = json!({ "containers": [{ "name": "main", "image": "nginx" }] });
    server.send(&format!("POST {CORE}/pods"), &json!({ "metadata": metadata, "spec": spec }));
}

fn names(server: &Server, path: &str) -> Vec<String> {
    server.get(path).list("items").iter().map(|item| item.text("metadata.name").to_owned()).collect()
}

#[test]
fn an_api_server_alone_changes_no_object_and_lists_a_new_kind_on_a_paused_clock() {
    let server = Server::start(&["--api-only", "--paused", "--no-plots"]);
    define_pools(&server);
    assert_eq!(server.get("/apis/example.net/v1")["resources"][0]["name"], "pools");
    create_pod(&server, &create_pool(&server, "a", 1));
    server.send(&format!("DELETE {POOLS}/a"), &Value::Null);
    let pod = server.get(&format!("{CORE}/pods/a"));
    server.ctl(&["advance", "10m"]);
    assert_eq!(server.get(&format!("{CORE}/pods/a")), pod);
    for path in ["/api/v1/nodes", "/api/v1/serviceaccounts", &format!("{CORE}/configmaps")] {
        assert_eq!(names(&server, path), [""; 0], "{path}");
    }
    server.stop().assert_replays();
}

#[test]
fn the_command_of_an_api_server_alone_is_told_to_use_it() {
    let folder = tempfile::tempdir().unwrap();
    let output = sim(&folder, &["serve", "-q", "--api-only", "--no-plots", "--", "printenv", "USE_EXISTING_CLUSTER"]);
    assert!(status(&output) == 0 && printed(&output).starts_with("true\n"), "{output:?}");
    let output = sim(".", &["serve", "--api-only", "--nodes", "2"]);
    assert!(status(&output) == 2 && complaints(&output).contains("--nodes"), "{output:?}");
}

#[test]
fn budgets_and_autoscalers_read_the_scale_of_a_custom_kind() {
    let server = Server::start(&["--paused", "--no-plots"]);
    define_pools(&server);
    create_pod(&server, &create_pool(&server, "a", 4));
    create_pool(&server, "b", 1);
    let budgets = "/apis/policy/v1/namespaces/default/poddisruptionbudgets";
    let spec = json!({ "maxUnavailable": 1, "selector": { "matchLabels": { "pool": "a" } } });
    server.send(&format!("POST {budgets}"), &json!({ "metadata": { "name": "a" }, "spec": spec }));
    let target = json!({ "apiVersion": "example.net/v1", "kind": "Pool", "name": "b" });
    let spec = json!({ "scaleTargetRef": target, "minReplicas": 3, "maxReplicas": 5 });
    let autoscalers = "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers";
    server.send(&format!("POST {autoscalers}"), &json!({ "metadata": { "name": "b" }, "spec": spec }));
    server.ctl(&["advance", "1m"]);
    assert_eq!(server.get(&format!("{budgets}/a")).int("status.expectedPods"), 4);
    assert_eq!(server.get(&format!("{POOLS}/b")).int("spec.size"), 3);
    server.stop().assert_replays();
}

#[test]
fn the_garbage_collector_keeps_a_child_whose_reference_has_a_version_that_is_not_served() {
    let server = Server::start(&["--paused"]);
    define_pools(&server);
    let mut owner = create_pool(&server, "a", 1);
    for version in ["v1", "v1alpha1"] {
        owner["apiVersion"] = format!("example.net/{version}").into();
        let metadata = json!({ "name": version, "ownerReferences": [owner] });
        server.send(&format!("POST {CORE}/configmaps"), &json!({ "metadata": metadata }));
    }
    server.send(&format!("DELETE {POOLS}/a"), &Value::Null);
    server.ctl(&["advance", "1m"]);
    assert_eq!(names(&server, &format!("{CORE}/configmaps")), ["kube-root-ca.crt", "v1alpha1"]);
}
