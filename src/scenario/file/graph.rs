//! The part of a scenario file that says which workload calls which Service.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::RatePoint;

/// The calls and entry points of an application, beyond those that its objects show. `sim graph`
/// and `sim import` write it.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Graph {
    /// Files with a further `graph`, or with the result of a Prometheus query. They take precedence
    /// in their order. A path is relative to the scenario, or to the working directory if `--set`
    /// gives it.
    #[serde(default)]
    pub files: Vec<String>,
    /// The `need` of all calls whose own is unknown. Default unknown.
    #[serde(default)]
    pub assume: Option<Necessity>,
    /// The Services that get requests from outside the cluster.
    #[serde(default)]
    pub entries: Vec<GraphEntry>,
    /// One entry for each caller and Service.
    #[serde(default)]
    pub calls: Vec<GraphCall>,
    /// The requests that no call explains. They are added to `traffic`.
    #[serde(default)]
    pub load: Vec<GraphLoad>,
}

/// A Service that gets requests from outside the cluster.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct GraphEntry {
    /// The Service, as `NAME` or `NAMESPACE/NAME`.
    pub service: String,
    /// How users reach the Service, as a text for readers: "shop.example.com/cart".
    #[serde(default)]
    pub through: Vec<String>,
    /// The Services of the ingress controllers or gateways in the cluster that pass its requests
    /// on. Default: those that its Ingresses and routes show.
    #[serde(default)]
    pub behind: Option<Vec<String>>,
}

/// A workload's use of a Service. It is simulated if the scenario has traffic or load, and the
/// call has a known `need` or a `perRequest`.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct GraphCall {
    /// The workload, or a pod without one.
    pub from: String,
    /// The Service, as `NAME` or `NAMESPACE/NAME`.
    pub to: String,
    /// The port of the Service. Default: any of its ports.
    #[serde(default)]
    #[schemars(range(min = 1, max = 65_535))]
    pub port: Option<u64>,
    /// Whether the caller fails without the Service. Default unknown.
    #[serde(default)]
    pub need: Necessity,
    /// When the caller uses the Service. Default: `[requests]`. An inferred wait is added.
    #[serde(default)]
    pub during: Vec<During>,
    /// The number of calls for each request to the caller: 0.001 to 100. Default 1.
    #[serde(default)]
    #[schemars(range(min = 0.001, max = 100.0))]
    pub per_request: Option<f64>,
    /// Where the call was found. `sim whatif` notices if this setting begins to lead nowhere.
    #[serde(default)]
    pub found_in: Option<Evidence>,
}

/// Whether a caller fails without a Service.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum Necessity {
    /// It may fail: the loss of the call makes a verdict unsure.
    #[default]
    Unknown,
    /// It fails: the loss of the call is harm.
    Required,
    /// It works without the Service.
    Optional,
    /// There is no such call, although a setting names the Service.
    None,
}

/// When a caller uses a Service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum During {
    /// While it runs.
    Requests,
    /// A new pod waits for the Service.
    Start,
}

/// Where a call was found. It never has a value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub enum Evidence {
    /// The name of an environment variable.
    Variable(String),
    /// The container whose command or arguments name the Service.
    Command(String),
    /// A key that a container imports or mounts.
    ConfigMap(ConfigMapKey),
    /// The source of a measurement.
    Metric(Telemetry),
}

/// One key of a ConfigMap in the caller's namespace.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ConfigMapKey {
    /// The name of the ConfigMap.
    pub name: String,
    /// The key in its `data`.
    pub key: String,
}

/// A program that measures calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum Telemetry {
    /// The service graph of the OpenTelemetry Collector or of Tempo.
    OpenTelemetry,
    /// Istio's proxies.
    Istio,
    /// Linkerd's proxies.
    Linkerd,
}

/// The measured requests to a Service.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct GraphLoad {
    /// The Service, as `NAME` or `NAMESPACE/NAME`.
    pub service: String,
    /// The rate over time, as in `traffic`. In a cluster that starts empty, the requests begin 30s
    /// after the workload is applied.
    pub curve: Vec<RatePoint>,
}
