//! Calls between services, needs, outside hosts and curves of load, through the whole simulated
//! host.

use clustersim_analysis::model::Model;
use clustersim_analysis::origin::Origin;
use clustersim_protocol::wire::fact::What;
use clustersim_report::{chains, failures};
use clustersim_scenario::{Loaded, Source};
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::record::Record;
use serde_json::{Value, json};

use crate::runs::{for_each, object_name, simulate, simulate_plan};

/// A scenario with a Deployment and a Service for each (name, replicas, behaviour). The first one
/// gets 20 requests per second. `more` replaces fields, and its `pod` those of each pod's spec.
pub fn application(services: &[(&str, u64, Value)], mut more: Value) -> Value {
    let of_pods = more.as_object_mut().and_then(|more| more.remove("pod")).unwrap_or(json!({}));
    let manifests = |(name, replicas, _): &(&str, u64, Value)| {
        let (labels, probe) = (json!({ "app": name }), json!({ "httpGet": { "port": 80 }, "periodSeconds": 2 }));
        let mut pod = json!({ "containers": [{ "name": "main", "image": "app:1", "readinessProbe": probe }] });
        of_pods[*name].as_object().into_iter().flatten().for_each(|(field, value)| pod[field] = value.clone());
        let template = json!({ "metadata": { "labels": labels }, "spec": pod });
        let spec = json!({ "replicas": replicas, "selector": { "matchLabels": labels }, "template": template });
        let service = json!({ "selector": labels, "ports": [{ "port": 80 }] });
        [("apps/v1", "Deployment", spec), ("v1", "Service", service)].map(|(version, kind, spec)| {
            json!({ "manifest": { "apiVersion": version, "kind": kind, "metadata": { "name": name }, "spec": spec } })
        })
    };
    let behaviours: Value = services.iter().map(|(name, _, behaviour)| (*name, behaviour.clone())).collect();
    let mut scenario = json!({
        "version": 1, "name": "calls", "duration": "60s", "initial": "running",
        "cluster": { "nodes": [{ "name": "node", "count": 3, "capacity": { "cpu": 64, "memory": "64Gi" } }] },
        "workload": services.iter().flat_map(manifests).collect::<Vec<_>>(), "behaviours": behaviours,
        "traffic": [{ "service": services[0].0, "rate": "20/s", "start": "5s" }]
    });
    more.as_object().into_iter().flatten().for_each(|(field, value)| scenario[field] = value.clone());
    scenario
}

pub fn load(scenario: &Value) -> Result<Loaded, String> {
    let source = Source { file: "calls.json".to_owned(), text: scenario.to_string().into_bytes(), folder: None };
    clustersim_scenario::load(&source, &[]).map_err(|errors| errors[0].to_string())
}

fn run(services: &[(&str, u64, Value)], more: Value) -> Record {
    simulate_plan(load(&application(services, more)).unwrap_or_else(|error| panic!("{error}")).plan)
}

pub fn calling(hosts: &[&str]) -> Value {
    json!({ "calls": hosts.iter().map(|host| json!({ "host": host })).collect::<Vec<_>>() })
}

/// The requests that were sent in these seconds, and those of them that have failed.
pub fn requests(record: &Record, from: u64, until: u64) -> (u64, u64) {
    record.facts.iter().fold((0, 0), |(all, failed), entry| match entry.fact.what {
        What::Traffic { until: end, sent, ok, .. }
            if (from + 1..=until).contains(&end.since(record.scenario.start).as_secs()) =>
        {
            (all + u64::from(sent), failed + u64::from(sent - ok))
        }
        _ => (all, failed),
    })
}

fn per_cent_ok(record: &Record, from: u64, until: u64) -> u64 {
    let (sent, failed) = requests(record, from, until);
    (sent - failed) * 100 / sent
}

/// The calls to a callee, and those of them that have failed.
fn calls_to(record: &Record, callee: &str) -> (u64, u64) {
    let edges = chains::edges(record);
    let edges = edges.iter().filter(|edge| edge.hop.callee_name() == callee);
    edges.fold((0, 0), |(sent, failed), edge| (sent + edge.sent(), failed + edge.failed()))
}

fn exits(record: &Record, workload: &str) -> usize {
    let exits = record.facts.iter().filter(|entry| matches!(entry.fact.what, What::ContainerExited { .. }));
    exits.filter(|entry| object_name(entry).starts_with(workload)).count()
}

#[test]
fn a_failed_request_has_the_chain_and_the_cause_of_its_deepest_call() {
    let fault = |kind: &str, form: Value| json!({ "faults": [{ "at": "20s", "for": "30s", kind: form }] });
    let becomes = |behaviour: Value| fault("behaviour", json!({ "workload": "db", "becomes": behaviour }));
    let step = |kind: &str, form: Value| json!({ "steps": [{ "at": "20s", kind: form }] });
    let release = step("setImage", json!({ "workload": "db", "image": "app:2" }));
    let slow = json!({ "serviceTime": "3s", "serving": { "concurrency": 1000, "probes": "separate" } });
    let narrow = json!({ "serviceTime": "200ms", "serving": { "concurrency": 1, "queue": 2, "probes": "separate" } });
    let cases = [
        (fault("unready", json!({ "workload": "db" })), "has no ready pod"),
        (fault("freeze", json!({ "nodesOf": ["db"] })), "does not answer in time"),
        (fault("powerLoss", json!({ "nodesOf": ["db"] })), "does not answer in time"),
        (becomes(slow.clone()), "is slow"),
        (becomes(json!({ "errorRate": "50%" })), "answers with errors"),
        (becomes(narrow), "has too many requests"),
        (step("scale", json!({ "workload": "db", "replicas": 0 })), "has no ready pod"),
        (step("delete", json!({ "kind": "Service", "name": "db" })), "has no ready pod"),
        (release, "is slow"),
    ];
    let node = |number: u32| json!({ "nodeSelector": { "kubernetes.io/hostname": format!("node-{number}") } });
    let limited = json!({ "concurrency": 8, "queue": 20, "probes": "separate" });
    for_each(&cases, |(more, trouble)| {
        // With and without kept connections and slots.
        for (keep_alive, serving) in [(0, Value::Null), (2, limited.clone())] {
            let calls =
                |host: &str| json!({ "serving": serving, "calls": [{ "host": host, "keepAlive": keep_alive }] });
            let db = json!({ "images": { "app:2": slow } });
            let mut more = more.clone();
            more["pod"] = json!({ "shop": node(1), "cart": node(2), "db": node(3) });
            let is_kept_open = keep_alive > 0 && more["steps"][0]["delete"].is_object();
            let is_kept_unready = keep_alive > 0 && more["faults"][0]["unready"].is_object();
            let record = run(&[("shop", 2, calls("cart.default")), ("cart", 2, calls("db")), ("db", 1, db)], more);
            if is_kept_open {
                continue;
            }
            let (all, model) = (chains::failed(&record), Model::new(&record));
            let (chain, (_, failed)) = (all.first().expect(trouble), requests(&record, 0, 60));
            assert_eq!(chain.call.path(), "shop -> cart -> db", "{all:#?}");
            assert!(is_kept_unready || chain.call.trouble() == *trouble, "{trouble}: {chain:#?}");
            assert!(chain.requests * 10 >= failed * 9 && failed > 100, "{trouble}: {chain:?} of {failed}");
            assert!(matches!(model.origin(chain.fact), Origin::Fault(0) | Origin::Step(0)), "{trouble}: {chain:?}");
            assert_eq!(failures::unexplained(&record), [], "{trouble}");
        }
    });
}

#[test]
fn three_layers_with_three_attempts_send_27_requests() {
    let retrying = |host: &str| json!({ "calls": [{ "host": host, "retries": { "attempts": 3, "backoff": "1ms" } }] });
    let services = [
        ("a", 1, retrying("b")),
        ("b", 1, retrying("c")),
        ("c", 1, retrying("d")),
        ("d", 1, json!({ "errorRate": "100%" })),
    ];
    let record = run(&services, json!({ "traffic": [{ "service": "a", "rate": "2/s", "start": "5s", "end": "50s" }] }));
    let edges = chains::edges(&record);
    let attempts: u32 = edges[2].periods.iter().map(|(_, calls)| calls.sent + calls.retries).sum();
    assert_eq!(u64::from(attempts), 27 * requests(&record, 0, 60).0);
}

#[test]
fn a_caller_holds_its_slot_but_no_core_while_it_waits() {
    let answered = |concurrency: u32, call: Value| {
        let serving = json!({ "concurrency": concurrency, "queue": 0, "probes": "separate" });
        let web = json!({ "serviceTime": "100us", "serving": serving, "calls": [call] });
        let traffic = json!([{ "service": "web", "rate": "200/s", "start": "5s", "timeout": "2s" }]);
        let more = json!({ "duration": "30s", "external": { "db.example": { "latency": "1s" } }, "traffic": traffic });
        per_cent_ok(&run(&[("web", 1, web)], more), 6, 26)
    };
    assert!((4..=5).contains(&answered(10, json!({ "host": "db.example" }))), "10 of 200 requests");
    assert_eq!(answered(300, json!({ "host": "db.example" })), 100);
    assert_eq!(answered(30, json!({ "host": "db.example", "optional": true, "timeout": "50ms" })), 100);
    assert_eq!(answered(30, json!({ "host": "db.example", "optional": true, "maxConcurrent": 10 })), 100);
}

#[test]
fn calls_per_request_are_a_mean_and_a_cycle_ends() {
    let calls = json!([
        { "host": "often", "perRequest": 2.5 }, { "host": "rare.default.svc.cluster.local", "perRequest": 0.2 },
        { "host": "misspelt", "optional": true }
    ]);
    let record =
        run(&[("web", 1, json!({ "calls": calls })), ("often", 1, json!({})), ("rare", 1, json!({}))], json!({}));
    let (sent, failed) = requests(&record, 0, 60);
    let share = |callee: &str| (calls_to(&record, callee).0 * 10 + sent / 2) / sent;
    assert_eq!((failed, share("often"), share("rare"), share("misspelt")), (0, 25, 2, 10));
    assert_eq!(calls_to(&record, "misspelt").0, calls_to(&record, "misspelt").1);
    let traffic = json!([{ "service": "a", "rate": "20/s", "start": "5s", "end": "50s" }]);
    let record = run(&[("a", 2, calling(&["b"])), ("b", 2, calling(&["a"]))], json!({ "traffic": traffic }));
    assert_eq!([calls_to(&record, "a"), calls_to(&record, "b")], [requests(&record, 0, 60); 2]);
}

#[test]
fn a_fault_that_changes_a_behaviour_keeps_its_calls_and_a_sidecar_makes_none() {
    let containers = json!([{ "name": "proxy", "image": "proxy:1" }, { "name": "main", "image": "app:1" }]);
    let faults = json!([
        { "at": "10s", "behaviour": { "workload": "web", "becomes": { "serviceTime": "1ms" } } },
        { "at": "20s", "external": { "host": "db.example", "down": "refused" } }
    ]);
    let more =
        json!({ "pod": { "web": { "containers": containers } }, "external": { "db.example": {} }, "faults": faults });
    let record = run(&[("web", 1, json!({ "containers": { "main": calling(&["db.example"]) } }))], more);
    assert_eq!((per_cent_ok(&record, 5, 19), per_cent_ok(&record, 21, 58)), (100, 0));
}

/// Measured with Envoy 1.40.
#[test]
fn outlier_detection_ejects_as_envoy_does() {
    let failed = |pods: u64, bad: u64, most: &str| {
        let traffic =
            json!([{ "service": "web", "rate": "30/s", "start": "5s", "outlierDetection": { "maxEjected": most } }]);
        let pod = json!({ "web": { "containers": [{ "name": "main", "image": "app:1" }] } });
        let faults = json!([{ "at": "1s", "unready": { "workload": "web", "count": bad } }]);
        let more = json!({ "duration": "100s", "traffic": traffic, "pod": pod, "faults": faults });
        requests(&run(&[("web", pods, json!({}))], more), 0, 100).1
    };
    assert_eq!(failed(10, 1, "10%"), 10, "five errors, 30 s out, five more, 60 s out");
    assert!((850..1_050).contains(&failed(3, 1, "10%")), "one of three is more than 10 %");
    assert_eq!(failed(3, 1, "100%"), 10);
    assert!(failed(3, 2, "100%") > 1_700, "with fewer than half of the pods, it uses all");
}

#[test]
fn containers_wait_or_exit_for_what_they_need() {
    let init = json!({ "initContainers": [{ "name": "wait", "image": "tools:1" }] });
    let main = json!({ "name": "main", "image": "app:1", "readinessProbe": { "httpGet": { "port": 80 } } });
    let pair = json!({ "containers": [main, { "name": "proxy", "image": "proxy:1" }] });
    let services = [
        ("db", 1, json!({ "readyAfter": "40s" })),
        ("init", 1, json!({ "containers": { "wait": { "needs": [{ "host": "db" }] } } })),
        ("waits", 1, json!({ "needs": [{ "host": "db", "for": ["start"] }] })),
        ("exits", 1, json!({ "needs": [{ "host": "db", "exitsAfter": "5s" }] })),
        (
            "meshed",
            1,
            json!({ "needs": [{ "container": "proxy" }], "containers": { "proxy": { "readyAfter": "40s" } } }),
        ),
        ("free", 1, json!({})),
    ];
    let more = json!({ "initial": "empty", "duration": "2m", "traffic": [], "pod": { "init": init, "meshed": pair } });
    let record = run(&services, more);
    let ready = |workload: &str| {
        let ready = record.facts.iter().filter(|entry| matches!(entry.fact.what, What::PodReady { ready: true, .. }));
        ready
            .filter(|entry| object_name(entry).starts_with(workload))
            .map(|entry| entry.at)
            .next_back()
            .expect(workload)
    };
    assert!(ready("free") < ready("db"));
    for workload in ["init", "waits"] {
        assert!(ready(workload) > ready("db") && ready(workload).since(ready("db")).as_secs() < 10, "{workload}");
    }
    assert!(ready("meshed").since(record.scenario.start).as_secs() >= 40);
    assert!(exits(&record, "exits") >= 2 && exits(&record, "waits") == 0);
    let hindered = record.facts.iter().filter(|entry| object_name(entry).starts_with("init"));
    assert!(hindered.map(|it| it.fact.what.to_string()).any(|it| it.contains("it needs db, which has no ready pod")));
}

#[test]
fn an_exit_for_a_need_and_a_misspelt_host_lead_back_to_their_steps() {
    let misspelt = json!({ "images": { "app:2": calling(&["dbb"]) } });
    for (web, step, expected) in [
        (
            json!({ "needs": [{ "host": "db", "exitsAfter": "5s" }] }),
            json!({ "at": "20s", "scale": { "workload": "db", "replicas": 0 } }),
            "web calls db, which has no ready pod",
        ),
        (
            misspelt,
            json!({ "at": "20s", "setImage": { "workload": "web", "image": "app:2" } }),
            "web calls dbb, which does not exist",
        ),
    ] {
        let record = run(&[("web", 2, web), ("db", 1, json!({}))], json!({ "steps": [step] }));
        let chain = chains::failed(&record).into_iter().next().expect(expected);
        assert_eq!(
            (chain.call.to_string().as_str(), Model::new(&record).origin(chain.fact)),
            (expected, Origin::Step(0))
        );
    }
}

#[test]
fn needs_in_a_cycle_run_while_warm_and_never_start_cold() {
    let needing = |host: &str| json!({ "needs": [{ "host": host }] });
    let services = [("a", 1, needing("b")), ("b", 1, needing("a")), ("c", 1, needing("a"))];
    let warnings = load(&application(&services, json!({}))).unwrap().warnings;
    assert!(warnings.iter().any(|it| it.message.starts_with("the needs of a, b form a cycle")), "{warnings:?}");
    assert_eq!(per_cent_ok(&run(&services, json!({})), 5, 58), 100);
    assert_eq!(per_cent_ok(&run(&services, json!({ "initial": "empty" })), 5, 58), 0);
}

#[test]
fn load_follows_a_curve_and_reaches_the_autoscaler_of_a_callee() {
    let curve = json!([{ "at": "20s", "rate": 0 }, { "at": "60s", "rate": 200 }, { "at": "80s", "rate": 100 }]);
    let worker = json!({ "cpu": { "perRequest": { "each": "10m" } } });
    let web = json!({ "calls": [{ "host": "worker", "perRequest": 3 }] });
    let more = json!({ "duration": "8m", "traffic": [{ "service": "web", "curve": curve }] });
    let mut scenario = application(&[("web", 1, web), ("worker", 1, worker)], more);
    let target = json!({ "type": "AverageValue", "averageValue": "500m" });
    scenario["workload"].as_array_mut().unwrap().push(json!({ "manifest": {
        "apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler", "metadata": { "name": "worker" },
        "spec": {
            "scaleTargetRef": { "apiVersion": "apps/v1", "kind": "Deployment", "name": "worker" }, "maxReplicas": 20,
            "metrics": [{ "type": "Resource", "resource": { "name": "cpu", "target": target } }]
        }
    } }));
    let record = simulate_plan(load(&scenario).unwrap().plan);
    for (from, until, expected) in [(0, 20, 0), (20, 40, 1_000), (40, 60, 3_000), (60, 80, 3_000), (80, 180, 10_000)] {
        let sent = requests(&record, from, until).0;
        assert!(sent.abs_diff(expected) * 10 <= expected, "{sent} from {from} s");
    }
    let wanted = record.facts.iter().rev().find_map(|entry| match entry.fact.what {
        What::Autoscaled { wanted, .. } => Some(wanted),
        _ => None,
    });
    assert!(matches!(wanted, Some(6 | 7)), "300 calls of 10m need six pods of 500m: {wanted:?}");
}

#[test]
fn mistakes_are_reported() {
    let said = |behaviour: Value, more: Value| match load(&application(
        &[("web", 1, behaviour), ("cart", 1, json!({}))],
        more,
    )) {
        Ok(loaded) => loaded.warnings.iter().map(|it| format!("warning: {}", it.message)).collect(),
        Err(error) => error,
    };
    let need = |need: Value| json!({ "needs": [need] });
    let curve = |points: Value| json!({ "traffic": [{ "service": "web", "curve": points }] });
    for (behaviour, more, expected) in [
        (calling(&["carts"]), json!({}), "warning: no Service and no entry of \"external\" has this name"),
        (calling(&["http://cart:80"]), json!({}), "is no name of a host"),
        (json!({ "calls": [{ "host": "cart", "perRequest": 0 }] }), json!({}), "0.001 to 100"),
        (json!({ "calls": [{ "host": "cart", "timeout": "0s" }] }), json!({}), "the time is zero"),
        (need(json!({})), json!({}), "what is needed"),
        (need(json!({ "container": "proxy" })), json!({}), "proxy"),
        (need(json!({ "host": "cart", "for": ["running"] })), json!({}), "has no effect"),
        (need(json!({ "host": "cart", "for": ["livenessProbe"] })), json!({}), "has no livenessProbe"),
        (json!({}), json!({ "faults": [{ "at": "1s", "external": { "host": "db" } }] }), "faults[0].external.host"),
        (json!({}), curve(json!([])), "no requests"),
        (json!({}), curve(json!([{ "at": "2s", "rate": 1 }, { "at": "1s", "rate": 1 }])), "not later"),
    ] {
        let said: String = said(behaviour, more);
        assert!(said.contains(expected), "{expected}: {said}");
    }
}

/// One server with four slots of 100 ms stops for 5 s. The ranges are the per cent of requests that
/// succeed in each 10 s from then on; they hold those of three runs with Envoy 1.40.
#[test]
fn a_retry_storm_goes_as_with_envoy() {
    let thrice = json!({ "attempts": 3 });
    type Ranges = &'static [(u64, u64)];
    let rows: [(u32, Value, Ranges); 4] = [
        (28, Value::Null, &[(0, 2), (40, 85), (99, 100)]),
        (28, thrice.clone(), &[(0, 2); 8]),
        (10, thrice, &[(0, 15), (15, 100), (99, 100)]),
        (28, json!({ "attempts": 3, "budget": "20%" }), &[(0, 2), (0, 2), (0, 70), (85, 100)]),
    ];
    for_each(&rows, |(rate, retries, expected)| {
        let serving = json!({ "concurrency": 4, "queue": 1_000_000, "probes": "separate" });
        let server = ("server", 1, json!({ "serviceTime": "100ms", "serving": serving }));
        let node = |number: u32| json!({ "nodeSelector": { "kubernetes.io/hostname": format!("node-{number}") } });
        let more = |traffic: Value| {
            let faults =
                json!([{ "at": "20s", "for": "5s", "slowMachine": { "on": { "nodes": ["node-1"] }, "cpu": "0.1%" } }]);
            json!({ "duration": "110s", "traffic": [traffic], "faults": faults, "pod": { "server": node(1), "proxy": node(2) } })
        };
        // The client of `traffic` and that of a pod are the same model.
        let direct = json!({ "service": "server", "rate": rate, "start": "5s", "retries": retries });
        let call = json!({ "host": "server", "timeout": "1s", "retries": retries });
        let proxy = ("proxy", 1, json!({ "serviceTime": "0s", "calls": [call] }));
        let proxied = json!({ "service": "proxy", "rate": rate, "start": "5s", "timeout": "10s" });
        for record in [run(std::slice::from_ref(&server), more(direct)), run(&[proxy, server], more(proxied))] {
            let seen: Vec<u64> = (2..10).map(|tenth| per_cent_ok(&record, tenth * 10, tenth * 10 + 10)).collect();
            let holds = seen.iter().zip(*expected).all(|(seen, (low, high))| (low..=high).contains(&seen));
            assert!(holds, "{rate}/s, {retries}: {seen:?}");
        }
    });
}

#[test]
fn each_teaching_scenario_has_its_harm_and_its_remedy() {
    let failed = |record: &Record| {
        let traffic = Model::new(record).traffic;
        let harmed = traffic.iter().find(|it| ["fragile", "plain", "trusting"].contains(&it.service.name()));
        harmed.map_or(0, |traffic| traffic.sum(|bucket| bucket.failed()))
    };
    let both = |name: &str, remedy: &str| [&[][..], &[remedy]].map(|sets| simulate(name, 1, sets, Options::default()));
    let [harm, cured] = both("probes-ask-database", r#"behaviours.fragile.needs[0].for=["readinessProbe"]"#);
    assert!(exits(&harm, "fragile") >= 9 && exits(&cured, "fragile") == 0);
    assert_eq!(failures::unexplained(&harm), []);
    let chain = chains::failed(&harm).remove(0);
    assert!(chain.seconds > 240 && chain.call.path() == "fragile -> database", "probes go on with a chain: {chain:?}");
    let [harm, cured] = both("late-endpoints", "traffic[0].outlierDetection.maxEjected=50%");
    assert!((400..=1000).contains(&failed(&harm)) && failed(&cured) <= 15, "{} and {}", failed(&harm), failed(&cured));
    let [harm, cured] = both("slow-callee", "behaviours.trusting.calls[1].timeout=150ms");
    assert!(failed(&harm) > 5_000 && failed(&cured) == 0, "{} and {}", failed(&harm), failed(&cured));
    assert_eq!(chains::failed(&harm)[0].call.path(), "trusting -> suggestions -> ranking.example.com");
    assert_eq!(
        failures::by_origin(&Model::new(&harm)).len(),
        1,
        "also the failures just after the fault are due to it"
    );
}

#[test]
fn a_running_cluster_answers_its_first_request() {
    for behaviour in [json!({}), calling(&["db"])] {
        let traffic = json!({ "traffic": [{ "service": "web", "rate": "50/s" }] });
        let (sent, failed) = requests(&run(&[("web", 2, behaviour), ("db", 1, json!({}))], traffic), 0, 3);
        assert!(sent > 100 && failed == 0, "{failed} of {sent}");
    }
}

#[test]
fn what_keeps_an_outage_going_is_its_cause_from_then_on() {
    let crash = json!({ "at": "10s", "containerCrash": { "workload": "web" } });
    let pulls = json!({ "web": { "containers": [{ "name": "main", "image": "app:1", "imagePullPolicy": "Always" }] } });
    let waits = json!({ "needs": [{ "host": "nfs.test", "for": ["start"], "exitsAfter": "2s" }] });
    for (behaviour, fault) in
        [(waits, json!({ "external": { "host": "nfs.test" } })), (json!({}), json!({ "registryDown": true }))]
    {
        let faults = [crate::webhooks::with(json!({ "at": "5s" }), fault), crash.clone()];
        let record =
            run(&[("web", 1, behaviour)], json!({ "faults": faults, "pod": pulls, "external": { "nfs.test": {} } }));
        let model = Model::new(&record);
        let last = record.facts.iter().rposition(|it| matches!(it.fact.what, What::Traffic { .. })).unwrap();
        assert_eq!((per_cent_ok(&record, 15, 60), model.origin(last)), (0, Origin::Fault(0)));
    }
}

#[test]
fn the_same_needs_let_the_same_services_start_in_compose_and_in_a_cluster() {
    const NAMES: [&str; 5] = ["a", "b", "c", "d", "e"];
    let outcomes = crate::runs::for_seeds(12, |seed| {
        let mut stream = clustersim_base::random::Seed(seed).stream("needs");
        let needs = NAMES.map(|own| Vec::from_iter(NAMES.into_iter().filter(|it| *it != own && stream.chance(0.2))));
        let ready_after = NAMES.map(|_| if stream.chance(0.15) { "1h" } else { "2s" });
        let of_pod = |at: usize| {
            let needs: Value = needs[at].iter().map(|host| json!({ "host": host })).collect();
            (NAMES[at], 1, json!({ "needs": needs, "readyAfter": ready_after[at] }))
        };
        let record = run(&[0, 1, 2, 3, 4].map(of_pod), json!({ "initial": "empty", "traffic": [] }));
        crate::runs::write_some_reports(&record);
        let ready = record.facts.iter().filter(|it| matches!(it.fact.what, What::PodReady { ready: true, .. }));
        let in_cluster = NAMES.map(|name| ready.clone().any(|it| object_name(it).starts_with(name)));

        let of_container = |at: usize| {
            (NAMES[at], json!({ "image": "app:1", "x-sim": { "needs": needs[at], "readyAfter": ready_after[at] } }))
        };
        let (folder, services) = (tempfile::tempdir().unwrap(), (0..5).map(of_container).collect::<Value>());
        std::fs::write(folder.path().join("compose.yaml"), json!({ "services": services }).to_string()).unwrap();
        let output = crate::program::sim(
            folder.path(),
            &["run", "compose.yaml", "--json", "--no-output", "--set", "duration=1m"],
        );
        let summary: Value = serde_json::from_slice(&output.stdout).unwrap();
        let of = |name: &str| summary["services"].as_array().unwrap().iter().find(|it| it["name"] == name).unwrap();
        assert_eq!(NAMES.map(|name| of(name)["containers"][0]["ready"].is_number()), in_cluster, "{needs:?}");
        in_cluster
    });
    assert!([true, false].iter().all(|starts| outcomes.concat().contains(starts)));
}

#[test]
fn the_summary_says_why_the_successor_of_the_last_pod_waits() {
    let scale = |at: &str, replicas: u32| json!({ "at": at, "scale": { "workload": "db", "replicas": replicas } });
    let cordon = |node: &str| json!({ "at": "5s", "cordon": node });
    let steps = json!([cordon("node-1"), cordon("node-2"), cordon("node-3"), scale("10s", 0), scale("15s", 1)]);
    let traffic = json!([{ "service": "web", "rate": "1/s" }]);
    let record =
        run(&[("web", 1, calling(&["db"])), ("db", 1, json!({}))], json!({ "steps": steps, "traffic": traffic }));
    let text = clustersim_report::summary::summary(&clustersim_report::Report::new(&record), false);
    assert!(text.lines().any(|line| line.contains("failed because") && line.contains("cordoned")), "{text}");
    // A third of the seconds have no request.
    assert!((45..=50).contains(&chains::failed(&record)[0].seconds), "{text}");
}
