//! Sequences of kubectl calls leave the objects that they left in a real Kubernetes.
//! `tests/real/histories/README.md` describes the recordings.

mod call;
mod generator;
#[cfg(all(feature = "real", target_os = "linux"))]
mod recorder;
mod replay;
mod requests;
mod snapshot;

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader};

use call::Call;
use flate2::read::MultiGzDecoder;
use replay::RunKubectl;
use serde::{Deserialize, Serialize};
use serde_json::json;
use snapshot::Snapshot;

use crate::runs::{for_each, sample};

const FOLDER: &str = "tests/real/histories";
/// Controllers race, and break ties by random names. So a recording may fit only some seeds.
const SEEDS: u64 = 8;

/// A line of the file of recordings.
#[derive(Clone, Serialize, Deserialize)]
struct History {
    seed: u64,
    release: String,
    calls: Vec<Call>,
    /// For each real run, the objects after each call.
    runs: Vec<Vec<Snapshot>>,
}

fn recordings() -> Vec<History> {
    let file = MultiGzDecoder::new(File::open(format!("{FOLDER}/generated.jsonl.gz")).unwrap());
    BufReader::new(file).lines().map(|line| serde_json::from_str(&line.unwrap()).unwrap()).collect()
}

/// The reason for each history that differs, by its seed.
fn accepted() -> BTreeMap<String, String> {
    clustersim_test_support::upstream_cases::exceptions(format!("{FOLDER}/accepted.txt").as_ref())
}

/// Describes the first step after which the simulation differs from all real runs.
fn first_difference(history: &History, simulated: impl Iterator<Item = Snapshot>) -> Option<String> {
    for (step, (call, simulated)) in history.calls.iter().zip(simulated).enumerate() {
        let real = Vec::from_iter(history.runs.iter().map(|run| &run[step]));
        let found = snapshot::differences(&real, &simulated).join("\n  ");
        if !found.is_empty() {
            return Some(format!(
                "history {}, step {}: {:.160}\n  {found}\n",
                history.seed,
                step + 1,
                json!(call).to_string()
            ));
        }
    }
    None
}

/// The first seed that agrees after every step, or else the difference of seed 1.
fn agreeing_seed(history: &History, kubectl: Option<RunKubectl>) -> Result<u64, String> {
    let difference = |seed| first_difference(history, replay::simulate(history, seed, kubectl));
    let Some(first) = difference(1) else { return Ok(1) };
    (2..=SEEDS).find(|seed| difference(*seed).is_none()).ok_or(first)
}

/// Simulates the histories, and prints how many agree.
fn compare(histories: &[&History], kubectl: Option<RunKubectl>) -> Vec<Result<u64, String>> {
    let results = for_each(histories, |history| agreeing_seed(history, kubectl));
    let count = |most: u64| results.iter().flatten().filter(|seed| **seed <= most).count();
    println!(
        "of {} histories, {} agree in the first seed, and {} in one of {SEEDS}",
        results.len(),
        count(1),
        count(SEEDS)
    );
    results
}

#[test]
fn the_histories_agree_with_their_recordings() {
    let accepted = accepted();
    let mut all = recordings();
    let seeds = crate::runs::seeds(all.last().unwrap().seed);
    all.retain(|history| seeds.contains(&history.seed));
    let histories = sample(&all, 24);
    let mut wrong = String::new();
    for (history, result) in histories.iter().zip(compare(&histories, None)) {
        match (result, accepted.contains_key(&history.seed.to_string())) {
            (Err(difference), false) => wrong += &difference,
            (Ok(_), true) => wrong += &format!("history {} agrees: remove it from accepted.txt\n", history.seed),
            (Ok(_), false) | (Err(_), true) => {}
        }
    }
    assert!(wrong.is_empty(), "{wrong}");
}

#[test]
fn a_seed_gives_the_same_calls_and_objects_and_a_missing_call_is_noticed() {
    let mut history = generator::draw(1);
    history.runs = vec![replay::simulate(&history, 1, None).collect()];
    assert_eq!(history.runs[0], Vec::from_iter(replay::simulate(&generator::draw(1), 1, None)));
    history.calls[0] = Call::Retry(0);
    assert!(first_difference(&history, replay::simulate(&history, 1, None)).unwrap().contains("is only real"));
}
