//! `sim whatif --upgrade`.

use serde_json::{Value, json};

use super::{ask_in, deployment, list};

fn upgrade(from: &str, to: &str, objects: &[Value]) -> (i32, String) {
    ask_in(from, &list(objects), &["whatif", "new.json", "--upgrade", to])
}

fn web() -> Value {
    deployment(json!({}), json!({}))
}

#[test]
fn a_healthy_cluster_is_upgraded_without_harm() {
    let (status, text) = upgrade("1.36", "1.37", &[web()]);
    assert!(status == 0 && text.contains("from 1.36 to 1.37") && text.contains("the change takes"), "{text}");
    assert_eq!(upgrade("1.36", "1.37", &[web()]).1, text);
}

#[test]
fn only_the_next_release_is_accepted() {
    for (from, to, words) in [("1.35", "1.37", "can't skip"), ("1.36", "1.36", "already"), ("1.37", "1.36", "already")]
    {
        let (status, text) = upgrade(from, to, &[web()]);
        assert!(status == 2 && text.contains(words), "{from} to {to}: {text}");
    }
}

#[test]
fn a_budget_blocks_the_replacement_of_nodes() {
    let budget = json!({ "apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": { "name": "web" },
        "spec": { "maxUnavailable": 0, "selector": { "matchLabels": { "app": "web" } } } });
    let (status, text) = upgrade("1.36", "1.37", &[web(), budget]);
    assert!(status == 1 && text.contains("BLOCKED") && text.contains("PodDisruptionBudget"), "{text}");
}

#[test]
fn an_object_that_the_new_release_refuses_is_found() {
    let policy = json!({ "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": { "name": "office" },
        "spec": { "podSelector": {}, "ingress": [{ "from": [{ "ipBlock": { "cidr": "203.0.113.7/24" } }] }] } });
    let objects = [web(), policy];
    let (status, text) = upgrade("1.35", "1.36", &objects);
    assert!(status == 1 && text.contains("1.36 would refuse 1 stored object: networkpolicy/default/office"), "{text}");
    let (_, text) = upgrade("1.34", "1.35", &objects);
    assert!(text.contains("1.35 accepts all stored objects"), "{text}");
}

/// Before 1.37, the term selects the pods of every namespace, so the replicas find each other.
#[test]
fn the_replacement_pods_meet_the_rules_of_the_new_release() {
    let namespaces = json!({ "matchExpressions": [{ "key": "kubernetes.io/metadata.name", "operator": "NotIn", "values": ["default"] }] });
    let term = json!({ "topologyKey": "kubernetes.io/os", "namespaceSelector": namespaces,
        "labelSelector": { "matchLabels": { "app": "web" } } });
    let affinity =
        json!({ "affinity": { "podAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": [term] } } });
    let objects = [deployment(json!({}), affinity)];
    assert_eq!(upgrade("1.35", "1.36", &objects).0, 0);
    let (status, text) = upgrade("1.36", "1.37", &objects);
    assert!(status == 1 && text.contains("no longer matches every namespace. (deployment/default/web)"), "{text}");
}

#[test]
fn a_release_without_a_judge_is_unsure() {
    let (status, text) = upgrade("1.37", "1.38", &[web()]);
    assert!(status == 4 && text.contains("may have further rules"), "{text}");
}
