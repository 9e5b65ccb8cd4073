//! The clients inside pods. A container has one for each of its calls and needs, from its first use
//! until the container ends. `jobs.rs` says when they send requests.

use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::{Cause, Map, Name, Time};
use clustersim_clients::traffic::Outliers;
use clustersim_clients::traffic::requester::{Failure, Progress, Requester, Sockets};
use clustersim_objects::Key;
use clustersim_objects::pod::PodIp;
use clustersim_protocol::wire::calls::{Callee, Hop};
use clustersim_protocol::wire::reasons::Setback;
use clustersim_protocol::wire::{Address, Conn, HttpResponse, Input, KeepAlive, MachineId, Message, NetOp};

use super::clients::{Client, Destination};
use super::edges::EdgeId;
use super::jobs::JobId;
use crate::engine::plan::Call;
use crate::engine::run::event::{Event, QueuedEvent};
use crate::engine::{Host, Queue};
use crate::host::sim::SimHost;

/// A running container.
#[derive(Clone, Debug)]
pub(in crate::host::sim) struct Owner {
    pub machine: MachineId,
    pub pod: PodIp,
    /// The name under which its behaviour is described.
    pub container: Name,
}

#[derive(Clone)]
pub(in crate::host::sim) struct Caller {
    container: Name,
    pub call: Arc<Call>,
    pub edge: EdgeId,
    pub requester: Requester,
    /// When it will be woken. [`Time::NEVER`] if no wake-up is queued.
    armed: Time,
    /// In an ingress controller: the edges of the open requests that a route has sent to a backend.
    routed: Map<u64, EdgeId>,
}

impl Caller {
    /// The edge of the request with this tag.
    pub fn edge_of(&self, tag: u64) -> EdgeId {
        self.routed.get(&tag).copied().unwrap_or(self.edge)
    }

    /// The same for a request that has ended.
    fn end(&mut self, tag: u64) -> EdgeId {
        if self.routed.is_empty() { self.edge } else { self.routed.remove(&tag).unwrap_or(self.edge) }
    }
}

/// Collects the operations of a caller, which the host then performs.
#[derive(Clone, Default)]
struct Operations {
    dialled: u64,
    pending: Vec<NetOp>,
}

/// The first number of the connections of pods. Actors count theirs from 1.
pub(in crate::host::sim) const FIRST_CONN: u64 = 1 << 48;

impl Sockets for Operations {
    fn dial(&mut self) -> Conn {
        let conn = Conn(FIRST_CONN + self.dialled);
        self.dialled += 1;
        // The host knows the destination of each client.
        self.pending.push(NetOp::Dial(conn, Address::Service(PodIp(0)), KeepAlive::HTTP2));
        conn
    }

    fn request(&mut self, conn: Conn) {
        self.pending.push(NetOp::Write(conn, Message::HttpRequest));
    }

    fn close(&mut self, conn: Conn) {
        self.pending.push(NetOp::Close(conn));
    }
}

#[derive(Clone, Default)]
pub(in crate::host::sim) struct Callers {
    by_pod: Map<PodIp, Vec<Address>>,
    by_machine: Map<MachineId, Vec<Address>>,
    operations: Operations,
    /// The events of pods whose machines are frozen, in order.
    postponed: Vec<(MachineId, QueuedEvent)>,
}

impl Callers {
    pub fn of_pod(&self, pod: PodIp) -> &[Address] {
        self.by_pod.get(&pod).map_or(&[], Vec::as_slice)
    }
}

impl SimHost {
    /// The client with which a container makes a call. `None` if its pod is gone.
    pub(in crate::host::sim) fn caller_for(&mut self, owner: &Owner, call: &Arc<Call>) -> Option<Address> {
        let is_it = |it: &Caller| Arc::ptr_eq(&it.call, call) && it.container == owner.container;
        let mut known = self.callers.of_pod(owner.pod).iter().copied();
        known.find(|address| self.clients.caller(*address).is_some_and(is_it)).or_else(|| self.add_caller(owner, call))
    }

    #[cold]
    fn add_caller(&mut self, owner: &Owner, call: &Arc<Call>) -> Option<Address> {
        let identity = self.runtimes.get(&owner.machine)?.identity_at(owner.pod)?;
        let (callee, pod) = self.plan.callee(&call.host, &identity.namespace);
        let edge = self.edges.id(Hop {
            namespace: identity.namespace.clone(),
            caller: identity.workload.clone(),
            callee: callee.clone(),
            is_optional: call.is_optional,
        });
        let address = Address::Traffic(Address::FIRST_CALLER + self.clients.of_pods.len() as u32);
        let stream = |purpose: &str| Seed(self.plan.seed).stream(&format!("{purpose} of {address}"));
        let requester = Requester::new(call.policy.clone(), stream("retries"), stream("connections"));
        let (container, routed) = (owner.container.clone(), Map::default());
        let caller = Caller { container, call: call.clone(), edge, requester, armed: Time::NEVER, routed };
        let url = call.entry.and_then(|entry| self.plan.traffic.get(entry)?.url.clone());
        self.clients.of_pods.push(Some(Client {
            machine: owner.machine,
            pod: Some(owner.pod),
            source: None,
            to: Arc::new(Destination {
                host: call.host.clone(),
                port: call.port,
                callee,
                pod: pod.map(Name::new),
                url,
            }),
            timeout: call.policy.timeout,
            keeps_connections: call.policy.keep_alive > 0,
            outliers: call.outliers.map(Outliers::new),
            own_draws: None,
            caller: Some(Box::new(caller)),
        }));
        self.callers.by_pod.entry(owner.pod).or_default().push(address);
        self.callers.by_machine.entry(owner.machine).or_default().push(address);
        Some(address)
    }

    /// Counts the request on this connection as a call to the backend that its route has chosen.
    pub(in crate::host::sim) fn note_backend(&mut self, client: Address, conn: Conn, backend: Key) {
        let Some(caller) = self.clients.caller_mut(client) else { return };
        let Some(request) = caller.requester.request_on(conn) else { return };
        let hop = Hop { callee: Callee::Service(backend), ..self.edges.get(caller.edge).hop.clone() };
        caller.routed.insert(request.tag, self.edges.id(hop));
    }

    /// Begins a call. [`SimHost::call_ended`] gets its result.
    pub(in crate::host::sim) fn send_call(&mut self, now: Time, address: Address, job: JobId, queue: &mut Queue) {
        let Some(caller) = self.clients.caller_mut(address) else { return };
        caller.requester.send(now, job.0, &mut self.callers.operations);
        self.perform_operations(now, address, queue);
    }

    /// Passes an input to the client in a pod.
    pub(in crate::host::sim) fn step_caller(
        &mut self,
        now: Time,
        (number, input): (u32, Input<HttpResponse>),
        cause: Cause,
        queue: &mut Queue,
    ) {
        let address = Address::Traffic(number);
        let Some(machine) = self.clients.get(address).map(|client| client.machine) else { return };
        if !self.runs(machine) {
            return self.postpone(machine, Event::Traffic(number, input), cause);
        }
        let is_delivered = match input {
            Input::Opened(conn) | Input::Data(conn, _) => self.delivers(address, conn, false),
            Input::Closed(conn, _) => self.delivers(address, conn, true),
            _ => true,
        };
        let Some(caller) = self.clients.caller_mut(address).filter(|_| is_delivered) else { return };
        if matches!(input, Input::Wake) && caller.armed <= now {
            caller.armed = Time::NEVER;
        }
        caller.requester.receive(now, &input, cause, &mut self.callers.operations);
        let silence = caller.requester.gives_up(now).map(|conn| self.left_unanswered_by(now, address, conn));
        let Some(caller) = self.clients.caller_mut(address) else { return };
        caller.requester.expire(now, silence.unwrap_or_default(), &mut self.callers.operations);
        caller.requester.repeat(now, &mut self.callers.operations);
        self.perform_operations(now, address, queue);
        while let Some(caller) = self.clients.caller_mut(address)
            && let Some(progress) = caller.requester.take_progress()
        {
            match progress {
                Progress::Repeated(request) => self.edges.get(caller.edge_of(request.tag)).repeated(),
                Progress::Answered(request) => {
                    self.edges.get(caller.end(request.tag)).succeeded(now.since(request.began));
                    self.call_ended(now, JobId(request.tag), None, queue);
                }
                Progress::Failed(request, cause, failure) => {
                    let (edge, setback) = (caller.end(request.tag), self.setback_of_call(address, cause, failure));
                    let call = self.edges.get(edge).failed(now, cause, setback);
                    self.call_ended(now, JobId(request.tag), Some((cause, call)), queue);
                }
            }
        }
    }

    fn setback_of_call(&self, client: Address, cause: Cause, failure: Failure) -> Setback {
        let (is_timeout, pod) = (failure == Failure::Timeout, Name::default());
        self.setbacks.of(client, cause, is_timeout).unwrap_or(match failure {
            Failure::Timeout => Setback::TimedOut { pod, from: Name::default(), is_busy: false },
            Failure::Refused | Failure::Reset => Setback::NotListening { pod },
        })
    }

    /// Performs what a caller has asked for, and queues its next wake-up.
    fn perform_operations(&mut self, now: Time, address: Address, queue: &mut Queue) {
        let mut pending = std::mem::take(&mut self.callers.operations.pending);
        for op in pending.drain(..) {
            self.net(now, address, Cause::NONE, op, queue);
        }
        self.callers.operations.pending = pending;
        let Some(caller) = self.clients.caller_mut(address) else { return };
        caller.requester.skip_deadlines(Time::NEVER);
        let deadline = caller.requester.next_timeout().min(caller.requester.next_retry());
        if deadline < caller.armed {
            caller.armed = deadline;
            queue.push(deadline.max(now), QueuedEvent::any(Event::input(address, Input::Wake), Cause::NONE));
        }
    }

    /// Keeps an event of a pod until its frozen machine resumes.
    pub(in crate::host::sim) fn postpone(&mut self, machine: MachineId, event: Event, cause: Cause) {
        self.callers.postponed.push((machine, QueuedEvent::any(event, cause)));
    }

    pub(in crate::host::sim) fn resume_callers(&mut self, now: Time, machine: MachineId, queue: &mut Queue) {
        for (_, event) in self.callers.postponed.extract_if(.., |(frozen, _)| *frozen == machine) {
            queue.push(now, event);
        }
    }

    /// Ends the calls of a machine's containers that no longer run. `resets`: its kernel closes
    /// their connections.
    pub(in crate::host::sim) fn end_callers(
        &mut self,
        now: Time,
        machine: MachineId,
        resets: bool,
        cause: Cause,
        queue: &mut Queue,
    ) {
        if self.workloads.uses_api() {
            self.end_api_clients(now, machine, resets, cause, queue);
        }
        if !self.workloads.has_calls() {
            return;
        }
        let Some(runtime) = self.runtimes.get(&machine) else { return };
        let has_ended = |address: &mut Address| {
            let owner = self.clients.get(*address).and_then(|client| client.pod.zip(client.caller.as_ref()));
            owner.is_none_or(|(pod, caller)| !runtime.is_up(pod, &caller.container, Time::NEVER))
        };
        let ended: Vec<_> = self.callers.by_machine.entry(machine).or_default().extract_if(.., has_ended).collect();
        for address in ended {
            self.end_connections_of(now, address, machine, resets, cause, queue);
            let Address::Traffic(number) = address else { continue };
            let client = self.clients.of_pods[(number - Address::FIRST_CALLER) as usize].take();
            if let Some(others) = client.and_then(|client| self.callers.by_pod.get_mut(&client.pod?)) {
                others.retain(|other| *other != address);
            }
        }
        if !self.machines[machine.0 as usize].powered {
            self.callers.postponed.retain(|(frozen, _)| *frozen != machine);
        }
        self.end_jobs(now, machine, queue);
    }
}
