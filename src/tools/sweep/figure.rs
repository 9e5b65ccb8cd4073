//! The figures of a sweep: recovery times, lost pod-seconds and failed requests, each over all
//! runs.

use clustersim_base::SortedSet;
use serde::{Deserialize, Serialize};

use super::outcome::{Outcome, RecoveryRow};

/// What a figure belongs to, in the order of reports.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub enum Source {
    /// The whole run.
    All,
    /// The number of a fault in order of time, from 0, without faults drawn at random.
    Fault(usize),
    /// All faults that were drawn at random from one entry of the scenario: its description.
    Drawn(String),
    /// Before a Service answered its first request.
    Start,
    /// The number of a step in the scenario, from 0.
    Step(u32),
    /// The removals of nodes that an autoscaler chose.
    Autoscaler,
    /// No fault and no step is known.
    Unknown,
    /// The requests of the clients of `sim serve`.
    Client,
    /// The load, and its changes.
    Load,
    /// The behaviour of the pods themselves.
    Behaviour,
}

impl Source {
    /// The first part of a figure's name: `fault1`, `step2`.
    pub fn name(&self) -> String {
        match self {
            Source::All => "all".to_owned(),
            Source::Fault(fault) => format!("fault{}", fault + 1),
            Source::Drawn(drawn) => drawn.clone(),
            Source::Start => "start".to_owned(),
            Source::Step(step) => format!("step{}", u64::from(*step) + 1),
            Source::Autoscaler => "autoscaler".to_owned(),
            Source::Unknown => "unknown".to_owned(),
            Source::Client => "client".to_owned(),
            Source::Load => "load".to_owned(),
            Source::Behaviour => "behaviour".to_owned(),
        }
    }
}

/// A figure, such as the time until a workload was ready again.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Figure {
    pub source: Source,
    /// A workload or, for requests, a Service. `None` if the figure belongs to the fault itself.
    pub workload: Option<String>,
    pub what: What,
}

/// The columns of `recovery.csv` and `cost.csv`. Times count from the beginning of the fault or
/// step.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum What {
    Detected,
    Evicted,
    EvictedLast,
    Replaced,
    ReadyAgain,
    Unavailable,
    Down,
    FailedRequests,
    Cost,
    NodeHours,
    PodsMoved,
    Pending,
}

impl What {
    pub const ALL: [What; 12] = [
        What::Detected,
        What::Evicted,
        What::EvictedLast,
        What::Replaced,
        What::ReadyAgain,
        What::Unavailable,
        What::Down,
        What::FailedRequests,
        What::Cost,
        What::NodeHours,
        What::PodsMoved,
        What::Pending,
    ];
    /// The figures of a run with a cloud.
    pub const OF_FLEET: [What; 4] = [What::Cost, What::NodeHours, What::PodsMoved, What::Pending];

    pub fn name(self) -> &'static str {
        match self {
            What::Detected => "detected_after",
            What::Evicted => "evicted_after",
            What::EvictedLast => "evicted_last_after",
            What::Replaced => "replaced_after",
            What::ReadyAgain => "ready_again_after",
            What::Unavailable => "unavailable_seconds",
            What::Down => "down_seconds",
            What::FailedRequests => "failed_requests",
            What::Cost => "cost",
            What::NodeHours => "node_hours",
            What::PodsMoved => "pods_moved",
            What::Pending => "pending_pod_seconds",
        }
    }

    pub fn words(self) -> &'static str {
        match self {
            What::Detected => "detected",
            What::Evicted => "first pod evicted",
            What::EvictedLast => "last pod evicted",
            What::Replaced => "replaced",
            What::ReadyAgain => "ready again",
            What::Unavailable => "missing pods",
            What::Down => "without any pod",
            What::FailedRequests => "failed requests",
            What::Cost => "cost",
            What::NodeHours => "node hours",
            What::PodsMoved => "pods moved",
            What::Pending => "pods without a node",
        }
    }

    pub fn unit(self) -> &'static str {
        match self {
            What::Pending | What::Unavailable => "pod-seconds",
            What::FailedRequests => "requests",
            What::Cost => "dollars",
            What::NodeHours => "node hours",
            What::PodsMoved => "pods",
            What::Detected | What::Evicted | What::EvictedLast | What::Replaced | What::ReadyAgain | What::Down => {
                "seconds"
            }
        }
    }

    /// Whether the value is a time that counts from the beginning of the fault or step.
    pub fn is_since_fault(self) -> bool {
        matches!(self, What::Detected | What::Evicted | What::EvictedLast | What::Replaced | What::ReadyAgain)
    }

    pub fn is_count(self) -> bool {
        matches!(self, What::FailedRequests | What::PodsMoved)
    }

    /// The digits after the point in texts.
    pub fn digits(self) -> usize {
        if matches!(self, What::Cost | What::NodeHours) { 2 } else { 1 }
    }

    /// A value in millionths of the unit, as text: `351.3`, or `22` for requests.
    pub fn shown(self, millionths: u64) -> String {
        if self.is_count() && millionths.is_multiple_of(1_000_000) {
            return (millionths / 1_000_000).to_string();
        }
        format!("{:.*}", self.digits(), millionths as f64 / 1e6)
    }
}

const OF_WORKLOADS: [What; 6] =
    [What::Evicted, What::EvictedLast, What::Replaced, What::ReadyAgain, What::Unavailable, What::Down];
/// A step evicts and replaces pods by design, so only what was missing counts.
const OF_STEPS: [What; 3] = [What::ReadyAgain, What::Unavailable, What::Down];

impl Figure {
    /// `fault1.default/web.ready_again_after`, `step2.default/web.failed_requests`.
    pub fn name(&self) -> String {
        let workload = self.workload.as_ref().map_or_else(String::new, |workload| format!("{workload}."));
        format!("{}.{workload}{}", self.source.name(), self.what.name())
    }

    fn is_of(&self, row: &RecoveryRow) -> bool {
        match &self.source {
            Source::Fault(fault) => !row.drawn && !row.autoscaler && row.step.is_none() && row.fault == *fault,
            Source::Drawn(drawn) => row.drawn && row.description == *drawn,
            Source::Step(step) => row.step == Some(*step),
            Source::Autoscaler => row.autoscaler,
            Source::All | Source::Start | Source::Unknown | Source::Client | Source::Load | Source::Behaviour => false,
        }
    }

    /// The value of a figure in one run, in millionths of its unit. A workload that the fault hurt
    /// only in other runs lost nothing in this one, which counts as zero, not as missing.
    pub fn value_in(&self, outcome: &Outcome) -> Option<u64> {
        let rows = outcome.recovery.iter().filter(|row| self.is_of(row));
        let row = rows.clone().find(|row| row.workload == self.workload);
        let lost = |of: fn(&RecoveryRow) -> u64| match row {
            Some(row) => Some(of(row)),
            None if self.source == Source::Autoscaler => outcome.fleet.map(|_| 0),
            None => rows.clone().next().map(|_| 0),
        };
        match self.what {
            What::Detected => rows.filter_map(|row| row.detected).min(),
            What::Evicted => row?.evicted,
            What::EvictedLast => row?.evicted_last,
            What::Replaced => row?.replaced,
            What::ReadyAgain => row?.ready_again,
            What::Unavailable => lost(|row| row.unavailable),
            What::Down => lost(|row| row.down),
            What::FailedRequests => self.failed_requests(outcome),
            What::Cost => outcome.fleet?.cost,
            What::NodeHours => Some(outcome.fleet?.node_hours),
            What::PodsMoved => Some(outcome.fleet?.pods_moved * 1_000_000),
            What::Pending => Some(outcome.fleet?.pending),
        }
    }

    /// `None` if the run had no requests to this Service.
    fn failed_requests(&self, outcome: &Outcome) -> Option<u64> {
        let requests = outcome.requests.iter().find(|requests| Some(&requests.service) == self.workload.as_ref())?;
        let ours = requests.failed.iter().filter(|failed| self.source == Source::All || failed.source == self.source);
        Some(ours.map(|failed| failed.requests).sum::<u64>() * 1_000_000)
    }

    /// The description of the figure's fault or step, from the first run that has it.
    pub fn source_words<'o>(&self, outcomes: &'o [Outcome]) -> &'o str {
        let mut rows = outcomes.iter().flat_map(|outcome| &outcome.recovery);
        if let Some(row) = rows.find(|row| self.is_of(row)) {
            return &row.description;
        }
        let requests = outcomes.iter().flat_map(|outcome| &outcome.requests);
        let mut failed = requests.flat_map(|requests| &requests.failed);
        failed.find(|failed| failed.source == self.source).map_or("", |failed| &failed.description)
    }
}

/// All figures that at least one run has: by fault and workload, then those of requests.
pub fn figures(outcomes: &[Outcome]) -> Vec<Figure> {
    let mut figures = recovery_figures(outcomes);
    let mut requests = SortedSet::new();
    for of in outcomes.iter().flat_map(|outcome| &outcome.requests) {
        let figure = |source| Figure { source, workload: Some(of.service.clone()), what: What::FailedRequests };
        requests.insert(figure(Source::All));
        requests.extend(of.failed.iter().map(|failed| figure(failed.source.clone())));
    }
    figures.extend(requests);
    figures
}

/// The figures about the cost of nodes and the recovery of workloads.
pub fn recovery_figures(outcomes: &[Outcome]) -> Vec<Figure> {
    let mut figures = SortedSet::new();
    if outcomes.iter().any(|outcome| outcome.fleet.is_some()) {
        figures.extend(What::OF_FLEET.map(|what| Figure { source: Source::All, workload: None, what }));
    }
    for row in outcomes.iter().flat_map(|outcome| &outcome.recovery) {
        let source = match row.step {
            Some(step) => Source::Step(step),
            None if row.autoscaler => Source::Autoscaler,
            None if row.drawn => Source::Drawn(row.description.clone()),
            None => Source::Fault(row.fault),
        };
        let figure = |workload: Option<String>, what| Figure { source: source.clone(), workload, what };
        if row.drawn || row.autoscaler {
            if row.workload.is_some() {
                figures.extend([What::Unavailable, What::Down].map(|what| figure(row.workload.clone(), what)));
            }
            continue;
        }
        if row.step.is_some() {
            figures.extend(OF_STEPS.map(|what| figure(row.workload.clone(), what)));
            continue;
        }
        figures.insert(figure(None, What::Detected));
        if row.workload.is_some() {
            figures.extend(OF_WORKLOADS.map(|what| figure(row.workload.clone(), what)));
        }
    }
    figures.into_iter().collect()
}
