//! The size of objects, and Priority and Fairness for the clients of a server with a capacity.

use serde_json::{Value, json};

use super::Server;
use super::roles::{account, bind};

const PODS: &str = "/api/v1/namespaces/default/pods";
const FLOW_CONTROL: &str = "/apis/flowcontrol.apiserver.k8s.io/v1";

#[test]
fn etcd_refuses_a_large_object_of_any_kind() {
    let server = Server::start(&["--paused"]);
    let (large, metadata, labels) = ("x".repeat(1_580_000), json!({ "name": "large" }), json!({ "app": "large" }));
    let pod = json!({ "containers": [{ "name": "main", "image": "web:1", "args": [large] }] });
    let template = json!({ "metadata": { "labels": labels }, "spec": pod });
    let workload = json!({ "selector": { "matchLabels": labels }, "template": template });
    let job = json!({ "template": { "spec": { "restartPolicy": "Never", "containers": pod["containers"] } } });
    let cron_job = json!({ "schedule": "0 0 * * *", "jobTemplate": { "spec": job } });
    let mut controller = workload.clone();
    controller["selector"] = labels;
    for (api, resource, spec) in [
        ("api/v1", "pods", &pod),
        ("api/v1", "replicationcontrollers", &controller),
        ("apis/apps/v1", "deployments", &workload),
        ("apis/apps/v1", "replicasets", &workload),
        ("apis/apps/v1", "daemonsets", &workload),
        ("apis/apps/v1", "statefulsets", &workload),
        ("apis/batch/v1", "jobs", &job),
        ("apis/batch/v1", "cronjobs", &cron_job),
    ] {
        let request = format!("POST /{api}/namespaces/default/{resource}");
        let object = json!({ "metadata": metadata, "spec": spec });
        let answer = server.request(&request, &[("Content-Type", "application/json")], &object);
        assert_eq!(answer.code, 500, "{resource}");
        assert_eq!(answer.json()["message"], "etcdserver: request is too large", "{resource}");
    }
}

#[test]
fn a_client_without_a_seat_gets_429_and_the_run_replays() {
    // The agent's long lists always hold the one seat that a level without shares has.
    let sets = [
        "faults=[]",
        "cluster.controlPlane.apiServers=1",
        r#"cluster.stored=[{"resource": "secrets", "count": 5000, "size": "100k"}]"#,
        r#"behaviours.agent.api=[{"list": "secrets", "every": "0s"}]"#,
    ];
    let mut arguments = vec!["tests/incidents/operator-loses-lease.yaml", "--paused"];
    arguments.extend(sets.iter().flat_map(|set| ["--set", set]));
    let server = Server::start(&arguments);
    let mut reader = account(&server, "reader");
    bind(&server, "reader", "ClusterRole", "view");
    assert_eq!(reader.get(PODS).unwrap().code, 200);

    let limited = json!({ "nominalConcurrencyShares": 0, "borrowingLimitPercent": 0,
        "limitResponse": { "type": "Reject" } });
    let level = json!({ "metadata": { "name": "jail" }, "spec": { "type": "Limited", "limited": limited } });
    server.send(&format!("POST {FLOW_CONTROL}/prioritylevelconfigurations"), &level);
    let rule = json!({
        "subjects": [{ "kind": "ServiceAccount", "serviceAccount": { "namespace": "default", "name": "*" } }],
        "resourceRules": [{ "verbs": ["list"], "apiGroups": [""], "resources": ["pods", "secrets"],
            "namespaces": ["*"], "clusterScope": true }],
    });
    let spec = json!({ "matchingPrecedence": 1000, "priorityLevelConfiguration": { "name": "jail" }, "rules": [rule] });
    server.send(&format!("POST {FLOW_CONTROL}/flowschemas"), &json!({ "metadata": { "name": "jail" }, "spec": spec }));
    server.ctl(&["advance", "5s"]);

    let refused = reader.get(PODS).unwrap();
    assert_eq!((refused.code, refused.headers["retry-after"].to_str().unwrap()), (429, "1"));
    assert_eq!(reader.get("/api/v1/namespaces/default/services").unwrap().code, 200);
    server.send(&format!("DELETE {FLOW_CONTROL}/flowschemas/jail"), &Value::Null);
    server.ctl(&["advance", "1s"]);
    assert_eq!(reader.get(PODS).unwrap().code, 200);
    server.stop().assert_replays();
}
