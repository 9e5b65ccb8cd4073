//! The allocation of device claims.

use std::process::Command;

use serde_json::{Value, json};

use super::{Desk, ROOT};
use crate::program::{SIM, complaints, printed, status};

#[test]
#[ignore = "policies: needs python3"]
fn the_recorded_cases_of_the_real_scheduler_repeat() {
    let replay = ["-B", "tests/devices/judge.py", "replay", SIM, "tests/devices/cases.jsonl"];
    let mut python = Command::new("python3");
    let run = python.current_dir(ROOT).env("PYTHONPATH", "tests/upstream-types").args(replay).output().unwrap();
    assert_eq!(status(&run), 0, "{}{}", printed(&run), complaints(&run));
}

/// A Deployment whose pods each claim one of the two GPUs of a node.
fn manifests(replicas: u64, request: Value) -> Vec<Value> {
    let of_devices = |kind: &str, spec: Value| json!({ "apiVersion": "resource.k8s.io/v1", "kind": kind, "metadata": { "name": "gpu" }, "spec": spec });
    let pool = json!({ "name": "worker-2", "generation": 1, "resourceSliceCount": 1 });
    let devices = json!([{ "name": "a" }, { "name": "b" }]);
    let claims = json!([{ "name": "gpu", "resourceClaimTemplateName": "gpu" }]);
    let main = json!({ "name": "main", "image": "llm:1", "resources": { "claims": [{ "name": "gpu" }] } });
    let labels = json!({ "app": "llm" });
    let template =
        json!({ "metadata": { "labels": labels }, "spec": { "containers": [main], "resourceClaims": claims } });
    let spec = json!({ "replicas": replicas, "selector": { "matchLabels": labels }, "template": template });
    vec![
        of_devices("DeviceClass", json!({})),
        of_devices(
            "ResourceSlice",
            json!({ "driver": "gpu.io", "nodeName": "worker-2", "pool": pool, "devices": devices }),
        ),
        of_devices(
            "ResourceClaimTemplate",
            json!({ "spec": { "devices": { "requests": [{ "name": "gpu", "exactly": request }] } } }),
        ),
        json!({ "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": "llm" }, "spec": spec }),
    ]
}

#[test]
fn a_pod_waits_for_a_device_and_what_is_not_simulated_is_unsure() {
    let run = "run m.json --check=full --no-plots";
    let one = json!({ "deviceClassName": "gpu" });
    let desk = Desk::with_manifests(&manifests(2, one.clone()));
    assert_eq!(desk.says(run, 0, &["no harm found"]).stdout, desk.says(run, 0, &[]).stdout);
    Desk::with_manifests(&manifests(3, one)).says(run, 1, &["HARM", "cannot allocate all claims"]);
    let as_admin = json!({ "deviceClassName": "gpu", "adminAccess": true });
    Desk::with_manifests(&manifests(1, as_admin)).says(run, 4, &["adminAccess is not simulated"]);
    let selectors = json!([{ "cel": { "expression": "device.attributes['gpu.io'].model == 'x'" } }]);
    Desk::with_manifests(&manifests(1, json!({ "deviceClassName": "gpu", "selectors": selectors }))).says(
        run,
        4,
        &["no such key"],
    );
}
