//! Notes the state that makes each request fail. A client sees only that it failed.

use std::collections::VecDeque;
use std::ops::Range;

use clustersim_base::{Cause, Map, Name, Time};
use clustersim_objects::Uid;
use clustersim_objects::pod::PodIp;
use clustersim_protocol::wire::reasons::Setback;
use clustersim_protocol::wire::{Address, Conn, MachineId};

use crate::host::sim::SimHost;
use crate::host::sim::transport::network::Dialling;

#[derive(Clone, Default)]
pub(in crate::host::sim) struct Setbacks {
    /// The latest one of each client with each cause. Those of timeouts are kept apart.
    latest: Map<(Address, Cause, bool), Setback>,
    /// The pod whose container has ended last at each address.
    pub last_pods: Map<PodIp, Uid>,
    /// The dials that something on their way holds up, with the cause.
    pub held_up: Map<Conn, (Cause, Setback)>,
    /// The refusals on their way to clients, which may give up before: when each arrives, its
    /// connection, the fault that had held up the dial, and the pod.
    refusals: VecDeque<(Time, Conn, Cause, Name)>,
}

impl Setbacks {
    pub fn note(&mut self, client: Address, cause: Cause, setback: Setback) {
        if let Address::Traffic(_) = client {
            self.latest.insert((client, cause, false), setback);
        }
    }

    /// Something on its way leaves a dial without an answer. `gives_up`: the dial times out now.
    pub fn hold_up(&mut self, conn: Conn, client: Address, cause: Cause, setback: Setback, gives_up: bool) {
        if gives_up {
            self.latest.insert((client, cause, true), setback);
        } else {
            self.held_up.insert(conn, (cause, setback));
        }
    }

    /// The fault that held up a dial until it was refused.
    pub fn silence_of(&self, request: Conn) -> Cause {
        self.refusals.iter().rfind(|it| it.1 == request).map_or(Cause::NONE, |it| it.2)
    }

    /// A repeated request may end in another way than the attempt whose cause it keeps.
    pub fn of(&self, client: Address, cause: Cause, is_timeout: bool) -> Option<Setback> {
        [is_timeout, !is_timeout].into_iter().find_map(|kind| self.latest.get(&(client, cause, kind))).cloned()
    }
}

impl SimHost {
    pub(in crate::host::sim) fn pod_at(&self, machine: MachineId, address: Address) -> Name {
        let Address::Pod(ip) = address else { return Name::default() };
        let pod = self.runtimes.get(&machine).and_then(|runtime| runtime.pod_at(ip));
        pod.or_else(|| self.setbacks.last_pods.get(&ip)).cloned().unwrap_or_default()
    }

    /// The program at `pod`, an address on `machine`, has ended with a connection of the client.
    pub(in crate::host::sim) fn note_reset(&mut self, client: Address, cause: Cause, machine: MachineId, pod: Address) {
        self.setbacks.note(client, cause, Setback::NotListening { pod: self.pod_at(machine, pod) });
    }

    /// A dial is refused. The client learns of it at the end of `way`.
    pub(in crate::host::sim) fn note_refusal(
        &mut self,
        way: Range<Time>,
        (conn, dial): (Conn, &Dialling),
        cause: Cause,
        setback: Setback,
    ) {
        let Address::Traffic(_) = dial.from else { return };
        let pod = if let Setback::NotListening { pod } = &setback { pod.clone() } else { Name::default() };
        let refusals = &mut self.setbacks.refusals;
        refusals.drain(..refusals.iter().take_while(|it| it.0 < way.start).count());
        refusals.push_back((way.end, conn, dial.silence, pod));
        self.setbacks.note(dial.from, cause, setback);
    }

    /// A client gives up the request on this connection. Returns the cause.
    pub(in crate::host::sim) fn note_timeout(&mut self, now: Time, client: Address, request: Conn) -> Cause {
        let (cause, setback) = if self.workloads.has_calls() || self.setbacks.held_up.contains_key(&request) {
            self.blame_timeout(now, client, request)
        } else {
            let silence = self.silence_before(client, request).or(self.setbacks.silence_of(request));
            let cause = if silence.is_none() { self.overload_before(request) } else { silence };
            (cause, self.timed_out(now, client, request))
        };
        self.note_surge(now, client, cause, &setback);
        self.setbacks.latest.insert((client, cause, true), setback);
        let chosen = self.dialling.get(&request).and_then(|dial| dial.chosen).map(|(pod, _)| Address::Pod(pod));
        if let Some(Address::Pod(pod)) = self.connections.get(request).map(|it| it.ends[1].address).or(chosen) {
            self.judge_pod(now, client, pod, false);
        }
        cause
    }

    /// The setback of a request that its pod has left unanswered.
    pub(in crate::host::sim) fn timed_out(&mut self, now: Time, client: Address, request: Conn) -> Setback {
        let peer = self.connections.get(request).map(|it| (it.ends[1].machine, it.ends[1].address));
        let pod = peer.map(|(machine, address)| self.pod_at(machine, address));
        let refused_by = || self.setbacks.refusals.iter().rfind(|it| it.1 == request).map(|it| it.3.clone());
        let pod = pod.or_else(refused_by).unwrap_or_default();
        let machine = self.clients.get(client).and_then(|client| self.plan.machines.get(client.machine.0 as usize));
        let from = machine.map(|machine| machine.name.clone()).unwrap_or_default();
        let is_busy = self.due_if_idle.get(&request).is_some_and(|due| *due < now);
        Setback::TimedOut { pod, from, is_busy }
    }
}
