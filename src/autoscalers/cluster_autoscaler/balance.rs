//! Which groups are similar, and how new nodes are divided among them (upstream
//! `processors/nodegroupset`).
//!
//! Each provider ignores a few labels of its own when it compares nodes. EKS does not ignore the
//! labels of launch templates.

use clustersim_base::Name;
use clustersim_objects::pod::ResourceList;
use clustersim_scheduler::NodeInfo;

use super::{Config, template};
use crate::catalog::Provider;

/// The labels in which similar groups may differ on every provider.
const IGNORED: [&str; 2] = ["beta.kubernetes.io/fluentd-ds-ready", "kops.k8s.io/instancegroup"];

/// The labels that name a node pool of AKS. Its groups are always similar.
const AGENT_POOLS: [&str; 2] = ["agentpool", "kubernetes.azure.com/agentpool"];

/// The further labels that a provider ignores.
const fn ignored_by(provider: Provider) -> &'static [&'static str] {
    match provider {
        Provider::Eks => &[
            "alpha.eksctl.io/instance-id",
            "alpha.eksctl.io/nodegroup-name",
            "eks.amazonaws.com/nodegroup",
            "k8s.amazonaws.com/eniConfig",
            "lifecycle",
        ],
        Provider::Gke => &[],
        Provider::Aks => &[
            "agentpool",
            "aksEngineVersion",
            "creationSource",
            "kubernetes.azure.com/agentpool",
            "kubernetes.azure.com/consolidated-additional-properties",
            "kubernetes.azure.com/node-image-version",
            "poolName",
            "resourceNameSuffix",
        ],
    }
}

/// Compares new nodes of two groups, each with the pods of its DaemonSets.
pub fn are_similar(a: &NodeInfo, b: &NodeInfo, config: &Config) -> bool {
    let is_shared = |key: &str| a.labels().get(key).is_some_and(|value| b.labels().get(key) == Some(value));
    if !config.balancing_label.is_empty() {
        return config.balancing_label.iter().all(|key| is_shared(key));
    }
    if config.provider == Provider::Aks && AGENT_POOLS.into_iter().any(is_shared) {
        return true;
    }
    let counts = |(key, _): &(&Name, &Name)| {
        !template::is_of_place(key)
            && !IGNORED.contains(&key.as_str())
            && !ignored_by(config.provider).contains(&key.as_str())
            && !config.balancing_ignore_label.contains(key)
    };
    let free = |node: &NodeInfo| {
        let mut free = node.allocatable.clone();
        free.add(&node.requested, -1);
        [free.cpu, free.memory, free.ephemeral].into_iter().chain(free.scalars.into_iter().map(|(_, amount)| amount))
    };
    let (first, second) = (&a.node().status, &b.node().status);
    are_close(&first.capacity, &second.capacity, &|name| {
        if name == "memory" { config.memory_difference_ratio } else { 0.0 }
    }) && are_close(&first.allocatable, &second.allocatable, &|_| config.max_allocatable_difference_ratio)
        && free(a).zip(free(b)).all(|(a, b)| is_close(a, b, config.max_free_difference_ratio))
        && a.labels().iter().filter(counts).eq(b.labels().iter().filter(counts))
}

fn are_close(a: &ResourceList, b: &ResourceList, ratio: &dyn Fn(&str) -> f64) -> bool {
    a.keys().eq(b.keys()) && a.iter().all(|(name, it)| is_close(it.milli_value(), b[name].milli_value(), ratio(name)))
}

fn is_close(a: i64, b: i64, ratio: f64) -> bool {
    a == b || a.abs_diff(b) as f64 <= a.max(b) as f64 * ratio
}

/// The number of machines that a group has, and its maximum size.
#[derive(Clone, Copy, Debug)]
pub struct GroupSize {
    pub now: usize,
    pub max: usize,
}

/// How many of the new nodes each group gets. Each node goes to the smallest group with room.
pub fn divide(groups: &[GroupSize], nodes: usize) -> Vec<usize> {
    let mut added = vec![0; groups.len()];
    for _ in 0..nodes {
        let open = (0..groups.len()).filter(|&at| groups[at].now + added[at] < groups[at].max);
        let Some(smallest) = open.min_by_key(|&at| (groups[at].now + added[at], groups[at].now)) else { break };
        added[smallest] += 1;
    }
    added
}
