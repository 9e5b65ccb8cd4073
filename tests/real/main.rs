//! Runs in real time: the components as processes on this machine, connected over loopback.

#![cfg(all(feature = "real", target_os = "linux"))]

mod builds;
mod predictions;

use std::collections::BTreeSet;
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use clustersim_base::random::Seed;
use clustersim_real::docker::engine::DockerEngine;
use clustersim_real::journal::{JournalReader, Line};
use clustersim_real::{cgroup, folder, frame};
use clustersim_scenario::Source;
use clustersim_simulator::engine::plan::Starts;

/// Real runs go one after another, since each needs the machine for itself.
fn alone() -> MutexGuard<'static, ()> {
    static RUNNING: Mutex<()> = Mutex::new(());
    // A failed test poisons the lock, which does not matter here.
    RUNNING.lock().unwrap_or_else(PoisonError::into_inner)
}

fn sim(arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_sim")).args(arguments).stdin(Stdio::null()).output().expect("sim starts")
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// The rows of a run's table, as maps from column to cell.
fn rows(folder: &Path, table: &str) -> Vec<std::collections::BTreeMap<String, String>> {
    let mut reader = csv::Reader::from_path(folder.join(table)).expect("a table");
    reader.deserialize().map(|row| row.expect("a row")).collect()
}

fn seconds(text: &str) -> f64 {
    text.parse().unwrap_or_else(|_| panic!("{text:?} is not a number of seconds"))
}

#[test]
#[ignore = "real-time: waits for a real cluster"]
fn a_cluster_starts_and_replaying_each_journal_gives_the_same_effects() {
    let _alone = alone();
    let folder = tempfile::tempdir().expect("a folder");
    let out = folder.path().to_str().expect("a path in UTF-8");
    let run = sim(&["real", "validate-smoke", "--set=duration=15s", "--out", out]);
    assert!(run.status.success(), "{}{}", text(&run.stdout), text(&run.stderr));
    let pods = rows(folder.path(), "pods.csv");
    assert_eq!(pods.len(), 6);
    for pod in &pods {
        assert_eq!(pod["end"], "Running", "{pod:?}");
        assert!(seconds(&pod["ready"]) < 13.0, "{pod:?}");
    }
    let answered: u64 =
        rows(folder.path(), "traffic.csv").iter().map(|row| row["ok"].parse::<u64>().expect("a number")).sum();
    assert!(answered > 30, "{answered} requests were answered");
    let mut journals = 0;
    for process in std::fs::read_dir(folder.path().join("processes")).expect("processes have folders") {
        let journal = process.expect("an entry").path().join("journal-1");
        let replayed = sim(&["replay", journal.to_str().expect("a path in UTF-8")]);
        assert!(replayed.status.success(), "{}: {}", journal.display(), text(&replayed.stderr));
        assert!(text(&replayed.stdout).contains("to the end of the process"), "{}", text(&replayed.stdout));
        let begin = JournalReader::open(&journal).expect("a journal").read().expect("a whole journal");
        let Some(Line::Begin { setup, at, .. }) = begin else { panic!("{begin:?}") };
        // No process begins before its planned start.
        let resolved = Source { file: "scenario.json".into(), text: setup.scenario.into_bytes(), folder: None };
        let mut plan = clustersim_scenario::load(&resolved, &[]).expect("the scenario has been loaded before").plan;
        plan.starts.within = Starts::APART;
        assert!(at >= plan.begins(setup.actor), "{} began at {at}", setup.actor);
        journals += 1;
    }
    assert_eq!(
        journals,
        3 + 1 + 1 + 1 + 3 + 3,
        "etcd, API server, manager, scheduler, kubelets; proxy, operator, client"
    );

    // A changed journal is detected.
    let journal = folder.path().join("processes/etcd-1/journal-1");
    let mut reader = JournalReader::open(&journal).expect("a journal");
    let mut changed = Vec::new();
    let mut victim = true;
    while let Some(mut line) = reader.read().expect("a whole journal") {
        if let Line::Turn { effects, .. } = &mut line
            && let Some(effect) = effects.first_mut().filter(|_| std::mem::take(&mut victim))
        {
            effect.0 ^= 1;
        }
        changed.extend(frame::encode(&line));
    }
    std::fs::write(&journal, changed).expect("the journal is writable");
    let replayed = sim(&["replay", journal.to_str().expect("a path in UTF-8")]);
    assert_eq!(replayed.status.code(), Some(1), "{}", text(&replayed.stdout));
    assert!(text(&replayed.stderr).contains("effect 0 is not the recorded one"), "{}", text(&replayed.stderr));
}

#[test]
#[ignore = "real-time: waits for a real cluster"]
fn the_pods_of_a_node_that_loses_power_are_replaced() {
    let _alone = alone();
    let folder = tempfile::tempdir().expect("a folder");
    let out = folder.path().to_str().expect("a path in UTF-8");
    let run = sim(&["real", "validate-node-crash", "--set=duration=29s", "--out", out]);
    assert!(run.status.success(), "{}{}", text(&run.stdout), text(&run.stderr));
    let fault = rows(folder.path(), "recovery.csv")
        .into_iter()
        .find(|row| row["workload"] == "default/web")
        .expect("the fault affects the workload");
    let after = |what: &str| seconds(&fault[what]) - seconds(&fault["at"]);
    // The grace period is 6 s from the last renewal, which was at most 0.5 s before the fault. The
    // controller checks every 0.5 s.
    assert!((5.0..8.5).contains(&after("detected")), "{fault:?}");
    // Pods tolerate the taint for 5 s.
    assert!((10.0..14.5).contains(&after("evicted")), "{fault:?}");
    assert!(after("replaced") < 15.0, "{fault:?}");
}

#[test]
#[ignore = "namespaces: needs root, for network namespaces"]
fn a_partition_by_the_kernel_is_detected_and_heals() {
    assert_partition_is_detected_and_heals("kernel", "cut by veth");
}

#[test]
#[ignore = "real-time: waits for a real cluster"]
fn partitions_by_the_transport_are_detected_and_heal() {
    assert_partition_is_detected_and_heals("transport", "cut by our own transport (as asked for)");
}

fn assert_partition_is_detected_and_heals(links: &str, means: &str) {
    let _alone = alone();
    let faults = "--set=faults=[{\"at\":\"9s\",\"for\":\"14s\",\"partition\":{\"from\":{\"nodes\":[\"worker-1\"]}}}]";
    let folder = tempfile::tempdir().expect("a folder");
    let out = folder.path().to_str().expect("a path in UTF-8");
    let run = sim(&["real", "validate-node-crash", "--set=duration=36s", faults, "--links", links, "--out", out]);
    assert!(run.status.success(), "{links}: {}{}", text(&run.stdout), text(&run.stderr));
    assert!(text(&run.stdout).contains(means), "{}", text(&run.stdout));
    let rows = rows(folder.path(), "recovery.csv");
    let fault = rows.first().expect("the fault is detected");
    // As after a power loss.
    assert!((5.0..8.5).contains(&(seconds(&fault["detected"]) - seconds(&fault["at"]))), "{links}: {fault:?}");
    // The toleration of 5 s ends before the link is back. A kubelet whose heartbeats fail dials
    // again and again, so its node would otherwise be ready in time.
    assert!((10.0..14.5).contains(&(seconds(&fault["evicted"]) - seconds(&fault["at"]))), "{links}: {fault:?}");
    let nodes = std::fs::read_to_string(folder.path().join("events.csv")).expect("events");
    let ready: Vec<f64> = nodes
        .lines()
        .filter(|line| line.contains("worker-1") && line.contains("Ready") && !line.contains("NotReady"))
        .filter_map(|line| line.split(',').next()?.parse().ok())
        .collect();
    assert!(ready.iter().any(|at| (23.0..35.0).contains(at)), "{links}: the node is not ready again: {nodes}");
}

#[test]
#[ignore = "real-time: waits for a real cluster"]
fn pods_answer_while_the_runtime_of_their_node_is_paused_and_exits_are_reported_when_it_resumes() {
    let _alone = alone();
    let folder = tempfile::tempdir().expect("a folder");
    let out = folder.path().to_str().expect("a path in UTF-8");
    let faults = "faults=[{\"at\":\"12s\",\"for\":\"8s\",\"runtimePause\":{\"nodes\":[\"worker-1\"]}},\
                  {\"at\":\"16s\",\"containerCrash\":{\"workload\":\"web\"}}]";
    let run = sim(&["real", "validate-smoke", "--set=duration=25s", "--set", faults, "--out", out]);
    assert!(run.status.success(), "{}{}", text(&run.stdout), text(&run.stderr));
    let quiet = |row: &std::collections::BTreeMap<String, String>| (13.0..15.0).contains(&seconds(&row["time"]));
    let traffic: Vec<_> = rows(folder.path(), "traffic.csv").into_iter().filter(quiet).collect();
    assert!(!traffic.is_empty());
    for second in &traffic {
        assert!(
            seconds(&second["ok"]) > 0.0 && ["refused", "reset", "timeout"].iter().all(|how| second[*how] == "0"),
            "{second:?}"
        );
    }
    let pods = rows(folder.path(), "pods.csv");
    let here: BTreeSet<&str> =
        pods.iter().filter(|pod| pod["node"] == "worker-1").map(|pod| pod["name"].as_str()).collect();
    assert_eq!((pods.len(), here.len()), (6, 2), "{pods:?}");
    let events = rows(folder.path(), "events.csv");
    let exits: Vec<_> = events.iter().filter(|event| event["kind"] == "ContainerExited").collect();
    assert_eq!(exits.len(), 6, "{exits:?}");
    for exit in exits {
        let on_paused_node = here.iter().any(|name| exit["object"].contains(name));
        assert_eq!(seconds(&exit["time"]) >= 20.0, on_paused_node, "{exit:?}");
    }
    for pod in &pods {
        assert_eq!((pod["end"].as_str(), pod["restarts"].as_str()), ("Running", "1"), "{pod:?}");
    }
}

/// The running children of a process: process id and start time, which together are unique.
fn children(parent: u32) -> BTreeSet<(u32, String)> {
    let mut found = BTreeSet::new();
    for entry in std::fs::read_dir("/proc").expect("a Linux") {
        let Some(pid) = entry.ok().and_then(|entry| entry.file_name().to_str()?.parse::<u32>().ok()) else { continue };
        if let Some((of, began)) = stat(pid)
            && of == parent
        {
            found.insert((pid, began));
        }
    }
    found
}

/// The parent and start time of a process, or `None` if it has ended.
fn stat(pid: u32) -> Option<(u32, String)> {
    let text = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let fields: Vec<&str> = text.rsplit_once(')')?.1.split_whitespace().collect();
    (*fields.first()? != "Z").then(|| Some((fields[1].parse().ok()?, fields[19].to_owned())))?
}

#[expect(clippy::disallowed_methods, reason = "a real run is waited for in real time")]
fn wait(span: Duration) {
    std::thread::sleep(span);
}

#[test]
#[ignore = "real-time: waits for a real cluster"]
fn killing_the_supervisor_ends_all_processes_even_frozen_ones() {
    let _alone = alone();
    let mut run = Command::new(env!("CARGO_BIN_EXE_sim"))
        .args([
            "real",
            "validate-smoke",
            "--set=faults=[{\"at\":\"8500ms\",\"for\":\"8s\",\"freeze\":{\"nodes\":[\"worker-1\"]}}]",
        ])
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .expect("sim starts");
    // By then containers run and one node is frozen.
    wait(Duration::from_secs(11));
    let left = children(run.id());
    assert!(left.len() >= 12, "{left:?}");
    run.kill().expect("the run is alive");
    run.wait().expect("the killed run can be waited for");
    let alive = || left.iter().filter(|(pid, began)| stat(*pid).is_some_and(|(_, now)| now == *began)).count();
    for _ in 0..100 {
        if alive() == 0 {
            break;
        }
        wait(Duration::from_millis(50));
    }
    assert_eq!(alive(), 0, "processes outlived their supervisor");
    let clean = sim(&["validate", "--clean"]);
    assert!(clean.status.success(), "{}", text(&clean.stderr));
}

/// The Docker Engine at DOCKER_HOST or at the default socket.
fn docker() -> DockerEngine {
    #[expect(clippy::disallowed_methods, reason = "DOCKER_HOST names the socket of the Docker Engine")]
    let named = std::env::var("DOCKER_HOST").ok().and_then(|host| host.strip_prefix("unix://").map(str::to_owned));
    let socket = named.unwrap_or_else(|| "/var/run/docker.sock".to_owned());
    DockerEngine::connect(Path::new(&socket))
        .unwrap_or_else(|error| panic!("no Docker Engine answers at {socket}: {error}"))
}

#[test]
#[ignore = "docker-engine: needs a Docker Engine"]
fn docker_containers_start_restart_after_a_crash_and_are_removed_at_the_end() {
    let _alone = alone();
    let engine = docker();
    let folder = tempfile::tempdir().expect("a folder");
    let out = folder.path().to_str().expect("a path in UTF-8");
    // One container exhausts its memory limit. The kernel kills it, and it is restarted.
    let faults = "faults=[{\"at\":\"20s\",\"containerCrash\":{\"workload\":\"web\",\"oomKilled\":true,\"count\":1}}]";
    let limit =
        "workload[0].manifest.spec.template.spec.containers[0].resources.limits={\"memory\":\"64Mi\",\"cpu\":\"500m\"}";
    let run = sim(&[
        "real",
        "validate-smoke",
        "--runtime=docker",
        "--set=duration=32s",
        "--set",
        faults,
        "--set",
        limit,
        "--out",
        out,
    ]);
    assert!(run.status.success(), "{}{}", text(&run.stdout), text(&run.stderr));
    let pods = rows(folder.path(), "pods.csv");
    assert_eq!(pods.len(), 6);
    for pod in &pods {
        assert_eq!(pod["end"], "Running", "{pod:?}");
    }
    let restarts: u64 = pods.iter().map(|pod| pod["restarts"].parse::<u64>().expect("a number")).sum();
    assert_eq!(restarts, 1, "{pods:?}");
    let events = rows(folder.path(), "events.csv");
    let killed = events.iter().filter(|event| event["what"].contains("137")).count();
    assert!(killed >= 1, "nothing was killed: {events:?}");
    let answered: u64 =
        rows(folder.path(), "traffic.csv").iter().map(|row| row["ok"].parse::<u64>().expect("a number")).sum();
    assert!(answered > 30, "{answered} requests were answered");
    let block = block_of_journal(&folder.path().join("processes/etcd-1/journal-1"));
    let left = engine.ours(None).expect("the engine answers");
    assert!(!left.blocks().contains(&block), "{left:?}");
}

#[test]
#[ignore = "docker-engine: needs a Docker Engine"]
fn containers_have_no_default_route() {
    let _alone = alone();
    let mut run = Command::new(env!("CARGO_BIN_EXE_sim"))
        .args(["real", "validate-smoke", "--runtime=docker", "--set=workload[0].manifest.spec.replicas=1"])
        .stdout(Stdio::null())
        .spawn()
        .expect("sim starts");
    let mut tables = Vec::new();
    // The second payload is the pod's own container, which starts after its sandbox.
    while tables.len() < 2 && run.try_wait().expect("the run is a child").is_none() {
        wait(Duration::from_millis(500));
        let processes = std::fs::read_dir("/proc").expect("a Linux").flatten().map(|entry| entry.path());
        let payloads =
            processes.filter(|it| std::fs::read(it.join("cmdline")).is_ok_and(|it| it == b"/sim\0payload\0"));
        tables = payloads.filter_map(|process| std::fs::read_to_string(process.join("net/route")).ok()).collect();
    }
    assert!(run.wait().expect("the run ends").success());
    assert_eq!(tables.len(), 2);
    for table in tables {
        let destinations = Vec::from_iter(table.lines().skip(1).filter_map(|line| line.split('\t').nth(1)));
        assert!(matches!(destinations[..], [bridge] if bridge != "00000000"), "{table}");
    }
}

/// The block of addresses that a run used, from one of its journals.
fn block_of_journal(journal: &Path) -> u8 {
    match JournalReader::open(journal).expect("a journal").read().expect("a line") {
        Some(Line::Begin { setup, .. }) => setup.block,
        other => panic!("a journal begins with its setup, not with {other:?}"),
    }
}

/// The block of addresses of a running run. Its children write errors to files in the folder
/// `run-BLOCK`.
fn block_of(children: &BTreeSet<(u32, String)>) -> Option<u8> {
    children.iter().find_map(|(pid, _)| {
        let log = std::fs::read_link(format!("/proc/{pid}/fd/2")).ok()?;
        log.components().find_map(|part| part.as_os_str().to_str()?.strip_prefix("run-")?.parse().ok())
    })
}

/// How often a run is killed: SIM_KILLS times, by default twice.
fn kills() -> u64 {
    #[expect(clippy::disallowed_methods, reason = "SIM_KILLS asks for a longer test")]
    let asked = std::env::var("SIM_KILLS").ok().and_then(|times| times.parse().ok());
    asked.unwrap_or(2)
}

/// Starts a run and kills it after `millis`. Returns its block of addresses, if it had one, and its
/// processes.
fn killed(millis: u64, runtime: &str) -> (Option<u8>, BTreeSet<(u32, String)>) {
    let mut run = Command::new(env!("CARGO_BIN_EXE_sim"))
        .args(["real", "validate-node-crash", "--runtime", runtime, "--set=duration=60s"])
        .args(["--set=workload[0].manifest.spec.template.spec.containers[0].resources.limits={\"memory\":\"256Mi\"}"])
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .expect("sim starts");
    wait(Duration::from_millis(millis));
    let children = children(run.id());
    let block = block_of(&children);
    run.kill().expect("the run is alive");
    run.wait().expect("the killed run can be waited for");
    (block, children)
}

/// Kills a run after `millis`, cleans up, and checks that nothing of it remains.
fn kill_at(millis: u64, runtime: &str, engine: Option<&DockerEngine>) {
    let (block, children) = killed(millis, runtime);
    let clean = sim(&["validate", "--clean"]);
    assert!(clean.status.success(), "{}", text(&clean.stderr));
    let alive = || children.iter().filter(|(pid, began)| stat(*pid).is_some_and(|(_, now)| now == *began)).count();
    for _ in 0..100 {
        if alive() == 0 {
            break;
        }
        wait(Duration::from_millis(50));
    }
    assert_eq!(alive(), 0, "after {millis} ms: processes outlived their supervisor");
    // The run was killed before it had a block.
    let Some(block) = block else { return };
    assert!(!folder::home().join(format!("run-{block}")).join("etcd-1").exists(), "after {millis} ms: files are left");
    // A control group can't be removed while its processes are exiting. The next cleanup removes
    // it.
    if cgroup::left(cgroup::root()).contains(&block) {
        sim(&["validate", "--clean"]);
    }
    assert!(!cgroup::left(cgroup::root()).contains(&block), "after {millis} ms: control groups are left");
    if let Some(engine) = engine {
        let left = engine.ours(None).expect("the engine answers");
        // Docker may have completed a request of the killed run after the cleanup.
        if left.blocks().contains(&block) {
            sim(&["validate", "--clean"]);
        }
        let left = engine.ours(None).expect("the engine answers");
        assert!(!left.blocks().contains(&block), "after {millis} ms: {left:?}");
    }
}

#[test]
#[ignore = "real-time: waits for a real cluster"]
fn clean_removes_everything_of_a_run_killed_at_a_random_time() {
    let _alone = alone();
    let mut stream = Seed(1).stream("instants");
    for _ in 0..kills() {
        kill_at(stream.index(18_000) as u64, "process", None);
    }
}

#[test]
#[ignore = "docker-engine: needs a Docker Engine"]
fn clean_removes_everything_of_a_docker_run_killed_at_a_random_time() {
    let _alone = alone();
    let engine = docker();
    let mut stream = Seed(2).stream("instants");
    for _ in 0..kills() {
        kill_at(stream.index(18_000) as u64, "docker", Some(&engine));
    }
}

#[test]
#[ignore = "docker-engine: needs a Docker Engine"]
fn a_run_removes_what_a_killed_run_with_another_runtime_left() {
    let _alone = alone();
    let engine = docker();
    for (runtime, other) in [("docker", "process"), ("process", "docker")] {
        // By then containers run. Those of the process runtime are in control groups, if permitted.
        let (block, _) = killed(13_000, runtime);
        let block = block.expect("the run has a block");
        let left = |engine: &DockerEngine| {
            let on_engine = engine.ours(None).expect("the engine answers").blocks().contains(&block);
            on_engine || cgroup::left(cgroup::root()).contains(&block)
        };
        assert!(runtime == "process" || left(&engine), "the killed run left nothing to remove");
        let short = ["--set=traffic=[]", "--set=workloadAt=0s", "--set=duration=2s"];
        let run = sim(&[&["real", "validate-smoke", "--runtime", other][..], &short].concat());
        assert!(run.status.code().is_some_and(|code| code <= 1), "{}", text(&run.stderr));
        assert!(!left(&engine), "a run with {other} did not remove what one with {runtime} had left");
    }
}

#[test]
fn an_interrupted_run_stops_its_processes_and_removes_its_files() {
    let _alone = alone();
    let mut run = Command::new(env!("CARGO_BIN_EXE_sim"))
        .args(["real", "validate-smoke", "--runtime=process", "--set=duration=60s"])
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .expect("sim starts");
    wait(Duration::from_secs(6));
    let block = block_of(&children(run.id())).expect("the run has a block");
    let pid = i32::try_from(run.id()).expect("a number");
    nix::sys::signal::kill(nix::unistd::Pid::from_raw(pid), nix::sys::signal::Signal::SIGINT)
        .expect("the run is alive");
    let ended = run.wait().expect("the run ends");
    assert_eq!(ended.code(), Some(3));
    let mut said = String::new();
    std::io::Read::read_to_string(&mut run.stderr.take().expect("standard error is piped"), &mut said).expect("text");
    assert!(said.contains("interrupted"), "{said}");
    assert!(!folder::home().join(format!("run-{block}")).join("etcd-1").exists(), "files are left");
}

#[test]
fn faults_that_can_only_be_simulated_are_rejected_with_the_reason() {
    let run = sim(&[
        "validate",
        "validate-smoke",
        "--set=faults=[{\"at\":\"14s\",\"for\":\"1s\",\"registryDown\":true}]",
        "--repeat=1",
    ]);
    assert_eq!(run.status.code(), Some(2), "{}", text(&run.stderr));
    assert!(text(&run.stderr).contains("can only be simulated"), "{}", text(&run.stderr));
    let faults = "--set=faults=[{\"at\":\"14s\",\"containerCrash\":{\"workload\":\"web\",\"oomKilled\":true}}]";
    let run = sim(&["real", "validate-smoke", faults]);
    assert_eq!(run.status.code(), Some(2), "{}", text(&run.stderr));
    assert!(text(&run.stderr).contains("need memory limits"), "{}", text(&run.stderr));
}

#[test]
fn a_scenario_too_large_for_the_machine_is_rejected_before_anything_starts() {
    let run = sim(&["real", "validate-smoke", "--set=workload[0].manifest.spec.replicas=4000000"]);
    assert_eq!(run.status.code(), Some(3), "{}", text(&run.stderr));
    assert!(text(&run.stderr).contains("this machine is too small"), "{}", text(&run.stderr));
}

#[test]
fn a_measured_profile_can_be_used_by_a_scenario() {
    let _alone = alone();
    let folder = tempfile::tempdir().expect("a folder");
    let profile = folder.path().join("here.json");
    let profile = profile.to_str().expect("a path in UTF-8");
    let measured = sim(&["calibrate", "--quick", "--runtime=process", "--out", profile]);
    assert!(measured.status.success(), "{}", text(&measured.stderr));
    assert!(text(&measured.stdout).contains("4 at once"), "{}", text(&measured.stdout));
    let set = format!("--set=profile={profile}");
    let run = |out: &str| {
        let out = folder.path().join(out);
        let run = sim(&["run", "validate-smoke", "--no-plots", &set, "--out", out.to_str().expect("a path in UTF-8")]);
        assert!(run.status.success(), "{}{}", text(&run.stdout), text(&run.stderr));
        (text(&run.stdout), out.join("scenario.json"))
    };
    let (first, resolved) = run("one");
    assert_eq!(first.lines().last(), run("two").0.lines().last(), "the same seed gives the same digest");
    // The resolved scenario contains the profile.
    std::fs::remove_file(profile).expect("the profile can be removed");
    let again = sim(&[
        "run",
        resolved.to_str().expect("a path in UTF-8"),
        "--no-plots",
        "--out",
        &format!("{}/three", folder.path().display()),
    ]);
    assert_eq!(first.lines().last(), text(&again.stdout).lines().last(), "{}", text(&again.stderr));
}
