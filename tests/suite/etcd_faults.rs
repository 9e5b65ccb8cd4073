//! Faults below etcd: damaged logs, links that drop, duplicate and reorder messages, and partitions
//! that flap.

use clustersim_base::{Duration, Time};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::{Address, Member};
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::host::sim;

use crate::runs;

fn with_faults(seed: u64, faults: &str, more: &[&str]) -> Record {
    let faults = format!("faults=[{faults}]");
    let sets = [&[faults.as_str(), "expectations=[]"], more].concat();
    runs::simulate("node-failure", seed, &sets, Options::default())
}

/// The facts about a member, with their times in seconds since the start.
fn of(record: &Record, member: u16) -> Vec<(f64, String)> {
    let subject = Subject::Actor(Address::Etcd(Member(member)));
    let facts = record.facts.iter().filter(|entry| entry.fact.subject == subject);
    facts.map(|entry| (entry.at.since(record.scenario.start).as_secs_f64(), entry.fact.what.to_string())).collect()
}

fn leader_changes(record: &Record) -> usize {
    record.facts.iter().filter(|entry| matches!(entry.fact.what, What::BecameLeader { .. })).count() - 1
}

/// When the newest revision of the run was first seen.
fn last_commit(record: &Record) -> Time {
    let (mut last, mut newest) = (record.scenario.start, 0);
    for sample in &record.samples {
        let revision = sample.etcd.iter().map(|member| member.revision).max().unwrap_or(0);
        if revision > newest {
            (last, newest) = (sample.at, revision);
        }
    }
    last
}

#[test]
fn a_member_with_a_corrupted_log_runs_until_it_restarts_and_then_refuses_to_start() {
    for record in ["oldest", "newest", "random"] {
        let faults = format!(
            r#"{{ "at": "60s", "diskCorrupt": {{ "on": {{ "components": ["etcd-2"] }}, "record": "{record}" }} }},
               {{ "at": "90s", "for": "5s", "kill": ["etcd-2"] }},
               {{ "at": "120s", "for": "5s", "powerLoss": {{ "components": ["etcd-2"] }} }}"#
        );
        let record = with_faults(1, &faults, &[]);
        let told: Vec<(f64, String)> = of(&record, 2).into_iter().filter(|(at, _)| *at > 60.0).collect();
        let refused = |at: f64| {
            told.iter().filter(|(when, what)| *when == at && what.starts_with("refused to start: record ")).count()
        };
        assert_eq!((refused(95.0), refused(125.0)), (1, 1), "{told:?}");
        let ups: Vec<&str> =
            told.iter().map(|(_, what)| what.as_str()).filter(|what| matches!(*what, "started" | "stopped")).collect();
        assert_eq!(ups, ["stopped", "started", "stopped", "started", "stopped"], "each start fails at once");
        assert!(
            last_commit(&record) > record.scenario.start + Duration::from_secs(200),
            "the other two members continue to commit"
        );
    }
}

#[test]
fn a_refusal_to_start_has_the_start_as_its_cause() {
    let faults = r#"{ "at": "60s", "diskCorrupt": { "on": { "components": ["etcd-2"] } } }, { "at": "90s", "for": "5s", "kill": ["etcd-2"] }"#;
    let record = with_faults(1, faults, &[]);
    let refusal = record
        .facts
        .iter()
        .find(|entry| matches!(entry.fact.what, What::RefusedToStart { .. }))
        .expect("the refusal is recorded");
    let stopped = record.facts.iter().rfind(|entry| entry.fact.what == What::Stopped).expect("the member stops");
    assert_eq!(stopped.cause, Some(refusal.id), "the member stops because it refused to start");
    assert!(refusal.cause.is_some(), "the refusal has a cause");
}

#[test]
fn torn_logs_lose_no_acknowledged_write() {
    // All members lose power at once, repeatedly, while clients write.
    let all = r#"{ "at": "20s", "every": { "mtbf": "6s", "repair": { "constant": "2s" }, "each": "all" },
                   "powerLoss": { "components": ["etcd-1", "etcd-2", "etcd-3"] } }"#;
    for seed in 1..=3 {
        let record = with_faults(seed, all, &["duration=4m"]);
        assert!(record.scenario.faults.len() > 12);
        assert!(
            !record.facts.iter().any(|entry| matches!(entry.fact.what, What::RefusedToStart { .. })),
            "a torn record is not reported as corrupted"
        );
    }
}

#[test]
fn raft_makes_progress_over_a_link_that_drops_duplicates_and_reorders() {
    let unreliable = |from: &str, shares: &str| {
        format!(
            r#"{{ "at": "10s", "unreliableLink": {{ "from": {{ "components": [{from}] }}, {shares}, "delay": {{ "exponential": "50ms" }} }} }}"#
        )
    };
    let elsewhere = with_faults(1, &unreliable(r#""etcd-1", "etcd-2", "etcd-3""#, r#""drop": "50%""#), &[]);
    assert_eq!(leader_changes(&elsewhere), 0, "messages between members on the same side are not dropped");
    for seed in 1..=3 {
        let bad = unreliable(r#""etcd-leader""#, r#""drop": "5%", "duplicate": "5%", "reorder": "10%""#);
        let mild = with_faults(seed, &bad, &[]);
        assert!(last_commit(&mild) > mild.scenario.start + Duration::from_secs(200), "the cluster continues to commit");
        assert_eq!(mild.digest, with_faults(seed, &bad, &[]).digest, "the same seed gives the same run");
        let hard = with_faults(
            seed,
            &unreliable(r#""etcd-1""#, r#""drop": "60%", "duplicate": "50%", "reorder": "50%""#),
            &[],
        );
        assert_ne!(mild.digest, hard.digest);
        let lost = with_faults(seed, &unreliable(r#""etcd-leader""#, r#""drop": "100%""#), &[]);
        assert_eq!(leader_changes(&lost), 1, "a link that drops everything is a partition");
    }
}

#[test]
fn a_flapping_partition_changes_the_leader_once() {
    let partition = |flap: &str| {
        format!(
            r#"{{ "at": "60s", "for": "60s", "partition": {{ "from": {{ "components": ["etcd-leader"] }}{flap} }} }}"#
        )
    };
    let steady = with_faults(1, &partition(""), &[]);
    let flaps = r#", "flap": { "down": { "constant": "4s" }, "up": { "uniform": { "low": "3s", "high": "6s" } } }"#;
    let flapping = with_faults(1, &partition(flaps), &[]);
    let elections = |record: &Record| {
        record.facts.iter().filter(|entry| matches!(entry.fact.what, What::BecameFollower { .. })).count()
    };
    assert_eq!(leader_changes(&steady), 1);
    // From the second cut on, the machine is that of a follower, and pre-vote keeps the follower
    // from causing elections.
    assert_eq!(leader_changes(&flapping), 1);
    assert!(elections(&flapping) >= elections(&steady));
    assert_eq!(with_faults(1, &partition(flaps), &[]).digest, flapping.digest);
    let short = r#", "flap": { "down": { "constant": "200ms" }, "up": { "constant": "1s" } }"#;
    assert_eq!(leader_changes(&with_faults(1, &partition(short), &[])), 0, "cuts of 200 ms cause no election");
}

#[test]
fn the_control_plane_recovers_from_random_faults_of_all_kinds() {
    let every = r#""every": { "mtbf": "20s", "repair": { "exponential": "4s" } }"#;
    let whole = r#""every": { "mtbf": "20s", "repair": { "exponential": "4s" }, "each": "all" }"#;
    let machines = r#"{ "machines": ["control-plane-1", "control-plane-2", "control-plane-3"] }"#;
    let faults = [
        format!(r#"{{ "at": "5s", {every}, "kill": ["etcd-1", "etcd-2", "etcd-3"] }}"#),
        format!(r#"{{ "at": "5s", {every}, "kill": ["etcd-leader"] }}"#),
        format!(r#"{{ "at": "5s", {every}, "pause": ["etcd-1", "etcd-2", "etcd-3", "etcd-leader"] }}"#),
        format!(r#"{{ "at": "5s", {every}, "powerLoss": {machines} }}"#),
        format!(r#"{{ "at": "5s", {every}, "freeze": {machines} }}"#),
        format!(r#"{{ "at": "5s", {every}, "reboot": {machines} }}"#),
        format!(r#"{{ "at": "5s", {every}, "diskStall": {machines} }}"#),
        format!(r#"{{ "at": "5s", {every}, "diskFull": {machines} }}"#),
        format!(
            r#"{{ "at": "5s", {every}, "slowDisk": {{ "on": {machines}, "latency": {{ "constant": "80ms" }} }} }}"#
        ),
        format!(r#"{{ "at": "5s", {every}, "slowMachine": {{ "on": {machines}, "cpu": "10%", "network": "10%" }} }}"#),
        format!(r#"{{ "at": "5s", {every}, "clockDrift": {{ "on": {machines}, "ppm": 20000 }} }}"#),
        format!(
            r#"{{ "at": "5s", {whole}, "partition": {{ "from": {{ "components": ["etcd-leader"] }}, "oneWay": true }} }}"#
        ),
        format!(
            r#"{{ "at": "5s", {whole}, "partition": {{ "from": {{ "machines": ["control-plane-2"] }},
                 "flap": {{ "down": {{ "exponential": "1s" }}, "up": {{ "exponential": "1s" }} }} }} }}"#
        ),
        format!(
            r#"{{ "at": "5s", {whole}, "slowLink": {{ "from": {{ "machines": ["control-plane-1"] }}, "loss": "10%" }} }}"#
        ),
        format!(
            r#"{{ "at": "5s", {whole}, "unreliableLink": {{ "from": {{ "machines": ["control-plane-3"] }}, "drop": "10%", "duplicate": "10%", "reorder": "20%" }} }}"#
        ),
    ];
    for seed in 1..=4 {
        // All faults at once until minute 2, and then time to recover.
        let all = faults
            .iter()
            .map(|fault| fault.replacen(r#""at": "5s""#, r#""at": "5s", "until": "2m""#, 1))
            .collect::<Vec<_>>()
            .join(",");
        let record = with_faults(seed, &all, &["duration=5m"]);
        assert!(record.scenario.faults.len() > 100, "{}", record.scenario.faults.len());
        assert!(
            last_commit(&record) > record.scenario.start + Duration::from_secs(240),
            "seed {seed}: the cluster recovers"
        );
    }
    for fault in &faults {
        with_faults(5, fault, &["duration=2m"]);
    }
}

#[test]
fn a_slow_clock_makes_lease_reads_stale_and_not_reads_by_read_index() {
    // The leader is cut off from its peers but not from its clients. It continues to lead until its
    // lease ends by its own clock, which runs at half speed in some runs.
    let cut = r#"{ "at": "12s", "for": "8s", "partition": { "from": { "components": ["etcd-leader"] },
                   "to": { "components": ["etcd-1", "etcd-2", "etcd-3"] } } }"#;
    let slow =
        r#"{ "at": "10s", "for": "30s", "clockDrift": { "on": { "components": ["etcd-leader"] }, "ppm": -500000 } }"#;
    let violations = |seed: u64, faults: String, lease_reads: bool| {
        let sets = [
            format!("seed={seed}"),
            format!("faults=[{faults}]"),
            "expectations=[]".to_owned(),
            format!("cluster.timings.etcd.leaseReads={lease_reads}"),
        ];
        let plan =
            clustersim_scenario::load(&clustersim_scenario::find("etcd-clock-drift").unwrap(), &sets).unwrap().plan;
        let record = sim::run(plan, Options { check_full: true, ..Options::default() }, &mut |_| {});
        record.violations.iter().map(ToString::to_string).collect::<Vec<String>>()
    };
    let mut stale = 0;
    for seed in 1..=8 {
        assert_eq!(violations(seed, cut.to_owned(), true), [""; 0], "seed {seed}: exact clocks");
        assert_eq!(violations(seed, format!("{slow}, {cut}"), false), [""; 0], "seed {seed}: reads by read index");
        let found = violations(seed, format!("{slow}, {cut}"), true);
        stale += usize::from(
            found.iter().any(|violation| violation.contains("had already been applied when the operation began")),
        );
    }
    assert!(stale > 0, "with a slow clock the lease should outlast the election of the next leader");
}
