//! Small scenarios in `tests/stalls` that need one wake-up each, and what a user sees of a stall.

use std::path::PathBuf;

use clustersim_base::Duration;
use clustersim_objects::{Kind, Phase};
use clustersim_simulator::engine::Options;
use clustersim_simulator::host::sim::Run;

use super::settled::Objects;
use crate::runs::{for_each, load};

fn start(case: &str, sets: &[&str]) -> Run {
    Run::new(load(&format!("tests/stalls/{case}.json"), sets).plan, Options::default())
}

fn run(case: &str, sets: &[&str]) -> Run {
    let mut run = start(case, sets);
    run.let_sleep(clustersim_simulator::engine::run::Course::AsPlanned);
    run.run_until(run.end());
    run
}

fn run_until(case: &str, seconds: u64) -> Run {
    let mut run = start(case, &[]);
    run.run_until(run.plan.start + Duration::from_secs(seconds));
    run
}

#[test]
fn every_case_meets_its_expectations_and_leaves_nothing_stalled() {
    let files = std::fs::read_dir("tests/stalls").unwrap().map(|entry| entry.unwrap().path());
    let name = |file: PathBuf| file.file_stem().unwrap().to_str().unwrap().to_owned();
    let cases: Vec<String> = files.map(name).filter(|case| case != "surge-under-disk-pressure").collect();
    for_each(&cases, |case| {
        let run = run(case, &[]);
        assert_eq!(run.engine.stall(), None, "{case}");
        let record = run.finish();
        assert!(record.held(), "{case}: {:?} {:?} {:?}", record.violations, record.expectations, record.unfinished);
    });
}

#[test]
fn a_volume_whose_claim_goes_before_the_binding_is_deleted() {
    assert_eq!(Objects::of(run("volume-left-pending", &[]).engine.actors.observer()).complaints(), []);
}

#[test]
fn a_pod_that_a_restarted_kubelet_rejects_fails_and_is_not_ready() {
    for case in ["rejected-pod-stays-ready", "rejected-pod-label"] {
        let run = run_until(case, 270);
        let pods = run.engine.actors.observer().truth().select(|stored| stored.key.kind() == Kind::Pod);
        let pod = pods.iter().filter_map(|stored| stored.object.as_pod()).find(|pod| pod.node.is_some()).unwrap();
        assert_eq!((pod.status.phase, &*pod.status.reason, pod.is_ready()), (Phase::Failed, "NodeAffinity", false));
        let status = &pod.status.container_statuses[0];
        assert!(
            !status.ready && matches!(status.state, clustersim_objects::ContainerState::Terminated { .. }),
            "{case}"
        );
    }
}

/// Upstream has this loop, too.
#[test]
fn a_surging_daemon_set_keeps_creating_pods_on_a_node_with_disk_pressure() {
    let run = run_until("surge-under-disk-pressure", 80);
    let pods = run.engine.actors.observer().truth().select(|stored| stored.key.kind() == Kind::Pod);
    assert!(pods.len() > 200 && run.engine.stall().is_none(), "{} pods", pods.len());
}

#[test]
#[cfg_attr(not(feature = "planted-bugs"), ignore = "needs --features planted-bugs, as in .ci/run")]
fn a_stall_is_blamed_on_the_simulator_at_the_end_of_a_run_and_of_steady() {
    let (case, bug) = ("tests/stalls/pull-queue.json", "cluster.timings.plantedBug=pull-queue-stops");
    let words = "the kubelet of worker-1 should pull the image of Pod default/b, but nothing wakes it. This is a fault \
                 of the simulator, not of the cluster";
    let record = run("pull-queue", &[bug]).finish();
    assert!(record.violations[0].starts_with(&format!("{words} (seed 1, 1800.000s after")), "{:?}", record.violations);
    let server = crate::serve::Server::start(&[case, "--paused", "--set", bug]);
    server.ctl(&["advance", "1m"]);
    let steady = server.try_ctl(&["steady", "--limit", "10m"]);
    assert!(!steady.status.success() && String::from_utf8_lossy(&steady.stderr).contains(words), "{steady:?}");
}
