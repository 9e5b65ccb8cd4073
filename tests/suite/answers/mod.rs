//! A run has one answer, with the true cause and with remedies that work.
//!
//! `SIM_SEEDS=100..400` draws other applications. A failure names a file with its scenario.

mod agreement;
mod cases;
mod entry;
mod generator;
mod one_meaning;
mod outputs;
mod remedies;
mod twins;

use std::fs;

use clustersim_scenario::Source;
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::engine::record::Record;
use serde_json::Value;

use crate::program::{complaints, printed, sim, status};
use crate::runs::{load_source, simulate_plan};

fn plan(scenario: &Value) -> Plan {
    let source = Source { file: "application.json".into(), text: scenario.to_string().into(), folder: None };
    load_source(&source, &[]).plan
}

fn simulate(scenario: &Value) -> Record {
    simulate_plan(plan(scenario))
}

/// The record as `sim run` saves it.
fn with_measured_causes(scenario: &Value) -> Record {
    let mut record = simulate(scenario);
    record.attributions = clustersim_simulation::causes::measure(&plan(scenario), &record, 1);
    record
}

/// Writes a scenario to the folder of a test, and returns its path.
fn save(scenario: &Value, test: &str) -> String {
    write(scenario, test, scenario["name"].as_str().unwrap())
}

fn write(document: &Value, test: &str, name: &str) -> String {
    let folder = format!("{}/{test}", env!("CARGO_TARGET_TMPDIR"));
    fs::create_dir_all(&folder).unwrap();
    let file = format!("{folder}/{name}.json");
    fs::write(&file, document.to_string()).unwrap();
    file
}

/// The JSON that a command prints. It writes no files.
fn ask(arguments: &[&str]) -> Value {
    let output = sim(".", &[arguments, &["--json", "--no-output"]].concat());
    assert!([0, 1, 4].contains(&status(&output)), "{arguments:?}: {}", complaints(&output));
    serde_json::from_str(printed(&output)).unwrap()
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}
