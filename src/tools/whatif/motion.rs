//! Whether a cluster is steady. Silence alone does not show that: a pod may need minutes to start,
//! and pods stay on a lost node for five minutes.

use clustersim_base::{Name, SortedSet};
use clustersim_objects::imported::UNHEALTHY;
use clustersim_objects::node::taints::UNREACHABLE;
use clustersim_objects::{Key, Phase, Pod, Taint, TaintEffect, Uid};
use clustersim_simulator::engine::observer::Observer;

use super::state;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Motion {
    Still,
    /// Components retry something that has failed so far.
    Retrying,
    /// Something is under way.
    Moving,
}

/// The motion of the whole cluster, apart from the `ignored` pods. `lost` are nodes without power.
pub fn of_cluster(observer: &Observer, lost: &SortedSet<Name>, ignored: &SortedSet<Uid>) -> Motion {
    let is_unnoticed = lost.iter().any(|name| state::node(observer, name).is_some_and(|node| node.is_ready()));
    let mut tallies = state::workloads(observer).map(|(key, _)| observer.tally(key));
    if is_unnoticed || tallies.any(|tally| tally.available < tally.ready) {
        return Motion::Moving;
    }
    let pods = state::pods(observer).filter(|(_, pod)| !ignored.contains(&pod.meta.uid));
    pods.map(|(key, pod)| of_pod(observer, key, pod)).max().unwrap_or(Motion::Still)
}

pub fn of_pod(observer: &Observer, key: &Key, pod: &Pod) -> Motion {
    let Some(node) = &pod.node else { return Motion::Retrying };
    // The garbage collector deletes the pods of a deleted Node.
    let Some(node) = state::node(observer, node) else { return Motion::Moving };
    if !node.is_ready() {
        let taint =
            Taint { key: UNREACHABLE.into(), value: Name::default(), effect: TaintEffect::NoExecute, time_added: None };
        let stays = pod.spec.tolerations.iter().any(|it| it.tolerates(&taint) && it.toleration_seconds.is_none());
        return if stays || pod.meta.is_deleting() { Motion::Still } else { Motion::Moving };
    }
    let is_of_job = || observer.workload_of_pod(key).is_some_and(|workload| workload.kind().is_finite());
    if pod.meta.is_deleting() {
        Motion::Moving
    } else if pod.is_ready() || pod.meta.annotation(UNHEALTHY).is_some() {
        Motion::Still
    } else if pod.restarts() > 1 || pod.waiting_reasons().any(|it| it.contains("BackOff") || it.contains("Err")) {
        Motion::Retrying
    } else if is_of_job() && pod.status.phase == Phase::Running {
        Motion::Still
    } else {
        Motion::Moving
    }
}
