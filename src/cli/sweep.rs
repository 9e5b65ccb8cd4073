//! `sim sweep`: simulates a scenario with many seeds.

use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use clap::Args;
use clustersim_base::digest::Digester;
use clustersim_report::folder::Reserved;
use clustersim_tools::sweep::shard::{self, Shard};
use clustersim_tools::sweep::slide::{self, WantedFigure};
use clustersim_tools::sweep::{self, Finished, SweepError, SweepResults, SweepSummary};
use indicatif::ProgressBar;

use super::memory;
use super::run::mebibytes;
use super::{Outcome, lacking, print_errors, print_out, saved};

/// Simulate a scenario with many seeds, on all cores.
///
/// Prints the outcomes for users, such as availability and failed requests, and for each failing
/// seed the command that repeats its run. Writes sweep.csv (one row per run), summary.json (the
/// statistics of each metric), sweep.png and report.html. If a sweep is interrupted, the same
/// command continues it.
///
/// With --vary, it prints one row for each option and says which is better. It also writes
/// differences.csv and differences.png, which compare each option with the first.
#[derive(Args)]
#[command(after_help = "\
Exit status: 0 all expectations and invariants passed with every seed; 1 some seed failed; 2 the scenario or the \
command line is wrong; 3 the folder can't be written, or the machine lacks memory.

Examples:
  sim sweep node-failure --seeds 0..1000
  sim sweep node-failure --seeds 1..=20 --vary 'cluster.nodes[0].count=4,6,8'
  sim sweep my.yaml --seeds 0..100 --vary 'workload[0].copies=1,2' --vary duration=5m,10m
  sim sweep jobs.csv --nodes 50 --seeds 0..20 --vary policy=best-fit,external -- python3 policy.py")]
pub struct Sweep {
    /// A scenario (see `sim list`), a dump, manifests, a Compose file, a trace, or the folder of a
    /// run.
    scenario: String,
    /// The seeds: 0..100 means 0 to 99, and 0..=100 means 0 to 100.
    #[arg(long, value_name = "A..B")]
    seeds: String,
    /// Run with each of these values of a field: cluster.nodes[0].count=4,6,8. Commas in brackets
    /// belong to a value. Can be repeated, to run all combinations.
    #[arg(long, value_name = "PATH=V1,V2")]
    vary: Vec<String>,
    /// Change a field of the scenario in every run: faults[0].at=3m. Can be repeated.
    #[arg(long, value_name = "PATH=VALUE")]
    set: Vec<String>,
    #[command(flatten)]
    exact: super::exact::Exactness,
    /// How many runs to do at the same time. Doesn't change the results. Default: the number of
    /// cores.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1024))]
    jobs: Option<u16>,
    /// The folder to write to. Default: output/NAME-sweep.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Which invariants to check during the runs. `full` takes longer: it also checks etcd after
    /// every step of a member, and compares the caches of all components with etcd.
    #[arg(long, value_name = "LEVEL", value_parser = ["full", "cheap"], default_value = "cheap")]
    check: String,
    /// Simulate only part I of N, in a folder of its own below --out; `sim merge` joins the parts.
    /// Number the parts 0 to N-1, or 1 to N: part N is the same as part 0. So 1/2 has the second,
    /// fourth and sixth run and so on, and both 0/2 and 2/2 have the others.
    #[arg(long, value_name = "I/N", value_parser = Shard::parse, conflicts_with_all = ["json", "figure"])]
    shard: Option<Shard>,
    #[command(flatten)]
    reporting: Reporting,
    #[command(flatten)]
    nodes: super::input::trace::TraceNodes,
    #[command(flatten)]
    policy: super::policy::PolicyOptions,
}

/// What is written and printed about a complete sweep.
#[derive(Args)]
pub struct Reporting {
    /// Print the contents of summary.json instead of the summary.
    #[arg(long)]
    json: bool,
    /// Print only the commands for failing seeds and the digest, and no progress bar.
    #[arg(long, short)]
    quiet: bool,
    /// Also print all metrics of each variation, with their names in sweep.csv.
    #[arg(long, short, conflicts_with_all = ["json", "quiet"])]
    verbose: bool,
    #[arg(long, help = slide::help(), value_name = "NAME")]
    figure: Option<String>,
    /// Write no picture.
    #[arg(long)]
    no_plots: bool,
}

impl Reporting {
    /// The names of all files that [`Reporting::write`] may change.
    pub fn files(&self) -> Vec<String> {
        sweep::files(!self.no_plots).into_iter().chain(slide::files(self.figure.is_some())).collect()
    }

    pub fn figure(&self) -> Result<Option<WantedFigure>, Outcome> {
        self.figure.as_deref().map(WantedFigure::parse).transpose().map_err(|error| print_errors(&[error]))
    }

    pub fn write(
        &self,
        results: &SweepResults,
        figure: Option<WantedFigure>,
        folder: &Path,
        reserved: Reserved,
    ) -> Result<Outcome, Outcome> {
        let summary = SweepSummary::new(results);
        let reports = sweep::write_all(results, &summary, folder, !self.no_plots);
        let drawn = figure.map(|figure| slide::of_sweep(&figure, results, &summary));
        let written = reports.and(slide::write(drawn, folder)).and_then(|wrong| reserved.complete().map(|()| wrong));
        saved(written)?;
        self.tell(&summary, folder);
        Ok(if summary.failing.is_empty() { Outcome::Held } else { Outcome::Failed })
    }

    fn tell(&self, summary: &SweepSummary, folder: &Path) {
        if self.json {
            print_out(&summary.json());
        } else if self.quiet {
            let lines: String = summary.failing.iter().map(|failing| format!("{}\n", failing.command)).collect();
            print_out(&format!("{lines}digest {}\n", summary.digest));
        } else {
            let mut text = sweep::text::summary(summary, self.verbose);
            if let Some(place) = text.rfind("digest ") {
                text.insert_str(place, &format!("results in {}\n", folder.display()));
            }
            print_out(&text);
        }
    }
}

impl Sweep {
    pub fn run(self) -> Outcome {
        self.sweep().unwrap_or_else(|outcome| outcome)
    }

    fn sweep(&self) -> Result<Outcome, Outcome> {
        let figure = self.reporting.figure()?;
        let mut sets = self.nodes.sets(&self.scenario).map_err(|errors| print_errors(&errors))?;
        let varies_policy = self.vary.iter().any(|vary| vary.starts_with("policy="));
        if let Some(set) = self.policy.install()
            && !varies_policy
        {
            sets.push(set);
        }
        sets.extend(self.set.iter().cloned());
        sets.extend(self.exact.set());
        let plan = sweep::Sweep::of_source(
            &self.scenario,
            super::input::source(&self.scenario),
            &self.seeds,
            &self.vary,
            &sets,
        );
        let plan = sweep::Sweep { check_full: self.check == "full", ..plan.map_err(|errors| print_errors(&errors))? };
        self.policy.check_use(plan.variations.iter().any(|variation| !variation.program.is_empty()))?;
        let shard = self.shard.unwrap_or(Shard::WHOLE);
        let runs = shard.runs(plan.len()).len();
        if !self.reporting.quiet {
            for warning in &plan.warnings {
                eprintln!("warning: {warning}");
            }
        }
        let cores = crate::memory::cores;
        let jobs = self.jobs.map_or_else(cores, usize::from).min(runs);
        let each = plan.variations.iter().map(|variation| variation.memory).max().unwrap_or(0);
        let needed = each.saturating_mul(jobs as u64);
        if let Some(available) = memory::available().filter(|available| needed > *available) {
            let (needed, available) = (mebibytes(needed), mebibytes(available));
            fail!("{jobs} runs at once need about {needed}, and {available} are available (run fewer with --jobs)");
            return Err(Outcome::Lacking);
        }
        let mut folder = self.out.clone().unwrap_or_else(|| Path::new("output").join(format!("{}-sweep", plan.name)));
        folder.extend(self.shard.map(Shard::folder));
        let files = if self.shard.is_some() { shard::output_files() } else { self.reporting.files() };
        let reserved = Reserved::new(&folder, &files).map_err(lacking)?;
        let build = build(&self.check, &self.policy);
        if let Ok(count @ 1..) = sweep::resume::of_other_builds(&folder, &build) {
            let file = folder.join(sweep::resume::FILE);
            eprintln!(
                "warning: {}: {count} finished runs are from another build of sim and are not reused, since its model \
                 may differ. To continue that sweep, use the other build; otherwise delete this file",
                file.display()
            );
        }
        if self.shard.is_some() {
            shard::save(&folder, shard, &build, &plan, None).map_err(lacking)?;
        }
        let bar = crate::run_progress::bar(runs, "{pos}/{len} runs  {msg}  {eta} left")
            .filter(|_| !self.reporting.quiet && !self.reporting.json);
        let latest = Mutex::new(Finished { runs: 0, before: 0, failed: 0 });
        let mut watch = |finished: Finished| {
            *latest.lock().unwrap_or_else(PoisonError::into_inner) = finished;
            if let Some(bar) = &bar {
                show(bar, finished);
            }
            true
        };
        let known = || {
            let Finished { runs: ended, failed, .. } = *latest.lock().unwrap_or_else(PoisonError::into_inner);
            format!("after {ended} of {runs} runs, of which {failed} failed. The same command continues the sweep\n")
        };
        let work = || sweep::run_shard(&plan, shard, &folder, jobs, &build, &mut watch);
        let simulated = super::interrupt::watched(bar.as_ref(), &|_| {}, &known, work);
        let outcomes = simulated.map_err(|error| match error {
            SweepError::Input(errors) => print_errors(&errors),
            SweepError::Write(_) | SweepError::Threads(_) | SweepError::Stopped => lacking(error),
        })?;
        if self.shard.is_none() {
            return self.reporting.write(&SweepResults { sweep: &plan, build, outcomes }, figure, &folder, reserved);
        }
        let failed = outcomes.iter().filter(|outcome| !outcome.held()).count();
        shard::save(&folder, shard, &build, &plan, Some(outcomes))
            .and_then(|()| sweep::resume::finish(&folder, &plan, &build))
            .and_then(|()| reserved.complete())
            .map_err(lacking)?;
        let (all, folder) = (plan.len(), folder.display());
        print_out(&format!(
            "shard {shard}: {runs} of {all} runs, {failed} failed; results for sim merge in {folder}\n"
        ));
        Ok(if failed == 0 { Outcome::Held } else { Outcome::Failed })
    }
}

fn show(bar: &ProgressBar, finished: Finished) {
    bar.set_position(finished.runs as u64);
    if finished.runs == finished.before {
        // Runs of an interrupted sweep must not count for the speed.
        bar.reset_eta();
    }
    bar.set_message(format!("{} failed", finished.failed));
}

/// Identifies this build and the level of checks, by the version and the digest of the program. A
/// sweep of another build or external policy, or with fewer checks, is not continued.
fn build(check: &str, policy: &super::policy::PolicyOptions) -> String {
    let mut digest = Digester::default();
    if let Ok(program) = std::env::current_exe().and_then(std::fs::read) {
        digest.bytes(&program);
    }
    policy.digest(&mut digest);
    let checked = if check == "full" { " checked in full" } else { "" };
    format!("{} {}{checked}", env!("CARGO_PKG_VERSION"), digest.digest())
}
