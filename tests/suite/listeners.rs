//! One model of a listening container answers probes, tools, calls and published ports, and lets a
//! well-known server fail to start where the real one does.

use std::process::Command;

use clustersim_base::random::{Seed, Stream};
use clustersim_objects::print::look::Look;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_scenario::Source;
use clustersim_simulator::engine::record::Record;
use serde_json::{Value, json};

use crate::program::{complaints, printed, sim, status};
use crate::runs::{for_each, load_source, seeds, simulate_plan};

fn draw(random: &mut Stream, choices: &Value) -> Value {
    choices[random.index(choices.list("").len())].clone()
}

fn pod(name: &str, spec: Value) -> Value {
    let metadata = json!({ "name": name, "labels": { "app": name } });
    json!({ "manifest": { "apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec } })
}

fn simulate(mut scenario: Value) -> Record {
    scenario["version"] = 1.into();
    scenario["name"] = "listeners".into();
    scenario["duration"] = "70s".into();
    scenario["cluster"] = json!({ "nodes": [{ "count": 2 }] });
    let source = Source { file: "listeners.json".to_owned(), text: scenario.to_string().into(), folder: None };
    simulate_plan(load_source(&source, &[]).plan)
}

fn facts<'r>(record: &'r Record, name: &'r str) -> impl Iterator<Item = &'r What> {
    let key = Subject::Object(clustersim_objects::Key::pod("default", name));
    record.facts.iter().filter(move |entry| entry.fact.subject == key).map(|entry| &entry.fact.what)
}

fn exit_code(record: &Record, pod: &str) -> Option<i32> {
    facts(record, pod).find_map(|what| if let What::ContainerExited { code, .. } = what { Some(*code) } else { None })
}

/// A server, perhaps with a volume for its files and with a second container.
fn random_pod(random: &mut Stream) -> Value {
    const ROOT: &str = "/usr/share/nginx/html";
    let servers = json!([
        { "image": "nginx" }, { "image": "nginxinc/nginx-unprivileged" }, { "image": "httpd" }, { "image": "app:1" },
        { "image": "nginx", "args": ["sh", "-c", format!("date >{ROOT}/healthz; nginx -g 'daemon off;'")] },
        { "image": "redis", "args": ["--port", "80"] },
        { "image": "busybox", "args": ["sleep", "999"] },
        { "image": "busybox", "args": ["httpd", "-f", "-h", ROOT] },
        { "image": "python", "args": ["python", "-m", "http.server", "80", "--bind", "127.0.0.1"] },
        { "image": "python", "args": ["python", "-m", "http.server", "8080", "-d", ROOT] },
    ]);
    let mounts = json!([{ "name": "site", "mountPath": ROOT }]);
    let mut main = draw(random, &servers);
    main["name"] = "main".into();
    main["ports"] = draw(random, &json!([[], [{ "containerPort": 80 }], [{ "containerPort": 8080 }]]));
    main["volumeMounts"] = draw(random, &json!([[], mounts]));
    let script = format!("sleep 5; touch {ROOT}/index.html; sleep 999");
    let writer = json!({ "name": "side", "image": "busybox", "args": ["sh", "-c", script], "volumeMounts": mounts });
    let unknown = json!({ "name": "side", "image": "app:2", "volumeMounts": mounts });
    let containers = draw(random, &json!([[main], [main], [main, writer], [main, unknown]]));
    json!({ "containers": containers, "volumes": [{ "name": "site", "emptyDir": {} }] })
}

#[test]
fn probes_tools_and_calls_get_the_same_answer() {
    let answers = for_each(&seeds(120), |seed| {
        let random = &mut Seed(*seed).stream("listeners");
        let mut spec = random_pod(random);
        let port = draw(random, &json!([80, 80, 8080]));
        let path = draw(random, &json!([null, "/", "/healthz"]));
        let (probe, tool) = match path.as_str() {
            Some(path) => (json!({ "httpGet": { "port": port, "path": path } }), format!("wget -O- web{path}")),
            None => (json!({ "tcpSocket": { "port": port } }), "nc -z web 80".to_owned()),
        };
        spec["containers"][0]["readinessProbe"] = probe;
        let client = |name, tool: &str| {
            let container =
                json!({ "name": "main", "image": "busybox", "args": ["sh", "-c", format!("sleep 30; {tool}")] });
            pod(name, json!({ "restartPolicy": "Never", "containers": [container] }))
        };
        let service = json!({ "apiVersion": "v1", "kind": "Service", "metadata": { "name": "web" }, "spec": {
            "selector": { "app": "web" }, "publishNotReadyAddresses": true, "ports": [{ "port": 80, "targetPort": port }] } });
        let scenario = json!({
            "workload": [pod("web", spec.clone()), client("asks", &tool), client("dials", "nc -z web 80"), { "manifest": service }],
            "traffic": [{ "service": "web", "rate": "1/s", "start": "40s", "end": "60s" }],
        });
        let record = simulate(scenario.clone());
        let changes = facts(&record, "web").filter(|what| matches!(what, What::PodReady { .. }));
        let is_ready = matches!(changes.last(), Some(What::PodReady { ready: true, .. }));
        let is_served = record.facts.iter().any(|entry| matches!(entry.fact.what, What::Traffic { ok: 1.., .. }));
        let of_tools = ["asks", "dials"].map(|name| exit_code(&record, name).expect("the client ends") == 0);
        assert_eq!([is_ready, is_served], of_tools, "seed {seed}: {spec}");
        assert!(seed % 8 != 1 || simulate(scenario).facts == record.facts, "seed {seed} gives other facts");
        of_tools
    });
    let kinds = [[true, true], [false, true], [false, false]];
    assert!(answers.len() < 40 || kinds.iter().all(|kind| answers.contains(kind)));
}

fn deployment(name: &str, container: Value) -> Value {
    let labels = json!({ "app": name });
    let template = json!({ "metadata": { "labels": labels }, "spec": { "containers": [container] } });
    json!({ "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": name },
        "spec": { "selector": { "matchLabels": labels }, "template": template } })
}

/// Runs `sim` beside these files, and returns its status and all that it prints.
fn answer(files: &[(&str, Value)], line: &str) -> (i32, String) {
    let folder = tempfile::tempdir().unwrap();
    for (name, content) in files {
        std::fs::write(folder.path().join(name), content.to_string()).unwrap();
    }
    let output = sim(folder.path(), &Vec::from_iter(line.split(' ').chain(["--no-output"])));
    (status(&output), format!("{}{}", printed(&output), complaints(&output)))
}

#[test]
fn a_what_if_knows_the_ports_and_the_end_of_a_server() {
    let service = |target: u16| {
        json!({ "apiVersion": "v1", "kind": "Service", "metadata": { "name": "cache" },
            "spec": { "selector": { "app": "cache" }, "ports": [{ "port": 6379, "targetPort": target }] } })
    };
    let job = |container: Value| {
        json!({ "apiVersion": "batch/v1", "kind": "Job", "metadata": { "name": "seed" },
            "spec": { "template": { "spec": { "restartPolicy": "Never", "containers": [container] } } } })
    };
    let caller = json!({ "name": "a", "image": "app:1", "env": [{ "name": "REDIS_ADDR", "value": "cache:6379" }] });
    let items =
        [deployment("cache", json!({ "name": "a", "image": "redis" })), deployment("api", caller), service(6379)];
    let cluster = json!({ "apiVersion": "v1", "kind": "List", "items": items });
    for (change, expected, sentence) in [
        (service(6380), 1, "default/api can't reach cache: default/cache listens on port 6379, not on 6380"),
        (job(json!({ "name": "a", "image": "nginx" })), 1, "runs a server, which never ends"),
        (job(json!({ "name": "a", "image": "nginx", "args": ["sleep", "1"] })), 0, "no harm found"),
    ] {
        let files = [("old.json", cluster.clone()), ("new.json", change)];
        let (code, text) = answer(&files, "whatif old.json --apply new.json --seed 1");
        assert!(code == expected && text.contains(sentence), "{text}");
    }
}

#[test]
fn a_script_gets_the_shell_of_its_image() {
    for (image, shell, code) in [
        ("debian:12", "sh", 3),
        ("debian:12", "bash", 0),
        ("python:3-slim", "/bin/sh", 3),
        ("python:3-alpine", "sh", 0),
        ("fedora", "sh", 0),
    ] {
        let container = json!({ "name": "main", "image": image, "command": [shell, "-c", "[[ a == a ]] || exit 3"] });
        let spec = json!({ "restartPolicy": "Never", "containers": [container] });
        assert_eq!(exit_code(&simulate(json!({ "workload": [pod("web", spec)] })), "web"), Some(code), "{image}");
    }
}

#[test]
fn a_run_names_the_variable_without_which_an_image_does_not_start() {
    for (variable, expected) in [("POSTGRES_USER", true), ("POSTGRES_PASSWORD", false)] {
        let container = json!({ "name": "a", "image": "postgres:17", "env": [{ "name": variable, "value": "a" }] });
        let (_, text) = answer(&[("db.json", deployment("db", container))], "run db.json");
        assert_eq!(text.contains("needs one of the variables POSTGRES_PASSWORD"), expected, "{text}");
    }
}

#[test]
fn a_probe_of_a_server_with_its_own_settings_is_a_named_assumption() {
    for (folder, expected) in
        [("/etc/nginx/conf.d", true), ("/usr/share/nginx/html", true), ("/etc/nginx/certs", false)]
    {
        let container = json!({ "name": "main", "image": "nginx", "readinessProbe": { "httpGet": { "port": 80 } },
            "volumeMounts": [{ "name": "own", "mountPath": folder }] });
        let spec = json!({ "containers": [container], "volumes": [{ "name": "own", "configMap": { "name": "own" } }] });
        let settings = json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "own" } });
        let manifests =
            json!({ "apiVersion": "v1", "kind": "List", "items": [settings, pod("web", spec)["manifest"]] });
        let (status, text) = answer(&[("web.json", manifests)], "run web.json");
        assert_eq!(status, 0, "{text}");
        assert_eq!(text.contains("the files of the server are not read"), expected, "{folder}: {text}");
    }
}

#[test]
fn two_compose_services_in_one_network_namespace_cannot_share_a_port() {
    for (image, expected) in [("httpd", 1), ("redis", 0)] {
        let services =
            json!({ "web": { "image": "nginx" }, "side": { "image": image, "network_mode": "service:web" } });
        let (code, text) = answer(&[("compose.yaml", json!({ "services": services }))], "run compose.yaml");
        assert_eq!((code, text.contains("Address already in use")), (expected, expected == 1), "{text}");
    }
}

/// The images are rebuilt from Debian's programs, without their entrypoints. So PostgreSQL never
/// begins as root.
#[test]
#[ignore = "real-servers: needs root, and Debian's nginx, Redis and PostgreSQL in SIM_SERVERS"]
fn a_server_ends_at_its_start_where_the_real_one_does() {
    let images = json!([
        { "image": "nginx", "users": [0, 0, 1234], "folders": ["/var/cache/nginx", "/var/run", "/tmp"],
          "lines": [["nginx", "-g", "daemon off;"], ["nginx", "-g", "daemon  \"OFF\";"], ["nginx"],
                    ["nginx", "-qgdaemon off; error_log /dev/shm/rapid.log;"], ["nginx", "-g", "daemon off; pid /dev/shm/pid;"]] },
        { "image": "redis", "users": [999, 1234], "folders": ["/data"],
          "lines": [["redis-server"], ["redis-server", "--appendonly", "yes"], ["redis-server", "--daemonize", "YES"]] },
        { "image": "postgres", "users": [999], "folders": ["/var/run/postgresql", "/var/lib/postgresql/data"],
          "lines": [["postgres"]] },
    ]);
    let codes = for_each(&seeds(60), |seed| {
        let random = &mut Seed(*seed).stream("servers");
        let image = draw(random, &images);
        let [user, line] = ["users", "lines"].map(|field| draw(random, &image[field]));
        let folders = Vec::from_iter(image.list("folders").iter().filter(|_| random.chance(0.5)).map(|it| it.text("")));
        let [is_read_only, drops_all, is_taken] = [0.5, 0.3, 0.2].map(|chance| random.chance(chance));
        let port = clustersim_objects::images::well_known(image.text("image")).unwrap().ports[0].to_string();
        let name = |folder: &str| folder.replace('/', "");
        let server = json!({
            "name": "main", "image": image["image"], "args": line, "env": [{ "name": "POSTGRES_PASSWORD", "value": "a" }],
            "volumeMounts": Vec::from_iter(folders.iter().map(|it| json!({ "name": name(it), "mountPath": it }))),
            "securityContext": { "runAsUser": user, "readOnlyRootFilesystem": is_read_only,
                "capabilities": { "drop": Vec::from_iter(drops_all.then_some("ALL")) } },
        });
        let rival =
            json!({ "name": "rival", "image": "redis", "args": ["--port", if is_taken { &port } else { "7000" }] });
        let volumes = Vec::from_iter(folders.iter().map(|it| json!({ "name": name(it), "emptyDir": {} })));
        let spec = json!({ "containers": [rival, server], "volumes": volumes });
        let ours = exit_code(&simulate(json!({ "workload": [pod("web", spec)] })), "web");

        let real = Command::new("unshare")
            .args(["--net", "--mount", "--ipc", "--pid", "--kill-child", "bash", "tests/real/server.sh"])
            .args(line.list("").iter().map(|word| word.text("")))
            .env("AS_USER", user.to_string())
            .env("EMPTY_DIRS", folders.join(" "))
            .env("READ_ONLY", is_read_only.to_string())
            .env("DROPS_ALL", drops_all.to_string())
            .env("TAKEN_PORT", rival["args"][1].text(""))
            .output()
            .unwrap();
        let result = ours.map_or("runs".to_owned(), |code| code.to_string());
        assert_eq!(String::from_utf8_lossy(&real.stdout).trim(), result, "seed {seed}: {server} {rival} {real:?}");
        ours
    });
    assert!(codes.contains(&None) && codes.contains(&Some(1)));
}
