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
mod run_folder;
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
pub use run_folder::{LARGE_TABLES, Selection, write_all, write_run, write_selected};
#[doc(hidden)]
pub use run_folder::{SCENARIO_FILE, save_run};
pub use saved::{read, save};
pub use window::Window;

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

#[cfg(test)]
mod tests;
