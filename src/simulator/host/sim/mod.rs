//! The simulated host: jumps through time and models network, disks, cores and containers.
//!
//! [`transport`] has the connections between processes, [`nodes`] the machines, [`requests`] the
//! requests to pods, and [`way`] their network path. The models themselves are in `models`. This
//! file passes the effects of actors to them, and adds their results to the event queue.
//! `host/faults` defines the effect of each fault. Invariant: a machine without power neither sends
//! nor receives anything.

mod containers;
mod delays;
mod imported;
mod initial;
pub(super) mod nodes;
mod requests;
#[doc(hidden)]
pub mod run;
mod scheduler_alone;
mod served;
mod shells;
mod snapshot;
mod strain;
mod trace_end;
mod transport;
mod way;
#[doc(hidden)]
pub mod world;

use clustersim_base::random::Seed;
use clustersim_base::{Cause, Duration, Incarnation, Map, Name, Set, SortedMap, Stream, Time};
use clustersim_clients::proxy::{EndpointLog, NodeTable};
use clustersim_controllers::autoscaler::metrics::RequestSource;
use clustersim_objects::pod::PodIp;
use clustersim_objects::{Key, Uid};
use clustersim_protocol::wire::container::{ContainerOp, PodIdentity};
use clustersim_protocol::wire::etcd::Applied;
use clustersim_protocol::wire::reasons::Setback;
use clustersim_protocol::wire::{
    Address, Boot, ClientMessage, Conn, DiskOp, Effect, Fact, HttpResponse, Input, MachineId, Member, Message, NodeId,
    Provision, Server, Work,
};
use nodes::holds::{Hold, Holds};
#[doc(hidden)]
pub use nodes::inspection::Reach;
use nodes::machines::SimMachine;
pub(super) use nodes::machines::Slowdown;
use nodes::processes::Processes;
use nodes::storage::Storage;
use requests::counted::Disturbed;
pub use run::Run;
pub use run::{Progress, run, run_up_to, run_with};
use transport::connections::{Connections, EndState};
#[doc(hidden)]
pub use way::visits::Door;
pub use way::visits::controller::IngressController;

use crate::engine::cloud::{MachineChange, MachineTable};
use crate::engine::plan::{Fault, NodePlan, Plan};
use crate::engine::record::Overload;
use crate::engine::run::event::{Event, HostEvent, LifeChange, QueuedEvent, push};
use crate::engine::run::host::RequestCounter;
use crate::engine::{Host, Queue};
use crate::host::faults::{Change, effect, partition};
use crate::models::container_engine::ends::EndedBy;
use crate::models::container_engine::{Answer, ContainerEngine};
use crate::models::network::{Links, Place};
use crate::models::registry::{PullResult, Registry, Trouble};
use crate::models::shared_cores::SharedCores;
use crate::models::shared_daemon::SharedDaemon;
use crate::models::workload::Workloads;

/// A process of the plan.
#[derive(Clone)]
pub struct SimProcess {
    pub(super) machine: MachineId,
    pub(super) up: bool,
    pub(super) incarnation: Incarnation,
    /// The faults that affect the process itself. Those that affect its machine are in
    /// [`SimMachine::holds`].
    pub(super) holds: Holds,
    /// Whether the process was killed while its machine was frozen. It then ends when the machine
    /// resumes.
    pub(super) condemned: bool,
    /// Whether the process reports that it is ready (API servers only).
    healthy: bool,
    /// Whether the load balancer in front of the API servers sends connections to the process.
    balanced: bool,
}

impl SimProcess {
    fn on(machine: MachineId) -> SimProcess {
        let (incarnation, holds) = (Incarnation(0), Holds::default());
        SimProcess { machine, up: false, incarnation, holds, condemned: false, healthy: false, balanced: false }
    }
}

/// A pod's response that was due while its machine was frozen.
#[derive(Clone)]
struct Unanswered {
    machine: MachineId,
    conn: Conn,
    response: HttpResponse,
    /// The time that the pod still needs for the response.
    left: Duration,
    cause: Cause,
}

/// The host of a simulated run.
#[derive(Clone)]
pub struct SimHost {
    pub(super) plan: std::sync::Arc<Plan>,
    pub(super) machines: Vec<SimMachine>,
    pub(super) processes: Processes,
    pub(super) links: Links,
    pub(super) connections: Connections,
    /// Dials without an answer so far.
    dialling: Map<Conn, transport::network::Dialling>,
    pub(super) storage: Storage,
    /// The container runtimes of the worker nodes.
    pub(super) runtimes: nodes::runtimes::Runtimes,
    /// The machine of each block of pod addresses.
    blocks: Vec<MachineId>,
    /// The blocks with addresses of imported pods.
    imported_blocks: Set<u32>,
    maker: nodes::growth::RuntimeMaker,
    /// The machines of imported pods. Their addresses are not from the blocks of their machines.
    imported_addresses: Map<PodIp, MachineId>,
    pub(super) registry: Registry,
    /// When the registry will be woken. [`Time::NEVER`] if no wake-up is queued.
    registry_armed: Time,
    /// The daemon that all container runtimes share, if the plan's profile has one.
    shared_runtime: SharedDaemon,
    /// When the shared daemon will be woken.
    shared_runtime_armed: Time,
    /// The cores that all components share, if the plan's profile has their CPU times.
    shared_cores: Option<Box<SharedCores>>,
    pub(super) workloads: Workloads,
    /// All changes of the endpoints of services.
    log: EndpointLog,
    way: way::Network,
    shells: shells::Shells,
    /// `None` only during a [`way::Walk`].
    memory: Option<Box<way::Memory>>,
    /// The endpoints of all services, without the delay of any node.
    pub(super) endpoints: NodeTable,
    /// For each service with clients: the most pods that it has had, and why it has fewer.
    shortages: SortedMap<Key, (usize, Cause)>,
    /// The unanswered requests at pods with a capacity, and when an idle pod would answer each.
    due_if_idle: Map<Conn, Time>,
    /// The attempts that failed because of too many requests, by service.
    overloads: SortedMap<Key, Overload>,
    loads: requests::imbalance::Loads,
    /// Random stream for the service times of pods.
    served: Stream,
    /// The active faults that fill disks, by fault number, and the facts that record them.
    pub(super) full_disks: SortedMap<u32, Cause>,
    /// The owners of expired certificates, by fault number, and the facts that record the faults.
    pub(super) expired_certificates: SortedMap<u32, (crate::engine::plan::CertificateOf, Cause)>,
    /// The clients whose latest connection has met such a certificate, each with the fault.
    pub(super) failed_handshakes: Map<Address, Cause>,
    starvations: nodes::starvation::Starvations,
    /// Why the network agent of a node has last ended.
    lost_agents: Map<MachineId, Cause>,
    /// The flapping partitions, by fault number.
    pub(super) flaps: SortedMap<u32, partition::Flapping>,
    /// The active faults of registries and mirrors, by fault number.
    registry_faults: SortedMap<u32, (Option<Name>, Trouble, Cause)>,
    unanswered: Vec<Unanswered>,
    /// Why the last program at each pod address ended. Clients may go on sending requests there.
    ended_pods: Map<PodIp, Cause>,
    setbacks: requests::setbacks::Setbacks,
    clients: requests::clients::Clients,
    answerers: Map<PodIp, std::sync::Arc<requests::serving::Answerer>>,
    callers: requests::callers::Callers,
    api_clients: requests::api_clients::ApiClients,
    strains: strain::Strains,
    jobs: requests::jobs::Jobs,
    edges: requests::edges::Edges,
    pub(super) externals: requests::externals::Externals,
    counter: requests::counted::Counter,
    /// See [`Plan::request_sources`].
    request_sources: Vec<RequestSource>,
    /// The facts that the engine is still to record, each with its cause.
    facts: Vec<(Cause, Fact)>,
    /// The API server that gets the next connection, and the next one for heartbeats, counted from
    /// 0.
    next_server: [usize; 2],
    /// See [`Host::control_plane_busy_until`].
    busy_until: Time,
    /// Empty between calls. Kept to reuse its allocation.
    answers: Vec<Answer>,
    pulls: Vec<PullResult>,
}

impl SimHost {
    /// `addresses` contains all processes with their machines.
    pub fn new(plan: std::sync::Arc<Plan>, addresses: &[(Address, MachineId)]) -> SimHost {
        let seed = Seed(plan.seed);
        let places: Vec<Place> = plan.machines.iter().map(nodes::growth::place_of).collect();
        let maker = nodes::growth::RuntimeMaker::new(&plan);
        let runtime = |(block, node): (usize, &NodePlan)| (node.machine, maker.make(&plan, node, block as u32));
        let mut workloads = Workloads::new(seed, plan.behaviours.clone());
        workloads.has_calls = plan.has_calls();
        workloads.has_open_ports = plan.networking.has_open_ports;
        let shells = shells::Shells::new(&plan);
        SimHost {
            machines: nodes::machines::all(&plan, seed),
            processes: Processes::new(
                addresses.iter().map(|(address, machine)| (*address, SimProcess::on(*machine))).collect(),
            ),
            links: Links::new(plan.network.clone(), &places, seed),
            connections: Connections::new(plan.machines.len()),
            dialling: Map::default(),
            storage: Storage::new(seed.stream("power loss"), seed.stream("damaged records")),
            runtimes: nodes::runtimes::Runtimes::new(plan.machines.len(), plan.nodes.iter().enumerate().map(runtime)),
            blocks: plan.nodes.iter().map(|node| node.machine).collect(),
            registry: Registry::new(
                maker.images.clone(),
                plan.machines.iter().map(|machine| (machine.name.clone(), machine.bandwidth)).collect(),
                seed.stream("registry"),
            ),
            imported_addresses: Map::default(),
            registry_armed: Time::NEVER,
            shared_runtime: SharedDaemon::new(plan.runtime.sharing.as_deref().cloned().unwrap_or_default()),
            shared_runtime_armed: Time::NEVER,
            shared_cores: plan.runtime.sharing.as_ref().and_then(|it| it.cpu).map(SharedCores::new).map(Box::new),
            workloads,
            log: EndpointLog::default(),
            way: way::Network::new(&plan, shells.are_used),
            shells,
            memory: Some(way::Memory::new(seed.stream("host"))),
            endpoints: NodeTable::default(),
            shortages: SortedMap::new(),
            due_if_idle: Map::default(),
            overloads: SortedMap::new(),
            loads: requests::imbalance::Loads::default(),
            served: seed.stream("requests served"),
            full_disks: SortedMap::new(),
            expired_certificates: SortedMap::new(),
            failed_handshakes: Map::default(),
            starvations: nodes::starvation::Starvations::default(),
            lost_agents: Map::default(),
            flaps: SortedMap::new(),
            registry_faults: SortedMap::new(),
            unanswered: Vec::new(),
            ended_pods: Map::default(),
            setbacks: requests::setbacks::Setbacks::default(),
            clients: requests::clients::Clients::new(&plan),
            answerers: Map::default(),
            callers: requests::callers::Callers::default(),
            api_clients: requests::api_clients::ApiClients::new(),
            strains: strain::Strains::default(),
            jobs: requests::jobs::Jobs::default(),
            edges: requests::edges::Edges::new(plan.start),
            externals: requests::externals::Externals::new(&plan),
            counter: requests::counted::Counter::new(&plan, false),
            request_sources: plan.request_sources(),
            facts: Vec::new(),
            next_server: [0; 2],
            busy_until: Time::ZERO,
            answers: Vec::new(),
            pulls: Vec::new(),
            imported_blocks: Set::default(),
            maker,
            plan,
        }
    }

    /// Returns the container runtime of a worker node, so that the caller can add containers that
    /// run from the start.
    pub fn place(&mut self, machine: MachineId) -> (&mut ContainerEngine, &mut Workloads) {
        (self.runtimes.get_mut(&machine).expect("every worker node has a container runtime"), &mut self.workloads)
    }

    /// The requests per second, in thousandths, that a pod receives from the clients of the
    /// scenario: its equal share of the requests to each of its services.
    pub fn requests_milli(&mut self, pod: PodIp, now: Time) -> u64 {
        self.follow_endpoints();
        let sources = self.request_sources.iter().filter(|source| (source.start..source.end).contains(&now));
        sources
            .map(|source| {
                let pods = self.endpoints.usable(&source.service);
                if pods.contains(&pod) { source.rate_milli / pods.len() as u64 } else { 0 }
            })
            .sum::<u64>()
            + self.queries_milli(pod, now)
    }

    /// Sets the initial contents of a process's disk.
    pub fn preload_disk(&mut self, address: Address, records: Vec<clustersim_protocol::wire::DiskRecord>) {
        self.storage.preload(address, records);
    }

    pub(super) fn machine(&mut self, id: MachineId) -> &mut SimMachine {
        &mut self.machines[id.0 as usize]
    }

    fn runs(&self, id: MachineId) -> bool {
        self.machines[id.0 as usize].runs()
    }

    fn push_input(
        &self,
        queue: &mut Queue,
        at: Time,
        to: Address,
        input: Input<std::convert::Infallible>,
        cause: Cause,
    ) {
        let incarnation = self.processes.get(&to).map_or(Incarnation(0), |process| process.incarnation);
        push(queue, at, Event::input(to, input), incarnation, cause);
    }

    pub(super) fn push_host(queue: &mut Queue, at: Time, event: HostEvent, cause: Cause) {
        queue.push(at, QueuedEvent::any(Event::Host(event), cause));
    }

    pub(super) fn push_life(queue: &mut Queue, at: Time, address: Address, life: LifeChange, cause: Cause) {
        queue.push(at, QueuedEvent::any(Event::Life(address, life), cause));
    }

    /// Handles the end of a sync. If the disk is stalled, the sync waits instead.
    fn synced(&mut self, now: Time, number: u64, cause: Cause, queue: &mut Queue) {
        if let Some(address) = self.storage.syncing(number).filter(|_| !self.weighs_nothing(cause)) {
            let machine = self.processes[&address].machine;
            let machine = self.machine(machine);
            if machine.disk.is_stalled() {
                machine.waiting.push((number, cause));
                return;
            }
        }
        if let Some((address, incarnation, id)) = self.storage.synced(number) {
            push(queue, now, Event::input(address, Input::Synced(id)), incarnation, cause);
        }
    }
}

impl Host for SimHost {
    fn advance(&mut self, deadline: Time, _queue: &mut Queue) -> Time {
        deadline
    }

    fn perform(&mut self, now: Time, from: Address, cause: Cause, effect: Effect, queue: &mut Queue) {
        match effect {
            Effect::Net(op) => self.net(now, from, cause, op, queue),
            Effect::Disk(DiskOp::Write(record)) => {
                let machine = self.processes[&from].machine;
                if self.machine(machine).disk.filled_by().is_empty() || self.weighs_nothing(cause) {
                    self.storage.write(from, record);
                } else {
                    self.end_for_lack_of_space(now, from, queue);
                }
            }
            Effect::Disk(DiskOp::Sync(id)) => {
                let process = &self.processes[&from];
                let (machine, incarnation) = (process.machine, process.incarnation);
                let number = self.storage.sync(from, incarnation, id);
                let light = self.weighs_nothing(cause);
                let machine = self.machine(machine);
                if light {
                    SimHost::push_host(queue, now, HostEvent::Synced(number), cause);
                } else if machine.disk.is_stalled() {
                    machine.waiting.push((number, cause));
                } else {
                    let done = machine.disk.sync(now);
                    self.busy_until = self.busy_until.max(done);
                    SimHost::push_host(queue, done, HostEvent::Synced(number), cause);
                }
            }
            Effect::Disk(DiskOp::Repair) => self.storage.repair(from),
            Effect::Exit => {
                SimHost::push_life(queue, now, from, LifeChange::Stop, cause);
                if let Address::Kubelet(_) = from {
                    self.finish_shutdown(now, self.processes[&from].machine, queue);
                } else if let Address::Api(_) = from {
                    self.restart_killed_server(now, from, cause, queue);
                }
            }
            // `power_off` only queues the kubelet's stop, so the kubelet may take one more step at
            // that instant. Its container runtime is gone by then.
            Effect::Container(_) if !self.machines[self.processes[&from].machine.0 as usize].powered => {}
            Effect::Container(mut op) => {
                let (machine, incarnation) = (self.processes[&from].machine, self.processes[&from].incarnation);
                if matches!(*op, ContainerOp::List) {
                    self.report_silent_runtime(now, machine, incarnation, queue);
                }
                if self.refuses_sandbox(now, machine, (incarnation, cause), &op) {
                    return self.arm_runtime(machine, queue);
                }
                self.container_asked(now, machine, &op, queue);
                if self.probe_needs(now, (machine, incarnation), (&op, cause), queue) {
                    return;
                }
                if self.shells.are_used && self.shell_takes(now, (machine, incarnation, cause), &mut op, queue) {
                    return;
                }
                let queued = self.queued_probe(now, machine, &op);
                let runtime =
                    self.runtimes.get_mut(&machine).expect("the machine of a kubelet has a container runtime");
                match queued {
                    Some((probe, load)) => runtime.probe(now, incarnation, load.or(cause), probe),
                    None => runtime.request(now, incarnation, cause, *op, &mut self.registry),
                }
                self.begin_shared_work(now, machine, queue);
                self.arm_runtime(machine, queue);
                self.arm_registry(queue);
            }
            Effect::Compute(id, Work::Shared { cpu }) => self.share_cores(now, (from, cause), (id, cpu), queue),
            Effect::Compute(id, work) => {
                let machine = self.processes[&from].machine;
                let done = self.machine(machine).cores.request(now, work);
                self.push_input(queue, done, from, Input::Done(id), cause);
            }
            Effect::Endpoints(change) => {
                self.endpoints_changed(now, &change, queue);
                self.log.append(now, cause, *change);
            }
            Effect::Provision(provision) => {
                let Provision { process, disk } = *provision;
                self.storage.provision(process, disk);
                SimHost::push_life(queue, now, process, LifeChange::Stop, cause);
                self.start(now, process, cause, queue);
            }
            // The engine handles these itself.
            Effect::Record(..) | Effect::History(_) | Effect::Machine(_) => {
                unreachable!("{effect:?} does not reach the host")
            }
        }
    }

    #[inline(always)]
    fn write(&mut self, now: Time, from: Address, conn: Conn, cause: Cause, message: Message, queue: &mut Queue) {
        match self.plain_arrival(now, from, conn, cause) {
            Some((at, to, incarnation)) => push(queue, at, Event::data(to, conn, message), incarnation, cause),
            None => self.write_message(now, from, conn, cause, message, queue),
        }
    }

    fn inject(&mut self, now: Time, number: u32, fault: &Fault, cause: Cause, queue: &mut Queue) {
        self.stop_counting_for(now, fault, queue);
        self.resume_balancers(now, queue);
        effect(fault).begin(self, Change { now, fault: number, cause, queue });
        self.forget_answers();
    }

    fn heal(&mut self, now: Time, number: u32, fault: &Fault, cause: Cause, queue: &mut Queue) {
        self.stop_counting_for(now, fault, queue);
        self.resume_balancers(now, queue);
        effect(fault).end(self, Change { now, fault: number, cause, queue });
        self.forget_answers();
    }

    fn change_machine(
        &mut self,
        now: Time,
        (table, node): (&MachineTable, NodeId),
        change: MachineChange,
        cause: Cause,
        queue: &mut Queue,
    ) {
        self.resume_balancers(now, queue);
        let id = table.node(node).machine;
        let hold = nodes::machines::NOT_PROVISIONED;
        match change {
            MachineChange::Add => self.add_machine(now, table, node),
            MachineChange::Start => self.power_on(now, hold, id, cause, queue),
            MachineChange::ShutDown => self.reboot(now, hold, id, Duration::MAX, cause, queue),
            MachineChange::Stop => self.power_off(now, hold, id, true, cause, queue),
        }
    }

    fn wake(&mut self, now: Time, event: HostEvent, cause: Cause, queue: &mut Queue) {
        if !matches!(event, HostEvent::BalancerChecks(_)) {
            self.resume_balancers(now, queue);
        }
        match event {
            HostEvent::KeepAlive(conn, side) => self.check_keep_alive(now, conn, usize::from(side), queue),
            HostEvent::Unacknowledged(conn, side) => self.check_unacknowledged(now, conn, usize::from(side), queue),
            HostEvent::DialAgain(conn) => self.dial_again(now, conn, queue),
            HostEvent::Requested(conn) => self.requested(now, conn, cause, queue),
            HostEvent::Served(conn, response) => self.served(now, conn, response, cause, queue),
            HostEvent::Job(job) => self.begin_job(now, requests::jobs::JobId(job), None, queue),
            HostEvent::ProbeTimeout(job) => self.probe_timed_out(now, requests::jobs::JobId(job), queue),
            // The engine asks for the disturbed clients after each event of the host.
            HostEvent::Disturbed => {}
            HostEvent::Serving(machine) => self.wake_servers(now, machine, queue),
            HostEvent::ContainerRuntime(machine) => self.wake_runtime(now, machine, queue),
            HostEvent::SharedContainerRuntime => self.wake_shared_runtime(now, queue),
            HostEvent::Registry => self.wake_registry(now, queue),
            HostEvent::SharedTime(machine) => self.wake_shared_time(now, machine, queue),
            HostEvent::Synced(number) => self.synced(now, number, cause, queue),
            HostEvent::HealthChecked(server) => self.check_health(now, server, queue),
            HostEvent::BalancerChecks(number) => self.check_targets(now, number, queue),
            HostEvent::ProcessStarted(address) => SimHost::push_life(queue, now, address, LifeChange::Start, cause),
            HostEvent::ShutDown { fault, machine } => self.end_shutdown(now, fault, machine, queue),
            HostEvent::Rebooted { fault, machine } => self.power_on(now, fault, machine, cause, queue),
            HostEvent::Starvation(machine) => self.follow_starvation(now, machine, cause, queue),
            HostEvent::Shells => self.wake_shells(now, queue),
            HostEvent::Flap(fault) => partition::flap(self, now, fault, queue),
        }
    }

    fn starvation(&mut self, now: Time, machine: MachineId) -> Option<(clustersim_protocol::wire::What, Cause)> {
        self.change_of_starvation(now, machine)
    }

    fn may_start(&self, address: Address) -> bool {
        self.processes.get(&address).is_none_or(|process| !process.holds.any(Hold::Down) && self.runs(process.machine))
    }

    fn boot(&mut self, _now: Time, address: Address, incarnation: Incarnation) -> Boot {
        let (disk, damaged) = self.storage.read(address);
        let process = self.processes.get_mut(&address).expect("the host knows every process");
        process.up = true;
        process.incarnation = incarnation;
        Boot { incarnation, machine_boot: self.machines[process.machine.0 as usize].boot, disk, damaged }
    }

    fn stopped(&mut self, now: Time, address: Address, cause: Cause, queue: &mut Queue) {
        let process = self.processes.get_mut(&address).expect("the host knows every process");
        process.up = false;
        process.healthy = false;
        process.condemned = false;
        process.holds.end_all(now, Hold::Still);
        let id = process.machine;
        let machine = &self.machines[id.0 as usize];
        let kernel_lives = machine.powered || machine.shut_down;
        self.storage.stopped(address, kernel_lives);
        // Drop the process's dials, so that none opens a connection for the next incarnation.
        self.dialling.retain(|_, dial| !dial.is_from(address));
        self.end_connections_of(now, address, id, kernel_lives, cause, queue);
        self.end_shared_work(now, address, queue);
        if matches!(address, Address::Api(_)) {
            self.queue_health_check(now, address, queue);
        }
    }

    #[inline(always)]
    fn delivers(&mut self, to: Address, conn: Conn, closes: bool) -> bool {
        match self.connections.open_side(conn, to) {
            Some(side) => {
                if closes {
                    self.connections.end(conn, side, EndState::Closed);
                }
                true
            }
            // The connection of a failed dial was never open, but the process must be informed.
            None => closes && self.connections.get(conn).is_none(),
        }
    }

    fn heartbeat_peer(&mut self, conn: Conn) -> Option<Server> {
        let [kubelet, server] = &self.connections.get(conn)?.ends;
        let (here, there, Address::Api(number)) = (kubelet.machine, server.machine, server.address) else {
            return None;
        };
        let is_clear = kubelet.for_heartbeats
            && kubelet.is_undisturbed()
            && server.is_undisturbed()
            && self.flaps.is_empty()
            && self.links.is_prompt(here, there);
        is_clear.then_some(number)
    }

    fn introduce(&mut self, pod: &PodIdentity, introduction: crate::models::workload::Introduction) {
        self.workloads.introduce(pod, introduction);
    }

    fn committed(&mut self, now: Time, applied: &Applied, queue: &mut Queue) {
        self.resume_balancers(now, queue);
        if self.way.is_used && self.follow_revision(now, applied) {
            self.stop_counting(now, Disturbed::Everything, queue);
        }
    }

    fn carried(&mut self, conn: Conn, at: Time) {
        for end in self.connections.get(conn).into_iter().flat_map(|connection| &mut connection.ends) {
            end.last_arrival = end.last_arrival.max(at);
        }
    }

    fn carried_by_etcd(&mut self, at: Time) {
        for (machine, number) in self.plan.clone().etcd.iter().zip(1..) {
            for (conn, _) in self.connections.owned_by(Address::Etcd(Member(number)), *machine) {
                self.carried(conn, at);
            }
        }
    }

    fn control_plane_busy_until(&self) -> Time {
        self.busy_until
    }

    fn silenced_by(&self, now: Time, address: Address) -> Cause {
        let any = |addresses: &mut dyn Iterator<Item = Address>| {
            addresses.map(|address| self.silenced_by(now, address)).find(|cause| !cause.is_none()).unwrap_or_default()
        };
        let Some(process) = self.processes.get(&address) else {
            let servers = 1..=self.plan.api_servers.len() as u16;
            return if address == Address::ApiBalancer {
                any(&mut servers.map(|n| Address::Api(Server(n))))
            } else {
                Cause::NONE
            };
        };
        let machine = &self.machines[process.machine.0 as usize];
        let cut = self.links.cut_around(process.machine).unwrap_or_default();
        let expiry = self.failed_handshakes.get(&address).copied().filter(|_| process.up && machine.runs());
        let own = expiry.unwrap_or_default().or(process.holds.cause(now)).or(machine.holds.cause(now)).or(cut);
        match address {
            // If a healthy API server does not answer, it is waiting for an etcd member.
            Address::Api(_) if own.is_none() => {
                let of_etcd = any(&mut (1..=self.plan.etcd.len() as u16).map(|n| Address::Etcd(Member(n))));
                self.strains.of(now, address).or(of_etcd)
            }
            Address::Etcd(_) => own.or(self.strains.of(now, address)),
            _ => own.or(self.strains.any(now)),
        }
    }

    fn follow_strain(&mut self, now: Time, process: Address, began: Option<Cause>) {
        self.strains.note(now, process, began);
    }

    fn cause_of_strain(&self, now: Time, server: Address) -> Cause {
        let machine = &self.machines[self.processes[&server].machine.0 as usize];
        let members = (1..=self.plan.etcd.len() as u16).map(|n| self.silenced_by(now, Address::Etcd(Member(n))));
        members.fold(machine.slowed_by(), Cause::or)
    }

    fn set_steady_cores(&mut self, now: Time, server: Address, cores: f64, queue: &mut Queue) {
        self.set_steady_load(now, server, cores, queue);
    }

    fn deliver_to_api_client(
        &mut self,
        now: Time,
        input: (u32, Input<ClientMessage>),
        cause: Cause,
        queue: &mut Queue,
    ) {
        self.step_api_client(now, input, cause, queue);
    }

    fn let_leases_sleep(&mut self, now: Time) {
        self.let_elections_sleep(now);
    }

    fn wake_leases(&mut self, now: Time, until: Time, queue: &mut Queue) {
        self.wake_elections(now, until, queue);
    }

    fn sleeping_renewals(&self) -> f64 {
        self.api_clients.sleeping_renewals()
    }

    fn left_unanswered_by(&mut self, now: Time, client: Address, request: Conn) -> Cause {
        self.note_timeout(now, client, request)
    }

    fn deliver_to_pod(&mut self, now: Time, input: (u32, Input<HttpResponse>), cause: Cause, queue: &mut Queue) {
        self.step_caller(now, input, cause, queue);
    }

    fn counter(&mut self) -> Option<&mut dyn RequestCounter> {
        Some(self)
    }

    fn setback(&self, client: Address, cause: Cause, is_timeout: bool) -> Option<Setback> {
        self.setbacks.of(client, cause, is_timeout)
    }

    fn ended_by(&self, kubelet: Address, pod: &Uid) -> Option<EndedBy> {
        self.runtimes.get(&self.processes.get(&kubelet)?.machine)?.ended_by(pod)
    }
}
