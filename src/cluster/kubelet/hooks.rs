//! Lifecycle hooks, and the stop of a container (k/k `kuberuntime_container.go`, startContainer and
//! killContainer).
//!
//! The kubelet waits for the action `sleep` itself, and for a `sleep` at the beginning of a
//! command. The container runtime knows what the rest of a hook does.
//!
//! While a `postStart` hook runs, the pod's status does not change. Later containers wait for the
//! hook, and so does a deletion of the pod. After a `preStop` hook is cut off at the end of the
//! grace period, the container gets two more seconds to exit.

use clustersim_base::{Duration, Time};
use clustersim_objects::pod::Hook;
use clustersim_protocol::wire::Hindrance;
use clustersim_protocol::wire::container::{ContainerId, ContainerOp, HookKind};

use super::Env;
use super::backoff::sync_retry;
use super::pod_lifecycle::GRACE_MIN;
use super::pod_worker::{Operation, PodWorker, Stage, Stop, Waiting};

impl PodWorker {
    fn hook(&self, index: u16, kind: HookKind) -> Option<&Hook> {
        let lifecycle = self.spec(index).0.lifecycle.as_ref()?;
        match kind {
            HookKind::PostStart => lifecycle.post_start.as_ref(),
            HookKind::PreStop => lifecycle.pre_stop.as_ref(),
        }
    }

    /// How long the kubelet itself waits. `None` if the container has no such hook.
    fn sleep_of(&self, index: u16, kind: HookKind) -> Option<Duration> {
        Some(Duration::from_secs(self.hook(index, kind)?.sleep_seconds().unwrap_or(0)))
    }

    /// Whether the hook is a command or a request, which fails if the container exits.
    fn needs_container(&self, index: u16, kind: HookKind) -> bool {
        self.hook(index, kind).is_some_and(|hook| hook.sleep.is_none())
    }

    /// The sync goes on only after the postStart hook of a container that it has started.
    pub fn begin_post_start(&mut self, index: u16, env: &Env) {
        if let Some(sleep) = self.sleep_of(index, HookKind::PostStart) {
            self.operation = Operation::PostStartSleep(index, env.now + sleep);
        }
    }

    fn post_start_failed(&mut self, index: u16, env: &mut Env) {
        self.operation = Operation::None;
        self.container_event(index, true, "FailedPostStartHook", "PostStartHook failed", env);
        self.container_event(index, false, "Killing", "FailedPostStartHook", env);
        self.hold(index, Waiting::PostStartHookError, sync_retry(env.now, env.stream));
        if self.is_running(index) {
            self.record_hindrance(Some(index), Hindrance::PostStartFailed, env);
            self.kill(index, self.spec_grace(), env);
        }
    }

    /// Stops one container of a pod that goes on. The sync waits for its exit.
    pub fn kill(&mut self, index: u16, grace: Duration, env: &mut Env) {
        self.operation = Operation::Kill(index);
        self.grace_until = env.now + grace;
        self.stop(index, env);
    }

    /// Asks a container to stop by `grace_until`. Its preStop hook runs first and uses up part of
    /// the grace period.
    pub fn stop(&mut self, index: u16, env: &mut Env) {
        let limit = self.grace_until.max(env.now);
        self.keep_only_readiness_probe(index, env.now);
        match (self.record(index).stop, self.sleep_of(index, HookKind::PreStop)) {
            (Stop::No, Some(sleep)) => {
                if self.needs_container(index, HookKind::PreStop) {
                    self.record(index).hook_until = env.now + sleep;
                }
                self.record(index).stop = Stop::Sleep(limit.min(env.now + sleep));
            }
            (Stop::No, None) => self.after_pre_stop(index, env),
            (Stop::Sleep(until), _) => self.record(index).stop = Stop::Sleep(until.min(limit)),
            (Stop::Hook(until), _) => self.record(index).stop = Stop::Hook(until.min(limit)),
            (Stop::Queued, _) => {}
            (Stop::Sent, _) => self.signal(index, env),
        }
    }

    fn after_pre_stop(&mut self, index: u16, env: &mut Env) {
        if !self.is_running(index) {
            self.stopped(index);
        } else if self.stage == Stage::Terminating && self.is_sidecar(index) {
            self.record(index).stop = Stop::Queued;
        } else {
            self.signal(index, env);
        }
    }

    fn stopped(&mut self, index: u16) {
        self.record(index).stop = Stop::No;
        if self.operation == Operation::Kill(index) {
            self.operation = Operation::None;
        }
    }

    /// Sends SIGTERM. SIGKILL follows at the end of the grace period.
    pub fn signal(&mut self, index: u16, env: &mut Env) {
        self.record(index).stop = Stop::Sent;
        let grace = self.grace_until.since(env.now).max(GRACE_MIN);
        env.out.container(ContainerOp::Stop { container: self.id(index), grace });
    }

    /// Continues the hooks whose sleep is over, and gives up those that outlast the grace period.
    pub fn wake_hooks(&mut self, env: &mut Env) {
        if let Operation::PostStartSleep(index, until) = self.operation
            && until <= env.now
        {
            self.operation = Operation::None;
            if self.needs_container(index, HookKind::PostStart) {
                self.operation = Operation::PostStart(index);
                env.out.container(ContainerOp::Hook { container: self.id(index), hook: HookKind::PostStart });
            }
        }
        for index in self.indexes() {
            let goes_on = self.record(index).hook_until > Time::ZERO && env.now < self.grace_until;
            match self.record(index).stop {
                Stop::Sleep(until) if until <= env.now && goes_on => {
                    self.record(index).stop = Stop::Hook(self.grace_until);
                    self.record(index).hook_until = Time::NEVER;
                    env.out.container(ContainerOp::Hook { container: self.id(index), hook: HookKind::PreStop });
                }
                Stop::Sleep(until) | Stop::Hook(until) if until <= env.now => self.after_pre_stop(index, env),
                Stop::No | Stop::Sleep(_) | Stop::Hook(_) | Stop::Queued | Stop::Sent => {}
            }
        }
    }

    pub fn hook_ended(&mut self, id: &ContainerId, kind: HookKind, success: bool, env: &mut Env) {
        if self.current(id).is_none() {
            return;
        }
        match kind {
            HookKind::PostStart if self.operation != Operation::PostStart(id.index) => {}
            HookKind::PostStart if success => self.operation = Operation::None,
            HookKind::PostStart => self.post_start_failed(id.index, env),
            HookKind::PreStop => {
                self.pre_stop_ended(id.index, success, env);
                if matches!(self.record(id.index).stop, Stop::Hook(_)) {
                    self.after_pre_stop(id.index, env);
                }
            }
        }
    }

    fn pre_stop_ended(&mut self, index: u16, success: bool, env: &mut Env) {
        if std::mem::take(&mut self.record(index).hook_until) > env.now && !success {
            self.container_event(index, true, "FailedPreStopHook", "PreStopHook failed", env);
        }
    }

    /// The container has exited, which ends the commands and requests of its hooks. The action
    /// `sleep` goes on.
    pub fn end_hooks(&mut self, index: u16, env: &mut Env) {
        self.pre_stop_ended(index, false, env);
        if self.needs_container(index, HookKind::PreStop) || !matches!(self.record(index).stop, Stop::Sleep(_)) {
            self.stopped(index);
        }
        let is_open =
            matches!(self.operation, Operation::PostStartSleep(own, _) | Operation::PostStart(own) if own == index);
        if is_open && self.needs_container(index, HookKind::PostStart) {
            self.post_start_failed(index, env);
        }
    }
}
