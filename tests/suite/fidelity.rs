//! Durations in simulated runs lie within bounds that were recorded from real clusters or follow
//! from their source.
//!
//! In `.ci/run`, tests simulate 10 seeds, or 100 of `node-failure`.
//! `SIM_SEEDS=100 cargo test --release --test suite fidelity` simulates 100 of each.

use clustersim_base::{Duration, Time};
use clustersim_objects::Kind;
use clustersim_protocol::wire::fact::What;
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::record::{Entry, Record};

use crate::runs::{effort, facts_after, fault, for_seeds, is_about, object_name, shipped, simulate, spread};

/// The default number of seeds for scenarios other than `node-failure`.
const OTHERS: u64 = 10;

fn millis(value: u64) -> Duration {
    Duration::from_millis(value)
}

/// Checks that there are spans and that all lie within the bounds, in milliseconds and inclusive.
#[track_caller]
fn assert_within(what: &str, spans: &[Duration], least: u64, most: u64) {
    assert!(!spans.is_empty(), "{what}: there are no values");
    let outside = spans.iter().filter(|span| **span < millis(least) || **span > millis(most)).count();
    assert_eq!(outside, 0, "{what}: {outside} outside of {least} to {most} ms: {}", spread(spans));
    println!("{what}: {}", spread(spans));
}

/// The first fact after a time that `pick` accepts.
fn first_after<'r>(record: &'r Record, after: Time, what: &str, pick: impl Fn(&Entry) -> bool + 'r) -> &'r Entry {
    let seed = record.scenario.seed;
    facts_after(record, after, pick)
        .next()
        .unwrap_or_else(|| panic!("{}, seed {seed}: no {what}", record.scenario.name))
}

fn is_no_execute(entry: &Entry) -> bool {
    matches!(&entry.fact.what, What::Tainted { taint, .. } if taint.ends_with("unreachable:NoExecute"))
}

/// How long each step of the recovery from a lost node takes.
#[derive(Default)]
struct Recovery {
    not_ready: Vec<Duration>,
    no_execute: Vec<Duration>,
    endpoints: Vec<Duration>,
    stay: Vec<Duration>,
    replaced: Vec<Duration>,
    ready: Vec<Duration>,
}

fn recovery(record: &Record) -> Recovery {
    let seed = record.scenario.seed;
    let begun = fault(record, 0).at;
    let victim = "worker-3";
    let about_victim = |entry: &Entry| is_about(entry, Kind::Node) && object_name(entry) == victim;
    let is_unknown = |entry: &Entry| {
        about_victim(entry) && matches!(&entry.fact.what, What::NodeReady { status, .. } if status == "Unknown")
    };
    let unknown = first_after(record, begun, "NotReady", is_unknown).at;
    let tainted = first_after(record, begun, "NoExecute", |entry| about_victim(entry) && is_no_execute(entry)).at;
    let on_victim =
        |entry: &&Entry| matches!(&entry.fact.what, What::PodBound { node, .. } if node == victim) && entry.at < begun;
    let lost = record.facts.iter().filter(on_victim).count();
    assert!(lost > 0, "seed {seed}: the lost node ran no pod");
    let dropped =
        |entry: &Entry| matches!(entry.fact.what, What::Endpoints { ready, .. } if ready as usize == 10 - lost);
    let endpoints = first_after(record, begun, "drop of endpoints", dropped).at;
    assert!(endpoints >= unknown, "seed {seed}: endpoints are dropped before the node is NotReady");
    let pods = |pick: fn(&What) -> bool| -> Vec<&Entry> {
        facts_after(record, begun, move |entry| is_about(entry, Kind::Pod) && pick(&entry.fact.what)).collect()
    };
    let marked = pods(|what| matches!(what, What::DeletionMarked { .. }));
    let created = pods(|what| matches!(what, What::Created { .. }));
    assert_eq!((marked.len(), created.len()), (lost, lost), "seed {seed}: each lost pod is deleted and replaced once");
    let ready = |pod: &&Entry| {
        let name = object_name(pod);
        let is_ready =
            |entry: &Entry| object_name(entry) == name && matches!(entry.fact.what, What::PodReady { ready: true, .. });
        first_after(record, begun, "readiness", is_ready).at - pod.at
    };
    Recovery {
        not_ready: vec![unknown - begun],
        no_execute: vec![tainted - unknown],
        endpoints: vec![endpoints - unknown],
        stay: marked.iter().map(|entry| entry.at - tainted).collect(),
        replaced: marked.iter().zip(&created).map(|(mark, pod)| pod.at - mark.at).collect(),
        ready: created.iter().map(ready).collect(),
    }
}

/// Sets the time of the first fault, which differs between seeds from 2 min to 2 min 10 s. So
/// faults come at all phases of heartbeats, renewals and controller passes, as in the recordings.
fn fault_at(seed: u64) -> String {
    // The golden ratio spreads any number of seeds evenly.
    format!("faults[0].at={}ms", 120_000 + seed * 6_180 % 10_000)
}

/// The bounds come from 15 kills of a node on a real control plane.
#[test]
fn a_lost_node_is_detected_and_its_pods_are_replaced_as_fast_as_recorded() {
    let recoveries = for_seeds(effort(10, 100), |seed| {
        let sets = ["traffic=[]", "expectations=[]", &fault_at(seed)];
        recovery(&simulate("node-failure", seed, &sets, Options::default()))
    });
    let all = |part: fn(&Recovery) -> &Vec<Duration>| -> Vec<Duration> {
        recoveries.iter().flat_map(part).copied().collect()
    };
    // Recorded: 43.9 to 56.0 s. The grace period of 50 s counts from the last renewal, which may be
    // 10.4 s old.
    assert_within("NotReady after the power loss", &all(|one| &one.not_ready), 39_600, 56_000);
    // Recorded: 0.1 to 0.7 s.
    assert_within("NoExecute after NotReady", &all(|one| &one.no_execute), 0, 700);
    assert_within("endpoints dropped after NotReady", &all(|one| &one.endpoints), 0, 2_000);
    assert_within("pods deleted after NoExecute", &all(|one| &one.stay), 300_000, 300_600);
    assert_within("replacements created after the deletion", &all(|one| &one.replaced), 0, 300);
    // The container starts, and the next readiness probe, every five seconds, finds it ready. It
    // takes longer if the image must be pulled.
    assert_within("replacements ready after their creation", &all(|one| &one.ready), 200, 12_000);
}

/// Checks that the median lies within the recorded range. The recordings are too few to show the
/// extremes that the source allows.
#[track_caller]
fn assert_median_within(what: &str, spans: &[Duration], least: u64, most: u64) {
    let mut sorted = spans.to_vec();
    sorted.sort_unstable();
    let median = sorted[sorted.len() / 2];
    assert!(
        median >= millis(least) && median <= millis(most),
        "{what}: median outside of {least} to {most} ms: {}",
        spread(spans)
    );
}

/// Recorded: 14.6 to 18.6 s from SIGKILL until the standby leads. The source allows 13 to 23.8 s:
/// the lease of 15 s was renewed up to 2 s before, and a standby checks it every 2 to 4.4 s and
/// takes it at the check after that.
#[test]
fn the_standby_manager_takes_over_as_fast_as_recorded() {
    let spans = for_seeds(OTHERS, |seed| {
        let kill = r#"faults=[{"at":"2m","kill":["controller-manager-leader"]}]"#;
        let sets = ["duration=2m40s", "traffic=[]", "steps=[]", "expectations=[]", kill, &fault_at(seed)];
        let record = simulate("control-plane-loss", seed, &sets, Options::default());
        let begun = fault(&record, 0).at;
        let leads = |entry: &Entry| {
            matches!(entry.fact.what, What::Leading) && entry.fact.subject.to_string().starts_with("controller-manager")
        };
        first_after(&record, begun, "new leader among the managers", leads).at - begun
    });
    assert_within("takeover by the standby manager", &spans, 13_000, 23_900);
    assert_median_within("takeover by the standby manager", &spans, 14_600, 18_600);
}

/// Recorded: writes fail for 0.95 to 2.64 s after SIGKILL, median 1.22 s. By the source, the
/// election begins 1 to 2 s after the last heartbeat, which is up to 0.1 s old. A split vote adds
/// as much again; one election in a hundred has two split votes, and one in a thousand has three.
#[test]
fn etcd_elects_a_leader_as_fast_as_recorded() {
    let spans = for_seeds(OTHERS, |seed| {
        let sets = ["duration=2m20s", "steps=[]", "traffic=[]", "expectations=[]", &fault_at(seed)];
        let record = simulate("etcd-leader-loss", seed, &sets, Options::default());
        let begun = fault(&record, 0).at;
        first_after(&record, begun, "new leader of etcd", |entry| matches!(entry.fact.what, What::BecameLeader { .. }))
            .at
            - begun
    });
    assert_within("election of a new leader", &spans, 900, 8_200);
    assert_median_within("election of a new leader", &spans, 950, 1_700);
}

/// Recorded on a busy machine: the node is Ready 1.3 to 2.5 s after the start of the kubelet's
/// process, and its terminating pods are gone after 2.2 to 5.9 s. By the source, the kubelet lists
/// its pods a second after its start-up, and the next relist, up to a second later, releases them.
#[test]
fn a_returning_node_is_ready_and_rid_of_its_old_pods_as_fast_as_recorded() {
    let returns = for_seeds(OTHERS, |seed| {
        let loss = r#"faults=[{"at":"2m","for":"390s","powerLoss":{"nodes":["worker-3"]}}]"#;
        let record =
            simulate("node-failure", seed, &["duration=9m", "traffic=[]", "expectations=[]", loss], Options::default());
        let back = Time::from_secs(120 + 390);
        let is_ready = |entry: &Entry| {
            is_about(entry, Kind::Node)
                && matches!(&entry.fact.what, What::NodeReady { status, .. } if status == "True")
        };
        let is_gone = |entry: &Entry| is_about(entry, Kind::Pod) && matches!(entry.fact.what, What::Removed { .. });
        let gone: Vec<Duration> = facts_after(&record, back, is_gone).map(|entry| entry.at - back).collect();
        (first_after(&record, back, "return of the node", is_ready).at - back, gone)
    });
    let ready: Vec<Duration> = returns.iter().map(|(ready, _)| *ready).collect();
    let gone: Vec<Duration> = returns.iter().flat_map(|(_, gone)| gone.clone()).collect();
    assert_within("the returning node is Ready", &ready, 1_000, 2_500);
    assert_within("its terminating pods are gone", &gone, 2_000, 5_900);
}

/// The controller taints one node per ten seconds and zone (`node-eviction-rate` 0.1/s).
#[test]
fn the_nodes_of_a_lost_zone_are_tainted_one_every_ten_seconds() {
    let outages = for_seeds(OTHERS, |seed| {
        let record =
            simulate("zone-outage", seed, &["duration=5m", "traffic=[]", "expectations=[]"], Options::default());
        let begun = fault(&record, 0).at;
        let tainted: Vec<Time> = facts_after(&record, begun, is_no_execute).map(|entry| entry.at).collect();
        assert_eq!(tainted.len(), 3, "seed {seed}: three nodes of the zone");
        let leads = |entry: &Entry| {
            matches!(entry.fact.what, What::Leading) && entry.fact.subject.to_string().starts_with("controller-manager")
        };
        let leader_changes = facts_after(&record, begun, leads).count();
        (leader_changes, tainted[0] - begun, tainted.windows(2).map(|pair| pair[1] - pair[0]).collect::<Vec<_>>())
    });
    let gaps: Vec<Duration> = outages.iter().flat_map(|(_, _, gaps)| gaps.clone()).collect();
    assert_within("between NoExecute taints", &gaps, 9_900, 15_200);
    // The leading manager and the majority of etcd survive. A third of an API server's requests to
    // etcd hang until TCP closes the connection to the dead member, 10 s after the first write to
    // it (grpc-go's TCP_USER_TIMEOUT). If the dead member was the leader, all requests hang. When a
    // renewal hangs, and so does the read 5 s later, the manager loses its lead. The next leader
    // begins to count the 50 s of the grace period when the lease has expired.
    let (undisturbed, disturbed): (Vec<_>, Vec<_>) =
        outages.iter().partition(|(leader_changes, ..)| *leader_changes == 0);
    let first =
        |outages: &[&(usize, Duration, Vec<Duration>)]| outages.iter().map(|(_, first, _)| *first).collect::<Vec<_>>();
    // The grace period counts from the last renewal, which may be 10.4 s old.
    assert_within("the first NoExecute taint under one manager", &first(&undisturbed), 39_600, 57_000);
    assert!(
        disturbed.len() * 2 < outages.len(),
        "the manager lost its lead in {} of {} outages",
        disturbed.len(),
        outages.len()
    );
    assert_within("the first NoExecute taint under a new manager", &first(&disturbed), 61_000, 90_000);
}

/// The failed expectations of runs with the seeds 1 to `count`.
fn failed_expectations(name: &'static str, count: u64) -> Vec<String> {
    let failed = for_seeds(count, |seed| {
        let record = shipped(name, seed);
        let failed = record.expectations.iter().filter(|verdict| !verdict.held);
        failed.map(|one| format!("{name}, seed {seed}: {}: {}", one.description, one.seen)).collect::<Vec<_>>()
    });
    failed.concat()
}

#[test]
fn the_expectations_of_shipped_scenarios_hold_for_every_seed() {
    // These have a thousand nodes, or last a day or more.
    let is_large = |name: &str| matches!(name, "bench-cluster" | "bench-etcd" | "random-failures" | "autoscalers-day");
    let small = clustersim_scenario::shipped().iter().map(|shipped| shipped.name).filter(|name| !is_large(name));
    let failed: Vec<String> = small.flat_map(|name| failed_expectations(name, effort(1, OTHERS))).collect();
    assert!(failed.is_empty(), "{} expectations failed:\n{}", failed.len(), failed.join("\n"));
}

#[test]
#[ignore = "week: half a minute per seed, and `sim regress` simulates seed 1"]
fn the_expectations_hold_for_a_week_of_random_failures() {
    assert_eq!(failed_expectations("random-failures", 2), [""; 0]);
}
