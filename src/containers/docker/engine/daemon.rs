//! The end and the start of the engine itself (moby `daemon/daemon.go`, `restore` and `Shutdown`).
//!
//! After SIGKILL or a power loss, the connections of clients are cut. After SIGTERM, the engine
//! stops the containers: `docker wait`, `run` and `logs -f` end with them, and `docker events` is
//! cut last.

use clustersim_base::{Duration, Name, Time};

use super::steps::Step;
use super::{Engine, Power, Timer};
use crate::docker::host::What;
use crate::docker::signal::Signal;
use crate::docker::spec::DockerVersion;

/// From the start of the engine until it starts containers, and until it answers.
const RESTORE: Duration = Duration::from_millis(2200);
const READY: Duration = Duration::from_millis(3000);
/// The exit code of a process that ended without anybody who saw it, as in a loss of power (moby
/// `daemon/daemon.go`, `restore`).
const UNKNOWN: i32 = 255;
/// How often the starting engine looks whether the containers that it stops have ended.
const LOOK: Duration = Duration::from_millis(100);

impl Engine {
    /// The engine gets a signal. After TERM or INT it stops the containers first, unless
    /// `live-restore` is on. HUP only reloads its configuration. Any other signal ends it at once,
    /// and the containers go on without it.
    pub fn end(&mut self, now: Time, signal: Signal) {
        if self.power != Power::On || signal == Signal::HUP {
            return;
        }
        let is_orderly = matches!(signal, Signal::TERM | Signal::INT);
        self.served.was_killed = !is_orderly;
        if !is_orderly && self.version == DockerVersion::V20_10 {
            self.containers.iter_mut().for_each(|container| container.has_stale_task = container.is_starting);
        }
        if !is_orderly || self.machine.live_restore {
            return self.switch_off(now);
        }
        self.power = Power::Ending;
        for at in 0..self.containers.len() {
            if self.containers[at].state.running {
                self.begin(now, at, None, [Step::Stop { grace: None, signal: None }]);
            }
        }
        self.end_if_idle(now);
    }

    /// Ends the engine when the last container has stopped.
    pub(in crate::docker) fn end_if_idle(&mut self, now: Time) {
        let is_idle = |engine: &Engine| {
            engine.containers().all(|container| !container.state.running && !container.locked && !container.is_removing)
        };
        if self.power == Power::Ending && is_idle(self) {
            self.switch_off(now);
        }
    }

    fn switch_off(&mut self, now: Time) {
        self.power = Power::Off;
        self.end_image_jobs(now);
        self.served.cut_all();
        self.leases.forget_floors();
        self.forget_plans();
        for container in &mut self.containers {
            if container.is_starting {
                // Nobody knows a process whose start was not complete, so the next engine removes
                // it.
                container.sandbox.lose_power();
            }
            container.health.abandon();
            container.locked = false;
            container.is_starting = false;
            container.queue.clear();
            container.waiting.clear();
        }
        self.fact(now, &Name::default(), What::EngineEnded);
        if self.starts_again {
            self.start_engine(now);
        }
    }

    /// Ends the engine in order and starts it again.
    pub fn restart(&mut self, now: Time) {
        self.starts_again = true;
        self.end(now, Signal::TERM);
        self.start_engine(now);
    }

    /// The machine loses power. The engine starts when it boots.
    pub fn lose_power(&mut self, now: Time) {
        for at in 0..self.containers.len() {
            if self.containers[at].sandbox.is_running() {
                self.note_state(now, at, "lost its processes");
            }
            let container = &mut self.containers[at];
            container.sandbox.lose_power();
            container.ended = None;
        }
        self.starts_again = false;
        self.leases.forget_floors();
        if self.power != Power::Off {
            self.switch_off(now);
        }
        self.update_all_needs(now);
    }

    pub fn start_engine(&mut self, now: Time) {
        if self.power == Power::Off {
            self.starts_again = false;
            self.forget_plans();
            self.at(now + RESTORE, Timer::Restore);
        }
    }

    /// Takes stock of the containers, and starts those whose policy asks for it.
    pub(in crate::docker) fn restore(&mut self, now: Time) {
        self.cause = self.start_cause;
        let is_first = self.power == Power::Off;
        self.power = Power::Starting;
        let adopts = self.machine.live_restore;
        for at in 0..self.containers.len() {
            let container = &mut self.containers[at];
            if !is_first || container.is_gone || !container.state.running {
                continue;
            }
            if !container.sandbox.is_running() {
                // It ended, or waited for its next run, while the engine was away.
                let has_waited = container.state.restarting && !container.has_stale_task;
                let unknown = if has_waited { container.state.exit_code } else { UNKNOWN };
                let (code, ended) = container.ended.unwrap_or((unknown, now));
                container.set_ended(code, ended, false);
                self.show(now, at);
            } else if adopts {
                self.renew_restarts(at);
                self.update_health(now, at);
                self.show(now, at);
            } else {
                // Left over from an engine that was killed. This counts as a stop by hand.
                self.begin(now, at, None, [Step::Stop { grace: None, signal: None }]);
            }
        }
        if !adopts && self.containers().any(|container| container.state.running) {
            return self.at(now + LOOK, Timer::Restore);
        }
        for at in 0..self.containers.len() {
            let container = &self.containers[at];
            if container.is_gone || container.is_removing {
                continue;
            }
            if container.spec.auto_remove {
                self.begin(now, at, None, [Step::Remove { force: true }]);
            } else if !container.state.running && container.starts_with_engine(self.version) {
                self.begin(now, at, None, [Step::Start { by_hand: true }]);
            } else if !container.state.running {
                let why = if container.manually_stopped {
                    "a command had stopped it"
                } else {
                    "its restart policy does not ask for that"
                };
                self.note(now, at, format!("was not started with the engine: {why}"), None);
            }
        }
        self.at(now + READY.saturating_sub(RESTORE), Timer::Ready);
    }

    /// The engine answers once it has started the containers.
    pub(in crate::docker) fn become_ready(&mut self, now: Time) {
        if self.containers().any(|container| container.is_starting && !container.state.restarting) {
            return self.at(now + LOOK, Timer::Ready);
        }
        self.power = Power::On;
        self.fact(now, &Name::default(), What::EngineReady);
    }
}
