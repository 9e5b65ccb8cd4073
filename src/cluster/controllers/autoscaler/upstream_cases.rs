//! Checks the cases of upstream's tests with the decisions of this controller.

use clustersim_base::{Duration, Time};
use clustersim_objects::autoscaler::{Behavior, Metric};
use clustersim_objects::{
    Condition, ConditionStatus, Conditions, Container, HorizontalPodAutoscaler, Meta, Phase, Pod, PodSpec, Quantity,
    Shared,
};
use clustersim_test_support::upstream_cases::{check, expect};
use serde_json::{Value, json};

use super::decision::{MetricReading, ScaleDecision, ScaleSize, View, decide, rescaled};
use super::limits::{Bounds, Memory, by_rate, simple, stabilized};
use super::replicas::{Groups, Sample, Settings};

const NOW: Time = Time::from_secs(1_000_000);
/// The time since the start of a pod whose case doesn't say it: longer than all periods.
const LONG_AGO: u64 = 100_000;
/// The window of a sample whose case doesn't say it.
const WINDOW: u64 = 60;

#[test]
fn upstream_cases() {
    let kinds: [(&str, clustersim_test_support::upstream_cases::CaseCheck); 6] = [
        ("metric", metric),
        ("group", group),
        ("reconcile", reconcile),
        ("limit-no-behavior", limit_without_behavior),
        ("rate", rate),
        ("stabilize", stabilize),
    ];
    check("hpa", &kinds);
}

#[test]
fn the_first_size_and_recent_proposals_keep_a_workload_from_shrinking() {
    let pod = json!({"request": 200, "usage": 100});
    let mut case = json!({
        "min": 1, "max": 5, "replicas": 4, "pods": [pod, pod, pod],
        "metrics": [{"type": "resource", "name": "cpu", "utilization": 100}],
        "want": {"replicas": 4, "conditions": {
            "AbleToScale": "ScaleDownStabilized", "ScalingActive": "ValidMetricFound",
            "ScalingLimited": "DesiredWithinRange",
        }},
    });
    assert_eq!(reconcile(&case), Ok(()));
    case["history"] = json!([[10, 600], [4, 60]]);
    assert_eq!(reconcile(&case), Ok(()));
    case["history"] = json!([[10, 600], [3, 60]]);
    case["want"] = json!({"replicas": 3, "conditions": {"AbleToScale": "SucceededRescale"}});
    assert_eq!(reconcile(&case), Ok(()));
}

/// Upstream's tests use shorter periods than the defaults.
fn settings() -> Settings {
    Settings {
        cpu_initialization_period: Duration::from_secs(120),
        initial_readiness_delay: Duration::from_secs(10),
        ..Settings::default()
    }
}

fn ago(seconds: u64) -> Time {
    NOW - Duration::from_secs(seconds)
}

fn pod(case: &Value) -> Pod {
    let mut pod = Pod { meta: Meta::named("default", "web"), ..Pod::default() };
    let started = case["startedAgo"].as_u64().unwrap_or(LONG_AGO);
    pod.status.start_time = Some(ago(started));
    pod.status.phase = match case["phase"].as_str() {
        Some("Pending") => Phase::Pending,
        Some("Failed") => Phase::Failed,
        Some("Succeeded") => Phase::Succeeded,
        _ => Phase::Running,
    };
    if case["deleting"] == true {
        pod.meta.deletion_timestamp = Some(NOW);
    }
    // The cases of groups give the time of the condition, or have none.
    let ready = case["ready"].as_bool().or_else(|| case.get("sampled").is_none().then_some(true));
    if let Some(ready) = ready {
        let changed = case["readyChangedAgo"].as_u64().unwrap_or(started);
        pod.status.conditions.set(Condition::new("Ready", ready, "", ago(changed)));
    }
    let mut container = Container { name: "main".into(), ..Container::default() };
    if let Some(milli) = case["request"].as_i64() {
        container.resources.requests.insert("cpu".into(), Quantity::from_milli(milli));
    }
    pod.spec = Shared::new(PodSpec { containers: vec![container], ..PodSpec::default() });
    pod
}

/// The sample of a pod. `value` is that of the case if it has no own one.
fn sample(case: &Value, value: Option<&Value>) -> Option<Sample> {
    let is_sampled = case["sampled"] == true;
    let value = value.or(case.get("usage")).or(case.get("value")).and_then(Value::as_i64);
    let stale = if case["staleSample"] == true { WINDOW } else { 0 };
    let at = ago(case["sampleAgo"].as_u64().unwrap_or(stale));
    let window = Duration::from_secs(case["window"].as_u64().unwrap_or(WINDOW));
    value.or(is_sampled.then_some(0)).map(|value_milli| Sample { value_milli, at, window })
}

/// The metric of a case as an autoscaler has it.
fn spec_of(metric: &Value) -> Metric {
    let amount = |milli: &Value| milli.as_i64().map(|milli| Quantity::from_milli(milli).to_string());
    let mut target = json!({});
    for (from, to) in [("value", "value"), ("averageValue", "averageValue")] {
        if let Some(amount) = amount(&metric[from]) {
            target[to] = json!(amount);
        }
    }
    if !metric["utilization"].is_null() {
        target["averageUtilization"] = metric["utilization"].clone();
    }
    let named = json!({ "metric": { "name": "qps" }, "target": target });
    let spec = match metric["type"].as_str().expect("a metric has a type") {
        "resource" => json!({ "type": "Resource", "resource": { "name": metric["name"], "target": target } }),
        "pods" => json!({ "type": "Pods", "pods": named }),
        "object" => json!({ "type": "Object", "object": named }),
        "external" => json!({ "type": "External", "external": named }),
        _ => json!({ "type": "" }),
    };
    serde_json::from_value(spec).expect("the metric is valid")
}

fn measured(metric: &Value, pods: &[Value]) -> Result<MetricReading, String> {
    if metric["fails"] == true {
        return Err("something went wrong".to_owned());
    }
    if let Some(value) = metric["current"].as_i64() {
        return Ok(MetricReading::Total(value));
    }
    let of_pod = |(index, pod): (usize, &Value)| sample(pod, metric["samples"].get(index));
    Ok(MetricReading::Pods(pods.iter().enumerate().map(of_pod).collect()))
}

fn behavior(case: &Value) -> Option<Behavior> {
    let given = case.get("behavior")?;
    let rules = |direction: &str| {
        let given = given.get(direction)?;
        let policy = |field: &str, kind: &str| {
            let policy = given.get(field)?;
            Some(json!({ "type": kind, "value": policy[0], "periodSeconds": policy[1] }))
        };
        let policies: Vec<Value> =
            [policy("pods", "Pods"), policy("percent", "Percent")].into_iter().flatten().collect();
        let mut rules = json!({ "policies": policies });
        for (from, to) in [("window", "stabilizationWindowSeconds"), ("select", "selectPolicy")] {
            if let Some(value) = given.get(from) {
                rules[to] = value.clone();
            }
        }
        Some(serde_json::from_value(rules).expect("the rules are valid"))
    };
    let mut behavior = Behavior { scale_up: rules("up"), scale_down: rules("down") };
    behavior.set_defaults();
    Some(behavior)
}

fn list(case: &Value, field: &str) -> Vec<Value> {
    case[field].as_array().cloned().unwrap_or_default()
}

/// Pairs of a number of pods and seconds since then.
fn changes(case: &Value, field: &str) -> Vec<(Time, u64)> {
    let number = |value: &Value| value.as_u64().expect("a number");
    list(case, field).iter().map(|pair| (ago(number(&pair[1])), number(&pair[0]))).collect()
}

fn bounds(case: &Value) -> Bounds {
    Bounds { least: case["min"].as_u64().unwrap_or(1), most: case["max"].as_u64().unwrap_or(u64::from(u32::MAX)) }
}

/// Runs a sync with these metrics.
fn run_sync(case: &Value, metrics: &[Value]) -> ScaleDecision {
    let described = list(case, "pods");
    let pods: Vec<Pod> = described.iter().map(pod).collect();
    let pods: Vec<&Pod> = pods.iter().collect();
    let mut autoscaler = HorizontalPodAutoscaler { meta: Meta::named("default", "web"), ..Default::default() };
    let Bounds { least, most } = bounds(case);
    (autoscaler.spec.min_replicas, autoscaler.spec.max_replicas) = (Some(least), most);
    autoscaler.spec.metrics = metrics.iter().map(spec_of).collect();
    autoscaler.spec.behavior = behavior(case);
    let replicas = case["replicas"].as_u64().expect("a number");
    let mut memory = match case["history"].as_array() {
        None => Memory::new(replicas, NOW),
        Some(_) => Memory { proposals: changes(case, "history"), ..Memory::default() },
    };
    let measured: Vec<_> = metrics.iter().map(|metric| measured(metric, &described)).collect();
    let size = ScaleSize { desired: replicas, observed: replicas };
    let view = View {
        autoscaler: &autoscaler,
        size,
        pods: &pods,
        measured: &measured,
        problem: None,
        settings: &settings(),
        now: NOW,
    };
    decide(&view, &mut memory)
}

/// Runs a single metric. Its proposal is the new size, because the case has no limits.
fn metric(case: &Value) -> Result<(), String> {
    let mut case = case.clone();
    // Without limits and history.
    case["history"] = json!([]);
    case["min"] = json!(0);
    case["behavior"] = json!({ "up": { "percent": [1_000_000, 15] }, "down": { "percent": [100, 15], "window": 0 } });
    let decision = run_sync(&case, &[case["metric"].clone()]);
    let want = &case["want"];
    if want["error"] == "missing-request" {
        let is_missing = decision.warnings.iter().any(|warning| warning.message.contains("missing request"));
        return expect("an error about a missing request", is_missing, true);
    }
    if want.get("error").is_some() {
        let is_active = decision.status.conditions.is_true("ScalingActive");
        return expect("a size without a metric", decision.rescale.is_some() || is_active, false);
    }
    let replicas = decision.rescale.as_ref().map_or(case["replicas"].as_u64(), |(replicas, _)| Some(*replicas));
    expect("the size", replicas, want["replicas"].clone())?;
    let currents = decision.status.current_metrics.unwrap_or_default();
    let Some(current) = currents.first() else { return Err("no value".to_owned()) };
    let named = current.pods.as_ref().or(current.object.as_ref()).or(current.external.as_ref());
    let value = named.map(|named| &named.current).or(current.resource.as_ref().map(|resource| &resource.current));
    let value = value.cloned().flatten().ok_or("no value")?;
    expect("the utilization", value.average_utilization, want["utilization"].clone())?;
    let amount = value.value.or(value.average_value).map(|amount| amount.milli_value());
    expect("the value", amount, want.get("current").or(want.get("average")).cloned().unwrap_or(Value::Null))
}

fn group(case: &Value) -> Result<(), String> {
    let described = list(case, "pods");
    let pods: Vec<Pod> = described.iter().map(pod).collect();
    let samples: Vec<_> = described.iter().map(|pod| sample(pod, None)).collect();
    let is_cpu = case["resource"] == "cpu";
    let groups = Groups::new(&pods.iter().collect::<Vec<_>>(), &samples, is_cpu, &settings(), NOW);
    expect("the number of pods that count", groups.ready.len(), case["want"]["counted"].clone())?;
    expect("the unready pods", groups.unready, case["want"]["ignored"].clone())?;
    expect("the pods without a sample", groups.missing, case["want"]["missing"].clone())
}

fn reconcile(case: &Value) -> Result<(), String> {
    let mut decision = run_sync(case, &list(case, "metrics"));
    if let Some((size, _)) = &decision.rescale {
        rescaled(&mut decision.status, *size, NOW);
    }
    let want = &case["want"];
    let size = decision.rescale.as_ref().map_or(case["replicas"].as_u64(), |(replicas, _)| Some(*replicas));
    expect("the size", size, want["replicas"].clone())?;
    for (kind, reason) in want["conditions"].as_object().into_iter().flatten() {
        let seen = decision.status.conditions.get(kind).map(|condition| match condition.status {
            // Reasons of `ScalingLimited` are the same for both statuses.
            ConditionStatus::False if kind != "ScalingLimited" => format!("!{}", condition.reason),
            _ => condition.reason.to_string(),
        });
        expect(kind, seen, reason.clone())?;
    }
    Ok(())
}

fn limits(case: &Value) -> (u64, u64, Bounds) {
    let number = |field: &str| case[field].as_u64().expect("a number");
    (number("replicas"), number("desired"), bounds(case))
}

fn limit_without_behavior(case: &Value) -> Result<(), String> {
    let (current, desired, bounds) = limits(case);
    let limited = simple(current, desired, bounds);
    expect("the size", limited.replicas, case["want"]["replicas"].clone())?;
    expect("the reason", limited.reason, case["want"]["limited"].clone())
}

fn rate(case: &Value) -> Result<(), String> {
    let (current, desired, bounds) = limits(case);
    let memory = Memory { added: changes(case, "added"), removed: changes(case, "removed"), ..Memory::default() };
    let limited = by_rate(&memory, current, desired, bounds, &behavior(case).expect("a behavior"), NOW);
    expect("the size", limited.replicas, case["want"]["replicas"].clone())?;
    expect("the reason", limited.reason, case["want"]["limited"].clone())
}

fn stabilize(case: &Value) -> Result<(), String> {
    let (current, desired, _) = limits(case);
    let memory = Memory { proposals: changes(case, "history"), ..Memory::default() };
    let window = |field: &str| Duration::from_secs(case[field].as_u64().expect("seconds"));
    let windows = [window("upWindow"), window("downWindow")];
    expect("the size", stabilized(&memory, current, desired, windows, NOW), case["want"]["replicas"].clone())
}
