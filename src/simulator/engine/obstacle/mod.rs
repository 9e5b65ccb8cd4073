//! Why a pod does not run: the cause, its words, and its remedy.
//!
//! | module | job |
//! | --- | --- |
//! | `finder` | the obstacle of a pod, from the objects of a run in progress |
//! | `claims` | why a PersistentVolumeClaim has no volume, or where its volume is |
//! | `exits` | why a container has exited |
//! | `messages` | the obstacles that only Event objects report |
//! | `words` | the sentences |
//!
//! `sim explain` has only a record. It finds obstacles in the facts ([`Obstacle::of_fact`]).
//!
//! To add a cause, add a variant: the compiler asks for its words, its remedy, and whether time may
//! remove it.

mod claims;
mod exits;
mod finder;
mod messages;
mod words;

pub use clustersim_apiserver::Refusal;
use clustersim_base::Name;
use clustersim_objects::{Key, Kind, Quantity};
use clustersim_protocol::wire::Hindrance;
use clustersim_protocol::wire::fact::What;
use clustersim_protocol::wire::reasons::PullError;
use clustersim_scheduler::{Unfit, Unschedulable};

use super::record::Entry;
use super::remedy::Remedy;

pub use exits::{ExitReason, LastExit};
pub use finder::{Finder, claim_holder, finalizers};
pub use messages::missing_class;

/// This many rejected pods of a workload are a loop, and no race with the scheduler.
pub const REJECTION_LOOP: usize = 3;

/// Why a pod does not exist, has no node, does not start, does not serve, or does not end.
/// `Display` is the cause as a clause without the pod's name, and is empty if nothing is known.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Obstacle {
    /// The API server does not admit the pod.
    Refused {
        by: Refuser,
        message: Name,
    },

    /// The pod has this scheduling gate.
    Gated(Name),
    /// No scheduler has tried to place the pod. It has a name if it is not the default one.
    Untried {
        scheduler: Option<Name>,
    },
    /// `detail` is what the pod asks for, if that helps: `disktype=ssd`.
    Unschedulable {
        why: Unschedulable,
        detail: Option<String>,
    },
    /// The pod requests more of a resource than the largest node has. `of_all` is false if the pod
    /// may use only some nodes.
    TooLarge {
        resource: Name,
        request: Quantity,
        most: Quantity,
        of_all: bool,
    },
    /// A claim of the pod has no volume, because this StorageClass does not exist.
    NoStorageClass(Name),
    /// The pod's `nodeName` names no node.
    NoSuchNode(Name),

    /// Kubelets have refused this many pods, the last one on `node`.
    Rejected {
        node: Name,
        reason: Name,
        message: Name,
        pods: usize,
        /// Whether the template names the node.
        is_pinned: bool,
    },
    /// `why` is the fault behind it, or the state of the node.
    NodeLost {
        node: Name,
        why: String,
    },
    /// A volume is attached to another node. `holder` is a pod there that is not about to end.
    VolumeInUse {
        message: Name,
        holder: Option<Key>,
    },
    /// `error` is that of the last pull.
    Image {
        image: Name,
        error: Option<PullError>,
    },
    Hindered(Hindrance),
    /// The kubelet's latest warning about a pod whose containers have not started.
    NotStarted {
        reason: Name,
        message: Name,
    },
    /// Nothing is known to be wrong with a pod whose containers have not started.
    Starting,

    /// A container has ended. Only [`LastExit`] knows `why`.
    Exits {
        container: Name,
        code: i32,
        why: Option<ExitReason>,
    },
    /// `limit` is empty if the node has run out of memory.
    OutOfMemory {
        container: Name,
        limit: Name,
    },
    /// A `readiness`, `liveness` or `startup` probe fails. The last two restart the container.
    Probe {
        container: Name,
        probe: Name,
        by: Option<Hindrance>,
    },
    /// The containers run, but are not ready. The kubelet may have reported why.
    Unready(Name),
    /// The pod is ready, but not yet for this many `minReadySeconds`.
    Young(u64),
    /// A container, such as a proxy, keeps the pod of a Job running after another one has ended.
    Outlived {
        ended: Name,
        runs: Name,
    },
    /// The pod has failed, for example because its kubelet has evicted it.
    Failed(String),
    /// The pod of a StatefulSet has an earlier template and this obstacle. The controller waits
    /// until the pod is ready before it replaces any.
    Outdated {
        pod: Name,
        has: Box<Obstacle>,
    },

    /// The pod is deleted, and the kubelet that would confirm its end is lost. `volume_in` is where
    /// its volume is, if no node there could run a replacement.
    Unconfirmed {
        node: Name,
        volume_in: Option<Name>,
    },
    /// The pod is deleted, and nothing removes these finalizers.
    Finalizers(Vec<Name>),
    /// The pod is deleted, and its containers have not ended.
    Ending,
}

/// The part of the API server that refuses a pod.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Refuser {
    /// A webhook, Pod Security, or a plugin that misses a ServiceAccount or RuntimeClass.
    Plugin(Refusal),
    /// The amounts are lists such as `pods=1,requests.cpu=500m`.
    Quota {
        name: Name,
        requested: Name,
        used: Name,
        limited: Name,
    },
    LimitRange,
    /// The PriorityClass of this name does not exist.
    PriorityClass(Name),
    Other,
}

impl Obstacle {
    /// `message` is the scheduler's.
    pub fn unschedulable(message: &str) -> Obstacle {
        Obstacle::Unschedulable { why: Unschedulable::parse(message), detail: None }
    }

    /// The obstacle that a fact about a pod reports. `facts` has its causes.
    pub fn of_fact(facts: &[Entry], entry: &Entry) -> Option<Obstacle> {
        let cause = || Some(&facts[facts.binary_search_by_key(&entry.cause?, |it| it.id).ok()?]);
        let cause = || cause().filter(|cause| cause.fact.subject == entry.fact.subject);
        Some(match &entry.fact.what {
            What::Unschedulable { message } => Obstacle::unschedulable(message),
            What::PullFailed { image, .. } => Obstacle::Image { image: image.clone(), error: entry.fact.pull_error() },
            What::Hindered { by, .. } => Obstacle::Hindered(by.clone()),
            What::ProbeFailed { container, probe } => {
                let by = match cause().map(|cause| &cause.fact.what) {
                    Some(What::Hindered { by, .. }) => Some(by.clone()),
                    _ => None,
                };
                Obstacle::Probe { container: container.clone(), probe: probe.clone(), by }
            }
            What::ContainerExited { .. } if entry.fact.completes_init_container() => return None,
            What::ContainerExited { container, out_of_memory: Some(limit), .. } => {
                Obstacle::OutOfMemory { container: container.clone(), limit: limit.clone() }
            }
            What::ContainerExited { container, code, .. } => {
                // If the kubelet or the runtime has ended the container, its code does not say why.
                let ends = |cause: &&Entry| match &cause.fact.what {
                    What::ProbeFailed { container: of, probe } => of == container && *probe != "readiness",
                    What::Hindered { by, .. } => {
                        matches!(by, Hindrance::MemoryLimitTooLow { .. } | Hindrance::ServerEnds(_))
                    }
                    _ => false,
                };
                let ended = cause().filter(ends).and_then(|cause| Obstacle::of_fact(facts, cause));
                ended.unwrap_or(Obstacle::Exits { container: container.clone(), code: *code, why: None })
            }
            _ => return None,
        })
    }

    /// The obstacle of a pod that a StatefulSet would replace if it were ready.
    pub fn outdated(self, pod: &Key) -> Obstacle {
        use Obstacle::*;
        match self {
            NodeLost { .. } | Starting | Young(_) | Failed(_) | Unconfirmed { .. } | Finalizers(_) | Ending => self,
            // A new pod would use the same claims.
            NoStorageClass(_) | VolumeInUse { .. } => self,
            Unschedulable { ref why, .. } if why.any(|it| matches!(it, Unfit::UnboundClaim | Unfit::NoVolume)) => self,
            has => Outdated { pod: pod.name().into(), has: Box::new(has) },
        }
    }

    /// Whether it may end without another change to the cluster, and not by a mere retry.
    pub fn may_pass(&self) -> bool {
        use Obstacle::*;
        match self {
            VolumeInUse { holder, .. } => holder.is_none(),
            Probe { probe, .. } => *probe == "readiness",
            Hindered(by) => matches!(by, Hindrance::CpuLimit { .. } | Hindrance::BusyNode { .. } | Hindrance::Needs(_)),
            Untried { scheduler } => scheduler.is_none(),
            NodeLost { .. } | Starting | Unready(_) | Young(_) | Ending => true,
            Refused { .. }
            | Gated(_)
            | Unschedulable { .. }
            | TooLarge { .. }
            | NoStorageClass(_)
            | NoSuchNode(_)
            | Rejected { .. }
            | Image { .. }
            | NotStarted { .. }
            | Exits { .. }
            | OutOfMemory { .. }
            | Outlived { .. }
            | Failed(_)
            | Outdated { .. }
            | Unconfirmed { .. }
            | Finalizers(_) => false,
        }
    }

    /// What removes the obstacle for the pods of `workload`. `None` if only the pod's program, or
    /// a simulation of the alternatives, can tell.
    pub fn remedy(&self, workload: &Key) -> Option<Remedy> {
        use Obstacle::*;
        Some(match self {
            Refused { by, .. } => match by {
                Refuser::Plugin(refusal) => refusal.remedy().into(),
                Refuser::Quota { name, .. } => {
                    Remedy::RaiseQuota { quota: Key::new(Kind::ResourceQuota, workload.namespace(), name) }
                }
                Refuser::LimitRange => "keep the resources within the LimitRange, or change it first".into(),
                Refuser::PriorityClass(name) => format!("create the PriorityClass {name} first").into(),
                Refuser::Other => return None,
            },
            TooLarge { resource, .. } => {
                format!("add a larger node, unless the request of {resource} is a mistake").into()
            }
            NoStorageClass(class) => Remedy::CreateStorageClass { class: class.clone() },
            NoSuchNode(_) | Rejected { is_pinned: true, .. } => {
                "replace nodeName by a nodeSelector or node affinity".into()
            }
            VolumeInUse { holder: Some(_), .. } => {
                "give each pod a PersistentVolumeClaim of its own, or use a ReadWriteMany volume".into()
            }
            Hindered(by) | Probe { by: Some(by), .. } | Exits { why: Some(ExitReason::Need(by)), .. } => against(by),
            Exits { container, why: Some(ExitReason::LacksVariable(_)), .. } => {
                format!("set one of those variables for the container {container}").into()
            }
            Exits { why: Some(ExitReason::NoProgram(_)), .. } => "correct the command".into(),
            OutOfMemory { container, limit } if !limit.is_empty() => {
                format!("raise the memory limit of the container {container}").into()
            }
            OutOfMemory { .. } => "request the memory that the node's containers use, or use larger nodes".into(),
            Outlived { runs, .. } => {
                format!("make {runs} a sidecar: an init container with restartPolicy Always").into()
            }
            Outdated { pod, .. } => format!("delete the pod {pod}, so that it gets the current template").into(),
            Unconfirmed { node, volume_in: None } => Remedy::DeleteNode { node: node.clone() },
            Finalizers(names) => {
                format!("start the controller that removes {}, or remove the finalizer", names.join(", ")).into()
            }
            Gated(_)
            | Untried { .. }
            | Unschedulable { .. }
            | Rejected { .. }
            | NodeLost { .. }
            | VolumeInUse { .. }
            | Image { .. }
            | NotStarted { .. }
            | Starting
            | Exits { .. }
            | Probe { .. }
            | Unready(_)
            | Young(_)
            | Failed(_)
            | Unconfirmed { .. }
            | Ending => return None,
        })
    }
}

fn against(hindrance: &Hindrance) -> Remedy {
    match hindrance {
        Hindrance::InvalidImageName { .. } => "correct the name of the image".into(),
        Hindrance::ImageNeverPulled { .. } => "set imagePullPolicy: IfNotPresent".into(),
        Hindrance::RunsAsRoot => "set runAsUser to another user than 0".into(),
        Hindrance::MemoryLimitTooLow { .. } => {
            "raise the memory limit (the suffix m means thousandths, Mi mebibytes)".into()
        }
        Hindrance::ReadinessGate { gate } => {
            format!("start the controller that sets {gate}, or remove the gate").into()
        }
        Hindrance::ProbeTimedOut { .. } | Hindrance::ProbeRefused => {
            "run more pods, or answer probes apart from the requests".into()
        }
        Hindrance::Rejected(why) => why.remedy().into(),
        Hindrance::ServerEnds(why) => why.remedy().into(),
        Hindrance::PostStartFailed => "correct the postStart hook".into(),
        Hindrance::NoListener { .. } => "start a server in the container, or remove the probe".into(),
        Hindrance::UndeclaredPort { port } => {
            format!("correct the port of the probe, or declare containerPort {port}").into()
        }
        Hindrance::SlowAnswer { .. } => "raise timeoutSeconds, or answer probes apart from the requests".into(),
        Hindrance::ProbeCannotStart => "give each word of the probe's command its own entry".into(),
        Hindrance::CpuLimit { .. } => "raise the CPU limit, or add a startupProbe".into(),
        Hindrance::BusyNode { .. } => "request the CPU that the start needs, or add a startupProbe".into(),
        Hindrance::Needs(call) => {
            let restore = || format!("restore {}", call.deepest().map(|hop| hop.callee_name()).unwrap_or_default());
            call.setback.blockage().map_or_else(|| restore().into(), Remedy::of_blockage)
        }
        Hindrance::InDump(diagnosis) => diagnosis.advice.to_string().into(),
        Hindrance::LostLease { .. } => "relieve the API servers, or give its Lease a longer renewDeadline".into(),
        Hindrance::GitRepoVolume { .. } => "let an init container clone the repository into an emptyDir".into(),
        Hindrance::DiskFull => "free space on the node's disk".into(),
        Hindrance::NoAddress => "enlarge the subnet, or lower maxPods to the addresses of a node".into(),
        Hindrance::Mount { .. } => "cordon that node, and delete the pod".into(),
        Hindrance::NoNetworkAgent => "bring the pod of the network plugin back on that node".into(),
    }
}
