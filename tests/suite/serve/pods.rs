//! The pods of clients: how they fail, what they find inside, and how they change while they run.

use std::io::{Read, Write};
use std::net::TcpStream;

use serde_json::{Value, json};

use super::Server;
use super::clock::assert_replays;
use crate::program::{sim, text};

const CORE: &str = "/api/v1/namespaces/default";
const APPS: &str = "/apis/apps/v1/namespaces/default";

fn start() -> Server {
    Server::start(&["--no-plots", "--paused", "--check", "full"])
}

fn create(server: &Server, collection: &str, name: &str, mut object: Value) {
    object["metadata"]["name"] = name.into();
    let path = if collection.starts_with('/') { collection.to_owned() } else { format!("{CORE}/{collection}") };
    server.send(&format!("POST {path}"), &object);
}

/// Creates a pod with one container, by default without restarts. `more` has fields of its spec.
fn pod(server: &Server, name: &str, mut container: Value, mut more: Value) {
    container["name"] = "main".into();
    container["image"] = container["image"].as_str().unwrap_or("app:1").into();
    more["containers"] = json!([container]);
    more["restartPolicy"] = more["restartPolicy"].as_str().unwrap_or("Never").into();
    create(server, "pods", name, json!({ "spec": more }));
}

fn deployment(server: &Server, name: &str, annotations: &Value) {
    let container = json!({
        "name": "main", "image": format!("{name}:1"), "readinessProbe": { "tcpSocket": { "port": 80 } },
        "resources": { "requests": { "cpu": "100m" }, "limits": { "memory": "100Mi" } },
    });
    let metadata = json!({ "labels": { "app": name }, "annotations": annotations });
    let template = json!({ "metadata": metadata, "spec": { "containers": [container] } });
    let spec = json!({ "selector": { "matchLabels": { "app": name } }, "template": template });
    create(server, &format!("{APPS}/deployments"), name, json!({ "spec": spec }));
}

fn status(server: &Server, pod: &str) -> Value {
    server.get(&format!("{CORE}/pods/{pod}"))["status"].take()
}

fn first_pod(server: &Server, app: &str) -> Value {
    server.get(&format!("{CORE}/pods?labelSelector=app%3D{app}"))["items"][0]["status"]["containerStatuses"][0].take()
}

fn log(server: &Server, pod: &str) -> String {
    server.request(&format!("GET {CORE}/pods/{pod}/log"), &[], &Value::Null).text()
}

fn patch(server: &Server, path: &str, patch: &Value) -> (u16, String) {
    let headers = [("Content-Type", "application/strategic-merge-patch+json")];
    let answer = server.request(&format!("PATCH {CORE}/{path}"), &headers, patch);
    (answer.code, answer.json()["message"].as_str().unwrap_or_default().to_owned())
}

/// Runs a script over a WebSocket. Returns its output, its errors and its exit code.
fn exec(server: &Server, pod: &str, script: &str) -> (String, String, i32) {
    let (client, script) = (server.client(), script.bytes().map(|byte| format!("%{byte:02x}")).collect::<String>());
    let mut socket = TcpStream::connect(("127.0.0.1", client.port())).unwrap();
    let head = format!(
        "GET {CORE}/pods/{pod}/exec?command=sh&command=-c&command={script}&stdout=1&stderr=1 HTTP/1.1\r\n\
         Host: localhost\r\nAuthorization: Bearer {}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
         Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Protocol: v4.channel.k8s.io\r\n\r\n",
        client.token()
    );
    let mut bytes = Vec::new();
    socket.write_all(head.as_bytes()).and_then(|()| socket.read_to_end(&mut bytes)).unwrap();
    let (head, mut frames) = bytes.split_at(bytes.windows(4).position(|it| it == b"\r\n\r\n").unwrap() + 4);
    assert!(text(head).contains("s3pPLMBiTxaQ9kYGzzhZRbK+xOo="), "{}", text(head));
    let mut channels = [(); 4].map(|()| String::new());
    while let [0x82, short, rest @ ..] = frames {
        let long = usize::from(u16::from_be_bytes([rest[0], rest[1]]));
        let (message, next) = if *short == 126 { rest[2..].split_at(long) } else { rest.split_at(usize::from(*short)) };
        channels[usize::from(message[0])].push_str(text(&message[1..]));
        frames = next;
    }
    let [_, output, errors, status] = channels;
    let code =
        status.parse::<Value>().unwrap()["details"]["causes"][0]["message"].as_str().map(|it| it.parse().unwrap());
    (output, errors, code.unwrap_or(0))
}

#[test]
fn a_pod_waits_for_its_secrets_config_maps_and_keys() {
    let server = start();
    let key = |name: &str, optional: bool| {
        let source = json!({ "secretKeyRef": { "name": name, "key": "password", "optional": optional } });
        json!({ "env": [{ "name": "PASSWORD", "valueFrom": source }] })
    };
    create(&server, "secrets", "empty", json!({}));
    pod(&server, "object", key("late", false), json!({}));
    pod(&server, "key", key("empty", false), json!({}));
    pod(&server, "optional", key("late", true), json!({}));
    let mounts = json!({ "volumeMounts": [{ "name": "v", "mountPath": "/v" }] });
    let items = json!({ "secretName": "empty", "items": [{ "key": "password", "path": "p" }] });
    pod(&server, "item", mounts, json!({ "volumes": [{ "name": "v", "secret": items }] }));
    for (name, value) in [("absolute", "/tmp"), ("upward", ".."), ("void", "")] {
        let mounts = json!([{ "name": "v", "mountPath": "/v", "subPathExpr": "$(PART)" }]);
        let container = json!({ "env": [{ "name": "PART", "value": value }], "volumeMounts": mounts });
        pod(&server, name, container, json!({ "volumes": [{ "name": "v" }] }));
    }
    let unsteady = server.try_ctl(&["steady", "--limit", "1m"]);
    assert!(text(&unsteady.stderr).contains("pod/object: "), "{}", text(&unsteady.stderr));
    for (name, message) in [
        ("object", "secret \"late\" not found"),
        ("key", "couldn't find key password in Secret default/empty"),
        ("absolute", "error SubPath `/tmp` must not be an absolute path"),
        ("upward", "unable to provision SubPath `..`: must not contain '..'"),
        ("void", "missing value for PART"),
    ] {
        let waiting = json!({ "reason": "CreateContainerConfigError", "message": message });
        assert_eq!(status(&server, name)["containerStatuses"][0]["state"]["waiting"], waiting);
    }
    assert_eq!(["optional", "item"].map(|name| status(&server, name)["phase"].take()), ["Running", "Pending"]);
    create(&server, "secrets", "late", json!({ "stringData": { "password": "open" } }));
    patch(&server, "secrets/empty", &json!({ "stringData": { "password": "open" } }));
    server.ctl(&["advance", "3m"]);
    assert_eq!(["object", "key", "item"].map(|name| status(&server, name)["phase"].take()), ["Running"; 3]);
    assert_replays(&server.stop(), &["--codec"]);
}

#[test]
fn commands_use_variables_and_mounted_files_but_their_course_no_secret() {
    let server = start();
    create(&server, "configmaps", "c", json!({ "data": { "MODE": "bad", "run.sh": "echo $1\nexit 7" } }));
    create(&server, "secrets", "s", json!({ "stringData": { "PASSWORD": "open" } }));
    let cases = [
        (
            "env | grep MODE; echo $PASSWORD",
            "Succeeded",
            "[simulated] the variables that the image or its base sets are left out\nMODE=bad\nopen\n",
        ),
        ("test $MODE = good", "Failed", ""),
        ("sh /c/run.sh one", "Failed", "one\n"),
        ("cat /c/other", "Failed", "cat: /c/other: No such file or directory\n"),
        ("test $(id -u) -eq 65534 && ls /c", "Succeeded", "MODE\nrun.sh\n"),
        ("set -eo pipefail; cat /c/none 2>/dev/null | sort; echo on", "Failed", ""),
        ("x=$(cat /c/none 2>/dev/null) || exit 1", "Failed", ""),
        ("for file in /c/M*; do cat $file; done; ls /c/*.sh", "Succeeded", "bad/c/run.sh\n"),
        ("env | grep -q open", "Running", "[simulated]"),
        ("test $PASSWORD = open", "Running", "[simulated]"),
        ("cat /etc/app.conf", "Running", "[simulated]"),
        ("grep -q BEGIN /var/run/secrets/kubernetes.io/serviceaccount/ca.crt", "Running", "[simulated]"),
        ("test -z \"$JAVA_HOME\"", "Running", "[simulated]"),
    ];
    for (number, (script, ..)) in cases.iter().enumerate() {
        let container = json!({
            "command": ["sh", "-c", script], "securityContext": { "runAsUser": 65534 },
            "envFrom": [{ "configMapRef": { "name": "c" } }, { "secretRef": { "name": "s" } }],
            "volumeMounts": [{ "name": "c", "mountPath": "/c" }],
        });
        pod(
            &server,
            &format!("p{number}"),
            container,
            json!({ "volumes": [{ "name": "c", "configMap": { "name": "c" } }] }),
        );
    }
    let init = |name: &str, program: &str| json!({ "name": name, "image": "busybox", "command": [program] });
    pod(&server, "init", json!({}), json!({ "initContainers": [init("a", "/bin/true"), init("b", "/bin/false")] }));
    server.ctl(&["advance", "1m"]);
    for (number, (script, phase, printed)) in cases.into_iter().enumerate() {
        let (name, mut log) = (format!("p{number}"), log(&server, &format!("p{number}")));
        log.truncate(if phase == "Running" { printed.len() } else { log.len() });
        assert_eq!((status(&server, &name)["phase"].as_str(), log.as_str()), (Some(phase), printed), "{script}");
    }
    let failed = status(&server, "init");
    assert!(failed["phase"] == "Failed" && failed.to_string().contains("containers with incomplete status: [b]"));
    assert_eq!(failed["containerStatuses"][0]["state"]["waiting"]["reason"], "PodInitializing");
    assert_replays(&server.stop(), &[]);
}

#[test]
fn exec_finds_the_variables_of_the_start_and_the_present_files() {
    let server = start();
    create(&server, "configmaps", "c", json!({ "data": { "colour": "red" } }));
    let limit = json!({ "resourceFieldRef": { "resource": "limits.cpu", "divisor": "1m" } });
    let container = json!({
        "envFrom": [{ "configMapRef": { "name": "c" } }], "env": [{ "name": "CPU", "valueFrom": limit }],
        "resources": { "limits": { "cpu": "250m" } },
        "volumeMounts": [
            { "name": "c", "mountPath": "/c" }, { "name": "c", "mountPath": "/one", "subPath": "colour" },
            { "name": "pod", "mountPath": "/pod" }, { "name": "room", "mountPath": "/room" },
        ],
    });
    let downward = json!({ "items": [{ "path": "name", "fieldRef": { "fieldPath": "metadata.name" } }] });
    let volumes = json!([{ "name": "c", "configMap": { "name": "c" } }, { "name": "pod", "downwardAPI": downward }, { "name": "room" }]);
    let mounts = json!([{ "name": "room", "mountPath": "/out" }]);
    let init =
        json!({ "name": "i", "image": "busybox", "args": ["sh", "-c", "echo hi > /out/note"], "volumeMounts": mounts });
    pod(&server, "p", container, json!({ "volumes": volumes, "initContainers": [init] }));
    server.ctl(&["steady"]);
    patch(&server, "configmaps/c", &json!({ "data": { "colour": "blue" } }));
    assert_eq!(exec(&server, "p", "cat /c/colour").0, "red", "the file waits for the next sync");
    server.ctl(&["advance", "90s"]);
    for (script, output, errors, code) in [
        ("echo $colour $CPU $(cat /c/colour) $(cat /one)", "red 250 blue red\n", "", 0),
        ("cat /pod/name /room/note", "phi\n", "", 0),
        ("cd /room; echo x > y; mkdir d; mv note d", "", "", 0),
        ("ls /room; cat /room/y >&2", "d\ny\n", "[simulated] the files of this mount are not known\nx\n", 0),
        ("touch /c/new", "", "touch: /c/new: Read-only file system\n", 1),
        ("cat /c/none 2>/dev/null || exit 9", "", "", 9),
        ("ls --color", "", "ls: these arguments are not simulated\n", 127),
    ] {
        assert_eq!(exec(&server, "p", script), (output.to_owned(), errors.to_owned(), code), "{script}");
    }
    let (_, errors, code) = exec(&server, "p", "psql web 2>/dev/null");
    assert!(errors.starts_with("psql: this program is not simulated") && code == 127, "{errors}");
}

#[test]
fn annotations_and_sim_ctl_give_behaviours() {
    let server = start();
    let annotation = |text: &str| json!({ "clustersim.io/behaviour": text });
    deployment(&server, "slow", &annotation("{ readyAfter: 5m }"));
    deployment(&server, "web", &Value::Null);
    let wrong = json!({ "metadata": { "name": "x", "annotations": annotation("{ redyAfter: 5m }") } });
    let refusal = server.request(&format!("POST {CORE}/pods"), &[], &wrong);
    assert!(refusal.code == 422 && refusal.text().contains("readyAfter"), "{}", refusal.text());
    let target = json!({ "apiVersion": "apps/v1", "kind": "Deployment", "name": "web" });
    let autoscalers = "/apis/autoscaling/v1/namespaces/default/horizontalpodautoscalers";
    create(&server, autoscalers, "web", json!({ "spec": { "scaleTargetRef": target, "maxReplicas": 3 } }));
    server.ctl(&["remove-image", "new:1", "--for", "2m"]);
    deployment(&server, "new", &Value::Null);
    server.ctl(&["advance", "1m"]);
    assert_eq!(["slow", "web"].map(|app| first_pod(&server, app)["ready"].take()), [false, true]);
    assert!(first_pod(&server, "new")["state"].to_string().contains("ImagePull"));

    server.ctl(&["unready", "web", "--for", "1m"]);
    server.ctl(&["advance", "45s"]);
    assert_eq!(first_pod(&server, "web")["ready"], false);
    server.ctl(&["behave", "deployment/web", "{ cpu: { constant: 300m } }"]);
    server.ctl(&["advance", "5m"]);
    assert_eq!(["slow", "web", "new"].map(|app| first_pod(&server, app)["ready"].take()), [true; 3]);
    assert_eq!(server.get(&format!("{APPS}/deployments/web"))["spec"]["replicas"], 3);
    server.ctl(&["behave", "new", "{ memory: { constant: 200Mi } }"]);
    assert_eq!(server.ctl(&["add-nodes"]), "node/worker-4 is starting\n");
    server.ctl(&["advance", "1m"]);
    assert_eq!(first_pod(&server, "new")["lastState"]["terminated"]["reason"], "OOMKilled");
    assert!(server.get("/api/v1/nodes/worker-4")["status"]["conditions"].to_string().contains("KubeletReady"));
    server.ctl(&["lose", "node/worker-4"]);
    assert_eq!(server.try_ctl(&["behave", "wbe", "{}"]).status.code(), Some(2));
    assert_replays(&server.stop(), &[]);
}

#[test]
fn a_running_pod_gets_another_image_other_resources_and_ephemeral_containers() {
    // From 1.36 on, no resize is Infeasible, since the API server refuses it.
    let server =
        Server::start(&["--no-plots", "--paused", "--check", "full", "--set", "cluster.kubernetesVersion=1.35"]);
    pod(&server, "p", json!({ "resources": { "requests": { "cpu": "100m" } } }), json!({}));
    server.ctl(&["steady"]);
    let change = |part: &str, spec: Value| {
        let answer = patch(&server, &format!("pods/p{part}"), &json!({ "spec": spec }));
        server.ctl(&["advance", "30s"]);
        (answer, status(&server, "p"))
    };
    let (_, after) = change("", json!({ "containers": [{ "name": "main", "image": "app:2" }] }));
    let container = &after["containerStatuses"][0];
    assert!(after["phase"] == "Running" && container["restartCount"] == 1 && container["image"] == "app:2", "{after}");
    let cpu =
        |amount: &str| json!({ "containers": [{ "name": "main", "resources": { "requests": { "cpu": amount } } }] });
    assert_eq!(change("", cpu("200m")).0.0, 422);
    for (asked, granted) in [("200m", "200m"), ("900", "200m"), ("300m", "300m")] {
        let (_, after) = change("/resize", cpu(asked));
        assert_eq!(after["containerStatuses"][0]["resources"]["requests"]["cpu"], granted);
        assert_eq!(after["conditions"].to_string().contains("Infeasible"), asked != granted, "{after}");
    }
    // A kubelet that starts again keeps what it has granted, and sees the image that it has missed.
    change("/resize", cpu("900"));
    server.ctl(&["inject", "{ kubeletDown: { groups: [worker] }, for: 10s }"]);
    let (_, after) = change("", json!({ "containers": [{ "name": "main", "image": "app:3" }] }));
    assert!(after["conditions"].to_string().contains("Infeasible") && after["phase"] == "Running", "{after}");
    let debugger =
        |image: &str| json!({ "ephemeralContainers": [{ "name": "d", "image": image, "command": ["false"] }] });
    let (_, after) = change("/ephemeralcontainers", debugger("busybox"));
    assert_eq!(after["ephemeralContainerStatuses"][0]["state"]["terminated"]["exitCode"], 1);
    assert!(after["phase"] == "Running" && after["containerStatuses"][0]["restartCount"] == 2, "{after}");
    assert!(change("/ephemeralcontainers", debugger("alpine")).0.1.contains("may not be changed"));
    server.send(&format!("DELETE {CORE}/pods/p"), &json!({}));
    server.ctl(&["steady"]);
    assert_replays(&server.stop(), &[]);
}

#[test]
fn controllers_keep_endpoints_certificates_claims_and_extended_resources() {
    let server = start();
    let ports = json!([{ "port": 80 }]);
    deployment(&server, "web", &Value::Null);
    create(&server, "services", "web", json!({ "spec": { "selector": { "app": "web" }, "ports": ports } }));
    create(&server, "services", "outer", json!({ "spec": { "ports": ports } }));
    create(
        &server,
        "endpoints",
        "outer",
        json!({ "subsets": [{ "addresses": [{ "ip": "10.1.2.3" }], "ports": ports }] }),
    );
    patch(&server, "configmaps/kube-root-ca.crt", &json!({ "data": { "ca.crt": "wrong" } }));
    server.send(
        "PATCH /api/v1/nodes/worker-2/status",
        &json!({ "status": { "capacity": { "example.com/dongle": "1" } } }),
    );
    let size = |size: &str| json!({ "spec": { "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": size } } } });
    create(&server, "persistentvolumeclaims", "data", size("1Gi"));
    let volumes = json!({ "volumes": [{ "name": "v", "persistentVolumeClaim": { "claimName": "data" } }] });
    pod(&server, "p", json!({ "resources": { "limits": { "example.com/dongle": "1" } } }), volumes);
    server.ctl(&["steady"]);
    let slices = |service: &str| {
        let path =
            "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices?labelSelector=kubernetes.io/service-name";
        server.get(&format!("{path}%3D{service}"))["items"].take()
    };
    for service in ["web", "outer", "kubernetes"] {
        let address = server.get(&format!("{CORE}/endpoints/{service}"))["subsets"][0]["addresses"][0]["ip"].take();
        assert!(address.is_string() && slices(service)[0]["endpoints"][0]["addresses"][0] == address, "{service}");
    }
    let certificate = server.get(&format!("{CORE}/configmaps/kube-root-ca.crt"))["data"]["ca.crt"].take();
    assert!(certificate.as_str().unwrap().starts_with("-----BEGIN CERTIFICATE-----\n"));
    assert_eq!(status(&server, "p")["phase"], "Running");

    assert_eq!(patch(&server, "persistentvolumeclaims/data", &size("2Gi")).0, 403);
    server.send("PATCH /apis/storage.k8s.io/v1/storageclasses/standard", &json!({ "allowVolumeExpansion": true }));
    assert_eq!(patch(&server, "persistentvolumeclaims/data", &size("2Gi")).0, 200);
    server.send(&format!("DELETE {CORE}/services/web"), &json!({}));
    server.send(&format!("DELETE {CORE}/endpoints/outer"), &json!({}));
    server.ctl(&["advance", "1m"]);
    assert_eq!(server.get(&format!("{CORE}/persistentvolumeclaims/data"))["status"]["capacity"]["storage"], "2Gi");
    assert_eq!(server.get(&format!("{CORE}/endpoints"))["items"].as_array().unwrap().len(), 1);
    assert_eq!(slices("outer"), json!([]));
    assert_replays(&server.stop(), &[]);
}

#[test]
fn neither_an_autoscaler_without_metrics_nor_a_cron_job_keeps_a_cluster_from_being_steady() {
    let server = start();
    deployment(&server, "web", &Value::Null);
    let target = json!({ "apiVersion": "apps/v1", "kind": "Deployment", "name": "web" });
    let limits = json!({ "spec": { "scaleTargetRef": target, "minReplicas": 2, "maxReplicas": 3 } });
    create(&server, "/apis/autoscaling/v1/namespaces/default/horizontalpodautoscalers", "web", limits);
    server.ctl(&["steady", "--limit", "1m"]);
    assert_eq!(server.get(&format!("{APPS}/deployments/web"))["status"]["readyReplicas"], 2);
    // Its Jobs overlap.
    let spec = json!({ "restartPolicy": "Never", "containers": [{ "name": "c", "image": "busybox", "args": ["sleep", "150"] }] });
    let cron = json!({ "schedule": "* * * * *", "jobTemplate": { "spec": { "template": { "spec": spec } } } });
    create(&server, "/apis/batch/v1/namespaces/default/cronjobs", "report", json!({ "spec": cron }));
    server.ctl(&["advance", "5m"]);
    assert!(text(&server.try_ctl(&["steady", "--limit", "10s"]).stderr).contains("it runs for a Job"));
    server.ctl(&["steady", "--limit", "4m"]);
}

#[test]
fn a_crash_loop_is_not_steady_but_a_long_sleep_is() {
    let server = start();
    for (name, script, is_steady) in [("sleeps", "sleep 3600", true), ("crashes", "sleep 20; exit 1", false)] {
        let container = json!({ "name": "main", "image": "app:1", "command": ["sh", "-c", script] });
        create(&server, "pods", name, json!({ "spec": { "containers": [container] } }));
        assert_eq!(server.try_ctl(&["steady", "--limit", "1m"]).status.success(), is_steady, "{name}");
    }
}

#[test]
fn a_changed_pod_must_meet_limit_ranges_and_pod_security() {
    let server = start();
    let labels = json!({ "pod-security.kubernetes.io/enforce": "baseline" });
    server.send("PATCH /api/v1/namespaces/default", &json!({ "metadata": { "labels": labels } }));
    let limits = json!([{ "type": "Container", "max": { "cpu": "1" } }]);
    create(&server, "limitranges", "small", json!({ "spec": { "limits": limits } }));
    let cpu = |limit: &str| json!({ "requests": { "cpu": "100m" }, "limits": { "cpu": limit } });
    pod(&server, "p", json!({ "resources": cpu("500m") }), json!({}));
    server.ctl(&["steady"]);
    for (limit, code) in [("2", 403), ("1", 200)] {
        let spec = json!({ "containers": [{ "name": "main", "resources": cpu(limit) }] });
        assert_eq!(patch(&server, "pods/p/resize", &json!({ "spec": spec })).0, code);
    }
    for (privileged, code) in [(true, 403), (false, 200)] {
        let debugger = json!({ "name": "d", "image": "busybox", "securityContext": { "privileged": privileged } });
        let change = json!({ "spec": { "ephemeralContainers": [debugger] } });
        assert_eq!(patch(&server, "pods/p/ephemeralcontainers", &change).0, code);
    }
}

#[test]
fn commands_of_jobs_and_rules_that_are_not_simulated_get_a_warning() {
    let server = start();
    let warning = |path: &str, name: &str, spec: Value| {
        let object = json!({ "metadata": { "name": name }, "spec": spec });
        let answer = server.request(&format!("POST /apis/{path}"), &[], &object);
        assert_eq!(answer.code, 201, "{}", answer.text());
        answer.header("warning").to_owned()
    };
    for (name, script, warns) in [("plain", "exit 1", false), ("other", "psql -c x; exit 1", true)] {
        let container = json!({ "name": "main", "image": "app:1", "command": ["sh", "-c", script] });
        let spec = json!({ "template": { "spec": { "restartPolicy": "Never", "containers": [container] } } });
        assert_eq!(warning("batch/v1/namespaces/default/jobs", name, spec).contains("cannot run"), warns, "{name}");
    }
    let rule = json!({ "apiGroups": [""], "apiVersions": ["v1"], "operations": ["CONNECT"], "resources": ["pods/*"] });
    let spec = json!({ "matchConstraints": { "resourceRules": [rule] }, "validations": [{ "expression": "false" }] });
    let words = warning("admissionregistration.k8s.io/v1/validatingadmissionpolicies", "closed", spec);
    assert!(words.contains("pods/exec, pods/attach, pods/portforward, pods/proxy without"), "{words}");
}

#[test]
#[cfg(target_os = "linux")]
fn skipping_waits_for_a_command_that_computes() {
    let elapsed = |wait: &str| {
        let script =
            format!(r#""$0" ctl inject '{{ at: 1h, registryDown: true }}' >&2; {wait}; "$0" ctl status --json"#);
        let folder = tempfile::tempdir().unwrap();
        let output =
            sim(folder.path(), &["serve", "--no-plots", "--skip-waits", "--", "bash", "-c", &script, super::SIM]);
        let line = text(&output.stdout).lines().find_map(|line| line.trim().strip_prefix("\"elapsedSeconds\": "));
        line.unwrap().trim_end_matches(',').parse::<f64>().unwrap()
    };
    assert!(elapsed("(while ((SECONDS < 2)); do :; done)") < 60.0);
    assert!(elapsed("sleep 2") > 60.0);
}

#[test]
fn wget_and_nslookup_tell_the_truth_about_the_network() {
    let server = start();
    deployment(&server, "web", &json!({}));
    pod(&server, "client", json!({}), json!({}));
    let service = |app: &str, ip: &str| json!({ "spec": { "clusterIP": ip, "selector": { "app": app }, "ports": [{ "port": 80 }] } });
    create(&server, "services", "web", service("web", "10.96.7.7"));
    create(&server, "services", "empty", service("none", ""));
    create(&server, "services", "members", service("web", "None"));
    server.ctl(&["advance", "30s"]);
    let check = |script: &str, code: i32, wanted: &str| {
        let (output, errors, status) = exec(&server, "client", script);
        assert!(status == code && (output.clone() + &errors).contains(wanted), "{script}: {status} {output}{errors}");
    };
    check("nslookup web", 0, "Name:\tweb.default.svc.cluster.local\nAddress: 10.96.7.7\n");
    check("nslookup members.default", 0, "Address: 10.0.");
    check("nslookup web.other", 1, "NXDOMAIN");
    check("cat /etc/resolv.conf", 0, "search default.svc.cluster.local svc.cluster.local cluster.local\n");
    check("wget -qO- web", 0, "the pod default/web-");
    check("cd /tmp; wget http://10.96.7.7/a && cat a", 0, "the pod default/web-");
    check("curl -s -o /dev/null -w '%{http_code}' members", 0, "200");
    check("wget -qO- wbe", 1, "bad address 'wbe'");
    check("wget -qO- empty", 1, "Connection refused");
    check("nc -z -w 0.1 web 81", 1, "the Service default/web has no port 81");
    let policy = json!({ "spec": { "podSelector": { "matchLabels": { "app": "web" } } } });
    create(&server, "/apis/networking.k8s.io/v1/namespaces/default/networkpolicies", "guard", policy);
    check("wget -T 0.1 -qO- web", 1, "download timed out\n[simulated] the NetworkPolicy default/guard");
    assert_replays(&server.stop(), &[]);
}

#[test]
fn a_termination_message_comes_from_its_file_or_from_the_log() {
    let server = Server::start(&["--paused"]);
    let cases = [
        ("file", "echo log; echo broken > /dev/termination-log", json!("broken\n")),
        ("log", "echo log; exit 1", json!("log\n")),
        ("none", "echo log", Value::Null),
    ];
    for (name, script, _) in &cases {
        let mut container = json!({ "image": "busybox", "command": ["sh", "-c", script] });
        container["terminationMessagePolicy"] = "FallbackToLogsOnError".into();
        pod(&server, name, container.clone(), json!({ "restartPolicy": "Never" }));
        pod(&server, &format!("{name}-again"), container, json!({ "restartPolicy": "Always" }));
    }
    server.ctl(&["advance", "1m"]);
    for (name, _, expected) in cases {
        for (suffix, state) in [("", "state"), ("-again", "lastState")] {
            let status = server.get(&format!("/api/v1/namespaces/default/pods/{name}{suffix}"))["status"].take();
            assert_eq!(status["containerStatuses"][0][state]["terminated"]["message"], expected, "{status}");
            assert!(!status.to_string().contains("erminationMessage"), "{status}");
        }
    }
}

#[test]
fn a_fault_that_would_do_nothing_is_refused() {
    let server = Server::start(&["tests/whatif/plain.yaml", "--paused"]);
    server.ctl(&["advance", "2m"]);
    let pods = server.get("/api/v1/pods");
    let meta = &pods["items"][0]["metadata"];
    let pod = format!("pod/{}/{}", meta["namespace"].as_str().unwrap(), meta["name"].as_str().unwrap());
    for (arguments, words) in [
        (&["behave", &pod, "{ cpu: { constant: 2 } }"][..], "name its workload"),
        (&["inject", "{ client: { meets: downtime } }"], "only sim shake"),
    ] {
        let output = server.try_ctl(arguments);
        assert!(!output.status.success() && String::from_utf8_lossy(&output.stderr).contains(words), "{output:?}");
    }
}
