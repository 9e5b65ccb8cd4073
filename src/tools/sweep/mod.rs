//! Runs many seeds of one scenario, and of variations of it, on all cores, and computes statistics.
//!
//! A [`Sweep`] lists the runs: every variation (all combinations of the varied values) with every
//! seed. [`run`] simulates the runs that are not finished yet and appends each result to the
//! [`resume`] file. [`SweepResults`] holds the outcomes in the order of the sweep, and all files
//! are made from it alone. So the files don't depend on the number of threads, on the order in
//! which runs end, or on interruptions. They hold no wall time and no host name.
//!
//! A run keeps no record, only its [`Outcome`]: digest, results of expectations, recovery table and
//! failed requests.
//! If the simulator panics, that is an outcome too, and a failed one.
//!
//! A [`shard`] is the part of a sweep that one machine simulates.

pub mod figure;
pub mod outcome;
pub mod picture;
pub mod plan;
pub mod resume;
mod runner;
pub mod shard;
pub mod slide;
pub mod statistics;
pub mod study;
pub mod summary;
pub mod table;
pub mod text;

use std::path::Path;

use clustersim_report::ReportError;
use clustersim_report::files::write_whole;
use clustersim_report::tables::study::{allocation, fragmentation};

pub use outcome::Outcome;
pub use plan::{Sweep, Variation};
pub use runner::{Finished, STACK, SweepError, run, run_shard, simulate, simulate_with};
pub use summary::SweepSummary;

/// The outcomes of a complete sweep.
pub struct SweepResults<'s> {
    pub sweep: &'s Sweep,
    /// The build of the program that simulated it, as given to [`run`].
    pub build: String,
    /// By variation, then by seed.
    pub outcomes: Vec<Outcome>,
}

impl SweepResults<'_> {
    /// The outcomes of one variation.
    pub fn outcomes_of(&self, variation: usize) -> &[Outcome] {
        let seeds = self.sweep.seeds.count as usize;
        &self.outcomes[variation * seeds..(variation + 1) * seeds]
    }
}

/// Writes `sweep.csv`, `sweep.png` and `summary.json`, and for studies of the scheduler also
/// `allocation.csv` and `fragmentation.csv`. Last, it removes the sweep from the resume file.
pub fn write_all(results: &SweepResults, summary: &SweepSummary, dir: &Path, plots: bool) -> Result<(), ReportError> {
    write_whole(dir, "sweep.csv", |path| std::fs::write(path, table::csv(results)))?;
    let studies = study::rows(results);
    if !studies.is_empty() {
        write_whole(dir, "allocation.csv", |path| std::fs::write(path, allocation(&studies)))?;
        write_whole(dir, "fragmentation.csv", |path| std::fs::write(path, fragmentation(&studies)))?;
    }
    if plots {
        let canvas = study::picture(results).unwrap_or_else(|| picture::draw(summary));
        write_whole(dir, "sweep.png", |path| canvas.save(path))?;
    }
    write_whole(dir, "summary.json", |path| std::fs::write(path, summary.json()))?;
    resume::finish(dir, results.sweep, &results.build)
}
