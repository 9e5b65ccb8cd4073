//! Finds the containers that get worse with time. A cluster with such pods only looks steady.

use clustersim_objects::{Key, Object};
use clustersim_protocol::wire::usage::{Level, Usage};
use clustersim_simulator::engine::plan::Behaviour;

use super::ObservedRun;

/// Whether a container will exit, or will use more than at its start.
fn ages(behaviour: &Behaviour) -> bool {
    let Usage { cpu, memory, storage, inodes, pids } = &behaviour.usage;
    let grows = |level: &Level| match level {
        Level::Leak { .. } => true,
        Level::Curve(points) => points.windows(2).any(|pair| pair[0].1 < pair[1].1),
        Level::Constant(_) | Level::PerRequest { .. } => false,
    };
    (behaviour.exits_after.is_some() && !behaviour.is_end_assumed)
        || [cpu, memory, storage, inodes, pids].into_iter().flatten().any(grows)
}

/// Whether any container or image of a workload ages, or has a queue that may fill.
pub(super) fn may_worsen(behaviour: &Behaviour) -> bool {
    ages(behaviour) || behaviour.serving.is_some() || behaviour.containers.values().any(may_worsen)
}

fn has_ageing_pods(run: &ObservedRun, key: &Key, version: Option<&Object>) -> bool {
    let Some((behaviour, spec)) = run.behaviour(key).zip(version.and_then(Object::pod_spec)) else { return false };
    spec.containers.iter().any(|it| ages(behaviour.of_container(behaviour.entry(&it.name, &it.image))))
}

/// Whether the changes have started ageing pods of a new kind, and it is still open what becomes of
/// them. A restart settles that, unless the old pods had restarts too.
pub(super) fn is_pending(run: &ObservedRun) -> bool {
    run.written.iter().filter(|key| key.kind().always_restarts()).any(|key| {
        let [old, new] = [run.old(key), run.get(key)];
        has_ageing_pods(run, key, new)
            && old.and_then(Object::pod_spec) != new.and_then(Object::pod_spec)
            && run.tally(key).ready > 0
            && (run.observer().restarts(key) == 0 || has_ageing_pods(run, key, old))
    })
}
