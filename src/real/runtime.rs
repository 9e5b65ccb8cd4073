//! The interface of container runtimes for real runs. Its operations are those of CRI, for one node
//! at a time.
//!
//! The supervisor owns the runtime. Containers therefore keep running when a kubelet ends, as they
//! do with containerd. [`super::process`] and [`super::docker`] are the existing runtimes, and the
//! supervisor creates the one that the user has chosen.
//!
//! A runtime for containerd would be another module. `RunPodSandbox`, `CreateContainer` and the
//! other CRI calls correspond to the operations in [`ContainerOp`], and the event stream of CRI
//! reports exits. The module would have to make the pod's address reachable, because CRI leaves
//! that to a network plug-in.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use clustersim_base::{Cause, Duration, Incarnation, Name, Stream};
use clustersim_objects::pod::environment::Instance;
use clustersim_objects::pod::{Container, PodIp, PodSpec};
use clustersim_objects::{Shared, Uid};
use clustersim_protocol::wire::NodeId;
use clustersim_protocol::wire::container::{ContainerEvent, ContainerId, ContainerOp, PodIdentity, names};
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::models::workload::{Role, Workloads};

use super::cgroup::CgroupLimits;
use super::clock::MonotonicClock;
use super::payload::PayloadBehaviour;

/// The beginning of the shortcoming of a runtime that can't apply the manifest's limits.
pub const WITHOUT_LIMITS: &str = "containers ran without their limits for CPU and memory";

/// The container runtime that a run uses.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub enum RuntimeKind {
    #[default]
    Process,
    /// The Docker Engine that listens on this socket.
    Docker(PathBuf),
}

impl RuntimeKind {
    pub fn name(&self) -> &'static str {
        match self {
            RuntimeKind::Process => "process",
            RuntimeKind::Docker(_) => "docker",
        }
    }
}

/// The pod spec of each workload. Runtimes need its limits and probes, which are not part of a
/// [`ContainerOp`].
#[derive(Clone, Debug, Default)]
pub struct Specs(BTreeMap<(Name, Name), Shared<PodSpec>>);

impl Specs {
    /// Collects the specs from all manifests that the plan applies. If two manifests have the same
    /// name, the later one is used.
    pub fn from_plan(plan: &Plan) -> Specs {
        let mut specs = BTreeMap::new();
        for object in plan.manifests() {
            let Some(spec) = object.pod_spec().cloned() else { continue };
            let meta = object.meta();
            specs.insert((meta.namespace.clone(), meta.name.clone()), spec);
        }
        Specs(specs)
    }

    pub fn get(&self, identity: &PodIdentity) -> Option<Shared<PodSpec>> {
        names(&identity.workload).find_map(|name| self.0.get(&(identity.namespace.clone(), Name::new(name)))).cloned()
    }

    /// Returns a container by its index in the pod. Init containers come first.
    pub fn container(&self, identity: &PodIdentity, index: u16) -> Option<Container> {
        let spec = self.get(identity)?;
        spec.init_containers.iter().chain(&spec.containers).nth(usize::from(index)).cloned()
    }

    /// Whether each app container of a workload has a memory limit.
    pub fn all_limit_memory(&self, namespace: &Name, workload: &Name) -> bool {
        let spec = self.0.get(&(namespace.clone(), workload.clone()));
        spec.is_some_and(|spec| {
            spec.containers.iter().all(|container| container.resources.limits.contains_key("memory"))
        })
    }

    pub fn limits(&self, identity: &PodIdentity, index: u16) -> CgroupLimits {
        let limits = self.container(identity, index).map(|container| container.resources.limits).unwrap_or_default();
        let limit = |resource: &str| limits.get(resource).copied();
        CgroupLimits {
            cpu_milli: limit("cpu").and_then(|quantity| u64::try_from(quantity.milli_value()).ok()),
            memory_bytes: limit("memory").and_then(|quantity| u64::try_from(quantity.value()).ok()),
        }
    }
}

/// Number of service times that a payload receives. It uses them in turn.
const SERVICE_TIMES: usize = 64;

/// Returns how the payload of a container behaves. `ip` is the address on which it listens.
/// `service_times` is the random stream for the durations of its requests.
pub fn payload_behaviour(
    workloads: &mut Workloads,
    service_times: &mut Stream,
    specs: &Specs,
    identity: &PodIdentity,
    ip: PodIp,
    id: &ContainerId,
    init: bool,
) -> PayloadBehaviour {
    let container = specs.container(identity, id.index).unwrap_or_default();
    let name =
        workloads.behaviour(&identity.namespace, &identity.workload).entry(&container.name, &container.image).clone();
    let commands = specs.get(identity).and_then(|spec| spec.commands(&container, Instance::Example));
    let script = commands.map(|commands| workloads.script(identity, &name, init, commands));
    let drawn =
        workloads.life(identity, Role { index: id.index, name: &name, init, script: script.as_deref() }, id.attempt);
    PayloadBehaviour {
        ip: ip.0,
        index: id.index,
        ready_after: drawn.ready_after,
        exits_after: drawn.exits_after,
        stops_after: drawn.stops_after,
        service_times: (0..SERVICE_TIMES).map(|_| workloads.service_time(identity, &name, service_times)).collect(),
    }
}

/// Selects the containers of a workload that crash: `count` of them, in the order of their pods'
/// names, or all. `of` returns the identity of a pod.
pub fn containers_to_crash<'a>(
    running: impl Iterator<Item = &'a ContainerId>,
    of: impl Fn(&Uid) -> Option<&'a PodIdentity>,
    namespace: &Name,
    workload: &Name,
    count: Option<u64>,
) -> Vec<ContainerId> {
    let named = running.filter_map(|id| Some((of(&id.pod)?, id)));
    let of_it = named.filter(|(identity, _)| {
        identity.namespace == *namespace && names(&identity.workload).any(|name| name == workload.as_str())
    });
    let mut matching: Vec<(&Name, &ContainerId)> = of_it.map(|(identity, id)| (&identity.pod, id)).collect();
    matching.sort();
    let count = count.map_or(usize::MAX, |count| usize::try_from(count).unwrap_or(usize::MAX));
    matching.into_iter().take(count).map(|(_, id)| id.clone()).collect()
}

/// An event of the runtime for the kubelet of `node`. `asked` is the incarnation of the kubelet
/// that sent the request. It is `None` for an exit, which is sent to the kubelet's current
/// incarnation.
#[derive(Debug)]
pub struct Answer {
    pub node: NodeId,
    pub asked: Option<Incarnation>,
    pub cause: Cause,
    pub event: ContainerEvent,
}

/// A message from one of the runtime's own threads. The supervisor's main loop passes it to the
/// runtime, so that only one thread changes the runtime's state.
#[derive(Debug)]
pub enum RuntimeNotice {
    /// The process of a container has started.
    Running(ContainerId),
    /// The process of a container has ended and can be reaped.
    Ended(ContainerId),
    /// An event that can be passed on as it is.
    Answer(Answer),
    /// The grace period of a stopped container is over.
    GraceOver(ContainerId),
}

/// The resource usage of a container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContainerStats {
    pub container: ContainerId,
    /// CPU time since the container's start.
    pub cpu: Duration,
    /// Current memory usage in bytes.
    pub memory_bytes: u64,
}

/// The function by which the runtime's threads send notices.
pub type Notices = Arc<dyn Fn(RuntimeNotice) + Send + Sync>;

/// A container runtime for all nodes of a run.
pub trait Runtime {
    /// Sets the clock. The supervisor calls this when it knows the start of the run.
    fn set_clock(&mut self, clock: MonotonicClock);

    /// Carries out an operation for a kubelet. The result is added to `answers`, or a notice
    /// reports it later.
    fn request(&mut self, node: NodeId, asked: Incarnation, cause: Cause, op: ContainerOp, answers: &mut Vec<Answer>);

    /// Handles a message from one of the runtime's own threads.
    fn notice(&mut self, notice: RuntimeNotice, answers: &mut Vec<Answer>);

    /// The node loses power: its containers and sandboxes are removed, and their exits are not
    /// reported.
    fn lose(&mut self, node: NodeId);

    /// Pauses or resumes all containers of a node.
    fn freeze(&mut self, node: NodeId, frozen: bool);

    /// Crashes running containers of a workload: `count` of them, in the order of their pods'
    /// names, or all. A payload receives `order`, which is [`super::payload::exit_order`] or
    /// [`super::payload::EXHAUST`]. Any other program is killed.
    fn crash(&mut self, namespace: &Name, workload: &Name, count: Option<u64>, order: &str, cause: Cause);

    /// What the runtime could not do so far, as sentences for the user.
    fn shortcomings(&self) -> Vec<String>;

    /// Returns the resource usage of the running containers, sorted by container id. A container
    /// that ends in the meantime is omitted.
    fn stats(&mut self) -> Vec<ContainerStats>;

    /// Removes all containers and sandboxes.
    fn end(&mut self);
}
