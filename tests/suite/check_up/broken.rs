//! Dumps of clusters that are broken before anything is asked.

use std::fs;

use serde_json::{Value, json};

use super::{check_up, of_file, read};
use crate::convergence::generator::Dice;
use crate::program::{printed, sim};
use crate::runs::{effort, for_seeds};
use crate::whatif::list;

const CREATED: &str = "2026-12-01T10:00:00Z";
/// A text in messages and variables that no import may keep.
const CONFIDENTIAL: &str = "hunter2";

/// Runs `sim VERB dump.json OPTIONS` beside the file `new.json`. Returns the output, followed by
/// the file `out.yaml`.
fn ask(verb: &str, dump: &str, new: &Value, options: &[&str]) -> String {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("dump.json"), dump).unwrap();
    fs::write(folder.path().join("new.json"), new.to_string()).unwrap();
    let output = sim(folder.path(), &[&[verb, "dump.json"], options].concat());
    assert!(!printed(&output).is_empty(), "{output:?}");
    printed(&output).to_owned() + &fs::read_to_string(folder.path().join("out.yaml")).unwrap_or_default()
}

fn after_applying(dump: &str, new: &Value) -> String {
    ask("whatif", dump, new, &["--apply", "new.json", "--complete", "--seed", "1", "--no-output"])
}

fn edited(file: &str, edit: impl FnOnce(&mut Vec<Value>)) -> String {
    let mut dump: Value = read(file).parse().unwrap();
    edit(dump["items"].as_array_mut().unwrap());
    dump.to_string()
}

fn first<'v>(items: &'v mut [Value], kind: &str) -> &'v mut Value {
    items.iter_mut().find(|item| item["kind"] == kind).unwrap()
}

#[test]
fn the_check_up_and_a_run_name_the_same_cause() {
    for (file, cause, repair) in [
        ("claim-too-large.json", "has 1Gi instead of 5Gi", None),
        ("misspelt-host.json", "names catalogg, and there is no such Service (did you mean catalog?)", None),
        ("no-scheduler.json", "no scheduler has looked at it for 10 min", None),
        ("probe-port.json", "on the port 8081, and the container declares only 8080", Some("port: 8080")),
        ("pull-refused.json", "401", None),
        ("restarts.json", "livenessProbe of the container api seems to fail on the port 8081", Some("port: 8080")),
        ("runtime-down.json", "its container runtime is down", None),
        ("secret-missing.json", "db-login", None),
        ("selector.json", "app=api,tier=live matches no pod", Some("tier: null")),
    ] {
        let (status, found) = of_file(file);
        assert!(status != 0 && found["broken"][0]["cause"].to_string().contains(cause), "{file}: {}", found["broken"]);
        let patch = found["repairs"][0]["patches"][0]["text"].as_str();
        assert_eq!(patch.map(|text| text.contains(repair.unwrap())), repair.map(|_| true), "{file}: {patch:?}");
        let text = ask("run", &read(file), &Value::Null, &["--no-output"]);
        assert!(text.contains(cause) && !text.contains("no harm found"), "{file}: {text}");
    }
}

#[test]
fn advice_has_the_repair_and_nothing_that_only_starts_a_new_pod() {
    for (file, remedies, words) in [
        ("secret-missing.json", 1, "create the Secret shop/db-login"),
        ("probe-port.json", 1, "8081 -> 8080"),
        ("pull-refused.json", 0, "Not tried, for the Deployment shop/api: check the name of the image"),
    ] {
        let text = ask("run", &read(file), &Value::Null, &["--no-output", "--advise"]);
        assert!(text.contains(words) && text.matches("better:").count() == remedies, "{file}: {text}");
    }
}

#[test]
fn a_pod_starts_once_its_secret_is_applied() {
    let secret =
        json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": "db-login", "namespace": "shop" } });
    let set = format!("workload[+].manifest={secret}");
    let text = ask("run", &read("secret-missing.json"), &Value::Null, &["--no-output", "--set", &set]);
    assert!(text.contains("shop/api has its 1 pod available"), "{text}");
}

#[test]
fn a_service_that_leads_nowhere_is_broken_only_with_a_second_sign() {
    let service = |name: &str, kind: &str, app: &str, port: Value| {
        json!({ "apiVersion": "v1", "kind": "Service", "metadata": { "name": name, "namespace": "shop" },
            "spec": { "type": kind, "selector": { "app": app }, "ports": [port] } })
    };
    let ingress = |name: &str, port: u16| {
        json!({ "apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": { "name": "a", "namespace": "shop" },
            "spec": { "defaultBackend": { "service": { "name": name, "port": { "number": port } } } } })
    };
    let to = |target: Value| json!({ "port": 80, "targetPort": target });
    let sound = service("api", "ClusterIP", "api", to(json!("http")));
    for (objects, expected) in [
        (vec![sound.clone(), ingress("api", 80)], "no harm found"),
        (vec![sound.clone(), ingress("apii", 80)], "there is no Service apii (did you mean api?)"),
        (vec![sound, ingress("api", 8080)], "there is no Service api:8080 (did you mean api:80?)"),
        (vec![service("old", "ClusterIP", "gone", to(json!(80)))], "no harm found"),
        (vec![service("old", "NodePort", "gone", to(json!(80)))], "app=gone matches no pod"),
        (vec![service("front", "ClusterIP", "aip", to(json!(80)))], "(did you mean app=api?)"),
        (vec![service("api", "ClusterIP", "api", to(json!(9090)))], "no harm found"),
        (vec![service("api", "NodePort", "api", to(json!(9090)))], "targetPort 9090 (did you mean 8080?)"),
        (vec![service("api", "ClusterIP", "api", json!({ "port": 8080, "protocol": "UDP" }))], "no harm found"),
        (
            vec![service("api", "ClusterIP", "api", json!({ "name": "http", "port": 8080, "protocol": "UDP" }))],
            "protocol TCP",
        ),
        (vec![service("api", "ClusterIP", "api", to(json!("web")))], "targetPort web"),
    ] {
        let dump = edited("selector.json", |items| {
            items.retain(|item| item["kind"] != "Service");
            items.extend(objects);
        });
        let text = ask("run", &dump, &Value::Null, &["--no-output"]);
        assert!(text.contains(expected), "{expected}: {text}");
    }
}

#[test]
fn a_restart_is_unsure_where_the_real_control_plane_has_decided_otherwise() {
    let condition =
        |kind: &str, status: &str, reason: &str| json!([{ "type": kind, "status": status, "reason": reason }]);
    let quota = |used: u32| {
        json!({ "apiVersion": "v1", "kind": "ResourceQuota", "metadata": { "name": "all", "namespace": "shop" },
            "spec": { "hard": { "pods": "9" } }, "status": { "hard": { "pods": "9" }, "used": { "pods": used.to_string() } } })
    };
    let unschedulable = edited("no-scheduler.json", |items| {
        first(items, "Pod")["status"]["conditions"] = condition("PodScheduled", "False", "Unschedulable");
    });
    let refused = edited("no-scheduler.json", |items| {
        items.retain(|item| item["kind"] != "Pod");
        first(items, "ReplicaSet")["status"]["conditions"] = condition("ReplicaFailure", "True", "FailedCreate");
    });
    let with_quota = |used| edited("selector.json", |items| items.push(quota(used)));
    let restart = |dump: &str| check_up(dump, &["--complete", "--restart", "deployment/shop/api", "--seed", "1"]).1;
    for dump in [read("no-scheduler.json"), unschedulable, refused, with_quota(9)] {
        let found = restart(&dump);
        assert!(found["verdict"] == "unsure" && found["findings"].to_string().contains("other-status:"), "{found:#}");
    }
    assert_eq!(restart(&with_quota(1))["verdict"], "noHarmFound");
}

#[test]
fn a_pod_of_a_dump_keeps_its_resources_if_its_resize_is_infeasible() {
    for (reason, counted) in [("Infeasible", "123m"), ("Deferred", "987m")] {
        let dump = edited("selector.json", |items| {
            let pod = first(items, "Pod");
            pod["spec"]["containers"][0]["resources"] = json!({ "requests": { "cpu": "987m" } });
            pod["status"]["containerStatuses"][0]["resources"] = json!({ "requests": { "cpu": "123m" } });
            let pending = json!({ "type": "PodResizePending", "status": "True", "reason": reason });
            pod["status"]["conditions"].as_array_mut().unwrap().push(pending);
        });
        assert!(ask("import", &dump, &Value::Null, &["-o", "out.yaml"]).contains(counted), "{reason}");
    }
}

/// One way for a container to be broken.
#[derive(Clone, Debug)]
struct Fault {
    status: Value,
    /// The reason and the message of an Event.
    event: (&'static str, &'static str),
    cause: &'static str,
    /// A field of the container, and the value that removes the cause.
    repair: (&'static str, Value),
}

fn faults() -> Vec<Fault> {
    let waiting = |reason: &str| json!({ "state": { "waiting": { "reason": reason, "message": CONFIDENTIAL } } });
    let crashing = |reason: &str, code: u8| {
        let end = json!({ "reason": reason, "exitCode": code, "message": CONFIDENTIAL,
            "startedAt": "2026-12-01T10:08:00Z", "finishedAt": "2026-12-01T10:08:31Z" });
        json!({ "state": waiting("CrashLoopBackOff")["state"], "lastState": { "terminated": end }, "restartCount": 6 })
    };
    let running = json!({ "state": { "running": { "startedAt": CREATED } } });
    let (image, tcp) = (("image", json!("ledger:2")), json!({ "tcpSocket": { "port": 8080 } }));
    let refused = ("Unhealthy", "Liveness probe failed: connection refused");
    let fault = |status, event, cause, repair| Fault { status, event, cause, repair };
    vec![
        fault(crashing("Error", 1), refused, "exits with code 1", image.clone()),
        fault(crashing("Error", 137), refused, "livenessProbe of the container", ("startupProbe", tcp.clone())),
        fault(
            crashing("OOMKilled", 137),
            refused,
            "limit of 64Mi",
            ("resources", json!({ "limits": { "memory": "1Gi" } })),
        ),
        fault(
            waiting("ImagePullBackOff"),
            ("Failed", "Failed to pull image: no such host"),
            "does not resolve",
            image.clone(),
        ),
        fault(waiting("ErrImagePull"), ("Failed", "Failed to pull image: 403 Forbidden"), "denies", image.clone()),
        fault(waiting("CreateContainerError"), ("Failed", "Error: no command specified"), "its command", image),
        fault(
            running,
            ("Unhealthy", "Readiness probe failed: HTTP probe failed with statuscode: 404"),
            "with the status 404",
            ("readinessProbe", json!({ "httpGet": { "port": 8080, "path": "/ready" } })),
        ),
    ]
}

fn workload(kind: &str) -> Value {
    let probe = json!({ "httpGet": { "port": 8080, "path": "/up" } });
    let container = json!({ "name": "ledger", "image": "ledger:1", "ports": [{ "containerPort": 8080 }],
        "env": [{ "name": "PASSWORD", "value": CONFIDENTIAL }], "resources": { "limits": { "memory": "64Mi" } },
        "readinessProbe": probe, "livenessProbe": probe });
    let labels = json!({ "app": "ledger" });
    let spec = json!({ "containers": [container], "nodeSelector": { "kubernetes.io/hostname": "node-1" } });
    json!({ "apiVersion": "apps/v1", "kind": kind, "metadata": { "name": "ledger", "namespace": "bank" },
        "spec": { "selector": { "matchLabels": labels }, "template": { "metadata": { "labels": labels }, "spec": spec } } })
}

/// `is_injected`: a mutating webhook has added a variable and a volume to the pod.
fn dump_with(workload: &Value, fault: &Fault, is_injected: bool) -> String {
    let owned_by = |owner: &Value| json!([{ "apiVersion": "apps/v1", "kind": owner["kind"], "name": owner["metadata"]["name"], "controller": true }]);
    let mut objects = vec![workload.clone()];
    objects[0]["metadata"]["generation"] = 1.into();
    if workload["kind"] == "Deployment" {
        let mut set = workload.clone();
        set["kind"] = "ReplicaSet".into();
        set["spec"]["template"]["metadata"]["labels"]["pod-template-hash"] = "5d8f".into();
        set["spec"]["selector"]["matchLabels"]["pod-template-hash"] = "5d8f".into();
        set["metadata"] = json!({ "name": "ledger-5d8f", "namespace": "bank", "labels": set["spec"]["selector"]["matchLabels"],
            "ownerReferences": owned_by(workload) });
        objects.push(set);
    }
    let owner = objects.last().unwrap();
    let mut spec = owner["spec"]["template"]["spec"].clone();
    spec["nodeName"] = "node-1".into();
    if is_injected {
        spec["containers"][0]["env"].as_array_mut().unwrap().push(json!({ "name": "ROLE", "value": "a" }));
        spec["volumes"] = json!([{ "name": "token", "emptyDir": {} }]);
    }
    let mut status = fault.status.clone();
    status["name"] = "ledger".into();
    let phase =
        if status["state"]["running"].is_null() && status["lastState"].is_null() { "Pending" } else { "Running" };
    objects.push(json!({ "apiVersion": "v1", "kind": "Pod", "spec": spec,
        "metadata": { "name": "ledger-0", "namespace": "bank", "creationTimestamp": CREATED,
            "labels": owner["spec"]["template"]["metadata"]["labels"], "ownerReferences": owned_by(owner) },
        "status": { "phase": phase, "startTime": CREATED, "containerStatuses": [status] } }));
    objects.push(json!({ "apiVersion": "v1", "kind": "Event", "metadata": { "name": "a", "namespace": "bank" },
        "involvedObject": { "kind": "Pod", "name": "ledger-0", "namespace": "bank", "fieldPath": "spec.containers{ledger}" },
        "reason": fault.event.0, "message": format!("{} {CONFIDENTIAL}", fault.event.1), "lastTimestamp": "2026-12-01T10:08:30Z" }));
    edited("selector.json", |items| {
        items.retain(|item| item["kind"] == "Node");
        items.extend(objects);
    })
}

#[test]
fn a_replacement_of_a_broken_pod_is_broken_until_its_cause_is_changed() {
    for_seeds(effort(7, 42), |seed| {
        let mut dice = Dice::new(seed, "broken");
        let fault = &faults()[seed as usize % faults().len()];
        let kind = dice.pick(&["Deployment", "StatefulSet", "DaemonSet"]);
        let old = workload(kind);
        let dump = dump_with(&old, fault, dice.one_in(2));
        let what = format!("seed {seed}, {kind}, {fault:?}");

        let (_, found) = check_up(&dump, &["--complete"]);
        assert!(found["broken"][0]["cause"].to_string().contains(fault.cause), "{what}: {}", found["broken"]);
        assert!(list(&found["patches"]).is_empty() && !found.to_string().contains(CONFIDENTIAL), "{what}");
        let import = |options: &[&str]| ask("import", &dump, &Value::Null, &[&["-o", "out.yaml"], options].concat());
        let (plain, masked) = (import(&[]), import(&["--mask"]));
        assert!(
            plain == import(&[]) && plain.contains("symptoms:") && !plain.contains(CONFIDENTIAL),
            "{what}: {plain}"
        );
        assert!(
            masked.contains("symptoms:") && !masked.contains("ledger") && !masked.contains("error: unknown\n"),
            "{what}: {masked}"
        );

        // A StatefulSet does not replace a pod that is not ready, so a step deletes it.
        let recovers = |field: &str, value: &Value| {
            let set = format!(
                "imported.objects[{}/bank/ledger].spec.template.spec.containers[0].{field}={value}",
                kind.to_lowercase()
            );
            let delete = r#"steps=[{"at":"0s","delete":{"kind":"Pod","namespace":"bank","name":"ledger-0"}}]"#;
            let text =
                ask("run", &dump, &Value::Null, &["--no-output", "--check", "full", "--set", &set, "--set", delete]);
            assert!(!text.contains("invariant"), "{what}: {text}");
            !text.contains("got no ready pod")
        };
        assert!(!recovers("readinessProbe.periodSeconds", &json!(1)), "{what}");
        assert!(recovers(fault.repair.0, &fault.repair.1), "{what}");

        let mut restarted = old.clone();
        restarted["spec"]["template"]["metadata"]["annotations"] = json!({ "restartedAt": "now" });
        let text = after_applying(&dump, &restarted);
        assert!(!text.starts_with("no harm") && text.contains(fault.cause), "{what}: {text}");
    });
}
