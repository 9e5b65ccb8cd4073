//! `sim compare`: compares two runs.

use std::path::{Path, PathBuf};

use clap::Args;
use clustersim_canvas::Canvas;
use clustersim_manifest::InputError;
use clustersim_report::ReportError;
use clustersim_tools::regress::compare::over_seeds::SeedComparison;
use clustersim_tools::regress::compare::{self, ComparedRun, RunComparison};
use clustersim_tools::sweep;
use clustersim_tools::sweep::plan::Seeds;
use clustersim_tools::sweep::slide::{self, WantedFigure};

use super::input;
use super::{Outcome, print_errors, print_out, saved};

/// Compare the results of two runs, and find where they diverge.
///
/// Prints the key figures and expectations of both runs, and the first second in which they differ,
/// with the facts of each and their causes. Writes compare.csv and compare.png (ready replicas and
/// failed requests of both runs over time).
///
/// With --seeds, it simulates both scenarios with each seed instead. It then prints and draws the
/// difference of each metric with its confidence interval, and says which are worse or better.
#[derive(Args)]
#[command(after_help = "\
Exit status: 0 all facts of both runs are the same, or with --seeds no metric differs; 1 they differ; 2 a run, a \
scenario or the command line is wrong; 3 the folder cannot be written.

Examples:
  sim compare output/node-failure-seed1 output/node-failure-seed2
  sim compare node-failure node-failure-fast --out compared
  sim compare node-failure node-failure-fast --seeds 0..20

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
    /// Compare the scenarios over these seeds: 0..30 means 0 to 29.
    #[arg(long, value_name = "A..B", conflicts_with = "seed")]
    seeds: Option<String>,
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
        // The name of the default folder depends on the runs.
        if let Some(Err(error)) = self.out.as_deref().map(|folder| self.check(folder)) {
            return super::lacking(error);
        }
        let are_equal = match &self.seeds {
            Some(seeds) => self.over_seeds(seeds, figure),
            None => self.two_runs(figure),
        };
        match are_equal {
            Ok(true) => Outcome::Held,
            Ok(false) => Outcome::Failed,
            Err(outcome) => outcome,
        }
    }

    fn two_runs(&self, figure: Option<WantedFigure>) -> Result<bool, Outcome> {
        let [a, b] = [&self.run_a, &self.run_b].map(|name| self.read(name));
        let b = b?;
        let a = a?;
        let comparison = RunComparison::new(&a, &b);
        let slide = figure.map(|figure| comparison.slide(&figure));
        let place = self.write([&a.label, &b.label], &|folder| comparison.write(folder, !self.no_plots), slide)?;
        if self.json {
            super::print_json(&comparison.json());
        } else {
            print_out(&(comparison.text() + &place + &comparison.digests()));
        }
        Ok(comparison.equal())
    }

    fn over_seeds(&self, seeds: &str, figure: Option<WantedFigure>) -> Result<bool, Outcome> {
        let seeds = Seeds::of_comparison(seeds).map_err(|error| print_errors(&[error]))?;
        let mut jobs = usize::MAX;
        let mut source = |name: &str| {
            let source = input::source(name).map_err(|errors| print_errors(&errors))?;
            let loaded = clustersim_scenario::load(&source, &[]).map_err(|errors| print_errors(&errors))?;
            super::run::check_memory(&loaded.plan, false)?;
            jobs = jobs.min(super::memory::parallel_runs(&loaded.plan, 1));
            Ok::<_, Outcome>(source)
        };
        let sources = [source(&self.run_a)?, source(&self.run_b)?];
        let labels = [&self.run_a, &self.run_b].map(|name| name.trim_end_matches('/'));
        let bar = crate::run_progress::bar(2 * seeds.count as usize, "{pos}/{len} runs  {eta} left");
        let watch = || bar.iter().for_each(|bar| bar.inc(1));
        let work = || SeedComparison::simulate(labels.map(str::to_owned), &sources, seeds, jobs, &watch);
        let simulated =
            super::interrupt::watched(bar.as_ref(), &|_| {}, &|| "before all runs had ended\n".to_owned(), work);
        let comparison = simulated.map_err(|errors| print_errors(&errors))?;
        let slide = figure.map(|figure| comparison.slide(&figure));
        let place = self.write(labels, &|folder| comparison.write(folder, !self.no_plots), slide)?;
        if self.json {
            super::print_json(&comparison.json());
        } else {
            print_out(&(comparison.text() + &place));
        }
        Ok(comparison.equal())
    }

    /// Fails if the results would replace a file that is not ours.
    fn check(&self, folder: &Path) -> Result<(), ReportError> {
        clustersim_report::folder::check(
            folder,
            &[compare::files(!self.no_plots), slide::files(self.figure.is_some())].concat(),
        )
    }

    /// Writes the files, and returns the line that says where they are.
    fn write(
        &self,
        [a, b]: [&str; 2],
        reports: &dyn Fn(&Path) -> Result<(), ReportError>,
        slide: Option<Result<Canvas, InputError>>,
    ) -> Result<String, Outcome> {
        if self.no_output {
            return Ok(String::new());
        }
        let name = format!("compare-{}-{}", short(a), short(b));
        let folder = self.out.clone().unwrap_or_else(|| Path::new("output").join(name));
        saved(self.check(&folder).and_then(|()| reports(&folder).and(slide::write(slide, &folder))))?;
        Ok(format!("written to {}\n", folder.display()))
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
