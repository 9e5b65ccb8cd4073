//! The container runtimes of a few nodes with an image registry and workloads, for tests that run
//! kubelets without the simulated host. In a run, `host/sim` does this.

use std::collections::BTreeMap;

use clustersim_base::random::Seed;
use clustersim_base::{Cause, Duration, Incarnation, Map, Name, SortedSet, Time};
use clustersim_protocol::wire::container::ContainerOp;
use clustersim_protocol::wire::usage::Resource;
use clustersim_protocol::wire::{MachineId, NodeId};
use clustersim_simulator::models::container_engine::{Answer, ContainerEngine, RuntimeTimes};
use clustersim_simulator::models::distribution::Distribution;
use clustersim_simulator::models::image_store::ImageStore;
use clustersim_simulator::models::images::ImageCatalog;
use clustersim_simulator::models::memory::UsageLimits;
use clustersim_simulator::models::registry::{PullResult, Registry};
use clustersim_simulator::models::workload::{Behaviour, Workloads};

/// The container runtimes of all nodes, indexed by node number, and the registry that they share.
pub struct Containers {
    engines: Vec<ContainerEngine>,
    nodes: Map<MachineId, NodeId>,
    machines: Vec<MachineId>,
    registry: Registry,
    workloads: Workloads,
    /// (deadline, node number) of each runtime that has a deadline.
    deadlines: SortedSet<(Time, u32)>,
    /// The deadline of each runtime as `deadlines` has it.
    known: Vec<Time>,
    /// Broken pulls, reported at the next `wake`.
    due: Vec<PullResult>,
}

impl Containers {
    /// `machines` has the machine of each node, by node number; `interfaces` has the network rate
    /// of each machine in bytes per second, by machine number.
    pub fn new(
        seed: Seed,
        machines: Vec<MachineId>,
        interfaces: Vec<u64>,
        times: &RuntimeTimes,
        catalog: ImageCatalog,
        behaviours: BTreeMap<Name, Behaviour>,
    ) -> Containers {
        let catalog = std::sync::Arc::new(catalog);
        let interfaces = interfaces.into_iter().map(|rate| (Name::default(), rate)).collect();
        let engine = |(node, machine): (usize, &MachineId)| {
            let stream = seed.stream(&format!("container engine {node}"));
            ContainerEngine::new(
                *machine,
                node as u32,
                times.clone(),
                ImageStore::new(&catalog, Name::default()),
                stream,
            )
        };
        let engines: Vec<ContainerEngine> = machines.iter().enumerate().map(engine).collect();
        Containers {
            known: vec![Time::NEVER; engines.len()],
            engines,
            nodes: machines.iter().enumerate().map(|(node, machine)| (*machine, NodeId(node as u32))).collect(),
            machines,
            registry: Registry::new(catalog, interfaces, seed.stream("registry")),
            workloads: Workloads::new(seed, behaviours),
            deadlines: SortedSet::new(),
            due: Vec::new(),
        }
    }

    /// Sets how much the containers of each node may use.
    pub fn limit(&mut self, limits: &[(Resource, UsageLimits)]) {
        self.engines = self.engines.drain(..).map(|engine| engine.with_limits(limits)).collect();
    }

    pub fn engine(&self, node: NodeId) -> &ContainerEngine {
        &self.engines[node.0 as usize]
    }

    /// Passes an operation of a kubelet to its runtime. `asked` is the kubelet's incarnation.
    pub fn request(&mut self, now: Time, node: NodeId, asked: Incarnation, cause: Cause, op: ContainerOp) {
        self.engines[node.0 as usize].request(now, asked, cause, op, &mut self.registry);
        self.reschedule(node);
    }

    pub fn deadline(&self) -> Time {
        if !self.due.is_empty() {
            return Time::ZERO;
        }
        self.registry.deadline().min(self.deadlines.first().map_or(Time::NEVER, |(at, _)| *at))
    }

    /// Advances to `now` and adds what each node's kubelet is to receive.
    pub fn wake(&mut self, now: Time, answers: &mut Vec<(NodeId, Answer)>) {
        let mut new = Vec::new();
        let mut results = std::mem::take(&mut self.due);
        self.registry.wake(now, &mut results);
        for end in results {
            if let Some(node) = self.nodes.get(&end.machine).copied() {
                self.engines[node.0 as usize].pulled(now, &end, &mut self.registry, &mut new);
                answers.extend(new.drain(..).map(|answer| (node, answer)));
            }
        }
        while let Some(&(at, number)) = self.deadlines.first().filter(|(at, _)| *at <= now) {
            let node = NodeId(number);
            debug_assert_eq!(self.known[number as usize], at);
            let engine = &mut self.engines[number as usize];
            engine.wake(now, &mut self.workloads, &mut new);
            for answer in new.drain(..) {
                if engine.is_paused() && !answer.event.is_without_runtime() {
                    engine.keep_untold(answer);
                } else {
                    answers.push((node, answer));
                }
            }
            self.reschedule(node);
        }
    }

    /// Pauses the node's runtime.
    pub fn pause(&mut self, now: Time, node: NodeId) {
        self.engines[node.0 as usize].pause(now);
        self.reschedule(node);
    }

    /// Resumes the node's runtime and returns the answers that it has held back.
    pub fn resume(&mut self, now: Time, node: NodeId, asks: Incarnation) -> Vec<Answer> {
        let untold = self.engines[node.0 as usize].resume(now, Some(asks), &mut self.registry);
        self.reschedule(node);
        untold
    }

    /// Cuts the power of the node's machine.
    pub fn power_loss(&mut self, now: Time, node: NodeId) {
        self.engines[node.0 as usize].kill_all();
        self.registry.abort(now, self.machines[node.0 as usize]);
        let machine = self.machines[node.0 as usize];
        self.due.retain(|end| end.machine != machine);
        self.reschedule(node);
    }

    fn reschedule(&mut self, node: NodeId) {
        let at = self.engines[node.0 as usize].deadline();
        let known = std::mem::replace(&mut self.known[node.0 as usize], at);
        if known != at {
            self.deadlines.remove(&(known, node.0));
            if at != Time::NEVER {
                self.deadlines.insert((at, node.0));
            }
        }
    }
}

/// Constant times, so that tests can compute results by hand: sandbox 200 ms, create 100 ms, start
/// 100 ms, exit 0 ms, everything else 10 ms.
pub fn fixed_times() -> RuntimeTimes {
    let fixed = |millis| Distribution::Constant(Duration::from_millis(millis));
    RuntimeTimes {
        sandbox: fixed(200),
        create: fixed(100),
        start: fixed(100),
        stop: fixed(10),
        remove: fixed(10),
        probe: fixed(10),
        exit: fixed(0),
        sharing: None,
    }
}
