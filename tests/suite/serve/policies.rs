//! Admission policies, match conditions and the warnings of Pod Security. The words are those of
//! kube-apiserver 1.34.3.

use serde_json::{Value, json};

use super::Server;
use crate::program::{complaints, printed, sim};
use crate::whatif_admission::policy;

const ADMISSION: &str = "/apis/admissionregistration.k8s.io/v1";
const MAPS: &str = "/api/v1/namespaces/default/configmaps";

/// The status, the message and the first warning of a write.
fn answer(server: &Server, request: &str, body: &Value) -> String {
    let kind = if request.starts_with("PATCH") { "application/merge-patch+json" } else { "application/json" };
    let answer = server.request(request, &[("Content-Type", kind)], body);
    format!("{} {}{}", answer.code, answer.json()["message"].as_str().unwrap_or_default(), answer.header("warning"))
}

/// Creates a policy and its binding, and returns what deletes them.
fn install(server: &Server, [policy, binding]: [Value; 2]) -> impl Fn() {
    let paths = ["validatingadmissionpolicies", "validatingadmissionpolicybindings"];
    server.send(&format!("POST {ADMISSION}/{}", paths[0]), &policy);
    server.send(&format!("POST {ADMISSION}/{}", paths[1]), &binding);
    server.ctl(&["advance", "1s"]);
    move || paths.iter().for_each(|path| _ = server.send(&format!("DELETE {ADMISSION}/{path}/p"), &Value::Null))
}

fn deployment(replicas: u32) -> Value {
    let pod = json!({ "hostPID": true, "containers": [{ "name": "a", "image": "x:1" }] });
    let template = json!({ "metadata": { "labels": { "a": "b" } }, "spec": pod });
    let spec = json!({ "replicas": replicas, "selector": { "matchLabels": { "a": "b" } }, "template": template });
    json!({ "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": "web" }, "spec": spec })
}

#[test]
fn policies_deny_warn_and_read_their_parameters() {
    let server = Server::start(&["--paused"]);
    server.send(&format!("POST {MAPS}"), &json!({ "metadata": { "name": "limits" }, "data": { "k": "w" } }));
    let (none, broken) = (json!({}), "object.data.zz == 'a'");
    let params = json!({ "paramKind": { "apiVersion": "v1", "kind": "ConfigMap" } });
    let from = |name: &str, absent: &str| json!({ "paramRef": { "name": name, "parameterNotFoundAction": absent } });
    let own = json!({
        "variables": [{ "name": "k", "expression": "object.data.k" }, { "name": "unused", "expression": broken }],
        "validations": [{
            "expression": "variables.k == 'w'", "reason": "Forbidden",
            "messageExpression": "variables.k + ' in ' + namespaceObject.metadata.name + ' by ' + request.userInfo.username",
        }],
    });
    let conditions =
        json!({ "matchConditions": [{ "name": "a", "expression": broken }, { "name": "b", "expression": "false" }] });
    let denied = "422 configmaps \"c\" is forbidden: ValidatingAdmissionPolicy 'p' with binding 'p' denied request: ";
    for (expression, spec, binding, expected) in [
        ("object.data.k == 'v' && oldObject == null", &none, none.clone(), "201 ".to_owned()),
        ("object.data.k == 'z'", &none, none.clone(), format!("{denied}failed expression: object.data.k == 'z'")),
        (broken, &none, none.clone(), format!("{denied}expression '{broken}' resulted in error: no such key: zz")),
        (broken, &json!({ "failurePolicy": "Ignore" }), none.clone(), "201 ".to_owned()),
        ("false", &conditions, none.clone(), "201 ".to_owned()),
        ("false", &none, json!({ "validationActions": ["Audit"] }), "201 ".to_owned()),
        ("", &own, none.clone(), format!("403{}v in default by clustersim", &denied[3..])),
        ("object.data == params.data", &params, from("limits", "Deny"), format!("{denied}failed expression: object.data == params.data")),
        ("false", &params, from("absent", "Allow"), "201 ".to_owned()),
        (
            "true",
            &params,
            from("absent", "Deny"),
            format!("{denied}failed to configure binding: no params found for policy binding with `Deny` parameterNotFoundAction"),
        ),
        ("authorizer.requestResource.check('get').allowed()", &none, none.clone(), "201 ".to_owned()),
        (
            "false",
            &none,
            json!({ "validationActions": ["Warn"] }),
            "201 299 - \"Validation failed for ValidatingAdmissionPolicy 'p' with binding 'p': failed expression: false\"".to_owned(),
        ),
        (
            r"object.data.k.matches('\\p{L}')",
            &none,
            none.clone(),
            "201 299 - \"the admission policy p is assumed to admit ConfigMap default/c: the simulator lacks Unicode classes and \\\\Q in patterns\"".to_owned(),
        ),
    ] {
        let remove = install(&server, policy("CREATE", "configmaps", expression, spec.clone(), binding));
        let map = json!({ "metadata": { "name": "c" }, "data": { "k": "v" } });
        assert_eq!(answer(&server, &format!("POST {MAPS}?dryRun=All"), &map), expected, "{expression}");
        remove();
    }
    let invalid = &policy("CREATE", "configmaps", "object.data.", none.clone(), none)[0];
    assert!(
        answer(&server, &format!("POST {ADMISSION}/validatingadmissionpolicies"), invalid)
            .contains("compilation failed")
    );
}

#[test]
fn policies_see_updates_scales_deletions_and_the_writes_of_controllers() {
    let server = Server::start(&["--paused", "--no-plots"]);
    let (all, none) = ("/apis/apps/v1/namespaces/default/deployments", || json!({}));
    server.send(&format!("POST {all}"), &deployment(1));
    let three = json!({ "spec": { "replicas": 3 } });
    for (operation, resource, expression, request) in [
        ("UPDATE", "deployments", "object.spec.replicas == oldObject.spec.replicas", format!("PATCH {all}/web")),
        (
            "UPDATE",
            "deployments/scale",
            "object.kind != 'Scale' || object.spec.replicas < 3",
            format!("PATCH {all}/web/scale"),
        ),
        ("DELETE", "deployments", "object != null || oldObject.metadata.name != 'web'", format!("DELETE {all}/web")),
    ] {
        let remove = install(&server, policy(operation, resource, expression, none(), none()));
        let found = answer(&server, &request, if operation == "DELETE" { &Value::Null } else { &three });
        assert!(found.starts_with("422") && found.ends_with(expression), "{found}");
        remove();
    }
    let _ = install(&server, policy("CREATE", "pods", "!object.spec.hostPID", none(), none()));
    server.send(&format!("PATCH {all}/web"), &three);
    server.ctl(&["advance", "10s"]);
    assert_eq!(server.get("/api/v1/namespaces/default/pods")["items"].as_array().unwrap().len(), 1);

    let stopped = server.stop();
    let replay = sim(stopped.file(""), &["run", "scenario.json", "--no-output"]);
    assert!(
        printed(&replay).contains("the admission policy p denies it"),
        "{}{}",
        printed(&replay),
        complaints(&replay)
    );
    stopped.assert_replays();
}

#[test]
fn match_conditions_decide_whether_a_webhook_is_called() {
    let server = Server::start(&["--paused"]);
    let hooks = format!("{ADMISSION}/validatingwebhookconfigurations");
    let configuration = |expression: &str| {
        let rules = json!([{ "apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["configmaps"] }]);
        json!({ "metadata": { "name": "w" }, "webhooks": [{
            "name": "a.b.c", "sideEffects": "None", "admissionReviewVersions": ["v1"], "rules": rules,
            "clientConfig": { "service": { "name": "absent", "namespace": "default" } },
            "matchConditions": [{ "name": "a", "expression": expression }],
        }]})
    };
    assert!(answer(&server, &format!("POST {hooks}"), &configuration("... []")).contains("compilation failed"));
    for (expression, expected) in [
        ("object.metadata.name == 'other'", "201"),
        ("object.metadata.name == 'c'", "500 Internal error occurred: failed calling webhook"),
        (
            "object.zz == 1",
            "403 configmaps \"c\" is forbidden: expression 'object.zz == 1' resulted in error: no such key: zz",
        ),
    ] {
        server.send(&format!("POST {hooks}"), &configuration(expression));
        server.ctl(&["advance", "1s"]);
        let found = answer(&server, &format!("POST {MAPS}?dryRun=All"), &json!({ "metadata": { "name": "c" } }));
        assert!(found.starts_with(expected), "{expression}: {found}");
        server.send(&format!("DELETE {hooks}/w"), &Value::Null);
    }
}

#[test]
fn pod_security_warns_of_templates_and_of_pods_that_exist() {
    let server = Server::start(&["--paused"]);
    let label = |mode: &str, level: &str| {
        let labels = json!({ format!("pod-security.kubernetes.io/{mode}"): level });
        answer(&server, "PATCH /api/v1/namespaces/default", &json!({ "metadata": { "labels": labels } }))
    };
    assert!(label("warn", "strict").starts_with("422"));
    assert_eq!(label("warn", "baseline"), "200 ");
    assert_eq!(
        answer(&server, "POST /apis/apps/v1/namespaces/default/deployments", &deployment(2)),
        r#"201 299 - "would violate PodSecurity \"baseline:latest\": host namespaces (hostPID=true)""#
    );
    server.ctl(&["advance", "5s"]);
    assert!(label("enforce", "baseline").contains("violate the new PodSecurity enforce level"));
}

#[test]
fn check_applies_the_policies_among_the_manifests() {
    let folder = tempfile::tempdir().unwrap();
    let of = |resource, expression| policy("CREATE", resource, expression, json!({}), json!({})).to_vec();
    let few = || of("deployments", "object.spec.replicas <= 5");
    for (items, status, words) in [
        ([few(), vec![deployment(5)]], 0, "ok"),
        ([few(), vec![deployment(6)]], 2, "deployment/web is refused: the admission policy p denies it"),
        ([vec![deployment(6)], few()], 0, "would be refused if it came after the policy"),
        ([of("pods", "!object.spec.hostPID"), vec![deployment(1)]], 0, "new pods of deployment/web are refused"),
        ([of("deployments", "request.userInfo.username == 'ci'"), vec![deployment(1)]], 0, "is assumed to admit"),
    ] {
        let list = json!({ "apiVersion": "v1", "kind": "List", "items": items.concat() });
        std::fs::write(folder.path().join("all.json"), list.to_string()).unwrap();
        let output = sim(folder.path(), &["check", "all.json"]);
        assert!(
            output.status.code() == Some(status) && printed(&output).contains(words),
            "{words}: {}",
            printed(&output)
        );
    }
}
