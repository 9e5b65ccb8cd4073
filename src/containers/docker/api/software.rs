//! What a client learns about a container whose software is not simulated. A client that waits for
//! its result gets a failure.
//!
//! `docker attach` stays attached to such software if it has a port. Otherwise the client exits
//! with code 127, and the container keeps running.

use clustersim_base::{Duration, Time};

use super::streams::{Attachable, Reader};
use crate::docker::engine::Engine;
use crate::docker::program::{Behaviour, Program, is_query, software_name};
use crate::shell::disk::base_name;
use crate::shell::sandbox::{NOT_SIMULATED, Stream};
use crate::shell::server::is_known_server;

impl Engine {
    /// Takes note of a client that attaches before the start, as `docker run` does without `-d`.
    /// Returns whether the client may stay attached.
    ///
    /// `docker attach` asks for the exit code just before it attaches, and ends when it has one.
    pub(super) fn await_result(&mut self, at: usize, reader: &Reader) -> bool {
        let container = &self.containers[at];
        // `docker compose up` attaches to all services, only to show their output.
        if container.spec.config.labels.get("com.docker.compose.oneoff").is_some_and(|it| it == "False") {
            return true;
        }
        if !container.state.running {
            self.served.input_of(at).is_awaited.set(true);
        } else if self.has_unknown_result(at) {
            let name = software_name(&container.software.words);
            let note = format!("[simulated] {name} is not simulated; the container runs until it is stopped");
            let end = if container.spec.config.tty { "\r\n" } else { "\n" };
            reader.send(&mut self.served.outbox, Stream::Errors, &(note + end));
            self.end_latest_wait(at, NOT_SIMULATED);
            return false;
        }
        true
    }

    pub(super) fn explain_behaviour(&mut self, now: Time, at: usize) {
        if self.served.input_of(at).is_awaited.get() && self.has_unknown_result(at) {
            return self.fail_software(now, at);
        }
        let spec = &self.containers[at].spec;
        let mut text =
            "[simulated] the software of this container does not run: its behaviour is described or assumed\n"
                .to_owned();
        if self.assumed_behaviour(at).is_some() {
            let advice = format!("sim ctl behave container/{} '{{ exitsAfter: 1s }}'", spec.name);
            text += &format!("[simulated] it runs until it is stopped; to let it end: {advice}\n");
        }
        if spec.asked.iter().flat_map(|asked| &asked.mounts).any(|mount| mount.is_of_host()) {
            text += "[simulated] the files that it mounts from the host are not read\n";
        }
        self.served.write(now, Attachable::Container(at), Stream::Errors, &text);
    }

    fn fail_software(&mut self, now: Time, at: usize) {
        let text = format!(
            "[simulated] {} is not simulated, so the container fails\n\
             [simulated] with -d, it is assumed to run on; sim ctl behave can then give it an end\n",
            software_name(&self.containers[at].software.words)
        );
        self.served.write(now, Attachable::Container(at), Stream::Errors, &text);
        let name = &self.containers[at].spec.name;
        self.shelf.assume(format!("the container {name} has failed only because its command is not simulated"));
        self.containers[at].sandbox.crash(NOT_SIMULATED, false);
    }

    /// The behaviour of a container that runs on only because nothing else is known about it.
    fn assumed_behaviour(&self, at: usize) -> Option<&Behaviour> {
        let container = &self.containers[at];
        let spec = &container.spec;
        let Program::Behaviour(behaviour) = &spec.program else { return None };
        let has_no_end = *behaviour == Behaviour { ready_after: behaviour.ready_after, ..Behaviour::default() };
        let is_server = is_known_server(&spec.contents, &container.software.words);
        (has_no_end && !is_server && !self.is_described(&spec.name)).then_some(behaviour)
    }

    /// Whether a container has unknown software, and neither a port nor the command of a server.
    fn has_unknown_result(&self, at: usize) -> bool {
        let Some(behaviour) = self.assumed_behaviour(at) else { return false };
        let spec = &self.containers[at].spec;
        let software = &self.containers[at].software.words;
        let runs_default = spec.contents.command_line(&[]).is_some_and(|words| words == spec.words);
        let has_port = !spec.config.ports.published.is_empty() || runs_default && !spec.contents.ports.is_empty();
        // Only the tools that run on, such as `nc -l`, are ready at once. Two of them only print.
        let only_prints = software.first().is_some_and(|path| matches!(base_name(path), "ping" | "top"));
        let is_serving_tool = behaviour.ready_after == Some(Duration::ZERO) && !only_prints;
        is_query(software) || !(has_port || is_serving_tool)
    }
}
