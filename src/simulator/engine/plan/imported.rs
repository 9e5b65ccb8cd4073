//! The part of a plan that comes from a dump of a real cluster: its objects, and what the dump
//! leaves unknown. The doc comments of [`Knowledge`] are descriptions in the JSON Schema.

use std::fmt;
use std::sync::Arc;

pub use clustersim_apiserver::webhooks::ADMISSION_GROUP;
use clustersim_base::SortedMap;
use clustersim_objects::{Key, Kind, Object};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::symptom::Symptom;

/// The names of the node autoscalers in [`Knowledge`].
pub const CLUSTER_AUTOSCALER: &str = "cluster-autoscaler";
pub const KARPENTER: &str = "Karpenter";
/// The name of the ConfigMap of the Cluster Autoscaler's priority expander.
pub const PRIORITIES: &str = "cluster-autoscaler-priority-expander";

/// The state of a real cluster, from which a run starts.
#[derive(Clone, Debug, Default)]
pub struct Imported {
    /// The objects as the API server has stored them, with UIDs, times and statuses.
    pub objects: Vec<Arc<Object>>,
    pub knowledge: Knowledge,
    /// The references between the objects that lead nowhere.
    pub dead_ends: Vec<Symptom>,
}

impl Imported {
    /// The webhook configurations and admission policies.
    pub fn webhooks(&self) -> impl Iterator<Item = &Object> {
        self.objects.iter().map(|object| &**object).filter(|object| object.kind().group() == ADMISSION_GROUP)
    }
}

/// What a dump shows about its cluster besides the objects, and what it leaves unknown.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Knowledge {
    /// Kinds that matter and of which the dump has no objects, such as "PodDisruptionBudget". The
    /// cluster may have some.
    pub absent_kinds: Vec<String>,
    /// Kinds that the dump is known to lack, wholly or in part. `--complete` doesn't change these.
    pub incomplete_kinds: Vec<String>,
    /// The files of the dump that may have had objects and were not read, each with the reason.
    #[serde(skip_serializing_if = "SortedMap::is_empty")]
    pub skipped_files: SortedMap<String, String>,
    /// Custom objects that control pods. Their controllers are not modelled.
    pub custom_controllers: Vec<CustomController>,
    /// Objects that the dump refers to, but lacks. The import derived them from the references.
    pub assumed: Vec<ObjectName>,
    /// Objects that had finalizers of controllers which are not modelled. Their real deletion may
    /// take longer.
    pub finalizers_removed: Vec<ObjectName>,
    /// The program that adds and removes nodes, if the dump shows one. It is simulated for the
    /// groups and NodePools that the scenario has.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node_autoscaler: Option<String>,
    /// The pools whose nodes no autoscaler manages.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub fixed_pools: Vec<String>,
    /// The Cluster Autoscaler's groups of which no node is known, each with its maximum size.
    #[serde(skip_serializing_if = "SortedMap::is_empty")]
    pub unknown_groups: SortedMap<String, u64>,
    /// The node groups and NodePools that may start no machine. The simulated ones work.
    #[serde(skip_serializing_if = "SortedMap::is_empty")]
    pub troubled_pools: SortedMap<String, PoolTrouble>,
    /// The node autoscalers that run outside of the cluster, so that their settings are unknown.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub hidden_autoscalers: Vec<String>,
    /// The settings of node autoscalers that are not simulated, or whose values the dump lacks.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub ignored_settings: Vec<String>,
    /// The service that manages the cluster, such as "GKE". It may add nodes without a trace in the
    /// dump.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub managed_by: Option<String>,
    /// The nodes and pods that were unhealthy.
    pub unhealthy: Vec<Unhealthy>,
    /// What statuses, Events and settings show to be broken.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub symptoms: Vec<Symptom>,
    /// The number of objects without simulated behaviour, by `KIND.GROUP`.
    pub not_modelled: SortedMap<String, u64>,
    /// What the containers of workloads need, for `sim whatif --savings`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub demands: Vec<Demand>,
}

/// The highest usage of a container among the pods of its workload, or the target of its
/// VerticalPodAutoscaler.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Demand {
    /// The Deployment or StatefulSet.
    pub workload: ObjectName,
    /// The name of the container.
    pub container: String,
    /// The CPU that the container needs, in thousandths of a core.
    pub cpu_milli: u64,
    /// The memory that the container needs, in bytes.
    pub memory_bytes: u64,
    /// The most measurements that any of the pods has. 0 for the target of a
    /// VerticalPodAutoscaler.
    pub samples: u64,
}

/// A sign in a dump that a node group or NodePool starts no machine.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum PoolTrouble {
    /// The NodePool is not Ready, or the group is unhealthy.
    NotReady,
    /// The group's last scale-up has failed.
    BacksOff,
    /// The NodePool needs a Karpenter in the cluster, and the dump has none.
    NoController,
}

impl Knowledge {
    /// The kinds of which the cluster may have further objects. `complete`: the user states that
    /// every kind was exported.
    pub fn unknown_kinds(&self, complete: bool) -> impl Iterator<Item = &str> {
        self.absent_kinds.iter().filter(move |_| !complete).chain(&self.incomplete_kinds).map(String::as_str)
    }
}

/// An object of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ObjectName {
    /// Its kind, such as "StatefulSet".
    pub kind: String,
    /// Its namespace. Default: none.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    /// Its name.
    pub name: String,
}

impl ObjectName {
    pub fn from_key(key: &Key) -> ObjectName {
        ObjectName { kind: key.kind().name().into(), namespace: key.namespace().into(), name: key.name().into() }
    }

    /// `None` for a custom kind.
    pub fn key(&self) -> Option<Key> {
        Some(Key::new(Kind::from_name(&self.kind)?, &self.namespace, &self.name))
    }

    pub fn is(&self, key: &Key) -> bool {
        self.name == key.name() && self.namespace == key.namespace() && self.kind == key.kind().name()
    }
}

/// For example `StatefulSet shop/db`.
impl fmt::Display for ObjectName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let slash = if self.namespace.is_empty() { "" } else { "/" };
        write!(f, "{} {}{slash}{}", self.kind, self.namespace, self.name)
    }
}

/// A custom object that controls pods, directly or through workloads.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct CustomController {
    /// The custom object.
    pub owner: ObjectName,
    /// The workloads that it owns, including those that the import added to restore its pods.
    pub workloads: Vec<ObjectName>,
    /// The names of the pods that it owns directly in the real cluster. Only its controller knows
    /// whether they return.
    pub pods: Vec<String>,
}

/// A node or pod that was unhealthy.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Unhealthy {
    /// The node or pod.
    pub object: ObjectName,
    /// Its state, such as "CrashLoopBackOff", "Pending" or "NotReady".
    pub reason: String,
}
