//! The part of a scenario file about the load on the API: the requests and the Leases of
//! containers, and the objects that only add weight.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::units::{Bytes, Rate, Span};

/// A request that a container sends to the API. It needs exactly one of `list`, `watch`, `get` and
/// `write`, each with a resource such as "pods", or one of `cluster.stored`.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct ApiRequest {
    /// Lists the objects of this resource.
    pub list: Option<String>,
    /// Runs an informer: it lists the objects of this resource, and then gets each change. It lists
    /// again if its server has restarted.
    pub watch: Option<String>,
    /// Reads one object of this resource.
    pub get: Option<String>,
    /// Patches one object of this resource.
    pub write: Option<String>,
    /// The objects that it is about. Default "cluster" for `list` and `watch`, and "namespace" for
    /// the others.
    pub scope: Option<ApiScope>,
    /// Sends it when the container starts, until it succeeds. A list is also repeated if its server
    /// has restarted. This is the default without `every`.
    pub at: Option<ApiMoment>,
    /// The time from one request to the next, unless the answer takes longer. With 0s, each answer
    /// is followed by the next request.
    pub every: Option<Span>,
    /// How many of these requests each container has at a time: 1 to 10000. Default 1.
    #[schemars(range(min = 1, max = 10_000))]
    pub concurrency: Option<u64>,
    /// Where the server reads a list. Default "cache".
    pub from: Option<ListFrom>,
    /// Whether a list comes as the initial events of a watch, as with client-go 1.35 and later.
    /// Default: true for a `watch` from the cache, and false otherwise.
    pub streamed: Option<bool>,
    /// The encoding of a list. Default "json".
    pub encoding: Option<ListEncoding>,
    /// The size of the object that a `write` stores: at most 3Mi. Default: that of the stored ones.
    pub size: Option<Bytes>,
    /// How long the client waits for an answer. Default: as long as the server, which is 60s.
    pub timeout: Option<Span>,
}

/// The objects that a request is about.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum ApiScope {
    /// All objects of the resource.
    Cluster,
    /// Those in the namespace of the pod.
    Namespace,
    /// Those that belong to the node of the pod, as with the field selector `spec.nodeName`.
    Node,
}

/// When a request is sent.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum ApiMoment {
    /// When the container starts, or gets its Lease.
    Start,
}

/// Where a server reads a list.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum ListFrom {
    /// From its watch cache, which it sends piece by piece.
    Cache,
    /// From etcd, with the whole answer in its memory. Before Kubernetes 1.33, lists from the cache
    /// needed that memory, too.
    Etcd,
}

/// The encoding of a list.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum ListEncoding {
    /// Most clients use it, and all for custom resources.
    Json,
    /// It costs the server about half as much.
    Protobuf,
}

/// The user as whom a container sends its requests.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum ApiUser {
    /// The ServiceAccount of its pod.
    ServiceAccount,
    /// A member of `system:masters`, whose requests are never queued or refused.
    Admin,
}

/// The timings of a container's leader election.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Lease {
    /// How long the other pods wait for a renewal before they take the Lease. Default 15s.
    pub lease_duration: Option<Span>,
    /// How long the leader tries to renew the Lease before it exits. Default 10s.
    pub renew_deadline: Option<Span>,
    /// The time between two attempts. Default 2s.
    pub retry_period: Option<Span>,
}

/// Objects that take space in etcd and in the caches of the API servers, and that the `api` of a
/// behaviour can list. They are counted, and have no other effect.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct StoredObjects {
    /// The plural, such as "secrets". A custom resource may have its group, as in
    /// "reports.example.com".
    pub resource: String,
    /// How many there are, besides those of the workload: at most 100000000.
    #[schemars(range(min = 0, max = 100_000_000))]
    pub count: u64,
    /// The size of each as JSON: at most 3Mi.
    pub size: Bytes,
    /// They are spread evenly over this many namespaces: 1 to 1000000. Default 1.
    #[serde(default)]
    #[schemars(range(min = 1, max = 1_000_000))]
    pub namespaces: Option<u64>,
    /// How often any of them is updated. Default: never.
    #[serde(default)]
    pub rewritten: Option<Rate>,
}
