//! Reports: turns a [`Record`] into CSV, JSON, PNG, SVG and text. Reports depend on nothing but
//! the record, so they can be written again from a saved one (`sim report`).
//!
//! [`write_all`] writes all files of a run into a folder. Each file is written completely or not at
//! all ([`files`]). It contains no wall-clock time, host name or path, so the same record always
//! gives the same bytes. Times are seconds since the start of the run, truncated to microseconds by
//! integer arithmetic.
//!
//! This crate only words and draws. The crate `analysis` finds the figures, the harms and their
//! causes, and a [`Report`] holds them. [`answer`], [`failures`], [`deciding`] and [`waiting`] have
//! the sentences that several outputs share.
//!
//! | module | output |
//! | --- | --- |
//! | [`tables`] | the CSV files |
//! | [`story`] | what happened to one object, and why |
//! | [`summary`] | the summary on the terminal, and `summary.json` |
//! | [`picture`] | the pictures |
//! | [`kubectl`] | what kubectl would print; takes objects as JSON, not a record |
//! | [`page`] | `report.html` |
//! | [`saved`] | the record itself |
//!
//! To add a file, write an [`Exporter`] and list it in [`exporters`].

#[doc(hidden)]
pub mod answer;
#[doc(hidden)]
pub mod audit;
#[doc(hidden)]
pub mod clients;
#[doc(hidden)]
pub mod deciding;
#[doc(hidden)]
pub mod events;
#[doc(hidden)]
pub mod failures;
pub mod files;
#[doc(hidden)]
pub mod folder;
#[doc(hidden)]
pub mod kubectl;
mod measured;
mod overload;
#[doc(hidden)]
pub mod page;
#[doc(hidden)]
pub mod picture;
mod run_folder;
#[doc(hidden)]
pub mod saved;
#[doc(hidden)]
pub use clustersim_bulk::sheet;
#[doc(hidden)]
pub mod story;
#[doc(hidden)]
pub mod summary;
#[doc(hidden)]
pub mod tables;
#[doc(hidden)]
pub mod timeline;
mod times;
mod transfers;
mod updates;
pub mod waiting;

/// The summary on the terminal.
pub mod text {
    pub use clustersim_base::words::some_of as listed;

    pub use crate::summary::summary;
}

#[cfg(test)]
mod synthetic;

use std::io;
use std::path::Path;

pub use clients::Clients;
/// The data that all exporters read.
pub use clustersim_analysis::Analysis as Report;
pub use clustersim_analysis::Window;
#[doc(hidden)]
pub use clustersim_analysis::{availability, buckets, causes, chains, fleet, jobs, model, origin, recovery};
use clustersim_base::words::count;
use clustersim_objects::Kind;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::reasons::StepRole;
use clustersim_simulator::engine::record::HostResults;
#[doc(hidden)]
pub use failures::{Unexplained, unexplained};
pub use files::ReportError;
pub use model::Model;
pub use recovery::Recovery;
pub use run_folder::{LARGE_TABLES, Selection, write_all, write_run, write_selected};
#[doc(hidden)]
pub use run_folder::{SCENARIO_FILE, WINDOW_FOLDER, save_run};
pub use saved::{read, save};

/// A file of the output folder.
pub trait Exporter {
    /// The name of the file.
    fn file(&self) -> &'static str;

    /// Whether the run has data for this file. If not, the file is not written.
    fn applies(&self, _: &Report) -> bool {
        true
    }

    /// Whether the file can show a part of a run.
    fn follows_window(&self) -> bool {
        false
    }

    /// Writes the file to `path`, where no file exists yet.
    fn export(&self, report: &Report, path: &Path) -> io::Result<()>;

    /// The names of the file, and of its copies in other formats.
    #[doc(hidden)]
    fn files(&self) -> Vec<String> {
        vec![self.file().to_owned()]
    }

    /// Writes all these files into a folder.
    #[doc(hidden)]
    fn write(&self, report: &Report, dir: &Path) -> Result<(), ReportError> {
        folder::write(dir, self.file(), |path| self.export(report, path))
    }
}

/// `6 nodes`, or `3 to 9 nodes` if a cloud changed their number.
fn size(report: &Report) -> String {
    let (least, most) = match &report.fleet {
        Some(fleet) => (fleet.points.iter().map(|point| point.bill.nodes).min().unwrap_or(fleet.peak), fleet.peak),
        None => size_with_replacements(report),
    };
    if least < most { format!("{least} to {most} nodes") } else { count(most, "node") }
}

/// The number of nodes at the end, and the highest one. A node and its replacement are not two.
fn size_with_replacements(report: &Report) -> (usize, usize) {
    let all = report.model.nodes.len();
    let mut present: usize = 0;
    let mut most = 0;
    for entry in report.model.record.notable_entries() {
        if matches!(&entry.fact.subject, Subject::Object(key) if key.kind() == Kind::Node) {
            present += usize::from(matches!(entry.fact.what, What::Created { .. }));
            present = present.saturating_sub(usize::from(matches!(entry.fact.what, What::Removed { .. })));
            most = most.max(present);
        }
    }
    let has_replacements = most < all && report.model.steps.iter().any(|step| step.role == StepRole::Drain);
    if has_replacements && present > 0 { (present, most) } else { (all, all) }
}

/// `2 Docker hosts`, or one with this article.
fn docker_hosts(results: &HostResults, article: &str) -> String {
    match results.hosts.len() {
        0 | 1 => format!("{article} Docker host"),
        hosts => count(hosts, "Docker host"),
    }
}

/// All exporters, in the order in which their files are written.
pub fn exporters(plots: bool) -> Vec<Box<dyn Exporter>> {
    let mut all = tables::exporters();
    all.push(Box::new(summary::json::SummaryFile));
    if plots {
        all.extend(picture::exporters());
        all.push(Box::new(page::PageFile));
    }
    all
}

#[cfg(test)]
mod tests;
