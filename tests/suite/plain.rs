//! `sim run` with plain manifests, and the audit log.

use std::collections::BTreeSet;
use std::fs::{self, File};

use serde_json::Value;

use crate::program::isolated;
use crate::transcript;

const FOLDER: &str = "tests/plain";

fn digest(arguments: &[&str]) -> Vec<u8> {
    let input = File::open("tests/plain/shop/app.yaml").unwrap();
    let output = isolated(FOLDER, &["run", "--quiet"]).args(arguments).stdin(input).output().unwrap();
    assert!(output.stdout.starts_with(b"digest "), "{}", transcript::shown(&output));
    output.stdout
}

#[test]
fn commands_with_manifests_print_the_expected_output() {
    transcript::check(FOLDER);
}

#[test]
fn the_last_manifest_of_an_object_counts_and_an_annotation_can_name_a_class() {
    let output = isolated(FOLDER, &["run", "repeated.yaml", "--no-output"]).output().unwrap();
    let shown = transcript::shown(&output);
    assert!(output.status.success(), "{shown}");
    assert!(shown.contains("the last manifest counts: Pod db"), "{shown}");
    assert!(shown.contains("with zonal volumes: fast"), "{shown}");
}

#[test]
fn a_file_standard_input_and_the_saved_scenario_give_the_same_run() {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().to_str().unwrap();
    let piped = digest(&["-", "--no-plots", "--out", out]);
    assert_eq!(piped, digest(&["shop/app.yaml", "--no-output"]));
    assert_eq!(piped, digest(&[&format!("{out}/scenario.json"), "--no-output"]));
}

#[test]
fn the_audit_log_has_each_write_once_in_order_and_changes_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("audit.log");
    let run = ["shop/app.yaml", "--no-output", "--lose", "node/worker-1@2m"];
    let logged = || {
        let digest = digest(&[&run[..], &["--audit-log", file.to_str().unwrap()]].concat());
        (digest, fs::read_to_string(&file).unwrap())
    };
    let (_, log) = logged();
    assert!(logged() == (digest(&run), log.clone()));

    let events: Vec<Value> = log.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let texts = |field: &'static str| events.iter().map(move |event| event[field].as_str().unwrap());
    assert!(texts("stageTimestamp").is_sorted());
    assert_eq!(texts("auditID").collect::<BTreeSet<_>>().len(), events.len());
    let count = |user: &str, verb: &str, uri: &str, code: u16| {
        let is_it = |event: &&Value| {
            event["user"]["username"] == user
                && event["verb"] == verb
                && event["requestURI"].as_str().unwrap().ends_with(uri)
                && event["responseStatus"]["code"] == code
        };
        events.iter().filter(is_it).count()
    };
    assert_eq!(count("kubernetes-admin", "create", "/apis/apps/v1/namespaces/shop/deployments", 201), 1);
    assert_eq!(count("system:node:worker-2", "create", "/api/v1/nodes", 201), 1);
    // Three replicas, the Job's pod, and the successor of the replica on the lost node.
    for (controller, pods) in [("replicaset", 4), ("job", 1)] {
        let user = format!("system:serviceaccount:kube-system:{controller}-controller");
        assert_eq!(count(&user, "create", "/api/v1/namespaces/shop/pods", 201), pods);
    }
    assert_eq!(count("system:kube-scheduler", "create", "/binding", 201), 5);
    assert_eq!(count("system:kube-scheduler", "create", "/events", 201), 5);
    let secret = events.iter().find(|event| event["objectRef"]["resource"] == "secrets").unwrap();
    assert!(secret["level"] == "Metadata" && !log.contains("password"), "{secret}");
}
