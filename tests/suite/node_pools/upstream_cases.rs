//! Cases of Karpenter's own tests (`tests/upstream-cases/node-pools.json`).

use clustersim_autoscalers::karpenter::NodePool;
use clustersim_autoscalers::karpenter::budget::{self, NodeBudget};
use clustersim_base::{Duration, Time};
use clustersim_protocol::wire::scaling::Removal;
use clustersim_test_support::upstream_cases::{check, expect};
use serde_json::{Value, json};

#[test]
fn node_pools() {
    check("node-pools", &[("budget", allowed), ("budget-active", active), ("consolidatable", consolidatable)]);
}

fn now(case: &Value) -> i64 {
    (clustersim_base::time::unix_nanos(case["now"].as_str().unwrap()).unwrap() / 1_000_000_000) as i64
}

/// Seconds as a manifest has them.
fn span(seconds: &Value) -> Value {
    if seconds.is_number() { format!("{seconds}s").into() } else { seconds.clone() }
}

fn read(budget: &Value) -> NodeBudget {
    NodeBudget::read(&super::with(budget.clone(), json!({"duration": span(&budget["duration"])})))
}

fn allowed(case: &Value) -> Result<(), String> {
    let (budgets, want): (Vec<NodeBudget>, _) =
        (case["budgets"].as_array().unwrap().iter().map(read).collect(), &case["want"]);
    for why in [Removal::Empty, Removal::Underutilized, Removal::Drifted] {
        let result = budget::allowed(&budgets, now(case), case["nodes"].as_u64().unwrap(), why);
        if want.get("error").is_some() || want.get("allowed").is_none() {
            expect("error", result.is_err(), want["error"].clone())?;
        }
        let wanted =
            if want["allowed"].is_object() { want["allowed"].get(budget::reason(why)) } else { want.get("allowed") };
        if let Some(wanted) = wanted {
            expect(budget::reason(why), result.unwrap_or(Some(0)), wanted.clone())?;
        }
    }
    Ok(())
}

fn active(case: &Value) -> Result<(), String> {
    let result = read(case).is_active(now(case));
    expect("error", result.is_err(), case["want"]["error"] == true)?;
    result.map_or(Ok(()), |is_active| expect("active", is_active, case["want"]["active"].clone()))
}

fn consolidatable(case: &Value) -> Result<(), String> {
    // Upstream's value for Never is an unset duration.
    let after = if case["consolidateAfter"].is_null() { "Never".into() } else { span(&case["consolidateAfter"]) };
    let pool =
        NodePool::read("pool", &json!({"disruption": {"consolidateAfter": after}, "replicas": case["replicas"]}));
    let now = Time::from_secs(1_000_000);
    let ago = |field: &str| case[field].as_f64().map(|seconds| now - Duration::from_secs_f64(seconds));
    let initialized =
        case.get("initialized").is_none_or(|it| it == true).then(|| ago("initializedAgo").unwrap_or(Time::ZERO));
    let from = pool.consolidatable_at(initialized, ago("lastPodEventAgo"));
    expect("consolidatable", from <= now, case["want"]["consolidatable"].clone())
}
