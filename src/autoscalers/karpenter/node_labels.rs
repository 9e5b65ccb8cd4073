//! The labels that a provider gives the nodes of a NodePool, whatever their instance type (for AKS:
//! `computeRequirements` in karpenter-provider-azure `pkg/providers/instancetype/instancetype.go`).
//!
//! A new node gets those labels of `kubernetes.azure.com` and `eks.amazonaws.com` that all existing
//! nodes of its pool have. On AKS, `mode`, `priority`, `scalesetpriority` and `os-sku` follow the
//! pool, its node class and the pods.

use clustersim_base::{Name, SortedSet};
use clustersim_objects::selector::Operator;
use clustersim_objects::{Labels, Requirement};
use clustersim_protocol::wire::scaling::CapacityType;

use super::pool::{NodePool, is_of_provider};
use super::setup::Setup;
use crate::catalog::sizes::System;
use crate::catalog::{CAPACITY_TYPE, NODE_POOL, Provider};

const AKS_CLASS: &str = "AKSNodeClass";
const AKS_CLUSTER: &str = "kubernetes.azure.com/cluster";
const AKS_MODE: &str = "kubernetes.azure.com/mode";
/// Both are `regular` or `spot`.
const AKS_PRIORITIES: [&str; 2] = ["kubernetes.azure.com/priority", Provider::Aks.spot_label().0];

/// The labels in a provider's domain that the nodes of a pool agree on, and that depend on neither
/// type nor pod. A pool without nodes gets only the cluster's name, from the `others`.
pub fn inherited_labels(nodes: &[&Labels], others: &[&Labels]) -> Labels {
    let is_inherited = |key: &str| {
        ["kubernetes.azure.com/", "eks.amazonaws.com/"].iter().any(|domain| key.starts_with(domain))
            && !(is_of_provider(key) || key == AKS_MODE || AKS_PRIORITIES.contains(&key))
    };
    let shared = nodes.iter().take(1).flat_map(|first| first.iter());
    let shared = shared.filter(|(key, value)| is_inherited(key) && nodes.iter().all(|it| it.get(*key) == Some(value)));
    let cluster = others.iter().find_map(|labels| labels.get_key_value(AKS_CLUSTER));
    shared.chain(cluster).map(|(key, value)| (key.clone(), value.clone())).collect()
}

/// The labels of a pool's nodes with this capacity type in this zone.
pub(super) fn at_site(
    setup: &Setup,
    pool: &NodePool,
    system: &System,
    (zone, capacity): (&str, CapacityType),
) -> Labels {
    let mut labels = setup.config.inherited_labels.get(&pool.name).cloned().unwrap_or_default();
    labels.retain(|key, value| pool.all_requirements().iter().all(|it| it.key != *key || it.values.contains(value)));
    let (class, mut add) =
        (&pool.template.node_class, |key: &str, value: &str| _ = labels.insert(key.into(), value.into()));
    add(CAPACITY_TYPE, capacity.name());
    add(NODE_POOL, &pool.name);
    add("karpenter.sh/registered", "true");
    if pool.class_kind == "EC2NodeClass" {
        add("karpenter.k8s.aws/ec2nodeclass", class);
        // The prices are those of shared hosts.
        let tenancy = "karpenter.k8s.aws/instance-tenancy";
        if pool.allows(tenancy, "default") {
            add(tenancy, "default");
        }
    } else if pool.class_kind == AKS_CLASS {
        add("karpenter.azure.com/aksnodeclass", class);
        let priority = if capacity == CapacityType::Spot { "spot" } else { "regular" };
        AKS_PRIORITIES.into_iter().for_each(|key| add(key, priority));
        if let Some(sku) = setup.class_of(pool).and_then(|class| class.os_sku()) {
            add("kubernetes.azure.com/os-sku", sku);
        }
    }
    match system {
        System::AutoMode => {
            add("eks.amazonaws.com/compute-type", "auto");
            add("eks.amazonaws.com/nodeclass", class);
            add("topology.ebs.csi.eks.amazonaws.com/zone", zone);
        }
        System::Windows(Some(build)) => add("node.kubernetes.io/windows-build", build),
        System::Windows(None) | System::Linux | System::Bottlerocket => {}
    }
    labels
}

/// On AKS, a node is one for users unless its pool or its pod asks for one of the system. `named`
/// are the labels that pods select.
pub(super) fn implied_requirement(pool: &NodePool, named: &SortedSet<(Name, Name)>) -> Option<Requirement> {
    let is_open = pool.class_kind == AKS_CLASS && pool.all_requirements().iter().all(|it| it.key != *AKS_MODE);
    let system = named.contains(&(AKS_MODE.into(), "system".into())).then(|| "system".into());
    let values = ["user".into()].into_iter().chain(system).collect();
    is_open.then(|| Requirement { key: AKS_MODE.into(), operator: Operator::In, values })
}
