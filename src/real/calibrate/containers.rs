//! Measures a container runtime. In each round, a number of pods go through all operations.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration as Span;

use clustersim_base::{Cause, Duration, Incarnation, Name};
use clustersim_objects::Uid;
use clustersim_protocol::wire::container::{
    ContainerEvent, ContainerId, ContainerOp, NewContainer, PodIdentity, ProbeKind,
};
use clustersim_protocol::wire::{Address, MachineId, NodeId};
use clustersim_simulator::engine::plan::profile::{Level, Levels, PodStarts, Profile, Samples};
use clustersim_simulator::engine::plan::{Behaviour, Plan};
use clustersim_simulator::models::distribution::Distribution;

use crate::addresses::Addresses;
use crate::clock::{MonotonicClock, monotonic};
use crate::folder::Folder;
use crate::payload::PAYLOAD;
use crate::runtime::{Runtime, RuntimeKind, RuntimeNotice};
use crate::supervisor;

/// Timeout of a container operation. No operation takes this long on a usable machine.
const TIMEOUT: Span = Span::from_secs(60);

/// The workload whose containers exit on SIGTERM.
const WILLING: &str = "web";
/// The workload whose containers ignore SIGTERM and have to be killed.
const STUBBORN: &str = "stubborn";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Round {
    /// Each operation begins for all pods at the same moment.
    InStep,
    /// The same, with containers that have to be killed.
    Kills,
    /// Each pod starts without waiting for the others.
    WholeStarts,
}

/// A container runtime that is being measured, with the notices that it sends.
pub(super) struct Bench {
    runtime: Box<dyn Runtime>,
    notices: Receiver<RuntimeNotice>,
    pods: u64,
}

/// What an event of the runtime means for a measurement.
enum Reaction {
    Ignore,
    Finish,
    Request(ContainerOp),
}

impl Bench {
    pub fn new(program: &Path, kind: &RuntimeKind, plan: &Plan, folder: &Folder) -> io::Result<Bench> {
        let mut plan = plan.clone();
        let behaviour = |stops_after: Duration| Behaviour {
            stops_after: Some(Distribution::Constant(stops_after)),
            ..Behaviour::default()
        };
        plan.behaviours.insert(WILLING.into(), behaviour(Duration::ZERO));
        plan.behaviours.insert(STUBBORN.into(), behaviour(Duration::from_secs(3600)));
        let (sender, notices) = channel();
        let noticing = Arc::new(move |notice| {
            // Sending fails only when the measurement is over, so errors are ignored.
            let _ = sender.send(notice);
        });
        let clock = MonotonicClock { anchor: monotonic(), start: plan.start };
        let addresses = Addresses::new(folder.block(), vec![(Address::Kubelet(NodeId(0)), MachineId(0))]);
        let plan = Arc::new(plan);
        let runtime =
            supervisor::made(kind, program, &plan, clock, &addresses, folder, u128::from(monotonic()), noticing)?;
        Ok(Bench { runtime, notices, pods: 0 })
    }

    /// Sends all requests at once. Returns the nanoseconds until each has finished, sorted.
    fn measure(
        &mut self,
        ops: impl Iterator<Item = ContainerOp>,
        react: impl Fn(&ContainerEvent) -> Reaction,
    ) -> io::Result<Samples> {
        let mut due = Vec::from_iter(ops);
        let (began, asked) = (monotonic(), due.len());
        let (mut samples, mut answers) = (Vec::new(), Vec::new());
        while samples.len() < asked {
            if due.is_empty() {
                let notice = self.notices.recv_timeout(TIMEOUT);
                let notice = notice.map_err(|_| io::Error::other("the container runtime does not answer"))?;
                self.runtime.notice(notice, &mut answers);
            }
            for op in due.drain(..) {
                self.runtime.request(NodeId(0), Incarnation(1), Cause::NONE, op, &mut answers);
            }
            for answer in answers.drain(..) {
                if let Some(failure) = failure(&answer.event) {
                    let reasons = [vec![failure.to_owned()], self.runtime.shortcomings()].concat();
                    return Err(io::Error::other(reasons.join(": ")));
                }
                match react(&answer.event) {
                    Reaction::Ignore => {}
                    Reaction::Finish => samples.push(monotonic() - began),
                    Reaction::Request(op) => due.push(op),
                }
            }
        }
        Ok(samples)
    }

    /// Measures one operation for all containers. `is_answer` recognises its end.
    fn in_step(
        &mut self,
        containers: &[ContainerId],
        op: impl Fn(ContainerId) -> ContainerOp,
        is_answer: fn(&ContainerEvent) -> bool,
        levels: &mut Levels,
    ) -> io::Result<()> {
        let react = |event: &ContainerEvent| if is_answer(event) { Reaction::Finish } else { Reaction::Ignore };
        let samples = self.measure(containers.iter().cloned().map(op), react)?;
        let at_once = containers.len() as u64;
        match levels.iter_mut().find(|level| level.at_once == at_once) {
            Some(level) => level.nanos.extend(samples),
            None => levels.push(Level { at_once, nanos: samples }),
        }
        Ok(())
    }

    fn start_whole(&mut self, containers: &[ContainerId], all: &mut Vec<PodStarts>) -> io::Result<()> {
        let next = |event: &ContainerEvent| match event {
            ContainerEvent::SandboxRunning { pod, .. } => Reaction::Request(create(container_of(pod.clone()))),
            ContainerEvent::Created { container, .. } => Reaction::Request(start(container.clone())),
            ContainerEvent::Started { .. } => Reaction::Finish,
            _ => Reaction::Ignore,
        };
        let ends = self.measure(containers.iter().map(|it| run_sandbox(it.clone(), WILLING)), next)?;
        let at_once = containers.len() as u64;
        let mut starts =
            all.pop_if(|it| it.at_once == at_once).unwrap_or(PodStarts { at_once, ..PodStarts::default() });
        starts.first.extend(ends.first());
        starts.last.extend(ends.last());
        all.push(starts);
        Ok(())
    }

    /// Runs `at_once` pods through all container operations and adds the latencies to `profile`.
    pub fn round(&mut self, kind: Round, at_once: u64, profile: &mut Profile) -> io::Result<()> {
        use ContainerEvent::{Created, Exited, Probed, Removed, SandboxRunning, SandboxStopped, Started};
        let numbers = self.pods..self.pods + at_once;
        self.pods += at_once;
        let all = &Vec::from_iter(numbers.map(|nth| container_of(Name::new(&format!("calibrate-{nth}")))));
        let workload = if kind == Round::Kills { STUBBORN } else { WILLING };

        if kind == Round::WholeStarts {
            self.start_whole(all, &mut profile.pod_starts)?;
        } else {
            let sandbox = |container| run_sandbox(container, workload);
            self.in_step(all, sandbox, |it| matches!(it, SandboxRunning { .. }), &mut profile.sandbox)?;
            self.in_step(all, create, |it| matches!(it, Created { .. }), &mut profile.create)?;
            self.in_step(all, start, |it| matches!(it, Started { .. }), &mut profile.start)?;
        }
        let stop = |grace| move |container| ContainerOp::Stop { container, grace };
        if kind == Round::Kills {
            self.in_step(all, stop(Duration::ZERO), |it| matches!(it, Exited { .. }), &mut profile.kill)?;
        } else {
            self.in_step(all, probe, |it| matches!(it, Probed { .. }), &mut profile.probe)?;
            self.in_step(all, stop(Duration::from_secs(30)), |it| matches!(it, Exited { .. }), &mut profile.stop)?;
        }
        let remove = |container| ContainerOp::Remove { container };
        self.in_step(all, remove, |it| matches!(it, Removed { .. }), &mut profile.remove)?;
        let end = |container: ContainerId| ContainerOp::StopSandbox { pod: container.pod };
        self.in_step(all, end, |it| matches!(it, SandboxStopped { .. }), &mut profile.stop_sandbox)
    }
}

impl Drop for Bench {
    fn drop(&mut self) {
        self.runtime.end();
    }
}

fn container_of(pod: Uid) -> ContainerId {
    ContainerId { pod, index: 0, attempt: 0 }
}

fn run_sandbox(container: ContainerId, workload: &str) -> ContainerOp {
    let identity = PodIdentity {
        always_restarts: true,
        namespace: "default".into(),
        pod: container.pod.clone(),
        workload: workload.into(),
        host_network: false,
        volumes: Default::default(),
    };
    ContainerOp::RunSandbox { pod: container.pod, identity }
}

fn create(container: ContainerId) -> ContainerOp {
    let from = NewContainer { image: Name::new(PAYLOAD), name: "main".into(), ..NewContainer::default() };
    ContainerOp::Create { container, from }
}

fn start(container: ContainerId) -> ContainerOp {
    ContainerOp::Start { container }
}

fn probe(container: ContainerId) -> ContainerOp {
    ContainerOp::Probe { container, probe: ProbeKind::Readiness, timeout: Duration::from_secs(10), is_request: true }
}

fn failure(event: &ContainerEvent) -> Option<&'static str> {
    match event {
        ContainerEvent::SandboxRunning { result: Err(_), .. } => Some("the sandbox of a pod did not start"),
        ContainerEvent::Created { result: Err(_), .. } => Some("a container was not created"),
        ContainerEvent::Started { result: Err(_), .. } => Some("a container did not start"),
        ContainerEvent::Probed { success: false, .. } => Some("a container does not respond at its address"),
        _ => None,
    }
}
