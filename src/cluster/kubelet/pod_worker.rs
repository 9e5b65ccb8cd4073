//! The state of a pod worker: what the kubelet knows about one pod and each of its containers.

use std::num::NonZeroU64;
use std::sync::Arc;

use clustersim_base::{Cause, Name, Revision, Time};
use clustersim_objects::imported::UNHEALTHY;
use clustersim_objects::pod::Commands;
use clustersim_objects::pod::environment::Instance;
use clustersim_objects::pod::{PodIp, ResourceList, RestartPolicy};
use clustersim_objects::{Container, ContainerState, Object, Pod, Stored, Uid};
use clustersim_protocol::wire::container::{ContainerId, Exit, NewContainer, PodIdentity, ProbeKind};
use clustersim_protocol::wire::usage::Resource;

use super::admission::PodFailure;
use super::amendments::Extras;
use super::backoff::Backoff;
use super::gates::Gates;
use super::probes::{ProbeWorker, Streak};
use super::static_pods::is_static;
use super::volumes::PendingVolumes;
use super::{NodeShape, oom};

/// Runs one pod. A worker goes from sync to terminating to terminated, and never back (k/k
/// `pkg/kubelet/pod_workers.go`).
#[derive(Clone, Debug)]
pub(super) struct PodWorker {
    /// The newest version of the Pod that the API server has sent.
    pub stored: Stored,
    /// The Pod has been deleted from the API, so its status is no longer reported.
    pub removed: bool,
    /// The pod's requests count as used on this node.
    pub admitted: bool,
    /// The fact that caused the worker's next actions.
    pub cause: Cause,
    pub stage: Stage,
    /// The termination began before the last init container was known to have exited, or as a
    /// sidecar to have started.
    pub was_initializing: bool,
    /// Why the kubelet itself failed the pod: it was rejected, or its deadline was exceeded.
    pub failure: Option<Arc<PodFailure>>,
    /// `status.startTime`, or the creation of this worker if the Pod has none.
    pub started_at: Time,
    /// When `spec.activeDeadlineSeconds` takes effect. `NEVER` if it is not set.
    pub active_until: Time,
    pub sandbox: Sandbox,
    /// Volumes that are not yet available on this node. `None` if there are none.
    pub pending_volumes: Option<Box<PendingVolumes>>,
    /// Init containers first, then app containers, in the order of `ContainerId::index`.
    pub containers: Box<[ContainerRecord]>,
    /// The operation in progress. A sync starts one operation at a time.
    pub operation: Operation,
    /// A container was started, and no relist has followed yet.
    pub has_started: bool,
    /// Why the sandbox cannot be created has been recorded.
    pub is_hindered: bool,
    pub gates: Gates,
    /// When a sandbox that failed is created again.
    pub retry_at: Time,
    /// Time of the next relist, if it has something new to observe; otherwise `NEVER`.
    pub relist_at: Time,
    /// Time of the next sync that needs no news from a relist, such as the retry of a failed one.
    pub sync_at: Time,
    /// Another sync follows the current one, after the next relist.
    pub is_sync_queued: bool,
    /// End of the grace period while terminating.
    pub grace_until: Time,
    /// Time of the relist that the next sync of a finished or terminated pod waits for. The Pod is
    /// not deleted from the API before it. `ZERO` while the pod runs.
    pub final_relist_at: Time,
    /// A status patch or the final delete request is in progress.
    pub reporting: bool,
    /// Revision of the Pod when the last status patch was sent.
    pub reported_revision: Revision,
    /// The hash of the inputs with which the status last turned out to be the one in the API.
    pub unchanged_with: Option<NonZeroU64>,
    /// When a failed status patch or delete request is repeated.
    pub report_at: Time,
    /// Others have changed the Pod's status in the API. It is corrected at this time, or earlier if
    /// this kubelet's own status differs from the one with this hash.
    pub correction: Option<Box<(Time, u64)>>,
    /// The time under which this pod is in the pod manager's timers.
    pub wake_at: Time,
    pub extras: Option<Box<Extras>>,
}

/// The stage of a pod worker.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) enum Stage {
    Sync,
    Terminating,
    Terminated,
}

/// The sandbox of a pod: its network namespace and address.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) enum Sandbox {
    None,
    Running(PodIp),
    Stopping,
}

/// A request that a pod's sync waits for, in most cases to the container runtime. The number is the
/// container's index.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Operation {
    None,
    Sandbox,
    Pull(u16),
    /// A read of the ConfigMaps and Secrets that the container needs.
    Configure(u16),
    Create(u16),
    Start(u16),
    /// The postStart hook sleeps until this time.
    PostStartSleep(u16, Time),
    PostStart(u16),
    /// The sync waits for the exit of a container that it has asked to stop.
    Kill(u16),
}

/// The state of one container, over all its restarts.
#[derive(Clone, Debug)]
pub(super) struct ContainerRecord {
    /// Number of restarts, as in `status.restartCount`.
    pub attempt: u32,
    pub state: State,
    /// The state at the last relist. The status that is reported shows this one.
    pub observed: Observed,
    pub started_at: Option<Time>,
    /// How the current attempt ended.
    pub exit: Option<Exit>,
    /// Start and exit of the previous attempt.
    pub last: Option<(Option<Time>, Exit)>,
    /// The reason that the status shows while the container waits.
    pub waiting: Waiting,
    /// Why its last start has failed. The status shows it from the next sync on
    /// (`reason_cache.go`).
    pub start_error: Option<Waiting>,
    /// The current sync has failed to start it. The next one tries again.
    pub is_held: bool,
    /// The probe for which this attempt is killed.
    pub failed_probe: Option<ProbeKind>,
    /// Its preStop hook runs a command or a request at least until this time. `ZERO` if there is
    /// none.
    pub hook_until: Time,
    /// The termination messages of this attempt and of the previous one.
    pub messages: Option<Box<[Name; 2]>>,
    pub backoff: Backoff,
    /// `started` of the container status: the startup probe has succeeded, or there is none.
    pub started: bool,
    pub ready: bool,
    /// A hindrance of this attempt has been recorded.
    pub is_hindered: bool,
    pub stop: Stop,
    pub probes: Vec<ProbeWorker>,
    /// The streaks of the probes that have ended, for the next attempt.
    pub streaks: Box<[(ProbeKind, Streak)]>,
}

/// The container's state as the container runtime last reported it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum State {
    /// Not created, or to be created again.
    Absent,
    /// The container runtime is creating or starting it.
    Starting,
    Running,
    Exited,
}

/// The container's state at the last relist.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) enum Observed {
    Waiting,
    Running,
    Exited,
    /// A new attempt has begun, but no relist has observed it running. The status still shows the
    /// exit of the previous attempt.
    Restarting,
    /// One sync has killed the container and begun a new attempt. The status still shows the
    /// previous attempt as running.
    Replacing,
}

/// Why a container is waiting, as reported in its status.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) enum Waiting {
    Creating,
    ErrImagePull,
    ImagePullBackOff,
    ErrImageNeverPull,
    InvalidImageName,
    CreateContainerConfigError,
    CreateContainerError,
    RunContainerError,
    PostStartHookError,
    CrashLoopBackOff,
    /// No real kubelet has this reason.
    BrokenInDump,
}

impl Waiting {
    /// The `reason` of the waiting state.
    pub const fn reason(self, has_init_containers: bool) -> &'static str {
        match self {
            Waiting::Creating if has_init_containers => "PodInitializing",
            Waiting::Creating => "ContainerCreating",
            Waiting::ErrImagePull => "ErrImagePull",
            Waiting::ImagePullBackOff => "ImagePullBackOff",
            Waiting::ErrImageNeverPull => "ErrImageNeverPull",
            Waiting::InvalidImageName => "InvalidImageName",
            Waiting::CreateContainerConfigError => "CreateContainerConfigError",
            Waiting::CreateContainerError => "CreateContainerError",
            Waiting::RunContainerError => "RunContainerError",
            Waiting::PostStartHookError => "PostStartHookError",
            Waiting::CrashLoopBackOff => "CrashLoopBackOff",
            Waiting::BrokenInDump => super::BROKEN_IN_DUMP,
        }
    }
}

/// Whether a container has been asked to stop.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Stop {
    No,
    /// The preStop hook sleeps until this time.
    Sleep(Time),
    /// The rest of the hook runs, at most until this time.
    Hook(Time),
    /// The hook of this sidecar is over. It waits for the exits of the containers after it.
    Queued,
    /// The container runtime has been asked to stop the container.
    Sent,
}

/// Exit code of a container that was running when the container runtime lost it (reason
/// `ContainerStatusUnknown`).
pub(super) const LOST_EXIT_CODE: i32 = 137;

/// A lower CPU limit acts like this one: the kernel's smallest quota is 1 ms in 100 ms
/// (`cm/helpers_linux.go`, MinQuotaPeriod).
const LEAST_CPU_LIMIT_MILLI: u64 = 10;

impl ContainerRecord {
    pub fn new() -> ContainerRecord {
        ContainerRecord {
            attempt: 0,
            state: State::Absent,
            observed: Observed::Waiting,
            started_at: None,
            exit: None,
            last: None,
            waiting: Waiting::Creating,
            start_error: None,
            is_held: false,
            failed_probe: None,
            hook_until: Time::ZERO,
            messages: None,
            backoff: Backoff::default(),
            started: false,
            ready: false,
            is_hindered: false,
            stop: Stop::No,
            probes: Vec::new(),
            streaks: Box::default(),
        }
    }

    /// Restores a container that the container runtime does not know from its status in the API.
    pub fn from_status(state: &ContainerState, restarts: u32, now: Time) -> ContainerRecord {
        let mut record = ContainerRecord { attempt: restarts, ..ContainerRecord::new() };
        let exit = match state {
            ContainerState::Waiting { .. } => return record,
            ContainerState::Running { started_at } => {
                record.started_at = Some(*started_at);
                Exit { code: LOST_EXIT_CODE, oom_killed: false, at: now }
            }
            ContainerState::Terminated { exit_code, finished_at, started_at, .. } => {
                record.started_at = *started_at;
                Exit { code: *exit_code, oom_killed: false, at: finished_at.unwrap_or(now) }
            }
        };
        ContainerRecord { state: State::Exited, observed: Observed::Exited, exit: Some(exit), ..record }
    }

    /// Starts a new attempt. If the last one has exited, it becomes the previous attempt and the
    /// restart count goes up.
    pub fn begin_attempt(&mut self) {
        if self.state == State::Exited {
            let exit = self.exit.take().expect("an exited container has an exit code");
            self.last = Some((self.started_at.take(), exit));
            self.attempt += 1;
            self.is_hindered = false;
            self.observed = if self.observed == Observed::Running { Observed::Replacing } else { Observed::Restarting };
            if let Some([current, previous]) = self.messages.as_deref_mut() {
                *previous = std::mem::take(current);
            }
        }
        self.state = State::Starting;
        self.stop = Stop::No;
        self.start_error = None;
        self.failed_probe = None;
        self.probes.clear();
    }

    /// Whether it runs, or has exited while the kubelet sleeps for its preStop hook.
    pub fn is_awaited(&self) -> bool {
        self.state == State::Running || self.stop != Stop::No
    }

    pub fn probe(&mut self, kind: ProbeKind) -> Option<&mut ProbeWorker> {
        self.probes.iter_mut().find(|probe| probe.kind == kind)
    }

    /// Ends the probes that `goes_on` rejects, and keeps their streaks.
    pub fn retain_probes(&mut self, now: Time, goes_on: impl Fn(&ProbeWorker) -> bool) {
        let mut streaks = std::mem::take(&mut self.streaks).into_vec();
        for ended in self.probes.extract_if(.., |probe| !goes_on(probe)) {
            streaks.push((ended.kind, ended.streak_at(now)));
        }
        self.streaks = streaks.into();
    }

    /// When this container next needs an action from its worker.
    pub fn deadline(&self) -> Time {
        let hook = if let Stop::Sleep(until) | Stop::Hook(until) = self.stop { until } else { Time::NEVER };
        self.probes.iter().map(ProbeWorker::deadline).fold(hook, Time::min)
    }
}

impl PodWorker {
    pub fn new(stored: Stored, now: Time) -> PodWorker {
        let pod = stored.object.as_pod().expect("a pod worker is created for a Pod");
        let inits = pod.spec.init_containers.iter().zip(0..).map(|(container, _): (_, u16)| (container, true));
        let apps = pod.spec.containers.iter().map(|container| (container, false));
        let containers = inits.chain(apps).map(|(container, init)| {
            let statuses = if init { &pod.status.init_container_statuses } else { &pod.status.container_statuses };
            match statuses.iter().find(|status| status.name == container.name) {
                None => ContainerRecord::new(),
                Some(status) => {
                    let mut record = ContainerRecord::from_status(&status.state, status.restart_count, now);
                    if let Some(ContainerState::Terminated { exit_code, finished_at, started_at, .. }) =
                        status.last_state.as_deref()
                    {
                        let exit = Exit { code: *exit_code, oom_killed: false, at: finished_at.unwrap_or(now) };
                        if record.state == State::Absent {
                            // The container was waiting to be restarted.
                            record = ContainerRecord {
                                state: State::Exited,
                                observed: Observed::Exited,
                                exit: Some(exit),
                                started_at: *started_at,
                                ..record
                            };
                        } else {
                            record.last = Some((*started_at, exit));
                        }
                    }
                    record
                }
            }
        });
        let containers = containers.collect();
        let started_at = pod.status.start_time.unwrap_or(now);
        PodWorker {
            removed: false,
            admitted: false,
            cause: stored.because(),
            stage: Stage::Sync,
            was_initializing: false,
            failure: None,
            started_at,
            active_until: Time::NEVER,
            sandbox: Sandbox::None,
            pending_volumes: PendingVolumes::for_pod(pod).map(Box::new),
            containers,
            operation: Operation::None,
            has_started: false,
            is_hindered: false,
            gates: Gates::of(pod),
            retry_at: Time::NEVER,
            relist_at: Time::NEVER,
            sync_at: Time::NEVER,
            is_sync_queued: false,
            grace_until: Time::NEVER,
            final_relist_at: Time::ZERO,
            reporting: false,
            reported_revision: Revision::ZERO,
            report_at: Time::NEVER,
            correction: None,
            wake_at: Time::NEVER,
            unchanged_with: None,
            extras: None,
            stored,
        }
    }

    pub fn pod(&self) -> &Pod {
        pod_of(&self.stored.object)
    }

    pub fn uid(&self) -> &Uid {
        &self.pod().meta.uid
    }

    /// The spec of the container with this index, and whether it is an init container.
    pub fn spec(&self, index: u16) -> (&Container, bool) {
        let spec = &self.pod().spec;
        let (index, inits) = (usize::from(index), spec.init_containers.len());
        if index < inits {
            return (&spec.init_containers[index], true);
        }
        let ephemeral = || self.extras.as_ref()?.ephemeral.get(index - inits - spec.containers.len());
        (spec.containers.get(index - inits).or_else(ephemeral).expect("each record has a container"), false)
    }

    pub fn id(&self, index: u16) -> ContainerId {
        ContainerId { pod: self.uid().clone(), index, attempt: self.containers[usize::from(index)].attempt }
    }

    pub fn record(&mut self, index: u16) -> &mut ContainerRecord {
        &mut self.containers[usize::from(index)]
    }

    /// The record of a container, unless a later attempt has begun.
    pub fn current(&mut self, id: &ContainerId) -> Option<&mut ContainerRecord> {
        self.containers.get_mut(usize::from(id.index)).filter(|record| record.attempt == id.attempt)
    }

    pub fn indexes(&self) -> std::ops::Range<u16> {
        0..self.containers.len() as u16
    }

    /// Whether this is an init container that runs to completion.
    pub fn is_regular_init(&self, index: u16) -> bool {
        let (container, init) = self.spec(index);
        init && !container.is_sidecar()
    }

    pub fn is_sidecar(&self, index: u16) -> bool {
        let (container, init) = self.spec(index);
        init && container.is_sidecar()
    }

    /// The restart policy of a container: its own, or else the pod's. A regular init container is
    /// restarted only until it succeeds.
    pub fn restart_policy(&self, index: u16) -> RestartPolicy {
        match (self.spec(index), self.pod().spec.restart_policy()) {
            _ if index >= self.regular_count() => RestartPolicy::Never,
            ((container, _), _) if let Some(own) = container.restart_policy => own,
            ((_, true), RestartPolicy::Always) => RestartPolicy::OnFailure,
            (_, policy) => policy,
        }
    }

    /// Whether the container is to be restarted after its exit.
    pub fn is_restarted(&self, index: u16) -> bool {
        let code = self.containers[usize::from(index)].exit.map_or(0, |exit| exit.code);
        self.is_outdated(index) || self.restarts_after(index, code)
    }

    pub fn restarts_after(&self, index: u16, code: i32) -> bool {
        let container = self.spec(index).0;
        match self.restart_policy(index) {
            _ if container.restart_policy.is_some() && container.has_restart_rule_for(code) => true,
            RestartPolicy::Always => true,
            RestartPolicy::OnFailure => code != 0,
            RestartPolicy::Never => false,
        }
    }

    /// Whether the sync is killing or starting a container. A deletion or a deadline waits for
    /// that.
    pub fn delays_termination(&self) -> bool {
        !matches!(self.operation, Operation::None | Operation::Sandbox | Operation::Pull(_))
    }

    /// Whether the sync is busy. Unlike a deletion, the active deadline also waits for a pull.
    pub fn delays_deadline(&self) -> bool {
        self.delays_termination() || matches!(self.operation, Operation::Pull(_))
    }

    pub fn is_running(&self, index: u16) -> bool {
        self.containers[usize::from(index)].state == State::Running
    }

    /// Whether the pod was unhealthy in an imported cluster, and stays as it is.
    pub fn is_left_unhealthy(&self) -> bool {
        self.stage == Stage::Sync && self.pod().meta.annotation(UNHEALTHY).is_some()
    }

    pub fn is_api_terminal(&self) -> bool {
        self.pod().status.phase.is_terminal()
    }

    pub(super) fn commands(&self, index: u16) -> Option<Box<Commands>> {
        self.pod().spec.commands(self.spec(index).0, Instance::Pod(self.pod())).map(Box::new)
    }

    /// What a container is created from on a node of this shape.
    pub fn new_container(&self, index: u16, shape: &NodeShape) -> NewContainer {
        let (spec, init) = (self.spec(index).0, self.is_regular_init(index));
        let memory = oom::memory_rules(self.pod(), spec, shape);
        // Without a limit of its own, a container may still use no more than the pod.
        let storage_limit =
            oom::limit(&spec.resources.limits, Resource::Storage).or_else(|| oom::pod_storage_limit(self.pod()));
        let storage_limit = storage_limit.into_iter().chain(oom::empty_dir_share(self.pod(), spec)).min();
        let cpu = |list: &ResourceList| Some(list.get("cpu")?.milli_value().unsigned_abs()).filter(|milli| *milli > 0);
        let limit = cpu(&spec.resources.limits).or_else(|| cpu(&self.pod().spec.resources.as_ref()?.limits));
        let cpu_milli = limit.map(|limit| limit.max(LEAST_CPU_LIMIT_MILLI));
        let cpu_request_milli = cpu(&spec.resources.requests).unwrap_or(0);
        let (image, name) = (spec.image.clone(), spec.name.clone());
        let template = (index < self.regular_count() && spec.is_default_server()).then(|| self.pod().spec.clone());
        let commands = if template.is_some() { None } else { self.commands(index) };
        NewContainer {
            image,
            name,
            init,
            memory,
            storage_limit,
            cpu_milli,
            cpu_request_milli,
            commands,
            template,
            surroundings: None,
            forbids_root: *self.pod().spec.security(spec, "runAsNonRoot") == true
                && self.pod().spec.security(spec, "runAsUser").is_null(),
        }
    }

    /// When this worker next needs to be woken. While the sync loop is `blocked`, the pod's active
    /// deadline does not count.
    pub fn deadline(&self, now: Time, blocked: bool) -> Time {
        let containers = match self.stage {
            Stage::Terminated => Time::NEVER,
            _ => self.containers.iter().map(ContainerRecord::deadline).min().unwrap_or(Time::NEVER),
        };
        let hook = if let Operation::PostStartSleep(_, until) = self.operation { until } else { Time::NEVER };
        let active = if self.stage == Stage::Sync && !blocked && !self.delays_deadline() {
            self.active_until
        } else {
            Time::NEVER
        };
        let settled = if self.final_relist_at > now { self.final_relist_at } else { Time::NEVER };
        // A correction is only overdue if no report is possible, as for a Pod that is gone.
        let correction = self.correction.as_deref().map(|(at, _)| *at).filter(|at| *at > now);
        let pending_volumes = self
            .pending_volumes
            .as_ref()
            .filter(|_| self.stage == Stage::Sync)
            .map_or(Time::NEVER, |pending_volumes| pending_volumes.deadline());
        containers
            .min(pending_volumes)
            .min(self.retry_at)
            .min(self.relist_at)
            .min(self.sync_at)
            .min(hook)
            .min(self.report_at)
            .min(correction.unwrap_or(Time::NEVER))
            .min(settled)
            .min(self.gates.deadline())
            .min(active)
    }

    /// Identifies the pod for the behaviour model of its containers.
    pub fn identity(&self) -> PodIdentity {
        let identity = PodIdentity::of(self.pod());
        if !is_static(self.pod()) {
            return identity;
        }
        // The name of a static pod ends in that of its node.
        let node = self.pod().node.as_deref().unwrap_or_default();
        let manifest = identity.pod.strip_suffix(node).and_then(|name| name.strip_suffix('-'));
        let workload = manifest.map_or_else(|| identity.pod.clone(), Name::new);
        PodIdentity { workload, ..identity }
    }
}

pub(super) fn pod_of(object: &Object) -> &Pod {
    object.as_pod().expect("a pod worker holds a Pod")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pod_with_one_container_takes_at_most_a_kilobyte() {
        assert!(
            size_of::<PodWorker>() + size_of::<ContainerRecord>() <= 1024,
            "{} + {}",
            size_of::<PodWorker>(),
            size_of::<ContainerRecord>()
        );
    }
}
