//! Tells a first installation that takes its own time from one that something holds up.
//!
//! Init containers, probes and the order of a StatefulSet can take minutes. That is how the
//! workload is meant to start, and no user has lost anything.

use clustersim_base::{Duration, Time};

use crate::availability::SLOW;
use crate::model::Model;

/// The time at which a workload first had all its pods, if nothing has held it up until then.
pub(super) fn undisturbed_until(model: &Model, workload: usize) -> Option<Time> {
    let mut steps = model.workloads[workload].steps.iter().skip_while(|step| step.wanted == 0).peekable();
    let began = steps.peek()?.at;
    let complete = steps.find(|step| step.ready >= step.wanted)?.at;
    if model.faults().iter().any(|fault| fault.at < complete && began < fault.end(Time::NEVER)) {
        return None;
    }
    // The time in which the workload lacked pods, and none of them was starting.
    let mut idle = Duration::ZERO;
    let mut busy_until = began;
    for pod in model.pods_of(workload).filter(|pod| pod.created < complete) {
        let ready = pod.ready?;
        let has_crashed = pod.restarts > 0 && pod.exits.iter().any(|fact| model.record.facts[*fact].at < ready);
        if has_crashed || pod.started?.since(pod.created) > SLOW {
            return None;
        }
        idle += pod.created.max(busy_until).since(busy_until);
        busy_until = busy_until.max(ready);
    }
    idle += complete.max(busy_until).since(busy_until);
    (idle <= SLOW).then_some(complete)
}
