//! Requests to pods whose capacity is limited (`models::server`), and the services whose pods get
//! more load although their capacity is unknown.

use std::ops::Range;
use std::sync::Arc;

use clustersim_base::{Cause, Duration, Name, Order, SortedMap, Time};
use clustersim_objects::Key;
use clustersim_objects::pod::PodIp;
use clustersim_protocol::wire::container::ContainerOp;
use clustersim_protocol::wire::reasons::Setback;
use clustersim_protocol::wire::{Address, Conn, HttpResponse, MachineId};

use super::jobs::JobId;
use crate::engine::Queue;
use crate::engine::plan::{Call, Traffic};
use crate::engine::record::Overload;
use crate::engine::run::event::HostEvent;
use crate::host::sim::SimHost;
use crate::host::sim::transport::connections::EndState;
use crate::models::container_engine::Probe;
use crate::models::distribution::Distribution;
use crate::models::server::{Capacity, Request, Turn};

/// If the load of a pod grows by more than this factor, in thousandths, its capacity matters (our
/// choice).
const MUCH_MORE_MILLI: u64 = 1_200;

/// How a pod handles requests. Each request reads this several times, so the host keeps it.
pub(in crate::host::sim) struct Answerer {
    /// The name under which the behaviour of its container is described.
    pub container: Name,
    pub service_time: Distribution,
    /// `None` if it answers any number of requests.
    pub capacity: Option<Capacity>,
    pub calls: Option<Arc<[Arc<Call>]>>,
    pub error_rate: f64,
    /// The version of the container runtime and the times for which this holds, unless a fault
    /// begins or ends.
    holds: (u64, Range<Time>),
}

impl SimHost {
    /// How the pod at this address handles requests, even if its machine is frozen. `None` if no
    /// container serves.
    pub(in crate::host::sim) fn answerer(&mut self, now: Time, machine: MachineId, ip: PodIp) -> Option<Arc<Answerer>> {
        let runtime = self.runtimes.get(&machine)?;
        let holds = |known: &&Arc<Answerer>| known.holds.0 == runtime.version() && known.holds.1.contains(&now);
        if let Some(known) = self.answerers.get(&ip).filter(holds) {
            return Some(known.clone());
        }
        let answering = runtime.serving_once_resumed(ip, now, &self.workloads)?;
        let (calls, error_rate) = self.workloads.work(answering.pod, answering.container);
        let answerer = Arc::new(Answerer {
            container: answering.container.clone(),
            service_time: self.workloads.of(answering.pod).of_container(answering.container).service_time.clone(),
            capacity: self.workloads.capacity(answering),
            calls: calls.cloned(),
            error_rate,
            holds: (runtime.version(), now..runtime.next_start_up(ip, now)),
        });
        self.answerers.insert(ip, answerer.clone());
        Some(answerer)
    }

    /// A fault may have changed how any pod answers.
    pub(in crate::host::sim) fn forget_answers(&mut self) {
        self.answerers.clear();
        if let Some(memory) = &mut self.memory {
            memory.reached.clear();
        }
    }

    /// A request of a client is on its `way` to a pod.
    pub(in crate::host::sim) fn send_request(
        &mut self,
        way: Range<Time>,
        (conn, client): (Conn, Address),
        (machine, ip): (MachineId, PodIp),
        cause: Cause,
        queue: &mut Queue,
    ) {
        if self.runtimes.get(&machine).is_none() {
            return self.reach_external(way.end, (conn, client), ip, queue);
        }
        let Some(answerer) = self.answerer(way.start, machine, ip) else {
            if !self.workloads.has_calls() {
                return SimHost::push_host(queue, way.end, HostEvent::Served(conn, HttpResponse::Ok), cause);
            }
            // The connection is older than the trouble of its pod.
            let (cause, pod) =
                (self.stopped_serving_by(way.start, machine, ip), self.pod_at(machine, Address::Pod(ip)));
            self.setbacks.note(client, cause, Setback::NotListening { pod });
            return SimHost::push_host(queue, way.end, HostEvent::Served(conn, HttpResponse::Unavailable), cause);
        };
        if answerer.capacity.is_some() {
            return SimHost::push_host(queue, way.end, HostEvent::Requested(conn), cause);
        }
        let takes = answerer.service_time.sample(self.clients.draws(client, &mut self.served));
        let takes = self.machines[machine.0 as usize].cores.stretch(takes);
        let job = self.admit((conn, client), (machine, ip), &answerer);
        let done = job.map_or(HostEvent::Served(conn, HttpResponse::Ok), |job| HostEvent::Job(job.0));
        SimHost::push_host(queue, way.end + takes, done, cause);
    }

    /// A request that has held a slot of a pod `since` then has ended its calls.
    pub(in crate::host::sim) fn free_slot(&mut self, now: Time, pod: PodIp, since: Time, queue: &mut Queue) {
        if let Some((_, machine)) = self.pod(pod) {
            self.machine(machine).servers.free(now, pod, since);
            self.arm_servers(machine, queue);
        }
    }

    /// A request has arrived at a pod whose capacity is limited.
    pub(in crate::host::sim) fn requested(&mut self, now: Time, conn: Conn, cause: Cause, queue: &mut Queue) {
        let Some(connection) = self.connections.get(conn) else { return };
        let (id, Address::Pod(ip)) = (connection.ends[1].machine, connection.ends[1].address) else { return };
        let client = connection.ends[0].address;
        // Without the container, the connection is about to be reset.
        let Some(answerer) = self.answerer(now, id, ip) else { return };
        let Some(capacity) = answerer.capacity else { return };
        let takes = answerer.service_time.sample(self.clients.draws(client, &mut self.served));
        let job = self.admit((conn, client), (id, ip), &answerer);
        self.loads.count(ip);
        let mut answered = Vec::new();
        let servers = &mut self.machines[id.0 as usize].servers;
        let request = Request { conn, cause, takes, job: job.map(|job| (job.0, ip)) };
        let result = servers.request(now, ip, capacity, request, &mut answered);
        self.answer(now, answered, queue);
        if result.is_ok() {
            let alone = time_alone(takes, capacity, self.machine(id).speed_milli());
            self.due_if_idle.insert(conn, now + alone);
        } else {
            if let Some(overload) = self.overload(now, conn) {
                overload.refused += 1;
            }
            job.into_iter().for_each(|job| drop(self.jobs.all.remove(&job)));
            let patience = self.clients.get(client).map_or(Duration::MAX, |client| client.timeout);
            let (cause, setback) = self.blame_calls_of(now, ip, patience).unwrap_or_else(|| {
                let changed = if self.workloads.has_calls() { self.changed_by(id, ip) } else { Cause::NONE };
                (changed.or(self.overload_before(conn)).or(cause), Setback::QueueFull)
            });
            self.setbacks.note(client, cause, setback);
            self.served(now, conn, HttpResponse::Unavailable, cause, queue);
        }
        self.arm_servers(id, queue);
    }

    /// If the operation is a probe that waits among the requests of its container: the probe with
    /// its turn, and why the pod is too busy for it.
    pub(in crate::host::sim) fn queued_probe(
        &mut self,
        now: Time,
        id: MachineId,
        op: &ContainerOp,
    ) -> Option<(Probe, Cause)> {
        let ContainerOp::Probe { container, probe, timeout, is_request: true } = op else { return None };
        let runtime = self.runtimes.get(&id).filter(|_| self.workloads.has_limits())?;
        let (probed, ip) = runtime.receiver(container)?;
        self.workloads.capacity(probed).filter(|capacity| capacity.serving.queues_probes)?;
        // Only one container of a pod gets its requests.
        let answering = runtime.serving_once_resumed(ip, now, &self.workloads);
        let turn = match answering.is_some_and(|answering| answering.container == probed.container) {
            true => self.machines[id.0 as usize].servers.turn(now, ip, *timeout),
            false => Turn::After { wait: Duration::ZERO, ahead: 0 },
        };
        let is_in_time = matches!(turn, Turn::After { wait, .. } if wait <= *timeout);
        let load = match is_in_time {
            true => Cause::NONE,
            false => {
                let calls = self.blame_calls_of(now, ip, *timeout).map_or(Cause::NONE, |(cause, _)| cause);
                calls.or(self.machine(id).slowed_by()).or(self.cause_of_load(ip))
            }
        };
        Some((Probe::new(container.clone(), *probe, *timeout, Some(turn)), load))
    }

    /// Draws whether a pod fails a request that takes no slot of its server.
    pub(in crate::host::sim) fn answers_with_error(&mut self, now: Time, machine: MachineId, pod: PodIp) -> bool {
        let rate = self.answerer(now, machine, pod).map_or(0.0, |answerer| answerer.error_rate);
        rate > 0.0 && self.served.chance(rate)
    }

    /// A client closes a connection. If its request is still at the pod, it has timed out.
    pub(in crate::host::sim) fn abandoned(&mut self, now: Time, conn: Conn) {
        if self.due_if_idle.remove(&conn).is_some_and(|due| due < now)
            && self.connections.silence_of(conn).is_none()
            && let Some(overload) = self.overload(now, conn)
        {
            overload.timed_out += 1;
        }
    }

    /// The counts for the service of a request that fails now. `None` if the client has given up
    /// earlier, or if the pod's machine is frozen or without power.
    fn overload(&mut self, now: Time, conn: Conn) -> Option<&mut Overload> {
        let [client, pod] = &self.connections.get(conn)?.ends;
        let machine = &self.machines[pod.machine.0 as usize];
        if client.state != EndState::Open || machine.frozen.is_some() || !machine.powered {
            return None;
        }
        let cpu_limit_milli =
            if let Address::Pod(ip) = pod.address { machine.servers.throttling_limit(ip) } else { None };
        let client = self.clients.get(client.address)?;
        let (to, keeps_connections) = (client.to.clone(), client.keeps_connections);
        let service = to.callee.service()?;
        let imbalance = (keeps_connections && self.loads.is_due(now, service)).then(|| {
            self.follow_endpoints();
            self.loads.compare(now, service, self.endpoints.usable(service))
        });
        let new = || Overload {
            service: service.clone(),
            first: now,
            last: now,
            refused: 0,
            timed_out: 0,
            imbalance: None,
            cpu_limit_milli,
        };
        let overload = self.overloads.entry(service.clone()).or_insert_with(new);
        (overload.last, overload.imbalance) = (now, imbalance.unwrap_or(overload.imbalance));
        Some(overload)
    }

    /// Responses of pods on this machine may be finished.
    pub(in crate::host::sim) fn wake_servers(&mut self, now: Time, id: MachineId, queue: &mut Queue) {
        // An earlier wake-up has replaced this one, as in `wake_registry`.
        if self.machine(id).servers_armed > now {
            return;
        }
        self.machine(id).servers_armed = Time::NEVER;
        let mut answered = Vec::new();
        self.machine(id).servers.wake(now, &mut answered);
        self.answer(now, answered, queue);
        self.arm_servers(id, queue);
    }

    /// Adjusts the pods of a machine to its speed. A frozen machine has none.
    pub(in crate::host) fn update_servers(&mut self, now: Time, id: MachineId, queue: &mut Queue) {
        // These times were computed for the old speed.
        let connections = &mut self.connections;
        self.due_if_idle.retain(|conn, _| connections.get(*conn).is_some_and(|it| it.ends[1].machine != id));
        let mut answered = Vec::new();
        let machine = self.machine(id);
        let speed = if machine.frozen.is_some() { 0 } else { machine.speed_milli() };
        machine.servers.set_speed_milli(now, speed, &mut answered);
        self.answer(now, answered, queue);
        self.arm_servers(id, queue);
    }

    /// Forgets the requests of pods that no longer serve.
    pub(in crate::host::sim) fn end_requests(&mut self, now: Time, id: MachineId, queue: &mut Queue) {
        let (runtime, workloads) = (&self.runtimes[&id], &self.workloads);
        let serves = |ip| runtime.serving_once_resumed(ip, now, workloads).is_some();
        self.machines[id.0 as usize].servers.retain(now, serves);
        // The others may get more of the machine's cores.
        self.arm_servers(id, queue);
    }

    fn answer(&mut self, now: Time, answered: Vec<Request>, queue: &mut Queue) {
        for Request { conn, cause, job, .. } in answered {
            self.due_if_idle.remove(&conn);
            match job {
                Some((job, pod)) => self.begin_job(now, JobId(job), Some(pod), queue),
                None => self.served(now, conn, HttpResponse::Ok, cause, queue),
            }
        }
    }

    fn arm_servers(&mut self, id: MachineId, queue: &mut Queue) {
        let machine = self.machine(id);
        let deadline = machine.servers.deadline();
        if deadline < machine.servers_armed {
            machine.servers_armed = deadline;
            SimHost::push_host(queue, deadline, HostEvent::Serving(id), Cause::NONE);
        }
    }

    /// Why a pod takes long for a request: its machine is slow, or it has more load than earlier.
    pub(in crate::host::sim) fn overload_before(&mut self, request: Conn) -> Cause {
        let Some(pod) = self.connections.get(request).map(|connection| &connection.ends[1]) else { return Cause::NONE };
        let (id, Address::Pod(ip)) = (pod.machine, pod.address) else { return Cause::NONE };
        let load = if self.workloads.has_limits() { self.cause_of_load(ip) } else { Cause::NONE };
        self.machine(id).slowed_by().or(load)
    }

    /// Why this pod shares the requests to its service with fewer pods than earlier.
    fn cause_of_load(&mut self, pod: PodIp) -> Cause {
        self.follow_endpoints();
        let mut short = self.shortages.iter().filter(|(_, (_, cause))| !cause.is_none());
        let found = short.find(|(service, _)| self.endpoints.usable(service).contains(&pod));
        found.map_or(Cause::NONE, |(_, (_, cause))| *cause)
    }

    /// Applies all changes of endpoints until now, without the delay of any node.
    pub(in crate::host) fn follow_endpoints(&mut self) {
        while let Some((changed, cause)) = self.endpoints.next(&self.log) {
            let Some(service) = changed.filter(|_| self.workloads.has_limits()) else { continue };
            if !self.workloads.has_calls() && self.plan.traffic.iter().all(|source| source.service != service) {
                continue;
            }
            let pods = self.endpoints.usable(&service).len();
            let (most, shortage) = self.shortages.entry(service).or_default();
            if pods >= *most {
                (*most, *shortage) = (pods, Cause::NONE);
            } else if shortage.is_none() {
                *shortage = cause;
            }
        }
    }

    /// The services whose pods got much more load during the run although their capacity is
    /// unknown, each as a sentence.
    pub(in crate::host::sim) fn unknown_capacities(&self, end: Time) -> Vec<Name> {
        const DAY: u64 = 86_400;
        let mut services: SortedMap<Key, Vec<&Traffic>> = SortedMap::new();
        for source in self.plan.traffic.iter().filter(|source| !source.has_capacity) {
            services.entry(source.service.clone()).or_default().push(source);
        }
        let sizes = self.log.sizes(&services.keys().cloned().collect());
        let more = services.iter().filter_map(|(service, sources)| {
            let Growth { at, load_milli, factor_milli } = growth(sizes.get(service)?, sources, end)?;
            let seconds = at.since(self.plan.start).as_secs();
            let spans_days = end.since(self.plan.start).as_secs() > DAY;
            let when = if spans_days { format!("on day {}", seconds / DAY) } else { format!("at {seconds} s") };
            let (load, factor) = (decimal(load_milli), decimal(factor_milli));
            let (namespace, name) = (service.namespace(), service.name());
            Some(Name::from(format!(
                "{namespace}/{name}: up to {load} requests/s per pod ({when}), {factor} times as many as before; \
                 the pods' capacity is unknown (describe it with `serving` in behaviours)"
            )))
        });
        more.collect()
    }
}

/// How long a pod needs for a request with the service time `takes` if there is no other one.
fn time_alone(takes: Duration, capacity: Capacity, speed_milli: u64) -> Duration {
    let needs = capacity.serving.cpu_share_milli.max(1);
    let gets = capacity.cpu_milli.map_or(needs, |limit| limit.clamp(1, needs));
    takes.scale(needs * 1000, gets * speed_milli.max(1))
}

/// The highest load of a service's pods.
#[derive(Debug, PartialEq)]
struct Growth {
    at: Time,
    /// Thousandths of a request per second and pod.
    load_milli: u64,
    /// Compared with the lowest load before, in thousandths.
    factor_milli: u64,
}

/// The highest load of a pod, if it is much higher than an earlier one. `sizes` says how many pods
/// share the requests from each time on.
fn growth(sizes: &[(Time, u64)], sources: &[&Traffic], end: Time) -> Option<Growth> {
    let mut changes: Vec<Time> = sizes.iter().map(|(at, _)| *at).collect();
    changes.extend(sources.iter().flat_map(|source| source.rates()).flat_map(|(from, until, _)| [from, until]));
    changes.order();
    let (mut lowest, mut most) = (u64::MAX, None);
    changes.retain(|at| *at < end);
    // The load that has lasted longest so far is no growth, even after the surge pods of a rollout.
    let mut lasted: SortedMap<u64, Duration> = SortedMap::new();
    let mut usual = (Duration::ZERO, 0);
    for (position, at) in changes.iter().copied().enumerate() {
        let rate: u64 = sources.iter().map(|source| source.rate_at(at)).sum();
        let known = sizes.partition_point(|(since, _)| *since <= at);
        let pods = known.checked_sub(1).map_or(0, |last| sizes[last].1);
        if rate == 0 || pods == 0 {
            continue;
        }
        let load_milli = (rate / pods).max(1);
        lowest = lowest.min(load_milli);
        let factor_milli = load_milli.saturating_mul(1000) / lowest;
        let is_highest = most.as_ref().is_none_or(|most: &Growth| load_milli > most.load_milli);
        if factor_milli > MUCH_MORE_MILLI && load_milli > usual.1 && is_highest {
            most = Some(Growth { at, load_milli, factor_milli });
        }
        let total = lasted.entry(load_milli).or_default();
        *total += changes.get(position + 1).unwrap_or(&end).since(at);
        usual = usual.max((*total, load_milli));
    }
    most
}

/// Thousandths with up to two decimals, or without any from 100 on: `1.25`, `4`, `2000`.
fn decimal(milli: u64) -> String {
    match milli {
        100_000.. => (milli / 1000).to_string(),
        _ => {
            let digits = format!("{}.{:02}", milli / 1000, milli % 1000 / 10);
            digits.trim_end_matches('0').trim_end_matches('.').to_owned()
        }
    }
}

#[cfg(test)]
mod tests {
    use clustersim_objects::Kind;

    use super::*;

    #[test]
    fn the_load_of_a_pod_grows_if_there_are_fewer_pods_or_more_requests() {
        let at = Time::from_secs;
        let source = |rate: u64, start: u64| {
            Traffic::new(Key::new(Kind::Service, "default", "web"), rate * 1000, at(start), Vec::new())
        };
        let steady = source(100, 10);
        let starting = [(at(1), 1), (at(12), 5), (at(13), 10)];
        assert_eq!(growth(&starting, &[&steady], at(100)), None, "more and more pods");
        let surging = [(at(1), 3), (at(60), 4), (at(62), 3)];
        assert_eq!(growth(&surging, &[&steady], at(100)), None, "a surge pod comes and goes");
        let failing = [&starting[..], &[(at(50), 9), (at(60), 4), (at(70), 0), (at(80), 10)]].concat();
        let found = growth(&failing, &[&steady], at(100));
        assert_eq!(found, Some(Growth { at: at(60), load_milli: 25_000, factor_milli: 2_500 }));
        assert_eq!(growth(&failing, &[&steady], at(60)), None, "the run ends before");
        let found = growth(&starting, &[&steady, &source(200, 90)], at(100));
        assert_eq!(found, Some(Growth { at: at(90), load_milli: 30_000, factor_milli: 3_000 }));
    }
}
