//! Each rule holds from its release on, and not before.

use clustersim_base::{KubernetesVersion, ReleaseRule};
use serde_json::{Value, json};

use super::{APPLY, RUN, ask, ask_in, deployment, list, scenario};

/// The release before a rule, and that of the rule, each with whether it has the rule.
fn around(rule: ReleaseRule) -> [(&'static str, bool); 2] {
    [(rule.since().previous().name(), false), (rule.since().name(), true)]
}

fn web() -> Value {
    deployment(json!({}), json!({}))
}

fn service(name: &str, mut spec: Value) -> Value {
    spec["ports"] = json!([{ "port": 80 }]);
    if spec["selector"].is_null() {
        spec["selector"] = json!({ "app": "web" });
    }
    json!({ "apiVersion": "v1", "kind": "Service", "metadata": { "name": name }, "spec": spec })
}

#[test]
fn a_change_is_refused_by_the_releases_that_refuse_it() {
    let ranges = json!({ "type": "LoadBalancer", "loadBalancerSourceRanges": ["203.0.113.7/24"] });
    let aliases = json!({ "hostAliases": [{ "ip": "010.0.0.7", "hostnames": ["db"] }] });
    let image = json!({ "volumes": [{ "name": "model", "image": {} }] });
    let rule = json!({ "apiVersion": "resource.k8s.io/v1", "kind": "DeviceTaintRule", "metadata": { "name": "a" },
        "spec": { "taint": { "key": "a", "effect": "NoSchedule" } } });
    for (manifest, rule, is_stricter) in [
        (list(&[web(), service("web", ranges)]), ReleaseRule::StrictAddresses, true),
        (deployment(json!({}), aliases), ReleaseRule::StrictAddresses, true),
        (deployment(json!({}), image), ReleaseRule::ImageVolumeReference, true),
        (list(&[web(), service("1web", json!({}))]), ReleaseRule::RelaxedServiceNames, false),
        (list(&[web(), rule]), ReleaseRule::StableMetrics, false),
    ] {
        for (release, has_rule) in around(rule) {
            let (_, text) = ask_in(release, &manifest, &APPLY);
            assert_eq!(text.contains("BLOCKED"), has_rule == is_stricter, "{release} {manifest}: {text}");
        }
    }
}

#[test]
fn a_service_can_select_the_pods_of_one_zone() {
    let of_zone = service("web", json!({ "selector": { "app": "web", "topology.kubernetes.io/zone": "a" } }));
    for (release, has_rule) in around(ReleaseRule::PodTopologyLabels) {
        for initial in ["empty", "running"] {
            let mut scenario = scenario(release, &list(&[web(), of_zone.clone()]), json!([]), Value::Null);
            scenario["cluster"]["nodes"] = json!([{ "count": 2, "zones": ["a", "b"] }]);
            scenario["initial"] = initial.into();
            scenario["expectations"] = json!([]);
            scenario["traffic"] = json!([{ "service": "web", "rate": 5, "start": "1m" }]);
            let (_, text) = ask(&scenario, &RUN);
            assert_eq!(text.contains("no harm found"), has_rule, "{release} {initial}: {text}");
        }
    }
}

#[test]
fn pods_stay_ready_while_their_kubelet_restarts() {
    let mut probed = web();
    probed["spec"]["template"]["spec"]["containers"][0]["readinessProbe"] =
        json!({ "httpGet": { "port": 80 }, "periodSeconds": 30 });
    for (release, has_rule) in around(ReleaseRule::StatusSurvivesKubeletRestart) {
        let mut scenario = scenario(release, &probed, json!([]), Value::Null);
        scenario["cluster"]["nodes"] = json!([{ "name": "worker", "count": 1 }]);
        scenario["faults"] = json!([{ "at": "2m", "for": "5s", "kubeletDown": { "nodes": ["worker-1"] } }]);
        scenario["expectations"] = json!([]);
        let (_, text) = ask(&scenario, &RUN);
        assert_eq!(text.contains("no harm found"), has_rule, "{release}: {text}");
    }
}

#[test]
fn a_pod_needs_a_login_for_the_private_image_of_another_pod() {
    let secret = |name: &str, password: &str| {
        let config = json!({ "auths": { "registry.example": { "username": "a", "password": password } } });
        json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": name },
            "type": "kubernetes.io/dockerconfigjson", "stringData": { ".dockerconfigjson": config.to_string() } })
    };
    let pod = |name: &str, secrets: &[&str], policy: &str| {
        let container = json!({ "name": "a", "image": "registry.example/web:1", "imagePullPolicy": policy });
        let secrets = Value::from_iter(secrets.iter().map(|name| json!({ "name": name })));
        json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": name },
            "spec": { "imagePullSecrets": secrets, "containers": [container] } })
    };
    let first = [secret("own", "x"), secret("copy", "x"), secret("other", "y"), pod("first", &["own"], "IfNotPresent")];
    for (release, has_rule) in around(ReleaseRule::EnsureSecretPulledImages) {
        for (secrets, policy, is_allowed) in [
            (&[][..], "IfNotPresent", false),
            (&["other"], "IfNotPresent", true),
            (&["other"], "Never", false),
            (&["copy"], "Never", true),
        ] {
            let steps = json!([{ "at": "2m", "apply": [{ "manifest": pod("second", secrets, policy) }] }]);
            let ready = u8::from(is_allowed || !has_rule);
            let pods = json!({ "workload": "pod/second", "state": "ready", "atLeast": ready, "atMost": ready });
            let mut scenario = scenario(release, &list(&first), steps, json!({ "atEnd": true, "pods": pods }));
            scenario["cluster"]["nodes"] = json!([{ "count": 1 }]);
            scenario["cluster"]["images"] = json!({ "registries": { "registry.example": { "private": true } } });
            let (status, text) = ask(&scenario, &RUN);
            assert_eq!(status, 0, "{release} {secrets:?} {policy}: {text}");
        }
    }
}

#[test]
fn a_suspended_job_can_get_other_resources() {
    let job = |cpu: &str| {
        let container = json!({ "name": "a", "image": "a:1", "resources": { "requests": { "cpu": cpu } } });
        json!({ "apiVersion": "batch/v1", "kind": "Job", "metadata": { "name": "work" },
            "spec": { "suspend": true, "template": { "spec": { "restartPolicy": "Never", "containers": [container] } } } })
    };
    let folder = tempfile::tempdir().unwrap();
    let base = folder.path().join("base.json");
    std::fs::write(&base, job("1").to_string()).unwrap();
    for (release, has_rule) in around(ReleaseRule::MutableSuspendedJobs) {
        let (_, text) =
            ask_in(release, &job("2"), &["whatif", "--base", base.to_str().unwrap(), "--apply", "new.json"]);
        assert_eq!(text.contains("BLOCKED"), !has_rule, "{release}: {text}");
    }
}

#[test]
fn a_run_names_the_rules_that_it_lacks() {
    let with_host_name = deployment(json!({}), json!({ "hostnameOverride": "a" }));
    let named = |release: KubernetesVersion, rule: ReleaseRule| {
        let (_, text) = ask_in(release.name(), &with_host_name, &[&RUN[..], &["--verbose"]].concat());
        text.contains(rule.text())
    };
    assert!(named(KubernetesVersion::V1_35, ReleaseRule::HostnameOverride));
    assert!(!named(KubernetesVersion::V1_34, ReleaseRule::HostnameOverride));
    assert!(!named(KubernetesVersion::V1_35, ReleaseRule::ImageVolume));
    assert!(named(KubernetesVersion::V1_38, ReleaseRule::EmptySpreadSelector));
}
