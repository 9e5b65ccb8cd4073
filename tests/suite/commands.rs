//! Plain commands of containers: pods, Compose services and `docker run` do the same with them.

use clustersim_base::{Duration, Time};
use clustersim_containers::docker::host::What as HostWhat;
use clustersim_protocol::wire::fact::What;
use clustersim_scenario::{Loaded, Source};
use clustersim_simulator::engine::record::Record;
use serde_json::{Value, json};

use crate::program::{complaints, printed, sim, status};
use crate::runs::{load_source, simulate_plan};
use crate::serve::Server;

fn load(mut scenario: Value) -> Loaded {
    (scenario["version"], scenario["name"]) = (1.into(), "commands".into());
    load_source(&Source { file: "commands.json".to_owned(), text: scenario.to_string().into(), folder: None }, &[])
}

/// `base` with the fields of `more`.
fn with(mut base: Value, more: Value) -> Value {
    base.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    base
}

fn shell(script: &str) -> Value {
    json!({ "name": "main", "image": "busybox", "command": ["sh", "-c", script] })
}

/// A script in an image that may have any program.
fn shell_of_app(script: &str) -> Value {
    with(shell(script), json!({ "image": "app:1" }))
}

fn pod(name: &str, spec: Value) -> Value {
    json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": name }, "spec": spec })
}

fn job(name: &str, retries: u32, spec: Value) -> Value {
    let spec =
        json!({ "backoffLimit": retries, "template": { "spec": with(spec, json!({ "restartPolicy": "Never" })) } });
    json!({ "apiVersion": "batch/v1", "kind": "Job", "metadata": { "name": name }, "spec": spec })
}

fn deployment(spec: Value) -> Value {
    let template = json!({ "metadata": { "labels": { "app": "web" } }, "spec": spec });
    let spec = json!({ "selector": { "matchLabels": { "app": "web" } }, "template": template });
    json!({ "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": "web" }, "spec": spec })
}

/// A cluster with these objects, and further fields of its scenario.
fn cluster(objects: &[Value], more: Value) -> Value {
    let workload: Vec<Value> = objects.iter().map(|object| json!({ "manifest": object })).collect();
    with(json!({ "duration": "5m", "cluster": { "nodes": [{ "count": 1 }] }, "workload": workload }), more)
}

fn simulate(objects: &[Value], more: Value) -> Record {
    simulate_plan(load(cluster(objects, more)).plan)
}

fn times(record: &Record, is_meant: impl Fn(&What) -> bool) -> Vec<Time> {
    record.facts.iter().filter(|entry| is_meant(&entry.fact.what)).map(|entry| entry.at).collect()
}

fn seconds(span: Duration) -> u64 {
    span.as_secs_f64().round() as u64
}

/// The exit code and the seconds of the first run of the container `main`, if it has ended.
fn first_run(record: &Record) -> Option<(i32, u64)> {
    let started =
        times(record, |what| matches!(what, What::ContainerStarted { container, .. } if *container == *"main"));
    record.facts.iter().find_map(|entry| match &entry.fact.what {
        What::ContainerExited { container, code, .. } if *container == *"main" => {
            Some((*code, started.first().map_or(0, |at| seconds(entry.at.since(*at)))))
        }
        _ => None,
    })
}

/// The exit code, the seconds until the exit, and the output.
type Result = (i64, u64, Vec<String>);

/// The time at which the commands that never end are stopped, with a grace period of 10 s.
const STOP: u64 = 120;

/// The results on a Docker host, of the containers with these names.
fn on_docker_host(scenario: Value, cases: &[Value], name: impl Fn(usize) -> String) -> Vec<Result> {
    let record = simulate_plan(load(with(scenario, json!({ "duration": "3m" }))).plan);
    let host = &record.docker.as_ref().unwrap().record;
    let result = |(number, case): (usize, &Value)| {
        let name = name(number);
        let (_, state) = host.containers.iter().find(|(known, _)| **known == *name).unwrap();
        let facts = host.facts.iter().filter(|fact| *fact.subject == *name);
        let output =
            facts.filter_map(|fact| if let HostWhat::Output(line) = &fact.what { Some(line.clone()) } else { None });
        let since = if case["stops"] == true { Time::from_secs(STOP) } else { state.started_at.unwrap() };
        (state.exit_code.into(), seconds(state.finished_at.unwrap().since(since)), output.collect())
    };
    cases.iter().enumerate().map(result).collect()
}

/// The results of the only pods of these objects in a served cluster.
fn in_cluster(objects: &[Value], cases: &[Value]) -> Vec<Result> {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("commands.json");
    std::fs::write(&file, cluster(objects, json!({ "version": 1, "name": "commands" })).to_string()).unwrap();
    let server = Server::start(&[file.to_str().unwrap(), "--paused"]);
    server.ctl(&["advance", &format!("{STOP}s")]);
    let pods = server.get("/api/v1/namespaces/default/pods");
    let names = pods["items"].as_array().unwrap().iter().map(|pod| pod["metadata"]["name"].as_str().unwrap());
    let paths: Vec<String> =
        names.take(cases.len()).map(|name| format!("/api/v1/namespaces/default/pods/{name}")).collect();
    for (path, _) in paths.iter().zip(cases).filter(|(_, case)| case["stops"] == true) {
        let patch = json!({ "metadata": { "finalizers": ["example.com/keep"] } });
        server.request(&format!("PATCH {path}"), &[("Content-Type", "application/merge-patch+json")], &patch);
        server.send(&format!("DELETE {path}"), &json!({}));
    }
    let time = |text: &Value| Time::from_rfc3339(text.as_str().unwrap()).unwrap();
    let stopped = server.get(paths.last().unwrap());
    let stopped = time(&stopped["metadata"]["deletionTimestamp"]) - Duration::from_secs(10);
    server.ctl(&["advance", "30s"]);
    let result = |(path, case): (&String, &Value)| {
        let pod = server.get(path);
        let end = &pod["status"]["containerStatuses"][0]["state"]["terminated"];
        let since = if case["stops"] == true { stopped } else { time(&end["startedAt"]) };
        let log = server.client().get(&format!("{path}/log")).unwrap();
        let output = log.text().lines().map(str::to_owned).collect();
        (end["exitCode"].as_i64().unwrap(), seconds(time(&end["finishedAt"]).since(since)), output)
    };
    paths.iter().zip(cases).map(result).collect()
}

#[test]
fn a_command_does_the_same_in_a_pod_a_job_a_compose_service_and_docker_run() {
    let cases: Vec<Value> = serde_json::from_str(include_str!("../commands/plain.json")).unwrap();
    let (mut pods, mut jobs, mut services, mut runs, mut stops) = (vec![], vec![], json!({}), vec![], vec![]);
    for (number, case) in cases.iter().enumerate() {
        let (name, is_read_only) = (format!("c{number:02}"), case["readOnly"] == true);
        let words: Vec<&str> = case["command"].as_array().unwrap().iter().map(|word| word.as_str().unwrap()).collect();
        let container = json!({ "name": "main", "image": "busybox", "securityContext": { "readOnlyRootFilesystem": is_read_only } });
        let spec = |field: &str| {
            let containers = [with(container.clone(), json!({ field: words, "env": [{ "name": "N", "value": "6" }] }))];
            json!({ "restartPolicy": "Never", "terminationGracePeriodSeconds": 10, "containers": containers })
        };
        pods.push(pod(&name, spec("command")));
        jobs.push(job(&name, 0, spec("args")));
        let escaped: Vec<String> = words.iter().map(|word| word.replace('$', "$$")).collect();
        services[&name] =
            json!({ "image": "busybox", "container_name": name, "command": escaped, "read_only": is_read_only });
        services[&name]["environment"] = json!({ "N": "6" });
        let quoted: String = words.iter().map(|word| format!(" '{}'", word.replace('\'', r"'\''"))).collect();
        let line = format!("docker run -d --name {name} -e N=6 --read-only={is_read_only} busybox{quoted}");
        runs.push(json!({ "at": "0s", "run": line }));
        stops.extend(
            (case["stops"] == true).then(|| json!({ "at": format!("{STOP}s"), "run": format!("docker stop {name}") })),
        );
    }
    let name = |number: usize| format!("c{number:02}");
    let compose = json!({ "docker": { "compose": { "name": "app", "services": services } }, "steps": stops });
    let all = [
        ("pod", in_cluster(&pods, &cases)),
        ("Job", in_cluster(&jobs, &cases)),
        ("Compose", on_docker_host(compose, &cases, name)),
        ("docker run", on_docker_host(json!({ "docker": {}, "steps": ([runs, stops].concat()) }), &cases, name)),
    ];
    for (way, results) in all {
        assert_eq!(results.len(), cases.len());
        for ((code, seconds, output), case) in results.into_iter().zip(&cases) {
            let expected = case.get("output").cloned().unwrap_or(json!([]));
            assert_eq!((json!(code), json!(output)), (case["code"].clone(), expected), "{way}: {case}");
            // The times in a pod's status are cut to seconds.
            assert!(seconds.abs_diff(case["seconds"].as_u64().unwrap_or(0)) <= 1, "{way} takes {seconds} s: {case}");
        }
    }
}

#[test]
fn only_what_the_pod_itself_decides_is_simulated() {
    let value = |name: &str, value: &str| json!({ "name": name, "value": value });
    let secret =
        json!([{ "name": "N", "valueFrom": { "secretKeyRef": { "name": "s", "key": "k", "optional": true } } }]);
    let label = json!([{ "name": "N", "valueFrom": { "fieldRef": { "fieldPath": "metadata.name" } } }]);
    let mounts = json!([{ "name": "data", "mountPath": "/data" }]);
    let locked = json!({ "readOnlyRootFilesystem": true });
    let once = "test -f /data/a && exit 0; touch /data/a; exit 1";
    for (container, expected) in [
        (with(shell("sleep $N; exit $N"), json!({ "env": [value("N", "7")] })), Some((7, 7))),
        (
            json!({ "command": ["sleep"], "args": ["$(M)"], "env": [value("N", "2"), value("M", "$(N)0")] }),
            Some((0, 20)),
        ),
        (with(shell("[ '$$(N)' = 7 ]"), json!({ "env": [value("N", "7")] })), Some((1, 0))),
        (with(shell("[ $N = p ] && exit 4"), json!({ "env": label })), Some((4, 0))),
        (with(shell("echo $N; exit 3"), json!({ "env": secret })), Some((3, 0))),
        (with(shell("sleep $N"), json!({ "env": secret })), None),
        (json!({ "command": ["sleep", "$(N)"], "env": secret }), None),
        (
            json!({ "command": ["sleep", "$(N)"], "envFrom": [{ "configMapRef": { "name": "c", "optional": true } }] }),
            None,
        ),
        (with(shell("sleep $N"), json!({ "env": [value("N", "<redacted>")] })), None),
        (shell("cat /etc/app.conf"), None),
        (shell_of_app("echo \"`serve`\""), None),
        (shell("serve"), Some((127, 0))),
        (shell(once), Some((1, 0))),
        (shell("touch /a.lock; rm -f /*.lock; test ! -f /a.lock"), None),
        (shell("touch /w/a; rm -rf /w; test ! -f /w/a"), Some((0, 0))),
        (with(shell(once), json!({ "volumeMounts": mounts })), Some((1, 0))),
        (with(shell("touch /data/a"), json!({ "volumeMounts": mounts, "securityContext": locked })), Some((0, 0))),
        (with(shell("touch /database"), json!({ "volumeMounts": mounts, "securityContext": locked })), Some((1, 0))),
        (json!({ "args": ["false"] }), None),
        (json!({ "args": ["false"], "image": "registry.k8s.io/busybox:1.27.2" }), Some((1, 0))),
        (json!({ "command": ["sleep 5"] }), Some((128, 0))),
        (json!({ "image": "ubuntu:24.04" }), Some((0, 0))),
        (json!({ "image": "ubuntu:24.04", "stdin": true }), None),
        (json!({ "image": "shop/ubuntu" }), None),
    ] {
        let container = with(json!({ "name": "main", "image": "app:1" }), container);
        let spec = json!({ "containers": [container], "volumes": [{ "name": "data", "emptyDir": {} }] });
        assert_eq!(first_run(&simulate(&[pod("p", spec)], json!({ "duration": "1m" }))), expected, "{container}");
    }
}

#[test]
fn a_behaviour_wins_over_the_command_in_what_it_says() {
    for (behaviour, expected) in [
        (json!({ "exitsAfter": "20s" }), (0, 20)),
        (json!({ "exitCode": 0 }), (0, 5)),
        (json!({ "readyAfter": "1s" }), (3, 5)),
        (json!({ "containers": { "main": { "exitsAfter": "9s", "exitCode": 9 } } }), (9, 9)),
    ] {
        let spec = json!({ "containers": [shell("sleep 5; exit 3")] });
        for object in [pod("p", spec.clone()), job("p", 0, spec.clone())] {
            assert_eq!(first_run(&simulate(&[object], json!({ "behaviours": { "p": behaviour } }))), Some(expected));
        }
        if behaviour.get("containers").is_none() {
            let steps = json!([{ "at": "0s", "run": "docker run -d --name pp busybox sh -c 'sleep 5; exit 3'" }]);
            let scenario = json!({ "docker": { "containers": { "pp": behaviour } }, "steps": steps });
            let (code, seconds, _) = on_docker_host(scenario, &[json!({})], |_| "pp".to_owned()).remove(0);
            assert_eq!((code as i32, seconds), expected, "{behaviour}");
        }
    }
}

#[test]
fn exec_probes_see_the_files_of_the_command() {
    let probed = |script: &str, kind: &str, test: Value| {
        let probe = json!({ "exec": { "command": test }, "initialDelaySeconds": 5, "periodSeconds": 5 });
        simulate(&[pod("p", json!({ "containers": [with(shell_of_app(script), json!({ kind: probe }))] }))], json!({}))
    };
    // Three probes fail after the file is gone. The shell then ignores SIGTERM for 30 s.
    let record =
        probed("touch /healthy; sleep 30; rm -f /healthy; sleep 600", "livenessProbe", json!(["cat", "/healthy"]));
    assert!(matches!(first_run(&record), Some((137, 70..=75))), "{:?}", first_run(&record));

    let changes =
        |record: &Record, to: bool| times(record, |what| matches!(what, What::PodReady { ready, .. } if *ready == to));
    let flapping = "while true; do touch /ready; sleep 60; rm /ready; sleep 60; done";
    let record = probed(flapping, "readinessProbe", json!(["test", "-f", "/ready"]));
    assert_eq!((changes(&record, true).len(), changes(&record, false).len()), (3, 2));

    for (test, passes) in [
        (json!(["false"]), false),
        (json!(["sh", "-c", "check; exit 1"]), false),
        (json!(["sleep", "2"]), false),
        (json!(["cat /ready"]), false),
        (json!(["true"]), true),
        (json!(["cat", "/ready"]), true),
    ] {
        assert_eq!(
            changes(&probed("serve", "readinessProbe", test.clone()), true).len(),
            usize::from(passes),
            "{test}"
        );
    }
}

#[test]
fn init_containers_and_hooks_take_the_time_of_their_commands() {
    let server = json!({ "name": "server", "image": "app:1" });
    let record =
        simulate(&[pod("p", json!({ "initContainers": [shell("sleep 40")], "containers": [server] }))], json!({}));
    assert_eq!(first_run(&record), Some((0, 40)));

    for (hook, shared, expected) in [
        ("sleep 5", true, (143, 5)),
        ("echo bye; sleep 5; sleep 7", true, (143, 12)),
        ("sleep 5; sleep 7", true, (143, 12)),
        ("sleep 5", false, (137, 30)),
        ("sleep 5m", false, (137, 32)),
    ] {
        let container = with(
            shell("sleep 999"),
            json!({ "lifecycle": { "preStop": { "exec": { "command": ["sh", "-c", hook] } } } }),
        );
        let steps = json!([{ "at": "1m", "delete": { "kind": "Pod", "name": "p" } }]);
        let record = simulate(
            &[pod("p", json!({ "containers": [container], "shareProcessNamespace": shared }))],
            json!({ "steps": steps }),
        );
        let deleted = times(&record, |what| matches!(what, What::DeletionMarked { .. }))[0];
        let exited = times(&record, |what| matches!(what, What::ContainerExited { .. }))[0];
        assert_eq!((first_run(&record).unwrap().0, seconds(exited.since(deleted))), expected, "{hook}");
    }
}

#[test]
#[ignore = "slow: simulates twelve hours"]
fn an_endless_loop_costs_no_events_and_equal_runs_are_equal() {
    let run = |script: &str| {
        let probe = json!({ "livenessProbe": { "exec": { "command": ["cat", "/healthy"] } } });
        let container = with(shell(&format!("touch /healthy; {script}")), probe);
        let record = simulate(&[pod("p", json!({ "containers": [container] }))], json!({ "duration": "2h" }));
        (record.counts.events, record.digest)
    };
    let counter = "i=0; while true; do echo $i; i=$((i+1)); sleep 0.1; done";
    assert_eq!(run(counter).0, run("sleep infinity").0);
    assert_eq!(run("while :; do :; done").0, run("sleep infinity").0);
    assert_eq!(run(counter), run(counter));
}

#[test]
fn manifests_are_judged_by_their_commands_and_assumptions_are_named() {
    let one = |container: Value| json!({ "containers": [container] });
    let never = |container: Value| json!({ "restartPolicy": "Never", "containers": [container] });
    let cron_job = |policy: &str| {
        let template = json!({ "spec": { "restartPolicy": policy, "containers": [shell("exit 1")] } });
        let spec = json!({ "schedule": "*/5 * * * *", "jobTemplate": { "spec": { "template": template } } });
        json!({ "apiVersion": "batch/v1", "kind": "CronJob", "metadata": { "name": "c" }, "spec": spec })
    };
    let probe = json!({ "readinessProbe": { "tcpSocket": { "port": 80 } } });
    for (object, expected, said) in [
        (job("j", 6, one(shell("exit 1"))), 1, "BackoffLimitExceeded"),
        (job("j", 0, one(shell("sleep 3000"))), 0, ""),
        (job("j", 0, one(shell("sleep infinity"))), 1, ""),
        (job("j", 0, one(shell_of_app("migrate"))), 0, "each container runs for 10s and succeeds"),
        (cron_job("Never"), 1, "no pod of cronjob/default/c has failed"),
        (cron_job("OnFailure"), 1, "restarts"),
        (pod("p", never(shell("echo hi"))), 0, ""),
        (pod("p", never(shell("exit 1"))), 1, ""),
        (deployment(one(shell("echo hi"))), 1, "CrashLoopBackOff"),
        (deployment(one(shell("sleep 400; exit 1"))), 1, "exits after 6 min 40 s with code 1"),
        (deployment(one(shell("sleep 900; exit 1"))), 1, "restart"),
        (deployment(one(shell("sleep 3600"))), 0, ""),
        (deployment(one(shell_of_app("serve"))), 0, "the commands of deployment/web are not simulated"),
        (deployment(one(with(shell("sleep infinity"), probe))), 1, "the command opens no port"),
        (
            deployment(json!({ "initContainers": [shell("false")], "containers": [{ "name": "a", "image": "a" }] })),
            1,
            "",
        ),
    ] {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("app.json"), object.to_string()).unwrap();
        let output = sim(folder.path(), &["run", "app.json", "--no-output"]);
        let text = [printed(&output), complaints(&output)].concat();
        assert!(status(&output) == expected && text.contains(said), "{object}:\n{text}");
    }
}

#[test]
fn one_release_can_be_slower_than_the_last_or_crash() {
    let container = json!({ "name": "main", "image": "web:1", "readinessProbe": { "tcpSocket": { "port": 80 }, "periodSeconds": 1 } });
    let images =
        json!({ "docker.io/library/web:2": { "readyAfter": "40s" }, "web:3": { "exitsAfter": "2s", "exitCode": 1 } });
    let set = |at: &str, image: &str| json!({ "at": at, "setImage": { "workload": "web", "container": "main", "image": image } });
    let more = json!({ "behaviours": { "web": { "readyAfter": "5s", "images": images } }, "steps": [set("1m", "web:2"), set("3m", "web:3")] });
    let record = simulate(&[deployment(json!({ "containers": [container] }))], more);
    let started = times(&record, |what| matches!(what, What::ContainerStarted { attempt: 0, .. }));
    let ready = times(&record, |what| matches!(what, What::PodReady { ready: true, .. }));
    let start_ups: Vec<u64> =
        ready.iter().zip(&started).map(|(ready, started)| ready.since(*started).as_secs()).collect();
    assert!(started.len() == 3 && matches!(start_ups[..], [5 | 6, 40 | 41]), "{start_ups:?}");
    assert!(times(&record, |what| matches!(what, What::ContainerExited { code: 1, .. })).len() > 2);

    let misspelt = json!({ "behaviours": { "web": { "images": { "wep:1": {} } } } });
    let loaded = load(cluster(&[deployment(json!({ "containers": [container] }))], misspelt));
    assert!(loaded.warnings[0].message.contains("web:1"), "{:?}", loaded.warnings);
}

#[test]
fn a_log_has_the_output_of_the_previous_run_and_follows_a_loop() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("commands.json");
    let crashing = pod("crashing", json!({ "containers": [shell("date; echo up; sleep 100; echo down; exit 1")] }));
    let counter =
        pod("counter", json!({ "containers": [shell("i=0; while :; do echo $i; i=$((i+1)); sleep 60; done")] }));
    std::fs::write(&file, cluster(&[crashing, counter], json!({ "version": 1, "name": "commands" })).to_string())
        .unwrap();
    let server = Server::start(&[file.to_str().unwrap(), "--paused"]);
    server.ctl(&["advance", "170s"]);
    let log = |query: &str| {
        server.client().get(&format!("/api/v1/namespaces/default/pods/{query}")).unwrap().text().to_owned()
    };
    let previous = log("crashing/log?previous=true");
    assert!(previous.lines().next().unwrap().contains(" UTC 20") && previous.ends_with("\nup\ndown\n"), "{previous}");
    assert_eq!(log("crashing/log?tailLines=1"), "up\n");
    let mut followed = server.client().stream("/api/v1/namespaces/default/pods/counter/log?follow=true", &[]).unwrap();
    server.ctl(&["advance", "2m"]);
    assert_eq!(
        Vec::from_iter((0..5).map(|_| followed.next_line().unwrap().unwrap().trim().to_owned())),
        ["0", "1", "2", "3", "4"]
    );
}
