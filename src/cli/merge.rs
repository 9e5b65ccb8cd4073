//! `sim merge`: joins the shards of a sweep.

use std::path::PathBuf;

use clap::Args;
use clustersim_report::folder::Reserved;
use clustersim_tools::sweep::{SweepResults, shard};

use super::sweep::Reporting;
use super::{Outcome, lacking, print_errors};

/// Join the shards of a sweep.
///
/// Writes the same files, byte for byte, as the sweep does without --shard. If a shard is missing,
/// has not ended, or is from another build of sim, it names the shard and writes nothing.
#[derive(Args)]
#[command(after_help = "\
Exit status: 0 all expectations and invariants passed with every seed; 1 some seed failed; 2 the shards are not \
complete, or don't belong together; 3 the folder can't be written.

Example:
  sim sweep node-failure --seeds 0..1000 --shard 0/2 --out results
  sim sweep node-failure --seeds 0..1000 --shard 1/2 --out results
  sim merge results")]
pub struct Merge {
    /// The folders that the shards had as --out, or the shards' own folders in them.
    #[arg(required = true, value_name = "DIR")]
    folders: Vec<PathBuf>,
    /// The folder to write to. Default: the first DIR.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    #[command(flatten)]
    reporting: Reporting,
}

impl Merge {
    pub fn run(self) -> Outcome {
        self.merge().unwrap_or_else(|outcome| outcome)
    }

    fn merge(&self) -> Result<Outcome, Outcome> {
        let figure = self.reporting.figure()?;
        let shard::Merged { sweep, build, outcomes } = shard::merge(&self.folders).map_err(|it| print_errors(&it))?;
        let folder = self.out.as_ref().unwrap_or(&self.folders[0]);
        let reserved = Reserved::new(folder, &self.reporting.files()).map_err(lacking)?;
        self.reporting.write(&SweepResults { sweep: &sweep, build, outcomes }, figure, folder, reserved)
    }
}
