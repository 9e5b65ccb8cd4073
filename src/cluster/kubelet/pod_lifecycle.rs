//! The life of a pod on its node: sync, terminating, terminated (k/k `pkg/kubelet`,
//! `pod_workers.go`, `kuberuntime_manager.go`).
//!
//! [`PodWorker::sync`] is level-triggered. Each event first updates the worker's state. The sync
//! then compares that state with the spec and starts the next operation. `syncs` has the rules for
//! what the worker may know at that time.
//!
//! `activeDeadlineSeconds` also applies during the clean-up, so a pod whose containers complete up
//! to three seconds before the deadline can fail with `DeadlineExceeded`, as upstream. A running
//! pod is stopped up to a second after its deadline. A deadline that passes during an image pull or
//! a `postStart` hook takes effect after it.

use std::sync::Arc;

use clustersim_base::{Duration, Name, Time, stable_hash};
use clustersim_objects::pod::PodIp;
use clustersim_objects::{Conditions, Object, Pod, PodStatus, Stored};
use clustersim_protocol::wire::api::{DeleteOptions, Part, Patch, Verb};
use clustersim_protocol::wire::container::{ContainerId, ContainerOp, Exit, ProbeKind, RuntimeError};
use clustersim_protocol::wire::fact::{Fact, Subject, What};
use clustersim_protocol::wire::reasons::Detail;
use clustersim_protocol::wire::{ApiError, Hindrance, ObjectEvent};
use smallvec::SmallVec;

use super::admission::PodFailure;
use super::backoff::sync_retry;
use super::events::runtime_failure;
use super::gates::Gates;
use super::images::Ensure;
use super::pod_manager::Shared;
use super::pod_probes::Probed;
use super::pod_worker::{Observed, Operation, PodWorker, Sandbox, Stage, State, Stop, Waiting, pod_of};
use super::{Env, Token, pod_key};

/// Minimum time between SIGTERM and SIGKILL (`kuberuntime_container.go`,
/// minimumGracePeriodInSeconds).
pub(super) const GRACE_MIN: Duration = Duration::from_secs(2);
/// Period of the status manager's full pass, which repeats failed status updates and corrects what
/// others have changed (`status/status_manager.go`, syncPeriod).
pub(super) const STATUS_PASS: Duration = Duration::from_secs(10);

impl PodWorker {
    /// Starts the pod's next operation if it has one, then reports its status if it has changed.
    pub fn sync(&mut self, shared: &mut Shared, env: &mut Env) {
        if self.extras.is_some() && !env.runtime.sync_loop_blocked(env.now) {
            self.follow_amendments(shared, env);
        }
        // A blocked sync loop starts nothing. It resumes with `catch_up`.
        if self.stage == Stage::Sync
            && !self.is_steady()
            && !env.runtime.sync_loop_blocked(env.now)
            && !self.is_left_unhealthy()
        {
            if self.phase().is_terminal() {
                self.finish(shared, env);
            } else {
                self.next_action(shared, env);
                self.relist_after_start(shared, env);
            }
        }
        if self.has_put_off_deletion() && !env.runtime.sync_loop_blocked(env.now) {
            self.observe(shared, false, env);
            self.terminate_as_deleted(shared, env);
        }
        if self.stage == Stage::Terminating {
            self.continue_termination(shared, env);
        }
        self.schedule_queued_sync(shared, env);
        self.advance_gates(env);
        self.report(env);
    }

    /// Whether everything runs and a relist has observed it, so that there is nothing to start or
    /// to finish. This is the usual case, and it is decided without reading the pod's spec.
    fn is_steady(&self) -> bool {
        matches!(self.sandbox, Sandbox::Running(_))
            && !self.has_started
            && self.containers.iter().all(|record| {
                record.state == State::Running && record.observed == Observed::Running && record.failed_probe.is_none()
            })
            && !self.is_api_terminal()
    }

    /// Whether the pod was deleted during a sync that is now over.
    fn has_put_off_deletion(&self) -> bool {
        self.stage == Stage::Sync && !self.delays_termination() && self.pod().meta.is_deleting()
    }

    /// All containers have ended by themselves. The sync that finds this out is followed by another
    /// one, which terminates the pod, and which waits for the next relist.
    fn finish(&mut self, shared: &mut Shared, env: &mut Env) {
        if self.final_relist_at == Time::ZERO && !self.is_api_terminal() {
            self.schedule_final_relist(shared, env);
        }
        if self.is_api_terminal() && self.indexes().any(|index| self.is_running(index)) {
            // Another writer has ended the pod, as the pod garbage collector does.
            self.cause = self.stored.because();
            env.out.because(self.cause);
        }
        if self.final_relist_at <= env.now {
            self.terminate(self.spec_grace(), shared, env);
        }
    }

    /// The pod has terminated and its API object is gone, so this worker can be dropped.
    pub fn is_done(&self) -> bool {
        self.removed && self.stage == Stage::Terminated
    }

    /// Handles the timers that have expired: relist, hooks, probes and the active deadline.
    /// Held containers and reports are handled by the sync that follows.
    pub fn wake(&mut self, shared: &mut Shared, env: &mut Env) {
        let blocked = env.runtime.sync_loop_blocked(env.now);
        self.begin_due_sync(shared, env);
        if self.retry_at <= env.now {
            self.retry_at = Time::NEVER;
        }
        if let Some(pending_volumes) = &mut self.pending_volumes {
            pending_volumes.wake(env.now);
        }
        if self.report_at <= env.now {
            self.report_at = Time::NEVER;
        }
        if self.stage == Stage::Sync && !blocked && !self.delays_deadline() && self.active_until <= env.now {
            self.observe(shared, false, env);
            self.end_all_probes(env.now);
            self.fail_for_deadline(env);
            self.terminate(self.spec_grace(), shared, env);
        }
        self.wake_hooks(env);
        let request_timeout = env.runtime.is_unresponsive().then_some(env.config.runtime_request_timeout);
        for index in self.indexes() {
            let record = self.record(index);
            if !record.probes.is_empty() {
                let due: SmallVec<ProbeKind, 3> =
                    record.probes.iter().filter(|probe| probe.next <= env.now).map(|probe| probe.kind).collect();
                let timed_out: SmallVec<ProbeKind, 3> =
                    record.probes.iter().filter(|probe| probe.times_out <= env.now).map(|probe| probe.kind).collect();
                for kind in due {
                    if self
                        .record(index)
                        .probe(kind)
                        .expect("a due probe has a worker")
                        .begin_probe(env.now, request_timeout)
                    {
                        self.send_probe(index, kind, env);
                    }
                }
                for kind in timed_out {
                    let id = self.id(index);
                    self.probed(
                        &id,
                        kind,
                        Probed { success: false, holds_until: Time::ZERO, hindrance: None },
                        shared,
                        env,
                    );
                }
            }
        }
    }

    fn fail_for_deadline(&mut self, env: &mut Env) {
        let message = "Pod was active on the node longer than the specified deadline";
        env.event(ObjectEvent::normal(&self.stored, "DeadlineExceeded", message));
        self.failure = Some(Arc::new(PodFailure::new("DeadlineExceeded", message)));
    }

    fn send_probe(&mut self, index: u16, kind: ProbeKind, env: &mut Env) {
        let probe = self.record(index).probe(kind).expect("a probe that is sent has a worker");
        let (timeout, is_request) = (probe.timeout, probe.is_request);
        env.out.container(ContainerOp::Probe { container: self.id(index), probe: kind, timeout, is_request });
    }

    /// The container runtime no longer responds, so no probe result is known in advance.
    pub fn runtime_became_unresponsive(&mut self, now: Time) {
        self.containers.iter_mut().flat_map(|record| &mut record.probes).for_each(|probe| probe.cancel_promise(now));
    }

    /// The container runtime responds again. Sends the exec probes that it has not answered, and
    /// schedules the final relist again.
    pub fn runtime_became_responsive(&mut self, shared: &Shared, env: &mut Env) {
        if self.stage == Stage::Terminated {
            self.schedule_final_relist(shared, env);
        }
        for index in self.indexes() {
            let waiting =
                self.record(index).probes.iter_mut().filter_map(|probe| probe.take_unanswered().then_some(probe.kind));
            for kind in waiting.collect::<Vec<_>>() {
                self.send_probe(index, kind, env);
            }
        }
    }

    /// The sync loop has resumed: schedules a relist and handles a deletion that was requested in
    /// the meantime.
    pub fn catch_up(&mut self, shared: &mut Shared, env: &mut Env) {
        // A worker that still has a planned sync has missed none.
        if self.sync_at == Time::NEVER {
            self.schedule_relist(shared, env);
        }
        if self.pod().meta.is_deleting() {
            self.handle_deletion(shared, env);
        }
    }

    /// Starts the next operation of a running pod: the sandbox, the init containers in order, then
    /// the app containers in order.
    pub fn next_action(&mut self, shared: &mut Shared, env: &mut Env) {
        if self.operation != Operation::None {
            return;
        }
        match self.sandbox {
            Sandbox::Stopping => return,
            Sandbox::None if self.pending_volumes.is_some() => return self.request_next_volume_object(env),
            Sandbox::None => {
                if self.retry_at == Time::NEVER && !self.fails_for_git_repo(env) && !self.fails_for_pod_memory(env) {
                    self.run_sandbox(env);
                }
                return;
            }
            Sandbox::Running(_) => {}
        }
        if self.kill_for_probe(env) {
            return;
        }
        let apps_began = (0..self.regular_count())
            .any(|index| !self.spec(index).1 && self.containers[usize::from(index)].state != State::Absent);
        for index in self.indexes() {
            let record = &self.containers[usize::from(index)];
            let startable = match record.state {
                _ if record.is_held => false,
                State::Absent => true,
                State::Exited if record.observed == Observed::Exited => self.is_restarted(index),
                State::Exited => self.is_replaced_in_this_sync(index),
                State::Starting | State::Running => false,
            };
            if self.is_regular_init(index) {
                let has_completed =
                    record.observed == Observed::Exited && record.exit.is_some_and(|exit| exit.code == 0);
                if has_completed || (apps_began && record.state != State::Running) {
                    continue;
                }
                if startable {
                    self.start(index, shared, env);
                }
                return;
            }
            if startable {
                self.start(index, shared, env);
                if self.operation != Operation::None {
                    return;
                }
            }
            if self.is_sidecar(index) && !self.containers[usize::from(index)].started && !apps_began {
                return;
            }
        }
    }

    fn run_sandbox(&mut self, env: &mut Env) {
        // A new sandbox runs all init containers again, and all other containers that their restart
        // policy restarts.
        for index in self.indexes().filter(|index| self.is_regular_init(*index)).collect::<Vec<_>>() {
            let record = self.record(index);
            if record.state == State::Exited {
                record.begin_attempt();
                record.state = State::Absent;
                record.observed = Observed::Waiting;
            }
        }
        for index in self.indexes().filter(|index| !self.is_regular_init(*index)).collect::<Vec<_>>() {
            let restarted = self.is_restarted(index);
            let record = self.record(index);
            if record.state == State::Exited && restarted {
                record.begin_attempt();
                record.state = State::Absent;
            }
        }
        self.operation = Operation::Sandbox;
        env.out.container(ContainerOp::RunSandbox { pod: self.uid().clone(), identity: self.identity() });
    }

    pub fn sandbox_running(&mut self, result: Result<PodIp, RuntimeError>, shared: &Shared, env: &mut Env) {
        self.operation = Operation::None;
        match result {
            Ok(ip) => {
                self.sandbox = Sandbox::Running(ip);
                self.schedule_relist(shared, env);
            }
            Err(RuntimeError::MountFailed) => self.mount_failed(env),
            Err(RuntimeError::MountHangs) => self.mount_hangs(env),
            Err(error) => {
                let hindrances = [
                    (RuntimeError::NoSpace, Hindrance::DiskFull),
                    (RuntimeError::NoAddress, Hindrance::NoAddress),
                    (RuntimeError::NoNetworkAgent, Hindrance::NoNetworkAgent),
                ];
                if let Some((_, hindrance)) = hindrances.into_iter().find(|(it, _)| *it == error) {
                    self.record_hindrance_once(None, hindrance, env);
                }
                let message = format!("Failed to create pod sandbox: {}", runtime_failure(error));
                env.event(ObjectEvent::warning(&self.stored, "FailedCreatePodSandBox", message));
                self.retry_at = sync_retry(env.now, env.stream);
            }
        }
    }

    fn start(&mut self, index: u16, shared: &mut Shared, env: &mut Env) {
        if self.holds_for_backoff(index, env) {
            return;
        }
        self.record(index).begin_attempt();
        if self.fails_for_image_name(index, env) || self.fails_as_in_dump(index, env) {
            return;
        }
        let (container, _) = self.spec(index);
        let image = shared.images.ensure(self.uid(), self.pod(), index, container, self.cause, env);
        self.image_checked(index, &image, env);
        match image {
            Ensure::Present => self.create(index, env),
            Ensure::Queued => self.operation = Operation::Pull(index),
            Ensure::Held(waiting, until) => {
                if waiting == Waiting::ErrImageNeverPull {
                    let image = self.spec(index).0.image.clone();
                    self.record_hindrance_once(Some(index), Hindrance::ImageNeverPulled { image }, env);
                }
                let is_shown = self.record(index).waiting == waiting;
                self.hold(index, waiting, if is_shown { until } else { sync_retry(env.now, env.stream) });
            }
        }
    }

    pub fn pulled(&mut self, index: u16, present: bool, env: &mut Env) {
        self.operation = Operation::None;
        if self.stage != Stage::Sync {
            return;
        }
        if present {
            self.create(index, env);
        } else {
            self.hold(index, Waiting::ErrImagePull, sync_retry(env.now, env.stream));
        }
    }

    fn create(&mut self, index: u16, env: &mut Env) {
        if self.fails_for_user(index, env) {
            return;
        }
        if !env.config.reads_references() || !self.request_reference(index, 0, env) {
            self.create_configured(index, env);
        }
    }

    pub fn create_configured(&mut self, index: u16, env: &mut Env) {
        let Some(from) = self.configured(index, env) else { return };
        self.operation = Operation::Create(index);
        env.out.container(ContainerOp::Create { container: self.id(index), from });
    }

    pub fn created(&mut self, id: &ContainerId, result: Result<(), RuntimeError>, shared: &Shared, env: &mut Env) {
        if self.operation != Operation::Create(id.index) {
            return;
        }
        self.operation = Operation::None;
        self.runtime_answered(id.index, "created", result, env);
        match result {
            _ if self.stage != Stage::Sync => self.record(id.index).state = State::Absent,
            Ok(()) if self.fails_for_memory(id.index, shared, env) => {}
            Ok(()) => {
                self.operation = Operation::Start(id.index);
                env.out.container(ContainerOp::Start { container: id.clone() });
            }
            Err(error @ (RuntimeError::ImageOfRoot | RuntimeError::ImageOfNamedUser)) => {
                self.extras.get_or_insert_default().errors.insert(id.index, error.words().to_owned());
                self.record_hindrance_once(Some(id.index), Hindrance::RunsAsRoot, env);
                self.hold(id.index, Waiting::CreateContainerConfigError, sync_retry(env.now, env.stream));
            }
            Err(error) => {
                if error == RuntimeError::NoSpace {
                    self.record_hindrance_once(Some(id.index), Hindrance::DiskFull, env);
                }
                let until = sync_retry(env.now, env.stream);
                self.hold(id.index, Waiting::CreateContainerError, until);
            }
        }
    }

    pub fn started(&mut self, id: &ContainerId, result: Result<(), RuntimeError>, shared: &Shared, env: &mut Env) {
        if self.operation != Operation::Start(id.index) {
            return;
        }
        self.operation = Operation::None;
        self.runtime_answered(id.index, "started", result, env);
        if result == Err(RuntimeError::NoProgram) {
            return self.start_failed(id.index, shared, env);
        } else if result.is_err() {
            let until = sync_retry(env.now, env.stream);
            self.hold(id.index, Waiting::RunContainerError, until);
            return;
        }
        let record = self.record(id.index);
        record.state = State::Running;
        record.started_at = Some(env.now);
        self.has_started = true;
        self.extras.iter_mut().for_each(|extras| _ = extras.outdated.remove(&id.index));
        let container = self.spec(id.index).0.name.clone();
        self.record_fact(What::ContainerStarted { container, attempt: id.attempt }, env);
        self.schedule_relist(shared, env);
        if self.stage == Stage::Terminating {
            self.stop(id.index, env);
        } else {
            self.begin_post_start(id.index, env);
        }
    }

    pub fn exited(&mut self, id: &ContainerId, exit: Exit, shared: &Shared, env: &mut Env) {
        let running = self.operation == Operation::Start(id.index);
        let known = self.current(id);
        let Some(record) = known.filter(|record| record.state == State::Running || running) else { return };
        record.state = State::Exited;
        record.exit = Some(exit);
        if running {
            self.operation = Operation::None;
        }
        self.end_probes(id.index, env);
        let (spec, is_init) = self.spec(id.index);
        let limit = || spec.resources.limits.get("memory").map_or_else(Name::default, |limit| limit.to_string().into());
        let out_of_memory = exit.oom_killed.then(limit);
        let what = What::ContainerExited { container: spec.name.clone(), code: exit.code, out_of_memory };
        let mut fact = self.fact(what);
        let has_succeeded = exit.code == 0 && !exit.oom_killed && self.stage != Stage::Terminating;
        if is_init && !spec.is_sidecar() && has_succeeded {
            fact = fact.with(Detail::InitCompleted);
        }
        self.cause = env.out.record(fact);
        self.end_hooks(id.index, env);
        self.schedule_relist(shared, env);
    }

    /// A watch has reported a new version of the Pod.
    pub fn updated(&mut self, stored: Stored, shared: &mut Shared, env: &mut Env) {
        // The answer to a status patch usually brings a version before the watch does.
        if stored.revision <= self.stored.revision {
            return;
        }
        let was = Arc::clone(&self.stored.object);
        self.adopt_version(stored, shared, env);
        // An own report is in progress, or will be sent soon anyway.
        if self.reporting || self.report_at != Time::NEVER || pod_of(&was).status == self.pod().status {
            return;
        }
        // The readiness of a pod with gates is corrected at once (NeedToReconcilePodReadiness).
        if self.gates != Gates::Absent {
            return;
        }
        self.correction =
            self.changed_status(env.now).map(|status| Box::new((next_status_pass(env), hash_of(&status))));
    }

    fn adopt_version(&mut self, stored: Stored, shared: &mut Shared, env: &mut Env) {
        if stored.revision <= self.stored.revision {
            return;
        }
        self.amend(stored, shared, env);
        self.schedule_deadline(shared, env);
        // While the sync loop is blocked, a deletion waits for `catch_up`, even if the answer to a
        // status patch has already shown it.
        if self.pod().meta.is_deleting() && !env.runtime.sync_loop_blocked(env.now) {
            self.handle_deletion(shared, env);
        }
    }

    /// The pod is being deleted, or its grace period has been shortened.
    fn handle_deletion(&mut self, shared: &mut Shared, env: &mut Env) {
        match self.stage {
            Stage::Sync if self.delays_termination() => {}
            Stage::Sync => {
                // The sync that terminates a pod knows the containers that the last one has started
                // (`pod_workers.go`, GetNewerThan).
                if self.has_started && self.operation == Operation::None {
                    self.observe(shared, false, env);
                }
                self.terminate_as_deleted(shared, env);
            }
            Stage::Terminating => {
                let grace = self.deletion_grace();
                if env.now + grace < self.grace_until {
                    // A grace period can only be shortened.
                    self.cause = self.stored.because();
                    env.out.because(self.cause);
                    self.grace_until = env.now + grace;
                    for index in self.indexes().filter(|index| self.is_running(*index)).collect::<Vec<_>>() {
                        if self.record(index).stop == Stop::Sent {
                            env.out.container(ContainerOp::Stop {
                                container: self.id(index),
                                grace: grace.max(GRACE_MIN),
                            });
                        }
                    }
                }
            }
            Stage::Terminated => {}
        }
    }

    pub fn terminate_as_deleted(&mut self, shared: &mut Shared, env: &mut Env) {
        self.cause = self.stored.because();
        env.out.because(self.cause);
        self.terminate(self.deletion_grace(), shared, env);
    }

    fn deletion_grace(&self) -> Duration {
        self.pod().meta.deletion_grace_period_seconds.map_or_else(|| self.spec_grace(), Duration::from_secs)
    }

    pub fn spec_grace(&self) -> Duration {
        Duration::from_secs(self.pod().spec.grace_period_seconds())
    }

    /// Begins termination. It cannot be undone. All containers are asked to stop in parallel.
    pub fn terminate(&mut self, grace: Duration, shared: &mut Shared, env: &mut Env) {
        if self.stage == Stage::Terminated {
            return;
        }
        if self.stage == Stage::Sync {
            self.was_initializing = self.awaits_last_init_container();
        }
        let until = env.now + grace;
        self.grace_until = if self.stage == Stage::Terminating { self.grace_until.min(until) } else { until };
        self.stage = Stage::Terminating;
        self.retry_at = Time::NEVER;
        shared.images.forget(self.uid());
        // Only these operations leave something that has to be stopped afterwards.
        if !matches!(self.operation, Operation::Sandbox | Operation::Create(_) | Operation::Start(_)) {
            self.operation = Operation::None;
        }
        for index in self.indexes().filter(|index| self.is_running(*index)).collect::<Vec<_>>() {
            self.killing(index, None, env);
            self.stop(index, env);
        }
    }

    fn awaits_last_init_container(&self) -> bool {
        let Some(index) = self.pod().spec.init_containers.len().checked_sub(1) else { return false };
        let last = &self.containers[index];
        if self.is_sidecar(index as u16) { !last.started } else { last.observed != Observed::Exited }
    }

    /// Continues termination: stops the sidecars in reverse order after all other containers, then
    /// the sandbox.
    fn continue_termination(&mut self, shared: &mut Shared, env: &mut Env) {
        if self.operation != Operation::None
            || self.indexes().any(|index| self.containers[usize::from(index)].is_awaited() && !self.is_sidecar(index))
        {
            return;
        }
        if let Some(last) = self.indexes().rev().find(|index| self.containers[usize::from(*index)].is_awaited()) {
            if self.record(last).stop == Stop::Queued {
                self.signal(last, env);
            }
            return;
        }
        match self.sandbox {
            Sandbox::Stopping => {}
            Sandbox::Running(_) => {
                self.sandbox = Sandbox::Stopping;
                env.out.container(ContainerOp::StopSandbox { pod: self.uid().clone() });
            }
            Sandbox::None => {
                self.observe(shared, false, env);
                self.stage = Stage::Terminated;
                self.relist_at = Time::NEVER;
                self.schedule_final_relist(shared, env);
                // The deadline also applies to the status of the last sync, whatever the containers
                // have done (`kubelet_pods.go`, generateAPIPodStatus).
                if self.active_until <= self.final_relist_at && self.failure.is_none() && !self.is_api_terminal() {
                    self.fail_for_deadline(env);
                }
                if self.admitted {
                    shared.admitted.release(self.pod());
                }
            }
        }
    }

    /// Schedules the relist that the worker's next sync waits for. It must begin after the previous
    /// sync has ended (`pod_workers.go`, GetNewerThan).
    fn schedule_final_relist(&mut self, shared: &Shared, env: &Env) {
        self.final_relist_at = shared.relist_after(env.now, env.config);
    }

    /// Sends the pod's status to the API server if it has changed. Deletes the Pod once it has
    /// terminated.
    fn report(&mut self, env: &mut Env) {
        if self.removed || self.reporting || self.report_at != Time::NEVER {
            return;
        }
        let changed = self.status_to_report(env.now);
        if let (Some(status), Some(&(at, own))) = (&changed, self.correction.as_deref())
            && env.now < at
            && own == hash_of(status)
        {
            return;
        }
        self.correction = None;
        if let Some(status) = changed {
            let (pod, key, uid) = (self.pod(), pod_key(&self.stored), self.uid().clone());
            let object = Pod { meta: pod.meta.clone(), spec: pod.spec.clone(), node: pod.node.clone(), status };
            let object = Arc::<Object>::new(object.into());
            let patch = Patch::Status { object, uid: uid.clone() };
            self.reporting = true;
            self.reported_revision = self.stored.revision;
            env.send(0, Verb::Patch { key, patch, part: Part::Status }, Token::PodStatus(uid));
        } else if self.stage == Stage::Terminated
            && self.pod().meta.is_deleting()
            && self.final_relist_at <= env.now
            && !env.runtime.is_unresponsive()
        {
            let (key, uid) = (pod_key(&self.stored), self.uid().clone());
            let options =
                DeleteOptions { grace_period_seconds: Some(0), uid: Some(uid.clone()), ..DeleteOptions::default() };
            self.reporting = true;
            env.send(0, Verb::Delete { key, options }, Token::PodDelete(uid));
        }
    }

    /// Handles the answer to a status patch.
    pub fn status_answered(&mut self, result: Result<Option<Stored>, ApiError>, shared: &mut Shared, env: &mut Env) {
        self.reporting = false;
        match result {
            Ok(Some(stored)) if stored.object.meta().uid == *self.uid() => {
                if stored.revision == self.reported_revision {
                    // The patch changed nothing, so the API server keeps a value that differs from
                    // this kubelet's. Send it again with the next full pass, not at once.
                    self.report_at = next_status_pass(env);
                }
                self.adopt_version(stored, shared, env);
            }
            Ok(_) => {}
            Err(error) => self.report_failed(&error, env),
        }
    }

    /// Handles the answer to the final delete request.
    pub fn delete_answered(&mut self, result: &Result<Option<Stored>, ApiError>, env: &mut Env) {
        self.reporting = false;
        match result {
            // The watch will report the deletion. A finalizer may delay it.
            Ok(_) => self.report_at = env.now + STATUS_PASS,
            Err(error) => self.report_failed(error, env),
        }
    }

    fn report_failed(&mut self, _error: &ApiError, env: &Env) {
        self.report_at = next_status_pass(env);
    }

    pub fn record_fact(&mut self, what: What, env: &mut Env) {
        self.cause = env.out.record(self.fact(what));
    }

    pub fn fact(&self, what: What) -> Fact {
        Fact::new(Subject::Object(pod_key(&self.stored)), what)
    }
}

/// The next full pass of the status manager.
fn next_status_pass(env: &Env) -> Time {
    (env.now + Duration::from_nanos(1)).next_tick(env.status_passes, STATUS_PASS)
}

/// A hash of the parts of a status that this kubelet determines, without times of conditions.
fn hash_of(status: &PodStatus) -> u64 {
    let ready = status.conditions.get("Ready").map(|ready| ready.status);
    let containers = (&status.init_container_statuses, &status.container_statuses);
    stable_hash(&(status.phase, &status.reason, status.pod_ip, ready, containers))
}
