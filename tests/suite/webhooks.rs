//! Admission in whole clusters: webhooks, Pod Security, ServiceAccounts and RuntimeClasses.

use clustersim::apiserver::{CallFailure, Refusal};
use clustersim_base::Time;
use clustersim_objects::Kind;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_scenario::{Loaded, Source};
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::host::sim::{self, Run};
use serde_json::{Value, json};

use crate::runs::{self, simulate_plan};

/// `base` with the fields of `more`.
pub fn with(mut base: Value, more: Value) -> Value {
    base.as_object_mut().expect("an object").extend(more.as_object().expect("an object").clone());
    base
}

pub fn deployment(name: &str, replicas: u64, spec: Value) -> Value {
    let spec = with(json!({ "containers": [{ "name": "main", "image": "app:1" }] }), spec);
    let template = json!({ "metadata": { "labels": { "app": name } }, "spec": spec });
    json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": name },
        "spec": { "replicas": replicas, "selector": { "matchLabels": { "app": name } }, "template": template }
    })
}

pub fn rule(operation: &str, resource: &str) -> Value {
    json!({ "rules": [{ "apiGroups": ["*"], "apiVersions": ["*"], "operations": [operation], "resources": [resource] }] })
}

/// The configuration `guard`. By default, a webhook sees new pods and calls `default/guard`.
pub fn configuration(kind: &str, webhooks: &[Value]) -> Value {
    let webhook = |(number, more): (usize, &Value)| {
        let client = json!({ "service": { "name": "guard", "namespace": "default" } });
        let own = json!({
            "name": format!("w{number}.example.com"), "clientConfig": client,
            "sideEffects": "None", "admissionReviewVersions": ["v1"]
        });
        with(with(own, rule("CREATE", "pods")), more.clone())
    };
    json!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": format!("{kind}WebhookConfiguration"),
        "metadata": { "name": "guard" }, "webhooks": webhooks.iter().enumerate().map(webhook).collect::<Vec<_>>()
    })
}

fn load(manifests: &[Value], more: Value) -> Result<Loaded, String> {
    let scenario = json!({
        "version": 1, "name": "admission", "duration": "2m", "initial": "running",
        "cluster": {
            "nodes": [{ "name": "worker", "count": 2, "capacity": { "cpu": 2, "memory": "16Gi" } }],
            "controlPlane": { "etcd": 1, "apiServers": 1, "controllerManagers": 1, "schedulers": 1 }
        },
        "workload": manifests.iter().map(|manifest| json!({ "manifest": manifest })).collect::<Vec<_>>(),
        "steps": [grow()]
    });
    let text = with(scenario, more).to_string().into_bytes();
    let source = Source { file: "admission.json".into(), text, folder: None };
    clustersim_scenario::load(&source, &[]).map_err(|errors| errors.iter().map(|error| format!("{error}\n")).collect())
}

fn grow() -> Value {
    json!({ "at": "30s", "scale": { "workload": "web", "replicas": 2 } })
}

fn with_manifests(manifests: &[Value], more: Value) -> Record {
    simulate_plan(load(manifests, more).unwrap().plan)
}

/// The webhook's pod runs on `worker-1`, and that of `web` on `worker-2`.
fn guarded_cluster(configuration: Value, guards: u64) -> Vec<Value> {
    let on = |node: &str| json!({ "nodeSelector": { "kubernetes.io/hostname": node } });
    let spec = json!({ "selector": { "app": "guard" }, "ports": [{ "port": 443 }] });
    let service = json!({ "apiVersion": "v1", "kind": "Service", "metadata": { "name": "guard" }, "spec": spec });
    vec![deployment("guard", guards, on("worker-1")), service, deployment("web", 1, on("worker-2")), configuration]
}

/// The second in which `web` gets a new pod.
fn created(record: &Record) -> Option<u64> {
    let is_pod = |subject: &Subject| matches!(subject, Subject::Object(key) if key.kind() == Kind::Pod && key.name().starts_with("web"));
    let mut facts = record.facts.iter().filter(|entry| entry.at >= Time::from_secs(30));
    let entry = facts.find(|entry| is_pod(&entry.fact.subject) && matches!(entry.fact.what, What::Created { .. }))?;
    Some(entry.at.since(Time::ZERO).as_secs())
}

/// The message of the first event that tells of a refusal.
fn refusal(record: &Record) -> String {
    let mut messages = record.events.iter().map(|event| event.created.message.to_string());
    messages.find(|message| Refusal::parse(message).is_some()).unwrap_or_default()
}

fn failure(record: &Record) -> Option<CallFailure> {
    match Refusal::parse(&refusal(record))? {
        Refusal::WebhookFailed { failure, .. } => Some(failure),
        _ => None,
    }
}

/// The second and the error of the first step that fails.
fn failed_step(record: &Record) -> Option<(u64, String)> {
    record.facts.iter().find_map(|entry| match &entry.fact.what {
        What::StepFailed { error, .. } => Some((entry.at.since(Time::ZERO).as_secs(), error.to_string())),
        _ => None,
    })
}

#[test]
fn a_webhook_without_pods_refuses_new_pods_unless_failures_are_ignored() {
    let source = clustersim_scenario::find("tests/admission/webhook-without-pods.json").unwrap();
    let run = || simulate_plan(runs::load_source(&source, &[]).plan);
    let record = run();
    assert_eq!(
        refusal(&record),
        "Error creating: Internal error occurred: failed calling webhook \"guard.example.com\": failed to call webhook: \
         Post \"https://guard.default.svc:80/?timeout=10s\": no endpoints available for service \"guard\""
    );
    assert_eq!(record.digest, run().digest);
    for (policy, guards, expected) in [("Fail", 0, None), ("Ignore", 0, Some(30)), ("Fail", 1, Some(30))] {
        let cluster = guarded_cluster(configuration("Validating", &[json!({ "failurePolicy": policy })]), guards);
        assert_eq!(created(&with_manifests(&cluster, json!({}))), expected, "{policy} with {guards} pods");
    }
}

#[test]
fn each_failure_of_a_call_has_its_own_error() {
    let client =
        |service: Value| json!({ "clientConfig": { "service": with(json!({ "namespace": "default" }), service) } });
    let dead = json!({ "faults": [{ "at": "20s", "powerLoss": { "nodes": ["worker-1"] } }] });
    for (webhook, more, expected) in [
        (client(json!({ "name": "other" })), json!({}), Some(CallFailure::NoService)),
        (client(json!({ "name": "guard", "port": 80 })), json!({}), Some(CallFailure::NoPort(80))),
        (json!({}), dead.clone(), Some(CallFailure::NoAnswer)),
        (json!({ "clientConfig": { "url": "https://example.com" } }), dead, None),
        (
            json!({}),
            json!({ "webhooks": [{ "name": "guard", "badCertificate": true }] }),
            Some(CallFailure::BadCertificate),
        ),
    ] {
        let record = with_manifests(&guarded_cluster(configuration("Mutating", &[webhook]), 1), more);
        assert_eq!((failure(&record), created(&record).is_some()), (expected.clone(), expected.is_none()));
    }
}

#[test]
fn four_silent_mutating_webhooks_exceed_the_limit_of_a_write() {
    let run = |kind: &str, count: usize, guards: u64| {
        let cluster = guarded_cluster(configuration(kind, &vec![json!({ "failurePolicy": "Ignore" }); count]), guards);
        with_manifests(&cluster, json!({ "webhooks": [{ "name": "guard", "answersAfter": "1h" }] }))
    };
    let record = run("Mutating", 4, 1);
    let event = record.events.iter().find(|event| *event.reason == "FailedCreate").expect("a refusal");
    assert_eq!((created(&record), Refusal::parse(&event.created.message)), (None, Some(Refusal::Timeout)));
    assert_eq!(event.created.at.since(Time::ZERO).as_secs(), 30 + 34);
    assert_eq!(created(&run("Mutating", 3, 1)), Some(30 + 30));
    assert_eq!(created(&run("Validating", 4, 1)), Some(30 + 10));
    assert_eq!(created(&run("Mutating", 4, 0)), Some(30));
}

#[test]
fn a_denial_holds_for_its_time_and_objects_even_if_failures_are_ignored() {
    let cluster = guarded_cluster(configuration("Validating", &[json!({ "failurePolicy": "Ignore" })]), 1);
    let denying = |app: &str| {
        let behaviour = json!({ "name": "w0.example.com", "denies": "no", "until": "40s", "labels": { "app": app } });
        with_manifests(&cluster, json!({ "webhooks": [behaviour] }))
    };
    let record = denying("web");
    assert_eq!(refusal(&record), "Error creating: admission webhook \"w0.example.com\" denied the request: no");
    assert!(created(&record).is_some_and(|second| second >= 40), "{:?}", created(&record));
    assert_eq!(created(&denying("other")), Some(30));
}

#[test]
fn webhooks_see_subresources_but_never_their_own_configuration() {
    let broken = |operation, resource| guarded_cluster(configuration("Validating", &[rule(operation, resource)]), 0);
    let drain = json!({ "at": "30s", "drain": "worker-2", "drainTimeout": "1m" });
    for (operation, resource, step) in [
        ("UPDATE", "deployments/scale", grow()),
        ("CREATE", "pods/eviction", drain.clone()),
        ("UPDATE", "nodes", drain.clone()),
    ] {
        let failed = failed_step(&with_manifests(&broken(operation, resource), json!({ "steps": [step] })));
        assert!(
            failed.as_ref().is_some_and(|(at, error)| *at == 30 && error.contains("failed calling webhook")),
            "{failed:?}"
        );
    }
    let record = with_manifests(&broken("CREATE", "pods/binding"), json!({}));
    let is_bound =
        record.facts.iter().any(|it| it.at > Time::from_secs(1) && matches!(it.fact.what, What::PodBound { .. }));
    assert_eq!((created(&record), is_bound), (Some(30), false));
    let delete = json!({ "at": "5s", "delete": { "kind": "ValidatingWebhookConfiguration", "name": "guard" } });
    assert_eq!(created(&with_manifests(&broken("*", "*/*"), json!({ "steps": [delete, grow()] }))), Some(30));
    let cluster = guarded_cluster(configuration("Validating", &[rule("CREATE", "pods/eviction")]), 1);
    let later = json!({ "name": "guard", "denies": "busy", "code": 429, "until": "50s" });
    let record = with_manifests(&cluster, json!({ "steps": [drain], "webhooks": [later] }));
    assert_eq!((failed_step(&record), created(&record)), (None, Some(50)));
}

#[test]
fn heartbeats_that_a_webhook_sees_are_not_counted() {
    let rules = ["leases", "nodes/status"].map(|resource| {
        let of_nodes = json!({ "matchLabels": { "kubernetes.io/metadata.name": "kube-node-lease" } });
        with(rule("UPDATE", resource), json!({ "namespaceSelector": of_nodes }))
    });
    let cluster = guarded_cluster(configuration("Validating", &rules), 1);
    let more = json!({ "duration": "4m", "steps": [{ "at": "1m", "scale": { "workload": "guard", "replicas": 0 } }] });
    let record = with_manifests(&cluster, more.clone());
    let is_lost = |what: &What| matches!(what, What::NodeReady { status, .. } if *status != "True");
    let lost = record.facts.iter().filter(|entry| is_lost(&entry.fact.what));
    assert_eq!(lost.count(), 0, "the controller's own write is refused, too");
    let leases_only = guarded_cluster(configuration("Validating", &rules[..1]), 1);
    let record = with_manifests(&leases_only, more.clone());
    assert!(record.facts.iter().any(|entry| is_lost(&entry.fact.what)));
    let exact = Options { exact: true, ..Options::default() };
    assert_eq!(record.digest, sim::run(load(&leases_only, more).unwrap().plan, exact, &mut |_| {}).digest);
}

#[test]
fn mistakes_in_webhooks_and_their_behaviours_are_errors() {
    for (webhook, behaviour, expected) in [
        (json!({ "timeoutSeconds": 60 }), json!({}), "webhooks[0].timeoutSeconds"),
        (json!({ "failurePolicy": "fail" }), json!({}), "\"Fail\", \"Ignore\""),
        (json!({}), json!({ "name": "gard" }), "did you mean \"guard\""),
        (json!({}), json!({ "denies": "no", "code": 200 }), "400, 403, 422 or 429"),
        (json!({}), json!({ "from": "1m", "until": "1m" }), "never applies"),
    ] {
        let more = json!({ "webhooks": [with(json!({ "name": "guard" }), behaviour)] });
        let error = load(&guarded_cluster(configuration("Validating", &[webhook]), 1), more).err().unwrap_or_default();
        assert!(error.contains(expected), "{expected}: {error}");
    }
}

#[test]
fn pod_security_refuses_new_pods_and_leaves_running_ones() {
    let labels = json!({ "pod-security.kubernetes.io/enforce": "baseline" });
    let namespace =
        json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": "default", "labels": labels } });
    let cluster = [namespace.clone(), deployment("web", 1, json!({ "hostPID": true }))];
    let more = json!({ "expectations": [{ "atEnd": true, "pods": { "workload": "web", "state": "ready", "atLeast": 1, "atMost": 1 } }] });
    let record = with_manifests(&cluster, more);
    let expected = "\" is forbidden: violates PodSecurity \"baseline:latest\": host namespaces (hostPID=true)";
    assert!(refusal(&record).ends_with(expected) && record.expectations[0].held, "{}", refusal(&record));
    let warnings = load(&cluster, json!({})).unwrap().warnings;
    assert!(warnings.iter().any(|warning| warning.message.contains("Pod Security")), "{warnings:?}");
    assert_eq!(created(&with_manifests(&[namespace, deployment("web", 1, json!({}))], json!({}))), Some(30));
}

#[test]
fn a_pod_is_refused_only_for_references_that_are_known_to_be_absent() {
    let account = json!({ "apiVersion": "v1", "kind": "ServiceAccount", "metadata": { "name": "own" } });
    let class = json!({ "apiVersion": "node.k8s.io/v1", "kind": "RuntimeClass", "metadata": { "name": "own" }, "handler": "h" });
    for (field, object, expected) in [
        (
            "serviceAccountName",
            account,
            "error looking up service account default/own: serviceaccount \"own\" not found",
        ),
        ("runtimeClassName", class, "pod rejected: RuntimeClass \"own\" not found"),
    ] {
        let web = [deployment("web", 1, json!({ field: "own" }))];
        assert_eq!(created(&with_manifests(&web, json!({}))), Some(30));
        let assumptions = load(&web, json!({})).unwrap().assumptions;
        assert!(assumptions.iter().any(|it| it.message.ends_with("own: assumed to exist")), "{assumptions:?}");
        let delete = json!({ "at": "5s", "delete": { "kind": object["kind"], "name": "own" } });
        let again = json!({ "at": "40s", "apply": [{ "manifest": object }] });
        let record = with_manifests(&[object, web[0].clone()], json!({ "steps": [delete, grow(), again] }));
        assert!(refusal(&record).ends_with(&format!("-\" is forbidden: {expected}")), "{}", refusal(&record));
        assert!(created(&record).is_some_and(|second| second >= 40));
    }
}

#[test]
fn pods_get_the_overhead_and_the_scheduling_of_their_runtime_class() {
    let scheduling = json!({
        "nodeSelector": { "kubernetes.io/hostname": "worker-2" }, "tolerations": [{ "key": "sandbox", "operator": "Exists" }]
    });
    let class = json!({
        "apiVersion": "node.k8s.io/v1", "kind": "RuntimeClass", "metadata": { "name": "kata" }, "handler": "kata",
        "overhead": { "podFixed": { "cpu": "1500m" } }, "scheduling": scheduling
    });
    let plan =
        load(&[class.clone(), deployment("web", 1, json!({ "runtimeClassName": "kata" }))], json!({})).unwrap().plan;
    let mut run = Run::new(plan, Options::default());
    run.run_until(Time::from_secs(40));
    let pods = run.engine.actors.observer().objects().values().filter_map(|stored| stored.object.as_pod());
    let tolerating = pods.filter(|pod| pod.spec.tolerations.iter().any(|it| it.key == "sandbox"));
    let mut nodes: Vec<_> = tolerating.map(|pod| pod.node.as_deref()).collect();
    nodes.sort_unstable();
    assert_eq!(nodes, [None, Some("worker-2")], "the overhead leaves no room for the second pod");
    let other = json!({ "runtimeClassName": "kata", "nodeSelector": { "kubernetes.io/hostname": "worker-1" } });
    let record = with_manifests(&[class, deployment("web", 1, other)], json!({}));
    assert!(matches!(Refusal::parse(&refusal(&record)), Some(Refusal::NodeSelectorConflict { .. })));
}
