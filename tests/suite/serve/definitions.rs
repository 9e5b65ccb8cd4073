//! What the simulated components do about custom resources, and what a served cluster has from the
//! start. The answers of the API server alone are among the conformance cases.

use serde_json::{Value, json};

use super::Server;

const DEFINITIONS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const WIDGETS: &str = "/apis/example.com/v1/namespaces/shop/widgets";
const MAPS: &str = "/api/v1/namespaces/shop/configmaps";

/// A paused cluster with the namespace `shop` and the kind Widget.
fn with_widgets() -> Server {
    let server = Server::start(&["--paused"]);
    let schema = json!({"type": "object", "x-kubernetes-validations": [{"rule": "true"}]});
    let spec = json!({
        "group": "example.com",
        "scope": "Namespaced",
        "names": {"plural": "widgets", "kind": "Widget"},
        "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}}],
    });
    server.send(&format!("POST {DEFINITIONS}"), &json!({"metadata": {"name": "widgets.example.com"}, "spec": spec}));
    server.send("POST /api/v1/namespaces", &json!({"metadata": {"name": "shop"}}));
    server.ctl(&["advance", "5s"]);
    server
}

/// Creates a Widget or a ConfigMap.
fn create(server: &Server, path: &str, name: &str, owner: Option<&Value>) -> Value {
    let reference = |owner: &Value| {
        json!([{"apiVersion": owner["apiVersion"], "kind": owner["kind"], "name": owner["metadata"]["name"],
            "uid": owner["metadata"]["uid"], "blockOwnerDeletion": true}])
    };
    let (version, kind) = if path == WIDGETS { ("example.com/v1", "Widget") } else { ("v1", "ConfigMap") };
    let metadata = json!({"name": name, "ownerReferences": owner.map(reference)});
    server.send(&format!("POST {path}"), &json!({"apiVersion": version, "kind": kind, "metadata": metadata}))
}

fn names(server: &Server, path: &str) -> Vec<Value> {
    server.get(path)["items"].as_array().unwrap().iter().map(|item| item["metadata"]["name"].clone()).collect()
}

#[test]
fn custom_objects_own_and_are_owned() {
    let server = with_widgets();
    for policy in ["Background", "Foreground", "Orphan"] {
        let name = policy.to_lowercase();
        let owner = create(&server, WIDGETS, &name, None);
        let map = create(&server, MAPS, &name, Some(&owner));
        create(&server, WIDGETS, &format!("below-{name}"), Some(&map));
        server.send(&format!("DELETE {WIDGETS}/{name}?propagationPolicy={policy}"), &Value::Null);
    }
    server.ctl(&["advance", "5s"]);
    assert_eq!(names(&server, WIDGETS), ["below-orphan"]);
    assert_eq!(names(&server, MAPS), ["kube-root-ca.crt", "orphan"]);

    create(&server, MAPS, "last", Some(&server.get(&format!("{WIDGETS}/below-orphan"))));
    let watch = server.watch(&format!("{WIDGETS}?watch=true"));
    server.send(&format!("DELETE {DEFINITIONS}/widgets.example.com"), &Value::Null);
    server.ctl(&["advance", "5s"]);
    assert_eq!(watch.map(|event| event["type"].clone()).collect::<Vec<_>>(), ["ADDED", "DELETED"]);
    assert_eq!(names(&server, MAPS), ["kube-root-ca.crt", "orphan"]);
    assert_eq!(server.request(&format!("GET {WIDGETS}"), &[], &Value::Null).code, 404);
}

#[test]
fn a_deleted_namespace_loses_its_custom_objects_after_a_restart_of_the_control_plane() {
    let server = with_widgets();
    let widget = json!({"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "w"}});
    let answer = server.request(&format!("POST {WIDGETS}"), &[], &widget);
    assert!(answer.header("warning").contains("does not evaluate the CEL rules"), "{}", answer.text());
    server.ctl(&["inject", "{ kill: [apiserver-1, controller-manager-1], for: 5s }"]);
    server.ctl(&["advance", "1m"]);
    assert_eq!(names(&server, WIDGETS), ["w"]);
    server.send("DELETE /api/v1/namespaces/shop", &Value::Null);
    server.ctl(&["advance", "10s"]);
    assert_eq!(names(&server, "/apis/example.com/v1/widgets"), [""; 0]);
    assert!(!names(&server, "/api/v1/namespaces").contains(&json!("shop")));
}

#[test]
fn an_empty_cluster_has_what_charts_wait_for() {
    let server = Server::start(&["--paused"]);
    server.send("DELETE /api/v1/namespaces/default/serviceaccounts/default", &Value::Null);
    let service = json!({"metadata": {"name": "web"}, "spec": {"type": "LoadBalancer", "ports": [{"port": 80}]}});
    server.send("POST /api/v1/namespaces/default/services", &service);
    server.ctl(&["advance", "5s"]);
    assert_eq!(names(&server, "/api/v1/namespaces/default/serviceaccounts"), ["default"]);
    assert_eq!(names(&server, "/api/v1/namespaces/default/services"), ["kubernetes", "web"]);
    assert_eq!(names(&server, "/apis/scheduling.k8s.io/v1/priorityclasses").len(), 2);
    assert_eq!(names(&server, "/apis/storage.k8s.io/v1/storageclasses"), ["standard"]);
    let status = &server.get("/api/v1/namespaces/default/services/web")["status"];
    assert!(status["loadBalancer"]["ingress"][0]["ip"].is_string(), "{status}");
}
