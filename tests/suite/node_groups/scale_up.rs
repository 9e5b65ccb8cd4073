//! When groups grow, and why they don't.

use clustersim_protocol::wire::scaling::Refusal;

use super::*;

/// Applies a workload after 10 s.
fn arrives(workload: Value, more: Value) -> Value {
    merged(json!({ "steps": [{ "at": "10s", "apply": [workload] }] }), more)
}

fn in_zones(nodes: u64) -> Value {
    json!({ "nodes": [{ "count": nodes, "zones": ["a", "b", "c"] }] })
}

fn zones(record: &Record) -> String {
    record.rentals.iter().filter(|it| it.ordered.is_some()).map(|it| it.offering.zone.as_str()).collect()
}

#[test]
fn pending_pods_get_as_many_nodes_as_they_need_beside_the_daemon_sets() {
    let workload = [web(3, "1"), daemon_set("500m")];
    let more = json!({ "workload": workload, "steps": [scale("10s", 10)], "expectations": ready_at_end(10) });
    let record = with_autoscaler(1, json!({}), more);
    assert_times(&record, "MachineOrdered", &[(12, 22); 3]);
    assert_eq!(event(&record, "TriggeredScaleUp"), "pod triggered scale-up: [{worker 1->4 (max: 10)}]");
    assert_eq!(facts(&record, "PodAwaitsNode").len(), 7);
    assert_cause(&record, "MachineOrdered", "scaled to 10");
}

#[test]
fn an_empty_group_grows_for_the_pods_that_its_labels_and_taints_admit() {
    let taints = json!([{ "key": "batch", "effect": "NoSchedule" }]);
    let cluster = json!({ "nodes": [{ "count": 0, "labels": { "role": "batch" }, "taints": taints }] });
    let with = |spec: Value, ready| {
        let more = json!({ "cluster": cluster, "expectations": ready_at_end(ready) });
        with_autoscaler(0, json!({}), arrives(deployment("web", 1, "1", json!({ "spec": spec })), more))
    };
    let record = with(json!({ "nodeSelector": { "role": "batch" }, "tolerations": [{ "key": "batch" }] }), 1);
    assert_eq!(ordered(&record), ["worker-1"]);
    let record = with(json!({}), 0);
    assert!(ordered(&record).is_empty());
    assert!(event(&record, "NotTriggerScaleUp").starts_with("pod didn't trigger scale-up: 1 node(s) had untolerated"));
}

#[test]
fn each_limit_stops_the_growth_and_is_named() {
    for (flags, nodes, why) in [
        (json!({ "groups": { "worker": { "max": 3 } } }), 2, NoNode::AtMaximum { size: 3 }),
        (json!({ "maxNodesTotal": 2 }), 1, NoNode::Limit("max-nodes-total=2".into())),
        (json!({ "coresTotal": "0:19" }), 3, NoNode::Limit("cores-total=0:19".into())),
        (json!({ "memoryTotal": "0:48" }), 2, NoNode::Limit("memory-total=0:48".into())),
        (json!({ "expendablePodsPriorityCutoff": 1 }), 0, NoNode::Expendable { cutoff: 1 }),
    ] {
        let record = with_autoscaler(1, flags, arrives(web(6, "3"), json!({})));
        assert_eq!((ordered(&record).len(), no_node(&record)), (nodes, vec![why]));
    }
}

#[test]
fn each_expander_chooses_its_own_group() {
    let types = [("tight", 3, 0.5), ("large", 16, 2.0), ("cheap", 4, 0.01), ("roomy", 8, 1.0)];
    let types = types.map(|(name, cpu, price)| {
        json!({ "name": name, "cpu": cpu, "allocatableCpu": cpu, "memory": "16Gi", "price": price })
    });
    let group = |name: &str, max: u64| json!({ "instanceType": name, "max": max });
    let groups = json!({
        "worker": { "max": 0 }, "tight": group("tight", 2), "large": group("large", 1), "cheap": group("cheap", 3),
        "roomy": group("roomy", 9),
    });
    for (expander, first) in [
        ("least-waste", "tight-1"),
        ("least-nodes", "large-1"),
        ("most-pods", "roomy-1"),
        ("price", "cheap-1"),
        ("priority,least-nodes", "cheap-1"),
    ] {
        let flags =
            json!({ "expander": expander, "groups": groups, "priorities": { "5": [".*"], "10": ["^(ch|ro)"] } });
        let more = json!({ "cloud": { "instanceTypes": types }, "expectations": ready_at_end(8) });
        assert_eq!(ordered(&with_autoscaler(0, flags, arrives(web(8, "3"), more)))[0], first, "{expander}");
    }
}

#[test]
fn similar_groups_share_a_scale_up_only_with_the_flag() {
    let cluster = json!({ "nodes": [{ "count": 3, "zones": ["a"] }, { "name": "other", "count": 1, "zones": ["b"] }] });
    let with = |balances: bool| {
        let flags = json!({ "balanceSimilarNodeGroups": balances, "groups": { "other": { "max": 10 } } });
        zones(&with_autoscaler(0, flags, arrives(web(8, "3"), json!({ "cluster": cluster })))).matches('b').count()
    };
    assert_eq!(with(true), 3);
    assert!(matches!(with(false), 0 | 4));
}

#[test]
fn a_group_in_several_zones_fills_the_smallest_one_that_has_capacity() {
    let faults = json!([{ "at": "0s", "noCapacity": { "zones": ["b"] } }]);
    let record =
        with_autoscaler(0, json!({}), arrives(web(7, "3"), json!({ "cluster": in_zones(4), "faults": faults })));
    assert_eq!((zones(&record).as_str(), facts(&record, "GroupBacksOff").len()), ("cac", 0));
    // The autoscaler can't choose the zone, so a pod that needs one may cost several nodes.
    let pinned =
        deployment("web", 2, "3", json!({ "spec": { "nodeSelector": { "topology.kubernetes.io/zone": "c" } } }));
    let more = json!({ "cluster": in_zones(3), "expectations": ready_at_end(2) });
    assert_eq!(zones(&with_autoscaler(0, json!({}), arrives(pinned, more))), "abc");
}

#[test]
fn a_refused_group_backs_off_for_twice_as_long_each_time() {
    let more = json!({ "duration": "70m", "faults": [{ "at": "0s", "noCapacity": {} }] });
    let record = with_autoscaler(1, json!({}), arrives(web(2, "3"), more));
    let minutes: Vec<u64> = seconds(&record, "GroupBacksOff").windows(2).map(|pair| (pair[1] - pair[0]) / 60).collect();
    assert_eq!(minutes, [5, 10, 20, 30]);
    assert_eq!(no_node(&record), [NoNode::Refused(Refusal::NoCapacity), NoNode::BackedOff]);
}

/// kubernetes/autoscaler issue 4958, with a release that has only periodic passes. The minutes are
/// model-labelled: they follow from the rules.
#[test]
fn sold_out_spot_groups_take_turns_and_delay_the_fall_back_to_on_demand() {
    for (spot_groups, seed, minutes) in [(1, 1, 5..=5), (3, 1, 41..=47), (3, 2, 41..=47), (3, 3, 41..=47)] {
        let spot = json!({ "max": 5, "like": "worker-1", "spot": true });
        let groups: Value = (0..spot_groups).map(|number| (format!("spot-{number}"), spot.clone())).collect();
        let priorities = json!({ "20": ["spot"], "10": [".*"] });
        let flags = json!({
            "version": "v1.22", "expander": "priority", "priorities": priorities, "maxNodeProvisionTime": "5m",
            "groups": groups,
        });
        let faults = json!([{ "at": "0s", "neverJoins": { "spot": true } }]);
        let more = json!({ "duration": "50m", "seed": seed, "faults": faults, "expectations": ready_at_end(2) });
        let record = with_autoscaler(1, flags, arrives(web(2, "3"), more));
        let times = seconds(&record, "MachineOrdered");
        assert_eq!(ordered(&record).last(), Some(&"worker-2"));
        assert!(minutes.contains(&(times[times.len() - 1] / 60)), "{times:?}");
        assert_eq!(facts(&record, "MachineReturned").len(), times.len() - 1);
    }
}

#[test]
fn young_pods_wait_for_their_delay() {
    let record = with_autoscaler(1, json!({ "newPodScaleUpDelay": "1m" }), arrives(web(2, "3"), json!({})));
    assert_times(&record, "MachineOrdered", &[(70, 80)]);
    let own = json!({ "metadata": { "annotations": { "cluster-autoscaler.kubernetes.io/pod-scale-up-delay": "2m" } } });
    assert_times(
        &with_autoscaler(1, json!({}), arrives(deployment("web", 2, "3", own), json!({}))),
        "MachineOrdered",
        &[(130, 140)],
    );
    let container = json!({ "name": "main", "image": "app:1", "resources": { "limits": { "nvidia.com/gpu": 1 } } });
    let cluster = json!({ "nodes": [{ "count": 1, "capacity": { "extended": { "nvidia.com/gpu": 1 } } }] });
    let with_gpu = deployment("web", 2, "1", json!({ "spec": { "containers": [container] } }));
    let record = with_autoscaler(1, json!({}), arrives(with_gpu, json!({ "cluster": cluster })));
    assert_times(&record, "MachineOrdered", &[(40, 50)]);
    assert!(stays(&record, "worker-1").last().unwrap().to_string().contains("100 % of its nvidia.com/gpu"));
}

#[test]
fn since_1_35_a_pass_follows_each_scale_up_at_once() {
    for (version, pause) in [("v1.34", 10), ("v1.35.2", 1)] {
        let record =
            with_autoscaler(1, json!({ "version": version, "maxNodesPerScaleup": 1 }), arrives(web(3, "3"), json!({})));
        let times = seconds(&record, "MachineOrdered");
        assert_eq!(times, [times[0], times[0] + pause]);
    }
}

#[test]
fn a_group_grows_to_its_minimum_only_with_the_flag() {
    for (enforces, nodes) in [(false, 0), (true, 2)] {
        let flags = json!({ "enforceNodeGroupMinSize": enforces, "groups": { "worker": { "min": 3 } } });
        assert_eq!(ordered(&with_autoscaler(1, flags, json!({}))).len(), nodes);
    }
}

#[test]
fn nothing_is_ordered_while_too_many_nodes_are_not_ready() {
    let faults = json!([{ "at": "1s", "until": "4m", "kubeletDown": { "randomNodes": 4 } }]);
    let more = json!({ "duration": "5m", "workload": [web(8, "3")], "steps": [scale("2m", 9)], "faults": faults });
    let record = with_autoscaler(8, json!({}), more.clone());
    assert_times(&record, "MachineOrdered", &[(240, 270)]);
    assert!(no_node(&record) == [NoNode::Unhealthy] && stays(&record, "").contains(&&Stay::ClusterUnhealthy));
    assert_times(&with_autoscaler(8, json!({ "okTotalUnreadyCount": 4 }), more), "MachineOrdered", &[(122, 132)]);
}

#[test]
fn nothing_is_ordered_while_the_autoscaler_has_no_pod() {
    let replicas =
        |at: &str, replicas: u64| json!({ "at": at, "scale": { "workload": "scaler", "replicas": replicas } });
    let workload = [web(1, "3"), deployment("scaler", 1, "0", json!({}))];
    let more = json!({ "workload": workload, "steps": [replicas("20s", 0), scale("30s", 2), replicas("2m", 1)] });
    let record = with_autoscaler(1, json!({ "deployment": "default/scaler" }), more);
    assert_times(&record, "MachineOrdered", &[(120, 135)]);
    assert!(matches!(stays(&record, "worker-1")[..], [.., Stay::AutoscalerDown(_), Stay::Utilized { .. }]));
}

#[test]
fn only_a_termination_handler_uses_the_spot_notice() {
    let faults = json!([{ "at": "20s", "spotInterruption": {} }]);
    let cluster = json!({ "nodes": [{ "count": 1, "spot": true }] });
    let more = json!({
        "duration": "6m", "cluster": cluster, "workload": [web(1, "3")], "faults": faults,
        "expectations": ready_at_end(1),
    });
    for (has_handler, evictions) in [(false, &[][..]), (true, &[(20, 21)])] {
        let record = with_autoscaler(1, json!({ "terminationHandler": has_handler }), more.clone());
        assert_times(&record, "PodMoved", evictions);
        assert_eq!(ordered(&record), ["worker-2"]);
    }
}

#[test]
fn a_group_with_a_startup_taint_grows_from_zero() {
    let taint = json!({ "key": "startup-taint.cluster-autoscaler.kubernetes.io/network", "effect": "NoSchedule" });
    let flags = json!({ "groups": { "worker": { "taints": [taint] } } });
    let record = with_autoscaler(0, flags, json!({ "workload": [web(1, "1")], "expectations": ready_at_end(1) }));
    assert_eq!(ordered(&record), ["worker-1"]);
}

#[test]
fn a_group_with_several_types_grows_by_the_commonest_and_says_so() {
    let nodes =
        json!([{ "name": "big", "count": 1, "instanceType": "m5.xlarge" }, { "count": 2, "instanceType": "m5.large" }]);
    let flags = json!({ "groups": { "worker": { "nodes": ["big-1", "worker-1", "worker-2"] } } });
    let record = with_autoscaler(0, flags, json!({ "cluster": { "nodes": nodes }, "workload": [web(6, "1")] }));
    assert_eq!(record.rentals[3].offering.instance_type, "m5.large");
    assert!(record.assumptions.iter().any(|it| it.contains("also has m5.xlarge")), "{:?}", record.assumptions);
}

#[test]
fn a_pod_gets_the_room_of_a_placeholder_that_has_no_grace_period() {
    let record = runs::shipped("placeholder-pods", 1);
    assert!(!event(&record, "Preempted").is_empty() && event(&record, "OutOfcpu").is_empty());
}
