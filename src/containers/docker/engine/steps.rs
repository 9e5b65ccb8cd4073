//! Operations on containers, step by step. The longer ones are in `starting.rs` and `ending.rs`.
//!
//! A step that takes time locks the container, and the step after it unlocks it. Steps that find
//! the container locked are repeated when it is free.

use std::collections::VecDeque;

use clustersim_base::{Duration, Name, Time};

use super::exec::Process;
use super::resources::Resources;
use super::timing::Phase;
use super::{Answer, Api, Engine, Failure, Timer};
use crate::docker::signal::Signal;
use crate::docker::spec::{Grace, RestartPolicy};
use crate::docker::state::Status;

#[derive(Clone, Debug)]
pub enum Step {
    Start {
        by_hand: bool,
    },
    Connected,
    Launch,
    Started,
    Stop {
        grace: Option<Grace>,
        signal: Option<Signal>,
    },
    Restart {
        grace: Option<Grace>,
        signal: Option<Signal>,
    },
    /// Sends a signal. `must_run` fails if there is no process.
    Signal {
        signal: Signal,
        must_run: bool,
    },
    Signalled {
        signal: Signal,
        resumes: bool,
    },
    /// Waits until the run has ended, and sends KILL at this time.
    AwaitStop {
        until: Time,
    },
    Event(&'static str),
    Pause,
    Paused,
    Unpause,
    Unpaused,
    Remove {
        force: bool,
    },
    Removed,
    Rename(Name),
    Update {
        restart: Option<RestartPolicy>,
        resources: Box<Resources>,
    },
    Network {
        network: Name,
        connects: bool,
    },
    /// Waits for the next exit, if the container runs.
    Wait,
    AwaitExit {
        exits: u32,
    },
    Exec {
        process: Process,
        detached: bool,
    },
    HandleExit,
    Disconnect {
        restart: Option<Time>,
    },
    Settle {
        restart: Option<Time>,
    },
}

/// How a request goes on after a step.
pub(in crate::docker) enum Flow {
    Next,
    After(Duration),
    /// The container is locked: try again when it is free.
    Locked,
    /// Something else will go on with the request.
    Parked,
    End(Result<Answer, Failure>),
}

impl Step {
    pub(in crate::docker) fn of_request(api: Api) -> VecDeque<Step> {
        let steps = match api {
            Api::Attach => vec![Step::Event("attach")],
            Api::Start => vec![Step::Start { by_hand: true }],
            Api::Stop { grace, signal } => vec![Step::Stop { grace, signal }],
            Api::Restart { grace, signal } => vec![Step::Restart { grace, signal }],
            Api::Kill(Signal::KILL) => {
                vec![Step::Signal { signal: Signal::KILL, must_run: true }, Step::AwaitStop { until: Time::NEVER }]
            }
            Api::Kill(signal) => vec![Step::Signal { signal, must_run: true }],
            Api::Pause => vec![Step::Pause],
            Api::Unpause => vec![Step::Unpause],
            Api::Remove { force } => vec![Step::Remove { force }],
            Api::Rename(to) => vec![Step::Rename(to)],
            Api::Update { restart, resources } => vec![Step::Update { restart, resources }],
            Api::Network { network, connects } => vec![Step::Network { network, connects }],
            Api::Wait => vec![Step::Wait],
            Api::Exec { process, detached } => vec![Step::Exec { process, detached }],
            Api::Create(_) => unreachable!("a container that is created has no steps yet"),
        };
        steps.into()
    }

    /// False for steps that hold the lock themselves, or need none.
    fn needs_lock(&self) -> bool {
        match self {
            Step::Start { .. }
            | Step::Signal { .. }
            | Step::Pause
            | Step::Unpause
            | Step::Remove { .. }
            | Step::Rename(_)
            | Step::Update { .. }
            | Step::Network { .. }
            | Step::Exec { .. }
            | Step::HandleExit => true,
            Step::Connected
            | Step::Launch
            | Step::Started
            | Step::Stop { .. }
            | Step::Restart { .. }
            | Step::Signalled { .. }
            | Step::AwaitStop { .. }
            | Step::Event(_)
            | Step::Paused
            | Step::Unpaused
            | Step::Removed
            | Step::Wait
            | Step::AwaitExit { .. }
            | Step::Disconnect { .. }
            | Step::Settle { .. } => false,
        }
    }
}

impl Engine {
    /// Goes on with a request until it has to wait.
    pub(in crate::docker) fn advance(&mut self, now: Time, number: u64) {
        let Some(request) = self.requests.get_mut(&number) else { return };
        request.turn += 1;
        let turn = request.turn;
        while let Some(request) = self.requests.get_mut(&number) {
            let at = request.at;
            self.cause = request.cause;
            let Some(step) = request.steps.pop_front() else {
                return self.finish(number, Ok(Answer::Done));
            };
            let flow = if self.containers[at].is_gone {
                Flow::End(Err(Failure::no_container(&self.containers[at].spec.name)))
            } else if step.needs_lock() && self.containers[at].locked {
                Flow::Locked
            } else {
                self.step(now, number, at, step.clone())
            };
            match flow {
                Flow::Next => {}
                Flow::After(span) => return self.at(now + span, Timer::Advance { request: number, turn }),
                Flow::Locked => {
                    self.put_back(number, [step]);
                    return self.containers[at].queue.push_back(number);
                }
                Flow::Parked => return,
                Flow::End(answer) => return self.finish(number, answer),
            }
        }
    }

    /// Adds steps that come next.
    pub(in crate::docker) fn put_back<const N: usize>(&mut self, number: u64, steps: [Step; N]) {
        if let Some(request) = self.requests.get_mut(&number) {
            steps.into_iter().rev().for_each(|step| request.steps.push_front(step));
        }
    }

    pub(in crate::docker) fn draw(&mut self, at: usize, phase: Phase) -> Duration {
        let name = self.containers[at].spec.name.clone();
        self.timing.draw(&name, phase)
    }

    pub(in crate::docker) fn lock(&mut self, at: usize, phase: Phase) -> Flow {
        self.containers[at].locked = true;
        Flow::After(self.draw(at, phase))
    }

    /// Frees a container and goes on with the operations that waited for it.
    pub(in crate::docker) fn unlock(&mut self, now: Time, at: usize) {
        self.containers[at].locked = false;
        self.show(now, at);
        while !self.containers[at].locked
            && let Some(next) = self.containers[at].queue.pop_front()
        {
            self.advance(now, next);
        }
    }

    /// Parks a request until the container's run ends.
    pub(in crate::docker) fn park(&mut self, number: u64, at: usize) -> u32 {
        let turn = self.requests.get(&number).map_or(0, |request| request.turn);
        self.containers[at].waiting.push((number, turn));
        turn
    }

    pub(in crate::docker) fn wake_waiting(&mut self, now: Time, at: usize) {
        for (request, turn) in std::mem::take(&mut self.containers[at].waiting) {
            self.advance_turn(now, request, turn);
        }
    }

    /// Goes on with a request if nothing else has done so since it was parked.
    pub(in crate::docker) fn advance_turn(&mut self, now: Time, number: u64, turn: u32) {
        if self.requests.get(&number).is_some_and(|request| request.turn == turn) {
            self.advance(now, number);
        }
    }

    fn step(&mut self, now: Time, number: u64, at: usize, step: Step) -> Flow {
        match step {
            Step::Start { by_hand } => self.start(number, at, by_hand),
            Step::Connected => self.connected(now, at),
            Step::Launch => self.launch(now, at),
            Step::Started => self.started(now, at),
            Step::Stop { grace, signal } => self.stop(now, number, at, grace, signal),
            Step::Restart { grace, signal } => self.stop_and_start(number, at, grace, signal),
            Step::Signal { signal, must_run } => self.signal(now, number, at, signal, must_run),
            Step::Signalled { signal, resumes } => {
                self.event(now, at, "kill", &[("signal", signal.0.to_string())]);
                if resumes && self.containers[at].ended.is_none() {
                    self.resume(now, at);
                }
                self.unlock(now, at);
                Flow::Next
            }
            Step::AwaitStop { until } => self.await_stop(now, number, at, until),
            Step::Event(action) => {
                self.event(now, at, action, &[]);
                Flow::Next
            }
            Step::Pause => match self.containers[at].status() {
                Status::Running => {
                    self.put_back(number, [Step::Paused]);
                    self.lock(at, Phase::Pause)
                }
                Status::Paused => self.refuse(at, "is already paused"),
                Status::Restarting => self.refuse(at, "is restarting, wait until the container is running"),
                Status::Created | Status::Exited | Status::Removing | Status::Dead => self.refuse(at, "is not running"),
            },
            Step::Paused => {
                let container = &mut self.containers[at];
                container.sandbox.freeze();
                container.state.paused = true;
                self.update_health(now, at);
                self.end_probes(now, at);
                self.event(now, at, "pause", &[]);
                self.note_state(now, at, "was paused");
                self.unlock(now, at);
                Flow::Next
            }
            Step::Unpause => {
                if !self.containers[at].state.paused {
                    return Flow::End(Err(Failure::new(format!("Container {} is not paused", self.containers[at].id))));
                }
                self.put_back(number, [Step::Unpaused]);
                self.lock(at, Phase::Pause)
            }
            Step::Unpaused => {
                self.resume(now, at);
                self.unlock(now, at);
                Flow::Next
            }
            Step::Remove { force } => self.remove(now, number, at, force),
            Step::Removed => self.removed(now, at),
            Step::Rename(to) => self.rename(now, at, to),
            Step::Update { restart, resources } => self.update(now, at, restart, &resources),
            Step::Network { network, connects } => self.change_network(now, at, network, connects),
            Step::Wait => {
                let container = &self.containers[at];
                if !container.state.running {
                    return Flow::End(Ok(Answer::Code(container.state.exit_code)));
                }
                self.put_back(number, [Step::AwaitExit { exits: container.exits }]);
                Flow::Next
            }
            Step::AwaitExit { exits } => {
                if self.containers[at].exits > exits || !self.containers[at].state.running {
                    return Flow::End(Ok(Answer::Code(self.containers[at].state.exit_code)));
                }
                self.put_back(number, [step]);
                self.park(number, at);
                Flow::Parked
            }
            Step::Exec { process, detached } => self.exec(now, number, at, process, detached),
            Step::HandleExit => self.handle_exit(now, number, at),
            Step::Disconnect { restart } => {
                self.network_events(now, at, "disconnect");
                self.put_back(number, [Step::Settle { restart }]);
                Flow::After(self.draw(at, Phase::Release))
            }
            Step::Settle { restart } => self.settle(now, at, restart),
        }
    }

    /// An error that begins with the container's id.
    pub(in crate::docker) fn refuse(&self, at: usize, what: &str) -> Flow {
        Flow::End(Err(Failure::conflict(format!("Container {} {what}", self.containers[at].id))))
    }
}
