//! The `process` runtime, which needs neither a daemon nor root. A container is a process group
//! that runs the [payload](super::payload). A sandbox is only an address in 127.0.0.0/8. All images
//! are present from the start. The limits for CPU and memory are those of the manifest, if this
//! user may create control groups ([`cgroup`]). Not supported: namespaces and the files of images.
//!
//! For each process, a thread waits until it ends. Only the supervisor's main thread reaps
//! processes, because the kernel may reuse the id of a reaped process. A signal can therefore never
//! reach a wrong process.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Stdio};
use std::sync::Arc;
use std::time::Duration as Span;

use clustersim_base::random::Seed;
use clustersim_base::{Cause, Duration, Incarnation, Name, Stream, Time};
use clustersim_objects::Uid;
use clustersim_objects::pod::PodIp;
use clustersim_protocol::wire::NodeId;
use clustersim_protocol::wire::container::{
    ContainerEvent, ContainerId, ContainerInfo, ContainerOp, Exit, NewContainer, PodIdentity, RuntimeError, SandboxInfo,
};
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::models::container_engine::KILLED;
use clustersim_simulator::models::workload::Workloads;
use nix::sys::signal::{Signal, killpg};
use nix::sys::wait::{Id, WaitPidFlag, waitid};
use nix::unistd::Pid;

use super::addresses::{Addresses, HEALTH_PORT};
use super::calibrate::first_number;
use super::cgroup::{self, CgroupLimits, ContainerCgroup, RunCgroups};
use super::clock::MonotonicClock;
use super::payload::{EXHAUST, RUNNING};
use super::runtime::{self, Answer, ContainerStats, Notices, Runtime, RuntimeNotice, Specs};
use super::{children, http, threads};

struct Container {
    node: NodeId,
    init: bool,
    cause: Cause,
    /// The incarnation of the kubelet that waits for the result of the start.
    starting: Option<Incarnation>,
    process: Option<Process>,
    exit: Option<Exit>,
}

struct Process {
    child: Child,
    orders: Option<ChildStdin>,
    started_at: Time,
    /// The control group, if the container has limits.
    group: Option<ContainerCgroup>,
}

impl Process {
    fn group(&self) -> Pid {
        Pid::from_raw(self.child.id().cast_signed())
    }

    fn signal(&self, signal: Signal) {
        // The process has not been reaped, so the id is still its own. An error means that the
        // group has ended.
        let _ = killpg(self.group(), signal);
    }
}

/// Runs the containers of all nodes as processes of this machine. They are killed when this value
/// is dropped.
pub struct ProcessRuntime {
    program: PathBuf,
    plan: Arc<Plan>,
    clock: MonotonicClock,
    addresses: Addresses,
    workloads: Workloads,
    service_times: Stream,
    notices: Notices,
    sandboxes: BTreeMap<Uid, (NodeId, SandboxInfo)>,
    containers: BTreeMap<ContainerId, Container>,
    /// For each node, the number of the next pod address to try.
    next_address: BTreeMap<NodeId, u32>,
    /// Number of processes started so far.
    started: u64,
    specs: Specs,
    groups: Option<RunCgroups>,
    /// The reason why a container has run without its limits.
    without_limits: Option<String>,
}

impl ProcessRuntime {
    /// `program` is the `sim` that runs as the payload.
    pub fn new(
        program: PathBuf,
        plan: Arc<Plan>,
        clock: MonotonicClock,
        addresses: Addresses,
        notices: Notices,
    ) -> ProcessRuntime {
        let seed = Seed(plan.seed);
        ProcessRuntime {
            program,
            workloads: Workloads::new(seed, plan.behaviours.clone()),
            service_times: seed.stream("requests served"),
            specs: Specs::from_plan(&plan),
            groups: RunCgroups::make(cgroup::root(), addresses.block()),
            plan,
            clock,
            addresses,
            notices,
            sandboxes: BTreeMap::new(),
            containers: BTreeMap::new(),
            next_address: BTreeMap::new(),
            started: 0,
            without_limits: None,
        }
    }

    fn list(&self, node: NodeId) -> ContainerEvent {
        let info = |(id, container): (&ContainerId, &Container)| ContainerInfo {
            container: id.clone(),
            started_at: container.process.as_ref().map(|process| process.started_at),
            exit: container.exit,
        };
        let images = self.plan.images.preloaded.iter().map(|image| (image.clone(), self.plan.images.size(image)));
        ContainerEvent::Listed {
            sandboxes: self
                .sandboxes
                .values()
                .filter(|(on, _)| *on == node)
                .map(|(_, sandbox)| sandbox.clone())
                .collect(),
            containers: self.containers.iter().filter(|(_, container)| container.node == node).map(info).collect(),
            images: images.collect(),
        }
    }

    fn run_sandbox(&mut self, node: NodeId, pod: &Uid, identity: PodIdentity) -> Result<PodIp, RuntimeError> {
        if let Some((_, present)) = self.sandboxes.get(pod) {
            return Ok(present.ip);
        }
        let used = |ip: PodIp| self.sandboxes.values().any(|(_, sandbox)| sandbox.ip == ip);
        let ip =
            self.addresses.free(node, self.next_address.entry(node).or_default(), used).ok_or(RuntimeError::Engine)?;
        self.sandboxes.insert(pod.clone(), (node, SandboxInfo { pod: pod.clone(), identity, ip }));
        Ok(ip)
    }

    fn create(&mut self, node: NodeId, cause: Cause, id: ContainerId, init: bool) -> Result<(), RuntimeError> {
        if !self.sandboxes.contains_key(&id.pod) {
            return Err(RuntimeError::Engine);
        }
        // Remove earlier attempts that have exited. The kubelet's garbage collection also keeps
        // only one.
        let older = ContainerId { attempt: 0, ..id.clone() }..id.clone();
        let dead: Vec<_> =
            self.containers.range(older).filter(|(_, one)| one.exit.is_some()).map(|(id, _)| id.clone()).collect();
        for id in dead {
            self.containers.remove(&id);
        }
        self.containers.insert(id, Container { node, init, cause, starting: None, process: None, exit: None });
        Ok(())
    }

    fn start(&mut self, asked: Incarnation, cause: Cause, id: &ContainerId) -> Result<(), RuntimeError> {
        let (_, sandbox) = self.sandboxes.get(&id.pod).ok_or(RuntimeError::Engine)?;
        let container =
            self.containers.get_mut(id).filter(|container| container.process.is_none()).ok_or(RuntimeError::Engine)?;
        let behaviour = runtime::payload_behaviour(
            &mut self.workloads,
            &mut self.service_times,
            &self.specs,
            &sandbox.identity,
            sandbox.ip,
            id,
            container.init,
        );
        self.started += 1;
        let limits = self.specs.limits(&sandbox.identity, id.index);
        let mut group = None;
        if limits != CgroupLimits::default() {
            match self.groups.as_ref().map(|groups| groups.group(&self.started.to_string(), limits)) {
                Some(Ok(made)) => group = Some(made),
                Some(Err(error)) => self.without_limits = Some(error.to_string()),
                None => self.without_limits = Some(cgroup::why_unusable().to_owned()),
            }
        }
        let mut child = children::command(&self.program, "payload")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .process_group(0)
            .spawn()
            .map_err(|_| RuntimeError::Engine)?;
        if let Some(group) = &group {
            // The limits must apply before the payload receives its behaviour and starts to work.
            if group.add(child.id().cast_signed()).is_err() {
                // An error means that the process has already ended.
                let _ = child.kill();
                let _ = child.wait();
                return Err(RuntimeError::Engine);
            }
        }
        let mut orders = child.stdin.take().expect("the payload's input is piped");
        let mut line = serde_json::to_vec(&behaviour).expect("a behaviour can be encoded");
        line.push(b'\n');
        // If the payload has already ended, the thread below reports it.
        let _ = orders.write_all(&line);
        let output = child.stdout.take().expect("the payload's output is piped");
        let pid = Pid::from_raw(child.id().cast_signed());
        (container.starting, container.cause) = (Some(asked), cause);
        container.process = Some(Process { child, orders: Some(orders), started_at: self.clock.now(), group });
        let (notices, id) = (self.notices.clone(), id.clone());
        threads::spawn(move || {
            let mut line = String::new();
            if BufReader::new(output).read_line(&mut line).is_ok() && line == RUNNING {
                notices(RuntimeNotice::Running(id.clone()));
            }
            // An error means that the main thread has already killed and reaped the process.
            let _ = waitid(Id::Pid(pid), WaitPidFlag::WEXITED | WaitPidFlag::WNOWAIT);
            notices(RuntimeNotice::Ended(id));
        });
        Ok(())
    }

    fn stop(&mut self, cause: Cause, id: &ContainerId, grace: clustersim_base::Duration) -> Option<ContainerEvent> {
        let now = self.clock.now();
        let container = self.containers.get_mut(id);
        let Some(container) = container.filter(|container| container.process.is_some() && container.exit.is_none())
        else {
            let known = self.containers.get(id).and_then(|container| container.exit);
            let exit = known.unwrap_or(Exit { code: KILLED, oom_killed: false, at: now });
            return Some(ContainerEvent::Exited { container: id.clone(), exit });
        };
        container.cause = cause;
        if let Some(process) = &container.process {
            process.signal(Signal::SIGTERM);
        }
        let (notices, id) = (self.notices.clone(), id.clone());
        threads::spawn(move || {
            threads::pause(Span::from_nanos(grace.nanos()));
            notices(RuntimeNotice::GraceOver(id));
        });
        None
    }

    /// Reaps a process that has ended and returns its exit. Returns `None` if that has already been
    /// done.
    fn reap(&mut self, id: &ContainerId) -> Option<Answer> {
        let now = self.clock.now();
        let container = self.containers.get_mut(id)?;
        let process = container.process.as_mut().filter(|_| container.exit.is_none())?;
        process.orders = None;
        let status = process.child.wait().ok()?;
        let code = status.code().unwrap_or_else(|| 128 + status.signal().unwrap_or_default());
        let oom_killed = code == KILLED && process.group.take().is_some_and(|group| group.out_of_memory());
        let exit = Exit { code, oom_killed, at: now };
        container.exit = Some(exit);
        let event = ContainerEvent::Exited { container: id.clone(), exit };
        Some(Answer { node: container.node, asked: None, cause: container.cause, event })
    }

    fn signal(&self, id: &ContainerId, signal: Signal) {
        let running = self.containers.get(id).filter(|container| container.exit.is_none());
        if let Some(process) = running.and_then(|container| container.process.as_ref()) {
            process.signal(signal);
        }
    }

    /// Kills containers, reaps their processes and removes them. Their exits are not reported.
    fn kill(&mut self, which: impl Fn(&ContainerId, &Container) -> bool) {
        let gone: Vec<_> =
            self.containers.iter().filter(|(id, container)| which(id, container)).map(|(id, _)| id.clone()).collect();
        for id in gone {
            self.signal(&id, Signal::SIGKILL);
            self.reap(&id);
            self.containers.remove(&id);
        }
    }
}

impl Runtime for ProcessRuntime {
    fn set_clock(&mut self, clock: MonotonicClock) {
        self.clock = clock;
    }

    fn request(&mut self, node: NodeId, asked: Incarnation, cause: Cause, op: ContainerOp, answers: &mut Vec<Answer>) {
        let answer = |event| Answer { node, asked: Some(asked), cause, event };
        match op {
            ContainerOp::List => answers.push(answer(self.list(node))),
            // What real containers use is not measured, so real runs have no evictions.
            ContainerOp::Usage => {
                answers.push(answer(ContainerEvent::Usage { usage: Default::default(), disk: Default::default() }))
            }
            // Real runs refuse the step that resizes pods.
            ContainerOp::Resize { .. } => {}
            // The payload has no other programs, so a hook only takes the time of its `sleep`.
            ContainerOp::Hook { container, hook } => {
                answers.push(answer(ContainerEvent::HookEnded { container, hook, success: true }))
            }
            ContainerOp::RemoveImages { .. } => answers.push(answer(ContainerEvent::ImagesRemoved(Default::default()))),
            ContainerOp::Pull { image, .. } => {
                let result = Ok(self.plan.images.size(&image));
                answers.push(answer(ContainerEvent::Pulled { image, result }));
            }
            ContainerOp::RunSandbox { pod, identity } => {
                let result = self.run_sandbox(node, &pod, identity);
                answers.push(answer(ContainerEvent::SandboxRunning { pod, result }));
            }
            ContainerOp::Create { container, from: NewContainer { init, .. } } => {
                let result = self.create(node, cause, container.clone(), init);
                answers.push(answer(ContainerEvent::Created { container, result }));
            }
            ContainerOp::Start { container } => {
                if let Err(error) = self.start(asked, cause, &container) {
                    answers.push(answer(ContainerEvent::Started { container, result: Err(error) }));
                }
            }
            ContainerOp::Stop { container, grace } => answers.extend(self.stop(cause, &container, grace).map(answer)),
            ContainerOp::Remove { container } => {
                if self
                    .containers
                    .get(&container)
                    .is_none_or(|present| present.process.is_none() || present.exit.is_some())
                {
                    self.containers.remove(&container);
                }
                answers.push(answer(ContainerEvent::Removed { container }));
            }
            ContainerOp::StopSandbox { pod } => {
                let running = self
                    .containers
                    .iter()
                    .filter(|(id, one)| id.pod == pod && one.process.is_some() && one.exit.is_none());
                let running: Vec<_> = running.map(|(id, _)| id.clone()).collect();
                for id in running {
                    self.signal(&id, Signal::SIGKILL);
                    answers.extend(self.reap(&id));
                }
                self.sandboxes.remove(&pod);
                answers.push(answer(ContainerEvent::SandboxStopped { pod }));
            }
            ContainerOp::Probe { container, probe, timeout, .. } => {
                let ip = self.sandboxes.get(&container.pod).map(|(_, sandbox)| sandbox.ip);
                let notices = self.notices.clone();
                threads::spawn(move || {
                    let port = HEALTH_PORT + container.index;
                    let success =
                        ip.is_some_and(|ip| http::healthy(ip, port, "/healthz", Span::from_nanos(timeout.nanos())));
                    // The result is valid only at this moment, because a real program can change
                    // its state at any time.
                    let event =
                        ContainerEvent::Probed { container, probe, success, holds_until: Time::ZERO, hindrance: None };
                    notices(RuntimeNotice::Answer(Answer { node, asked: Some(asked), cause, event }));
                });
            }
        }
    }

    fn notice(&mut self, notice: RuntimeNotice, answers: &mut Vec<Answer>) {
        match notice {
            RuntimeNotice::Answer(answer) => answers.push(answer),
            RuntimeNotice::Running(id) => {
                let Some(container) = self.containers.get_mut(&id) else { return };
                let Some(asked) = container.starting.take() else { return };
                let event = ContainerEvent::Started { container: id, result: Ok(()) };
                answers.push(Answer { node: container.node, asked: Some(asked), cause: container.cause, event });
            }
            RuntimeNotice::Ended(id) => {
                if let Some(container) = self.containers.get_mut(&id)
                    && let Some(asked) = container.starting.take()
                {
                    let event = ContainerEvent::Started { container: id.clone(), result: Err(RuntimeError::Engine) };
                    answers.push(Answer { node: container.node, asked: Some(asked), cause: container.cause, event });
                }
                answers.extend(self.reap(&id));
            }
            RuntimeNotice::GraceOver(id) => self.signal(&id, Signal::SIGKILL),
        }
    }

    fn lose(&mut self, node: NodeId) {
        self.kill(|_, container| container.node == node);
        self.sandboxes.retain(|_, (on, _)| *on != node);
    }

    fn freeze(&mut self, node: NodeId, frozen: bool) {
        let signal = if frozen { Signal::SIGSTOP } else { Signal::SIGCONT };
        for id in self.containers.iter().filter(|(_, container)| container.node == node).map(|(id, _)| id) {
            self.signal(id, signal);
        }
    }

    fn crash(&mut self, namespace: &Name, workload: &Name, count: Option<u64>, order: &str, cause: Cause) {
        let runs = |container: &Container| container.process.is_some() && container.exit.is_none() && !container.init;
        let running = self.containers.iter().filter(|(_, one)| runs(one)).map(|(id, _)| id);
        let crashing = runtime::containers_to_crash(
            running,
            |pod| Some(&self.sandboxes.get(pod)?.1.identity),
            namespace,
            workload,
            count,
        );
        for id in crashing {
            let Some(container) = self.containers.get_mut(&id) else { continue };
            container.cause = cause;
            let Some(process) = &mut container.process else { continue };
            // Without a memory limit, nothing would stop the payload. Kill it, as the kernel would
            // at the limit.
            if order == EXHAUST && process.group.is_none() {
                process.signal(Signal::SIGKILL);
            } else if let Some(orders) = &mut process.orders {
                let _ = writeln!(orders, "{order}");
            }
        }
    }

    fn shortcomings(&self) -> Vec<String> {
        Vec::from_iter(self.without_limits.iter().map(|why| format!("{}: {why}", runtime::WITHOUT_LIMITS)))
    }

    fn stats(&mut self) -> Vec<ContainerStats> {
        let used = |(id, container): (&ContainerId, &Container)| {
            let process = container.process.as_ref().filter(|_| container.exit.is_none())?;
            used(id, Path::new("/proc").join(process.child.id().to_string()).as_path())
        };
        self.containers.iter().filter_map(used).collect()
    }

    fn end(&mut self) {
        self.kill(|_, _| true);
        self.sandboxes.clear();
    }
}

/// Clock ticks per second in `/proc`. The value is the same on every architecture (USER_HZ,
/// `proc(5)`).
const TICKS: u64 = 100;

/// Reads the resource usage of a process from its folder in `/proc`: CPU time in user and kernel
/// mode, and memory that is not backed by files. Returns `None` if the process has ended.
fn used(container: &ContainerId, folder: &Path) -> Option<ContainerStats> {
    let stat = std::fs::read_to_string(folder.join("stat")).ok()?;
    // The name in brackets may itself contain spaces and brackets. The first field after it is
    // number 3.
    let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().collect();
    let ticks = |field: usize| fields.get(field - 3)?.parse::<u64>().ok();
    let cpu = Duration::from_nanos((ticks(14)? + ticks(15)?) * (1_000_000_000 / TICKS));
    let memory_bytes = first_number(&std::fs::read_to_string(folder.join("status")).ok()?, "RssAnon:") * 1024;
    Some(ContainerStats { container: container.clone(), cpu, memory_bytes })
}

impl Drop for ProcessRuntime {
    fn drop(&mut self) {
        self.end();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resource_usage_is_read_even_if_the_name_contains_brackets() {
        let folder = tempfile::tempdir().expect("a temporary folder can be created");
        let container = ContainerId { pod: "web".into(), index: 0, attempt: 0 };
        assert_eq!(used(&container, folder.path()), None, "the process has ended");
        let stat = "4711 (a name) S 3) S 1 4711 4711 0 -1 4194304 900 0 0 0 12 3 7 9 20 0 4 0 8899\n";
        std::fs::write(folder.path().join("stat"), stat).expect("the kernel's file can be written");
        std::fs::write(folder.path().join("status"), "VmRSS:\t9000 kB\nRssAnon:\t    2048 kB\n")
            .expect("the kernel's file can be written");
        let expected =
            ContainerStats { container: container.clone(), cpu: Duration::from_millis(150), memory_bytes: 2 << 20 };
        assert_eq!(used(&container, folder.path()), Some(expected));
    }
}
