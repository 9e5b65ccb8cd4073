//! The parts of a scenario file about starved nodes and the network of pods.

use clustersim_base::SortedMap;
use schemars::JsonSchema;
use serde::Deserialize;

use super::Distribution;
use crate::units::{Amount, Bytes, Probability};

/// A starved node's kubelet stalls, and its pods are slow.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Starvation {
    /// The memory that the system needs. A node that reserves less starves when its containers
    /// leave less. Default: a node that reserves less than 500Mi starves when its memory is used up
    /// before the kubelet has evicted a pod.
    #[serde(default)]
    pub memory: Option<Bytes>,
    /// The cores that the system needs. A node that reserves less starves when its containers leave
    /// less. Default: the CPU never starves a node.
    #[serde(default)]
    pub cpu: Option<Amount>,
    /// The time until the kernel kills a container. With a constant of 0s, no node starves.
    /// Default: uniform from 2m to 12m.
    #[serde(default)]
    pub lasts: Option<Distribution>,
    /// The share of their speed that the pods of a starved node keep. At least 0.1%. Default 0.1%.
    #[serde(default)]
    pub speed: Option<Probability>,
}

/// What a pod needs before its containers start, unless it has `hostNetwork`.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct PodNetwork {
    /// The most pods that get an address on one node. Default 254.
    #[serde(default)]
    pub addresses_per_node: Option<u64>,
    /// The addresses that all pods of a zone share, by the name of the zone. Default: no limit.
    #[serde(default)]
    pub addresses_per_zone: SortedMap<String, u64>,
    /// The DaemonSet of the network plugin, as `NAME` or `NAMESPACE/NAME`. No pod starts on a node
    /// without its pod. Default: a well-known one such as aws-node, calico-node or cilium, on the
    /// nodes on which it has run.
    #[serde(default)]
    pub agent: Option<String>,
}
