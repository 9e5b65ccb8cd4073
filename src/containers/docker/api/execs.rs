//! The routes for further processes in a container (moby `daemon/exec.go`).

use std::rc::Rc;

use clustersim_base::{SortedMap, SortedSet, Time};
use serde_json::{Value, json};

use super::Served;
use super::fields::Fields;
use super::reply::{ApiError, Reply, Routed};
use super::streams::{Attachable, Pipes, Reader, terminal_size};
use super::terminal::Typist;
use super::wire::{Connection, Request};
use crate::docker::engine::Engine;
use crate::docker::engine::exec::{NOT_STARTED, Process, Purpose};
use crate::shell::sandbox::Stream;

/// The number of ended execs that clients can still inspect.
const KEPT: usize = 1000;
/// The exit code of an exec whose process could not be started.
const NO_PROCESS: i32 = 126;

#[derive(Debug, Default)]
pub(super) struct Execs {
    /// By the engine's number.
    pub all: SortedMap<u64, ClientExec>,
    numbers: SortedMap<String, u64>,
    /// The container and the number of each.
    of_containers: SortedSet<(usize, u64)>,
    ended: SortedSet<u64>,
}

#[derive(Debug)]
pub(super) struct ClientExec {
    id: String,
    pub at: usize,
    asked: Value,
    pub pipes: Pipes,
    is_started: bool,
    /// Its number in the container, once it runs.
    pub process: Option<u32>,
    code: Option<i32>,
    /// The client that waits only for the start.
    starter: Option<Connection>,
    /// Whether it has said that its program is not simulated, and needs no further message.
    is_explained: bool,
}

impl Execs {
    fn of_container(&self, at: usize) -> impl Iterator<Item = u64> {
        self.of_containers.range((at, 0)..(at + 1, 0)).map(|(_, number)| *number)
    }

    fn find(&self, id: &str) -> Result<u64, ApiError> {
        self.numbers.get(id).copied().ok_or_else(|| ApiError::not_found(format!("No such exec instance: {id}")))
    }

    fn forget(&mut self, number: u64) {
        self.ended.remove(&number);
        if let Some(exec) = self.all.remove(&number) {
            self.numbers.remove(&exec.id);
            self.of_containers.remove(&(exec.at, number));
        }
    }
}

impl Served {
    /// `execID` of an event.
    pub(in crate::docker) fn exec_id(&self, number: u64) -> String {
        self.execs.all.get(&number).map_or_else(|| format!("{number:016x}"), |exec| exec.id.clone())
    }

    /// `ExecIDs` of a container.
    pub(super) fn open_execs(&self, at: usize) -> Option<Vec<&str>> {
        let open = self.execs.of_container(at).map(|number| &self.execs.all[&number]).filter(|it| it.code.is_none());
        Some(open.map(|exec| exec.id.as_str()).collect::<Vec<_>>()).filter(|ids| !ids.is_empty())
    }

    pub(super) fn forget_execs(&mut self, at: usize) {
        for number in self.execs.of_container(at).collect::<Vec<_>>() {
            self.exec_ended(number, NO_PROCESS);
            self.execs.forget(number);
        }
    }

    pub(in crate::docker) fn exec_ended(&mut self, number: u64, code: i32) {
        let Some(exec) = self.execs.all.get_mut(&number) else { return };
        exec.code = Some(code);
        if let Some(starter) = exec.starter.take() {
            self.outbox.reply(starter, Err(ApiError::conflict("the container has been removed")));
        }
        self.end_readers(Attachable::Exec(number));
        self.execs.ended.insert(number);
        if let Some(oldest) =
            self.execs.ended.first().copied().filter(|it| self.execs.ended.len() > KEPT && *it != number)
        {
            self.execs.forget(oldest);
        }
    }

    /// The process could not be started. A real engine says why on the standard output.
    pub(in crate::docker) fn exec_failed(&mut self, number: u64, text: &str) {
        let Some(exec) = self.execs.all.get_mut(&number) else { return };
        if let Some(starter) = exec.starter.take() {
            self.outbox.reply(starter, Err(ApiError::internal(text)));
        }
        for reader in exec.pipes.readers.iter().filter(|_| !exec.is_explained) {
            reader.send(&mut self.outbox, Stream::Output, &format!("{text}\r\n"));
        }
        self.exec_ended(number, NO_PROCESS);
    }
}

impl Engine {
    fn check_exec(&self, at: usize) -> Result<(), ApiError> {
        let container = &self.containers[at];
        if container.visible().paused {
            let name = &container.spec.name;
            return Err(ApiError::conflict(format!("Container {name} is paused, unpause the container before exec")));
        }
        self.check_running(at)
    }

    pub(super) fn create_exec(&mut self, now: Time, at: usize, request: &Request) -> Routed {
        let (asked, number) = (request.fields()?, self.number());
        let (words, id) = (asked.texts("Cmd"), self.new_id(&format!("exec/{number}")));
        if words.is_empty() {
            return Err(ApiError::invalid("No exec command specified"));
        }
        self.check_exec(at)?;
        Typist::new(Attachable::Exec(number), asked.text("DetachKeys"), false)?;
        let exec = ClientExec {
            id: id.clone(),
            at,
            pipes: Pipes::new(asked.flag("Tty"), asked.flag("AttachStdin")),
            asked,
            is_started: false,
            process: None,
            code: None,
            starter: None,
            is_explained: false,
        };
        self.served.execs.all.insert(number, exec);
        self.served.execs.numbers.insert(id.clone(), number);
        self.served.execs.of_containers.insert((at, number));
        self.exec_event(now, at, number, "exec_create", &words);
        Ok(Reply::Json(201, json!({"Id": id})))
    }

    pub(super) fn start_exec_for_client(
        &mut self,
        now: Time,
        connection: Connection,
        id: &str,
        request: &Request,
    ) -> Routed {
        let (number, body) = (self.served.execs.find(id)?, request.fields()?);
        let at = self.served.execs.all[&number].at;
        self.check_exec(at)?;
        let Served { execs, outbox, typists, .. } = &mut self.served;
        let Some(exec) = execs.all.get_mut(&number).filter(|exec| !exec.is_started) else {
            return Err(ApiError::conflict(format!("exec command {id} has already run")));
        };
        let asked = &exec.asked;
        let process = Process {
            words: asked.texts("Cmd"),
            user: asked.given("User").map(str::to_owned),
            workdir: asked.given("WorkingDir").map(str::to_owned),
            environment: asked.texts("Env"),
        };
        if body.flag("Detach") {
            exec.starter = Some(connection);
            exec.pipes = Pipes::new(asked.flag("Tty"), false);
        } else {
            let typist = Typist::new(Attachable::Exec(number), asked.text("DetachKeys"), !asked.flag("Tty"))?;
            typists.extend(asked.flag("AttachStdin").then_some((connection, typist)));
            let wants = (asked.flag("AttachStdout"), asked.flag("AttachStderr"));
            let reader = Reader { connection, wants, has_frames: !body.flag("Tty"), view: None };
            reader.begin(outbox, request);
            exec.pipes.readers.push(reader);
            exec.pipes.input.is_awaited.set(true);
        }
        exec.is_started = true;
        self.start_exec(now, at, number, process, Purpose::Client);
        Ok(Reply::Later)
    }

    /// Starts the process of an exec, and returns its number in the container.
    pub(in crate::docker) fn start_served_exec(
        &mut self,
        now: Time,
        number: u64,
        asked: &Process,
    ) -> Result<u32, String> {
        let exec = self.served.execs.all.get(&number).ok_or_else(String::new)?;
        let (at, input) = (exec.at, Rc::clone(&exec.pipes.input));
        let spec = &self.containers[at].spec;
        let is_system = self.system_of(spec).is_some();
        self.check_account(at, asked.user.as_deref().unwrap_or_default())?;
        let checked = self.check_program(at, asked.workdir.as_deref().unwrap_or(&spec.config.workdir), &asked.words);
        let is_unknown = checked.as_ref().is_err_and(|missing| !missing.is_certain);
        if is_unknown {
            let line = format!("{}: this program is not simulated\n", asked.words[0]);
            self.served.write(now, Attachable::Exec(number), Stream::Errors, &line);
        }
        let started = checked.map(|()| self.exec_for_client(now, at, asked, input));
        if let Some(exec) = self.served.execs.all.get_mut(&number) {
            // A system image may really lack the program, so the engine's error follows.
            (exec.process, exec.is_explained) = (started.as_ref().ok().copied(), is_unknown && !is_system);
            if let Some(starter) = exec.starter.take_if(|_| started.is_ok()) {
                self.served.outbox.reply(starter, Ok(Reply::Empty(200)));
            }
        }
        started.map_err(|missing| missing.failure(NOT_STARTED).text)
    }

    pub(super) fn resize_exec(&self, id: &str, request: &Request) -> Routed {
        terminal_size(request)?;
        self.check_exec(self.served.execs.all[&self.served.execs.find(id)?].at)?;
        Ok(Reply::Empty(200))
    }

    pub(super) fn inspect_exec(&self, id: &str) -> Routed {
        let exec = &self.served.execs.all[&self.served.execs.find(id)?];
        let (asked, words, container) = (&exec.asked, exec.asked.list("Cmd"), &self.containers[exec.at]);
        let mut process = json!({
            "tty": asked.flag("Tty"), "entrypoint": words[0], "arguments": words[1..],
            "privileged": asked.flag("Privileged"),
        });
        if let Some(user) = asked.given("User").or(container.spec.user.as_deref()) {
            process["user"] = json!(user);
        }
        Reply::ok(json!({
            "ID": id, "Running": exec.is_started && exec.code.is_none(), "ExitCode": exec.code, "ProcessConfig": process,
            "OpenStdin": asked.flag("AttachStdin"), "OpenStdout": asked.flag("AttachStdout"),
            "OpenStderr": asked.flag("AttachStderr"), "CanRemove": false, "ContainerID": container.id, "DetachKeys": "",
            "Pid": exec.process.map_or(0, |process| container.pid() + i64::from(process) - 1),
        }))
    }
}
