//! What is broken in a cluster before anything is simulated. The doc comments of the types are
//! descriptions in the JSON Schema.
//!
//! Invariant: a symptom has the class of a message and the names of objects, never the message.

mod words;

use clustersim_objects::Key;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::imported::ObjectName;

/// One thing that is broken.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Symptom {
    /// The object that shows it.
    pub object: ObjectName,
    /// The workload of that object. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workload: Option<ObjectName>,
    /// The name of the container. Default: none.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub container: String,
    /// What is wrong.
    pub trouble: Trouble,
    /// The number of restarts of a container that is ready at the moment. Default: it is not ready.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restarts: Option<u32>,
    /// The new pods that fail in the same way, until a field that bears on the cause is changed.
    /// Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replacements: Option<Reach>,
}

/// The pods of a workload that share a cause.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum Reach {
    /// All of them.
    Workload,
    /// The member of a StatefulSet with the same name, and so the same volumes.
    Member,
    /// The pod of a DaemonSet on the same node.
    Node,
}

/// The class of a symptom.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum Trouble {
    /// A pod needs a ConfigMap, a Secret or a key that does not exist.
    MissingConfig(MissingConfig),
    /// The image can't be pulled.
    Pull(FailedPull),
    /// The container does not start.
    Start(StartError),
    /// The container is killed at this memory limit. It is empty if there is none.
    OutOfMemory(String),
    /// The container ends with this exit code.
    Exit(i32),
    /// The container ends, and another one of its pod declares this port, too.
    SharedPort(u16),
    /// A probe fails.
    Probe(FailedProbe),
    /// The pod is not ready, but may only need more time.
    Starting,
    /// The pod has had enough time, and nothing shows why it is not ready.
    Unready,
    /// No scheduler has looked at the pod for this many seconds.
    NoScheduler(u64),
    /// The scheduler has found no node for the pod.
    Unschedulable,
    /// The API server refuses the pods of a workload.
    Refused(Refusal),
    /// The node is not Ready.
    Node(NodeError),
    /// The HorizontalPodAutoscaler can't read its metrics or its target.
    NoScaling,
    /// A setting of the workload has an address that leads nowhere.
    Address(DeadAddress),
    /// The selector of the Service matches no pod.
    Selector(Mismatch),
    /// No container has the target port of the Service.
    TargetPort(Mismatch),
    /// The Service has another protocol than TCP for this port, unlike its pods.
    Protocol(u16),
    /// The Service is in use, and the workload with this name has no replicas.
    NoReplicas(String),
    /// The Ingress leads to a Service, or a port of it, that does not exist.
    Backend(Mismatch),
}

/// A value that matches nothing.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Mismatch {
    /// The value.
    pub written: String,
    /// The value that the other objects suggest. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub meant: Option<String>,
}

/// A ConfigMap or Secret that keeps a container from starting.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MissingConfig {
    /// The ConfigMap or Secret.
    pub object: ObjectName,
    /// The key that it lacks. Default: the object does not exist.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The similar name of another object or key. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub meant: Option<String>,
}

/// An image that can't be pulled.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FailedPull {
    /// The name of the image.
    pub image: String,
    /// The class of the error.
    pub error: RegistryError,
}

/// Why a pull fails.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum RegistryError {
    /// The registry does not have the image.
    NotFound,
    /// The registry answers with 401.
    Unauthorized,
    /// The registry denies the access in another way.
    Denied,
    /// The registry answers with 429.
    RateLimit,
    /// The name of the registry does not resolve.
    UnknownHost,
    /// The registry does not answer.
    Unreachable,
    /// The node does not trust the registry's certificate.
    Certificate,
    /// The image has no variant for the node's platform.
    Platform,
    /// The name of the image can't be parsed.
    InvalidName,
    /// The image is not on the node, and the pull policy is Never.
    Never,
    /// The dump does not say.
    Unknown,
}

/// Why a container does not start.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum StartError {
    /// runAsNonRoot forbids its user.
    RunsAsRoot,
    /// Its command can't be executed.
    Command,
    /// Its postStart hook fails.
    Hook,
    /// A volume is not attached or mounted.
    Volume,
    /// The network plugin does not set up the pod.
    Network,
    /// The dump does not say.
    Unknown,
}

/// A probe that fails.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct FailedProbe {
    /// Which probe it is.
    pub role: ProbeRole,
    /// The class of the error.
    pub error: ProbeError,
    /// The port of the probe. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub port: Option<u16>,
    /// The ports that the container declares instead. Default: it declares that port, or none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub declared: Vec<u16>,
    /// The status code of the answer. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<u16>,
    /// The seconds that it leaves a new container. Default: it has not ended one that early.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kills_after: Option<u64>,
}

/// The probes of a container.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum ProbeRole {
    /// The startupProbe.
    Startup,
    /// The livenessProbe.
    Liveness,
    /// The readinessProbe.
    Readiness,
}

/// How a probe fails.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum ProbeError {
    /// The connection is refused.
    Refused,
    /// There is no answer in time.
    Timeout,
    /// The port speaks another protocol.
    Protocol,
    /// An Event has another error.
    Other,
    /// The dump has no Event about it.
    Unknown,
}

/// The part of the API server that refuses pods.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum Refusal {
    /// A ResourceQuota is exceeded.
    Quota,
    /// The ServiceAccount does not exist.
    ServiceAccount,
    /// Pod Security forbids the pod.
    PodSecurity,
    /// A webhook or an admission policy denies the pod, or can't be called.
    Admission,
    /// The dump does not say.
    Unknown,
}

/// Why a node is not Ready.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum NodeError {
    /// Its kubelet no longer reports.
    Silent,
    /// Its container runtime is down, or hangs.
    Runtime,
    /// Its network plugin is not ready.
    Network,
    /// It is shutting down.
    Shutdown,
    /// The dump does not say.
    Unknown,
}

/// An address in a setting that leads to no Service, or to none of its ports.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct DeadAddress {
    /// The place of the setting, such as "the variable DB_HOST".
    pub setting: String,
    /// The name in it. Default: it is left out, since it resembles that of no object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// The Service that it probably means. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub meant: Option<String>,
    /// The ports of the Service, if only the port is wrong. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ports: Vec<u16>,
    /// The ResourceQuota that allows no further Service. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub full_quota: Option<String>,
}

impl Symptom {
    pub fn new(object: &Key, trouble: Trouble) -> Symptom {
        let object = ObjectName::from_key(object);
        Symptom { object, workload: None, container: String::new(), trouble, restarts: None, replacements: None }
    }

    /// The object that its user would change.
    pub fn subject(&self) -> &ObjectName {
        self.workload.as_ref().unwrap_or(&self.object)
    }

    /// Whether it is about a pod that has a node, and is not ready. A run shows that harm.
    pub fn is_of_unready_pod(&self) -> bool {
        use Trouble::*;
        match self.trouble {
            MissingConfig(_) | Pull(_) | Start(_) | OutOfMemory(_) | Exit(_) | SharedPort(_) | Probe(_) | Starting
            | Unready => self.restarts.is_none(),
            NoScheduler(_) | Unschedulable | Refused(_) | Node(_) | NoScaling | Address(_) | Selector(_)
            | TargetPort(_) | Protocol(_) | NoReplicas(_) | Backend(_) => false,
        }
    }
}

impl Trouble {
    /// Whether it is a decision of the real control plane, which the simulated one takes again.
    pub fn is_decided_again(&self) -> bool {
        matches!(self, Trouble::NoScheduler(_) | Trouble::Unschedulable | Trouble::Refused(_))
    }

    /// Whether each pod with the same spec has it, whatever else is changed in the cluster.
    pub fn is_in_spec(&self) -> bool {
        use RegistryError::{InvalidName, NotFound};
        matches!(
            self,
            Trouble::Pull(FailedPull { error: NotFound | InvalidName, .. }) | Trouble::Start(StartError::RunsAsRoot)
        )
    }
}

impl MissingConfig {
    /// Whether kubelets can read the object. They can't if it exists, but is not in the dump.
    pub fn is_simulated(&self, is_in_dump: bool) -> bool {
        self.key.is_none() || is_in_dump
    }
}

impl ProbeRole {
    pub const ALL: [ProbeRole; 3] = [ProbeRole::Startup, ProbeRole::Liveness, ProbeRole::Readiness];

    /// The name of the container's field.
    pub fn field(self) -> &'static str {
        match self {
            ProbeRole::Startup => "startupProbe",
            ProbeRole::Liveness => "livenessProbe",
            ProbeRole::Readiness => "readinessProbe",
        }
    }
}
