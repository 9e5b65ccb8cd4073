//! A server under load: large lists, many watches, a sudden end and a full disk.

use std::fs;
use std::process::Command;

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use serde_json::{Value, json};

use super::{SIM, Server, Stopped};

const MAPS: &str = "/api/v1/namespaces/default/configmaps";
const OURS: &str = "/api/v1/namespaces/default/configmaps?labelSelector=ours";

fn config_map(number: usize, text: &str) -> Value {
    json!({ "metadata": { "name": format!("map-{number:03}"), "labels": { "ours": "" } }, "data": { "text": text } })
}

fn create(server: &Server, count: usize, text: &str) {
    let mut client = server.client();
    for number in 0..count {
        let body = config_map(number, text).to_string();
        assert_eq!(client.request("POST", MAPS, &[], body.as_bytes()).unwrap().code, 201);
    }
}

/// The standard output and the standard error of `sim SUBCOMMAND scenario.json ARGUMENTS`.
fn replay(stopped: &Stopped, subcommand: &str, arguments: &[&str]) -> (String, String) {
    let output = Command::new(SIM).arg(subcommand).arg(stopped.file("scenario.json")).args(arguments).output().unwrap();
    let [stdout, stderr] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    assert!(output.status.success(), "{stderr}");
    (stdout, stderr)
}

#[test]
fn a_list_of_many_chunks_has_the_current_objects_in_every_form() {
    let server = Server::start(&["--paused"]);
    create(&server, 40, &"a \"line\"\n".repeat(1_000));
    server.get(OURS);
    server.send(&format!("PUT {MAPS}/map-007"), &config_map(7, "changed"));
    let objects = Vec::from_iter((0..40).map(|number| server.get(&format!("{MAPS}/map-{number:03}?pretty=true"))));
    assert_eq!(objects[7]["data"]["text"], "changed");

    let mut items = objects.clone();
    for item in &mut items {
        item.as_object_mut().unwrap().retain(|name, _| name != "apiVersion" && name != "kind");
    }
    let metadata = Vec::from_iter(objects.iter().map(|object| {
        json!({ "apiVersion": "meta.k8s.io/v1", "kind": "PartialObjectMetadata", "metadata": object["metadata"] })
    }));
    for options in ["", "&pretty=true"] {
        let list = |accept: &str| {
            let request = format!("GET {OURS}&includeObject=Object{options}");
            server.request(&request, &[("Accept", accept)], &Value::Null)
        };
        let whole = list("application/json");
        assert_eq!(whole.headers["transfer-encoding"], "chunked");
        assert_eq!(whole.json()["items"], json!(items));
        let partial = list("application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1").json();
        assert_eq!(partial["items"], json!(metadata));
        let table = list("application/json;as=Table;g=meta.k8s.io;v=v1").json();
        assert!(table["rows"].as_array().unwrap().iter().map(|row| &row["object"]).eq(&objects));
    }
}

#[test]
fn the_pages_of_a_list_need_the_whole_list_only_once() {
    let server = Server::start(&["--paused"]);
    create(&server, 30, "old");
    let whole = server.get(OURS);
    let mut page = server.get(&format!("{OURS}&limit=4"));
    let mut items = page["items"].as_array().unwrap().clone();
    while let Some(token) = page["metadata"]["continue"].as_str() {
        server.send(&format!("PUT {MAPS}/map-029"), &config_map(29, token));
        page = server.get(&format!("{OURS}&limit=4&continue={token}"));
        items.extend_from_slice(page["items"].as_array().unwrap());
    }
    assert_eq!(json!(items), whole["items"]);

    let stopped = server.stop();
    let journal = fs::read_to_string(stopped.file("journal.jsonl")).unwrap();
    assert_eq!(journal.lines().filter(|line| line.contains(r#""list":"#) && line.contains("ours")).count(), 2);
    stopped.assert_replays();
}

#[test]
fn a_later_page_fails_while_no_api_server_runs() {
    let server = Server::start(&["--paused"]);
    create(&server, 3, "");
    let first = server.get(&format!("{OURS}&limit=1"));
    let next = format!("GET {OURS}&limit=1&continue={}", first["metadata"]["continue"].as_str().unwrap());
    server.ctl(&["inject", "{ kill: [apiserver-1, apiserver-2], for: 20s }"]);
    server.ctl(&["advance", "10s"]);
    assert_eq!(server.request(&next, &[], &Value::Null).code, 503);
    server.ctl(&["advance", "40s"]);
    assert_eq!(server.send(&next, &Value::Null)["items"][0]["metadata"]["name"], "map-001");
}

/// Many systems begin with a limit of 1,024 open files, which a process may raise.
#[test]
fn more_watches_are_served_than_the_first_limit_of_files_allows() {
    let (_, hard) = getrlimit(Resource::RLIMIT_NOFILE).unwrap();
    setrlimit(Resource::RLIMIT_NOFILE, hard.min(8_192), hard).unwrap();
    let server = Server::start_after("ulimit -S -n 1024", &["--paused"]);
    let client = server.client();
    let open = |_| client.stream(&format!("{OURS}&watch=true"), &[]).unwrap();
    let mut watches = Vec::from_iter((0..1_100).map(open));
    create(&server, 3, "");
    for watch in &mut watches {
        for name in ["map-000", "map-001", "map-002"] {
            let event: Value = watch.next_line().unwrap().unwrap().parse().unwrap();
            assert_eq!(event["object"]["metadata"]["name"], name);
        }
    }
}

/// A real server on loopback needs about 0.7 ms for a get, and 1.2 ms for a creation.
#[test]
fn a_server_without_a_scenario_answers_as_soon_as_a_local_one() {
    let server = Server::start(&["--paused"]);
    let elapsed = || server.get("/sim/v1/status")["elapsedSeconds"].as_f64().unwrap();
    let start = elapsed();
    create(&server, 100, "");
    let created = elapsed();
    for _ in 0..100 {
        server.get(&format!("{MAPS}/map-000"));
    }
    let (creations, gets) = (created - start, elapsed() - created);
    assert!(creations < 0.1 && gets < 0.05, "100 creations took {creations} s, and 100 gets {gets} s");

    let slow = Server::start(&["--paused", "--set", "cluster.disk.fsync=50ms"]);
    let elapsed = || slow.get("/sim/v1/status")["elapsedSeconds"].as_f64().unwrap();
    let start = elapsed();
    create(&slow, 1, "");
    assert!(elapsed() - start >= 0.05, "the user's disk counts");
}

#[test]
fn the_replay_of_a_killed_server_has_each_acknowledged_write() {
    // The last writes come after the planned end.
    let server = Server::start(&["--paused", "--set", "duration=10s"]);
    server.ctl(&["advance", "1m"]);
    create(&server, 25, "");
    let end = format!("{}ms", (server.get("/sim/v1/status")["elapsedSeconds"].as_f64().unwrap() * 1e3).ceil());
    let stopped = server.kill();
    let (objects, _) = replay(&stopped, "get", &["configmaps", "--at", &end]);
    assert_eq!(objects.lines().filter(|line| line.starts_with("map-")).count(), 25, "{objects}");
    let (_, warnings) = replay(&stopped, "run", &["--no-output"]);
    assert!(warnings.contains("its server was killed"), "{warnings}");
}

#[test]
fn a_server_that_cannot_write_claims_no_reports() {
    // With this signal ignored, a write beyond the limit fails as on a full disk.
    let server = Server::start_after("trap '' XFSZ && ulimit -f 16", &["--paused"]);
    create(&server, 30, &"x".repeat(1_000));
    let stopped = server.stop();
    assert_eq!(stopped.status, Some(3), "{}", stopped.stderr);
    assert!(stopped.stderr.contains("the journal ends here"), "{}", stopped.stderr);
    assert!(!stopped.stderr.contains("reports in"), "{}", stopped.stderr);
    let (_, warnings) = replay(&stopped, "run", &["--no-output"]);
    assert!(warnings.contains("or could not write to the disk"), "{warnings}");
}
