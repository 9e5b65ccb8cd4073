//! The values of all metrics in one run. The shards of a sweep save these types.

use clustersim_base::{SortedMap, Time};
use serde::{Deserialize, Serialize};

use super::{HarmKind, Metric, Millionths, Rule, Source};
use crate::Analysis;
use crate::origin::Origin;
use crate::recovery::Recovery;

/// All that the figures of a run need. Times are whole microseconds, which JSON keeps exactly.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Readings {
    pub recovery: Vec<RecoveryRow>,
    /// The requests to each Service.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub requests: Vec<ServiceRequests>,
    /// Only for a run with a cloud.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fleet: Option<FleetFigures>,
    /// The values of the other metrics, by the name of the metric and then by subject. A value
    /// about the whole run has an empty subject. The shards of versions up to 0.5.0 have none.
    #[serde(default, skip_serializing_if = "SortedMap::is_empty")]
    pub(super) values: SortedMap<String, SortedMap<String, Option<Millionths>>>,
}

impl AsRef<Readings> for Readings {
    fn as_ref(&self) -> &Readings {
        self
    }
}

/// The last row of `cost.csv`. All but `pods_moved` are millionths of their units.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct FleetFigures {
    pub cost: Option<u64>,
    pub node_hours: u64,
    pub pods_moved: u64,
    pub pending: u64,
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

impl Readings {
    pub fn new(analysis: &Analysis) -> Readings {
        let micros = |nanos: u128| u64::try_from(nanos / 1_000).unwrap_or(u64::MAX);
        let row = |row: &Recovery| {
            let after = |at: Option<Time>| at.map(|at| micros(u128::from(at.since(row.at).nanos())));
            let source = source(analysis, row.origin);
            RecoveryRow {
                fault: if let Source::Fault(fault) = source { fault } else { 0 },
                description: description(analysis, row.origin),
                drawn: matches!(source, Source::Drawn(_)),
                step: if let Source::Step(step) = source { Some(step) } else { None },
                autoscaler: source == Source::Autoscaler,
                workload: row.workload.map(|workload| analysis.model.workload_name(workload)),
                detected: after(row.detected),
                evicted: after(row.evicted),
                evicted_last: after(row.evicted_last),
                replaced: after(row.replaced),
                ready_again: after(row.ready_again),
                unavailable: micros(row.unavailable),
                down: micros(u128::from(row.down.nanos())),
            }
        };
        let steps =
            analysis.other_losses.iter().filter(|row| matches!(row.origin, Origin::Step(_) | Origin::Autoscaler));
        let steps = steps.filter(|row| row.workload.is_some());
        Readings {
            recovery: added_up(analysis.recovery.iter().chain(steps).map(row)),
            requests: requests(analysis),
            fleet: analysis.fleet.as_ref().map(|fleet| fleet.total()).map(|total| FleetFigures {
                cost: total.cost().map(|dollars| (dollars * 1e6).round() as u64),
                node_hours: (total.bill.node_hours * 1e6).round() as u64,
                pods_moved: total.pods_moved,
                pending: micros(total.pending_time.nanos().into()),
            }),
            values: values(analysis),
        }
    }

    /// Removes the values of these metrics.
    pub fn forget(&mut self, metrics: &[Metric]) {
        for metric in metrics {
            self.values.remove(metric.name());
        }
    }
}

fn values(analysis: &Analysis) -> SortedMap<String, SortedMap<String, Option<Millionths>>> {
    let mut values: SortedMap<String, SortedMap<_, _>> = SortedMap::new();
    let mut add = |metric: Metric, subject, value| {
        values.entry(metric.name().to_owned()).or_default().insert(subject, value);
    };
    for metric in Metric::listed() {
        if let Rule::Result(measure) | Rule::Detail(measure) | Rule::Total(measure) = metric.row().rule {
            let mut found = Vec::new();
            measure(analysis, &mut found);
            for (subject, value) in found {
                add(metric, subject.unwrap_or_default(), value);
            }
        }
    }
    for (&(kind, ref subject), measure) in &analysis.measures().all {
        // The duration of a Job is of interest even if it is no harm.
        let counts = (measure.is_harm || kind == HarmKind::JobSeconds) && measure.amount.value > 0.0;
        if counts && matches!(kind.row().rule, Rule::Harm) {
            add(Metric::Harm(kind), subject.clone(), Some((measure.amount.value * 1e6).round() as Millionths));
        }
    }
    values
}

/// What the names of figures call a fault or step.
pub(super) fn source(analysis: &Analysis, origin: Origin) -> Source {
    let faults = analysis.model.faults();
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
fn description(analysis: &Analysis, origin: Origin) -> String {
    if let Source::Drawn(drawn) = source(analysis, origin) {
        drawn
    } else {
        analysis.model.description(origin).to_owned()
    }
}

/// The requests to each Service. Faults that were drawn together count as one.
fn requests(analysis: &Analysis) -> Vec<ServiceRequests> {
    let of = |service: usize| {
        let mut failed: Vec<Failed> = Vec::new();
        for row in analysis.losses() {
            let Some(failures) = row.requests.filter(|failures| failures.service == service) else { continue };
            let source = source(analysis, row.origin);
            match failed.iter_mut().find(|failed| failed.source == source) {
                Some(sum) => sum.requests += failures.requests,
                None => failed.push(Failed {
                    source,
                    description: description(analysis, row.origin),
                    requests: failures.requests,
                }),
            }
        }
        ServiceRequests { service: analysis.model.service_name(service), failed }
    };
    (0..analysis.model.traffic.len()).map(of).collect()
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
