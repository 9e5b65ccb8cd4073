//! The protocol between a kubelet and its container runtime: the verbs and events of the CRI
//! (kubernetes/cri-api, `pkg/apis/runtime/v1/api.proto`).

use std::sync::Arc;

use clustersim_base::{Duration, Name, SortedMap, SortedSet, Time};
use clustersim_objects::image_reference::is_named;
use clustersim_objects::images::StartFailure;
use clustersim_objects::pod::{Commands, PodIp, Surroundings, pull_secrets};
use clustersim_objects::{Key, Pod, Uid};
use clustersim_objects::{PodSpec, Shared};
use serde::{Deserialize, Serialize};

use crate::wire::hindrance::Hindrance;
use crate::wire::usage::Resource;

/// One run of a container of a pod. `index` counts the init containers first, then the app
/// containers. `attempt` counts the restarts.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct ContainerId {
    pub pod: Uid,
    pub index: u16,
    pub attempt: u32,
}

/// A kubelet's request to its container runtime.
///
/// Every verb is answered by exactly one [`ContainerEvent`] of the same name. The
/// answer is missing only if the runtime or the machine dies first, or if the kubelet's process
/// ends while the runtime is paused. Exits are also reported without a request.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum ContainerOp {
    /// Lists all containers and sandboxes on the machine. A kubelet sends this first.
    List,
    /// Pulls `image` unless it is already present.
    Pull {
        image: Name,
        puller: PullFor,
    },
    /// Creates the pod's sandbox and network, which gives the pod its IP address. `identity`
    /// selects the modelled behaviour of the pod's containers (`models/workload`).
    RunSandbox {
        pod: Uid,
        identity: PodIdentity,
    },
    Create {
        container: ContainerId,
        from: NewContainer,
    },
    Start {
        container: ContainerId,
    },
    /// Gives a running container the limits and requests of `to`.
    Resize {
        container: ContainerId,
        to: Box<NewContainer>,
    },
    /// Sends SIGTERM, then SIGKILL after `grace`. Answered when the container has exited.
    Stop {
        container: ContainerId,
        grace: Duration,
    },
    Remove {
        container: ContainerId,
    },
    StopSandbox {
        pod: Uid,
    },
    /// Runs a probe against a running container.
    Probe {
        container: ContainerId,
        probe: ProbeKind,
        timeout: Duration,
        /// Whether the container's server has to answer it: `httpGet` and `grpc`.
        is_request: bool,
    },
    /// Reads what each running container uses. The kubelet reads it from the kernel, so that a
    /// paused runtime does not matter.
    Usage,
    /// Removes unused images if the disk is fuller than the policy allows.
    RemoveImages {
        policy: ImageGc,
        in_use: SortedSet<Name>,
    },
    /// Runs a lifecycle hook with `exec` or `httpGet`. The kubelet has already waited for a `sleep`
    /// at the beginning of its command. A hook that never ends has no answer.
    Hook {
        container: ContainerId,
        hook: HookKind,
    },
}

/// The pod that needs an image, and its credentials.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct PullFor {
    pub pod: Key,
    /// When the pod was created.
    pub created: Time,
    /// The pod's `imagePullSecrets`.
    pub secrets: Vec<Name>,
    pub service_account: Name,
    /// How long the pull was in the kubelet's queue.
    pub waited: Duration,
}

impl PullFor {
    pub fn of(pod: &Pod) -> PullFor {
        let account = pod.spec.rest.get("serviceAccountName").and_then(|name| name.as_str());
        PullFor {
            pod: Key::pod(&pod.meta.namespace, &pod.meta.name),
            created: pod.meta.creation_timestamp.unwrap_or_default(),
            secrets: pull_secrets(&pod.spec.rest),
            service_account: Name::new(account.unwrap_or("default")),
            waited: Duration::ZERO,
        }
    }
}

/// The policy of image garbage collection.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ImageGc {
    /// Images are removed if they use this much of their disk.
    pub high_percent: u64,
    /// Removal stops at this use.
    pub low_percent: u64,
    /// Images that were pulled more recently are kept.
    pub minimum_age: Duration,
}

/// The result of [`ContainerOp::RemoveImages`].
#[derive(Clone, Default, PartialEq, Debug, Serialize, Deserialize)]
pub struct ImagesRemoved {
    /// Each image with the bytes that its removal freed.
    pub images: Vec<(Name, u64)>,
    /// The bytes that the policy wanted to free.
    pub wanted: u64,
    /// The bytes in use before the removal.
    pub used: u64,
    /// The size of the disk in bytes.
    pub capacity: u64,
}

/// What a container is created from.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct NewContainer {
    pub image: Name,
    /// Its name in the pod's specification. A modelled runtime needs this and the following fields;
    /// a real one ignores them.
    pub name: Name,
    /// Whether it is an init container that has to run to completion.
    pub init: bool,
    pub memory: MemoryRules,
    /// The most local storage that it may use, in bytes. `None`: no limit of its own.
    pub storage_limit: Option<u64>,
    /// The CPU limit in thousandths of a core. `None`: only the machine limits the container.
    #[serde(default)]
    pub cpu_milli: Option<u64>,
    /// The CPU request in thousandths of a core, by which containers share busy cores.
    #[serde(default)]
    pub cpu_request_milli: u64,
    #[serde(default)]
    pub commands: Option<Box<Commands>>,
    /// Stands for the `commands` of a default server, so that the runtime reads them only once.
    #[serde(default)]
    pub template: Option<Shared<PodSpec>>,
    /// It has `runAsNonRoot`, and the image decides its user.
    #[serde(default)]
    pub forbids_root: bool,
    /// In a served cluster, for its log and `kubectl exec`: its variables and files without the
    /// values of Secrets, and with them. The course of a run never depends on these values.
    #[serde(default)]
    pub surroundings: Option<[Arc<Surroundings>; 2]>,
}

/// What takes space on a machine's disk, apart from the files of containers.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct DiskUsage {
    /// The bytes of all images. 0 if their disk is unlimited.
    pub images: u64,
    /// The size of the disk for images in bytes. `None`: unlimited.
    pub image_capacity: Option<u64>,
    /// Whether the files of containers are on the same disk as the images.
    pub is_shared: bool,
    /// Something else has taken all space that was left.
    pub is_full: bool,
}

/// How much of each resource the containers of a machine use.
pub type ContainersUsage = SortedMap<Resource, SortedMap<ContainerId, u64>>;

/// How the kernel treats a container that uses much memory.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct MemoryRules {
    /// The most memory that it may use, in bytes. `None`: no limit of its own.
    pub limit: Option<u64>,
    /// -1000 to 1000. A container with a higher value is killed earlier when the machine has no
    /// memory left.
    pub oom_score_adj: i64,
}

/// Identifies a pod for the random draws of its behaviour: the n-th pod of its workload. Two
/// policies therefore meet the same pods, whatever the generated names are.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct PodIdentity {
    pub namespace: Name,
    pub pod: Name,
    /// The workload that the scenario's behaviour refers to: the deployment's name, or the pod's
    /// own name.
    pub workload: Name,
    /// Whether the pod uses the network of its node, and so needs no address.
    #[serde(default)]
    pub host_network: bool,
    #[serde(default)]
    pub volumes: Volumes,
    /// Whether its restart policy is `Always`, unlike that of a Job with its workload's name.
    #[serde(default)]
    pub always_restarts: bool,
}

/// What a kubelet must mount for a pod.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub enum Volumes {
    #[default]
    None,
    /// Only volumes without a PersistentVolumeClaim, such as the token of its ServiceAccount.
    Local,
    Claims,
}

impl Volumes {
    fn of(pod: &Pod) -> Volumes {
        if pod.claims().next().is_some() {
            Volumes::Claims
        } else if pod.spec.mounts_token() || !pod.spec.volumes.is_empty() {
            Volumes::Local
        } else {
            Volumes::None
        }
    }
}

impl PodIdentity {
    /// The identity of a pod. A workload in between, such as a Deployment's ReplicaSet, has the
    /// name of the one above it and the hash that its pods have as a label.
    pub fn of(pod: &Pod) -> PodIdentity {
        let meta = &pod.meta;
        let workload = match meta.controller() {
            None => meta.name.clone(),
            Some(owner) => {
                let hash = meta.label("pod-template-hash");
                let above = hash.and_then(|hash| owner.name.strip_suffix(hash.as_str())?.strip_suffix('-'));
                above.map_or_else(|| owner.name.clone(), Name::new)
            }
        };
        let host_network = pod.spec.host_network;
        PodIdentity {
            namespace: meta.namespace.clone(),
            pod: meta.name.clone(),
            workload,
            host_network,
            volumes: Volumes::of(pod),
            always_restarts: pod.spec.restart_policy() == clustersim_objects::pod::RestartPolicy::Always,
        }
    }
}

/// The names by which a scenario refers to a workload: its own, and that of the CronJob that
/// created it. Its Jobs are called `NAME-NUMBER`. The number is a Unix time in minutes.
pub fn names(workload: &str) -> impl Iterator<Item = &str> {
    let is_number = |suffix: &str| suffix.starts_with('-') && suffix.bytes().skip(1).all(|byte| byte.is_ascii_digit());
    let parts = workload.len().checked_sub("-12345678".len()).and_then(|at| workload.split_at_checked(at));
    std::iter::once(workload).chain(parts.filter(|(_, suffix)| is_number(suffix)).map(|(name, _)| name))
}

/// The name under which the behaviour of a workload describes a container: `CONTAINER@IMAGE` if
/// `entries` has that name, and otherwise the container's own. `*` stands for any container.
pub fn entry_name<'a>(mut entries: impl Iterator<Item = &'a Name>, container: &'a Name, image: &str) -> &'a Name {
    let is_meant = |(name, other): (&str, &str)| (*container == *name || name == "*") && is_named(image, other);
    entries.find(|entry| entry.split_once('@').is_some_and(is_meant)).unwrap_or(container)
}

/// The probes of a container, as in its pod's specification.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum ProbeKind {
    Liveness,
    Readiness,
    Startup,
}

impl ProbeKind {
    /// The container's probe of this kind.
    pub fn of(self, container: &clustersim_objects::Container) -> Option<&clustersim_objects::Probe> {
        match self {
            ProbeKind::Liveness => container.liveness_probe.as_ref(),
            ProbeKind::Readiness => container.readiness_probe.as_ref(),
            ProbeKind::Startup => container.startup_probe.as_ref(),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum HookKind {
    PostStart,
    PreStop,
}

/// An answer or a report of a container runtime to its kubelet.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum ContainerEvent {
    Listed {
        sandboxes: Vec<SandboxInfo>,
        containers: Vec<ContainerInfo>,
        images: Vec<(Name, u64)>,
    },
    /// `Ok` holds the image's size in bytes.
    Pulled {
        image: Name,
        result: Result<u64, RuntimeError>,
    },
    SandboxRunning {
        pod: Uid,
        result: Result<PodIp, RuntimeError>,
    },
    Created {
        container: ContainerId,
        result: Result<(), RuntimeError>,
    },
    Started {
        container: ContainerId,
        result: Result<(), RuntimeError>,
    },
    /// The container's process ended, with or without a `Stop`. Reported once per start.
    Exited {
        container: ContainerId,
        exit: Exit,
    },
    Removed {
        container: ContainerId,
    },
    SandboxStopped {
        pod: Uid,
    },
    /// The result cannot change before `holds_until`. The simulated host promises this; the real
    /// host always sends `ZERO`.
    Probed {
        container: ContainerId,
        probe: ProbeKind,
        success: bool,
        holds_until: Time,
        /// Why the probe failed, if the program itself is not the reason.
        hindrance: Option<Hindrance>,
    },
    /// A fault or a hook may have changed the results of a container's probes before their
    /// `holds_until`.
    ProbesChanged {
        container: ContainerId,
    },
    /// The runtime no longer answers requests; only probes that the kubelet makes itself still get
    /// answers. A real kubelet notices this by polling. The modelled kubelet receives this event
    /// instead and computes when its polls would have noticed. A kubelet that starts meanwhile
    /// receives the event when it asks for its list.
    Unresponsive,
    /// The runtime answers again. It now processes the waiting requests and reports the events that
    /// it held back.
    Responsive,
    /// The machine is about to shut down and waits until the kubelet exits (systemd-logind,
    /// PrepareForShutdown).
    ShuttingDown,
    /// The containers have begun to use more of a resource than the kubelet's eviction thresholds
    /// or their own limits of storage allow. A real kubelet notices this by polling. Sent again
    /// after the next [`ContainerOp::Usage`] if it is still the case.
    UsageHigh,
    /// How much of each resource the running containers use. Containers whose use is not known are
    /// left out.
    Usage {
        usage: ContainersUsage,
        disk: DiskUsage,
    },
    ImagesRemoved(ImagesRemoved),
    HookEnded {
        container: ContainerId,
        hook: HookKind,
        success: bool,
    },
    /// `success` is false if the container uses more memory than its new limit. It then keeps its
    /// old resources.
    Resized {
        container: ContainerId,
        success: bool,
    },
    /// The termination message of a container. `Exited` follows.
    TerminationMessage {
        container: ContainerId,
        message: Name,
    },
    /// The exit of a well-known server that can't start, with the reason. `Exited` follows.
    ServerEnds {
        container: ContainerId,
        why: StartFailure,
        exit: Exit,
    },
}

impl ContainerEvent {
    /// Whether the kubelet gets this from the system or from the container itself, so that it does
    /// not depend on the container runtime.
    pub const fn is_without_runtime(&self) -> bool {
        match self {
            ContainerEvent::Probed { .. }
            | ContainerEvent::ProbesChanged { .. }
            | ContainerEvent::ShuttingDown
            | ContainerEvent::UsageHigh
            | ContainerEvent::Usage { .. } => true,
            ContainerEvent::Listed { .. }
            | ContainerEvent::Pulled { .. }
            | ContainerEvent::ImagesRemoved(_)
            | ContainerEvent::SandboxRunning { .. }
            | ContainerEvent::Created { .. }
            | ContainerEvent::Started { .. }
            | ContainerEvent::Exited { .. }
            | ContainerEvent::HookEnded { .. }
            | ContainerEvent::Resized { .. }
            | ContainerEvent::TerminationMessage { .. }
            | ContainerEvent::ServerEnds { .. }
            | ContainerEvent::Removed { .. }
            | ContainerEvent::SandboxStopped { .. }
            | ContainerEvent::Unresponsive
            | ContainerEvent::Responsive => false,
        }
    }
}

/// How and when a container's process ended.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Exit {
    pub code: i32,
    pub oom_killed: bool,
    pub at: Time,
}

/// Why a request to a container runtime failed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum RuntimeError {
    /// The registry does not know the image.
    ImageNotFound,
    /// The registry did not answer, or the transfer was interrupted.
    RegistryUnavailable,
    /// The runtime failed or did not answer in time.
    Engine,
    /// The registry's rate limit is reached.
    TooManyRequests,
    /// The registry wants a login, or has rejected it.
    Unauthorized,
    /// The image does not exist for the node's platform.
    NoPlatform,
    /// The image does not fit on the node's disk, or the disk is full.
    NoSpace,
    /// The first word of the container's command is no program.
    NoProgram,
    /// The network plugin has no address left for a pod.
    NoAddress,
    /// The agent of the network plugin does not run on the node.
    NoNetworkAgent,
    /// A volume of the pod could not be mounted.
    MountFailed,
    /// The mount of a volume has not returned.
    MountHangs,
    /// The container has `runAsNonRoot`, and its image has the user root.
    ImageOfRoot,
    /// The same for an image whose user has no number.
    ImageOfNamedUser,
}

impl RuntimeError {
    /// The error in facts, events and reports.
    pub const fn words(self) -> &'static str {
        match self {
            RuntimeError::ImageNotFound => "image not found",
            RuntimeError::RegistryUnavailable => "registry unavailable",
            RuntimeError::Engine => "engine failed",
            RuntimeError::TooManyRequests => "429 Too Many Requests",
            RuntimeError::Unauthorized => "401 Unauthorized",
            RuntimeError::NoPlatform => "no match for platform in manifest",
            RuntimeError::NoSpace => "no space left on device",
            RuntimeError::ImageOfRoot => "container has runAsNonRoot and image will run as root",
            RuntimeError::ImageOfNamedUser => {
                "container has runAsNonRoot and image has non-numeric user, cannot verify user is non-root"
            }
            RuntimeError::NoProgram => "executable file not found in $PATH",
            RuntimeError::NoAddress => {
                "failed to setup network for sandbox: failed to assign an IP address to container"
            }
            RuntimeError::MountFailed => "MountVolume.SetUp failed: mount failed: exit status 32",
            RuntimeError::MountHangs => "context deadline exceeded",
            RuntimeError::NoNetworkAgent => "failed to setup network for sandbox: the network plugin is not ready",
        }
    }
}

/// A sandbox in the list of a container runtime.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SandboxInfo {
    pub pod: Uid,
    pub identity: PodIdentity,
    pub ip: PodIp,
}

/// A container in the list of a container runtime.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ContainerInfo {
    pub container: ContainerId,
    pub started_at: Option<Time>,
    pub exit: Option<Exit>,
}
