//! The fact and the time at which a page opens.

use clustersim_base::{Duration, Order};

use super::{FactNumber, Interest, Millis, reasons};
use crate::Report;
use crate::answer::{Answer, Scope};

/// Failed requests count from the beginning of their second.
const SECOND: Duration = Duration::from_secs(1);

/// The answer about all the time that interests the reader, unless it is that of the whole run.
pub fn own_answer(report: &Report, interest: Interest) -> Option<Answer> {
    let scope = Scope { since: interest.since, is_live: interest.live.is_some() };
    (scope != Scope::default()).then(|| Answer::new(report, scope))
}

/// A live page leads with the harms since the latest fault, if there are any.
pub fn recent_answer(report: &Report, interest: Interest) -> Option<Answer> {
    let fault = report.model.faults().last().filter(|_| interest.live.is_some())?;
    let mut recent = Answer::new(report, Scope { since: fault.at, is_live: true });
    recent.harms.order_by_key(|harm| harm.measure.from.is_some_and(|from| from + SECOND < fault.at));
    (!recent.harms.is_empty()).then_some(recent)
}

/// The fact of the gravest harm that interests the reader, and a time at which the map shows it.
pub fn find(report: &Report, answer: &Answer, interest: Interest) -> Option<(FactNumber, Millis)> {
    let model = &report.model;
    let shown = || answer.all().filter(|harm| harm.measure.fact.or(harm.measure.note).is_some());
    let harm = shown().find(|harm| interest.workloads.contains(&harm.subject)).or_else(|| shown().next())?;
    let measure = &harm.measure;
    let began = harm.telling_fact(model).map(|fact| model.record.facts[fact].at).or(measure.from)?;
    // A little later, the other pods with the same fate have followed.
    let seconds = harm.seconds().filter(|_| measure.pods.is_some()).unwrap_or(0.0);
    let at = began + Duration::from_millis((seconds * 500.0).min(1000.0) as u64);
    Some((reasons::fact_of(model, harm)?, Millis::between(model.start, at.min(model.end))))
}
