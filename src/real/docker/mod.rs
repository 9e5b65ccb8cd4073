//! The `docker` runtime, which uses the Docker Engine API. A pod consists of a sandbox container
//! and the pod's own containers. The sandbox has a network namespace on the run's bridge. It
//! publishes the pod's ports on the pod's address in 127.0.0.0/8. The other containers join its
//! namespace, which has no default route ([`routes`]).
//!
//! A container with the image `payload` runs the payload from an [`image`] that contains this
//! program. Any other image is used as it is, and is pulled if it is missing. CPU and memory limits
//! are those of the manifest. Probes are also those of the manifest (HTTP, TCP or exec), but a
//! payload is always probed at its health port. Requests to the pod go to its first app container
//! that runs the payload or has a container port.
//!
//! The supervisor keeps the standard input of each payload and sandbox open. When the supervisor
//! ends, Docker closes the input and the container exits. Containers of other images keep running
//! until they are removed. No container has a restart policy. The next run and `sim validate
//! --clean` find leftover containers by their labels ([`engine`]). Pulled images are not removed,
//! because other programs may use them by now.
//!
//! Requests run concurrently, as in a kubelet, each in a thread. Exits are reported by Docker's
//! `wait` request, and out-of-memory kills by its events.
//!
//! Not supported: volumes, environment and commands in the manifest (the image's own are used), and
//! private registries.
//!
//! Invariant: each started container has exactly one exit, unless its node loses power.

mod client;
pub mod engine;
pub mod image;
mod probe;
mod relay;
pub(crate) mod routes;
mod sandboxes;
mod stats;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard};

use clustersim_base::random::Seed;
use clustersim_base::{Cause, Incarnation, Name, Stream, Time};
use clustersim_objects::Uid;
use clustersim_objects::pod::PodIp;
use clustersim_protocol::wire::NodeId;
use clustersim_protocol::wire::container::{
    ContainerEvent, ContainerId, ContainerInfo, ContainerOp, Exit, NewContainer, RuntimeError, SandboxInfo,
};
use clustersim_simulator::engine::plan::{Images, Plan};
use clustersim_simulator::models::container_engine::KILLED;
use clustersim_simulator::models::workload::Workloads;
use serde_json::{Map, Value, json};

use self::client::{Body, DockerClient, Error};
use self::engine::{CONTAINERS, DockerEngine, Features, Labels, RUN, elements};
use self::relay::Relay;
use super::addresses::Addresses;
use super::cgroup::{CgroupLimits, PERIOD_MICROS};
use super::clock::MonotonicClock;
use super::payload::{EXHAUST, PAYLOAD};
use super::runtime::{self, Answer, ContainerStats, Notices, Runtime, RuntimeNotice, Specs};
use super::threads;

/// The repository for the payload's images. The tag is the run's name.
const REPOSITORY: &str = "clustersim-payload";
/// Maximum number of processes and threads of a payload (our choice). This is far more than its
/// requests need and far less than a machine supports.
const PIDS_MAX: i64 = 512;

const ONLY_MAIN_PROCESS: &str =
    "a freeze stopped only the main process of each container: the engine has no control groups";

struct Sandbox {
    node: NodeId,
    info: SandboxInfo,
    /// The container's name in Docker.
    name: String,
    /// The standard input of a running sandbox, which exits when this is dropped.
    input: Option<Arc<UnixStream>>,
    relays: Vec<Relay>,
}

struct Container {
    node: NodeId,
    name: String,
    init: bool,
    /// Whether the container runs the payload.
    payload: bool,
    cause: Cause,
    started_at: Option<Time>,
    exit: Option<Exit>,
    /// The standard input of a running payload. `None` for other images.
    orders: Option<Arc<UnixStream>>,
}

impl Container {
    fn runs(&self) -> bool {
        self.started_at.is_some() && self.exit.is_none()
    }
}

struct State {
    clock: MonotonicClock,
    sandboxes: BTreeMap<Uid, Sandbox>,
    containers: BTreeMap<ContainerId, Container>,
    /// Docker names of the containers in which the kernel has killed a process because of the
    /// memory limit.
    out_of_memory: BTreeSet<String>,
    next_address: BTreeMap<NodeId, u32>,
    workloads: Workloads,
    service_times: Stream,
    made: u64,
    shortcomings: BTreeSet<String>,
    has_refused: bool,
    over: bool,
}

/// State that all tasks share.
struct Shared {
    docker: DockerClient,
    features: Features,
    labels: Labels,
    addresses: Addresses,
    images: Images,
    specs: Specs,
    notices: Notices,
    state: Mutex<State>,
}

/// Runs the containers of all nodes in Docker. Everything that the run has created there is removed
/// when this value is dropped.
pub struct DockerRuntime {
    engine: DockerEngine,
    shared: Arc<Shared>,
}

/// Whether containers of this image run the payload.
fn is_payload(image: &str) -> bool {
    image.split(':').next() == Some(PAYLOAD)
}

/// Splits an image reference into the name and the tag or digest, as Docker's pull request expects
/// them. The default tag is `latest`.
fn name_and_tag(image: &str) -> (&str, &str) {
    let by_tag = || image.rsplit_once(':').filter(|(_, tag)| !tag.contains('/'));
    image.split_once('@').or_else(by_tag).unwrap_or((image, "latest"))
}

impl DockerRuntime {
    /// Imports the payload's image and creates the run's network. `program` is the `sim` that runs
    /// as the payload.
    pub fn new(
        engine: DockerEngine,
        program: &Path,
        labels: Labels,
        plan: &Plan,
        clock: MonotonicClock,
        addresses: Addresses,
        notices: Notices,
    ) -> io::Result<DockerRuntime> {
        let seed = Seed(plan.seed);
        let state = State {
            clock,
            sandboxes: BTreeMap::new(),
            containers: BTreeMap::new(),
            out_of_memory: BTreeSet::new(),
            next_address: BTreeMap::new(),
            workloads: Workloads::new(seed, plan.behaviours.clone()),
            service_times: seed.stream("requests served"),
            made: 0,
            shortcomings: BTreeSet::new(),
            has_refused: false,
            over: false,
        };
        let shared = Arc::new(Shared {
            docker: engine.docker.clone(),
            features: engine.features()?,
            labels: labels.clone(),
            addresses,
            images: plan.images.clone(),
            specs: Specs::from_plan(plan),
            notices,
            state: Mutex::new(state),
        });
        let runtime = DockerRuntime { engine, shared };
        let maps = std::fs::read_to_string("/proc/self/maps")?;
        runtime.engine.load(REPOSITORY, &labels.run, &image::rootfs(program, &maps)?, &labels)?;
        runtime.engine.make_network(&runtime.shared.network(), &labels)?;
        runtime.shared.flush_image();
        runtime.task(|shared| shared.watch_memory());
        Ok(runtime)
    }

    fn task(&self, work: impl FnOnce(Arc<Shared>) + Send + 'static) {
        let shared = Arc::clone(&self.shared);
        threads::spawn(move || work(shared));
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no task panics while it holds this lock")
    }

    fn network(&self) -> String {
        format!("clustersim-{}", self.labels.run)
    }

    fn image(&self) -> String {
        format!("{REPOSITORY}:{}", self.labels.run)
    }

    fn answer(&self, node: NodeId, asked: Incarnation, cause: Cause, event: ContainerEvent) {
        (self.notices)(RuntimeNotice::Answer(Answer { node, asked: Some(asked), cause, event }));
    }

    /// Returns a container name that is unique within the run.
    fn name(&self, what: &str) -> String {
        let mut state = self.lock();
        state.made += 1;
        format!("clustersim-{}-{}-{what}", self.labels.run, state.made)
    }

    /// The first container of a new image waits until that is written to disk. This keeps the wait
    /// out of the run. If it fails, the first pod reports the reason.
    fn flush_image(&self) {
        let name = self.name("first");
        if self.make(&name, &self.image(), json!({ "NetworkMode": "none" })).is_ok() {
            self.remove(&name);
        }
    }

    /// Records the containers in which the kernel kills a process because of the memory limit.
    /// Docker's `inspect` does not always report this.
    fn watch_memory(&self) {
        let labels = self.labels.all().map(|(key, value)| format!("{key}={value}"));
        let filters = json!({ "label": labels, "event": ["oom"] }).to_string();
        // If the stream fails, `inspect` still reports most kills.
        let _ = self.docker.stream("GET", "/events", &[("filters", &filters)], Body::Empty, &mut |event| {
            self.lock().out_of_memory.extend(event["Actor"]["Attributes"]["name"].as_str().map(str::to_owned));
        });
    }

    fn list(&self, node: NodeId) -> ContainerEvent {
        // Containers may have been removed from Docker by others, so ask Docker which ones exist.
        // The kubelet does the same.
        let listed = engine::list(&self.docker, CONTAINERS, &format!("{RUN}={}", self.labels.run));
        let present: Option<BTreeSet<&str>> = listed.as_ref().ok().map(|list| {
            let names = elements(list).flat_map(|one| elements(&one["Names"]));
            names.filter_map(|name| Some(name.as_str()?.trim_start_matches('/'))).collect()
        });
        let mut images = Vec::new();
        for image in &self.images.preloaded {
            // The payload's image exists under a name of the run's own, so there is no need to look
            // for it.
            if is_payload(image) || self.image_size(image).is_some() {
                images.push((image.clone(), self.images.size(image)));
            }
        }
        let there = |name: &str| present.as_ref().is_none_or(|present| present.contains(name));
        let state = self.lock();
        let info = |(id, container): (&ContainerId, &Container)| ContainerInfo {
            container: id.clone(),
            started_at: container.started_at,
            exit: container.exit,
        };
        ContainerEvent::Listed {
            sandboxes: state
                .sandboxes
                .values()
                .filter(|one| one.node == node && there(&one.name))
                .map(|one| one.info.clone())
                .collect(),
            containers: state
                .containers
                .iter()
                .filter(|(_, one)| one.node == node && there(&one.name))
                .map(info)
                .collect(),
            images,
        }
    }

    /// Returns the size of an image in bytes, or `None` if Docker doesn't have it.
    fn image_size(&self, image: &str) -> Option<u64> {
        Some(self.docker.get(&format!("/images/{image}/json"), &[]).ok()?["Size"].as_u64().unwrap_or_default())
    }

    fn pull(&self, image: &Name) -> Result<u64, RuntimeError> {
        if is_payload(image) {
            return Ok(self.images.size(image));
        }
        if let Some(size) = self.image_size(image) {
            return Ok(size);
        }
        let (name, tag) = name_and_tag(image);
        match self.docker.stream("POST", "/images/create", &[("fromImage", name), ("tag", tag)], Body::Empty, &mut drop)
        {
            Ok(()) => self.image_size(image).ok_or(RuntimeError::ImageNotFound),
            Err(Error::Status(404, _)) => Err(RuntimeError::ImageNotFound),
            Err(error) => {
                let unknown = ["not found", "does not exist"].iter().any(|words| error.to_string().contains(words));
                Err(if unknown { RuntimeError::ImageNotFound } else { RuntimeError::RegistryUnavailable })
            }
        }
    }

    /// Creates a container. `host` is a part of its HostConfig. Bound ports are exposed.
    fn make(&self, name: &str, image: &str, mut host: Value) -> Result<(), RuntimeError> {
        let ours = image == self.image();
        host["RestartPolicy"] = json!({ "Name": "no" });
        host["LogConfig"] = json!({ "Type": "none" });
        // The payload must be process 1, even if the engine adds an init process by default.
        host["Init"] = json!(false);
        host["PidsLimit"] = json!((ours && self.features.has_cgroups).then_some(PIDS_MAX));
        let exposed = |ports: &Map<String, Value>| Value::from_iter(ports.keys().map(|port| (port, json!({}))));
        let body = json!({
            "Image": image,
            "Labels": Value::from_iter(self.labels.all()),
            "ExposedPorts": host["PortBindings"].as_object().map(exposed),
            // Docker closes the input when the supervisor ends. The payload then exits.
            "OpenStdin": ours,
            "StdinOnce": ours,
            "AttachStdin": ours,
            "HostConfig": host,
        });
        let made = self.docker.call("POST", "/containers/create", &[("name", name)], Body::Json(body));
        made.map(drop).map_err(|error| self.refused(name, "create", &error))
    }

    /// Keeps the engine's first reason. The kubelet only learns that the request has failed.
    fn refused(&self, name: &str, action: &str, error: &Error) -> RuntimeError {
        let mut state = self.lock();
        // A fault or a deletion may have removed the container meanwhile.
        let mut names = state.sandboxes.values().map(|it| &it.name).chain(state.containers.values().map(|it| &it.name));
        let is_gone = !names.any(|known| known == name) && action != "create";
        if !is_gone && !std::mem::replace(&mut state.has_refused, true) {
            state.shortcomings.insert(format!("the engine could not {action} a container: {error}"));
        }
        RuntimeError::Engine
    }

    /// Asks Docker to `start`, `stop`, `kill`, `pause` or `unpause` a container.
    fn act(&self, name: &str, action: &str, query: &[(&str, &str)]) -> Result<(), RuntimeError> {
        let done = self.docker.call("POST", &format!("/containers/{name}/{action}"), query, Body::Empty);
        done.map(drop)
            .map_err(|error| if action == "start" { self.refused(name, action, &error) } else { RuntimeError::Engine })
    }

    fn remove(&self, name: &str) {
        // An error usually means that the container no longer exists.
        let _ = engine::remove_container(&self.docker, name);
    }

    fn kill(&self, name: &str) {
        // An error usually means that the container has already exited.
        let _ = self.act(name, "kill", &[("signal", "KILL")]);
    }

    /// Starts a container and writes `first` to its standard input, which is returned.
    fn start_attached(&self, name: &str, first: &str) -> Result<Arc<UnixStream>, RuntimeError> {
        let input = self.docker.attach(name).map_err(|error| self.refused(name, "attach to", &error))?;
        self.act(name, "start", &[])?;
        // If this fails, the container has already exited.
        let _ = (&*input).write_all(first.as_bytes());
        Ok(input)
    }

    fn create(
        &self,
        node: NodeId,
        cause: Cause,
        id: &ContainerId,
        image: &Name,
        init: bool,
    ) -> Result<(), RuntimeError> {
        let name = self.name(&format!("container-{}-{}", id.index, id.attempt));
        let (holder, mut limits, older) = {
            let mut state = self.lock();
            let sandbox = state.sandboxes.get(&id.pod).ok_or(RuntimeError::Engine)?;
            let (holder, limits) = (sandbox.name.clone(), self.specs.limits(&sandbox.info.identity, id.index));
            // Remove earlier attempts that have exited. The kubelet's garbage collection also keeps
            // only one.
            let older = ContainerId { attempt: 0, ..id.clone() }..id.clone();
            let dead: Vec<_> =
                state.containers.range(older).filter(|(_, one)| !one.runs()).map(|(id, _)| id.clone()).collect();
            let older: Vec<_> = dead.iter().filter_map(|id| state.containers.remove(id)).map(|one| one.name).collect();
            (holder, limits, older)
        };
        for name in older {
            self.remove(&name);
        }
        if !self.features.has_cgroups && std::mem::take(&mut limits) != CgroupLimits::default() {
            self.lock().shortcomings.insert(format!("{}: the engine has no control groups", runtime::WITHOUT_LIMITS));
        }
        let host = json!({
            "NetworkMode": format!("container:{holder}"),
            // The kubelet sets the same fields. The alternative, NanoCpus, is rejected by Docker if
            // it exceeds the machine's number of CPUs.
            "CpuPeriod": limits.cpu_milli.map(|_| PERIOD_MICROS),
            "CpuQuota": limits.quota_micros(),
            "Memory": limits.memory_bytes,
            // The limit for memory and swap together. Docker's default is twice the memory limit.
            "MemorySwap": limits.memory_bytes,
        });
        let payload = is_payload(image);
        let image = if payload { self.image() } else { image.to_string() };
        self.make(&name, &image, host)?;
        {
            let mut state = self.lock();
            if state.sandboxes.get(&id.pod).is_some_and(|sandbox| sandbox.name == holder) {
                let container =
                    Container { node, name, init, payload, cause, started_at: None, exit: None, orders: None };
                state.containers.insert(id.clone(), container);
                return Ok(());
            }
        }
        // The pod was stopped in the meantime, or its node has lost power.
        self.remove(&name);
        Err(RuntimeError::Engine)
    }

    fn start(self: &Arc<Shared>, cause: Cause, id: &ContainerId) -> Result<(), RuntimeError> {
        let (name, behaviour, payload) = {
            let mut state = self.lock();
            let State { workloads, service_times, sandboxes, containers, .. } = &mut *state;
            let sandbox = sandboxes.get(&id.pod).ok_or(RuntimeError::Engine)?;
            let container =
                containers.get_mut(id).filter(|one| one.started_at.is_none()).ok_or(RuntimeError::Engine)?;
            container.cause = cause;
            let identity = &sandbox.info.identity;
            // The payload listens on all addresses of the pod's network namespace.
            let ip = PodIp(0);
            (
                container.name.clone(),
                runtime::payload_behaviour(workloads, service_times, &self.specs, identity, ip, id, container.init),
                container.payload,
            )
        };
        let orders = if payload {
            let line = serde_json::to_string(&behaviour).expect("a behaviour can be encoded");
            let attached = self.start_attached(&name, &format!("{line}\n"))?;
            // The first probe follows at once, and must not overtake the payload. If that has
            // exited instead, the thread below reports it.
            let _ = client::await_output(&attached);
            Some(attached)
        } else {
            self.act(&name, "start", &[])?;
            None
        };
        let known = {
            let mut state = self.lock();
            let now = state.clock.now();
            let container = state.containers.get_mut(id).filter(|container| container.name == name);
            container.map(|container| (container.started_at, container.orders) = (Some(now), orders)).is_some()
        };
        if !known {
            // The node has lost power in the meantime.
            self.remove(&name);
            return Err(RuntimeError::Engine);
        }
        let (shared, id) = (Arc::clone(self), id.clone());
        threads::spawn(move || shared.report_exit(&id, &name));
        Ok(())
    }

    /// Waits until a container has ended and reports its exit, unless that has already been done.
    fn report_exit(&self, id: &ContainerId, name: &str) {
        let mut code = None;
        let _ = self.docker.stream("POST", &format!("/containers/{name}/wait"), &[], Body::Empty, &mut |answer| {
            code = answer["StatusCode"].as_i64();
        });
        // There is no code if Docker does not know the container any more, or does not answer.
        let code = code.unwrap_or(i64::from(KILLED));
        let inspected = self.docker.get(&format!("/containers/{name}/json"), &[]);
        let flagged = inspected.is_ok_and(|container| container["State"]["OOMKilled"] == true);
        let mut state = self.lock();
        let at = state.clock.now();
        let killed = (flagged || state.out_of_memory.contains(name)) && code == i64::from(KILLED);
        // The node has lost power, or another task has already reported the exit.
        let Some(container) = state.containers.get_mut(id).filter(|one| one.name == name && one.exit.is_none()) else {
            return;
        };
        let exit = Exit { code: code as i32, oom_killed: killed, at };
        (container.exit, container.orders) = (Some(exit), None);
        let event = ContainerEvent::Exited { container: id.clone(), exit };
        let answer = Answer { node: container.node, asked: None, cause: container.cause, event };
        drop(state);
        (self.notices)(RuntimeNotice::Answer(answer));
    }

    /// Stops a container. If it is not running, this returns its exit. Otherwise the exit is
    /// reported when the container has ended.
    fn stop(&self, cause: Cause, id: &ContainerId, grace: clustersim_base::Duration) -> Option<Exit> {
        let name = {
            let mut state = self.lock();
            let now = state.clock.now();
            let Some(container) = state.containers.get_mut(id).filter(|one| one.runs()) else {
                let known = state.containers.get(id).and_then(|one| one.exit);
                return Some(known.unwrap_or(Exit { code: KILLED, oom_killed: false, at: now }));
            };
            container.cause = cause;
            container.name.clone()
        };
        // Docker accepts only whole seconds.
        let seconds = i32::try_from(grace.nanos().div_ceil(1_000_000_000)).unwrap_or(i32::MAX);
        let _ = self.act(&name, "stop", &[("t", &seconds.to_string())]);
        None
    }
}

impl Runtime for DockerRuntime {
    fn set_clock(&mut self, clock: MonotonicClock) {
        self.shared.lock().clock = clock;
    }

    fn request(&mut self, node: NodeId, asked: Incarnation, cause: Cause, op: ContainerOp, _answers: &mut Vec<Answer>) {
        match op {
            // Only outside clients resize pods.
            ContainerOp::Resize { .. } => {}
            // The payload has no other programs, so a hook only takes the time of its `sleep`.
            ContainerOp::Hook { container, hook } => {
                self.shared.answer(node, asked, cause, ContainerEvent::HookEnded { container, hook, success: true })
            }
            // What real containers use is not measured, so real runs have no evictions.
            ContainerOp::Usage => {
                self.shared.answer(
                    node,
                    asked,
                    cause,
                    ContainerEvent::Usage { usage: Default::default(), disk: Default::default() },
                );
            }
            ContainerOp::List => self.task(move |shared| {
                let listed = shared.list(node);
                shared.answer(node, asked, cause, listed);
            }),
            // All nodes share the images of one engine, so none is removed.
            ContainerOp::RemoveImages { .. } => self.task(move |shared| {
                shared.answer(node, asked, cause, ContainerEvent::ImagesRemoved(Default::default()));
            }),
            ContainerOp::Pull { image, .. } => self.task(move |shared| {
                let result = shared.pull(&image);
                shared.answer(node, asked, cause, ContainerEvent::Pulled { image, result });
            }),
            ContainerOp::RunSandbox { pod, identity } => self.task(move |shared| {
                let result = shared.run_sandbox(node, &pod, identity);
                shared.answer(node, asked, cause, ContainerEvent::SandboxRunning { pod, result });
            }),
            ContainerOp::Create { container, from } => self.task(move |shared| {
                let NewContainer { image, init, .. } = from;
                let result = shared.create(node, cause, &container, &image, init);
                shared.answer(node, asked, cause, ContainerEvent::Created { container, result });
            }),
            ContainerOp::Start { container } => self.task(move |shared| {
                let result = shared.start(cause, &container);
                shared.answer(node, asked, cause, ContainerEvent::Started { container, result });
            }),
            ContainerOp::Stop { container, grace } => self.task(move |shared| {
                if let Some(exit) = shared.stop(cause, &container, grace) {
                    shared.answer(node, asked, cause, ContainerEvent::Exited { container, exit });
                }
            }),
            ContainerOp::Remove { container } => self.task(move |shared| {
                let name = {
                    let mut state = shared.lock();
                    let dead = state.containers.get(&container).is_some_and(|one| !one.runs());
                    dead.then(|| state.containers.remove(&container)).flatten().map(|one| one.name)
                };
                if let Some(name) = name {
                    shared.remove(&name);
                }
                shared.answer(node, asked, cause, ContainerEvent::Removed { container });
            }),
            ContainerOp::StopSandbox { pod } => self.task(move |shared| {
                shared.stop_sandbox(&pod);
                shared.answer(node, asked, cause, ContainerEvent::SandboxStopped { pod });
            }),
            ContainerOp::Probe { container, probe, timeout, .. } => {
                self.probe(node, asked, cause, container, probe, timeout)
            }
        }
    }

    fn notice(&mut self, notice: RuntimeNotice, answers: &mut Vec<Answer>) {
        if let RuntimeNotice::Answer(answer) = notice {
            answers.push(answer);
        }
    }

    fn lose(&mut self, node: NodeId) {
        // If a container is being created at this moment, its task will find that it is no longer
        // listed and remove it.
        let names: Vec<String> = {
            let mut state = self.shared.lock();
            let containers: Vec<Container> =
                state.containers.extract_if(.., |_, one| one.node == node).map(|(_, one)| one).collect();
            let sandboxes: Vec<Sandbox> =
                state.sandboxes.extract_if(.., |_, one| one.node == node).map(|(_, one)| one).collect();
            containers.into_iter().map(|one| one.name).chain(sandboxes.into_iter().map(|one| one.name)).collect()
        };
        for name in names {
            self.task(move |shared| shared.remove(&name));
        }
    }

    fn freeze(&mut self, node: NodeId, frozen: bool) {
        let names: Vec<String> = {
            let state = self.shared.lock();
            state.containers.values().filter(|one| one.node == node && one.runs()).map(|one| one.name.clone()).collect()
        };
        for name in names {
            self.task(move |shared| {
                // This fails if the container has exited in the meantime, which is harmless.
                let _ = if shared.features.has_cgroups {
                    shared.act(&name, if frozen { "pause" } else { "unpause" }, &[])
                } else {
                    shared.lock().shortcomings.insert(ONLY_MAIN_PROCESS.to_owned());
                    shared.act(&name, "kill", &[("signal", if frozen { "STOP" } else { "CONT" })])
                };
            });
        }
    }

    fn crash(&mut self, namespace: &Name, workload: &Name, count: Option<u64>, order: &str, cause: Cause) {
        let mut state = self.shared.lock();
        let State { sandboxes, containers, .. } = &mut *state;
        let running = containers.iter().filter(|(_, one)| one.runs() && !one.init).map(|(id, _)| id);
        let crashing = runtime::containers_to_crash(
            running,
            |pod| Some(&sandboxes.get(pod)?.info.identity),
            namespace,
            workload,
            count,
        );
        let mut killed = Vec::new();
        for id in crashing {
            let Some(container) = containers.get_mut(&id) else { continue };
            container.cause = cause;
            // Without a memory limit, nothing would stop the payload.
            let can_follow = order != EXHAUST || self.shared.features.has_cgroups;
            match container.orders.as_ref().filter(|_| can_follow) {
                // This fails if the container has exited in the meantime, which is harmless.
                Some(orders) => drop((&**orders).write_all(format!("{order}\n").as_bytes())),
                None => killed.push(container.name.clone()),
            }
        }
        drop(state);
        for name in killed {
            self.task(move |shared| shared.kill(&name));
        }
    }

    fn shortcomings(&self) -> Vec<String> {
        self.shared.lock().shortcomings.iter().cloned().collect()
    }

    fn stats(&mut self) -> Vec<ContainerStats> {
        self.ask_stats()
    }

    fn end(&mut self) {
        {
            let mut state = self.shared.lock();
            if std::mem::replace(&mut state.over, true) {
                return;
            }
            // From now on, no exits are reported.
            state.containers.clear();
            state.sandboxes.clear();
        }
        let pass =
            || self.engine.ours(Some(&self.shared.labels.run)).and_then(|found| self.engine.remove(&found, |_| true));
        // The second pass removes objects that were being created during the first one, and retries
        // failed removals. If it fails too, the user is warned.
        let _ = pass();
        if let Err(error) = pass() {
            eprintln!(
                "warning: not everything could be removed from Docker (sim validate --clean tries again): {error}"
            );
        }
    }
}

impl Drop for DockerRuntime {
    fn drop(&mut self) {
        self.end();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_image_reference_is_split_into_name_and_tag_or_digest() {
        assert_eq!(name_and_tag("web"), ("web", "latest"));
        assert_eq!(name_and_tag("host:5000/web"), ("host:5000/web", "latest"));
        assert_eq!(name_and_tag("host:5000/web:2"), ("host:5000/web", "2"));
        assert_eq!(name_and_tag("host:5000/web@sha256:0f"), ("host:5000/web", "sha256:0f"));
        assert_eq!(name_and_tag("web:2@sha256:0f"), ("web:2", "sha256:0f"));
    }
}
