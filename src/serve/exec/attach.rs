//! A client that is attached to a command which is no shell. It follows the log, and fails as soon
//! as the command is not simulated. The container runs on, as it does without a client.
//!
//! If the container is a well-known server, or its behaviour has `exitsAfter`, the client follows
//! the log until the container ends.

use std::collections::VecDeque;

use clustersim_containers::docker::program::software_name;
use clustersim_containers::docker::signal::Signal;
use clustersim_containers::shell::server::is_known_server;

use super::{Abort, Session, Target};
use crate::http::channels::Channel;
use crate::http::{Failure, Request, race};
use crate::logs::{Log, how_to_end};

/// The header that has the same value in all requests of one run of kubectl (KEP-859).
pub(super) const SESSION: &str = "kubectl-session";
/// The most failures that are kept. `kubectl attach` never comes back for its own.
const MOST_FAILURES: usize = 100;

/// After a failed attach, `kubectl run` and `kubectl debug` read the log instead, and then succeed
/// or wait for the pod (kubectl's `handleAttachPod`). So that request must fail too.
#[derive(Default)]
pub(crate) struct FailedAttaches(VecDeque<FailedAttach>);

struct FailedAttach {
    client: String,
    message: String,
}

impl FailedAttaches {
    pub(super) fn add(&mut self, client: String, message: &str) {
        if !client.is_empty() {
            self.0.push_front(FailedAttach { client, message: message.to_owned() });
            self.0.truncate(MOST_FAILURES);
        }
    }

    pub fn check_log(&self, request: &Request) -> Result<(), Failure> {
        match self.0.iter().find(|failed| failed.client == request.header(SESSION)) {
            Some(failed) => Err(Failure::new(501, "NotImplemented", failed.message.clone())),
            None => Ok(()),
        }
    }
}

impl Target {
    /// Whether waiting for this software is as in a real cluster: it is a well-known server, or a
    /// behaviour describes its end.
    fn is_worth_waiting(&self, software: &[String]) -> Option<bool> {
        let pod = self.pod()?;
        let has_end = self.link.inspect(|run| {
            let behaviour = run.behaviour_of(&pod);
            let own = behaviour.of_container(behaviour.entry(&self.container.name, &self.container.image));
            own.exits_after.is_some() && !own.is_end_assumed
        });
        let interior = self.inside()?.0.interior;
        let main = self.main_process(&interior)?;
        Some(has_end || is_known_server(&interior.image, if software.is_empty() { &main.words } else { software }))
    }
}

impl Session {
    /// Prints the output of the container. Ctrl-C ends the container, and other input is dropped.
    pub(super) async fn follow(&mut self, mut log: Log) -> Result<i32, Abort> {
        while !self.terminal.take_interrupt() {
            // A script that meets a gap adds a line to its log, so this sees it.
            if let Some(software) = self.target.link.inspect(|run| run.software_of(&self.target.id))
                && self.target.is_worth_waiting(&software) == Some(false)
            {
                self.terminal.print(Channel::Output, &log.so_far());
                let name = software_name(&software);
                return Err(Abort::NotSimulated(format!("{name} is not simulated; {}", how_to_end())));
            }
            self.terminal.channels.input.clear();
            let typed = async { self.terminal.channels.receive().await.map(|()| Some(String::new())) };
            let text = race(async { Ok(log.next().await) }, typed).await?;
            self.terminal.print(Channel::Output, &text.ok_or(Abort::ContainerEnded)?);
        }
        Ok(Signal::INT.exit_code())
    }
}
