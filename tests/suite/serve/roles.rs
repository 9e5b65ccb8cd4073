//! Roles and the tokens of ServiceAccounts. `programs` compares the words with those of a real
//! server.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use clustersim_serve::http::Client;
use serde_json::{Value, json};

use super::Server;

const CORE: &str = "/api/v1/namespaces/default";
const RBAC: &str = "/apis/rbac.authorization.k8s.io/v1/namespaces/default";

/// Creates a ServiceAccount, and returns a client with its kubeconfig.
pub(super) fn account(server: &Server, name: &str) -> Client {
    server.send(&format!("POST {CORE}/serviceaccounts"), &json!({ "metadata": { "name": name } }));
    Client::from_kubeconfig(&server.ctl(&["kubeconfig", name])).unwrap()
}

pub(super) fn bind(server: &Server, account: &str, kind: &str, role: &str) {
    let subjects = json!([{ "kind": "ServiceAccount", "name": account }]);
    let binding =
        json!({ "metadata": { "name": account }, "roleRef": { "kind": kind, "name": role }, "subjects": subjects });
    server.send(&format!("POST {RBAC}/rolebindings"), &binding);
}

fn code_with(server: &Server, token: &str) -> u16 {
    server.request("GET /version", &[("authorization", &format!("Bearer {token}"))], &Value::Null).code
}

#[test]
fn the_kubeconfig_of_an_account_has_its_rights_and_lasts_as_long_as_it_does() {
    let server = Server::start(&["--paused"]);
    let (mut reader, pods) = (account(&server, "reader"), format!("{CORE}/pods"));
    let rules = json!([{ "apiGroups": [""], "resources": ["pods"], "verbs": ["list"] }]);
    server.send(&format!("POST {RBAC}/roles"), &json!({ "metadata": { "name": "pods" }, "rules": rules }));
    bind(&server, "reader", "Role", "pods");
    assert_eq!(reader.get(&pods).unwrap().code, 200);
    assert_eq!(
        reader.get(&format!("{pods}?watch=true")).unwrap().json()["message"],
        "pods is forbidden: User \"system:serviceaccount:default:reader\" cannot watch resource \"pods\" in API group \
         \"\" in the namespace \"default\""
    );
    for path in ["/api/v1/pods", "/sim/v1/status", "/sim/page/data", "/sim/page/scenario"] {
        assert_eq!(reader.get(path).unwrap().code, 403, "{path}");
    }
    assert_eq!(reader.request("POST", "/sim/v1/kubeconfig", &[], br#"{"account": "default"}"#).unwrap().code, 403);
    assert_eq!(reader.request("GET", &pods, &[("impersonate-user", "clustersim")], &[]).unwrap().code, 403);

    let request = json!({ "spec": { "expirationSeconds": 600 } });
    let short = server.send(&format!("POST {CORE}/serviceaccounts/reader/token"), &request)["status"]["token"].take();
    for (time, code) in [("9m", 200), ("2m", 401)] {
        server.ctl(&["advance", time]);
        assert_eq!([code_with(&server, short.as_str().unwrap()), code_with(&server, reader.token())], [code, 200]);
    }
    server.send(&format!("DELETE {CORE}/serviceaccounts/reader"), &Value::Null);
    assert_eq!(reader.get(&pods).unwrap().code, 401);

    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("kubeconfig");
    server.ctl(&["kubeconfig", "kube-system/default", "--out", file.to_str().unwrap()]);
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    assert!(fs::read_to_string(file).unwrap().contains("namespace: \"kube-system\""));
    let wrong = server.try_ctl(&["kubeconfig", "defualt"]);
    assert_eq!(wrong.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&wrong.stderr).contains("did you mean default/default?"));
}

/// Each verb of each resource in discovery is refused exactly if a review says so.
#[test]
fn every_request_gets_the_answer_of_its_access_review() {
    let server = Server::start(&["--paused"]);
    let (mut nobody, mut viewer) = (account(&server, "nobody"), account(&server, "viewer"));
    bind(&server, "viewer", "ClusterRole", "view");
    let groups = server.get("/apis")["groups"].take();
    let preferred =
        groups.as_array().unwrap().iter().map(|group| group["preferredVersion"]["groupVersion"].as_str().unwrap());
    let mut allowed = [0; 2];
    for version in preferred.chain(["v1"]) {
        let (base, group) = version.split_once('/').map_or(("/api", ""), |(group, _)| ("/apis", group));
        for resource in server.get(&format!("{base}/{version}"))["resources"].as_array().unwrap() {
            let whole = resource["name"].as_str().unwrap();
            let (plural, part) = whole.split_once('/').unwrap_or((whole, ""));
            let (namespace, scope) =
                if resource["namespaced"] == true { ("default", "/namespaces/default") } else { ("", "") };
            for verb in resource["verbs"].as_array().unwrap().iter().map(|verb| verb.as_str().unwrap()) {
                let (method, name) = match verb {
                    "get" => ("GET", "none"),
                    "list" => ("GET", ""),
                    "create" => ("POST", if part.is_empty() { "" } else { "none" }),
                    "patch" => ("PATCH", "none"),
                    "deletecollection" => ("DELETE", ""),
                    _ => continue,
                };
                let path = format!("{base}/{version}{scope}/{plural}/{name}/{part}");
                let attributes = json!({ "verb": verb, "group": group, "resource": plural, "subresource": part, "namespace": namespace });
                let review = json!({ "spec": { "resourceAttributes": attributes } }).to_string();
                for (client, count) in [&mut nobody, &mut viewer].into_iter().zip(&mut allowed) {
                    let reviews = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews";
                    let may = client.request("POST", reviews, &[], review.as_bytes()).unwrap().json()["status"]["allowed"]
                        == true;
                    assert_eq!(client.request(method, &path, &[], &[]).unwrap().code != 403, may, "{method} {path}");
                    assert!(
                        !may || whole.starts_with("selfsubject") || method == "GET" && plural != "secrets",
                        "{path}"
                    );
                    *count += usize::from(may);
                }
            }
        }
    }
    assert!(allowed[0] == 3 && allowed[1] > 50, "{allowed:?}");
}

#[test]
fn nobody_grants_more_than_they_have() {
    let server = Server::start(&["--paused"]);
    let mut admin = account(&server, "admin");
    bind(&server, "admin", "ClusterRole", "admin");
    let mut create = |resource: &str, body: Value| {
        admin.request("POST", &format!("{RBAC}/{resource}"), &[], body.to_string().as_bytes()).unwrap().code
    };
    let role = |name: &str| json!({ "metadata": { "name": name }, "rules": [{ "apiGroups": [""], "resources": [name], "verbs": ["get"] }] });
    let binding =
        |name: &str| json!({ "metadata": { "name": name }, "roleRef": { "kind": "ClusterRole", "name": name } });
    assert_eq!(["pods", "nodes"].map(|name| create("roles", role(name))), [201, 403]);
    assert_eq!(["edit", "cluster-admin"].map(|name| create("rolebindings", binding(name))), [201, 403]);
    server.stop().assert_replays();
}

#[test]
fn a_token_secret_is_filled_with_a_token_that_is_not_saved_and_not_valid_elsewhere() {
    let start = ["--paused", "--no-plots", "--set", "startTime=2030-01-01T00:00:00Z"];
    let (server, twin) = (Server::start(&start), Server::start(&start));
    let metadata = json!({ "name": "token", "annotations": { "kubernetes.io/service-account.name": "default" } });
    let [token, other] = [&server, &twin].map(|server| {
        let secret = json!({ "metadata": metadata, "type": "kubernetes.io/service-account-token" });
        server.send(&format!("POST {CORE}/secrets"), &secret);
        server.ctl(&["advance", "1s"]);
        server.get(&format!("{CORE}/secrets/token"))["data"]["token"].as_str().unwrap().to_owned()
    });
    let [plain, other] = [&token, &other].map(|it| String::from_utf8(BASE64_STANDARD.decode(it).unwrap()).unwrap());
    let unsigned = format!("{}.", plain.rsplit_once('.').unwrap().0);
    assert_eq!([&plain, &other, &unsigned].map(|token| code_with(&server, token)), [200, 401, 401]);
    server.ctl(&["rewind", "100ms"]);
    assert_eq!(code_with(&server, &plain), 200);
    server.send(&format!("DELETE {CORE}/secrets/token"), &Value::Null);
    assert_eq!(code_with(&server, &plain), 401);
    let stopped = server.stop();
    assert!(!fs::read_to_string(stopped.file("journal.jsonl")).unwrap().contains(&token[token.len() - 40..]));
    stopped.assert_replays();
}

#[test]
fn the_audit_log_of_a_replay_names_the_account_of_each_write() {
    let server = Server::start(&["--paused"]);
    let mut writer = account(&server, "writer");
    bind(&server, "writer", "ClusterRole", "edit");
    let (headers, body) = ([("Content-Type", "application/json")], br#"{"metadata": {"name": "written"}}"#);
    assert_eq!(writer.request("POST", &format!("{CORE}/configmaps"), &headers, body).unwrap().code, 201);
    let stopped = server.stop();
    crate::program::sim(stopped.file(""), &["run", "scenario.json", "--no-output", "--audit-log", "audit.jsonl"]);
    let log = fs::read_to_string(stopped.file("audit.jsonl")).unwrap();
    let mut events = log.lines().map(|line| line.parse::<Value>().unwrap());
    let event = events.find(|event| event["objectRef"]["name"] == "written").unwrap();
    assert_eq!(event["user"]["username"], "system:serviceaccount:default:writer");
}

#[test]
fn a_client_can_decode_and_patch_a_secret_of_a_dump() {
    let server = Server::start(&["tests/dumps/credentials.yaml", "--paused"]);
    let path = "/api/v1/namespaces/shop/secrets/s";
    assert_eq!(BASE64_STANDARD.decode(server.get(path)["data"]["a"].as_str().unwrap()).unwrap(), b"<redacted>");
    server.send(&format!("PATCH {path}"), &json!({ "metadata": { "labels": { "a": "b" } } }));
}
