//! The same scenario and seed give the same run, byte for byte, in every process and with or
//! without the codec between actors.
//!
//! `SIM_OTHER=path/to/sim cargo test --test suite another_build -- --ignored` compares this program
//! with another build of it, such as the release build.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

use clustersim_base::Duration;
use clustersim_simulator::engine::Options;

use crate::program::SIM;
use crate::runs::{self, effort, for_each, for_seeds, sample, simulate};

/// The output of a run: its files by name, and what it printed.
#[derive(PartialEq)]
struct Output {
    files: BTreeMap<String, Vec<u8>>,
    printed: String,
}

/// Simulates a run in its own process.
fn run(program: &str, arguments: &[&str]) -> Output {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().join("run");
    let output =
        Command::new(program).arg("run").args(arguments).arg("--quiet").arg("--out").arg(&out).output().unwrap();
    let complaints = String::from_utf8_lossy(&output.stderr);
    // 1: an expectation failed, because the run was cut short.
    assert!(matches!(output.status.code(), Some(0 | 1)), "{arguments:?}: {complaints}");
    Output { files: files(&out), printed: String::from_utf8(output.stdout).unwrap() }
}

fn files(folder: &Path) -> BTreeMap<String, Vec<u8>> {
    let entries = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap());
    entries.map(|entry| (entry.file_name().into_string().unwrap(), std::fs::read(entry.path()).unwrap())).collect()
}

#[track_caller]
fn assert_equal(one: &Output, other: &Output, what: &str) {
    assert_eq!(one.printed, other.printed, "{what}");
    let names = |output: &Output| output.files.keys().cloned().collect::<Vec<_>>();
    assert_eq!(names(one), names(other), "{what}");
    for (name, bytes) in &one.files {
        assert!(*bytes == other.files[name], "{what}: {name} differs");
    }
}

/// Each shipped scenario with how long it is simulated here: until two minutes after its first
/// fault or step.
fn lengths() -> Vec<(&'static str, String)> {
    let length = |shipped: &clustersim_scenario::Shipped| {
        let plan = runs::load(shipped.name, &[]).plan;
        let first = plan.faults.iter().map(|fault| fault.at).chain(plan.steps.iter().map(|step| step.at)).min();
        let span = first.map_or(Duration::from_secs(60), |at| at - plan.start + Duration::from_secs(120));
        // For a large cluster or a long run, a minute is enough.
        let span = if matches!(shipped.name, "bench-cluster" | "autoscalers-day" | "year-of-failures") {
            Duration::from_secs(60)
        } else {
            span
        };
        (shipped.name, format!("{}s", span.nanos() / 1_000_000_000))
    };
    clustersim_scenario::shipped().iter().map(length).collect()
}

#[test]
fn every_shipped_scenario_gives_the_same_bytes_in_two_processes_one_with_the_codec() {
    for_each(&sample(&lengths(), 12), |(name, length)| {
        let plain = run(SIM, &[name, "--until", length]);
        // The scheduler alone and a Docker host have files of their own.
        let result = match ["allocation.csv", "docker-events.csv"].map(|file| plain.files.contains_key(file)) {
            [true, _] => "allocation.png",
            [_, true] => "docker-containers.png",
            [false, false] => "placement.png",
        };
        assert!(plain.files.contains_key(result) && plain.files.contains_key("summary.json"), "{name}");
        assert!(plain.printed.starts_with("digest "), "{name}: {}", plain.printed);
        assert_equal(&plain, &run(SIM, &[name, "--until", length, "--codec"]), name);
    });
}

#[test]
fn each_kind_of_workload_gives_the_same_bytes_in_two_processes_one_with_the_codec() {
    let folder = tempfile::tempdir().unwrap();
    for source in [crate::workloads::scenario(serde_json::json!({})), crate::workloads::finite_scenario()] {
        let file = folder.path().join(&source.file);
        std::fs::write(&file, source.text).unwrap();
        let file = file.to_str().expect("the path is UTF-8");
        assert_equal(&run(SIM, &[file]), &run(SIM, &[file, "--codec"]), &source.file);
    }
}

#[test]
#[ignore = "other-build: needs another build of the program in SIM_OTHER"]
fn another_build_of_the_program_gives_the_same_bytes() {
    #[expect(clippy::disallowed_methods, reason = "SIM_OTHER names another build of the program")]
    let other = &std::env::var("SIM_OTHER").expect("SIM_OTHER names another build of the program");
    for_each(&lengths(), |(name, length)| {
        let arguments = [name, "--until", length];
        assert_equal(&run(SIM, &arguments), &run(other, &arguments), &format!("{name}: {SIM} and {other}"));
    });
}

#[test]
fn both_digests_depend_on_the_seed_and_not_on_the_codec() {
    let digests = |seed: u64, codec: bool| {
        let record = simulate(
            "node-failure",
            seed,
            &["duration=3m", "expectations=[]"],
            Options { codec, ..Options::default() },
        );
        (record.digest, record.trace_digest)
    };
    let plain = digests(1, false);
    assert_eq!(plain, digests(1, true));
    let other = digests(2, false);
    assert!(plain.0 != other.0 && plain.1 != other.1, "seeds 1 and 2 give the same run");
}

/// No result may depend on the order of events that happen at the same time.
#[test]
fn expectations_hold_for_any_order_of_simultaneous_events() {
    for name in ["node-failure", "etcd-leader-loss", "rolling-update"] {
        let failed = for_seeds(effort(2, 5), |ties| {
            let record =
                simulate(name, 1, &[], Options { shuffle_ties: Some(ties), check_full: true, ..Options::default() });
            let failed = record.expectations.iter().filter(|verdict| !verdict.held);
            failed.map(|verdict| format!("ties {ties}: {}: {}", verdict.description, verdict.seen)).collect::<Vec<_>>()
        });
        assert_eq!(failed.concat(), Vec::<String>::new(), "{name}");
    }
}
