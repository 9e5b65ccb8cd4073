//! Which nodes consolidation removes, and why it keeps the others.

use super::*;

fn budgets(list: Value) -> Value {
    pool("main", disrupting(json!({"budgets": list})))
}

#[test]
fn empty_nodes_go_as_fast_as_the_budget_allows() {
    let finished =
        run(&[budgets(json!([{"nodes": "50%"}, {"nodes": "0", "reasons": ["Drifted"]}]))], running(5, "s", false));
    let drains = finished.drains(Removal::Empty);
    assert_eq!(drains.chunk_by(|one, other| one == other).map(<[u64]>::len).collect::<Vec<_>>(), [3, 1, 1]);
    assert!(matches!(drains[0], 15..=26));
}

#[test]
fn a_scheduled_budget_holds_until_its_window_ends() {
    let more = with(running(1, "l", false), json!({"startTime": "2026-01-05T09:05:00Z", "duration": "8m"}));
    let finished =
        run(&[budgets(json!([{"nodes": "0", "schedule": "0 9 * * mon-fri", "duration": "10m"}])), web(1, "1")], more);
    assert_eq!(finished.times(|it| *it == Scaling::Stays(Stay::NodeBudget { allowed: 0 })).len(), 1);
    assert!(matches!(finished.orders()[..], [315..=325]));
}

#[test]
fn a_node_that_is_not_ready_uses_the_budget() {
    let more = json!({"faults": [{"at": "1s", "powerLoss": {"nodes": ["old-1"]}}]});
    let finished =
        run(&[pool("main", disrupting(json!({"consolidateAfter": "2m"})))], with(running(2, "s", false), more));
    assert_eq!((finished.returns(), finished.stay("old-2")), (vec![], &Stay::NodeBudget { allowed: 1 }));
}

#[test]
fn consolidate_after_counts_from_the_last_change_of_a_pod() {
    let spec = disrupting(json!({"consolidationPolicy": "WhenEmpty", "consolidateAfter": "1m"}));
    let more = json!({"steps": [{"at": "2m", "scale": {"workload": "web", "replicas": 0}}]});
    let finished = run(&[pool("main", spec), web(1, "1")], with(running(1, "l", false), more));
    assert!(matches!(finished.drains(Removal::Empty)[..], [195..=205]) && finished.orders().is_empty());
}

#[test]
fn a_pod_that_comes_during_the_validation_keeps_its_node() {
    let more = json!({"steps": [{"at": "14s", "scale": {"workload": "web", "replicas": 7}}]});
    let finished = run(&[pool("main", json!({})), web(1, "1")], with(running(1, "l", false), more));
    assert_eq!(
        (finished.times(|it| matches!(it, Scaling::Stays(Stay::Waits { .. }))).len(), finished.orders()),
        (1, vec![])
    );
    assert!(
        matches!(finished.stay("old-1"), Stay::NoCheaperNode { .. })
            && finished.has_event("replace with a cheaper node")
    );
}

#[test]
fn several_nodes_become_one_unless_balanced_finds_the_saving_too_small() {
    let run_with = |policy| {
        let spec = disrupting(json!({"consolidationPolicy": policy, "budgets": [{"nodes": "100%"}]}));
        run(&[pool("main", spec), web(4, "1900m")], running(4, "s", false))
    };
    let finished = run_with("WhenEmptyOrUnderutilized");
    assert_eq!(finished.types(), ["l"]);
    // Three nodes have no cheaper replacement, so the bisection never tries all four.
    assert!(finished.evictions().len() == 8 && finished.evictions()[0] >= finished.orders()[0] + 40);
    assert_eq!(run_with("Balanced").types(), ["s"; 4]);
    let balanced = |cpu| {
        run(
            &[pool("main", disrupting(json!({"consolidationPolicy": "Balanced"}))), web(1, cpu)],
            running(1, "l", false),
        )
    };
    assert_eq!(balanced("3").stay("old-1"), &Stay::SavesTooLittle { score: 47, needed: 50 });
    assert_eq!(balanced("1").types(), ["s"]);
}

#[test]
fn spot_replaces_spot_only_with_the_gate_and_fifteen_cheaper_types() {
    let run_with = |more| run(&[pool("main", requiring(&[])), web(1, "1")], more);
    let gate = json!({"autoscaling": {"karpenter": {"spotToSpotConsolidation": true}}});
    assert!(run_with(running(1, "l", true)).has_event("SpotToSpotConsolidation is disabled"));
    assert_eq!(
        run_with(with(running(1, "l", true), gate.clone())).stay("old-1"),
        &Stay::FewSpotTypes { cheaper: 2, needed: 15 }
    );
    assert_eq!(run_with(with(with(running(1, "m5.4xlarge", true), gate), shipped_types())).orders().len(), 1);
}

#[test]
fn do_not_disrupt_keeps_a_node_for_its_time() {
    let marked = |value| json!({"metadata": {"annotations": {"karpenter.sh/do-not-disrupt": value}}});
    let run_with =
        |value| run(&[pool("main", json!({})), app("web", 1, ["1", "1Gi"], marked(value))], running(1, "l", false));
    assert!(matches!(run_with("true").stay("old-1"), Stay::Pod { .. }));
    assert!(matches!(run_with("2m").orders()[..], [130..=150]));
    let finished = run(&[pool("main", json!({"template": marked("true")}))], running(1, "l", false));
    assert!(finished.returns().is_empty() && finished.stay("old-1").to_string().contains("do-not-disrupt"));
}

#[test]
fn a_node_stays_if_its_replacement_never_joins() {
    let more = json!({"duration": "18m", "faults": [{"at": "0s", "for": "1m", "neverJoins": {}}]});
    let finished = run(&[pool("main", json!({})), web(1, "1")], with(running(1, "l", false), more));
    assert!(matches!(finished.evictions()[..], [900..1080]));
    assert_eq!(finished.types(), ["s"]);
}

#[test]
fn a_node_without_a_price_is_deleted_but_not_replaced() {
    let group = json!({"name": "old", "count": 2, "labels": {"karpenter.sh/nodepool": "main"}});
    let finished =
        run(&[pool("main", json!({})), web(2, "100m")], json!({"initial": "running", "cluster": {"nodes": [group]}}));
    assert_eq!((finished.returns().len(), finished.stay("old-2")), (1, &Stay::UnknownPrice));
}

#[test]
fn a_settled_cluster_never_wakes_karpenter() {
    let events = |used, duration| {
        let more = with(running(1, "s", false), json!({"duration": duration, "autoscaling": {"use": used}}));
        run(&[pool("main", json!({})), web(1, "1"), app("big", 1, ["99", "1Gi"], json!({}))], more).0.counts.events
    };
    let [with, without] = ["all", "none"].map(|used| events(used, "60m") - events(used, "10m"));
    // Each loop that polls would add 300 events. Those that remain renew the watches.
    assert!(with < without + 300, "{with} and {without}");
}

#[test]
fn a_pool_with_spot_machines_does_not_consolidate_to_on_demand_when_these_are_sold_out() {
    let both = pool("main", requiring(&[one_of(CAPACITY_TYPE, &["spot", "on-demand"])]));
    let more = json!({"duration": "2m", "faults": [{"at": "0s", "noCapacity": {"spot": true}}]});
    let finished = run(&[both, web(1, "1")], with(running(1, "l", false), more));
    assert_eq!(finished.stay("old-1"), &Stay::NoSpotCapacity);
}

#[test]
fn a_pod_that_tolerates_the_drain_ends_with_its_node_despite_its_budget() {
    let tolerant = app("web", 2, ["100m", "100Mi"], json!({"spec": {"tolerations": [{"operator": "Exists"}]}}));
    for seed in 1..8 {
        let more = with(running(2, "s", false), json!({"duration": "1m", "seed": seed}));
        let finished = run(&[pool("main", json!({})), tolerant.clone(), min_available()], more);
        assert_eq!((finished.times(Scaling::is_move).len(), finished.evictions()), (1, vec![]));
    }
}
