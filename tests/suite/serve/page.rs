//! The routes of the live page. `tests/page` uses them through a browser.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use serde_json::Value;

use super::{SIM, Server};

#[test]
fn only_the_empty_page_needs_no_token() {
    let server = Server::start(&["--paused"]);
    let stranger = ("authorization", "Bearer wrong");
    let shell = server.request("GET /sim/page", &[stranger], &Value::Null);
    assert!(shell.text().contains(r#"id="data"></script>"#) && !shell.text().contains(server.client().token()));
    for request in ["GET /sim/page/data", "GET /sim/page/scenario", "POST /sim/page/drain", "POST /sim/page"] {
        assert_eq!(server.request(request, &[stranger], &Value::Null).code, 401, "{request}");
    }
    for request in ["GET /sim/page", "GET /sim/page/data"] {
        for foreign in [("host", "example.com"), ("origin", "http://example.com")] {
            assert_eq!(server.request(request, &[foreign], &Value::Null).code, 403, "{request}");
        }
    }
    assert_eq!(server.request("POST /sim/page/drain?node=a/b", &[], &Value::Null).code, 404);
}

#[test]
fn looking_changes_nothing_and_an_unchanged_page_is_not_sent_again() {
    let server = Server::start(&["--paused"]);
    let before = server.get("/sim/v1/status");
    let first = server.get("/sim/page/data");
    let second = server.get(&format!("/sim/page/data?version={}", first["version"]));
    assert!(first["page"].is_object() && second["page"].is_null());
    assert_eq!(second["status"], before);
}

#[test]
fn a_fault_that_is_added_before_a_planned_one_is_blamed_for_its_own_harm() {
    let server = Server::start(&["node-failure", "--paused", "--no-plots"]);
    for action in [["advance", "1m"], ["lose", "node/worker-2"], ["advance", "10m"]] {
        server.ctl(&action);
    }
    let summary = server.stop().stderr;
    assert!(summary.contains("worker-2 is found not Ready"), "{summary}");
    assert!(summary.contains("because of power loss of worker-3, from 12"), "{summary}");
}

#[test]
fn the_browser_gets_the_token_in_a_private_file() {
    let folder = tempfile::tempdir().unwrap();
    let mut command = Command::new(SIM);
    command.args(["serve", "--open", "--no-plots", "--out", ".", "--", "cp", "-p", "open.html", "copy"]);
    let output = command.env("BROWSER", "true").current_dir(&folder).output().unwrap();
    assert!(output.status.success() && !String::from_utf8_lossy(&output.stderr).contains("token"));
    let copy = folder.path().join("copy");
    assert!(fs::read_to_string(&copy).unwrap().contains("/sim/page#token="));
    assert_eq!(copy.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    assert!(!folder.path().join("open.html").exists());
}

#[test]
fn a_drain_repeats_its_evictions_while_the_clock_jumps() {
    let server = Server::start(&[
        "drain",
        "--paused",
        "--set=steps=[]",
        "--set=workload[deployment/web].spec.replicas=24",
        "--set=expectations=[]",
    ]);
    server.ctl(&["advance", "1m"]);
    let pods = || {
        server.get("/api/v1/pods?fieldSelector=spec.nodeName=worker-1&labelSelector=app=web")["items"]
            .as_array()
            .unwrap()
            .len()
    };
    assert!(pods() > 1);
    assert_eq!(server.request("POST /sim/page/drain?node=worker-1", &[], &Value::Null).code, 202);
    server.ctl(&["advance", "1m"]);
    assert_eq!(pods(), 0);
}

#[test]
fn a_node_of_an_autoscaler_can_be_powered_off_and_the_session_replays() {
    let server = Server::start(&["spot-interruption", "--paused", "--no-plots", "--set=expectations=[]"]);
    for action in [["advance", "4m"], ["lose", "node/default-8"], ["advance", "1m"]] {
        server.ctl(&action);
    }
    let saved = tempfile::NamedTempFile::with_suffix(".json").unwrap();
    fs::write(&saved, server.get("/sim/page/scenario").to_string()).unwrap();
    let replay = Command::new(SIM).args(["run", "--no-output"]).arg(saved.path()).output().unwrap();
    for summary in [server.stop().stderr, String::from_utf8(replay.stdout).unwrap()] {
        assert!(summary.contains("default-8 is found not Ready"), "{summary}");
    }
}
