//! Each effect of a fault has an unbroken chain of causes back to the fault.

use clustersim_base::{FactId, Time};
use clustersim_objects::Kind;
use clustersim_protocol::wire::fact::What;
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::record::{Entry, Record};

use crate::runs::{chain_text, facts_after, fault, for_seeds, is_about, object_name, shipped, simulate};

/// The number of seeds in each test.
const SEEDS: u64 = 10;

/// Checks that the chain of `effect` ends in a fault and has the `stations` in this order, the
/// effect first. Other facts may come between them.
fn assert_explained(record: &Record, effect: FactId, stations: &[&str]) {
    let chain = record.chain(effect);
    let last = chain.last().expect("a chain contains its effect");
    let seed = record.scenario.seed;
    let text = chain_text(record, effect);
    assert!(
        matches!(last.fact.what, What::FaultInjected { .. }),
        "seed {seed}: the chain ends before the fault:\n{text}"
    );
    let mut kinds = chain.iter().map(|entry| entry.fact.what.kind());
    for station in stations {
        assert!(kinds.any(|kind| kind == *station), "seed {seed}: {station} is missing or in another place in\n{text}");
    }
    let ids: Vec<_> = chain.iter().map(|entry| (entry.at, entry.id)).collect();
    assert!(
        ids.is_sorted_by(|effect, cause| effect > cause),
        "seed {seed}: a cause is later than its effect in\n{text}"
    );
}

/// The pods created after this time.
fn replacements(record: &Record, after: Time) -> Vec<&Entry> {
    facts_after(record, after, |entry| is_about(entry, Kind::Pod) && matches!(entry.fact.what, What::Created { .. }))
        .collect()
}

#[test]
fn replacement_pods_are_explained_by_the_power_loss_of_a_node() {
    let found = for_seeds(SEEDS, |seed| {
        let record = shipped("node-failure", seed);
        let begun = fault(&record, 0).at;
        let created = replacements(&record, begun);
        for pod in &created {
            let is_ready = |entry: &Entry| {
                object_name(entry) == object_name(pod) && matches!(entry.fact.what, What::PodReady { ready: true, .. })
            };
            let ready = facts_after(&record, begun, is_ready)
                .next()
                .unwrap_or_else(|| panic!("seed {seed}: {} is never ready", object_name(pod)));
            assert_explained(
                &record,
                ready.id,
                &[
                    "PodReady",
                    "PodBound",
                    "Created",
                    "DeletionMarked",
                    "Tainted",
                    "NodeReady",
                    "Silent",
                    "FaultInjected",
                ],
            );
        }
        created.len()
    });
    assert!(found.iter().all(|count| *count > 0), "a run replaces no pods: {found:?}");
}

/// Checks the causes of all evictions after the first fault, and returns their number.
fn explained_evictions(record: &Record, chain: &[&str]) -> usize {
    let evicted = |entry: &Entry| is_about(entry, Kind::Pod) && matches!(entry.fact.what, What::DeletionMarked { .. });
    let evictions: Vec<_> = facts_after(record, fault(record, 0).at, evicted).collect();
    for eviction in &evictions {
        assert_explained(record, eviction.id, chain);
    }
    evictions.len()
}

#[test]
fn evictions_during_a_zone_outage_are_explained_by_the_outage() {
    let found = for_seeds(SEEDS, |seed| {
        let record = shipped("zone-outage", seed);
        explained_evictions(&record, &["DeletionMarked", "Tainted", "NodeReady", "Silent", "FaultInjected"])
    });
    assert!(found.iter().all(|count| *count >= 3), "a zone has three nodes with pods: {found:?}");
}

#[test]
fn a_paused_runtime_explains_the_eviction_and_its_end_explains_the_recovery() {
    let found = for_seeds(SEEDS, |seed| {
        let record = shipped("runtime-hang", seed);
        let evictions = explained_evictions(&record, &["DeletionMarked", "Tainted", "NodeReady", "FaultInjected"]);
        let begun = fault(&record, 0).at;
        let is_ready =
            |entry: &Entry| matches!(&entry.fact.what, What::NodeReady { reason, .. } if **reason == *"KubeletReady");
        let recovery = facts_after(&record, begun, is_ready)
            .next()
            .unwrap_or_else(|| panic!("seed {seed}: the node is never ready again"));
        assert_explained(&record, recovery.id, &["NodeReady", "FaultEnded", "FaultInjected"]);
        evictions
    });
    assert!(found.iter().all(|count| *count == 1), "only api's one pod on the node is evicted: {found:?}");
}

#[test]
fn a_new_leader_of_etcd_is_explained_by_the_kill_of_the_old_one() {
    for_seeds(SEEDS, |seed| {
        let record = shipped("etcd-leader-loss", seed);
        let begun = fault(&record, 0).at;
        let elected: Vec<_> =
            facts_after(&record, begun, |entry| matches!(entry.fact.what, What::BecameLeader { .. })).collect();
        assert!(!elected.is_empty(), "seed {seed}: there is no new leader");
        for leader in elected {
            assert_explained(&record, leader.id, &["BecameLeader", "BecameCandidate", "Silent", "FaultInjected"]);
        }
    });
}

#[test]
fn the_takeover_by_the_standby_manager_is_explained_by_the_kill_of_the_leader() {
    for_seeds(SEEDS, |seed| {
        let record = shipped("control-plane-loss", seed);
        let begun = fault(&record, 0).at;
        let leads = facts_after(&record, begun, |entry| matches!(entry.fact.what, What::Leading)).next();
        let leads = leads.unwrap_or_else(|| panic!("seed {seed}: no standby takes over"));
        assert_explained(&record, leads.id, &["Leading", "Silent", "FaultInjected"]);
    });
}

/// An API server sends a third of its requests to an etcd member that lost power. If that fails two
/// renewals in a row, a controller manager or scheduler loses its lead. This happens with some
/// seeds.
#[test]
fn new_leaders_during_a_zone_outage_are_explained_by_the_outage() {
    let found = for_seeds(SEEDS, |seed| {
        let sets = ["duration=4m", "traffic=[]", "expectations=[]"];
        let record = simulate("zone-outage", seed, &sets, Options::default());
        let begun = fault(&record, 0).at;
        let leads: Vec<_> = facts_after(&record, begun, |entry| matches!(entry.fact.what, What::Leading)).collect();
        for leader in &leads {
            assert_explained(&record, leader.id, &["Leading", "Silent", "StoppedLeading", "Silent", "FaultInjected"]);
        }
        leads.len()
    });
    assert!(found.iter().any(|count| *count > 0), "no run lost a lead: {found:?}");
}
