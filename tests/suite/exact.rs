//! A run in which only the heartbeats of nodes sleep has the same facts as one that simulates them
//! all, except for their revisions. `quiet.rs` compares the runs in which all routines sleep.
//!
//! A missing write rarely shows in two ways. After a heartbeat, a consistent list must ask etcd for
//! the progress of a watch, which takes a moment. And each heartbeat moves an API server on to the
//! next member of etcd, which decides between two writes of one instant.

use clustersim_base::Duration;
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::plan::reach::Reach;
use clustersim_simulator::engine::plan::{FaultPlan, Plan};
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::engine::run::{Course, Sleepers};
use clustersim_simulator::host::sim;
use serde_json::Value;

use crate::runs::{effort, for_each, for_seeds, load, sample, seeds, simulate_plan};
use crate::swarm;

fn plan_of(name: &str, sets: &[&str]) -> Plan {
    load(name, sets).plan
}

/// The records with and without the sleep of nodes.
fn both_ways(plan: &Plan) -> [Record; 2] {
    let nodes = Sleepers::of(plan, Options::default(), Course::AsPlanned).nodes;
    [nodes, false].map(|nodes| {
        let mut run = sim::Run::new(plan.clone(), Options::default());
        run.engine.let_sleep(Sleepers { nodes, ..Sleepers::default() });
        run.run_until(run.end());
        run.finish()
    })
}

/// In a busy control plane, a heartbeat moves other messages by microseconds. So this compares only
/// how often each thing has happened to pods and nodes. Returns the number of skipped heartbeats.
fn counted_roughly(plan: Plan) -> u64 {
    let [sleeping, exact] = both_ways(&plan);
    for kind in ["Created", "PodBound", "ContainerStarted", "PodReady", "NodeReady", "Removed"] {
        let [one, other] =
            [&sleeping, &exact].map(|it| it.facts.iter().filter(|it| it.fact.what.kind() == kind).count());
        assert!(one.abs_diff(other) <= other / 100, "{}, seed {}: {one} and {other} of {kind}", plan.name, plan.seed);
    }
    sleeping.counts.counted_renewals
}

/// Runs a plan both ways. Returns the number of skipped heartbeats, or the first difference.
fn compare(plan: Plan) -> Result<u64, String> {
    let [sleeping, exact] = both_ways(&plan);
    assert_eq!(exact.counts.counted_renewals, 0);
    let skipped = sleeping.counts.counted_renewals;
    let (estimated, real) = (sleeping.counts.revisions, exact.counts.revisions);
    let nodes = exact.scenario.nodes.len() as u64;
    let [sleeping, exact] = [&sleeping, &exact].map(outcome);
    let difference = sleeping.iter().zip(&exact).find(|(one, other)| one != other);
    if difference.is_some() || sleeping.len() != exact.len() {
        return Err(format!("{}, seed {}: the facts differ\n{difference:#?}", plan.name, plan.seed));
    }
    if estimated.abs_diff(real) > real / 20 + 4 * nodes {
        return Err(format!("{}, seed {}: {estimated} revisions instead of {real}", plan.name, plan.seed));
    }
    Ok(skipped)
}

/// The facts without their revisions, and the results of the expectations.
pub fn outcome(record: &Record) -> Vec<String> {
    let mut lines = Vec::new();
    for entry in &record.facts {
        let mut what = serde_json::to_value(&entry.fact.what).unwrap();
        if let Some(fields) = what.as_object_mut().and_then(|it| it.values_mut().next()?.as_object_mut()) {
            fields.remove("revision");
        }
        lines.push(format!("{} {:?} {what}", entry.at, entry.fact.subject));
    }
    lines.extend(record.expectations.iter().map(|verdict| format!("{verdict:?}")));
    lines.extend(record.violations.iter().map(ToString::to_string));
    lines
}

pub fn counted(plan: Plan) -> u64 {
    compare(plan).unwrap_or_else(|difference| panic!("{difference}"))
}

/// Thirty nodes that renew every second, so that many renewals meet other writes. The store is
/// compacted several times.
fn crowded(sets: &[&str]) -> Plan {
    let common = [
        "cluster.nodes[0].count=30",
        "workload[0].copies=3",
        "initial=empty",
        "duration=200s",
        "expectations=[]",
        "cluster.timings.kubelet.nodeLeaseDuration=4s",
    ];
    let mut plan = plan_of("bench-cluster", &[&common[..], sets].concat());
    plan.timings.apiserver.compaction_interval = Duration::from_secs(30);
    plan
}

/// Ten nodes that send their status every three seconds. One is lost after two minutes.
fn with_frequent_statuses(sets: &[&str]) -> Plan {
    let common = [
        "cluster.nodes[0].count=10",
        "workload[0].copies=2",
        "duration=12m",
        "cluster.timings.kubelet.nodeStatusUpdateFrequency=3s",
        "cluster.timings.kubelet.nodeStatusReportFrequency=3s",
    ];
    plan_of("bench-cluster", &[&common[..], sets].concat())
}

/// Nine in ten plans must have the same facts. Returns how many of these have skipped heartbeats.
fn compare_most(plans: &[Plan]) -> usize {
    let compared = for_each(plans, |plan| compare(plan.clone()));
    let differences = Vec::from_iter(compared.iter().filter_map(|result| result.clone().err()));
    assert!(10 * differences.len() <= plans.len(), "{}", differences.join("\n"));
    compared.into_iter().flatten().filter(|skipped| *skipped > 0).count()
}

/// The shipped scenarios that have a cluster, each cut off after a time. In `api-overload`, the CPU
/// time of one heartbeat moves all later kills, so `api_limits.rs` compares its harms instead.
fn shipped_clusters(seed: u64, longest: Duration) -> Vec<Plan> {
    let plans = clustersim_scenario::shipped().iter().map(|shipped| plan_of(shipped.name, &[&format!("seed={seed}")]));
    let clusters = plans.filter(|plan| !plan.nodes.is_empty() && *plan.name != *"api-overload");
    clusters.map(|plan| Plan { stop_after: Some(longest), ..plan }).collect()
}

/// A random plan of the swarm tests, long enough for the control plane to settle. Odd seeds leave
/// the control plane alone, so that other nodes sleep during the faults.
fn random_plan(seed: u64) -> Plan {
    let scenario: Value = swarm::scenario_with_paused_runtimes(seed);
    let source = clustersim_scenario::Source {
        file: "swarm.json".into(),
        text: scenario.to_string().into_bytes(),
        folder: None,
    };
    let plan = clustersim_scenario::load(&source, &["duration=13m".to_owned()]).unwrap().plan;
    let spares_it = |fault: &FaultPlan| Reach::ahead(fault, &plan) != Reach::Everything;
    let kept = plan.faults.iter().filter(|fault| seed.is_multiple_of(2) || spares_it(fault));
    Plan { faults: kept.cloned().collect(), ..plan }
}

fn compare_random_plans(count: u64) {
    let plans = Vec::from_iter(seeds(count).into_iter().map(random_plan));
    assert!(compare_most(&plans) * 4 >= plans.len() * 3);
}

#[test]
#[ignore = "slow: simulates all scenarios twice"]
fn shipped_scenarios_have_the_same_facts() {
    let plans = shipped_clusters(2, Duration::from_secs(420));
    assert!(compare_most(&plans) >= 20);
    for_each(&plans, |plan| counted_roughly(plan.clone()));
}

#[test]
fn random_plans_have_the_same_facts() {
    compare_random_plans(effort(4, 8));
}

/// `SIM_SEEDS=100` gives each shipped cluster a hundred seeds.
#[test]
#[ignore = "exact: takes minutes"]
fn more_seeds_have_the_same_facts() {
    for seed in seeds(3) {
        compare_most(&shipped_clusters(seed, Duration::from_secs(420)));
        // Within an hour, some request of most runs takes microseconds more or less.
        for_each(&shipped_clusters(seed, Duration::from_secs(3_600)), |plan| counted_roughly(plan.clone()));
    }
    let mut busy = Vec::new();
    for seed in seeds(10) {
        let set = format!("seed={seed}");
        busy.extend([crowded(&[&set]), with_frequent_statuses(&[&set]), with_equal_timers(seed)]);
    }
    compare_most(&busy);
    for_seeds(10, |seed| counted_roughly(under_load(&[&format!("seed={seed}")])));
    compare_random_plans(50);
}

#[test]
fn renewals_between_other_writes_give_the_same_facts() {
    let variants = [
        "cluster.controlPlane.etcd=1",
        "cluster.controlPlane.etcd=3",
        "cluster.controlPlane.etcd=5",
        "cluster.controlPlane.etcdSpares=1",
        "cluster.network.loss=0.2%",
        r#"steps=[{"at":"1m","delete":{"kind":"Node","name":"worker-2"}}]"#,
    ];
    for_each(&variants, |set| assert!(counted(crowded(&[set])) > 1_000, "{set}"));
}

#[test]
fn statuses_before_and_after_faults_and_steps_give_the_same_facts() {
    let variants = [
        "faults=[]",
        r#"faults=[{"at":"4m","for":"40s","partition":{"from":{"nodes":["worker-1"]}}}]"#,
        r#"faults=[{"at":"4m","for":"70s","freeze":{"nodes":["worker-1"]}}]"#,
        r#"steps=[{"at":"9m","drain":{"node":"worker-2"}}]"#,
    ];
    // There are 720 renewals.
    for_each(&variants, |set| assert!(counted(with_frequent_statuses(&[set, "expectations=[]"])) > 1_200, "{set}"));
}

/// Processes that restart or thaw together have timers for the instants at which Raft ticks.
fn with_equal_timers(seed: u64) -> Plan {
    let kind = ["kill", "pause"][seed as usize % 2];
    let faults = format!(r#"faults=[{{"at":"10s","for":"5s","{kind}":["apiserver-1","apiserver-2"]}}]"#);
    let compaction = "cluster.timings.apiServer.compactionInterval=1s";
    let (seed, nodes) = (format!("seed={seed}"), "cluster.nodes[0].count=10");
    plan_of("bench-cluster", &[&seed, &faults, compaction, nodes, "workload=[]", "expectations=[]", "duration=7m"])
}

#[test]
fn timers_for_the_same_instant_give_the_same_facts() {
    for_seeds(8, |seed| assert!(counted(with_equal_timers(seed)) > 50, "seed {seed}"));
}

#[test]
fn a_node_that_renews_too_rarely_never_sleeps() {
    let plan =
        with_frequent_statuses(&["cluster.timings.kubelet.nodeLeaseDuration=1h", "faults=[]", "expectations=[]"]);
    assert_eq!(counted(plan), 0);
}

#[test]
fn an_idle_node_takes_few_events_per_hour() {
    let events = |nodes: u64| {
        let count = format!("cluster.nodes[0].count={nodes}");
        let plan = plan_of("bench-cluster", &[&count, "workload=[]", "faults=[]", "expectations=[]", "duration=1h"]);
        simulate_plan(plan).counts.events
    };
    // Simulated, its 360 renewals, 12 statuses and 60 bookmarks take about 8,000.
    let each = (events(105) - events(5)) / 100;
    assert!(each < 150, "{each}");
}

#[test]
fn cold_starts_and_changes_of_nodes_have_the_same_effects() {
    let steps = [r#""cordon":"worker-2""#, r#""delete":{"kind":"Node","name":"worker-2"}"#];
    for_seeds(6, |seed| {
        let (seed, step) = (format!("seed={seed}"), format!(r#"steps=[{{"at":"9m",{}}}]"#, steps[seed as usize % 2]));
        let sets = [&seed, &step, "initial=empty", "cluster.nodes[0].count=30", "faults=[]", "expectations=[]"];
        // There are 2,160 renewals.
        assert!(counted_roughly(with_frequent_statuses(&sets)) > 4_000, "{seed}");
    });
}

/// For a minute, a hundred nodes get 3,000 pods from a control plane with slow disks.
fn under_load(sets: &[&str]) -> Plan {
    let common = ["initial=empty", "duration=100s", "expectations=[]", "cluster.disk=hdd", "faults[0].at=40s"];
    plan_of("bench-cluster", &[&common[..], sets].concat())
}

#[test]
fn renewals_are_counted_under_sustained_load() {
    let variants = ["cluster.controlPlane.etcd=1", "cluster.controlPlane.etcd=3", "cluster.network.loss=0.2%"];
    for_each(&sample(&variants, 3), |set| assert!(counted_roughly(under_load(&[set])) > 700, "{set}"));
}

/// Sleeping nodes get no bookmarks. Lost segments make followers and watches late.
#[test]
#[ignore = "slow: simulates thousands of pods"]
fn watches_that_are_renewed_under_load_miss_nothing() {
    let sets = ["faults=[]", "workload[0].copies=300", "duration=8m", "cluster.disk=nvme", "cluster.network.loss=0.2%"];
    assert!(counted_roughly(under_load(&sets)) > 4_000);
}

#[test]
fn nodes_that_are_replaced_give_the_same_facts() {
    let step = r#"steps=[{"at":"10s","replaceNodes":{"selector":"pool=general","surge":1,"provisioningDelay":"5s"}}]"#;
    assert!(counted(plan_of("tests/whatif/small.yaml", &[step, "duration=4m"])) > 30);
}

#[test]
fn imported_clusters_that_lose_a_node_give_the_same_facts() {
    let dumps = [("web-shop/dump.yaml.gz", "general-c-q8w5z"), ("cluster-info-dump.tar.gz", "worker-3")];
    for_each(&dumps, |(dump, node)| {
        let cluster =
            clustersim_import::cluster(&format!("tests/dumps/{dump}"), &clustersim_import::Options::default()).unwrap();
        let fault = format!(r#"faults=[{{"at":"2m","for":"7m","powerLoss":{{"nodes":["{node}"]}}}}]"#);
        let plan = clustersim_scenario::load(&cluster.source, &[fault, "duration=20m".to_owned()]).unwrap().plan;
        assert!(counted(plan) > 300, "{dump}");
    });
}

#[test]
fn nothing_sleeps_if_the_control_plane_may_fail_without_a_fault() {
    assert_eq!(counted(crowded(&[r#"cluster.diskStalls={"meanInterval":"1m","lasts":{"constant":"5s"}}"#])), 0);
}
