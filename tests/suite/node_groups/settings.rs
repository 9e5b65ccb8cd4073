//! The field `autoscaling.clusterAutoscaler`.

use clustersim_autoscalers::cluster_autoscaler::expanders::Expander;
use clustersim_scenario::file::ClusterAutoscaler;

use super::*;

#[test]
fn wrong_settings_are_refused_with_their_place() {
    let group = |fields: Value| json!({ "groups": { "workers": merged(json!({ "max": 3 }), fields) } });
    for (flags, path, words) in [
        (json!({ "expander": "priority,least-wast" }), "expander", "did you mean"),
        (json!({ "priorities": { "high": [] } }), "priorities.high", "an integer"),
        (json!({ "priorities": { "1": ["*spot"] } }), "priorities", "not a regular expression"),
        (json!({ "coresTotal": "9:3" }), "coresTotal", "MIN:MAX"),
        (json!({ "version": "latest" }), "version", "not a release"),
        (json!({ "scanInterval": "0s" }), "scanInterval", "1s"),
        (json!({ "scaleDownUtilizationThreshold": 50 }), "scaleDownUtilizationThreshold", "0 to 1"),
        (group(json!({})), "groups.workers", "did you mean"),
        (group(json!({ "min": 4, "like": "worker-1" })), "groups.workers.min", "at most 3"),
        (group(json!({ "nodes": ["worker-1"] })), "groups.workers.nodes", "already in node group worker"),
        (group(json!({ "instanceType": "m5.larg" })), "groups.workers.instanceType", "m5.large"),
        (group(json!({ "like": "worker-1", "zones": ["b"] })), "groups.workers.zones[0]", "cloud.zones"),
    ] {
        let error = load(1, flags, json!({})).err().unwrap_or_default();
        let has_place = error.starts_with("groups.json:1:") && error.contains(&format!("clusterAutoscaler.{path}"));
        assert!(has_place && error.contains(words), "{path}: {error}");
    }
}

#[test]
fn the_default_expander_depends_on_the_release_and_the_provider() {
    for (version, provider, expander) in
        [("1.32", "eks", Expander::Random), ("v1.33.0", "eks", Expander::LeastWaste), ("1.35", "aks", Expander::Random)]
    {
        let plan = load(1, json!({ "version": version }), json!({ "cloud": { "provider": provider } })).unwrap().plan;
        assert_eq!(plan.cloud.unwrap().autoscalers.groups.as_ref().unwrap().expander, [expander]);
    }
}

#[test]
fn flags_become_fields() {
    let flags = [
        ("--balance-similar-node-groups", ""),
        ("skip-nodes-with-system-pods", "False"),
        ("scale-down-unneeded-time", "90s"),
        ("scale-down-delay-after-add", "0"),
        ("scale-down-utilization-threshold", ".65"),
        ("max-empty-bulk-delete", "1"),
        ("cores-total", "0:64"),
        ("balancing-ignore-label", "team"),
        ("max-nodes-total", "many"),
        ("cloud-provider", "aws"),
    ];
    let fields: Value =
        flags.iter().filter_map(|(flag, value)| ClusterAutoscaler::field_of_flag(flag, value)).collect();
    let expected = json!({
        "balanceSimilarNodeGroups": true, "skipNodesWithSystemPods": false, "scaleDownUnneededTime": "1m30s",
        "scaleDownDelayAfterAdd": "0s", "scaleDownUtilizationThreshold": 0.65, "maxScaleDownParallelism": 1,
        "coresTotal": "0:64", "balancingIgnoreLabel": ["team"],
    });
    assert_eq!(fields, expected);
    load(1, fields, json!({})).unwrap();
}
