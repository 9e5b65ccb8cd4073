//! The state of the workloads when a run ends: roll-outs that are not complete, and the reasons why
//! pods are not available. Reports need it because facts are about changes, and a pod that waits
//! changes nothing.

use clustersim_base::words::count;
use clustersim_base::{Name, SortedMap, Time};
use clustersim_kubelet::BROKEN_IN_DUMP;
use clustersim_objects::{Conditions, Key, Kind, Pod, RolloutState};

use super::{Ending, Entry, EventObject, HeldObject, MissedRuns, UnfinishedRollout, UnreachedHost, WaitingPods};
use crate::engine::obstacle::{Finder, Obstacle, finalizers};
use crate::engine::run::observer::Observer;

// The values of `WaitingPods::state` that reports tell apart.
pub const NOT_CREATED: &str = "not created";
pub const NOT_RUNNING: &str = "not running";
pub const PENDING: &str = "Pending";
pub const NOT_READY: &str = "not Ready";
pub const CREATING: &str = "ContainerCreating";
pub const INITIALIZING: &str = "PodInitializing";
pub const READY: &str = "Ready";
pub const TERMINATING: &str = "Terminating";

/// The workloads at the end of a run, in the order of their keys.
pub fn of(
    now: Time,
    observer: &Observer,
    facts: &[Entry],
    events: &[EventObject],
    unreached: Vec<UnreachedHost>,
) -> Ending {
    let workloads = observer.truth().select(|stored| stored.key.kind().template_path().is_some());
    let rollouts = workloads.iter().filter_map(|stored| {
        let rollout = stored.object.rollout().filter(|it| it.is_update && it.state != RolloutState::Complete)?;
        Some(UnfinishedRollout { workload: stored.key.clone(), progress: rollout.progress.into() })
    });
    let cron_jobs = workloads.iter().map(|stored| &stored.key).filter(|key| key.kind() == Kind::CronJob);
    let missed_runs = cron_jobs.filter_map(|key| {
        let runs = observer.runs(now, key);
        (runs.missed > 0).then(|| MissedRuns { cron_job: key.clone(), runs: runs.missed, first: runs.first_missed })
    });
    let finder = Finder::new(now, observer, facts, events).with_unreached(&unreached);
    let of_workloads = finder.of_workloads();
    let waiting = waiting(now, observer, &finder, &of_workloads);
    Ending {
        rollouts: rollouts.collect(),
        rejected: rejected(&waiting, &of_workloads),
        waiting,
        missed_runs: missed_runs.collect(),
        held: held(observer),
        unreached,
        // The run adds what the objects don't show.
        ..Ending::default()
    }
}

/// One sentence for each reason why pods have not got the resources of their resize.
pub fn pending_resizes(observer: &Observer) -> Vec<Name> {
    let mut pods_by_reason = SortedMap::<String, Vec<Key>>::new();
    for stored in observer.truth().select(|stored| stored.key.kind() == Kind::Pod).iter() {
        let Some(pod) = stored.object.as_pod() else { continue };
        if let Some(pending) = Conditions::get(&pod.status.conditions, Pod::RESIZE_PENDING) {
            pods_by_reason.entry(pending.reason.to_string()).or_default().push(stored.key.clone());
        }
    }
    let mut sentences = Vec::new();
    for (reason, pods) in pods_by_reason {
        let (many, first) = (count(pods.len(), "pod"), pods[0].name());
        sentences.push(format!("the resize of {many}, such as {first}, did not happen: it is {reason}").into());
    }
    sentences
}

/// The objects that are deleted and have finalizers.
pub fn held(observer: &Observer) -> Vec<HeldObject> {
    let deleted = observer.truth().select(|stored| stored.object.meta().is_deleting());
    let held = deleted.iter().map(|it| HeldObject { object: it.key.clone(), finalizers: finalizers(it.object.meta()) });
    held.filter(|held| !held.finalizers.is_empty()).collect()
}

/// `ConfigMap team/kept has the finalizer example.com/hold`, if such objects keep a namespace.
pub fn holding(namespace: &str, held: &[HeldObject]) -> Option<String> {
    let mut inside = held.iter().filter(|held| held.object.namespace() == namespace);
    let (HeldObject { object, finalizers }, more) = (inside.next()?, inside.count());
    let more = if more == 0 { String::new() } else { format!(" (and {} with finalizers)", count(more, "more object")) };
    Some(format!("{object} has the {}{more}", Obstacle::finalizer_names(finalizers)))
}

/// Whether an obstacle of a workload lets its pods be created, and then ends each of them.
fn ends_each_pod(obstacle: &Obstacle) -> bool {
    !matches!(obstacle, Obstacle::Refused { .. })
}

fn rejected(waiting: &[WaitingPods], of_workloads: &SortedMap<Key, Obstacle>) -> Vec<Key> {
    let never_started = waiting.iter().filter(|group| group.first.is_none());
    let workloads = never_started.filter_map(|group| group.workload.clone());
    workloads.filter(|workload| of_workloads.get(workload).is_some_and(ends_each_pod)).collect()
}

/// The pods that are not available, grouped by workload and reason.
fn waiting(
    now: Time,
    observer: &Observer,
    finder: &Finder,
    of_workloads: &SortedMap<Key, Obstacle>,
) -> Vec<WaitingPods> {
    let mut groups: SortedMap<_, WaitingPods> = SortedMap::new();
    let mut add = |new: WaitingPods| {
        let key = (new.workload.clone(), new.state.clone(), new.reason.clone(), new.volume_in.clone());
        let group = groups.entry(key).or_insert_with(|| WaitingPods { pods: 0, ..new.clone() });
        (group.pods, group.since) = (group.pods + new.pods, group.since.min(new.since));
    };
    let waits = |key: &Key, pod: &Pod| match pod.status.phase.is_terminal() {
        true => pod.meta.is_deleting() && !finalizers(&pod.meta).is_empty(),
        false => pod.meta.is_deleting() || !pod.is_available(finder.min_ready_seconds(key), now),
    };
    // They are few. A run may end with a million available pods.
    let pods = observer.truth().select(|stored| stored.object.as_pod().is_some_and(|pod| waits(&stored.key, pod)));
    for (key, pod) in pods.into_iter().filter_map(|stored| Some((&stored.key, stored.object.as_pod()?))) {
        let workload = observer.workload_of_pod(key);
        let Some(obstacle) = finder.of_pod(key, pod) else { continue };
        // Only a StatefulSet has to wait for the end of a pod before it creates the next one.
        let holds = workload.is_some_and(|workload| workload.kind() == Kind::StatefulSet);
        let is_replaced = pod.meta.is_deleting() && !holds && !matches!(obstacle, Obstacle::Finalizers(_));
        let is_next = pod.status.container_statuses.is_empty()
            && workload.and_then(|workload| of_workloads.get(workload)).is_some_and(ends_each_pod);
        if is_replaced || is_next {
            continue;
        }
        let ready = pod.status.conditions.get("Ready").and_then(|ready| ready.last_transition_time);
        let since = ready.or(pod.meta.creation_timestamp).filter(|_| !pod.meta.is_deleting());
        let (state, is_outdated) = (state(pod, &obstacle), finder.is_outdated(key, pod));
        let obstacle = if is_outdated { obstacle.outdated(key) } else { obstacle };
        let group = group(workload, 1, state, &obstacle);
        let needs_node = pod.node.is_none() || (holds && group.lost_node.is_some());
        let volume_in = if needs_node { finder.volume_out_of_reach(pod) } else { None };
        add(WaitingPods { first: Some(key.clone()), since, is_outdated, volume_in, ..group });
    }
    for (workload, obstacle) in of_workloads {
        let tally = observer.tally(workload);
        let started =
            || observer.pods(workload).filter(|pod| pod.is_active() && !pod.status.container_statuses.is_empty());
        let (state, has) = if ends_each_pod(obstacle) {
            (NOT_RUNNING, started().count() as u64)
        } else {
            (NOT_CREATED, tally.current)
        };
        if has < tally.wanted {
            add(group(Some(workload), tally.wanted - has, state, obstacle));
        }
    }
    groups.into_values().collect()
}

fn group(workload: Option<&Key>, pods: u64, state: &str, obstacle: &Obstacle) -> WaitingPods {
    let lost_node = match obstacle {
        Obstacle::NodeLost { node, .. } | Obstacle::Unconfirmed { node, .. } => Some(node.clone()),
        _ => None,
    };
    let (state, reason) = (Name::new(state), obstacle.brief().into());
    WaitingPods {
        workload: workload.cloned(),
        pods,
        first: None,
        state,
        reason,
        since: None,
        lost_node,
        is_outdated: false,
        volume_in: None,
    }
}

/// The state of a pod that is not available, much as `kubectl get pods` shows it.
fn state<'p>(pod: &'p Pod, obstacle: &Obstacle) -> &'p str {
    let is_usual = |reason: &&str| matches!(*reason, "" | "ContainerCreating" | "PodInitializing");
    match obstacle {
        _ if pod.meta.is_deleting() => TERMINATING,
        _ if pod.node.is_none() => PENDING,
        Obstacle::NodeLost { .. } => NOT_READY,
        _ if pod.waiting_reasons().any(|reason| reason == BROKEN_IN_DUMP) => NOT_RUNNING,
        Obstacle::Young(_) => READY,
        // One word for a pod that alternates between this and ErrImagePull.
        Obstacle::Image { .. } => "ImagePullBackOff",
        _ if let Some(reason) = pod.waiting_reasons().find(|reason| !is_usual(reason)) => reason,
        Obstacle::Exits { .. } | Obstacle::OutOfMemory { .. } | Obstacle::Probe { .. } => NOT_READY,
        _ if pod.waiting_reasons().any(|reason| reason == INITIALIZING) => INITIALIZING,
        _ => pod.waiting_reasons().next().map_or(NOT_READY, |_| CREATING),
    }
}
