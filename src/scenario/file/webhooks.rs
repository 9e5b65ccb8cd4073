//! The part of a scenario file about the answers of admission webhooks.

use clustersim_base::SortedMap;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::units::Span;

/// How an admission webhook answers the calls that reach it. If several entries apply to a call,
/// the last one counts.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct WebhookBehaviour {
    /// The name of a webhook, or that of a configuration for all its webhooks.
    pub name: String,
    /// When the behaviour begins. Default 0s.
    #[serde(default)]
    pub from: Option<Span>,
    /// When the behaviour ends. Default: never.
    #[serde(default)]
    pub until: Option<Span>,
    /// Only requests about objects with these labels are affected. Default: all requests.
    #[serde(default)]
    pub labels: SortedMap<String, String>,
    /// How long a response takes. A call fails if this reaches the webhook's `timeoutSeconds`.
    /// Default 0s.
    #[serde(default)]
    pub answers_after: Option<Span>,
    /// The message with which the webhook denies requests, also with `failurePolicy: Ignore`.
    /// Default: it admits them.
    #[serde(default)]
    pub denies: Option<String>,
    /// The HTTP status of a denial: 400, 403, 422 or 429. A drain repeats an eviction only after
    /// 429. Default 400.
    #[serde(default)]
    pub code: Option<u16>,
    /// Whether calls fail because the API server does not trust the webhook's certificate. Default
    /// false.
    #[serde(default)]
    pub bad_certificate: bool,
}
