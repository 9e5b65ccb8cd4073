//! Pods do what those of a real Kubernetes did. `tests/real/pods/README.md` describes the
//! recordings.

mod course;
mod generator;
#[cfg(all(feature = "real", target_os = "linux"))]
pub mod recorder;
mod replay;

use std::collections::BTreeMap;
use std::fs;

use course::Course;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::runs::{for_each, sample};

const FOLDER: &str = "tests/real/pods";
/// Retries have a random jitter, so a recording may fit only some seeds.
const SEEDS: u64 = 8;

/// A line of a file of recordings.
#[derive(Clone, Serialize, Deserialize)]
struct Case {
    name: String,
    release: String,
    seconds: u64,
    /// Each with its time in seconds. The first ones create the objects.
    steps: Vec<(u64, Step)>,
    runs: Vec<Course>,
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Step {
    Create(Value),
    DeletePods {
        grace: Option<u64>,
    },
    /// A strategic merge patch.
    Patch {
        resource: String,
        name: String,
        part: Option<String>,
        body: Value,
    },
}

fn read(file: &str) -> Vec<Case> {
    fs::read_to_string(file).unwrap().lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// The first seed that agrees with what all real runs show, or else the differences of seed 1.
fn agreeing_seed(case: &Case) -> Result<u64, String> {
    let mut first = None;
    for seed in 1..=SEEDS {
        let simulated = replay::simulate(case, seed);
        let mut of_runs = case.runs.iter().map(|real| course::differences(real, &simulated, case.seconds));
        let common = of_runs.next().map(|first| of_runs.fold(first, |all, more| &all & &more)).unwrap();
        if common.is_empty() {
            return Ok(seed);
        }
        first.get_or_insert_with(|| {
            format!("{}: {common:?}\n  real      {}\n  simulated {simulated}\n", case.name, case.runs[0])
        });
    }
    Err(first.unwrap())
}

/// Simulates the cases, and prints how many agree.
fn compare(cases: &[&Case]) -> Vec<Result<u64, String>> {
    let results = for_each(cases, |case| agreeing_seed(case));
    let count = |most: u64| results.iter().flatten().filter(|seed| **seed <= most).count();
    println!("of {} cases, {} agree in the first seed, and {} in one of {SEEDS}", cases.len(), count(1), count(SEEDS));
    results
}

/// The reason for each case that may differ, by its name.
fn accepted() -> BTreeMap<String, String> {
    clustersim_test_support::upstream_cases::exceptions(format!("{FOLDER}/accepted.txt").as_ref())
}

fn check(file: &str, one_in: usize) {
    let accepted = accepted();
    let all = read(&format!("{FOLDER}/{file}"));
    let cases = sample(&all, one_in);
    let mut wrong = String::new();
    for (case, result) in cases.iter().zip(compare(&cases)) {
        match (result, accepted.contains_key(case.name.as_str())) {
            (Err(differences), false) => wrong += &differences,
            (Ok(_), true) => wrong += &format!("{} agrees: remove it from accepted.txt\n", case.name),
            (Ok(_), false) | (Err(_), true) => {}
        }
    }
    assert!(wrong.is_empty(), "{wrong}");
}

#[test]
fn the_corner_cases_agree_with_their_recordings() {
    check("corners.jsonl", 1);
}

#[test]
fn the_generated_cases_agree_with_their_recordings() {
    check("generated.jsonl", 5);
}

#[test]
fn a_drawn_case_has_the_same_course_in_the_same_seed() {
    for seed in 1..=5 {
        let [one, other] = [(); 2].map(|()| replay::simulate(&generator::draw(seed), 1));
        assert!(one == other && one.events.contains_key("Scheduled"), "{one}\n{other}");
    }
}
