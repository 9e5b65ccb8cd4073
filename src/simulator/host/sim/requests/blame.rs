//! Why a request has no answer yet, in a run with calls. The search follows the calls that keep its
//! pod waiting, down to the first callee with a trouble of its own.
//!
//! The search follows a call only if its callee has a problem of its own, or if the call took at
//! least half of the timeout. It also continues to the Service that an unready pod needs. From then
//! on, failures are blamed on that dependency instead of on the loss of the last pod. The same
//! applies to a pod that waits for a node, an image, an IP address or a network agent.

use clustersim_base::{Cause, Duration, Name, Time};
use clustersim_objects::pod::PodIp;
use clustersim_protocol::wire::calls::FailedCall;
use clustersim_protocol::wire::reasons::Setback;
use clustersim_protocol::wire::{Address, Conn, MachineId};

use super::jobs::{JobId, Purpose};
use crate::engine::plan::DEEPEST;
use crate::host::sim::SimHost;

/// What a waiting request is blamed on.
struct Blame {
    cause: Cause,
    setback: Setback,
    /// Whether something is known to be wrong. Otherwise the callee may be as fast as ever.
    is_unusual: bool,
}

/// A delay is negligible if this many of them fit into the timeout.
const NEGLIGIBLE: u64 = 10;

/// The mean time that each cause adds to a request.
struct Delays {
    /// The service time without any fault.
    usual: Duration,
    link: Option<Duration>,
    machine: (Duration, Cause),
    behaviour: (Duration, Cause),
    /// Whether the pod runs an image with a behaviour of its own.
    is_release: bool,
}

impl Delays {
    /// The larger delay of the pod itself, and its fault.
    fn largest_at_pod(&self) -> (Duration, Cause) {
        let is_of_behaviour = self.machine.1.is_none() || self.behaviour.0 > self.machine.0;
        if is_of_behaviour { self.behaviour } else { self.machine }
    }
}

impl SimHost {
    /// Why a client gives up the request on this connection.
    pub(in crate::host::sim) fn blame_timeout(&mut self, now: Time, client: Address, conn: Conn) -> (Cause, Setback) {
        let patience = self.clients.get(client).map_or(Duration::ZERO, |client| client.timeout);
        let Blame { cause, setback, .. } = self.blame(now, (conn, client), patience, 0);
        (cause, setback)
    }

    /// Why the oldest call of a pod's client has no answer.
    pub(in crate::host::sim) fn blame_caller(&mut self, now: Time, caller: Address) -> (Cause, Setback) {
        match self.clients.caller(caller).and_then(|it| it.requester.gives_up(Time::NEVER)) {
            Some(conn) => self.blame_timeout(now, caller, conn),
            None => (Cause::NONE, Setback::TimedOut { pod: Name::default(), from: Name::default(), is_busy: false }),
        }
    }

    /// The call that fills the queue of a pod, if there is one.
    pub(in crate::host::sim) fn blame_calls_of(
        &mut self,
        now: Time,
        pod: PodIp,
        patience: Duration,
    ) -> Option<(Cause, Setback)> {
        self.blame_calls(now, pod, patience, 0).map(|blame| (blame.cause, blame.setback))
    }

    /// The fault that has given the pod another behaviour.
    pub(in crate::host::sim) fn changed_by(&self, machine: MachineId, pod: PodIp) -> Cause {
        let identity = self.runtimes.get(&machine).and_then(|runtime| runtime.identity_at(pod));
        identity.map_or(Cause::NONE, |identity| self.workloads.changed_by(identity))
    }

    /// `patience` is the timeout of the outermost client.
    fn blame(&mut self, now: Time, (conn, client): (Conn, Address), patience: Duration, depth: usize) -> Blame {
        if let Some((cause, setback)) = self.setbacks.held_up.get(&conn).cloned() {
            return Blame { cause, setback, is_unusual: true };
        }
        let dial = self.dialling.get(&conn).copied();
        let ends =
            self.connections.get(conn).map(|connection| (connection.ends[1].address, connection.ends[1].machine));
        let peer = match ends {
            Some((Address::Pod(pod), machine)) => Some((pod, machine)),
            _ => dial.and_then(|dial| dial.chosen),
        };
        let here = self.clients.get(client).map(|client| client.machine);
        let cut = here.zip(peer).and_then(|(here, (_, there))| self.machine_unreachable(here, there));
        let silence = dial.map_or_else(|| self.connections.silence_of(conn), |dial| dial.silence);
        let silence = cut.unwrap_or_default().or(silence).or(self.setbacks.silence_of(conn));
        let timed_out = self.timed_out(now, client, conn);
        let Some((pod, machine)) = peer.filter(|_| silence.is_none() && cut.is_none()) else {
            return Blame { cause: silence, setback: timed_out, is_unusual: !silence.is_none() || cut.is_some() };
        };
        if let Some((host, _)) = self.externals.at(pod) {
            let trouble = self.externals.trouble(host);
            let is_slow = trouble.is_some_and(|(trouble, _)| trouble.down.is_none());
            let setback = if is_slow { Setback::Slow { pod: Name::default() } } else { timed_out };
            return Blame { cause: trouble.map_or(Cause::NONE, |it| it.1), setback, is_unusual: trouble.is_some() };
        }
        if let Some(deeper) = self.blame_calls(now, pod, patience, depth) {
            return deeper;
        }
        let delays = self.delays_at(now, here, (pod, machine));
        let timeout = self.clients.get(client).map_or(patience, |client| client.timeout);
        let (of_pod, cause) = delays.largest_at_pod();
        // A link that is slow without a fault has no figure, and counts in any case.
        let is_slow_link =
            delays.link.is_none_or(|link| link * NEGLIGIBLE >= timeout.min(patience) || link > of_pod + delays.usual);
        match timed_out {
            Setback::TimedOut { is_busy: true, .. } => {
                Blame { cause: cause.or(self.overload_before(conn)), setback: timed_out, is_unusual: true }
            }
            Setback::TimedOut { pod, .. } if !is_slow_link => {
                Blame { cause, setback: Setback::Slow { pod }, is_unusual: delays.is_release || !cause.is_none() }
            }
            _ => {
                // The analysis finds the fault of the link by the machines in the setback.
                let is_of_pod = of_pod * NEGLIGIBLE >= timeout && delays.link.is_none_or(|link| of_pod >= link);
                Blame { cause: if is_of_pod { cause } else { Cause::NONE }, setback: timed_out, is_unusual: true }
            }
        }
    }

    /// What lengthens a request from the machine `here` to a pod, apart from its queue and calls.
    fn delays_at(&self, now: Time, here: Option<MachineId>, (pod, machine): (PodIp, MachineId)) -> Delays {
        let answering = self.runtimes.get(&machine).and_then(|it| it.serving_once_resumed(pod, now, &self.workloads));
        let (mut takes, mut added, mut is_release) = (Duration::ZERO, Duration::ZERO, false);
        if let Some(answering) = answering {
            takes = self.workloads.of(answering.pod).of_container(answering.container).service_time.mean();
            added = self.workloads.added_service_time(answering.pod, answering.container);
            is_release = answering.container.contains('@');
        }
        let host = &self.machines[machine.0 as usize];
        Delays {
            usual: takes.saturating_sub(added),
            link: here.map_or(Some(Duration::ZERO), |here| self.links.added_by_faults(here, machine)),
            machine: (takes.scale(1000, host.speed_milli().max(1)).saturating_sub(takes), host.slowed_by()),
            behaviour: (added, self.changed_by(machine, pod)),
            is_release,
        }
    }

    /// The blame of the call for which a request of this pod has waited longest, if that call has a
    /// trouble or has used up half of the patience.
    fn blame_calls(&mut self, now: Time, pod: PodIp, patience: Duration, depth: usize) -> Option<Blame> {
        let oldest = |address: &Address| {
            let caller = self.clients.caller(*address)?;
            let conn = caller.requester.gives_up(Time::NEVER)?;
            let request = caller.requester.request_on(conn)?;
            let job = self.jobs.all.get(&JobId(request.tag))?;
            let edge = caller.edge_of(request.tag);
            matches!(job.purpose, Purpose::Request { .. }).then_some((request.began, conn, *address, edge))
        };
        let callers = self.callers.of_pod(pod).iter().filter(|_| depth < DEEPEST);
        let (began, conn, caller, edge) = callers.filter_map(oldest).min()?;
        let Blame { cause, setback, is_unusual } = self.blame(now, (conn, caller), patience, depth + 1);
        (is_unusual || now.since(began) * 2 >= patience).then(|| {
            let setback = Setback::Call(FailedCall::new(self.edges.get(edge).hop.clone(), setback));
            Blame { cause, setback, is_unusual: true }
        })
    }
}
