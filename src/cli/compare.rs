//! `sim compare`: compares two runs.

use std::path::{Path, PathBuf};

use clap::Args;
use clustersim_canvas::Canvas;
use clustersim_manifest::InputError;
use clustersim_report::ReportError;
use clustersim_scenario::{Loaded, names_trace};
use clustersim_simulation::policy::check_policy;
use clustersim_tools::regress::compare::over_seeds::SeedComparison;
use clustersim_tools::regress::compare::{self, ComparedRun, RunComparison};
use clustersim_tools::sweep::plan::Seeds;
use clustersim_tools::sweep::slide::{self, WantedFigure};

use super::input;
use super::{Outcome, print_errors, print_out, saved};

/// Compare the results of two runs, and find where they diverge.
///
/// Prints the key figures and expectations of both runs, and the first second in which they differ,
/// with the events of each and their causes. Writes compare.csv and compare.png (ready replicas and
/// failed requests of both runs over time).
///
/// With --seeds, it simulates both scenarios with each seed instead. It then prints and draws the
/// outcomes of both with their confidence intervals, and says which scenario is better.
#[derive(Args)]
#[command(after_help = "\
Exit status: 0 all events of both runs are the same, or with --seeds no outcome differs; 1 they differ; 2 a run, a \
scenario or the command line is wrong; 3 the folder cannot be written.

Examples:
  sim compare output/node-failure-seed1 output/node-failure-seed2
  sim compare node-failure node-failure-fast --out compared
  sim compare node-failure node-failure-fast --seeds 0..20
  sim compare jobs.csv jobs.csv --nodes 50 --seeds 0..20 -- python3 policy.py

To check that this version of sim still gives the results of an older one:
  sim compare output/node-failure-seed1 node-failure --no-output")]
pub struct Compare {
    /// The first run: a folder written by `sim run`, or any input of `sim run` to simulate.
    run_a: String,
    /// The second run. It gets the program after --, unless the first one has the policy
    /// `external`.
    run_b: String,
    /// The seed for scenarios that are simulated. Default: the seed in the scenario.
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// Compare the scenarios over these seeds: 0..30 means 0 to 29.
    #[arg(long, value_name = "A..B", conflicts_with = "seed")]
    seeds: Option<String>,
    #[command(flatten)]
    exact: super::exact::Exactness,
    /// The folder to write to. Default: output/compare-A-B, where A and B are the names of the
    /// runs.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    #[arg(long, help = slide::help(), value_name = "NAME", conflicts_with = "no_output")]
    figure: Option<String>,
    /// Print JSON instead of text.
    #[arg(long)]
    json: bool,
    /// With --seeds: also print the difference of each metric.
    #[arg(long, short)]
    verbose: bool,
    /// Write no picture.
    #[arg(long)]
    no_plots: bool,
    /// Write nothing to disk.
    #[arg(long, conflicts_with = "out")]
    no_output: bool,
    #[command(flatten)]
    nodes: super::input::trace::TraceNodes,
    #[command(flatten)]
    policy: super::policy::PolicyOptions,
}

/// One of the two inputs, with the settings that the options add.
struct Side<'a> {
    named: &'a str,
    label: String,
    sets: Vec<String>,
}

impl Compare {
    pub fn run(self) -> Outcome {
        if self.run_a == self.run_b && !self.policy.is_given() {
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
        let are_equal = self.sides().and_then(|sides| match &self.seeds {
            Some(seeds) => self.over_seeds(sides, seeds, figure),
            None => self.two_runs(&sides, figure),
        });
        match are_equal {
            Ok(true) => Outcome::Held,
            Ok(false) => Outcome::Failed,
            Err(outcome) => outcome,
        }
    }

    fn sides(&self) -> Result<[Side<'_>; 2], Outcome> {
        let mut sides = [&self.run_a, &self.run_b].map(|named| Side {
            named,
            label: named.trim_end_matches('/').to_owned(),
            sets: Vec::new(),
        });
        let has_trace = sides.iter().any(|side| names_trace(side.named));
        for side in sides.iter_mut().filter(|side| names_trace(side.named) || !has_trace) {
            side.sets = self.nodes.sets(side.named).map_err(|errors| print_errors(&errors))?;
        }
        sides.iter_mut().for_each(|side| side.sets.extend(self.exact.set()));
        let is_simulated = |side: &Side| self.seeds.is_some() || !input::names_record(side.named);
        let is_external = |side: &Side| {
            is_simulated(side) && input::load(side.named, &side.sets).is_ok_and(|it| it.plan.external_policy.is_some())
        };
        if let Some(set) = self.policy.install()
            && !sides.iter().any(is_external)
        {
            self.policy.check_use(is_simulated(&sides[1]))?;
            sides[1].label += " external";
            sides[1].sets.push(set);
        }
        Ok(sides)
    }

    fn two_runs(&self, sides: &[Side; 2], figure: Option<WantedFigure>) -> Result<bool, Outcome> {
        let [a, b] = sides.each_ref().map(|side| self.read(side));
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

    fn over_seeds(&self, sides: [Side; 2], seeds: &str, figure: Option<WantedFigure>) -> Result<bool, Outcome> {
        let seeds = Seeds::of_comparison(seeds).map_err(|error| print_errors(&[error]))?;
        let mut jobs = usize::MAX;
        let mut source = |side: &Side| {
            let source = input::source(side.named).map_err(|errors| print_errors(&errors))?;
            let loaded = clustersim_scenario::load(&source, &side.sets).map_err(|errors| print_errors(&errors))?;
            warn_of_trace(&loaded);
            super::run::check_memory(&loaded.plan, false)?;
            jobs = jobs.min(super::memory::parallel_runs(&loaded.plan, 1));
            Ok::<_, Outcome>(source)
        };
        let sources = [source(&sides[0])?, source(&sides[1])?];
        let sets = sides.each_ref().map(|side| side.sets.clone());
        let labels = sides.each_ref().map(|side| side.label.as_str());
        let bar = crate::run_progress::bar(2 * seeds.count as usize, "{pos}/{len} runs  {eta} left");
        let watch = || bar.iter().for_each(|bar| bar.inc(1));
        let work = || SeedComparison::simulate(labels.map(str::to_owned), &sources, &sets, seeds, jobs, &watch);
        let simulated =
            super::interrupt::watched(bar.as_ref(), &|_| {}, &|| "before all runs had ended\n".to_owned(), work);
        let comparison = simulated.map_err(|errors| print_errors(&errors))?;
        let slide = figure.map(|figure| comparison.slide(&figure));
        let place = self.write(labels, &|folder| comparison.write(folder, !self.no_plots), slide)?;
        if self.json {
            super::print_json(&comparison.json());
        } else {
            print_out(&(comparison.text(self.verbose) + &place));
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
    fn read(&self, side: &Side) -> Result<ComparedRun, Outcome> {
        let name = side.named;
        let path = Path::new(name);
        let label = side.label.clone();
        if input::names_record(name) {
            if let Some(warning) = clustersim_report::folder::warning(path) {
                eprintln!("warning: {warning}");
            }
            let record = input::record(path, input::kinds::RUNNABLE)?;
            // Runs of other programs may have no scenario.
            let scenario = std::fs::read_to_string(path.join("scenario.json")).unwrap_or_default();
            return Ok(ComparedRun { label, scenario, record });
        }
        let sets = Vec::from_iter(side.sets.iter().cloned().chain(self.seed.map(|seed| format!("seed={seed}"))));
        let loaded = input::load(name, &sets).map_err(|errors| print_errors(&errors))?;
        super::run::check_memory(&loaded.plan, false)?;
        warn_of_trace(&loaded);
        let (seed, scenario) =
            (loaded.plan.seed, clustersim_scenario::secrets::without_values(&loaded.resolved).into_owned());
        match clustersim_simulation::simulate(loaded.plan) {
            Ok(record) if let Err(errors) = check_policy(&record) => Err(print_errors(&errors)),
            Ok(record) => Ok(ComparedRun { label: format!("{label} --seed {seed}"), scenario, record }),
            // The panic has printed its message already.
            Err(_) => Err(Outcome::Failed),
        }
    }
}

/// The meaning of a trace's columns, and its nodes, may be guesses.
fn warn_of_trace(loaded: &Loaded) {
    if loaded.plan.trace.is_some() {
        for warning in &loaded.warnings {
            eprintln!("warning: {warning}");
        }
    }
}

/// The last part of a path as part of a folder's name: without extension and blanks.
fn short(label: &str) -> String {
    let last = label.rsplit('/').next().unwrap_or(label).replace(" --seed ", "-seed");
    last.replace(".json", "").replace(".yaml", "").replace(".yml", "").replace(' ', "-")
}
