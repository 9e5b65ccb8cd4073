//! What a sweep keeps of each run.

use clustersim_analysis::origin::Origin;
use clustersim_base::SortedMap;
use clustersim_report::Report;
use clustersim_simulator::engine::record::Record;
use serde::{Deserialize, Serialize};

use super::figure::Source;
use super::study::Study;

/// The results of a run. Times are whole microseconds, which JSON keeps exactly.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Outcome {
    /// Empty if the simulator panicked.
    pub digest: String,
    /// Broken invariants, or the message of the simulator's panic.
    pub violations: Vec<String>,
    pub expectations: Vec<ExpectationResult>,
    /// Steps that failed or had not ended, each with its reason.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<String>,
    pub recovery: Vec<RecoveryRow>,
    /// The requests to each Service.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub requests: Vec<ServiceRequests>,
    /// The results of a run of the scheduler alone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub study: Option<Study>,
    /// Only for a run with a cloud.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fleet: Option<FleetFigures>,
}

/// The last row of `cost.csv`. All but `pods_moved` are millionths of their units.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct FleetFigures {
    pub cost: Option<u64>,
    pub node_hours: u64,
    pub pods_moved: u64,
    pub pending: u64,
}

/// The result of an expectation.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ExpectationResult {
    pub description: String,
    pub held: bool,
    pub seen: String,
}

/// A row of `recovery.csv`. Times are microseconds since the fault or step began.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RecoveryRow {
    /// The number of the fault in order of time, from 0, without faults drawn at random. Those have
    /// 0.
    pub fault: usize,
    pub description: String,
    /// The row is the sum over all faults that were drawn at random from one entry of the scenario.
    /// Their number depends on the seed, so only the sum of their damage is kept.
    pub drawn: bool,
    /// The number of the step in the scenario, from 0, if the row is that of a step.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step: Option<u32>,
    /// Whether the row is that of the removals of nodes by an autoscaler.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub autoscaler: bool,
    pub workload: Option<String>,
    pub detected: Option<u64>,
    pub evicted: Option<u64>,
    pub evicted_last: Option<u64>,
    pub replaced: Option<u64>,
    pub ready_again: Option<u64>,
    /// Pod-microseconds.
    pub unavailable: u64,
    pub down: u64,
}

/// The requests to one Service.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ServiceRequests {
    pub service: String,
    pub failed: Vec<Failed>,
}

/// Requests that failed because of one fault or step.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Failed {
    pub source: Source,
    pub description: String,
    pub requests: u64,
}

impl Outcome {
    pub fn from_record(record: &Record) -> Outcome {
        let report = Report::new(record);
        let micros = |nanos: u128| u64::try_from(nanos / 1_000).unwrap_or(u64::MAX);
        let row = |row: &clustersim_report::Recovery| {
            let after = |at: Option<clustersim_base::Time>| at.map(|at| micros(u128::from(at.since(row.at).nanos())));
            let source = source(&report, row.origin);
            RecoveryRow {
                fault: if let Source::Fault(fault) = source { fault } else { 0 },
                description: description(&report, row.origin),
                drawn: matches!(source, Source::Drawn(_)),
                step: if let Source::Step(step) = source { Some(step) } else { None },
                autoscaler: source == Source::Autoscaler,
                workload: row.workload.map(|workload| report.model.workload_name(workload)),
                detected: after(row.detected),
                evicted: after(row.evicted),
                evicted_last: after(row.evicted_last),
                replaced: after(row.replaced),
                ready_again: after(row.ready_again),
                unavailable: micros(row.unavailable),
                down: micros(u128::from(row.down.nanos())),
            }
        };
        let steps = report.other_losses.iter().filter(|row| matches!(row.origin, Origin::Step(_) | Origin::Autoscaler));
        let steps = steps.filter(|row| row.workload.is_some());
        let verdict = |verdict: &clustersim_simulator::engine::record::Verdict| ExpectationResult {
            description: verdict.description.to_string(),
            held: verdict.held,
            seen: verdict.seen.to_string(),
        };
        Outcome {
            digest: record.digest.to_string(),
            violations: record.violations.iter().map(|violation| violation.to_string()).collect(),
            expectations: record.expectations.iter().map(verdict).collect(),
            steps: record
                .broken_steps()
                .map(|(step, happened)| format!("{} {happened}: {}", step.description, step.reason))
                .collect(),
            recovery: added_up(report.recovery.iter().chain(steps).map(row)),
            requests: requests(&report),
            study: record.study.as_ref().map(Study::from_results),
            fleet: report.fleet.as_ref().map(|fleet| fleet.total()).map(|total| FleetFigures {
                cost: total.cost().map(|dollars| (dollars * 1e6).round() as u64),
                node_hours: (total.bill.node_hours * 1e6).round() as u64,
                pods_moved: total.pods_moved,
                pending: micros(total.pending_time.nanos().into()),
            }),
        }
    }

    /// The outcome of a run in which the simulator panicked.
    pub fn panicked(words: &str) -> Outcome {
        let violations = vec![format!("the simulator panicked: {words}")];
        let (expectations, steps, recovery, requests) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        Outcome { digest: String::new(), violations, expectations, steps, recovery, requests, study: None, fleet: None }
    }

    /// Whether all expectations and invariants held, and all steps ended.
    pub fn held(&self) -> bool {
        self.violations.is_empty() && self.steps.is_empty() && self.expectations.iter().all(|verdict| verdict.held)
    }
}

/// What a sweep calls a fault or step.
fn source(report: &Report, origin: Origin) -> Source {
    let faults = report.model.faults();
    match origin {
        Origin::Fault(fault) => match &faults[fault].drawn {
            Some(drawn) => Source::Drawn(drawn.to_string()),
            None => Source::Fault(faults[..fault].iter().filter(|fault| fault.drawn.is_none()).count()),
        },
        Origin::Start => Source::Start,
        Origin::Step(step) => Source::Step(step),
        Origin::Autoscaler => Source::Autoscaler,
        Origin::Client(_) => Source::Client,
        Origin::Load(_) => Source::Load,
        Origin::Behaviour => Source::Behaviour,
        Origin::Unknown => Source::Unknown,
    }
}

/// The description of a fault or step; that of their entry for faults drawn at random.
fn description(report: &Report, origin: Origin) -> String {
    if let Source::Drawn(drawn) = source(report, origin) { drawn } else { report.model.description(origin).to_owned() }
}

/// The requests to each Service. Faults that were drawn together count as one.
fn requests(report: &Report) -> Vec<ServiceRequests> {
    let of = |service: usize| {
        let mut failed: Vec<Failed> = Vec::new();
        for row in report.losses() {
            let Some(failures) = row.requests.filter(|failures| failures.service == service) else { continue };
            let source = source(report, row.origin);
            match failed.iter_mut().find(|failed| failed.source == source) {
                Some(sum) => sum.requests += failures.requests,
                None => failed.push(Failed {
                    source,
                    description: description(report, row.origin),
                    requests: failures.requests,
                }),
            }
        }
        ServiceRequests { service: report.model.service_name(service), failed }
    };
    (0..report.model.traffic.len()).map(of).collect()
}

/// Merges the rows of faults that were drawn together into one per workload.
fn added_up(rows: impl Iterator<Item = RecoveryRow>) -> Vec<RecoveryRow> {
    let mut all: Vec<RecoveryRow> = Vec::new();
    let mut places = SortedMap::new();
    for row in rows {
        if !row.drawn {
            all.push(row);
            continue;
        }
        let place = *places.entry((row.description.clone(), row.workload.clone())).or_insert(all.len());
        match all.get_mut(place) {
            Some(sum) => {
                sum.unavailable += row.unavailable;
                sum.down += row.down;
            }
            None => all.push(RecoveryRow {
                detected: None,
                evicted: None,
                evicted_last: None,
                replaced: None,
                ready_again: None,
                ..row
            }),
        }
    }
    all
}
