//! When nodes go, and why they stay.

use clustersim_autoscalers::cluster_autoscaler::{DELETION_CANDIDATE, TO_BE_DELETED};
use clustersim_protocol::wire::scaling::Removal;

use super::*;

/// Unneeded nodes go after a minute.
fn hasty(flags: Value) -> Value {
    merged(json!({ "scaleDownUnneededTime": "1m" }), flags)
}

fn annotated(name: &str, value: &str) -> Value {
    json!({ "metadata": { "annotations": { format!("cluster-autoscaler.kubernetes.io/{name}"): value } } })
}

fn budget(unavailable: u64) -> Value {
    let spec = json!({ "maxUnavailable": unavailable, "selector": { "matchLabels": { "app": "web" } } });
    manifest("policy/v1", "PodDisruptionBudget", "web", json!({ "spec": spec }))
}

fn last_reason(record: &Record, node: &str) -> String {
    stays(record, node).last().unwrap().to_string()
}

#[test]
fn an_idle_node_is_tainted_and_drained_after_ten_minutes() {
    let more = json!({
        "duration": "12m", "workload": [web(6, "1")], "steps": [scale("1m", 4)], "expectations": ready_at_end(4),
    });
    let record = with_autoscaler(2, json!({}), more);
    assert_times(&record, "NodeRemoving", &[(660, 685)]);
    let begins = seconds(&record, "NodeRemoving")[0];
    assert!(matches!(seconds(&record, "PodMoved")[0] - begins, 5 | 6));
    assert_cause(&record, "MachineReturned", "scaled to 4");
    let tainted = |key: &str| record.facts.iter().find(|it| format!("{:?}", it.fact.what).contains(key)).unwrap().at;
    assert!(tainted(TO_BE_DELETED).since(tainted(DELETION_CANDIDATE)).as_secs() >= 600);
    assert_eq!(event(&record, "ScaleDown"), "marked the node as toBeDeleted/unschedulable");
    assert!(ordered(&record).is_empty());
}

/// kubernetes/autoscaler issue 894.
#[test]
fn daemon_sets_pin_a_node_unless_their_requests_are_ignored() {
    let more = json!({ "duration": "30m", "workload": [daemon_set("2520m")] });
    let record = with_autoscaler(1, json!({}), more.clone());
    assert_times(&record, "MachineReturned", &[]);
    assert!(last_reason(&record, "worker-1").ends_with("DaemonSets alone request 63 %"));
    assert_times(
        &with_autoscaler(1, json!({ "ignoreDaemonsetsUtilization": true }), more),
        "MachineReturned",
        &[(600, 630)],
    );
}

#[test]
fn each_blocker_keeps_its_node_and_is_named() {
    let none = || json!({});
    let with = |pod: Value| vec![deployment("web", 2, "1", pod)];
    let volume = |source: Value| json!({ "spec": { "volumes": [merged(json!({ "name": "data" }), source)] } });
    let scratch = || volume(json!({ "emptyDir": {} }));
    let bare =
        |pod: Value| ["a", "b"].map(|name| manifest("v1", "Pod", name, template("web", "1", pod.clone()))).to_vec();
    let system = |object: Value| merged(object, json!({ "manifest": { "metadata": { "namespace": "kube-system" } } }));
    let term = json!({ "topologyKey": "kubernetes.io/hostname", "labelSelector": { "matchLabels": { "app": "web" } } });
    let apart =
        json!({ "affinity": { "podAntiAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": [term] } } });
    let owner =
        json!({ "apiVersion": "example.com/v1", "kind": "Herd", "name": "web", "uid": "1", "controller": true });
    for (workload, flags, reason) in [
        (with(none()), none(), None),
        (with(annotated("safe-to-evict", "false")), none(), Some("safe-to-evict: \"false\"")),
        (with(scratch()), none(), Some("has the local volume data")),
        (with(volume(json!({ "hostPath": { "path": "/data" } }))), none(), Some("has the local volume data")),
        (with(volume(json!({ "emptyDir": { "medium": "Memory" } }))), none(), None),
        (with(scratch()), json!({ "skipNodesWithLocalStorage": false }), None),
        (with(merged(scratch(), annotated("safe-to-evict-local-volumes", "logs,data"))), none(), None),
        (bare(none()), none(), Some("has no controller")),
        (bare(annotated("safe-to-evict", "true")), json!({ "groups": { "worker": { "min": 1 } } }), None),
        (bare(json!({ "metadata": { "ownerReferences": [owner] } })), none(), Some("Herd")),
        (vec![system(web(2, "1"))], none(), Some("is in kube-system")),
        (vec![system(web(2, "1")), system(budget(1))], none(), None),
        (vec![web(2, "1"), budget(0)], none(), Some("the budget default/web")),
        (with(json!({ "spec": apart })), none(), Some("anti-affinity")),
        (vec![web(2, "2")], none(), None),
        (vec![web(2, "2")], json!({ "version": "v1.32" }), Some("the threshold is 50 %")),
        (with(none()), json!({ "groups": { "worker": { "scaleDownUtilizationThreshold": 0.2 } } }), Some("is 20 %")),
        (with(none()), json!({ "groups": { "worker": { "min": 2 } } }), Some("minimum size of 2")),
        (with(none()), json!({ "coresTotal": "5:99" }), Some("cores-total=5:99")),
        (with(none()), json!({ "scaleDownEnabled": false }), Some("scale-down-enabled=false")),
    ] {
        let record = with_autoscaler(2, hasty(flags), json!({ "duration": "2m", "workload": workload }));
        let last = last_reason(&record, "worker-1");
        assert_eq!(facts(&record, "MachineReturned").len(), usize::from(reason.is_none()), "{reason:?}: {last}");
        assert!(last.contains(reason.unwrap_or("")), "{reason:?}: {last}");
    }
    let record = with_autoscaler(2, hasty(none()), json!({ "duration": "70m", "workload": [system(web(2, "1"))] }));
    assert_times(&record, "NodeRemoving", &[(3660, 3990)]);
}

#[test]
fn a_blocked_node_is_checked_again_every_five_minutes() {
    let steps = json!([{ "at": "6m", "delete": { "kind": "PodDisruptionBudget", "name": "web" } }]);
    let more = json!({ "duration": "13m", "workload": [web(2, "1"), budget(0)], "steps": steps });
    let record = with_autoscaler(2, hasty(json!({})), more);
    assert_times(&record, "NodeRemoving", &[(660, 690)]);
    assert!(stays(&record, "worker-1")[1].to_string().starts_with("unremovable-node-recheck-timeout"));
    assert_cause(&record, "NodeRemoving", "delete");
}

#[test]
fn a_drain_that_a_budget_blocks_is_given_up_and_tried_again_later() {
    let workload = [deployment("web", 2, "1", annotated("safe-to-evict", "true")), budget(0)];
    let record = with_autoscaler(2, hasty(json!({})), json!({ "duration": "7m", "workload": workload }));
    assert_times(&record, "NodeRemoving", &[(70, 80), (375, 400)]);
    assert!(facts(&record, "PodMoved").is_empty() && !event(&record, "ScaleDownFailed").is_empty());
}

#[test]
fn a_scale_up_of_any_group_delays_removals() {
    let other = json!({ "other": { "max": 1, "instanceType": "m5.2xlarge" } });
    let more = json!({ "duration": "11m", "workload": [web(0, "6")], "steps": [scale("10s", 1)] });
    for (is_local, time) in [(false, (612, 635)), (true, (60, 85))] {
        let record =
            with_autoscaler(1, hasty(json!({ "groups": other, "scaleDownDelayTypeLocal": is_local })), more.clone());
        assert_times(&record, "NodeRemoving", &[time]);
    }
}

#[test]
fn ten_nodes_go_at_once_but_only_one_with_a_drain() {
    let most_at_once = |record: &Record| {
        let (begun, ended) = (facts(record, "NodeRemoving"), facts(record, "MachineReturned"));
        let until = |facts: &[&Entry], at| facts.iter().filter(|it| it.at <= at).count();
        (ended.len(), begun.iter().map(|it| until(&begun, it.at) - until(&ended, it.at)).max().unwrap())
    };
    let flags = hasty(json!({ "groups": { "worker": { "min": 2, "max": 30 } } }));
    assert_eq!(most_at_once(&with_autoscaler(25, flags.clone(), json!({}))), (23, 10));
    let more = json!({ "duration": "8m", "workload": [web(6, "100m")], "expectations": ready_at_end(6) });
    assert_eq!(most_at_once(&with_autoscaler(6, flags, more)), (4, 1));
}

#[test]
fn an_atomic_group_comes_and_goes_as_a_whole() {
    let flags = json!({ "scaleDownDelayAfterAdd": "0s", "groups": { "worker": { "max": 12, "atomic": true } } });
    let more = json!({ "duration": "5m", "workload": [web(0, "3")], "steps": [scale("1s", 1), scale("3m", 0)] });
    let record = with_autoscaler(0, hasty(flags), more);
    assert_times(&record, "MachineOrdered", &[(3, 13); 12]);
    let first = seconds(&record, "NodeRemoving")[0].max(240);
    assert_times(&record, "NodeRemoving", &[(first, first); 12]);
}

#[test]
fn expendable_pods_keep_no_node_but_an_annotation_does() {
    let patch = json!({ "kind": "Node", "name": "worker-1", "fields": annotated("scale-down-disabled", "true") });
    let more = json!({ "workload": [web(2, "3")], "steps": [{ "at": "30s", "patch": patch }] });
    let record = with_autoscaler(2, hasty(json!({ "expendablePodsPriorityCutoff": 1 })), more);
    assert_eq!(facts(&record, "MachineReturned").into_iter().map(object_name).collect::<Vec<_>>(), ["worker-2"]);
    assert!(last_reason(&record, "worker-1").contains("scale-down-disabled"));
}

#[test]
fn a_lost_node_is_replaced_and_goes_twenty_minutes_after_its_pods() {
    let faults = json!([{ "at": "1s", "powerLoss": { "nodes": ["worker-1"] } }]);
    let more =
        json!({ "duration": "30m", "workload": [web(3, "3")], "faults": faults, "expectations": ready_at_end(3) });
    let record = with_autoscaler(3, json!({}), more);
    assert_times(&record, "MachineOrdered", &[(340, 380)]);
    assert_times(&record, "MachineReturned", &[(1630, 1690)]);
    assert_eq!(record.rentals[0].returned.unwrap().1, Removal::NotReady);
    assert_cause(&record, "MachineReturned", "FaultInjected");
}

#[test]
fn the_taints_of_imported_nodes_continue_their_wait_or_their_removal() {
    let node = |name: &str, key: &str, effect: &str| {
        let size = json!({ "cpu": "4", "memory": "16Gi", "pods": "110" });
        // Eight minutes before the start.
        let spec =
            json!({ "unschedulable": true, "taints": [{ "key": key, "effect": effect, "value": "1767225120" }] });
        let status =
            json!({ "capacity": size, "allocatable": size, "conditions": [{ "type": "Ready", "status": "True" }] });
        let more = json!({ "metadata": { "uid": name }, "spec": spec, "status": status });
        manifest("v1", "Node", name, more)["manifest"].to_string()
    };
    let objects = [node("a", TO_BE_DELETED, "NoSchedule"), node("b", DELETION_CANDIDATE, "PreferNoSchedule")];
    let more = json!({
        "startTime": "2026-01-01T00:00:00Z", "duration": "4m", "cluster": { "nodes": [] },
        "imported": { "objects": objects },
        "steps": [{ "at": "150s", "apply": [web(1, "1")] }], "expectations": ready_at_end(1),
    });
    let record = with_autoscaler(0, json!({ "groups": { "worker": { "nodes": ["a", "b"] } } }), more);
    assert_times(&record, "NodeRemoving", &[(0, 1), (120, 131)]);
}

#[test]
fn a_drain_waits_until_its_pods_are_gone_so_that_their_names_are_free() {
    let mut set = web(2, "1");
    set["manifest"]["kind"] = "StatefulSet".into();
    let record = with_autoscaler(
        2,
        hasty(json!({})),
        json!({ "duration": "100s", "workload": [set], "expectations": ready_at_end(2) }),
    );
    assert_times(&record, "PodMoved", &[(60, 90)]);
}

#[test]
fn a_pod_that_returns_to_its_drained_node_is_not_evicted_again() {
    let tolerant = deployment("web", 2, "1", json!({ "spec": { "tolerations": [{ "operator": "Exists" }] } }));
    let record = with_autoscaler(2, hasty(json!({})), json!({ "workload": [tolerant] }));
    assert_eq!(["PodMoved", "PodAbandoned", "MachineReturned"].map(|kind| facts(&record, kind).len()), [1; 3]);
}

#[test]
fn a_budget_makes_a_drain_fail_unless_it_protects_a_daemon_set() {
    let evictable = deployment("web", 2, "1", annotated("safe-to-evict", "true"));
    for (protected, expected) in [("web", [1, 0]), ("agent", [0, 1])] {
        let spec = json!({ "minAvailable": 2, "selector": { "matchLabels": { "app": protected } } });
        let budget = manifest("policy/v1", "PodDisruptionBudget", "all", json!({ "spec": spec }));
        let record = with_autoscaler(
            2,
            hasty(json!({})),
            json!({ "duration": "4m", "workload": [evictable, daemon_set("100m"), budget] }),
        );
        assert_eq!(["DrainFailed", "MachineReturned"].map(|kind| facts(&record, kind).len()), expected, "{protected}");
    }
}
