//! The fault of a host outside the cluster.

use clustersim_base::{Duration, Name};
use clustersim_simulator::engine::plan::{self, ExternalHost};
use schemars::JsonSchema;
use serde::Deserialize;

use super::{Draft, Written};
use crate::file;
use crate::lower::{Lowering, at};
use crate::units::Probability;

/// The trouble of a host outside the cluster. Without `latency` and `errorRate`, it is down.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ExternalTrouble {
    /// A key of `external`.
    pub host: String,
    /// How the host is down. Default "silent", unless `latency` or `errorRate` is given: the host
    /// then stays up. It can't be combined with them.
    #[serde(default)]
    pub down: Option<Down>,
    /// How long the host takes to respond, instead of its usual latency.
    #[serde(default)]
    pub latency: Option<file::Distribution>,
    /// The share of requests that the host answers with an error.
    #[serde(default)]
    pub error_rate: Option<Probability>,
}

/// How a host is down.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum Down {
    /// Its callers fail at once.
    Refused,
    /// Its callers wait until their timeouts.
    Silent,
}

impl Written for plan::ExternalTrouble {
    type Form = ExternalTrouble;

    const ABOUT: &'static str = "A host of `external` is down, slow, or answers with errors.";

    const EXAMPLES: &'static [&'static str] = &["{ at: 4m, for: 1m, external: { host: db.example.com } }"];

    fn lower(form: &ExternalTrouble, path: &str, _lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft> {
        let answers = form.latency.is_some() || form.error_rate.is_some();
        if answers && form.down.is_some() {
            let message = "a host that is down has no latency and no errors".to_owned();
            scenario.error(&at(path, "down"), message, |error| error.expecting("\"down\", or the other fields"));
        }
        let down = if form.down == Some(Down::Refused) { plan::Down::Refused } else { plan::Down::Silent };
        let trouble = plan::ExternalTrouble {
            on: ExternalHost(Name::new(&form.host)),
            down: (!answers).then_some(down),
            latency: form.latency.as_ref().map(|latency| scenario.distribution(latency, &at(path, "latency"))),
            error_rate: form.error_rate.map_or(0.0, |rate| rate.0),
        };
        let what = match (&form.latency, form.error_rate) {
            (None, None) => "outage of",
            (Some(_), None) => "slowness of",
            (_, Some(_)) => "errors of",
        };
        vec![Draft::new(what, form.host.clone(), trouble)]
    }
}
