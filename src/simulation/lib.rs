//! The one entry for a run: it loads any input, runs it, and measures the causes of its harms.
//!
//! | module | job |
//! | --- | --- |
//! | [`input`] | recognises an input, and loads it with any settings |
//! | `runner` | runs a plan, alone or as one of many |
//! | [`causes`] | repeats a run without some of its faults and steps |
//! | [`policy`] | words the failures of an external policy |
//!
//! [`Simulation`] joins these for the library. The subcommands use the same parts.

pub mod causes;
pub mod input;
pub mod policy;
mod runner;

use std::fmt;
use std::path::Path;
use std::sync::OnceLock;

pub use clustersim_analysis::harms::Verdict;
use clustersim_analysis::metrics::{Readings, figures};
use clustersim_report::{Report, ReportError, summary};
use clustersim_scenario::{InputError, Loaded, secrets};
use clustersim_simulator::engine::record::Record;
use input::{Input, InputOptions};
pub use runner::{Finished, Runner, STACK, simulate, simulate_with, threads};

/// An input that is ready to run, as `sim run` runs it.
pub struct Simulation {
    input: Input,
    settings: Vec<String>,
    /// The input without the settings.
    loaded: Loaded,
}

impl Simulation {
    /// Reads and checks a scenario, Kubernetes manifests, a dump, a Compose file, a trace or the
    /// folder of a run. `input` is a path, or the name of a shipped scenario.
    pub fn load(input: impl AsRef<Path>) -> Result<Simulation, Error> {
        let input = Input::new(&input.as_ref().to_string_lossy(), InputOptions::default());
        let loaded = input.load(&[])?;
        Ok(Simulation { input, settings: Vec::new(), loaded })
    }

    /// Sets the seed. Default: the seed in the scenario, or else 1.
    #[must_use]
    pub fn seed(self, seed: u64) -> Simulation {
        self.set(&format!("seed={seed}"))
    }

    /// Changes a field, as `--set PATH=VALUE` does. [`Simulation::run`] reports a wrong setting.
    #[must_use]
    pub fn set(mut self, setting: &str) -> Simulation {
        self.settings.push(setting.to_owned());
        self
    }

    /// Simulates the input. If a harm may have several causes, it repeats the run without them.
    pub fn run(&self) -> Result<Run, Error> {
        let loaded = if self.settings.is_empty() { self.loaded.clone() } else { self.input.load(&self.settings)? };
        let warnings = clustersim_scenario::warnings::lines(&loaded, false);
        let runner = Runner { jobs_for_causes: Some(1), ..Runner::default() };
        let Finished { record, .. } = runner.run(loaded.plan, &mut |_| {})?;
        Ok(Run { record, resolved: loaded.resolved, warnings, readings: OnceLock::new() })
    }
}

/// The results of a [`Simulation`].
pub struct Run {
    record: Record,
    /// The scenario with all settings and files. It has the values of Secrets.
    resolved: String,
    warnings: Vec<String>,
    readings: OnceLock<Readings>,
}

impl Run {
    /// The verdict with which the summary begins.
    pub fn verdict(&self) -> Verdict {
        Report::new(&self.record).answer().verdict
    }

    /// The value of a metric by its name in `sim sweep`, such as `all.default/web.failed_requests`.
    /// `None` if the run has no such metric, or if what it measures never happened.
    pub fn metric(&self, name: &str) -> Option<f64> {
        let readings = self.readings.get_or_init(|| Readings::new(&Report::new(&self.record)));
        let figure = figures(std::slice::from_ref(readings)).into_iter().find(|figure| figure.name() == name)?;
        figure.value_in(readings).map(|millionths| millionths as f64 / 1e6)
    }

    /// The summary that `sim run --no-output` prints, without colours.
    pub fn summary(&self) -> String {
        summary::summary(&Report::new(&self.record), false)
    }

    /// The warnings that `sim run` prints about the scenario and its manifests.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Everything that happened.
    pub fn record(&self) -> &Record {
        &self.record
    }

    /// Writes the files of `sim run`. It replaces only files that an earlier run wrote.
    pub fn write(&self, folder: impl AsRef<Path>) -> Result<(), Error> {
        let scenario = secrets::without_values(&self.resolved);
        clustersim_report::write_all(&self.record, &scenario, folder.as_ref(), true).map_err(Error::Output)
    }
}

/// Why a simulation has no results, or could not write them.
#[derive(Debug)]
#[non_exhaustive]
pub enum Error {
    /// All errors in the input, each with its position.
    Input(Vec<InputError>),
    /// The Docker hosts of the run exceeded a limit of the simulator.
    Overrun(String),
    /// A file could not be written.
    Output(ReportError),
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Error::Input(errors) => f.write_str(&Vec::from_iter(errors.iter().map(ToString::to_string)).join("\n")),
            Error::Overrun(reason) => f.write_str(reason),
            Error::Output(error) => error.fmt(f),
        }
    }
}

impl std::error::Error for Error {}

impl From<Vec<InputError>> for Error {
    fn from(errors: Vec<InputError>) -> Error {
        Error::Input(errors)
    }
}
