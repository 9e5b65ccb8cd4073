//! `sim minimize` reduces a failing scenario to what the failure needs.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::program::{sim, text};

/// A scenario with twelve faults. The pods never start, because two of the faults kill two of three
/// etcd members for good.
fn twelve() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/minimize/twelve-faults.json")
}

#[test]
fn the_two_of_twelve_faults_that_cause_the_failure_remain() {
    let folder = tempfile::tempdir().unwrap();
    let scenario = twelve();
    let scenario = scenario.to_str().unwrap();
    let whole = sim(folder.path(), &["run", scenario, "--seed", "5", "--no-output", "--quiet"]);
    assert_eq!(whole.status.code(), Some(1));

    let output = sim(folder.path(), &["minimize", scenario, "--seed", "5", "-o", "small.json", "--jobs", "2"]);
    let told = text(&output.stdout);
    assert_eq!(output.status.code(), Some(0), "{told}{}", text(&output.stderr));
    for words in [
        "faults: 10 of 12 removed",
        "fault: kill of etcd-1",
        "fault: kill of etcd-3",
        "nodes: 4 -> 1",
        "sim run small.json --seed 5",
    ] {
        assert!(told.contains(words), "{words}: {told}");
    }
    let file = fs::read_to_string(folder.path().join("small.json")).unwrap();
    let small: Value = serde_json::from_str(&file).unwrap();
    assert_eq!(small["faults"].as_array().unwrap().len(), 2);
    assert_eq!(
        small["faults"][1]["kill"],
        serde_json::json!(["etcd-3"]),
        "of a fault with two targets, only the one that matters remains"
    );
    assert_eq!(small["expectations"].as_array().unwrap().len(), 1);
    assert_eq!(small["workload"].as_array().unwrap().len(), 1);
    assert_eq!(
        small["workload"][0]["manifest"]["spec"]["replicas"], 4,
        "with fewer replicas the expectation fails without any fault"
    );
    assert!(small.get("traffic").is_none() && small.get("steps").is_none(), "{file}");

    // The small scenario fails in the same way, and in no other.
    let again = sim(folder.path(), &["run", "small.json", "--seed", "5", "--no-output"]);
    assert_eq!(again.status.code(), Some(1));
    assert_eq!(text(&again.stdout).matches("✗ by").count(), 1, "{}", text(&again.stdout));
    let healthy = sim(folder.path(), &["run", "small.json", "--set", "faults=[]", "--no-output", "--quiet"]);
    assert_eq!(healthy.status.code(), Some(0), "without its faults the small scenario succeeds");

    // One thread finds the same scenario.
    let one = sim(folder.path(), &["minimize", scenario, "--seed", "5", "-o", "one.json", "--jobs", "1", "--quiet"]);
    assert_eq!(text(&one.stdout), "sim run one.json --seed 5\n");
    assert_eq!(fs::read_to_string(folder.path().join("one.json")).unwrap(), file);
}

#[test]
fn a_scenario_that_does_not_fail_is_rejected_and_nothing_is_written() {
    let folder = tempfile::tempdir().unwrap();
    let scenario = twelve();
    let scenario = scenario.to_str().unwrap();
    fs::write(folder.path().join("here.json"), "mine").unwrap();
    for (arguments, words) in [
        (
            ["minimize", scenario, "-o", "small.json", "--set", "faults=[]", "--set", "expectations=[]"],
            "nothing fails with seed 1",
        ),
        (["minimize", scenario, "-o", "here.json", "--seed", "1", "--jobs", "1"], "already exists"),
        (["minimize", scenario, "-o", "small.yaml", "--seed", "1", "--jobs", "1"], "is written as JSON"),
        (
            ["minimize", "nothing-such", "-o", "small.json", "--seed", "1", "--jobs", "1"],
            "no shipped scenario of this name",
        ),
    ] {
        let output = sim(folder.path(), &arguments);
        assert_eq!(output.status.code(), Some(2), "{arguments:?}");
        assert!(text(&output.stderr).contains(words), "{}", text(&output.stderr));
    }
    assert_eq!(fs::read_to_string(folder.path().join("here.json")).unwrap(), "mine");
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
}

#[cfg(feature = "planted-bugs")]
#[test]
fn a_bug_in_the_store_needs_neither_faults_nor_clients_to_show() {
    let folder = tempfile::tempdir().unwrap();
    let bug = "cluster.timings.plantedBug=acknowledged-before-fsync";
    let output = sim(
        folder.path(),
        &["minimize", "etcd-chaos", "--seed", "0", "--check", "full", "--set", bug, "-o", "small.json"],
    );
    let told = text(&output.stdout);
    assert_eq!(output.status.code(), Some(0), "{told}{}", text(&output.stderr));
    assert!(told.contains("sim run small.json --seed 0 --check full"), "{told}");
    let small: Value = serde_json::from_str(&fs::read_to_string(folder.path().join("small.json")).unwrap()).unwrap();
    let count = |list: &str| small.get(list).and_then(Value::as_array).map_or(0, Vec::len);
    // The first entry of the first leader is enough.
    assert_eq!(["faults", "etcdClients", "steps"].map(count), [0; 3], "{small:#}");
    let again = |more: &[&str]| {
        sim(folder.path(), &[&["run", "small.json", "--seed", "0", "--no-output", "--quiet"], more].concat())
    };
    let found = again(&["--check", "full"]);
    assert_eq!(found.status.code(), Some(1));
    assert!(text(&found.stderr).contains("which is durable on no quorum"), "{}", text(&found.stderr));
    // Without the bug, the same scenario succeeds.
    let sound = again(&["--check", "full", "--set", "cluster.timings.plantedBug=null"]);
    assert_eq!(sound.status.code(), Some(0), "{}", text(&sound.stderr));
}
