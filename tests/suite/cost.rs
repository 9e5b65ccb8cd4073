//! Limits on the work per pod and per idle node. They are counts, which are equal on every machine.
//! Each limit is about a tenth above the current value; `--nocapture` prints the values.

use clustersim_simulator::engine::Options;

use crate::program::SIM;
use crate::runs::simulate;

const COUNTS: [&str; 3] = ["events", "allocations", "bytes at the peak"];

fn counts(sets: &[&str]) -> [u64; 3] {
    let sets = [&["faults=[]", "expectations=[]", "cluster.nodes[0].count=10"], sets].concat();
    let mut events = 0;
    let heap =
        allocation_counter::measure(|| events = simulate("bench-cluster", 1, &sets, Options::default()).counts.events);
    [events, heap.count_total, heap.bytes_max]
}

/// Checks what each of `units` costs by which the second of two `sizes` is larger.
fn assert_cost(common: &[&str], sizes: [&str; 2], units: u64, limits: [u64; 3]) {
    // The first run of a process also builds tables that later ones share.
    counts(&["workload[0].copies=1", "duration=1s"]);
    let [small, large] = sizes.map(|size| counts(&[common, &[size]].concat()));
    let each = [0, 1, 2].map(|nth| (large[nth] - small[nth]) / units);
    println!("{common:?}: {COUNTS:?} are {each:?}");
    for ((name, count), limit) in COUNTS.into_iter().zip(each).zip(limits) {
        assert!(count <= limit, "{count} {name} each, and the limit is {limit}");
    }
}

const MORE_PODS: [&str; 2] = ["workload[0].copies=2", "workload[0].copies=12"];

#[test]
fn a_pod_that_is_brought_up_stays_within_its_limits() {
    assert_cost(&["initial=empty", "duration=90s"], MORE_PODS, 300, [152, 407, 22_500]);
}

#[test]
fn a_pod_that_runs_from_the_start_stays_within_its_limits() {
    assert_cost(&["duration=90s", "cluster.kubernetesVersion=1.34"], MORE_PODS, 300, [3, 86, 4_850]);
    // Later releases give the pods of each zone their own labels.
    assert_cost(&["duration=90s"], MORE_PODS, 300, [3, 86, 5_150]);
}

#[test]
fn ten_idle_minutes_of_a_node_stay_within_their_limits() {
    assert_cost(&["workload=[]"], ["cluster.nodes[0].count=10", "cluster.nodes[0].count=110"], 100, [49, 490, 39_000]);
}

#[test]
#[ignore = "slow: simulates large clusters"]
fn no_count_grows_faster_than_linearly() {
    let sizes = "pods,nodes,steps,objects,etcd-clients,watchers,time,workloads,node-groups,node-pools";
    let output = std::process::Command::new(SIM).args(["bench", "--growth", sizes]).output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && text.matches("  ok\n").count() == 10, "{text}");
}

#[test]
fn the_scheduler_alone_places_starts_and_ends_every_pod_of_the_trace() {
    let arguments = ["bench", "--suite=placement", "--shrink=100", "--json"];
    let output = std::process::Command::new(SIM).args(arguments).output().unwrap();
    let cost = serde_json::from_slice::<serde_json::Value>(&output.stdout).unwrap()["rows"][0]["measured"].take();
    // Each of 1,000 pods arrives, is bound, starts and ends.
    assert_eq!((cost["events"].as_u64(), cost["messages"].as_u64()), (Some(4_000), Some(0)));
}

#[test]
fn a_year_of_failures_takes_few_events_and_small_files() {
    let output = std::process::Command::new(SIM).args(["bench", "--suite=year", "--json"]).output().unwrap();
    let cost = serde_json::from_slice::<serde_json::Value>(&output.stdout).unwrap()["rows"][0]["measured"].take();
    assert!((1..1_000_000).contains(&cost["events"].as_u64().unwrap()), "{cost}");
    assert!((1..5_000_000).contains(&cost["file_bytes"].as_u64().unwrap()), "{cost}");
}

#[test]
fn a_row_of_the_suite_also_holds_with_exact_and_has_more_events() {
    let measure = |more: &[&str]| {
        let mut command = std::process::Command::new(SIM);
        let output = command.args(["bench", "--suite=running", "--shrink=500", "--json"]).args(more).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        serde_json::from_slice::<serde_json::Value>(&output.stdout).unwrap()["rows"][0]["measured"].take()
    };
    let (usual, exact) = (measure(&[]), measure(&["--exact"]));
    assert!(usual["held"] == true && exact["held"] == true);
    assert!(usual["events"].as_u64().unwrap() < exact["events"].as_u64().unwrap());
}
