//! The part of a scenario file about the clients of Services, and what they may expect.

use schemars::JsonSchema;
use serde::Deserialize;

use super::OutlierDetection;
use super::timeline::Places;
use crate::units::{Percent, Probability, Rate, Span};

/// Requests to a service: at a `rate`, along a `curve`, or from `clients` that wait for responses.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Traffic {
    /// The Service's name.
    pub service: String,
    /// The Service's namespace. Default "default".
    #[serde(default)]
    pub namespace: Option<String>,
    /// The port of the Service. Default: 80, 443 or one with a name such as "http", or else the
    /// first.
    #[serde(default)]
    #[schemars(range(min = 1, max = 65_535))]
    pub port: Option<u64>,
    /// The host and path that the requests ask an Ingress or HTTPRoute for: "shop.test/cart".
    /// `service` is then that of the ingress controller, or the backend if the cloud routes them.
    #[serde(default)]
    pub url: Option<String>,
    /// Requests per second, on average. They are sent at random times, whether or not earlier ones
    /// were answered.
    #[serde(default)]
    pub rate: Option<Rate>,
    /// Instead of `rate`: rates at points in time, in ascending order. Rates in between are
    /// interpolated. The first one also holds before its time, and the last one after it.
    #[serde(default)]
    pub curve: Option<Vec<RatePoint>>,
    /// With `curve`: the time after which the curve begins again, such as "24h". No point may be
    /// later. After its last point, the rate moves towards the first point of the next round.
    #[serde(default)]
    pub repeat: Option<Span>,
    /// Instead of `rate`: the number of clients, 1 to 100000. Each sends a request, waits until it
    /// ends, pauses for `thinkTime`, and sends the next one.
    #[serde(default)]
    #[schemars(range(min = 1, max = 100_000))]
    pub clients: Option<u64>,
    /// With `clients`: the mean pause of a client between two requests, exponentially distributed.
    /// Default 1s.
    #[serde(default)]
    pub think_time: Option<Span>,
    /// How long a client waits for a response before the request counts as failed. With `retries`,
    /// this applies to each attempt. Default 1s.
    #[serde(default)]
    pub timeout: Option<Span>,
    /// How many connections each machine keeps open for its requests. A request goes to the pod of
    /// its connection. Default 0: each request has a new connection.
    #[serde(default)]
    #[schemars(range(min = 0, max = 100_000))]
    pub keep_alive: Option<u64>,
    /// How clients repeat failed requests. Default: they don't.
    #[serde(default)]
    pub retries: Option<Retries>,
    /// Lets each machine avoid the pods that fail. Default: it doesn't.
    #[serde(default)]
    pub outlier_detection: Option<OutlierDetection>,
    /// When the requests begin, counted from the start. Default 0s.
    #[serde(default)]
    pub start: Option<Span>,
    /// When the requests end, counted from the start. Default: at the end of the run.
    #[serde(default)]
    pub end: Option<Span>,
    /// The machines that send the requests, in turn. Default: the extra machine `client` in the
    /// first zone.
    #[serde(default)]
    pub from: Option<Places>,
}

/// A rate at a time.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RatePoint {
    /// The time since the start of the run.
    pub at: Span,
    /// Requests per second. It may be 0.
    pub rate: Rate,
}

/// Repeated attempts for a request that was refused, was reset, or timed out. The wait before each
/// is random: at most `backoff` before the second attempt, and twice as long each further time.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Retries {
    /// The most attempts for a request, the first one included: 2 to 100.
    #[schemars(range(min = 2, max = 100))]
    pub attempts: u64,
    /// The longest wait before the second attempt. Default 25ms.
    #[serde(default)]
    pub backoff: Option<Span>,
    /// The longest wait before any attempt. Default: ten times `backoff`.
    #[serde(default)]
    pub max_backoff: Option<Span>,
    /// The most retries as a share of the requests of the last 10 s, for each machine. A request
    /// that fails when the budget is used up is not repeated. Default: no limit.
    #[serde(default)]
    pub budget: Option<Percent>,
}

/// Limits for the requests of all clients of a Service. Give at least one. Times count from the
/// first attempt to the response, and a request without a response is slower than every limit.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Slo {
    /// The Service's name.
    pub service: String,
    /// The Service's namespace. Default "default".
    #[serde(default)]
    pub namespace: Option<String>,
    /// The smallest share of requests that get a response: "99.9%".
    #[serde(default)]
    pub availability: Option<Probability>,
    /// Half of the requests get a response within this time.
    #[serde(default)]
    pub p50: Option<Span>,
    /// 90 % of the requests get a response within this time.
    #[serde(default)]
    pub p90: Option<Span>,
    /// 99 % of the requests get a response within this time.
    #[serde(default)]
    pub p99: Option<Span>,
    /// 99.9 % of the requests get a response within this time.
    #[serde(default)]
    pub p999: Option<Span>,
}
