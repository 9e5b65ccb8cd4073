//! MutatingAdmissionPolicies change the objects of a run.

use serde_json::{Value, json};

use super::{APPLY, RUN, ask, deployment, list, scenario};

/// A Deployment, and a policy for its pods that has this JSON patch.
fn with_policy(expression: &str, failure_policy: &str) -> Value {
    let rule = json!({ "apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"] });
    let mutation = json!({ "patchType": "JSONPatch", "jsonPatch": { "expression": expression } });
    let object = |kind: &str, spec: Value| json!({ "apiVersion": "admissionregistration.k8s.io/v1", "kind": kind, "metadata": { "name": "pin" }, "spec": spec });
    let spec = json!({ "matchConstraints": { "resourceRules": [rule] }, "mutations": [mutation],
        "failurePolicy": failure_policy, "reinvocationPolicy": "Never" });
    list(&[
        object("MutatingAdmissionPolicy", spec),
        object("MutatingAdmissionPolicyBinding", json!({ "policyName": "pin" })),
        deployment(json!({}), json!({})),
    ])
}

const PIN: &str = r#"[JSONPatch{op: "add", path: "/spec/nodeSelector", value: {"pool": "none"}}]"#;
const BROKEN: &str = r#"[JSONPatch{op: "add", path: "/spec/hostname", value: object.spec.subdomain}]"#;

#[test]
fn pods_run_only_if_the_policy_lets_them() {
    let harmless = r#"[JSONPatch{op: "add", path: "/metadata/labels/" + jsonpatch.escapeKey("a.io/b"), value: "c"}]"#;
    for (expression, failure_policy, ready) in
        [(PIN, "Fail", 0), (harmless, "Fail", 2), (BROKEN, "Fail", 0), (BROKEN, "Ignore", 2)]
    {
        for initial in ["empty", "running"] {
            let pods = json!({ "workload": "web", "state": "ready", "atLeast": ready, "atMost": ready });
            let expectation = json!({ "atEnd": true, "pods": pods });
            let mut scenario = scenario("1.36", &with_policy(expression, failure_policy), json!([]), expectation);
            scenario["initial"] = initial.into();
            let (status, text) = ask(&scenario, &RUN);
            assert!(status == 0 && !text.contains("UNSURE"), "{expression} {failure_policy} {initial}: {text}");
            assert_eq!(ask(&scenario, &RUN).1, text);
        }
    }
}

#[test]
fn a_policy_that_asks_for_the_user_makes_a_run_unsure() {
    let of_user = r#"[JSONPatch{op: "add", path: "/spec/hostname", value: request.userInfo.username}]"#;
    let (status, text) = ask(&with_policy(of_user, "Fail"), &RUN);
    assert!(status == 4 && text.contains("the user who sends a request is not known"), "{text}");
}

#[test]
fn a_new_policy_that_would_stop_the_next_pods_does_not_pass() {
    for expression in [PIN, BROKEN] {
        let (status, text) = ask(&with_policy(expression, "Fail"), &APPLY);
        assert!(status != 0 && text.contains("pin"), "{expression}: {text}");
    }
}
