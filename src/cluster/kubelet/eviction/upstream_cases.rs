//! Checks the cases of upstream's tests with the decisions about eviction.

use clustersim_base::{Duration, Time};
use clustersim_objects::Pod;
use clustersim_test_support::upstream_cases::{check, expect};
use serde_json::{Value, json};

use super::thresholds::{acts, met, sort};
use super::{Amount, Candidate, Observation, Observations, Resource, Signal, Threshold, rank};
use crate::oom::score_adjustment;

#[test]
fn upstream_cases() {
    let kinds: &[(&str, clustersim_test_support::upstream_cases::CaseCheck)] = &[
        ("rank", ranks),
        ("signal-order", signal_order),
        ("threshold", threshold),
        ("grace", grace),
        ("oom-score", oom_score),
    ];
    check("eviction", kinds);
}

fn ranks(case: &Value) -> Result<(), String> {
    let resource = match case["resource"].as_str() {
        Some("memory") => Resource::Memory,
        Some("ephemeral-storage") => Resource::Storage,
        Some("inodes") => Resource::Inodes,
        Some("pids" | "pid" | "processes") => Resource::Pids,
        other => return Err(format!("the resource {other:?} is unknown")),
    };
    let candidate = |pod: &Value| Candidate {
        pod: pod["name"].clone(),
        priority: pod["priority"].as_i64().unwrap_or(0),
        usage: pod["usage"].as_i64().unwrap_or(0),
        request: pod["request"].as_i64().unwrap_or(0),
    };
    let mut pods: Vec<_> = case["pods"].as_array().expect("a list of pods").iter().map(candidate).collect();
    rank(resource, &mut pods);
    expect("the order", pods.into_iter().map(|pod| pod.pod).collect::<Vec<_>>(), case["want"]["order"].clone())
}

fn signal(name: &Value) -> Signal {
    name.as_str().and_then(Signal::parse).unwrap_or_else(|| panic!("{name} is not a signal"))
}

fn name(signal: Signal) -> &'static str {
    Signal::NAMES.iter().find(|(known, _)| *known == signal).expect("every signal has a name").1
}

fn names(thresholds: &[Threshold]) -> Vec<&'static str> {
    thresholds.iter().map(|threshold| name(threshold.signal)).collect()
}

fn signal_order(case: &Value) -> Result<(), String> {
    let signals = case["met"].as_array().into_iter().flatten().map(signal);
    let mut thresholds: Vec<_> = signals.map(|signal| Threshold::hard(signal, Amount::Quantity(0))).collect();
    sort(&mut thresholds);
    expect("the order", names(&thresholds), case["want"]["order"].clone())
}

/// An amount in Mi, or a percentage.
fn amount(value: &Value) -> Amount {
    match value {
        Value::Null => Amount::Quantity(0),
        Value::String(text) => Amount::parse(text).unwrap_or_else(|| panic!("{text} is not an amount")),
        number => Amount::Quantity(mebibytes(number)),
    }
}

fn mebibytes(number: &Value) -> i64 {
    (number.as_f64().expect("a number of Mi") * f64::from(1 << 20)) as i64
}

fn threshold(case: &Value) -> Result<(), String> {
    let threshold = |threshold: &Value| Threshold {
        min_reclaim: amount(&threshold["minReclaim"]),
        ..Threshold::hard(signal(&threshold["signal"]), amount(&threshold["below"]))
    };
    let thresholds: Vec<_> = case["thresholds"].as_array().into_iter().flatten().map(threshold).collect();
    let mut observed = Observations::new();
    for (name, amounts) in case["observed"].as_object().into_iter().flatten() {
        let capacity = amounts.get(1).map_or(0, mebibytes);
        observed.insert(signal(&json!(name)), Observation { available: mebibytes(&amounts[0]), capacity });
    }
    let reclaiming = case["alreadyEvicting"].as_bool().unwrap_or(false);
    expect("met", names(&met(&thresholds, &observed, reclaiming)), case["want"]["met"].clone())
}

fn grace(case: &Value) -> Result<(), String> {
    let seconds = |field: &str| Duration::from_secs(case[field].as_u64().unwrap_or(0));
    let hard = Threshold::hard(Signal::MemoryAvailable, Amount::Quantity(0));
    let threshold = Threshold { grace_period: Some(seconds("gracePeriod")), ..hard };
    let now = Time::from_secs(1_000_000);
    expect("acts", acts(&threshold, now - seconds("firstMetAgo"), now), case["want"]["act"].clone())
}

fn oom_score(case: &Value) -> Result<(), String> {
    let resources = json!({"requests": case["requests"], "limits": case["limits"]});
    let pod = json!({"spec": {
        "priorityClassName": case["priorityClass"].as_str().unwrap_or(""),
        "containers": [{"name": "main", "image": "x", "resources": resources}],
    }});
    let pod: Pod = serde_json::from_value(pod).expect("a pod");
    let memory = case["nodeMemory"].as_i64().expect("the node has memory");
    let score = score_adjustment(&pod, &pod.spec.containers[0], memory);
    let (least, most) = (case["want"]["min"].as_i64(), case["want"]["max"].as_i64());
    match Some(score) >= least && most.is_some_and(|most| score <= most) {
        true => Ok(()),
        false => Err(format!("the score is {score}, expected {least:?} to {most:?}")),
    }
}
