//! `sim regress`: compares seeded runs with recorded baselines.

use std::path::{Path, PathBuf};

use clap::Args;
use clustersim_tools::regress::baseline::Baseline;
use clustersim_tools::regress::{self, Bless, Check};

use super::input::kinds::{InputKind, misfit};
use super::interrupt::{Lines, watched};
use super::memory;
use super::run::mebibytes;
use super::{Outcome, lacking, print_errors, print_out};

/// Simulate scenarios and compare the results with recorded baselines.
///
/// A baseline holds the results of a scenario with one seed: the result of each expectation, the
/// key figures of recovery and traffic, and the facts. If something changed, the command prints the
/// changed expectations and figures, and then the first second that differs, with the facts of both
/// runs and their causes. --bless records the new results as the baseline.
///
/// A baseline consists of two files, NAME.json and NAME.facts.zst. Three fields of NAME.json can be
/// edited, and --bless keeps them: "seed"; "tolerance", for example {"traffic.*": "2%",
/// "fault1.*.ready_again_after": 5}, which allows figures to differ by a percentage or by a number
/// in their own unit; and "digest", which is "ignore" unless the baseline was recorded with
/// --digest.
#[derive(Args)]
#[command(after_help = "\
Exit status: 0 all results match their baselines, or were recorded; 1 some differ, or have no baseline; 2 a \
scenario, a baseline or the command line is wrong; 3 a file can't be written, or the machine lacks memory.

To record baselines for the scenarios in mine/, and to compare with them later:
  sim regress mine/ --baselines mine/baselines --bless
  sim regress mine/ --baselines mine/baselines --junit regress.xml

To see what a setting changes, in a clone of sim's repository:
  sim regress node-failure --set cluster.timings.controllerManager.nodeMonitorGracePeriod=40s")]
pub struct Regress {
    /// Scenario files, folders of them, or names of shipped scenarios (see `sim list`). Other files
    /// in a folder, such as manifests, are skipped. Default: all shipped scenarios.
    #[arg(value_name = "DIR|SCENARIO")]
    scenarios: Vec<String>,
    /// The folder of the baselines. The default is that of the shipped scenarios, in a clone of
    /// sim's repository.
    #[arg(long, value_name = "DIR", default_value = "tests/baselines")]
    baselines: PathBuf,
    /// Record the results as the new baselines.
    #[arg(long)]
    bless: bool,
    /// With --bless: also record the digest of the whole run. Then any change of the results counts
    /// as a difference, even if no figure changes.
    #[arg(long, requires = "bless")]
    digest: bool,
    /// Also write the results to this file, as JUnit XML.
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// Change a field of every scenario, to see what it affects: faults[0].at=3m. Can be repeated.
    #[arg(long, value_name = "PATH=VALUE", conflicts_with = "bless")]
    set: Vec<String>,
    /// How many runs to do at the same time. Doesn't change the results. Default: the number of
    /// cores.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1024))]
    jobs: Option<u16>,
    /// Print JSON instead of text.
    #[arg(long)]
    json: bool,
    /// Print no progress bar and no warnings.
    #[arg(long, short)]
    quiet: bool,
}

impl Regress {
    pub fn run(self) -> Outcome {
        let cases = match regress::cases(&self.scenarios, &self.baselines, &self.set) {
            Ok(cases) => cases,
            Err(errors) => {
                // A folder of scenarios may also have their manifests.
                let is_unusable = |named: &&String| {
                    !Path::new(named).is_dir()
                        || InputKind::of_results(named).is_some()
                        || errors.iter().any(|error| error.file == **named)
                };
                let misfit = self
                    .scenarios
                    .iter()
                    .filter(is_unusable)
                    .find_map(|it| misfit(it, &[InputKind::Scenario, InputKind::Compose, InputKind::RunFolder]));
                return print_errors(&misfit.map_or(errors, |error| vec![error]));
            }
        };
        if let Err(outcome) = super::files::refuse_input("--junit", self.junit.as_deref()) {
            return outcome;
        }
        if self.bless
            && let Err(error) =
                cases.iter().try_for_each(|case| Baseline::check_facts_file(&self.baselines, &case.name))
        {
            return lacking(error);
        }
        let bless = self.bless.then_some(Bless { with_digest: self.digest });
        let runs = || cases.iter().filter(|case| case.needs_run(bless));
        let cores = || std::thread::available_parallelism().map_or(1, usize::from);
        let jobs = self.jobs.map_or_else(cores, usize::from).min(runs().count().max(1));
        let needed = runs().map(|case| case.memory).max().unwrap_or(0).saturating_mul(jobs as u64);
        if let Some(available) = memory::available().filter(|available| needed > *available) {
            let (needed, available) = (mebibytes(needed), mebibytes(available));
            fail!("{jobs} runs at once need about {needed}, and {available} are available (run fewer with --jobs)");
            return Outcome::Lacking;
        }
        if !self.quiet {
            if !self.bless && !self.baselines.is_dir() {
                eprintln!("warning: --baselines: there is no folder {}", self.baselines.display());
            }
            for case in &cases {
                for warning in &case.warnings {
                    eprintln!("warning: {warning}");
                }
            }
        }
        let bar = crate::run_progress::bar(runs().count(), "{pos}/{len} scenarios  {eta} left").filter(|_| !self.quiet);
        let ended = Lines::default();
        let watch = |case: &regress::Case, check: &Check| {
            ended.push(&format!("{}: {}", case.name, regress::text::headline(check)));
            bar.iter().for_each(|bar| bar.inc(1));
        };
        let known = || format!("before all scenarios had ended\n{}", ended.under("Only these have a result:"));
        let checks =
            watched(bar.as_ref(), &|_| {}, &known, || regress::run(&cases, &self.baselines, bless, jobs, &watch));
        let checks = match checks {
            Ok(checks) => checks,
            Err(error) => return lacking(error),
        };
        if self.json {
            super::print_json(&json(&cases, &checks));
        } else {
            print_out(&regress::text::suite(&cases, &checks, &self.bless_line()));
        }
        if let Some(file) = &self.junit
            && let Err(error) = regress::junit::write(&cases, &checks, file)
        {
            return lacking(error);
        }
        if checks.iter().all(Check::held) { Outcome::Held } else { Outcome::Failed }
    }

    /// The command that records these results as baselines.
    fn bless_line(&self) -> String {
        let mut words = vec!["sim".to_owned(), "regress".to_owned()];
        words.extend(self.scenarios.iter().cloned());
        if self.baselines != Path::new("tests/baselines") {
            words.extend(["--baselines".to_owned(), self.baselines.display().to_string()]);
        }
        words.push("--bless".to_owned());
        words.join(" ")
    }
}

fn json(cases: &[regress::Case], checks: &[Check]) -> serde_json::Value {
    let mut scenarios = Vec::new();
    for (case, check) in cases.iter().zip(checks) {
        let result = match check {
            Check::Same => "same",
            Check::Differs(_) => "differs",
            Check::Missing => "missing",
            Check::Panicked(_) => "panicked",
            Check::Blessed { .. } => "recorded",
        };
        let details = regress::text::details(check);
        scenarios
            .push(serde_json::json!({ "name": case.name, "seed": case.seed, "result": result, "details": details }));
    }
    serde_json::json!({ "format": 1, "held": checks.iter().all(Check::held), "scenarios": scenarios })
}
