//! The scheduler makes the decisions that the unmodified kube-scheduler v1.34.1 made.
//! `tests/oracle/` has 304 recorded cases with 2,960 pods; `sim oracle` compares each node's first
//! rejection, each plugin's scores, the best nodes, and the pods that preemption evicts.
//!
//! There are no exceptions. The environment variable `ORACLE_CASES` names another folder of cases
//! in the same format.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use serde_json::Value;

use crate::program::{SIM, text};

fn oracle(arguments: &[&Path]) -> Output {
    Command::new(SIM).arg("oracle").args(arguments).output().expect("sim can be run")
}

fn cases() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/oracle")
}

/// Writes a changed copy of a recorded case and returns its path.
fn changed(folder: &tempfile::TempDir, change: impl FnOnce(&mut Value)) -> PathBuf {
    let recorded = std::fs::read(cases().join("NodeName/basic/case-000.json.gz")).expect("the case exists");
    let mut text = String::new();
    std::io::Read::read_to_string(&mut flate2::read::GzDecoder::new(recorded.as_slice()), &mut text).expect("gzip");
    let mut case: Value = serde_json::from_str(&text).expect("a case is JSON");
    change(&mut case);
    let path = folder.path().join("case.json");
    std::fs::write(&path, case.to_string()).expect("the folder is writable");
    path
}

#[test]
#[expect(clippy::disallowed_methods, reason = "ORACLE_CASES names another folder of cases")]
fn the_scheduler_decides_as_kube_scheduler_did() {
    let own = std::env::var_os("ORACLE_CASES").is_none();
    let root = std::env::var_os("ORACLE_CASES").map_or_else(cases, PathBuf::from);
    let output = oracle(&[&root]);
    let told = text(&output.stdout);
    assert_eq!(output.status.code(), Some(0), "{told}\n{}", text(&output.stderr));
    if own {
        assert!(told.contains("304 of 304 cases agree, 2960 of 2960 pods"), "{told}");
        for part in ["DefaultPreemption   ", "InterPodAffinity, filter", "ImageLocality, score", "message", "fast form"]
        {
            let line = told.lines().find(|line| line.trim_start().starts_with(part));
            assert!(line.is_some_and(|line| line.ends_with("100.00 %")), "{part}: {line:?}");
        }
    }
}

#[test]
fn a_different_decision_is_reported_with_both_values() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut was = String::new();
    let file = changed(&folder, |case| {
        let attempt = &mut case["expected"]["results"][0]["attempts"][0];
        was = attempt["feasible"].to_string();
        attempt["feasible"] = Value::from(77);
    });
    let output = oracle(&[&file]);
    let told = text(&output.stdout);
    assert_eq!(output.status.code(), Some(1), "{told}");
    let expected = format!("the number of feasible nodes\n  recorded 77\n  here     {was}");
    assert!(told.contains(&expected) && told.contains("0 of 1 cases agree"), "{told}");
}

#[test]
fn an_invalid_case_is_reported_with_the_place_of_the_error() {
    let folder = tempfile::tempdir().expect("a folder");
    let other_format = changed(&folder, |case| case["format"] = Value::from("other/1"));
    let output = oracle(&[&other_format]);
    assert_eq!(
        (output.status.code(), text(&output.stderr).contains("expected \"kube-scheduler-golden/1\"")),
        (Some(2), true)
    );
    // In a folder, files of another format are skipped. Here no case remains.
    let output = oracle(&[folder.path()]);
    assert_eq!((output.status.code(), text(&output.stderr)), (Some(2), "error: no case was found\n"));

    let bad_quantity =
        changed(&folder, |case| case["input"]["nodes"][0]["status"]["allocatable"]["cpu"] = Value::from("four"));
    let output = oracle(&[&bad_quantity]);
    assert_eq!(
        (output.status.code(), text(&output.stderr).contains("input.nodes[0]: ")),
        (Some(2), true),
        "{}",
        text(&output.stderr)
    );
    assert_eq!(oracle(&[&folder.path().join("missing.json")]).status.code(), Some(2));
}
