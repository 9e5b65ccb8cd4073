//! `sim regress`: compares seeded runs with recorded baselines.

use std::path::{Path, PathBuf};

use clap::Args;
use clustersim_manifest::InputError;
use clustersim_tools::regress::baseline::Baseline;
use clustersim_tools::regress::{self, Bless, Check};
use clustersim_tools::sweep::SweepError;
use clustersim_tools::sweep::plan::Seeds;

use super::input::kinds::{RUNNABLE, misfit};
use super::interrupt::{Lines, watched};
use super::memory;
use super::run::mebibytes;
use super::{Outcome, lacking, print_errors, print_out};

/// Simulate scenarios and compare the results with recorded baselines.
///
/// A baseline holds every metric and expectation of a scenario for several seeds. The scenario
/// differs if an outcome has moved beyond chance and beyond its tolerance: availability, failed
/// requests, the worst incident, latency, lost work, the time of a change or a job, or cost.
/// Another metric counts only if a tolerance names it. An unchanged scenario needs only one run.
/// --bless records the new results as the baseline.
///
/// A baseline consists of two files, NAME.json and NAME.facts.zst. The default tolerance of most
/// outcomes is 5 %. "tolerance" in NAME.json sets others, as a percentage or in the metric's unit,
/// and --bless keeps them: {"traffic.*": "10%", "fault1.*.ready_again_after": 5}. It also keeps
/// "seed", which is the first seed, and whether "digest" is "ignore".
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
    /// Scenario files, folders of them, names of shipped scenarios (see `sim list`), or any other
    /// input of `sim run`. In a folder with scenarios, other files such as manifests are skipped.
    /// Default: all shipped scenarios.
    #[arg(value_name = "DIR|SCENARIO")]
    scenarios: Vec<String>,
    /// The folder of the baselines. The default is tests/baselines in a clone of sim's repository,
    /// with those of the shipped scenarios.
    #[arg(long, value_name = "DIR", default_value = "tests/baselines", hide_default_value = true)]
    baselines: PathBuf,
    /// Record the results as the new baselines.
    #[arg(long, conflicts_with = "exact")]
    bless: bool,
    /// With --bless: record one seed, with the digest of its whole run. Then any change of the
    /// results counts as a difference, even if no figure changes.
    #[arg(long, requires = "bless")]
    digest: bool,
    /// With --bless: the seeds to record, where 0..100 means 0 to 99. More seeds find smaller and
    /// rarer changes. Default: those of the baseline, or else 60, and down to 10 for large runs.
    #[arg(long, value_name = "A..B", requires = "bless", conflicts_with = "digest")]
    seeds: Option<String>,
    /// Let a scenario pass if all its differences are improvements. Its baseline needs several
    /// seeds.
    #[arg(long, conflicts_with = "bless")]
    allow_better: bool,
    /// Append the results to this file, as Markdown.
    #[arg(long, value_name = "FILE")]
    markdown: Option<PathBuf>,
    /// Also write the results to this file, as JUnit XML.
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// Change a field of every scenario, to see what it affects: faults[0].at=3m. Can be repeated.
    #[arg(long, value_name = "PATH=VALUE", conflicts_with = "bless")]
    set: Vec<String>,
    #[command(flatten)]
    exact: super::exact::Exactness,
    /// How many runs to do at the same time. Doesn't change the results. Default: the number of
    /// cores.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1024))]
    jobs: Option<u16>,
    /// Print JSON instead of text.
    #[arg(long)]
    json: bool,
    /// Also print the metrics that are no outcomes, and the first events that differ.
    #[arg(long, short)]
    verbose: bool,
    /// Print no progress bar and no warnings.
    #[arg(long, short)]
    quiet: bool,
    #[command(flatten)]
    nodes: super::input::trace::TraceNodes,
    #[command(flatten)]
    policy: super::policy::PolicyOptions,
}

impl Regress {
    pub fn run(self) -> Outcome {
        let cases = match self.cases() {
            Ok(cases) => cases,
            Err(errors) => {
                let misfit = self.scenarios.iter().find_map(|named| misfit(named, RUNNABLE));
                return print_errors(&misfit.map_or(errors, |error| vec![error]));
            }
        };
        if let Err(outcome) = self.policy.check_use(cases.iter().any(regress::Case::has_external_policy)) {
            return outcome;
        }
        for (option, file) in [("--junit", &self.junit), ("--markdown", &self.markdown)] {
            if let Err(outcome) = super::files::refuse_input(option, file.as_deref()) {
                return outcome;
            }
        }
        if self.bless
            && let Err(error) =
                cases.iter().try_for_each(|case| Baseline::check_facts_file(&self.baselines, &case.name))
        {
            return lacking(error);
        }
        let bless = self.bless.then_some(Bless { with_digest: self.digest });
        let runs = || cases.iter().filter(|case| case.needs_run(bless));
        let cores = crate::memory::cores;
        let each = runs().map(|case| case.memory).max().unwrap_or(0);
        let fitting = memory::available().map_or(usize::MAX, |available| (available / each.max(1)) as usize);
        // The seeds of one scenario use further threads only as far as the memory allows.
        let jobs = self.jobs.map_or_else(cores, usize::from).min(runs().count().max(fitting).max(1));
        let needed = each.saturating_mul(jobs as u64);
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
                if !self.bless && case.has_old_outcomes() {
                    eprintln!(
                        "warning: the baseline of {} lacks availability, lost work and the cost of pods: bless the \
                         unchanged scenario again",
                        case.name
                    );
                }
                if !self.bless && case.has_weak_baseline() {
                    eprintln!(
                        "warning: the baseline of {} has one seed, and lacks rollouts, latencies and waits: bless the \
                         unchanged scenario again",
                        case.name
                    );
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
            Ok(checks) if self.allow_better => checks.into_iter().map(Check::allowing_better).collect(),
            Ok(checks) => checks,
            Err(SweepError::Input(errors)) => return print_errors(&errors),
            Err(error) => return lacking(error),
        };
        if self.json {
            super::print_json(&json(&cases, &checks));
        } else {
            print_out(&regress::text::suite(&cases, &checks, &self.bless_line(), self.verbose));
        }
        if let Some(file) = &self.junit
            && let Err(error) = regress::junit::write(&cases, &checks, file)
        {
            return lacking(error);
        }
        let markdown = || regress::markdown::report(&cases, &checks, &self.bless_line());
        if let Err(outcome) = super::files::append_markdown(self.markdown.as_deref(), &markdown) {
            return outcome;
        }
        if checks.iter().all(Check::held) { Outcome::Held } else { Outcome::Failed }
    }

    fn cases(&self) -> Result<Vec<regress::Case>, Vec<InputError>> {
        let seeds = self.seeds.as_deref().map(Seeds::of_comparison).transpose().map_err(|error| vec![error])?;
        let other = self.scenarios.iter().find(|named| !clustersim_scenario::names_trace(named));
        let mut sets =
            self.nodes.sets(other.or(self.scenarios.first()).map_or("a shipped scenario", String::as_str))?;
        sets.extend(self.set.iter().cloned());
        sets.extend(self.exact.set());
        let external = self.policy.install();
        let mut cases = regress::cases(&self.scenarios, &self.baselines, &sets)?;
        // If no scenario asks for the program, it is meant for all.
        if let Some(set) = external
            && !cases.iter().any(regress::Case::has_external_policy)
        {
            sets.insert(0, set);
            cases = regress::cases(&self.scenarios, &self.baselines, &sets)?;
        }
        let Some(seeds) = seeds else { return Ok(cases) };
        cases.into_iter().map(|case| case.with_seeds(seeds)).collect()
    }

    /// The command that records these results as baselines.
    fn bless_line(&self) -> String {
        let mut words = vec!["sim".to_owned(), "regress".to_owned()];
        words.extend(self.scenarios.iter().cloned());
        if self.baselines != Path::new("tests/baselines") {
            words.extend(["--baselines".to_owned(), self.baselines.display().to_string()]);
        }
        words.push("--bless".to_owned());
        words.join(" ") + &self.nodes.words() + &self.policy.suffix()
    }
}

fn json(cases: &[regress::Case], checks: &[Check]) -> serde_json::Value {
    let mut scenarios = Vec::new();
    for (case, check) in cases.iter().zip(checks) {
        let result = match check {
            Check::Same | Check::Alike(_) => "same",
            Check::Better(_) => "better",
            Check::Differs(_) => "differs",
            Check::Missing => "missing",
            Check::Panicked(_) => "panicked",
            Check::Blessed { .. } => "recorded",
        };
        scenarios.push(serde_json::json!({
            "name": case.name,
            "seed": case.seed,
            "seeds": check.seeds(),
            "result": result,
            "details": regress::text::details(check, true),
            "table": check.changes().and_then(|changes| changes.table.as_ref()),
            "doubts": case.doubts(),
            "differences": check.differences().map_or_else(Vec::new, |differences| differences.json()),
        }));
    }
    serde_json::json!({ "format": 1, "held": checks.iter().all(Check::held), "scenarios": scenarios })
}
