//! Words the cause of a harm: what began it, and by which means.

use clustersim_analysis::causes::evidence::Evidence;
use clustersim_analysis::harms::HoldUp;
use clustersim_analysis::mechanisms::means::{Means, Search, Trouble};
use clustersim_analysis::metrics::HarmKind;
use clustersim_base::words::at_most;
use clustersim_containers::docker::host::UpResult;
use clustersim_protocol::wire::Hindrance;
use clustersim_protocol::wire::fact::What;
use clustersim_protocol::wire::reasons::{Decision, Setback};
use clustersim_simulator::engine::obstacle::Obstacle;
use clustersim_simulator::engine::plan::Impact;
use clustersim_simulator::engine::record::Entry;

use super::{Answer, Harm};
use crate::deciding::{self};
use crate::model::Model;
use crate::origin::Origin;
use crate::{Report, chains, overload, story, waiting};

/// Why a harm has happened, and then why it has lasted.
pub fn means(report: &Report, answer: &Answer, harm: &Harm) -> Vec<Means> {
    Search::new(report, answer).of(harm)
}

/// `None` if the record does not tell.
pub fn cause(report: &Report, answer: &Answer, harm: &Harm) -> Option<String> {
    let model = &report.model;
    let outage = answer.outage_behind(model, harm);
    let mut all = means(report, answer, harm);
    // The name of a step that removes pods says so already.
    all.retain(|means| !(matches!(harm.origin, Origin::Step(_)) && means.kind().is_some_and(|it| it.is_removal())));
    let parts = Vec::from_iter(all.iter().map(|means| words(report, harm, means)));
    let means = Some(parts.join("; ")).filter(|words| !words.is_empty());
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

fn words(report: &Report, harm: &Harm, means: &Means) -> String {
    let model = &report.model;
    let record = model.record;
    match means {
        Means::Mechanism(mechanism) => mechanism.words.clone(),
        Means::Setting(setting) => deciding::sentence(record, setting),
        Means::Waiting(workload) => waiting::of_workload(record, workload),
        Means::Trouble(trouble) => trouble_words(model, trouble),
        Means::Leak(kill, ran) => {
            format!(
                "{}; it reached the limit only after {} s, as with a leak",
                words(report, harm, kill),
                ran.as_secs()
            )
        }
        Means::HoldUp(hold_up) => of_hold_up(hold_up),
        Means::InDump(symptom) => symptom.to_string(),
        Means::StarvedNode(fact) => starvation(model, &record.facts[*fact]),
        Means::OverloadedApi(fact) => format!("{} {}", record.facts[*fact].fact.subject, record.facts[*fact].fact.what),
        Means::WebhookDown(refusal) => format!("the API server refused writes while {}", refusal.cause()),
        Means::FullStore { by_clients } => {
            let how =
                if *by_clients { "the clients in etcdClients filled the database" } else { "the database was full" };
            format!("{how}, so etcd refused all writes with \"database space exceeded\"")
        }
        Means::Requests(fact, behind) => {
            let behind = behind.as_ref().map(|behind| words(report, harm, behind));
            of_requests(model, harm, &record.facts[*fact], behind)
        }
        Means::DeniedCall(position) => {
            let call = &record.ending.denied_calls[*position];
            format!("a new connection to {} is dropped, because {}", call.host, call.blockage)
        }
        Means::NoReadyPod => "it selects no ready pod".to_owned(),
        Means::Container(note) => {
            let note = report.docker().map(|results| &results.record.story.notes[*note]);
            note.map(|note| format!("{} {}", note.container, note.text)).unwrap_or_default()
        }
        Means::Compose(UpResult::Started(_)) => String::new(),
        Means::Compose(UpResult::Failed { message, .. }) => message.clone(),
        Means::Compose(UpResult::Waiting { service, dependency }) => format!("{service} still waits for {dependency}"),
        Means::Reported(text) => text.to_string(),
    }
}

pub(crate) fn trouble_words(model: &Model, trouble: &Trouble) -> String {
    match trouble {
        // The length of the queue differs each time.
        Trouble::Obstacle(Obstacle::Probe { container, probe, by: Some(Hindrance::ProbeTimedOut { .. }) }) => {
            format!("the {probe} probe of {container} times out in the queue")
        }
        Trouble::Obstacle(waiting @ Obstacle::Unschedulable { .. }) => format!("a pod gets no node ({waiting})"),
        Trouble::Obstacle(obstacle) => obstacle.to_string(),
        Trouble::Restarts(ended) => format!("{ended}, and restarts after a back-off"),
        Trouble::Evicted(fact) => match model.record.facts[*fact].fact.decision() {
            Decision::Evicted(why) => format!("a kubelet evicted a pod ({why})"),
            _ => "a kubelet evicted a pod".to_owned(),
        },
        Trouble::Preempted if model.record.decisions.is_empty() => {
            "a pod with a higher priority preempted one".to_owned()
        }
        Trouble::Preempted => "the policy preempted a pod".to_owned(),
        Trouble::NotServing => "pods got requests before they served".to_owned(),
        Trouble::Late => "responses took longer than the clients wait".to_owned(),
        Trouble::Errors => "pods responded with errors".to_owned(),
        Trouble::UnknownHost => "a host does not exist".to_owned(),
    }
}

/// The way of failed requests, and the trouble `behind` them.
fn of_requests(model: &Model, harm: &Harm, entry: &Entry, behind: Option<String>) -> String {
    let Some(setback) = entry.fact.setback() else { return behind.unwrap_or_default() };
    let call = chains::call_behind(model.record, entry);
    let last = call.as_ref().map_or(setback, |call| &call.setback);
    let is_overload = matches!(last, Setback::QueueFull | Setback::TimedOut { is_busy: true, .. });
    let path = call.as_ref().map(ToString::to_string).or(setback.blockage().map(ToString::to_string));
    let own = match setback {
        _ if is_overload => Some("its pods were overloaded"),
        Setback::Errors { .. } => Some("its pods responded with errors"),
        Setback::Slow { .. } => Some("its pods responded too slowly"),
        _ => None,
    };
    let words = match (path.or(own.map(str::to_owned)), behind) {
        (Some(path), Some(behind)) if own.is_none() => format!("{path} ({behind})"),
        (path, behind) => path.or(behind).unwrap_or_default(),
    };
    let mut parts = vec![words];
    if is_overload && let Some(service) = &harm.measure.object {
        parts.extend(overload::aggravations(model.record, service));
    }
    parts.join(", and ")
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

fn starvation(model: &Model, starved: &Entry) -> String {
    let sentence = story::sentence(model.record, starved);
    let What::Starved { by, .. } = &starved.fact.what else { return sentence };
    let largest = model.record.ending.largest_pods.iter().find(|it| it.at == starved.at && it.beside == *by);
    match largest.filter(|largest| largest.pod != *by) {
        Some(largest) => {
            format!(
                "{sentence}, while {} held most of it ({:.1}Gi)",
                largest.pod.name(),
                largest.bytes as f64 / f64::from(1 << 30)
            )
        }
        None => sentence,
    }
}
