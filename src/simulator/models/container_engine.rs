//! The modelled container runtime of one machine. It consists of a daemon, which answers every
//! [`ContainerOp`] after the time that the operation takes, and of the processes that it has
//! started. The processes don't depend on the daemon: they serve, exit, crash, and are killed when
//! their grace period is over.
//!
//! The daemon works on [`presets::DAEMON_PARALLELISM`] operations at a time, first in, first out.
//! These are the creation, start and removal of containers, and the creation and stop of sandboxes.
//! Probes, lists and signals are not queued. Pulls wait for the registry; two pulls of one image
//! share a transfer. An accepted operation is carried out even if the kubelet that requested it has
//! stopped. The next kubelet finds the result when it lists.
//!
//! A container that is stopped with SIGTERM exits after its workload's `stops_after` with the code
//! `stop_code`, or as its plain command does, or with code 137 if the grace period ends first. Not
//! modelled: failures of the runtime itself (except a full or paused disk and a paused daemon).
//!
//! Invariant: every start is followed by exactly one `Exited`, unless the machine loses power.

mod addresses;
mod changes;
mod container;
mod disk;
pub mod ends;
mod freeze;
mod hooks;
mod images;
pub mod lending;
mod listening;
pub mod mounts;
mod needs;
mod network;
mod past;
mod pause;
mod probes;
pub mod starvation;
mod stops;
mod times;

use std::sync::Arc;

use addresses::Addresses;
pub use addresses::block_of;
use clustersim_base::{Cause, Duration, Incarnation, Map, Name, SortedMap, Stream, Time};
use clustersim_objects::Uid;
use clustersim_objects::images::well_known;
use clustersim_objects::pod::PodIp;
use clustersim_protocol::wire::MachineId;
use clustersim_protocol::wire::container::{
    ContainerEvent, ContainerId, ContainerInfo, ContainerOp, Exit, HookKind, NewContainer, PodIdentity, RuntimeError,
    SandboxInfo, names,
};
use clustersim_protocol::wire::usage::Resource;
pub use past::Past;
pub use probes::Probe;
pub use times::RuntimeTimes;

use self::container::Container;
pub(super) use self::container::Program;
use super::consumption::Consumption;
use super::image_store::ImageStore;
use super::memory::{Shortage, UsageLimits};
use super::presets;
use super::registry::Registry;
use super::shared_daemon::Verb;
use super::start_ups::{StartUps, throttled};
use super::workload::{Life, Role, Workloads};
use crate::engine::plan::{Need, NeedUse};

/// The exit code of a process that was killed: 128 + SIGKILL (`docker run` reference, exit status).
pub const KILLED: i32 = 137;

/// An event for a kubelet, with its cause.
#[derive(Clone, Debug, PartialEq)]
pub struct Answer {
    /// The incarnation of the kubelet that sent the request. `None` for an exit, which goes to
    /// whichever incarnation is running.
    pub asked: Option<Incarnation>,
    pub cause: Cause,
    pub event: ContainerEvent,
}

/// The container runtime of one machine. The host passes it the requests of the kubelet, calls
/// `wake` when `deadline` is reached, and delivers the answers. State that all machines share, such
/// as the registry, is passed to each call.
#[derive(Clone)]
pub struct ContainerEngine {
    machine: MachineId,
    times: Arc<RuntimeTimes>,
    stream: Stream,
    addresses: Addresses,
    sandboxes: SortedMap<Uid, SandboxInfo>,
    by_ip: Map<PodIp, Uid>,
    containers: SortedMap<ContainerId, Container>,
    images: ImageStore,
    pulling: SortedMap<Name, Vec<Requester>>,
    pending: SortedMap<(Time, u64), Pending>,
    /// Used if all machines share one daemon. `shared_pending` holds the operations that the shared
    /// daemon is working on, by number. `begun` holds those that it has not been given yet, with
    /// the time that each takes alone.
    shared_pending: SortedMap<u64, Pending>,
    begun: Vec<(u64, Verb, Duration)>,
    sequence: u64,
    /// Grows whenever containers may have started, ended or changed.
    version: u64,
    /// Grows whenever a container is created, or gets other ports.
    pub listeners_version: u64,
    /// When each of the daemon's workers will be free.
    workers: [Time; presets::DAEMON_PARALLELISM],
    frozen: Option<Time>,
    pause: pause::PauseState,
    /// The fault that has filled the disk, so that nothing can be written.
    full: Option<Cause>,
    /// The speed of the machine's cores, in thousandths.
    speed_milli: u64,
    usage: Consumption,
    start_ups: StartUps,
    /// The machine starves when its containers want more thousandths of a core than this.
    cpu_level: Option<u64>,
    /// Set once a fault has broken them.
    mounts: Option<Box<mounts::Mounts>>,
}

#[derive(Clone, Copy)]
struct Requester {
    incarnation: Incarnation,
    cause: Cause,
}

/// The container that answers requests to a pod.
#[derive(Clone, Copy, Debug)]
pub struct Answering<'a> {
    pub pod: &'a PodIdentity,
    pub container: &'a Name,
    /// The container's CPU limit in thousandths of a core.
    pub cpu_milli: Option<u64>,
}

#[derive(Clone)]
struct Process {
    started_at: Time,
    /// The time at which its script has the age 0.
    script_began: Time,
    is_stop_described: bool,
    /// A shell of the host decides when it ends.
    is_lent: bool,
    ready_at: Time,
    /// See [`super::workload::Behaviour::alive_after`]. This and `closes_after` are
    /// `Duration::MAX` if they never come, since an `Option` would cost each container 8 bytes.
    alive_after: Duration,
    /// Set if its start-up may be slowed down. It then replaces `alive_after`.
    computing: Option<Box<probes::Computing>>,
    stops_after: Duration,
    closes_after: Duration,
    stop_code: i32,
    /// The planned end of the process: its time, the exit code, and the number of the pending
    /// event. The number identifies events that a newer plan has replaced.
    end: Option<(Time, i32, u64)>,
    /// Set if the process was asked to stop and takes longer than its grace period.
    kill: Option<Box<Kill>>,
    /// Set while it waits for something that it needs at its start.
    waiting: Option<Box<needs::Waiting>>,
    /// Set once its preStop hook has begun, or it has got SIGTERM.
    stopping: Option<Box<hooks::Stopping>>,
}

#[derive(Clone, Copy)]
struct Kill {
    due: Time,
    /// When the process would end without the kill, and its exit code.
    itself: (Time, i32),
}

/// Large parts are boxed, because each insertion into the queue moves its neighbours.
#[derive(Clone)]
enum Pending {
    List(Requester),
    /// An answer that is already known.
    Reply(Requester, Box<ContainerEvent>),
    RunSandbox(Requester, Uid, Box<PodIdentity>),
    Create(Requester, ContainerId, Box<NewContainer>),
    Start(Requester, ContainerId),
    Remove(Requester, ContainerId),
    StopSandbox(Requester, Uid),
    Probe(Requester, Box<Probe>),
    /// The failure of a probe whose answer does not come in time.
    ProbeTimeout(Requester, Box<ContainerEvent>),
    End(ContainerId),
    /// Answers a stop of a container that is not running.
    NotRunning(Requester, ContainerId),
    Usage(Requester),
    /// Tells the kubelet that this fault has filled the disk.
    Alarm(Cause),
    Resize(Requester, ContainerId, Box<NewContainer>),
    Hook(Requester, ContainerId, HookKind),
    ProbesChanged(ContainerId, Cause),
}

impl ContainerEngine {
    /// `block` is the number of the machine's block of pod addresses and must be unique in the
    /// cluster.
    pub fn new(
        machine: MachineId,
        block: u32,
        times: impl Into<Arc<RuntimeTimes>>,
        images: ImageStore,
        stream: Stream,
    ) -> ContainerEngine {
        ContainerEngine {
            machine,
            times: times.into(),
            stream,
            addresses: Addresses::of(block),
            sandboxes: SortedMap::new(),
            by_ip: Map::default(),
            containers: SortedMap::new(),
            images,
            pulling: SortedMap::new(),
            pending: SortedMap::new(),
            shared_pending: SortedMap::new(),
            begun: Vec::new(),
            sequence: 0,
            version: 0,
            listeners_version: 0,
            workers: [Time::ZERO; presets::DAEMON_PARALLELISM],
            frozen: None,
            pause: pause::PauseState::default(),
            full: None,
            speed_milli: 1000,
            usage: Consumption::new(&[]),
            start_ups: StartUps::new(u64::MAX),
            cpu_level: None,
            mounts: None,
        }
    }

    /// Sets how much of each resource the containers may use. Without this there is no limit.
    pub fn with_limits(self, limits: &[(Resource, UsageLimits)]) -> ContainerEngine {
        ContainerEngine { usage: Consumption::new(limits), ..self }
    }

    /// Sets the cores that containers share while they start up, in thousandths. Without this there
    /// is no limit.
    pub fn with_cores(self, cores_milli: u64) -> ContainerEngine {
        ContainerEngine { start_ups: StartUps::new(cores_milli), ..self }
    }

    /// Accepts a request from incarnation `asked` of the kubelet.
    pub fn request(&mut self, now: Time, asked: Incarnation, cause: Cause, op: ContainerOp, registry: &mut Registry) {
        let requester = Requester { incarnation: asked, cause };
        if self.pause.intercepts(requester, &op) {
            return;
        }
        match op {
            ContainerOp::Usage => self.push(now, now, Pending::Usage(requester)),
            ContainerOp::List => {
                // A kubelet that starts learns whether a resource is short.
                self.usage.watch(now);
                self.report_full_disk(now);
                let takes = self.times.probe.sample(&mut self.stream);
                let at = now + self.stretch(takes);
                self.push(now, at, Pending::List(requester));
            }
            ContainerOp::Pull { image, puller } => self.pull(now, requester, image, &puller, registry),
            ContainerOp::RemoveImages { policy, in_use } => {
                self.remove_images(now, requester, policy, &in_use, registry)
            }
            ContainerOp::RunSandbox { pod, identity } => {
                self.queue(now, Verb::Sandbox, Pending::RunSandbox(requester, pod, Box::new(identity)));
            }
            ContainerOp::Create { container, from } => {
                self.queue(now, Verb::Create, Pending::Create(requester, container, Box::new(from)));
            }
            ContainerOp::Start { container } => {
                self.queue(now, Verb::Start, Pending::Start(requester, container));
            }
            ContainerOp::Resize { container, to } => self.push(now, now, Pending::Resize(requester, container, to)),
            ContainerOp::Hook { container, hook } => {
                let takes = self.times.probe.sample(&mut self.stream);
                self.push(now, now + self.stretch(takes), Pending::Hook(requester, container, hook));
            }
            ContainerOp::Stop { container, grace } => self.stop(now, requester, container, grace),
            ContainerOp::Remove { container } => {
                self.queue(now, Verb::Remove, Pending::Remove(requester, container));
            }
            ContainerOp::StopSandbox { pod } => {
                if !self.holds_unmount(requester, &pod) {
                    self.queue(now, Verb::Stop, Pending::StopSandbox(requester, pod));
                }
            }
            ContainerOp::Probe { container, probe, timeout, is_request } => {
                self.probe(now, asked, cause, Probe { is_request, ..Probe::new(container, probe, timeout, None) });
            }
        }
    }

    pub fn deadline(&self) -> Time {
        match self.frozen {
            Some(_) => Time::NEVER,
            None => self.next_pending().min(self.usage.deadline()),
        }
    }

    fn next_pending(&self) -> Time {
        self.pending.first_key_value().map_or(Time::NEVER, |((at, _), _)| *at)
    }

    /// The pods whose requests the host has to count now, because what they use depends on them.
    pub fn uncounted_pods(&self, now: Time) -> Vec<(Uid, PodIp)> {
        let pods = self.usage.uncounted(now).into_iter();
        pods.filter_map(|pod| Some((pod.clone(), self.sandboxes.get(&pod)?.ip))).collect()
    }

    /// Sets how many requests a pod receives, in thousandths per second.
    pub fn count_requests(&mut self, pod: &Uid, requests_milli: u64) {
        self.usage.count(pod, requests_milli);
    }

    /// Kills the containers that exceed a limit of the memory, and tells the kubelet when it has to
    /// evict pods.
    fn resource_short(&mut self, now: Time, workloads: &Workloads, answers: &mut Vec<Answer>) {
        for shortage in self.usage.wake(now) {
            match shortage {
                Shortage::Killed(ref id) | Shortage::Victim(ref id) => {
                    let cause = self.memory_changed_by(id, workloads);
                    self.kill_for(now, &shortage, cause);
                }
                Shortage::Alarm => {
                    answers.push(Answer { asked: None, cause: Cause::NONE, event: ContainerEvent::UsageHigh });
                }
            }
        }
    }

    pub fn wake(&mut self, now: Time, workloads: &mut Workloads, answers: &mut Vec<Answer>) {
        self.version += 1;
        while self.deadline() <= now {
            if self.usage.deadline() < self.next_pending() {
                self.resource_short(self.usage.deadline(), workloads, answers);
                continue;
            }
            let ((at, number), pending) =
                self.pending.pop_first().expect("an operation is pending if there is a deadline");
            self.complete(at, number, pending, workloads, answers);
        }
        // An empty tree keeps its root, which would have left the cache by the next operation.
        if self.pending.is_empty() {
            self.pending = SortedMap::new();
        }
    }

    /// Ends the process of this container now with this exit code, if it is running. `oom_killed`
    /// means that it ran out of memory. The next `wake` reports the exit.
    pub fn crash(&mut self, now: Time, cause: Cause, container: &ContainerId, code: i32, oom_killed: bool) {
        if let Some(present) = self.containers.get_mut(container).filter(|container| container.runs()) {
            present.cause = cause;
            present.oom_killed = oom_killed;
            self.end_at(container, self.frozen.unwrap_or(now), code);
        }
    }

    /// Sets the speed of the machine's cores for operations that begin from now on. 1000 is the
    /// normal speed.
    pub fn set_speed_milli(&mut self, speed_milli: u64) {
        self.speed_milli = speed_milli.max(1);
    }

    fn stretch(&self, takes: Duration) -> Duration {
        takes.scale(1000, self.speed_milli)
    }

    /// Power is lost: all containers, sandboxes and operations are gone, and nothing is reported.
    /// Images stay.
    pub fn kill_all(&mut self) {
        self.version += 1;
        self.sandboxes.clear();
        self.by_ip.clear();
        self.containers.clear();
        self.pulling.clear();
        self.pending.clear();
        self.shared_pending.clear();
        self.begun.clear();
        self.pause.reset();
        if let Some(mounts) = &mut self.mounts {
            mounts.unmounts.clear();
        }
        self.usage.clear();
        self.start_ups.clear();
        self.workers.fill(Time::ZERO);
        self.frozen = None;
    }

    /// The first container that answers requests to this address. `None` if none does.
    pub fn serving(&self, ip: PodIp, now: Time, workloads: &Workloads) -> Option<Answering<'_>> {
        if self.frozen.is_some() { None } else { self.serving_once_resumed(ip, now, workloads) }
    }

    /// The same, for requests that have reached a machine even though it is frozen.
    pub fn serving_once_resumed(&self, ip: PodIp, now: Time, workloads: &Workloads) -> Option<Answering<'_>> {
        let uid = self.by_ip.get(&ip)?;
        let pod = &self.sandboxes[uid].identity;
        let serves = |container: &Container| {
            !container.init
                && container.process.as_ref().is_some_and(|process| process.ready_at <= now)
                && workloads.answers(pod, &container.name)
        };
        let (_, container) = self.of(uid).find(|(_, container)| container.runs() && serves(container))?;
        Some(Answering { pod, container: &container.name, cpu_milli: container.cpu_milli })
    }

    /// The address of a pod.
    pub fn address(&self, pod: &Uid) -> Option<PodIp> {
        self.sandboxes.get(pod).map(|sandbox| sandbox.ip)
    }

    /// The addresses of all pods.
    pub fn addresses(&self) -> impl Iterator<Item = PodIp> {
        self.sandboxes.values().map(|sandbox| sandbox.ip)
    }

    /// The running app containers of a workload as (pod, container), ordered by the pods' UIDs.
    pub fn running<'a>(
        &'a self,
        namespace: &'a str,
        workload: &'a str,
    ) -> impl Iterator<Item = (&'a PodIdentity, &'a ContainerId)> {
        self.containers.iter().filter(|(_, container)| container.runs() && !container.init).filter_map(
            move |(id, _)| {
                let identity = &self.sandboxes.get(&id.pod)?.identity;
                let is_meant =
                    *identity.namespace == *namespace && names(&identity.workload).any(|name| name == workload);
                is_meant.then_some((identity, id))
            },
        )
    }

    /// Gives the daemon an operation. The time it takes is drawn from the verb's distribution.
    fn queue(&mut self, now: Time, verb: Verb, pending: Pending) {
        let times = &self.times;
        let times = match verb {
            Verb::Sandbox => &times.sandbox,
            Verb::Create => &times.create,
            Verb::Start => &times.start,
            Verb::Stop => &times.stop,
            Verb::Remove => &times.remove,
        };
        let takes = times.sample(&mut self.stream);
        let takes = self.stretch(takes);
        if self.times.sharing.is_some() {
            self.sequence += 1;
            self.shared_pending.insert(self.sequence, pending);
            self.begun.push((self.sequence, verb, takes));
            return;
        }
        let free = self.workers.iter_mut().min().expect("the daemon has at least one worker");
        let at = now.max(*free) + takes;
        *free = at;
        self.push(now, at, pending);
    }

    /// Removes and returns the operations that the shared daemon has not been given yet.
    pub fn take_begun(&mut self) -> Vec<(u64, Verb, Duration)> {
        std::mem::take(&mut self.begun)
    }

    /// The shared daemon has completed this operation. The next `wake` returns the answer.
    pub fn finish(&mut self, now: Time, number: u64) {
        // Operations that were lost with the machine's power have no answer.
        if let Some(pending) = self.shared_pending.remove(&number) {
            self.push(now, now, pending);
        }
    }

    fn push(&mut self, now: Time, at: Time, pending: Pending) {
        if self.pause.must_wait(&pending) {
            return self.pause.hold(at, now, pending);
        }
        self.sequence += 1;
        self.pending.insert((at, self.sequence), pending);
    }

    fn add_sandbox(&mut self, pod: Uid, identity: PodIdentity, ip: PodIp) {
        self.by_ip.insert(ip, pod.clone());
        self.sandboxes.insert(pod.clone(), SandboxInfo { pod, identity, ip });
    }

    /// Starts a process with as much CPU as it would use. Returns what was drawn for it.
    fn begin_process(&mut self, now: Time, id: &ContainerId, workloads: &mut Workloads) -> Life {
        let container = self.containers.get_mut(id).expect("a container is created before it is started");
        let (limit, defect, script) = (container.cpu_milli, container.defect, container.script.as_deref());
        let role = Role { index: id.index, name: &container.name, init: container.init, script };
        // The host must find the process running, to give it a shell.
        let shortest = Duration::from_millis(u64::from(script.is_some_and(|script| script.is_live)));
        let computes = container.init && script.is_none_or(|script| script.main.is_none());
        let identity = &self.sandboxes[&id.pod].identity;
        let life = workloads.life(identity, role, id.attempt);
        let life = if let Some(defect) = defect { life.with_defect(defect) } else { life };
        let cpu = computes.then(|| workloads.usage(identity, role.name).cpu.as_ref()).flatten();
        let (ready_after, stops_after) = (self.stretch(life.ready_after), self.stretch(life.stops_after));
        let (ready_at, stop_code) = (if defect.is_some() { Time::NEVER } else { now + ready_after }, life.stop_code);
        let alive_after = life.alive_after.map_or(Duration::MAX, |after| self.stretch(after));
        let is_stop_described = life.is_stop_described;
        let closes_after = life.closes_after.unwrap_or(Duration::MAX);
        let process = Process {
            ready_at,
            alive_after,
            stops_after,
            closes_after,
            stop_code,
            is_stop_described,
            ..Process::new(now)
        };
        self.containers.get_mut(id).expect("the container exists").process = Some(process);
        self.usage.started(now, id);
        if let Some((after, code)) = life.exits_after {
            // An unknown init container computes, so it takes longer on a slow machine or under a
            // CPU limit. The running time of other programs depends on neither.
            let after = cpu.map_or(after, |cpu| throttled(cpu, after, limit).0);
            let after = if computes { self.stretch(after) } else { after };
            self.end_at(id, now + after.max(shortest), code);
        }
        life
    }

    fn complete(
        &mut self,
        now: Time,
        number: u64,
        pending: Pending,
        workloads: &mut Workloads,
        answers: &mut Vec<Answer>,
    ) {
        match pending {
            Pending::List(requester) => answers.push(requester.answer(self.list())),
            Pending::Reply(requester, event) | Pending::ProbeTimeout(requester, event) => {
                answers.push(requester.answer(*event))
            }
            Pending::RunSandbox(requester, pod, identity) => {
                let present = self.sandboxes.get(&pod).map(|sandbox| sandbox.ip);
                let result = match (present, self.full) {
                    (Some(ip), _) => Ok(ip),
                    (None, Some(_)) => Err(RuntimeError::NoSpace),
                    (None, None) => self.addresses.take(&self.by_ip).ok_or(RuntimeError::Engine),
                };
                if let (None, Ok(ip)) = (present, result) {
                    self.add_sandbox(pod.clone(), *identity, ip);
                }
                answers.push(self.answer_write(
                    requester,
                    result.err(),
                    ContainerEvent::SandboxRunning { pod, result },
                ));
            }
            Pending::Create(requester, container, from) => {
                let result = self.create(requester, &container, &from, workloads);
                answers.push(self.answer_write(requester, result.err(), ContainerEvent::Created { container, result }));
            }
            Pending::Start(requester, container) => {
                let present =
                    self.containers.get_mut(&container).filter(|_| self.sandboxes.contains_key(&container.pod));
                let result = match present {
                    Some(present) if present.cannot_start() => Err(RuntimeError::NoProgram),
                    Some(present) if present.process.is_none() => {
                        present.cause = requester.cause;
                        let life = self.begin_process(now, &container, workloads);
                        let waits = |need: &Need| need.uses.contains(&NeedUse::Start);
                        if workloads.has_calls() && self.needs(&container, workloads).iter().any(waits) {
                            self.wait(now, &container, life);
                        } else {
                            self.begin_start_up(now, &container, &life, workloads);
                        }
                        self.start_server(now, &container);
                        Ok(())
                    }
                    _ => Err(RuntimeError::Engine),
                };
                answers.push(requester.answer(ContainerEvent::Started { container, result }));
            }
            Pending::Remove(requester, container) => {
                if self.containers.get(&container).is_none_or(|present| !present.runs()) {
                    self.containers.remove(&container);
                }
                answers.push(requester.answer(ContainerEvent::Removed { container }));
            }
            Pending::StopSandbox(requester, pod) => {
                let running: Vec<ContainerId> =
                    self.of(&pod).filter(|(_, container)| container.runs()).map(|(id, _)| id.clone()).collect();
                for id in running {
                    self.exit(now, id, KILLED, answers);
                }
                self.usage.forget(&pod);
                if let Some(sandbox) = self.sandboxes.remove(&pod) {
                    self.by_ip.remove(&sandbox.ip);
                }
                answers.push(requester.answer(ContainerEvent::SandboxStopped { pod }));
            }
            Pending::Probe(requester, probe) => answers.extend(self.end_probe(now, requester, *probe, workloads)),
            Pending::Resize(requester, container, to) => {
                let success = self.resize(now, &container, &to, workloads);
                answers.push(requester.answer(ContainerEvent::Resized { container, success }));
            }
            Pending::Hook(requester, container, hook) => self.run_hook(now, requester, container, hook, workloads),
            Pending::ProbesChanged(container, cause) => {
                answers.push(Answer { asked: None, cause, event: ContainerEvent::ProbesChanged { container } });
            }
            Pending::Alarm(cause) => answers.push(Answer { asked: None, cause, event: ContainerEvent::UsageHigh }),
            Pending::Usage(requester) => {
                self.count_images(now);
                let (usage, disk) = (self.usage.read(now), self.disk_usage());
                answers.push(requester.answer(ContainerEvent::Usage { usage, disk }));
            }
            Pending::End(id) => {
                let end = self.containers.get(&id).and_then(|container| container.process.as_ref()?.end);
                if let Some((_, code, planned)) = end
                    && planned == number
                {
                    self.exit(now, id, code, answers);
                }
            }
            Pending::NotRunning(requester, container) => {
                let known = self.containers.get(&container).and_then(|container| container.exit);
                let exit = known.unwrap_or(Exit { code: KILLED, oom_killed: false, at: now });
                answers.push(requester.answer(ContainerEvent::Exited { container, exit }));
            }
        }
    }

    fn of<'a>(&'a self, pod: &'a Uid) -> impl Iterator<Item = (&'a ContainerId, &'a Container)> {
        let first = ContainerId { pod: pod.clone(), index: 0, attempt: 0 };
        self.containers.range(first..).take_while(move |(id, _)| id.pod == *pod)
    }

    /// Creates a container and removes the previous attempt's exited container. The kubelet's
    /// garbage collection also keeps one exited container for each container.
    fn create(
        &mut self,
        requester: Requester,
        id: &ContainerId,
        from: &NewContainer,
        workloads: &mut Workloads,
    ) -> Result<(), RuntimeError> {
        if self.full.is_some() {
            return Err(RuntimeError::NoSpace);
        }
        if !self.sandboxes.contains_key(&id.pod) || self.images.size(&from.image).is_none() {
            return Err(RuntimeError::Engine);
        }
        if from.forbids_root {
            let of_table = if workloads.believes(&self.sandboxes[&id.pod].identity, &from.name, &from.image) {
                well_known(&from.image)
            } else {
                None
            };
            match self.images.contents(&from.image).or(of_table).and_then(|image| image.user_name()) {
                Some("root" | "0") => return Err(RuntimeError::ImageOfRoot),
                Some(name) if name.parse::<u64>().is_err() => return Err(RuntimeError::ImageOfNamedUser),
                Some(_) | None => {}
            }
        }
        let older = self.of(&id.pod).filter(|(other, _)| other.index == id.index && other.attempt < id.attempt);
        let dead: Vec<ContainerId> =
            older.filter(|(_, container)| !container.runs()).map(|(id, _)| id.clone()).collect();
        for id in dead {
            self.containers.remove(&id);
        }
        let defect = self.images.defect(&from.image).filter(|_| !from.init);
        let identity = &self.sandboxes[&id.pod].identity;
        let container = Container::new(from, requester.cause, defect, identity, workloads);
        self.usage.created(id, from, workloads.usage(identity, &container.name));
        self.containers.insert(id.clone(), container);
        self.listeners_version += 1;
        Ok(())
    }

    fn exit(&mut self, now: Time, id: ContainerId, code: i32, answers: &mut Vec<Answer>) {
        let container = self.containers.get_mut(&id).expect("a container is created before it exits");
        let exit = Exit { code, oom_killed: container.oom_killed && code == KILLED, at: now };
        assert!(container.exit.is_none(), "{id:?} exits twice");
        container.exit = Some(exit);
        let cause = container.cause;
        if let Some(message) = container.termination_message(now) {
            let event = ContainerEvent::TerminationMessage { container: id.clone(), message };
            answers.push(Answer { asked: None, cause, event });
        }
        if let Some(why) = container.listening.as_ref().and_then(|own| own.failure.clone())
            && why.exit_code() == code
        {
            answers.push(Answer {
                asked: None,
                cause,
                event: ContainerEvent::ServerEnds { container: id.clone(), why, exit },
            });
        }
        self.usage.ended(now, &id);
        let ends = self.start_ups.abort(now, &id);
        self.move_start_ups(ends);
        answers.push(Answer { asked: None, cause, event: ContainerEvent::Exited { container: id, exit } });
    }

    fn list(&self) -> ContainerEvent {
        let info = |(id, container): (&ContainerId, &Container)| ContainerInfo {
            container: id.clone(),
            started_at: container.process.as_ref().map(|process| process.started_at),
            exit: container.exit,
        };
        ContainerEvent::Listed {
            sandboxes: self.sandboxes.values().cloned().collect(),
            containers: self.containers.iter().map(info).collect(),
            images: self.images().collect(),
        }
    }
}

impl Process {
    /// When it begins to pass liveness and startup probes.
    fn alive_at(&self) -> Time {
        self.ready_at.min(self.started_at + self.alive_after)
    }

    /// A process that is ready at once and runs on.
    fn new(now: Time) -> Process {
        Process {
            started_at: now,
            script_began: now,
            is_stop_described: false,
            is_lent: false,
            ready_at: now,
            alive_after: Duration::MAX,
            computing: None,
            stops_after: Duration::ZERO,
            closes_after: Duration::MAX,
            stop_code: 0,
            end: None,
            kill: None,
            waiting: None,
            stopping: None,
        }
    }
}

impl Requester {
    fn answer(self, event: ContainerEvent) -> Answer {
        Answer { asked: Some(self.incarnation), cause: self.cause, event }
    }
}
