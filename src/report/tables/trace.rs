//! The jobs and the waits of a trace, and the decisions of an external policy.

use std::io;
use std::path::Path;

use clustersim_analysis::batch::BatchPods;
use clustersim_simulator::engine::external_policy::DECISIONS_FILE;

use super::{Rows, elapsed, instant, perhaps};
use crate::{Exporter, Report};

/// The first row has all jobs, and no queue.
pub(super) fn waits(report: &Report, rows: &mut Rows) -> io::Result<()> {
    let Some(pods) = BatchPods::of(&report.model) else { return Ok(()) };
    let queues = pods.queues.iter().map(|(queue, waits)| (queue.as_str(), waits));
    for (queue, waits) in [("", &pods.waits)].into_iter().chain(queues) {
        let [median, p95, longest] = [50, 95, 100].map(|percent| elapsed(waits.percentile(percent)));
        rows.row([queue, &waits.0.len().to_string(), &elapsed(waits.mean()), &median, &p95, &longest])?;
    }
    Ok(())
}

pub(super) const JOBS: &str = "namespace,name,queue,pods,gpus,arrived,scheduled,ended,wait,recorded_wait,completion,\
                               slowdown,interruptions,goodput,flavors";

pub(super) fn has_jobs(report: &Report) -> bool {
    report.has_trace() || (!report.model.queued_jobs().is_empty() && BatchPods::of(&report.model).is_some())
}

pub(super) fn jobs(report: &Report, rows: &mut Rows) -> io::Result<()> {
    for job in BatchPods::of(&report.model).iter().flat_map(|pods| &pods.jobs) {
        rows.row([
            job.namespace.as_str(),
            &job.name,
            job.queue.as_deref().unwrap_or_default(),
            &job.pods.to_string(),
            &(job.gpu_milli as f64 / 1000.0).to_string(),
            &instant(report, job.arrived),
            &perhaps(report, job.bound),
            &perhaps(report, job.has_ended.then_some(job.until)),
            &elapsed(job.wait),
            &job.recorded_wait.map(elapsed).unwrap_or_default(),
            &elapsed(job.completion()),
            &format!("{:.3}", job.bounded_slowdown()),
            &job.interruptions.to_string(),
            &job.goodput().map(|share| format!("{share:.4}")).unwrap_or_default(),
            &job.flavors.join(" "),
        ])?;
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
