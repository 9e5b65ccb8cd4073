//! Gives the software of each container its [`Listener`], which decides whether it starts and what
//! it answers.

use clustersim_base::{Duration, Time};
use clustersim_objects::images::StartFailure;

use super::Engine;
use crate::docker::program::{Behaviour, Exit};
use crate::shell::network::{Reply, Response};
use crate::shell::rehearsal::Rehearsal;
use crate::shell::server::{self, Dial, FAILS_AFTER, Listener};

/// How long a container takes to answer (our choice, as for pods).
const SERVICE_TIME: Duration = Duration::from_millis(5);

/// The behaviour of a well-known server that begins after `wait`, and may then fail.
pub(super) fn behaviour(usual: &Behaviour, wait: Duration, failure: Option<&StartFailure>) -> Behaviour {
    let after = wait + FAILS_AFTER;
    match failure {
        None => Behaviour { ready_after: usual.ready_after.map(|own| own.max(wait)), ..usual.clone() },
        Some(failure) if failure.is_out_of_memory() => {
            Behaviour { ready_after: Some(after), memory: u64::MAX, ..Behaviour::default() }
        }
        Some(failure) => Behaviour {
            ready_after: None,
            exit: Some(Exit { after, code: failure.exit_code() }),
            ..Behaviour::default()
        },
    }
}

impl Engine {
    /// Runs the command line of a container up to its software, for the files that it writes
    /// before. Returns why that software ends at once.
    pub(super) fn prepare_software(&mut self, at: usize) -> Option<StartFailure> {
        let is_described = self.is_described(&self.containers[at].spec.name);
        let container = &mut self.containers[at];
        let sandbox = &mut container.sandbox;
        let line = &container.spec.words;
        container.software = Rehearsal::software(line, &sandbox.context, std::mem::take(&mut sandbox.files));
        sandbox.files = std::mem::take(&mut container.software.files);
        let listener = Listener::new(&sandbox.context, &mut sandbox.files, &container.software, line);
        let listener = if is_described { listener.doubted() } else { listener };
        // The host is assumed to have no swap.
        let limit = container.spec.limits.memory;
        let others = Vec::from_iter(self.servers_beside(at).into_iter().map(|other| &self.containers[other].listener));
        let failure = listener.start_failure(&others, limit);
        self.containers[at].listener = if failure.is_some() { listener.closed() } else { listener };
        failure
    }

    /// The running containers with software in the network namespace of this one.
    fn servers_beside(&self, at: usize) -> Vec<usize> {
        let is_on_host = |at: usize| self.containers[at].networks.iter().any(|name| name == "host");
        let is_beside = |other| self.namespace(other) == self.namespace(at) || is_on_host(at) && is_on_host(other);
        self.running()
            .filter(|other| is_beside(*other) && self.containers[*other].sandbox.behaviour().is_some())
            .collect()
    }

    /// Whether a command asks its own container, whose ports are known.
    pub(super) fn is_request_to_known_server(&self, at: usize, words: &[String]) -> bool {
        let container = &self.containers[at];
        container.listener.is_complete() && Rehearsal::asks_itself(words, &container.sandbox.context)
    }

    /// The reply of the software in the network namespace of a container.
    pub(super) fn reply_of(&self, now: Time, at: usize, dial: Dial) -> Reply {
        let title = |at: usize| {
            let spec = &self.containers[at].spec;
            format!("the container {} with the image {}", spec.name, spec.image)
        };
        let servers = self.servers_beside(at);
        let listeners = Vec::from_iter(servers.iter().map(|other| &self.containers[*other].listener));
        let at = match server::accept(&listeners, dial) {
            Ok(position) => servers[position],
            Err(rejection) => return Reply::rejected(&title(at), &rejection),
        };
        let container = &self.containers[at];
        if container.state.paused {
            return Reply::Dropped(format!("{} is paused", title(at)));
        } else if container.sandbox.behaviour().is_some_and(|run| !run.is_ready(now)) {
            return Reply::Refused(format!("{} is not ready", title(at)));
        }
        let context = self.context_of(at, &Default::default(), false);
        let mut files = container.sandbox.files.clone();
        let mut listener = container.listener.clone();
        listener.look(&context, &mut files);
        match listener.reply(dial, &context, &mut files, &title(at)) {
            Reply::Response(response) => Reply::Response(Response { takes: SERVICE_TIME, ..response }),
            failure @ (Reply::Refused(_) | Reply::Dropped(_)) => failure,
        }
    }
}
