//! Finds what went wrong in a run, and the facts whose causes explain it.

use clustersim_base::words::count;
use clustersim_base::{Duration, Time};
use clustersim_clients::operator::Drain;
use clustersim_protocol::wire::fact::What;

use super::items::Items;
use super::{FactNumber, Interest, ItemId, Look, Millis, Tone, details, facts};
use crate::Report;
use crate::model::{Bucket, Workload, path_name};
use crate::origin::Origin;
use crate::story::{self, Narrator};
use crate::text::{span, tenths};

/// A shortage that ends sooner is no harm.
const BRIEF: Duration = Duration::from_secs(1);
/// A workload may take this long to grow.
const SLOW: Duration = Duration::from_secs(60);
/// A pod may be stuck for this long, if it recovers.
const PASSING: Duration = Duration::from_secs(10);

/// A page opens at the first harm of the first class that the run has.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Class {
    Step,
    Workloads,
    Requests,
    Pods,
    Machines,
}

pub struct Harm {
    pub class: Class,
    pub sentence: String,
    /// Sentences about its cause.
    pub why: Vec<String>,
    pub fact: Option<FactNumber>,
    /// A time at which the map shows it.
    pub at: Millis,
}

/// A time in which a workload had fewer available pods than before, or lacked some until the end.
struct Shortage {
    workload: usize,
    fact: usize,
    from: Time,
    until: Option<Time>,
    /// The most missing pods, and the wanted ones at that time.
    worst: (u64, u64),
}

/// The most important comes first. A live page prefers the harms since the latest fault.
pub fn find(report: &Report, items: &Items, interest: Interest) -> Vec<Harm> {
    let latest = items.model.faults().last().filter(|_| interest.live.is_some());
    let recent = latest.map(|fault| all(report, items, Interest { since: fault.at, ..interest }));
    recent.filter(|harms| !harms.is_empty()).unwrap_or_else(|| all(report, items, interest))
}

fn all(report: &Report, items: &Items, interest: Interest) -> Vec<Harm> {
    let mut harms = Vec::from_iter(blocked_step(items));
    harms.extend(of_workloads(items, interest));
    harms.extend(of_requests(report, items, interest));
    let has_shortage = harms.iter().any(|harm| harm.class == Class::Workloads);
    harms.extend(of_pods(items, interest).filter(|_| !has_shortage));
    harms.extend(of_machines(items, interest));
    harms
}

/// A harm with the first of the fact's causes as its reason.
fn at_fact(items: &Items, class: Class, fact: usize, sentence: Option<String>) -> Harm {
    let record = items.model.record;
    let entry = &record.facts[fact];
    let why = story::origin(record, entry).map(|origin| format!("Because {}", story::reason(record, origin)));
    let sentence = sentence.unwrap_or_else(|| story::sentence(record, entry));
    Harm { class, sentence, why: Vec::from_iter(why), fact: Some(FactNumber(fact)), at: items.millis(entry.at) }
}

/// The last fact about an item by this time.
fn fact_about(items: &Items, id: ItemId, at: Millis) -> Option<usize> {
    let later = items.model.record.facts.partition_point(|entry| items.millis(entry.at) <= at);
    items.subjects[..later].iter().rposition(|subject| *subject == Some(id))
}

/// An eviction that was refused for good, or else a step that failed.
fn blocked_step(items: &Items) -> Option<Harm> {
    let (model, facts) = (items.model, &items.model.record.facts);
    if model.record.failed_steps.is_empty() && model.steps.iter().all(|step| step.ended.is_some()) {
        return None;
    }
    let refusal = facts.iter().zip(&items.subjects).position(|(entry, pod)| {
        matches!(&entry.fact.what, What::Decided { text } if Drain::of_refused_eviction(text).is_some())
            && pod.is_none_or(|pod| !matches!(items[pod].last_look(), Look::Absent | Look::Terminating))
    });
    let failure = || facts.iter().position(|entry| matches!(entry.fact.what, What::StepFailed { .. }));
    let fact = refusal.or_else(failure)?;
    let budget = conclusion(items, items.subjects[fact], facts[fact].at).pop();
    Some(Harm { why: Vec::from_iter(budget), ..at_fact(items, Class::Step, fact, None) })
}

/// What `sim explain` concludes about an item at this time. Empty for a large run.
fn conclusion(items: &Items, id: Option<ItemId>, at: Time) -> Vec<String> {
    let record = items.model.record;
    let topic = id.and_then(|id| items.topics[id.0].as_ref()).filter(|_| record.facts.len() <= details::MOST_FACTS);
    topic.map(|topic| Narrator::new(record, at).conclusion(topic)).unwrap_or_default()
}

/// `now` is set if the run goes on.
fn shortages(number: usize, workload: &Workload, now: Option<Time>) -> Vec<Shortage> {
    let (mut found, mut whole) = (Vec::<Shortage>::new(), 0);
    let complete: Vec<Time> = workload.steps.iter().filter(|step| step.shortfall() == 0).map(|step| step.at).collect();
    for step in &workload.steps {
        // A start is no shortage unless it never ends, and growth is none unless it is slow.
        let is_late = match complete.get(complete.partition_point(|at| *at < step.at)) {
            Some(reached) => whole > 0 && reached.since(step.at) > SLOW,
            None => now.is_none_or(|now| now.since(step.at) > SLOW),
        };
        if step.shortfall() == 0 || is_late {
            whole = step.wanted;
        }
        let worst = (step.wanted.min(whole).saturating_sub(step.available), step.wanted);
        match found.last_mut().filter(|last| last.until.is_none()) {
            Some(last) if worst.0 == 0 => last.until = Some(step.at),
            Some(last) => last.worst = last.worst.max(worst),
            None if worst.0 > 0 => {
                found.push(Shortage { workload: number, fact: step.fact, from: step.at, until: None, worst })
            }
            None => {}
        }
    }
    found.retain(|it| !workload.key.kind().is_finite() && it.until.is_none_or(|until| until.since(it.from) >= BRIEF));
    found
}

pub fn was_short(workload: &Workload) -> bool {
    !shortages(0, workload, None).is_empty()
}

/// The first shortage, and the worst if that is far worse. A live page begins with the latest.
fn of_workloads(items: &Items, interest: Interest) -> Vec<Harm> {
    let model = items.model;
    let all = model
        .workloads
        .iter()
        .enumerate()
        .flat_map(|(number, workload)| shortages(number, workload, interest.live.map(|_| model.end)));
    let all: Vec<Shortage> = all.filter(|it| it.until.is_none_or(|until| until > interest.since)).collect();
    let is_other = |it: &Shortage| !interest.workloads.contains(&model.workload_name(it.workload));
    let first = match interest.live {
        Some(_) => all.iter().max_by_key(|it| (it.until.is_none(), it.from)),
        None => all.iter().min_by_key(|it| (is_other(it), it.from < interest.since, it.from)),
    };
    let Some(first) = first else { return Vec::new() };
    let length = |it: &Shortage| it.until.unwrap_or(model.end).since(it.from);
    let sentence = |it: &Shortage| {
        let (name, (missing, wanted)) = (model.workload_name(it.workload), it.worst);
        match model.workloads[it.workload].steps.last().filter(|_| it.until.is_none()) {
            Some(last) => {
                let (wanted, since) = (count(last.wanted as usize, "pod"), tenths(it.from.since(model.start)));
                let when = if interest.live.is_some() { "" } else { " at the end" };
                format!("{name} lacks {} of {wanted}{when}, and is short since {since} s", last.shortfall())
            }
            None if wanted == 1 => format!("{name} was without its only pod for {}", span(length(it))),
            None if missing == 1 => format!("{name} lacked 1 of {wanted} pods for {}", span(length(it))),
            None => format!("{name} lacked up to {missing} of {wanted} pods for {}", span(length(it))),
        }
    };
    let mut harm = at_fact(items, Class::Workloads, first.fact, Some(sentence(first)));
    let middle = first.until.map_or(model.end, |_| first.from + length(first).scale(1, 2));
    if let Some(fact) = obstacle(items, first).filter(|_| model.fault_of(first.fact).is_none()) {
        let earlier = std::mem::replace(&mut harm, at_fact(items, Class::Workloads, fact, Some(sentence(first))));
        // A step may be behind the shortage, and a fault behind the obstacle.
        let root = story::causes(model.record, &model.record.facts[fact]).pop();
        if !root.is_some_and(|root| matches!(root.fact.what, What::FaultInjected { .. })) {
            harm.why = earlier.why;
        }
    }
    // By then, the other pods with the same fate have followed.
    harm.at = Millis(harm.at.0 + 1000).min(items.millis(middle)).max(harm.at);
    // If a node was lost, its story says why its pods are not replaced at once.
    let causes = story::causes(model.record, &model.record.facts[first.fact]);
    let node = causes.iter().find(|cause| matches!(cause.fact.what, What::NodeReady { .. }));
    let node = node.and_then(|cause| items.subjects[facts::number(model.record, cause).0]);
    let mut moves =
        model.pods_of(first.workload).flat_map(|pod| [Some(pod.created), pod.deleted.map(|it| it.at)]).flatten();
    let is_replacing = moves.any(|at| (first.from..=middle).contains(&at));
    let of_node = node
        .filter(|_| !is_replacing)
        .and_then(|node| Some(format!("{}: {}", items[node].name, conclusion(items, Some(node), middle).get(1)?)));
    let when = if first.until.is_some() { "Halfway through: " } else { "" };
    let state = || conclusion(items, Some(items.workload(first.workload)), middle).into_iter().next();
    harm.why.extend(of_node.or_else(|| Some(format!("{when}{}", state()?))));
    // The summary has a line about each shortage that lasts until the end.
    let weight = |it: &Shortage| u128::from(it.worst.0) * u128::from(length(it).nanos());
    let others = all.iter().filter(|it| it.until.is_some() || interest.live.is_some());
    let worst = others.max_by_key(|it| weight(it)).filter(|worst| weight(worst) > 2 * weight(first));
    [harm].into_iter().chain(worst.map(|it| at_fact(items, Class::Workloads, it.fact, Some(sentence(it))))).collect()
}

/// The first fact during a shortage that keeps one of the workload's pods from starting.
fn obstacle(items: &Items, shortage: &Shortage) -> Option<usize> {
    let facts = &items.model.record.facts;
    let mut during = (shortage.fact..facts.len()).take_while(|it| shortage.until.is_none_or(|end| facts[*it].at < end));
    during.find(|fact| {
        matches!(facts[*fact].fact.what, What::PullFailed { .. } | What::Unschedulable { .. } | What::Hindered { .. })
            && items.subjects[*fact].is_some_and(|pod| items[pod].owner == Some(items.workload(shortage.workload)))
    })
}

/// Harm that no count of a workload shows: pods that died unnoticed, failed, or found no node.
fn of_pods(items: &Items, interest: Interest) -> Option<Harm> {
    let pods = || items.pods.iter().map(|(id, _)| (*id, &items[*id]));
    let truths = || pods().flat_map(|(_, pod)| &pod.truths).filter(|it| it.from >= items.millis(interest.since));
    if let Some(first) = truths().map(|truth| truth.fact).min() {
        let (record, dead) = (items.model.record, count(truths().filter(|it| it.fact == first).count(), "pod"));
        let why = vec![format!("Because {}", story::reason(record, &record.facts[first.0]))];
        return Some(Harm { why, ..at_fact(items, Class::Pods, first.0, Some(format!("{dead} stopped running"))) });
    }
    let is_stuck = |look: Look| look.style().tone == Tone::Bad || look == Look::Unschedulable;
    let stuck = pods().filter_map(|(id, pod)| {
        let lengths = pod.states.windows(2).map(|pair| pair[1].0.0.saturating_sub(pair[0].0.0)).chain([u64::MAX]);
        let mut states = pod.states.iter().zip(lengths);
        Some((states.find(|((_, look), length)| is_stuck(*look) && *length > PASSING.as_millis())?.0.0, id))
    });
    let (at, id) = stuck.clone().min()?;
    let sentence = match stuck.count() {
        1 => format!("The pod {} failed or was stuck", items[id].name),
        pods => format!("{} failed or were stuck, first {}", count(pods, "pod"), items[id].name),
    };
    let fact = fact_about(items, id, at)?;
    let why = conclusion(items, Some(id), items.model.record.facts[fact].at);
    Some(Harm { why, ..at_fact(items, Class::Pods, fact, Some(sentence)) })
}

fn of_requests(report: &Report, items: &Items, interest: Interest) -> Option<Harm> {
    let model = items.model;
    let losses = report.losses().into_iter().filter_map(|row| Some((row.origin == Origin::Start, row.requests?)));
    // A Service may need some time for its first answer.
    let losses = losses.filter(|(is_early, it)| !is_early || model.traffic[it.service].sum(|bucket| bucket.ok) == 0);
    if let Some((_, first)) = losses.filter(|(_, it)| it.last > interest.since).min_by_key(|(_, it)| it.first) {
        let traffic = &model.traffic[first.service];
        let fact = model.failed_requests.iter().find(|it| it.service == traffic.service && it.at >= first.first)?.fact;
        let requests = count(traffic.sum(Bucket::failed) as usize, "request");
        let sentence = format!("{requests} to {} failed", path_name(traffic.service));
        return Some(at_fact(items, Class::Requests, fact, Some(sentence)));
    }
    let failed = Some(report.clients.sum(Bucket::failed)).filter(|failed| *failed > 0)?;
    let has_failures = |what: &What| matches!(what, What::EtcdOperations { sent, ok, .. } if ok < sent);
    let fact = model.record.facts.iter().position(|entry| has_failures(&entry.fact.what))?;
    let sentence = format!("{} of etcd's clients failed or got no answer", count(failed as usize, "operation"));
    let mut harm = at_fact(items, Class::Requests, fact, Some(sentence));
    // These sums name no cause. The fault before them is the best place to begin.
    let mut before = model.record.facts[..fact].iter();
    if let Some(fault) = before.rfind(|it| harm.why.is_empty() && matches!(it.fact.what, What::FaultInjected { .. })) {
        harm.why.push(format!("Before the first of them, {}", story::sentence(model.record, fault)));
        harm.fact = Some(facts::number(model.record, fault));
    }
    Some(harm)
}

/// The first node or process that was lost.
fn of_machines(items: &Items, interest: Interest) -> Option<Harm> {
    let since = items.millis(interest.since);
    let loss = |id: ItemId| {
        let mut states = items[id].states.iter();
        Some((states.find(|(at, look)| *at >= since && matches!(look, Look::NotReady | Look::Down))?.0, id))
    };
    let all = (0..items.model.nodes.len()).map(ItemId).chain(items.processes.values().copied());
    let (at, id) = all.filter_map(loss).min()?;
    Some(at_fact(items, Class::Machines, fact_about(items, id, at)?, None))
}
