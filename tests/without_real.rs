//! A build without the real host. This is a program of its own, so that such a build can be checked
//! without compiling the suite again: `cargo test -p clustersim --no-default-features --features cli
//! --test without_real`.

#![cfg(all(feature = "cli", not(all(feature = "real", target_os = "linux"))))]

use std::process::{Command, Output};

fn sim(line: &str) -> Output {
    let folder = tempfile::tempdir().unwrap();
    let output = Command::new(env!("CARGO_BIN_EXE_sim")).args(line.split(' ')).current_dir(&folder).output().unwrap();
    assert_eq!(std::fs::read_dir(&folder).unwrap().count(), 0, "sim {line} should write nothing");
    output
}

#[test]
fn verbs_for_real_runs_accept_their_flags_and_say_what_is_missing() {
    let missing = if cfg!(target_os = "linux") { "the feature \"real\"" } else { "Linux" };
    for line in [
        "validate validate-smoke --repeat 2 --seeds 3 --runtime process --links transport --tolerance 5 --out held",
        "validate --clean",
        "calibrate --quick --runtime process --out host.json",
        "replay journal-1",
        "real validate-smoke --links transport --set duration=5s",
        "role",
        "payload",
    ] {
        let output = sim(line);
        let (verb, error) = (line.split(' ').next().unwrap(), String::from_utf8_lossy(&output.stderr));
        assert_eq!(output.status.code(), Some(3), "{line}: {error}");
        assert!(error.starts_with(&format!("error: sim {verb} needs {missing}")), "{line}: {error}");
    }
    assert_eq!(sim("validate validate-smoke --links cable").status.code(), Some(2));
}

#[test]
fn a_scenario_for_real_runs_can_still_be_simulated() {
    let output = sim("run validate-smoke --no-output");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
