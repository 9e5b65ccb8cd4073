//! `sim whatif` without a change. tests/serve/check_up.sh applies its patches with kubectl.

mod broken;
mod cases;
mod cluster;
mod generated;
mod operators;

use std::fs;

use serde_json::{Value, json};

use crate::program::{complaints, printed, sim, status};
use crate::whatif::list;

/// Its owner has said that all its programs can run twice.
fn fragile() -> String {
    with_word(&fs::read_to_string("tests/whatif/fragile.yaml").unwrap(), true)
}

fn with_word(manifests: &str, word: bool) -> String {
    let start = "kind: Deployment\nmetadata: {";
    manifests.replace(start, &format!("{start} annotations: {{ clustersim.io/can-run-twice: '{word}' }},"))
}

fn check_up(manifests: &str, options: &[&str]) -> (i32, Value) {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("app.yaml"), manifests).unwrap();
    let output = sim(folder.path(), &[&["whatif", "app.yaml", "--json", "--no-output"], options].concat());
    (status(&output), serde_json::from_str(printed(&output)).unwrap_or_else(|_| panic!("{}", complaints(&output))))
}

fn read(file: &str) -> String {
    fs::read_to_string(format!("tests/whatif/check-up/{file}")).unwrap()
}

fn of_file(file: &str) -> (i32, Value) {
    check_up(&read(file), if file.ends_with(".json") { &["--complete"] } else { &[] })
}

fn first_row(found: &Value) -> [&str; 4] {
    ["nodeDrain", "nodeLoss", "zoneLoss", "restart"]
        .map(|it| found["now"]["workloads"][0][it]["result"].as_str().unwrap())
}

#[test]
fn findings_with_one_remedy_are_one_row_and_the_fixes_remove_them() {
    let (status, found) = check_up(&fragile(), &[]);
    let rows = Vec::from_iter(list(&found["fixes"]).iter().map(|row| json!([row["fix"], list(&row["objects"]).len()])));
    assert_eq!(json!(rows), json!([["relaxBudget", 1], ["twoReplicas", 2]]));
    assert_eq!((status, &found["withFixes"]["verdict"], &found["left"]), (1, &json!("noHarmFound"), &json!([])));
    assert!(!found.to_string().contains("hunter2"));
}

#[test]
fn the_same_seed_gives_the_same_files_and_a_page_for_each_row() {
    let [one, other] = [(); 2].map(|()| {
        let out = tempfile::tempdir().unwrap();
        let output = sim(".", &["whatif", "tests/whatif/fragile.yaml", "--out", out.path().to_str().unwrap()]);
        assert!(printed(&output).lines().count() <= 40, "{}", printed(&output));
        [
            "whatif.json",
            "report.html",
            "fixes/apply.sh",
            "questions/deployment.default.api/deployment.default.api.yaml",
            "questions/deployment.default.api/undo.sh",
        ]
        .map(|file| fs::read(out.path().join(file)).expect(file))
    });
    assert!(one == other);
}

#[test]
fn no_patch_doubles_a_program_with_a_volume_or_replaces_a_hook() {
    let volume = "volumes: [{ name: data, persistentVolumeClaim: { claimName: data } }]\n      containers:";
    let alone = fragile().replacen("containers:", volume, 1);
    let hooked = alone.replace("cart:1", "cart:1\n          lifecycle: { preStop: { exec: { command: [save] } } }");
    let (_, found) = check_up(&hooked, &[]);
    let patches = found["patches"].to_string();
    assert!(
        patches.contains("default.cart") && !patches.contains("default.api") && !patches.contains("preStop"),
        "{patches}"
    );
    assert!(found["left"].to_string().contains("default/api"), "{:#}", found["left"]);
}

#[test]
fn a_fix_whose_pod_finds_no_room_is_withdrawn() {
    let quota = "{ apiVersion: v1, kind: ResourceQuota, metadata: { name: all }, spec: { hard: { pods: 5 } } }";
    let (_, found) = check_up(&format!("---\n{quota}\n---\n{}", fragile()), &[]);
    assert!(list(&found["fixes"]).iter().all(|row| row["fix"] != "twoReplicas"), "{:#}", found["fixes"]);
    assert_eq!(found["unhealthyWithFixes"], json!([]));
}

#[test]
fn accepted_findings_get_no_fix_and_hide_no_others() {
    let (status, found) = check_up(&fragile(), &["--accept", "outage:Service"]);
    assert_eq!((status, list(&found["fixes"]).len()), (1, 1), "{:#}", found["fixes"]);
    assert_eq!(check_up(&fragile(), &["--accept", "outage:Service", "--accept", "blocked:Change"]).0, 0);
}

#[test]
fn nothing_to_check_is_no_pass() {
    let (status, found) = check_up("{ apiVersion: v1, kind: ConfigMap, metadata: { name: one } }", &[]);
    assert_eq!((status, &found["errors"][0]["message"]), (2, &json!("the cluster has no workload to check")));
}
