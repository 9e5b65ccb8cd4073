//! What a user can change so that pods run, or a change does no harm.

use std::fmt;

use clustersim_base::Name;
use clustersim_base::words::span;
use clustersim_objects::Key;
use clustersim_protocol::wire::blockage::Blockage;

/// Advice that is no patch of a manifest. The patches are the rows of `whatif/advice/table.yaml`.
///
/// Each variant has the data that is needed to try it. `Display` is an imperative without a full
/// stop. If the advice is safe only under a condition, that comes first.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Remedy {
    AddNodes,
    /// Raise the maximum size of a node group.
    RaiseMaximum {
        group: Name,
    },
    /// Raise the limits of a NodePool.
    RaiseLimits {
        pool: Key,
    },
    RaiseQuota {
        quota: Key,
    },
    /// Delete the object of a lost node, so that its pods end.
    DeleteNode {
        node: Name,
    },
    CreateStorageClass {
        class: Name,
    },
    /// Let a drain delete pods without a controller.
    DrainForce,
    /// Simulate for longer.
    MoreTime,
    /// Advice that can't be simulated.
    Other(String),
}

impl Remedy {
    /// What opens the way for a connection.
    pub fn of_blockage(blockage: &Blockage) -> Remedy {
        Remedy::Other(match blockage {
            Blockage::Denied { is_egress, port, protocol, .. } => {
                let direction = if *is_egress { "egress to" } else { "ingress on" };
                format!("allow this {direction} port {port}/{protocol} in a NetworkPolicy")
            }
            Blockage::NoSuchPort { service, port } => {
                format!("add the port {port} to the Service {}, or dial one that it has", service.name())
            }
            Blockage::Rejected { why, .. } => why.remedy(),
            Blockage::ClosedPort { service, .. } => format!("correct the targetPort of the Service {}", service.name()),
            Blockage::NoLocalEndpoint { service, lag: None } => {
                format!("run a pod of {} on each node of a client, or use the policy Cluster", service.name())
            }
            Blockage::NoLocalEndpoint { lag: Some(lag), .. } | Blockage::StaleTarget { lag, .. } => {
                format!("let the load balancer notice sooner, or add a preStop sleep well above {}", span(*lag))
            }
            Blockage::NoTarget { .. } => {
                "keep a healthy target: in a rollout, with minReadySeconds or a preStop sleep".to_owned()
            }
            Blockage::NoRoute { url } => format!("add a route for {url}"),
            Blockage::NoBackend { route, .. } => {
                format!("correct the backend of the {} {}", route.kind(), route.name())
            }
            Blockage::UnknownName { host } => format!("correct the name {host}, or the pod's dnsPolicy"),
            Blockage::Lookup { service, why } => match why.blockage() {
                Some(blockage) => return Remedy::of_blockage(blockage),
                None => format!("restore {}, or keep answers and connections for longer", service.name()),
            },
            Blockage::OldRules { delay: Some(delay), .. } => format!("add a preStop sleep well above {}", span(*delay)),
            Blockage::OldRules { delay: None, .. } => "restart kube-proxy".to_owned(),
            Blockage::Lost => "keep answers in a cache, or connections open".to_owned(),
            Blockage::WithoutApi => "restore the API servers".to_owned(),
            Blockage::TableFull { .. } => "keep connections open, or raise nf_conntrack_max".to_owned(),
            Blockage::NoLocalPort { .. } => "keep connections open, or run more callers".to_owned(),
        })
    }
}

impl fmt::Display for Remedy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Remedy::CreateStorageClass { class } => {
                return write!(f, "create the StorageClass {class} first, or name one that exists");
            }
            Remedy::RaiseMaximum { group } => {
                let flag = format!("--set autoscaling.clusterAutoscaler.groups.{group}.max=N");
                return write!(f, "raise the maximum size of the node group {group} first ({flag})");
            }
            Remedy::RaiseLimits { pool } => return write!(f, "raise the limits of the NodePool {} first", pool.name()),
            Remedy::AddNodes => "add nodes first, in the pools and zones that these pods may use",
            Remedy::RaiseQuota { .. } => "raise the quota first",
            Remedy::DeleteNode { .. } => {
                "power the node off first, then delete the Node, or taint it node.kubernetes.io/out-of-service"
            }
            Remedy::DrainForce => "move such pods yourself, or accept their loss with --drain-force",
            Remedy::MoreTime => "the change is still under way: give it more time with --until",
            Remedy::Other(advice) => advice,
        })
    }
}

impl From<&str> for Remedy {
    fn from(advice: &str) -> Remedy {
        Remedy::Other(advice.to_owned())
    }
}

impl From<String> for Remedy {
    fn from(advice: String) -> Remedy {
        Remedy::Other(advice)
    }
}
