//! When a sync of a pod begins, and what it knows (k/k `pkg/kubelet/pod_workers.go`, `pleg/`).
//!
//! A sync reports the containers as the last relist saw them, and then kills and starts containers.
//! It learns nothing new until it is over. So the status lags behind: it shows why a start has
//! failed only in the next sync, and may never show the exit of a container that a sync replaces.
//! A terminating pod has one long sync.
//!
//! During a back-off, the status shows the last exit until the next sync sets `CrashLoopBackOff`.
//! In Kubernetes 1.34, that takes 10 to 15 s. From 1.35 on, it can take the whole back-off, or up
//! to 90 s.

use clustersim_base::{Duration, ReleaseRule, Time};
use clustersim_objects::pod::RestartPolicy;
use clustersim_protocol::wire::container::ProbeKind;

use super::pod_manager::Shared;
use super::pod_worker::{Observed, Operation, PodWorker, Stage, State, Waiting};
use super::{Config, Env};

impl Shared {
    /// The first relist that begins after `time`.
    pub fn relist_after(&self, time: Time, config: &Config) -> Time {
        (time + Duration::from_nanos(1)).next_tick(self.relist_origin, config.pleg_relist_period)
    }
}

impl PodWorker {
    /// Schedules a relist, which will observe the latest change.
    pub fn schedule_relist(&mut self, shared: &Shared, env: &Env) {
        self.relist_at = self.relist_at.min(env.now.next_tick(shared.relist_origin, env.config.pleg_relist_period));
    }

    /// One sync finds that the active deadline has passed. The next one kills the pod, and waits
    /// for a relist.
    pub fn schedule_deadline(&mut self, shared: &Shared, env: &Env) {
        let due = self.pod().spec.active_deadline_seconds.map(|seconds| self.started_at + Duration::from_secs(seconds));
        self.active_until =
            due.filter(|due| *due < Time::NEVER).map_or(Time::NEVER, |due| shared.relist_after(due, env.config));
    }

    /// Begins a sync if a relist has news or a retry is due. A busy worker queues it.
    pub fn begin_due_sync(&mut self, shared: &Shared, env: &mut Env) {
        let has_news = self.relist_at <= env.now;
        let is_planned = self.sync_at <= env.now;
        if has_news {
            self.relist_at = Time::NEVER;
        }
        if is_planned {
            self.sync_at = Time::NEVER;
        }
        // There is no relist while the runtime is unresponsive or the sync loop is blocked.
        // `catch_up` schedules one afterwards.
        let is_stuck = env.runtime.is_unresponsive() || env.runtime.sync_loop_blocked(env.now);
        if !(has_news || is_planned) || self.stage != Stage::Sync {
            return;
        }
        if is_stuck {
            self.sync_at = Time::NEVER;
        } else if self.operation == Operation::None {
            self.observe(shared, false, env);
            // The planned sync was already waiting, so the news queue another one.
            self.is_sync_queued |= has_news && is_planned;
        } else {
            self.is_sync_queued = true;
        }
    }

    /// A queued sync waits for a relist that begins after the current sync (GetNewerThan).
    pub fn schedule_queued_sync(&mut self, shared: &Shared, env: &Env) {
        if self.is_sync_queued && self.operation == Operation::None {
            self.is_sync_queued = false;
            self.sync_at = self.sync_at.min(shared.relist_after(env.now, env.config));
        }
    }

    /// Since 1.36, a sync that has started containers without an error asks for a relist at once
    /// (`kubelet.go`, RequestPodRelist).
    pub fn relist_after_start(&mut self, shared: &mut Shared, env: &mut Env) {
        let is_over = self.has_started && self.operation == Operation::None && !env.runtime.is_unresponsive();
        if is_over
            && env.config.version.has(ReleaseRule::PlegOnDemandRelist)
            && !self.containers.iter().any(|it| it.is_held)
        {
            self.observe(shared, false, env);
            self.relist_at = Time::NEVER;
            if self.phase().is_terminal() {
                self.is_sync_queued = true;
            } else {
                self.next_action(shared, env);
            }
        }
    }

    /// Begins a sync: copies each container's state into what the status shows, and starts its
    /// probes. `adopted`: the container was started by an earlier kubelet.
    pub fn observe(&mut self, shared: &Shared, adopted: bool, env: &mut Env) {
        self.has_started = false;
        self.is_sync_queued = false;
        self.sync_at = Time::NEVER;
        for index in self.indexes() {
            let record = self.record(index);
            record.is_held = false;
            record.waiting = record.start_error.unwrap_or(Waiting::Creating);
            if (record.state, record.observed) == (State::Running, Observed::Running) {
                self.probe_unready(index, env);
                continue;
            }
            if record.state == State::Exited
                && record.observed != Observed::Exited
                && let Some(tick) = self.tick_that_finds_exit(index, env.now)
            {
                self.sync_at = self.sync_at.min(tick.max(shared.relist_after(env.now, env.config)));
            }
            let record = self.record(index);
            record.started = false;
            record.ready = false;
            match record.state {
                State::Running => {
                    record.observed = Observed::Running;
                    self.begin_probes(index, adopted, shared, env);
                    // The first result of a readiness probe causes a sync, which probes once more.
                    self.is_sync_queued |= !adopted && self.probe_spec(index, ProbeKind::Readiness).is_some();
                }

                State::Exited => {
                    record.observed = Observed::Exited;
                    record.probes.clear();
                }
                State::Absent | State::Starting if record.start_error.is_some() => record.observed = Observed::Waiting,
                State::Absent | State::Starting if record.observed == Observed::Replacing => {
                    record.observed = Observed::Restarting
                }
                State::Absent | State::Starting => {}
            }
        }
    }

    /// Notes that this sync cannot start the container. Another one begins by `retry`.
    pub fn hold(&mut self, index: u16, error: Waiting, retry: Time) {
        let record = self.record(index);
        if record.state == State::Starting {
            record.state = State::Absent;
        }
        record.start_error = Some(error);
        record.is_held = true;
        self.sync_at = self.sync_at.min(retry);
    }

    /// Whether this sync has killed the container in order to start it again. Its exit code does
    /// not matter then (`kuberuntime_manager.go`, computePodActions).
    pub fn is_replaced_in_this_sync(&self, index: u16) -> bool {
        let is_unhealthy = self.containers[usize::from(index)].failed_probe.is_some();
        self.is_outdated(index) || (is_unhealthy && self.restart_policy(index) != RestartPolicy::Never)
    }

    /// Holds an exited container during its back-off, and returns whether it did. Otherwise the
    /// next back-off doubles (`kuberuntime_manager.go`, doBackOff).
    pub fn holds_for_backoff(&mut self, index: u16, env: &mut Env) -> bool {
        let record = self.record(index);
        if record.state != State::Exited {
            return false;
        }
        // A sync that has killed the container knows only the exit of the attempt before.
        let known = if record.observed == Observed::Exited { record.exit } else { record.last.map(|(_, exit)| exit) };
        let Some(exit) = known else { return false };
        let until = record.backoff.until(exit.at, env.config.crash_loop_max_backoff);
        // The exit has the time of the container runtime, from which the kubelet's clock may drift.
        if until <= env.now.max(exit.at) {
            env.config.crash_backoff(&mut record.backoff, env.now, exit.at);
            return false;
        }
        let mut retry = env.config.retry_in_backoff(env.now, until, env.stream);
        // Once the status shows the back-off, the syncs before its end change nothing.
        while record.waiting == Waiting::CrashLoopBackOff && retry < until {
            retry = env.config.retry_in_backoff(retry, until, env.stream);
        }
        self.backing_off(index, env);
        self.hold(index, Waiting::CrashLoopBackOff, retry);
        true
    }
}
