//! The part of `summary.json` about workloads: requests, Jobs, containers that ended, and pods that
//! were missing at the end. Times are in seconds since the start.

use clustersim_base::Time;
use serde::Serialize;

use super::restarts;
use crate::Report;
use crate::jobs::JobResult;
use crate::model::path_name;

#[derive(Serialize)]
pub(super) struct Workloads<'r> {
    /// The requests of `traffic`, per Service.
    requests: Vec<Requests>,
    jobs: Jobs<'r>,
    /// Runs of CronJobs without a Job within a minute after their scheduled time.
    missed_runs: Vec<MissedRuns>,
    /// Workloads whose containers ended without a fault of the scenario.
    restarts: Vec<Restarts<'r>>,
    /// Pods that kubelets evicted.
    evictions: Vec<Evictions<'r>>,
    /// Roll-outs that were not finished at the end.
    unfinished_rollouts: Vec<Rollout<'r>>,
    /// Pods that were not available at the end, grouped by workload and reason.
    waiting_pods: Vec<WaitingPods<'r>>,
}

#[derive(Serialize)]
struct Requests {
    service: String,
    sent: u64,
    ok: u64,
    refused: u64,
    reset: u64,
    timed_out: u64,
}

#[derive(Serialize)]
struct Jobs<'r> {
    complete: usize,
    /// Neither finished nor deleted.
    unfinished: usize,
    failed: Vec<FailedJob<'r>>,
}

#[derive(Serialize)]
struct FailedJob<'r> {
    job: String,
    at: f64,
    reason: &'r str,
    attempts: u64,
    /// `null` if no container failed.
    exit_code: Option<i32>,
}

#[derive(Serialize)]
struct MissedRuns {
    cron_job: String,
    runs: u64,
    /// The scheduled times of the first ones.
    first: Vec<f64>,
}

#[derive(Serialize)]
struct Restarts<'r> {
    workload: String,
    restarts: u64,
    /// Before the last restart.
    exit_code: Option<i32>,
    oom_kills: u64,
    /// Of the first container that was killed; `null` if there is none.
    memory_limit: Option<&'r str>,
}

#[derive(Serialize)]
struct Evictions<'r> {
    node: &'r str,
    pods: u64,
    /// `memory`, ...
    lacked: &'r str,
}

#[derive(Serialize)]
struct Rollout<'r> {
    workload: String,
    progress: &'r str,
}

#[derive(Serialize)]
struct WaitingPods<'r> {
    /// `null` for pods without a controller.
    workload: Option<String>,
    pods: u64,
    /// `null` if they were never created.
    first: Option<String>,
    state: &'r str,
    reason: &'r str,
    since: Option<f64>,
}

/// `instant` converts a time.
pub(super) fn workloads<'r>(report: &Report<'r>, instant: &impl Fn(Time) -> f64) -> Workloads<'r> {
    let model = &report.model;
    let ending = &model.record.ending;
    let requests = model.traffic.iter().map(|traffic| Requests {
        service: path_name(traffic.service),
        sent: traffic.sum(|bucket| bucket.sent),
        ok: traffic.sum(|bucket| bucket.ok),
        refused: traffic.sum(|bucket| bucket.refused),
        reset: traffic.sum(|bucket| bucket.reset),
        timed_out: traffic.sum(|bucket| bucket.timeout),
    });
    let restarts = restarts::by_workload(model).into_iter().map(|(workload, it)| Restarts {
        workload: path_name(workload),
        restarts: it.restarts,
        exit_code: it.exit_code,
        oom_kills: it.oom_kills,
        memory_limit: Some(it.memory_limit).filter(|limit| !limit.is_empty()),
    });
    let evictions = restarts::evictions(model).into_iter();
    let missed_runs = ending.missed_runs.iter().map(|missed| MissedRuns {
        cron_job: path_name(&missed.cron_job),
        runs: missed.runs,
        first: missed.first.iter().map(|at| instant(*at)).collect(),
    });
    let rollouts = ending.rollouts.iter();
    let waiting = ending.waiting.iter().map(|group| WaitingPods {
        workload: group.workload.as_ref().map(path_name),
        pods: group.pods,
        first: group.first.as_ref().map(path_name),
        state: &group.state,
        reason: &group.reason,
        since: group.since.map(instant),
    });
    Workloads {
        requests: requests.collect(),
        jobs: jobs(report, instant),
        missed_runs: missed_runs.collect(),
        restarts: restarts.collect(),
        evictions: evictions.map(|(node, it)| Evictions { node, pods: it.pods, lacked: it.resource }).collect(),
        unfinished_rollouts: rollouts
            .map(|rollout| Rollout { workload: path_name(&rollout.workload), progress: &rollout.progress })
            .collect(),
        waiting_pods: waiting.collect(),
    }
}

fn jobs<'r>(report: &Report<'r>, instant: &impl Fn(Time) -> f64) -> Jobs<'r> {
    let with = |result| report.jobs.iter().filter(move |job| job.end.map(|end| end.result) == result);
    let failed = with(Some(JobResult::Failed)).filter_map(|job| {
        let end = job.end?;
        let (attempts, exit_code) = (job.attempts, job.exit_code);
        Some(FailedJob { job: path_name(job.key), at: instant(end.at), reason: end.reason, attempts, exit_code })
    });
    Jobs { complete: with(Some(JobResult::Complete)).count(), unfinished: with(None).count(), failed: failed.collect() }
}
