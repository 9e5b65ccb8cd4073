//! Runs the clients of the API in containers, from the start of a container until its end.
//!
//! The candidates for one Lease are a routine that sleeps as a whole (`engine/run/quiet/`).

use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::{Cause, Duration, Map, Name, SortedMap, SortedSet, Time};
use clustersim_clients::pod_client::{ApiUse, Origin, PodClient};
use clustersim_objects::pod::PodIp;
use clustersim_objects::{Key, Kind};
use clustersim_protocol::client::Leadership;
use clustersim_protocol::wire::container::ContainerId;
use clustersim_protocol::wire::fact::{Fact, Subject, What};
use clustersim_protocol::wire::{Actor, Address, ClientMessage, Conn, Effect, Hindrance, Input, MachineId, Outbox};

use super::callers::FIRST_CONN;
use crate::engine::run::event::{Event, QueuedEvent};
use crate::engine::{Host, Queue};
use crate::host::sim::SimHost;

/// The exit code of a program that has lost its Lease.
const LOST_LEASE: i32 = 1;

#[derive(Clone)]
struct Hosted {
    client: PodClient,
    config: Arc<ApiUse>,
    machine: MachineId,
    ip: PodIp,
    pod: Key,
    container: ContainerId,
    container_name: Name,
    lease: Option<Key>,
    /// When it will be woken. [`Time::NEVER`] if no wake-up is queued.
    armed: Time,
}

#[derive(Clone)]
pub(in crate::host::sim) struct ApiClients {
    all: Map<u32, Box<Hosted>>,
    by_machine: Map<MachineId, Vec<u32>>,
    count: u32,
    out: Outbox,
    /// The candidates for each Lease.
    candidates: SortedMap<Key, Vec<u32>>,
    /// The Leases whose candidates sleep, each with the period of its renewals, and the others.
    asleep: SortedMap<Key, Duration>,
    awake: SortedSet<Key>,
    awake_until: Time,
}

impl ApiClients {
    pub fn new() -> ApiClients {
        let mut out = Outbox::new();
        out.number_conns_from(Conn(2 * FIRST_CONN));
        let (all, by_machine, candidates, asleep, awake) = Default::default();
        ApiClients { all, by_machine, count: 0, out, candidates, asleep, awake, awake_until: Time::ZERO }
    }

    /// The machine and the address of a client's pod.
    pub fn place_of(&self, client: Address) -> Option<(MachineId, PodIp)> {
        let Address::ApiClient(number) = client else { return None };
        self.all.get(&number).map(|hosted| (hosted.machine, hosted.ip))
    }

    /// The renewals per second that are not simulated.
    pub fn sleeping_renewals(&self) -> f64 {
        self.asleep.values().map(|period| 1.0 / period.as_secs_f64()).sum()
    }
}

impl SimHost {
    /// Gives a running container its client, unless another container of its pod has the same one.
    /// `began` is the cause of its start, or `None` if it has run since before the run.
    pub(in crate::host::sim) fn begin_api_client(
        &mut self,
        now: Time,
        (machine, container): (MachineId, &ContainerId),
        began: Option<Cause>,
        queue: &mut Queue,
    ) {
        let runtime = &self.runtimes[&machine];
        let Some(config) = runtime.api_use(container, &self.workloads).cloned() else { return };
        let Some((answering, ip)) = runtime.receiver(container) else { return };
        let clients = &mut self.api_clients;
        let mut neighbours = clients.by_machine.get(&machine).into_iter().flatten().map(|number| &clients.all[number]);
        if neighbours.any(|other| other.container.pod == container.pod && Arc::ptr_eq(&other.config, &config)) {
            return;
        }
        let (identity, number) = (answering.pod, clients.count);
        let lease = config.lease.map(|_| Key::new(Kind::Lease, &identity.namespace, &identity.workload));
        let origin = Origin {
            namespace: identity.namespace.clone(),
            workload: identity.workload.clone(),
            node: self.machines[machine.0 as usize].name.clone(),
            identity: format!("{}_{number}", identity.pod).into(),
            has_run: began.is_none(),
            has_led: began.is_none() && lease.as_ref().is_some_and(|lease| !clients.candidates.contains_key(lease)),
        };
        let hosted = Hosted {
            client: PodClient::new(&config, &origin, Seed(self.plan.seed).stream(&format!("API client {number}"))),
            config,
            machine,
            ip,
            pod: Key::pod(&identity.namespace, &identity.pod),
            container: container.clone(),
            container_name: Name::new(answering.container.split('@').next().unwrap_or_default()),
            lease: lease.clone(),
            armed: Time::NEVER,
        };
        clients.count += 1;
        clients.all.insert(number, Box::new(hosted));
        clients.by_machine.entry(machine).or_default().push(number);
        if let Some(lease) = lease {
            self.wake_lease(now, &lease, queue);
            self.api_clients.candidates.entry(lease.clone()).or_default().push(number);
            self.api_clients.awake.insert(lease);
        }
        let boot = Event::ApiClient(number, Input::Boot(Box::default()));
        queue.push(now, QueuedEvent::any(boot, began.unwrap_or_default()));
    }

    /// Ends the clients of a machine whose containers no longer run, or have another behaviour.
    /// `resets`: its kernel closes their connections.
    pub(in crate::host::sim) fn end_api_clients(
        &mut self,
        now: Time,
        machine: MachineId,
        resets: bool,
        cause: Cause,
        queue: &mut Queue,
    ) {
        for number in self.api_clients.by_machine.get(&machine).cloned().unwrap_or_default() {
            let hosted = &self.api_clients.all[&number];
            let current = self.runtimes[&machine].api_use(&hosted.container, &self.workloads);
            if current.is_none_or(|current| !Arc::ptr_eq(current, &hosted.config)) {
                self.end_api_client(now, number, resets, cause, queue);
            }
        }
    }

    fn end_api_client(&mut self, now: Time, number: u32, resets: bool, cause: Cause, queue: &mut Queue) {
        let Some(Hosted { machine, lease, .. }) = self.api_clients.all.remove(&number).map(|hosted| *hosted) else {
            return;
        };
        self.api_clients.by_machine.entry(machine).or_default().retain(|other| *other != number);
        self.end_connections_of(now, Address::ApiClient(number), machine, resets, cause, queue);
        if let Some(lease) = lease {
            self.api_clients.candidates.entry(lease.clone()).or_default().retain(|other| *other != number);
            self.wake_lease(now, &lease, queue);
        }
    }

    pub(in crate::host::sim) fn begin_first_api_clients(&mut self, queue: &mut Queue) {
        self.renew_api_clients(self.plan.start, None, queue);
    }

    /// Gives all running containers the clients of their present behaviours. `cause` is the fault
    /// that has changed some.
    pub(in crate::host) fn renew_api_clients(&mut self, now: Time, cause: Option<Cause>, queue: &mut Queue) {
        if !self.workloads.uses_api() {
            return;
        }
        for machine in Vec::from_iter(self.runtimes.iter().map(|(machine, _)| machine)) {
            self.end_api_clients(now, machine, true, cause.unwrap_or_default(), queue);
            for container in Vec::from_iter(self.runtimes[&machine].running_containers().cloned()) {
                self.begin_api_client(now, (machine, &container), cause, queue);
            }
        }
    }

    pub(in crate::host::sim) fn step_api_client(
        &mut self,
        now: Time,
        (number, input): (u32, Input<ClientMessage>),
        cause: Cause,
        queue: &mut Queue,
    ) {
        let address = Address::ApiClient(number);
        let Some((machine, _)) = self.api_clients.place_of(address) else { return };
        if !self.runs(machine) {
            return self.postpone(machine, Event::ApiClient(number, input), cause);
        }
        let is_delivered = match input {
            Input::Opened(conn) | Input::Data(conn, _) => self.delivers(address, conn, false),
            Input::Closed(conn, _) => self.delivers(address, conn, true),
            _ => true,
        };
        let ApiClients { all, out, .. } = &mut self.api_clients;
        let Some(hosted) = all.get_mut(&number).filter(|_| is_delivered) else { return };
        if matches!(input, Input::Wake) && hosted.armed <= now {
            hosted.armed = Time::NEVER;
        }
        out.begin(cause);
        hosted.client.step(now, input, out);
        let change = hosted.client.take_change();
        while let Some((cause, effect)) = self.api_clients.out.pop() {
            let Effect::Net(op) = effect else { unreachable!("the client in a pod only uses the network") };
            self.net(now, address, cause, op, queue);
        }
        self.arm_api_client(now, number, queue);
        match change {
            Some(Leadership::Gained) => {
                let pod = Subject::Object(self.api_clients.all[&number].pod.clone());
                self.facts.push((Cause::NONE, Fact::new(pod, What::Leading)));
            }
            Some(Leadership::Lost) => self.lose_lease(now, number, queue),
            None => {}
        }
    }

    fn arm_api_client(&mut self, now: Time, number: u32, queue: &mut Queue) {
        let Some(hosted) = self.api_clients.all.get_mut(&number) else { return };
        let deadline = hosted.client.deadline().max(now);
        if deadline < hosted.armed {
            hosted.armed = deadline;
            queue.push(deadline, QueuedEvent::any(Event::ApiClient(number, Input::Wake), Cause::NONE));
        }
    }

    /// Lets the container of a leader exit that could not renew its Lease.
    fn lose_lease(&mut self, now: Time, number: u32, queue: &mut Queue) {
        let hosted = &self.api_clients.all[&number];
        let (machine, container) = (hosted.machine, hosted.container.clone());
        let on_the_way = hosted.client.connection().map(|conn| self.connections.silence_of(conn)).unwrap_or_default();
        let cause = (self.machines[machine.0 as usize].holds.cause(now))
            .or(self.links.cut_around(machine).unwrap_or_default())
            .or(self.silenced_by(now, Address::ApiBalancer))
            .or(on_the_way);
        let by = Hindrance::LostLease { deadline: hosted.config.lease.unwrap_or_default().renew_deadline };
        let what = What::Hindered { container: hosted.container_name.clone(), by };
        self.facts.push((cause, Fact::new(Subject::Object(hosted.pod.clone()), what)));
        self.end_api_client(now, number, true, cause, queue);
        if let Some(runtime) = self.runtimes.get_mut(&machine) {
            runtime.crash(now, cause, &container, LOST_LEASE, false);
        }
        self.arm_runtime(machine, queue);
    }

    /// Lets the candidates sleep of each Lease that has one leader, if nothing disturbs them.
    pub(in crate::host::sim) fn let_elections_sleep(&mut self, now: Time) {
        if now < self.api_clients.awake_until {
            return;
        }
        for lease in Vec::from_iter(self.api_clients.awake.iter().cloned()) {
            let candidates = self.api_clients.candidates[&lease].clone();
            let states: Option<Vec<bool>> = candidates.iter().map(|number| self.leads_undisturbed(*number)).collect();
            let clients = &mut self.api_clients;
            if candidates.is_empty() {
                clients.awake.remove(&lease);
            } else if states.is_some_and(|states| states.iter().filter(|leads| **leads).count() == 1) {
                let period = clients.all[&candidates[0]].config.lease.unwrap_or_default().retry_period;
                for number in &candidates {
                    clients
                        .all
                        .get_mut(number)
                        .and_then(|it| it.client.elector())
                        .into_iter()
                        .for_each(|it| it.sleep());
                }
                clients.awake.remove(&lease);
                clients.asleep.insert(lease, period);
            }
        }
    }

    /// Whether a candidate leads. `None` if its next attempt may not go as its last one.
    fn leads_undisturbed(&mut self, number: u32) -> Option<bool> {
        let hosted = self.api_clients.all.get_mut(&number)?;
        let [own, server] = &self.connections.get(hosted.client.connection()?)?.ends;
        let is_clear = own.is_undisturbed()
            && server.is_undisturbed()
            && self.flaps.is_empty()
            && self.machines[own.machine.0 as usize].runs()
            && self.links.is_clear(own.machine, server.machine)
            && self.links.is_prompt(own.machine, server.machine);
        hosted.client.elector().filter(|elector| is_clear && elector.may_sleep()).map(|elector| elector.is_leading())
    }

    pub(in crate::host::sim) fn wake_elections(&mut self, now: Time, until: Time, queue: &mut Queue) {
        self.api_clients.awake_until = self.api_clients.awake_until.max(until);
        for lease in Vec::from_iter(self.api_clients.asleep.keys().cloned()) {
            self.wake_lease(now, &lease, queue);
        }
    }

    fn wake_lease(&mut self, now: Time, lease: &Key, queue: &mut Queue) {
        if self.api_clients.asleep.remove(lease).is_none() {
            return;
        }
        self.api_clients.awake.insert(lease.clone());
        for number in self.api_clients.candidates[lease].clone() {
            let client = &mut self.api_clients.all.get_mut(&number).expect("a candidate runs").client;
            if let Some((last, conn)) = client.elector().and_then(|it| it.wake_up(now)).zip(client.connection()) {
                self.carried(conn, last);
            }
            self.arm_api_client(now, number, queue);
        }
    }
}
