//! `sim validate` on this host. The group `predictions` needs an idle one.

use std::sync::atomic::{AtomicBool, Ordering};

use clustersim_real::supervisor::Options;
use clustersim_tools::two_samples::Ruling;
use clustersim_tools::validate::host::{Prediction, Subject};
use clustersim_tools::validate::{Profile, ValidationOptions};

use super::{alone, sim, text};

#[test]
#[ignore = "predictions: needs an idle host"]
fn shipped_validations_are_confirmed_without_preparation() {
    let _alone = alone();
    for (name, question) in [("validate-smoke", "start of default/web"), ("validate-node-crash", "power loss")] {
        let run = sim(&["validate", name, "--runtime=process", "--no-output"]);
        let said = text(&run.stdout) + &text(&run.stderr);
        assert!(run.status.success() && said.starts_with("CONFIRMED"), "{said}");
        assert!(said.lines().nth(1).is_some_and(|line| line.contains(question)), "{said}");
    }
}

#[test]
#[ignore = "predictions: needs an idle host"]
fn a_timer_that_is_wrong_by_a_quarter_is_refuted() {
    let _alone = alone();
    let folder = tempfile::tempdir().expect("a folder");
    let measured = sim(&["calibrate", "--runtime=process", "--json", &format!("--out={}/a", folder.path().display())]);
    let profile = Profile::parse(&text(&measured.stdout)).expect("a profile");
    let options = Options { program: env!("CARGO_BIN_EXE_sim").into(), ..Options::default() };
    for (name, wrong) in [
        ("validate-node-crash", "cluster.timings.controllerManager.nodeMonitorGracePeriod=7500ms"),
        ("validate-etcd-leader", "cluster.timings.etcd={\"heartbeatInterval\":\"75ms\",\"electionTimeout\":\"750ms\"}"),
    ] {
        let source = &clustersim_scenario::find(name).expect("it is shipped");
        let sets = ["duration=22s".to_owned(), wrong.to_owned()];
        let (predicted, real) = (Subject { source, sets: &sets }, Subject { source, sets: &sets[..1] });
        let prediction = Prediction::simulate(predicted, &ValidationOptions::default(), &profile, &options, &|_| {});
        let validation = prediction.and_then(|it| it.check(real, &options, &|_| {})).expect("a validation");
        let mut refuted = validation.rows.iter().filter(|row| row.comparison.verdict == Ruling::Refuted);
        let table = clustersim_tools::validate::table::text(&validation, true);
        assert!(refuted.any(|row| row.milestone.name.ends_with(": detected")), "{table}");
    }
}

#[test]
#[ignore = "real-time: waits for a real cluster"]
fn runs_overlap_and_leave_their_table_and_picture() {
    let _alone = alone();
    let folder = tempfile::tempdir().expect("a folder");
    let sim = |arguments: &[&str]| {
        let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_sim"));
        command.current_dir(&folder).args(arguments).arg("--runtime=process").output().expect("sim starts")
    };
    sim(&["calibrate", "--quick", "--out=profile.json"]);
    // Runs don't overlap on a slow host, and other tests may have delayed the probe of its speed.
    let file = folder.path().join("profile.json");
    let mut profile: serde_json::Value = std::fs::read_to_string(&file).expect("a profile").parse().expect("JSON");
    profile["probe"][0]["nanos"] = [700_000].into();
    std::fs::write(&file, profile.to_string()).expect("the folder is writable");
    let short = ["--repeat=2", "--seeds=5", "--set=duration=9s", "--set=traffic=[]", "--tolerance-ms=2000"];
    let run = sim(&[&["validate", "validate-smoke", "--profile=profile.json"][..], &short].concat());
    let said = text(&run.stdout) + &text(&run.stderr);
    assert!(
        said.contains("real runs 1 to 2") && said.lines().nth(1).is_some_and(|it| it.contains("start of")),
        "{said}"
    );
    assert!(!said.contains("KS (p)"), "{said}");
    let out = folder.path().join("output/validate-smoke-validation");
    let measured = super::rows(&out, "validation.csv").into_iter().filter(|row| row["kind"] == "measured");
    assert!(measured.map(|row| row["run"].clone()).any(|run| run != "1"), "{said}");
    assert!(out.join("validation.png").exists() && !out.join("processes").exists());
}

#[test]
#[ignore = "real-time: waits for a real cluster"]
#[expect(clippy::disallowed_methods, reason = "the threads are the other programs of a busy host")]
fn a_busy_host_is_inconclusive() {
    let _alone = alone();
    let is_over = AtomicBool::new(false);
    let run = std::thread::scope(|scope| {
        for _ in 0..2 * std::thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(|| {
                while !is_over.load(Ordering::Relaxed) {
                    std::hint::spin_loop();
                }
            });
        }
        let short = ["--repeat=1", "--seeds=5", "--set=duration=9s", "--set=traffic=[]", "--no-output", "-v"];
        let run = sim(&[&["validate", "validate-smoke", "--runtime=process"][..], &short].concat());
        is_over.store(true, Ordering::Relaxed);
        run
    });
    let said = text(&run.stdout) + &text(&run.stderr);
    assert!(run.status.code() == Some(1) && said.starts_with("INCONCLUSIVE: this host is too busy"), "{said}");
    let verdicts = said.replace("has any milestone refuted in at most", "");
    assert!(said.contains(": 0 of ") && !verdicts.contains("refuted"), "{said}");
}
