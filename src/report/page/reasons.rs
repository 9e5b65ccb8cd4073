//! The times of each harm, each with its own cause. A click on a lane leads to these.

use std::rc::Rc;

use clustersim_analysis::call_states;
use clustersim_analysis::metrics::HarmKind;
use clustersim_base::{Duration, Map, Order, Set, Time};

use super::{FactNumber, Millis, Reason};
use crate::Report;
use crate::answer::{self, Answer, Harm};
use crate::model::{Model, PodState};

/// The most times of all harms together, and the most that get their cause in words.
const MOST_REASONS: usize = 20_000;
const MOST_CAUSES: usize = 200;

/// The fact that explains a harm. The notes of Docker hosts are numbered after those of a cluster.
pub fn fact_of(model: &Model, harm: &Harm) -> Option<FactNumber> {
    let note = harm.measure.note.map(|note| model.record.facts.len() + note);
    harm.telling_fact(model).or(note).map(FactNumber)
}

/// The reasons of each harm and dip, in the order of the answer.
pub fn all(report: &Report, answer: &Answer) -> Vec<Vec<Reason>> {
    let mut search = Search { report, answer, causes: 0, requests: Map::default() };
    let mut all = Vec::new();
    let mut count = 0;
    for harm in answer.all() {
        if count >= MOST_REASONS {
            break;
        }
        let reasons = search.of(harm);
        count += reasons.len();
        all.push(reasons);
    }
    all
}

struct Search<'a, 'r> {
    report: &'a Report<'r>,
    answer: &'a Answer,
    /// The number of causes that were put into words so far.
    causes: usize,
    /// The states of the requests to each Service, by its position in the traffic of the model.
    requests: Map<usize, Rc<[call_states::State]>>,
}

impl Search<'_, '_> {
    /// In order of time.
    fn of(&mut self, harm: &Harm) -> Vec<Reason> {
        let periods = harm.periods(&self.report.model);
        if periods.is_empty() {
            let whole = self.reason(harm);
            return times(self.report, harm).into_iter().map(|time| self.during(time, &whole)).collect();
        }
        let states = self.states_of_requests(harm);
        let mut all = Vec::new();
        for period in &periods {
            let measure = &period.measure;
            let from = measure.from.unwrap_or(self.report.model.end);
            let until = if measure.lasts { self.report.model.end } else { measure.until.unwrap_or(from) };
            let reason = self.reason(period);
            for (time, fact) in parts(&self.report.model, period, (from, until), &states) {
                let own = fact.map(|fact| Reason {
                    fact: Some(FactNumber(fact)),
                    lines: reason.lines[..1].to_vec(),
                    ..reason
                });
                all.push(self.during(time, own.as_ref().unwrap_or(&reason)));
            }
        }
        all
    }

    /// A reason without its time.
    fn reason(&mut self, harm: &Harm) -> Reason {
        let mut lines = vec![answer::sentence(self.report, harm)];
        if self.causes < MOST_CAUSES {
            self.causes += 1;
            lines.extend(answer::cause(self.report, self.answer, harm).map(|cause| format!("Cause: {cause}")));
        }
        Reason { from: Millis(0), until: Millis(0), fact: fact_of(&self.report.model, harm), lines }
    }

    /// An instant gets some length, also at the end of the run.
    fn during(&self, (from, until): (Time, Time), reason: &Reason) -> Reason {
        let model = &self.report.model;
        let [from, until, end] = [from, until, model.end].map(|at| Millis::between(model.start, at.min(model.end)).0);
        let from = from.min(end.saturating_sub(1));
        Reason { from: Millis(from), until: Millis(until.max(from + 1)), ..reason.clone() }
    }

    /// Empty unless the harm is about the failed requests to a Service.
    fn states_of_requests(&mut self, harm: &Harm) -> Rc<[call_states::State]> {
        let model = &self.report.model;
        let service = harm.measure.object.as_ref().filter(|_| harm.kind == HarmKind::FailedRequests);
        let number = service.and_then(|key| model.traffic.binary_search_by_key(&key, |it| it.service).ok());
        let Some(number) = number else { return Rc::default() };
        let states = || call_states::of_requests(model, &model.traffic[number]).into();
        Rc::clone(self.requests.entry(number).or_insert_with(states))
    }
}

/// Splits a period of failed requests where their origin changes. A part has a fact if its origin
/// is not that of most failures in the period.
fn parts(
    model: &Model,
    period: &Harm,
    (from, until): (Time, Time),
    states: &[call_states::State],
) -> Vec<((Time, Time), Option<usize>)> {
    let usual = period.measure.origin(model);
    let within = &states[states.partition_point(|it| it.since < from)..states.partition_point(|it| it.since < until)];
    let mut all = Vec::new();
    let mut last = None;
    for state in within {
        let Some(fact) = state.fact else { continue };
        let origin = model.origin(fact);
        if last.replace(origin) == Some(origin) {
            continue;
        }
        let since = if all.is_empty() { from } else { state.since };
        if let Some(((_, end), _)) = all.last_mut() {
            *end = since;
        }
        all.push(((since, until), (origin != usual).then_some(fact)));
    }
    if all.is_empty() { vec![((from, until), None)] } else { all }
}

/// The times of a harm that is only counted, in order.
fn times(report: &Report, harm: &Harm) -> Vec<(Time, Time)> {
    let measure = &harm.measure;
    let span = |from: Time| (from, if measure.lasts { report.model.end } else { measure.until.unwrap_or(from) });
    let mut times = of_objects(report, harm);
    if times.is_empty() {
        times.extend(measure.cases.iter().filter(|(at, _)| *at != Time::NEVER).map(|(at, _)| span(*at)));
    }
    if times.is_empty() {
        let (from, until) = span(measure.from.unwrap_or(report.model.end));
        let length = Duration::from_millis((harm.seconds().unwrap_or(0.0) * 1000.0) as u64);
        times.push((from, until.max(from + length)));
    }
    times.order();
    times
}

/// The times of the step, the Jobs, the pods or the requests of a harm that is only counted.
fn of_objects(report: &Report, harm: &Harm) -> Vec<(Time, Time)> {
    let model = &report.model;
    let object = harm.measure.object.as_ref();
    let mut times = Vec::new();
    if let Some(step) = model.steps.iter().find(|step| Some(step.number) == harm.measure.step) {
        times.push((step.began, step.ended.unwrap_or(model.end)));
    } else if let HarmKind::MissedRuns | HarmKind::LateRuns = harm.kind {
        let missed = model.record.ending.missed_runs.iter().filter(|it| Some(&it.cron_job) == object);
        times.extend(missed.flat_map(|it| &it.first).map(|at| (*at, *at)));
    } else if harm.kind == HarmKind::JobSeconds {
        let jobs = report.jobs.iter().filter(|job| Some(job.cron_job.unwrap_or(job.key)) == object);
        times.extend(jobs.map(|job| (job.created, job.end.map_or(model.end, |end| end.at))));
    } else if harm.kind == HarmKind::WaitingPodSeconds {
        let waiting = Set::from_iter(harm.measure.cases.iter().map(|(_, pod)| pod));
        for pod in model.pods.iter().filter(|pod| waiting.contains(pod.key)) {
            times.extend(pod.times_in(model.end, PodState::waits));
        }
    } else if let (HarmKind::FailedRequests, Some(hosts)) = (harm.kind, report.docker()) {
        // The clock of a host begins at zero.
        let failed = hosts.requests.iter().filter(|it| it.container == *harm.subject).flat_map(|it| &it.failed);
        times.extend(
            failed.map(|(at, _)| model.start + at.since(Time::ZERO)).map(|at| (at, at + Duration::from_secs(1))),
        );
    }
    times
}
