//! The inputs of subcommands. `simulation` loads them. [`cluster`] reads one for questions, and
//! [`live`] through kubectl.

pub mod cluster;
pub mod custom_kinds;
pub mod live;
pub mod trace;

use std::path::Path;

use clustersim_scenario::{InputError, Loaded, Source};
use clustersim_simulation::input::Input;
pub use clustersim_simulation::input::{kinds, scenario_of_run};
use clustersim_simulator::engine::record::Record;

use crate::plain::PlainOptions;
use crate::{Outcome, print_errors};
use kinds::InputKind;

/// Loads any input as `sim run` does without further options.
pub fn load(named: &str, sets: &[String]) -> Result<Loaded, Vec<InputError>> {
    Input::new(named, PlainOptions::default().lowered()).load(sets)
}

/// Any input as a scenario, for verbs that load it many times.
pub fn source(named: &str) -> Result<Source, Vec<InputError>> {
    clustersim_simulation::input::source(named, PlainOptions::default().lowered())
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
