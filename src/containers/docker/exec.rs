//! Processes that the engine starts in a running container, for `docker exec` and health checks.

use clustersim_base::Time;

use super::engine::{Answer, Engine, Failure, Timer};
use super::sandbox::StartError;
use super::signal::Signal;
use super::state::Status;
use super::steps::Flow;
use super::timing::Phase;

/// What `docker exec` asks for. `None` stands for the container's own value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Process {
    pub words: Vec<String>,
    pub user: Option<String>,
    pub workdir: Option<String>,
}

/// Why the engine started the process.
#[derive(Clone, Copy, Debug)]
pub enum Purpose {
    /// A client, with the number of its request. It does not wait for the end if `detached`.
    Request {
        request: u64,
        detached: bool,
    },
    Probe {
        began: Time,
        generation: u32,
    },
}

#[derive(Debug)]
pub struct Exec {
    at: usize,
    words: Vec<String>,
    purpose: Purpose,
    /// Its number in the container, while it runs.
    process: Option<u32>,
    timed_out: bool,
    output: String,
}

impl Engine {
    /// `docker exec`.
    pub(super) fn exec(&mut self, now: Time, number: u64, at: usize, process: Process, detached: bool) -> Flow {
        match self.containers[at].status() {
            Status::Running => {
                self.begin_exec(now, at, process.words, Purpose::Request { request: number, detached });
                Flow::Parked
            }
            Status::Paused => {
                let name = &self.containers[at].spec.name;
                Flow::End(Err(Failure::new(format!("Container {name} is paused, unpause the container before exec"))))
            }
            Status::Restarting => self.refuse(at, "is restarting, wait until the container is running"),
            Status::Created | Status::Exited | Status::Removing | Status::Dead => self.refuse(at, "is not running"),
        }
    }

    pub(super) fn begin_exec(&mut self, now: Time, at: usize, words: Vec<String>, purpose: Purpose) -> u64 {
        let text = words.join(" ");
        let exec = self.number();
        let id = [("execID", format!("{exec:016x}"))];
        self.event(now, at, &format!("exec_create: {text}"), &id);
        self.event(now, at, &format!("exec_start: {text}"), &id);
        self.execs.insert(exec, Exec { at, words, purpose, process: None, timed_out: false, output: String::new() });
        let ready = now + self.draw(at, Phase::Exec);
        self.at(ready, Timer::ExecReady { exec });
        exec
    }

    /// The process begins, unless the container has ended meanwhile.
    pub(super) fn exec_ready(&mut self, now: Time, exec: u64) {
        let Some(Exec { at, words, purpose, .. }) = self.execs.get(&exec) else { return };
        let (at, purpose) = (*at, *purpose);
        let is_probe = matches!(purpose, Purpose::Probe { .. });
        let container = &mut self.containers[at];
        if !container.sandbox.is_running() {
            return self.exec_ended(now, exec, Signal::KILL.exit_code());
        }
        let image = self.images.get(&container.spec.image);
        match container.sandbox.exec(now, words, image, is_probe) {
            Ok(process) => {
                if let Purpose::Request { request, detached: true } = purpose {
                    self.finish(request, Ok(Answer::Done));
                }
                if let Some(exec) = self.execs.get_mut(&exec) {
                    exec.process = Some(process);
                }
                self.read_notices(now, at);
            }
            Err(error) => self.exec_failed(now, exec, &error),
        }
    }

    /// There is no such program. No `exec_die` event follows.
    fn exec_failed(&mut self, now: Time, exec: u64, error: &StartError) {
        let Some(exec) = self.execs.remove(&exec) else { return };
        match exec.purpose {
            Purpose::Probe { began, generation } => self.probed(now, exec.at, began, generation, false),
            Purpose::Request { request, .. } => {
                let text =
                    format!("OCI runtime exec failed: exec failed: unable to start container process: {}", error.text);
                // The client has one exit code for all of these errors.
                self.finish(request, Err(Failure::start(126, text + ": unknown")));
            }
        }
    }

    pub(super) fn exec_printed(&mut self, at: usize, process: u32, line: &str) {
        if let Some(exec) = self.execs.values_mut().find(|exec| exec.at == at && exec.process == Some(process)) {
            exec.output.push_str(line);
            exec.output.push('\n');
        }
    }

    /// A process that an exec started has ended; the engine learns it a moment later.
    pub(super) fn exec_process_ended(&mut self, now: Time, at: usize, process: u32, code: i32) {
        let found = self.execs.iter().find(|(_, exec)| exec.at == at && exec.process == Some(process));
        let Some(exec) = found.map(|(exec, _)| *exec) else { return };
        let learnt = now + self.draw(at, Phase::ExecExit);
        self.at(learnt, Timer::ExecEnded { exec, code });
    }

    pub(super) fn exec_ended(&mut self, now: Time, exec: u64, code: i32) {
        let id = ("execID", format!("{exec:016x}"));
        let Some(exec) = self.execs.remove(&exec) else { return };
        self.event(now, exec.at, "exec_die", &[id, ("exitCode", code.to_string())]);
        match exec.purpose {
            Purpose::Request { request, .. } => self.finish(request, Ok(Answer::Exec { code, output: exec.output })),
            // A probe that ended because the container did says nothing about its health.
            Purpose::Probe { .. } if self.containers[exec.at].ended.is_some() => {}
            Purpose::Probe { began, generation } => {
                self.probed(now, exec.at, began, generation, code == 0 && !exec.timed_out);
            }
        }
    }

    /// Ends a probe that takes too long.
    pub(super) fn probe_timed_out(&mut self, now: Time, exec: u64) {
        let Some(exec) = self.execs.get_mut(&exec) else { return };
        exec.timed_out = true;
        if let Some(process) = exec.process {
            let at = exec.at;
            self.containers[at].sandbox.signal(now, process, Signal::KILL);
            self.read_notices(now, at);
        }
    }
}
