//! Chooses the facts of a page, and gives each its sentence, cause and tone.

use clustersim_base::words::count;
use clustersim_base::words::grouped;
use clustersim_base::{SortedMap, Time};
use clustersim_objects::{Kind, Phase};
use clustersim_protocol::wire::fact::{Fact, Subject, What};
use clustersim_protocol::wire::reasons::Decision;
use clustersim_protocol::wire::scaling::Scaling;
use clustersim_simulator::engine::record::{Entry, Record};

use super::items::Items;
use super::{FactNumber, Line, Page, Tone};
use crate::causes::cause;
use crate::model::{Model, path_name, service_of, spans_days};
use crate::origin::Origin;
use crate::{Report, story, times};

/// No further fact is chosen beyond this number, but the chain of the last one is completed.
pub const MOST_FACTS: usize = 50_000;

pub fn number(record: &Record, entry: &Entry) -> FactNumber {
    FactNumber(record.facts.partition_point(|other| other.id < entry.id))
}

/// `linked` has the facts to which other parts of the page lead, the most important first. Requests
/// before `since` are left out.
pub fn add(report: &Report, items: &mut Items, linked: Vec<FactNumber>, since: Time, page: &mut Page) {
    let (model, record) = (items.model, items.model.record);
    let (wanted, all) = by_importance(report, items, since, page.has_all_pods);
    // The chosen facts have their causes here.
    let mut chosen: Vec<Option<Option<FactNumber>>> = vec![None; record.facts.len()];
    let mut count = 0;
    // The notes of Docker hosts are numbered after the facts of the cluster.
    for first in linked.into_iter().filter(|fact| fact.0 < record.facts.len()).chain(wanted) {
        let mut next = (count < MOST_FACTS).then_some(first);
        while let Some(fact) = next.filter(|fact| chosen[fact.0].is_none()) {
            next = cause(record, &record.facts[fact.0]).map(|it| number(record, it)).filter(|it| *it < fact);
            chosen[fact.0] = Some(next);
            count += 1;
        }
    }
    for (position, cause) in chosen.into_iter().enumerate() {
        let Some(cause) = cause else { continue };
        let entry = &record.facts[position];
        let item = match (&entry.fact.what, &entry.fact.subject) {
            (What::FaultInjected { fault, .. } | What::FaultEnded { fault, .. }, _) => {
                items.faults.get(model.fault_order(*fault)).copied()
            }
            (What::StepBegan { step, .. } | What::StepDone { step, .. } | What::StepFailed { step, .. }, _) => {
                items.steps.get(step).copied()
            }
            (_, Subject::Object(key)) => Some(items.subjects[position].unwrap_or_else(|| items.object(key))),
            (_, Subject::Actor(_) | Subject::Place(_) | Subject::Run) => items.subjects[position],
        };
        let failure = failed_requests(model, entry).or_else(|| failed_calls(entry));
        let mut text = failure.unwrap_or_else(|| story::sentence(record, entry));
        if let Some(why) = cause.is_none().then(|| story::own_end(record, entry)).flatten() {
            text = format!("{text}, because {why}");
        }
        let line = Line { at: Some(items.millis(entry.at)), ..Line::new(tone(&entry.fact), text) };
        page.facts.push(FactNumber(position), cause, item, line);
        page.facts.waits.extend(story::wait_before(record, entry).map(|wait| (FactNumber(position), wait)));
    }
    // `all` does not count calls.
    let count =
        page.facts.number.iter().filter(|fact| !matches!(record.facts[fact.0].fact.what, What::Calls(_))).count();
    if count < all {
        let [others, all] = [all - count, all].map(|facts| grouped(facts as u64));
        page.left_out.push(format!(
            "{others} of {all} state changes are not in this report. Faults, steps and their effects were chosen first, each \
             with all its causes. sim explain has the others"
        ));
    }
}

/// Counts all requests to a Service that failed in the second of a fact, as its lane does, and
/// names the call or the blockage behind those of the fact.
fn failed_requests(model: &Model, entry: &Entry) -> Option<String> {
    let What::Traffic { until, sent, ok, .. } = entry.fact.what else { return None };
    let own = sent.checked_sub(ok).filter(|failed| *failed > 0)?;
    let service = service_of(model.record, entry)?;
    let buckets = &model.traffic[model.traffic.binary_search_by_key(&service, |it| it.service).ok()?].buckets;
    let second = buckets.get(buckets.partition_point(|bucket| bucket.at < until))?;
    let mut text = format!(
        "{} to {} failed in the second from {}",
        count(second.failed() as usize, "request"),
        path_name(service),
        times::second(model.record, second.from())
    );
    if own < second.failed() {
        text += &format!(", {own} of them in this way");
    }
    let why = entry
        .fact
        .setback()
        .and_then(|it| it.call().map(ToString::to_string).or(it.blockage().map(ToString::to_string)));
    Some(why.map_or(text.clone(), |why| format!("{text}: {why}")))
}

fn failed_calls(entry: &Entry) -> Option<String> {
    let What::Calls(calls) = &entry.fact.what else { return None };
    let (caller, callee) = (&calls.hop.caller, calls.hop.callee_name());
    Some(match entry.fact.setback().and_then(|setback| setback.call()) {
        Some(call) => {
            let failed = count(calls.sent.saturating_sub(calls.ok) as usize, "call");
            format!("{failed} of {caller} to {callee} failed: {call}")
        }
        None => format!("the calls of {caller} to {callee} took {} ms on average", calls.mean.as_millis()),
    })
}

/// The facts to show, the most important first, and the number of all that are not routine.
fn by_importance(report: &Report, items: &Items, since: Time, has_all_pods: bool) -> (Vec<FactNumber>, usize) {
    let (mut ranks, mut all): ([Vec<FactNumber>; 4], _) = (Default::default(), 0);
    for (position, entry) in items.model.record.facts.iter().enumerate() {
        let tone = tone(&entry.fact);
        let is_sum = matches!(
            entry.fact.what,
            What::Traffic { .. }
                | What::TrafficSpan(_)
                | What::ResponseTimes { .. }
                | What::EtcdOperations { .. }
                | What::Committed { .. }
        );
        // The map of services links the calls that it shows.
        if matches!(entry.fact.what, What::Calls(_)) {
            continue;
        }
        if is_sum && (tone == Tone::Plain || entry.at < since) {
            continue;
        }
        all += 1;
        let rank = match (&entry.fact.subject, items.subjects[position]) {
            _ if matches!(tone, Tone::Fault | Tone::Busy) => 0,
            (Subject::Object(key), None) if key.kind() == Kind::Pod => continue,
            _ if is_sum => 2,
            _ if tone >= Tone::Warn || items.model.origin(position) != Origin::Unknown => 1,
            (Subject::Object(key), _) if key.kind() != Kind::Pod && !has_all_pods => continue,
            _ => 3,
        };
        ranks[rank].push(FactNumber(position));
    }
    if spans_days(report.model.record) {
        gravest_first(report, &mut ranks[1]);
    }
    (ranks.concat(), all)
}

/// Orders facts by the gravest harm of their origin. In order of time, the first months of a long
/// run would fill the page.
fn gravest_first(report: &Report, facts: &mut [FactNumber]) {
    let mut ranks: SortedMap<Origin, usize> = SortedMap::new();
    for (rank, harm) in report.answer().all().enumerate() {
        ranks.entry(harm.origin).or_insert(rank);
    }
    facts.sort_by_cached_key(|fact| ranks.get(&report.model.origin(fact.0)).copied().unwrap_or(usize::MAX));
}

/// Facts that are neither good nor bad news are plain.
pub fn tone(fact: &Fact) -> Tone {
    match &fact.what {
        What::FaultInjected { .. } | What::Starved { .. } | What::Strained(_) => Tone::Fault,
        What::FaultEnded { .. } | What::StepBegan { .. } | What::StepDone { .. } | What::LoadChanged { .. } => {
            Tone::Busy
        }
        What::PodReady { reason, .. } if reason == "PodCompleted" => Tone::Plain,
        What::StepFailed { .. }
        | What::Stopped
        | What::RefusedToStart { .. }
        | What::PullFailed { .. }
        | What::PodReady { ready: false, .. }
        | What::PodPhase { phase: Phase::Failed, .. }
        | What::JobFinished { succeeded: false, .. } => Tone::Bad,
        What::ContainerExited { code, .. } if *code != 0 => Tone::Bad,
        What::Traffic { sent, ok, .. } | What::EtcdOperations { sent, ok, .. } if ok < sent => Tone::Bad,
        What::Calls(calls) if calls.ok < calls.sent => Tone::Bad,
        What::NodeReady { status, .. } if status == "True" => Tone::Good,
        What::NodeReady { .. } => Tone::Bad,
        What::Silent { .. }
        | What::StoppedLeading
        | What::Unschedulable { .. }
        | What::ProbeFailed { .. }
        | What::Hindered { .. }
        | What::Nominated { .. } => Tone::Warn,
        What::Decided { .. } if matches!(fact.decision(), Decision::EvictionRefused { .. }) => Tone::Warn,
        What::Replicas { wanted, available, .. } if available < wanted => Tone::Warn,
        What::Replicas { .. }
        | What::PodReady { .. }
        | What::JobFinished { .. }
        | What::BecameLeader { .. }
        | What::Leading => Tone::Good,
        What::Scaling(scaling) => tone_of_scaling(scaling),
        _ => Tone::Plain,
    }
}

fn tone_of_scaling(scaling: &Scaling) -> Tone {
    match scaling {
        Scaling::Ordered { .. } | Scaling::Removing { .. } => Tone::Busy,
        Scaling::Refused { .. }
        | Scaling::Abandoned { .. }
        | Scaling::DrainFailed { .. }
        | Scaling::NeverJoins
        | Scaling::Interrupted { .. } => Tone::Bad,
        Scaling::Evicted { .. } | Scaling::NoNode(_) | Scaling::BacksOff { .. } => Tone::Warn,
        Scaling::Returned { .. } | Scaling::Stays(_) | Scaling::Awaits { .. } => Tone::Plain,
    }
}
