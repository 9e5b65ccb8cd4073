//! A scheduling policy that was written for a released protocol still works, and its saved
//! decisions can still be replayed.

use std::fs;

use serde_json::Value;

use super::stored::{assert_contains, json};
use super::{SIXTH, path};

fn released_digest() -> String {
    format!("digest {}\n", json(&SIXTH.path("runs/policy/summary.json"))["digest"].as_str().unwrap())
}

#[test]
fn saved_decisions_repeat_their_run_without_the_program() {
    let printed = SIXTH.expect(0, &["run", "../runs/policy/scenario.json", "--no-output", "--quiet"]);
    assert_eq!(printed, released_digest());
}

#[test]
fn a_program_of_protocol_1_gets_the_same_events_and_the_same_result() {
    let out = tempfile::tempdir().unwrap();
    let received = out.path().join("events.jsonl");
    let command = "run jobs.csv --nodes 3 --lose node/worker-2@10m --no-output --quiet -- python3 -S policy.py";
    let printed = SIXTH.expect(0, &Vec::from_iter(command.split(' ').chain([path(&received)])));
    assert_eq!(printed, released_digest());
    let turns = |text: String| Value::from_iter(text.lines().map(|line| line.parse::<Value>().unwrap()));
    let now = turns(fs::read_to_string(received).unwrap());
    let then = turns(fs::read_to_string(SIXTH.path("interface/policy-events.jsonl")).unwrap());
    assert_contains(&now, &then, "turns");
}
