//! Manifests are accepted, and get their defaults, as on real API servers.
//! `tests/upstream-types/examples.py` records their answers, and `SIM_EXAMPLES` names another
//! recording. `tests/serve/example-differences.txt` has each accepted difference with its reason.

use std::collections::BTreeSet;

use clustersim_objects::print::look::Look;
use clustersim_test_support::upstream_cases::exceptions;
use serde_json::{Value, json};

use super::Server;
use super::recordings::Recording;

/// Adds the path and both values of each field that differs.
fn compare(real: &Value, ours: &Value, path: &str, found: &mut Vec<String>) {
    let is_token_volume = |name: &str| name.starts_with("kube-api-access-");
    match (real, ours) {
        (Value::Object(one), Value::Object(other)) => {
            for name in BTreeSet::from_iter(one.keys().chain(other.keys())) {
                compare(&real[name], &ours[name], &format!("{path}.{name}"), found);
            }
        }
        (Value::Array(one), Value::Array(other)) if one.len() == other.len() => {
            for (one, other) in one.iter().zip(other) {
                compare(one, other, path, found);
            }
        }
        (Value::String(one), Value::String(other)) if is_token_volume(one) && is_token_volume(other) => {}
        _ if real == ours => {}
        _ => found.push(format!("{path} is {ours}, not {real}")),
    }
}

#[test]
fn manifests_get_the_acceptance_and_the_defaults_of_a_real_server() {
    let wrong = String::from_iter(Recording::all("defaults", "SIM_EXAMPLES").iter().map(differences));
    assert!(wrong.is_empty(), "{wrong}");
}

fn differences(recording: &Recording) -> String {
    let known = exceptions("tests/serve/example-differences.txt".as_ref());
    let server = recording.server(&[]);
    // The real server has no add-ons.
    server.send("DELETE /apis/storage.k8s.io/v1/storageclasses/standard", &Value::Null);
    let mut client = server.client();
    let mut accepted = 0;
    let mut wrong = String::new();
    for case in &recording.cases {
        let headers = [("Content-Type", "application/json")];
        let answer = client.request("POST", case.text("path"), &headers, case["body"].to_string().as_bytes()).unwrap();
        let kind = case.text("body.kind");
        let mut found = Vec::new();
        match (case["status"].as_u64(), answer.code) {
            (None, _) | (Some(400..), 400..) => {}
            (Some(201), 201) => compare(&case["answer"], &answer.json(), kind, &mut found),
            (Some(201), _) => found.push(format!("{kind} is refused: {}", answer.text())),
            (Some(_), _) => found.push(format!("{kind} is accepted despite {}", case.text("answer.message"))),
        }
        accepted += u32::from(answer.code == 201);
        for difference in found {
            let difference = format!("{} {}: {difference}", recording.release, case.text("source"));
            if !known.keys().any(|pattern| clustersim_base::text::fits(&format!("*{pattern}*"), &difference)) {
                wrong += &format!("{difference}\n");
            }
        }
    }
    assert!(accepted > 10, "{wrong}");
    wrong
}

#[test]
fn a_quota_for_a_volume_attributes_class_counts_only_its_claims() {
    let server = Server::start(&["--paused"]);
    let scope = json!({ "scopeName": "VolumeAttributesClass", "operator": "In", "values": ["fast"] });
    let quota = json!({ "hard": { "persistentvolumeclaims": "1" }, "scopeSelector": { "matchExpressions": [scope] } });
    server
        .send("POST /api/v1/namespaces/default/resourcequotas", &json!({ "metadata": { "name": "q" }, "spec": quota }));
    let codes = [("a", "slow"), ("b", "fast"), ("c", "fast"), ("d", "slow")].map(|(name, class)| {
        server.ctl(&["advance", "2s"]);
        let size = json!({ "requests": { "storage": "1Gi" } });
        let spec = json!({ "accessModes": ["ReadWriteOnce"], "resources": size, "volumeAttributesClassName": class });
        let claim = json!({ "metadata": { "name": name }, "spec": spec });
        let headers = [("Content-Type", "application/json")];
        server.request("POST /api/v1/namespaces/default/persistentvolumeclaims", &headers, &claim).code
    });
    assert_eq!(codes, [201, 201, 403, 201]);
}
