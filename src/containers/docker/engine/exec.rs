//! Processes that the engine starts in a running container, for `docker exec` and health checks.

use clustersim_base::Time;

use super::health::ProbeResult;
use super::steps::Flow;
use super::timing::Phase;
use super::{Answer, Engine, Failure, Timer};
use crate::docker::launch::{check_anywhere, check_user};
use crate::docker::signal::Signal;
use crate::docker::spec::{DockerVersion, Image};
use crate::docker::state::Status;

pub(in crate::docker) const NOT_STARTED: &str =
    "OCI runtime exec failed: exec failed: unable to start container process";
/// The exit code in the log of a probe that timed out or could not start.
const NO_RESULT: i32 = -1;

/// What `docker exec` asks for. `None` stands for the container's own value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Process {
    pub words: Vec<String>,
    pub user: Option<String>,
    pub workdir: Option<String>,
    /// Further variables: `NAME=VALUE`.
    pub environment: Vec<String>,
}

impl Process {
    /// Checks the user and the working directory. `made` is the folder that the engine has created.
    fn check(&self, image: Option<&Image>, made: &str) -> Result<(), String> {
        check_user(self.user.as_deref().unwrap_or_default(), &[], image.is_some())?;
        match (self.workdir.as_deref().filter(|path| !made.starts_with(path)), image) {
            (Some(path), _) if !path.starts_with('/') => {
                Err("OCI runtime exec failed: exec failed: Cwd must be an absolute path: unknown".to_owned())
            }
            (Some(path), Some(image)) => {
                image.check_exec_workdir(path).map_err(|text| format!("{NOT_STARTED}: {text}"))
            }
            _ => Ok(()),
        }
    }
}

/// Why the engine started the process.
#[derive(Clone, Copy, Debug)]
pub enum Purpose {
    /// A client, with the number of its request. It does not wait for the end if `detached`.
    Request {
        request: u64,
        detached: bool,
    },
    /// A client of the API, which has created the exec before.
    Client,
    Probe {
        began: Time,
        generation: u32,
    },
}

#[derive(Debug)]
pub struct Exec {
    at: usize,
    asked: Process,
    /// The time of its `exec_die` event, if a recording is repeated.
    #[cfg(test)]
    recorded_end: Option<Time>,
    purpose: Purpose,
    /// Its number in the container, while it runs.
    process: Option<u32>,
    timed_out: bool,
    output: String,
}

impl Engine {
    /// `docker exec`.
    pub(in crate::docker) fn exec(
        &mut self,
        now: Time,
        number: u64,
        at: usize,
        process: Process,
        detached: bool,
    ) -> Flow {
        match self.containers[at].status() {
            Status::Running => {
                self.begin_exec(now, at, process, Purpose::Request { request: number, detached });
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

    pub(in crate::docker) fn exec_event(&mut self, now: Time, at: usize, exec: u64, action: &str, words: &[String]) {
        // The engine writes a space between the program and its arguments, even without any.
        let is_old = self.wording(at) == DockerVersion::V20_10;
        let text = words.join(" ") + if words.len() == 1 && is_old { " " } else { "" };
        self.event(now, at, &format!("{action}: {text}"), &[("execID", self.served.exec_id(exec))]);
    }

    pub(in crate::docker) fn begin_exec(&mut self, now: Time, at: usize, asked: Process, purpose: Purpose) -> u64 {
        let exec = self.number();
        self.exec_event(now, at, exec, "exec_create", &asked.words);
        self.start_exec(now, at, exec, asked, purpose);
        exec
    }

    pub(in crate::docker) fn start_exec(&mut self, now: Time, at: usize, exec: u64, asked: Process, purpose: Purpose) {
        self.exec_event(now, at, exec, "exec_start", &asked.words);
        let begun = Exec {
            at,
            asked,
            #[cfg(test)]
            recorded_end: self.timing.recorded(&self.containers[at].spec.name, Phase::ExecExit),
            purpose,
            process: None,
            timed_out: false,
            output: String::new(),
        };
        self.execs.insert(exec, begun);
        let ready = now + self.draw(at, Phase::Exec);
        self.at(ready, Timer::ExecReady { exec });
    }

    /// The process begins, unless the container has ended meanwhile.
    pub(in crate::docker) fn exec_ready(&mut self, now: Time, exec: u64) {
        let Some(Exec { at, asked, purpose, .. }) = self.execs.get(&exec) else { return };
        let (at, asked, purpose) = (*at, asked.clone(), *purpose);
        let is_probe = matches!(purpose, Purpose::Probe { .. });
        if !self.containers[at].sandbox.is_running() {
            let text = "OCI runtime exec failed: exec failed: cannot exec in a stopped container: unknown";
            return self.exec_failed(now, exec, text.to_owned());
        }
        let spec = &self.containers[at].spec;
        let started = asked.check(self.images.get(&spec.image), &spec.config.workdir).and_then(|()| match purpose {
            Purpose::Client => self.start_served_exec(now, exec, &asked),
            Purpose::Request { .. } | Purpose::Probe { .. } => self.start_process(now, at, &asked, is_probe),
        });
        match started {
            Ok(process) => {
                if let Purpose::Request { request, detached: true } = purpose {
                    self.finish(request, Ok(Answer::Done));
                }
                if let Some(exec) = self.execs.get_mut(&exec) {
                    exec.process = Some(process);
                }
                self.read_notices(now, at);
            }
            Err(text) => self.exec_failed(now, exec, text),
        }
    }

    /// Starts the process of a scenario's step or of a health check, and returns its number.
    fn start_process(&mut self, now: Time, at: usize, asked: &Process, is_probe: bool) -> Result<u32, String> {
        let spec = &self.containers[at].spec;
        if spec.asked.is_some()
            && let Err(missing) = self.check_program(at, &spec.config.workdir, &asked.words)
            && missing.is_certain
        {
            return Err(missing.failure(NOT_STARTED).text);
        } else if is_probe && self.runs_in_full(at, &asked.words) {
            return Ok(self.exec_for_client(now, at, asked, Default::default()));
        }
        self.containers[at].sandbox.context = self.context_of(at, asked, false);
        let container = &mut self.containers[at];
        let (image, config) = (self.images.get(&container.spec.image), &container.spec.config);
        let workdir = asked.workdir.as_deref().unwrap_or(&config.workdir);
        let usable = if image.is_none() { check_anywhere(workdir, &asked.words) } else { Ok(()) };
        usable
            .and_then(|()| container.sandbox.exec(now, &asked.words, image, is_probe))
            .map_err(|error| error.failure(NOT_STARTED).text)
    }

    /// The number of the exec that a process belongs to.
    pub(in crate::docker) fn exec_of(&self, at: usize, process: u32) -> Option<u64> {
        self.execs.iter().find(|(_, exec)| exec.at == at && exec.process == Some(process)).map(|(number, _)| *number)
    }

    /// The process could not be started. No `exec_die` event follows.
    fn exec_failed(&mut self, now: Time, number: u64, text: String) {
        let Some(exec) = self.execs.remove(&number) else { return };
        match exec.purpose {
            Purpose::Client => self.served.exec_failed(number, &text),
            Purpose::Probe { began, generation } => {
                self.probed(
                    now,
                    exec.at,
                    generation,
                    ProbeResult { start: began, end: now, code: NO_RESULT, output: text },
                );
            }
            // The client has one exit code for all of these errors.
            Purpose::Request { request, .. } => self.finish(request, Err(Failure::start(126, text))),
        }
    }

    pub(in crate::docker) fn exec_printed(&mut self, at: usize, process: u32, line: &str) {
        let exec = self.exec_of(at, process).and_then(|number| self.execs.get_mut(&number));
        if let Some(exec) = exec.filter(|exec| !matches!(exec.purpose, Purpose::Client)) {
            exec.output.push_str(line);
            exec.output.push('\n');
        }
    }

    /// A process that an exec started has ended; the engine learns it a moment later.
    pub(in crate::docker) fn exec_process_ended(&mut self, now: Time, at: usize, process: u32, code: i32) {
        let Some(exec) = self.exec_of(at, process) else { return };
        #[cfg(test)]
        if let Some(end) = self.execs[&exec].recorded_end {
            return self.at(end.max(now), Timer::ExecEnded { exec, code });
        }
        let learnt = now + self.draw(at, Phase::ExecExit);
        self.at(learnt, Timer::ExecEnded { exec, code });
    }

    pub(in crate::docker) fn exec_ended(&mut self, now: Time, number: u64, code: i32) {
        let id = ("execID", self.served.exec_id(number));
        let Some(exec) = self.execs.remove(&number) else { return };
        self.event(now, exec.at, "exec_die", &[id, ("exitCode", code.to_string())]);
        match exec.purpose {
            Purpose::Client => self.served.exec_ended(number, code),
            Purpose::Request { request, .. } => self.finish(request, Ok(Answer::Exec { code, output: exec.output })),
            Purpose::Probe { began, generation } => {
                let (code, output) = match &self.containers[exec.at].spec.health {
                    Some(check) if exec.timed_out => {
                        (NO_RESULT, format!("Health check exceeded timeout ({})", check.timeout.to_go()))
                    }
                    _ => (code, exec.output),
                };
                self.probed(now, exec.at, generation, ProbeResult { start: began, end: now, code, output });
            }
        }
    }

    /// Ends the probes that run in a container.
    pub(in crate::docker) fn end_probes(&mut self, now: Time, at: usize) {
        let probes =
            self.execs.iter().filter(|(_, exec)| exec.at == at && matches!(exec.purpose, Purpose::Probe { .. }));
        for exec in probes.map(|(number, _)| *number).collect::<Vec<_>>() {
            self.probe_timed_out(now, exec);
        }
    }

    /// Ends a probe that takes too long.
    pub(in crate::docker) fn probe_timed_out(&mut self, now: Time, exec: u64) {
        let Some(exec) = self.execs.get_mut(&exec) else { return };
        exec.timed_out = true;
        if let Some(process) = exec.process {
            let at = exec.at;
            self.containers[at].sandbox.signal(now, process, Signal::KILL);
            self.read_notices(now, at);
        }
    }
}
