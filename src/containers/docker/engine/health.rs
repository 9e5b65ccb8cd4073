//! Health checks (moby `daemon/health.go`): a command that the engine runs in the container again
//! and again. The wait counts from the end of one probe to the beginning of the next.

use std::collections::VecDeque;

use clustersim_base::{Duration, Time};

use super::container::Container;
use super::exec::{Process, Purpose};
use super::{Engine, Timer};
use crate::docker::spec::{DockerVersion, HealthCheck};
use crate::docker::state::Health;

/// The probes of one container. They stop while it is paused, and when it ends.
#[derive(Debug, Default)]
pub struct Monitor {
    is_open: bool,
    /// Changes whenever the probes stop, so that a late result is ignored.
    pub generation: u32,
    /// The last results, for `docker inspect`.
    pub log: VecDeque<ProbeResult>,
}

#[derive(Debug)]
pub struct ProbeResult {
    pub start: Time,
    pub end: Time,
    pub code: i32,
    pub output: String,
}

/// `maxLogEntries`.
const KEPT_RESULTS: usize = 5;
/// `maxOutputLen`, in bytes.
const KEPT_OUTPUT: usize = 4096;

impl Monitor {
    /// The engine has ended: the probes stop, and the status stays.
    pub(in crate::docker) fn abandon(&mut self) {
        self.is_open = false;
        self.generation += 1;
    }
}

/// The wait before the next probe. Newer releases probe more often in the start period.
fn wait(check: &HealthCheck, container: &Container, version: DockerVersion, now: Time) -> Duration {
    let started = container.state.started_at.unwrap_or(now);
    let is_starting = container.state.health == Some(Health::Starting) && now.since(started) < check.start_period;
    if is_starting && version != DockerVersion::V20_10 { check.start_interval } else { check.interval }
}

impl Engine {
    /// Begins the probes of a container that has just started.
    pub(in crate::docker) fn begin_health(&mut self, now: Time, at: usize) {
        let container = &mut self.containers[at];
        if container.spec.health.is_some() {
            container.set_health(Health::Starting);
            container.state.failing_streak = 0;
            container.health.is_open = false;
            self.update_health(now, at);
        }
    }

    /// Starts or stops the probes, depending on whether the container runs.
    pub(in crate::docker) fn update_health(&mut self, now: Time, at: usize) {
        let container = &mut self.containers[at];
        let Some(check) = container.spec.health.clone().filter(|_| container.state.health.is_some()) else { return };
        let wanted = container.state.running && !container.state.paused && !container.state.restarting;
        if wanted && !container.health.is_open {
            container.health.is_open = true;
            let first = now + wait(&check, container, self.version, now);
            let generation = container.health.generation;
            self.at(first, Timer::Probe { at, generation });
        } else if !wanted {
            self.stop_health(at);
        }
    }

    /// Stops the probes. The status is unhealthy from then on, without an event.
    pub(in crate::docker) fn stop_health(&mut self, at: usize) {
        let container = &mut self.containers[at];
        if container.health.is_open {
            container.health.is_open = false;
            container.health.generation += 1;
            container.set_health(Health::Unhealthy);
        }
    }

    pub(in crate::docker) fn probe(&mut self, now: Time, at: usize, generation: u32) {
        let container = &self.containers[at];
        // The engine holds the container's lock while it handles an exit, and then ends the probes.
        if container.health.generation != generation || !container.health.is_open || container.ended.is_some() {
            return;
        }
        let Some(check) = container.spec.health.clone() else { return };
        let exec = self.begin_exec(
            now,
            at,
            Process { words: check.test, ..Process::default() },
            Purpose::Probe { began: now, generation },
        );
        self.at(now + check.timeout, Timer::ProbeTimeout { exec });
    }

    /// Counts the result of a probe. Only exit code 0 is a success.
    pub(in crate::docker) fn probed(&mut self, now: Time, at: usize, generation: u32, mut result: ProbeResult) {
        let (success, began) = (result.code == 0, result.start);
        if let Some((cut, _)) = result.output.char_indices().find(|(place, _)| *place >= KEPT_OUTPUT) {
            result.output.replace_range(cut.., "...");
        }
        let version = self.version;
        let container = &mut self.containers[at];
        if container.health.generation != generation {
            return;
        }
        let Some(check) = container.spec.health.clone() else { return };
        if container.health.log.len() == KEPT_RESULTS {
            container.health.log.pop_front();
        }
        container.health.log.push_back(result);
        let before = container.state.health;
        let started = container.state.started_at.unwrap_or(began);
        if success {
            container.state.failing_streak = 0;
            container.set_health(Health::Healthy);
        } else if before != Some(Health::Starting) || began.since(started) >= check.start_period {
            container.state.failing_streak += 1;
            if container.state.failing_streak >= check.retries {
                container.set_health(Health::Unhealthy);
            }
        }
        let after = container.state.health;
        let next = now + wait(&check, container, version, now);
        self.plan_probe(now, at, next, success);
        if after != before {
            let word = if after == Some(Health::Healthy) { "healthy" } else { "unhealthy" };
            self.event(now, at, &format!("health_status: {word}"), &[]);
            self.note_health(now, at, word);
        }
        self.show(now, at);
    }
}
