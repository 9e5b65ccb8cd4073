//! Outcomes that users and upstream have published. The inputs are our reductions.

use clustersim_autoscalers::karpenter::{PriceAndCost, balance};

use super::*;

/// aws-samples/eks-workshop-v2, issue 491.
#[test]
fn the_workshop_gets_the_right_size_at_each_step() {
    let kind = |name, memory, price| {
        json!({"name": name, "allocatableCpu": "1930m", "allocatableMemory": memory,
        "price": price})
    };
    let types =
        [kind("c5.large", "3114Mi", 0.085), kind("m5.large", "6903Mi", 0.096), kind("r5.large", "14481Mi", 0.126)];
    let steps = [("5m", 12), ("10m", 5), ("15m", 1)]
        .map(|(at, to)| json!({"at": at, "scale": {"workload": "web", "replicas": to}}));
    let run_with = |spec| {
        let more = json!({"duration": "20m", "cloud": {"instanceTypes": types}, "steps": steps});
        run(&[pool("main", spec), app("web", 5, ["0", "1Gi"], json!({}))], more)
    };
    let finished = run_with(json!({}));
    let seen = [299, 599, 899, 1199].map(|at| finished.types_at(at).join(" "));
    assert_eq!(seen, ["m5.large", "m5.large m5.large", "m5.large", "c5.large"]);
    assert_eq!(finished.orders().len(), 3);
    assert!(finished.last_order_story().contains("to 1"), "{}", finished.last_order_story());
    assert_eq!(run_with(disrupting(json!({"budgets": [{"nodes": "100%"}]}))).types_at(599), ["r5.large"]);
}

/// aws/karpenter-provider-aws, issue 4849.
#[test]
fn consolidation_takes_a_single_replica_down_unless_a_budget_protects_it() {
    let more = with(running(1, "l", false), json!({"behaviours": {"web": {"readyAfter": {"constant": "60s"}}}}));
    let finished = run(&[pool("main", json!({})), web(1, "1")], more.clone());
    assert!(matches!(finished.ready("web").last().unwrap() - finished.evictions()[0], 60..=68));
    let finished = run(&[pool("main", json!({})), web(1, "1"), min_available()], more);
    assert_eq!(finished.types(), ["l"]);
    assert!(finished.stay("old-1").to_string().ends_with("is protected by the budget default/web"));
    assert!(finished.has_event("DisruptionBlocked"));
}

/// aws/karpenter-provider-aws, issues 4689 and 3005.
#[test]
fn a_spot_notice_evicts_at_once_and_only_with_the_queue() {
    let manifests = [pool("main", requiring(&[one_of(CAPACITY_TYPE, &["spot"])])), web(1, "1")];
    let more = json!({"duration": "8m", "behaviours": {"web": {"readyAfter": {"constant": "10s"}}},
        "faults": [{"at": "1m", "spotInterruption": {}}]});
    let more = with(running(1, "s", true), more);
    let finished = run(&manifests, more.clone());
    assert!(matches!((&finished.evictions()[..], &finished.returns()[..]), ([60], [60..=65])));
    assert!(matches!(finished.ready("web").last().unwrap() - 60, 50..=59));
    assert_ne!(finished.machines_at(200), ["spot s in a"]);
    assert!(finished.last_order_story().contains("FaultInjected"));
    let finished = run(&manifests, with(more, json!({"autoscaling": {"karpenter": {"interruptionQueue": false}}})));
    assert_eq!((finished.evictions(), finished.returns()), (vec![], vec![180]));
    assert!(*finished.ready("web").last().unwrap() > 260);
}

/// kubernetes-sigs/karpenter, `test/suites/performance`, with the catalogue of its fake provider.
#[test]
fn a_thousand_pods_run_within_two_minutes_on_well_used_nodes() {
    let sizes = [1, 2, 4, 8, 16].into_iter().flat_map(|cpu| [2, 4, 8].map(|factor| (cpu, cpu * factor)));
    let kind = |(cpu, gib): (u32, u32)| {
        json!({"name": format!("{cpu}x{gib}"), "cpu": cpu, "memory": format!("{gib}Gi"), "pods": 16 * cpu,
            "allocatableCpu": format!("{}m", 1000 * cpu - 100), "allocatableMemory": format!("{}Mi", 1024 * gib - 10),
            "price": 0.025 * f64::from(cpu) + 0.001 * 1.074 * f64::from(gib)})
    };
    let apps = [
        app("web-a", 500, ["900m", "3100Mi"], json!({})),
        app("web-b", 500, ["3500m", "28Gi"], json!({})),
        pool("main", json!({})),
    ];
    let cloud = json!({"instanceTypes": sizes.map(kind).collect::<Vec<_>>(), "joinDelay": {"constant": "2s"}});
    let ready = ["web-a", "web-b"]
        .map(|it| json!({"eventually": true, "pods": {"workload": it, "state": "ready", "atLeast": 500}}));
    let finished = run(&apps, json!({"duration": "2m", "cloud": cloud, "expectations": ready}));
    assert_eq!(finished.0.expectations.iter().filter(|it| it.held).count(), 2);
    let sum =
        |part| finished.types().iter().map(|it| it.split('x').nth(part).unwrap().parse::<f64>().unwrap()).sum::<f64>();
    let (cpu, memory) = (2200.0 / sum(0), 15_514.0 / sum(1));
    println!("{} nodes, cpu {cpu:.2}, memory {memory:.2}", finished.types().len());
    assert!(cpu > 0.53 && memory > 0.65);
}

/// kubernetes-sigs/karpenter, `designs/balanced-consolidation.md`.
#[test]
fn a_marginal_move_has_the_published_score() {
    let score = |dollars| balance(PriceAndCost { dollars, cost: 8.0 }, PriceAndCost { dollars: 58.08, cost: 80.0 });
    assert_eq!([score(2.42), score(4.84)], [Err(Stay::SavesTooLittle { score: 42, needed: 50 }), Ok(())]);
}
