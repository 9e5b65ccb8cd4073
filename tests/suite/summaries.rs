//! Summaries that could give a wrong impression.

use clustersim_report::{Report, story, text};
use clustersim_simulator::engine::Options;
use serde_json::json;

use crate::runs::simulate;

fn summary(sets: &[&str]) -> String {
    let record = simulate(
        "node-failure",
        1,
        &[&["faults=[]", "expectations=[]", "duration=3m"], sets].concat(),
        Options::default(),
    );
    text::summary(&Report::new(&record), false)
}

#[test]
fn a_container_that_starts_after_a_reboot_has_it_as_its_cause() {
    let reboot = r#"faults=[{"at":"2m","for":"20s","reboot":{"nodes":["worker-3"]}}]"#;
    let record = simulate("node-failure", 1, &[reboot, "expectations=[]", "duration=3m"], Options::default());
    let told = story::explain(&record, "fault/1", "default", None).unwrap().text();
    assert!(told.contains("started again"), "{told}");
}

#[test]
fn a_service_without_pods_never_answered() {
    let told = summary(&[r#"workload[service/web].spec.selector={"app":"none"}"#]);
    assert!(told.contains("failed and the Service never responded"), "{told}");
}

#[test]
fn a_bare_pod_that_never_starts_is_reported() {
    let volume = json!({"name": "v", "secret": {"secretName": "absent"}});
    let container = json!({"name": "c", "image": "i", "volumeMounts": [{"name": "v", "mountPath": "/v"}]});
    let spec = json!({"containers": [container], "volumes": [volume]});
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p"}, "spec": spec});
    let told = summary(&[
        &format!("workload={}", json!([{"manifest": pod}])),
        "traffic=[]",
        "behaviours={}",
        "strictReferences=true",
    ]);
    assert!(told.contains("at the end: ") && told.contains("ContainerCreating"), "{told}");
}
