//! A metric of one object, fault or step, and its value in a run.

use clustersim_base::SortedSet;
use serde::{Deserialize, Serialize};

use super::{Metric, Millionths, ONE, Readings, RecoveryRow, Rule};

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
    /// A workload, a Service, a node or a component. `None` if the figure belongs to the source
    /// itself.
    pub subject: Option<String>,
    pub metric: Metric,
}

/// The result of one run for a figure.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Observation {
    Value(Millionths),
    /// The figure was due, and did not happen: a rollout got stuck, for example.
    Never,
    /// The run has no such figure: a fault has spared the workload, for example.
    Absent,
}

impl Observation {
    pub fn value(self) -> Option<Millionths> {
        if let Observation::Value(value) = self { Some(value) } else { None }
    }
}

impl Metric {
    /// Its plain name, with that of the workload or Service.
    pub fn label_of(self, subject: Option<&str>) -> String {
        let label = self.row().label;
        match subject {
            _ if self.is_total() => label.replace("{}", subject.unwrap_or_default()),
            Some(subject) => format!("{subject} {label}"),
            None => label.to_owned(),
        }
    }
}

impl Figure {
    /// `fault1.default/web.ready_again_after`, `all.default/web.latency_p99`, `counts.pods`.
    pub fn name(&self) -> String {
        if self.metric.is_total() {
            return self.metric.name().replace("{}", self.subject.as_deref().unwrap_or_default());
        }
        let subject = self.subject.as_ref().map_or_else(String::new, |subject| format!("{subject}."));
        format!("{}.{subject}{}", self.source.name(), self.metric.name())
    }

    /// The same for people: `power loss of worker-3: default/web ready again`.
    pub fn label(&self, runs: &[impl AsRef<Readings>]) -> String {
        let label = self.metric.label_of(self.subject.as_deref());
        if self.metric.is_total() || self.source == Source::All {
            return label;
        }
        format!("{}: {label}", self.source_words(runs))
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

    /// The value in one run. `None` if it did not happen. A workload that the fault hurt only in
    /// other runs lost nothing in this one, which counts as zero, not as missing.
    pub fn value_in(&self, run: &Readings) -> Option<Millionths> {
        let rows = run.recovery.iter().filter(|row| self.is_of(row));
        let own_row = || rows.clone().find(|row| row.workload == self.subject);
        match self.metric.row().rule {
            Rule::Detection => rows.filter_map(|row| row.detected).min(),
            Rule::SinceFault(time) => time(own_row()?),
            Rule::Loss(amount) => match own_row() {
                Some(row) => Some(amount(row)),
                None if self.source == Source::Autoscaler => run.fleet.map(|_| 0),
                None => rows.clone().next().map(|_| 0),
            },
            Rule::FailedRequests => self.failed_requests(run),
            Rule::Fleet(total) => total(run.fleet.as_ref()?),
            Rule::Result(_) | Rule::Detail(_) | Rule::Total(_) | Rule::Harm | Rule::UnlistedHarm => {
                let subject = self.subject.as_deref().unwrap_or_default();
                let found = run.values.get(self.metric.name()).and_then(|values| values.get(subject));
                // A run without any values has panicked, so it shows nothing.
                let is_zero = self.metric.is_zero_if_absent() && !run.values.is_empty();
                found.copied().unwrap_or(is_zero.then_some(0))
            }
        }
    }

    /// Like [`Figure::value_in`], with the meaning of a missing value. A brief fault needs no
    /// detection and no eviction, so only the recovery from it is due.
    pub fn observed_in(&self, run: &Readings) -> Observation {
        if let Some(value) = self.value_in(run) {
            return Observation::Value(value);
        }
        let is_due = if self.metric == Metric::ReadyAgain {
            run.recovery.iter().any(|row| self.is_of(row) && row.workload == self.subject && row.unavailable > 0)
        } else {
            let subject = self.subject.as_deref().unwrap_or_default();
            run.values.get(self.metric.name()).is_some_and(|values| values.contains_key(subject))
        };
        if is_due { Observation::Never } else { self.metric.if_absent() }
    }

    /// Whether the run lacks a value that was due: not if the fault has spared the workload.
    pub fn is_overdue_in(&self, run: &Readings) -> bool {
        let is_hit = || run.recovery.iter().any(|row| self.is_of(row) && row.workload == self.subject);
        let is_spared = matches!(self.metric.row().rule, Rule::SinceFault(_)) && !is_hit();
        self.value_in(run).is_none() && !is_spared
    }

    /// `None` if the run had no requests to this Service.
    fn failed_requests(&self, run: &Readings) -> Option<Millionths> {
        let requests = run.requests.iter().find(|requests| Some(&requests.service) == self.subject.as_ref())?;
        let ours = requests.failed.iter().filter(|failed| self.source == Source::All || failed.source == self.source);
        Some(ours.map(|failed| failed.requests).sum::<u64>() * ONE)
    }

    /// The description of the figure's fault or step, from the first run that has it.
    pub fn source_words<'r>(&self, runs: &'r [impl AsRef<Readings>]) -> &'r str {
        if self.source == Source::All {
            return "";
        }
        let mut rows = runs.iter().flat_map(|run| &run.as_ref().recovery);
        if let Some(row) = rows.find(|row| self.is_of(row)) {
            return &row.description;
        }
        let requests = runs.iter().flat_map(|run| &run.as_ref().requests);
        let mut failed = requests.flat_map(|requests| &requests.failed);
        failed.find(|failed| failed.source == self.source).map_or("", |failed| &failed.description)
    }
}

/// All figures that at least one of the runs has: those of cost and recovery, then those of failed
/// requests, then the other results, and last the totals.
pub fn figures(runs: &[impl AsRef<Readings>]) -> Vec<Figure> {
    let mut groups: [SortedSet<Figure>; 2] = Default::default();
    let mut others = SortedSet::new();
    for run in runs.iter().map(AsRef::as_ref) {
        add_recovery(run, &mut groups[0]);
        for of in &run.requests {
            let figure = |source| Figure { source, subject: Some(of.service.clone()), metric: Metric::FailedRequests };
            groups[1].insert(figure(Source::All));
            groups[1].extend(of.failed.iter().map(|failed| figure(failed.source.clone())));
        }
        for (name, values) in &run.values {
            let Some(metric) = Metric::named(name) else { continue };
            // The columns of `sweep.csv` that are older than these keep their places.
            let is_newer = Metric::NEWER.contains(&metric);
            others.extend(values.keys().map(|it| (total_order(metric, it), is_newer, metric, it.as_str())));
        }
    }
    let mut all = Vec::from_iter(groups.into_iter().flatten());
    for (_, _, metric, subject) in others {
        all.push(Figure { source: Source::All, subject: (!subject.is_empty()).then(|| subject.to_owned()), metric });
    }
    all
}

/// Totals come after all other figures. Those of one Service, load or container stay together.
fn total_order(metric: Metric, subject: &str) -> Option<(Metric, Option<u64>, &str)> {
    let group = |metric: Metric| metric.name().split('.').next();
    let first_of_group = Metric::listed().find(|first| first.is_total() && group(*first) == group(metric))?;
    Some((first_of_group, subject.parse().ok(), subject))
}

fn add_recovery(run: &Readings, figures: &mut SortedSet<Figure>) {
    if run.fleet.is_some() {
        let of_fleet = Metric::OWN.iter().filter(|metric| metric.is_of_fleet());
        figures.extend(of_fleet.map(|metric| Figure { source: Source::All, subject: None, metric: *metric }));
    }
    for row in &run.recovery {
        let source = match row.step {
            Some(step) => Source::Step(step),
            None if row.autoscaler => Source::Autoscaler,
            None if row.drawn => Source::Drawn(row.description.clone()),
            None => Source::Fault(row.fault),
        };
        let is_fault = matches!(source, Source::Fault(_));
        for metric in Metric::OWN.iter().copied() {
            let applies = match metric.row().rule {
                Rule::Detection => is_fault,
                // A step evicts and replaces pods by design, so only what was missing counts.
                Rule::SinceFault(_) if row.step.is_some() => metric == Metric::ReadyAgain,
                Rule::SinceFault(_) => is_fault && row.workload.is_some(),
                Rule::Loss(_) => row.workload.is_some(),
                Rule::FailedRequests | Rule::Fleet(_) | Rule::Result(_) | Rule::Detail(_) | Rule::Total(_) => false,
                Rule::Harm | Rule::UnlistedHarm => false,
            };
            if applies {
                let subject = if metric == Metric::Detected { None } else { row.workload.clone() };
                figures.insert(Figure { source: source.clone(), subject, metric });
            }
        }
    }
}
