//! Finds signs that something adds nodes to the cluster.

use clustersim_simulator::engine::plan::imported::{CLUSTER_AUTOSCALER, KARPENTER};
use serde_json::Value;

/// Services that manage clusters, by the beginning of a label that they give to nodes.
const MANAGERS: [(&str, &str); 8] = [
    ("cloud.google.com/gke-", "GKE"),
    ("eks.amazonaws.com/", "EKS"),
    ("alpha.eksctl.io/", "EKS"),
    ("kubernetes.azure.com/", "AKS"),
    ("doks.digitalocean.com/", "DOKS"),
    ("lke.linode.com/", "LKE"),
    ("ibm-cloud.kubernetes.io/", "IKS"),
    ("worker.gardener.cloud/", "Gardener"),
];

/// What one object shows.
#[derive(Clone, Copy)]
pub struct Signs {
    pub node_autoscaler: Option<&'static str>,
    pub managed_by: Option<&'static str>,
}

impl Signs {
    /// `kind` is `KIND.GROUP`.
    pub fn find(kind: &str, object: &Value) -> Signs {
        let labels = object["metadata"]["labels"].as_object().filter(|_| kind == "Node");
        let has_label = |start: &str| labels.is_some_and(|labels| labels.keys().any(|key| key.starts_with(start)));
        let name = object["metadata"]["name"].as_str().unwrap_or_default();
        // OpenShift always runs the operator, even without an autoscaler.
        let runs = |program: &str| kind == "Pod" && name.contains(program) && !name.contains("-operator");
        let node_autoscaler = if kind.ends_with(".karpenter.sh") || has_label("karpenter.sh/") || runs("karpenter") {
            Some(KARPENTER)
        } else {
            let is_there = runs("cluster-autoscaler")
                || name == "cluster-autoscaler-status"
                || kind.ends_with("Autoscaler.autoscaling.openshift.io");
            is_there.then_some(CLUSTER_AUTOSCALER)
        };
        Signs {
            node_autoscaler,
            managed_by: MANAGERS.iter().find(|(start, _)| has_label(start)).map(|(_, name)| *name),
        }
    }
}
