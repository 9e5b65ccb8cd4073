//! What is broken in a steady cluster, before any change. Only the check-up counts it.

use clustersim_analysis::model::path_name;
use clustersim_base::Order;
use clustersim_base::words::count;
use clustersim_objects::imported::UNHEALTHY;
use clustersim_objects::{Key, Kind, Pod};

use super::causes::why_missing;
use super::{Class, Explanation, FOR_GOOD, Finding, Risk};
use crate::run::{ObservedRun, state};

/// The states in which a dump can catch a healthy pod.
const PASSING: [&str; 4] = ["ContainerCreating", "Pending", "PodInitializing", "Terminating"];

/// The gravest finding comes first.
pub(crate) fn broken(run: &ObservedRun) -> Vec<Finding> {
    let is_asked = |key: &&Key| run.experiment.question.namespace.as_ref().is_none_or(|name| name == key.namespace());
    let mut found = Vec::from_iter(run.unsettled.iter().filter(is_asked).map(|workload| unsettled(run, workload)));
    for (key, pod) in state::pods(run.observer()).filter(|(key, _)| is_asked(key)) {
        found.extend(lone_pod(run, key, pod).or_else(|| placed_only_here(run, key, pod)));
    }
    for (key, _) in run.all(Kind::Node).filter(|(_, it)| it.as_node().is_some_and(|node| !node.is_ready())) {
        let summary = format!("the node {} is not Ready", key.name());
        found.push(Finding::unknown(Risk::Broken, key, summary, "it is not known whether it comes back"));
    }
    found.order_by_key(Finding::gravity);
    found
}

fn unsettled(run: &ObservedRun, workload: &Key) -> Finding {
    let name = path_name(workload);
    let tally = run.tally(workload);
    let why = why_missing(run, workload).unwrap_or_else(|| Explanation::new("the cause is not known"));
    if tally.ready >= tally.wanted {
        return Finding::unknown(Risk::Broken, workload, format!("the roll-out of {name} has not finished"), why);
    }
    let summary = format!("{name} has {} of {} ready", tally.ready, count(tally.wanted as usize, "pod"));
    let why = with_doubts(run, workload, why);
    let finding = Finding::of_workload(Class::MissingReplicas, workload, summary, why).called(Risk::Broken);
    if tally.ready == 0 { finding.down_for(FOR_GOOD) } else { finding }
}

fn with_doubts(run: &ObservedRun, workload: &Key, why: Explanation) -> Explanation {
    let may_pass = |pod: &Pod| pod.meta.annotation(UNHEALTHY).is_some_and(|state| PASSING.contains(&state.as_str()));
    let mut unready = run.pods(workload).filter(|pod| pod.is_active() && !pod.is_ready()).peekable();
    if run.experiment.question.manifests.is_some() {
        why.unsure("your cluster may have what the assumed one lacks")
    } else if unready.peek().is_some() && unready.all(may_pass) {
        why.unsure("the dump may have caught these pods while they start")
    } else {
        why
    }
}

/// A pod without a workload that is not ready, or that of a Job without a node.
fn lone_pod(run: &ObservedRun, key: &Key, pod: &Pod) -> Option<Finding> {
    let state = state::lone_trouble(pod, run.observer().workload_of_pod(key).unwrap_or(key))?;
    let why = run.finder().of_pod(key, pod).map(|obstacle| obstacle.brief().to_string()).unwrap_or_default();
    Some(Finding::unknown(Risk::Broken, key, format!("the pod {} is {state}", path_name(key)), why))
}

fn placed_only_here(run: &ObservedRun, key: &Key, pod: &Pod) -> Option<Finding> {
    let was_pending = run.experiment.knowledge.unhealthy.iter().any(|it| it.reason == "Pending" && it.object.is(key));
    let summary = || format!("the pod {} is Pending in the dump, but runs in the simulation", path_name(key));
    let why = "unless it is new, the real scheduler is down, or has rules that are not known";
    (was_pending && pod.is_ready()).then(|| Finding::unknown(Risk::OtherStatus, key, summary(), why))
}
