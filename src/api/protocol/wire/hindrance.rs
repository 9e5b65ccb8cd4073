//! Why a container does not start, or why a running one fails its probes.

use std::fmt;

use clustersim_base::{Duration, Name};
use clustersim_objects::Quantity;
use clustersim_objects::images::{Rejection, StartFailure};
use serde::{Deserialize, Serialize};

use super::calls::FailedCall;

/// What keeps a container from starting or from being ready, apart from its own program.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Hindrance {
    /// The name of the image cannot be parsed.
    InvalidImageName { image: Name, error: Name },
    /// The image is not on the node, and its pull policy is `Never`.
    ImageNeverPulled { image: Name },
    /// The container has `runAsNonRoot` and the user 0.
    RunsAsRoot,
    /// The container runtime cannot start a process within this memory limit.
    MemoryLimitTooLow { limit: Name },
    /// The containers are ready, but nothing sets the condition of this readiness gate.
    ReadinessGate { gate: Name },
    /// A probe timed out behind this many requests, which the pod was answering or had queued.
    ProbeTimedOut { waiting: u32 },
    /// The pod refused a probe because its queue was full.
    ProbeRefused,
    /// The start-up `needs` this time without a CPU limit, and `takes` that time with it.
    CpuLimit { limit_milli: u64, needs: Duration, takes: Duration },
    /// The start-up is slow because this many containers start at once on the node.
    BusyNode { starts: u32 },
    /// Nothing can be written to the node's disk.
    DiskFull,
    /// The container or its probe needs something that does not answer.
    Needs(Box<FailedCall>),
    /// The node or its subnet has no address left.
    NoAddress,
    /// The agent of the network plugin does not run on the node.
    NoNetworkAgent,
    /// The postStart hook has failed, so the kubelet kills the container.
    PostStartFailed,
    /// A probe was refused, because the commands of the pod open no port.
    NoListener { port: u16 },
    /// A probe was refused, on the assumption that the pod listens only on the ports that it names.
    UndeclaredPort { port: u16 },
    /// The container `takes` longer for a request than the `timeout` of its probe.
    SlowAnswer { takes: Duration, timeout: Duration },
    /// The command of a probe names no program, so the probe has no result.
    ProbeCannotStart,
    /// The node can't mount the pod's volumes.
    Mount { hangs: bool },
    /// The pod was broken in the dump of a real cluster, or replaces one that was.
    InDump(Box<Diagnosis>),
    /// A well-known server does not answer a probe, or answers it with an error.
    Rejected(Box<Rejection>),
    /// A well-known server ends at its start.
    ServerEnds(Box<StartFailure>),
    /// The volume with this name has the type `gitRepo`, which no kubelet mounts.
    GitRepoVolume { volume: Name },
    /// The program exits, because it could not renew its Lease within this time.
    LostLease { deadline: Duration },
}

impl From<Rejection> for Hindrance {
    fn from(rejection: Rejection) -> Hindrance {
        match rejection {
            Rejection::Closed { port, listening } if listening.is_empty() => Hindrance::NoListener { port },
            Rejection::Undeclared { port } => Hindrance::UndeclaredPort { port },
            other => Hindrance::Rejected(Box::new(other)),
        }
    }
}

/// What a dump shows about a broken pod, in words.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Diagnosis {
    pub cause: Name,
    pub advice: Name,
    /// Whether the pod is a new one, and the cause may be outside of its spec.
    pub is_assumed: bool,
}

/// What the containers of a starved node leave too little of.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Lack {
    Memory,
    Cpu,
}

impl fmt::Display for Lack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Lack::Memory => "memory",
            Lack::Cpu => "CPU",
        })
    }
}

impl fmt::Display for Hindrance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Hindrance::InvalidImageName { image, error } => write!(f, "the image name {image} is not valid ({error})"),
            Hindrance::ImageNeverPulled { image } => {
                write!(f, "the image {image} is not on the node, and its imagePullPolicy is Never")
            }
            Hindrance::RunsAsRoot => f.write_str("runAsNonRoot forbids its user"),
            Hindrance::MemoryLimitTooLow { limit } => {
                write!(f, "the memory limit of {limit} is too low to start a container")
            }
            Hindrance::ReadinessGate { gate } => write!(f, "nothing sets the readiness gate {gate}"),
            Hindrance::ProbeTimedOut { waiting } => {
                let requests = if *waiting == 1 { "request" } else { "requests" };
                write!(f, "the probe timed out in the queue, behind {waiting} {requests}")
            }
            Hindrance::PostStartFailed => f.write_str("the postStart hook failed"),
            Hindrance::NoListener { port } => write!(f, "no command of the pod listens on the probe's port {port}"),
            Hindrance::UndeclaredPort { port } => {
                write!(f, "the pod does not declare the probe's port {port}, which is assumed to be closed")
            }
            Hindrance::SlowAnswer { takes, timeout } => {
                write!(f, "an answer takes {}, and the probe waits only {}", takes.to_go(), timeout.to_go())
            }
            Hindrance::ProbeCannotStart => f.write_str("the command of the probe names no program"),
            Hindrance::ProbeRefused => f.write_str("the probe was refused because the queue was full"),
            Hindrance::CpuLimit { limit_milli, needs, takes } => {
                let limit = Quantity::from_milli(i64::try_from(*limit_milli).unwrap_or(i64::MAX));
                let (needs, takes) = (needs.as_secs_f64(), takes.as_secs_f64());
                write!(f, "the CPU limit of {limit} throttles the start-up from {needs:.1} s to {takes:.1} s")
            }
            Hindrance::BusyNode { starts: 0 | 1 } => f.write_str("the start-up needs more cores than the node has"),
            Hindrance::BusyNode { starts } => {
                write!(f, "{starts} containers that start at once share the node's cores")
            }
            Hindrance::Mount { hangs: true } => f.write_str("the mounts of its node hang"),
            Hindrance::Mount { hangs: false } => f.write_str("its node fails to mount volumes"),
            Hindrance::InDump(it) if it.is_assumed => write!(f, "it is assumed to fail as in the dump: {}", it.cause),
            Hindrance::InDump(it) => f.write_str(&it.cause),
            Hindrance::Rejected(why) => match why.status() {
                Some(status) => write!(f, "the probe gets status {status}, since the server {why}"),
                None => write!(f, "the probe gets no response, since the server {why}"),
            },
            Hindrance::ServerEnds(why) => why.fmt(f),
            Hindrance::GitRepoVolume { volume } => {
                write!(f, "its volume {volume} has the type gitRepo, which kubelets don't mount since Kubernetes 1.33")
            }
            Hindrance::LostLease { deadline } => write!(f, "it could not renew its Lease within {}", deadline.to_go()),
            Hindrance::DiskFull => f.write_str("the node's disk is full"),
            Hindrance::NoAddress => f.write_str("no IP address is left for the pod"),
            Hindrance::NoNetworkAgent => f.write_str("the network plugin's agent does not run on its node"),
            Hindrance::Needs(call) => match &call.hops[..] {
                [] => Ok(()),
                [only] => write!(f, "it needs {}, which {}", only.callee_name(), call.trouble()),
                [first, ..] => write!(f, "it needs {}, and {call}", first.callee_name()),
            },
        }
    }
}
