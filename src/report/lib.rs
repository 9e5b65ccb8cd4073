//! Reports: turns a [`Record`] into CSV, JSON, PNG and text. Reports depend on nothing but the
//! record, so they can be written again from a saved one (`sim report`).
//!
//! [`write_all`] writes all files of a run into a folder. Each file is written completely or not at
//! all ([`files`]). It contains no wall-clock time, host name or path, so the same record always
//! gives the same bytes. Times are seconds since the start of the run, truncated to microseconds by
//! integer arithmetic.
//!
//! The modules form three layers. Each uses only those before it.
//!
//! 1. [`model`] reads the facts once and builds timelines.
//! 2. Findings that several outputs share: [`origin`] and [`causes`] of facts, [`failures`] of
//!    requests, the [`deciding`] settings, [`recovery`], [`jobs`], [`fleet`], [`waiting`] pods and
//!    others. [`Report`] holds those that every run needs.
//!    The [`answer`] has the verdict and the harms.
//! 3. The outputs:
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
pub mod availability;
#[doc(hidden)]
pub mod causes;
#[doc(hidden)]
pub mod chains;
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
pub mod fleet;
#[doc(hidden)]
pub mod folder;
#[doc(hidden)]
pub mod jobs;
#[doc(hidden)]
pub mod kubectl;
#[doc(hidden)]
pub mod model;
#[doc(hidden)]
pub mod origin;
mod overload;
#[doc(hidden)]
pub mod page;
#[doc(hidden)]
pub mod picture;
#[doc(hidden)]
pub mod recovery;
#[doc(hidden)]
pub mod saved;
#[doc(hidden)]
pub mod sheet;
#[doc(hidden)]
pub mod story;
#[doc(hidden)]
pub mod summary;
#[doc(hidden)]
pub mod tables;
#[doc(hidden)]
pub mod timeline;
mod transfers;
mod updates;
pub mod waiting;
mod window;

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
use clustersim_base::words::count;
use clustersim_base::{Duration, Order};
use clustersim_simulator::engine::record::{HostResults, Record, RecordKind, Results, Sample};
#[doc(hidden)]
pub use failures::{Unexplained, unexplained};
pub use files::ReportError;
pub use model::Model;
pub use recovery::Recovery;
pub use saved::{read, save};
pub use window::Window;

/// The tables that grow fastest with the number of pods.
pub const LARGE_TABLES: [&str; 2] = ["pods.csv", "events.csv"];

/// Which files of a run are written.
#[derive(Clone, Copy)]
pub struct Selection {
    pub plots: bool,
    /// Whether to write the [`LARGE_TABLES`].
    pub large_tables: bool,
    /// Whether each table gets a Parquet file. No effect without the feature `parquet`.
    pub parquet: bool,
}

/// The data that all exporters read.
pub struct Report<'r> {
    pub model: Model<'r>,
    /// The time that pictures and tables show: the whole run, unless it is narrowed.
    pub window: Window,
    /// What each fault did, in the order of faults and workloads.
    pub recovery: Vec<Recovery>,
    /// What steps did, and the failed requests that are in no row of `recovery`.
    pub other_losses: Vec<Recovery>,
    /// In order of creation.
    pub jobs: Vec<jobs::Job<'r>>,
    pub clients: Clients<'r>,
    /// `None` if the run had no cloud.
    pub fleet: Option<fleet::Fleet<'r>>,
}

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
}

impl<'r> Report<'r> {
    /// Whether the run had a Kubernetes cluster, and not etcd alone.
    pub fn has_nodes(&self) -> bool {
        !self.model.nodes.is_empty() || self.fleet.is_some()
    }

    /// `6 nodes`, or `3 to 9 nodes` if a cloud changed their number.
    pub fn size(&self) -> String {
        let Some(fleet) = &self.fleet else { return count(self.model.nodes.len(), "node") };
        match fleet.points.iter().map(|point| point.bill.nodes).min().filter(|least| *least < fleet.peak) {
            Some(least) => format!("{least} to {} nodes", fleet.peak),
            None => count(fleet.peak, "node"),
        }
    }

    /// Whether the run had processes of a cluster: Kubernetes, or etcd alone. False if only the
    /// scheduler or a Docker host was simulated.
    pub fn has_cluster(&self) -> bool {
        matches!(self.model.record.kind(), RecordKind::Cluster)
    }

    /// The results of a run of a Docker host without Kubernetes.
    pub fn docker(&self) -> Option<&'r HostResults> {
        self.model.record.docker.as_ref()
    }

    /// The results of a run that simulated only the scheduler.
    pub fn study(&self) -> Option<&'r Results> {
        self.model.record.study.as_ref()
    }

    /// Whether the scenario had clients that used etcd directly.
    pub fn has_clients(&self) -> bool {
        !self.clients.buckets.is_empty() || !self.clients.operations.is_empty()
    }

    /// The duration of the run.
    pub fn duration(&self) -> Duration {
        self.model.end.since(self.model.start)
    }

    /// Whether the window is only a part of the run.
    pub fn is_part(&self) -> bool {
        self.window != Window { start: self.model.start, end: self.model.end }
    }

    /// The samples in the window.
    pub fn samples(&self) -> &'r [Sample] {
        self.window.slice(&self.model.record.samples, |sample| sample.at)
    }

    /// All losses, in the order of their faults and steps.
    pub fn losses(&self) -> Vec<&Recovery> {
        let mut losses: Vec<&Recovery> = self.recovery.iter().chain(&self.other_losses).collect();
        losses.order_by_key(|row| row.origin);
        losses
    }

    pub fn new(record: &'r Record) -> Report<'r> {
        let model = Model::new(record);
        let recovery::Recoveries { faults: recovery, others: other_losses } = recovery::recoveries(&model);
        let jobs = jobs::all(&model);
        Report {
            window: Window { start: model.start, end: model.end },
            model,
            recovery,
            other_losses,
            jobs,
            clients: Clients::new(record),
            fleet: fleet::Fleet::new(record),
        }
    }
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

/// Writes all files of a run into `dir`, and creates the folder if necessary. `scenario_json` is
/// the scenario with all defaults and changes; it is saved unchanged.
pub fn write_all(record: &Record, scenario_json: &str, dir: &Path, plots: bool) -> Result<(), ReportError> {
    write_run(&Report::new(record), scenario_json, dir, Selection { plots, large_tables: true, parquet: false })
}

/// Like [`write_all`], for the selected files.
pub fn write_run(report: &Report, scenario_json: &str, dir: &Path, selection: Selection) -> Result<(), ReportError> {
    files::make_folder(dir)?;
    files::write_scenario(dir, "scenario.json", scenario_json)?;
    save(report.model.record, &dir.join(saved::FILE))?;
    for table in exporters(false).iter().filter_map(|exporter| exporter.file().strip_suffix(".csv")) {
        files::remove(dir, &format!("{table}.parquet"))?;
    }
    remove_windows(dir)?;
    if !selection.large_tables {
        LARGE_TABLES.iter().try_for_each(|table| files::remove(dir, table))?;
    }
    if !selection.plots {
        // Removes pictures of an earlier run, which would not match the new tables.
        files::remove(dir, page::FILE)?;
        for exporter in picture::exporters() {
            files::remove(dir, exporter.file())?;
        }
    }
    write_selected(report, dir, selection)
}

/// Writes the selected files that can be made from a saved record, for the window of the report:
/// tables, summary and pictures (`sim report`).
pub fn write_selected(report: &Report, dir: &Path, selection: Selection) -> Result<(), ReportError> {
    files::make_folder(dir)?;
    let mut selected = exporters(selection.plots);
    selected.retain(|exporter| selection.large_tables || !LARGE_TABLES.contains(&exporter.file()));
    selected.retain(|exporter| !report.is_part() || exporter.follows_window());
    for exporter in selected {
        if exporter.applies(report) {
            files::write_whole(dir, exporter.file(), |path| exporter.export(report, path))?;
            #[cfg(feature = "parquet")]
            if let Some(table) = exporter.file().strip_suffix(".csv").filter(|_| selection.parquet) {
                let csv = dir.join(exporter.file());
                files::write_whole(dir, &format!("{table}.parquet"), |path| tables::parquet::convert(&csv, path))?;
            }
        } else {
            // Removes the file of an earlier run.
            files::remove(dir, exporter.file())?;
        }
    }
    Ok(())
}

/// Removes the reports of windows that belong to an earlier run. Other files stay.
fn remove_windows(dir: &Path) -> Result<(), ReportError> {
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    let windows = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(Window::FOLDER));
    // A folder with a record is a run of its own.
    for folder in windows.map(|it| it.path()).filter(|it| it.is_dir() && !it.join(saved::FILE).exists()) {
        for exporter in exporters(true).iter().filter(|exporter| exporter.follows_window()) {
            files::remove(&folder, exporter.file())?;
            files::remove(&folder, &exporter.file().replace(".csv", ".parquet"))?;
        }
        // This fails if the folder has other files.
        let _ = std::fs::remove_dir(folder);
    }
    Ok(())
}

#[cfg(test)]
mod tests;
