//! Behaviour of the REST API that has no counterpart in the recorded cases of a real server.

use serde_json::{Value, json};

use super::Server;

const MAPS: &str = "/api/v1/namespaces/default/configmaps";

fn version(object: &Value) -> u64 {
    object["metadata"]["resourceVersion"].as_str().unwrap().parse().unwrap()
}

#[test]
fn versions_from_before_a_reset_expire_or_conflict() {
    let server = Server::start(&["--paused"]);
    let create = |name: &str| server.send(&format!("POST {MAPS}"), &json!({ "metadata": { "name": name } }));
    let (old, newest) = (create("a"), version(&create("b")));
    let token = server.get(&format!("{MAPS}?limit=1"))["metadata"]["continue"].as_str().unwrap().to_owned();
    let mut watch = server.watch(&format!("{MAPS}?watch=true&resourceVersion={newest}"));
    server.ctl(&["reset"]);
    assert_eq!(watch.next().unwrap()["object"]["code"], 410);

    let new = create("a");
    assert!(version(&new) > newest);
    let event = server.watch(&format!("{MAPS}?watch=true&resourceVersion={newest}")).next().unwrap();
    assert_eq!((&event["type"], &event["object"]["code"]), (&json!("ERROR"), &json!(410)));
    let code = |request: String, body: &Value| server.request(&request, &[], body).code;
    for (query, expected) in [
        (format!("limit=1&continue={token}"), 410),
        (format!("resourceVersion={newest}&resourceVersionMatch=Exact"), 410),
        (format!("resourceVersion={newest}"), 200),
        (format!("resourceVersion={}&resourceVersionMatch=Exact", version(&new)), 200),
    ] {
        assert_eq!(code(format!("GET {MAPS}?{query}"), &Value::Null), expected, "{query}");
    }

    for (version, succeeds) in [(version(&old).to_string(), false), (version(&new).to_string(), true)] {
        let object = json!({ "metadata": { "name": "a", "resourceVersion": version } });
        let patch = |kind: &str, body: &Value| {
            let headers = [("content-type", &*format!("application/{kind}-patch+json"))];
            server.request(&format!("PATCH {MAPS}/a?dryRun=All"), &headers, body).code
        };
        let options = json!({ "dryRun": ["All"], "preconditions": { "resourceVersion": version } });
        let codes = [
            code(format!("PUT {MAPS}/a?dryRun=All"), &object),
            patch("merge", &object),
            patch("json", &json!([{ "op": "replace", "path": "/metadata/resourceVersion", "value": version }])),
            code(format!("DELETE {MAPS}/a"), &options),
        ];
        assert_eq!(codes, [if succeeds { 200 } else { 409 }; 4]);
    }
}

#[test]
fn what_is_not_simulated_says_so() {
    let server = Server::start(&["--paused"]);
    let status = server.request("GET /api/v1/nodes/worker-1/proxy/metrics", &[], &Value::Null).json();
    assert!(status["code"] == 501 && status["message"].as_str().unwrap().contains("is simulated"), "{status}");
}

#[test]
fn probes_and_timeouts_show_the_faults_of_the_control_plane() {
    let server = Server::start(&[]);
    let get = |path: &str| server.request(&format!("GET {path}"), &[], &Value::Null);
    assert_eq!(get("/readyz").text(), "ok");
    server.ctl(&["inject", "{ pause: [etcd-1, etcd-2, etcd-3] }"]);
    server.ctl(&["advance", "1s"]);
    assert_eq!(get(&format!("{MAPS}?timeout=50ms")).json()["reason"], "Timeout");
    assert_eq!(get(&format!("{MAPS}?resourceVersion=0")).code, 200);
    assert_eq!(get("/readyz?exclude=etcd").code, 200);
    server.ctl(&["speed", "max"]);
    assert_eq!(get("/readyz").text(), "[+]ping ok\n[-]etcd failed: reason withheld\nreadyz check failed\n");
    server.ctl(&["inject", "{ kill: [apiserver-1, apiserver-2] }"]);
    server.ctl(&["advance", "1s"]);
    assert_eq!(get("/livez/ping").code, 500);
    assert_eq!(get(&format!("{MAPS}?watch=true&resourceVersion=5")).json()["code"], 503);
}
