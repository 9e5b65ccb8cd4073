//! The sentences of an answer.

use clustersim_analysis::causes::evidence::Evidence;
use clustersim_analysis::metrics::{HarmKind, Unit};
use clustersim_base::words::{count, grouped, some_of};
use clustersim_base::{Duration, SortedSet};
use clustersim_protocol::wire::fact::What;
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::engine::record::advice::Amount;
use serde_json::{Value, json};

use super::cause::with_partners;
use super::{Answer, Doubt, Harm, Verdict, cause, origin_words};
use crate::Report;
use crate::model::{path_name, spans_days};
use crate::origin::Origin;
use crate::times::{self, DAY};

/// The most further harms below the headline.
const FEW: usize = 2;
/// The most harms, and dips, in `summary.json`.
const MOST: usize = 100;

/// The sentence that follows the verdict.
pub fn headline(report: &Report, answer: &Answer) -> String {
    match answer.verdict {
        Verdict::Blocked | Verdict::Harm => match later_blockage(answer) {
            Some(blockage) => format!("{}; {}", sentence(report, &answer.harms[0]), sentence(report, blockage)),
            None => sentence(report, &answer.harms[0]),
        },
        Verdict::Unsure => doubt_sentence(report, &answer.doubts[0]),
        Verdict::NoHarmFound => without_harm(report, answer),
    }
}

/// The unfinished change that decides the verdict, if another harm is graver.
pub fn later_blockage(answer: &Answer) -> Option<&Harm> {
    let position = answer.harms.iter().position(Harm::is_blockage)?;
    (position > 0 && answer.verdict == Verdict::Blocked).then(|| &answer.harms[position])
}

fn without_harm(report: &Report, answer: &Answer) -> String {
    let model = &report.model;
    let state = if report.docker().is_some() && !report.has_cluster() {
        "no container failed"
    } else if !report.has_nodes() {
        "etcd kept working"
    } else if model.pods.is_empty() {
        "the cluster has no pods"
    } else if model.workloads.iter().all(|workload| workload.key.kind().is_finite()) {
        "no pod was lost or stuck"
    } else if answer.dips.is_empty() {
        "each workload got its pods, and kept them"
    } else {
        "each workload kept enough pods"
    };
    if model.faults().is_empty() {
        return state.to_owned();
    }
    let faults = some_of(model.faults().iter().map(|fault| fault.description.to_string()));
    let untested = if report.has_nodes() && model.traffic.is_empty() { "; no requests were sent" } else { "" };
    format!("{state}, despite {faults}{untested}")
}

/// The lines below the headline: its cause, the next harms, and the doubts.
pub fn details(report: &Report, answer: &Answer) -> Vec<String> {
    let first = if answer.verdict <= Verdict::Harm { answer.harms.first() } else { None };
    let mut lines =
        Vec::from_iter(first.and_then(|harm| cause(report, answer, harm)).map(|cause| format!("Cause: {cause}")));
    let others = answer.harms.iter().skip(usize::from(first.is_some()));
    let is_in_headline = |harm: &Harm| later_blockage(answer).is_some_and(|it| std::ptr::eq(it, harm));
    let mut others = Vec::from_iter(others.filter(|harm| !is_in_headline(harm)));
    if spans_days(report.model.record) {
        // A long run has the same harm again and again, which would hide the other kinds.
        let mut kinds = SortedSet::from_iter(first.map(|harm| harm.kind));
        others.retain(|harm| kinds.insert(harm.kind));
    }
    for harm in others.into_iter().filter(|harm| !is_repetition(answer, harm)).take(FEW) {
        let origin = origin_words(report, harm)
            .filter(|_| harm.origin != Origin::Behaviour)
            .filter(|origin| first.is_none_or(|it| origin_words(report, it).as_ref() != Some(origin)));
        let origin = origin.map(|origin| with_partners(report, harm, origin));
        let doubt = if harm.evidence == Evidence::Probable { "probably " } else { "" };
        lines.push(format!(
            "Also: {}{}",
            sentence(report, harm),
            origin.map(|it| format!(" ({doubt}{it})")).unwrap_or_default()
        ));
    }
    if answer.harms.is_empty() {
        lines.extend(answer.dips.first().map(|dip| format!("Smaller dip: {}", sentence(report, dip))));
    }
    let doubts = answer.doubts.iter().skip(usize::from(answer.verdict == Verdict::Unsure));
    let telling = doubts.filter(|doubt| !matches!(doubt, Doubt::Starting(_) | Doubt::Unnoticed(_) | Doubt::Dormant(_)));
    let label = |doubt: &Doubt| if matches!(doubt, Doubt::InDump(_)) { "In the dump" } else { "Unsure" };
    for doubt in telling.take(FEW) {
        let sentence = doubt_sentence(report, doubt);
        if !lines.iter().any(|line| line.ends_with(&sentence)) {
            lines.push(format!("{}: {sentence}", label(doubt)));
        }
    }
    lines
}

/// Whether the outage of the same workload says about as much as these missing pods.
fn is_repetition(answer: &Answer, harm: &Harm) -> bool {
    let is_outage = |other: &Harm| {
        other.kind == HarmKind::SecondsWithoutPods
            && other.subject == harm.subject
            && other.measure.from <= harm.measure.until
            && harm.measure.from <= other.measure.until
            && Some(2.0 * other.measure.amount.value) >= harm.seconds()
    };
    harm.kind == HarmKind::MissingPodSeconds && answer.harms.iter().any(is_outage)
}

/// The field `answer` of `summary.json`.
pub(crate) fn json(report: &Report, answer: &Answer) -> Value {
    let model = &report.model;
    let round = |number: f64| (number * 1e3).round() / 1e3;
    let harm = |harm: &Harm| {
        json!({
            "kind": harm.kind.name(),
            "subject": harm.subject,
            "value": round(harm.measure.amount.value),
            "from": harm.measure.from.map(|from| round(from.since(model.start).as_secs_f64())),
            "seconds": harm.seconds().map(round),
            "lasts": harm.measure.lasts,
            "periods": harm.measure.periods.len().max(1),
            "origin": origin_words(report, harm),
            "mechanism": super::means(report, answer, harm).first().and_then(|means| means.kind()),
            "evidence": match harm.evidence {
                Evidence::Recorded => "recorded",
                Evidence::Probable => "probable",
                Evidence::Measured { .. } => "measured",
                Evidence::ByItself => "byItself",
            },
            "text": sentence(report, harm),
            "cause": cause(report, answer, harm),
        })
    };
    let [harms, dips] = [&answer.harms, &answer.dips].map(|all| Vec::from_iter(all.iter().take(MOST).map(harm)));
    let doubts = Vec::from_iter(answer.doubts.iter().map(|doubt| doubt_sentence(report, doubt)));
    json!({ "verdict": answer.verdict, "text": headline(report, answer), "harm_count": answer.harms.len(), "harms": harms, "dips": dips, "doubts": doubts })
}

/// The doubts of a run's answer that come from its input. The answers about many runs name these.
pub fn doubts_about_input(record: &Record) -> Vec<String> {
    if record.inventory.unsimulated.is_empty() && record.inventory.symptoms.is_empty() {
        return Vec::new();
    }
    let report = Report::new(record);
    let doubts = report.answer().doubts.iter().filter(|it| matches!(it, Doubt::NotSimulated(_) | Doubt::InDump(_)));
    doubts.map(|doubt| doubt_sentence(&report, doubt)).collect()
}

pub fn sentence(report: &Report, harm: &Harm) -> String {
    let mut whole = sentence_of_sum(report, harm);
    if let Some(from) = harm.measure.from.filter(|_| harm.is_one_of_several) {
        whole = format!("{whole}, beginning at {}", times::second(report.model.record, from));
    }
    match harm.measure.longest_period().filter(|_| !harm.measure.is_stray) {
        Some(longest) => format!("{whole}, in {} periods of up to {}", harm.measure.periods.len(), time(longest)),
        None => whole,
    }
}

fn sentence_of_sum(report: &Report, harm: &Harm) -> String {
    let Harm { kind, subject, measure, .. } = harm;
    let end = if measure.lasts { ", until the end" } else { "" };
    let mut plain = words(*kind, subject, measure.amount).0;
    if *kind == HarmKind::WaitingPodSeconds && crate::summary::trace::batch_pods(&report.model).is_some() {
        plain = format!("batch pods waited for {} in all", figure(*kind, measure.amount));
    }
    if let (HarmKind::NeedlessPods, Some((usual, peak))) = (kind, measure.pods) {
        return format!(
            "the autoscaler took {subject} from {usual} to {peak} pods during a rollout, without more load"
        );
    }
    if let Some(held) = harm.held_removal(report.model.record).filter(|_| measure.amount.value == 1.0) {
        return format!(
            "the removal of {} ({}) does not end: it waits for a pod of {subject}",
            held.node,
            held.why.name()
        );
    }
    let is_removal = |fact: usize| {
        matches!(report.model.record.facts[fact].fact.what, What::Removed { .. } | What::DeletionMarked { .. })
    };
    if *kind == HarmKind::DeletedPods && !measure.fact.is_some_and(is_removal) {
        return format!("{subject} was scaled to 0 from {}", count(measure.amount.value as usize, "ready pod"));
    }
    let Some(length) = harm.seconds().map(time) else {
        let example = if subject.is_empty() { measure.object.as_ref() } else { None };
        return example.map_or(plain.clone(), |pod| format!("{plain}, such as {}", path_name(pod)));
    };
    match (kind, measure.pods) {
        (HarmKind::FailedRequests, _) => format!("{plain} during {length}{end}"),
        (HarmKind::SecondsWithoutPods, _) if report.docker().is_some() && harm.measure.object.is_none() => {
            format!("{subject} did not serve for {length}{end}")
        }
        (HarmKind::MissingPodSeconds, _) if measure.has_never_served => {
            format!("{subject} got no ready pod in {length}")
        }
        (HarmKind::MissingPodSeconds, Some((missing, wanted))) => {
            let wanted = count(wanted as usize, "pod");
            if measure.lasts {
                format!("{subject} lacked pods for {length}, and still lacks {missing} of {wanted}")
            } else {
                format!(
                    "{subject} lacked {}{missing} of {wanted} for {length}",
                    if missing > 1 { "up to " } else { "" }
                )
            }
        }
        _ => format!("{plain}{end}"),
    }
}

fn doubt_sentence(report: &Report, doubt: &Doubt) -> String {
    let record = report.model.record;
    match doubt {
        Doubt::BrokenInvariant(what) => format!("an invariant broke: {what}"),
        Doubt::NotSimulated(what) => format!("some workloads are not simulated: {what}"),
        Doubt::InDump(symptom) => symptom.to_string(),
        Doubt::Unchecked(number) => format!("the run ended too early for {}", count(*number, "expectation")),
        Doubt::HeldAtBoot(position) => {
            let description = record.expectations.get(*position).map_or("", |it| &it.description);
            format!("the expectation \"{description}\" passed only while the cluster was starting")
        }
        Doubt::UnderWay(step) => format!("the step \"{}\" is still under way: {}", step.description, step.reason),
        Doubt::HeldRemoval(position) => {
            let held = &record.ending.held_removals[*position];
            let until = held.until.map(|until| format!(" until {}", times::second(record, until))).unwrap_or_default();
            format!("the removal of {} ({}) waits for pod {}{until}", held.node, held.why.name(), path_name(&held.pod))
        }
        Doubt::Dormant(fault) => {
            format!("a fault lasts that may hit the next pod: {}", record.scenario.faults[*fault].description)
        }
        Doubt::Unanswered(service, open) => {
            format!("the run ended with {} to {} still waiting", count(*open, "request"), path_name(service))
        }
        Doubt::Starting(workload) => format!("pods of {} are still starting", path_name(workload)),
        Doubt::Unnoticed(fault) => {
            format!("it is too early to see the effects of {}", record.scenario.faults[*fault].description)
        }
    }
}

/// A harm as a sentence, and the label of its figure. A harm without a figure has its opposite as
/// the label.
pub(crate) fn words(kind: HarmKind, of: &str, amount: Amount) -> (String, String) {
    use HarmKind::*;
    let n = figure(kind, amount);
    let some = |noun: &str| count(amount.value as usize, noun);
    match kind {
        MissingPodSeconds => (format!("{of} lacked pods for {n}"), format!("{of} lacks pods")),
        SecondsWithoutPods => (format!("{of} had no ready pod for {n}"), format!("{of} has no pod")),
        FailedRequests => (format!("{} to {of} failed", some("request")), format!("failed requests to {of}")),
        SlowSeconds => (format!("{of} responded slowly for {n}"), format!("{of} responds slowly")),
        Restarts => (format!("{of} had {}", some("restart")), format!("restarts of {of}")),
        OomKills => (format!("{of} had {}", some("OOM kill")), format!("OOM kills of {of}")),
        Evictions => (format!("kubelets evicted {} of {of}", some("pod")), format!("evicted pods of {of}")),
        Preemptions => (format!("the scheduler preempted {} of {of}", some("pod")), format!("preempted pods of {of}")),
        WaitingPodSeconds => (
            format!("pods without a controller were not ready for {n} in all"),
            "pods without a controller wait".to_owned(),
        ),
        LostPods => {
            (format!("the cluster lost {} permanently", some("pod")), "pods that are lost permanently".to_owned())
        }
        UnfinishedJobs => (format!("{} of {of} did not complete", some("Job")), format!("incomplete Jobs of {of}")),
        JobSeconds => (format!("a Job of {of} was not complete for {n}"), format!("the time of a Job of {of}")),
        QueuedSeconds => (format!("{of} waited in its queue for {n}"), format!("the wait of {of} in its queue")),
        MissedRuns => (format!("{of} missed {}", some("run")), format!("missed runs of {of}")),
        LateRuns => (format!("{} of {of} began late", some("run")), format!("late runs of {of}")),
        LeaderlessSeconds => (format!("{of} had no leader for {n}"), format!("{of} has no leader")),
        LeaderChanges => (format!("etcd had {}", some("new leader")), "new leaders of etcd".to_owned()),
        FullSeconds => (format!("etcd was full for {n}"), "etcd is full".to_owned()),
        UnfinishedRollout => (format!("the rollout of {of} did not finish"), format!("the rollout of {of} finishes")),
        StalledSeconds => {
            (format!("the rollout of {of} stood still for {n}"), format!("the rollout of {of} stands still"))
        }
        FailedStep => (format!("the step \"{of}\" failed or did not end"), format!("the step \"{of}\" succeeds")),
        FailedExpectation => (format!("the expectation \"{of}\" failed"), format!("the expectation \"{of}\" holds")),
        DeletedPods => (format!("{of} was deleted with {}", some("ready pod")), format!("deleted pods of {of}")),
        NeedlessPods => (
            format!("the autoscaler of {of} added {} during a rollout, without more load", some("pod")),
            format!("needless pods of {of}"),
        ),
        SecondsWithoutEndpoints => {
            (format!("the Service {of} had no ready endpoint for {n}"), format!("the Service {of} has no endpoint"))
        }
        DeadEndpointSeconds => (
            format!("the Service {of} led to a stopped pod for {n}"),
            format!("the Service {of} leads to a stopped pod"),
        ),
        BelowBudgetSeconds => (
            format!("the PodDisruptionBudget {of} had too few healthy pods for {n}"),
            format!("the PodDisruptionBudget {of} has too few pods"),
        ),
        BelowStrategySeconds => (
            format!("{of} lacked more pods than its strategy allows for {n}"),
            format!("{of} lacks more pods than its strategy allows"),
        ),
        DeniedCalls => {
            let of = if of.is_empty() { "the clients" } else { of };
            (format!("{} of {of} will fail with the next connection", some("call")), format!("denied calls of {of}"))
        }
        KilledPods => {
            (format!("{of} had {} killed at the end of the grace period", some("pod")), format!("killed pods of {of}"))
        }
        UnfinishedRemovals => (
            format!("the removal of {} does not end: each waits for a pod of {of}", some("node")),
            format!("nodes that {of} keeps from being removed"),
        ),
        SlowApiSeconds => (format!("the API was slow or refused requests for {n}"), "the API is slow".to_owned()),
        ApiServerKills => (format!("the API servers had {}", some("OOM kill")), "OOM kills of API servers".to_owned()),
        PendingPods => (n, "Pending pods at the end".to_owned()),
        WantedPods => (n, format!("the most pods that {of} wants")),
        Nodes => (n, "the most nodes".to_owned()),
        Dollars => (n, "cost".to_owned()),
        StepSeconds => (n, format!("the step \"{of}\" takes")),
    }
}

pub(crate) fn figure(kind: HarmKind, Amount { value, seconds }: Amount) -> String {
    match (kind.row().unit, seconds) {
        (Unit::PodSeconds, Some(seconds)) if value >= seconds + 1.0 => {
            format!("{} ({} pod-seconds)", time(seconds), whole(value))
        }
        (Unit::Dollars, _) => format!("${value:.3}"),
        (Unit::Seconds | Unit::PodSeconds, _) => time(value),
        (Unit::Milliseconds | Unit::NodeHours | Unit::PerCent | Unit::Share | Unit::Uptime, _)
        | (Unit::Cores | Unit::Factor | Unit::Count(_), _) => whole(value),
    }
}

fn whole(number: f64) -> String {
    grouped(number.round() as u64)
}

fn time(seconds: f64) -> String {
    if seconds > DAY as f64 {
        return times::length(Duration::from_secs(seconds as u64));
    }
    if seconds < 9.95 && seconds.fract() > 0.0 { format!("{seconds:.1} s") } else { format!("{} s", whole(seconds)) }
}
