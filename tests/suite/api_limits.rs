//! The limits of the control plane, and pods as its clients. `tests/upstream-types/loads.py`
//! compares the costs with those of a real server.

use std::collections::BTreeSet;

use clustersim_analysis::metrics::HarmKind;
use clustersim_base::Duration;
use clustersim_protocol::wire::Hindrance;
use clustersim_protocol::wire::fact::What;
use clustersim_protocol::wire::load::{ApiVerb, RequestTally};
use clustersim_report::{Report, text};
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::record::{Entry, Record};
use serde_json::{Value, json};

use crate::convergence::generator::Dice;
use crate::program::{complaints, sim, status};
use crate::runs::{self, effort, for_each, for_seeds};

/// Has the Deployments `agent` and `operator`. The operator holds a Lease.
const CLUSTER: &str = "tests/incidents/operator-loses-lease.yaml";

fn settings(fields: &Value) -> Vec<String> {
    let own = fields.as_object().unwrap().iter().map(|(path, value)| format!("{path}={value}"));
    ["faults=[]".to_owned()].into_iter().chain(own).collect()
}

fn simulate_with(seed: u64, fields: &Value, options: Options) -> Record {
    runs::simulate(CLUSTER, seed, &Vec::from_iter(settings(fields).iter().map(String::as_str)), options)
}

fn simulate(fields: Value) -> Record {
    simulate_with(1, &fields, Options::default())
}

fn summary(record: &Record) -> String {
    text::summary(&Report::new(record), false)
}

#[track_caller]
fn assert_says(record: &Record, words: &str) {
    let summary = summary(record);
    assert!(summary.contains(words), "no {words:?} in:\n{summary}");
}

fn has_harm(record: &Record, kind: HarmKind, subject: &str) -> bool {
    Report::new(record).answer().all().any(|harm| harm.kind == kind && harm.subject == subject)
}

fn tally<'r>(record: &'r Record, client: &str, verb: ApiVerb) -> &'r RequestTally {
    let mut all = record.ending.api_requests.iter();
    &all.find(|(class, _)| *class.client == *client && class.verb == verb).expect("the client has sent this").1
}

/// The agent lists 25 MB again and again, 400 times at once.
fn flood() -> Value {
    let lists = json!({ "api": [{ "list": "pods", "every": "0s", "concurrency": 400 }] });
    json!({
        "duration": "1m",
        "cluster.controlPlane": { "cores": 2, "apiServers": 1 },
        "cluster.stored": [{ "resource": "pods", "count": 5000, "size": "5k" }],
        "faults": [{ "at": "5s", "behaviour": { "workload": "agent", "becomes": lists } }],
    })
}

#[test]
fn a_flood_fills_its_own_level_and_spares_the_others() {
    let record = simulate(flood());
    assert_says(&record, "of seats in the level workload-low under the requests of default/agent to list pods");
    let (agent, scheduler) =
        (tally(&record, "default/agent", ApiVerb::List), tally(&record, "the scheduler", ApiVerb::Update));
    assert_eq!((&*agent.level, &*scheduler.level), ("workload-low", "leader-election"));
    assert!(agent.refused > 0 && scheduler.refused == 0, "{agent:?}\n{scheduler:?}");
    assert!(has_harm(&record, HarmKind::LeaderlessSeconds, "default/operator"), "{}", summary(&record));
}

#[test]
fn a_level_for_the_lists_of_a_flood_saves_the_leases_of_its_neighbours() {
    let manifest = |kind: &str, spec: Value| {
        json!({ "manifest": { "apiVersion": "flowcontrol.apiserver.k8s.io/v1", "kind": kind,
            "metadata": { "name": "lists" }, "spec": spec } })
    };
    let limited = json!({ "nominalConcurrencyShares": 5, "borrowingLimitPercent": 0,
        "limitResponse": { "type": "Reject" } });
    let rule = json!({
        "subjects": [{ "kind": "ServiceAccount", "serviceAccount": { "namespace": "default", "name": "*" } }],
        "resourceRules": [{ "verbs": ["list"], "apiGroups": ["*"], "resources": ["*"], "clusterScope": true }],
    });
    let schema =
        json!({ "matchingPrecedence": 1000, "priorityLevelConfiguration": { "name": "lists" }, "rules": [rule] });
    let mut sets = settings(&flood());
    sets.push(format!("workload[+]={}", manifest("FlowSchema", schema)));
    sets.push(format!(
        "workload[+]={}",
        manifest("PriorityLevelConfiguration", json!({ "type": "Limited", "limited": limited }))
    ));
    let loaded = runs::load(CLUSTER, &Vec::from_iter(sets.iter().map(String::as_str)));
    assert!(loaded.warnings.is_empty(), "{:?}", loaded.warnings);
    let record = runs::simulate_plan(loaded.plan);
    assert_eq!(&*tally(&record, "default/agent", ApiVerb::List).level, "lists");
    assert_eq!(tally(&record, "default/operator", ApiVerb::Update).refused, 0);
    assert!(!has_harm(&record, HarmKind::LeaderlessSeconds, "default/operator"), "{}", summary(&record));
}

/// The figures are those of KEP-3157: 16 informers of 400 MB have killed a server, unless they
/// were streamed.
#[test]
fn lists_from_etcd_kill_a_server_that_survives_them_as_streams() {
    for (from, kills) in [("etcd", true), ("cache", false)] {
        let informers = json!({ "apiUser": "admin", "api": [{ "watch": "secrets", "from": from, "concurrency": 16 }] });
        let record = simulate(json!({
            "cluster.controlPlane": { "cores": 8, "memory": "16Gi", "apiServers": 1 },
            "cluster.stored": [{ "resource": "secrets", "count": 400, "size": "1M" }],
            "faults": [{ "at": "10s", "behaviour": { "workload": "agent", "becomes": informers } }],
        }));
        assert_eq!(has_harm(&record, HarmKind::ApiServerKills, ""), kills, "{}", summary(&record));
        if kills {
            assert_says(&record, "ran out of memory");
            assert_says(&record, "the requests of default/agent to list secrets");
        }
    }
}

#[test]
fn slow_servers_are_overloaded_by_heartbeats_alone() {
    let slow = json!({ "at": "10s", "slowMachine": { "on": { "components": ["apiserver-1", "apiserver-2"] }, "cpu": "0.1%" } });
    let record = simulate(json!({ "cluster.nodes[0].count": 30, "faults": [slow] }));
    assert_says(&record, "ran out of CPU");
}

/// The figures are those of gardener/etcd-backup-restore#1061.
#[test]
fn the_defragmentation_of_a_large_store_costs_the_leaders_their_leases() {
    for (count, is_lost) in [(21_000, true), (500, false)] {
        let record = simulate(json!({
            "cluster.stored": [{ "resource": "secrets", "count": count, "size": "100k" }],
            "cluster.timings.etcd.quotaBackendBytes": 8_000_000_000u64,
            "steps": [{ "at": "20s", "etcdDefrag": true }],
        }));
        let has_lost = record.facts.iter().any(|entry| entry.fact.what == What::StoppedLeading);
        assert_eq!(has_lost, is_lost, "{}", summary(&record));
        if is_lost {
            assert_says(&record, "defragment");
        }
    }
}

#[test]
fn the_api_is_away_for_pods_until_a_restarted_server_has_filled_its_caches() {
    let need = json!({ "host": "kubernetes.default.svc", "exitsAfter": "20s" });
    for (count, is_harmed) in [(2_000_000, true), (1_000, false)] {
        let record = simulate(json!({
            "duration": "5m",
            "cluster.controlPlane": { "memory": "256Gi", "apiServers": 1 },
            "cluster.stored": [{ "resource": "reports", "count": count, "size": "500" }],
            "behaviours.agent.needs": [need],
            "faults": [{ "at": "2m", "for": "1s", "kill": ["apiserver-1"] }],
        }));
        let is_exit = |entry: &&Entry| matches!(entry.fact.what, What::ContainerExited { .. });
        let has_exited = record.facts.iter().filter(is_exit).any(|it| runs::object_name(it).starts_with("agent-"));
        assert_eq!(has_exited, is_harmed, "{}", summary(&record));
    }
}

#[test]
fn leases_and_informers_cost_nothing_in_quiet_time() {
    let record = simulate(json!({ "duration": "30d", "behaviours.operator.api": [{ "watch": "pods" }] }));
    assert_says(&record, "no harm found");
    assert_says(&record, "each API server has 4 cores");
    assert!(record.counts.events < 20_000, "{}", record.counts.events);
}

#[test]
fn a_lease_is_lost_in_the_same_outages_with_and_without_sleep() {
    let faults = [
        json!({ "kill": ["apiserver-1", "apiserver-2"] }),
        json!({ "pause": ["apiserver-1", "apiserver-2"] }),
        json!({ "kill": ["etcd-1", "etcd-2"] }),
        json!({ "partition": { "from": { "nodes": ["worker-1", "worker-2"] } } }),
    ];
    for_each(&faults, |fault| {
        for (lasts, is_lost) in [("2s", false), ("30s", true)] {
            let mut fault = fault.clone();
            (fault["at"], fault["for"]) = ("5m".into(), lasts.into());
            for exact in [false, true] {
                let fields = json!({ "duration": "7m", "faults": [fault] });
                let record = simulate_with(1, &fields, Options { exact, ..Options::default() });
                let has_lost = has_harm(&record, HarmKind::LeaderlessSeconds, "default/operator");
                assert_eq!(has_lost, is_lost, "{fault}, exact: {exact}\n{}", summary(&record));
            }
        }
    });
}

#[test]
fn an_outage_from_the_first_second_costs_the_leader_its_lease() {
    let record = simulate(json!({ "faults": [{ "at": "0s", "for": "1m", "kill": ["apiserver-1", "apiserver-2"] }] }));
    assert!(has_harm(&record, HarmKind::LeaderlessSeconds, "default/operator"), "{}", summary(&record));
}

#[test]
fn a_frozen_leader_that_was_replaced_leaves_no_gap_when_it_exits() {
    let freeze = |at: &str, node: &str| json!({ "at": at, "for": "35s", "freeze": { "nodes": [node] } });
    let record = simulate(json!({
        "duration": "4m",
        "workload[deployment/operator].spec.replicas": 4,
        "faults": [freeze("30s", "worker-1"), freeze("100s", "worker-2")],
    }));
    let is_loss = |what: &What| matches!(what, What::Hindered { by: Hindrance::LostLease { .. }, .. });
    assert!(record.facts.iter().any(|entry| is_loss(&entry.fact.what)));
    assert!(!has_harm(&record, HarmKind::LeaderlessSeconds, "default/operator"), "{}", summary(&record));
}

#[test]
fn a_loop_of_kills_has_the_same_harms_with_and_without_sleep() {
    let [sleeping, exact] = [false, true].map(|exact| {
        let record = runs::simulate("api-overload", 2, &[], Options { exact, ..Options::default() });
        let report = Report::new(&record);
        let harms = report.answer().harms.iter().map(|harm| (harm.kind, harm.subject.clone()));
        (record.held(), BTreeSet::from_iter(harms))
    });
    assert!(sleeping.0);
    assert_eq!(sleeping, exact);
}

/// The real control plane took 8.1 s, and 0.8 s with the higher rate. Only it was measured, so the
/// kubelets send no statuses here.
#[test]
fn five_hundred_pods_are_bound_about_as_fast_as_on_real_servers() {
    let kubelets = Vec::from_iter((1..=5).map(|node| format!("kubelet-worker-{node}")));
    for (rate, real) in [(50, 8.1), (5000, 0.8)] {
        let record = simulate(json!({
            "duration": "30s",
            "cluster.nodes[0].count": 5,
            "faults": [{ "at": "9s", "pause": kubelets }],
            "cluster.controlPlane": { "cores": 2, "apiServers": 1, "etcd": 1 },
            "cluster.timings.controllerManager": { "clientQps": "5000/s", "clientBurst": 5000 },
            "cluster.timings.scheduler": { "clientQps": format!("{rate}/s"), "clientBurst": 2 * rate },
            "steps": [{ "at": "10s", "scale": { "workload": "agent", "replicas": 501 } }],
        }));
        let is_binding = |what: &What| matches!(what, What::PodBound { .. });
        let last = record.facts.iter().rfind(|entry| is_binding(&entry.fact.what)).unwrap();
        let seconds = last.at.since(record.scenario.start + Duration::from_secs(10)).as_secs_f64();
        assert!((real / 2.0..real * 2.0).contains(&seconds), "{seconds} s at {rate}/s");
    }
}

fn drawn(seed: u64) -> Value {
    let mut dice = Dice::new(seed, "load on the API");
    let mut requests = Vec::new();
    for _ in 0..dice.pick(&[1, 2, 3]) {
        let resource = dice.pick(&["pods", "secrets", "reports"]);
        let mut request = dice.pick(&[
            json!({ "list": resource, "every": "1s", "from": "etcd" }),
            json!({ "list": resource, "every": "0s", "timeout": "2s" }),
            json!({ "list": resource, "at": "start", "scope": "node" }),
            json!({ "watch": resource }),
            json!({ "watch": resource, "streamed": false }),
            json!({ "get": resource, "every": "2s" }),
            json!({ "write": resource, "every": "5s", "size": "20k" }),
        ]);
        request["concurrency"] = dice.pick(&[1, 10, 60]).into();
        requests.push(request);
    }
    let mut fault = dice.pick(&[
        json!({ "kill": ["apiserver-1"] }),
        json!({ "pause": ["apiserver-2"] }),
        json!({ "kill": ["etcd-leader"] }),
        json!({ "powerLoss": { "nodes": ["worker-1"] } }),
        json!({ "slowMachine": { "on": { "components": ["apiserver-1", "apiserver-2"] }, "cpu": "5%" } }),
    ]);
    (fault["at"], fault["for"]) = ("25s".into(), "15s".into());
    let stored = ["pods", "secrets", "reports.example.com"].map(|resource| {
        json!({ "resource": resource, "count": dice.pick(&[1000, 10_000]), "size": "10k", "rewritten": "2/s" })
    });
    json!({
        "duration": "80s",
        "cluster.controlPlane":
            { "cores": dice.pick(&[1, 4]), "memory": dice.pick(&["3Gi", "16Gi"]), "seats": dice.pick(&[30, 600]) },
        "cluster.stored": stored,
        "behaviours.agent": { "api": requests, "apiUser": dice.pick(&["admin", "serviceAccount"]) },
        "steps": [{ "at": "10s", "restart": { "workload": "agent" } }],
        "faults": [fault],
    })
}

#[test]
fn random_loads_repeat_exactly_and_no_refusal_goes_untold() {
    for_seeds(effort(8, 200), |seed| {
        let fields = drawn(seed);
        let record = simulate_with(seed, &fields, Options { check_full: true, ..Options::default() });
        let again = simulate_with(seed, &fields, Options { check_full: true, codec: true, ..Options::default() });
        assert_eq!((record.digest, summary(&record)), (again.digest, summary(&again)), "seed {seed}: {fields}");
        runs::write_some_reports(&record);
        if record.ending.api_requests.iter().any(|(_, tally)| tally.refused > 0) {
            assert_says(&record, "got 429");
        }
        let cores = fields["cluster.controlPlane"]["cores"].as_f64().unwrap();
        let used: f64 = record.ending.api_requests.iter().map(|(_, tally)| tally.cpu.as_secs_f64()).sum();
        assert!(used <= 2.0 * cores * 80.0, "seed {seed}: two servers have used {used} s: {fields}");
    });
}

#[test]
fn wrong_requests_are_refused_with_their_place() {
    let source = clustersim_scenario::find(CLUSTER).unwrap();
    for (behaviour, words) in [
        (json!({ "api": [{ "list": "secret" }] }), "did you mean \"secrets\""),
        (json!({ "api": [{ "list": "pods", "get": "pods" }] }), "behaviours.agent.api[0]"),
        (json!({ "api": [{ "watch": "pods", "every": "1s" }] }), "api[0].every: a watch begins once"),
        (json!({ "api": [{ "write": "pods", "size": "4Mi" }] }), "at most 3Mi"),
        (json!({ "lease": { "retryPeriod": "1s" } }), "the container holds no Lease"),
        (json!({ "leaderElection": true, "lease": { "renewDeadline": "1m" } }), "behaviours.agent.lease"),
    ] {
        let errors = clustersim_scenario::check(&source, &[format!("behaviours.agent={behaviour}")]).unwrap_err();
        assert!(errors[0].to_string().contains(words), "{behaviour}: {}", errors[0]);
    }
}

#[test]
fn a_server_without_the_memory_to_start_is_refused() {
    let source = clustersim_scenario::find(CLUSTER).unwrap();
    let errors = clustersim_scenario::check(&source, &["cluster.controlPlane.memory=16Mi".to_owned()]).unwrap_err();
    assert!(errors[0].to_string().contains("memory: an idle API server needs 320 MB"), "{}", errors[0]);
}

#[test]
fn a_real_run_refuses_the_clients_that_it_would_lack() {
    let output = sim(".", &["validate", CLUSTER, "--no-output"]);
    assert_eq!(status(&output), 2);
    assert!(complaints(&output).contains("\"leaderElection\" and"), "{}", complaints(&output));
}
