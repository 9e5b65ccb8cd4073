//! Requests that can't fail are counted. No verdict may depend on that.

use clustersim_analysis::chains;
use clustersim_base::random::Seed;
use clustersim_base::{Duration, SortedMap, Time};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::plan::{Plan, Traffic};
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::host::sim;
use serde_json::{Value, json};

use crate::calls::{application, calling, load, requests};
use crate::runs::{self, effort, for_each, for_seeds};

/// The record with counted requests, and that of `--exact`.
fn both(plan: &Plan) -> [Record; 2] {
    [false, true].map(|exact| sim::run(plan.clone(), Options { exact, ..Options::default() }, &mut |_| {}))
}

/// The sent and the failed requests of each client in each second.
fn seconds(record: &Record) -> SortedMap<(&Subject, Time), (u32, u32)> {
    let mut all: SortedMap<_, (u32, u32)> = SortedMap::new();
    for entry in &record.facts {
        if let What::Traffic { until, sent, ok, .. } = entry.fact.what
            && until + Duration::from_secs(3) < record.scenario.end
        {
            let second = all.entry((&entry.fact.subject, until)).or_default();
            *second = (second.0 + sent, second.1 + sent - ok);
        }
    }
    all
}

/// Test traffic, as `sim whatif` sends it, through the faults and steps of shipped scenarios.
#[test]
fn the_same_test_requests_fail_whether_or_not_the_others_are_counted() {
    let names =
        ["node-failure", "rolling-update", "bad-rollout", "drain", "zone-partition", "slow-node", "zone-outage"];
    let events = for_each(&names, |name| {
        let mut plan = runs::load(name, &["expectations=[]"]).plan;
        let test = |it: &Traffic| Traffic {
            is_countable: true,
            ..Traffic::new(it.service.clone(), 5_000, it.start, it.from.clone())
        };
        plan.traffic = plan.traffic.iter().map(test).collect();
        plan.stop_after = Some(Duration::from_secs(480));
        let [counted, exact] = both(&plan);
        let (one, other) = (seconds(&counted), seconds(&exact));
        assert_eq!(one.len(), other.len(), "{name}");
        let different: Vec<_> = one.iter().zip(other.iter()).filter(|(one, other)| one != other).collect();
        assert_eq!(different, [], "{name}");
        let sent = requests(&exact, 0, 480).0;
        plan.traffic.clear();
        (counted.counts.events.saturating_sub(both(&plan)[0].counts.events), sent)
    });
    let (events, sent) = events.iter().fold((0, 0), |sum, (events, sent)| (sum.0 + events, sum.1 + sent));
    assert!(sent > 5_000 && events < sent * 3 / 2, "{events} events for {sent} requests, which have three each");
}

/// Five services with random calls and capacities, and one random trouble at 30 s. Some calls keep
/// `kept` connections.
fn random_application(seed: u64, kept: u32) -> Value {
    let mut stream = Seed(seed).stream("application");
    let mut pick = |values: Value| values[stream.index(values.as_array().map_or(1, Vec::len))].clone();
    let names = ["a", "b", "c", "d", "e", "db.example"];
    let services: Vec<(&str, u64, Value)> = (0..5)
        .map(|number| {
            let mut call = |host: &str| {
                json!({
                    "host": host, "optional": pick(json!([false, false, true])), "keepAlive": pick(json!([0, kept])),
                    "timeout": pick(json!(["800ms", "15s"])), "perRequest": pick(json!([1, 1, 0.5])),
                    "retries": pick(json!([null, { "attempts": 2, "budget": "20%" }]))
                })
            };
            let calls: Vec<Value> = names[number + 1..].iter().take(1 + number % 2).map(|host| call(host)).collect();
            let serving = pick(json!([null, { "concurrency": 50 }, { "concurrency": 12, "queue": 100 }]));
            (names[number], 2, json!({ "calls": calls, "serving": serving, "serviceTime": { "exponential": "3ms" } }))
        })
        .collect();
    let workload = pick(json!(["a", "b", "c"]));
    let fault = |kind: &str, form: Value| json!({ "faults": [{ "at": "30s", "for": "20s", kind: form }] });
    let troubles = [
        json!({}),
        fault("unready", json!({ "workload": workload })),
        fault("freeze", json!({ "nodes": ["node-2"] })),
        fault("slowMachine", json!({ "on": { "nodes": ["node-1", "node-2"] }, "cpu": "0.1%" })),
        fault("external", json!({ "host": "db.example" })),
        fault("behaviour", json!({ "workload": workload, "becomes": { "errorRate": "30%" } })),
        json!({ "steps": [{ "at": "30s", "scale": { "workload": workload, "replicas": 0 } }] }),
        fault("powerLoss", json!({ "nodes": ["node-3"] })),
    ];
    let mut scenario = application(&services, troubles[seed as usize % troubles.len()].clone());
    scenario["traffic"][0]["rate"] = json!("50/s");
    (scenario["seed"], scenario["duration"], scenario["external"]) =
        (json!(seed), json!("90s"), json!({ "db.example": {} }));
    scenario
}

/// The failures differ only by chance. Each count is a sum of draws, so its deviation is about its
/// root.
#[test]
fn as_many_requests_of_applications_fail_whether_or_not_the_others_are_counted() {
    compare_applications(0, |fewer, more| more - fewer <= 4 * (2 * fewer).isqrt());
}

/// A few kept connections meet other pods in each run, and decide about many requests.
#[test]
fn with_kept_connections_the_failures_have_the_same_order_of_magnitude() {
    compare_applications(4, |fewer, more| more <= 3 * fewer);
}

fn compare_applications(kept: u32, are_alike: fn(u64, u64) -> bool) {
    let saved = for_seeds(effort(8, 16), |seed| {
        let plan = load(&random_application(seed, kept)).unwrap_or_else(|error| panic!("{error}")).plan;
        let [counted, exact] = both(&plan);
        crate::runs::write_some_reports(&counted);
        assert_eq!(counted.violations, exact.violations);
        assert_eq!(requests(&counted, 0, 29), requests(&exact, 0, 29), "seed {seed}");
        let ((sent, one), (same, other)) = (requests(&counted, 0, 85), requests(&exact, 0, 85));
        println!("seed {seed}: {one} requests fail, and {other} with --exact");
        assert!(are_alike(one.min(other), one.max(other)), "seed {seed}: {one} and {other} failed");
        assert_eq!(sent, same, "seed {seed}");
        assert_eq!(sim::run(plan, Options::default(), &mut |_| {}), counted, "the same seed gives the same record");
        counted.counts.events * 10 < exact.counts.events * 9
    });
    assert!(saved.iter().filter(|saved| **saved).count() * 4 >= saved.len() * 3, "{saved:?}");
}

#[test]
fn counted_requests_take_as_long_and_make_as_many_calls() {
    let busy = json!({ "serviceTime": { "exponential": "10ms" }, "serving": { "concurrency": 3 } });
    let web = json!({ "calls": [{ "host": "cart", "perRequest": 1.5 }, { "host": "db", "keepAlive": 8 }] });
    let traffic = json!([{ "service": "web", "rate": "100/s", "start": "5s", "timeout": "5s" }]);
    let scenario =
        application(&[("web", 2, web), ("cart", 2, calling(&["db"])), ("db", 2, busy)], json!({ "traffic": traffic }));
    let [counted, exact] = both(&load(&scenario).unwrap().plan);
    assert!(counted.counts.events * 2 < exact.counts.events);
    let figures = |record: &Record| -> Vec<u64> {
        let median = |what: &What| if let What::Traffic { p50, .. } = what { p50.nanos() } else { 0 };
        let medians = record.facts.iter().map(|entry| median(&entry.fact.what)).sum();
        chains::edges(record).iter().map(chains::Edge::sent).chain([medians]).collect()
    };
    let (one, other) = (figures(&counted), figures(&exact));
    assert!(one.len() == 4 && one.iter().zip(&other).all(|(a, b)| a.abs_diff(*b) * 12 < *b), "{one:?} {other:?}");
}

/// Each of these fails without any fault, so nothing may be counted as answered.
#[test]
fn requests_that_may_fail_by_themselves_are_not_counted() {
    let slots =
        |slots: u32, queue: u32| json!({ "serviceTime": "20ms", "serving": { "concurrency": slots, "queue": queue } });
    let rising = json!([{ "at": "20s", "rate": 5 }, { "at": "21s", "rate": 400 }]);
    let late =
        json!([{ "service": "web", "rate": 5, "start": "5s" }, { "service": "db", "rate": 400, "start": "30s" }]);
    let small =
        json!({ "containers": [{ "name": "main", "image": "app:1", "resources": { "limits": { "cpu": "100m" } } }] });
    let cases = [
        (json!({ "serviceTime": { "logNormal": { "median": "20ms", "sigma": 1.8 } } }), json!({})),
        (json!({ "errorRate": "1%" }), json!({})),
        (json!({ "failures": { "mtbf": "10s" } }), json!({})),
        (slots(2, 0), json!({})),
        (slots(4, 100), json!({ "traffic": [{ "service": "web", "curve": rising, "start": "5s" }] })),
        (slots(4, 100), json!({ "traffic": late })),
        (slots(100, 100), json!({ "pod": { "db": small } })),
    ];
    for_each(&cases, |(db, more)| {
        let scenario = application(&[("web", 1, calling(&["db"])), ("db", 1, db.clone())], more.clone());
        let [one, other] = both(&load(&scenario).unwrap().plan).map(|record| requests(&record, 8, 55).1);
        assert!(other > 0 && one * 3 >= other && one <= other * 3, "{db}: {one} and {other} failed");
    });
}
