//! How a container ends (moby `daemon/stop.go`, `kill.go`, `monitor.go` and `delete.go`): signals,
//! waits, the decision about a restart, and removal.

use clustersim_base::{Duration, Time};

use super::steps::{Flow, Step};
use super::timing::Phase;
use super::{Answer, Engine, Failure, Power, Timer};
use crate::docker::host::What;
use crate::docker::signal::Signal;
use crate::docker::spec::Grace;
use crate::docker::state::Status;
use crate::shell::sandbox::FIRST;

/// What `docker stop` waits if neither the command nor the container says it (moby
/// `container/container_unix.go`, DefaultStopTimeout).
pub const DEFAULT_GRACE: Duration = Duration::from_secs(10);

impl Engine {
    pub(in crate::docker) fn stop(
        &mut self,
        now: Time,
        number: u64,
        at: usize,
        grace: Option<Grace>,
        signal: Option<Signal>,
    ) -> Flow {
        let container = &self.containers[at];
        if !container.state.running {
            return Flow::Next;
        }
        let signal = signal.or(container.spec.stop_signal).unwrap_or(Signal::TERM);
        let until = match grace.or(container.spec.stop_timeout).unwrap_or(Grace::For(DEFAULT_GRACE)) {
            Grace::For(span) => now + span,
            Grace::Forever => Time::NEVER,
        };
        let steps = [Step::Signal { signal, must_run: false }, Step::AwaitStop { until }, Step::Event("stop")];
        self.put_back(number, steps);
        Flow::Next
    }

    /// `docker restart`.
    pub(in crate::docker) fn stop_and_start(
        &mut self,
        number: u64,
        at: usize,
        grace: Option<Grace>,
        signal: Option<Signal>,
    ) -> Flow {
        let is_running = self.containers[at].state.running;
        self.containers[at].is_kept = true;
        self.put_back(number, [Step::Start { by_hand: true }, Step::Event("restart")]);
        if is_running {
            self.put_back(number, [Step::Stop { grace, signal }]);
        }
        Flow::Next
    }

    pub(in crate::docker) fn signal(
        &mut self,
        now: Time,
        number: u64,
        at: usize,
        signal: Signal,
        must_run: bool,
    ) -> Flow {
        let is_ending = self.power == Power::Ending;
        let container = &mut self.containers[at];
        if !container.state.running {
            let (name, id) = (&container.spec.name, &container.id);
            let text = format!("Cannot kill container: {name}: Container {id} is not running");
            return if must_run { Flow::End(Err(Failure::conflict(text))) } else { Flow::Next };
        }
        // Any signal ends the restarts, unless a stop signal is configured and this is another one.
        let ends = signal == Signal::KILL || container.spec.stop_signal.is_none_or(|stop| stop == signal);
        if ends {
            container.restarts.cancel();
        }
        container.manually_stopped |= !is_ending;
        if container.state.restarting {
            if ends {
                container.restart_plan += 1;
                container.state.running = false;
                container.state.restarting = false;
                self.note_state(now, at, "was stopped while it waited for its restart");
                self.show(now, at);
                self.serve_exit(now, at);
                self.wake_waiting(now, at);
            }
            return Flow::Next;
        }
        let resumes = ends && container.state.paused;
        container.sandbox.signal(now, FIRST, signal);
        self.note_signal(now, at, signal);
        self.read_notices(now, at);
        self.put_back(number, [Step::Signalled { signal, resumes }]);
        self.lock(at, Phase::Signal)
    }

    pub(in crate::docker) fn resume(&mut self, now: Time, at: usize) {
        let container = &mut self.containers[at];
        container.state.paused = false;
        container.sandbox.thaw(now);
        self.event(now, at, "unpause", &[]);
        self.note_state(now, at, "was unpaused");
        self.update_health(now, at);
        self.read_notices(now, at);
    }

    pub(in crate::docker) fn await_stop(&mut self, now: Time, number: u64, at: usize, until: Time) -> Flow {
        let state = &self.containers[at].state;
        if !state.running || state.restarting {
            return Flow::Next;
        }
        if now >= until {
            self.note(now, at, "was still running at the end of its grace period", self.containers[at].trail.signal);
            let kill = Step::Signal { signal: Signal::KILL, must_run: false };
            self.put_back(number, [kill, Step::AwaitStop { until: Time::NEVER }]);
            return Flow::Next;
        }
        self.put_back(number, [Step::AwaitStop { until }]);
        let turn = self.park(number, at);
        if until < Time::NEVER {
            self.at(until, Timer::Advance { request: number, turn });
        }
        Flow::Parked
    }

    pub(in crate::docker) fn remove(&mut self, now: Time, number: u64, at: usize, force: bool) -> Flow {
        let container = &mut self.containers[at];
        if container.state.running {
            if force {
                let kill = Step::Signal { signal: Signal::KILL, must_run: false };
                self.put_back(number, [kill, Step::AwaitStop { until: Time::NEVER }, Step::Remove { force }]);
                return Flow::Next;
            }
            let (state, advice) = match container.status() {
                Status::Paused => ("paused", "Unpause and then stop"),
                Status::Restarting => ("restarting", "Stop"),
                Status::Running | Status::Created | Status::Exited | Status::Removing | Status::Dead => {
                    ("running", "Stop")
                }
            };
            let id = &container.id;
            return Flow::End(Err(Failure::conflict(format!(
                "You cannot remove a {state} container {id}. {advice} the container before attempting removal or force remove"
            ))));
        }
        if container.is_removing {
            let text = format!("removal of container {} is already in progress", container.spec.name);
            return Flow::End(Err(Failure::conflict(text)));
        }
        container.is_removing = true;
        self.show(now, at);
        self.put_back(number, [Step::Removed]);
        self.lock(at, Phase::Remove)
    }

    pub(in crate::docker) fn removed(&mut self, now: Time, at: usize) -> Flow {
        let container = &mut self.containers[at];
        container.state.dead = true;
        container.locked = false;
        self.show(now, at);
        self.event(now, at, "destroy", &[]);
        self.note_state(now, at, "was removed");
        let container = &mut self.containers[at];
        container.is_gone = true;
        let name = container.spec.name.clone();
        self.fact(now, &name, What::State(None));
        self.serve_removal(now, at);
        self.unlock_gone(now, at);
        Flow::End(Ok(Answer::Done))
    }

    /// Lets the operations fail that waited for a container that is gone.
    pub(in crate::docker) fn unlock_gone(&mut self, now: Time, at: usize) {
        for request in std::mem::take(&mut self.containers[at].queue) {
            self.advance(now, request);
        }
        self.wake_waiting(now, at);
    }

    pub(in crate::docker) fn handle_exit(&mut self, now: Time, number: u64, at: usize) -> Flow {
        let is_ending = self.power == Power::Ending;
        let container = &mut self.containers[at];
        let Some((code, _)) = container.ended else { return Flow::Next };
        let ran = now.since(container.state.started_at.unwrap_or(now));
        let manually_stopped = container.manually_stopped || is_ending;
        let restart = container.restarts.after_exit(code, manually_stopped, ran);
        self.note_restart(now, at, code, restart);
        self.stop_health(at);
        self.event(now, at, "die", &[("exitCode", code.to_string())]);
        if let Some(after) = restart {
            let name = self.containers[at].spec.name.clone();
            self.fact(now, &name, What::RestartPlanned { after });
        }
        self.put_back(number, [Step::Disconnect { restart: restart.map(|after| now + after) }]);
        self.lock(at, Phase::Release)
    }

    /// The new state of a container whose run has ended.
    pub(in crate::docker) fn settle(&mut self, now: Time, at: usize, restart: Option<Time>) -> Flow {
        let container = &mut self.containers[at];
        let Some((code, ended)) = container.ended else { return Flow::Next };
        container.set_ended(code, ended, restart.is_some());
        container.restart_plan += 1;
        let plan = container.restart_plan;
        let removes = restart.is_none() && container.spec.auto_remove && !container.is_kept;
        if let Some(due) = restart {
            self.at(due.max(now), Timer::Restart { at, plan });
        }
        self.serve_exit(now, at);
        self.unlock(now, at);
        self.wake_waiting(now, at);
        if removes {
            self.begin(now, at, None, [Step::Remove { force: true }]);
        }
        Flow::Next
    }
}
