//! The waits of a trace, and the decisions of an external policy.

use std::io;
use std::path::Path;

use clustersim_analysis::batch::BatchPods;
use clustersim_simulator::engine::external_policy::DECISIONS_FILE;

use super::{Rows, elapsed};
use crate::{Exporter, Report};

/// The first row has all pods, and no queue.
pub(super) fn waits(report: &Report, rows: &mut Rows) -> io::Result<()> {
    let Some(pods) = BatchPods::of(&report.model) else { return Ok(()) };
    let queues = pods.queues.iter().map(|(queue, waits)| (queue.as_str(), waits));
    for (queue, waits) in [("", &pods.waits)].into_iter().chain(queues) {
        let [median, p95, longest] = [50, 95, 100].map(|percent| elapsed(waits.percentile(percent)));
        rows.row([queue, &waits.0.len().to_string(), &elapsed(waits.mean()), &median, &p95, &longest])?;
    }
    Ok(())
}

pub(super) struct Decisions;

impl Exporter for Decisions {
    fn file(&self) -> &'static str {
        DECISIONS_FILE
    }

    fn applies(&self, report: &Report) -> bool {
        !report.model.record.decisions.is_empty()
    }

    fn export(&self, report: &Report, path: &Path) -> io::Result<()> {
        std::fs::write(path, &report.model.record.decisions)
    }
}
