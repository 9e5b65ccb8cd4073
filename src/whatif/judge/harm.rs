//! Finds the harm that the run with the change has and the other one lacks, and smaller dips.

use clustersim_analysis::model::path_name;
use clustersim_base::words::{count, span_rounded_up as span};
use clustersim_base::{Duration, Order, Set};
use clustersim_manifest::selection::{missing_port, pod_labels, wanted};
use clustersim_objects::{Key, Kind, Object, Pod};

use super::causes::{why_fewer, why_missing};
use super::inputs::lacks_dump;
use super::{Class, Explanation, FOR_GOOD, Finding, control_plane, failures, system};
use crate::run::gauges::{Dip, Gauge, Level, is_worse};
use crate::run::{Measured, ObservedRun, state};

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
    let times = if dip.times > 1 { format!(" in all, in {} outages", dip.times) } else { String::new() };
    if dip.is_over { (how_long(dip) + &times, dip.lasts) } else { ("any more".to_owned(), FOR_GOOD) }
}

pub fn judge(run: &ObservedRun, without: &Measured) -> Vec<Finding> {
    let (mut found, mut failing) = (Vec::from_iter(control_plane::stopped(run)), Vec::new());
    for pod in run.measured.lost_pods.difference(&without.lost_pods) {
        let why = why_fewer(run, pod).unwrap_or_else(|| Explanation::new("no controller creates it again"));
        let summary = format!("the pod {} is lost permanently", path_name(pod));
        found.push(Finding::new(Class::LostPod, pod, summary, why).affecting(pod, &[]).down_for(LOST_POD));
    }
    // The smallest share of ready pods comes first. Among equal shares, StatefulSets come first.
    let mut gauges: Vec<(&Key, &Gauge)> = run.measured.gauges.iter().collect();
    gauges
        .order_by_key(|(key, it)| (it.last().ready * 100 / it.last().wanted.max(1), !key.kind().has_stable_identity()));
    for (key, gauge) in gauges {
        if key.kind() == Kind::Service {
            let outage = without_endpoints(run, without, key, gauge);
            let port = without_port(run, key).filter(|_| outage.as_ref().is_none_or(|it| it.outage != FOR_GOOD));
            failing.extend((outage.is_none() && port.is_none()).then_some(key));
            found.extend(outage.into_iter().chain(port));
        } else if key.kind() == Kind::PodDisruptionBudget {
            found.extend(below_budget(run, without, key, gauge));
        } else if key.kind() != Kind::Node {
            let missing = missing_replicas(run, without, key, gauge);
            let has_outage = missing.as_ref().is_some_and(|finding| finding.outage > Duration::ZERO);
            let outage = without_pods(run, without, key, gauge).filter(|_| !has_outage);
            let dip = (missing.is_none() && outage.is_none()).then(|| below_replicas(run, without, key, gauge));
            found.extend([missing, outage, dip.flatten()].into_iter().flatten());
        }
    }
    found.extend(failures::judge(run, without, &failing));
    found.extend(system::judge(run));
    let jobs = run.touched.keys().filter(|key| key.kind().is_finite());
    found.extend(jobs.filter_map(|key| stopped_job(run, key)));
    let harm = found.iter().filter(|finding| finding.class < Class::FailedRequests);
    let harmed: Set<String> = harm.flat_map(|finding| finding.workloads.clone()).collect();
    found.retain(|it| it.class != Class::Dip || !it.workloads.iter().all(|name| harmed.contains(name)));
    found
}

/// The dip of an object, unless it has much the same without the change.
fn new_dip(without: &Measured, key: &Key, gauge: &Gauge, least: fn(&Level) -> u64) -> Option<Dip> {
    let dip = gauge.dip(without.end, least)?;
    let anyway = without.gauges.get(key).and_then(|gauge| gauge.dip(without.end, least));
    let is_new = anyway.is_none_or(|anyway| {
        dip.lowest.ready < anyway.lowest.ready || is_worse(dip.lasts.as_millis(), anyway.lasts.as_millis())
    });
    is_new.then_some(dip)
}

/// The pods that a workload lacks at the end of the run without the change, apart from those
/// that a scale-down removes. A StatefulSet removes its last pods, others their unready ones.
pub fn missing_anyway(run: &ObservedRun, without: &Measured, key: &Key) -> u64 {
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

fn missing_replicas(run: &ObservedRun, without: &Measured, key: &Key, gauge: &Gauge) -> Option<Finding> {
    let Level { ready, wanted, peak, .. } = gauge.last();
    let unnoticed = |pod: &&Pod| pod.is_active() && pod.is_ready() && run.is_on_lost_node(pod);
    let unnoticed = run.pods(key).filter(unnoticed).count();
    // Pods that a change asks for in vain block it. Only those that ran before are harm.
    let expected = wanted.saturating_sub(missing_anyway(run, without, key));
    let expected = if run.goals.contains(key) { expected.min(peak) } else { expected };
    // A lost node needs no pod of a DaemonSet, and neither does one that was dead before.
    let was_on_dead_node = |pod: &Pod| {
        let node = pod.node.as_ref().and_then(|name| run.old(&Key::node(name))?.as_node());
        node.is_some_and(|node| !node.is_ready())
    };
    let is_needless = key.kind().has_pod_per_node()
        && run.tally(key).current >= wanted
        && run
            .pods(key)
            .all(|pod| pod.is_ready() || !pod.is_active() || run.is_on_lost_node(pod) || was_on_dead_node(pod));
    let flaps = !run.touched.contains_key(key) && without.gauges.get(key).is_some_and(|it| it.levels.len() > 1);
    if ready >= expected || is_needless || flaps {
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

/// A workload that has no ready pod. If a Service selects it, the endpoints count.
fn without_pods(run: &ObservedRun, without: &Measured, key: &Key, gauge: &Gauge) -> Option<Finding> {
    let dip = new_dip(without, key, gauge, |_| 1)?;
    let is_served = run.coverage().has(Kind::Service, run.object(key)?);
    // The pods of a DaemonSet come and go with their nodes.
    let is_unchanged = !run.written.contains(key) && run.get(key).is_some();
    if is_served || (key.kind().has_pod_per_node() && is_unchanged) {
        return None;
    }
    let (when, outage) = outage(dip);
    let summary = format!("{} has no ready pod {when}", path_name(key));
    Some(Finding::of_workload(Class::NoReadyPod, key, summary, why_dip(run, &[key])).down_for(outage))
}

/// A Job that has lost a pod, and fails or can't start another one.
fn stopped_job(run: &ObservedRun, key: &Key) -> Option<Finding> {
    let why = why_fewer(run, key).filter(|_| run.get(key).is_some())?;
    let (name, why) = (path_name(key), Explanation { instead: None, ..why });
    let has_failed = run.failed_jobs.contains(key);
    let finding = if run.pods(key).any(|pod| pod.is_active() && pod.node.is_none()) {
        Finding::new(Class::MissingReplicas, key, format!("the Job {name} lacks a pod"), why_missing(run, key)?)
    } else if has_failed {
        Finding::new(Class::LostPod, key, format!("the Job {name} fails"), why).down_for(LOST_POD)
    } else {
        Finding::new(Class::Dip, key, format!("the Job {name} is interrupted"), why)
    };
    Some(finding.affecting(key, &[key]))
}

fn below_replicas(run: &ObservedRun, without: &Measured, key: &Key, gauge: &Gauge) -> Option<Finding> {
    let dip = new_dip(without, key, gauge, |level| level.wanted)?;
    let (name, why) = (path_name(key), why_fewer(run, key).unwrap_or_default());
    let has =
        |dip: Dip| format!("{name} has {} of {} pods ready {}", dip.lowest.ready, dip.lowest.wanted, how_long(dip));
    let below = new_dip(without, key, gauge, |level| level.needed);
    let finding = match below.filter(|_| !run.object(key).is_some_and(|workload| run.has_budget(workload))) {
        Some(dip) => {
            let summary = format!("{}, and its roll-out strategy needs {}", has(dip), dip.lowest.needed);
            Finding::new(Class::BelowStrategy, key, summary, why)
        }
        // Its pods come and go with their nodes.
        None if key.kind().has_pod_per_node() && !run.written.contains(key) => return None,
        None => Finding::new(Class::Dip, key, has(dip), why),
    };
    Some(finding.affecting(key, &[key]))
}

fn below_budget(run: &ObservedRun, without: &Measured, key: &Key, gauge: &Gauge) -> Option<Finding> {
    let dip = new_dip(without, key, gauge, |level| level.needed)?;
    let mut workloads = run.behind(key);
    workloads.retain(|workload| run.get(workload).is_some());
    let name = match workloads[..] {
        [] => return None,
        [workload] => path_name(workload),
        _ => path_name(key),
    };
    let (pods, needed) = (count(dip.lowest.ready as usize, "ready pod"), dip.lowest.needed);
    let summary = format!("{name} falls to {pods} {}, and its PodDisruptionBudget needs {needed}", how_long(dip));
    Some(Finding::new(Class::BelowBudget, key, summary, why_dip(run, &workloads)).affecting(key, &workloads))
}

fn why_dip(run: &ObservedRun, workloads: &[&Key]) -> Explanation {
    // Pods that stay away for a doubtful reason make the length of the dip doubtful, too.
    let doubt = || workloads.iter().filter_map(|workload| why_missing(run, workload)).find(|why| why.is_unsure);
    let why = lacks_dump(run).then(doubt).flatten();
    let why = why.or_else(|| workloads.iter().find_map(|workload| why_fewer(run, workload)));
    why.or_else(|| workloads.iter().find_map(|workload| why_missing(run, workload))).unwrap_or_default()
}

fn without_endpoints(run: &ObservedRun, without: &Measured, key: &Key, gauge: &Gauge) -> Option<Finding> {
    let is_new = run.old(key).is_none() && run.written.contains(key);
    let (when, outage) = match new_dip(without, key, gauge, |level| level.needed) {
        Some(dip) => outage(dip),
        None if is_new && gauge.last().peak < gauge.last().needed => ("at any time".to_owned(), FOR_GOOD),
        None => return None,
    };
    let mut workloads = run.behind(key);
    if let Some(service) = run.get(key).filter(|_| workloads.is_empty()) {
        // A new workload may never have had a pod.
        workloads.extend(run.workloads().filter(|(_, it)| state::covers(service, it)).map(|(key, _)| key));
    }
    let is_parked = |workload: &&Key| !workload.kind().has_pod_per_node() && run.observer().tally(workload).wanted == 0;
    if is_new && !workloads.is_empty() && workloads.iter().all(is_parked) {
        return None;
    }
    let why = match run.get(key) {
        None => Explanation::new("the Service is deleted"),
        Some(service) => selects_nothing(run, service).unwrap_or_else(|| why_dip(run, &workloads)),
    };
    let summary = format!("the Service {} has no ready endpoint {when}", path_name(key));
    Some(Finding::new(Class::NoEndpoint, key, summary, why).affecting(key, &workloads).down_for(outage))
}

/// `None` if the Service selects pods, or has lost them in another way than by labels.
fn selects_nothing(run: &ObservedRun, service: &Object) -> Option<Explanation> {
    let (key, selector) = (service.key(), &service.as_service()?.spec.selector);
    let objects = || run.all(Kind::Pod).chain(run.workloads()).map(|(_, object)| object);
    let is_deleted = |workload: &&Key| run.get(workload).is_none();
    if objects().any(|object| state::covers(service, object)) || run.behind(&key).iter().any(is_deleted) {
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

/// A Service whose target port no container has any more. Simulated requests ignore ports.
fn without_port(run: &ObservedRun, key: &Key) -> Option<Finding> {
    run.written.iter().find(|written| written.namespace() == key.namespace())?;
    let service = run.get(key)?.as_service()?;
    let candidates = run.coverage().candidates(run.get(key)?);
    let port = missing_port(service, candidates.into_iter().filter_map(|workload| run.get(workload)))?;
    if !port.is_named && run.experiment.plan.networking.has_open_ports {
        return None;
    }
    // A workload may have had no pods.
    let lacked = |of_kind: fn(Kind) -> bool| {
        let old = run.before.values().map(|stored| &*stored.object).filter(|it| of_kind(it.kind()));
        missing_port(run.old(key)?.as_service()?, old)
    };
    if lacked(|kind| kind == Kind::Pod).or_else(|| lacked(Kind::has_rollouts)).is_some() {
        return None;
    }
    let why = Explanation { is_unsure: !port.is_named, ..Explanation::new(port.to_string()) };
    let summary = format!("the Service {} leads to a port that its pods don't declare", path_name(key));
    Some(Finding::new(Class::NoEndpoint, key, summary, why).affecting(key, &run.behind(key)).down_for(FOR_GOOD))
}
