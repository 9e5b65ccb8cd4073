//! The state of the workloads when a run ends: roll-outs that are not complete, and the reasons why
//! pods are not available. Reports need it because facts are about changes, and a pod that waits
//! changes nothing.

use clustersim_base::{Map, Name, SortedMap, Time};
use clustersim_objects::{ConditionStatus, Conditions, ContainerState, ContainerStatus, Key, Kind, Pod, RolloutState};
use clustersim_protocol::wire::fact::What;

use super::observer::Observer;
use super::record::{Ending, Entry, EventObject, MissedRuns, UnfinishedRollout, WaitingPods};

/// The workloads at the end of a run, in the order of their keys.
pub fn of(now: Time, observer: &Observer, facts: &[Entry], events: &[EventObject]) -> Ending {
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
    Ending {
        rollouts: rollouts.collect(),
        waiting: Reasons { now, observer, events, failed_pulls: failed_pulls(facts), pod_events: None }.all(),
        missed_runs: missed_runs.collect(),
        // Only the host knows them.
        overloads: Vec::new(),
    }
}

/// Finds out why pods are not available.
struct Reasons<'r> {
    now: Time,
    observer: &'r Observer,
    events: &'r [EventObject],
    /// The latest error of each image.
    failed_pulls: Map<&'r Name, &'r Name>,
    /// Collected when the first pod needs them.
    pod_events: Option<PodEvents<'r>>,
}

/// Why a pod is not available: its state, and the reason for it.
struct Reason {
    state: String,
    why: String,
    since: Option<Time>,
}

impl Reason {
    fn new(state: &str, why: impl Into<String>) -> Reason {
        Reason { state: state.to_owned(), why: why.into(), since: None }
    }
}

impl<'r> Reasons<'r> {
    /// The pods that are not available, grouped by workload and reason.
    fn all(mut self) -> Vec<WaitingPods> {
        let mut groups: SortedMap<(Option<Key>, String, String), WaitingPods> = SortedMap::new();
        let observer = self.observer;
        let has_min_ready = observer.has_min_ready_seconds();
        let waits =
            |key: &Key, pod: &Pod| self.waits(pod, has_min_ready.then(|| observer.workload_of_pod(key)).flatten());
        // They are few. A run may end with a million available pods.
        let pods = observer.truth().select(|it| it.object.as_pod().is_some_and(|pod| waits(&it.key, pod)));
        for (key, pod) in pods.into_iter().filter_map(|stored| Some((&stored.key, stored.object.as_pod()?))) {
            let workload = observer.workload_of_pod(key);
            let Some(Reason { state, why, since }) = self.of_pod(key, pod, workload) else { continue };
            let group = groups.entry((workload.cloned(), state, why)).or_insert_with_key(|(workload, state, why)| {
                WaitingPods {
                    workload: workload.clone(),
                    pods: 0,
                    first: Some(key.clone()),
                    state: Name::new(state),
                    reason: Name::new(why),
                    since,
                }
            });
            group.pods += 1;
            group.since = group.since.min(since);
        }
        for (workload, why) in refusals(observer, self.events) {
            let tally = observer.tally(&workload);
            if tally.current < tally.wanted {
                let state = Name::new(NOT_CREATED);
                let pods = tally.wanted - tally.current;
                let key = (Some(workload.clone()), state.to_string(), why.to_string());
                let workload = Some(workload);
                groups.insert(key, WaitingPods { workload, pods, first: None, state, reason: why, since: None });
            }
        }
        groups.into_values().collect()
    }

    /// Whether a pod is neither available nor has ended.
    fn waits(&self, pod: &Pod, workload: Option<&Key>) -> bool {
        let min_ready = || workload.map_or(0, |workload| self.min_ready_seconds(workload));
        !pod.status.phase.is_terminal() && (pod.meta.is_deleting() || !pod.is_available(min_ready(), self.now))
    }

    /// Why a pod waits. `None` if it is replaced by another pod.
    fn of_pod(&mut self, key: &'r Key, pod: &'r Pod, workload: Option<&Key>) -> Option<Reason> {
        let min_ready = workload.map_or(0, |workload| self.min_ready_seconds(workload));
        let lost = pod.node.as_ref().filter(|node| !self.is_ready(node));
        if pod.meta.is_deleting() {
            // Only a StatefulSet has to wait for the end of a pod before it creates the next one.
            let holds = workload.is_some_and(|workload| workload.kind() == Kind::StatefulSet);
            let why =
                lost.map_or_else(String::new, |node| format!("{node}{IS_NOT_READY}, so nothing confirms the end"));
            return holds.then(|| Reason::new("Terminating", why));
        }
        let since = pod.status.conditions.get("Ready").and_then(|ready| ready.last_transition_time);
        let reason = match (&pod.node, lost) {
            (None, _) => pending(pod),
            (_, Some(node)) => Reason::new("not Ready", format!("{node}{IS_NOT_READY}")),
            _ if pod.is_ready() => Reason::new("Ready", format!("for less than {min_ready} s (minReadySeconds)")),
            _ => self.of_containers(key, pod),
        };
        Some(Reason { since: since.or(pod.meta.creation_timestamp), ..reason })
    }

    fn min_ready_seconds(&self, workload: &Key) -> u64 {
        let workload = self.observer.get(workload).and_then(|stored| stored.object.workload());
        workload.map_or(0, |workload| workload.min_ready_seconds)
    }

    fn is_ready(&self, node: &str) -> bool {
        let node = self.observer.get(&Key::node(node));
        node.and_then(|stored| stored.object.as_node()).is_some_and(|node| node.is_ready())
    }

    /// The reason of a pod whose containers don't all run and serve.
    fn of_containers(&mut self, key: &Key, pod: &Pod) -> Reason {
        let statuses = || pod.status.init_container_statuses.iter().chain(&pod.status.container_statuses);
        let found = statuses().find_map(|status| self.of_container(pod, status));
        let events = self.pod_events.get_or_insert_with(|| PodEvents::new(self.events));
        match found {
            // The kubelet stopped this container, so the exit code does not say why.
            Some(reason) if reason.why.starts_with(EXIT_CODE) => match events.failed_probes.get(key) {
                Some(probe) => Reason { why: (*probe).to_owned(), ..reason },
                None => reason,
            },
            Some(reason) if reason.why.is_empty() => Reason { why: events.warning(key), ..reason },
            Some(reason) => reason,
            None => {
                let waits = |status: &ContainerStatus| matches!(status.state, ContainerState::Waiting { .. });
                let state = if statuses().any(waits) { "ContainerCreating" } else { "not Ready" };
                Reason::new(state, events.warning(key))
            }
        }
    }

    /// `None` if the container runs, is about to start, or is done.
    fn of_container(&self, pod: &Pod, status: &ContainerStatus) -> Option<Reason> {
        let exited = |state: &str| {
            let why = match last_exit(status) {
                Some(ContainerState::Terminated { reason, .. }) if *reason == "OOMKilled" => {
                    let limit = memory_limit(pod, &status.name);
                    let place = if limit.is_empty() { String::new() } else { format!(" at its limit of {limit}") };
                    format!("OOMKilled{place}")
                }
                Some(ContainerState::Terminated { exit_code, .. }) => format!("{EXIT_CODE}{exit_code}"),
                _ => String::new(),
            };
            Reason::new(state, why)
        };
        match &status.state {
            ContainerState::Running { .. } => None,
            ContainerState::Terminated { exit_code: 0, .. } => None,
            ContainerState::Terminated { .. } => Some(exited("not Ready")),
            ContainerState::Waiting { reason, .. } => match &**reason {
                "" | "ContainerCreating" | "PodInitializing" => None,
                "CrashLoopBackOff" => Some(exited(reason)),
                "ErrImagePull" | "ImagePullBackOff" | "ErrImageNeverPull" => {
                    // One word for a pod that alternates between the first two.
                    let error = self.failed_pulls.get(&status.image).copied();
                    Some(Reason::new("ImagePullBackOff", not_pulled(&status.image, error)))
                }
                other => Some(Reason::new(other, "")),
            },
        }
    }
}

/// The workloads whose last creation of a pod was refused, for example because of a quota.
pub fn refusals(observer: &Observer, events: &[EventObject]) -> SortedMap<Key, Name> {
    let failed = events.iter().filter(|event| *event.reason == "FailedCreate");
    let refusals = failed.filter_map(|event| {
        let creator = observer.get(&event.about.key)?;
        let owner = creator.object.meta().controller().and_then(|owner| owner.key(event.about.key.namespace()));
        let why = why_refused(&event.versions().last()?.message)?;
        Some((owner.unwrap_or_else(|| event.about.key.clone()), Name::new(why)))
    });
    refusals.collect()
}

/// The reason in `Error creating: pods "web-7d4b9c8d5f-x2x4f" is forbidden: exceeded quota: ...`. A
/// pod "is invalid" instead if the default limit of a LimitRange is below its request.
pub fn why_refused(message: &str) -> Option<&str> {
    let (_, why) = message.split_once(" is forbidden: ").or_else(|| message.split_once(" is invalid: "))?;
    Some(why)
}

/// Whether this is the kubelet's warning that it has waited for volumes, which gives no reason.
pub fn is_volume_timeout(event: &EventObject) -> bool {
    event.created.message.starts_with("Unable to attach or mount volumes")
}

/// How a container ended when it ended last. `None` if it never did.
fn last_exit(status: &ContainerStatus) -> Option<&ContainerState> {
    let is_exit = |state: &&ContainerState| matches!(state, ContainerState::Terminated { .. });
    Some(&status.state).filter(is_exit).or(status.last_state.as_deref().filter(is_exit))
}

/// The memory limit of a container, as `256Mi`. Empty if it has none.
fn memory_limit(pod: &Pod, container: &str) -> String {
    let mut containers = pod.spec.init_containers.iter().chain(&pod.spec.containers);
    let limit = containers.find(|it| it.name == container).and_then(|it| it.resources.limits.get("memory"));
    limit.map_or_else(String::new, ToString::to_string)
}

const EXIT_CODE: &str = "exit code ";

/// What Event objects say about pods.
struct PodEvents<'r> {
    /// The latest warning about each pod. A timeout does not replace the reason for it.
    warnings: Map<&'r Key, &'r EventObject>,
    /// The latest container that was restarted since a probe failed:
    /// `Container main failed liveness probe`.
    failed_probes: Map<&'r Key, &'r str>,
}

impl<'r> PodEvents<'r> {
    fn new(events: &'r [EventObject]) -> PodEvents<'r> {
        let about_pods = || events.iter().filter(|event| event.about.key.kind() == Kind::Pod);
        let mut warnings: Map<&'r Key, &'r EventObject> = Map::default();
        for event in about_pods().filter(|event| event.warning) {
            let latest = warnings.entry(&event.about.key).or_insert(event);
            let hides_reason = is_volume_timeout(event) && *latest.reason == "FailedAttachVolume";
            if !hides_reason {
                *latest = event;
            }
        }
        let failed = about_pods().filter(|event| *event.reason == "Killing").filter_map(|event| {
            let why = event.created.message.strip_suffix(" probe, will be restarted")?;
            Some((&event.about.key, &event.created.message[..why.len() + " probe".len()]))
        });
        PodEvents { warnings, failed_probes: failed.collect() }
    }

    /// Empty if there is none.
    fn warning(&self, pod: &Key) -> String {
        let message = self.warnings.get(pod).and_then(|event| event.versions().last()).map_or("", |it| &it.message);
        message.trim().trim_start_matches("Error: ").trim_end_matches(':').to_owned()
    }
}

fn failed_pulls(facts: &[Entry]) -> Map<&Name, &Name> {
    let failed = facts.iter().filter_map(|entry| match &entry.fact.what {
        What::PullFailed { image, error } => Some((image, error)),
        _ => None,
    });
    failed.collect()
}

/// Follows the name of a node in the reason of its pods.
pub const IS_NOT_READY: &str = " is not Ready";

/// The state of pods that a workload lacks because the API server refused them.
pub const NOT_CREATED: &str = "not created";

/// The reason of a pod without a node.
fn pending(pod: &Pod) -> Reason {
    let condition = pod.status.conditions.get("PodScheduled").filter(|it| it.status == ConditionStatus::False);
    let why = match condition.map(|condition| (&*condition.reason, &*condition.message)) {
        Some(("SchedulingGated", _)) => "it has scheduling gates".to_owned(),
        Some((_, message)) => unschedulable(message),
        None => "the scheduler has not handled it yet".to_owned(),
    };
    Reason::new("Pending", why)
}

/// `image shop:2 not found`. `error` is that of the last pull.
pub fn not_pulled(image: &Name, error: Option<&Name>) -> String {
    match error.map(|error| (error, error.strip_prefix("image "))) {
        Some((_, Some(why))) => format!("image {image} {why}"),
        Some((error, None)) => format!("image {image}: {error}"),
        None => format!("image {image}"),
    }
}

/// Shortens `0/5 nodes are available: 3 Insufficient cpu, 2 node(s) were unschedulable. preemption:
/// ...` to `Insufficient cpu on 3 nodes, 2 nodes were unschedulable`.
pub fn unschedulable(message: &str) -> String {
    let Some((_, reasons)) = message.split_once(" nodes are available: ") else { return message.to_owned() };
    // What follows is about preemption and claims.
    let reasons = reasons.split(". ").next().unwrap_or(reasons).trim_end_matches('.');
    let part = |part: &str| match part.trim().split_once(' ') {
        Some((number, reason)) if number.bytes().all(|digit| digit.is_ascii_digit()) => {
            let nodes = if number == "1" { "1 node".to_owned() } else { format!("{number} nodes") };
            match reason.strip_prefix("node(s) ") {
                Some(did) if number == "1" => format!("{nodes} {}", did.replacen("were ", "was ", 1)),
                Some(did) => format!("{nodes} {did}"),
                None => format!("{reason} on {nodes}"),
            }
        }
        _ => part.trim().to_owned(),
    };
    reasons.split(", ").map(part).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_schedulers_reasons_are_counted_in_nodes() {
        for (message, words) in [
            (
                "0/5 nodes are available: 1 node(s) were unschedulable, 4 Insufficient cpu. no new claims to \
                 deallocate, preemption: 0/5 nodes are available: 1 Preemption is not helpful for scheduling, 4 No \
                 preemption victims found for incoming pod.",
                "1 node was unschedulable, Insufficient cpu on 4 nodes",
            ),
            ("no nodes available to schedule pods", "no nodes available to schedule pods"),
        ] {
            assert_eq!(unschedulable(message), words);
        }
    }
}
