//! Random sequences of the requests of docker and kubectl, with containers that fail, cause no
//! panic: not in the run, the live page, the reports or the replay.

use serde_json::{Value, json};

use super::Server;
use crate::convergence::generator::Dice;
use crate::runs::{effort, for_seeds};

const SCRIPTS: [&str; 8] = [
    "false",
    "true",
    "sleep 1000",
    "sleep 7; exit 3",
    "no-such-program",
    "wget -q -T 2 -O- http://web",
    "dd if=/dev/zero of=/dev/null bs=64M count=1",
    "trap 'exit 0' TERM; while true; do sleep 5; done",
];
const IMAGES: [&str; 6] = ["busybox", "busybox", "busybox", "nginx", "postgres", "localhost:5000/missing"];
const NAMES: [&str; 3] = ["web", "db", "job"];

/// An image, and its command unless it has its own.
fn program(dice: &mut Dice) -> (&'static str, Value) {
    let image = dice.pick(&IMAGES);
    (image, if image == "busybox" { json!(["sh", "-c", dice.pick(&SCRIPTS)]) } else { Value::Null })
}

fn docker(server: &Server, dice: &mut Dice) {
    let name = dice.pick(&NAMES);
    let request = match dice.between(0, 5) {
        0 => format!("DELETE /containers/{name}?force=1"),
        1 | 2 => format!("POST /containers/{name}/{}", dice.pick(&["kill", "pause", "unpause", "restart?t=0"])),
        _ => {
            let (image, command) = program(dice);
            let policy = json!({ "Name": dice.pick(&["no", "no", "always", "on-failure"]) });
            let mut body = json!({ "Image": image, "Cmd": command, "HostConfig": { "RestartPolicy": policy, "Memory": 32 << 20 } });
            if dice.one_in(3) {
                body["Healthcheck"] =
                    json!({ "Test": ["CMD-SHELL", dice.pick(&SCRIPTS)], "Interval": 5_000_000_000u64 });
            }
            server.engine(&format!("POST /images/create?fromImage={image}&tag=latest"), b"");
            let created = server.engine(&format!("POST /containers/create?name={name}"), body.to_string().as_bytes());
            assert!(matches!(created.0, 201 | 409) || image.ends_with("missing"), "{created:?}");
            format!("POST /containers/{name}/start")
        }
    };
    server.engine(&request, b"");
}

fn kubectl(server: &Server, dice: &mut Dice) {
    let name = dice.pick(&NAMES);
    let (image, command) = program(dice);
    let metadata = json!({ "name": name, "labels": { "app": name } });
    let container =
        json!({ "name": "main", "image": image, "command": command, "resources": { "limits": { "memory": "32Mi" } } });
    let pod =
        |policy: &str| json!({ "metadata": metadata, "spec": { "restartPolicy": policy, "containers": [container] } });
    let policy = dice.pick(&["Never", "OnFailure"]);
    let (group, resource, spec) = dice.pick(&[
        ("api/v1", "pods", pod(policy)["spec"].take()),
        ("api/v1", "services", json!({ "selector": { "app": name }, "ports": [{ "port": 80 }] })),
        ("apis/batch/v1", "jobs", json!({ "backoffLimit": 1, "template": pod(policy) })),
        (
            "apis/apps/v1",
            "deployments",
            json!({ "selector": { "matchLabels": { "app": name } }, "template": pod("Always") }),
        ),
    ]);
    let path = format!("/{group}/namespaces/default/{resource}");
    let object = json!({ "metadata": metadata, "spec": spec });
    let (request, body) = match dice.between(0, 4) {
        0 => (format!("DELETE {path}/{name}"), Value::Null),
        1 => (format!("PUT {path}/{name}"), object),
        _ => (format!("POST {path}"), object),
    };
    let answer = server.request(&request, &[("Content-Type", "application/json")], &body);
    assert!([200, 201, 404, 409, 422].contains(&answer.code), "{request}: {}", answer.text());
}

/// Asks again like a browser, because the server rests between two pages.
#[expect(clippy::disallowed_methods, reason = "the server rests in real time")]
fn page(server: &Server, selected: &str) -> Value {
    let selected = String::from_iter(selected.bytes().map(|byte| format!("%{byte:02X}")));
    for _ in 0..3_000 {
        let page = server.get(&format!("/sim/page/data?selected={selected}"))["page"].take();
        if page.is_object() {
            return page;
        }
        std::thread::sleep(std::time::Duration::from_millis(20));
    }
    panic!("there is no page for {selected}")
}

fn look_at_page(server: &Server, dice: &mut Dice) {
    let item = dice.pick(page(server, "")["items"].as_array().unwrap());
    page(server, item["id"].as_str().unwrap());
}

fn finish(server: Server, what: &str) {
    let stopped = server.stop();
    assert!(stopped.status == Some(0) && !stopped.stderr.contains("panicked"), "{what}: {}", stopped.stderr);
    assert!(stopped.file("report.html").exists(), "{what}");
    stopped.assert_replays();
}

#[test]
fn random_calls_of_docker_and_kubectl_leave_all_reports() {
    for_seeds(effort(2, 10), |seed| {
        let mut dice = Dice::new(seed, "mixed calls");
        let server = Server::start(&["--docker", "--nodes=2", "--paused", &format!("--seed={seed}")]);
        for _ in 0..dice.between(3, 30) {
            match dice.between(0, 12) {
                0..=3 => docker(&server, &mut dice),
                4..=6 => kubectl(&server, &mut dice),
                7..=9 => drop(server.send("POST /sim/v1/advance", &json!({ "by": dice.pick(&["1s", "10s", "70s"]) }))),
                10 => {
                    let crash = json!({ "containerCrash": { "workload": dice.pick(&NAMES) } });
                    let loss = json!({ "powerLoss": { "nodes": ["worker-1"] }, "for": "1m" });
                    server.request("POST /sim/v1/faults", &[], &dice.pick(&[crash, loss]));
                }
                _ => look_at_page(&server, &mut dice),
            }
        }
        look_at_page(&server, &mut dice);
        finish(server, &format!("seed {seed}"));
    });
}

#[test]
fn a_container_that_fails_beside_a_cluster_has_a_page() {
    let server = Server::start(&["--docker", "--nodes=1", "--paused"]);
    server.engine("POST /images/create?fromImage=busybox&tag=latest", b"");
    server.engine("POST /containers/create?name=web", br#"{"Image": "busybox", "Cmd": ["false"]}"#);
    assert_eq!(server.engine("POST /containers/web/start", b"").0, 204);
    server.ctl(&["advance", "5s"]);
    assert!(server.get("/sim/page/data")["page"]["answer"]["fact"].is_number());
    finish(server, "false");
}
