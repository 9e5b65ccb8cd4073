//! `sim compare`: compares two runs.

use std::path::{Path, PathBuf};

use clap::Args;
use clustersim_tools::regress::compare::{ComparedRun, RunComparison};
use clustersim_tools::sweep;
use clustersim_tools::sweep::slide::{self, WantedFigure};

use super::input;
use super::{Outcome, print_errors, print_out, saved};

/// Compare the results of two runs, and find where they diverge.
///
/// Prints the key figures and expectations of both runs, and the first second in which they differ,
/// with the facts of each and their causes. Writes compare.csv and compare.png (ready replicas and
/// failed requests of both runs over time).
#[derive(Args)]
#[command(after_help = "\
Exit status: 0 all facts of both runs are the same; 1 they differ; 2 a run, a scenario or the command line is wrong; \
3 the folder cannot be written.

Examples:
  sim compare output/node-failure-seed1 output/node-failure-seed2
  sim compare node-failure node-failure-fast --out compared

To check that this version of sim still gives the results of an older one:
  sim compare output/node-failure-seed1 node-failure --no-output")]
pub struct Compare {
    /// The first run: a folder written by `sim run`, or any input of `sim run` to simulate.
    run_a: String,
    /// The second run.
    run_b: String,
    /// The seed for scenarios that are simulated. Default: the seed in the scenario.
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// The folder to write to. Default: output/compare-A-B, where A and B are the names of the
    /// runs.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    #[arg(long, help = slide::help(), value_name = "NAME", conflicts_with = "no_output")]
    figure: Option<String>,
    /// Print JSON instead of text.
    #[arg(long)]
    json: bool,
    /// Write no picture.
    #[arg(long)]
    no_plots: bool,
    /// Write nothing to disk.
    #[arg(long, conflicts_with = "out")]
    no_output: bool,
}

impl Compare {
    pub fn run(self) -> Outcome {
        if self.run_a == self.run_b {
            fail!("{}: expected two different runs", self.run_a);
            return Outcome::BadInput;
        }
        let figure = match self.figure.as_deref().map(WantedFigure::parse).transpose() {
            Ok(figure) => figure,
            Err(error) => return print_errors(&[error]),
        };
        let mut files = RunComparison::files(!self.no_plots);
        files.extend(slide::file(figure.is_some()));
        let check = |folder: &Path| clustersim_report::folder::check(folder, &files);
        // The name of the default folder depends on the runs.
        if let Some(Err(error)) = self.out.as_deref().map(check) {
            return super::lacking(error);
        }
        let (a, b) = match (self.read(&self.run_a), self.read(&self.run_b)) {
            (Ok(a), Ok(b)) => (a, b),
            (a, b) => return a.err().into_iter().chain(b.err()).next_back().unwrap_or(Outcome::BadInput),
        };
        let comparison = RunComparison::new(&a, &b);
        let mut written_to = String::new();
        if !self.no_output {
            let name = format!("compare-{}-{}", short(&a.label), short(&b.label));
            let folder = self.out.clone().unwrap_or_else(|| Path::new("output").join(name));
            let written = check(&folder).and_then(|()| {
                let reports = comparison.write(&folder, !self.no_plots);
                reports.and(slide::write(figure.map(|figure| comparison.slide(&figure)), &folder))
            });
            if let Err(outcome) = saved(written) {
                return outcome;
            }
            written_to = format!("written to {}\n", folder.display());
        }
        if self.json {
            super::print_json(&comparison.json());
        } else {
            print_out(&(comparison.text() + &written_to + &comparison.digests()));
        }
        if comparison.equal() { Outcome::Held } else { Outcome::Failed }
    }

    /// Reads the record of a folder, or simulates a scenario. Prints any error.
    fn read(&self, name: &str) -> Result<ComparedRun, Outcome> {
        let path = Path::new(name);
        let label = name.trim_end_matches('/').to_owned();
        if input::names_record(name) {
            if let Some(warning) = clustersim_report::folder::warning(path) {
                eprintln!("warning: {warning}");
            }
            let record = input::record(path, input::kinds::RUNNABLE)?;
            // Runs of other programs may have no scenario.
            let scenario = std::fs::read_to_string(path.join("scenario.json")).unwrap_or_default();
            return Ok(ComparedRun { label, scenario, record });
        }
        let sets: Vec<String> = self.seed.map(|seed| format!("seed={seed}")).into_iter().collect();
        let loaded = input::load(name, &sets).map_err(|errors| print_errors(&errors))?;
        super::run::check_memory(&loaded.plan, false)?;
        let (seed, scenario) =
            (loaded.plan.seed, clustersim_scenario::secrets::without_values(&loaded.resolved).into_owned());
        match sweep::simulate(loaded.plan) {
            Ok(record) => Ok(ComparedRun { label: format!("{label} --seed {seed}"), scenario, record }),
            // The panic has printed its message already.
            Err(_) => Err(Outcome::Failed),
        }
    }
}

/// The last part of a path as part of a folder's name: without extension and blanks.
fn short(label: &str) -> String {
    let last = label.rsplit('/').next().unwrap_or(label).replace(" --seed ", "-seed");
    last.replace(".json", "").replace(".yaml", "").replace(".yml", "").replace(' ', "-")
}
