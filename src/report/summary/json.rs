//! `summary.json`: the results of a run for programs. `format` is 1. New fields may be added, but
//! none is removed or changed.

use std::io;
use std::path::Path;

use clustersim_analysis::metrics::{Readings, figures};
use clustersim_base::{Duration, SortedMap, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::fact::What;
use clustersim_simulator::engine::record;
use serde::Serialize;
use serde_json::Value;

use super::json_workloads::{self, Workloads};
use super::{json_docker, study};
use crate::fleet::Fleet;
use crate::model::path_name;
use crate::{Exporter, Report};

#[derive(Serialize)]
struct Summary<'r> {
    format: u32,
    name: &'r str,
    seed: u64,
    digest: String,
    /// Virtual time in seconds.
    duration: f64,
    held: bool,
    /// The verdict and the harms. Absent if only the scheduler was simulated.
    #[serde(skip_serializing_if = "Option::is_none")]
    answer: Option<Value>,
    /// In the order in which they began.
    faults: Vec<Fault<'r>>,
    expectations: Vec<Expectation<'r>>,
    /// Violated invariants.
    violations: Vec<&'r str>,
    /// What faults did.
    recovery: Vec<Recovery<'r>>,
    /// What steps did, and requests that failed without a fault or step; only if there are any.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    disruptions: Vec<Recovery<'r>>,
    /// Steps that had begun but not ended when the run ended; only if there are any.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    unfinished_steps: Vec<UnfinishedStep<'r>>,
    /// Steps that failed; only if there are any.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    failed_steps: Vec<UnfinishedStep<'r>>,
    /// When each step began and ended; at most [`MOST_STEPS`], and only if there are any.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    steps: Vec<Step<'r>>,
    /// What the run assumed, because the scenario does not say it; only if there is anything.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    assumptions: Vec<&'r str>,
    /// The expectations that held only during the boot; only if there are any.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
    /// The settings that decided about a harm; only if there are any.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    settings: Vec<Value>,
    /// The value of each figure, by its name in sweeps and baselines. `null` if it did not happen.
    metrics: SortedMap<String, Option<f64>>,
    counts: Counts,
    /// `null` if the scenario has no etcd clients.
    clients: Option<ClientFigures>,
    #[serde(flatten)]
    workloads: Workloads<'r>,
    /// Only for runs that simulated the scheduler alone.
    #[serde(skip_serializing_if = "Option::is_none")]
    study: Option<study::Figures<'r>>,
    /// Only for runs of a Docker host without Kubernetes.
    #[serde(skip_serializing_if = "Option::is_none")]
    docker: Option<Value>,
    /// Only for runs of a Compose project.
    #[serde(flatten)]
    project: Option<Value>,
    /// Only for runs with a cloud.
    #[serde(skip_serializing_if = "Option::is_none")]
    cost: Option<serde_json::Value>,
    /// Only with `--advise`.
    #[serde(skip_serializing_if = "Option::is_none")]
    advice: Option<&'r record::advice::Advice>,
}

/// The results of the operations of etcd clients. Latencies and gaps are in seconds, and `null` if
/// no history was recorded.
#[derive(Serialize)]
struct ClientFigures {
    operations: u64,
    ok: u64,
    failed: u64,
    unknown: u64,
    p50: Option<f64>,
    p99: Option<f64>,
    longest_write_gap: Option<f64>,
}

/// Times are in seconds since the start. `until` is `null` if the fault lasted to the end of the
/// run or had no duration.
#[derive(Serialize)]
struct Fault<'r> {
    description: &'r str,
    kind: &'r str,
    target: Vec<&'r str>,
    at: f64,
    until: Option<f64>,
}

#[derive(Serialize)]
struct Expectation<'r> {
    description: &'r str,
    /// `null` if the run ended before the expectation could be checked.
    held: Option<bool>,
    seen: &'r str,
}

#[derive(Serialize)]
struct UnfinishedStep<'r> {
    description: &'r str,
    at: f64,
    reason: &'r str,
    may_fail: bool,
}

/// `ended` is `null` if the step had not ended.
#[derive(Serialize)]
struct Step<'r> {
    description: &'r str,
    began: f64,
    ended: Option<f64>,
}

/// A trace has a step for each of its pods.
const MOST_STEPS: usize = 1_000;

/// The columns of `recovery.csv` and `disruptions.csv`. Times are `null` if it never happened. The
/// columns from `service` on are those of clients.
#[derive(Serialize)]
struct Recovery<'r> {
    fault: &'r str,
    target: Vec<&'r str>,
    at: f64,
    workload: Option<String>,
    detected: Option<f64>,
    evicted: Option<f64>,
    evicted_last: Option<f64>,
    replaced: Option<f64>,
    ready_again: Option<f64>,
    unavailable_seconds: f64,
    down_seconds: f64,
    service: Option<String>,
    failed_requests: u64,
    first_failed: Option<f64>,
    last_failed: Option<f64>,
    worst_second: Option<f64>,
    failed_in_worst_second: u64,
}

#[derive(Serialize)]
struct Counts {
    events: u64,
    messages: u64,
    revisions: u64,
    facts: usize,
    pods: usize,
    nodes: usize,
    /// The renewals of Leases and unchanged node statuses that were not simulated.
    counted_renewals: u64,
}

/// Writes `summary.json`.
pub struct SummaryFile;

impl Exporter for SummaryFile {
    fn file(&self) -> &'static str {
        "summary.json"
    }

    fn export(&self, report: &Report, path: &Path) -> io::Result<()> {
        std::fs::write(path, json(report))
    }
}

/// The text of `summary.json`, which `--json` prints.
pub fn json(report: &Report) -> String {
    let model = &report.model;
    let record = model.record;
    let instant = |at: Time| seconds(u128::from(at.since(model.start).nanos()));
    let losses = |losses: &'_ [crate::Recovery]| {
        let rows = losses.iter().map(|row| {
            let requests = row.requests.as_ref();
            let (fault, target) = model.kind_and_targets(row.origin);
            Recovery {
                fault,
                target,
                at: instant(row.at),
                workload: row.workload.map(|workload| model.workload_name(workload)),
                detected: row.detected.map(instant),
                evicted: row.evicted.map(instant),
                evicted_last: row.evicted_last.map(instant),
                replaced: row.replaced.map(instant),
                ready_again: row.ready_again.map(instant),
                unavailable_seconds: seconds(row.unavailable),
                down_seconds: seconds(u128::from(row.down.nanos())),
                service: requests.map(|failed| model.service_name(failed.service)),
                failed_requests: row.failed_requests(),
                first_failed: requests.map(|failed| instant(failed.first)),
                last_failed: requests.map(|failed| instant(failed.last)),
                worst_second: requests.map(|failed| instant(failed.worst)),
                failed_in_worst_second: requests.map_or(0, |failed| failed.most),
            }
        });
        rows.collect::<Vec<_>>()
    };
    let summary = Summary {
        format: 1,
        name: &record.scenario.name,
        seed: record.scenario.seed,
        digest: record.digest.to_string(),
        duration: seconds(u128::from(report.duration().nanos())),
        held: record.held(),
        answer: report.study().is_none().then(|| crate::answer::words::json(report, report.answer())),
        faults: model
            .faults()
            .iter()
            .map(|fault| Fault {
                description: &fault.description,
                kind: &fault.kind,
                target: fault.targets.iter().map(|target| target.as_str()).collect(),
                at: instant(fault.at),
                until: fault.until.map(instant),
            })
            .collect(),
        expectations: record
            .expectations
            .iter()
            .map(|verdict| Expectation {
                description: &verdict.description,
                held: verdict.reached.then_some(verdict.held),
                seen: &verdict.seen,
            })
            .collect(),
        violations: record.violations.iter().map(|violation| violation.as_str()).collect(),
        recovery: losses(&report.recovery),
        disruptions: losses(&report.other_losses),
        unfinished_steps: steps(&record.unfinished, &instant),
        failed_steps: steps(&record.failed_steps, &instant),
        steps: times_of_steps(record, &instant),
        assumptions: record.assumptions.iter().map(|assumption| assumption.as_str()).collect(),
        warnings: super::boot_warnings(record).collect(),
        settings: report.answer().settings.iter().map(|setting| crate::deciding::json(record, setting)).collect(),
        metrics: metrics(report),
        counts: Counts {
            events: record.counts.events,
            messages: record.counts.messages,
            revisions: record.counts.revisions,
            counted_renewals: record.counts.counted_renewals,
            facts: record.facts.len(),
            pods: report.study().map_or(model.pods.len(), |study| study.placements.len()),
            nodes: report.study().map_or(model.nodes.len(), |study| study.nodes as usize),
        },
        clients: report.has_clients().then(|| client_figures(report)),
        workloads: json_workloads::workloads(report, &instant),
        study: report.study().map(study::figures),
        docker: report.docker().map(json_docker::hosts),
        project: json_docker::project(record),
        cost: report.fleet.as_ref().map(cost),
        advice: record.advice.as_ref(),
    };
    let mut text = serde_json::to_string_pretty(&summary).expect("numbers and text can be written");
    text.push('\n');
    text
}

fn steps<'r>(steps: &'r [record::UnfinishedStep], instant: &impl Fn(Time) -> f64) -> Vec<UnfinishedStep<'r>> {
    let step = |step: &'r record::UnfinishedStep| UnfinishedStep {
        description: &step.description,
        at: instant(step.at),
        reason: &step.reason,
        may_fail: step.may_fail,
    };
    steps.iter().map(step).collect()
}

fn metrics(report: &Report) -> SortedMap<String, Option<f64>> {
    let readings = Readings::new(report);
    let value = |millionths: u64| millionths as f64 / 1e6;
    figures(&[&readings]).iter().map(|figure| (figure.name(), figure.value_in(&readings).map(value))).collect()
}

fn times_of_steps<'r>(record: &'r record::Record, instant: &impl Fn(Time) -> f64) -> Vec<Step<'r>> {
    let ends: SortedMap<u32, Time> = record.step_ends().collect();
    let began = record.notable_entries().filter_map(|entry| match &entry.fact.what {
        What::StepBegan { step, description, .. } => {
            let ended = ends.get(step).map(|end| instant(*end));
            Some(Step { description, began: instant(entry.at), ended })
        }
        _ => None,
    });
    began.take(MOST_STEPS).collect()
}

fn client_figures(report: &Report) -> ClientFigures {
    let clients = &report.clients;
    let span = |duration: Duration| seconds(u128::from(duration.nanos()));
    ClientFigures {
        operations: clients.sum(|bucket| bucket.sent),
        ok: clients.sum(|bucket| bucket.ok),
        failed: clients.sum(|bucket| bucket.refused),
        unknown: clients.sum(|bucket| bucket.timeout),
        p50: clients.p50.map(span),
        p99: clients.p99.map(span),
        longest_write_gap: clients.longest_write_gap.map(|(_, gap)| span(gap)),
    }
}

/// Seconds for JSON, truncated to microseconds. A single division gives the same bits on every
/// machine (IEEE 754), and so the same text.
fn seconds(nanos: u128) -> f64 {
    (nanos / 1_000) as f64 / 1e6
}

/// The field `cost`. An unknown cost is `null`.
fn cost(fleet: &Fleet) -> Value {
    let (first, total) = (&fleet.points[0], fleet.total());
    let round = |number: f64| (number * 1e6).round() / 1e6;
    let moved = |(key, pods): &(&Key, u64)| serde_json::json!({ "kind": key.kind().name(), "workload": path_name(key), "pods": pods });
    serde_json::json!({
        "dollars": total.cost().map(round),
        "hourly_at_start": first.hourly_cost(),
        "hourly_at_end": total.hourly_cost(),
        "node_hours": round(total.bill.node_hours),
        "nodes_at_start": first.bill.nodes,
        "nodes_at_peak": fleet.peak,
        "nodes_at_end": total.bill.nodes,
        "nodes_without_price": total.bill.unpriced,
        "pods_moved": total.pods_moved,
        "moved": fleet.moved.iter().map(moved).collect::<Value>(),
        "pending_pod_seconds": round(total.pending_time.as_secs_f64()),
        "longest_pending": round(fleet.longest_pending.as_secs_f64()),
        "failed_requests": total.failed_requests,
    })
}
