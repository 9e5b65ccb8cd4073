//! Runs many seeds of one scenario, and of variations of it, on all cores, and computes statistics.
//!
//! A [`Sweep`] lists the runs: every variation (all combinations of the varied values) with every
//! seed. [`run`] simulates the runs that are not finished yet and appends each result to the
//! [`resume`] file. [`SweepResults`] holds the outcomes in the order of the sweep, and all files
//! are made from it alone. So the files don't depend on the number of threads, on the order in
//! which runs end, or on interruptions. They hold no wall time and no host name.
//!
//! A run keeps no record, only its [`Outcome`]: digest, results of expectations, and metrics.
//! If the simulator panics, that is an outcome too, and a failed one.
//!
//! A [`shard`] is the part of a sweep that one machine simulates.

pub mod outcome;
mod page;
pub mod picture;
pub mod plan;
pub mod resume;
mod runner;
mod settings;
pub mod shard;
pub mod slide;
pub mod statistics;
pub mod study;
pub mod summary;
pub mod table;
pub mod text;

use std::path::Path;

use clustersim_analysis::metrics::{self, Figure};
use clustersim_canvas::Canvas;
use clustersim_report::ReportError;
use clustersim_report::folder::{self, pictures};
use clustersim_report::tables::study::{allocation, fragmentation};

use crate::{differences, options};

pub use outcome::Outcome;
pub use plan::{Sweep, Variation};
pub use runner::{Finished, SweepError, run, run_shard, with_seeds};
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
    /// The figures that at least one run has.
    pub fn figures(&self) -> Vec<Figure> {
        let mut figures = metrics::figures(&self.outcomes);
        figures.retain(|figure| !figure.metric.is_total());
        figures
    }

    /// The outcomes of one variation.
    pub fn outcomes_of(&self, variation: usize) -> &[Outcome] {
        let seeds = self.sweep.seeds.count as usize;
        &self.outcomes[variation * seeds..(variation + 1) * seeds]
    }
}

const TABLE: &str = "sweep.csv";
const ALLOCATION: &str = "allocation.csv";
const FRAGMENTATION: &str = "fragmentation.csv";
const SUMMARY: &str = "summary.json";
const PAGE: &str = "report.html";
const PICTURE: &str = "sweep.png";
const DIFFERENCES: &str = "differences.csv";
const PICTURE_OF_DIFFERENCES: &str = "differences.png";

/// The names of all files that [`write_all`] may change.
pub fn files(plots: bool) -> Vec<String> {
    let mut names =
        Vec::from([TABLE, ALLOCATION, FRAGMENTATION, DIFFERENCES, SUMMARY, PAGE, resume::FILE].map(str::to_owned));
    if plots {
        names.extend([PICTURE, PICTURE_OF_DIFFERENCES].into_iter().flat_map(pictures::files));
    }
    names
}

/// Writes `sweep.csv`, `sweep.png`, `report.html` and `summary.json`, the differences between
/// variations, and for studies of the scheduler also `allocation.csv` and `fragmentation.csv`.
/// Last, it removes the sweep from the resume file.
pub fn write_all(results: &SweepResults, summary: &SweepSummary, dir: &Path, plots: bool) -> Result<(), ReportError> {
    let mut written = vec![
        folder::write(dir, TABLE, |path| std::fs::write(path, table::csv(results))),
        folder::write(dir, SUMMARY, |path| std::fs::write(path, summary.json())),
    ];
    let studies = study::rows(results);
    if !studies.is_empty() {
        written.push(folder::write(dir, ALLOCATION, |path| std::fs::write(path, allocation(&studies))));
        written.push(folder::write(dir, FRAGMENTATION, |path| std::fs::write(path, fragmentation(&studies))));
    }
    let picture = plots.then(|| draw(results, summary));
    written.push(folder::write(dir, PAGE, |path| std::fs::write(path, page::html(summary, picture.as_ref()))));
    written.extend(picture.map(|canvas| pictures::write(dir, PICTURE, || canvas)));
    written.push(write_differences(summary, dir, plots));
    written.into_iter().collect::<Result<(), _>>()?;
    resume::finish(dir, results.sweep, &results.build)
}

fn draw(results: &SweepResults, summary: &SweepSummary) -> Canvas {
    if let Some(canvas) = study::picture(results) {
        return canvas;
    }
    if summary.variations.len() == 1 {
        return picture::draw(summary);
    }
    let about = format!(
        "{}  ·  seeds {} to {}  ·  {}",
        summary.name,
        summary.first_seed,
        summary.last_seed,
        summary.table.heading()
    );
    options::picture::draw(&summary.table, &about, settings::curves(results.sweep).as_ref())
}

fn write_differences(summary: &SweepSummary, dir: &Path, plots: bool) -> Result<(), ReportError> {
    let all = &summary.differences;
    pictures::remove(dir, PICTURE_OF_DIFFERENCES)?;
    if all.is_empty() {
        return folder::remove(dir, DIFFERENCES);
    }
    folder::write(dir, DIFFERENCES, |path| std::fs::write(path, differences::csv(all)?))?;
    if plots {
        pictures::write(dir, PICTURE_OF_DIFFERENCES, || differences::picture::draw(&summary.name, all))?;
    }
    Ok(())
}
