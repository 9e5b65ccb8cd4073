//! `sim shake`, and the faults of clients. `tests/serve/shake` has a controller with planted bugs.
#![expect(clippy::disallowed_methods, reason = "the controllers are real processes")]

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use clustersim_objects::print::look::Look;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};

use super::{SIM, Server};
use crate::program::{complaints, printed, sim, status};

const MANIFESTS: &str = "tests/serve/shake/manifests";
const AGAIN: &str = "tests/serve/shake/again.yaml";
const CONTROLLER: &str = "exec python3 -S tests/serve/shake/controller.py";
const UPDATE: &str = "tests/serve/shake/update.yaml";
const CLASSIC: &str = "exec python3 -BS tests/serve/shake/classic.py";
const MAPS: &str = "/api/v1/namespaces/default/configmaps";

/// `line` has the scenario and options. `controller` is a command of the shell.
fn command(line: &str, out: &Path, controller: &str) -> Command {
    let mut command = Command::new(SIM);
    command.args(["shake", "--json", "--out"]).arg(out).args(line.split(' ')).args(["--", "sh", "-c", controller]);
    command
}

#[track_caller]
fn shake(line: &str, out: &Path, controller: &str, expected: i32) -> Value {
    let output = command(line, out, controller).output().unwrap();
    assert_eq!(status(&output), expected, "{controller}: {}{:.3000}", complaints(&output), printed(&output));
    printed(&output).parse().unwrap()
}

#[test]
fn a_fault_meets_one_request_of_a_served_cluster_and_its_journal_replays() {
    let server = Server::start(&["--paused"]);
    let arm = |meets: &str, verb: &str, after: u32| {
        let request = json!({ "verb": verb, "resource": "configmaps", "name": "m*", "after": after });
        server.send("POST /sim/v1/faults", &json!({ "client": { "meets": meets, "request": request } }));
    };
    let write = |method: &str, path: &str, body: &Value| {
        let headers = [("Content-Type", "application/json")];
        server.client().request(method, path, &headers, body.to_string().as_bytes()).ok().map(|answer| answer.code)
    };
    let create = |name: &str| write("POST", MAPS, &json!({ "metadata": { "name": name } }));
    arm("tooManyRequests", "create", 1);
    assert_eq!(["m1", "other", "m2", "m2"].map(create), [201, 201, 429, 201].map(Some));
    arm("lostAnswer", "create", 0);
    assert_eq!(["m3", "m3"].map(create), [None, Some(409)]);
    arm("conflict", "update", 0);
    let path = format!("{MAPS}/m1");
    assert_eq!([(); 2].map(|()| write("PUT", &path, &server.get(&path))), [409, 200].map(Some));
    assert_eq!(server.get("/sim/v1/status")["activeFaults"], 0);
    server.stop().assert_replays();
}

#[test]
fn steps_raise_the_generation_of_a_custom_object() {
    let server = Server::start(&[UPDATE, "--paused"]);
    for generation in 1..=3 {
        server.ctl(&["advance", "62s"]);
        let site = server.get("/apis/example.com/v1/namespaces/default/sites/blog");
        assert_eq!(site.int("metadata.generation"), generation);
    }
}

#[test]
fn a_controller_that_ends_or_cannot_start_is_no_pass() {
    let folder = tempfile::tempdir().unwrap();
    let [first, again] = [(); 2].map(|()| shake(MANIFESTS, folder.path(), "echo no licence; exit 7", 4));
    assert!(first == again && first["findings"][0]["status"] == 7, "{first}");
    assert!(fs::read_to_string(folder.path().join("1/controller.log")).unwrap().contains("no licence"));
    let missing = sim(".", &["shake", MANIFESTS, "--out", folder.path().to_str().unwrap(), "--", "./no-such-program"]);
    assert!(status(&missing) == 2 && complaints(&missing).contains("cannot run ./no-such-program"), "{missing:?}");
}

#[test]
#[cfg(target_os = "linux")]
fn no_process_outlives_an_interrupt_or_a_kill() {
    let soon = |holds: &dyn Fn() -> bool| {
        (0..1200).any(|_| {
            std::thread::sleep(Duration::from_millis(50));
            holds()
        })
    };
    for signal in [Signal::SIGINT, Signal::SIGKILL] {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("ids");
        // The second process leaves its parent and its process group.
        let script = format!("(setsid sleep 300 & echo $$ $! >'{}'); exec sleep 300", file.display());
        let mut command = command(MANIFESTS, &folder.path().join("out"), &script);
        let mut child = command.env("TMPDIR", folder.path()).stderr(Stdio::null()).spawn().unwrap();
        let ids = || fs::read_to_string(&file).unwrap_or_default();
        let has_started = soon(&|| ids().ends_with('\n'));
        kill(Pid::from_raw(child.id() as i32), signal).unwrap();
        assert!(!child.wait().unwrap().success() && has_started);
        assert!(soon(&|| ids().split_whitespace().all(|id| !Path::new("/proc").join(id).exists())), "{signal}");
    }
}

#[test]
fn a_search_that_the_time_limit_ends_is_no_pass_and_leaves_no_temporary_file() {
    let [out, temporary] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let mut command = command(&format!("{MANIFESTS} --time-limit 1s"), out.path(), "mktemp; exec sleep 300");
    let output = command.env("TMPDIR", temporary.path()).output().unwrap();
    let report: Value = printed(&output).parse().unwrap();
    assert!(status(&output) == 4 && report["complete"] == false && report["stoppedBy"] == "timeLimit", "{report}");
    assert_eq!(fs::read_dir(temporary.path()).unwrap().count(), 0);
}

#[test]
fn only_a_downtime_needs_no_request() {
    for (meets, expected, words) in [("downtime", 0, "only sim shake"), ("kill", 2, "lacks the field")] {
        let faults = format!("faults={}", json!([{ "at": "1m", "client": { "meets": meets } }]));
        let output = sim(".", &["run", AGAIN, "--no-output", "--set", &faults]);
        assert!(status(&output) == expected && complaints(&output).contains(words), "{output:?}");
    }
}

#[test]
#[ignore = "shake: needs python3"]
fn a_bug_is_printed_and_saved_at_once_and_outlasts_a_signal() {
    let [out, temporary] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let line = format!("{MANIFESTS} --patience 5s --budget 5000 --jobs 8 --skip downtime,deletedObject,editedObject");
    let mut command = command(&line, out.path(), &format!("{CLASSIC} two_passwords"));
    let mut child = command.env("TMPDIR", temporary.path()).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(child.stderr.take().unwrap()).lines().map(Result::unwrap);
    let found = lines.find(|line| line.starts_with("found: ")).unwrap();
    let was_saved = out.path().join("1.yaml").exists();
    kill(Pid::from_raw(child.id() as i32), Signal::SIGTERM).unwrap();
    let rest = String::from_iter(lines);
    assert!(child.wait().unwrap().code().is_none() && rest.contains("Not reached: "), "{rest}");
    let expected = "data.url of configmaps/client no longer matches data.password of secrets/server";
    assert!(was_saved && found.contains(expected), "{found}");
    let report: Value = fs::read_to_string(out.path().join("shake.json")).unwrap().parse().unwrap();
    assert!(report["verdict"] == "bugs" && report["stoppedBy"] == "signal" && !report.list("notReached").is_empty());
    assert_eq!(fs::read_dir(temporary.path()).unwrap().count(), 0);
}

#[test]
#[ignore = "shake: needs python3"]
fn a_webhook_that_is_closed_or_left_out_makes_the_search_unsure() {
    let [out, further] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let rule = json!({ "apiGroups": ["*"], "apiVersions": ["*"], "operations": ["CREATE"], "resources": ["sites"] });
    // No other test can get the port of a socket that is connected, and nothing answers there.
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let socket = std::net::TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    let closed = format!("https://{}/review", socket.local_addr().unwrap());
    for (url, field, words) in [
        (closed.as_str(), "findings", "failed calling webhook"),
        ("https://hooks.invalid/review", "doubts", "does not call the webhook sites.example.com"),
    ] {
        let webhook = json!({
            "name": "sites.example.com",
            "admissionReviewVersions": ["v1"],
            "sideEffects": "None",
            "clientConfig": { "url": url },
            "rules": [rule],
        });
        let configuration = json!({
            "apiVersion": "admissionregistration.k8s.io/v1",
            "kind": "ValidatingWebhookConfiguration",
            "metadata": { "name": "sites" },
            "webhooks": [webhook],
        });
        fs::write(further.path().join("webhook.json"), configuration.to_string()).unwrap();
        let line = format!("{MANIFESTS} {} --only kill:configmaps --budget 0 --patience 4s", further.path().display());
        let report = shake(&line, out.path(), CONTROLLER, 4);
        assert!(report[field].to_string().contains(words), "{report:#}");
    }
}

#[test]
#[ignore = "shake: needs python3"]
fn a_controller_that_always_fails_is_no_pass_and_its_undisturbed_run_is_saved() {
    let out = tempfile::tempdir().unwrap();
    let line = format!("{MANIFESTS} --only kill:secrets --budget 0 --patience 4s");
    let report = shake(&line, out.path(), &format!("{CLASSIC} always_fails"), 4);
    assert!(report["doubts"][0].as_str().unwrap().contains("configmaps keeps failing"), "{report:#}");
    assert_eq!(report["undisturbed"]["stages"][0]["created"], json!(["secrets/server"]));
    assert!(out.path().join("undisturbed/controller.log").exists());
}

/// Checks that a controller of `classic.py` has a finding with these words, whose file repeats it,
/// and that its twin passes. These controllers watch only their Sites.
fn check_classic(name: &str, line: &str, words: &str) {
    let [found, again] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let controller = format!("{CLASSIC} {name}");
    let line = format!("{line} --patience 5s --budget 0 --skip deletedObject,editedObject");
    let report = shake(&line, found.path(), &controller, 1);
    let finding = report.list("findings").iter().find(|it| it["kind"] == "bug" && it.text("summary").contains(words));
    let finding = finding.unwrap_or_else(|| panic!("{name}: {:#}", report["findings"]));
    let repeat = format!("{} --patience 5s", found.path().join(finding.text("repeat")).display());
    assert_eq!(shake(&repeat, again.path(), &controller, 1)["findings"][0]["summary"], finding["summary"]);
    assert_eq!(shake(&line, again.path(), &format!("{controller} repaired"), 0)["complete"], true);
}

#[test]
#[ignore = "shake: needs python3"]
fn a_step_is_taken_while_the_controller_is_down() {
    let words = r#"and down during "delete Site default/blog": configmaps/page is left over"#;
    check_classic("late_finalizer", &format!("{MANIFESTS} --only downtime"), words);
}

#[test]
#[ignore = "shake-all: needs python3, and takes minutes"]
fn each_classic_bug_is_found_and_its_repaired_twin_passes() {
    for (name, scenario, words) in [
        ("two_passwords", MANIFESTS, "no longer matches data.password of secrets/server"),
        ("password_in_memory", MANIFESTS, "it changes data.password of secrets/server"),
        ("no_owner", MANIFESTS, "configmaps/page is left over"),
        ("late_finalizer", AGAIN, "configmaps/page is left over"),
        ("early_release", MANIFESTS, "configmaps/page is left over"),
        ("duplicate", MANIFESTS, "the number of configmaps/page-* stays 2, not 1"),
        ("dangling_name", MANIFESTS, "metadata.name of configmaps/page-* no longer matches status.page"),
        ("early_status", UPDATE, "data.title of configmaps/page stays Blog, not News"),
        ("edge_triggered", UPDATE, "data.title of configmaps/page stays Blog, not News"),
        ("cached_by_name", AGAIN, r#"expired after "apply Site default/blog": configmaps/page is missing"#),
        ("old_uid", AGAIN, "stays (the UID of a deleted object), not (the UID of sites/blog)"),
    ] {
        check_classic(name, scenario, words);
    }
}

/// Returns the findings that this fault causes. There is at least one.
fn finds(bug: &str, out: &Path) -> Vec<Value> {
    let scenario = if bug == "staleRestart" { AGAIN } else { MANIFESTS };
    let line = format!("{scenario} --patience 12s --budget 0 --junit {}/junit.xml", out.display());
    let report = shake(&line, out, &format!("{CONTROLLER} {bug}"), 1);
    let is_it = |finding: &&Value| {
        let mut sets = finding.list("alike").iter().chain([&finding["faults"]]);
        finding["kind"] == "bug" && sets.any(|faults| faults[0]["client"]["meets"] == bug)
    };
    assert!(fs::read_to_string(out.join("junit.xml")).unwrap().contains("<failure"));
    let findings = Vec::from_iter(report.list("findings").iter().filter(is_it).cloned());
    assert!(!findings.is_empty(), "{bug}: {:#}", report["findings"]);
    findings
}

#[test]
#[ignore = "shake: needs python3, and takes minutes"]
fn a_planted_bug_is_found_and_repeated_and_its_repaired_twin_passes() {
    let [found, again] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let findings = finds("lostAnswer", found.path());
    let expected = "no answer after it created configmaps/log-*: the number of configmaps/log-* stays 2, not 1";
    let finding = findings.iter().find(|it| it.text("summary").starts_with(expected));
    let finding = finding.unwrap_or_else(|| panic!("{findings:?}"));
    assert_eq!(status(&sim(found.path(), &["run", "1/scenario.json", "--no-output"])), 0);

    let line = format!("{} --patience 12s", found.path().join(finding.text("repeat")).display());
    let repeated = shake(&line, again.path(), &format!("{CONTROLLER} lostAnswer"), 1);
    assert_eq!(repeated["findings"][0]["summary"], finding["summary"]);
    let twin = shake(&format!("{MANIFESTS} --patience 30s --budget 5"), again.path(), CONTROLLER, 0);
    assert!(twin.list("tried").len() > 50 && !again.path().join("1.yaml").exists(), "{twin}");
}

#[test]
#[ignore = "shake-all: needs python3, and takes minutes"]
fn each_kind_of_fault_reveals_its_planted_bug() {
    let folder = tempfile::tempdir().unwrap();
    let bugs =
        "kill tooManyRequests internalError conflict lateEvents cutWatch expiredWatch staleRestart deletedObject";
    for bug in bugs.split(' ') {
        finds(bug, folder.path());
    }
}

#[test]
#[ignore = "shake-all: needs python3, and takes minutes"]
fn a_correct_controller_with_a_fixed_port_passes() {
    let port = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    let folder = tempfile::tempdir().unwrap();
    let report =
        shake(&format!("{AGAIN} --patience 30s"), folder.path(), &format!("export PORT={port}; {CONTROLLER}"), 0);
    assert_ne!(report["sharing"], "oneNetwork");
}

#[test]
#[ignore = "shake-real: needs SIM_PROGRAMS"]
fn the_real_controller_manager_has_no_finding() {
    let controller = "PATH=$SIM_PROGRAMS exec kube-controller-manager --kubeconfig \"$KUBECONFIG\" --leader-elect=false \
        --secure-port 0 --controllers statefulset,deployment,replicaset";
    let report = shake("tests/serve/shake/workloads.yaml", tempfile::tempdir().unwrap().path(), controller, 0);
    assert!(report.int("runs") >= 200, "{report}");
}

#[test]
#[ignore = "shake-real: needs SIM_PROGRAMS"]
fn the_real_scheduler_has_only_its_known_bug() {
    let scheduler =
        "PATH=$SIM_PROGRAMS exec kube-scheduler --kubeconfig \"$KUBECONFIG\" --leader-elect=false --secure-port 0";
    let line = "tests/serve/shake/preemption.yaml --patience 30s --budget 0";
    let output = command(line, tempfile::tempdir().unwrap().path(), scheduler).output().unwrap();
    let report: Value = printed(&output).parse().unwrap();
    assert!(report.list("tried").len() > 80 && report.int("neverFired") < 20, "{report}");
    // It forgets the pod. Unless its watch is faster, it then binds another one to the full node.
    let known = "no answer after it created the binding of pods/urgent: the number of pods/low-";
    assert!(report.list("findings").iter().all(|it| it.text("summary").contains(known)), "{:#}", report["findings"]);
}
