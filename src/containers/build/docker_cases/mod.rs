//! Runs recorded builds of a real Docker Engine 20.10 (`tests/docker-cases/`) with this module.
//!
//! `SIM_DOCKER_CASES` names another folder with recordings. Its cases are run and counted, but
//! don't fail.

mod builds;
mod shell;

use clustersim_test_support::upstream_cases::{exceptions, other_cases, read_cases};
use serde_json::Value;

#[test]
fn docker_cases_of_the_classic_builder() {
    check("build/classic", builds::run_case);
}

#[test]
fn docker_cases_of_buildkit() {
    check("build/buildkit", builds::run_case);
}

/// Runs the cases of a folder: a file for each, or one file with all of them. Ours must agree,
/// except those that `build-differences.txt` explains.
fn check(folder: &str, run_case: fn(&Value) -> Vec<String>) {
    let ours = clustersim_test_support::repository().join("tests/docker-cases");
    let other = other_cases("SIM_DOCKER_CASES");
    let cases = read_cases(&other.as_ref().unwrap_or(&ours).join(folder));
    let explained = exceptions(&ours.join("build-differences.txt"));
    let mut wrong = Vec::new();
    let mut used = Vec::new();
    for case in &cases {
        let name = case["name"].as_str().expect("a case has a name");
        let differences = std::panic::catch_unwind(|| run_case(case)).unwrap_or_else(|_| vec!["panicked".to_owned()]);
        let id = format!("{folder}/{name}");
        match explained.get(&id) {
            _ if differences.is_empty() => {}
            Some(_) if other.is_none() => used.push(id),
            _ => wrong.push(format!("{id}\n    {}", differences.join("\n    "))),
        }
    }
    println!("docker_cases {folder}: {} of {} agree", cases.len() - wrong.len() - used.len(), cases.len());
    if other.is_some() {
        wrong.iter().for_each(|difference| println!("  {difference}"));
        return;
    }
    let needless: Vec<&String> =
        explained.keys().filter(|id| id.starts_with(&format!("{folder}/")) && !used.contains(id)).collect();
    assert!(needless.is_empty(), "these differences no longer exist: {needless:?}");
    assert!(wrong.is_empty(), "{} cases differ:\n{}", wrong.len(), wrong.join("\n"));
    assert!(!cases.is_empty(), "there are no cases in {folder}");
}
