//! The memory of a script is the problem of its container, and a trace that can't fit is refused.
//! The program runs with little address space, so an unlimited allocation aborts it.
#![cfg(target_os = "linux")]

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use serde_json::{Value, json};

use crate::program::{SIM, complaints, printed, status};
use crate::runs::{for_each, sample};

/// Gives `x` a value of 16 MiB.
const LARGE: &str = "x=a; for i in $(seq 24); do x=$x$x; done";
const DOUBLING: &str = "x=a; while true; do x=$x$x; done";

fn limited(folder: &Path, mebibytes: u64, line: &str) -> Output {
    let script = format!("ulimit -v {}; exec \"$0\" {line}", mebibytes << 10);
    Command::new("sh").args(["-c", &script, SIM]).current_dir(folder).output().unwrap()
}

fn summary(script: &str, limits: Value, pods: u64) -> String {
    let container =
        json!({ "name": "a", "image": "busybox", "command": ["sh", "-c", script], "resources": { "limits": limits } });
    let template = json!({ "spec": { "restartPolicy": "Never", "containers": [container] } });
    let spec = json!({ "parallelism": pods, "backoffLimit": 0, "template": template });
    let folder = tempfile::tempdir().unwrap();
    let job = json!({ "apiVersion": "batch/v1", "kind": "Job", "metadata": { "name": "hog" }, "spec": spec });
    fs::write(folder.path().join("job.json"), job.to_string()).unwrap();
    let output = limited(folder.path(), 2500, "run job.json --no-output");
    assert!(matches!(output.status.code(), Some(0 | 1)), "{script}: {output:?}");
    printed(&output).to_owned()
}

#[test]
fn a_script_beyond_the_limit_of_its_container_is_killed() {
    let [first, again] = [(); 2].map(|()| summary(DOUBLING, json!({ "memory": "64Mi" }), 1));
    assert!(first.contains("OOM") && first == again, "{first}");
    let fitting = summary(LARGE, json!({ "memory": "64Mi" }), 1);
    assert!(!fitting.contains("OOM") && !fitting.contains("more memory"), "{fitting}");
}

#[test]
fn a_script_beyond_the_limits_of_the_simulator_becomes_a_named_assumption() {
    let scripts = [
        (DOUBLING, 1),
        (r#"for i in $(seq 500); do eval "v$i=\$x"; done"#, 1),
        (r#"f() { local y="$x"; f; }; f"#, 1),
        ("for i in $(seq 500); do sleep 100 & done; wait", 1),
        (r#"while true; do set -- "$@" "$x"; done"#, 1),
        (r#"mkdir d; echo "$x" > d/f; for i in $(seq 30); do cp -r d e; mv e d/$i; done"#, 1),
        ("i=0; while true; do y=$x$i; i=$((i+1)); done", 1),
        ("a=$x; b=$x; c=$x; d=$x; e=$x; sleep 100", 30),
    ];
    for_each(&sample(&scripts, 4), |(script, pods)| {
        let summary = summary(&format!("{LARGE}; {script}"), json!({}), *pods);
        assert!(summary.contains("more memory"), "{script}: {summary}");
    });
}

#[test]
fn a_trace_that_cannot_fit_is_refused_by_each_subcommand() {
    let folder = tempfile::tempdir().unwrap();
    let rows = "job,1,1Gi,0,1\n".repeat(2_500_000);
    fs::write(folder.path().join("pods.csv"), format!("name,cpu,memory,arrival,duration\n{rows}")).unwrap();
    let trace = json!({ "format": "csv", "pods": "pods.csv", "schedulerAlone": {} });
    let scenario = json!({ "version": 1, "name": "t", "duration": "1h", "cluster": { "nodes": [{ "count": 1 }] }, "trace": trace });
    fs::write(folder.path().join("t.json"), scenario.to_string()).unwrap();
    for line in ["run t.json", "check t.json", "sweep t.json --seeds 0..2"] {
        let output = limited(folder.path(), 1500, line);
        assert!(status(&output) == 3 && complaints(&output).contains("pods.csv: reading this"), "{line}: {output:?}");
    }
}
