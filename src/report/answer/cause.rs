//! Words the cause of a harm: what began it, and by which means.

use clustersim_analysis::availability::SLOW;
use clustersim_analysis::causes::evidence::Evidence;
use clustersim_analysis::harms::HoldUp;
use clustersim_analysis::metrics::HarmKind;
use clustersim_analysis::symptoms;
use clustersim_base::words::at_most;
use clustersim_containers::docker::host::UpResult;
use clustersim_objects::Key;
use clustersim_protocol::wire::fact::What;
use clustersim_protocol::wire::reasons::Setback;
use clustersim_simulator::engine::plan::Impact;
use clustersim_simulator::engine::record::Entry;

use super::{Answer, Harm};
use crate::causes::{chain, ran_for};
use crate::deciding::{self, Effect, Setting};
use crate::model::Model;
use crate::model::path_name;
use crate::origin::Origin;
use crate::{Report, chains, failures, overload, story, waiting};

/// The most facts between a missing pod and its own trouble.
const NEAR: usize = 6;

/// The outage behind failed requests. It has their origin, and the name of their deepest
/// callee.
fn outage_behind<'a>(model: &Model, answer: &'a Answer, requests: &Harm) -> Option<&'a Harm> {
    let setback = model.record.facts[requests.measure.fact?].fact.setback()?;
    let callee = setback.call().and_then(|call| call.deepest()?.callee.service());
    let name = callee.map_or(requests.subject.clone(), path_name);
    answer.harms.iter().find(|other| {
        other.kind == HarmKind::SecondsWithoutPods && other.subject == name && other.origin == requests.origin
    })
}

/// The trouble of a harm's own pods, or else a setting that decided. A probe that kills comes
/// before the back-off that follows.
fn means(report: &Report, answer: &Answer, harm: &Harm) -> Option<String> {
    let is_own = |setting: &&Setting| {
        setting.concerns().any(|key| Some(key) == harm.measure.object.as_ref()) && setting.effect.can_explain(harm.kind)
    };
    let own = || answer.settings.iter().filter(is_own).filter(|setting| fits(&report.model, setting, harm.origin));
    let words = |setting: &Setting| deciding::sentence(report.model.record, setting);
    let probe = own().find(|setting| matches!(setting.effect, Effect::Restarts { .. }));
    let shared_node = own().find(|setting| matches!(setting.effect, Effect::SharesNode(_)));
    let probe = if harm.kind != HarmKind::FailedRequests && harm.measure.obstacle.is_none() { probe } else { None };
    probe.map(words).or_else(|| own_means(report, harm)).or_else(|| shared_node.or(own().next()).map(words))
}

/// `None` if the record does not tell.
pub fn cause(report: &Report, answer: &Answer, harm: &Harm) -> Option<String> {
    let model = &report.model;
    let outage = outage_behind(model, answer, harm);
    let means = means(report, answer, harm).or_else(|| means(report, answer, outage?));
    let means = match (delay(model, harm), means) {
        (Some(delay), Some(means)) => Some(format!("{delay}; {means}")),
        (delay, means) => delay.or(means),
    };
    let origin = origin_words(report, harm).map(|origin| with_partners(report, harm, origin));
    let cause = match (origin, means) {
        (Some(origin), Some(means)) if harm.origin != Origin::Behaviour => format!("{origin}: {means}"),
        (origin, means) => means.or(origin)?,
    };
    Some(match &harm.evidence {
        Evidence::Recorded => cause,
        Evidence::Measured { partners, is_joint: false, .. } if !partners.is_empty() => {
            format!("{cause}; also {}", names(model, partners))
        }
        Evidence::Measured { .. } => cause,
        Evidence::ByItself => format!("{cause}; it also happens without the faults and steps"),
        Evidence::Probable => {
            let of_obstacle = harm.measure.obstacle.and_then(|fact| model.fault_of(fact)).map(Origin::Fault);
            let others = [of_obstacle, harm.measure.second_origin, outage.and_then(|it| it.measure.second_origin)];
            let second = others.into_iter().flatten().find(|other| *other != harm.origin);
            let also = second.and_then(|second| named(model, second)).map(|second| format!("; perhaps also {second}"));
            format!("probably {cause}{}", also.unwrap_or_default())
        }
    })
}

fn names(model: &Model, origins: &[Origin]) -> String {
    at_most(&Vec::from_iter(origins.iter().filter_map(|origin| named(model, *origin))), 3, "and")
}

/// Adds to the words for an origin those without which it does no harm.
pub(super) fn with_partners(report: &Report, harm: &Harm, origin: String) -> String {
    match &harm.evidence {
        Evidence::Measured { partners, is_joint: true, .. } => {
            format!("{origin}, only together with {}", names(&report.model, partners))
        }
        Evidence::Measured { .. } | Evidence::Recorded | Evidence::Probable | Evidence::ByItself => origin,
    }
}

/// `because of power loss of worker-3`. Empty if the harm has no origin.
pub(crate) fn because(report: &Report, harm: &Harm) -> String {
    let doubt = if harm.evidence == Evidence::Probable { "probably " } else { "" };
    origin_words(report, harm).map(|origin| format!("{doubt}because of {origin}")).unwrap_or_default()
}

/// What the origin of failed or slow requests has added to their time, if that is known.
fn delay(model: &Model, harm: &Harm) -> Option<String> {
    let Origin::Fault(position) = harm.origin else { return None };
    let fault = &model.faults()[position];
    let delay = fault.delay.filter(|delay| delay.added() >= delay.usual && fault.variant.has(Impact::ChangesUsage))?;
    let is_of_requests = [HarmKind::FailedRequests, HarmKind::SlowSeconds].contains(&harm.kind);
    let [usual, delayed] = [delay.usual, delay.delayed].map(|time| time.as_millis());
    is_of_requests.then(|| format!("a request took {delayed} ms instead of {usual} ms"))
}

fn named(model: &Model, origin: Origin) -> Option<String> {
    let description = model.description(origin);
    let namesakes = match origin {
        Origin::Fault(_) => model.faults().iter().filter(|fault| *fault.description == *description).count(),
        Origin::Step(_) => model.steps.iter().filter(|step| step.description == description).count(),
        Origin::Start | Origin::Unknown => return None,
        Origin::Autoscaler | Origin::Client(_) | Origin::Load(_) | Origin::Behaviour => 1,
    };
    let name =
        if matches!(origin, Origin::Step(_)) { format!("the step \"{description}\"") } else { description.to_owned() };
    Some(if namesakes > 1 {
        format!("{name} at {}", crate::times::instant(model.record, model.began(origin)))
    } else {
        name
    })
}

/// The fault, step, client or load that began it.
pub fn origin_words(report: &Report, harm: &Harm) -> Option<String> {
    if let (Some(results), Some(note)) = (report.docker(), harm.measure.note) {
        let story = &results.record.story;
        let first = &story.notes[story.causes(note).last().unwrap_or(note)];
        return Some(format!("{} {}", first.container, first.text).trim().to_owned());
    }
    named(&report.model, harm.origin).filter(|_| !harm.is_failure_of(harm.origin))
}

/// What happened to a Docker container between the origin of its harm and its failure.
fn of_container(report: &Report, harm: &Harm) -> Option<String> {
    let story = &report.docker()?.record.story;
    let note = harm.measure.note?;
    // The nearest cause is often just the exit, and the one before it says why.
    let is_own = |cause: &usize| story.notes[*cause].container == story.notes[note].container;
    let means = story.causes(note).take(2).take_while(is_own).last()?;
    // A cause without a cause is the origin, which is named already.
    story.causes(means).next()?;
    Some(format!("{} {}", story.notes[means].container, story.notes[means].text))
}

/// How its origin has led to it.
fn own_means(report: &Report, harm: &Harm) -> Option<String> {
    use HarmKind::*;
    let model = &report.model;
    let record = model.record;
    if let Some(means) = of_container(report, harm) {
        return Some(means);
    }
    let entry = harm.measure.fact.map(|fact| &record.facts[fact]);
    match harm.kind {
        FailedRequests => of_requests(model, harm, entry?),
        FailedStep => {
            let step = record.failed_steps.iter().chain(&record.unfinished).find(|it| *it.description == *harm.subject);
            step.map(|step| step.reason.to_string()).or_else(|| of_up(&report.docker()?.record.up))
        }
        FailedExpectation => {
            let verdict = record.expectations.iter().find(|it| *it.description == *harm.subject && !it.seen.is_empty());
            verdict.map(|verdict| verdict.seen.to_string())
        }
        MissingPodSeconds | SecondsWithoutPods | StalledSeconds | UnfinishedRollout | UnfinishedJobs | JobSeconds
        | WaitingPodSeconds | LostPods | Restarts | Evictions | Preemptions => of_pods(model, harm, entry),
        OomKills => Some(of_pods(model, harm, entry)? + &growth(model, harm).unwrap_or_default()),
        DeniedCalls => {
            let call =
                record.ending.denied_calls.iter().find(|it| it.caller == harm.measure.object && !it.is_optional)?;
            Some(format!("a new connection to {} is dropped, because {}", call.host, call.blockage))
        }
        SecondsWithoutEndpoints if harm.measure.has_never_served => Some("it selects no ready pod".to_owned()),
        SecondsWithoutEndpoints | DeadEndpointSeconds | BelowBudgetSeconds | BelowStrategySeconds => None,
        LeaderlessSeconds => failures::refusal(model, entry?),
        SlowSeconds | MissedRuns | LateRuns | LeaderChanges | FullSeconds | PendingPods | WantedPods | Nodes
        | Dollars | StepSeconds | DeletedPods | NeedlessPods => None,
    }
}

/// A container that reaches its limit only after minutes, and by itself, has not just started too
/// large.
fn growth(model: &Model, harm: &Harm) -> Option<String> {
    let killed = &model.record.facts[harm.measure.fact?];
    let What::ContainerExited { out_of_memory: Some(limit), .. } = &killed.fact.what else { return None };
    let ran = ran_for(model.record, killed)?;
    let is_own = harm.origin == Origin::Behaviour && !limit.is_empty() && ran > SLOW;
    is_own.then(|| format!("; it reached the limit only after {} s, as with a leak", ran.as_secs()))
}

fn of_pods(model: &Model, harm: &Harm, entry: Option<&Entry>) -> Option<String> {
    let record = model.record;
    if let Some(trouble) = harm.measure.object.as_ref().and_then(|key| hidden_trouble(model, key)) {
        return Some(trouble);
    }
    let at_end =
        harm.measure.object.as_ref().filter(|_| harm.measure.lasts).map(|key| waiting::of_workload(record, key));
    if let Some(why) = at_end.filter(|why| !why.is_empty()) {
        return Some(why);
    }
    let since_the_dump =
        harm.measure.object.as_ref().filter(|_| matches!(harm.origin, Origin::Start | Origin::Unknown));
    if let Some(symptom) = since_the_dump.and_then(|workload| symptoms::of_lost_node(model, workload)) {
        return Some(symptom.to_string());
    }
    if let Some(hold_up) = &harm.measure.hold_up {
        return Some(of_hold_up(hold_up));
    }
    let near = entry.into_iter().flat_map(|entry| [entry].into_iter().chain(chain(record, entry)).take(NEAR));
    let obstacle = || failures::trouble_of_pod(model, &record.facts[harm.measure.obstacle?]);
    failures::first_trouble(model, near).or_else(obstacle).or_else(|| starvation(model, entry?))
}

fn of_requests(model: &Model, harm: &Harm, entry: &Entry) -> Option<String> {
    let setback = entry.fact.setback()?;
    let call = chains::call_behind(model.record, entry);
    let last = call.as_ref().map_or(setback, |call| &call.setback);
    let is_overload = matches!(last, Setback::QueueFull | Setback::TimedOut { is_busy: true, .. });
    let path = call.as_ref().map(ToString::to_string).or(setback.blockage().map(ToString::to_string));
    // A chain that goes on through a need has named the trouble of the pod.
    let trouble = (last == setback.deepest()).then(|| failures::trouble(model, entry)).flatten();
    let trouble = starvation(model, entry).or(failures::refusal(model, entry)).or(trouble);
    let own = match setback {
        _ if is_overload => Some("its pods were overloaded"),
        Setback::Errors { .. } => Some("its pods responded with errors"),
        Setback::Slow { .. } => Some("its pods responded too slowly"),
        _ => None,
    };
    let words = match (path.or(own.map(str::to_owned)), trouble) {
        (Some(path), Some(trouble)) if own.is_none() => format!("{path} ({trouble})"),
        (path, trouble) => path.or(trouble)?,
    };
    let mut parts = vec![words];
    if is_overload && let Some(service) = &harm.measure.object {
        parts.extend(overload::aggravations(model.record, service));
    }
    Some(parts.join(", and "))
}

fn of_hold_up(hold_up: &HoldUp) -> String {
    match hold_up {
        HoldUp::Refused(why) => format!("new pods were refused: {}", why.brief()),
        HoldUp::Volume { lasted, why } => {
            format!("a pod waited {} s for its volume: {}", lasted.as_secs(), why.brief())
        }
        HoldUp::Pull { image, lasted } => format!("a pull of {image} took {} s", lasted.as_secs()),
    }
}

/// The starved node on the way from the origin to this fact.
fn starvation(model: &Model, entry: &Entry) -> Option<String> {
    let starved = [entry]
        .into_iter()
        .chain(chain(model.record, entry))
        .find(|cause| matches!(cause.fact.what, What::Starved { .. }))?;
    let sentence = story::sentence(model.record, starved);
    let What::Starved { by, .. } = &starved.fact.what else { return Some(sentence) };
    let largest = model.record.ending.largest_pods.iter().find(|it| it.at == starved.at && it.beside == *by);
    Some(match largest.filter(|largest| largest.pod != *by) {
        Some(largest) => {
            format!(
                "{sentence}, while {} held most of it ({:.1}Gi)",
                largest.pod.name(),
                largest.bytes as f64 / f64::from(1 << 30)
            )
        }
        None => sentence,
    })
}

fn of_up(up: &UpResult) -> Option<String> {
    match up {
        UpResult::Started(_) => None,
        UpResult::Failed { message, .. } => Some(message.clone()),
        UpResult::Waiting { service, dependency } => Some(format!("{service} still waits for {dependency}")),
    }
}

/// What the last status of a workload's pods does not tell: a container keeps a Job running, or a
/// probe has killed the one that backs off.
fn hidden_trouble(model: &Model, key: &Key) -> Option<String> {
    let workload = model.workloads.iter().position(|workload| workload.key == key)?;
    let mut unready = model.pods_of(workload).filter(|pod| pod.alive_at(model.end) && !pod.is_ready);
    unready.find_map(|pod| {
        if let Some(outlived) = model.outlived(pod) {
            return Some(outlived.to_string());
        }
        let cause = chain(model.record, &model.record.facts[*pod.exits.last()?]).next()?;
        failures::trouble_of_pod(model, cause).filter(|_| matches!(cause.fact.what, What::ProbeFailed { .. }))
    })
}

/// False if a setting had its effect on a node that this fault has not hit.
fn fits(model: &Model, setting: &Setting, origin: Origin) -> bool {
    let (Effect::Tolerates { node, .. } | Effect::SharesNode(node), Origin::Fault(fault)) = (&setting.effect, origin)
    else {
        return true;
    };
    let hit = model.nodes_hit(&model.faults()[fault]);
    hit.is_empty() || model.node_number(node).is_some_and(|node| hit.contains(&node))
}
