//! Simulates recordings of a real control plane (`tests/real/recorded`) and compares what happened.
//!
//! `SIM_RECORDED=DIR cargo test recorded -- --nocapture` simulates the recordings of another folder
//! and prints the tables. `UPDATE_GOLDENS=1` writes all rows into `comparison.md` beside the
//! recordings, and their counts into `docs/internals/fidelity.md`.

mod measures;
mod pages;
mod reasons;
mod recording;
mod script;
mod simulated;
mod table;
mod timeline;
mod trials;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use measures::Value;
use recording::{Recording, Run};
use table::{Comparison, Values};
use trials::Trials;

use crate::runs::for_each;

/// The number of simulated runs of each scenario.
const SEEDS: u64 = 5;

/// The number of simulated failures of etcd's leader. They are quick, and vary a lot.
const TRIALS: u64 = 20;

/// Measured values, in the order in which their names first occur.
#[derive(Default)]
struct Measured {
    /// The name of the action and of the value.
    names: Vec<(String, String)>,
    recorded: Side,
    simulated: Side,
}

/// The values of all recorded or of all simulated runs.
#[derive(Default)]
struct Side {
    runs: usize,
    values: BTreeMap<(String, String), Values>,
}

impl Side {
    /// The values of a name. Those that at most half of the runs have are left out: they depend on
    /// the circumstances.
    fn take(&mut self, name: &(String, String)) -> Values {
        self.values.remove(name).filter(|values| values.runs * 2 > self.runs).unwrap_or_default()
    }
}

impl Measured {
    fn add(&mut self, is_recorded: bool, values: Vec<((String, String), Value)>) {
        let side = if is_recorded { &mut self.recorded } else { &mut self.simulated };
        side.runs += 1;
        for (name, value) in values {
            if !self.names.contains(&name) {
                self.names.push(name.clone());
            }
            side.values.entry(name).or_default().add(side.runs, value);
        }
    }

    fn compare(mut self, scenario: &str, missing: BTreeSet<String>) -> Comparison {
        let mut rows = Vec::new();
        if self.simulated.runs == 0 {
            // The scenario can't be simulated, and `missing` says why.
            self.names.clear();
        }
        for name in &self.names {
            let (recorded, simulated) = (self.recorded.take(name), self.simulated.take(name));
            if !recorded.is_empty() || !simulated.is_empty() {
                rows.push(table::Row::new(name.clone(), recorded, simulated));
            }
        }
        Comparison { scenario: scenario.to_owned(), rows, missing }
    }
}

/// Measures all actions of a run. `times` has the time of each step, and that of the end.
fn measure(run: &Run, timeline: &timeline::Timeline, times: &[i64]) -> Vec<((String, String), Value)> {
    let of_action = |action: measures::Action| {
        let values = measures::measure(timeline, &action).into_iter();
        values.map(move |(what, value)| ((action.label.clone(), what), value)).collect::<Vec<_>>()
    };
    measures::actions(run, times).into_iter().flat_map(of_action).collect()
}

/// Compares recorded runs with simulated ones. Each seed repeats the steps of one run.
fn compare_recordings(recordings: &[Recording]) -> Vec<Comparison> {
    let jobs: Vec<(usize, u64)> =
        (0..recordings.len()).flat_map(|number| (1..=SEEDS).map(move |seed| (number, seed))).collect();
    let run_of = |number: usize, seed: u64| &recordings[number].runs[seed as usize % recordings[number].runs.len()];
    let repeated =
        for_each(&jobs, |&(number, seed)| simulated::repeat(&recordings[number], run_of(number, seed), seed));
    let compared = recordings.iter().enumerate().map(|(number, recording)| {
        let mut measured = Measured::default();
        for run in &recording.runs {
            let times: Vec<i64> = run.steps.iter().map(|step| step.at).chain([run.end]).collect();
            measured.add(true, measure(run, &run.timeline, &times));
        }
        let mut missing = BTreeSet::new();
        for ((_, seed), repeated) in jobs.iter().zip(&repeated).filter(|((job, _), _)| *job == number) {
            match repeated {
                Ok(repeated) => {
                    measured.add(false, measure(run_of(number, *seed), &repeated.timeline, &repeated.times));
                    missing.extend(repeated.missing.iter().cloned());
                }
                Err(error) => drop(missing.insert(error.clone())),
            }
        }
        measured.compare(&recording.name, missing)
    });
    compared.collect()
}

/// Compares recorded failures of etcd's leader with simulated ones.
fn compare_trials(trials: &Trials) -> Comparison {
    let mut measured = Measured::default();
    for mode in trials.modes() {
        let named = |values: Vec<(&str, Value)>| {
            values.into_iter().map(|(what, value)| ((mode.clone(), what.to_owned()), value)).collect()
        };
        measured.add(true, named(trials.recorded(&mode)));
        let seeds: Vec<u64> = (1..=TRIALS).collect();
        let repeated = for_each(&seeds, |seed| trials.simulated(&mode, *seed));
        measured.add(false, named(repeated.concat()));
    }
    // Each mode has values of its own.
    (measured.recorded.runs, measured.simulated.runs) = (1, 1);
    measured.compare(&trials.name, BTreeSet::new())
}

/// Simulates all recordings of a folder, or the one that the folder is.
fn compare(folder: &Path) -> Vec<Comparison> {
    let entries = std::fs::read_dir(folder).unwrap_or_else(|error| panic!("{}: {error}", folder.display()));
    let mut folders: Vec<PathBuf> = entries.map(|entry| entry.expect("a folder can be read").path()).collect();
    folders.push(folder.to_owned());
    let recordings: Vec<Recording> = folders.iter().filter_map(|folder| Recording::read(folder)).collect();
    let trials = folders.iter().filter_map(|folder| Trials::read(folder));
    let mut compared = compare_recordings(&recordings);
    compared.extend(trials.map(|trials| compare_trials(&trials)));
    assert!(!compared.is_empty(), "{} has no recordings", folder.display());
    compared.sort_by(|one, other| one.scenario.cmp(&other.scenario));
    compared
}

#[test]
#[expect(clippy::disallowed_methods, reason = "a developer names the folder")]
fn simulated_runs_differ_from_recordings_only_as_documented() {
    if let Some(folder) = std::env::var_os("SIM_RECORDED") {
        let compared = compare(Path::new(&folder));
        println!("{}{}", pages::counts(&compared), pages::tables(&compared, &BTreeMap::new()));
        return;
    }
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let (folder, page) = (root.join("tests/real/recorded"), root.join("docs/internals/fidelity.md"));
    let file = folder.join("differences.txt");
    let reasons = reasons::load(&file);
    let compared = compare(&folder);
    pages::check_generated(&folder.join("comparison.md"), &pages::tables(&compared, &reasons));
    pages::check_generated(&page, &pages::counts(&compared));
    reasons::check(&compared, &reasons, &file);
    pages::check_examples(&page, &compared);
}
