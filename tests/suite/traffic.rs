//! Clients and pods with a limited capacity, through the whole simulated host.

use clustersim_base::{Duration, Histogram, maths};
use clustersim_protocol::wire::fact::What;
use clustersim_scenario::{Source, load};
use clustersim_simulator::engine::record::Record;
use serde_json::{Value, json};

use crate::runs::simulate_plan;

/// Simulates a service with these pods, whose CPU is not limited, on a network without delays.
/// `more` has further fields of the scenario.
fn with_traffic(replicas: u64, behaviour: Value, mut traffic: Value, more: &[(&str, Value)]) -> Record {
    // Until then, kube-proxy may not know the service.
    traffic["start"] = json!("5s");
    let labels = json!({ "app": "web" });
    let container = json!({ "name": "main", "image": "web:1" });
    let deployment = json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": "web" },
        "spec": {
            "replicas": replicas, "selector": { "matchLabels": labels },
            "template": { "metadata": { "labels": labels }, "spec": { "containers": [container] } }
        }
    });
    let service = json!({
        "apiVersion": "v1", "kind": "Service", "metadata": { "name": "web" },
        "spec": { "selector": labels, "ports": [{ "port": 80 }] }
    });
    let none = json!({ "constant": "0s" });
    let mut scenario = json!({
        "version": 1, "name": "clients", "duration": "20s", "initial": "running",
        "cluster": {
            "nodes": [{ "name": "node", "count": 2, "capacity": { "cpu": 64, "memory": "64Gi" } }],
            "network": { "sameMachine": none, "sameRack": none, "sameZone": none, "betweenZones": none, "loss": "0%" }
        },
        "workload": [{ "manifest": deployment }, { "manifest": service }],
        "behaviours": { "web": behaviour }, "traffic": [traffic],
        "expectations": [{ "atEnd": true, "slo": { "service": "web", "availability": "0%" } }]
    });
    for (field, value) in more {
        scenario[*field] = value.clone();
    }
    let source = Source { file: "clients.json".to_owned(), text: scenario.to_string().into_bytes(), folder: None };
    let loaded = load(&source, &[]).unwrap_or_else(|errors| panic!("{}", errors[0]));
    simulate_plan(loaded.plan)
}

/// What the clients saw in the seconds `from` to `until`: requests, retries, and the times of the
/// answers.
fn seen(record: &Record, from: u64, until: u64) -> (u64, u64, Histogram) {
    let mut seen = (0, 0, Histogram::default());
    for entry in &record.facts {
        if let What::ResponseTimes { until: end, sent, retries, times } = &entry.fact.what
            && (from + 1..=until).contains(&end.since(record.scenario.start).as_secs())
        {
            seen.0 += u64::from(*sent);
            seen.1 += u64::from(*retries);
            seen.2.join(times);
        }
    }
    seen
}

/// The share of requests that were answered, in per cent.
fn answered(record: &Record, from: u64, until: u64) -> u64 {
    let (sent, _, times) = seen(record, from, until);
    times.count() * 100 / sent
}

/// The mean time of a request in units of the mean service time, which is 200 us. `load` is the
/// mean number of requests that a pod would answer at a time if none had to wait.
fn mean_time(concurrency: u32, load: f64, service_time: Value) -> f64 {
    let behaviour = json!({ "serviceTime": service_time, "serving": { "concurrency": concurrency } });
    let traffic = json!({ "service": "web", "rate": format!("{}/s", load * 5_000.0) });
    // With this many requests, the standard deviation between seeds is 1 % at one worker.
    let duration = format!("{}s", (25.0 / load) as u64 + 5);
    let record = with_traffic(1, behaviour, traffic, &[("duration", json!(duration)), ("seed", json!(4))]);
    let (sent, _, times) = seen(&record, 0, u64::MAX);
    assert!(sent > 100_000 && times.count() == sent, "{} of {sent} requests were answered", times.count());
    times.total_nanos() as f64 / sent as f64 / 200_000.0
}

fn assert_within_2_percent(measured: f64, theory: f64) {
    assert!((measured / theory - 1.0).abs() < 0.02, "measured {measured:.4}, theory {theory:.4}");
}

#[test]
fn one_worker_answers_as_late_as_in_theory() {
    // M/M/1: 1 / (1 - load).
    assert_within_2_percent(mean_time(1, 0.5, json!({ "exponential": "200us" })), 2.0);
}

#[test]
fn three_workers_answer_as_late_as_in_theory() {
    // M/M/3 at a load of 1.5: Erlang's C is 9/38, and the wait is C / (3 - load).
    assert_within_2_percent(mean_time(3, 1.5, json!({ "exponential": "200us" })), 1.0 + 9.0 / 38.0 / 1.5);
}

#[test]
fn other_service_times_change_waits_as_in_theory() {
    // M/G/1 (Pollaczek and Khinchine): the wait is load * E[S^2] / (2 * (1 - load)).
    assert_within_2_percent(mean_time(1, 0.5, json!({ "constant": "200us" })), 1.5);
    // The mean of a lognormal distribution is exp(sigma^2 / 2) times its median.
    let sigma = 0.5;
    let median = format!("{}ns", (200_000.0 / maths::exp(sigma * sigma / 2.0)) as u64);
    let service_time = json!({ "logNormal": { "median": median, "sigma": sigma } });
    assert_within_2_percent(mean_time(1, 0.5, service_time), 1.0 + 0.5 * maths::exp(sigma * sigma));
}

/// A pod that answers 100 requests per second.
fn slow() -> Value {
    json!({ "serviceTime": { "constant": "10ms" }, "serving": { "concurrency": 1, "queue": 10 } })
}

#[test]
fn a_pod_with_too_many_requests_refuses_the_others() {
    let record = with_traffic(1, slow(), json!({ "service": "web", "rate": "200/s" }), &[]);
    let share = answered(&record, 6, 18);
    assert!((48..=52).contains(&share), "{share} % answered");
    let slowest = seen(&record, 6, 18).2;
    let slowest = slowest.nth(slowest.count() - 1).expect("there are answers");
    assert!(slowest > Duration::from_millis(100) && slowest < Duration::from_millis(111), "{slowest}");
    let refused = |what: &What| matches!(what, What::Traffic { reset: 0, timeout: 0, refused: 50.., .. });
    assert!(record.facts.iter().any(|entry| refused(&entry.fact.what)));
    assert!(record.assumptions.is_empty(), "the capacity is known: {:?}", record.assumptions);
}

#[test]
fn new_pods_get_no_requests_from_kept_connections() {
    let scale = json!([{ "at": "8s", "scale": { "workload": "web", "replicas": 3 } }]);
    let share = |keep_alive: u64| {
        let traffic = json!({ "service": "web", "rate": "200/s", "keepAlive": keep_alive });
        answered(&with_traffic(1, slow(), traffic, &[("steps", scale.clone())]), 14, 18)
    };
    assert!(share(0) > 95, "three pods are enough");
    let kept = share(20);
    assert!((48..=52).contains(&kept), "{kept} % answered by the first pod");
}

#[test]
fn clients_that_wait_for_answers_slow_down_with_the_service() {
    let traffic = |think: &str| json!({ "service": "web", "clients": 10, "thinkTime": think, "timeout": "5s" });
    let rate = |think: &str| {
        let (sent, _, times) = seen(&with_traffic(1, slow(), traffic(think), &[]), 6, 18);
        assert_eq!(sent, times.count(), "nobody is refused");
        sent / 12
    };
    // 10 clients / (490 ms + 10 ms).
    let idle = rate("490ms");
    assert!((17..=22).contains(&idle), "{idle} requests per second");
    assert!((99..=101).contains(&rate("0s")), "as many as the pod can answer");
}

#[test]
fn requests_of_a_pod_that_ends_are_reset_and_sent_again() {
    let delete = json!([{ "at": "10s", "scale": { "workload": "web", "replicas": 1 } }]);
    let failures = |retries: Value| {
        let traffic = json!({ "service": "web", "rate": "80/s", "retries": retries });
        let behaviour = json!({ "serviceTime": { "constant": "100ms" }, "serving": { "concurrency": 20 } });
        let record = with_traffic(2, behaviour, traffic, &[("steps", delete.clone())]);
        let (sent, repeated, times) = seen(&record, 0, 18);
        let reset = record.facts.iter().map(|entry| match entry.fact.what {
            What::Traffic { reset, .. } => reset,
            _ => 0,
        });
        (sent, sent - times.count(), reset.sum::<u32>(), repeated)
    };
    let (sent, failed, reset, _) = failures(Value::Null);
    assert!(failed > 0 && reset > 0, "{failed} failed, {reset} were reset");
    let (again, failed, _, repeated) = failures(json!({ "attempts": 5, "backoff": "1s" }));
    assert!(failed == 0 && repeated > 0, "{failed} failed, {repeated} were repeated");
    assert_eq!(again, sent, "retries don't change when requests begin");
}

#[test]
fn the_same_seed_gives_the_same_run() {
    let traffic = json!({
        "service": "web", "clients": 40, "thinkTime": "100ms", "keepAlive": 10,
        "retries": { "attempts": 3, "budget": "50%" }
    });
    let faults = json!([{ "at": "8s", "for": "3s", "freeze": { "nodes": ["node-1"] } }]);
    let run = || with_traffic(2, slow(), traffic.clone(), &[("faults", faults.clone())]);
    let (one, other) = (run(), run());
    assert!(seen(&one, 0, 20).1 > 0, "there are retries");
    assert_eq!((one.digest, one.trace_digest), (other.digest, other.trace_digest));
}

#[test]
fn more_requests_for_pods_of_unknown_capacity_are_an_assumption() {
    let scale = json!([{ "at": "10s", "scale": { "workload": "web", "replicas": 1 } }]);
    let record = with_traffic(4, json!({}), json!({ "service": "web", "rate": "100/s" }), &[("steps", scale)]);
    assert_eq!(
        record.assumptions,
        ["default/web: up to 100 requests/s per pod (at 10 s), 4 times as many as before; \
          the pods' capacity is unknown (describe it with `serving` in behaviours)"]
    );
}

#[test]
fn failures_of_an_overloaded_pod_have_the_cause_of_its_load() {
    let scale = json!([{ "at": "10s", "scale": { "workload": "web", "replicas": 1 } }]);
    let record = with_traffic(3, slow(), json!({ "service": "web", "rate": "150/s" }), &[("steps", scale)]);
    let late = record.scenario.start + Duration::from_secs(14);
    let failures = record
        .facts
        .iter()
        .filter(|entry| entry.at > late && matches!(entry.fact.what, What::Traffic { refused: 1.., .. }));
    let mut count = 0;
    for failure in failures {
        let origin = record.chain(failure.id).last().map(|entry| &entry.fact.what);
        assert!(matches!(origin, Some(What::StepBegan { .. } | What::StepDone { .. })), "{origin:?}");
        count += 1;
    }
    assert!(count >= 4, "{count} seconds with failures");
}
