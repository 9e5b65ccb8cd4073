//! Reads the input of a verb, whatever its [kind](kinds). [`cluster`] reads one for questions, and
//! [`live`] through kubectl.

pub mod cluster;
pub mod custom_kinds;
pub mod kinds;
pub mod live;
pub mod trace;

use std::path::Path;

use clustersim_scenario::{InputError, Loaded, Source};
use clustersim_simulator::engine::record::Record;

use crate::compose::{ComposeOptions, shell_variable};
use crate::plain::PlainOptions;
use crate::{Outcome, print_errors};
use kinds::InputKind;

/// Loads any input as `sim run` does without further options.
pub fn load(named: &str, sets: &[String]) -> Result<Loaded, Vec<InputError>> {
    match ComposeOptions::default().find(Some(named)) {
        Some(project) => project.load(sets, &shell_variable),
        None => PlainOptions::default().load(named, sets),
    }
}

/// Any input as a scenario, for verbs that load it many times.
pub fn source(named: &str) -> Result<Source, Vec<InputError>> {
    let is_converted =
        Path::new(named).is_dir() || matches!(InputKind::of(named), Some(InputKind::Dump | InputKind::Manifests));
    if is_converted {
        load(named, &[]).map(resolved)
    } else {
        clustersim_scenario::find(named).map_err(|error| vec![error])
    }
}

/// The scenario with all its files and changes.
fn resolved(loaded: Loaded) -> Source {
    // The extension lets the parser choose JSON.
    Source { file: format!("{}.json", loaded.plan.name), text: loaded.resolved.into_bytes(), folder: Some(".".into()) }
}

/// The scenario for which an input stands that can't be read as a scenario or as manifests.
pub fn converted(named: &str) -> Option<Result<Source, Vec<InputError>>> {
    match InputKind::of(named)? {
        InputKind::Dump => Some(clustersim_import::cluster(named, &Default::default()).map(|cluster| {
            for line in cluster.summary.iter().chain(&cluster.warnings) {
                eprintln!("note: {}", clustersim_base::text::printable(line));
            }
            cluster.source
        })),
        InputKind::RunFolder => Some(scenario_of_run(named)),
        InputKind::WhatifFolder => kinds::misfit(named, kinds::RUNNABLE).map(|error| Err(vec![error])),
        InputKind::Scenario | InputKind::Manifests | InputKind::Compose => None,
    }
}

pub fn scenario_of_run(folder: &str) -> Result<Source, Vec<InputError>> {
    clustersim_scenario::find(&Path::new(folder).join("scenario.json").to_string_lossy()).map_err(|error| vec![error])
}

/// Whether a verb that takes both should read a record, and simulate nothing.
pub fn names_record(named: &str) -> bool {
    Path::new(named).is_dir() && matches!(InputKind::of(named), None | Some(InputKind::RunFolder))
}

/// How to get the record of a served run that has only its journal.
pub fn replay_advice(folder: &Path) -> Option<String> {
    let scenario = folder.join(clustersim_report::SCENARIO_FILE);
    let has_journal = scenario.is_file() && folder.join(clustersim_scenario::journal::FILE).is_file();
    if !has_journal || folder.join(clustersim_report::saved::FILE).exists() {
        return None;
    }
    Some(format!(
        "{} has no record: its server still runs, or was killed. This replays its journal into a folder that has \
         one: sim run {} --out replayed",
        folder.display(),
        clustersim_base::text::quoted(&scenario.to_string_lossy())
    ))
}

/// Reads the record of a run's folder, and prints any error. The verb takes the `taken` kinds.
pub fn record(folder: &Path, taken: &[InputKind]) -> Result<Record, Outcome> {
    clustersim_report::read(&folder.join(clustersim_report::saved::FILE)).map_err(|error| {
        if let Some(advice) = replay_advice(folder) {
            fail!("{advice}");
            return Outcome::BadInput;
        }
        match kinds::misfit(&folder.to_string_lossy(), taken) {
            Some(misfit) => return print_errors(&[misfit]),
            None if folder.is_file() => fail!("{} is a file (expected a folder written by sim run)", folder.display()),
            None => fail!("{error}"),
        }
        Outcome::BadInput
    })
}
