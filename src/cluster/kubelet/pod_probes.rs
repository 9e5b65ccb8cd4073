//! The probes of a pod's containers: when they begin, and what their results change
//! (k/k `pkg/kubelet/prober`).
//!
//! A container that exits by itself does not reset the count of failed probes, so its next attempt
//! can be killed after fewer than `failureThreshold` probes. After a failed liveness or startup
//! probe, the container restarts whatever its exit code is, unless `restartPolicy` is `Never`. The
//! back-off counts from the previous exit, so the third kill is the first that can be followed by a
//! delay.

use clustersim_base::{Duration, ReleaseRule, Time};
use clustersim_protocol::wire::Hindrance;
use clustersim_protocol::wire::container::{ContainerId, ProbeKind};
use clustersim_protocol::wire::fact::What;

use super::Env;
use super::pod_manager::{Deferred, Shared};
use super::pod_worker::{ContainerRecord, Observed, PodWorker, Stage};
use super::probes::{ProbeWorker, initial_delay, period};

const KINDS: [ProbeKind; 3] = [ProbeKind::Startup, ProbeKind::Liveness, ProbeKind::Readiness];
/// A pod's first sync creates the probe workers after one poll of its volumes (`volume_manager.go`,
/// podAttachAndMountRetryInterval).
const MOUNT_WAIT: Duration = Duration::from_millis(300);
/// A container that started less than this long before its kubelet counts as new
/// (`prober_manager.go`, kubeletRestartGracePeriod).
const RESTART_GRACE: Duration = Duration::from_secs(10);

/// The result of a probe, as in `ContainerEvent::Probed`.
pub(super) struct Probed {
    pub success: bool,
    pub holds_until: Time,
    pub hindrance: Option<Hindrance>,
}

impl PodWorker {
    /// Each sync probes a container that is not ready yet, and its period counts from then
    /// (`prober_manager.go`, UpdatePodStatus).
    pub fn probe_unready(&mut self, index: u16, env: &mut Env) {
        let Some(delay) = self.probe_spec(index, ProbeKind::Readiness).map(initial_delay) else { return };
        let record = self.record(index);
        let Some(started_at) = record.started_at.filter(|_| record.started && !record.ready) else { return };
        if let Some(probe) = record.probe(ProbeKind::Readiness) {
            probe.trigger(env.now, started_at.truncate_to_second() + delay);
        }
    }

    pub fn probe_spec(&self, index: u16, kind: ProbeKind) -> Option<&clustersim_objects::Probe> {
        let (container, _) = self.spec(index);
        match kind {
            ProbeKind::Liveness => container.liveness_probe.as_ref(),
            ProbeKind::Readiness => container.readiness_probe.as_ref(),
            ProbeKind::Startup => container.startup_probe.as_ref(),
        }
    }

    /// Whether a container that this kubelet adopts counts as started, and as ready.
    ///
    /// Containers that the first kubelet of a node adopts became ready before the run. A later
    /// kubelet does not know the probe results of its predecessor, but in later releases it
    /// believes the pod's status.
    fn inherited_results(&mut self, index: u16, shared: &Shared, env: &Env) -> (bool, bool) {
        if shared.first_start {
            return (true, true);
        }
        let is_new = self.record(index).started_at.is_none_or(|at| at + RESTART_GRACE >= shared.started_at);
        if is_new || !env.config.version.has(ReleaseRule::StatusSurvivesKubeletRestart) {
            return (false, false);
        }
        let (pod, name) = (self.pod(), &self.spec(index).0.name);
        let mut statuses = pod.status.init_container_statuses.iter().chain(&pod.status.container_statuses);
        let has_started = statuses.any(|status| status.name == *name && status.started == Some(true));
        (has_started, has_started && pod.is_ready())
    }

    /// Starts the probes of a container that a relist has found running.
    pub fn begin_probes(&mut self, index: u16, adopted: bool, shared: &Shared, env: &mut Env) {
        if self.is_regular_init(index) {
            return;
        }
        let (had_started, was_ready) =
            if adopted { self.inherited_results(index, shared, env) } else { (false, false) };

        // The list stays for the life of the container, so it gets no spare capacity.
        let mut probes = Vec::with_capacity(KINDS.iter().filter_map(|kind| self.probe_spec(index, *kind)).count());
        let mut without_port = Vec::new();
        let streaks = std::mem::take(&mut self.record(index).streaks);
        for kind in KINDS {
            if let Some(probe) = self.probe_spec(index, kind) {
                // Probe workers are created with the pod's first sync and tick from there. After a
                // restart of the kubelet, each one starts at a random time in its period.
                let period = period(probe);
                let origin = if adopted { env.stream.instant(env.now, period) } else { self.started_at + MOUNT_WAIT };
                let (container, _) = self.spec(index);
                let streak = streaks.iter().find(|(of, _)| *of == kind).map(|(_, streak)| *streak);
                probes.push(ProbeWorker::new(kind, probe, container, origin).continuing(streak.unwrap_or_default()));
                without_port.extend(probe.unknown_port(container).map(|port| (kind, port.to_owned())));
            }
        }
        // This explains the pod's state, but causes nothing.
        let cause = self.cause;
        for (kind, port) in without_port {
            self.probe_errored(index, kind, &port, env);
            let (probe, container) = (probe_name(kind), &self.spec(index).0.name);
            let text = format!("the {probe} probe of {container} has no result: no port is named {port}");
            self.record_fact(What::decided(text), env);
        }
        self.cause = cause;
        env.out.because(cause);
        let startup_delay = self.probe_spec(index, ProbeKind::Startup).map(initial_delay);
        let record = self.record(index);
        record.probes = probes;
        match startup_delay.filter(|_| !had_started) {
            Some(delay) => {
                let earliest =
                    record.started_at.expect("a running container has a start time").truncate_to_second() + delay;
                record.probe(ProbeKind::Startup).expect("the startup probe was added above").begin(env.now, earliest);
            }
            None => self.startup_passed(index, adopted, was_ready, env),
        }
    }

    pub fn startup_passed(&mut self, index: u16, adopted: bool, was_ready: bool, env: &mut Env) {
        let delay = |kind| self.probe_spec(index, kind).map(initial_delay);
        let (liveness, readiness) = (delay(ProbeKind::Liveness), delay(ProbeKind::Readiness));
        let record = self.record(index);
        record.started = true;
        record.ready = readiness.is_none() || was_ready;
        let started_at = record.started_at.expect("a running container has a start time");
        if let (Some(delay), Some(probe)) = (liveness, record.probe(ProbeKind::Liveness)) {
            probe.begin(env.now, started_at.truncate_to_second() + delay);
        }
        if let (Some(delay), Some(probe)) = (readiness, record.probe(ProbeKind::Readiness)) {
            if was_ready {
                probe.verdict = Some(true);
            }
            if adopted {
                probe.begin(env.now, started_at.truncate_to_second() + delay);
            } else {
                probe.trigger(env.now, started_at.truncate_to_second() + delay);
            }
        }
    }

    pub fn probed(&mut self, id: &ContainerId, kind: ProbeKind, result: Probed, shared: &mut Shared, env: &mut Env) {
        let Probed { success, holds_until, hindrance } = result;
        let has_timed_out = is_timeout(hindrance.as_ref());
        // A worker that is stopped while it waits still reports that probe.
        let is_reported = self.probed_container(id, kind).is_some() || (has_timed_out && self.current(id).is_some());
        if (!success || hindrance == Some(Hindrance::ProbeCannotStart)) && is_reported {
            self.unhealthy(id.index, kind, hindrance.as_ref(), env);
        }
        let Some(record) = self.probed_container(id, kind) else { return };
        let holds_until = if env.runtime.is_unresponsive() { Time::ZERO } else { holds_until };
        let Some(probe) = record.probe(kind) else { return };
        let changed = if has_timed_out {
            probe.waited_in_vain(env.now, holds_until)
        } else {
            probe.answered(env.now, success, holds_until)
        };
        // Readiness starts as failed, so a slow start-up changes no verdict.
        let delays_readiness = kind == ProbeKind::Readiness && !record.ready;
        match hindrance {
            Some(by) if changed && !success => {
                record.is_hindered = true;
                self.record_hindrance(Some(id.index), by, env);
            }
            Some(by) if delays_readiness => self.record_hindrance_once(Some(id.index), by, env),
            Some(_) | None => {}
        }
        if !changed {
            return;
        }
        if !success {
            let container = self.spec(id.index).0.name.clone();
            self.record_fact(What::ProbeFailed { container, probe: probe_name(kind).into() }, env);
        }
        if env.runtime.sync_loop_blocked(env.now) {
            shared.deferred.push(Deferred::Verdict(id.clone(), kind, success));
        } else {
            self.verdict_changed(id, kind, success, env);
        }
    }

    /// The container, if it still has a worker for this probe.
    fn probed_container(&mut self, id: &ContainerId, kind: ProbeKind) -> Option<&mut ContainerRecord> {
        self.current(id).filter(|record| record.probes.iter().any(|probe| probe.kind == kind))
    }

    /// The readiness of a container may still change while it stops.
    pub fn keep_only_readiness_probe(&mut self, index: u16, now: Time) {
        self.record(index).retain_probes(now, |probe| probe.kind == ProbeKind::Readiness);
    }

    /// Probe workers end when their pod has failed, and a started container without one counts as
    /// ready (`prober_manager.go`, UpdatePodStatus). The pod itself does not.
    pub fn end_all_probes(&mut self, now: Time) {
        for record in &mut self.containers {
            record.retain_probes(now, |_| false);
            record.ready |= record.started;
        }
    }

    /// Ends the probes of a container that has exited. No relist reports that in a terminating pod,
    /// so a readiness probe over the network goes on there, and fails.
    pub fn end_probes(&mut self, index: u16, env: &Env) {
        let is_terminating = self.stage == Stage::Terminating;
        let record = self.record(index);
        record.retain_probes(env.now, |probe| is_terminating && !probe.exec);
        for probe in &mut record.probes {
            probe.cancel_promise(env.now);
        }
    }

    /// When a probe worker notices the exit of a container and changes its result, which causes a
    /// sync. Call this before the exit is observed.
    pub fn tick_that_finds_exit(&self, index: u16, now: Time) -> Option<Time> {
        let record = &self.containers[usize::from(index)];
        let changes_result = |kind: &ProbeKind| match kind {
            _ if record.observed != Observed::Running => true,
            _ if record.failed_probe == Some(*kind) => false,
            ProbeKind::Liveness => true,
            ProbeKind::Readiness => record.ready,
            ProbeKind::Startup => !record.started,
        };
        let kinds = KINDS.into_iter().filter(changes_result);
        kinds
            .filter_map(|kind| Some(now.next_tick(self.started_at + MOUNT_WAIT, period(self.probe_spec(index, kind)?))))
            .min()
    }

    /// Kills the first container that has failed its liveness or startup probe. Returns whether
    /// there is one.
    pub fn kill_for_probe(&mut self, env: &mut Env) -> bool {
        let mut running = self.indexes().filter(|index| self.is_running(*index));
        let Some((index, kind)) =
            running.find_map(|index| Some((index, self.containers[usize::from(index)].failed_probe?)))
        else {
            return false;
        };
        // If no container would be left, the kubelet kills the whole pod, with the pod's grace
        // period.
        let pod_goes_on = self.is_replaced_in_this_sync(index)
            || self.indexes().any(|other| other != index && self.is_running(other) && !self.is_sidecar(other));
        let grace = match self.probe_spec(index, kind).and_then(|probe| probe.termination_grace_period_seconds) {
            Some(seconds) if pod_goes_on => Duration::from_secs(seconds),
            Some(_) | None => self.spec_grace(),
        };
        self.killing(index, pod_goes_on.then_some(kind), env);
        self.kill(index, grace, env);
        true
    }

    /// Acts on a probe whose verdict has changed: updates readiness, or restarts the container.
    pub fn verdict_changed(&mut self, id: &ContainerId, kind: ProbeKind, success: bool, env: &mut Env) {
        let Some(record) = self.probed_container(id, kind) else { return };
        match (kind, success) {
            (ProbeKind::Readiness, _) => record.ready = success,
            (ProbeKind::Startup, true) => self.startup_passed(id.index, false, false, env),
            (ProbeKind::Liveness | ProbeKind::Startup, false) => record.failed_probe = Some(kind),
            (ProbeKind::Liveness, true) => {}
        }
    }
}

/// Whether a probe has failed because its answer did not come in time.
pub(super) fn is_timeout(hindrance: Option<&Hindrance>) -> bool {
    matches!(hindrance, Some(Hindrance::ProbeTimedOut { .. } | Hindrance::SlowAnswer { .. }))
}

const fn probe_name(kind: ProbeKind) -> &'static str {
    match kind {
        ProbeKind::Liveness => "liveness",
        ProbeKind::Readiness => "readiness",
        ProbeKind::Startup => "startup",
    }
}
