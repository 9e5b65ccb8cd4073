//! The part of a scenario file about calls between services, and about hosts outside the cluster.

use schemars::JsonSchema;
use serde::Deserialize;

use super::{Distribution, Retries};
use crate::units::{Percent, Span};

/// A call that a container makes for each request, after its service time. The request keeps its
/// slot of `serving` while it waits, but uses no CPU.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Call {
    /// The host as the application writes it: "cart", "cart.shop", "cart.shop.svc.cluster.local",
    /// "db-0.db", or a key of `external`.
    pub host: String,
    /// The port: 1 to 65535.
    #[serde(default)]
    #[schemars(range(min = 1, max = 65_535))]
    pub port: Option<u64>,
    /// Whether the request is answered even if the call fails. It still waits for the call. Default
    /// false.
    #[serde(default)]
    pub optional: bool,
    /// The mean number of calls for each request, one after another: 0.001 to 100. Default 1.
    #[serde(default)]
    pub per_request: Option<f64>,
    /// How long the caller waits for the response to each attempt. Default 15s.
    #[serde(default)]
    pub timeout: Option<Span>,
    /// How a failed call is repeated. A budget applies to each pod. Default: it is not repeated.
    #[serde(default)]
    pub retries: Option<Retries>,
    /// How many connections each pod keeps open for this call. Default 0: each call has a new one.
    #[serde(default)]
    #[schemars(range(min = 0, max = 100_000))]
    pub keep_alive: Option<u64>,
    /// The most open calls of each pod: 1 to 1000000. Further ones fail at once. Default: no limit.
    #[serde(default)]
    #[schemars(range(min = 1, max = 1_000_000))]
    pub max_concurrent: Option<u64>,
    /// Lets each pod avoid the callee's pods that fail. Default: it doesn't.
    #[serde(default)]
    pub outlier_detection: Option<OutlierDetection>,
}

/// A client avoids a pod after several failed attempts in a row, as Envoy does. If it would avoid
/// more than half of the pods, it uses all of them.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct OutlierDetection {
    /// The number of failed attempts in a row: 1 to 1000000. Default 5.
    #[schemars(range(min = 1, max = 1_000_000))]
    pub errors: Option<u64>,
    /// How long the client avoids the pod. Each further time lasts this much longer. Default 30s.
    pub eject_for: Option<Span>,
    /// The largest share of the pods that it avoids. Default 10%, so none of fewer than ten pods.
    pub max_ejected: Option<Percent>,
}

/// Something that a container asks apart from its requests. Give `host` or `container`.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Need {
    /// A host, as in `calls`.
    pub host: Option<String>,
    /// The port of `host`: 1 to 65535.
    #[schemars(range(min = 1, max = 65_535))]
    pub port: Option<u64>,
    /// Another container of the pod, such as a sidecar. It must run and have started up.
    pub container: Option<String>,
    /// When the container asks. Default: "start" for an init container, "running" with
    /// `exitsAfter`, and otherwise "readinessProbe".
    #[serde(rename = "for")]
    pub uses: Vec<NeedUse>,
    /// For "start" and "running": the process exits if it has had no response for this long.
    /// Default: it goes on waiting.
    pub exits_after: Option<Span>,
    /// The exit code after `exitsAfter`: 0 to 255. Default 1.
    #[schemars(range(min = 0, max = 255))]
    pub exit_code: Option<i32>,
}

/// When a container asks for what it needs.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum NeedUse {
    /// The process asks once a second, and does nothing else until it has a response.
    Start,
    /// The process asks once a second for as long as it runs.
    Running,
    /// The startup probe fails without a response.
    StartupProbe,
    /// The readiness probe fails without a response.
    ReadinessProbe,
    /// The liveness probe fails without a response.
    LivenessProbe,
}

/// A host outside the cluster, such as a managed database. It answers any number of requests.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct External {
    /// How long the host takes to respond. Default: lognormal with a median of 5ms.
    pub latency: Option<Distribution>,
}
