//! Drift, expiry, deletions, and the drain.

use super::*;

fn patch(at: &str, spec: Value) -> Value {
    json!({"steps": [{"at": at, "patch": {"kind": "NodePool", "name": "main", "fields": {"spec": spec}}}]})
}

fn relabelled() -> Value {
    json!({"template": {"metadata": {"labels": {"release": "2"}}}})
}

#[test]
fn a_changed_template_replaces_the_nodes_one_by_one() {
    let at_start = json!({"steps": [{"at": "0s", "apply": [{"manifest": pool("main", relabelled())}]}]});
    for change in [at_start, patch("30s", relabelled())] {
        let finished = run(&[pool("main", json!({})), web(3, "1500m")], with(running(3, "s", false), change));
        let drains = finished.drains(Removal::Drifted);
        assert!(drains.len() == 3 && drains.windows(2).all(|pair| pair[1] >= pair[0] + 40));
        assert!(finished.last_order_story().contains("Step"), "{}", finished.last_order_story());
    }
}

#[test]
fn only_requirements_that_exclude_a_node_make_it_drift() {
    for (types, wanted) in [(["s", "m"], "s"), (["m", "l"], "m")] {
        let spec = with(
            requiring(&[one_of(INSTANCE_TYPE, &types), one_of(CAPACITY_TYPE, &["on-demand"])]),
            json!({"weight": 5}),
        );
        let finished = run(&[pool("main", json!({})), web(1, "1")], with(running(1, "s", false), patch("30s", spec)));
        assert_eq!((finished.types(), finished.orders().len()), (vec![wanted.to_owned()], usize::from(wanted == "m")));
    }
}

#[test]
fn expiry_ignores_budgets_and_does_not_wait_for_new_nodes() {
    let spec =
        with(disrupting(json!({"budgets": [{"nodes": "0"}]})), json!({"template": {"spec": {"expireAfter": "3m"}}}));
    let own = json!({"autoscaling": {"karpenter": {"expireAfter": {"old-3": "4m"}}}});
    let finished = run(&[pool("main", spec), web(3, "1500m")], with(running(3, "s", false), own));
    assert_eq!((finished.evictions(), finished.orders()), (vec![180, 180, 240], vec![181, 241]));
}

#[test]
fn the_termination_grace_period_overrides_a_pod_disruption_budget() {
    let run_with = |spec| {
        run(
            &[pool("main", spec), web(1, "1"), min_available()],
            with(running(1, "s", false), patch("10s", relabelled())),
        )
    };
    assert!(run_with(json!({})).orders().is_empty());
    let finished = run_with(json!({"template": {"spec": {"terminationGracePeriod": "2m"}}}));
    // The pod gets its own 30 s before the end.
    assert!(matches!(finished.evictions()[0] - finished.drains(Removal::Drifted)[0], 90..=95));
    assert_eq!(finished.orders().len(), 1);
}

#[test]
fn a_deleted_node_is_drained_in_waves() {
    let critical = app("dns", 1, ["100m", "1Gi"], json!({"spec": {"priorityClassName": "system-cluster-critical"}}));
    let more = json!({"steps": [{"at": "1m", "delete": {"kind": "Node", "name": "old-1"}}],
        "behaviours": {"web": {"stopsAfter": {"constant": "20s"}}}});
    let finished = run(&[pool("main", json!({})), web(1, "1"), critical], with(running(1, "s", false), more));
    assert!(matches!((&finished.evictions()[..], &finished.orders()[..]), ([60, 80..=84], [61])));
    assert!(finished.0.facts.iter().any(|it| object_name(it) == "old-1"
        && matches!(it.fact.what, What::Removed { .. })
        && finished.second(it) >= 80));
}

#[test]
fn a_deleted_pool_takes_its_nodes_along() {
    for at in ["0s", "1m"] {
        let more = json!({"steps": [{"at": at, "delete": {"kind": "NodePool", "name": "main"}}]});
        let finished = run(&[pool("main", json!({})), web(2, "1500m")], with(running(2, "s", false), more));
        assert_eq!((finished.drains(Removal::Deleted).len(), finished.no_node("web")), (2, &NoNode::NoOwner));
    }
}
