//! The cloud: prices, limits and faults, and what reports say about its machines.
//!
//! The scenario has two nodes with room for six pods. It needs a third node from 10 s to 5 min.

use std::fs;

use clustersim_protocol::wire::scaling::{Need, Price, Refusal, Removal, Scaling};
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::engine::record::{Record, Time, What};
use clustersim_simulator::host::sim;
use serde_json::{Value, json};

use crate::program::isolated;
use crate::runs::simulate_plan;
use crate::{runs, transcript};

const SCENARIO: &str = "tests/planted/cloud.json";

/// `sets` has the paths and values of settings.
fn load(sets: Value) -> Result<Plan, String> {
    let sets = sets.as_object().unwrap().iter().map(|(path, value)| format!("{path}={value}"));
    let sets: Vec<String> = ["faults=[]".to_owned()].into_iter().chain(sets).collect();
    let loaded = clustersim_scenario::load(&clustersim_scenario::find(SCENARIO).unwrap(), &sets);
    loaded.map(|loaded| loaded.plan).map_err(|errors| errors[0].to_string())
}

fn with_settings(sets: Value) -> Record {
    simulate_plan(load(sets).unwrap())
}

fn refusals(record: &Record) -> Vec<Refusal> {
    let facts = record.facts.iter().filter_map(|entry| entry.fact.what.scaling());
    facts.filter_map(|it| if let Scaling::Refused { why, .. } = it { Some(*why) } else { None }).collect()
}

fn output(arguments: &[&str]) -> String {
    let output = isolated(".", arguments).output().unwrap();
    assert!(output.status.success(), "{}", transcript::shown(&output));
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn a_step_orders_from_the_cloud_and_waits_for_capacity() {
    let record = with_settings(json!({
        "autoscaling.use": "none",
        "steps": [{ "at": "10s", "replaceNodes": { "selector": "worker-1" } }],
        "faults": [{ "at": "0s", "for": "1m", "noCapacity": { "zones": ["a"] } }],
    }));
    assert!(record.held());
    assert_eq!(refusals(&record), [Refusal::NoCapacity; 2]);
    assert_eq!(record.rentals[2].ordered, Some((Time::from_secs(70), Need::Step)));
    assert_eq!(record.rentals[0].returned.map(|(_, why)| why), Some(Removal::Step));
}

#[test]
fn the_limits_of_the_account_hold_for_both_autoscalers() {
    for (autoscaler, limit, most) in [("clusterAutoscaler", "cloud.maxMachines", 2), ("karpenter", "cloud.maxCores", 9)]
    {
        let record = with_settings(json!({ "autoscaling.use": autoscaler, limit: most }));
        let orders = record.rentals.iter().map(|it| it.ordered.as_ref().map_or(Time::ZERO, |(at, _)| *at));
        let peak = orders.map(|at| record.rentals.iter().filter(|it| it.exists_at(at)).count()).max();
        assert_eq!((peak, refusals(&record)[0]), (Some(2), Refusal::Quota), "{autoscaler}");
    }
}

#[test]
fn a_lost_zone_takes_its_new_nodes_with_it_and_gives_no_others() {
    let record = with_settings(json!({
        "cluster.controlPlane.zones": ["b"],
        "steps[1].scale.replicas": 15,
        "faults": [{ "at": "2m", "powerLoss": { "zones": ["a"] } }],
    }));
    assert_eq!(record.scenario.faults[0].targets, ["worker-1", "worker-3"]);
    let later = &record.rentals[3..];
    assert!(!later.is_empty() && later.iter().all(|rental| rental.offering.zone == "b"), "{later:?}");
}

#[test]
fn a_spot_machine_ends_after_its_notice_and_its_group_replaces_it() {
    let sets = json!({
        "cluster.nodes[0].spot": true,
        "steps": [],
        "faults": [{ "at": "1m", "spotInterruption": { "nodes": ["worker-2"] } }],
    });
    let record = with_settings(sets.clone());
    let ends = Time::from_secs(180);
    assert_eq!(record.rentals[1].returned, Some((ends, Removal::Interrupted)));
    assert!(matches!(record.rentals[2].ordered, Some((at, Need::Replaces { .. })) if at == ends));
    assert_eq!(record.rentals[2].price, Some(Price(86_400)));
    let successor = record.facts.iter().rfind(|entry| matches!(entry.fact.what, What::Created { owner: Some(_), .. }));
    assert!(runs::chain_text(&record, successor.unwrap().id).contains("interruption of worker-2  FaultInjected"));
    assert!(crate::exact::counted(load(sets).unwrap()) > 0);
}

#[test]
fn random_faults_of_the_cloud_keep_all_invariants_and_follow_the_seed() {
    let every = json!({ "mtbf": "4m", "repair": { "constant": "1m" } });
    let faults = json!([
        { "at": "0s", "every": { "mtbf": "3m" }, "spotInterruption": { "randomNodes": 1 } },
        { "at": "0s", "every": every, "noCapacity": { "zones": ["a"] } },
        { "at": "0s", "every": every, "neverJoins": {} },
        { "at": "0s", "every": every, "powerLoss": { "randomNodes": 1 } },
        { "at": "0s", "every": every, "partition": { "from": { "zones": ["b"] } } },
    ]);
    let digests = runs::for_seeds(4, |seed| {
        let sets = json!({
            "seed": seed, "duration": "25m", "cluster.nodes[0].spot": true, "faults": faults,
            "autoscaling.use": if seed % 2 == 0 { "karpenter" } else { "clusterAutoscaler" },
            "workload[1].manifest.spec.template.spec.requirements[0].values": ["spot"],
        });
        let full = Options { check_full: true, ..Options::default() };
        let (record, checked) = (with_settings(sets.clone()), sim::run(load(sets).unwrap(), full, &mut |_| {}));
        crate::runs::write_some_reports(&record);
        assert_eq!((checked.violations, checked.digest), (Vec::new(), record.digest), "seed {seed}");
        record.digest
    });
    assert_ne!(digests[0], digests[2]);
}

#[test]
fn no_expectation_holds_on_an_unknown_cost() {
    let expectations = json!([
        { "atEnd": true, "cost": { "atMost": 0.065 } },
        { "never": {}, "hourlyCost": { "atLeast": 0.4 } },
        { "atEnd": true, "nodeHours": { "atLeast": 0.33, "atMost": 0.34 } },
        { "always": {}, "nodes": { "zone": "a", "atLeast": 1, "atMost": 1 } },
        { "atEnd": true, "pendingPodSeconds": { "atMost": 100 } },
    ]);
    let held = |group: Value| {
        let record = with_settings(
            json!({ "autoscaling.use": "none", "cluster.nodes[0]": group, "expectations": expectations }),
        );
        record.expectations.iter().map(|verdict| verdict.held).collect::<Vec<_>>()
    };
    assert_eq!(
        held(json!({ "count": 2, "zones": ["a", "b"], "instanceType": "m6i.xlarge" })),
        [true, true, true, true, false]
    );
    assert_eq!(held(json!({ "count": 2, "zones": ["a", "b"] })), [false, false, true, true, false]);
}

#[test]
fn prices_are_read_as_spreadsheets_save_them() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("prices.csv");
    let price = |text: &str| {
        fs::write(&file, text).unwrap();
        load(json!({ "cloud.prices": file }))
            .map(|plan| plan.cloud.unwrap().catalog.find("m6i.xlarge").unwrap().on_demand)
    };
    for text in [
        "name,price\nm6i.xlarge,0.15",
        "\u{feff}Name;Price\r\nm6i.xlarge;0,15\r\n;\r\n",
        "name\tprice\nm6i.xlarge\t$0.150 \n",
    ] {
        assert_eq!(price(text), Ok(Price(150_000)), "{text}");
    }
    for (text, error) in [
        ("name,price\nm6i.xlarge,cheap", "prices.csv:2:12: price: \"cheap\" is not valid"),
        ("name,price\nm6i.xlarg,1", "did you mean \"m6i.xlarge\""),
        ("name,price\nm5.large,1\nm5.large,2", "prices.csv:3:1: \"m5.large\" is listed twice"),
        ("name,cost\nm5.large,1", "no column \"price\""),
        ("name,cpu,memory,price\nbig,8,32,1", "has no allocatable memory"),
    ] {
        assert!(price(text).is_err_and(|it| it.contains(error)), "{text}: {:?}", price(text));
    }
}

#[test]
fn shipped_types_have_the_sizes_that_their_providers_publish() {
    let catalog = |provider: &str| {
        load(json!({ "cloud.provider": provider, "cluster.nodes[0]": { "count": 2 } }))
            .unwrap()
            .cloud
            .unwrap()
            .catalog
            .clone()
    };
    let eks = catalog("eks");
    for (name, mebibytes) in [("m6g.large", 6844), ("c5.large", 3114), ("m5.large", 6903), ("r5.large", 14481)] {
        let room = &eks.find(name).unwrap().allocatable;
        assert_eq!((room["cpu"].milli_value(), room["memory"].value() >> 20), (1930, mebibytes));
    }
    assert_eq!(catalog("gke").find("e2-standard-4").unwrap().allocatable["memory"].value() >> 20, 13273);
    assert_eq!([eks, catalog("gke"), catalog("aks")].map(|it| it.types.len()), [1345, 516, 1424]);
}

#[test]
fn reports_agree_on_the_cost_and_say_why_nodes_came_went_and_stay() {
    let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let [one, other] = folders.each_ref().map(|folder| folder.path().to_str().unwrap());
    let text = output(&["run", SCENARIO, "--out", one]);
    assert!(text.contains("2 at the start, 3 at most, 1 at the end") && text.contains("list prices of"), "{text}");
    output(&["run", &format!("{one}/scenario.json"), "--out", other]);
    let read = |folder: &str, file: &str| fs::read(format!("{folder}/{file}")).unwrap();
    for file in ["cost.csv", "machines.csv", "cost.png", "summary.json"] {
        assert!(read(one, file) == read(other, file), "{file}");
    }
    let rows = |file| csv::Reader::from_reader(&*read(one, file)).records().map(Result::unwrap).collect::<Vec<_>>();
    let (machines, summary) =
        (rows("machines.csv"), serde_json::from_slice::<Value>(&read(one, "summary.json")).unwrap());
    let sum: f64 = machines.iter().map(|row| row[10].parse::<f64>().unwrap()).sum();
    let hours = summary["cost"]["node_hours"].as_f64().unwrap();
    for cost in
        [sum, rows("cost.csv").last().unwrap()[4].parse().unwrap(), summary["cost"]["dollars"].as_f64().unwrap()]
    {
        assert!((cost - hours * 0.192).abs() < 1e-5, "{cost} for {hours} h");
    }
    assert!(String::from_utf8(read(one, "disruptions.csv")).unwrap().contains("autoscaler,node removals"));
    let that_went = |why: &str| format!("node/{}", &machines.iter().find(|row| &row[12] == why).unwrap()[0]);
    for (topic, words) in [
        (that_went("never joined"), "3 pods have no room"),
        (that_went("never joined"), "its kubelet never starts (fault: failure to join"),
        (that_went("underutilized"), "with 1 pod to move: the node is underutilized"),
        (that_went(""), "It stays, because"),
        ("deployment/web".to_owned(), "The autoscaler has moved 1 pod"),
    ] {
        let story = output(&["explain", one, &topic]).split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(story.contains(words), "{story}");
    }
}

#[test]
fn a_pending_pod_is_told_why_no_node_comes() {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().to_str().unwrap();
    let sets = ["--set=autoscaling.clusterAutoscaler.groups.worker.max=2", "--set=steps[1].scale.replicas=8"];
    let summary = output(&["run", SCENARIO, sets[0], sets[1], "--no-plots", "--out", out]);
    for text in [summary, output(&["explain", out, "deployment/web"])] {
        assert!(text.contains("no node is ordered (node group worker: it has its maximum size of 2)"), "{text}");
    }
}

#[test]
fn one_sweep_compares_the_autoscalers() {
    let folder = tempfile::tempdir().unwrap();
    let (out, vary) = (folder.path().to_str().unwrap(), "--vary=autoscaling.use=none,clusterAutoscaler,karpenter");
    let text = output(&["sweep", SCENARIO, "--seeds=1..2", "--set=faults=[]", vary, "--out", out]);
    let table = Vec::from_iter(text.lines().skip_while(|line| !line.starts_with("  use ")));
    assert!(table[0].ends_with("cost") && table.iter().any(|row| row.starts_with("  none ")), "{text}");
    let rows = crate::tables::read(folder.path(), "sweep.csv");
    let value = |row: usize, metric: &str| rows[row][&format!("all.{metric}")].parse::<f64>().unwrap();
    assert_eq!(["cost", "node_hours", "pods_moved"].map(|it| (value(0, it) * 100.0).round()), [6.0, 33.0, 0.0]);
    let pending = |option: usize| value(option, "pending_pod_seconds");
    assert!(pending(0) > 860.0 && pending(1) < 120.0 && pending(2) < 120.0, "{text}");
}

#[test]
fn a_group_replaces_an_interrupted_machine_in_another_zone_or_later() {
    for (sold_out, min, expected) in
        [(&["b"][..], 0, Some((180, "a"))), (&["a", "b"], 2, Some((270, "b"))), (&["a", "b"], 0, None)]
    {
        let record = with_settings(json!({
            "cluster.nodes[0].spot": true,
            "autoscaling.clusterAutoscaler.groups.worker.min": min,
            "autoscaling.clusterAutoscaler.initialNodeGroupBackoffDuration": "20m",
            "steps": [],
            "faults": [
                { "at": "0s", "for": "265s", "noCapacity": { "zones": sold_out } },
                { "at": "1m", "spotInterruption": { "nodes": ["worker-2"] } },
            ],
        }));
        let successor = record.rentals.iter().find_map(|it| match it.ordered {
            Some((at, Need::Replaces { .. })) => Some((at.since(Time::ZERO).as_secs(), it.offering.zone.as_str())),
            _ => None,
        });
        assert_eq!(successor, expected);
    }
}

#[test]
fn a_new_type_has_the_architecture_of_its_name_and_the_disk_of_its_provider() {
    let kind = |name, resources| json!({ "name": name, "cpu": 2, "memory": "8Gi", "price": 1, "resources": resources });
    let plan = load(json!({ "cloud.instanceTypes": [
        kind("m9gd.large", json!({})),
        kind("g9.large", json!({ "ephemeral-storage": "500Gi" })),
    ] }));
    let catalog = plan.unwrap().cloud.unwrap().catalog.clone();
    let shapes = ["m9gd.large", "g9.large"].map(|name| catalog.find(name).unwrap());
    let shapes =
        shapes.map(|it| format!("{} {}", it.labels["kubernetes.io/arch"], it.allocatable["ephemeral-storage"]));
    assert_eq!(shapes, ["arm64 17Gi", "amd64 500Gi"]);
}
