//! Finds what went wrong in a run, and the facts whose causes explain it.

use clustersim_base::words::{count, some_of, span, tenths};
use clustersim_base::{Duration, Time};
use clustersim_objects::Kind;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::reasons::Decision;
use clustersim_simulator::engine::record::FaultInfo;

use super::items::Items;
use super::{FactNumber, Interest, ItemId, Look, Millis, Tone, details, facts, truth};
use crate::Report;
use crate::availability::{self, SLOW};
use crate::failures::Failures;
use crate::model::{Bucket, Model, Workload, path_name};
use crate::origin::Origin;
use crate::story::{self, Narrator, World};

/// A pod may be stuck for this long, if it recovers.
const PASSING: Duration = Duration::from_secs(10);

/// The beginning of the sentence about a harm's cause.
const BECAUSE: &str = "This happened because";

/// Among harms with the same origin, a page opens at that of the first class.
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
    pub origin: Origin,
    pub sentence: String,
    /// Sentences about its cause.
    pub why: Vec<String>,
    pub fact: Option<FactNumber>,
    /// A time at which the map shows it.
    pub at: Millis,
}

/// The part of a shortage that counts as harm.
struct Lack {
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
    let mut harms = of_workloads(items, interest);
    let is_short = !harms.is_empty();
    let dead = of_dead_pods(items, interest, &harms);
    harms.extend(of_requests(report, items, interest));
    harms.extend(dead.or_else(|| of_stuck_pods(items, interest).filter(|_| !is_short)));
    // An earlier harm with another origin comes first: the later one may be the price of its cure.
    let is_earlier = |it: &Harm| it.at < harms[0].at && it.origin != harms[0].origin && it.class != harms[0].class;
    if let Some(first) =
        harms.iter().position(is_earlier).filter(|_| interest.live.is_none() && interest.workloads.is_empty())
    {
        harms[..=first].rotate_right(1);
    }
    harms.splice(..0, blocked_step(items));
    harms.extend(of_machines(items, interest).or_else(|| of_unnoticed_loss(items, interest)));
    for harm in harms.iter_mut().filter(|harm| !matches!(harm.origin, Origin::Fault(_))) {
        let lasts = |it: &&FaultInfo| (items.millis(it.at)..=items.millis(it.end(items.model.end))).contains(&harm.at);
        let fault = items.model.faults().iter().rfind(lasts);
        let place = harm.why.len().min(1);
        harm.why.splice(place..place, fault.map(|it| format!("A fault was under way: {}", it.description)));
    }
    harms
}

/// A harm with the first of the fact's causes as its reason.
fn at_fact(items: &Items, class: Class, fact: usize, sentence: Option<String>) -> Harm {
    let record = items.model.record;
    let entry = &record.facts[fact];
    let origin = items.model.origin(fact);
    let why = story::origin(record, entry).map(|origin| story::reason(record, origin));
    let why =
        why.or_else(|| matches!(origin, Origin::Load(_)).then(|| format!("of {}", items.model.description(origin))));
    let why = why.map(|why| format!("{BECAUSE} {why}"));
    let sentence = sentence.unwrap_or_else(|| story::sentence(record, entry));
    Harm { class, origin, sentence, why: Vec::from_iter(why), fact: Some(FactNumber(fact)), at: items.millis(entry.at) }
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
        matches!(entry.fact.decision(), Decision::EvictionRefused { .. })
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

/// The harm in a workload's shortages: each loss, a slow growth, and a start that fails.
fn lacks<'m>(model: &'m Model, workload: usize, is_live: bool) -> impl Iterator<Item = Lack> + 'm {
    let Workload { key, steps } = &model.workloads[workload];
    model.shortages(workload).iter().filter(|_| !key.kind().is_finite()).filter_map(move |shortage| {
        let is_start = !shortage.had_all && shortage.recovered_for.is_some();
        let is_late =
            (shortage.until.is_none() && !is_live) || (!is_start && availability::length(&shortage.spans) > SLOW);
        let spans = if is_late { &shortage.spans } else { shortage.loss() };
        let (first, worst) = (spans.first()?, spans.iter().map(|span| (span.missing(), span.wanted)).max()?);
        Some(Lack { workload, fact: steps[first.index].fact, from: first.from, until: shortage.until, worst })
    })
}

pub fn was_short(model: &Model, workload: usize) -> bool {
    lacks(model, workload, false).next().is_some()
}

/// The first shortage, and the worst if that is far worse. A live page begins with the latest.
fn of_workloads(items: &Items, interest: Interest) -> Vec<Harm> {
    let model = items.model;
    let all = (0..model.workloads.len()).flat_map(|workload| lacks(model, workload, interest.live.is_some()));
    let all: Vec<Lack> = all.filter(|it| it.until.is_none_or(|until| until > interest.since)).collect();
    let is_other = |it: &Lack| !interest.workloads.contains(&model.workload_name(it.workload));
    let first = match interest.live {
        Some(_) => all.iter().max_by_key(|it| (it.until.is_none(), it.from)),
        None => all.iter().min_by_key(|it| (is_other(it), it.from < interest.since, it.from)),
    };
    let Some(first) = first else { return Vec::new() };
    let length = |it: &Lack| it.until.unwrap_or(model.end).since(it.from);
    let sentence = |it: &Lack| {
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
            (harm.origin, harm.why) = (earlier.origin, earlier.why);
        }
    }
    // By then, the other pods with the same fate have followed.
    harm.at = Millis(harm.at.0 + 1000).min(items.millis(middle)).max(harm.at);
    // If a node was lost, its story says why its pods are not replaced at once.
    let causes = story::causes(model.record, &model.record.facts[first.fact]);
    let node = causes.iter().find(|cause| matches!(cause.fact.what, What::NodeReady { .. }));
    let node = node.and_then(|it| if let Subject::Object(node) = &it.fact.subject { Some(node) } else { None });
    let mut moves =
        model.pods_of(first.workload).flat_map(|pod| [Some(pod.created), pod.deleted.map(|it| it.at)]).flatten();
    let is_replacing = moves.any(|at| (first.from..=middle).contains(&at));
    let world = (model.record.facts.len() <= details::MOST_FACTS).then(|| World::new(model.record, middle));
    let key = model.workloads[first.workload].key;
    let when = match (first.until, interest.live) {
        (Some(_), _) => "Halfway through",
        (None, Some(_)) => "Now",
        (None, None) => "At the end",
    };
    harm.why.extend(world.iter().filter_map(|world| {
        let of_node = node.filter(|_| !is_replacing).and_then(|node| story::pods_of_lost_node(world, node));
        of_node.or_else(|| Some(format!("{when}, {}", story::lack(world, key)?)))
    }));
    let settings = world.iter().flat_map(World::settings).filter(|it| it.concerns().any(|it| it == key));
    let mut settings = settings.filter(|it| it.at >= first.from && first.until.is_none_or(|until| it.at <= until));
    harm.why.extend(settings.next().map(|it| story::capital(&it.sentence(model.record))));
    // The summary has a line about each shortage that lasts until the end.
    let weight = |it: &Lack| u128::from(it.worst.0) * u128::from(length(it).nanos());
    let others = all.iter().filter(|it| it.until.is_some() || interest.live.is_some());
    let worst = others.max_by_key(|it| weight(it)).filter(|worst| weight(worst) > 2 * weight(first));
    [harm].into_iter().chain(worst.map(|it| at_fact(items, Class::Workloads, it.fact, Some(sentence(it))))).collect()
}

/// The first fact during a shortage that keeps one of the workload's pods from starting.
fn obstacle(items: &Items, shortage: &Lack) -> Option<usize> {
    let facts = &items.model.record.facts;
    let mut during = (shortage.fact..facts.len()).take_while(|it| shortage.until.is_none_or(|end| facts[*it].at < end));
    during.find(|fact| {
        matches!(facts[*fact].fact.what, What::PullFailed { .. } | What::Unschedulable { .. } | What::Hindered { .. })
            && items.subjects[*fact].is_some_and(|pod| items[pod].owner == Some(items.workload(shortage.workload)))
    })
}

/// The first pods that died of something else than these shortages.
fn of_dead_pods(items: &Items, interest: Interest, shortages: &[Harm]) -> Option<Harm> {
    let model = items.model;
    let truths = items.pods.iter().flat_map(|(id, pod)| {
        // The pods of DaemonSets and static pods are meant to end with a returned machine.
        let is_tenant = pod.workload.is_some_and(|it| model.workloads[it].key.kind() != Kind::DaemonSet);
        items[*id]
            .truths
            .iter()
            .filter(move |it| is_tenant || model.record.facts[it.fact.0].fact.what.scaling().is_none())
    });
    let facts = truths.filter(|it| it.from >= items.millis(interest.since)).map(|truth| truth.fact.0);
    let first = facts.clone().filter(|fact| shortages.iter().all(|it| it.origin != model.origin(*fact))).min()?;
    let dead = count(facts.filter(|fact| *fact == first).count(), "pod");
    Some(at_cause(items, Class::Pods, first, format!("{dead} stopped running")))
}

/// A harm whose reason is the fact itself.
fn at_cause(items: &Items, class: Class, fact: usize, sentence: String) -> Harm {
    let why = format!("{BECAUSE} {}", story::reason(items.model.record, &items.model.record.facts[fact]));
    Harm { why: vec![why], ..at_fact(items, class, fact, Some(sentence)) }
}

/// Harm that no count of a workload shows: pods that failed, or found no node.
fn of_stuck_pods(items: &Items, interest: Interest) -> Option<Harm> {
    let is_stuck = |((from, look), until): &(&(Millis, Look), u64)| {
        (look.style().tone == Tone::Bad || *look == Look::Unschedulable)
            && *until > (from.0 + PASSING.as_millis()).max(items.millis(interest.since).0)
    };
    let stuck = items.pods.iter().filter_map(|(id, _)| {
        let ends = items[*id].states.iter().skip(1).map(|(at, _)| at.0).chain([u64::MAX]);
        Some((items[*id].states.iter().zip(ends).find(is_stuck)?.0.0, *id))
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

/// The first failed requests with one origin, and the most if they are far more.
fn of_requests(report: &Report, items: &Items, interest: Interest) -> Vec<Harm> {
    let model = items.model;
    let mut losses: Vec<_> = report.losses().into_iter().filter_map(|row| Some((row.origin, row.requests?))).collect();
    // A Service may need some time for its first answer.
    losses.retain(|(origin, it)| {
        it.last > interest.since && (*origin != Origin::Start || model.traffic[it.service].sum(|bucket| bucket.ok) == 0)
    });
    let Some(first) = losses.iter().min_by_key(|(_, it)| it.first) else {
        return Vec::from_iter(of_operations(report, items));
    };
    let worst = losses.iter().max_by_key(|(_, it)| it.requests).filter(|(_, it)| it.requests > 2 * first.1.requests);
    let harm = |&(origin, loss): &(Origin, Failures)| {
        let service = model.traffic[loss.service].service;
        let facts = model.failed_requests.iter().filter(|it| it.service == service && it.at == loss.first);
        let fact = facts.map(|it| it.fact).min_by_key(|fact| model.origin(*fact) != origin)?;
        let sentence = format!("{} to {} failed", count(loss.requests as usize, "request"), path_name(service));
        Some(Harm { origin, ..at_fact(items, Class::Requests, fact, Some(sentence)) })
    };
    [first].into_iter().chain(worst).filter_map(harm).collect()
}

fn of_operations(report: &Report, items: &Items) -> Option<Harm> {
    let model = items.model;
    let failed = Some(report.clients.sum(Bucket::failed)).filter(|failed| *failed > 0)?;
    let has_failures = |what: &What| matches!(what, What::EtcdOperations { sent, ok, .. } if ok < sent);
    let fact = model.record.facts.iter().position(|entry| has_failures(&entry.fact.what))?;
    let sentence = format!("{} of etcd's clients failed or got no answer", count(failed as usize, "operation"));
    let mut harm = at_fact(items, Class::Requests, fact, Some(sentence));
    // These sums name no cause. The fault before them is the best place to begin.
    let mut before = model.record.facts[..fact].iter();
    if let Some(fault) = before.rfind(|it| harm.why.is_empty() && matches!(it.fact.what, What::FaultInjected { .. })) {
        harm.why.push(format!("Before the first of them, {}", story::sentence(model.record, fault)));
        let fact = facts::number(model.record, fault);
        (harm.fact, harm.origin) = (Some(fact), model.origin(fact.0));
    }
    Some(harm)
}

fn machines(items: &Items) -> impl Iterator<Item = ItemId> {
    (0..items.model.nodes.len()).map(ItemId).chain(items.processes.values().copied())
}

/// The first node or process that was lost.
fn of_machines(items: &Items, interest: Interest) -> Option<Harm> {
    let since = items.millis(interest.since);
    let loss = |id: ItemId| {
        let mut states = items[id].states.iter();
        Some((states.find(|(at, look)| *at >= since && matches!(look, Look::NotReady | Look::Down))?.0, id))
    };
    let (at, id) = machines(items).filter_map(loss).min()?;
    Some(at_fact(items, Class::Machines, fact_about(items, id, at)?, None))
}

/// The same if no fact reports it, as when the control plane itself is cut off or paused.
fn of_unnoticed_loss(items: &Items, interest: Interest) -> Option<Harm> {
    let truths = machines(items).flat_map(|id| items[id].truths.iter().map(move |truth| (id, truth)));
    let lost: Vec<_> =
        truths.filter(|(_, it)| it.from >= items.millis(interest.since) && truth::is_loss(items.model, it)).collect();
    let first = lost.iter().map(|(_, truth)| truth.fact).min()?;
    let names = some_of(lost.iter().filter(|(_, it)| it.fact == first).map(|(id, _)| items[*id].name.clone()));
    Some(at_cause(items, Class::Machines, first.0, format!("The cluster lost {names}")))
}
