//! Heartbeats of nodes weigh nothing: nothing else in a run depends on them.

use clustersim_protocol::wire::fact::What;
use clustersim_simulator::engine::Options;

use crate::runs::simulate;

/// All facts of a rolling update with their times, without numbers of revisions. The images are on
/// the nodes, since a node reports new images in its status.
fn facts(seed: u64, sets: &[&str]) -> Vec<String> {
    let images = r#"cluster.images={"list":{"nginx:1.28":{"preloaded":true},"nginx:1.29":{"preloaded":true}}}"#;
    let common = [images, "duration=4m", "expectations=[]"];
    let record = simulate("rolling-update", seed, &[&common[..], sets].concat(), Options::default());
    let line = |entry: &clustersim_simulator::engine::record::Entry| {
        let what = match &entry.fact.what {
            What::Compacted { .. } => "compacted".to_owned(),
            what => what.to_string(),
        };
        format!("{} {} {what}", entry.at, entry.fact.subject)
    };
    record.facts.iter().map(line).collect()
}

#[test]
fn another_lease_duration_changes_nothing_but_revisions() {
    for seed in 1..=3 {
        let usual = facts(seed, &[]);
        assert!(usual.len() > 100, "{} facts", usual.len());
        let other = facts(seed, &["cluster.timings.kubelet.nodeLeaseDuration=28s"]);
        let first = usual.iter().zip(&other).find(|(one, other)| one != other);
        assert_eq!((first, usual.len()), (None, other.len()), "seed {seed}");
    }
}

#[test]
fn heavy_heartbeats_delay_other_requests() {
    let heavy = facts(1, &["cluster.heartbeats=heavy"]);
    assert_eq!(heavy, facts(1, &["cluster.heartbeats=heavy"]));
    assert_ne!(heavy, facts(1, &[]));
}

/// A full etcd answers reads and refuses writes at once. Without a wait, a kubelet would repeat its
/// renewal hundreds of times per second.
#[test]
fn kubelets_wait_between_renewals_that_a_full_etcd_refuses() {
    let counts = |quota: u64| {
        let quota = format!("cluster.timings.etcd.quotaBackendBytes={quota}");
        let sets = ["cluster.nodes[0].count=3", "workload=[]", "faults=[]", "expectations=[]", "duration=4m", &quota];
        simulate("bench-cluster", 1, &sets, Options { exact: true, ..Options::default() }).counts
    };
    let (full, roomy) = (counts(60_000), counts(1 << 30));
    assert!(full.revisions * 2 < roomy.revisions, "{} of {} revisions", full.revisions, roomy.revisions);
    assert!(full.messages < 5 * roomy.messages, "{} and {} messages", full.messages, roomy.messages);
}
