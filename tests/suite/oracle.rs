//! The scheduler makes the decisions that the unmodified kube-scheduler of each release made.
//! `tests/oracle/` has the recorded cases; `sim oracle` compares each node's first rejection, each
//! plugin's scores, the best nodes, and the pods that preemption evicts.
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

/// The text of a gzip file in `tests/oracle`.
fn unpacked(path: &str) -> String {
    let packed = std::fs::read(cases().join(path)).expect("the recording exists");
    std::io::read_to_string(flate2::read::GzDecoder::new(packed.as_slice())).expect("gzip")
}

/// Writes a changed copy of a recorded case and returns its path.
fn changed(folder: &tempfile::TempDir, change: impl FnOnce(&mut Value)) -> PathBuf {
    let mut case: Value = serde_json::from_str(&unpacked("NodeName/basic/case-000.json.gz")).expect("a case is JSON");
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

/// Compares the cases in the archive of a release: the 304 inputs of 1.34, and 60 drawn ones.
fn agrees_with_archive(release: &str) {
    let folder = tempfile::tempdir().expect("a folder");
    for (number, line) in unpacked(&format!("releases/{release}.jsonl.gz")).lines().enumerate() {
        let mut case: Value = serde_json::from_str(line).expect("a line is JSON");
        assert_eq!(case["release"], release);
        if let Some(path) = case["inputOf"].as_str() {
            let mut original: Value = serde_json::from_str(&unpacked(path)).expect("a case is JSON");
            case["input"] = original["input"].take();
        }
        let name = format!("{number}-{}.json", case["name"].as_str().expect("a case has a name"));
        std::fs::write(folder.path().join(name), case.to_string()).expect("the folder is writable");
    }
    let output = oracle(&[folder.path()]);
    let told = text(&output.stdout);
    assert_eq!(output.status.code(), Some(0), "{told}\n{}", text(&output.stderr));
    assert!(told.contains("364 of 364 cases agree"), "{told}");
}

#[test]
fn the_scheduler_decides_as_kube_scheduler_1_35_did() {
    agrees_with_archive("1.35");
}

#[test]
fn the_scheduler_decides_as_kube_scheduler_1_36_did() {
    agrees_with_archive("1.36");
}

#[test]
fn the_scheduler_decides_as_kube_scheduler_1_37_did() {
    agrees_with_archive("1.37");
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

    let other_release = changed(&folder, |case| case["release"] = Value::from("1.2"));
    let output = oracle(&[&other_release]);
    assert_eq!((output.status.code(), text(&output.stderr).contains("expected one of: \"1.34\", ")), (Some(2), true));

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
