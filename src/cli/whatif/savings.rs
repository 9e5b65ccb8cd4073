//! `sim whatif --savings`: what would lower the cost of a cluster, and at which risk.

use std::ffi::OsString;

use clustersim_tools::sweep::plan::Seeds;
use clustersim_whatif::answer::Verdict;
use clustersim_whatif::change::experiment::Experiment;
use clustersim_whatif::savings::{MARGIN, Savings};

use super::{Whatif, command, fitting, no_answer};
use crate::{Outcome, interrupt, print_out, run_progress};

/// The flags that `--savings` excludes. Their harm would be in no row.
pub const OTHER_CHANGES: [&str; 18] = [
    "each",
    "since",
    "apply",
    "delete",
    "scale",
    "set_image",
    "bad_image",
    "restart",
    "drain",
    "replace_nodes",
    "upgrade",
    "add_nodes",
    "cordon",
    "uncordon",
    "taint",
    "lose",
    "consolidate",
    "interrupt",
];

/// By default, a cluster with at most this many nodes gets [`SEEDS`] seeds, and a larger one one.
const FEW_NODES: usize = 20;
const SEEDS: u64 = 3;

pub fn margin(text: &str) -> Result<u64, String> {
    let percent = text.strip_suffix('%').and_then(|number| number.parse().ok()).filter(|percent| *percent <= 1000);
    percent.ok_or_else(|| "expected 0% to 1000%, such as 50%".to_owned())
}

impl Whatif {
    pub(super) fn ask_savings(&self, prepared: (Experiment, Seeds), words: &[OsString]) -> Result<Verdict, Outcome> {
        let (experiment, mut seeds) = prepared;
        if self.seeds.is_none() {
            seeds.count = seeds.count.min(if experiment.plan.nodes.len() <= FEW_NODES { SEEDS } else { 1 });
        }
        let cores = crate::memory::cores();
        let (seeds, jobs) = (Vec::from_iter(seeds.iter()), fitting(&experiment, cores as u64)?);
        let (bar, progress) = (run_progress::bar(1, "trying measures, up to {eta} left"), &*experiment.progress);
        let margin = self.margin.unwrap_or(MARGIN);
        let show = |bar: &indicatif::ProgressBar| interrupt::set(bar, progress.steps());
        let work = || Savings::new(&experiment, &seeds, margin, jobs);
        let savings =
            interrupt::watched(bar.as_ref(), &show, &|| progress.savings_so_far(), work).map_err(no_answer)?;
        let json = serde_json::to_string_pretty(&savings).expect("the savings are plain data") + "\n";
        print_out(&if self.json { json.clone() } else { savings.text(self.verbose) });
        self.append_report(&|| savings.markdown(&command(words)))?;
        self.write_files((&savings.cluster, None), &json, "Nodes and cost", &|| savings.page(), &|| savings.picture())?;
        Ok(if savings.doubts.is_empty() { Verdict::NoHarmFound } else { Verdict::Unsure })
    }
}
