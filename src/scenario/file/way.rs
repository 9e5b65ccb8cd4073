//! The part of a scenario file about the network path of a request: DNS, load balancers and
//! Ingress.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::units::{Probability, Rate, Span};

/// What the manifests don't say about the network path of a request.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Networking {
    /// Whether the network plugin enforces NetworkPolicies. Default true.
    pub enforce_policies: Option<bool>,
    /// Whether a pod refuses a port if all of its containers declare other ports. Default true.
    pub check_ports: Option<bool>,
    /// The cluster's DNS, and the clients in pods that ask it.
    pub dns: Dns,
    /// The load balancers through which `traffic` from outside the nodes reaches Services. Default:
    /// one for each such Service of the type LoadBalancer whose externalTrafficPolicy is Local.
    pub load_balancers: Vec<LoadBalancer>,
    /// How ingress controllers call their backends.
    pub ingress: IngressController,
    /// How many recent connections the kernel can keep. Default: any number.
    pub connections: Connections,
}

/// The kernel's limits for connections. It keeps each one for a while after its end.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Connections {
    /// The size of a node's conntrack table (nf_conntrack_max). A connection from or to a pod of
    /// the node takes an entry for 120s. A full table drops new connections.
    #[schemars(range(min = 1))]
    pub per_node: Option<u64>,
    /// The local ports of a pod (Linux has 28232). A connection takes one for 60s, for each host.
    /// Without a port, a call fails at once.
    #[schemars(range(min = 1))]
    pub per_pod: Option<u64>,
}

/// The cluster's DNS. Its pods and its Service are ordinary manifests.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Dns {
    /// The Service of the cluster's DNS. Default kube-system/kube-dns, or else
    /// openshift-dns/dns-default.
    pub service: Option<String>,
    /// How long a client keeps an answer. Default 0s, as in glibc and Node.js. The JVM keeps it
    /// for 30s.
    pub cache_for: Option<Span>,
    /// The search domains of the nodes, which pods try after their own. Default: none.
    pub node_searches: Vec<String>,
    /// The share of queries that the network loses. Default 0%.
    pub loss: Option<Probability>,
    /// The queries per second that one pod can answer; it drops the others. Default: no limit.
    pub capacity: Option<Rate>,
}

/// The load balancer of a cloud.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct LoadBalancer {
    /// The Service behind the load balancer: NAME or NAMESPACE/NAME.
    pub service: String,
    /// The targets to which the load balancer sends connections. Default nodes.
    #[serde(default)]
    pub targets: Targets,
    /// The time between two health checks of a target: at least 100ms. Default 10s.
    #[serde(default)]
    pub interval: Option<Span>,
    /// How many health checks in a row must fail before a target gets no more connections. Default
    /// 3.
    #[serde(default)]
    #[schemars(range(min = 1, max = 100))]
    pub unhealthy_threshold: Option<u64>,
    /// How many health checks in a row must succeed before an unhealthy target gets connections
    /// again. Default 3.
    #[serde(default)]
    #[schemars(range(min = 1, max = 100))]
    pub healthy_threshold: Option<u64>,
    /// The time until a new target gets its first health check. Default 0s.
    #[serde(default)]
    pub register_after: Option<Span>,
    /// How long a target still gets connections after its pod is no longer ready, or its Node is
    /// deleted or excluded. Default 0s.
    #[serde(default)]
    pub deregister_after: Option<Span>,
}

/// The targets of a load balancer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum Targets {
    /// All nodes, which pass connections on by the Service's externalTrafficPolicy.
    #[default]
    Nodes,
    /// The addresses of the ready pods.
    Pods,
}

/// The settings of ingress controllers. The defaults are those of ingress-nginx.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct IngressController {
    /// How long a controller waits for a backend. Default 60s.
    pub timeout: Option<Span>,
    /// The most attempts for a request, the first one included. Default 3.
    #[schemars(range(min = 1, max = 100))]
    pub attempts: Option<u64>,
}
