//! Why a connection does not reach a pod, apart from the state of that pod.

use std::fmt;

use clustersim_base::words::{grouped, listed, span};
use clustersim_base::{Duration, Name};
use clustersim_objects::Key;
use clustersim_objects::images::Rejection;
use serde::{Deserialize, Serialize};

use super::reasons::Setback;

/// What stops a connection on its way. `Display` gives a clause that can follow "because".
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Blockage {
    /// These NetworkPolicies isolate the sender (`is_egress`) or the receiver, and none of them
    /// allows the receiver's port.
    Denied {
        policies: Vec<Key>,
        is_egress: bool,
        port: u16,
        protocol: Name,
    },
    NoSuchPort {
        service: Key,
        port: u16,
    },
    /// The Service leads to a port that its pods don't declare.
    ClosedPort {
        service: Key,
        port: u16,
        declared: Vec<u16>,
    },
    /// The Service's traffic policy is `Local`, and the node has none of its pods. For a node
    /// behind a load balancer, `lag` is the time that its health checks need.
    NoLocalEndpoint {
        service: Key,
        lag: Option<Duration>,
    },
    /// A load balancer sends to a node or pod that does not answer, and needs `lag` to notice it.
    StaleTarget {
        service: Key,
        lag: Duration,
        why: Box<Setback>,
    },
    /// A load balancer has no node or pod that is registered and healthy.
    NoTarget {
        service: Key,
    },
    /// No Ingress or HTTPRoute has a backend for this host and path.
    NoRoute {
        url: Name,
    },
    /// The route of an Ingress or HTTPRoute names a Service, or a port of it, that does not exist.
    NoBackend {
        route: Key,
        service: Key,
        port: Option<Name>,
    },
    /// The cluster's DNS has answered that the name does not exist.
    UnknownName {
        host: Name,
    },
    /// A query to the cluster's DNS, which is this Service, has no answer.
    Lookup {
        service: Key,
        why: Box<Setback>,
    },
    /// The network has lost a query.
    Lost,
    /// A DNS pod has started while it could not reach an API server, so it knows no Service.
    WithoutApi,
    /// The conntrack table of a node has no room for another connection.
    TableFull {
        node: Name,
        entries: u64,
    },
    /// The sender has used all its local ports for this destination.
    NoLocalPort {
        ports: u64,
    },
    /// The Service has ready pods, but the rules of a node don't lead to them. Without a `delay`,
    /// its kube-proxy has stalled.
    OldRules {
        service: Key,
        delay: Option<Duration>,
        why: Box<Setback>,
    },
    /// The Service leads to a port on which the programs of its pods are known not to listen.
    Rejected {
        service: Key,
        why: Rejection,
    },
}

fn path(key: &Key) -> String {
    format!("{}/{}", key.namespace(), key.name())
}

impl fmt::Display for Blockage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Blockage::Denied { policies, is_egress, port, protocol } => {
                let names = listed(&policies.iter().map(path).collect::<Vec<_>>());
                let (noun, verb) =
                    if policies.len() == 1 { ("NetworkPolicy", "does") } else { ("NetworkPolicies", "do") };
                let direction = if *is_egress { "egress to" } else { "ingress on" };
                write!(f, "the {noun} {names} {verb} not allow this {direction} port {port}/{protocol}")
            }
            Blockage::NoSuchPort { service, port } => write!(f, "the Service {} has no port {port}", path(service)),
            Blockage::ClosedPort { service, port, declared } => {
                let declared = listed(&declared.iter().map(u16::to_string).collect::<Vec<_>>());
                write!(f, "the Service {} leads to port {port}, but its pods declare only {declared}", path(service))
            }
            Blockage::NoLocalEndpoint { service, lag: None } => {
                write!(f, "{} has internalTrafficPolicy Local, and no pod on the client's node", path(service))
            }
            Blockage::NoLocalEndpoint { service, lag: Some(lag) } => write!(
                f,
                "the load balancer of {} sends to a node without its pod (externalTrafficPolicy Local), and needs {} \
                 to notice that",
                path(service),
                span(*lag)
            ),
            Blockage::StaleTarget { service, lag, .. } => write!(
                f,
                "the load balancer of {} sends to a target that does not answer, and needs {} to notice that",
                path(service),
                span(*lag)
            ),
            Blockage::NoTarget { service } => write!(f, "the load balancer of {} has no healthy target", path(service)),
            Blockage::NoRoute { url } => write!(f, "no Ingress or HTTPRoute has a backend for {url}"),
            Blockage::NoBackend { route, service, port } => {
                let port = port.as_ref().map(|port| format!("the port {port} of ")).unwrap_or_default();
                let (kind, route, service) = (route.kind(), path(route), path(service));
                write!(f, "the {kind} {route} leads to {port}the Service {service}, which does not exist")
            }
            Blockage::UnknownName { host } => write!(f, "DNS does not know the name {host}"),
            Blockage::Lookup { service, why } => {
                f.write_str("DNS look-ups fail: ")?;
                match &**why {
                    Setback::Blocked(blockage) => blockage.fmt(f),
                    Setback::NoEndpoint => write!(f, "{} has no endpoint", path(service)),
                    Setback::NotListening { .. } => write!(f, "a pod of {} does not serve", path(service)),
                    Setback::QueueFull => write!(f, "the pods of {} get too many queries", path(service)),
                    Setback::TimedOut { .. }
                    | Setback::Slow { .. }
                    | Setback::Errors { .. }
                    | Setback::Call(_)
                    | Setback::UnknownHost
                    | Setback::ExpiredCertificate
                    | Setback::TooManyCalls => write!(f, "a pod of {} does not answer", path(service)),
                }
            }
            Blockage::OldRules { service, delay: Some(delay), .. } => write!(
                f,
                "kube-proxy sends to pods of {} that are gone, since its rules are {} late (kubeProxy.delay)",
                path(service),
                span(*delay)
            ),
            Blockage::OldRules { service, delay: None, .. } => {
                write!(f, "a stalled kube-proxy still has old endpoints of {}", path(service))
            }
            Blockage::Rejected { service, why } => write!(f, "the Service {} leads to a pod that {why}", path(service)),
            Blockage::Lost => f.write_str("the network loses queries"),
            Blockage::WithoutApi => f.write_str("a DNS pod has started without an API server"),
            Blockage::TableFull { node, entries } => {
                write!(f, "the conntrack table of {node} is full, with {} entries", grouped(*entries))
            }
            Blockage::NoLocalPort { ports } => write!(f, "the caller has used all its {} local ports", grouped(*ports)),
        }
    }
}
