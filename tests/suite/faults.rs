//! The effects of faults on a whole cluster. `engine.rs` tests faults on single processes, machines
//! and links.

use clustersim_base::{Duration, Time};
use clustersim_protocol::wire::fact::What;
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::record::Record;

use crate::runs::{self, simulate_plan};

/// Simulates `node-failure` with other faults and without its expectations.
fn with_faults(faults: &str, more: &[&str]) -> Record {
    let sets = [&[faults, "expectations=[]"], more].concat();
    runs::simulate("node-failure", 1, &sets, Options::default())
}

fn seconds(record: &Record, seconds: u64) -> Time {
    record.scenario.start + Duration::from_secs(seconds)
}

#[test]
fn the_registry_recovers_when_the_last_fault_on_it_ends() {
    let faults = r#"faults=[
        { "at": "20s", "for": "60s", "registryDown": true },
        { "at": "30s", "for": "10s", "registryDown": true },
        { "at": "35s", "for": "20s", "registrySlow": "1Gbit/s" },
        { "at": "70s", "for": "170s", "registrySlow": "8Mbit/s" }
    ]"#;
    let record = with_faults(faults, &[]);
    let pulled: Vec<Time> = record
        .facts
        .iter()
        .filter(|entry| matches!(entry.fact.what, What::Pulled { .. }))
        .map(|entry| entry.at)
        .collect();
    assert_eq!(pulled.len(), 10, "each of the ten pods pulls its image");
    // The registry is down until 80 s. At 1 MB/s, 70 MB for each of six nodes would take 420 s, so
    // the pulls end after 240 s, when the registry is fast again.
    let (first, last) = (pulled.iter().min().expect("ten pulls"), pulled.iter().max().expect("ten pulls"));
    assert!(*first > seconds(&record, 150), "{first}");
    assert!(*last > seconds(&record, 240), "{last}");
}

#[test]
fn an_answer_sent_during_a_short_partition_arrives_after_it() {
    let cut = r#"faults=[{ "at": "3m", "for": "2s", "partition": { "from": { "groups": ["worker"] }, "to": { "machines": ["client"] }, "oneWay": true } }]"#;
    let ends = |patience: &str| {
        let record = with_faults(cut, &[&format!("traffic[0].timeout={patience}")]);
        let (from, until) = (seconds(&record, 180), seconds(&record, 183));
        let mut ends = (0, 0, Duration::ZERO);
        for entry in &record.facts {
            if let What::Traffic { until: end, ok, refused, reset, timeout, p99, .. } = entry.fact.what
                && end > from
                && end <= until
            {
                ends = (ends.0 + ok, ends.1 + refused + reset + timeout, ends.2.max(p99));
            }
        }
        ends
    };
    // Data is sent again after 0.2, 0.4, 0.8 ... s, so it arrives at most 3.2 s after the first
    // attempt; a dial needs at most 3 s.
    let (ok, failed, slowest) = ends("10s");
    assert_eq!(failed, 0);
    assert!(ok > 30, "{ok}");
    assert!(slowest > Duration::from_secs(1) && slowest < Duration::from_secs(5), "{slowest:?}");
    let (_, failed, _) = ends("1s");
    assert!(failed > 10, "clients with a timeout of 1 s give up: {failed}");
}

/// On a real cluster, they were ready 5.6 and 1.6 s before their node. Each has a loop of 10 s.
#[test]
fn after_a_partition_pods_are_ready_about_as_soon_as_their_node() {
    let cut = r#"faults=[{ "at": "100s", "for": "70s", "partition": { "from": { "nodes": ["worker-1"] } } }]"#;
    let lag = |seed: &u64| {
        let sets = [cut, "duration=4m", "steps=[]", "traffic=[]", "expectations=[]"];
        let record = crate::runs::simulate("rolling-update", *seed, &sets, Default::default());
        let end = seconds(&record, 170);
        let first = |is_meant: fn(&What) -> bool| {
            let entry = record.facts.iter().find(|entry| entry.at > end && is_meant(&entry.fact.what));
            entry.unwrap().at.since(end).as_secs_f64()
        };
        first(|what| matches!(what, What::PodReady { ready: true, .. }))
            - first(|what| matches!(what, What::NodeReady { .. }))
    };
    let mut lags = crate::runs::for_each(&Vec::from_iter(1..=15), lag);
    lags.sort_by(f64::total_cmp);
    assert!(lags[0] < 0.0 && lags[7] < 6.0, "{lags:?}");
}

#[test]
fn a_frozen_pod_answers_its_requests_when_it_resumes() {
    let frozen = r#"faults=[{ "at": "3m", "for": "3s", "freeze": { "groups": ["worker"] } }]"#;
    // Requests take half a second, so some are in progress when the freeze begins.
    let slow = r#"behaviours.web.serviceTime={ "constant": "500ms" }"#;
    let record = with_faults(frozen, &["traffic[0].timeout=20s", slow]);
    let failed: u32 = record
        .facts
        .iter()
        .filter_map(|entry| match entry.fact.what {
            What::Traffic { refused, reset, timeout, .. } if entry.at > seconds(&record, 170) => {
                Some(refused + reset + timeout)
            }
            _ => None,
        })
        .sum();
    assert_eq!(failed, 0);
}

#[test]
fn the_timeouts_of_a_frozen_client_come_from_the_freeze_whatever_it_receives_first() {
    let sets = [
        r#"faults=[{ "at": "2m", "for": "5s", "freeze": { "nodes": ["worker-1"] } }]"#,
        r#"traffic[0].from={ "nodes": ["worker-1"] }"#,
        // With this latency, messages are on their way when the freeze begins.
        r#"cluster.network={ "betweenZones": { "constant": "40ms" } }"#,
        "duration=130s",
        "expectations=[]",
    ];
    let mut checked = 0;
    for seed in 1..=5 {
        let facts = runs::simulate("node-failure", seed, &sets, Options::default()).facts;
        let freeze = facts.iter().find(|entry| matches!(entry.fact.what, What::FaultInjected { .. })).unwrap();
        for entry in facts.iter().filter(|entry| matches!(entry.fact.what, What::Traffic { timeout: 1.., .. })) {
            assert_eq!(entry.cause, Some(freeze.id), "seed {seed}");
            checked += 1;
        }
    }
    assert!(checked >= 3, "{checked}");
}

/// Start, end and target of each power loss.
fn losses(record: &Record) -> Vec<(Time, Time, String)> {
    let faults = record.scenario.faults.iter();
    faults
        .map(|fault| {
            (
                fault.at,
                fault.until.expect("each power loss ends"),
                fault.targets.iter().map(|name| name.to_string()).collect(),
            )
        })
        .collect()
}

#[test]
fn the_random_faults_of_a_machine_depend_on_the_seed_and_not_on_other_machines() {
    let of = |places: &str| {
        format!(
            r#"faults=[{{ "at": "1m", "every": {{ "mtbf": "2m", "repair": {{ "uniform": {{ "low": "10s", "high": "20s" }} }} }}, "powerLoss": {places} }}]"#
        )
    };
    let all = with_faults(&of(r#"{ "groups": ["worker"] }"#), &[]);
    let losses_of_all = losses(&all);
    // Six machines for nine minutes with a loss every 2 min 15 s each: 24 are expected, and 999 of
    // 1,000 runs have 11 to 40.
    assert!((11..=40).contains(&losses_of_all.len()), "{}", losses_of_all.len());
    let mut last: std::collections::BTreeMap<&str, Time> = Default::default();
    for (from, until, whom) in &losses_of_all {
        let lasted = until.since(*from);
        assert!(*from > seconds(&all, 60), "{from}");
        assert!((Duration::from_secs(10)..=Duration::from_secs(20)).contains(&lasted), "{lasted}");
        assert!(
            last.insert(whom, *until).is_none_or(|before| before < *from),
            "{whom} loses power at {from} while it has none"
        );
    }
    assert_eq!(last.len(), 6, "every machine loses power: {last:?}");
    assert!(last.keys().all(|whom| whom.starts_with("worker-")), "each fault hits one worker: {last:?}");

    let of_one: Vec<_> = losses_of_all.iter().filter(|(.., whom)| whom == "worker-3").cloned().collect();
    let alone = with_faults(&of(r#"{ "nodes": ["worker-3"] }"#), &[]);
    assert_eq!(losses(&alone), of_one, "faults on other machines don't affect worker-3");
    let other = runs::simulate(
        "node-failure",
        2,
        &[&of(r#"{ "nodes": ["worker-3"] }"#), "expectations=[]"],
        Options::default(),
    );
    assert_ne!(losses(&other), of_one, "another seed gives other times");
}

#[test]
fn a_shared_fault_hits_a_random_half_of_the_machines_at_once() {
    let shocks = r#"faults=[{ "at": "1m", "every": { "mtbf": "1m", "repair": { "constant": "5s" }, "each": "all", "share": "50%" }, "freeze": { "groups": ["worker"] } }]"#;
    let record = with_faults(shocks, &[]);
    let hit: Vec<usize> = record.scenario.faults.iter().map(|fault| fault.targets.len()).collect();
    assert!(hit.len() >= 3 && hit.iter().all(|hit| *hit == 3), "{hit:?}");
    let first = &record.scenario.faults[0].targets;
    assert!(record.scenario.faults.iter().any(|fault| fault.targets != *first), "each fault draws its own machines");
}

#[test]
fn the_seed_chooses_a_random_node_of_a_zone() {
    let fault = r#"faults=[{ "at": "2m", "powerLoss": { "zones": ["b"], "randomNodes": 1 } }]"#;
    let mut chosen: Vec<String> = (0..8)
        .flat_map(|seed| {
            let record =
                runs::simulate("node-failure", seed, &[fault, "expectations=[]", "duration=130s"], Options::default());
            let targets = record.scenario.faults[0].targets.clone();
            assert_eq!(targets.len(), 1, "{targets:?}");
            targets.iter().map(|name| name.to_string()).collect::<Vec<_>>()
        })
        .collect();
    chosen.sort();
    chosen.dedup();
    assert_eq!(chosen, ["worker-2", "worker-5"]);
}

/// The targets of each fault.
fn hit(record: &Record) -> Vec<Vec<&str>> {
    record.scenario.faults.iter().map(|fault| fault.targets.iter().map(|name| name.as_str()).collect()).collect()
}

#[test]
fn a_fault_on_the_nodes_of_pods_or_on_the_leader_finds_its_targets_when_it_begins() {
    let faults = r#"faults=[
        { "at": "2m", "for": "5s", "freeze": { "nodesOf": ["web"] } },
        { "at": "3m", "for": "5s", "freeze": { "nodesOf": ["default/web"], "randomNodes": 1 } },
        { "at": "4m", "for": "30s", "powerLoss": { "components": ["etcd-leader"] } },
        { "at": "5m", "for": "30s", "partition": { "from": { "components": ["etcd-leader"] } } }
    ]"#;
    let record = with_faults(faults, &["duration=6m"]);
    let hit = hit(&record);
    let of_web: std::collections::BTreeSet<&str> = record
        .facts
        .iter()
        .filter_map(|entry| match &entry.fact.what {
            What::PodBound { node, .. } if entry.at < seconds(&record, 120) => Some(node.as_str()),
            _ => None,
        })
        .collect();
    assert_eq!(hit[0], of_web.iter().copied().collect::<Vec<_>>(), "the nodes that web's pods are bound to");
    assert_eq!(hit[1].len(), 1);
    assert!(of_web.contains(hit[1][0]));
    assert!(hit[2].len() == 1 && hit[2][0].starts_with("control-plane-"), "{:?}", hit[2]);
    assert_ne!(hit[2], hit[3], "a leader that loses power loses the lead");
    let shown = record.scenario.faults[2].description.as_str();
    assert_eq!(shown, format!("power loss of the machine of etcd-leader ({})", hit[2][0]));
    // An election follows each time.
    let elections = |from: u64, until: u64| {
        let between = |at: Time| at > seconds(&record, from) && at < seconds(&record, until);
        record
            .facts
            .iter()
            .filter(|entry| matches!(entry.fact.what, What::BecameLeader { .. }) && between(entry.at))
            .count()
    };
    assert!(elections(240, 270) >= 1 && elections(300, 330) >= 1);
}

#[test]
fn containers_continue_to_serve_while_their_kubelet_is_down() {
    let record = with_faults(
        r#"faults=[{ "at": "3m", "for": "4m", "kubeletDown": { "nodesOf": ["web"], "randomNodes": 1 } }]"#,
        &[],
    );
    let fault = &record.scenario.faults[0];
    assert_eq!((fault.kind.as_str(), fault.targets.len()), ("kill", 1));
    assert!(record.facts.iter().any(|entry| matches!(&entry.fact.what, What::NodeReady { .. }) && entry.at > fault.at));
    let (mut ok, mut failed) = (0, 0);
    for entry in &record.facts {
        if let What::Traffic { ok: answered, refused, reset, timeout, .. } = entry.fact.what
            && entry.at > fault.at
        {
            ok += answered;
            failed += refused + reset + timeout;
        }
    }
    assert!(ok > 1_000 && failed == 0, "{ok} answered, {failed} failed");
}

#[test]
fn a_slow_machine_answers_requests_and_pulls_images_slowly() {
    let slowest = |faults: &str| {
        let record = with_faults(faults, &["traffic[0].timeout=30s", "duration=4m"]);
        let mut slowest = Duration::ZERO;
        for entry in &record.facts {
            if let What::Traffic { p99, .. } = entry.fact.what {
                slowest = slowest.max(p99);
            }
        }
        let pulled = record
            .facts
            .iter()
            .filter(|entry| matches!(entry.fact.what, What::Pulled { .. }))
            .map(|entry| entry.at)
            .max();
        (slowest, pulled.expect("pods pull their image"))
    };
    let (usual, pulled) = slowest("faults=[]");
    let (slow, _) =
        slowest(r#"faults=[{ "at": "2m", "slowMachine": { "on": { "groups": ["worker"] }, "cpu": "1%" } }]"#);
    assert!(slow > usual * 20, "{slow} against {usual}");
    let (_, late) =
        slowest(r#"faults=[{ "at": "1s", "slowMachine": { "on": { "groups": ["worker"] }, "network": "0.1%" } }]"#);
    // At a thousandth of 10 Gbit/s, 70 MB take 56 s.
    assert!(late.since(pulled) > Duration::from_secs(40), "{late} against {pulled}");
}

#[test]
fn etcd_commits_nothing_while_the_disks_of_all_members_stall() {
    let record = with_faults(
        r#"faults=[{ "at": "2m", "for": "20s", "diskStall": { "machines": ["control-plane-1", "control-plane-2", "control-plane-3"] } }]"#,
        &["duration=4m"],
    );
    let revisions = |from: u64, until: u64| {
        let in_it = |at: Time| at >= seconds(&record, from) && at <= seconds(&record, until);
        let seen = record
            .samples
            .iter()
            .filter(|sample| in_it(sample.at))
            .map(|sample| sample.etcd.iter().map(|one| one.revision).max());
        let seen: std::collections::BTreeSet<u64> = seen.flatten().collect();
        seen.len()
    };
    assert_eq!(revisions(122, 139), 1, "no new revision during the stall");
    assert!(revisions(150, 180) > 3, "new revisions after the stall");
}

#[test]
fn an_etcd_member_with_a_full_disk_is_down_until_there_is_space() {
    let record = with_faults(
        r#"faults=[{ "at": "2m", "for": "1m", "diskFull": { "components": ["etcd-1"] } }]"#,
        &["duration=4m"],
    );
    let of_etcd_1 = |entry: &&clustersim_simulator::engine::record::Entry| entry.fact.subject.to_string() == "etcd-1";
    let lives: Vec<(&str, Time)> = record
        .facts
        .iter()
        .filter(of_etcd_1)
        .filter(|entry| matches!(entry.fact.what, What::Stopped | What::Started))
        .map(|entry| (entry.fact.what.kind(), entry.at))
        .collect();
    assert_eq!(lives.iter().map(|(what, _)| *what).collect::<Vec<_>>(), ["Stopped", "Started"], "{lives:?}");
    assert!(
        lives[0].1 >= seconds(&record, 120) && lives[0].1 < seconds(&record, 125),
        "the member stops at its next write: {}",
        lives[0].1
    );
    assert_eq!(lives[1].1, seconds(&record, 180));
    let pull = r#"faults=[{ "at": "1s", "for": "2m", "diskFull": { "groups": ["worker"] } }]"#;
    let record = with_faults(pull, &["duration=8m"]);
    let ready = record
        .facts
        .iter()
        .find(|entry| matches!(entry.fact.what, What::PodReady { .. }))
        .expect("a pod becomes ready");
    assert!(ready.at > seconds(&record, 411), "the pressure ends five minutes after the fault: {}", ready.at);
}

#[test]
fn a_client_with_a_fast_clock_sends_more_requests_and_drift_breaks_no_invariant() {
    let sent = |faults: &str| {
        let record = with_faults(faults, &["duration=6m"]);
        let of = |entry: &clustersim_simulator::engine::record::Entry| match entry.fact.what {
            What::Traffic { sent, .. } if entry.at > seconds(&record, 180) => u64::from(sent),
            _ => 0,
        };
        record.facts.iter().map(of).sum::<u64>()
    };
    let usual = sent("faults=[]");
    let fast = sent(r#"faults=[{ "at": "3m", "clockDrift": { "on": { "machines": ["client"] }, "ppm": 500000 } }]"#);
    let slow = sent(r#"faults=[{ "at": "3m", "clockDrift": { "on": { "machines": ["client"] }, "ppm": -500000 } }]"#);
    assert!(fast * 10 > usual * 13 && fast * 10 < usual * 17, "{fast} against {usual}");
    assert!(slow * 10 > usual * 3 && slow * 10 < usual * 7, "{slow} against {usual}");

    let drift = r#"faults=[
        { "at": "10s", "for": "5m", "clockDrift": { "on": { "zones": ["a"] }, "ppm": 50000 } },
        { "at": "20s", "clockDrift": { "on": { "components": ["etcd-leader"] }, "ppm": -30000 } },
        { "at": "2m", "powerLoss": { "nodes": ["worker-3"] } }
    ]"#;
    let options = Options { check_full: true, ..Options::default() };
    let sets = [drift, "expectations=[{\"atEnd\": true, \"pods\": { \"workload\": \"web\", \"atLeast\": 10 } }]"];
    let record = runs::simulate("node-failure", 3, &sets, options);
    assert!(record.expectations.iter().all(|verdict| verdict.held), "{:?}", record.expectations);
}

#[test]
fn the_error_of_a_clock_does_not_change_the_back_off_of_a_container() {
    let starts = |ppm: i64| {
        let faults = format!(
            r#"faults=[{{ "at": "10s", "for": "10m", "clockDrift": {{ "on": {{ "randomShare": "100%" }}, "ppm": {ppm} }} }}]"#
        );
        let steps = r#"steps=[{ "at": "11m", "setImage": { "workload": "web", "image": "web:crashes" } }]"#;
        let crashes = r#"behaviours.web.images={ "web:crashes": { "exitsAfter": "1s", "exitCode": 1 } }"#;
        let record = with_faults(&faults, &["duration=15m", steps, crashes]);
        let late = record.facts.iter().filter(|entry| entry.at > seconds(&record, 660));
        let starts: Vec<_> = late.filter(|entry| matches!(entry.fact.what, What::ContainerStarted { .. })).collect();
        starts.iter().filter(|entry| entry.fact.subject == starts[0].fact.subject).count()
    };
    let usual = starts(1);
    assert!(usual > 3, "{usual}");
    assert_eq!([starts(200_000), starts(-200_000)], [usual; 2]);
}

#[test]
fn a_fault_spread_over_a_minute_hits_half_of_the_nodes_at_different_times() {
    let record = with_faults(
        r#"faults=[{ "at": "2m", "spreadOver": "1m", "for": "90s", "freeze": { "randomShare": "50%" } }]"#,
        &["duration=6m"],
    );
    let faults = &record.scenario.faults;
    assert_eq!(faults.len(), 3, "half of six");
    assert!(faults.iter().all(|fault| fault.at >= seconds(&record, 120) && fault.at <= seconds(&record, 180)));
    assert!(faults.iter().all(|fault| fault.until == Some(fault.at + Duration::from_secs(90))));
    let mut times: Vec<Time> = faults.iter().map(|fault| fault.at).collect();
    times.dedup();
    assert_eq!(times.len(), 3, "each node has its own time");
    assert!(faults.iter().all(|fault| fault.drawn.as_deref() == Some("freeze of 50 % of the nodes")), "{faults:?}");
}

#[test]
fn a_random_fault_per_zone_hits_all_machines_of_the_zone() {
    let faults = r#"faults=[{ "at": "1s", "every": { "mtbf": "3m", "repair": { "constant": "10s" }, "each": "zone" }, "freeze": { "groups": ["worker"] } }]"#;
    let record = with_faults(faults, &[]);
    assert!(record.scenario.faults.len() >= 3, "{}", record.scenario.faults.len());
    for fault in &record.scenario.faults {
        assert_eq!(fault.targets.len(), 2, "six nodes in three zones: {fault:?}");
        assert!(fault.description.starts_with("freeze of zone "), "{}", fault.description);
    }
}

#[test]
fn a_scenario_with_its_random_faults_written_out_gives_the_same_run() {
    use clustersim::scenario;
    let faults = r#"faults=[
        { "at": "1m", "every": { "mtbf": "3m", "repair": { "exponential": "20s" } }, "powerLoss": { "groups": ["worker"] } },
        { "at": "2m", "for": "20s", "kill": ["etcd-leader"] },
        { "at": "1m", "every": { "mtbf": "3m", "repair": { "constant": "9s" } }, "kill": ["kubelet-worker-1", "apiserver-1"] },
        { "at": "1m", "every": { "mtbf": "4m", "repair": { "constant": "9s" } }, "slowDisk": { "on": { "zones": ["a"] }, "latency": { "constant": "1ms" } } },
        { "at": "1m", "every": { "mtbf": "4m" }, "containerCrash": { "workload": "web", "count": 1 } },
        { "at": "1m", "every": { "mtbf": "4m", "repair": { "constant": "40s" } }, "reboot": { "randomNodes": 2 } },
        { "at": "1m", "every": { "mtbf": "4m", "repair": { "constant": "9s" } }, "partition": { "from": { "zones": ["b"] } } },
        { "at": "3m", "spreadOver": "1m", "for": "5s", "kubeletDown": { "randomShare": "40%" } }
    ]"#;
    let source = scenario::find("node-failure").unwrap();
    let expectations =
        r#"expectations=[{ "within": { "fault": 1, "limit": "2m" }, "pods": { "workload": "web", "atLeast": 1 } }]"#;
    let loaded = scenario::load(&source, &[faults, expectations, "seed=5"].map(str::to_owned)).unwrap();
    let written = loaded.written_out.expect("there are random faults");
    assert!(!written.contains("\"every\"") && !written.contains("\"spreadOver\""));
    let source = scenario::Source { file: "written.json".into(), text: written.into_bytes(), folder: None };
    let again = scenario::load(&source, &[]).unwrap();
    assert!(again.written_out.is_none());
    assert!(again.plan.faults.len() > 15, "{}", again.plan.faults.len());
    let digest = |plan| simulate_plan(plan).digest;
    assert_eq!(digest(again.plan), digest(loaded.plan));
}

/// A starting kubelet lists its containers before it knows its pods. It must not forget an exit
/// that comes between the two.
#[test]
fn a_container_that_exits_while_its_kubelet_starts_is_restarted() {
    for millis in (500..15_000).step_by(500) {
        let faults = format!(
            r#"faults=[
                {{ "at": "2m", "for": "1s", "kubeletDown": {{ "groups": ["worker"] }} }},
                {{ "at": "{}ms", "containerCrash": {{ "workload": "web" }} }}
            ]"#,
            121_000 + millis
        );
        let end = r#"expectations=[{ "atEnd": true, "pods": { "workload": "web", "atLeast": 10 } }]"#;
        let record = runs::simulate("node-failure", 1, &[&faults, end, "duration=4m"], Options::default());
        assert!(record.expectations[0].held, "{millis} ms after: {}", record.expectations[0].seen);
    }
}

/// The times of these facts, in seconds since the start.
fn times_of(record: &Record, what: impl Fn(&What) -> bool) -> Vec<u64> {
    let at = |at: Time| at.since(record.scenario.start).as_secs();
    record.facts.iter().filter(|entry| what(&entry.fact.what)).map(|entry| at(entry.at)).collect()
}

#[test]
fn pods_on_a_node_with_a_paused_runtime_serve_until_they_are_evicted_and_stop_when_it_resumes() {
    let pause = r#"faults=[{ "at": "2m", "for": "9m", "runtimePause": { "nodes": ["worker-3"] } }]"#;
    let record = with_faults(pause, &["duration=14m"]);
    let of_node =
        |entry: &&clustersim_simulator::engine::record::Entry| entry.fact.subject.to_string().contains("worker-3");
    let ready: Vec<(u64, String)> = record
        .facts
        .iter()
        .filter(of_node)
        .filter(|entry| matches!(entry.fact.what, What::NodeReady { .. }) && entry.at > seconds(&record, 120))
        .map(|entry| (entry.at.since(record.scenario.start).as_secs(), entry.fact.what.to_string()))
        .collect();
    let [(not_ready, _), (again, _)] = &ready[..] else { panic!("{ready:?}") };
    assert!((240..=250).contains(not_ready) && (660..=661).contains(again), "{ready:?}");
    let lost =
        |what: &What| matches!(what, What::Traffic { refused, reset, timeout, .. } if refused + reset + timeout > 0);
    assert!(times_of(&record, lost).iter().all(|at| *at >= 540), "no request fails before the pods are evicted");
    // Pods tolerate the taint for 300 s. They are removed from the API when the runtime has stopped
    // them.
    let evicted = times_of(&record, |what| matches!(what, What::DeletionMarked { .. }));
    assert!(
        !evicted.is_empty() && evicted.iter().all(|at| (not_ready + 300..not_ready + 310).contains(at)),
        "{evicted:?}"
    );
    let gone = times_of(&record, |what| matches!(what, What::Removed { .. }));
    assert_eq!(gone.len(), evicted.len(), "{gone:?}");
    assert!(gone.iter().all(|at| (660..680).contains(at)), "{gone:?}");
    let again = with_faults(pause, &["duration=14m"]);
    assert_eq!(
        (again.digest, again.trace_digest),
        (record.digest, record.trace_digest),
        "the same seed gives the same run"
    );
}

#[test]
fn a_pull_pauses_with_the_container_runtime() {
    let pulled = |faults: &str| {
        let record = with_faults(faults, &["duration=5m", r#"cluster.images.list={ "nginx:1.29": { "size": "2G" } }"#]);
        let of_node =
            |entry: &&clustersim_simulator::engine::record::Entry| matches!(entry.fact.what, What::Pulled { .. });
        record.facts.iter().filter(of_node).map(|entry| entry.at).max().expect("pods pull their image")
    };
    let usual = pulled("faults=[]");
    let late = pulled(r#"faults=[{ "at": "32s", "for": "20s", "runtimePause": { "groups": ["worker"] } }]"#);
    assert!(late >= usual + Duration::from_secs(19), "{late} against {usual}");
}

#[test]
fn a_paused_runtime_works_again_after_another_fault_on_its_machine() {
    let options = Options { check_full: true, ..Options::default() };
    for other in ["\"powerLoss\"", "\"reboot\"", "\"freeze\"", "\"diskStall\"", "\"runtimePause\""] {
        let faults = format!(
            r#"faults=[
                {{ "at": "2m", "for": "2m", "runtimePause": {{ "nodes": ["worker-3"] }} }},
                {{ "at": "3m", "for": "2m", {other}: {{ "nodes": ["worker-3"] }} }},
                {{ "at": "210s", "containerCrash": {{ "workload": "web" }} }}
            ]"#
        );
        let ready = r#"expectations=[{ "atEnd": true, "pods": { "workload": "web", "atLeast": 10 } }, { "atEnd": true, "nodeReady": { "node": "worker-3", "ready": true } }]"#;
        let record = runs::simulate("node-failure", 3, &[&faults, ready, "duration=9m"], options);
        assert!(record.violations.is_empty(), "{other}: {:?}", record.violations);
        assert!(record.expectations.iter().all(|verdict| verdict.held), "{other}: {:?}", record.expectations);
    }
}

#[test]
fn a_reboot_waits_for_pods_if_the_kubelets_have_a_shutdown_grace_period() {
    let reboot = r#"faults=[{ "at": "3m", "for": "30s", "reboot": { "groups": ["worker"] } }]"#;
    let ended = |period: &str| {
        let record = with_faults(reboot, &[&format!("cluster.timings.kubelet.shutdownGracePeriod={period}")]);
        let is_ended = |what: &What| matches!(what, What::PodPhase { reason, .. } if *reason == "Terminated");
        record.facts.iter().filter(|entry| is_ended(&entry.fact.what)).count()
    };
    assert_eq!(ended("0s"), 0);
    assert!(ended("30s") >= 10, "each of the ten pods ends as failed");
}

/// The garbage collector marks the pods as failed, which the kubelet plans to correct. They are
/// gone before it does, and their containers still run then.
#[test]
fn the_kubelet_of_a_deleted_node_ends_its_pods() {
    let sets = [
        r#"steps=[{ "at": "2m", "delete": { "kind": "Node", "name": "worker-2" } }]"#,
        r#"workload[deployment/web].spec.template.spec.containers[0].lifecycle={
            "preStop": { "exec": { "command": ["sleep", "20"] } }
        }"#,
        "faults=[]",
        "expectations=[]",
    ];
    for seed in 1..=6 {
        let record = runs::simulate("node-failure", seed, &sets, Options::default());
        let count = |is: fn(&What) -> bool| record.facts.iter().filter(|entry| is(&entry.fact.what)).count();
        let started = count(|what| matches!(what, What::ContainerStarted { .. }));
        let exited = count(|what| matches!(what, What::ContainerExited { .. }));
        assert!(exited > 0 && started - exited == 10, "seed {seed}: {started} started, {exited} exited");
    }
}

#[test]
fn a_manager_that_resumes_after_minutes_may_act_on_old_changes() {
    let faults = r#"faults=[{ "at": "2m", "for": "6m", "pause": ["controller-manager-leader"] }]"#;
    let record = with_faults(faults, &[r#"steps=[{ "at": "3m", "drain": "worker-1" }]"#]);
    let resumed = seconds(&record, 480);
    assert!(record.facts.iter().any(|entry| entry.fact.what == What::StoppedLeading && entry.at >= resumed));
}
