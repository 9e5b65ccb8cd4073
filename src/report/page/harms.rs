//! The lanes at the top of the timeline, which show when the harms of the headline happened.

use clustersim_analysis::harms::Measure;
use clustersim_analysis::metrics::HarmKind;
use clustersim_base::{Duration, Order, Set, Time};

use super::{Detail, Item, ItemId, Lane, Look, Millis, Page};
use crate::Report;
use crate::answer::{self, Answer, Harm};
use crate::model::PodState;

/// The harms of the headline get a lane each: the gravest, and a change that did not finish.
pub fn add(report: &Report, answer: &Answer, page: &mut Page) {
    let mut lanes = Vec::new();
    for harm in answer.harms.first().into_iter().chain(answer::later_blockage(answer)) {
        let sentence = answer::sentence(report, harm);
        let mut item = Item::new(format!("harm/{}", lanes.len() + 1), "Harm", sentence.clone());
        let mut end = Millis(0);
        for (from, until) in times(report, harm) {
            let [from, until] = [from, until].map(|at| Millis::between(report.model.start, at.min(report.model.end)));
            // An instant needs some width, also at the end of the run.
            let from = Millis(from.0.min(page.end.0.saturating_sub(1)));
            item.enter(from.max(end), Look::Harm);
            end = Millis(until.0.max(from.0 + 1)).max(end);
            item.enter(end, Look::Absent);
        }
        let cause = answer::cause(report, answer, harm).map(|cause| format!("Cause: {cause}"));
        let limit = matches!(harm.kind, HarmKind::MissedRuns | HarmKind::LateRuns)
            .then(|| "The lane marks only the first three runs.".to_owned());
        item.detail = Some(Box::new(Detail {
            conclusion: Vec::from_iter([sentence].into_iter().chain(cause).chain(limit)),
            ..Detail::default()
        }));
        lanes.push(Lane::of_item(ItemId(page.items.len()), &item));
        page.items.push(item);
    }
    page.lanes.splice(..0, lanes);
}

/// The periods of a harm, or the instants of its cases, in order of time.
fn times(report: &Report, harm: &Harm) -> Vec<(Time, Time)> {
    let end = report.model.end;
    let measure = &harm.measure;
    let span = |part: &Measure, from: Time| (from, if part.lasts { end } else { part.until.unwrap_or(from) });
    let mut times = of_objects(report, harm);
    if times.is_empty() {
        times.extend(measure.periods.iter().filter_map(|period| Some(span(period, period.from?))));
        times.extend(measure.cases.iter().filter(|(at, _)| *at != Time::NEVER).map(|(at, _)| span(measure, *at)));
    }
    if times.is_empty() {
        let (from, until) = span(measure, measure.from.unwrap_or(end));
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
