//! Repeats recordings of a real engine and compares what happened: states, events, exit codes,
//! flags, messages and waits.
//!
//! `SIM_DOCKER_CASES=DIR cargo test docker_cases -- --nocapture` runs the cases of another folder
//! (`DIR/lifecycle/*.json`) and prints how many agree. Ours must agree unless
//! `tests/docker-cases/lifecycle-differences.txt` has them with a reason.

mod compare;
mod latencies;
mod recording;

use clustersim_base::random::Seed;
use clustersim_base::{Duration, SortedMap};
use clustersim_test_support::upstream_cases::{exceptions, other_cases, read_cases};
use recording::{list, text};
use serde_json::Value;

use super::engine::container::RestartManager;
use super::host::simulate;
use super::spec::RestartPolicy;

#[test]
fn a_recording_with_another_result_does_not_agree() {
    let cases = read_cases(&clustersim_test_support::repository().join("tests/docker-cases/lifecycle"));
    // The latencies come from the recording, and must not make up for any of these.
    for (name, recorded, changed) in [
        ("stop-t2-ignored", "stop -t 2", "stop -t 1"),
        ("stop-t2-ignored", "stop -t 2", "stop -t 4"),
        ("rp-onfailure3-11s-1", "sleep 11", "sleep 7"),
        ("rp-onfailure3-11s-1", "sleep 11", "sleep 13"),
        ("rp-reset-after-10s", "sleep 12", "sleep 8"),
        ("hc-healthy", "--health-interval 2s", "--health-interval 500ms"),
        ("oom-exec", "-m 16m", "-m 1g"),
    ] {
        let case = cases.iter().find(|case| case["name"] == name).expect("a recorded case").to_string();
        assert!(case.contains(recorded), "{name} lacks {recorded}");
        let case = serde_json::from_str(&case.replace(recorded, changed)).expect("JSON");
        assert!(!check(&case).is_empty(), "{name} agrees with {changed}");
    }
}

#[test]
fn the_engine_behaves_as_recorded() {
    let ours = clustersim_test_support::repository().join("tests/docker-cases");
    let other = other_cases("SIM_DOCKER_CASES");
    let folder = other.as_ref().unwrap_or(&ours);
    let cases = [read_cases(&folder.join("lifecycle")), read_cases(&folder.join("commands"))].concat();
    let known = exceptions(&ours.join("lifecycle-differences.txt"));
    let mut differing = SortedMap::new();
    for case in &cases {
        // One case that panics must not hide the others.
        let found = std::panic::catch_unwind(|| check(case)).unwrap_or_else(|_| vec!["panicked".to_owned()]);
        if !found.is_empty() {
            differing.insert(text(case, "name").to_owned(), found);
        }
    }
    println!("lifecycle: {} of {} cases agree", cases.len() - differing.len(), cases.len());
    for (name, found) in &differing {
        println!("  {name}: {}", found.join("\n    "));
    }
    if other.is_none() {
        let (found, known): (Vec<&String>, Vec<&String>) = (differing.keys().collect(), known.keys().collect());
        assert_eq!(found, known, "the differences are not those of lifecycle-differences.txt");
    }
}

/// Runs a case and returns how it differs.
fn check(case: &Value) -> Vec<String> {
    if case["long"].is_array() {
        return check_waits(case);
    }
    if case["extra"]["pid1_killed"].is_array() {
        return compare::out_of_memory(case);
    }
    let case = &recording::without_unstarted_probes(recording::with_current_names(case));
    let (mut plan, refused) = match recording::plan(case) {
        Ok(found) => found,
        Err(error) => return vec![error],
    };
    // A race can end in several ways. One of the attempts has to end as recorded.
    let mut differing = Vec::new();
    for share in latencies::ATTEMPTS {
        (plan.seed, plan.measured) = (Seed(share), latencies::measured(case, share));
        let found = compare::compare(case, &refused, &simulate(&plan));
        if found.is_empty() {
            return Vec::new();
        }
        if differing.is_empty() || found.len() < differing.len() {
            differing = found;
        }
    }
    differing
}

/// Compares the waits between runs, which were measured to the millisecond.
fn check_waits(case: &Value) -> Vec<String> {
    let mut found = Vec::new();
    for series in ["long", "reset"] {
        let mut manager = RestartManager::new(RestartPolicy::Always, 0);
        for run in list(case, series) {
            let Some(recorded) = run["wait_ms"].as_f64() else { continue };
            let ran = Duration::from_secs_f64(run["ran_ms"].as_f64().unwrap_or(0.0) / 1000.0);
            let wait = manager.after_exit(1, false, ran).map_or(0.0, |wait| wait.as_secs_f64() * 1000.0);
            // The recorded wait includes up to 23 ms until the engine logs the next run.
            if !(0.0..=25.0).contains(&(recorded - wait)) {
                found.push(format!("{series}, restart {}: waits {wait} ms, recorded {recorded} ms", run["restart"]));
            }
        }
    }
    found
}
