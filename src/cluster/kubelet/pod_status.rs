//! The status of a pod as its kubelet reports it: phase, conditions and container statuses (k/k
//! `pkg/kubelet/kubelet_pods.go`).

use std::hash::{Hash, Hasher};
use std::num::NonZeroU64;

use clustersim_base::digest::StableHasher;
use clustersim_base::{Name, Order, Time};
use clustersim_objects::pod::RestartPolicy;
use clustersim_objects::{Condition, ConditionStatus, Conditions, ContainerState, ContainerStatus, Phase, PodStatus};
use clustersim_protocol::wire::container::Exit;
use smallvec::SmallVec;

use super::gates::Gates;
use super::pod_worker::{ContainerRecord, LOST_EXIT_CODE, Observed, PodWorker, Sandbox, Stage, Waiting};
use super::unstartable::START_ERROR_CODE;

const ID_SCHEME: &str = "containerd://";

/// The part of a container's state that the pod's phase depends on.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct ContainerSummary {
    pub role: Role,
    pub state: SummaryState,
    /// Exit code of the previous attempt.
    pub last: Option<i32>,
    pub started: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Role {
    Init,
    Sidecar,
    App,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum SummaryState {
    Waiting,
    Running,
    Terminated(i32),
}

impl ContainerSummary {
    /// `None` if the container runs, or has never run.
    fn exit_code(&self) -> Option<i32> {
        match self.state {
            SummaryState::Terminated(code) => Some(code),
            SummaryState::Waiting => self.last,
            SummaryState::Running => None,
        }
    }
}

/// Computes the phase of a pod (`kubelet_pods.go`, getPhase). `ended`: the pod was deleted or
/// stopped, and all of its containers have exited.
pub(super) fn phase(policy: RestartPolicy, containers: &[ContainerSummary], ended: bool) -> Phase {
    let of = |role: Role| containers.iter().filter(move |container| container.role == role);
    let finished = ContainerSummary::exit_code;
    if policy == RestartPolicy::Never && of(Role::Init).any(|init| finished(init).is_some_and(|code| code != 0)) {
        return Phase::Failed;
    }
    let app_ever_started = of(Role::App).any(|app| app.state != SummaryState::Waiting || app.last.is_some());
    let pending = of(Role::Init).any(|init| init.state != SummaryState::Terminated(0))
        || (!app_ever_started && of(Role::Sidecar).any(|sidecar| !sidecar.started))
        || of(Role::App).any(|app| app.state == SummaryState::Waiting && app.last.is_none());
    if pending {
        return Phase::Pending;
    }
    if of(Role::App).any(|app| app.state == SummaryState::Running) {
        return Phase::Running;
    }
    let Some(failed) = of(Role::App).filter_map(finished).map(|code| code != 0).reduce(|one, other| one || other)
    else {
        return Phase::Pending;
    };
    match (ended, policy, failed) {
        (true, _, true) => Phase::Failed,
        (true, _, false) => Phase::Succeeded,
        (false, RestartPolicy::Always, _) => Phase::Running,
        (false, _, false) => Phase::Succeeded,
        (false, RestartPolicy::Never, true) => Phase::Failed,
        (false, RestartPolicy::OnFailure, true) => Phase::Running,
    }
}

impl PodWorker {
    /// The containers' states as the phase needs them.
    fn shown(&self) -> SmallVec<ContainerSummary, 4> {
        let shown = |index: u16| {
            let (container, init) = self.spec(index);
            let role = match (init, container.is_sidecar()) {
                (true, true) => Role::Sidecar,
                (true, false) => Role::Init,
                (false, _) => Role::App,
            };
            let record = &self.containers[usize::from(index)];
            let code = |exit: &Exit| exit.code;
            let (state, last) = match (record.observed, &record.exit, &record.last) {
                (Observed::Exited, Some(exit), _) if self.shows_start_error(index, exit) => {
                    (SummaryState::Waiting, Some(exit.code))
                }
                (Observed::Exited, Some(exit), last) => {
                    (SummaryState::Terminated(exit.code), last.as_ref().map(|(_, exit)| code(exit)))
                }
                (Observed::Restarting, _, Some((_, exit))) => (SummaryState::Terminated(exit.code), None),
                (Observed::Running | Observed::Replacing, _, last) => {
                    (SummaryState::Running, last.as_ref().map(|(_, exit)| code(exit)))
                }
                (_, _, last) => (SummaryState::Waiting, last.as_ref().map(|(_, exit)| code(exit))),
            };
            let state = match state {
                SummaryState::Waiting if self.stage == Stage::Terminated => SummaryState::Terminated(LOST_EXIT_CODE),
                SummaryState::Waiting if last.is_none() => SummaryState::Waiting,
                // The exit of a container that is replaced does not end its pod.
                _ if self.stage == Stage::Sync && self.is_replaced(index) => SummaryState::Running,
                state => state,
            };
            ContainerSummary { role, state, last, started: record.started }
        };
        (0..self.regular_count()).map(shown).collect()
    }

    /// The phase at the last relist.
    pub(super) fn phase(&self) -> Phase {
        let known = self.pod().status.phase;
        if known.is_terminal() {
            return known;
        }
        if self.failure.is_some() && self.stage == Stage::Terminated {
            return Phase::Failed;
        }
        let shown = self.shown();
        let phase = phase(self.policy_for_phase(&shown), &shown, self.stage == Stage::Terminated);
        // The pod can't continue after its worker has terminated.
        if self.stage == Stage::Terminated && !phase.is_terminal() { Phase::Failed } else { phase }
    }

    /// With restart rules, a pod goes on as long as any container that has exited is restarted.
    fn policy_for_phase(&self, shown: &[ContainerSummary]) -> RestartPolicy {
        let spec = &self.pod().spec;
        if !spec.has_restart_rules() {
            return spec.restart_policy();
        }
        let goes_on = |(container, index): (&ContainerSummary, u16)| match (container.role, container.exit_code()) {
            (Role::Sidecar, _) | (Role::Init, Some(0)) | (_, None) => false,
            (Role::Init | Role::App, Some(code)) => self.restarts_after(index, code),
        };
        if shown.iter().zip(0..).any(goes_on) { RestartPolicy::Always } else { RestartPolicy::Never }
    }

    /// The status to report, if it differs from the one in the API.
    pub(super) fn changed_status(&self, now: Time) -> Option<PodStatus> {
        Some(self.status(now)).filter(|status| *status != self.pod().status)
    }

    /// The same, but builds no status unless one of its inputs has changed.
    pub(super) fn status_to_report(&mut self, now: Time) -> Option<PodStatus> {
        let inputs = self.hash_of_status_inputs();
        if inputs.is_some() && inputs == self.unchanged_with {
            debug_assert!(self.changed_status(now).is_none(), "the hash lacks an input of the status");
            return None;
        }
        let changed = self.changed_status(now);
        self.unchanged_with = inputs.filter(|_| changed.is_none());
        changed
    }

    /// A hash of all that [`PodWorker::status`] reads. `None` for the rare pods that have more.
    fn hash_of_status_inputs(&self) -> Option<NonZeroU64> {
        if self.extras.is_some() || self.failure.is_some() || self.gates != Gates::Absent {
            return None;
        }
        let mut hasher = StableHasher::default();
        (self.stored.revision, self.admitted, self.stage, self.was_initializing, self.sandbox).hash(&mut hasher);
        for record in &self.containers {
            let ContainerRecord { attempt, observed, started_at, exit, last, waiting, started, ready, .. } = record;
            (attempt, observed, started_at, exit, last, waiting, started, ready, &record.messages).hash(&mut hasher);
        }
        NonZeroU64::new(hasher.finish())
    }

    /// The status to report. Once it is stored, equal inputs must give the same status again.
    pub(super) fn status(&self, now: Time) -> PodStatus {
        let known = &self.pod().status;
        if self.is_left_unhealthy() {
            return known.clone();
        }
        let mut status = known.without_container_statuses();
        // An admitted pod is not reported as finished before its containers have stopped. Otherwise
        // the scheduler would give its resources to another pod too early (k/k
        // `pkg/kubelet/status/status_manager.go`, mergePodStatus).
        let holds = self.admitted && self.stage != Stage::Terminated;
        let phase = self.phase();
        if !(holds && phase.is_terminal()) {
            status.phase = phase;
        }
        if let (Some(failure), false, false) = (&self.failure, known.phase.is_terminal(), holds) {
            status.reason = failure.reason.clone().into();
            status.message = failure.message.clone().into();
            if failure.disrupted {
                let target = Condition::new("DisruptionTarget", true, "TerminationByKubelet", now);
                status.conditions.set(Condition { message: failure.message.clone().into(), ..target });
            }
        }
        if self.failure.is_some() && !self.admitted && known.container_statuses.is_empty() {
            // The pod was rejected before it had any containers.
            status.start_time.get_or_insert(now.truncate_to_second());
            return status;
        }
        status.start_time.get_or_insert(self.started_at.truncate_to_second());
        if let Sandbox::Running(ip) = self.sandbox {
            status.pod_ip = Some(ip);
        }
        let initialized = self.indexes().filter(|index| self.is_regular_init(*index)).all(|index| {
            let record = &self.containers[usize::from(index)];
            record.observed == Observed::Exited && record.exit.is_some_and(|exit| exit.code == 0)
        }) && self
            .indexes()
            .filter(|index| self.is_sidecar(*index))
            .all(|index| self.containers[usize::from(index)].started);
        let inits = self.pod().spec.init_containers.len();
        let mut all_ready = true;
        let mut statuses = (0..self.regular_count()).map(|index| {
            let status = self.container_status(index);
            all_ready &= status.ready || self.is_regular_init(index);
            status
        });
        status.init_container_statuses = statuses.by_ref().take(inits).collect();
        status.container_statuses.reserve_exact(statuses.len());
        status.container_statuses.extend(statuses);
        // k/k `pkg/kubelet/types`, SortedContainerStatuses.
        status.container_statuses.order_by(|one, other| one.name.cmp(&other.name));

        let completed = status.phase == Phase::Succeeded;
        // A pod past its deadline has failed already, although its phase waits for the containers.
        let is_overdue = self.failure.is_some() && self.active_until <= now;
        let ready = all_ready && !status.phase.is_terminal() && !is_overdue;
        let reason = |holds: bool, otherwise: &'static str| match (holds, completed) {
            (true, _) => "",
            (false, true) => "PodCompleted",
            (false, false) => otherwise,
        };
        let conditions = &mut status.conditions;
        let network = matches!(self.sandbox, Sandbox::Running(_));
        conditions.set(Condition::new("PodReadyToStartContainers", network, "", now));
        let initialized = initialized || completed;
        conditions.set(Condition::new(
            "Initialized",
            initialized,
            reason(initialized, "ContainersNotInitialized"),
            now,
        ));
        let pod_ready = match self.check_gates(conditions, now).filter(|_| ready) {
            Some(unset) => {
                Condition { message: unset.into(), ..Condition::new("Ready", false, "ReadinessGatesNotReady", now) }
            }
            None => Condition::new("Ready", ready, reason(ready, "ContainersNotReady"), now),
        };
        conditions.set(pod_ready);
        conditions.set(Condition::new("ContainersReady", ready, reason(ready, "ContainersNotReady"), now));
        let is_stale = |it: &Condition| it.status != ConditionStatus::True || !it.reason.is_empty();
        if conditions.iter().any(|condition| condition.kind == "PodScheduled" && is_stale(condition)) {
            conditions.set(Condition::new("PodScheduled", true, "", now));
        }
        // The kubelet puts its own conditions first (k/k `pkg/kubelet/kubelet_pods.go`,
        // generateAPIPodStatus).
        match conditions.iter().position(|condition| condition.kind == "PodScheduled") {
            None => conditions.push(Condition::new("PodScheduled", true, "", now)),
            Some(at) if at + 1 < conditions.len() => conditions[at..].rotate_left(1),
            // The order is already right. Don't modify the list, because it is shared with the
            // stored status.
            Some(_) => {}
        }
        // A status stays in memory for the whole life of its pod.
        conditions.shrink_to_fit();
        self.complete_status(&mut status, now);
        status
    }

    pub(super) fn container_status(&self, index: u16) -> ContainerStatus {
        let (container, _) = self.spec(index);
        let record = &self.containers[usize::from(index)];
        let (state, last_state) = self.states(index);
        let succeeded = matches!(state, ContainerState::Terminated { exit_code: 0, .. });
        let running = matches!(record.observed, Observed::Running | Observed::Replacing);
        // A new attempt counts only after a relist has observed it.
        let shown_attempt = match record.observed {
            Observed::Waiting | Observed::Restarting | Observed::Replacing if record.last.is_some() => {
                record.attempt.saturating_sub(1)
            }
            _ => record.attempt,
        };
        let made = running || record.exit.is_some() || record.last.is_some();
        let id = || self.container_id(index, shown_attempt);
        let mut status = ContainerStatus {
            name: container.name.clone(),
            state,
            last_state: last_state.map(Box::new),
            ready: if self.is_regular_init(index) { succeeded } else { running && record.ready },
            started: Some(running && record.started),
            restart_count: shown_attempt,
            image: container.image.clone(),
            image_id: if made { container.image.clone() } else { Name::default() },
            container_id: if made { id() } else { Name::default() },
            ..ContainerStatus::default()
        };
        if let Some([current, previous]) = record.messages.as_deref() {
            let has_ended = record.observed == Observed::Exited;
            status.set_termination_messages(if has_ended { current } else { previous }, previous);
        }
        status
    }

    /// The id of an attempt of a container. It shares its text with the reported status.
    fn container_id(&self, index: u16, attempt: u32) -> Name {
        let is_it = |id: &&Name| {
            let numbers =
                || id.strip_prefix(ID_SCHEME)?.strip_prefix(self.uid().as_str())?.strip_prefix('-')?.split_once('-');
            numbers().is_some_and(|(first, second)| first.parse() == Ok(index) && second.parse() == Ok(attempt))
        };
        let mut reported = self.pod().status.container_statuses.iter().map(|status| &status.container_id);
        reported.find(is_it).cloned().unwrap_or_else(|| format!("{ID_SCHEME}{}-{index}-{attempt}", self.uid()).into())
    }

    /// Whether the status has the reason why an exited container was not started again
    /// (`container/helpers.go`, ShouldContainerBeRestarted). In 1.34, that asks only for the
    /// policy of the pod, even about a sidecar.
    fn shows_start_error(&self, index: u16, exit: &Exit) -> bool {
        if self.containers[usize::from(index)].waiting == Waiting::Creating
            || (self.stage != Stage::Sync && self.pod().meta.is_deleting())
        {
            return false;
        }
        match self.pod().spec.restart_policy() {
            _ if self.pod().spec.has_restart_rules() => self.restarts_after(index, exit.code),
            RestartPolicy::Always => exit.code != 0 || !self.spec(index).1,
            RestartPolicy::OnFailure => exit.code != 0,
            RestartPolicy::Never => false,
        }
    }

    /// Whether a waiting container of a terminated pod was due to start. It then counts as failed
    /// (`status_manager.go`, TerminatePod). Upstream asks the status in the API, which does not yet
    /// show that an init container has answered SIGTERM with the code 0.
    fn was_due(&self, index: u16) -> bool {
        let has_run = |record: &ContainerRecord| record.exit.is_some() || record.last.is_some();
        let (inits, apps) = self.containers.split_at(self.pod().spec.init_containers.len());
        if usize::from(index) < inits.len() {
            return index == 0 || inits[usize::from(index)..].iter().any(has_run);
        }
        let Some(last) = inits.last() else { return true };
        let has_not_failed = self.is_sidecar(inits.len() as u16 - 1) || last.exit.is_some_and(|exit| exit.code == 0);
        apps.iter().any(has_run) || (has_not_failed && !self.was_initializing)
    }

    /// The fields `state` and `lastState` of a container status.
    fn states(&self, index: u16) -> (ContainerState, Option<ContainerState>) {
        let record = &self.containers[usize::from(index)];
        let last = || record.last.as_ref().map(|(started_at, exit)| terminated(*started_at, exit));
        // The record has forgotten the attempt before the previous one.
        let reported = || self.pod().status.of_container(&self.spec(index).0.name)?.last_state.as_deref().cloned();
        let running = |started_at: Option<Time>| ContainerState::Running {
            started_at: started_at.expect("a running container has a start time").truncate_to_second(),
        };
        let waiting = || {
            if self.stage == Stage::Terminated && self.was_due(index) {
                let reason = "ContainerStatusUnknown".into();
                ContainerState::Terminated {
                    exit_code: LOST_EXIT_CODE,
                    signal: None,
                    reason,
                    started_at: None,
                    finished_at: None,
                }
            } else {
                ContainerState::Waiting {
                    reason: record.waiting.reason(!self.pod().spec.init_containers.is_empty()).into(),
                    message: self.waiting_message(index, record.waiting).into(),
                }
            }
        };
        match (record.observed, &record.exit, &record.last) {
            (Observed::Running, ..) => (running(record.started_at), last()),
            (Observed::Replacing, _, Some((started_at, _))) => (running(*started_at), reported()),
            (Observed::Exited, Some(exit), _) if self.shows_start_error(index, exit) => {
                (waiting(), Some(terminated(record.started_at, exit)))
            }
            (Observed::Exited, Some(exit), _) => (terminated(record.started_at, exit), last()),
            (Observed::Restarting, _, Some((_, exit))) if self.shows_start_error(index, exit) => (waiting(), last()),
            (Observed::Restarting, _, Some((started_at, exit))) => (terminated(*started_at, exit), reported()),
            _ => (waiting(), last()),
        }
    }
}

fn terminated(started_at: Option<Time>, exit: &Exit) -> ContainerState {
    let reason = match (exit.oom_killed, exit.code) {
        (true, _) => "OOMKilled",
        (false, 0) => "Completed",
        (false, START_ERROR_CODE) if started_at.is_none() => "StartError",
        (false, _) => "Error",
    };
    ContainerState::Terminated {
        exit_code: exit.code,
        signal: None,
        reason: reason.into(),
        started_at: started_at.map(Time::truncate_to_second),
        finished_at: Some(exit.at.truncate_to_second()),
    }
}

#[cfg(test)]
mod tests {
    use RestartPolicy::{Always, Never, OnFailure};
    use SummaryState::{Running, Terminated, Waiting};

    use super::*;

    fn shown(role: Role, state: SummaryState) -> ContainerSummary {
        ContainerSummary { role, state, last: None, started: state == Running }
    }

    #[test]
    fn the_phase_follows_from_restart_policy_and_container_states() {
        let app = |state| shown(Role::App, state);
        let init = |state| shown(Role::Init, state);
        let sidecar = |state| shown(Role::Sidecar, state);
        let crash_loop = ContainerSummary { last: Some(1), ..app(Waiting) };
        for (policy, containers, ended, wanted) in [
            (Always, vec![app(Waiting)], false, Phase::Pending),
            (Always, vec![app(Running), app(Waiting)], false, Phase::Pending),
            (Always, vec![app(Running), crash_loop], false, Phase::Running),
            (Always, vec![crash_loop], false, Phase::Running),
            (Always, vec![app(Terminated(0))], false, Phase::Running),
            (Always, vec![app(Terminated(0))], true, Phase::Succeeded),
            (Always, vec![app(Terminated(0)), app(Terminated(137))], true, Phase::Failed),
            (OnFailure, vec![app(Terminated(0))], false, Phase::Succeeded),
            (OnFailure, vec![app(Terminated(0)), app(Terminated(1))], false, Phase::Running),
            (Never, vec![app(Terminated(1)), app(Running)], false, Phase::Running),
            (Never, vec![app(Terminated(1)), app(Terminated(0))], false, Phase::Failed),
            (Never, vec![init(Terminated(1)), app(Waiting)], false, Phase::Failed),
            (OnFailure, vec![init(Terminated(1)), app(Waiting)], false, Phase::Pending),
            (Always, vec![init(Running), app(Waiting)], false, Phase::Pending),
            (Always, vec![init(Terminated(0)), app(Running)], false, Phase::Running),
            (Always, vec![sidecar(Waiting), app(Waiting)], false, Phase::Pending),
            (Never, vec![sidecar(Running), app(Terminated(0))], false, Phase::Succeeded),
        ] {
            assert_eq!(phase(policy, &containers, ended), wanted, "{policy:?} {containers:?} {ended}");
        }
    }
}
