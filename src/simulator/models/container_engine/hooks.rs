//! Lifecycle hooks and termination messages in the modelled container runtime.

use clustersim_base::{Duration, Name, Time};
use clustersim_containers::shell::server::Dial;
use clustersim_objects::kinds::pod::HookAction;
use clustersim_protocol::wire::container::{ContainerEvent, ContainerId, HookKind};

use super::{Container, ContainerEngine, Pending, Requester};
use crate::models::hook_script::HookScript;
use crate::models::workload::Workloads;

/// The state of a process that the kubelet is stopping.
#[derive(Clone, Default)]
pub(super) struct Stopping {
    /// The age of its script from which a hook or a trap makes the readiness probe fail.
    pub unready_from: Option<Duration>,
    pub is_signalled: bool,
    /// From this time on, it refuses new connections.
    pub closes_at: Option<Time>,
    /// Its termination message after the signal.
    pub message: Name,
}

impl ContainerEngine {
    pub(super) fn run_hook(
        &mut self,
        now: Time,
        requester: Requester,
        id: ContainerId,
        hook: HookKind,
        workloads: &Workloads,
    ) {
        let script = self.containers.get(&id).and_then(|container| container.script.as_ref());
        let (script, action) = script.map_or((None, &None), |script| match hook {
            HookKind::PostStart => (script.post_start, &script.commands.post_start),
            HookKind::PreStop => (script.pre_stop, &script.commands.pre_stop),
        });
        // The kubelet ignores the status of a hook's response, and tries HTTP after HTTPS.
        let is_refused = action.as_ref().and_then(HookAction::request).is_some_and(|request| {
            self.accept(&id.pod, Dial { is_tls: false, ..Dial::of_kubelet(request) }, workloads).is_err()
                || self.is_starting_up(now, &id, request.port, workloads)
        });
        let (takes, success) = match script {
            None => (Duration::ZERO, true),
            Some(HookScript::Command(command)) => {
                if let Some(after) = command.unready_after {
                    self.make_unready(now, after, requester, &id);
                }
                (command.takes, command.success)
            }
            Some(HookScript::Request) if is_refused => (Duration::ZERO, false),
            Some(HookScript::Request) => (
                self.behaviour(&id, workloads).map_or(Duration::ZERO, |own| own.service_time.sample(&mut self.stream)),
                true,
            ),
        };
        if takes < Duration::MAX {
            let event = ContainerEvent::HookEnded { container: id, hook, success };
            self.push(now, now + takes, Pending::Reply(requester, Box::new(event)));
        }
    }

    /// Whether the process is known not to listen yet. A start-up time from a dump does not tell.
    fn is_starting_up(&self, now: Time, id: &ContainerId, port: u16, workloads: &Workloads) -> bool {
        let Some(process) = self.containers.get(id).and_then(|container| container.process.as_ref()) else {
            return false;
        };
        now < process.alive_at()
            && self.sandboxes.get(&id.pod).is_some_and(|sandbox| !workloads.is_open_in_dump(&sandbox.identity, port))
    }

    pub(super) fn make_unready(&mut self, now: Time, after: Duration, requester: Requester, id: &ContainerId) {
        let Some(process) = self.containers.get_mut(id).and_then(|container| container.process.as_mut()) else {
            return;
        };
        process.stopping.get_or_insert_default().unready_from = Some(now.since(process.script_began) + after);
        self.push(now, now, Pending::ProbesChanged(id.clone(), requester.cause));
    }
}

impl Container {
    pub(super) fn is_signalled(&self) -> bool {
        self.process.as_ref().and_then(|process| process.stopping.as_ref()).is_some_and(|it| it.is_signalled)
    }

    /// The message of a plain command that has come to its end or was stopped.
    pub(super) fn termination_message(&self, now: Time) -> Option<Name> {
        let script = self.script.as_ref()?;
        let process = self.process.as_ref()?;
        let is_complete = !process.is_lent && script.end.is_some_and(|end| process.script_began + end.after <= now);
        let message = if is_complete { &script.message } else { &process.stopping.as_ref()?.message };
        (!message.is_empty()).then(|| message.clone())
    }
}
