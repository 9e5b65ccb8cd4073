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
    let schema = json!({"type": "object", "x-kubernetes-validations": [{"rule": "self.metadata.name != 'bad'"}]});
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
    let widget = json!({"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "bad"}});
    assert_eq!(server.request(&format!("POST {WIDGETS}"), &[], &widget).code, 422);
    create(&server, WIDGETS, "w", None);
    server.ctl(&["inject", "{ kill: [apiserver-1, controller-manager-1], for: 5s }"]);
    server.ctl(&["advance", "1m"]);
    assert_eq!(names(&server, WIDGETS), ["w"]);
    server.send("DELETE /api/v1/namespaces/shop", &Value::Null);
    server.ctl(&["advance", "10s"]);
    assert_eq!(names(&server, "/apis/example.com/v1/widgets"), [""; 0]);
    assert!(!names(&server, "/api/v1/namespaces").contains(&json!("shop")));
}

#[test]
fn openapi_v2_follows_the_served_versions() {
    let server = Server::start(&["--paused"]);
    let fields =
        json!({"a": {"type": "string", "enum": ["x"], "default": "x"}, "n": {"type": "string", "nullable": true}});
    let spec = json!({"type": "object", "description": "Own words", "required": ["a", "n"], "properties": fields});
    let mut definition = crate::cel::definition(&spec);
    let published = |version: &str| {
        server.ctl(&["advance", "5s"]);
        server.get("/openapi/v2")["definitions"][format!("com.example.{version}.Pool")]["properties"].take()
    };
    assert_eq!(published("v1"), Value::Null);
    server.send(&format!("POST {DEFINITIONS}"), &definition);
    let fields = json!({"a": {"type": "string", "enum": ["x"]}, "n": {}});
    let expected = json!({"type": "object", "description": "Own words", "required": ["a"], "properties": fields});
    assert_eq!(published("v1")["spec"], expected);
    assert!(published("v1")["metadata"]["description"].is_string());

    let versions = definition["spec"]["versions"].as_array_mut().unwrap();
    versions.push(versions[0].clone());
    (versions[0]["served"], versions[1]["storage"], versions[1]["name"]) = (false.into(), false.into(), "v2".into());
    server.send(&format!("PATCH {DEFINITIONS}/pools.example.com"), &json!({"spec": {"versions": versions}}));
    assert_eq!((published("v1"), published("v2")["spec"].take()), (Value::Null, expected));
}

#[test]
fn old_versions_are_limited_by_bytes_and_an_expired_list_can_go_on() {
    let server = with_widgets();
    let maps = "/api/v1/namespaces/shop/podtemplates";
    for name in ["a", "b"] {
        let template = json!({"spec": {"containers": [{"name": "a", "image": "x:1"}]}});
        server.send(&format!("POST {maps}"), &json!({"metadata": {"name": name}, "template": template}));
    }
    let page = |token: &Value| {
        server.request(&format!("GET {maps}?limit=1&continue={}", token.as_str().unwrap()), &[], &Value::Null)
    };
    let token = server.get(&format!("{maps}?limit=1"))["metadata"]["continue"].take();
    let large = server
        .send(&format!("POST {MAPS}"), &json!({"metadata": {"name": "large"}, "data": {"a": "x".repeat(900_000)}}));
    assert_eq!(page(&token).code, 200);
    for nth in 0..45 {
        server.send(&format!("PATCH {MAPS}/large"), &json!({"data": {"n": nth.to_string()}}));
    }
    let expired = page(&token).json();
    assert_eq!(expired["reason"], "Expired");
    assert_eq!(page(&expired["metadata"]["continue"]).json()["items"][0]["metadata"]["name"], "b");
    let version = large["metadata"]["resourceVersion"].as_str().unwrap();
    assert_eq!(
        server.watch(&format!("{MAPS}?watch=true&resourceVersion={version}")).next().unwrap()["object"]["code"],
        410
    );
}

#[test]
fn strict_decoding_names_unknown_and_repeated_fields_in_their_order() {
    let body = br#"{"zz": 1, "metadata": {"name": "a", "name": "a"}, "aa": 1}"#;
    let path = "/api/v1/namespaces/default/configmaps?fieldValidation=Strict";
    let server = Server::start(&["--paused"]);
    let status = server.client().request("POST", path, &[], body).unwrap().json();
    let expected = r#"strict decoding error: unknown field "zz", duplicate field "metadata.name", unknown field "aa""#;
    assert!(status["message"].as_str().unwrap().ends_with(expected), "{status}");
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
    assert_eq!(server.get("/apis/networking.k8s.io/v1/servicecidrs/kubernetes")["spec"]["cidrs"][0], "10.96.0.0/16");
    assert_eq!(names(&server, "/apis/storage.k8s.io/v1/storageclasses"), ["standard"]);
    let status = &server.get("/api/v1/namespaces/default/services/web")["status"];
    assert!(status["loadBalancer"]["ingress"][0]["ip"].is_string(), "{status}");
}
