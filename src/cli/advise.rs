//! The options of `sim run` that search for remedies.

use clap::Args;
use clustersim_scenario::Loaded;
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::engine::record::advice::Advice;
use clustersim_tools::advise::{self, LEAST_RUNS, Load};

use super::interrupt::{self, Lines, watched};

#[derive(Args)]
#[command(next_help_heading = "Remedies")]
pub struct AdviseOptions {
    /// Find out what would have helped: repeat the run without a harmful step and with other
    /// settings. It prints those that reduce the harm with several seeds and in a longer run, and
    /// create no new harm, each with a --set that repeats it. Faults, load and expectations stay.
    /// It doesn't change the exit status.
    #[arg(long)]
    pub advise: bool,
    /// The most runs of --advise. Default: as many as take about 15 s of CPU, up to 300. A larger
    /// scenario gets 48 runs, or as many as take 2 min, but at least 20.
    #[arg(long, value_name = "N", requires = "advise")]
    #[arg(value_parser = clap::value_parser!(u32).range(LEAST_RUNS as i64..=100_000))]
    advise_runs: Option<u32>,
}

impl AdviseOptions {
    /// Searches on as many threads as cores and memory allow.
    pub fn search(&self, loaded: &Loaded, record: &Record, load: &Load, has_bar: bool) -> Advice {
        // A change may multiply the pods.
        let jobs = super::memory::parallel_runs(&loaded.plan, 4);
        let bar = super::run_progress::bar(1, "{pos} of at most {len} runs for --advise, up to {eta} left");
        let (bar, helpful) = (bar.filter(|_| has_bar), Lines::default());
        let watch = |done: usize, most: usize, helps: Option<&str>| {
            bar.iter().for_each(|bar| interrupt::set(bar, (done as u64, most as u64)));
            helps.iter().for_each(|change| helpful.push(change));
        };
        let known = || {
            let changes = helpful.under("These changes help with one seed, but are not confirmed with others:");
            format!("during --advise. Nothing is written: repeat the run without --advise for its results\n{changes}")
        };
        let runs = self.advise_runs.map(|runs| runs as usize);
        watched(bar.as_ref(), &|_| {}, &known, || advise::advise(loaded, record, load, runs, jobs, &watch))
    }
}
