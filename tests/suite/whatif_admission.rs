//! What `sim whatif` says about webhooks, admission policies and Pod Security in dumps.

use std::fs;

use clustersim_manifest::Syntax;
use serde_json::{Value, json};

use crate::program::{complaints, printed, sim};
use crate::runs::for_each;
use crate::webhooks::{rule, with};

/// The objects of a file in `tests/admission`.
fn read(name: &str) -> Vec<Value> {
    let bytes = fs::read(format!("tests/admission/{name}.yaml")).unwrap();
    let document = clustersim_manifest::parse(name, &bytes, Syntax::Yaml).unwrap()[0].to_json();
    document["items"].as_array().cloned().unwrap_or(vec![document])
}

/// A dump with a change to each object of a kind.
fn edited(mut dump: Vec<Value>, kind: &str, edit: impl Fn(&mut Value)) -> Vec<Value> {
    dump.iter_mut().filter(|object| object["kind"] == kind).for_each(edit);
    dump
}

fn without(mut dump: Vec<Value>, kinds: &[&str]) -> Vec<Value> {
    dump.retain(|object| !kinds.iter().any(|kind| object["kind"] == *kind));
    dump
}

/// The webhook `policy` has one pod on `n1`, and these fields.
fn own_webhook(fields: Value) -> Vec<Value> {
    let edit = |object: &mut Value| object["webhooks"][0] = with(object["webhooks"][0].take(), fields.clone());
    edited(read("own-webhook"), "ValidatingWebhookConfiguration", edit)
}

/// `shop/web` and a webhook outside of the cluster with these fields.
fn outside_webhook(fields: Value) -> Vec<Value> {
    let own = with(
        json!({ "name": "a.example.com", "clientConfig": { "url": "https://example.com" } }),
        rule("CREATE", "pods"),
    );
    let configuration = json!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
        "metadata": { "name": "rules", "creationTimestamp": "2026-11-02T08:00:00Z" }, "webhooks": [with(own, fields)]
    });
    [read("cluster"), vec![configuration]].concat()
}

/// A dump, the manifests in `change.json`, the options, the verdict, and a text in the answer.
type Case = (Vec<Value>, Vec<Value>, &'static str, &'static str, &'static str);

fn check(cases: &[Case]) {
    let wrong = for_each(cases, |(dump, manifests, options, verdict, text)| {
        let folder = tempfile::tempdir().unwrap();
        for (name, items) in [("dump.json", dump), ("change.json", manifests)] {
            let list = json!({ "apiVersion": "v1", "kind": "List", "items": items });
            fs::write(folder.path().join(name), list.to_string()).unwrap();
        }
        let line = format!("whatif dump.json --json --no-output --seeds 1..=1 --until 7m {options}");
        let output = sim(folder.path(), &line.split(' ').collect::<Vec<_>>());
        let answer: Value = serde_json::from_str(printed(&output)).unwrap_or_else(|_| complaints(&output).into());
        let is_right = answer["verdict"] == *verdict && answer.to_string().contains(text);
        if is_right { String::new() } else { format!("{options}: expected {verdict} with {text}: {answer}\n\n") }
    });
    assert!(wrong.concat().is_empty(), "{}", wrong.concat());
}

#[test]
fn a_webhook_that_is_left_without_pods_is_harm() {
    let others = json!({ "key": "kubernetes.io/metadata.name", "operator": "NotIn", "values": ["policy"] });
    let careful = || own_webhook(json!({ "namespaceSelector": { "matchExpressions": [others] } }));
    let orphan = || without(own_webhook(json!({})), &["Service"]);
    let mut new = read("own-webhook").pop().unwrap();
    new["metadata"] = json!({ "name": "new" });
    check(&[
        (
            read("own-webhook"),
            vec![],
            "--complete --drain n1",
            "harm",
            "every new pod that it covers, including its own",
        ),
        (careful(), vec![], "--complete --restart deploy/policy/policy", "noHarmFound", "policy: 1 pod replaced"),
        (careful(), vec![], "--complete --scale deploy/policy/policy=0", "harm", "policy/policy has no ready endpoint"),
        (careful(), vec![], "--complete --delete svc/policy/policy", "harm", "policy/policy does not exist"),
        (read("cluster"), vec![new], "--complete --apply change.json", "harm", "the webhook new refuses every new pod"),
        (
            orphan(),
            vec![],
            "--restart deploy/policy/policy",
            "unsure",
            "although the dump lacks its Service or its pods",
        ),
        (
            orphan(),
            vec![],
            "--complete --restart deploy/policy/policy",
            "unsure",
            "no pod of its Service policy/policy",
        ),
    ]);
}

#[test]
fn a_webhook_is_trusted_only_with_what_it_has_admitted_before() {
    let (drain, plain) = ("--complete --drain n3", || outside_webhook(json!({})));
    let again = "admits unchanged pods and templates again";
    let newer = edited(plain(), "ValidatingWebhookConfiguration", |configuration| {
        configuration["metadata"]["creationTimestamp"] = "2026-11-02T08:00:03Z".into();
    });
    let opt_in = outside_webhook(json!({ "namespaceSelector": { "matchLabels": { "checked": "yes" } } }));
    let label = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": "shop", "labels": { "checked": "yes" } } });
    let altered = outside_webhook(json!({ "timeoutSeconds": 3 })).split_off(read("cluster").len());
    let of_provider = with(rule("CREATE", "pods/eviction"), json!({ "name": "warden.networking.gke.io" }));
    let scale = "--complete --scale deploy/shop/web=4";
    check(&[
        (read("provider-webhook"), vec![], "--complete --drain n2", "noHarmFound", again),
        (outside_webhook(rule("*", "*/*")), vec![], scale, "noHarmFound", again),
        (outside_webhook(of_provider), vec![], drain, "noHarmFound", again),
        (
            plain(),
            vec![],
            "--complete --set-image deploy/shop/web=registry.example.com/web:2",
            "unsure",
            "new pods in shop",
        ),
        (outside_webhook(rule("CREATE", "pods/eviction")), vec![], drain, "unsure", "decides about evictions"),
        (outside_webhook(rule("DELETE", "pods")), vec![], drain, "unsure", "decides about deletions of pods"),
        (newer, vec![], scale, "unsure", "newer than all pods of shop/web"),
        (opt_in, vec![label], "--complete --apply change.json", "unsure", "now decides about new pods in shop"),
        (plain(), altered, "--complete --apply change.json", "unsure", "the change alters the webhook rules"),
    ]);
}

#[test]
fn a_policy_matters_only_if_a_binding_enforces_it() {
    let dump = |action: &str| {
        let object = |kind: &str, spec: Value| json!({ "apiVersion": "admissionregistration.k8s.io/v1", "kind": kind, "metadata": { "name": "p" }, "spec": spec });
        let constraints = json!({ "matchConstraints": { "resourceRules": rule("UPDATE", "deployments")["rules"] } });
        let binding = json!({ "policyName": "p", "validationActions": [action] });
        let added =
            vec![object("ValidatingAdmissionPolicy", constraints), object("ValidatingAdmissionPolicyBinding", binding)];
        [read("cluster"), added].concat()
    };
    let image = "--complete --set-image deploy/shop/web=registry.example.com/web:2";
    check(&[
        (dump("Deny"), vec![], image, "unsure", "the admission policy p decides"),
        (dump("Warn"), vec![], image, "noHarmFound", ""),
        (dump("Deny"), vec![], "--complete --restart deploy/shop/web", "noHarmFound", "the admission policy p admits"),
    ]);
}

/// The policy `p` and its binding, each with further fields of its `spec`.
pub fn policy(operation: &str, resource: &str, expression: &str, spec: Value, binding: Value) -> [Value; 2] {
    let rules =
        json!([{ "apiGroups": ["*"], "apiVersions": ["*"], "operations": [operation], "resources": [resource] }]);
    let own = json!({ "matchConstraints": { "resourceRules": rules }, "validations": [{ "expression": expression }] });
    let bound = json!({ "policyName": "p", "validationActions": ["Deny"] });
    [("ValidatingAdmissionPolicy", with(own, spec)), ("ValidatingAdmissionPolicyBinding", with(bound, binding))].map(|(kind, spec)| {
        json!({ "apiVersion": "admissionregistration.k8s.io/v1", "kind": kind, "metadata": { "name": "p" }, "spec": spec })
    })
}

#[test]
fn policies_and_match_conditions_are_evaluated() {
    let of =
        |operation, resource, expression: &str| policy(operation, resource, expression, json!({}), json!({})).to_vec();
    let dump = |added: Vec<Value>| [read("cluster"), added].concat();
    let trusted = "object.spec.containers.all(c, c.image.startsWith('registry.example.com/'))";
    let (good, bad) = (
        "--complete --set-image deploy/shop/web=registry.example.com/web:2",
        "--complete --set-image deploy/shop/web=other.example.com/web:2",
    );
    let (apply, labelled) =
        ("--complete --apply change.json", || of("CREATE", "pods", "has(object.metadata.labels.team)"));
    let or_user = || dump(of("CREATE", "pods", &format!("request.userInfo.username == 'ci' || {trusted}")));
    let limit = |most: &str| json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "limit", "namespace": "shop" }, "data": { "most": most } });
    let limited = policy(
        "UPDATE",
        "deployments",
        "object.spec.replicas <= int(params.data.most)",
        json!({ "paramKind": { "apiVersion": "v1", "kind": "ConfigMap" } }),
        json!({ "paramRef": { "name": "limit", "parameterNotFoundAction": "Deny" } }),
    );
    let mutated = edited(dump(labelled()), "Pod", |pod| pod["metadata"]["labels"]["team"] = "a".into());
    let condition =
        |expression: &str| outside_webhook(json!({ "matchConditions": [{ "name": "a", "expression": expression }] }));
    check(&[
        (dump(of("CREATE", "pods", trusted)), vec![], good, "noHarmFound", ""),
        (dump(of("CREATE", "pods", trusted)), vec![], bad, "blocked", "the admission policy p denies it"),
        (dump(of("CREATE", "pods/eviction", "false")), vec![], "--complete --drain n2", "blocked", "p denies it"),
        (or_user(), vec![], good, "noHarmFound", ""),
        (or_user(), vec![], bad, "unsure", "the admission policy p decides"),
        (
            dump(of("CREATE", "pods", "[2, 1].sort() == [1, 2]")),
            vec![],
            good,
            "unsure",
            "the admission policy p decides",
        ),
        (dump(limited.to_vec()), vec![], good, "unsure", "the admission policy p decides"),
        (dump([limited.to_vec(), vec![limit("9")]].concat()), vec![limit("2")], apply, "harm", "can't be updated"),
        (read("cluster"), of("CREATE", "pods", trusted), apply, "noHarmFound", ""),
        (read("cluster"), labelled(), apply, "harm", "shop/web can't create a pod from now on"),
        (read("cluster"), of("DELETE", "pods", "false"), apply, "unsure", "writes that were not tried"),
        (mutated, vec![], "--complete --restart deploy/shop/web", "noHarmFound", "p admits unchanged pods"),
        (condition("request.namespace != 'shop'"), vec![], good, "noHarmFound", ""),
        (condition("request.namespace == 'shop'"), vec![], good, "unsure", "the webhook rules decides"),
    ]);
}

#[test]
fn successors_of_the_pods_in_a_dump_face_admission() {
    let (apply, restart) = ("--complete --apply change.json", "--complete --restart deploy/shop/web");
    let labels = json!({ "pod-security.kubernetes.io/enforce": "restricted" });
    let stricter = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": "shop", "labels": labels } });
    let privileged = |dump, kinds: [&str; 2], at: &'static str| {
        let edit = |it: &mut Value| {
            it.pointer_mut(at).unwrap()["containers"][0]["securityContext"] = json!({ "privileged": true })
        };
        kinds.iter().fold(dump, |dump, kind| edited(dump, kind, edit))
    };
    let repaired = || privileged(read("cluster"), ["Deployment", "ReplicaSet"], "/spec/template/spec");
    let account =
        json!({ "apiVersion": "v1", "kind": "ServiceAccount", "metadata": { "name": "default", "namespace": "shop" } });
    let other_account = edited(read("pod-security"), "Deployment", |web| {
        web["spec"]["template"]["spec"]["serviceAccountName"] = "new".into();
    });
    check(&[
        (read("cluster"), read("pod-security"), apply, "blocked", "privileged"),
        (read("cluster"), vec![stricter], apply, "harm", "shop/web can't replace a pod from now on"),
        (privileged(repaired(), ["Pod"; 2], "/spec"), vec![], restart, "blocked", "privileged"),
        (repaired(), vec![], restart, "noHarmFound", "admission changes new pods of shop/web"),
        ([read("cluster"), vec![account]].concat(), other_account, apply, "blocked", "shop/new"),
        (
            without(read("cluster"), &["Namespace"]),
            read("pod-security"),
            "--apply change.json",
            "unsure",
            "Pod Security may",
        ),
    ]);
}

#[test]
fn successors_need_the_room_that_admission_has_added_to_the_pods_in_a_dump() {
    let of_web = |dump, kind, at: &'static str, fields: Value| {
        edited(dump, kind, |object| {
            if object["metadata"]["name"].as_str().is_some_and(|name| name.starts_with("web")) {
                let spec = object.pointer_mut(at).unwrap();
                *spec = with(spec.take(), fields.clone());
            }
        })
    };
    let class = json!({ "runtimeClassName": "kata" });
    let sandboxed = of_web(read("cluster"), "Pod", "/spec", with(class.clone(), json!({ "overhead": { "cpu": "3" } })));
    let sandboxed = ["Deployment", "ReplicaSet"]
        .into_iter()
        .fold(sandboxed, |dump, kind| of_web(dump, kind, "/spec/template/spec", class.clone()));
    let proxy = json!({ "name": "proxy", "image": "proxy:1", "restartPolicy": "Always", "resources": { "requests": { "cpu": "3" } } });
    let meshed = of_web(outside_webhook(json!({})), "Pod", "/spec", json!({ "initContainers": [proxy] }));
    let meshed =
        edited(meshed, "ValidatingWebhookConfiguration", |it| it["kind"] = "MutatingWebhookConfiguration".into());
    let scale = "--complete --scale deploy/shop/web=4";
    let without_pool =
        |dump| edited(dump, "Node", |node| node["metadata"]["labels"]["eks.amazonaws.com/nodegroup"] = Value::Null);
    check(&[sandboxed, meshed].map(|dump| (without_pool(dump), vec![], scale, "blocked", "gets 3 of 4 pods")));
}
