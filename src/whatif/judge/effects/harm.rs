//! Words and explains the difference of the two analyses, in the classes that have released names.
//! `merging/other_harm.rs` reports the rest.

use clustersim_analysis::difference::{Course, Extent, Worsening};
use clustersim_analysis::levels::{Dip, Gauge, Level};
use clustersim_analysis::metrics::HarmKind;
use clustersim_analysis::model::path_name;
use clustersim_base::words::{count, span_rounded_up as span};
use clustersim_base::{Duration, Order};
use clustersim_manifest::selection::{pod_labels, wanted};
use clustersim_objects::{Key, Kind, Object, Pod};

use super::causes::{why_fewer, why_missing};
use super::{Class, Explanation, FOR_GOOD, Finding, Runs};
use crate::run::ObservedRun;

/// A single lost pod ranks below a workload that is down for good, and above any shorter outage.
const LOST_POD: Duration = Duration::from_secs(FOR_GOOD.as_secs() - 1);

/// How long the lowest level lasts, and the whole dip if that is longer.
fn how_long(dip: Dip) -> String {
    let whole = if dip.is_over { format!("for {}", span(dip.lasts)) } else { "until the end".to_owned() };
    let lowest = format!("for {}", span(dip.lowest_lasts));
    if dip.ends_lowest || lowest == whole { whole } else { format!("{lowest} (too few {whole})") }
}

/// The time without a ready pod: in words, and as a number for the ranking.
fn outage(dip: Dip) -> (String, Duration) {
    if !dip.is_over {
        ("any more".to_owned(), FOR_GOOD)
    } else if dip.times > 1 {
        (format!("{} in all, in {} outages of up to {}", how_long(dip), dip.times, span(dip.longest)), dip.longest)
    } else {
        (how_long(dip), dip.lasts)
    }
}

/// The objects that have too few pods or endpoints.
pub fn missing_pods(&Runs { run, without, ref difference, .. }: &Runs) -> Vec<Finding> {
    let mut found = Vec::new();
    let mut by_object = Vec::from_iter(difference.iter().filter_map(|worse| Some((worse.object?, worse))));
    // The smallest share of ready pods comes first. Among equal shares, StatefulSets come first.
    by_object.order_by_key(|(key, _)| {
        let last = run.measured.gauges.get(*key).map(Gauge::last).unwrap_or_default();
        (last.ready * 100 / last.wanted.max(1), !key.kind().has_stable_identity(), *key)
    });
    for own in by_object.chunk_by(|one, next| one.0 == next.0) {
        found.extend(most_telling(own.iter().filter_map(|(key, worse)| worded(run, without, key, worse)).collect()));
    }
    found
}

pub fn interrupted_jobs(run: &ObservedRun) -> Vec<Finding> {
    run.touched.keys().filter(|key| key.kind().is_finite()).filter_map(|key| interrupted_job(run, key)).collect()
}

/// `None` if the harm has no released class, or if the change has asked for it.
fn worded(run: &ObservedRun, without: &Course, key: &Key, worse: &Worsening) -> Option<Finding> {
    match (worse.kind.class(), worse.extent) {
        (Class::MissingReplicas, Extent::AtEnd) if !worse.measure.is_spare_at_end => {
            missing_replicas(run, without, key)
        }
        (Class::MissingReplicas, Extent::Dip(dip)) => fewer_replicas(run, key, dip),
        (Class::NoReadyPod, Extent::Dip(dip)) => without_pods(run, key, worse, dip),
        (Class::NoEndpoint, Extent::Dip(dip)) => without_endpoints(run, key, outage(dip)),
        (Class::NoEndpoint, Extent::AtEnd) => without_endpoints(run, key, ("at any time".to_owned(), FOR_GOOD)),
        (Class::BelowBudget, Extent::Dip(dip)) => below_budget(run, key, dip),
        (Class::BelowStrategy, Extent::Dip(dip)) => Some(below_strategy(run, key, dip)),
        (Class::LostPod, Extent::Amount) if key.kind().is_finite() => stopped_job(run, key),
        (Class::LostPod, Extent::Amount) => lost_pod(run, key),
        (_, Extent::Dip(_) | Extent::AtEnd | Extent::Minute(_) | Extent::Amount) => None,
    }
}

/// The gravest of the findings about one object, and an outage that it does not mention.
fn most_telling(mut own: Vec<Finding>) -> Vec<Finding> {
    own.order_by_key(|finding| finding.would_be);
    own.dedup_by(|later, first| first.outage > Duration::ZERO || later.outage == Duration::ZERO);
    own
}

/// Whether a pod ran before the changes, and neither a kubelet nor a custom controller manages it.
pub fn ran_unmanaged(run: &ObservedRun, pod: &Key) -> bool {
    let old = run.old(pod).and_then(Object::as_pod);
    old.is_some_and(|old| old.meta.controller().is_none() && !old.is_mirror() && old.is_active() && old.node.is_some())
}

fn lost_pod(run: &ObservedRun, pod: &Key) -> Option<Finding> {
    if !ran_unmanaged(run, pod) {
        return None;
    }
    let why = why_fewer(run, pod).unwrap_or_else(|| Explanation::new("no controller creates it again"));
    let summary = format!("the pod {} is lost permanently", path_name(pod));
    Some(Finding::new(Class::LostPod, pod, summary, why).affecting(pod, &[]).down_for(LOST_POD))
}

/// The pods that a workload lacks at the end of the run without the change, apart from those
/// that a scale-down removes. A StatefulSet removes its last pods, others their unready ones.
pub fn missing_anyway(run: &ObservedRun, without: &Course, key: &Key) -> u64 {
    let Some(last) = without.gauges.get(key).map(Gauge::last) else { return 0 };
    let sets = [run.old(key), run.get(key)].map(|it| it.and_then(Object::as_stateful_set));
    let removed = if let [Some(old), Some(new)] = sets {
        let pod = |ordinal: u64| run.old(&Key::pod(key.namespace(), &format!("{}-{ordinal}", key.name())));
        let removed = old.ordinals().filter(|ordinal| !new.ordinals().contains(ordinal));
        removed.filter(|ordinal| !pod(*ordinal).and_then(Object::as_pod).is_some_and(Pod::is_ready)).count() as u64
    } else if key.kind().is_scalable() {
        last.wanted.saturating_sub(run.tally(key).wanted)
    } else {
        0
    };
    last.wanted.saturating_sub(last.ready + removed)
}

fn missing_replicas(run: &ObservedRun, without: &Course, key: &Key) -> Option<Finding> {
    let Level { ready, wanted, peak, .. } = run.measured.gauges.get(key)?.last();
    let unnoticed = |pod: &&Pod| pod.is_active() && pod.is_ready() && run.is_on_lost_node(pod);
    let unnoticed = run.pods(key).filter(unnoticed).count();
    // Pods that a change asks for in vain block it. Only those that ran before are harm.
    let expected = wanted.saturating_sub(missing_anyway(run, without, key));
    let expected = if run.goals.contains(key) { expected.min(peak) } else { expected };
    let flaps = !run.touched.contains_key(key) && without.gauges.get(key).is_some_and(|it| it.levels.len() > 1);
    if ready >= expected || flaps {
        return None;
    }
    let why = match unnoticed {
        0 => why_missing(run, key).or_else(|| why_fewer(run, key)).unwrap_or_default(),
        _ => Explanation::new("the control plane has not reacted to the loss of the nodes"),
    };
    let summary = format!("{} stays at {ready} of {}", path_name(key), count(wanted as usize, "pod"));
    let outage = if ready == 0 { FOR_GOOD } else { Duration::ZERO };
    Some(Finding::of_workload(Class::MissingReplicas, key, summary, why).down_for(outage))
}

fn without_pods(run: &ObservedRun, key: &Key, worse: &Worsening, dip: Dip) -> Option<Finding> {
    // A new workload is no evidence that it does the work of a removed one. A shared Service is.
    let is_removed = worse.kind == HarmKind::DeletedPods && !run.coverage().has(Kind::Service, run.object(key)?);
    if worse.measure.is_dip && !is_removed {
        return None;
    }
    let (when, outage) = outage(dip);
    let summary = format!("{} has no ready pod {when}", path_name(key));
    Some(Finding::of_workload(Class::NoReadyPod, key, summary, why_dip(run, &[key], !dip.is_over)).down_for(outage))
}

/// `None` unless a Job that still exists has lost a pod to the changes.
fn why_interrupted(run: &ObservedRun, job: &Key) -> Option<Explanation> {
    run.get(job)?;
    Some(Explanation { instead: None, fixes: Vec::new(), ..why_fewer(run, job)? })
}

fn interrupted_job(run: &ObservedRun, key: &Key) -> Option<Finding> {
    let summary = format!("the Job {} is interrupted", path_name(key));
    Some(Finding::of_workload(Class::Dip, key, summary, why_interrupted(run, key)?))
}

/// A Job that has lost a pod, and fails or can't start another one.
fn stopped_job(run: &ObservedRun, key: &Key) -> Option<Finding> {
    let why = why_interrupted(run, key)?;
    let name = path_name(key);
    if run.pods(key).any(|pod| pod.is_active() && pod.node.is_none()) {
        Some(Finding::of_workload(
            Class::MissingReplicas,
            key,
            format!("the Job {name} lacks a pod"),
            why_missing(run, key)?,
        ))
    } else if run.failed_jobs.contains(key) {
        Some(Finding::of_workload(Class::LostPod, key, format!("the Job {name} fails"), why).down_for(LOST_POD))
    } else {
        None
    }
}

fn has_ready(key: &Key, dip: Dip) -> String {
    format!("{} has {} of {} pods ready {}", path_name(key), dip.lowest.ready, dip.lowest.wanted, how_long(dip))
}

fn fewer_replicas(run: &ObservedRun, key: &Key, dip: Dip) -> Option<Finding> {
    // The pods of a DaemonSet come and go with their nodes.
    if key.kind().has_pod_per_node() && !run.written.contains(key) {
        return None;
    }
    Some(Finding::of_workload(Class::Dip, key, has_ready(key, dip), why_fewer(run, key).unwrap_or_default()))
}

fn below_strategy(run: &ObservedRun, key: &Key, dip: Dip) -> Finding {
    let summary = format!("{}, and its rollout strategy needs {}", has_ready(key, dip), dip.lowest.needed);
    Finding::of_workload(Class::BelowStrategy, key, summary, why_fewer(run, key).unwrap_or_default())
}

fn below_budget(run: &ObservedRun, key: &Key, dip: Dip) -> Option<Finding> {
    let mut workloads = run.behind(key);
    workloads.retain(|workload| run.get(workload).is_some());
    let name = match workloads[..] {
        [] => return None,
        [workload] => path_name(workload),
        _ => path_name(key),
    };
    let (pods, needed) = (count(dip.lowest.ready as usize, "ready pod"), dip.lowest.needed);
    let summary = format!("{name} falls to {pods} {}, and its PodDisruptionBudget needs {needed}", how_long(dip));
    Some(
        Finding::new(Class::BelowBudget, key, summary, why_dip(run, &workloads, !dip.is_over))
            .affecting(key, &workloads),
    )
}

fn why_dip(run: &ObservedRun, workloads: &[&Key], lasts: bool) -> Explanation {
    // The end of a pod explains only a passing lack. A further replica would find no node either.
    let is_pending = |workload: &&&Key| run.pods(workload).any(|pod| pod.is_active() && pod.node.is_none());
    if lasts && let Some(why) = workloads.iter().filter(is_pending).find_map(|workload| why_missing(run, workload)) {
        return why;
    }
    // Pods that stay away for a doubtful reason make the length of the dip doubtful, too.
    let doubt = || workloads.iter().filter_map(|workload| why_missing(run, workload)).find(|why| why.is_unsure);
    let why = run.edit().lacks_dump().then(doubt).flatten();
    let losses = || workloads.iter().filter_map(|workload| why_fewer(run, workload));
    let why = why.or_else(|| {
        losses().reduce(|first, next| Explanation { fixes: [&first.fixes[..], &next.fixes].concat(), ..first })
    });
    why.or_else(|| workloads.iter().find_map(|workload| why_missing(run, workload))).unwrap_or_default()
}

fn without_endpoints(run: &ObservedRun, key: &Key, (when, outage): (String, Duration)) -> Option<Finding> {
    let is_new = run.old(key).is_none() && run.written.contains(key);
    let mut workloads = run.behind(key);
    if let Some(service) = run.get(key).filter(|_| workloads.is_empty()) {
        // A new workload may never have had a pod.
        workloads.extend(run.workloads().filter(|(_, it)| service.covers(it)).map(|(key, _)| key));
    }
    let is_parked = |workload: &&Key| !workload.kind().has_pod_per_node() && run.observer().tally(workload).wanted == 0;
    if is_new && !workloads.is_empty() && workloads.iter().all(is_parked) {
        return None;
    }
    let why = match run.get(key) {
        None => Explanation::new("the Service is deleted"),
        Some(service) => selects_nothing(run, service).unwrap_or_else(|| why_dip(run, &workloads, outage == FOR_GOOD)),
    };
    let summary = format!("the Service {} has no ready endpoint {when}", path_name(key));
    Some(Finding::new(Class::NoEndpoint, key, summary, why).affecting(key, &workloads).down_for(outage))
}

/// `None` if the Service selects pods, or has lost them in another way than by labels.
fn selects_nothing(run: &ObservedRun, service: &Object) -> Option<Explanation> {
    let (key, selector) = (service.key(), &service.as_service()?.spec.selector);
    let objects = || run.all(Kind::Pod).chain(run.workloads()).map(|(_, object)| object);
    let is_deleted = |workload: &&Key| run.get(workload).is_none();
    if objects().any(|object| service.covers(object)) || run.behind(&key).iter().any(is_deleted) {
        return None;
    }
    let labels = wanted(selector, key.namespace(), &pod_labels(objects()));
    let mut why = Explanation::new(format!("no pod has the labels {labels}"));
    if run.old(&key).is_none() && selector.iter().any(|(label, _)| is_label_of_operator(run, label)) {
        return Some(why.unsure("the controller of a custom kind may create such pods"));
    }
    // The pods of a new Service may be in what was not read.
    why.is_unsure = run.old(&key).is_none() && run.experiment.skipped().next().is_some();
    Some(why.instead("correct the selector; if it is meant so, give the pods these labels first"))
}

/// Whether the domain of a label is the group of a custom object, or ends it.
fn is_label_of_operator(run: &ObservedRun, label: &str) -> bool {
    let Some((domain, _)) = label.split_once('/') else { return false };
    let mut kinds = run.observer().objects().iter().map(|(key, _)| key.kind());
    kinds.any(|kind| kind.is_custom() && (kind.group().ends_with(domain) || domain.ends_with(kind.group())))
}
