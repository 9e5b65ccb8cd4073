//! Tells pods that take their own time to start from those that something holds up.
//!
//! Init containers, probes and the order of a StatefulSet can take minutes. That is how the
//! workload is meant to start, and no user has lost anything.
//!
//! A fault, a crash, a failed pull and a missing dependency hold an installation up. So does a pod
//! that waits more than a minute for its node, its volumes and its images.

use std::ops::Range;

use clustersim_base::{Duration, Time};
use clustersim_protocol::wire::fact::What;
use clustersim_simulator::engine::plan::Impact;
use clustersim_simulator::engine::record::FaultInfo;

use super::pod_facts::PodFacts;
use crate::availability::SLOW;
use crate::model::{Model, Pod};

/// The time at which a workload first had all its pods, if nothing has held it up until then.
pub(super) fn installed_at(facts: &PodFacts, workload: usize) -> Option<Time> {
    let mut steps = facts.model.workloads[workload].steps.iter().skip_while(|step| step.wanted == 0).peekable();
    let began = steps.peek()?.at;
    let complete = steps.find(|step| step.ready >= step.wanted)?.at;
    let has_fault = faults_in(facts.model, began..complete).next().is_some();
    (!has_fault && start_in_turn(facts, workload, began..complete, |_, pod| pod.created)).then_some(complete)
}

/// Whether the pods that a workload created in this time have waited for nothing but new nodes.
pub(super) fn is_undisturbed(facts: &PodFacts, workload: usize, time: Range<Time>) -> bool {
    if faults_in(facts.model, time.clone()).any(|fault| fault.variant.has(Impact::WithholdsMachines)) {
        return false;
    }
    start_in_turn(facts, workload, time, |model, pod| {
        pod.bound.map_or(pod.created, |(_, node)| model.nodes[node].lifetime.start.max(pod.created))
    })
}

fn faults_in<'m>(model: &'m Model, time: Range<Time>) -> impl Iterator<Item = &'m FaultInfo> {
    model.faults().iter().filter(move |fault| fault.at < time.end && time.start < fault.end(Time::NEVER))
}

/// `earliest` gives the time from which a pod could have started.
fn start_in_turn(facts: &PodFacts, workload: usize, time: Range<Time>, earliest: fn(&Model, &Pod) -> Time) -> bool {
    let model = facts.model;
    let mut obstacles = facts.obstacles(model.workloads[workload].key).iter().map(|it| &model.record.facts[*it]);
    if obstacles.any(|it| time.contains(&it.at) && !matches!(it.fact.what, What::Unschedulable { .. })) {
        return false;
    }
    // The time in which the workload lacked pods, and none of them was starting.
    let mut idle = Duration::ZERO;
    let mut busy_until = time.start;
    let is_new = |pod: &&Pod| time.contains(&pod.created) || (pod.alive_at(time.start) && pod.ready > Some(time.start));
    for pod in model.pods_of(workload).filter(is_new) {
        let Some((started, ready)) = pod.started.zip(pod.ready) else { return false };
        let has_crashed = pod.restarts > 0 && pod.exits.iter().any(|fact| model.record.facts[*fact].at < ready);
        if has_crashed || started.since(earliest(model, pod)) + model.late_pulls(pod) > SLOW {
            return false;
        }
        idle += pod.created.max(busy_until).since(busy_until);
        busy_until = busy_until.max(ready);
    }
    idle += time.end.max(busy_until).since(busy_until);
    idle <= SLOW
}
